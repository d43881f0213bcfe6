/* GET /metrics/buckets: the report of buckets.h as Prometheus text.
 *
 * It is apart from /metrics because it reads rows, and is the same on every proxy. The port takes no login, so requests
 * share one report, and the proxy rests between reports in proportion to their cost. */
#include "admin/health/drive_reports.h"
#include "admin/projects/buckets.h"

#include "base/json.h"
#include "base/schedule/flow.h"
#include "base/http/forwarded.h"
#include "base/log.h"
#include "admin/services.h"

enum {
    REPORT_MS = 5 * 60 * 1000,
    REST_MS_MIN = 1000,
    REST_FACTOR = 10,
    WAIT_MS = 5000, /* Half of Prometheus's usual time limit. After that the report before is served. */
    POLL_MS = 10,
    TEXT_MAX = 16 * 1024 * 1024
};

struct bucket_metrics {
    json_t *report; /* NULL: the last one failed. */
    int64_t made_at, next_at;
    bool running;
};

static const struct series {
    const char *name, *member, *help;
} all_series[] = {
    {"bucket_bytes", "bytes", "Bytes in a bucket, with old versions and the parts of uploads."},
    {"bucket_objects", "objects", "Current objects in a bucket."},
    {"bucket_quota_bytes", "quota_bytes", "The byte quota of a bucket, if it has one."},
    {"bucket_quota_objects", "quota_objects", "The object quota of a bucket, if it has one."},
    {"bucket_uploads", "uploads", "Unfinished multipart uploads in a bucket."},
    {"bucket_oldest_upload_seconds", "oldest_upload_s", "Age of a bucket's oldest unfinished upload."},
};

int bucket_metrics_allow(struct cloud_plan *plan, const char *range, struct error *err)
{
    int rc = http_proxies_add(&plan->bucket_scrapers, range);

    if (rc == -E_LIMIT)
        return error_set(err, rc, "more than %d bucket-metrics-from ranges", HTTP_PROXIES_MAX);
    if (rc)
        return error_set(err, rc, "bucket-metrics-from '%.100s' is not an IP address or a CIDR block", range);
    return 0;
}

/* Tenants reach this port's address, and must not learn the names of each other's buckets. */
static bool may_scrape(const struct http_proxies *scrapers, const struct http_request *rq)
{
    char client[CONN_ADDRESS_MAX];

    http_client_address(rq, client);
    if (scrapers->count)
        return http_proxies_trust(scrapers, client);
    return strncmp(client, "127.", 4) == 0 || strcmp(client, "::1") == 0;
}

WAITS static void refresh(void *arg)
{
    struct cloud *cloud = arg;
    struct bucket_metrics *latest = cloud->services->bucket_metrics;
    int64_t began = env_now(cloud->env);
    struct error err = {0};
    json_t *report = NULL;

    task_set_flow((struct flow){.flow_class = FLOW_BULK});
    int rc = buckets_report(cloud, began + REPORT_MS * NS_PER_MS, &report, &err);
    if (rc && rc != -ECANCELED)
        log_warn("metrics.buckets", "why=\"%s\"", err.text);
    json_decref(latest->report);
    latest->report = report;
    latest->made_at = env_now(cloud->env);
    latest->next_at = latest->made_at + REST_MS_MIN * NS_PER_MS + REST_FACTOR * (latest->made_at - began);
    latest->running = false;
}

static void add_head(struct text *text, const char *name, const char *help)
{
    const char *parts[] = {"# HELP ringstack_", name, " ", help, "\n# TYPE ringstack_", name, " gauge\n"};

    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
        text_add(text, slice_str(parts[i]));
}

static void add_series(struct text *text, const struct series *series, const json_t *buckets)
{
    add_head(text, series->name, series->help);
    for (size_t i = 0; i < json_array_size(buckets); i++) {
        const json_t *bucket = json_array_get(buckets, i), *value = json_object_get(bucket, series->member);
        if (!value)
            continue;
        text_lit(text, "ringstack_");
        text_add(text, slice_str(series->name));
        metric_add_label(text, "{project", json_text_of(bucket, "project_id"));
        metric_add_label(text, ",bucket", json_text_of(bucket, "name"));
        text_lit(text, "} ");
        text_number(text, (uint64_t)json_integer_value(value));
        text_lit(text, "\n");
    }
}

static void add_gauge(struct text *text, const char *name, const char *help, int64_t value)
{
    add_head(text, name, help);
    text_lit(text, "ringstack_");
    text_add(text, slice_str(name));
    text_lit(text, " ");
    text_number(text, (uint64_t)value);
    text_lit(text, "\n");
}

WAITS static void answer(struct http_request *rq, int status, struct slice body)
{
    http_reply_begin(rq, status);
    http_reply_body(rq, "text/plain; version=0.0.4; charset=utf-8", body);
}

void bucket_metrics_handle(struct cloud *cloud, struct http_request *rq)
{
    struct text text = {.limit = TEXT_MAX};
    int64_t now = env_now(cloud->env);

    rq->service = "metrics";
    if (!cloud->plan->proxy) {
        answer(rq, 404, SLICE("only a proxy node has the metrics of buckets\n"));
        return;
    }
    if (!may_scrape(&cloud->plan->bucket_scrapers, rq)) {
        answer(rq, 403, SLICE("add this address to the setting bucket-metrics-from\n"));
        return;
    }
    if (!cloud->services->bucket_metrics)
        cloud->services->bucket_metrics = cloud_alloc(cloud, sizeof(struct bucket_metrics));
    struct bucket_metrics *latest = cloud->services->bucket_metrics;
    if (!latest) {
        answer(rq, 503, SLICE("no memory\n"));
        return;
    }
    if (!latest->running && now >= latest->next_at && cloud->ready && !cloud->stopping)
        latest->running = env_spawn(cloud->env, "metrics.buckets", refresh, cloud) == 0;
    while (latest->running && env_now(cloud->env) < now + WAIT_MS * NS_PER_MS)
        if (task_sleep(POLL_MS * NS_PER_MS))
            break;
    for (size_t i = 0; i < sizeof all_series / sizeof *all_series; i++)
        add_series(&text, &all_series[i], json_object_get(latest->report, "buckets"));
    add_gauge(&text, "buckets_omitted", "Buckets that are too small to be among these.",
              json_integer_value(json_object_get(latest->report, "omitted")));
    add_gauge(&text, "buckets_age_seconds", "Age of these values.",
              (env_now(cloud->env) - latest->made_at) / NS_PER_S);
    if (latest->report && !text.failed)
        answer(rq, 200, text_slice(&text));
    else
        answer(rq, 503, SLICE("the buckets have not been counted\n"));
    text_done(&text);
}

void bucket_metrics_done(struct cloud *cloud)
{
    if (cloud->services->bucket_metrics)
        json_decref(cloud->services->bucket_metrics->report);
}
