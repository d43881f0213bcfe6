/* identity/rules.c - what an operator asks of passwords, as rules of compliance do: "failures=6 lock=1800 history=5 length=12". Without any nothing is kept.
 *
 * After so many wrong passwords in a row a user is locked for so many seconds. That holds in the whole cloud, so the count is in the store. A password that a
 * user chooses is none of his last ones; an admin may set any. */
#include <stdlib.h>

#include "base/log.h"
#include "base/text.h"
#include "base/typed.h"
#include "base/utf8.h"
#include "identity/password_length.h"
#include "identity/resource.h"

enum { FAILURES_MAX = 1000, LOCK_S = 1800, LOCK_S_MAX = 7 * 86400 };

static bool parse_value(struct slice value, bool duration, uint64_t *ret)
{
    char text[32];

    if (slice_u64(value, ret))
        return true;
    return duration && (size_t)snprintf(text, sizeof text, "%.*s", (int)value.size, (const char *)value.data) < sizeof text && typed_seconds(text, ret);
}

int rules_parse(const char *text, struct password_rules *ret, struct error *err)
{
    struct password_rules rules = { .lock_s = LOCK_S };
    const struct { const char *name; uint32_t *value; uint32_t max; } words[] = {
        { "failures=", &rules.failures, FAILURES_MAX }, { "lock=", &rules.lock_s, LOCK_S_MAX }, { "history=", &rules.history, PASSWORD_HISTORY_MAX },
        { "length=", &rules.length, PASSWORD_LEAST_MAX },
    };

    for (const char *at = text ? text : ""; *(at += strspn(at, " ,")); at += strcspn(at, " ,")) {
        struct slice word = slice_of(at, strcspn(at, " ,"));
        uint64_t     number = 0;
        size_t       i = 0;
        while (i < sizeof words / sizeof words[0] && !slice_starts(word, slice_str(words[i].name)))
            i++;
        if (i == sizeof words / sizeof words[0] || !parse_value(slice_from(word, strlen(words[i].name)), words[i].value == &rules.lock_s, &number) ||
            number == 0 || number > words[i].max)
            return error_set(err, -E_SYNTAX, "password rules are failures=N (up to %d), lock=TIME (up to %d seconds), history=N (up to %d) and length=N (up to %d), not '%.*s'",
                             FAILURES_MAX, LOCK_S_MAX, PASSWORD_HISTORY_MAX, PASSWORD_LEAST_MAX, (int)word.size, (const char *)word.data);
        *words[i].value = (uint32_t)number;
    }
    *ret = rules;
    return 0;
}

/* --- Length. --- */

bool password_is_long_enough(const struct identity *identity, struct slice password)
{
    return utf8_count(password) >= identity->rules.length;
}

int rules_hash(struct identity *identity, struct slice password, char ret_hash[PASSWORD_HASH_MAX])
{
    return password_is_long_enough(identity, password) ? password_hash(identity->guard, password, ret_hash) : -E_LIMIT;
}

/* --- Failures. --- */

static const Rs__IdentityFailures *failures_of(const struct identity *identity, const char *user_id, const struct mirror_record **ret_record)
{
    *ret_record = mirror_get(&identity->model, MODEL_FAILURES, user_id);
    return *ret_record ? MIRROR_MESSAGE(*ret_record, Rs__IdentityFailures) : NULL;
}

bool rules_locked(const struct identity *identity, const Rs__IdentityUser *user)
{
    const struct password_rules *rules = &identity->rules;
    const struct mirror_record  *record;
    const Rs__IdentityFailures  *f = rules->failures ? failures_of(identity, user->id, &record) : NULL;

    return f && f->count >= rules->failures && llabs(env_wall(identity->env) / NS_PER_US - f->last_us) < rules->lock_s * INT64_C(1000000) &&
           !option_is(&user->base, "ignore_lockout_failure_attempts");
}

WAITS static int note(struct identity *identity, const char *user_id, bool right, struct arena *arena)
{
    const struct mirror_record *record;
    const Rs__IdentityFailures *old = failures_of(identity, user_id, &record);
    Rs__IdentityFailures        f = RS__IDENTITY_FAILURES__INIT;
    struct txn                  w;

    if (right && old == NULL)
        return 0;
    f.count = old && old->count < identity->rules.failures ? old->count + 1 : 1;   /* After a lock it begins anew. */
    f.last_us = env_wall(identity->env) / NS_PER_US;
    txn_begin(&w, &identity->model, arena);
    if (record) {
        txn_replace(&w, record, right ? NULL : &f.base);
    } else {
        txn_require(&w, CONTROL_IF_MISSING, 0, "failures/%s", user_id);
        txn_put(&w, &f.base, "failures/%s", user_id);
    }
    return txn_commit(&w);
}

void rules_tell(struct identity *identity, const char *user_id, bool right)
{
    struct arena arena;

    if (!identity->rules.failures)
        return;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = txn_retry_in(&arena, note(identity, user_id, right, &arena));
    arena_done(&arena);
    if (rc)
        log_warn("identity.failure_not_counted", "user=%s error=%s", user_id, error_name(rc));
}

/* --- Passwords of before. --- */

int rules_keep(const struct identity *identity, struct arena *arena, Rs__IdentityUser *user, const char *old_hash)
{
    size_t most = identity->rules.history ? identity->rules.history - 1 : 0, count = 0;   /* Beside the one that comes. */
    char **kept = arena_array(arena, char *, most + 1);

    if (kept == NULL)
        return -ENOMEM;
    if (most && old_hash[0])
        kept[count++] = (char *)(uintptr_t)old_hash;
    for (size_t i = 0; i < user->n_old_hashes && count < most; i++)
        kept[count++] = user->old_hashes[i];
    user->old_hashes = kept;
    user->n_old_hashes = count;
    return 0;
}

int rules_judge(struct identity *identity, const char *user_id, struct slice password)
{
    for (size_t i = 0; i < identity->rules.history; i++) {
        const Rs__IdentityUser *user = model_user(&identity->model, user_id);   /* The check waits. */
        if (user == NULL || i > user->n_old_hashes)
            return 0;
        int rc = password_check(identity->guard, i ? user->old_hashes[i - 1] : user->password_hash, password, true);
        if (rc != -E_UNAUTHORIZED)
            return rc ? rc : -EEXIST;
    }
    return 0;
}
