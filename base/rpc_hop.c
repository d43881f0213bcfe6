/* Calls that pass between the ends of one process, each on its own loop.
 *
 * A hop is posted from the end that took a call to the end that serves it, or that relays it to another node, and
 * comes back with the answer. It belongs to one loop at a time. Messages are immutable, so they are not copied. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/counter.h"
#include "base/rpc_private.h"
#include "base/worker.h"

COUNTER(rpc_calls_between_loops, "Calls that were passed to another event loop of this process.");
COUNTER(rpc_calls_relayed,
        "Calls to other nodes that the control loop sent for a loop without a connection.");

struct rpc_hop {
    struct worker_job job; /* First. */
    struct rpc *origin, *target;
    struct rpc_request request;
    struct rpc_message *message; /* The request's, then the reply. */
    uint64_t call_id;
    uint32_t node; /* That a relay calls. */
    uint32_t reply_bytes;
    bool local; /* The origin's own call, rather than another node's. */
    bool sent, in_order;
    int code;
    char trace[TASK_TRACE_MAX];
    char text[ERROR_TEXT_MAX];
};

void rpc_join(struct rpc *rpc, struct rpc *first)
{
    assert(rpc->node == first->node && first->first == first);
    rpc->first = first;
}

void rpc_set_router(struct rpc *first, rpc_router router, void *ctx)
{
    first->router = router;
    first->router_ctx = ctx;
}

void rpc_serve_own_calls(struct rpc *rpc, uint16_t method)
{
    assert(method < RPC_METHOD_MAX && rpc->methods[method].handler);
    rpc->methods[method].stays = true;
}

/* --- The way back. --- */

static void on_return(struct worker_job *job)
{
    struct rpc_hop *hop = (struct rpc_hop *)job;

    rpc_quota_give(&hop->origin->hops, hop->request.flow, 1);
    rpc_answer(hop->origin, &hop->request, hop->call_id, hop->local, hop->code, hop->sent, hop->message,
               hop->text);
    free(hop);
}

void rpc_hop_return(struct rpc_hop *hop, int code, bool sent, struct rpc_message *reply, const char *text)
{
    hop->code = code;
    hop->sent = sent;
    hop->message = reply;
    hop->text[0] = '\0';
    if (code)
        snprintf(hop->text, sizeof hop->text, "%s", text);
    hop->job.done = on_return;
    env_post(hop->origin->env, &hop->job);
}

/* --- The way there. --- */

static int hop_post(struct rpc *origin, const struct rpc_hop *plan, const char *trace)
{
    if (!rpc_quota_admits(&origin->hops, plan->request.flow, RPC_HOPS_MAX))
        return -E_OVERLOAD;
    struct rpc_hop *hop = malloc(sizeof *hop);
    if (!hop)
        return -ENOMEM;
    *hop = *plan;
    hop->origin = origin;
    if (hop->message)
        rpc_message_ref(hop->message);
    memcpy(hop->trace, trace, strlen(trace) + 1);
    rpc_quota_take(&origin->hops, hop->request.flow, 1);
    env_post(hop->target->env, &hop->job);
    return 0;
}

static void on_request(struct worker_job *job)
{
    struct rpc_hop *hop = (struct rpc_hop *)job;
    int rc = rpc_serve(hop->target, &hop->request, hop->message, hop->call_id, hop->local, hop->trace, hop);

    if (rc)
        rpc_hop_return(hop, rc == -ECANCELED ? -E_UNAVAILABLE : rc, false, NULL, error_text(rc));
}

int rpc_route(struct rpc *rpc, const struct rpc_request *request, struct rpc_message *message,
              uint64_t call_id, bool local, const char *trace)
{
    struct rpc *first = rpc->first, *target = NULL;
    struct rpc_request routed = *request;

    routed.message = message;
    if (local && request->method < RPC_METHOD_MAX && rpc->methods[request->method].stays)
        target = rpc;
    else if (first->router)
        target = first->router(first->router_ctx, &routed);
    if (!target)
        target = first;
    if (target == rpc)
        return rpc_serve(rpc, request, message, call_id, local, trace, NULL);

    struct rpc_hop plan = {.job.done = on_request,
                           .target = target,
                           .request = routed,
                           .message = message,
                           .call_id = call_id,
                           .local = local};
    counter_inc(rpc_calls_between_loops);
    int rc = hop_post(rpc, &plan, trace ? trace : task_trace());
    rpc_message_unref(message);
    return rc;
}

/* --- Relays. --- */

WAITS static void relay_task(void *arg)
{
    struct rpc_hop *hop = arg;
    struct rpc *rpc = hop->target;
    const struct rpc_reply *reply;
    struct rpc_fan fan;

    task_set_trace(hop->trace);
    task_set_flow(hop->request.flow);
    rpc_fan_open(&fan, rpc, hop->request.deadline);
    fan.in_order = hop->in_order;
    fan.reply_bytes = hop->reply_bytes;
    rpc_fan_send(&fan, 0, hop->node, hop->request.method, hop->request.epoch, hop->message);
    rpc_message_unref(hop->message);
    int rc = rpc_fan_next(&fan, fan.deadline, &reply);
    if (rc)
        rpc_hop_return(hop, rc == -ETIMEDOUT ? rc : -E_CLOSED, true, NULL, error_text(rc));
    else
        rpc_hop_return(hop, reply->code, reply->sent, reply->message ? rpc_message_ref(reply->message) : NULL,
                       reply->text);
    rpc_fan_close(&fan);
    rpc_quota_give(&rpc->relays, task_flow(), 1);
}

static void on_relay(struct worker_job *job)
{
    struct rpc_hop *hop = (struct rpc_hop *)job;
    struct rpc *rpc = hop->target;

    if (rpc_quota_admits_task(&rpc->relays, hop->request.flow, RPC_RELAYS_MAX) &&
        env_spawn(rpc->env, "rpc-relay", relay_task, hop) == 0) {
        rpc_quota_take(&rpc->relays, hop->request.flow, 1);
        return;
    }
    rpc_message_unref(hop->message);
    rpc_hop_return(hop, -E_OVERLOAD, false, NULL, error_text(-E_OVERLOAD));
}

int rpc_relay(struct rpc *rpc, const struct rpc_call *call)
{
    struct rpc_hop plan = {.job.done = on_relay,
                           .target = rpc->first,
                           .request = {.method = call->method,
                                       .epoch = call->epoch,
                                       .deadline = call->deadline,
                                       .flow = call->flow},
                           .message = call->message,
                           .call_id = call->id,
                           .node = call->peer->node,
                           .reply_bytes = call->fetches ? (uint32_t)call->bytes : 0,
                           .in_order = call->fan->in_order,
                           .local = true};

    counter_inc(rpc_calls_relayed);
    return hop_post(rpc, &plan, task_trace());
}
