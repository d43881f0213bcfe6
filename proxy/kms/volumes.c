/* proxy/kms/volumes.c - wraps the data keys of encrypted volumes. */
#include "proxy/kms/volumes.h"

#include "proxy/kms/private.h"

#define OWNER ".volumes" /* Not a possible project ID. */
#define ALIAS "aws/ebs"
#define CONTEXT SLICE("\x07\0purpose\x06\0volume") /* Packed. */

static int explain(int rc, struct error *err)
{
    if (rc <= 0)
        return rc;
    return error_set(err, -E_FORBIDDEN, "the key service of this cluster does not have the volume's key");
}

int kms_volume_key_wrap(struct kms *kms, struct slice key, struct arena *arena, struct slice *ret_blob,
                        struct error *err)
{
    struct kms_key wrapping;
    int rc = kms_managed_key(kms, SLICE(OWNER), "alias/" ALIAS, "Protects the data keys of encrypted volumes",
                             arena, &wrapping, err);

    if (rc == 0)
        rc = kms_seal(kms, &wrapping, CONTEXT, key, arena, ret_blob, err);
    return explain(rc, err);
}

int kms_volume_key_unwrap(struct kms *kms, struct slice blob, struct arena *arena, struct slice *ret_key,
                          struct error *err)
{
    struct kms_key wrapping;
    int rc = kms_find_by_blob(kms, blob, arena, &wrapping, err);

    if (rc == 0 && strcmp(wrapping.record->project, OWNER) != 0)
        rc = KMS_INCORRECT_KEY;
    if (rc == 0)
        rc = kms_open(kms, &wrapping, CONTEXT, blob, arena, ret_key, err);
    return explain(rc, err);
}
