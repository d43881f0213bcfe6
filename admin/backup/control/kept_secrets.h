/* admin/backup/control/kept_secrets.h - the secrets that a restore must not take back (docs/formats/secrets.md).
 *
 * Objects stay on the drives when the control store goes back, so their master keys have to stay too. And a secret that
 * was replaced may be a thief's. Each node where a restore can run therefore keeps these records in a file. */
#ifndef ADMIN_BACKUP_CONTROL_KEPT_SECRETS_H
#define ADMIN_BACKUP_CONTROL_KEPT_SECRETS_H

#include "cluster/cloud_private.h"
#include "control/keyset.h"

#define KEPT_SECRETS_FILE "control-secrets"
#define REPLACEMENT_KEY "secrets-replacement"
/* The ID of the last replacement's master key, in hexadecimal. Drives have it in their copy of the layout. */
#define REPLACED_MASTER_KEY "cluster/master-key"
#define MASTER_KEYS "object/master-keys/"
/* The records of the KMS key that wraps the keys of all disks. The first encrypted disk makes it. */
#define DISKS_KMS "kms/.volumes/"
#define DISKS_KMS_KEYS DISKS_KMS "key/"

/* The prefixes of the file's records. Ends with NULL. */
extern const char *const kept_secrets[];

/* Brings this node's file up to date, if it is to have one. A key that only the file has goes back to the store. */
WAITS int kept_secrets_save(struct cloud *cloud, struct error *err);
/* Erases the file if the node has left, or has given up the roles that keep one. */
WAITS int kept_secrets_give_up(struct cloud *cloud, struct error *err);
/* Saves now and every minute. */
int kept_secrets_follow(struct cloud *cloud);
/* The file in that directory, into an empty set. -ENOENT, and errors as keyset_load(). */
WAITS int kept_secrets_load(const char *directory, struct keyset *ret, struct error *err);

#endif
