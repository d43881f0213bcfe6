/* compute/server/host.c - see host.h. */
#include "compute/server/host.h"

#include "base/text.h"
#include "compute/placement/claim.h"

const struct mirror_record *host_by_id(const struct rest_call *call, const char *id)
{
    uint64_t number = 0;
    bool     old = call->version < 53;

    if (old && !slice_u64(slice_str(id), &number))
        return NULL;
    for (const struct mirror_record *r = call->mirror->first[SERVER_HOST]; r; r = r->after)
        if (old ? r->create_revision == number : strcmp(SERVER_HOST_OF(r)->id, id) == 0)
            return r;
    return NULL;
}

json_t *host_id_json(const struct rest_call *call, const struct mirror_record *record)
{
    return call->version < 53 ? json_integer((json_int_t)record->create_revision) : json_string(SERVER_HOST_OF(record)->id);
}

/* A host that last ran release 0.2 has no gate, even if a lease from before a downgrade is stored. */
const struct mirror_record *host_lease(const struct mirror *mirror, const char *host)
{
    const struct mirror_record *record = mirror_get(mirror, SERVER_HOST, host);

    return record && SERVER_HOST_OF(record)->leases_at == SERVER_HOST_OF(record)->started_at ? mirror_get(mirror, HOST_LEASE, host) : NULL;
}

bool host_fences_itself(const struct mirror *mirror, const char *host)
{
    const struct mirror_record *lease = host_lease(mirror, host);
    return lease && LEASE_OF(lease)->n_witnesses;
}

bool host_is_fenced(const struct mirror *mirror, const char *host)
{
    const struct mirror_record *lease = host_lease(mirror, host);
    return lease && LEASE_OF(lease)->fenced;
}

bool host_is_leaving(const Rs__NovaHost *host)
{
    return host->leaves_at && host->leaves_at == host->started_at;
}

bool host_is_draining(const struct mirror *mirror, const char *host)
{
    const struct mirror_record *record = mirror_get(mirror, SERVER_HOST, host);
    return record && SERVER_HOST_OF(record)->disabled && SERVER_HOST_OF(record)->drain_revision;
}

bool schedule_alive(const struct mirror *mirror, const Rs__NovaHost *host, int64_t now_us)
{
    return !host->forced_down && !host_is_fenced(mirror, host->name) && llabs(now_us - host->seen_at) < (int64_t)SERVER_DEAD_S * 1000 * 1000;
}

bool host_is_up(const struct rest_call *call, const Rs__NovaHost *host)
{
    return schedule_alive(call->mirror, host, rest_now_us(call));
}

const struct mirror_record *host_server(const struct mirror *mirror, const char *host, const struct mirror_record *after)
{
    return mirror_by(mirror, SERVER, "host", host, after);
}

void host_use(const struct rest_call *call, const Rs__NovaHost *host, struct host_use *ret)
{
    const struct mirror_record *provider = mirror_get(call->mirror, PROVIDER, host->id), *r = NULL;

    *ret = (struct host_use) { 0 };
    if (provider) {
        ret->vcpus = placement_used(MIRROR_MESSAGE(provider, Rs__PlacementProvider), "VCPU");
        ret->memory_mb = placement_used(MIRROR_MESSAGE(provider, Rs__PlacementProvider), "MEMORY_MB");
        ret->disk_gb = placement_used(MIRROR_MESSAGE(provider, Rs__PlacementProvider), "DISK_GB");
    }
    while ((r = host_server(call->mirror, host->name, r)) != NULL) {
        ret->running += SERVER_OF(r)->power_state == 1;
        ret->busy += SERVER_OF(r)->task_state[0] != '\0';
    }
}

Rs__NovaHost *host_change(struct rest_call *call, const struct mirror_record *record)
{
    Rs__NovaHost *host = rest_copy(call, record);

    if (host)
        host->updated_at = rest_now_us(call);
    if (host && !host->disabled)   /* Enabling it has ended its drain. */
        host->drain_revision = 0;
    return host;
}
