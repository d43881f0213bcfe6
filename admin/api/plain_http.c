/* admin/api/plain_http.c - see plain_http.h. */
#include "admin/api/plain_http.h"

#include <stdlib.h>

#include "admin/node_ask.h"
#include "admin/services.h"
#include "base/http/plain.h"
#include "base/json.h"
#include "cluster/cluster_ca.h"
#include "cluster/members/certificates.h"
#include "cluster/version.h"
#include "identity/names.h"

enum { ASK_MS = 3000, OBEY_MS = 20000, LOOK_MS = 100 };

static json_t *describe_client(const struct cloud *cloud, const struct http_plain_client *client)
{
    struct identity *identity = cloud->services->identity;
    const char *name = identity && client->user[0] ? identity_user_name(identity, client->user) : NULL;

    return json_pack("{s:s, s:s, s:s, s:s, s:I, s:I}", "address", client->address, "user_id", client->user,
                     "user", name ? name : client->user, "agent", client->agent, "requests",
                     (json_int_t)client->requests, "seconds_ago",
                     (json_int_t)(cloud_wall_s(cloud) - client->last_s));
}

int plain_http_show_own(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;

    (void)request;
    if (!plan->proxy) {
        *ret_answer = json_object();
        return 0;
    }
    struct http_plain_client *clients = calloc(HTTP_PLAIN_CLIENTS_MAX, sizeof *clients);
    if (!clients)
        return error_set(err, -ENOMEM, "no memory");
    json_t *list = json_array();
    for (uint32_t i = 0, count = http_plain_list(clients); i < count; i++)
        json_array_append_new(list, describe_client(cloud, &clients[i]));
    free(clients);
    *ret_answer = json_pack("{s:I, s:s, s:b, s:b, s:o}", "node", (json_int_t)plan->node_id, "plain_http",
                            http_plain_names[http_plain_mode()], "https",
                            plan->tls_cert && ca_file_expiry(plan->tls_cert), "own_certificate",
                            plan->tls_cert && !cloud->certificates->public_ca, "clients", list);
    return *ret_answer ? 0 : error_set(err, -ENOMEM, "no memory");
}

static void add_proxy(void *proxies, uint32_t node, const json_t *answer)
{
    (void)node;
    if (json_object_size(answer))
        json_array_append_new(proxies, json_deep_copy(answer));
}

int plain_http_show(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    json_t *proxies = json_array(), *query = json_object();
    json_t *silent = node_ask_all(cloud, "plain-http", ASK_MS, query, add_proxy, proxies);

    (void)request;
    json_decref(query);
    *ret_answer = json_pack("{s:o, s:o}", "proxies", proxies, "silent_nodes", silent);
    return *ret_answer ? 0 : error_set(err, -ENOMEM, "no memory");
}

/* The first proxy that cannot serve HTTPS; 0: none. One that is down gets its certificate before it serves. */
static json_int_t find_uncertified(const json_t *answer)
{
    const json_t *proxies = json_object_get(answer, "proxies");

    for (size_t i = 0; i < json_array_size(proxies); i++)
        if (!json_is_true(json_object_get(json_array_get(proxies, i), "https")))
            return json_number_of(json_array_get(proxies, i), "node");
    return 0;
}

/* The first proxy that has another mode; 0: none. One with its own certificate never serves plain HTTP. */
static json_int_t find_behind(const json_t *answer, const char *mode)
{
    const json_t *proxies = json_object_get(answer, "proxies");

    for (size_t i = 0; i < json_array_size(proxies); i++) {
        const json_t *proxy = json_array_get(proxies, i);

        if (!json_is_true(json_object_get(proxy, "own_certificate")) &&
            strcmp(json_text_of(proxy, "plain_http"), mode) != 0)
            return json_number_of(proxy, "node");
    }
    return 0;
}

WAITS static int check_all_serve_https(struct cloud *cloud, struct error *err)
{
    json_t *answer = NULL;
    int rc = plain_http_show(cloud, NULL, &answer, err);
    long long node = find_uncertified(answer);

    json_decref(answer);
    if (rc || !node)
        return rc;
    if (cloud->plan->stored)
        return error_set(
            err, -E_CONFLICT,
            "node %lld has no certificate yet; try again, or look for certificate.not_renewed in its log",
            node);
    return error_set(err, -E_CONFLICT, "node %lld serves no HTTPS; give it tls-cert and tls-key", node);
}

int plain_http_change(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    bool allow = json_is_true(json_object_get(request, "allow"));
    const char *mode = http_plain_names[allow ? HTTP_PLAIN_ALLOWED : HTTP_PLAIN_REFUSED];

    if (!cluster_at_least(cloud, RELEASE_0_6))
        return error_set(err, -E_CONFLICT, "not every node runs 0.6 yet; finish the upgrade first");
    if (!cloud->plan->proxy && !cloud->plan->control)
        return error_set(err, -E_CONFLICT, "run this on a proxy or a control node");
    int rc = allow ? 0 : check_all_serve_https(cloud, err);
    if (rc)
        return rc;
    rc = control_put(cloud->control, SLICE(PLAIN_HTTP_KEY), slice_str(mode), NULL);
    if (rc)
        return cloud_store_error(err, rc);
    int64_t deadline = env_now(cloud->env) + OBEY_MS * NS_PER_MS;
    for (;;) {
        json_t *answer = NULL;

        if ((rc = plain_http_show(cloud, NULL, &answer, err)) != 0)
            return rc;
        long long node = find_behind(answer, mode);
        if (!node) {
            *ret_answer = answer;
            return 0;
        }
        json_decref(answer);
        if (env_now(cloud->env) >= deadline || task_sleep(LOOK_MS * NS_PER_MS) != 0)
            return error_set(
                err, -ETIMEDOUT,
                "the choice is stored, but node %lld has not read it yet; see 'ringstack health'", node);
    }
}
