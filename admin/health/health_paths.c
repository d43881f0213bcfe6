/* admin/health/health_paths.c - the check of paths that drop large packets; see told_faults.h. */
#include <stdio.h>

#include "admin/health/health_judging.h"
#include "admin/health/told_faults.h"
#include "admin/machine_name.h"
#include "admin/services.h"
#include "base/record.h"

enum { END_NAME_MAX = 192 };

int health_tell_paths(const struct cloud *cloud, struct arena *arena, Rs__ProxyFailuresReply *reply)
{
    struct broken_path paths[BROKEN_PATHS_MAX];
    uint32_t count = path_monitor_list(cloud, paths);

    reply->paths = arena_array(arena, Rs__BrokenPath *, BROKEN_PATHS_MAX);
    if (!reply->paths)
        return -ENOMEM;
    for (uint32_t i = 0; i < count; i++) {
        Rs__BrokenPath *told = record_new(arena, &rs__broken_path__descriptor);

        if (!told)
            return -ENOMEM;
        told->to = paths[i].to;
        told->dropped_bytes = paths[i].dropped_bytes;
        told->passed_bytes = paths[i].passed_bytes;
        reply->paths[reply->n_paths++] = told;
    }
    return 0;
}

void health_take_paths(struct told_faults *told, uint32_t node, const Rs__ProxyFailuresReply *reply)
{
    for (size_t i = 0; i < reply->n_paths && i < BROKEN_PATHS_MAX && told->path_count < TOLD_PATHS_MAX; i++)
        told->paths[told->path_count++] = (struct broken_path){
            node, reply->paths[i]->to, reply->paths[i]->dropped_bytes, reply->paths[i]->passed_bytes};
}

static const char *name_end(const struct judging *j, uint32_t node, char name[END_NAME_MAX])
{
    const char *machine = machine_name(j->cloud, node), *address = cloud_node_address(j->plan, node);

    if (!address)
        address = "no address";
    if (machine && strcmp(machine, address) != 0)
        snprintf(name, END_NAME_MAX, "node %u (machine %.64s, %.64s)", node, machine, address);
    else /* A node that is starting knows the others only by their addresses. */
        snprintf(name, END_NAME_MAX, "node %u (%.64s)", node, address);
    return name;
}

static void report_path(const struct judging *j, const struct broken_path *path)
{
    uint32_t low = path->from < path->to ? path->from : path->to, high = path->from + path->to - low;
    char first[END_NAME_MAX], second[END_NAME_MAX], fix[256];

    snprintf(fix, sizeof fix,
             "raise the MTU of the switches and routers between them to %u; or on both machines, run 'ip "
             "link set INTERFACE "
             "mtu %u' and put that MTU in their network configuration",
             path->dropped_bytes, path->passed_bytes);
    found(j, CHECK_LARGE_PACKETS_DROPPED, HEALTH_WARN, subject_named(KIND_PATH, "%u-%u", low, high), fix,
          "the path between %s and %s drops packets of %u bytes and passes those of %u, so transfers hang",
          name_end(j, low, first), name_end(j, high, second), path->dropped_bytes, path->passed_bytes);
}

static bool have_same_ends(const struct broken_path *a, const struct broken_path *b)
{
    return (a->from == b->from && a->to == b->to) || (a->from == b->to && a->to == b->from);
}

void health_check_paths(const struct judging *j)
{
    const struct told_faults *told = j->facts->told;
    struct broken_path paths[BROKEN_PATHS_MAX + TOLD_PATHS_MAX];
    uint32_t count = path_monitor_list(j->cloud, paths);

    for (uint32_t i = 0; told && i < told->path_count; i++)
        paths[count++] = told->paths[i];
    for (uint32_t i = 0; i < count; i++) {
        uint32_t earlier = 0;

        while (!have_same_ends(&paths[earlier], &paths[i]))
            earlier++;
        if (earlier == i)
            report_path(j, &paths[i]);
    }
}
