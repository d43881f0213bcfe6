/* identity/names.h - users as the activity log names them. */
#ifndef IDENTITY_NAMES_H
#define IDENTITY_NAMES_H

#include "identity/identity.h"

#define IDENTITY_IAM_PREFIX "iam:" /* Before the name of an IAM user or role in a log. */

struct mirror;

const struct mirror *identity_records(struct identity *identity);
/* Names an IAM user or role in the request's line of the access log. */
void identity_name_caller(struct http_request *rq, const struct identity_context *who);
const char *identity_user_name(struct identity *identity, const char *id); /* NULL: there is no such user. */
/* Makes the user of a failed login the request's subject. A name that no user has is left out, since it may be a
 * password in the wrong field. */
void identity_note_failed_login(struct identity *identity, struct http_request *rq,
                                const struct identity_login *login);

#endif
