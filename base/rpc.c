/* base/rpc.c - what a node answers: its handlers, frames that arrive, set-up.
 * Calls that it makes are in rpc_call.c. */
#include "base/rpc.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/counter.h"
#include "base/rpc_private.h"

COUNTER(rpc_serving_refused, "Calls that came in while too many handlers ran, or while the node was stopping.");
COUNTER(rpc_calls_lost, "Calls whose connection broke before the answer.");
COUNTER(rpc_replies_late, "Answers that nobody waited for any more (late or duplicate).");
COUNTER(rpc_replies_unsent, "Answers that could not be sent, because the connection was gone or its queue was full.");
COUNTER(rpc_frames_bad, "Frames refused: damaged, foreign or too new.");

/* --- Records --- */

static struct rpc_serving *serving_new(struct rpc *rpc)
{
    struct rpc_serving *serving = rpc->serving_pool;

    if (!serving)
        return malloc(sizeof *serving);
    rpc->serving_pool = serving->next;
    rpc->serving_pool_count--;
    return serving;
}

static void serving_drop(struct rpc *rpc, struct rpc_serving *serving)
{
    rpc_message_unref(serving->message);
    if (rpc->serving_pool_count == RPC_POOL_MAX) {
        free(serving);
        return;
    }
    serving->next = rpc->serving_pool;
    rpc->serving_pool = serving;
    rpc->serving_pool_count++;
}

/* --- Serving --- */

static void answer_local(struct rpc *rpc, uint64_t call_id, int code, bool sent, struct rpc_message *reply, const char *text)
{
    struct rpc_call *call = rpc_slot_find(rpc, call_id);
    struct rpc_peer *relayed_to = call ? call->peer : NULL;

    if (!call) {
        counter_inc(rpc_replies_late);
        rpc_message_unref(reply);
        return;
    }
    if (relayed_to && reply)
        rpc_call_timed(rpc, call, reply->payload_bytes);
    rpc_call_land(rpc, call, code, sent, text, reply);
    rpc_peer_pump(rpc, relayed_to);
}

static int send_reply(struct rpc *rpc, struct rpc_header *header, uint32_t lane, const struct rpc_message *reply, const char *text)
{
    struct rpc_frame frame;
    uint8_t         *memory;
    int              rc = rpc_frame_pack(header, slice_str(text), reply, &frame, &memory);

    if (rc)
        return rc;
    frame.lane = lane;
    rc = rpc->transport.send ? rpc->transport.send(rpc->transport.ctx, header->to, &frame) : -E_UNAVAILABLE;
    free(memory);
    return rc;
}

static void answer_remote(struct rpc *rpc, const struct rpc_request *request, uint64_t call_id, int code,
                          const struct rpc_message *reply, const char *text)
{
    struct rpc_header header = {
        .kind = RPC_REPLY, .method = request->method, .code = code, .from = rpc->node,
        .to = request->from, .cluster_id = rpc->cluster_id, .epoch = request->epoch,
        .call_id = call_id, .left_ms = RPC_LEFT_FOREVER, .flow = request->flow,
    };
    uint32_t lane = request->credential.lane;
    int      rc = send_reply(rpc, &header, lane, reply, code ? text : "");

    if (rc == -E_LIMIT) {
        header.code = -E_LIMIT;
        rc = send_reply(rpc, &header, lane, NULL, "the reply is too large");
    }
    if (rc < 0)
        counter_inc(rpc_replies_unsent);
    if (rc != -E_OVERLOAD)
        return;
    /* Without a notice, the caller would wait until its deadline. The handler may have run, so the code leaves the outcome open. */
    header.code = -E_CLOSED;
    header.flow.flow_class = FLOW_INTERACTIVE;
    (void)send_reply(rpc, &header, lane, NULL, "the node's queue had no room for the reply");
}

void rpc_answer(struct rpc *rpc, const struct rpc_request *request, uint64_t call_id, bool local, int code, bool sent,
                struct rpc_message *reply, const char *text)
{
    if (local && !rpc->env->dead) {
        answer_local(rpc, call_id, code, sent, reply, text);
        return;
    }
    if (!rpc->env->dead)
        answer_remote(rpc, request, call_id, code, reply, text);
    rpc_message_unref(reply);
}

/* Takes 'reply' (may be NULL). */
static void serving_answer(struct rpc *rpc, struct rpc_serving *serving, int code, struct rpc_message *reply, const char *text)
{
    serving->answered = true;
    if (serving->hop)
        rpc_hop_return(serving->hop, code, true, reply, text);
    else
        rpc_answer(rpc, &serving->request, serving->call_id, serving->local, code, true, reply, text);
}

/* Takes 'reply' (may be NULL) and 'serving'. */
static void serving_end(struct rpc *rpc, struct rpc_serving *serving, int code, struct rpc_message *reply,
                        const char *text)
{
    if (code > 0 || code <= -E_END_)
        code = -EIO;   /* A handler's mistake must not look like success. */
    if (serving->answered)
        rpc_message_unref(reply);
    else
        serving_answer(rpc, serving, code, reply, text);
    serving_drop(rpc, serving);
}

static void serve(void *arg)
{
    struct rpc_serving       *serving = arg;
    struct rpc               *rpc = serving->request.rpc;
    const struct rpc_method  *method = &rpc->methods[serving->request.method];
    struct rpc_message       *reply = NULL;
    struct error              err;
    int                       rc = 0;

    err.text[0] = 0;
    serving->task = task_self();
    task_set_flow(serving->request.flow);
    if (!serving->local || serving->hop)
        task_set_trace(serving->trace);
    if (env_now(rpc->env) >= serving->request.deadline)
        rc = -ETIMEDOUT;   /* Nobody waits any more. */
    else if (!method->handler)
        rc = -ENOSYS;
    else if (rpc->guard && !serving->local)
        rc = rpc->guard(rpc->guard_ctx, &serving->request, &err);
    if (rc == 0 && !(reply = rpc_message_new()))
        rc = -ENOMEM;
    if (rc == 0)
        rc = method->handler(method->ctx, &serving->request, reply, &err);
    /* As after unpacking: a caller on the own node sees a head of defaults too. */
    if (reply && !reply->head && method->reply) {
        reply->head = arena_alloc(&reply->arena, method->reply->sizeof_message);
        if (reply->head)
            protobuf_c_message_init(method->reply, reply->head);
    }
    *(serving->prev ? &serving->prev->next : &rpc->serving_first) = serving->next;
    if (serving->next)
        serving->next->prev = serving->prev;
    rpc_quota_give(&rpc->handlers, serving->request.flow, 1);
    if (--rpc->serving == 0 && rpc->refusing)
        waitq_wake_all(&rpc->idle_q);
    serving_end(rpc, serving, rc, reply, rc == 0 ? "" : err.text[0] ? err.text : error_text(rc));
}

/* Takes 'message'. The caller's error is returned, not answered. */
int rpc_serve(struct rpc *rpc, const struct rpc_request *request, struct rpc_message *message,
              uint64_t call_id, bool local, const char *trace, struct rpc_hop *hop)
{
    struct rpc_serving *serving;
    int                 rc;

    if (rpc->refusing || !rpc_quota_admits_task(&rpc->handlers, request->flow, RPC_SERVING_MAX)) {
        counter_inc(rpc_serving_refused);
        rpc_message_unref(message);
        return rpc->refusing ? -E_UNAVAILABLE : -E_OVERLOAD;
    }
    serving = serving_new(rpc);
    if (!serving) {
        rpc_message_unref(message);
        return -ENOMEM;
    }
    serving->request = *request;
    serving->request.rpc = rpc;
    serving->request.roles = RPC_ROLES_ALL;
    serving->request.message = message;
    serving->message = message;
    serving->call_id = call_id;
    serving->local = local;
    serving->answered = false;
    serving->hop = hop;
    if (trace)
        memcpy(serving->trace, trace, sizeof serving->trace);
    rc = env_spawn(rpc->env, rpc->methods[request->method].known ? rpc->methods[request->method].name : "rpc",
                   serve, serving);
    if (rc < 0) {
        serving_drop(rpc, serving);
        return rc;
    }
    rpc->serving++;
    rpc_quota_take(&rpc->handlers, request->flow, 1);
    serving->task = NULL;
    serving->prev = NULL;
    serving->next = rpc->serving_first;
    if (serving->next)
        serving->next->prev = serving;
    rpc->serving_first = serving;
    return 0;
}

void rpc_answer_early(struct rpc *rpc, bool (*match)(const void *arg, const struct rpc_request *request), const void *arg,
                      int code, const char *text)
{
    for (struct rpc_serving *serving = rpc->serving_first; serving && !rpc->env->dead; serving = serving->next) {
        if (!serving->answered && match(arg, &serving->request))
            serving_answer(rpc, serving, code, NULL, text);
    }
}

/* --- Frames that arrive --- */

static int deliver_request(struct rpc *rpc, const struct rpc_header *header, const struct rpc_credential *credential, struct slice head,
                           const struct buf_part *payload, uint32_t payload_count)
{
    const ProtobufCMessageDescriptor *type = rpc->methods[header->method].request;
    bool                              known = rpc->methods[header->method].handler || (type && rpc->first->router);
    struct rpc_message               *message = NULL;
    struct rpc_request                request = {
        .credential = *credential, .flow = flow_of_transfer(header->flow, header->payload_size),
        .from = header->from, .method = header->method, .epoch = header->epoch,
        .deadline = header->left_ms == RPC_LEFT_FOREVER ? TASK_FOREVER
                                                        : env_now(rpc->env) + header->left_ms * NS_PER_MS,
    };
    int rc = known ? rpc_message_unpack(type, head, payload, payload_count, &message) : -ENOSYS;

    if (rc == 0)
        rc = rpc_route(rpc, &request, message, header->call_id, false, header->trace);
    if (rc < 0 && rc != -ECANCELED)
        answer_remote(rpc, &request, header->call_id, rc, NULL, error_text(rc));
    return 0;
}

static int deliver_reply(struct rpc *rpc, const struct rpc_header *header, struct slice text, struct slice head,
                         const struct buf_part *payload, uint32_t payload_count)
{
    struct rpc_call    *call = rpc_slot_find(rpc, header->call_id);
    struct rpc_message *message = NULL;
    struct rpc_peer    *peer;
    char                words[ERROR_TEXT_MAX];
    int                 code = header->code, rc;

    if (!call || !call->peer || call->peer->node != header->from || call->state != CALL_FLYING) {
        counter_inc(rpc_replies_late);
        return 0;
    }
    peer = call->peer;
    rpc_call_timed(rpc, call, header->head_size + header->payload_size);
    if (text.size)
        memcpy(words, text.data, text.size);
    words[text.size] = '\0';
    if (call->fan) {
        rc = rpc_message_unpack(rpc->methods[call->method].reply, head, payload, payload_count, &message);
        /* What can't be understood may have taken effect: not the handler's refusal. */
        if (rc < 0 && code == 0) {
            code = rc == -ENOMEM ? -ENOMEM : -E_CORRUPT;
            snprintf(words, sizeof words, "%s", "the reply can't be unpacked");
        }
    }
    rpc_call_land(rpc, call, code, true, words, message);
    rpc_peer_pump(rpc, peer);
    return 0;
}

int rpc_deliver(struct rpc *rpc, uint32_t from, struct slice head, const struct buf_part *payload,
                uint32_t payload_count, uint64_t tail)
{
    static const struct rpc_credential none;

    return rpc_deliver_as(rpc, from, &none, head, payload, payload_count, tail);
}

int rpc_deliver_as(struct rpc *rpc, uint32_t from, const struct rpc_credential *credential, struct slice head,
                   const struct buf_part *payload, uint32_t payload_count, uint64_t tail)
{
    struct rpc_header header;
    struct slice      text, packed;
    int               rc = rpc_frame_unpack(head, payload, payload_count, tail, &header, &text, &packed);

    if (rc == 0 && (header.cluster_id != rpc->cluster_id || header.from != from ||
                    header.to != rpc->node || from == rpc->node))
        rc = -E_FORBIDDEN;
    if (rc < 0) {
        counter_inc(rpc_frames_bad);
        return rc;
    }
    _Atomic bool *heard = &rpc->first->heard[from % RPC_HEARD_SLOTS];
    if (!*heard)   /* All loops share the cache line. */
        *heard = true;
    if (rpc->env->dead || header.kind == RPC_PING)
        return 0;
    return header.kind == RPC_REQUEST ? deliver_request(rpc, &header, credential, packed, payload, payload_count)
                                      : deliver_reply(rpc, &header, text, packed, payload, payload_count);
}

bool rpc_take_heard(struct rpc *first, uint32_t node)
{
    return atomic_exchange(&first->heard[node % RPC_HEARD_SLOTS], false);
}

void rpc_peer_lost(struct rpc *rpc, uint32_t node)
{
    struct rpc_peer *peer = rpc_peer_find(rpc, node);

    if (!peer)
        return;
    /* Only those of now: the answers may lead to new calls. */
    for (uint32_t left = peer->flying.count; left > 0; left--) {
        counter_inc(rpc_calls_lost);
        rpc_call_land(rpc, peer->flying.first, -E_CLOSED, true, "the connection to the node broke", NULL);
    }
    rpc_peer_pump(rpc, peer);
}

/* --- Set-up --- */

struct rpc *rpc_new(struct env *env, uint64_t cluster_id)
{
    return rpc_new_as(env, cluster_id, env->node_id);
}

struct rpc *rpc_new_as(struct env *env, uint64_t cluster_id, uint32_t node)
{
    struct rpc *rpc = calloc(1, sizeof *rpc);

    if (!rpc)
        return NULL;
    rpc->env = env;
    rpc->first = rpc;
    rpc->node = node;
    rpc->cluster_id = cluster_id;
    rpc->generation = env_random64(env) >> (RPC_SLOT_BITS + 1);
    return rpc;
}

struct rpc *rpc_free(struct rpc *rpc)
{
    if (!rpc)
        return NULL;
    assert(rpc->serving == 0);
    for (uint32_t i = 0; i < rpc->peers_capacity; i++) {
        struct rpc_peer *peer = rpc->peers[i];

        if (!peer)
            continue;
        assert(peer->small.waiting.count == 0 && peer->large.waiting.count == 0 && peer->fetches.waiting.count == 0);
        while (peer->flying.first) {
            assert(!peer->flying.first->fan);
            rpc_call_land(rpc, peer->flying.first, -ECANCELED, true, "", NULL);
        }
        free(peer);
    }
    while (rpc->call_pool) {
        struct rpc_call *call = rpc->call_pool;

        rpc->call_pool = call->fan_next;
        free(call);
    }
    while (rpc->serving_pool) {
        struct rpc_serving *serving = rpc->serving_pool;

        rpc->serving_pool = serving->next;
        free(serving);
    }
    free(rpc->peers);
    free(rpc->slots);
    free(rpc);
    return NULL;
}

void rpc_register(struct rpc *rpc, uint16_t method, const char *name, const ProtobufCMessageDescriptor *request,
                  const ProtobufCMessageDescriptor *reply, rpc_handler handler, void *ctx)
{
    struct rpc_method *m;

    assert(method < RPC_METHOD_MAX);
    m = &rpc->methods[method];
    assert(!m->known || (m->request == request && m->reply == reply));
    if (m->known && !handler)
        return;   /* Only the types, and those are known. */
    assert(!m->handler || m->handler == handler);
    *m = (struct rpc_method) { name, request, reply, handler, ctx, true, m->stays };
}

WAITS static int wait_idle(struct rpc *rpc, int64_t deadline)
{
    int rc = 0;

    while (rpc->serving > 0 && rc == 0)
        rc = waitq_wait(&rpc->idle_q, deadline);
    return rpc->serving > 0 ? rc : 0;
}

WAITS int rpc_stop_serving(struct rpc *rpc, int64_t grace, int64_t deadline)
{
    rpc->refusing = true;
    if (wait_idle(rpc, grace) == 0)
        return 0;
    for (struct rpc_serving *serving = rpc->serving_first; serving; serving = serving->next)
        if (serving->task)
            task_cancel(serving->task);
    return wait_idle(rpc, deadline);
}

void rpc_set_guard(struct rpc *rpc, rpc_guard guard, void *ctx)
{
    rpc->guard = guard;
    rpc->guard_ctx = ctx;
}

void rpc_set_transport(struct rpc *rpc, const struct rpc_transport *transport)
{
    rpc->transport = *transport;
}

uint32_t rpc_node(const struct rpc *rpc)
{
    return rpc->node;
}

struct env *rpc_env(const struct rpc *rpc)
{
    return rpc->env;
}
