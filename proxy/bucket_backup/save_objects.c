/* proxy/bucket_backup/save_objects.c - sends single objects, unless the target has them from an earlier attempt. */
#include <stdlib.h>

#include "proxy/bucket_backup/saving.h"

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

/* --- Chunks. --- */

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

WAITS static int send_chunk(void *arg, struct error *err)
{
    struct chunk_step *step = arg;
    bool has = false;
    int rc = saving_probe(step->saving, step->id, step->size, false, &has, err);

    if (rc == 0 && !has)
        rc = series_put_filled(&step->saving->series, step->id, step->size, fill_chunk, step, err);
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
