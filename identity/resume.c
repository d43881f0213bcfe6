/* identity/resume.c - see resume.h. */
#include "identity/resume.h"

#include "identity/private.h"

int identity_resume(struct identity *identity, const struct identity_origin *origin,
                    struct identity_context *ret_context)
{
    struct token token = {
        .scope = TOKEN_PROJECT, .via = origin->via, .issued_us = origin->issued_us, .expires_us = INT64_MAX};

    text_copy(token.user_id, sizeof token.user_id, origin->user_id);
    text_copy(token.scope_id, sizeof token.scope_id, origin->project_id);
    text_copy(token.via_id, sizeof token.via_id, origin->via_id);
    return check_resolve(identity, &token, ret_context);
}
