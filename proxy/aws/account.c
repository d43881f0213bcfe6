/* proxy/aws/account.c - see account.h. */
#include "proxy/aws/account.h"

#include <ctype.h>
#include <jansson.h>
#include <strings.h>
#include <xxhash.h>

#include "base/http/http.h"

enum { POLICY_NESTING_MAX = 8 };

/* Policies and OpenTofu's states hold the result, so this must never change. */
void account_number(struct slice project, char ret_number[ACCOUNT_DIGITS + 1])
{
    uint64_t number =
        UINT64_C(100000000000) + XXH3_64bits(project.data, project.size) % UINT64_C(900000000000);

    for (int i = ACCOUNT_DIGITS; i-- > 0; number /= 10)
        ret_number[i] = (char)('0' + number % 10);
    ret_number[ACCOUNT_DIGITS] = '\0';
}

bool account_is(struct slice given, struct slice project)
{
    char number[ACCOUNT_DIGITS + 1];

    if (slice_equal(given, project))
        return true;
    account_number(project, number);
    return slice_equal(given, slice_str(number));
}

/* --- From numbers to IDs. --- */

struct search {
    struct slice number, id;
    int found;
};

static void match(void *arg, const struct identity_project *project)
{
    struct search *search = arg;

    if (!account_is(search->number, slice_str(project->id)))
        return;
    search->id = slice_str(project->id);
    search->found++;
}

/* 'text' itself, unless it is the number of exactly one account. */
static struct slice id_of(const struct accounts *accounts, struct slice text)
{
    struct search search = {.number = text};
    uint64_t value;

    if (text.size != ACCOUNT_DIGITS || !slice_u64(text, &value))
        return text;
    if (!accounts->identity)
        return account_is(text, accounts->project) ? accounts->project : text;
    identity_each_project(accounts->identity, match, &search);
    return search.found == 1 ? search.id : text;
}

struct slice account_in_arn(const struct accounts *accounts, struct arena *arena, struct slice arn)
{
    struct slice rest = arn, given = SLICE_NONE;

    if (!slice_starts(arn, SLICE("arn:")))
        return arn;
    for (int i = 0; i < 5; i++)
        given = slice_cut(&rest, ':');
    struct slice id = id_of(accounts, given);
    if (id.data == given.data)
        return arn;
    return slice_str(arena_printf(arena, "%.*s%.*s:%.*s", (int)(given.data - arn.data),
                                  (const char *)arn.data, SLICE_ARG(id), SLICE_ARG(rest)));
}

/* Elsewhere a bare number is just text, as in an external ID. */
static bool holds_accounts(const char *key)
{
    size_t size = strlen(key);

    return strcmp(key, "AWS") == 0 || strcasecmp(key, "aws:SourceOwner") == 0 ||
           (size >= strlen("Account") && strcasecmp(key + size - strlen("Account"), "Account") == 0);
}

struct rewriting {
    const struct accounts *accounts;
    struct arena *arena;
    bool changed, failed;
};

static void rewrite(struct rewriting *r, const char *key, json_t *value, int depth)
{
    const char *name;
    json_t *member;

    if (depth > POLICY_NESTING_MAX)
        return;
    json_object_foreach(value, name, member)
        rewrite(r, name, member, depth + 1);
    for (size_t i = 0; i < json_array_size(value); i++)
        rewrite(r, key, json_array_get(value, i), depth + 1);
    if (!json_is_string(value))
        return;
    struct slice text = slice_of(json_string_value(value), json_string_length(value));
    struct slice wanted = account_in_arn(r->accounts, r->arena, text);
    if (wanted.data == text.data && holds_accounts(key))
        wanted = id_of(r->accounts, text);
    if (wanted.data == text.data)
        return;
    r->changed = true;
    r->failed |= !wanted.data || json_string_setn(value, (const char *)wanted.data, wanted.size) != 0;
}

static bool has_number(struct slice text)
{
    size_t digits = 0;

    for (size_t i = 0; i < text.size; i++) {
        if (digits == ACCOUNT_DIGITS && (text.data[i] == ':' || text.data[i] == '"'))
            return true;
        digits = isdigit(text.data[i]) ? digits + 1 : 0;
    }
    return false;
}

struct slice account_in_policy(const struct accounts *accounts, struct arena *arena, struct slice policy)
{
    struct rewriting r = {.accounts = accounts, .arena = arena};
    json_error_t error;

    if (!has_number(policy))
        return policy;
    json_t *root = json_loadb((const char *)policy.data, policy.size, JSON_REJECT_DUPLICATES, &error);
    if (!root)
        return json_error_code(&error) == json_error_out_of_memory ? SLICE_NONE : policy;
    rewrite(&r, "", root, 0);
    if (r.changed) {
        size_t size = r.failed ? 0 : json_dumpb(root, NULL, 0, JSON_COMPACT);
        char *text = size ? arena_alloc(arena, size) : NULL;
        policy =
            text && json_dumpb(root, text, size, JSON_COMPACT) == size ? slice_of(text, size) : SLICE_NONE;
    }
    json_decref(root);
    return policy;
}

/* --- From IDs to numbers. --- */

/* Every other client goes on seeing the project's ID, which scripts compare with Keystone's. */
bool account_wants_number(const struct http_request *rq)
{
    struct slice agent = http_header(rq, "User-Agent"), name = SLICE("terraform-provider-aws/");

    return agent.size > 0 && memmem(agent.data, agent.size, name.data, name.size);
}

static bool ends_with(struct slice text, const char *end)
{
    return text.size >= strlen(end) && slice_equal(slice_from(text, text.size - strlen(end)), slice_str(end));
}

void account_show_number(struct slice xml, const char *project, struct text *out)
{
    char number[ACCOUNT_DIGITS + 1];
    const uint8_t *at;

    account_number(slice_str(project), number);
    while (project[0] && (at = memmem(xml.data, xml.size, project, strlen(project))) != NULL) {
        struct slice before = slice_of(xml.data, (size_t)(at - xml.data));
        /* Users' text is escaped, and has no '>'. */
        bool is_account = ends_with(before, "<Account>") || ends_with(before, "Arn>arn:aws:iam::") ||
                          ends_with(before, "Arn>arn:aws:sts::");
        text_add(out, before);
        text_add(out, slice_str(is_account ? number : project));
        xml = slice_from(xml, before.size + strlen(project));
    }
    text_add(out, xml);
}
