/* identity/directory_sync.c - keeps a domain's shadow users and groups equal to its directory's.
 *
 * Any proxy may read a directory when it is due. It claims the turn by a change of the directory's record, and all
 * that it stores depends on that revision, so an older reading never overwrites a newer one. */
#include <assert.h>
#include <ctype.h>
#include <stdio.h>

#include "base/counter.h"
#include "base/log.h"
#include "identity/directory.h"
#include "identity/external.h"

COUNTER(identity_directory_syncs, "Readings of LDAP directories that were stored whole.");
COUNTER(identity_directory_failures, "Readings of LDAP directories that failed.");

enum {
    TURN_S = DIRECTORY_READ_S + 30, /* After it another proxy takes over. */
    RETRY_S = 15,
    BATCH_OPS = 36, /* With their conditions they fit a plain transaction. */
    BREATH_RECORDS = 1000,
    US_PER_S = 1000000
};

char *directory_fold(char *name)
{
    for (char *c = name; *c; c++)
        *c = (char)tolower((uint8_t)*c);
    return name;
}

static int64_t now_us(struct identity *identity)
{
    return env_wall(identity->env) / NS_PER_US;
}

/* --- On workers. --- */

struct job {
    struct directory_access access;
    const Rs__IdentityUser *user; /* Whose password is checked; NULL: the directory is read. */
    struct slice password;
    json_t *snapshot;
    struct error *err;
    int rc;
};

static void work(void *arg)
{
    struct job *job = arg;

    if (job->user)
        job->rc =
            directory_verify(&job->access, job->user->directory_dn, job->user->id, job->password, job->err);
    else
        job->rc = directory_read(&job->access, &job->snapshot, job->err);
}

WAITS static int run(struct identity *identity, struct job *job)
{
    if (!job->access.directory || !job->access.password)
        return error_set(job->err, -E_UNAVAILABLE, "the directory's settings cannot be read");
    job->access.stop = &identity->sync_ends;
    job->access.now_s = now_us(identity) / US_PER_S;
    int rc = env_work(identity->env, WORK_IO, work, job);
    return rc ? error_set(job->err, rc, "%s", error_text(rc)) : job->rc;
}

int directory_fetch(struct identity *identity, const Rs__IdentityDirectory *directory, const char *password,
                    json_t **ret_snapshot, struct error *err)
{
    struct job job = {.access = {.directory = directory, .password = password}, .err = err};
    int rc = run(identity, &job);

    *ret_snapshot = job.snapshot;
    return rc;
}

int directory_login(struct identity *identity, const Rs__IdentityUser *user, struct slice password,
                    struct error *err)
{
    const Rs__IdentityDirectory *directory = model_directory(identity, user->domain_id);
    struct error why = {0};
    struct arena arena;

    if (!directory)
        return -E_UNAUTHORIZED;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    struct job job = {
        .access = {.directory = record_copy(&arena, &directory->base),
                   .password = external_unseal(identity, directory->id, directory->bind_password, &arena)},
        .user = record_copy(&arena, &user->base),
        .password = password,
        .err = &why};
    int64_t deadline = env_now(identity->env) + EXTERNAL_WAIT_S * NS_PER_S;
    int rc = job.user && credit_take(&identity->directory_logins, 1, deadline) == 0 ? 0 : -E_OVERLOAD;
    if (rc == 0) {
        rc = run(identity, &job);
        credit_give(&identity->directory_logins, 1);
    }
    if (rc == -E_UNAVAILABLE)
        log_warn("identity.directory_down", "user=%s why=\"%s\"", job.user->id, why.text);
    arena_done(&arena);
    return rc ? error_set(err, rc, "the directory did not accept the login") : 0;
}

/* --- Storing a snapshot. --- */

struct sync {
    struct identity *identity;
    const char *domain;
    uint64_t revision;
    struct arena arena;
    struct txn txn;
    uint32_t seen;
};

static void begin_batch(struct sync *s)
{
    arena_reset(&s->arena);
    txn_begin(&s->txn, &s->identity->model, &s->arena);
    txn_require(&s->txn, CONTROL_IF_MOD_REVISION, s->revision, "directory/%s", s->domain);
}

WAITS static int flush(struct sync *s)
{
    int rc = s->txn.ops || s->txn.rc ? txn_commit(&s->txn) : 0;

    begin_batch(s);
    return rc;
}

WAITS static int next_record(struct sync *s)
{
    if (s->txn.ops >= BATCH_OPS)
        return flush(s);
    return ++s->seen % BREATH_RECORDS ? 0 : task_yield();
}

/* 'entry' NULL: the directory no longer lists it. It stays, with its roles, in case a filter was wrong. */
static void put_user(struct sync *s, const char *id, const json_t *entry)
{
    const Rs__IdentityUser *old = model_user(&s->identity->model, id);
    Rs__IdentityUser user = old ? *old : (Rs__IdentityUser)RS__IDENTITY_USER__INIT;
    const char *name = entry ? json_text_of(entry, "name") : id;

    assert(old || entry);
    user.directory_disabled = !json_is_true(json_object_get(entry, "enabled"));
    if (entry) {
        user.directory_dn = (char *)json_text_of(entry, "dn");
        user.email = (char *)json_text_of(entry, "email");
    }
    user.name = (char *)external_rename(&s->txn, "user", s->domain, id, old ? old->name : NULL, name);
    if (old && user.name == old->name && !user.directory_disabled == !old->directory_disabled &&
        strcmp(user.directory_dn, old->directory_dn) == 0 && strcmp(user.email, old->email) == 0)
        return;
    if (old && user.directory_disabled && !old->directory_disabled)
        user.tokens_after_us = check_revoke_time(s->identity, old);
    user.id = (char *)id;
    user.domain_id = (char *)s->domain;
    user.enabled = !old || old->enabled;
    txn_set(&s->txn, MODEL_USER, id, &user.base);
}

static void put_group(struct sync *s, const char *id, const json_t *entry)
{
    const Rs__IdentityGroup *old = model_group(&s->identity->model, id);
    Rs__IdentityGroup group = old ? *old : (Rs__IdentityGroup)RS__IDENTITY_GROUP__INIT;
    const char *name = entry ? json_text_of(entry, "name") : id;

    group.name = (char *)external_rename(&s->txn, "group", s->domain, id, old ? old->name : NULL, name);
    if (old && group.name == old->name)
        return;
    group.id = (char *)id;
    group.domain_id = (char *)s->domain;
    group.from_directory = true;
    txn_set(&s->txn, MODEL_GROUP, id, &group.base);
}

static void put_member(struct sync *s, const char *pair, const json_t *entry)
{
    char user[IDENTITY_ID_MAX];

    if (!entry) {
        txn_drop(&s->txn, CONTROL_DELETE, "member/%s", pair);
    } else if (!mirror_get(&s->identity->model, MODEL_MEMBER, pair)) {
        snprintf(user, sizeof user, "%.*s", (int)strcspn(pair, "/"), pair);
        external_put_member(&s->txn, user, strchr(pair, '/') + 1);
    }
}

static bool is_shadow(const struct sync *s, const struct mirror_record *record)
{
    if (record->kind == MODEL_GROUP)
        return MIRROR_MESSAGE(record, Rs__IdentityGroup)->from_directory &&
               strcmp(MIRROR_MESSAGE(record, Rs__IdentityGroup)->domain_id, s->domain) == 0;
    const Rs__IdentityUser *user = MIRROR_MESSAGE(record, Rs__IdentityUser);
    if (record->kind == MODEL_MEMBER) {
        const Rs__IdentityMember *member = MIRROR_MESSAGE(record, Rs__IdentityMember);
        user = member->external ? model_user(&s->identity->model, member->user_id) : NULL;
    }
    return user && user->directory_dn[0] && strcmp(user->domain_id, s->domain) == 0;
}

typedef void (*put_fn)(struct sync *s, const char *id, const json_t *entry);

WAITS static int remove_missing(struct sync *s, enum model_kind kind, const json_t *entries, put_fn put)
{
    const struct mirror *model = &s->identity->model;
    json_t *missing = json_array();
    int rc = 0;

    for (const struct mirror_record *r = model->first[kind]; r && rc == 0; r = r->after) {
        const char *id = strchr(r->key, '/') + 1;

        if (is_shadow(s, r) && !json_object_get(entries, id) &&
            json_array_append_new(missing, json_string(id)) != 0)
            rc = -ENOMEM;
    }
    for (size_t i = 0; rc == 0 && i < json_array_size(missing); i++) {
        const char *id = json_string_value(json_array_get(missing, i));

        if (mirror_get(model, kind, id))
            put(s, id, NULL);
        rc = next_record(s);
    }
    json_decref(missing);
    return rc ? rc : flush(s);
}

/* What is missing goes first: it frees names, and taking rights away is the more urgent. */
WAITS static int store_kind(struct sync *s, enum model_kind kind, json_t *entries, put_fn put)
{
    int rc = remove_missing(s, kind, entries, put);

    for (void *at = json_object_iter(entries); at && rc == 0; at = json_object_iter_next(entries, at)) {
        put(s, json_object_iter_key(at), json_object_iter_value(at));
        rc = next_record(s);
    }
    return rc ? rc : flush(s);
}

/* Ends the turn. 'error' NULL: the reading that began then is stored. */
WAITS static int end_turn(struct identity *identity, const char *domain, uint64_t revision, int64_t began_us,
                          const char *error)
{
    const struct mirror_record *record = mirror_get(&identity->model, MODEL_DIRECTORY, domain);
    struct arena arena;
    struct txn txn;

    if (!record || record->mod_revision != revision)
        return -E_CONDITION;
    Rs__IdentityDirectory directory = *MIRROR_MESSAGE(record, Rs__IdentityDirectory);
    int64_t pause_s = error && directory.interval_s > RETRY_S ? RETRY_S : directory.interval_s;
    directory.next_us = now_us(identity) + pause_s * US_PER_S;
    directory.synced_us = error ? directory.synced_us : began_us;
    directory.error = (char *)(error ? error : "");
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    txn_begin(&txn, &identity->model, &arena);
    txn_replace(&txn, record, &directory.base);
    int rc = txn_commit(&txn);
    arena_done(&arena);
    return rc;
}

int directory_apply(struct identity *identity, const char *domain, uint64_t revision, json_t *snapshot,
                    int64_t began_us)
{
    struct sync s = {.identity = identity, .domain = domain, .revision = revision};

    arena_init(&s.arena, EXTERNAL_ARENA_BYTES);
    begin_batch(&s);
    int rc = store_kind(&s, MODEL_USER, json_object_get(snapshot, "users"), put_user);
    if (rc == 0)
        rc = store_kind(&s, MODEL_GROUP, json_object_get(snapshot, "groups"), put_group);
    if (rc == 0)
        rc = store_kind(&s, MODEL_MEMBER, json_object_get(snapshot, "members"), put_member);
    arena_done(&s.arena);
    if (rc == 0)
        counter_inc(identity_directory_syncs);
    return rc ? rc : end_turn(identity, domain, revision, began_us, NULL);
}

/* --- Turns. --- */

WAITS static void take_turn(struct identity *identity, const struct mirror_record *record,
                            struct arena *arena)
{
    Rs__IdentityDirectory *directory = record_copy(arena, record->message);
    int64_t began_us = now_us(identity);
    json_t *snapshot = NULL;
    struct error err = {0};
    struct txn txn;

    if (!directory)
        return;
    directory->next_us = began_us + (int64_t)TURN_S * US_PER_S;
    txn_begin(&txn, &identity->model, arena);
    txn_replace(&txn, record, &directory->base);
    if (txn_commit(&txn) != 0 || !(record = mirror_get(&identity->model, MODEL_DIRECTORY, directory->id)) ||
        MIRROR_MESSAGE(record, Rs__IdentityDirectory)->next_us != directory->next_us)
        return;
    uint64_t revision = record->mod_revision;
    const char *password = external_unseal(identity, directory->id, directory->bind_password, arena);
    int rc = directory_fetch(identity, directory, password, &snapshot, &err);
    if (rc == 0 && (rc = directory_apply(identity, directory->id, revision, snapshot, began_us)) != 0)
        error_set(&err, rc, "its users could not be stored: %s", error_text(rc));
    json_decref(snapshot);
    if (rc == 0 || task_cancelled())
        return;
    counter_inc(identity_directory_failures);
    if (strcmp(directory->error, err.text) != 0)
        log_warn("identity.directory_down", "domain=%s why=\"%s\"", directory->id, err.text);
    end_turn(identity, directory->id, revision, began_us, err.text);
}

void directory_sync_due(struct identity *identity)
{
    const struct mirror_record *due = NULL;
    int64_t now = now_us(identity), earliest_us = INT64_MAX;
    struct arena arena;

    assert(task_loop() == 0);
    for (const struct mirror_record *r = identity->model.first[MODEL_DIRECTORY]; r; r = r->after) {
        const Rs__IdentityDirectory *directory = MIRROR_MESSAGE(r, Rs__IdentityDirectory);
        bool clock_went_back =
            directory->next_us > now + ((int64_t)TURN_S + directory->interval_s) * US_PER_S;

        if ((directory->next_us <= now || clock_went_back) && directory->next_us < earliest_us) {
            earliest_us = directory->next_us;
            due = r;
        }
    }
    if (!due)
        return;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    take_turn(identity, due, &arena);
    arena_done(&arena);
}
