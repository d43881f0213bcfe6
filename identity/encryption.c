/* identity/encryption.c - see encryption.h. */
#include "identity/encryption.h"

#include <stdio.h>

#include "identity/private.h"

bool encryption_is_set(const struct identity *identity, const char *id)
{
    return mirror_get(&identity->model, MODEL_ENCRYPT, id) != NULL;
}

bool encryption_is_required(const struct identity *identity, const char *project_id)
{
    return identity &&
           (encryption_is_set(identity, ENCRYPTION_OF_CLOUD) || encryption_is_set(identity, project_id));
}

bool encryption_covers_account(const struct identity *identity, struct slice account)
{
    char project_id[IDENTITY_ID_MAX];

    if (!identity->model.first[MODEL_ENCRYPT])
        return false;
    struct slice prefix = slice_cut(&account, '_');
    snprintf(project_id, sizeof project_id, "%.*s", SLICE_ARG(account));
    return (slice_is(prefix, "AUTH") || slice_is(prefix, "SERVICE")) &&
           encryption_is_required(identity, project_id);
}

WAITS static int store(struct identity *identity, const char *id, bool on, struct arena *arena)
{
    Rs__IdentityName record = RS__IDENTITY_NAME__INIT;
    struct txn *txn = arena_new(arena, struct txn);

    if (!txn)
        return -ENOMEM;
    txn_begin(txn, &identity->model, arena);
    if (strcmp(id, ENCRYPTION_OF_CLOUD) != 0) {
        if (!model_project(&identity->model, id))
            return -ENOENT;
        txn_require(txn, CONTROL_IF_EXISTS, 0, "project/%s", id);
    }
    record.id = (char *)id;
    if (on)
        txn_put(txn, &record.base, "encrypt/%s", id);
    else
        txn_drop(txn, CONTROL_DELETE, "encrypt/%s", id);
    return txn_commit(txn);
}

int encryption_set(struct identity *identity, const char *id, bool on)
{
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = txn_retry_in(&arena, store(identity, id, on, &arena));
    arena_done(&arena);
    return rc;
}
