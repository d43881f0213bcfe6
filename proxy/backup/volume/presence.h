/* proxy/backup/volume/presence.h - checks the presence and size of sealed backups' objects without reading their data. */
#ifndef PROXY_BACKUP_VOLUME_PRESENCE_H
#define PROXY_BACKUP_VOLUME_PRESENCE_H

#include "proxy/backup/volume/listing.h"

/* '*io_digest' is from the backup's last good check, or 0. The listing may lag or lack anything.
 * -ENOENT, -E_CORRUPT: as backup_check(). */
WAITS int backup_check_presence(const struct backups *b, const struct backup_place *place,
                                const struct series_listing *listing, uint64_t *io_digest, uint32_t *ret_part,
                                struct error *err);

#endif
