/* admin/api/login_calls.c - see login_calls.h. */
#include "admin/api/login_calls.h"

#include "base/json.h"
#include "admin/proxy_call.h"
#include "admin/services.h"
#include "identity/logins.h"

static int describe(struct cloud *cloud, int rc, json_t **ret_answer, struct error *err)
{
    if (rc)
        return rc;
    *ret_answer = logins_describe(cloud->services->identity);
    return *ret_answer ? 0 : error_set(err, -ENOMEM, "no memory");
}

int login_call_list(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    (void)request;
    return describe(cloud, proxy_call_begin(cloud, err), ret_answer, err);
}

int login_call_ldap(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    int rc = proxy_call_begin(cloud, err);

    return describe(cloud, rc ? rc : logins_set_ldap(cloud->services->identity, request, err), ret_answer,
                    err);
}

int login_call_oidc(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    const char *no_dashboard = NULL;
    int rc = proxy_call_begin(cloud, err);

    if (rc == 0)
        rc = logins_set_oidc(cloud->services->identity, request, &no_dashboard, err);
    rc = describe(cloud, rc, ret_answer, err);
    if (rc == 0 && no_dashboard)
        json_object_set_new(
            *ret_answer, "warning",
            json_sprintf("nobody can log in to the dashboard with this provider: %s", no_dashboard));
    return rc;
}

int login_call_test(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    int rc = proxy_call_begin(cloud, err);

    return rc ? rc : logins_test(cloud->services->identity, request, ret_answer, err);
}

int login_call_confirm(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    int rc = proxy_call_begin(cloud, err);

    if (rc == 0)
        rc = logins_confirm(cloud->services->identity, json_text_of(request, "name"), err);
    return describe(cloud, rc, ret_answer, err);
}

int login_call_remove(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    int rc = proxy_call_begin(cloud, err);

    if (rc == 0 && !json_is_true(json_object_get(request, "force")))
        rc = logins_check_unused(cloud->services->identity, json_text_of(request, "name"), err);
    if (rc == 0)
        rc = logins_remove(cloud->services->identity, json_text_of(request, "name"), err);
    return describe(cloud, rc, ret_answer, err);
}
