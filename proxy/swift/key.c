/* proxy/swift/key.c - objects under keys of the key management service: this dialect cannot ask for them, but a bucket's default
 * binds it, too. */
#include "proxy/kms/objects.h"
#include "proxy/swift/call.h"

/* A copy in the arena, as the original may go with the next wait. Tokens are Keystone's, never IAM's. */
static struct kms_caller requester(struct call *c, struct arena *arena)
{
    bool                           present;
    const struct identity_context *who = identity_of_request(c->swift->identity, c->rq, &present);
    struct identity_context       *copy = who ? arena_new(arena, struct identity_context) : NULL;

    if (copy)
        *copy = *who;
    return (struct kms_caller) { .rules = identity_policy(c->swift->identity), .who = copy, .s3 = true };
}

static int failed(struct call *c, int rc)
{
    if (rc <= 0)
        return rc;
    if (rc == KMS_ACCESS_DENIED)
        return 403;
    c->why = arena_str(c->arena, slice_str(c->err.text));
    return 422;
}

int key_open(struct call *c, const struct container *container, struct object *object, struct arena *arena)
{
    const Rs__Encryption *record = object->meta->encryption;
    struct kms_caller     caller;

    if (!record || record->kind != ENCRYPTION_KMS)
        return 0;
    caller = requester(c, arena);
    return failed(c, kms_object_key(c->swift->kms, &caller, container, object->name, record, arena,
                                    &object->given_key, &c->err));
}

int key_put(struct call *c, const struct container *container, struct slice name, const Rs__Encryption *like, bool exact,
            struct object_put *put)
{
    struct kms_wish       wish = kms_default_wish(container);
    struct put_encryption encryption;
    struct kms_caller     caller;
    int                   rc;

    if (container_encryption(container).kind != ENCRYPTION_KMS || (exact && like && like->kind == ENCRYPTION_KMS)) {
        if (!like)
            return 0;
        if (like->kind != ENCRYPTION_KMS)
            return object_put_encrypt(put, &(struct put_encryption) { .kind = ENCRYPTION_S3 }, &c->err);
        wish.key = kms_arn_of_blob(c->swift->kms, pb_slice(like->kms_blob), c->arena);
    }
    caller = requester(c, c->arena);
    rc = failed(c, kms_object_new_key(c->swift->kms, &caller, container, name, &wish, c->arena, &encryption,
                                      &c->err));
    return rc ? rc : object_put_encrypt(put, &encryption, &c->err);
}
