/* proxy/iam/sts.h - what the files of STS share; only for them. */
#ifndef PROXY_AWS_STS_H
#define PROXY_AWS_STS_H

#include <jansson.h>

#include "proxy/iam/iam.h"

enum { STS_SESSION_MIN_S = 900, STS_SESSION_S = 12 * 3600, STS_CHAINED_MAX_S = 3600, STS_SESSION_NAME_MAX = 64,
       STS_POLICY_CHARS_MAX = 2048, STS_EXTERNAL_ID_MAX = 1224,
       STS_SESSION_WITH_CLAIMS_BYTES = 5000 };   /* Its token then fits in the 8 KiB that web servers allow a header line. */

/* A role that is to be assumed, from the form: RoleArn, RoleSessionName, DurationSeconds, Policy, PolicyArns. */
struct sts_role {
    const Rs__IamEntity *role;       /* NULL: there is none, which only its trust policy could have told. */
    const char          *arn;
    Rs__IamSession       session;
    struct policy_keys   keys;       /* For the trust policy. */
};
int sts_role_read(struct aws_call *c, struct sts_role *r);
/* Tags of the session as condition keys. */
void sts_tag_keys(struct sts_role *r);
/* AccessDenied, in the same words whether the role is there or not. */
int sts_role_denied(struct aws_call *c, const struct sts_role *r);
/* Whether the trust policy lets the action be; 'provider' as in rights_trust(). */
enum policy_verdict sts_trust(struct aws_call *c, struct sts_role *r, const char *action, struct slice provider,
                              enum policy_grant *ret_grant);
/* Seals the session and writes Credentials, AssumedRoleUser, PackedPolicySize and SourceIdentity. */
int sts_role_write(struct aws_call *c, struct sts_role *r, struct text *xml);

/* sts_claims.c. All claims become the session's; 'as_aws' gives the audience AWS's names and meaning. -ENOMEM. */
int  sts_claims_read(struct arena *arena, const json_t *claims, bool as_aws, Rs__IamSession *session);
/* Withholds the longest claims until the session can be sealed. */
void sts_claims_fit(Rs__IamSession *session);

/* Seals a session, and writes what its owner needs. */
int sts_write_credentials(struct aws_call *c, Rs__IamSession *session, struct text *xml);

WAITS int sts_assume_role_with_web_identity(struct aws_call *c);
/* sts_login.c */
WAITS int sts_assume_login_with_web_identity(struct aws_call *c);
WAITS int sts_assume_role_with_ldap_identity(struct aws_call *c);

#endif
