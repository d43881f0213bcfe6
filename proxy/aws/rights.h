/* proxy/aws/rights.h - what the requester's own side says: AWS's identity-based policies, for S3 and for every other service.
 *
 * IAM's users and the sessions of its roles may do what their policies allow, within their boundary and the policies of the
 * session; Keystone's users what their roles allow. access.c puts it together with what a bucket says. Nothing waits. */
#ifndef PROXY_S3_RIGHTS_H
#define PROXY_S3_RIGHTS_H

#include "identity/iam.h"
#include "proxy/aws/compiled.h"

enum { POLICY_KEYS_MAX = 16384 };   /* More than the values that fit in a token. */

/* Condition keys on their way into a request. */
struct policy_keys {
    struct arena      *arena;
    struct policy_key *list;
    uint32_t           count, capacity;
    bool               full;         /* Something had no room or no memory: judged as denied. */
};
void policy_key_add(struct policy_keys *k, struct slice name, struct slice value);   /* Nothing when either's data is NULL. */
void policy_key_number(struct policy_keys *k, const char *name, int64_t n);
void policy_key_named(struct policy_keys *k, const char *prefix, struct slice name, struct slice value);   /* "prefix" + name */
/* A session's claims, each as "ISSUER:NAME". */
void policy_key_claims(struct policy_keys *k, const char *issuer, const Rs__IamSession *session);

/* Who asks, and for what service's sake: everything that rights_of() and others need to know. */
struct asker {
    struct identity               *identity;
    struct compiled               *compiled;
    const struct http_request     *rq;
    const struct identity_context *who;       /* NULL: nobody known. */
};
/* Whether policies of IAM say what the requester may do, and no role of Keystone. */
static inline bool by_policies(const struct identity_context *who) { return who && who->principal != IDENTITY_KEYSTONE; }
/* Whether it is the session of a company login's user, which has the policies of groups (identity/login_groups.h). */
static inline bool by_login(const struct identity_context *who) { return who && who->session && who->session->login[0]; }
char *login_arn(struct arena *arena, const struct identity_context *who);   /* NULL: no memory. */

/* The keys of any request: connection, time, requester. */
void rights_keys(struct policy_keys *k, const struct asker *asker);
/* The requester as policies name him; texts in the arena. -ENOMEM. */
int  rights_who(const struct asker *asker, struct arena *arena, struct policy_who *ret_who);

struct rights {
    enum policy_verdict verdict;     /* POLICY_NONE: nothing allows it, which is a no unless a resource's policy does. */
    bool                limited;     /* The boundary or the session's policies do not allow it. */
    bool                object_tags, bucket_tags;   /* Some policy looks at them. */
};
/* Of a principal of IAM. */
struct rights rights_of(const struct asker *asker, const struct policy_request *request, struct arena *arena);

/* What the requester's side says of an action of another service: 'action' is "iam:CreateUser", 'arn' what it is about, or "*";
 * 'more' (may be NULL) are further keys. Nobody known may nothing. */
enum policy_verdict rights_say(const struct asker *asker, const char *action, struct slice arn, const struct policy_keys *more);
/* The same of a principal of IAM, with what limits it. */
struct rights rights_for(const struct asker *asker, const char *action, struct slice arn, const struct policy_keys *more);
/* What the trust policy of a role says of it, and how directly it names the requester; or 'provider', whose word is all there is
 * of somebody unknown. */
enum policy_verdict rights_trust(const struct asker *asker, struct slice document, const char *action, struct slice arn,
                                 const struct policy_keys *more, struct slice provider, enum policy_grant *ret_grant);

#endif
