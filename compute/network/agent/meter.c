/* compute/network/agent/meter.c - counts what routers send and get, by the labels of the network service's metering.
 *
 * Each label has a counter each way in a table of the router's namespace. The kernel's counters begin anew whenever the table is loaded as a whole; so
 * they are read before that and each round, and what they grew by is added up here. */
#include <nftables/libnftables.h>
#include <stdio.h>
#include <stdlib.h>

#include "compute/network/agent/private.h"

#define TABLE "table inet rs_meter"

/* --- Rules. --- */

static void put_prefixes(struct text *out, const Rs__NeutronMeterLabel *label, bool in, bool excluded)
{
    char          text[PREFIX_TEXT_MAX];
    struct prefix prefix;

    for (size_t i = 0; i < label->n_rules; i++) {
        const Rs__NeutronMeterRule *rule = label->rules[i];
        if ((strcmp(rule->direction, "ingress") == 0) != in || rule->excluded != excluded || !prefix_parse(rule->remote_ip_prefix, &prefix, NULL))
            continue;
        want_text(out, "  meta nfproto %s ", prefix.first.version == 4 ? "ipv4" : "ipv6");
        if (prefix.bits)
            want_text(out, "%s %s %s ", prefix.first.version == 4 ? "ip" : "ip6", in ? "saddr" : "daddr", prefix_text(prefix, text));
        if (!excluded)
            want_text(out, "counter name \"%c-%.36s\" ", in ? 'i' : 'o', label->id);
        want_text(out, "return\n");
    }
}

static int by_id(const void *a, const void *b)
{
    return strcmp((*(const Rs__NeutronMeterLabel *const *)a)->id, (*(const Rs__NeutronMeterLabel *const *)b)->id);
}

/* Those of the router's project, and shared ones. */
static uint32_t labels_of(struct want_draft *d, const Rs__NeutronRouter *router, const Rs__NeutronMeterLabel *ret[2 * NEUTRON_METERS_MAX])
{
    uint32_t count = 0;

    for (const struct mirror_record *r = d->options->mirror->first[METER_LABEL]; r && count < 2 * NEUTRON_METERS_MAX; r = r->after)
        if (METER_LABEL_OF(r)->shared || strcmp(METER_LABEL_OF(r)->project_id, router->project_id) == 0)
            ret[count++] = METER_LABEL_OF(r);
    qsort(ret, count, sizeof ret[0], by_id);
    return count;
}

void want_meters(struct want_draft *d, struct want_space *space, const Rs__NeutronRouter *router, const char *gateway)
{
    const Rs__NeutronMeterLabel *label[2 * NEUTRON_METERS_MAX];
    uint32_t                     count = gateway[0] ? labels_of(d, router, label) : 0;
    struct text                 *out = &space->rules;

    want_text(out, TABLE "\ndelete " TABLE "\n");
    space->metered = count > 0;
    if (count == 0)
        return;
    want_text(out, TABLE " {\n");
    for (uint32_t i = 0; i < count; i++) {
        for (int in = 0; in < 2; in++) {
            char way = in ? 'i' : 'o';
            want_text(out, " counter %c-%.36s {\n  packets 0 bytes 0\n }\n chain %c-%.36s {\n", way, label[i]->id, way, label[i]->id);
            put_prefixes(out, label[i], in, true);
            put_prefixes(out, label[i], in, false);
            want_text(out, " }\n");
        }
    }
    want_text(out, " chain forward {\n  type filter hook forward priority 0\n");
    for (uint32_t i = 0; i < count; i++)
        want_text(out, "  iifname \"%s\" jump i-%.36s\n  oifname \"%s\" jump o-%.36s\n", gateway, label[i]->id, gateway, label[i]->id);
    want_text(out, " }\n}\n");
}

/* --- Counts, on the worker and in the router's namespace. --- */

static struct meter *meter_of(struct made *made, const char *name)
{
    uint32_t i = 0;

    while (i < made->meter_count && strcmp(made->meters[i].name, name) != 0)
        i++;
    if (i == made->meter_count) {
        if (i == 4 * NEUTRON_METERS_MAX)
            return NULL;
        struct meter *more = realloc(made->meters, (i + 1) * sizeof *more);
        if (more == NULL)
            return NULL;
        made->meters = more;
        made->meters[made->meter_count++] = (struct meter) { 0 };
        snprintf(made->meters[i].name, sizeof made->meters[i].name, "%s", name);
    }
    return &made->meters[i];
}

static uint64_t grown(uint64_t old, uint64_t new) { return new >= old ? new - old : new; }

void meter_read(struct made *made)
{
    struct nft_ctx *nft = ruleset_open(0);
    char            name[40];

    if (nft == NULL)
        return;
    const char *at = nft_run_cmd_from_buffer(nft, "list counters " TABLE) == 0 ? nft_ctx_get_output_buffer(nft) : NULL;
    while (at && (at = strstr(at, "counter ")) != NULL) {
        unsigned long long packets, bytes;
        struct meter      *meter = sscanf(at, "counter %39s { packets %llu bytes %llu", name, &packets, &bytes) == 3 ? meter_of(made, name) : NULL;
        at += strlen("counter ");
        if (meter == NULL)
            continue;
        meter->packets += grown(meter->seen_packets, packets);
        meter->bytes += grown(meter->seen_bytes, bytes);
        meter->seen_packets = packets;
        meter->seen_bytes = bytes;
    }
    ruleset_close(nft);
}

/* --- Metrics. --- */

void network_agent_metrics(const struct network_agent *a, struct text *out)
{
    if (a->meters.size == 0)
        return;
    text_lit(out, "# HELP ringstack_network_metered_bytes_total What a router sent (egress) and got, by metering label.\n"
                  "# TYPE ringstack_network_metered_bytes_total counter\n");
    text_add(out, text_slice(&a->meters));
}

void network_meters_sync(struct network_agent *a)
{
    text_done(&a->meters);
    a->meters = (struct text) { .limit = WANT_TEXT_MAX };
    for (const struct made *m = a->maker.made; m; m = m->next)
        for (uint32_t i = 0; i < m->meter_count; i++)
            want_text(&a->meters, "ringstack_network_metered_bytes_total{label=\"%s\",router=\"%s\",direction=\"%s\"} %llu\n", m->meters[i].name + 2, m->id,
                      m->meters[i].name[0] == 'i' ? "ingress" : "egress", (unsigned long long)m->meters[i].bytes);
}
