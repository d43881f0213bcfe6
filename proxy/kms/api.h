/* proxy/kms/api.h - one call of the KMS API; only for proxy/kms/api*.c.
 *
 * api.c parses the request, finds the key of KeyId, asks whether the requester may and whether the key's state allows it, as
 * the operation's row says; then the row's function runs. It writes the members of the answer's JSON object and returns 0,
 * KMS_* or a negative code. A change that met another one returns -E_CONDITION and is run again from the beginning. */
#ifndef PROXY_KMS_API_H
#define PROXY_KMS_API_H

#include "base/text.h"
#include "proxy/aws/call.h"
#include "proxy/kms/private.h"
#include "proxy/kms/request.h"
#include "proxy/aws/rights.h"

struct kms_call {
    struct aws_call   *aws;
    struct kms        *kms;
    struct arena      *arena;
    struct kms_caller  caller;
    struct asker       asker;            /* Of the caller. */
    struct slice       project;          /* The requester's. */
    struct kms_request rq;
    struct kms_key     key;              /* Of KeyId. */
    struct text        out;
    struct error      *err;
};

static inline struct slice kms_text(const struct kms_call *k, enum kms_field f) { return k->rq.value[f].text; }
static inline bool kms_given(const struct kms_call *k, enum kms_field f) { return k->rq.value[f].given; }
static inline uint64_t kms_number(const struct kms_call *k, enum kms_field f, uint64_t otherwise)
{
    return k->rq.value[f].given ? k->rq.value[f].number : otherwise;
}

/* --- The answer (api.c). A comma comes by itself. --- */
void kms_out_name(struct kms_call *k, const char *name);                 /* "name": */
void kms_out_text(struct kms_call *k, const char *name, struct slice text);
void kms_out_str(struct kms_call *k, const char *name, const char *text);
void kms_out_blob(struct kms_call *k, const char *name, struct slice bytes);
void kms_out_number(struct kms_call *k, const char *name, int64_t n);    /* Times too: seconds since 1970. */
void kms_out_bool(struct kms_call *k, const char *name, bool yes);
void kms_out_open(struct kms_call *k, char bracket);                     /* '{' or '[', also as an item. */
static inline void kms_out_close(struct kms_call *k, const char *bracket) { text_add(&k->out, slice_str(bracket)); }

/* Which items of a list of 'count' that a record has are asked for by Limit and Marker; begins and ends the answer. */
int  kms_page(struct kms_call *k, const char *name, size_t count, uint32_t limit, size_t *ret_first, size_t *ret_end);
void kms_page_end(struct kms_call *k, const char *next_marker);          /* "]"; NULL: that was all. */

/* Stores k->key, if it is still as it was read. */
WAITS int kms_key_store(struct kms_call *k);
/* What the answer needs of a request that asks for more than there is. */
int kms_unsupported(struct kms_call *k, const enum kms_field *fields, size_t count);
#define KMS_REFUSE(k, ...) \
    kms_unsupported((k), (const enum kms_field[]) { __VA_ARGS__ }, sizeof(enum kms_field[]) { __VA_ARGS__ } / sizeof(enum kms_field))

/* --- Operations. --- */
typedef WAITS int (*kms_fn)(struct kms_call *k);
WAITS int kms_create_key(struct kms_call *k);
WAITS int kms_describe_key(struct kms_call *k);
WAITS int kms_list_keys(struct kms_call *k);
WAITS int kms_enable_key(struct kms_call *k);
WAITS int kms_disable_key(struct kms_call *k);
WAITS int kms_schedule_deletion(struct kms_call *k);
WAITS int kms_cancel_deletion(struct kms_call *k);
WAITS int kms_update_description(struct kms_call *k);
WAITS int kms_enable_rotation(struct kms_call *k);
WAITS int kms_disable_rotation(struct kms_call *k);
WAITS int kms_rotation_status(struct kms_call *k);
WAITS int kms_rotate(struct kms_call *k);
WAITS int kms_list_rotations(struct kms_call *k);
WAITS int kms_tag(struct kms_call *k);
WAITS int kms_untag(struct kms_call *k);
WAITS int kms_list_tags(struct kms_call *k);
WAITS int kms_get_policy(struct kms_call *k);
WAITS int kms_list_policies(struct kms_call *k);
WAITS int kms_create_alias(struct kms_call *k);
WAITS int kms_update_alias(struct kms_call *k);
WAITS int kms_delete_alias(struct kms_call *k);
WAITS int kms_list_aliases(struct kms_call *k);
WAITS int kms_create_grant(struct kms_call *k);
WAITS int kms_list_grants(struct kms_call *k);
WAITS int kms_revoke_grant(struct kms_call *k);
WAITS int kms_retire_grant(struct kms_call *k);
WAITS int kms_encrypt(struct kms_call *k);
WAITS int kms_decrypt(struct kms_call *k);
WAITS int kms_re_encrypt(struct kms_call *k);
WAITS int kms_generate_data_key(struct kms_call *k);
WAITS int kms_generate_data_key_without(struct kms_call *k);
WAITS int kms_generate_random(struct kms_call *k);

#endif
