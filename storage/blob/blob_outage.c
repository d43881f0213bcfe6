/* storage/blob/blob_outage.c - see blob_outage.h. */
#include "storage/blob/blob_outage.h"

#include <assert.h>
#include <stdlib.h>

#include "base/record.h"
#include "storage/blob/blob_private.h"
#include "storage/device/device.h"

enum { FRAGMENT_SAMPLES = 8, LOAD_SAMPLES = 128 };

/* As if no drive were full. */
static bool place_sample(const struct blob_client *client, const struct ring *ring,
                         const struct policy *policy, uint32_t sample, struct blob_places *ret_places)
{
    uint8_t id[BLOB_ID_BYTES] = {0};

    put_u32be(id, sample);
    blob_places_init(ret_places, client, ring, policy, id);
    ret_places->use_reserve = true;
    blob_place(ret_places, BLOB_UP);
    return blob_places_complete(ret_places);
}

uint32_t blob_estimate_fragments(const struct blob_client *client, const struct ring *ring,
                                 const struct policy *policy)
{
    struct blob_places places;
    uint32_t sum = 0;

    for (uint32_t i = 0; i < FRAGMENT_SAMPLES; i++)
        sum += place_sample(client, ring, policy, i, &places) ? places.count : policy_fragments(policy);
    return (sum + FRAGMENT_SAMPLES / 2) / FRAGMENT_SAMPLES;
}

struct outage {
    struct blob_client client; /* Only its directory is set. */
    const struct ring *ring;
    const struct ring_device *away;
};

static bool is_spared(void *ctx, uint16_t id)
{
    const struct outage *outage = ctx;
    const struct ring_device *drive = ring_device(outage->ring, id);

    return drive && !(outage->away && ring_same_domain(drive, outage->away, RING_HOST));
}

int blob_estimate_load(const struct ring *ring, const struct policy *policy, const struct ring_device *away,
                       double bytes, double *io_bytes)
{
    struct outage *outage = calloc(1, sizeof *outage);
    struct blob_places places;
    uint32_t sample = 0;

    if (!outage)
        return -ENOMEM;
    outage->client.directory = (struct blob_directory){.ctx = outage, .device_up = is_spared};
    outage->ring = ring;
    outage->away = away;
    for (; sample < LOAD_SAMPLES && place_sample(&outage->client, ring, policy, sample, &places); sample++)
        for (uint32_t slot = 0; slot < places.count; slot++)
            if (places.alive >> slot & 1)
                io_bytes[places.device[slot]] += bytes / policy->k / LOAD_SAMPLES;
    free(outage);
    return sample == LOAD_SAMPLES ? 0 : -E_UNAVAILABLE;
}

static void ask_drive(struct rpc_fan *fan, const struct ring_device *drive, const struct policy *policy,
                      const struct blob_count *blobs, uint32_t count)
{
    struct rpc_message *message = rpc_message_new();
    uint32_t segment_bytes = policy->k * policy_unit(policy);

    if (!message)
        return;
    Rs__BlobHave *head = record_new(&message->arena, &rs__blob_have__descriptor);
    uint8_t *ids = arena_alloc(&message->arena, (size_t)count * BLOB_ID_BYTES);
    uint32_t *ends = arena_array(&message->arena, uint32_t, count);
    if (head && ids && ends) {
        for (size_t i = 0; i < count; i++) {
            memcpy(ids + i * BLOB_ID_BYTES, blobs[i].id, BLOB_ID_BYTES);
            ends[i] = (blobs[i].size + segment_bytes - 1) / segment_bytes;
        }
        head->device = drive->id;
        head->blobs = pb_data(slice_of(ids, (size_t)count * BLOB_ID_BYTES));
        head->ends = ends;
        head->n_ends = count;
        message->head = &head->base;
        rpc_fan_send(fan, drive->id, drive->node, METHOD_BLOB_HAVE, 0, message);
    }
    rpc_message_unref(message);
}

void blob_count_fragments(struct blob_client *client, const struct policy *policy, struct blob_count *blobs,
                          uint32_t count, int64_t deadline)
{
    const struct blob_directory *d = &client->directory;
    const struct ring *ring = d->ring(d->ctx, policy->index);
    const struct rpc_reply *reply;
    struct rpc_fan fan;

    assert(count > 0 && count <= BLOB_COUNT_MAX);
    for (uint32_t i = 0; i < count; i++)
        blobs[i].fragments = 0;
    rpc_fan_open(&fan, client->rpc, deadline);
    for (uint32_t id = 0; ring && id < ring_device_end(ring); id++)
        if (ring_device(ring, (uint16_t)id) && d->device_up(d->ctx, (uint16_t)id))
            ask_drive(&fan, ring_device(ring, (uint16_t)id), policy, blobs, count);
    while (rpc_fan_next(&fan, deadline, &reply) == 0) {
        const Rs__BlobHaveReply *held =
            reply->code == 0 && reply->message ? (const Rs__BlobHaveReply *)reply->message->head : NULL;

        for (uint32_t i = 0; held && held->n_whole == count && i < count; i++)
            blobs[i].fragments += (uint32_t)__builtin_popcount(held->whole[i]);
    }
    rpc_fan_close(&fan);
}
