/* proxy/object/stored.h - containers and versions as they are stored, to back them up and to bring them back.
 *
 * Encrypted bytes stay encrypted, so SSE-C and SSE-KMS objects need no key. Their keys are bound to the ID of the
 * container, which therefore comes back too. Placing raises no events, and it never replaces what a
 * client has written or deleted since the container came back. Every call can be repeated. */
#ifndef PROXY_OBJECT_STORED_H
#define PROXY_OBJECT_STORED_H

#include "proxy/object/object.h"

/* Everything is in an arena, and names nothing of this cluster's drives. */
struct stored_version {
    struct slice name;
    Rs__ObjectMeta *meta;
    Rs__PartTable *parts; /* NULL: it is no multipart object. */
    uint64_t size, expires_s;
    struct object source; /* Only after stored_version_read(). */
};

/* What 'item' of object_list_versions() is now. -ENOENT: it was deleted since. The arena needs room for a part table. */
WAITS int stored_version_read(struct object_service *service, struct container *container,
                              const struct version_item *item, int64_t deadline, struct arena *arena,
                              struct stored_version *ret, struct error *err);
/* As object_body_open(), for the stored bytes of a version that was read. */
WAITS int stored_body_open(struct object_service *service, const struct stored_version *version,
                           uint64_t offset, uint64_t size, struct object_body *ret_body, struct error *err);

/* Lends the next bytes, at least one, until it is called again. */
struct stored_source {
    WAITS int (*next)(void *ctx, struct slice *ret_bytes, struct error *err);
    void *ctx;
    bool within_quota; /* The bytes are refused with -EDQUOT if they pass a quota. */
};
/* The versions of a name are placed one at a time, the newest first. 'newest' says that this is the first of them. */
WAITS int stored_version_place(struct object_service *service, struct container *container,
                               const struct stored_version *version, bool newest, struct stored_source source,
                               struct error *err);
/* Writes the version anew, as a client's PUT would: with a new time and ID, the default retention, events and
 * replication. -EEXIST: the name was written at 'since_us' or later, and stays. Look for that first, and never repeat a
 * call that has committed. -E_STALE. */
WAITS int stored_version_put(struct object_service *service, struct container *container,
                             const struct stored_version *version, uint64_t since_us,
                             struct stored_source source, struct error *err);
/* Encrypts other bytes for a restored object without parts, under the same kind of key. Changes the object's meta. */
int stored_bytes_seal(struct object_service *service, const struct object *object, struct arena *arena,
                      struct slice *io_bytes, struct error *err);

/* Makes the container with this ID and configuration. -EEXIST: another container or bucket has its name. */
WAITS int container_recreate(struct object_service *service, const uint8_t id[SHARD_ID_BYTES],
                             const Rs__ContainerConfig *config, const struct policy *policy, int64_t deadline,
                             struct error *err);
/* For what the cloud itself keeps in a project's container for a moment: no quota of bytes refuses it. */
void object_put_exempt(struct object_put *put);
/* Stores a packed AccountConfig, unless the account has one. */
WAITS int account_recreate(struct object_service *service, struct slice account, struct slice config,
                           int64_t deadline, struct error *err);

#endif
