/* proxy/s3/encrypt.c - the headers of server-side encryption: by keys of the service (SSE-S3), by a key that comes with
 * each request (SSE-C), and by keys of the key management service (SSE-KMS, proxy/kms).
 *
 * AWS takes a customer's key only over TLS. That is left to whoever runs the service. */
#include "base/base64.h"
#include "base/mutant.h"
#include "proxy/s3/access.h"
#include "proxy/s3/object.h"

#include <openssl/evp.h>

#include "proxy/kms/objects.h"
#include "proxy/object/checksum.h"
#include "proxy/aws/xml.h"

#define SSE      "x-amz-server-side-encryption"
#define CUSTOMER "x-amz-server-side-encryption-customer-"
#define SOURCE   "x-amz-copy-source-server-side-encryption-customer-"

enum { KEY_MD5_BYTES = 16, HEADER_NAME_MAX = 80 };

/* --- The key management service. --- */

/* Its errors as S3 reports them. */
static int kms_failed(struct s3_call *c, int rc)
{
    static const struct { int kms, s3; } codes[] = {
        { KMS_ACCESS_DENIED, S3_ACCESS_DENIED }, { KMS_DISABLED, S3_KMS_DISABLED }, { KMS_INVALID_ARN, S3_KMS_NOT_FOUND },
        { KMS_INVALID_CIPHERTEXT, S3_INTERNAL_ERROR }, { KMS_INVALID_STATE, S3_KMS_INVALID_STATE },
        { KMS_NOT_FOUND, S3_KMS_NOT_FOUND },
    };
    const char *why = arena_str(c->arena, slice_str(c->err.text));

    if (rc <= 0)
        return rc;
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++)
        if (codes[i].kms == rc)
            return s3_errorf(c, codes[i].s3, "%s", why ? why : "");
    return s3_errorf(c, S3_INVALID_ARGUMENT, "%s", why ? why : "");
}

/* 'asker' has room for what the caller borrows. */
static struct kms_caller caller_of(const struct s3_call *c, struct asker *asker)
{
    *asker = s3_asker(c);
    return (struct kms_caller) { .rules = identity_policy(c->s3->identity), .who = c->who, .s3 = true, .asker = asker };
}

int s3_encryption_open(struct s3_call *c, const struct container *container, struct object *object, struct arena *arena)
{
    const Rs__Encryption *record = object->meta->encryption;
    struct asker          asker;
    struct kms_caller     caller = caller_of(c, &asker);

    if (!record || record->kind != ENCRYPTION_KMS)
        return 0;
    return kms_failed(c, kms_object_key(c->s3->kms, &caller, container, object->name, record, arena, &object->given_key, &c->err));
}

/* --- A customer's key. --- */

struct customer {
    bool             given;
    struct crypt_key key;
    uint8_t          md5[KEY_MD5_BYTES];
};

static struct slice customer_header(const struct s3_call *c, const char *prefix, const char *suffix)
{
    char name[HEADER_NAME_MAX];

    snprintf(name, sizeof name, "%s%s", prefix, suffix);
    return s3_header(c, name);
}

/* Nothing in the message repeats the key: messages are logged. */
static int bad_key(struct s3_call *c, const char *why)
{
    return s3_errorf(c, S3_INVALID_ARGUMENT, "%s", why);
}

/* In the arena; given or not. */
static int customer_read(struct s3_call *c, const char *prefix, struct customer **ret)
{
    struct slice     algorithm = customer_header(c, prefix, "algorithm"), key = customer_header(c, prefix, "key");
    struct slice     md5 = customer_header(c, prefix, "key-MD5");
    struct customer *customer = arena_new(c->arena, struct customer);
    uint8_t          sent[KEY_MD5_BYTES];
    size_t           size;

    if (!customer)
        return -ENOMEM;
    *ret = customer;
    if (!algorithm.data && !key.data && !md5.data)
        return 0;
    if (!algorithm.data)
        return bad_key(c, "A customer's key comes with the name of its algorithm.");
    if (!slice_equal(algorithm, SLICE("AES256")))
        return s3_errorf(c, S3_INVALID_ENCRYPTION_ALGORITHM, "The only algorithm for a customer's key is AES256.");
    if (!key.data)
        return bad_key(c, "The request names an algorithm, but has no key.");
    if (base64_decode(customer->key.bytes, sizeof customer->key.bytes, key, &size) || size != CRYPT_KEY_BYTES)
        return bad_key(c, "A key for AES256 is 32 bytes in base64.");
    if (!md5.data)
        return bad_key(c, "A customer's key comes with its MD5.");
    if (EVP_Digest(customer->key.bytes, CRYPT_KEY_BYTES, customer->md5, NULL, EVP_md5(), NULL) != 1)
        return -ENOMEM;
    if (base64_decode(sent, sizeof sent, md5, &size) || size != sizeof sent ||
        memcmp(sent, customer->md5, sizeof sent) != 0)
        return bad_key(c, "The key has another MD5 than the one that was sent with it.");
    customer->given = true;
    return 0;
}

static bool is_key_of(const struct customer *customer, const Rs__Encryption *record)
{
    return slice_equal(slice_of(customer->md5, sizeof customer->md5), s3_pb(record->key_md5));
}

/* --- Reading. --- */

static int check_object(struct s3_call *c, const char *prefix, struct object *object)
{
    const Rs__Encryption *record = object->meta->encryption;
    struct customer      *customer;
    int                   rc = customer_read(c, prefix, &customer);

    if (rc)
        return rc;
    if (!record || record->kind != ENCRYPTION_CUSTOMER)
        return customer->given ? s3_errorf(c, S3_INVALID_REQUEST, "The object is not encrypted by a customer's key.") : 0;
    if (!customer->given)
        return s3_errorf(c, S3_INVALID_REQUEST, "The object is encrypted by a customer's key, which the request must have.");
    if (!is_key_of(customer, record))
        return s3_errorf(c, S3_INVALID_REQUEST, "The object is encrypted by another key than the request has.");
    object->given_key = &customer->key;
    return 0;
}

int s3_encryption_check(struct s3_call *c, struct object *object)
{
    if (s3_header(c, SSE).data)
        return s3_bad_argument(c, SSE, s3_header(c, SSE), "A read does not choose the encryption.");
    return check_object(c, CUSTOMER, object);
}

int s3_encryption_source(struct s3_call *c, struct object *object)
{
    return check_object(c, SOURCE, object);
}

/* --- Writing. --- */

/* What a request asks for; kind ENCRYPTION_NONE: nothing. */
struct wanted {
    enum encryption_kind kind;
    struct customer     *customer;
    struct kms_wish      wish;
};

/* x-amz-server-side-encryption-context: base64 of a JSON object. */
static int kms_context(struct s3_call *c, struct slice *ret)
{
    struct slice text = s3_header(c, SSE "-context");
    uint8_t     *json = arena_alloc(c->arena, text.size + 1);
    size_t       size;

    if (!text.data)
        return 0;
    if (!json)
        return -ENOMEM;
    if (base64_decode(json, text.size, text, &size) || kms_context_parse(slice_of(json, size), c->arena, ret, &c->err))
        return s3_bad_argument(c, SSE "-context", text, "The encryption context is base64 of a JSON object of strings.");
    return 0;
}

/* Stays as it is when the request does not say. Clients write the word in any case. */
static int bucket_key(struct s3_call *c, bool *yes)
{
    struct slice text = s3_header(c, SSE "-bucket-key-enabled");

    return !text.data || xml_bool(text, yes) ? 0 : s3_bad_argument(c, SSE "-bucket-key-enabled", text, "This is neither true "
                                                                   "nor false.");
}

static int kms_headers(struct s3_call *c, struct kms_wish *ret)
{
    int rc = bucket_key(c, &ret->bucket_key);

    ret->project = c->who ? slice_str(c->who->project_id) : SLICE_NONE;
    ret->key = s3_header(c, SSE "-aws-kms-key-id");
    return rc ? rc : kms_context(c, &ret->context);
}

/* x-amz-server-side-encryption and what goes with it. */
static int service_read(struct s3_call *c, struct wanted *w)
{
    struct slice sse = s3_header(c, SSE), key_id = s3_header(c, SSE "-aws-kms-key-id"), context = s3_header(c, SSE "-context");
    bool         kms = slice_equal(sse, SLICE("aws:kms"));

    if (sse.data && w->customer->given)
        return s3_bad_argument(c, SSE, sse, "A customer's key excludes other methods of encryption.");
    if (slice_equal(sse, SLICE("aws:kms:dsse")))
        return s3_errorf(c, S3_NOT_IMPLEMENTED, "Encryption in two layers is not implemented.");
    if (sse.data && !kms && !slice_equal(sse, SLICE("AES256")))
        return s3_bad_argument(c, SSE, sse, "This method of encryption is not known.");
    if (key_id.data && !kms)
        return s3_bad_argument(c, SSE "-aws-kms-key-id", key_id, "The id of a KMS key goes with aws:kms only.");
    if (context.data && !kms)
        return s3_bad_argument(c, SSE "-context", context, "An encryption context goes with aws:kms only.");
    if (sse.data)
        w->kind = kms ? ENCRYPTION_KMS : ENCRYPTION_S3;
    return kms ? kms_headers(c, &w->wish) : 0;
}

static int wanted(struct s3_call *c, struct wanted *ret)
{
    int rc;

    memset(ret, 0, sizeof *ret);
    rc = customer_read(c, CUSTOMER, &ret->customer);
    if (rc == 0 && ret->customer->given)
        ret->kind = ENCRYPTION_CUSTOMER;
    return rc ? rc : service_read(c, ret);
}

int s3_encryption_valid(struct s3_call *c)
{
    struct wanted w;

    return wanted(c, &w);
}

/* What the bytes are to be encrypted by: as the request says, else as the bucket does. Kind ENCRYPTION_NONE: that is the
 * object service's business. */
WAITS static int choose(struct s3_call *c, const struct container *container, struct slice name, struct put_encryption *ret)
{
    struct asker      asker;
    struct kms_caller caller = caller_of(c, &asker);
    struct wanted     w;
    int               rc = wanted(c, &w);

    if (rc)
        return rc;
    if (w.kind == ENCRYPTION_NONE && container_encryption(container).kind == ENCRYPTION_KMS) {
        w.kind = ENCRYPTION_KMS;
        w.wish = kms_default_wish(container);
        rc = bucket_key(c, &w.wish.bucket_key);
    }
    if (rc)
        return rc;
    if (w.kind == ENCRYPTION_KMS)
        return kms_failed(c, kms_object_new_key(c->s3->kms, &caller, container, name, &w.wish, c->arena, ret, &c->err));
    *ret = (struct put_encryption) { .kind = w.kind, .given_key = w.customer->given ? &w.customer->key : NULL };
    return 0;
}

int s3_encryption_put(struct s3_call *c, const struct container *container, struct slice name, struct object_put *put)
{
    struct put_encryption encryption;
    int                   rc = choose(c, container, name, &encryption);

    return rc || encryption.kind == ENCRYPTION_NONE ? rc : object_put_encrypt(put, &encryption, &c->err);
}

int s3_encryption_upload(struct s3_call *c, const struct container *container, Rs__ObjectMeta *meta)
{
    struct put_encryption encryption;
    int                   rc = choose(c, container, c->key, &encryption);

    if (rc || encryption.kind == ENCRYPTION_NONE)
        return rc;
    return upload_encryption(c->os, &encryption, c->arena, &meta->encryption, &c->err);
}

/* --- Uploads. --- */

/* The request has the key that the upload was begun with, and no other; NULL when the upload has none. */
static int upload_key(struct s3_call *c, const Rs__ObjectMeta *meta, bool optional, struct customer **ret)
{
    const Rs__Encryption *record = meta->encryption;
    struct customer      *customer;
    bool                  needed = record && record->kind == ENCRYPTION_CUSTOMER;
    int                   rc = customer_read(c, CUSTOMER, &customer);

    *ret = NULL;
    if (rc)
        return rc;
    if (customer->given && !needed)
        return s3_errorf(c, S3_INVALID_REQUEST, "The upload was not begun with a customer's key.");
    if (!customer->given)
        return needed && !optional ? s3_errorf(c, S3_INVALID_REQUEST, "The upload was begun with a customer's key, "
                                               "which the request must have.") : 0;
    if (!is_key_of(customer, record))
        return s3_errorf(c, S3_INVALID_REQUEST, "The upload was begun with another key than the request has.");
    *ret = customer;
    return 0;
}

static int refuse_plain_upload(struct s3_call *c, const struct container *container, const Rs__ObjectMeta *meta)
{
    if (meta->encryption || container_encryption(container).kind == ENCRYPTION_NONE || named_mutant("upload-outlives-default"))
        return 0;
    return s3_errorf(c, S3_INVALID_REQUEST, "The upload began before the bucket got default encryption. Abort it, and upload again.");
}

int s3_encryption_part(struct s3_call *c, const struct container *container, const Rs__ObjectMeta *meta,
                       struct object_put *put)
{
    const Rs__Encryption *record = meta->encryption;
    struct asker          asker;
    struct kms_caller     caller = caller_of(c, &asker);
    struct customer      *customer;
    struct put_encryption encryption = { .kind = record ? (enum encryption_kind)record->kind : ENCRYPTION_NONE };
    int                   rc = upload_key(c, meta, false, &customer) ?: refuse_plain_upload(c, container, meta);

    if (rc == 0 && encryption.kind == ENCRYPTION_KMS)
        rc = kms_failed(c, kms_object_key(c->s3->kms, &caller, container, c->key, record, c->arena, &encryption.given_key,
                                          &c->err));
    if (rc == 0 && customer)
        encryption.given_key = &customer->key;
    return rc || !encryption.given_key ? rc : object_put_encrypt(put, &encryption, &c->err);
}

int s3_encryption_complete(struct s3_call *c, const struct container *container, const Rs__ObjectMeta *meta)
{
    struct customer *customer;

    /* The bytes are there; the key is only needed, as with AWS, when checksums of the parts are compared. */
    return upload_key(c, meta, meta->checksum_kind == CHECKSUM_NONE, &customer) ?: refuse_plain_upload(c, container, meta);
}

int s3_encryption_list(struct s3_call *c, const Rs__ObjectMeta *meta)
{
    struct customer *customer;

    return upload_key(c, meta, true, &customer);
}

/* --- Answers. --- */

static void reply_kms(struct s3_call *c, const Rs__Encryption *record)
{
    struct slice context = s3_header(c, SSE "-context");

    http_reply_header(c->rq, SSE, SLICE("aws:kms"));
    http_reply_header(c->rq, SSE "-aws-kms-key-id", kms_arn_of_blob(c->s3->kms, s3_pb(record->kms_blob), c->arena));
    if (record->bucket_key)
        http_reply_header(c->rq, SSE "-bucket-key-enabled", SLICE("true"));
    if (context.data)   /* Only who writes gives one. */
        http_reply_header(c->rq, SSE "-context", context);
}

void s3_reply_encryption(struct s3_call *c, const Rs__ObjectMeta *meta)
{
    const Rs__Encryption *record = meta->encryption;
    char                  text[32];

    if (record && record->kind == ENCRYPTION_S3)
        http_reply_header(c->rq, SSE, SLICE("AES256"));
    if (record && record->kind == ENCRYPTION_KMS)
        reply_kms(c, record);
    if (!record || record->kind != ENCRYPTION_CUSTOMER || record->key_md5.len != KEY_MD5_BYTES)
        return;
    http_reply_header(c->rq, CUSTOMER "algorithm", SLICE("AES256"));
    http_reply_header(c->rq, CUSTOMER "key-MD5",
                      slice_of(text, base64_encode(text, record->key_md5.data, record->key_md5.len)));
}
