/* cluster/members/node_address.c - see node_address.h. */
#include "cluster/members/node_address.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/log_event.h"
#include "cluster/member_text.h"
#include "cluster/members/access.h"
#include "cluster/members/certificates.h"
#include "cluster/members/cluster_etcd.h"
#include "cluster/version.h"

enum { SETTLE_MS = 120000, AGAIN_MS = 500 };

static long port_of(const char *address)
{
    return strtol(strrchr(address, ':') + 1, NULL, 10);
}

static bool is_loopback(const char *host)
{
    struct ip ip;

    if (!ip_parse(host, &ip))
        return strcmp(host, "localhost") == 0;
    return ip.version == 4 ? ip.number >> 24 == 127 : ip.number == 1;
}

static int check_against(const Rs__ClusterNode *other, const char *address, struct error *err)
{
    char host[TOKEN_ADDRESS_MAX], other_host[TOKEN_ADDRESS_MAX];

    member_host(address, host);
    member_host(other->address, other_host);
    if (strcmp(host, other_host) == 0 && labs(port_of(address) - port_of(other->address)) <= ETCD_PEER_PORT)
        return error_set(err, -E_CONFLICT, "node %u has %s and the next %d ports", other->id, other->address,
                         ETCD_PEER_PORT);
    if (is_loopback(host) && !is_loopback(other_host))
        return error_set(err, -E_CONFLICT, "node %u cannot reach the loopback address %s", other->id, host);
    return 0;
}

int node_address_check(const struct cloud *cloud, uint32_t node, const char *address, struct error *err)
{
    char host[TOKEN_ADDRESS_MAX];
    struct ip ip;
    int rc = 0;

    if (!member_address_good(address) || port_of(address) > UINT16_MAX - ETCD_PEER_PORT)
        return error_set(err, -E_SYNTAX, "'%.64s' is not HOST:PORT with a port up to %d", address,
                         UINT16_MAX - ETCD_PEER_PORT);
    member_host(address, host);
    if (ip_parse(host, &ip) && ip.number == 0)
        return error_set(err, -E_SYNTAX, "%s is not the address of one machine", host);
    if (strcmp(host, cloud->address->ip) == 0)
        return error_set(err, -E_CONFLICT, "%s is the public address", host);
    if (!cluster_at_least(cloud, RELEASE_0_6))
        return error_set(err, -E_CONFLICT, "an address can change once every node runs release 0.6");
    for (uint32_t id = 1; id <= cloud->members->last_node && rc == 0; id++) {
        const Rs__ClusterNode *other = access_record(cloud, id);

        if (other && !other->left && id != node)
            rc = check_against(other, address, err);
    }
    return rc;
}

static bool shares_host(const struct cloud *cloud, const Rs__ClusterNode *record)
{
    for (uint32_t id = 1; id <= cloud->members->last_node; id++) {
        const Rs__ClusterNode *other = access_record(cloud, id);

        if (other && !other->left && id != record->id && strcmp(other->host, record->host) == 0)
            return true;
    }
    return false;
}

int node_address_change(const struct cloud *cloud, Rs__ClusterNode *record, char *address,
                        struct arena *arena, struct error *err)
{
    char host[TOKEN_ADDRESS_MAX];
    int rc = node_address_check(cloud, record->id, address, err);

    if (rc)
        return rc;
    member_host(record->address, host);
    record->address = address;
    /* By default the failure domain is the address, which another machine may get next. Nodes that share one must go on
     * sharing it. */
    if (strcmp(record->host, host) != 0 || shares_host(cloud, record))
        return 0;
    member_host(address, host);
    record->host = arena_str(arena, slice_str(host));
    return record->host ? 0 : -ENOMEM;
}

/* The record comes first: whoever signs the certificate may still refuse the address. */
WAITS static int try_settle(struct cloud *cloud, const char *former, bool *io_certified, bool *io_moved,
                            struct error *err)
{
    int rc = *io_certified || !former[0] ? 0 : cluster_etcd_drop_learner(cloud, former, err);

    if (rc == 0 && !*io_certified)
        rc = certificates_move(cloud, err);
    *io_certified = rc == 0;
    return rc ? rc : cluster_etcd_move(cloud, io_moved, err);
}

int node_address_settle(struct cloud *cloud, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    const Rs__ClusterNode *record = access_record(cloud, plan->node_id);
    const char *address = cloud_node_address(plan, plan->node_id);
    char former[TOKEN_ADDRESS_MAX];
    struct error why = {0};

    if (!record || !cloud->tcp || !plan->rpc_cert)
        return 0;
    bool moved = strcmp(record->address, address) != 0;
    int rc = moved ? node_address_check(cloud, record->id, address, &why) : 0;
    if (rc)
        return error_set(err, rc,
                         "%s; run 'ringstack cluster set-node-address' with another address, or with %s",
                         why.text, record->address);
    bool certified = !moved && certificates_fit_etcd(cloud);
    snprintf(former, sizeof former, "%s", moved ? record->address : "");
    int64_t deadline = cloud_deadline(cloud, SETTLE_MS);
    while ((rc = try_settle(cloud, former, &certified, &moved, &why)) != 0) {
        if (env_now(cloud->env) >= deadline || task_sleep(AGAIN_MS * NS_PER_MS) != 0)
            return error_set(err, rc, "cannot change the address to %s: %s", address, why.text);
        log_info("cloud.waiting", "for=new-address address=%s why=\"%s\"", address, why.text);
    }
    if (moved)
        log_event_with(
            LOG_EVENT(LOG_INFO, "cluster.address_changed", .kind = "node", .id = LOG_NUMBER(record->id)),
            "address=%s", address);
    return 0;
}
