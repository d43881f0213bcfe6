/* proxy/kms/kms.h - the key management service: keys that never leave it, and what they seal.
 *
 * A key belongs to a project (an AWS account). Its record is in the control store, "kms/PROJECT/key/ID", with its materials:
 * random bytes, sealed by the object service's master keys (proxy/object/crypt_keys.h). A key that is rotated gets a new
 * material and keeps the old ones, which open what they sealed. What a key seals is a *blob*, which names key and material;
 * an *encryption context*, pairs of names and values, is authenticated with it and must come again to open it.
 *
 * Who may use a key: members of its project; others whom a grant allows it (access.c). The project's key for S3, alias/aws/s3,
 * is made when it is first wanted, and only S3 uses it.
 *
 * Records are cached for KMS_CACHE_MS, so that a key that was disabled through another process binds here after that time, and
 * at once when it was through this one. All calls run as tasks, on the scheduler's thread. They return 0, KMS_* of code.h, or
 * negative codes. Results are in the caller's arena. */
#ifndef PROXY_KMS_KMS_H
#define PROXY_KMS_KMS_H

#include "identity/policy.h"
#include "proto/kms.pb-c.h"
#include "proxy/kms/code.h"
#include "proxy/object/crypt_keys.h"

enum {
    KMS_KEYS_MAX = 10000,            /* Of a project. AWS: 100,000. */
    KMS_ALIASES_MAX = 50,            /* Of a key, as AWS. */
    KMS_TAGS_MAX = 50,               /* Likewise. */
    KMS_GRANTS_MAX = 100,            /* Of a key; AWS has 50,000. */
    KMS_MATERIALS_MAX = 200,         /* Of a key: more than 40 years of rotation every 90 days, and those on demand. */
    KMS_ON_DEMAND_MAX = 25,          /* Rotations on demand of a key, as AWS. */
    KMS_PLAIN_MAX = 4096,            /* Bytes that a key seals itself. */
    KMS_BLOB_MAX = 6144,             /* Of a blob that comes in; ours are shorter. */
    KMS_CONTEXT_MAX = 8192,          /* Bytes of a packed encryption context. */
    KMS_ID_TEXT = 36,                /* A UUID, without NUL. */
    KMS_ALIAS_NAME_MAX = 250,        /* Without "alias/". */
    KMS_NAME_MAX = 2048,             /* Of a key in a request, in whatever form. */
    KMS_CACHE_MS = 5000,
    KMS_UPKEEP_S = 3600              /* Between looks for keys whose deletion or rotation is due. */
};

struct kms;
struct kms_options {
    struct env        *env;
    struct control    *control;
    struct crypt_keys *keys;         /* Borrowed. */
    const char        *region;       /* Of ARNs. */
};
struct kms *kms_new(const struct kms_options *options);   /* NULL: no memory. */
struct kms *kms_free(struct kms *kms);                    /* Accepts NULL. */
/* Spawns the task that deletes and rotates what is due; it ends with the env's group. */
int         kms_start(struct kms *kms, struct error *err);
WAITS int   kms_upkeep(struct kms *kms, struct error *err);   /* One round of it. */

/* --- What may be done with a key. --- */
/* X(NAME, name, may be granted, readers may too) */
#define KMS_ACTIONS(X)                                                     \
    X(DECRYPT, "Decrypt", true, true)                                      \
    X(ENCRYPT, "Encrypt", true, false)                                     \
    X(GENERATE_DATA_KEY, "GenerateDataKey", true, false)                   \
    X(GENERATE_DATA_KEY_WITHOUT_PLAINTEXT, "GenerateDataKeyWithoutPlaintext", true, false) \
    X(RE_ENCRYPT_FROM, "ReEncryptFrom", true, false)                       \
    X(RE_ENCRYPT_TO, "ReEncryptTo", true, false)                           \
    X(CREATE_GRANT, "CreateGrant", false, false)                           \
    X(RETIRE_GRANT, "RetireGrant", true, false)                            \
    X(DESCRIBE_KEY, "DescribeKey", true, true)                             \
    X(READ, "", false, true)        /* Lists, tags, policies, rotation. */ \
    X(MANAGE, "", false, false)
enum kms_action {                    /* Numbers are stored, in grants. */
#define X(name, text, grantable, reader) KMS_DO_##name,
    KMS_ACTIONS(X)
#undef X
    KMS_ACTION_COUNT
};

struct asker;                        /* proxy/aws/rights.h */
struct kms_caller {
    const struct policy_set       *rules;      /* identity_policy(): what roles allow. NULL: nothing. */
    const struct identity_context *who;        /* NULL: anonymous, who may nothing. */
    bool                           s3;         /* S3 asks for him. */
    const struct asker            *asker;      /* For policies of IAM's principals; NULL: they may nothing. */
    const char                    *operation;  /* How policies name READ and MANAGE: "ListKeys". */
};

struct kms_key {
    Rs__KmsKey  *record;
    struct slice arn;
    uint64_t     revision;           /* Of the record. */
};

/* A key by id, "alias/NAME", or the ARN of either; without an ARN among those of 'project'. 'fresh': not from the cache.
 * KMS_NOT_FOUND, KMS_INVALID_ARN. */
WAITS int kms_find(struct kms *kms, struct slice project, struct slice name, bool fresh, struct arena *arena,
                   struct kms_key *ret_key, struct error *err);
/* 0 or KMS_ACCESS_DENIED. 'context': packed; empty when the action has none. */
int       kms_allowed(const struct kms_caller *caller, const struct kms_key *key, enum kms_action action,
                      struct slice context, struct error *err);
/* The same for what is about no key: READ or MANAGE, of 'arn' or "*", in the caller's own project. */
int       kms_allowed_at_home(const struct kms_caller *caller, enum kms_action action, struct slice arn, struct error *err);
int       kms_usable(const struct kms_key *key, struct error *err);   /* 0, KMS_DISABLED, KMS_INVALID_STATE. */

/* --- Sealing. The caller has asked the two above. --- */
WAITS int kms_seal(struct kms *kms, const struct kms_key *key, struct slice context, struct slice plain,
                   struct arena *arena, struct slice *ret_blob, struct error *err);
/* The key that a blob names. KMS_INVALID_CIPHERTEXT, KMS_NOT_FOUND. */
WAITS int kms_find_by_blob(struct kms *kms, struct slice blob, struct arena *arena, struct kms_key *ret_key,
                           struct error *err);
WAITS int kms_open(struct kms *kms, const struct kms_key *key, struct slice context, struct slice blob,
                   struct arena *arena, struct slice *ret_plain, struct error *err);
/* The ARN of the key that a blob names; data NULL: it is none of ours, or no memory. */
struct slice kms_arn_of_blob(const struct kms *kms, struct slice blob, struct arena *arena);

/* --- For services that encrypt what they keep (S3): a data key, and the blob to be kept in its place. --- */
struct kms_data_key {
    struct crypt_key key;            /* To be wiped. */
    struct slice     blob;
};
/* 'name' empty: the project's own key for S3. Errors of all of the above. */
WAITS int kms_data_key_new(struct kms *kms, const struct kms_caller *caller, struct slice project, struct slice name,
                           struct slice context, struct arena *arena, struct kms_data_key *ret_key, struct error *err);
WAITS int kms_data_key_open(struct kms *kms, const struct kms_caller *caller, struct slice blob, struct slice context,
                            struct arena *arena, struct crypt_key *ret_key, struct error *err);
/* The project's own key for S3, which is made if it is missing. On the control loop. */
WAITS int kms_s3_key(struct kms *kms, struct slice project, struct arena *arena, struct kms_key *ret_key, struct error *err);

/* --- Encryption contexts. --- */
struct kms_pair {
    struct slice name, value;
};
/* Sorts the pairs and puts them together: equal contexts have equal bytes. KMS_VALIDATION: a name comes twice, or it is longer
 * than KMS_CONTEXT_MAX. No pairs: empty. */
int  kms_context_pack(struct kms_pair *pairs, uint32_t count, struct arena *arena, struct slice *ret_context,
                      struct error *err);
/* From the text of a JSON object whose members are strings. KMS_VALIDATION. */
int  kms_context_parse(struct slice json, struct arena *arena, struct slice *ret_context, struct error *err);
bool kms_context_next(struct slice *rest, struct kms_pair *ret_pair);   /* False: the end; or damaged: something is left. */
bool kms_context_has(struct slice context, struct slice all_of);

#endif
