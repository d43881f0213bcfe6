/* proxy/rest/record.c - records of the store for handlers, and as clients see them. */
#include <stdio.h>

#include "base/http/forwarded.h"
#include "base/text.h"
#include "proxy/rest/rest.h"
#include "proxy/rest/subject.h"

/* --- Finding and changing. --- */

bool rest_sees(const struct rest_call *call, const struct mirror_record *record)
{
    const char *owner = call->mirror->kinds[record->kind].owner;

    if (rest_hides(call, record))
        return false;
    if (call->admin || call->rest->api->sees)
        return call->admin || call->rest->api->sees(call, record);
    return owner == NULL || strcmp(record_text(record->message, owner), call->project) == 0;
}

const struct mirror_record *rest_find(struct rest_call *call, int kind, const char *id, const char *noun)
{
    const struct mirror_record *record = strchr(id, '/') ? NULL : mirror_get(call->mirror, kind, id);

    if (record && rest_sees(call, record)) {
        rest_subject_found(call, id, record);
        return record;
    }
    call->noun = noun;
    rest_fail(call, 404, "%s %.255s could not be found.", noun, id);   /* Whether others have it is not told. */
    return NULL;
}

static void *checked(struct rest_call *call, void *pointer)
{
    if (pointer == NULL)
        rest_no_memory(call);
    return pointer;
}

void *rest_copy(struct rest_call *call, const struct mirror_record *record)
{
    return checked(call, record_copy(call->arena, record->message));
}

char *rest_str(struct rest_call *call, const char *text)
{
    char *copy = checked(call, text ? arena_str(call->arena, slice_str(text)) : NULL);
    return copy ? copy : "";
}

char *rest_new_id(struct rest_call *call)
{
    char id[UUID_TEXT_MAX];

    if (call->inside && call->inside->id)
        return rest_str(call, call->inside->id);
    uuid_new(call->rest->env, id);
    return rest_str(call, id);
}

int rest_put(struct rest_call *call, const struct mirror_record *record, ProtobufCMessage *copy)
{
    *(int64_t *)record_field(copy, "updated_at", NULL) = rest_now_us(call);
    txn_replace(call->txn, record, copy);
    return 0;
}

int64_t rest_now_us(const struct rest_call *call)
{
    return env_wall(call->rest->env) / NS_PER_US;
}

/* Each item of a request looks at all earlier ones, so they are unpacked once. */
struct rest_unpacked {
    const uint8_t    *value;
    ProtobufCMessage *message;
};

static const void *unpacked(struct rest_call *call, int kind, uint32_t at)
{
    const struct control_op *op = &call->txn->op[at];

    if (at >= call->unpacked_room) {
        struct rest_unpacked *more = checked(call, arena_array(call->arena, struct rest_unpacked, 2 * (size_t)call->txn->ops));
        if (more == NULL)
            return NULL;
        if (call->unpacked_room)
            memcpy(more, call->unpacked, call->unpacked_room * sizeof *more);
        call->unpacked = more;
        call->unpacked_room = 2 * call->txn->ops;
    }
    struct rest_unpacked *u = &call->unpacked[at];
    if (u->value != op->value.data || u->message == NULL)
        *u = (struct rest_unpacked) { op->value.data, record_unpack(call->arena, call->mirror->kinds[kind].type, op->value) };
    return checked(call, u->message);
}

const void *rest_pending(struct rest_call *call, int kind, uint32_t *at)
{
    const struct txn *txn = call->txn;
    const char       *prefix = call->mirror->kinds[kind].prefix;
    const size_t      skip = strlen(call->mirror->prefix), size = strlen(prefix);

    while (*at < txn->ops) {
        const struct control_op *op = &txn->op[(*at)++];
        if (op->kind == CONTROL_PUT && op->key.size >= skip + size && memcmp(op->key.data + skip, prefix, size) == 0)
            return unpacked(call, kind, *at - 1);
    }
    return NULL;
}

/* --- Out. --- */

json_t *rest_time(int64_t us)
{
    char text[TIME_ISO_MAX];

    if (us <= 0)
        return json_null();
    time_iso((uint64_t)us, text);
    return json_string(text);
}

json_t *rest_short_time(int64_t us)
{
    char text[TIME_ISO_MAX];

    if (us <= 0)
        return json_null();
    time_iso((uint64_t)us, text);
    memcpy(text + 19, "Z", 2);
    return json_string(text);
}

/* As the service writes times. */
static json_t *rest_time_of(const struct rest_call *call, int64_t us)
{
    return call->rest->api->short_times ? rest_short_time(us) : rest_time(us);
}

char **rest_texts(const ProtobufCMessage *record, const char *name, size_t *ret_count)
{
    const ProtobufCFieldDescriptor *d = protobuf_c_message_descriptor_get_field_by_name(record->descriptor, name);
    const uint8_t                  *base = (const uint8_t *)record;

    *ret_count = 0;
    if (d == NULL || d->label != PROTOBUF_C_LABEL_REPEATED || d->type != PROTOBUF_C_TYPE_STRING)
        return NULL;
    *ret_count = *(const size_t *)(const void *)(base + d->quantifier_offset);
    return *(char **const *)(const void *)(base + d->offset);
}

static json_t *show_texts(const ProtobufCMessage *record, const char *name)
{
    size_t  count;
    char  **texts = rest_texts(record, name, &count);

    return json_texts(texts, count);
}

static json_t *show_text(const struct rest_field *f, const char *text)
{
    return text[0] || !(f->flags & REST_NULL) ? json_string(text) : json_null();
}

static json_t *show_field(const struct rest_call *call, const struct rest_field *f, const ProtobufCMessage *record)
{
    ProtobufCType type = PROTOBUF_C_TYPE_BYTES;
    const char   *name = f->at ? f->at : f->name;
    const void   *at = record_field(record, name, &type);

    if (at == NULL)
        return json_null();
    if (f->kind == REST_PAIRS) {
        const ProtobufCFieldDescriptor *d = protobuf_c_message_descriptor_get_field_by_name(record->descriptor, name);
        const size_t *count = (const size_t *)(const void *)((const uint8_t *)record + d->quantifier_offset);
        return rest_pairs_json(*(Rs__RestPair *const *const *)at, *count);
    }
    if (f->kind == REST_TEXTS)
        return show_texts(record, name);
    switch (type) {
    case PROTOBUF_C_TYPE_STRING: return show_text(f, *(const char *const *)at);
    case PROTOBUF_C_TYPE_BOOL: return json_boolean(*(const protobuf_c_boolean *)at);
    case PROTOBUF_C_TYPE_INT64: return f->kind == REST_TIME ? rest_time_of(call, *(const int64_t *)at) : json_integer(*(const int64_t *)at);
    case PROTOBUF_C_TYPE_INT32: return json_integer(*(const int32_t *)at);
    case PROTOBUF_C_TYPE_UINT32: return json_integer(*(const uint32_t *)at);
    default: return json_null();
    }
}

json_t *rest_show(const struct rest_call *call, const struct rest_field *fields, uint32_t count, const ProtobufCMessage *record,
                  bool brief)
{
    json_t *object = json_object();

    for (uint32_t i = 0; i < count; i++) {
        const struct rest_field *f = &fields[i];
        if ((f->flags & REST_HIDDEN) || (brief && !(f->flags & REST_BRIEF)) || ((f->flags & REST_ADMIN) && !call->admin) ||
            call->version < f->since)
            continue;
        json_object_set_new(object, f->name, show_field(call, f, record));
    }
    return object;
}

const char *rest_host_url(struct rest_call *call)
{
    if (call->inside)
        return "";   /* Nobody follows the links. */
    const char *origin = http_origin(call->rq, call->arena), *root = call->rest->api->root;
    return rest_str(call, origin && root ? arena_printf(call->arena, "%s%s", origin, root) : origin);
}

/* Clients that put the project into the path get it back in links. */
static bool with_project(const struct rest_call *call)
{
    char   text[REST_PATH_MAX];
    int    n = snprintf(text, sizeof text, "%s/%s", call->rest->api->path, call->project);
    size_t size = n > 0 ? (size_t)n : 0;

    return call->project[0] && call->rq->raw_path.size >= size && memcmp(call->rq->raw_path.data, text, size) == 0;
}

const char *rest_url(struct rest_call *call, const char *format, ...)
{
    char    rest[REST_PATH_MAX];
    va_list args;

    va_start(args, format);
    vsnprintf(rest, sizeof rest, format, args);
    va_end(args);
    bool project = with_project(call);
    return rest_str(call, arena_printf(call->arena, "%s%s%s%s/%s", rest_host_url(call), call->rest->api->path, project ? "/" : "",
                                       project ? call->project : "", rest));
}

/* --- Pairs. --- */

json_t *rest_pairs_json(Rs__RestPair *const *pairs, size_t count)
{
    json_t *object = json_object();

    for (size_t i = 0; i < count; i++)
        json_object_set_new(object, pairs[i]->name, json_string(pairs[i]->value));
    return object;
}

const char *rest_pair(Rs__RestPair *const *pairs, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(pairs[i]->name, name) == 0)
            return pairs[i]->value;
    return NULL;
}

/* All but those that 'without' names. */
static void keep(struct rest_pairs old, const json_t *without, struct rest_pairs *ret)
{
    for (size_t i = 0; i < old.count; i++)
        if (json_object_get(without, old.pair[i]->name) == NULL)
            ret->pair[ret->count++] = old.pair[i];
}

int rest_pairs_merge(struct rest_call *call, struct rest_pairs old, const json_t *object, struct rest_pairs *ret)
{
    struct rest_pairs all = { .pair = arena_array(call->arena, Rs__RestPair *, old.count + json_object_size(object) + 1) };
    const char       *name;
    json_t           *value;

    if (checked(call, all.pair) == NULL)
        return call->status;
    keep(old, object, &all);
    json_object_foreach ((json_t *)(uintptr_t)object, name, value) {
        if (!json_is_string(value))
            continue;
        Rs__RestPair *pair = checked(call, arena_new(call->arena, Rs__RestPair));
        if (pair == NULL)
            return call->status;
        rs__rest_pair__init(pair);
        pair->name = rest_str(call, name);
        pair->value = rest_str(call, json_string_value(value));
        all.pair[all.count++] = pair;
    }
    if (all.count > REST_PAIRS_MAX)
        return rest_fail(call, 400, "There may be %d items, not more.", REST_PAIRS_MAX);
    *ret = all;
    return 0;
}

int rest_pairs_drop(struct rest_call *call, struct rest_pairs old, const char *name, struct rest_pairs *ret)
{
    struct rest_pairs rest = { .pair = arena_array(call->arena, Rs__RestPair *, old.count + 1) };

    if (checked(call, rest.pair) == NULL)
        return call->status;
    for (size_t i = 0; i < old.count; i++)
        if (strcmp(old.pair[i]->name, name) != 0)
            rest.pair[rest.count++] = old.pair[i];
    *ret = rest;
    return rest.count < old.count ? 0 : -ENOENT;
}
