/* cmd/cluster/cluster_roles.c - `ringstack cluster set-roles`: changes this node's roles in the cluster and in its files.
 *
 * The steps are ordered so that the node can start after any of them, and the command can be repeated. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/config.h"
#include "base/text.h"
#include "cmd/client.h"
#include "cmd/cluster/node_conf.h"
#include "cmd/cluster_form.h"
#include "cluster/file_system.h"
#include "cluster/members/cluster_etcd.h"
#include "admin/api/cluster_join.h"
#include "cluster/ring_file.h"

struct change {
    const char *config, *data, *token;
    uint64_t node;
    bool has_join_listen, force;
    char roles[MEMBER_ROLES_TEXT_MAX];
    bool control;
    char join_listen[TOKEN_ADDRESS_MAX]; /* To add; "": none. */
    bool stops_joins;                    /* join-listen is to go. */
};

static int ask_node(const struct change *c, bool check, json_t **ret_answer, struct error *err)
{
    struct join_token token;

    if (c->token && join_token_parse(c->token, &token, err) != 0)
        return -E_SYNTAX;
    json_t *request = json_pack("{s:s, s:o*, s:b, s:s*}", "roles", c->roles, "force", flag_if_set(c->force),
                                "check", check, "token", c->token ? token.secret : NULL);
    int rc = client_ask_local(c->data, "POST", "/cluster/roles", request, ret_answer, err);

    json_decref(request);
    return rc;
}

/* --- The control role's files. --- */

static void data_path(const struct change *c, const char *name, char ret[ENV_PATH_MAX])
{
    snprintf(ret, ENV_PATH_MAX, "%.900s/%s", c->data, name);
}

static int remove_data(const struct change *c, const char *name, struct error *err)
{
    char path[ENV_PATH_MAX];

    data_path(c, name, path);
    if (access(path, F_OK) != 0 || file_system_remove_tree(path) == 0)
        return 0;
    return error_set(err, -errno, "cannot remove %.150s: %s", path, strerror(errno));
}

/* From another control node, which is believed by this cluster's own authority. */
static int fetch_authority_key(const struct change *c, struct error *err)
{
    char ca[ENV_PATH_MAX], path[ENV_PATH_MAX];
    struct join_token token;
    struct tls *tls = NULL;
    json_t *answer = NULL;

    data_path(c, "tls/ca-key.pem", path);
    data_path(c, "tls/ca.pem", ca);
    if (access(path, F_OK) == 0)
        return 0;
    if (!c->token)
        return error_set(
            err, -EINVAL,
            "the control role needs --token; 'ringstack cluster token' on a control node prints one");
    int rc = join_token_parse(c->token, &token, err);
    if (rc == 0)
        rc = tls_new_client(&(struct tls_options){.ca_file = ca}, &tls, err);
    if (rc)
        return rc;
    json_t *request = json_pack("{s:s}", "token", token.secret);
    rc = client_ask(token.address, tls, "POST", "/authority", request, &answer, err);
    const char *key = json_string_value(json_object_get(answer, "ca_key"));
    if (rc == 0)
        rc = key ? ring_file_write_secret(path, slice_str(key), err)
                 : error_set(err, -E_SYNTAX, "%s sent no key", token.address);
    json_decref(request);
    json_decref(answer);
    tls_free(tls);
    return rc;
}

static int prepare_control(struct change *c, const json_t *node, struct error *err)
{
    const char *address = json_string_value(json_object_get(node, "address"));

    if (!etcd_seat_possible())
        return error_set(err, -ENOENT, "etcd is missing: install the package etcd-server");
    if (!c->has_join_listen)
        member_join_address(address, c->join_listen);
    int rc = fetch_authority_key(c, err);
    if (rc || flag_of(node, "had_control"))
        return rc;
    return remove_data(c, "etcd",
                       err); /* A member that was removed must not return under its old identity. */
}

/* --- The configuration. --- */

/* Only [self] has these two keys. */
static void edit_line(void *ctx, const char *line, struct text *text)
{
    const struct change *c = ctx;

    if (c->stops_joins && node_conf_has_key(line, "join-listen"))
        return;
    if (!node_conf_has_key(line, "roles")) {
        text_add(text, slice_str(line));
        return;
    }
    text_lit(text, "roles = ");
    text_add(text, slice_str(c->roles));
    if (c->join_listen[0]) {
        text_lit(text, "\njoin-listen = ");
        text_add(text, slice_str(c->join_listen));
    }
    text_lit(text, "\n");
}

static int read_config(struct change *c, struct config *config, struct error *err)
{
    struct config_section *self = config_find(config, "self", "");
    const char *data = NULL, *join_listen = NULL;

    if (!self || config_u64(self, "node", 0, 1, UINT32_MAX, &c->node, err) ||
        config_string(self, "data", NULL, &data, err) ||
        config_string(self, "join-listen", NULL, &join_listen, err) || !data)
        return error_set(err, -E_SYNTAX, "%.150s is not a node's configuration", c->config);
    if (access(c->config, W_OK) != 0)
        return error_set(err, -errno, "%.150s: %s", c->config, strerror(errno));
    c->data = c->data ? c->data : data;
    c->has_join_listen = join_listen != NULL;
    return 0;
}

/* --- The command. --- */

static int prepare(struct change *c, struct error *err)
{
    json_t *node = NULL;
    int rc = ask_node(c, true, &node, err);
    bool own_etcd = flag_of(node, "own_etcd");

    if (rc == 0 && (uint64_t)number_of(node, "node") != c->node)
        rc = error_set(err, -E_CONFLICT, "%.100s is not the configuration of the node in %.100s", c->config,
                       c->data);
    if (rc == 0 && own_etcd && c->control)
        rc = prepare_control(c, node, err);
    c->stops_joins = own_etcd && !c->control;
    json_decref(node);
    return rc;
}

static int change_roles(struct change *c, struct error *err)
{
    json_t *answer = NULL;
    int rc = prepare(c, err);

    if (rc == 0)
        rc = ask_node(c, false, &answer, err);
    json_decref(answer);
    if (rc == 0)
        rc = node_conf_rewrite(c->config, edit_line, c, err);
    if (rc || !c->stops_joins)
        return rc;
    rc = remove_data(c, "tls/ca-key.pem", err);
    return rc ? rc : remove_data(c, "etcd", err);
}

int cluster_run_set_roles(int argc, char **argv)
{
    struct change c = {.config = NODE_CONF_DEFAULT};
    const struct cli_option options[] = {
        {"config", CLI_STRING, "FILE", "node configuration to rewrite (default: " NODE_CONF_DEFAULT ")",
         &c.config, 0, 0},
        {"data", CLI_STRING, "DIR", "data directory of this machine (default: as in the configuration)",
         &c.data, 0, 0},
        {"token", CLI_STRING, "TOKEN", "join token that grants the roles to gain; a control node needs none",
         &c.token, 0, 0},
        {"force", CLI_BOOL, NULL, "give up the proxy role although no other node has it", &c.force, 0, 0},
        CLI_END};
    const struct cli_command command = {"ringstack cluster set-roles",
                                        "Set the roles of this running node: any of control, storage, proxy "
                                        "and compute. They take effect at its next start.",
                                        "ROLE...",
                                        1,
                                        4,
                                        options};
    struct config *config = NULL;
    struct error err = {0};
    uint32_t roles = 0;
    int count, status = cli_parse(&command, argc, argv, &count);

    if (status >= 0)
        return status;
    for (int i = 1; i <= count; i++) {
        uint32_t some;

        if (member_roles(argv[i], &some, &err) != 0)
            return cli_usage(&command, "%s", err.text);
        roles |= some;
    }
    member_roles_text(roles, c.roles);
    c.control = roles & NODE_CONTROL;
    status = config_load(c.config, &config, &err) || read_config(&c, config, &err) || change_roles(&c, &err);
    if (status)
        cli_failed(&command, &err);
    else
        printf("roles: %s\nrestart the node:  systemctl restart ringstack\n", c.roles);
    if (config)
        config_free(config);
    return status;
}
