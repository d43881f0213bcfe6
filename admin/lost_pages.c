/* admin/lost_pages.c - the operator's pages of what cannot be read. Each page asks one drive: see lost.c. */
#include "admin/lost.h"
#include "base/record.h"
#include "cluster/drives/drive_poll.h"
#include "cluster/drives/recover.h"
#include "proto/cluster.pb-c.h"
#include "storage/row/row_record.h"

enum {
    CALL_MS = 50000,
    CLOCK_SLACK_S = 600 /* A node whose clock is behind dates its moves of rows earlier. */
};

/* What all pages of one listing share. Each page hands it to the next. */
struct listing {
    int serving;
    json_int_t began_s; /* 0: the first page came from a release with one pass. */
    json_int_t rings;
    bool second_pass;
};

static json_t *name_json(ProtobufCBinaryData bytes)
{
    json_t *text = json_stringn(bytes.len ? (const char *)bytes.data : "", bytes.len);

    return text ? text : json_string("(not UTF-8)");
}

/* The drive in service with the lowest id from 'id' on. */
static const struct cloud_device *device_from(const struct cloud *cloud, json_int_t id)
{
    const struct cloud_device *first = NULL;

    for (uint32_t i = 0; i < cloud->plan->device_count; i++) {
        const struct cloud_device *device = &cloud->plan->devices[i];

        if (device->id >= id && (!first || device->id < first->id) &&
            cloud->directory.device_up(cloud->directory.ctx, device->id))
            first = device;
    }
    return first;
}

/* Which drive lists a shard depends on those in service, so all pages need the same ones. */
static int serving_digest(const struct cloud *cloud)
{
    uint32_t digest = 1;

    for (const struct cloud_device *d = device_from(cloud, 0); d; d = device_from(cloud, d->id + 1))
        digest = digest * 65599 + d->id;
    return (int)(digest & INT32_MAX);
}

/* A new index ring can give a shard to a drive that is already checked. Epochs only grow, and so does their sum. */
static json_int_t index_epochs(const struct cloud *cloud)
{
    struct named_ring named;
    uint64_t sum = 0;

    for (uint32_t i = 0; cloud_ring_at(cloud, i, &named); i++)
        sum += named.index ? ring_epoch(named.ring) : 0;
    return (json_int_t)(sum & INT32_MAX);
}

static struct listing listing_of(const struct cloud *cloud, const json_t *request)
{
    if (!json_object_get(request, "serving"))
        return (struct listing){.serving = serving_digest(cloud),
                                .began_s = env_wall(cloud->env) / NS_PER_S,
                                .rings = index_epochs(cloud)};
    return (struct listing){.serving = serving_digest(cloud),
                            .began_s = json_integer_value(json_object_get(request, "began")),
                            .rings = json_integer_value(json_object_get(request, "rings")),
                            .second_pass = json_is_true(json_object_get(request, "second_pass"))};
}

static bool list_serving(const struct cloud *cloud, struct arena *arena, Rs__LostList *head)
{
    head->serving = arena_array(arena, uint32_t, cloud->plan->device_count + 1);
    if (!head->serving)
        return false;
    for (const struct cloud_device *d = device_from(cloud, 0); d; d = device_from(cloud, d->id + 1))
        head->serving[head->n_serving++] = d->id;
    return true;
}

static json_t *next_json(const struct listing *listing, uint16_t device, ProtobufCBinaryData cursor)
{
    json_t *from = json_array();

    for (size_t i = 0; i < cursor.len; i++)
        json_array_append_new(from, json_integer(cursor.data[i]));
    return json_pack("{s:i, s:o, s:i, s:I, s:I, s:b}", "device", device + (cursor.len == 0), "from", from,
                     "serving", listing->serving, "began", listing->began_s, "rings", listing->rings,
                     "second_pass", listing->second_pass);
}

static json_t *page_json(const Rs__LostListReply *reply, uint16_t device, const struct listing *listing)
{
    json_t *entries = json_array();

    for (size_t i = 0; i < reply->n_entries; i++) {
        const Rs__LostEntry *e = reply->entries[i];

        json_array_append_new(entries, json_pack("{s:s, s:s, s:o, s:o, s:o}", "kind", e->kind, "cause",
                                                 e->cause, "account", name_json(e->account), "container",
                                                 name_json(e->container), "name", name_json(e->name)));
    }
    return json_pack("{s:o, s:o}", "entries", entries, "next", next_json(listing, device, reply->next));
}

/* No drive can list what was only in partitions without a replica in service, so the list ends with a count. */
WAITS static int last_page(struct cloud *cloud, const struct listing *listing, json_t **ret_answer,
                           struct error *err)
{
    json_t *plan = NULL;
    int rc = recover_plan(cloud, NULL, &plan, err);

    if (rc)
        return rc;
    *ret_answer = json_pack("{s:[], s:I}", "entries", "partitions_unavailable",
                            json_integer_value(json_object_get(plan, "partitions")) +
                                json_integer_value(json_object_get(plan, "partitions_waiting")));
    json_decref(plan);
    if (listing->began_s && listing->rings != index_epochs(cloud))
        json_object_set_new(*ret_answer, "rings_changed", json_true());
    return *ret_answer ? 0 : -ENOMEM;
}

static bool is_cursor(const json_t *from)
{
    for (size_t i = 0; i < json_array_size(from); i++) {
        const json_t *byte = json_array_get(from, i);

        if (!json_is_integer(byte) || json_integer_value(byte) < 0 || json_integer_value(byte) > UINT8_MAX)
            return false;
    }
    return json_array_size(from) <= ROW_KEY_MAX;
}

WAITS int lost_list(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    json_int_t id = json_integer_value(json_object_get(request, "device"));
    const json_t *from = json_object_get(request, "from");
    const json_t *served = json_object_get(request, "serving");

    if (!served)
        drive_poll_absent(cloud, DRIVE_POLL_MS);
    const struct cloud_device *device = device_from(cloud, id);
    struct listing listing = listing_of(cloud, request);
    if (served && json_integer_value(served) != listing.serving)
        return error_set(err, -E_DEVICE, "a drive came or went meanwhile; run the command again");
    if (!is_cursor(from))
        return error_set(err, -E_SYNTAX, "'from' must be as the page before gave it");
    if (json_array_size(from) && (!device || device->id != id))
        return error_set(
            err, -E_DEVICE,
            "drive %" JSON_INTEGER_FORMAT " went out of service meanwhile; run the command again", id);
    if (!device && listing.began_s && !listing.second_pass) {
        listing.second_pass = true;
        device = device_from(cloud, 0);
    }
    if (!device)
        return last_page(cloud, &listing, ret_answer, err);
    struct rpc_message *message = rpc_message_new(), *reply = NULL;
    Rs__LostList *head = message ? record_new(&message->arena, &rs__lost_list__descriptor) : NULL;
    struct error why = {0};
    int rc = -ENOMEM;

    if (head && list_serving(cloud, &message->arena, head) &&
        (head->from.data = arena_alloc(&message->arena, json_array_size(from) + 1))) {
        for (; head->from.len < json_array_size(from); head->from.len++)
            head->from.data[head->from.len] =
                (uint8_t)json_integer_value(json_array_get(from, head->from.len));
        head->device = device->id;
        if (listing.second_pass)
            head->moved_since_s =
                listing.began_s > CLOCK_SLACK_S ? (uint64_t)listing.began_s - CLOCK_SLACK_S : 1;
        message->head = &head->base;
        rc = rpc_call(cloud->rpc, device->node, METHOD_LOST_LIST, 1, message,
                      env_now(cloud->env) + CALL_MS * NS_PER_MS, &reply, &why);
    }
    if (rc == 0 && (!reply || !reply->head))
        rc = -EPROTO;
    if (rc == 0)
        *ret_answer = page_json((const Rs__LostListReply *)reply->head, device->id, &listing);
    else if (rc == -E_UNAVAILABLE)
        error_set(err, rc, "drive %u of node %u: %.140s; if the node has just stopped, run the command again",
                  device->id, device->node, why.text);
    else
        error_set(err, rc, "drive %u of node %u: %.160s", device->id, device->node,
                  why.text[0] ? why.text : error_text(rc));
    rpc_message_unref(message);
    rpc_message_unref(reply);
    return rc;
}
