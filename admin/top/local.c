/* admin/top/local.c - reads the counts of this node's loops, for a report and for Prometheus. */
#include <inttypes.h>
#include <stdlib.h>

#include "admin/top/sample.h"
#include "admin/top/top.h"
#include "base/printable.h"
#include "base/progress.h"
#include "cluster/cloud_private.h"

enum { METRIC_BUCKET_STEP = 2 * FLOW_WAIT_STEPS, LINE_BYTES_MAX = 256 };

static int read_window(struct cloud_loop *loop, void *arg)
{
    struct top_sample *sample = arg;

    if (!loop->env->usage)
        return -ENOSYS;
    flow_usage_read_window(loop->env, sample->classes, top_sample_add_user, sample);
    return 0;
}

/* A name is on the loop that served the request, which need not be the loop that counted. */
static int read_names(struct cloud_loop *loop, void *arg)
{
    struct top_sample *sample = arg;
    const char *project_id, *name;
    char text[TOP_KEY_TEXT_MAX];

    for (enum top_list list = 0; list < TOP_JOBS; list++) {
        for (size_t i = 0; i < sample->lists[list].count; i++) {
            uint64_t key = sample->lists[list].at[i].key;
            if (flow_usage_find_name(loop->env, key, &project_id, &name) &&
                !json_object_get(sample->names, top_key_text(key, text)))
                json_object_set_new(sample->names, text, json_pack("[s, s]", project_id, name));
        }
    }
    return 0;
}

static json_t *encode_move(uint32_t node, struct stalled_job *job)
{
    const struct job_detail *detail = &job->detail;

    printable_copy(job->error, sizeof job->error, slice_str(job->error));
    return json_pack("{s:s, s:s, s:s, s:s, s:I, s:I, s:I, s:s}", "action", detail->action, "account",
                     detail->account, "container", detail->container, "subject", job->subject, "node",
                     (json_int_t)node, "rows_copied", (json_int_t)detail->rows_done, "rows_expected",
                     (json_int_t)detail->rows_expected, "error", job->error);
}

static int read_moves(struct cloud *cloud, struct top_sample *sample)
{
    struct stalled_job *jobs = calloc(TOP_SAMPLE_MOVES_MAX, sizeof *jobs);

    if (!jobs)
        return -ENOMEM;
    uint32_t count = progress_list_described(cloud->env, jobs, TOP_SAMPLE_MOVES_MAX);
    for (uint32_t i = 0; i < count; i++)
        sample->failed |=
            json_array_append_new(sample->sharding, encode_move(cloud->plan->node_id, &jobs[i])) != 0;
    free(jobs);
    return 0;
}

int top_call_sample(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct top_sample *sample = top_sample_new();
    int rc = sample ? cloud_on_loops(cloud, read_window, sample) : -ENOMEM;

    (void)request;
    if (rc == 0)
        rc = read_moves(cloud, sample);
    if (rc == 0) {
        top_sample_rank(sample, TOP_SAMPLE_ROWS_MAX);
        (void)cloud_on_loops(cloud, read_names, sample);
        *ret_answer = top_sample_encode(sample);
        rc = *ret_answer ? 0 : -ENOMEM;
    }
    top_sample_free(sample);
    return rc ? error_set(err, rc, "cannot read the counts: %s", error_text(rc)) : 0;
}

/* --- Metrics. --- */

static int read_totals(struct cloud_loop *loop, void *classes)
{
    flow_usage_read_totals(loop->env, classes);
    return 0;
}

__attribute__((format(printf, 2, 3))) static void write_line(struct text *text, const char *format, ...)
{
    char line[LINE_BYTES_MAX];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    text_add(text, slice_str(line));
    text_lit(text, "\n");
}

static void write_counters(struct text *text, const char *name, enum flow_class flow_class,
                           const uint64_t values[FLOW_RESOURCES])
{
    static const char *const resources[FLOW_RESOURCES] = {"drive_read", "drive_write", "link"};

    for (uint32_t i = 0; i < FLOW_RESOURCES; i++)
        write_line(text, "%s{class=\"%s\",resource=\"%s\"} %" PRIu64, name, flow_class_name(flow_class),
                   resources[i], values[i]);
}

static void write_histogram(struct text *text, enum flow_class flow_class, const char *queue,
                            const struct flow_waits *waits)
{
    char labels[64];
    uint64_t count = 0;

    snprintf(labels, sizeof labels, "class=\"%s\",queue=\"%s\"", flow_class_name(flow_class), queue);
    for (uint32_t i = 0; i < FLOW_WAIT_BUCKETS; i++) {
        count += waits->buckets[i];
        if (i % METRIC_BUCKET_STEP == FLOW_WAIT_STEPS - 1)
            write_line(text, "ringstack_class_wait_seconds_bucket{%s,le=\"%.6f\"} %" PRIu64, labels,
                       (double)flow_wait_limit_us(i) / 1e6, count);
    }
    write_line(text, "ringstack_class_wait_seconds_bucket{%s,le=\"+Inf\"} %" PRIu64, labels, count);
    write_line(text, "ringstack_class_wait_seconds_sum{%s} %.6f", labels, (double)waits->sum_ns / 1e9);
    write_line(text, "ringstack_class_wait_seconds_count{%s} %" PRIu64, labels, count);
}

void top_write_metrics(struct cloud *cloud, struct text *text)
{
    struct flow_class_usage classes[FLOW_CLASSES] = {0};

    (void)cloud_on_loops(cloud, read_totals, classes);
    text_lit(text,
             "# HELP ringstack_class_bytes_total Bytes that a class read, wrote, or sent to other nodes.\n"
             "# TYPE ringstack_class_bytes_total counter\n");
    for (enum flow_class c = 0; c < FLOW_CLASSES; c++)
        write_counters(text, "ringstack_class_bytes_total", c, classes[c].counts.bytes);
    text_lit(text, "# HELP ringstack_class_operations_total Drive operations and messages of a class.\n"
                   "# TYPE ringstack_class_operations_total counter\n");
    for (enum flow_class c = 0; c < FLOW_CLASSES; c++)
        write_counters(text, "ringstack_class_operations_total", c, classes[c].counts.operations);
    text_lit(text, "# HELP ringstack_class_wait_seconds Time in the queue of a drive or a link.\n"
                   "# TYPE ringstack_class_wait_seconds histogram\n");
    for (enum flow_class c = 0; c < FLOW_CLASSES; c++) {
        write_histogram(text, c, "drive", &classes[c].waits[FLOW_AT_DRIVES]);
        write_histogram(text, c, "link", &classes[c].waits[FLOW_AT_LINKS]);
    }
}
