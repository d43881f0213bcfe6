/* compute/network/tag_api.c - tags of everything that has some: /networks/ID/tags, /ports/ID/tags/TAG, ... */
#include "base/text.h"
#include "compute/network/private.h"

enum { TAGS_MAX = 128, TAG_MAX = 255 };

static const struct { const char *collection; int kind; const char *noun; } things[] = {
    { "networks", NETWORK, "Network" }, { "subnets", SUBNET, "Subnet" }, { "ports", PORT, "Port" }, { "subnetpools", SUBNET_POOL, "Subnet pool" },
    { "routers", ROUTER, "Router" }, { "floatingips", FLOATING_IP, "Floating IP" }, { "security-groups", SECURITY_GROUP, "Security group" },
    { "policies", QOS_POLICY, "QoS policy" },
};

/* Kind and noun of /COLLECTION/...; -1: it has no tags. */
static int kind_of(struct rest_call *call, const char **ret_noun)
{
    for (size_t i = 0; i < REST_COUNT(things); i++) {
        if (strcmp(things[i].collection, call->param[0]) == 0) {
            *ret_noun = things[i].noun;
            return things[i].kind;
        }
    }
    rest_fail(call, 404, "The resource could not be found.");
    return -1;
}

struct tagged {
    const struct mirror_record *record;
    ProtobufCMessage           *copy;     /* NULL: it is only looked at. */
    char                      **tags;     /* With room for one more, when it is changed. */
    size_t                      count;
};

static int find(struct rest_call *call, bool change, struct tagged *ret)
{
    const char *noun;
    int         kind = kind_of(call, &noun);

    *ret = (struct tagged) { 0 };
    if (kind < 0)
        return call->status;
    if (change)
        ret->copy = neutron_change(call, kind, call->param[1], noun, &ret->record);
    else
        ret->record = rest_find(call, kind, call->param[1], noun);
    if (ret->record == NULL || (change && ret->copy == NULL))
        return call->status;
    char **tags = rest_texts(ret->record->message, "tags", &ret->count);
    ret->tags = arena_array(call->arena, char *, ret->count + 1);
    if (ret->tags == NULL)
        return rest_no_memory(call);
    if (ret->count)
        memcpy(ret->tags, tags, ret->count * sizeof *tags);
    return 0;
}

static void save(struct rest_call *call, struct tagged *t)
{
    const ProtobufCFieldDescriptor *d = protobuf_c_message_descriptor_get_field_by_name(t->copy->descriptor, "tags");

    *(char ***)(void *)((uint8_t *)t->copy + d->offset) = t->tags;
    *(size_t *)(void *)((uint8_t *)t->copy + d->quantifier_offset) = t->count;
    neutron_save(call, t->record, t->copy);
}

static int missing(struct rest_call *call)
{
    return rest_fail_as(call, 404, "TagNotFound", "Tag %.100s could not be found.", call->param[2]);
}

/* --- Calls. --- */

static int list(struct rest_call *call)
{
    struct tagged t;
    return find(call, false, &t) ? call->status : rest_answer_one(call, "tags", json_texts(t.tags, t.count));
}

static int replace(struct rest_call *call)
{
    const json_t *array = json_object_get(call->body, "tags");
    struct tagged t;

    if (find(call, true, &t))
        return call->status;
    t.count = 0;
    t.tags = arena_array(call->arena, char *, json_array_size(array) + 1);
    if (t.tags == NULL)
        return -ENOMEM;
    for (size_t i = 0; i < json_array_size(array); i++) {
        const char *tag = json_string_value(json_array_get(array, i));
        if (texts_find(t.tags, t.count, tag) == t.count)
            t.tags[t.count++] = rest_str(call, tag);
    }
    save(call, &t);
    return rest_answer_one(call, "tags", json_texts(t.tags, t.count));
}

static int clear(struct rest_call *call)
{
    struct tagged t;

    if (find(call, true, &t))
        return call->status;
    t.count = 0;
    save(call, &t);
    return 0;
}

static int check(struct rest_call *call)
{
    struct tagged t;

    if (find(call, false, &t))
        return call->status;
    return texts_find(t.tags, t.count, call->param[2]) < t.count ? 0 : missing(call);
}

static int add(struct rest_call *call)
{
    struct tagged t;

    if (find(call, true, &t))
        return call->status;
    if (texts_find(t.tags, t.count, call->param[2]) < t.count)
        return 0;
    if (t.count >= TAGS_MAX || strlen(call->param[2]) > TAG_MAX)
        return rest_fail_as(call, 400, "InvalidInput", "Invalid input for tags. Reason: a thing has up to %d of up to %d bytes.", TAGS_MAX, TAG_MAX);
    t.tags[t.count++] = rest_str(call, call->param[2]);
    save(call, &t);
    return 0;
}

static int take_off(struct rest_call *call)
{
    struct tagged t;

    if (find(call, true, &t))
        return call->status;
    size_t at = texts_find(t.tags, t.count, call->param[2]);
    if (at == t.count)
        return missing(call);
    memmove(t.tags + at, t.tags + at + 1, (--t.count - at) * sizeof *t.tags);
    save(call, &t);
    return 0;
}

static const struct rest_field  tags_fields[] = { { .name = "tags", REST_TEXTS, REST_REQUIRED, 1, TAG_MAX } };
static const struct rest_object tags_body = { REST_TABLE(tags_fields) };

static const struct rest_route routes[] = {
    { "get_tags", "GET", "/{collection}/{id}/tags", POLICY_READER, list, .status = 200 },
    { "update_tags", "PUT", "/{collection}/{id}/tags", POLICY_MEMBER, replace, 200, NULL, &tags_body, 0, 0 },
    { "delete_tags", "DELETE", "/{collection}/{id}/tags", POLICY_MEMBER, clear, .status = 204 },
    { "get_tags", "GET", "/{collection}/{id}/tags/{tag}", POLICY_READER, check, .status = 204 },
    { "update_tags", "PUT", "/{collection}/{id}/tags/{tag}", POLICY_MEMBER, add, .status = 201 },
    { "delete_tags", "DELETE", "/{collection}/{id}/tags/{tag}", POLICY_MEMBER, take_off, .status = 204 },
    /* Gophercloud finds a QoS policy's tags below the policy's own path. */
    { "get_tags", "GET", "/qos/{collection}/{id}/tags", POLICY_READER, list, .status = 200 },
    { "update_tags", "PUT", "/qos/{collection}/{id}/tags", POLICY_MEMBER, replace, 200, NULL, &tags_body, 0, 0 },
    { "delete_tags", "DELETE", "/qos/{collection}/{id}/tags", POLICY_MEMBER, clear, .status = 204 },
    { "get_tags", "GET", "/qos/{collection}/{id}/tags/{tag}", POLICY_READER, check, .status = 204 },
    { "update_tags", "PUT", "/qos/{collection}/{id}/tags/{tag}", POLICY_MEMBER, add, .status = 201 },
    { "delete_tags", "DELETE", "/qos/{collection}/{id}/tags/{tag}", POLICY_MEMBER, take_off, .status = 204 },
};
const struct rest_routes neutron_tag_routes = { routes, REST_COUNT(routes) };
