/* proxy/backup/target/target.h - the registry of targets: outside endpoints that receive backups and replicas.
 *
 * The operator registers a target, and says which projects may use it. Records are in the control store with
 * their secret key sealed by the master keys. Every proxy follows them. client.h sends the requests. */
#ifndef PROXY_BACKUP_TARGET_TARGET_H
#define PROXY_BACKUP_TARGET_TARGET_H

#include "control/store.h"
#include "proto/target.pb-c.h"

enum {
    TARGETS_MAX = 64,
    TARGET_NAME_MAX = 63, /* Lower-case letters, digits and '-'. */
    TARGET_PROJECTS_MAX = 4096,
    TARGET_CLAIMS_MAX = 1000 /* Buckets of one target that one project may claim. */
};

struct crypt_keys;
struct targets;

/* On the control loop. Borrows its arguments. It follows the store by a task of env->group. */
WAITS int targets_open(struct env *env, struct control *control, struct crypt_keys *keys,
                       struct targets **ret_targets, struct error *err);
struct targets *targets_free(struct targets *targets); /* After its task has ended. Accepts NULL. */

/* --- Any loop. Records are borrowed until the next wait; 'targets' may be NULL, and then has none. --- */

const Rs__Target *target_find(const struct targets *targets, const char *name); /* NULL: there is none. */
/* In the order of their names. 'after' NULL: the first. */
const Rs__Target *target_next(const struct targets *targets, const char *after);
bool target_serves(const Rs__Target *target, const char *project);
/* The one check of whether a project may use a target. -ENOENT with a sentence, which is the same for a target
 * that does not exist and for one that is not the project's. */
int target_authorize(const struct targets *targets, const char *name, const char *project, struct error *err);

/* All projects reach a target with the same credentials, so a bucket there belongs to the first project that
 * names it. Call this when a project configures a destination. -E_FORBIDDEN: another project that may use the
 * target has it, or it holds the backups; -E_LIMIT; and as target_authorize(). */
WAITS int target_claim_bucket(struct targets *targets, const char *name, const char *project,
                              const char *bucket, struct error *err);
/* Fails as target_claim_bucket() would now, and claims nothing. -EALREADY: the project has the bucket. */
int target_may_claim(const struct targets *targets, const char *name, const char *project, const char *bucket,
                     struct error *err);
/* Takes back a claim whose rule was then refused. */
WAITS int target_release_bucket(struct targets *targets, const char *name, const char *project,
                                const char *bucket);
/* Drops the claims of the projects that are gone. 'is_gone' is called on the control loop. */
WAITS int target_release_claims(struct targets *targets, bool (*is_gone)(void *ctx, const char *project),
                                void *ctx);
/* Drops a deleted project's claims, and takes it off the targets' lists. On the control loop; call it again after a failure. */
WAITS int target_forget_project(struct targets *targets, const char *project);

/* --- The control loop. --- */

/* A target that is in no registry, for commands that work without a cloud and for trying settings. */
struct target_settings {
    Rs__Target record; /* Without sealed_secret. */
    const char *secret;
    bool read_only;    /* Its clients refuse every request but GET and HEAD. */
    uint64_t as_of_us; /* Not 0: its clients read the backups as they were then; see versions.h. */
};
int target_check(const struct target_settings *settings, struct error *err); /* -E_SYNTAX, -E_LIMIT. */
/* A registry without a store, in which every name leads to this target. Borrows its arguments. NULL: no memory. */
struct targets *targets_of(struct env *env, const struct target_settings *settings);
struct env *targets_env(const struct targets *targets);

/* 'revision' is that of target_read(), or 0 for a new target. -E_CONFLICT: it exists, or was changed. */
WAITS int target_store(struct targets *targets, const struct target_settings *settings, uint64_t revision,
                       struct error *err);
/* With its secret key, in the arena. -ENOENT, -E_CORRUPT. */
WAITS int target_read(struct targets *targets, const char *name, struct arena *arena,
                      struct target_settings *ret_settings, uint64_t *ret_revision, struct error *err);
WAITS int target_remove(struct targets *targets, const char *name, struct error *err); /* -ENOENT. */

#endif
