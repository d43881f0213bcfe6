/* admin/access_hosts.c - which records are a compute host's own: the checks of the table in access_keys.c.
 * A host goes by the name in its node's record. */
#include "base/record.h"
#include "admin/access_keys.h"
#include "compute/server/host_rights.h"
#include "proto/balancer.pb-c.h"
#include "proto/cinder.pb-c.h"
#include "proto/network.pb-c.h"
#include "proto/placement.pb-c.h"

#define SERVERS "nova/server/"

static const void *unpack(const struct key_change *change, const ProtobufCMessageDescriptor *type,
                          struct slice value)
{
    return value.data ? record_unpack(change->arena, type, value) : NULL;
}

static bool is_own(const struct key_change *change, const char *host)
{
    return host[0] && strcmp(host, change->node->compute_name) == 0;
}

/* NULL: there is none of this id on the host. */
WAITS static const Rs__NovaServer *own_server(const struct key_change *change, struct slice id)
{
    const Rs__NovaServer *server = key_lookup(change, &rs__nova_server__descriptor, SERVERS, id);

    return server && host_has_server(change->node->compute_name, server) ? server : NULL;
}

/* --- Reading. --- */

struct slice host_sees_server(const struct key_change *read)
{
    struct arena arena; /* Those of a whole page would not fit beside it. */

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const Rs__NovaServer *server = record_unpack(&arena, &rs__nova_server__descriptor, read->before);
    bool own = server && host_has_server(read->node->compute_name, server);
    if (!server) /* The host would take its guest for a leftover. */
        *read->failure = -E_CORRUPT;
    arena_done(&arena);
    return own ? read->before : SLICE("");
}

struct slice host_sees_firmware(const struct key_change *read)
{
    return own_server(read, read->id) ? read->before : SLICE("");
}

struct slice host_sees_volume(const struct key_change *read)
{
    Rs__CinderVolume shown = RS__CINDER_VOLUME__INIT;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const Rs__CinderVolume *volume = record_unpack(&arena, &rs__cinder_volume__descriptor, read->before);
    shown.size = volume ? volume->size : 0;
    /* The host reports its result under this id, and finds it again in "error_extending". */
    if (volume && strstr(volume->status, "extending"))
        shown.request_id = volume->request_id;
    struct slice packed = record_pack(read->arena, &shown.base);
    arena_done(&arena);
    if (!packed.data)
        *read->failure = -ENOMEM;
    return packed;
}

/* --- Writing. --- */

bool host_owns_name(const struct key_change *change)
{
    const uint8_t *slash = memrchr(change->id.data, '/', change->id.size);
    struct slice name = slash ? slice_from(change->id, (size_t)(slash + 1 - change->id.data)) : change->id;

    return name.size && slice_equal(name, slice_str(change->node->compute_name));
}

/* What an admin has decided of the host stays. */
bool host_owns_record(const struct key_change *change)
{
    const Rs__NovaHost *before = unpack(change, &rs__nova_host__descriptor, change->before);
    const Rs__NovaHost *after = unpack(change, &rs__nova_host__descriptor, change->after);

    if (!after || !is_own(change, after->name) || !slice_equal(change->id, slice_str(after->name)) ||
        after->node != change->node->id)
        return false;
    if (before)
        return strcmp(before->id, after->id) == 0 && strcmp(before->zone, after->zone) == 0 &&
               before->disabled == after->disabled && before->forced_down == after->forced_down &&
               before->drain_revision == after->drain_revision;
    return !key_lookup(change, &rs__placement_provider__descriptor, "nova/provider/", slice_str(after->id));
}

/* It testifies under its own node's id only. */
bool host_owns_lease(const struct key_change *change)
{
    const Rs__NovaLease *after = unpack(change, &rs__nova_lease__descriptor, change->after);

    return after && is_own(change, after->host) && slice_equal(change->id, slice_str(after->host)) &&
           after->node == change->node->id && !after->fenced && after->n_witnesses <= LEASE_WITNESSES_MAX &&
           after->n_expired <= LEASE_EXPIRED_MAX;
}

bool host_owns_server(const struct key_change *change)
{
    const Rs__NovaServer *before = unpack(change, &rs__nova_server__descriptor, change->before);
    const Rs__NovaServer *after = unpack(change, &rs__nova_server__descriptor, change->after);

    return before && after && host_may_change(change->node->compute_name, before, after, change->arena);
}

bool host_owns_server_part(const struct key_change *change)
{
    const uint8_t *slash = memchr(change->id.data, '/', change->id.size);

    return change->after.data &&
           own_server(change,
                      slash ? slice_of(change->id.data, (size_t)(slash - change->id.data)) : change->id);
}

/* The first server that the same transaction writes, as it was until then. */
WAITS static const Rs__NovaServer *server_beside(const struct key_change *change)
{
    for (uint32_t i = 0; i < change->txn->op_count; i++)
        if (slice_starts(change->txn->ops[i].key, SLICE(SERVERS)))
            return own_server(change, slice_from(change->txn->ops[i].key, strlen(SERVERS)));
    return NULL;
}

/* A move also takes and gives back resources of the other host. */
bool host_owns_provider(const struct key_change *change)
{
    const Rs__PlacementProvider *before = unpack(change, &rs__placement_provider__descriptor, change->before);
    const Rs__PlacementProvider *after = unpack(change, &rs__placement_provider__descriptor, change->after);

    if (!after || !slice_equal(change->id, slice_str(after->id)) ||
        (before && strcmp(before->name, after->name) != 0))
        return false;
    if (is_own(change, after->name))
        return true;
    const Rs__NovaServer *server = before ? server_beside(change) : NULL;
    return server && after->name[0] &&
           (host_has_server(after->name, server) || strcmp(after->name, server->source_host) == 0);
}

bool host_owns_consumer(const struct key_change *change)
{
    const Rs__NovaServer *server = server_beside(change);

    return server && change->id.size &&
           (slice_equal(change->id, slice_str(server->id)) ||
            slice_equal(change->id, slice_str(server->migration_id)));
}

/* Ports of DHCP servers and routers are not bound to one host. */
bool host_reports_port(const struct key_change *change)
{
    const Rs__NeutronPort *port = unpack(change, &rs__neutron_port__descriptor, change->before);

    return port &&
           (is_own(change, port->host) || strncmp(port->device_owner, "network:", strlen("network:")) == 0) &&
           key_only_changes(change, &rs__neutron_port__descriptor, "status");
}

bool host_carries_balancer(const struct key_change *change)
{
    const Rs__LbBalancer *lb = key_lookup(change, &rs__lb_balancer__descriptor, "neutron/lb/", change->id);

    return lb && change->after.data && is_own(change, lb->host);
}

bool host_serves_share(const struct key_change *change)
{
    const Rs__ShareServer *server =
        key_lookup(change, &rs__share_server__descriptor, "neutron/share/", change->id);

    return server && change->after.data && is_own(change, server->host);
}
