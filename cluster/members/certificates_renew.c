/* cluster/members/certificates_renew.c - a node keeps its own certificates current. TLS reads the new files by itself. */
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "base/attention.h"
#include "base/http/url.h"
#include "base/log_event.h"
#include "base/record.h"
#include "cluster/members/certificates.h"
#include "cluster/members/gateway.h"
#include "cluster/cluster_ca.h"
#include "cluster/cluster_clock.h"
#include "cluster/members/cluster_etcd.h"
#include "cluster/member_text.h"
#include "cluster/ring_file.h"
#include "cluster/members/access.h"
#include "cluster/version.h"

enum { LOOK_MS = 1000, SETTLE_MS = 3000, RETRY_MS = 200, ASK_MS = 30000, EXPIRY_LOOKS = 10 };
enum { REVIVE_AFTER_LOOKS = 10, AHEAD_MAX_S = 3600 };

/* Expired, or issued while all clocks were ahead. */
static bool is_void(const struct cloud *cloud, const struct ca_facts *facts)
{
    return cloud_wall_s(cloud) >= facts->expires_s || facts->issued_s > cloud_wall_s(cloud) + AHEAD_MAX_S;
}

/* Issued while the clock was ahead and in doubt. Only who issues its own knows how long they should last. */
static bool is_overlong(const struct cloud *cloud, const struct ca_facts *facts)
{
    int64_t lifetime_s = (int64_t)cloud->plan->certificate_lifetime_s;

    if (lifetime_s < CA_LIFETIME_S)
        lifetime_s = CA_LIFETIME_S;
    return facts->expires_s > cloud_wall_s(cloud) + lifetime_s + AHEAD_MAX_S && cluster_clock_voted(cloud) &&
           certificates_can_issue(cloud->plan);
}

static bool is_old(const struct cloud *cloud, const struct ca_facts *facts)
{
    int64_t certain_s = env_wall_certain(cloud->env) / NS_PER_S;

    return is_void(cloud, facts) || is_overlong(cloud, facts) ||
           certain_s >= facts->issued_s + (facts->expires_s - facts->issued_s) / 2;
}

static int make_request(const char *key_file, char **ret_request, struct error *err)
{
    uint8_t *bytes;
    size_t size;
    int rc = ring_file_read(key_file, &bytes, &size, err);

    if (rc)
        return rc;
    char *key = strndup((const char *)bytes, size);
    rc = key ? ca_request_again("node", key, ret_request, err) : -ENOMEM;
    free(key);
    free(bytes);
    return rc;
}

/* --- Asking. --- */

WAITS static int ask_node(struct cloud *cloud, uint32_t node, const Rs__NodeCertify *ask,
                          const char *cert_file, struct error *err)
{
    struct rpc_message *message = rpc_message_new(), *reply = NULL;
    int rc = message && (message->head = record_copy(&message->arena, &ask->base)) ? 0 : -ENOMEM;

    if (rc == 0)
        rc = rpc_call(cloud->rpc, node, METHOD_NODE_CERTIFY, 0, message,
                      env_now(cloud->env) + ASK_MS * NS_PER_MS, &reply, err);
    const char *cert =
        rc == 0 && reply && reply->head ? ((const Rs__NodeCertifyReply *)reply->head)->certificate : "";
    if (rc == 0)
        rc = cert[0] ? ring_file_write_secret(cert_file, slice_str(cert), err)
                     : error_set(err, -E_CORRUPT, "node %u sent no certificate", node);
    rpc_message_unref(message);
    rpc_message_unref(reply);
    return rc;
}

static bool try_another(int rc)
{
    return rc == -ENOSYS || rc == -E_UNAVAILABLE || rc == -E_CLOSED || rc == -ETIMEDOUT;
}

/* With an operator's etcd the first node has the CA's key, whatever its roles. */
static bool may_issue(const struct cloud *cloud, uint32_t place)
{
    const struct cloud_plan *plan = cloud->plan;
    uint32_t id = plan->nodes[place].id;

    return gateway_is_one(cloud, place) ||
           (!plan->etcd_own && id == plan->control_node && id != plan->node_id);
}

WAITS static int obtain(struct cloud *cloud, Rs__NodeCertify *ask, const char *key_file,
                        const char *cert_file, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    bool resigns =
        plan->etcd_own && ask->roles && !(ask->roles & NODE_CONTROL); /* etcd is about to refuse this node. */
    char *request = NULL;
    int rc = make_request(key_file, &request, err);

    if (rc)
        return rc;
    ask->request = request;
    rc = error_set(err, -E_UNAVAILABLE, "no control node answers");
    if (certificates_can_issue(plan) && !resigns)
        rc = ask_node(cloud, cloud->env->node_id, ask, cert_file, err);
    for (uint32_t i = 0; i < plan->node_count && try_another(rc); i++)
        if (may_issue(cloud, i))
            rc = ask_node(cloud, plan->nodes[i].id, ask, cert_file, err);
    free(request);
    return rc;
}

/* --- The node's own. --- */

WAITS static int renew_own(struct cloud *cloud, Rs__NodeCertify *ask, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    struct ca_facts facts;
    int rc = 0;

    while (cloud->certificates->renewing && rc == 0)
        rc = task_sleep(RETRY_MS * NS_PER_MS);
    if (rc)
        return rc;
    cloud->certificates->renewing = true;
    rc = obtain(cloud, ask, plan->rpc_key, plan->rpc_cert, err);
    cloud->certificates->renewing = false;
    if (rc)
        return rc;
    if (!ca_file_facts(plan->rpc_cert, NULL, &facts))
        return error_set(err, -E_CORRUPT, "%.150s cannot be read", plan->rpc_cert);
    cloud->certificates->credential = facts.credential;
    log_event_with(LOG_EVENT(LOG_INFO, "certificate.renewed", .kind = "certificate"), "file=\"%s\" serial=%s",
                   plan->rpc_cert, facts.credential.serial);
    return cloud->etcd->pid ? cluster_etcd_renew(cloud, err) : 0;
}

int certificates_change(struct cloud *cloud, uint32_t roles, const char *token, const char *compute_name,
                        struct error *err)
{
    Rs__NodeCertify ask = RS__NODE_CERTIFY__INIT;

    ask.roles = roles;
    ask.token = (char *)(token ? token : "");
    ask.compute_name = (char *)(compute_name ? compute_name : "");
    return renew_own(cloud, &ask, err);
}

int certificates_move(struct cloud *cloud, struct error *err)
{
    Rs__NodeCertify ask = RS__NODE_CERTIFY__INIT;

    ask.address = (char *)cloud_node_address(cloud->plan, cloud->plan->node_id);
    return renew_own(cloud, &ask, err);
}

bool certificates_fit_etcd(const struct cloud *cloud)
{
    const struct cloud_plan *plan = cloud->plan;
    char host[TOKEN_ADDRESS_MAX];
    struct ca_facts facts;

    if (!plan->etcd_own || !plan->control || !cloud->certificates->credential.node)
        return true;
    member_host(cloud_node_address(plan, plan->node_id), host);
    return !ca_file_facts(plan->rpc_cert, host, &facts) || facts.covers;
}

static bool own_is_due(const struct cloud *cloud, bool knows_time)
{
    const Rs__ClusterNode *record = access_record(cloud, cloud->plan->node_id);
    struct ca_facts facts;

    if (!ca_file_facts(cloud->plan->rpc_cert, NULL, &facts) || (record && record->left))
        return false;
    /* It would be issued for the address that the start is about to change. */
    if (record && !cloud->operable &&
        strcmp(record->address, cloud_node_address(cloud->plan, record->id)) != 0)
        return false;
    if (!facts.credential.node)
        return true;
    return (knows_time && is_old(cloud, &facts)) ||
           (record && strcmp(record->serial, facts.credential.serial) != 0);
}

/* etcd would refuse it, and without etcd nobody gets a certificate. It may be the clock that is
 * wrong, so this one is also valid whenever the `old` one was. The next look records a proper one. */
static int revive_own(struct cloud *cloud, const struct ca_facts *old, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    struct validity validity = certificates_validity(cloud);
    Rs__ClusterNode record = RS__CLUSTER_NODE__INIT;
    char serial[TLS_SERIAL_MAX], *request = NULL, *cert = NULL;
    int rc = ca_new_serial(serial, err);

    if (old->issued_s < validity.issued_s)
        validity.issued_s = old->issued_s;
    if (old->expires_s > validity.expires_s)
        validity.expires_s = old->expires_s;
    record.id = plan->node_id;
    record.address = (char *)cloud_node_address(plan, plan->node_id);
    record.roles = cloud->certificates->credential.roles;
    record.serial = serial;
    record.named = true;
    if (rc == 0)
        rc = make_request(plan->rpc_key, &request, err);
    if (rc == 0)
        rc = certificates_sign(plan, &record, validity, request, &cert, err);
    if (rc == 0)
        rc = ring_file_write_secret(plan->rpc_cert, slice_str(cert), err);
    free(request);
    free(cert);
    return rc;
}

int certificates_load(struct cloud *cloud, struct error *err)
{
    struct cloud_plan *plan = cloud->growing;
    char roles[MEMBER_ROLES_TEXT_MAX];
    struct ca_facts facts = {0};

    if (plan->stored && plan->rpc_cert && ca_file_facts(plan->rpc_cert, NULL, &facts))
        cloud->certificates->credential = facts.credential;
    const struct rpc_credential *own = &cloud->certificates->credential;
    /* Only a certificate can say that a compute host is no proxy: in release 3adf6de the one implied the other. */
    plan->proxy |= plan->compute && (!own->node || (own->roles & NODE_PROXY));
    cloud->certificates->next_roles = cluster_own_roles(plan);
    if (!own->node)
        return 0;
    if (own->node != plan->node_id)
        return error_set(err, -E_FORBIDDEN, "%.150s is the certificate of node %u, and this is node %u",
                         plan->rpc_cert, own->node, plan->node_id);
    member_roles_text(own->roles, roles);
    if (cloud->certificates->next_roles & ~own->roles)
        return error_set(err, -E_FORBIDDEN,
                         "this node's certificate allows only 'roles = %s'; start with those, then change "
                         "them with 'ringstack cluster set-roles'",
                         roles);
    /* After a leap, the other nodes are asked for the time first. */
    bool expired = cloud_wall_s(cloud) >= facts.expires_s && !cluster_clock_leap_days(cloud);
    /* At a new address, its member of etcd may be needed for the majority that records the change. */
    if ((!expired && certificates_fit_etcd(cloud)) || !certificates_can_issue(plan))
        return 0;
    return revive_own(cloud, &facts, err);
}

/* --- That of the public APIs. --- */

static const char *public_name(const struct cloud_plan *plan, char host[TOKEN_ADDRESS_MAX])
{
    member_host(cloud_node_address(plan, plan->node_id), host);
    return strcmp(plan->listen, "0.0.0.0") == 0 || strcmp(plan->listen, "::") == 0 ? host : plan->listen;
}

/* This node takes the cluster's public address only once its certificate has it. */
static bool accept_public_address(struct cloud *cloud)
{
    struct ca_facts facts;

    if (cloud->address->ip[0] &&
        !(ca_file_facts(cloud->plan->tls_cert, cloud->address->ip, &facts) && facts.covers))
        return false;
    memcpy(cloud->certificates->address, cloud->address->ip, sizeof cloud->certificates->address);
    return true;
}

/* Appends each s3-host, and a wildcard for its buckets. False: the present certificate lacks one. Release 0.5 signs for
 * one name only. */
static bool add_s3_hosts(const struct cloud *cloud, char names[PUBLIC_NAMES_MAX])
{
    const struct cloud_plan *plan = cloud->plan;
    bool covered = true;

    for (uint32_t i = 0; i < plan->s3_host_count && cluster_at_least(cloud, RELEASE_0_6); i++) {
        const char *host = plan->s3_hosts[i];
        size_t size = strlen(names);
        struct ca_facts facts;

        if (!ca_name_good(host))
            continue;
        snprintf(names + size, PUBLIC_NAMES_MAX - size, " %s *.%s", host, host);
        covered = covered && ca_file_facts(plan->tls_cert, host, &facts) && facts.covers;
    }
    return covered;
}

bool certificates_needs_ca(const struct cloud *cloud, const char *host)
{
    const struct cloud_plan *plan = cloud->plan;
    size_t size = strlen(host);
    struct ca_facts facts;
    struct ip ip;

    for (uint32_t i = 0; i < plan->s3_host_count && !ip_parse(host, &ip); i++) {
        size_t tail = strlen(plan->s3_hosts[i]);

        if (size >= tail && strcasecmp(host + size - tail, plan->s3_hosts[i]) == 0)
            return false;
    }
    return cloud->certificates->public_ca && ca_file_facts(plan->tls_cert, host, &facts) && facts.covers;
}

WAITS static int renew_public(struct cloud *cloud, bool knows_time, bool forced, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    Rs__NodeCertify ask = RS__NODE_CERTIFY__INIT;
    char host[TOKEN_ADDRESS_MAX], names[PUBLIC_NAMES_MAX];
    const char *own = public_name(plan, host);
    struct ca_facts facts;

    snprintf(names, sizeof names, "%s", own);
    ask.public_name = names;
    bool has_hosts = add_s3_hosts(cloud, names);
    if (accept_public_address(cloud) && has_hosts && ca_file_facts(plan->tls_cert, own, &facts) &&
        facts.covers && !(knows_time && is_old(cloud, &facts)) && !forced)
        return 0;
    int rc = obtain(cloud, &ask, plan->tls_key, plan->tls_cert, err);
    if (rc == 0)
        log_event_with(LOG_EVENT(LOG_INFO, "certificate.renewed", .kind = "certificate"), "file=\"%s\"",
                       plan->tls_cert);
    return rc;
}

int certificates_renew_public(struct cloud *cloud, struct error *err)
{
    assert(cloud->certificates->public_ca);
    return renew_public(cloud, true, true, err);
}

static int make_public_key(const struct cloud_plan *plan, struct error *err)
{
    char *key = NULL, *request = NULL;

    if (access(plan->tls_key, F_OK) == 0)
        return 0;
    unlink(plan->tls_cert);
    int rc = ca_request("node", &key, &request, err);
    if (rc == 0)
        rc = ring_file_write_secret(plan->tls_key, slice_str(key), err);
    free(key);
    free(request);
    return rc;
}

int certificates_public(struct cloud *cloud, bool needed, struct error *err)
{
    struct cloud_plan *plan = cloud->growing;

    assert(plan->proxy && !plan->tls_cert);
    if (!cloud->members->settings || !plan->rpc_ca)
        return 0;
    plan->tls_cert = arena_printf(&cloud->arena, "%s/tls/public.pem", plan->data);
    plan->tls_key = arena_printf(&cloud->arena, "%s/tls/public-key.pem", plan->data);
    if (!plan->tls_cert || !plan->tls_key)
        return error_set(err, -ENOMEM, "no memory");
    cloud->certificates->public_ca = needed ? NULL : plan->rpc_ca;
    int rc = make_public_key(plan, err);
    bool knows_time = cluster_clock_voted(cloud) || !cluster_clock_leap_days(cloud);
    while (rc == 0 && needed && try_another(rc = renew_public(cloud, knows_time, false, err)) &&
           access(plan->tls_cert, F_OK) != 0) {
        log_info("cloud.waiting", "for=certificate why=\"%s\"", err->text);
        rc = task_sleep(LOOK_MS * NS_PER_MS);
    }
    if (rc && !try_another(rc))
        return rc;
    *err = (struct error){0};
    cloud->certificates->public_ca = plan->rpc_ca;
    return 0;
}

/* --- An operator's certificate for the public APIs. --- */

/* The host that the catalog gives clients of this service to verify. False: there is none. */
static bool find_verified_host(const struct cloud *cloud, unsigned rank, char host[CLOUD_URL_MAX])
{
    const char *url = cloud_public_url(cloud->plan, rank);
    struct url_origin origin;

    if (!url)
        return service_ports[rank].public_url && snprintf(host, CLOUD_URL_MAX, "%s", cloud->address->ip) > 0;
    /* A reverse proxy shows clients its own certificate. */
    if (cloud->plan->proxies.count || !url_read_origin(url, &origin) || strcmp(origin.scheme, "https") != 0)
        return false;
    return snprintf(host, CLOUD_URL_MAX, "%s", origin.host) < CLOUD_URL_MAX;
}

/* A file that cannot be read is not served, and has a finding of its own. */
static bool is_uncovered(const struct cloud_plan *plan, const char *host)
{
    char acme[ENV_PATH_MAX];
    struct ca_facts facts;

    (void)ca_file_facts(plan->tls_cert, host,
                        &facts); /* It also fails for a subject that no node may have. */
    if (!facts.expires_s || facts.covers)
        return false;
    snprintf(acme, sizeof acme, "%s/" ACME_FILE, plan->data);
    (void)ca_file_facts(acme, host, &facts);
    return !facts.covers;
}

static void check_public_hosts(const struct cloud *cloud)
{
    char host[CLOUD_URL_MAX], checked[CLOUD_URL_MAX] = "";
    struct error err = {0};
    int rc = 0;

    for (unsigned rank = 0; rank < RANKS && rc == 0; rank++) {
        if (!find_verified_host(cloud, rank, host) || strcmp(host, checked) == 0)
            continue;
        if (is_uncovered(cloud->plan, host))
            rc = error_set(&err, -E_CONFLICT, "tls-cert does not cover %.150s, the %s", host,
                           cloud_public_url(cloud->plan, rank) ? "host of public-url" : "public address");
        memcpy(checked, host, sizeof checked);
    }
    attention_note(ATTENTION_TLS_NAME, "", rc, err.text);
}

/* --- The task. --- */

WAITS static int revive_if_void(struct cloud *cloud, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    struct ca_facts facts;

    if (!cloud->certificates->credential.node || cloud->certificates->renewing ||
        !certificates_can_issue(plan) || !ca_file_facts(plan->rpc_cert, NULL, &facts) ||
        !is_void(cloud, &facts))
        return 0;
    int rc = revive_own(cloud, &facts, err);
    return rc == 0 && cloud->etcd->pid ? cluster_etcd_renew(cloud, err) : rc;
}

WAITS static int look(struct cloud *cloud, uint32_t looks, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    /* The store tells whom to ask for the time, unless it refuses this node's certificate. */
    bool knows_time = cluster_clock_voted(cloud) || looks >= REVIVE_AFTER_LOOKS;
    int rc = knows_time ? revive_if_void(cloud, err) : 0;

    if (rc == 0 && plan->stored && plan->rpc_cert && !cloud->certificates->renewing &&
        own_is_due(cloud, knows_time)) {
        rc = certificates_change(cloud,
                                 cloud->certificates->credential.node ? 0 : cloud->certificates->next_roles,
                                 NULL, NULL, err);
        if (rc == 0)
            rc = task_sleep(SETTLE_MS * NS_PER_MS); /* For the record to come by its watch. */
    }
    if (rc || !cloud->certificates->public_ca || !plan->stored)
        return rc;
    /* Release 0.5 issues these only in a cluster that was formed with HTTPS. */
    bool issued = cloud->members->settings->https || cluster_at_least(cloud, RELEASE_0_6);
    return issued ? renew_public(cloud, knows_time, false, err) : 0;
}

WAITS static int follow(void *arg)
{
    struct cloud *cloud = arg;
    struct own_certificates *own = cloud->certificates;
    uint32_t looks = (uint32_t)own->renewal.runs;
    struct error err = {0};
    int rc = look(cloud, looks, &err);

    if (rc && rc != own->logged && rc != -EAGAIN && rc != -ECANCELED && cloud->members->known)
        log_warn("certificate.not_renewed", "code=%s why=\"%s\"", error_name(rc), err.text);
    own->logged = rc;
    if (cloud->plan->proxy && cloud->plan->tls_cert && !own->public_ca)
        check_public_hosts(cloud);
    if (looks % EXPIRY_LOOKS == 0)
        cluster_note_expiry(cloud);
    return rc;
}

int certificates_follow(struct cloud *cloud)
{
    const struct cloud_plan *plan = cloud->plan;

    if (!plan->rpc_cert && !plan->tls_cert && !plan->etcd.ca_file)
        return 0;
    return cloud_job(cloud, &cloud->certificates->renewal, "certificates", follow, cloud, LOOK_MS,
                     RUN_UNTIL_STOP);
}
