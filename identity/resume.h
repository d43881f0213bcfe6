/* identity/resume.h - the rights of a job that outlives the request which began it. */
#ifndef IDENTITY_RESUME_H
#define IDENTITY_RESUME_H

#include "identity/identity.h"

/* What a job keeps of a token that is scoped to a project. */
struct identity_origin {
    const char *user_id, *project_id, *via_id;
    enum identity_via via;
    int64_t issued_us;
};

/* What that token would say now, had it neither expired nor been logged out. -E_UNAUTHORIZED: the user, the
 * project, the roles or the delegation are gone or disabled, or all tokens of the user were revoked. */
int identity_resume(struct identity *identity, const struct identity_origin *origin,
                    struct identity_context *ret_context);

#endif
