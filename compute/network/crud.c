/* The handlers that simple resources have in common. */
#include "compute/network/crud.h"

#include "base/record.h"
#include "base/text.h"
#include "compute/network/port_range.h"

json_t *crud_show(struct rest_call *call, const struct crud *crud, const void *record)
{
    json_t *object = rest_show(call, crud->fields, crud->count, record, false);

    if (object && crud->decorate)
        crud->decorate(call, record, object);
    return object;
}

static json_t *show_listed(struct rest_call *call, const ProtobufCMessage *record)
{
    return crud_show(call, call->state, record);
}

int crud_list(struct rest_call *call, const struct crud *crud)
{
    struct crud state = *crud;
    const struct rest_list list = {.kind = crud->kind,
                                   .collection = crud->collection,
                                   .path = crud->path,
                                   .fields = crud->fields,
                                   .field_count = crud->count,
                                   .show = show_listed};

    call->state = &state;
    int rc = rest_select(call, &list);
    call->state = NULL;
    return rc;
}

int crud_get(struct rest_call *call, const struct crud *crud)
{
    const struct mirror_record *record = rest_find(call, crud->kind, call->param[0], crud->noun);

    if (!record)
        return call->status;
    return rest_answer_one(call, crud->member, crud_show(call, crud, record->message));
}

static void pass_gate(struct rest_call *call, const struct crud *crud, const ProtobufCMessage *record)
{
    rest_gate(call, crud->gate ? crud->gate : record_text(record, "project_id"));
}

static int check(struct rest_call *call, const struct crud *crud, ProtobufCMessage *record, const void *old)
{
    const char **shared_with = record_field(record, "shared_with", NULL);

    if (shared_with)
        *shared_with = *(protobuf_c_boolean *)record_field(record, "shared", NULL) ? "*" : "";
    pass_gate(call, crud, record);
    return crud->check ? crud->check(call, record, old) : 0;
}

int crud_create(struct rest_call *call, const struct crud *crud)
{
    ProtobufCMessage *record = record_new(call->arena, neutron_kinds[crud->kind].type);

    if (!record)
        return -ENOMEM;
    if (crud->gate)
        rest_gate(call, crud->gate); /* Requests take turns at their first gate. */
    if (crud->defaults)
        crud->defaults(record);
    if (neutron_new(call, record, crud->member))
        return call->status;
    int rc = check(call, crud, record, NULL);
    if (rc)
        return rc;
    txn_set(call->txn, crud->kind, record_text(record, "id"), record);
    return rest_answer_one(call, crud->member, crud_show(call, crud, record));
}

int crud_update(struct rest_call *call, const struct crud *crud)
{
    const struct mirror_record *old;
    ProtobufCMessage *record = neutron_change(call, crud->kind, call->param[0], crud->noun, &old);

    if (!record)
        return call->status;
    rest_fill(call, call->route->body, record);
    int rc = check(call, crud, record, old->message);
    if (rc)
        return rc;
    neutron_save(call, old, record);
    return rest_answer_one(call, crud->member, crud_show(call, crud, record));
}

int crud_delete(struct rest_call *call, const struct crud *crud)
{
    const struct mirror_record *old;
    ProtobufCMessage *record = neutron_change(call, crud->kind, call->param[0], crud->noun, &old);

    if (!record)
        return call->status;
    pass_gate(call, crud, record);
    txn_replace(call->txn, old, NULL);
    return crud->remove ? crud->remove(call, record) : 0;
}

json_t *crud_referrers(struct rest_call *call, int kind, const char *field, const char *id)
{
    json_t *ids = json_array();

    MIRROR_EACH_BY(r, call->mirror, kind, field, id)
        if (rest_sees(call, r))
            json_array_append_new(ids, json_string(record_text(r->message, "id")));
    return ids;
}

void crud_unique(char **ids, size_t *count)
{
    size_t kept = 0;

    for (size_t i = 0; i < *count; i++)
        if (texts_find(ids, kept, ids[i]) == kept)
            ids[kept++] = ids[i];
    *count = kept;
}

bool crud_read_ports(struct rest_call *call, const char *name, char **ports)
{
    const json_t *value = json_object_get(call->body, name);
    const char *text = json_is_null(value) ? "" : json_string_value(value);
    struct port_range range;

    if (!value)
        return true;
    if (json_is_integer(value))
        text = arena_printf(call->arena, "%lld", (long long)json_integer_value(value));
    if (!text || !port_range_parse(text, &range))
        return false;
    if (strchr(text, ':'))
        text = arena_printf(call->arena, "%d:%d", range.first, range.last);
    else if (text[0])
        text = arena_printf(call->arena, "%d", range.first);
    *ports = rest_str(call, text);
    return true;
}

bool crud_cascades(struct rest_call *call, const char *spared_action)
{
    struct slice asked = call->rq ? http_query(call->rq, "cascade") : SLICE_NONE;
    bool cascade = false;

    if (asked.data && !rest_bool_parse(asked, &cascade))
        rest_fail_as(call, 400, "InvalidInput", "Invalid input for cascade: it is true or false.");
    if (cascade && !rest_may(call, spared_action, POLICY_MEMBER))
        rest_fail_as(call, 403, "PolicyNotAuthorized", "Policy does not allow %s.", spared_action);
    return cascade && call->status == 0;
}
