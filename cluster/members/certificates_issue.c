/* cluster/members/certificates_issue.c - the side of a node that has the CA's key. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/log.h"
#include "base/record.h"
#include "cluster/members/certificates.h"
#include "cluster/cloud_private.h"
#include "cluster/cluster_ca.h"
#include "cluster/cluster_clock.h"
#include "cluster/members/cluster_members.h"
#include "cluster/member_text.h"
#include "cluster/ring_file.h"
#include "cluster/members/access.h"
#include "cluster/members/node_address.h"
#include "proto/server.pb-c.h"

enum {
    ETCD_SERIALS_MAX = 8
}; /* Of a node. Older certificates have expired, unless its roles changed often. */

int certificates_read(const char *data_dir, const char *name, char **ret, struct error *err)
{
    char path[ENV_PATH_MAX + 32];
    uint8_t *data;
    size_t size;

    snprintf(path, sizeof path, "%s/tls/%s", data_dir, name);
    int rc = ring_file_read(path, &data, &size, err);
    if (rc)
        return rc;
    *ret = size < CA_PEM_MAX ? strndup((const char *)data, size) : NULL;
    free(data);
    return *ret ? 0 : error_set(err, -E_LIMIT, "%.150s is too large", path);
}

bool certificates_can_issue(const struct cloud_plan *plan)
{
    char path[ENV_PATH_MAX + 32];

    snprintf(path, sizeof path, "%s/tls/ca-key.pem", plan->data);
    return plan->stored && (plan->control || !plan->etcd_own) && access(path, F_OK) == 0;
}

static int sign(const struct cloud_plan *plan, const char *request, struct ca_subject *subject,
                char **ret_cert, struct error *err)
{
    char *key = NULL, *ca = NULL;
    int rc = certificates_read(plan->data, "ca-key.pem", &key, err);

    if (rc == 0)
        rc = certificates_read(plan->data, "ca.pem", &ca, err);
    if (rc == 0)
        rc = ca_sign(key, ca, request, subject, ret_cert, err);
    free(key);
    free(ca);
    return rc;
}

/* With an operator's etcd every node may need its certificate there. */
static bool asks_etcd(const struct cloud_plan *plan, const Rs__ClusterNode *record)
{
    return !record->named || (record->roles & NODE_CONTROL) || (plan->etcd.members && !plan->etcd_own);
}

struct validity certificates_validity(const struct cloud *cloud)
{
    int64_t now_s = env_wall(cloud->env) / NS_PER_S;

    return (struct validity){.issued_s =
                                 cluster_clock_voted(cloud) ? env_wall_certain(cloud->env) / NS_PER_S : now_s,
                             .expires_s = now_s + (int64_t)cloud->plan->certificate_lifetime_s};
}

int certificates_sign(const struct cloud_plan *plan, const Rs__ClusterNode *record, struct validity validity,
                      const char *request, char **ret_cert, struct error *err)
{
    char host[TOKEN_ADDRESS_MAX];
    struct ca_subject subject = {.address = host,
                                 .issued_s = validity.issued_s,
                                 .expires_s = validity.expires_s,
                                 .node = record->named ? record->id : 0,
                                 .roles = record->roles,
                                 .usage = asks_etcd(plan, record) ? CA_CLIENT_AND_SERVER : CA_MEMBER,
                                 .serial = record->serial};

    member_host(record->address, host);
    return sign(plan, request, &subject, ret_cert, err);
}

/* It names the node and no role, so it opens nothing inside the cluster. */
static int sign_public(const struct cloud *cloud, const Rs__ClusterNode *record, const Rs__NodeCertify *ask,
                       char **ret_cert, struct error *err)
{
    char host[TOKEN_ADDRESS_MAX], serial[TLS_SERIAL_MAX];
    struct validity validity = certificates_validity(cloud);
    const char *names[1 + CA_MORE_NAMES_MAX + 1] = {0};
    char text[PUBLIC_NAMES_MAX], *rest = text;

    snprintf(text, sizeof text, "%s", ask->public_name);
    for (int i = 0; i <= CA_MORE_NAMES_MAX; i++)
        names[i] = strsep(&rest, " ");
    struct ca_subject subject = {.address = names[0],
                                 .more_names = names + 1,
                                 .issued_s = validity.issued_s,
                                 .expires_s = validity.expires_s,
                                 .other_address = host,
                                 .shared_address = cloud->address->ip[0] ? cloud->address->ip : NULL,
                                 .node = record->id,
                                 .usage = CA_SERVER,
                                 .serial = serial};

    if (!(record->roles & NODE_PROXY))
        return error_set(err, -E_FORBIDDEN, "public certificates are for proxies");
    member_host(record->address, host);
    int rc = ca_new_serial(serial, err);
    return rc ? rc : sign(cloud->plan, ask->request, &subject, ret_cert, err);
}

/* A compute host's name decides which servers it may see. */
WAITS static int check_name(struct cloud *cloud, uint32_t node, const char *name, struct arena *arena,
                            struct error *err)
{
    struct control_entry entry;
    uint32_t holder = 0;
    int rc = host_check_word("host-name", name, err);

    if (rc)
        return rc;
    const char *key = arena_printf(arena, "nova/host/%s", name);
    rc = key ? control_get(cloud->control, slice_str(key), arena, &entry) : -ENOMEM;
    if (rc && rc != -ENOENT)
        return cloud_store_error(err, rc);
    const Rs__NovaHost *host = rc == 0 ? record_unpack(arena, &rs__nova_host__descriptor, entry.value) : NULL;
    for (uint32_t id = 1; id <= cloud->members->last_node; id++) {
        const Rs__ClusterNode *other = access_record(cloud, id);

        if (other && !other->left && id != node &&
            (!strcmp(other->compute_name, name) || (host && host->node == id)))
            holder = id;
    }
    return holder ? error_set(err, -E_CONFLICT,
                              "node %u already has the host name %.64s; set another host-name", holder, name)
                  : 0;
}

/* A node of release 3adf6de could write its own record, and its operator may have changed its roles in the
 * configuration alone: it is believed once. */
WAITS static int change_roles(struct cloud *cloud, const struct rpc_request *request, Rs__ClusterNode *record,
                              struct error *err)
{
    const Rs__NodeCertify *ask = (const Rs__NodeCertify *)request->message->head;
    uint32_t gained = ask->roles & ~record->roles;

    if (ask->roles & ~(uint32_t)NODE_ANY)
        return error_set(err, -E_TOO_NEW, "this version does not know one of those roles");
    if (((ask->roles ^ record->roles) & NODE_CONTROL) && record->named && ask->roles &&
        !cloud->plan->etcd_own)
        return error_set(err, -E_CONFLICT,
                         "the control role can move only in a cluster that runs its own etcd");
    if (gained && record->named && !(request->roles & NODE_CONTROL)) {
        if (!ask->token[0])
            return error_set(
                err, -E_UNAUTHORIZED,
                "a new role needs --token; 'ringstack cluster token' on a control node prints one");
        int rc = members_check_token(cloud->env, cloud->control, ask->token, gained, err);
        if (rc)
            return rc;
    }
    record->roles = ask->roles ? ask->roles : record->roles;
    return 0;
}

/* Gives the record the serial number of its next certificate. */
static int next_serial(const struct rpc_request *request, Rs__ClusterNode *record, struct arena *arena,
                       struct error *err)
{
    char *serial = arena_alloc(arena, TLS_SERIAL_MAX),
         **serials = arena_array(arena, char *, ETCD_SERIALS_MAX + 1);
    const char *shown = request->credential.serial;
    size_t count = 0;

    if (!serial || !serials)
        return -ENOMEM;
    if (!record->named)
        record->first_serial = shown[0] && !request->credential.node ? (char *)shown : record->serial;
    if (!record->named && strcmp(record->first_serial, record->serial) != 0) {
        serials[0] = record->serial; /* An operator has replaced it, and etcd would still accept it. */
        record->etcd_serials = serials;
        record->n_etcd_serials = 1;
    }
    record->named = true;
    record->serial = serial;
    if (record->roles & NODE_CONTROL) {
        for (size_t i = 0; i < record->n_etcd_serials; i++)
            if (i + ETCD_SERIALS_MAX > record->n_etcd_serials)
                serials[count++] = record->etcd_serials[i];
        serials[count++] = serial;
        record->etcd_serials = serials;
        record->n_etcd_serials = count;
    }
    return ca_new_serial(serial, err);
}

WAITS static int certify(struct cloud *cloud, const struct rpc_request *request, struct arena *arena,
                         char **ret_cert, struct error *err)
{
    const Rs__NodeCertify *ask = (const Rs__NodeCertify *)request->message->head;
    Rs__ClusterNode *record;
    uint64_t revision;
    int rc = members_node(cloud->control, cloud_node_of(request->from), arena, &record, &revision, err);

    if (rc)
        return rc;
    if (record->left)
        return error_set(err, -E_FORBIDDEN, "node %u was removed from the cluster", record->id);
    if (ask->public_name[0])
        return sign_public(cloud, record, ask, ret_cert, err);
    rc = change_roles(cloud, request, record, err);
    if (rc == 0 && ask->compute_name[0] && strcmp(ask->compute_name, record->compute_name) != 0) {
        rc = check_name(cloud, record->id, ask->compute_name, arena, err);
        record->compute_name = ask->compute_name;
    }
    if (rc == 0 && ask->address[0] && strcmp(ask->address, record->address) != 0)
        rc = node_address_change(cloud, record, ask->address, arena, err);
    if (rc == 0)
        rc = next_serial(request, record, arena, err);
    if (rc == 0)
        rc =
            certificates_sign(cloud->plan, record, certificates_validity(cloud), ask->request, ret_cert, err);
    if (rc == 0)
        rc = members_change_node(cloud->control, record, revision, err);
    if (rc == 0) {
        char roles[MEMBER_ROLES_TEXT_MAX];

        member_roles_text(record->roles, roles);
        log_info("certificate.issued", "node=%u roles=\"%s\" serial=%s", record->id, roles, record->serial);
    }
    return rc;
}

WAITS static int handle(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                        struct error *err)
{
    struct cloud *cloud = ctx;
    Rs__NodeCertifyReply *answer = record_new(&reply->arena, &rs__node_certify_reply__descriptor);
    char *cert = NULL;

    if (!certificates_can_issue(cloud->plan))
        return error_set(err, -ENOSYS, "node %u does not have the key of the cluster's CA",
                         cloud->plan->node_id);
    if (!cloud->members->known || cluster_clock_await(cloud) != 0)
        return -E_UNAVAILABLE;
    int rc = answer ? certify(cloud, request, &reply->arena, &cert, err) : -ENOMEM;
    if (rc == 0 && (answer->certificate = arena_str(&reply->arena, slice_str(cert))) == NULL)
        rc = -ENOMEM;
    if (rc == 0)
        reply->head = &answer->base;
    free(cert);
    return rc;
}

void certificates_serve(struct cloud *cloud)
{
    rpc_register(cloud->rpc, METHOD_NODE_CERTIFY, "node-certify", &rs__node_certify__descriptor,
                 &rs__node_certify_reply__descriptor, handle, cloud);
}
