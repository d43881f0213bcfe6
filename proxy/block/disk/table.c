/* proxy/block/disk/table.c - see table.h. */
#include "proxy/block/disk/table.h"

#include <stdlib.h>

#include "base/counter.h"
#include "proxy/block/disk/columns.h"

COUNTER(disk_table_groups_shifted, "Groups of segment tables that were moved in memory, to insert others before them.");

enum { EXPANDED_GROUPS_MAX = 1024, EXPANDED_BYTES = GROUP_SEGMENTS * sizeof(struct segment) };
enum { ALLOCATOR_BYTES = 24 };   /* Headers and padding of a group's two allocations. */

static void drop_segments(struct table *t, struct group *g)
{
    t->expanded_groups -= g->expanded != NULL;
    t->columns_bytes -= g->columns ? columns_bytes(g->columns) : 0;
    free(g->expanded);
    free(g->columns);
    g->expanded = NULL;
    g->columns = NULL;
}

static void free_group(struct table *t, struct group *g)
{
    drop_segments(t, g);
    free(g);
}

struct segment group_segment(const struct group *g, uint32_t slot)
{
    if (g && g->expanded)
        return g->expanded[slot];
    return g && g->columns ? columns_get(g->columns, slot) : (struct segment) { 0 };
}

void group_unpack(const struct group *g, struct segment ret_segments[GROUP_SEGMENTS])
{
    if (g->expanded)
        memcpy(ret_segments, g->expanded, EXPANDED_BYTES);
    else if (g->columns)
        columns_unpack(g->columns, ret_segments);
    else
        memset(ret_segments, 0, EXPANDED_BYTES);
}

/* Gives 'g' the segments of 'from', which may be the same group. */
static struct segment *expand_from(struct table *t, struct group *g, const struct group *from)
{
    struct segment *segments = malloc(EXPANDED_BYTES);

    if (!segments)
        return NULL;
    group_unpack(from, segments);
    drop_segments(t, g);
    t->expanded_groups++;
    g->expanded = segments;
    return segments;
}

struct segment *table_expand(struct table *t, struct group *g)
{
    return g->expanded ? g->expanded : expand_from(t, g, g);
}

void table_compact(struct table *t, struct group *g)
{
    struct columns *columns = g->expanded ? columns_pack(g->expanded) : NULL;

    if (columns)
        table_set_columns(t, g, columns);
}

void table_set_columns(struct table *t, struct group *g, struct columns *columns)
{
    drop_segments(t, g);
    t->columns_bytes += columns_bytes(columns);
    g->columns = columns;
}

void table_clear(struct table *t)
{
    for (uint32_t i = 0; i < t->count; i++)
        free_group(t, t->group[i]);
    free(t->group);
    free(t->fresh);
    *t = (struct table) { 0 };
}

uint64_t table_bytes(const struct table *t)
{
    return t->count * (sizeof(struct group) + ALLOCATOR_BYTES) + t->capacity * sizeof(struct group *) +
           t->fresh_capacity * sizeof(struct fresh) + t->expanded_groups * EXPANDED_BYTES + t->columns_bytes;
}

/* The first group at or behind 'number'. */
static uint32_t group_at(const struct table *t, uint64_t number)
{
    uint32_t low = 0, high = t->count;

    if (high == 0 || t->group[high - 1]->about.number < number)
        return high;
    /* Numbers are distinct, so the distances to both ends bound the position. Without gaps, they tell it. */
    uint64_t to_last = t->group[high - 1]->about.number - number, from_first = number - t->group[0]->about.number;
    if (to_last < high)
        low = high - 1 - (uint32_t)to_last;
    if (from_first < high)
        high = (uint32_t)from_first;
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

    if (at < t->count && t->group[at]->about.number == number)
        return t->group[at];
    const struct group *lent = t->lender ? table_group(t->lender, number) : NULL;
    return lent && table_add_group((struct table *)(uintptr_t)t, &lent->about) == 0 ? t->group[at] : NULL;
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

/* Opens a gap before the groups from 'at' on. */
static void shift_groups(struct table *t, uint32_t at, uint32_t by)
{
    memmove(t->group + at + by, t->group + at, (t->count - at) * sizeof(struct group *));
    counter_add(disk_table_groups_shifted, t->count - at);
}

int table_merge(struct table *t, struct table *from)
{
    uint32_t count = t->count + from->count;

    while (t->capacity < count)
        if (grow(&t->group, &t->capacity, t->capacity, sizeof *t->group))
            return -ENOMEM;
    for (; from->count > 0; from->count--) {   /* From the end, so that each group moves once. */
        struct group *g = from->group[from->count - 1];
        uint32_t      at = group_at(t, g->about.number);

        shift_groups(t, at, from->count);
        t->group[at + from->count - 1] = g;
        t->count = at;
    }
    t->count = count;
    t->expanded_groups += from->expanded_groups;
    t->columns_bytes += from->columns_bytes;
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
    const struct group *lent = t->lender ? table_group(t->lender, about->number) : NULL;
    if (lent && memcmp(lent->about.blob, about->blob, BLOB_ID_BYTES) == 0) {
        *g = *lent;
        g->expanded = NULL;
        g->columns = NULL;
        if (!expand_from(t, g, lent)) {
            free(g);
            return -ENOMEM;
        }
        table_compact(t, g);
    }
    g->about = *about;
    shift_groups(t, at, 1);
    t->group[at] = g;
    t->count++;
    return 0;
}

struct segment table_segment(const struct table *t, uint64_t segment)
{
    return group_segment(table_group(t, segment / GROUP_SEGMENTS), segment % GROUP_SEGMENTS);
}

struct segment *table_change(struct table *t, uint64_t segment)
{
    struct group *g = table_group(t, segment / GROUP_SEGMENTS);

    if (group_segment(g, segment % GROUP_SEGMENTS).state == SEGMENT_NONE || !table_expand(t, g))
        return NULL;
    g->changed |= UINT64_C(1) << segment % GROUP_SEGMENTS;
    return &g->expanded[segment % GROUP_SEGMENTS];
}

void table_end_change(struct table *t, uint64_t segment)
{
    if (t->expanded_groups > EXPANDED_GROUPS_MAX)
        table_compact(t, table_group(t, segment / GROUP_SEGMENTS));
}

int table_add_segment(struct table *t, const struct segment_about *about, uint64_t seq, uint32_t leaf)
{
    struct group *g = table_group(t, about->number / GROUP_SEGMENTS);

    if (!g)
        return -E_CORRUPT;
    if (group_segment(g, about->number % GROUP_SEGMENTS).state != SEGMENT_NONE)
        return 0;
    if (!table_expand(t, g) || grow(&t->fresh, &t->fresh_capacity, t->fresh_count, sizeof *t->fresh))
        return -ENOMEM;
    struct segment *s = &g->expanded[about->number % GROUP_SEGMENTS];
    t->fresh[t->fresh_count++] = (struct fresh) { about->number, seq, seq };
    t->fresh_blocks += about->blocks;
    *s = (struct segment) { .blocks = about->blocks, .packed = about->packed, .k = about->k, .state = SEGMENT_FRESH, .leaf = leaf };
    table_change(t, about->number);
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

inline uint32_t segment_live(const struct segment *s, uint32_t live)
{
    if (s->leaf == SEGMENT_MAP)
        live *= NODE_BYTES_MAX / BLOCK_BYTES;
    else if (s->packed)
        live = (live * s->blocks + s->packed - 1) / s->packed;
    return live < s->blocks ? live : s->blocks;
}

static bool empty(const struct group *g, uint64_t epoch)
{
    if (g->changed || g->summary.settled)   /* The next page tells that its segments are gone. */
        return false;
    if (g->about.epoch == epoch)
        return g->gone == UINT64_MAX;   /* Of others some may just be written. */
    for (uint32_t i = 0; i < GROUP_SEGMENTS; i++)
        if (group_segment(g, i).state != SEGMENT_NONE)
            return false;
    return true;
}

void table_shrink(struct table *t, uint64_t epoch)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < t->count; i++)
        if (empty(t->group[i], epoch))
            free_group(t, t->group[i]);
        else
            t->group[kept++] = t->group[i];
    t->count = kept;
}

void group_summarize(struct group *g)
{
    struct segment        unpacked[GROUP_SEGMENTS];
    const struct segment *s = g->expanded ? g->expanded : unpacked;
    struct group_summary  sum = { .settled = UINT64_MAX };
    uint32_t              least_live = 1, least_blocks = 0;

    if (!g->expanded)
        group_unpack(g, unpacked);
    for (uint32_t n = 0; n < GROUP_SEGMENTS; n++, s++) {
        uint32_t live = segment_live(s, s->live);

        if (s->leaf != SEGMENT_MAP)
            sum.data += live;
        if (s->state != SEGMENT_SETTLED) {
            sum.settled &= ~(UINT64_C(1) << n);
            continue;
        }
        if (s->live == 0)
            sum.unused |= UINT64_C(1) << n;
        if (s->leaf == SEGMENT_MAP)
            sum.nodes += s->live;
        sum.blocks += s->blocks;
        sum.live += live;
        if (live * least_blocks < least_live * s->blocks) {
            sum.emptiest = (uint8_t)n;
            least_live = live;
            least_blocks = s->blocks;
        }
    }
    g->summary = sum;
}

void group_remove(struct group *g, uint64_t segments)
{
    g->gone |= segments;
    g->changed |= segments;
    if (g->columns)
        columns_remove(g->columns, segments);
    for (uint32_t n = 0; g->expanded && n < GROUP_SEGMENTS; n++)
        if (segments >> n & 1)
            g->expanded[n] = (struct segment) { 0 };
    group_summarize(g);
}

void table_set_base(struct table *t, uint64_t segment, bool base)
{
    struct group *g = table_group(t, segment / GROUP_SEGMENTS);
    uint64_t      bit = UINT64_C(1) << segment % GROUP_SEGMENTS;

    g->base = base ? g->base | bit : g->base & ~bit;
}

uint64_t table_data_blocks(const struct table *t, uint64_t first_group)
{
    uint64_t blocks = 0;

    for (uint32_t i = group_at(t, first_group); i < t->count; i++) {
        const struct group *g = t->group[i];

        if (!(g->changed | g->writing))
            blocks += g->summary.data;
        for (uint32_t n = 0; (g->changed | g->writing) && n < GROUP_SEGMENTS; n++) {
            struct segment s = group_segment(g, n);

            blocks += s.leaf == SEGMENT_MAP ? 0 : segment_live(&s, s.next);
        }
    }
    return blocks;
}

void table_count_anew(struct table *t)
{
    for (uint32_t i = 0; i < t->count; i++) {
        struct group *g = t->group[i];

        g->changed |= g->writing;   /* By a checkpoint that failed. */
        g->writing = g->page_next = 0;
        if (g->changed && g->columns)
            columns_reset_counts(g->columns);
        for (uint32_t n = 0; g->changed && g->expanded && n < GROUP_SEGMENTS; n++)
            g->expanded[n].next = g->expanded[n].live;
    }
}

void table_settle(struct table *t, uint64_t seq)
{
    uint32_t kept = 0;

    t->fresh_blocks = 0;
    for (uint32_t i = 0; i < t->fresh_count; i++) {
        struct group   *g = table_group(t, t->fresh[i].number / GROUP_SEGMENTS);
        struct segment *s = &g->expanded[t->fresh[i].number % GROUP_SEGMENTS];

        if (t->fresh[i].last <= seq) {
            s->state = SEGMENT_SETTLED;
            g->writing |= UINT64_C(1) << t->fresh[i].number % GROUP_SEGMENTS;   /* For the summary below. */
        } else {
            t->fresh[kept++] = t->fresh[i];
            t->fresh_blocks += s->blocks;
        }
    }
    t->fresh_count = kept;
    for (uint32_t i = 0; i < t->count; i++) {
        struct group *g = t->group[i];

        if (g->page_next)
            g->page = g->page_next;
        if (!(g->changed | g->writing))
            continue;
        if (g->columns)
            columns_commit_counts(g->columns);
        for (uint32_t n = 0; g->expanded && n < GROUP_SEGMENTS; n++)
            g->expanded[n].live = g->expanded[n].next;
        g->writing = 0;
        group_summarize(g);
        table_compact(t, g);
    }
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
    const struct segment  s = group_segment(g, segment % GROUP_SEGMENTS);
    int                   rc = s.state != SEGMENT_NONE ? blob_of(directory, g->about.policy, s.k, s.blocks, ret_blob) : -E_CORRUPT;

    if (rc)
        return rc;
    group_blob(&g->about, segment, s.k, ret_blob->id);
    ret_blob->segment = segment;
    return 0;
}
