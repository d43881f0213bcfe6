/* proxy/block/disk/survey.c - see survey.h. */
#include "proxy/block/disk/survey.h"

#include "proxy/block/disk/private.h"

WAITS static int add_snapshot(struct disk_service *s, const struct shard *shard, const struct disk_id *id,
                              int64_t deadline, struct disk_survey *survey, struct error *err)
{
    uint8_t name[SNAPSHOT_ROW_BYTES];
    struct row_state row;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = row_read(s->o.rows, shard, snapshot_row(id, name), ROW_META, deadline, &arena, &row, err);
    if (rc == 0 && row.exists) {
        const Rs__DiskSnapshot *m = disk_unpack(&rs__disk_snapshot__descriptor, row.value->meta, &arena);

        if (!m || !m->view)
            rc = error_set(err, -E_CORRUPT, "a snapshot's row can't be read");
        else if (!m->dying)
            survey->snapshot[survey->snapshots++] =
                (struct disk_survey_snapshot){*id, m->view->size, m->created_us};
    }
    arena_done(&arena);
    return rc;
}

int disk_survey(struct disk_service *s, const struct disk_id *id, int64_t deadline, struct arena *arena,
                struct disk_survey *ret, struct error *err)
{
    struct head head = {0};
    struct shard shard;
    int rc = disk_shard(s, id, &shard, err);

    if (rc)
        return rc;
    rc = disk_head_read(s, &shard, deadline, &head, err);
    if (rc == 0 && (head.dying || head.forming))
        rc = error_set(err, -ENOENT, "there is no such disk");
    if (rc == 0) {
        *ret = (struct disk_survey){
            .size = head.view.size,
            .policy = disk_policy_current(s, head.policy),
            .compress = head.compress,
            .key = head.key,
            .snapshot = arena_array(arena, struct disk_survey_snapshot, head.snapshot_count + 1)};
        if (ret->snapshot == NULL) {
            error_set(err, -ENOMEM, "no memory");
            rc = -ENOMEM;
        }
    }
    for (uint32_t i = 0; rc == 0 && i < head.snapshot_count; i++)
        rc = add_snapshot(s, &shard, &head.snapshots[i], deadline, ret, err);
    head_done(&head);
    disk_shard_drop(&shard);
    return rc;
}

bool disk_survey_has_snapshot(const struct disk_survey *disk, const char *uuid)
{
    struct disk_id id = disk_id_of(uuid);

    for (uint32_t i = 0; i < disk->snapshots; i++)
        if (memcmp(&disk->snapshot[i].id, &id, sizeof id) == 0)
            return true;
    return false;
}
