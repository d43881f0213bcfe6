/* storage/blob/blob_room.h - what writers do on nearly full drives.
 *
 * A writer cannot repeat a blob that a full drive has cut short, so it has to wait before a drive is full. */
#ifndef STORAGE_BLOB_ROOM_H
#define STORAGE_BLOB_ROOM_H

#include "storage/blob/blob.h"

struct blob_places;

/* Whether a drive that takes new blobs has less room than its reserve. */
bool blob_room_is_scarce(const struct blob_client *client);
/* Whether the spare drive should take a fragment that belongs on the slow one. True while their room is unknown. */
bool blob_has_room_to_stand_in(const struct blob_client *client, uint16_t spare, uint16_t slow);

/* For a while, this process's writers slow down as the room runs out, and then wait for room. */
void blob_expect_room(struct blob_client *client);
/* The freeing of this policy's data has advanced. Writers to its drives, in any policy, wait anew. */
void blob_note_freeing(struct blob_client *client, uint16_t policy);
/* Whether a writer that has had no room on the ring's drives since then should go on waiting. 'ring' may be NULL. */
bool blob_room_may_come(const struct blob_client *client, const struct ring *ring, int64_t waiting_since);

/* The writers that share 'admitted_until' get a rate that would use up 'room' in two seconds.
 * Returns how long this write has to wait, at most half a second. */
int64_t blob_book_write(_Atomic int64_t *admitted_until, int64_t now, uint64_t bytes, uint64_t room);

/* Waits a moment for room. False: none is expected, writers have waited long enough, or the task is cancelled. */
WAITS bool blob_await_room(struct blob_client *client, const struct blob_places *places, int64_t deadline);
/* Such a wait has ended with room, so the next lack of room in the policy gets a whole wait again. */
void blob_note_room_came(struct blob_client *client, const struct blob_places *places);

/* Call before 'bytes' go to each of the places. Returns at once unless room is expected. */
WAITS void blob_pace_write(struct blob_client *client, const struct blob_places *places, uint32_t bytes,
                           int64_t deadline);

#endif
