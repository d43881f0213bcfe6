/* proxy/aws/aws.h - signed calls of AWS services other than S3: POST / of the object port.
 *
 * A request belongs to the service whose protocol it speaks: by X-Amz-Target (JSON 1.1) or by the form's Version (query
 * protocol). Its signature must have been made for that service, so one for S3 opens no other, nor the reverse. */
#ifndef PROXY_AWS_AWS_H
#define PROXY_AWS_AWS_H

#include "identity/identity.h"

struct aws_service;
struct compiled;
struct kms;
struct object_service;
struct web_keys;

struct aws {
    const struct aws_service *const *services;   /* NULL ends them. */
    const char      *region;   /* That requests must be signed for; NULL: any. */
    struct compiled *compiled;   /* The policy cache; borrowed. */
    struct identity *identity;
    struct kms      *kms;
    struct object_service *objects;
    const char      *oidc_sources;   /* For web_keys_new(). */
    struct web_keys *web_keys;   /* web_keys.h; made when it is needed, freed by the owner of this struct. */
};

/* POST / with a target or a form. The caller checks that the host name has no bucket in it. */
bool aws_claims(const struct http_request *rq);
WAITS void aws_handle(void *ctx /* struct aws */, struct http_request *rq);

#endif
