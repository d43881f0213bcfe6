/* identity/policy_file.c - reads an operator's policy file, YAML or JSON, into names and rule texts. */
#include <stdlib.h>
#include <yaml.h>

#include "base/text.h"
#include "base/typed.h"
#include "identity/policy.h"
#include "identity/policy_parse.h"

static struct slice scalar_of(const yaml_node_t *node)
{
    return slice_of(node->data.scalar.value, node->data.scalar.length);
}

static bool is_empty_list(const yaml_node_t *node)
{
    return node->type == YAML_SEQUENCE_NODE &&
           node->data.sequence.items.start == node->data.sequence.items.top;
}

/* oslo.policy's older form: a list of alternatives, each a check or a list of checks that must all hold. */
static bool add_list(yaml_document_t *document, const yaml_node_t *list, bool outer, struct text *rule)
{
    size_t start = rule->size;

    for (yaml_node_item_t *i = list->data.sequence.items.start;
         i < list->data.sequence.items.top && !rule->failed; i++) {
        const yaml_node_t *item = yaml_document_get_node(document, *i);
        if (outer && (is_empty_list(item) || (item->type == YAML_SCALAR_NODE && scalar_of(item).size == 0)))
            continue;
        if (rule->size > start)
            text_add(rule, outer ? SLICE(" or ") : SLICE(" and "));
        /* An entry is one check, never an expression. */
        if (item->type == YAML_SCALAR_NODE && scalar_of(item).size &&
            !strpbrk((char *)item->data.scalar.value, " \t\n"))
            text_add(rule, scalar_of(item));
        else if (!outer || item->type != YAML_SEQUENCE_NODE || !add_list(document, item, false, rule))
            return false;
    }
    if (outer && rule->size == 0 && !is_empty_list(list))
        text_lit(rule, "!");
    return true;
}

/* To YAML an unquoted ! is a tag on an empty value, which would allow everybody. */
static bool is_bare_never(const yaml_node_t *node)
{
    return node->data.scalar.length == 0 && node->data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
           node->end_mark.index > node->start_mark.index;
}

static int read_rule(yaml_document_t *document, const yaml_node_pair_t *pair, policy_rule_fn each, void *arg,
                     struct error *err)
{
    const yaml_node_t *name = yaml_document_get_node(document, pair->key);
    const yaml_node_t *value = yaml_document_get_node(document, pair->value);
    struct text rule = {.limit = POLICY_TEXT_MAX};
    int rc;

    if (name->type == YAML_SCALAR_NODE && value->type == YAML_SCALAR_NODE &&
        strcmp((char *)value->tag, YAML_STR_TAG) == 0)
        return each(arg, scalar_of(name), is_bare_never(value) ? SLICE("!") : scalar_of(value), err);
    if (name->type != YAML_SCALAR_NODE || value->type != YAML_SEQUENCE_NODE ||
        !add_list(document, value, true, &rule))
        rc = error_set(err, -E_SYNTAX, "line %zu is not \"name\": \"rule\"", name->start_mark.line + 1);
    else if (rule.failed)
        rc = error_set(err, -E_LIMIT, "line %zu: a rule has up to %d bytes", name->start_mark.line + 1,
                       POLICY_TEXT_MAX);
    else
        rc = each(arg, scalar_of(name), text_slice(&rule), err);
    text_done(&rule);
    return rc;
}

static int read_document(yaml_document_t *document, policy_rule_fn each, void *arg, struct error *err)
{
    const yaml_node_t *root = yaml_document_get_root_node(document);

    if (root->type == YAML_SCALAR_NODE && scalar_of(root).size == 0)
        return 0;
    if (root->type != YAML_MAPPING_NODE)
        return error_set(err, -E_SYNTAX, "line %zu is not \"name\": \"rule\"", root->start_mark.line + 1);
    for (yaml_node_pair_t *pair = root->data.mapping.pairs.start; pair < root->data.mapping.pairs.top;
         pair++) {
        int rc = read_rule(document, pair, each, arg, err);
        if (rc != 0)
            return rc;
    }
    return 0;
}

/* Several documents count as one, so that files may be concatenated. */
static int read_yaml(struct slice text, policy_rule_fn each, void *arg, bool *ret_malformed,
                     struct error *err)
{
    yaml_parser_t parser;
    yaml_document_t document;
    int rc = 0;

    if (!yaml_parser_initialize(&parser))
        return error_set(err, -ENOMEM, "out of memory");
    yaml_parser_set_input_string(&parser, text.data, text.size);
    for (bool more = true; more && rc == 0;) {
        if (!yaml_parser_load(&parser, &document)) {
            *ret_malformed = true;
            rc = error_set(err, -E_SYNTAX, "line %zu: %s", parser.problem_mark.line + 1,
                           parser.problem ? parser.problem : "not YAML");
            break;
        }
        more = yaml_document_get_root_node(&document) != NULL;
        if (more)
            rc = read_document(&document, each, arg, err);
        yaml_document_delete(&document);
    }
    yaml_parser_delete(&parser);
    return rc;
}

int policy_read_file(struct slice file, policy_rule_fn each, void *arg, struct error *err)
{
    bool malformed = false;
    char *text;

    if (file.size > POLICY_FILE_MAX)
        return error_set(err, -E_LIMIT, "a policy file has up to %d bytes", POLICY_FILE_MAX);
    int rc = typed_text(file, &text, err);
    if (rc != 0)
        return rc;
    typed_blanks(text);
    typed_quotes(text);
    rc = read_yaml(slice_str(text), each, arg, &malformed, err);
    /* The first release read files that are not quite YAML, such as "name: @". They must keep working. */
    if (malformed && policy_read_lines(slice_str(text), each, arg, NULL) == 0)
        rc = 0;
    free(text);
    return rc;
}
