/* proxy/kms/api_alias.c - names of keys. An alias has a record of its own, and its key knows it: both change together. */
#include "base/text.h"
#include "proxy/kms/api.h"

static int alias_name(struct kms_call *k, struct slice *ret)
{
    struct slice name = kms_text(k, KMS_F_ALIAS_NAME);

    if (!slice_starts(name, SLICE("alias/")) || name.size == 6 || slice_starts(name, SLICE("alias/aws/")))
        return error_set(k->err, KMS_INVALID_ALIAS_NAME, "An alias is \"alias/NAME\", and those below alias/aws/ are reserved.");
    *ret = slice_from(name, 6);
    return 0;
}

WAITS static int find(struct kms_call *k, struct slice name, Rs__KmsAlias **ret_alias, uint64_t *ret_revision)
{
    int rc = kms_alias_read(k->kms, k->project, name, true, k->arena, ret_alias, ret_revision);

    if (rc == -ENOENT)
        return error_set(k->err, KMS_NOT_FOUND, "There is no alias of this name.");
    return rc ? kms_trouble(k->err, rc, "the alias cannot be read") : 0;
}

static void drop_name(Rs__KmsKey *key, struct slice name)
{
    size_t kept = 0;

    for (size_t i = 0; i < key->n_aliases; i++)
        if (!slice_equal(slice_str(key->aliases[i]), name))
            key->aliases[kept++] = key->aliases[i];
    key->n_aliases = kept;
}

static int add_name(struct kms_call *k, Rs__KmsKey *key, struct slice name)
{
    const char *copy = arena_str(k->arena, name);

    if (key->n_aliases >= KMS_ALIASES_MAX)
        return error_set(k->err, KMS_LIMIT_EXCEEDED, "A key has at most %d aliases.", KMS_ALIASES_MAX);
    if (!copy || texts_add(k->arena, &key->aliases, &key->n_aliases, copy))
        return error_set(k->err, -ENOMEM, "out of memory");
    return 0;
}

/* The key that an alias is to name: one of the requester's own project that stays. */
WAITS static int target(struct kms_call *k, struct kms_key *ret_key)
{
    struct slice name = kms_text(k, KMS_F_TARGET_KEY_ID);
    int          rc = slice_starts(name, SLICE("alias/")) ? kms_fail(k->err, KMS_NOT_FOUND)
                                                          : kms_find(k->kms, k->project, name, true, k->arena, ret_key, k->err);

    if (rc == 0 && !slice_equal(slice_str(ret_key->record->project), k->project))
        rc = error_set(k->err, KMS_ACCESS_DENIED, "An alias names a key of its own project.");
    if (rc == 0)
        rc = kms_allowed(&k->caller, ret_key, KMS_DO_MANAGE, SLICE_NONE, k->err);
    if (rc == 0 && ret_key->record->state == RS__KMS_KEY__STATE__PENDING_DELETION)
        rc = kms_usable(ret_key, k->err);
    return rc;
}

WAITS static int commit(struct kms_call *k, struct kms_write *w)
{
    int rc = kms_write_commit(w);

    return rc ? kms_trouble(k->err, rc, "the alias cannot be changed") : 0;
}

int kms_create_alias(struct kms_call *k)
{
    Rs__KmsAlias     alias = RS__KMS_ALIAS__INIT, *old;
    struct kms_write w;
    struct slice     name;
    uint64_t         revision;
    int              rc = alias_name(k, &name);

    if (rc == 0)
        rc = target(k, &k->key);
    if (rc)
        return rc;
    rc = find(k, name, &old, &revision);
    if (rc != KMS_NOT_FOUND)
        return rc ? rc : kms_fail(k->err, KMS_ALREADY_EXISTS);
    rc = add_name(k, k->key.record, name);
    if (rc)
        return rc;
    alias.key = k->key.record->id;
    alias.created_s = alias.changed_s = kms_now_s(k->kms);
    kms_write_begin(&w, k->kms, k->arena);
    kms_write_key(&w, &k->key);
    kms_write_record(&w, kms_alias_path(k->arena, k->project, name), 0, &alias.base);
    return commit(k, &w);
}

/* The key that has the alias now, without it. */
WAITS static int release(struct kms_call *k, struct slice name, const Rs__KmsAlias *alias, struct kms_key *ret_key)
{
    int rc = kms_key_read(k->kms, k->project, slice_str(alias->key), true, k->arena, ret_key, k->err);

    if (rc == 0)
        drop_name(ret_key->record, name);
    return rc;
}

int kms_update_alias(struct kms_call *k)
{
    Rs__KmsAlias    *alias;
    struct kms_key   old;
    struct kms_write w;
    struct slice     name;
    uint64_t         revision;
    int              rc = alias_name(k, &name);

    if (rc == 0)
        rc = find(k, name, &alias, &revision);
    if (rc == 0)
        rc = target(k, &k->key);
    if (rc || strcmp(alias->key, k->key.record->id) == 0)
        return rc;
    rc = release(k, name, alias, &old);
    if (rc == 0)
        rc = add_name(k, k->key.record, name);
    if (rc)
        return rc;
    alias->key = k->key.record->id;
    alias->changed_s = kms_now_s(k->kms);
    kms_write_begin(&w, k->kms, k->arena);
    kms_write_key(&w, &old);
    kms_write_key(&w, &k->key);
    kms_write_record(&w, kms_alias_path(k->arena, k->project, name), revision, &alias->base);
    return commit(k, &w);
}

int kms_delete_alias(struct kms_call *k)
{
    Rs__KmsAlias    *alias;
    struct kms_write w;
    struct slice     name;
    uint64_t         revision;
    int              rc = alias_name(k, &name);

    if (rc == 0)
        rc = find(k, name, &alias, &revision);
    if (rc == 0)
        rc = release(k, name, alias, &k->key);
    if (rc)
        return rc;
    kms_write_begin(&w, k->kms, k->arena);
    kms_write_key(&w, &k->key);
    kms_write_record(&w, kms_alias_path(k->arena, k->project, name), revision, NULL);
    return commit(k, &w);
}

/* --- Listing. --- */

static void put_alias(struct kms_call *k, struct slice name, const Rs__KmsAlias *alias)
{
    kms_out_open(k, '{');
    kms_out_str(k, "AliasName", arena_printf(k->arena, "alias/%.*s", SLICE_ARG(name)));
    kms_out_str(k, "AliasArn", arena_printf(k->arena, "arn:aws:kms:%s:%.*s:alias/%.*s", k->kms->options.region,
                                            SLICE_ARG(k->project), SLICE_ARG(name)));
    kms_out_str(k, "TargetKeyId", alias->key);
    kms_out_number(k, "CreationDate", alias->created_s);
    kms_out_number(k, "LastUpdatedDate", alias->changed_s);
    kms_out_close(k, "}");
}

WAITS static int of_key(struct kms_call *k)
{
    const Rs__KmsKey *key;
    Rs__KmsAlias     *alias;
    uint64_t          revision;
    size_t            first, end;
    int rc = kms_find(k->kms, k->project, kms_text(k, KMS_F_KEY_ID), true, k->arena, &k->key, k->err);

    if (rc == 0)
        rc = kms_allowed(&k->caller, &k->key, KMS_DO_READ, SLICE_NONE, k->err);
    if (rc)
        return rc;
    key = k->key.record;
    rc = kms_page(k, "Aliases", key->n_aliases, 50, &first, &end);
    for (size_t i = first; rc == 0 && i < end; i++) {
        rc = kms_alias_read(k->kms, k->project, slice_str(key->aliases[i]), true, k->arena, &alias, &revision);
        if (rc == 0)
            put_alias(k, slice_str(key->aliases[i]), alias);
        rc = rc == -ENOENT ? 0 : rc;   /* Deleted meanwhile. */
    }
    if (rc == 0)
        kms_page_end(k, end < key->n_aliases ? arena_printf(k->arena, "%zu", end) : NULL);
    return rc;
}

int kms_list_aliases(struct kms_call *k)
{
    struct slice          marker = kms_text(k, KMS_F_MARKER), from, to, name = SLICE_NONE;
    uint32_t              limit = (uint32_t)kms_number(k, KMS_F_LIMIT, 50), count = 0;
    ProtobufCAllocator    allocator = arena_allocator_of(k->arena);
    struct control_entry *entries;
    uint64_t              revision;
    bool                  more = false;
    int                   rc;

    if (kms_given(k, KMS_F_KEY_ID))
        return of_key(k);
    from = kms_alias_path(k->arena, k->project, SLICE_NONE);
    to = slice_str(arena_printf(k->arena, KMS_PREFIX "%.*s/alias0", SLICE_ARG(k->project)));
    if (!from.data || !to.data)
        return error_set(k->err, -ENOMEM, "out of memory");
    const size_t prefix = from.size;
    if (marker.size) {
        from = kms_alias_path(k->arena, k->project, marker);
        if (!from.data)
            return kms_fail(k->err, KMS_INVALID_MARKER);
        from.size++;   /* With the NUL behind it: the smallest key after that one. */
    }
    rc = control_range(k->kms->options.control, from, to, limit, k->arena, &entries, &count, &more, &revision);
    if (rc)
        return kms_trouble(k->err, rc, "the aliases cannot be listed");
    kms_out_name(k, "Aliases");
    kms_out_open(k, '[');
    for (uint32_t i = 0; i < count; i++) {
        const Rs__KmsAlias *alias = rs__kms_alias__unpack(&allocator, entries[i].value.size, entries[i].value.data);

        if (!alias)
            return error_set(k->err, -E_CORRUPT, "an alias cannot be read");
        name = slice_from(entries[i].key, prefix);
        put_alias(k, name, alias);
    }
    kms_page_end(k, more && count ? arena_str(k->arena, name) : NULL);
    return 0;
}
