/* proxy/backup/bucket/save_objects.c - sends single objects, unless the target has them from an earlier attempt. */
#include <stdlib.h>

#include "proxy/backup/bucket/saving.h"
#include "proxy/object/replication.h"

enum { TWIN_PAUSE_MS = 20 };

bool bucket_suspects_have(const Rs__ProtectedBucket *record, const uint8_t id[BUCKET_ID_BYTES])
{
    for (size_t at = 0; at + BUCKET_ID_BYTES <= record->suspects.len; at += BUCKET_ID_BYTES)
        if (memcmp(record->suspects.data + at, id, BUCKET_ID_BYTES) == 0)
            return true;
    return false;
}

bool saving_doubts(const struct saving *s, const uint8_t id[BUCKET_ID_BYTES])
{
    return s->probes_all || bucket_suspects_have(s->series.of->record, id);
}

bool saving_doubts_data(const struct saving *s, const Rs__BucketData *data)
{
    uint8_t id[BUCKET_ID_BYTES];

    for (uint64_t i = 0; s->repairs && i < series_data_objects(data); i++) {
        series_data_object(&s->series, data, i, id);
        if (saving_doubts(s, id))
            return true;
    }
    return false;
}

/* An object can come back that only an older snapshot has, so any damage makes the new ones suspect. */
int saving_probe(struct saving *s, const uint8_t *id, uint64_t size, bool is_new, bool *ret_has,
                 struct error *err)
{
    const Rs__ProtectedBucket *record = s->series.of->record;
    struct slice plain;
    struct arena arena;
    int rc = series_probe(&s->series, id, size, err);

    if (rc == 0 && ((is_new && s->any_damage) || record->all_suspect || bucket_suspects_have(record, id))) {
        arena_init(&arena, SERIES_ARENA);
        rc = series_get(&s->series, id, &arena, &plain, err);
        arena_done(&arena);
    }
    *ret_has = rc == 0;
    s->saved->repaired += rc == -E_CORRUPT;
    return rc == -E_CORRUPT || rc == -ENOENT ? 0 : rc;
}

/* --- Pages, nodes and snapshots. --- */

struct record_step {
    struct saving *saving;
    uint8_t id[BUCKET_ID_BYTES];
    size_t size;
    uint8_t plain[];
};

WAITS static int send_record(void *arg, struct error *err)
{
    struct record_step *step = arg;
    bool has = false;
    int rc = saving_probe(step->saving, step->id, step->size, true, &has, err);

    if (rc == 0 && !has)
        rc = series_put(&step->saving->series, step->id, slice_of(step->plain, step->size), err);
    free(step);
    return rc;
}

int saving_start_record(struct saving *s, struct transfer *transfer, struct slice plain,
                        uint8_t ret_id[BUCKET_ID_BYTES], struct error *err)
{
    struct record_step *step = plain.data ? malloc(sizeof *step + plain.size) : NULL;

    if (step == NULL)
        return error_set(err, -ENOMEM, "out of memory");
    *step = (struct record_step){.saving = s, .size = plain.size};
    slice_put(step->plain, plain);
    series_id(&s->series, plain, step->id);
    memcpy(ret_id, step->id, BUCKET_ID_BYTES);
    int rc = transfer_start(transfer, 2 * plain.size, send_record, step, err);
    if (rc)
        free(step);
    return rc;
}

int saving_put_record(struct saving *s, struct slice plain, uint8_t ret_id[BUCKET_ID_BYTES],
                      struct error *err)
{
    struct transfer transfer;

    transfer_init(&transfer, s->series.env, s->series.pool);
    return transfer_finish(&transfer, saving_start_record(s, &transfer, plain, ret_id, err), err);
}

/* --- Versions and their chunks. --- */

int saving_describe_version(const struct stored_version *v, struct arena *arena, Rs__BucketVersion *entry)
{
    entry->name = pb_data(v->name);
    entry->meta = pb_data(record_pack(arena, &v->meta->base));
    if (v->parts)
        entry->parts = pb_data(record_pack(arena, &v->parts->base));
    entry->size = v->size;
    entry->expires_s = v->expires_s;
    return entry->meta.data == NULL || (v->parts && entry->parts.data == NULL) ? -ENOMEM : 0;
}

/* The same for as long as the version's bytes are, whatever happens to its tags, lock or storage class. */
int saving_name_chunks(struct saving *s, const struct stored_version *v, struct arena *arena,
                       Rs__BucketVersion *entry)
{
    Rs__ObjectMeta identity = RS__OBJECT_META__INIT;
    uint8_t key[VERSION_BYTES], *id = arena_alloc(arena, BUCKET_ID_BYTES);

    replica_id(v->meta, key);
    identity.version = pb_data(slice_of(key, sizeof key));
    identity.content_type = pb_data(v->name);
    identity.etag = v->meta->etag;
    identity.encryption = v->meta->encryption;
    identity.first_upload = v->meta->first_upload;
    identity.parts_size = v->size;
    struct slice packed = record_pack(arena, &identity.base);
    if (id == NULL || packed.data == NULL)
        return -ENOMEM;
    series_id(&s->series, packed, id);
    entry->chunks = pb_data(slice_of(id, BUCKET_ID_BYTES));
    return 0;
}

int saving_read_bytes(struct saving *s, const struct stored_version *v, uint64_t offset, size_t size,
                      uint8_t *out, struct error *err)
{
    struct object_body body = {0};
    struct slice bytes = SLICE_NONE;
    int rc = stored_body_open(s->series.of->objects, v, offset, size, &body, err);

    while (rc == 0 && size > 0 && (rc = object_body_next(&body, &bytes, err)) == 0) {
        if (bytes.size == 0 || bytes.size > size) {
            rc = error_set(err, -E_CORRUPT, "its bytes have another size than its row says");
            break;
        }
        out = slice_put(out, bytes);
        size -= bytes.size;
    }
    object_body_close(&body);
    return rc;
}

struct chunk_step {
    struct chunk_step *next;
    struct saving *saving;
    const struct stored_version *version;
    uint8_t id[BUCKET_ID_BYTES];
    uint64_t offset, size;
};

WAITS static int fill_chunk(void *arg, uint8_t *plain, struct error *err)
{
    const struct chunk_step *step = arg;

    return saving_read_bytes(step->saving, step->version, step->offset, step->size, plain, err);
}

/* The link to the chunk of this ID that is under way, or the end of the list. */
static struct chunk_step **find_sending(const struct chunk_step *step)
{
    struct chunk_step **link = &step->saving->sending;

    while (*link && memcmp((*link)->id, step->id, BUCKET_ID_BYTES) != 0)
        link = &(*link)->next;
    return link;
}

/* A segment's own entry and those of its manifests share chunks, which must be sent once. */
WAITS static int send_chunk(void *arg, struct error *err)
{
    struct chunk_step *step = arg;
    bool has = false;
    int rc = 0;

    while (rc == 0 && *find_sending(step))
        rc = task_sleep(TWIN_PAUSE_MS * NS_PER_MS);
    if (rc == 0) {
        *find_sending(step) = step;
        rc = saving_probe(step->saving, step->id, step->size, false, &has, err);
        if (rc == 0 && !has)
            rc = series_put_filled(&step->saving->series, step->id, step->size, fill_chunk, step, err);
        *find_sending(step) = step->next;
    }
    free(step);
    return rc;
}

WAITS static int start_chunk(struct transfer *transfer, const struct chunk_step *chunk, struct error *err)
{
    struct chunk_step *step = malloc(sizeof *step);

    if (step == NULL)
        return error_set(err, -ENOMEM, "out of memory");
    *step = *chunk;
    int rc = transfer_start(transfer, step->size, send_chunk, step, err);
    if (rc)
        free(step);
    return rc;
}

int saving_put_chunks(struct saving *s, const struct stored_version *v, const Rs__BucketData *data,
                      bool in_base, struct error *err)
{
    struct transfer transfer;
    int rc = 0;

    if (in_base && !s->repairs)
        return 0;
    transfer_init(&transfer, s->series.env, s->series.pool);
    for (uint64_t i = 0; rc == 0 && i < series_data_objects(data); i++) {
        struct chunk_step chunk = {.saving = s, .version = v, .offset = i * CHUNK_BYTES};

        chunk.size = series_data_object(&s->series, data, i, chunk.id);
        if (!in_base || saving_doubts(s, chunk.id))
            rc = s->series.rc ? s->series.rc : start_chunk(&transfer, &chunk, err);
    }
    return transfer_finish(&transfer, rc, err);
}
