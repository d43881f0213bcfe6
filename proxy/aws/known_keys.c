/* See known_keys.h. */
#include "proxy/aws/known_keys.h"

#include "base/http/http.h"
#include "base/json.h"
#include "base/text.h"
#include "identity/directory.h"
#include "identity/login_groups.h"
#include "proxy/aws/policy_private.h"

/* Where a key can have a value. WEB is a trust statement for tokens only: its requests have no principal. */
enum { BUCKET = 1, PRINCIPAL = 2, TRUST = 4, WEB = 8 };
enum { S3 = BUCKET | PRINCIPAL, SIGNED = S3 | TRUST, STS = PRINCIPAL | TRUST, ANY = SIGNED | WEB };

struct scope {
    int (*check)(const struct policy_statement *s, struct slice key, struct scope scope, struct error *err);
    unsigned where;
    const json_t *issuers; /* NULL: any may be registered later. */
    bool has_ldap;         /* These two are of a policy's holder. */
    const char *issuer;    /* NULL: it has no claims; "": those of any issuer. */
};

/* A name that ends in '*' stands for all longer names that begin so. */
static const struct {
    const char *name;
    uint8_t where;
} known[] = {
    {"aws:currenttime", ANY},
    {"aws:epochtime", ANY},
    {"aws:federatedprovider", SIGNED},
    {"aws:multifactorauthpresent", SIGNED},
    {"aws:principalaccount", SIGNED},
    {"aws:principalarn", SIGNED},
    {"aws:principalisawsservice", SIGNED},
    {"aws:principalservicename", BUCKET},
    {"aws:principaltag/*", SIGNED},
    {"aws:principaltype", ANY},
    {"aws:referer", ANY},
    {"aws:requesttag/*", STS | WEB},
    {"aws:resourceaccount", S3},
    {"aws:resourcetag/*", ANY},
    {"aws:securetransport", ANY},
    {"aws:sourceaccount", BUCKET},
    {"aws:sourcearn", BUCKET},
    {"aws:sourceidentity", SIGNED},
    {"aws:sourceip", ANY},
    {"aws:tagkeys", STS | WEB},
    {"aws:tokenissuetime", SIGNED},
    {"aws:useragent", ANY},
    {"aws:userid", SIGNED},
    {"aws:username", SIGNED},
    {"aws:viaawsservice", SIGNED},
    {"iam:permissionsboundary", PRINCIPAL},
    {"iam:policyarn", PRINCIPAL},
    {"iam:resourcetag/*", STS | WEB},
    {"jwt:*", SIGNED},
    {"kms:calleraccount", PRINCIPAL},
    {"kms:encryptioncontext:*", PRINCIPAL},
    {"kms:encryptioncontextkeys", PRINCIPAL},
    {"kms:viaservice", PRINCIPAL},
    {"ldap:groups", SIGNED},
    {"ldap:user", SIGNED},
    {"ldap:username", SIGNED},
    {"s3:authtype", S3},
    {"s3:buckettag/*", S3},
    {"s3:delimiter", S3},
    {"s3:existingobjecttag/*", S3},
    {"s3:if-match", S3},
    {"s3:if-none-match", S3},
    {"s3:max-keys", S3},
    {"s3:object-lock-legal-hold", S3},
    {"s3:object-lock-mode", S3},
    {"s3:object-lock-remaining-retention-days", S3},
    {"s3:object-lock-retain-until-date", S3},
    {"s3:prefix", S3},
    {"s3:requestobjecttag/*", S3},
    {"s3:requestobjecttagkeys", S3},
    {"s3:resourceaccount", S3},
    {"s3:resourcetag/*", S3},
    {"s3:signatureage", S3},
    {"s3:signatureversion", S3},
    {"s3:versionid", S3},
    {"s3:x-amz-*", S3},
    {"sts:authentication", SIGNED},
    {"sts:externalid", STS},
    {"sts:rolesessionname", STS | WEB},
    {"sts:sourceidentity", STS},
    {"sts:transitivetagkeys", STS | WEB},
};

/* What follows a host that is named like a service: its port, or a claim that no service has as a key. */
static bool follows_host(struct slice rest)
{
    static const char *const claims[] = {"amr", "app_id", "aud", "azp", "sub", NULL};

    return (rest.data && rest.size && rest.data[0] >= '0' && rest.data[0] <= '9') ||
           slice_is_one_of(rest, claims);
}

bool policy_key_is_reserved(struct slice key)
{
    static const char *const services[] = {"aws:", "iam:", "jwt:", "kms:", "ldap:", "s3:", "sts:"};

    for (size_t i = 0; i < sizeof services / sizeof services[0]; i++)
        if (slice_starts_nocase(key, slice_str(services[i])))
            return !follows_host(slice_from(key, strlen(services[i])));
    return false;
}

static bool is_known(struct slice key, unsigned where)
{
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++) {
        struct slice name = slice_str(known[i].name), start = slice_of(name.data, name.size - 1);
        bool is_start = name.data[start.size] == '*';

        if (is_start ? key.size > start.size && slice_starts(key, start) : slice_equal(key, name))
            return known[i].where & where;
    }
    return false;
}

/* "HOST[:PORT][/PATH]:CLAIM". The provider may be registered later, so only the form can be checked. */
static bool may_be_claim(struct slice key)
{
    struct slice rest = key, host = slice_cut(&rest, ':');

    if (rest.size == 0 || slice_starts(rest, SLICE("//")))
        return false;
    return memchr(host.data, '.', host.size) || memchr(host.data, '/', host.size) ||
           memchr(rest.data, ':', rest.size) || slice_is(host, "localhost");
}

static bool has_issuer(struct slice key, struct slice issuer)
{
    return key.size > issuer.size + 1 && slice_starts_nocase(key, issuer) && key.data[issuer.size] == ':';
}

static bool has_any_issuer(struct slice key, const json_t *issuers)
{
    for (size_t i = 0; i < json_array_size(issuers); i++)
        if (has_issuer(key, json_slice(json_array_get(issuers, i))))
            return true;
    return false;
}

static bool is_claim_of(const struct policy_statement *s, struct slice key)
{
    for (uint32_t i = 0; i < s->principal_count; i++) {
        struct slice issuer = s->principals[i].name;

        slice_cut(&issuer, '/'); /* arn:aws:iam::ACCOUNT:oidc-provider/ISSUER */
        if (has_issuer(key, issuer))
            return true;
    }
    return false;
}

static struct slice shown_key(struct slice key)
{
    return key.size < 120 && http_valid_utf8(key) ? key : SLICE("that it names");
}

static int check_key(const struct policy_statement *s, struct slice key, struct scope scope,
                     struct error *err)
{
    struct slice shown = shown_key(key);
    bool is_claim = !policy_key_is_reserved(key);

    if (is_known(key, scope.where))
        return 0;
    if (is_claim && (scope.where == WEB ? is_claim_of(s, key) : may_be_claim(key))) {
        if (!scope.issuers || has_any_issuer(key, scope.issuers))
            return 0;
        return error_set(err, S3_MALFORMED_POLICY, "The key %.*s names no OpenID provider of IAM.",
                         SLICE_ARG(shown));
    }
    if (is_claim && scope.where == WEB)
        return error_set(
            err, S3_MALFORMED_POLICY,
            "The key %.*s never has a value. A claim's key is the Federated provider's URL without its "
            "scheme, a colon and the claim.",
            SLICE_ARG(shown));
    return error_set(err, S3_MALFORMED_POLICY, "The key %.*s never has a value in a policy of this kind.",
                     SLICE_ARG(shown));
}

static int check_variables(const struct s3_policy *policy, const struct policy_statement *s,
                           const struct policy_string *text, struct scope scope, struct error *err)
{
    int rc = 0;

    for (uint32_t i = 0; rc == 0 && text->variables && i < text->count; i++)
        if (text->codes[i] >= CODE_VARIABLE)
            rc = scope.check(s, policy->variables[text->codes[i] - CODE_VARIABLE].name, scope, err);
    return rc;
}

/* 0: the statement is for services that this cloud does not have, so it never applies. */
static unsigned place_of(const struct policy_statement *s, enum policy_use use)
{
    unsigned where = s->not_principal ? TRUST | WEB : 0;

    if (use != POLICY_OF_TRUST)
        return use == POLICY_OF_BUCKET ? BUCKET : PRINCIPAL;
    for (uint32_t i = 0; i < s->principal_count; i++) {
        enum principal_kind kind = s->principals[i].kind;

        if (kind == PRINCIPAL_PROVIDER)
            where |= WEB;
        else if (kind != PRINCIPAL_SERVICE && kind != PRINCIPAL_NOBODY)
            where |= TRUST;
    }
    return where;
}

static int check_statement(const struct s3_policy *policy, const struct policy_statement *s,
                           struct scope scope, struct error *err)
{
    int rc = 0;

    for (uint32_t i = 0; rc == 0 && i < s->resource_count; i++)
        rc = check_variables(policy, s, &s->resources[i].text, scope, err);
    for (uint32_t i = 0; rc == 0 && i < s->condition_count; i++) {
        const struct policy_condition *c = &s->conditions[i];
        bool has_text = c->op->family == FAMILY_STRING || c->op->family == FAMILY_ARN;

        rc = scope.check(s, c->key, scope, err);
        for (uint32_t k = 0; rc == 0 && has_text && k < c->value_count; k++)
            rc = check_variables(policy, s, &c->values[k].text, scope, err);
    }
    return rc;
}

bool policy_key_is_dn(struct slice key)
{
    return slice_is(key, "ldap:groups") || slice_is(key, "ldap:user");
}

/* True also if a wildcard or variable leaves it open. */
static bool may_be_dn(const struct policy_string *value)
{
    char text[DIRECTORY_KEY_MAX], key[DIRECTORY_KEY_MAX];

    if (value->count >= sizeof text)
        return true;
    for (uint32_t i = 0; i < value->count; i++) {
        if (value->codes[i] >= CODE_RUN)
            return true;
        text[i] = (char)value->codes[i];
    }
    text[value->count] = '\0';
    return directory_dn_key(text, key)[0];
}

static int check_dns(const struct policy_statement *s, struct error *err)
{
    for (const struct policy_condition *c = s->conditions; c && c < s->conditions + s->condition_count; c++)
        for (uint32_t k = 0; c->op->family == FAMILY_STRING && policy_key_is_dn(c->key) && k < c->value_count;
             k++)
            if (!may_be_dn(&c->values[k].text))
                return error_set(err, S3_MALFORMED_POLICY,
                                 "The values of %.*s are DNs, such as cn=staff,dc=example,dc=org.",
                                 SLICE_ARG(c->key));
    return 0;
}

int policy_check_keys(const struct s3_policy *policy, enum policy_use use, const json_t *issuers,
                      struct error *err)
{
    int rc = 0;

    for (uint32_t i = 0; rc == 0 && i < policy->statement_count; i++) {
        unsigned where = place_of(&policy->statements[i], use);

        if (where)
            rc = check_statement(policy, &policy->statements[i],
                                 (struct scope){check_key, where, .issuers = issuers}, err);
        if (rc == 0)
            rc = check_dns(&policy->statements[i], err);
    }
    return rc;
}

static int check_holder_key(const struct policy_statement *s, struct slice key, struct scope scope,
                            struct error *err)
{
    bool has_value = true;

    (void)s;
    if (!policy_key_is_reserved(key))
        has_value = !may_be_claim(key) ||
                    (scope.issuer && (!scope.issuer[0] || has_issuer(key, slice_str(scope.issuer))));
    else if (slice_starts(key, SLICE("ldap:")))
        has_value = scope.has_ldap;
    else if (slice_starts(key, SLICE("jwt:")))
        has_value = scope.issuer != NULL;
    if (has_value)
        return 0;
    return error_set(
        err, S3_MALFORMED_POLICY,
        "The key %.*s never has a value for this user, group or role. Only a directory's groups have ldap: "
        "keys, and only roles and a provider's groups have claims.",
        SLICE_ARG(shown_key(key)));
}

int policy_check_holder(const struct s3_policy *policy, struct identity *identity,
                        const Rs__IamEntity *holder, bool only_denys, struct error *err)
{
    struct scope scope = {.check = check_holder_key};
    char login[LOGIN_GROUP_NAME_MAX + 1];
    int rc = 0;

    if (iam_kind_of(holder) == IAM_ROLE) {
        scope.issuer = "";
    } else if (login_of_group(holder, login)) {
        scope.issuer = login_issuer(identity, login);
        scope.has_ldap = !scope.issuer;
    }
    for (uint32_t i = 0; rc == 0 && i < policy->statement_count; i++)
        if (!only_denys || !policy->statements[i].allow)
            rc = check_statement(policy, &policy->statements[i], scope, err);
    return rc;
}
