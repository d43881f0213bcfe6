/* admin/backup/control/restore_report.c - see reconcile.h: the state and the findings of a restore. */
#include <stdio.h>
#include <stdlib.h>

#include "base/json.h"
#include "admin/backup/control/reconcile.h"
#include "admin/json_record.h"
#include "admin/services.h"
#include "proxy/backup/target/state.h"

enum { REPORT_BYTES_MAX = 256 * 1024 * 1024, DELETES_AT_ONCE = 100 };

struct control_entry finding_entry(struct arena *arena, const struct finding *f)
{
    return finding_entry_why(arena, f, NULL);
}

struct control_entry finding_entry_why(struct arena *arena, const struct finding *f, const char *why)
{
    json_t *record = json_pack("{s:s, s:s, s:o?, s:s, s:s*}", "kind", f->kind, "id", f->id, "name",
                               json_string(f->name), "outcome", f->outcome, "why", why);
    char *text = json_dumps(record, JSON_COMPACT);
    const char *key = arena_printf(arena, RESTORE_FINDINGS "%s/%s/%.512s", f->outcome, f->kind, f->id);
    struct control_entry entry = {.key = slice_str(key)};

    if (key && text)
        entry.value = arena_dup(arena, slice_str(text));
    free(text);
    json_decref(record);
    return entry;
}

static json_t *parse(struct slice value)
{
    return json_loadb((const char *)value.data, value.size, 0, NULL);
}

/* 'folder' ends with a slash. */
WAITS static int first_entries(struct cloud *cloud, const char *folder, uint32_t limit, struct arena *arena,
                               struct control_entry **ret, uint32_t *ret_count)
{
    uint64_t revision;
    bool more;
    char end[64];

    snprintf(end, sizeof end, "%.*s0", (int)strlen(folder) - 1, folder);
    return control_range(cloud->control, slice_str(folder), slice_str(end), limit, arena, ret, ret_count,
                         &more, &revision);
}

WAITS static int add_behind(struct cloud *cloud, struct arena *arena, json_t *behind)
{
    struct control_entry *entries;
    uint64_t revision, node;
    uint32_t count = 0;
    int rc = control_prefix(cloud->control, SLICE(LAYOUT_BEHIND), arena, &entries, &count, &revision);

    for (uint32_t i = 0; rc == 0 && i < count; i++)
        if (slice_u64(slice_from(entries[i].key, strlen(LAYOUT_BEHIND)), &node) && node <= UINT32_MAX &&
            cluster_is_member(cloud->plan, (uint32_t)node))
            json_array_append_new(
                behind, json_pack("{s:I, s:o?}", "node", (json_int_t)node, "file",
                                  json_stringn((const char *)entries[i].value.data, entries[i].value.size)));
    return rc;
}

json_t *restore_status(struct cloud *cloud)
{
    json_t *behind = json_array(), *state = NULL, *status = NULL;
    struct control_entry *findings;
    struct arena arena;
    uint64_t revision;
    uint32_t count = 0;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = add_behind(cloud, &arena, behind);
    if (rc == 0 && (cloud->plan->proxy || cloud->plan->control))
        rc = json_record_get(cloud->control, SLICE(RESTORE_STATE), &state, &revision);
    if (rc == 0 && state)
        rc = first_entries(cloud, RESTORE_FINDINGS, 1, &arena, &findings, &count);
    if (rc == 0)
        status =
            json_pack("{s:b, s:s, s:b, s:O}", "pending", json_is_true(json_object_get(state, "pending")),
                      "obstacle", json_text_of(state, "obstacle"), "findings", count > 0, "behind", behind);
    arena_done(&arena);
    json_decref(state);
    json_decref(behind);
    return status;
}

WAITS static int need_state(struct cloud *cloud, json_t **ret, struct error *err)
{
    if (!cloud->plan->proxy && !cloud->plan->control)
        return error_set(err, -E_CONFLICT, "run the command on a control node or a proxy");
    int rc = json_record_get(cloud->control, SLICE(RESTORE_STATE), ret, NULL);
    return rc ? error_set(err, rc, "the control store: %s", error_text(rc)) : 0;
}

WAITS static int read_entries(struct cloud *cloud, const char *folder, json_t *list)
{
    struct control_entry *entries;
    struct arena arena;
    uint64_t revision;
    uint32_t count = 0;

    arena_init(&arena, REPORT_BYTES_MAX);
    int rc = control_prefix(cloud->control, slice_str(folder), &arena, &entries, &count, &revision);
    for (uint32_t i = 0; rc == 0 && i < count; i++)
        json_array_append_new(list, parse(entries[i].value));
    arena_done(&arena);
    return rc;
}

int restore_report(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    json_t *state = NULL;
    int rc = need_state(cloud, &state, err);

    (void)request;
    if (rc)
        return rc;
    json_t *findings = json_array(), *returned = json_array();
    rc = read_entries(cloud, RESTORE_FINDINGS, findings);
    if (rc == 0)
        rc = read_entries(cloud, RESTORE_RETURNED, returned);
    for (size_t i = 0; i < json_array_size(returned); i++) {
        json_t *one = json_array_get(returned, i);
        json_int_t age_s = json_number_of(state, "time") - json_number_of(one, "time");

        json_object_set_new(one, "age_seconds", json_integer(age_s > 0 ? age_s : 0));
    }
    if (rc == 0)
        *ret_answer =
            json_pack("{s:O?, s:O, s:O}", "restore", state, "findings", findings, "returned", returned);
    json_decref(findings);
    json_decref(returned);
    json_decref(state);
    return rc ? error_set(err, rc, "the control store: %s", error_text(rc)) : 0;
}

WAITS static int delete_entries(struct cloud *cloud, const char *folder)
{
    struct control_op ops[DELETES_AT_ONCE];
    int rc = 0;

    for (uint32_t count = 1; rc == 0 && count;) {
        struct control_entry *entries;
        struct arena arena;

        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        rc = first_entries(cloud, folder, DELETES_AT_ONCE, &arena, &entries, &count);
        for (uint32_t i = 0; rc == 0 && i < count; i++)
            ops[i] = (struct control_op){.kind = CONTROL_DELETE, .key = entries[i].key};
        if (rc == 0 && count)
            rc = control_txn(cloud->control, NULL, 0, ops, count, NULL, NULL);
        arena_done(&arena);
    }
    return rc;
}

int restore_dismiss(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    json_t *state = NULL;
    int rc = need_state(cloud, &state, err);
    /* One that cannot end may be given up. */
    bool pending = json_is_true(json_object_get(state, "pending")) && !json_text_of(state, "obstacle")[0];

    (void)request;
    (void)ret_answer;
    json_decref(state);
    if (rc)
        return rc;
    if (target_last_restore(cloud->services->targets)->recovering)
        return error_set(err, -E_CONFLICT, "the cloud is still being recovered");
    if (pending)
        return error_set(err, -E_CONFLICT, "the restored records are still being compared with the drives");
    rc = delete_entries(cloud, RESTORE_RETURNED);
    if (rc == 0)
        rc = delete_entries(cloud, RESTORE_FINDINGS);
    if (rc == 0)
        rc = control_delete(cloud->control, SLICE(RESTORE_STATE), NULL);
    return rc && rc != -ENOENT ? error_set(err, rc, "the control store: %s", error_text(rc)) : 0;
}
