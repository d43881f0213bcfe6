/* control/etcd.c - a control store whose truth is in an etcd cluster.
 *
 * Reads are linearizable, except in control_poll(). A change whose answer did not come is looked up by its marker (marker.h). Keys are below a root,
 * so that an etcd may serve others, too. */
#include "control/etcd.h"

#include <stdio.h>
#include <stdlib.h>

enum { PAGE_FIRST = 256, PAGE_MIN = 8, PAGE_BYTES = 8 * 1024 * 1024 };

static struct etcd *etcd_of(struct control *control) { return (struct etcd *)control; }
static uint64_t     revision_of(const json_t *answer) { return etcd_number(json_object_get(answer, "header"), "revision"); }

/* --- Reading. --- */

/* 'revision' 0: the newest. 'limit' 0: keys are counted, and not read. */
WAITS static int read_page(struct etcd *e, struct slice from, struct slice to, bool single, uint32_t limit, uint64_t revision, json_t **ret_answer)
{
    struct text      text = { .limit = ETCD_TEXT_MAX };
    struct etcd_poll read = { .from = from, .to = to, .single = single, .limit = limit };
    bool             repeatable = revision == 0 && limit > 0;   /* A count is asked for the sake of its revision. */

    if (repeatable && (*ret_answer = etcd_poll_find(e, &read)) != NULL)
        return 0;
    text_lit(&text, "{\"key\":");
    etcd_add_key(&text, e, from);
    if (!single) {
        text_lit(&text, ",\"range_end\":");
        etcd_add_end(&text, e, to);
    }
    text_lit(&text, ",\"limit\":\"");
    text_number(&text, limit);
    text_lit(&text, "\",\"revision\":\"");
    text_number(&text, revision);
    if (limit == 0)
        text_lit(&text, "\",\"count_only\":true}");
    else
        text_lit(&text, "\"}");
    int rc = etcd_call(e, "/v3/kv/range", &text, ret_answer, NULL);
    if (rc == 0 && repeatable)
        etcd_poll_keep(e, &read, *ret_answer);
    text_done(&text);
    return rc;
}

int etcd_revision(struct etcd *e, uint64_t *ret_revision)
{
    json_t *answer;
    int     rc = read_page(e, SLICE("-"), SLICE_NONE, true, 0, 0, &answer);

    if (rc == 0) {
        *ret_revision = revision_of(answer);
        json_decref(answer);
    }
    return rc;
}

WAITS static int etcd_get(struct control *control, struct slice key, struct arena *arena, struct control_entry *ret_entry)
{
    struct etcd *e = etcd_of(control);
    json_t      *answer;
    int          rc = read_page(e, key, SLICE_NONE, true, 1, 0, &answer);

    if (rc)
        return rc;
    const json_t *kv = json_array_get(json_object_get(answer, "kvs"), 0);
    rc = kv ? etcd_read_entry(e, kv, arena, ret_entry) : -ENOENT;
    json_decref(answer);
    return rc;
}

/* What was read of a range so far. */
struct reading {
    struct control_entry *entries;
    uint32_t              count, capacity;
    size_t                bytes;
    bool                  more;
    uint64_t              revision;
};

static int take_page(struct etcd *e, const json_t *answer, size_t bytes_max, struct arena *arena, struct reading *r)
{
    const json_t *kvs = json_object_get(answer, "kvs"), *kv;
    uint32_t      n = (uint32_t)json_array_size(kvs);
    size_t        i;

    if (r->revision == 0)
        r->revision = revision_of(answer);
    r->more = json_is_true(json_object_get(answer, "more"));
    if (r->count + n > r->capacity || r->entries == NULL) {
        struct control_entry *larger = arena_array(arena, struct control_entry, r->count + n + 1);
        if (!larger)
            return -ENOMEM;
        if (r->count)
            memcpy(larger, r->entries, r->count * sizeof *larger);
        r->entries = larger;
        r->capacity = r->count + n;
    }
    json_array_foreach (kvs, i, kv) {
        struct control_entry entry;
        int                  rc = etcd_read_entry(e, kv, arena, &entry);
        if (rc)
            return rc;
        r->bytes += entry.key.size + entry.value.size;
        if (r->count && r->bytes > bytes_max) {
            r->more = true;
            return 0;
        }
        r->entries[r->count++] = entry;
    }
    return 0;
}

/* In pages of one revision: how large entries are shows only when they are there. */
WAITS static int etcd_range(struct control *control, struct slice from, struct slice to, uint32_t limit, size_t bytes_max, struct arena *arena,
                            struct control_entry **ret_entries, uint32_t *ret_count, bool *ret_more, uint64_t *ret_revision)
{
    struct etcd   *e = etcd_of(control);
    struct reading r = { 0 };
    uint32_t       page = PAGE_FIRST;

    do {
        json_t *answer;
        int     rc = read_page(e, from, to, false, page < limit - r.count ? page : limit - r.count, r.revision, &answer);
        if (rc == -E_LIMIT && page > PAGE_MIN) {   /* More than one answer may hold. */
            page /= 4;
            r.more = true;
            continue;
        }
        if (rc)
            return rc == -E_COMPACTED ? -E_OVERLOAD : rc;   /* Too much changed between two pages. */
        rc = take_page(e, answer, bytes_max, arena, &r);
        json_decref(answer);
        if (rc)
            return rc;
        if (r.count) {
            struct slice last = r.entries[r.count - 1].key;
            from = slice_of(last.data, last.size + 1);   /* Behind it is a zero: read_bytes() of etcd_text.c leaves room. */
            page = (uint32_t)(PAGE_BYTES / (r.bytes / r.count + 1)) + PAGE_MIN;
        }
    } while (r.more && r.count < limit && r.bytes <= bytes_max);
    *ret_entries = r.entries;
    *ret_count = r.count;
    *ret_more = r.more;
    *ret_revision = r.revision;
    return 0;
}

/* --- Changing. --- */

/* The bound of the embedded store; what else is created meanwhile may pass it here. */
WAITS static int check_deletes(struct etcd *e, const struct control_op *ops, uint32_t op_count, struct arena *arena)
{
    for (uint32_t i = 0; i < op_count; i++) {
        json_t      *answer;
        struct slice end;
        if (ops[i].kind != CONTROL_DELETE_PREFIX)
            continue;
        int rc = control_prefix_end(arena, ops[i].key, &end);
        if (rc == 0)
            rc = read_page(e, ops[i].key, end, false, 0, 0, &answer);
        if (rc)
            return rc;
        uint64_t count = etcd_number(answer, "count");
        json_decref(answer);
        if (count > CONTROL_DELETE_MAX)
            return -E_LIMIT;
    }
    return 0;
}

/* 'marker' may be NULL. */
WAITS static int send_txn(struct control *control, struct marker *marker, struct marked_txn *txn, uint32_t patience_ms)
{
    struct etcd *e = etcd_of(control);
    struct text  text = { .limit = ETCD_TEXT_MAX };
    struct arena arena;
    json_t      *answer = NULL;

    arena_init(&arena, 2 * (size_t)ETCD_TEXT_MAX);
    int rc = check_deletes(e, txn->ops, txn->op_count, &arena);
    if (rc == 0)
        rc = etcd_add_txn(&text, e, txn, marker, &arena);
    if (rc == 0)
        rc = txn->op_count ? etcd_call_once(e, &text, patience_ms, &answer) : etcd_call(e, "/v3/kv/txn", &text, &answer, NULL);
    if (rc == 0)
        rc = etcd_read_txn(e, answer, txn, marker, &arena);
    json_decref(answer);
    text_done(&text);
    arena_done(&arena);
    return rc;
}

WAITS static int etcd_txn(struct control *control, const struct control_compare *compares, uint32_t compare_count, const struct control_op *ops,
                          uint32_t op_count, uint64_t *ret_revision, uint32_t *ret_failed, bool *ret_changed)
{
    struct marked_txn txn = { compares, ops, compare_count, op_count, 0, 0, 0 };
    int               rc = send_txn(control, NULL, &txn, CONTROL_CALL_MS);

    (void)ret_changed;
    *ret_revision = txn.revision;
    *ret_failed = txn.failed;
    return rc;
}

/* --- Leases. --- */

WAITS static int lease_call(struct etcd *e, const char *path, const char *field, uint64_t n, json_t **ret_answer, bool *ret_repeated)
{
    char        body[64];
    struct text text = { .limit = sizeof body };

    snprintf(body, sizeof body, "{\"%s\":\"%llu\"}", field, (unsigned long long)n);
    text_add(&text, slice_str(body));
    int rc = etcd_call(e, path, &text, ret_answer, ret_repeated);
    text_done(&text);
    return rc;
}

/* One that was granted twice expires unused. */
WAITS static int etcd_lease_grant(struct control *control, uint32_t ttl_s, uint64_t *ret_lease)
{
    json_t *answer;
    int     rc = lease_call(etcd_of(control), "/v3/lease/grant", "TTL", ttl_s, &answer, NULL);

    if (rc)
        return rc;
    uint64_t lease = etcd_number(answer, "ID");
    json_decref(answer);
    if (lease == 0)
        return -E_CORRUPT;
    *ret_lease = lease;
    return 0;
}

WAITS static int etcd_lease_keep(struct control *control, uint64_t lease)
{
    json_t *answer;
    int     rc = lease_call(etcd_of(control), "/v3/lease/keepalive", "ID", lease, &answer, NULL);

    if (rc)
        return rc;
    const json_t *result = json_object_get(answer, "result");
    rc = result == NULL ? etcd_error(answer) : etcd_number(result, "TTL") ? 0 : -ENOENT;
    json_decref(answer);
    return rc;
}

WAITS static int etcd_lease_revoke(struct control *control, uint64_t lease)
{
    json_t *answer;
    bool    repeated;
    int     rc = lease_call(etcd_of(control), "/v3/lease/revoke", "ID", lease, &answer, &repeated);

    if (rc == 0)
        json_decref(answer);
    return rc == -ENOENT && repeated ? 0 : rc;
}

/* --- Markers. --- */

WAITS static int marker_lease(struct control *control, uint64_t *ret_lease)
{
    struct etcd *e = etcd_of(control);
    int64_t      now = env_now(control->env);
    uint64_t     lease = e->marker_lease;
    int          rc = lease && now < e->marker_lease_until ? etcd_lease_keep(control, lease) : -ENOENT;

    if (rc == -ENOENT && (rc = etcd_lease_grant(control, MARKER_LEASE_S, &lease)) == 0) {
        e->marker_lease = lease;
        e->marker_lease_until = now + MARKER_RENEW_S * NS_PER_S;
    }
    if (rc == 0)
        *ret_lease = lease;
    return rc;
}

WAITS static int marker_settle(struct control *control, struct marker *marker, uint32_t patience_ms, bool *ret_applied)
{
    struct text text = { .limit = ETCD_TEXT_MAX };
    json_t     *answer = NULL;

    etcd_add_settle(&text, etcd_of(control), marker);
    int rc = etcd_call_once(etcd_of(control), &text, patience_ms, &answer);
    if (rc == 0)
        rc = etcd_read_settle(answer, marker, ret_applied);
    json_decref(answer);
    text_done(&text);
    return rc;
}

static const struct marker_ops etcd_marker_ops = { .lease = marker_lease, .send = send_txn, .settle = marker_settle };

/* --- Opening and closing. --- */

static void etcd_free(struct etcd *e)
{
    while (e->idles)
        conn_free(e->idle[--e->idles].conn);
    etcd_poll_forget_all(e);
    tls_free(e->tls);
    free((void *)(uintptr_t)e->root.data);
    free(e);
}

WAITS static void etcd_close(struct control *control)
{
    struct etcd *e = etcd_of(control);

    control->closing = true;
    for (struct etcd_busy *b = e->busy; b; b = b->next)
        etcd_interrupt(b);
    event_set(&e->closed);
    etcd_watch_close_all(e, false);
    control_drain(control);
    etcd_watch_close_all(e, true);
    etcd_free(e);
}

static const struct control_ops etcd_ops = {
    .get = etcd_get,
    .recheck = etcd_recheck,
    .range = etcd_range,
    .txn = etcd_txn,
    .watch = etcd_watch,
    .watch_next = etcd_watch_next,
    .watch_free = etcd_watch_free,
    .lease_grant = etcd_lease_grant,
    .lease_keep = etcd_lease_keep,
    .lease_revoke = etcd_lease_revoke,
    .close = etcd_close,
};

/* "https://10.0.0.1:2379 https://10.0.0.2:2379", by blanks or commas. */
static int read_members(struct etcd *e, const char *members, struct error *err)
{
    for (const char *at = members + strspn(members, " ,"); *at;) {
        struct etcd_member *m = &e->member[e->members];
        size_t              size = strcspn(at, " ,");
        if (e->members == CONTROL_ETCD_MEMBERS_MAX)
            return error_set(err, -E_LIMIT, "more than %d members of etcd", CONTROL_ETCD_MEMBERS_MAX);
        if (size < sizeof m->text)
            memcpy(m->text, at, size);
        if (size >= sizeof m->text || http_url_parse(m->text, &m->url) != 0 || strcmp(m->url.target, "/") != 0)
            return error_set(err, -E_SYNTAX, "etcd: '%.*s' is not the URL of a member, as https://10.0.0.1:2379", (int)(size < 100 ? size : 100), at);
        if (m->url.tls && !e->tls)
            return error_set(err, -E_SYNTAX, "etcd: %s needs a CA certificate to verify it", m->text);
        e->members++;
        at += size;
        at += strspn(at, " ,");
    }
    return e->members ? 0 : error_set(err, -E_SYNTAX, "etcd: name at least one member");
}

int control_open_etcd(struct env *env, const struct control_etcd *options, struct control **ret_control, struct error *err)
{
    struct etcd       *e = calloc(1, sizeof *e);
    struct tls_options tls = { .ca_file = options->ca_file, .cert_file = options->cert_file, .key_file = options->key_file };
    const char        *root = options->root ? options->root : "/ringstack/";
    size_t             size = strlen(root);
    char              *copy = strdup(root);
    int                rc = 0;

    if (!e || !copy) {
        free(e);
        free(copy);
        return error_set(err, -ENOMEM, "no memory");
    }
    e->base.ops = &etcd_ops;
    e->writer.ops = &etcd_marker_ops;
    e->base.writer = &e->writer;
    e->base.env = env;
    e->root = slice_of(copy, size);
    if (size == 0 || size > CONTROL_ETCD_ROOT_MAX || root[size - 1] != '/')
        rc = error_set(err, -E_SYNTAX, "etcd: a root ends with '/' and has up to %d bytes", CONTROL_ETCD_ROOT_MAX);
    if (rc == 0 && options->ca_file)
        rc = tls_new_client(&tls, &e->tls, err);
    if (rc == 0)
        rc = read_members(e, options->members, err);
    if (rc)
        etcd_free(e);
    else
        *ret_control = &e->base;
    return rc;
}
