/* compute/server/life/schedule.c - which host a server gets: filters take hosts away, weights order the rest. Pure. */
#include <stdio.h>

#include "base/text.h"
#include "compute/server/life/life.h"
#include "compute/placement/claim.h"
#include "compute/server/life/zones.h"
#include "compute/server/pci.h"

struct option {
    const Rs__NovaHost          *host;
    const Rs__PlacementProvider *provider;
    json_t                      *hints;
    const struct placement_need *needs;
    uint32_t                     need_count;
};

/* --- What it needs. --- */

static void need(struct placement_need *needs, uint32_t *count, const char *resource_class, int64_t amount)
{
    uint32_t i = 0;

    while (i < *count && strcmp(needs[i].resource_class, resource_class) != 0)
        i++;
    if (i == SCHEDULE_NEEDS_MAX)
        return;
    needs[i] = (struct placement_need) { resource_class, amount };
    *count += i == *count;
}

uint32_t schedule_needs(const Rs__NovaServer *server, const Rs__NovaFlavorCopy *f, struct placement_need out[SCHEDULE_NEEDS_MAX])
{
    uint32_t count = 0;

    need(out, &count, "VCPU", f->vcpus);
    need(out, &count, "MEMORY_MB", f->ram);
    need(out, &count, "DISK_GB", server_disk(server, f));
    for (size_t i = 0; i < f->n_extra_specs; i++) {   /* "resources:CUSTOM_GOLD" = "1", and "resources:VCPU" = "0". */
        uint64_t amount;
        if (strncmp(f->extra_specs[i]->name, "resources:", 10) == 0 && slice_u64(slice_str(f->extra_specs[i]->value), &amount) && amount <= INT32_MAX)
            need(out, &count, f->extra_specs[i]->name + 10, (int64_t)amount);
    }
    return count;
}

/* --- Filters. --- */

/* A build may wait for a node that restarts. A server that is down should not, since the node may stay stopped. */
static bool keeps_it_down(const struct schedule *s, const struct option *o)
{
    bool                        is_down = s->server->job == RS__NOVA_JOB__NOVA_EVACUATE || life_is_start(s->server);
    const struct mirror_record *lease = is_down ? host_lease(s->mirror, o->host->name) : NULL;

    return lease && LEASE_OF(lease)->stopped;
}

/* An automatic restart is stored with its first host, and comes here again only when that host has given it up. */
static bool is_admins_evacuation(const struct schedule *s)
{
    const struct mirror_record *record = mirror_get(s->mirror, SERVER, s->server->id);
    const Rs__NovaServer       *stored = record ? SERVER_OF(record) : NULL;

    return stored && stored->job == RS__NOVA_JOB__NOVA_EVACUATE && stored->step == 0 && !texts_have(stored->tried_hosts, stored->n_tried_hosts, stored->host);
}

static bool alive(const struct schedule *s, const struct option *o)
{
    return schedule_alive(s->mirror, o->host, s->now_us) && !host_is_leaving(o->host) && (!keeps_it_down(s, o) || is_admins_evacuation(s));
}

static bool enabled(const struct schedule *s, const struct option *o)
{
    return !o->host->disabled || strcmp(s->server->target_host, o->host->name) == 0;   /* An admin may. */
}

static bool zone(const struct schedule *s, const struct option *o)
{
    return s->server->zone_wanted[0] == '\0' || strcmp(s->server->zone_wanted, o->host->zone) == 0;
}

static bool wanted_host(const struct schedule *s, const struct option *o)
{
    const char *wanted = s->server->target_host[0] ? s->server->target_host : s->server->host[0] ? "" : s->server->host_wanted;
    return wanted[0] == '\0' || strcmp(wanted, o->host->name) == 0;
}

/* Only a resize may stay where the server is; and who could not build it is not asked again. */
static bool another_host(const struct schedule *s, const struct option *o)
{
    const Rs__NovaServer *server = s->server;
    bool                  grows = server->job == RS__NOVA_JOB__NOVA_RESIZE && server->new_flavor && strcmp(server->new_flavor->id, server->flavor->id) != 0;

    if (texts_have(server->tried_hosts, server->n_tried_hosts, o->host->name))
        return false;
    return grows || strcmp(server->host, o->host->name) != 0;
}

/* "trait:HW_CPU_X86_AVX2" = "required" or "forbidden". */
static bool traits_of(Rs__RestPair *const *pairs, size_t count, const Rs__PlacementProvider *p)
{
    for (size_t i = 0; i < count; i++) {
        if (strncmp(pairs[i]->name, "trait:", 6) != 0)
            continue;
        bool has = provider_has_trait(p, pairs[i]->name + 6);
        if (strcmp(pairs[i]->value, "required") == 0 ? !has : strcmp(pairs[i]->value, "forbidden") == 0 && has)
            return false;
    }
    return true;
}

static bool traits(const struct schedule *s, const struct option *o)
{
    return traits_of(s->flavor->extra_specs, s->flavor->n_extra_specs, o->provider) &&
           traits_of(s->server->image_properties, s->server->n_image_properties, o->provider);
}

/* What an image says that it can run on. */
static bool image(const struct schedule *s, const struct option *o)
{
    static const struct { const char *name, *values; } known[] = {
        { "hw_architecture", " x86_64 i686 " }, { "architecture", " x86_64 i686 " }, { "img_hv_type", " qemu kvm " },
        { "hypervisor_type", " qemu kvm " }, { "hw_vm_mode", " hvm " }, { "vm_mode", " hvm " },
    };

    (void)o;
    if (s->flavor->machine_version > 0)
        return true;   /* The request has checked it. */
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++) {
        const char *value = rest_pair(s->server->image_properties, s->server->n_image_properties, known[i].name);
        char        word[32];
        if (value && value[0] && (snprintf(word, sizeof word, " %.28s ", value) < 0 || strstr(known[i].values, word) == NULL))
            return false;
    }
    return true;
}

/* --- Aggregates. --- */

/* "ssd,nvme" has "ssd". */
static bool has_value(const char *values, const char *value)
{
    size_t size = strlen(value);

    for (const char *at = values; size && (at = strstr(at, value)) != NULL; at += size)
        if ((at == values || at[-1] == ',' || at[-1] == ' ') && (at[size] == ',' || at[size] == '\0'))
            return true;
    return false;
}

/* Is the host in an aggregate whose metadata has this value? '*ret_said' (may be NULL): one of its aggregates has the name at all. */
static bool aggregate_says(const struct schedule *s, const char *host, const char *name, const char *value, bool *ret_said)
{
    bool good = false;

    for (const struct mirror_record *r = s->mirror->first[AGGREGATE]; r; r = r->after) {
        const Rs__NovaAggregate *a = AGGREGATE_OF(r);
        const char              *values = texts_have(a->hosts, a->n_hosts, host) ? rest_pair(a->metadata, a->n_metadata, name) : NULL;
        if (values && ret_said)
            *ret_said = true;
        good |= values && has_value(values, value);
    }
    return good;
}

/* "aggregate_instance_extra_specs:disk" = "ssd" of a flavor; "filter_tenant_id" of an aggregate keeps other projects out. */
static bool aggregates(const struct schedule *s, const struct option *o)
{
    static const char prefix[] = "aggregate_instance_extra_specs:";
    bool              said = false, mine = aggregate_says(s, o->host->name, "filter_tenant_id", s->server->project_id, &said);

    for (size_t i = 0; i < s->flavor->n_extra_specs; i++) {
        const Rs__RestPair *spec = s->flavor->extra_specs[i];
        if (strncmp(spec->name, prefix, sizeof prefix - 1) == 0 &&
            !aggregate_says(s, o->host->name, spec->name + sizeof prefix - 1, spec->value, NULL))
            return false;
    }
    return mine || !said;
}

/* --- Groups. --- */

static const Rs__NovaGroup *group_of(const struct schedule *s)
{
    const struct mirror_record *r = s->server->group_id[0] ? mirror_get(s->mirror, SERVER_GROUP, s->server->group_id) : NULL;
    return r ? SERVER_GROUP_OF(r) : NULL;
}

/* Do all servers leave its host? Then the first of an affinity group chooses for the rest. */
static bool host_is_emptied(const struct schedule *s)
{
    if (texts_have(s->server->tried_hosts, s->server->n_tried_hosts, s->server->host))
        return false;   /* It could not start this one, and keeps the others. */
    const struct mirror_record *host = mirror_get(s->mirror, SERVER_HOST, s->server->host);
    return s->server->job == RS__NOVA_JOB__NOVA_EVACUATE || host_is_draining(s->mirror, s->server->host) || (host && host_is_leaving(SERVER_HOST_OF(host)));
}

/* Other members on this host, or on their way to it; '*ret_all': anywhere. */
static int64_t members(const struct schedule *s, const Rs__NovaGroup *group, const char *host, int64_t *ret_all)
{
    const struct mirror_record *r = NULL;
    int64_t                     here = 0;

    *ret_all = 0;
    while ((r = mirror_owned(s->mirror, SERVER, group->project_id, r)) != NULL) {
        const Rs__NovaServer *other = SERVER_OF(r);
        if (strcmp(other->group_id, group->id) != 0 || strcmp(other->id, s->server->id) == 0 || other->host[0] == '\0')
            continue;
        if (strcmp(other->host, s->server->host) == 0 && other->target_host[0] == '\0' && host_is_emptied(s))
            continue;
        ++*ret_all;
        here += strcmp(other->host, host) == 0 || strcmp(other->target_host, host) == 0;
    }
    return here;
}

/* Of those members that are to follow it. */
static bool has_memory_for_group(const struct schedule *s, const struct option *o)
{
    const Rs__PlacementInventory *memory = placement_inventory(o->provider, "MEMORY_MB");
    int64_t                       needed = placement_used(o->provider, "MEMORY_MB");

    MIRROR_EACH_BY(r, s->mirror, SERVER, "host", s->server->host)
        if (strcmp(SERVER_OF(r)->group_id, s->server->group_id) == 0)
            needed += SERVER_OF(r)->flavor->ram;
    return memory && needed <= placement_capacity(memory);
}

static bool group(const struct schedule *s, const struct option *o)
{
    const Rs__NovaGroup *g = group_of(s);
    int64_t              all, here = g ? members(s, g, o->host->name, &all) : 0;

    if (g && strcmp(g->policy, "affinity") == 0)
        return all ? here > 0 : !host_is_emptied(s) || has_memory_for_group(s, o);
    if (g && strcmp(g->policy, "anti-affinity") == 0)
        return here < (g->max_server_per_host > 0 ? g->max_server_per_host : 1);
    return true;
}

/* --- Hints. --- */

static bool is_there(const struct schedule *s, const char *server, const char *host)
{
    const struct mirror_record *r = server ? mirror_get(s->mirror, SERVER, server) : NULL;
    return r && strcmp(SERVER_OF(r)->host, host) == 0;
}

/* A hint names one server, or several. */
static bool any_there(const struct schedule *s, const json_t *hint, const char *host)
{
    json_t *entry;
    size_t  i;

    if (json_is_string(hint))
        return is_there(s, json_string_value(hint), host);
    json_array_foreach (hint, i, entry)
        if (is_there(s, json_string_value(entry), host))
            return true;
    return false;
}

static bool hints(const struct schedule *s, const struct option *o)
{
    const json_t *same = json_object_get(o->hints, "same_host"), *different = json_object_get(o->hints, "different_host");

    return (!same || any_there(s, same, o->host->name)) && (!different || !any_there(s, different, o->host->name));
}

static bool fits(const struct schedule *s, const struct option *o)
{
    (void)s;
    return placement_fits(o->provider, o->needs, o->need_count);
}

/* A server that is resized on its host keeps its devices. */
static bool pci_devices(const struct schedule *s, const struct option *o)
{
    const Rs__NovaFlavorCopy *held = strcmp(s->server->host, o->host->name) == 0 ? s->server->flavor : NULL;
    struct pci_request        pci;

    pci_request_of(s->flavor, &pci);
    for (uint32_t i = 0; i < pci.count; i++) {
        const struct pci_wish *wish = &pci.wish[i];
        uint32_t               kept = pci_amount(held, wish->resource_class);
        int64_t                left = kept >= wish->amount ? pci_free_for(s->mirror, o->host, o->provider, wish->resource_class, s->server->id)
                                                           : pci_free(o->provider, wish->resource_class);
        if (left + kept < wish->amount)
            return false;
    }
    return true;
}

static const struct {
    const char *name;
    bool      (*passes)(const struct schedule *s, const struct option *o);
} filters[] = {
    { "alive", alive }, { "enabled", enabled }, { "zone", zone }, { "wanted host", wanted_host }, { "another host", another_host }, { "traits", traits },
    { "image", image }, { "aggregates", aggregates }, { "server group", group }, { "hints", hints }, { "free PCI devices", pci_devices }, { "resources", fits },
};
enum { FILTERS = sizeof filters / sizeof filters[0] };

/* What a host that passes the filters lacks for this guest; NULL: nothing. */
static const char *lacks(const struct schedule *s, const struct machine *machine, const char *host)
{
    const char *what = host_lacks_for_machine(s->mirror, host, machine);

    return what || s->server->job != RS__NOVA_JOB__NOVA_MIGRATE_LIVE ? what : host_lacks_for_migration(s->mirror, host, s->server);
}

/* --- Weights. --- */

static double part_free(const Rs__PlacementProvider *p, const char *resource_class)
{
    const Rs__PlacementInventory *inventory = placement_inventory(p, resource_class);
    int64_t                       capacity = inventory ? placement_capacity(inventory) : 0;

    return capacity > 0 ? (double)(capacity - placement_used(p, resource_class)) / (double)capacity : 0;
}

/* Other members of an anti-affinity group, hard or soft, in this host's failure zone or on their way to it. */
static int64_t rivals_in_zone(const struct schedule *s, const Rs__NovaGroup *group, const struct option *o)
{
    uint32_t zone = zone_of_node(s->nova, o->host->node);
    int64_t  rivals = 0;

    if (!group || !zone || !strstr(group->policy, "anti-affinity"))
        return 0;
    for (const struct mirror_record *r = NULL; (r = mirror_owned(s->mirror, SERVER, group->project_id, r)) != NULL;) {
        const Rs__NovaServer *other = SERVER_OF(r);
        if (strcmp(other->group_id, group->id) == 0 && strcmp(other->id, s->server->id) != 0)
            rivals += zone_of_host(s->nova, other->target_host[0] ? other->target_host : other->host) == zone;
    }
    return rivals;
}

/* Free memory in GiB, so that large and empty hosts come first; who wants company, or none, comes before that; a node that runs, before all. */
static double weight(const struct schedule *s, const struct option *o, const struct machine *machine)
{
    const Rs__PlacementInventory *memory = placement_inventory(o->provider, "MEMORY_MB");
    const Rs__NovaGroup          *g = group_of(s);
    int64_t                       all, here = g && strncmp(g->policy, "soft-", 5) == 0 ? members(s, g, o->host->name, &all) : 0;
    double                        free_gib = memory ? (double)(placement_capacity(memory) - placement_used(o->provider, "MEMORY_MB")) / 1024 : 0;

    /* A server keeps the certificates of the host where it first starts. */
    if (machine->guest.secure_boot && provider_has_trait(o->provider, TRAIT_SECURE_BOOT_2023))
        free_gib += 1e5;
    return free_gib + part_free(o->provider, "VCPU") + 1e6 * (double)(here && strcmp(g->policy, "soft-affinity") == 0 ? here : -here) -
           2e5 * (double)rivals_in_zone(s, g, o) - (keeps_it_down(s, o) ? 1e12 : 0);
}

/* --- The choice. --- */

const Rs__NovaHost *schedule_choose(const struct schedule *s, const char **ret_why)
{
    struct placement_need needs[SCHEDULE_NEEDS_MAX];
    struct option         o = { .needs = needs, .need_count = schedule_needs(s->server, s->flavor, needs) };
    const Rs__NovaHost   *best = NULL;
    double                best_weight = 0;
    uint64_t              equals = 0;
    uint32_t              hosts = 0, last = 0;
    const char           *lacking = NULL;
    struct machine        machine;

    machine_of(s->server, s->flavor, &machine, NULL);   /* The request has checked it. */
    if (s->server->hints[0])
        json_parse(slice_str(s->server->hints), REST_BODY_MAX, &o.hints, NULL);
    for (const struct mirror_record *r = s->mirror->first[SERVER_HOST]; r; r = r->after) {
        const struct mirror_record *provider = mirror_get(s->mirror, PROVIDER, SERVER_HOST_OF(r)->id);
        uint32_t                    f = 0;
        o.host = SERVER_HOST_OF(r);
        o.provider = provider ? MIRROR_MESSAGE(provider, Rs__PlacementProvider) : NULL;
        hosts++;
        while (provider && f < FILTERS && filters[f].passes(s, &o))
            f++;
        last = f > last ? f : last;
        if (f < FILTERS)
            continue;
        const char *what = lacks(s, &machine, o.host->name);
        if (what) {
            lacking = what;
            continue;
        }
        double w = weight(s, &o, &machine);
        equals = best && w == best_weight ? equals + 1 : 1;
        if (best == NULL || w > best_weight || (w == best_weight && s->random % equals == 0)) {
            best = o.host;
            best_weight = w;
        }
    }
    json_decref(o.hints);
    if (best == NULL && lacking)
        *ret_why = arena_printf(s->arena, "the last of %u hosts lacks %s", hosts, lacking);
    else if (best == NULL)
        *ret_why = hosts ? arena_printf(s->arena, "the last of %u hosts was lost to the filter '%s'", hosts, filters[last < FILTERS ? last : 0].name)
                         : "there is no host for servers";
    return best;
}
