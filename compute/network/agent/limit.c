/* compute/network/agent/limit.c - bandwidth limits and DSCP marks of ports, by the QoS policy of the port or of its network. */
#include "compute/network/agent/want.h"

enum { BURST_MIN = 20000, BURST_PARTS = 50 };   /* Without a burst in the rule: what goes in 20 ms. */

static void set_limit(struct want_link *link, const Rs__NeutronQosRule *rule)
{
    int64_t burst = rule->max_burst_kbps ? rule->max_burst_kbps * 125 : rule->max_kbps * 125 / BURST_PARTS;

    link->kbps = (uint32_t)rule->max_kbps;
    link->burst = burst < BURST_MIN ? BURST_MIN : burst > INT32_MAX ? INT32_MAX : (uint32_t)burst;
}

static const struct mirror_record *policy_of(const struct want_draft *d, const struct want_net *net, const Rs__NeutronPort *port)
{
    const char *id = port->qos_policy_id[0] ? port->qos_policy_id : net->network->qos_policy_id;

    return id[0] ? mirror_get(d->options->mirror, QOS_POLICY, id) : NULL;
}

void want_dscp(struct want_draft *d)
{
    struct text *out = &d->main->rules;
    char         tap[NETWORK_NIC_MAX];
    bool         any = false;

    for (uint32_t i = 0; i < d->port_count; i++) {
        const Rs__NeutronPort      *port = d->ports[i];
        const struct mirror_record *policy = policy_of(d, want_net_of(d, port->network_id), port);
        if (policy == NULL || QOS_POLICY_OF(policy)->n_dscp_rules == 0 || want_is_router_port(port) || !want_port_here(d, port))
            continue;
        if (!any)
            want_text(out, " chain dscp {\n  type filter hook prerouting priority -340\n");
        any = true;
        int mark = (int)(QOS_POLICY_OF(policy)->dscp_rules[0]->dscp_mark & 0x3f);
        want_name(tap, 't', port->id);
        want_text(out, "  iifname \"%s\" ip dscp set %d\n  iifname \"%s\" ip6 dscp set %d\n", tap, mark, tap, mark);
    }
    if (any)
        want_text(out, " }\n");
}

void want_limits(struct want_draft *d, const struct want_net *net, const Rs__NeutronPort *port, struct want_link *tap)
{
    const struct mirror_record *policy = policy_of(d, net, port);

    for (size_t i = 0; policy && i < QOS_POLICY_OF(policy)->n_rules; i++) {
        const Rs__NeutronQosRule *rule = QOS_POLICY_OF(policy)->rules[i];
        if (strcmp(rule->direction, "ingress") == 0) {
            set_limit(tap, rule);   /* What the port gets leaves by its tap. */
            continue;
        }
        want_name(tap->wait, 'i', port->id);
        struct want_link *wait = want_link_add(d, d->main, WANT_WAIT, tap->wait);
        if (wait == NULL)
            return;
        wait->mtu = net->mtu;
        set_limit(wait, rule);
    }
}
