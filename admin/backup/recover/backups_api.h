/* admin/backup/recover/backups_api.h - /backups on the compute endpoint: the table of kinds for clients (docs/api/restores.md). */
#ifndef ADMIN_BACKUP_RECOVER_BACKUPS_API_H
#define ADMIN_BACKUP_RECOVER_BACKUPS_API_H

#include "admin/services.h"

int backups_api_init(struct cloud *cloud, struct error *err); /* Before the first request. */
/* After the protection's start, and before its stop. */
int backups_api_start(struct cloud *cloud, struct error *err);
WAITS void backups_api_stop(struct cloud *cloud); /* Accepts a missing start. */
bool backups_api_claims(const struct http_request *rq);
WAITS void backups_api_handle(struct cloud *cloud, struct http_request *rq);
extern const struct rest_api backups_api; /* Other APIs declare all its actions. */

#endif
