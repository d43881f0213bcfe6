/* proxy/kms/project.h - the keys of a project that is being removed. */
#ifndef PROXY_KMS_PROJECT_H
#define PROXY_KMS_PROJECT_H

#include "proxy/kms/kms.h"

/* Keys that are not yet scheduled for deletion. */
WAITS int kms_project_count(struct kms *kms, const char *project, uint64_t *ret_keys, struct error *err);
/* Schedules them. The waiting period stands, because a grant may have let another project encrypt with one. */
WAITS int kms_project_delete(struct kms *kms, const char *project, struct error *err);

#endif
