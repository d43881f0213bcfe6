/* See row_accept_log.h. Visitors run on a worker thread, and touch only their argument. */
#include "storage/row/row_accept_log.h"

#include <stdlib.h>
#include <xxhash.h>

#include "base/counter.h"
#include "storage/row/row_store_private.h"

COUNTER(accept_log_entries_read, "Entries of accept logs that were read for row repair.");

enum {
    FORMAT = 1,
    SLOT_AT = 1 + SHARD_ID_BYTES,
    LSN_AT = SLOT_AT + 8,
    PART_AT = LSN_AT + 8,
    KEY_BYTES = PART_AT + 2,
    ENTRY_HEAD_BYTES = 8 + 4 + 2,
    PART_BYTES = 1000, /* With its checksum it stays out of RocksDB's blob files. */
    CHECKSUM_BYTES = 8,
    LOGGED_BYTES = 1 + 8,
    TRIM_BYTES = 3 * 8 + 1,
    BATCH_KEYS = 1024 /* Put or deleted in one write to the index. */
};
static const uint8_t format = FORMAT, log_kind = ROW_KEY_ACCEPT_LOG;

static struct slice make_key(uint8_t key[KEY_BYTES], const uint8_t *shard, uint64_t slot, uint64_t lsn)
{
    key[0] = ROW_KEY_ACCEPT_LOG;
    memcpy(key + 1, shard, SHARD_ID_BYTES);
    put_u64be(key + SLOT_AT, slot);
    put_u64be(key + LSN_AT, lsn);
    put_u16be(key + PART_AT, 0);
    return slice_of(key, KEY_BYTES);
}

static struct slice make_gap_key(uint8_t key[KEY_BYTES], const uint8_t *shard)
{
    return slice_of(make_key(key, shard, 0, 0).data, SLOT_AT);
}

static uint64_t checksum_of(struct slice key, struct slice part)
{
    return XXH3_64bits_withSeed(part.data, part.size, XXH3_64bits(key.data, key.size));
}

bool accept_log_take_entry(struct bytes_reader *reader, struct accept_log_entry *ret_entry)
{
    ret_entry->ballot.time = bytes_u64le(reader);
    ret_entry->ballot.node = bytes_u32le(reader);
    ret_entry->name = bytes_slice16(reader, ROW_NAME_MAX);
    return !reader->failed && ret_entry->name.size > 0;
}

/* --- Trimming. --- */

struct deleting {
    struct kv_batch *batch;
    uint64_t position;
    uint32_t looked;
    uint8_t next[KEY_BYTES];
    bool more;
    int error;
};

static bool delete_part(void *arg, struct slice key, struct slice value)
{
    struct deleting *d = arg;

    (void)value;
    if (key.size != KEY_BYTES)
        return true;
    /* Only between chunks, so that a crash leaves none in half. */
    d->more = d->looked++ >= BATCH_KEYS && get_u16be(key.data + PART_AT) == 0;
    if (d->more)
        memcpy(d->next, key.data, KEY_BYTES);
    else if (get_u64be(key.data + LSN_AT) <= d->position)
        d->error = kv_batch_delete(d->batch, key);
    return !d->more && d->error == 0;
}

WAITS static int apply_trim(struct row_store *store, const uint8_t *shard, const struct accept_log_trim *trim)
{
    struct deleting d = {.batch = kv_batch_new(), .position = trim->position, .more = true};
    uint8_t from[KEY_BYTES], to[KEY_BYTES];
    int rc = d.batch ? 0 : -ENOMEM;

    if (rc == 0 && trim->gap == ACCEPT_LOG_GAP_OPENS)
        rc = kv_batch_put(d.batch, make_gap_key(from, shard), slice_of(&format, 1));
    if (rc == 0 && trim->gap == ACCEPT_LOG_GAP_CLOSES)
        rc = kv_batch_delete(d.batch, make_gap_key(from, shard));
    make_key(d.next, shard, trim->from, 0);
    while (rc == 0 && d.more) {
        memcpy(from, d.next, KEY_BYTES);
        d.more = false;
        d.looked = 0;
        if (trim->from < trim->to)
            rc = kv_scan(store->device->kv, slice_of(from, KEY_BYTES), make_key(to, shard, trim->to, 0),
                         false, delete_part, &d);
        rc = rc ? rc : d.error;
        if (rc == 0 && kv_batch_count(d.batch))
            rc = kv_write(store->device->kv, d.batch);
    }
    kv_batch_free(d.batch);
    return rc;
}

int accept_log_trim(struct row_store *store, const uint8_t *shard, const struct accept_log_trim *trim)
{
    uint8_t bytes[TRIM_BYTES];
    /* First, so that an index which has the record's LSN has the deletions too. */
    int rc = apply_trim(store, shard, trim);

    if (rc)
        return rc;
    put_u64le(bytes, trim->from);
    put_u64le(bytes + 8, trim->to);
    put_u64le(bytes + 16, trim->position);
    bytes[24] = (uint8_t)trim->gap;
    return row_store_submit(
        store,
        &(struct row_op){.kind = ROW_OP_TRIM_LOG, .shard = shard, .name = slice_of(bytes, sizeof bytes)});
}

int accept_log_replay_trim(struct row_store *store, struct slice journal_record)
{
    struct row_journal record;

    if (row_journal_decode(journal_record, &record) || record.name.size != TRIM_BYTES ||
        record.name.data[24] > ACCEPT_LOG_GAP_CLOSES)
        return -E_CORRUPT;
    const uint8_t *bytes = record.name.data;
    struct accept_log_trim trim = {get_u64le(bytes), get_u64le(bytes + 8), get_u64le(bytes + 16), bytes[24]};
    return apply_trim(store, record.shard, &trim);
}

int accept_log_abandon(struct row_store *store, const uint8_t *shard)
{
    return apply_trim(store, shard,
                      &(struct accept_log_trim){0, ACCEPT_LOG_END, UINT64_MAX, ACCEPT_LOG_GAP_OPENS});
}

/* --- Rows that earlier releases stored. --- */

struct marking {
    struct kv_batch *batch;
    struct row_key next; /* Size 0: the end. */
    int error;
};

static bool mark_gap(void *arg, struct slice key, struct slice value)
{
    struct marking *m = arg;
    uint8_t gap[KEY_BYTES];

    (void)value;
    if (key.size != 1 + SHARD_ID_BYTES)
        return true;
    if (kv_batch_count(m->batch) == BATCH_KEYS) {
        row_key_make(&m->next, ROW_KEY_SHARD, key.data + 1, SLICE_NONE);
        return false;
    }
    m->error = kv_batch_put(m->batch, make_gap_key(gap, key.data + 1), slice_of(&format, 1));
    return m->error == 0;
}

/* Each batch notes its LSN as logged. Release 0.5 does not, also on a node that has gone back to it. */
static int put_logged(struct kv_batch *batch, uint64_t lsn)
{
    uint8_t value[LOGGED_BYTES] = {FORMAT};

    put_u64le(value + 1, lsn);
    return kv_batch_put(batch, slice_of(&log_kind, 1), slice_of(value, sizeof value));
}

/* -ENOENT: the index has accepts that were not logged. */
WAITS static int check_logged(const struct row_store *store)
{
    struct arena arena;
    struct slice value;

    arena_init(&arena, ARENA_BLOCK_BYTES);
    int rc = kv_get(store->device->kv, slice_of(&log_kind, 1), &arena, &value);
    if (rc == 0 && (value.size != LOGGED_BYTES || get_u64le(value.data + 1) != store->applied))
        rc = -ENOENT;
    arena_done(&arena);
    return rc;
}

int accept_log_open(struct row_store *store)
{
    struct marking m = {.batch = store->kv_batch, .next = {.bytes = {ROW_KEY_SHARD}, .size = 1}};
    const uint8_t end = ROW_KEY_SHARD + 1;
    int rc = check_logged(store);

    if (rc != -ENOENT)
        return rc;
    do {
        struct row_key from = m.next;

        m.next.size = 0;
        rc = kv_scan(store->device->kv, slice_of(from.bytes, from.size), slice_of(&end, 1), false, mark_gap,
                     &m);
        rc = rc ? rc : m.error;
        if (rc == 0 && m.next.size == 0)
            rc = put_logged(m.batch, store->applied);
        if (rc == 0)
            rc = kv_write(store->device->kv, m.batch);
    } while (rc == 0 && m.next.size);
    return rc;
}

/* --- Writing. --- */

static uint64_t slot_of(const struct batch_row *row)
{
    return hlc_ms(row->head.accepted.time) / ACCEPT_LOG_SLOT_MS;
}

/* An only replica has nobody to compare with. One that joins it copies all rows. */
static bool is_alone(const struct row_store *store, const struct batch_shard *shard)
{
    const struct row_view *view = store->view[1];

    return shard->state.record.replicas == 1 && view && ring_held_width(view->ring) == 1 &&
           !ring_moving(view->ring);
}

/* Repair looks at the configuration row anyway. */
static bool is_logged(const struct row_store *store, const struct batch_row *row)
{
    return row->name.size && !ballot_is_zero(row->head.accepted) &&
           ballot_compare(row->head.accepted, row->before.accepted) != 0 && !is_alone(store, row->shard);
}

static int by_shard_and_slot(const void *a, const void *b)
{
    const struct batch_row *x = *(const struct batch_row *const *)a, *y = *(const struct batch_row *const *)b;

    if (x->shard != y->shard)
        return memcmp(x->shard->state.id, y->shard->state.id, SHARD_ID_BYTES);
    return (slot_of(x) > slot_of(y)) - (slot_of(x) < slot_of(y));
}

/* The rows have the same shard and slot. */
static int put_chunk(struct row_batch *batch, const struct batch_row *const *rows, size_t count, uint64_t lsn)
{
    const struct batch_shard *shard = rows[0]->shard;
    uint8_t key_bytes[KEY_BYTES], value[PART_BYTES + CHECKSUM_BYTES];
    struct slice key =
        make_key(key_bytes, shard->state.id, slot_of(rows[0]), shard->replayed ? shard->replayed : lsn);
    struct bytes_writer writer;
    size_t size = 0;
    int rc = 0;

    for (size_t i = 0; i < count; i++)
        size += ENTRY_HEAD_BYTES + rows[i]->name.size;
    uint8_t *entries = arena_alloc(&batch->arena, size);
    if (!entries)
        return -ENOMEM;
    bytes_writer_init(&writer, entries, size);
    for (size_t i = 0; i < count; i++) {
        bytes_put_u64le(&writer, rows[i]->head.accepted.time);
        bytes_put_u32le(&writer, rows[i]->head.accepted.node);
        bytes_put_slice16(&writer, rows[i]->name);
    }
    for (size_t at = 0; at < size && rc == 0; at += PART_BYTES) {
        struct slice part = slice_of(entries + at, size - at < PART_BYTES ? size - at : PART_BYTES);

        put_u16be(key_bytes + PART_AT, (uint16_t)(at / PART_BYTES));
        memcpy(value, part.data, part.size);
        put_u64le(value + part.size, checksum_of(key, part));
        rc = kv_batch_put(batch->store->kv_batch, key, slice_of(value, part.size + CHECKSUM_BYTES));
    }
    return rc;
}

int accept_log_write(struct row_batch *batch, uint64_t lsn)
{
    static const struct accept_log_trim all = {0, ACCEPT_LOG_END, UINT64_MAX, ACCEPT_LOG_GAP_CLOSES};
    size_t count = 0;
    int rc = put_logged(batch->store->kv_batch, lsn);

    for (const struct batch_shard *shard = batch->shards; shard && rc == 0; shard = shard->next)
        if (shard->gone)
            rc = apply_trim(batch->store, shard->state.id, &all);
    for (const struct batch_row *row = batch->dirty; row; row = row->next_dirty)
        count++;
    if (rc || count == 0)
        return rc;
    const struct batch_row **rows = arena_array(&batch->arena, const struct batch_row *, count);
    if (!rows)
        return -ENOMEM;
    count = 0;
    for (const struct batch_row *row = batch->dirty; row; row = row->next_dirty)
        if (is_logged(batch->store, row))
            rows[count++] = row;
    qsort(rows, count, sizeof(const struct batch_row *), by_shard_and_slot);
    for (size_t first = 0, end = 0; first < count && rc == 0; first = end) {
        while (end < count && by_shard_and_slot(&rows[first], &rows[end]) == 0)
            end++;
        rc = put_chunk(batch, rows + first, end - first, lsn);
    }
    return rc;
}

/* --- Reading. --- */

struct reading {
    struct accept_log_page *page;
    size_t bytes;
    uint64_t slot; /* Of the last part. */
};

static bool read_part(void *arg, struct slice key, struct slice value)
{
    struct reading *r = arg;
    struct accept_log_page *page = r->page;

    if (key.size != KEY_BYTES || get_u64be(key.data + LSN_AT) > page->position)
        return true;
    uint64_t slot = get_u64be(key.data + SLOT_AT);
    if (slot != r->slot && page->entries.size >= r->bytes) {
        page->upto = slot;
        return false;
    }
    r->slot = slot;
    struct slice part = slice_of(value.data, value.size > CHECKSUM_BYTES ? value.size - CHECKSUM_BYTES : 0);
    page->lossy = part.size == 0 || get_u64le(value.data + part.size) != checksum_of(key, part) ||
                  page->entries.size + part.size > ACCEPT_LOG_PAGE_BYTES_MAX;
    if (page->lossy)
        page->upto = slot + 1;
    else
        text_add(&page->entries, part);
    return !page->lossy;
}

/* Cuts off what is no whole entry. */
static void sum_entries(struct accept_log_page *page)
{
    struct accept_log_entry entry;
    struct bytes_reader reader;
    size_t end = 0;

    bytes_reader_init(&reader, text_slice(&page->entries));
    for (; end < page->entries.size && accept_log_take_entry(&reader, &entry); end = reader.at) {
        page->digest += XXH3_64bits(page->entries.data + end, reader.at - end);
        page->count++;
    }
    page->lossy = page->lossy || end < page->entries.size;
    page->entries.size = end;
    counter_add(accept_log_entries_read, page->count);
}

/* 0: it is there. */
WAITS static int find_key(struct kv *kv, struct slice key)
{
    struct arena arena;
    struct slice value;

    arena_init(&arena, ARENA_BLOCK_BYTES);
    int rc = kv_get(kv, key, &arena, &value);
    arena_done(&arena);
    return rc;
}

int accept_log_read(struct row_store *store, const uint8_t *shard, uint64_t from, uint64_t to, size_t bytes,
                    struct accept_log_page *ret_page)
{
    struct reading r = {.page = ret_page, .bytes = bytes};
    uint8_t first[KEY_BYTES], end[KEY_BYTES];

    *ret_page = (struct accept_log_page){
        .position = store->applied, .upto = to, .entries.limit = 2 * (size_t)ACCEPT_LOG_PAGE_BYTES_MAX};
    int rc = find_key(store->device->kv, make_gap_key(first, shard));
    if (rc && rc != -ENOENT)
        return rc;
    ret_page->gap = rc == 0;
    rc = kv_scan(store->device->kv, make_key(first, shard, from, 0), make_key(end, shard, to, 0), false,
                 read_part, &r);
    if (rc || ret_page->entries.failed)
        return rc ? rc : -ENOMEM;
    sum_entries(ret_page);
    return 0;
}
