/* admin/shared_secret.h - secrets that all proxies sign and check with. docs/formats/secrets.md
 *
 * A value is one secret. While it is replaced, it has several between spaces: the first signs, and all are accepted. */
#ifndef ADMIN_SHARED_SECRET_H
#define ADMIN_SHARED_SECRET_H

#include "control/store.h"

#define NBD_SECRET_KEY "cloud/nbd-secret"
#define METADATA_SECRET_KEY "cloud/metadata-secret"

enum { SHARED_SECRET_DIGITS = 64, SHARED_SECRETS_MAX = 8 };
enum { SHARED_TEXT_MAX = SHARED_SECRETS_MAX * (SHARED_SECRET_DIGITS + 1) };

/* Makes the secret if there is none. */
WAITS int shared_secret_read(struct env *env, struct control *control, const char *key,
                             char ret[SHARED_TEXT_MAX]);

enum shared_step { SHARED_ACCEPT_NEW, SHARED_SIGN_WITH_NEW, SHARED_KEEP_ONLY_NEW };
/* The new secret begins with the ID of the replacement, so each step can be repeated. -E_CONDITION: call it again. */
WAITS int shared_secret_change(struct env *env, struct control *control, const char *key, uint32_t id,
                               enum shared_step step);

#endif
