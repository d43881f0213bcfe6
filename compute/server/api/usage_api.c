/* compute/server/api/usage_api.c - os-simple-tenant-usage: how long projects had servers, counted from the records of those that are there and of those
 * that are gone; and os-instance_usage_audit_log, which says that nobody writes one. */
#include <stdlib.h>

#include "base/text.h"
#include "compute/server/private.h"

#define US INT64_C(1000000)

struct period {
    int64_t     from, to, now;           /* Unix microseconds. */
    const char *project;                 /* NULL: all. */
    bool        detailed;
    struct page page;
};

/* --- Which servers. --- */

static bool was_there(const struct period *p, const Rs__NovaServer *s)
{
    return s->launched_at && s->launched_at < p->to && (s->deleted_at == 0 || s->deleted_at > p->from) &&
           (p->project == NULL || strcmp(s->project_id, p->project) == 0);
}

static int by_id(const void *a, const void *b)
{
    return strcmp((*(const Rs__NovaServer *const *)a)->id, (*(const Rs__NovaServer *const *)b)->id);
}

/* All that were there in the period, by id; the caller frees them. -ENOMEM. */
static int collect(struct rest_call *call, const struct period *p, const Rs__NovaServer ***ret, size_t *ret_count)
{
    static const int       kinds[] = { SERVER, GONE };
    const Rs__NovaServer **found = NULL;
    size_t                 count = 0, capacity = 0;

    for (int i = 0; i < 2; i++)
        for (const struct mirror_record *r = call->mirror->first[kinds[i]]; r; r = r->after) {
            if (!was_there(p, SERVER_OF(r)))
                continue;
            if (count == capacity) {
                capacity = capacity ? capacity * 2 : 64;
                void *more = reallocarray(found, capacity, sizeof *found);
                if (more == NULL) {
                    free(found);
                    return -ENOMEM;
                }
                found = more;
            }
            found[count++] = SERVER_OF(r);
        }
    if (count)
        qsort(found, count, sizeof *found, by_id);
    *ret = found;
    *ret_count = count;
    return 0;
}

/* --- What they used. --- */

static void add(json_t *sums, const char *name, double more)
{
    json_object_set_new(sums, name, json_real(json_number_value(json_object_get(sums, name)) + more));
}

static json_t *server_json(const struct period *p, const Rs__NovaServer *s, double hours)
{
    const Rs__NovaFlavorCopy *f = s->flavor;
    int64_t                   end = s->deleted_at ? s->deleted_at : p->now;

    return json_pack("{s:f, s:s, s:s, s:s, s:s, s:I, s:I, s:I, s:o, s:o, s:s, s:I}", "hours", hours, "flavor", f ? f->name : "", "instance_id", s->id, "name", s->name,
                     "tenant_id", s->project_id, "memory_mb", (json_int_t)(f ? f->ram : 0), "local_gb", (json_int_t)(f ? f->disk + f->ephemeral : 0), "vcpus",
                     (json_int_t)(f ? f->vcpus : 0), "started_at", rest_time(s->launched_at), "ended_at", rest_time(s->deleted_at), "state",
                     s->deleted_at ? "terminated" : s->vm_state, "uptime", (json_int_t)((end - s->launched_at) / US));
}

static void add_server(const struct period *p, json_t *projects, const Rs__NovaServer *s)
{
    const Rs__NovaFlavorCopy *f = s->flavor;
    int64_t                   from = s->launched_at > p->from ? s->launched_at : p->from, to = s->deleted_at && s->deleted_at < p->to ? s->deleted_at : p->to;
    double                    hours = (double)(to - from) / (double)US / 3600;
    json_t                   *sums = json_object_get(projects, s->project_id);

    if (sums == NULL) {
        sums = json_pack("{s:s, s:o, s:o}", "tenant_id", s->project_id, "start", rest_time(p->from), "stop", rest_time(p->to));
        json_object_set_new(projects, s->project_id, sums);
        if (p->detailed)
            json_object_set_new(sums, "server_usages", json_array());
    }
    add(sums, "total_hours", hours);
    add(sums, "total_vcpus_usage", f ? hours * (double)f->vcpus : 0);
    add(sums, "total_memory_mb_usage", f ? hours * (double)f->ram : 0);
    add(sums, "total_local_gb_usage", f ? hours * (double)(f->disk + f->ephemeral) : 0);
    if (p->detailed)
        json_array_append_new(json_object_get(sums, "server_usages"), server_json(p, s, hours));
}

/* --- The calls. --- */

static int read_time(struct rest_call *call, const char *name, int64_t *ret)
{
    struct slice text = http_query(call->rq, name);
    uint64_t     us;

    if (text.size == 0)
        return 0;
    char *copy = rest_str(call, arena_str(call->arena, text)), *blank = strchr(copy, ' ');
    if (blank)
        *blank = 'T';   /* "2026-01-31 12:00:00.0" */
    if (!time_parse(slice_str(copy), &us))
        return rest_fail(call, 400, "Datetime is in invalid format");
    *ret = (int64_t)us;
    return 0;
}

static int read_period(struct rest_call *call, struct period *p)
{
    *p = (struct period) { .now = rest_now_us(call), .detailed = slice_equal(http_query(call->rq, "detailed"), SLICE("1")) };
    p->from = p->to = p->now;
    if (read_time(call, "start", &p->from) || read_time(call, "end", &p->to) || page_read(call, 40, &p->page))
        return call->status;
    if (p->from > p->to || (p->from == p->to && http_query(call->rq, "start").size))
        return rest_fail(call, 400, "Invalid start time. The start time cannot occur after the end time.");
    if (p->to > p->now)
        p->to = p->now;
    return 0;
}

/* By project; the links of the page go into 'answer' once it is there. NULL: the call failed. */
static json_t *count_all(struct rest_call *call, const struct period *p, const char **ret_last, size_t *ret_shown)
{
    const Rs__NovaServer **servers = NULL;
    size_t                 count = 0, from = 0, i;
    json_t                *projects = json_object();

    if (collect(call, p, &servers, &count)) {
        json_decref(projects);
        rest_no_memory(call);
        return NULL;
    }
    while (p->page.marker[0] && from < count && strcmp(servers[from]->id, p->page.marker) <= 0)
        from++;
    for (i = from; i < count && i - from < p->page.limit; i++)
        add_server(p, projects, servers[i]);
    *ret_shown = i - from;
    *ret_last = *ret_shown ? servers[i - 1]->id : "";
    free(servers);
    return projects;
}

static int usage_list(struct rest_call *call)
{
    const char   *last, *name;
    size_t        shown;
    struct period p;
    json_t       *projects = read_period(call, &p) ? NULL : count_all(call, &p, &last, &shown), *one;

    if (projects == NULL)
        return call->status;
    json_t *array = json_array(), *answer = json_pack("{s:o}", "tenant_usages", array);
    json_object_foreach (projects, name, one)
        json_array_append(array, one);
    json_decref(projects);
    page_link(call, &p.page, answer, "tenant_usages", "os-simple-tenant-usage", shown, last);
    return rest_answer(call, answer);
}

static int usage_show(struct rest_call *call)
{
    const char   *last;
    size_t        shown;
    struct period p;

    if (!call->admin && strcmp(call->param[0], call->project) != 0)
        return rest_fail(call, 403, "Policy doesn't allow %s to be performed.", call->route->name);
    if (read_period(call, &p))
        return call->status;
    p.project = call->param[0];
    p.detailed = true;
    json_t *projects = count_all(call, &p, &last, &shown), *one = json_object_get(projects, p.project);
    if (projects == NULL)
        return call->status;
    json_t *answer = json_pack("{s:O}", "tenant_usage", one ? one : projects);   /* Without servers it is empty. */
    json_decref(projects);
    page_link(call, &p.page, answer, "tenant_usage", rest_str(call, arena_printf(call->arena, "os-simple-tenant-usage/%s", p.project)), shown, last);
    return rest_answer(call, answer);
}

/* --- Audits: Nova's hosts may write one a month, and do not unless they are told to. Here none can. --- */

static int audit(struct rest_call *call, const char *member, int64_t before_us)
{
    char       begin[TIME_ISO_MAX], end[TIME_ISO_MAX];
    int64_t    day = 24 * 3600 * US, today = before_us / day * day;
    json_t    *hosts = json_array();
    json_int_t count;

    for (const struct mirror_record *r = call->mirror->first[SERVER_HOST]; r; r = r->after)
        json_array_append_new(hosts, json_string(SERVER_HOST_OF(r)->name));
    count = (json_int_t)json_array_size(hosts);
    time_iso((uint64_t)(today - day), begin);
    time_iso((uint64_t)today, end);
    begin[10] = end[10] = ' ';
    return rest_answer_one(call, member, json_pack("{s:s%, s:s%, s:I, s:i, s:i, s:I, s:o, s:i, s:i, s:s, s:{}}", "period_beginning", begin, (size_t)19, "period_ending", end,
                                                   (size_t)19, "num_hosts", count, "num_hosts_done", 0, "num_hosts_running", 0, "num_hosts_not_run", count,
                                                   "hosts_not_run", hosts, "total_instances", 0, "total_errors", 0, "overall_status",
                                                   rest_str(call, arena_printf(call->arena, count ? "0 of %lld hosts done. 0 errors." : "ALL hosts done. 0 errors.",
                                                                               (long long)count)), "log"));
}

static int audit_list(struct rest_call *call) { return audit(call, "instance_usage_audit_logs", rest_now_us(call)); }

static int audit_show(struct rest_call *call)
{
    char    *text = rest_str(call, call->param[0]);
    uint64_t us;

    if (strlen(text) > 10 && text[10] == ' ')
        text[10] = 'T';
    if (strlen(text) < 19 || !time_parse(slice_str(text), &us))
        return rest_fail(call, 400, "Invalid timestamp for date %.100s", call->param[0]);
    return audit(call, "instance_usage_audit_log", (int64_t)us);
}

#define NAME "os_compute_api:os-simple-tenant-usage:"
#define AUDIT "os_compute_api:os-instance-usage-audit-log:"
static const struct rest_route routes[] = {
    { NAME "list", "GET", "/os-simple-tenant-usage", POLICY_ADMIN, usage_list, .status = 200 },
    { NAME "show", "GET", "/os-simple-tenant-usage/{project}", POLICY_READER, usage_show, .status = 200 },
    { AUDIT "list", "GET", "/os-instance_usage_audit_log", POLICY_ADMIN, audit_list, .status = 200 },
    { AUDIT "show", "GET", "/os-instance_usage_audit_log/{before}", POLICY_ADMIN, audit_show, .status = 200 },
};
const struct rest_routes nova_usage_routes = { routes, REST_COUNT(routes) };
