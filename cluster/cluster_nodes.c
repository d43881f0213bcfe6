/* cluster/cluster_nodes.c - what nodes tell each other: that they live, what they do, and what time it is. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/version.h"
#include "cluster/cloud_private.h"
#include "cluster/cluster_ca.h"
#include "cluster/cluster_clock.h"
#include "cluster/drive_classes.h"
#include "cluster/readiness.h"
#include "cluster/release.h"
#include "cluster/rooms.h"
#include "proto/blob.pb-c.h"
#include "proto/cluster.pb-c.h"

enum { STATUS_EVERY_MS = 1000, STATUS_FIRST_MS = 100 /* While the cloud starts. */ };
enum { ASK_MS = 2000, OFFSET_ANSWERS = 16 /* So long the answer with the shortest way counts. */ };

uint32_t cluster_own_roles(const struct cloud_plan *plan)
{
    return (plan->control ? NODE_CONTROL : 0) | (plan->storage ? NODE_STORAGE : 0) | (plan->proxy ? NODE_PROXY : 0) |
           (plan->compute ? NODE_COMPUTE : 0);
}

const char *cloud_device_failure(const struct cloud *cloud, uint32_t place)
{
    const struct device *here = cloud->drives->device[place];

    if (!here || here->state == DEVICE_IN_SERVICE)
        return cloud->detector->out[place];
    task_exclusive();
    return here->failure;
}

/* This node's devices that are not in service, with the reason. */
/* A node of 0.5 uses each of its features only if all others report the feature's bit. */
enum { FEATURES_OF_0_5 = 0x7bfed663 };

static int add_out(struct cloud *cloud, struct arena *arena, Rs__NodeStatusReply *reply)
{
    const struct cloud_plan *plan = cloud->plan;

    reply->out = arena_array(arena, Rs__NodeDeviceOut *, plan->device_count + 1);
    if (!reply->out)
        return -ENOMEM;
    for (uint32_t i = 0; i < plan->device_count; i++) {
        const char *why = cloud_device_failure(cloud, i);
        if (plan->devices[i].node != plan->node_id || !*why)
            continue;
        Rs__NodeDeviceOut *out = arena_new(arena, Rs__NodeDeviceOut);
        if (!out)
            return -ENOMEM;
        rs__node_device_out__init(out);
        out->device = plan->devices[i].id;
        out->why = arena_str(arena, slice_str(why));
        if (!out->why)
            return -ENOMEM;
        reply->out[reply->n_out++] = out;
    }
    return 0;
}

static int add_file_systems(const struct cloud *cloud, struct arena *arena, Rs__NodeStatusReply *reply)
{
    reply->file_systems = arena_array(arena, Rs__NodeFileSystem *, cloud->plan->device_count + 1);
    if (!reply->file_systems)
        return -ENOMEM;
    for (uint32_t i = 0; i < cloud->plan->device_count; i++) {
        if (!cloud->drives->device[i])
            continue;
        Rs__NodeFileSystem *one = arena_new(arena, Rs__NodeFileSystem);
        if (!one)
            return -ENOMEM;
        rs__node_file_system__init(one);
        one->device = cloud->plan->devices[i].id;
        one->id = cloud->detector->room[i].file_system;
        one->detected_class = (char *)cloud->detector->room[i].detected_class;
        reply->file_systems[reply->n_file_systems++] = one;
    }
    return 0;
}

WAITS static int handle_status(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    struct cloud        *cloud = ctx;
    Rs__NodeStatusReply *status = arena_new(&reply->arena, Rs__NodeStatusReply);

    (void)request;
    (void)err;
    if (!status)
        return -ENOMEM;
    rs__node_status_reply__init(status);
    status->version = arena_str(&reply->arena, SLICE(RINGSTACK_VERSION));
    status->commit = (char *)release_own().commit;
    status->roles = cluster_own_roles(cloud->plan);
    status->started_ms = (uint64_t)cloud->detector->started_ms;
    status->ready = cloud->ready && !cloud->stopping;
    status->current = readiness_current(cloud);
    status->certificate_expires_s = cloud->detector->certificate.expires_s;
    status->certificate_file = cloud->detector->certificate.file;
    status->features = FEATURES_OF_0_5;
    status->data_free_bytes = cloud->detector->data_free;
    status->data_total_bytes = cloud->detector->data_total;
    if (!status->version || add_out(cloud, &reply->arena, status) != 0 || add_file_systems(cloud, &reply->arena, status) != 0)
        return -ENOMEM;
    cluster_clock_tell(cloud, status);
    rooms_tell(cloud, status);
    reply->head = &status->base;
    return 0;
}

struct node_view cluster_own_view(const struct cloud *cloud)
{
    struct node_view own = { .certificate = cloud->detector->certificate, .up = true, .ready = cloud->ready && !cloud->stopping, .roles = cluster_own_roles(cloud->plan),
                                .since_ms = cloud->detector->started_ms, .started_ms = cloud->detector->started_ms, .version = RINGSTACK_VERSION };

    own.data_free = cloud->detector->data_free;
    own.data_total = cloud->detector->data_total;
    snprintf(own.commit, sizeof own.commit, "%s", release_own().commit);
    return own;
}

uint32_t cluster_first_proxy(const struct cloud *cloud)
{
    const struct cloud_plan *plan = cloud->plan;
    uint32_t                 first = plan->proxy ? plan->node_id : 0;

    for (uint32_t i = 0; i < plan->node_count; i++)
        if (cloud->detector->view[i].up && cloud->detector->view[i].roles & NODE_PROXY && (first == 0 || plan->nodes[i].id < first))
            first = plan->nodes[i].id;
    return first;
}

static struct node_certificate first_to_expire(const struct cloud_plan *plan)
{
    const char *files[] = { plan->rpc_cert, plan->rpc_ca, plan->tls_cert, plan->nbd_ca, plan->etcd.cert_file, plan->etcd.ca_file };
    struct node_certificate first = { 0 };

    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        int64_t expires_s = files[i] ? ca_file_expiry(files[i]) : 0;
        if (expires_s == 0 || (first.expires_s && first.expires_s <= expires_s))
            continue;
        first.expires_s = expires_s;
        snprintf(first.file, sizeof first.file, "%s", files[i]);
    }
    return first;
}

void cluster_note_expiry(struct cloud *cloud)
{
    cloud->detector->certificate = first_to_expire(cloud->plan);
}

void cluster_nodes_init(struct cloud *cloud, struct rpc *rpc)
{
    if (cloud->detector->started_ms == 0) {
        cloud->detector->started_ms = env_wall(cloud->env) / NS_PER_MS;
        cluster_note_expiry(cloud);
    }
    rpc_register(rpc, METHOD_NODE_STATUS, "node-status", &rs__node_status__descriptor, &rs__node_status_reply__descriptor,
                 handle_status, cloud);
}

/* Of late answers that with the shortest way says most exactly how far the clocks are apart. */
static void judge_clock(struct cloud *cloud, uint32_t place, int64_t offset_ns, int64_t trip_ns)
{
    struct node_view *v = &cloud->detector->view[place];

    bool jumped = llabs(offset_ns - v->offset_ns) > trip_ns + v->trip_ns;
    if (v->trip_ns && trip_ns > v->trip_ns && !jumped && ++v->worse < OFFSET_ANSWERS)
        return;
    v->worse = 0;
    v->offset_ns = offset_ns;
    v->trip_ns = trip_ns;
    bool off = llabs(offset_ns) - trip_ns / 2 > NODE_CLOCK_WARN_MS * NS_PER_MS;
    if (off != v->clock_off)
        log_write(off ? LOG_WARN : LOG_INFO, "cloud.clock", "node=%u offset_ms=%" PRId64 " why=\"%s\"", cloud->plan->nodes[place].id, offset_ns / NS_PER_MS,
                  off ? "its clock and this one's differ; see that both follow a time server" : "the clocks agree again");
    v->clock_off = off;
}

static void take_out(struct cloud *cloud, uint32_t node, const Rs__NodeStatusReply *reply)
{
    const struct cloud_plan *plan = cloud->plan;

    for (uint32_t i = 0; i < plan->device_count; i++) {
        if (plan->devices[i].node != node)
            continue;
        cloud->detector->out[i][0] = '\0';
        for (size_t j = 0; j < reply->n_out; j++)
            if (reply->out[j]->device == plan->devices[i].id)
                snprintf(cloud->detector->out[i], sizeof cloud->detector->out[i], "%s", reply->out[j]->why);
        for (size_t j = 0; j < reply->n_file_systems; j++)
            if (reply->file_systems[j]->device == plan->devices[i].id) {
                cloud->detector->room[i].file_system = reply->file_systems[j]->id;
                if (drive_class_check(reply->file_systems[j]->detected_class, NULL) == 0)
                    snprintf(cloud->detector->room[i].detected_class, DRIVE_CLASS_BYTES, "%s", reply->file_systems[j]->detected_class);
            }
    }
}

static void take(struct cloud *cloud, uint32_t place, const Rs__NodeStatusReply *reply)
{
    struct node_view *v = &cloud->detector->view[place];

    snprintf(v->version, sizeof v->version, "%s", reply->version);
    snprintf(v->commit, sizeof v->commit, "%s", reply->commit);
    snprintf(v->certificate.file, sizeof v->certificate.file, "%s", reply->certificate_file);
    v->certificate.expires_s = reply->certificate_expires_s;
    v->roles = reply->roles;
    v->ready = reply->ready;
    v->data_free = reply->data_free_bytes;
    v->data_total = reply->data_total_bytes;
    v->current = reply->current;
    v->heard = env_now(cloud->env);
    v->started_ms = (int64_t)reply->started_ms;
    take_out(cloud, cloud->plan->nodes[place].id, reply);
}

bool cluster_ask_node(struct cloud *cloud, uint32_t place)
{
    struct node_view   *v = &cloud->detector->view[place];
    struct rpc_message *request = rpc_message_new(), *reply = NULL;
    int64_t             began = env_now(cloud->env), wall = env_machine_time(cloud->env);

    if (!request)
        return v->up;
    uint32_t node = cloud->plan->nodes[place].id;
    int rc = rpc_call(cloud->rpc, node, METHOD_NODE_STATUS, 1, request, began + ASK_MS * NS_PER_MS, &reply, NULL);
    if (cloud->plan->nodes[place].id != node) {   /* It had left, and another one has its place now. */
        rpc_message_unref(reply);
        rpc_message_unref(request);
        return false;
    }
    int64_t trip = env_now(cloud->env) - began;
    /* Any answer is one, also that of a version which does not know the question. */
    bool up = rc != -ETIMEDOUT && rc != -E_CLOSED && rc != -E_UNAVAILABLE && rc != -ECANCELED;

    if (rc == 0 && reply && reply->head) {
        const Rs__NodeStatusReply *status = (const Rs__NodeStatusReply *)reply->head;
        if (v->up && v->ready)   /* Not the answer with which it starts or returns. */
            suspicion_answered(cloud, place, trip);
        take(cloud, place, status);
        rooms_hear(cloud, place, status, began);
        cluster_clock_hear(cloud, place, status, began);
        judge_clock(cloud, place, (int64_t)status->wall_ns - wall - trip / 2, trip);
    } else {
        cluster_clock_hear(cloud, place, NULL, began);
    }
    if (up)
        v->silent_since = 0;
    else if (v->silent_since == 0)
        v->silent_since = began;
    v->silent_ns = up ? 0 : began - v->silent_since;
    if (up != v->up && rc != -ECANCELED) {
        log_write(up ? LOG_INFO : LOG_WARN, "cloud.node", "node=%u up=%s", cloud->plan->nodes[place].id, up ? "yes" : "no");
        v->up = up;
        v->since_ms = env_wall(cloud->env) / NS_PER_MS;
    }
    rpc_message_unref(reply);
    rpc_message_unref(request);
    return up;
}

WAITS bool cloud_device_ask(struct cloud *cloud, const struct cloud_device *d)
{
    struct rpc_message *request = rpc_message_new(), *reply = NULL;
    bool                up = false;

    if (!request)
        return cloud->detector->up[d->id];
    Rs__DeviceStatus *head = arena_new(&request->arena, Rs__DeviceStatus);
    if (head) {
        rs__device_status__init(head);
        head->device = d->id;
        request->head = &head->base;
        int rc = rpc_call(cloud->rpc, d->node, METHOD_DEVICE_STATUS, 1, request,
                          env_now(cloud->env) + ASK_MS * NS_PER_MS, &reply, NULL);
        if (rc == 0 && reply && reply->head) {
            const Rs__DeviceStatusReply *status = (const Rs__DeviceStatusReply *)reply->head;
            up = status->state == DEVICE_IN_SERVICE;
            cloud->detector->full[d->id] = status->full;
            cloud->detector->free_bytes[d->id] = status->free_bytes;
            cloud->detector->total_bytes[d->id] = status->total_bytes;
            cloud->detector->room[d - cloud->plan->devices].free_bytes = status->free_bytes;
            cloud->detector->room[d - cloud->plan->devices].total_bytes = status->total_bytes;
            cloud->detector->room[d - cloud->plan->devices].blob_bytes = status->live_bytes;
            cloud->detector->room[d - cloud->plan->devices].index_bytes = status->index_bytes;
            cloud->detector->room[d - cloud->plan->devices].gc_backlog = status->gc_backlog;
            cloud->detector->room[d - cloud->plan->devices].gc_growing = status->gc_growing;
        }
    }
    rpc_message_unref(reply);
    rpc_message_unref(request);
    return up;
}

/* One job a node, so that one that is away delays no other. */
WAITS static int watch_node(void *arg)
{
    struct node_watch *w = arg;
    struct cloud      *cloud = w->cloud;
    uint32_t           node = cloud->plan->nodes[w->place].id;
    bool               alive = cluster_ask_node(cloud, w->place);

    for (uint32_t i = 0; i < cloud->plan->device_count && !task_cancelled(); i++) {
        const struct cloud_device *d = &cloud->plan->devices[i];
        if (d->node != node || d->left)
            continue;
        bool up = alive && cloud_device_ask(cloud, d) && !d->left;   /* It may have left meanwhile. */
        if (up != cloud->detector->up[d->id])
            log_warn("cloud.device", "device=%u node=%u in_service=%s", d->id, d->node, up ? "yes" : "no");
        cloud->detector->up[d->id] = up;
    }
    rooms_review(cloud);
    return cloud->ready ? 0 : STATUS_FIRST_MS;
}

int cloud_devices_watch_node(struct cloud *cloud, uint32_t place)
{
    struct node_watch *w = &cloud->detector->watch[place];

    assert(cloud_on_control_loop(cloud));
    if (cloud->plan->nodes[place].id == cloud->plan->node_id)
        return 0;
    w->cloud = cloud;
    w->place = place;
    return periodic_start(&w->job, cloud->env, &(struct periodic_job) { .name = "devices.watch", .run = watch_node, .ctx = w,
                                                                        .interval_ms = STATUS_EVERY_MS, .at_once = true });
}

int cloud_devices_watch(struct cloud *cloud)
{
    int rc = suspicion_start(cloud);

    cloud->detector->watching = true;
    for (uint32_t i = 0; i < cloud->plan->node_count && rc == 0; i++)
        rc = cloud_devices_watch_node(cloud, i);
    return rc;
}
