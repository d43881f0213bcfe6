/* compute/image/store.c - stores are storage policies; disks that are no image's any more are deleted by an agent. */
#include "base/schedule/flow.h"
#include "base/log.h"
#include "base/progress.h"
#include "compute/image/import.h"
#include "proxy/block/disk/reclaim.h"

const struct policy *glance_store(const struct glance *g, struct slice name)
{
    for (uint32_t i = 0; i < g->options.policy_count; i++)
        if (slice_equal(slice_str(g->options.policies[i].name), name))
            return &g->options.policies[i];
    return NULL;
}

const struct policy *glance_store_open(const struct glance *g, struct slice name)
{
    const struct policy *store = glance_store(g, name);

    return store && !store->deprecated ? store : NULL;
}

const char *glance_store_of(const struct glance *g, const Rs__GlanceCopy *copy)
{
    return policy_shown(g->options.policies, g->options.policy_count, copy->store);
}

const struct policy *glance_store_default(const struct glance *g)
{
    for (uint32_t i = 0; i < g->options.policy_count; i++)
        if (g->options.policies[i].is_default)
            return &g->options.policies[i];
    return &g->options.policies[0];
}

Rs__GlanceCopy *glance_copy_new(struct arena *arena, const char *store, const char *disk)
{
    Rs__GlanceCopy *copy = arena_new(arena, Rs__GlanceCopy);

    if (copy) {
        rs__glance_copy__init(copy);
        copy->store = arena_str(arena, slice_str(store));
        copy->disk = arena_str(arena, slice_str(disk));
    }
    return copy && copy->store && copy->disk ? copy : NULL;
}

/* --- What is given up. --- */

void glance_trash(struct txn *txn, struct env *env, const Rs__GlanceCopy *copy, const char *writer)
{
    Rs__GlanceTrash trash = RS__GLANCE_TRASH__INIT;

    if (copy == NULL)
        return;
    trash.disk = copy->disk;
    trash.writer = (char *)(uintptr_t)writer;
    trash.created_at = env_wall(env) / NS_PER_US;
    txn_put(txn, &trash.base, "trash/%s", copy->disk);
}

void glance_trash_all(struct txn *txn, struct env *env, const Rs__GlanceImage *image)
{
    for (size_t i = 0; i < image->n_copies; i++)
        glance_trash(txn, env, image->copies[i], "");
    glance_trash(txn, env, image->incoming, image->writer);
    glance_trash(txn, env, image->staged, "");
    glance_trash(txn, env, image->view, "");
}

int glance_trash_now(struct glance *g, const Rs__GlanceCopy *copy, struct arena *arena)
{
    struct txn *txn = arena_new(arena, struct txn);
    int         rc = txn ? -E_UNSURE : -ENOMEM;

    for (int tries = 0; rc == -E_UNSURE && tries < TXN_TRIES_MAX; tries++) {
        txn_begin(txn, &g->rest.mirror, arena);
        glance_trash(txn, g->options.env, copy, "");
        rc = txn_commit(txn);
    }
    return rc;
}

/* Volumes that were made from it keep what they need. */
WAITS static int empty_trash(void *ctx, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    struct glance              *g = ctx;
    const struct mirror_record *record = mirror_find(&g->rest.mirror, TRASH, key);
    int64_t                     deadline = env_now(g->options.env) + GLANCE_CALL_MS * NS_PER_MS;
    struct txn                 *txn = arena_new(arena, struct txn);

    (void)tries;
    if (record == NULL || txn == NULL)
        return record ? -ENOMEM : 0;
    task_set_job(FLOW_JOB_GARBAGE_COLLECTION, FLOW_BULK);
    progress_begin(g->options.env, "deletion", "image disk %s", MIRROR_MESSAGE(record, Rs__GlanceTrash)->disk);
    struct disk_id disk = disk_id_of(MIRROR_MESSAGE(record, Rs__GlanceTrash)->disk);
    int            rc = disk_discard(g->options.disks, &disk, deadline, err);
    if (rc && rc != -ENOENT)
        return rc == -EBUSY ? -EAGAIN : rc;
    txn_begin(txn, &g->rest.mirror, arena);
    agent_fence(g->trash, txn);
    txn_drop(txn, CONTROL_DELETE, "%s", key);
    return txn_commit(txn);
}

static bool wants(void *ctx, const struct mirror_record *record)
{
    (void)ctx;
    return MIRROR_MESSAGE(record, Rs__GlanceTrash)->writer[0] == '\0';
}

WAITS int glance_agents_start(struct glance *g, struct error *err)
{
    struct agent_options trash = { .mirror = &g->rest.mirror, .name = "trash", .kind = TRASH, .alone = true, .wants = wants,
                                   .make = empty_trash, .ctx = g };
    int rc = agent_start(&trash, &g->trash);

    if (rc == 0)
        return glance_views_start(g, err) ?: glance_imports_start(g, err);
    return rc ? error_set(err, rc, "the agents of images cannot start: %s", error_text(rc)) : 0;
}

void glance_agents_stop(struct glance *g)
{
    glance_imports_stop(g);
    glance_views_stop(g);
    g->trash = agent_stop(g->trash);
}

/* --- After a crash. --- */

static int let_go(void *ctx, struct txn *txn, Rs__GlanceImage *image)
{
    struct glance *g = ctx;

    if (image->incoming == NULL)
        return -EALREADY;
    glance_trash(txn, g->options.env, image->incoming, "");
    image->incoming = NULL;
    image->writer = "";
    image->status = "queued";
    return 0;
}

/* By this node, but not in this life. */
static bool is_over(const struct glance *g, const char *writer)
{
    size_t node = strcspn(g->life, "/") + 1;
    return strncmp(writer, g->life, node) == 0 && strcmp(writer, g->life) != 0;
}

/* The next record that waits for a writer who is gone. What was borrowed before a change is gone, so the search begins anew. */
static const struct mirror_record *find_orphan(const struct glance *g)
{
    const struct mirror_record *r;

    for (r = g->rest.mirror.first[IMAGE]; r; r = r->after)
        if (IMAGE_OF(r)->incoming && is_over(g, IMAGE_OF(r)->writer))
            return r;
    for (r = g->rest.mirror.first[TRASH]; r; r = r->after)
        if (is_over(g, MIRROR_MESSAGE(r, Rs__GlanceTrash)->writer))
            return r;
    return NULL;
}

WAITS static int release(struct glance *g, const struct mirror_record *record, struct arena *arena)
{
    struct txn      *txn = arena_new(arena, struct txn);
    Rs__GlanceTrash *trash = txn ? record_copy(arena, record->message) : NULL;

    if (trash == NULL)
        return -ENOMEM;
    trash->writer = "";
    txn_begin(txn, &g->rest.mirror, arena);
    txn_replace(txn, record, &trash->base);
    return txn_commit(txn);
}

int glance_recover(struct glance *g)
{
    const struct mirror_record *r;
    struct arena                arena;
    int                         rc = 0;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    while (rc == 0 && (r = find_orphan(g)) != NULL) {
        if (r->kind == TRASH) {
            rc = release(g, r, &arena);
        } else {
            char *id = arena_str(&arena, slice_str(IMAGE_OF(r)->id));
            log_info("image.upload_lost", "image=%s", id ? id : "");
            rc = id ? glance_change(g, id, let_go, g, &arena) : -ENOMEM;
        }
        rc = rc == -EALREADY || rc == -ENOENT || rc == -E_CONDITION ? 0 : rc;
        arena_reset(&arena);
    }
    arena_done(&arena);
    return rc;
}
