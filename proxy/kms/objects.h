/* proxy/kms/objects.h - objects under keys of the key management service, for both dialects.
 *
 * An object, or an upload with all its parts, has a data key of its own; its record keeps the blob that opens to it. The
 * encryption context is "aws:s3:arn" (the object's ARN, or the bucket's with a bucket key) and what the client gave. Whoever
 * writes needs GenerateDataKey of the key, whoever reads or sends a part Decrypt. Errors are those of kms.h. */
#ifndef PROXY_KMS_OBJECTS_H
#define PROXY_KMS_OBJECTS_H

#include "proxy/kms/kms.h"
#include "proxy/object/object.h"

struct kms_wish {
    struct slice project;            /* Whose keys names without an ARN are. */
    struct slice key;                /* Empty: the project's key for S3. */
    struct slice context;            /* Packed; what the client gave. */
    bool         bucket_key;
};
/* For object_put_encrypt() or upload_encryption(); everything in it is in the arena. */
WAITS int kms_object_new_key(struct kms *kms, const struct kms_caller *caller, const struct container *container,
                             struct slice name, const struct kms_wish *wish, struct arena *arena,
                             struct put_encryption *ret_encryption, struct error *err);
/* What the container asks for by default; its owner's keys. */
struct kms_wish kms_default_wish(const struct container *container);
/* From the record of an object or upload; in the arena. */
WAITS int kms_object_key(struct kms *kms, const struct kms_caller *caller, const struct container *container,
                         struct slice name, const Rs__Encryption *record, struct arena *arena,
                         const struct crypt_key **ret_key, struct error *err);

/* For restores, on the control loop. Nobody's rights are asked for, and deleted keys count (deleted.h). The second seals the data
 * key anew, under the S3 key of the project. */
WAITS int kms_restored_object_key(struct kms *kms, const struct container *container, struct slice name, const Rs__Encryption *record,
                                  struct arena *arena, const struct crypt_key **ret_key, struct error *err);
WAITS int kms_object_hand_over(struct kms *kms, struct slice project, const struct container *container, struct slice name,
                               Rs__Encryption *record, struct arena *arena, struct error *err);

/* A new data key under the container's default key, for a restore by this project. The caller wipes it. */
WAITS int kms_restored_object_new_key(struct kms *kms, const char *project, const struct container *container, struct slice name,
                                      struct arena *arena, struct put_encryption *ret_encryption, struct error *err);

struct kms_restore_plan {
    const char *id;                  /* Of the key. */
    bool        usable;              /* If not, its deletion is pending or done, and the object needs another key. */
    bool        may_hand_over;       /* A restore may seal the object's data key anew. */
};
/* For an object in a backup of this project. A positive code, with a sentence: a restore cannot make it readable. */
WAITS int kms_object_plan_restore(struct kms *kms, const char *project, const struct container *container, struct slice name,
                                  const Rs__Encryption *record, struct arena *arena, struct kms_restore_plan *ret, struct error *err);

#endif
