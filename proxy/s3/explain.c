/* proxy/s3/explain.c - see explain.h.
 *
 * The verdict is that of access.c, for a call that stands for the key's own request. This file decides nothing: it
 * judges each statement alone, to name those that agree with the verdict. */
#include "proxy/s3/explain.h"

#include <stdlib.h>

#include "base/json.h"
#include "proxy/aws/policy_private.h"
#include "proxy/s3/access.h"

enum { STATEMENTS_SHOWN = 20 };

/* These condition keys get their values from the asker's request. The key's own requests may have others. */
static const char *const request_keys[] = {
    "aws:SourceIp",    "aws:SecureTransport", "aws:UserAgent",   "aws:Referer",
    "aws:CurrentTime", "aws:EpochTime",       "s3:authType",     "s3:signature",
    "s3:x-amz-",       "s3:RequestObjectTag", "s3:object-lock-", "s3:if-",
    "s3:delimiter",    "s3:max-keys",         "s3:VersionId",
};

struct explanation {
    struct s3_call as_key;
    struct s3_need need;
    struct container *container; /* NULL: the action needs no bucket. */
    const Rs__ObjectMeta *meta;  /* NULL: no policy has looked at the object. */
    bool allowed, under_kms;
    bool hides_bucket_policy;
    bool own_allow, boundary_allow;
    struct arena arena;
    struct policy_request *request;
    uint32_t steps; /* Left for all statements. */
    json_t *statements, *conditions;
};

/* --- The question. --- */

static int read_action(struct s3_call *c, enum s3_action *ret_action)
{
    struct slice given = s3_query(c, "action");
    struct slice name = slice_starts_nocase(given, SLICE("s3:")) ? slice_from(given, strlen("s3:")) : given;

    for (*ret_action = 0; *ret_action < S3_ACTION_COUNT; ++*ret_action)
        if (slice_is_nocase(name, s3_action_name(*ret_action)))
            return 0;
    return s3_bad_argument(c, "action", given, "S3 has no action of this name.");
}

static bool needs_no_bucket(enum s3_action action)
{
    return action == S3_DO_LIST_ALL_MY_BUCKETS || action == S3_DO_CREATE_BUCKET;
}

static int read_need(struct s3_call *c, struct s3_need *need)
{
    struct slice object = s3_query(c, "object");
    int rc = read_action(c, &need->action);

    if (rc)
        return rc;
    need->bucket = need->action == S3_DO_LIST_ALL_MY_BUCKETS ? SLICE_NONE : s3_query(c, "bucket");
    if (!need->bucket.size && need->action != S3_DO_LIST_ALL_MY_BUCKETS)
        return s3_bad_argument(c, "bucket", need->bucket, "This action needs a bucket.");
    if (object.size > S3_KEY_MAX)
        return s3_error(c, S3_KEY_TOO_LONG);
    if (!s3_action_on_object(need->action)) {
        need->prefix = object;
        return 0;
    }
    need->key = object;
    return object.size ? 0 : s3_bad_argument(c, "object", object, "This action needs an object.");
}

static int become_key(struct s3_call *c, struct s3_call *as_key)
{
    struct identity_context *copy = arena_new(c->arena, struct identity_context);
    const struct identity_context *who;
    struct slice secret;

    if (!copy)
        return -ENOMEM;
    if (identity_s3_key(c->s3->identity, s3_query(c, "key"), &who, &secret) != 0 ||
        strcmp(who->project_id, c->who->project_id) != 0)
        return s3_bad_argument(c, "key", s3_query(c, "key"), "The project has no active key with this ID.");
    *copy = *who;
    *as_key = (struct s3_call){.s3 = c->s3,
                               .os = c->os,
                               .rq = c->rq,
                               .arena = c->arena,
                               .op = c->op,
                               .who = copy,
                               .signed_s = env_wall(c->rq->env) / NS_PER_S};
    return 0;
}

/* --- The verdict. --- */

WAITS static int judge_object(struct explanation *e)
{
    static const Rs__ObjectMeta missing = RS__OBJECT_META__INIT;
    struct s3_call *c = &e->as_key;
    struct object object;
    int rc =
        object_read(c->os, e->container, e->need.key, ROW_META, s3_deadline(c), c->arena, &object, &c->err);

    if (rc && rc != -ENOENT)
        return rc;
    const Rs__ObjectMeta *meta = rc == 0 ? object.meta : &missing;
    struct slice setting = container_document(e->container, S3_DOC_ENCRYPTION);
    if (e->need.action == S3_DO_PUT_OBJECT)
        e->under_kms = setting.size && memmem(setting.data, setting.size, "aws:kms", strlen("aws:kms"));
    if (e->need.action == S3_DO_GET_OBJECT || e->need.action == S3_DO_GET_OBJECT_VERSION)
        e->under_kms = meta->encryption && meta->encryption->kind == ENCRYPTION_KMS;
    e->meta = c->ask_tags ? meta : NULL;
    return s3_object_allowed(c, e->container, &e->need, meta);
}

WAITS static int judge(struct s3_call *c, struct explanation *e)
{
    struct s3_need policy = {.action = S3_DO_GET_BUCKET_POLICY, .bucket = e->need.bucket};
    struct container *opened = NULL;

    if (needs_no_bucket(e->need.action)) {
        e->as_key.bucket = e->need.bucket;
        e->allowed = s3_account_allowed(&e->as_key, e->need.action);
        return 0;
    }
    int rc = s3_bucket_find(c, e->need.bucket, true, &e->container);
    if (rc)
        return rc;
    if (!slice_is(s3_project_of(e->container), c->who->project_id))
        return s3_errorf(c, S3_ACCESS_DENIED, "The bucket belongs to another project.");
    e->hides_bucket_policy = !s3_may(c, e->container, &policy, NULL);
    rc = s3_bucket_open(&e->as_key, &e->need, false, &opened);
    container_unref(opened);
    if (rc == 0 && e->need.key.size)
        rc = judge_object(e);
    e->allowed = rc == 0;
    if (rc == 0 || rc == S3_ACCESS_DENIED)
        return 0;
    c->err = e->as_key.err;
    return rc;
}

/* --- The statements. --- */

/* Where a document comes from. 'kind' is "bucket", "inline", "managed" or "boundary". */
struct source {
    const char *kind, *name;
    const char *group; /* Through which the user has it; NULL. */
};

static void add_statement(struct explanation *e, struct source source, struct slice document, uint32_t index)
{
    json_t *root = NULL;

    if (json_array_size(e->statements) == STATEMENTS_SHOWN)
        return;
    if (!e->hides_bucket_policy || strcmp(source.kind, "bucket") != 0)
        json_parse(document, S3_POLICY_BYTES_MAX, &root, NULL);
    json_t *all = json_object_get(root, "Statement");
    json_array_append_new(e->statements,
                          json_pack("{s:s, s:s?, s:s?, s:i, s:O?}", "source", source.kind, "policy",
                                    source.name, "group", source.group, "number", (int)index + 1, "statement",
                                    json_is_array(all) ? json_array_get(all, index) : all));
    json_decref(root);
}

static void search_document(struct explanation *e, struct source source, struct slice document)
{
    struct compiled *compiled = e->as_key.s3->compiled;
    bool of_bucket = strcmp(source.kind, "bucket") == 0, limits = strcmp(source.kind, "boundary") == 0;
    const struct s3_policy *policy;

    if (of_bucket ? compiled_policy(compiled, document, e->container->name, &policy, NULL)
                  : compiled_policy_for(compiled, document, POLICY_OF_PRINCIPAL, &policy, NULL))
        return;
    for (size_t i = 0; i < sizeof request_keys / sizeof request_keys[0]; i++)
        if (s3_policy_looks_at(policy, request_keys[i]) && !json_has_text(e->conditions, request_keys[i]))
            json_array_append_new(e->conditions, json_string(request_keys[i]));
    for (uint32_t i = 0; i < policy->statement_count; i++) {
        struct s3_policy alone = *policy;

        alone.statements += i;
        alone.statement_count = 1;
        enum policy_verdict verdict = s3_policy_judge(&alone, e->request, &e->arena);
        if (e->steps == 0) /* The verdict is then no longer the statement's. */
            return;
        e->boundary_allow |= verdict == POLICY_ALLOW && limits;
        e->own_allow |= verdict == POLICY_ALLOW && !limits && !of_bucket;
        if (e->allowed ? verdict == POLICY_ALLOW && !limits : verdict == POLICY_DENY)
            add_statement(e, source, document, i);
    }
}

static void search_managed(struct explanation *e, const char *kind, const char *id, const char *group)
{
    const Rs__IamEntity *policy = iam_get(e->as_key.s3->identity, id);

    if (policy)
        search_document(e, (struct source){kind, policy->name, group}, iam_document(policy));
}

static void search_entity(struct explanation *e, const Rs__IamEntity *entity)
{
    const char *group = iam_kind_of(entity) == IAM_GROUP ? entity->name : NULL;

    for (size_t i = 0; i < entity->n_policies; i++)
        search_document(e, (struct source){"inline", entity->policies[i]->name, group},
                        slice_str(entity->policies[i]->document));
    for (size_t i = 0; i < entity->n_attached; i++)
        search_managed(e, "managed", entity->attached[i], group);
    for (size_t i = 0; i < entity->n_groups; i++)
        if (iam_get(e->as_key.s3->identity, entity->groups[i]))
            search_entity(e, iam_get(e->as_key.s3->identity, entity->groups[i]));
    if (entity->boundary[0])
        search_managed(e, "boundary", entity->boundary, NULL);
}

/* 'user' is NULL for a user of Keystone. */
static const char *reason_of(const struct explanation *e, const Rs__IamEntity *user)
{
    if (json_array_size(e->statements))
        return "statement";
    if (e->allowed)
        return e->as_key.by_acl ? "acl" : "role";
    if (!user)
        return e->as_key.owner ? "other" : "role";
    if (!e->own_allow)
        return "no_allow";
    return user->boundary[0] && !e->boundary_allow ? "boundary" : "other";
}

static json_t *explain(struct explanation *e)
{
    struct s3_asking asking = {&e->as_key, e->need};
    struct guard_question question = {.asker = s3_asker(&e->as_key),
                                      .container = e->container,
                                      .action = e->need.action,
                                      .bucket = e->container ? e->container->name : e->need.bucket,
                                      .key = e->need.key,
                                      .meta = e->meta,
                                      .add_keys = s3_add_policy_keys,
                                      .ctx = &asking};
    const Rs__IamEntity *user = iam_get(e->as_key.s3->identity, e->as_key.who->user_id);

    e->request = guard_request(&question, true, &e->arena);
    if (!e->request)
        return NULL;
    e->steps = S3_POLICY_STEPS_MAX;
    e->request->steps = &e->steps;
    if (user)
        search_entity(e, user);
    if (guard_has_policy(e->container))
        search_document(e, (struct source){.kind = "bucket"},
                        container_document(e->container, S3_DOC_POLICY));
    return json_pack("{s:b, s:s, s:O, s:O, s:b}", "allowed", e->allowed, "reason", reason_of(e, user),
                     "statements", e->statements, "request_conditions", e->conditions, "needs_kms_key",
                     e->under_kms);
}

WAITS static int reply(struct s3_call *c, struct explanation *e)
{
    arena_init(&e->arena, S3_POLICY_ARENA_BYTES);
    e->statements = json_array();
    e->conditions = json_array();
    json_t *answer = explain(e);
    char *text = answer ? json_dumps(answer, JSON_COMPACT) : NULL;
    json_decref(answer);
    json_decref(e->statements);
    json_decref(e->conditions);
    arena_done(&e->arena);
    int rc = text ? s3_reply_json(c, 200, slice_str(text)) : -ENOMEM;
    free(text);
    return rc;
}

int s3_explain_access(struct s3_call *c)
{
    struct explanation *e = arena_new(c->arena, struct explanation);

    if (!e)
        return -ENOMEM;
    /* The answer quotes IAM policies, so only a user who can read all of them may ask. */
    if (!c->who || by_policies(c->who) || c->who->session || c->who->delegated || c->who->limited ||
        !identity_may(c->s3->identity, c->who, "iam:read"))
        return s3_error(c, S3_ACCESS_DENIED);
    int rc = read_need(c, &e->need);
    if (rc == 0)
        rc = become_key(c, &e->as_key);
    if (rc == 0)
        rc = judge(c, e);
    if (rc == 0)
        rc = reply(c, e);
    container_unref(e->container);
    return rc;
}
