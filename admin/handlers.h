/* admin/handlers.h - the admin calls that have no header of their own. */
#ifndef ADMIN_HANDLERS_H
#define ADMIN_HANDLERS_H

#include "base/text.h"
#include "cluster/cluster.h"

/* GET /cluster/status (operator.h). */
WAITS int cluster_status(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
/* POST /cluster/backup with the readers of its fields (cloud_backup.c). */
WAITS int cluster_backup(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
int cluster_backup_bytes(struct arena *arena, const json_t *text, struct slice *ret);
uint64_t cluster_backup_number(const json_t *object, const char *name);
void cluster_metrics(const struct cloud *cloud, struct text *text);

/* cluster_roles.c: POST /cluster/roles {"roles": "storage proxy", "token": for roles that it gains, "check": true to change nothing}, at the node itself. */
WAITS int cluster_set_roles(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                            struct error *err);
/* address_check.c: GET /cluster/address-check {"address": "HOST:PORT"}: may this node have it? {"node": its id}. */
WAITS int cluster_check_address(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                                struct error *err);
/* cluster_add_policy.c: POST /cluster/add-policy {"name": "ec-4-2"}. */
WAITS int cluster_add_policy(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                             struct error *err);

/* reset_admin.c: POST /cluster/reset-admin {"revoke", "disable_other_admins"}: the report of admin_reset(), and "openrc". */
WAITS int cluster_reset_admin(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                              struct error *err);

/* public_address.c: POST /cluster/public-address {"address": an IP address or "none"}; and its part of the status. */
WAITS int cluster_set_public_address(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                                     struct error *err);
json_t *cluster_public_address_json(const struct cloud *cloud);

/* cloud_drives.c: POST /cluster/add-drive {"paths": [...], "weight": N (default: by size)}, at the node that has them: {"drives": [{"id", "path", "why"}]}, once
 * they serve, or don't; /cluster/remove-drive {"device": ID}. */
WAITS int cluster_add_drive(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                            struct error *err);
WAITS int cluster_remove_drive(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                               struct error *err);

/* cluster_add_policy.c */
int cloud_policies_follow(struct cloud *cloud);
void cloud_policies_offer(struct cloud *cloud); /* Tells the services that run how many there are. */

#endif
