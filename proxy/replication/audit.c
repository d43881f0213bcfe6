/* Begins comparisons of replicas with their sources, on demand and regularly; see look.h and compare.h. */
#include <stdio.h>
#include <stdlib.h>

#include "base/json.h"
#include "base/log.h"
#include "identity/identity.h"
#include "proxy/replication/compare.h"
#include "proxy/replication/look.h"
#include "proxy/target/claim.h"
#include "proxy/target/state.h"

enum {
    AUDIT_DAYS = 21, /* Leaves nine days to finish within 30. */
    PAGE_MS = 1000,  /* Between the pages of all slow comparisons at one target. */
    AHEAD_S = 86400, /* A turn that is further off was given before the clocks were set back. */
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

int replication_resync(const struct replicator *replicator, const struct container *container,
                       struct error *err)
{
    const Rs__ReplicationRule *destinations[REPLICATION_DESTINATIONS_MAX];
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const Rs__ReplicationRules *rules = replication_rules(container, &arena);
    uint32_t count = rules ? replication_destinations(rules, NULL, destinations) : 0;
    int rc = count ? 0 : error_set(err, -ENOENT, "the bucket has no enabled replication rule");
    for (uint32_t i = 0; rc == 0 && i < count; i++)
        rc = compare_queue(replicator_options(replicator), destinations[i]->target, container->account,
                           container->name, SLICE_NONE, NULL, err);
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
    if (rules && replication_destinations(rules, target->name, destinations))
        rc = compare_queue(target->options, target->name, account, name, SLICE_NONE, target, err);
    arena_done(&arena);
    container_unref(container);
    return rc;
}

WAITS static int audit_project(struct look_target *target, const char *project, struct error *err)
{
    char account[ACCOUNT_NAME_MAX], after[CONTAINER_NAME_MAX];
    struct row_range range = {.limit = CONTAINERS_PAGE};
    struct arena arena;
    int rc = 0;

    snprintf(account, sizeof account, "AUTH_%s", project);
    arena_init(&arena, PAGE_ARENA);
    for (bool more = true; more && rc == 0; arena_reset(&arena)) {
        struct container_item *items;
        uint32_t count = 0;

        rc = account_list(target->options->objects, slice_str(account), &range, deadline_of(target), &arena,
                          &items, &count, &more, err);
        for (uint32_t i = 0; rc == 0 && i < count; i++) {
            rc = audit_container(target, slice_str(account), items[i].name, err);
            slice_put((uint8_t *)after, items[i].name);
            range.after = slice_of(after, items[i].name.size);
        }
        more = more && count > 0;
    }
    arena_done(&arena);
    return rc;
}

static void add_project(void *projects, const struct identity_project *project)
{
    json_array_append_new(projects, json_string(project->id));
}

static bool set_compared(Rs__TargetState *state, const void *now_us)
{
    state->compared_at = *(const int64_t *)now_us;
    return true;
}

int replication_audit(struct look_target *target)
{
    const struct replicator_options *options = target->options;
    const Rs__Target *record = target_find(options->targets, target->name);
    int64_t now_us = (int64_t)event_now_us(options->queues);
    int64_t age_us = llabs(now_us - target_state(options->targets, target->name)->compared_at);
    struct error err = {0};

    if (!record || record->realm[0] || age_us < (int64_t)AUDIT_DAYS * 86400 * (int64_t)US_PER_S)
        return 0;
    json_t *projects = json_array();
    int rc = projects ? target_release_claims(options->targets, is_gone, options->identity) : -ENOMEM;
    identity_each_project(options->identity, add_project, projects);
    for (size_t i = 0; rc == 0 && i < json_array_size(projects); i++) {
        const char *project = json_string_value(json_array_get(projects, i));

        if (target_authorize(options->targets, target->name, project, NULL) == 0)
            rc = audit_project(target, project, &err);
    }
    json_decref(projects);
    if (rc == 0)
        rc = target_state_change(options->targets, target->name, set_compared, &now_us);
    if (rc && rc != -ECANCELED)
        log_warn("replication.not_compared", "target=%s error=%s why=\"%s\"", target->name, error_name(rc),
                 err.text);
    return rc;
}
