/* tests/proxy/block/disk/read_test.c - clones of one image share what they read from the drives. */
#include "tests/lib/cases.h"
#include "tests/lib/compare.h"

#include <stdlib.h>

#include "base/counter.h"
#include "tests/lib/disk_model.h"

enum {
    CLONES = 20,
    IMAGE_BYTES = 8 * MIB, /* Four times the cache of a disk_cluster. */
    BOOT_BYTES = MIB,
    BOOT_BLOCKS = BOOT_BYTES / BLOCK_BYTES
};

struct guest {
    struct model m;
    uint32_t request_bytes;
    struct wait_group *done;
};

struct host {
    struct model image;
    struct guest guest[CLONES];
    struct wait_group done;
};

static void host_start(struct host *h, struct disk_cluster *f, uint16_t policy)
{
    struct disk_id snapshot = {{101}};
    struct disk_shape shape = {.size = IMAGE_BYTES, .parent = &h->image.id, .snapshot = &snapshot};

    memset(h, 0, sizeof *h);
    f->service->flight_wait_ms = 600 * 1000; /* No count depends on the speed of the machine. */
    model_start(&h->image, f, IMAGE_BYTES, policy);
    for (uint32_t at = 0; at < IMAGE_BYTES; at += MIB)
        model_write(&h->image, at, MIB);
    assert_int_equal(disk_snapshot(f->service, &h->image.id, &snapshot, 1, f->soon, NULL), 0);
    for (uint32_t i = 0; i < CLONES; i++) {
        struct guest *g = &h->guest[i];

        g->m =
            (struct model){.f = f, .id = {{200, (uint8_t)i}}, .size = IMAGE_BYTES, .bytes = h->image.bytes};
        g->done = &h->done;
        assert_int_equal(disk_create(f->service, &g->m.id, &shape, f->soon, NULL), 0);
        model_open(&g->m);
    }
}

static void host_end(struct host *h)
{
    for (uint32_t i = 0; i < CLONES; i++)
        disk_close(h->guest[i].m.disk);
    assert_int_equal(h->image.f->service->flights.count, 0);
    model_end(&h->image);
    assert_int_equal(counter_value("disk_segment_table_bytes"), 0);
}

static void boot_task(void *arg)
{
    struct guest *g = arg;

    for (uint32_t at = 0; at < BOOT_BYTES; at += g->request_bytes)
        model_check(&g->m, at, g->request_bytes);
    wait_group_done(g->done);
}

static void boot_begin(struct host *h, uint32_t first, uint32_t count, uint32_t request_bytes)
{
    wait_group_add(&h->done, count);
    for (uint32_t i = first; i < first + count; i++) {
        h->guest[i].request_bytes = request_bytes;
        assert_int_equal(env_spawn(h->image.f->rows->env, "guest", boot_task, &h->guest[i]), 0);
    }
}

static void boot(struct host *h, uint32_t first, uint32_t count, uint32_t request_bytes)
{
    boot_begin(h, first, count, request_bytes);
    wait_group_wait_shielded(&h->done);
}

/* Returns the misses so far. */
static int64_t empty_cache(struct host *h)
{
    struct disk_service *s = h->image.f->service;

    block_cache_free(s->cache);
    s->cache = block_cache_new(s->o.cache_bytes);
    return counter_value("disk_cache_misses");
}

/* Requests of this size start no read-ahead, so the counts are exact. */
static void clones_at_once_make_one_read(struct host *h)
{
    int64_t misses = empty_cache(h), hits = counter_value("disk_cache_hits");
    int64_t fetches = counter_value("blob_fetches"), waits = counter_value("disk_cache_waits");

    boot(h, 0, CLONES, BOOT_BYTES);
    assert_int_equal(counter_value("disk_cache_misses") - misses, BOOT_BLOCKS);
    assert_int_equal(counter_value("disk_cache_hits") - hits, (CLONES - 1) * BOOT_BLOCKS);
    assert_int_equal(counter_value("disk_cache_waits") - waits, CLONES - 1);
    assert_in_range(counter_value("blob_fetches") - fetches, 1, 8); /* Fragments, and nodes of the map. */

    fetches = counter_value("blob_fetches");
    boot(h, 0, CLONES, BOOT_BYTES);
    assert_int_equal(counter_value("blob_fetches"), fetches);
}

static void clones_share_their_read_ahead(struct host *h)
{
    int64_t misses = empty_cache(h);

    boot(h, 0, CLONES, 4 * BLOCK_BYTES);
    for (uint32_t i = 0; i < CLONES; i++) /* Waits for the read-ahead, which passes the end. */
        ahead_look(h->guest[i].m.disk, 0, IMAGE_BYTES / BLOCK_BYTES);
    assert_in_range(counter_value("disk_cache_misses") - misses, BOOT_BLOCKS,
                    BOOT_BLOCKS + 2 * WINDOW_BLOCKS);
}

static void clones_in_turn_make_one_read_that_outlasts_a_scan(struct host *h)
{
    int64_t misses = empty_cache(h);

    for (uint32_t i = 0; i < CLONES; i++)
        boot(h, i, 1, BOOT_BYTES);
    for (uint32_t at = BOOT_BYTES; at < IMAGE_BYTES; at += MIB)
        model_check(&h->guest[0].m, at, MIB);
    boot(h, 1, 1, BOOT_BYTES);
    assert_int_equal(counter_value("disk_cache_misses") - misses, IMAGE_BYTES / BLOCK_BYTES);
    assert_int_equal(counter_value("disk_cache_bytes"), h->image.f->service->o.cache_bytes);
}

static void large_reads_of_own_blocks_are_not_kept(struct host *h)
{
    empty_cache(h);
    model_check(&h->image, 0, MIB);
    assert_int_equal(counter_value("disk_cache_bytes"), 0);
}

/* A flight of the first block, with no read behind it. */
static void pretend_to_fetch(struct disk *disk, struct piece *piece, struct flight *flight)
{
    uint64_t place;
    uint32_t sum;

    assert_int_equal(map_look(disk, 0, 1, &place, &sum, NULL), 0);
    assert_int_equal(piece_at(disk, place, 1, NULL, piece, NULL), 0);
    flight_begin(&disk->service->flights, flight, disk->service->env, piece->blob.id, piece->block, 1);
}

static void one_waiter_takes_over_a_failed_read(struct host *h)
{
    int64_t misses = empty_cache(h), waits = counter_value("disk_cache_waits");
    struct piece piece;
    struct flight flight;

    pretend_to_fetch(h->guest[0].m.disk, &piece, &flight);
    boot_begin(h, 0, CLONES, BOOT_BYTES);
    while (counter_value("disk_cache_waits") - waits < CLONES && h->done.count == CLONES)
        assert_int_equal(task_sleep(NS_PER_MS), 0);
    assert_int_equal(counter_value("disk_cache_misses"), misses);
    flight_end(&h->image.f->service->flights, &flight);
    wait_group_wait_shielded(&h->done);
    assert_int_equal(counter_value("disk_cache_misses") - misses, BOOT_BLOCKS);
}

static void the_wait_for_a_hung_read_ends(struct host *h)
{
    struct disk_service *s = h->image.f->service;
    int64_t waits = counter_value("disk_cache_waits");
    struct piece piece;
    struct flight flight;

    empty_cache(h);
    s->flight_wait_ms = 1;
    pretend_to_fetch(h->image.disk, &piece, &flight);
    model_check(&h->image, BLOCK_BYTES, BLOCK_BYTES);
    assert_int_equal(counter_value("disk_cache_waits"), waits);
    model_check(&h->image, 0, BLOCK_BYTES);
    assert_int_equal(counter_value("disk_cache_waits"), waits + 1);
    flight_end(&s->flights, &flight);
}

static void a_client_does_not_wait_for_a_job(struct host *h)
{
    int64_t waits = counter_value("disk_cache_waits");
    struct piece piece;
    struct flight flight;

    empty_cache(h);
    struct flow client = task_set_job(FLOW_JOB_BACKUP, FLOW_BACKGROUND);
    pretend_to_fetch(h->image.disk, &piece, &flight);
    task_set_flow(client);
    model_check(&h->image, 0, BLOCK_BYTES);
    assert_int_equal(counter_value("disk_cache_waits"), waits);
    flight_end(&h->image.f->service->flights, &flight);
}

static void only_its_clone_sees_a_write(struct host *h)
{
    struct model writer = h->guest[0].m;

    boot(h, 0, CLONES, BOOT_BYTES);
    writer.bytes = malloc(IMAGE_BYTES);
    memcpy(writer.bytes, h->image.bytes, IMAGE_BYTES);
    rng_init(&writer.rng, 7, 2);
    model_write(&writer, 512, 1024);
    model_write(&writer, MIB / 2, MIB);
    model_check(&writer, 0, 2 * MIB);
    model_check(&h->guest[1].m, 0, 2 * MIB);
    free(writer.bytes);
}

static int64_t cache_after_scan(struct host *h)
{
    for (uint32_t at = 0; at < IMAGE_BYTES; at += MIB)
        model_check(&h->guest[1].m, at, MIB);
    return counter_value("disk_cache_bytes");
}

static void segment_tables_take_memory_from_the_cache(struct host *h)
{
    struct disk_service *s = h->image.f->service;
    struct model *last = &h->guest[CLONES - 1].m;

    disk_close(last->disk);
    int64_t tables = counter_value("disk_segment_table_bytes");
    assert_in_range(tables, CLONES * sizeof(struct group),
                    CLONES * 8 * GROUP_SEGMENTS * sizeof(struct segment));
    s->cache_share = s->o.cache_bytes + tables; /* No room for one more table. */
    assert_int_equal(cache_after_scan(h), s->o.cache_bytes);

    model_open(last);
    assert_compare(counter_value("disk_segment_table_bytes"), >, tables);
    assert_in_range(counter_value("disk_cache_bytes") + counter_value("disk_segment_table_bytes"), MIB,
                    s->cache_share);
    assert_int_equal(cache_after_scan(h), MIB);
    disk_close(last->disk);
    assert_int_equal(cache_after_scan(h), s->o.cache_bytes);

    /* A disk opens although its table does not fit. */
    assert_false(s->tables_over);
    assert_int_equal(pressure_buffers_bytes(s), s->o.limits.buffers_bytes);
    s->cache_share = s->o.cache_bytes / 4 + tables;
    model_open(last);
    assert_true(s->tables_over);
    assert_int_equal(s->o.limits.buffers_bytes - pressure_buffers_bytes(s),
                     counter_value("disk_segment_table_bytes") - tables);
    assert_int_equal(s->cache_room, s->o.cache_bytes / 4);
    model_check(last, 0, MIB);
}

static void read__twenty_clones_read_the_drives_once(struct disk_cluster *f)
{
    struct host h;

    host_start(&h, f, 0);
    clones_at_once_make_one_read(&h);
    clones_share_their_read_ahead(&h);
    clones_in_turn_make_one_read_that_outlasts_a_scan(&h);
    large_reads_of_own_blocks_are_not_kept(&h);
    one_waiter_takes_over_a_failed_read(&h);
    the_wait_for_a_hung_read_ends(&h);
    a_client_does_not_wait_for_a_job(&h);
    only_its_clone_sees_a_write(&h);
    host_end(&h);
}

static void read__the_same_erasure_coded_and_compressed(struct disk_cluster *f)
{
    struct host h;

    host_start(&h, f, 1 | COMPRESSED);
    clones_at_once_make_one_read(&h);
    segment_tables_take_memory_from_the_cache(&h);
    host_end(&h);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DISK_CASE(read__twenty_clones_read_the_drives_once),
        DISK_CASE(read__the_same_erasure_coded_and_compressed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
