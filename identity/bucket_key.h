/* identity/bucket_key.h - keys for one bucket, which stop with their maker and with their bucket.
 *
 * Such a key belongs to an IAM user with the tag "bucket" and one of the two built-in policies for it. The key
 * opens the present bucket of that name until somebody is about to delete the bucket. Then it is bound to the
 * bucket's ID. So a key may be older than its bucket, and keys of earlier releases need no conversion.
 *
 * The context of any access key, and of a session that it began, has the key's credential in 'via_id'. */
#ifndef IDENTITY_BUCKET_KEY_H
#define IDENTITY_BUCKET_KEY_H

#include "identity/iam.h"

/* The bucket that the keys of this IAM user are for. NULL: it is any other user. */
const char *bucket_key_name(struct identity *identity, const char *user_id);
bool bucket_key_lost_maker(struct identity *identity, const Rs__IdentityCredential *key);
/* The key behind a request. NULL: it is no key for one bucket. */
const Rs__IdentityCredential *bucket_key_of(struct identity *identity, const struct identity_context *who);
/* Is the request's key for an earlier bucket of this name? */
bool bucket_key_is_outdated(struct identity *identity, const struct identity_context *who, struct slice name,
                            struct slice id);
/* Binds the project's keys for that name, unless they are bound. From any loop. */
WAITS int bucket_keys_bind(struct identity *identity, const char *project, struct slice name,
                           struct slice id);

#endif
