/* proxy/aws/policy.c - judging by a compiled policy; see policy.h. */
#include <arpa/inet.h>
#include <math.h>
#include <stdlib.h>
#include <strings.h>
#include <unicode/utf8.h>

#include "identity/directory.h"
#include "identity/login_groups.h"
#include "identity/unicode.h"
#include "proxy/aws/known_keys.h"
#include "proxy/aws/policy_private.h"
#include "proxy/aws/xml.h"

enum { NUMBER_BYTES_MAX = 40, RESOURCE_BYTES = 2048 };

/* --- Patterns and values. --- */

static uint8_t lower(uint8_t b)
{
    return b >= 'A' && b <= 'Z' ? b | 32 : b;
}

/* Only the last '*' is ever tried again, so the time is at most the product of the sizes: '*io_steps' is what it may take yet.
 * When that is 0 afterwards, the answer means nothing. */
static bool match(const uint16_t *codes, size_t count, struct slice text, bool fold, uint32_t *io_steps)
{
    size_t at = 0, i = 0, back_at = 0, back_i = 0;
    bool   back = false;

    while (at < text.size) {
        uint8_t b = text.data[at];
        if (*io_steps == 0)
            return false;
        --*io_steps;
        if (i < count && codes[i] == CODE_RUN) {
            back = true;
            back_i = ++i;
            back_at = at;
        } else if (i < count && codes[i] == CODE_ONE) {
            i++;
            for (at++; at < text.size && U8_IS_TRAIL(text.data[at]); at++)
                ;   /* One character, not one byte of it. */
        } else if (i < count &&
                   (codes[i] == b || (fold && codes[i] < 256 && lower((uint8_t)codes[i]) == lower(b)))) {
            i++;
            at++;
        } else if (back) {
            i = back_i;
            at = ++back_at;
        } else {
            return false;
        }
    }
    while (i < count && codes[i] == CODE_RUN)
        i++;
    return i == count;
}

bool s3_policy_fits(const uint16_t *codes, size_t count, struct slice text, bool fold)
{
    uint32_t steps = UINT32_MAX;

    return match(codes, count, text, fold, &steps);
}

bool s3_policy_number(struct slice text, double *ret)
{
    char  copy[NUMBER_BYTES_MAX + 1], *end;

    if (text.size == 0 || text.size > NUMBER_BYTES_MAX)
        return false;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t b = text.data[i];
        if (!(b >= '0' && b <= '9') && b != '.' && b != '-' && b != '+' && b != 'e' && b != 'E')
            return false;
        copy[i] = (char)b;
    }
    copy[text.size] = 0;
    double number = strtod(copy, &end);
    if (*end || end == copy || !isfinite(number))
        return false;
    *ret = number;
    return true;
}

bool s3_policy_date(struct slice text, double *ret_s)
{
    uint64_t us;

    if (text.size > 4 && text.data[4] == '-' && time_parse(text, &us)) {
        *ret_s = (double)us / 1e6;
        return true;
    }
    return s3_policy_number(text, ret_s);
}

bool s3_policy_ip(struct slice text, struct policy_ip *ret)
{
    static const uint8_t v4_prefix[12] = { 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff };
    struct policy_ip     ip = { .bits = 128 };
    const uint8_t       *slash = text.size ? memchr(text.data, '/', text.size) : NULL;
    size_t               size = slash ? (size_t)(slash - text.data) : text.size;
    char                 copy[INET6_ADDRSTRLEN + 1];
    uint64_t             bits;

    if (size == 0 || size >= sizeof copy)
        return false;
    memcpy(copy, text.data, size);
    copy[size] = 0;
    bool v4 = inet_pton(AF_INET, copy, ip.address + 12) == 1;
    if (v4)
        memcpy(ip.address, v4_prefix, sizeof v4_prefix);
    else if (inet_pton(AF_INET6, copy, ip.address) != 1)
        return false;
    if (slash) {
        if (!xml_number(slice_from(text, size + 1), v4 ? 32 : 128, &bits))
            return false;
        ip.bits = (uint8_t)(bits + (v4 ? 96 : 0));
    }
    *ret = ip;
    return true;
}

static bool ip_within(const struct policy_ip *net, const struct policy_ip *ip)
{
    uint32_t whole = net->bits / 8, rest = net->bits % 8;

    if (memcmp(net->address, ip->address, whole) != 0)
        return false;
    return rest == 0 || ((net->address[whole] ^ ip->address[whole]) >> (8 - rest)) == 0;
}

/* --- One judgement. --- */

struct judge {
    const struct s3_policy         *policy;
    const struct policy_request *rq;
    struct arena                *arena;
    struct slice                 resource;   /* "bucket" or "bucket/key" */
    uint32_t                    *steps;      /* Left of S3_POLICY_STEPS_MAX. */
    bool                         broken;     /* Memory or a limit: the verdict is DENY. */
    bool                         doubt;    /* The test at hand met a withheld value. */
};

static bool fits(struct judge *j, const uint16_t *codes, size_t count, struct slice text, bool fold)
{
    bool yes = match(codes, count, text, fold, j->steps);

    j->broken |= *j->steps == 0;
    return yes;
}

static bool key_is(const struct policy_key *key, struct slice lower_name)
{
    return key->name.size == lower_name.size &&
           strncasecmp((const char *)key->name.data, (const char *)lower_name.data, lower_name.size) == 0;
}

static bool is_withheld(const struct policy_request *rq, struct slice name)
{
    bool among_missing = false;

    for (const struct policy_key *key = rq->keys; key < rq->keys + rq->key_count; key++) {
        if (key_is(key, name))
            return !key->value.data;
        if (!key->value.data && slice_starts_nocase(name, key->name))   /* All of an issuer's claims, or one around this. */
            among_missing |= key->name.data[key->name.size - 1] == ':' || name.data[key->name.size] == '.';
    }
    return among_missing;
}

/* The one value of a key; false when there is none, or several, which cannot stand in a string. */
static bool only_value(const struct policy_request *rq, struct slice name, struct slice *ret)
{
    uint32_t found = 0;

    for (uint32_t i = 0; i < rq->key_count; i++)
        if (key_is(&rq->keys[i], name)) {
            *ret = rq->keys[i].value;
            found++;
        }
    return found == 1;
}

static bool variable_value(struct judge *j, uint16_t code, struct slice *ret)
{
    const struct policy_variable *v = &j->policy->variables[code - CODE_VARIABLE];

    if (is_withheld(j->rq, v->name)) {
        j->doubt = true;
        return false;
    }
    if (only_value(j->rq, v->name, ret))
        return true;
    *ret = v->fallback;
    return v->has_fallback;
}

/* Fills in the variables. False: one has no value, so that nothing fits; or 'broken'. */
static bool expand(struct judge *j, const struct policy_string *in, struct policy_string *ret)
{
    uint16_t *codes;
    size_t    size = 0;
    uint32_t  count = 0;

    if (!in->variables) {
        *ret = *in;
        return true;
    }
    for (uint32_t i = 0; i < in->count; i++) {
        struct slice value = SLICE_NONE;
        if (in->codes[i] >= CODE_VARIABLE && !variable_value(j, in->codes[i], &value))
            return false;
        size += in->codes[i] < CODE_VARIABLE ? 1 : value.size;
    }
    codes = size <= S3_POLICY_EXPANDED_MAX ? arena_array(j->arena, uint16_t, size + 1) : NULL;
    if (!codes) {
        j->broken = true;
        return false;
    }
    for (uint32_t i = 0; i < in->count; i++) {
        struct slice value = SLICE_NONE;
        if (in->codes[i] < CODE_VARIABLE)
            codes[count++] = in->codes[i];
        else
            variable_value(j, in->codes[i], &value);
        for (size_t k = 0; k < value.size; k++)
            codes[count++] = value.data[k];
    }
    *ret = (struct policy_string) { codes, count, false };
    return true;
}

/* ARNs are compared part by part, so that a wildcard does not run over a colon of the first five. */
static bool arn_fits(struct judge *j, const struct policy_string *pattern, struct slice text)
{
    const uint16_t *codes = pattern->codes;
    size_t          left = pattern->count;

    for (int part = 0; part < 5; part++) {
        size_t         size = 0;
        const uint8_t *colon = text.size ? memchr(text.data, ':', text.size) : NULL;
        while (size < left && codes[size] != ':')
            size++;
        if (size == left || !colon)
            return false;
        if (!fits(j, codes, size, slice_of(text.data, (size_t)(colon - text.data)), false))
            return false;
        codes += size + 1;
        left -= size + 1;
        text = slice_from(text, (size_t)(colon - text.data) + 1);
    }
    return fits(j, codes, left, text, false);
}

static bool compare(enum condition_compare how, double a, double b)
{
    switch (how) {
    case COMPARE_EQUAL: return a == b;
    case COMPARE_LESS: return a < b;
    case COMPARE_LESS_EQUAL: return a <= b;
    case COMPARE_GREATER: return a > b;
    default: return a >= b;
    }
}

/* The pattern as bytes, which mean nothing if it has a wildcard. False: it is too long, or has a NUL. */
static bool spell(const struct policy_string *pattern, char out[UNICODE_FOLDED_MAX], bool *ret_wild)
{
    *ret_wild = false;
    if (pattern->count >= UNICODE_FOLDED_MAX / 2)
        return false;
    for (uint32_t i = 0; i < pattern->count; i++) {
        uint16_t code = pattern->codes[i];
        if (code == 0)
            return false;
        *ret_wild |= code >= CODE_RUN;
        out[i] = (char)code;
    }
    out[pattern->count] = 0;
    return true;
}

static bool is_ascii(struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] >= 0x80)
            return false;
    return true;
}

/* 'text' as patterns are compared with it besides byte for byte: a DN in its normal form, and other text without its case.
 * Empty: there is no other way. */
static struct slice other_spelling(const struct policy_condition *c, struct slice text, char out[UNICODE_FOLDED_MAX])
{
    char dn[UNICODE_FOLDED_MAX];

    if (c->op->family != FAMILY_STRING || text.size == 0 || text.size >= UNICODE_FOLDED_MAX / 2)
        return SLICE_NONE;
    if (!policy_key_is_dn(c->key))
        return c->op->fold && !is_ascii(text) ? unicode_fold(text, out) : SLICE_NONE;
    memcpy(dn, text.data, text.size);
    dn[text.size] = 0;
    return slice_str(directory_dn_key(dn, out));
}

static bool fits_respelled(struct judge *j, const struct policy_condition *c, const struct policy_string *pattern, struct slice other)
{
    char spelled[UNICODE_FOLDED_MAX], key[UNICODE_FOLDED_MAX];
    bool wild;

    if (other.size == 0 || !spell(pattern, spelled, &wild))
        return false;
    if (wild)
        return fits(j, pattern->codes, pattern->count, other, true);
    *j->steps -= pattern->count < *j->steps ? pattern->count : *j->steps;
    j->broken |= *j->steps == 0;
    if (j->broken)
        return false;
    return slice_equal(other, policy_key_is_dn(c->key) ? slice_str(directory_dn_key(spelled, key)) : unicode_fold(slice_str(spelled), key));
}

/* Does this value of the request fit any of the condition's values? */
static bool value_fits(struct judge *j, const struct policy_condition *c, struct slice text)
{
    const struct policy_operator *op = c->op;
    struct policy_string          filled;
    struct policy_ip              ip;
    double                        number = 0;
    bool                          yes = false;
    char                          buffer[UNICODE_FOLDED_MAX];
    struct slice                  other = other_spelling(c, text, buffer);

    if ((op->family == FAMILY_NUMBER && !s3_policy_number(text, &number)) ||
        (op->family == FAMILY_DATE && !s3_policy_date(text, &number)) ||
        (op->family == FAMILY_BOOL && !xml_bool(text, &yes)) ||
        (op->family == FAMILY_IP && !s3_policy_ip(text, &ip)))
        return false;
    for (uint32_t i = 0; i < c->value_count; i++) {
        const struct policy_value *v = &c->values[i];
        bool                       does = false;
        switch (op->family) {
        case FAMILY_STRING:
            does = expand(j, &v->text, &filled) &&
                   (fits(j, filled.codes, filled.count, text, op->fold) || fits_respelled(j, c, &filled, other));
            break;
        case FAMILY_ARN: does = expand(j, &v->text, &filled) && arn_fits(j, &filled, text); break;
        case FAMILY_IP: does = ip_within(&v->ip, &ip); break;
        case FAMILY_BOOL: does = v->yes == yes; break;
        default: does = compare(op->compare, number, v->number); break;
        }
        if (does)
            return true;
    }
    return false;
}

static bool null_holds(const struct policy_condition *c, bool present)
{
    for (uint32_t i = 0; i < c->value_count; i++)
        if (c->values[i].yes != present)
            return true;
    return false;
}

/* 'also': another key whose values count as the condition's. */
static bool holds_with(struct judge *j, const struct policy_condition *c, struct slice also)
{
    bool negate = c->op->negate, any = false, all = true, present = false;

    for (uint32_t i = 0; i < j->rq->key_count; i++) {
        if (!key_is(&j->rq->keys[i], c->key) && !(also.size && key_is(&j->rq->keys[i], also)))
            continue;
        present = true;
        if (c->op->family == FAMILY_NULL)
            break;
        bool holds = value_fits(j, c, j->rq->keys[i].value) != negate;
        any |= holds;
        all &= holds;
    }
    if (c->op->family == FAMILY_NULL)
        return null_holds(c, present);
    if (!present)
        return c->if_exists || c->set == SET_ALL || (c->set == SET_NONE && negate);
    /* Without a set operator, a key with several values fits if one does; "not" holds if it does for each. */
    return c->set == SET_ALL || (c->set == SET_NONE && negate) ? all : any;
}

static bool condition_holds(struct judge *j, const struct policy_condition *c)
{
    uint32_t cost = j->rq->key_count;

    *j->steps -= cost < *j->steps ? cost : *j->steps;
    j->broken |= *j->steps == 0;
    if (is_withheld(j->rq, c->key)) {
        j->doubt = true;
        return false;
    }
    bool         holds = holds_with(j, c, SLICE_NONE);
    struct slice lapsed = SLICE(LOGIN_KEY_LAPSED_GROUPS);
    for (uint32_t i = 0; slice_is(c->key, "ldap:groups") && i < j->rq->key_count; i++)
        if (key_is(&j->rq->keys[i], lapsed)) {
            j->doubt |= holds != holds_with(j, c, lapsed);
            break;
        }
    return holds;
}

static bool has_role(const struct policy_who *who, struct slice name)
{
    for (uint32_t i = 0; i < who->role_count; i++)
        if (slice_equal(who->roles[i], name))
            return true;
    return false;
}

/* An IAM user or role whose ARN it is. Others have no arn_end. */
static bool iam_is(const struct policy_principal *p, const struct policy_who *who, struct slice end)
{
    return end.size && slice_equal(p->arn_end, end) && slice_equal(p->project, who->account);
}

/* No principal names one session of a company login, so its session policy limits every grant. */
static bool is_login(const struct policy_who *who)
{
    return who->session.size && !who->arn_end.size;
}

static enum policy_grant user_is(const struct policy_principal *p, const struct policy_who *who)
{
    if (iam_is(p, who, who->arn_end))
        return GRANT_SELF;
    if (!slice_equal(p->project, who->project_id) || (who->session.size && !is_login(who)))
        return GRANT_NONE;
    if (slice_equal(p->name, SLICE("*")) || slice_equal(p->name, who->user_id))
        return is_login(who) ? GRANT_ROLE : GRANT_SELF;
    return !who->arn_end.size && slice_equal(p->name, who->user_name) ? GRANT_SELF : GRANT_NONE;
}

static enum policy_grant id_is(const struct policy_principal *p, const struct policy_who *who)
{
    if (slice_equal(p->name, who->user_id) || iam_is(p, who, who->arn_end))
        return who->session.size ? GRANT_ROLE : GRANT_SELF;
    return slice_equal(p->name, who->project_id) ? GRANT_ACCOUNT : GRANT_NONE;
}

static enum policy_grant principal_is(const struct policy_principal *p, const struct policy_who *who)
{
    if (p->kind == PRINCIPAL_ANYBODY)
        return who->session.size ? GRANT_ROLE : GRANT_SELF;
    if (p->kind == PRINCIPAL_SERVICE)
        return who->service.size > 0 && slice_equal(p->name, who->service) ? GRANT_SELF : GRANT_NONE;
    if (p->kind == PRINCIPAL_PROVIDER)
        return who->provider.size > 0 && slice_equal(p->name, who->provider) ? GRANT_SELF : GRANT_NONE;
    if (who->user_id.size == 0)
        return GRANT_NONE;
    switch (p->kind) {
    case PRINCIPAL_PROJECT: return slice_equal(p->project, who->project_id) ? GRANT_ACCOUNT : GRANT_NONE;
    case PRINCIPAL_ID: return id_is(p, who);
    case PRINCIPAL_USER: return user_is(p, who);
    case PRINCIPAL_ROLE:
        return iam_is(p, who, who->arn_end) ||
                       (p->project.size && slice_equal(p->project, who->project_id) && has_role(who, p->name))
                   ? GRANT_ROLE : GRANT_NONE;
    case PRINCIPAL_SESSION:
        if (!iam_is(p, who, who->session))
            return GRANT_NONE;
        return is_login(who) ? GRANT_ROLE : GRANT_SELF;
    default: return GRANT_NONE;
    }
}

/* Any of the statement's principals; a policy without them is the requester's own. What is allowed to everybody is meant
 * for people: the cloud itself has to be named. */
static enum policy_grant grant_of(const struct policy_statement *s, const struct policy_who *who)
{
    enum policy_grant most = GRANT_NONE;

    for (uint32_t i = 0; i < s->principal_count; i++) {
        if (s->allow && who->service.size && s->principals[i].kind == PRINCIPAL_ANYBODY)
            continue;
        enum policy_grant grant = principal_is(&s->principals[i], who);
        most = grant > most ? grant : most;
    }
    return s->not_principal ? (most ? GRANT_NONE : GRANT_SELF) : most;
}

static bool action_is(struct judge *j, const struct policy_statement *s)
{
    const struct policy_request *rq = j->rq;

    if (!rq->other.size)
        return s->actions[rq->action / 64] >> (rq->action % 64) & 1;
    for (uint32_t i = 0; i < s->other_count; i++)
        if (fits(j, s->others[i].codes, s->others[i].count, rq->other, true))
            return !s->not_action;
    return s->not_action;
}

static bool any_text(const struct policy_string *s)
{
    return s->count == 1 && s->codes[0] == CODE_RUN;
}

static bool resource_is(struct judge *j, const struct policy_statement *s)
{
    enum resource_kind kind = j->rq->other.size ? RESOURCE_OF_OTHERS : RESOURCE_OF_S3;
    bool               found = false;

    for (uint32_t i = 0; i < s->resource_count && !found; i++) {
        struct policy_string filled;
        if (!(s->resources[i].kinds & kind))
            continue;
        if (expand(j, &s->resources[i].text, &filled))
            found = kind == RESOURCE_OF_S3 ? fits(j, filled.codes, filled.count, j->resource, false)
                                           : any_text(&filled) || arn_fits(j, &filled, j->resource);
        else if (s->not_resource && s->allow)
            return false;   /* "All but" something unknown gives nothing. */
    }
    j->doubt &= !found;
    return found != s->not_resource;
}

/* --- Denials for a signer who is not known. --- */

static bool may_be_signer(const struct policy_principal *p, const struct policy_who *who)
{
    if (p->kind == PRINCIPAL_ANYBODY)
        return true;
    if (p->kind == PRINCIPAL_ID)
        return who->signer == SIGNER_OF_ANY_PROJECT || slice_equal(p->name, who->project_id) || !who->is_project(who->ctx, p->name);
    if (p->kind != PRINCIPAL_PROJECT && p->kind != PRINCIPAL_USER && p->kind != PRINCIPAL_ROLE)
        return false;
    return who->signer == SIGNER_OF_ANY_PROJECT || slice_equal(p->project, who->project_id);
}

static bool covers_all_signers(const struct policy_principal *p, const struct policy_who *who)
{
    return p->kind == PRINCIPAL_ANYBODY || (who->signer == SIGNER_OF_PROJECT && principal_is(p, who) == GRANT_ACCOUNT);
}

static bool names_a_signer(const struct policy_statement *s, const struct policy_who *who)
{
    for (uint32_t i = 0; i < s->principal_count; i++)
        if (s->not_principal ? covers_all_signers(&s->principals[i], who) : may_be_signer(&s->principals[i], who))
            return !s->not_principal;
    return s->not_principal;
}

static bool key_tells_signers_apart(const struct judge *j, struct slice key)
{
    static const char *const keys[] = { "aws:username", "aws:userid", "aws:principalarn", NULL };

    return slice_is_one_of(key, keys) || (j->rq->who->signer == SIGNER_OF_ANY_PROJECT && slice_is(key, "aws:principalaccount"));
}

static bool depends_on_signer(const struct judge *j, const struct policy_string *s)
{
    for (uint32_t i = 0; s->variables && i < s->count; i++)
        if (s->codes[i] >= CODE_VARIABLE && key_tells_signers_apart(j, j->policy->variables[s->codes[i] - CODE_VARIABLE].name))
            return true;
    return false;
}

static bool resource_may_be(struct judge *j, const struct policy_statement *s)
{
    for (uint32_t i = 0; i < s->resource_count; i++)
        if (depends_on_signer(j, &s->resources[i].text))
            return true;
    return resource_is(j, s);
}

static bool condition_may_hold(struct judge *j, const struct policy_condition *c)
{
    for (uint32_t i = 0; i < c->value_count; i++)
        if (depends_on_signer(j, &c->values[i].text))
            return true;
    if (c->op->family == FAMILY_NULL || !key_tells_signers_apart(j, c->key))
        return condition_holds(j, c);
    /* "All but the account's root" spares every user of the project. */
    bool exception = c->op->negate && j->rq->who->signer == SIGNER_OF_PROJECT && slice_is(c->key, "aws:principalarn");
    return !exception || condition_holds(j, c);
}

static bool denies_a_signer(struct judge *j, const struct policy_statement *s)
{
    if (!names_a_signer(s, j->rq->who) || !resource_may_be(j, s))
        return false;
    for (uint32_t i = 0; i < s->condition_count; i++)
        if (!condition_may_hold(j, &s->conditions[i]))
            return false;
    return true;
}

/* --- The verdict. --- */

/* A test that met a withheld value passes in a Deny, and fails in an Allow. */
static bool passes(struct judge *j, const struct policy_statement *s, bool outcome)
{
    bool doubt = j->doubt;

    j->doubt = false;
    return doubt ? !s->allow : outcome;
}

static enum policy_grant statement_applies(struct judge *j, const struct policy_statement *s)
{
    enum policy_grant grant;

    if (!action_is(j, s))
        return GRANT_NONE;
    if (!s->allow && j->rq->who->signer != SIGNER_KNOWN)
        return denies_a_signer(j, s) ? GRANT_SELF : GRANT_NONE;
    grant = grant_of(s, j->rq->who);
    if (!grant || !passes(j, s, resource_is(j, s)))
        return GRANT_NONE;
    for (uint32_t i = 0; i < s->condition_count; i++)
        if (!passes(j, s, condition_holds(j, &s->conditions[i])))
            return GRANT_NONE;
    return grant;
}

enum policy_verdict s3_policy_judge(const struct s3_policy *policy, const struct policy_request *rq,
                                    struct arena *arena)
{
    struct judge        j = { .policy = policy, .rq = rq, .arena = arena, .resource = rq->other.size ? rq->arn : rq->bucket };
    enum policy_grant   most = GRANT_NONE, enough = rq->ret_grant ? GRANT_SELF : GRANT_ACCOUNT;
    uint32_t            steps = S3_POLICY_STEPS_MAX;
    uint8_t             on_stack[RESOURCE_BYTES], *name = on_stack;

    j.steps = rq->steps ? rq->steps : &steps;
    if ((unsigned)rq->action >= S3_ACTION_COUNT && !rq->other.size)
        return POLICY_DENY;
    if (rq->object.size) {
        size_t size = rq->bucket.size + 1 + rq->object.size;
        if (size > sizeof on_stack && !(name = arena_alloc(arena, size)))
            return POLICY_DENY;
        memcpy(name, rq->bucket.data, rq->bucket.size);
        name[rq->bucket.size] = '/';
        memcpy(name + rq->bucket.size + 1, rq->object.data, rq->object.size);
        j.resource = slice_of(name, size);
    }
    for (uint32_t i = 0; i < policy->statement_count; i++) {
        const struct policy_statement *s = &policy->statements[i];
        if (s->allow && most >= enough)
            continue;
        enum policy_grant grant = statement_applies(&j, s);
        if (j.broken || (grant && !s->allow))
            return POLICY_DENY;
        most = grant > most ? grant : most;
    }
    if (rq->ret_grant)
        *rq->ret_grant = most;
    return most ? POLICY_ALLOW : POLICY_NONE;
}

bool s3_policy_looks_at(const struct s3_policy *policy, const char *prefix)
{
    size_t size = strlen(prefix);

    for (uint32_t i = 0; i < policy->variable_count; i++) {
        struct slice name = policy->variables[i].name;
        if (name.size >= size && strncasecmp((const char *)name.data, prefix, size) == 0)
            return true;
    }
    for (uint32_t i = 0; i < policy->statement_count; i++)
        for (uint32_t k = 0; k < policy->statements[i].condition_count; k++) {
            struct slice key = policy->statements[i].conditions[k].key;
            if (key.size >= size && strncasecmp((const char *)key.data, prefix, size) == 0)
                return true;
        }
    return false;
}

/* --- What is public. --- */

static bool literal(const struct policy_string *s)
{
    for (uint32_t i = 0; i < s->count; i++)
        if (s->codes[i] >= CODE_RUN)
            return false;
    return true;
}

enum { PUBLIC_V4_BITS = 96 + 8, PUBLIC_V6_BITS = 32 };   /* Shorter prefixes are no limit to speak of. */

static bool ip_fixed(const struct policy_ip *ip)
{
    static const uint8_t v4_prefix[12] = { 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff };
    bool                 v4 = memcmp(ip->address, v4_prefix, sizeof v4_prefix) == 0 && ip->bits >= 96;

    return ip->bits >= (v4 ? PUBLIC_V4_BITS : PUBLIC_V6_BITS);
}

/* Does the condition tie the statement to somebody in particular? */
static bool condition_fixes(const struct policy_condition *c)
{
    static const char *const keys[] = {
        "aws:sourcearn", "aws:sourcevpc", "aws:sourcevpce", "aws:sourceowner", "aws:sourceaccount", "aws:userid",
        "aws:principalorgid", "aws:principalaccount", "aws:principalarn", "aws:username",
        "s3:x-amz-server-side-encryption-aws-kms-key-id", "s3:dataaccesspointaccount", "s3:dataaccesspointarn",
    };
    bool address = slice_equal(c->key, SLICE("aws:sourceip")), named = false;

    if (c->if_exists || c->op->negate || c->set == SET_ALL)
        return false;
    if (address && c->op->family == FAMILY_IP) {
        for (uint32_t i = 0; i < c->value_count; i++)
            if (!ip_fixed(&c->values[i].ip))
                return false;
        return true;
    }
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
        named |= slice_equal(c->key, slice_str(keys[i]));
    if (!named || (c->op->family != FAMILY_STRING && c->op->family != FAMILY_ARN))
        return false;
    for (uint32_t i = 0; i < c->value_count; i++)
        if (!literal(&c->values[i].text))
            return false;
    return true;
}

bool s3_policy_is_public(const struct s3_policy *policy)
{
    for (uint32_t i = 0; i < policy->statement_count; i++) {
        const struct policy_statement *s = &policy->statements[i];
        bool                           fixed = !s->not_principal;
        if (!s->allow)
            continue;
        for (uint32_t k = 0; k < s->principal_count && fixed; k++)
            fixed = s->principals[k].kind != PRINCIPAL_ANYBODY;
        for (uint32_t k = 0; k < s->condition_count && !fixed; k++)
            fixed = condition_fixes(&s->conditions[k]);
        if (!fixed)
            return true;
    }
    return false;
}
