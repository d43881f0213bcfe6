/* identity/bucket_key.c - see bucket_key.h. */
#include "identity/bucket_key.h"

#include <strings.h>

#include "base/loops.h"
#include "identity/maker.h"
#include "identity/private.h"
#include "base/text.h"

enum { BOUND_AT_ONCE = 14 };

static const char *find_bucket_tag(const Rs__IamEntity *user)
{
    for (size_t i = 0; i < user->n_tags; i++)
        if (strcasecmp(user->tags[i]->key, "bucket") == 0)
            return user->tags[i]->value;
    return NULL;
}

static bool has_bucket_policy(const Rs__IamEntity *entity)
{
    return entity && (texts_have(entity->attached, entity->n_attached, "ANPABucketReadOnlyAccess") ||
                      texts_have(entity->attached, entity->n_attached, "ANPABucketReadWriteAccess"));
}

const char *bucket_key_name(struct identity *identity, const char *user_id)
{
    const Rs__IamEntity *user = iam_get(identity, user_id);
    bool found = has_bucket_policy(user);

    for (size_t i = 0; user && !found && i < user->n_groups; i++)
        found = has_bucket_policy(iam_get(identity, user->groups[i]));
    return found ? find_bucket_tag(user) : NULL;
}

bool bucket_key_lost_maker(struct identity *identity, const Rs__IdentityCredential *key)
{
    return !key->handed_over && bucket_key_name(identity, key->user_id) &&
           !maker_is_present(identity, slice_str(key->maker));
}

const Rs__IdentityCredential *bucket_key_of(struct identity *identity, const struct identity_context *who)
{
    const Rs__IdentityCredential *key = credential_of_id(identity, who->via_id);

    return key && bucket_key_name(identity, key->user_id) ? key : NULL;
}

bool bucket_key_is_outdated(struct identity *identity, const struct identity_context *who, struct slice name,
                            struct slice id)
{
    const Rs__IdentityCredential *key = credential_of_id(identity, who->via_id);

    return key && slice_is(name, key->bucket) && !slice_equal(id, pb_slice(key->bucket_id)) &&
           bucket_key_name(identity, key->user_id);
}

/* --- Binding --- */

/* Fills 'keys' with at most BOUND_AT_ONCE. */
static size_t find_unbound(struct identity *identity, const char *project, struct slice name,
                           const struct mirror_record *keys[BOUND_AT_ONCE])
{
    size_t count = 0;

    for (const Rs__IamEntity *user = NULL; (user = iam_next(identity, IAM_USER, project, user)) != NULL;) {
        const char *bucket = find_bucket_tag(user);
        const struct mirror_record *r = NULL;

        if (!bucket || !slice_is(name, bucket))
            continue;
        while (count < BOUND_AT_ONCE && (r = mirror_owned(&identity->model, MODEL_CREDENTIAL, user->id, r)))
            if (!slice_is(name, MIRROR_MESSAGE(r, Rs__IdentityCredential)->bucket))
                keys[count++] = r;
    }
    return count;
}

WAITS static int bind_some(struct identity *identity, const struct mirror_record *const *keys, size_t count,
                           struct slice name, struct slice id)
{
    Rs__IdentityCredential bound[BOUND_AT_ONCE];
    struct arena arena;
    struct txn txn;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    char *bucket = arena_str(&arena, name);
    txn_begin(&txn, &identity->model, &arena);
    for (size_t i = 0; bucket && i < count; i++) {
        bound[i] = *MIRROR_MESSAGE(keys[i], Rs__IdentityCredential);
        bound[i].bucket = bucket;
        bound[i].bucket_id = pb_data(id);
        txn_replace(&txn, keys[i], &bound[i].base);
    }
    int rc = bucket ? txn_commit(&txn) : -ENOMEM;
    arena_done(&arena);
    return rc;
}

int bucket_keys_bind(struct identity *identity, const char *project, struct slice name, struct slice id)
{
    const struct mirror_record *keys[BOUND_AT_ONCE];
    struct task_visit visit;
    size_t count = find_unbound(identity, project, name, keys);
    int rc = 0;

    if (count == 0)
        return 0;
    task_visit(&visit, identity->env);
    for (int conflicts = 0; rc == 0 && (count = find_unbound(identity, project, name, keys)) > 0;) {
        rc = bind_some(identity, keys, count, name, id);
        if (rc == -E_CONDITION)
            rc = ++conflicts < TXN_TRIES_MAX ? 0 : -E_UNAVAILABLE;
    }
    task_visit_end(&visit);
    return rc;
}
