/* proxy/kms/volumes.h - wraps the data keys of encrypted volumes.
 *
 * The wrapping key belongs to the volume service, not to a project. A volume can therefore change its
 * project, and no tenant can disable the key or have it decrypt. It is created on first use. */
#ifndef PROXY_KMS_VOLUMES_H
#define PROXY_KMS_VOLUMES_H

#include "proxy/kms/kms.h"

/* Results are in the arena; the caller wipes 'ret_key'. Both return 0 or a negative code, -E_FORBIDDEN
 * if the key service refuses. */
WAITS int kms_volume_key_wrap(struct kms *kms, struct slice key, struct arena *arena, struct slice *ret_blob,
                              struct error *err);
WAITS int kms_volume_key_unwrap(struct kms *kms, struct slice blob, struct arena *arena,
                                struct slice *ret_key, struct error *err);

#endif
