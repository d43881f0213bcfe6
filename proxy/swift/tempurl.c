/* proxy/swift/tempurl.c - see tempurl.h. What is signed: "METHOD\nEXPIRES\nPATH" by HMAC with SHA-1, SHA-256 or SHA-512 (OpenStack's documentation of the
 * temporary URL middleware). */
#include "proxy/swift/tempurl.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/base64.h"
#include "base/hex.h"
#include "base/http/forwarded.h"
#include "identity/maker.h"
#include "proxy/swift/account_acl.h"
#include "proxy/swift/made_keys.h"

enum { KEYS_MAX = 4 + 2 * LINK_KEYS_MAX /* Writers at the same moment can pass the limit. */, SIGNATURE_MAX = 2 * EVP_MAX_MD_SIZE };

static const char key_name[] = "temp-url-key";

bool tempurl_shows(const struct call *c, const Rs__MetaItem *item)
{
    return !slice_starts(pb_slice(item->name), slice_str(key_name)) || (c->owner && !made_key_name(item).size);
}

bool tempurl_asked(const struct http_request *rq)
{
    return http_query(rq, "temp_url_sig").data || http_query(rq, "temp_url_expires").data;
}

/* --- Keys. --- */

struct keys {
    struct slice key[KEYS_MAX], maker[KEYS_MAX];
    uint32_t     count, of_account;       /* The account's come first. */
};

static int add_keys(struct keys *keys, Rs__MetaItem *const *meta, size_t count, struct arena *arena)
{
    for (size_t i = 0; i < count && keys->count < KEYS_MAX; i++) {
        struct slice name = slice_of(meta[i]->name.data, meta[i]->name.len);
        if (!slice_equal(name, slice_str(key_name)) && !slice_equal(name, SLICE("temp-url-key-2")) && !made_key_is_link_key(name))
            continue;
        struct slice maker = made_key_maker(meta, count, name);
        keys->maker[keys->count] = maker.size ? arena_dup(arena, maker) : SLICE_NONE;
        if (maker.size && !keys->maker[keys->count].data)
            return -ENOMEM;
        keys->key[keys->count] = arena_dup(arena, slice_of(meta[i]->value.data, meta[i]->value.len));
        if (!keys->key[keys->count++].data)
            return -ENOMEM;
    }
    return 0;
}

WAITS static int find_keys(struct call *c, struct keys *keys)
{
    Rs__AccountConfig *config;
    struct container  *container;
    int                rc = account_settings(c->os, c->account, call_deadline(c), c->arena, &config, &c->err);

    if (rc == 0)
        rc = add_keys(keys, config->meta, config->n_meta, c->arena);
    keys->of_account = keys->count;
    if (rc)
        return rc;
    c->keys_shared = account_acl_has_admins(pb_slice(config->acl));
    /* Not from the cache: a key that was changed through another proxy must bind at once. */
    rc = container_open(c->os, c->account, c->container, true, call_deadline(c), &container, &c->err);
    if (rc)
        return rc == -ENOENT ? 0 : rc;
    rc = add_keys(keys, container->config->meta, container->config->n_meta, c->arena);
    if (rc == 0)
        rc = add_keys(keys, container->config->documents, container->config->n_documents, c->arena);
    container_unref(container);
    return rc;
}

/* --- The signature. --- */

/* "HEX", whose length tells the digest, or "sha256:BASE64URL". The bytes; NULL: it is neither. */
static const EVP_MD *signature_parse(struct slice text, uint8_t *out)
{
    static const struct { const char *name; size_t size; const EVP_MD *(*md)(void); } digests[] = {
        { "sha1:", 20, EVP_sha1 }, { "sha256:", 32, EVP_sha256 }, { "sha512:", 64, EVP_sha512 },
    };

    for (size_t i = 0; i < sizeof digests / sizeof *digests; i++) {
        size_t size = digests[i].size;
        if (text.size == 2 * size)
            return hex_decode(out, size, text) ? digests[i].md() : NULL;
        if (!slice_starts(text, slice_str(digests[i].name)) || text.size > SIGNATURE_MAX)
            continue;
        text = slice_from(text, strlen(digests[i].name));
        size_t got = 0;
        return base64_decode_any(out, size, text, &got) == 0 && got == size ? digests[i].md() : NULL;
    }
    return NULL;
}

/* By key number i, whose maker must still be there. */
static bool is_signed(struct call *c, const struct keys *keys, uint32_t i, const EVP_MD *md, const uint8_t *signature, const char *text)
{
    struct slice key = keys->key[i];
    uint8_t  mac[EVP_MAX_MD_SIZE];
    unsigned size = 0;

    return key.size && HMAC(md, key.data, (int)key.size, (const uint8_t *)text, strlen(text), mac, &size) != NULL &&
           CRYPTO_memcmp(mac, signature, size) == 0 && maker_is_present(c->swift->identity, keys->maker[i]);
}

/* Which methods may have been signed for this one: who may read or write may look. */
static const char *const *methods_of(const struct http_request *rq)
{
    static const char *const head[] = { "HEAD", "GET", "POST", "PUT", NULL };
    static const char *const one[][2] = { { "GET" }, { "PUT" }, { "POST" }, { "DELETE" } };

    if (rq->head)
        return head;
    for (size_t i = 0; i < sizeof one / sizeof *one; i++)
        if (slice_equal(rq->method, slice_str(one[i][0])))
            return one[i];
    return NULL;
}

/* Unix seconds, or "2026-01-31T12:00:00Z". */
static bool expires_parse(struct slice text, uint64_t *ret_s)
{
    uint64_t us;

    if (slice_u64(text, ret_s))
        return true;
    if (!time_parse(text, &us))
        return false;
    *ret_s = us / 1000000;
    return true;
}

/* The path, or "prefix:" and the part of it that was signed. NULL: the object is not beneath the prefix. */
static const char *signed_path(struct call *c)
{
    struct slice prefix = http_query(c->rq, "temp_url_prefix"), path = c->rq->path;

    if (!prefix.data)
        return arena_str(c->arena, path);
    if (!slice_starts(c->object, prefix))
        return NULL;
    path.size -= c->object.size - prefix.size;
    return arena_printf(c->arena, "prefix:%.*s", SLICE_ARG(path));
}

static bool client_in_range(struct call *c, struct slice range)
{
    struct http_proxies *ranges = arena_new(c->arena, struct http_proxies);
    const char          *text = arena_str(c->arena, range);
    char                 client[CONN_ADDRESS_MAX];

    http_client_address(c->rq, client);
    return ranges && text && strlen(text) == range.size && http_proxies_add(ranges, text) == 0 && http_proxies_trust(ranges, client);
}

int tempurl_check_form(struct call *c, const char *text, struct slice signed_as)
{
    static const struct tempurl upload[] = { { .write = true, .form = true }, { .write = true, .form = true, .by_account = true } };
    uint8_t                     signature[EVP_MAX_MD_SIZE];
    const EVP_MD               *md = signature_parse(signed_as, signature);
    struct keys                 keys = { 0 };
    int                         rc = md ? find_keys(c, &keys) : 401;

    for (uint32_t i = 0; rc == 0 && i < keys.count; i++)
        if (is_signed(c, &keys, i, md, signature, text)) {
            c->temp = &upload[i < keys.of_account];
            return 0;
        }
    return rc ? rc : 401;
}

/* Refuses what would reach beyond the one object that was signed. */
static int check_reach(struct call *c)
{
    static const char *const headers[] = { "X-Object-Manifest", "X-Symlink-Target", "X-Copy-From" };
    static const char *const parameters[] = { "multipart-manifest", "extract-archive", "bulk-delete" };

    for (size_t i = 0; c->temp->write && i < sizeof headers / sizeof *headers; i++)
        if (http_header(c->rq, headers[i]).data) {
            c->why = arena_printf(c->arena, "The header '%s' is not allowed in this tempurl", headers[i]);
            return 400;
        }
    for (size_t i = 0; c->temp->write && i < sizeof parameters / sizeof *parameters; i++)
        if (http_query(c->rq, parameters[i]).data) {
            c->why = arena_printf(c->arena, "The parameter '%s' is not allowed in this tempurl", parameters[i]);
            return 400;
        }
    return 0;
}

int tempurl_check(struct call *c)
{
    struct http_request *rq = c->rq;
    const char *const   *method = methods_of(rq);
    uint8_t              signature[EVP_MAX_MD_SIZE];
    const EVP_MD        *md = signature_parse(http_query(rq, "temp_url_sig"), signature);
    uint64_t             expires;
    struct keys          keys = { 0 };
    bool                 dated = expires_parse(http_query(rq, "temp_url_expires"), &expires);
    const char          *path = signed_path(c);
    struct slice         range = http_query(rq, "temp_url_ip_range");

    c->why = "401 Unauthorized: Temp URL invalid\n";
    if (!c->object.size || !method || !md || !dated || !path || (int64_t)expires < env_wall(rq->env) / NS_PER_S)
        return 401;
    if (range.size && !client_in_range(c, range))
        return 401;
    int rc = find_keys(c, &keys);
    if (rc)
        return rc;
    for (; *method; method++) {
        const char *text = arena_printf(c->arena, "%s%.*s%s%s\n%llu\n%s", range.size ? "ip=" : "", SLICE_ARG(range), range.size ? "\n" : "", *method,
                                        (unsigned long long)expires, path);
        for (uint32_t i = 0; text && i < keys.count; i++) {
            if (!is_signed(c, &keys, i, md, signature, text))
                continue;
            struct tempurl *temp = arena_new(c->arena, struct tempurl);
            if (!temp)
                return -ENOMEM;
            bool reads = rq->head || slice_equal(rq->method, SLICE("GET"));
            *temp = (struct tempurl) { .read = reads, .write = !reads, .by_account = i < keys.of_account, .expires_s = (int64_t)expires,
                                       .filename = http_query(rq, "filename"), .inlined = http_query(rq, "inline").data != NULL };
            c->temp = temp;
            c->why = NULL;
            return check_reach(c);
        }
    }
    return 401;
}

bool tempurl_allows(const struct call *c, const struct container *container, struct slice account, enum access_kind kind)
{
    if (account.size && !slice_equal(account, c->account))
        return false;
    if (!c->temp->by_account && (!container || !slice_equal(container->name, c->container)))
        return false;
    return kind == ACCESS_OBJECT_READ ? c->temp->read : kind == ACCESS_OBJECT_WRITE && c->temp->write;
}

void tempurl_headers(struct call *c, struct slice object, struct slice stored)
{
    while (object.size > 1 && object.data[object.size - 1] == '/')
        object.size--;
    const uint8_t *slash = memrchr(object.data, '/', object.size);
    struct slice   name = c->temp->filename.size ? c->temp->filename : slash ? slice_from(object, (size_t)(slash + 1 - object.data)) : object;
    const char    *how = c->temp->inlined ? "inline" : "attachment";
    char           date[32];

    if (c->temp->inlined && !c->temp->filename.size) {
        http_reply_header(c->rq, "Content-Disposition", SLICE("inline"));
    } else if (stored.size && !c->temp->filename.size) {
        http_reply_header(c->rq, "Content-Disposition", stored);
    } else {
        http_reply_headerf(c->rq, "Content-Disposition", "%s; filename=\"%.*s\"; filename*=UTF-8''%.*s", how,
                           SLICE_ARG(http_quote(c->arena, name, " /")), SLICE_ARG(http_quote(c->arena, name, "/")));
    }
    http_date(c->temp->expires_s, date);
    http_reply_header(c->rq, "Expires", slice_str(date));
}
