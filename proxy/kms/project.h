/* proxy/kms/project.h - the keys of a project that is being removed, or whose buckets have backups. */
#ifndef PROXY_KMS_PROJECT_H
#define PROXY_KMS_PROJECT_H

#include "proxy/kms/kms.h"

/* Keys that are not yet scheduled for deletion. */
WAITS int kms_project_count(struct kms *kms, const char *project, uint64_t *ret_keys, struct error *err);
/* Schedules them. The waiting period stands, because a grant may have let another project encrypt with one. */
WAITS int kms_project_delete(struct kms *kms, const char *project, struct error *err);
/* Backups hold objects as ciphertext, so the keys of a project for which 'has_backups' is true get the longest waiting
 * period, whatever a request says. It is called on the control loop. NULL: no project has any. */
void kms_set_backups(struct kms *kms, bool (*has_backups)(void *ctx, const char *project), void *ctx);

#endif
