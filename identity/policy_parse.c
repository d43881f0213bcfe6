/* identity/policy_parse.c - see policy_parse.h. */
#include "identity/policy_parse.h"

#include <strings.h>

#include "base/json.h"
#include "base/regex.h"
#include "base/text.h"
#include "base/typed.h"
#include "identity/policy_match.h"

/* --- One rule: words, of which brackets are cut off. --- */

struct parser {
    struct arena       *arena;
    const char         *at;
    struct policy_node *nodes;
    uint32_t            max, *count;
    int                 depth;
    struct error       *err;
};

uint32_t policy_nodes_max(const char *text)
{
    return (uint32_t)strlen(text) / 2 + 2;   /* A word has a letter and a blank at least. */
}

static int add(struct parser *p, struct policy_node node)
{
    if (*p->count == p->max)
        return error_set(p->err, -E_LIMIT, "it is too long");
    p->nodes[*p->count] = node;
    return (int)(*p->count)++;
}

static void skip(struct parser *p)
{
    while (*p->at == ' ' || *p->at == '\t' || *p->at == '\n')
        p->at++;
}

/* The next word without taking it, and without the ')' at its end: "%(user_id)s" does not end with one. */
static struct slice peek(struct parser *p)
{
    skip(p);
    size_t size = strcspn(p->at, " \t\n");
    while (size && p->at[size - 1] == ')')
        size--;
    return slice_of(p->at, size);
}

static bool take_word(struct parser *p, const char *word)
{
    struct slice next = peek(p);

    if (next.size != strlen(word) || strncasecmp((const char *)next.data, word, next.size) != 0)
        return false;
    p->at += next.size;
    return true;
}

/* What Python reads as a literal, as it prints it; data NULL: it is none. */
static struct slice literal_of(struct slice kind)
{
    uint64_t number;

    if (kind.size >= 2 && (kind.data[0] == '\'' || kind.data[0] == '"') && kind.data[kind.size - 1] == kind.data[0])
        return slice_of(kind.data + 1, kind.size - 2);
    bool word = slice_equal(kind, SLICE("True")) || slice_equal(kind, SLICE("False")) || slice_equal(kind, SLICE("None"));
    return word || slice_u64(kind, &number) ? kind : SLICE_NONE;
}

/* field:RESOURCE:NAME=VALUE */
static int parse_field(struct parser *p, struct policy_node node)
{
    const char *colon = strchr(node.text, ':'), *equals = colon ? strchr(colon, '=') : NULL;

    if (!equals)
        return error_set(p->err, -E_SYNTAX, "'%s' is not field:RESOURCE:NAME=VALUE", node.source);
    node.kind = POLICY_FIELD;
    node.literal = arena_str(p->arena, slice_of(colon + 1, (size_t)(equals - colon) - 1));
    node.text = equals + 1;
    if (!node.literal)
        return error_set(p->err, -ENOMEM, "out of memory");
    if (node.text[0] == '~' && !regex_compile(p->arena, slice_str(node.text + 1)))
        return error_set(p->err, -E_SYNTAX, "'%s' is no regular expression", node.text + 1);
    return add(p, node);
}

/* In OpenStack's services, is_admin is what the rule context_is_admin says. */
static int parse_is_admin(struct parser *p, struct policy_node node)
{
    bool yes = strcmp(node.text, "True") == 0, no = strcmp(node.text, "False") == 0;

    node.kind = yes || no ? POLICY_RULE : POLICY_UNKNOWN;
    node.text = "context_is_admin";
    int rule = add(p, node);
    return rule >= 0 && no ? add(p, (struct policy_node) { .kind = POLICY_NOT, .left = (uint32_t)rule }) : rule;
}

/* KIND:MATCH; the node has MATCH as its text. */
static int parse_match(struct parser *p, struct slice kind, struct policy_node node)
{
    if (slice_equal(kind, SLICE("http")) || slice_equal(kind, SLICE("https")))
        return error_set(p->err, -E_SYNTAX, "checks by an HTTP server are not supported");
    if (slice_equal(kind, SLICE("field")))
        return parse_field(p, node);
    if (slice_equal(kind, SLICE("is_admin")))
        return parse_is_admin(p, node);
    if (!policy_pattern_valid(slice_str(node.text)))
        return error_set(p->err, -E_SYNTAX, "'%s' has a %% that is neither %%%% nor %%(NAME)s", node.source);

    /* Keystone calls every project the admin project unless one is configured. */
    bool         everybody = slice_equal(kind, SLICE("is_admin_project")) || slice_equal(kind, SLICE("token.is_admin_project"));
    struct slice literal = everybody ? SLICE("True") : literal_of(kind);
    int          attribute = policy_token_attribute(kind);
    node.any_case = slice_equal(kind, SLICE("role"));
    if (node.any_case || slice_equal(kind, SLICE("roles")) || slice_equal(kind, SLICE("token.roles.name"))) {
        node.kind = POLICY_ROLE;
    } else if (literal.data) {
        node.kind = POLICY_LITERAL;
        node.literal = arena_str(p->arena, literal);
        if (!node.literal)
            return error_set(p->err, -ENOMEM, "out of memory");
    } else {
        node.kind = attribute < 0 ? POLICY_UNKNOWN : POLICY_TOKEN;
        node.left = (uint32_t)attribute;
    }
    return add(p, node);
}

static int parse_check(struct parser *p)
{
    struct slice       word = peek(p);
    const uint8_t     *colon = word.size ? memchr(word.data, ':', word.size) : NULL;
    struct policy_node node = { .source = arena_str(p->arena, word.size ? word : SLICE("")) };

    if (node.source == NULL)
        return error_set(p->err, -ENOMEM, "out of memory");
    p->at += word.size;
    if (slice_equal(word, SLICE("@")) || slice_equal(word, SLICE("!"))) {
        node.kind = word.data[0] == '@' ? POLICY_TRUE : POLICY_FALSE;
        return add(p, node);
    }
    if (colon == NULL || colon == word.data || colon + 1 == word.data + word.size)
        return error_set(p->err, -E_SYNTAX, "'%.*s' is no check: KIND:MATCH, @ or !", SLICE_ARG(word));
    /* A quoted literal may have one, too. */
    const uint8_t *end = word.data + word.size;
    if (word.data[0] == '\'' || word.data[0] == '"') {
        const uint8_t *quote = memchr(word.data + 1, word.data[0], word.size - 1);
        colon = quote && quote + 2 < end && quote[1] == ':' ? quote + 1 : colon;
    }
    struct slice kind = slice_of(word.data, (size_t)(colon - word.data)), match = slice_of(colon + 1, (size_t)(end - colon) - 1);
    node.kind = POLICY_RULE;
    node.text = arena_str(p->arena, match);
    if (node.text == NULL)
        return error_set(p->err, -ENOMEM, "out of memory");
    return slice_equal(kind, SLICE("rule")) ? add(p, node) : parse_match(p, kind, node);
}

static int parse_or(struct parser *p);

static int parse_not(struct parser *p)
{
    int inner;

    if (++p->depth > POLICY_DEPTH_MAX)
        return error_set(p->err, -E_SYNTAX, "it is nested deeper than %d", POLICY_DEPTH_MAX);
    if (take_word(p, "not")) {
        inner = parse_not(p);
        inner = inner < 0 ? inner : add(p, (struct policy_node) { .kind = POLICY_NOT, .left = (uint32_t)inner });
    } else if (skip(p), *p->at == '(') {
        p->at++;
        inner = parse_or(p);
        skip(p);
        if (inner >= 0 && *p->at != ')')
            inner = error_set(p->err, -E_SYNTAX, "a ')' is missing");
        p->at += inner >= 0;
    } else {
        inner = parse_check(p);
    }
    p->depth--;
    return inner;
}

static int parse_and(struct parser *p)
{
    int left = parse_not(p);

    while (left >= 0 && take_word(p, "and")) {
        int right = parse_not(p);
        left = right < 0 ? right : add(p, (struct policy_node) { .kind = POLICY_AND, .left = (uint32_t)left, .right = (uint32_t)right });
    }
    return left;
}

static int parse_or(struct parser *p)
{
    int left = parse_and(p);

    while (left >= 0 && take_word(p, "or")) {
        int right = parse_and(p);
        left = right < 0 ? right : add(p, (struct policy_node) { .kind = POLICY_OR, .left = (uint32_t)left, .right = (uint32_t)right });
    }
    return left;
}

int policy_compile(struct arena *arena, const char *text, struct policy_node *nodes, uint32_t nodes_max, uint32_t *count,
                   int32_t *ret_root, struct error *err)
{
    char         *plain = arena_str(arena, slice_str(text));
    struct parser p = { .arena = arena, .at = plain, .nodes = nodes, .max = nodes_max, .count = count, .err = err };

    if (plain == NULL)
        return error_set(err, -ENOMEM, "out of memory");
    typed_blanks(plain);   /* JSON and YAML writers escape a no-break space, so the file need not show one. */
    skip(&p);
    int root = *p.at ? parse_or(&p) : add(&p, (struct policy_node) { .kind = POLICY_TRUE });   /* As in oslo.policy. */
    if (root < 0)
        return root;
    skip(&p);
    if (*p.at)
        return error_set(err, -E_SYNTAX, "'%.60s' is too much", p.at);
    *ret_root = root;
    return 0;
}

/* --- A file of them. --- */

static struct slice trim(struct slice text)
{
    while (text.size && strchr(" \t\r", text.data[0]))
        text = slice_from(text, 1);
    while (text.size && strchr(" \t\r", text.data[text.size - 1]))
        text.size--;
    return text;
}

/* Takes a text off the line, with or without quotes, up to 'end' (NUL: all). */
static bool take_text(struct slice *line, char end, struct slice *ret)
{
    struct slice text = trim(*line);
    size_t       size = 0;

    if (text.size && (text.data[0] == '"' || text.data[0] == '\'')) {
        const uint8_t *quote = memchr(text.data + 1, text.data[0], text.size - 1);
        if (quote == NULL || memchr(text.data, '\\', (size_t)(quote - text.data)))
            return false;
        *ret = slice_of(text.data + 1, (size_t)(quote - text.data) - 1);
        *line = trim(slice_of(quote + 1, text.size - ret->size - 2));
    } else {
        while (size < text.size && !(end && text.data[size] == (uint8_t)end && (size + 1 == text.size || text.data[size + 1] == ' ')) &&
               !(text.data[size] == '#' && size && text.data[size - 1] == ' '))
            size++;
        *ret = trim(slice_of(text.data, size));
        *line = slice_from(text, size);
    }
    if (end && (line->size == 0 || line->data[0] != (uint8_t)end))
        return false;
    if (end)
        *line = slice_from(*line, 1);
    return end || line->size == 0 || line->data[0] == '#';
}

static int read_json(struct slice file, policy_rule_fn each, void *arg, struct error *err)
{
    json_t     *root, *value;
    const char *name;
    int         rc = json_parse(file, POLICY_FILE_MAX, &root, err);

    if (rc)
        return rc;
    json_object_foreach (root, name, value) {
        if (rc == 0 && !json_is_string(value))
            rc = error_set(err, -E_SYNTAX, "rule '%.100s' is no text", name);
        if (rc == 0)
            rc = each(arg, slice_str(name), slice_str(json_string_value(value)), err);
    }
    json_decref(root);
    return rc;
}

int policy_read_lines(struct slice file, policy_rule_fn each, void *arg, struct error *err)
{
    struct slice name, text;
    int          rc = 0;

    if (trim(file).size && trim(file).data[0] == '{')
        return read_json(file, each, arg, err);
    for (uint32_t number = 1; file.size && rc == 0; number++) {
        struct slice line = trim(slice_cut(&file, '\n'));
        if (line.size == 0 || line.data[0] == '#' || slice_equal(line, SLICE("---")))
            continue;
        if (!take_text(&line, ':', &name) || !take_text(&line, '\0', &text))
            return error_set(err, -E_SYNTAX, "line %u is not \"name\": \"rule\"", number);
        rc = each(arg, name, text, err);
    }
    return rc;
}
