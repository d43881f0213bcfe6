/* See guard.h. */
#include "proxy/s3/guard.h"

#include "base/uuid.h"
#include "identity/retire.h"
#include "proxy/s3/call.h"
#include "proxy/s3/docs.h"

struct slice s3_project_of(const struct container *container)
{
    struct slice prefix = SLICE("AUTH_"), account = container->account;

    return slice_starts(account, prefix) ? slice_from(account, prefix.size) : account;
}

/* "volume_ID/ID/" (docs/formats/backup.md), anywhere in the key, because Swift's archive puts its own prefix before it. */
bool guard_is_backup_key(struct slice key)
{
    const struct slice mark = SLICE("volume_");
    const uint8_t *at;
    uint8_t id[UUID_BYTES];

    while (key.size && (at = memmem(key.data, key.size, mark.data, mark.size)) != NULL) {
        key = slice_from(key, (size_t)(at - key.data) + mark.size);
        struct slice rest = key;
        struct slice volume = slice_cut(&rest, '/'), backup = slice_cut(&rest, '/');
        if (rest.size && uuid_parse(volume, id) && uuid_parse(backup, id))
            return true;
    }
    return false;
}

bool guard_withholds_backup(struct identity *identity, const struct identity_context *who,
                            const struct container *container, struct slice key)
{
    return who && who->principal == IDENTITY_KEYSTONE && guard_is_backup_key(key) &&
           slice_is(s3_project_of(container), who->project_id) &&
           identity_may(identity, who, "object_store:read") &&
           !identity_may(identity, who, "object_store:read_backups");
}

bool guard_account_is_closed(struct identity *identity, struct slice account)
{
    struct slice prefix = slice_cut(&account, '_');
    struct identity_project project;

    if (!slice_is(prefix, "AUTH") && !slice_is(prefix, "SERVICE"))
        return false;
    return identity_project(identity, account, &project) == 0 ? !project.enabled
                                                              : retire_was_deleted(identity, account);
}

/* AWS has two names for them, and Ceph's gateway a third. */
static void add_bucket_tags(struct policy_keys *keys, const struct container *container)
{
    struct slice document = container ? container_document(container, S3_DOC_TAGGING) : SLICE_NONE;
    Rs__MetaItem **tags;
    size_t count = 0;

    if (!document.size)
        return;
    if (docs_tagging_parse(keys->arena, document, TAGS_BUCKET_MAX, &tags, &count, NULL))
        keys->full = true;
    for (size_t i = 0; !keys->full && i < count; i++) {
        struct slice name = pb_slice(tags[i]->name), value = pb_slice(tags[i]->value);
        policy_key_named(keys, "aws:ResourceTag/", name, value);
        policy_key_named(keys, "s3:BucketTag/", name, value);
        policy_key_named(keys, "s3:ResourceTag/", name, value);
    }
}

static bool is_project(void *identity, struct slice id)
{
    struct identity_project project;

    return identity_project(identity, id, &project) == 0;
}

struct policy_request *guard_request(const struct guard_question *question, bool bucket_tags,
                                     struct arena *arena)
{
    struct policy_keys *keys = arena_new(arena, struct policy_keys);
    struct policy_who *who = arena_new(arena, struct policy_who);
    struct policy_request *request = arena_new(arena, struct policy_request);
    const Rs__ObjectMeta *meta = question->meta;

    if (!keys || !who || !request || rights_who(&question->asker, arena, who))
        return NULL;
    who->signer = question->signer;
    who->is_project = is_project;
    who->ctx = question->asker.identity;
    keys->arena = arena;
    rights_keys(keys, &question->asker);
    struct slice account = question->container ? s3_project_of(question->container) : who->project_id;
    policy_key_add(keys, SLICE("aws:ResourceAccount"), account);
    policy_key_add(keys, SLICE("s3:ResourceAccount"), account);
    question->add_keys(keys, question->ctx);
    for (size_t i = 0; meta && i < meta->n_tags; i++)
        policy_key_named(keys, "s3:ExistingObjectTag/", pb_slice(meta->tags[i]->name),
                         pb_slice(meta->tags[i]->value));
    if (bucket_tags)
        add_bucket_tags(keys, question->container);
    if (keys->full)
        return NULL;
    *request = (struct policy_request){.who = who,
                                       .action = question->action,
                                       .bucket = question->bucket,
                                       .object = question->key,
                                       .keys = keys->list,
                                       .key_count = keys->count};
    return request;
}

static bool looks_at_bucket(const struct s3_policy *policy)
{
    return s3_policy_looks_at(policy, "s3:BucketTag/") || s3_policy_looks_at(policy, "aws:ResourceTag/") ||
           s3_policy_looks_at(policy, "s3:ResourceTag/");
}

static bool is_restricted(const struct guard_question *question, const struct s3_policy *policy)
{
    const struct identity_context *who = question->asker.who;

    if (who && slice_equal(slice_str(who->project_id), s3_project_of(question->container)))
        return false;
    return guard_public_block(question->container->config).restrict_buckets && s3_policy_is_public(policy);
}

struct guard_answer guard_policy(const struct guard_question *question, struct arena *arena)
{
    const struct container *container = question->container;
    struct guard_answer answer = {.verdict = POLICY_DENY};
    const struct s3_policy *policy;

    if (!guard_has_policy(container))
        return (struct guard_answer){.verdict = POLICY_NONE};
    if (compiled_policy(question->asker.compiled, container_document(container, S3_DOC_POLICY),
                        container->name, &policy, NULL))
        return answer;
    answer.object_tags = s3_policy_looks_at(policy, "s3:ExistingObjectTag/");
    struct policy_request *request = guard_request(question, looks_at_bucket(policy), arena);
    if (!request)
        return answer;
    /* Only IAM's evaluation needs to know how directly the requester is named, which takes more statements. */
    request->ret_grant = by_policies(question->asker.who) ? &answer.grant : NULL;
    answer.verdict = s3_policy_judge(policy, request, arena);
    request->ret_grant = NULL;
    if (answer.verdict == POLICY_ALLOW && is_restricted(question, policy))
        answer.verdict = POLICY_NONE;
    return answer;
}

bool guard_object_is_closed(const struct container *container, const Rs__ObjectMeta *meta,
                            struct slice project)
{
    if (!meta->owner.len || slice_equal(pb_slice(meta->owner), project) ||
        guard_acls_disabled(container->config))
        return false;
    return !meta->acl ||
           !s3_acl_allows(meta->acl, project, ACL_READ, !guard_public_acls_count(container->config));
}
