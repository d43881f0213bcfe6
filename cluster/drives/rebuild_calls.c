/* cluster/drives/rebuild_calls.c - settings and status of the automatic rebuild, and maintenance mode. */
#include <stdio.h>

#include "cluster/cloud_private.h"
#include "cluster/drives/rebuild.h"
#include "cluster/drives/stop.h"
#include "control/steward.h"

#define KEY_PREFIX "ring-rebuild/"
#define KEY_AFTER KEY_PREFIX "after"
#define KEY_MAX_PERCENT KEY_PREFIX "max-percent"
#define KEY_MAINTENANCE KEY_PREFIX "maintenance/"
#define KEY_ROLL KEY_MAINTENANCE "roll"

static void take_setting(const struct cloud *cloud, const struct control_entry *entry,
                         struct rebuild_settings *settings)
{
    uint64_t number;

    if (!slice_u64(entry->value, &number))
        return;
    if (slice_equal(entry->key, SLICE(KEY_AFTER)))
        settings->after_s = number;
    if (slice_equal(entry->key, SLICE(KEY_MAX_PERCENT)))
        settings->max_percent = number;
    if (!slice_starts(entry->key, SLICE(KEY_MAINTENANCE)) || settings->maintenance_count > CLOUD_NODES_MAX)
        return;
    if (slice_equal(entry->key, SLICE(KEY_ROLL))) {
        settings->roll = (uint32_t)number;
        settings->roll_turn = entry->create_revision;
    }
    for (uint32_t i = 0; i < settings->maintenance_count; i++)
        if (settings->maintenance[i] == number) /* By the operator and by a roll. */
            return;
    if (number == 0 || cluster_is_member(cloud->plan, (uint32_t)number))
        settings->maintenance[settings->maintenance_count++] = (uint32_t)number;
}

int rebuild_settings_read(struct cloud *cloud, struct rebuild_settings *ret)
{
    struct control_entry *entries;
    struct arena arena;
    uint64_t revision;
    uint32_t count;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = control_prefix(cloud->control, SLICE(KEY_PREFIX), &arena, &entries, &count, &revision);
    if (rc == 0)
        *ret = (struct rebuild_settings){.after_s = REBUILD_AFTER_S, .max_percent = REBUILD_MAX_PERCENT};
    for (uint32_t i = 0; rc == 0 && i < count; i++)
        take_setting(cloud, &entries[i], ret);
    arena_done(&arena);
    return rc;
}

static json_t *ids_json(const uint32_t *ids, size_t count)
{
    json_t *list = json_array();

    for (size_t i = 0; i < count; i++)
        json_array_append_new(list, json_integer(ids[i]));
    return list;
}

WAITS static int list_outages(struct cloud *cloud, json_t *list)
{
    struct named_ring named;
    struct arena arena;
    int rc = 0;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    for (uint32_t i = 0; rc == 0 && cloud_ring_at(cloud, i, &named); i++) {
        const Rs__RingOutage *outage;
        uint64_t revision;

        rc = ring_outage_get(cloud->control, named.name, &arena, &outage, &revision);
        if (rc == 0 && revision)
            json_array_append_new(list, json_pack("{s:s, s:o, s:o, s:s}", "name", named.name, "out",
                                                  ids_json(outage->out, outage->n_out), "held_back",
                                                  ids_json(outage->held_back, outage->n_held_back), "why",
                                                  outage->why));
    }
    arena_done(&arena);
    return rc;
}

int rebuild_status(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct rebuild_settings settings;
    json_t *rings = json_array();
    int rc = rebuild_settings_read(cloud, &settings);

    (void)request;
    if (rc == 0)
        rc = list_outages(cloud, rings);
    if (rc == 0)
        *ret_answer = json_pack("{s:I, s:I, s:o, s:O}", "after_seconds", (json_int_t)settings.after_s,
                                "max_percent", (json_int_t)settings.max_percent, "maintenance",
                                ids_json(settings.maintenance, settings.maintenance_count), "rings", rings);
    if (rc == 0 && settings.roll && cluster_is_member(cloud->plan, settings.roll)) {
        json_object_set_new(*ret_answer, "roll", json_integer(settings.roll));
        json_object_set_new(*ret_answer, "roll_turn", json_integer((json_int_t)settings.roll_turn));
    }
    json_decref(rings);
    return rc ? cloud_store_error(err, rc) : 0;
}

int rebuild_set(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    static const struct {
        const char *name, *key;
        json_int_t max;
    } settings[] = {{"after_seconds", KEY_AFTER, REBUILD_AFTER_MAX_S}, {"max_percent", KEY_MAX_PERCENT, 100}};
    enum { SETTINGS = sizeof settings / sizeof settings[0] };
    struct control_op ops[SETTINGS];
    char text[SETTINGS][24];
    uint32_t count = 0;

    for (int i = 0; i < SETTINGS; i++) {
        const json_t *value = json_object_get(request, settings[i].name);

        if (!value)
            continue;
        if (json_integer_value(value) > settings[i].max)
            return error_set(err, -E_SYNTAX, "'%s' is 0 to %lld", settings[i].name, settings[i].max);
        snprintf(text[i], sizeof text[i], "%lld", json_integer_value(value));
        ops[count++] = (struct control_op){
            .kind = CONTROL_PUT, .key = slice_str(settings[i].key), .value = slice_str(text[i])};
    }
    int rc = count ? control_txn(cloud->control, NULL, 0, ops, count, NULL, NULL) : 0;
    return rc ? cloud_store_error(err, rc) : rebuild_status(cloud, request, ret_answer, err);
}

/* Of two nodes that were checked without knowing of each other, the one whose key is older goes first. */
WAITS static int find_earlier(struct cloud *cloud, uint32_t node, uint64_t revision,
                              const json_t *checked_with, uint64_t *ret_node)
{
    struct control_entry *entries;
    struct arena arena;
    uint64_t now, other;
    uint32_t count;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = control_prefix(cloud->control, SLICE(KEY_MAINTENANCE), &arena, &entries, &count, &now);
    *ret_node = 0;
    for (uint32_t i = 0; rc == 0 && i < count; i++)
        if (entries[i].create_revision < revision && slice_u64(entries[i].value, &other) && other != 0 &&
            other != node && cluster_is_member(cloud->plan, (uint32_t)other) &&
            !stop_lists(checked_with, (json_int_t)other))
            *ret_node = other;
    arena_done(&arena);
    return rc;
}

WAITS static int take_turn(struct cloud *cloud, uint32_t node, const struct control_op *put,
                           const json_t *checked_with, struct error *err)
{
    struct control_compare is_new = {.kind = CONTROL_IF_MISSING, .key = put->key};
    uint64_t revision, earlier = 0;
    int rc = control_txn(cloud->control, &is_new, 1, put, 1, &revision, NULL);

    if (rc == -E_CONDITION && slice_equal(put->key, SLICE(KEY_ROLL)))
        return error_set(err, -E_CONFLICT, "another roll has the turn");
    if (rc) /* If it has been in maintenance, all others have reckoned with that. */
        return rc == -E_CONDITION ? 0 : cloud_store_error(err, rc);
    rc = find_earlier(cloud, node, revision, checked_with, &earlier);
    if (rc == 0 && earlier == 0)
        return 0;
    int undone = control_delete(cloud->control, put->key, NULL);
    if (rc || undone)
        return cloud_store_error(err, rc ? rc : undone);
    return error_set(err, -E_CONFLICT, "node %llu went into maintenance meanwhile",
                     (unsigned long long)earlier);
}

WAITS static int begin_checked(struct cloud *cloud, uint32_t node, const struct control_op *put,
                               const json_t *request, json_t **ret_answer, struct error *err)
{
    json_t *checked_with = json_incref(json_object_get(request, "checked_with"));
    bool by_caller = checked_with != NULL;
    int rc = by_caller ? 0 : stop_check(cloud, node, &checked_with, err);

    if (rc == 0)
        rc = take_turn(cloud, node, put, checked_with, err);
    json_decref(checked_with);
    if (rc == 0)
        rc = rebuild_status(cloud, request, ret_answer, err);
    if (rc == 0 && by_caller)
        json_object_set_new(*ret_answer, "checked", json_true());
    return rc;
}

int rebuild_end_roll(struct cloud *cloud, uint32_t node)
{
    char text[24];

    snprintf(text, sizeof text, "%u", node);
    struct control_compare is_its = {
        .kind = CONTROL_IF_VALUE, .key = SLICE(KEY_ROLL), .value = slice_str(text)};
    struct control_op end = {.kind = CONTROL_DELETE, .key = is_its.key};
    int rc = control_txn(cloud->control, &is_its, 1, &end, 1, NULL, NULL);
    return rc == -E_CONDITION ? 0 : rc;
}

/* A machine that did not return from a roll, and was replaced, must not keep the turn. */
WAITS static void end_roll_of_removed(struct cloud *cloud)
{
    struct rebuild_settings settings = {.roll = 0};

    if (rebuild_settings_read(cloud, &settings) == 0 && settings.roll &&
        !cluster_is_member(cloud->plan, settings.roll))
        rebuild_end_roll(cloud, settings.roll);
}

int rebuild_maintenance(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    const json_t *on = json_object_get(request, "on"), *named = json_object_get(request, "node");
    json_int_t node = json_integer_value(named);
    bool roll = named && json_is_true(json_object_get(request, "roll"));
    char key[sizeof KEY_MAINTENANCE + 24];

    if (named && (node < 1 || node > UINT32_MAX || !cluster_is_member(cloud->plan, (uint32_t)node)))
        return error_set(err, -ENOENT, "there is no node %lld", node);
    snprintf(key, sizeof key, KEY_MAINTENANCE "%lld", node);

    struct control_op op = {.kind = CONTROL_DELETE, .key = slice_str(key)};
    if (json_is_true(on))
        op = (struct control_op){
            .kind = CONTROL_PUT, .key = op.key, .value = slice_from(op.key, strlen(KEY_MAINTENANCE))};
    else if (!named)
        op = (struct control_op){.kind = CONTROL_DELETE_PREFIX, .key = SLICE(KEY_MAINTENANCE)};
    if (roll && json_is_true(on)) {
        end_roll_of_removed(cloud);
        op.key = SLICE(KEY_ROLL);
        return begin_checked(cloud, (uint32_t)node, &op, request, ret_answer, err);
    }
    if (named && json_is_true(on) && !json_is_true(json_object_get(request, "force")))
        return begin_checked(cloud, (uint32_t)node, &op, request, ret_answer, err);
    int rc = roll ? 0 : control_txn(cloud->control, NULL, 0, &op, 1, NULL, NULL);
    if (rc == 0 && named && !json_is_true(on))
        rc = rebuild_end_roll(cloud, (uint32_t)node);
    return rc ? cloud_store_error(err, rc) : rebuild_status(cloud, request, ret_answer, err);
}
