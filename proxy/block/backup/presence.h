/* proxy/block/backup/presence.h - checks the presence and size of sealed backups' objects without reading their data. */
#ifndef PROXY_BLOCK_BACKUP_PRESENCE_H
#define PROXY_BLOCK_BACKUP_PRESENCE_H

#include "proxy/block/backup/backup.h"

/* The part objects of one series. Begins as zeros. */
struct series_listing {
    struct series_object *objects;
    size_t count, capacity;
};
WAITS int series_listing_take(const struct backups *b, const struct backup_place *place,
                              struct series_listing *ret, struct error *err);
void series_listing_done(struct series_listing *listing);

/* '*io_digest' is from the backup's last good check, or 0. The listing may lag or lack anything.
 * -ENOENT, -E_CORRUPT: as backup_check(). */
WAITS int backup_check_presence(const struct backups *b, const struct backup_place *place,
                                const struct series_listing *listing, uint64_t *io_digest, uint32_t *ret_part,
                                struct error *err);

#endif
