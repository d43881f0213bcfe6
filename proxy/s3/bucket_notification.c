/* PutBucketNotificationConfiguration and GetBucketNotificationConfiguration. */
#include "proxy/s3/config.h"
#include "proxy/s3/notifier.h"
#include "proxy/s3/notify.h"

enum { NOTIFICATION_BYTES_MAX = 256 * 1024 };

int s3_get_bucket_notification(struct s3_call *c, struct container *container, void *arg)
{
    struct text xml = {.limit = S3_REPLY_MAX};
    const Rs__EventRules *rules = record_unpack(c->arena, &rs__event_rules__descriptor,
                                                container_document(container, EVENT_RULES_DOCUMENT));

    (void)arg;
    if (!rules)
        return -ENOMEM;
    notify_write(&xml, rules);
    return s3_reply_document(c, &xml);
}

/* A target that is reserved for other projects looks like none. */
static int check_targets(struct s3_call *c, const struct container *container, const Rs__EventRules *rules)
{
    for (size_t i = 0; i < rules->n_rules; i++) {
        const char *target = rules->rules[i]->target;
        if (!c->s3->notifier || !notifier_offers(c->s3->notifier, target, s3_project_of(container)))
            return s3_errorf(c, S3_INVALID_ARGUMENT,
                             "Unable to validate the destination: the operator has configured no webhook "
                             "named '%s' for this project.",
                             target);
    }
    return 0;
}

int s3_put_bucket_notification(struct s3_call *c, struct container *container, void *arg)
{
    struct config_body *body = arg;
    Rs__EventRules *rules;
    int rc = config_body(c, body, NOTIFICATION_BYTES_MAX);

    if (rc)
        return rc;
    rc = notify_parse(c->arena, body->bytes, &rules, &c->err);
    if (rc)
        return rc;
    rc = check_targets(c, container, rules);
    if (rc)
        return rc;
    struct slice packed = record_pack(c->arena, &rules->base);
    if (!packed.data)
        return -ENOMEM;
    rc = config_store_document(c, container, EVENT_RULES_DOCUMENT, packed);
    return rc ? rc : s3_reply_empty(c, 200);
}
