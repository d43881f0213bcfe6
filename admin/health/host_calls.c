/* See host_calls.h. */
#include "admin/health/host_calls.h"

#include "admin/services.h"
#include "compute/server/hosts_admin.h"

static int require_nova(const struct cloud *cloud, struct error *err)
{
    return cloud->services->nova && cloud->ready
               ? 0
               : error_set(err, -E_UNAVAILABLE, "the node is still starting");
}

/* Other nodes see only their own servers, or none. */
static int require_proxy(const struct cloud *cloud, struct error *err)
{
    if (!cloud->plan->proxy)
        return error_set(err, -EINVAL, "run this command on a node with the proxy role");
    return require_nova(cloud, err);
}

/* The server service knows nothing of shares, and a drain has to wait for them too. */
static void add_shares(struct manila *manila, json_t *host)
{
    const char *obstacle;
    uint32_t count = manila_count_on(manila, json_text_of(host, "name"), &obstacle);
    json_t *drain = json_object_get(host, "drain");

    json_object_set_new(host, "shares", json_integer(count));
    if (drain == NULL || count == 0)
        return;
    if (strcmp(json_text_of(host, "state"), "down") == 0)
        obstacle = "the host is down";
    if (obstacle[0])
        json_object_set_new(drain, "shares_blocked", json_string(obstacle));
    else
        json_object_set_new(drain, "moving", json_true());
}

int host_call_status(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    int rc = require_proxy(cloud, err);

    (void)request;
    if (rc)
        return rc;
    *ret_answer = nova_hosts_report(cloud->services->nova);
    const json_t *hosts = json_object_get(*ret_answer, "hosts");
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        json_t *host = json_array_get(hosts, i);
        uint32_t node = (uint32_t)json_number_of(host, "node");

        if (cloud->plan->stored && node && !cluster_is_member(cloud->plan, node))
            json_object_set_new(host, "left", json_true());
        if (cloud->services->manila)
            add_shares(cloud->services->manila, host);
    }
    return *ret_answer ? 0 : -ENOMEM;
}

int host_call_auto_restart(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    int rc = require_proxy(cloud, err);

    if (rc == 0)
        rc = nova_set_auto_restart(cloud->services->nova, json_is_true(json_object_get(request, "on")));
    return rc ? rc : host_call_status(cloud, NULL, ret_answer, err);
}

int host_call_drain(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    int rc = require_proxy(cloud, err);

    if (rc == 0)
        rc = nova_set_drain(cloud->services->nova, json_string_value(json_object_get(request, "host")),
                            json_is_true(json_object_get(request, "on")), err);
    return rc ? rc : host_call_status(cloud, NULL, ret_answer, err);
}

int host_call_spread(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    json_t *move = NULL;
    int rc = require_proxy(cloud, err);

    (void)request;
    if (rc == 0)
        rc = nova_spread(cloud->services->nova, &move, err);
    if (rc && rc != -EAGAIN)
        return rc;
    *ret_answer = json_pack("{s:b, s:o*}", "even", rc == 0 && !move, "began", move);
    return *ret_answer ? 0 : -ENOMEM;
}

static int require_compute(const struct cloud *cloud, struct error *err)
{
    if (!cloud->plan->compute)
        return error_set(err, -EINVAL, "run this command on a node with the compute role");
    return require_nova(cloud, err);
}

int host_call_pci(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    int rc = require_compute(cloud, err);

    (void)request;
    return rc ? rc : nova_pci_offers(cloud->services->nova, ret_answer, err);
}

int host_call_pci_offer(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    int rc = require_compute(cloud, err);

    if (rc)
        return rc;
    rc = nova_pci_offer(cloud->services->nova, json_text_of(request, "name"),
                        json_text_of(request, "address"), err);
    return rc ? rc : host_call_pci(cloud, NULL, ret_answer, err);
}

int host_call_pci_withdraw(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct error warning = {0};
    int rc = require_compute(cloud, err);

    if (rc == 0)
        rc = nova_pci_withdraw(cloud->services->nova, json_text_of(request, "address"), &warning, err);
    if (rc == 0)
        rc = host_call_pci(cloud, NULL, ret_answer, err);
    if (rc == 0 && warning.code)
        json_object_set_new(*ret_answer, "not_reset", json_string(warning.text));
    return rc;
}
