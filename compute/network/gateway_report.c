/* See gateway_report.h. */
#include "compute/network/gateway_report.h"

#include "compute/network/fence.h"
#include "compute/network/host.h"

const Rs__NeutronGatewayReport *gateway_report_of(const struct mirror *mirror, const Rs__NeutronHost *host,
                                                  const char *network_id)
{
    if (!host->n_gateways || host->stopped || !host_alive(host, env_wall(mirror->env) / NS_PER_US))
        return NULL;
    for (size_t i = 0; i < host->n_gateways; i++)
        if (strcmp(host->gateways[i]->network_id, network_id) == 0)
            return host->gateways[i];
    return NULL;
}

bool gateway_silence_is_refuted(const struct mirror *mirror, const char *network_id, uint64_t silence)
{
    for (const struct mirror_record *r = mirror->first[NETWORK_HOST]; r && silence; r = r->after) {
        const Rs__NeutronGatewayReport *report = gateway_report_of(mirror, NETWORK_HOST_OF(r), network_id);

        for (size_t i = 0; report && i < report->n_refutes; i++)
            if (report->refutes[i] == silence && !host_unreachable(mirror, NETWORK_HOST_OF(r)))
                return true;
    }
    return false;
}

bool gateway_is_blocked(const struct mirror *mirror, const Rs__NeutronHost *host, const char *network_id)
{
    const Rs__NeutronGatewayReport *report = gateway_report_of(mirror, host, network_id);

    return report && report->blocked && gateway_silence_is_refuted(mirror, network_id, report->silence);
}

bool gateway_is_unproven(const struct mirror *mirror, const Rs__NeutronHost *host, const char *network_id)
{
    const Rs__NeutronGatewayReport *own = gateway_report_of(mirror, host, network_id);

    if (own && own->n_refutes)
        return false;
    for (const struct mirror_record *r = mirror->first[NETWORK_HOST]; r; r = r->after)
        if (gateway_is_blocked(mirror, NETWORK_HOST_OF(r), network_id))
            return true;
    return false;
}

json_t *neutron_links_blocked(struct neutron *neutron, const char *name)
{
    const struct mirror *mirror = neutron ? &neutron->rest.mirror : NULL;
    const struct mirror_record *record = mirror ? mirror_get(mirror, NETWORK_HOST, name) : NULL;
    json_t *links = json_array();

    for (size_t i = 0; record && i < NETWORK_HOST_OF(record)->n_gateways; i++) {
        const char *id = NETWORK_HOST_OF(record)->gateways[i]->network_id;
        const struct mirror_record *network = mirror_get(mirror, NETWORK, id);

        if (network && gateway_is_blocked(mirror, NETWORK_HOST_OF(record), id))
            json_array_append_new(links, json_pack("{s:s, s:s}", "network", id, "physical_network",
                                                   NETWORK_OF(network)->physical_network));
    }
    return links;
}
