/* See volume_backups.h. */
#include "admin/backup/recover/volume_backups.h"

#include "admin/services.h"
#include "base/json.h"
#include "proxy/block/api/backups.h"
#include "proxy/backup/target/target.h"

enum { PAGE_ARENA = 32 * 1024 * 1024, RECORD_ARENA = 4 * 1024 * 1024 };

static int check_role(const struct cloud *cloud, struct error *err)
{
    return cloud->services->cinder ? 0
                                   : error_set(err, -E_CONFLICT, "run this on a node with the proxy role");
}

static int append(json_t *list, const struct cinder_backup *b)
{
    json_t *object =
        json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:o, s:I, s:I, s:o, s:o, s:b, s:b, s:b}",
                  "id", b->id, "name", b->name, "project_id", b->project, "project_name", b->project_name,
                  "volume_id", b->volume_id, "volume_name", b->volume_name, "target", b->target, "group_id",
                  b->group_id, "status", b->status, "error", json_text_or_null(b->fail_reason), "size_gib",
                  (json_int_t)b->size, "stored_bytes", (json_int_t)b->stored_bytes, "time",
                  rest_short_time(b->time_us), "verified_at", rest_short_time(b->verified_at), "verifying",
                  b->verifying, "encrypted", b->encrypted, "finished", b->finished);

    return json_array_append_new(list, object) ? -ENOMEM : 0;
}

/* Takes 'list'. */
static int answer(json_t *list, const char *next, int rc, json_t **ret_answer)
{
    if (rc) {
        json_decref(list);
        return rc;
    }
    *ret_answer = json_pack("{s:o, s:s*}", "backups", list, "next", next);
    return *ret_answer ? 0 : -ENOMEM;
}

int volume_backups_known(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    const char *id = json_text_of(request, "id"), *target = json_text_of(request, "target");
    const void *cursor = NULL;
    struct cinder_backup b;
    struct arena arena;
    int rc = check_role(cloud, err);

    if (rc)
        return rc;
    if (target[0] && target_find(cloud->services->targets, target) == NULL)
        return error_set(err, -ENOENT, "there is no target '%.63s'", target);
    json_t *list = json_array();
    arena_init(&arena, RECORD_ARENA);
    do {
        arena_reset(&arena);
        rc = id[0] ? cinder_backup_get(cloud->services->cinder, id, &arena, &b)
                   : cinder_backup_next(cloud->services->cinder, &cursor, &arena, &b);
        if (rc == 0 && (target[0] == '\0' || strcmp(target, b.target) == 0))
            rc = append(list, &b);
    } while (rc == 0 && id[0] == '\0');
    arena_done(&arena);
    return answer(list, NULL, rc == -ENOENT ? 0 : rc, ret_answer);
}

WAITS static int read_catalog(struct cloud *cloud, const json_t *request, bool import, json_t **ret_answer,
                              struct error *err)
{
    struct cinder_catalog_request wanted = {
        .target = json_text_of(request, "target"),
        .recovery_key = slice_str(json_text_of(request, "recovery_key")),
        .marker = json_text_of(request, "marker"),
        .id = json_text_of(request, "id"),
        .import = import,
        .project = json_text_of(request, "project"),
        .take_over = json_is_true(json_object_get(request, "take_over")),
    };
    struct cinder_catalog catalog = {0};
    struct arena arena;
    int rc = check_role(cloud, err);

    if (rc)
        return rc;
    json_t *list = json_array();
    arena_init(&arena, PAGE_ARENA);
    rc = cinder_backup_catalog(cloud->services->cinder, &wanted, &arena, &catalog, err);
    for (uint32_t i = 0; rc == 0 && i < catalog.count; i++)
        rc = append(list, &catalog.backups[i]);
    rc = answer(list, catalog.next, rc, ret_answer);
    arena_done(&arena);
    return rc;
}

int volume_backups_list(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    return read_catalog(cloud, request, false, ret_answer, err);
}

int volume_backups_import(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    return read_catalog(cloud, request, true, ret_answer, err);
}

int volume_backups_verify(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    if (check_role(cloud, err))
        return -E_CONFLICT;
    int rc = cinder_backup_verify(cloud->services->cinder, json_text_of(request, "id"), err);
    if (rc == -EAGAIN || rc == -EINVAL)
        return -E_CONFLICT;
    return rc ? rc : volume_backups_known(cloud, request, ret_answer, err);
}
