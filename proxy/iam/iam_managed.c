/* proxy/iam/iam_managed.c - managed policies: their versions, and who has them. */
#include <stdlib.h>

#include "base/array.h"
#include "base/words.h"
#include "proxy/iam/iam.h"

static Rs__IamPolicy *new_version(struct aws_call *c, struct arena *arena, uint32_t number, const char *document)
{
    Rs__IamPolicy *version = arena_new(arena, Rs__IamPolicy);

    if (!version)
        return NULL;
    rs__iam_policy__init(version);
    version->name = arena_printf(arena, "v%u", number);
    version->document = (char *)(uintptr_t)document;
    version->created_s = env_wall(c->rq->env) / NS_PER_S;
    return version->name ? version : NULL;
}

/* --- Who has them. --- */

int iam_usage_read(struct aws_call *c, struct iam_usage *u)
{
    struct identity *identity = c->aws->identity;
    size_t           entities = 0;

    for (int kind = IAM_USER; kind <= IAM_ROLE; kind++)
        entities += iam_count(identity, kind, c->who->project_id);
    u->attached = (struct iam_ids) { arena_array(c->arena, const char *, entities * IAM_ATTACHED_MAX + 1), 0 };
    u->bounded = (struct iam_ids) { arena_array(c->arena, const char *, entities + 1), 0 };
    if (!u->attached.list || !u->bounded.list)
        return -ENOMEM;
    for (int kind = IAM_USER; kind <= IAM_ROLE; kind++)
        for (const Rs__IamEntity *e = NULL; (e = iam_next(identity, kind, c->who->project_id, e)) != NULL;) {
            for (size_t i = 0; i < e->n_attached && i < IAM_ATTACHED_MAX; i++)
                u->attached.list[u->attached.count++] = e->attached[i];
            if (e->boundary[0])
                u->bounded.list[u->bounded.count++] = e->boundary;
        }
    qsort(u->attached.list, u->attached.count, sizeof(char *), texts_compare);
    qsort(u->bounded.list, u->bounded.count, sizeof(char *), texts_compare);
    return 0;
}

size_t iam_uses(const struct iam_ids *ids, const char *id)
{
    size_t low = 0, high = ids->count, count = 0;

    while (low < high) {
        size_t middle = (low + high) / 2;
        if (strcmp(ids->list[middle], id) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    while (low + count < ids->count && strcmp(ids->list[low + count], id) == 0)
        count++;
    return count;
}

static void write_policy(struct aws_call *c, struct text *xml, const char *element, const Rs__IamEntity *policy, bool whole,
                         const struct iam_usage *usage)
{
    xml_open(xml, element);
    iam_write(c, xml, policy, whole);
    xml_leaf_number(xml, "AttachmentCount", iam_uses(&usage->attached, policy->id));
    xml_leaf_number(xml, "PermissionsBoundaryUsageCount", iam_uses(&usage->bounded, policy->id));
    xml_close(xml, element);
}

int iam_reply_policy(struct aws_call *c, const Rs__IamEntity *policy)
{
    struct text      xml = { .limit = AWS_REPLY_MAX };
    struct iam_usage usage;
    int              rc = iam_usage_read(c, &usage);

    if (rc)
        return rc;
    aws_result_begin(c, &xml);
    write_policy(c, &xml, "Policy", policy, true, &usage);
    return aws_result_reply(c, &xml);
}

/* --- Making and listing. --- */

int iam_create_policy(struct aws_call *c)
{
    Rs__IamEntity   policy = RS__IAM_ENTITY__INIT;
    Rs__IamPolicy **versions = arena_array(c->arena, Rs__IamPolicy *, 1);
    const char     *name, *path, *description, *document;
    int             rc = iam_text(c, "PolicyName", IAM_NAME, IAM_POLICY_NAME_MAX, true, &name);

    if (rc == 0)
        rc = iam_text(c, "Path", IAM_PATH, IAM_PATH_MAX, false, &path);
    if (rc == 0)
        rc = iam_may(c, arena_printf(c->arena, "arn:aws:iam::%s:policy%s%s", iam_arn_account(c->aws->identity, c->who->project_id),
                                     path ? path : "/", name), NULL);
    if (rc == 0)
        rc = iam_text(c, "Description", IAM_ANY, IAM_DESCRIPTION_MAX, false, &description);
    if (rc == 0)
        rc = iam_policy_text(c, "PolicyDocument", POLICY_OF_PRINCIPAL, IAM_MANAGED_CHARS_MAX, &document);
    if (rc == 0)
        rc = iam_tags(c, "Tags", IAM_TAGS_MAX, &policy.tags, &policy.n_tags);
    if (rc == 0 && (!versions || !(versions[0] = new_version(c, c->arena, 1, document))))
        rc = -ENOMEM;
    if (rc)
        return rc;
    policy.account = (char *)(uintptr_t)c->who->project_id;
    policy.name = (char *)(uintptr_t)name;
    policy.path = (char *)(uintptr_t)(path ? path : "/");
    if (description)
        policy.description = (char *)(uintptr_t)description;
    policy.policies = versions;
    policy.n_policies = policy.versions_made = 1;
    policy.version = versions[0]->name;
    rc = iam_create(c->aws->identity, c->arena, IAM_POLICY, &policy);
    return rc ? iam_fail(c, rc, IAM_POLICY, name) : iam_reply_policy(c, &policy);
}

int iam_list_policies(struct aws_call *c)
{
    struct text           xml = { .limit = AWS_REPLY_MAX };
    struct slice          scope = aws_field(c, "Scope");
    struct iam_page       page;
    struct iam_usage      usage;
    const Rs__IamEntity **own, *policy;
    const char           *prefix;
    bool                  attached = false;
    size_t                count, at = 0;
    uint32_t              builtin = 0;
    int                   rc = iam_may(c, "*", NULL);

    if (rc == 0)
        rc = iam_text(c, "PathPrefix", IAM_ANY, IAM_PATH_MAX, false, &prefix);
    if (rc == 0)
        rc = iam_flag(c, "OnlyAttached", &attached);
    if (rc == 0)
        rc = iam_page_read(c, &page);
    if (rc == 0)
        rc = iam_sorted(c, IAM_POLICY, &own, &count);
    if (rc == 0)
        rc = iam_usage_read(c, &usage);
    if (rc)
        return rc;
    if (slice_equal(scope, SLICE("AWS")))
        count = 0;
    aws_result_begin(c, &xml);
    xml_open(&xml, "Policies");
    while (!page.more) {   /* Both lists are sorted. */
        const Rs__IamEntity *theirs = slice_equal(scope, SLICE("Local")) ? NULL : iam_builtin(builtin);
        bool                 mine = at < count && (!theirs || iam_order(own[at]->name, theirs->name) <= 0);
        policy = mine ? own[at++] : theirs;
        if (!policy)
            break;
        builtin += !mine;
        if ((!prefix || strncmp(policy->path, prefix, strlen(prefix)) == 0) && (!attached || iam_uses(&usage.attached, policy->id)) &&
            iam_page_takes(&page, policy->name))
            write_policy(c, &xml, "member", policy, false, &usage);
    }
    xml_close(&xml, "Policies");
    iam_page_end(&page, &xml);
    return aws_result_reply(c, &xml);
}

/* All at once: users, groups and roles that have it. */
int iam_list_policy_users(struct aws_call *c)
{
    struct text          xml = { .limit = AWS_REPLY_MAX };
    const Rs__IamEntity *policy;
    int                  rc = iam_target(c, IAM_POLICY, &policy);

    if (rc)
        return rc;
    aws_result_begin(c, &xml);
    for (int kind = IAM_USER; kind <= IAM_ROLE; kind++) {
        char *list = arena_printf(c->arena, "Policy%s", iam_nouns[kind].plural);
        xml_open(&xml, list);
        for (const Rs__IamEntity *e = NULL; (e = iam_next(c->aws->identity, kind, c->who->project_id, e)) != NULL;) {
            if (!texts_have(e->attached, e->n_attached, policy->id))
                continue;
            xml_open(&xml, "member");
            xml_leaf(&xml, iam_nouns[kind].field, slice_str(e->name));
            xml_leaf(&xml, iam_nouns[kind].id, slice_str(e->id));
            xml_close(&xml, "member");
        }
        xml_close(&xml, list);
    }
    xml_leaf_bool(&xml, "IsTruncated", false);
    return aws_result_reply(c, &xml);
}

/* --- Versions. --- */

struct version_edit {
    struct aws_call *c;
    const char      *document, *name;
    bool             make_default;
    Rs__IamPolicy   *made;
};

static int no_version(struct aws_call *c, const char *name)
{
    return aws_error(c, 404, "NoSuchEntity", "Policy version %s does not exist.", name);
}

static void write_version(struct aws_call *c, struct text *xml, const char *element, const Rs__IamPolicy *version, bool counts,
                          bool document)
{
    xml_open(xml, element);
    if (document)
        iam_write_document(c, xml, "Document", version->document);
    xml_leaf(xml, "VersionId", slice_str(version->name));
    xml_leaf_bool(xml, "IsDefaultVersion", counts);
    xml_leaf_time(xml, "CreateDate", (uint64_t)version->created_s * 1000000);
    xml_close(xml, element);
}

static int add_version(void *arg, struct arena *arena, Rs__IamEntity *policy)
{
    struct version_edit *e = arg;

    if (policy->n_policies == IAM_VERSIONS_MAX)
        return aws_error(e->c, 409, "LimitExceeded", "A managed policy can have up to %d versions. Before you create a new "
                         "version, you must delete an existing version.", IAM_VERSIONS_MAX);
    e->made = new_version(e->c, arena, policy->versions_made + 1, e->document);
    if (!e->made || ARRAY_APPEND(arena, policy->policies, policy->n_policies, e->made))
        return -ENOMEM;
    policy->versions_made++;
    policy->changed_s = e->made->created_s;
    if (e->make_default)
        policy->version = e->made->name;
    return 0;
}

int iam_create_version(struct aws_call *c)
{
    struct text         xml = { .limit = AWS_REPLY_MAX };
    struct version_edit e = { .c = c };
    const char         *id;
    int                 rc = iam_target_id(c, &id);

    if (rc == 0)
        rc = iam_policy_text(c, "PolicyDocument", POLICY_OF_PRINCIPAL, IAM_MANAGED_CHARS_MAX, &e.document);
    if (rc == 0)
        rc = iam_flag(c, "SetAsDefault", &e.make_default);
    if (rc)
        return rc;
    rc = iam_edit(c->aws->identity, c->arena, id, NULL, add_version, &e);
    if (rc)
        return iam_fail(c, rc, IAM_POLICY, iam_given(c));
    aws_result_begin(c, &xml);
    write_version(c, &xml, "PolicyVersion", e.made, e.make_default, false);
    return aws_result_reply(c, &xml);
}

int iam_get_version(struct aws_call *c)
{
    struct text          xml = { .limit = AWS_REPLY_MAX };
    const Rs__IamEntity *policy;
    const Rs__IamPolicy *version;
    const char          *name;
    int                  rc = iam_text(c, "VersionId", IAM_NAME, IAM_POLICY_NAME_MAX, true, &name);

    if (rc == 0)
        rc = iam_target(c, IAM_POLICY, &policy);
    if (rc)
        return rc;
    version = iam_policy_named(policy, name);
    if (!version)
        return no_version(c, name);
    aws_result_begin(c, &xml);
    write_version(c, &xml, "PolicyVersion", version, strcmp(policy->version, name) == 0, true);
    return aws_result_reply(c, &xml);
}

int iam_list_versions(struct aws_call *c)
{
    struct text          xml = { .limit = AWS_REPLY_MAX };
    const Rs__IamEntity *policy;
    int                  rc = iam_target(c, IAM_POLICY, &policy);

    if (rc)
        return rc;
    aws_result_begin(c, &xml);
    xml_open(&xml, "Versions");
    for (size_t i = policy->n_policies; i > 0; i--)
        write_version(c, &xml, "member", policy->policies[i - 1], strcmp(policy->version, policy->policies[i - 1]->name) == 0, false);
    xml_close(&xml, "Versions");
    xml_leaf_bool(&xml, "IsTruncated", false);
    return aws_result_reply(c, &xml);
}

static int drop_version(void *arg, struct arena *arena, Rs__IamEntity *policy)
{
    const struct version_edit *e = arg;
    size_t                     kept = 0;

    (void)arena;
    if (!iam_policy_named(policy, e->name))
        return no_version(e->c, e->name);
    if (strcmp(policy->version, e->name) == 0)
        return aws_error(e->c, 409, "DeleteConflict", "Cannot delete the default version of a policy.");
    for (size_t i = 0; i < policy->n_policies; i++)
        if (strcmp(policy->policies[i]->name, e->name) != 0)
            policy->policies[kept++] = policy->policies[i];
    policy->n_policies = kept;
    return 0;
}

static int set_default(void *arg, struct arena *arena, Rs__IamEntity *policy)
{
    const struct version_edit *e = arg;

    (void)arena;
    if (!iam_policy_named(policy, e->name))
        return no_version(e->c, e->name);
    policy->version = (char *)(uintptr_t)e->name;
    policy->changed_s = env_wall(e->c->rq->env) / NS_PER_S;
    return 0;
}

WAITS static int change(struct aws_call *c, iam_edit_fn edit)
{
    struct version_edit e = { .c = c };
    const char         *id;
    int                 rc = iam_text(c, "VersionId", IAM_NAME, IAM_POLICY_NAME_MAX, true, &e.name);

    if (rc == 0)
        rc = iam_target_id(c, &id);
    return rc ? rc : iam_edit_reply(c, id, NULL, edit, &e);
}

int iam_delete_version(struct aws_call *c)
{
    return change(c, drop_version);
}

int iam_default_version(struct aws_call *c)
{
    return change(c, set_default);
}
