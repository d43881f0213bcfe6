/* proxy/s3/bucket_logging.c - the calls for server access logs: GetBucketLogging, PutBucketLogging, and PostBucketLogging
 * of Ceph's gateway, which writes what is there at once. */
#include "proxy/s3/config.h"
#include "proxy/s3/log_call.h"
#include "proxy/aws/xml.h"

enum { LOGGING_DOCUMENT_MAX = 64 * 1024 };

static int not_built(struct s3_call *c)
{
    return s3_errorf(c, S3_NOT_IMPLEMENTED, "This process keeps no access logs.");
}

/* --- Reading. --- */

WAITS static int get_in(struct s3_call *c, struct container *container, void *arg)
{
    const Rs__LogSettings *settings = s3_log_settings(c->arena, container);
    struct text            xml = { .limit = S3_REPLY_MAX };
    int                    rc = 0;

    (void)arg;
    logging_write(&xml, settings, logs_roll_s(c->s3->logs));
    if (xml.failed)
        rc = -ENOMEM;
    if (rc == 0) {
        s3_begin(c, 200);
        if (settings)
            s3_header_date(c, "Last-Modified", settings->modified_us);
        http_reply_body(c->rq, "application/xml", text_slice(&xml));
    }
    text_done(&xml);
    return rc;
}

int s3_get_bucket_logging(struct s3_call *c)
{
    return c->s3->logs ? s3_with_bucket(c, get_in, NULL) : not_built(c);
}

/* --- Writing. --- */

static int bad_target(struct s3_call *c, const Rs__LogSettings *settings, const char *why)
{
    s3_extra(c, "TargetBucket", s3_pb(settings->named));
    return s3_errorf(c, S3_INVALID_TARGET_BUCKET_FOR_LOGGING, "%s", why);
}

static int check_target(struct s3_call *c, const struct container *container, const struct container *target,
                        Rs__LogSettings *settings)
{
    struct log_source source = s3_log_source(container);
    struct acl_person owner = s3_person(c, s3_project_of(target));
    uint64_t          now = (uint64_t)(env_wall(c->rq->env) / NS_PER_US);
    struct slice      account = arena_dup(c->arena, target->account), name = arena_dup(c->arena, target->name), key;

    settings->account = pb_data(account);
    settings->bucket = pb_data(name);
    settings->modified_us = now;
    key = logging_key(c->arena, settings, &source, slice_str(c->s3->region), now, now, 0);
    if (!account.data || !name.data || !key.data)
        return -ENOMEM;
    if (key.size > OBJECT_NAME_MAX)
        return s3_bad_argument(c, "TargetPrefix", s3_pb(settings->prefix), "The keys of log objects would be too long.");
    if (container_encryption(target).kind == ENCRYPTION_KMS)
        return bad_target(c, settings, "The target bucket for logging must not be encrypted by a KMS key by default.");
    if (!logging_allowed(target, &source, s3_pb(settings->prefix), key, now))
        return s3_errorf(c, S3_ACCESS_DENIED, "The target bucket must allow s3:PutObject for this prefix to the service "
                         "principal logging.s3.amazonaws.com, or WRITE and READ_ACP to the log-delivery group.");
    if (!settings->grants)
        return 0;
    if (s3_bucket_ownership(target) == OWNERSHIP_BUCKET_OWNER_ENFORCED)
        return s3_errorf(c, S3_ACCESS_CONTROL_LIST_NOT_SUPPORTED,
                         "Target grants not allowed for bucket owner enforced buckets");
    if (guard_public_block(target->config).block_acls && s3_acl_is_public(settings->grants))
        return s3_errorf(c, S3_ACCESS_DENIED, "The target bucket blocks public ACLs.");
    settings->grants->owner = pb_data(arena_dup(c->arena, owner.id));
    settings->grants->owner_name = pb_data(arena_dup(c->arena, owner.name));
    return 0;
}

WAITS static int find_target(struct s3_call *c, const struct container *container, Rs__LogSettings *settings)
{
    struct container *target;
    int               rc = s3_bucket_find(c, s3_pb(settings->named), true, &target);

    if (rc == S3_NO_SUCH_BUCKET)
        return bad_target(c, settings, "The target bucket for logging does not exist");
    if (rc)
        return rc;
    rc = check_target(c, container, target, settings);
    container_unref(target);
    return rc;
}

WAITS static int store(struct s3_call *c, struct container *container, const Rs__LogSettings *settings)
{
    struct slice packed = settings ? record_pack(c->arena, &settings->base) : SLICE("");

    return packed.data ? config_store_document(c, container, S3_DOC_LOGGING, packed) : -ENOMEM;
}

WAITS static int reply_flushed(struct s3_call *c, const char *root, struct slice key)
{
    struct text xml = { .limit = S3_REPLY_MAX };

    xml_begin(&xml, root);
    xml_leaf(&xml, "FlushedLoggingObject", key);
    xml_close(&xml, root);
    return s3_reply_document(c, &xml);
}

/* What was gathered until now is written; what fails is tried again in the background. */
WAITS static int put_in(struct s3_call *c, struct container *container, void *arg)
{
    struct config_body    *body = arg;
    const Rs__LogSettings *old = s3_log_settings(c->arena, container);
    struct log_source      source = s3_log_source(container);
    struct acl_names       names = s3_acl_names(c);
    Rs__LogSettings       *settings = NULL;
    struct slice           key = SLICE_NONE;
    int                    rc;

    if (!c->owner)
        return s3_errorf(c, S3_ACCESS_DENIED, "Only the owner of a bucket may say where it is logged.");
    rc = config_body(c, body, LOGGING_DOCUMENT_MAX);
    if (rc == 0)
        rc = logging_parse(c->arena, body->bytes, &names, &settings, &c->err);
    if (rc == 0 && settings)
        rc = find_target(c, container, settings);
    if (rc)
        return rc;
    if (!logging_same(old, settings)) {
        rc = store(c, container, settings);
        if (rc)
            return rc;
        if (old)
            (void)logs_change(c->s3->logs, old, settings, &source, settings && old->extended, s3_deadline(c), c->arena, &key,
                              &c->err);
    }
    if ((old && old->extended) || (settings && settings->extended))
        return reply_flushed(c, "PutBucketLoggingOutput", key);
    return s3_reply_empty(c, 200);
}

int s3_put_bucket_logging(struct s3_call *c)
{
    struct config_body body = { .read = false };

    return c->s3->logs ? s3_with_bucket(c, put_in, &body) : not_built(c);
}

/* --- Writing the log at once. --- */

WAITS static int post_in(struct s3_call *c, struct container *container, void *arg)
{
    const Rs__LogSettings *settings = s3_log_settings(c->arena, container);
    struct log_source      source = s3_log_source(container);
    struct slice           key;
    int                    rc;

    (void)arg;
    if (!c->owner)
        return s3_errorf(c, S3_ACCESS_DENIED, "Only the owner of a bucket may have its log written.");
    if (!settings)
        return s3_errorf(c, S3_INVALID_REQUEST, "The bucket is not logged.");
    rc = logs_flush(c->s3->logs, settings, &source, true, s3_deadline(c), c->arena, &key, &c->err);
    if (rc == -ENOENT)
        return bad_target(c, settings, "The target bucket for logging does not exist");
    if (rc == -E_FORBIDDEN)
        return s3_errorf(c, S3_ACCESS_DENIED, "The target bucket does not let these logs in any more.");
    return rc ? rc : reply_flushed(c, "PostBucketLoggingOutput", key);
}

int s3_post_bucket_logging(struct s3_call *c)
{
    return c->s3->logs ? s3_with_bucket(c, post_in, NULL) : not_built(c);
}
