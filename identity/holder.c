/* identity/holder.c - see holder.h. The text is USER, USER~pPROJECT, USER~dDOMAIN or USER~s. */
#include "identity/holder.h"

#include <stdio.h>

#include "identity/private.h"

#define SCOPE_MARK '~'

void holder_format(struct identity *identity, const struct identity_context *who, const char *home,
                   char out[HOLDER_TEXT_MAX])
{
    const Rs__IdentityTrust *trust =
        who->via == IDENTITY_BY_TRUST ? model_trust(identity, who->via_id) : NULL;
    const char *user = trust ? trust->trustor_user_id : who->user_id;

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
    struct token token = {.scope = TOKEN_PROJECT};
    struct slice user = slice_cut(&text, SCOPE_MARK);
    struct slice scope = text.size ? slice_from(text, 1) : slice_str(home);

    if (user.size >= sizeof token.user_id || scope.size >= sizeof token.scope_id)
        return -E_UNAUTHORIZED;
    if (slice_starts(text, SLICE("s")))
        token.scope = TOKEN_SYSTEM;
    if (slice_starts(text, SLICE("d")))
        token.scope = TOKEN_DOMAIN;
    snprintf(token.user_id, sizeof token.user_id, "%.*s", SLICE_ARG(user));
    snprintf(token.scope_id, sizeof token.scope_id, "%.*s", SLICE_ARG(scope));
    memset(ret, 0, sizeof *ret);
    int rc = check_maker(identity, token.user_id, goes_on, ret);
    return rc ? rc : check_scope(identity, &token, ret);
}
