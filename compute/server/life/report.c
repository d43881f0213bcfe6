/* The state of the compute hosts for commands, health checks and the dashboard. See hosts_admin.h. */
#include <stdlib.h>

#include "base/mutant.h"
#include "compute/network/fence.h"
#include "compute/placement/claim.h"
#include "compute/server/life/relocate.h"
#include "compute/server/life/zones.h"
#include "compute/server/pci.h"

enum {
    LISTED_MAX = 100, /* Servers, or routers, of one host. */
    UNFENCED_S = 30   /* A host that has been late for so long is one that its witnesses cannot fence. */
};

typedef const char *(*obstacle_fn)(struct nova *nova, const Rs__NovaServer *s, struct arena *arena);

static bool is_up(const struct mirror *mirror, const Rs__NovaHost *host)
{
    return schedule_alive(mirror, host, env_wall(mirror->env) / NS_PER_US);
}

static int64_t free_mib(const struct mirror *mirror, const Rs__NovaHost *host)
{
    const struct mirror_record *record = mirror_get(mirror, PROVIDER, host->id);

    if (!record || host->disabled || !is_up(mirror, host))
        return 0;
    const Rs__PlacementProvider *provider = MIRROR_MESSAGE(record, Rs__PlacementProvider);
    const Rs__PlacementInventory *memory = placement_inventory(provider, "MEMORY_MB");
    return memory ? placement_capacity(memory) - placement_used(provider, "MEMORY_MB") : 0;
}

/* Like the scheduler, it fills the emptiest first. Returns the memory that finds no room. */
static int64_t place_servers(const struct mirror *mirror, const Rs__NovaHost *host, int64_t *room,
                             size_t count)
{
    int64_t missing = 0;

    MIRROR_EACH_BY(r, mirror, SERVER, "host", host->name) {
        int64_t needed = restart_is_wanted(SERVER_OF(r)) ? SERVER_OF(r)->flavor->ram : 0, *most = room;
        for (size_t i = 1; i < count; i++)
            if (room[i] > *most)
                most = &room[i];
        if (*most >= needed)
            *most -= needed;
        else
            missing += needed;
    }
    return missing;
}

static bool fails_with(const struct nova *nova, const Rs__NovaHost *other, const Rs__NovaHost *host,
                       bool whole_zone)
{
    return other == host || (whole_zone && zone_of_node(nova, other->node) == zone_of_node(nova, host->node));
}

/* Memory of its servers, or of its whole zone's, that the others have no room for. */
static int64_t shortfall_mib(const struct nova *nova, const Rs__NovaHost *host, bool whole_zone,
                             struct arena *arena)
{
    const struct mirror *mirror = &nova->rest.mirror;
    int64_t *room = arena_array(arena, int64_t, mirror_count_by(mirror, SERVER_HOST, NULL, NULL)),
            missing = 0;
    size_t count = 0;

    if (!room)
        return 0;
    for (const struct mirror_record *r = mirror->first[SERVER_HOST]; r; r = r->after)
        room[count++] =
            fails_with(nova, SERVER_HOST_OF(r), host, whole_zone) ? 0 : free_mib(mirror, SERVER_HOST_OF(r));
    for (const struct mirror_record *r = mirror->first[SERVER_HOST]; r; r = r->after)
        if (fails_with(nova, SERVER_HOST_OF(r), host, whole_zone))
            missing += place_servers(mirror, SERVER_HOST_OF(r), room, count);
    return missing;
}

static json_t *zones_json(const struct nova *nova, struct arena *arena)
{
    const struct mirror *mirror = &nova->rest.mirror;
    json_t *zones = json_array();

    for (const struct mirror_record *r = mirror->first[SERVER_HOST]; r; r = r->after) {
        const struct mirror_record *first = mirror->first[SERVER_HOST];

        while (!fails_with(nova, SERVER_HOST_OF(first), SERVER_HOST_OF(r), true))
            first = first->after;
        if (first == r)
            json_array_append_new(
                zones,
                json_pack("{s:I, s:I}", "zone", (json_int_t)zone_of_node(nova, SERVER_HOST_OF(r)->node),
                          "shortfall_mib", (json_int_t)shortfall_mib(nova, SERVER_HOST_OF(r), true, arena)));
    }
    return zones;
}

static json_t *list_held(struct nova *nova, const char *host, obstacle_fn obstacle, struct arena *arena)
{
    json_t *list = json_array();

    MIRROR_EACH_BY(r, &nova->rest.mirror, SERVER, "host", host) {
        const Rs__NovaServer *s = SERVER_OF(r);
        const char *why = json_array_size(list) < LISTED_MAX ? obstacle(nova, s, arena) : NULL;
        if (why)
            json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:b, s:s}", "id", s->id, "name", s->name,
                                                  "vm_state", s->vm_state, "launched", s->launched_at != 0,
                                                  "why", why));
    }
    return list;
}

static json_t *drain_json(struct nova *nova, const Rs__NovaHost *host, struct arena *arena)
{
    json_t *listed = list_held(nova, host->name, drain_obstacle, arena);
    json_int_t left = drain_left(&nova->rest.mirror, host->name), blocked = 0;

    MIRROR_EACH_BY(r, &nova->rest.mirror, SERVER, "host", host->name)
        blocked += drain_obstacle(nova, SERVER_OF(r), arena) != NULL;
    return json_pack("{s:I, s:I, s:b, s:o}", "total",
                     left > host->drain_total ? left : (json_int_t)host->drain_total, "left", left, "moving",
                     left > blocked, "blocked", listed);
}

/* The last report of a host that is down says nothing of the network, and a closed gate counts as silence. */
static json_t *list_cut_off(struct nova *nova, const Rs__NovaHost *host)
{
    const struct mirror *mirror = &nova->rest.mirror;
    json_t *names = neutron_hosts_cut_off(nova->options.neutron, host->name);

    for (size_t i = json_array_size(names); i-- > 0;) {
        const struct mirror_record *other =
            mirror_get(mirror, SERVER_HOST, json_string_value(json_array_get(names, i)));

        if (!other || !is_up(mirror, SERVER_HOST_OF(other)) || host_gate_is_closed(mirror, host->name) ||
            host_gate_is_closed(mirror, SERVER_HOST_OF(other)->name))
            json_array_remove(names, i);
    }
    return names;
}

bool report_host_is_lost(const struct nova *nova, const Rs__NovaHost *host)
{
    const struct mirror *mirror = &nova->rest.mirror;

    if (life_host_is_dead(nova, host->name))
        return true;
    if (env_now(mirror->env) < lease_excuses_until(nova->life->lease)) /* The store has only just returned. */
        return false;
    /* A heartbeat also looks old after a step of the clocks, or an outage of the store. */
    if (!host_fences_itself(mirror, host->name) || !liveness_is_overdue(nova, host->name))
        return false;
    return !is_up(mirror, host) ||
           liveness_was_late(nova, host->name, env_now(mirror->env) - UNFENCED_S * NS_PER_S);
}

/* A host that cannot start reports its trouble without a heartbeat. */
static bool is_trouble_current(const struct mirror *mirror, const Rs__NovaHost *host)
{
    if (host->trouble_at == host->seen_at)
        return is_up(mirror, host);
    return llabs(env_wall(mirror->env) / NS_PER_US - host->trouble_at) <
           SERVER_DEAD_S * (NS_PER_S / NS_PER_US);
}

static json_t *host_json(struct nova *nova, const Rs__NovaHost *host, struct arena *arena)
{
    const struct mirror *mirror = &nova->rest.mirror;
    bool up = is_up(mirror, host), fences = host_fences_itself(mirror, host->name);
    const char *state = up ? "up" : host_is_fenced(mirror, host->name) ? "fenced" : "down";
    bool lost = report_host_is_lost(nova, host) && !named_mutant("stranded-unnamed");
    json_t *json =
        json_pack("{s:s, s:I, s:s, s:b, s:b, s:I}", "name", host->name, "node", (json_int_t)host->node,
                  "state", state, "disabled", host->disabled, "fencing", fences, "servers",
                  (json_int_t)mirror_count_by(mirror, SERVER, "host", host->name));

    json_object_set_new(json, "shortfall_mib",
                        json_integer(up && fences ? shortfall_mib(nova, host, false, arena) : 0));
    json_object_set_new(json, "stranded",
                        lost ? list_held(nova, host->name, restart_obstacle, arena) : json_array());
    if (lost)
        json_object_set_new(json, "stranded_routers",
                            neutron_routers_on(nova->options.neutron, host->name, LISTED_MAX));
    if (lost)
        json_object_set_new(json, "stopped", json_boolean(host_has_stopped(mirror, host->name)));
    if (is_trouble_current(mirror, host))
        json_object_set_new(json, "trouble", json_string(host->trouble));
    if (up) {
        json_object_set_new(json, "links_down", neutron_links_down(nova->options.neutron, host->name));
        json_object_set_new(json, "links_blocked", neutron_links_blocked(nova->options.neutron, host->name));
        json_object_set_new(json, "cut_off_from", list_cut_off(nova, host));
    }
    json_object_set_new(json, "crashed", list_held(nova, host->name, crash_obstacle, arena));
    json_object_set_new(json, "pci_devices", pci_devices_json(mirror, host));
    if (host_is_draining(mirror, host->name))
        json_object_set_new(json, "drain", drain_json(nova, host, arena));
    return json;
}

json_t *nova_hosts_report(struct nova *nova)
{
    json_t *hosts = json_array();
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    MIRROR_EACH_BY(r, &nova->rest.mirror, SERVER_HOST, NULL, NULL) {
        json_array_append_new(hosts, host_json(nova, SERVER_HOST_OF(r), &arena));
        arena_reset(&arena);
    }
    json_t *zones = zones_json(nova, &arena);
    arena_done(&arena);
    return json_pack("{s:b, s:o, s:o}", "auto_restart", restart_is_on(&nova->rest.mirror), "hosts", hosts,
                     "zones", zones);
}
