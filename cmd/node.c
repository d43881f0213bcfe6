/* cmd/node.c - `ringstack node`: the roles of one machine, from its configuration
 * file (docs/reference/configuration.md). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/drive_classes.h"
#include "cmd/node/assembly.h"
#include "cmd/node/cloud_addresses.h"
#include "cmd/node/cloud_data.h"
#include "cmd/node/cloud_events.h"
#include "cmd/node/cloud_fallback.h"
#include "admin/cloud_host.h"
#include "cmd/commands.h"
#include "cluster/cluster_ca.h"
#include "cluster/policy_fit.h"
#include "cmd/settings.h"

#define TRY(call)                                                                                  \
    do {                                                                                           \
        int try_rc_ = (call);                                                                      \
        if (try_rc_ != 0)                                                                          \
            return try_rc_;                                                                        \
    } while (0)

static int parse_number(const char *text, uint64_t max, const char *what, uint64_t *ret, struct error *err)
{
    if (!config_parse_u64(text, ret) || *ret > max)
        return error_set(err, -E_SYNTAX, "%s '%s' is not a number up to %llu", what, text, (unsigned long long)max);
    return 0;
}

static int parse_peer(struct cloud_plan *plan, struct config_section *s, struct error *err)
{
    struct cloud_node *node = &plan->nodes[plan->node_count];
    uint64_t           id;

    if (plan->node_count >= PRESENT_NODES_MAX)
        return error_set(err, -E_LIMIT, "more than %d nodes", PRESENT_NODES_MAX);
    TRY(parse_number(config_section_name(s), UINT32_MAX, "node", &id, err));
    if (id == 0)
        return error_set(err, -E_SYNTAX, "node 0: ids begin at 1");
    for (uint32_t i = 0; i < plan->node_count; i++)
        if (plan->nodes[i].id == id)
            return error_set(err, -E_SYNTAX, "node %llu is listed twice", (unsigned long long)id);
    node->id = (uint32_t)id;
    TRY(config_string(s, "address", NULL, &node->address, err));
    if (!node->address)
        return error_set(err, -E_SYNTAX, "node %u has no address", node->id);
    plan->node_count++;
    return 0;
}

static int parse_device(struct cloud_plan *plan, struct config_section *s, struct error *err)
{
    struct cloud_device *d = &plan->devices[plan->device_count];
    uint64_t             id, node, region, zone;

    if (plan->device_count >= PRESENT_DRIVES_MAX)
        return error_set(err, -E_LIMIT, "more than %d devices", PRESENT_DRIVES_MAX);
    TRY(parse_number(config_section_name(s), 65533, "device", &id, err));
    for (uint32_t i = 0; i < plan->device_count; i++)
        if (plan->devices[i].id == id)
            return error_set(err, -E_SYNTAX, "device %llu is listed twice", (unsigned long long)id);
    TRY(config_u64(s, "node", 0, 1, UINT32_MAX, &node, err));
    TRY(config_u64(s, "region", 1, 1, 65535, &region, err));
    TRY(config_u64(s, "zone", 1, 1, 65535, &zone, err));
    TRY(config_real(s, "weight", 100, 1000000, &d->weight, err));
    TRY(config_path(s, "path", NULL, &d->path, err));
    TRY(config_string(s, "host", NULL, &d->host, err));
    TRY(config_string(s, "class", NULL, &d->drive_class, err));
    struct error why;
    if (d->drive_class && drive_class_check(d->drive_class, &why) != 0)
        return error_set(err, -E_SYNTAX, "device %llu: %.200s", (unsigned long long)id, why.text);
    if (!d->path)
        return error_set(err, -E_SYNTAX, "device %llu has no path", (unsigned long long)id);
    d->id = (uint16_t)id;
    d->node = (uint32_t)node;
    d->region = (uint32_t)region;
    d->zone = (uint32_t)zone;
    for (uint32_t i = 0; i < plan->node_count; i++)
        if (plan->nodes[i].id == d->node) {
            if (!d->host)
                d->host = plan->nodes[i].address;
            plan->device_count++;
            return 0;
        }
    return error_set(err, -E_SYNTAX, "device %u is on node %u, which has no [node %u] section", d->id, d->node, d->node);
}

static int check_devices(const struct cloud_plan *plan, struct error *err)
{
    for (uint32_t i = 0; i < plan->policy_count; i++) {
        const struct policy *p = &plan->policies[i];
        uint32_t             need = policy_drives(p);
        if (need > plan->device_count)
            return error_set(err, -E_SYNTAX, "policy %s needs %u devices; there are %u", p->name, need, plan->device_count);
    }
    return 0;
}

/* RPC between nodes: all of a cluster speak TLS, or none. */
static int parse_tls(struct cloud_plan *plan, struct config *config, struct error *err)
{
    struct config_section *tls = config_find(config, "tls", "");

    if (!tls)
        return 0;
    TRY(config_path(tls, "ca", NULL, &plan->rpc_ca, err));
    TRY(config_path(tls, "cert", NULL, &plan->rpc_cert, err));
    TRY(config_path(tls, "key", NULL, &plan->rpc_key, err));
    if (!plan->rpc_ca || !plan->rpc_cert || !plan->rpc_key)
        return error_set(err, -E_SYNTAX, "[tls] needs ca, cert and key");
    return 0;
}

/* A control store outside of this program. Without files of its own it is asked with those of [tls]. */
static int parse_etcd(struct cloud_plan *plan, struct config *config, struct error *err)
{
    struct config_section *etcd = config_find(config, "etcd", "");

    if (!etcd)
        return 0;
    TRY(config_string(etcd, "members", NULL, &plan->etcd.members, err));
    TRY(config_string(etcd, "root", "/ringstack/", &plan->etcd.root, err));
    TRY(config_path(etcd, "ca", plan->rpc_ca, &plan->etcd.ca_file, err));
    TRY(config_path(etcd, "cert", plan->rpc_cert, &plan->etcd.cert_file, err));
    TRY(config_path(etcd, "key", plan->rpc_key, &plan->etcd.key_file, err));
    TRY(config_bool(etcd, "own", false, &plan->etcd_own, err));
    if (plan->etcd_own && (!plan->stored || !plan->rpc_ca))
        return error_set(err, -E_SYNTAX, "[etcd] own needs stored members and [tls]");
    if (!plan->etcd.members)
        return error_set(err, -E_SYNTAX, "[etcd] has no members, as https://10.0.0.1:2379");
    return 0;
}

/* What is the same on every node. With stored members it is in the control store. */
static int parse_common(struct cloud_plan *plan, struct config_section *cluster, struct error *err)
{
    const char *members, *policies, *standard, *classes;

    TRY(config_string(cluster, "members", "listed", &members, err));
    plan->stored = !strcmp(members, "stored");
    if (!plan->stored && strcmp(members, "listed"))
        return error_set(err, -E_SYNTAX, "members must be 'listed' or 'stored', not '%s'", members);
    if (plan->stored)
        return plan->device_count ? error_set(err, -E_SYNTAX, "[device] sections are not allowed with members = stored") : 0;
    TRY(config_string(cluster, "policies", "replicated-3", &policies, err));
    TRY(config_string(cluster, "default-policy", NULL, &standard, err));
    TRY(cloud_set_policies(plan, policies, standard, err));
    TRY(check_devices(plan, err));
    TRY(config_string(cluster, "s3-class", "", &classes, err));
    return cloud_set_classes(plan, classes, err);
}

static int parse_plan(struct cloud_plan *plan, struct config *config, struct error *err)
{
    struct config_section *cluster = config_find(config, "cluster", ""), *self = config_find(config, "self", "");
    const char            *id;
    uint64_t               control;

    if (!cluster)
        return error_set(err, -E_SYNTAX, "no [cluster] section");
    TRY(config_string(cluster, "id", "", &id, err));
    char *end;
    plan->cluster_id = strtoull(id, &end, 16);
    if (*end || plan->cluster_id == 0)
        return error_set(err, -E_SYNTAX, "[cluster] id: a hexadecimal number of up to 16 digits, the same on every node");
    for (uint32_t i = 0; i < config_section_count(config); i++) {
        struct config_section *s = config_section_at(config, i);
        if (!strcmp(config_section_kind(s), "node")) {
            config_section_known(s);
            TRY(parse_peer(plan, s, err));
        }
    }
    for (uint32_t i = 0; i < config_section_count(config); i++) {
        struct config_section *s = config_section_at(config, i);
        if (!strcmp(config_section_kind(s), "device")) {
            config_section_known(s);
            TRY(parse_device(plan, s, err));
        }
    }
    TRY(config_u64(cluster, "control-node", 1, 1, UINT32_MAX, &control, err));
    plan->control_node = (uint32_t)control;
    TRY(parse_common(plan, cluster, err));
    if (!self)
        return error_set(err, -E_SYNTAX, "no [self] section");
    TRY(settings_read(self, err));
    TRY(config_u64(cluster, "mtu", 0, NEUTRON_PHYSICAL_MTU_MIN, NEUTRON_PHYSICAL_MTU_MAX, &plan->physical_mtu, err));
    TRY(parse_tls(plan, config, err));
    TRY(parse_etcd(plan, config, err));
    TRY(cloud_read_webhooks(plan, config, err));
    /* With an operator's etcd one node has the CA's key, and the cluster has to outlive it. */
    TRY(config_seconds(config_find(config, "tls", ""), "lifetime", plan->etcd.members && !plan->etcd_own ? CA_DAYS * 24 * 3600 : CA_LIFETIME_S, 10,
                   CA_DAYS * 24 * 3600, &plan->certificate_lifetime_s, err));
    if (!plan->etcd.members && plan->control != (plan->node_id == plan->control_node))
        return error_set(err, -E_SYNTAX, "the control role belongs to node %u (control-node), and to it alone", plan->control_node);
    for (uint32_t i = 0; i < plan->node_count; i++)
        if (plan->nodes[i].id == plan->node_id)
            return config_unknown(config, err);
    return error_set(err, -E_SYNTAX, "this node, %u, has no [node %u] section", plan->node_id, plan->node_id);
}

/* A plain --check may run on another machine. Before a reload, the files must be there too. */
static int check_for_reload(const struct cloud_plan *plan, struct error *err)
{
    const char *scheme = getenv(RELOAD_VARIABLE);

    return scheme ? fallback_check_files(plan, strcmp(scheme, "https") == 0, err) : 0;
}

int cmd_node(int argc, char **argv)
{
    struct cloud_plan *plan = &settings_plan;
    const char        *file = NULL;
    bool               check = false, keys = false;
    struct cli_option  options[] = {
        { "config", CLI_STRING, "FILE", "node configuration file (required)", &file, 0, 0 },
        { "check", CLI_BOOL, NULL, "validate the configuration file and exit", &check, 0, 0 },
        { "help-keys", CLI_BOOL, NULL, "describe the keys of the file's [self] section and exit", &keys, 0, 0 },
        CLI_END
    };
    struct cli_command command = { "ringstack node", "Run one node of a cluster from its configuration file.", NULL, 0, 0, options };
    struct config     *config;
    struct error       err;

    int status = settings_parse(&command, false, argc, argv);
    if (status >= 0)
        return status;
    if (keys) {
        settings_print();
        return 0;
    }
    if (!file)
        return cli_usage(&command, "--config FILE is required");
    if (fallback_load_config(file, &config, &err) != 0 || parse_plan(plan, config, &err) != 0 || (check && check_for_reload(plan, &err) != 0)) {
        fprintf(stderr, "ringstack node: %s: %s\n", file, err.text);
        return cloud_start_fails(err.text) ? cloud_become_next() : 2;
    }
    if (check) {
        printf("%s: configuration is valid\n", file);
        config_free(config);
        return 0;
    }
    if (!data_check_access(command.name, plan->data))
        return cloud_start_fails("the data directory belongs to another user") ? cloud_become_next() : 1;
    cloud_await_addresses(plan);
    umask(077);
    if (mkdir(plan->data, 0700) != 0 && errno != EEXIST) {
        error_set(&err, -errno, "cannot make %s: %s", plan->data, strerror(errno));
        fprintf(stderr, "ringstack node: %s\n", err.text);
        return cloud_start_fails(err.text) ? cloud_become_next() : 1;
    }
    status = cloud_run(plan, &(struct cloud_hooks) { 0 });
    config_free(config);   /* The plan borrowed its strings. */
    return status;
}
