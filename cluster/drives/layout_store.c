/* cluster/drives/layout_store.c - see layout.h: the layout in the running store. */
#include <stdio.h>

#include "base/log.h"
#include "base/record.h"
#include "base/version.h"
#include "cluster/control_keys.h"
#include "cluster/drives/layout.h"
#include "proto/cluster.pb-c.h"

enum {
    RAISE_TRIES_MAX = 16,
    LOOK_MS = 200,
    SAY_EVERY_MS = 10000,
    AWAIT_MS = 60000, /* For other control nodes, which may be lost for good. */
    OPS_MAX = 100
};

/* --- Reading. --- */

/* The revision at which a ring or a builder last changed. */
WAITS static int rings_revision(struct cloud *cloud, uint64_t *ret)
{
    static const char *const prefixes[] = {"ring/", "ring-builder/"};
    int rc = 0;

    for (size_t p = 0; rc == 0 && p < sizeof prefixes / sizeof prefixes[0]; p++) {
        struct control_entry *rings;
        struct arena arena;
        uint64_t revision;
        uint32_t count = 0;

        arena_init(&arena, LAYOUT_BYTES_MAX);
        rc = control_prefix(cloud->control, slice_str(prefixes[p]), &arena, &rings, &count, &revision);
        for (uint32_t i = 0; rc == 0 && i < count; i++)
            *ret = rings[i].mod_revision > *ret ? rings[i].mod_revision : *ret;
        arena_done(&arena);
    }
    return rc;
}

int layout_read(struct cloud *cloud, struct text *text, uint64_t *ret_digest)
{
    const char *prefixes[CONTROL_KEYS_MAX];
    uint64_t before = 0, after = 0;
    int rc = rings_revision(cloud, &before);

    control_key_prefixes(KEY_ON_DRIVES, prefixes);
    if (rc == 0)
        rc = dump_prefixes(cloud->control, prefixes, "cluster/token/", cloud->cluster_id, RINGSTACK_VERSION,
                           text, ret_digest);
    if (rc == 0)
        rc = rings_revision(cloud, &after);
    return rc == 0 && before != after ? -EAGAIN : rc;
}

/* --- Raising the store to a copy. --- */

struct batch {
    struct control_compare compare[OPS_MAX];
    struct control_op op[OPS_MAX];
    uint32_t count;
    size_t bytes;
};

WAITS static int flush(struct cloud *cloud, struct batch *b)
{
    int rc = b->count ? control_txn(cloud->control, b->compare, b->count, b->op, b->count, NULL, NULL) : 0;

    b->count = 0;
    b->bytes = 0;
    return rc;
}

WAITS static int add(struct cloud *cloud, struct batch *b, const struct control_entry *old,
                     struct control_op op)
{
    size_t bytes = 2 * op.key.size + op.value.size;
    int rc = b->count == OPS_MAX || b->bytes + bytes > CONTROL_TXN_BYTES_MAX ? flush(cloud, b) : 0;

    b->compare[b->count] = (struct control_compare){
        .kind = CONTROL_IF_MOD_REVISION, .key = op.key, .revision = old ? old->mod_revision : 0};
    b->op[b->count++] = op;
    b->bytes += bytes;
    return rc;
}

/* Rings sort last, so after an interruption the copy is still ahead, and all is done again. */
WAITS static int write_difference(struct cloud *cloud, const struct keyset *stored, struct keyset *wanted)
{
    struct batch *b = arena_new(&wanted->arena, struct batch);
    int rc = b && !wanted->failed ? 0 : -ENOMEM;

    KEYSET_EACH(e, stored, "")
        if (rc == 0 && !keyset_find(wanted, e->key))
            rc = add(cloud, b, e, (struct control_op){.kind = CONTROL_DELETE, .key = e->key});
    KEYSET_EACH(e, wanted, "") {
        const struct control_entry *old = keyset_find(stored, e->key);

        if (rc == 0 && (!old || !slice_equal(old->value, e->value)))
            rc = add(cloud, b, old,
                     (struct control_op){.kind = CONTROL_PUT, .key = e->key, .value = e->value});
    }
    return rc ? rc : flush(cloud, b);
}

WAITS static int raise_once(struct cloud *cloud, const char *directory, const struct keyset *copy)
{
    struct text text = {.limit = LAYOUT_BYTES_MAX};
    struct keyset stored = {0}, wanted = {0};
    uint64_t digest;
    int rc = layout_read(cloud, &text, &digest);

    if (rc == 0)
        rc = keyset_load(&stored, text_slice(&text), NULL);
    if (rc == 0 && layout_ahead(&stored, copy)) {
        rc = control_key_may_write_members(cloud->plan) ? keyset_load(&wanted, text_slice(&text), NULL)
                                                        : -E_FORBIDDEN;
        if (rc == 0) {
            layout_merge(&wanted, copy);
            rc = write_difference(cloud, &stored, &wanted);
        }
        if (rc == 0)
            log_warn("cloud.layout_raised",
                     "from=\"%s\" why=\"the control store had older rings or members\"", directory);
    }
    keyset_done(&stored);
    keyset_done(&wanted);
    text_done(&text);
    return rc;
}

int layout_raise(struct cloud *cloud, const char *directory, const struct keyset *copy)
{
    int rc = -EAGAIN;

    if (copy->summary.cluster != cloud->cluster_id)
        return 0;
    for (int i = 0; i < RAISE_TRIES_MAX && (rc == -EAGAIN || rc == -E_CONDITION); i++)
        rc = raise_once(cloud, directory, copy);
    return rc == -E_CONDITION ? -EAGAIN : rc;
}

/* --- The start after a restore. --- */

WAITS static int raise_to_own_copies(struct cloud *cloud)
{
    struct text text = {.limit = LAYOUT_BYTES_MAX};
    struct keyset set = {0};
    json_t *paths = json_pack("{s:n}", cloud->plan->data);
    uint64_t digest;
    int rc = layout_read(cloud, &text, &digest);

    if (rc == 0)
        rc = keyset_load(&set, text_slice(&text), NULL);
    layout_drives(&set, cloud->plan->node_id, paths);
    keyset_done(&set);
    text_done(&text);
    for (void *at = json_object_iter(paths); rc == 0 && at; at = json_object_iter_next(paths, at)) {
        if (layout_load(cloud->env, json_object_iter_key(at), &set, NULL) == 0)
            rc = layout_raise(cloud, json_object_iter_key(at), &set);
        keyset_done(&set);
    }
    json_decref(paths);
    return rc;
}

/* Every change of the layout was seen by a majority of the control nodes, so any majority has one that saw it. */
WAITS static int majority_compared(struct cloud *cloud, struct arena *arena, bool *ret)
{
    struct control_entry *nodes, *marks;
    uint32_t node_count = 0, mark_count = 0, controls = 0;
    uint64_t revision;
    int rc =
        control_prefix(cloud->control, SLICE(LAYOUT_RESTORED "node/"), arena, &marks, &mark_count, &revision);

    if (rc == 0)
        rc = control_prefix(cloud->control, SLICE("cluster/node/"), arena, &nodes, &node_count, &revision);
    for (uint32_t i = 0; rc == 0 && i < node_count; i++) {
        const Rs__ClusterNode *node = RECORD_UNPACK(arena, rs__cluster_node, nodes[i].value);

        controls += node && !node->left && (node->roles & NODE_CONTROL);
    }
    *ret = rc == 0 && mark_count > controls / 2;
    return rc;
}

/* -EAGAIN: other nodes have yet to compare. */
WAITS static int await_step(struct cloud *cloud, int64_t *io_compared_at, struct arena *arena)
{
    struct control_op end = {.kind = CONTROL_DELETE_PREFIX, .key = SLICE(LAYOUT_RESTORED)};
    struct control_entry state;
    char mark[sizeof LAYOUT_RESTORED + 16];
    bool enough = false;
    int rc = control_get(cloud->control, SLICE(LAYOUT_RESTORE_STATE), arena, &state);

    if (rc)
        return rc == -ENOENT ? 0 : rc;
    if (slice_is(state.value, LAYOUT_RESTORE_WRITING))
        return -E_CORRUPT;
    if (*io_compared_at == 0) {
        snprintf(mark, sizeof mark, LAYOUT_RESTORED "node/%u", cloud->plan->node_id);
        rc = raise_to_own_copies(cloud);
        if (rc == 0)
            rc = control_put(cloud->control, slice_str(mark), SLICE("1"), NULL);
        if (rc)
            return rc;
        *io_compared_at = env_now(cloud->env);
    }
    rc = majority_compared(cloud, arena, &enough);
    if (rc == 0 && !enough && env_now(cloud->env) - *io_compared_at < AWAIT_MS * NS_PER_MS)
        return -EAGAIN;
    return rc ? rc : control_txn(cloud->control, NULL, 0, &end, 1, NULL, NULL);
}

int layout_await(struct cloud *cloud, struct error *err)
{
    int64_t compared_at = 0, said_at = 0;
    int rc = 0;

    while (cloud->plan->control) {
        struct arena arena;

        arena_init(&arena, LAYOUT_BYTES_MAX);
        rc = await_step(cloud, &compared_at, &arena);
        arena_done(&arena);
        if (rc != -EAGAIN && rc != -E_UNAVAILABLE && rc != -E_UNSURE)
            break;
        if (said_at == 0 || env_now(cloud->env) - said_at > SAY_EVERY_MS * NS_PER_MS) {
            log_info(
                "cloud.waiting", "%s",
                rc == -EAGAIN
                    ? "for=rings why=\"the store was restored; other control nodes may have newer rings\""
                    : "for=control why=\"no answer from the control store; or this machine was removed\"");
            said_at = env_now(cloud->env);
        }
        if ((rc = task_sleep(LOOK_MS * NS_PER_MS)) != 0)
            return rc;
    }
    if (rc == -E_CORRUPT)
        return error_set(
            err, rc,
            "the restore of the control store was interrupted; run 'ringstack cluster restore' again");
    return rc ? error_set(err, rc, "control store: %s", error_text(rc)) : 0;
}
