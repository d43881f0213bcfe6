/* identity/policy_parse.h - from the text of rules to nodes; only policy.c needs it. Pure. */
#ifndef IDENTITY_POLICY_PARSE_H
#define IDENTITY_POLICY_PARSE_H

#include "base/arena.h"
#include "base/error.h"
#include "base/slice.h"

enum policy_kind {
    POLICY_FALSE, POLICY_TRUE, POLICY_UNKNOWN /* False, since it names what there is not. */, POLICY_RULE,
    POLICY_ROLE, POLICY_TOKEN, POLICY_LITERAL, POLICY_FIELD, POLICY_NOT, POLICY_AND, POLICY_OR
};

struct policy_node {
    uint8_t     kind;               /* enum policy_kind */
    bool        any_case;           /* Of POLICY_ROLE. */
    uint32_t    left, right;        /* Nodes. 'left' of POLICY_RULE: the rule's index; of POLICY_TOKEN: the attribute's. */
    const char *text;               /* A rule, or the right side of a comparison. */
    const char *literal;            /* Its left side; of POLICY_FIELD, the field. */
    const char *source;             /* As it was written. */
};

uint32_t policy_nodes_max(const char *text);   /* That a text can become. */
/* Adds the nodes of one rule. -E_SYNTAX: malformed, too deep, or a check that asks another server. */
int policy_compile(struct arena *arena, const char *text, struct policy_node *nodes, uint32_t nodes_max, uint32_t *count,
                   int32_t *ret_root, struct error *err);

typedef int (*policy_rule_fn)(void *arg, struct slice name, struct slice text, struct error *err);
/* As policy_read_file(), for JSON, or for one "name": "rule" a line. */
int policy_read_lines(struct slice file, policy_rule_fn each, void *arg, struct error *err);
/* Calls 'each' for every rule of an operator's file, until it fails. */
int policy_read_file(struct slice file, policy_rule_fn each, void *arg, struct error *err);

#endif
