/* Looks at a sealed backup whose key is not known yet. */
#ifndef PROXY_BACKUP_VOLUME_LOOK_H
#define PROXY_BACKUP_VOLUME_LOOK_H

#include "proxy/backup/volume/backup.h"

/* Writes the key to where the place's 'key' points. */
typedef int backup_key_opener(void *ctx, struct slice wrapped_key, struct error *err);

/* As backup_wrapped_key(), open_key() and backup_look() in turn, but fetches the manifest only once. */
WAITS int backup_look_opening(const struct backups *b, const struct backup_place *place,
                              backup_key_opener *open_key, void *ctx, struct arena *arena,
                              struct backup_info *ret_info, struct error *err);

#endif
