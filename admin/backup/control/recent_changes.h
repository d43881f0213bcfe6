/* admin/backup/control/recent_changes.h - a proxy's notes of recent changes, kept outside the control store
 * (docs/formats/control-dump.md).
 *
 * After a restore they tell whose a newer volume is, and which users and keys had been deleted. They are hints:
 * a restore works without them. */
#ifndef ADMIN_BACKUP_CONTROL_RECENT_CHANGES_H
#define ADMIN_BACKUP_CONTROL_RECENT_CHANGES_H

#include "cluster/cloud_private.h"
#include "control/keyset.h"

/* Kinds of records, by prefix. Of those with a secret, only the key and what ends access are noted. Ends with a NULL prefix. */
struct recent_kind {
    const char *prefix, *word;
    bool secret;
};
extern const struct recent_kind recent_kinds[];

/* Noted in place of the record of a disabled user. */
#define RECENT_DISABLED "disabled"

WAITS void recent_changes_append(struct cloud *cloud, const struct control_change *change);
/* Adds the last change of each key after that time. In an entry, 'version' is 0 if the key was deleted. */
WAITS void recent_changes_load(struct env *env, const char *data, uint64_t cluster, uint64_t after_us,
                               struct keyset *set);

#endif
