/* storage/blob/blob_rooms.h - what two rooms change for the writer of a blob (ring/rooms.h). */
#ifndef STORAGE_BLOB_ROOMS_H
#define STORAGE_BLOB_ROOMS_H

#include "storage/blob/blob_private.h"

/* Is the drive in another region, or in the other room? Readers then prefer others. */
static inline bool blob_distant(const struct blob_client *client, const struct ring_device *drive)
{
    return blob_far(client, drive) || rooms_is_elsewhere(client->directory.rooms, drive);
}

static inline uint32_t blob_room_out(const struct blob_client *client)
{
    return rooms_exist(client->directory.rooms) ? rooms_out(client->directory.rooms, env_now(client->env))
                                                : 0;
}

/* Copies in a room that is out count for nothing, or a writer there could go on behind a cut. */
static inline bool blob_is_given_up(const struct blob_client *client, const struct ring_device *drive)
{
    return rooms_exist(client->directory.rooms) && drive && drive->zone == blob_room_out(client);
}

/* Bits of the fragments that belong in a room that is out. They get no stand-in, which would fill the other room. */
uint32_t blob_places_excused(const struct blob_places *places);

/* For a writer that lacks drives: a room may just have gone silent. True: the witness has now given it up,
 * or the room may be back, so the writer should try once more. */
WAITS bool blob_await_verdict(const struct blob_client *client, int64_t deadline);

/* The copies of a chunk for the other room go there as one message: its receiver passes the chunk on. */
struct blob_relay {
    uint32_t slot;   /* The receiver's. */
    uint64_t behind; /* Bits of the slots that it passes the chunk to, and that have no answer yet. */
};
struct blob_relay blob_relay_plan(const struct blob_places *places);
/* Names the slots behind it in the receiver's message. Fails with -ENOMEM. */
int blob_relay_address(const struct blob_relay *relay, const struct blob_places *places,
                       struct rpc_message *message);

/* The receiver's side: sends the chunk on, and then adds the answers to its reply. */
void blob_relay_send(struct rpc_fan *fan, const struct rpc_request *request);
WAITS void blob_relay_collect(struct rpc_fan *fan, const struct rpc_request *request,
                              const struct blob_directory *directory, struct rpc_message *reply);

#endif
