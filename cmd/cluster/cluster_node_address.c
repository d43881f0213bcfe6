/* cmd/cluster/cluster_node_address.c - `ringstack cluster set-node-address`: puts a new address into this node's
 * configuration. The node's next start tells the cluster: cluster/members/node_address.h. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin/cloud_host.h"
#include "base/config.h"
#include "base/ports.h"
#include "cluster/member_text.h"
#include "cluster/members/cluster_etcd.h"
#include "cmd/cluster/node_conf.h"
#include "cmd/cluster_form.h"

/* Keys of [self] whose value is a host. They follow if they have that of the old address. */
static const char *const host_keys[] = {"listen", "nbd-listen", "tunnel-address"};
enum { HOST_KEYS = sizeof host_keys / sizeof host_keys[0], TYPED_MAX = 2 * TOKEN_ADDRESS_MAX };

struct move {
    const char *config, *data, *old;
    uint64_t node, port_base;
    char address[TYPED_MAX], host[TOKEN_ADDRESS_MAX], old_host[TOKEN_ADDRESS_MAX];
    char join_listen[TYPED_MAX]; /* "": it stays. */
    bool follows[HOST_KEYS];
    bool in_own_section; /* Of the line that is edited. */
};

static int read_config(struct move *m, struct config *config, struct error *err)
{
    struct config_section *self = config_find(config, "self", "");
    const char *data = NULL, *members = "";
    char name[24];

    if (config_u64(self, "node", 0, 1, UINT32_MAX, &m->node, err) ||
        config_u64(self, "port-base", 0, 0, UINT16_MAX, &m->port_base, err) ||
        config_path(self, "data", NULL, &data, err) ||
        config_string(config_find(config, "cluster", ""), "members", "", &members, err))
        return -E_SYNTAX;
    if (strcmp(members, "stored") != 0)
        return error_set(err, -E_CONFLICT,
                         "%.100s is a static configuration; edit its [node] section on every node",
                         m->config);
    snprintf(name, sizeof name, "%u", (uint32_t)m->node);
    if (config_string(config_find(config, "node", name), "address", "", &m->old, err) || !data ||
        !member_address_good(m->old))
        return error_set(err, -E_SYNTAX, "%.150s lacks this node's data directory or address", m->config);
    m->data = m->data ? m->data : data;
    member_host(m->old, m->old_host);
    return 0;
}

static unsigned long port_of(const char *address)
{
    return strtoul(strrchr(address, ':') + 1, NULL, 10);
}

/* Every service counts, since the node may get another role. */
static int check_port(const struct move *m, struct error *err)
{
    unsigned long first = port_of(m->address), last = first + ETCD_PEER_PORT;

    if (first == port_of(m->old))
        return 0;
    for (unsigned rank = 0; rank < RANKS; rank++) {
        unsigned port = service_port_at((unsigned)m->port_base, rank);

        if (port >= first && port <= last)
            return error_set(err, -EADDRINUSE,
                             "the node would need the ports %lu to %lu, and %u is its port for %s; choose "
                             "another port",
                             first, last, port, service_ports[rank].title);
    }
    return 0;
}

static int read_address(struct move *m, const char *typed, struct error *err)
{
    const char *port = strrchr(m->old, ':');
    struct ip ip;

    if (ip_parse(typed, &ip) && ip.version == 6)
        snprintf(m->address, sizeof m->address, "[%s]%s", typed, port);
    else
        snprintf(m->address, sizeof m->address, "%s%s", typed, member_address_good(typed) ? "" : port);
    if (!member_address_good(m->address) || port_of(m->address) > UINT16_MAX - ETCD_PEER_PORT)
        return error_set(err, -E_SYNTAX, "'%.70s' is not HOST or HOST:PORT with a port up to %d", typed,
                         UINT16_MAX - ETCD_PEER_PORT);
    member_host(m->address, m->host);
    if (!host_resolve(m->address, &ip))
        return error_set(err, -ENOENT, "%s is not the address or name of a machine", m->host);
    if (!(ip.version == 4 && ip.number >> 24 == 127) && host_mtu_at(ip) == 0)
        return error_set(err, -EADDRNOTAVAIL, "no interface of this machine has %s; add the address first",
                         m->host);
    return 0;
}

/* A machine that was renumbered has no node that answers. The start checks again in any case. */
static int ask_node(const struct move *m, struct error *err)
{
    json_t *request = json_pack("{s:s}", "address", m->address), *answer = NULL;
    int rc = client_ask_local(m->data, "GET", "/cluster/address-check", request, &answer, err);

    if (rc == 0 && (uint64_t)number_of(answer, "node") != m->node)
        rc = error_set(err, -E_CONFLICT, "%.100s is not the configuration of the node in %.100s", m->config,
                       m->data);
    json_decref(request);
    json_decref(answer);
    return rc == -E_UNAVAILABLE ? 0 : rc;
}

static const char *value_of(struct config_section *self, const char *key)
{
    const char *value = "";

    return config_string(self, key, "", &value, NULL) == 0 ? value : "";
}

static void choose_followers(struct move *m, struct config_section *self)
{
    const char *join = value_of(self, "join-listen");
    char usual[TOKEN_ADDRESS_MAX], join_host[TOKEN_ADDRESS_MAX];

    for (int i = 0; i < HOST_KEYS; i++)
        m->follows[i] = strcmp(value_of(self, host_keys[i]), m->old_host) == 0;
    member_join_address(m->old, usual);
    member_host(join, join_host);
    if (strcmp(join, usual) == 0)
        member_join_address(m->address, m->join_listen);
    else if (member_address_good(join) && strcmp(join_host, m->old_host) == 0)
        snprintf(m->join_listen, sizeof m->join_listen, "%.*s%s",
                 (int)(strrchr(m->address, ':') - m->address), m->address, strrchr(join, ':'));
}

static bool replace_key(const char *line, const char *key, const char *value, struct text *text)
{
    if (!node_conf_has_key(line, key))
        return false;
    text_add(text, slice_str(key));
    text_lit(text, " = ");
    text_add(text, slice_str(value));
    text_lit(text, "\n");
    return true;
}

/* The addresses of other nodes and of etcd count only until the node has first read the records. */
static void mention_leftover(const struct move *m, const char *line)
{
    const char *start = line + strspn(line, " \t"), *at = strstr(start, m->old_host);

    if (!at || isalnum((unsigned char)at[strlen(m->old_host)]) || strcmp(m->host, m->old_host) == 0)
        return;
    if (*start != '#' && !node_conf_has_key(line, "address") && !node_conf_has_key(line, "members"))
        printf("this line keeps the old address; check it:  %.*s\n", (int)strcspn(start, "\n"), start);
}

static void edit_line(void *ctx, const char *line, struct text *text)
{
    struct move *m = ctx;
    const char *start = line + strspn(line, " \t");

    if (*start == '[') {
        start += 1 + strspn(start + 1, " \t");
        m->in_own_section = strncmp(start, "node", 4) == 0 && strtoull(start + 4, NULL, 10) == m->node;
    }
    if (m->in_own_section && replace_key(line, "address", m->address, text))
        return;
    if (m->join_listen[0] && replace_key(line, "join-listen", m->join_listen, text))
        return;
    for (int i = 0; i < HOST_KEYS; i++)
        if (m->follows[i] && replace_key(line, host_keys[i], m->host, text))
            return;
    mention_leftover(m, line);
    text_add(text, slice_str(line));
}

static int change_address(struct move *m, struct config *config, const char *typed, struct error *err)
{
    int rc = read_config(m, config, err);

    if (rc == 0)
        rc = read_address(m, typed, err);
    if (rc == 0)
        rc = check_port(m, err);
    if (rc == 0)
        rc = ask_node(m, err);
    if (rc)
        return rc;
    choose_followers(m, config_find(config, "self", ""));
    return node_conf_rewrite(m->config, edit_line, m, err);
}

int cluster_run_set_node_address(int argc, char **argv)
{
    struct move m = {.config = NODE_CONF_DEFAULT};
    const struct cli_option options[] = {
        {"config", CLI_STRING, "FILE", "node configuration to rewrite (default: " NODE_CONF_DEFAULT ")",
         &m.config, 0, 0},
        {"data", CLI_STRING, "DIR", "data directory of this machine (default: as in the configuration)",
         &m.data, 0, 0},
        CLI_END};
    const struct cli_command command = {
        "ringstack cluster set-node-address",
        "Give this node another address of its machine, by default with the same "
        "port. It takes effect at the node's next start.",
        "HOST[:PORT]",
        1,
        1,
        options};
    struct config *config = NULL;
    struct error err = {0};
    int status = cli_parse(&command, argc, argv, NULL);

    if (status >= 0)
        return status;
    status = config_load(m.config, &config, &err) || change_address(&m, config, argv[1], &err);
    if (status)
        cli_failed(&command, &err);
    else
        printf("address: %s\nrestart the node:  systemctl restart ringstack\n", m.address);
    config_free(config);
    return status;
}
