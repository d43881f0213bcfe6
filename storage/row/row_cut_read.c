/* storage/row/row_cut_read.c - reads and listings of a cut. See row_cut.h.
 *
 * A writer keeps a row before it changes the row. So a reader takes the live rows first and the kept ones second,
 * and a kept row wins. */
#include <assert.h>

#include "base/record.h"
#include "storage/row/row_client_private.h"
#include "storage/row/row_cut.h"

enum {
    PAGE_ARENA_BYTES = 8 * 1024 * 1024,
    SKIP_PAGE = 2000 /* Where all rows are newer than the cut. The listing must outrun their writers. */
};

static int64_t step_deadline(const struct row_client *client, int64_t deadline)
{
    int64_t end = env_now(client->env) + ROW_CUT_STEP_MS * NS_PER_MS;

    return end < deadline ? end : deadline;
}

/* Turns the value of a kept row into what it was copied from. */
static int unwrap_kept(Rs__RowValue *value, struct row_state *ret_state, struct error *err)
{
    const Rs__KeptRow *kept = value->kept;

    if (!kept)
        return error_set(err, -E_CORRUPT, "a kept row is damaged");
    value->size = kept->size;
    value->counted = kept->counted;
    value->expires_s = kept->expires_s;
    value->kept = NULL;
    *ret_state = (struct row_state){kept->existed, {kept->time, kept->node}, kept->existed ? value : NULL};
    return 0;
}

int row_cut_read(struct row_client *client, const struct shard *shard, uint64_t cut, struct slice name,
                 enum row_want want, int64_t deadline, struct arena *arena, struct row_state *ret_state,
                 struct error *err)
{
    if (cut == 0)
        return row_read(client, shard, name, want, deadline, arena, ret_state, err);
    uint8_t *bytes = arena_alloc(arena, ROW_NAME_MAX);
    struct row_state kept;

    assert(row_cut_covers(name));
    if (!bytes)
        return error_set(err, -ENOMEM, "out of memory");
    deadline = step_deadline(client, deadline);
    int rc = row_read(client, shard, name, want, deadline, arena, ret_state, err);
    if (rc == 0)
        rc = row_read(client, shard, row_kept_name(bytes, cut, name), want, deadline, arena, &kept, err);
    return rc || !kept.exists ? rc : unwrap_kept(kept.value, ret_state, err);
}

/* --- Listings. --- */

struct merging {
    struct row_client *client;
    const struct shard *shard;
    uint64_t cut;
    struct row_range range; /* What is left. */
    uint8_t after[ROW_NAME_MAX];
    struct arena live_arena, kept_arena;
    struct row_page live, kept;
    struct arena *arena; /* The caller's, for the page. */
    struct row_page page;
    uint32_t limit;
};

WAITS static int list_both(struct merging *m, int64_t deadline, struct error *err)
{
    uint8_t prefix[ROW_NAME_MAX], after[ROW_NAME_MAX], before[ROW_NAME_MAX + 1];
    struct row_range range = {.prefix = row_kept_name(prefix, m->cut, m->range.prefix),
                              .after = row_kept_name(after, m->cut, m->range.after),
                              .uncounted = true,
                              .limit = m->range.limit};

    arena_reset(&m->live_arena);
    arena_reset(&m->kept_arena);
    int rc = row_list(m->client, m->shard, &m->range, deadline, &m->live_arena, &m->live, err);
    if (rc)
        return rc;
    if (m->live.more) {
        range.before = row_kept_name(before, m->cut, m->live.entries[m->live.count - 1].name);
        before[range.before.size++] = 0;
    } else if (m->range.before.size) {
        range.before = row_kept_name(before, m->cut, m->range.before);
    }
    return row_list(m->client, m->shard, &range, deadline, &m->kept_arena, &m->kept, err);
}

/* False: the page has no room for it. */
static bool add_entry(struct merging *m, struct slice name, const struct row_state *row)
{
    if (m->page.count == m->limit)
        return false;
    struct row_entry entry = {.name = arena_dup(m->arena, name),
                              .ballot = row->ballot,
                              .value = record_copy(m->arena, &row->value->base)};
    if (!entry.name.data || !entry.value)
        return false;
    m->page.entries[m->page.count++] = entry;
    return true;
}

/* Goes as far as both pages reach. */
static int merge_pages(struct merging *m, struct error *err)
{
    const struct row_entry *live = m->live.entries, *live_end = live + m->live.count;
    const struct row_entry *kept = m->kept.entries, *kept_end = kept + m->kept.count;

    m->page.more = m->live.more || m->kept.more;
    while (kept < kept_end || (live < live_end && !m->kept.more)) {
        struct slice name = kept < kept_end ? row_kept_origin(kept->name) : SLICE_NONE;
        struct row_state row = {0};

        if (kept == kept_end || (live < live_end && slice_compare(live->name, name) < 0)) {
            name = live->name;
            row = (struct row_state){true, live->ballot, live->value};
        } else if (unwrap_kept(kept++->value, &row, err)) {
            return -E_CORRUPT;
        }
        if (live < live_end && slice_equal(live->name, name))
            live++;
        if (row.exists && !add_entry(m, name, &row)) {
            m->page.more = true;
            return m->page.count ? 0 : error_set(err, -ENOMEM, "no memory for a listing");
        }
        slice_put(m->after, name);
        m->range.after = slice_of(m->after, name.size);
    }
    return 0;
}

WAITS static int list_merged(struct merging *m, int64_t deadline, struct error *err)
{
    int rc = 0;

    m->page.entries = arena_array(m->arena, struct row_entry, m->limit);
    if (!m->page.entries)
        return error_set(err, -ENOMEM, "no memory for a listing");
    arena_init(&m->live_arena, PAGE_ARENA_BYTES);
    arena_init(&m->kept_arena, PAGE_ARENA_BYTES);
    do {
        rc = list_both(m, step_deadline(m->client, deadline), err);
        if (rc == 0)
            rc = merge_pages(m, err);
        m->range.limit = SKIP_PAGE;
    } while (rc == 0 && m->page.more && m->page.count == 0);
    arena_done(&m->live_arena);
    arena_done(&m->kept_arena);
    return rc;
}

int row_cut_list(struct row_client *client, const struct shard *shard, uint64_t cut,
                 const struct row_range *range, int64_t deadline, struct arena *arena,
                 struct row_page *ret_page, struct error *err)
{
    if (cut == 0)
        return row_list(client, shard, range, deadline, arena, ret_page, err);
    struct merging m = {
        .client = client, .shard = shard, .cut = cut, .range = *range, .arena = arena, .limit = range->limit};

    assert(range->uncounted && !range->reverse && !range->with_tombstones);
    assert(!range->delimiter.size && !range->from.size);
    int rc = list_merged(&m, deadline, err);
    if (rc == 0)
        *ret_page = m.page;
    return rc;
}
