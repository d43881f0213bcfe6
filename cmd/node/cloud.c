/* cmd/node/cloud.c - one process of a cloud: starts its roles in order, serves, stops them in reverse. */
#include "admin/activity/activity.h"
#include "admin/alerts/alerts.h"
#include "admin/alerts/project_alerts.h"
#include "admin/health/drive_monitor.h"
#include "admin/health/drive_reports.h"
#include "admin/health/path_monitor.h"
#include "admin/history/history.h"
#include "admin/usage/metering.h"
#include "admin/top/top.h"
#include "cluster/cloud.h"

#include <inttypes.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/budget.h"
#include "base/env_kernel.h"
#include "base/conn_shared.h"
#include "base/heir.h"
#include "base/http/plain.h"
#include "base/log.h"
#include "base/log_event.h"
#include "base/machine.h"
#include "base/rpc_tcp.h"
#include "base/conn.h"
#include "admin/acme/acme.h"
#include "cluster/members/certificates.h"
#include "admin/cloud_actions.h"
#include "cmd/node/cloud_budget.h"
#include "cmd/node/cloud_data.h"
#include "cmd/node/cloud_events.h"
#include "cmd/node/cloud_https.h"
#include "cmd/node/cloud_lease.h"
#include "cmd/node/cloud_preset.h"
#include "cmd/node/cloud_relay.h"
#include "cmd/node/assembly.h"
#include "cmd/node/cloud_web_ports.h"
#include "cmd/node/cloud_reboot.h"
#include "cmd/node/cloud_roll.h"
#include "cluster/members/cluster_etcd.h"
#include "admin/health/disk_maintenance.h"
#include "admin/api/cluster_join.h"
#include "admin/backup/recover/backups_api.h"
#include "admin/backup/control/control_backups.h"
#include "admin/backup/control/kept_secrets.h"
#include "cluster/drives/drives.h"
#include "cluster/members/gateway.h"
#include "admin/handlers.h"
#include "admin/health/health.h"
#include "admin/api/operator.h"
#include "admin/api/secrets.h"
#include "admin/health/policy_keys.h"
#include "admin/backup/recover/disaster.h"
#include "admin/backup/protect/protection.h"
#include "admin/projects/orphans.h"
#include "admin/projects/removal_job.h"
#include "cluster/readiness.h"
#include "cluster/ring_file.h"
#include "admin/health/traffic.h"
#include "cluster/members/access.h"
#include "compute/backup/recovery.h"
#include "compute/recycle/recycle_bin.h"
#include "compute/network/balancer/octavia.h"
#include "compute/placement/placement.h"
#include "control/barrier.h"
#include "control/guard.h"
#include "base/http/metrics.h"
#include "admin/projects/buckets.h"
#include "admin/node/startup.h"
#include "admin/rehearsal.h"
#include "cmd/node/cloud_machine.h"
#include "proxy/s3/log_work.h"
#include "proxy/s3/s3.h"
#include "proxy/secret/barbican.h"
#include "identity/logins.h"
#include "proxy/backup/target/state.h"
#include "storage/blob/blob_cache.h"

#define CLOUD_STOP_MS 10000  /* Calls of other nodes that are being served get this long at the end. */
#define CLOUD_GRACE_MS 500   /* Handlers that take longer at a stop wait for something. */

static struct cloud_hooks hooks;

/* The cluster's id: given, or made at the first start. */
WAITS static int find_cluster_id(struct cloud *cloud, struct error *err)
{
    struct control_entry entry;
    struct slice         key = SLICE("cluster/id");
    char                 text[17];

    if (cloud->plan->cluster_id) {
        cloud->cluster_id = cloud->plan->cluster_id;
        return 0;
    }
    int rc = control_get(cloud->control, key, &cloud->arena, &entry);
    if (rc == -ENOENT) {
        uint64_t id;
        do
            id = env_random64(cloud->env);
        while (id == 0);
        snprintf(text, sizeof text, "%016" PRIx64, id);
        rc = control_put(cloud->control, key, slice_str(text), NULL);
        cloud->cluster_id = id;
    } else if (rc == 0) {
        cloud->cluster_id = strtoull(arena_str(&cloud->arena, entry.value), NULL, 16);
    }
    return rc == 0 ? 0 : error_set(err, rc, "control store: %s", error_text(rc));
}

WAITS static int start_control(struct cloud *cloud, struct error *err)
{
    char path[ENV_PATH_MAX];

    if (cloud->plan->etcd.members) {
        bool gateway = gateway_needed(cloud->plan);
        int  rc = cluster_etcd_recall(cloud, err);

        if (rc == 0 && gateway)
            rc = gateway_recall(cloud, err);
        if (rc == 0 && !(gateway && cloud->certificates->credential.node))
            rc = control_open_etcd(cloud->env, &cloud->plan->etcd, &cloud->etcd->store, err);
        cloud->control = gateway ? NULL : cloud->etcd->store;
        return rc ? rc : cluster_etcd_start(cloud, err);
    }
    if (!cloud->plan->control)
        return cloud->plan->stored ? gateway_recall(cloud, err) : 0;
    if ((size_t)snprintf(path, sizeof path, "%s/control", cloud->plan->data) >= sizeof path)
        return error_set(err, -ENAMETOOLONG, "the name of the data directory is too long");
    return control_open_embedded(cloud->env, path, NULL, &cloud->control, err);
}

static int load_rpc_tls(struct cloud *cloud, struct error *err)
{
    struct tls_options options = { .cert_file = cloud->plan->rpc_cert, .key_file = cloud->plan->rpc_key,
                                   .ca_file = cloud->plan->rpc_ca,
                                   .members = cloud->plan->stored };
    int                rc = tls_new_server(&options, &cloud->process->rpc_server_tls, err);

    return rc == 0 ? tls_new_client(&options, &cloud->process->rpc_client_tls, err) : rc;
}

/* After all handlers are registered: calls may come in from now on. */
WAITS static int start_network(struct cloud *cloud, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    int                      rc = 0;

    if (plan->node_count < 2 && !plan->stored)
        return 0;
    if (plan->rpc_ca)
        rc = load_rpc_tls(cloud, err);
    if (rc != 0)
        return rc;
    /* The successor of a proxy calls under another id than the node's, whose address is not its own. */
    const char *listen = cloud->env->node_id == plan->node_id ? cloud_node_address(plan, plan->node_id) : NULL;
    struct rpc_tcp_options options = { .listen = listen, .server_tls = cloud->process->rpc_server_tls,
                                       .client_tls = cloud->process->rpc_client_tls };
    for (uint32_t i = 0; i < cloud->loop_count; i++)
        access_guard(cloud, cloud->loop[i].rpc, cloud_nbd_stream, &options);
    rc = rpc_tcp_new(cloud->rpc, cloud->cluster_id, &options, &cloud->tcp, err);
    if (rc != 0)
        return rc;
    if (cloud_loops_connect(cloud) != 0)
        return error_set(err, -ENOMEM, "no memory");
    for (uint32_t i = 0; i < plan->node_count; i++)
        if (plan->nodes[i].id != plan->node_id) {
            rc = rpc_tcp_add_peer(cloud->tcp, plan->nodes[i].id, plan->nodes[i].address);
            if (rc != 0)
                return error_set(err, rc, "node %u at %s: %s", plan->nodes[i].id, plan->nodes[i].address, error_text(rc));
        }
    return 0;
}

static const char *public_url(const void *plan, unsigned rank) { return cloud_public_url(plan, rank); }

WAITS static int start_identity(struct cloud *cloud, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    char                    *admin, *demo;

    cloud->services->reload_secrets = cloud_secrets_reload;
    if (plan->stored) {
        int rc = cloud_credentials_turn(cloud, err);
        if (rc != 0)
            return rc;
    }
    if (plan->credentials) {
        int rc = cloud_credentials_prepare(cloud, err);
        if (rc != 0)
            return rc;
    }
    uint8_t *rules = NULL;
    size_t   rules_size = 0;
    if (plan->policy_file) {
        int rc = ring_file_read(plan->policy_file, &rules, &rules_size, err);
        if (rc != 0)
            return rc;
    }
    struct identity_options options = {
        .policy = slice_of(rules, rules_size), .actions = cloud_declare_actions, .password_rules = plan->password_rules,
        .admin_password = cloud->process->admin_password ? cloud->process->admin_password : plan->admin_password,
        .demo_password = plan->stored ? "" : cloud->process->demo_password,
        .public_host = cloud_public_host(cloud), .port_base = plan->port_base, .tls = plan->tls_cert != NULL,
        .public_url = public_url, .public_url_ctx = plan,
    };
    int rc = identity_new(cloud->env, cloud->control, &options, &cloud->services->identity, &cloud->arena, &admin, &demo, err);
    free(rules);
    if (rc == 0)
        cloud_name_public_host(cloud);
    if (rc == 0 && plan->credentials)
        rc = cloud_credentials_made(cloud, err);
    if (rc == 0 && plan->credentials)
        rc = cloud_credentials_s3(cloud, err);
    if (rc == 0 && cloud_public_url(plan, RANK_IDENTITY))
        cloud_credentials_readdress(cloud);
    else if (rc == 0 && (plan->credentials || plan->stored))
        cloud_credentials_follow_own_host(cloud);
    if (rc == 0)
        rc = cloud_https_follow(cloud);
    return rc ? rc : cloud_credentials_follow(cloud);
}

struct http_server *cloud_server_new(struct cloud *cloud, struct env *env, const struct http_server_options *options, http_handler handler,
                                     void *ctx, unsigned rank)
{
    struct http_server_options own = *options;

    own.name = service_ports[rank].name;
    own.proxies = &cloud->plan->proxies;
    own.public_url = cloud_public_url(cloud->plan, rank);
    own.gate = cloud_gate_of(cloud, rank);
    own.gate_ctx = cloud;
    struct http_server *server = http_server_new(env, &own, handler, ctx);
    if (server && rank != RANK_METRICS && (own.tls || cloud_is_exposed(cloud)))
        http_server_share_port(server);
    return server;
}

int cloud_server_listen(struct cloud *cloud, unsigned rank, struct error *err)
{
    char address[CONN_ADDRESS_MAX];
    bool v6 = strchr(cloud->plan->listen, ':') != NULL;

    snprintf(address, sizeof address, v6 ? "[%s]:%u" : "%s:%u", cloud->plan->listen, cloud_port(cloud->plan, rank));
    return http_server_listen(cloud->process->http[rank], address, err);
}

struct noted_service {
    struct cloud *cloud;
    http_handler  handler;
    void         *ctx;
};

WAITS static void serve_and_note(void *arg, struct http_request *rq)
{
    const struct noted_service *service = arg;
    struct activity_scope       scope;

    activity_begin(&scope, service->cloud, rq);
    service->handler(service->ctx, rq);
    activity_note_request(&scope);
    activity_end(&scope);
}

int cloud_listen(struct cloud *cloud, unsigned rank, http_handler handler, void *ctx, struct error *err)
{
    struct http_server_options options = { .tls = rank == RANK_METRICS ? NULL : cloud->process->tls, .access_log = rank != RANK_METRICS };

    if (rank != RANK_DASHBOARD && rank != RANK_METADATA) {   /* The dashboard passes requests on to the others. */
        struct noted_service *service = cloud_alloc(cloud, sizeof *service);
        if (!service)
            return error_set(err, -ENOMEM, "no memory");
        *service = (struct noted_service) { cloud, handler, ctx };
        handler = serve_and_note;
        ctx = service;
    }
    cloud->process->http[rank] = cloud_server_new(cloud, cloud->env, &options, handler, ctx, rank);
    return cloud->process->http[rank] ? cloud_server_listen(cloud, rank, err) : error_set(err, -ENOMEM, "no memory");
}

WAITS static int start_disks(struct cloud *cloud, struct error *err)
{
    struct disk_loop            loops[LOOPS_MAX];
    struct disk_service_options options = {
        .env = cloud->env, .rpc = cloud->rpc, .hlc = &cloud->hlc, .rows = cloud->rows, .blobs = cloud->blobs,
        .directory = cloud->directory, .index_ring = cloud_first_index_ring, .index_ring_ctx = cloud,
        .cache_bytes = (uint64_t)cloud->plan->disk_cache_mib << 20, .kms = cloud->services->kms, .node_of = cloud_node_of,
        .loops = loops, .loop_count = cloud->loop_count - 1,
    };

    for (uint32_t i = 0; i < options.loop_count; i++) {
        const struct cloud_loop *loop = &cloud->loop[i + 1];

        loops[i] = (struct disk_loop) { loop->env, loop->rpc, loop->rows, loop->blobs };
    }
    int rc = disk_service_new(&options, &cloud->services->disks, err);
    return rc ? rc : disk_maintenance_start(cloud);
}

static int start_kms(struct cloud *cloud, struct error *err)
{
    struct kms_options options = { .env = cloud->env, .control = cloud->control, .keys = cloud->services->object_keys,
                                   .region = CLOUD_REGION };

    cloud->services->kms = kms_new(&options);
    return cloud->services->kms ? kms_start(cloud->services->kms, err) : error_set(err, -ENOMEM, "no memory");
}

static int load_public_tls(struct cloud *cloud, struct error *err)
{
    struct tls_options tls = { .cert_file = cloud->plan->tls_cert, .key_file = cloud->plan->tls_key };
    const char        *named = arena_printf(&cloud->arena, "%s/" ACME_FILE, cloud->plan->data);
    int                rc = (cloud->certificates->public_ca ? tls_new_awaiting_server : tls_new_server)(&tls, &cloud->process->tls, err);

    if (rc == 0 && (!named || tls_add_named(cloud->process->tls, named) != 0))
        return error_set(err, -ENOMEM, "no memory");
    return rc;
}

WAITS static int start_proxy(struct cloud *cloud, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;

    if (!plan->proxy)
        return 0;
    int rc = plan->node_count > 1 ? cloud_devices_wait(cloud) : 0;   /* Elsewhere devices may still be starting; here they are open, or lost. */
    if (rc == 0)
        rc = cloud_gate_start(cloud, err);
    if (rc == 0)
        rc = start_identity(cloud, err);
    if (rc == 0)
        rc = logins_start(cloud->services->identity, err);
    if (rc == 0)
        rc = crypt_keys_open(cloud->env, cloud->control, &cloud->services->object_keys, err);
    if (rc == 0 && plan->new_object_key)
        rc = crypt_keys_rotate(cloud->services->object_keys, err);
    if (rc == 0)
        rc = start_kms(cloud, err);
    if (rc == 0)
        rc = targets_open(cloud->env, cloud->control, cloud->services->object_keys, &cloud->services->targets, err);
    if (rc == 0 && cloud->services->targets)
        targets_set_cluster(cloud->services->targets, cloud->cluster_id);
    if (rc == 0)
        rc = cloud_objects_start(cloud, err);
    if (rc == 0)
        rc = cloud_preset_buckets(cloud, err);
    if (rc == 0)
        rc = start_disks(cloud, err);
    if (rc == 0 && plan->tls_cert)
        rc = load_public_tls(cloud, err);
    if (rc != 0)
        return rc;
    rc = cloud_listen(cloud, RANK_IDENTITY, keystone_handle, cloud->services->identity, err);
    if (rc == 0)
        rc = cloud_objects_listen(cloud, err);
    if (rc == 0)
        rc = cloud_volumes_start(cloud, err);
    if (rc == 0)
        rc = cloud_images_start(cloud, err);
    if (rc == 0)
        rc = cloud_networks_start(cloud, err);
    if (rc == 0)
        rc = cloud_servers_start(cloud, err);
    if (rc == 0)
        rc = cloud_placement_start(cloud, err);
    if (rc == 0)
        rc = cloud_balancers_start(cloud, err);
    if (rc == 0)
        rc = orphans_start(cloud, err);
    if (rc == 0)
        rc = removal_jobs_start(cloud, err);
    if (rc == 0)
        rc = policy_keys_start(cloud, err);
    if (rc == 0)
        rc = secrets_follow(cloud);
    if (rc == 0)
        rc = protection_start(cloud, err);
    if (rc == 0)
        rc = backups_api_start(cloud, err);
    if (rc == 0)
        rc = disaster_start(cloud);
    if (rc == 0)
        rc = cloud_nbd_start(cloud, err);
    if (rc == 0)
        rc = cloud_compute_start(cloud, err);
    if (rc == 0)
        rc = cloud_dashboard_start(cloud, err);
    return rc ? rc : web_ports_start(cloud, err);
}

static bool is_ready(void *ctx)
{
    return readiness_ready(ctx);
}

WAITS static void more_metrics(void *ctx, struct text *text)
{
    struct cloud *cloud = ctx;

    cloud_devices_metrics(cloud, text);
    drive_reports_metrics(cloud, text);
    cluster_metrics(cloud, text);
    health_metrics(cloud, text);
    if (cloud->process->network_agent)
        network_agent_metrics(cloud->process->network_agent, text);
    top_write_metrics(cloud, text);
}

WAITS static void serve_metrics(void *metrics, struct http_request *rq)
{
    if (slice_equal(rq->path, SLICE("/metrics/buckets")) && (rq->head || slice_equal(rq->method, SLICE("GET"))))
        bucket_metrics_handle(((struct metrics *)metrics)->ctx, rq);
    else
        metrics_handle(metrics, rq);
}

WAITS static int start_metrics(struct cloud *cloud, struct error *err)
{
    static struct metrics metrics;

    metrics = (struct metrics) { .ready = is_ready, .more = more_metrics, .ctx = cloud };
    return cloud_listen(cloud, RANK_METRICS, serve_metrics, &metrics, err);
}

WAITS static int open_store(struct cloud *cloud, struct error *err)
{
    int rc;

    if ((rc = certificates_load(cloud, err)) != 0 || (rc = start_control(cloud, err)) != 0)
        return rc;
    if (!cloud->plan->control || cloud->plan->stored)   /* Not everybody may be up whom it takes to read the store. */
        cloud->cluster_id = cloud->plan->cluster_id;
    else if ((rc = find_cluster_id(cloud, err)) != 0)
        return rc;
    return hooks.complete_plan ? hooks.complete_plan(cloud, err) : 0;
}

WAITS static int connect_nodes(struct cloud *cloud, struct error *err)
{
    int rc;

    if ((rc = cloud_lease_open(cloud, err)) != 0 || (rc = start_network(cloud, err)) != 0 || (rc = cloud_lease_keep(err)) != 0)
        return rc;
    return gateway_needed(cloud->plan) ? gateway_open(cloud, err) : 0;
}

WAITS static int admit(struct cloud *cloud, struct error *err)
{
    int rc;

    if ((rc = certificates_follow(cloud)) != 0 || (rc = traffic_start(cloud)) != 0 || (rc = alerts_start(cloud)) != 0 ||
        (rc = project_alerts_start(cloud)) != 0 || (rc = activity_start(cloud)) != 0 || (rc = path_monitor_start(cloud)) != 0)
        return error_set(err, rc, "no memory");
    rc = operator_start(cloud, err);
    return rc ? rc : cluster_join_start(cloud, err);
}

WAITS static int open_caches(struct cloud *cloud, struct error *err)
{
    cloud_budget_fit(cloud->plan);
    int rc = cloud_object_cache_start(cloud, err);

    return rc ? rc : cloud_events_open(cloud, err);
}

/* The credential files would else go on naming that address, which may be the real cloud's. */
WAITS static int drop_address_of_rehearsal(struct cloud *cloud, struct error *err)
{
    bool had = cloud->address->ip[0] != '\0';
    int  rc = rehearsal_drop_public_address(cloud, err);

    if (rc == 0 && had && !cloud->address->ip[0])
        cloud_credentials_readdress(cloud);
    return rc;
}

WAITS static int serve(struct cloud *cloud, struct error *err)
{
    int rc;

    if ((rc = cloud_https_start(cloud, err)) != 0 || (rc = disaster_hold(cloud, err)) != 0)
        return rc;
    if (metering_start(cloud) != 0)
        return error_set(err, -ENOMEM, "no memory");
    if ((rc = drop_address_of_rehearsal(cloud, err)) != 0 || (rc = cloud_machine_start(cloud, err)) != 0 || (rc = start_proxy(cloud, err)) != 0)
        return rc;
    if (cloud->plan->compute && !cloud->plan->proxy && (rc = cloud_hypervisor_start(cloud, err)) != 0)
        return rc;
    rc = control_backups_start(cloud);
    if (rc == 0)
        rc = kept_secrets_follow(cloud);
    if (rc == 0)
        rc = history_start(cloud);
    if (rc == 0)
        rc = drive_monitor_start(cloud);
    return rc ? error_set(err, rc, "no memory") : 0;
}

WAITS static int publish(struct cloud *cloud, struct error *err)
{
    int rc = cloud_public_address_start(cloud, err);

    if (rc == 0 && acme_start(cloud) != 0)
        return error_set(err, -ENOMEM, "no memory");
    return rc ? rc : start_metrics(cloud, err);
}

static const node_step machine_steps[PLATFORM_STEPS] = {
    [PLATFORM_OPEN_STORE] = open_store, [PLATFORM_CONNECT] = connect_nodes, [PLATFORM_ADMIT] = admit,
    [PLATFORM_OPEN_CACHES] = open_caches, [PLATFORM_SERVE] = serve, [PLATFORM_PUBLISH] = publish,
};

static void announce(const struct cloud *cloud)
{
    const struct cloud_plan *plan = cloud->plan;
    const char              *scheme = cloud_scheme(cloud);

    if (plan->proxy) {
        for (const struct service_port *s = service_ports; s < service_ports + RANKS; s++)
            if (s->banner)
                printf("%-10.*s %s://%s:%u%s\n", (int)strcspn(s->title, " "), s->title, scheme, cloud_own_host(cloud),
                       cloud_port(plan, (unsigned)(s - service_ports)), s->banner);
        printf("NBD        port %u, and %s/nbd.sock\n", cloud_port(plan, RANK_NBD), plan->data);
        cloud_dashboard_announce(cloud);
    }
    printf("metrics    http://%s:%u/metrics\n", cloud_own_host(cloud), cloud_port(plan, RANK_METRICS));
    if (plan->proxy || plan->compute)
        cloud_compute_announce(cloud);
    if (hooks.announce)
        hooks.announce(cloud);
    if (plan->log_to_file)
        printf("log        %s/" DATA_LOG "   (warnings and errors also appear here)\n", plan->data);
    if (plan->credentials) {
        printf("credentials: %s/openrc (admin), ", plan->data);
        if (!plan->stored)
            printf("%s/openrc-demo (demo), ", plan->data);
        printf("%s/clouds.yaml, %s/s3.env\n", plan->data, plan->data);
        printf("try:  . %s/openrc && swift upload first /etc/os-release && swift list first\n", plan->data);
    }
    printf("ringstack: ready\n");
    fflush(stdout);
}

WAITS static int stop_serving(struct cloud_loop *loop, void *began)
{
    int64_t at = *(const int64_t *)began;

    return loop->rpc ? rpc_stop_serving(loop->rpc, at + CLOUD_GRACE_MS * NS_PER_MS, at + CLOUD_STOP_MS * NS_PER_MS) : 0;
}

WAITS static void close_server(struct http_server **server, int64_t deadline)
{
    if (*server)
        http_server_stop(*server, deadline);
    *server = http_server_free(*server);
}

WAITS static void stop(struct cloud *cloud)
{
    int64_t drain_s = cloud->plan->drain_s ? (int64_t)cloud->plan->drain_s : CLOUD_DRAIN_S;

    cloud->stopping = true;
    disk_service_stopping(cloud->services->disks);
    cloud_roll_stop();
    acme_stop(cloud);
    cloud_public_address_stop(cloud);
    cloud_drain(cloud);
    int64_t deadline = env_now(cloud->env) + drain_s * NS_PER_S;
    operator_stop(cloud, deadline);
    cluster_join_stop(cloud, deadline);
    web_ports_stop(cloud, deadline);
    close_server(&cloud->process->http[RANK_DASHBOARD], deadline);   /* It has a way to the others. */
    close_server(&cloud->process->admin_api, deadline);
    close_server(&cloud->process->project_api, deadline);
    history_stop(cloud);
    project_alerts_stop(cloud);
    alerts_stop(cloud);
    health_stop(cloud);
    drive_monitor_stop(cloud);
    control_backups_stop(cloud);
    removal_jobs_stop(cloud);
    orphans_stop(cloud);
    policy_keys_stop(cloud);
    backups_api_stop(cloud);
    protection_stop(cloud);
    cloud_objects_stop(cloud, deadline);
    metering_stop(cloud);
    if (cloud->process->http[RANK_IDENTITY])
        http_server_stop(cloud->process->http[RANK_IDENTITY], deadline);
    if (cloud->services->s3 && cloud->services->s3->logs)   /* After the last request, before the devices go. */
        logs_stop(cloud->services->s3->logs, deadline);
    cloud_events_stop(cloud);
    int64_t guests_began = env_now(cloud->env);
    cloud_compute_stop(cloud);   /* Guests use all that follows. */
    deadline += env_now(cloud->env) - guests_began;   /* They have time-outs of their own. */
    disk_service_cut_off(cloud->services->disks, deadline);
    cloud_relay_stop();
    cloud_hypervisor_stop(cloud);
    close_server(&cloud->process->http[RANK_COMPUTE], deadline);
    close_server(&cloud->process->http[RANK_CONSOLE], deadline);
    close_server(&cloud->process->http[RANK_METADATA], deadline);
    cloud->services->recycle_bin = recycle_bin_stop(cloud->services->recycle_bin);
    cloud->services->recovery = recovery_stop(cloud->services->recovery);
    close_server(&cloud->process->http[RANK_VOLUME], deadline);
    cloud->services->manila = manila_stop(cloud->services->manila);
    cloud->services->nova = nova_stop(cloud->services->nova);
    close_server(&cloud->process->http[RANK_PLACEMENT], deadline);
    cloud->services->placement = placement_stop(cloud->services->placement);
    if (cloud->services->cinder)
        cinder_set_nbd(cloud->services->cinder, NULL);
    cloud->services->nbd = nbd_stop(cloud->services->nbd, deadline);
    cloud->services->cinder = cinder_stop(cloud->services->cinder);
    close_server(&cloud->process->http[RANK_BALANCER], deadline);
    cloud->services->octavia = octavia_stop(cloud->services->octavia);
    cloud->services->barbican = barbican_stop(cloud->services->barbican);
    close_server(&cloud->process->http[RANK_NETWORK], deadline);
    cloud->services->neutron = neutron_stop(cloud->services->neutron);
    close_server(&cloud->process->http[RANK_IMAGE], deadline);   /* Volumes ask it until they are stopped. */
    cloud->services->glance = glance_stop(cloud->services->glance);
    disk_maintenance_stop(cloud);
    cloud->services->disks = disk_service_free(cloud->services->disks);   /* Everything goes into segments, while devices and rows answer. */
    if (cloud->process->http[RANK_METRICS])
        http_server_stop(cloud->process->http[RANK_METRICS], deadline);
    logins_stop(cloud->services->identity);
    barrier_stop(cloud->barrier);
    cloud_lease_close();
    activity_stop(cloud);
    /* Background work and other nodes may call still: devices go only when no handler uses them. */
    int64_t now = env_now(cloud->env);
    cloud_guard_stop(cloud);
    if (cloud_on_loops(cloud, stop_serving, &now) != 0) {
        log_warn("cloud.stop_late", "why=\"calls are still being served; the next start replays\"");
        return;
    }
    cloud_devices_close(cloud);
    cluster_defragment_stop(cloud);
    if (cloud->etcd->store == cloud->control)
        cloud->etcd->store = NULL;
    cloud->control = control_close(cloud->control);
    cloud->etcd->store = control_close(cloud->etcd->store);
    cluster_etcd_stop(cloud);
}

WAITS static void main_task(void *arg)
{
    struct cloud *cloud = arg;
    struct error  err = { 0 };

    int rc = node_start(cloud, machine_steps, &err);
    if (rc != 0) {
        if (!cloud->stopping) {
            fprintf(stderr, "ringstack: %s\n", err.text[0] ? err.text : error_text(rc));
            cloud->process->status = cloud->process->status ? cloud->process->status : 1;
            cloud->process->again = cloud_start_fails(err.text[0] ? err.text : error_text(rc));
        }
        stop(cloud);
        kernel_stop(cloud->env);
        return;
    }
    cloud_credentials_settle(cloud);
    cloud->ready = true;
    if (cloud->plan->sudo_user)
        data_share_credentials(cloud->plan->data);
    malloc_trim(0);
    cloud_roll_start(cloud);
    cloud_report_fallback();
    announce(cloud);
    cloud_is_ready(cloud);
}

WAITS static void stop_task(void *arg)
{
    struct cloud *cloud = arg;

    if (cloud->process->leaving)   /* After a second signal its task still uses the services. */
        task_group_close(&cloud->process->leave);
    stop(cloud);
    kernel_stop(cloud->env);
}

WAITS static void force_task(void *arg)
{
    struct cloud *cloud = arg;

    cloud_compute_stop(cloud);
    kernel_stop(cloud->env);
}

static void on_signal(void *arg);

/* The node serves as usual meanwhile. */
WAITS static void leave_task(void *arg)
{
    struct cloud *cloud = arg;
    int64_t       asked_at = env_now(cloud->env);

    if (cloud_compute_leaves(cloud))
        cloud_compute_leave(cloud);
    if (cloud_reboots(cloud) && !task_cancelled())   /* Last, since another machine may go down during the migrations. */
        cloud_await_reboot(cloud, asked_at);
    if (!cloud->stopping && !task_cancelled())
        on_signal(cloud);
}

/* First signal: stop in order. Second: power guests off and take their networks down, without waiting for requests; everything acknowledged
 * is durable anyway. Third: at once. */
static void on_signal(void *arg)
{
    struct cloud *cloud = arg;

    cloud->process->again = false;
    if (cloud->stopping && cloud->ready && cloud->process->network_agent && !cloud->plan->keep_guests && !atomic_exchange(&cloud->process->force_stop, true) &&
        (cloud->process->compute_stopping || env_spawn(cloud->env, "force", force_task, cloud) == 0))
        return;
    if (cloud->stopping || !cloud->ready) {
        cloud->stopping = true;
        cloud_guard_stop(cloud);
        kernel_stop(cloud->env);
        return;
    }
    if (!cloud->process->leaving && (cloud_compute_leaves(cloud) || cloud_reboots(cloud))) {
        task_group_init(&cloud->process->leave, cloud->env->sched);
        cloud->process->leaving = true;
        if (task_spawn(cloud->env->sched, &cloud->process->leave, "leave", leave_task, cloud) == 0)
            return;
    }
    cloud->stopping = true;
    log_event(LOG_EVENT(LOG_INFO, "cloud.stopping", .kind = "node", .id = LOG_NUMBER(cloud->plan->node_id)));
    if (env_spawn(cloud->env, "stop", stop_task, cloud) != 0)
        kernel_stop(cloud->env);
}

WAITS static void restart_task(void *arg)
{
    struct cloud *cloud = arg;

    cloud->process->succeeded = cloud_succeeded(cloud);
    cloud->services->restarting = false;
    if (cloud->process->succeeded && !cloud->stopping) {
        cloud->stopping = true;
        stop_task(cloud);
    }
}

static void on_restart(void *arg)
{
    struct cloud *cloud = arg;

    if (!cloud->ready || cloud->stopping || cloud->services->restarting)
        return;
    cloud->services->restarting = env_spawn(cloud->env, "restart", restart_task, cloud) == 0;
}

static void cloud_free(struct cloud *cloud)
{
    http_server_free(cloud->process->http[RANK_IDENTITY]);
    http_server_free(cloud->process->http[RANK_METRICS]);
    http_server_free(cloud->services->operator_);
    http_server_free(cloud->services->join);
    cloud_events_free(cloud);
    cloud_objects_free(cloud);
    node_free_loops(cloud);
    blob_cache_free(cloud->process->object_cache);
    kms_free(cloud->services->kms);
    targets_free(cloud->services->targets);
    crypt_keys_close(cloud->services->object_keys);
    identity_free(cloud->services->identity);
    barrier_free(cloud->barrier);
    rpc_tcp_close(cloud->tcp);
    rpc_free(cloud->rpc);
    rpc_tcp_close(cloud->process->seat_tcp);
    rpc_free(cloud->process->seat);
    tls_free(cloud->process->tls);
    tls_free(cloud->process->nbd_tls);
    tls_free(cloud->services->join_tls);
    tls_free(cloud->process->rpc_server_tls);
    tls_free(cloud->process->rpc_client_tls);
    node_done(cloud);
}

int cloud_run(struct cloud_plan *plan, const struct cloud_hooks *command_hooks)
{
    static struct cloud   cloud;
    static struct process process;
    struct kernel_options options = { .node_id = cloud_rpc_id(plan) };
    struct error          err;

    hooks = *command_hooks;
    cloud.process = &process;
    heir_init();
    budget_set(plan->memory_mib ? plan->memory_mib << 20 : budget_of_machine(plan->compute), machine_cores());
    if (node_init(&cloud, plan, &services_upcalls) != 0) {
        fprintf(stderr, "ringstack: no memory\n");
        return 1;
    }
    if (kernel_new(&options, &cloud.env, &err) != 0 || cloud_loops_new(&cloud, &err) != 0) {
        fprintf(stderr, "ringstack: %s\n", err.text);
        return cloud_start_fails(err.text) ? cloud_become_next() : 1;
    }
    kernel_on_signal(cloud.env, SIGTERM, on_signal, &cloud);
    kernel_on_signal(cloud.env, SIGINT, on_signal, &cloud);
    kernel_on_signal(cloud.env, SIGUSR2, on_restart, &cloud);
    if (env_spawn(cloud.env, "main", main_task, &cloud) != 0 || cloud_limit_start(&cloud) != 0)
        return 1;
    log_gather(true);
    kernel_run(cloud.env);
    loops_halt(cloud.loops);
    log_gather(false);
    log_set_tap(NULL);   /* A stop that was cut short has left it. */
    cloud_free(&cloud);
    loops_free(cloud.loops);
    kernel_free(cloud.env);
    return process.again ? cloud_become_next() : process.status;
}
