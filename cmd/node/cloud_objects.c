/* The object service and its port. Each loop has its own service, Swift and S3; what writes to the control store
 * or works in the background (IAM, STS, KMS, lifecycle, access logs, notifications) is the control loop's alone. */
#include <stdio.h>
#include <stdlib.h>

#include "admin/projects/buckets.h"
#include "admin/activity/activity.h"
#include "admin/usage/metering.h"
#include "admin/policies/growth.h"
#include "base/http/admission.h"
#include "cluster/version.h"
#include "cmd/node/cloud_aws.h"
#include "cmd/node/cloud_events.h"
#include "cmd/node/assembly.h"
#include "proxy/aws/auth.h"
#include "proxy/iam/web_keys.h"
#include "proxy/object_job/object_job.h"
#include "proxy/s3/lifecycle_work.h"
#include "proxy/s3/log_work.h"
#include "identity/encryption.h"
#include "proxy/s3/notifier.h"
#include "proxy/swift/swift.h"

static bool all_upgraded(void *cloud)
{
    return cluster_at_least(cloud, RELEASE_0_6);
}

static bool must_encrypt(void *identity, struct slice account)
{
    return encryption_covers_account(identity, account);
}

static int start_service(struct cloud_loop *loop, void *err)
{
    struct cloud *cloud = loop->cloud;
    const struct cloud_plan *plan = cloud->plan;
    struct object_service_options options = {.env = loop->env,
                                             .rows = loop->rows,
                                             .blobs = loop->blobs,
                                             .directory = cloud->directory,
                                             .policies = plan->policies,
                                             .policy_count = plan->policy_count,
                                             .account_replicas = cloud_root_replicas(plan),
                                             .classes = plan->classes,
                                             .class_count = plan->class_count,
                                             .index_ring = cloud_loop_index_ring,
                                             .index_ring_ctx = loop,
                                             .all_upgraded = all_upgraded,
                                             .all_upgraded_ctx = cloud,
                                             .must_encrypt = must_encrypt,
                                             .must_encrypt_ctx = cloud->services->identity,
                                             .events = loop->events,
                                             .first = cloud->loop[0].objects,
                                             .keys = cloud->services->object_keys};

    return object_service_new(&options, &loop->objects, err);
}

int cloud_objects_start(struct cloud *cloud, struct error *err)
{
    int rc = cloud_on_loops(cloud, start_service, err);

    cloud->services->objects = cloud->loop[0].objects;
    return rc;
}

/* The two dialects share the object port, with what AWS has beside S3. */
struct dialects {
    struct cloud_loop *loop;
    struct http_server *server;
    struct swift swift;
    struct s3 s3;
    struct object_jobs *jobs; /* Only the control loop has them. */
    struct etag_slot etag_cache[ETAG_CACHE_SLOTS];
};

static bool is_aws_call(const struct dialects *dialects, const struct http_request *rq)
{
    struct slice bucket;

    if (!aws_claims(rq))
        return false;
    (void)s3_host_bucket(&dialects->s3, rq->host, &bucket);
    return bucket.size == 0;
}

WAITS static void serve_aws(void *cloud, struct http_request *rq)
{
    rq->before_success = cloud_outlast_leases;
    aws_handle(((struct cloud *)cloud)->services->aws, rq);
}

WAITS static void serve_jobs(void *cloud, struct http_request *rq)
{
    object_jobs_handle(((struct cloud *)cloud)->loop[0].dialects->jobs, rq);
}

WAITS static void objects_handle(void *ctx, struct http_request *rq)
{
    struct dialects *dialects = ctx;
    struct event_origin origin;
    struct activity_scope scope;

    activity_begin(&scope, dialects->loop->cloud, rq);
    notifier_add_origin(dialects->loop->events, rq, &origin);
    bool swift_host = swift_claims_host(&dialects->swift, rq) && !s3_auth_present(rq);
    bool website = !rq->mounted && s3_website_bucket(&dialects->s3, rq->host, &(struct slice){0});
    if (!website && !swift_host && is_aws_call(dialects, rq))
        http_serve_on_control(rq, serve_aws, dialects->loop->cloud);
    else if (website || (!swift_host && s3_claims(&dialects->s3, rq)))
        s3_handle(&dialects->s3, rq);
    else if (!swift_host && object_jobs_claim(rq))
        http_serve_on_control(rq, serve_jobs, dialects->loop->cloud);
    else
        swift_handle(&dialects->swift, rq);
    event_origin_remove(&origin);
    if (rq->service && (strcmp(rq->service, "s3") == 0 || strcmp(rq->service, "swift") == 0))
        metering_count_request(dialects->loop, rq);
    activity_note_request(&scope);
    activity_end(&scope);
}

struct http_server *cloud_objects_server(const struct cloud_loop *loop)
{
    return loop->dialects->server;
}

bool cloud_objects_host_is_website(const struct cloud_loop *loop, const struct http_request *rq)
{
    return s3_website_bucket(&loop->dialects->s3, rq->host, &(struct slice){0});
}

bool cloud_objects_host_has_bucket(const struct cloud_loop *loop, const struct http_request *rq)
{
    struct slice bucket;

    return cloud_objects_host_is_website(loop, rq) || swift_claims_host(&loop->dialects->swift, rq) ||
           (s3_host_bucket(&loop->dialects->s3, rq->host, &bucket) && bucket.size);
}

/* As many requests at a time as keep the processor and all drives busy; more would only wait for them, and in no fair order. */
enum { TURNS_A_DEVICE = 10, TURNS_MAX = HTTP_REQUESTS_MAX / 2 };

static uint32_t turns_of(const struct cloud *cloud)
{
    uint32_t n = cloud->plan->device_count * TURNS_A_DEVICE;

    return n < HTTP_TURNS ? HTTP_TURNS : n < TURNS_MAX ? n : TURNS_MAX;
}

/* Keystone's unified limits of the service swift. */
static struct turn_rate rate_of(void *ctx, struct slice tenant)
{
    const struct dialects *dialects = ctx;
    char project[TURN_TENANT_MAX + 1];

    if (tenant.size && tenant.data[0] == HTTP_UNVERIFIED)
        return (struct turn_rate){.seats = turns_of(dialects->loop->cloud)};
    if (tenant.size && tenant.data[0] == HTTP_ANONYMOUS)
        tenant = slice_from(tenant, 1);
    snprintf(project, sizeof project, "%.*s", SLICE_ARG(tenant));
    int64_t requests = identity_limit(dialects->swift.identity, "swift", project, "requests_per_second");
    int64_t mib = identity_limit(dialects->swift.identity, "swift", project, "mib_per_second");
    return (struct turn_rate){requests > 0 ? (uint32_t)requests : requests == 0,
                              mib > 0 ? (uint32_t)mib : mib == 0, turns_of(dialects->loop->cloud)};
}

static int make_dialects(struct cloud_loop *loop)
{
    struct cloud *cloud = loop->cloud;
    const struct cloud_plan *plan = cloud->plan;
    struct http_server_options options = {
        .tls = cloud->process->tls, .swift_trans_id = true, .access_log = plan->access_log, .rate = rate_of};
    struct dialects *d = calloc(1, sizeof *d);

    if (!d)
        return -ENOMEM;
    loop->dialects = d;
    d->loop = loop;
    d->swift = (struct swift){.objects = loop->objects,
                              .identity = cloud->services->identity,
                              .kms = cloud->services->kms,
                              .etag_cache = d->etag_cache,
                              .domains = plan->swift_domains,
                              .domain_count = plan->swift_domain_count};
    d->s3 = (struct s3){.objects = loop->objects,
                        .identity = cloud->services->identity,
                        .kms = cloud->services->kms,
                        .region = plan->s3_region ? plan->s3_region : CLOUD_REGION,
                        .any_region = !plan->s3_region,
                        .archive = swift_archive,
                        .archive_ctx = &d->swift};
    for (uint32_t i = 0; i < plan->s3_host_count; i++)
        d->s3.hosts[i] = plan->s3_hosts[i];
    for (uint32_t i = 0; i < plan->website_host_count; i++)
        d->s3.website_hosts[i] = plan->website_hosts[i];
    d->server = cloud_server_new(cloud, loop->env, &options, objects_handle, d, RANK_OBJECT);
    int rc = d->server ? s3_ready(&d->s3) : -ENOMEM;
    if (rc)
        return rc;
    d->swift.compiled = d->s3.compiled;
    return 0;
}

static int start_control_side(struct cloud *cloud, struct error *err)
{
    static struct aws aws;
    struct dialects *first = cloud->loop[0].dialects;
    struct logs_options logs = {
        .objects = cloud->services->objects, .region = first->s3.region, .roll_s = cloud->plan->s3_log_s};

    aws = (struct aws){.services = aws_services,
                       .region = cloud->plan->s3_region,
                       .compiled = first->s3.compiled,
                       .identity = cloud->services->identity,
                       .kms = cloud->services->kms,
                       .objects = cloud->services->objects,
                       .oidc_sources = cloud->plan->oidc_sources};
    cloud->services->aws = &aws;
    cloud->services->s3 = &first->s3;
    cloud->process->http[RANK_OBJECT] = first->server;
    int rc = logs_new(&logs, &cloud->services->s3->logs, err);
    if (rc)
        return rc;
    rc = cloud_events_deliver(cloud, err);
    first->swift.replicator = first->s3.replicator;
    return rc;
}

int cloud_objects_listen(struct cloud *cloud, struct error *err)
{
    struct lifecycle_options lifecycle = {.objects = cloud->services->objects,
                                          .day_s = cloud->plan->s3_day_s};

    for (uint32_t i = 0; i < cloud->loop_count; i++)
        if (make_dialects(&cloud->loop[i]) != 0)
            return error_set(err, -ENOMEM, "out of memory");
    int rc = start_control_side(cloud, err);
    if (rc)
        return rc;
    for (uint32_t i = 1; i < cloud->loop_count; i++) {
        struct dialects *d = cloud->loop[i].dialects;

        d->s3.logs = cloud->services->s3->logs;
        d->s3.notifier = cloud->services->s3->notifier;
        d->s3.replicator = d->swift.replicator = cloud->services->s3->replicator;
        http_server_add_front(cloud->process->http[RANK_OBJECT], d->server);
    }
    rc = object_jobs_start(cloud->services->s3, cloud->control, &cloud->loop[0].dialects->jobs);
    if (rc)
        return error_set(err, rc, "cannot read the jobs on objects: %s", error_text(rc));
    rc = cloud_server_listen(cloud, RANK_OBJECT, err);
    if (rc)
        return rc;
    rc = growth_follow_migrations(cloud);
    if (rc)
        return error_set(err, rc, "cannot watch for migrations: %s", error_text(rc));
    rc = buckets_expire_uploads(cloud, err);
    return rc ? rc : lifecycle_start(&lifecycle, err);
}

void cloud_objects_stop(struct cloud *cloud, int64_t deadline)
{
    if (!cloud->process->http[RANK_OBJECT])
        return;
    struct dialects *first = cloud->loop[0].dialects;
    http_server_stop(cloud->process->http[RANK_OBJECT], deadline);
    first->jobs = object_jobs_stop(first->jobs);
}

void cloud_objects_free(struct cloud *cloud)
{
    if (cloud->services->aws)
        web_keys_free(cloud->services->aws->web_keys);
    if (cloud->services->s3)
        logs_free(cloud->services->s3->logs);
    for (uint32_t i = 0; i < cloud->loop_count && cloud->loop[i].dialects; i++) {
        http_server_free(cloud->loop[i].dialects->server);
        s3_done(&cloud->loop[i].dialects->s3);
        free(cloud->loop[i].dialects);
    }
}
