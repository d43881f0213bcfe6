/* proxy/kms/api.c - the KMS API as data: what each operation needs, and what all of them have in common. */
#include "proxy/kms/api.h"

#include <stdio.h>
#include <xxhash.h>

#include "base/base64.h"
#include "base/http/subject.h"
#include "control/txn.h"

/* In which states of the key of KeyId an operation works. AWS: "Key states of AWS KMS keys". */
enum state { ANY, ENABLED, KEPT /* Not pending deletion. */, PENDING };

#define NEEDS_MAX 3
#define NO KMS_FIELD_COUNT

/* X(Name, function, action, state, required fields). The action is asked for the key of KeyId; of operations without one,
 * READ lets readers of the project in, and MANAGE its members. */
#define OPERATIONS(X)                                                                                                        \
    X(CancelKeyDeletion, kms_cancel_deletion, MANAGE, PENDING, KMS_F_KEY_ID, NO, NO)                                         \
    X(CreateAlias, kms_create_alias, MANAGE, ANY, KMS_F_ALIAS_NAME, KMS_F_TARGET_KEY_ID, NO)                                 \
    X(CreateGrant, kms_create_grant, MANAGE, ENABLED, KMS_F_KEY_ID, KMS_F_OPERATIONS, NO)                                    \
    X(CreateKey, kms_create_key, MANAGE, ANY, NO, NO, NO)                                                                    \
    X(Decrypt, kms_decrypt, DECRYPT, ANY, KMS_F_CIPHERTEXT_BLOB, NO, NO)                                                     \
    X(DeleteAlias, kms_delete_alias, MANAGE, ANY, KMS_F_ALIAS_NAME, NO, NO)                                                  \
    X(DescribeKey, kms_describe_key, DESCRIBE_KEY, ANY, KMS_F_KEY_ID, NO, NO)                                                \
    X(DisableKey, kms_disable_key, MANAGE, KEPT, KMS_F_KEY_ID, NO, NO)                                                       \
    X(DisableKeyRotation, kms_disable_rotation, MANAGE, ENABLED, KMS_F_KEY_ID, NO, NO)                                       \
    X(EnableKey, kms_enable_key, MANAGE, KEPT, KMS_F_KEY_ID, NO, NO)                                                         \
    X(EnableKeyRotation, kms_enable_rotation, MANAGE, ENABLED, KMS_F_KEY_ID, NO, NO)                                         \
    X(Encrypt, kms_encrypt, ENCRYPT, ENABLED, KMS_F_KEY_ID, KMS_F_PLAINTEXT, NO)                                             \
    X(GenerateDataKey, kms_generate_data_key, GENERATE_DATA_KEY, ENABLED, KMS_F_KEY_ID, NO, NO)                              \
    X(GenerateDataKeyWithoutPlaintext, kms_generate_data_key_without, GENERATE_DATA_KEY_WITHOUT_PLAINTEXT, ENABLED,          \
      KMS_F_KEY_ID, NO, NO)                                                                                                  \
    X(GenerateRandom, kms_generate_random, READ, ANY, KMS_F_NUMBER_OF_BYTES, NO, NO)                                         \
    X(GetKeyPolicy, kms_get_policy, READ, ANY, KMS_F_KEY_ID, NO, NO)                                                         \
    X(GetKeyRotationStatus, kms_rotation_status, READ, ANY, KMS_F_KEY_ID, NO, NO)                                            \
    X(ListAliases, kms_list_aliases, READ, ANY, NO, NO, NO)                                                                  \
    X(ListGrants, kms_list_grants, READ, ANY, KMS_F_KEY_ID, NO, NO)                                                          \
    X(ListKeyPolicies, kms_list_policies, READ, ANY, KMS_F_KEY_ID, NO, NO)                                                   \
    X(ListKeyRotations, kms_list_rotations, READ, ANY, KMS_F_KEY_ID, NO, NO)                                                 \
    X(ListKeys, kms_list_keys, READ, ANY, NO, NO, NO)                                                                        \
    X(ListResourceTags, kms_list_tags, READ, ANY, KMS_F_KEY_ID, NO, NO)                                                      \
    X(ReEncrypt, kms_re_encrypt, RE_ENCRYPT_FROM, ANY, KMS_F_CIPHERTEXT_BLOB, KMS_F_DESTINATION_KEY_ID, NO)                  \
    X(RetireGrant, kms_retire_grant, RETIRE_GRANT, ANY, NO, NO, NO)                                                          \
    X(RevokeGrant, kms_revoke_grant, MANAGE, ANY, KMS_F_KEY_ID, KMS_F_GRANT_ID, NO)                                          \
    X(RotateKeyOnDemand, kms_rotate, MANAGE, ENABLED, KMS_F_KEY_ID, NO, NO)                                                  \
    X(ScheduleKeyDeletion, kms_schedule_deletion, MANAGE, KEPT, KMS_F_KEY_ID, NO, NO)                                        \
    X(TagResource, kms_tag, MANAGE, KEPT, KMS_F_KEY_ID, KMS_F_TAGS, NO)                                                      \
    X(UntagResource, kms_untag, MANAGE, KEPT, KMS_F_KEY_ID, KMS_F_TAG_KEYS, NO)                                              \
    X(UpdateAlias, kms_update_alias, MANAGE, ANY, KMS_F_ALIAS_NAME, KMS_F_TARGET_KEY_ID, NO)                                 \
    X(UpdateKeyDescription, kms_update_description, MANAGE, KEPT, KMS_F_KEY_ID, KMS_F_DESCRIPTION, NO)

/* Asymmetric and HMAC keys, keys from elsewhere, policies of keys: 501. */
#define NOT_BUILT(X)                                                                                                         \
    X(ConnectCustomKeyStore) X(CreateCustomKeyStore) X(DeleteCustomKeyStore) X(DeleteImportedKeyMaterial)                    \
    X(DeriveSharedSecret) X(DescribeCustomKeyStores) X(DisconnectCustomKeyStore) X(GenerateDataKeyPair)                      \
    X(GenerateDataKeyPairWithoutPlaintext) X(GenerateMac) X(GetKeyLastUsage) X(GetParametersForImport) X(GetPublicKey)       \
    X(ImportKeyMaterial) X(ListRetirableGrants) X(PutKeyPolicy) X(ReplicateKey) X(Sign) X(UpdateCustomKeyStore)              \
    X(UpdatePrimaryRegion) X(Verify) X(VerifyMac)

static const struct operation {
    const char     *name;
    kms_fn          fn;
    enum kms_action action;
    enum state      state;
    enum kms_field  needs[NEEDS_MAX];
} operations[] = {
#define X(name, fn, action, state, ...) { #name, fn, KMS_DO_##action, state, { __VA_ARGS__ } },
    OPERATIONS(X)
#undef X
};

WAITS static int call(struct aws_call *c);

static const struct aws_operation rows[] = {
#define X(row, ...) { .name = #row, .fn = call },
    OPERATIONS(X)
#undef X
#define X(row) { .name = #row },
    NOT_BUILT(X)
#undef X
};
const struct aws_service kms_service = { .name = "kms", .target = "TrentService.", .operations = rows,
                                         .operation_count = sizeof rows / sizeof *rows };

/* --- The answer. --- */

static void comma(struct kms_call *k)
{
    char last = k->out.size ? k->out.data[k->out.size - 1] : '{';

    if (last != '{' && last != '[' && last != ':')
        text_lit(&k->out, ",");
}

void kms_out_name(struct kms_call *k, const char *name)
{
    comma(k);
    text_json(&k->out, slice_str(name));
    text_lit(&k->out, ":");
}

void kms_out_text(struct kms_call *k, const char *name, struct slice text)
{
    if (name)
        kms_out_name(k, name);
    else
        comma(k);
    text_json(&k->out, text);
}

void kms_out_str(struct kms_call *k, const char *name, const char *text)
{
    kms_out_text(k, name, slice_str(text));
}

void kms_out_blob(struct kms_call *k, const char *name, struct slice bytes)
{
    char text[BASE64_SIZE(KMS_BLOB_MAX)];

    kms_out_text(k, name, slice_of(text, base64_encode(text, bytes.data, bytes.size)));
    explicit_bzero(text, sizeof text);
}

void kms_out_number(struct kms_call *k, const char *name, int64_t n)
{
    kms_out_name(k, name);
    if (n < 0)
        text_lit(&k->out, "-");
    text_number(&k->out, (uint64_t)(n < 0 ? -n : n));
}

void kms_out_bool(struct kms_call *k, const char *name, bool yes)
{
    kms_out_name(k, name);
    text_add(&k->out, yes ? SLICE("true") : SLICE("false"));
}

void kms_out_open(struct kms_call *k, char bracket)
{
    comma(k);
    text_add(&k->out, slice_of(&bracket, 1));
}

int kms_page(struct kms_call *k, const char *name, size_t count, uint32_t limit, size_t *ret_first, size_t *ret_end)
{
    struct slice marker = kms_text(k, KMS_F_MARKER);
    uint64_t     first = 0;

    limit = (uint32_t)kms_number(k, KMS_F_LIMIT, limit);
    if (marker.size && (!slice_u64(marker, &first) || first > count))
        return kms_fail(k->err, KMS_INVALID_MARKER);
    *ret_first = first;
    *ret_end = count - first > limit ? first + limit : count;
    kms_out_name(k, name);
    kms_out_open(k, '[');
    return 0;
}

void kms_page_end(struct kms_call *k, const char *next_marker)
{
    kms_out_close(k, "]");
    kms_out_bool(k, "Truncated", next_marker != NULL);
    if (next_marker)
        kms_out_str(k, "NextMarker", next_marker);
}

/* --- What operations share. --- */

int kms_unsupported(struct kms_call *k, const enum kms_field *fields, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (kms_given(k, fields[i]))
            return error_set(k->err, KMS_UNSUPPORTED, "%s is not implemented.", kms_field_name(fields[i]));
    return 0;
}

int kms_key_store(struct kms_call *k)
{
    struct kms_write w;
    int              rc;

    kms_write_begin(&w, k->kms, k->arena);
    kms_write_key(&w, &k->key);
    rc = kms_write_commit(&w);
    if (rc == -E_LIMIT)   /* Grants with long contexts, say. */
        return error_set(k->err, KMS_LIMIT_EXCEEDED, "The key's record would be too long.");
    return rc ? kms_trouble(k->err, rc, "the key cannot be changed") : 0;
}

/* --- The call. --- */

static int check_state(struct kms_call *k, enum state state)
{
    bool pending = k->key.record->state == RS__KMS_KEY__STATE__PENDING_DELETION;

    if (state == PENDING && !pending)
        return error_set(k->err, KMS_INVALID_STATE, "%.*s is not pending deletion.", SLICE_ARG(k->key.arn));
    return state == ENABLED || (state == KEPT && pending) ? kms_usable(&k->key, k->err) : 0;
}

/* The key of KeyId, and whether it may be used so. Decrypt and the like find theirs in the blob. */
WAITS static int prepare(struct kms_call *k, const struct operation *op)
{
    struct slice alias = kms_text(k, KMS_F_ALIAS_NAME), arn = SLICE("*");
    int          rc;

    if (op->needs[0] != KMS_F_KEY_ID) {
        if (alias.size)
            arn = slice_str(arena_printf(k->arena, "arn:aws:kms:%s:%.*s:%.*s", k->kms->options.region, SLICE_ARG(k->project),
                                         SLICE_ARG(alias)));
        return op->action == KMS_DO_READ || op->action == KMS_DO_MANAGE
                   ? kms_allowed_at_home(&k->caller, op->action, arn, k->err) : 0;
    }
    /* What only uses a key may take it from the cache; what changes or shows it may not. */
    rc = kms_find(k->kms, k->project, kms_text(k, KMS_F_KEY_ID), op->state != ENABLED || op->action == KMS_DO_MANAGE,
                  k->arena, &k->key, k->err);
    if (rc == 0 && op->action == KMS_DO_MANAGE)
        http_subject_set(k->aws->rq, (struct http_subject) { .id = arena_str(k->arena, kms_text(k, KMS_F_KEY_ID)) });
    if (rc == 0)
        rc = kms_allowed(&k->caller, &k->key, op->action, kms_text(k, KMS_F_ENCRYPTION_CONTEXT), k->err);
    return rc ? rc : check_state(k, op->state);
}

WAITS static int attempt(struct kms_call *k, const struct operation *op)
{
    k->out.size = 0;
    text_lit(&k->out, "{");
    int rc = prepare(k, op);
    return rc ? rc : op->fn(k);
}

/* After a conflict: the writers of this process go one by one, so only other processes can come between. */
WAITS static int attempt_in_turn(struct kms_call *k, const struct operation *op)
{
    struct env    *env = k->kms->options.env;
    struct credit *turn = &k->kms->turn[XXH3_64bits(k->project.data, k->project.size) % KMS_TURNS];

    int rc = credit_take(turn, 1, env_now(env) + KMS_TURN_MS * NS_PER_MS);
    if (rc)
        return kms_trouble(k->err, -E_OVERLOAD, "the key cannot be changed");
    rc = attempt(k, op);
    for (int i = 0; i < TXN_TRIES_MAX && rc == -E_CONDITION; i++) {
        if (task_sleep((int64_t)(env_random64(env) % (KMS_PAUSE_MS * NS_PER_MS))))
            break;
        k->arena->limit = k->arena->used + ARENA_LIMIT_DEFAULT;   /* Each attempt reads the key anew. */
        rc = attempt(k, op);
    }
    credit_give(turn, 1);
    return rc;
}

WAITS static int run(struct kms_call *k, const struct operation *op)
{
    for (int i = 0; i < NEEDS_MAX; i++)
        if (op->needs[i] != NO && !kms_given(k, op->needs[i]))
            return error_set(k->err, KMS_VALIDATION, "%s is missing.", kms_field_name(op->needs[i]));
    int rc = attempt(k, op);
    if (rc == -E_CONDITION)
        rc = attempt_in_turn(k, op);
    text_lit(&k->out, "}");
    return rc == 0 && k->out.failed ? error_set(k->err, -ENOMEM, "out of memory") : rc;
}

static int call(struct aws_call *c)
{
    struct kms_call *k = arena_new(c->arena, struct kms_call);
    int              rc;

    if (!k)
        return -ENOMEM;
    k->aws = c;
    k->kms = c->aws->kms;
    k->arena = c->arena;
    k->asker = (struct asker) { .identity = c->aws->identity, .compiled = c->aws->compiled, .rq = c->rq, .who = c->who };
    k->caller = (struct kms_caller) { .rules = identity_policy(c->aws->identity), .who = c->who, .asker = &k->asker, .operation = c->op->name };
    k->project = slice_str(c->who->project_id);
    k->err = &c->err;
    k->out.limit = AWS_REPLY_MAX;
    rc = kms_request_parse(c->arena, c->body, &k->rq, k->err);
    if (rc == 0)
        rc = run(k, &operations[c->op - rows]);
    if (rc == 0)
        rc = aws_reply_json(c, text_slice(&k->out));
    if (k->out.data)
        explicit_bzero(k->out.data, k->out.size);   /* There may be keys in it. */
    text_done(&k->out);
    return rc > 0 ? aws_error(c, kms_code_status(rc), kms_code_name(rc), "%s", arena_str(c->arena, slice_str(c->err.text))) : rc;
}
