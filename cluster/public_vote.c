/* cluster/public_vote.c - see public_vote.h. */
#include "cluster/public_vote.h"

#include <stdio.h>

#include "base/record.h"
#include "cluster/cloud_private.h"
#include "cluster/rooms.h"
#include "storage/device/mutant.h"

enum { STRAGGLER_MS = 100 /* For further answers, where they hardly matter. */ };

bool public_vote_grant(struct public_vote *vote, uint32_t node, int64_t stamp, bool sole, int64_t now)
{
    bool bound = now < vote->until;

    if (!vote->opened || (!sole && now - vote->opened < PUBLIC_VOTE_MS * NS_PER_MS))
        return false;
    if (bound && vote->node != node && !mutant(MUTANT_VOTE_UNBOUND))
        return false;
    if (!bound || stamp > vote->stamp)
        vote->stamp = stamp;
    vote->node = node;
    vote->until = now + PUBLIC_VOTE_MS * NS_PER_MS;
    return true;
}

void public_vote_release(struct public_vote *vote, uint32_t node, int64_t stamp)
{
    if (vote->node == node && stamp >= vote->stamp)
        vote->until = 0;
    if (vote->holder == node)
        vote->holder = 0;
}

uint32_t public_vote_lifetime_s(int64_t stamp, int64_t now)
{
    int64_t left = stamp + (PUBLIC_VOTE_MS - PUBLIC_MARGIN_MS) * NS_PER_MS - now;

    return left > 0 ? (uint32_t)(left / NS_PER_S) : 0;
}

uint32_t public_vote_holder(const struct cloud *cloud)
{
    const struct public_vote *vote = &cloud->address->vote;
    bool recent = env_now(cloud->env) - vote->held_at < PUBLIC_VOTE_MS * NS_PER_MS;

    return recent && strcmp(vote->held, cloud->address->ip) == 0 ? vote->holder : 0;
}

/* --- The voter. --- */

static bool is_voter(const struct cloud_node *node)
{
    return node->record && !node->record->left && (node->record->roles & (NODE_STORAGE | NODE_PROXY));
}

static uint32_t count_voters(const struct cloud_plan *plan)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < plan->node_count; i++)
        count += is_voter(&plan->nodes[i]);
    return count;
}

static int answer(struct cloud *cloud, uint32_t node, const Rs__PublicClaim *claim)
{
    struct public_vote *vote = &cloud->address->vote;
    uint32_t voters = count_voters(cloud->plan);
    int64_t now = env_now(cloud->env);

    if (claim->resign) {
        public_vote_release(vote, node, claim->stamp);
        return 0;
    }
    if (claim->held[0]) {
        vote->holder = node;
        vote->held_at = now;
        snprintf(vote->held, sizeof vote->held, "%s", claim->held);
    }
    /* Majorities of two lists of members overlap only if those differ by at most one. */
    if (claim->voters > voters + 1 || voters > claim->voters + 1)
        return -E_CONFLICT;
    return public_vote_grant(vote, node, claim->stamp, voters == 1, now) ? 0 : -E_CONFLICT;
}

WAITS static int handle(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                        struct error *err)
{
    (void)reply;
    (void)err;
    return answer(ctx, cloud_node_of(request->from), (const Rs__PublicClaim *)request->message->head);
}

void public_vote_serve(struct cloud *cloud, struct rpc *rpc)
{
    if (rpc_node(rpc) == cloud->plan->node_id) /* A successor has no vote until its predecessor is gone. */
        cloud->address->vote.opened = env_now(cloud->env);
    rpc_register(rpc, METHOD_PUBLIC_CLAIM, "public-claim", &rs__public_claim__descriptor, NULL, handle,
                 cloud);
}

/* --- The candidate. --- */

static uint32_t weigh(const struct cloud *cloud, const struct cloud_node *node)
{
    return is_voter(node) ? rooms_vote_weight(cloud, node->record, is_voter) : 0;
}

/* Also to nodes without a vote, which report the holder. A call's tag is its weight. Returns the own vote. */
static uint32_t send_to_all(struct cloud *cloud, struct rpc_fan *fan, const Rs__PublicClaim *claim)
{
    const struct cloud_plan *plan = cloud->plan;
    struct rpc_message *message = rpc_message_new();
    uint32_t own = 0;

    if (!message)
        return 0;
    message->head = record_copy(&message->arena, &claim->base);
    for (uint32_t i = 0; message->head && i < plan->node_count; i++) {
        const struct cloud_node *node = &plan->nodes[i];

        if (node->id == plan->node_id)
            own = answer(cloud, node->id, claim) == 0 ? weigh(cloud, node) : 0;
        else if (node->record && !node->record->left)
            rpc_fan_send(fan, weigh(cloud, node), node->id, METHOD_PUBLIC_CLAIM, 0, message);
    }
    rpc_message_unref(message);
    return own;
}

int public_vote_claim(struct cloud *cloud, int64_t stamp, const char *held)
{
    Rs__PublicClaim claim = RS__PUBLIC_CLAIM__INIT;
    int64_t deadline = stamp + PUBLIC_ASK_MS * NS_PER_MS;
    const struct rpc_reply *reply;
    struct rpc_fan fan;

    claim.stamp = stamp;
    claim.held = (char *)held;
    claim.voters = count_voters(cloud->plan);
    rpc_fan_open(&fan, cloud->rpc, deadline);
    uint32_t votes = send_to_all(cloud, &fan, &claim), all = 0;
    for (uint32_t i = 0; i < cloud->plan->node_count; i++)
        all += weigh(cloud, &cloud->plan->nodes[i]);
    while (2 * votes <= all && rpc_fan_next(&fan, deadline, &reply) == 0) {
        votes += reply->code == 0 ? reply->tag : 0;
        /* A split vote must not wait for the dead holder to decide it. */
        if (reply->tag && reply->code == -E_CONFLICT && !held[0])
            deadline = env_now(cloud->env) + STRAGGLER_MS * NS_PER_MS;
    }
    rpc_fan_close(&fan);
    return 2 * votes > all ? 0 : -E_CONFLICT;
}

void public_vote_resign(struct cloud *cloud, int64_t stamp)
{
    Rs__PublicClaim claim = RS__PUBLIC_CLAIM__INIT;
    int64_t now = env_now(cloud->env);
    const struct rpc_reply *reply;
    struct rpc_fan fan;

    claim.stamp = stamp;
    claim.resign = true;
    rpc_fan_open(&fan, cloud->rpc, now + PUBLIC_ASK_MS * NS_PER_MS);
    (void)send_to_all(cloud, &fan, &claim);
    while (rpc_fan_next(&fan, now + STRAGGLER_MS * NS_PER_MS, &reply) == 0)
        ;
    rpc_fan_close(&fan);
}
