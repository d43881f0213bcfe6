/* Begins comparisons of replicas with their sources, on demand and regularly; see look.h and replicator.h. */
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/json.h"
#include "base/log.h"
#include "identity/identity.h"
#include "proxy/replication/replicator.h"
#include "proxy/replication/look.h"
#include "proxy/backup/target/target.h"
#include "proxy/backup/target/state.h"

enum {
    AUDIT_DAYS = 21, /* Unless the target has a period. */
    GRACE_DAYS = 9,
    PAGE_MS = 1000,   /* Between the pages of all slow comparisons at one target. */
    AHEAD_S = 86400,  /* A turn that is further off was given before the clocks were set back. */
    WALKING_S = 3600, /* Since the last page, while a slow comparison counts as under way. */
    DENIED_MAX = 256,
    CONTAINERS_PAGE = 500,
    PAGE_ARENA = 32 * 1024 * 1024
};

int compare_queue(const struct replicator_options *options, const char *target, struct slice account,
                  struct slice container, struct slice after, struct look_target *slow, struct error *err)
{
    struct env *env = options->queues->env;
    Rs__Event event = RS__EVENT__INIT;

    event.type = REPLICATE_CONTAINER;
    event.time_us = event_now_us(options->queues);
    event.account = pb_data(account);
    event.bucket = pb_data(container);
    event.key = pb_data(after);
    event.rule = pb_data(slow ? SLICE(COMPARE_SLOWLY) : SLICE(COMPARE_NOW));
    if (slow) {
        uint64_t turn_us = slow->page_us + PAGE_MS * (US_PER_S / 1000);
        if (turn_us > event.time_us && turn_us < event.time_us + AHEAD_S * US_PER_S)
            event.time_us = turn_us;
        slow->page_us = event.time_us;
    }
    struct event_key key = event_key_at(event.time_us, env_random64(env));
    return event_queue_put(options->queues, replication_queue_of(target).name, &key, &event,
                           env_now(env) + LOOK_STEP_MS * NS_PER_MS, err);
}

/* --- What health is told --- */

static int64_t days_between(int64_t from_us, int64_t to_us)
{
    return llabs(to_us - from_us) / (86400 * (int64_t)US_PER_S);
}

static int64_t period_days_of(const Rs__Target *target)
{
    return target && target->verify_days ? target->verify_days : AUDIT_DAYS;
}

static bool set_gap(Rs__TargetState *state, const void *why)
{
    bool changed = strcmp(state->uncompared, why) != 0;

    state->uncompared = (char *)why;
    return changed;
}

static bool clear_gaps(Rs__TargetState *state, const void *unused)
{
    bool changed = state->uncompared[0] || state->n_denied;

    (void)unused;
    state->uncompared = "";
    state->n_denied = 0;
    return changed;
}

struct denial {
    uint64_t bucket;
    bool denied;
    uint64_t *room; /* For DENIED_MAX. */
};

static bool set_denied(Rs__TargetState *state, const void *arg)
{
    const struct denial *denial = arg;
    bool listed = false;
    size_t count = 0;

    for (size_t i = 0; i < state->n_denied && i < DENIED_MAX; i++) {
        listed |= state->denied[i] == denial->bucket;
        if (state->denied[i] != denial->bucket)
            denial->room[count++] = state->denied[i];
    }
    if (listed == denial->denied || count == DENIED_MAX)
        return false;
    if (denial->denied) {
        denial->room[count] = count == DENIED_MAX - 1 ? 0 : denial->bucket;
        count++;
    }
    state->denied = denial->room;
    state->n_denied = count;
    return true;
}

WAITS static int note_denial(struct targets *targets, const char *target, const struct container *container,
                             bool denied)
{
    uint64_t room[DENIED_MAX], account = XXH3_64bits(container->account.data, container->account.size);
    const struct denial denial = {
        XXH3_64bits_withSeed(container->name.data, container->name.size, account) | 1, denied, room};

    return target_state_change(targets, target, set_denied, &denial);
}

void compare_note_denial(const struct look *look)
{
    /* If this fails, the next version notes it. */
    (void)note_denial(look->target->options->targets, look->target->name, look->container, true);
}

WAITS static void note_if_slow(const struct look_target *target, int64_t began_us)
{
    int64_t now_us = (int64_t)event_now_us(target->options->queues);
    int64_t days =
        period_days_of(target_find(target->options->targets, target->name)) * GRACE_DAYS / AUDIT_DAYS;
    char why[64];

    days = days > GRACE_DAYS ? days : GRACE_DAYS;
    snprintf(why, sizeof why, "the comparison has taken more than %d days", (int)days);
    /* If this fails, the next page or try notes it. */
    if (began_us && days_between(began_us, now_us) >= days)
        (void)target_state_change(target->options->targets, target->name, set_gap, why);
}

void compare_check_pace(const struct look_target *target)
{
    if (target->audit_us == 0)
        note_if_slow(target, target_state(target->options->targets, target->name)->compared_at);
}

/* Takes 'cause'. */
static void add_trouble(json_t *troubles, const char *target, json_t *cause)
{
    json_array_append_new(troubles, json_pack("{s:s, s:s, s:o}", "subject_kind", "target", "subject_id",
                                              target, "cause", cause));
}

json_t *replication_overdue(const struct replicator *replicator)
{
    if (!replicator)
        return NULL;
    const struct replicator_options *options = replicator_options(replicator);
    int64_t now_us = (int64_t)event_now_us(options->queues);
    json_t *causes = json_array();

    for (const Rs__Target *t = target_next(options->targets, NULL); t;
         t = target_next(options->targets, t->name)) {
        const Rs__TargetState *state = target_state(options->targets, t->name);
        int64_t days = state->compared_at ? days_between(state->compared_at, now_us) : 0;

        if (days >= period_days_of(t) + GRACE_DAYS)
            add_trouble(
                causes, t->name,
                json_sprintf("the replicas at target %s were last compared with their sources %lld days ago",
                             t->name, (long long)days));
        else if (state->uncompared[0] || state->n_denied)
            add_trouble(
                causes, t->name,
                json_sprintf("not all replicas at target %s were compared with their sources: %s", t->name,
                             state->n_denied ? "its key lacks s3:GetObjectVersion on a destination bucket"
                                             : state->uncompared));
    }
    return causes;
}

/* --- On demand --- */

WAITS static int resync_target(const struct replicator_options *options, const char *target,
                               const struct container *container, struct error *err)
{
    /* A cause that is still there is noted again. */
    int rc = note_denial(options->targets, target, container, false);

    return rc ? rc
              : compare_queue(options, target, container->account, container->name, SLICE_NONE, NULL, err);
}

int replication_resync(const struct replicator *replicator, const struct container *container,
                       struct error *err)
{
    const Rs__ReplicationRule *destinations[REPLICATION_DESTINATIONS_MAX];
    struct sync_to to;
    struct arena arena;

    if (sync_to_parse(container_document(container, SYNC_TO_DOCUMENT), &to))
        return resync_target(replicator_options(replicator), to.target, container, err);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const Rs__ReplicationRules *rules = replication_rules(container, &arena);
    uint32_t count = rules ? replication_destinations(rules, NULL, destinations) : 0;
    int rc =
        count ? 0
              : error_set(err, -ENOENT, "the bucket has no enabled replication rule, and no container sync");
    for (uint32_t i = 0; rc == 0 && i < count; i++)
        rc = resync_target(replicator_options(replicator), destinations[i]->target, container, err);
    arena_done(&arena);
    return rc;
}

static bool is_gone(void *identity, const char *project)
{
    struct identity_project found;

    return identity_project(identity, slice_str(project), &found) == -ENOENT;
}

int replication_release_claims(const struct replicator *replicator)
{
    const struct replicator_options *options = replicator_options(replicator);

    return target_release_claims(options->targets, is_gone, options->identity);
}

/* --- Regularly --- */

static int64_t deadline_of(const struct look_target *target)
{
    return env_now(target->options->queues->env) + LOOK_STEP_MS * NS_PER_MS;
}

static bool syncs_to(const struct container *container, const char *target)
{
    struct sync_to to;

    return sync_to_parse(container_document(container, SYNC_TO_DOCUMENT), &to) &&
           strcmp(to.target, target) == 0;
}

WAITS static int audit_container(struct look_target *target, struct slice account, struct slice name,
                                 struct error *err)
{
    const Rs__ReplicationRule *destinations[REPLICATION_DESTINATIONS_MAX];
    struct container *container;
    struct arena arena;
    int rc =
        container_open(target->options->objects, account, name, true, deadline_of(target), &container, err);

    if (rc)
        return rc == -ENOENT ? 0 : rc;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const Rs__ReplicationRules *rules = replication_rules(container, &arena);
    if ((rules && replication_destinations(rules, target->name, destinations)) ||
        syncs_to(container, target->name))
        rc = compare_queue(target->options, target->name, account, name, SLICE_NONE, target, err);
    arena_done(&arena);
    container_unref(container);
    return rc;
}

static void tell_failure(const struct look_target *target, struct slice account, int rc,
                         const struct error *err)
{
    if (rc != -ECANCELED)
        log_warn("replication.not_compared", "target=%s account=%.*s error=%s why=\"%s\"", target->name,
                 SLICE_ARG(account), error_name(rc), err->text);
}

/* A bucket that fails is left for the next try, and holds up no other. */
WAITS static int audit_or_defer(struct look_target *target, const char *account, struct slice name)
{
    char path[ACCOUNT_NAME_MAX + 1 + CONTAINER_NAME_MAX];
    struct error err = {0};
    int rc = audit_container(target, slice_str(account), name, &err);

    if (rc == 0 || rc == -ECANCELED)
        return rc;
    snprintf(path, sizeof path, "%s/%.*s", account, SLICE_ARG(name));
    tell_failure(target, slice_str(account), rc, &err);
    return json_object_set_new_nocheck(target->unaudited, path, json_string("")) == 0 ? 0 : -ENOMEM;
}

/* 'after' is the JSON string with the last bucket that was dealt with. */
WAITS static int audit_account(struct look_target *target, const char *account, json_t *after,
                               struct error *err)
{
    struct row_range range = {.limit = CONTAINERS_PAGE};
    struct arena arena;
    int rc = 0;

    arena_init(&arena, PAGE_ARENA);
    for (bool more = true; more && rc == 0; arena_reset(&arena)) {
        struct container_item *items;
        uint32_t count = 0;

        range.after = json_string_length(after) ? slice_str(json_string_value(after)) : SLICE_NONE;
        rc = account_list(target->options->objects, slice_str(account), &range, deadline_of(target), &arena,
                          &items, &count, &more, err);
        for (uint32_t i = 0; rc == 0 && i < count; i++) {
            rc = audit_or_defer(target, account, items[i].name);
            if (rc == 0 &&
                json_string_setn_nocheck(after, (const char *)items[i].name.data, items[i].name.size))
                rc = -ENOMEM;
        }
        more = more && count > 0;
    }
    arena_done(&arena);
    return rc;
}

/* Tries each entry of target->unaudited once, and removes those that succeed. */
WAITS static void audit_rest(struct look_target *target)
{
    json_t *round = json_copy(target->unaudited);

    for (void *at = json_object_iter(round); at && !task_cancelled(); at = json_object_iter_next(round, at)) {
        const char *path = json_object_iter_key(at);
        struct slice bucket = slice_str(path), account = slice_cut(&bucket, '/');
        struct error err = {0};
        int rc = bucket.size ? audit_container(target, account, bucket, &err)
                             : audit_account(target, path, json_object_iter_value(at), &err);

        if (rc)
            tell_failure(target, account, rc, &err);
        else
            json_object_del(target->unaudited, path);
    }
    json_decref(round);
}

struct beginning {
    struct look_target *target;
    bool failed;
};

static void add_project(void *arg, const struct identity_project *project)
{
    struct beginning *b = arg;
    char account[ACCOUNT_NAME_MAX];

    snprintf(account, sizeof account, "AUTH_%s", project->id);
    if (target_authorize(b->target->options->targets, b->target->name, project->id, NULL) == 0)
        b->failed |= json_object_set_new(b->target->unaudited, account, json_string("")) != 0;
}

WAITS static int begin_audit(struct look_target *target, int64_t now_us)
{
    const struct replicator_options *options = target->options;
    struct beginning b = {.target = target};
    int rc = target_release_claims(options->targets, is_gone, options->identity);

    if (rc == 0)
        rc = target_state_change(options->targets, target->name, clear_gaps, NULL);
    if (rc)
        return rc;
    json_decref(target->unaudited);
    target->unaudited = json_object();
    identity_each_project(options->identity, add_project, &b);
    if (b.failed || target->unaudited == NULL)
        return -ENOMEM;
    target->audit_us = now_us;
    return 0;
}

static bool set_compared(Rs__TargetState *state, const void *now_us)
{
    state->compared_at = *(const int64_t *)now_us;
    return true;
}

static bool is_recent(const Rs__Target *target, int64_t time_us, int64_t now_us)
{
    return days_between(time_us, now_us) < period_days_of(target);
}

/* The audit is recorded only when every bucket has its walk, so one that a restart cuts short is made again. */
int replication_audit(struct look_target *target)
{
    const struct replicator_options *options = target->options;
    const Rs__Target *record = target_find(options->targets, target->name);
    int64_t now_us = (int64_t)event_now_us(options->queues);

    if (!record || is_recent(record, target_state(options->targets, target->name)->compared_at, now_us))
        return 0;
    /* A period that is shorter than a comparison must not pile up walks. */
    if (period_days_of(record) < AUDIT_DAYS && target->audit_us == 0 &&
        llabs(now_us - (int64_t)target->page_us) < WALKING_S * (int64_t)US_PER_S)
        return 0;
    int rc = is_recent(record, target->audit_us, now_us) ? 0 : begin_audit(target, now_us);
    if (rc == 0) {
        audit_rest(target);
        if (json_object_size(target->unaudited)) {
            note_if_slow(target, target->audit_us);
            return -EAGAIN;
        }
        rc = target_state_change(options->targets, target->name, set_compared, &target->audit_us);
    }
    if (rc)
        tell_failure(target, SLICE(""), rc, &(struct error){0});
    else
        target->audit_us = 0;
    return rc;
}
