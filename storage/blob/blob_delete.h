/* Deletes many blobs with one call to each drive. A drive that is down, slow or failing holds up no other: the
 * caller learns which drives have not confirmed a blob, and comes back to them later. */
#ifndef STORAGE_BLOB_DELETE_H
#define STORAGE_BLOB_DELETE_H

#include "storage/blob/blob_private.h"

enum {
    BLOB_STAND_INS_MAX =
        16, /* Handoff drives that a deletion reaches. The scan for orphans covers the others. */
    BLOB_SHUNNED_SLOTS = 64,
    BLOB_SHUNNED_MS = 5000 /* A drive that failed or was late is not asked for so long. */
};

struct blob_deletion {
    uint8_t id[BLOB_ID_BYTES];
    uint16_t policy;
    bool unlisted;  /* Its extent lists no drives, as with volumes, so stand-ins may have fragments. */
    bool confirmed; /* A result: some drive has confirmed it. */
    bool pinned;    /* A result: some drive keeps it for a reader (blob_pin.h). */
    uint32_t count; /* Of drives. Those that confirm, or have left the cluster, are removed. */
    uint16_t device[BLOB_DEVICES_MAX];
};

/* What one caller remembers between calls. Zero-initialised but for the client. */
struct blob_deleter {
    struct blob_client *client;
    struct {
        uint16_t device;
        int64_t until;
    } shunned[BLOB_SHUNNED_SLOTS];
};

/* The scan for orphans stops while any replica of the owner's row is away, and comes too late for full drives. */
bool blob_orphans_may_pile_up(const struct blob_client *client, const struct ring *ring);

/* With every drive that may hold a fragment. -E_CORRUPT; -E_UNAVAILABLE: its ring is not known now. */
int blob_deletion_init(struct blob_deletion *deletion, struct blob_client *client, const Rs__Extent *extent);
/* Up to BLOB_DELETE_MAX. Stand-ins get one try, which may end up to 2 seconds after the deadline. */
WAITS void blob_delete_many(struct blob_deleter *deleter, struct blob_deletion *deletions, uint32_t count,
                            int64_t deadline);

#endif
