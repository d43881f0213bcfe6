/* cmd/node/cloud_machine.c - see cloud_machine.h. */
#include "cmd/node/cloud_machine.h"

#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "admin/rehearsal.h"
#include "admin/services.h"
#include "base/record.h"
#include "cluster/member_text.h"
#include "cluster/members/access.h"
#include "cluster/version.h"
#include "compute/network/agent/netlink.h"

enum { LOOK_MS = 2000, CONFIRM_S = 60 /* A restore of the control store may bring an older record back. */ };

/* --- This machine's addresses. --- */

struct machine {
    struct cloud *cloud;
    struct periodic job;
    uint64_t stored; /* Hash of the record, as the control store had it at 'confirmed'; 0: unknown. */
    int64_t confirmed;
};

struct listing {
    struct netlink_address *all;
    uint32_t count;
    int rc;
};

static void list_addresses(void *arg)
{
    struct listing *listing = arg;
    struct netlink *netlink = NULL;

    listing->rc = netlink_open(&netlink);
    if (listing->rc == 0)
        listing->rc = netlink_addresses(netlink, &listing->all, &listing->count);
    netlink_close(netlink);
}

static bool is_local(struct ip address)
{
    static const char *const local[] = {"127.0.0.0/8", "::1/128", "fe80::/10"};
    struct prefix prefix;

    for (size_t i = 0; i < sizeof local / sizeof *local; i++)
        if (prefix_parse(local[i], &prefix, NULL) && prefix_has(prefix, address))
            return true;
    return false;
}

/* Without data: no memory. */
static struct slice pack_record(struct cloud *cloud, const struct listing *listing, struct arena *arena)
{
    Rs__NeutronMachine record = RS__NEUTRON_MACHINE__INIT;
    char(*texts)[IP_TEXT_MAX] = arena_alloc(arena, (listing->count + 1) * sizeof *texts);

    record.node = cloud->plan->node_id;
    record.host = cloud->plan->compute ? (char *)cloud_host_name(cloud) : "";
    record.addresses = arena_array(arena, char *, listing->count + 1);
    if (!texts || !record.addresses)
        return SLICE_NONE;
    for (uint32_t i = 0; i < listing->count && record.n_addresses < MACHINE_ADDRESSES_MAX; i++) {
        ip_text(listing->all[i].address, texts[i]);
        if (!is_local(listing->all[i].address) && strcmp(texts[i], cloud->address->ip) != 0)
            record.addresses[record.n_addresses++] = texts[i];
    }
    return record_pack(arena, &record.base);
}

WAITS static int store_record(struct machine *m, struct slice value, struct arena *arena)
{
    struct cloud *cloud = m->cloud;
    struct control_entry entry;
    char key[sizeof MACHINE_PREFIX "4294967295"];
    uint64_t hash = XXH3_64bits(value.data, value.size);

    if (hash == m->stored && env_now(cloud->env) - m->confirmed < CONFIRM_S * NS_PER_S)
        return 0;
    snprintf(key, sizeof key, MACHINE_PREFIX "%u", cloud->plan->node_id);
    int rc = control_get(cloud->control, slice_str(key), arena, &entry);
    if (rc == -ENOENT || (rc == 0 && !slice_equal(entry.value, value)))
        rc = control_put(cloud->control, slice_str(key), value, NULL);
    m->stored = rc ? 0 : hash;
    m->confirmed = env_now(cloud->env);
    return rc;
}

WAITS static int publish(void *arg)
{
    struct machine *m = arg;
    struct cloud *cloud = m->cloud;
    struct listing listing = {0};
    struct arena arena;

    if (!cloud->plan->proxy &&
        !cluster_at_least(cloud, RELEASE_0_6)) /* A control node of 0.5 would refuse it. */
        return 0;
    int rc = env_work(cloud->env, WORK_IO, list_addresses, &listing);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    if (rc == 0)
        rc = listing.rc;
    if (rc == 0) {
        struct slice value = pack_record(cloud, &listing, &arena);
        rc = value.data ? store_record(m, value, &arena) : -ENOMEM;
    }
    arena_done(&arena);
    free(listing.all);
    return rc;
}

int cloud_machine_start(struct cloud *cloud, struct error *err)
{
    struct machine *m = cloud_alloc(cloud, sizeof *m);

    if (!m)
        return error_set(err, -ENOMEM, "no memory");
    m->cloud = cloud;
    (void)publish(m); /* The job tries again. */
    int rc = cloud_job(cloud, &m->job, "machine.addresses", publish, m, LOOK_MS, RUN_UNTIL_STOP);
    return rc ? error_set(err, rc, "no memory") : 0;
}

/* --- The members. --- */

static bool has_left(void *cloud, uint32_t node)
{
    const Rs__ClusterNode *record = access_record(cloud, node);

    return record && record->left;
}

static uint32_t node_at(void *ctx, struct ip address)
{
    const struct cloud_plan *plan = ((struct cloud *)ctx)->plan;
    char host[TOKEN_ADDRESS_MAX];
    struct ip own;

    for (const struct cloud_node *node = plan->nodes; node < plan->nodes + plan->node_count; node++) {
        if (!node->address || node->departure)
            continue;
        member_host(node->address, host);
        if (ip_parse(host, &own) && ip_equal(own, address))
            return node->id;
    }
    return 0;
}

static uint32_t node_named(void *ctx, const char *host)
{
    const struct cloud *cloud = ctx;
    uint32_t former = 0;

    for (uint32_t id = 1; id <= cloud->members->last_node; id++) {
        const Rs__ClusterNode *record = access_record(cloud, id);

        if (!record || strcmp(record->compute_name, host) != 0)
            continue;
        if (!record->left)
            return id;
        former = id;
    }
    return former;
}

int cloud_machine_set_site(struct cloud *cloud, struct error *err)
{
    struct neutron_site site = {.public_address = cloud->address->ip,
                                .ctx = cloud,
                                .has_left = has_left,
                                .node_at = node_at,
                                .node_named = node_named};
    int rc = rehearsal_read(cloud, &site.rehearsal, err);

    if (rc == 0)
        neutron_set_site(cloud->services->neutron, &site);
    return rc;
}
