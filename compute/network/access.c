/* compute/network/access.c - who sees what. Networks may be shared or external, and then others see them, and what belongs to them. */
#include "compute/network/private.h"
#include "proxy/rest/scan.h"

bool neutron_may_use(const struct rest_call *call, const Rs__NeutronNetwork *network, const char *project)
{
    return strcmp(network->project_id, project) == 0 || neutron_granted(call->mirror, network->id, ACCESS_SHARED, project);
}

static const Rs__NeutronNetwork *network_of(const struct rest_call *call, const ProtobufCMessage *record)
{
    const struct mirror_record *network = mirror_get(call->mirror, NETWORK, record_text(record, "network_id"));
    return network ? NETWORK_OF(network) : NULL;
}

bool neutron_owns(const struct rest_call *call, const struct mirror_record *record)
{
    if (call->admin || strcmp(record_text(record->message, "project_id"), call->project) == 0)
        return true;
    if (record->kind != PORT && record->kind != SUBNET)
        return false;
    const Rs__NeutronNetwork *network = network_of(call, record->message);   /* Its owner rules over what others have there. */
    return network && strcmp(network->project_id, call->project) == 0;
}

static bool sees_network(const struct rest_call *call, const Rs__NeutronNetwork *network)
{
    return neutron_granted(call->mirror, network->id, ACCESS_EXTERNAL, call->project) || neutron_may_use(call, network, call->project);
}

bool neutron_sees(const struct rest_call *call, const struct mirror_record *record)
{
    const Rs__NeutronNetwork *network;

    if (neutron_owns(call, record))
        return true;
    switch (record->kind) {
    case NETWORK: return sees_network(call, NETWORK_OF(record));
    case SUBNET: return (network = network_of(call, record->message)) && sees_network(call, network);
    default:
        return record_text(record->message, "shared_with")[0] ||
               neutron_granted(call->mirror, record_text(record->message, "id"), ACCESS_SHARED, call->project);
    }
}

/* The same rules as a cover. */
void neutron_scope(struct rest_call *call, struct rest_scan *scan)
{
    int         kind = scan->query.kind;
    bool        in_network = kind == PORT || kind == SUBNET;
    const char *targets[] = { call->project, "*" };

    if (4 * (uint64_t)mirror_count(call->mirror, kind, call->project) >= scan->best.cost)
        return;   /* Its own are so many that a page fills up quickly anyway. */
    bool useful = rest_scan_add(scan, "project_id", slice_str(call->project));
    if (useful && rest_scan_is_text(scan, "shared_with"))
        useful = rest_scan_add(scan, "shared_with", SLICE("*"));
    for (const struct mirror_record *r = NULL; useful && in_network && (r = mirror_owned(call->mirror, NETWORK, call->project, r));)
        useful = rest_scan_add(scan, "network_id", slice_str(NETWORK_OF(r)->id));
    for (int i = 0; i < 2 && kind != PORT; i++)
        for (const struct mirror_record *r = NULL; useful && (r = mirror_by(call->mirror, RBAC, "target_project", targets[i], r));)
            useful = rest_scan_add(scan, in_network ? "network_id" : "id", slice_str(RBAC_OF(r)->object_id));
    rest_scan_offer(scan);
}
