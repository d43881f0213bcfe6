/* admin/shared_secret.c - see shared_secret.h. */
#include "admin/shared_secret.h"

#include <stdio.h>

#include "base/hex.h"

enum { ID_DIGITS = 8 };

static void make_secret(struct env *env, char ret[SHARED_SECRET_DIGITS + 1])
{
    uint8_t bytes[SHARED_SECRET_DIGITS / 2];

    env_random(env, bytes, sizeof bytes);
    hex_encode(ret, bytes, sizeof bytes);
}

WAITS static int get_text(struct control *control, const char *key, char ret[SHARED_TEXT_MAX],
                          uint64_t *ret_revision)
{
    struct control_entry entry;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = control_get(control, slice_str(key), &arena, &entry);
    if (rc == 0 && (entry.value.size == 0 || entry.value.size >= SHARED_TEXT_MAX))
        rc = -E_CORRUPT;
    if (rc == 0) {
        snprintf(ret, SHARED_TEXT_MAX, "%.*s", SLICE_ARG(entry.value));
        *ret_revision = entry.mod_revision;
    }
    arena_done(&arena);
    return rc;
}

WAITS static int put_text(struct control *control, const char *key, const char *text, uint64_t revision)
{
    const struct control_compare same = {
        .kind = CONTROL_IF_MOD_REVISION, .key = slice_str(key), .revision = revision};
    const struct control_op put = {.kind = CONTROL_PUT, .key = same.key, .value = slice_str(text)};

    return control_txn(control, &same, 1, &put, 1, NULL, NULL);
}

int shared_secret_read(struct env *env, struct control *control, const char *key, char ret[SHARED_TEXT_MAX])
{
    uint64_t revision;
    int rc = get_text(control, key, ret, &revision);

    if (rc != -ENOENT)
        return rc;
    make_secret(env, ret);
    rc = put_text(control, key, ret, 0);
    return rc == -E_CONDITION ? get_text(control, key, ret, &revision) : rc;
}

int shared_secret_change(struct env *env, struct control *control, const char *key, uint32_t id,
                         enum shared_step step)
{
    char text[SHARED_TEXT_MAX], others[SHARED_TEXT_MAX + 1] = "", next[2 * SHARED_TEXT_MAX];
    char fresh[SHARED_SECRET_DIGITS + 1], mark[ID_DIGITS + 1];
    uint64_t revision;
    size_t size = 0;
    int rc = get_text(control, key, text, &revision);

    if (rc)
        return rc == -ENOENT ? 0 : rc; /* No proxy uses it. */
    snprintf(mark, sizeof mark, "%08x", id);
    make_secret(env, fresh);
    memcpy(fresh, mark, ID_DIGITS);
    for (struct slice rest = slice_str(text); rest.size;) {
        struct slice one = slice_cut(&rest, ' ');

        if (!slice_starts(one, slice_str(mark)))
            size += (size_t)snprintf(others + size, sizeof others - size, " %.*s", SLICE_ARG(one));
        else if (step == SHARED_ACCEPT_NEW)
            return 0;
        else
            snprintf(fresh, sizeof fresh, "%.*s", SLICE_ARG(one));
    }
    if (step == SHARED_ACCEPT_NEW)
        snprintf(next, sizeof next, "%s %s", text, fresh);
    else
        snprintf(next, sizeof next, "%s%s", fresh, step == SHARED_SIGN_WITH_NEW ? others : "");
    if (strlen(next) >= SHARED_TEXT_MAX)
        return -E_LIMIT;
    return strcmp(next, text) == 0 ? 0 : put_text(control, key, next, revision);
}
