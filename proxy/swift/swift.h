/* proxy/swift/swift.h - the Swift dialect (OpenStack Object Storage API v1) over the object service.
 *
 * swift_handle() is the handler of the object port: /v1/..., /auth/v1.0, /info,
 * /healthcheck. docs/api/swift.md says what is there. */
#ifndef PROXY_SWIFT_SWIFT_H
#define PROXY_SWIFT_SWIFT_H

#include "identity/identity.h"
#include "proxy/object/object.h"

struct compiled;
struct kms;
struct replicator;

enum { ETAG_CACHE_SLOTS = 1024 };
/* An account's setting for quoted ETags, so that reading an object need not read its account. */
struct etag_slot {
    char    account[ACCOUNT_NAME_MAX + 1];
    bool    quoted;
    int64_t until;
};

struct swift {
    struct object_service *objects;
    struct identity       *identity;
    struct kms            *kms;
    struct compiled       *compiled;  /* The policy cache of this loop; borrowed. */
    const char *const     *domains;   /* For domain remap; borrowed. */
    uint32_t               domain_count;
    struct etag_slot      *etag_cache;   /* ETAG_CACHE_SLOTS of them, zeroed. */
    struct replicator     *replicator;   /* For container sync; borrowed. NULL: there is none. */
};

/* Does the request's host name stand for an account or a container (remap.c)? */
bool swift_claims_host(const struct swift *swift, const struct http_request *rq);

/* For another dialect's authorised request, before it replaces or deletes an object: keeps the object in the container's archive,
 * if it has one (archive.h). A positive result is a refusal, with its reason in '*err'. -E_STALE: open the container again.
 * -E_CONDITION: the request's condition fails, and the archive stays as it is. */
WAITS int swift_archive(void *ctx /* struct swift */, struct http_request *rq, const struct container *container, struct slice name,
                        const struct object_condition *condition, bool deletes, struct error *err);

WAITS void swift_handle(void *ctx /* struct swift */, struct http_request *rq);

#endif
