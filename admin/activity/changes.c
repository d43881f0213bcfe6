/* admin/activity/changes.c - collects what a request changes (base/change.h), as the member "changes" of its entry. */
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>

#include "admin/activity/fields.h"
#include "admin/activity/private.h"
#include "base/printable.h"
#include "cluster/control_keys.h"
#include "control/barrier.h"
#include "control/large_txn.h"
#include "control/large_value.h"
#include "proto/cinder.pb-c.h"
#include "proto/cluster.pb-c.h"
#include "proto/kms.pb-c.h"

enum {
    VALUE_BYTES_MAX = 8 * 1024,
    CONTEXT_BYTES = 40, /* Of a longer value, before and after the part that differs. */
    FRAME_BYTES = 2048  /* Room for the head of one more change. */
};

/* Indexes and counters, which say nothing that the records beside them do not. */
static const char *const unshown_types[] = {
    "IdentityName", "IdentityFailures", "IdentityPasscodes", "RestGate", "NeutronClaim", "NovaAction", NULL};

/* The keys outside of mirrors whose values are shown. Any other key is shown without its value. */
static const struct stored {
    const char *pattern, *kind;
    const ProtobufCMessageDescriptor *type; /* NULL: JSON, or a plain text. */
} stored_keys[] = {{"kms/*/key/*", "kms-key", &rs__kms_key__descriptor},
                   {"kms/*/alias/*", "kms-alias", &rs__kms_alias__descriptor},
                   {"cluster/settings", "setting", &rs__cluster_settings__descriptor},
                   {"cluster/node/*", "node", &rs__cluster_node__descriptor},
                   {"cluster/device/*", "drive", &rs__cluster_device__descriptor},
                   {"cluster/token/*", "join-token", &rs__cluster_token__descriptor},
                   {"healing", "setting", &rs__healing_settings__descriptor},
                   {"ring-classes", "setting", &rs__ring_classes__descriptor},
                   {"cluster/plain-http", "setting", NULL},
                   {"ring-rebuild/*", "setting", NULL},
                   {"ring-steward/*", "setting", NULL},
                   {"alerts/settings", "setting", NULL},
                   {"alerts/projects/*", "setting", NULL},
                   {"activity/*", "setting", NULL},
                   {"acme/state", "setting", NULL},
                   {"usage-prices", "setting", NULL},
                   {"secrets-replacement", "setting", NULL},
                   {0}};

static const struct stored *find_stored(struct slice key)
{
    char text[CONTROL_KEY_MAX + 1];

    snprintf(text, sizeof text, "%.*s", SLICE_ARG(key));
    for (const struct stored *row = stored_keys; row->pattern; row++)
        if (fnmatch(row->pattern, text, 0) == 0)
            return row;
    return NULL;
}

static bool shows_key(struct slice key)
{
    return find_stored(key) != NULL;
}

/* --- The difference of two records. --- */

static size_t size_in_line(const json_t *json)
{
    return json_dumpb(json, NULL, 0, ACTIVITY_LINE_FLAGS) + 1;
}

/* Indentation goes, so that it cannot push the rest of a document past the limit. */
static void squeeze(struct text *out, struct slice text)
{
    for (size_t i = 0; i < text.size; i++) {
        bool blank = strchr(" \t\r\n", text.data[i]) != NULL;

        if (!blank || (out->size && out->data[out->size - 1] != ' '))
            text_add(out, blank ? SLICE(" ") : slice_of(text.data + i, 1));
    }
}

/* A value that is too long loses the beginning and the end that it shares with the other value, and then its rest. */
static void set_value(struct cloud *cloud, json_t *field, const char *member, struct slice own,
                      struct slice other)
{
    struct text shown = {.limit = (size_t)VALUE_BYTES_MAX * ACTIVITY_TEXT_BYTES_MAX};
    size_t head = 0, tail = 0, common = own.size < other.size ? own.size : other.size;

    if (!own.size)
        return;
    while (own.size > VALUE_BYTES_MAX && head < common && own.data[head] == other.data[head])
        head++;
    while (own.size > VALUE_BYTES_MAX && head + tail < common &&
           own.data[own.size - 1 - tail] == other.data[other.size - 1 - tail])
        tail++;
    head -= head < CONTEXT_BYTES ? head : CONTEXT_BYTES;
    tail -= tail < CONTEXT_BYTES ? tail : CONTEXT_BYTES;
    if (own.size - head - tail > VALUE_BYTES_MAX)
        tail = own.size - head - VALUE_BYTES_MAX;
    text_add(&shown, slice_str(head ? "..." : ""));
    activity_write_named(cloud, &shown, slice_of(own.data + head, own.size - head - tail));
    text_add(&shown, slice_str(tail ? "..." : ""));
    text_add(&shown, slice_of("", 1));
    if (!shown.failed)
        json_object_set_new(
            field, member,
            json_string(printable_copy(shown.data, shown.size, slice_of(shown.data, shown.size - 1))));
    text_done(&shown);
}

static bool has_room(const struct activity_scope *scope, size_t bytes)
{
    return scope->proposed.bytes + bytes <= ACTIVITY_CHANGES_BYTES_MAX;
}

static void add_field(struct activity_scope *scope, json_t *list, const char *path, const json_t *before,
                      const json_t *after)
{
    struct text old = {.limit = 2 * (size_t)CONTROL_VALUE_MAX}, new = old;
    json_t *field = has_room(scope, FRAME_BYTES) ? json_object() : NULL;

    activity_set(field, "field", slice_str(path));
    if (json_is_integer(before) || json_is_integer(after)) {
        json_object_set_new(field, "hidden", json_true());
    } else if (field) {
        squeeze(&old, json_slice(before));
        squeeze(&new, json_slice(after));
        set_value(scope->cloud, field, "old", text_slice(&old), text_slice(&new));
        set_value(scope->cloud, field, "new", text_slice(&new), text_slice(&old));
    }
    size_t bytes = field ? size_in_line(field) : 0;
    if (field && has_room(scope, bytes) && json_array_append(list, field) == 0)
        scope->proposed.bytes += bytes;
    else
        scope->proposed.omitted++;
    json_decref(field);
    text_done(&old);
    text_done(&new);
}

static json_t *compare(struct activity_scope *scope, json_t *before, json_t *after)
{
    json_t *list = json_array(), *value;
    const char *path;

    json_object_foreach(after, path, value)
        if (!json_equal(value, json_object_get(before, path)))
            add_field(scope, list, path, json_object_get(before, path), value);
    json_object_foreach(before, path, value)
        if (!json_object_get(after, path))
            add_field(scope, list, path, value, NULL);
    return list;
}

/* --- Proposals. --- */

/* The request may delete its own user, or the things in its path. */
static void keep_names(struct activity_scope *scope)
{
    if (scope->changes)
        return;
    scope->changes = json_array();
    scope->names = json_object();
    if (!scope->rq)
        return;
    const char *user = arena_str(&scope->rq->arena, scope->rq->user);
    activity_set_user(scope->cloud->services->identity, scope->names, user ? user : "");
    activity_set_names(scope->cloud, scope->names, "project", scope->rq->project);
    activity_set_names(scope->cloud, scope->names, "name", scope->rq->path);
}

/* 'before' and 'after' are fields. The head of the change takes its name and project from them. */
static void add_change(struct activity_scope *scope, const char *op, const struct record_change *c,
                       json_t *before, json_t *after)
{
    json_t *change = json_pack("{s:s}", "op", op), *present = json_object_size(after) ? after : before;

    activity_set(change, "kind", c->kind);
    activity_set(change, "id", c->id);
    activity_set_names(scope->cloud, change, "name", c->id);
    activity_set(change, "name", json_slice(json_object_get(present, "name")));
    activity_set_names(scope->cloud, change, "project", json_slice(json_object_get(present, "project_id")));
    scope->proposed.bytes += size_in_line(change);
    if (c->reader_of) {
        activity_set_names(scope->cloud, change, "owner", slice_str(c->reader_of));
        scope->proposed.bytes += strlen(json_text_of(change, "owner"));
    } else {
        if (slice_equal(json_slice(json_object_get(present, "id")), c->id)) {
            json_object_del(before, "id");
            json_object_del(after, "id");
        }
        json_object_set_new(change, "fields", compare(scope, before, after));
    }
    json_array_append_new(scope->changes, change);
}

static const char *op_of(bool existed, bool exists)
{
    if (existed && exists)
        return "update";
    return exists ? "create" : "delete";
}

static void read_stored(json_t *fields, const ProtobufCMessageDescriptor *type, const struct slice *bytes,
                        bool zeros)
{
    struct arena arena;
    json_t *json = NULL;

    if (!bytes)
        return;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    if (type)
        fields_of_message(fields, record_unpack(&arena, type, *bytes), zeros);
    else if (!slice_starts(*bytes, SLICE("{")))
        fields_add_text(fields, "value", *bytes);
    else if (json_parse(*bytes, CONTROL_VALUE_MAX, &json, NULL) == 0)
        fields_of_json(fields, json);
    json_decref(json);
    arena_done(&arena);
}

/* These settings are on while an empty record exists. */
static bool is_switch(const struct record_change *c)
{
    return slice_is(c->kind, "encrypt") || (slice_is(c->kind, "gate") && slice_is(c->id, "auto-restart"));
}

/* A share is stored as a volume. */
static struct slice kind_of(const struct record_change *c)
{
    const ProtobufCMessage *message = c->after ? c->after : c->before;
    bool is_volume = message && message->descriptor == &rs__cinder_volume__descriptor;

    return is_volume && ((const Rs__CinderVolume *)message)->share ? SLICE("share") : c->kind;
}

static bool is_shown(const struct activity_scope *scope, const struct record_change *c)
{
    const ProtobufCMessage *message = c->after ? c->after : c->before;

    if (c->reader_of)
        return !scope->rq || !slice_equal(scope->rq->user, slice_str(c->reader_of));
    if (c->kind.size)
        return !message || is_switch(c) ||
               !slice_is_one_of(slice_str(message->descriptor->short_name), unshown_types);
    return !control_key_is(c->id, KEY_VOLATILE) && !slice_starts(c->id, SLICE(LARGE_VALUE_PIECES)) &&
           !memmem(c->id.data, c->id.size, BARRIER_KEY, strlen(BARRIER_KEY)) &&
           !memmem(c->id.data, c->id.size, LARGE_TXN_KEYS, strlen(LARGE_TXN_KEYS));
}

static void propose(struct change_watcher *watcher, const struct record_change *proposed)
{
    struct activity_scope *scope = (struct activity_scope *)watcher;
    struct record_change c = *proposed;

    if (!is_shown(scope, &c))
        return;
    keep_names(scope);
    if (!has_room(scope, FRAME_BYTES)) {
        scope->proposed.omitted++;
        return;
    }
    const struct stored *row = c.kind.size ? NULL : find_stored(c.id);
    bool existed = c.before || c.bytes_before, exists = c.after || c.bytes_after;
    json_t *before = json_object(), *after = json_object();

    fields_of_message(before, c.before, exists);
    fields_of_message(after, c.after, existed);
    c.kind = row ? slice_str(row->kind) : kind_of(&c);
    if (c.kind.size) {
        read_stored(before, row ? row->type : NULL, c.bytes_before, exists);
        read_stored(after, row ? row->type : NULL, c.bytes_after, existed);
    }
    /* Of "kms/PROJECT/key/ID" only the ID stays, or the key would get its project's name. */
    for (int i = 0; i < 3 && slice_starts(c.kind, SLICE("kms-")); i++)
        slice_cut(&c.id, '/');
    if (is_switch(&c)) {
        json_object_clear(before);
        json_object_clear(after);
        fields_add_text(before, "on", slice_str(existed ? "true" : "false"));
        fields_add_text(after, "on", slice_str(exists ? "true" : "false"));
        existed = exists = true;
    }
    if (c.reader_of) {
        add_change(scope, "read", &c, before, after);
    } else if (!c.kind.size) {
        c.kind = SLICE("record");
        add_change(scope, exists ? "write" : "delete", &c, before, after);
    } else if (existed != exists || !json_equal(before, after)) {
        add_change(scope, op_of(existed, exists), &c, before, after);
    }
    scope->proposed.count = json_array_size(scope->changes);
    json_decref(before);
    json_decref(after);
}

static void settle(struct change_watcher *watcher, bool happened)
{
    struct activity_scope *scope = (struct activity_scope *)watcher;

    if (happened)
        scope->settled = scope->proposed;
    scope->proposed = scope->settled;
    while (json_array_size(scope->changes) > scope->settled.count)
        json_array_remove(scope->changes, json_array_size(scope->changes) - 1);
}

static void adopt(struct change_watcher *watcher, const json_t *report)
{
    struct activity_scope *scope = (struct activity_scope *)watcher;
    json_t *change;
    size_t i;

    keep_names(scope);
    json_array_foreach(json_object_get(report, "changes"), i, change) {
        size_t bytes = size_in_line(change);

        if (has_room(scope, bytes) && json_array_append_new(scope->changes, json_deep_copy(change)) == 0)
            scope->proposed.bytes += bytes;
        else
            scope->proposed.omitted++;
    }
    scope->proposed.omitted += (size_t)json_number_of(report, "omitted");
    scope->proposed.count = json_array_size(scope->changes);
    settle(watcher, true);
}

void activity_begin(struct activity_scope *scope, struct cloud *cloud, struct http_request *rq)
{
    *scope = (struct activity_scope){{propose, settle, adopt, shows_key}, .cloud = cloud, .rq = rq};
    scope->former = change_watch(&scope->watcher);
}

void activity_end(struct activity_scope *scope)
{
    change_watch(scope->former);
    json_decref(scope->changes);
    json_decref(scope->names);
}

const char *activity_scope_kind(const struct activity_scope *scope)
{
    for (size_t i = 0; i < scope->settled.count; i++)
        if (strcmp(json_text_of(json_array_get(scope->changes, i), "op"), "read") != 0)
            return "change";
    return scope->settled.count ? "read" : NULL;
}

void activity_take_changes(struct activity_scope *scope, json_t *entry)
{
    settle(&scope->watcher, false);
    if (!scope->settled.count)
        return;
    /* An admin can name anything in a path, and the members of a project see that project's entries. */
    if (json_object_get(entry, "project_id")) {
        json_object_del(scope->names, "name");
    } else if (!json_object_get(scope->names, "name")) {
        json_object_set(scope->names, "name", json_object_get(json_array_get(scope->changes, 0), "name"));
    }
    if (scope->rq && !slice_equal(json_slice(json_object_get(entry, "project_id")), scope->rq->project))
        json_object_del(scope->names, "project");
    json_object_update_missing(entry, scope->names);
    json_object_set_new(entry, "changes", scope->changes);
    if (scope->settled.omitted)
        json_object_set_new(entry, "omitted", json_integer((json_int_t)scope->settled.omitted));
    /* The writer's thread gets the entry, so this one keeps no part of it. */
    json_decref(scope->names);
    scope->changes = scope->names = NULL;
    scope->settled = scope->proposed = (struct activity_amount){0};
}
