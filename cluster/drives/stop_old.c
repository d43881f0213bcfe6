/* cluster/drives/stop_old.c - the obstacles to a stop, from the status that a node of release 0.1 or 0.2 gives.
 *
 * That tells what the rings tolerate of any host, not of one node, so the answer errs towards no. */
#include <string.h>
#include <time.h>

#include "base/json.h"
#include "base/text.h"
#include "cluster/drives/stop.h"

static const json_t *find_node(const json_t *status, json_int_t id)
{
    const json_t *nodes = json_object_get(status, "nodes");

    for (size_t i = 0; i < json_array_size(nodes); i++)
        if (json_number_of(json_array_get(nodes, i), "id") == id)
            return json_array_get(nodes, i);
    return NULL;
}

/* These releases tell since when only by this machine's clock. A node without a time has not answered since their start. */
static bool is_down(const json_t *status, const json_t *node)
{
    const char *since = json_string_value(json_object_get(node, "since"));
    uint64_t since_us;

    if (!since)
        since =
            json_string_value(json_object_get(find_node(status, json_number_of(status, "node")), "started"));
    return !json_is_true(json_object_get(node, "up")) && since && time_parse(slice_str(since), &since_us) &&
           time(NULL) - (time_t)(since_us / 1000000) > STOP_DOWN_MS / 1000;
}

/* Fills the list of nodes with a drive in service, and what makes a scan outdated. Returns whether the node has drives. */
static bool list_drives(const json_t *status, json_t *obstacles)
{
    const json_t *nodes = json_object_get(status, "nodes"), *drives = json_object_get(status, "devices");
    json_t *serving = json_array(), *topology = json_array();
    bool has_drives = false;

    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        bool serves = false;

        for (size_t d = 0; d < json_array_size(drives); d++) {
            const json_t *drive = json_array_get(drives, d);

            if (json_number_of(drive, "node") != json_number_of(node, "id"))
                continue;
            has_drives = has_drives || json_number_of(node, "id") == json_number_of(obstacles, "node");
            serves = serves || strcmp(json_text_of(drive, "state"), "in service") == 0;
            json_array_append(topology, json_object_get(drive, "state"));
            json_array_append(topology, json_object_get(node, "started"));
        }
        if (serves)
            json_array_append(serving, json_object_get(node, "id"));
    }
    json_object_set_new(obstacles, "serving", serving);
    json_object_set_new(obstacles, "topology", topology);
    return has_drives;
}

/* The rings cannot be judged without another node that is about to stop, or has not finished starting. */
static void check_others(const json_t *status, json_t *obstacles, bool has_drives, bool control)
{
    const json_t *nodes = json_object_get(status, "nodes");
    const json_t *maintenance = json_object_get(json_object_get(status, "rebuild"), "maintenance");

    for (size_t i = 0; i < json_array_size(maintenance); i++) {
        json_int_t id = json_integer_value(json_array_get(maintenance, i));

        if (id == 0 || id == json_number_of(obstacles, "node"))
            continue;
        json_array_append_new(json_object_get(obstacles, "maintenance"), json_integer(id));
        if (has_drives || control)
            stop_note(obstacles, "causes", "node %lld is in maintenance", id);
    }
    for (size_t i = 0; i < json_array_size(nodes) && (has_drives || control); i++) {
        const json_t *node = json_array_get(nodes, i);

        if (json_number_of(node, "id") == json_number_of(obstacles, "node") ||
            json_is_true(json_object_get(node, "ready")))
            continue;
        if (json_is_true(json_object_get(node, "up")))
            stop_note(obstacles, "causes", "node %lld is starting or stopping", json_number_of(node, "id"));
        else if (json_has_text(json_object_get(node, "roles"), "control") ||
                 json_array_size(json_object_get(node, "roles")) == 0)
            stop_note(obstacles, "causes", "node %lld is down", json_number_of(node, "id"));
    }
}

static void check_control(const json_t *status, json_t *obstacles)
{
    const json_t *nodes = json_object_get(status, "nodes");
    uint32_t controls = 0;

    for (size_t i = 0; i < json_array_size(nodes); i++)
        controls += json_has_text(json_object_get(json_array_get(nodes, i), "roles"), "control");
    if (strcmp(json_text_of(json_object_get(status, "control"), "kind"), "embedded") == 0 ||
        (controls < 3 && !stop_has(obstacles, "causes")))
        stop_note(obstacles, "outage", "the control store may not have a majority without this node");
}

static void check_data(const json_t *status, json_t *obstacles)
{
    const json_t *policies = json_object_get(status, "policies"), *rings = json_object_get(status, "rings");
    const json_t *drives = json_object_get(status, "devices");
    bool verify = !policies;

    /* First, since the end of a move may spare an outage that the rings show now. */
    for (size_t i = 0; i < json_array_size(rings); i++) {
        if (json_number_of(json_array_get(rings, i), "moving") == 0)
            continue;
        stop_note(obstacles, "causes", "a ring is moving; 'ringstack ring status' shows the progress");
        return;
    }
    if (!policies)
        stop_note(obstacles, "outage",
                  "release 0.1 cannot tell whether its rings tolerate the loss of a host");
    for (size_t i = 0; i < json_array_size(policies); i++) {
        const json_t *policy = json_array_get(policies, i);
        const char *name = json_string_value(json_object_get(policy, "name"));
        bool by_design = json_number_of(json_object_get(policy, "tolerates"), "hosts") > 0;

        if (!by_design)
            stop_note(obstacles, "outage", "policy %s does not tolerate the loss of a host",
                      name ? name : "");
        else if (json_number_of(json_object_get(policy, "tolerates_now"), "hosts") == 0)
            stop_note(obstacles, "causes",
                      "policy %s tolerates no further host while others' drives are down", name ? name : "");
        verify = verify || by_design;
    }
    if (!verify)
        return;
    json_object_set_new(obstacles, "old_release", json_true());
    for (size_t i = 0; i < json_array_size(drives); i++) {
        const json_t *drive = json_array_get(drives, i);

        if (!policies && strcmp(json_text_of(drive, "state"), "in service") != 0)
            stop_note(obstacles, "causes", "drive %lld is out of service", json_number_of(drive, "id"));
    }
}

int stop_obstacles_of_status(const json_t *status, uint32_t id, json_t **ret_obstacles, struct error *err)
{
    id = id ? id : (uint32_t)json_number_of(status, "node");

    const json_t *node = find_node(status, id);
    if (!node)
        return error_set(err, -ENOENT, "there is no node %u", id);

    json_t *obstacles = stop_obstacles_new(id);
    if (!obstacles)
        return error_set(err, -ENOMEM, "no memory");
    json_object_set_new(obstacles, "down", json_boolean(is_down(status, node)));
    if (!json_is_true(json_object_get(json_object_get(status, "control"), "up")))
        stop_note(obstacles, "causes", "the control store does not answer");
    else if (json_array_size(json_object_get(status, "rings")) == 0 ||
             (json_object_get(status, "policies") && !json_object_get(status, "rebuild")))
        stop_note(obstacles, "causes", "node %lld has not finished starting", json_number_of(status, "node"));

    bool has_drives = list_drives(status, obstacles);
    check_others(status, obstacles, has_drives, json_has_text(json_object_get(node, "roles"), "control"));
    if (json_has_text(json_object_get(node, "roles"), "control"))
        check_control(status, obstacles);
    if (has_drives)
        check_data(status, obstacles);
    *ret_obstacles = obstacles;
    return 0;
}
