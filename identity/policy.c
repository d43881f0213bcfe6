/* identity/policy.c - rules, compiled and asked. The rules that come with the program are at the top.
 *
 * Role "admin" on any project or domain administers the whole cloud, as in
 * Keystone's classic policy; grant it accordingly. */
#include "identity/policy.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/json.h"
#include "base/record.h"
#include "identity/api_target.h"
#include "identity/policy_match.h"

/* --- What comes with the program. --- */

static const struct {
    const char *name, *text;
} bases[POLICY_BASES] = {
    [POLICY_ANYBODY] = { "anybody", "@" },
    [POLICY_READER] = { "reader", "rule:admin_required or role:reader" },
    [POLICY_MEMBER] = { "member", "rule:admin_required or role:member" },
    [POLICY_OWNER] = { "admin_or_owner", "rule:admin_required or rule:owner" },
    [POLICY_MEMBER_OWNER] = { "admin_or_member_owner", "rule:admin_required or (rule:owner and role:member)" },
    [POLICY_SERVICE] = { "service_or_admin", "rule:admin_required or role:service" },
    [POLICY_ADMIN] = { "admin_required", "role:admin" },
    [POLICY_NOBODY] = { "nobody", "!" },
};

/* For other rules to name: ours, then those that OpenStack's services define in their code. api_target.h has the attributes. */
static const struct {
    const char *name, *text;
} helpers[] = {
    { "owner", "user_id:%(user_id)s or project_id:%(owning_project_id)s" },
    { "manager", "role:manager and True:%(target.builtin_manager)s" },
    { "domain_manager", "rule:manager and domain_id:%(target.domain_id)s" },
    { "project_manager", "rule:manager and project_id:%(target.project.id)s and project_domain_id:%(target.domain_id)s and False:%(target.inherited)s" },
    { "admin_api", "is_admin:True" },
    { "admin_only", "is_admin:True" },
    { "regular_user", "@" },
    { "service_role", "role:service" },
    { "token_subject", "user_id:%(target.token.user_id)s" },
    { "admin_or_token_subject", "rule:admin_required or rule:token_subject" },
    { "service_admin_or_token_subject", "rule:service_or_admin or rule:token_subject" },
    { "project_member_api", "role:member and project_id:%(project_id)s" },
    { "project_reader_api", "role:reader and project_id:%(project_id)s" },
    { "project_member_or_admin", "rule:project_member_api or is_admin:True" },
    { "project_reader_or_admin", "rule:project_reader_api or is_admin:True" },
    { "xena_system_admin_or_project_member", "rule:project_member_or_admin" },
    { "xena_system_admin_or_project_reader", "rule:project_reader_or_admin" },
    { "metadef_default", "@" },
    { "metadef_admin", "is_admin:True" },
    { "context_is_advsvc", "role:advsvc" },
    { "network_owner", "tenant_id:%(network:tenant_id)s" },
    { "admin_or_network_owner", "is_admin:True or rule:network_owner" },
    { "admin_owner_or_network_owner", "rule:owner or rule:admin_or_network_owner" },
    { "network_device", "field:port:device_owner=~^network:" },
    { "shared", "field:networks:shared=True" },
    { "external", "field:networks:router:external=True" },
};

/* The APIs without actions of their own here: what a role allows on the token's own project. See identity_may(). */
static const struct {
    const char *name, *text;
} coarse[] = {
    { "object_store:write", "role:member or role:admin" },
    { "object_store:read", "rule:object_store:write or role:reader" },
    { "object_store:read_backups", "rule:object_store:write or rule:object_store:reseller" },
    { "object_store:service", "role:service" },
    { "object_store:reseller", "role:ResellerAdmin or (role:admin and project_name:admin and project_domain_id:default)" },
    { "iam:write", "role:member or role:admin" },
    { "iam:read", "rule:iam:write or role:reader" },
    { "kms:write", "role:member or role:admin" },
    { "kms:read", "rule:kms:write or role:reader" },
};

/* Who may do these of Keystone's actions besides those whom the next table names. */
static const struct {
    const char *rule, *actions;
} managed[] = {
    { "rule:domain_manager",
      "list_users get_user list_groups get_group list_users_in_group check_user_in_group list_projects get_project list_project_tags "
      "get_project_tag list_domains get_domain" },
    { "rule:domain_manager and True:%(target.confined)s",
      "create_user update_user delete_user list_user_projects list_groups_for_user create_group update_group delete_group "
      "add_user_to_group remove_user_from_group create_project update_project delete_project update_project_tags "
      "delete_project_tags create_project_tag delete_project_tag" },
    { "rule:domain_manager or rule:project_manager", "list_grants check_grant list_role_assignments" },
    { "(rule:domain_manager or rule:project_manager) and True:%(target.confined)s", "create_grant revoke_grant" },
    { "rule:domain_manager or rule:manager and project_domain_id:%(target.domain_id)s", "list_roles" },
    { "rule:domain_manager or rule:manager and None:%(target.role.domain_id)s", "get_role" },
};

/* Keystone's actions, without "identity:". */
static const struct {
    enum policy_rule rule;
    const char      *actions;
} keystone[] = {
    { POLICY_ANYBODY,
      "get_auth_catalog get_auth_projects get_auth_domains get_auth_system list_credentials list_regions get_region "
      "get_limit_model list_registered_limits get_registered_limit list_limits "
      "authorize_request_token" },
    { POLICY_OWNER,
      "validate_token revoke_token list_application_credentials get_application_credential "
      "create_application_credential delete_application_credential list_access_rules get_access_rule delete_access_rule "
      "list_trusts create_trust get_trust delete_trust list_roles_for_trust get_role_for_trust get_user "
      "list_user_projects get_credential create_credential update_credential delete_credential ec2_list_credentials "
      "ec2_get_credential get_project get_domain check_user_in_group list_groups_for_user list_project_tags "
      "get_limit get_project_tag list_role_assignments list_access_tokens get_access_token delete_access_token list_access_token_roles" },
    { POLICY_MEMBER_OWNER,
      "ec2_create_credential ec2_delete_credential" },
    { POLICY_SERVICE,
      "ec2tokens_validate s3tokens_validate" },
    { POLICY_ADMIN,
      "list_users create_user update_user delete_user list_projects create_project update_project delete_project "
      "list_domains create_domain update_domain delete_domain list_roles get_role create_role update_role delete_role "
      "list_grants check_grant create_grant revoke_grant list_system_grants check_system_grant create_system_grant "
      "revoke_system_grant list_implied_roles get_implied_role create_implied_role delete_implied_role "
      "list_role_inference_rules list_groups get_group create_group update_group delete_group list_users_in_group "
      "add_user_to_group remove_user_from_group update_project_tags delete_project_tags create_project_tag "
      "delete_project_tag list_services get_service create_service update_service delete_service list_endpoints "
      "get_endpoint create_endpoint update_endpoint delete_endpoint create_region update_region delete_region "
      "list_policies get_policy create_policy update_policy delete_policy list_endpoint_groups get_endpoint_group "
      "create_endpoint_group update_endpoint_group delete_endpoint_group list_endpoints_associated_with_endpoint_group "
      "list_projects_associated_with_endpoint_group list_projects_for_endpoint list_endpoint_groups_for_project "
      "list_endpoints_for_project check_endpoint_in_project add_endpoint_to_project remove_endpoint_from_project "
      "get_endpoint_group_in_project add_endpoint_group_to_project remove_endpoint_group_from_project "
      "create_registered_limits update_registered_limit delete_registered_limit create_limits update_limit delete_limit "
      "list_consumers get_consumer create_consumer update_consumer delete_consumer "
      "list_identity_providers get_identity_provider create_identity_provider update_identity_provider delete_identity_provider "
      "list_mappings get_mapping create_mapping update_mapping delete_mapping "
      "list_protocols get_protocol create_protocol update_protocol delete_protocol "
      "get_domain_config_default get_domain_config create_domain_config update_domain_config delete_domain_config" },
};

/* --- Compiled. --- */

struct rule {
    const char *name, *text;
    int32_t     root;      /* Node; -1: not compiled yet. */
    bool        given;     /* By the operator. */
    bool        asked;     /* By the program, or by a rule that is. */
    bool        declared;  /* By a service, which passes its default with each question. */
    bool        unlisted;
};

struct policy_set {
    struct arena        arena;      /* Of all that follows. */
    struct policy_node *node;
    uint32_t            nodes, nodes_max;
    struct rule        *rule;       /* Those of 'bases' first. */
    uint32_t            rules;
    uint16_t           *slot;       /* By hash of the name: index + 1; a power of two, at most half full. */
    bool                has_given;
    json_t             *attributes; /* Of targets, as keys; only while there is a file to compile. */
    const char         *warning[POLICY_RULES_MAX];
    uint32_t            warnings;
};

enum { SLOTS = 2 * POLICY_RULES_MAX, SET_BYTES_MAX = 16 * 1024 * 1024 };

static uint32_t slot_of(const struct policy_set *set, struct slice name)
{
    uint32_t at = (uint32_t)(XXH3_64bits(name.data, name.size) % SLOTS);

    while (set->slot[at] && !slice_equal(slice_str(set->rule[set->slot[at] - 1].name), name))
        at = (at + 1) % SLOTS;
    return at;
}

static const struct rule *find(const struct policy_set *set, const char *name)
{
    uint16_t index = set->slot[slot_of(set, slice_str(name))];
    return index ? &set->rule[index - 1] : NULL;
}

/* Adds a rule, or replaces its text. '*ret_rule' may be NULL. */
static int put_rule(struct policy_set *set, struct slice name, struct slice text, struct rule **ret_rule, struct error *err)
{
    uint32_t at = slot_of(set, name);

    if (name.size == 0 || name.size > IDENTITY_NAME_MAX || text.size > POLICY_TEXT_MAX || (!set->slot[at] && set->rules == POLICY_RULES_MAX))
        return error_set(err, -E_LIMIT, "rule '%.*s': a set has up to %d rules of up to %d bytes", (int)(name.size < 64 ? name.size : 64),
                         (const char *)name.data, POLICY_RULES_MAX, POLICY_TEXT_MAX);
    if (memchr(name.data, '\0', name.size) || (text.size && memchr(text.data, '\0', text.size)))
        return error_set(err, -E_SYNTAX, "a rule has a NUL character");
    const char *copy = arena_str(&set->arena, text.size ? text : SLICE("")), *key = arena_str(&set->arena, name);
    if (copy == NULL || key == NULL)
        return error_set(err, -ENOMEM, "out of memory");
    if (!set->slot[at])
        set->slot[at] = (uint16_t)++set->rules;
    struct rule *rule = &set->rule[set->slot[at] - 1];
    rule->name = key;
    rule->text = copy;
    rule->root = -1;
    if (ret_rule)
        *ret_rule = rule;
    return 0;
}

static int put_given(void *arg, struct slice name, struct slice text, struct error *err)
{
    struct policy_set *set = arg;
    struct rule       *rule;
    int                rc = put_rule(set, name, text, &rule, err);

    if (rc == 0)
        rule->given = set->has_given = true;
    return rc;
}

int policy_declare(struct policy_set *set, const char *action, enum policy_rule usual, bool listed, struct error *err)
{
    uint16_t     index = set->slot[slot_of(set, slice_str(action))];
    struct rule *rule;
    char         text[64];

    if (index) {
        set->rule[index - 1].unlisted &= !listed;
        return 0;
    }
    snprintf(text, sizeof text, "rule:%s", bases[usual].name);
    int rc = put_rule(set, slice_str(action), slice_str(text), &rule, err);
    if (rc == 0) {
        rule->asked = rule->declared = true;
        rule->unlisted = !listed;
    }
    return rc;
}

int policy_declare_attribute(struct policy_set *set, const char *name, struct error *err)
{
    if (set->attributes && json_object_set_new(set->attributes, name, json_true()) != 0)
        return error_set(err, -ENOMEM, "out of memory");
    return 0;
}

int policy_declare_fields(struct policy_set *set, const char *prefix, const ProtobufCMessageDescriptor *type, struct error *err)
{
    char name[IDENTITY_NAME_MAX];
    int  rc = 0;

    for (const ProtobufCFieldDescriptor *f = type->fields; f < type->fields + type->n_fields && rc == 0; f++) {
        if (f->label == PROTOBUF_C_LABEL_REPEATED || (f->type != PROTOBUF_C_TYPE_BOOL && f->type != PROTOBUF_C_TYPE_STRING))
            continue;
        snprintf(name, sizeof name, "%s%s", prefix, f->name);
        rc = policy_declare_attribute(set, name, err);
    }
    return rc;
}

/* Also "network:tenant_id", an attribute of the parent that "network_id" names. */
static bool is_declared(const void *ctx, struct slice name)
{
    const json_t *declared = ctx;
    struct slice  rest = name, parent = slice_cut(&rest, ':');
    char          parent_field[IDENTITY_NAME_MAX];

    if (json_object_getn(declared, (const char *)name.data, name.size))
        return true;
    snprintf(parent_field, sizeof parent_field, "%.*s_id", SLICE_ARG(parent));
    return rest.size && json_object_get(declared, parent_field) && json_object_getn(declared, (const char *)rest.data, rest.size);
}

/* Lets those whom 'rule' allows do each of Keystone's 'actions', besides whoever may already. */
static int allow_keystone(struct policy_set *set, const char *rule, const char *actions, struct error *err)
{
    while (*actions) {
        int                size = (int)strcspn(actions, " ");
        const char        *name = arena_printf(&set->arena, "identity:%.*s", size, actions);
        const struct rule *old = name ? find(set, name) : NULL;
        const char        *text = old ? arena_printf(&set->arena, "%s or %s", old->text, rule) : rule;
        struct rule       *added;
        int rc = name && text ? put_rule(set, slice_str(name), slice_str(text), &added, err) : error_set(err, -ENOMEM, "out of memory");
        if (rc)
            return rc;
        added->asked = true;
        actions += size + (actions[size] == ' ');
    }
    return 0;
}

static int put_own(struct policy_set *set, struct error *err)
{
    char text[64];
    int  rc = 0;

    for (int i = 0; i < POLICY_BASES && rc == 0; i++) {
        rc = put_rule(set, slice_str(bases[i].name), slice_str(bases[i].text), NULL, err);
        set->rule[i].asked = true;
    }
    if (rc == 0)
        rc = policy_declare(set, "context_is_admin", POLICY_ADMIN, true, err);
    for (size_t i = 0; i < sizeof helpers / sizeof helpers[0] && rc == 0; i++)
        rc = put_rule(set, slice_str(helpers[i].name), slice_str(helpers[i].text), NULL, err);
    for (size_t i = 0; i < sizeof coarse / sizeof coarse[0] && rc == 0; i++) {
        struct rule *rule;
        rc = put_rule(set, slice_str(coarse[i].name), slice_str(coarse[i].text), &rule, err);
        if (rc == 0)
            rule->asked = true;
    }
    for (size_t i = 0; i < sizeof keystone / sizeof keystone[0] && rc == 0; i++) {
        snprintf(text, sizeof text, "rule:%s", bases[keystone[i].rule].name);
        rc = allow_keystone(set, text, keystone[i].actions, err);
    }
    for (size_t i = 0; i < sizeof managed / sizeof managed[0] && rc == 0; i++)
        rc = allow_keystone(set, managed[i].rule, managed[i].actions, err);
    return rc;
}

static void warn(struct policy_set *set, const char *sentence)
{
    if (sentence && set->warnings < POLICY_RULES_MAX)
        set->warning[set->warnings++] = sentence;
}

/* Each rule once; one that is met while it is being compiled is part of a circle. */
static int compile(struct policy_set *set, uint32_t index, int depth, struct error *err)
{
    enum { AT_WORK = -2 };
    struct rule *rule = &set->rule[index];
    uint32_t     first = set->nodes;
    int32_t      root;

    if (rule->root >= 0)
        return 0;
    if (rule->root == AT_WORK || depth > POLICY_DEPTH_MAX)
        return error_set(err, -E_SYNTAX, "rule '%s' depends on itself, or on too many others", rule->name);
    rule->root = AT_WORK;
    int rc = policy_compile(&set->arena, rule->text, set->node, set->nodes_max, &set->nodes, &root, err);
    if (rc) {
        char why[ERROR_TEXT_MAX];
        snprintf(why, sizeof why, "%s", err ? err->text : "");
        return error_set(err, rc, "rule '%s': %.180s", rule->name, why);
    }
    for (uint32_t i = first, end = set->nodes; i < end; i++) {
        struct policy_node *node = &set->node[i];
        uint16_t            other = node->kind == POLICY_RULE ? set->slot[slot_of(set, slice_str(node->text))] : 0;
        node->any_case &= rule->given;   /* Role names differ by case here, so "Admin" must not pass a built-in rule. */
        if (node->kind == POLICY_RULE && other == 0)
            node->kind = POLICY_UNKNOWN;
        if (node->kind == POLICY_UNKNOWN)
            warn(set, arena_printf(&set->arena, "rule '%s': '%s' names something unknown, and never holds", rule->name, node->source));
        struct slice unknown = rule->given ? policy_unknown_attribute(node, is_declared, set->attributes) : SLICE_NONE;
        if (unknown.data)
            warn(set, arena_printf(&set->arena, "rule '%s': no resource has the attribute '%.*s', so '%s' never holds", rule->name,
                                   SLICE_ARG(unknown), node->source));
        if (other == 0)
            continue;
        node->left = other - 1;
        set->rule[other - 1].asked |= rule->asked;
        rc = compile(set, other - 1u, depth + 1, err);
        if (rc)
            return rc;
    }
    rule->root = root;
    return 0;
}

int policy_set_new(struct slice file, policy_declare_fn declare, struct policy_set **ret_set, struct error *err)
{
    struct policy_set *set = calloc(1, sizeof *set);

    if (set == NULL)
        return error_set(err, -ENOMEM, "out of memory");
    arena_init(&set->arena, SET_BYTES_MAX);
    set->rule = arena_array(&set->arena, struct rule, POLICY_RULES_MAX);
    set->slot = arena_array(&set->arena, uint16_t, SLOTS);
    set->attributes = file.size ? json_object() : NULL;
    int rc = set->rule && set->slot && (set->attributes || !file.size) ? put_own(set, err) : error_set(err, -ENOMEM, "out of memory");
    if (rc == 0)
        rc = api_target_declare(set, err);
    if (rc == 0 && declare)
        rc = declare(set, err);
    if (rc == 0 && file.size)
        rc = policy_read_file(file, put_given, set, err);
    /* A node stands for a word or more of a text. */
    for (uint32_t i = 0; i < set->rules; i++)
        set->nodes_max += policy_nodes_max(set->rule[i].text);
    if (rc == 0) {
        set->node = arena_array(&set->arena, struct policy_node, set->nodes_max);
        rc = set->node ? 0 : error_set(err, -ENOMEM, "out of memory");
    }
    /* Those that are asked come first, and mark all that they name. */
    for (uint32_t i = 0; i < set->rules && rc == 0; i++)
        rc = set->rule[i].asked ? compile(set, i, 0, err) : 0;
    for (uint32_t i = 0; i < set->rules && rc == 0; i++) {
        if (set->rule[i].given && !set->rule[i].asked)
            warn(set, arena_printf(&set->arena, "rule '%s' governs nothing: it is no action, and no action's rule names it", set->rule[i].name));
        rc = compile(set, i, 0, err);
    }
    json_decref(set->attributes);
    set->attributes = NULL;
    if (rc)
        policy_set_free(set);
    else
        *ret_set = set;
    return rc;
}

struct policy_set *policy_set_free(struct policy_set *set)
{
    if (set)
        arena_done(&set->arena);
    free(set);
    return NULL;
}

/* --- Asked. --- */

struct asking {
    const struct policy_set       *set;
    const struct identity_context *who;
    const struct policy_target    *target;
    policy_line_fn                 line;    /* NULL: nobody listens. */
    void                          *arg;
};

static bool holds(const struct asking *a, uint32_t at, int depth);

static bool tell(const struct asking *a, int depth, const char *text, bool result)
{
    if (a->line)
        a->line(a->arg, depth, text, result);
    return result;
}

static bool holds(const struct asking *a, uint32_t at, int depth)
{
    const struct policy_node *n = &a->set->node[at];
    bool                      result = false;

    switch (n->kind) {
    case POLICY_TRUE: return tell(a, depth, "@", true);
    case POLICY_FALSE: return tell(a, depth, "!", false);
    case POLICY_UNKNOWN: return tell(a, depth, n->source, false);
    case POLICY_RULE:
        result = holds(a, (uint32_t)a->set->rule[n->left].root, depth + 1);
        return tell(a, depth, n->source, result);
    case POLICY_ROLE: case POLICY_TOKEN: case POLICY_LITERAL: case POLICY_FIELD:
        return tell(a, depth, n->source, policy_matches(n, a->who, a->target));
    case POLICY_NOT: return tell(a, depth, "not", !holds(a, n->left, depth + 1));
    case POLICY_AND: return tell(a, depth, "and", holds(a, n->left, depth + 1) && holds(a, n->right, depth + 1));
    case POLICY_OR: return tell(a, depth, "or", holds(a, n->left, depth + 1) || holds(a, n->right, depth + 1));
    }
    return false;
}

bool policy_explain_rule(const struct policy_set *set, const char *name, const struct identity_context *who, const struct policy_target *target,
                         policy_line_fn line, void *arg)
{
    const struct asking a = { set, who, target, line, arg };

    assert(policy_knows(set, name));
    return holds(&a, (uint32_t)find(set, name)->root, 0);
}

bool policy_allows(const struct policy_set *set, const char *action, enum policy_rule usual, const struct identity_context *who,
                   const struct policy_target *target)
{
    const struct asking a = { set, who, target, NULL, NULL };
    const struct rule  *rule = find(set, action);

    if (rule == NULL || (rule->declared && !rule->given))
        rule = &set->rule[usual];
    return holds(&a, (uint32_t)rule->root, 0);
}

const char *policy_rule_at(const struct policy_set *set, uint32_t i, const char **ret_text)
{
    if (i >= set->rules)
        return NULL;
    *ret_text = set->rule[i].unlisted && !set->rule[i].given ? NULL : set->rule[i].text;
    return set->rule[i].name;
}

bool policy_knows(const struct policy_set *set, const char *name)
{
    return find(set, name) != NULL;
}

const char *policy_rule_text(const struct policy_set *set, const char *name)
{
    assert(policy_knows(set, name));
    return find(set, name)->text;
}

bool policy_is_given(const struct policy_set *set, const char *name)
{
    const struct rule *rule = set->has_given ? find(set, name) : NULL;

    return rule && rule->given;
}

bool policy_has_given(const struct policy_set *set)
{
    return set->has_given;
}

const char *policy_warning_at(const struct policy_set *set, uint32_t i)
{
    return i < set->warnings ? set->warning[i] : NULL;
}
