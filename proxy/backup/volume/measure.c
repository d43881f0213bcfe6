/* proxy/backup/volume/measure.c - how much data a sealed backup holds.
 *
 * The manifest has the compressed size. Only the indexes have the plain one, so a sample of them gives the ratio. */
#include <stdlib.h>

#include "proxy/backup/volume/private.h"

enum { SAMPLED_PARTS = 32 };

struct sample {
    uint64_t plain_bytes, packed_bytes;
};

/* Packed bytes are counted as chain_count() does for the manifest. */
static void add_index(struct sample *sample, const struct part_index *index)
{
    sample->packed_bytes += part_index_bytes(index->count);
    for (uint32_t i = 0; i < index->count; i++) {
        const struct chunk_entry *e = &index->entry[i];

        sample->plain_bytes += (uint64_t)block_count(e->live) * BACKUP_BLOCK;
        sample->packed_bytes += e->size * block_count(e->live) / block_count(e->stored) + 1;
    }
}

/* Reads indexes at even distances among the 'held' parts that have one. */
WAITS static int read_sample(const struct backups *b, const struct backup_place *place,
                             const struct manifest *m, uint32_t held, struct sample *ret, struct error *err)
{
    struct part_index *index = malloc(sizeof *index);
    uint32_t stride = (held + SAMPLED_PARTS - 1) / SAMPLED_PARTS, seen = 0;
    struct arena arena;
    int rc = 0;

    if (index == NULL)
        return error_set(err, -ENOMEM, "no memory for a backup's index");
    arena_init(&arena, 4 * (size_t)BACKUP_MANIFEST_MAX);
    for (uint32_t part = 0; rc == 0 && stride && part < m->part_count; part++) {
        if (m->part[part] == BACKUP_PART_NONE || seen++ % stride != stride / 2)
            continue;
        rc = index_read(b, place, m, part, &arena, index, err);
        if (rc == 0)
            add_index(ret, index);
        arena_reset(&arena);
    }
    arena_done(&arena);
    free(index);
    return rc;
}

static struct sample extrapolate(const struct manifest *m, uint32_t held, struct sample sample)
{
    struct sample all = {.plain_bytes = held * BACKUP_PART};

    for (uint32_t i = 0; i < m->chain_count; i++)
        all.packed_bytes += m->chain[i].live;
    double ratio = sample.plain_bytes ? (double)sample.plain_bytes / (double)sample.packed_bytes : 1;
    if (ratio * (double)all.packed_bytes < (double)all.plain_bytes)
        all.plain_bytes = (uint64_t)(ratio * (double)all.packed_bytes);
    return all;
}

int backup_measure(const struct backups *b, const struct backup_place *place, uint64_t *ret_plain_bytes,
                   uint64_t *ret_packed_bytes, struct error *err)
{
    struct sample sample = {0};
    struct manifest m;
    struct arena arena;
    uint32_t held = 0;

    assert(place->key);
    arena_init(&arena, 4 * (size_t)BACKUP_MANIFEST_MAX);
    int rc = manifest_read(b, place, &arena, &m, err);
    for (uint32_t part = 0; rc == 0 && part < m.part_count; part++)
        held += m.part[part] != BACKUP_PART_NONE;
    if (rc == 0)
        rc = read_sample(b, place, &m, held, &sample, err);
    if (rc == 0 && held > SAMPLED_PARTS)
        sample = extrapolate(&m, held, sample);
    arena_done(&arena);
    if (rc)
        return rc;
    *ret_plain_bytes = sample.plain_bytes;
    *ret_packed_bytes = sample.packed_bytes;
    return 0;
}
