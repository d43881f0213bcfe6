/* A lazy disk reads as its source with the clients' changes on top, whatever the filler does meanwhile. */
#include <stdlib.h>

#include "proxy/block/disk/missing.h"
#include "tests/lib/cases.h"
#include "tests/lib/compare.h"
#include "tests/lib/disk_model.h"

enum { SIZE = 6 * MIB, SOURCE_BYTES = 5 * MIB + 1536, PIECE = 128 * 1024, STEPS = 80 };

static const struct disk_id source_id = {{42}};
static uint64_t first_seed = 1, seeds = 4;

struct world {
    struct model m;
    uint8_t *source;
    struct disk_filler *filler; /* NULL: the disk is filled. */
    struct disk_pending pending;
    uint64_t damaged_at, racing_at;
    uint32_t fetches, failures_left;
};

WAITS static int read_source(void *ctx, const struct disk_fetch *fetch, struct error *err)
{
    struct world *w = ctx;

    assert_memory_equal(&fetch->source, &source_id, sizeof source_id);
    w->fetches++;
    if (w->failures_left) {
        w->failures_left--;
        return error_set(err, -E_UNAVAILABLE, "away");
    }
    if (w->damaged_at >= fetch->offset && w->damaged_at < fetch->offset + fetch->size)
        return -E_CORRUPT;
    memcpy(fetch->to, w->source + fetch->offset, fetch->size);
    return task_yield();
}

static void attach(struct world *w)
{
    disk_service_set_source(w->m.f->service, read_source, w);
    w->filler = NULL;
    int rc = disk_filler_open(w->m.f->service, &w->m.id, &w->filler, &w->pending, NULL);
    assert_true(rc == 0 || rc == -E_GONE);
    model_open(&w->m);
}

static bool is_hole(uint64_t offset)
{
    return offset / PIECE % 5 == 3;
}

static void create(struct world *w)
{
    struct disk_shape shape = {.size = SIZE};

    assert_int_equal(
        disk_create_lazy(w->m.f->service, &w->m.id, &shape, &source_id, SOURCE_BYTES, w->m.f->soon, NULL), 0);
}

static void begin(struct world *w, struct disk_cluster *f, uint64_t seed)
{
    *w = (struct world){
        .m = {.f = f, .size = SIZE, .bytes = malloc(SIZE)}, .source = calloc(1, SIZE), .damaged_at = SIZE};
    rng_init(&w->m.rng, seed, 1);
    rng_fill(&w->m.rng, w->m.id.bytes, DISK_ID_BYTES);
    rng_fill(&w->m.rng, w->source, SOURCE_BYTES);
    for (uint64_t at = 0; at < SIZE; at += PIECE)
        if (is_hole(at))
            memset(w->source + at, 0, PIECE);
    memcpy(w->m.bytes, w->source, SIZE);
    create(w);
    attach(w);
}

static void end(struct world *w)
{
    disk_filler_close(w->filler);
    model_end(&w->m);
    free(w->source);
}

static void fill_piece(struct world *w, uint64_t at)
{
    if (!w->filler || at >= SOURCE_BYTES || is_hole(at))
        return;
    struct buf_part part = {buf_new(PIECE), 0,
                            SOURCE_BYTES - at < PIECE ? (uint32_t)(SOURCE_BYTES - at) : PIECE};
    memcpy(part.buf->data, w->source + at, part.size);
    assert_int_equal(disk_filler_write(w->filler, at, part, NULL), 0);
    buf_unref(part.buf);
}

static void advance(struct world *w)
{
    if (!w->filler)
        return;
    fill_piece(w, w->pending.offset);
    w->pending.offset += PIECE;
    assert_int_equal(disk_filler_settle(w->filler, w->pending.offset, NULL), 0);
    if (w->pending.offset < w->pending.end)
        return;
    disk_filler_close(w->filler);
    w->filler = NULL;
}

static void race(void *arg)
{
    struct world *w = arg;

    fill_piece(w, w->racing_at / PIECE * PIECE);
}

static void change(struct world *w, uint64_t at, uint32_t size)
{
    struct sched *sched = w->m.f->rows->env->sched;
    struct task_group group;

    task_group_init(&group, sched);
    w->racing_at = at;
    if (rng_chance(&w->m.rng, 2, 3))
        assert_int_equal(task_spawn(sched, &group, "filler", race, w), 0);
    for (uint64_t turns = rng_between(&w->m.rng, 0, 4); turns > 0; turns--)
        assert_int_equal(task_yield(), 0);
    if (rng_chance(&w->m.rng, 1, 2))
        model_write(&w->m, at, size);
    else
        model_zero(&w->m, at, size);
    assert_int_equal(task_group_wait(&group, TASK_FOREVER), 0);
    task_group_close(&group);
}

static void crash(struct world *w)
{
    for (struct disk *disk = w->m.f->service->disks; disk; disk = disk->next)
        disk_fail(disk, -ECANCELED, "killed");
    disk_filler_close(w->filler);
    disk_cluster_kill(w->m.f);
    attach(w);
}

static void step(struct world *w)
{
    struct model *m = &w->m;
    uint64_t unit = rng_chance(&m->rng, 1, 10) ? DISK_SECTOR : DISK_BLOCK, kind = rng_between(&m->rng, 0, 39);
    uint32_t size = (uint32_t)(rng_between(&m->rng, 1, rng_chance(&m->rng, 1, 8) ? 100 : 12) * unit);
    uint64_t at = rng_between(&m->rng, 0, (SIZE - size) / unit) * unit;

    if (kind < 20) {
        change(w, at, size);
    } else if (kind < 31) {
        advance(w);
    } else if (kind < 33) {
        model_check(m, at, size);
    } else if (kind < 35) {
        model_check_extents(m, at, SIZE - at);
    } else if (kind < 37) {
        assert_int_equal(disk_checkpoint(m->disk, NULL), 0);
    } else if (kind < 39) {
        crash(w);
    } else { /* The filler becomes the writer, and is deposed. */
        disk_close(m->disk);
        advance(w);
        model_open(m);
    }
}

static void lazy__changes_survive_the_fill_and_crashes(struct disk_cluster *f)
{
    for (uint64_t seed = first_seed; seed < first_seed + seeds; seed++) {
        struct world w;

        print_message("seed %llu\n", (unsigned long long)seed);
        begin(&w, f, seed);
        model_check_extents(&w.m, 0, SIZE);
        model_write(&w.m, DISK_FETCH_BYTES, DISK_SECTOR); /* Each end of a missing block. */
        model_write(&w.m, DISK_SECTOR, DISK_BLOCK - DISK_SECTOR);
        for (int i = 0; i < STEPS; i++)
            step(&w);
        if (seed % 2)
            model_check_all(&w.m);
        while (w.filler)
            advance(&w);
        crash(&w);
        w.fetches = 0;
        model_check_all(&w.m);
        assert_int_equal(w.fetches, 0);
        assert_int_equal(disk_snapshot(f->service, &w.m.id, &source_id, 1, f->soon, NULL), 0);
        end(&w);
    }
}

/* Once a request's blocks are fetched, the request itself never asks the source. */
static void lazy__a_client_can_fetch_before_its_request(struct disk_cluster *f)
{
    const struct disk_access accesses[] = {{DISK_SECTOR, (uint64_t)2 * MIB, true},
                                           {(uint64_t)5 * MIB, DISK_SECTOR, true},
                                           {3 * MIB - DISK_SECTOR, MIB, false}};
    struct world w;

    begin(&w, f, 1);
    assert_false(disk_lacks_blocks(w.m.disk, &(struct disk_access){0, MIB, true}));
    for (size_t i = 0; i < sizeof accesses / sizeof accesses[0]; i++) {
        const struct disk_access *access = &accesses[i];

        w.fetches = 0;
        assert_true(disk_lacks_blocks(w.m.disk, access));
        assert_int_equal(w.fetches, 0);
        assert_int_equal(disk_fetch_blocks(w.m.disk, access, NULL), 0);
        assert_false(disk_lacks_blocks(w.m.disk, access));
        w.fetches = 0;
        if (access->writes)
            model_write(&w.m, access->offset, (uint32_t)access->size);
        else
            model_check(&w.m, access->offset, (uint32_t)access->size);
        assert_int_equal(w.fetches, 0);
    }
    end(&w);
}

static void lazy__an_outage_delays_a_read_and_only_damage_fails_it(struct disk_cluster *f)
{
    struct buf_part *parts;
    struct arena arena;
    struct world w;
    uint32_t count;

    begin(&w, f, 1);
    w.failures_left = 1;
    model_write(&w.m, DISK_BLOCK, DISK_BLOCK);
    assert_int_equal(w.fetches, 0);
    model_check(&w.m, 0, DISK_SECTOR);
    model_check(&w.m, 0, DISK_FETCH_BYTES);
    assert_int_equal(w.fetches, 2);

    w.damaged_at = (uint64_t)2 * MIB;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(disk_read(w.m.disk, w.damaged_at, DISK_BLOCK, &arena, &parts, &count, NULL), -E_CORRUPT);
    arena_done(&arena);
    model_check(&w.m, w.damaged_at + DISK_BLOCK, DISK_BLOCK);
    assert_int_equal(disk_filler_check(w.filler, w.damaged_at, DISK_BLOCK, NULL), -ENODATA);
    model_write(&w.m, w.damaged_at, DISK_BLOCK);
    assert_int_equal(disk_filler_check(w.filler, w.damaged_at, DISK_BLOCK, NULL), 0);
    model_check_all(&w.m);
    end(&w);
}

static void check_hidden_view(const struct disk *disk, int64_t deadline)
{
    struct row_state row;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(
        row_read(disk->service->o.rows, &disk->shard, HEAD_ROW, ROW_META, deadline, &arena, &row, NULL), 0);
    const Rs__DiskHead *head = disk_unpack(&rs__disk_head__descriptor, row.value->meta, &arena);
    assert_null(head->view);
    assert_null(head->encrypted_view);
    arena_done(&arena);
}

static void lazy__nothing_copies_the_holes_and_a_filler_is_in_nobodys_way(struct disk_cluster *f)
{
    struct world w;

    begin(&w, f, 1);
    check_hidden_view(w.m.disk, f->soon);
    assert_int_equal(disk_snapshot(f->service, &w.m.id, &source_id, 1, f->soon, NULL), -EBUSY);
    w.m.disk = disk_close(w.m.disk);
    assert_int_equal(disk_snapshot(f->service, &w.m.id, &source_id, 1, f->soon, NULL), -EBUSY);
    assert_int_equal(disk_open(f->service, &w.m.id, NULL, DISK_READ_ONLY, f->soon, &w.m.disk, NULL), -EBUSY);
    advance(&w);
    assert_int_equal(disk_resize(f->service, &w.m.id, SIZE + MIB, f->soon, NULL), 0);
    advance(&w);
    assert_int_equal(disk_delete(f->service, &w.m.id, f->soon, NULL), 0);
    assert_int_equal(disk_filler_settle(w.filler, SIZE, NULL), -E_GONE);
    create(&w);
    assert_int_equal(disk_filler_settle(w.filler, SIZE, NULL), -EEXIST);
    model_open(&w.m);
    model_check_all(&w.m);
    end(&w);
}

/* The arguments FIRST COUNT choose other seeds. */
int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        DISK_CASE(lazy__changes_survive_the_fill_and_crashes),
        DISK_CASE(lazy__a_client_can_fetch_before_its_request),
        DISK_CASE(lazy__an_outage_delays_a_read_and_only_damage_fails_it),
        DISK_CASE(lazy__nothing_copies_the_holes_and_a_filler_is_in_nobodys_way)};

    if (argc == 3) {
        first_seed = strtoull(argv[1], NULL, 10);
        seeds = strtoull(argv[2], NULL, 10);
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
