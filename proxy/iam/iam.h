/* proxy/iam/iam.h - what the files of IAM and STS share; only for them.
 *
 * IAM's API says the same of users, groups, roles, policies and providers under different names. Here a thing is built once,
 * for a kind (the operation's 'kind'), and a table has the names. Each operation first finds what it is about, then asks
 * whether the requester may (iam_target(), iam_may()), so that nobody learns of what he may not see. */
#ifndef PROXY_AWS_IAM_H
#define PROXY_AWS_IAM_H

#include "identity/iam.h"
#include "proxy/aws/call.h"
#include "proxy/aws/rights.h"
#include "proxy/aws/xml.h"

/* Limits of IAM: AWS IAM user guide, "IAM and AWS STS quotas". Characters of policies are counted without blanks; but with them
 * a user's, group's or role's inline policies have IAM_INLINE_BYTES_MAX together. */
enum {
    IAM_PATH_MAX = 512, IAM_POLICY_NAME_MAX = 128, IAM_DESCRIPTION_MAX = 1000, IAM_ARN_MAX = 2048,
    IAM_TAGS_MAX = 50, IAM_TAG_KEY_MAX = 128, IAM_TAG_VALUE_MAX = 256,
    IAM_MANAGED_CHARS_MAX = 6144, IAM_TRUST_CHARS_MAX = 2048, IAM_VERSIONS_MAX = 5, IAM_ATTACHED_MAX = 10,
    IAM_INLINE_BYTES_MAX = 2 * S3_POLICY_BYTES_MAX,
    IAM_GROUPS_MAX = 10,                  /* Of a user. */
    IAM_CLIENTS_MAX = 100, IAM_CLIENT_MAX = 255, IAM_THUMBPRINTS_MAX = 5, IAM_THUMBPRINT_CHARS = 40, IAM_URL_MAX = 255,
    IAM_PAGE = 100, IAM_PAGE_MAX = 1000, IAM_MARKER_MAX = 1000,
    IAM_PAGE_BYTES = 1024 * 1024,         /* A page ends with the entry that passes it. */
    IAM_ROLE_SESSION_S = 3600, IAM_ROLE_SESSION_MAX_S = 12 * 3600
};

extern const struct aws_service aws_iam, aws_sts;

struct iam_noun {
    const char *name, *plural;            /* "User", "Users" */
    const char *field;                    /* That names one: "UserName", "PolicyArn". */
    const char *id;                       /* "UserId" */
    uint32_t    name_max;
    uint32_t    inline_chars_max;         /* Of all its inline policies together; 0: it has none. */
};
extern const struct iam_noun iam_nouns[IAM_KINDS];
static inline const struct iam_noun *iam_noun(const struct aws_call *c) { return &iam_nouns[c->op->kind]; }

/* --- Who may (iam.c). --- */
struct asker iam_asker(const struct aws_call *c);
/* 0, or AccessDenied, for the operation on this ARN. What the form says of policies and tags are condition keys, as are the tags
 * of 'entity' (NULL: it is new, or none in particular). */
int iam_may(struct aws_call *c, const char *arn, const Rs__IamEntity *entity);
int iam_denied(struct aws_call *c, const char *arn);
/* "arn:aws:iam::ACCOUNT:root" and the like of the requester; in the arena. */
const char *iam_arn_of_who(struct aws_call *c);

/* --- Fields of the form (iam_form.c): ValidationError when they are not as they must be. --- */
enum iam_text { IAM_NAME, IAM_PATH, IAM_ANY };   /* Which characters it may have. */
/* Data NULL: not there, unless it is 'required'. */
int iam_text(struct aws_call *c, const char *field, enum iam_text kind, size_t max, bool required, const char **ret);
int iam_number(struct aws_call *c, const char *field, uint32_t min, uint32_t max, uint32_t *ret);   /* Stays when not given. */
int iam_flag(struct aws_call *c, const char *field, bool *ret);                                      /* Likewise. */
/* A policy document that parses, and has at most so many characters. */
int iam_policy_text(struct aws_call *c, const char *field, enum policy_use use, uint32_t chars_max, const char **ret);
/* Its keys are not checked: running programs send it with each call, so a refusal would lock them out. */
int iam_role_session_policy(struct aws_call *c, uint32_t chars_max, const char **ret);
uint32_t iam_chars(const char *document);
/* "Tags.member.N.Key" and ".Value". With 'many' a key may come several times. */
int iam_tags(struct aws_call *c, const char *field, uint32_t max, Rs__IamTag ***ret, size_t *ret_count);
/* "Field.member.N" */
int iam_texts(struct aws_call *c, const char *field, size_t each_max, uint32_t max, char ***ret, size_t *ret_count);

/* --- Pages of lists, in the order of a text without case. --- */
int iam_order(const char *a, const char *b);
struct iam_page {
    uint32_t    max, count;
    char        after[IAM_MARKER_MAX + 1];
    const char *last;
    bool        more;
};
int  iam_page_read(struct aws_call *c, struct iam_page *page);           /* MaxItems, Marker. */
bool iam_page_takes(struct iam_page *page, const char *key);             /* In order; false: not on this page. */
void iam_page_end(const struct iam_page *page, struct text *xml);   /* IsTruncated, Marker. */

/* --- Entities (iam_entity.c). --- */
/* The entity that the form names (or an ARN), when the requester may do this with it. Without a name, of users: the requester
 * himself, if he is one of IAM; otherwise '*ret' is NULL and he is the root. */
int iam_target(struct aws_call *c, enum iam_kind kind, const Rs__IamEntity **ret);
int iam_target_id(struct aws_call *c, const char **ret_id);              /* Of the operation's kind; never the root. */
int iam_missing(struct aws_call *c, enum iam_kind kind, const char *name);
const char *iam_given(struct aws_call *c);                                /* The field that names the operation's thing. */
/* What a code of identity/iam.h means. */
int iam_fail(struct aws_call *c, int code, enum iam_kind kind, const char *name);
WAITS int iam_edit_reply(struct aws_call *c, const char *id, const char *with, iam_edit_fn edit, void *arg);   /* An empty result. */
void iam_write(struct aws_call *c, struct text *xml, const Rs__IamEntity *entity, bool whole);   /* What is inside of <User>. */
void iam_write_tags(struct text *xml, Rs__IamTag *const *tags, size_t count);
void iam_write_document(struct aws_call *c, struct text *xml, const char *element, const char *document);
/* Of an account, sorted by name; in the arena. */
int iam_sorted(struct aws_call *c, enum iam_kind kind, const Rs__IamEntity ***ret, size_t *ret_count);

WAITS int iam_create_entity(struct aws_call *c);
WAITS int iam_get_entity(struct aws_call *c);
WAITS int iam_list_entities(struct aws_call *c);
WAITS int iam_update_entity(struct aws_call *c);
WAITS int iam_delete_entity(struct aws_call *c);
WAITS int iam_update_trust(struct aws_call *c);
WAITS int iam_tag(struct aws_call *c);
WAITS int iam_untag(struct aws_call *c);
WAITS int iam_list_tags(struct aws_call *c);
/* iam_inline.c: policies of users, groups and roles. */
WAITS int iam_put_inline(struct aws_call *c);
WAITS int iam_get_inline(struct aws_call *c);
WAITS int iam_delete_inline(struct aws_call *c);
WAITS int iam_list_inline(struct aws_call *c);
WAITS int iam_attach(struct aws_call *c);
WAITS int iam_detach(struct aws_call *c);
WAITS int iam_list_attached(struct aws_call *c);
WAITS int iam_put_boundary(struct aws_call *c);
WAITS int iam_delete_boundary(struct aws_call *c);
/* iam_managed.c */
/* Which managed policies the account's users, groups and roles have, attached and as boundaries: ids, sorted. */
struct iam_ids {
    const char **list;
    size_t       count;
};
struct iam_usage {
    struct iam_ids attached, bounded;
};
int    iam_usage_read(struct aws_call *c, struct iam_usage *ret_usage);   /* -ENOMEM */
size_t iam_uses(const struct iam_ids *ids, const char *id);               /* How many have it. */
WAITS int iam_reply_policy(struct aws_call *c, const Rs__IamEntity *policy);
WAITS int iam_create_policy(struct aws_call *c);
WAITS int iam_list_policies(struct aws_call *c);
WAITS int iam_list_policy_users(struct aws_call *c);
WAITS int iam_create_version(struct aws_call *c);
WAITS int iam_get_version(struct aws_call *c);
WAITS int iam_list_versions(struct aws_call *c);
WAITS int iam_delete_version(struct aws_call *c);
WAITS int iam_default_version(struct aws_call *c);
/* iam_member.c: groups' members, the account. */
WAITS int iam_add_member(struct aws_call *c);
WAITS int iam_remove_member(struct aws_call *c);
WAITS int iam_list_groups_of(struct aws_call *c);
WAITS int iam_get_login_group_name(struct aws_call *c);
int iam_check_login_group(struct aws_call *c, const char *path, const char *name);   /* InvalidInput: it could have no members. */
WAITS int iam_summary(struct aws_call *c);
/* iam_key.c */
WAITS int iam_create_key(struct aws_call *c);
WAITS int iam_update_key(struct aws_call *c);
WAITS int iam_delete_key(struct aws_call *c);
WAITS int iam_list_keys(struct aws_call *c);
WAITS int iam_get_key_use(struct aws_call *c);
/* iam_report.c */
WAITS int iam_generate_report(struct aws_call *c);
WAITS int iam_get_report(struct aws_call *c);
/* iam_check.c */
WAITS int iam_check_policy(struct aws_call *c);
/* iam_provider.c */
WAITS int iam_create_provider(struct aws_call *c);
WAITS int iam_get_provider(struct aws_call *c);
WAITS int iam_list_providers(struct aws_call *c);
WAITS int iam_add_client(struct aws_call *c);
WAITS int iam_remove_client(struct aws_call *c);
WAITS int iam_update_thumbprints(struct aws_call *c);
Rs__IamPolicy *iam_policy_named(const Rs__IamEntity *entity, const char *name);

#endif
