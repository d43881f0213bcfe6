/* proxy/kms/api_key.c - keys: making, showing, states, deletion, rotation, tags, policies. */
#include "proxy/kms/api.h"

#include <stdio.h>

/* --- Showing. --- */

static const char *state_name(const Rs__KmsKey *key)
{
    static const char *const names[] = { "Enabled", "Disabled", "PendingDeletion" };

    return names[key->state <= RS__KMS_KEY__STATE__PENDING_DELETION ? key->state : RS__KMS_KEY__STATE__DISABLED];
}

static void put_metadata(struct kms_call *k)
{
    const Rs__KmsKey *key = k->key.record;

    kms_out_name(k, "KeyMetadata");
    kms_out_open(k, '{');
    kms_out_str(k, "AWSAccountId", key->project);
    kms_out_str(k, "KeyId", key->id);
    kms_out_text(k, "Arn", k->key.arn);
    kms_out_number(k, "CreationDate", key->created_s);
    kms_out_bool(k, "Enabled", key->state == RS__KMS_KEY__STATE__ENABLED);
    kms_out_str(k, "Description", key->description);
    kms_out_str(k, "KeyUsage", "ENCRYPT_DECRYPT");
    kms_out_str(k, "KeyState", state_name(key));
    if (key->state == RS__KMS_KEY__STATE__PENDING_DELETION)
        kms_out_number(k, "DeletionDate", key->deletion_s);
    kms_out_str(k, "Origin", "AWS_KMS");
    kms_out_str(k, "KeyManager", key->managed ? "AWS" : "CUSTOMER");
    kms_out_str(k, "CustomerMasterKeySpec", "SYMMETRIC_DEFAULT");
    kms_out_str(k, "KeySpec", "SYMMETRIC_DEFAULT");
    kms_out_name(k, "EncryptionAlgorithms");
    kms_out_open(k, '[');
    kms_out_str(k, NULL, "SYMMETRIC_DEFAULT");
    kms_out_close(k, "]");
    kms_out_bool(k, "MultiRegion", false);
    kms_out_close(k, "}");
}

int kms_describe_key(struct kms_call *k)
{
    put_metadata(k);
    return 0;
}

/* One page of the records below "kms/PROJECT/key/" or "alias/", after the one that the marker names. */
int kms_list_keys(struct kms_call *k)
{
    struct slice          marker = kms_text(k, KMS_F_MARKER), from, to;
    uint32_t              limit = (uint32_t)kms_number(k, KMS_F_LIMIT, 100), count = 0;
    struct control_entry *entries;
    const char           *last = NULL;
    uint64_t              revision;
    bool                  more = false;
    int                   rc;

    if (marker.size && marker.size != KMS_ID_TEXT)
        return kms_fail(k->err, KMS_INVALID_MARKER);
    from = kms_key_path(k->arena, k->project, marker);
    to = slice_str(arena_printf(k->arena, KMS_PREFIX "%.*s/key0", SLICE_ARG(k->project)));
    if (!from.data || !to.data)
        return error_set(k->err, -ENOMEM, "out of memory");
    from.size += marker.size > 0;   /* With the NUL behind it: the smallest key after that one. */
    rc = control_range(k->kms->options.control, from, to, limit, k->arena, &entries, &count, &more, &revision);
    if (rc)
        return kms_trouble(k->err, rc, "the keys cannot be listed");
    kms_out_name(k, "Keys");
    kms_out_open(k, '[');
    for (uint32_t i = 0; i < count; i++) {
        struct slice id = slice_from(entries[i].key, entries[i].key.size - KMS_ID_TEXT);
        kms_out_open(k, '{');
        kms_out_text(k, "KeyId", id);
        kms_out_str(k, "KeyArn", arena_printf(k->arena, "arn:aws:kms:%s:%.*s:key/%.*s", k->kms->options.region,
                                              SLICE_ARG(k->project), SLICE_ARG(id)));
        kms_out_close(k, "}");
        last = arena_str(k->arena, id);
    }
    kms_page_end(k, more ? last : NULL);
    return 0;
}

/* --- Making. --- */

static bool is(struct kms_call *k, enum kms_field field, const char *only)
{
    return !kms_given(k, field) || slice_equal(kms_text(k, field), slice_str(only));
}

/* 'tags' of the record become those of the request, which replace others of the same key. */
static int merge_tags(struct kms_call *k, Rs__KmsKey *key)
{
    const struct kms_value *given = &k->rq.value[KMS_F_TAGS];
    Rs__KmsTag            **tags = arena_array(k->arena, Rs__KmsTag *, key->n_tags + given->count / 2 + 1);
    size_t                  count = key->n_tags;

    if (!tags)
        return error_set(k->err, -ENOMEM, "out of memory");
    if (count)
        memcpy(tags, key->tags, count * sizeof *tags);
    for (uint32_t i = 0; i < given->count; i += 2) {
        Rs__KmsTag *tag = arena_new(k->arena, Rs__KmsTag);
        size_t      at = 0;

        if (!tag)
            return error_set(k->err, -ENOMEM, "out of memory");
        rs__kms_tag__init(tag);
        tag->key = (char *)(uintptr_t)given->items[i].data;   /* Copies of the arena, with a NUL behind them. */
        tag->value = (char *)(uintptr_t)given->items[i + 1].data;
        while (at < count && strcmp(tags[at]->key, tag->key) != 0)
            at++;
        tags[at] = tag;
        count += at == count;
    }
    if (count > KMS_TAGS_MAX)
        return error_set(k->err, KMS_LIMIT_EXCEEDED, "A key has at most %d tags.", KMS_TAGS_MAX);
    key->tags = tags;
    key->n_tags = count;
    return 0;
}

int kms_create_key(struct kms_call *k)
{
    Rs__KmsKey model = RS__KMS_KEY__INIT;
    int        rc = KMS_REFUSE(k, KMS_F_POLICY, KMS_F_CUSTOM_KEY_STORE_ID);

    if (rc == 0 && (!is(k, KMS_F_KEY_SPEC, "SYMMETRIC_DEFAULT") || !is(k, KMS_F_CUSTOMER_MASTER_KEY_SPEC, "SYMMETRIC_DEFAULT") ||
                    !is(k, KMS_F_KEY_USAGE, "ENCRYPT_DECRYPT") || !is(k, KMS_F_ORIGIN, "AWS_KMS") ||
                    kms_number(k, KMS_F_MULTI_REGION, 0)))
        rc = error_set(k->err, KMS_UNSUPPORTED, "Only symmetric keys for encryption, made here and of one region, are implemented.");
    if (rc == 0)
        rc = merge_tags(k, &model);
    if (rc)
        return rc;
    model.project = (char *)(uintptr_t)k->caller.who->project_id;
    if (kms_given(k, KMS_F_DESCRIPTION))
        model.description = (char *)(uintptr_t)kms_text(k, KMS_F_DESCRIPTION).data;
    rc = kms_key_create(k->kms, &model, SLICE_NONE, k->arena, &k->key, k->err);
    if (rc == 0)
        put_metadata(k);
    return rc;
}

/* --- States. --- */

WAITS static int set_state(struct kms_call *k, Rs__KmsKey__State state)
{
    if (k->key.record->state == state)
        return 0;
    k->key.record->state = state;
    return kms_key_store(k);
}

int kms_enable_key(struct kms_call *k)
{
    return set_state(k, RS__KMS_KEY__STATE__ENABLED);
}

int kms_disable_key(struct kms_call *k)
{
    return set_state(k, RS__KMS_KEY__STATE__DISABLED);
}

int kms_schedule_deletion(struct kms_call *k)
{
    uint64_t days = kms_waiting_days(k->kms, k->key.record->project, kms_number(k, KMS_F_PENDING_DAYS, 30));
    int      rc;

    k->key.record->deletion_s = kms_now_s(k->kms) + (int64_t)days * KMS_DAY_S;
    rc = set_state(k, RS__KMS_KEY__STATE__PENDING_DELETION);
    if (rc)
        return rc;
    kms_out_text(k, "KeyId", k->key.arn);
    kms_out_number(k, "DeletionDate", k->key.record->deletion_s);
    kms_out_str(k, "KeyState", state_name(k->key.record));
    kms_out_number(k, "PendingWindowInDays", (int64_t)days);
    return 0;
}

int kms_cancel_deletion(struct kms_call *k)
{
    int rc;

    k->key.record->deletion_s = 0;
    rc = set_state(k, RS__KMS_KEY__STATE__DISABLED);
    if (rc == 0)
        kms_out_text(k, "KeyId", k->key.arn);
    return rc;
}

int kms_update_description(struct kms_call *k)
{
    k->key.record->description = (char *)(uintptr_t)kms_text(k, KMS_F_DESCRIPTION).data;
    return kms_key_store(k);
}

/* --- Rotation. --- */

int kms_enable_rotation(struct kms_call *k)
{
    Rs__KmsKey *key = k->key.record;

    key->rotation_days = (uint32_t)kms_number(k, KMS_F_ROTATION_DAYS, key->rotation_days ? key->rotation_days : 365);
    key->next_rotation_s = kms_now_s(k->kms) + (int64_t)key->rotation_days * KMS_DAY_S;
    return kms_key_store(k);
}

int kms_disable_rotation(struct kms_call *k)
{
    k->key.record->rotation_days = 0;
    k->key.record->next_rotation_s = 0;
    return kms_key_store(k);
}

int kms_rotation_status(struct kms_call *k)
{
    const Rs__KmsKey *key = k->key.record;

    kms_out_bool(k, "KeyRotationEnabled", key->rotation_days > 0);
    kms_out_text(k, "KeyId", k->key.arn);
    if (key->rotation_days) {
        kms_out_number(k, "RotationPeriodInDays", key->rotation_days);
        kms_out_number(k, "NextRotationDate", key->next_rotation_s);
    }
    return 0;
}

int kms_rotate(struct kms_call *k)
{
    Rs__KmsKey *key = k->key.record;
    uint32_t    made = 0;
    int         rc;

    for (size_t i = 0; i < key->n_materials; i++)
        made += key->materials[i]->on_demand;
    if (made >= KMS_ON_DEMAND_MAX || key->n_materials >= KMS_MATERIALS_MAX)
        return error_set(k->err, KMS_LIMIT_EXCEEDED, "A key can be rotated %d times on demand.", KMS_ON_DEMAND_MAX);
    rc = kms_material_add(k->kms, key, true, k->arena);
    if (rc)
        return kms_trouble(k->err, rc, "the key cannot be rotated");
    rc = kms_key_store(k);
    if (rc == 0)
        kms_out_text(k, "KeyId", k->key.arn);
    return rc;
}

int kms_list_rotations(struct kms_call *k)
{
    const Rs__KmsKey *key = k->key.record;
    size_t            first, end;
    int               rc = KMS_REFUSE(k, KMS_F_INCLUDE_MATERIAL);

    if (rc == 0)
        rc = kms_page(k, "Rotations", key->n_materials - 1, 100, &first, &end);
    if (rc)
        return rc;
    for (size_t i = first; i < end; i++) {   /* The first material was no rotation. */
        kms_out_open(k, '{');
        kms_out_text(k, "KeyId", k->key.arn);
        kms_out_number(k, "RotationDate", key->materials[i + 1]->created_s);
        kms_out_str(k, "RotationType", key->materials[i + 1]->on_demand ? "ON_DEMAND" : "AUTOMATIC");
        kms_out_close(k, "}");
    }
    kms_page_end(k, end < key->n_materials - 1 ? arena_printf(k->arena, "%zu", end) : NULL);
    return 0;
}

/* --- Tags. --- */

int kms_tag(struct kms_call *k)
{
    int rc = merge_tags(k, k->key.record);

    return rc ? rc : kms_key_store(k);
}

int kms_untag(struct kms_call *k)
{
    const struct kms_value *gone = &k->rq.value[KMS_F_TAG_KEYS];
    Rs__KmsKey             *key = k->key.record;
    size_t                  kept = 0;

    for (size_t i = 0; i < key->n_tags; i++) {
        bool goes = false;
        for (uint32_t j = 0; j < gone->count; j++)
            goes |= slice_equal(gone->items[j], slice_str(key->tags[i]->key));
        if (!goes)
            key->tags[kept++] = key->tags[i];
    }
    key->n_tags = kept;
    return kms_key_store(k);
}

int kms_list_tags(struct kms_call *k)
{
    const Rs__KmsKey *key = k->key.record;
    size_t            first, end;
    int               rc = kms_page(k, "Tags", key->n_tags, 50, &first, &end);

    if (rc)
        return rc;
    for (size_t i = first; i < end; i++) {
        kms_out_open(k, '{');
        kms_out_str(k, "TagKey", key->tags[i]->key);
        kms_out_str(k, "TagValue", key->tags[i]->value);
        kms_out_close(k, "}");
    }
    kms_page_end(k, end < key->n_tags ? arena_printf(k->arena, "%zu", end) : NULL);
    return 0;
}

/* --- Policies. What access.c does, in the words of a policy; it cannot be changed. --- */

int kms_get_policy(struct kms_call *k)
{
    const char *project = k->key.record->project, *text;

    if (kms_given(k, KMS_F_POLICY_NAME) && !slice_equal(kms_text(k, KMS_F_POLICY_NAME), SLICE("default")))
        return error_set(k->err, KMS_NOT_FOUND, "The only policy of a key is \"default\".");
    if (k->key.record->managed)
        text = arena_printf(k->arena, "{\"Version\":\"2012-10-17\",\"Id\":\"auto-s3-2\",\"Statement\":[{\"Effect\":\"Allow\","
                            "\"Principal\":{\"AWS\":\"*\"},\"Action\":[\"kms:Encrypt\",\"kms:Decrypt\",\"kms:ReEncrypt*\","
                            "\"kms:GenerateDataKey*\",\"kms:DescribeKey\"],\"Resource\":\"*\",\"Condition\":{\"StringEquals\":{"
                            "\"kms:ViaService\":\"s3.%s.amazonaws.com\",\"kms:CallerAccount\":\"%s\"}}}]}",
                            k->kms->options.region, project);
    else
        text = arena_printf(k->arena, "{\"Version\":\"2012-10-17\",\"Id\":\"key-default-1\",\"Statement\":[{\"Effect\":\"Allow\","
                            "\"Principal\":{\"AWS\":\"arn:aws:iam::%s:root\"},\"Action\":\"kms:*\",\"Resource\":\"*\"}]}", project);
    if (!text)
        return error_set(k->err, -ENOMEM, "out of memory");
    kms_out_str(k, "Policy", text);
    kms_out_str(k, "PolicyName", "default");
    return 0;
}

int kms_list_policies(struct kms_call *k)
{
    kms_out_name(k, "PolicyNames");
    kms_out_open(k, '[');
    kms_out_str(k, NULL, "default");
    kms_page_end(k, NULL);
    return 0;
}
