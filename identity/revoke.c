/* identity/revoke.c - see revoke.h. */
#include "identity/revoke.h"

#include <stdlib.h>

#include "identity/private.h"

static int64_t issued_us(const struct mirror_record *record)
{
    return MIRROR_MESSAGE(record, Rs__IdentityRevocation)->issued_us;
}

static int by_age(const void *a, const void *b)
{
    int64_t first = issued_us(*(const struct mirror_record *const *)a);
    int64_t second = issued_us(*(const struct mirror_record *const *)b);

    return (first > second) - (first < second);
}

static int make_room(struct txn *txn, const char *user_id, uint32_t revoked_max)
{
    const struct mirror_record *record = NULL;
    uint32_t count = 0;

    while ((record = mirror_owned(txn->mirror, MODEL_REVOKED, user_id, record)))
        count++;
    if (count < revoked_max)
        return 0;
    const struct mirror_record **all = arena_array(txn->arena, const struct mirror_record *, count);
    Rs__IdentityUser *user = txn_edit(txn, MODEL_USER, user_id);
    if (!all || !user)
        return -ENOMEM;
    for (uint32_t i = 0; i < count; i++)
        all[i] = record = mirror_owned(txn->mirror, MODEL_REVOKED, user_id, record);
    qsort(all, count, sizeof *all, by_age);
    for (uint32_t i = 0; i < REVOKED_FOLDED && i < (count + 1) / 2; i++) {
        txn_drop(txn, CONTROL_DELETE, "%s", all[i]->key);
        if (user->tokens_after_us <= issued_us(all[i]))
            user->tokens_after_us = issued_us(all[i]) + 1;
    }
    txn_set(txn, MODEL_USER, user_id, &user->base);
    return 0;
}

WAITS static int try_revoke(struct identity *identity, struct slice token, uint32_t revoked_max,
                            struct arena *arena)
{
    Rs__IdentityRevocation record = RS__IDENTITY_REVOCATION__INIT;
    struct identity_context who;
    struct txn txn;
    int rc = check_subject(identity, token, &who);

    if (rc != 0)
        return rc;
    txn_begin(&txn, &identity->model, arena);
    record.expires_us = who.expires_us;
    record.issued_us = who.issued_us;
    record.user_id = who.user_id;
    txn_put(&txn, &record.base, "revoked/%s", who.audit_id);
    rc = make_room(&txn, who.user_id, revoked_max);
    return rc != 0 ? rc : txn_commit(&txn);
}

int revoke_token(struct identity *identity, struct slice token, uint32_t revoked_max)
{
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = txn_retry_in(&arena, try_revoke(identity, token, revoked_max, &arena));
    arena_done(&arena);
    return rc;
}

int identity_revoke(struct identity *identity, struct slice token)
{
    return revoke_token(identity, token, REVOKED_MAX);
}
