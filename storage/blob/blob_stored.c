/* storage/blob/blob_stored.c - chunks that the index names: reading and deleting them, and
 * telling what is there; see storage/blob/blob_store.h. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/counter.h"
#include "storage/blob/blob_store_private.h"

COUNTER(blob_chunks_read, "Chunks or ranges of chunks read.");
COUNTER(blob_chunks_peeked, "Ranges of chunks read for callers who verify them themselves.");
COUNTER(blob_peeks_hinted, "Of these, reads whose place was remembered, so that the index was not asked.");
COUNTER(blob_chunks_deleted, "Chunks deleted.");

/* --- Reading. --- */

WAITS static int find_place(struct blob_store *store, const struct chunk_id *id, struct volume **ret_volume,
                            struct place *ret_place)
{
    int rc = store_in_service(store);

    /* Compaction may have removed the volume while the index was read. Only the same answer twice shows damage. */
    for (uint32_t missing = 0;; missing = ret_place->volume) {
        if (rc == 0)
            rc = store_check(store, index_get(store, id, ret_place), "reading the index", NULL, 0);
        if (rc)
            return rc;
        *ret_volume = store_volume(store, ret_place->volume);
        if (*ret_volume || ret_place->volume == missing)
            break;
    }
    if (!*ret_volume || ret_place->bytes < VOLUME_ALIGN || ret_place->bytes > CHUNK_BYTES_MAX + RECORD_HEADER_LARGE ||
        ret_place->position % VOLUME_ALIGN || ret_place->bytes % VOLUME_ALIGN)
        return store_check(store, -E_CORRUPT, "finding the place that the index tells", *ret_volume, ret_place->position);
    return 0;
}

WAITS int blob_store_read(struct blob_store *store, const struct chunk_id *id, uint32_t offset, uint32_t size,
                          struct buf_part *ret_part, struct volume_record *ret_record)
{
    return blob_store_read_as(store, id, offset, size, true, ret_part, ret_record);
}

WAITS int blob_store_read_as(struct blob_store *store, const struct chunk_id *id, uint32_t offset, uint32_t size,
                             bool verify_blocks, struct buf_part *ret_part, struct volume_record *ret_record)
{
    struct volume *v;
    struct place   place;
    int            rc = find_place(store, id, &v, &place);

    if (rc)
        return rc;
    volume_ref(v);
    rc = volume_read_as(v, place.position, place.bytes, id, offset, size, verify_blocks, ret_part, ret_record);
    if (rc == -EIO || rc == -E_CORRUPT)   /* Once more: a cable or a bus may have erred, not the disk. */
        rc = volume_read(v, place.position, place.bytes, id, offset, size, ret_part, ret_record);
    counter_inc(blob_chunks_read);
    volume_unref(v);
    return rc ? store_rotten(store, id, &place, rc) : 0;
}

WAITS int blob_store_read_on(struct blob_store *store, const struct chunk_id *id, uint32_t ahead, bool verify_blocks,
                             struct buf_part *ret_part, struct volume_record *ret_record, bool *ret_was_ahead)
{
    struct volume_chunk chunk;

    if (store_in_service(store) == 0 && store_read_in_run(store, id, ahead, &chunk, ret_was_ahead)) {
        if (!verify_blocks || chunk_verify(&chunk.record, 0, chunk.part.buf->data, chunk.part.size)) {
            counter_inc(blob_chunks_read);
            *ret_part = chunk.part;
            *ret_record = chunk.record;
            return 0;
        }
        buf_unref(chunk.part.buf);
    }
    *ret_was_ahead = false;
    return blob_store_read_as(store, id, 0, 0, verify_blocks, ret_part, ret_record);
}

WAITS static int find_hinted(struct blob_store *store, const struct chunk_id *id, struct volume **ret_volume,
                             struct place *ret_place)
{
    const struct place *hint = hint_find(store, id);

    *ret_volume = hint ? store_volume(store, hint->volume) : NULL;
    if (*ret_volume) {
        counter_inc(blob_peeks_hinted);
        *ret_place = *hint;
        return store_in_service(store);
    }
    int rc = find_place(store, id, ret_volume, ret_place);
    if (rc == 0)
        hint_keep(store, id, ret_place);
    return rc;
}

WAITS int blob_store_peek(struct blob_store *store, const struct chunk_id *id, uint32_t offset, uint32_t size,
                          struct buf_part *ret_part)
{
    struct volume *v;
    struct place   place;
    int            rc = find_hinted(store, id, &v, &place);

    if (rc)
        return rc;
    volume_ref(v);
    rc = volume_peek(v, place.position, place.bytes, offset, size, ret_part);
    counter_inc(blob_chunks_peeked);
    volume_unref(v);
    return rc ? store_rotten(store, id, &place, rc) : 0;
}

/* --- Deleting, and what is there. --- */

struct found {
    struct chunk_id *id;
    struct place    *place;
    uint32_t         count, capacity;
    bool             failed;
};

static bool found_add(void *arg, struct slice key, struct slice value)
{
    struct found *f = arg;

    if (f->count == f->capacity) {
        uint32_t         n = f->capacity ? f->capacity * 2 : 64;
        struct chunk_id *id = realloc(f->id, n * sizeof *id);
        struct place    *place = realloc(f->place, n * sizeof *place);

        f->id = id ? id : f->id;
        f->place = place ? place : f->place;
        if (!id || !place) {
            f->failed = true;
            return false;
        }
        f->capacity = n;
    }
    if (index_key_decode(key, &f->id[f->count]) == 0 && place_decode(value, &f->place[f->count]) == 0)
        f->count++;
    return true;
}

WAITS static int find(struct blob_store *store, const uint8_t blob[16], struct found *ret_found)
{
    uint8_t from[17] = { 'b' }, to[18] = { 'b' };
    int     rc;

    memcpy(from + 1, blob, 16);
    memcpy(to + 1, blob, 16);
    to[17] = 0xff;   /* Above every fragment. */
    rc = kv_scan(store->device->kv, slice_of(from, sizeof from), slice_of(to, sizeof to), false, found_add, ret_found);
    if (rc == 0 && ret_found->failed)
        rc = -ENOMEM;
    return store_check(store, rc, "reading the index", NULL, 0);
}

WAITS static int delete_found(struct blob_store *store, const struct found *found, uint32_t *ret_chunks)
{
    struct kv_batch *batch = kv_batch_new();
    struct volume   *changed = NULL;   /* Neighbours are mostly in one file: its live bytes are written once for them. */
    uint32_t         count = 0;
    int              rc = batch ? 0 : -ENOMEM;

    for (uint32_t i = 0; i < found->count && rc == 0; i++) {
        uint8_t        key[INDEX_KEY_BYTES];
        struct place   place;
        struct volume *v;

        rc = index_get(store, &found->id[i], &place);   /* Compaction may have moved it since. */
        if (rc == -ENOENT) {
            rc = 0;
            continue;
        }
        v = rc == 0 ? store_volume(store, place.volume) : NULL;
        index_key(&found->id[i], key);
        if (rc == 0)
            rc = kv_batch_delete(batch, slice_of(key, sizeof key));
        if (rc == 0 && v) {
            v->live -= place.bytes < v->live ? place.bytes : v->live;
            rc = changed && changed != v ? batch_put_live(batch, changed) : 0;
            volume_ref(v);
            volume_unref(changed);
            changed = v;
        }
        count += rc == 0;
    }
    if (count)
        store_note_deletion(store);
    if (rc == 0 && changed)
        rc = batch_put_live(batch, changed);
    volume_unref(changed);
    if (rc == 0)
        rc = kv_write(store->device->kv, batch);
    kv_batch_free(batch);
    if (rc == 0)
        *ret_chunks = count;
    return store_check(store, rc, "writing the index", NULL, 0);
}

int blob_store_pin(struct blob_store *store, const uint8_t blob[16])
{
    return blob_leases_renew(&store->pins, blob, env_now(store->env));
}

WAITS int blob_store_delete(struct blob_store *store, const uint8_t blob[16], uint32_t *ret_chunks)
{
    struct found found = { 0 };
    uint32_t     count = 0;
    int          rc = store_in_service(store);

    if (rc)
        return rc;
    if (blob_leases_has(&store->pins, blob, env_now(store->env)))
        return -E_CONFLICT;
    open_blob_drop(store, blob);
    rc = find(store, blob, &found);
    if (rc == 0 && found.count > 0) {
        rc = index_lock(store);
        if (rc == 0) {
            rc = delete_found(store, &found, &count);
            index_unlock(store);
        }
    }
    free(found.id);
    free(found.place);
    if (rc == 0) {
        counter_add(blob_chunks_deleted, count);
        *ret_chunks = count;
    }
    return rc;
}

/* Whole blobs, and about so many chunks at a time: writers wait for the lock, and requests for the loop. */
WAITS static int delete_in_turns(struct blob_store *store, const struct found *found, uint32_t *ret_blobs)
{
    enum { TURN_CHUNKS = 64 };
    uint32_t first = 0, blobs = 0;

    for (uint32_t end = 1; end <= found->count; end++) {
        if (end < found->count && memcmp(found->id[end].blob, found->id[end - 1].blob, 16) == 0)
            continue;
        blobs++;
        if (end < found->count && end - first < TURN_CHUNKS)
            continue;
        struct found turn = { .id = found->id + first, .count = end - first };
        uint32_t     chunks = 0;
        int          rc = first ? task_yield() : 0;

        if (rc || (rc = index_lock(store)))
            return rc;
        rc = delete_found(store, &turn, &chunks);
        index_unlock(store);
        if (rc)
            return rc;
        counter_add(blob_chunks_deleted, chunks);
        first = end;
    }
    if (ret_blobs)
        *ret_blobs = blobs;
    return 0;
}

WAITS int blob_store_delete_many(struct blob_store *store, const uint8_t *blobs, uint32_t count, uint8_t *ret_pinned, uint32_t *ret_found)
{
    uint8_t      key[BLOB_DELETE_MAX][17];
    struct slice prefix[BLOB_DELETE_MAX];
    struct found found = { 0 };
    uint32_t     unpinned = 0;
    int          rc = store_in_service(store);

    assert(count <= BLOB_DELETE_MAX);
    if (rc)
        return rc;
    for (size_t i = 0; i < count; i++) {
        ret_pinned[i] = blob_leases_has(&store->pins, blobs + 16 * i, env_now(store->env));
        if (ret_pinned[i])
            continue;
        open_blob_drop(store, blobs + 16 * i);
        key[i][0] = 'b';
        memcpy(key[i] + 1, blobs + 16 * i, 16);
        /* An id that comes twice would be taken out of its file's live bytes twice. */
        bool again = false;
        for (uint32_t j = 0; j < unpinned && !again; j++)
            again = memcmp(prefix[j].data, key[i], sizeof key[i]) == 0;
        if (!again)
            prefix[unpinned++] = slice_of(key[i], sizeof key[i]);
    }
    rc = kv_scan_each(store->device->kv, prefix, unpinned, found_add, &found);
    if (rc == 0 && found.failed)
        rc = -ENOMEM;
    rc = store_check(store, rc, "reading the index", NULL, 0);
    if (rc == 0)
        rc = delete_in_turns(store, &found, ret_found);
    free(found.id);
    free(found.place);
    return rc;
}

WAITS int blob_store_drop(struct blob_store *store, const uint8_t blob[16], uint8_t fragment)
{
    struct found found = { 0 };
    uint32_t     kept = 0, count = 0;
    int          rc = store_in_service(store);

    if (rc == 0)
        rc = find(store, blob, &found);
    for (uint32_t i = 0; i < found.count; i++)
        if (found.id[i].fragment == fragment)
            found.id[kept++] = found.id[i];
    found.count = kept;
    if (rc == 0 && kept > 0) {
        rc = index_lock(store);
        if (rc == 0) {
            rc = delete_found(store, &found, &count);
            index_unlock(store);
        }
    }
    free(found.id);
    free(found.place);
    if (rc == 0)
        counter_add(blob_chunks_deleted, count);
    return rc;
}

WAITS int blob_store_stat(struct blob_store *store, const uint8_t blob[16], struct blob_stat *ret_stat)
{
    struct found found = { 0 };
    int          rc = store_in_service(store);

    if (rc == 0)
        rc = find(store, blob, &found);
    if (rc == 0) {
        memset(ret_stat, 0, sizeof *ret_stat);
        for (uint32_t i = 0; i < found.count; i++)
            if (found.id[i].fragment < POLICY_FRAGMENTS_MAX) {
                ret_stat->chunks[found.id[i].fragment]++;
                ret_stat->bytes[found.id[i].fragment] += found.place[i].bytes;
            }
    }
    free(found.id);
    free(found.place);
    return rc;
}

void blob_store_usage(const struct blob_store *store, struct blob_usage *ret_usage)
{
    struct blob_usage u = { .volumes = store->volumes, .open = store->open_count, .quarantined = store->quarantined };

    for (uint32_t i = 0; i < store->volumes; i++) {
        u.live_bytes += store->volume[i]->live;
        u.dead_bytes += volume_dead_bytes(store->volume[i]);
    }
    *ret_usage = u;
}

/* --- Walking, for who looks for blobs that nobody names. --- */

struct walk {
    uint8_t (*blob)[16];
    uint32_t  count, limit;
};

static bool walk_key(void *arg, struct slice key, struct slice value)
{
    struct walk    *w = arg;
    struct chunk_id id;

    (void)value;
    if (index_key_decode(key, &id) || (w->count > 0 && memcmp(w->blob[w->count - 1], id.blob, 16) == 0))
        return true;
    if (w->count == w->limit)
        return false;
    memcpy(w->blob[w->count++], id.blob, 16);
    return true;
}

WAITS int blob_store_walk(struct blob_store *store, const uint8_t from[16], uint32_t limit, uint8_t (*ret_blobs)[16],
                          uint32_t *ret_count)
{
    struct walk w = { .blob = ret_blobs, .limit = limit };
    uint8_t     key[17] = { 'b' };
    int         rc = store_in_service(store);

    memcpy(key + 1, from, 16);
    if (rc == 0)
        rc = store_check(store, kv_scan(store->device->kv, slice_of(key, sizeof key), SLICE("c"), false, walk_key, &w),
                         "reading the index", NULL, 0);
    if (rc == 0)
        *ret_count = w.count;
    return rc;
}

int record_copy_owner(const struct volume_record *record, struct arena *arena, struct blob_owner *ret_owner)
{
    ret_owner->kind = kind_of(record);
    ret_owner->segment = record->segment;
    ret_owner->segment_bytes = record->segment_bytes;
    memcpy(ret_owner->shard, record->owner_shard, SHARD_ID_BYTES);
    ret_owner->name = arena_dup(arena, record->owner_name);
    return record->owner_name.size && !ret_owner->name.data ? -ENOMEM : 0;
}

WAITS static int read_header(struct volume *v, const struct chunk_id *id, uint64_t position, struct arena *arena,
                             struct blob_owner *ret_owner)
{
    struct buf          *block = buf_new(VOLUME_ALIGN);
    struct volume_record record;
    uint32_t             header;
    size_t               got = 0;
    int                  rc = block ? volume_load(v) : -ENOMEM;

    if (rc == 0)
        rc = file_read(v->file, block->data, VOLUME_ALIGN, position, &got);
    if (rc == 0)
        rc = volume_record_decode(slice_of(block->data, got), v->header.seed, &record, &header);
    if (rc == 0 && (memcmp(record.blob, id->blob, 16) || record.fragment != id->fragment ||
                    record.segment != id->segment))
        rc = -E_CORRUPT;
    if (rc == 0)
        rc = record_copy_owner(&record, arena, ret_owner);
    buf_unref(block);
    return rc;
}

WAITS static int read_owner(struct blob_store *store, const struct chunk_id *id, struct arena *arena, struct blob_owner *ret_owner)
{
    struct volume *v;
    struct place   place;
    int            rc = find_place(store, id, &v, &place);

    if (rc)
        return rc;
    rc = read_header(volume_ref(v), id, place.position, arena, ret_owner);
    volume_unref(v);
    return rc ? store_rotten(store, id, &place, rc) : 0;
}

WAITS int blob_store_owner(struct blob_store *store, const uint8_t blob[16], struct arena *arena,
                           struct blob_owner *ret_owner)
{
    struct found found = { 0 };
    int          rc = store_in_service(store);

    if (rc == 0)
        rc = find(store, blob, &found);
    if (rc == 0)
        rc = found.count ? read_owner(store, &found.id[found.count - 1], arena, ret_owner) : -ENOENT;
    if (rc == 0 && ret_owner->name.size == 0 && found.count > 1)   /* Early builds named the owner only in the first chunk. */
        rc = read_owner(store, &found.id[0], arena, ret_owner);
    free(found.id);
    free(found.place);
    return rc;
}
