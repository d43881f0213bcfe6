/* Backups of virtual disks over real rows, journals, blobs and objects: what is restored is what the disk had. */
#include "tests/lib/test.h"

#include <stdlib.h>

#include "base/counter.h"
#include "base/rng.h"
#include "proxy/backup/volume/private.h"
#include "proxy/object/service.h"
#include "proxy/backup/target/turn.h"
#include "tests/lib/cases.h"
#include "tests/lib/disk_cluster.h"

enum { MIB = 1024 * 1024 };

struct fixture {
    struct disk_cluster   *f;
    struct backups         b;
    struct disk_id         disk;
    struct disk           *open;
    struct rng             rng;
    struct arena           arena;
    struct backup_progress made;
    uint32_t               moves, moves_max;   /* Parts until the watch ends it; 0: never. */
    const uint8_t         *key;                /* Of sealed backups. */
    uint32_t               settled;
};

static const struct ring *index_ring(void *ctx, uint8_t replicas)
{
    (void)replicas;   /* One ring of three does for all. */
    return ((struct disk_cluster *)ctx)->rows->ring;
}

static void start(struct fixture *x, struct disk_cluster *f, uint64_t size)
{
    struct object_service_options options = {
        .env = f->rows->env, .rows = f->rows->client, .blobs = f->blobs, .policies = f->policies, .policy_count = 2,
        .index_ring = index_ring, .index_ring_ctx = f, .directory = f->service->o.directory,
    };
    struct disk_shape shape = { .size = size };

    *x = (struct fixture) { .f = f, .disk = id_of(1), .b = { .env = f->rows->env, .disks = f->service } };
    f->policies[0].is_default = true;
    assert_int_equal(object_service_new(&options, &x->b.objects, NULL), 0);
    assert_int_equal(disk_create(f->service, &x->disk, &shape, f->soon, NULL), 0);
    assert_int_equal(disk_open(f->service, &x->disk, NULL, 0, f->soon, &x->open, NULL), 0);
    rng_init(&x->rng, size, 1);
    arena_init(&x->arena, 64 * MIB);
}

static void end(struct fixture *x)
{
    if (x->open)
        disk_close(x->open);
    while (x->b.objects->flushing)   /* The task that carries statistics ends by itself. */
        task_sleep(10 * NS_PER_MS);
    object_service_free(x->b.objects);
    arena_done(&x->arena);
}

/* Random bytes, or, when 'even', such that compress well. */
static void fill(struct fixture *x, uint64_t offset, uint32_t size, bool even)
{
    struct buf_part part = { buf_new(size), 0, size };

    rng_fill(&x->rng, part.buf->data, size);
    for (uint32_t i = 0; i < size && even; i++)
        part.buf->data[i] &= 1;
    assert_int_equal(disk_write(x->open, offset, &part, 1, NULL), 0);
    buf_unref(part.buf);
}

static void read_into(struct fixture *x, struct disk *disk, uint64_t offset, uint32_t size, uint8_t *to)
{
    struct buf_part *parts;
    uint32_t         count;
    struct error     err = { 0 };

    if (disk_read(disk, offset, size, &x->arena, &parts, &count, &err))
        fail_msg("read at %llu: %s", (unsigned long long)offset, err.text);
    for (uint32_t i = 0; i < count; i++) {
        memcpy(to, buf_part_slice(&parts[i]).data, parts[i].size);
        to += parts[i].size;
        buf_unref(parts[i].buf);
    }
}

static bool has_data(struct disk *disk, uint64_t offset, uint64_t size)
{
    struct disk_extent e[1];
    uint32_t           count;

    assert_int_equal(disk_extents(disk, NULL, offset, size, e, 1, &count, NULL), 0);
    return !(e[0].flags & DISK_ZERO) || e[0].size < size;
}

/* The first disk_size(a) bytes are the same. */
static void compare(struct fixture *x, struct disk *a, struct disk *b)
{
    static uint8_t one[MIB], two[MIB];

    for (uint64_t at = 0, n; at < disk_size(a); at += n) {
        n = disk_size(a) - at < MIB ? disk_size(a) - at : MIB;
        if (!has_data(a, at, n) && !has_data(b, at, n))
            continue;
        read_into(x, a, at, (uint32_t)n, one);
        read_into(x, b, at, (uint32_t)n, two);
        if (memcmp(one, two, n) != 0)
            fail_msg("other bytes in the MiB at %llu", (unsigned long long)at);
    }
}

/* --- Backups by number: of a snapshot with the same. --- */

static struct backup_place place_of(struct fixture *x, int n)
{
    char id[UUID_TEXT_MAX];

    uuid_text(id_of((uint8_t)n).bytes, id);
    char *prefix = x->key ? arena_printf(&x->arena, "series/%s", id) : arena_printf(&x->arena, "volume/%d", n);
    return (struct backup_place) { SLICE("AUTH_test"), SLICE("backups"), slice_str(prefix), x->key };
}

static int moved(void *ctx, const struct backup_progress *progress)
{
    struct fixture *x = ctx;

    assert_in_range(progress->done, 1, progress->size);
    x->settled = progress->settled;
    if (x->b.turn)
        x->b.turn->began -= TURN_S * NS_PER_S;
    return ++x->moves == x->moves_max ? -ECANCELED : 0;
}

static int make(struct fixture *x, int n, int parent, const struct disk_id *since, struct error *err)
{
    struct disk_id        snapshot = id_of((uint8_t)(100 + n));
    struct backup_place   before = place_of(x, parent);
    struct backup_request r = { .place = place_of(x, n), .disk = x->disk, .snapshot = snapshot, .parent = parent ? &before : NULL,
                                .since = since, .compress = true, .time_us = 5, .about = SLICE("{\"name\":\"mine\"}"),
                                .watch = { moved, x, 0 }, .document = x->key ? SLICE("papers") : SLICE_NONE };

    memset(r.id, n, sizeof r.id);
    x->moves = 0;
    return backup_make(&x->b, &r, &x->made, err);
}

static void snapshot(struct fixture *x, int n)
{
    struct disk_id id = id_of((uint8_t)(100 + n));

    assert_int_equal(disk_snapshot(x->f->service, &x->disk, &id, 1, x->f->soon, NULL), 0);
}

static void save(struct fixture *x, int n, int parent, const struct disk_id *since)
{
    struct error err = { 0 };

    snapshot(x, n);
    if (make(x, n, parent, since, &err))
        fail_msg("backup %d: %s", n, err.text);
}

/* Into a disk with other bytes in it, which is compared with the snapshot. */
static void check(struct fixture *x, int n)
{
    struct disk_id      snap = id_of((uint8_t)(100 + n)), target = id_of((uint8_t)(200 + n));
    struct backup_place place = place_of(x, n);
    struct disk        *was, *is, *mine = x->open;
    struct error        err = { 0 };

    assert_int_equal(disk_open(x->f->service, &x->disk, &snap, DISK_READ_ONLY, x->f->soon, &was, NULL), 0);
    struct disk_shape shape = { .size = disk_size(was) + MIB };
    assert_int_equal(disk_create(x->f->service, &target, &shape, x->f->soon, NULL), 0);
    assert_int_equal(disk_open(x->f->service, &target, NULL, 0, x->f->soon, &is, NULL), 0);
    x->open = is;
    fill(x, 0, MIB, false);
    fill(x, disk_size(was) - MIB, MIB, false);
    x->open = mine;
    if (backup_restore(&x->b, &place, SLICE_NONE, &target, NULL, &err))
        fail_msg("restore %d: %s", n, err.text);
    compare(x, was, is);
    disk_close(is);
    disk_close(was);
    assert_int_equal(disk_delete(x->f->service, &target, x->f->soon, NULL), 0);
}

/* --- Tests. --- */

static void full(struct disk_cluster *f)
{
    struct fixture      x;
    struct backup_info  info;
    struct backup_place place;

    start(&x, f, 5 * MIB + 512);
    fill(&x, 0, MIB, true);
    fill(&x, 3 * MIB + 4096, 70 * 1024, false);
    fill(&x, 5 * MIB - 4096, 4096 + 512, false);
    save(&x, 1, 0, NULL);
    assert_int_equal(x.made.objects, 1);
    assert_in_range(x.made.stored_bytes, 200 * 1024, 500 * 1024);   /* The MiB of even bytes takes an eighth. */
    check(&x, 1);
    place = place_of(&x, 1);
    assert_int_equal(backup_look(&x.b, &place, &x.arena, &info, NULL), 0);
    assert_int_equal(info.size, 5 * MIB + 512);
    assert_int_equal(info.time_us, 5);
    assert_int_equal(info.chain, 1);
    assert_true(slice_equal(info.about, SLICE("{\"name\":\"mine\"}")));
    assert_int_equal(backup_delete(&x.b, &place, NULL), 0);
    assert_int_equal(backup_delete(&x.b, &place, NULL), 0);
    assert_int_equal(backup_look(&x.b, &place, &x.arena, &info, NULL), -ENOENT);
    end(&x);
}

static void scattered(struct disk_cluster *f)
{
    enum { SIZE = 8 * MIB, WRITES = 500 };
    struct fixture x;

    start(&x, f, SIZE);
    for (uint32_t at = 0; at < SIZE; at += MIB)
        fill(&x, at, MIB, false);
    for (int i = 0; i < WRITES; i++)
        fill(&x, rng_below(&x.rng, SIZE / DISK_BLOCK) * DISK_BLOCK, DISK_BLOCK, false);
    snapshot(&x, 1);
    int64_t reads = counter_value("blob_chunks_read") + counter_value("blob_chunks_peeked");
    assert_int_equal(make(&x, 1, 0, NULL, NULL), 0);
    reads = counter_value("blob_chunks_read") + counter_value("blob_chunks_peeked") - reads;
    assert_in_range(reads, 1, 4 * SIZE / MIB);
    check(&x, 1);
    end(&x);
}

static void chain(struct disk_cluster *f)
{
    struct fixture      x;
    struct backup_place place;
    struct disk_id      first = id_of(101), second = id_of(102);
    int64_t             read;

    start(&x, f, 600 * MIB);   /* Three parts. */
    fill(&x, MIB, MIB, false);
    fill(&x, 300 * MIB, MIB, false);
    save(&x, 1, 0, NULL);
    assert_int_equal(x.made.objects, 2);

    /* One chunk changes, one is written with what it had, some become zeros; another part gets its first bytes. */
    fill(&x, MIB + 10 * BACKUP_CHUNK, 4096, false);
    assert_int_equal(disk_zero(x.open, MIB + 2 * BACKUP_CHUNK, 3 * BACKUP_CHUNK, false, NULL), 0);
    fill(&x, 599 * MIB, 8192, false);
    read = counter_value("backup_read_bytes");
    save(&x, 2, 1, &first);
    assert_in_range(counter_value("backup_read_bytes") - read, 2, 2 * BACKUP_CHUNK);
    assert_int_equal(x.made.objects, 2);
    assert_in_range(x.made.stored_bytes, 2 * 4096, 3 * BACKUP_CHUNK);

    /* It grows, and a part loses all it had. The snapshot that it is compared with is gone. */
    assert_int_equal(disk_resize(f->service, &x.disk, 800 * MIB, f->soon, NULL), 0);
    assert_int_equal(disk_zero(x.open, 300 * MIB, MIB, false, NULL), 0);
    fill(&x, 799 * MIB, MIB, true);
    fill(&x, MIB, BACKUP_CHUNK, false);
    second.bytes[0]++;
    save(&x, 3, 2, &second);
    assert_int_equal(x.made.objects, 2);
    save(&x, 4, 3, NULL);   /* Nothing changed. */
    assert_int_equal(x.made.objects, 0);
    for (int n = 1; n <= 4; n++)
        check(&x, n);
    place = place_of(&x, 4);
    assert_int_equal(backup_restore(&x.b, &place, SLICE_NONE, NULL, NULL, NULL), 0);

    /* Without its parent it can't be restored, and says so. */
    place = place_of(&x, 1);
    assert_int_equal(backup_delete(&x.b, &place, NULL), 0);
    place = place_of(&x, 4);
    assert_int_equal(backup_restore(&x.b, &place, SLICE_NONE, NULL, NULL, NULL), -ENOENT);
    end(&x);
}

static const uint8_t series_key[BACKUP_KEY_BYTES] = { 1, 2, 3 };

/* A task that ran ahead would settle nothing while another still has the first part. So each waits to be cancelled. */
WAITS static int end_after_one_each(void *ctx, const struct backup_progress *progress)
{
    int rc = moved(ctx, progress);

    if (rc == 0 && progress->settled < BACKUP_AT_ONCE)
        return task_sleep(60 * NS_PER_S);
    return -ECANCELED;
}

static void resume_with(struct disk_cluster *f, const uint8_t *key)
{
    struct fixture x;
    uint64_t       before;

    start(&x, f, 1100 * MIB);
    x.key = key;
    for (int i = 0; i < 5; i++)
        fill(&x, (uint64_t)i * 256 * MIB, MIB, false);
    snapshot(&x, 1);
    x.moves_max = 3;
    assert_int_equal(make(&x, 1, 0, NULL, NULL), -ECANCELED);
    x.moves_max = 0;
    before = (uint64_t)counter_value("backup_stored_bytes");
    assert_int_equal(make(&x, 1, 0, NULL, NULL), 0);
    assert_int_equal(x.made.objects, 5);
    assert_in_range(x.made.stored_bytes, 5 * MIB, 5 * MIB + MIB / 8);
    assert_in_range(counter_value("backup_stored_bytes") - (int64_t)before, MIB, 2 * MIB + MIB / 8);   /* Three were there. */
    check(&x, 1);
    before = (uint64_t)counter_value("backup_read_bytes");
    assert_int_equal(make(&x, 1, 0, NULL, NULL), 0);   /* It is whole: nothing is read. */
    assert_int_equal(counter_value("backup_read_bytes"), before);
    assert_int_equal(x.made.objects, 5);

    /* Reading back goes on, too. */
    struct backup_place place = place_of(&x, 1);
    assert_int_equal(backup_restore(&x.b, &place, SLICE_NONE, NULL, &(struct backup_watch) { end_after_one_each, &x, 0 }, NULL), -ECANCELED);
    uint32_t settled = x.settled;
    assert_int_equal(settled, BACKUP_AT_ONCE);
    before = (uint64_t)counter_value("backup_restored_bytes");
    assert_int_equal(backup_restore(&x.b, &place, SLICE_NONE, NULL, &(struct backup_watch) { moved, &x, settled }, NULL), 0);
    assert_int_equal(counter_value("backup_restored_bytes") - (int64_t)before, (5 - settled) * MIB);
    end(&x);
}

static void resumed(struct disk_cluster *f) { resume_with(f, NULL); }
static void resumed_sealed(struct disk_cluster *f) { resume_with(f, series_key); }

static void backup__goes_on_where_it_was_ended(void **state)
{
    (void)state;
    disk_cluster_run(resumed_sealed);
    disk_cluster_run(resumed);
}

static struct env *real_env;

static int64_t real_now(struct env *env)
{
    (void)env;
    return env_now(real_env);
}

WAITS static int work_slowly(struct env *env, enum work_kind kind, work_fn fn, void *arg)
{
    int rc = task_sleep(10 * NS_PER_S);

    (void)env;
    return rc ? rc : env_work(real_env, kind, fn, arg);
}

static bool refuse(void *ctx)
{
    (void)ctx;
    return false;
}

static void unwanted(struct disk_cluster *f)
{
    struct fixture x;

    start(&x, f, MIB);
    fill(&x, 0, MIB, false);
    snapshot(&x, 1);
    struct backup_request r = { .place = place_of(&x, 1), .disk = x.disk, .snapshot = id_of(101), .watch = { moved, &x, 0 }, .is_wanted = refuse };
    int64_t               before = counter_value("backup_stored_bytes");
    struct env            slow = { .ops = &(struct env_ops) { .now = real_now, .work = work_slowly }, .sched = x.b.env->sched };

    real_env = x.b.env;
    x.b.env = &slow;
    assert_int_equal(backup_make(&x.b, &r, &x.made, NULL), -E_GONE);
    assert_int_equal(counter_value("backup_stored_bytes"), before);
    assert_int_equal(x.moves, 0);
    end(&x);
}

static uint32_t pauses_seen;

/* Keeps its turn until the job under test has paused. */
WAITS static void rival(void *arg)
{
    const struct target_turn *tested = arg;
    struct target_turn        turn;

    for (int rc = target_turn_take(&turn, tested->targets, "", 0); rc == 0;) {
        pauses_seen += !tested->running;
        rc = tested->running ? task_sleep(NS_PER_MS) : target_turn_pass(&turn);
    }
    target_turn_end(&turn);
}

static void paused(struct disk_cluster *f)
{
    enum { PARTS = 12, RIVALS = 3 };
    struct targets    *targets = targets_of(f->rows->env, &(struct target_settings) { .record = RS__TARGET__INIT });
    struct fixture     x;
    struct target_turn turn;
    struct task_group  rivals;

    start(&x, f, PARTS * BACKUP_PART);
    x.key = series_key;
    for (uint32_t part = 0; part < PARTS; part++)
        if (part % 4 != 1)
            fill(&x, part * BACKUP_PART, BACKUP_CHUNK, false);
    assert_int_equal(target_turn_take(&turn, targets, "", 0), 0);
    x.b.turn = &turn;
    task_group_init(&rivals, x.b.env->sched);
    for (int i = 0; i < RIVALS; i++)
        assert_int_equal(task_spawn(x.b.env->sched, &rivals, "rival", rival, &turn), 0);
    save(&x, 1, 0, NULL);
    assert_true(pauses_seen > 0 && x.made.objects == PARTS * 3 / 4 && x.made.done == x.made.size);
    pauses_seen = 0;
    turn.began -= TURN_S * NS_PER_S;
    check(&x, 1);
    assert_true(pauses_seen > 0);
    task_group_close(&rivals);
    target_turn_end(&turn);
    targets_free(targets);
    end(&x);
}

/* The object of a part with one byte changed at 'offset' (from its end, when negative). */
static void damage(struct fixture *x, int n, int64_t offset)
{
    struct backup_place place = place_of(x, n);
    struct slice        name = part_name(&place, 0, &x->arena);
    struct stored       object;
    void               *put = NULL;
    uint8_t            *bytes;

    assert_int_equal(stored_find(&x->b, &place, name, &x->arena, &object, NULL), 0);
    bytes = arena_alloc(&x->arena, object.size);
    assert_int_equal(stored_read(&x->b, &object, 0, object.size, bytes, NULL), 0);
    bytes[offset < 0 ? (int64_t)object.size + offset : offset] ^= 1;
    assert_int_equal(store_of(&x->b)->put_begin(&x->b, &place, name, &x->arena, &put, NULL), 0);
    assert_int_equal(store_of(&x->b)->put_bytes(put, slice_of(bytes, object.size), NULL), 0);
    assert_int_equal(store_of(&x->b)->put_finish(&x->b, &place, put, "", NULL), 0);
    store_of(&x->b)->put_free(put);
}

static void damage_with(struct disk_cluster *f, const uint8_t *key)
{
    static const int64_t where[] = { 0, 100000, -1, -20, -BACKUP_FOOTER_BYTES, -BACKUP_FOOTER_BYTES - 1 };
    struct fixture       x;
    struct backup_place  place;
    struct disk_shape    shape = { .size = MIB };
    struct disk_id       small = id_of(7);

    start(&x, f, 2 * MIB);
    x.key = key;
    fill(&x, 0, MIB, false);
    save(&x, 1, 0, NULL);
    place = place_of(&x, 1);
    for (size_t i = 0; i < sizeof where / sizeof where[0]; i++) {
        damage(&x, 1, where[i]);
        assert_int_equal(backup_restore(&x.b, &place, SLICE_NONE, NULL, NULL, NULL), -E_CORRUPT);
        damage(&x, 1, where[i]);
        assert_int_equal(backup_restore(&x.b, &place, SLICE_NONE, NULL, NULL, NULL), 0);
    }
    assert_int_equal(disk_create(f->service, &small, &shape, f->soon, NULL), 0);
    assert_int_equal(backup_restore(&x.b, &place, SLICE_NONE, &small, NULL, NULL), -EINVAL);
    end(&x);
}

static void damaged(struct disk_cluster *f) { damage_with(f, NULL); }
static void damaged_sealed(struct disk_cluster *f) { damage_with(f, series_key); }

static void backup__damage_is_found(void **state)
{
    (void)state;
    disk_cluster_run(damaged_sealed);
    disk_cluster_run(damaged);
}

/* --- Sealed series. --- */

static bool keeps_none(void *ctx, struct slice prefix)
{
    (void)ctx, (void)prefix;
    return false;
}

static void prune(struct fixture *x, int n)
{
    struct backup_place place = place_of(x, n);

    assert_int_equal(backup_prune(&x->b, &place, keeps_none, NULL, NULL), 0);
}

static int add_size(void *ctx, struct slice name, uint64_t size, struct error *err)
{
    (void)name, (void)err;
    *(uint64_t *)ctx += size;
    return 0;
}

static uint64_t bytes_kept(struct fixture *x)
{
    struct backup_place place = place_of(x, 1);
    uint64_t            sum = 0;

    assert_int_equal(store_of(&x->b)->each(&x->b, &place, "volume-backups/", add_size, &sum, NULL), 0);
    return sum;
}

static void random_series(struct disk_cluster *f)
{
    enum { ROUNDS = 16, KEPT = 3, AREA = MIB / 2 };
    struct fixture x;
    int            kept[KEPT + 1], count = 0;

    start(&x, f, 300 * MIB + 512);
    x.key = series_key;
    for (int n = 1; n <= ROUNDS; n++) {
        struct disk_id since = id_of((uint8_t)(99 + n));

        for (int i = 0; i < 8; i++) {
            uint64_t area = rng_below(&x.rng, 2) ? 0 : disk_size(x.open) - AREA;
            uint32_t size = 512 * (1 + (uint32_t)rng_below(&x.rng, i ? 16 : 300));
            uint64_t offset = area + 512 * rng_below(&x.rng, (AREA - size) / 512 + 1);

            if (rng_below(&x.rng, 4))
                fill(&x, offset, size, i % 2);
            else
                assert_int_equal(disk_zero(x.open, offset, size, false, NULL), 0);
        }
        save(&x, n, n - 1, n > 1 && n % 5 ? &since : NULL);
        kept[count++] = n;
        if (count > KEPT) {
            int at = (int)rng_below(&x.rng, KEPT);
            prune(&x, kept[at]);
            memmove(kept + at, kept + at + 1, (size_t)(--count - at) * sizeof *kept);
        }
        check(&x, kept[rng_below(&x.rng, (uint64_t)count)]);
        arena_reset(&x.arena);
    }
    while (count) {
        check(&x, kept[--count]);
        prune(&x, kept[count]);
    }
    assert_int_equal(bytes_kept(&x), 0);
    end(&x);
}

static void outdated(struct disk_cluster *f)
{
    struct fixture      x;
    struct backup_place place;
    struct slice        document;
    struct disk_id      first = id_of(101), second = id_of(102), third = id_of(103);

    start(&x, f, 200 * MIB);
    x.key = series_key;
    fill(&x, 0, 2 * MIB, false);
    save(&x, 1, 0, NULL);
    fill(&x, 4096, 2 * MIB - 8192, false);
    save(&x, 2, 1, &first);
    prune(&x, 1);
    assert_in_range(bytes_kept(&x), 4 * MIB - 8192, 4 * MIB + BACKUP_CHUNK);   /* Two blocks of the first are still needed. */
    save(&x, 3, 2, &second);
    prune(&x, 2);
    assert_in_range(bytes_kept(&x), 2 * MIB, 2 * MIB + BACKUP_CHUNK);
    check(&x, 3);

    /* A small write costs its block and the index. */
    fill(&x, MIB + 8192, 512, false);
    save(&x, 4, 3, &third);
    assert_in_range(x.made.stored_bytes, 4096, 2 * 4096);
    place = place_of(&x, 4);
    assert_int_equal(backup_document_read(&x.b, &place, &x.arena, &document, NULL), 0);
    assert_true(slice_is(document, "papers"));
    place.key = (const uint8_t[BACKUP_KEY_BYTES]) { 9 };
    assert_int_equal(backup_restore(&x.b, &place, SLICE_NONE, NULL, NULL, NULL), -E_CORRUPT);
    end(&x);
}

static void rewritten_alike(struct disk_cluster *f)
{
    struct fixture  x;
    struct disk_id  first = id_of(101);
    struct buf_part same = { buf_new(4096), 0, 4096 };

    start(&x, f, 2 * MIB);
    x.key = series_key;
    fill(&x, 0, 2 * MIB, false);
    save(&x, 1, 0, NULL);
    read_into(&x, x.open, 8192, 4096, same.buf->data);
    assert_int_equal(disk_write(x.open, 8192, &same, 1, NULL), 0);
    buf_unref(same.buf);
    fill(&x, MIB + 8192, 4096, false);
    int64_t read = counter_value("backup_read_bytes");
    save(&x, 2, 1, &first);
    assert_int_equal(counter_value("backup_read_bytes") - read, BACKUP_CHUNK + 4096);
    assert_in_range(x.made.stored_bytes, 4096, 2 * 4096 - 1);
    check(&x, 2);
    end(&x);
}

/* Every backup adds data that never changes, so none is ever outdated. */
static void sealed__chain_never_fills(void **state)
{
    static struct backup_link chain[BACKUP_CHAIN_MAX];
    static uint64_t           retire[BACKUP_CHAIN_MAX];
    struct manifest           m = { .size = BACKUP_PART * 400, .part_count = 400, .sealed = true, .chain = chain };

    (void)state;
    for (int n = 0; n < 3 * BACKUP_CHAIN_MAX; n++) {
        uint64_t moved_bytes = 0;

        chain_plan(&m, retire);
        for (m.self = 0; m.self < m.chain_count && chain[m.self].prefix.size;)
            m.self++;
        assert_in_range(m.self, 0, BACKUP_CHAIN_MAX - 1);
        for (uint32_t i = 0; i < m.chain_count; i++)
            if (retire[i] == RETIRE_WHOLE) {
                moved_bytes += chain[i].live;
                chain[i].live = 0;
            }
        assert_in_range(moved_bytes, 0, m.size / 400);
        m.stored_bytes = 10 * MIB + moved_bytes;
        chain[m.self] = (struct backup_link) { .prefix = SLICE("x"), .live = m.stored_bytes };
        m.chain_count += m.self == m.chain_count;
        chain_trim(&m);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST_CASE("backup__full_one_is_restored_and_deleted", .on_disks = full),
        TEST_CASE("backup__reads_a_scattered_disk_by_segments", .on_disks = scattered),
        TEST_CASE("backup__incremental_ones_have_what_changed", .on_disks = chain),
        cmocka_unit_test(backup__goes_on_where_it_was_ended),
        TEST_CASE("backup__stops_within_a_slow_part", .on_disks = unwanted),
        TEST_CASE("backup__pauses_for_other_jobs", .on_disks = paused),
        cmocka_unit_test(backup__damage_is_found),
        TEST_CASE("sealed__any_backup_can_be_deleted", .on_disks = random_series),
        TEST_CASE("sealed__outdated_space_is_freed", .on_disks = outdated),
        TEST_CASE("sealed__reads_changed_blocks_and_sends_no_moved_ones", .on_disks = rewritten_alike),
        cmocka_unit_test(sealed__chain_never_fills),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
