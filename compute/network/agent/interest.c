/* Collects the IDs that a host's state rests on, and matches changed records against them. */
#include "compute/network/agent/interest.h"

#include <stdlib.h>
#include <xxhash.h>

#include "compute/network/claim_secret.h"
#include "compute/network/firewall/firewall.h"

/* IDs are kept as hashes: a collision costs one needless round. */
static void add_hash(struct want_draft *d, uint64_t hash)
{
    struct interest *set = &d->want->interest;

    if (set->count == set->capacity) {
        size_t capacity = set->capacity ? 2 * set->capacity : 256;
        uint64_t *more = reallocarray(set->hash, capacity, sizeof *more);
        if (!more) {
            d->failed = true;
            return;
        }
        set->hash = more;
        set->capacity = capacity;
    }
    set->hash[set->count++] = hash;
}

static uint64_t hash_of(const char *id)
{
    return XXH3_64bits(id, strlen(id));
}

/* Of another host, only the tunnel address matters. */
static uint64_t hash_of_host(const Rs__NeutronHost *host)
{
    return XXH3_64bits_withSeed(host->tunnel_ip, strlen(host->tunnel_ip), hash_of(host->name));
}

void interest_add(struct want_draft *d, const char *id)
{
    if (id[0])
        add_hash(d, hash_of(id));
}

void interest_add_host(struct want_draft *d, const Rs__NeutronHost *host)
{
    add_hash(d, hash_of_host(host));
}

static int by_value(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

    return (x > y) - (x < y);
}

void interest_finish(struct want_draft *d)
{
    struct interest *set = &d->want->interest;

    if (set->count)
        qsort(set->hash, set->count, sizeof set->hash[0], by_value);
}

static bool has_hash(const struct interest *set, uint64_t hash)
{
    return set->count && bsearch(&hash, set->hash, set->count, sizeof hash, by_value);
}

static bool refers_here(const struct interest *set, const char *host, const struct mirror_record *record)
{
    static const char *const references[] = {"network_id", "router_id", "device_id"};

    if (strcmp(record_text(record->message, "host"), host) == 0 ||
        strcmp(record_text(record->message, "migrating_to"), host) == 0)
        return true;
    for (size_t i = 0; i < sizeof references / sizeof references[0]; i++) {
        bool outside = record->kind == FLOATING_IP && i == 0; /* Only its router matters. */
        if (!outside && has_hash(set, hash_of(record_text(record->message, references[i]))))
            return true;
    }
    for (size_t i = 0; record->kind == PORT && i < PORT_OF(record)->n_security_groups; i++)
        if (has_hash(set, hash_of(PORT_OF(record)->security_groups[i])))
            return true;
    for (size_t i = 0; record->kind == FIREWALL_GROUP && i < FIREWALL_GROUP_OF(record)->n_ports; i++)
        if (has_hash(set, hash_of(FIREWALL_GROUP_OF(record)->ports[i])))
            return true;
    return false;
}

bool interest_concerns(const struct interest *set, const struct mirror *mirror, const char *host,
                       const char *key)
{
    int kind = 0;

    while (kind < mirror->kind_count && !slice_starts(slice_str(key), slice_str(mirror->kinds[kind].prefix)))
        kind++;
    const struct mirror_record *record = mirror_find(mirror, kind, key);
    switch (kind) {
    case REST_QUOTAS:
    case REST_GATE:
    case RBAC:
    case GBP_L3:
    case GBP_L2:
    case GBP_GROUP:
    case GBP_TARGET:
    case GBP_CLASSIFIER:
    case GBP_ACTION:
    case GBP_RULE:
    case GBP_RULE_SET:
    case FIREWALL_REPORT:
    case VPN_IKE_POLICY: /* They cannot change while a connection uses them. */
    case VPN_IPSEC_POLICY:
    case VPN_ENDPOINTS:
    case VPN_REPORT:
    case SUBNET_POOL:
    case ADDRESS_SCOPE:
    case LB_LISTENER: /* The load balancer changes with its parts. */
    case LB_POOL:
    case LB_MEMBER:
    case LB_MONITOR:
    case LB_POLICY:
    case LB_RULE:
    case LB_REPORT:
    case SHARE_SERVER: /* Its port changes with its host. */
    case SHARE_REPORT:
    case MACHINE: /* The periodic round notices that a host has left. */
        return false;
    case CLAIM:
        return strcmp(key + strlen(mirror->kinds[kind].prefix), CLAIM_SECRET_ID) == 0;
    case NETWORK_HOST:
        return !record || !has_hash(set, hash_of_host(NETWORK_HOST_OF(record)));
    case NETWORK:
    case SUBNET:
    case PORT:
    case ROUTER:
    case BALANCER:
    case FLOATING_IP:
    case FIREWALL_RULE:
    case FIREWALL_POLICY:
    case FIREWALL_GROUP:
    case VPN_SERVICE:
    case VPN_CONNECTION:
    case SECURITY_GROUP:
        return has_hash(set, hash_of(key + strlen(mirror->kinds[kind].prefix))) ||
               (record && refers_here(set, host, record));
    default:
        return true;
    }
}
