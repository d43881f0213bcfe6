/* Storing, caching and applying the setting for quoted ETags. */
#include "proxy/swift/etag.h"

#include <xxhash.h>

#include "base/array.h"

enum { ETAG_CACHE_MS = 2000, ACCOUNT_READ_MS = 1000, ACCOUNT_ARENA_MAX = 1024 * 1024 };

#define SETTING SLICE("swift-quoted-etags") /* A container document. */

/* False: the request leaves the setting as it is. */
static bool asked(const struct call *c, const char *header, const char *remove, struct slice *ret_value)
{
    struct slice value = http_header(c->rq, header);
    bool removed = http_header(c->rq, remove).size > 0;

    *ret_value = removed || !value.size ? SLICE_NONE : slice_str(header_true(value) ? "True" : "False");
    return removed || value.data;
}

int etag_account_changes(struct call *c, struct config_changes *changes)
{
    struct slice *value = arena_new(c->arena, struct slice);

    if (!value)
        return -ENOMEM;
    if (asked(c, "X-Account-Rfc-Compliant-Etags", "X-Remove-Account-Rfc-Compliant-Etags", value))
        changes->quoted_etags = value;
    return 0;
}

int etag_container_changes(struct call *c, struct config_changes *changes)
{
    struct meta_change change = {.name = SETTING};

    if (!asked(c, "X-Container-Rfc-Compliant-Etags", "X-Remove-Container-Rfc-Compliant-Etags", &change.value))
        return 0;
    return ARRAY_APPEND(c->arena, changes->documents, changes->document_count, change);
}

struct slice etag_setting(const struct container *container)
{
    return container_document(container, SETTING);
}

static struct etag_slot *slot_of(const struct call *c)
{
    return &c->swift->etag_cache[XXH3_64bits(c->account.data, c->account.size) % ETAG_CACHE_SLOTS];
}

/* An object whose own drives answer is served while the account's do not, with the setting that was last seen. */
int etag_read_account(struct call *c)
{
    struct etag_slot *slot = slot_of(c);
    int64_t now = env_now(c->rq->env), until = now + ETAG_CACHE_MS * NS_PER_MS;
    bool cached = slice_equal(slice_str(slot->account), c->account);
    Rs__AccountConfig *config;
    struct arena arena;

    assert(c->account.size <= ACCOUNT_NAME_MAX);
    c->account_quotes = cached && slot->quoted;
    if (cached && now < slot->until)
        return 0;
    if (cached)
        slot->until = until; /* Other requests do not wait for this one's read. */
    arena_init(&arena, ACCOUNT_ARENA_MAX);
    int rc = account_settings(c->os, c->account, now + ACCOUNT_READ_MS * NS_PER_MS, &arena, &config, NULL);
    if (rc == 0)
        c->account_quotes = header_true(pb_slice(config->quoted_etags));
    arena_done(&arena);
    if (rc == -ECANCELED)
        return rc;
    slot = slot_of(c);
    *slot = (struct etag_slot){.until = until, .quoted = c->account_quotes};
    memcpy(slot->account, c->account.data, c->account.size);
    return 0;
}

void etag_forget_account(struct call *c)
{
    *slot_of(c) = (struct etag_slot){0};
}

void reply_etag(struct call *c, struct slice tag, bool quoted)
{
    if (quoted || c->container_quotes == QUOTES_ON ||
        (c->container_quotes == QUOTES_UNSET && c->account_quotes))
        http_reply_headerf(c->rq, "Etag", "\"%.*s\"", SLICE_ARG(tag));
    else
        http_reply_header(c->rq, "Etag", tag);
}
