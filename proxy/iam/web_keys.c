/* proxy/iam/web_keys.c - see web_keys.h. */
#include "proxy/iam/web_keys.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/json.h"
#include "base/log.h"
#include "base/text.h"
#include "base/http/fetch.h"

struct provider {
    char        *issuer;             /* NULL: free. */
    json_t      *set;                /* NULL: it was never had. */
    int64_t      asked_ns, had_ns;   /* env_now(); 0: never. */
    uint64_t     used;
    bool         asking;
    const char  *asker;              /* The account, while asking. */
    uint32_t     waiting;            /* In 'answered'. */
    struct waitq answered;
};

struct web_keys {
    const char     *sources;
    struct provider provider[WEB_KEYS_MAX];
    uint64_t        clock;
};

struct web_keys *web_keys_new(const char *sources)
{
    struct web_keys *keys = calloc(1, sizeof *keys);

    if (keys)
        keys->sources = sources;
    return keys;
}

static void forget(struct provider *p)
{
    free(p->issuer);
    json_decref(p->set);
    *p = (struct provider) { .issuer = NULL };
}

struct web_keys *web_keys_free(struct web_keys *keys)
{
    for (int i = 0; keys && i < WEB_KEYS_MAX; i++)
        forget(&keys->provider[i]);
    free(keys);
    return NULL;
}

static bool may_ask(const struct web_keys *keys, const char *account)
{
    int count = 0;

    for (int i = 0; i < WEB_KEYS_MAX; i++)
        count += keys->provider[i].asking && strcmp(keys->provider[i].asker, account) == 0;
    return count < WEB_KEYS_ASKING_MAX;
}

/* NULL: no memory, or too many are being asked. */
static struct provider *find(struct web_keys *keys, const char *account, const char *issuer)
{
    struct provider *oldest = NULL;

    for (int i = 0; i < WEB_KEYS_MAX; i++) {
        struct provider *p = &keys->provider[i];
        if (p->issuer && strcmp(p->issuer, issuer) == 0)
            return p;
        if (!p->asking && (!oldest || p->used < oldest->used))
            oldest = p;
    }
    if (!oldest || !may_ask(keys, account))
        return NULL;
    forget(oldest);
    oldest->issuer = strdup(issuer);
    return oldest->issuer ? oldest : NULL;
}

struct download {
    const char *sources;
    bool        tls;
    struct text body;
};

/* RFC 1918 and unique local addresses. */
static bool is_private(const char *address)
{
    unsigned long second = strncmp(address, "172.", 4) == 0 ? strtoul(address + 4, NULL, 10) : 0;

    return strncmp(address, "10.", 3) == 0 || strncmp(address, "192.168.", 8) == 0 || (second >= 16 && second <= 31) ||
           (strncmp(address, "[fd", 3) == 0 && strcspn(address, ":") == 5);
}

/* A tenant chose the URL. An internal service gets no request unless it proves by a certificate that it is that provider. */
static bool allowed(void *ctx, const char *origin, const char *address, bool global)
{
    const struct download *d = ctx;

    return global || http_fetch_listed(d->sources, origin) || (d->tls && is_private(address));
}

static int collect(void *ctx, struct slice bytes, struct error *err)
{
    struct text *body = &((struct download *)ctx)->body;

    text_add(body, bytes);
    return body->failed ? error_set(err, -E_LIMIT, "the document is larger than %d bytes", WEB_KEYS_BYTES_MAX) : 0;
}

WAITS static int get_json(struct env *env, const char *sources, const char *url, int64_t deadline, json_t **ret, struct error *err)
{
    struct download   d = { sources, strncmp(url, "https://", 8) == 0, { .limit = WEB_KEYS_BYTES_MAX } };
    struct http_fetch fetch = { .allowed = allowed, .take = collect, .ctx = &d, .deadline = deadline };
    int               rc = http_fetch(env, url, &fetch, err);

    *ret = NULL;
    if (rc == 0 && json_parse(text_slice(&d.body), WEB_KEYS_BYTES_MAX, ret, NULL))
        rc = error_set(err, -E_UNAVAILABLE, "%s has no JSON", url);
    text_done(&d.body);
    return rc;
}

WAITS static int ask(struct env *env, const char *sources, const char *issuer, json_t **ret_set, struct error *err)
{
    int64_t     deadline = env_now(env) + WEB_KEYS_TIMEOUT_MS * NS_PER_MS;
    char        url[HTTP_FETCH_URL_MAX + 1];
    json_t     *about = NULL;
    const char *where;
    int         rc, size = (int)strlen(issuer);

    size -= size && issuer[size - 1] == '/';
    if (snprintf(url, sizeof url, "%.*s/.well-known/openid-configuration", size, issuer) >= (int)sizeof url)
        return -EINVAL;
    rc = get_json(env, sources, url, deadline, &about, err);
    where = json_string_value(json_object_get(about, "jwks_uri"));
    if (rc == 0 && (!where || strlen(where) > HTTP_FETCH_URL_MAX))
        rc = error_set(err, -E_UNAVAILABLE, "%s names no jwks_uri", url);
    if (rc == 0)
        rc = get_json(env, sources, where, deadline, ret_set, err);
    json_decref(about);
    return rc;
}

int web_keys_get(struct web_keys *keys, struct env *env, const char *account, const char *issuer, bool again, json_t **ret_set,
                 struct error *err)
{
    struct provider *p = find(keys, account, issuer);
    int64_t          now = env_now(env);
    json_t          *set = NULL;
    int              rc = 0;

    if (!p)
        return error_set(err, -E_OVERLOAD, "too many providers are being asked");
    p->used = ++keys->clock;
    while (p->asking) {
        if (p->waiting == WEB_KEYS_WAITING_MAX)
            return error_set(err, -E_OVERLOAD, "too many wait for the keys of %s", issuer);
        p->waiting++;
        rc = waitq_wait(&p->answered, now + WEB_KEYS_TIMEOUT_MS * NS_PER_MS);
        p->waiting -= rc != 0;   /* Whoever was woken is counted off. */
        if (rc || !p->issuer || strcmp(p->issuer, issuer) != 0)   /* It made room for another one. */
            return error_set(err, rc ? rc : -E_UNAVAILABLE, "the keys of %s did not come in time", issuer);
        again = false;
    }
    bool stale = !p->set || again || now - p->had_ns > WEB_KEYS_FRESH_S * NS_PER_S;
    if (stale && (p->asked_ns == 0 || now - p->asked_ns > WEB_KEYS_RETRY_S * NS_PER_S) && may_ask(keys, account)) {
        p->asking = true;
        p->asker = account;
        p->asked_ns = now;
        rc = ask(env, keys->sources, issuer, &set, err);
        p->asking = false;
        if (rc == 0) {
            json_decref(p->set);
            p->set = set;
            p->had_ns = env_now(env);
        } else {
            log_warn("web_keys.failed", "issuer=\"%s\" error=%s why=\"%s\"", issuer, error_name(rc), err->text);
        }
        p->waiting = 0;
        waitq_wake_all(&p->answered);
    }
    if (!p->set)
        return error_set(err, -E_UNAVAILABLE, "the keys of %s cannot be had now", issuer);
    *ret_set = json_incref(p->set);
    return 0;
}
