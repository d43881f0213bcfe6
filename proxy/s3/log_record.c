/* proxy/s3/log_record.c - see log_record.h. */
#include "proxy/s3/log_record.h"

#include <time.h>

#include "base/hex.h"

/* --- Fields. --- */

enum { PLAIN_TEXT = 1, PLAIN_WORD = 2, PLAIN_KEY = 4 };   /* May stand as it is: between quotes; alone; in a key. */

static int plain(uint8_t b)
{
    bool letter = (b >= 'a' && b <= 'z') || (b >= 'A' && b <= 'Z') || (b >= '0' && b <= '9');

    if (b < 0x20 || b >= 0x7f || b == '"' || b == '\\')
        return 0;
    return PLAIN_TEXT | (b != ' ' ? PLAIN_WORD : 0) |
           (letter || b == '-' || b == '_' || b == '.' || b == '~' || b == '/' ? PLAIN_KEY : 0);
}

static void encode(struct text *t, struct slice s, int as, size_t max)
{
    size_t start = 0;

    if (s.size > max)
        s.size = max;
    for (size_t i = 0; i < s.size; i++) {
        char escape[3] = { '%', HEX_UPPER[s.data[i] >> 4], HEX_UPPER[s.data[i] & 15] };
        if (plain(s.data[i]) & as)
            continue;
        text_add(t, slice_of(s.data + start, i - start));
        text_add(t, slice_of(escape, sizeof escape));
        start = i + 1;
    }
    text_add(t, slice_of(s.data + start, s.size - start));
}

static void word(struct text *t, struct slice s)
{
    text_lit(t, " ");
    if (s.size)
        encode(t, s, PLAIN_WORD, LOG_HEADER_MAX);
    else
        text_lit(t, "-");
}

static void quoted(struct text *t, struct slice s)
{
    text_lit(t, " \"");
    if (s.size)
        encode(t, s, PLAIN_TEXT, LOG_HEADER_MAX);
    else
        text_lit(t, "-");
    text_lit(t, "\"");
}

static void number(struct text *t, uint64_t n)
{
    text_lit(t, " ");
    if (n != LOG_UNKNOWN)
        text_number(t, n);
    else
        text_lit(t, "-");
}

static void key(struct text *t, struct slice s)
{
    text_lit(t, " ");
    if (s.size)
        encode(t, s, PLAIN_KEY, SIZE_MAX);
    else
        text_lit(t, "-");
}

/* --- The request line. --- */

static void request_line(struct text *t, const struct log_record *r)
{
    if (r->method.size == 0) {
        text_lit(t, " -");
        return;
    }
    text_lit(t, " \"");
    encode(t, r->method, PLAIN_WORD, LOG_HEADER_MAX);
    text_lit(t, " ");
    encode(t, r->target, PLAIN_WORD, LOG_TARGET_MAX);
    text_lit(t, " ");
    text_add(t, slice_str(r->version));
    text_lit(t, "\"");
}

/* --- Records. --- */

static void beginning(struct text *t, const struct log_record *r)
{
    char      time[40];
    time_t    s = (time_t)r->time_s;
    struct tm tm;

    gmtime_r(&s, &tm);
    strftime(time, sizeof time, " [%d/%b/%Y:%H:%M:%S +0000]", &tm);
    encode(t, r->owner, PLAIN_WORD, LOG_HEADER_MAX);
    word(t, r->bucket);
    text_add(t, slice_str(time));
}

void log_record_write(struct text *t, const struct log_record *r)
{
    beginning(t, r);
    word(t, r->address);
    word(t, r->requester);
    word(t, r->request_id);
    word(t, r->operation);
    key(t, r->key);
    request_line(t, r);
    number(t, (uint64_t)r->status);
    word(t, slice_str(r->error));
    number(t, r->sent ? r->sent : LOG_UNKNOWN);
    number(t, r->size);
    number(t, r->total_ms);
    number(t, r->turn_ms);
    if (r->method.size) {
        quoted(t, r->referer);
        quoted(t, r->agent);
    } else {
        text_lit(t, " - -");
    }
    word(t, r->version_id);
    word(t, r->host_id);
    word(t, slice_str(r->signature));
    word(t, slice_str(r->cipher));
    word(t, slice_str(r->authentication));
    word(t, r->host);
    word(t, slice_str(r->tls));
    text_lit(t, " -");   /* Access points are not built. */
    word(t, r->acl_required ? SLICE("Yes") : SLICE_NONE);
    text_lit(t, "\n");
}

void log_record_write_journal(struct text *t, const struct log_record *r)
{
    beginning(t, r);
    word(t, r->operation);
    key(t, r->key);
    number(t, r->size);
    word(t, r->version_id);
    word(t, r->etag);
    text_lit(t, "\n");
}
