/* identity/directory_sync.c - keeps a domain's shadow users and groups equal to its directory's.
 *
 * Any proxy may read a directory when it is due. It claims the turn by a change of the directory's record, and all
 * that it stores depends on that revision, so an older reading never overwrites a newer one.
 *
 * Rights go at once only on the directory's word about that entry. A user whom a reading merely lacks is held: it keeps its
 * name, groups and tokens, and runs out at the end of the grace period that it had. So does each membership that is in doubt,
 * which then gives nothing, but still binds its user to the group's Denys.
 *
 * A spare server may lag. So a provisional reading changes only known users and removes none, and a contested user stays as it is. */
#include <assert.h>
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
    LAPSED_MAX = 16, /* Enough to tell whether the directory was repaired. */
    US_PER_S = 1000000
};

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
    bool confirmed; /* The operator says that what is missing is gone. */
    bool provisional;
    json_t *dns; /* Of the listed entries of the kind at hand; NULL until one is missing. */
    bool newly_lapsed;
    int64_t grace_ends_us;   /* Of the reading before. */
    json_t *doubted;         /* By "USER/GROUP": memberships that are newly missing, and to be held. */
    json_t *in_use;          /* By ID: the missing groups that still have a held or lapsed member. */
    json_t *lapsed;          /* For the directory's 'lapsed_members'. */
    int64_t members_held_us; /* The earliest end of a membership's hold. 0: none is held. */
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
    return s->confirmed || (!s->provisional && json_object_get(json_object_get(s->snapshot, "gone"), id));
}

static bool is_listed(const struct sync *s, const char *kind, const char *id)
{
    return json_object_get(json_object_get(s->snapshot, kind), id);
}

static bool is_enabled(const struct sync *s, const char *user_id)
{
    return json_is_true(
        json_object_get(json_object_get(json_object_get(s->snapshot, "users"), user_id), "enabled"));
}

/* Until when a missing membership of a listed user stays; 0: it is not in doubt. */
static int64_t held_until(const struct sync *s, const struct mirror_record *record)
{
    const Rs__IdentityMember *member = MIRROR_MESSAGE(record, Rs__IdentityMember);

    if (s->confirmed || !is_enabled(s, member->user_id))
        return 0;
    if (member->held_until_us)
        return member->held_until_us;
    return json_object_get(s->doubted, strchr(record->key, '/') + 1) ? s->grace_ends_us : 0;
}

/* Has a new entry taken the DN of a missing one, as after an import? Then the name is the new one's. */
static bool is_replaced(struct sync *s, const char *kind, const char *dn)
{
    json_t *entries = json_object_get(s->snapshot, kind);

    if (!s->dns) {
        s->dns = json_object();
        for (void *at = json_object_iter(entries); at; at = json_object_iter_next(entries, at))
            json_object_set_new(s->dns, json_text_of(json_object_iter_value(at), "dn"), json_true());
    }
    return !s->provisional && json_object_get(s->dns, dn);
}

static void hold_user(struct sync *s, const Rs__IdentityUser *old)
{
    Rs__IdentityUser user = *old;

    if (!old->valid_until_us)
        user.valid_until_us = s->grace_ends_us;
    else if (old->valid_until_us <= now_us(s->identity))
        user.directory_disabled = true; /* The API then shows the user as disabled. */
    if (strcmp(old->name, old->id) != 0 && is_replaced(s, "users", old->directory_dn)) {
        user.name = (char *)external_rename(&s->txn, "user", s->domain, old->id, old->name, old->id);
        user.tokens_after_us =
            check_revoke_time(s->identity, old); /* Its sessions would escape Denys by name. */
    }
    if (user.name != old->name || user.valid_until_us != old->valid_until_us ||
        user.directory_disabled != old->directory_disabled)
        txn_set(&s->txn, MODEL_USER, user.id, &user.base);
}

/* 'entry' NULL: the directory no longer lists it. It stays, with its roles, in case a filter was wrong. */
static void put_user(struct sync *s, const char *id, const json_t *entry)
{
    const Rs__IdentityUser *old = model_user(&s->identity->model, id);
    Rs__IdentityUser user = old ? *old : (Rs__IdentityUser)RS__IDENTITY_USER__INIT;
    const char *name = entry ? json_text_of(entry, "name") : id;

    assert(old || entry);
    if ((!old && s->provisional) ||
        (!s->confirmed && json_object_get(json_object_get(s->snapshot, "contested"), id)))
        return;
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
    if (old && user.directory_disabled && (!old->directory_disabled || old->valid_until_us || !entry))
        user.tokens_after_us = check_revoke_time(s->identity, old); /* directory_reclaim() counts from it. */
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

    /* Policies find a group by its name and DN, so without them its members would escape its Denys. */
    if (entry || !json_object_get(s->in_use, id))
        group.directory_dn = (char *)json_text_of(entry, "dn");
    else if (!is_replaced(s, "groups", group.directory_dn))
        return;
    group.name = (char *)external_rename(&s->txn, "group", s->domain, id, old ? old->name : NULL, name);
    if (old && group.name == old->name && strcmp(group.directory_dn, old->directory_dn) == 0)
        return;
    group.id = (char *)id;
    group.domain_id = (char *)s->domain;
    group.from_directory = true;
    txn_set(&s->txn, MODEL_GROUP, id, &group.base);
}

static void hold_member(struct sync *s, const char *pair, const struct mirror_record *record,
                        int64_t until_us)
{
    Rs__IdentityMember member = *MIRROR_MESSAGE(record, Rs__IdentityMember);

    if (!s->members_held_us || until_us < s->members_held_us)
        s->members_held_us = until_us;
    if (member.held_until_us)
        return;
    member.held_until_us = until_us;
    txn_put(&s->txn, &member.base, "member/%s", pair);
}

/* Health goes on reporting it, until it is back or the loss is confirmed. */
static void lapse_member(struct sync *s, const char *pair, const struct mirror_record *record,
                         int64_t until_us)
{
    Rs__IdentityMember member = *MIRROR_MESSAGE(record, Rs__IdentityMember);

    if (json_array_size(s->lapsed) < LAPSED_MAX)
        json_array_append_new(s->lapsed, json_string(pair));
    if (directory_member_lapsed(record))
        return;
    s->newly_lapsed = true;
    member.group_id = "";
    member.held_until_us = until_us;
    txn_put(&s->txn, &member.base, "member/%s", pair);
}

static void put_member(struct sync *s, const char *pair, const json_t *entry)
{
    const struct mirror_record *old = mirror_get(&s->identity->model, MODEL_MEMBER, pair);
    char user[IDENTITY_ID_MAX];

    snprintf(user, sizeof user, "%.*s", (int)strcspn(pair, "/"), pair);
    if (entry) {
        if (!old || MIRROR_MESSAGE(old, Rs__IdentityMember)->held_until_us)
            external_put_member(&s->txn, user, strchr(pair, '/') + 1);
        return;
    }
    const Rs__IdentityUser *shadow = model_user(&s->identity->model, user);
    if (shadow && shadow->valid_until_us)
        return;
    int64_t until_us = held_until(s, old);
    if (!until_us)
        txn_drop(&s->txn, CONTROL_DELETE, "member/%s", pair);
    else if (until_us > now_us(s->identity) && !directory_member_lapsed(old))
        hold_member(s, pair, old, until_us);
    else
        lapse_member(s, pair, old, until_us);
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

    json_decref(s->dns);
    s->dns = NULL;
    for (void *at = json_object_iter(entries); at && rc == 0; at = json_object_iter_next(entries, at)) {
        put(s, json_object_iter_key(at), json_object_iter_value(at));
        rc = next_record(s);
    }
    return rc ? rc : flush(s);
}

/* The users and groups that the last reading listed or that are held, and the users whose rights it took, for directory_read(). */
static json_t *known_entries(struct identity *identity, const char *domain)
{
    const struct sync s = {.identity = identity, .domain = domain};
    json_t *users = json_object(), *groups = json_object(), *revoked = json_object();

    for (const struct mirror_record *r = identity->model.first[MODEL_USER]; r; r = r->after) {
        const Rs__IdentityUser *user = MIRROR_MESSAGE(r, Rs__IdentityUser);

        if (!is_shadow(&s, r))
            continue;
        if (!user->directory_disabled || user->valid_until_us)
            json_object_set_new(users, user->id, json_string(user->directory_dn));
        else
            json_object_set_new(revoked, user->id, json_integer(user->tokens_after_us / US_PER_S));
    }
    for (const struct mirror_record *r = identity->model.first[MODEL_GROUP]; r; r = r->after) {
        const Rs__IdentityGroup *group = MIRROR_MESSAGE(r, Rs__IdentityGroup);

        if (is_shadow(&s, r) && group->directory_dn[0])
            json_object_set_new(groups, group->id, json_string(group->directory_dn));
    }
    return json_pack("{s:o, s:o, s:o}", "users", users, "groups", groups, "revoked", revoked);
}

/* --- Memberships in doubt. --- */

/* What enabled, listed users lose for the first time in this reading. */
struct losses {
    json_t *pairs;    /* By "USER/GROUP": {"user", "group"}. */
    json_t *of_group; /* By ID: how many members it loses. */
    json_t *cut_off;  /* By ID: users who lose a hidden group, and with it perhaps the groups around it. */
    json_t *having;   /* By ID: users who had any group. */
};

static int count_loss(const struct sync *s, struct losses *l, const struct mirror_record *record)
{
    const Rs__IdentityMember *member = MIRROR_MESSAGE(record, Rs__IdentityMember);
    const Rs__IdentityGroup *group = model_group(&s->identity->model, member->group_id);
    const char *pair = strchr(record->key, '/') + 1;

    if (json_object_set_new(l->having, member->user_id, json_true()) != 0)
        return -ENOMEM;
    if (!group || member->held_until_us || is_listed(s, "members", pair))
        return 0;
    if (!is_listed(s, "groups", group->id)) {
        if (directory_group_left(group))
            return 0; /* It was given up while this user was locked out. */
        if (!is_gone(s, group->id) && json_object_set_new(l->cut_off, member->user_id, json_true()) != 0)
            return -ENOMEM;
    }
    json_int_t lost = json_integer_value(json_object_get(l->of_group, group->id)) + 1;
    if (json_object_set_new(l->of_group, group->id, json_integer(lost)) != 0 ||
        json_object_set_new(l->pairs, pair,
                            json_pack("{s:s, s:s}", "user", member->user_id, "group", group->id)) != 0)
        return -ENOMEM;
    return 0;
}

static bool is_suspect(const struct losses *l, const json_t *loss)
{
    json_int_t of_group = json_integer_value(json_object_get(l->of_group, json_text_of(loss, "group")));

    return json_object_get(l->cut_off, json_text_of(loss, "user")) ||
           directory_lost_many((size_t)of_group, json_object_size(l->having));
}

/* Losses that are not suspect by themselves are in doubt only if many users have one. */
static int choose_doubted(struct sync *s, const struct losses *l)
{
    json_t *others = json_object();
    int rc = others ? 0 : -ENOMEM;

    for (void *at = json_object_iter(l->pairs); at && rc == 0; at = json_object_iter_next(l->pairs, at))
        if (!is_suspect(l, json_object_iter_value(at)))
            rc = json_object_set_new(others, json_text_of(json_object_iter_value(at), "user"), json_true());
    bool many = directory_lost_many(json_object_size(others), json_object_size(l->having));
    for (void *at = json_object_iter(l->pairs); at && rc == 0; at = json_object_iter_next(l->pairs, at))
        if (many || is_suspect(l, json_object_iter_value(at)))
            rc = json_object_set_new(s->doubted, json_object_iter_key(at), json_true());
    json_decref(others);
    return rc ? -ENOMEM : 0;
}

static int find_doubted(struct sync *s)
{
    struct losses l = {json_object(), json_object(), json_object(), json_object()};
    int rc = 0;

    for (const struct mirror_record *r = s->identity->model.first[MODEL_MEMBER]; r && rc == 0; r = r->after)
        if (is_shadow(s, r) && is_enabled(s, MIRROR_MESSAGE(r, Rs__IdentityMember)->user_id))
            rc = count_loss(s, &l, r);
    if (rc == 0)
        rc = choose_doubted(s, &l);
    json_decref(l.pairs);
    json_decref(l.of_group);
    json_decref(l.cut_off);
    json_decref(l.having);
    return rc;
}

/* After the users are stored. */
static int find_groups_in_use(struct sync *s)
{
    for (const struct mirror_record *r = s->identity->model.first[MODEL_MEMBER]; r; r = r->after) {
        const Rs__IdentityUser *user =
            model_user(&s->identity->model, MIRROR_MESSAGE(r, Rs__IdentityMember)->user_id);

        if (!user || !is_shadow(s, r) || is_listed(s, "groups", directory_member_group(r)))
            continue;
        if ((user->valid_until_us || held_until(s, r)) &&
            json_object_set_new(s->in_use, directory_member_group(r), json_true()) != 0)
            return -ENOMEM;
    }
    return 0;
}

/* --- A whole snapshot. --- */

/* Ends the turn. 'error' NULL: the reading that began then is stored. */
WAITS static int end_turn(const struct sync *s, int64_t began_us, const char *error)
{
    struct identity *identity = s->identity;
    const struct mirror_record *record = mirror_get(&identity->model, MODEL_DIRECTORY, s->domain);
    char *lapsed[LAPSED_MAX];
    struct arena arena;
    struct txn txn;

    if (!record || record->mod_revision != s->revision)
        return -E_CONDITION;
    Rs__IdentityDirectory directory = *MIRROR_MESSAGE(record, Rs__IdentityDirectory);
    int64_t pause_s = error && directory.interval_s > RETRY_S ? RETRY_S : directory.interval_s;
    directory.next_us = now_us(identity) + pause_s * US_PER_S;
    if (!error)
        directory.synced_us = began_us;
    if (!error && !s->provisional) {
        directory.members_held_until_us = s->members_held_us;
        directory.lapsed_members = lapsed;
        directory.n_lapsed_members = 0;
        for (size_t i = 0; i < json_array_size(s->lapsed) && i < LAPSED_MAX; i++)
            lapsed[directory.n_lapsed_members++] = (char *)json_string_value(json_array_get(s->lapsed, i));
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

WAITS static int store_groups(struct sync *s)
{
    int rc = find_groups_in_use(s);

    if (rc == 0)
        rc = store_kind(s, MODEL_GROUP, json_object_get(s->snapshot, "groups"), put_group);
    return rc ? rc : store_kind(s, MODEL_MEMBER, json_object_get(s->snapshot, "members"), put_member);
}

WAITS static int store_records(struct sync *s)
{
    int rc = find_doubted(s);

    arena_init(&s->arena, EXTERNAL_ARENA_BYTES);
    begin_batch(s);
    if (rc == 0)
        rc = store_kind(s, MODEL_USER, json_object_get(s->snapshot, "users"), put_user);
    if (rc == 0 && !s->provisional)
        rc = store_groups(s);
    arena_done(&s->arena);
    return rc;
}

WAITS static int store_snapshot(struct sync *s, int64_t began_us)
{
    const Rs__IdentityDirectory *directory = model_directory(s->identity, s->domain);

    if (!directory)
        return -E_CONDITION;
    s->grace_ends_us = directory->synced_us + (int64_t)directory->grace_s * US_PER_S;
    s->doubted = json_object();
    s->in_use = json_object();
    s->lapsed = json_array();
    s->provisional = !s->confirmed && json_is_true(json_object_get(s->snapshot, "provisional"));
    int rc = store_records(s);
    if (s->newly_lapsed)
        log_warn("identity.directory_shrank", "domain=%s why=\"%s\"", s->domain,
                 "the grace period ended, so the memberships that are still missing are removed");
    if (rc == 0) {
        counter_inc(identity_directory_syncs);
        rc = end_turn(s, began_us, NULL);
    }
    json_decref(s->doubted);
    json_decref(s->in_use);
    json_decref(s->lapsed);
    return rc;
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
    if (rc == 0)
        directory_reclaim(identity, directory->id);
    if (rc == 0 || task_cancelled())
        return rc;
    counter_inc(identity_directory_failures);
    if (strcmp(directory->error, err->text) != 0)
        log_warn("identity.directory_down", "domain=%s why=\"%s\"", directory->id, err->text);
    end_turn(&s, began_us, err->text);
    return rc;
}

WAITS static int try_confirm(struct identity *identity, const char *domain, struct arena *arena,
                             struct error *err)
{
    const struct mirror_record *record = mirror_get(&identity->model, MODEL_DIRECTORY, domain);

    return record ? take_turn(identity, record, true, arena, err)
                  : error_set(err, -ENOENT, "the directory was removed");
}

int directory_confirm(struct identity *identity, const char *domain, struct error *err)
{
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = txn_retry_in(&arena, try_confirm(identity, domain, &arena, err));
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
