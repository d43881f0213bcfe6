/* admin/api/cluster_status.c - what this process knows of the cluster: as JSON for `ringstack cluster status`, as metrics for Prometheus. */
#include <inttypes.h>
#include <stdio.h>

#include "admin/health/drive_reports.h"
#include "admin/machine_name.h"
#include "base/release.h"
#include "base/counter.h"
#include "cluster/drives/class_calls.h"
#include "cluster/drives/drives.h"
#include "cluster/cluster_survey.h"
#include "admin/handlers.h"
#include "cluster/drives/rebuild.h"
#include "admin/health/health.h"
#include "cluster/release.h"
#include "cluster/ring_report.h"
#include "cluster/rooms.h"
#include "proto/cluster.pb-c.h"

static uint32_t list_rings(const struct cloud *cloud, struct named_ring rings[POLICIES_MAX + CLOUD_INDEX_RINGS_MAX])
{
    uint32_t count = 0;

    while (cloud_ring_at(cloud, count, &rings[count]))
        count++;
    return count;
}

static json_t *ring_json(const struct named_ring *named)
{
    const struct ring *ring = named->ring;
    json_int_t         devices = 0;

    for (uint32_t id = 0; id < ring_device_end(ring); id++)
        devices += ring_device(ring, (uint16_t)id) != NULL;
    return json_pack("{s:s, s:I, s:i, s:i, s:I, s:I}", "name", named->name, "epoch", (json_int_t)ring_epoch(ring), "replicas",
                     (int)ring_held_width(ring), "partitions", (int)ring_partitions(ring), "devices", devices, "moving",
                     (json_int_t)ring_moving(ring));
}

static json_t *roles_json(uint32_t roles)
{
    static const char *const names[] = { "control", "storage", "proxy", "compute" };
    json_t                  *list = json_array();

    for (int i = 0; i < 4; i++)
        if (roles & 1u << i)
            json_array_append_new(list, json_string(names[i]));
    return list;
}

static json_t *time_json(int64_t ms)
{
    char text[TIME_ISO_MAX];

    if (ms <= 0)
        return json_null();
    time_iso((uint64_t)ms * 1000, text);
    text[19] = '\0';   /* Whole seconds. */
    return json_sprintf("%sZ", text);
}

static json_t *node_json(struct cloud *cloud, uint32_t place)
{
    const struct cloud_node *node = &cloud->plan->nodes[place];
    struct node_view         v = cloud->detector->view[place];

    if (node->id == cloud->plan->node_id)
        v = cluster_own_view(cloud);
    json_t *json = json_pack("{s:I, s:s?, s:o, s:b, s:b, s:o, s:o, s:s}", "id", (json_int_t)node->id, "address", node->address, "roles",
                             roles_json(v.roles), "up", v.up, "ready", v.up && v.ready, "since", time_json(v.since_ms), "started",
                             time_json(v.started_ms), "version", v.version);
    json_object_set_new(json, "name", json_string(machine_name(cloud, node->id)));
    if (node_is_witness(node->record))
        json_object_set_new(json, "witness", json_true());
    else if (node->record)
        json_object_set_new(json, "zone", json_integer(node->record->zone));
    json_object_set_new(json, "commit", json_string(v.commit));
    if (json && v.trip_ns) {
        json_object_set_new(json, "clock_offset_ms", json_real((double)v.offset_ns / 1e6));
        json_object_set_new(json, "round_trip_ms", json_real((double)v.trip_ns / 1e6));
    }
    return json;
}

static json_t *device_json(struct cloud *cloud, uint32_t place)
{
    const struct cloud_device *d = &cloud->plan->devices[place];
    const struct device       *here = cloud->drives->device[place];
    bool                       up = cloud->directory.device_up && cloud->directory.device_up(cloud->directory.ctx, d->id);
    uint64_t                   size = here ? here->total_bytes : cloud->detector->room[place].total_bytes;
    uint64_t                   left = here ? here->free_bytes : cloud->detector->room[place].free_bytes;
    const char                *why = cloud_device_failure(cloud, place);
    bool                       node_up = d->node == cloud->plan->node_id;
    struct pace_view           pace = cloud_device_pace(cloud, d->id);

    for (uint32_t i = 0; i < cloud->plan->node_count; i++)
        node_up |= cloud->plan->nodes[i].id == d->node && cloud->detector->view[i].up;
    json_t *json = json_pack("{s:i, s:I, s:i, s:i, s:f, s:s, s:s, s:s, s:I, s:I}", "id", d->id, "node", (json_int_t)d->node, "region", (int)d->region,
                     "zone", (int)d->zone, "weight", d->weight, "path", d->path, "state", up ? "in service" : "out of service", "why",
                     up ? pace.slow ? "much slower than its peers; reads prefer other drives" : "" : node_up ? why : "its node does not answer", "size_bytes", (json_int_t)size, "used_bytes",
                     (json_int_t)(size - left));
    uint64_t file_system = cloud->detector->room[place].file_system;

    json_object_set_new(json, "blob_bytes", json_integer((json_int_t)cloud->detector->room[place].blob_bytes));
    json_object_set_new(json, "file_system", file_system ? json_sprintf("%016" PRIx64, file_system) : json_null());
    drive_reports_describe(cloud, d, json);
    return json;
}

/* Asks the store something, so that what is said of it is true now. */
WAITS static json_t *control_json(struct cloud *cloud)
{
    uint64_t revision = 0;
    int64_t  began = env_now(cloud->env);

    int rc = health_ask_control(cloud, &revision);
    const char *etcd = cloud->plan->etcd.members;
    json_t     *where = etcd ? json_string(etcd) : json_sprintf("node %u", cloud->plan->control_node);
    return json_pack("{s:s, s:o, s:b, s:s, s:I, s:f}", "kind", etcd ? "etcd" : "embedded", "where", where, "up", rc == 0, "why",
                     rc ? error_text(rc) : "", "revision", (json_int_t)revision, "answered_ms", (double)(env_now(cloud->env) - began) / 1e6);
}

/* Only the control store knows them for certain, so they are left out while it is away. */
WAITS static void add_classes(struct cloud *cloud, json_t *answer)
{
    struct drive_classes classes;
    struct arena         arena;
    json_t              *drive;
    size_t               i;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    if (drive_classes_read(cloud, &arena, &classes, NULL) == 0) {
        json_array_foreach (json_object_get(answer, "devices"), i, drive) {
            const struct cloud_device *d = cloud_find_device(cloud, (uint16_t)json_integer_value(json_object_get(drive, "id")));
            json_object_set_new(drive, "class", json_string(d ? drive_class_of(&classes, d) : ""));
        }
        json_object_set_new(answer, "drive_classes", class_report(&classes));
    }
    arena_done(&arena);
}

int cluster_status(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    json_t *control = control_json(cloud);
    bool    has_control = json_is_true(json_object_get(control, "up"));

    if (cloud->operable)
        cloud_ask_own_drives(cloud);
    if (cloud->operable && has_control)   /* In an outage the drives may never finish a survey. */
        cluster_survey_refresh(cloud);

    const struct cloud_plan *plan = cloud->plan;
    struct named_ring        rings[POLICIES_MAX + CLOUD_INDEX_RINGS_MAX];
    json_t                  *nodes = json_array(), *devices = json_array(), *list = json_array();
    uint32_t                 ring_count = list_rings(cloud, rings);
    char                     id[17];
    int                      rc = 0;

    (void)request;
    for (uint32_t i = 0; i < plan->node_count; i++)
        if (!cluster_left(plan, plan->nodes[i].id))
            rc |= json_array_append_new(nodes, node_json(cloud, i));
    for (uint32_t i = 0; i < plan->device_count; i++)
        if (!plan->devices[i].left && !cluster_left(plan, plan->devices[i].node))
            rc |= json_array_append_new(devices, device_json(cloud, i));
    for (uint32_t i = 0; i < ring_count; i++)
        rc |= json_array_append_new(list, ring_json(&rings[i]));
    snprintf(id, sizeof id, "%016" PRIx64, cloud->cluster_id);
    json_t *answer = json_pack("{s:s, s:I, s:o, s:o, s:o, s:o}", "cluster", id, "node", (json_int_t)plan->node_id, "control", control, "nodes",
                               nodes, "devices", devices, "rings", list);
    rc |= json_object_set_new(answer, "version", json_sprintf(RELEASE_FORMAT, RELEASE_ARGS(release_oldest(cloud->members->version))));
    rc |= json_object_set_new(answer, "joinable", json_boolean(plan->stored));
    rc |= json_object_set_new(answer, "public_address", cluster_public_address_json(cloud));
    rc |= json_object_set_new(answer, "policies", ring_report_policies(cloud));
    json_t *rebuild;
    if (answer && cloud->operable && has_control && rebuild_status(cloud, NULL, &rebuild, NULL) == 0) {
        rc |= json_object_set_new(answer, "rebuild", rebuild);
        add_classes(cloud, answer);
    }
    rc |= json_object_set_new(answer, "health", health_describe(cloud));
    if (rc || !answer) {
        json_decref(answer);
        return error_set(err, -ENOMEM, "no memory");
    }
    *ret_answer = answer;
    return 0;
}

/* --- Metrics. --- */

static void add_head(struct text *text, const char *name, const char *help)
{
    char line[256];

    snprintf(line, sizeof line, "# HELP ringstack_%s %s\n# TYPE ringstack_%s gauge\n", name, help, name);
    text_add(text, slice_str(line));
}

static void add_value(struct text *text, const char *name, const char *label, const char *of, double value)
{
    char line[256];

    snprintf(line, sizeof line, "ringstack_%.60s{%.20s=\"%.100s\"} %.9g\n", name, label, of, value);
    text_add(text, slice_str(line));
}

void cluster_metrics(const struct cloud *cloud, struct text *text)
{
    const struct cloud_plan *plan = cloud->plan;
    struct named_ring        rings[POLICIES_MAX + CLOUD_INDEX_RINGS_MAX];
    uint32_t                 ring_count = list_rings(cloud, rings);
    char                     id[16];

    for (int m = 0; m < 2; m++) {
        const char *name = m ? "node_clock_offset_seconds" : "node_up";
        add_head(text, name, m ? "Its clock less that of this process's machine." : "Does the node answer this process?");
        for (uint32_t i = 0; i < plan->node_count; i++) {
            bool own = plan->nodes[i].id == plan->node_id;
            if ((m && !own && !cloud->detector->view[i].trip_ns) || cluster_left(plan, plan->nodes[i].id))
                continue;
            snprintf(id, sizeof id, "%u", plan->nodes[i].id);
            add_value(text, name, "node", id, m ? (double)cloud->detector->view[i].offset_ns / 1e9 : own || cloud->detector->view[i].up);
        }
    }
    char line[128];
    add_head(text, "build_info", "Always 1; the labels name the release of this process.");
    snprintf(line, sizeof line, "ringstack_build_info{version=\"%s\",commit=\"%s\"} 1\n", release_own().version, release_own().commit);
    text_add(text, slice_str(line));
    add_head(text, "ring_epoch", "Epoch of the ring that this process uses.");
    for (uint32_t i = 0; i < ring_count; i++)
        add_value(text, "ring_epoch", "ring", rings[i].name, (double)ring_epoch(rings[i].ring));
    add_head(text, "ring_moving", "Replicas or fragments of partitions that are on their way to another device.");
    for (uint32_t i = 0; i < ring_count; i++)
        add_value(text, "ring_moving", "ring", rings[i].name, (double)ring_moving(rings[i].ring));
    ring_report_metrics(cloud, text);
}
