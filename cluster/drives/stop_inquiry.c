/* cluster/drives/stop_inquiry.c - from obstacles to a verdict.
 *
 * Nodes of release 0.2 do not say what their blobs tolerate, and their counts may be minutes old. So while one holds data,
 * every blob has to be where its ring wants it, as a scan finds that began after the last node came back. They also
 * go on making thin layouts for as long as a drive is slow. The node that gets a fragment too many sends it home within
 * seconds, so the one that is to stop must have had nothing to send for longer than that. */
#include <stdarg.h>
#include <stdio.h>

#include "base/json.h"
#include "cluster/drives/stop.h"

enum {
    NOTE_MAX = 256,
    SCAN_BEGUN_MS = 2500, /* Every drive has heard of a scan by then. */
    QUIET_MS = 7000       /* Repair has begun on a blob that was written out of place by then. */
};

json_t *stop_obstacles_new(uint32_t node)
{
    return json_pack("{s:I, s:[], s:[], s:[], s:[]}", "node", (json_int_t)node, "causes", "checking",
                     "outage", "maintenance");
}

void stop_note(json_t *obstacles, const char *list, const char *format, ...)
{
    char text[NOTE_MAX];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    /* An obstacle must not get lost over a name that is not UTF-8. */
    json_t *note = json_string(text);
    json_array_append_new(json_object_get(obstacles, list),
                          note ? note : json_string("see 'ringstack health'"));
}

bool stop_has(const json_t *obstacles, const char *list)
{
    return json_array_size(json_object_get(obstacles, list)) > 0;
}

bool stop_lists(const json_t *nodes, json_int_t node)
{
    for (size_t i = 0; i < json_array_size(nodes); i++)
        if (json_integer_value(json_array_get(nodes, i)) == node)
            return true;
    return false;
}

json_t *stop_scan_request(void)
{
    return json_pack("{s:s, s:b}", "what", "repair", "start", true);
}

json_t *stop_inquiry_request(const struct stop_inquiry *inquiry, int64_t now_ms)
{
    return json_pack("{s:o*, s:I}", "node", inquiry->node ? json_integer(inquiry->node) : NULL, "max_age_ms",
                     (json_int_t)(now_ms - inquiry->since_ms));
}

bool stop_inquiry_needs_repair(const json_t *obstacles)
{
    return json_is_true(json_object_get(obstacles, "old_release")) && !stop_has(obstacles, "causes");
}

void stop_inquiry_reset(struct stop_inquiry *inquiry, int64_t now_ms)
{
    json_decref(inquiry->topology);
    json_decref(inquiry->scans);
    inquiry->topology = inquiry->scans = NULL;
    inquiry->scanned = false;
    inquiry->since_ms = now_ms;
}

/* Blobs that count as lost are left out: no stop makes them worse, and 0.2 also counts unacknowledged writes so. */
static void check_counts(json_t *obstacles, const json_t *repair)
{
    const json_t *nodes = json_object_get(repair, "nodes");
    json_int_t degraded = 0, failed = 0;

    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);

        degraded += json_number_of(node, "blobs_degraded");
        failed += json_number_of(node, "blobs_failed");
    }
    if (degraded || failed)
        stop_note(obstacles, "causes",
                  "%lld blobs are not fully repaired, and nodes of an older release cannot tell what those "
                  "tolerate",
                  degraded > failed ? degraded : failed);
    if (json_is_true(json_object_get(json_object_get(repair, "repair"), "paused")))
        stop_note(obstacles, "causes",
                  "repair is paused, so nodes of an older release cannot verify their data; run 'ringstack "
                  "repair resume'");
}

static const char *key_of(const json_t *node, char key[24])
{
    snprintf(key, 24, "%lld", json_number_of(node, "node"));
    return key;
}

/* By the node that is to stop. */
static json_int_t repaired_bytes(const json_t *obstacles, const json_t *nodes)
{
    for (size_t i = 0; i < json_array_size(nodes); i++)
        if (json_number_of(json_array_get(nodes, i), "node") == json_number_of(obstacles, "node"))
            return json_number_of(json_array_get(nodes, i), "bytes_written");
    return 0;
}

/* False: a node with drives in service has not answered, so its scans cannot be told from earlier ones. */
static bool begin_scan(struct stop_inquiry *inquiry, json_t *obstacles, const json_t *nodes, int64_t now_ms)
{
    const json_t *serving = json_object_get(obstacles, "serving");
    json_t *scans = json_object();
    char key[24];

    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);

        if (stop_lists(serving, json_number_of(node, "node")))
            json_object_set(scans, key_of(node, key), json_object_get(node, "walks"));
    }
    if (!scans || json_object_size(scans) != json_array_size(serving)) {
        json_decref(scans);
        return false;
    }
    inquiry->scans = scans;
    inquiry->topology = json_incref(json_object_get(obstacles, "topology"));
    inquiry->scan_ms = inquiry->quiet_ms = now_ms;
    inquiry->repaired_bytes = repaired_bytes(obstacles, nodes);
    return true;
}

static void follow_scan(struct stop_inquiry *inquiry, json_t *obstacles, const json_t *nodes, int64_t now_ms)
{
    const json_t *serving = json_object_get(obstacles, "serving");
    bool scanning = json_object_size(inquiry->scans) > 0;
    size_t idle = 0;
    char key[24];

    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i),
                     *before = json_object_get(inquiry->scans, key_of(node, key));

        if (!stop_lists(serving, json_number_of(node, "node")) || json_object_get(node, "error"))
            continue;
        bool busy = json_number_of(node, "blobs_queued") > 0;
        idle += !busy || json_number_of(node, "node") != json_number_of(obstacles, "node");
        if (before && !busy && now_ms - inquiry->scan_ms >= SCAN_BEGUN_MS &&
            json_number_of(node, "walks") > json_integer_value(before) &&
            json_number_of(node, "fragments_left") == 0)
            json_object_del(inquiry->scans, key);
    }
    if (repaired_bytes(obstacles, nodes) != inquiry->repaired_bytes) {
        inquiry->repaired_bytes = repaired_bytes(obstacles, nodes);
        inquiry->quiet_ms = now_ms;
    }
    bool quiet = now_ms - inquiry->quiet_ms >= QUIET_MS;
    if (!quiet && inquiry->quiet_ms > inquiry->scan_ms)
        stop_note(obstacles, "checking",
                  "repair is still finding blobs out of place; if that goes on, an older release is writing "
                  "around a "
                  "slow drive: reduce the writes");
    else if (!quiet || scanning)
        stop_note(obstacles, "checking", "some nodes run an older release, so all drives are being scanned");
    else if (idle < json_array_size(serving))
        stop_note(obstacles, "checking", "repair is running, or a node does not report its state");
    /* All this can take long, so the surveys of the other nodes are taken anew at its end. */
    if (quiet && !scanning && !inquiry->scanned) {
        inquiry->since_ms = now_ms;
        stop_note(obstacles, "checking", "the drives are checking their newest data");
    }
    inquiry->scanned = quiet && !scanning;
}

/* Returns whether a scan has to begin. */
static bool check_old_release(struct stop_inquiry *inquiry, json_t *obstacles, const json_t *repair,
                              int64_t now_ms)
{
    const json_t *nodes = json_object_get(repair, "nodes");

    if (!repair) {
        stop_note(obstacles, "checking", "the state of repair cannot be read");
        return false;
    }
    check_counts(obstacles, repair);
    if (stop_has(obstacles, "causes"))
        return false;
    if (inquiry->scans && !json_equal(inquiry->topology, json_object_get(obstacles, "topology")))
        stop_inquiry_reset(inquiry, now_ms);
    if (inquiry->scans) {
        follow_scan(inquiry, obstacles, nodes, now_ms);
        return false;
    }
    stop_note(obstacles, "checking", "some nodes run an older release, so all drives are being scanned");
    return begin_scan(inquiry, obstacles, nodes, now_ms);
}

enum stop_verdict stop_inquiry_judge(struct stop_inquiry *inquiry, json_t *obstacles, const json_t *repair,
                                     int64_t now_ms)
{
    if (stop_has(obstacles, "outage") && !inquiry->allow_outage)
        return STOP_NEVER;
    if (stop_inquiry_needs_repair(obstacles) && check_old_release(inquiry, obstacles, repair, now_ms))
        return STOP_SCAN;
    if (stop_has(obstacles, "causes")) {
        stop_inquiry_reset(inquiry, now_ms);
        return STOP_NO;
    }
    return stop_has(obstacles, "checking") ? STOP_CHECKING : STOP_YES;
}
