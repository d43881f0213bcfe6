/* identity/maker.c - see maker.h. */
#include "identity/maker.h"

#include <stdio.h>

#include "identity/bucket_key.h"
#include "identity/private.h"

#define WRITE_ACTION "object_store:write"
#define SCOPE_MARK '~'

static bool copy_id(struct slice text, char id[IDENTITY_ID_MAX])
{
    return snprintf(id, IDENTITY_ID_MAX, "%.*s", SLICE_ARG(text)) < IDENTITY_ID_MAX;
}

/* The user whose roles 'who' has. */
static const char *find_grantor(struct identity *identity, const struct identity_context *who)
{
    const Rs__IdentityTrust *trust =
        who->via == IDENTITY_BY_TRUST ? model_trust(identity, who->via_id) : NULL;

    return trust ? trust->trustor_user_id : who->user_id;
}

/* Decides for makers and holders whether a user still has access to a scope. See holder_resolve(). */
static int check_access(struct identity *identity, struct slice user, enum token_scope scope,
                        struct slice scope_id, bool goes_on, struct identity_context *ret)
{
    struct token token = {.scope = scope};

    memset(ret, 0, sizeof *ret);
    if (!copy_id(user, token.user_id) || !copy_id(scope_id, token.scope_id))
        return -E_UNAUTHORIZED;
    int rc = check_maker(identity, token.user_id, goes_on, ret);
    return rc ? rc : check_scope(identity, &token, ret);
}

const char *maker_name(struct identity *identity, struct slice user_id)
{
    char id[IDENTITY_ID_MAX];

    if (!user_id.size || !copy_id(user_id, id))
        return NULL;
    const Rs__IdentityUser *user = model_user(&identity->model, id);
    if (user)
        return user->name;
    const Rs__IamEntity *entity = iam_get(identity, id);
    return entity ? entity->name : NULL;
}

const char *maker_id_of_name(struct identity *identity, const char *name)
{
    struct slice rest = slice_str(name), first = slice_cut(&rest, '/');
    const char *id = identity_user_id(identity, name);
    char domain[IDENTITY_NAME_MAX + 1];

    if (id || !rest.size || first.size >= sizeof domain)
        return id;
    snprintf(domain, sizeof domain, "%.*s", SLICE_ARG(first));
    const char *domain_id = identity_domain_id(identity, domain);
    return domain_id ? model_id_of_name(&identity->model, "user", domain_id, name + first.size + 1) : NULL;
}

void maker_of(struct identity *identity, const struct identity_context *who, struct maker *ret_maker)
{
    const Rs__IdentityCredential *key = bucket_key_of(identity, who);
    const char *user = find_grantor(identity, who), *project = who->project_id;

    if (key) { /* Else a key for one bucket could outlive its maker by making another. */
        text_copy(ret_maker->text, sizeof ret_maker->text, key->handed_over ? "" : key->maker);
        text_copy(ret_maker->name, sizeof ret_maker->name, key->handed_over ? "" : key->maker_name);
        return;
    }
    if (who->session && who->session->origin_user[0]) {
        user = who->session->origin_user;
        project = who->session->origin_project;
    }
    bool writes = who->principal == IDENTITY_KEYSTONE && identity_may(identity, who, WRITE_ACTION);
    const char *name = maker_name(identity, slice_str(user));
    snprintf(ret_maker->text, sizeof ret_maker->text, "%s/%s%s", user, project, writes ? "/w" : "");
    text_copy(ret_maker->name, sizeof ret_maker->name, name ? name : "");
}

struct slice maker_user(struct slice maker)
{
    return slice_cut(&maker, '/');
}

bool maker_is_present(struct identity *identity, struct slice maker)
{
    struct identity_context who;
    char user_id[IDENTITY_ID_MAX];

    if (!maker.size)
        return true;
    struct slice user = slice_cut(&maker, '/'), project = slice_cut(&maker, '/');
    if (copy_id(user, user_id) && iam_get(identity, user_id))
        return true;
    if (check_access(identity, user, project.size ? TOKEN_PROJECT : TOKEN_UNSCOPED, project, false, &who))
        return false;
    return !project.size || !maker.size || identity_may(identity, &who, WRITE_ACTION);
}

void holder_format(struct identity *identity, const struct identity_context *who, const char *home,
                   char out[HOLDER_TEXT_MAX])
{
    const char *user = find_grantor(identity, who);

    if (strcmp(who->project_id, home) == 0)
        snprintf(out, HOLDER_TEXT_MAX, "%s", user);
    else if (who->system)
        snprintf(out, HOLDER_TEXT_MAX, "%s%cs", user, SCOPE_MARK);
    else if (who->domain_id[0])
        snprintf(out, HOLDER_TEXT_MAX, "%s%cd%s", user, SCOPE_MARK, who->domain_id);
    else
        snprintf(out, HOLDER_TEXT_MAX, "%s%cp%s", user, SCOPE_MARK, who->project_id);
}

int holder_resolve(struct identity *identity, struct slice text, const char *home, bool goes_on,
                   struct identity_context *ret)
{
    struct slice user = slice_cut(&text, SCOPE_MARK);
    enum token_scope scope = TOKEN_PROJECT;

    if (slice_starts(text, SLICE("s")))
        scope = TOKEN_SYSTEM;
    if (slice_starts(text, SLICE("d")))
        scope = TOKEN_DOMAIN;
    return check_access(identity, user, scope, text.size ? slice_from(text, 1) : slice_str(home), goes_on,
                        ret);
}
