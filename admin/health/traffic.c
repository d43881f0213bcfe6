/* admin/health/traffic.c - see traffic.h. */
#include "admin/health/traffic.h"

#include <math.h>
#include <stdlib.h>
#include <sys/resource.h>

#include "base/counter.h"
#include "admin/node_ask.h"
#include "admin/services.h"

enum { POINTS = 120, COUNTERS_MAX = 4, ASK_MS = 3000 };

static const int64_t steps_s[] = {5, 30, 720}; /* Ten minutes, an hour, a day. */
enum { TIERS = sizeof steps_s / sizeof steps_s[0] };

static const struct {
    const char *name, *counters[COUNTERS_MAX];
} series[] = {
    {"cpu_seconds", {NULL}},
    {"requests", {"http_answers_2xx", "http_answers_3xx", "http_answers_4xx", "http_answers_5xx"}},
    {"server_errors", {"http_answers_5xx"}},
    {"bytes_received", {"http_bytes_received"}},
    {"bytes_sent", {"http_bytes_sent"}},
    {"disk_read_bytes", {"disk_read_bytes"}},
    {"disk_write_bytes", {"disk_write_bytes"}},
    {"repair_bytes", {"mend_bytes"}},
};
enum { SERIES = sizeof series / sizeof series[0], SERIES_CPU = 0 };

/* A point is numbered by its end, in steps since 1970. */
struct point {
    int64_t number;
    double rates[SERIES];
};

struct tier {
    struct point points[POINTS]; /* By number, modulo their count. */
    int64_t last_number, last_ns;
    double last_totals[SERIES];
};

struct traffic {
    struct tier tiers[TIERS];
};

/* --- This node --- */

static void read_totals(double totals[SERIES])
{
    struct rusage usage = {0};

    for (int s = 0; s < SERIES; s++) {
        totals[s] = 0;
        for (int c = 0; c < COUNTERS_MAX && series[s].counters[c]; c++)
            totals[s] += (double)counter_value(series[s].counters[c]);
    }
    getrusage(RUSAGE_SELF, &usage);
    totals[SERIES_CPU] = (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
                         (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6;
}

static void sample(struct env *env, struct tier *tiers)
{
    int64_t wall_s = env_wall(env) / NS_PER_S, now = env_now(env);
    double totals[SERIES];

    read_totals(totals);
    for (int t = 0; t < TIERS; t++) {
        struct tier *tier = &tiers[t];
        int64_t number = wall_s / steps_s[t];

        if (number == tier->last_number)
            continue;
        if (tier->last_number && now > tier->last_ns) {
            struct point *point = &tier->points[number % POINTS];

            point->number = number;
            for (int s = 0; s < SERIES; s++)
                point->rates[s] =
                    (totals[s] - tier->last_totals[s]) * NS_PER_S / (double)(now - tier->last_ns);
        }
        tier->last_number = number;
        tier->last_ns = now;
        memcpy(tier->last_totals, totals, sizeof totals);
    }
}

static int sample_job(void *arg)
{
    struct cloud *cloud = arg;
    const int64_t step_ns = steps_s[0] * NS_PER_S;

    sample(cloud->env, cloud->services->traffic->tiers);
    return (int)((step_ns - env_wall(cloud->env) % step_ns) / NS_PER_MS) + 1;
}

int traffic_start(struct cloud *cloud)
{
    cloud->services->traffic = cloud_alloc(cloud, sizeof(struct traffic));
    if (!cloud->services->traffic)
        return -ENOMEM;
    return cloud_every(cloud, "traffic", sample_job, (int32_t)steps_s[0] * 1000, RUN_AT_ONCE);
}

/* Answers {"points": [[number, rate of each series...]]}. Later versions may only append series. */
int traffic_local(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    json_int_t step_s = json_integer_value(json_object_get(request, "step"));
    json_t *list = json_array();

    for (int t = 0; cloud->services->traffic && t < TIERS; t++) {
        for (int i = 0; steps_s[t] == step_s && i < POINTS; i++) {
            const struct point *point = &cloud->services->traffic->tiers[t].points[i];
            json_t *row = point->number ? json_pack("[I]", (json_int_t)point->number) : NULL;

            for (int s = 0; row && s < SERIES; s++)
                json_array_append_new(row, json_real(point->rates[s]));
            json_array_append_new(list, row);
        }
    }
    *ret_answer = json_pack("{s:o}", "points", list);
    return *ret_answer ? 0 : error_set(err, -ENOMEM, "no memory");
}

/* --- All nodes --- */

struct summing {
    json_t *silent;
    int64_t first; /* Number of the first point. */
    bool known[POINTS];
    double rates[POINTS][SERIES];
};

static void add_points(void *arg, uint32_t node, const json_t *answer)
{
    const json_t *points = json_object_get(answer, "points");
    struct summing *sum = arg;

    (void)node;
    for (size_t i = 0; i < json_array_size(points); i++) {
        const json_t *row = json_array_get(points, i);
        json_int_t number = json_integer_value(json_array_get(row, 0));

        if (number < sum->first || number >= sum->first + POINTS)
            continue;
        sum->known[number - sum->first] = true;
        for (size_t s = 0; s < SERIES; s++)
            sum->rates[number - sum->first][s] += json_number_value(json_array_get(row, s + 1));
    }
}

static json_t *sum_json(const struct summing *sum, int64_t step_s)
{
    json_t *times = json_array(), *all = json_object();

    for (int i = 0; i < POINTS; i++)
        json_array_append_new(times, json_integer((sum->first + i) * step_s));
    for (int s = 0; s < SERIES; s++) {
        json_t *values = json_array();

        for (int i = 0; i < POINTS; i++)
            json_array_append_new(values, sum->known[i] ? json_real(round(sum->rates[i][s] * 1024) / 1024)
                                                        : json_null());
        json_object_set_new(all, series[s].name, values);
    }
    return json_pack("{s:o, s:o, s:O}", "times", times, "series", all, "silent_nodes", sum->silent);
}

static int64_t step_of(const json_t *request)
{
    const char *text = json_string_value(json_object_get(request, "seconds"));
    uint64_t seconds = (uint64_t)steps_s[0] * POINTS;

    if (text && !slice_u64(slice_str(text), &seconds))
        return 0;
    for (int t = 0; t < TIERS; t++)
        if (seconds == (uint64_t)steps_s[t] * POINTS)
            return steps_s[t];
    return 0;
}

int traffic_call(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    int64_t step_s = step_of(request);

    if (!step_s)
        return error_set(err, -E_SYNTAX, "'seconds' is 600, 3600 or 86400");
    struct summing *sum = calloc(1, sizeof *sum);
    if (!sum)
        return error_set(err, -ENOMEM, "no memory");
    json_t *query = json_pack("{s:I}", "step", (json_int_t)step_s);
    /* The last point is a second old at least, so that nodes whose clocks lag a little have it too. */
    sum->first = (env_wall(cloud->env) / NS_PER_S - 1) / step_s - (POINTS - 1);
    sum->silent = node_ask_all(cloud, "traffic", ASK_MS, query, add_points, sum);
    *ret_answer = sum_json(sum, step_s);
    json_decref(query);
    json_decref(sum->silent);
    free(sum);
    return *ret_answer ? 0 : error_set(err, -ENOMEM, "no memory");
}
