/* PutBucketReplication, GetBucketReplication and DeleteBucketReplication. */
#include "proxy/aws/xml.h"
#include "proxy/replication/replicator.h"
#include "proxy/s3/config.h"
#include "proxy/s3/replication.h"
#include "proxy/backup/target/target.h"

#define SHOWN_DOCUMENT SLICE("replication-xml")

enum { REPLICATION_BYTES_MAX = 256 * 1024, ANSWER_BYTES_MAX = 16 * 1024 };

int s3_get_bucket_replication(struct s3_call *c, struct container *container, void *arg)
{
    struct text xml = {.limit = S3_REPLY_MAX};
    struct container *fresh;

    (void)arg;
    int rc =
        container_open(c->os, container->account, container->name, true, s3_deadline(c), &fresh, &c->err);
    if (rc)
        return rc;
    bool stale = ballot_compare(fresh->shard.config, container->shard.config) != 0;
    container_unref(fresh);
    if (stale)
        return -E_STALE;
    if (container_document(container, SHOWN_DOCUMENT).size == 0)
        return s3_error(c, S3_NO_REPLICATION_CONFIGURATION);
    text_add(&xml, container_document(container, SHOWN_DOCUMENT));
    return s3_reply_document(c, &xml);
}

WAITS static int store(struct s3_call *c, struct container *container, struct slice packed,
                       struct slice shown)
{
    const struct meta_change documents[] = {{REPLICATION_DOCUMENT, packed}, {SHOWN_DOCUMENT, shown}};

    return config_store(c, container, &(struct config_changes){.documents = documents, .document_count = 2});
}

int s3_delete_bucket_replication(struct s3_call *c, struct container *container, void *arg)
{
    (void)arg;
    int rc = store(c, container, SLICE_NONE, SLICE_NONE);
    return rc ? rc : s3_reply_empty(c, 204);
}

/* --- What a new configuration needs --- */

static int refuse_because(struct s3_call *c, int code, const struct error *why)
{
    return s3_errorf(c, code, "Unable to validate the destination: %.200s", why->text);
}

static int check_target(struct s3_call *c, const char *project, const char *name)
{
    struct targets *targets = replicator_targets(c->s3->replicator);
    struct error why;

    if (target_authorize(targets, name, project, &why) != 0)
        return refuse_because(c, S3_INVALID_ARGUMENT, &why);
    if (target_find(targets, name)->realm[0])
        return s3_errorf(c, S3_INVALID_ARGUMENT, "The target %s takes container sync, not S3 requests.",
                         name);
    return 0;
}

/* Replication reads on behalf of whoever sets it up. */
static int check_requester(struct s3_call *c, const struct container *container, const char *project,
                           const Rs__ReplicationRule *rule)
{
    const char *keys = arena_printf(c->arena, "%.*s*", SLICE_ARG(pb_slice(rule->prefix)));
    struct s3_need need = {
        .action = S3_DO_GET_OBJECT_VERSION_FOR_REPLICATION, .bucket = c->bucket, .key = slice_str(keys)};

    if (!keys)
        return -ENOMEM;
    if (!c->who || strcmp(c->who->project_id, project) != 0 || !s3_may(c, container, &need, NULL))
        return s3_errorf(c, S3_ACCESS_DENIED,
                         "Replication needs s3:GetObjectVersionForReplication, in the bucket's own project.");
    if (rule->kms_key[0] &&
        (c->who->principal != IDENTITY_KEYSTONE || !identity_may(c->s3->identity, c->who, "kms:read")))
        return s3_errorf(c, S3_ACCESS_DENIED,
                         "Only a member of the project may select SseKmsEncryptedObjects.");
    return 0;
}

/* Does the element of the destination's subresource say "Enabled"? */
WAITS static int ask_enabled(struct s3_call *c, struct target_client *client, const Rs__ReplicationRule *rule,
                             const char *subresource, const char *element, bool *ret_enabled)
{
    const struct http_query query = {slice_str(subresource), SLICE("")};
    const struct target_header owner = {"x-amz-expected-bucket-owner", rule->account};
    const struct target_call call = {.method = "GET",
                                     .bucket = rule->bucket,
                                     .query = &query,
                                     .query_count = 1,
                                     .headers = &owner,
                                     .header_count = rule->account[0] != 0,
                                     .body_max = ANSWER_BYTES_MAX,
                                     .deadline = s3_deadline(c)};
    struct target_answer answer = {.code = ""};
    struct xml_node *root;
    struct error why;
    int rc = target_call(client, &call, c->arena, &answer, &why);

    *ret_enabled = rc == 0 && xml_parse(c->arena, answer.body, NULL, &root, NULL) == 0 &&
                   slice_is(xml_word(root, element), "Enabled");
    if (rc == 0 || (rc == -ENOENT && strcmp(answer.code, "ObjectLockConfigurationNotFoundError") == 0))
        return 0;
    if (rc == -ECANCELED || rc == -ENOMEM)
        return rc;
    return refuse_because(c, S3_INVALID_REQUEST, &why);
}

static int refuse_claim(struct s3_call *c, int rc, const struct error *why)
{
    if (rc == -E_FORBIDDEN || rc == -E_LIMIT || rc == -ENOENT)
        return refuse_because(c, rc == -E_FORBIDDEN ? S3_ACCESS_DENIED : S3_INVALID_REQUEST, why);
    return rc;
}

/* Destinations that the project does not have yet. They are claimed only when nothing else can refuse the rules. */
struct claims {
    const char *project;
    const Rs__ReplicationRule *rules[REPLICATION_DESTINATIONS_MAX];
    uint32_t count, made;
};

WAITS static int check_destination(struct s3_call *c, const struct container *container,
                                   struct claims *claims, const Rs__ReplicationRule *rule)
{
    struct targets *targets = replicator_targets(c->s3->replicator);
    struct target_client *client = NULL;
    bool versioned = false, locked = true;
    struct error why;
    int rc = target_may_claim(targets, rule->target, claims->project, rule->bucket, &why);

    if (rc == -E_FORBIDDEN && replication_release_claims(c->s3->replicator) == 0)
        rc = target_may_claim(targets, rule->target, claims->project, rule->bucket, &why);
    if (rc && rc != -EALREADY)
        return refuse_claim(c, rc, &why);
    if (rc == 0)
        claims->rules[claims->count++] = rule;
    rc = target_client_open(targets, c->rq->env, rule->target, &client, &c->err);
    if (rc == 0)
        rc = ask_enabled(c, client, rule, "versioning", "Status", &versioned);
    if (rc == 0 && container->config->lock)
        rc = ask_enabled(c, client, rule, "object-lock", "ObjectLockEnabled", &locked);
    target_client_free(client);
    if (rc == 0 && !versioned)
        return s3_errorf(c, S3_INVALID_REQUEST, "Destination bucket %s must have versioning enabled.",
                         rule->bucket);
    if (rc == 0 && !locked)
        return s3_errorf(c, S3_INVALID_REQUEST, "Destination bucket %s must have Object Lock enabled.",
                         rule->bucket);
    return rc;
}

static bool is_in_use(const Rs__ReplicationRules *old, const Rs__ReplicationRule *rule)
{
    for (size_t i = 0; i < old->n_rules; i++)
        if (old->rules[i]->enabled && strcmp(old->rules[i]->target, rule->target) == 0 &&
            strcmp(old->rules[i]->bucket, rule->bucket) == 0 &&
            strcmp(old->rules[i]->account, rule->account) == 0)
            return true;
    return false;
}

WAITS static int check_rules(struct s3_call *c, const struct container *container,
                             const Rs__ReplicationRules *rules, const char *role_target,
                             struct claims *claims)
{
    const Rs__ReplicationRule *destinations[REPLICATION_DESTINATIONS_MAX];
    const Rs__ReplicationRules *old = replication_rules(container, c->arena);
    const char *project = replication_project(container->account, c->arena);

    if (!old || !project)
        return -ENOMEM;
    claims->project = project;
    if (container->config->versioning != VERSIONING_ENABLED)
        return s3_errorf(c, S3_INVALID_REQUEST,
                         "Versioning must be 'Enabled' on the bucket to apply a replication configuration.");
    int rc = role_target[0] ? check_target(c, project, role_target) : 0;
    for (size_t i = 0; rc == 0 && i < rules->n_rules; i++) {
        rc = check_requester(c, container, project, rules->rules[i]);
        if (rc == 0)
            rc = check_target(c, project, rules->rules[i]->target);
    }
    /* Rules can be changed while a destination that they have already is down. */
    for (uint32_t i = replication_destinations(rules, NULL, destinations); rc == 0 && i--;)
        if (!is_in_use(old, destinations[i]))
            rc = check_destination(c, container, claims, destinations[i]);
    return rc;
}

WAITS static int make_claims(struct s3_call *c, struct claims *claims)
{
    for (; claims->made < claims->count; claims->made++) {
        const Rs__ReplicationRule *rule = claims->rules[claims->made];
        struct error why;
        int rc = target_claim_bucket(replicator_targets(c->s3->replicator), rule->target, claims->project,
                                     rule->bucket, &why);
        if (rc)
            return refuse_claim(c, rc, &why);
    }
    return 0;
}

/* Unless the rules may be stored after all, by this request or by another. */
WAITS static void undo_claims(struct s3_call *c, const struct container *container,
                              const struct claims *claims, int rc)
{
    struct container *fresh;

    if (claims->made == 0 || (rc < 0 && rc != -E_STALE && error_http(rc) >= 500) ||
        container_open(c->os, container->account, container->name, true, s3_deadline(c), &fresh, NULL) != 0)
        return;
    const Rs__ReplicationRules *stored = replication_rules(fresh, c->arena);
    container_unref(fresh);
    for (uint32_t i = 0; stored && i < claims->made; i++)
        if (!is_in_use(stored, claims->rules[i]))
            (void)target_release_bucket(replicator_targets(c->s3->replicator), claims->rules[i]->target,
                                        claims->project, claims->rules[i]->bucket);
}

/* The targets that are to get existing objects. */
static uint32_t targets_to_fill(const Rs__ReplicationRules *rules,
                                const char *names[REPLICATION_DESTINATIONS_MAX])
{
    uint32_t count = 0;

    for (size_t i = 0; i < rules->n_rules; i++) {
        Rs__ReplicationRule *rule = rules->rules[i];
        if (rule->enabled && rule->existing && !texts_have((char *const *)names, count, rule->target))
            names[count++] = rule->target;
    }
    return count;
}

WAITS static int store_rules(struct s3_call *c, struct container *container, Rs__ReplicationRules *rules,
                             struct slice shown)
{
    const char *targets[REPLICATION_DESTINATIONS_MAX];
    struct event_key walks[REPLICATION_DESTINATIONS_MAX];
    uint32_t count = targets_to_fill(rules, targets);
    int rc = 0;

    for (uint32_t i = 0; rc == 0 && i < count; i++)
        rc = replication_walk_begin(c->os, container->account, container->name, targets[i], s3_deadline(c),
                                    &walks[i], &c->err);
    if (rc)
        return rc;
    rules->since_us = (uint64_t)(env_wall(c->rq->env) / NS_PER_US);
    struct slice packed = record_pack(c->arena, &rules->base);
    rc = packed.data ? store(c, container, packed, shown) : -ENOMEM;
    for (uint32_t i = 0; rc == 0 && i < count; i++)
        replication_walk_start(c->os, container->account, container->name, targets[i], &walks[i],
                               s3_deadline(c));
    return rc;
}

int s3_put_bucket_replication(struct s3_call *c, struct container *container, void *arg)
{
    struct config_body *body = arg;
    struct text shown = {.limit = DOCUMENT_BYTES_MAX};
    Rs__ReplicationRules *rules = NULL;
    const char *role_target = "";
    struct claims claims = {0};
    struct shard_stats stats;
    /* Fails with -E_STALE if versioning was enabled through another proxy. */
    int rc = container_stats(c->os, container, s3_deadline(c), &stats, &c->err);

    if (rc == 0)
        rc = config_body(c, body, REPLICATION_BYTES_MAX);
    if (rc == 0)
        rc = replication_parse(c->arena, body->bytes, &rules, &role_target, &shown, &c->err);
    if (rc == 0)
        rc = check_rules(c, container, rules, role_target, &claims);
    if (rc == 0)
        rc = make_claims(c, &claims);
    if (rc == 0)
        rc = store_rules(c, container, rules, text_slice(&shown));
    if (rc)
        undo_claims(c, container, &claims, rc);
    text_done(&shown);
    return rc ? rc : s3_reply_empty(c, 200);
}
