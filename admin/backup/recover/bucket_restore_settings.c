/* admin/backup/recover/bucket_restore_settings.c - what a restored bucket and its objects inherit.
 *
 * By default a restore opens the data to nobody, lets nothing expire, and locks nothing. */
#include <stdlib.h>

#include "admin/backup/recover/bucket_restore.h"
#include "proxy/kms/objects.h"
#include "proxy/object/guard.h"

#define ARN "arn:aws:s3:::"
/* Documents. No restore inherits the others, such as replication and notifications, which write to other places. */
#define ALWAYS "cors tagging encryption ownership public-access-block swift-quoted-etags links-revoked"
#define ON_REQUEST "acl website lifecycle lifecycle-minimum"
#define UNNAMED                                                                                              \
    "replication-xml lifecycle-minimum sync-key sync-key_maker links-after" /* Parts of other settings. */
#define DEFAULT_KMS_KEY                                                                                      \
    "<ServerSideEncryptionConfiguration xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><Rule>"            \
    "<ApplyServerSideEncryptionByDefault><SSEAlgorithm>aws:kms</SSEAlgorithm>"                               \
    "</ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>"

/* --- The bucket policy. --- */

/* A policy may have one value in place of a list. */
static json_t *member_as_list(json_t *object, const char *name)
{
    json_t *value = json_object_get(object, name);

    if (value && !json_is_array(value))
        json_object_set_new(object, name, json_pack("[O]", value));
    return json_object_get(object, name);
}

static bool is_allow(const json_t *statement)
{
    return strcmp(json_text_of(statement, "Effect"), "Allow") == 0;
}

bool bucket_policy_has_deny(struct slice text)
{
    if (text.size == 0)
        return false;
    json_t *policy = json_loadb((const char *)text.data, text.size, 0, NULL);
    const json_t *statements = member_as_list(policy, "Statement");
    bool denies = statements == NULL;

    for (size_t i = 0; i < json_array_size(statements); i++)
        denies |= !is_allow(json_array_get(statements, i));
    json_decref(policy);
    return denies;
}

static void rename_resources(json_t *arns, const char *bucket)
{
    for (size_t i = 0; i < json_array_size(arns); i++) {
        const char *arn = json_string_value(json_array_get(arns, i));

        if (!slice_starts(slice_str(arn), SLICE(ARN)))
            continue;
        const char *key = strchr(arn, '/');
        if (key == NULL)
            key = arn[strlen(arn) - 1] == '*' ? "*" : "";
        json_array_set_new(arns, i, json_sprintf(ARN "%s%s", bucket, key));
    }
}

/* Deny statements always stay, or the copy would show readers and IAM users what the original hides. */
static int adapt_policy(Rs__RecoveryRestore *restore, const char *bucket, Rs__MetaItem *document,
                        struct arena *arena)
{
    json_t *policy = json_loadb((const char *)document->value.data, document->value.len, 0, NULL);
    json_t *statements = member_as_list(policy, "Statement");

    for (size_t i = json_array_size(statements); i-- > 0;) {
        json_t *statement = json_array_get(statements, i);

        rename_resources(member_as_list(statement, "Resource"), bucket);
        rename_resources(member_as_list(statement, "NotResource"), bucket);
        if (is_allow(statement) && !restore->job->all_settings) {
            json_array_remove(statements, i);
            restore_add_note(arena, restore, "Left out: the Allow statements of the bucket policy.");
        }
    }
    char *text = statements ? json_dumps(policy, JSON_COMPACT) : NULL;
    struct slice copy = text ? arena_dup(arena, slice_str(text)) : SLICE_NONE;
    document->value = pb_data(json_array_size(statements) ? copy : SLICE_NONE);
    free(text);
    json_decref(policy);
    return copy.data ? 0 : -ENOMEM;
}

/* --- The bucket. --- */

static bool grants_to_others(const Rs__MetaItem *document, struct arena *arena)
{
    const Rs__Acl *acl = RECORD_UNPACK(arena, rs__acl, pb_slice(document->value));

    for (size_t i = 0; acl && i < acl->n_grants; i++)
        if (!slice_equal(pb_slice(acl->grants[i]->id), pb_slice(acl->owner)))
            return true;
    return acl == NULL;
}

/* A bucket whose default key is deleted would take no objects. */
WAITS static int adapt_default_key(struct bucket_restore *br, Rs__ContainerConfig *config,
                                   Rs__MetaItem *document, struct error *err)
{
    const struct default_encryption e = container_encryption(&(struct container){.config = config});
    bool replaces = bucket_restore_changes_project(br->record);
    struct kms_key key;

    if (e.kind != ENCRYPTION_KMS)
        return 0;
    if (!replaces && e.key_id.size) {
        int rc = kms_find(br->cloud->services->kms, slice_str(br->record->project_id), e.key_id, true,
                          br->attempt->arena, &key, err);

        if (rc < 0)
            return rc;
        replaces = rc || key.record->state == RS__KMS_KEY__STATE__PENDING_DELETION;
        if (replaces)
            restore_add_note(br->attempt->arena, br->record,
                             "The default KMS key is deleted, so alias/aws/s3 replaces it.");
    }
    if (replaces)
        document->value = pb_data(SLICE(DEFAULT_KMS_KEY));
    return 0;
}

/* An empty value leaves the document out. */
static int adapt_document(Rs__RecoveryRestore *restore, const char *bucket, Rs__MetaItem *document,
                          struct arena *arena)
{
    struct slice name = pb_slice(document->name);

    if (slice_is(name, "policy"))
        return adapt_policy(restore, bucket, document, arena);
    if (slice_is(name, "lifecycle") && restore->job->all_settings)
        restore_add_note(
            arena, restore,
            "The lifecycle rules count from the objects' old times, and may delete them at once.");
    if (slice_starts(name, SLICE("link-key/"))) {
        if (!restore->job->all_settings) {
            restore_add_note(arena, restore, "Left out: the keys of share links.");
            document->value = pb_data(SLICE_NONE);
        }
        return 0;
    }
    if (rest_is_word(ALWAYS, name) || (restore->job->all_settings && rest_is_word(ON_REQUEST, name)))
        return 0;
    if (!rest_is_word(UNNAMED, name) && (!slice_is(name, "acl") || grants_to_others(document, arena)))
        restore_add_note(arena, restore, "Left out: the setting '%.*s'.", SLICE_ARG(name));
    document->value = pb_data(SLICE_NONE);
    return 0;
}

int bucket_restore_adapt_documents(struct bucket_restore *br, const char *bucket, Rs__ContainerConfig *config,
                                   struct error *err)
{
    size_t documents = 0;

    for (size_t i = 0; i < config->n_documents; i++) {
        Rs__MetaItem *document = config->documents[i];
        int rc = slice_is(pb_slice(document->name), "encryption")
                     ? adapt_default_key(br, config, document, err)
                     : adapt_document(br->record, bucket, document, br->attempt->arena);

        if (rc)
            return rc;
        if (document->value.len)
            config->documents[documents++] = document;
    }
    config->n_documents = documents;
    return 0;
}

int bucket_restore_adapt_config(struct bucket_restore *br, Rs__ContainerConfig *config, struct error *err)
{
    Rs__RecoveryRestore *restore = br->record;
    struct arena *arena = br->attempt->arena;
    size_t items = 0;
    int rc = bucket_restore_adapt_documents(br, restore->name, config, err);

    if (rc)
        return rc;
    config->name = pb_data(slice_str(restore->name));
    config->created_us = config->modified_us = config->state_us = (uint64_t)restore->created_at;
    if (restore->job->all_settings)
        return 0;
    for (size_t i = 0; i < config->n_meta; i++)
        if (!slice_starts(pb_slice(config->meta[i]->name), SLICE("temp-url-key")))
            config->meta[items++] = config->meta[i];
    if (items < config->n_meta || config->read_acl.len || config->write_acl.len)
        restore_add_note(arena, restore, "Left out: Swift's ACLs and keys of temporary URLs.");
    if (config->lock)
        restore_add_note(arena, restore, "Left out: Object Lock.");
    config->n_meta = items;
    config->read_acl = config->write_acl = pb_data(SLICE_NONE);
    config->lock = false;
    config->lock_mode = config->lock_days = config->lock_years = 0;
    return 0;
}

/* --- Objects. --- */

/* An object that another project owns stays that project's, since the bucket's owner may have no right to read it. */
static void drop_grants(Rs__ObjectMeta *meta, const char *project)
{
    size_t kept = 0;

    if (meta->owner.len == 0 || slice_equal(pb_slice(meta->owner), slice_str(project))) {
        meta->owner = pb_data(SLICE_NONE);
        meta->acl = NULL;
    }
    if (meta->acl == NULL)
        return;
    for (size_t i = 0; i < meta->acl->n_grants; i++) {
        struct slice id = pb_slice(meta->acl->grants[i]->id);

        if (slice_equal(id, pb_slice(meta->owner)) || slice_equal(id, slice_str(project)))
            meta->acl->grants[kept++] = meta->acl->grants[i];
    }
    meta->acl->n_grants = kept;
}

/* SSE-C leaves no way to wrap a key anew, so every kind stays bound to the container in which it was encrypted. */
void bucket_bind_encryption(Rs__ObjectMeta *meta, ProtobufCBinaryData id, ProtobufCBinaryData name,
                            const struct container *to)
{
    Rs__Encryption *e = meta->encryption;

    if (e == NULL || e->bound_container.len || container_has_id(to, id))
        return;
    e->bound_container = id;
    if (e->bound_bucket.len == 0)
        e->bound_bucket = name;
}

int bucket_restore_check_key(struct bucket_restore *br, const struct container *container, struct slice name,
                             const Rs__Encryption *e, struct arena *arena, bool *ret_foreign,
                             struct error *err)
{
    struct kms_restore_plan plan;
    struct error why = {0};

    if (e == NULL || e->kind != ENCRYPTION_KMS)
        return 0;
    int rc = kms_object_plan_restore(br->cloud->services->kms, br->record->project_id, container, name, e,
                                     arena, &plan, &why);
    if (rc < 0)
        return error_set(err, rc, "%s", why.text);
    *ret_foreign = rc == 0 && !plan.may_hand_over;
    return rc || !plan.usable ? -ENOKEY : 0;
}

/* An object whose key its new owner cannot use comes under that owner's key for S3. */
WAITS static int adapt_kms_key(struct bucket_restore *br, const struct container *to,
                               struct stored_version *v, struct arena *arena, struct error *err)
{
    Rs__Encryption *e = v->meta->encryption;
    struct kms *kms = br->cloud->services->kms;
    struct kms_restore_plan plan;
    int rc = kms_object_plan_restore(kms, br->record->job->source_project, to, v->name, e, arena, &plan, err);

    if (rc)
        return rc > 0 ? -ENODATA : rc;
    if (plan.may_hand_over && (!plan.usable || bucket_restore_changes_project(br->record)))
        rc = kms_object_hand_over(kms, slice_str(br->record->project_id), to, v->name, e, arena, err);
    if (rc == 0 && !plan.usable)
        restore_add_note(
            br->attempt->arena, br->record,
            "KMS key %s is deleted or pending deletion, so its objects have the key alias/aws/s3.", plan.id);
    return rc > 0 ? -E_UNAVAILABLE : rc;
}

int bucket_restore_adapt_version(struct bucket_restore *br, const Rs__ProtectedBucket *from,
                                 const struct container *to, struct stored_version *v, struct arena *arena,
                                 struct error *err)
{
    bool all = br->record->job->all_settings, at_home = container_has_id(to, from->container);
    Rs__ObjectMeta *meta = v->meta;

    meta->replication = NULL;
    if (!all || (br->record->in_place && guard_public_block(to->config).block_acls)) {
        if (meta->acl && meta->acl->n_grants > 1)
            restore_add_note(br->attempt->arena, br->record,
                             "Left out: the grants of the objects that are written.");
        drop_grants(meta, from->project_id);
    }
    if (!(all || at_home) || (int64_t)v->expires_s <= env_wall(br->cloud->env) / NS_PER_S)
        v->expires_s = 0;
    if (!all || !to->config->lock) {
        meta->lock_mode = LOCK_NONE;
        meta->retain_until_us = 0;
        meta->legal_hold = false;
    }
    if (br->record->in_place && (int64_t)meta->retain_until_us <= env_wall(br->cloud->env) / NS_PER_US) {
        meta->lock_mode = LOCK_NONE; /* So that the bucket's default retention applies. */
        meta->retain_until_us = 0;
    }
    bucket_bind_encryption(meta, from->container, from->name, to);
    return meta->encryption && meta->encryption->kind == ENCRYPTION_KMS ? adapt_kms_key(br, to, v, arena, err)
                                                                        : 0;
}
