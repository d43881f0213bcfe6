/* admin/backup/control/disk_census.c - see reconcile.h: finds virtual disks by their head rows in the drives' indexes. */
#include <stdlib.h>

#include "base/json.h"
#include "admin/node_ask.h"
#include "admin/backup/control/reconcile.h"
#include "proxy/block/disk/survey.h"
#include "storage/row/row_record.h"
#include "storage/row/shard_watch.h"

enum { PAGE_SEEKS = 1000, CALL_MS = 60000, DISKS_MAX = 1000000 };
enum { SLOTS_MAX = SHARD_SLOTS / 16 }; /* That a request names. With more it asks for all shards. */

/* --- On the drive's node. --- */

struct sighting {
    bool found, is_head;
    uint8_t shard[SHARD_ID_BYTES];
};

static bool take_first(void *arg, struct slice key, struct slice value)
{
    struct sighting *s = arg;

    (void)value;
    if (!key.data || key.size < 1 + SHARD_ID_BYTES)
        return true;
    s->found = true;
    s->is_head = slice_equal(slice_from(key, 1 + SHARD_ID_BYTES), DISK_HEAD_ROW);
    memcpy(s->shard, key.data + 1, SHARD_ID_BYTES);
    return false;
}

static bool increment(uint8_t shard[SHARD_ID_BYTES])
{
    for (int i = SHARD_ID_BYTES - 1; i >= 0; i--)
        if (++shard[i])
            return true;
    return false;
}

/* Moves on to the first of the ascending 'slots' that is not before the shard. False: there is none. */
static bool skip_to_slot(const json_t *slots, size_t *io_at, uint8_t io_shard[SHARD_ID_BYTES])
{
    for (; *io_at < json_array_size(slots); ++*io_at) {
        json_int_t slot = json_integer_value(json_array_get(slots, *io_at));

        if (slot < shard_slot(io_shard) || slot >= SHARD_SLOTS)
            continue;
        if (slot > shard_slot(io_shard))
            shard_slot_first_id((uint32_t)slot, io_shard);
        return true;
    }
    return false;
}

/* Seeks from shard to shard, so the rows of objects are not read. 'slots' NULL: in all slots. */
WAITS static int scan(struct device *device, const json_t *slots, uint8_t io_shard[SHARD_ID_BYTES],
                      json_t *ids, bool *ret_more)
{
    const uint8_t end = ROW_KEY_HEAD + 1;
    size_t at = 0;

    *ret_more = true;
    for (int i = 0; i < PAGE_SEEKS && *ret_more; i++) {
        struct sighting s = {0};
        struct row_key from;
        char id[UUID_TEXT_MAX];

        if (device->state != DEVICE_IN_SERVICE)
            return -E_DEVICE;
        *ret_more = !slots || skip_to_slot(slots, &at, io_shard);
        if (!*ret_more)
            break;
        int rc = kv_scan(device->kv, row_key_make(&from, ROW_KEY_HEAD, io_shard, DISK_HEAD_ROW),
                         slice_of(&end, 1), false, take_first, &s);
        if (rc)
            return rc;
        bool passed = s.is_head || memcmp(s.shard, io_shard, SHARD_ID_BYTES) == 0;
        memcpy(io_shard, s.shard, SHARD_ID_BYTES);
        uuid_text(s.shard, id);
        if (s.is_head && json_array_append_new(ids, json_string(id)) != 0)
            return -ENOMEM;
        *ret_more = s.found && (!passed || increment(io_shard));
    }
    return 0;
}

int disk_census_page(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    json_int_t id = json_number_of(request, "device");
    const struct cloud_device *drive = id < RING_NONE ? cloud_find_device(cloud, (uint16_t)id) : NULL;
    struct device *device = drive ? cloud->drives->device[drive - cloud->plan->devices] : NULL;
    uint8_t shard[SHARD_ID_BYTES];
    char next[UUID_TEXT_MAX];
    struct task_visit visit;
    bool more;

    if (!uuid_parse(slice_str(json_text_of(request, "from")), shard))
        return error_set(err, -E_SYNTAX, "'from' must be a UUID");
    if (!device)
        return error_set(err, -E_DEVICE, "it is not in service");
    json_t *ids = json_array();
    task_visit(&visit, device->env);
    int rc = scan(device, json_object_get(request, "slots"), shard, ids, &more);
    task_visit_end(&visit);
    uuid_text(shard, next);
    if (rc == 0)
        *ret_answer = json_pack("{s:O, s:s}", "disks", ids, "next", more ? next : "");
    json_decref(ids);
    return rc ? error_set(err, rc, "%s", error_text(rc)) : 0;
}

/* --- On the proxy. --- */

WAITS static int ask_drive(struct cloud *cloud, uint32_t node, uint16_t drive, json_t *slots, json_t *ids,
                           struct error *err)
{
    json_t *request = json_pack("{s:i, s:s, s:O*}", "device", drive, "from",
                                "00000000-0000-0000-0000-000000000000", "slots", slots);
    int rc = request ? 0 : error_set(err, -ENOMEM, "no memory");

    while (rc == 0 && json_text_of(request, "from")[0]) {
        json_t *page = NULL;

        rc = node_ask(cloud, node, "disks", CALL_MS, request, &page, err);
        const json_t *disks = json_object_get(page, "disks");
        for (size_t i = 0; rc == 0 && i < json_array_size(disks); i++)
            if (json_object_size(ids) == DISKS_MAX ||
                json_object_set_new(ids, json_string_value(json_array_get(disks, i)), json_null()) != 0)
                rc = error_set(err, -E_LIMIT, "there are more than %d virtual disks", DISKS_MAX);
        json_object_set_new(request, "from", json_string(json_text_of(page, "next")));
        json_decref(page);
    }
    json_decref(request);
    return rc;
}

/* A row is on a majority of its drives, so one of any other half has it. */
static bool covers(const struct ring *ring, const bool *answered)
{
    for (uint32_t p = 0; p < ring_partitions(ring); p++) {
        struct ring_set set;
        uint32_t count = 0;

        ring_lookup(ring, p, &set);
        for (uint8_t i = 0; i < set.count; i++)
            count += answered[set.device[i]];
        if (2 * count < set.count)
            return false;
    }
    return true;
}

WAITS static int take_census(struct cloud *cloud, json_t *slots, json_t *ids, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    bool *answered = calloc(UINT16_MAX + 1, sizeof *answered);
    struct error why = {0};

    if (!answered)
        return error_set(err, -ENOMEM, "no memory");
    error_set(err, -E_UNAVAILABLE, "too few drives answer");
    for (uint32_t i = 0; i < plan->device_count && !cloud->stopping; i++) {
        uint16_t id = plan->devices[i].id;

        if (plan->devices[i].left)
            continue;
        answered[id] = ask_drive(cloud, plan->devices[i].node, id, slots, ids, &why) == 0;
        if (!answered[id])
            error_set(err, -E_UNAVAILABLE, "drive %u cannot be searched: %.200s", id, why.text);
    }
    const struct ring *ring = cloud_index_ring(cloud, cloud_root_replicas(plan));
    bool enough = ring && covers(ring, answered);
    free(answered);
    return enough ? 0 : -E_UNAVAILABLE;
}

int disk_census(struct cloud *cloud, json_t *ids, struct error *err)
{
    return take_census(cloud, NULL, ids, err);
}

/* NULL: all have to be searched. */
static json_t *list_changed_slots(const struct shard_watch *watch, uint64_t stamp)
{
    json_t *slots = json_array();

    for (uint32_t slot = 0; slot < SHARD_SLOTS; slot++) {
        if (!shard_watch_slot_changed(watch, slot, stamp))
            continue;
        if (json_array_size(slots) == SLOTS_MAX || json_array_append_new(slots, json_integer(slot)) != 0) {
            json_decref(slots);
            return NULL;
        }
    }
    return slots;
}

int disk_census_changed(struct cloud *cloud, const struct shard_watch *watch, uint64_t stamp, json_t *ids,
                        struct error *err)
{
    json_t *slots = list_changed_slots(watch, stamp);
    int rc = slots && json_array_size(slots) == 0 ? 0 : take_census(cloud, slots, ids, err);

    json_decref(slots);
    return rc;
}
