/* storage/device/kv_rocks_repair.c - keeps a RocksDB index working when a table is damaged. All of it runs on workers.
 *
 * A read that meets damage repairs the table from its parity file and goes on. A compaction that meets it makes RocksDB
 * refuse writes until it is opened again, and what only its memtables have must be carried over. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "base/counter.h"
#include "storage/device/kv_rocks_private.h"
#include "storage/device/table_parity.h"

COUNTER(kv_sectors_repaired, "Damaged sectors of index tables that were rebuilt from their parity files.");
COUNTER(kv_reopened, "Times that an index was opened again because a compaction had met damage.");

enum {
    REPAIRED_MAX = 256,     /* Sectors in one life of the process: a drive with more is dying. */
    READ_TIER_MEMTABLES = 3 /* rocksdb::kMemtableTier */
};

void rocks_protect(struct rocks *r, uint64_t bytes)
{
    if (r->read_only || pthread_mutex_trylock(&r->protecting))
        return;
    table_parity_sweep(r->path);
    const rocksdb_livefiles_t *tables = rocksdb_livefiles(r->db);
    uint64_t done = 0;

    for (int i = 0; i < rocksdb_livefiles_count(tables) && done < bytes; i++) {
        const char *name = rocksdb_livefiles_name(tables, i);

        if (bytes > PROTECT_QUICK_BYTES && atomic_load(&r->stopping))
            break;
        /* After a failure, such as a full drive, the next call tries again. */
        if (table_parity_write(r->path, strtoull(name + (name[0] == '/'), NULL, 10)) != -EEXIST)
            done += rocksdb_livefiles_size(tables, i);
    }
    rocksdb_livefiles_destroy(tables);
    pthread_mutex_unlock(&r->protecting);
}

/* --- Repairing. --- */

/* Never a failed write or sync: nothing is retried on dirty pages. */
bool rocks_is_damage(const char *error)
{
    return error && (strncmp(error, "Corruption", 10) == 0 || strstr(error, "While pread"));
}

/* The table that an error names; 0: none. */
static uint64_t table_named(const char *error)
{
    const char *at = NULL;

    for (const char *next = error; (next = strstr(next, ".sst")); next++)
        at = next;
    if (!at)
        return 0;
    while (at > error && isdigit((unsigned char)at[-1]))
        at--;
    return strtoull(at, NULL, 10);
}

bool rocks_is_value_damage(const char *error)
{
    return rocks_is_damage(error) && !table_named(error) && strcasestr(error, "blob");
}

static int repair(struct rocks *r, const char *error)
{
    uint64_t table = table_named(error);

    if (atomic_load(&r->repaired) >= REPAIRED_MAX)
        return -E_LIMIT;
    if (table)
        return table_parity_repair(r->path, table);
    if (rocks_is_value_damage(error))
        return -E_CORRUPT;
    return table_parity_repair_all(r->path); /* Complaints about a footer name no file. */
}

bool rocks_repair(struct rocks *r, char **io_error, uint32_t *io_tries)
{
    if (r->read_only || !rocks_is_damage(*io_error))
        return false;
    pthread_mutex_lock(&r->repairing);
    int sectors = repair(r, *io_error);
    if (sectors > 0) {
        atomic_fetch_add(&r->repaired, (uint32_t)sectors);
        counter_add(kv_sectors_repaired, sectors);
    }
    pthread_mutex_unlock(&r->repairing);
    /* A table that is whole may just have been repaired by another worker. */
    if (sectors < 0 || (sectors == 0 && ++*io_tries > REPAIR_IDLE_TRIES))
        return false;
    rocksdb_free(*io_error);
    *io_error = NULL;
    return true;
}

rocksdb_t *rocks_open_repairing(struct rocks *r, bool read_only, char **ret_error)
{
    uint32_t tries = 0;
    rocksdb_t *db;

    do
        db = read_only ? rocksdb_open_for_read_only(r->options, r->path, 0, ret_error)
                       : rocksdb_open(r->options, r->path, ret_error);
    while (rocks_repair(r, ret_error, &tries));
    if (db && !read_only)
        rocks_sweep_options(r);
    return db;
}

/* --- Opening again. --- */

struct carrying {
    struct rocks *rocks;
    rocksdb_writebatch_t *changes;
};

/* Only if the key is absent now. A deletion that was flushed already does no harm then. */
static int carry_deletion(void *arg, struct slice key)
{
    const struct carrying *c = arg;
    rocksdb_pinnableslice_t *value;
    char *error = NULL;
    uint32_t tries = 0;

    do
        value = rocksdb_get_pinned(c->rocks->db, c->rocks->read, (const char *)key.data, key.size, &error);
    while (rocks_repair(c->rocks, &error, &tries));
    if (value)
        rocksdb_pinnableslice_destroy(value);
    else if (!error)
        rocksdb_writebatch_delete(c->changes, (const char *)key.data, key.size);
    bool unreadable_value = rocks_is_value_damage(error);
    int rc = rocks_code(error, NULL);
    return unreadable_value ? 0 : rc;
}

static int carry_values(struct rocks *r, rocksdb_writebatch_t *changes)
{
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();
    char *error = NULL;

    rocksdb_readoptions_set_read_tier(options, READ_TIER_MEMTABLES);
    rocksdb_iterator_t *it = rocksdb_create_iterator(r->db, options);
    for (rocksdb_iter_seek_to_first(it); rocksdb_iter_valid(it); rocksdb_iter_next(it)) {
        size_t key_size, value_size;
        const char *key = rocksdb_iter_key(it, &key_size), *value = rocksdb_iter_value(it, &value_size);

        rocksdb_writebatch_put(changes, key, key_size, value, value_size);
    }
    rocksdb_iter_get_error(it, &error);
    rocksdb_iter_destroy(it);
    rocksdb_readoptions_destroy(options);
    return rocks_code(error, NULL);
}

static int find_unflushed(struct rocks *r, rocksdb_writebatch_t *changes)
{
    rocksdb_cancel_all_background_work(r->db, 1); /* The files stand still from here on. */
    int rc = rocks_deleted_visit(r, carry_deletion, &(struct carrying){r, changes});

    return rc ? rc : carry_values(r, changes);
}

/* A crash in here is like any other: the files hold the last flush, and the changes are one atomic batch. */
static int reopen_with(struct rocks *r, rocksdb_writebatch_t *changes)
{
    char *error = NULL;

    rocksdb_close(r->db);
    r->db = rocks_open_repairing(r, false, &error);
    if (!r->db)
        return rocks_code(error, NULL);
    rocksdb_write(r->db, r->write, changes, &error);
    if (!error) {
        rocks_deleted_rewritten(r);
        return 0;
    }
    rocksdb_close(r->db); /* It lacks what readers have seen. */
    r->db = NULL;
    return rocks_code(error, NULL);
}

int rocks_reopen(struct rocks *r, char *error)
{
    bool value_damaged = r->copied_values && rocks_is_value_damage(error);
    uint32_t tries = 0;

    rocks_repair(r, &error, &tries);
    rocksdb_free(error);
    /* A reader may have been first. But without any repair the next compaction would fail in the same way,
     * unless it is one that reads no values. */
    if (atomic_load(&r->repaired) == r->repaired_at_reopen && !value_damaged)
        return -E_CORRUPT;
    r->repaired_at_reopen = atomic_load(&r->repaired);
    r->copied_values = false;
    r->value_damaged = r->value_damaged || value_damaged;
    rocksdb_writebatch_t *changes = rocksdb_writebatch_create();
    int rc = find_unflushed(r, changes);

    if (rc == 0)
        rc = reopen_with(r, changes);
    rocksdb_writebatch_destroy(changes);
    r->plain_blobs = false;
    counter_add(kv_reopened, rc == 0);
    return rc;
}
