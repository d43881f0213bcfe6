/* admin/health/usage.h - what each project stores and runs. */
#ifndef ADMIN_HEALTH_USAGE_H
#define ADMIN_HEALTH_USAGE_H

#include <jansson.h>
#include <stdint.h>

#include "base/error.h"

struct cloud;

/* A call of operator.h: {"projects": [{"id", "name", "domain", "objects", ...}], "space": {...}}. With
 * "buckets": true, the report of buckets.h. Needs the proxy role. */
WAITS int usage_call(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
/* The bytes of a project's objects and images. */
WAITS int usage_measure_project(void *cloud, const char *project, int64_t deadline, uint64_t *ret_bytes);

#endif
