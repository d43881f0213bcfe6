/* admin/api/address_check.c - the running node's side of `cluster set-node-address`. Its next start makes the change. */
#include "admin/handlers.h"
#include "base/json.h"
#include "cluster/members/access.h"
#include "cluster/members/node_address.h"

int cluster_check_address(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    const Rs__ClusterNode *record = access_record(cloud, cloud->plan->node_id);
    const char *address = json_text_of(request, "address");
    bool recorded = record && strcmp(record->address, address) == 0;
    int rc = recorded ? 0 : node_address_check(cloud, cloud->plan->node_id, address, err);

    if (rc == 0)
        *ret_answer = json_pack("{s:I}", "node", (json_int_t)cloud->plan->node_id);
    return rc;
}
