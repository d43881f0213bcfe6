/* proxy/backup/volume/listing.h - the part objects that a listing shows of a series of sealed backups.
 *
 * A listing may lag or lack anything, so it proves only what it has. */
#ifndef PROXY_BACKUP_VOLUME_LISTING_H
#define PROXY_BACKUP_VOLUME_LISTING_H

#include "proxy/backup/volume/backup.h"

struct series_object {
    uint64_t backup; /* A hash of its ID. */
    uint32_t size, part : 31;
    uint32_t complete : 1; /* For presence.c: the listing has all that the object's index needs. */
};

/* Begins as zeros. */
struct series_listing {
    struct series_object *objects; /* By backup, then by part. */
    size_t count, capacity;
};

/* Lists the series of the backup at 'place'. Call series_listing_done() also after a failure. */
WAITS int series_listing_take(const struct backups *b, const struct backup_place *place,
                              struct series_listing *ret, struct error *err);
void series_listing_done(struct series_listing *listing);
/* NULL: it is not listed. */
struct series_object *series_listing_find(const struct series_listing *listing, const uint8_t *backup_id,
                                          uint32_t part);
/* The objects of one backup, which lie together. */
const struct series_object *series_listing_of(const struct series_listing *listing, const uint8_t *backup_id,
                                              size_t *ret_count);

#endif
