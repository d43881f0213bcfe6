/* admin/json_record.c - see json_record.h. */
#include "admin/json_record.h"

#include <stdlib.h>

#include "base/json.h"

int json_record_get(struct control *control, struct slice key, json_t **ret_json, uint64_t *ret_revision)
{
    struct control_entry entry = {0};
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = control_get(control, key, &arena, &entry);
    *ret_json = rc ? NULL : json_loadb((const char *)entry.value.data, entry.value.size, 0, NULL);
    if (ret_revision)
        *ret_revision = entry.mod_revision;
    arena_done(&arena);
    return rc == -ENOENT ? 0 : rc;
}

int json_record_parse(struct control *control, struct slice key, size_t limit, json_t **ret_json,
                      uint64_t *ret_revision, struct error *err)
{
    struct control_entry entry = {0};
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = control_get(control, key, &arena, &entry);
    if (rc == 0 || rc == -ENOENT)
        rc = json_parse(rc ? SLICE("{}") : entry.value, limit, ret_json, err);
    else
        error_set(err, rc, "the control store: %s", error_text(rc));
    *ret_revision = entry.mod_revision;
    arena_done(&arena);
    return rc;
}

int json_record_put(struct control *control, struct slice key, const json_t *json,
                    const struct control_compare *only_if)
{
    char *text = json_dumps(json, JSON_COMPACT);
    const struct control_op put = {.kind = CONTROL_PUT, .key = key, .value = slice_str(text)};
    int rc = text ? control_txn(control, only_if, only_if ? 1 : 0, &put, 1, NULL, NULL) : -ENOMEM;

    free(text);
    return rc;
}
