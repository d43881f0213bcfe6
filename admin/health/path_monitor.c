/* admin/health/path_monitor.c - see path_monitor.h. */
#include "admin/health/path_monitor.h"

#include <stdio.h>

#include "admin/node_ask.h"
#include "admin/services.h"
#include "base/conn_probe.h"
#include "base/log.h"

enum {
    PROBE_EVERY_MS = 10000, /* One peer each time, so the cost does not grow with the cluster. */
    DROPS_NEEDED = 3,       /* Probes in a row. Each loses its packet five times. */
    UNSURE_MAX = 3, /* Probes in a row, after which a path no longer counts as broken: its node is away. */
    SMALL_PACKET_BYTES = 576,
};

struct path_monitor {
    struct broken_path broken[BROKEN_PATHS_MAX];
    uint32_t unsure[BROKEN_PATHS_MAX];
    uint32_t count;
    uint32_t next_place;
};

/* Copies the address, since the plan changes while a probe waits. False: the node is not probed. */
static bool find_peer(const struct cloud *cloud, uint32_t node, char address[CONN_ADDRESS_MAX])
{
    const char *planned = cloud_node_address(cloud->plan, node);

    if (!planned || node == cloud->plan->node_id || cluster_left(cloud->plan, node))
        return false;
    return (size_t)snprintf(address, CONN_ADDRESS_MAX, "%s", planned) < CONN_ADDRESS_MAX;
}

/* The largest usual MTU that passes. The smallest of them passes, and the full size does not. */
WAITS static uint32_t find_passing_size(struct env *env, const char *address, uint32_t full_bytes)
{
    static const uint32_t usual[] = {1000, 1280, 1400, 1420, 1450, 1480, 1492, 1500, 4000, 8000, 8950, 9000};
    uint32_t passed = SMALL_PACKET_BYTES;

    for (size_t i = 0; i < sizeof usual / sizeof *usual && usual[i] < full_bytes; i++) {
        if (conn_probe(env, address, usual[i]).outcome != PROBE_PASSED)
            break;
        passed = usual[i];
    }
    return passed;
}

/* A slow, busy or lossy link fails the same data in small packets too, so those are tried after each drop. */
WAITS static void examine_path(struct cloud *cloud, uint32_t node, const char *address)
{
    struct path_monitor *monitor = cloud->services->path_monitor;
    struct probe_result large;

    for (int drops = 0; drops < DROPS_NEEDED; drops++) {
        large = conn_probe(cloud->env, address, 0);
        if (large.outcome != PROBE_DROPPED ||
            conn_probe(cloud->env, address, SMALL_PACKET_BYTES).outcome != PROBE_PASSED)
            return;
    }
    uint32_t passed = find_passing_size(cloud->env, address, large.full_bytes);
    monitor->unsure[monitor->count] = 0;
    monitor->broken[monitor->count++] =
        (struct broken_path){cloud->plan->node_id, node, large.full_bytes, passed};
    log_warn("cloud.path", "node=%u large_packets=dropped dropped_bytes=%u passed_bytes=%u", node,
             large.full_bytes, passed);
}

WAITS static void recheck_broken(struct cloud *cloud, uint32_t index)
{
    struct path_monitor *monitor = cloud->services->path_monitor;
    uint32_t node = monitor->broken[index].to;
    char address[CONN_ADDRESS_MAX];

    if (find_peer(cloud, node, address)) {
        enum probe_outcome outcome = conn_probe(cloud->env, address, 0).outcome;

        monitor->unsure[index] = outcome == PROBE_UNSURE ? monitor->unsure[index] + 1 : 0;
        if (outcome != PROBE_PASSED && monitor->unsure[index] < UNSURE_MAX)
            return;
        log_info("cloud.path", "node=%u large_packets=%s", node,
                 outcome == PROBE_PASSED ? "pass" : "unknown");
    }
    monitor->count--;
    monitor->broken[index] = monitor->broken[monitor->count];
    monitor->unsure[index] = monitor->unsure[monitor->count];
}

static bool is_broken(const struct path_monitor *monitor, uint32_t node)
{
    for (uint32_t i = 0; i < monitor->count; i++)
        if (monitor->broken[i].to == node)
            return true;
    return false;
}

WAITS static int probe_paths(void *arg)
{
    struct cloud *cloud = arg;
    struct path_monitor *monitor = cloud->services->path_monitor;
    char address[CONN_ADDRESS_MAX];

    for (uint32_t i = monitor->count; i-- > 0 && !task_cancelled();)
        recheck_broken(cloud, i);
    for (uint32_t i = 0; i < cloud->plan->node_count && monitor->count < BROKEN_PATHS_MAX; i++) {
        /* Each node begins at another peer. */
        uint32_t node =
            cloud->plan->nodes[(cloud->plan->node_id + monitor->next_place++) % cloud->plan->node_count].id;

        if (is_broken(monitor, node) || !find_peer(cloud, node, address))
            continue;
        examine_path(cloud, node, address);
        break;
    }
    return 0;
}

int path_monitor_start(struct cloud *cloud)
{
    if (!cloud->tcp)
        return 0;
    cloud->services->path_monitor = cloud_alloc(cloud, sizeof(struct path_monitor));
    if (!cloud->services->path_monitor)
        return -ENOMEM;
    return cloud_every(cloud, "paths", probe_paths, PROBE_EVERY_MS, 0);
}

uint32_t path_monitor_list(const struct cloud *cloud, struct broken_path ret[BROKEN_PATHS_MAX])
{
    const struct path_monitor *monitor = cloud->services->path_monitor;

    if (!monitor)
        return 0;
    memcpy(ret, monitor->broken, monitor->count * sizeof *ret);
    return monitor->count;
}
