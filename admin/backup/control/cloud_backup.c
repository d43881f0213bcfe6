/* admin/backup/control/cloud_backup.c - the node's side of `cluster backup`. */
#include "base/base64.h"
#include "base/version.h"
#include "cluster/cloud_private.h"
#include "admin/handlers.h"
#include "control/dump.h"

static json_t *base64_json(struct arena *arena, struct slice bytes)
{
    char *text = arena_alloc(arena, BASE64_SIZE(bytes.size));

    return text ? json_stringn(text, base64_encode(text, bytes.data, bytes.size)) : NULL;
}

int cluster_backup_bytes(struct arena *arena, const json_t *text, struct slice *ret)
{
    size_t size = json_string_length(text);
    uint8_t *bytes = arena_alloc(arena, size + 1);
    int rc = bytes ? base64_decode(bytes, size, slice_of(json_string_value(text), size), &size) : -ENOMEM;

    if (rc == 0)
        *ret = slice_of(bytes, size);
    return rc;
}

uint64_t cluster_backup_number(const json_t *object, const char *name)
{
    return (uint64_t)json_integer_value(json_object_get(object, name));
}

/* POST /cluster/backup: a piece, and what to ask for the next one. */
int cluster_backup(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct dump_place place = {.keys_read = json_is_true(json_object_get(request, "keys_read")),
                               .after = cluster_backup_number(request, "after"),
                               .until = cluster_backup_number(request, "until"),
                               .records = cluster_backup_number(request, "records")};
    const json_t *from = json_object_get(request, "from");
    enum dump_kind kind = DUMP_HEAD;
    struct slice piece = SLICE_NONE;
    struct arena arena;
    int rc = 0;

    arena_init(&arena, 3 * DUMP_ARENA);
    if (!from)
        piece =
            dump_head(&arena, cloud->cluster_id, (uint64_t)env_wall(cloud->env) / 1000, RINGSTACK_VERSION);
    else if ((rc = cluster_backup_bytes(&arena, from, &place.from)) == 0)
        rc = dump_next(cloud->control, &place, &arena, &kind, &piece);
    if (rc) {
        error_set(err, rc, "the control store: %s", error_text(rc));
    } else {
        *ret_answer = json_pack(
            "{s:o, s:b, s:I, s:I, s:I, s:i, s:o}", "from", base64_json(&arena, place.from), "keys_read",
            place.keys_read, "after", (json_int_t)place.after, "until", (json_int_t)place.until, "records",
            (json_int_t)place.records, "kind", (int)kind, "piece", base64_json(&arena, piece));
        rc = *ret_answer ? 0 : error_set(err, -ENOMEM, "no memory");
    }
    arena_done(&arena);
    return rc;
}
