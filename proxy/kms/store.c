/* proxy/kms/store.c - records of keys and aliases: read through a cache, written by transactions, found by name.
 *
 * A key whose deletion is due is deleted by whoever reads it next, and one whose rotation is due is rotated, so that
 * neither depends on the hourly round (upkeep.c), which is for keys that nobody uses. */
#include "proxy/kms/private.h"

#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/counter.h"
#include "base/log_event.h"
#include "base/uuid.h"
#include "control/txn.h"

COUNTER(kms_records_read, "Records of keys and aliases that were not in the cache.");
COUNTER(kms_keys_deleted, "Keys that were deleted for good.");
COUNTER(kms_keys_rotated, "Keys that got a new material.");

int kms_trouble(struct error *err, int code, const char *what)
{
    return error_set(err, code, "%s: %s", what, error_text(code));
}

/* --- Paths. --- */

static struct slice path_of(struct arena *arena, struct slice project, const char *kind, struct slice name)
{
    char *text;

    if (project.size == 0 || project.size >= IDENTITY_ID_MAX || memchr(project.data, '/', project.size) ||
        name.size > KMS_ALIAS_NAME_MAX)
        return SLICE_NONE;
    text = arena_printf(arena, KMS_PREFIX "%.*s/%s%.*s", SLICE_ARG(project), kind, SLICE_ARG(name));
    return slice_str(text);
}

struct slice kms_key_path(struct arena *arena, struct slice project, struct slice id)
{
    return path_of(arena, project, "key/", id);
}

struct slice kms_alias_path(struct arena *arena, struct slice project, struct slice name)
{
    return path_of(arena, project, "alias/", name);
}

/* --- The cache. --- */

struct kms *kms_new(const struct kms_options *options)
{
    struct kms *kms = calloc(1, sizeof *kms);

    if (kms == NULL)
        return NULL;
    kms->options = *options;
    for (int i = 0; i < KMS_TURNS; i++)
        credit_init(&kms->turn[i], 1, KMS_TURN_WAITING_MAX);
    return kms;
}

static void slot_clear(struct kms_slot *slot)
{
    free(slot->path);
    free(slot->bytes);
    memset(slot, 0, sizeof *slot);
}

struct kms *kms_free(struct kms *kms)
{
    for (int i = 0; kms && i < KMS_CACHE_SLOTS; i++)
        slot_clear(&kms->slots[i]);
    free(kms);
    return NULL;
}

static struct kms_slot *slot_of(struct kms *kms, struct slice path)
{
    return &kms->slots[XXH3_64bits(path.data, path.size) % KMS_CACHE_SLOTS];
}

static void slot_fill(struct kms *kms, struct slice path, const struct control_entry *entry)
{
    struct kms_slot *slot = slot_of(kms, path);

    slot_clear(slot);
    if (entry->value.size > KMS_CACHED_BYTES_MAX)
        return;
    slot->path = strndup((const char *)path.data, path.size);
    slot->bytes = malloc(entry->value.size + 1);
    if (!slot->path || !slot->bytes) {
        slot_clear(slot);
        return;
    }
    memcpy(slot->bytes, entry->value.data, entry->value.size);
    slot->size = entry->value.size;
    slot->revision = entry->mod_revision;
    slot->until = env_now(kms->options.env) + KMS_CACHE_MS * NS_PER_MS;
}

static void forget(struct kms *kms, struct slice path)
{
    struct kms_slot *slot = slot_of(kms, path);

    if (slot->path && slice_equal(slice_str(slot->path), path))
        slot_clear(slot);
}

static bool is_cached(struct kms *kms, struct slice path)
{
    const struct kms_slot *slot = slot_of(kms, path);

    return slot->path && slice_equal(slice_str(slot->path), path) && slot->until > env_now(kms->options.env);
}

/* -ENOENT; the bytes are in the arena. */
WAITS static int record_read(struct kms *kms, struct slice path, bool fresh, struct arena *arena,
                             struct slice *ret_bytes, uint64_t *ret_revision)
{
    struct kms_slot     *slot;
    struct control_entry entry;
    int                  rc;

    if (!path.data)
        return -ENOENT;
    slot = slot_of(kms, path);
    if (!fresh && is_cached(kms, path)) {
        *ret_bytes = arena_dup(arena, slice_of(slot->bytes, slot->size));
        *ret_revision = slot->revision;
        return ret_bytes->data ? 0 : -ENOMEM;
    }
    counter_inc(kms_records_read);
    rc = control_get(kms->options.control, path, arena, &entry);
    if (rc) {
        if (rc == -ENOENT)
            forget(kms, path);
        return rc;
    }
    slot_fill(kms, path, &entry);
    *ret_bytes = entry.value;
    *ret_revision = entry.mod_revision;
    return 0;
}

/* --- Writing. --- */

void kms_write_begin(struct kms_write *w, struct kms *kms, struct arena *arena)
{
    memset(w, 0, sizeof *w);
    w->kms = kms;
    w->arena = arena;
}

void kms_write_record(struct kms_write *w, struct slice path, uint64_t revision, const ProtobufCMessage *message)
{
    struct control_op *op = &w->ops[w->op_count++];

    assert(w->op_count <= sizeof w->ops / sizeof *w->ops);
    *op = (struct control_op) { .kind = message ? CONTROL_PUT : CONTROL_DELETE, .key = path };
    if (revision != KMS_ANY_REVISION) {
        assert(w->compare_count < sizeof w->compares / sizeof *w->compares);
        w->compares[w->compare_count++] =
            (struct control_compare) { .kind = CONTROL_IF_MOD_REVISION, .key = path, .revision = revision };
    }
    if (message) {
        size_t   size = protobuf_c_message_get_packed_size(message);
        uint8_t *bytes = arena_alloc(w->arena, size + 1);
        if (bytes)
            protobuf_c_message_pack(message, bytes);
        op->value = slice_of(bytes, size);
    }
    w->failed |= !path.data || (message && !op->value.data);
}

void kms_write_key(struct kms_write *w, const struct kms_key *key)
{
    const Rs__KmsKey *record = key->record;

    kms_write_record(w, kms_key_path(w->arena, slice_str(record->project), slice_str(record->id)), key->revision,
                     &record->base);
}

int kms_write_commit(struct kms_write *w)
{
    int rc;

    if (w->failed)
        return -ENOMEM;
    rc = control_txn(w->kms->options.control, w->compares, w->compare_count, w->ops, w->op_count, NULL, NULL);
    for (uint32_t i = 0; i < w->op_count; i++)   /* Whatever came of it. */
        forget(w->kms, w->ops[i].key);
    return rc;
}

/* --- What is due. --- */

WAITS static int account_read(struct kms *kms, struct slice project, struct arena *arena, struct slice *ret_path,
                              Rs__KmsAccount *ret_account, uint64_t *ret_revision)
{
    ProtobufCAllocator allocator = arena_allocator_of(arena);
    Rs__KmsAccount    *account;
    struct slice       bytes;
    int                rc;

    rs__kms_account__init(ret_account);
    *ret_revision = 0;
    *ret_path = path_of(arena, project, "account", SLICE_NONE);
    rc = record_read(kms, *ret_path, true, arena, &bytes, ret_revision);
    if (rc)
        return rc == -ENOENT ? 0 : rc;
    account = rs__kms_account__unpack(&allocator, bytes.size, bytes.data);
    if (!account)
        return -E_CORRUPT;
    *ret_account = *account;
    return 0;
}

static struct slice deleted_path(struct arena *arena, struct slice id)
{
    return slice_str(arena_printf(arena, KMS_DELETED "/%.*s", SLICE_ARG(id)));
}

/* With its aliases. Its material moves to where only restores look (deleted.h). */
WAITS static int key_delete(struct kms *kms, const struct kms_key *key, struct arena *arena)
{
    const Rs__KmsKey *record = key->record;
    struct slice      project = slice_str(record->project), path;
    struct kms_write  w;
    Rs__KmsKey        kept = *record;
    Rs__KmsAccount    account;
    uint64_t          revision;
    int               rc = account_read(kms, project, arena, &path, &account, &revision);

    if (rc)
        return rc;
    account.keys -= account.keys > 0;
    kms_write_begin(&w, kms, arena);
    kms_write_record(&w, kms_key_path(arena, project, slice_str(record->id)), key->revision, NULL);
    kept.deleted_s = kms_now_s(kms);
    kept.n_aliases = kept.n_tags = 0;
    kms_write_record(&w, deleted_path(arena, slice_str(record->id)), KMS_ANY_REVISION, &kept.base);
    kms_write_record(&w, path, revision, &account.base);
    for (size_t i = 0; i < record->n_aliases && i < KMS_ALIASES_MAX; i++)
        kms_write_record(&w, kms_alias_path(arena, project, slice_str(record->aliases[i])), KMS_ANY_REVISION, NULL);
    rc = kms_write_commit(&w);
    if (rc == 0) {
        counter_inc(kms_keys_deleted);
        log_event(LOG_EVENT(LOG_INFO, "kms.deleted", .kind = "key", .id = record->id, .project = record->project));
    }
    return rc;
}

WAITS static int key_rotate(struct kms *kms, struct kms_key *key, struct arena *arena)
{
    struct kms_write w;
    int              rc = kms_material_add(kms, key->record, false, arena);

    if (rc)
        return rc;
    key->record->next_rotation_s = kms_now_s(kms) + (int64_t)key->record->rotation_days * KMS_DAY_S;
    kms_write_begin(&w, kms, arena);
    kms_write_key(&w, key);
    rc = kms_write_commit(&w);
    if (rc == 0)
        counter_inc(kms_keys_rotated);
    return rc;
}

static bool deletion_due(const struct kms *kms, const Rs__KmsKey *record)
{
    return record->state == RS__KMS_KEY__STATE__PENDING_DELETION && record->deletion_s <= env_wall_certain(kms->options.env) / NS_PER_S;
}

static bool rotation_due(const struct kms *kms, const Rs__KmsKey *record)
{
    return record->state == RS__KMS_KEY__STATE__ENABLED && record->rotation_days &&
           record->next_rotation_s <= kms_now_s(kms) && record->n_materials < KMS_MATERIALS_MAX;
}

bool kms_due(const struct kms *kms, const Rs__KmsKey *record)
{
    return deletion_due(kms, record) || rotation_due(kms, record);
}

/* --- Reading. --- */

int kms_alias_read(struct kms *kms, struct slice project, struct slice name, bool fresh, struct arena *arena,
                   Rs__KmsAlias **ret_alias, uint64_t *ret_revision)
{
    ProtobufCAllocator allocator = arena_allocator_of(arena);
    struct slice       bytes;
    int rc = record_read(kms, kms_alias_path(arena, project, name), fresh, arena, &bytes, ret_revision);

    if (rc)
        return rc;
    *ret_alias = rs__kms_alias__unpack(&allocator, bytes.size, bytes.data);
    return *ret_alias ? 0 : -E_CORRUPT;
}

WAITS static int key_load(struct kms *kms, struct slice path, bool fresh, struct arena *arena, struct kms_key *ret)
{
    ProtobufCAllocator allocator = arena_allocator_of(arena);
    struct slice       bytes;
    int                rc = record_read(kms, path, fresh, arena, &bytes, &ret->revision);

    if (rc)
        return rc;
    ret->record = rs__kms_key__unpack(&allocator, bytes.size, bytes.data);
    if (!ret->record || ret->record->n_materials == 0)
        return -E_CORRUPT;
    ret->arn = slice_str(arena_printf(arena, "arn:aws:kms:%s:%s:key/%s", kms->options.region, ret->record->project,
                                      ret->record->id));
    return ret->arn.data ? 0 : -ENOMEM;
}

int kms_deleted_read(struct kms *kms, struct slice id, bool cached_only, struct arena *arena, struct kms_key *ret_key)
{
    struct slice path = deleted_path(arena, id);

    if (!path.data)
        return -ENOMEM;
    if (cached_only && !is_cached(kms, path))
        return -ENOENT;
    return key_load(kms, path, false, arena, ret_key);
}

int kms_key_read(struct kms *kms, struct slice project, struct slice id, bool fresh, struct arena *arena,
                 struct kms_key *ret_key, struct error *err)
{
    struct slice path = kms_key_path(arena, project, id);
    int          rc = -E_CONDITION;

    for (int attempt = 0; attempt < TXN_TRIES_MAX && rc == -E_CONDITION; attempt++) {
        rc = key_load(kms, path, fresh, arena, ret_key);
        if (rc || !kms_due(kms, ret_key->record))
            break;
        if (!fresh)   /* The cache may be behind. */
            rc = -E_CONDITION;
        else if (deletion_due(kms, ret_key->record))
            rc = key_delete(kms, ret_key, arena);
        else
            rc = key_rotate(kms, ret_key, arena);
        fresh = true;
        if (rc == 0)
            rc = -E_CONDITION;   /* Read again what it is now. */
    }
    if (rc == -ENOENT)
        return error_set(err, KMS_NOT_FOUND, "There is no key %.*s.", SLICE_ARG(id));
    return rc ? kms_trouble(err, rc, "the key cannot be read") : 0;
}

/* --- Names. --- */

struct name {
    struct slice project, id, alias;     /* One of the last two. */
};

/* "arn:aws:kms:REGION:PROJECT:key/ID" or ":alias/NAME", or what stands behind the last colon. */
static bool parse_name(const struct kms *kms, struct slice project, struct slice text, struct name *ret)
{
    const struct slice prefix = SLICE("arn:aws:kms:");
    struct slice       region;
    const uint8_t     *colon;

    ret->project = project;
    ret->id = ret->alias = SLICE_NONE;
    if (slice_starts(text, SLICE("arn:"))) {
        if (!slice_starts(text, prefix) || !(colon = memchr(text.data + prefix.size, ':', text.size - prefix.size)))
            return false;
        region = slice_of(text.data + prefix.size, (size_t)(colon - text.data) - prefix.size);
        text = slice_from(text, prefix.size + region.size + 1);
        colon = text.size ? memchr(text.data, ':', text.size) : NULL;
        if (!colon || !slice_equal(region, slice_str(kms->options.region)))
            return false;
        ret->project = slice_of(text.data, (size_t)(colon - text.data));
        text = slice_from(text, ret->project.size + 1);
        if (!slice_starts(text, SLICE("key/")) && !slice_starts(text, SLICE("alias/")))
            return false;
        if (slice_starts(text, SLICE("key/")))
            text = slice_from(text, 4);
    }
    if (slice_starts(text, SLICE("alias/")))
        ret->alias = slice_from(text, 6);
    else
        ret->id = text;
    return true;
}

int kms_find(struct kms *kms, struct slice project, struct slice name, bool fresh, struct arena *arena,
             struct kms_key *ret_key, struct error *err)
{
    struct name   n;
    Rs__KmsAlias *alias;
    uint64_t      revision;
    int           rc;

    if (name.size > KMS_NAME_MAX || !parse_name(kms, project, name, &n))
        return error_set(err, KMS_INVALID_ARN, "This is not the ARN of a key or alias in region %s.", kms->options.region);
    if (n.alias.data) {
        rc = kms_alias_read(kms, n.project, n.alias, fresh, arena, &alias, &revision);
        if (rc == -ENOENT)
            rc = error_set(err, KMS_NOT_FOUND, "There is no alias of this name.");
        else if (rc)
            kms_trouble(err, rc, "the alias cannot be read");
        n.id = rc ? SLICE_NONE : slice_str(alias->key);
    } else {
        rc = n.id.size == KMS_ID_TEXT ? 0 : error_set(err, KMS_NOT_FOUND, "There is no key of this id.");
    }
    if (rc == 0)
        rc = kms_key_read(kms, n.project, n.id, fresh, arena, ret_key, err);
    /* Whose project it is not does not learn what is there. */
    return rc == KMS_NOT_FOUND && !slice_equal(n.project, project) ? kms_fail(err, KMS_ACCESS_DENIED) : rc;
}

/* --- Making. --- */

int kms_key_create(struct kms *kms, const Rs__KmsKey *model, struct slice alias, struct arena *arena,
                   struct kms_key *ret_key, struct error *err)
{
    Rs__KmsKey      *record = arena_new(arena, Rs__KmsKey);
    Rs__KmsAlias     first = RS__KMS_ALIAS__INIT;
    char            *id = arena_alloc(arena, KMS_ID_TEXT + 1), **names = arena_array(arena, char *, 1);
    struct slice     project = slice_str(model->project), path;
    struct kms_write w;
    Rs__KmsAccount   account;
    uint64_t         revision;
    int              rc;

    if (!record || !id || !names)
        return error_set(err, -ENOMEM, "out of memory");
    uuid_new(kms->options.env, id);
    *record = *model;
    record->id = id;
    record->created_s = kms_now_s(kms);
    rc = kms_material_add(kms, record, false, arena);
    if (rc == 0)
        rc = account_read(kms, project, arena, &path, &account, &revision);
    if (rc == 0 && account.keys >= KMS_KEYS_MAX)
        return error_set(err, KMS_LIMIT_EXCEEDED, "The project has %d keys.", KMS_KEYS_MAX);
    if (rc)
        return kms_trouble(err, rc, "the key cannot be made");
    account.keys++;
    kms_write_begin(&w, kms, arena);
    kms_write_record(&w, path, revision, &account.base);
    if (alias.size) {
        names[0] = arena_str(arena, alias);
        record->aliases = names;
        record->n_aliases = 1;
        first.key = id;
        first.created_s = first.changed_s = record->created_s;
        kms_write_record(&w, kms_alias_path(arena, project, alias), 0, &first.base);
        w.failed |= !names[0];
    }
    kms_write_record(&w, kms_key_path(arena, project, slice_str(id)), 0, &record->base);
    rc = kms_write_commit(&w);
    if (rc)
        return kms_trouble(err, rc, "the key cannot be made");
    return kms_key_read(kms, project, slice_str(id), true, arena, ret_key, err);
}
