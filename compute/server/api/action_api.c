/* compute/server/api/action_api.c - os-instance-actions: what was done to a server, also to one that is gone; and events that others report. */
#include "compute/server/server.h"

#include <stdlib.h>

#include "base/text.h"

/* Since 2.21 also of a server that was deleted. */
static const Rs__NovaServer *find(struct rest_call *call)
{
    bool                        gone = call->version >= 21 && !strchr(call->param[0], '/') && mirror_get(call->mirror, GONE, call->param[0]);
    const struct mirror_record *record = rest_find(call, gone ? GONE : SERVER, call->param[0], "Instance");

    return record ? SERVER_OF(record) : NULL;
}

static json_t *action_json(const struct rest_call *call, const Rs__NovaAction *a)
{
    json_t *object = json_pack("{s:s, s:s, s:s, s:s, s:s, s:o, s:o}", "action", a->action, "instance_uuid", a->server_id, "request_id", a->request_id,
                               "user_id", a->user_id, "project_id", a->project_id, "start_time", rest_time(a->started_at), "message",
                               a->message[0] ? json_string(a->message) : json_null());

    if (call->version >= 58)
        json_object_set_new(object, "updated_at", rest_time(a->updated_at));
    return object;
}

static json_t *event_json(struct rest_call *call, const Rs__NovaServer *s, const Rs__NovaEvent *e)
{
    json_t *object = json_pack("{s:s, s:o, s:o, s:o}", "event", e->event, "start_time", rest_time(e->started_at), "finish_time", rest_time(e->finished_at),
                               "result", e->result[0] ? json_string(e->result) : json_null());

    if (call->admin) {
        json_object_set_new(object, "traceback", e->details[0] ? json_string(e->details) : json_null());
        if (call->version >= 62)
            json_object_set_new(object, "host", json_string(e->host));
    }
    if (call->version >= 62)
        json_object_set_new(object, "hostId", nova_host_id(s->project_id, e->host));
    if (call->version >= 84)
        json_object_set_new(object, "details", call->admin && e->details[0] ? json_string(e->details) : json_null());
    return object;
}

/* --- The newest first. --- */

static int newer(const void *a, const void *b)
{
    const Rs__NovaAction *x = *(const Rs__NovaAction *const *)a, *y = *(const Rs__NovaAction *const *)b;
    int64_t               way = y->started_at - x->started_at;

    return way ? (way > 0) - (way < 0) : strcmp(y->request_id, x->request_id);
}

static int list(struct rest_call *call)
{
    const Rs__NovaServer       *s = find(call);
    const struct mirror_record *r = NULL;
    const Rs__NovaAction      **found;
    size_t                      count = 0, from = 0;
    int64_t                     since = 0, before = INT64_MAX;
    uint64_t                    limit = REST_PAGE_MAX;
    struct slice                marker = call->version >= 58 ? http_query(call->rq, "marker") : SLICE_NONE;
    json_t                     *array, *answer;

    if (s == NULL || (call->version >= 58 && nova_query_time(call, "changes-since", &since)) ||
        (call->version >= 66 && nova_query_time(call, "changes-before", &before)))
        return call->status;
    if (since > before)
        return rest_fail(call, 400, "The value of changes-since must be less than or equal to changes-before.");
    while ((r = mirror_owned(call->mirror, ACTION, s->id, r)) != NULL)
        count++;
    found = arena_array(call->arena, const Rs__NovaAction *, count + 1);
    if (found == NULL)
        return -ENOMEM;
    for (count = 0; (r = mirror_owned(call->mirror, ACTION, s->id, r)) != NULL;)
        if (ACTION_OF(r)->updated_at >= since && ACTION_OF(r)->updated_at <= before)
            found[count++] = ACTION_OF(r);
    qsort(found, count, sizeof *found, newer);
    while (marker.size && from < count && !slice_equal(marker, slice_str(found[from]->request_id)))
        from++;
    if (marker.size && from++ == count)
        return rest_fail(call, 400, "Marker %.*s could not be found.", (int)(marker.size < 100 ? marker.size : 100), (const char *)marker.data);
    if (call->version >= 58 && slice_u64(http_query(call->rq, "limit"), &limit) && (limit == 0 || limit > REST_PAGE_MAX))
        limit = REST_PAGE_MAX;
    array = json_array();
    for (; from < count && json_array_size(array) < limit; from++)
        json_array_append_new(array, action_json(call, found[from]));
    answer = json_pack("{s:o}", "instanceActions", array);
    if (call->version >= 58 && json_array_size(array) == limit && limit)
        json_object_set_new(answer, "links", json_pack("[{s:s, s:s}]", "rel", "next", "href",
                                                       rest_url(call, "servers/%s/os-instance-actions?limit=%u&marker=%s", s->id, (unsigned)limit, found[from - 1]->request_id)));
    return rest_answer(call, answer);
}

static int show(struct rest_call *call)
{
    const Rs__NovaServer       *s = find(call);
    const char                 *key = rest_str(call, arena_printf(call->arena, "%s/%s", call->param[0], call->param[1]));
    const struct mirror_record *record = s && !strchr(call->param[1], '/') ? mirror_get(call->mirror, ACTION, key) : NULL;

    if (s == NULL)
        return call->status;
    if (record == NULL)
        return rest_fail(call, 404, "Action %.100s not found", call->param[1]);
    json_t *object = action_json(call, ACTION_OF(record));
    if (call->admin || call->version >= 51) {
        json_t *events = json_array();
        for (size_t i = 0; i < ACTION_OF(record)->n_events; i++)
            json_array_append_new(events, event_json(call, s, ACTION_OF(record)->events[i]));
        json_object_set_new(object, "events", events);
    }
    return rest_answer_one(call, "instanceAction", object);
}

/* --- Events. Who listens here looks at the records of ports and volumes themselves, so they are only judged. --- */

static const struct rest_field event_fields[] = {
    { .name = "name", REST_TEXT, REST_REQUIRED, .words = "network-changed network-vif-plugged network-vif-unplugged network-vif-deleted volume-extended power-update "
                                                         "accelerator-request-bound" },
    { .name = "status", REST_TEXT, 0, .words = "failed completed in-progress" }, { .name = "tag", REST_TEXT, 0 }, { .name = "server_uuid", REST_UUID, REST_REQUIRED },
};
static const struct rest_object event_body = { REST_TABLE(event_fields) };

static int report(struct rest_call *call)
{
    const json_t *events = json_object_get(call->root, "events"), *event;
    json_t       *answer;
    size_t        i;

    if (!json_is_array(events) || json_array_size(events) == 0 || json_array_size(events) > REST_PAGE_MAX)
        return rest_fail(call, 400, "Invalid input for field/attribute events. It is not an array of 1 to %d", REST_PAGE_MAX);
    json_array_foreach (events, i, event)
        if (rest_check(call, &event_body, event, "events"))
            return call->status;
    answer = json_deep_copy(events);
    json_array_foreach (answer, i, event) {
        const struct mirror_record *server = mirror_get(call->mirror, SERVER, json_string_value(json_object_get(event, "server_uuid")));
        int                         code = server == NULL ? 404 : SERVER_OF(server)->host[0] == '\0' ? 422 : 200;
        json_object_set_new((json_t *)(uintptr_t)event, "status", json_string(code == 200 ? "completed" : "failed"));
        json_object_set_new((json_t *)(uintptr_t)event, "code", json_integer(code));
        call->code = code == 200 ? call->code : 207;
    }
    return rest_answer_one(call, "events", answer);
}

static const struct rest_object events_body = { .open = true };

static const struct rest_route routes[] = {
    { "os_compute_api:os-instance-actions:list", "GET", "/servers/{id}/os-instance-actions", POLICY_READER, list, .status = 200 },
    { "os_compute_api:os-instance-actions:show", "GET", "/servers/{id}/os-instance-actions/{request}", POLICY_READER, show, .status = 200 },
    { "os_compute_api:os-server-external-events:create", "POST", "/os-server-external-events", POLICY_SERVICE, report, .body = &events_body },
};
const struct rest_routes nova_instance_action_routes = { routes, REST_COUNT(routes) };
