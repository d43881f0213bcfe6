/* identity/encryption.h - the setting that encrypts all new data of a project or of the cloud.
 *
 * It is in the model, because every service of every proxy has that in memory. One place obeys it for each kind:
 * container_encryption() for objects, cinder_volume_add() for volumes and shares, make_own() for servers' disks,
 * and the callers of image_sink_encrypt() for images. */
#ifndef IDENTITY_ENCRYPTION_H
#define IDENTITY_ENCRYPTION_H

#include "identity/identity.h"

#define ENCRYPTION_OF_CLOUD "cloud" /* In the place of a project's ID. */

/* Is the setting on for this project, or for the cloud? The simulator has no identity, and passes NULL.
 * These three work on any loop. */
bool encryption_is_required(const struct identity *identity, const char *project_id);
/* The same for an account of the object service. The cloud's own accounts are never covered. */
bool encryption_covers_account(const struct identity *identity, struct slice account);
/* Is it on for exactly this project, or for ENCRYPTION_OF_CLOUD? */
bool encryption_is_set(const struct identity *identity, const char *id);
/* -ENOENT: there is no such project. */
WAITS int encryption_set(struct identity *identity, const char *id, bool on);

#endif
