/* admin/api/secrets.h - `ringstack cluster replace-secrets`. docs/formats/secrets.md has the stages.
 *
 * The stage is in the control store, and moves on only after every member has found its part of it done. Nodes of two
 * neighbouring stages accept each other, so any of them can be down or crash at any time. */
#ifndef ADMIN_API_SECRETS_H
#define ADMIN_API_SECRETS_H

#include "admin/call.h"
#include "proxy/object/crypt_keys.h"

enum secrets_stage {
    SECRETS_ADD,
    SECRETS_USE,
    SECRETS_OVERLAP, /* Lasts until the operator ends it. */
    SECRETS_SIGN,
    SECRETS_RENEW,
    SECRETS_DROP,
    SECRETS_DONE /* Also if there never was a replacement. */
};

struct replacement {
    json_t *record;
    uint64_t revision;
    enum secrets_stage stage;
    uint32_t id;
    uint8_t master_key[CRYPT_KEY_ID_BYTES]; /* The ID of the new one. */
    const char *ca;                         /* The new CA's certificate, in the record. "": the CA stays. */
};

/* --- secrets.c: the node where the command runs. --- */

/* The caller releases 'record', also after a failure. */
WAITS int secrets_load(struct cloud *cloud, struct replacement *ret, struct error *err);
WAITS int secrets_show(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
/* One round of the members. The answer is that of secrets_show(), with what the stage is 'waiting' for. */
WAITS int secrets_replace(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);

/* --- secrets_node.c: every member. --- */

/* Does this node's part of the stored stage, or with 'lead' the changes of the control store. The answer is empty if
 * nothing was left to do. */
WAITS int secrets_step(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
/* For a proxy: lets health warn of a replacement that stays unfinished. */
int secrets_follow(struct cloud *cloud);

#endif
