/* identity/key_use.h - when each access key, application credential and user was last used.
 *
 * As at AWS, only the first use in each period is recorded. The records are outside the model, because a change of the
 * model empties every cache of tokens and starts a backup. docs/formats/key-use.md has their form. */
#ifndef IDENTITY_KEY_USE_H
#define IDENTITY_KEY_USE_H

#include <jansson.h>

#include "identity/iam.h"

enum { KEY_USE_PERIOD_S = 15 * 60 };

/* After a signature was proved. 'id' is the credential's; empty: none. From any loop; the record is written later. */
void key_use_note(struct identity *identity, const char *id, int64_t now_s);

/* The records of an account's keys, or of one user's if 'user_id' is not NULL; without an account, all records.
 * '*ret_uses' is the caller's. It has Unix times by a key's hash, or by the ID of a user or application credential. */
WAITS int key_uses_read(struct identity *identity, const char *account, const char *user_id,
                        json_t **ret_uses);
int64_t key_use_of(const json_t *uses, const char *access); /* Unix time; 0: no use is recorded. */

/* For the rest of this room. */
struct txn;
struct token;
#define KEY_USE_USERS "user" /* These two stand in the place of an account. */
#define KEY_USE_APPLICATIONS "application"
/* A token was issued or accepted. That is a use of its application credential, or of the user who logged in. */
void key_use_note_token(struct identity *identity, const struct token *token);
/* Adds "last_used_at" to a list of the API with this name. -E_SYNTAX: its entries have no last use. */
WAITS int key_uses_show(struct identity *identity, const char *names, json_t *array);
/* For a record of the model that is being deleted. Does nothing for a kind without uses. */
void key_use_drop_of(struct txn *txn, const char *kind, const char *user_id, const char *id);
struct key_uses *key_uses_new(void); /* NULL: no memory. */
void key_uses_free(struct key_uses *uses);
WAITS void key_uses_write(struct identity *identity); /* What was noted since the last call. */
void key_use_drop(struct txn *txn, const Rs__IdentityCredential *key);

#endif
