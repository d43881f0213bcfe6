/* proxy/kms/deleted.h - deleted keys, whose material stays for as long as backups need it.
 *
 * No request finds such a key. Only these calls do, and they ask for nobody's rights. On the control loop. */
#ifndef PROXY_KMS_DELETED_H
#define PROXY_KMS_DELETED_H

#include "proxy/kms/kms.h"

/* As kms_find_by_blob(), and also finds a deleted key: its record has 'deleted_s'. */
WAITS int kms_find_for_restore(struct kms *kms, struct slice blob, struct arena *arena,
                               struct kms_key *ret_key, struct error *err);
/* The ID of the key that a blob names, borrowed from the blob. Empty: it is no blob of this service. */
struct slice kms_id_of_blob(struct slice blob);
/* Destroys the material of each deleted key for which 'is_needed' is false. */
WAITS int kms_destroy_deleted(struct kms *kms, bool (*is_needed)(void *ctx, const Rs__KmsKey *key),
                              void *ctx);

#endif
