/* compute/network/agent/nat.c - see nat.h. */
#include "compute/network/agent/nat.h"

#include <net/if.h>
#include <stdio.h>
#include <unistd.h>

#include "base/log.h"
#include "compute/network/agent/dns_relay.h"
#include "compute/network/agent/ruleset.h"
#include "compute/network/agent/space.h"

#define TABLE "table ip %s-nat"
#define RESET_TABLE TABLE "\ndelete " TABLE "\n"
#define FORWARDING "net/ipv4/conf/%s/forwarding"

enum { LINE_BYTES = 640 };

void want_nat(struct want_draft *d, const struct want_net *net)
{
    const char *netns = d->options->netns, *link = net->machine;
    struct text *rules = &d->outer->rules;
    char text[PREFIX_TEXT_MAX];
    struct prefix prefix;

    want_text(rules, RESET_TABLE TABLE " {\n", netns, netns, netns);
    want_text(rules, " chain out {\n  type nat hook postrouting priority 100\n");
    for (uint32_t i = 0; i < net->subnet_count; i++) {
        if (!prefix_parse(net->subnets[i]->cidr, &prefix, NULL) || prefix.first.version != 4)
            continue;
        want_text(rules, "  iifname \"%s\" ip saddr %s oifname != \"%s\" masquerade\n", link,
                  prefix_text(prefix, text), link);
        if (d->resolver.version == 0)
            ip_parse(net->subnets[i]->gateway_ip, &d->resolver);
    }
    /* Outbound only, with a source that gets translated, and not to the machine's own metadata service. */
    want_text(rules,
              " }\n chain guests {\n  type filter hook forward priority -1\n"
              "  iifname \"%s\" ip daddr 169.254.0.0/16 drop\n"
              "  oifname \"%s\" ct state != { established, related } drop\n",
              link, link);
    for (uint32_t i = 0; i < net->subnet_count; i++)
        if (prefix_parse(net->subnets[i]->cidr, &prefix, NULL) && prefix.first.version == 4)
            want_text(rules, "  ip saddr %s accept\n", prefix_text(prefix, text));
    want_text(rules, "  iifname \"%s\" drop\n }\n", link);
    if (d->resolver.version) {
        ip_text(d->resolver, text);
        want_text(rules,
                  " chain resolver {\n  type filter hook input priority -1\n"
                  "  iifname != \"%s\" ip daddr %s meta l4proto { tcp, udp } th dport %d drop\n }\n",
                  link, text, DNS_RELAY_PORT);
        d->outer->relay = d->resolver;
    }
    want_text(rules, "}\n");
}

/* --- Forwarding. The undo log names the interfaces on which we switched it on, one a line. --- */

static const char *log_path(const char *netns, char out[LINE_BYTES])
{
    snprintf(out, LINE_BYTES, "/run/ringstack-nat-%s", netns);
    return out;
}

static bool next_interface(FILE *log, char out[IF_NAMESIZE])
{
    return fscanf(log, "%15s", out) == 1;
}

static bool is_logged(FILE *log, const char *interface)
{
    char name[IF_NAMESIZE];

    if (fseek(log, 0, SEEK_SET) != 0)
        return false;
    while (next_interface(log, name))
        if (strcmp(name, interface) == 0)
            return true;
    return false;
}

static bool machine_is_router(void)
{
    return space_is("net/ipv4/ip_forward", "1");
}

/* Not net.ipv4.ip_forward: writing that overwrites every interface's setting. */
static int set_forwarding(FILE *log, const char *value)
{
    char name[IF_NAMESIZE], setting[LINE_BYTES];

    while (next_interface(log, name)) {
        snprintf(setting, sizeof setting, FORWARDING, name);
        int rc = space_is(setting, value) ? 0 : space_set(setting, value);
        if (rc && rc != -ENOENT)
            return rc;
    }
    return 0;
}

int nat_prepare(const char *netns, struct want_space *machine, struct error *err)
{
    char path[LINE_BYTES], setting[LINE_BYTES];
    FILE *log = fopen(log_path(netns, path), "a+e");

    if (!log)
        return error_set(err, -errno, "cannot write %s: %s", path, error_text(errno));
    struct if_nameindex *all = if_nameindex();
    bool router = machine_is_router();
    /* Where we enable forwarding it is for guests alone: ours, and those of other clouds on this machine. */
    want_text(&machine->rules,
              TABLE " {\n chain others {\n  type filter hook forward priority -1\n"
                    "  iifname \"%s\" accept\n  oifname \"rs*\" ct state { established, related } accept\n",
              netns, machine->links->name);
    for (const struct if_nameindex *i = all; i && i->if_name && !router; i++) {
        const char *name = i->if_name;
        bool cloud = strncmp(name, "rs", 2) == 0 && strlen(name) == IF_NAMESIZE - 1 && strchr(name, '.');
        if (strcmp(name, "lo") == 0 || strchr(name, '"') ||
            (cloud && strcmp(name, machine->links->name) != 0))
            continue;
        snprintf(setting, sizeof setting, FORWARDING, name);
        if (!is_logged(log, name)) {
            if (!space_is(setting, "0") || fseek(log, 0, SEEK_END) != 0)
                continue;
            fprintf(log, "%s\n", name);
        }
        /* With br_netfilter, frames within a bridge pass here too. */
        want_text(&machine->rules, "  iifname \"%s\" oifname != \"%s\" drop\n", name, name);
    }
    want_text(&machine->rules, " }\n}\n");
    int rc = !all || machine->rules.failed ? -ENOMEM : 0;
    if (all)
        if_freenameindex(all);
    return fclose(log) == 0 ? rc : error_set(err, -errno, "cannot write %s: %s", path, error_text(errno));
}

/* --- The machine's firewall. An accept in our table cannot overrule a drop in another. --- */

/* Our two rules go last, so that the administrator's explicit ones hold, and use only what iptables-nft can
 * list. 'link' NULL: they are removed. */
static int sync_chain(const json_t *chain, const char *tag, const char *link, struct error *err)
{
    char name[LINE_BYTES], command[LINE_BYTES + 16];
    struct text commands = {.limit = WANT_TEXT_MAX};
    int found = 0;

    snprintf(name, sizeof name, "%s %s %s", json_text_of(chain, "family"), json_text_of(chain, "table"),
             json_text_of(chain, "name"));
    snprintf(command, sizeof command, "list chain %s", name);
    json_t *items = ruleset_list(command);
    if (!items)
        return error_set(err, -EPROTO, "cannot read the firewall chain %s", name);
    for (size_t i = 0; i < json_array_size(items); i++) {
        const json_t *rule = json_object_get(json_array_get(items, i), "rule");
        if (strcmp(json_text_of(rule, "comment"), tag) != 0)
            continue;
        want_text(&commands, "delete rule %s handle %lld\n", name,
                  json_integer_value(json_object_get(rule, "handle")));
        found++;
    }
    json_decref(items);
    for (int i = 0; link && i < 2; i++) {
        if (strcmp(json_text_of(chain, "hook"), "forward") == 0)
            want_text(&commands, "add rule %s %s \"%s\"", name, i ? "oifname" : "iifname", link);
        else
            want_text(&commands, "add rule %s iifname \"%s\" %s dport %d", name, link, i ? "tcp" : "udp",
                      DNS_RELAY_PORT);
        want_text(&commands, " accept comment \"%s\"\n", tag);
    }
    int rc = link && found == 2 ? 0 : ruleset_run(text_slice(&commands), err);
    text_done(&commands);
    return rc;
}

static int sync_firewall(const char *netns, const char *link, struct error *err)
{
    json_t *items = ruleset_list("list chains");
    char tag[LINE_BYTES];
    int rc = items ? 0 : error_set(err, -EPROTO, "cannot read the machine's firewall");

    snprintf(tag, sizeof tag, "ringstack %s", netns);
    for (size_t i = 0; i < json_array_size(items) && rc == 0; i++) {
        const json_t *chain = json_object_get(json_array_get(items, i), "chain");
        const char *family = json_text_of(chain, "family"), *hook = json_text_of(chain, "hook");
        if ((strcmp(family, "ip") != 0 && strcmp(family, "inet") != 0) ||
            (strcmp(hook, "forward") != 0 && strcmp(hook, "input") != 0))
            continue;
        if (!link || strcmp(json_text_of(chain, "policy"), "drop") == 0)
            rc = sync_chain(chain, tag, link, err);
    }
    json_decref(items);
    return rc;
}

int nat_enable(const char *netns, const struct want_space *machine, struct error *err)
{
    char path[LINE_BYTES];
    FILE *log = fopen(log_path(netns, path), "re");
    int rc = log ? set_forwarding(log, "1") : -errno;

    if (log)
        fclose(log);
    if (rc)
        return error_set(err, rc, "cannot enable IP forwarding: %s", error_text(rc));
    return sync_firewall(netns, machine->links->name, err);
}

void nat_undo(const char *netns)
{
    char path[LINE_BYTES], command[LINE_BYTES];
    FILE *log = fopen(log_path(netns, path), "re");
    struct error err = {0};

    if (!log)
        return;
    int rc = machine_is_router() ? 0 : set_forwarding(log, "0"); /* Somebody else may need it by now. */
    fclose(log);
    snprintf(command, sizeof command, RESET_TABLE, netns, netns);
    if (rc == 0)
        rc = ruleset_run(slice_str(command), &err);
    if (rc == 0)
        rc = sync_firewall(netns, NULL, &err);
    if (rc == 0)
        unlink(path);
    else
        log_warn("network.nat_left", "error=%s why=\"%s\"", error_name(rc), err.text);
}
