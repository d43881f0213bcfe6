/* tools/sim/s3_migration.c - see s3_migration.h. */
#include "tools/sim/s3_migration.h"

#include "proxy/object/migration.h"
#include "proxy/object/upload.h"
#include "tools/sim/s3_common.h"
#include "tools/sim/s3_versions.h"

enum { BYTES_S = 16 << 20, ROUNDS_MAX = 20, REST_S = 4, LISTED_MAX = 1000 };

static uint64_t bytes_s(void *ctx)
{
    (void)ctx;
    return BYTES_S;
}

WAITS static int work(struct life *life)
{
    return migration_work(&(struct migration_worker){.objects = life->objects, .limit = bytes_s}, NULL);
}

WAITS void s3_migration_step(struct run *run, struct life *life, uint32_t client)
{
    uint64_t choice = rng_below(run_rng(run), 24);
    struct s3_going g;

    if (choice > 2) {
        s3_versions_step(run, life, client);
        return;
    }
    if (choice > 0) {
        work(life);
        return;
    }
    if (s3_go(&g, run, life, run->workload, "box", 0) == 0)
        migration_begin(life->objects, g.container, &run->cluster.policy[!g.container->data_policy->index],
                        NULL);
    s3_going_ends(&g);
}

/* Clients that died have left them, and a migration waits for them. */
WAITS static int abort_uploads(struct s3_going *g)
{
    struct upload_item *items;
    uint32_t count = 0;
    bool more;
    int rc = upload_list(g->life->objects, g->container, SLICE_NONE, NULL, SLICE_NONE, SLICE_NONE, LISTED_MAX,
                         g->deadline, &g->arena, &items, &count, &more, NULL);

    for (uint32_t i = 0; rc == 0 && i < count; i++)
        rc = upload_abort(g->life->objects, g->container, items[i].name, items[i].id, g->deadline, NULL);
    return rc;
}

static void check_extents(struct s3_going *g, Rs__Extent *const *extents, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (extents[i]->policy != g->container->data_policy->index)
            sim_fail(&g->run->cluster.sim, "the migration is over, and a version is still in policy %u",
                     extents[i]->policy);
}

WAITS static int check_version(struct s3_going *g, const struct version_item *item)
{
    char text[VERSION_TEXT_MAX + 1];
    struct version_ref version;
    struct object object;
    Rs__PartTable *table;

    version_parse(version_text(item->meta, text), &version);
    int rc = object_read_version(g->life->objects, g->container, item->name, &version, ROW_FULL, g->deadline,
                                 &g->arena, &object, NULL);
    if (rc)
        return rc;
    if (object.meta->upload.len == 0) {
        check_extents(g, object.value->extents, object.value->n_extents);
        return 0;
    }
    rc = table_read(g->life->objects, &object, g->deadline, &g->arena, &table, NULL);
    for (size_t i = 0; rc == 0 && i < table->n_parts; i++)
        check_extents(g, table->parts[i]->extents, table->parts[i]->n_extents);
    return rc;
}

WAITS static int check_versions(struct s3_going *g)
{
    struct version_page page;
    int rc =
        object_list_versions(g->life->objects, g->container, &(struct version_range){.limit = LISTED_MAX},
                             g->deadline, &g->arena, &page, NULL);

    for (uint32_t i = 0; rc == 0 && i < page.count; i++)
        if (!page.items[i].meta->delete_marker && page.items[i].meta->storage_class.len == 0)
            rc = check_version(g, &page.items[i]);
    return rc;
}

WAITS static int in_container(struct run *run, struct life *life, int (*visit)(struct s3_going *g))
{
    struct s3_going g;
    int rc = s3_go(&g, run, life, run->workload, "box", 0);

    S3_AGAIN(&g, rc, visit(&g));
    s3_going_ends(&g);
    return rc;
}

WAITS int s3_migration_verify(struct run *run, struct life *life, uint32_t key)
{
    int rc = in_container(run, life, abort_uploads);

    for (int round = 0; rc == 0 && (rc = work(life)) == 1; round++) {
        rc = round < ROUNDS_MAX ? task_sleep(REST_S * NS_PER_S) : -ETIMEDOUT;
        if (rc == 0) /* A completion that was overtaken is an open upload again. */
            rc = in_container(run, life, abort_uploads);
    }
    if (rc == 0)
        rc = in_container(run, life, check_versions);
    return rc ? rc : s3_versions_verify(run, life, key);
}
