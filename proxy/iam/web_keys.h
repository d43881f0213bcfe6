/* proxy/iam/web_keys.h - the keys that OpenID providers sign with, fetched when they are needed and kept for a while.
 *
 * OpenID Connect Discovery 1.0: ISSUER/.well-known/openid-configuration names the set of keys ("jwks_uri"). Anybody can make us ask,
 * since AssumeRoleWithWebIdentity needs no credentials; so a provider is asked at most once in WEB_KEYS_RETRY_S, by one task at a
 * time, and only one that an account registered. */
#ifndef PROXY_AWS_WEB_KEYS_H
#define PROXY_AWS_WEB_KEYS_H

#include <jansson.h>

#include "base/env.h"

enum {
    WEB_KEYS_MAX = 64,                  /* Providers; the one not used for longest goes. */
    WEB_KEYS_ASKING_MAX = 8,            /* Of them that are being asked for one account: these keep their places. */
    WEB_KEYS_BYTES_MAX = 256 * 1024,    /* Of a document. */
    WEB_KEYS_FRESH_S = 3600,
    WEB_KEYS_RETRY_S = 10,
    WEB_KEYS_TIMEOUT_MS = 5000,
    WEB_KEYS_WAITING_MAX = 16           /* Requests that wait for one provider: each takes the place of somebody else's. */
};

struct web_keys;
/* 'sources' (borrowed; may be NULL): "HOST:PORT ..." of providers that may be asked whatever their address. NULL: no memory. */
struct web_keys *web_keys_new(const char *sources);
struct web_keys *web_keys_free(struct web_keys *keys);   /* Accepts NULL; returns NULL. No task may be waiting. */

/* The set of an issuer ("https://host/path"): a new reference. 'again': what is kept did not have the key; ask, unless that was done
 * just now. -E_UNAVAILABLE, -E_OVERLOAD (too many wait for it) with a sentence: it cannot be had. */
WAITS int web_keys_get(struct web_keys *keys, struct env *env, const char *account, const char *issuer, bool again, json_t **ret_set,
                       struct error *err);

#endif
