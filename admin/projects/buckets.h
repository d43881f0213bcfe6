/* All buckets of all projects: their sizes, quotas and unfinished multipart uploads. For the control loop of a proxy. */
#ifndef ADMIN_PROJECTS_BUCKETS_H
#define ADMIN_PROJECTS_BUCKETS_H

#include <jansson.h>

#include "base/error.h"
#include "base/http/http.h"

enum {
    BUCKETS_REPORTED_MAX =
        1000, /* The largest. It bounds the work, the answer and the number of time series. */
    BUCKET_UPLOADS_COUNTED_MAX = 10000
};

struct cloud;

/* {"buckets": [{"project_id", "project", "domain", "name", "objects", "bytes", "quota_bytes", "quota_objects", "uploads",
 * "oldest_upload_s"}], "omitted"}, the largest first. A quota that is not set is left out. */
WAITS int buckets_report(struct cloud *cloud, int64_t deadline, json_t **ret_report, struct error *err);

/* The admin call for {"buckets": [{"project_id", "name", "bytes"}], "cut", "failed": [{"project_id", "error"}]}. */
WAITS int buckets_call_list(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                            struct error *err);

/* Visits all buckets until `visit` fails. A project that cannot be listed fails the walk only at its end. */
typedef WAITS int (*bucket_name_fn)(void *arg, struct slice account, struct slice name);
WAITS int buckets_each(struct cloud *cloud, bucket_name_fn visit, void *arg);

/* The same for the project with this "project_id", with the buckets' sizes. */
struct container_item;
typedef WAITS int (*bucket_fn)(void *arg, const json_t *project, const struct container_item *item);
WAITS int buckets_each_of(struct cloud *cloud, const json_t *project, bucket_fn visit, void *arg,
                          struct error *err);

/* Starts the task of the setting s3-abort-uploads, if that is on. */
int buckets_expire_uploads(struct cloud *cloud, struct error *err);

/* One address or CIDR block of the setting bucket-metrics-from. Before the node starts. */
struct cloud_plan;
int bucket_metrics_allow(struct cloud_plan *plan, const char *range, struct error *err);
/* Answers GET /metrics/buckets (bucket_metrics.c). */
WAITS void bucket_metrics_handle(struct cloud *cloud, struct http_request *rq);
void bucket_metrics_done(struct cloud *cloud); /* When no task is left. */

#endif
