/* proxy/backup/target/state.c - see state.h. The stored forms are in docs/formats/targets.md. */
#include "proxy/backup/target/state.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/json.h"
#include "base/log.h"
#include "base/loops.h"
#include "proxy/backup/target/registry.h"

#define OWNER_FORMAT "ringstack-owner"

enum { OWNER_BYTES_MAX = 4096, CLUSTER_DIGITS = 16 };

void targets_set_cluster(struct targets *targets, uint64_t cluster)
{
    targets->cluster = cluster;
}

const Rs__TargetState *target_state(const struct targets *targets, const char *name)
{
    static const Rs__TargetState none = RS__TARGET_STATE__INIT;
    const struct mirror_record *record = targets ? mirror_get(&targets->mirror, STATE, name) : NULL;

    return record ? MIRROR_MESSAGE(record, Rs__TargetState) : &none;
}

const Rs__TargetRestore *target_last_restore(const struct targets *targets)
{
    static const Rs__TargetRestore never = RS__TARGET_RESTORE__INIT;
    const struct mirror_record *record = targets ? mirror_get(&targets->mirror, RESTORE, "last") : NULL;

    return record ? MIRROR_MESSAGE(record, Rs__TargetRestore) : &never;
}

WAITS static int try_change(struct targets *targets, const char *name,
                            bool (*change)(Rs__TargetState *state, const void *arg), const void *arg,
                            struct arena *arena)
{
    const struct mirror_record *target = mirror_get(&targets->mirror, RECORD, name);
    const struct mirror_record *old = mirror_get(&targets->mirror, STATE, name);
    Rs__TargetState state = *target_state(targets, name);
    struct txn txn;

    if (target == NULL || !change(&state, arg))
        return 0;
    txn_begin(&txn, &targets->mirror, arena);
    txn_require_same(&txn, target);
    txn_require(&txn, CONTROL_IF_MOD_REVISION, old ? old->mod_revision : 0, "state/%s", name);
    txn_put(&txn, &state.base, "state/%s", name);
    return txn_commit(&txn);
}

int target_state_change(struct targets *targets, const char *name,
                        bool (*change)(Rs__TargetState *state, const void *arg), const void *arg)
{
    struct arena arena;

    assert(task_loop() == 0);
    arena_init(&arena, TARGET_ARENA_BYTES);
    int rc = txn_retry_in(&arena, try_change(targets, name, change, arg, &arena));
    arena_done(&arena);
    return rc;
}

/* --- The owner of the prefix. --- */

/* The time tells a restored control store from the cloud that it was copied from, which has the same ID. */
struct owner {
    char cluster[CLUSTER_DIGITS + 1];
    int64_t restored_at;
};

static struct owner owner_of(uint64_t cluster, int64_t restored_at)
{
    struct owner owner = {.restored_at = restored_at};

    snprintf(owner.cluster, sizeof owner.cluster, "%016" PRIx64, cluster);
    return owner;
}

static bool parse_owner(struct slice text, struct owner *ret)
{
    json_t *object = NULL;

    if (json_parse(text, OWNER_BYTES_MAX, &object, NULL) != 0)
        return false;
    const char *cluster = json_text_of(object, "cluster");
    bool valid = strcmp(json_text_of(object, "format"), OWNER_FORMAT) == 0 &&
                 strlen(cluster) == CLUSTER_DIGITS && strspn(cluster, "0123456789abcdef") == CLUSTER_DIGITS;
    if (valid) {
        memcpy(ret->cluster, cluster, sizeof ret->cluster);
        ret->restored_at = json_number_of(object, "restored_at");
    }
    json_decref(object);
    return valid;
}

WAITS static int read_owner(struct target_client *client, struct owner *ret, struct error *err)
{
    struct slice text = SLICE_NONE;
    struct arena arena;

    arena_init(&arena, TARGET_ARENA_BYTES);
    int rc = target_get(client, TARGET_OWNER_KEY, OWNER_BYTES_MAX, &arena, &text, err);
    if (rc == -E_LIMIT || (rc == 0 && !parse_owner(text, ret)))
        rc = error_set(err, -E_UNAVAILABLE,
                       "the object '" TARGET_OWNER_KEY
                       "' at target '%s' names no cluster; if no other cloud uses "
                       "the prefix, delete that object",
                       target_client_record(client)->name);
    arena_done(&arena);
    return rc;
}

/* '*ret_now' is read back, since another cloud may write at the same moment. */
WAITS static int write_owner(struct target_client *client, const struct owner *owner, struct owner *ret_now,
                             struct error *err)
{
    char text[160];

    snprintf(text, sizeof text,
             "{\"format\":\"" OWNER_FORMAT "\",\"cluster\":\"%s\",\"restored_at\":%" PRId64 "}\n",
             owner->cluster, owner->restored_at);
    int rc = target_put(client, TARGET_OWNER_KEY, slice_str(text), err);
    if (rc == 0)
        rc = read_owner(client, ret_now, err);
    return rc == -ENOENT ? -E_UNAVAILABLE : rc;
}

static bool is_predecessor(const struct targets *targets, const char *cluster)
{
    uint64_t from = target_last_restore(targets)->from_cluster;
    struct owner predecessor = owner_of(from, 0);

    return from && from != targets->cluster && strcmp(cluster, predecessor.cluster) == 0;
}

/* A sum changes with either time, also if the clock was set back. */
uint64_t target_epoch(const struct targets *targets, const char *name)
{
    return (uint64_t)target_last_restore(targets)->restored_at +
           (uint64_t)target_state(targets, name)->taken_at;
}

static bool set_taken(Rs__TargetState *state, const void *arg)
{
    int64_t now_us = *(const int64_t *)arg;

    state->taken_at = now_us > state->taken_at ? now_us : state->taken_at + 1;
    return true;
}

/* The epoch changes first, so that no kill leaves this cloud the owner in the old one. */
WAITS static int take_over(struct targets *targets, struct target_client *client, const char *name,
                           const struct owner *self, struct owner *ret, struct error *err)
{
    int64_t now_us = env_wall(targets->mirror.env) / NS_PER_US;
    int rc = target_state_change(targets, name, set_taken, &now_us);

    if (rc)
        return error_set(err, rc, "control store: %s", error_text(rc));
    return write_owner(client, self, ret, err);
}

static bool is_older_self(const struct owner *self, const struct owner *found)
{
    return strcmp(found->cluster, self->cluster) == 0 && found->restored_at < self->restored_at;
}

/* '*ret' has the owner afterwards. -ENOENT: there is none. */
WAITS static int settle_owner(struct targets *targets, struct target_client *client, const char *name,
                              const struct owner *self, enum target_taking taking, struct owner *ret,
                              struct error *err)
{
    if (taking == TARGET_TAKE_OVER)
        return take_over(targets, client, name, self, ret, err);
    int rc = read_owner(client, ret, err);
    const char *known = target_state(targets, name)->other_owner;

    if (taking == TARGET_TAKE_INHERITED &&
        (rc == -ENOENT || (rc == 0 && is_predecessor(targets, ret->cluster))))
        return take_over(targets, client, name, self, ret, err);
    if (rc == -ENOENT && known[0]) { /* A target that is up without its data frees no prefix. */
        *ret = (struct owner){.restored_at = INT64_MAX};
        snprintf(ret->cluster, sizeof ret->cluster, "%s", known);
        rc = 0;
    }
    if (rc == 0 ? is_older_self(self, ret) : rc == -ENOENT && taking >= TARGET_TAKE_FREE)
        return write_owner(client, self, ret, err);
    return rc;
}

static bool set_other_owner(Rs__TargetState *state, const void *cluster)
{
    bool changed = strcmp(state->other_owner, cluster) != 0;

    state->other_owner = (char *)cluster;
    return changed;
}

int target_own(struct targets *targets, const char *name, enum target_taking taking, struct error *err)
{
    const Rs__Target *target = target_find(targets, name);
    struct target_client *client = NULL;
    struct owner found = {0};

    if (target == NULL || target->bucket[0] == '\0')
        return error_set(err, -ENODEV, "the target '%s' is not registered with a bucket for backups", name);
    if (target_last_restore(targets)->rehearsal)
        return error_set(err, -EEXIST, "this cloud is a rehearsal, and changes nothing at target '%s'", name);
    const struct owner self = owner_of(targets->cluster, target_last_restore(targets)->restored_at);
    int rc = target_client_open(targets, targets->mirror.env, name, &client, err);
    if (rc)
        return rc == -ENOENT ? -ENODEV : rc;
    rc = settle_owner(targets, client, name, &self, taking, &found, err);
    target_client_free(client);
    if (rc)
        return rc == -E_GONE ? -ENODEV : rc;

    bool ours = strcmp(found.cluster, self.cluster) == 0 && found.restored_at == self.restored_at;
    if (!ours && target_state(targets, name)->other_owner[0] == '\0')
        log_warn("target.not_owned", "target=%s owner=%s", name, found.cluster);
    rc = target_state_change(targets, name, set_other_owner, ours ? "" : found.cluster);
    if (rc || ours)
        return rc ? error_set(err, rc, "control store: %s", error_text(rc)) : 0;
    return error_set(err, -EEXIST,
                     "another cloud (cluster %s) owns the prefix of target '%s'; see 'ringstack health'",
                     found.cluster, name);
}

uint64_t targets_generation(const struct targets *targets)
{
    return targets->mirror.generation;
}

int64_t target_rolled_back_at(const struct targets *targets)
{
    const Rs__TargetRestore *restore = target_last_restore(targets);

    return restore->restored_at && restore->from_cluster == targets->cluster ? restore->restored_at : 0;
}
