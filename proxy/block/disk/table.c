/* proxy/block/disk/table.c - see table.h. */
#include "proxy/block/disk/table.h"

#include <stdlib.h>

enum { GROUP_HEAD_BYTES = 43, SEGMENT_ENTRY_BYTES = 11, PACKED = 0x80 /* With k: the entry is so long; else it ends before 'packed'. */ };

void table_clear(struct table *t)
{
    for (uint32_t i = 0; i < t->count; i++)
        free(t->group[i]);
    free(t->group);
    free(t->fresh);
    *t = (struct table) { 0 };
}

/* The first group at or behind 'number'. */
static uint32_t group_at(const struct table *t, uint64_t number)
{
    uint32_t low = 0, high = t->count;

    while (low < high) {
        uint32_t middle = (low + high) / 2;

        if (t->group[middle]->about.number < number)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct group *table_group(const struct table *t, uint64_t number)
{
    uint32_t at = group_at(t, number);

    return at < t->count && t->group[at]->about.number == number ? t->group[at] : NULL;
}

static int grow(void *array, uint32_t *capacity, uint32_t count, size_t size)
{
    void   **p = array;
    uint32_t n = *capacity ? *capacity * 2 : 16;
    void    *more;

    if (count < *capacity)
        return 0;
    more = realloc(*p, n * size);
    if (!more)
        return -ENOMEM;
    *p = more;
    *capacity = n;
    return 0;
}

int table_add_group(struct table *t, const struct group_about *about)
{
    uint32_t      at = group_at(t, about->number);
    struct group *g;

    if (at < t->count && t->group[at]->about.number == about->number)
        return memcmp(t->group[at]->about.blob, about->blob, BLOB_ID_BYTES) ? -E_CORRUPT : 0;
    if (grow(&t->group, &t->capacity, t->count, sizeof *t->group))
        return -ENOMEM;
    g = calloc(1, sizeof *g);
    if (!g)
        return -ENOMEM;
    g->about = *about;
    memmove(t->group + at + 1, t->group + at, (t->count - at) * sizeof(struct group *));
    t->group[at] = g;
    t->count++;
    return 0;
}

static struct segment *slot(const struct table *t, uint64_t segment)
{
    struct group *g = table_group(t, segment / GROUP_SEGMENTS);

    return g ? &g->segment[segment % GROUP_SEGMENTS] : NULL;
}

struct segment *table_segment(const struct table *t, uint64_t segment)
{
    struct segment *s = slot(t, segment);

    return s && s->state != SEGMENT_NONE ? s : NULL;
}

int table_add_segment(struct table *t, const struct segment_about *about, uint64_t seq, uint32_t leaf)
{
    struct segment *s = slot(t, about->number);

    if (!s)
        return -E_CORRUPT;
    if (s->state != SEGMENT_NONE)
        return 0;
    if (grow(&t->fresh, &t->fresh_capacity, t->fresh_count, sizeof *t->fresh))
        return -ENOMEM;
    t->fresh[t->fresh_count++] = (struct fresh) { about->number, seq, seq };
    t->fresh_blocks += about->blocks;
    *s = (struct segment) { .blocks = about->blocks, .packed = about->packed, .k = about->k, .state = SEGMENT_FRESH, .leaf = leaf };
    return 0;
}

void table_expect(struct table *t, uint64_t segment, uint64_t last)
{
    for (uint32_t i = t->fresh_count; i-- > 0;)
        if (t->fresh[i].number == segment) {
            if (t->fresh[i].last < last)
                t->fresh[i].last = last;
            return;
        }
}

uint32_t segment_live(const struct segment *s, uint32_t live)
{
    if (s->leaf == SEGMENT_MAP)
        live *= NODE_BYTES_MAX / BLOCK_BYTES;
    else if (s->packed)
        live = (live * s->blocks + s->packed - 1) / s->packed;
    return live < s->blocks ? live : s->blocks;
}

static bool empty(const struct group *g, uint64_t epoch)
{
    if (g->about.epoch == epoch)
        return g->gone == UINT64_MAX;   /* Of others some may just be written. */
    for (uint32_t i = 0; i < GROUP_SEGMENTS; i++)
        if (g->segment[i].state != SEGMENT_NONE)
            return false;
    return true;
}

void table_shrink(struct table *t, uint64_t epoch)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < t->count; i++)
        if (empty(t->group[i], epoch))
            free(t->group[i]);
        else
            t->group[kept++] = t->group[i];
    t->count = kept;
}

void table_count_anew(struct table *t)
{
    for (uint32_t i = 0; i < t->count; i++)
        for (uint32_t n = 0; n < GROUP_SEGMENTS; n++)
            t->group[i]->segment[n].next = t->group[i]->segment[n].live;
}

void table_settle(struct table *t, uint64_t seq)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < t->count; i++)
        for (uint32_t n = 0; n < GROUP_SEGMENTS; n++)
            t->group[i]->segment[n].live = t->group[i]->segment[n].next;
    t->fresh_blocks = 0;
    for (uint32_t i = 0; i < t->fresh_count; i++) {
        struct segment *s = slot(t, t->fresh[i].number);

        if (t->fresh[i].last <= seq) {
            s->state = SEGMENT_SETTLED;
        } else {
            t->fresh[kept++] = t->fresh[i];
            t->fresh_blocks += s->blocks;
        }
    }
    t->fresh_count = kept;
}

/* --- Pages: groups, each with a bit per segment that it has, and these. --- */

/* Those of the group that a checkpoint of 'seq' covers. */
static uint64_t covered(const struct table *t, const struct group *g, uint64_t seq)
{
    uint64_t bits = 0;

    for (uint32_t i = 0; i < GROUP_SEGMENTS; i++)
        if (g->segment[i].state != SEGMENT_NONE)
            bits |= UINT64_C(1) << i;
    for (uint32_t i = 0; i < t->fresh_count; i++)
        if (t->fresh[i].seq > seq && t->fresh[i].number / GROUP_SEGMENTS == g->about.number)
            bits &= ~(UINT64_C(1) << t->fresh[i].number % GROUP_SEGMENTS);
    return bits;
}

uint32_t table_encode(const struct table *t, uint32_t from, uint64_t seq, struct text *to)
{
    for (; from < t->count && to->size + GROUP_HEAD_BYTES + GROUP_SEGMENTS * SEGMENT_ENTRY_BYTES <= TABLE_PAGE_BYTES; from++) {
        const struct group *g = t->group[from];
        uint64_t            bits = covered(t, g, seq);
        uint8_t             out[GROUP_HEAD_BYTES];

        put_u64le(out, g->about.number);
        put_u64le(out + 8, g->about.epoch);
        memcpy(out + 16, g->about.blob, BLOB_ID_BYTES);
        put_u16le(out + 32, g->about.policy);
        out[34] = g->about.k;
        put_u64le(out + 35, bits);
        text_add(to, slice_of(out, sizeof out));
        for (uint32_t i = 0; i < GROUP_SEGMENTS; i++)
            if (bits >> i & 1) {
                put_u16le(out, g->segment[i].blocks);
                put_u16le(out + 2, g->segment[i].next);
                out[4] = g->segment[i].k | (g->segment[i].packed ? PACKED : 0);
                put_u32le(out + 5, g->segment[i].leaf);
                put_u16le(out + 9, g->segment[i].packed);
                text_add(to, slice_of(out, g->segment[i].packed ? SEGMENT_ENTRY_BYTES : SEGMENT_ENTRY_BYTES - 2));
            }
    }
    return from;
}

int table_decode(struct table *t, struct slice page)
{
    struct bytes_reader r;

    bytes_reader_init(&r, page);
    while (!r.failed && bytes_left(&r) > 0) {
        struct group_about about;
        struct group      *g;
        struct slice       id;
        uint64_t           bits;

        about.number = bytes_u64le(&r);
        about.epoch = bytes_u64le(&r);
        id = bytes_take(&r, BLOB_ID_BYTES);
        about.policy = bytes_u16le(&r);
        about.k = bytes_u8(&r);
        bits = bytes_u64le(&r);
        if (r.failed || about.number == 0)
            return -E_CORRUPT;
        memcpy(about.blob, id.data, BLOB_ID_BYTES);
        if (table_add_group(t, &about))
            return -E_CORRUPT;
        g = table_group(t, about.number);
        for (uint32_t i = 0; i < GROUP_SEGMENTS; i++) {
            struct segment *s = &g->segment[i];

            if (!(bits >> i & 1))
                continue;
            s->state = SEGMENT_SETTLED;
            s->blocks = bytes_u16le(&r);
            s->live = s->next = bytes_u16le(&r);
            s->k = bytes_u8(&r);
            s->leaf = bytes_u32le(&r);
            s->packed = s->k & PACKED ? bytes_u16le(&r) : 0;
            s->k &= (uint8_t)~PACKED;
            if (s->blocks == 0 || s->blocks > SEGMENT_BLOCKS || s->packed > SEGMENT_BLOCKS || s->k == 0)
                return -E_CORRUPT;
        }
    }
    return r.failed ? -E_CORRUPT : 0;
}

/* --- Blobs. --- */

int blob_of(const struct blob_directory *directory, uint16_t policy, uint8_t k, uint32_t blocks, struct blob_ref *ret_blob)
{
    const struct policy *p = directory->policy(directory->ctx, policy);

    if (!p)
        return -E_UNAVAILABLE;
    *ret_blob = (struct blob_ref) { .size = blocks * BLOCK_BYTES, .policy = policy, .k = k, .m = p->m, .erasure = p->erasure };
    return 0;
}

int table_blob(const struct table *t, const struct blob_directory *directory, uint64_t segment, struct blob_ref *ret_blob)
{
    const struct group   *g = table_group(t, segment / GROUP_SEGMENTS);
    const struct segment *s = g ? &g->segment[segment % GROUP_SEGMENTS] : NULL;
    int                   rc = s && s->state != SEGMENT_NONE ? blob_of(directory, g->about.policy, s->k, s->blocks, ret_blob) : -E_CORRUPT;

    if (rc == 0)
        group_blob(&g->about, segment, s->k, ret_blob->id);
    return rc;
}
