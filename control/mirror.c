/* control/mirror.c - see mirror.h. A hash table by key, and a list of each kind. */
#include "base/attention.h"
#include "control/mirror.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/counter.h"
#include "base/log.h"
#include "base/loops.h"
#include "control/index.h"
#include "control/internal.h"
#include "control/large_txn.h"

COUNTER(mirror_reloads, "Times that a copy of the control store's records was read again because history was gone.");

enum { BUCKETS_FIRST = 256, RETRY_MS = 500 };

int mirror_init(struct mirror *m, struct env *env, struct control *control, const char *prefix,
                const struct mirror_kind *kinds, int kind_count)
{
    assert(kind_count <= MIRROR_KINDS_MAX);
    *m = (struct mirror) { .env = env, .control = control, .prefix = prefix, .kinds = kinds, .kind_count = kind_count,
                           .buckets = BUCKETS_FIRST };
    m->bucket = calloc(m->buckets, sizeof *m->bucket);
    m->indexes = indexes_new();
    return m->bucket && m->indexes ? 0 : -ENOMEM;
}

static void message_free(const struct mirror_kind *kind, ProtobufCMessage *message)
{
    if (kind->wipe)
        kind->wipe(message);
    protobuf_c_message_free_unpacked(message, NULL);
}

static void record_free(const struct mirror *m, struct mirror_record *record)
{
    message_free(&m->kinds[record->kind], record->message);
    free(record);
}

void mirror_done(struct mirror *m)
{
    indexes_free(m->indexes);
    m->indexes = NULL;
    for (int kind = 0; kind < m->kind_count; kind++) {
        while (m->first[kind]) {
            struct mirror_record *record = m->first[kind];
            m->first[kind] = record->after;
            record_free(m, record);
        }
    }
    free(m->bucket);
    m->bucket = NULL;
}

/* --- The table. --- */

static struct mirror_record **find(const struct mirror *m, struct slice key, uint64_t *ret_hash)
{
    uint64_t               hash = XXH3_64bits(key.data, key.size);
    struct mirror_record **at = &m->bucket[hash & (m->buckets - 1)];

    while (*at && ((*at)->hash != hash || !slice_equal(slice_str((*at)->key), key)))
        at = &(*at)->next;
    *ret_hash = hash;
    return at;
}

/* Doubles the table; without memory it stays as it is, only slower. */
static void grow(struct mirror *m)
{
    uint32_t               buckets = m->buckets * 2;
    struct mirror_record **bucket = calloc(buckets, sizeof *bucket);

    if (bucket == NULL)
        return;
    for (uint32_t i = 0; i < m->buckets; i++) {
        while (m->bucket[i]) {
            struct mirror_record *record = m->bucket[i];
            m->bucket[i] = record->next;
            record->next = bucket[record->hash & (buckets - 1)];
            bucket[record->hash & (buckets - 1)] = record;
        }
    }
    free(m->bucket);
    m->bucket = bucket;
    m->buckets = buckets;
}

static void link_kind(struct mirror *m, struct mirror_record *record)
{
    record->before = m->last[record->kind];
    if (record->before)
        record->before->after = record;
    else
        m->first[record->kind] = record;
    m->last[record->kind] = record;
}

static void unlink_kind(struct mirror *m, struct mirror_record *record)
{
    if (record->before)
        record->before->after = record->after;
    else
        m->first[record->kind] = record->after;
    if (record->after)
        record->after->before = record->before;
    else
        m->last[record->kind] = record->before;
}

static int kind_of(const struct mirror *m, struct slice key)
{
    for (int kind = 0; kind < m->kind_count; kind++) {
        if (slice_starts(key, slice_str(m->kinds[kind].prefix)))
            return kind;
    }
    return -1;
}

int mirror_kind_of(const struct mirror *m, const char *prefix)
{
    int kind = kind_of(m, slice_str(prefix));

    assert(kind >= 0);
    return kind;
}

static void remove_at(struct mirror *m, struct mirror_record **at)
{
    struct mirror_record *record = *at;

    *at = record->next;
    unlink_kind(m, record);
    indexes_remove(m->indexes, record);
    m->count--;
    record_free(m, record);
}

static int insert(struct mirror *m, struct slice key, int kind, uint64_t hash, ProtobufCMessage *message,
                  const struct control_entry *entry)
{
    struct mirror_record *record = calloc(1, sizeof *record + key.size + 1);

    if (record == NULL)
        return -ENOMEM;
    memcpy(record->key, key.data, key.size);
    record->kind = kind;
    record->hash = hash;
    record->message = message;
    record->size = (uint32_t)entry->value.size;
    record->create_revision = entry->create_revision;
    record->mod_revision = entry->mod_revision;
    if (m->count >= m->buckets)
        grow(m);
    record->next = m->bucket[hash & (m->buckets - 1)];
    m->bucket[hash & (m->buckets - 1)] = record;
    link_kind(m, record);
    indexes_insert(m->indexes, record);
    m->count++;
    return 0;
}

/* The record is replaced in its place: who walks the lists does not meet it twice. */
static int replace(struct mirror *m, struct mirror_record *record, ProtobufCMessage *message,
                   const struct control_entry *entry)
{
    indexes_remove(m->indexes, record);
    message_free(&m->kinds[record->kind], record->message);
    record->message = message;
    indexes_insert(m->indexes, record);
    record->size = (uint32_t)entry->value.size;
    record->create_revision = entry->create_revision;
    record->mod_revision = entry->mod_revision;
    return 0;
}

static void tell(struct mirror *m, struct slice key)
{
    char text[MIRROR_KEY_MAX];

    m->generation++;
    if (m->listeners == NULL)
        return;
    memcpy(text, key.data, key.size);
    text[key.size] = '\0';
    for (struct mirror_listener *l = m->listeners; l; l = l->next)
        l->changed(l->ctx, text);
}

int mirror_apply(struct mirror *m, const struct control_entry *entry, bool deleted)
{
    struct slice key = entry->key, prefix = slice_str(m->prefix);
    uint64_t     hash;

    if (!slice_starts(key, prefix))
        return 0;
    key = slice_from(key, prefix.size);
    int kind = kind_of(m, key);
    if (kind < 0 || key.size >= MIRROR_KEY_MAX || memchr(key.data, '\0', key.size))
        return 0;   /* A later program's; not for us. */
    struct mirror_record **at = find(m, key, &hash);
    if (*at && (*at)->mod_revision >= entry->mod_revision)
        return 0;   /* The load was ahead of the watch. */
    if (m->shared)
        task_exclusive();
    if (deleted) {
        if (*at)
            remove_at(m, at);
        tell(m, key);
        return 0;
    }
    ProtobufCMessage *message = protobuf_c_message_unpack(m->kinds[kind].type, NULL, entry->value.size, entry->value.data);
    if (message == NULL) {
        char name[ATTENTION_SUBJECT_MAX];

        snprintf(name, sizeof name, "%.*s", SLICE_ARG(entry->key));
        attention_raise(ATTENTION_DAMAGED_RECORD, name, "it cannot be parsed");
        log_error("mirror.record", "key=\"%.*s\" error=damaged", SLICE_ARG(entry->key));
        return -E_CORRUPT;
    }
    int rc = *at ? replace(m, *at, message, entry) : insert(m, key, kind, hash, message, entry);
    if (rc) {
        message_free(&m->kinds[kind], message);
        return rc;
    }
    tell(m, key);
    return 0;
}

/* --- Loading and following. --- */

/* The key behind all that begin with the prefix: '0' follows '/'. */
static struct slice range_end(const struct mirror *m, char out[CONTROL_KEY_MAX])
{
    size_t size = strlen(m->prefix);

    assert(size > 0 && size < CONTROL_KEY_MAX && m->prefix[size - 1] == '/');
    memcpy(out, m->prefix, size);
    out[size - 1] = '0';
    return slice_of(out, size);
}

/* Changes that came while the prefix was locked by a large transaction. */
struct held_change {
    struct held_change   *next;
    struct control_change change;
};
struct held {
    struct arena        arena;
    struct held_change *first, **end;
    uint64_t            lock_revision;   /* 0: it is not locked. */
};

static bool key_starts(const struct mirror *m, struct slice key, struct slice name)
{
    return slice_starts(key, slice_str(m->prefix)) && slice_starts(slice_from(key, strlen(m->prefix)), name);
}

static int hold(struct held *held, const struct control_change *change)
{
    struct held_change *copy = arena_new(&held->arena, struct held_change);

    if (copy == NULL)
        return -ENOMEM;
    copy->change = *change;
    copy->change.entry.key = arena_dup(&held->arena, change->entry.key);
    copy->change.entry.value = arena_dup(&held->arena, change->entry.value);
    *held->end = copy;
    held->end = &copy->next;
    return copy->change.entry.key.data && copy->change.entry.value.data ? 0 : -ENOMEM;
}

/* Does not wait, so no other task sees a part of them. */
static int release(struct mirror *m, struct held *held)
{
    int rc = 0;

    for (struct held_change *h = held->first; h && rc == 0; h = h->next)
        rc = mirror_apply(m, &h->change.entry, h->change.deleted);
    arena_reset(&held->arena);
    held->first = NULL;
    held->end = &held->first;
    m->held_steps = 0;
    return rc;
}

static int take_change(struct mirror *m, struct held *held, const struct control_change *change)
{
    int rc = 0;

    if (key_starts(m, change->entry.key, SLICE(LARGE_TXN_LOCK))) {
        held->lock_revision = change->deleted ? 0 : change->revision;
        if (m->held_steps++ == 0) {
            m->held_since = change->revision;
            waitq_wake_all(&m->moved);
        }
    } else if (!key_starts(m, change->entry.key, SLICE(LARGE_TXN_KEYS))) {
        rc = m->held_steps ? hold(held, change) : mirror_apply(m, &change->entry, change->deleted);
    }
    if (rc || !change->last || held->lock_revision)
        return rc;
    if (m->held_steps && (rc = release(m, held)) != 0)
        return rc;
    m->revision = change->revision;
    waitq_wake_all(&m->moved);
    return 0;
}

/* Until the revision 'until' is in. 'lock_revision' is that of the lock at m->revision; 0: there was none. */
WAITS static int follow_until(struct mirror *m, uint64_t lock_revision, uint64_t until)
{
    struct control_watch *watch;
    struct control_change change;
    struct held           held = { .end = &held.first, .lock_revision = lock_revision };
    int                   rc = control_watch(m->control, slice_str(m->prefix), m->revision, &watch);

    if (rc)
        return rc;
    arena_init(&held.arena, 4 * (size_t)LARGE_TXN_BYTES_MAX);
    m->held_steps = lock_revision != 0;
    while (rc == 0 && m->revision < until) {
        rc = control_watch_next(watch, held.lock_revision ? env_now(m->env) + LARGE_TXN_STALL_MS * NS_PER_MS : TASK_FOREVER, &change);
        if (rc == 0) {
            rc = take_change(m, &held, &change);
            if (rc == 0 && change.last) {
                m->received = change.revision;
                waitq_wake_all(&m->control->progress);
            }
        } else if (rc == -ETIMEDOUT && held.lock_revision) {
            rc = large_txn_recover(m->control, m->prefix, held.lock_revision);
            if (rc != -E_CORRUPT && rc != -E_TOO_NEW)
                rc = 0;   /* The next try, or another process, may get through. */
        }
    }
    m->held_steps = 0;
    arena_done(&held.arena);
    control_watch_free(watch);
    return rc;
}

/* What was read may have a part of a large change: one that was under way at the first page, or that began before the last. */
WAITS static int complete_load(struct mirror *m, uint64_t lock_revision, bool paged)
{
    uint64_t             until = lock_revision ? m->revision + 1 : 0;
    char                 key[CONTROL_KEY_MAX];
    struct control_entry lock;
    struct arena         arena;

    if (paged) {
        snprintf(key, sizeof key, "%s" LARGE_TXN_LOCK, m->prefix);
        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        int rc = control_get(m->control, slice_str(key), &arena, &lock);
        arena_done(&arena);
        if (rc && rc != -ENOENT)
            return rc;
        if (rc == 0 && lock.mod_revision > until)
            until = lock.mod_revision;
    }
    return until ? follow_until(m, lock_revision, until) : 0;
}

int mirror_load(struct mirror *m)
{
    struct arena          arena;
    char                  end[CONTROL_KEY_MAX];
    struct slice          from = slice_str(m->prefix), to = range_end(m, end);
    struct control_entry *entries;
    uint32_t              count;
    uint64_t              revision = 0, first = 0, lock_revision = 0;
    bool                  more = true;
    uint8_t               next[CONTROL_KEY_MAX + 1];
    int                   rc = 0;

    /* Pages may be of different revisions: the watch starts at the first one's, and what it brings that a later
     * page had already is recognised by its revision. */
    while (more && rc == 0) {
        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        rc = control_range(m->control, from, to, 0, &arena, &entries, &count, &more, &revision);
        if (rc == 0 && first == 0 && count && key_starts(m, entries[0].key, SLICE(LARGE_TXN_LOCK)))
            lock_revision = entries[0].mod_revision;
        if (rc == 0 && first == 0)
            first = revision;
        for (uint32_t i = 0; rc == 0 && i < count; i++)
            rc = mirror_apply(m, &entries[i], false);
        if (rc == 0 && more && count) {
            struct slice key = entries[count - 1].key;
            memcpy(next, key.data, key.size);
            next[key.size] = 0;
            from = slice_of(next, key.size + 1);
        }
        arena_done(&arena);
    }
    if (rc)
        return rc;
    m->revision = first;
    return complete_load(m, lock_revision, revision != first);
}

/* History is gone: another copy is read, and takes this one's place. */
WAITS static int reload(struct mirror *m)
{
    struct mirror fresh;
    int           rc = mirror_init(&fresh, m->env, m->control, m->prefix, m->kinds, m->kind_count);

    if (rc == 0)
        rc = mirror_load(&fresh);
    if (rc) {
        mirror_done(&fresh);
        return rc;
    }
    counter_inc(mirror_reloads);
    if (m->shared)
        task_exclusive();
    fresh.shared = m->shared;
    fresh.committed_at = m->committed_at;
    fresh.generation = m->generation + 1;
    fresh.moved = m->moved;
    fresh.flights = m->flights;
    fresh.listeners = m->listeners;
    mirror_done(m);
    *m = fresh;
    for (struct mirror_listener *l = m->listeners; l; l = l->next)
        l->changed(l->ctx, NULL);
    waitq_wake_all(&m->moved);
    waitq_wake_all(&m->control->progress);
    return 0;
}

WAITS static void follow(struct mirror *m, struct control_follower *f)
{
    for (;;) {
        f->damaged = false;
        int rc = follow_until(m, 0, UINT64_MAX);
        if (rc == -ECANCELED || rc == -E_CLOSED)
            return;
        log_warn("mirror.follow", "prefix=%s error=%s note=\"reading all again\"", m->prefix, error_name(rc));
        while ((rc = reload(m)) != 0) {
            if (rc == -E_CORRUPT || rc == -E_TOO_NEW) {
                f->damaged = true;
                waitq_wake_all(&m->control->progress);
            }
            if (rc == -ECANCELED || rc == -E_CLOSED || task_sleep(RETRY_MS * NS_PER_MS))
                return;
        }
    }
}

void mirror_follow(struct mirror *m)
{
    struct control_follower f = { .next = m->control->followers, .at = &m->control->followers, .mirror = m };

    if (m->control->closing)
        return;
    if (f.next)
        f.next->at = &f.next;
    *f.at = &f;
    follow(m, &f);
    if (!f.at)
        return;
    *f.at = f.next;
    if (f.next)
        f.next->at = f.at;
    waitq_wake_all(&m->control->progress);
}

void mirror_listen(struct mirror *m, struct mirror_listener *listener)
{
    listener->next = m->listeners;
    m->listeners = listener;
}

void mirror_unlisten(struct mirror *m, struct mirror_listener *listener)
{
    struct mirror_listener **at = &m->listeners;

    while (*at && *at != listener)
        at = &(*at)->next;
    if (*at)
        *at = listener->next;
}

/* A large change that makes progress is waited for beyond the deadline. */
WAITS static int await_move(struct mirror *m, int64_t *io_deadline)
{
    uint32_t steps = m->held_steps;
    int      rc = waitq_wait(&m->moved, *io_deadline);

    if (rc == -ECANCELED || m->held_steps == steps)
        return rc;
    *io_deadline = env_now(m->env) + MIRROR_WAIT_MS * NS_PER_MS;
    return 0;
}

int mirror_wait(struct mirror *m, uint64_t revision)
{
    int64_t deadline = env_now(m->env) + MIRROR_WAIT_MS * NS_PER_MS;
    int     rc = 0;

    while (rc == 0 && m->revision < revision)
        rc = await_move(m, &deadline);
    return rc;
}

int mirror_refresh(struct mirror *m, struct slice key)
{
    int64_t              deadline = env_now(m->env) + MIRROR_WAIT_MS * NS_PER_MS;
    struct arena         arena;
    struct control_entry entry;
    uint64_t             hash;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int      rc = control_get(m->control, key, &arena, &entry);
    uint64_t revision = rc == 0 ? entry.mod_revision : 0;
    arena_done(&arena);
    if (rc == 0)
        return mirror_wait(m, revision);
    if (rc == -ENOENT)   /* What it was deleted by is not known; only that it will go. */
        for (rc = 0; rc == 0 && *find(m, slice_from(key, strlen(m->prefix)), &hash);)
            rc = await_move(m, &deadline);
    return rc;
}

/* --- Looking up. --- */

int mirror_key(char *out, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    int n = vsnprintf(out, MIRROR_KEY_MAX, format, args);
    va_end(args);
    return n < 0 || n >= MIRROR_KEY_MAX ? -E_LIMIT : 0;
}

const struct mirror_record *mirror_find(const struct mirror *m, int kind, const char *key)
{
    uint64_t                    hash;
    const struct mirror_record *record = *find(m, slice_str(key), &hash);

    return record && record->kind == kind ? record : NULL;
}

const struct mirror_record *mirror_get(const struct mirror *m, int kind, const char *id)
{
    char key[MIRROR_KEY_MAX];

    if (!id[0] || strlen(m->kinds[kind].prefix) + strlen(id) >= sizeof key)
        return NULL;
    stpcpy(stpcpy(key, m->kinds[kind].prefix), id);
    return mirror_find(m, kind, key);
}

uint64_t mirror_revision_of(const struct mirror *m, struct slice key)
{
    uint64_t                    hash;
    const struct mirror_record *record = slice_starts(key, slice_str(m->prefix)) ? *find(m, slice_from(key, strlen(m->prefix)), &hash) : NULL;

    return record ? record->mod_revision : 0;
}

const struct mirror_record *mirror_owned(const struct mirror *m, int kind, const char *owner,
                                         const struct mirror_record *record)
{
    const char *field = m->kinds[kind].owner;

    return field ? index_next(m, &(struct index_query) { .kind = kind, .field = field, .value = owner, .descending = true }, record) : NULL;
}

uint32_t mirror_count(const struct mirror *m, int kind, const char *project)
{
    return project[0] ? mirror_count_by(m, kind, "project_id", project) : 0;
}
