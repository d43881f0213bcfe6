/* admin/api/cluster_join.c - see cluster_join.h: tokens, and the service that lets machines in. */
#include "admin/api/cluster_join.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "base/hex.h"
#include "base/log_event.h"
#include "cluster/members/certificates.h"
#include "admin/cloud_host.h"
#include "cluster/drive_classes.h"
#include "cluster/cluster_clock.h"
#include "cluster/members/cluster_etcd.h"
#include "admin/api/cluster_replace.h"
#include "admin/api/join_cpu.h"
#include "admin/api/join_place.h"
#include "admin/api/operator.h"
#include "admin/services.h"
#include "cluster/members/access.h"
#include "base/json.h"
#include "base/release.h"
#include "cluster/rooms.h"
#include "identity/token.h"

enum { PLACE_MAX = 65535 };

/* --- Tokens. --- */

void join_token_text(const struct join_token *token, char ret[TOKEN_TEXT_BYTES])
{
    char plain[TOKEN_ADDRESS_MAX + 2 * TOKEN_SECRET_BYTES + 2 * CA_FINGERPRINT_BYTES + 3];
    int  n = snprintf(plain, sizeof plain, "%s/%s/", token->address, token->secret);

    n += (int)hex_encode(plain + n, token->fingerprint, CA_FINGERPRINT_BYTES);
    base64url_encode(ret, (const uint8_t *)plain, (size_t)n);
}

int join_token_parse(const char *text, struct join_token *ret, struct error *err)
{
    char              plain[TOKEN_TEXT_BYTES + 1];
    struct join_token token;
    size_t            size = 0;

    bool good = strlen(text) < TOKEN_TEXT_BYTES && base64url_decode((uint8_t *)plain, TOKEN_TEXT_BYTES, slice_str(text), &size) == 0;
    plain[good ? size : 0] = '\0';
    char *secret = strchr(plain, '/'), *fingerprint = secret ? strchr(secret + 1, '/') : NULL;
    good = good && strlen(plain) == size && fingerprint && secret - plain < TOKEN_ADDRESS_MAX && fingerprint - secret - 1 == 2 * TOKEN_SECRET_BYTES &&
           hex_decode_lower(token.fingerprint, CA_FINGERPRINT_BYTES, slice_str(fingerprint + 1));
    if (!good)
        return error_set(err, -E_SYNTAX, "this is not a join token; 'ringstack cluster token' prints one");
    snprintf(token.address, sizeof token.address, "%.*s", (int)(secret - plain), plain);
    snprintf(token.secret, sizeof token.secret, "%.*s", 2 * TOKEN_SECRET_BYTES, secret + 1);
    if (!member_address_good(token.address))
        return error_set(err, -E_SYNTAX, "this is not a join token: its address is invalid");
    *ret = token;
    return 0;
}

/* --- The service. --- */

WAITS static int answer_ca(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    char *cert;
    int   rc = certificates_read(cloud->plan->data, "ca.pem", &cert, err);

    (void)request;
    if (rc)
        return rc;
    *ret_answer = json_pack("{s:s, s:b, s:b}", "certificate", cert, "drive_classes", 1, "starting", cloud->members->settings == NULL);
    free(cert);
    return 0;
}

int member_drives(const json_t *drives, const char *ret[MEMBER_DRIVES_MAX], struct error *err)
{
    const json_t *drive;
    size_t        i;

    if (json_array_size(drives) > MEMBER_DRIVES_MAX)
        return error_set(err, -E_LIMIT, "more than %d drives", MEMBER_DRIVES_MAX);
    json_array_foreach (drives, i, drive) {
        ret[i] = json_string_value(drive);
        if (!ret[i] || !member_path_good(ret[i]))
            return error_set(err, -E_SYNTAX, "a drive needs an absolute path without quotes or '#'");
    }
    return 0;
}

/* A request to join, judged. Strings stay the request's. */
struct joining {
    const char *token, *csr, *address, *roles, *host;
    int         region, zone, weight;
    const char *drives[MEMBER_DRIVES_MAX];
};

static int read_joining(const json_t *request, struct joining *j, struct new_member *ret, struct error *err)
{
    json_t      *drives = NULL;
    json_error_t why;

    *j = (struct joining) { .host = "", .region = 1, .weight = MEMBER_WEIGHT };
    if (json_unpack_ex((json_t *)(uintptr_t)request, &why, 0, "{s:s, s:s, s:s, s:s, s?s, s?i, s?i, s?i, s?o}", "token", &j->token, "request", &j->csr,
                       "address", &j->address, "roles", &j->roles, "host", &j->host, "region", &j->region, "zone", &j->zone, "weight", &j->weight,
                       "drives", &drives) != 0)
        return error_set(err, -E_SYNTAX, "malformed join request: %.100s", why.text);
    if (!member_address_good(j->address))
        return error_set(err, -E_SYNTAX, "address '%.60s' is not HOST:PORT", j->address);
    if (strlen(j->host) > 60 || strspn(j->host, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:") != strlen(j->host))
        return error_set(err, -E_SYNTAX, "the host name is too long, or has characters other than letters, digits, '.', '-' and '_'");
    if (j->region < 1 || j->region > PLACE_MAX || j->zone < 0 || (j->zone > PLACE_MAX && j->zone != RING_WITNESS_ZONE) || j->weight < 0 || j->weight > MEMBER_WEIGHT_MAX)
        return error_set(err, -E_LIMIT, "region and zone are 1 to %d, weights 0 to %d", PLACE_MAX, MEMBER_WEIGHT_MAX);
    int rc = member_drives(drives, j->drives, err);
    if (rc)
        return rc;
    *ret = (struct new_member) { .node = RS__CLUSTER_NODE__INIT, .drives = j->drives, .drive_count = (uint32_t)json_array_size(drives),
                                 .weight = (uint32_t)j->weight };
    ret->by_size = !json_object_get(request, "weight");
    for (uint32_t i = 0; i < ret->drive_count; i++) {
        json_int_t size = json_integer_value(json_array_get(json_object_get(request, "sizes"), i));
        ret->sizes[i] = size > 0 ? (uint64_t)size : 0;
        ret->classes[i] = json_string_value(json_array_get(json_object_get(request, "classes"), i));
        if (ret->classes[i] && (rc = drive_class_check(ret->classes[i], err)) != 0)
            return rc;
    }
    ret->node.address = (char *)(uintptr_t)j->address;
    ret->node.host = (char *)(uintptr_t)j->host;
    ret->node.region = (uint32_t)j->region;
    ret->node.zone = (uint32_t)j->zone;
    return member_roles(j->roles, &ret->node.roles, err);
}

/* What a compute host says of itself. */
static int read_compute(const struct cloud *cloud, const json_t *request, struct new_member *member, struct error *err)
{
    const json_t *compute = json_object_get(request, "compute");
    const char   *name = json_string_value(json_object_get(compute, "name"));
    json_int_t    mtu = json_integer_value(json_object_get(compute, "mtu"));

    if (!name)
        return 0;
    if (!cloud->members->settings)
        return error_set(err, -E_UNAVAILABLE, "this node is still starting; try again");
    json_int_t needed = cloud->plan->physical_mtu ? (json_int_t)cloud->plan->physical_mtu : cloud->members->settings->physical_mtu;
    if (mtu > 0 && mtu < needed)
        return error_set(err, -E_CONFLICT, "the cluster's MTU is %lld, but the interface with this machine's tunnel address has %lld; raise it, or "
                         "choose another --tunnel-address", needed, mtu);
    member->node.compute_name = (char *)(uintptr_t)name;
    member->may_rename = json_is_true(json_object_get(compute, "may_rename"));
    return host_check_word("host-name", name, err);
}

/* What it inherits. Without an external interface the first compute host is the gateway of "public". */
static json_t *compute_defaults(struct cloud *cloud, const json_t *request, const struct new_member *member)
{
    const char *interface = cloud->members->settings->external_interface;

    for (uint32_t i = 0; i < cloud->plan->node_count && !interface[0]; i++) {
        const Rs__ClusterNode *node = cloud->plan->nodes[i].record;
        if (node && !node->left && node->id < member->node.id && (node->roles & NODE_COMPUTE))
            interface = HOST_NO_INTERFACE;
    }
    return json_pack("{s:s, s:s, s:s, s:o*}", "name", member->renamed[0] ? member->renamed : member->node.compute_name, "external_interface", interface,
                     "cpu_model", cloud->members->settings->cpu_model,
                     "unlike_cpu", join_find_unlike_cpu(cloud, json_object_get(request, "compute"), cloud->members->settings->cpu_model));
}

static int choose_naming(const struct cloud *cloud, Rs__ClusterNode *node, struct error *err)
{
    if (!cloud->members->known)
        return error_set(err, -E_UNAVAILABLE, "this node is still starting; try again");
    node->named = true;
    node->etcd_serials = &node->serial;
    node->n_etcd_serials = (node->roles & NODE_CONTROL) != 0;
    return 0;
}

/* Requests of 0.1 to 0.5 have no version and look alike. A member that the hello then refuses would hold the cluster's version back. */
static int check_release(const json_t *request, struct error *err)
{
    if (release_parse(json_text_of(request, "version")) >= RELEASE_OWN)
        return 0;
    return error_set(err, -E_CONFLICT, "the joining machine runs release " RELEASE_FORMAT " or earlier, but this node runs " RELEASE_FORMAT
                     "; install " RELEASE_FORMAT " there", RELEASE_ARGS(RELEASE_PREVIOUS), RELEASE_ARGS(RELEASE_OWN), RELEASE_ARGS(RELEASE_OWN));
}

/* Whoever replaces a node removes it, so the token has to grant that node's roles too. */
WAITS static int check_grant(struct cloud *cloud, const char *secret, uint32_t wanted, uint32_t dead, struct error *err)
{
    const Rs__ClusterNode *replaced = access_record(cloud, dead);

    return members_check_token(cloud->env, cloud->control, secret, wanted | (replaced ? replaced->roles : 0), err);
}

/* With the control role it has a member of etcd, too. 'dead': the node whose place it takes, or 0. */
WAITS static int add_member(struct cloud *cloud, struct new_member *member, uint32_t dead, bool force, struct error *err)
{
    struct error why;
    bool         control = member->node.roles & NODE_CONTROL;

    if (control && !cloud->plan->etcd_own)
        return error_set(err, -E_CONFLICT, "this cluster can have only one control node; more need 'cluster init --etcd own'");
    member->weight_per_byte = cluster_weight_per_byte(cloud);
    int rc = dead ? cluster_replace_begin(cloud, dead, member, force, err) : 0;
    if (rc == 0)
        rc = members_add(cloud->control, member, err);
    if (rc == 0 && control && (rc = cluster_etcd_add(cloud, member->node.address, err)) != 0)
        members_remove(cloud->control, member->node.id, &why);
    return rc || !dead ? rc : cluster_replace_finish(cloud, dead, member, err);
}

WAITS static int admit(struct cloud *cloud, const json_t *request, uint32_t dead, json_t **ret_answer, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    struct new_member        member;
    struct joining           j;
    char                     host[TOKEN_ADDRESS_MAX], serial[TLS_SERIAL_MAX], id[17], *cert = NULL, *key = NULL;
    int                      rc = read_joining(request, &j, &member, err);

    if (rc == 0 && (rc = cluster_clock_await(cloud)) != 0)
        error_set(err, rc, "this node is still starting");
    if (rc == 0)
        rc = check_grant(cloud, j.token, member.node.roles, dead, err);
    if (rc == 0)
        rc = choose_naming(cloud, &member.node, err);
    if (rc == 0)
        rc = check_release(request, err);
    if (rc == 0)
        rc = join_place(cloud, &member, dead, err);
    if (rc == 0)
        rc = read_compute(cloud, request, &member, err);
    member.node.serial = serial;
    if (rc == 0)
        rc = ca_new_serial(serial, err);
    if (rc == 0)   /* A trial: the node has no id yet, and gets none with a bad request. */
        rc = certificates_sign(plan, &member.node, certificates_validity(cloud), j.csr, &cert, err);
    free(cert);
    cert = NULL;
    if (rc)
        return rc;
    member_host(j.address, host);
    if (!*j.host)
        member.node.host = host;
    member.node.joined_ms = (uint64_t)(env_wall(cloud->env) / NS_PER_MS);
    rc = add_member(cloud, &member, dead, json_is_true(json_object_get(request, "force")), err);
    if (rc == 0)
        rc = certificates_sign(plan, &member.node, certificates_validity(cloud), j.csr, &cert, err);
    /* So that others can join when this machine is lost. A witness stands outside of the rooms, where it is more easily stolen. */
    if (rc == 0 && (member.node.roles & NODE_CONTROL) && !node_is_witness(&member.node))
        rc = certificates_read(cloud->plan->data, "ca-key.pem", &key, err);
    if (rc == 0) {
        bool own_files = plan->etcd.ca_file && strcmp(plan->etcd.ca_file, plan->rpc_ca) != 0;
        uint32_t control_node = plan->etcd.members ? plan->node_id : plan->control_node;   /* With etcd the first node may be gone. */
        snprintf(id, sizeof id, "%016" PRIx64, cloud->cluster_id);
        *ret_answer = json_pack("{s:s, s:I, s:s, s:I, s:s*, s:s*, s:s*, s:s*, s:s*, s:s*, s:b, s:s*}", "cluster", id, "node", (json_int_t)member.node.id, "certificate", cert, "control_node",
                                (json_int_t)control_node, "control_address", cloud_node_address(plan, control_node), "etcd", plan->etcd.members,
                                "etcd_root", plan->etcd.root, "etcd_ca", own_files ? plan->etcd.ca_file : NULL, "etcd_cert",
                                own_files ? plan->etcd.cert_file : NULL, "etcd_key", own_files ? plan->etcd.key_file : NULL, "etcd_own", plan->etcd_own, "ca_key",
                                key);
        if (member.node.compute_name[0])
            json_object_set_new(*ret_answer, "compute", compute_defaults(cloud, request, &member));
        json_object_set_new(*ret_answer, "mtu", json_integer((json_int_t)plan->physical_mtu));
        log_event_with(LOG_EVENT(LOG_INFO, "cluster.joined", .kind = "node", .id = LOG_NUMBER(member.node.id)),
                       "address=%s drives=%u", j.address, member.drive_count);
    }
    free(key);
    free(cert);
    return rc;
}

WAITS static int answer_join(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    return admit(cloud, request, 0, ret_answer, err);
}

WAITS static int check_token(struct cloud *cloud, const json_t *request, uint32_t wanted, struct error *err)
{
    const char *secret = json_string_value(json_object_get(request, "token"));

    return members_check_token(cloud->env, cloud->control, secret ? secret : "", wanted, err);
}

static int read_dead(const json_t *request, uint32_t *ret_node, struct error *err)
{
    json_int_t node = json_integer_value(json_object_get(request, "replace"));

    *ret_node = (uint32_t)node;
    return node > 0 && node <= UINT32_MAX ? 0 : error_set(err, -E_SYNTAX, "give the id of the node to replace");
}

WAITS static int answer_replace(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    uint32_t dead;
    int      rc = read_dead(request, &dead, err);

    return rc ? rc : admit(cloud, request, dead, ret_answer, err);
}

WAITS static int answer_describe(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    uint32_t dead;
    int      rc = read_dead(request, &dead, err);

    if (rc == 0)
        rc = check_token(cloud, request, 0, err);
    return rc ? rc : cluster_replace_describe(cloud, dead, ret_answer, err);
}

/* The token's holder could have it as well by joining with the control role, and only where that is possible. */
WAITS static int answer_authority(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    char *key = NULL;
    int   rc = check_token(cloud, request, NODE_CONTROL, err);

    if (rc == 0 && !cloud->plan->etcd_own)
        rc = error_set(err, -E_CONFLICT, "this cluster can have only one control node");
    if (rc == 0)
        rc = certificates_read(cloud->plan->data, "ca-key.pem", &key, err);
    if (rc == 0)
        *ret_answer = json_pack("{s:s}", "ca_key", key);
    free(key);
    return rc;
}

int cluster_token(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct join_token token = { 0 };
    char              text[TOKEN_TEXT_BYTES], *cert;
    const json_t     *asked = json_object_get(request, "seconds");
    json_int_t        seconds = asked ? json_integer_value(asked) : TOKEN_TTL_S;
    const char       *granted = json_string_value(json_object_get(request, "roles"));
    uint32_t          bits = NODE_ANY;
    char              names[MEMBER_ROLES_TEXT_MAX];

    if (!cloud->services->join && !cloud->plan->stored)
        return error_set(err, -E_CONFLICT, "a dev cloud or a static configuration admits no nodes by token; "
                                           "convert a dev cloud with 'ringstack cluster init --data DIR'");
    if (!cloud->services->join)
        return error_set(err, -E_CONFLICT, "this node does not admit new nodes; run the command on a node with the control role");
    if (seconds < 1 || seconds > TOKEN_TTL_MAX_S)
        return error_set(err, -E_LIMIT, "a token's lifetime must be 1 to %d seconds", TOKEN_TTL_MAX_S);
    int rc = granted ? member_roles(granted, &bits, err) : 0;
    if (rc == 0)
        rc = certificates_read(cloud->plan->data, "ca.pem", &cert, err);
    if (rc)
        return rc;
    rc = ca_fingerprint(cert, token.fingerprint, err);
    free(cert);
    if (rc == 0)
        rc = members_token(cloud->env, cloud->control, (uint32_t)seconds, bits, token.secret, err);
    if (rc)
        return rc;
    snprintf(token.address, sizeof token.address, "%s", cloud->plan->join_listen);
    join_token_text(&token, text);
    member_roles_text(bits, names);
    *ret_answer = json_pack("{s:s, s:I, s:s}", "token", text, "seconds", seconds, "roles", names);
    return 0;
}

int cluster_join_start(struct cloud *cloud, struct error *err)
{
    static const struct admin_call    calls[] = { { "GET", { "/ca" }, .run = answer_ca, .early = true },
                                                  { "POST", { "/join" }, .run = answer_join, .early = true },
                                                  { "POST", { "/replace" }, .run = answer_replace, .early = true },
                                                  { "POST", { "/replace/describe" }, .run = answer_describe, .early = true },
                                                  { "POST", { "/authority" }, .run = answer_authority, .early = true }, { 0 } };
    struct operator_door             *door = cloud_alloc(cloud, sizeof *door);
    struct tls_options                tls = { .cert_file = cloud->plan->rpc_cert, .key_file = cloud->plan->rpc_key };

    if (!cloud->plan->join_listen)
        return 0;
    if (!cloud->plan->stored || !tls.cert_file || !member_address_good(cloud->plan->join_listen))
        return error_set(err, -E_SYNTAX, "join-listen is ADDR:PORT, and needs stored members and [tls]");
    int rc = tls_new_server(&tls, &cloud->services->join_tls, err);
    if (rc)
        return rc;
    if (!door)
        return error_set(err, -ENOMEM, "no memory");
    *door = (struct operator_door) { .cloud = cloud, .calls = calls, .via = ADMIN_SOCKET, .lenient = true };
    struct http_server_options options = { .name = "join", .tls = cloud->services->join_tls, .access_log = true };
    cloud->services->join = http_server_new(cloud->env, &options, operator_handle, door);
    return cloud->services->join ? http_server_listen(cloud->services->join, cloud->plan->join_listen, err) : error_set(err, -ENOMEM, "no memory");
}

void cluster_join_stop(struct cloud *cloud, int64_t deadline)
{
    if (cloud->services->join)
        http_server_stop(cloud->services->join, deadline);
}
