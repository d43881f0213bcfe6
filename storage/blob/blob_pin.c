/* The task that renews a process's pins, and a drive's table of them. */
#include "storage/blob/blob_pin.h"

#include <stdlib.h>
#include <xxhash.h>

#include "base/counter.h"
#include "base/schedule/flow.h"
#include "base/record.h"
#include "storage/blob/blob_private.h"
#include "storage/blob/blob_room.h"
#include "storage/device/device.h"

COUNTER(blob_pins_refused, "Blobs of long reads that a drive could not pin because it has too many pins.");

enum { ROUND_MS = 500, ROUND_PLACES = 256 * 1024, CALL_BLOBS = 16384 };

/* --- The reader. --- */

/* Belongs to its task, which ends when there is no pin. Only then may the client be gone. */
struct blob_pinner {
    struct blob_client *client;
    struct task *task;
    LIST_HEAD(, blob_pin) pins;
};

struct place {
    uint32_t node;
    uint16_t device;
    const uint8_t *blob;
};

struct places {
    struct place *at;
    size_t count, capacity;
};

static void add_places(struct blob_client *client, struct places *places, const Rs__Extent *extent)
{
    const struct ring *ring = client->directory.ring(client->directory.ctx, (uint16_t)extent->policy);
    uint16_t devices[BLOB_DEVICES_MAX];

    if (!ring || extent->blob.len != BLOB_ID_BYTES)
        return;
    if (places->count + BLOB_DEVICES_MAX > places->capacity) {
        size_t capacity = 2 * places->capacity + BLOB_DEVICES_MAX;
        struct place *more = reallocarray(places->at, capacity, sizeof *more);
        if (!more)
            return;
        *places = (struct places){more, places->count, capacity};
    }
    uint32_t count = blob_devices(ring, extent, devices);
    for (uint32_t i = 0; i < count; i++) {
        const struct ring_device *device = ring_device(ring, devices[i]);
        if (device)
            places->at[places->count++] = (struct place){device->node, devices[i], extent->blob.data};
    }
}

static int by_device(const void *a, const void *b)
{
    const struct place *x = a, *y = b;

    return x->device != y->device ? x->device - y->device : memcmp(x->blob, y->blob, BLOB_ID_BYTES);
}

/* Nobody waits for the answer: a lease outlasts several lost renewals. */
static void send_pins(struct blob_client *client, const struct place *places, size_t count)
{
    struct rpc_message *message = rpc_message_new();
    Rs__BlobPin *head = message ? record_new(&message->arena, &rs__blob_pin__descriptor) : NULL;
    uint8_t *ids = head ? arena_alloc(&message->arena, count * BLOB_ID_BYTES) : NULL;
    struct rpc_fan fan;

    if (ids) {
        for (size_t i = 0; i < count; i++)
            memcpy(ids + i * BLOB_ID_BYTES, places[i].blob, BLOB_ID_BYTES);
        head->device = places->device;
        head->blobs = pb_data(slice_of(ids, count * BLOB_ID_BYTES));
        message->head = &head->base;
        rpc_fan_open(&fan, client->rpc, env_now(client->env) + BLOB_TELL_MS * NS_PER_MS);
        rpc_fan_send(&fan, 0, places->node, METHOD_BLOB_PIN, 0, message);
        rpc_fan_close(&fan);
    }
    rpc_message_unref(message);
}

/* Does not wait, so no pin goes meanwhile. Those beyond a round's share are still due in the next one. */
static void renew_due(struct blob_pinner *pinner)
{
    struct blob_client *client = pinner->client;
    struct places places = {.at = NULL};
    int64_t now = env_now(client->env);
    /* Garbage waits only seconds while room is scarce, and a lost pin must be repeated before then. */
    int64_t period_ms = blob_room_is_scarce(client) ? BLOB_PIN_RENEW_MS / 5 : BLOB_PIN_RENEW_MS;

    for (struct blob_pin *pin = LIST_FIRST(&pinner->pins); pin && places.count < ROUND_PLACES;
         pin = LIST_NEXT(pin, link)) {
        if (pin->due > now)
            continue;
        pin->due = now + period_ms * NS_PER_MS;
        for (size_t i = 0; i < pin->count; i++)
            add_places(client, &places, pin->extents[i]);
    }
    if (places.count)
        qsort(places.at, places.count, sizeof *places.at, by_device);
    for (size_t first = 0, end = 0; first < places.count; first = end) {
        while (end < places.count && end - first < CALL_BLOBS &&
               places.at[end].device == places.at[first].device)
            end++;
        send_pins(client, places.at + first, end - first);
    }
    free(places.at);
}

WAITS static void pinner_task(void *arg)
{
    struct blob_pinner *pinner = arg;

    task_set_flow(FLOW_SYSTEM); /* It renews the pins of all readers. */
    pinner->task = task_self();
    while (!LIST_EMPTY(&pinner->pins)) {
        if (task_cancelled())
            task_park_shielded(); /* The readers are unwinding too. */
        else if (task_park(env_now(pinner->client->env) + ROUND_MS * NS_PER_MS) == -ETIMEDOUT &&
                 !LIST_EMPTY(&pinner->pins))
            renew_due(pinner);
    }
    free(pinner);
}

void blob_pin(struct blob_client *client, struct blob_pin *pin, Rs__Extent *const *extents, size_t count)
{
    if (!client->pinner) {
        struct blob_pinner *pinner = calloc(1, sizeof *pinner);
        if (!pinner || env_spawn(client->env, "blob-pins", pinner_task, pinner)) {
            free(pinner);
            return;
        }
        pinner->client = client;
        client->pinner = pinner;
    }
    *pin = (struct blob_pin){.pinner = client->pinner,
                             .extents = extents,
                             .count = count,
                             .due = env_now(client->env) + BLOB_PIN_AFTER_MS * NS_PER_MS};
    LIST_INSERT_HEAD(&client->pinner->pins, pin, link);
}

void blob_unpin(struct blob_pin *pin)
{
    struct blob_pinner *pinner = pin->pinner;

    if (!pinner)
        return;
    LIST_REMOVE(pin, link);
    pin->pinner = NULL;
    if (!LIST_EMPTY(&pinner->pins))
        return;
    pinner->client->pinner = NULL;
    if (pinner->task)
        task_unpark(pinner->task);
}

/* --- The drive. --- */

struct blob_lease {
    struct blob_lease *next;
    int64_t until;
    uint8_t blob[BLOB_ID_BYTES];
};

static void drop_expired(struct blob_leases *leases, struct blob_lease **link, int64_t now)
{
    while (*link) {
        struct blob_lease *lease = *link;
        if (lease->until > now) {
            link = &lease->next;
            continue;
        }
        *link = lease->next;
        leases->count--;
        free(lease);
    }
}

/* The link to the blob's lease, or the end of its bucket. */
static struct blob_lease **find(struct blob_leases *leases, const uint8_t *blob, int64_t now)
{
    struct blob_lease **link = &leases->bucket[XXH3_64bits(blob, BLOB_ID_BYTES) % BLOB_PIN_BUCKETS];

    drop_expired(leases, link, now);
    while (*link && memcmp((*link)->blob, blob, BLOB_ID_BYTES) != 0)
        link = &(*link)->next;
    return link;
}

int blob_leases_renew(struct blob_leases *leases, const uint8_t blob[BLOB_ID_BYTES], int64_t now)
{
    if (!leases->bucket)
        leases->bucket = calloc(BLOB_PIN_BUCKETS, sizeof(struct blob_lease *));
    if (!leases->bucket)
        return -ENOMEM;
    struct blob_lease **link = find(leases, blob, now);
    if (!*link) {
        *link = leases->count < BLOB_PINS_MAX ? calloc(1, sizeof **link) : NULL;
        if (!*link) {
            counter_inc(blob_pins_refused);
            return -E_LIMIT;
        }
        memcpy((*link)->blob, blob, BLOB_ID_BYTES);
        leases->count++;
    }
    (*link)->until = now + BLOB_PIN_LEASE_MS * NS_PER_MS;
    return 0;
}

bool blob_leases_has(struct blob_leases *leases, const uint8_t blob[BLOB_ID_BYTES], int64_t now)
{
    return leases->count && *find(leases, blob, now);
}

void blob_leases_done(struct blob_leases *leases)
{
    for (uint32_t i = 0; leases->bucket && i < BLOB_PIN_BUCKETS; i++)
        drop_expired(leases, &leases->bucket[i], INT64_MAX);
    free(leases->bucket);
}
