/* proxy/kms/api_grant.c - grants: what others than the key's project may do with it. They are part of the key's record. */
#include "base/array.h"
#include "base/base64.h"
#include "base/hex.h"
#include "proxy/kms/api.h"

#include <stdlib.h>

enum { GRANT_ID_BYTES = 32, GRANT_ID_HEX = 64, TOKEN_TEXT = 512 };

static struct slice hex_id(struct kms_call *k, const Rs__KmsGrant *grant)
{
    char *hex = arena_alloc(k->arena, GRANT_ID_HEX + 1);

    if (hex)
        hex_encode(hex, grant->id.data, grant->id.len < GRANT_ID_BYTES ? grant->id.len : GRANT_ID_BYTES);
    return slice_str(hex);
}

/* A token names key and grant. Others need none: a grant counts at once. */
static void put_token(struct kms_call *k, const Rs__KmsGrant *grant)
{
    struct slice id = hex_id(k, grant);
    const char  *text = arena_printf(k->arena, "%.*s %.*s", SLICE_ARG(k->key.arn), SLICE_ARG(id));

    kms_out_blob(k, "GrantToken", slice_str(text));
    kms_out_text(k, "GrantId", id);
}

/* --- Making. --- */

static int read_operations(struct kms_call *k, uint64_t *ret)
{
    const struct kms_value *given = &k->rq.value[KMS_F_OPERATIONS];

    *ret = 0;
    for (uint32_t i = 0; i < given->count; i++) {
        int a = 0;
        while (a < KMS_ACTION_COUNT && !(kms_action_grantable(a) && slice_equal(given->items[i], slice_str(kms_action_name(a)))))
            a++;
        if (a == KMS_ACTION_COUNT)
            return error_set(k->err, KMS_VALIDATION, "%.*s is not among the operations that can be granted for this key.",
                             SLICE_ARG(given->items[i]));
        *ret |= UINT64_C(1) << a;
    }
    return *ret ? 0 : error_set(k->err, KMS_VALIDATION, "Operations is empty.");
}

static int read_grant(struct kms_call *k, Rs__KmsGrant *grant)
{
    struct slice grantee = kms_text(k, KMS_F_GRANTEE_PRINCIPAL), retiring = kms_text(k, KMS_F_RETIRING_PRINCIPAL);
    bool         subset = kms_given(k, KMS_F_CONTEXT_SUBSET), equals = kms_given(k, KMS_F_CONTEXT_EQUALS);
    struct slice context = kms_text(k, subset ? KMS_F_CONTEXT_SUBSET : KMS_F_CONTEXT_EQUALS);
    int rc = KMS_REFUSE(k, KMS_F_GRANTEE_SERVICE, KMS_F_RETIRING_SERVICE, KMS_F_SOURCE_ARN);

    if (rc == 0)
        rc = read_operations(k, &grant->operations);
    if (rc)
        return rc;
    if (!kms_principal_valid(grantee) || (retiring.size && !kms_principal_valid(retiring)))
        return error_set(k->err, KMS_INVALID_ARN, "A principal is the id of a project or user, or arn:aws:iam::PROJECT:root, "
                         ":user/NAME or :role/NAME.");
    if (subset && equals)
        return error_set(k->err, KMS_VALIDATION, "Constraints have one encryption context.");
    grant->grantee = (char *)(uintptr_t)grantee.data;
    if (retiring.size)
        grant->retiring = (char *)(uintptr_t)retiring.data;
    if (kms_given(k, KMS_F_NAME))
        grant->name = (char *)(uintptr_t)kms_text(k, KMS_F_NAME).data;
    grant->bound = subset || equals;
    grant->subset = subset;
    grant->context = (ProtobufCBinaryData) { context.size, (uint8_t *)(uintptr_t)context.data };
    grant->issuer = (char *)(uintptr_t)k->caller.who->project_id;
    return 0;
}

/* A request with a name that is repeated gives the grant that it gave before. */
static const Rs__KmsGrant *same(const Rs__KmsKey *key, const Rs__KmsGrant *grant)
{
    for (size_t i = 0; i < key->n_grants && grant->name[0]; i++) {
        const Rs__KmsGrant *g = key->grants[i];
        if (strcmp(g->name, grant->name) == 0 && strcmp(g->grantee, grant->grantee) == 0 &&
            strcmp(g->retiring, grant->retiring) == 0 && g->operations == grant->operations && g->bound == grant->bound &&
            g->subset == grant->subset &&
            slice_equal(slice_of(g->context.data, g->context.len), slice_of(grant->context.data, grant->context.len)))
            return g;
    }
    return NULL;
}

int kms_create_grant(struct kms_call *k)
{
    Rs__KmsKey         *key = k->key.record;
    Rs__KmsGrant       *grant = arena_new(k->arena, Rs__KmsGrant);
    uint8_t            *id = arena_alloc(k->arena, GRANT_ID_BYTES);
    const Rs__KmsGrant *old;
    int                 rc;

    if (!grant || !id)
        return error_set(k->err, -ENOMEM, "out of memory");
    rs__kms_grant__init(grant);
    rc = read_grant(k, grant);
    if (rc == 0 && kms_number(k, KMS_F_DRY_RUN, 0))
        rc = kms_fail(k->err, KMS_DRY_RUN);
    if (rc)
        return rc;
    old = same(key, grant);
    if (old) {
        put_token(k, old);
        return 0;
    }
    if (key->n_grants >= KMS_GRANTS_MAX)
        return error_set(k->err, KMS_LIMIT_EXCEEDED, "A key has at most %d grants.", KMS_GRANTS_MAX);
    env_random(k->kms->options.env, id, GRANT_ID_BYTES);
    grant->id = (ProtobufCBinaryData) { GRANT_ID_BYTES, id };
    grant->created_s = kms_now_s(k->kms);
    if (ARRAY_APPEND(k->arena, key->grants, key->n_grants, grant))
        return error_set(k->err, -ENOMEM, "out of memory");
    rc = kms_key_store(k);
    if (rc == 0)
        put_token(k, grant);
    return rc;
}

/* --- Showing. --- */

static void put_context(struct kms_call *k, const Rs__KmsGrant *grant)
{
    struct slice    rest = slice_of(grant->context.data, grant->context.len);
    struct kms_pair pair;

    kms_out_name(k, "Constraints");
    kms_out_open(k, '{');
    kms_out_name(k, grant->subset ? "EncryptionContextSubset" : "EncryptionContextEquals");
    kms_out_open(k, '{');
    while (kms_context_next(&rest, &pair)) {
        char *name = arena_str(k->arena, pair.name);
        kms_out_text(k, name ? name : "", pair.value);
    }
    kms_out_close(k, "}}");
}

static void put_grant(struct kms_call *k, const Rs__KmsGrant *grant)
{
    kms_out_open(k, '{');
    kms_out_text(k, "KeyId", k->key.arn);
    kms_out_text(k, "GrantId", hex_id(k, grant));
    if (grant->name[0])
        kms_out_str(k, "Name", grant->name);
    kms_out_number(k, "CreationDate", grant->created_s);
    kms_out_str(k, "GranteePrincipal", grant->grantee);
    if (grant->retiring[0])
        kms_out_str(k, "RetiringPrincipal", grant->retiring);
    kms_out_str(k, "IssuingAccount", arena_printf(k->arena, "arn:aws:iam::%s:root", grant->issuer));
    kms_out_name(k, "Operations");
    kms_out_open(k, '[');
    for (int a = 0; a < KMS_ACTION_COUNT; a++)
        if (grant->operations >> a & 1)
            kms_out_str(k, NULL, kms_action_name(a));
    kms_out_close(k, "]");
    if (grant->bound)
        put_context(k, grant);
    kms_out_close(k, "}");
}

int kms_list_grants(struct kms_call *k)
{
    const Rs__KmsKey *key = k->key.record;
    struct slice      id = kms_text(k, KMS_F_GRANT_ID), grantee = kms_text(k, KMS_F_GRANTEE_PRINCIPAL);
    size_t            first, end;
    int               rc = KMS_REFUSE(k, KMS_F_GRANTEE_SERVICE);

    if (rc == 0)
        rc = kms_page(k, "Grants", key->n_grants, 50, &first, &end);
    if (rc)
        return rc;
    for (size_t i = first; i < end; i++)
        if ((!id.size || slice_equal(id, hex_id(k, key->grants[i]))) &&
            (!grantee.size || slice_equal(grantee, slice_str(key->grants[i]->grantee))))
            put_grant(k, key->grants[i]);
    kms_page_end(k, end < key->n_grants ? arena_printf(k->arena, "%zu", end) : NULL);
    return 0;
}

/* --- Ending. --- */

static int find(struct kms_call *k, struct slice id, size_t *ret_at)
{
    const Rs__KmsKey *key = k->key.record;

    for (size_t i = 0; i < key->n_grants; i++)
        if (slice_equal(id, hex_id(k, key->grants[i]))) {
            *ret_at = i;
            return 0;
        }
    return error_set(k->err, KMS_NOT_FOUND, "The key has no grant of this id.");
}

WAITS static int drop(struct kms_call *k, size_t at)
{
    Rs__KmsKey *key = k->key.record;

    if (kms_number(k, KMS_F_DRY_RUN, 0))
        return kms_fail(k->err, KMS_DRY_RUN);
    memmove(key->grants + at, key->grants + at + 1, (key->n_grants - at - 1) * sizeof *key->grants);
    key->n_grants--;
    return kms_key_store(k);
}

int kms_revoke_grant(struct kms_call *k)
{
    size_t at = 0;
    int    rc = find(k, kms_text(k, KMS_F_GRANT_ID), &at);

    return rc ? rc : drop(k, at);
}

/* From a token, or from KeyId and GrantId. */
static int which_grant(struct kms_call *k, struct slice *ret_key, struct slice *ret_id)
{
    struct slice   token = kms_text(k, KMS_F_GRANT_TOKEN);
    uint8_t       *text = arena_alloc(k->arena, TOKEN_TEXT);
    const uint8_t *blank;
    size_t         size = 0;

    *ret_key = kms_text(k, KMS_F_KEY_ID);
    *ret_id = kms_text(k, KMS_F_GRANT_ID);
    if (!token.size)
        return ret_key->size && ret_id->size ? 0 : error_set(k->err, KMS_VALIDATION, "GrantToken, or KeyId and GrantId, say "
                                                             "which grant it is.");
    if (!text)
        return error_set(k->err, -ENOMEM, "out of memory");
    blank = base64_decode(text, TOKEN_TEXT, token, &size) == 0 ? memchr(text, ' ', size) : NULL;
    if (!blank)
        return kms_fail(k->err, KMS_INVALID_GRANT_TOKEN);
    *ret_key = slice_of(text, (size_t)(blank - text));
    *ret_id = slice_of(blank + 1, size - ret_key->size - 1);
    return 0;
}

/* The one that the grant names for it may; who has it, if RetireGrant is among its operations; and the key's project. */
int kms_retire_grant(struct kms_call *k)
{
    const struct identity_context *who = k->caller.who;
    const Rs__KmsGrant            *grant;
    struct slice                   key, id;
    size_t                         at = 0;
    int                            rc = which_grant(k, &key, &id);

    if (rc == 0)
        rc = kms_find(k->kms, k->project, key, true, k->arena, &k->key, k->err);
    if (rc == 0)
        rc = find(k, id, &at);
    if (rc)
        return rc;
    grant = k->key.record->grants[at];
    if (!(grant->retiring[0] && kms_principal_is(slice_str(grant->retiring), who)) &&
        !(grant->operations >> KMS_DO_RETIRE_GRANT & 1 && kms_principal_is(slice_str(grant->grantee), who)))
        rc = kms_allowed(&k->caller, &k->key, KMS_DO_MANAGE, SLICE_NONE, k->err);
    return rc ? rc : drop(k, at);
}
