/* admin/recover/bucket_restore_settings.c - what a restored bucket and its objects inherit.
 *
 * By default a restore opens the data to nobody, lets nothing expire, and locks nothing. */
#include <stdlib.h>

#include "admin/recover/bucket_restore.h"
#include "proxy/kms/objects.h"
#include "proxy/object/guard.h"

#define ARN "arn:aws:s3:::"
/* Documents. No restore inherits the others, such as replication and notifications, which write to other places. */
#define ALWAYS "cors tagging encryption ownership public-access-block swift-quoted-etags"
#define ON_REQUEST "acl website lifecycle lifecycle-minimum"
#define UNNAMED "replication-xml lifecycle-minimum sync-key" /* Parts of other settings. */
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
int bucket_restore_adapt_policy(Rs__RecoveryRestore *restore, const char *bucket, Rs__MetaItem *document,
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

/* An empty value leaves the document out. */
static int adapt_document(Rs__RecoveryRestore *restore, Rs__MetaItem *document, struct arena *arena)
{
    struct slice name = pb_slice(document->name);

    if (slice_is(name, "policy"))
        return bucket_restore_adapt_policy(restore, restore->name, document, arena);
    if (slice_is(name, "encryption") && bucket_restore_changes_project(restore) &&
        memmem(document->value.data, document->value.len, "aws:kms", strlen("aws:kms")))
        document->value = pb_data(SLICE(DEFAULT_KMS_KEY));
    if (slice_is(name, "lifecycle") && restore->job->all_settings)
        restore_add_note(
            arena, restore,
            "The lifecycle rules count from the objects' old times, and may delete them at once.");
    if (rest_is_word(ALWAYS, name) || (restore->job->all_settings && rest_is_word(ON_REQUEST, name)))
        return 0;
    if (!rest_is_word(UNNAMED, name) && (!slice_is(name, "acl") || grants_to_others(document, arena)))
        restore_add_note(arena, restore, "Left out: the setting '%.*s'.", SLICE_ARG(name));
    document->value = pb_data(SLICE_NONE);
    return 0;
}

int bucket_restore_adapt_config(Rs__RecoveryRestore *restore, Rs__ContainerConfig *config,
                                struct arena *arena)
{
    size_t documents = 0, items = 0;

    for (size_t i = 0; i < config->n_documents; i++) {
        int rc = adapt_document(restore, config->documents[i], arena);

        if (rc)
            return rc;
        if (config->documents[i]->value.len)
            config->documents[documents++] = config->documents[i];
    }
    config->n_documents = documents;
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
WAITS static int adapt_encryption(struct bucket_restore *br, const Rs__ProtectedBucket *from,
                                  const struct container *to, struct stored_version *v, struct arena *arena,
                                  struct error *err)
{
    Rs__Encryption *e = v->meta->encryption;
    struct kms *kms = br->cloud->services->kms;
    struct kms_key key;

    if (e->bound_container.len == 0 && !container_has_id(to, from->container)) {
        e->bound_container = from->container;
        if (e->bound_bucket.len == 0)
            e->bound_bucket = from->name;
    }
    if (e->kind != ENCRYPTION_KMS)
        return 0;
    int rc = kms_find_by_blob(kms, pb_slice(e->kms_blob), arena, &key, err);
    if (rc == 0 && bucket_restore_changes_project(br->record) &&
        strcmp(key.record->project, from->project_id) == 0)
        rc = kms_object_hand_over(kms, slice_str(br->record->project_id), to, v->name, e, arena, err);
    else if (rc == 0 && kms_usable(&key, err) != 0)
        restore_add_note(br->attempt->arena, br->record,
                         "Some objects can be read only once KMS key %s is enabled.", key.record->id);
    if (rc == KMS_NOT_FOUND)
        return error_set(err, -ENODATA, "its KMS key is deleted");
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
    return meta->encryption ? adapt_encryption(br, from, to, v, arena, err) : 0;
}
