/* proxy/aws/policy.h - policies in the IAM language, of buckets and of principals: read once, judged at each request.
 *
 * s3_policy_parse() checks a document and compiles it: actions become bits, strings become patterns, condition keys are
 * lower case. Judging then touches no JSON and allocates only for policy variables. A compiled policy is immutable:
 * any thread may judge by it while its arena lives.
 *
 * Principals are those of Keystone and of IAM: an account is a project id, a user a user of that project, a role a role
 * there. IAM's fit by their whole ARN, path included.
 *
 *   "*", {"AWS": "*"}                    everybody, anonymous requests too
 *   ID, arn:aws:iam::ID:root             everybody of project ID
 *   arn:aws:iam::ID:user/NAME            the user (name or id) in project ID; "user/" + NAME may hold a path
 *   arn:aws:iam:::user/ID                the user with that id, or everybody of the project with that id
 *   arn:aws:iam::ID:role/NAME            who has that role in project ID
 *   {"CanonicalUser": ID}                everybody of project ID
 *   {"Service": NAME}                    a request that the cloud makes itself in that name (an Allow for "*" does not
 *                                        mean these, a Deny does)
 *   arn:aws:sts::ID:assumed-role/NAME/SESSION   one session of a role of IAM ("iam" in place of "sts" does as well)
 *   arn:aws:sts::ID:federated-user/LOGIN/NAME   the sessions of that user of a company login
 *   {"Federated": ARN}                   whom that provider vouches for, in the trust policy of a role
 *   other ARNs                           are accepted and fit nobody
 *
 * Unlike AWS, principals need not exist, and an action may stand beside resources that it cannot apply to.
 * The language: AWS Identity and Access Management user guide, "IAM JSON policy reference". */
#ifndef PROXY_S3_POLICY_H
#define PROXY_S3_POLICY_H

#include "base/arena.h"
#include "proxy/aws/action.h"
#include "proxy/aws/code.h"

enum {
    S3_POLICY_BYTES_MAX = 20 * 1024,         /* As AWS. */
    S3_POLICY_ARENA_BYTES = 2 * 1024 * 1024, /* Holds any compiled policy. */
    S3_POLICY_EXPANDED_MAX = 8192,           /* Characters of a string with its variables; beyond: denied. */
    S3_POLICY_STEPS_MAX = 4000000            /* Characters and keys compared for one request, a few ms; beyond: denied. */
};

struct s3_policy;

/* What a document is for decides what must be in it, and what may not. */
enum policy_use {
    POLICY_OF_BUCKET,      /* Principals, S3's actions, and resources in the bucket. */
    POLICY_OF_PRINCIPAL,   /* Of a user, group, role or session: actions and resources of any service, no principal but "*". */
    POLICY_OF_TRUST        /* Who may assume a role: principals and actions. */
};
/* For another use than a bucket's; otherwise as s3_policy_parse(). */
MUST_CHECK int s3_policy_parse_for(struct arena *arena, struct slice json, enum policy_use use,
                                   struct s3_policy **ret_policy, struct error *err);

/* Checks and compiles the policy of 'bucket' into 'arena' (limit: S3_POLICY_ARENA_BYTES), which must outlive it.
 * S3_MALFORMED_POLICY with the reason; -ENOMEM. */
MUST_CHECK int s3_policy_parse(struct arena *arena, struct slice json, struct slice bucket,
                               struct s3_policy **ret_policy, struct error *err);

/* A signature by a shared key does not say who made it, so a Deny counts if it binds anybody who may hold that key. */
enum policy_signer { SIGNER_KNOWN, SIGNER_OF_PROJECT /* Any Keystone user of 'project_id'. */, SIGNER_OF_ANY_PROJECT };

/* Who asks. All empty: an anonymous request. */
struct policy_who {
    struct slice        user_id, user_name, project_id;
    struct slice        service;     /* "logging.s3.amazonaws.com": the cloud itself; else empty. */
    const struct slice *roles;       /* Names, in that project. */
    uint32_t            role_count;
    /* A principal of IAM; else empty. 'account' is as ARNs have it. A role's session has both of the others. */
    struct slice        account, arn_end;   /* "user/path/NAME", "role/path/NAME" */
    struct slice        session;            /* "assumed-role/NAME/SESSION"; without an arn_end, "federated-user/LOGIN/NAME" */
    struct slice        provider;           /* ARN of who vouches for somebody unknown. */
    enum policy_signer  signer;
    bool              (*is_project)(void *ctx, struct slice id);   /* With an unknown signer: a bare ID may also be a user's. */
    void               *ctx;
};

/* One value of a condition key; a key with several values has several. Names in any case. What a dialect gives:
 * aws:CurrentTime, aws:EpochTime, aws:SourceIp, aws:SecureTransport, aws:UserAgent, aws:Referer, aws:username,
 * aws:userid, aws:PrincipalType, aws:PrincipalAccount, s3:authType, s3:signatureversion, s3:signatureAge,
 * s3:x-amz-* (the request's headers of that name), s3:prefix, s3:delimiter, s3:max-keys, s3:VersionId,
 * s3:RequestObjectTag/KEY, s3:RequestObjectTagKeys, s3:ExistingObjectTag/KEY,
 * s3:object-lock-*; of IAM's principals aws:PrincipalArn, aws:PrincipalTag/KEY and others. known_keys.c lists them all.
 *
 * A value whose data is NULL is withheld: a condition on it holds in a Deny and fails in an Allow. Such a key whose name ends in a
 * colon stands for all missing keys that begin so. */
struct policy_key {
    struct slice name, value;
};

/* Whom an Allow named, from the least to the most: the account, which goes on by its own policies; the role, whose sessions
 * may be limited; the user or session itself. */
enum policy_grant { GRANT_NONE, GRANT_ACCOUNT, GRANT_ROLE, GRANT_SELF };

struct policy_request {
    const struct policy_who *who;
    enum s3_action           action;
    struct slice             bucket, object;   /* object empty: the bucket itself. */
    /* An action of another service, "iam:CreateUser", and the ARN that it is about, or "*". Then action and bucket do not
     * count. */
    struct slice             other, arn;
    enum policy_grant       *ret_grant;        /* NULL: nobody wants to know; else set with POLICY_ALLOW. */
    const struct policy_key *keys;
    uint32_t                 key_count;
    uint32_t                *steps;            /* Left for all policies that are asked; NULL: S3_POLICY_STEPS_MAX for each. */
};

enum policy_verdict {
    POLICY_NONE,    /* It says nothing: ACLs and ownership decide. */
    POLICY_ALLOW,
    POLICY_DENY     /* Final, for the owner too. */
};

/* 'arena' is the request's: policy variables are filled in there. When it is exhausted, the verdict is POLICY_DENY. */
enum policy_verdict s3_policy_judge(const struct s3_policy *policy, const struct policy_request *request,
                                 struct arena *arena);

/* Does any condition or variable look at a key that begins so ("s3:ExistingObjectTag/")? What is costly to find
 * (an object's tags) need only be found then. Any case. */
bool s3_policy_looks_at(const struct s3_policy *policy, const char *key_prefix);

/* Does it give anything to everybody, by AWS's definition: a statement allows something to principals that are not
 * fixed, under no condition that ties it to fixed addresses, networks, sources or accounts? */
bool s3_policy_is_public(const struct s3_policy *policy);

#endif
