/* storage/repair/mend_look.c - where the fragments of blobs belong, and whether they are there. */
#include <stdlib.h>
#include <string.h>

#include "base/counter.h"
#include "storage/repair/mend_private.h"

COUNTER(mend_blobs_unplaced, "Blobs of early versions left alone because their storage policy can't be told.");

/* --- Where they belong. --- */

/* A virtual disk writes with fewer data fragments while devices are missing: then only the parities are the policy's. */
static bool fits(const struct policy *policy, const struct blob_kind *kind)
{
    return policy && policy->erasure == kind->erasure && policy->m == kind->m && kind->k <= policy->k;
}

/* Of early versions only the shape is known. It must leave no doubt. */
static bool guess(const struct blob_directory *d, const struct blob_kind *kind, uint16_t *ret_policy)
{
    uint32_t exact = 0, fitting = 0;
    uint16_t index = 0;

    for (uint16_t i = 0; i < POLICIES_MAX; i++) {
        const struct policy *policy = d->policy(d->ctx, i);

        if (!fits(policy, kind))
            continue;
        fitting++;
        if (policy->k == kind->k || exact == 0)
            index = i;
        exact += policy->k == kind->k;
    }
    *ret_policy = index;
    return exact == 1 || (exact == 0 && fitting == 1);
}

/* What early versions wrote has its kind in the chunks only. */
WAITS static bool kind_of_chunk(struct mend_device *d, const uint8_t blob[16], struct blob_kind *ret_kind)
{
    struct blob_owner owner;
    struct arena      arena;
    int               rc;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    rc = blob_store_owner(d->device->blobs, blob, &arena, &owner);
    arena_done(&arena);
    if (rc == 0)
        *ret_kind = owner.kind;
    return rc == 0;
}

static bool belongs(const struct ring_set *set, uint32_t fragment, uint16_t device)
{
    return fragment < set->count && (set->device[fragment] == device || set->joining[fragment] == device);
}

WAITS bool mend_look_init(struct mend *mend, struct mend_device *d, const struct blob_held *held, uint32_t count,
                          struct mend_look *ret_look)
{
    const struct blob_directory *directory = &mend->o.directory;
    struct mend_look             look = { .kind = held->kind };
    const struct policy         *policy;
    const struct ring           *ring;
    struct ring_set              set;

    memcpy(look.blob, held->blob, 16);
    if (look.kind.k == 0 && !kind_of_chunk(d, held->blob, &look.kind))
        return false;
    if (look.kind.policy)
        look.policy = look.kind.policy - 1;
    else if (!guess(directory, &look.kind, &look.policy)) {
        counter_inc(mend_blobs_unplaced);
        return false;
    }
    ring = directory->ring(directory->ctx, look.policy);
    look.fragments = (uint32_t)look.kind.k + look.kind.m;
    if (!ring || look.fragments == 0 || look.fragments > POLICY_FRAGMENTS_MAX)
        return false;
    ring_lookup(ring, ring_partition(ring, slice_of(look.blob, 16)), &set);
    look.epoch = set.epoch;
    look.slots = set.count > look.fragments ? set.count : look.fragments;   /* A narrow blob may be on the ring's other places. */
    for (uint32_t f = 0; f < look.slots; f++) {
        bool joins = f < set.count && set.joining[f] != RING_NONE;

        look.target[f] = f >= set.count ? (uint16_t)RING_NONE : joins ? set.joining[f] : set.device[f];
        look.joins |= (uint32_t)joins << f;
        look.moves |= (uint32_t)(joins && set.device[f] != RING_NONE && directory->device_up(directory->ctx, set.device[f])) << f;
    }
    look.joins &= mend_all(&look);
    look.leaving = look.moves &= mend_all(&look);
    for (uint32_t i = 0; i < count; i++)
        look.end = held[i].end > look.end ? held[i].end : look.end;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t bit = UINT32_C(1) << held[i].fragment;

        if (held[i].bytes > look.bytes)
            look.bytes = held[i].bytes;
        if (held[i].chunks == look.end)
            look.here |= bit;
        if (!belongs(&set, held[i].fragment, d->device->id))
            look.strays |= bit;
    }
    policy = directory->policy(directory->ctx, look.policy);
    if (policy && policy->async && look.strays)   /* Others stand in for a far device as this one does. */
        look.moves = mend_all(&look);
    *ret_look = look;
    return true;
}

WAITS int mend_look_here(struct mend *mend, struct mend_device *d, const uint8_t blob[16], struct mend_look *ret_look)
{
    struct blob_held held[POLICY_FRAGMENTS_MAX + 2];
    uint32_t         count = 0, n = 0;
    bool             more;
    int              rc = blob_store_survey(d->device->blobs, blob, POLICY_FRAGMENTS_MAX + 2, held, &count, &more);

    if (rc)
        return rc;
    while (n < count && memcmp(held[n].blob, blob, 16) == 0)
        n++;
    return n && mend_look_init(mend, d, held, n, ret_look) ? 0 : -ENOENT;
}

uint32_t mend_rank(const struct mend_look *look, uint16_t device, uint32_t turn)
{
    uint32_t rank = 0;

    for (uint32_t i = 0; i < look->fragments; i++) {
        uint32_t f = (i + turn) % look->fragments;

        if (!(look->have >> f & 1))
            continue;
        if (look->target[f] == device)
            return rank;
        rank++;
    }
    return rank;   /* Behind all of them. */
}

/* --- Whether they are there. --- */

struct rpc_message *mend_have_message(uint16_t device, uint32_t count, Rs__BlobHave **ret_head)
{
    struct rpc_message *message = rpc_message_new();
    Rs__BlobHave       *head = message ? arena_new(&message->arena, Rs__BlobHave) : NULL;

    if (head) {
        rs__blob_have__init(head);
        head->device = device;
        head->blobs.data = arena_alloc(&message->arena, count * 16);
        head->ends = arena_array(&message->arena, uint32_t, count);
        message->head = &head->base;
    }
    if (!head || !head->blobs.data || !head->ends)
        return rpc_message_unref(message);
    *ret_head = head;
    return message;
}

/* One fragment to ask for. */
struct question {
    uint16_t device;
    uint16_t look;
    uint8_t  fragment;
};

static int by_device(const void *a, const void *b)
{
    const struct question *x = a, *y = b;

    if (x->device != y->device)
        return x->device < y->device ? -1 : 1;
    if (x->look != y->look)
        return x->look < y->look ? -1 : 1;
    return (x->fragment > y->fragment) - (x->fragment < y->fragment);
}

/* The questions [from, to) are for one device. */
static void send(struct mend *mend, struct rpc_fan *fan, const struct mend_look *look, const struct question *q, uint32_t from,
                 uint32_t to)
{
    const struct blob_directory *d = &mend->o.directory;
    const struct ring           *ring = d->ring(d->ctx, look[q[from].look].policy);
    const struct ring_device    *device = ring ? ring_device(ring, q[from].device) : NULL;
    struct rpc_message          *message;
    Rs__BlobHave                *head;

    if (!device || !d->device_up(d->ctx, q[from].device))
        return;
    message = mend_have_message(q[from].device, to - from, &head);
    if (!message)
        return;
    for (uint32_t i = from; i < to; i++) {
        if (i > from && q[i].look == q[i - 1].look)
            continue;   /* Two fragments of one blob on one device. */
        memcpy(head->blobs.data + head->blobs.len, look[q[i].look].blob, 16);
        head->blobs.len += 16;
        head->ends[head->n_ends++] = look[q[i].look].end;
        head->missed = head->missed || look[q[i].look].missed;
    }
    rpc_fan_send(fan, from, device->node, METHOD_BLOB_HAVE, 0, message);
    rpc_message_unref(message);
}

static void saw(struct mend_look *look, uint32_t slot, uint32_t whole, bool full)
{
    uint32_t bit = (UINT32_C(1) << slot) & mend_all(look);

    look->held[slot] = whole & mend_all(look);
    look->anywhere |= look->held[slot];
    look->have |= whole & bit;
    look->heard |= UINT32_C(1) << slot;
    look->answered |= bit;
    look->reach |= full ? 0 : bit;
}

static void take(struct mend_look *look, const struct question *q, uint32_t count, const struct rpc_reply *reply)
{
    const Rs__BlobHaveReply *r = reply->message ? (const Rs__BlobHaveReply *)reply->message->head : NULL;
    uint32_t                 from = reply->tag, at = 0;

    if (reply->code || !r)
        return;
    for (uint32_t i = from; i < count && q[i].device == q[from].device; i++) {
        struct mend_look *l = &look[q[i].look];

        at += i > from && q[i].look != q[i - 1].look;
        if (at >= r->n_whole)
            return;
        saw(l, q[i].fragment, r->whole[at], r->full);
    }
}

/* Adds the questions for the slots of look[i] from 'first' on. */
static uint32_t add_questions(const struct mend_device *d, struct mend_look *look, uint32_t i, uint32_t first, struct question *q, uint32_t n)
{
    for (uint32_t slot = first; slot < look[i].slots; slot++)
        if (d && look[i].target[slot] == d->device->id)
            saw(&look[i], slot, look[i].here, d->device->full);
        else if (look[i].target[slot] != RING_NONE)
            q[n++] = (struct question) { look[i].target[slot], (uint16_t)i, (uint8_t)slot };
    return n;
}

WAITS static void ask_questions(struct mend *mend, struct mend_look *look, struct question *q, uint32_t n)
{
    struct rpc_fan          fan;
    const struct rpc_reply *reply;

    qsort(q, n, sizeof *q, by_device);
    rpc_fan_open(&fan, mend->o.rpc, env_now(mend->env) + MEND_CALL_MS * NS_PER_MS);
    for (uint32_t from = 0, to; from < n; from = to) {
        for (to = from + 1; to < n && q[to].device == q[from].device; to++)
            ;
        send(mend, &fan, look, q, from, to);
    }
    while (rpc_fan_next(&fan, fan.deadline, &reply) == 0)
        take(look, q, n, reply);
    rpc_fan_close(&fan);
}

static bool is_asked(const struct mend_look *look, uint16_t device)
{
    for (uint32_t slot = 0; slot < look->slots; slot++)
        if (look->target[slot] == device)
            return true;
    return false;
}

/* So many more of those in service, in the order of the walk. */
static void add_handoffs(const struct mend *mend, struct mend_look *look, uint32_t more)
{
    const struct blob_directory *directory = &mend->o.directory;
    const struct ring           *ring = directory->ring(directory->ctx, look->policy);
    struct ring_handoff          walk;
    uint16_t                     id;

    if (!ring)
        return;
    ring_handoff_init(&walk, ring, ring_partition(ring, slice_of(look->blob, 16)));
    while (more > 0 && look->slots < POLICY_FRAGMENTS_MAX && (id = ring_handoff_next(&walk)) != RING_NONE)
        if (directory->device_up(directory->ctx, id) && !is_asked(look, id)) {
            look->target[look->slots++] = id;
            more--;
        }
}

/* The next device in service that has no slot; RING_NONE at the end. */
static uint16_t next_unasked(const struct mend *mend, struct mend_look *look)
{
    const struct blob_directory *directory = &mend->o.directory;
    const struct ring           *ring = directory->ring(directory->ctx, look->policy);

    while (ring && look->swept < ring_device_end(ring)) {
        uint16_t id = (uint16_t)look->swept++;

        if (ring_device(ring, id) && directory->device_up(directory->ctx, id) && !is_asked(look, id))
            return id;
    }
    return RING_NONE;
}

/* Adds such devices. Where the slots are used up, it first frees those that are known to hold nothing. Returns the first new slot. */
static uint32_t add_unasked(const struct mend *mend, struct mend_look *look)
{
    uint16_t id = next_unasked(mend, look);

    if (id != RING_NONE && look->slots == POLICY_FRAGMENTS_MAX) {
        uint32_t heard = look->heard;

        look->slots = look->fragments;
        look->heard &= mend_all(look);
        for (uint32_t slot = look->fragments; slot < POLICY_FRAGMENTS_MAX; slot++) {
            if (heard >> slot & 1 && !look->held[slot])
                continue;
            look->target[look->slots] = look->target[slot];
            look->held[look->slots] = look->held[slot];
            look->heard |= (heard >> slot & 1) << look->slots++;
        }
    }
    uint32_t first = look->slots;
    while (id != RING_NONE && look->slots < POLICY_FRAGMENTS_MAX) {
        look->held[look->slots] = 0;
        look->target[look->slots++] = id;
        id = look->slots < POLICY_FRAGMENTS_MAX ? next_unasked(mend, look) : RING_NONE;
    }
    return first;
}

/* A drive that a fragment moves away from is neither a target nor a handoff, but may hold others of a degraded write. */
static void add_leaving(const struct mend *mend, struct mend_look *look)
{
    const struct blob_directory *directory = &mend->o.directory;
    const struct ring           *ring = directory->ring(directory->ctx, look->policy);
    struct ring_set              set;

    if (!ring)
        return;
    ring_lookup(ring, ring_partition(ring, slice_of(look->blob, 16)), &set);
    for (uint32_t f = 0; f < set.count && look->slots < POLICY_FRAGMENTS_MAX; f++)
        if (look->leaving >> f & 1 && !is_asked(look, set.device[f]))
            look->target[look->slots++] = set.device[f];
}

/* Asks handoffs about the blobs that look at least this bad. */
WAITS static void ask_handoffs(struct mend *mend, const struct mend_device *d, struct mend_look *look, uint32_t count, struct question *q,
                               enum mend_health from, uint32_t handoffs)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < count; i++) {
        uint32_t         asked = look[i].slots;
        enum mend_health health = mend_health_of(&look[i], d ? d->device->id : RING_NONE);

        if (health == MEND_LOST)
            add_leaving(mend, &look[i]);
        if (health >= from)
            add_handoffs(mend, &look[i], handoffs);
        n = add_questions(d, look, i, asked, q, n);
    }
    if (n)
        ask_questions(mend, look, q, n);
}

/* Stand-ins leave the walk with their weight, and readers ask them last. So no blob is lost before every device was asked. */
WAITS static void ask_the_rest(struct mend *mend, const struct mend_device *d, struct mend_look *look, uint32_t count, struct question *q)
{
    for (bool more = true; more && !task_cancelled();) {
        uint32_t n = 0;

        more = false;
        for (uint32_t i = 0; i < count; i++) {
            if (mend_health_of(&look[i], d ? d->device->id : RING_NONE) != MEND_LOST)
                continue;
            uint32_t first = add_unasked(mend, &look[i]);
            more = more || first < look[i].slots;
            n = add_questions(d, look, i, first, q, n);
        }
        if (n)
            ask_questions(mend, look, q, n);
    }
}

WAITS int mend_ask(struct mend *mend, const struct mend_device *d, struct mend_look *look, uint32_t count)
{
    struct question *q = malloc((count * POLICY_FRAGMENTS_MAX + 1) * sizeof *q);
    uint32_t         n = 0;

    if (!q)
        return -ENOMEM;
    for (uint32_t i = 0; i < count; i++) {
        look[i].heard = look[i].swept = 0;
        look[i].anywhere = look[i].here & mend_all(&look[i]);
        n = add_questions(d, look, i, 0, q, n);
    }
    ask_questions(mend, look, q, n);
    for (uint32_t i = 0; i < count; i++)
        if (look[i].kind.erasure)   /* Who holds it out of place sends it. */
            look[i].moves |= look[i].anywhere & ~look[i].have & ~look[i].here;
    ask_handoffs(mend, d, look, count, q, MEND_ENDANGERED, MEND_HANDOFFS_ASKED);
    /* A stand-in in the right failure domain may come late in the walk. */
    ask_handoffs(mend, d, look, count, q, MEND_LOST, POLICY_FRAGMENTS_MAX);
    ask_the_rest(mend, d, look, count, q);
    free(q);
    return task_cancelled() ? -ECANCELED : 0;
}
