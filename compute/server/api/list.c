/* compute/server/api/list.c - GET /servers and /servers/detail: Nova's filters, of which each has its own way. */
#include "compute/server/server.h"

#include <stdlib.h>
#include <strings.h>

#include "base/regex.h"
#include "base/text.h"
#include "proxy/rest/scan.h"

enum how { LIKE /* A regular expression. */, EXACT, FLAG, NUMBER, STATUS, FLAVOR_ID, ADDRESS };
struct filter {
    const char *name;
    enum how    how;
    const char *field;       /* Of the record. */
    uint16_t    since;       /* For everybody since this microversion; 0: only for admins. */
};
static const struct filter filters[] = {
    { "name", LIKE, "name", 1 }, { "display_name", LIKE, "name", 0 }, { "status", STATUS, NULL, 1 }, { "image", EXACT, "image_id", 1 },
    { "image_ref", EXACT, "image_id", 0 }, { "flavor", FLAVOR_ID, NULL, 1 }, { "reservation_id", EXACT, "reservation_id", 1 },
    { "ip", ADDRESS, "4", 1 }, { "ip6", ADDRESS, "6", 5 }, { "locked", FLAG, "locked", 73 }, { "availability_zone", LIKE, "zone", 83 },
    { "config_drive", FLAG, "config_drive", 83 }, { "key_name", LIKE, "key_name", 83 }, { "power_state", NUMBER, "power_state", 83 },
    { "task_state", EXACT, "task_state", 83 }, { "vm_state", EXACT, "vm_state", 83 }, { "user_id", EXACT, "user_id", 83 },
    { "hostname", LIKE, "hostname", 90 }, { "host", EXACT, "host", 0 }, { "node", LIKE, "host", 0 }, { "uuid", EXACT, "id", 0 },
    { "description", LIKE, "description", 0 }, { "display_description", LIKE, "description", 0 }, { "locked_by", EXACT, "locked_by", 0 },
    { "access_ip_v4", LIKE, "access_ip_v4", 0 }, { "access_ip_v6", LIKE, "access_ip_v6", 0 }, { "launch_index", EXACT, "launch_index", 0 },
    { "project_id", EXACT, "project_id", 0 }, { "tenant_id", EXACT, "project_id", 0 },
};
/* All parameters that are looked at here; the others are the spine's. */
#define KNOWN                                                                                                                                            \
    "name display_name status image image_ref flavor reservation_id ip ip6 locked availability_zone config_drive key_name power_state task_state vm_state "  \
    "user_id hostname host node uuid description display_description locked_by access_ip_v4 access_ip_v6 launch_index project_id tenant_id tags "            \
    "tags-any not-tags not-tags-any changes-since changes-before deleted soft_deleted kernel_id ramdisk_id launched_at terminated_at root_device_name "      \
    "auto_disk_config progress created_at"

static const struct rest_field sort_fields[] = {
    { .name = "created_at", REST_TIME, REST_SORT }, { .name = "updated_at", REST_TIME, REST_SORT }, { .name = "launched_at", REST_TIME, REST_SORT },
    { .name = "display_name", REST_TEXT, REST_SORT, .at = "name" }, { .name = "display_description", REST_TEXT, REST_SORT, .at = "description" },
    { .name = "uuid", REST_TEXT, REST_SORT, .at = "id" }, { .name = "vm_state", REST_TEXT, REST_SORT }, { .name = "task_state", REST_TEXT, REST_SORT },
    { .name = "power_state", REST_NUMBER, REST_SORT }, { .name = "hostname", REST_TEXT, REST_SORT }, { .name = "image_ref", REST_TEXT, REST_SORT, .at = "image_id" },
    { .name = "key_name", REST_TEXT, REST_SORT }, { .name = "user_id", REST_TEXT, REST_SORT }, { .name = "project_id", REST_TEXT, REST_SORT },
    { .name = "availability_zone", REST_TEXT, REST_SORT, .at = "zone" }, { .name = "host", REST_TEXT, REST_SORT }, { .name = "node", REST_TEXT, REST_SORT, .at = "host" },
    { .name = "access_ip_v4", REST_TEXT, REST_SORT }, { .name = "access_ip_v6", REST_TEXT, REST_SORT }, { .name = "locked_by", REST_TEXT, REST_SORT },
    { .name = "config_drive", REST_BOOL, REST_SORT }, { .name = "launch_index", REST_TEXT, REST_SORT }, { .name = "locked", REST_BOOL, REST_SORT, .since = 73 },
    { .name = "terminated_at", REST_TIME, REST_SORT, .at = "deleted_at" },
};

enum { FILTERS_MAX = 32 };
struct asked {
    struct { const struct filter *filter; struct slice text; struct regex *pattern; bool yes; } one[FILTERS_MAX];
    uint32_t count;
    int64_t  since, before;  /* Changes; 0: whenever. */
    bool     gone, all;      /* Only deleted ones; those, too. */
};

/* --- Reading the query. --- */

static const struct filter *filter_of(const struct rest_call *call, struct slice name)
{
    for (size_t i = 0; i < sizeof filters / sizeof filters[0]; i++)
        if (slice_equal(slice_str(filters[i].name), name))
            return call->admin || (filters[i].since && call->version >= filters[i].since) ? &filters[i] : NULL;
    return NULL;
}

static int add(struct rest_call *call, struct asked *a, const struct filter *filter, struct slice text)
{
    struct regex *pattern = NULL;

    if (a->count == FILTERS_MAX)
        return rest_fail(call, 400, "There are more than %d filters.", FILTERS_MAX);
    if (filter->how == LIKE || filter->how == ADDRESS) {
        pattern = regex_compile(call->arena, text);
        if (pattern == NULL)
            return rest_fail(call, 400, "Invalid input for query parameters %s. Value: %.*s. It is not a 'regex'", filter->name,
                             (int)(text.size < 100 ? text.size : 100), text.size ? (const char *)text.data : "");
    }
    a->one[a->count].filter = filter;
    a->one[a->count].text = text;
    a->one[a->count].pattern = pattern;
    if (filter->how == FLAG && !rest_bool_parse(text, &a->one[a->count].yes))
        return rest_fail(call, 400, "Invalid query parameter %s. It is no boolean.", filter->name);
    a->count++;
    return 0;
}

int nova_query_time(struct rest_call *call, const char *name, int64_t *ret)
{
    struct slice text = http_query(call->rq, name);
    uint64_t     us;

    if (text.data == NULL)
        return 0;
    if (!time_parse(text, &us))
        return rest_fail(call, 400, "Invalid input for query parameters %s. It is not a 'date-time'", name);
    *ret = (int64_t)us;
    return 0;
}

/* Only admins see those of others, and those that were deleted without a question about changes. */
static int read_scope(struct rest_call *call, struct asked *a, bool *ret_all_projects)
{
    struct slice all = http_query(call->rq, "all_tenants"), status = http_query(call->rq, "status");
    bool         detail = strstr(call->route->path, "detail") != NULL;

    *ret_all_projects = all.data != NULL;
    if (all.size && !rest_bool_parse(all, ret_all_projects))
        return rest_fail(call, 400, "Invalid value for all_tenants.");
    const char *action = detail ? "os_compute_api:servers:detail:get_all_tenants" : "os_compute_api:servers:index:get_all_tenants";
    if (*ret_all_projects && !(call->admin && rest_privileged(call, action)))
        return rest_fail(call, 403, "Policy doesn't allow %s to be performed.", action);
    if (nova_query_time(call, "changes-since", &a->since) || (call->version >= 66 && nova_query_time(call, "changes-before", &a->before)))
        return call->status;
    if (a->before && a->before < a->since)
        return rest_fail(call, 400, "The value of changes-since must be less than or equal to changes-before.");
    a->all = a->since || a->before;
    if (call->admin)
        rest_bool_parse(http_query(call->rq, "deleted"), &a->gone);
    if (status.size == 7 && strncasecmp((const char *)status.data, "deleted", 7) == 0) {
        a->gone = true;
        if (!call->admin)
            return rest_fail(call, 403, "Only administrators may list deleted instances");
    }
    return 0;
}

static int read_query(struct rest_call *call, struct asked *a, bool *ret_none)
{
    bool all_projects, status = false, known = false;

    if (read_scope(call, a, &all_projects))
        return call->status;
    for (uint32_t i = 0; i < call->rq->query_count; i++) {
        const struct http_query *q = &call->rq->query[i];
        const struct filter     *f = filter_of(call, q->name);
        if (f == NULL || (f->field && strcmp(f->field, "project_id") == 0 && !all_projects))
            continue;
        if (f->how == STATUS) {
            status = true;
            known |= server_status_exists(rest_str(call, arena_str(call->arena, q->value)));
        }
        if (add(call, a, f, q->value))
            return call->status;
    }
    *ret_none = status && !known;
    return *ret_none && call->version >= 38 ? rest_fail(call, 400, "Invalid status value") : 0;
}

/* --- Choosing. --- */

static bool has_address(struct rest_call *call, const Rs__NovaServer *s, int version, struct regex *pattern)
{
    struct neutron_nic nic;

    for (size_t i = 0; i < s->n_nics; i++) {
        if (neutron_nic_get(nova_of(call)->options.neutron, s->nics[i]->port_id, call->arena, &nic))
            continue;
        for (uint32_t k = 0; k < nic.addresses; k++) {
            const struct neutron_address *a = &nic.address[k];
            if ((a->version == version && regex_search(pattern, slice_str(a->ip))) ||
                (version == 4 && a->floating && a->floating[0] && regex_search(pattern, slice_str(a->floating))))
                return true;
        }
    }
    return false;
}

static bool fits(struct rest_call *call, const struct asked *a, uint32_t i, const Rs__NovaServer *s)
{
    const struct filter *f = a->one[i].filter;
    struct slice         text = a->one[i].text;
    const char          *status = f->how == STATUS ? server_status(s->vm_state, s->task_state) : "";
    uint64_t             n;

    switch (f->how) {
    case LIKE: return regex_search(a->one[i].pattern, slice_str(record_text(&s->base, f->field)));
    case EXACT: return slice_equal(text, slice_str(record_text(&s->base, f->field)));
    case FLAG: return !!*(const protobuf_c_boolean *)record_field(&s->base, f->field, NULL) == a->one[i].yes;
    case NUMBER: return slice_u64(text, &n) && *(const int64_t *)record_field(&s->base, f->field, NULL) == (int64_t)n;
    case STATUS: return strlen(status) == text.size && strncasecmp(status, (const char *)text.data, text.size) == 0;
    case FLAVOR_ID: return s->flavor && slice_equal(text, slice_str(s->flavor->id));
    case ADDRESS: return has_address(call, s, f->field[0] - '0', a->one[i].pattern);
    }
    return false;
}

/* Several values of one filter are alternatives; every filter must fit. */
static bool listed(struct rest_call *call, const ProtobufCMessage *record)
{
    const Rs__NovaServer *s = (const Rs__NovaServer *)record;
    const struct asked   *a = call->state;
    bool                  gone = strcmp(s->vm_state, "deleted") == 0;

    if ((gone != a->gone && !a->all) || (a->since && s->updated_at < a->since) || (a->before && s->updated_at > a->before))
        return false;
    for (uint32_t i = 0; i < a->count; i++) {
        bool fit = false;
        for (uint32_t k = 0; k < a->count && !fit; k++)
            fit = a->one[k].filter == a->one[i].filter && fits(call, a, k, s);
        if (!fit)
            return false;
    }
    return call->version < 26 || rest_tags_fit(call, s->tags, s->n_tags);
}

static void narrow(struct rest_call *call, struct rest_scan *scan)
{
    const struct asked *a = call->state;

    for (const struct filter *f = filters; f < filters + REST_COUNT(filters); f++) {
        for (uint32_t i = 0; i < a->count && f->how == EXACT; i++)
            if (a->one[i].filter == f)
                rest_scan_add(scan, f->field, a->one[i].text);
        rest_scan_offer(scan);
    }
}

/* --- Answers. --- */

static json_t *show_brief(struct rest_call *call, const ProtobufCMessage *record)
{
    return server_json(call, (const Rs__NovaServer *)record, SERVER_BRIEF);
}

static json_t *show_full(struct rest_call *call, const ProtobufCMessage *record)
{
    return server_json(call, (const Rs__NovaServer *)record, SERVER_LISTED);
}

static int list(struct rest_call *call, const char *path, json_t *(*show)(struct rest_call *call, const ProtobufCMessage *record))
{
    struct asked *a = arena_new(call->arena, struct asked);
    bool          none = false;

    if (a == NULL)
        return -ENOMEM;
    call->state = a;
    if (read_query(call, a, &none))
        return call->status;
    none |= slice_equal(http_query(call->rq, "limit"), SLICE("0"));   /* Other lists take it for the most there is. */
    const struct rest_list l = { .kind = SERVER, .also = a->gone || a->all ? GONE : 0, .collection = "servers", .path = path, .fields = sort_fields,
                                 .field_count = REST_COUNT(sort_fields), .listed = listed, .show = show, .ignored = KNOWN, .narrow = narrow };
    int rc = none ? rest_answer(call, json_pack("{s:[]}", "servers")) : rest_list(call, &l);
    for (uint32_t i = 0; i < a->count; i++)
        if (a->one[i].pattern && regex_exhausted(a->one[i].pattern))
            return rest_fail(call, 400, "Invalid input for query parameters %s. The regular expression is too expensive to match.", a->one[i].filter->name);
    return rc;
}

int server_list(struct rest_call *call) { return list(call, "servers", show_brief); }
int server_detail(struct rest_call *call) { return list(call, "servers/detail", show_full); }
