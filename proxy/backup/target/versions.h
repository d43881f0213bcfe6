/* proxy/backup/target/versions.h - the backups in a bucket with versions, as they were at an earlier time.
 *
 * While a target is read "as of" a time, every client's reads and listings of backups give the versions that were
 * current then, and changes of backups are refused. The owner and the probes are always those of the present. */
#ifndef PROXY_BACKUP_TARGET_VERSIONS_H
#define PROXY_BACKUP_TARGET_VERSIONS_H

#include "proxy/backup/target/client.h"

enum { TARGET_KEY_MAX = 1024, TARGET_VERSION_ID_MAX = 1024 }; /* S3's limits, in bytes. */

struct target_version {
    char id[TARGET_VERSION_ID_MAX + 1]; /* "": there is no such version. */
    uint64_t size, modified_us;
    uint64_t etag; /* A hash of the ETag; 0: it has none. */
    bool is_marker, is_latest;
};
static inline bool target_version_has_data(const struct target_version *version)
{
    return version->id[0] && !version->is_marker;
}

/* What has happened to one key, seen from a time. */
struct target_history {
    char key[TARGET_KEY_MAX + 1];
    struct target_version then;  /* Current at that time. */
    struct target_version later; /* The first with data after that time. */
    struct target_version now;
};

struct target_history_walk {
    const char *prefix;
    const char *after; /* A key with that prefix; NULL: from the first. */
    uint64_t time_us;
    /* May use the client. Any result but 0 ends the walk, which returns it. */
    WAITS int (*visit)(void *ctx, const struct target_history *history, struct error *err);
    void *ctx;
};
/* In the order of the keys. Errors as target_call(). */
WAITS int target_walk_histories(struct target_client *client, const struct target_history_walk *walk,
                                struct error *err);

enum { TARGET_RANGE_PAGES_MAX = 4 };
struct target_version_range {
    const char *bucket;
    struct slice after, last; /* Keys. */
    void (*visit)(void *ctx, struct slice key, const struct target_version *version);
    void *ctx;
};
/* Visits whole pages of a bucket of replicas, in the order of the keys. Ends early after TARGET_RANGE_PAGES_MAX. */
WAITS int target_list_versions(struct target_client *client, const struct target_version_range *range,
                               struct error *err);

/* Does the bucket keep versions, or did it once? */
WAITS int target_has_versions(struct target_client *client, bool *ret, struct error *err);

/* The version that has to be copied to undo what happened to the key; NULL: none. Pure. */
const struct target_version *target_version_to_reinstate(const struct target_history *history);

struct target_reinstatement {
    const char *after; /* What 'settled' was last told; any other text begins anew. */
    WAITS int (*settled)(void *ctx, const char *key, uint64_t copied_bytes);
    /* Is told of a version whose copy is refused. The key then gets a delete marker, so that no backup builds on
     * other bytes. NULL: such a version is an error. */
    WAITS int (*given_up)(void *ctx, const char *why);
    void *ctx;
};
/* Copies the versions that the target is being read as to the top of their keys, within the target. Lifecycle rules
 * would expire them otherwise. Deletes no version, and can be repeated. On the control loop. */
WAITS int target_reinstate(struct targets *targets, const char *name, const struct target_reinstatement *how,
                           struct error *err);

#endif
