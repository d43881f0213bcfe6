/* proxy/iam/sts.c - AWS STS: temporary credentials. docs/api/iam.md says what is there. */
#include "proxy/iam/sts.h"

#include <strings.h>

static int expires(struct aws_call *c, Rs__IamSession *session, uint32_t seconds)
{
    session->expires_s = env_wall(c->rq->env) / NS_PER_S + seconds;
    return 0;
}

int sts_write_credentials(struct aws_call *c, Rs__IamSession *session, struct text *xml)
{
    char *token;

    if (!c->op->anonymous)   /* The session ends with the key that signed for it. */
        session->source_key = (char *)(uintptr_t)c->who->via_id;
    int rc = iam_session_seal(c->aws->identity, c->arena, session, &token);
    if (rc == -E_LIMIT)
        return aws_error(c, 400, "PackedPolicyTooLarge", "The policies and tags of the session are too long together.");
    if (rc)
        return rc;
    xml_open(xml, "Credentials");
    xml_leaf(xml, "AccessKeyId", slice_str(session->access));
    xml_leaf(xml, "SecretAccessKey", slice_str(session->secret));
    xml_leaf(xml, "SessionToken", slice_str(token));
    xml_leaf_time(xml, "Expiration", (uint64_t)session->expires_s * 1000000);
    xml_close(xml, "Credentials");
    return 0;
}

/* --- The caller. --- */

/* Whoever has a key may ask whose it is. */
WAITS static int get_caller_identity(struct aws_call *c)
{
    struct text xml = { .limit = AWS_REPLY_MAX };
    const char *id = by_policies(c->who) ? c->who->user_id : c->who->project_id;

    if (c->who->principal == IDENTITY_IAM_ROLE)
        id = arena_printf(c->arena, "%s:%s", c->who->user_id, c->who->session->name);
    aws_result_begin(c, &xml);
    xml_leaf(&xml, "UserId", slice_str(id));
    xml_leaf(&xml, "Account", slice_str(c->who->project_id));
    xml_leaf(&xml, "Arn", slice_str(iam_arn_of_who(c)));
    return aws_result_reply(c, &xml);
}

/* Needs no right, but must not be denied. */
WAITS static int get_session_token(struct aws_call *c)
{
    struct text    xml = { .limit = AWS_REPLY_MAX };
    Rs__IamSession session = RS__IAM_SESSION__INIT;
    struct asker   asker = iam_asker(c);
    uint32_t       seconds = STS_SESSION_S;
    int            rc = iam_number(c, "DurationSeconds", STS_SESSION_MIN_S, IAM_SESSION_MAX_S, &seconds);

    if (rc)
        return rc;
    if (c->who->session)
        return aws_error(c, 403, "AccessDenied", "Cannot call GetSessionToken with session credentials");
    if (aws_field(c, "SerialNumber").size || aws_field(c, "TokenCode").size)
        return aws_error(c, 403, "AccessDenied", "There are no MFA devices here.");
    if (rights_say(&asker, "sts:GetSessionToken", SLICE("*"), NULL) == POLICY_DENY)
        return iam_denied(c, "*");
    session.principal = (char *)(uintptr_t)c->who->user_id;
    session.account = (char *)(uintptr_t)c->who->project_id;
    expires(c, &session, seconds);
    aws_result_begin(c, &xml);
    rc = sts_write_credentials(c, &session, &xml);
    if (rc == 0)
        return aws_result_reply(c, &xml);
    text_done(&xml);
    return rc;
}

/* --- Roles. --- */

/* "PolicyArns.member.N.arn": ids of managed policies of the role's account, or of those that everybody has. */
static int read_managed(struct aws_call *c, const struct sts_role *r, Rs__IamSession *session)
{
    for (int i = 1;; i++) {
        struct slice         arn = aws_field(c, arena_printf(c->arena, "PolicyArns.member.%d.arn", i));
        const Rs__IamEntity *policy = arn.data ? iam_of_arn(c->aws->identity, arn) : NULL;
        char                *id;
        if (!arn.data)
            return 0;
        if (i > IAM_ATTACHED_MAX)
            return aws_error(c, 400, "ValidationError", "A session can have %d managed policies.", IAM_ATTACHED_MAX);
        if (!r->role)
            continue;
        if (!policy || iam_kind_of(policy) != IAM_POLICY ||
            (strcmp(policy->account, r->role->account) != 0 && strcmp(policy->account, "aws") != 0))
            return aws_error(c, 400, "MalformedPolicyDocument", "PolicyArns: one of them cannot be found.");
        id = arena_str(c->arena, slice_str(policy->id));
        if (!id || texts_add(c->arena, &session->attached, &session->n_attached, id))
            return -ENOMEM;
    }
}

static int read_duration(struct aws_call *c, struct sts_role *r)
{
    uint32_t max = r->role ? r->role->session_max_s : IAM_ROLE_SESSION_MAX_S, seconds = IAM_ROLE_SESSION_S;
    int      rc = iam_number(c, "DurationSeconds", STS_SESSION_MIN_S, IAM_ROLE_SESSION_MAX_S, &seconds);

    if (rc)
        return rc;
    if (seconds > max)
        return aws_error(c, 400, "ValidationError", "The requested DurationSeconds exceeds the MaxSessionDuration set for this "
                         "role.");
    if (c->who && c->who->principal == IDENTITY_IAM_ROLE && seconds > STS_CHAINED_MAX_S)
        return aws_error(c, 400, "ValidationError", "The requested DurationSeconds exceeds the 1 hour session limit for roles "
                         "assumed by role chaining");
    return expires(c, &r->session, seconds);
}

int sts_role_read(struct aws_call *c, struct sts_role *r)
{
    const char          *name, *policy = "";
    const Rs__IamEntity *role;
    int                  rc = iam_text(c, "RoleArn", IAM_ANY, IAM_ARN_MAX, true, &r->arn);

    memset(&r->keys, 0, sizeof r->keys);
    r->keys.arena = c->arena;
    rs__iam_session__init(&r->session);
    if (rc == 0)
        rc = iam_text(c, "RoleSessionName", IAM_NAME, STS_SESSION_NAME_MAX, true, &name);
    if (rc)
        return rc;
    if (strlen(name) < 2)
        return aws_error(c, 400, "ValidationError", "1 validation error detected: RoleSessionName must have 2 to 64 characters.");
    role = iam_of_arn(c->aws->identity, slice_str(r->arn));
    r->role = role && iam_kind_of(role) == IAM_ROLE ? role : NULL;
    if (aws_field(c, "Policy").size)
        rc = iam_role_session_policy(c, STS_POLICY_CHARS_MAX, &policy);
    if (rc == 0)
        rc = read_duration(c, r);
    if (rc == 0)
        rc = read_managed(c, r, &r->session);
    if (rc)
        return rc;
    r->session.name = (char *)(uintptr_t)name;
    r->session.policy = (char *)(uintptr_t)policy;
    policy_key_add(&r->keys, SLICE("sts:RoleSessionName"), slice_str(name));
    for (size_t i = 0; r->role && i < r->role->n_tags; i++) {
        policy_key_named(&r->keys, "iam:ResourceTag/", slice_str(r->role->tags[i]->key), slice_str(r->role->tags[i]->value));
        policy_key_named(&r->keys, "aws:ResourceTag/", slice_str(r->role->tags[i]->key), slice_str(r->role->tags[i]->value));
    }
    return 0;
}

void sts_tag_keys(struct sts_role *r)
{
    for (size_t i = 0; i < r->session.n_tags; i++) {
        policy_key_named(&r->keys, "aws:RequestTag/", slice_str(r->session.tags[i]->key), slice_str(r->session.tags[i]->value));
        policy_key_add(&r->keys, SLICE("aws:TagKeys"), slice_str(r->session.tags[i]->key));
    }
    for (size_t i = 0; i < r->session.n_transitive; i++)
        policy_key_add(&r->keys, SLICE("sts:TransitiveTagKeys"), slice_str(r->session.transitive[i]));
}

int sts_role_denied(struct aws_call *c, const struct sts_role *r)
{
    return c->who ? iam_denied(c, r->arn) : aws_error(c, 403, "AccessDenied", "Not authorized to perform sts:%s", c->op->name);
}

enum policy_verdict sts_trust(struct aws_call *c, struct sts_role *r, const char *action, struct slice provider,
                              enum policy_grant *ret_grant)
{
    struct asker asker = iam_asker(c);

    return r->role ? rights_trust(&asker, slice_str(r->role->document), action, slice_str(r->arn), &r->keys, provider, ret_grant)
                   : POLICY_DENY;
}

int sts_role_write(struct aws_call *c, struct sts_role *r, struct text *xml)
{
    const Rs__IamEntity *role = r->role;
    int                  rc;

    r->session.principal = role->id;
    r->session.account = role->account;
    if (r->session.n_claims)
        sts_claims_fit(&r->session);
    rc = sts_write_credentials(c, &r->session, xml);
    if (rc)
        return rc;
    xml_open(xml, "AssumedRoleUser");
    xml_leaf(xml, "AssumedRoleId", slice_str(arena_printf(c->arena, "%s:%s", role->id, r->session.name)));
    xml_leaf(xml, "Arn", slice_str(arena_printf(c->arena, "arn:aws:sts::%s:assumed-role/%s/%s", role->bare ? "" : role->account,
                                                role->name, r->session.name)));
    xml_close(xml, "AssumedRoleUser");
    if (r->session.policy[0] || r->session.n_attached || r->session.n_tags)
        xml_leaf_number(xml, "PackedPolicySize",
                        (rs__iam_session__get_packed_size(&r->session) * 100 + IAM_SESSION_BYTES_MAX - 1) / IAM_SESSION_BYTES_MAX);
    if (r->session.source_identity[0])
        xml_leaf(xml, "SourceIdentity", slice_str(r->session.source_identity));
    return 0;
}

/* Tags of the caller's own session that are to go on, and may not be changed on the way. */
static int inherit_tags(struct aws_call *c, Rs__IamSession *session)
{
    const Rs__IamSession *from = c->who->session;
    size_t                count = session->n_tags;
    Rs__IamTag          **all = from ? arena_array(c->arena, Rs__IamTag *, count + from->n_tags + 1) : NULL;

    if (!from || !from->n_transitive)
        return 0;
    if (!all)
        return -ENOMEM;
    if (count)
        memcpy(all, session->tags, count * sizeof *all);
    for (size_t i = 0; i < from->n_tags; i++) {
        if (!texts_have(from->transitive, from->n_transitive, from->tags[i]->key))
            continue;
        for (size_t k = 0; k < session->n_tags; k++)
            if (strcasecmp(session->tags[k]->key, from->tags[i]->key) == 0)
                return aws_error(c, 400, "InvalidParameterValue", "One of the specified transitive tag keys can't be set because it "
                                 "conflicts with a transitive tag key from the calling session.");
        all[count++] = from->tags[i];
    }
    for (size_t i = 0; i < from->n_transitive; i++)
        if (texts_add(c->arena, &session->transitive, &session->n_transitive, from->transitive[i]))
            return -ENOMEM;
    session->tags = all;
    session->n_tags = count;
    return 0;
}

static int read_session(struct aws_call *c, struct sts_role *r)
{
    const char *source, *external;
    int         rc = iam_tags(c, "Tags", IAM_TAGS_MAX, &r->session.tags, &r->session.n_tags);

    if (rc == 0)
        rc = iam_texts(c, "TransitiveTagKeys", IAM_TAG_KEY_MAX, IAM_TAGS_MAX, &r->session.transitive, &r->session.n_transitive);
    if (rc == 0)
        rc = iam_text(c, "SourceIdentity", IAM_NAME, STS_SESSION_NAME_MAX, false, &source);
    if (rc == 0)
        rc = iam_text(c, "ExternalId", IAM_ANY, STS_EXTERNAL_ID_MAX, false, &external);
    if (rc)
        return rc;
    if (aws_field(c, "SerialNumber").size || aws_field(c, "TokenCode").size)
        return aws_error(c, 403, "AccessDenied", "There are no MFA devices here.");
    sts_tag_keys(r);
    if (c->who->session && c->who->session->source_identity[0])   /* Once set, it stays. */
        r->session.source_identity = c->who->session->source_identity;
    else if (source)
        r->session.source_identity = (char *)(uintptr_t)source;
    if (source)
        policy_key_add(&r->keys, SLICE("sts:SourceIdentity"), slice_str(source));
    if (external)
        policy_key_add(&r->keys, SLICE("sts:ExternalId"), slice_str(external));
    return inherit_tags(c, &r->session);
}

/* The trust policy decides. Whom it names himself needs no policy of his own at home, but none may deny
 * it; when it names his account, or the role is another account's, his own policies have to allow it. His boundary and the policies of his session hold, unless
 * he is named where he is at home; a session is more than its role. */
static bool may(struct aws_call *c, struct sts_role *r, const char *action)
{
    struct asker      asker = iam_asker(c);
    enum policy_grant grant = GRANT_NONE;
    struct slice      arn = slice_str(r->arn);
    struct rights     own = by_policies(c->who) ? rights_for(&asker, action, arn, &r->keys)
                                                : (struct rights) { .verdict = rights_say(&asker, action, arn, NULL) };

    if (sts_trust(c, r, action, SLICE_NONE, &grant) != POLICY_ALLOW || own.verdict == POLICY_DENY)
        return false;
    if (own.verdict == POLICY_ALLOW)
        return true;
    if (strcmp(r->role->account, c->who->project_id) != 0)
        return false;
    return grant == GRANT_SELF || (grant > GRANT_ACCOUNT && !own.limited);
}

static void inherit_origin(const struct identity_context *who, Rs__IamSession *session)
{
    if (who->principal == IDENTITY_KEYSTONE) {
        session->origin_user = (char *)(uintptr_t)who->user_id;
        session->origin_project = (char *)(uintptr_t)who->project_id;
    } else if (who->session) {
        session->origin_user = who->session->origin_user;
        session->origin_project = who->session->origin_project;
    }
}

WAITS static int assume_role(struct aws_call *c)
{
    struct text      xml = { .limit = AWS_REPLY_MAX };
    struct sts_role *r = arena_new(c->arena, struct sts_role);
    int              rc = r ? sts_role_read(c, r) : -ENOMEM;

    if (rc == 0)
        rc = read_session(c, r);
    if (rc)
        return rc;
    if (!may(c, r, "sts:AssumeRole") || (aws_field(c, "Tags.member.1.Key").data && !may(c, r, "sts:TagSession")) ||
        (aws_field(c, "SourceIdentity").size && !may(c, r, "sts:SetSourceIdentity")))
        return sts_role_denied(c, r);
    inherit_origin(c->who, &r->session);
    aws_result_begin(c, &xml);
    rc = sts_role_write(c, r, &xml);
    if (rc == 0)
        return aws_result_reply(c, &xml);
    text_done(&xml);
    return rc;
}

static const struct aws_operation operations[] = {
    { .name = "GetCallerIdentity", .fn = get_caller_identity },
    { .name = "GetSessionToken", .fn = get_session_token },
    { .name = "AssumeRole", .fn = assume_role },
    { .name = "AssumeRoleWithWebIdentity", .fn = sts_assume_role_with_web_identity, .anonymous = true },
    { .name = "AssumeRoleWithLDAPIdentity", .fn = sts_assume_role_with_ldap_identity, .anonymous = true },
    { .name = "AssumeRoleWithSAML", .anonymous = true },
    { .name = "AssumeRoot" }, { .name = "DecodeAuthorizationMessage" }, { .name = "GetAccessKeyInfo" }, { .name = "GetFederationToken" },
};

const struct aws_service aws_sts = {
    .name = "sts", .version = "2011-06-15", .xmlns = "https://sts.amazonaws.com/doc/2011-06-15/",
    .operations = operations, .operation_count = sizeof operations / sizeof operations[0],
};
