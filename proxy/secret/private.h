/* What the files of the key manager share. Its records are below "barbican/" (proto/secret.proto). */
#ifndef PROXY_SECRET_PRIVATE_H
#define PROXY_SECRET_PRIVATE_H

#include "proto/secret.pb-c.h"
#include "proxy/secret/barbican.h"

enum { SECRET = REST_KINDS, CONTAINER, BARBICAN_KINDS };
enum { SECRET_BYTES_MAX = 64 * 1024, SECRETS_MAX = 10000 /* Of a project; and as many containers. */ };

#define SECRET_OF(record) MIRROR_MESSAGE(record, Rs__Secret)
#define CONTAINER_OF(record) MIRROR_MESSAGE(record, Rs__SecretContainer)

struct barbican {
    struct rest rest;
    struct kms *kms;
};

/* --- service.c --- */
const char *barbican_ref(struct rest_call *call, const char *collection, const char *id);
/* Of the caller's project and not expired; an admin has no access to the secrets of others. NULL: none. */
const struct mirror_record *barbican_get(const struct barbican *barbican, const struct rest_call *call,
                                         int kind, const char *id);
const struct mirror_record *barbican_find(struct rest_call *call,
                                          int kind); /* By the path; fails with 404. */
struct barbican_list {
    int kind;
    const char *collection;
    const struct rest_field *filters; /* Texts and numbers. */
    uint32_t filter_count;
    json_t *(*show)(struct rest_call *call, const struct mirror_record *record);
};
int barbican_list(struct rest_call *call, const struct barbican_list *list);

/* --- secret.c --- */
extern const struct rest_routes secret_routes;
/* Decrypts into the call's arena, with a NUL behind it. Returns 0 or the status of the failure. */
WAITS int secret_payload(struct barbican *barbican, struct rest_call *call,
                         const struct mirror_record *record, struct slice *ret_plain);

/* --- container.c --- */
extern const struct rest_routes container_routes;

#endif
