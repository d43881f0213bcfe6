/* proxy/block/api/qos_api.c - /qos-specs: limits of volumes, by their type. */
#include "proxy/block/api/private.h"

#define QOS_GATE ".qos"   /* Names are unique. */
#define QOS_OF(record) MIRROR_MESSAGE(record, Rs__CinderQos)

static const struct rest_field qos_fields[] = {
    { .name = "id", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "name", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "consumer", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "specs", REST_PAIRS, 0 },
    { .name = "created_at", REST_TIME, REST_HIDDEN | REST_SORT },
};

static json_t *show(struct rest_call *call, const ProtobufCMessage *record)
{
    return rest_show(call, qos_fields, REST_COUNT(qos_fields), record, false);
}

static int answer(struct rest_call *call, const Rs__CinderQos *qos)
{
    return rest_answer(call, json_pack("{s:o, s:o}", "qos_specs", show(call, &qos->base), "links", cinder_links_json(call, "qos-specs", qos->id)));
}

static Rs__CinderQos *qos_copy(struct rest_call *call, const struct mirror_record **ret_record)
{
    *ret_record = mirror_get(call->mirror, QOS, call->param[0]);
    if (*ret_record)
        return rest_copy(call, *ret_record);
    rest_fail(call, 404, "No such QoS spec %s.", call->param[0]);
    return NULL;
}

int cinder_qos_list(struct rest_call *call)
{
    static const struct rest_list list = { .kind = QOS, .collection = "qos_specs", .path = "qos-specs", .fields = qos_fields,
                                           .field_count = REST_COUNT(qos_fields), .show = show };
    return rest_list(call, &list);
}

int cinder_qos_show(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderQos              *qos = qos_copy(call, &record);
    return qos ? answer(call, qos) : call->status;
}

/* The members beside the name and the consumer are the specs. */
static int read_specs(struct rest_call *call, Rs__CinderQos *qos)
{
    json_t           *specs = json_deep_copy(call->body);
    const char       *consumer = json_string_value(json_object_get(specs, "consumer"));
    struct rest_pairs pairs;

    if (consumer && !rest_is_word("front-end back-end both", slice_str(consumer))) {
        json_decref(specs);
        return rest_fail(call, 400, "Invalid qos specs: Valid consumer of QoS specs are: ['front-end', 'back-end', 'both']");
    }
    if (consumer)
        qos->consumer = rest_str(call, consumer);
    json_object_del(specs, "name");
    json_object_del(specs, "consumer");
    int rc = rest_pairs_merge(call, PAIRS(qos, specs), specs, &pairs);
    json_decref(specs);
    if (rc == 0)
        SET_PAIRS(qos, specs, pairs);
    return rc;
}

int cinder_qos_create(struct rest_call *call)
{
    Rs__CinderQos qos = RS__CINDER_QOS__INIT;

    qos.id = rest_new_id(call);
    qos.name = rest_text(call, "name");
    qos.consumer = "back-end";
    qos.created_at = rest_now_us(call);
    if (qos.name[0] == '\0')
        return rest_fail(call, 400, "'name' is a required property");
    if (read_specs(call, &qos))
        return call->status;
    for (const struct mirror_record *r = call->mirror->first[QOS]; r; r = r->after)
        if (strcmp(QOS_OF(r)->name, qos.name) == 0)
            return rest_fail(call, 409, "QoS Specs %s already exists.", qos.name);
    rest_gate(call, QOS_GATE);
    txn_put(call->txn, &qos.base, "qos/%s", qos.id);
    return answer(call, &qos);
}

int cinder_qos_update(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderQos              *qos = qos_copy(call, &record);

    if (qos == NULL || read_specs(call, qos))
        return call->status;
    rest_put(call, record, &qos->base);
    return rest_answer_one(call, "qos_specs", json_deep_copy(call->body));
}

/* {"keys": ["a", "b"]}; all of them or none. */
int cinder_qos_delete_keys(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderQos              *qos = qos_copy(call, &record);
    json_t                     *key;
    size_t                      i;

    if (qos == NULL)
        return call->status;
    json_array_foreach (call->body, i, key) {
        const char       *name = json_string_value(key);
        struct rest_pairs pairs;
        if (name == NULL || rest_pairs_drop(call, PAIRS(qos, specs), name, &pairs))
            return rest_fail(call, name ? 404 : 400, "QoS spec %s has no spec with key %.255s.", qos->id, name ? name : "None");
        SET_PAIRS(qos, specs, pairs);
    }
    return rest_put(call, record, &qos->base);
}

/* --- Types that have it. --- */

static const struct mirror_record *next_type(const struct mirror *mirror, const char *qos_id, const struct mirror_record *after)
{
    const struct mirror_record *r = after ? after->after : mirror->first[TYPE];

    while (r && strcmp(TYPE_OF(r)->qos_specs_id, qos_id) != 0)
        r = r->after;
    return r;
}

int cinder_qos_associations(struct rest_call *call)
{
    const struct mirror_record *record, *r = NULL;
    Rs__CinderQos              *qos = qos_copy(call, &record);
    json_t                     *array;

    if (qos == NULL)
        return call->status;
    array = json_array();
    while ((r = next_type(call->mirror, qos->id, r)) != NULL)
        json_array_append_new(array, json_pack("{s:s, s:s, s:s}", "association_type", "volume_type", "name", TYPE_OF(r)->name, "id",
                                               TYPE_OF(r)->id));
    return rest_answer_one(call, "qos_associations", array);
}

static int set_type(struct rest_call *call, const struct mirror_record *record, const char *qos_id)
{
    Rs__CinderType *type = rest_copy(call, record);

    if (type == NULL)
        return call->status;
    type->qos_specs_id = rest_str(call, qos_id);
    return rest_put(call, record, &type->base);
}

/* The type of ?vol_type_id. */
static const struct mirror_record *asked_type(struct rest_call *call)
{
    struct slice id = http_query(call->rq, "vol_type_id");

    if (id.size)
        return rest_find(call, TYPE, rest_str(call, arena_str(call->arena, id)), "Volume type");
    rest_fail(call, 400, "Volume Type id must not be None.");
    return NULL;
}

int cinder_qos_associate(struct rest_call *call)
{
    const struct mirror_record *record, *type = asked_type(call);
    Rs__CinderQos              *qos = type ? qos_copy(call, &record) : NULL;

    if (qos == NULL)
        return call->status;
    if (TYPE_OF(type)->qos_specs_id[0] && strcmp(TYPE_OF(type)->qos_specs_id, qos->id) != 0)
        return rest_fail(call, 400, "Invalid volume type: Type %s is already associated with another qos specs: %s", TYPE_OF(type)->id,
                         TYPE_OF(type)->qos_specs_id);
    txn_require_same(call->txn, record);
    return set_type(call, type, qos->id);
}

int cinder_qos_disassociate(struct rest_call *call)
{
    const struct mirror_record *record, *type = asked_type(call);

    if (type == NULL || qos_copy(call, &record) == NULL)
        return call->status;
    return strcmp(TYPE_OF(type)->qos_specs_id, QOS_OF(record)->id) == 0 ? set_type(call, type, "") : 0;
}

int cinder_qos_disassociate_all(struct rest_call *call)
{
    const struct mirror_record *record, *r = NULL;

    if (qos_copy(call, &record) == NULL)
        return call->status;
    while ((r = next_type(call->mirror, QOS_OF(record)->id, r)) != NULL)
        if (set_type(call, r, ""))
            return call->status;
    return 0;
}

int cinder_qos_delete(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderQos              *qos = qos_copy(call, &record);
    bool                        force = false;

    rest_bool_parse(http_query(call->rq, "force"), &force);
    if (qos == NULL)
        return call->status;
    if (next_type(call->mirror, qos->id, NULL)) {
        if (!force)
            return rest_fail(call, 400, "Qos specs still in use.");
        if (cinder_qos_disassociate_all(call))
            return call->status;
    }
    txn_replace(call->txn, record, NULL);
    return 0;
}
