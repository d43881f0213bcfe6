/* See version_bulk.h. */
#include "proxy/object/version_bulk.h"

#include <assert.h>
#include <stdlib.h>

#include "base/task_each.h"
#include "proxy/object/event.h"
#include "proxy/object/version.h"
#include "proxy/object/version_id.h"
#include "storage/row/row_bulk.h"

/* Versions that do not fit go one by one. */
enum { GROUP_ARENA_BYTES = 16 * 1024 * 1024 };

/* --- Groups: versions that take their steps together. --- */

struct member {
    uint32_t index; /* In the caller's array. */
    struct slice name;
    struct head head;
    struct slice row; /* The version's own. */
    struct ballot ballot;
    Rs__ObjectMeta *meta; /* Of the version. */
    bool out;             /* It takes no further step. */
};

struct group {
    struct name_work work; /* For the shard and the deadline. */
    struct arena arena;
    uint32_t count;
    struct member member[ROW_STEP_MAX];
    struct row_reading read[ROW_STEP_MAX]; /* By member. */
    /* The next write, and whose each row is. */
    uint32_t writes;
    struct row_at write[ROW_STEP_MAX];
    struct member *writer[ROW_STEP_MAX];
};

/* NULL: nothing can be done in bulk. 'name' is any valid one. */
WAITS static struct group *group_new(struct object_service *s, struct container *c, struct slice name,
                                     int64_t deadline)
{
    int64_t latest = env_now(s->options.env) + VERSION_STEP_MS * NS_PER_MS;
    struct group *g = calloc(1, sizeof *g);

    if (!g || work_begin(&g->work, s, c, name, deadline < latest ? deadline : latest, NULL)) {
        free(g);
        return NULL;
    }
    arena_init(&g->arena, GROUP_ARENA_BYTES);
    return g;
}

static void group_free(struct group *g)
{
    work_end(&g->work);
    arena_done(&g->arena);
    free(g);
}

/* The next member that is not out. 'after' NULL: the first. */
static struct member *next_in(struct group *g, struct member *after)
{
    for (struct member *m = after ? after + 1 : g->member; m < g->member + g->count; m++)
        if (!m->out)
            return m;
    return NULL;
}

static struct row_reading *read_of(struct group *g, const struct member *m)
{
    return &g->read[m - g->member];
}

static void begin_read(struct group *g)
{
    memset(g->read, 0, sizeof g->read);
}

WAITS static void read_rows(struct group *g, enum row_want want)
{
    row_read_many(g->work.service->options.rows, &g->work.held.shard, g->read, g->count, want,
                  g->work.deadline, &g->arena);
}

/* Members of one name are neighbours, and share one read. A dying head is left to those who finish its deletion. */
WAITS static void read_heads(struct group *g, enum row_want want)
{
    const struct member *last = NULL;
    struct head head = {0};
    bool settled = false;

    begin_read(g);
    for (struct member *m = next_in(g, NULL); m; m = next_in(g, m)) {
        if (!last || !slice_equal(last->name, m->name))
            read_of(g, m)->name = m->name;
        last = m;
    }
    read_rows(g, want);
    for (struct member *m = next_in(g, NULL); m; m = next_in(g, m)) {
        const struct row_reading *read = read_of(g, m);

        if (read->name.size) {
            head = (struct head){.row = read->state};
            settled = read->decided && head_unpack(g->work.service, &g->arena, &head, NULL) == 0 &&
                      !(head.meta && head.meta->dying);
        }
        m->head = head;
        m->out = !settled;
    }
}

/* The upload that made a version must be over before the version is replaced or deleted: see upload_settle(). */
WAITS static void check_uploads(struct group *g)
{
    struct row_name name;

    begin_read(g);
    for (struct member *m = next_in(g, NULL); m; m = next_in(g, m))
        if (m->meta->upload.len == UPLOAD_ID_BYTES)
            read_of(g, m)->name =
                arena_dup(&g->arena, name_upload(&name, m->name, meta_first_upload(m->meta).data));
    read_rows(g, ROW_META);
    for (struct member *m = next_in(g, NULL); m; m = next_in(g, m))
        if (m->meta->upload.len == UPLOAD_ID_BYTES)
            m->out = !read_of(g, m)->decided || read_of(g, m)->state.exists;
}

static void set_version(struct group *g, struct member *m, Rs__ObjectMeta *meta)
{
    uint8_t key[VERSION_BYTES];
    struct row_name name;

    meta_key(meta, key);
    m->meta = meta;
    m->row = arena_dup(&g->arena, name_version(&name, m->name, key));
    m->out = !m->row.data;
}

static void add_write(struct group *g, struct member *m, struct row_at row)
{
    g->writer[g->writes] = m;
    g->write[g->writes++] = row;
}

/* Members whose row was not written are out. */
WAITS static void write_rows(struct group *g, bool erase)
{
    struct row_client *rows = g->work.service->options.rows;

    if (erase)
        row_erase_many(rows, &g->work.held.shard, g->write, g->writes, g->work.deadline);
    else
        row_swap_many(rows, &g->work.held.shard, g->write, g->writes, g->work.deadline);
    for (uint32_t i = 0; i < g->writes; i++)
        g->writer[i]->out = !g->write[i].done;
    if (g->writes)
        stats_dirty(g->work.service, g->work.container);
}

/* --- Expiry of current versions. --- */

/* A version that has a row already, as one that came back does, is left out. */
WAITS static void archive_heads(struct group *g)
{
    bool suspended = g->work.container->config->versioning == VERSIONING_SUSPENDED;

    g->writes = 0;
    for (struct member *m = next_in(g, NULL); m; m = next_in(g, m)) {
        if (suspended && meta_is_null(m->meta))
            continue; /* The marker is the null version from now on. */
        const Rs__RowValue *copy = version_archived_value(&g->arena, &m->head);
        m->out = !copy || (suspended && m->meta->null_key.len);
        if (!m->out)
            add_write(g, m, (struct row_at){.name = m->row, .value = copy});
    }
    write_rows(g, false);
}

static Rs__RowValue *make_marker(struct group *g, const struct head *head)
{
    Rs__RowValue *value = record_new(&g->arena, &rs__row_value__descriptor);
    Rs__ObjectMeta meta = RS__OBJECT_META__INIT;
    uint8_t version[VERSION_BYTES], key[VERSION_BYTES];

    meta.delete_marker = true;
    meta.modified_us = service_now_us(g->work.service);
    version_stamp(&g->work, head, &meta, version);
    version_pass_null_key(head, &meta, key);
    return value && value_set_meta(&g->arena, value, &meta, NULL) == 0 ? value : NULL;
}

WAITS static void add_markers(struct group *g)
{
    g->writes = 0;
    for (struct member *m = next_in(g, NULL); m; m = next_in(g, m)) {
        const Rs__RowValue *marker = make_marker(g, &m->head);

        m->out = !marker;
        if (marker)
            add_write(g, m, (struct row_at){.name = m->name, .ballot = m->head.row.ballot, .value = marker});
    }
    write_rows(g, false);
}

void object_expire_unchanged(struct object_service *service, struct container *container, struct row_at *rows,
                             uint32_t count, int64_t deadline)
{
    assert(count <= ROW_STEP_MAX && container->config->versioning != VERSIONING_OFF);
    for (uint32_t i = 0; i < count; i++)
        rows[i].done = false;
    struct group *g = count ? group_new(service, container, rows[0].name, deadline) : NULL;
    if (!g)
        return;
    for (uint32_t i = 0; i < count; i++)
        if (!event_is_wanted(service, container, rows[i].name, EVENT_EXPIRY_MARKER))
            g->member[g->count++] = (struct member){.index = i, .name = rows[i].name};
    read_heads(g, ROW_FULL);
    for (struct member *m = next_in(g, NULL); m; m = next_in(g, m)) {
        m->out = !m->head.present || ballot_compare(m->head.row.ballot, rows[m->index].ballot) != 0;
        if (!m->out)
            set_version(g, m, m->head.meta);
    }
    check_uploads(g);
    archive_heads(g);
    add_markers(g);
    for (struct member *m = next_in(g, NULL); m; m = next_in(g, m))
        rows[m->index].done = true;
    group_free(g);
}

/* --- Deletions. --- */

enum route { ROUTE_NONCURRENT, ROUTE_CURRENT, ROUTE_SINGLY };

struct deleter {
    struct object_service *service;
    struct container *container;
    const struct version_deletions *all;
    uint8_t *route;      /* By item: enum route, as far as it is known. */
    bool with_current;   /* They too go one by one now. */
    struct group *group; /* Whose heads are dying. */
    int rc;              /* Not 0: no more is begun. */
    struct error *err;
};

static int64_t step_end(const struct deleter *d)
{
    return env_now(d->service->options.env) + d->all->step_ms * NS_PER_MS;
}

static struct version_deletion *item_of(const struct deleter *d, const struct member *m)
{
    return d->all->items[m->index];
}

static void end_item(struct version_deletion *item, int rc)
{
    item->ended = true;
    item->rc = rc;
}

static void check_locks(const struct deleter *d, struct group *g)
{
    for (struct member *m = next_in(g, NULL); m; m = next_in(g, m))
        m->out = lock_check_delete(d->service, m->meta, item_of(d, m)->bypass_governance, NULL) != 0;
}

/* After the write that decides the deletion. */
static void note_sent(const struct deleter *d, const struct group *g)
{
    for (uint32_t i = 0; i < g->writes; i++) {
        const struct member *m = g->writer[i];

        if (!g->write[i].sent)
            continue;
        item_of(d, m)->marker = m->meta->delete_marker;
        item_of(d, m)->doubt_us = m->meta->modified_us;
    }
}

/* --- Noncurrent versions. --- */

/* Finds each version's row. A member stays without 'meta' if it has none. */
WAITS static void read_versions(const struct deleter *d, struct group *g)
{
    struct row_name bytes;
    struct slice name;

    read_heads(g, ROW_META);
    begin_read(g);
    for (struct member *m = next_in(g, NULL); m; m = next_in(g, m)) {
        const struct version_ref *version = &item_of(d, m)->version;

        if (m->head.meta && version_is(m->head.meta, version))
            d->route[m->index] = ROUTE_CURRENT;
        else if (version_row(&m->head, m->name, version, &bytes, &name))
            read_of(g, m)->name = arena_dup(&g->arena, name);
    }
    read_rows(g, ROW_META);
    for (struct member *m = next_in(g, NULL); m; m = next_in(g, m)) {
        const struct row_reading *read = read_of(g, m);

        m->out = !read->decided;
        if (m->out || !read->state.exists)
            continue;
        m->row = read->name;
        m->ballot = read->state.ballot;
        m->meta = RECORD_UNPACK(&g->arena, rs__object_meta, pb_slice(read->state.value->meta));
        m->out = !m->meta || !version_is(m->meta, &item_of(d, m)->version);
    }
}

static bool is_behind_head(const struct member *m)
{
    uint8_t key[VERSION_BYTES], head_key[VERSION_BYTES];

    if (!m->head.meta)
        return false;
    meta_key(m->meta, key);
    meta_key(m->head.meta, head_key);
    if (memcmp(key, head_key, VERSION_BYTES) >= 0)
        return false;
    return !m->meta->null_version || slice_equal(pb_slice(m->head.meta->null_key), slice_of(key, sizeof key));
}

/* As version_missed(). */
static bool is_missing(const struct member *m, const struct version_ref *version)
{
    return !version->null_version && !(m->head.meta && version_is(m->head.meta, version));
}

/* The head is read after the version's row. If it is then a newer version that is not dying, the version can
 * come back only by a later mark in its row, which the conditional erase would meet. */
WAITS static void delete_noncurrent(struct deleter *d, struct group *g)
{
    if (item_of(d, g->member)->listed) {
        for (struct member *m = next_in(g, NULL); m; m = next_in(g, m)) {
            m->ballot = item_of(d, m)->listed->ballot;
            set_version(g, m, item_of(d, m)->listed->meta);
        }
    } else {
        read_versions(d, g);
    }
    read_heads(g, ROW_META);
    for (struct member *m = next_in(g, NULL); m; m = next_in(g, m)) {
        if (!m->meta && is_missing(m, &item_of(d, m)->version))
            end_item(item_of(d, m), -ENOENT);
        m->out = !m->meta || !is_behind_head(m);
    }
    check_locks(d, g);
    check_uploads(g);
    for (struct member *m = next_in(g, NULL); m; m = next_in(g, m))
        add_write(g, m, (struct row_at){.name = m->row, .ballot = m->ballot});
    write_rows(g, true);
    note_sent(d, g);
    for (struct member *m = next_in(g, NULL); m; m = next_in(g, m))
        end_item(item_of(d, m), 0);
}

/* --- Current versions. --- */

/* What a lifecycle rule has judged, or NULL. The rule's verdict holds for nothing else. */
static const struct version_item *due_version(const struct deleter *d, const struct version_deletion *item)
{
    return d->all->by_lifecycle ? item->listed : NULL;
}

WAITS static void mark_dying(const struct deleter *d, struct group *g)
{
    for (struct member *m = next_in(g, NULL); m; m = next_in(g, m)) {
        Rs__RowValue *value = m->head.row.value;

        m->meta->dying = true;
        m->out = value_set_meta(&g->arena, value, m->meta, NULL) != 0;
        if (!m->out)
            add_write(g, m, (struct row_at){m->name, m->head.row.ballot, value, .same_data = true});
    }
    write_rows(g, false);
    note_sent(d, g);
    for (uint32_t i = 0; i < g->writes; i++) {
        g->writer[i]->ballot = g->write[i].written;
        if (g->write[i].done)
            end_item(item_of(d, g->writer[i]), -E_UNSURE); /* From here on it goes, whoever finishes that. */
    }
}

/* The first name from 'from' up to 'last' that has a row of a version; empty: none has. */
WAITS static int find_versioned(struct group *g, struct slice from, struct slice last, struct slice *ret_name)
{
    struct row_name begin, end;
    struct row_range range = {.from = name_versions(&begin, from),
                              .before = name_versions(&end, last),
                              .uncounted = true,
                              .limit = 1};
    struct row_page page;
    uint8_t key[VERSION_BYTES];

    end.bytes[end.size - 1] = 1; /* Behind the NUL that ends the name. */
    *ret_name = SLICE_NONE;
    int rc = row_list(g->work.service->options.rows, &g->work.held.shard, &range, g->work.deadline, &g->arena,
                      &page, NULL);
    if (rc || page.count == 0)
        return rc;
    return name_parse(page.entries[0].name, ret_name, key, NULL, NULL) == ROW_VERSION ? 0 : -E_CORRUPT;
}

/* One listing of one row passes all names that have no other version. */
WAITS static void keep_lone_heads(struct group *g)
{
    struct slice versioned = SLICE_NONE;
    bool asked = false;
    int rc = 0;

    for (struct member *m = next_in(g, NULL); m; m = next_in(g, m)) {
        if (rc == 0 && (!asked || (versioned.size && slice_compare(versioned, m->name) < 0)))
            rc = find_versioned(g, m->name, g->member[g->count - 1].name, &versioned);
        asked = true;
        m->out = rc != 0 || slice_equal(versioned, m->name);
    }
}

WAITS static void finish_singly(void *arg, uint32_t at)
{
    struct deleter *d = arg;
    struct version_deletion *item = item_of(d, &d->group->member[at]);
    struct name_work w;

    if (!item->ended || item->rc == 0 ||
        work_begin(&w, d->service, d->container, item->name, step_end(d), d->err))
        return;
    item->rc = version_end_deletion(&w, d->err);
    work_end(&w);
    stats_dirty(d->service, d->container);
}

/* The steps of version.h for a head without other versions. The others leave them at some point, and go on alone. */
WAITS static void delete_current(struct deleter *d, struct group *g)
{
    read_heads(g, ROW_FULL);
    const struct member *last = NULL;
    for (struct member *m = next_in(g, NULL); m; m = next_in(g, m)) {
        const struct version_item *due = due_version(d, item_of(d, m));

        m->out = !m->head.meta || !version_is(m->head.meta, &item_of(d, m)->version) ||
                 (due && !due->current) || (due && m->head.meta->modified_us != due->meta->modified_us) ||
                 (last && slice_equal(last->name, m->name));
        if (m->out)
            continue;
        set_version(g, m, m->head.meta);
        last = m;
    }
    check_locks(d, g);
    check_uploads(g);
    mark_dying(d, g);
    g->writes = 0;
    for (struct member *m = next_in(g, NULL); m; m = next_in(g, m))
        add_write(g, m, (struct row_at){.name = m->row});
    write_rows(g, true);
    keep_lone_heads(g);
    g->writes = 0;
    for (struct member *m = next_in(g, NULL); m; m = next_in(g, m))
        add_write(g, m, (struct row_at){.name = m->name, .ballot = m->ballot});
    write_rows(g, true);
    for (struct member *m = next_in(g, NULL); m; m = next_in(g, m))
        end_item(item_of(d, m), 0);
    d->group = g;
    task_each(d->service->options.env->sched, "object.versions", g->count, d->all->width, finish_singly, d);
}

/* --- One by one. --- */

/* Another null version may have come since the listing, or since the write that is in doubt. That one must stay.
 * So must a version that a lifecycle rule found noncurrent, if a client has made it current again. */
WAITS static void delete_singly(struct deleter *d, struct version_deletion *item)
{
    const struct version_item *due = due_version(d, item);
    uint64_t known_us = due ? due->meta->modified_us : item->doubt_us;
    bool noncurrent = due && !due->current;
    struct object_condition same = {.older_than_us = known_us + 1};
    struct object_deletion deletion = {.version = item->version,
                                       .condition = known_us && item->version.null_version ? &same : NULL,
                                       .bypass_governance = item->bypass_governance,
                                       .by_lifecycle = d->all->by_lifecycle};
    struct object_deleted deleted = {0};
    struct error err = {0};
    struct arena arena;

    arena_init(&arena, GROUP_ARENA_BYTES);
    int rc = (noncurrent ? object_delete_noncurrent : object_delete_version)(
        d->service, d->container, item->name, &deletion, step_end(d), &arena, &deleted, &err);
    arena_done(&arena);
    if (rc == -E_STALE || rc == -ECANCELED) {
        d->rc = d->rc == -ECANCELED ? d->rc : rc;
        return;
    }
    if (rc == 0)
        item->marker = deleted.marker;
    if (rc == -ENOENT && item->doubt_us)
        rc = 0;
    if (rc == -E_CONDITION && !item->doubt_us)
        rc = -ENOENT; /* What was listed is gone. */
    if (rc == -E_CONDITION)
        rc = error_set(&err, -E_UNSURE, "the null version changed while it was being deleted");
    if (rc && rc != -ENOENT && rc != -EPERM && d->err)
        *d->err = err;
    end_item(item, rc);
}

/* The last item of a name stands for all, which one task deletes, oldest first. */
WAITS static void delete_name(void *arg, uint32_t at)
{
    struct deleter *d = arg;
    struct version_deletion **items = d->all->items;

    if (at + 1 < d->all->count && slice_equal(items[at + 1]->name, items[at]->name))
        return;
    for (uint32_t i = at + 1; i-- > 0 && d->rc == 0 && slice_equal(items[i]->name, items[at]->name);)
        if (!items[i]->ended && (d->with_current || d->route[i] != ROUTE_CURRENT))
            delete_singly(d, items[i]);
}

WAITS static void delete_rest(struct deleter *d, bool with_current)
{
    uint32_t left = 0;

    for (uint32_t i = 0; i < d->all->count; i++)
        left += !d->all->items[i]->ended && (with_current || d->route[i] != ROUTE_CURRENT);
    d->with_current = with_current;
    if (left && d->rc == 0)
        task_each(d->service->options.env->sched, "object.versions", d->all->count,
                  left < d->all->width ? left : d->all->width, delete_name, d);
}

/* --- All of them. --- */

WAITS static void delete_in_groups(struct deleter *d, enum route route)
{
    struct version_deletion **items = d->all->items;

    for (uint32_t at = 0; at < d->all->count && d->rc == 0 && !task_cancelled();) {
        if (d->route[at] != route) {
            at++;
            continue;
        }
        struct group *g = group_new(d->service, d->container, items[at]->name, step_end(d));
        if (!g)
            return;
        for (bool listed = items[at]->listed; at < d->all->count && g->count < ROW_STEP_MAX; at++) {
            if (d->route[at] != route)
                continue;
            if (listed != (items[at]->listed != NULL))
                break;
            g->member[g->count++] = (struct member){.index = at, .name = items[at]->name};
        }
        if (route == ROUTE_CURRENT)
            delete_current(d, g);
        else
            delete_noncurrent(d, g);
        group_free(g);
    }
}

/* As the rows are: by name, and newest first. The null version counts as the oldest. */
static int compare_items(const void *left, const void *right)
{
    const struct version_deletion *a = *(struct version_deletion *const *)left;
    const struct version_deletion *b = *(struct version_deletion *const *)right;
    int order = slice_compare(a->name, b->name);

    if (order || a->version.null_version || b->version.null_version)
        return order ? order : a->version.null_version - b->version.null_version;
    return memcmp(b->version.id, a->version.id, VERSION_BYTES);
}

static enum route first_route(const struct deleter *d, const struct version_deletion *item)
{
    enum event_type type = d->all->by_lifecycle ? EVENT_EXPIRY_DELETE : EVENT_DELETE;

    assert(item->version.given && !item->ended);
    if (d->container->config->versioning == VERSIONING_OFF || !name_valid(item->name) || item->doubt_us ||
        event_is_wanted(d->service, d->container, item->name, type))
        return ROUTE_SINGLY;
    return item->listed && item->listed->current ? ROUTE_CURRENT : ROUTE_NONCURRENT;
}

int object_delete_versions(struct object_service *service, struct container *container,
                           const struct version_deletions *deletions, struct error *err)
{
    struct deleter d = {.service = service, .container = container, .all = deletions, .err = err};

    if (deletions->count == 0)
        return 0;
    d.route = malloc(deletions->count);
    if (!d.route)
        return error_set(err, -ENOMEM, "out of memory");
    qsort(deletions->items, deletions->count, sizeof(struct version_deletion *), compare_items);
    for (uint32_t i = 0; i < deletions->count; i++)
        d.route[i] = (uint8_t)first_route(&d, deletions->items[i]);
    delete_in_groups(&d, ROUTE_NONCURRENT);
    delete_rest(&d, false);
    delete_in_groups(&d, ROUTE_CURRENT);
    delete_rest(&d, true);
    free(d.route);
    return task_cancelled() ? -ECANCELED : d.rc;
}
