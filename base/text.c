/* base/text.c - see text.h. */
#include "base/text.h"

#include <stdlib.h>
#include <time.h>

#include "base/calendar.h"
#include "base/hex.h"

static bool text_grow(struct text *t, size_t more)
{
    size_t want = t->capacity ? t->capacity : 4096;

    if (t->failed || more > t->limit - t->size) {
        t->failed = true;
        return false;
    }
    while (want < t->size + more)
        want *= 2;
    if (want > t->capacity) {
        char *data = realloc(t->data, want);
        if (!data) {
            t->failed = true;
            return false;
        }
        t->data = data;
        t->capacity = want;
    }
    return true;
}

void text_add(struct text *t, struct slice bytes)
{
    if (bytes.size == 0 || !text_grow(t, bytes.size))
        return;
    memcpy(t->data + t->size, bytes.data, bytes.size);
    t->size += bytes.size;
}

char *text_extend(struct text *t, size_t size)
{
    if (!text_grow(t, size))
        return NULL;
    t->size += size;
    return t->data + t->size - size;
}

void text_number(struct text *t, uint64_t n)
{
    char  digits[24];
    char *at = digits + sizeof digits;

    do
        *--at = (char)('0' + n % 10);
    while (n /= 10);
    text_add(t, slice_of(at, (size_t)(digits + sizeof digits - at)));
}

void text_json(struct text *t, struct slice s)
{
    size_t start = 0;

    text_lit(t, "\"");
    for (size_t i = 0; i < s.size; i++) {
        uint8_t b = s.data[i];
        if (b >= 0x20 && b != '"' && b != '\\' && b != 0x7f)
            continue;
        text_add(t, slice_of(s.data + start, i - start));
        start = i + 1;
        if (b == '"')
            text_lit(t, "\\\"");
        else if (b == '\\')
            text_lit(t, "\\\\");
        else if (b == '\n')
            text_lit(t, "\\n");
        else {
            char escape[6] = { '\\', 'u', '0', '0', HEX_LOWER[b >> 4], HEX_LOWER[b & 15] };
            text_add(t, slice_of(escape, 6));
        }
    }
    text_add(t, slice_of(s.data + start, s.size - start));
    text_lit(t, "\"");
}

void text_xml(struct text *t, struct slice s)
{
    size_t start = 0;

    for (size_t i = 0; i < s.size; i++) {
        const char *escape = s.data[i] == '&'   ? "&amp;"
                             : s.data[i] == '<' ? "&lt;"
                             : s.data[i] == '>' ? "&gt;"
                             : s.data[i] == '"' ? "&quot;"
                                                : NULL;
        if (!escape)
            continue;
        text_add(t, slice_of(s.data + start, i - start));
        text_add(t, slice_str(escape));
        start = i + 1;
    }
    text_add(t, slice_of(s.data + start, s.size - start));
}

static void digits(char *to, uint64_t n, int width)
{
    for (int i = width - 1; i >= 0; i--, n /= 10)
        to[i] = (char)('0' + n % 10);
}

/* The digits are written by hand: a page has thousands, and strftime() takes longer than the rest of an entry. */
void time_iso(uint64_t us, char out[TIME_ISO_MAX])
{
    time_t    seconds = (time_t)(us / 1000000);
    struct tm tm;

    gmtime_r(&seconds, &tm);
    memcpy(out, "0000-00-00T00:00:00.000000", TIME_ISO_MAX);
    digits(out, tm.tm_year + 1900, 4);
    digits(out + 5, tm.tm_mon + 1, 2);
    digits(out + 8, tm.tm_mday, 2);
    digits(out + 11, tm.tm_hour, 2);
    digits(out + 14, tm.tm_min, 2);
    digits(out + 17, tm.tm_sec, 2);
    digits(out + 20, us % 1000000, 6);
}

void text_iso_time(struct text *t, uint64_t us)
{
    char out[TIME_ISO_MAX];

    time_iso(us, out);
    text_add(t, slice_of(out, sizeof out - 1));
}

void text_done(struct text *t)
{
    free(t->data);
    t->data = NULL;
    t->size = t->capacity = 0;
}

bool slice_u64(struct slice text, uint64_t *ret)
{
    uint64_t n = 0;

    if (text.size == 0)
        return false;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9' || __builtin_mul_overflow(n, (uint64_t)10, &n) ||
            __builtin_add_overflow(n, (uint64_t)(text.data[i] - '0'), &n))
            return false;
    }
    *ret = n;
    return true;
}

bool json_is_flat(struct slice json, int depth_max)
{
    int  depth = 0;
    bool quoted = false;

    for (size_t i = 0; i < json.size; i++) {
        uint8_t c = json.data[i];
        if (quoted) {
            if (c == '\\')
                i++;
            else if (c == '"')
                quoted = false;
        } else if (c == '"') {
            quoted = true;
        } else if (c == '{' || c == '[') {
            if (++depth > depth_max)
                return false;
        } else if (c == '}' || c == ']') {
            depth--;
        }
    }
    return true;
}

static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\n' || c == '\r';
}

struct slice slice_trim(struct slice s)
{
    while (s.size && is_blank(s.data[0]))
        s = slice_from(s, 1);
    while (s.size && is_blank(s.data[s.size - 1]))
        s.size--;
    return s;
}

/* --- Times. --- */

/* 'count' digits at *at; -1 when they are not there. */
static int take_digits(struct slice text, size_t *at, size_t count)
{
    int n = 0;

    if (text.size - *at < count)
        return -1;
    for (; count > 0; count--, (*at)++) {
        if (text.data[*at] < '0' || text.data[*at] > '9')
            return -1;
        n = n * 10 + (text.data[*at] - '0');
    }
    return n;
}

static bool take(struct slice text, size_t *at, char c)
{
    if (*at >= text.size || text.data[*at] != (uint8_t)c)
        return false;
    (*at)++;
    return true;
}

/* "Z", "+hh:mm", "-hhmm" or nothing: seconds east of Greenwich. */
static bool take_zone(struct slice text, size_t *at, int *ret_east_s)
{
    int sign = take(text, at, '+') ? 1 : take(text, at, '-') ? -1 : 0;

    *ret_east_s = 0;
    if (sign == 0) {
        take(text, at, 'Z');
        return true;
    }
    int hours = take_digits(text, at, 2);
    take(text, at, ':');
    int minutes = take_digits(text, at, 2);
    *ret_east_s = sign * (hours * 3600 + minutes * 60);
    return hours >= 0 && hours < 24 && minutes >= 0 && minutes < 60;
}

bool time_parse(struct slice text, uint64_t *ret_us)
{
    bool    has_time = text.size > strlen("2026-01-31");
    size_t  at = 0;
    int     east_s;
    int64_t s, us = 0;

    if (!calendar_take(&text, has_time ? "%04Y-%m-%dT%T" : "%04Y-%m-%d", &s) || s < 0)
        return false;
    if (take(text, &at, '.')) {
        for (int64_t unit = 100000; at < text.size && text.data[at] >= '0' && text.data[at] <= '9'; at++, unit /= 10)
            us += unit * (text.data[at] - '0');
        if (at == 1)
            return false;
    }
    if (!take_zone(text, &at, &east_s) || at != text.size || s < east_s)
        return false;
    *ret_us = (uint64_t)(s - east_s) * 1000000 + (uint64_t)us;
    return true;
}

size_t texts_find(char *const *list, size_t count, const char *text)
{
    size_t i = 0;

    while (i < count && strcmp(list[i], text) != 0)
        i++;
    return i;
}

bool texts_drop(char **list, size_t *count, const char *text)
{
    size_t kept = 0, before = *count;

    for (size_t i = 0; i < before; i++)
        if (strcmp(list[i], text) != 0)
            list[kept++] = list[i];
    *count = kept;
    return kept < before;
}

int texts_add(struct arena *arena, char ***list, size_t *count, const char *text)
{
    char **more = arena_array(arena, char *, *count + 1);

    if (!more)
        return -ENOMEM;
    if (*count)
        memcpy(more, *list, *count * sizeof *more);
    more[(*count)++] = (char *)(uintptr_t)text;
    *list = more;
    return 0;
}
