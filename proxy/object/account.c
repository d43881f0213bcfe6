/* proxy/object/account.c - accounts: totals, metadata, quota, the list of containers. */
#include "proxy/object/service.h"

#include <stdlib.h>

#include <xxhash.h>

#include "proxy/object/bucket_flow.h"
#include "storage/row/row_stats.h"

enum { ACCOUNT_ARENA_MAX = 512 * 1024, STATS_PAGE = 1000 };

/* 'repair_until' 0: the sums need no agreement. */
WAITS static int account_sum(struct object_service *s, struct slice account, enum account_shard which, int64_t repair_until,
                             int64_t deadline, struct shard_stats *ret_stats, struct error *err)
{
    struct held held;
    int         rc = held_account(s, account, which, &held, err);

    if (rc)
        return rc;
    rc = repair_until ? shard_stats_agreed(s->options.rows, &held.shard, repair_until, deadline, ret_stats, NULL, err)
                      : shard_stats(s->options.rows, &held.shard, deadline, ret_stats, err);
    held_drop(&held);
    return rc;
}

int account_settings(struct object_service *s, struct slice account, int64_t deadline, struct arena *arena,
                     Rs__AccountConfig **ret_config, struct error *err)
{
    struct row_state row;
    struct held      held;
    int              rc = held_account(s, account, ACCOUNT_CONTAINERS, &held, err);

    if (rc)
        return rc;
    rc = row_read(s->options.rows, &held.shard, SLICE_NONE, ROW_META, deadline, arena, &row, err);
    held_drop(&held);
    if (rc)
        return rc;
    if (row.exists) {
        *ret_config = RECORD_UNPACK(arena, rs__account_config, pb_slice(row.value->meta));
        return *ret_config ? 0 : error_set(err, -E_CORRUPT, "the account's configuration can't be read");
    }
    *ret_config = arena_new(arena, Rs__AccountConfig);
    if (!*ret_config)
        return error_set(err, -ENOMEM, "out of memory");
    rs__account_config__init(*ret_config);
    return 0;
}

int account_get(struct object_service *s, struct slice account, int64_t deadline, struct arena *arena,
                struct account *ret_account, struct error *err)
{
    struct shard_stats containers, bytes, objects;
    struct account     a = { 0 };
    int                rc = account_settings(s, account, deadline, arena, &a.config, err);
    int64_t            repair_until = env_now(s->options.env) + ROW_STATS_REPAIR_MS * NS_PER_MS;

    if (rc == 0)
        rc = account_sum(s, account, ACCOUNT_CONTAINERS, repair_until, deadline, &containers, err);
    if (rc == 0)
        rc = account_sum(s, account, ACCOUNT_BYTES, repair_until, deadline, &bytes, err);
    if (rc == 0)
        rc = account_sum(s, account, ACCOUNT_OBJECTS, repair_until, deadline, &objects, err);
    if (rc)
        return rc;
    a.containers = containers.count;
    a.bytes = bytes.bytes;
    a.objects = objects.bytes;   /* In that shard a row's size is a number of objects. */
    *ret_account = a;
    return 0;
}

/* --- Metadata. --- */

struct account_edit {
    struct slice                 account;
    const struct config_changes *changes;
    uint64_t                     now_us;
};

static int account_decide(void *ctx, const struct row_state *now, struct arena *arena, Rs__RowValue **ret_value,
                          struct error *err)
{
    const struct account_edit   *edit = ctx;
    const struct config_changes *changes = edit->changes;
    Rs__AccountConfig            fresh = RS__ACCOUNT_CONFIG__INIT, *config = &fresh;
    Rs__RowValue                *value = arena_new(arena, Rs__RowValue);
    struct slice                 meta;
    int                          rc;

    fresh.created_us = edit->now_us;
    if (now->exists)
        config = RECORD_UNPACK(arena, rs__account_config, pb_slice(now->value->meta));
    if (!config || !value)
        return error_set(err, -E_CORRUPT, "the account's configuration can't be read");
    if (changes->account_acl)
        config->acl = pb_data(*changes->account_acl);
    if (changes->quoted_etags)
        config->quoted_etags = pb_data(*changes->quoted_etags);
    if (changes->quota_bytes) {
        config->limited = *changes->quota_bytes != UINT64_MAX;
        config->quota_bytes = config->limited ? *changes->quota_bytes : 0;
    }
    rc = meta_merge(config->meta, config->n_meta, changes->meta, changes->meta_count, arena, &config->meta,
                    &config->n_meta, err);
    if (rc == 0)
        rc = settings_differ(now, &config->base, arena);
    if (rc)
        return rc;
    config->modified_us = edit->now_us;
    settings_propose(SLICE("account"), account_project_id(edit->account), now, &config->base, arena);
    meta = record_pack(arena, &config->base);
    if (!meta.data)
        return error_set(err, -ENOMEM, "too much metadata");
    rs__row_value__init(value);
    value->meta = pb_data(meta);
    *ret_value = value;
    return 0;
}

int account_update(struct object_service *s, struct slice account, const struct config_changes *changes,
                   int64_t deadline, struct arena *arena, struct error *err)
{
    struct account_edit edit = { .account = account, .changes = changes, .now_us = service_now_us(s) };
    struct held         held;
    int                 rc = held_account(s, account, ACCOUNT_CONTAINERS, &held, err);

    if (rc)
        return rc;
    rc = settings_update(s, &held.shard, account_decide, &edit, deadline, arena, err);
    held_drop(&held);
    quota_forget(s, account);
    return rc;
}

/* --- Quota. --- */

void quota_forget(struct object_service *s, struct slice account)
{
    service_changed(s, XXH3_64bits(account.data, account.size));
}

uint64_t quota_room(uint64_t quota, uint64_t used, uint64_t counted)
{
    uint64_t others = used > counted ? used - counted : 0;

    if (quota == UINT64_MAX)
        return UINT64_MAX;
    return others < quota ? quota - others : 0;
}

int account_room(struct object_service *s, struct slice account, uint64_t counted, int64_t deadline, uint64_t *ret_room,
                 struct error *err)
{
    uint64_t           hash = XXH3_64bits(account.data, account.size);
    struct quota_slot *slot = &s->quota[hash % QUOTA_CACHE_SLOTS];
    uint32_t           stamp = service_stamp(s, hash);
    int64_t            now = env_now(s->options.env);
    struct shard_stats used;
    uint64_t           quota;
    int                rc;

    if (slot->until <= now || slot->stamp != stamp || !slice_equal(slice_str(slot->name), account)) {
        Rs__AccountConfig *config;
        struct arena       arena;

        if (account.size > ACCOUNT_NAME_MAX)
            return error_set(err, -EINVAL, "the account's name is too long");
        arena_init(&arena, ACCOUNT_ARENA_MAX);
        rc = account_settings(s, account, deadline, &arena, &config, err);
        if (rc == 0) {
            memcpy(slot->name, account.data, account.size);
            slot->name[account.size] = 0;
            slot->stamp = stamp;
            slot->limited = config->limited;
            slot->bytes = config->quota_bytes;
            slot->until = now + QUOTA_CACHE_MS * NS_PER_MS;
        }
        arena_done(&arena);
        if (rc)
            return rc;
    }
    *ret_room = UINT64_MAX;
    if (!slot->limited)
        return 0;
    quota = slot->bytes;
    rc = account_sum(s, account, ACCOUNT_BYTES, 0, deadline, &used, err);
    if (rc == 0)
        *ret_room = quota_room(quota, used.bytes, counted);
    return rc;
}

/* --- Containers of an account. --- */

/* Walks the statistics rows of the same range beside the items; both are in the same order. */
WAITS static int list_stats(struct object_service *s, struct slice account, const struct row_range *range,
                            struct container_item *items, uint32_t count, int64_t deadline, struct arena *arena,
                            struct error *err)
{
    struct row_range r = *range;
    struct row_page  page = { .more = true };
    uint32_t         at = 0;

    r.delimiter = SLICE_NONE;
    r.limit = STATS_PAGE;
    while (page.more && at < count) {
        struct held held;
        int         rc = held_account(s, account, ACCOUNT_BYTES, &held, err);
        if (rc)
            return rc;
        rc = row_list(s->options.rows, &held.shard, &r, deadline, arena, &page, err);
        held_drop(&held);
        if (rc)
            return rc;
        for (uint32_t i = 0; i < page.count && at < count; i++) {
            struct row_entry *e = &page.entries[i];
            int               c = -1;

            while (at < count && (c = slice_compare(items[at].name, e->name) * (range->reverse ? -1 : 1)) < 0)
                at++;
            if (at < count && c == 0 && !items[at].folded) {
                Rs__ContainerStats *stats =
                    RECORD_UNPACK(arena, rs__container_stats, pb_slice(e->value->meta));
                if (!stats)
                    return error_set(err, -E_CORRUPT, "a container's statistics can't be read");
                items[at].count = stats->count;
                items[at].bytes = stats->bytes;
            }
        }
        if (page.count == 0)
            break;
        r.after = page.entries[page.count - 1].name;
    }
    return 0;
}

int account_list(struct object_service *s, struct slice account, const struct row_range *range, int64_t deadline,
                 struct arena *arena, struct container_item **ret_items, uint32_t *ret_count, bool *ret_more,
                 struct error *err)
{
    struct container_item *items;
    struct row_page        page;
    struct held            held;
    int                    rc = held_account(s, account, ACCOUNT_CONTAINERS, &held, err);

    if (rc)
        return rc;
    rc = row_list(s->options.rows, &held.shard, range, deadline, arena, &page, err);
    held_drop(&held);
    if (rc)
        return rc;
    items = arena_array(arena, struct container_item, page.count + 1);
    if (!items)
        return error_set(err, -ENOMEM, "the page is too large");
    for (uint32_t i = 0; i < page.count; i++) {
        struct row_entry   *e = &page.entries[i];
        Rs__ContainerEntry *entry;

        items[i].name = e->name;
        items[i].folded = e->folded;
        if (e->folded)
            continue;
        entry = RECORD_UNPACK(arena, rs__container_entry, pb_slice(e->value->meta));
        if (!entry)
            return error_set(err, -E_CORRUPT, "a container's entry can't be read");
        items[i].modified_us = entry->created_us;
        items[i].policy = entry->data_policy ? entry->data_policy - 1 : entry->policy;
    }
    rc = list_stats(s, account, range, items, page.count, deadline, arena, err);
    if (rc)
        return rc;
    *ret_items = items;
    *ret_count = page.count;
    *ret_more = page.more;
    return 0;
}
