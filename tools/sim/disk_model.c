/* tools/sim/disk_model.c - see disk_model.h.
 *
 * For each write of a sector two bounds are kept: when it took effect at the latest, if it did, and when it was overwritten at the
 * latest. Answers and reads tighten them. */
#include "tools/sim/disk_model.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#define INHERITED (UINT32_MAX - 1)   /* The value is what the base shows. */

struct effect {
    uint32_t value, write;
    uint32_t begin;
    uint32_t by;                 /* It took effect by then, or never. */
    uint32_t over;               /* It was overwritten by then. */
    bool     certain;            /* It did take effect. */
};

struct sector {
    struct effect *effects;      /* The first: what was there from the beginning. */
    uint32_t       count, capacity;
};

struct write {
    struct writer *writer;
    uint32_t       first, count;
    bool           answered, void_;   /* Void: begun by one who had been fenced. */
};

struct content {
    struct still  *base;
    struct sector *sectors;
    uint32_t       count;
    struct write  *writes;
    uint32_t       write_count, write_capacity;
};

#define UNKNOWN UINT32_MAX

struct still {
    struct content *content;
    struct moment  *moment;
    uint32_t       *seen;        /* By sector; UNKNOWN. */
};

static void *grown(void *array, uint32_t *capacity, uint32_t count, size_t size)
{
    if (count < *capacity)
        return array;
    *capacity = *capacity ? *capacity * 2 : 8;
    array = realloc(array, *capacity * size);
    assert(array);
    return array;
}

/* --- Contents. --- */

static void add(struct sector *s, struct effect effect)
{
    s->effects = grown(s->effects, &s->capacity, s->count, sizeof effect);
    s->effects[s->count++] = effect;
}

struct content *content_new(uint32_t sectors, struct still *base)
{
    struct content *c = calloc(1, sizeof *c);

    assert(c);
    c->base = base;
    c->count = sectors;
    c->sectors = calloc(sectors, sizeof *c->sectors);
    assert(c->sectors);
    for (uint32_t i = 0; i < sectors; i++)
        add(&c->sectors[i], (struct effect) { .value = base ? INHERITED : 0, .write = UINT32_MAX, .over = MODEL_NEVER, .certain = true });
    return c;
}

struct content *content_free(struct content *c)
{
    for (uint32_t i = 0; c && i < c->count; i++)
        free(c->sectors[i].effects);
    if (c) {
        free(c->sectors);
        free(c->writes);
    }
    free(c);
    return NULL;
}

uint32_t content_write(struct content *c, struct writer *writer, uint32_t first, uint32_t count, uint32_t value, uint32_t now)
{
    uint32_t number = c->write_count++;
    bool     void_ = writer->fenced < now;

    c->writes = grown(c->writes, &c->write_capacity, number, sizeof *c->writes);
    c->writes[number] = (struct write) { .writer = writer, .first = first, .count = count, .void_ = void_ };
    for (uint32_t i = first; i < first + count && !void_; i++)
        add(&c->sectors[i], (struct effect) { .value = value, .write = number, .begin = now, .by = MODEL_NEVER, .over = MODEL_NEVER });
    return number;
}

/* It was there at some time between these. */
static void learn(struct sector *s, struct effect *e, uint32_t from, uint32_t to)
{
    uint32_t since = from > e->begin ? from : e->begin;

    e->certain = true;
    e->by = MIN(e->by, to);
    for (uint32_t i = 0; i < s->count; i++) {
        struct effect *other = &s->effects[i];

        if (other == e)
            continue;
        if (other->by < since)                          /* Before it: else it would have hidden it. */
            other->over = MIN(other->over, e->by);
        else if (other->certain && other->begin > e->by)
            e->over = MIN(e->over, other->by);
    }
}

bool content_written(struct content *c, uint32_t number, uint32_t now)
{
    struct write *w = &c->writes[number];

    if (w->void_)
        return false;
    w->answered = true;
    for (uint32_t i = w->first; i < w->first + w->count; i++) {
        struct sector *s = &c->sectors[i];
        uint32_t       at = s->count;

        while (s->effects[--at].write != number)
            ;
        learn(s, &s->effects[at], s->effects[at].begin, now);
    }
    return true;
}

void content_fence(struct content *c, struct writer *writer, uint32_t now)
{
    writer->fenced = MIN(writer->fenced, now);
    for (uint32_t n = 0; n < c->write_count; n++) {
        const struct write *w = &c->writes[n];

        for (uint32_t i = w->first; w->writer == writer && !w->answered && !w->void_ && i < w->first + w->count; i++)
            for (uint32_t at = 0; at < c->sectors[i].count; at++)
                if (c->sectors[i].effects[at].write == n)
                    c->sectors[i].effects[at].by = MIN(c->sectors[i].effects[at].by, writer->fenced);
    }
}

/* --- Reads. --- */

struct match {
    struct effect *only;         /* NULL: several writes may be meant. */
    uint32_t       count;
    uint32_t       from, to;     /* It was there some time between these. */
};

static bool still_match(const struct still *still, uint32_t sector, uint32_t value, struct match *ret);

static bool match(const struct content *c, uint32_t sector, uint32_t value, uint32_t from, uint32_t to, struct match *ret)
{
    struct match m = { .from = MODEL_NEVER };

    for (uint32_t i = 0; i < c->sectors[sector].count; i++) {
        struct effect *e = &c->sectors[sector].effects[i];
        struct match   below;

        if (e->begin >= to || e->over <= from ||
            (e->value == INHERITED ? !still_match(c->base, sector, value, &below) : e->value != value))
            continue;
        m.only = m.count++ ? NULL : e;
        m.from = MIN(m.from, e->begin > from ? e->begin : from);
        m.to = e->over > m.to ? e->over : m.to;
    }
    m.to = MIN(m.to, to);
    *ret = m;
    return m.count > 0;
}

static bool still_match(const struct still *still, uint32_t sector, uint32_t value, struct match *ret)
{
    if (still->seen[sector] != UNKNOWN && still->seen[sector] != value)
        return false;
    return match(still->content, sector, value, still->moment->from, still->moment->to, ret);
}

bool content_read(struct content *c, uint32_t sector, uint32_t value, uint32_t from, uint32_t to)
{
    struct match m;

    if (!match(c, sector, value, from, to, &m))
        return false;
    if (!m.only)
        return true;
    learn(&c->sectors[sector], m.only, from, to);
    return m.only->value != INHERITED || still_read(c->base, sector, value);
}

/* --- Stills. --- */

struct still *still_new(struct content *content, struct moment *moment)
{
    struct still *still = calloc(1, sizeof *still);

    assert(still);
    still->content = content;
    still->moment = moment;
    still->seen = malloc(content->count * sizeof *still->seen);
    assert(still->seen);
    for (uint32_t i = 0; i < content->count; i++)
        still->seen[i] = UNKNOWN;
    return still;
}

struct still *still_free(struct still *still)
{
    if (still)
        free(still->seen);
    free(still);
    return NULL;
}

struct content *still_content(const struct still *still)
{
    return still->content;
}

/* The moment was while the value was there. */
static bool narrow(struct moment *moment, const struct match *m)
{
    if (m->from > moment->from)
        moment->from = m->from;
    moment->to = MIN(moment->to, m->to);
    return moment->from < moment->to;
}

bool still_read(struct still *still, uint32_t sector, uint32_t value)
{
    struct match m;

    if (still->seen[sector] == value)
        return true;
    if (!still_match(still, sector, value, &m) || !narrow(still->moment, &m))
        return false;
    still->seen[sector] = value;
    return content_read(still->content, sector, value, still->moment->from, still->moment->to);
}

bool still_possible(struct still *still, uint32_t *ret_sector)
{
    for (uint32_t i = 0; i < still->content->count; i++) {
        struct match m;

        *ret_sector = i;
        if (still->seen[i] != UNKNOWN && (!still_match(still, i, still->seen[i], &m) || !narrow(still->moment, &m)))
            return false;
    }
    return true;
}

/* --- For people. --- */

static void number(char *text, size_t size, uint32_t n)
{
    if (n == MODEL_NEVER)
        snprintf(text, size, "?");
    else
        snprintf(text, size, "%u", n);
}

void content_tell(const struct content *c, uint32_t sector, char *text, size_t size)
{
    size_t at = 0;

    text[0] = 0;
    for (uint32_t i = 0; i < c->sectors[sector].count && at + 1 < size; i++) {
        const struct effect *e = &c->sectors[sector].effects[i];
        char                 value[16], by[16], over[16];

        number(by, sizeof by, e->by);
        number(over, sizeof over, e->over);
        snprintf(value, sizeof value, e->value == INHERITED ? "base" : "%u", e->value);
        at += (size_t)snprintf(text + at, size - at, "%s%s%s at %u-%s until %s", i ? ", " : "", value, e->certain ? "" : "?", e->begin, by, over);
    }
}
