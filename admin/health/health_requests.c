/* admin/health/health_requests.c - see health_requests.h. */
#include "admin/health/health_requests.h"

#include <stdlib.h>

#include "admin/health/told_faults.h"
#include "base/attention.h"
#include "base/failures.h"
#include "base/record.h"
#include "cluster/cloud_private.h"
#include "admin/health/probes.h"
#include "proto/health.pb-c.h"

enum { ASK_MS = 1000 };

/* The others answer 503 to say how a node or a guest is, which is no failure of theirs. */
static bool serves_tenants(const char *service)
{
    static const char *const others[] = {"metrics", "operator", "cluster", "dashboard",
                                         "join",    "console",  NULL};

    return !slice_is_one_of(slice_str(service), others);
}

static int add_failure(Rs__ProxyFailuresReply *reply, struct arena *arena, const char *subject,
                       const char *cause, uint32_t seconds, uint32_t requests)
{
    Rs__ProxyFailure *failure = record_new(arena, &rs__proxy_failure__descriptor);

    if (!failure)
        return -ENOMEM;
    failure->subject = arena_str(arena, slice_str(subject));
    failure->cause = arena_str(arena, slice_str(cause));
    failure->seconds = seconds;
    failure->requests = requests;
    reply->failures[reply->n_failures++] = failure;
    return failure->subject && failure->cause ? 0 : -ENOMEM;
}

static int handle(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    const struct cloud *cloud = ctx;
    struct arena *arena = &reply->arena;
    Rs__ProxyFailuresReply *head = record_new(arena, &rs__proxy_failures_reply__descriptor);
    struct probe_failure *probe = arena_array(arena, struct probe_failure, PROBES_MAX);
    struct failures *service = arena_array(arena, struct failures, FAILURES_SERVICES_MAX);
    int rc = 0;

    (void)err;
    if (!head || !probe || !service)
        return -ENOMEM;
    head->failures = arena_array(arena, Rs__ProxyFailure *, PROBES_MAX + FAILURES_SERVICES_MAX);
    if (!head->failures)
        return -ENOMEM;
    for (uint32_t i = 0, count = probes_failing(cloud, probe); i < count && rc == 0; i++)
        rc = add_failure(head, arena, probe[i].subject, probe[i].cause, probe[i].seconds, 0);
    for (uint32_t i = 0, count = failures_recent(env_now(cloud->env), service); i < count && rc == 0; i++)
        if (serves_tenants(service[i].service))
            rc = add_failure(head, arena, service[i].service, service[i].cause, service[i].seconds,
                             service[i].requests);
    if (rc == 0)
        rc = health_tell_jobs(request, arena, head);
    if (rc == 0)
        rc = health_tell_paths(cloud, arena, head);
    if (rc == 0 && cloud->process) /* The nodes of a simulation would share these. */
        rc = health_tell_actions(request->roles, attention_now_s(), arena, head);
    if (rc == 0)
        reply->head = &head->base;
    return rc;
}

void health_requests_init(struct cloud *cloud, struct rpc *rpc)
{
    rpc_register(rpc, METHOD_PROXY_FAILURES, "proxy-failures", &rs__proxy_failures__descriptor,
                 &rs__proxy_failures_reply__descriptor, handle, cloud);
}

static bool is_proxy(const struct cloud *cloud, uint32_t place)
{
    if (cloud->plan->nodes[place].id == cloud->plan->node_id)
        return cloud->plan->proxy;
    return cloud->detector->view[place].roles & NODE_PROXY;
}

/* Compute hosts may be many, so they do not ask each other. */
static bool is_asked(const struct cloud *cloud, uint32_t place)
{
    const struct node_view *view = &cloud->detector->view[place];

    if (cloud->plan->nodes[place].id == cloud->plan->node_id)
        return true;
    if (!view->up || !view->roles)
        return false;
    return cloud->plan->proxy || cloud->plan->control || (view->roles & (NODE_PROXY | NODE_STORAGE));
}

static void take_failures(struct told_faults *told, uint32_t node, const Rs__ProxyFailuresReply *head)
{
    struct arena *arena = &told->arena;
    struct told_failure **end = &told->failures;

    while (*end)
        end = &(*end)->next;
    for (size_t i = 0; i < head->n_failures; i++) {
        const Rs__ProxyFailure *f = head->failures[i];
        const struct told_failure failure = {NULL,
                                             node,
                                             f->seconds,
                                             f->requests,
                                             arena_str(arena, slice_str(f->subject)),
                                             arena_str(arena, slice_str(f->cause))};

        if (!failure.subject || !failure.cause || !(*end = arena_new(arena, struct told_failure)))
            return;
        **end = failure;
        end = &(*end)->next;
    }
}

void told_faults_free(struct told_faults *told)
{
    if (told)
        arena_done(&told->arena);
    free(told);
}

struct told_faults *health_requests_gather(struct cloud *cloud)
{
    struct told_faults *told = calloc(1, sizeof *told);
    const struct rpc_reply *reply;
    struct rpc_fan fan;

    if (!told)
        return NULL;
    arena_init(&told->arena, ARENA_LIMIT_DEFAULT);
    struct rpc_message *message = rpc_message_new();
    if (message)
        message->head = record_new(&message->arena, &rs__proxy_failures__descriptor);
    rpc_fan_open(&fan, cloud->rpc, env_now(cloud->env) + ASK_MS * NS_PER_MS);
    for (uint32_t i = 0; message && message->head && i < cloud->plan->node_count; i++) {
        uint32_t node = cloud->plan->nodes[i].id;

        if (node == cloud->plan->node_id)
            node = cloud->env->node_id; /* A reloaded proxy reaches itself only by the ID of its process. */
        if (is_asked(cloud, i))
            rpc_fan_send(&fan, i, node, METHOD_PROXY_FAILURES, 1, message);
    }
    while (rpc_fan_next(&fan, fan.deadline, &reply) == 0) {
        if (reply->code || !reply->message || !reply->message->head)
            continue;
        const Rs__ProxyFailuresReply *head = (const Rs__ProxyFailuresReply *)reply->message->head;
        uint32_t node = cloud->plan->nodes[reply->tag].id;

        if (is_proxy(cloud, reply->tag))
            take_failures(told, node, head);
        health_take_jobs(told, node, head);
        health_take_paths(told, node, head);
        health_take_actions(told, node, head);
    }
    rpc_fan_close(&fan);
    rpc_message_unref(message);
    return told;
}
