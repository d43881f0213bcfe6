/* proxy/backup/target/target.c - see target.h. The stored form is in docs/formats/targets.md. */
#include "proxy/backup/target/registry.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/loops.h"
#include "base/text.h"
#include "proxy/object/sealed_secret.h"
#include "proxy/backup/target/target.h"
#include "proxy/backup/target/state.h"

static const struct mirror_kind kinds[KINDS] = {
    [RECORD] = {.prefix = "record/", .type = &rs__target__descriptor},
    [CLAIM] = {.prefix = "claim/", .type = &rs__target_claim__descriptor},
    [STATE] = {.prefix = "state/", .type = &rs__target_state__descriptor},
    [RESTORE] = {.prefix = "restore/", .type = &rs__target_restore__descriptor},
    [USAGE] = {.prefix = "usage/", .type = &rs__target_usage__descriptor},
};

/* The counts are stored for as long as the store is open. */
WAITS static void follow(void *arg)
{
    struct targets *targets = arg;
    struct task_group savers;

    task_group_init(&savers, task_sched());
    /* Without memory for this task, the counts stay in the process. */
    (void)task_spawn(task_sched(), &savers, "targets.usage", target_usage_run, targets);
    mirror_follow(&targets->mirror);
    task_group_close(&savers);
}

int targets_open(struct env *env, struct control *control, struct crypt_keys *keys,
                 struct targets **ret_targets, struct error *err)
{
    struct targets *targets = calloc(1, sizeof *targets);

    if (!targets)
        return error_set(err, -ENOMEM, "no memory");
    targets->keys = keys;
    int rc = mirror_init(&targets->mirror, env, control, "target/", kinds, KINDS);
    if (rc == 0)
        rc = mirror_load(&targets->mirror);
    targets->mirror.shared = true;
    if (rc == 0)
        rc = env_spawn(env, "targets.follow", follow, targets);
    if (rc) {
        targets_free(targets);
        return error_set(err, rc, "cannot read the targets: %s", error_text(rc));
    }
    *ret_targets = targets;
    return 0;
}

struct targets *targets_of(struct env *env, const struct target_settings *settings)
{
    struct targets *targets = calloc(1, sizeof *targets);

    if (!targets || mirror_init(&targets->mirror, env, NULL, "target/", kinds, KINDS) != 0)
        return targets_free(targets);
    targets->sole = settings;
    return targets;
}

struct env *targets_env(const struct targets *targets)
{
    return targets->mirror.env;
}

struct targets *targets_free(struct targets *targets)
{
    if (targets)
        mirror_done(&targets->mirror);
    free(targets);
    return NULL;
}

static const struct mirror_record *record_of(const struct targets *targets, const char *name)
{
    return targets ? mirror_get(&targets->mirror, RECORD, name) : NULL;
}

const Rs__Target *target_find(const struct targets *targets, const char *name)
{
    const struct mirror_record *record = record_of(targets, name);

    if (targets && targets->sole)
        return &targets->sole->record;
    return record ? MIRROR_MESSAGE(record, Rs__Target) : NULL;
}

uint64_t target_revision(const struct targets *targets, const char *name)
{
    const struct mirror_record *record = record_of(targets, name);

    return record ? record->mod_revision : 0;
}

const Rs__Target *target_next(const struct targets *targets, const char *after)
{
    const Rs__Target *next = NULL;

    for (const struct mirror_record *r = targets ? targets->mirror.first[RECORD] : NULL; r; r = r->after) {
        const Rs__Target *target = MIRROR_MESSAGE(r, Rs__Target);

        if ((!after || strcmp(target->name, after) > 0) && (!next || strcmp(target->name, next->name) < 0))
            next = target;
    }
    return next;
}

bool target_serves(const Rs__Target *target, const char *project)
{
    return target->all_projects || texts_have(target->projects, target->n_projects, project);
}

int target_authorize(const struct targets *targets, const char *name, const char *project, struct error *err)
{
    const Rs__Target *target = target_find(targets, name);

    if (target && target_serves(target, project))
        return 0;
    return error_set(err, -ENOENT, "This project has no target named '%.*s'. Ask the operator for one.",
                     TARGET_NAME_MAX, name);
}

static int no_such_target(const char *name, struct error *err)
{
    return error_set(err, -ENOENT, "there is no target '%.*s'; see 'ringstack target list'", TARGET_NAME_MAX,
                     name);
}

static int store_failed(int rc, struct error *err)
{
    return rc ? error_set(err, rc, "control store: %s", error_text(rc)) : 0;
}

/* --- Secret keys. A sealed one is bound to its target's name and endpoint. --- */

static struct slice seal_context(const Rs__Target *target, struct arena *arena)
{
    return slice_str(arena_printf(arena, "target %s %s", target->name, target->endpoint));
}

/* Sealing gives other bytes each time, which the activity log would take for a new key. So the same key keeps its bytes. */
WAITS static int seal_secret(struct targets *targets, Rs__Target *target, struct slice secret,
                             struct arena *arena)
{
    const Rs__Target *stored = target_find(targets, target->name);
    struct slice sealed = stored ? arena_dup(arena, pb_slice(stored->sealed_secret)) : SLICE_NONE;
    struct slice context = seal_context(target, arena);
    const char *old;
    bool same = secret_open(targets->keys, context, sealed, arena, &old) == 0 && slice_is(secret, old);
    int rc = same ? 0 : secret_seal(targets->mirror.env, targets->keys, context, secret, arena, &sealed);

    target->sealed_secret = pb_data(sealed);
    return rc;
}

int target_read(struct targets *targets, const char *name, struct arena *arena,
                struct target_settings *ret_settings, uint64_t *ret_revision, struct error *err)
{
    assert(task_loop() == 0);
    const struct mirror_record *record = record_of(targets, name);

    if (!record)
        return no_such_target(name, err);
    const Rs__Target *copy = record_copy(arena, record->message);
    if (!copy)
        return error_set(err, -ENOMEM, "no memory");
    *ret_revision = record->mod_revision;
    *ret_settings = (struct target_settings){.record = *copy};
    ret_settings->record.sealed_secret = pb_data(SLICE_NONE);
    int rc = secret_open(targets->keys, seal_context(copy, arena), pb_slice(copy->sealed_secret), arena,
                         &ret_settings->secret);
    if (rc)
        return error_set(err, rc, "the secret key of target '%s' cannot be unsealed: %s", name,
                         error_text(rc));
    return 0;
}

int target_fetch(struct targets *targets, const char *name, struct arena *arena,
                 struct target_settings *ret_settings, uint64_t *ret_revision, struct target_link **ret_link,
                 struct error *err)
{
    struct task_visit visit;

    if (!targets)
        return no_such_target(name, err);
    task_visit(&visit, targets->mirror.env);
    int rc = target_read(targets, name, arena, ret_settings, ret_revision, err);
    if (rc == 0)
        *ret_link = target_link_of(targets, name);
    task_visit_end(&visit);
    return rc;
}

/* --- Changes. --- */

static uint32_t count_targets(const struct targets *targets)
{
    uint32_t count = 0;

    for (const struct mirror_record *r = targets->mirror.first[RECORD]; r; r = r->after)
        count++;
    return count;
}

/* The project that has claimed the bucket; NULL: none. */
static const char *owner_of(const struct targets *targets, const char *name, const char *bucket)
{
    char id[MIRROR_KEY_MAX];
    const struct mirror_record *claim =
        mirror_key(id, "%s/%s", name, bucket) == 0 ? mirror_get(&targets->mirror, CLAIM, id) : NULL;

    return claim ? MIRROR_MESSAGE(claim, Rs__TargetClaim)->project_id : NULL;
}

/* Targets with the same endpoint reach the same buckets, so what one of them holds counts for all. */
static bool takes_replicas(const struct targets *targets, const Rs__Target *target)
{
    for (const struct mirror_record *r = targets->mirror.first[RECORD]; r; r = r->after) {
        const Rs__Target *t = MIRROR_MESSAGE(r, Rs__Target);

        if ((strcmp(t->name, target->name) == 0 || strcasecmp(t->endpoint, target->endpoint) == 0) &&
            owner_of(targets, t->name, target->bucket))
            return true;
    }
    return false;
}

static bool is_of_others(const struct targets *targets, const char *endpoint, const char *project,
                         const char *bucket)
{
    for (const struct mirror_record *r = targets->mirror.first[RECORD]; r; r = r->after) {
        const Rs__Target *t = MIRROR_MESSAGE(r, Rs__Target);
        const char *owner = owner_of(targets, t->name, bucket);

        if (strcasecmp(t->endpoint, endpoint) != 0)
            continue;
        if (strcmp(bucket, t->bucket) == 0 ||
            (owner && strcmp(owner, project) != 0 && target_serves(t, owner)))
            return true;
    }
    return false;
}

bool target_is_same_place(const Rs__Target *a, const Rs__Target *b)
{
    return a && strcmp(a->endpoint, b->endpoint) == 0 && strcmp(a->bucket, b->bucket) == 0 &&
           strcmp(a->prefix, b->prefix) == 0;
}

int target_store(struct targets *targets, const struct target_settings *settings, uint64_t revision,
                 struct error *err)
{
    assert(task_loop() == 0);
    Rs__Target target = settings->record;
    struct arena arena;
    struct txn txn;
    int rc = target_check(settings, err);

    if (rc)
        return rc;
    if (revision == 0 && count_targets(targets) >= TARGETS_MAX)
        return error_set(err, -E_LIMIT, "a cluster has at most %d targets", TARGETS_MAX);
    if (takes_replicas(targets, &target))
        return error_set(err, -E_CONFLICT,
                         "the bucket '%s' takes a project's replicas; choose another for backups",
                         target.bucket);
    arena_init(&arena, TARGET_ARENA_BYTES);
    rc = seal_secret(targets, &target, slice_str(settings->secret), &arena);
    if (rc == 0) {
        txn_begin(&txn, &targets->mirror, &arena);
        txn_require(&txn, CONTROL_IF_MOD_REVISION, revision, "record/%s", target.name);
        txn_put(&txn, &target.base, "record/%s", target.name);
        if (!target_is_same_place(target_find(targets, target.name), &target))
            txn_drop(&txn, CONTROL_DELETE, "state/%s", target.name);
        rc = txn_commit(&txn);
    }
    arena_done(&arena);
    if (rc != -E_CONDITION)
        return store_failed(rc, err);
    if (revision)
        return error_set(err, -E_CONFLICT, "target '%s' was changed meanwhile; try again", target.name);
    return error_set(err, -E_CONFLICT, "target '%s' exists; change it with 'ringstack target set'",
                     target.name);
}

int target_remove(struct targets *targets, const char *name, struct error *err)
{
    assert(task_loop() == 0);
    const struct mirror_record *record = record_of(targets, name);
    struct arena arena;
    struct txn txn;

    if (!record)
        return no_such_target(name, err);
    arena_init(&arena, TARGET_ARENA_BYTES);
    txn_begin(&txn, &targets->mirror, &arena);
    txn_replace(&txn, record, NULL);
    txn_drop(&txn, CONTROL_DELETE, "state/%s", name);
    txn_drop(&txn, CONTROL_DELETE, "usage/%s", name);
    MIRROR_EACH_BY(claim, &targets->mirror, CLAIM, "target", name)
        txn_replace(&txn, claim, NULL);
    int rc = txn_commit(&txn);
    arena_done(&arena);
    if (rc == -E_CONDITION)
        return error_set(err, -E_CONFLICT, "target '%s' was changed meanwhile; try again", name);
    return store_failed(rc, err);
}

int target_may_claim(const struct targets *targets, const char *name, const char *project, const char *bucket,
                     struct error *err)
{
    char id[MIRROR_KEY_MAX];
    int rc = target_authorize(targets, name, project, err);

    if (rc)
        return rc;
    if (!bucket[0] || strchr(bucket, '/') || mirror_key(id, "%s/%s", name, bucket) != 0)
        return error_set(err, -E_SYNTAX, "The destination bucket's name is not valid.");
    const Rs__Target *target = target_find(targets, name);
    const char *owner = owner_of(targets, name, bucket);
    if (owner && strcmp(owner, project) == 0)
        return -EALREADY;
    if (is_of_others(targets, target->endpoint, project, bucket))
        return error_set(err, -E_FORBIDDEN, "That bucket of target '%s' is in use by others. Choose another.",
                         name);
    uint32_t held = 0;
    for (const struct mirror_record *r = targets->mirror.first[CLAIM]; r; r = r->after)
        held += strcmp(MIRROR_MESSAGE(r, Rs__TargetClaim)->project_id, project) == 0 &&
                strcmp(MIRROR_MESSAGE(r, Rs__TargetClaim)->target, name) == 0;
    if (held >= TARGET_CLAIMS_MAX)
        return error_set(err, -E_LIMIT, "A project may use %d buckets of a target.", TARGET_CLAIMS_MAX);
    return 0;
}

WAITS static int try_claim(struct targets *targets, const char *name, const char *project, const char *bucket,
                           struct arena *arena, struct error *err)
{
    Rs__TargetClaim claim = RS__TARGET_CLAIM__INIT;
    char id[MIRROR_KEY_MAX];
    struct txn txn;
    int rc = target_may_claim(targets, name, project, bucket, err);

    if (rc || (rc = mirror_key(id, "%s/%s", name, bucket)) != 0)
        return rc == -EALREADY ? 0 : rc;
    const struct mirror_record *old = mirror_get(&targets->mirror, CLAIM, id);
    claim.project_id = (char *)project;
    claim.target = (char *)name;
    txn_begin(&txn, &targets->mirror, arena);
    txn_require_same(&txn, record_of(targets, name));
    txn_require(&txn, CONTROL_IF_MOD_REVISION, old ? old->mod_revision : 0, "claim/%s", id);
    txn_put(&txn, &claim.base, "claim/%s", id);
    return store_failed(txn_commit(&txn), err);
}

int target_claim_bucket(struct targets *targets, const char *name, const char *project, const char *bucket,
                        struct error *err)
{
    struct task_visit visit;
    struct arena arena;

    if (!targets)
        return target_authorize(targets, name, project, err);
    task_visit(&visit, targets->mirror.env);
    arena_init(&arena, TARGET_ARENA_BYTES);
    int rc = txn_retry_in(&arena, try_claim(targets, name, project, bucket, &arena, err));
    arena_done(&arena);
    task_visit_end(&visit);
    return rc;
}

WAITS static int try_release(struct targets *targets, const char *key,
                             bool (*chosen)(void *ctx, const char *project), void *ctx, struct arena *arena)
{
    struct txn txn;

    txn_begin(&txn, &targets->mirror, arena);
    for (const struct mirror_record *r = targets->mirror.first[CLAIM]; r; r = r->after)
        if ((!key || strcmp(r->key, key) == 0) && chosen(ctx, MIRROR_MESSAGE(r, Rs__TargetClaim)->project_id))
            txn_replace(&txn, r, NULL);
    return txn.ops ? txn_commit(&txn) : txn.rc;
}

/* Of the claims with this key, or with any if it is NULL. */
WAITS static int release(struct targets *targets, const char *key,
                         bool (*chosen)(void *ctx, const char *project), void *ctx)
{
    struct task_visit visit;
    struct arena arena;

    if (!targets)
        return 0;
    task_visit(&visit, targets->mirror.env);
    arena_init(&arena, TARGET_ARENA_BYTES);
    int rc = txn_retry_in(&arena, try_release(targets, key, chosen, ctx, &arena));
    arena_done(&arena);
    task_visit_end(&visit);
    return rc;
}

static bool is_project(void *wanted, const char *project)
{
    return strcmp(wanted, project) == 0;
}

int target_release_bucket(struct targets *targets, const char *name, const char *project, const char *bucket)
{
    char key[MIRROR_KEY_MAX];
    int rc = mirror_key(key, "claim/%s/%s", name, bucket);

    return rc ? rc : release(targets, key, is_project, (void *)project);
}

int target_release_claims(struct targets *targets, bool (*is_gone)(void *ctx, const char *project), void *ctx)
{
    return release(targets, NULL, is_gone, ctx);
}

WAITS static int unlist(struct targets *targets, const char *project, struct arena *arena)
{
    struct txn txn;

    txn_begin(&txn, &targets->mirror, arena);
    for (const Rs__Target *t = target_next(targets, ""); t; t = target_next(targets, t->name)) {
        if (!texts_have(t->projects, t->n_projects, project))
            continue;
        Rs__Target *copy = record_copy(arena, &t->base);
        if (!copy)
            return -ENOMEM;
        texts_drop(copy->projects, &copy->n_projects, project);
        txn_replace(&txn, record_of(targets, t->name), &copy->base);
    }
    return txn.ops ? txn_commit(&txn) : txn.rc;
}

int target_forget_project(struct targets *targets, const char *project)
{
    struct arena arena;

    if (!targets)
        return 0;
    assert(task_loop() == 0);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = unlist(targets, project, &arena);
    arena_done(&arena);
    return rc ? rc : release(targets, NULL, is_project, (void *)project);
}
