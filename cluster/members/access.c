/* cluster/members/access.c - who a peer is, and which calls it may make. */
#include "base/attention.h"
#include "cluster/credential_lease.h"
#include "cluster/members/access.h"

#include "base/counter.h"
#include "base/log.h"
#include "cluster/cloud_private.h"
#include "cluster/cluster_ca.h"
#include "cluster/member_text.h"
#include "control/guard.h"
#include "storage/row/row_accept_log.h"
#include "storage/row/row_transfer.h"
#include "storage/row/shard_watch.h"

COUNTER(node_calls_forbidden, "Calls of other nodes that their roles do not allow.");

/* Who may call what, besides the control role. */
static const struct {
    uint16_t first, last;
    uint32_t roles;
} callers[] = {
    {METHOD_ROW_READ, METHOD_LOST_LIST, NODE_STORAGE | NODE_PROXY},
    {METHOD_ROW_CHANGES, METHOD_ROW_CHANGES, NODE_PROXY},
    {METHOD_ROW_EXPORT, METHOD_ROW_INSTALL, NODE_STORAGE},
    {METHOD_BLOB_WRITE, METHOD_BLOB_PIN, NODE_STORAGE | NODE_PROXY},
    {METHOD_SHARD_WATCH, METHOD_SHARD_WATCH, NODE_PROXY},
    {METHOD_SHARD_HASHES, METHOD_ACCEPT_LOG, NODE_STORAGE | NODE_PROXY},
    {METHOD_DEVICE_STATUS, METHOD_HEALING_STATUS, NODE_MEMBER},
    {METHOD_DISK_LOG_OPEN, METHOD_DISK_LOG_DROP, NODE_PROXY},
    {METHOD_DISK_ASK, METHOD_DISK_ASK, NODE_PROXY},
    {METHOD_SEGMENTS_NEEDED, METHOD_SEGMENTS_NEEDED, NODE_STORAGE | NODE_PROXY},
    {METHOD_POLICY_USE, METHOD_POLICY_USE, NODE_PROXY},
    {METHOD_PUBLIC_CLAIM, METHOD_PUBLIC_CLAIM, NODE_PROXY},
    {METHOD_CREDENTIAL_REVISION, METHOD_CREDENTIAL_REVISION, NODE_PROXY},
    {METHOD_PROXY_FAILURES, METHOD_PROXY_FAILURES, NODE_MEMBER},
    {METHOD_TOP, METHOD_TOP, NODE_MEMBER},
    {METHOD_SERVER_ASK, METHOD_SERVER_ASK, NODE_PROXY},
    {METHOD_SHARE_FREEZE, METHOD_SHARE_FREEZE, NODE_PROXY},
    {METHOD_HOST_STEP, METHOD_HOST_VOUCH, NODE_COMPUTE},
    {METHOD_NODE_CERTIFY, METHOD_NODE_CERTIFY, NODE_MEMBER},
    {METHOD_NODE_CALL, METHOD_NODE_CALL, NODE_PROXY},
    /* access_keys.c decides by the key. */
    {METHOD_CONTROL_FIRST + CONTROL_METHOD_STATUS, METHOD_CONTROL_FIRST + CONTROL_METHOD_TXN, NODE_MEMBER},
    {METHOD_CONTROL_FIRST + CONTROL_METHOD_WATCH, METHOD_CONTROL_FIRST + CONTROL_METHOD_MARKER, NODE_MEMBER},
    {METHOD_CONTROL_FIRST + CONTROL_METHOD_LEASE_GRANT, METHOD_CONTROL_FIRST + CONTROL_METHOD_LEASE_REVOKE,
     NODE_STORAGE | NODE_PROXY},
};

/* --- Members. --- */

void access_note(struct cloud *cloud, const Rs__ClusterNode *record)
{
    assert(record->id <= NODE_ID_MAX);
    cloud->members->node[record->id] = record;
    if (record->id > cloud->members->last_node)
        cloud->members->last_node = record->id;
}

const Rs__ClusterNode *access_record(const struct cloud *cloud, uint32_t node)
{
    return node <= NODE_ID_MAX ? cloud->members->node[node] : NULL;
}

const Rs__ClusterNode *access_caller(const struct cloud *cloud, uint32_t rpc_id)
{
    return access_record(cloud, cloud_node_of(rpc_id));
}

/* The node that was given this certificate without a name; NULL: an operator made it. */
static const Rs__ClusterNode *holder_of(const struct cloud *cloud, const char *serial)
{
    for (uint32_t id = 1; id <= cloud->members->last_node; id++) {
        const Rs__ClusterNode *record = cloud->members->node[id];

        if (record && (!strcmp(record->serial, serial) || !strcmp(record->first_serial, serial)))
            return record;
    }
    return NULL;
}

/* A certificate of release 3adf6de names nothing. It has the same key as the named one that follows it, so it
 * stays good for that node, and connections need not be made anew. */
static bool belongs_to(const struct cloud *cloud, const struct rpc_credential *credential,
                       const Rs__ClusterNode *record)
{
    if (credential->node)
        return credential->node == record->id;
    if (!credential->serial[0])
        return false;
    if (!strcmp(credential->serial, record->named ? record->first_serial : record->serial))
        return true;
    return !record->named && !holder_of(cloud, credential->serial);
}

int access_roles(const struct cloud *cloud, uint32_t rpc_id, const struct rpc_credential *credential,
                 uint32_t *ret_roles, struct error *err)
{
    const Rs__ClusterNode *record = access_caller(cloud, rpc_id);

    if (!cloud->plan->stored || !cloud->plan->rpc_ca) {
        *ret_roles = RPC_ROLES_ALL;
        return 0;
    }
    if (!record || !cloud->members->known)
        return error_set(err, -E_UNAVAILABLE, "node %u is not known here yet", cloud_node_of(rpc_id));
    if (record->left)
        return error_set(err, -E_FORBIDDEN, "node %u was removed from the cluster", record->id);
    if (!belongs_to(cloud, credential, record))
        return error_set(err, -E_FORBIDDEN, "that is not the certificate of node %u", record->id);
    if (credential->node)
        *ret_roles = record->roles & credential->roles;
    else
        *ret_roles = record->named ? record->roles : NODE_ANY;
    *ret_roles |= NODE_MEMBER;
    return 0;
}

const char *access_host_of(void *ctx, uint32_t rpc_id)
{
    const Rs__ClusterNode *record = access_caller(ctx, rpc_id);

    return record && !record->left && (record->roles & NODE_COMPUTE) && record->compute_name[0]
               ? record->compute_name
               : NULL;
}

bool access_peer_is(void *ctx, const struct conn *peer, const char *host)
{
    const struct cloud *cloud = ctx;
    struct x509_st *cert = conn_peer_certificate(peer);
    struct rpc_credential credential;
    uint32_t roles = 0;

    if (!cloud->plan->stored || !cloud->plan->rpc_ca)
        return true;
    if (!cert || !ca_credential(cert, env_wall_certain(cloud->env) / NS_PER_S, &credential) ||
        credential.expired)
        return false;
    for (uint32_t id = 1; id <= cloud->members->last_node; id++) /* It has not said who it is. */
        if (cloud->members->node[id] && access_roles(cloud, id, &credential, &roles, NULL) == 0)
            return (roles & NODE_PROXY) || (host && (roles & NODE_COMPUTE) &&
                                            strcmp(cloud->members->node[id]->compute_name, host) == 0);
    return false;
}

/* --- Connections and calls. --- */

/* A node that starts has no records yet. It has to take connections to get them, and refuses their calls meanwhile. */
static int admit(void *ctx, struct conn *conn, uint32_t rpc_id, struct rpc_credential *ret)
{
    const struct cloud *cloud = ctx;
    struct x509_st *cert = conn_peer_certificate(conn);
    uint32_t roles;

    if (!cert || !ca_credential(cert, env_wall_certain(cloud->env) / NS_PER_S, ret))
        return -E_FORBIDDEN;
    if (ret->node && (ret->node != cloud_node_of(rpc_id) || ret->roles == 0))
        return -E_FORBIDDEN;
    return access_roles(ctx, rpc_id, ret, &roles, NULL) == -E_FORBIDDEN ? -E_FORBIDDEN : 0;
}

static bool may_call(uint32_t roles, uint16_t method)
{
    for (size_t i = 0; i < sizeof callers / sizeof callers[0]; i++)
        if (method >= callers[i].first && method <= callers[i].last && (roles & callers[i].roles))
            return true;
    return roles & NODE_CONTROL;
}

/* Hosts vouch for each other without the control store, so before they know the members. The handler has a list
 * of the nodes that may ask. */
static bool is_early_plea(const struct cloud *cloud, const struct rpc_request *request)
{
    const struct rpc_credential *credential = &request->credential;

    return !cloud->members->known && request->method == METHOD_HOST_VOUCH && !credential->expired &&
           credential->node == request->from && (credential->roles & NODE_COMPUTE);
}

static int guard(void *ctx, struct rpc_request *request, struct error *err)
{
    const struct cloud *cloud = ctx;
    char roles[MEMBER_ROLES_TEXT_MAX];

    if (is_early_plea(cloud, request)) {
        request->roles = NODE_COMPUTE;
        return 0;
    }
    int rc = access_roles(cloud, request->from, &request->credential, &request->roles, err);

    if (rc)
        return rc;
    const Rs__ClusterNode *record = access_caller(cloud, request->from);
    bool lapsed = request->credential.expired && !strcmp(request->credential.serial, record->serial);
    if (lapsed && request->method != METHOD_NODE_CERTIFY)
        return error_set(err, -E_UNAVAILABLE,
                         "the certificate of node %u has expired, and has to be renewed first", record->id);
    if (may_call(request->roles, request->method))
        return 0;
    counter_inc(node_calls_forbidden);
    member_roles_text(request->roles, roles);
    attention_raise(ATTENTION_FORBIDDEN_CALLS, record->host, "");
    log_warn("node.forbidden", "node=%u roles=\"%s\" method=%u", record->id, roles, request->method);
    return error_set(err, -E_FORBIDDEN, "a node with the roles '%s' may not make this call", roles);
}

void access_guard(struct cloud *cloud, struct rpc *rpc, access_stream stream, struct rpc_tcp_options *options)
{
    options->ctx = cloud;
    options->cluster_version = &cloud->members->version;
    if (!cloud->plan->stored || !cloud->plan->rpc_ca)
        return;
    options->admit = admit;
    options->stream = stream;
    rpc_set_guard(rpc, guard, cloud);
}
