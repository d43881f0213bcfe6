/* proxy/backup/volume/reader.c - reads ranges of a saved disk without a restore. See backup.h. */
#include <stdlib.h>

#include "base/schedule/flow.h"
#include "proxy/backup/volume/fetch.h"

enum {
    WINDOW_BYTES = 8 * BACKUP_CHUNK,
    INDEXES_KEPT = 61, /* A prime, since a file system spreads its metadata by powers of two. */
    KEPT_ENTRIES_MAX = 8 * BACKUP_ENTRIES_MAX,
    INDEX_ARENA = 64 * 1024 * 1024
};

struct kept_index {
    struct credit lock;
    struct chunk_entry *entry; /* NULL: none. */
    uint32_t part, count;
};

struct backup_reader {
    const struct backups *b;
    const struct backup_place *place;
    struct arena arena; /* Of the manifest. */
    struct manifest manifest;
    struct kept_index kept[INDEXES_KEPT]; /* By part, modulo their number. */
    uint32_t kept_entries, next_evicted;
    struct credit window_lock;
    uint64_t window_at;
    bool window_valid;
    uint8_t window[WINDOW_BYTES];
};

int backup_reader_open(const struct backups *b, const struct backup_place *place,
                       struct backup_reader **ret_reader, uint64_t *ret_size, struct error *err)
{
    if (place->key == NULL)
        return error_set(err, -EINVAL, "only a sealed backup can be read without a restore");
    struct backup_reader *r = calloc(1, sizeof *r);
    if (r == NULL)
        return error_set(err, -ENOMEM, "no memory to read a backup");
    r->b = b;
    r->place = place;
    credit_init(&r->window_lock, 1, TASKS_MAX);
    for (uint32_t i = 0; i < INDEXES_KEPT; i++)
        credit_init(&r->kept[i].lock, 1, TASKS_MAX);
    arena_init(&r->arena, 4 * (size_t)BACKUP_MANIFEST_MAX);
    int rc = manifest_read(b, place, &r->arena, &r->manifest, err);
    if (rc) {
        backup_reader_close(r);
        return rc;
    }
    *ret_reader = r;
    *ret_size = r->manifest.size;
    return 0;
}

void backup_reader_close(struct backup_reader *reader)
{
    if (reader == NULL)
        return;
    for (uint32_t i = 0; i < INDEXES_KEPT; i++)
        free(reader->kept[i].entry);
    arena_done(&reader->arena);
    free(reader);
}

/* --- Indexes. --- */

static struct chunk_entry *copy_entries(const struct chunk_entry *entry, uint32_t count)
{
    struct chunk_entry *copy = malloc(count * sizeof *copy + 1);

    return copy ? memcpy(copy, entry, count * sizeof *copy) : NULL;
}

static void evict(struct backup_reader *r, struct kept_index *kept)
{
    r->kept_entries -= kept->count;
    free(kept->entry);
    kept->entry = NULL;
    kept->count = 0;
}

static int keep_index(struct backup_reader *r, const struct part_index *index, struct kept_index *kept)
{
    evict(r, kept);
    while (r->kept_entries + index->count > KEPT_ENTRIES_MAX)
        evict(r, &r->kept[r->next_evicted++ % INDEXES_KEPT]);
    kept->entry = copy_entries(index->entry, index->count);
    if (kept->entry == NULL)
        return -ENOMEM;
    kept->part = index->number;
    kept->count = index->count;
    r->kept_entries += index->count;
    return 0;
}

WAITS static int load_index(struct backup_reader *r, uint32_t part, struct kept_index *kept,
                            struct error *err)
{
    struct arena arena;

    if (kept->entry && kept->part == part)
        return 0;
    struct part_index *index = malloc(sizeof *index);
    arena_init(&arena, INDEX_ARENA);
    int rc = index ? index_read(r->b, r->place, &r->manifest, part, &arena, index, err) : -ENOMEM;
    if (rc == 0)
        rc = keep_index(r, index, kept);
    arena_done(&arena);
    free(index);
    return rc;
}

/* --- Ranges. --- */

struct wanted {
    uint64_t offset, end;
    uint8_t *to;
};

static int copy_wanted(void *ctx, uint64_t offset, const struct buf_part *data, struct error *err)
{
    const struct wanted *w = ctx;
    uint64_t from = offset > w->offset ? offset : w->offset;
    uint64_t end = offset + data->size < w->end ? offset + data->size : w->end;

    (void)err;
    if (from < end)
        memcpy(w->to + (from - w->offset), data->buf->data + data->offset + (from - offset), end - from);
    return 0;
}

static uint64_t offset_of(const struct kept_index *kept, uint32_t entry)
{
    return kept->part * BACKUP_PART + kept->entry[entry].chunk * (uint64_t)BACKUP_CHUNK;
}

WAITS static int read_part(struct backup_reader *r, uint32_t part, struct wanted *w, struct error *err)
{
    struct kept_index *kept = &r->kept[part % INDEXES_KEPT];
    struct fetch fetch = {r->b, r->place, &r->manifest, .sink = {copy_wanted, w}};
    struct transfer transfer;
    uint32_t first = 0, count = 0;
    int rc = credit_take(&kept->lock, 1, TASK_FOREVER);

    if (rc)
        return rc;
    rc = load_index(r, part, kept, err);
    credit_give(&kept->lock, 1);
    if (rc)
        return rc;
    while (first < kept->count && offset_of(kept, first) + BACKUP_CHUNK <= w->offset)
        first++;
    while (first + count < kept->count && offset_of(kept, first + count) < w->end)
        count++;
    struct chunk_entry *entry = copy_entries(kept->entry + first, count); /* Another read may evict them. */
    if (entry == NULL)
        return error_set(err, -ENOMEM, "no memory to read a backup");
    transfer_init(&transfer, r->b->env, r->b->target);
    rc = transfer_finish(&transfer, fetch_start(&fetch, &transfer, part, entry, count, err), err);
    free(entry);
    return rc;
}

WAITS static int read_exactly(struct backup_reader *r, uint64_t offset, uint32_t size, uint8_t *to,
                              struct error *err)
{
    struct wanted w = {offset, offset + size, memset(to, 0, size)};
    int rc = 0;

    for (uint32_t part = (uint32_t)(offset / BACKUP_PART); rc == 0 && part * BACKUP_PART < w.end; part++)
        if (r->manifest.part[part] != BACKUP_PART_NONE)
            rc = read_part(r, part, &w, err);
    return rc;
}

_Static_assert(BACKUP_PART % WINDOW_BYTES == 0, "a window lies in one part");

WAITS static int read_ahead(struct backup_reader *r, uint64_t offset, uint32_t size, uint8_t *to,
                            struct error *err)
{
    while (size > 0) {
        uint32_t skip = (uint32_t)(offset % WINDOW_BYTES);
        uint32_t taken = size < WINDOW_BYTES - skip ? size : WINDOW_BYTES - skip;

        if (!r->window_valid || r->window_at != offset - skip) {
            r->window_at = offset - skip;
            int rc = read_exactly(r, r->window_at, WINDOW_BYTES, r->window, err);
            r->window_valid = rc == 0;
            if (rc)
                return rc;
        }
        memcpy(to, r->window + skip, taken);
        to += taken;
        offset += taken;
        size -= taken;
    }
    return 0;
}

int backup_reader_read(struct backup_reader *reader, uint64_t offset, uint32_t size, uint8_t *to,
                       struct error *err)
{
    assert(offset <= reader->manifest.size && size <= reader->manifest.size - offset);
    if (task_flow().job == FLOW_JOB_RESTORE)
        return read_exactly(reader, offset, size, to, err);
    int rc = credit_take(&reader->window_lock, 1, TASK_FOREVER);
    if (rc)
        return rc;
    struct flow former = task_set_job(FLOW_JOB_RESTORE, task_flow().flow_class);
    rc = read_ahead(reader, offset, size, to, err);
    task_set_flow(former);
    credit_give(&reader->window_lock, 1);
    return rc;
}
