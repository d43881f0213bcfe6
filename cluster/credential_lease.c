/* cluster/credential_lease.c - see credential_lease.h. */
#include "cluster/credential_lease.h"

#include "base/counter.h"
#include "base/log.h"
#include "base/loops.h"
#include "base/record.h"
#include "cluster/cloud_private.h"
#include "cluster/readiness.h"
#include "control/barrier.h"
#include "proto/credentials.pb-c.h"

COUNTER(credential_quorum_rounds,
        "Times that other nodes confirmed this proxy's users and keys in place of the control store.");

enum {
    ASK_MS = 1000,
    RETRY_MS = 50,
    BEHIND_MS = 9000 /* Rings are not announced. */
};

static void hear(struct cloud *cloud, const ProtobufCMessage *message)
{
    uint64_t revision = message ? ((const Rs__CredentialRevision *)message)->revision : 0;

    if (revision > cloud->lease->announced)
        cloud->lease->announced = revision;
}

static bool put_revision(const struct cloud *cloud, struct rpc_message *message)
{
    Rs__CredentialRevision head = RS__CREDENTIAL_REVISION__INIT;

    head.revision = cloud->lease->announced;
    message->head = record_copy(&message->arena, &head.base);
    return message->head != NULL;
}

WAITS static int handle(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                        struct error *err)
{
    struct cloud *cloud = ctx;

    (void)err;
    assert(task_loop() == 0);
    hear(cloud, request->message->head);
    return put_revision(cloud, reply) ? 0 : -ENOMEM;
}

void credential_lease_serve(struct cloud *cloud)
{
    rpc_register(cloud->rpc, METHOD_CREDENTIAL_REVISION, "credential-revision",
                 &rs__credential_revision__descriptor, &rs__credential_revision__descriptor, handle, cloud);
}

/* Afterwards a majority has this node's revision, and this node has theirs. False: too few answered. */
WAITS static bool exchange(struct cloud *cloud)
{
    const struct cloud_plan *plan = cloud->plan;
    struct rpc_message *message = rpc_message_new();
    const struct rpc_reply *reply;
    uint32_t voters = 0, answers = 0;
    struct rpc_fan fan;

    assert(task_loop() == 0);
    if (!message || !put_revision(cloud, message)) {
        rpc_message_unref(message);
        return false;
    }
    rpc_fan_open(&fan, cloud->rpc, env_now(cloud->env) + ASK_MS * NS_PER_MS);
    for (uint32_t i = 0; i < plan->node_count; i++) {
        uint32_t node = plan->nodes[i].id;

        if (!readiness_has_drives(plan, node))
            continue;
        voters++;
        if (node == plan->node_id)
            answers++;
        else
            rpc_fan_send(&fan, 0, node, METHOD_CREDENTIAL_REVISION, 0, message);
    }
    while (2 * answers <= voters && rpc_fan_next(&fan, fan.deadline, &reply) == 0) {
        answers += reply->code == 0;
        if (reply->code == 0 && reply->message)
            hear(cloud, reply->message->head);
    }
    rpc_fan_close(&fan);
    rpc_message_unref(message);
    return 2 * answers > voters;
}

void credential_lease_learn(struct cloud *cloud)
{
    (void)exchange(cloud);
}

void credential_lease_outlast(struct cloud *cloud)
{
    uint64_t revision = barrier_last_change(cloud->barrier, cloud->upcalls->credentials_prefix);

    if (revision > cloud->lease->announced)
        cloud->lease->announced = revision;
    if (!exchange(cloud))
        log_warn(
            "identity.unannounced",
            "why=\"most nodes with drives are silent; they learn of this change from the control store\"");
    (void)task_sleep(BARRIER_OUTLAST_MS * NS_PER_MS);
}

bool credential_lease_lacks_change(const struct cloud *cloud)
{
    return barrier_revision(cloud->barrier) < cloud->lease->announced &&
           barrier_last_change(cloud->barrier, cloud->upcalls->credentials_prefix) < cloud->lease->announced;
}

WAITS static void run_round(struct cloud *cloud)
{
    int64_t began = env_now(cloud->env);

    cloud->lease->asking = true;
    if (exchange(cloud) && !credential_lease_lacks_change(cloud)) {
        counter_inc(credential_quorum_rounds);
        cloud->lease->covers = began;
    } else {
        (void)task_sleep(RETRY_MS * NS_PER_MS);
    }
    cloud->lease->asking = false;
    waitq_wake_all(&cloud->lease->done);
}

static bool is_hopeless(const struct cloud *cloud)
{
    int64_t stalled_ns = env_now(cloud->env) - barrier_passed(cloud->barrier);

    if (cloud->readiness->behind &&
        (stalled_ns > BEHIND_MS * NS_PER_MS || credential_lease_lacks_change(cloud)))
        return true;
    return cloud->readiness->alone;
}

/* Callers share rounds. The barrier may still be first. */
WAITS static bool await_round(struct cloud *cloud, int64_t since)
{
    int64_t deadline = since + CONTROL_CALL_MS * NS_PER_MS;

    while (cloud->lease->covers <= since && !barrier_covers(cloud->barrier, since)) {
        if (is_hopeless(cloud) || task_cancelled() || env_now(cloud->env) >= deadline)
            return false;
        if (cloud->lease->asking)
            (void)waitq_wait(&cloud->lease->done, deadline);
        else
            run_round(cloud);
    }
    return true;
}

bool credential_lease_take(struct cloud *cloud)
{
    struct task_visit visit;

    if (barrier_lease(cloud->barrier))
        return true;
    int64_t since = env_now(cloud->env) - BARRIER_LEASE_MS * NS_PER_MS;
    if (cloud->lease->covers > since)
        return true;
    task_visit(&visit, cloud->env);
    bool known = await_round(cloud, since);
    task_visit_end(&visit);
    return known;
}
