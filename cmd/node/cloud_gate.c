/* cmd/node/cloud_gate.c - holds a request until this proxy knows what the others have acknowledged, and refuses it
 * when it cannot (docs/design/failover.md). */
#include "base/http/failure.h"
#include "cluster/credential_lease.h"
#include "cluster/readiness.h"
#include "cluster/rooms.h"
#include "cmd/node/assembly.h"
#include "control/barrier.h"
#include "proxy/aws/auth.h"

#define WHY "This proxy cannot reach the control store. Try again."

WAITS static bool refuse(struct http_request *rq)
{
    http_failure_cause(rq, -E_UNAVAILABLE);
    http_reply_begin(rq, 503);
    http_reply_number(rq, "Retry-After", HTTP_RETRY_AFTER_S);
    if (s3_auth_present(rq))
        http_reply_body(rq, "application/xml",
                        SLICE("<Error><Code>ServiceUnavailable</Code><Message>" WHY "</Message></Error>"));
    else
        http_reply_body(
            rq, "application/json",
            SLICE("{\"error\":{\"code\":503,\"title\":\"Service Unavailable\",\"message\":\"" WHY "\"}}"));
    return false;
}

WAITS static bool gate_records(void *ctx, struct http_request *rq)
{
    struct cloud *cloud = ctx;
    int64_t now = env_now(rq->env), deadline = now + CONTROL_CALL_MS * NS_PER_MS;

    if (cloud->rooms->sidelined) /* It may still read the store through the witness. */
        return refuse(rq);
    for (;;) {
        int rc = barrier_wait(cloud->barrier, now, env_now(rq->env) + BARRIER_PATIENCE_MS * NS_PER_MS);

        if (rc == 0)
            return true;
        /* One that has only just fallen behind may be slow rather than cut off. */
        if (cloud->readiness->behind &&
            barrier_passed(cloud->barrier) + CONTROL_CALL_MS * NS_PER_MS < deadline)
            deadline = barrier_passed(cloud->barrier) + CONTROL_CALL_MS * NS_PER_MS;
        if (rc != -ETIMEDOUT || cloud->readiness->alone || env_now(rq->env) >= deadline)
            return refuse(rq);
    }
}

/* For what needs only users and keys, and has to go on without the control store. On any loop. */
WAITS static bool gate_credentials(void *ctx, struct http_request *rq)
{
    struct cloud *cloud = ctx;

    return (!cloud->rooms->sidelined && credential_lease_take(cloud)) || refuse(rq);
}

void cloud_outlast_leases(void *ctx, struct http_request *rq)
{
    struct cloud *cloud = ctx;

    assert(task_loop() == 0);
    if (cloud->barrier && identity_changed_at(cloud->services->identity) >= rq->started)
        credential_lease_outlast(cloud);
}

/* Swift's clients need version discovery and logins. */
WAITS static bool gate_keystone(void *ctx, struct http_request *rq)
{
    bool login = slice_equal(rq->method, SLICE("POST")) && slice_equal(rq->path, SLICE("/v3/auth/tokens"));

    if (!login && !rq->head && !slice_equal(rq->method, SLICE("GET")))
        rq->before_success = cloud_outlast_leases;
    if (rq->path.size <= strlen("/v3/") || slice_starts(rq->path, SLICE("/v3/auth/")))
        return gate_credentials(ctx, rq);
    return gate_records(ctx, rq);
}

/* The services behind it have gates of their own, but for the cluster API and metrics. */
WAITS static bool gate_dashboard(void *ctx, struct http_request *rq)
{
    if (slice_starts(rq->path, SLICE("/api/")) || slice_starts(rq->path, SLICE("/download/")))
        return gate_credentials(ctx, rq);
    return true;
}

http_gate cloud_gate_of(const struct cloud *cloud, unsigned rank)
{
    if (!cloud->barrier)
        return NULL;
    switch (rank) {
    case RANK_METRICS:
    case RANK_METADATA: /* Guests boot without the control store. */
        return NULL;
    case RANK_OBJECT:
        return gate_credentials;
    case RANK_IDENTITY:
        return gate_keystone;
    case RANK_DASHBOARD:
        return gate_dashboard;
    default:
        return gate_records;
    }
}

int cloud_gate_start(struct cloud *cloud, struct error *err)
{
    if (!cloud->tcp && !cloud->plan->etcd.members)
        return 0; /* No other process writes. */
    int rc = readiness_start(cloud);
    return rc ? error_set(err, rc, "control store: %s", error_text(rc)) : 0;
}
