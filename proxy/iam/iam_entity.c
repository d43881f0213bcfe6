/* proxy/iam/iam_entity.c - what users, groups, roles, policies and providers have alike: finding, making, showing, changing,
 * deleting; tags. */
#include <stdlib.h>

#include "proxy/iam/iam.h"

/* --- Finding. --- */

int iam_missing(struct aws_call *c, enum iam_kind kind, const char *name)
{
    return aws_error(c, 404, "NoSuchEntity", "The %s with %s %s cannot be found.", iam_nouns[kind].name,
                     kind == IAM_POLICY || kind == IAM_PROVIDER ? "ARN" : "name", name);
}

const char *iam_given(struct aws_call *c)
{
    const char *text = arena_str(c->arena, aws_field(c, iam_noun(c)->field));
    return text ? text : "";
}

int iam_fail(struct aws_call *c, int code, enum iam_kind kind, const char *name)
{
    switch (code) {
    case -ENOENT: return iam_missing(c, kind, name);
    case -EEXIST: return aws_error(c, 409, "EntityAlreadyExists", "%s with name %s already exists.", iam_nouns[kind].name, name);
    case -E_LIMIT: return aws_error(c, 409, "LimitExceeded", "Cannot exceed quota for %sPerAccount: %u", iam_nouns[kind].plural,
                                    iam_quota(kind));
    case -EDQUOT: return aws_error(c, 409, "LimitExceeded", "Cannot exceed quota for the size of all that an account has in IAM: "
                                   "%d MiB", IAM_ACCOUNT_BYTES_MAX / 1024 / 1024);
    case -E_CONFLICT: return aws_error(c, 409, "ConcurrentModification", "Others are changing the %s; try again.",
                                       iam_nouns[kind].name);
    default: return code;
    }
}

/* "arn:aws:iam::ACCOUNT:user/NAME", of one that need not exist. */
static const char *arn_of(struct aws_call *c, enum iam_kind kind, const char *path, const char *name)
{
    static const char *const types[IAM_KINDS] = { "user", "group", "role", "policy", "oidc-provider" };

    return arena_printf(c->arena, "arn:aws:iam::%s:%s%s%s", iam_arn_account(c->aws->identity, c->who->project_id), types[kind],
                        path, name);
}

static bool by_arn(enum iam_kind kind)
{
    return kind == IAM_POLICY || kind == IAM_PROVIDER;
}

/* Who sent the request, for calls that may leave out the name. */
static int target_self(struct aws_call *c, const Rs__IamEntity **ret)
{
    if (c->who->principal == IDENTITY_IAM_ROLE)
        return aws_error(c, 400, "ValidationError", "Must specify userName when calling with non-User credentials");
    *ret = by_policies(c->who) ? iam_get(c->aws->identity, c->who->user_id) : NULL;
    return iam_may(c, iam_arn_of_who(c), *ret);
}

int iam_target(struct aws_call *c, enum iam_kind kind, const Rs__IamEntity **ret)
{
    const struct iam_noun *noun = &iam_nouns[kind];
    const char            *name;
    int rc = iam_text(c, noun->field, by_arn(kind) ? IAM_ANY : IAM_NAME, by_arn(kind) ? IAM_ARN_MAX : noun->name_max,
                      kind != IAM_USER, &name);

    if (rc)
        return rc;
    if (!name)
        return target_self(c, ret);
    *ret = by_arn(kind) ? iam_of_arn(c->aws->identity, slice_str(name))
                        : iam_find(c->aws->identity, kind, c->who->project_id, slice_str(name));
    /* Of other accounts only what belongs to everybody is there. */
    if (*ret && (iam_kind_of(*ret) != kind ||
                 (strcmp((*ret)->account, c->who->project_id) != 0 && strcmp((*ret)->account, "aws") != 0)))
        *ret = NULL;
    rc = iam_may(c, *ret ? iam_arn(c->arena, *ret) : by_arn(kind) ? name : arn_of(c, kind, "/", name), *ret);
    return rc ? rc : *ret ? 0 : iam_missing(c, kind, name);
}

int iam_target_id(struct aws_call *c, const char **ret_id)
{
    const Rs__IamEntity *entity;
    const char          *given;
    int                  rc = iam_text(c, iam_noun(c)->field, IAM_ANY, IAM_ARN_MAX, true, &given);

    if (rc == 0)
        rc = iam_target(c, c->op->kind, &entity);
    if (rc)
        return rc;
    if (strcmp(entity->account, "aws") == 0)
        return iam_denied(c, given);
    *ret_id = arena_str(c->arena, slice_str(entity->id));
    return *ret_id ? 0 : -ENOMEM;
}

static int by_name(const void *a, const void *b)
{
    return iam_order((*(const Rs__IamEntity *const *)a)->name, (*(const Rs__IamEntity *const *)b)->name);
}

int iam_sorted(struct aws_call *c, enum iam_kind kind, const Rs__IamEntity ***ret, size_t *ret_count)
{
    struct identity      *identity = c->aws->identity;
    size_t                count = 0;
    const Rs__IamEntity **list = arena_array(c->arena, const Rs__IamEntity *, iam_count(identity, kind, c->who->project_id) + 1);

    if (!list)
        return -ENOMEM;
    for (const Rs__IamEntity *e = NULL; (e = iam_next(identity, kind, c->who->project_id, e)) != NULL;)
        list[count++] = e;
    qsort(list, count, sizeof *list, by_name);
    *ret = list;
    *ret_count = count;
    return 0;
}

/* --- Showing. --- */

void iam_write_tags(struct text *xml, Rs__IamTag *const *tags, size_t count)
{
    if (count == 0)
        return;
    xml_open(xml, "Tags");
    for (size_t i = 0; i < count; i++) {
        xml_open(xml, "member");
        xml_leaf(xml, "Key", slice_str(tags[i]->key));
        xml_leaf(xml, "Value", slice_str(tags[i]->value));
        xml_close(xml, "member");
    }
    xml_close(xml, "Tags");
}

void iam_write_document(struct aws_call *c, struct text *xml, const char *element, const char *document)
{
    struct slice quoted = http_quote(c->arena, slice_str(document), "");

    xml->failed |= !quoted.data;
    xml_leaf(xml, element, quoted);
}

static void write_boundary(struct aws_call *c, struct text *xml, const Rs__IamEntity *entity)
{
    const Rs__IamEntity *policy = entity->boundary[0] ? iam_get(c->aws->identity, entity->boundary) : NULL;

    if (!policy)
        return;
    xml_open(xml, "PermissionsBoundary");
    xml_leaf(xml, "PermissionsBoundaryType", SLICE("Policy"));
    xml_leaf(xml, "PermissionsBoundaryArn", slice_str(iam_arn(c->arena, policy)));
    xml_close(xml, "PermissionsBoundary");
}

void iam_write(struct aws_call *c, struct text *xml, const Rs__IamEntity *entity, bool whole)
{
    enum iam_kind          kind = iam_kind_of(entity);
    const struct iam_noun *noun = &iam_nouns[kind];

    xml_leaf(xml, "Path", slice_str(entity->path));
    xml_leaf(xml, kind == IAM_POLICY ? "PolicyName" : noun->field, slice_str(entity->name));
    xml_leaf(xml, noun->id, slice_str(entity->id));
    xml_leaf(xml, "Arn", slice_str(iam_arn(c->arena, entity)));
    xml_leaf_time(xml, "CreateDate", (uint64_t)entity->created_s * 1000000);
    if (kind == IAM_ROLE) {
        iam_write_document(c, xml, "AssumeRolePolicyDocument", entity->document);
        xml_leaf_number(xml, "MaxSessionDuration", entity->session_max_s);
    }
    if (kind == IAM_POLICY) {
        xml_leaf(xml, "DefaultVersionId", slice_str(entity->version));
        xml_leaf_bool(xml, "IsAttachable", true);
        xml_leaf_time(xml, "UpdateDate", (uint64_t)entity->changed_s * 1000000);
    }
    if (entity->description[0])
        xml_leaf(xml, "Description", slice_str(entity->description));
    if (!whole)
        return;
    write_boundary(c, xml, entity);
    iam_write_tags(xml, entity->tags, entity->n_tags);
}

/* The account's root, of whom IAM has no record. */
static void write_root(struct aws_call *c, struct text *xml)
{
    xml_leaf(xml, "UserId", slice_str(c->who->project_id));
    xml_leaf(xml, "Arn", slice_str(iam_arn_of_who(c)));
}

WAITS static int reply_one(struct aws_call *c, const Rs__IamEntity *entity, bool whole)
{
    struct text xml = { .limit = AWS_REPLY_MAX };

    aws_result_begin(c, &xml);
    xml_open(&xml, iam_noun(c)->name);
    if (entity)
        iam_write(c, &xml, entity, whole);
    else
        write_root(c, &xml);
    xml_close(&xml, iam_noun(c)->name);
    return aws_result_reply(c, &xml);
}

/* A group comes with a page of its members. */
WAITS static int reply_group(struct aws_call *c, const Rs__IamEntity *group)
{
    struct text           xml = { .limit = AWS_REPLY_MAX };
    struct iam_page       page;
    const Rs__IamEntity **users;
    size_t                count;
    int                   rc = iam_page_read(c, &page);

    if (rc == 0)
        rc = iam_sorted(c, IAM_USER, &users, &count);
    if (rc)
        return rc;
    aws_result_begin(c, &xml);
    xml_open(&xml, "Group");
    iam_write(c, &xml, group, true);
    xml_close(&xml, "Group");
    xml_open(&xml, "Users");
    for (size_t i = 0; i < count && !page.more; i++) {
        if (!texts_have(users[i]->groups, users[i]->n_groups, group->id) || !iam_page_takes(&page, users[i]->name))
            continue;
        xml_open(&xml, "member");
        iam_write(c, &xml, users[i], false);
        xml_close(&xml, "member");
    }
    xml_close(&xml, "Users");
    iam_page_end(&page, &xml);
    return aws_result_reply(c, &xml);
}

int iam_get_entity(struct aws_call *c)
{
    const Rs__IamEntity *entity;
    int                  rc = iam_target(c, c->op->kind, &entity);

    if (rc)
        return rc;
    if (c->op->kind == IAM_POLICY)
        return iam_reply_policy(c, entity);
    return c->op->kind == IAM_GROUP ? reply_group(c, entity) : reply_one(c, entity, true);
}

int iam_list_entities(struct aws_call *c)
{
    struct text           xml = { .limit = AWS_REPLY_MAX };
    struct iam_page       page;
    const Rs__IamEntity **list;
    const char           *prefix;
    size_t                count;
    int                   rc = iam_may(c, "*", NULL);

    if (rc == 0)
        rc = iam_text(c, "PathPrefix", IAM_ANY, IAM_PATH_MAX, false, &prefix);
    if (rc == 0)
        rc = iam_page_read(c, &page);
    if (rc == 0)
        rc = iam_sorted(c, c->op->kind, &list, &count);
    if (rc)
        return rc;
    aws_result_begin(c, &xml);
    xml_open(&xml, iam_noun(c)->plural);
    for (size_t i = 0; i < count && !page.more; i++) {
        if (xml.size > IAM_PAGE_BYTES)   /* Roles come with their trust policies. */
            page.max = page.count;
        if ((prefix && strncmp(list[i]->path, prefix, strlen(prefix)) != 0) || !iam_page_takes(&page, list[i]->name))
            continue;
        xml_open(&xml, "member");
        iam_write(c, &xml, list[i], false);
        xml_close(&xml, "member");
    }
    xml_close(&xml, iam_noun(c)->plural);
    iam_page_end(&page, &xml);
    return aws_result_reply(c, &xml);
}

/* --- Making. --- */

/* A managed policy for a boundary, by its ARN; "" when none is given. */
static int read_boundary(struct aws_call *c, char **ret)
{
    const char          *arn;
    const Rs__IamEntity *policy;
    int                  rc = iam_text(c, "PermissionsBoundary", IAM_ANY, IAM_ARN_MAX, false, &arn);

    if (rc || !arn)
        return rc;
    policy = iam_of_arn(c->aws->identity, slice_str(arn));
    if (!policy || iam_kind_of(policy) != IAM_POLICY ||
        (strcmp(policy->account, c->who->project_id) != 0 && strcmp(policy->account, "aws") != 0))
        return iam_missing(c, IAM_POLICY, arn);
    *ret = arena_str(c->arena, slice_str(policy->id));
    return *ret ? 0 : -ENOMEM;
}

static int read_role(struct aws_call *c, Rs__IamEntity *role)
{
    const char *trust, *description;
    uint32_t    seconds = IAM_ROLE_SESSION_S;
    int         rc = iam_policy_text(c, "AssumeRolePolicyDocument", POLICY_OF_TRUST, IAM_TRUST_CHARS_MAX, &trust);

    if (rc == 0)
        rc = iam_text(c, "Description", IAM_ANY, IAM_DESCRIPTION_MAX, false, &description);
    if (rc == 0)
        rc = iam_number(c, "MaxSessionDuration", IAM_ROLE_SESSION_S, IAM_ROLE_SESSION_MAX_S, &seconds);
    if (rc)
        return rc;
    role->document = (char *)(uintptr_t)trust;
    role->session_max_s = seconds;
    if (description)
        role->description = (char *)(uintptr_t)description;
    return 0;
}

int iam_create_entity(struct aws_call *c)
{
    enum iam_kind kind = c->op->kind;
    Rs__IamEntity entity = RS__IAM_ENTITY__INIT;
    const char   *name, *path;
    int           rc = iam_text(c, iam_noun(c)->field, IAM_NAME, iam_noun(c)->name_max, true, &name);

    if (rc == 0)
        rc = iam_text(c, "Path", IAM_PATH, IAM_PATH_MAX, false, &path);
    if (rc == 0)
        rc = iam_may(c, arn_of(c, kind, path ? path : "/", name), NULL);
    if (rc == 0)
        rc = iam_check_login_group(c, path, name);
    if (rc == 0 && kind == IAM_ROLE)
        rc = read_role(c, &entity);
    if (rc == 0 && kind != IAM_GROUP)
        rc = read_boundary(c, &entity.boundary);
    if (rc == 0 && kind != IAM_GROUP)
        rc = iam_tags(c, "Tags", IAM_TAGS_MAX, &entity.tags, &entity.n_tags);
    if (rc)
        return rc;
    entity.account = (char *)(uintptr_t)c->who->project_id;
    entity.name = (char *)(uintptr_t)name;
    entity.path = (char *)(uintptr_t)(path ? path : "/");
    rc = iam_create(c->aws->identity, c->arena, kind, &entity);
    return rc ? iam_fail(c, rc, kind, name) : reply_one(c, &entity, true);
}

/* --- Changing. --- */

int iam_edit_reply(struct aws_call *c, const char *id, const char *with, iam_edit_fn edit, void *arg)
{
    struct text xml = { .limit = AWS_REPLY_MAX };
    int         rc = iam_edit(c->aws->identity, c->arena, id, with, edit, arg);

    if (rc)
        return iam_fail(c, rc, c->op->kind, iam_given(c));
    aws_result_begin(c, &xml);
    return aws_result_reply(c, &xml);
}

struct update {
    const char *name, *path, *description, *trust;   /* NULL: stays. */
    uint32_t    seconds;                             /* 0: stays. */
};

static int update(void *arg, struct arena *arena, Rs__IamEntity *entity)
{
    const struct update *u = arg;

    (void)arena;
    if (u->name)
        entity->name = (char *)(uintptr_t)u->name;
    if (u->path)
        entity->path = (char *)(uintptr_t)u->path;
    if (u->description)
        entity->description = (char *)(uintptr_t)u->description;
    if (u->trust)
        entity->document = (char *)(uintptr_t)u->trust;
    if (u->seconds)
        entity->session_max_s = u->seconds;
    return 0;
}

int iam_update_entity(struct aws_call *c)
{
    struct update u = { .name = NULL };
    char         *new_name = arena_printf(c->arena, "New%s", iam_noun(c)->field);
    const char   *id;
    int           rc = new_name ? iam_target_id(c, &id) : -ENOMEM;
    const Rs__IamEntity *entity;

    if (rc == 0 && c->op->kind == IAM_ROLE) {
        rc = iam_text(c, "Description", IAM_ANY, IAM_DESCRIPTION_MAX, false, &u.description);
        if (rc == 0)
            rc = iam_number(c, "MaxSessionDuration", IAM_ROLE_SESSION_S, IAM_ROLE_SESSION_MAX_S, &u.seconds);
    } else if (rc == 0) {
        rc = iam_text(c, new_name, IAM_NAME, iam_noun(c)->name_max, false, &u.name);
        if (rc == 0)
            rc = iam_text(c, "NewPath", IAM_PATH, IAM_PATH_MAX, false, &u.path);
        if (rc == 0 && (entity = iam_get(c->aws->identity, id)) != NULL)   /* It takes the right to what it becomes as well. */
            rc = iam_may(c, arn_of(c, c->op->kind, u.path ? u.path : entity->path, u.name ? u.name : entity->name), entity);
        if (rc == 0 && (entity = iam_get(c->aws->identity, id)) != NULL)
            rc = iam_check_login_group(c, u.path ? u.path : entity->path, u.name ? u.name : entity->name);
    }
    return rc ? rc : iam_edit_reply(c, id, NULL, update, &u);
}

int iam_update_trust(struct aws_call *c)
{
    struct update u = { .name = NULL };
    const char   *id;
    int           rc = iam_target_id(c, &id);

    if (rc == 0)
        rc = iam_policy_text(c, "PolicyDocument", POLICY_OF_TRUST, IAM_TRUST_CHARS_MAX, &u.trust);
    return rc ? rc : iam_edit_reply(c, id, NULL, update, &u);
}

/* --- Deleting. --- */

static int is_free(void *arg, const Rs__IamEntity *entity)
{
    struct aws_call *c = arg;
    struct iam_usage usage;
    enum iam_kind    kind = iam_kind_of(entity);
    const char      *first = NULL;

    if (kind == IAM_POLICY) {
        if (iam_usage_read(c, &usage))
            return -ENOMEM;
        first = iam_uses(&usage.attached, entity->id) || iam_uses(&usage.bounded, entity->id) ? "detach the policy from all"
                : entity->n_policies > 1                                                       ? "delete its other versions" : NULL;
    } else if (entity->n_policies || entity->n_attached) {
        first = "delete or detach its policies";
    }
    if (kind == IAM_USER && entity->n_groups)
        first = "remove it from its groups";
    if (kind == IAM_USER && iam_key_count(c->aws->identity, entity->id))
        first = "delete its access keys";
    for (const Rs__IamEntity *e = NULL; kind == IAM_GROUP && (e = iam_next(c->aws->identity, IAM_USER, entity->account, e)) != NULL;)
        if (texts_have(e->groups, e->n_groups, entity->id))
            first = "remove its users";
    return first ? aws_error(c, 409, "DeleteConflict", "Cannot delete entity, must %s first.", first) : 0;
}

int iam_delete_entity(struct aws_call *c)
{
    struct text xml = { .limit = AWS_REPLY_MAX };
    const char *id;
    int         rc = iam_target_id(c, &id);

    if (rc)
        return rc;
    rc = iam_delete(c->aws->identity, c->arena, id, is_free, c);
    if (rc)
        return iam_fail(c, rc, c->op->kind, iam_given(c));
    aws_result_begin(c, &xml);
    return aws_result_reply(c, &xml);
}
