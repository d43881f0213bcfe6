/* identity/iam.h - users, groups, roles, managed policies and OpenID providers of AWS IAM, and their keys.
 *
 * An AWS account is a Keystone project. Whoever has a role of Keystone on the project acts as its root; an IAM user has no
 * password and no role: only access keys, and policies that say what they open. All of this is in the control store below
 * "identity/iam/" and in the model, so that a request finds it without a remote call. This room keeps records and knows
 * nothing of what policies mean: the API is proxy/iam, who may do what is proxy/s3/access.c.
 *
 * Names are unique in the account without regard to case. ARNs name the account by the project's id; those of a project
 * whose property "iam_arns" is "bare" leave it out ("arn:aws:iam:::role/NAME"), as Ceph's gateway has it for users without
 * an account, and such projects share one space of names. What is returned is borrowed until the task's next wait. */
#ifndef IDENTITY_IAM_H
#define IDENTITY_IAM_H

#include "identity/identity.h"
#include "proto/identity.pb-c.h"

enum iam_kind { IAM_USER, IAM_GROUP, IAM_ROLE, IAM_POLICY, IAM_PROVIDER, IAM_KINDS };

enum {
    IAM_ID_BYTES = 22,              /* With NUL: "AIDA" and 17 letters and digits. */
    IAM_ACCESS_BYTES = 21,          /* Likewise: "AKIA" and 16. */
    IAM_SECRET_BYTES = 41,
    IAM_KEYS_MAX = 2,               /* Access keys of an IAM user. */
    IAM_ACCOUNT_BYTES_MAX = 32 * 1024 * 1024,   /* Of an account's records: every process has them in memory. */
    IAM_SESSION_MAX_S = 36 * 3600,  /* The longest that temporary credentials are good for. */
    IAM_SESSION_BYTES_MAX = 6000,   /* Of what is sealed into a token: a session's policies and tags fit in a header and a URL. */
    IAM_TOKEN_TEXT_MAX = 8192
};

/* --- Entities. --- */
enum iam_kind        iam_kind_of(const Rs__IamEntity *entity);
uint32_t             iam_quota(enum iam_kind kind);   /* Of an account. */
uint32_t             iam_count(struct identity *identity, enum iam_kind kind, const char *account);
const Rs__IamEntity *iam_get(struct identity *identity, const char *id);   /* NULL: none. */
const Rs__IamEntity *iam_find(struct identity *identity, enum iam_kind kind, const char *account, struct slice name);
/* The next one of an account behind 'entity' (NULL: the first), without order. */
const Rs__IamEntity *iam_next(struct identity *identity, enum iam_kind kind, const char *account,
                              const Rs__IamEntity *entity);
/* Those of all accounts. 'visit' does not wait. */
void     iam_each(struct identity *identity, void (*visit)(void *arg, const Rs__IamEntity *entity), void *arg);
uint64_t iam_stamp(struct identity *identity);   /* Changes with any entity; 0: there are none. */
/* "arn:aws:iam::ACCOUNT:user/path/name"; in the arena, NULL without memory. */
char *iam_arn(struct arena *arena, const Rs__IamEntity *entity);
/* What stands for the account in ARNs: its id, or "". */
const char *iam_arn_account(struct identity *identity, const char *account);
/* The entity of an ARN of any account; NULL. */
const Rs__IamEntity *iam_of_arn(struct identity *identity, struct slice arn);

/* --- Policies. Managed ones are attached by their ids; some come with the cloud, of the account "aws". --- */
const Rs__IamEntity *iam_builtin(uint32_t index);              /* NULL behind the last. */
struct slice         iam_document(const Rs__IamEntity *policy);   /* Of the version that counts; empty: none. */
/* Each policy that allows or denies a user (also as a member of groups) or role something, until 'each' returns false. Not
 * the boundary. */
void iam_each_policy(struct identity *identity, const Rs__IamEntity *entity,
                     bool (*each)(void *arg, struct slice document), void *arg);

/* --- Changes. --- */
/* Stores a new one: account, name and path are set; gets id and time of creation. -EEXIST: the name is taken; -ENOENT: no such
 * account; -E_LIMIT: iam_quota(); -EDQUOT: IAM_ACCOUNT_BYTES_MAX. */
WAITS int iam_create(struct identity *identity, struct arena *arena, enum iam_kind kind, Rs__IamEntity *entity);
/* Changes a copy of an entity and stores it; again from the beginning when it was changed meanwhile. 'edit' returns 0, or a code
 * that ends it all. 'with' (may be NULL) is the id of another entity that the change relies on: it must still be there, and
 * nobody who looked at it before deletes it. -ENOENT, -EEXIST (a new name), -E_CONFLICT, -EDQUOT (it grows). */
typedef int (*iam_edit_fn)(void *arg, struct arena *arena, Rs__IamEntity *entity);
WAITS int iam_edit(struct identity *identity, struct arena *arena, const char *id, const char *with, iam_edit_fn edit,
                   void *arg);
/* Deletes it when 'check' (may be NULL) returned 0 for it as it is. */
WAITS int iam_delete(struct identity *identity, struct arena *arena, const char *id,
                     int (*check)(void *arg, const Rs__IamEntity *entity), void *arg);

/* --- Access keys, of IAM users and of users of Keystone. --- */
struct iam_key {
    char    access[IDENTITY_ACCESS_MAX + 1];
    int64_t created_s;              /* Unix; 0: not known. */
    bool    active;
    /* The rest is filled in by lists, in their arena. */
    const char  *user_id, *account;
    const char  *maker, *maker_name;   /* maker.h. Empty: not known. */
    const char  *bucket;               /* NULL: it is no key for one bucket (bucket_key.h). */
    struct slice bucket_id;            /* Empty: it is not bound. */
    bool         handed_over, lost_maker;
};
struct maker;
/* Those of a user for the account, sorted; in the arena. */
int iam_keys(struct identity *identity, struct arena *arena, const char *user_id, const char *account,
             struct iam_key **ret_keys, uint32_t *ret_count);
/* The keys of IAM users, in all accounts, that this user made. NULL: that anybody made. */
int iam_keys_made(struct identity *identity, struct arena *arena, const char *maker_id, struct iam_key **ret_keys,
                  uint32_t *ret_count);
uint32_t iam_key_count(struct identity *identity, const char *user_id);   /* For whatever account. */
/* -E_LIMIT: the user has as many as may be. */
WAITS int iam_key_create(struct identity *identity, struct arena *arena, const char *user_id, const char *account,
                         const struct maker *maker, struct iam_key *ret_key, char ret_secret[IAM_SECRET_BYTES]);
/* The same with a given id and secret. -E_CONDITION: somebody has that id. */
WAITS int iam_key_import(struct identity *identity, struct arena *arena, const char *user_id, const char *account,
                         const struct maker *maker, const char *access, struct slice secret, struct iam_key *ret_key);
/* -ENOENT: the user has no such key for the account. Activation also gives a key the present bucket of its name;
 * -EPERM: it has lost its maker. */
WAITS int iam_key_activate(struct identity *identity, struct arena *arena, const char *user_id, const char *account,
                           struct slice access, bool active);
WAITS int iam_key_hand_over(struct identity *identity, struct arena *arena, const struct iam_key *key);   /* To its project. */
WAITS int iam_key_delete(struct identity *identity, const char *user_id, const char *account, struct slice access);

/* --- Temporary credentials. --- */
/* Fills in access key, secret and time of issue, and seals it all. -E_LIMIT: more than IAM_SESSION_BYTES_MAX. */
int iam_session_seal(struct identity *identity, struct arena *arena, Rs__IamSession *session, char **ret_token);
/* Who sent an access key with its token, as he is now; the session behind '*ret_who' has the secret. All in the arena. No wait.
 * -E_UNAUTHORIZED: not sealed here, not for this key, or the principal is gone; -ETIMEDOUT: expired. */
int iam_session_open(struct identity *identity, struct arena *arena, struct slice access, struct slice token,
                     const struct identity_context **ret_who);

#endif
