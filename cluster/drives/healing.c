/* cluster/drives/healing.c - see healing.h. */
#include "cluster/drives/healing.h"

#include <string.h>

#include "base/counter.h"
#include "base/log.h"
#include "cluster/cloud_private.h"
#include "cluster/cluster_survey.h"
#include "cluster/drives/drive_parts.h"
#include "cluster/drives/drive_poll.h"
#include "cluster/drives/recover.h"
#include "control/txn.h"
#include "proto/cluster.pb-c.h"

enum { FOLLOW_RETRY_MS = 5000, HEALING_ASK_MS = 3000, COUNT_MS = 2000, CONFIRM_MS = 300 /* Well within HEALING_ASK_MS. */ };
#define SETTINGS_KEY SLICE("healing")

/* --- Settings. --- */

/* An empty record when nobody ever said anything. '*ret_revision': of the key; 0: it is missing. */
WAITS static int read_settings(struct cloud *cloud, struct arena *arena, Rs__HealingSettings **ret_settings, uint64_t *ret_revision)
{
    struct control_entry entry = { .value = SLICE_NONE };
    int                  rc = control_get(cloud->control, SETTINGS_KEY, arena, &entry);

    if (rc && rc != -ENOENT)
        return rc;
    *ret_revision = rc == 0 ? entry.mod_revision : 0;
    *ret_settings = row_unpack(&rs__healing_settings__descriptor, entry.value, arena);
    return *ret_settings ? 0 : -E_CORRUPT;
}

struct orders {
    const Rs__HealingSettings *settings;
    bool                       repair_now, scrub_now;
};

static int apply_on(struct cloud_loop *loop, void *arg)
{
    const struct orders *orders = arg;

    mend_pause(loop->mend, orders->settings->repair_paused);
    mend_limit(loop->mend, orders->settings->repair_bytes_per_s);
    scrub_pause(loop->scrub, orders->settings->scrub_paused);
    scrub_limit(loop->scrub, orders->settings->scrub_bytes_per_s);
    if (orders->repair_now)
        mend_start(loop->mend);
    if (orders->scrub_now)
        scrub_start(loop->scrub);
    return 0;
}

WAITS static void apply(struct cloud *cloud, const Rs__HealingSettings *s)
{
    /* What was asked for before this process began is no news. */
    struct orders orders = { s, cloud->healing->known && s->repair_start != cloud->healing->repair_start,
                             cloud->healing->known && s->scrub_start != cloud->healing->scrub_start };

    cloud->healing->known = true;
    cloud->healing->repair_start = s->repair_start;
    cloud->healing->scrub_start = s->scrub_start;
    cloud_on_loops(cloud, apply_on, &orders);
}

/* Until the watch ends, or the task. */
WAITS static void follow(struct cloud *cloud)
{
    struct control_watch *watch = NULL;
    struct control_change change;
    Rs__HealingSettings  *settings;
    struct arena          arena;
    uint64_t              revision;
    int                   rc;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    rc = read_settings(cloud, &arena, &settings, &revision);
    if (rc == 0) {
        apply(cloud, settings);
        rc = control_watch(cloud->control, SETTINGS_KEY, revision, &watch);
    }
    while (rc == 0) {
        rc = control_watch_next(watch, TASK_FOREVER, &change);
        if (rc || change.deleted || !slice_equal(change.entry.key, SETTINGS_KEY))
            continue;
        arena_reset(&arena);
        settings = row_unpack(&rs__healing_settings__descriptor, change.entry.value, &arena);
        if (settings)
            apply(cloud, settings);
    }
    control_watch_free(watch);
    arena_done(&arena);
}

GAUGE(repair_shards_unavailable, "Containers, accounts and volumes whose metadata has no majority of replicas in service.");
GAUGE(repair_objects_unavailable, "Entries of these.");

/* Also those of which no replica is left to count its shards. */
static uint32_t count_partitions(const struct cloud *cloud)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < cloud->rings->index_count; i++)
        count += quorum_count_partitions(cloud->rings->index[i].ring, &cloud->directory);
    return count;
}

/* Before it reports any, it makes sure that their drives have not just come into service. */
WAITS static uint32_t partitions_unavailable(struct cloud *cloud)
{
    if (count_partitions(cloud) == 0)
        return 0;
    drive_poll_absent(cloud, CONFIRM_MS);
    return count_partitions(cloud);
}

WAITS static void count_unavailable(struct cloud *cloud)
{
    struct quorum_loss total = { 0 };

    for (uint32_t i = 0; i < cloud->plan->device_count && !cloud->healing->ends; i++) {
        struct device    *device = cloud->drives->device[i];
        struct task_visit visit;

        if (!device || device->state != DEVICE_IN_SERVICE)
            continue;
        task_visit(&visit, device->env);
        quorum_count_shards(device, device->rings, &cloud->directory, &total);
        task_visit_end(&visit);
    }
    cloud->healing->unavailable = total;
    gauge_set(repair_shards_unavailable, total.shards);
    gauge_set(repair_objects_unavailable, total.entries);
}

WAITS static int follow_job(void *cloud)
{
    follow(cloud);
    return 0;
}

WAITS static int replace_job(void *arg)
{
    struct cloud *cloud = arg;

    if (cloud->ready) {
        replace_go_on(cloud);
        recover_tidy(cloud);
    }
    return 0;
}

WAITS static int count_job(void *arg)
{
    struct cloud *cloud = arg;

    if (cloud->ready)
        count_unavailable(cloud);
    return 0;
}

static int start_job(struct cloud *cloud, struct periodic *job, int (*run)(void *cloud), int32_t interval_ms)
{
    return periodic_start(job, cloud->env, &(struct periodic_job) { .name = "healing", .run = run, .ctx = cloud, .interval_ms = interval_ms,
                                                                    .at_once = true, .until = &cloud->healing->ends });
}

int healing_start(struct cloud *cloud)
{
    int rc = recover_follow(cloud);

    if (rc == 0)
        rc = start_job(cloud, &cloud->healing->settings_job, follow_job, FOLLOW_RETRY_MS);
    if (rc == 0)
        rc = start_job(cloud, &cloud->healing->replace_job, replace_job, FOLLOW_RETRY_MS);
    return rc ? rc : start_job(cloud, &cloud->healing->count_job, count_job, COUNT_MS);
}

void healing_stop(struct cloud *cloud)
{
    cloud->healing->ends = true;
    periodic_stop(&cloud->healing->settings_job);
    periodic_stop(&cloud->healing->replace_job);
    periodic_stop(&cloud->healing->count_job);
}

/* --- The write rule, which every process follows, with or without drives. --- */

static void write_rule_anew(struct cloud *cloud)
{
    cloud->drives->strict_writes = false;
    blob_client_strict(cloud->blobs, cloud->drives->strict_writes);
}

static void take_write_rule(struct cloud *cloud, const struct control_entry *entry, bool deleted)
{
    if (!slice_equal(entry->key, SETTINGS_KEY))
        return;
    Rs__HealingSettings *s = deleted ? NULL : rs__healing_settings__unpack(NULL, entry->value.size, entry->value.data);
    cloud->drives->strict_writes = s && s->strict_writes;
    blob_client_strict(cloud->blobs, cloud->drives->strict_writes);
    if (s)
        rs__healing_settings__free_unpacked(s, NULL);
}

int healing_follow_write_rule(struct cloud *cloud)
{
    cloud->drives->strict_writes = true;   /* Until the store has said otherwise. */
    blob_client_strict(cloud->blobs, cloud->drives->strict_writes);
    return cloud_follow((struct following) { .cloud = cloud, .prefix = "healing", .anew = write_rule_anew, .take = take_write_rule });
}

/* A member of the request overrides what is set. */
static bool take_member(const json_t *request, const char *name, protobuf_c_boolean *io_flag, uint64_t *io_number)
{
    const json_t *value = json_object_get(request, name);

    if (!value)
        return false;
    if (io_flag)
        *io_flag = json_is_true(value);
    else
        *io_number = json_integer_value(value) < 0 ? UINT64_MAX : (uint64_t)json_integer_value(value);
    return true;
}

WAITS static int try_set(struct cloud *cloud, const json_t *request, bool repair, struct arena *arena)
{
    protobuf_c_boolean   start = false;
    Rs__HealingSettings *s;
    uint64_t             revision;
    int                  rc = read_settings(cloud, arena, &s, &revision);

    if (rc)
        return rc;
    take_member(request, "paused", repair ? &s->repair_paused : &s->scrub_paused, NULL);
    take_member(request, "bytes_per_s", NULL, repair ? &s->repair_bytes_per_s : &s->scrub_bytes_per_s);
    take_member(request, "strict_writes", &s->strict_writes, NULL);
    if (take_member(request, "start", &start, NULL) && start)
        ++*(repair ? &s->repair_start : &s->scrub_start);
    size_t   size = rs__healing_settings__get_packed_size(s);
    uint8_t *packed = arena_alloc(arena, size + 1);
    if (!packed)
        return -ENOMEM;
    rs__healing_settings__pack(s, packed);
    struct control_compare unchanged = { .kind = CONTROL_IF_MOD_REVISION, .key = SETTINGS_KEY, .revision = revision };
    struct control_op      put = { .kind = CONTROL_PUT, .key = SETTINGS_KEY, .value = slice_of(packed, size) };
    return control_txn(cloud->control, &unchanged, 1, &put, 1, NULL, NULL);
}

int healing_set(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    const char  *what = json_string_value(json_object_get(request, "what"));
    bool         repair = what && !strcmp(what, "repair");
    struct arena arena;

    (void)ret_answer;
    if (!repair && !(what && !strcmp(what, "scrub")))
        return error_set(err, -E_SYNTAX, "'what' is neither \"repair\" nor \"scrub\"");
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = txn_retry_in(&arena, try_set(cloud, request, repair, &arena));
    arena_done(&arena);
    if (rc == 0)
        log_info("healing.set", "what=%s", what);
    return rc ? error_set(err, rc, "the control store: %s", error_text(rc)) : 0;
}

/* --- Status. --- */

/* The reply, as it is summed up over the loops. */
struct report {
    Rs__HealingStatusReply *r;
    struct arena           *arena;
    bool                    any;   /* A loop with a device in service was counted. */
};

static void add_mending(struct report *report, const struct mend_status *mend)
{
    Rs__HealingStatusReply *r = report->r;

    r->walking |= mend->walking;
    if (mend->devices)
        r->walks = report->any && r->walks < mend->walks ? r->walks : mend->walks;
    report->any = report->any || mend->devices;
    r->repair_paused = mend->paused;
    r->blobs_queued += mend->blobs_queued;
    r->blobs_endangered += mend->blobs_endangered;
    r->blobs_degraded += mend->blobs_degraded;
    r->blobs_lost += mend->blobs_lost;
    r->estimated |= mend->estimated;
    r->fragments_looked += mend->fragments_looked;
    r->fragments_left += mend->fragments_left;
    r->bytes_written += mend->bytes_written;
    r->blobs_failed += mend->blobs_failed;
    if (mend->seconds_stalled > r->seconds_stalled) {
        r->seconds_stalled = mend->seconds_stalled;
        r->stalled_drive_1 = mend->stalled_device + 1u;
    }
    if (r->seconds_left >= 0 && (mend->seconds_left < 0 || mend->seconds_left > r->seconds_left))
        r->seconds_left = mend->seconds_left;
}

static int add_status(struct cloud_loop *loop, void *arg)
{
    struct report          *report = arg;
    Rs__HealingStatusReply *r = report->r;
    struct scrub_status     device;
    struct mend_status      mend;

    if (!loop->mend || !loop->scrub)
        return -E_UNAVAILABLE;
    mend_status(loop->mend, &mend);
    add_mending(report, &mend);
    r->scrub_paused = scrub_paused(loop->scrub);
    for (uint32_t i = 0; r->n_scrub < SCRUB_DEVICES_MAX && scrub_status(loop->scrub, i, &device); i++) {
        Rs__ScrubbedDevice *d = arena_new(report->arena, Rs__ScrubbedDevice);
        if (!d)
            return -ENOMEM;
        rs__scrubbed_device__init(d);
        d->device = device.device;
        d->reading = device.reading;
        d->bytes_read = device.bytes_read;
        d->bytes_left = device.bytes_left;
        d->seconds_left = device.seconds_left;
        d->round_began_s = device.round_began_s;
        d->chunks_quarantined = device.chunks_quarantined;
        size_t at = r->n_scrub++;
        for (; at > 0 && r->scrub[at - 1]->device > d->device; at--)
            r->scrub[at] = r->scrub[at - 1];
        r->scrub[at] = d;
    }
    return 0;
}

WAITS static int handle_status(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    struct cloud           *cloud = ctx;
    Rs__HealingStatusReply *r = arena_new(&reply->arena, Rs__HealingStatusReply);

    if (!r)
        return -ENOMEM;
    rs__healing_status_reply__init(r);
    r->scrub = arena_array(&reply->arena, Rs__ScrubbedDevice *, SCRUB_DEVICES_MAX);
    if (!r->scrub)
        return -ENOMEM;
    int rc = cloud->operable && !cloud->stopping ? cloud_on_loops(cloud, add_status, &(struct report) { r, &reply->arena, false }) : -E_UNAVAILABLE;
    if (rc == 0)
        rc = cluster_survey_answer(cloud, request->message, reply);
    if (rc)
        return rc == -ENOMEM ? rc : error_set(err, rc, "this node has no drives in service");
    if (cloud->healing->unavailable.shards && partitions_unavailable(cloud) == 0)
        cloud->healing->unavailable = (struct quorum_loss) { 0 };
    r->shards_unavailable = cloud->healing->unavailable.shards;
    r->objects_unavailable = cloud->healing->unavailable.entries;
    reply->head = &r->base;
    return 0;
}

void healing_init(struct cloud *cloud)
{
    rpc_register(cloud->rpc, METHOD_HEALING_STATUS, "healing-status", &rs__healing_status__descriptor, &rs__healing_status_reply__descriptor,
                 handle_status, cloud);
}

static json_t *scrub_json(const Rs__HealingStatusReply *r)
{
    json_t *list = json_array();

    for (size_t i = 0; i < r->n_scrub; i++) {
        const Rs__ScrubbedDevice *d = r->scrub[i];
        json_array_append_new(list, json_pack("{s:i, s:b, s:I, s:I, s:I, s:I, s:i}", "device", (int)d->device, "reading", d->reading, "bytes_read",
                                              (json_int_t)d->bytes_read, "bytes_left", (json_int_t)d->bytes_left, "seconds_left",
                                              (json_int_t)d->seconds_left, "round_began", (json_int_t)d->round_began_s, "chunks_quarantined",
                                              (int)d->chunks_quarantined));
    }
    return list;
}

static json_t *node_json(uint32_t node, const struct rpc_reply *reply)
{
    const Rs__HealingStatusReply *r = reply->code == 0 && reply->message ? (const Rs__HealingStatusReply *)reply->message->head : NULL;

    if (reply->code == -E_UNAVAILABLE && !reply->text[0])
        return json_pack("{s:I, s:s}", "node", (json_int_t)node, "error", "does not answer");
    if (!r)
        return json_pack("{s:I, s:s}", "node", (json_int_t)node, "error", reply->text[0] ? reply->text : error_text(reply->code));
    return json_pack("{s:I, s:b, s:b, s:b, s:i, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:b, s:I, s:I, s:I, s:o?, s:o}", "node", (json_int_t)node, "repair_paused", r->repair_paused, "scrub_paused", r->scrub_paused,
                     "walking", r->walking, "walks", (int)r->walks, "blobs_queued",
                     (json_int_t)r->blobs_queued, "blobs_endangered", (json_int_t)r->blobs_endangered, "fragments_looked",
                     (json_int_t)r->fragments_looked, "fragments_left", (json_int_t)r->fragments_left, "bytes_written", (json_int_t)r->bytes_written,
                     "blobs_failed", (json_int_t)r->blobs_failed, "seconds_left", (json_int_t)r->seconds_left, "blobs_degraded",
                     (json_int_t)r->blobs_degraded, "blobs_lost", (json_int_t)r->blobs_lost, "estimated", r->estimated, "shards_unavailable",
                     (json_int_t)r->shards_unavailable, "objects_unavailable", (json_int_t)r->objects_unavailable,
                     "seconds_stalled", (json_int_t)r->seconds_stalled,
                     "stalled_drive", r->stalled_drive_1 ? json_integer(r->stalled_drive_1 - 1) : NULL, "scrub", scrub_json(r));
}

static bool has_devices(const struct cloud_plan *plan, uint32_t node)
{
    for (uint32_t i = 0; i < plan->device_count; i++)
        if (plan->devices[i].node == node)
            return true;
    return false;
}

/* Keeps 'nodes' in the order of their ids. */
static void insert_node(json_t *nodes, const struct rpc_reply *reply)
{
    size_t at = json_array_size(nodes);

    while (at > 0 && json_integer_value(json_object_get(json_array_get(nodes, at - 1), "node")) > reply->tag)
        at--;
    json_array_insert_new(nodes, at, node_json(reply->tag, reply));
}

int healing_status(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    struct rpc_message      *message = rpc_message_new();
    Rs__HealingStatus       *head = message ? arena_new(&message->arena, Rs__HealingStatus) : NULL;
    Rs__HealingSettings     *s;
    const struct rpc_reply  *reply;
    json_t                  *nodes = json_array();
    struct arena             arena;
    struct rpc_fan           fan;
    uint64_t                 revision;
    int                      rc = head && nodes ? 0 : -ENOMEM;

    (void)request;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    if (rc == 0)
        rc = read_settings(cloud, &arena, &s, &revision);
    rpc_fan_open(&fan, cloud->rpc, env_now(cloud->env) + HEALING_ASK_MS * NS_PER_MS);
    if (rc == 0) {
        rs__healing_status__init(head);
        message->head = &head->base;
        for (uint32_t i = 0; i < plan->node_count; i++)
            if (has_devices(plan, plan->nodes[i].id))
                rpc_fan_send(&fan, plan->nodes[i].id, plan->nodes[i].id, METHOD_HEALING_STATUS, 1, message);
        while (rpc_fan_next(&fan, fan.deadline, &reply) == 0)
            insert_node(nodes, reply);
    }
    rpc_fan_close(&fan);
    rpc_message_unref(message);
    uint32_t unavailable = rc == 0 ? partitions_unavailable(cloud) : 0;
    if (rc == 0)
        *ret_answer = json_pack("{s:b, s:b, s:i, s:{s:b, s:I}, s:{s:b, s:I}, s:O}", "degraded_writes", !s->strict_writes, "limit_per_drive",
                                s->repair_bytes_per_s == 0, "partitions_unavailable", (int)unavailable, "repair", "paused", s->repair_paused, "bytes_per_s",
                                s->repair_bytes_per_s ? (json_int_t)s->repair_bytes_per_s : (json_int_t)-1,
                                "scrub", "paused", s->scrub_paused, "bytes_per_s", (json_int_t)s->scrub_bytes_per_s, "nodes", nodes);
    json_decref(nodes);
    arena_done(&arena);
    return rc ? error_set(err, rc, "the control store: %s", error_text(rc)) : 0;
}
