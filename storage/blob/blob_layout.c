/* storage/blob/blob_layout.c - see blob_layout.h. */
#include "storage/blob/blob_layout.h"

#include "storage/blob/blob_rooms.h"

bool blob_layout_has_quorum(const struct blob_places *at)
{
    uint32_t placed = (uint32_t)__builtin_popcount(blob_places_fragments(at));
    uint32_t all = policy_fragments(at->policy) - (uint32_t)__builtin_popcount(blob_places_excused(at));

    return at->policy->erasure ? placed >= all : placed > all / 2;
}

/* After blob_place(), which has given 'placed' fragments a drive of their own. */
static bool complete_layout(struct blob_places *at, const struct blob_layout_rules *rules, uint32_t placed)
{
    bool may_share = rules->may_degrade && (rules->urgent || placed >= at->policy->k);

    return (blob_layout_has_quorum(at) || may_share) && blob_places_complete(at);
}

/* In an outage, a fragment that avoids a full drive is soon stored twice: it needs a second copy, or repair sends it
 * home while the stand-in must keep it. That fills more drives. 'ideal' is the layout if no drive were full. */
static bool detour_wastes_room(const struct blob_places *unplaced, const struct blob_places *ideal)
{
    struct blob_places around = *unplaced;
    struct ring_set set;

    if (blob_places_home(ideal, ideal->ring, ideal->partition))
        return false;
    ring_lookup(ideal->ring, ideal->partition, &set);
    for (uint32_t i = 0; i < set.count && i < ideal->count; i++)
        if (ideal->device[i] == set.device[i] && blob_is_full(ideal->client, set.device[i]))
            return true;
    blob_place(&around, BLOB_TAKES);
    return blob_places_complete(&around) && around.count > ideal->count;
}

static bool place_in_reserve(struct blob_places *at, const struct blob_layout_rules *rules)
{
    struct blob_places ideal = *at;

    ideal.use_reserve = true;
    if (!complete_layout(&ideal, rules, blob_place(&ideal, BLOB_UP)) || !detour_wastes_room(at, &ideal))
        return false;
    *at = ideal;
    blob_places_save_room(at);
    return true;
}

/* Compares the layout on the drives with room to the layout if none were full. A lack of space must not be retried
 * like an outage. */
static int place_around_full(struct blob_places *at, const struct blob_layout_rules *rules)
{
    struct blob_places ideal = *at;

    ideal.use_reserve = true;
    uint32_t placed = blob_place(at, BLOB_TAKES), ideally = blob_place(&ideal, BLOB_UP);
    /* Unlike an outage, a lack of space does not pass by itself, so the blob would stay degraded. A virtual disk goes on
     * if it is replicated, or degraded anyway: its guest can't wait, and it must write to free space. */
    bool makes_do = rules->urgent && !rules->use_reserve &&
                    (!at->policy->erasure || !blob_places_home(&ideal, at->ring, at->partition));

    if ((placed >= ideally || makes_do) && complete_layout(at, rules, placed))
        return 0;
    if (!complete_layout(&ideal, rules, ideally))
        return -E_UNAVAILABLE;
    if (!rules->use_reserve)
        return -ENOSPC;
    *at = ideal;
    return 0;
}

/* Slow drives get nothing if others can stand in at no cost in redundancy or space. */
int blob_layout_choose(struct blob_places *at, const struct blob_layout_rules *rules, uint32_t *ret_deferred)
{
    *ret_deferred = 0;
    if (rules->use_reserve && place_in_reserve(at, rules))
        return 0;
    at->defers = rules->defers;
    bool quick =
        !at->defers && blob_place(at, BLOB_QUICK) == policy_fragments(at->policy) && blob_places_suffice(at);
    int rc = quick ? 0 : place_around_full(at, rules);
    if (rc)
        return rc;
    at->use_reserve = rules->use_reserve;
    if (rules->urgent)
        blob_places_save_room(at);
    if (at->defers)
        *ret_deferred = blob_place_near(at);
    return 0;
}
