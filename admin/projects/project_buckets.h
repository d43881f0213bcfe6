/* admin/projects/project_buckets.h - the buckets of a project that is being removed. Object Lock holds. */
#ifndef ADMIN_PROJECTS_PROJECT_BUCKETS_H
#define ADMIN_PROJECTS_PROJECT_BUCKETS_H

#include "admin/projects/project_records.h"

/* Appends to 'owned' as project_records_list() does. */
WAITS int project_buckets_list(struct cloud *cloud, const char *project, json_t *owned, struct error *err);
/* Deletes nothing, and names what Object Lock protects as obstacles. */
WAITS int project_buckets_check(struct project_round *round, struct error *err);
/* Returns whether any may be left. */
WAITS bool project_buckets_delete(struct project_round *round);

#endif
