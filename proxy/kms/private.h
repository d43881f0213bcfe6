/* proxy/kms/private.h - inside of the key management service; only for proxy/kms. */
#ifndef PROXY_KMS_PRIVATE_H
#define PROXY_KMS_PRIVATE_H

#include <assert.h>

#include "proxy/kms/kms.h"
#include "proxy/object/object.h"

#define KMS_PREFIX "kms/"
#define KMS_DELETED KMS_PREFIX ".deleted"   /* No project has this ID. */
#define KMS_S3_ALIAS "aws/s3"            /* Of the project's own key for S3. */

enum {
    KMS_CACHE_SLOTS = 512,
    KMS_CACHED_BYTES_MAX = 16 * 1024,    /* Longer records (of many grants) are read each time. */
    KMS_TURNS = 16,                      /* Queues of requests that met such a change; projects share them. */
    KMS_TURN_WAITING_MAX = 2048, KMS_TURN_MS = 60000,
    KMS_PAUSE_MS = 20,                   /* At most, between attempts: lets other processes through. */
    KMS_DAY_S = 24 * 3600,
    KMS_MANAGED_ROTATION_DAYS = 365
};

struct kms_slot {
    char    *path;                       /* NULL: empty. */
    uint8_t *bytes;
    size_t   size;
    uint64_t revision;
    int64_t  until;                      /* env_now() */
};

struct kms {
    struct kms_options options;
    struct kms_slot    slots[KMS_CACHE_SLOTS];
    struct credit      turn[KMS_TURNS];
    bool             (*has_backups)(void *ctx, const char *project);
    void              *backups;
};

static inline int64_t kms_now_s(const struct kms *kms) { return env_wall(kms->options.env) / NS_PER_S; }
/* project.c: the days before a key of the project is deleted. */
uint64_t kms_waiting_days(const struct kms *kms, const char *project, uint64_t requested);
/* A negative code with its sentence. */
int kms_trouble(struct error *err, int code, const char *what);

/* --- Records (store.c). --- */
/* "kms/PROJECT/key/ID" and "kms/PROJECT/alias/NAME" in the arena; data NULL: too long, or no memory. */
struct slice kms_key_path(struct arena *arena, struct slice project, struct slice id);
struct slice kms_alias_path(struct arena *arena, struct slice project, struct slice name);
/* -ENOENT. */
WAITS int kms_alias_read(struct kms *kms, struct slice project, struct slice name, bool fresh, struct arena *arena,
                         Rs__KmsAlias **ret_alias, uint64_t *ret_revision);
bool kms_due(const struct kms *kms, const Rs__KmsKey *record);   /* Its deletion or rotation is. */
/* By id, and what is due is done. KMS_NOT_FOUND. */
WAITS int kms_key_read(struct kms *kms, struct slice project, struct slice id, bool fresh, struct arena *arena,
                       struct kms_key *ret_key, struct error *err);

/* A deleted key. 'cached_only': the store is not asked. -ENOENT. */
WAITS int kms_deleted_read(struct kms *kms, struct slice id, bool cached_only, struct arena *arena, struct kms_key *ret_key);

/* Changes that take effect together, if the records are still as they were read. */
struct kms_write {
    struct kms            *kms;
    struct arena          *arena;
    struct control_compare compares[8];
    struct control_op      ops[KMS_ALIASES_MAX + 8];
    uint32_t               compare_count, op_count;
    bool                   failed;       /* No memory. */
};
void kms_write_begin(struct kms_write *write, struct kms *kms, struct arena *arena);
/* 'message' NULL: the record goes. 'revision' 0: there must be none yet; KMS_ANY_REVISION: whatever it is. */
#define KMS_ANY_REVISION UINT64_MAX
void kms_write_record(struct kms_write *write, struct slice path, uint64_t revision, const ProtobufCMessage *message);
void kms_write_key(struct kms_write *write, const struct kms_key *key);
WAITS int kms_write_commit(struct kms_write *write);   /* -E_CONDITION: read again, and begin anew. */

/* A new key; what is set of 'model' is taken over. KMS_LIMIT_EXCEEDED; -E_CONDITION. */
WAITS int kms_key_create(struct kms *kms, const Rs__KmsKey *model, struct slice alias, struct arena *arena,
                         struct kms_key *ret_key, struct error *err);

/* --- Materials (seal.c). --- */
/* One more, in 'key' only. -ENOMEM. */
int kms_material_add(struct kms *kms, Rs__KmsKey *key, bool on_demand, struct arena *arena);
/* As kms_data_key_new(), under a key that the caller may use. */
WAITS int kms_data_key_make(struct kms *kms, const struct kms_key *key, struct slice context, struct arena *arena,
                            struct kms_data_key *ret_key, struct error *err);
/* A service's key, by its "alias/NAME"; created on first use. */
WAITS int kms_managed_key(struct kms *kms, struct slice project, const char *alias, const char *description, struct arena *arena,
                          struct kms_key *ret_key, struct error *err);

/* --- Principals (access.c): "ID", "arn:aws:iam::PROJECT:root", ":user/NAME", ":role/NAME". --- */
bool kms_principal_valid(struct slice principal);
bool kms_principal_is(struct slice principal, const struct identity_context *who);
const char *kms_action_name(enum kms_action action);
bool        kms_action_grantable(enum kms_action action);

#endif
