/* compute/placement/claim.c - taking resources of providers, and giving them back; see claim.h and placement.h.
 *
 * A provider's record has the sums of what consumers have of it. Both records change in one transaction, on the condition that the
 * provider is as it was read: of two that would take the last of it, the second finds it changed and judges anew. */
#include "compute/placement/claim.h"

#include <math.h>

#include "base/array.h"

/* --- Judging. --- */

static Rs__PlacementInventory *find(Rs__PlacementInventory *const *entries, size_t count, const char *resource_class)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(entries[i]->resource_class, resource_class) == 0)
            return entries[i];
    return NULL;
}

const Rs__PlacementInventory *placement_inventory(const Rs__PlacementProvider *provider, const char *resource_class)
{
    return find(provider->inventories, provider->n_inventories, resource_class);
}

int64_t placement_used(const Rs__PlacementProvider *provider, const char *resource_class)
{
    const Rs__PlacementInventory *used = find(provider->used, provider->n_used, resource_class);
    return used ? used->total : 0;
}

int64_t placement_capacity(const Rs__PlacementInventory *inventory)
{
    double capacity = floor((double)(inventory->total - inventory->reserved) * inventory->allocation_ratio);
    return capacity < 0 ? 0 : capacity < 9e18 ? (int64_t)capacity : INT64_MAX;
}

bool placement_possible(const Rs__PlacementInventory *inventory, int64_t amount)
{
    return amount >= inventory->min_unit && amount <= inventory->max_unit && (inventory->step_size < 1 || amount % inventory->step_size == 0);
}

static bool fits(const Rs__PlacementProvider *provider, const char *resource_class, int64_t amount)
{
    const Rs__PlacementInventory *inventory = placement_inventory(provider, resource_class);

    return inventory && placement_possible(inventory, amount) && amount <= placement_capacity(inventory) - placement_used(provider, resource_class);
}

bool placement_fits(const Rs__PlacementProvider *provider, const struct placement_need *needs, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        if (needs[i].amount > 0 && !fits(provider, needs[i].resource_class, needs[i].amount))
            return false;
    return true;
}

/* --- Changing. --- */

/* Adds to what is used of the provider, which is a copy in the arena. */
static int add_used(struct arena *arena, Rs__PlacementProvider *provider, const char *resource_class, int64_t amount)
{
    Rs__PlacementInventory *used = find(provider->used, provider->n_used, resource_class);

    if (used == NULL) {
        used = record_new(arena, &rs__placement_inventory__descriptor);
        if (used == NULL || ARRAY_APPEND(arena, provider->used, provider->n_used, used))
            return -ENOMEM;
        used->resource_class = (char *)(uintptr_t)resource_class;
    }
    used->total += amount;
    if (used->total <= 0) {   /* A class that nobody has leaves the list. */
        for (size_t i = 0; i < provider->n_used; i++)
            if (provider->used[i] == used)
                provider->used[i] = provider->used[provider->n_used - 1];
        provider->n_used--;
    }
    return 0;
}

/* Of which something is taken is one generation later, however often the transaction changes it. Giving back hinders nobody. */
static void put_provider(struct txn *txn, struct placement_kinds kinds, Rs__PlacementProvider *provider, bool taken, int64_t now_us)
{
    const struct mirror_record *before = mirror_get(txn->mirror, kinds.provider, provider->id);

    if (taken && before && provider->generation == MIRROR_MESSAGE(before, Rs__PlacementProvider)->generation)
        provider->generation++;
    provider->updated_at = now_us;
    txn_set(txn, kinds.provider, provider->id, &provider->base);
}

static int give_back(struct txn *txn, struct placement_kinds kinds, const Rs__PlacementConsumer *consumer, int64_t now_us)
{
    for (size_t i = 0; i < consumer->n_taken; i++) {
        const Rs__PlacementTaken *taken = consumer->taken[i];
        Rs__PlacementProvider    *provider = txn_edit(txn, kinds.provider, taken->provider_id);
        if (provider == NULL)
            continue;   /* Nothing is owed to what is gone. */
        if (add_used(txn->arena, provider, taken->resource_class, -taken->amount))
            return -ENOMEM;
        put_provider(txn, kinds, provider, false, now_us);
    }
    return txn->rc;
}

int placement_let_go(struct txn *txn, struct placement_kinds kinds, const char *consumer, int64_t now_us)
{
    Rs__PlacementConsumer *old = txn_edit(txn, kinds.consumer, consumer);
    int                    rc = old ? give_back(txn, kinds, old, now_us) : txn->rc;

    if (old && rc == 0) {
        old->n_taken = 0;
        txn_set(txn, kinds.consumer, consumer, &old->base);
    }
    return rc;
}

static int set(struct txn *txn, struct placement_kinds kinds, Rs__PlacementConsumer *consumer, bool must_fit, int64_t now_us, const Rs__PlacementTaken **err_taken)
{
    const Rs__PlacementConsumer *old = txn_edit(txn, kinds.consumer, consumer->id);
    int                          rc = old ? give_back(txn, kinds, old, now_us) : txn->rc;

    for (size_t i = 0; i < consumer->n_taken && rc == 0; i++) {
        const Rs__PlacementTaken *taken = consumer->taken[i];
        Rs__PlacementProvider    *provider = txn_edit(txn, kinds.provider, taken->provider_id);
        if (provider == NULL)
            rc = txn->rc ? txn->rc : -ENOENT;
        else if (must_fit && !fits(provider, taken->resource_class, taken->amount))
            rc = -ENOSPC;
        else
            rc = add_used(txn->arena, provider, taken->resource_class, taken->amount);
        if (rc == 0)
            put_provider(txn, kinds, provider, true, now_us);
        else if (err_taken)
            *err_taken = taken;
    }
    if (rc)
        return rc;
    consumer->generation = (old ? old->generation : 0) + 1;
    consumer->created_at = old ? old->created_at : now_us;
    consumer->updated_at = now_us;
    txn_set(txn, kinds.consumer, consumer->id, consumer->n_taken ? &consumer->base : NULL);
    return txn->rc;
}

int placement_set(struct txn *txn, struct placement_kinds kinds, Rs__PlacementConsumer *consumer, int64_t now_us, const Rs__PlacementTaken **err_taken)
{
    return set(txn, kinds, consumer, true, now_us, err_taken);
}

/* --- For the scheduler. --- */

static int take(struct txn *txn, struct placement_kinds kinds, const char *provider, const char *consumer, const char *project, const char *user,
                const struct placement_need *needs, uint32_t count, bool must_fit, int64_t now_us)
{
    Rs__PlacementConsumer *c = record_new(txn->arena, &rs__placement_consumer__descriptor);
    Rs__PlacementTaken    *taken = arena_array(txn->arena, Rs__PlacementTaken, count + 1);

    if (c == NULL || taken == NULL || (c->taken = arena_array(txn->arena, Rs__PlacementTaken *, count + 1)) == NULL)
        return -ENOMEM;
    c->id = (char *)(uintptr_t)consumer;
    c->project_id = (char *)(uintptr_t)project;
    c->user_id = (char *)(uintptr_t)user;
    c->type = "INSTANCE";
    for (uint32_t i = 0; i < count; i++) {
        if (needs[i].amount <= 0)
            continue;   /* A flavor without a disk. */
        rs__placement_taken__init(&taken[i]);
        taken[i].provider_id = (char *)(uintptr_t)provider;
        taken[i].resource_class = (char *)(uintptr_t)needs[i].resource_class;
        taken[i].amount = needs[i].amount;
        c->taken[c->n_taken++] = &taken[i];
    }
    return set(txn, kinds, c, must_fit, now_us, NULL);
}

int placement_take(struct txn *txn, struct placement_kinds kinds, const char *provider, const char *consumer, const char *project, const char *user,
                   const struct placement_need *needs, uint32_t count, int64_t now_us)
{
    return take(txn, kinds, provider, consumer, project, user, needs, count, true, now_us);
}

int placement_occupy(struct txn *txn, struct placement_kinds kinds, const char *provider, const char *consumer, const char *project, const char *user,
                     const struct placement_need *needs, uint32_t count, int64_t now_us)
{
    return take(txn, kinds, provider, consumer, project, user, needs, count, false, now_us);
}

int placement_give_back(struct txn *txn, struct placement_kinds kinds, const char *consumer, int64_t now_us)
{
    Rs__PlacementConsumer nothing = RS__PLACEMENT_CONSUMER__INIT;

    nothing.id = (char *)(uintptr_t)consumer;
    return placement_set(txn, kinds, &nothing, now_us, NULL);
}
