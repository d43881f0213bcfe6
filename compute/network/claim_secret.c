/* See claim_secret.h. */
#include "compute/network/claim_secret.h"

#include "base/hex.h"

enum { SECRET_BYTES = 32 };

WAITS static int put_secret(struct mirror *mirror)
{
    Rs__NeutronClaim record = RS__NEUTRON_CLAIM__INIT;
    uint8_t secret[SECRET_BYTES];
    char text[2 * SECRET_BYTES + 1];
    struct arena arena;
    struct txn txn;

    env_random(mirror->env, secret, sizeof secret);
    hex_encode(text, secret, sizeof secret);
    record.holder = text;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    txn_begin(&txn, mirror, &arena);
    txn_set(&txn, CLAIM, CLAIM_SECRET_ID, &record.base);
    int rc = txn_commit(&txn);
    arena_done(&arena);
    return rc;
}

int claim_secret_make(struct mirror *mirror, struct error *err)
{
    int rc = mirror_get(mirror, CLAIM, CLAIM_SECRET_ID) ? 0 : put_secret(mirror);

    if (rc == 0 || rc == -E_CONDITION) /* Another proxy was quicker. */
        return 0;
    return error_set(err, rc, "cannot store the secret of the compute hosts: %s", error_text(rc));
}

int claim_secret_replace(struct mirror *mirror, uint64_t revision)
{
    const struct mirror_record *record = mirror_get(mirror, CLAIM, CLAIM_SECRET_ID);

    return record && record->mod_revision > revision ? 0 : put_secret(mirror);
}

struct slice claim_secret(const struct mirror *mirror)
{
    const struct mirror_record *record = mirror_get(mirror, CLAIM, CLAIM_SECRET_ID);

    return record ? slice_str(CLAIM_OF(record)->holder) : SLICE_NONE;
}
