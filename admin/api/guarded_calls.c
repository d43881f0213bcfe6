/* admin/api/guarded_calls.c - see guarded_calls.h. */
#include "admin/api/guarded_calls.h"

#include "base/json.h"
#include "admin/api/cluster_join.h"
#include "admin/backup/control/control_backups.h"
#include "admin/backup/protect/protection.h"
#include "admin/proxy_call.h"
#include "cluster/member_text.h"

WAITS static int refuse_if_protected(struct cloud *cloud, const char *command, struct error *err)
{
    int rc = proxy_call_begin(cloud, err);

    if (rc || !protection_is_in_use(cloud))
        return rc;
    return error_set(
        err, -E_CONFLICT,
        "the cloud has protected backups, so a password is not enough; run '%s' as root on a node", command);
}

int guarded_call_token(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    uint32_t roles = 0;
    int rc = member_roles(json_text_of(request, "roles"), &roles, err);

    if (rc == 0 && (roles & (NODE_CONTROL | NODE_PROXY)))
        rc = refuse_if_protected(cloud, "ringstack cluster token", err);
    return rc ? rc : cluster_token(cloud, request, ret_answer, err);
}

int guarded_call_new_key(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    bool replaces = json_is_true(json_object_get(request, "replace"));
    int rc =
        replaces ? refuse_if_protected(cloud, "ringstack cluster recovery-key create --replace", err) : 0;

    return rc ? rc : control_backups_new_key(cloud, request, ret_answer, err);
}
