/* compute/server/api/hypervisor_api.c - os-hypervisors, and os-hosts of old clients: what machines there are, and what is used of them. */
#include <stdio.h>

#include "base/text.h"
#include "compute/server/host.h"

/* --- One hypervisor. --- */

/* As the command of that name says it: " 10:05:00 up 3 days,  2:07". */
static json_t *uptime_json(struct rest_call *call, const Rs__NovaHost *h)
{
    int64_t s = (rest_now_us(call) - h->booted_at) / 1000000, clock = rest_now_us(call) / 1000000 % 86400;
    char    text[80], days[32] = "";

    if (!host_is_up(call, h))
        return json_null();
    if (s >= 86400)
        snprintf(days, sizeof days, "%lld day%s, ", (long long)(s / 86400), s >= 2 * 86400 ? "s" : "");
    snprintf(text, sizeof text, " %02lld:%02lld:%02lld up %s%2lld:%02lld", (long long)(clock / 3600), (long long)(clock / 60 % 60), (long long)(clock % 60), days,
             (long long)(s / 3600 % 24), (long long)(s / 60 % 60));
    return json_string(text);
}

static json_t *brief_json(struct rest_call *call, const struct mirror_record *record)
{
    const Rs__NovaHost *h = SERVER_HOST_OF(record);

    return json_pack("{s:o, s:s, s:s, s:s}", "id", host_id_json(call, record), "hypervisor_hostname", h->name, "state", host_is_up(call, h) ? "up" : "down",
                     "status", h->disabled ? "disabled" : "enabled");
}

static json_t *numbers_json(const struct rest_call *call, const Rs__NovaHost *h)
{
    struct host_use u;

    host_use(call, h, &u);
    return json_pack("{s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I}", "vcpus", (json_int_t)h->vcpus, "vcpus_used", (json_int_t)u.vcpus, "memory_mb",
                     (json_int_t)h->memory_mb, "memory_mb_used", (json_int_t)u.memory_mb, "free_ram_mb", (json_int_t)(h->memory_mb - u.memory_mb), "local_gb",
                     (json_int_t)h->disk_gb, "local_gb_used", (json_int_t)u.disk_gb, "free_disk_gb", (json_int_t)(h->disk_gb - u.disk_gb),
                     "disk_available_least", (json_int_t)(h->disk_gb - u.disk_gb), "running_vms", (json_int_t)u.running, "current_workload", (json_int_t)u.busy);
}

static json_t *cpu_json(const struct rest_call *call, const Rs__NovaHost *h)
{
    json_t *info = NULL;

    if (call->version < 28)
        return json_string(h->cpu_info);
    if (json_parse(slice_str(h->cpu_info), 65536, &info, NULL) == 0 && json_is_object(info))
        return info;
    json_decref(info);
    return json_object();
}

static json_t *full_json(struct rest_call *call, const struct mirror_record *record)
{
    const Rs__NovaHost *h = SERVER_HOST_OF(record);
    json_t             *json = brief_json(call, record);

    json_object_update_new(json, json_pack("{s:s, s:I, s:s, s:{s:o, s:s, s:s?}}", "hypervisor_type", h->hypervisor_type, "hypervisor_version",
                                           (json_int_t)h->hypervisor_version, "host_ip", h->address, "service", "id", host_id_json(call, record), "host", h->name,
                                           "disabled_reason", h->disabled_reason[0] ? h->disabled_reason : NULL));
    if (call->version < 88) {
        json_object_update_new(json, numbers_json(call, h));
        json_object_set_new(json, "cpu_info", cpu_json(call, h));
    } else {
        json_object_set_new(json, "uptime", uptime_json(call, h));
    }
    return json;
}

/* Until 2.75 there is no list when there are no servers. */
static void add_servers(const struct rest_call *call, const Rs__NovaHost *h, json_t *json)
{
    const struct mirror_record *r = NULL;
    json_t                     *array = json_array();

    while ((r = host_server(call->mirror, h->name, r)) != NULL)
        json_array_append_new(array, json_pack("{s:s, s:s}", "uuid", SERVER_OF(r)->id, "name", SERVER_OF(r)->name));
    if (json_array_size(array) || call->version >= 75)
        json_object_set(json, "servers", array);
    json_decref(array);
}

/* --- Lists. --- */

struct choice {
    struct page  page;
    uint64_t     after;                  /* Hosts come in the order of their revisions. */
    struct slice pattern;
    bool         servers;
};

static int read_query(struct rest_call *call, struct choice *c)
{
    struct slice servers = http_query(call->rq, "with_servers");

    *c = (struct choice) { .after = 0 };
    if (page_read(call, 33, &c->page))
        return call->status;
    if (call->version >= 53) {
        c->pattern = http_query(call->rq, "hypervisor_hostname_pattern");
        if (servers.data && !rest_bool_parse(servers, &c->servers))
            return rest_fail(call, 400, "Invalid input for query parameters with_servers.");
        if (c->pattern.data && (http_query(call->rq, "limit").data || c->page.marker[0]))
            return rest_fail(call, 400, "Paging over hypervisors with the hypervisor_hostname_pattern query parameter is not supported.");
    }
    const struct mirror_record *marker = c->page.marker[0] ? host_by_id(call, c->page.marker) : NULL;
    if (c->page.marker[0] && marker == NULL)
        return rest_fail(call, 400, "marker [%.100s] not found", c->page.marker);
    c->after = marker ? marker->create_revision : 0;
    return 0;
}

/* The host that follows; the mirror has them in no certain order. */
static const struct mirror_record *next_host(const struct mirror *mirror, uint64_t after)
{
    const struct mirror_record *next = NULL;

    for (const struct mirror_record *r = mirror->first[SERVER_HOST]; r; r = r->after)
        if (r->create_revision > after && (next == NULL || r->create_revision < next->create_revision))
            next = r;
    return next;
}

static int answer_hosts(struct rest_call *call, const struct choice *choice, bool detail)
{
    const struct mirror_record *r;
    json_t                     *array = json_array(), *answer = json_pack("{s:o}", "hypervisors", array);
    uint64_t                    last = choice->after;

    while (json_array_size(array) < choice->page.limit && (r = next_host(call->mirror, last)) != NULL) {
        const char *name = SERVER_HOST_OF(r)->name;
        last = r->create_revision;
        if (choice->pattern.size && memmem(name, strlen(name), choice->pattern.data, choice->pattern.size) == NULL)
            continue;
        json_t *json = detail ? full_json(call, r) : brief_json(call, r);
        if (choice->servers)
            add_servers(call, SERVER_HOST_OF(r), json);
        json_array_append_new(array, json);
    }
    if (choice->pattern.data && json_array_size(array) == 0) {
        json_decref(answer);
        return rest_fail(call, 404, "No hypervisor matching '%.*s' could be found.", (int)(choice->pattern.size < 100 ? choice->pattern.size : 100),
                         choice->pattern.size ? (const char *)choice->pattern.data : "");
    }
    const json_t *id = json_object_get(json_array_get(array, json_array_size(array) - 1), "id");
    const char   *marker = json_is_string(id) ? json_string_value(id) : rest_str(call, arena_printf(call->arena, "%lld", (long long)json_integer_value(id)));
    if (json_array_size(array))
        page_link(call, &choice->page, answer, "hypervisors", detail ? "os-hypervisors/detail" : "os-hypervisors", json_array_size(array), marker);
    return rest_answer(call, answer);
}

static int list(struct rest_call *call, bool detail)
{
    struct choice choice;
    return read_query(call, &choice) ? call->status : answer_hosts(call, &choice, detail);
}

static int hypervisor_list(struct rest_call *call) { return list(call, false); }
static int hypervisor_detail(struct rest_call *call) { return list(call, true); }

/* Until 2.53 the pattern is in the path. */
static int hypervisor_search(struct rest_call *call)
{
    struct choice choice = { .page = { SIZE_MAX, "" }, .pattern = slice_str(call->param[0]), .servers = strstr(call->route->path, "/servers") != NULL };
    return answer_hosts(call, &choice, false);
}

static const struct mirror_record *named(struct rest_call *call)
{
    const struct mirror_record *record = host_by_id(call, call->param[0]);

    if (call->version >= 53 && !uuid_parse(slice_str(call->param[0]), NULL))
        rest_fail(call, 400, "Invalid uuid %.100s", call->param[0]);
    else if (record == NULL)
        rest_fail(call, 404, "Hypervisor with ID '%.100s' could not be found.", call->param[0]);
    return record;
}

static int hypervisor_show(struct rest_call *call)
{
    const struct mirror_record *record = named(call);
    struct choice               choice;

    if (record == NULL || read_query(call, &choice))
        return call->status;
    json_t *json = full_json(call, record);
    if (choice.servers)
        add_servers(call, SERVER_HOST_OF(record), json);
    return rest_answer_one(call, "hypervisor", json);
}

static int hypervisor_uptime(struct rest_call *call)
{
    const struct mirror_record *record = named(call);

    if (record == NULL)
        return call->status;
    if (!host_is_up(call, SERVER_HOST_OF(record)))
        return rest_fail(call, 400, "Compute service of %s is unavailable at this time.", SERVER_HOST_OF(record)->name);
    json_t *json = brief_json(call, record);
    json_object_set_new(json, "uptime", uptime_json(call, SERVER_HOST_OF(record)));
    return rest_answer_one(call, "hypervisor", json);
}

/* The sums of those that take servers. */
static int hypervisor_statistics(struct rest_call *call)
{
    Rs__NovaHost nothing = RS__NOVA_HOST__INIT;
    json_t      *sum = numbers_json(call, &nothing), *value;
    json_int_t   count = 0;
    const char  *name;

    for (const struct mirror_record *r = call->mirror->first[SERVER_HOST]; r; r = r->after) {
        if (SERVER_HOST_OF(r)->disabled)
            continue;
        json_t *one = numbers_json(call, SERVER_HOST_OF(r));
        json_object_foreach (sum, name, value)
            json_integer_set(value, json_integer_value(value) + json_integer_value(json_object_get(one, name)));
        json_decref(one);
        count++;
    }
    json_object_set_new(sum, "count", json_integer(count));
    return rest_answer_one(call, "hypervisor_statistics", sum);
}

/* --- os-hosts, until 2.42. --- */

static int host_list(struct rest_call *call)
{
    struct slice zone = http_query(call->rq, "zone");
    json_t      *array = json_array();

    if (zone.size == 0 || slice_equal(zone, SLICE(INTERNAL_ZONE)))
        json_array_append_new(array, json_pack("{s:s, s:s, s:s}", "host_name", SCHEDULER_HOST, "service", "scheduler", "zone", INTERNAL_ZONE));
    for (const struct mirror_record *r = call->mirror->first[SERVER_HOST]; r; r = r->after)
        if (!SERVER_HOST_OF(r)->disabled && (zone.size == 0 || slice_equal(zone, slice_str(SERVER_HOST_OF(r)->zone))))
            json_array_append_new(array, json_pack("{s:s, s:s, s:s}", "host_name", SERVER_HOST_OF(r)->name, "service", "compute", "zone", SERVER_HOST_OF(r)->zone));
    return rest_answer_one(call, "hosts", array);
}

static const struct mirror_record *named_host(struct rest_call *call)
{
    const struct mirror_record *record = strchr(call->param[0], '/') ? NULL : mirror_get(call->mirror, SERVER_HOST, call->param[0]);

    if (record == NULL)
        rest_fail(call, 404, "Compute host %.255s could not be found.", call->param[0]);
    return record;
}

static json_t *row(const char *host, const char *project, int64_t cpu, int64_t memory_mb, int64_t disk_gb)
{
    return json_pack("{s:{s:s, s:s, s:I, s:I, s:I}}", "resource", "host", host, "project", project, "cpu", (json_int_t)cpu, "memory_mb", (json_int_t)memory_mb,
                     "disk_gb", (json_int_t)disk_gb);
}

static void add_to(json_t *object, const char *name, int64_t more)
{
    json_t *value = json_object_get(object, name);
    json_integer_set(value, json_integer_value(value) + more);
}

static int host_show(struct rest_call *call)
{
    const struct mirror_record *record = named_host(call), *r = NULL;
    json_t                     *array, *projects, *one;
    struct host_use             use;
    const char                 *project;

    if (record == NULL)
        return call->status;
    const Rs__NovaHost *h = SERVER_HOST_OF(record);
    host_use(call, h, &use);
    array = json_array();
    projects = json_object();
    json_array_append_new(array, row(h->name, "(total)", h->vcpus, h->memory_mb, h->disk_gb));
    json_array_append_new(array, row(h->name, "(used_now)", use.vcpus, use.memory_mb, use.disk_gb));
    json_object_set_new(projects, "(used_max)", row(h->name, "(used_max)", 0, 0, 0));
    while ((r = host_server(call->mirror, h->name, r)) != NULL) {
        const Rs__NovaServer     *s = SERVER_OF(r);
        const Rs__NovaFlavorCopy *f = s->flavor;
        if (json_object_get(projects, s->project_id) == NULL)
            json_object_set_new(projects, s->project_id, row(h->name, s->project_id, 0, 0, 0));
        const char *both[] = { "(used_max)", s->project_id };
        for (int i = 0; f && i < 2; i++) {
            one = json_object_get(json_object_get(projects, both[i]), "resource");
            add_to(one, "cpu", f->vcpus);
            add_to(one, "memory_mb", f->ram);
            add_to(one, "disk_gb", f->disk + f->ephemeral);
        }
    }
    json_object_foreach (projects, project, one)
        json_array_append(array, one);
    json_decref(projects);
    return rest_answer_one(call, "host", array);
}

static const struct rest_field put_fields[] = {
    { .name = "status", REST_TEXT, 0, .words = "enable disable Enable Disable ENABLE DISABLE" },
    { .name = "maintenance_mode", REST_TEXT, 0, .words = "enable disable Enable Disable ENABLE DISABLE" },
};
static const struct rest_object put_body = { REST_TABLE(put_fields) };

static int host_put(struct rest_call *call)
{
    const char                 *status = rest_text(call, "status");
    const struct mirror_record *record = named_host(call);

    if (record == NULL)
        return call->status;
    if (rest_has(call, "maintenance_mode"))
        return rest_fail(call, 501, "Unable to set the maintenance mode of a host: disable it, and migrate its servers.");
    if (status[0] == '\0')
        return rest_fail(call, 400, "Invalid input for field/attribute body. It must have a status.");
    Rs__NovaHost *h = host_change(call, record);
    if (h == NULL)
        return call->status;
    h->disabled = status[0] == 'd' || status[0] == 'D';
    h->disabled_reason = "";
    txn_replace(call->txn, record, &h->base);
    return rest_answer(call, json_pack("{s:s, s:s}", "host", h->name, "status", h->disabled ? "disabled" : "enabled"));
}

static int host_power(struct rest_call *call)
{
    return named_host(call) ? rest_fail(call, 501, "This cloud does not switch the power of its hosts.") : call->status;
}

#define HV "os_compute_api:os-hypervisors:"
#define HOST "os_compute_api:os-hosts:"
static const struct rest_route routes[] = {
    { HV "list", "GET", "/os-hypervisors", POLICY_ADMIN, hypervisor_list, .status = 200 },
    { HV "list-detail", "GET", "/os-hypervisors/detail", POLICY_ADMIN, hypervisor_detail, .status = 200 },
    { HV "statistics", "GET", "/os-hypervisors/statistics", POLICY_ADMIN, hypervisor_statistics, .status = 200, .until = 87 },
    { HV "show", "GET", "/os-hypervisors/{id}", POLICY_ADMIN, hypervisor_show, .status = 200 },
    { HV "uptime", "GET", "/os-hypervisors/{id}/uptime", POLICY_ADMIN, hypervisor_uptime, .status = 200, .until = 87 },
    { HV "search", "GET", "/os-hypervisors/{pattern}/search", POLICY_ADMIN, hypervisor_search, .status = 200, .until = 52 },
    { HV "servers", "GET", "/os-hypervisors/{pattern}/servers", POLICY_ADMIN, hypervisor_search, .status = 200, .until = 52 },
    { HOST "list", "GET", "/os-hosts", POLICY_ADMIN, host_list, .status = 200, .until = 42 },
    { HOST "show", "GET", "/os-hosts/{name}", POLICY_ADMIN, host_show, .status = 200, .until = 42 },
    { HOST "update", "PUT", "/os-hosts/{name}", POLICY_ADMIN, host_put, .status = 200, .body = &put_body, .until = 42 },
    { HOST "start", "GET", "/os-hosts/{name}/startup", POLICY_ADMIN, host_power, .status = 200, .until = 42 },
    { HOST "shutdown", "GET", "/os-hosts/{name}/shutdown", POLICY_ADMIN, host_power, .status = 200, .until = 42 },
    { HOST "reboot", "GET", "/os-hosts/{name}/reboot", POLICY_ADMIN, host_power, .status = 200, .until = 42 },
};
const struct rest_routes nova_hypervisor_routes = { routes, REST_COUNT(routes) };
