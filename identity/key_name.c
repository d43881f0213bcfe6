/* identity/key_name.c - see key_name.h. */
#include "identity/key_name.h"

#include <stdlib.h>

#include "identity/private.h"

static int open_blob(struct identity *identity, struct arena *arena, const struct mirror_record *record,
                     struct ec2_blob *ret_blob)
{
    struct slice text;
    int rc = credential_open(identity, MIRROR_MESSAGE(record, Rs__IdentityCredential), arena, &text);

    if (rc)
        return rc;
    rc = credential_parse_ec2(text, ret_blob);
    explicit_bzero((void *)text.data, text.size);
    return rc;
}

const char *key_user_of(struct identity *identity, const char *account, const char *access)
{
    const struct mirror_record *record = credential_of_access(identity, slice_str(access));
    const Rs__IdentityCredential *key = record ? MIRROR_MESSAGE(record, Rs__IdentityCredential) : NULL;

    return key && strcmp(key->project_id, account) == 0 ? key->user_id : NULL;
}

struct slice key_name_of(struct identity *identity, struct arena *arena, const char *access)
{
    const struct mirror_record *record = credential_of_access(identity, slice_str(access));
    struct ec2_blob blob;

    if (!record || open_blob(identity, arena, record, &blob) != 0)
        return SLICE_NONE;
    /* Keystone's API stores any blob. */
    struct slice name = slice_str(json_text_of(blob.json, "name"));
    name = api_valid_name(name) ? arena_dup(arena, name) : SLICE_NONE;
    json_decref(blob.json);
    return name;
}

WAITS static int try_set(struct identity *identity, struct arena *arena, const char *user_id,
                         const char *account, const char *access, const char *name)
{
    const struct mirror_record *record = credential_of_access(identity, slice_str(access));
    const char *owner = key_user_of(identity, account, access);
    struct ec2_blob blob;
    struct txn txn;

    if (!owner || strcmp(owner, user_id) != 0)
        return -ENOENT;
    Rs__IdentityCredential key = *MIRROR_MESSAGE(record, Rs__IdentityCredential);
    int rc = open_blob(identity, arena, record, &blob);
    if (rc)
        return rc;
    char *text =
        json_object_set_new(blob.json, "name", json_string(name)) == 0 ? json_dumps(blob.json, 0) : NULL;
    json_decref(blob.json);
    if (!text)
        return -ENOMEM;
    rc = credential_seal(identity, &key, slice_str(text), arena);
    explicit_bzero(text, strlen(text));
    free(text);
    if (rc)
        return rc;
    txn_begin(&txn, &identity->model, arena);
    txn_replace(&txn, record, &key.base);
    return txn_commit(&txn);
}

int key_name_set(struct identity *identity, struct arena *arena, const char *user_id, const char *account,
                 const char *access, const char *name)
{
    if (name[0] && !api_valid_name(slice_str(name)))
        return -E_SYNTAX;
    int rc = txn_retry(try_set(identity, arena, user_id, account, access, name));

    return rc == -E_CONDITION ? -E_CONFLICT : rc;
}
