/* tests/lib/disk_cluster.c - see disk_cluster.h. */
#include "tests/lib/disk_cluster.h"

#include "tests/lib/test.h"

static const struct ring *index_ring(void *ctx, uint8_t replicas)
{
    const struct disk_cluster *f = ctx;

    return replicas != 3 ? NULL : f->later ? f->later : f->rows->ring;
}

static const struct policy *find_policy(void *ctx, uint16_t index)
{
    return index < 2 ? &((struct disk_cluster *)ctx)->policies[index] : NULL;
}

static const struct ring *find_ring(void *ctx, uint16_t index)
{
    struct disk_cluster *f = ctx;

    return index ? f->wide : f->rows->ring;
}

static bool device_up(void *ctx, uint16_t device)
{
    return ((struct disk_cluster *)ctx)->rows->device[device]->state == DEVICE_IN_SERVICE;
}

static struct ring *make_wide(struct row_cluster *rows)
{
    struct ring_device device[6];
    uint16_t           table[16 * 6];
    struct ring_spec   spec = { .epoch = 1, .hash_seed = 9, .part_power = 4, .replicas = 6, .full = 16, .devices = device,
                                .device_count = 6, .device = table };
    struct ring       *ring;

    for (uint16_t i = 0; i < 6; i++)
        device[i] = (struct ring_device) { .id = i, .port = 6000, .region = 1, .zone = 1, .node = rows->env->node_id, .weight = 1,
                                           .host = "here", .name = "d" };
    for (uint32_t p = 0; p < 16; p++)
        for (uint32_t r = 0; r < 6; r++)
            table[p * 6 + r] = (uint16_t)((p + r) % 6);
    assert_int_equal(ring_new(&spec, &ring, NULL), 0);
    return ring;
}

WAITS struct disk_service *disk_cluster_service(struct disk_cluster *f)
{
    struct disk_service_options options = {
        .env = f->rows->env, .rpc = f->rows->rpc, .hlc = &f->rows->hlc, .rows = f->rows->client, .blobs = f->blobs,
        .directory = { f, find_policy, find_ring, device_up }, .index_ring = index_ring, .index_ring_ctx = f,
        .cache_bytes = 2 * 1024 * 1024, .limits = f->limits,   /* Less than the tests' disks. */
    };
    struct disk_service *service = NULL;

    assert_int_equal(disk_service_new(&options, &service, NULL), 0);
    return service;
}

WAITS void disk_cluster_kill(struct disk_cluster *f)
{
    for (struct disk *disk = f->service->disks; disk; disk = disk->next)
        disk_fail(disk, -ECANCELED, "killed");
    disk_service_free(f->service);
    f->service = disk_cluster_service(f);
}

static void with_rows(struct row_cluster *rows, void *arg)
{
    struct disk_cluster   f = { .rows = rows, .soon = env_now(rows->env) + 600 * NS_PER_S };
    struct blob_directory directory = { .ctx = &f, .policy = find_policy, .ring = find_ring, .device_up = device_up };

    assert_int_equal(policy_parse("replicated-3", 0, &f.policies[0], NULL), 0);
    assert_int_equal(policy_parse("ec-4-2", 1, &f.policies[1], NULL), 0);
    f.wide = make_wide(rows);
    f.blobs = blob_client_new(rows->rpc, &rows->hlc, &directory);
    f.service = disk_cluster_service(&f);
    ((void (*)(struct disk_cluster *))arg)(&f);
    disk_service_free(f.service);
    blob_client_free(f.blobs);
    ring_unref(f.wide);
}

void disk_cluster_run(void (*test)(struct disk_cluster *f))
{
    row_cluster_run(6, 3, with_rows, (void *)test);
}
