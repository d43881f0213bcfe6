/* Wraps the data keys of encrypted volumes, of sealed backups and of the key manager's secrets.
 *
 * The wrapping key belongs to the service, not to a project. A volume can therefore change its
 * project, and no tenant can disable the key or have it decrypt. It is created on first use. */
#ifndef PROXY_KMS_WRAP_H
#define PROXY_KMS_WRAP_H

#include "proxy/kms/kms.h"

enum kms_purpose { KMS_FOR_VOLUMES, KMS_FOR_SECRETS, KMS_FOR_BACKUPS };

/* Results are in the arena; the caller wipes 'ret_key'. Both return 0 or a negative code, -E_FORBIDDEN
 * if the key service refuses. */
WAITS int kms_wrap(struct kms *kms, enum kms_purpose purpose, struct slice key, struct arena *arena,
                   struct slice *ret_blob, struct error *err);
WAITS int kms_unwrap(struct kms *kms, enum kms_purpose purpose, struct slice blob, struct arena *arena,
                     struct slice *ret_key, struct error *err);

#endif
