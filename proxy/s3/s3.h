/* proxy/s3/s3.h - the S3 dialect (Amazon S3 REST API, 2006-03-01) over the object service.
 *
 * It shares its port with the Swift dialect: s3_claims() says whose a request is. A bucket is a container of the
 * account "AUTH_<project id>"; owners are projects, access keys are Keystone's EC2 credentials.
 * docs/api/s3.md says what is there. */
#ifndef PROXY_S3_S3_H
#define PROXY_S3_S3_H

#include "identity/identity.h"
#include "proxy/object/object.h"

enum {
    S3_HOSTS_MAX = 8,
    S3_HOST_BYTES_MAX = 253   /* RFC 1035, section 2.3.4, without the last dot. */
};

struct kms;
struct notifier;
struct replicator;
struct s3_logs;

struct s3 {
    struct object_service *objects;
    struct identity       *identity;
    struct kms            *kms;
    const char            *region;                 /* Signed for, and GetBucketLocation's; "us-east-1" is accepted beside it. */
    bool                   any_region;             /* So is every other. */
    /* "BUCKET.<host>" names a bucket (virtual-host style), for each of these; NULL ends them. "localhost" always does.
     * Each is s3_host_valid(). */
    const char            *hosts[S3_HOSTS_MAX + 1];
    /* "*.NAME": each "BUCKET.NAME" is a bucket's website. "NAME": the website of the bucket of that name. NULL ends them. */
    const char            *website_hosts[S3_HOSTS_MAX + 1];
    struct compiled       *compiled;               /* compiled.h; s3_ready() makes it. */
    struct s3_logs        *logs;                   /* log_work.h; borrowed. NULL: no bucket can be logged. */
    struct notifier       *notifier;               /* notifier.h; borrowed. NULL: there are no targets. */
    struct replicator     *replicator;             /* proxy/replication; borrowed. NULL: nothing can be replicated. */
    /* Before an object is replaced or deleted: keeps the copy that Swift's legacy versioning asks for. As swift_archive(). */
    WAITS int            (*archive)(void *ctx, struct http_request *rq, const struct container *container, struct slice name,
                                    const struct object_condition *condition, bool deletes, struct error *err);
    void                  *archive_ctx;
};

/* AWS credentials, a bucket in front of one of our host names, or a path that is not one of the Swift dialect's. */
bool s3_claims(const struct s3 *s3, const struct http_request *rq);
bool s3_host_valid(struct slice name);   /* A DNS name that may be one of 'hosts'. Pure. */
/* The bucket that a Host header names, empty when it names none: what stands in front of one of our names, or of ".s3."
 * anywhere. True when the host is one of our names or below it. An address has no bucket. Borrows. Pure (host.c). */
bool s3_host_bucket(const struct s3 *s3, struct slice host, struct slice *ret_bucket);
/* True when the host is a website's, which serves no API. '*ret_bucket' is in the case that was sent. Borrows. Pure. */
bool s3_website_bucket(const struct s3 *s3, struct slice host, struct slice *ret_bucket);
bool s3_website_host_covers(const char *pattern, struct slice name, struct slice *ret_bucket);   /* For one of them. */
WAITS void s3_handle(void *ctx /* struct s3 */, struct http_request *rq);
int  s3_ready(struct s3 *s3);   /* Before the first request, for whoever handles it. -ENOMEM. */
void s3_done(struct s3 *s3);   /* Frees what requests left in it. */

#endif
