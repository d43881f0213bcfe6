/* proxy/s3/log_queue.c - see log_queue.h. */
#include "proxy/s3/log_queue.h"

#include <stdlib.h>
#include <xxhash.h>

static uint64_t hash_of(struct slice target, const struct log_source *source)
{
    uint64_t hash = XXH3_64bits(target.data, target.size);

    hash = XXH3_64bits_withSeed(source->project.data, source->project.size, hash);
    return XXH3_64bits_withSeed(source->bucket.data, source->bucket.size, hash);
}

static bool is_stream(const struct log_stream *s, uint64_t hash, struct slice target, const struct log_source *source)
{
    return s->hash == hash && slice_equal(s->target, target) && slice_equal(s->source.project, source->project) &&
           slice_equal(s->source.bucket, source->bucket);
}

/* --- Streams. --- */

static struct slice keep(uint8_t **at, struct slice s)
{
    uint8_t *to = *at;

    *at = slice_put(to, s);
    return slice_of(to, s.size);
}

/* One block of memory for all but the text. */
static struct log_stream *stream_new(uint64_t hash, const struct log_place *p)
{
    const struct log_source *from = p->source;
    struct log_stream       *s = malloc(sizeof *s + p->target.size + p->settings.size + from->project.size +
                                        from->bucket.size + from->domain.size);
    uint8_t                 *at = (uint8_t *)(s + 1);

    if (!s)
        return NULL;
    *s = (struct log_stream) { .hash = hash, .event_us = p->event_us, .due = p->due, .text.limit = LOG_STREAM_BYTES_MAX };
    s->target = keep(&at, p->target);
    s->settings = keep(&at, p->settings);
    s->source.project = keep(&at, from->project);
    s->source.bucket = keep(&at, from->bucket);
    s->source.domain = keep(&at, from->domain);
    return s;
}

static void stream_free(struct log_queue *q, struct log_stream *s)
{
    q->bytes -= s->text.capacity;
    q->streams--;
    text_done(&s->text);
    free(s);
}

static struct log_stream **slot_of(struct log_queue *q, uint64_t hash)
{
    return &q->slots[hash % LOG_SLOTS];
}

static struct log_stream *find(struct log_queue *q, uint64_t hash, struct slice target, const struct log_source *source)
{
    struct log_stream *s = *slot_of(q, hash);

    while (s && !is_stream(s, hash, target, source))
        s = s->next;
    return s;
}

static void put_in(struct log_queue *q, struct log_stream *s)
{
    struct log_stream **slot = slot_of(q, s->hash);

    s->next = *slot;
    *slot = s;
}

/* Memory counts as it is taken, not as it is used. */
static bool append(struct log_queue *q, struct log_stream *s, struct slice bytes)
{
    size_t before = s->text.capacity;

    text_add(&s->text, bytes);
    q->bytes += s->text.capacity - before;
    return !s->text.failed;
}

void log_queue_done(struct log_queue *q)
{
    for (int i = 0; i < LOG_SLOTS; i++)
        while (q->slots[i]) {
            struct log_stream *s = q->slots[i];
            q->slots[i] = s->next;
            stream_free(q, s);
        }
}

/* --- In. --- */

int log_queue_add(struct log_queue *q, const struct log_place *p, struct slice record, bool *ret_full)
{
    uint64_t           hash = hash_of(p->target, p->source);
    struct log_stream *s = find(q, hash, p->target, p->source);

    *ret_full = false;
    if (q->bytes >= LOG_QUEUE_BYTES_MAX || (!s && q->streams == LOG_STREAMS_MAX) ||
        (s && s->text.size + record.size > LOG_STREAM_BYTES_MAX))
        return -E_LIMIT;
    if (!s) {
        s = stream_new(hash, p);
        if (!s)
            return -ENOMEM;
        q->streams++;
        put_in(q, s);
    }
    if (!append(q, s, record)) {
        s->text.failed = false;   /* Nothing of it is there. */
        return -ENOMEM;
    }
    s->records++;
    if (p->due < s->due)
        s->due = p->due;
    *ret_full = s->text.size >= LOG_OBJECT_BYTES && s->tries == 0;
    if (*ret_full)
        s->due = INT64_MIN;
    return 0;
}

/* --- Out. --- */

bool log_queue_crowded(const struct log_queue *q)
{
    return q->bytes >= LOG_QUEUE_BYTES_MAX / 2 || q->streams >= LOG_STREAMS_MAX / 2;
}

int64_t log_queue_due(const struct log_queue *q)
{
    int64_t due = INT64_MAX;

    for (int i = 0; i < LOG_SLOTS && q->streams; i++)
        for (const struct log_stream *s = q->slots[i]; s; s = s->next)
            due = s->due < due ? s->due : due;
    return due;
}

static struct log_stream *take_all(struct log_queue *q, bool (*wanted)(const struct log_stream *s, const void *arg),
                                   const void *arg)
{
    struct log_stream *taken = NULL;

    for (int i = 0; i < LOG_SLOTS && q->streams; i++)
        for (struct log_stream **at = &q->slots[i]; *at;) {
            struct log_stream *s = *at;
            if (!wanted(s, arg)) {
                at = &s->next;
                continue;
            }
            *at = s->next;
            s->next = taken;
            taken = s;
        }
    return taken;
}

static bool of_target(const struct log_stream *s, const void *arg)
{
    return slice_equal(s->target, *(const struct slice *)arg);
}

struct log_stream *log_queue_take(struct log_queue *q, struct slice target)
{
    return take_all(q, of_target, &target);
}

struct log_stream *log_queue_take_due(struct log_queue *q, int64_t now)
{
    bool early = log_queue_crowded(q);

    for (int i = 0; i < LOG_SLOTS && q->streams; i++)
        for (struct log_stream *s = q->slots[i]; s; s = s->next)
            if (s->due <= now || (early && s->tries == 0)) {
                struct slice target = s->target;   /* Stays: the stream moves to the list. */
                return log_queue_take(q, target);
            }
    return NULL;
}

/* Newer records of the same stream go behind the ones that come back. */
static uint32_t join(struct log_queue *q, struct log_stream *s, struct log_stream *newer)
{
    uint32_t lost = newer->records;

    s->text.limit = 2 * LOG_STREAM_BYTES_MAX;
    if (append(q, s, text_slice(&newer->text))) {
        s->records += newer->records;
        lost = 0;
    }
    s->text.failed = false;
    stream_free(q, newer);
    return lost;
}

uint32_t log_queue_return(struct log_queue *q, struct log_stream *streams, int64_t due)
{
    uint32_t lost = 0;

    while (streams) {
        struct log_stream  *s = streams, *newer;
        struct log_stream **at = slot_of(q, s->hash);

        streams = s->next;
        while (*at && !is_stream(*at, s->hash, s->target, &s->source))
            at = &(*at)->next;
        if ((newer = *at) != NULL) {
            *at = newer->next;
            lost += join(q, s, newer);
        }
        s->due = due;
        put_in(q, s);
    }
    return lost;
}

uint32_t log_queue_free(struct log_queue *q, struct log_stream *streams)
{
    uint32_t records = 0;

    while (streams) {
        struct log_stream *s = streams;
        streams = s->next;
        records += s->records;
        stream_free(q, s);
    }
    return records;
}

uint32_t log_queue_move(struct log_queue *q, struct slice from, const struct log_place *to)
{
    uint64_t            hash = hash_of(from, to->source);
    struct log_stream **at = slot_of(q, hash), *s;
    uint32_t            lost = 0;
    bool                full;

    while (*at && !is_stream(*at, hash, from, to->source))
        at = &(*at)->next;
    if ((s = *at) == NULL)
        return 0;
    *at = s->next;
    if (log_queue_add(q, to, text_slice(&s->text), &full) == 0)
        find(q, hash_of(to->target, to->source), to->target, to->source)->records += s->records - 1;
    else
        lost = s->records;
    stream_free(q, s);
    return lost;
}

struct into {
    struct slice account, bucket;
};

static bool goes_into(const struct log_stream *s, const void *arg)
{
    const struct into *into = arg;
    Rs__LogSettings   *to = rs__log_settings__unpack(NULL, s->settings.size, s->settings.data);
    bool               does = to && slice_equal(slice_of(to->account.data, to->account.len), into->account) &&
                              slice_equal(slice_of(to->bucket.data, to->bucket.len), into->bucket);

    rs__log_settings__free_unpacked(to, NULL);
    return does;
}

uint32_t log_queue_drop(struct log_queue *q, struct slice account, struct slice bucket)
{
    const struct into into = { account, bucket };

    return log_queue_free(q, take_all(q, goes_into, &into));
}
