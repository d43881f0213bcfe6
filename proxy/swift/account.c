/* proxy/swift/account.c - GET, HEAD and POST of accounts. */
#include <stdio.h>

#include "proxy/swift/account_acl.h"
#include "proxy/swift/etag.h"
#include "proxy/swift/listing.h"
#include "proxy/swift/made_keys.h"

enum { PAGE_ARENA_MAX = 16 * 1024 * 1024, PAGE_TEXT_MAX = 32 * 1024 * 1024 };

/* What each storage policy has of the account: known when one step of its list has all containers. */
struct usage {
    bool     known;
    uint64_t containers[POLICIES_MAX], objects[POLICIES_MAX], bytes[POLICIES_MAX];
};

WAITS static int usage_of(struct call *c, struct usage *usage)
{
    struct row_range       range = { .limit = LIST_STEP };
    struct container_item *items;
    struct arena           arena;
    uint32_t               n = 0;
    bool                   more = false;

    arena_init(&arena, PAGE_ARENA_MAX);
    int rc = account_list(c->os, c->account, &range, call_deadline(c), &arena, &items, &n, &more, &c->err);
    for (uint32_t i = 0; rc == 0 && i < n; i++)
        if (items[i].policy < POLICIES_MAX) {
            usage->containers[items[i].policy]++;
            usage->objects[items[i].policy] += items[i].count;
            usage->bytes[items[i].policy] += items[i].bytes;
        }
    usage->known = rc == 0 && !more;
    arena_done(&arena);
    return rc == -ENOMEM ? 0 : rc;
}

static void usage_headers(struct call *c, const struct usage *usage)
{
    const struct policy *p;

    for (uint32_t i = 0; usage->known && i < POLICIES_MAX && (p = object_service_policy_at(c->os, i)) != NULL; i++) {
        const struct { const char *name; uint64_t n; } facts[] = {
            { "Container-Count", usage->containers[i] }, { "Object-Count", usage->objects[i] }, { "Bytes-Used", usage->bytes[i] },
        };
        for (size_t k = 0; usage->containers[i] && k < 3; k++) {
            char name[POLICY_NAME_MAX + 64];
            snprintf(name, sizeof name, "X-Account-Storage-Policy-%s-%s", p->name, facts[k].name);
            http_reply_number(c->rq, name, facts[k].n);
        }
    }
}

static void account_headers(struct call *c, int status, const struct account *a, const struct usage *usage)
{
    struct http_request    *rq = c->rq;
    struct identity_project project;

    http_reply_begin(rq, status);
    if (account_project(c, c->account, &project))
        http_reply_header(rq, "X-Account-Project-Domain-Id", slice_str(project.domain_id));
    http_reply_number(rq, "X-Account-Container-Count", a->containers);
    http_reply_number(rq, "X-Account-Object-Count", a->objects);
    http_reply_number(rq, "X-Account-Bytes-Used", a->bytes);
    if (a->config->created_us) {
        reply_time(rq, "X-Timestamp", a->config->created_us);
        reply_time(rq, "X-Put-Timestamp", a->config->modified_us);
    } else {
        reply_time(rq, "X-Timestamp", (uint64_t)(env_wall(rq->env) / NS_PER_US));
    }
    usage_headers(c, usage);
    http_reply_header(rq, "Accept-Ranges", SLICE("bytes"));
    list_vary(c);
    if (a->config->quoted_etags.len)
        http_reply_header(rq, "X-Account-Rfc-Compliant-Etags", pb_slice(a->config->quoted_etags));
    reply_settings(c, "X-Account-Meta-", a->config->meta, a->config->n_meta);
    if (c->owner && a->config->acl.len)
        http_reply_header(rq, "X-Account-Access-Control", pb_slice(a->config->acl));
    if (a->config->limited)
        http_reply_number(rq, "X-Account-Meta-Quota-Bytes", a->config->quota_bytes);
}

/* Reads the page in steps and writes its text. */
WAITS static int account_page(struct call *c, const struct list_request *list, struct text *text, uint32_t *ret_count)
{
    struct row_range range = list->range;
    struct arena     arena;
    uint32_t         count = 0, step = LIST_STEP;
    bool             more = true;
    int              rc = 0;

    arena_init(&arena, PAGE_ARENA_MAX);
    list_open(text, list->format, true, c->account);
    while (rc == 0 && more && count < list->limit) {
        struct container_item *items;
        uint32_t               n;

        arena_reset(&arena);
        range.limit = list->limit - count < step ? list->limit - count : step;
        rc = account_list(c->os, c->account, &range, call_deadline(c), &arena, &items, &n, &more, &c->err);
        if (rc == -ENOMEM && step > 1) {
            step = step / 4 ? step / 4 : 1;
            rc = 0;
            continue;
        }
        for (uint32_t i = 0; rc == 0 && i < n; i++) {
            if (items[i].folded && (slice_equal(items[i].name, range.after) || slice_equal(items[i].name, range.before)))
                continue;   /* A marker stands for all that it folds. */
            struct list_entry e = { .name = items[i].name, .folded = items[i].folded, .count = items[i].count,
                                    .bytes = items[i].bytes, .modified_us = items[i].modified_us };
            list_container(text, list->format, count == 0, &e);
            count++;
        }
        if (rc == 0 && n == 0)
            break;
        if (rc == 0) {
            range.after = arena_dup(c->arena, items[n - 1].name);
            rc = range.after.data ? 0 : -ENOMEM;
        }
    }
    list_close(text, list->format, true);
    arena_done(&arena);
    if (rc == 0 && text->failed)
        rc = -ENOMEM;
    *ret_count = count;
    return rc;
}

int account_get_call(struct call *c)
{
    struct list_request list;
    struct account      account;
    struct usage        usage = { 0 };
    struct text         text = { .limit = PAGE_TEXT_MAX };
    uint32_t            count = 0;
    int                 rc = access_account(c, false);

    if (rc == 0)
        rc = c->rq->head ? list_format_of(c, &list.format) : list_parse(c, &list);
    if (rc == 0)
        rc = account_get(c->os, c->account, call_deadline(c), c->arena, &account, &c->err);
    if (rc == 0)
        rc = usage_of(c, &usage);
    if (rc)
        return rc;
    if (c->rq->head) {
        account_headers(c, 204, &account, &usage);
        http_reply_header(c->rq, "Content-Type", slice_str(list_type(c, list.format)));
        http_reply_empty(c->rq);
        return 0;
    }
    rc = account_page(c, &list, &text, &count);
    if (rc == 0) {
        bool empty = count == 0 && list.format == LIST_PLAIN;
        account_headers(c, empty ? 204 : 200, &account, &usage);
        if (empty)
            http_reply_header(c->rq, "Content-Type", slice_str(list_type(c, list.format)));
        if (empty)
            http_reply_empty(c->rq);
        else
            http_reply_body(c->rq, list_type(c, list.format), text_slice(&text));
    }
    text_done(&text);
    return rc;
}

static int acl_change(struct call *c, struct slice *acl, struct config_changes *changes)
{
    struct slice header = http_header(c->rq, "X-Account-Access-Control");
    const char  *why;

    if (!header.data && !http_header(c->rq, "X-Remove-Account-Access-Control").data)
        return 0;
    changes->account_acl = acl;
    int rc = account_acl_clean(c->arena, header, acl, &why);
    if (rc != -E_SYNTAX)
        return rc;
    c->why = arena_printf(c->arena, "X-Account-Access-Control invalid: %s\n\nInput: %.*s\n", why, SLICE_ARG(header));
    return 400;
}

int account_post_call(struct call *c)
{
    struct config_changes changes = { 0 };
    struct meta_change   *meta;
    struct slice          quota = http_header(c->rq, "X-Account-Meta-Quota-Bytes"), acl;
    uint64_t              quota_bytes = UINT64_MAX;
    uint32_t              n = 0;
    int                   rc = access_account(c, true);

    if (rc == 0)
        rc = meta_changes(c, "Account", &meta, &changes.meta_count);
    if (rc == 0)
        rc = acl_change(c, &acl, &changes);
    if (rc == 0)
        rc = etag_account_changes(c, &changes);
    if (rc)
        return rc;
    /* The quota is no metadata of the account's own: only a reseller may set it. */
    for (uint32_t i = 0; i < changes.meta_count; i++)
        if (!slice_equal(meta[i].name, SLICE("quota-bytes")))
            meta[n++] = meta[i];
    if (n != changes.meta_count) {
        if (!c->reseller)
            return 403;
        if (quota.size && !slice_u64(quota, &quota_bytes)) {
            c->why = "Invalid bytes quota.";
            return 400;
        }
        changes.quota_bytes = &quota_bytes;
    }
    changes.meta = meta;
    changes.meta_count = n;
    rc = made_keys_add_makers(c, &changes);
    if (rc)
        return rc;
    rc = account_update(c->os, c->account, &changes, call_deadline(c), c->arena, &c->err);
    etag_forget_account(c);
    if (rc == -E_LIMIT) {
        c->why = arena_str(c->arena, slice_str(c->err.text));
        return 400;
    }
    return rc ? rc : 204;
}
