/* proxy/backup/target/client.h - requests to a target, with signing, retries, the bandwidth limit and the address guard.
 *
 * A client is one kept-alive connection. It belongs to the loop that opened it, which may be any, and serves one
 * task at a time: open one for each worker. It follows changes of its target. Kernel only, not the simulator. */
#ifndef PROXY_BACKUP_TARGET_CLIENT_H
#define PROXY_BACKUP_TARGET_CLIENT_H

#include "base/http/http.h"
#include "proxy/backup/target/target.h"

enum {
    TARGET_ATTEMPTS = 3, /* Of one call, as in AWS's standard retry mode. Longer outages are the caller's. */
    TARGET_HEADERS_MAX = 256,
    TARGET_BODY_DEFAULT = 4 * 1024 * 1024,
    TARGET_RETRY_AFTER_MAX_S = 5 * 60,
    TARGET_STALL_S = 60 /* An attempt ends when nothing has moved for so long. */
};

struct target_client;

/* Connects at the first call. -ENOENT: there is no such target. */
WAITS int target_client_open(struct targets *targets, struct env *env, const char *name,
                             struct target_client **ret_client, struct error *err);
/* For a target that is in no registry. Copies 'settings'. */
int target_client_of(struct env *env, const struct target_settings *settings,
                     struct target_client **ret_client, struct error *err);
struct target_client *target_client_free(struct target_client *client); /* Accepts NULL. */
/* Its target as of the last call; borrowed until the next. */
const Rs__Target *target_client_record(const struct target_client *client);
const char *target_client_secret(
    const struct target_client *client); /* Of a Swift target: the realm's key. */

struct target_header {
    const char *name, *value;
};

struct target_call {
    const char *method;
    /* The path is the endpoint's, then "/bucket/key", percent-encoded here. A NULL bucket is the target's own for
     * backups, with its prefix before the key. An empty key names the bucket. */
    const char *bucket;
    struct slice key;
    const struct http_query *query; /* Not encoded. */
    uint32_t query_count;
    const struct target_header *headers; /* All are signed. A control character in one is -E_SYNTAX. */
    uint32_t header_count;

    /* The body in memory. It is sent with its Content-MD5, which Object Lock demands and the signature covers. */
    struct slice body;
    /* Or a stream of 'size' bytes, with an unsigned payload: give a checksum in 'headers'. 'source' lends the next
     * bytes from 'offset' on, at least one, until it is called again. A retry begins at offset 0. Its error ends
     * the call. */
    uint64_t size;
    WAITS int (*source)(void *ctx, uint64_t offset, struct slice *ret_bytes, struct error *err);
    /* Takes the body of a 2xx answer in place of the arena. A retry begins at offset 0. */
    WAITS int (*sink)(void *ctx, uint64_t offset, struct slice bytes, struct error *err);
    void *ctx;

    size_t body_max;   /* Of the answer in the arena; 0: TARGET_BODY_DEFAULT. */
    uint32_t attempts; /* 0: TARGET_ATTEMPTS. 1 for a request that must not be sent twice. */
    int64_t deadline;  /* 0: none but TARGET_STALL_S. */
};

/* In the arena. */
struct target_answer {
    int status;       /* 0: there was no answer. */
    const char *code; /* S3's error code, or "". */
    struct slice body;
    const struct target_header *headers; /* With names in lower case. */
    uint32_t header_count;
};

/* Requests to a Swift target are not signed. 0: the answer was 2xx, and no error document. Otherwise '*ret_answer'
 * is filled too, '*err' has a sentence without secrets, and the result is
 *
 *   -ENOENT          404                -E_CONDITION   304, 412       -E_CONFLICT   409
 *   -E_FORBIDDEN     401, 403, or the address guard                   -E_SYNTAX     any other 3xx or 4xx, 501
 *   -E_UNAVAILABLE   no answer, 408, 429 or 5xx in all attempts: the request may have taken effect
 *   -E_GONE          the target was removed                           -E_LIMIT      past 'body_max'
 *
 * or -ECANCELED, -ENOMEM, or the error of 'source' or 'sink'. In the bucket for backups, a 404 is -E_UNAVAILABLE
 * unless its code says that the object is missing. The 404 of a HEAD has no code: use target_head().
 * An object that an archive class keeps from being read is -E_FORBIDDEN, and -E_CORRUPT in a verification. */
WAITS int target_call(struct target_client *client, const struct target_call *call, struct arena *arena,
                      struct target_answer *ret_answer, struct error *err);
/* "" if it is missing. 'name' is in lower case. */
const char *target_answer_header(const struct target_answer *answer, const char *name);
/* Does the answer to a HEAD show a storage class that may keep the object from being read? */
bool target_answer_shows_archive(const struct target_answer *answer, struct arena *arena);

/* --- Objects in the target's bucket for backups. Keys are without its prefix. Errors as above. --- */

WAITS int target_put(struct target_client *client, const char *key, struct slice body, struct error *err);
/* -ENOENT only if the target says NoSuchKey. An archived object fails as its GET would. */
WAITS int target_head(struct target_client *client, const char *key, struct arena *arena,
                      struct target_answer *ret_answer, uint64_t *ret_size, struct error *err);
/* After a write that was acknowledged. -E_UNAVAILABLE: the target has no object of that size. */
WAITS int target_confirm(struct target_client *client, const char *key, uint64_t size, struct error *err);
/* 'size' bytes from 'offset', or fewer at the end. A negative offset asks for the last 'size' bytes. */
WAITS int target_get_range(struct target_client *client, const char *key, int64_t offset, size_t size,
                           struct arena *arena, struct slice *ret_body, struct error *err);
/* -E_LIMIT: it is larger than 'size_max'. */
WAITS int target_get(struct target_client *client, const char *key, size_t size_max, struct arena *arena,
                     struct slice *ret_body, struct error *err);
/* In a bucket with versions this only adds a delete marker. Fine when there is no such object. */
WAITS int target_delete(struct target_client *client, const char *key, struct error *err);

struct target_entry {
    const char *key; /* Or a common prefix. */
    uint64_t size, modified_us;
    bool is_prefix;
    const char *archive_class; /* Not NULL: the object may be unreadable, and only target_head() can tell. */
};
/* Calls 'visit' for every object with the prefix, and with 'delimited' for every common prefix up to a '/'. It may
 * use the client. Its error ends the listing. */
WAITS int target_list(struct target_client *client, const char *prefix, bool delimited,
                      WAITS int (*visit)(void *ctx, const struct target_entry *entry, struct error *err),
                      void *ctx, struct error *err);

/* Tries the endpoint and the credentials; with a bucket for backups, by writing, reading, listing and deleting. */
WAITS int target_probe(struct target_client *client, int64_t deadline, struct error *err);

#endif
