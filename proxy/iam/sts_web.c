/* proxy/iam/sts_web.c - AssumeRoleWithWebIdentity: a role for whom an OpenID provider vouches.
 *
 * The provider is one that the role's account registered; its name is the issuer's URL without the scheme. Claims are condition keys
 * behind that name: "idp.example/x:sub". Over plain http nobody vouches for the provider's keys, so there only those count that
 * come with a certificate of a registered thumbprint, as Ceph's gateway has it. */
#include <strings.h>

#include "identity/jwt.h"
#include "proxy/iam/sts.h"
#include "proxy/iam/web_keys.h"

enum { CLOCKS_DIFFER_S = 60, VALUES_MAX = 16 };

struct web {
    struct aws_call     *c;
    struct sts_role     *role;
    struct jwt           jwt;
    const Rs__IamEntity *provider;      /* Of the role's account. */
    const char          *name;          /* The provider's; in the arena. */
};

static int bad_token(struct aws_call *c, const char *why)
{
    return aws_error(c, 400, "InvalidIdentityToken", "%s", why);
}

/* --- Claims. --- */

/* A claim that is one text or a list of them: the i-th; NULL behind the last. */
static const char *claim_at(const struct web *w, const char *claim, size_t i)
{
    const json_t *value = json_object_get(w->jwt.claims, claim);

    return json_string_value(json_is_array(value) ? json_array_get(value, i) : i == 0 ? value : NULL);
}

/* "https://aws.amazon.com/tags": {"principal_tags": {KEY: [VALUE, ...]}, "transitive_tag_keys": [KEY, ...]} */
static int read_tags(struct web *w)
{
    json_t         *all = json_object_get(w->jwt.claims, "https://aws.amazon.com/tags"), *tags = json_object_get(all, "principal_tags"), *values;
    Rs__IamSession *session = &w->role->session;
    const json_t   *keys = json_object_get(all, "transitive_tag_keys");
    const char     *key;

    session->tags = arena_array(w->c->arena, Rs__IamTag *, IAM_TAGS_MAX);
    if (!session->tags)
        return -ENOMEM;
    json_object_foreach(tags, key, values)
        for (size_t i = 0; i < (json_is_array(values) ? json_array_size(values) : 1); i++) {
            const char *value = json_string_value(json_is_array(values) ? json_array_get(values, i) : values);
            Rs__IamTag *tag = arena_new(w->c->arena, Rs__IamTag);
            if (!value || !key[0] || strlen(key) > IAM_TAG_KEY_MAX || strlen(value) > IAM_TAG_VALUE_MAX || session->n_tags == IAM_TAGS_MAX)
                return bad_token(w->c, "The tags in the token are malformed, too long or too many.");
            if (!tag)
                return -ENOMEM;
            rs__iam_tag__init(tag);
            tag->key = arena_str(w->c->arena, slice_str(key));
            tag->value = arena_str(w->c->arena, slice_str(value));
            if (!tag->key || !tag->value)
                return -ENOMEM;
            session->tags[session->n_tags++] = tag;
        }
    for (size_t i = 0; i < json_array_size(keys) && i < IAM_TAGS_MAX; i++) {
        const char *text = json_string_value(json_array_get(keys, i));
        char       *copy = text ? arena_str(w->c->arena, slice_str(text)) : NULL;
        if (copy && texts_add(w->c->arena, &session->transitive, &session->n_transitive, copy))
            return -ENOMEM;
    }
    return 0;
}

/* --- The token. --- */

static int check_times(const struct web *w)
{
    int64_t       now = env_wall(w->c->rq->env) / NS_PER_S;
    const json_t *expires = json_object_get(w->jwt.claims, "exp"), *from = json_object_get(w->jwt.claims, "nbf");

    if (!json_is_number(expires))
        return bad_token(w->c, "The token has no time of expiry.");
    if (json_number_value(expires) <= (double)now)
        return aws_error(w->c, 400, "ExpiredTokenException", "Token expired");
    return json_is_number(from) && json_number_value(from) > (double)(now + CLOCKS_DIFFER_S) ? bad_token(w->c, "The token is not valid yet.") : 0;
}

/* Is the token meant for a client that was registered? A provider without clients takes all of its issuer's tokens, and leaves it to
 * trust policies. */
static bool for_client(const struct web *w)
{
    const char *text;

    for (size_t i = 0; i < VALUES_MAX && (text = claim_at(w, "aud", i)) != NULL; i++)
        if (texts_have(w->provider->clients, w->provider->n_clients, text))
            return true;
    text = claim_at(w, "azp", 0);
    return w->provider->n_clients == 0 || (text && texts_have(w->provider->clients, w->provider->n_clients, text));
}

/* The provider that the token names, as the role's account has it. */
static int find_provider(struct web *w)
{
    const char *issuer = jwt_text(&w->jwt, "iss"), *name = strstr(issuer, "://");
    const char *account = w->role->role ? w->role->role->account : NULL;

    w->name = arena_str(w->c->arena, slice_str(name ? name + 3 : issuer));
    if (!w->name)
        return -ENOMEM;
    w->provider = account ? iam_find(w->c->aws->identity, IAM_PROVIDER, account, slice_str(w->name)) : NULL;
    /* To an issuer the case of its path may mean another realm. */
    if (!w->provider || strcmp(w->provider->name, w->name) != 0 || w->provider->plain_http != (strncasecmp(issuer, "http://", 7) == 0))
        return bad_token(w->c, "No OpenIDConnect provider found in your account for the token's issuer.");
    return for_client(w) ? 0 : bad_token(w->c, "Incorrect token audience");
}

/* Keys are fetched again when the token's is not among those that are known. */
WAITS static int check_signature(struct web *w)
{
    struct aws_call *c = w->c;
    bool             plain = w->provider->plain_http;
    char            *issuer = arena_printf(c->arena, "%s://%s", plain ? "http" : "https", w->name), **thumbprints = NULL;
    size_t           count = 0;
    const char      *account = arena_str(c->arena, slice_str(w->provider->account));
    int              rc = issuer && account ? -ENOENT : -ENOMEM;

    /* The provider's record may go while we wait. */
    for (size_t i = 0; plain && i < w->provider->n_thumbprints; i++) {
        char *copy = arena_str(c->arena, slice_str(w->provider->thumbprints[i]));
        if (!copy || texts_add(c->arena, &thumbprints, &count, copy))
            return -ENOMEM;
    }
    if (plain && count == 0)
        return bad_token(c, "A provider with an http URL needs the thumbprint of the certificate that comes with its key.");
    for (int again = 0; rc == -ENOENT && again < 2; again++) {
        json_t *set = NULL;
        rc = web_keys_get(c->aws->web_keys, c->rq->env, account, issuer, again, &set, &c->err);
        if (rc)
            return rc == -ECANCELED ? rc : aws_error(c, 400, "IDPCommunicationError", "The keys of the provider cannot be had.");
        rc = jwt_verify(&w->jwt, set, thumbprints, count);
        json_decref(set);
    }
    return rc == -ENOENT || rc == -E_UNAUTHORIZED ? bad_token(c, "The token's signature is not by a key of the provider.") : rc;
}

/* --- The call. --- */

static int may(struct web *w)
{
    struct slice arn = slice_str(iam_arn(w->c->arena, w->provider));
    int          rc = sts_claims_read(w->c->arena, w->jwt.claims, true, &w->role->session);

    if (rc)
        return rc;
    policy_key_claims(&w->role->keys, w->name, &w->role->session);
    sts_tag_keys(w->role);
    if (sts_trust(w->c, w->role, "sts:AssumeRoleWithWebIdentity", arn, NULL) != POLICY_ALLOW ||
        (w->role->session.n_tags && sts_trust(w->c, w->role, "sts:TagSession", arn, NULL) != POLICY_ALLOW))
        return sts_role_denied(w->c, w->role);
    w->role->session.provider = (char *)(uintptr_t)arn.data;
    w->role->session.subject = arena_str(w->c->arena, slice_str(jwt_text(&w->jwt, "sub")));
    return w->role->session.subject ? 0 : -ENOMEM;
}

WAITS static int reply(struct web *w)
{
    struct text xml = { .limit = AWS_REPLY_MAX };
    const char *audience = claim_at(w, "azp", 0) ? claim_at(w, "azp", 0) : claim_at(w, "aud", 0);
    int         rc;

    aws_result_begin(w->c, &xml);
    rc = sts_role_write(w->c, w->role, &xml);
    if (rc) {
        text_done(&xml);
        return rc;
    }
    xml_leaf(&xml, "SubjectFromWebIdentityToken", slice_str(w->role->session.subject));
    xml_leaf(&xml, "Audience", slice_str(audience));
    xml_leaf(&xml, "Provider", slice_str(w->role->session.provider));
    return aws_result_reply(w->c, &xml);
}

WAITS static int assume(struct web *w)
{
    struct slice token = aws_field(w->c, "WebIdentityToken");
    int          rc = jwt_parse(w->c->arena, token, &w->jwt);

    if (rc == -E_SYNTAX)
        return bad_token(w->c, "The token cannot be read: it must be a signed JSON Web Token.");
    if (rc == 0)
        rc = check_times(w);
    if (rc == 0)
        rc = find_provider(w);
    if (rc == 0)
        rc = check_signature(w);
    if (rc)
        return rc;
    /* Role and provider as they are now, after waiting. */
    rc = sts_role_read(w->c, w->role);
    if (rc == 0)
        rc = find_provider(w);
    if (rc == 0)
        rc = read_tags(w);
    if (rc == 0)
        rc = may(w);
    return rc ? rc : reply(w);
}

int sts_assume_role_with_web_identity(struct aws_call *c)
{
    if (!aws_field(c, "RoleArn").size)
        return sts_assume_login_with_web_identity(c);

    struct web w = { .c = c, .role = arena_new(c->arena, struct sts_role) };
    int        rc = w.role ? sts_role_read(c, w.role) : -ENOMEM;

    if (rc == 0 && !c->aws->web_keys && !(c->aws->web_keys = web_keys_new(c->aws->oidc_sources)))
        rc = -ENOMEM;
    if (rc == 0)
        rc = assume(&w);
    jwt_done(&w.jwt);
    return rc;
}
