/* compute/server/api/service_api.c - os-services: which processes there are, and which of them take servers; availability zones. */
#include "compute/network/fence.h"
#include "compute/server/host.h"

/* --- As clients see them. --- */

static json_t *compute_json(struct rest_call *call, const struct mirror_record *record)
{
    const Rs__NovaHost *h = SERVER_HOST_OF(record);
    json_t             *json = json_pack("{s:o, s:s, s:s, s:s, s:s, s:s, s:o, s:s?}", "id", host_id_json(call, record), "binary", "nova-compute", "host", h->name,
                                         "zone", h->zone, "status", h->disabled ? "disabled" : "enabled", "state", host_is_up(call, h) ? "up" : "down",
                                         "updated_at", rest_time(h->seen_at), "disabled_reason", h->disabled_reason[0] ? h->disabled_reason : NULL);

    if (call->version >= 11)
        json_object_set_new(json, "forced_down", json_boolean(h->forced_down));
    return json;
}

/* Who answers is one of the processes that choose hosts. */
static json_t *scheduler_json(struct rest_call *call)
{
    json_t *json = json_pack("{s:o, s:s, s:s, s:s, s:s, s:s, s:o, s:n}", "id", call->version < 53 ? json_integer(0) : json_string(SCHEDULER_ID), "binary",
                             "nova-scheduler", "host", SCHEDULER_HOST, "zone", INTERNAL_ZONE, "status", "enabled", "state", "up", "updated_at",
                             rest_time(rest_now_us(call)), "disabled_reason");

    if (call->version >= 11)
        json_object_set_new(json, "forced_down", json_false());
    return json;
}

static bool wanted(struct slice filter, const char *value)
{
    return filter.size == 0 || slice_equal(filter, slice_str(value));
}

static int service_list(struct rest_call *call)
{
    struct slice host = http_query(call->rq, "host"), binary = http_query(call->rq, "binary");
    json_t      *array;

    for (uint32_t i = 0; i < call->rq->query_count && call->version >= 75; i++)
        if (!slice_equal(call->rq->query[i].name, SLICE("host")) && !slice_equal(call->rq->query[i].name, SLICE("binary")))
            return rest_fail(call, 400, "Additional properties are not allowed in the query.");
    array = json_array();
    if (wanted(host, SCHEDULER_HOST) && wanted(binary, "nova-scheduler"))
        json_array_append_new(array, scheduler_json(call));
    for (const struct mirror_record *r = call->mirror->first[SERVER_HOST]; r; r = r->after)
        if (wanted(host, SERVER_HOST_OF(r)->name) && wanted(binary, "nova-compute"))
            json_array_append_new(array, compute_json(call, r));
    return rest_answer_one(call, "services", array);
}

/* --- Changing them. --- */

static int check_binary(struct rest_call *call, const char *binary)
{
    if (strcmp(binary, "nova-compute") == 0)
        return 0;
    return rest_fail(call, 400, "Updating a %.100s service is not supported. Only nova-compute services can be updated.", binary);
}

/* Until 2.52 the path says what to do, and the body with whom. */
static const struct rest_field old_fields[] = {
    { .name = "host", REST_TEXT, REST_REQUIRED, 1, 255 },
    { .name = "binary", REST_TEXT, REST_REQUIRED, 1, 255 },
    { .name = "disabled_reason", REST_TEXT, 0, 1, 255 },
    { .name = "forced_down", REST_BOOL, 0, .since = 11 },
};
static const struct rest_object old_body = { REST_TABLE(old_fields) };

static int service_action(struct rest_call *call)
{
    const char *action = call->param[0], *name = rest_text(call, "host"), *reason = rest_text(call, "disabled_reason");
    bool        force = strcmp(action, "force-down") == 0 && call->version >= 11, why = strcmp(action, "disable-log-reason") == 0,
                disable = why || strcmp(action, "disable") == 0;

    if (!force && !disable && strcmp(action, "enable") != 0)
        return rest_fail(call, 404, "Unknown action");
    if (why && reason[0] == '\0')
        return rest_fail(call, 400, "Missing disabled reason field");
    if (force && !rest_has(call, "forced_down"))
        return rest_fail(call, 400, "Missing forced_down field");
    if (check_binary(call, rest_text(call, "binary")))
        return call->status;
    const struct mirror_record *record = strchr(name, '/') ? NULL : mirror_get(call->mirror, SERVER_HOST, name);
    if (record == NULL)
        return rest_fail(call, 404, "Could not find binary nova-compute on host %.255s.", name);
    Rs__NovaHost *h = host_change(call, record);
    if (h == NULL)
        return call->status;
    json_t *answer = json_pack("{s:s, s:s}", "host", h->name, "binary", "nova-compute");
    if (force) {
        h->forced_down = rest_bool(call, "forced_down", false);
        json_object_set_new(answer, "forced_down", json_boolean(h->forced_down));
    } else {
        h->disabled = disable;
        h->disabled_reason = why ? rest_str(call, reason) : "";
        json_object_set_new(answer, "status", json_string(disable ? "disabled" : "enabled"));
        if (why)
            json_object_set_new(answer, "disabled_reason", json_string(reason));
    }
    txn_replace(call->txn, record, &h->base);
    return rest_answer_one(call, "service", answer);
}

/* The service of the path. NULL: the call failed. */
static const struct mirror_record *named(struct rest_call *call)
{
    const struct mirror_record *record = host_by_id(call, call->param[0]);

    if (call->version >= 53 && !uuid_parse(slice_str(call->param[0]), NULL))
        rest_fail(call, 400, "Invalid uuid %.100s", call->param[0]);
    else if (record == NULL && strcmp(call->param[0], call->version < 53 ? "0" : SCHEDULER_ID) == 0)
        check_binary(call, "nova-scheduler");
    else if (record == NULL)
        rest_fail(call, 404, "Service %.100s could not be found.", call->param[0]);
    return record;
}

static const struct rest_field update_fields[] = {
    { .name = "status", REST_TEXT, 0, .words = "enabled disabled" },
    { .name = "disabled_reason", REST_TEXT, 0, 1, 255 },
    { .name = "forced_down", REST_BOOL },
};
static const struct rest_object update_body = { REST_TABLE(update_fields) };

static int service_update(struct rest_call *call)
{
    const struct mirror_record *record = named(call);
    const char                 *status = rest_text(call, "status"), *reason = rest_text(call, "disabled_reason");
    Rs__NovaHost               *h = record ? host_change(call, record) : NULL;

    if (h == NULL)
        return call->status;
    if (status[0] == '\0' && !rest_has(call, "forced_down"))
        return rest_fail(call, 400, "No updates were requested. Fields 'status' or 'forced_down' should be specified.");
    if (reason[0] && strcmp(status, "enabled") == 0)
        return rest_fail(call, 400, "Specifying 'disabled_reason' with status 'enabled' is invalid.");
    if (status[0]) {
        h->disabled = strcmp(status, "disabled") == 0;
        h->disabled_reason = rest_str(call, reason);
    }
    h->forced_down = rest_bool(call, "forced_down", h->forced_down);
    txn_replace(call->txn, record, &h->base);
    struct mirror_record changed = *record;   /* Its view is made of a record; the key is not asked for. */
    changed.message = &h->base;
    return rest_answer_one(call, "service", compute_json(call, &changed));
}

/* A host that is gone for good. One that is alive makes its record anew. */
static int service_delete(struct rest_call *call)
{
    const struct mirror_record *record = named(call);

    if (record == NULL)
        return call->status;
    const Rs__NovaHost *h = SERVER_HOST_OF(record);
    for (const struct mirror_record *r = call->mirror->first[SERVER]; r; r = r->after)
        if (strcmp(SERVER_OF(r)->host, h->name) == 0 || strcmp(SERVER_OF(r)->target_host, h->name) == 0 || strcmp(SERVER_OF(r)->source_host, h->name) == 0)
            return rest_fail(call, 409, "Unable to delete compute service that is hosting instances. Migrate or delete the instances first.");
    if (neutron_shares_on(nova_of(call)->options.neutron, h->name))
        return rest_fail(call, 409, "Unable to delete compute service that is serving shares. Drain the host first.");
    aggregate_forget_host(call, h->name);
    txn_replace(call->txn, record, NULL);
    txn_set(call->txn, PROVIDER, h->id, NULL);
    if (mirror_get(call->mirror, HOST_LEASE, h->name))
        txn_set(call->txn, HOST_LEASE, h->name, NULL);
    return 0;
}

/* --- Availability zones: the hosts say which there are. --- */

static json_t *one_service(const char *binary, bool up, int64_t seen_us)
{
    return json_pack("{s:{s:b, s:b, s:o}}", binary, "available", up, "active", 1, "updated_at", rest_time(seen_us));
}

static json_t *zone_of(json_t *zones, const char *name)
{
    json_t *zone = json_object_get(zones, name);

    if (zone == NULL) {
        zone = json_pack("{s:s, s:{s:b}, s:n}", "zoneName", name, "zoneState", "available", 0, "hosts");
        json_object_set_new(zones, name, zone);
    }
    return zone;
}

static void add_host(json_t *zone, const char *host, json_t *service, bool detail)
{
    json_object_set_new(json_object_get(zone, "zoneState"), "available", json_true());
    if (detail && !json_is_object(json_object_get(zone, "hosts")))
        json_object_set_new(zone, "hosts", json_object());
    if (detail)
        json_object_set(json_object_get(zone, "hosts"), host, service);
    json_decref(service);
}

static int list_zones(struct rest_call *call, bool detail)
{
    json_t     *zones = json_object(), *array = json_array(), *zone;
    const char *name;

    if (detail)
        add_host(zone_of(zones, INTERNAL_ZONE), SCHEDULER_HOST, one_service("nova-scheduler", true, rest_now_us(call)), true);
    zone_of(zones, DEFAULT_ZONE);   /* There also when it has no host. */
    for (const struct mirror_record *r = call->mirror->first[SERVER_HOST]; r; r = r->after) {
        const Rs__NovaHost *h = SERVER_HOST_OF(r);
        zone = zone_of(zones, h->zone);
        if (!h->disabled && (detail || host_is_up(call, h)))
            add_host(zone, h->name, one_service("nova-compute", host_is_up(call, h), h->seen_at), detail);
    }
    json_object_foreach (zones, name, zone)
        json_array_append(array, zone);
    json_decref(zones);
    return rest_answer_one(call, "availabilityZoneInfo", array);
}

static int zone_list(struct rest_call *call) { return list_zones(call, false); }
static int zone_detail(struct rest_call *call) { return list_zones(call, true); }

#define NAME "os_compute_api:os-services:"
#define ZONE "os_compute_api:os-availability-zone:"
static const struct rest_route routes[] = {
    { NAME "list", "GET", "/os-services", POLICY_ADMIN, service_list, .status = 200 },
    { NAME "update", "PUT", "/os-services/{action}", POLICY_ADMIN, service_action, .status = 200, .body = &old_body, .until = 52 },
    { NAME "update", "PUT", "/os-services/{id}", POLICY_ADMIN, service_update, .status = 200, .body = &update_body, .since = 53 },
    { NAME "delete", "DELETE", "/os-services/{id}", POLICY_ADMIN, service_delete, .status = 204 },
    { ZONE "list", "GET", "/os-availability-zone", POLICY_ANYBODY, zone_list, .status = 200 },
    { ZONE "detail", "GET", "/os-availability-zone/detail", POLICY_ADMIN, zone_detail, .status = 200 },
};
const struct rest_routes nova_service_routes = { routes, REST_COUNT(routes) };
