/* proxy/iam/sts_login.c - MinIO's two calls that give keys for a company login: AssumeRoleWithLDAPIdentity, and
 * AssumeRoleWithWebIdentity without a role. identity/login_groups.h says which policies such a session has. */
#include "base/http/forwarded.h"
#include "base/json.h"
#include "base/log.h"
#include "identity/login_groups.h"
#include "proxy/iam/sts.h"

static int read_session(struct aws_call *c, uint32_t seconds, Rs__IamSession *session)
{
    static const char *const unsupported[] = {"PolicyArns.member.1.arn", "WebIdentityAccessToken",
                                              "TokenRevokeType", "ConfigName"};
    const char *policy = "";
    int rc = iam_number(c, "DurationSeconds", STS_SESSION_MIN_S, IAM_SESSION_MAX_S, &seconds);

    for (size_t i = 0; i < sizeof unsupported / sizeof unsupported[0] && rc == 0; i++)
        if (aws_field(c, unsupported[i]).size)
            rc = aws_error(c, 400, "InvalidParameterValue", "%s is not supported with a company login.",
                           unsupported[i]);
    if (rc == 0 && aws_field(c, "Policy").size)
        rc = iam_policy_text(c, "Policy", POLICY_OF_PRINCIPAL, STS_POLICY_CHARS_MAX, &policy);
    session->policy = (char *)policy;
    session->expires_s = env_wall(c->rq->env) / NS_PER_S + seconds;
    return rc;
}

/* MinIO answers every refusal with InvalidParameterValue. An outage is told apart, so that clients try again. */
static int refuse(struct aws_call *c, int code, const struct error *why)
{
    const char *text = why->text[0] ? why->text : error_text(code);

    if (code == -E_UNAUTHORIZED || code == -E_FORBIDDEN)
        return aws_error(c, 400, "InvalidParameterValue", "The login failed: %s.", text);
    if (code == -E_UNAVAILABLE || code == -E_OVERLOAD)
        return aws_error(c, 503, "ServiceUnavailable", "The login failed: %s.", text);
    return code;
}

WAITS static int reply(struct aws_call *c, Rs__IamSession *session)
{
    struct text xml = {.limit = AWS_REPLY_MAX};

    c->rq->user = slice_str(session->principal);
    c->rq->project = slice_str(session->account);
    aws_result_begin(c, &xml);
    int rc = sts_write_credentials(c, session, &xml);
    if (rc) {
        text_done(&xml);
        return rc;
    }
    if (session->subject[0])
        xml_leaf(&xml, "SubjectFromWebIdentityToken", slice_str(session->subject));
    return aws_result_reply(c, &xml);
}

int sts_assume_role_with_ldap_identity(struct aws_call *c)
{
    Rs__IamSession session = RS__IAM_SESSION__INIT;
    char address[CONN_ADDRESS_MAX];
    struct error why = {0};

    http_client_address(c->rq, address);
    const struct identity_login given = {.user_name = aws_field(c, "LDAPUsername"),
                                         .password = aws_field(c, "LDAPPassword"),
                                         .address = slice_str(address)};
    if (!given.user_name.size || !given.password.size)
        return aws_error(c, 400, "MissingParameter", "Give LDAPUsername and LDAPPassword.");
    int rc = read_session(c, IAM_ROLE_SESSION_S, &session);
    if (rc)
        return rc;
    rc = login_session_by_password(c->aws->identity, &given, c->arena, &session, &why);
    return rc ? refuse(c, rc, &why) : reply(c, &session);
}

/* Without DurationSeconds the keys end with the token, as MinIO's do. */
static int add_claims(struct aws_call *c, const json_t *claims, Rs__IamSession *session)
{
    double token_ends_s = json_number_value(json_object_get(claims, "exp"));

    if (!aws_field(c, "DurationSeconds").size && token_ends_s < (double)session->expires_s)
        session->expires_s = (int64_t)token_ends_s;
    if (token_ends_s <= (double)env_wall(c->rq->env) / NS_PER_S)
        return aws_error(c, 400, "InvalidParameterValue",
                         "The login failed: the provider's token has expired.");
    session->subject = arena_str(c->arena, slice_str(json_text_of(claims, "sub")));
    if (!session->subject || sts_claims_read(c->arena, claims, false, session) != 0)
        return -ENOMEM;
    sts_claims_fit(session);
    return 0;
}

int sts_assume_login_with_web_identity(struct aws_call *c)
{
    Rs__IamSession session = RS__IAM_SESSION__INIT;
    struct slice token = aws_field(c, "WebIdentityToken");
    struct error why = {0};
    json_t *claims = NULL;
    int rc = read_session(c, IAM_SESSION_MAX_S, &session);

    if (rc)
        return rc;
    rc = login_session_by_token(c->aws->identity, token, c->arena, &session, &claims, &why);
    if (rc == -E_UNAVAILABLE)
        log_warn("identity.provider_down", "why=\"%s\"", why.text);
    rc = rc ? refuse(c, rc, &why) : add_claims(c, claims, &session);
    json_decref(claims);
    return rc ? rc : reply(c, &session);
}
