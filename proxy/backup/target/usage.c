/* proxy/backup/target/usage.c - see usage.h. The stored form is in docs/formats/targets.md. */
#include "proxy/backup/target/usage.h"

#include <assert.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/loops.h"
#include "proxy/backup/target/hazard.h"
#include "proxy/backup/target/registry.h"
#include "proxy/backup/target/state.h"
#include "proxy/backup/target/verification.h"

enum {
    TICK_S = 10,
    QUIET_TICKS = 60, /* Between writes of a record while there is little traffic. */
    BUSY_BYTES = 16 * 1024 * 1024,
    BUDGET_STEPS_MIN = 2,      /* Checks of presence use the budget too, so all of it is never free. */
    DAILY_OBJECTS_MAX = 100000 /* More are listed every VERIFY_PRESENCE_DAYS. */
};

static pthread_mutex_t traffic_lock =
    PTHREAD_MUTEX_INITIALIZER; /* Of the links' traffic and the slots' names. A leaf. */

static int64_t now_us_of(const struct targets *targets)
{
    return env_wall(targets->mirror.env) / NS_PER_US;
}

/* --- Counting. --- */

struct target_link *target_link_of(struct targets *targets, const char *name)
{
    uint32_t spare = 0;

    assert(task_loop() == 0);
    for (uint32_t i = 0; i < TARGETS_MAX; i++) {
        if (strcmp(targets->slots[i].name, name) == 0)
            return &targets->slots[i].link;
        if (!target_revision(targets, targets->slots[i].name))
            spare = i;
    }
    struct target_link *link = &targets->slots[spare].link;
    pthread_mutex_lock(&traffic_lock);
    snprintf(targets->slots[spare].name, sizeof targets->slots[spare].name, "%s", name);
    link->unsaved = (struct target_unsaved){0};
    link->needs_sha256 = false;
    link->doubted_us = 0;
    pthread_mutex_unlock(&traffic_lock);
    return link;
}

void target_link_count(struct target_link *link, const struct target_traffic *traffic)
{
    pthread_mutex_lock(&traffic_lock);
    target_unsaved_add(&link->unsaved, traffic);
    pthread_mutex_unlock(&traffic_lock);
}

bool targets_take_unanswered(struct targets *targets)
{
    bool any = false;

    for (uint32_t i = 0; i < TARGETS_MAX; i++)
        any |= atomic_exchange(&targets->slots[i].link.unanswered, false);
    return any;
}

static const Rs__TargetUsage *find_stored(const struct targets *targets, const char *name)
{
    static const Rs__TargetUsage none = RS__TARGET_USAGE__INIT;
    const struct mirror_record *record = mirror_get(&targets->mirror, USAGE, name);

    return record ? MIRROR_MESSAGE(record, Rs__TargetUsage) : &none;
}

struct target_usage target_usage_of(struct targets *targets, const char *name)
{
    struct target_unsaved unsaved = {0};
    struct target_ledger ledgers[2];

    if (target_find(targets, name) == NULL)
        return (struct target_usage){0};
    pthread_mutex_lock(&traffic_lock);
    for (uint32_t i = 0; i < TARGETS_MAX; i++)
        if (strcmp(targets->slots[i].name, name) == 0)
            unsaved = targets->slots[i].link.unsaved;
    pthread_mutex_unlock(&traffic_lock);
    target_ledger_make(&ledgers[0], find_stored(targets, name), &(struct target_traffic){0},
                       now_us_of(targets));
    for (uint32_t i = 0; i < unsaved.count; i++)
        target_ledger_make(&ledgers[(i + 1) % 2], &ledgers[i % 2].record, &unsaved.sums[i],
                           now_us_of(targets));
    return target_ledger_sum(&ledgers[unsaved.count % 2]);
}

/* --- Storing. --- */

WAITS static int try_store_usage(struct targets *targets, const char *name,
                                 const struct target_traffic *traffic, const struct target_usage *listed,
                                 struct arena *arena)
{
    const struct mirror_record *target = mirror_get(&targets->mirror, RECORD, name);
    struct target_ledger ledger;
    struct txn txn;

    if (target == NULL)
        return 0;
    target_ledger_make(&ledger, find_stored(targets, name), traffic, now_us_of(targets));
    if (listed) {
        ledger.record.stored_bytes = listed->stored_bytes;
        ledger.record.stored_objects = listed->stored_objects;
        ledger.record.listed_at = listed->listed_us;
    }
    txn_begin(&txn, &targets->mirror, arena);
    txn_require_same(&txn, target);
    txn_set(&txn, USAGE, name, &ledger.record.base);
    return txn_commit(&txn);
}

/* 'listed' may be NULL. */
WAITS static int store_usage(struct targets *targets, const char *name, const struct target_traffic *traffic,
                             const struct target_usage *listed)
{
    struct arena arena;

    assert(task_loop() == 0);
    arena_init(&arena, TARGET_ARENA_BYTES);
    int rc = txn_retry_in(&arena, try_store_usage(targets, name, traffic, listed, &arena));
    arena_done(&arena);
    return rc;
}

/* True: an earlier day was stored, and a later one waits. */
WAITS static bool save_oldest(struct targets *targets, uint32_t slot, bool all)
{
    struct target_unsaved *unsaved = &targets->slots[slot].link.unsaved;
    char name[TARGET_NAME_MAX + 1];

    memcpy(name, targets->slots[slot].name, sizeof name);
    pthread_mutex_lock(&traffic_lock);
    struct target_traffic traffic = unsaved->sums[0];
    bool more = unsaved->count > 1;
    bool due = more || (unsaved->count && (all || traffic.sent_bytes + traffic.received_bytes >= BUSY_BYTES));
    unsaved->saving = due;
    pthread_mutex_unlock(&traffic_lock);
    if (!due)
        return false;
    int rc = store_usage(targets, name, &traffic, NULL);
    pthread_mutex_lock(&traffic_lock);
    /* An unsure write is not repeated, or an outage could count the same bytes many times. */
    if (unsaved->saving && (rc == 0 || rc == -E_UNSURE))
        memmove(unsaved->sums, unsaved->sums + 1, --unsaved->count * sizeof traffic);
    unsaved->saving = false;
    pthread_mutex_unlock(&traffic_lock);
    return more && rc == 0;
}

void target_usage_run(void *targets)
{
    for (uint32_t tick = 1; task_sleep(TICK_S * NS_PER_S) == 0; tick++)
        for (uint32_t slot = 0; slot < TARGETS_MAX && !task_cancelled(); slot++)
            while (save_oldest(targets, slot, tick % QUIET_TICKS == 0))
                continue;
}

static int count_object(void *ctx, const struct target_entry *entry, struct error *err)
{
    struct target_usage *listed = ctx;

    (void)err;
    listed->stored_bytes += entry->size;
    listed->stored_objects++;
    return 0;
}

/* An empty target is cheap to list, and would otherwise count as empty for a day after its first backup. */
static bool is_listing_due(struct targets *targets, const char *name)
{
    const Rs__TargetUsage *stored = find_stored(targets, name);
    int64_t days = stored->stored_objects > DAILY_OBJECTS_MAX ? VERIFY_PRESENCE_DAYS : 1;
    int64_t now = now_us_of(targets);

    if (llabs(now - target_link_of(targets, name)->doubted_us) < TRAFFIC_DAY_US)
        return false;
    return stored->stored_objects == 0 || llabs(now - stored->listed_at) >= days * TRAFFIC_DAY_US;
}

/* A target can be up without its data. So a fall to under half counts only when the next listing shows it too. */
WAITS static int store_listing(struct targets *targets, const char *name, const struct target_usage *listed)
{
    const Rs__TargetUsage *stored = find_stored(targets, name);
    struct target_link *link = target_link_of(targets, name);
    bool stays_empty = stored->listed_at && stored->stored_objects == 0 && listed->stored_objects == 0;

    if (listed->stored_bytes < stored->stored_bytes / 2 && link->doubted_us == 0) {
        link->doubted_us = listed->listed_us;
        return 0;
    }
    link->doubted_us = 0;
    return stays_empty ? 0 : store_usage(targets, name, &(struct target_traffic){0}, listed);
}

int target_measure_stored(struct targets *targets, const char *name, struct error *err)
{
    struct target_usage listed = {.listed_us = now_us_of(targets)};
    struct target_client *client = NULL;
    bool lists = is_listing_due(targets, name);

    if (!lists && target_state(targets, name)->hazard[0] == '\0')
        return 0;
    int rc = target_client_open(targets, targets->mirror.env, name, &client, err);
    if (rc == 0)
        rc = target_record_hazard(targets, name, target_find_hazard(client, 0, err), err);
    for (int i = 0; rc == 0 && lists && target_backup_folders[i]; i++)
        rc = target_list(client, target_backup_folders[i], false, count_object, &listed, err);
    target_client_free(client);
    if (rc || !lists || target_find(targets, name) == NULL)
        return rc;
    return store_listing(targets, name, &listed);
}

/* --- Verification. --- */

uint32_t target_verify_days(const struct targets *targets, const char *name)
{
    const Rs__Target *target = target_find(targets, name);

    if (target == NULL)
        return VERIFY_CLUSTER_DAYS;
    return target->verify_days ? target->verify_days : VERIFY_TARGET_DAYS;
}

uint64_t target_verify_budget(struct targets *targets, const char *name)
{
    const Rs__Target *target = target_find(targets, name);

    if (target && target->verify_budget)
        return target->verify_budget < 0 ? VERIFY_UNLIMITED : (uint64_t)target->verify_budget;
    if (target_verify_days(targets, name) < VERIFY_TARGET_DAYS)
        return VERIFY_UNLIMITED; /* Half of the bytes a month would defeat that period. */
    const Rs__TargetUsage *stored = find_stored(targets, name);
    return stored->listed_at ? stored->stored_bytes / 2 : VERIFY_UNLIMITED;
}

uint64_t target_verify_allowance(struct targets *targets, const char *name, bool urgent)
{
    uint64_t budget = target_verify_budget(targets, name);

    if (budget == VERIFY_UNLIMITED)
        return budget;
    if (urgent && target_find(targets, name)->verify_budget == 0)
        budget = 2 * budget + VERIFY_URGENT_BYTES;
    uint64_t used = target_usage_of(targets, name).verified_bytes;
    return used < budget ? budget - used : 0;
}

bool target_may_verify(struct targets *targets, const char *name, uint64_t bytes, bool urgent)
{
    uint64_t left = target_verify_allowance(targets, name, urgent);

    if (left == 0 || bytes <= left)
        return left > 0;
    /* So large a step might never fit, and the default must leave no backup unverified. */
    return target_find(targets, name)->verify_budget == 0 && bytes > target_verify_budget(targets, name) / 2;
}

bool target_budget_is_set(const struct targets *targets, const char *name)
{
    const Rs__Target *target = target_find(targets, name);

    return target && target->verify_budget > 0;
}

uint32_t target_budget_wanted_mib(const struct targets *targets, const char *name, uint64_t bytes)
{
    uint64_t wanted = BUDGET_STEPS_MIN * bytes;

    if (!target_budget_is_set(targets, name) || wanted <= (uint64_t)target_find(targets, name)->verify_budget)
        return 0;
    return (uint32_t)((wanted - 1) >> 20) + 1;
}

uint64_t target_verify_rate(const struct targets *targets, const char *name)
{
    if (target_find(targets, name) == NULL)
        return 0;
    return verification_needed_rate(find_stored(targets, name)->stored_bytes,
                                    target_verify_days(targets, name));
}
