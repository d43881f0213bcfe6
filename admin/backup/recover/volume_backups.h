/* admin/backup/recover/volume_backups.h - the operator's calls about volume backups. They need the proxy role. */
#ifndef ADMIN_BACKUP_RECOVER_VOLUME_BACKUPS_H
#define ADMIN_BACKUP_RECOVER_VOLUME_BACKUPS_H

#include <jansson.h>

#include "base/error.h"

struct cloud;

/* Calls of operator.h. All answer {"backups": [...]}. */
/* Those that this cloud has records of. */
WAITS int volume_backups_known(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                               struct error *err);
/* A page of those at a target, with "next" if there are more. */
WAITS int volume_backups_list(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                              struct error *err);
WAITS int volume_backups_import(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                                struct error *err);
/* Starts to verify one. -E_CONFLICT: it is busy. */
WAITS int volume_backups_verify(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                                struct error *err);

#endif
