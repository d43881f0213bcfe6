/* Compiles firewall groups into the table `inet rs_firewall` of a router's namespace.
 *
 * The forward hook lies after DNAT and before SNAT, so rules see guests' fixed addresses. A packet must pass the
 * egress policy of the port that it arrives on and the ingress policy of the one that it leaves by.
 *
 * Nothing passes because its connection is established. A reply is judged by a mirror image of the rules, with
 * source and destination exchanged. So a change stops what it forbids in both directions and disturbs nothing else. */
#include "compute/network/agent/firewall.h"

#include "base/log.h"
#include "base/record.h"
#include "compute/network/agent/interest.h"
#include "compute/network/agent/private.h"
#include "compute/network/firewall/firewall.h"
#include "compute/network/rule.h"

#define TABLE "table inet rs_firewall"

static void put_side(struct text *out, const char *side, struct prefix prefix, struct port_range ports)
{
    char text[PREFIX_TEXT_MAX];

    if (prefix.bits)
        want_text(out, "%s %saddr %s ", prefix.first.version == 4 ? "ip" : "ip6", side,
                  prefix_text(prefix, text));
    if (ports.first)
        want_text(out, "th %sport %d-%d ", side, ports.first, ports.last);
}

static void put_rule(struct text *out, const Rs__FirewallRule *rule, bool reply)
{
    struct firewall_match match;

    if (!firewall_match_parse(rule, &match)) {
        want_text(out, "  drop\n"); /* Skipping a rule that denies would let too much through. */
        return;
    }
    want_text(out, "  meta nfproto ipv%d ", match.source.first.version);
    if (match.protocol != RULE_ANY)
        want_text(out, "meta l4proto %d ", match.protocol);
    put_side(out, reply ? "d" : "s", match.source, match.source_ports);
    put_side(out, reply ? "s" : "d", match.destination, match.destination_ports);
    if (strcmp(rule->action, "allow") == 0)
        want_text(out, "return\n");
    else
        want_text(out, !reply && strcmp(rule->action, "reject") == 0 ? "reject\n" : "drop\n");
}

static const char *chain_name(bool ingress, bool reply)
{
    static const char *const names[2][2] = {{"egress", "egress-reply"}, {"ingress", "ingress-reply"}};

    return names[ingress][reply];
}

static void put_policy(struct want_draft *d, struct text *out, const Rs__FirewallGroup *group, bool ingress)
{
    const char *policy = ingress ? group->ingress_firewall_policy_id : group->egress_firewall_policy_id;
    const Rs__FirewallRule *rule;

    interest_add(d, policy);
    for (int reply = 0; reply < 2; reply++) {
        want_text(out, " chain %s-%.36s {\n", chain_name(ingress, reply), group->id);
        if (group->admin_state_up)
            want_text(out, "  ct state related return\n  ct state invalid drop\n");
        for (size_t i = 0; group->admin_state_up && (rule = firewall_rule_at(d->options->mirror, policy, i));
             i++) {
            interest_add(d, rule->id);
            if (rule->enabled)
                put_rule(out, rule, reply);
        }
        want_text(out, "  drop\n }\n");
    }
}

/* Egress comes first, as on the packet's way. */
static void put_dispatch(struct want_draft *d, struct want_space *space, bool reply)
{
    char link[NETWORK_NIC_MAX];

    want_text(&space->rules, " chain %s {\n", reply ? "reply" : "original");
    for (int ingress = 0; ingress < 2; ingress++) {
        for (const struct want_firewall *f = d->want->firewalls; f && f->space == space; f = f->next) {
            want_name(link, 'r', f->port_id);
            want_text(&space->rules, "  %s \"%s\" jump %s-%.36s\n", ingress != reply ? "oifname" : "iifname",
                      link, chain_name(ingress, reply), firewall_of_port(d->options->mirror, f->port_id)->id);
        }
    }
    want_text(&space->rules, " }\n");
}

/* Does another port of this router have the group already? */
static bool is_compiled(const struct want_draft *d, const struct want_space *space,
                        const Rs__FirewallGroup *group)
{
    for (const struct want_firewall *f = d->want->firewalls; f && f->space == space; f = f->next)
        if (firewall_of_port(d->options->mirror, f->port_id) == group)
            return true;
    return false;
}

void want_firewalls(struct want_draft *d, struct want_space *space, const Rs__NeutronRouter *router)
{
    const struct mirror *mirror = d->options->mirror;
    const struct want_firewall *others = d->want->firewalls;
    struct text *out = &space->rules;

    want_text(out, TABLE "\ndelete " TABLE "\n");
    MIRROR_EACH_BY(port, mirror, PORT, "device_id", router->id) {
        const Rs__FirewallGroup *group = firewall_of_port(mirror, PORT_OF(port)->id);
        if (!group)
            continue;
        if (d->want->firewalls == others)
            want_text(out, TABLE " {\n");
        interest_add(d, group->id);
        if (!is_compiled(d, space, group)) {
            put_policy(d, out, group, false);
            put_policy(d, out, group, true);
        }
        struct want_firewall *entry = arena_new(d->arena, struct want_firewall);
        char *port_id = arena_str(d->arena, slice_str(PORT_OF(port)->id));
        if (!entry || !port_id) {
            d->failed = true;
            return;
        }
        *entry = (struct want_firewall){d->want->firewalls, port_id, firewall_digest(mirror, group), space};
        d->want->firewalls = entry;
    }
    if (d->want->firewalls == others)
        return;
    put_dispatch(d, space, false);
    put_dispatch(d, space, true);
    want_text(out, " chain forward {\n  type filter hook forward priority -10\n"
                   "  ct direction reply goto reply\n  goto original\n }\n}\n");
}

/* --- The report. --- */

static bool fill_report(const struct want *want, struct arena *arena, Rs__FirewallReport *report)
{
    size_t count = 0;

    for (const struct want_firewall *f = want->firewalls; f; f = f->next)
        count++;
    report->ports = arena_array(arena, Rs__FirewallPortReport *, count + 1);
    if (!report->ports)
        return false;
    for (const struct want_firewall *f = want->firewalls; f; f = f->next) {
        Rs__FirewallPortReport *port = record_new(arena, &rs__firewall_port_report__descriptor);
        if (!port)
            return false;
        port->port_id = f->port_id;
        port->digest = f->digest;
        if (f->space->rc) /* The details may name other projects' routers, and are in the host's log. */
            port->error =
                arena_printf(arena, "The host cannot set up the router: %s.", error_text(f->space->rc));
        if (!port->error)
            return false;
        report->ports[report->n_ports++] = port;
    }
    return true;
}

void network_firewalls_report(struct network_agent *a, struct arena *arena)
{
    const struct mirror_record *old = mirror_get(a->mirror, FIREWALL_REPORT, a->options.host);
    Rs__FirewallReport report = RS__FIREWALL_REPORT__INIT;
    struct txn *txn = arena_new(arena, struct txn);

    if (!txn || (!old && !a->want->firewalls) || !fill_report(a->want, arena, &report))
        return;
    if (old && report.n_ports &&
        slice_equal(record_pack(arena, old->message), record_pack(arena, &report.base)))
        return;
    if (old && !report.n_ports && !FIREWALL_REPORT_OF(old)->n_ports)
        return;
    txn_begin(txn, a->mirror, arena);
    txn_set(txn, FIREWALL_REPORT, a->options.host, &report.base);
    int rc = txn_commit(txn); /* After a failure the next round tries again. */
    if (rc && rc != -E_CONDITION && !task_cancelled())
        log_warn("network.firewall_report", "host=%s error=%s", a->options.host, error_name(rc));
}
