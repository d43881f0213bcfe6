/* proxy/block/disk/table_pages.c - the segment table in checkpoints: a log of pages, in which later entries win.
 *
 * A checkpoint appends the entries of the segments that changed. To keep the log short it also drops the oldest
 * pages, and repeats in full the groups that depended on them. See docs/formats/disk.md. */
#include "proxy/block/disk/table.h"

#include <assert.h>
#include <stdlib.h>
#include <zstd.h>

#include "base/counter.h"
#include "proxy/block/disk/columns.h"
#include "storage/device/mutant.h"

COUNTER(disk_table_groups_repacked, "Groups of segment tables that were read entry by entry.");

enum {
    GROUP_HEAD_BYTES = 43,
    ENTRY_BYTES = 9,
    PACKED_ENTRY_BYTES = 11,
    PACKED = 0x80,   /* With k: the entry is the longer one. */
    COLUMNAR = 0x80, /* With a group's k: a summary and columns follow, instead of entries. */
    SUMMARY_BYTES = 25,
    PAGE_BYTES_TOP = 1024 * 1024,
    WHOLE_PAGES = 2048, /* A larger table has larger pages, so that the roots can list its log. */
    MARK_BYTES = 8,     /* Zeros before a compressed page: no group has that number. */
    ZSTD_LEVEL = 1,
    SPARE_PAGES = 4,
    LARGE_PAGES = 128, /* From this size on, decoding the table is much of an open. */
    REPEATS_PER_CHANGE = 3,
    LOG_PAGES_MAX = 12000
};

/* --- Planning. --- */

static uint64_t entries_bytes(uint64_t segments)
{
    return GROUP_HEAD_BYTES + (uint64_t)__builtin_popcountll(segments) * ENTRY_BYTES;
}

struct table_plan table_plan(const struct table *t, uint64_t seq, uint32_t page_bytes, uint32_t unwanted)
{
    struct table_plan plan = {.seq = seq, .page = t->pages + 1, .dropped = t->pages};
    uint64_t whole_bytes = 0, changed_bytes = 0, changed_groups = 0, kept = t->pages - t->pages_dropped;

    for (uint32_t i = 0; i < t->count; i++) {
        const struct group *g = t->group[i];

        whole_bytes += entries_bytes(g->summary.settled | g->changed);
        changed_bytes += g->changed ? entries_bytes(g->changed) : 0;
        changed_groups += g->changed != 0;
    }
    uint64_t larger = whole_bytes / WHOLE_PAGES < PAGE_BYTES_TOP ? whole_bytes / WHOLE_PAGES : PAGE_BYTES_TOP;
    plan.page_bytes = larger > page_bytes ? (uint32_t)larger : page_bytes;

    uint64_t whole = whole_bytes / plan.page_bytes + 1, changed = changed_bytes / plan.page_bytes + 1;
    uint64_t usual = 2 * whole + SPARE_PAGES;
    plan.small = whole == 1;
    if (plan.small || changed_bytes >= whole_bytes || kept > 2 * usual || kept + whole > LOG_PAGES_MAX)
        return plan;
    /* Dropping twice what is added keeps the log at about twice the table, and the work in proportion to the changes. */
    uint64_t drop = kept > usual ? 2 * changed : 0;
    /* A change of one entry takes few bytes, but costs an open more time than a whole group. */
    if (whole >= LARGE_PAGES)
        drop += kept * changed_groups * REPEATS_PER_CHANGE / t->count;
    if (drop < unwanted)
        drop = unwanted;
    if (drop < kept)
        plan.dropped = t->pages_dropped + drop;
    return plan;
}

/* --- Writing. --- */

/* The segments of the group that a checkpoint of 'seq' covers; '*ret_later': those that it does not. */
static uint64_t covered(const struct table *t, const struct group *g, const struct segment *entries,
                        uint64_t seq, uint64_t *ret_later)
{
    uint64_t bits = 0, later = 0;

    for (uint32_t i = 0; i < GROUP_SEGMENTS; i++)
        bits |= (uint64_t)(entries[i].state != SEGMENT_NONE) << i;
    for (uint32_t i = 0; bits != g->summary.settled && i < t->fresh_count; i++)
        if (t->fresh[i].seq > seq && t->fresh[i].number / GROUP_SEGMENTS == g->about.number)
            later |= UINT64_C(1) << t->fresh[i].number % GROUP_SEGMENTS;
    *ret_later = later;
    return bits & ~later;
}

static void put_entry(struct text *to, const struct group *g, struct segment s)
{
    uint8_t out[PACKED_ENTRY_BYTES] = {0};

    if (s.state == SEGMENT_NONE) {
        /* A removal is stored as a packed segment that holds no blocks. */
        put_u16le(out, 1);
        out[4] = g->about.k | PACKED;
    } else {
        put_u16le(out, s.blocks);
        put_u16le(out + 2, s.next);
        out[4] = s.k | (s.packed ? PACKED : 0);
        put_u32le(out + 5, s.leaf);
        put_u16le(out + 9, s.packed);
    }
    text_add(to, slice_of(out, out[4] & PACKED ? PACKED_ENTRY_BYTES : ENTRY_BYTES));
}

static void put_group_head(struct text *to, const struct group *g, uint64_t segments, uint8_t flags)
{
    uint8_t out[GROUP_HEAD_BYTES];

    put_u64le(out, g->about.number);
    put_u64le(out + 8, g->about.epoch);
    memcpy(out + 16, g->about.blob, BLOB_ID_BYTES);
    put_u16le(out + 32, g->about.policy);
    out[34] = g->about.k | flags;
    put_u64le(out + 35, segments);
    text_add(to, slice_of(out, sizeof out));
}

static void put_summary(struct text *to, const struct group_summary *sum)
{
    uint8_t out[SUMMARY_BYTES];

    put_u64le(out, sum->unused);
    put_u32le(out + 8, sum->blocks);
    put_u32le(out + 12, sum->live);
    put_u32le(out + 16, sum->data);
    put_u32le(out + 20, sum->nodes);
    out[24] = sum->emptiest;
    text_add(to, slice_of(out, sizeof out));
}

/* An open takes such a group as it is. Returns the bytes saved; 0: entries are smaller, and nothing was written. */
static size_t put_columns(struct text *to, const struct group *g, const struct segment *entries,
                          uint64_t present)
{
    struct segment settled[GROUP_SEGMENTS] = {0};
    struct group as_read = {.expanded = settled};
    size_t saved = 0;

    for (uint32_t i = 0; i < GROUP_SEGMENTS; i++) {
        if (!(present >> i & 1))
            continue;
        settled[i] = entries[i];
        settled[i].live = entries[i].next;
        settled[i].state = SEGMENT_SETTLED;
    }
    struct columns *columns = columns_pack(settled);
    size_t bytes = columns ? GROUP_HEAD_BYTES + SUMMARY_BYTES + columns_stored_bytes(columns) : SIZE_MAX;
    if (bytes < entries_bytes(present)) {
        group_summarize(&as_read);
        put_group_head(to, g, present, COLUMNAR);
        put_summary(to, &as_read.summary);
        columns_encode(columns, to);
        saved = entries_bytes(present) - bytes;
    }
    free(columns);
    return saved;
}

/* Returns the bytes that columns have saved. */
static size_t encode_group(const struct table *t, const struct table_plan *plan, struct group *g,
                           struct text *to)
{
    bool anew = plan->dropped == t->pages;
    bool in_full = mutant(MUTANT_DISK_PAGE_LOST) ? anew || g->page == 0 : g->page <= plan->dropped;
    struct segment entries[GROUP_SEGMENTS];
    uint64_t later;

    if (!in_full && !g->changed)
        return 0;
    group_unpack(g, entries);
    uint64_t present = covered(t, g, entries, plan->seq, &later);
    g->writing = g->changed & ~later;
    g->changed &= later;
    uint64_t segments = anew ? present : g->writing | (in_full ? present : 0);
    if (!in_full && segments == 0)
        return 0;
    bool whole = (segments & present) == present;
    if (whole)
        g->page_next = plan->page;
    size_t saved = whole && !plan->small ? put_columns(to, g, entries, present) : 0;
    if (saved)
        return saved;
    put_group_head(to, g, segments, 0);
    for (; segments; segments &= segments - 1)
        put_entry(to, g, entries[__builtin_ctzll(segments)]);
    return 0;
}

void table_encode(struct table *t, struct table_plan *plan, struct text *to)
{
    size_t saved = 0; /* The plan counts pages as if they had only entries. */

    while (plan->next_group < t->count && to->size + saved < plan->page_bytes)
        saved += encode_group(t, plan, t->group[plan->next_group++], to);
    plan->page += to->size > 0;
}

void table_compress_page(struct text *page)
{
    uint8_t *frame = page->size > MARK_BYTES ? malloc(page->size) : NULL;

    if (!frame)
        return;
    size_t size = ZSTD_compress(frame, page->size - MARK_BYTES, page->data, page->size, ZSTD_LEVEL);
    if (!ZSTD_isError(size)) {
        memset(page->data, 0, MARK_BYTES);
        page->size = MARK_BYTES;
        text_add(page, slice_of(frame, size));
    }
    free(frame);
}

void table_pages_settle(struct table *t, const struct table_plan *plan)
{
    assert(plan->dropped >= t->pages_dropped && plan->dropped <= t->pages);
    t->pages_dropped = plan->dropped;
    t->pages = plan->page - 1;
}

/* --- Reading. --- */

static int decode_entry(struct bytes_reader *r, struct segment *s)
{
    *s = (struct segment){.state = SEGMENT_SETTLED};
    s->blocks = bytes_u16le(r);
    s->live = s->next = bytes_u16le(r);
    uint8_t k = bytes_u8(r);
    s->leaf = bytes_u32le(r);
    s->packed = k & PACKED ? bytes_u16le(r) : 0;
    s->k = k & (uint8_t)~PACKED;
    if (s->blocks == 0 || s->blocks > SEGMENT_BLOCKS || s->packed > SEGMENT_BLOCKS || s->k == 0)
        return -E_CORRUPT;
    if ((k & PACKED) && s->packed == 0)
        *s = (struct segment){0};
    return 0;
}

static int decode_entries(struct table *t, struct group *g, uint64_t segments, struct bytes_reader *r)
{
    if (!table_expand(t, g))
        return -ENOMEM;
    if ((segments & g->summary.settled) == g->summary.settled)
        g->page = t->pages;
    for (; segments; segments &= segments - 1)
        if (decode_entry(r, &g->expanded[__builtin_ctzll(segments)]))
            return -E_CORRUPT;
    group_summarize(g);
    table_compact(t, g);
    counter_inc(disk_table_groups_repacked);
    return r->failed ? -E_CORRUPT : 0;
}

static int decode_columns(struct table *t, struct group *g, uint64_t segments, struct bytes_reader *r)
{
    struct group_summary sum = {.settled = segments};
    struct columns *columns;

    sum.unused = bytes_u64le(r);
    sum.blocks = bytes_u32le(r);
    sum.live = bytes_u32le(r);
    sum.data = bytes_u32le(r);
    sum.nodes = bytes_u32le(r);
    sum.emptiest = bytes_u8(r);
    if (sum.emptiest >= GROUP_SEGMENTS || (sum.unused & ~segments))
        return -E_CORRUPT;
    int rc = columns_decode(r, segments, &columns);
    if (rc)
        return rc;
    table_set_columns(t, g, columns);
    g->summary = sum;
    g->page = t->pages;
    return 0;
}

static int decode_group(struct table *known, struct table *added, struct bytes_reader *r)
{
    struct group_about about;

    about.number = bytes_u64le(r);
    about.epoch = bytes_u64le(r);
    struct slice id = bytes_take(r, BLOB_ID_BYTES);
    about.policy = bytes_u16le(r);
    uint8_t k = bytes_u8(r);
    about.k = k & (uint8_t)~COLUMNAR;
    uint64_t segments = bytes_u64le(r);
    if (r->failed || about.number == 0)
        return -E_CORRUPT;
    memcpy(about.blob, id.data, BLOB_ID_BYTES);
    struct table *t = table_group(known, about.number) ? known : added;
    int rc = table_add_group(t, &about);
    if (rc)
        return rc;

    struct group *g = table_group(t, about.number);
    return k & COLUMNAR ? decode_columns(t, g, segments, r) : decode_entries(t, g, segments, r);
}

/* A log whose oldest pages were dropped has its groups out of order. Inserting them one by one would take seconds. */
static int decode_groups(struct table *t, struct slice page)
{
    struct table added = {.pages = ++t->pages};
    struct bytes_reader r;
    int rc = 0;

    bytes_reader_init(&r, page);
    while (rc == 0 && bytes_left(&r) > 0)
        rc = decode_group(t, &added, &r);
    if (rc == 0)
        rc = table_merge(t, &added);
    table_clear(&added);
    return rc;
}

int table_decode(struct table *t, struct slice page)
{
    if (page.size < MARK_BYTES || get_u64le(page.data) != 0)
        return decode_groups(t, page);
    struct slice frame = slice_from(page, MARK_BYTES);
    unsigned long long size = ZSTD_getFrameContentSize(frame.data, frame.size);
    if (size == 0 || size > PAGE_BYTES_TOP + TABLE_GROUP_BYTES_MAX)
        return -E_CORRUPT;
    uint8_t *plain = malloc(size);
    if (!plain)
        return -ENOMEM;
    int rc = -E_CORRUPT;
    if (ZSTD_decompress(plain, size, frame.data, frame.size) == size)
        rc = decode_groups(t, slice_of(plain, size));
    free(plain);
    return rc;
}
