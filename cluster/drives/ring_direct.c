/* cluster/drives/ring_direct.c - ring changes that take effect at once, without `ring apply`. */
#include "cluster/drives/ring_direct.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/change.h"
#include "cluster/cloud_private.h"
#include "cluster/drive_classes.h"
#include "cluster/drives/drive_parts.h"
#include "cluster/ring_report.h"
#include "control/large_value.h"
#include "control/steward.h"
#include "control/txn.h"

enum { KEY_MAX = STEWARD_NAME_MAX + 32 };

struct stored {
    char key[KEY_MAX];
    uint64_t revision; /* 0: it is not in the store. */
    struct builder *builder;
    uint8_t *bytes;
};

static void stored_done(struct stored *stored)
{
    builder_free(stored->builder);
    free(stored->bytes);
}

WAITS static int read_stored(struct cloud *cloud, const char *kind, const char *name, struct stored *ret,
                             struct error *err)
{
    struct control_entry entry;
    struct arena arena;

    snprintf(ret->key, sizeof ret->key, "ring-%s/%s", kind, name);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = large_value_get(cloud->control, slice_str(ret->key), &arena, &entry);
    if (rc == 0) {
        ret->revision = entry.mod_revision;
        rc = builder_parse(entry.value, &ret->builder, err);
    } else if (rc == -ENOENT) {
        rc = 0;
    } else {
        cloud_store_error(err, rc);
    }
    arena_done(&arena);
    return rc;
}

WAITS static int read_applied(struct cloud *cloud, const char *name, const struct ring *ring,
                              struct stored *ret, struct error *err)
{
    struct ring *held = ring_ref((struct ring *)ring);
    int rc = read_stored(cloud, "builder", name, ret, err);

    if (rc == 0 && !ret->builder)
        rc = builder_of_ring(held, &ret->builder, err);
    ring_unref(held);
    return rc;
}

int ring_applied_builder(struct cloud *cloud, const char *name, const struct ring *ring,
                         struct builder **ret_builder, struct error *err)
{
    struct stored applied = {0};
    int rc = read_applied(cloud, name, ring, &applied, err);

    if (rc == 0)
        *ret_builder = applied.builder;
    return rc;
}

char *ring_describe(const struct builder *builder)
{
    if (!change_watcher())
        return NULL;
    const struct builder_options *options = builder_options(builder);
    json_t *drives = json_object();
    char number[16];

    for (uint32_t id = 0; id < builder_device_end(builder); id++) {
        const struct ring_device *device = builder_device(builder, (uint16_t)id);

        snprintf(number, sizeof number, "%u", id);
        if (device)
            json_object_set_new(drives, number,
                                json_sprintf("weight=%g zone=%u", device->weight, device->zone));
    }
    json_t *settings = json_pack("{s:i, s:f, s:f, s:o}", "part_power", options->part_power, "replicas",
                                 options->replicas, "overload", options->overload, "drives", drives);
    char *text = json_dumps(settings, JSON_COMPACT);
    json_decref(settings);
    return text;
}

void ring_tell_change(const char *kind, const char *name, const char *before, const struct builder *after,
                      int rc)
{
    char *text = before ? ring_describe(after) : NULL;
    const struct slice old = slice_str(before), new = slice_str(text);

    if (text)
        change_propose(&(struct record_change){slice_str(kind), slice_str(name), .bytes_before = &old,
                                               .bytes_after = &new});
    change_settle(rc);
    free(text);
}

static int edit(const struct ring_direct *change, struct builder *builder, struct error *err)
{
    steward_default_overload(builder);
    return change->edit(change->ctx, builder, err);
}

WAITS static int save_edited(struct cloud *cloud, const struct ring_direct *change, struct stored both[2],
                             struct error *err)
{
    struct control_compare same[2];
    struct control_op puts[2];
    uint32_t count = 0;

    for (int i = 0; i < 2; i++) {
        struct slice key = slice_str(both[i].key);
        size_t size = 0;

        same[i] = (struct control_compare){
            .kind = CONTROL_IF_MOD_REVISION, .key = key, .revision = both[i].revision};
        if (!both[i].builder)
            continue;
        int rc = edit(change, both[i].builder, err);
        if (rc == 0)
            rc = builder_encode(both[i].builder, &both[i].bytes, &size, err);
        if (rc)
            return rc;
        puts[count++] =
            (struct control_op){.kind = CONTROL_PUT, .key = key, .value = slice_of(both[i].bytes, size)};
    }
    int rc = large_value_txn(cloud->control, same, 2, puts, count, true);
    return rc ? cloud_store_error(err, rc) : 0;
}

WAITS static int try_apply(struct cloud *cloud, const struct ring_direct *change,
                           const struct named_ring *named, struct error *err)
{
    struct stored both[2] = {0};
    int rc = read_applied(cloud, named->name, named->ring, &both[0], err);

    if (rc == 0)
        rc = read_stored(cloud, "draft", named->name, &both[1], err);
    if (rc == 0) {
        char *before = ring_describe(both[0].builder);

        rc = save_edited(cloud, change, both, err);
        ring_tell_change("ring", named->name, before, both[0].builder, rc);
        free(before);
    }
    stored_done(&both[0]);
    stored_done(&both[1]);
    return rc;
}

WAITS static int apply_one(struct cloud *cloud, const struct ring_direct *change,
                           const struct named_ring *named, struct error *err)
{
    int rc = txn_retry(try_apply(cloud, change, named, err));

    return rc == -E_CONDITION ? error_set(err, -E_CONFLICT, "ring %s keeps changing; try again", named->name)
                              : rc;
}

WAITS static int check_space(struct cloud *cloud, const struct named_ring *named, struct builder *trial,
                             struct error *err)
{
    struct class_rule rule;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = cloud_class_rule(cloud, named->name, &arena, &rule, err);
    if (rc == 0 && cloud_check_space(cloud, named->ring, &rule, trial, err) == -E_CONFLICT)
        rc = -ENOSPC;
    arena_done(&arena);
    return rc;
}

WAITS static int check_one(struct cloud *cloud, const struct ring_direct *change,
                           const struct named_ring *named, struct error *err)
{
    struct builder *trial = NULL;
    struct error why = {0};
    int rc = ring_applied_builder(cloud, named->name, named->ring, &trial, &why);

    if (rc == 0)
        rc = edit(change, trial, &why);
    if (rc == 0)
        rc = builder_rebalance(trial, &(struct builder_rebalance){0}, NULL, &why);
    if (rc == 0 && change->needs_space)
        rc = check_space(cloud, named, trial, &why);
    builder_free(trial);
    return rc ? error_set(err, rc, "ring %.80s: %.160s", named->name, why.text) : 0;
}

WAITS static int each_ring(struct cloud *cloud, const struct ring_direct *change, bool apply,
                           struct error *err)
{
    struct named_ring named;
    bool found = false;

    for (uint32_t i = 0; cloud_ring_at(cloud, i, &named); i++) {
        if (change->ring && strcmp(change->ring, named.name) != 0)
            continue;
        found = true;
        ring_ref(named.ring);
        int rc = apply ? apply_one(cloud, change, &named, err) : check_one(cloud, change, &named, err);
        ring_unref(named.ring);
        if (rc)
            return rc;
    }
    return found ? 0 : error_set(err, -ENOENT, "there is no ring '%.64s'", change->ring ? change->ring : "");
}

int ring_direct_check(struct cloud *cloud, const struct ring_direct *change, struct error *err)
{
    return each_ring(cloud, change, false, err);
}

int ring_direct_apply(struct cloud *cloud, const struct ring_direct *change, struct error *err)
{
    int rc = ring_direct_check(cloud, change, err);

    return rc ? rc : each_ring(cloud, change, true, err);
}

static int disperse(void *ctx, struct builder *builder, struct error *err)
{
    (void)ctx;
    return builder_set_overload(builder, BUILDER_OVERLOAD_AUTO, err);
}

int ring_call_disperse(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct ring_direct change = {.ring = json_string_value(json_object_get(request, "ring")),
                                 .edit = disperse,
                                 .needs_space = !json_is_true(json_object_get(request, "force"))};
    struct error why = {0};
    int rc = ring_direct_apply(cloud, &change, &why);

    if (rc)
        return error_set(err, rc, "%.180s%s", why.text,
                         rc == -ENOSPC ? "; add drives to its machine, or give --force" : "");
    *ret_answer = json_pack("{s:b}", "paused", cloud->rebalance->paused);
    return 0;
}
