/* See wrap.h. */
#include "proxy/kms/wrap.h"

#include "proxy/kms/private.h"

#define CONTEXT_BYTES 17
#define NOUN_AT 11 /* The context ends with "volume" or the like. */

static const struct {
    const char *owner; /* Not a possible project ID. */
    const char *alias, *description;
    char context[CONTEXT_BYTES + 1]; /* Packed. */
} purposes[] = {
    [KMS_FOR_VOLUMES] = {".volumes", "alias/aws/ebs", "Protects the data keys of encrypted volumes",
                         "\x07\0purpose\x06\0volume"},
    [KMS_FOR_SECRETS] = {".secrets", "alias/aws/secretsmanager", "Protects the data keys of secrets",
                         "\x07\0purpose\x06\0secret"},
    [KMS_FOR_BACKUPS] = {".backups", "alias/aws/backup", "Protects the data keys of backups",
                         "\x07\0purpose\x06\0backup"},
};

static int explain(enum kms_purpose purpose, int rc, struct error *err)
{
    if (rc <= 0)
        return rc;
    return error_set(err, -E_FORBIDDEN, "the key service of this cluster does not have the %s's key",
                     purposes[purpose].context + NOUN_AT);
}

int kms_wrap(struct kms *kms, enum kms_purpose purpose, struct slice key, struct arena *arena,
             struct slice *ret_blob, struct error *err)
{
    struct kms_key wrapping;
    int rc = kms_managed_key(kms, slice_str(purposes[purpose].owner), purposes[purpose].alias,
                             purposes[purpose].description, arena, &wrapping, err);

    if (rc == 0)
        rc = kms_seal(kms, &wrapping, slice_of(purposes[purpose].context, CONTEXT_BYTES), key, arena,
                      ret_blob, err);
    return explain(purpose, rc, err);
}

int kms_unwrap(struct kms *kms, enum kms_purpose purpose, struct slice blob, struct arena *arena,
               struct slice *ret_key, struct error *err)
{
    struct kms_key wrapping;
    int rc = kms_find_by_blob(kms, blob, arena, &wrapping, err);

    if (rc == 0 && strcmp(wrapping.record->project, purposes[purpose].owner) != 0)
        rc = KMS_INCORRECT_KEY;
    if (rc == 0)
        rc = kms_open(kms, &wrapping, slice_of(purposes[purpose].context, CONTEXT_BYTES), blob, arena,
                      ret_key, err);
    return explain(purpose, rc, err);
}
