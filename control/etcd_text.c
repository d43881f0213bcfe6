/* control/etcd_text.c - a store's calls in etcd's JSON, and its answers. No I/O. */
#include <stdio.h>
#include <stdlib.h>

#include "base/base64.h"
#include "control/etcd.h"

enum { PIECE = 3072 /* Bytes encoded at once; a multiple of 3. */, TXN_PARTS_MAX = 1024 };

/* --- Values. --- */

static void etcd_add_value(struct text *text, struct slice value)
{
    char code[BASE64_SIZE(PIECE)];

    text_lit(text, "\"");
    for (size_t at = 0; at < value.size; at += PIECE) {
        size_t size = value.size - at < PIECE ? value.size - at : PIECE;
        text_add(text, slice_of(code, base64_encode(code, value.data + at, size)));
    }
    text_lit(text, "\"");
}

void etcd_add_key(struct text *text, const struct etcd *e, struct slice key)
{
    uint8_t whole[CONTROL_ETCD_ROOT_MAX + CONTROL_KEY_MAX + 1];

    if (key.size > CONTROL_KEY_MAX + 1) {
        text->failed = true;
        return;
    }
    memcpy(whole, e->root.data, e->root.size);
    if (key.size)
        memcpy(whole + e->root.size, key.data, key.size);
    etcd_add_value(text, slice_of(whole, e->root.size + key.size));
}

void etcd_add_end(struct text *text, const struct etcd *e, struct slice end)
{
    uint8_t behind[CONTROL_ETCD_ROOT_MAX];

    if (end.size) {
        etcd_add_key(text, e, end);
        return;
    }
    memcpy(behind, e->root.data, e->root.size);
    behind[e->root.size - 1]++;   /* A root ends with '/'. */
    etcd_add_value(text, slice_of(behind, e->root.size));
}

uint64_t etcd_number(const json_t *object, const char *name)
{
    const json_t *member = json_object_get(object, name);

    if (json_is_integer(member))
        return (uint64_t)json_integer_value(member);
    return json_is_string(member) ? strtoull(json_string_value(member), NULL, 10) : 0;
}

static int read_bytes(const json_t *kv, const char *name, struct arena *arena, struct slice *ret)
{
    const json_t *member = json_object_get(kv, name);
    size_t        size = json_string_length(member);
    const char   *text = json_string_value(member);
    uint8_t      *bytes = arena_alloc(arena, size / 4 * 3 + 1);

    if (!bytes)
        return -ENOMEM;
    if (size > 4 * (size_t)CONTROL_VALUE_MAX || base64_decode(bytes, size / 4 * 3, slice_of(text, size), &size))
        return -E_CORRUPT;
    *ret = slice_of(bytes, size);
    return 0;
}

int etcd_read_entry(const struct etcd *e, const json_t *kv, struct arena *arena, struct control_entry *ret)
{
    struct control_entry entry = {
        .create_revision = etcd_number(kv, "create_revision"), .mod_revision = etcd_number(kv, "mod_revision"),
        .version = etcd_number(kv, "version"), .lease = etcd_number(kv, "lease"),
    };
    int rc = read_bytes(kv, "key", arena, &entry.key);

    if (rc == 0)
        rc = read_bytes(kv, "value", arena, &entry.value);
    if (rc == 0 && (!slice_starts(entry.key, e->root) || entry.key.size > e->root.size + CONTROL_KEY_MAX || entry.value.size > CONTROL_VALUE_MAX))
        rc = -E_CORRUPT;
    if (rc)
        return rc;
    entry.key = slice_from(entry.key, e->root.size);
    *ret = entry;
    return 0;
}

/* --- Markers. --- */

#define MARKER_APPLIED "MQ=="   /* "1" */
#define MARKER_VOID    "MA=="   /* "0" */

/* Beside the root, not below it: no range, watch or backup of any release meets it. */
static void add_marker_key(struct text *text, const struct etcd *e, const struct marker *m)
{
    char key[CONTROL_ETCD_ROOT_MAX + 64];

    snprintf(key, sizeof key, "%.*s.markers/%u/%016llx/%u", (int)e->root.size - 1, (const char *)e->root.data, m->node,
             (unsigned long long)m->writer, m->slot);
    text_lit(text, "{\"key\":");
    etcd_add_value(text, slice_str(key));
}

/* Also holds once the lease has taken the marker away; then etcd refuses the put, and the transaction with it. */
static void add_marker_compare(struct text *text, const struct etcd *e, const struct marker *m)
{
    add_marker_key(text, e, m);
    text_lit(text, ",\"target\":\"MOD\",\"result\":\"LESS\",\"mod_revision\":\"");
    text_number(text, m->revision + 1);
    text_lit(text, "\"}");
}

static void add_marker_put(struct text *text, const struct etcd *e, const struct marker *m, const char *value)
{
    text_lit(text, "{\"request_put\":");
    add_marker_key(text, e, m);
    text_lit(text, ",\"value\":\"");
    text_add(text, slice_str(value));
    text_lit(text, "\",\"lease\":\"");
    text_number(text, m->lease);
    text_lit(text, "\"}}");
}

void etcd_add_settle(struct text *text, const struct etcd *e, const struct marker *marker)
{
    text_lit(text, "{\"compare\":[");
    add_marker_compare(text, e, marker);
    text_lit(text, "],\"success\":[");
    add_marker_put(text, e, marker, MARKER_VOID);
    text_lit(text, "],\"failure\":[{\"request_range\":");
    add_marker_key(text, e, marker);
    text_lit(text, "}}]}");
}

static const json_t *range_of(const json_t *answer, size_t i)
{
    return json_object_get(json_array_get(json_object_get(answer, "responses"), i), "response_range");
}

int etcd_read_settle(const json_t *answer, struct marker *marker, bool *ret_applied)
{
    const json_t *kv = json_array_get(json_object_get(range_of(answer, 0), "kvs"), 0);
    const char   *value = json_string_value(json_object_get(kv, "value"));
    bool          voided = json_is_true(json_object_get(answer, "succeeded"));

    if (!voided && !value)
        return -E_CORRUPT;
    marker->revision = voided ? etcd_number(json_object_get(answer, "header"), "revision") : etcd_number(kv, "mod_revision");
    *ret_applied = !voided && strcmp(value, MARKER_APPLIED) == 0;
    return 0;
}

/* --- Transactions. --- */

/* A put, or the keys in [from, to) deleted. */
struct part {
    const struct control_op *put;
    struct slice             from, to;   /* Empty 'to': no end. */
};
struct parts {
    struct part *part;
    uint32_t     count;
};

static bool inside(struct slice key, const struct part *range)
{
    return slice_compare(key, range->from) >= 0 && (range->to.size == 0 || slice_compare(key, range->to) < 0);
}

/* The first key behind 'key'. */
static int successor(struct arena *arena, struct slice key, struct slice *ret)
{
    uint8_t *bytes = arena_alloc(arena, key.size + 1);

    if (!bytes)
        return -ENOMEM;
    memcpy(bytes, key.data, key.size);
    *ret = slice_of(bytes, key.size + 1);   /* An arena's memory is zeroed. */
    return 0;
}

static void drop_puts(struct parts *parts, const struct part *covered)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < parts->count; i++)
        if (!parts->part[i].put || !inside(parts->part[i].put->key, covered))
            parts->part[kept++] = parts->part[i];
    parts->count = kept;
}

static int by_key(const void *a, const void *b)
{
    const struct part *x = a, *y = b;

    if (!x->put || !y->put)
        return !x->put - !y->put;   /* Puts first. */
    return slice_compare(x->put->key, y->put->key);
}

/* etcd refuses to put and to delete a key at once: ranges are cut where puts that came later are. */
static int cut(struct parts *parts, uint32_t puts, const struct part *range, struct arena *arena)
{
    struct slice from = range->from;

    for (uint32_t i = 0; i <= puts; i++) {
        const struct part *put = i < puts ? &parts->part[i] : NULL;
        if (put && (!inside(put->put->key, range) || slice_compare(put->put->key, from) < 0))
            continue;
        struct slice to = put ? put->put->key : range->to;
        if (to.size == 0 || slice_compare(from, to) < 0) {
            if (parts->count == TXN_PARTS_MAX)
                return -E_LIMIT;
            parts->part[parts->count++] = (struct part) { .from = from, .to = to };
        }
        int rc = put ? successor(arena, put->put->key, &from) : 0;
        if (rc)
            return rc;
    }
    return 0;
}

/* What the ops come to, one after another: puts, and ranges that hold none of them. */
static int merge(const struct control_op *ops, uint32_t count, struct arena *arena, struct parts *ret)
{
    struct parts plain = { arena_array(arena, struct part, count + 1), 0 }, done = { arena_array(arena, struct part, TXN_PARTS_MAX), 0 };
    int          rc = plain.part && done.part ? 0 : -ENOMEM;

    for (uint32_t i = 0; i < count && rc == 0; i++) {
        struct part part = { .from = ops[i].key };
        rc = ops[i].kind == CONTROL_DELETE_PREFIX ? control_prefix_end(arena, ops[i].key, &part.to) : successor(arena, ops[i].key, &part.to);
        if (rc)
            break;
        drop_puts(&plain, &part);
        part.put = ops[i].kind == CONTROL_PUT ? &ops[i] : NULL;
        plain.part[plain.count++] = part;
    }
    if (rc)
        return rc;
    qsort(plain.part, plain.count, sizeof plain.part[0], by_key);
    for (uint32_t i = 0; i < plain.count && plain.part[i].put; i++)
        done.part[done.count++] = plain.part[i];
    uint32_t puts = done.count;
    for (uint32_t i = puts; i < plain.count && rc == 0; i++)
        rc = cut(&done, puts, &plain.part[i], arena);
    *ret = done;
    return rc;
}

static void add_compare(struct text *text, const struct etcd *e, const struct control_compare *c)
{
    text_lit(text, "{\"key\":");
    etcd_add_key(text, e, c->key);
    switch (c->kind) {
    case CONTROL_IF_MISSING:
        text_lit(text, ",\"target\":\"CREATE\",\"result\":\"EQUAL\",\"create_revision\":\"0\"}");
        break;
    case CONTROL_IF_EXISTS:
        text_lit(text, ",\"target\":\"CREATE\",\"result\":\"GREATER\",\"create_revision\":\"0\"}");
        break;
    case CONTROL_IF_MOD_REVISION:
        text_lit(text, ",\"target\":\"MOD\",\"result\":\"EQUAL\",\"mod_revision\":\"");
        text_number(text, c->revision);
        text_lit(text, "\"}");
        break;
    case CONTROL_IF_VALUE:
        text_lit(text, ",\"target\":\"VALUE\",\"result\":\"EQUAL\",\"value\":");
        etcd_add_value(text, c->value);
        text_lit(text, "}");
        break;
    }
}

static void add_part(struct text *text, const struct etcd *e, const struct part *part)
{
    if (part->put) {
        text_lit(text, "{\"request_put\":{\"key\":");
        etcd_add_key(text, e, part->put->key);
        text_lit(text, ",\"value\":");
        etcd_add_value(text, part->put->value);
        text_lit(text, ",\"lease\":\"");
        text_number(text, part->put->lease);
        text_lit(text, "\"}}");
    } else {
        text_lit(text, "{\"request_delete_range\":{\"key\":");
        etcd_add_key(text, e, part->from);
        text_lit(text, ",\"range_end\":");
        etcd_add_end(text, e, part->to);
        text_lit(text, "}}");
    }
}

int etcd_add_txn(struct text *text, const struct etcd *e, const struct marked_txn *txn, const struct marker *marker, struct arena *arena)
{
    const struct control_compare *compares = txn->compares;
    uint32_t                      compare_count = txn->compare_count;
    struct parts                  parts;
    int                           rc = merge(txn->ops, txn->op_count, arena, &parts);

    if (rc)
        return rc;
    text_lit(text, "{\"compare\":[");
    for (uint32_t i = 0; i < compare_count; i++) {
        text_add(text, slice_of(",", i > 0));
        add_compare(text, e, &compares[i]);
    }
    if (marker) {
        text_add(text, slice_of(",", compare_count > 0));
        add_marker_compare(text, e, marker);
    }
    text_lit(text, "],\"success\":[");
    for (uint32_t i = 0; i < parts.count; i++) {
        text_add(text, slice_of(",", i > 0));
        add_part(text, e, &parts.part[i]);
    }
    if (marker) {
        text_add(text, slice_of(",", parts.count > 0));
        add_marker_put(text, e, marker, MARKER_APPLIED);
    }
    text_lit(text, "],\"failure\":[");   /* What was there instead. */
    for (uint32_t i = 0; i < compare_count; i++) {
        text_add(text, slice_of(",", i > 0));
        text_lit(text, "{\"request_range\":{\"key\":");
        etcd_add_key(text, e, compares[i].key);
        if (compares[i].kind != CONTROL_IF_VALUE)
            text_lit(text, ",\"keys_only\":true");
        text_lit(text, "}}");
    }
    text_lit(text, "]}");
    return 0;
}

static bool holds(const struct control_compare *c, const struct control_entry *entry)
{
    switch (c->kind) {
    case CONTROL_IF_MISSING:
        return entry == NULL;
    case CONTROL_IF_EXISTS:
        return entry != NULL;
    case CONTROL_IF_MOD_REVISION:
        return (entry ? entry->mod_revision : 0) == c->revision;
    case CONTROL_IF_VALUE:
        return entry && slice_equal(entry->value, c->value);
    }
    return false;
}

static bool changed_only_marker(const json_t *answer)
{
    const json_t *responses = json_object_get(answer, "responses");

    for (size_t i = 0; i + 1 < json_array_size(responses); i++) {
        const json_t *deletion = json_object_get(json_array_get(responses, i), "response_delete_range");
        if (!deletion || etcd_number(deletion, "deleted"))
            return false;
    }
    return true;
}

int etcd_read_txn(const struct etcd *e, const json_t *answer, struct marked_txn *txn, struct marker *marker, struct arena *arena)
{
    if (json_is_true(json_object_get(answer, "succeeded"))) {
        txn->revision = etcd_number(json_object_get(answer, "header"), "revision");
        if (marker) {
            marker->revision = txn->revision;
            txn->revision -= changed_only_marker(answer);
        }
        return 0;
    }
    for (uint32_t i = 0; i < txn->compare_count; i++) {
        const json_t        *range = range_of(answer, i);
        const json_t        *kv = json_array_get(json_object_get(range, "kvs"), 0);
        struct control_entry entry;
        int                  rc = range == NULL ? -E_CORRUPT : kv ? etcd_read_entry(e, kv, arena, &entry) : 0;
        if (rc)
            return rc;
        if (!holds(&txn->compares[i], kv ? &entry : NULL)) {
            txn->failed = i;
            return -E_CONDITION;
        }
    }
    return marker ? -E_UNSURE : -E_CORRUPT;
}
