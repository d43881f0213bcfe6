/* proxy/object/migration.c - see migration.h. */
#include "base/schedule/flow.h"
#include "proxy/object/bucket_flow.h"
#include "base/progress.h"
#include "proxy/object/migration.h"
#include "proxy/object/version_id.h"

#include <assert.h>

#include "base/log_event.h"
#include "proxy/object/upload.h"
#include "storage/blob/blob_lifetime.h"
#include "storage/device/mutant.h"

#define MIGRATIONS SLICE(".ringstack-migrations") /* An account that no project can have. */

enum {
    US_PER_MS = 1000,
    STEP_MS = 10000,
    LEASE_MS = 30000, /* Also the rest after a pass with failures. */
    SAVE_MS = 2000,
    QUIET_MS_MAX = 600000,
    CHECK_BYTES = 16384, /* What a look at a version counts towards the limit. */
    NAME_BYTES = 1024,
    PAGE_ARENA_BYTES = 32 * 1024 * 1024
};

static int64_t step_until(const struct object_service *s)
{
    return env_now(s->options.env) + STEP_MS * NS_PER_MS;
}

static uint64_t wall_us_in(const struct object_service *s, int64_t ms)
{
    return (uint64_t)(env_wall(s->options.env) / NS_PER_US + ms * US_PER_MS);
}

/* A time further ahead than it can be was written under a wrong clock. */
static bool is_ahead(const struct object_service *s, uint64_t us, int64_t most_ms)
{
    return us > wall_us_in(s, 0) && us <= wall_us_in(s, 2 * most_ms);
}

/* --- The row. --- */

enum { REMOVE = 1 };

struct change {
    /* 0, REMOVE or a failure. A missing row is all zeros. May be called several times. */
    int (*edit)(void *ctx, Rs__ContainerMigration *state);
    void *ctx;
    Rs__ContainerMigration state; /* As it was written. */
};

static int decide(void *ctx, const struct row_state *now, struct arena *arena, Rs__RowValue **ret_value,
                  struct error *err)
{
    static const Rs__ContainerMigration none = RS__CONTAINER_MIGRATION__INIT;
    struct change *change = ctx;
    Rs__RowValue *value = arena_new(arena, Rs__RowValue);
    const Rs__ContainerMigration *old =
        now->exists ? RECORD_UNPACK(arena, rs__container_migration, pb_slice(now->value->meta)) : &none;

    if (!value)
        return -ENOMEM;
    if (!old || old->after.len > OBJECT_NAME_MAX)
        return error_set(err, -E_CORRUPT, "the record of a migration can't be read");
    change->state = *old;
    int rc = change->edit(change->ctx, &change->state);
    if (rc < 0)
        return rc;
    rs__row_value__init(value);
    value->tombstone = rc == REMOVE;
    if (!value->tombstone)
        value->meta = pb_data(record_pack(arena, &change->state.base));
    *ret_value = value;
    return value->tombstone || value->meta.data ? 0 : -ENOMEM;
}

WAITS static int update(struct object_service *s, struct slice name, struct change *change,
                        struct arena *arena, struct error *err)
{
    struct held held;
    int rc = held_account(s, MIGRATIONS, ACCOUNT_CONTAINERS, &held, err);

    if (rc)
        return rc;
    rc =
        row_update(s->options.rows, &held.shard, name, decide, change, step_until(s), arena, NULL, NULL, err);
    held_drop(&held);
    return rc;
}

/* The time always changes, which is how a worker notices. */
static int edit_expect(void *ctx, Rs__ContainerMigration *state)
{
    uint64_t quiet_us = *(uint64_t *)ctx;
    bool later =
        state->quiet_us >= quiet_us && state->quiet_us - quiet_us < (uint64_t)QUIET_MS_MAX * US_PER_MS;

    state->quiet_us = later ? state->quiet_us + 1 : quiet_us;
    state->again = true;
    return 0;
}

static int edit_revisit(void *ctx, Rs__ContainerMigration *state)
{
    return state->quiet_us ? -EALREADY : edit_expect(ctx, state);
}

WAITS static int update_for(struct object_service *s, const struct container *c, struct change *change,
                            struct error *err)
{
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const char *name = arena_printf(&arena, "%.*s/%.*s", SLICE_ARG(c->account), SLICE_ARG(c->name));
    int rc =
        name ? update(s, slice_str(name), change, &arena, err) : error_set(err, -ENOMEM, "out of memory");
    arena_done(&arena);
    return rc;
}

int migration_expect(struct object_service *s, const struct container *c, int64_t deadline, struct error *err)
{
    int64_t ms = (deadline - env_now(s->options.env)) / NS_PER_MS;
    uint64_t quiet_us = wall_us_in(s, ms < QUIET_MS_MAX ? ms : QUIET_MS_MAX);

    return update_for(s, c, &(struct change){.edit = edit_expect, .ctx = &quiet_us}, err);
}

int migration_revisit(struct object_service *s, const struct container *c, struct error *err)
{
    uint64_t quiet_us = wall_us_in(s, 0);
    int rc = update_for(s, c, &(struct change){.edit = edit_revisit, .ctx = &quiet_us}, err);

    return rc == -EALREADY ? 0 : rc;
}

int migration_begin(struct object_service *s, struct container *c, const struct policy *policy,
                    struct error *err)
{
    int64_t deadline = step_until(s);
    int rc = migration_expect(s, c, deadline, err);

    return rc ? rc : container_update(s, c, &(struct config_changes){.data_policy = policy}, deadline, err);
}

int migration_list(struct object_service *s, struct slice after, struct arena *arena,
                   struct migration_page *ret_page, struct error *err)
{
    struct row_range range = {.after = after, .limit = MIGRATION_PAGE, .uncounted = true};
    struct row_page page;
    struct held held;
    int rc = held_account(s, MIGRATIONS, ACCOUNT_CONTAINERS, &held, err);

    *ret_page = (struct migration_page){0};
    if (rc)
        return rc;
    rc = row_list(s->options.rows, &held.shard, &range, step_until(s), arena, &page, err);
    held_drop(&held);
    if (rc)
        return rc;
    for (uint32_t i = 0; i < page.count; i++) {
        struct slice name = page.entries[i].name;

        ret_page->name[i] = name;
        ret_page->state[i] =
            RECORD_UNPACK(arena, rs__container_migration, pb_slice(page.entries[i].value->meta));
        if (!ret_page->state[i] || name.size > NAME_BYTES || !memchr(name.data, '/', name.size))
            return error_set(err, -E_CORRUPT, "the record of a migration can't be read");
    }
    ret_page->count = page.count;
    ret_page->more = page.more && page.count > 0;
    return 0;
}

/* --- A pass over one container. --- */

struct pass {
    const struct migration_worker *worker;
    struct object_service *s;
    struct slice name;
    struct container *container;
    Rs__ContainerMigration state;
    uint8_t after[OBJECT_NAME_MAX]; /* Of 'state'. */
    struct version_range range;
    uint8_t at[OBJECT_NAME_MAX]; /* Of 'range'. */
    uint64_t next_lease_us;
    int64_t saved;
    uint64_t copied;       /* Bytes of the version at hand. */
    uint64_t size;         /* Of that version; 0 between versions. */
    uint64_t moved_before; /* Bytes of the finished ones. */
    int failure;           /* Of a version that was passed over. */
    int interruption;      /* Why the pass cannot go on. */
    bool finished;
    struct arena page;
    struct error err;
};

static int edit_take(void *ctx, Rs__ContainerMigration *state)
{
    const struct pass *p = ctx;

    if (state->quiet_us == 0 || is_ahead(p->s, state->lease_us, LEASE_MS))
        return -E_CONFLICT;
    state->again = state->again || state->lease_us; /* Its last worker failed, or died. */
    state->lease_us = wall_us_in(p->s, LEASE_MS);
    return 0;
}

static int edit_save(void *ctx, Rs__ContainerMigration *state)
{
    const struct pass *p = ctx;
    uint64_t quiet_us = state->quiet_us;

    assert(p->state.lease_us != 0); /* Or a missing row would pass for ours. */
    if (state->lease_us != p->state.lease_us)
        return -E_CONFLICT;
    *state = p->state;
    state->again = state->again || quiet_us != state->quiet_us;
    state->quiet_us = quiet_us;
    state->lease_us = p->next_lease_us;
    return p->finished && !state->again ? REMOVE : 0;
}

static void set_after(struct pass *p, struct slice name)
{
    assert(name.size <= sizeof p->after);
    if (name.size)
        memmove(p->after, name.data, name.size);
    p->state.after = pb_data(slice_of(p->after, name.size));
}

WAITS static int store(struct pass *p, int (*edit)(void *ctx, Rs__ContainerMigration *state))
{
    struct change change = {.edit = edit, .ctx = p};
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    struct flow former = task_set_class(FLOW_INTERACTIVE); /* The row holds the lease. */
    int rc = update(p->s, p->name, &change, &arena, &p->err);
    task_set_flow(former);
    if (rc == 0) {
        p->state = change.state;
        p->state.base.n_unknown_fields = 0; /* They are in the arena. */
        set_after(p, pb_slice(change.state.after));
        p->saved = env_now(p->s->options.env);
    }
    arena_done(&arena);
    return rc;
}

/* The lease only saves work, so a large version that is partly copied is finished without it. */
WAITS static int renew(struct pass *p)
{
    if (env_now(p->s->options.env) < p->saved + SAVE_MS * NS_PER_MS)
        return 0;
    p->next_lease_us = wall_us_in(p->s, LEASE_MS);
    int rc = store(p, edit_save);
    if (rc == -ECANCELED || p->size == 0 || p->copied < BLOB_SIZE_MAX / 2)
        return rc;
    p->saved = env_now(p->s->options.env);
    return 0;
}

/* A second at a time, since the limit may change and the lease must not end. */
WAITS static int take_time(struct pass *p, uint64_t bytes)
{
    while (bytes > 0 && p->interruption == 0) {
        uint64_t limit = p->worker->limit(p->worker->ctx), part = bytes < limit ? bytes : limit;
        int rc = progress_sleep(limit ? (int64_t)(part * NS_PER_S / limit) : NS_PER_S);

        p->interruption = rc ? rc : renew(p);
        bytes -= part;
    }
    return p->interruption;
}

WAITS static int note_copied(void *ctx, uint64_t bytes)
{
    struct pass *p = ctx;

    p->copied += bytes;
    /* A blob is copied again after an interruption. */
    p->state.moved_bytes = p->moved_before + (p->copied < p->size ? p->copied : p->size);
    if (bytes == 0 && p->interruption == 0)
        p->interruption = renew(p);
    return take_time(p, bytes);
}

/* One that fails is passed over, so that it does not keep the others in the old policy. */
WAITS static void move_version(struct pass *p, const struct version_item *item,
                               const struct version_ref *version)
{
    struct object_move move = {.version = *version, .same_class = true, .progress = note_copied, .ctx = p};

    assert(p->container && !p->finished && p->interruption == 0);
    p->copied = 0;
    p->size = item->stored;
    p->moved_before = p->state.moved_bytes;
    int rc = object_move(p->s, p->container, item->name, &move,
                         env_now(p->s->options.env) + BLOB_TRANSFER_MAX_S * NS_PER_S, &p->err);
    p->size = 0;
    p->state.moved_bytes = p->moved_before;
    p->state.checked++;
    p->state.again = p->state.again || rc || p->copied;
    if (rc == 0) {
        if (p->copied)
            progress_finish_step();
        p->state.moved += p->copied > 0;
        p->state.moved_bytes += p->copied ? item->stored : 0;
    } else if (rc != -E_CONDITION && p->interruption == 0) {
        if (p->failure == 0)
            log_warn("migration.passed_over", "container=\"%.*s\" code=%s", SLICE_ARG(p->name),
                     error_name(rc));
        p->state.code = p->failure = rc;
    }
}

WAITS static int move_page(struct pass *p, bool *ret_more)
{
    struct version_page page;
    char text[VERSION_TEXT_MAX + 1];

    arena_reset(&p->page);
    int rc = object_list_versions(p->s, p->container, &p->range, step_until(p->s), &p->page, &page, &p->err);
    if (rc)
        return rc;
    for (uint32_t i = 0; i < page.count && take_time(p, CHECK_BYTES) == 0; i++) {
        const struct version_item *item = &page.items[i];
        struct version_ref version;

        if (item->name.size > sizeof p->at || version_parse(version_text(item->meta, text), &version))
            return -E_CORRUPT;
        if (!slice_equal(item->name, p->range.after))
            set_after(p, p->range.after);
        if (!item->meta->delete_marker && (item->current || !mutant(MUTANT_MIGRATE_CURRENT_ONLY)))
            move_version(p, item, &version);
        memcpy(p->at, item->name.data, item->name.size);
        p->range.after = slice_of(p->at, item->name.size);
        p->range.after_version = version_position(item->meta);
        p->range.after_version_given = true;
    }
    *ret_more = page.more;
    return p->interruption;
}

/* A completion whose proxy died is in no list of uploads, so no user could end it. Failures wait for the next pass. */
WAITS static void finish_interrupted(struct pass *p, const struct row_entry *row, const Rs__Upload *upload)
{
    uint64_t now_us = service_now_us(p->s);
    uint8_t id[UPLOAD_ID_BYTES];
    struct name_work work;
    struct slice name;

    if (upload_open(row->value, now_us) || upload->state_us + (uint64_t)STEP_MS * US_PER_MS > now_us)
        return;
    if (name_parse(row->name, &name, id, NULL, NULL) != ROW_UPLOAD ||
        work_begin(&work, p->s, p->container, name, step_until(p->s), NULL) != 0)
        return;
    (void)upload_finish(&work, id, NULL, NULL, NULL);
    work_end(&work);
}

/* Their parts move when they have become an object. By their rows: upload_list() hides those being completed. */
WAITS static int count_old_uploads(struct pass *p, uint32_t *ret_count)
{
    const struct container *c = p->container;
    struct row_name all, last;
    struct row_range range = {
        .prefix = name_uploads(&all, SLICE("")), .limit = MIGRATION_PAGE, .uncounted = true};
    struct row_page page = {.more = true};
    struct held held;
    int rc = held_container(p->s, c->shard.id, c->policy, c->shard.config, &held, &p->err);

    range.prefix.size--; /* Of all names. */
    while (rc == 0 && page.more && (rc = take_time(p, CHECK_BYTES)) == 0) {
        arena_reset(&p->page);
        rc = row_list(p->s->options.rows, &held.shard, &range, step_until(p->s), &p->page, &page, &p->err);
        for (uint32_t i = 0; rc == 0 && i < page.count; i++) {
            const struct row_entry *row = &page.entries[i];
            const Rs__Upload *upload = RECORD_UNPACK(&p->page, rs__upload, pb_slice(row->value->meta));

            *ret_count += !upload || upload->started_us <= p->state.quiet_us;
            if (upload && upload->started_us <= p->state.quiet_us)
                finish_interrupted(p, row, upload);
            memcpy(last.bytes, row->name.data, row->name.size);
            range.after = slice_of(last.bytes, row->name.size);
        }
    }
    held_drop(&held);
    return rc;
}

/* Uploads are counted first: one that completes later is then either counted or listed. '*ret_worthwhile' is
 * false if the last pass left only uploads, and those are still open. */
WAITS static int begin_pass(struct pass *p, bool early, bool *ret_worthwhile)
{
    uint64_t quiet_us = p->state.quiet_us;
    uint32_t uploads = 0;
    int rc = count_old_uploads(p, &uploads);

    if (rc)
        return rc;
    *ret_worthwhile = p->state.again || uploads == 0 || uploads != p->state.open_uploads;
    if (!*ret_worthwhile)
        return 0;
    p->state.again = early || quiet_us != p->state.quiet_us;
    p->state.open_uploads = uploads;
    p->state.checked = 0;
    return container_entry_follow(p->s, p->container, step_until(p->s), &p->err);
}

WAITS static int run_pass(struct pass *p)
{
    size_t slash = (size_t)((const uint8_t *)memchr(p->name.data, '/', p->name.size) - p->name.data);
    bool early = is_ahead(p->s, p->state.quiet_us, QUIET_MS_MAX), more = true;
    int rc = container_open(p->s, slice_of(p->name.data, slash), slice_from(p->name, slash + 1), true,
                            step_until(p->s), &p->container, &p->err);

    if (rc == -ENOENT) {
        p->state.again = false;
        p->finished = true;
        return 0;
    }
    if (rc)
        return rc;
    struct flow former = task_set_bucket(p->s->options.env, p->container->account, p->container->name);
    if (p->state.after.len == 0)
        rc = begin_pass(p, early, &more);
    memcpy(p->at, p->after, p->state.after.len);
    p->range = (struct version_range){.after = slice_of(p->at, p->state.after.len), .limit = MIGRATION_PAGE};
    while (rc == 0 && more)
        rc = move_page(p, &more);
    task_set_flow(former);
    if (rc)
        return rc;
    set_after(p, SLICE_NONE);
    p->state.code = p->failure;
    p->finished = p->state.open_uploads == 0;
    return 0;
}

WAITS static void work_on(const struct migration_worker *worker, struct slice name)
{
    struct pass p = {.worker = worker, .s = worker->objects, .name = name};

    if (store(&p, edit_take) != 0)
        return;
    arena_init(&p.page, PAGE_ARENA_BYTES);
    progress_begin(p.s->options.env, "policy change", "bucket %.*s", SLICE_ARG(name));
    int rc = run_pass(&p);
    progress_end(rc ? rc : p.failure, &p.err, PROGRESS_RETRY_S);
    if (rc && p.state.after.len == 0)
        p.state.again = true;
    if (rc && rc != -E_STALE)
        p.state.code = rc;
    p.next_lease_us = p.failure ? wall_us_in(p.s, LEASE_MS) : 0;
    if (rc != -ECANCELED && store(&p, edit_save) == 0 && p.finished && !p.state.again)
        log_event_with(LOG_EVENT(LOG_INFO, "migration.done", .kind = "container"),
                       "container=\"%s\" versions=%llu bytes=%llu",
                       log_escape((char[LOG_LINE_MAX / 2]){0}, LOG_LINE_MAX / 2, name.data, name.size),
                       (unsigned long long)p.state.moved, (unsigned long long)p.state.moved_bytes);
    container_unref(p.container);
    arena_done(&p.page);
}

int migration_work(const struct migration_worker *worker, struct error *err)
{
    struct migration_page page = {.more = true};
    uint8_t after[NAME_BYTES] = {0};
    size_t size = 0;
    int rc = 0;

    while (rc == 0 && page.more) {
        struct arena arena;

        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        rc = migration_list(worker->objects, slice_of(after, size), &arena, &page, err);
        for (uint32_t i = 0; i < page.count && rc == 0; i++) {
            if (!is_ahead(worker->objects, page.state[i]->lease_us, LEASE_MS))
                work_on(worker, page.name[i]);
            size = page.name[i].size;
            assert(size <= sizeof after);
            memcpy(after, page.name[i].data, size);
            rc = task_cancelled() ? -ECANCELED : 0;
        }
        arena_done(&arena);
    }
    return rc ? rc : size > 0;
}
