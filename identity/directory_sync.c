/* identity/directory_sync.c - keeps a domain's shadow users and groups equal to its directory's.
 *
 * Any proxy may read a directory when it is due. It claims the turn by a change of the directory's record, and all
 * that it stores depends on that revision, so an older reading never overwrites a newer one.
 *
 * Rights go at once only on the directory's word about that entry. A user whom a reading merely lacks is held: it keeps its
 * name, groups and tokens, and runs out at the end of the grace period that it had. So do many memberships lost at once. */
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

/* --- Storing a snapshot. --- */

struct sync {
    struct identity *identity;
    const char *domain;
    uint64_t revision;
    struct arena arena;
    struct txn txn;
    uint32_t seen;
    json_t *snapshot;
    bool confirmed;          /* The operator says that what is missing is gone. */
    int64_t grace_ends_us;   /* Of the reading before. */
    int64_t members_held_us; /* Until then missing groups and memberships stay. 0: they go. */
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

static bool is_gone(const struct sync *s, const char *id)
{
    return s->confirmed || json_object_get(json_object_get(s->snapshot, "gone"), id);
}

static bool is_listed(const Rs__IdentityUser *user)
{
    return !user->directory_disabled && !user->valid_until_us;
}

static void hold_user(struct sync *s, const Rs__IdentityUser *old)
{
    Rs__IdentityUser user = *old;

    if (old->directory_disabled)
        return;
    if (!old->valid_until_us)
        user.valid_until_us = s->grace_ends_us;
    else if (old->valid_until_us <= now_us(s->identity))
        user.directory_disabled = true; /* Proxies of release 0.3 look only at this. */
    else
        return;
    txn_set(&s->txn, MODEL_USER, user.id, &user.base);
}

/* 'entry' NULL: the directory no longer lists it. It stays, with its roles, in case a filter was wrong. */
static void put_user(struct sync *s, const char *id, const json_t *entry)
{
    const Rs__IdentityUser *old = model_user(&s->identity->model, id);
    Rs__IdentityUser user = old ? *old : (Rs__IdentityUser)RS__IDENTITY_USER__INIT;
    const char *name = entry ? json_text_of(entry, "name") : id;

    assert(old || entry);
    /* One that was disabled has nothing to lose, and frees its name. */
    if (!entry && !is_gone(s, id) && (old->valid_until_us || !old->directory_disabled)) {
        hold_user(s, old);
        return;
    }
    user.valid_until_us = 0;
    user.directory_disabled = !json_is_true(json_object_get(entry, "enabled"));
    if (entry) {
        user.directory_dn = (char *)json_text_of(entry, "dn");
        user.email = (char *)json_text_of(entry, "email");
    }
    user.name = (char *)external_rename(&s->txn, "user", s->domain, id, old ? old->name : NULL, name);
    if (old && user.name == old->name && !user.directory_disabled == !old->directory_disabled &&
        strcmp(user.directory_dn, old->directory_dn) == 0 && strcmp(user.email, old->email) == 0 &&
        !old->valid_until_us)
        return;
    if (old && user.directory_disabled && (!old->directory_disabled || old->valid_until_us))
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

    if (!entry && s->members_held_us)
        return;
    group.directory_dn = (char *)json_text_of(entry, "dn");
    group.name = (char *)external_rename(&s->txn, "group", s->domain, id, old ? old->name : NULL, name);
    if (old && group.name == old->name && strcmp(group.directory_dn, old->directory_dn) == 0)
        return;
    group.id = (char *)id;
    group.domain_id = (char *)s->domain;
    group.from_directory = true;
    txn_set(&s->txn, MODEL_GROUP, id, &group.base);
}

static void put_member(struct sync *s, const char *pair, const json_t *entry)
{
    char user[IDENTITY_ID_MAX];

    snprintf(user, sizeof user, "%.*s", (int)strcspn(pair, "/"), pair);
    if (entry) {
        if (!mirror_get(&s->identity->model, MODEL_MEMBER, pair))
            external_put_member(&s->txn, user, strchr(pair, '/') + 1);
        return;
    }
    const Rs__IdentityUser *shadow = model_user(&s->identity->model, user);
    if (!s->members_held_us && !(shadow && shadow->valid_until_us))
        txn_drop(&s->txn, CONTROL_DELETE, "member/%s", pair);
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

/* The users and groups that the last reading listed, for directory_read(). */
static json_t *known_entries(struct identity *identity, const char *domain)
{
    const struct sync s = {.identity = identity, .domain = domain};
    json_t *users = json_object(), *groups = json_object();

    for (const struct mirror_record *r = identity->model.first[MODEL_USER]; r; r = r->after) {
        const Rs__IdentityUser *user = MIRROR_MESSAGE(r, Rs__IdentityUser);

        if (is_shadow(&s, r) && is_listed(user))
            json_object_set_new(users, user->id, json_string(user->directory_dn));
    }
    for (const struct mirror_record *r = identity->model.first[MODEL_GROUP]; r; r = r->after) {
        const Rs__IdentityGroup *group = MIRROR_MESSAGE(r, Rs__IdentityGroup);

        if (is_shadow(&s, r) && group->directory_dn[0])
            json_object_set_new(groups, group->id, json_string(group->directory_dn));
    }
    return json_pack("{s:o, s:o}", "users", users, "groups", groups);
}

/* Until when the memberships that the snapshot lacks stay; 0: they go now. Only those of enabled, listed users count. */
static int64_t hold_members(const struct sync *s, int64_t held_until_us)
{
    const json_t *users = json_object_get(s->snapshot, "users"),
                 *groups = json_object_get(s->snapshot, "groups");
    json_t *having = json_object(), *losing = json_object();
    bool in_doubt = held_until_us != 0;

    for (const struct mirror_record *r = s->identity->model.first[MODEL_MEMBER]; r; r = r->after) {
        const Rs__IdentityMember *member = MIRROR_MESSAGE(r, Rs__IdentityMember);
        const json_t *user = json_object_get(users, member->user_id);

        if (!is_shadow(s, r) || !json_is_true(json_object_get(user, "enabled")))
            continue;
        json_object_set_new(having, member->user_id, json_true());
        if (json_object_get(json_object_get(s->snapshot, "members"), strchr(r->key, '/') + 1))
            continue;
        json_object_set_new(losing, member->user_id, json_true());
        in_doubt |= !json_object_get(groups, member->group_id) && !is_gone(s, member->group_id);
    }
    size_t lost = json_object_size(losing);
    in_doubt |= directory_lost_many(lost, json_object_size(having));
    json_decref(having);
    json_decref(losing);
    int64_t until_us = held_until_us ? held_until_us : s->grace_ends_us;
    return lost && in_doubt && until_us > now_us(s->identity) ? until_us : 0;
}

/* Ends the turn. 'error' NULL: the reading that began then is stored. */
WAITS static int end_turn(const struct sync *s, int64_t began_us, const char *error)
{
    struct identity *identity = s->identity;
    const struct mirror_record *record = mirror_get(&identity->model, MODEL_DIRECTORY, s->domain);
    struct arena arena;
    struct txn txn;

    if (!record || record->mod_revision != s->revision)
        return -E_CONDITION;
    Rs__IdentityDirectory directory = *MIRROR_MESSAGE(record, Rs__IdentityDirectory);
    int64_t pause_s = error && directory.interval_s > RETRY_S ? RETRY_S : directory.interval_s;
    directory.next_us = now_us(identity) + pause_s * US_PER_S;
    if (!error) {
        directory.synced_us = began_us;
        directory.members_held_until_us = s->members_held_us;
    }
    if (s->members_held_us && !error && s->members_held_us < directory.next_us)
        directory.next_us = s->members_held_us;
    directory.error = (char *)(error ? error : "");
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    txn_begin(&txn, &identity->model, &arena);
    txn_replace(&txn, record, &directory.base);
    int rc = txn_commit(&txn);
    arena_done(&arena);
    return rc;
}

WAITS static int store_snapshot(struct sync *s, int64_t began_us)
{
    const Rs__IdentityDirectory *directory = model_directory(s->identity, s->domain);

    if (!directory)
        return -E_CONDITION;
    s->grace_ends_us = directory->synced_us + (int64_t)directory->grace_s * US_PER_S;
    s->members_held_us = s->confirmed ? 0 : hold_members(s, directory->members_held_until_us);
    if (!s->confirmed && directory->members_held_until_us &&
        directory->members_held_until_us <= now_us(s->identity))
        log_warn("identity.directory_shrank", "domain=%s why=\"%s\"", s->domain,
                 "the grace period ended, so the memberships that are still missing are removed");
    arena_init(&s->arena, EXTERNAL_ARENA_BYTES);
    begin_batch(s);
    int rc = store_kind(s, MODEL_USER, json_object_get(s->snapshot, "users"), put_user);
    if (rc == 0)
        rc = store_kind(s, MODEL_GROUP, json_object_get(s->snapshot, "groups"), put_group);
    if (rc == 0)
        rc = store_kind(s, MODEL_MEMBER, json_object_get(s->snapshot, "members"), put_member);
    arena_done(&s->arena);
    if (rc == 0)
        counter_inc(identity_directory_syncs);
    return rc ? rc : end_turn(s, began_us, NULL);
}

int directory_apply(struct identity *identity, const char *domain, uint64_t revision, json_t *snapshot,
                    int64_t began_us)
{
    struct sync s = {identity, domain, revision, .snapshot = snapshot, .confirmed = true};

    return store_snapshot(&s, began_us);
}

/* --- Turns. --- */

WAITS static int take_turn(struct identity *identity, const struct mirror_record *record, bool confirmed,
                           struct arena *arena, struct error *err)
{
    Rs__IdentityDirectory *directory = record_copy(arena, record->message);
    int64_t began_us = now_us(identity);
    struct txn txn;

    if (!directory)
        return error_set(err, -ENOMEM, "no memory");
    directory->next_us = began_us + (int64_t)TURN_S * US_PER_S;
    txn_begin(&txn, &identity->model, arena);
    txn_replace(&txn, record, &directory->base);
    if (txn_commit(&txn) != 0 || !(record = mirror_get(&identity->model, MODEL_DIRECTORY, directory->id)) ||
        MIRROR_MESSAGE(record, Rs__IdentityDirectory)->next_us != directory->next_us)
        return error_set(err, -E_CONDITION, "another reading began meanwhile; run the command again");
    struct sync s = {identity, directory->id, record->mod_revision, .confirmed = confirmed};
    const char *password = external_unseal(identity, directory->id, directory->bind_password, arena);
    json_t *known = known_entries(identity, directory->id);
    int rc = directory_fetch(identity, directory, password, known, &s.snapshot, err);
    if (rc == 0 && (rc = store_snapshot(&s, began_us)) != 0)
        error_set(err, rc, "its users could not be stored: %s", error_text(rc));
    json_decref(known);
    json_decref(s.snapshot);
    if (rc == 0 || task_cancelled())
        return rc;
    counter_inc(identity_directory_failures);
    if (strcmp(directory->error, err->text) != 0)
        log_warn("identity.directory_down", "domain=%s why=\"%s\"", directory->id, err->text);
    end_turn(&s, began_us, err->text);
    return rc;
}

int directory_confirm(struct identity *identity, const char *domain, struct error *err)
{
    struct arena arena;
    int rc = -E_CONDITION;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    for (int tries = 0; rc == -E_CONDITION && tries < TXN_TRIES_MAX; tries++) {
        const struct mirror_record *record = mirror_get(&identity->model, MODEL_DIRECTORY, domain);

        arena_reset(&arena);
        rc = record ? take_turn(identity, record, true, &arena, err)
                    : error_set(err, -ENOENT, "the directory was removed");
    }
    arena_done(&arena);
    return rc;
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
    take_turn(identity, due, false, &arena, &(struct error){0});
    arena_done(&arena);
}
