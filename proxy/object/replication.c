/* What changes of objects owe to other clusters; see replication.h. */
#include "proxy/object/replication.h"

#include <assert.h>
#include <ctype.h>
#include <stdio.h>
#include <xxhash.h>

#include "base/bytes.h"
#include "base/hex.h"
#include "proxy/object/brought_back.h"
#include "proxy/object/service.h"

#define US_PER_S UINT64_C(1000000)

enum {
    STEP_MS = 10000,
    LATE_WRITE_S = 60, /* How long after its deadline a write may still land. */
    DELETIONS_PAGE = 1 /* Such a queue has only tombstones, which a page passes by the hundred. */
};

struct replication_queue replication_queue_of(const char *target)
{
    struct replication_queue queue;

    snprintf(queue.name, sizeof queue.name, REPLICATION_QUEUES "%.*s", REPLICATION_TARGET_MAX, target);
    return queue;
}

/* --- Rules --- */

Rs__ReplicationRules *replication_rules(const struct container *container, struct arena *arena)
{
    return RECORD_UNPACK(arena, rs__replication_rules, container_document(container, REPLICATION_DOCUMENT));
}

uint64_t replication_hash(const char *target, const char *bucket)
{
    return XXH3_64bits_withSeed(bucket, strlen(bucket), XXH3_64bits(target, strlen(target)));
}

static bool same_destination(const Rs__ReplicationRule *a, const Rs__ReplicationRule *b)
{
    return strcmp(a->target, b->target) == 0 && strcmp(a->bucket, b->bucket) == 0;
}

static bool has_item(Rs__MetaItem *const *items, size_t count, const Rs__MetaItem *item)
{
    for (size_t i = 0; i < count; i++)
        if (slice_equal(pb_slice(items[i]->name), pb_slice(item->name)))
            return slice_equal(pb_slice(items[i]->value), pb_slice(item->value));
    return false;
}

static bool has_tags(const Rs__ObjectMeta *meta, Rs__MetaItem *const *tags, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (!has_item(meta->tags, meta->n_tags, tags[i]))
            return false;
    return true;
}

const Rs__ReplicationRule *replication_rule_for(const Rs__ReplicationRules *rules,
                                                const Rs__ReplicationRule *any, struct slice name,
                                                const Rs__ObjectMeta *meta)
{
    const Rs__ReplicationRule *best = NULL;

    for (size_t i = 0; i < rules->n_rules; i++) {
        const Rs__ReplicationRule *rule = rules->rules[i];
        if (rule->enabled && same_destination(rule, any) && slice_starts(name, pb_slice(rule->prefix)) &&
            has_tags(meta, rule->tags, rule->n_tags) && (!best || rule->priority > best->priority))
            best = rule;
    }
    if (!best || (meta->delete_marker && !best->delete_markers))
        return NULL;
    return meta->encryption && meta->encryption->kind == ENCRYPTION_KMS && !best->kms_key[0] ? NULL : best;
}

uint32_t replication_destinations(const Rs__ReplicationRules *rules, const char *target,
                                  const Rs__ReplicationRule *ret_rules[REPLICATION_DESTINATIONS_MAX])
{
    uint32_t count = 0;

    for (size_t i = 0; i < rules->n_rules && count < REPLICATION_DESTINATIONS_MAX; i++) {
        const Rs__ReplicationRule *rule = rules->rules[i];
        bool wanted = rule->enabled && (!target || strcmp(rule->target, target) == 0);
        for (uint32_t k = 0; wanted && k < count; k++)
            wanted = !same_destination(ret_rules[k], rule);
        if (wanted)
            ret_rules[count++] = rule;
    }
    return count;
}

bool sync_to_parse(struct slice text, struct sync_to *ret_to)
{
    if (!slice_starts(text, SLICE("//")))
        return false;
    text = slice_from(text, 2);
    struct sync_to to = {.realm = slice_cut(&text, '/')};
    struct slice cluster = slice_cut(&text, '/');
    to.account = slice_cut(&text, '/');
    to.container = slice_cut(&text, '/');
    if (text.size || !to.realm.size || !cluster.size || cluster.size > REPLICATION_TARGET_MAX ||
        !to.account.size || !to.container.size || memchr(cluster.data, 0, cluster.size))
        return false;
    for (size_t i = 0; i < cluster.size; i++)
        to.target[i] = (char)tolower(cluster.data[i]);
    *ret_to = to;
    return true;
}

/* --- The state of a version --- */

Rs__ReplicaState *replica_state(const Rs__ObjectMeta *meta, const Rs__ReplicationRule *rule)
{
    uint64_t destination = replication_hash(rule->target, rule->bucket);

    for (size_t i = 0; meta->replication && i < meta->replication->n_states; i++)
        if (meta->replication->states[i]->destination == destination)
            return meta->replication->states[i];
    return NULL;
}

Rs__ObjectReplication *replication_record(Rs__ObjectMeta *meta, struct arena *arena)
{
    if (!meta->replication)
        meta->replication = record_new(arena, &rs__object_replication__descriptor);
    return meta->replication;
}

Rs__ReplicaState *replica_state_make(Rs__ObjectMeta *meta, const Rs__ReplicationRule *rule,
                                     struct arena *arena)
{
    Rs__ReplicaState *state = replica_state(meta, rule);
    Rs__ObjectReplication *record = replication_record(meta, arena);

    if (state || !record)
        return state;
    Rs__ReplicaState **states = arena_array(arena, Rs__ReplicaState *, record->n_states + 1);
    state = record_new(arena, &rs__replica_state__descriptor);
    if (!states || !state)
        return NULL;
    /* Of destinations that the bucket had once, the oldest are forgotten. */
    size_t count = 0, excess = record->n_states >= (size_t)2 * REPLICATION_DESTINATIONS_MAX;
    for (size_t i = 0; i < record->n_states; i++) {
        if (excess && !record->states[i]->owed)
            excess--;
        else
            states[count++] = record->states[i];
    }
    state->target = replication_hash(rule->target, "");
    state->destination = replication_hash(rule->target, rule->bucket);
    states[count++] = state;
    record->states = states;
    record->n_states = count;
    return state;
}

bool replication_is_owed(const Rs__ObjectMeta *meta)
{
    for (size_t i = 0; meta->replication && i < meta->replication->n_states; i++)
        if (meta->replication->states[i]->owed)
            return true;
    return false;
}

const char *replication_status(const Rs__ObjectMeta *meta)
{
    if (!meta->replication)
        return NULL;
    for (size_t i = 0; i < meta->replication->n_states; i++)
        if (meta->replication->states[i]->failed)
            return "FAILED";
    if (replication_is_owed(meta))
        return "PENDING";
    if (meta_is_replica(meta))
        return "REPLICA";
    return meta->replication->n_states ? "COMPLETED" : NULL;
}

/* --- Changes --- */

static void add_target(struct replication_change *change, const char *target)
{
    for (uint32_t i = 0; i < change->count; i++)
        if (strcmp(change->targets[i], target) == 0)
            return;
    if (change->count < REPLICATION_DESTINATIONS_MAX)
        change->targets[change->count++] = target;
}

static int find_targets(struct replication_change *change, const struct container *container,
                        const Rs__ObjectMeta *meta, struct arena *arena)
{
    struct sync_to to;

    if (sync_to_parse(container_document(container, SYNC_TO_DOCUMENT), &to)) {
        const char *target = arena_str(arena, slice_str(to.target));
        if (target)
            add_target(change, target);
        return target ? 0 : -ENOMEM;
    }
    if (!container_document(container, REPLICATION_DOCUMENT).size || (meta && meta_is_replica(meta)))
        return 0;
    change->rules = replication_rules(container, arena);
    if (!change->rules)
        return -ENOMEM;
    for (size_t i = 0; i < change->rules->n_rules; i++) {
        const Rs__ReplicationRule *rule = change->rules->rules[i];
        if (rule->enabled && slice_starts(change->name, pb_slice(rule->prefix)) &&
            (!meta || replication_rule_for(change->rules, rule, change->name, meta)))
            add_target(change, rule->target);
    }
    return 0;
}

WAITS static void withdraw(const struct replication_change *change)
{
    for (uint32_t i = 0; i < change->count; i++)
        (void)event_queue_erase(change->queues, replication_queue_of(change->targets[i]).name, &change->key,
                                NULL, env_now(change->queues->env) + STEP_MS * NS_PER_MS);
}

WAITS static int announce(struct replication_change *change, const struct container *container,
                          Rs__Event *event, struct slice version, int64_t deadline, struct error *err)
{
    struct event_queues *queues = change->queues;
    int64_t left_ns = deadline - env_now(queues->env);
    Rs__EventIntent intent = RS__EVENT_INTENT__INIT;
    Rs__Event row = *event;
    int rc = 0;

    row.time_us = event_now_us(queues);
    row.sequencer = change->id = env_random64(queues->env) | 1;
    row.account = container->config->account;
    row.bucket = container->config->name;
    row.key = pb_data(change->name);
    intent.abandon_us =
        row.time_us + (uint64_t)(left_ns > 0 ? left_ns / NS_PER_US : 0) + LATE_WRITE_S * US_PER_S;
    intent.container = pb_data(slice_of(container->shard.id, SHARD_ID_BYTES));
    intent.modified_us = event->time_us;
    intent.version = pb_data(version);
    row.intent = &intent;
    change->key = event_key_at(row.time_us, change->id);
    for (uint32_t i = 0; rc == 0 && i < change->count; i++)
        rc = event_queue_put(queues, replication_queue_of(change->targets[i]).name, &change->key, &row,
                             deadline, err);
    return rc == -E_UNSURE ? -E_UNAVAILABLE : rc; /* The object is certainly as it was. */
}

int replication_begin(struct object_service *service, const struct container *container, struct slice name,
                      const Rs__ObjectMeta *meta, int64_t deadline, struct arena *arena,
                      struct replication_change *ret_change, struct error *err)
{
    Rs__Event event = RS__EVENT__INIT;

    *ret_change = (struct replication_change){.queues = service->options.events, .name = name};
    int rc = ret_change->queues && name_valid(name) ? find_targets(ret_change, container, meta, arena) : 0;
    return rc || !ret_change->count ? rc : announce(ret_change, container, &event, SLICE_NONE, deadline, err);
}

int replication_begin_edit(struct object_service *service, const struct container *container,
                           struct slice name, const struct version_ref *version, int64_t deadline,
                           struct arena *arena, struct replication_change *ret_change, struct error *err)
{
    Rs__Event event = RS__EVENT__INIT;
    char text[VERSION_TEXT_MAX + 1] = "";

    if (version->given && version->null_version)
        memcpy(text, "null", sizeof "null");
    else if (version->given)
        hex_encode(text, version->id, VERSION_BYTES);
    *ret_change = (struct replication_change){.queues = service->options.events, .name = name};
    int rc = ret_change->queues && name_valid(name) ? find_targets(ret_change, container, NULL, arena) : 0;
    return rc || !ret_change->count ? rc
                                    : announce(ret_change, container, &event, slice_str(text), deadline, err);
}

int replication_begin_deletion(struct object_service *service, const struct container *container,
                               struct slice name, const struct object_deletion *deletion, int64_t deadline,
                               struct arena *arena, struct replication_change *ret_change, struct error *err)
{
    Rs__ObjectMeta marker = RS__OBJECT_META__INIT;
    Rs__Event event = RS__EVENT__INIT;
    bool versioned = container->config->versioning != VERSIONING_OFF;
    int rc = 0;

    *ret_change = (struct replication_change){.queues = service->options.events, .name = name};
    if (!ret_change->queues || (versioned && (deletion->version.given || deletion->by_lifecycle)) ||
        deletion->replica)
        return 0;
    if (!versioned) {
        event.type = REPLICATE_DELETION;
        event.time_us = deletion->time_us ? deletion->time_us : service_now_us(service);
        event.rule = pb_data(container_document(container, SYNC_TO_DOCUMENT));
    }
    if (!versioned && container_document(container, SYNC_KEY_DOCUMENT).size)
        rc = sync_note_deletion(service, container, name, event.time_us, deadline);
    marker.delete_marker = true;
    if (rc == 0)
        rc = find_targets(ret_change, container, &marker, arena);
    return rc || !ret_change->count ? rc : announce(ret_change, container, &event, SLICE_NONE, deadline, err);
}

int replication_mark_new(const struct replication_change *change, Rs__ObjectMeta *meta, struct arena *arena)
{
    const Rs__ReplicationRule *destinations[REPLICATION_DESTINATIONS_MAX];

    if (meta->replication) /* Of a commit under an older configuration. */
        meta->replication->n_states = 0;
    if (!change->id)
        return 0;
    if (!replication_record(meta, arena))
        return -ENOMEM;
    meta->replication->change = change->id;
    if (!change->rules || meta_is_replica(meta))
        return 0;
    for (uint32_t i = replication_destinations(change->rules, NULL, destinations); i--;) {
        if (!replication_rule_for(change->rules, destinations[i], change->name, meta))
            continue;
        Rs__ReplicaState *state = replica_state_make(meta, destinations[i], arena);
        if (!state)
            return -ENOMEM;
        state->owed = REPLICA_OBJECT;
    }
    return 0;
}

/* An edit that came from another cluster has brought its own time, and is not sent on. */
static uint32_t note_edit(bool changed, uint64_t before_us, uint64_t *io_us, uint64_t now_us, uint32_t part)
{
    if (!changed || *io_us != before_us)
        return 0;
    *io_us = now_us > before_us ? now_us : before_us + 1;
    return part;
}

static uint32_t edited_parts(const Rs__ObjectMeta *before, const Rs__ObjectMeta *meta, uint64_t now_us)
{
    static const Rs__ObjectReplication never = RS__OBJECT_REPLICATION__INIT;
    const Rs__ObjectReplication *old = before->replication ? before->replication : &never;
    Rs__ObjectReplication *record = meta->replication;
    bool tags = before->n_tags != meta->n_tags || !has_tags(meta, before->tags, before->n_tags);
    bool retention = before->lock_mode != meta->lock_mode || before->retain_until_us != meta->retain_until_us;

    return (before->modified_us != meta->modified_us ? REPLICA_OBJECT : 0) |
           note_edit(tags, old->tags_us, &record->tags_us, now_us, REPLICA_TAGS) |
           note_edit(retention, old->retention_us, &record->retention_us, now_us, REPLICA_RETENTION) |
           note_edit(before->legal_hold != meta->legal_hold, old->hold_us, &record->hold_us, now_us,
                     REPLICA_HOLD);
}

static bool has_rule_for_name(const Rs__ReplicationRules *rules, const Rs__ReplicationRule *any,
                              struct slice name)
{
    for (size_t i = 0; i < rules->n_rules; i++)
        if (rules->rules[i]->enabled && same_destination(rules->rules[i], any) &&
            slice_starts(name, pb_slice(rules->rules[i]->prefix)))
            return true;
    return false;
}

int replication_mark_edit(const struct replication_change *change, const Rs__ObjectMeta *before,
                          Rs__ObjectMeta *meta, struct arena *arena)
{
    const Rs__ReplicationRule *destinations[REPLICATION_DESTINATIONS_MAX];

    if (!change->id)
        return 0;
    if (!replication_record(meta, arena))
        return -ENOMEM;
    meta->replication->change = change->id;
    uint32_t parts = change->rules ? edited_parts(before, meta, event_key_time(&change->key)) : 0;
    for (uint32_t i = parts ? replication_destinations(change->rules, NULL, destinations) : 0; i--;) {
        const Rs__ReplicationRule *rule =
            replication_rule_for(change->rules, destinations[i], change->name, meta);
        Rs__ReplicaState *state = replica_state(meta, destinations[i]);
        if (!has_rule_for_name(change->rules, destinations[i], change->name))
            continue;
        if (!state && rule && rule->replica_changes && meta_is_replica(meta)) {
            state = replica_state_make(meta, rule, arena);
            if (!state)
                return -ENOMEM;
            state->same_id = true;
        }
        if (!state && may_be_brought_back(meta) &&
            (rule || replication_rule_for(change->rules, destinations[i], change->name, before))) {
            state = brought_back_presume(meta, destinations[i], arena);
            if (!state)
                return -ENOMEM;
        }
        if (!state)
            continue;
        if (!state->same_id && !state->remote_version.len)
            state->owed |= REPLICA_OBJECT;
        state->owed |= parts;
    }
    return 0;
}

void replication_end(const struct replication_change *change, int result)
{
    bool certainly_failed = result == -E_STALE || result == -EDQUOT || (result && error_http(result) < 500);

    if (change->id && certainly_failed)
        withdraw(change);
}

/* --- Walks --- */

WAITS static int queue_walk(struct event_queues *queues, struct slice account, struct slice container,
                            const char *target, const struct event_key *key, int64_t deadline,
                            struct error *err)
{
    Rs__Event event = RS__EVENT__INIT;

    event.type = REPLICATE_CONTAINER;
    event.time_us = event_key_time(key);
    event.account = pb_data(account);
    event.bucket = pb_data(container);
    return event_queue_put(queues, replication_queue_of(target).name, key, &event, deadline, err);
}

int replication_walk_begin(struct object_service *service, struct slice account, struct slice container,
                           const char *target, int64_t deadline, struct event_key *ret_key, struct error *err)
{
    struct event_queues *queues = service->options.events;

    assert(queues);
    *ret_key = event_key_at(event_now_us(queues) + LATE_WRITE_S * US_PER_S, env_random64(queues->env));
    return queue_walk(queues, account, container, target, ret_key, deadline, err);
}

void replication_walk_start(struct object_service *service, struct slice account, struct slice container,
                            const char *target, const struct event_key *key, int64_t deadline)
{
    struct event_queues *queues = service->options.events;
    struct event_key now = event_key_at(event_now_us(queues), env_random64(queues->env));

    if (queue_walk(queues, account, container, target, &now, deadline, NULL) == 0)
        (void)event_queue_erase(queues, replication_queue_of(target).name, key, NULL, deadline);
}

/* --- Times of deletions. They are in the names of tombstones, which garbage collection removes in time. --- */

static struct replication_queue deletions_of(const struct container *container)
{
    struct replication_queue queue = {REPLICATION_QUEUES "/"};

    hex_encode(queue.name + strlen(queue.name), container->shard.id, SHARD_ID_BYTES);
    return queue;
}

static uint64_t name_hash(struct slice name)
{
    return XXH3_64bits(name.data, name.size) >> 1;
}

int sync_note_deletion(struct object_service *service, const struct container *container, struct slice name,
                       uint64_t time_us, int64_t deadline)
{
    struct event_key key = event_key_at(name_hash(name), time_us);
    int rc = event_queue_erase(service->options.events, deletions_of(container).name, &key, NULL, deadline);

    return rc == -E_UNSURE ? -E_UNAVAILABLE : rc;
}

int sync_deletion_time(struct object_service *service, const struct container *container, struct slice name,
                       int64_t deadline, uint64_t *ret_us)
{
    struct event_page page = {.last = event_key_at(name_hash(name), 0), .more = true};
    struct arena arena;
    int rc = 0;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    while (rc == 0 && page.more) {
        struct event_key after = page.last;
        arena_reset(&arena);
        rc = event_queue_list(service->options.events, deletions_of(container).name, &after,
                              name_hash(name) + 1, DELETIONS_PAGE, deadline, &arena, &page);
    }
    arena_done(&arena);
    *ret_us = get_u64be(page.last.bytes + 9);
    return rc;
}
