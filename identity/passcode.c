/* See passcode.h. A verdict counts only once it is stored, so parallel logins at several proxies can
 * neither share a code nor try more codes than the limit. */
#include "identity/passcode.h"

#include <stdlib.h>

/* A used step that lies further ahead was recorded under a wrong clock, and would lock the user out. */
enum { STEPS_AHEAD_MAX = 3600 / TOTP_STEP_S };

static int64_t wait_after(uint32_t failures)
{
    int64_t wait_s = failures >= PASSCODE_FREE_FAILURES ? PASSCODE_WAIT_S : 0;

    for (uint32_t i = PASSCODE_FREE_FAILURES; i < failures && wait_s < PASSCODE_WAIT_MAX_S; i++)
        wait_s *= 2;
    return wait_s < PASSCODE_WAIT_MAX_S ? wait_s : PASSCODE_WAIT_MAX_S;
}

/* The latest step at which one of the user's keys gives the passcode, or 0. */
static int64_t find_step(struct identity *identity, struct arena *arena, const char *user_id,
                         struct slice passcode, int64_t now_s)
{
    int64_t latest = 0;

    MIRROR_EACH_BY(at, &identity->model, MODEL_CREDENTIAL, "user_id", user_id) {
        const Rs__IdentityCredential *credential = MIRROR_MESSAGE(at, Rs__IdentityCredential);
        struct slice blob;

        if (strcmp(credential->type, "totp") != 0 || credential->inactive ||
            credential_open(identity, credential, arena, &blob) != 0)
            continue;
        int64_t step = totp_step_of(blob, now_s, passcode);
        explicit_bzero((void *)(uintptr_t)blob.data, blob.size);
        latest = step > latest ? step : latest;
    }
    return latest;
}

WAITS static int try_to_spend(struct identity *identity, const char *user_id, struct slice passcode,
                              struct arena *arena)
{
    const struct mirror_record *record = mirror_get(&identity->model, MODEL_PASSCODES, user_id);
    Rs__IdentityPasscodes codes = RS__IDENTITY_PASSCODES__INIT;
    int64_t now_s = env_wall(identity->env) / NS_PER_S;
    struct txn txn;

    if (record)
        codes = *MIRROR_MESSAGE(record, Rs__IdentityPasscodes);
    if (llabs(now_s - codes.failed_s) < wait_after(codes.failures))
        return -E_UNAUTHORIZED;
    int64_t step = find_step(identity, arena, user_id, passcode, now_s);
    if (step && step <= codes.used_step && codes.used_step - step <= STEPS_AHEAD_MAX)
        return -E_UNAUTHORIZED;
    if (step) {
        codes.used_step = step;
        codes.failures = 0;
    } else {
        codes.failures++;
        codes.failed_s = now_s;
    }
    txn_begin(&txn, &identity->model, arena);
    txn_set(&txn, MODEL_PASSCODES, user_id, &codes.base);
    int rc = txn_commit(&txn);
    if (rc)
        return rc;
    return step ? 0 : -E_UNAUTHORIZED;
}

int passcode_spend(struct identity *identity, const char *user_id, struct slice passcode)
{
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = txn_retry_in(&arena, try_to_spend(identity, user_id, passcode, &arena));
    arena_done(&arena);
    return rc;
}

void passcode_restart(struct txn *txn, const char *user_id, int64_t step)
{
    Rs__IdentityPasscodes codes = RS__IDENTITY_PASSCODES__INIT;

    codes.used_step = step;
    txn_set(txn, MODEL_PASSCODES, user_id, &codes.base);
}
