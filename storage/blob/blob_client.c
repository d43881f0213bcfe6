/* storage/blob/blob_client.c - what writers and readers share, and deleting. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "storage/blob/blob_cache.h"
#include "storage/blob/blob_delete.h"
#include "storage/device/device.h"

struct blob_client *blob_client_new(struct rpc *rpc, struct hlc *hlc, const struct blob_directory *directory)
{
    struct blob_client *client = calloc(1, sizeof *client);

    if (client) {
        client->first = client;
        pthread_mutex_init(&client->alive_lock, NULL);
        client->rpc = rpc;
        client->env = rpc_env(rpc);
        client->hlc = hlc;
        client->directory = *directory;
        client->paces = paces_new(client->env);
        if (!client->paces) {
            free(client);
            return NULL;
        }
        env_random(client->env, &client->life, sizeof client->life);
        blob_floor_serve(client, rpc);
        rpc_register(rpc, METHOD_BLOB_HAVE, "blob-have", &rs__blob_have__descriptor, &rs__blob_have_reply__descriptor, NULL, NULL);
    }
    return client;
}

void blob_client_join(struct blob_client *client, struct blob_client *first)
{
    assert(client->hlc == first->hlc && !client->alive);
    client->first = first;
}

void blob_client_cache(struct blob_client *client, struct blob_cache *cache)
{
    client->first->cache = cache;
}

void blob_client_follow(struct blob_client *client, struct paces *paces)
{
    paces_unref(client->paces);
    client->paces = paces_ref(paces);
}

void blob_client_region(struct blob_client *client, uint32_t region)
{
    client->region = region;
}

void blob_client_strict(struct blob_client *client, bool strict)
{
    client->strict = strict;
}

struct blob_client *blob_client_free(struct blob_client *client)
{
    if (client)
        paces_unref(client->paces);
    if (client)
        for (unsigned k = 0; k < POLICY_FRAGMENTS_MAX; k++)
            for (unsigned m = 0; m < POLICY_FRAGMENTS_MAX; m++)
                ec_free(client->ec[k][m]);
    free(client);
    return NULL;
}

struct check_job {
    uint32_t     k, m;
    struct error err;
    int          rc;
};

static void check_work(void *arg)
{
    struct check_job *job = arg;

    job->rc = ec_check(job->k, job->m, &job->err);
}

WAITS int blob_ec(struct blob_client *client, uint32_t k, uint32_t m, const struct ec **ret_ec, struct error *err)
{
    struct check_job job = { .k = k, .m = m };
    struct ec       *ec;
    int              rc;

    if (k == 0 || m == 0 || k + m > POLICY_FRAGMENTS_MAX)
        return error_set(err, -E_CORRUPT, "no erasure code with k=%u m=%u", k, m);
    if (!client->ec[k][m]) {
        rc = env_work(client->env, WORK_CPU, check_work, &job);
        if (rc == 0)
            rc = job.rc;
        if (rc == 0)
            rc = ec_new(k, m, &ec);
        if (rc)
            return error_set(err, rc, "%s", job.err.text[0] ? job.err.text : error_text(rc));
        if (client->ec[k][m])
            ec_free(ec);   /* Another task was faster. */
        else
            client->ec[k][m] = ec;
    }
    *ret_ec = client->ec[k][m];
    return 0;
}

/* --- Deleting. --- */

static bool add_device(uint16_t *devices, uint32_t *count, uint32_t capacity, uint32_t device)
{
    if (device >= RING_NONE)
        return true;
    for (uint32_t i = 0; i < *count; i++)
        if (devices[i] == device)
            return true;
    if (*count == capacity)
        return false;
    devices[(*count)++] = (uint16_t)device;
    return true;
}

uint32_t blob_devices(const struct ring *ring, const Rs__Extent *extent, uint16_t ret_devices[BLOB_DEVICES_MAX])
{
    struct ring_set set;
    uint32_t        count = 0;

    ring_lookup(ring, ring_partition(ring, slice_of(extent->blob.data, extent->blob.len)), &set);
    for (uint32_t i = 0; i < extent->n_devices && i < POLICY_FRAGMENTS_MAX; i++)
        add_device(ret_devices, &count, BLOB_DEVICES_MAX, extent->devices[i]);
    for (uint32_t i = 0; i < set.count; i++) {
        add_device(ret_devices, &count, BLOB_DEVICES_MAX, set.device[i]);
        add_device(ret_devices, &count, BLOB_DEVICES_MAX, set.joining[i]);
    }
    return count;
}

bool blob_orphans_may_pile_up(const struct blob_client *client, const struct ring *ring)
{
    for (uint32_t id = 0; id < ring_device_end(ring); id++)
        if (ring_device(ring, (uint16_t)id) &&
            (!client->directory.device_up(client->directory.ctx, (uint16_t)id) || blob_is_full(client, (uint16_t)id)))
            return true;
    return false;
}

/* Without a record of where a blob was written, a fragment that its own device lacks may be on a stand-in. If none has any, the
 * blob was most likely never written. If all have theirs, the stand-ins have most likely dropped their copies. */
static void tell_stand_ins(struct blob_client *client, const Rs__Extent *extent, uint32_t found, bool all_answered)
{
    const struct policy *policy = client->directory.policy(client->directory.ctx, (uint16_t)extent->policy);
    const struct ring   *ring = client->directory.ring(client->directory.ctx, (uint16_t)extent->policy);
    struct blob_places   places;
    struct ring_handoff  walk;

    if (!policy || !ring || extent->n_devices)
        return;
    if (((found == 0 && all_answered) || found >= policy_fragments(policy)) && !blob_orphans_may_pile_up(client, ring))
        return;
    blob_places_init(&places, client, ring, policy, extent->blob.data);
    ring_handoff_init(&walk, ring, places.partition);
    places.count = 0;
    for (uint16_t id; places.count < BLOB_STAND_INS_MAX && (id = ring_handoff_next(&walk)) != RING_NONE;)
        blob_place_at(&places, places.count++, ring_device(ring, id));
    blob_places_tell(client, &places, places.alive, extent->blob.data, ring_epoch(ring), BLOB_ABANDONED);
}

WAITS int blob_delete(struct blob_client *client, const Rs__Extent *extent, int64_t deadline, struct error *err)
{
    const struct ring      *ring;
    uint16_t                devices[BLOB_DEVICES_MAX];
    bool                    up[BLOB_DEVICES_MAX] = { false };
    uint32_t                count = 0, awaited = 0, pending = 0, found = 0;
    struct ring_set         set;
    struct rpc_fan          fan;
    const struct rpc_reply *reply;
    int                     rc = 0, next;

    if (extent->blob.len != BLOB_ID_BYTES || extent->policy > UINT16_MAX)
        return error_set(err, -E_CORRUPT, "an extent without a blob id");
    ring = client->directory.ring(client->directory.ctx, (uint16_t)extent->policy);
    if (!ring)
        return error_set(err, -E_UNAVAILABLE, "no ring is known for policy %u", extent->policy);
    ring_lookup(ring, ring_partition(ring, slice_of(extent->blob.data, extent->blob.len)), &set);
    count = blob_devices(ring, extent, devices);

    rpc_fan_open(&fan, client->rpc, deadline);
    for (uint32_t i = 0; i < count && rc == 0; i++) {
        const struct ring_device *device = ring_device(ring, devices[i]);
        struct rpc_message       *message;
        Rs__BlobDelete           *head;

        if (!device)
            continue;   /* It left the cluster, and what it held with it. */
        message = rpc_message_new();
        head = message ? arena_new(&message->arena, Rs__BlobDelete) : NULL;
        if (head) {
            rs__blob_delete__init(head);
            head->device = devices[i];
            head->blob.data = arena_alloc(&message->arena, BLOB_ID_BYTES);
            head->blob.len = BLOB_ID_BYTES;
        }
        if (!head || !head->blob.data) {
            rc = -ENOMEM;
        } else {
            memcpy(head->blob.data, extent->blob.data, BLOB_ID_BYTES);
            message->head = &head->base;
            rpc_fan_send(&fan, i, device->node, METHOD_BLOB_DELETE, set.epoch, message);
            up[i] = client->directory.device_up(client->directory.ctx, devices[i]);
            awaited += up[i];
            pending++;
        }
        rpc_message_unref(message);
    }
    /* A machine that lost power is silent, and each blob would wait for it until the deadline. */
    for (bool waits = rc == 0; waits && awaited > 0 && (next = rpc_fan_next(&fan, deadline, &reply)) != -ENOENT;) {
        waits = next == 0;   /* Also after a failure: the other answers tell whether stand-ins have fragments. */
        if (next == 0) {
            awaited -= up[reply->tag];
            pending--;
            found += reply->message && reply->message->head && ((const Rs__BlobDeleteReply *)reply->message->head)->chunks > 0;
        }
        if (rc)
            continue;
        if (next)
            rc = error_set(err, next, "blob delete: %s", error_text(next));
        else if (reply->code)
            rc = error_set(err, reply->code == -E_CONFLICT ? -E_CONFLICT : -E_UNAVAILABLE, "device %u did not delete: %.160s", devices[reply->tag],
                           reply->text[0] ? reply->text : error_text(reply->code));
    }
    if (rc == 0 && pending > 0)
        rc = error_set(err, -E_UNAVAILABLE, "blob delete: %u of its devices are out of service", pending);
    rpc_fan_close(&fan);
    if (rc != -E_CONFLICT)
        tell_stand_ins(client, extent, found, rc == 0);
    return rc;
}
