/* proxy/backup/target/lifecycle.h - finds out whether deleting a backup frees its space at a target, and whether the target
 * deletes or archives backups by itself. */
#ifndef PROXY_BACKUP_TARGET_LIFECYCLE_H
#define PROXY_BACKUP_TARGET_LIFECYCLE_H

#include "proxy/backup/target/client.h"

/* Does this LifecycleConfiguration expire all noncurrent versions below the prefix? Pure. */
bool target_lifecycle_expires_versions(struct slice xml, const char *prefix, struct arena *arena);
/* Does it expire any current objects below the prefix? Pure. */
bool target_lifecycle_expires_backups(struct slice xml, const char *prefix, struct arena *arena);
/* The archive class to which it moves any current objects below the prefix; NULL: there is none. Pure. */
const char *target_lifecycle_archive_class(struct slice xml, const char *prefix, struct arena *arena);
/* After target_probe(). A constant sentence for the operator; NULL: there is no reason to warn. */
WAITS const char *target_find_warning(struct target_client *client, int64_t deadline);

#endif
