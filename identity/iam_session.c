/* identity/iam_session.c - temporary credentials: sealed into the session token that goes along with them; see iam.h.
 *
 * Nothing of a session is stored. The token holds its secret, so whoever has a key of the ring can check a signature; who the
 * principal is, and whether it is still there, is looked up at each request. */
#include <stdio.h>

#include "base/base64.h"
#include "identity/login_groups.h"
#include "identity/resource.h"

int iam_session_seal(struct identity *identity, struct arena *arena, Rs__IamSession *session, char **ret_token)
{
    char   *access = arena_alloc(arena, IAM_ACCESS_BYTES), *secret = arena_alloc(arena, IAM_SECRET_BYTES);
    uint8_t bytes[30];

    if (access == NULL || secret == NULL)
        return -ENOMEM;
    memcpy(access, "ASIA", 4);
    iam_letters(identity, access + 4, IAM_ACCESS_BYTES - 5);
    env_random(identity->env, bytes, sizeof bytes);
    base64url_encode(secret, bytes, sizeof bytes);
    explicit_bzero(bytes, sizeof bytes);
    session->access = access;
    session->secret = secret;
    const char *user = session->origin_user[0] ? session->origin_user : session->principal;
    session->issued_us = check_issue_time(identity, user ? user : "", env_wall(identity->env) / NS_PER_US);

    size_t size = rs__iam_session__get_packed_size(session);
    if (size > IAM_SESSION_BYTES_MAX)
        return -E_LIMIT;
    uint8_t *payload = arena_alloc(arena, size), *sealed = arena_alloc(arena, size + TOKEN_SEAL_BYTES);
    char    *text = arena_alloc(arena, (size + TOKEN_SEAL_BYTES) * 4 / 3 + 4);
    if (payload == NULL || sealed == NULL || text == NULL)
        return -ENOMEM;
    rs__iam_session__pack(session, payload);
    int rc = token_seal_bytes(identity->ring, identity->env, TOKEN_FOR_SESSION, slice_of(payload, size), sealed);
    explicit_bzero(payload, size);
    if (rc)
        return rc;
    base64url_encode(text, sealed, size + TOKEN_SEAL_BYTES);
    *ret_token = text;
    return 0;
}

static int unseal(struct identity *identity, struct arena *arena, struct slice token, const Rs__IamSession **ret)
{
    uint8_t *sealed = arena_alloc(arena, token.size + 1), *payload = arena_alloc(arena, token.size + 1);
    size_t   size;

    if (sealed == NULL || payload == NULL)
        return -ENOMEM;
    if (base64url_decode(sealed, token.size, token, &size) ||
        token_open_bytes(identity->ring, TOKEN_FOR_SESSION, slice_of(sealed, size), payload))
        return -E_UNAUTHORIZED;
    *ret = (const Rs__IamSession *)record_unpack(arena, &rs__iam_session__descriptor,
                                                   slice_of(payload, size - TOKEN_SEAL_BYTES));
    explicit_bzero(payload, size);
    return *ret ? 0 : -ENOMEM;
}

static int resolve_keystone(struct identity *identity, const Rs__IamSession *session, const char *user, const char *project,
                            struct identity_context *ret)
{
    struct token token = { .scope = TOKEN_PROJECT, .methods = TOKEN_BY_EC2, .issued_us = session->issued_us,
                           .expires_us = session->expires_s * 1000000 };

    if (strlen(user) >= sizeof token.user_id || strlen(project) >= sizeof token.scope_id)
        return -E_UNAUTHORIZED;
    if (!project[0])   /* The user of a company login needs no role. */
        token.scope = TOKEN_UNSCOPED;
    text_copy(token.user_id, sizeof token.user_id, user);
    text_copy(token.scope_id, sizeof token.scope_id, project);
    return check_resolve(identity, &token, ret);
}

static int resolve_role(struct identity *identity, const Rs__IamSession *session, struct identity_context *ret)
{
    const Rs__IamEntity *role = iam_get(identity, session->principal);

    /* Else a user who has been locked out could keep its access by assuming one role after another. */
    if (session->origin_user[0] && resolve_keystone(identity, session, session->origin_user, session->origin_project, ret))
        return -E_UNAUTHORIZED;
    memset(ret, 0, sizeof *ret);
    if (role == NULL || iam_kind_of(role) != IAM_ROLE || strcmp(role->account, session->account) != 0)
        return -E_UNAUTHORIZED;
    ret->principal = IDENTITY_IAM_ROLE;
    text_copy(ret->user_id, sizeof ret->user_id, role->id);
    text_copy(ret->user_name, sizeof ret->user_name, role->name);
    return check_project(identity, session->account, ret);
}

/* Its name has a slash, so that no policy takes it for an IAM user's or a Keystone user's. */
static int resolve_login(struct identity *identity, const Rs__IamSession *session, struct identity_context *ret)
{
    struct identity_context user;

    if (strcmp(login_s3_project(identity, session->login), session->account) != 0 ||
        check_user(identity, session->principal, session->issued_us, &user))
        return -E_UNAUTHORIZED;
    ret->principal = IDENTITY_IAM_USER;
    text_copy(ret->user_id, sizeof ret->user_id, user.user_id);
    snprintf(ret->user_name, sizeof ret->user_name, "%.64s/%.190s", session->login, user.user_name);
    return check_project(identity, session->account, ret);
}

int iam_session_open(struct identity *identity, struct arena *arena, struct slice access, struct slice token,
                     const struct identity_context **ret_who)
{
    struct identity_context *who = arena_new(arena, struct identity_context);
    const Rs__IamSession    *session;

    if (who == NULL)
        return -ENOMEM;
    if (token.size == 0 || token.size > IAM_TOKEN_TEXT_MAX)
        return -E_UNAUTHORIZED;
    int rc = unseal(identity, arena, token, &session);
    if (rc)
        return rc;
    if (!slice_equal(access, slice_str(session->access)))
        return -E_UNAUTHORIZED;
    if (session->expires_s <= env_wall(identity->env) / NS_PER_S)
        return -ETIMEDOUT;
    const Rs__IamEntity *entity = iam_get(identity, session->principal);
    if (session->login[0])
        rc = resolve_login(identity, session, who);
    else if (session->name[0])
        rc = resolve_role(identity, session, who);
    else if (entity)
        rc = iam_resolve_user(identity, session->principal, session->account, who);
    else
        rc = resolve_keystone(identity, session, session->principal, session->account, who);
    if (rc == 0 && session->source_key[0])
        rc = access_key_admit(identity, session->source_key, who);
    who->session = session;
    *ret_who = who;
    return rc;
}
