/* compute/placement/candidate.c - the search; see candidate.h. Tree by tree, a provider is tried for each slot, and given up as soon as it does not fit. */
#include "base/text.h"
#include "compute/placement/candidate.h"

#include <stdlib.h>

#define SHARES "MISC_SHARES_VIA_AGGREGATE"

struct search {
    const struct mirror            *mirror;
    const struct candidate_request *request;
    candidate_fn                    found;
    void                           *arg;
    struct candidate_slot           slots[CANDIDATE_SLOTS_MAX];
    uint32_t                        slot_count;
    const Rs__PlacementProvider   **all, **shared, **pool;   /* By root; those that share; those of the tree that is looked at. */
    size_t                          count, shared_count, pool_count;
    uint32_t                        results, steps;
};

/* --- Does a provider do? --- */

static bool in_tree(const struct search *s, const struct wish *group, const Rs__PlacementProvider *p)
{
    const struct mirror_record *wanted = group->in_tree ? mirror_get(s->mirror, PROVIDER, group->in_tree) : NULL;
    return group->in_tree == NULL || (wanted && strcmp(PROVIDER_OF(wanted)->root_id, p->root_id) == 0);
}

/* With what earlier slots take of the same class there. */
static bool has_room(const struct search *s, uint32_t slot, const Rs__PlacementProvider *p, const struct placement_need *need)
{
    const Rs__PlacementInventory *i = placement_inventory(p, need->resource_class);
    int64_t                       amount = need->amount;

    if (i == NULL || !placement_possible(i, need->amount))
        return false;
    for (uint32_t k = 0; k < slot; k++) {
        const struct candidate_slot *other = &s->slots[k];
        const struct placement_need *needs = other->need ? other->need : other->group->needs;
        for (uint32_t n = 0; other->provider == p && n < (other->need ? 1 : other->group->count); n++)
            amount += strcmp(needs[n].resource_class, need->resource_class) == 0 ? needs[n].amount : 0;
    }
    return amount <= i->max_unit && amount <= placement_capacity(i) - placement_used(p, need->resource_class);
}

static bool of_aggregates(const struct search *s, const struct wish_names *wanted, const Rs__PlacementProvider *p, bool together)
{
    const struct mirror_record *record = together ? mirror_get(s->mirror, PROVIDER, p->root_id) : NULL;
    struct wish_names           some = *wanted, none = *wanted;

    some.nones = none.sets = 0;
    if (record == NULL)
        return wish_fits(wanted, p->aggregates, p->n_aggregates);
    const Rs__PlacementProvider *root = PROVIDER_OF(record);
    /* An aggregate of the root is that of the whole tree. */
    return (wish_fits(&some, p->aggregates, p->n_aggregates) || wish_fits(&some, root->aggregates, root->n_aggregates)) &&
           wish_fits(&none, p->aggregates, p->n_aggregates) && wish_fits(&none, root->aggregates, root->n_aggregates);
}

static bool does(const struct search *s, uint32_t slot, const Rs__PlacementProvider *p)
{
    const struct wish *group = s->slots[slot].group;
    struct wish_names  none = group->traits;

    if (!in_tree(s, group, p) || !of_aggregates(s, &group->aggregates, p, s->slots[slot].need != NULL))
        return false;
    if (s->slots[slot].need) {   /* What it wants of traits the providers of the group have together. */
        none.sets = 0;
        return wish_fits(&none, p->traits, p->n_traits) && has_room(s, slot, p, s->slots[slot].need);
    }
    if (!wish_fits(&group->traits, p->traits, p->n_traits))
        return false;
    for (uint32_t k = 0; k < slot && s->request->isolate; k++)
        if (s->slots[k].need == NULL && s->slots[k].provider == p)
            return false;
    for (uint32_t i = 0; i < group->count; i++)
        if (!has_room(s, slot, p, &group->needs[i]))
            return false;
    return true;
}

/* --- Do they do together? --- */

static bool have_traits(const struct search *s)
{
    for (uint32_t g = 0; g < s->request->group_count; g++) {
        const struct wish *group = &s->request->groups[g];
        for (uint32_t i = 0; group->suffix[0] == '\0' && i < group->traits.sets; i++) {
            struct wish_names one = { .sets = 1, .set = { group->traits.set[i] } };
            bool              has = false;
            for (uint32_t k = 0; k < s->slot_count && !has; k++)
                has = s->slots[k].group == group && wish_fits(&one, s->slots[k].provider->traits, s->slots[k].provider->n_traits);
            if (!has)
                return false;
        }
    }
    return true;
}

static bool is_above(const struct search *s, const Rs__PlacementProvider *above, const Rs__PlacementProvider *p)
{
    while (p != above) {
        const struct mirror_record *parent = p->parent_id[0] ? mirror_get(s->mirror, PROVIDER, p->parent_id) : NULL;
        if (parent == NULL)
            return false;
        p = PROVIDER_OF(parent);
    }
    return true;
}

static bool is_of(const struct wish_set *subtree, const struct candidate_slot *slot)
{
    for (uint32_t i = 0; i < subtree->count; i++)
        if (strcmp(subtree->names[i], slot->group->suffix) == 0)
            return true;
    return false;
}

static bool one_is_above(const struct search *s, const struct wish_set *subtree)
{
    for (uint32_t i = 0; i < s->slot_count; i++) {
        bool above = is_of(subtree, &s->slots[i]);
        for (uint32_t k = 0; k < s->slot_count && above; k++)
            above = !is_of(subtree, &s->slots[k]) || is_above(s, s->slots[i].provider, s->slots[k].provider);
        if (above)
            return true;
    }
    return false;
}

/* Old clients know of no trees: they get one provider of each. */
static bool is_flat(const struct search *s)
{
    for (uint32_t i = 0; i < s->slot_count; i++)
        for (uint32_t k = 0; k < i; k++)
            if (s->slots[i].provider != s->slots[k].provider && strcmp(s->slots[i].provider->root_id, s->slots[k].provider->root_id) == 0)
                return false;
    return true;
}

static bool go_together(const struct search *s)
{
    if (s->request->flat && !is_flat(s))
        return false;
    for (uint32_t i = 0; i < s->request->subtree_count; i++)
        if (!one_is_above(s, &s->request->subtrees[i]))
            return false;
    return have_traits(s);
}

/* --- The search. --- */

static bool is_over(const struct search *s) { return s->results >= s->request->limit || s->steps >= CANDIDATE_STEPS_MAX; }

/* At most CANDIDATE_SLOTS_MAX deep. */
static void choose(struct search *s, uint32_t slot)
{
    if (slot == s->slot_count) {
        if (go_together(s))
            s->results += s->found(s->arg, s->slots, s->slot_count);
        return;
    }
    for (size_t i = 0; i < s->pool_count && !is_over(s); i++) {
        s->steps++;
        if (!does(s, slot, s->pool[i]))
            continue;
        s->slots[slot].provider = s->pool[i];
        choose(s, slot + 1);
    }
    s->slots[slot].provider = NULL;
}

static int by_root(const void *a, const void *b)
{
    const Rs__PlacementProvider *x = *(const Rs__PlacementProvider *const *)a, *y = *(const Rs__PlacementProvider *const *)b;
    int                          order = strcmp(x->root_id, y->root_id);
    return order ? order : strcmp(x->id, y->id);
}

static bool is_linked(const Rs__PlacementProvider *const *tree, size_t count, const Rs__PlacementProvider *shared)
{
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < shared->n_aggregates; k++)
            if (texts_have(tree[i]->aggregates, tree[i]->n_aggregates, shared->aggregates[k]))
                return true;
    return false;
}

/* All of a tree, and what is shared with it. */
static void look_at(struct search *s, const Rs__PlacementProvider *const *tree, size_t count)
{
    const struct mirror_record *root = mirror_get(s->mirror, PROVIDER, tree[0]->root_id);

    if (root == NULL || !wish_fits(&s->request->root, PROVIDER_OF(root)->traits, PROVIDER_OF(root)->n_traits))
        return;
    s->pool_count = 0;
    for (size_t i = 0; i < count; i++)
        s->pool[s->pool_count++] = tree[i];
    for (size_t i = 0; i < s->shared_count; i++)
        if (strcmp(s->shared[i]->root_id, tree[0]->root_id) != 0 && is_linked(tree, count, s->shared[i]))
            s->pool[s->pool_count++] = s->shared[i];
    choose(s, 0);
}

static bool make_slots(struct search *s)
{
    for (uint32_t g = 0; g < s->request->group_count; g++) {
        const struct wish *group = &s->request->groups[g];
        uint32_t           count = group->suffix[0] ? 1 : group->count;
        if (s->slot_count + count > CANDIDATE_SLOTS_MAX)
            return false;
        for (uint32_t i = 0; i < count; i++)
            s->slots[s->slot_count++] = (struct candidate_slot) { .group = group, .need = group->suffix[0] ? NULL : &group->needs[i] };
    }
    return true;
}

static void search(struct search *s)
{
    for (const struct mirror_record *r = s->mirror->first[PROVIDER]; r; r = r->after) {
        s->all[s->count++] = PROVIDER_OF(r);
        if (texts_have(PROVIDER_OF(r)->traits, PROVIDER_OF(r)->n_traits, SHARES))
            s->shared[s->shared_count++] = PROVIDER_OF(r);
    }
    if (s->count)
        qsort(s->all, s->count, sizeof *s->all, by_root);
    for (size_t from = 0, to; from < s->count && !is_over(s); from = to) {
        for (to = from; to < s->count && strcmp(s->all[to]->root_id, s->all[from]->root_id) == 0;)
            to++;
        look_at(s, s->all + from, to - from);
    }
}

int candidates_find(const struct mirror *mirror, const struct candidate_request *request, candidate_fn found, void *arg)
{
    struct search *s = calloc(1, sizeof *s);
    size_t         count = 1;
    int            rc = -ENOMEM;

    for (const struct mirror_record *r = mirror->first[PROVIDER]; r; r = r->after)
        count++;
    const Rs__PlacementProvider **memory = s ? calloc(4 * count, sizeof *memory) : NULL;
    if (memory) {
        s->mirror = mirror;
        s->request = request;
        s->found = found;
        s->arg = arg;
        s->all = memory;
        s->shared = memory + count;
        s->pool = memory + 2 * count;   /* A tree, and all that share. */
        rc = make_slots(s) ? 0 : -E_LIMIT;
        if (rc == 0)
            search(s);
    }
    free(memory);
    free(s);
    return rc;
}
