/* proxy/kms/objects.c - see objects.h. */
#include "proxy/kms/objects.h"

#include <stdio.h>

#include "proxy/kms/deleted.h"
#include "proxy/kms/private.h"

/* The client's pairs and the ARN; a pair of that name that the client gave is the client's business. */
static int context_of(struct slice bucket, struct slice name, struct slice given, bool bucket_key,
                      struct arena *arena, struct slice *ret, struct error *err)
{
    const struct slice arn_name = SLICE("aws:s3:arn");
    struct kms_pair   *pairs;
    uint32_t           count = 0, room = 2;
    struct slice       rest = given;
    struct kms_pair    pair;
    bool               has_arn = false;

    while (kms_context_next(&rest, &pair))
        room++;
    pairs = arena_array(arena, struct kms_pair, room);
    if (!pairs)
        return error_set(err, -ENOMEM, "out of memory");
    while (kms_context_next(&given, &pair)) {
        has_arn |= slice_equal(pair.name, arn_name);
        pairs[count++] = pair;
    }
    if (!has_arn) {
        const char *arn = arena_printf(arena, "arn:aws:s3:::%.*s%s%.*s", SLICE_ARG(bucket), bucket_key ? "" : "/",
                                       SLICE_ARG(bucket_key ? SLICE_NONE : name));
        if (!arn)
            return error_set(err, -ENOMEM, "out of memory");
        pairs[count++] = (struct kms_pair) { arn_name, slice_str(arn) };
    }
    return kms_context_pack(pairs, count, arena, ret, err);
}

static int context_of_record(const struct container *container, struct slice name, const Rs__Encryption *record,
                             struct arena *arena, struct slice *ret, struct error *err)
{
    struct slice bucket = record->bound_bucket.len ? pb_slice(record->bound_bucket) : container->name;

    return context_of(bucket, name, pb_slice(record->kms_context), record->bucket_key, arena, ret, err);
}

struct kms_wish kms_default_wish(const struct container *container)
{
    struct default_encryption e = container_encryption(container);
    const struct slice        prefix = SLICE("AUTH_");
    struct slice              project = container->account;

    if (slice_starts(project, prefix))
        project = slice_from(project, prefix.size);
    return (struct kms_wish) { .project = project, .key = e.key_id, .bucket_key = e.bucket_key };
}

int kms_object_new_key(struct kms *kms, const struct kms_caller *caller, const struct container *container,
                       struct slice name, const struct kms_wish *wish, struct arena *arena,
                       struct put_encryption *ret, struct error *err)
{
    struct kms_data_key    *made = arena_new(arena, struct kms_data_key);
    struct slice            context;
    int                     rc;

    if (!made)
        return error_set(err, -ENOMEM, "out of memory");
    rc = context_of(container->name, name, wish->context, wish->bucket_key, arena, &context, err);
    if (rc == 0)
        rc = kms_data_key_new(kms, caller, wish->project, wish->key, context, arena, made, err);
    if (rc)
        return rc;
    *ret = (struct put_encryption) { .kind = ENCRYPTION_KMS, .given_key = &made->key, .kms_blob = made->blob,
                                     .kms_context = wish->context, .bucket_key = wish->bucket_key };
    return 0;
}

int kms_object_key(struct kms *kms, const struct kms_caller *caller, const struct container *container,
                   struct slice name, const Rs__Encryption *record, struct arena *arena, const struct crypt_key **ret_key,
                   struct error *err)
{
    struct crypt_key       *key = arena_new(arena, struct crypt_key);
    struct slice            context;
    int                     rc;

    if (!key)
        return error_set(err, -ENOMEM, "out of memory");
    rc = context_of_record(container, name, record, arena, &context, err);
    if (rc == 0)
        rc = kms_data_key_open(kms, caller, slice_of(record->kms_blob.data, record->kms_blob.len), context, arena, key, err);
    if (rc == 0)
        *ret_key = key;
    return rc;
}

int kms_restored_object_key(struct kms *kms, const struct container *container, struct slice name, const Rs__Encryption *record,
                            struct arena *arena, const struct crypt_key **ret_key, struct error *err)
{
    struct slice   context, plain = SLICE_NONE;
    struct kms_key key;
    int            rc = context_of_record(container, name, record, arena, &context, err);

    if (rc == 0)
        rc = kms_find_for_restore(kms, pb_slice(record->kms_blob), arena, &key, err);
    if (rc == 0)
        rc = kms_open(kms, &key, context, pb_slice(record->kms_blob), arena, &plain, err);
    *ret_key = (const struct crypt_key *)plain.data;
    return rc == 0 && plain.size != sizeof **ret_key ? -E_CORRUPT : rc;
}

/* The key is the project's own, or a grant names the whole project. */
static bool project_may(const char *project, const struct kms_key *key, enum kms_action action, struct slice context)
{
    struct identity_context who = { .principal = IDENTITY_KEYSTONE };

    snprintf(who.project_id, sizeof who.project_id, "%s", project);
    return strcmp(key->record->project, project) == 0 ||
           kms_allowed(&(struct kms_caller) { .who = &who, .s3 = true }, key, action, context, NULL) == 0;
}

int kms_restored_object_new_key(struct kms *kms, const char *project, const struct container *container, struct slice name,
                                struct arena *arena, struct put_encryption *ret, struct error *err)
{
    const struct kms_wish wish = kms_default_wish(container);
    struct kms_data_key  *made = arena_new(arena, struct kms_data_key);
    struct slice          context;
    struct kms_key        key;
    int                   rc = made ? context_of(container->name, name, SLICE_NONE, wish.bucket_key, arena, &context, err) : -ENOMEM;

    if (rc == 0)
        rc = wish.key.size ? kms_find(kms, slice_str(project), wish.key, false, arena, &key, err)
                           : kms_s3_key(kms, slice_str(project), arena, &key, err);
    if (rc == 0)
        rc = project_may(project, &key, KMS_DO_GENERATE_DATA_KEY, context) ? kms_usable(&key, err) : kms_fail(err, KMS_ACCESS_DENIED);
    if (rc == 0)
        rc = kms_data_key_make(kms, &key, context, arena, made, err);
    if (rc == 0)
        *ret = (struct put_encryption) { .kind = ENCRYPTION_KMS, .given_key = &made->key, .kms_blob = made->blob,
                                         .bucket_key = wish.bucket_key };
    return rc;
}

/* Disabling a key revokes it until its owner enables it, so no restore goes around that. A deletion cannot be taken back. */
int kms_object_plan_restore(struct kms *kms, const char *project, const struct container *container, struct slice name,
                            const Rs__Encryption *record, struct arena *arena, struct kms_restore_plan *ret, struct error *err)
{
    struct slice   context;
    struct kms_key key;
    int            rc = kms_find_for_restore(kms, pb_slice(record->kms_blob), arena, &key, err);

    if (rc || (rc = context_of_record(container, name, record, arena, &context, err)) != 0)
        return rc;
    int state = kms_usable(&key, NULL);
    if (state == KMS_DISABLED)
        return error_set(err, state, "its KMS key %s is disabled; enable the key first", key.record->id);
    *ret = (struct kms_restore_plan) { .id = key.record->id, .usable = state == 0,
                                       .may_hand_over = strcmp(key.record->project, project) == 0 };
    if (ret->usable)
        return 0;
    ret->may_hand_over = project_may(project, &key, KMS_DO_DECRYPT, context);
    return ret->may_hand_over ? 0 : error_set(err, state, "another project has deleted its KMS key %s", ret->id);
}

int kms_object_hand_over(struct kms *kms, struct slice project, const struct container *container, struct slice name,
                         Rs__Encryption *record, struct arena *arena, struct error *err)
{
    const struct crypt_key *data_key = NULL;
    struct slice            context, blob = SLICE_NONE;
    struct kms_key          key;
    int                     rc = context_of_record(container, name, record, arena, &context, err);

    if (rc == 0)
        rc = kms_s3_key(kms, project, arena, &key, err);
    if (rc || (rc = kms_restored_object_key(kms, container, name, record, arena, &data_key, err)) != 0)
        return rc;
    rc = kms_seal(kms, &key, context, slice_of(data_key->bytes, sizeof data_key->bytes), arena, &blob, err);
    crypt_wipe((struct crypt_key *)(uintptr_t)data_key);
    record->kms_blob = pb_data(blob);
    return rc;
}
