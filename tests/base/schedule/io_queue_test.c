/* Tasks of several flows on one loop and on models of drives, in simulated time. */
#include "tests/lib/test.h"

#include <stdlib.h>
#include <string.h>

#include "base/schedule/fair_credit.h"
#include "base/schedule/io_queue.h"
#include "tests/lib/compare.h"

enum { KIB = 1024, MIB = 1024 * KIB, BLOCK = 4 * KIB, SAMPLES_MAX = 4096, FILE_BYTES = 3 * MIB + BLOCK };

/* Serves operations in order of arrival. */
struct drive {
    int64_t seek_us;  /* The drive does nothing else meanwhile. */
    int64_t delay_us; /* Operations overlap in this. */
    int64_t mb_per_s;
    bool caches;      /* A plain write takes a quarter of its time, and the next flush the rest. */
    int64_t pause_ms; /* Between the small requests that suit it. */
};

static struct drive hard_disk = {.seek_us = 8000, .mb_per_s = 180, .pause_ms = 100};
static struct drive nvme = {.delay_us = 100, .mb_per_s = 3000, .pause_ms = 5};
static struct drive caching_ssd = {
    .seek_us = 50, .delay_us = 400, .mb_per_s = 500, .caches = true, .pause_ms = 20};
static struct drive network_drive = {.delay_us = 5000, .mb_per_s = 1000, .pause_ms = 20};

struct load {
    struct flow flow;
    enum io_kind kind;
    uint32_t bytes;
    int64_t pause_ms;
    uint32_t done;
    int64_t took[SAMPLES_MAX];
};

static struct world {
    struct env env;
    struct file file;
    const struct drive *drive;
    int64_t now, free_at, cached_ns;
    uint32_t pieces;  /* Of large operations. */
    uint8_t *content; /* NULL: no bytes are moved. */
} world;

static int64_t read_clock(void *arg)
{
    (void)arg;
    return world.now;
}

static int64_t env_clock(struct env *env)
{
    return read_clock(env);
}

WAITS static size_t operate(enum io_kind kind, const struct iovec *iov, int count, uint64_t offset)
{
    const struct drive *drive = world.drive;
    size_t bytes = 0;

    for (int i = 0; i < count; i++) {
        size_t left = FILE_BYTES - offset - bytes, size = iov[i].iov_len < left ? iov[i].iov_len : left;

        if (world.content && kind == IO_READ)
            memcpy(iov[i].iov_base, world.content + offset + bytes, size);
        else if (world.content && size > BLOCK)
            memcpy(world.content + offset + bytes, iov[i].iov_base, size);
        bytes += size;
    }
    int64_t ns = (int64_t)bytes * 1000 / drive->mb_per_s;
    if (kind == IO_COMMIT) {
        ns += world.cached_ns;
        world.cached_ns = 0;
    } else if (kind == IO_WRITE && drive->caches && world.cached_ns < 100 * NS_PER_MS) {
        world.cached_ns += ns * 3 / 4;
        ns /= 4;
    }
    world.pieces += bytes > BLOCK;
    world.free_at = (world.free_at > world.now ? world.free_at : world.now) + ns + drive->seek_us * NS_PER_US;
    bool cached = kind == IO_WRITE && drive->caches;
    (void)task_sleep_until(world.free_at + (cached ? 0 : drive->delay_us * NS_PER_US));
    return bytes;
}

WAITS static int drive_read(struct file *file, const struct iovec *iov, int count, uint64_t offset,
                            size_t *ret_size)
{
    (void)file;
    *ret_size = operate(IO_READ, iov, count, offset);
    return 0;
}

WAITS static int drive_write(struct file *file, const struct iovec *iov, int count, uint64_t offset)
{
    (void)file;
    operate(IO_WRITE, iov, count, offset);
    return 0;
}

WAITS static int drive_write_sync(struct file *file, const struct iovec *iov, int count, uint64_t offset)
{
    (void)file;
    operate(IO_COMMIT, iov, count, offset);
    return 0;
}

static int set_up(void **state)
{
    static const struct env_ops ops = {
        .now = env_clock, .read = drive_read, .write = drive_write, .write_sync = drive_write_sync};

    world = (struct world){.env.ops = &ops, .drive = *state, .now = NS_PER_S};
    world.env.sched = sched_new(read_clock, NULL);
    task_group_init(&world.env.group, world.env.sched);
    world.file = (struct file){&world.env, io_queue_get(&world.env, "drive")};
    return 0;
}

/* Also cancels operations that wait, and those between two pieces. They end at once, like a run of cache hits. */
static void stop_loads(void)
{
    task_group_cancel(&world.env.group);
    sched_run(world.env.sched);
    assert_int_equal(world.env.group.count, 0);
    assert_int_equal(io_queue_waiting(world.file.queue), 0);
    task_group_init(&world.env.group, world.env.sched);
}

static int tear_down(void **state)
{
    (void)state;
    io_queue_unref(world.file.queue);
    assert_int_equal(world.env.queue_count, 0);
    sched_free(world.env.sched);
    return 0;
}

static void run_for(int64_t seconds)
{
    int64_t end = world.now + seconds * NS_PER_S;

    for (int64_t next; (next = sched_run(world.env.sched)) < end;)
        world.now = next;
    world.now = end;
}

WAITS static int request(const struct load *load)
{
    static uint8_t data[MIB];
    size_t size;

    if (load->kind == IO_READ)
        return file_read(&world.file, data, load->bytes, 0, &size);
    if (load->kind == IO_WRITE)
        return file_write(&world.file, data, load->bytes, 0);
    return file_write_sync(&world.file, &(struct iovec){data, load->bytes}, 1, 0);
}

WAITS static void run_stream(void *arg)
{
    struct load *load = arg;

    task_set_flow(load->flow);
    while (task_sleep(load->pause_ms * NS_PER_MS * (50 + load->done * 37 % 100) / 100) == 0) {
        int64_t began = world.now;

        if (request(load) == 0)
            load->took[load->done++ % SAMPLES_MAX] = world.now - began;
        assert_int_equal(task_flow().flow_class, load->flow.flow_class);
    }
}

static void start_load(struct load *load, int streams)
{
    for (int i = 0; i < streams; i++)
        assert_int_equal(env_spawn(&world.env, "stream", run_stream, load), 0);
}

static int compare_times(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

    return (x > y) - (x < y);
}

static int64_t percentile(struct load *load, uint32_t percent)
{
    assert_in_range(load->done, 50, SAMPLES_MAX);
    qsort(load->took, load->done, sizeof *load->took, compare_times);
    return load->took[load->done * percent / 100];
}

/* Counts ten seconds, once the windows have settled. */
static void measure(struct load *a, struct load *b)
{
    run_for(5);
    a->done = b->done = 0;
    run_for(10);
}

static void commits_beside_uploads(void **state)
{
    struct load small = {
        .flow.project = 1, .kind = IO_COMMIT, .bytes = BLOCK, .pause_ms = world.drive->pause_ms};
    struct load bulk = {.flow = {.project = 2, .flow_class = FLOW_BULK}, .kind = IO_WRITE, .bytes = MIB};
    int64_t possible =
        10 * NS_PER_S / (world.drive->seek_us * NS_PER_US + MIB * INT64_C(1000) / world.drive->mb_per_s);

    (void)state;
    start_load(&small, 1);
    measure(&small, &bulk);
    int64_t idle = percentile(&small, 50);
    start_load(&bulk, 100);
    measure(&small, &bulk);
    assert_compare(percentile(&small, 50), <=, 3 * idle + 300 * NS_PER_US);
    assert_compare(percentile(&small, 99), <=, 5 * idle + 2 * NS_PER_MS);
    assert_compare(bulk.done, >=, possible * 70 / 100);
    stop_loads();

    run_for(30);
    start_load(&bulk, 100);
    measure(&small, &bulk);
    assert_compare(bulk.done, >=, possible * 95 / 100);
    stop_loads();
}

WAITS static void request_once(void *arg)
{
    struct load *load = arg;

    task_set_flow(load->flow);
    load->done += request(load) == 0;
}

static void a_brief_client_is_soon_forgotten(void **state)
{
    struct load small = {.flow.project = 1, .kind = IO_COMMIT, .bytes = BLOCK};
    struct load bulk = {.flow = {.project = 2, .flow_class = FLOW_BULK}, .kind = IO_WRITE, .bytes = MIB};

    (void)state;
    assert_int_equal(env_spawn(&world.env, "brief", request_once, &small), 0);
    start_load(&bulk, 40);
    run_for(3);
    assert_int_equal(io_queue_waiting(world.file.queue), 0);
    assert_int_equal(env_spawn(&world.env, "again", request_once, &small), 0);
    run_for(10);
    assert_int_equal(small.done, 2);
    assert_compare(io_queue_waiting(world.file.queue), >, 30);
    stop_loads();
}

/* The percentage of the operations that go to 'few' streams, beside 200 of another flow. */
static uint32_t share_beside(struct flow few, struct flow many, int streams)
{
    struct load a = {.flow = few, .kind = IO_READ, .bytes = few.flow_class == FLOW_INTERACTIVE ? BLOCK : MIB};
    struct load b = {
        .flow = many, .kind = IO_READ, .bytes = many.flow_class == FLOW_INTERACTIVE ? BLOCK : MIB};

    start_load(&b, 200);
    start_load(&a, streams);
    measure(&a, &b);
    uint32_t percent = a.done ? 100 * a.done / (a.done + b.done) : 0;
    stop_loads();
    return percent;
}

static void shares_of_a_drive(void **state)
{
    const struct flow small = {.project = 1}, bulk = {.project = 1, .flow_class = FLOW_BULK};

    (void)state;
    assert_in_range(share_beside((struct flow){.project = 2}, small, 4), 45, 55);
    assert_in_range(share_beside((struct flow){.project = 2, .flow_class = FLOW_BULK}, bulk, 8), 45, 55);
    assert_in_range(share_beside((struct flow){.flow_class = FLOW_URGENT_REBUILD}, bulk, 16), 60, 70);
    assert_in_range(share_beside((struct flow){.flow_class = FLOW_REBUILD}, bulk, 16), 30, 36);
    assert_in_range(share_beside((struct flow){.flow_class = FLOW_BACKGROUND}, bulk, 16), 8, 14);
    assert_in_range(share_beside(bulk, small, 16), 10, 30);
    assert_in_range(share_beside((struct flow){.flow_class = FLOW_BACKGROUND}, small, 16), 1, 12);
    run_for(100);
    assert_in_range(share_beside((struct flow){.flow_class = FLOW_BACKGROUND}, bulk, 1), 6, 14);
}

WAITS static void write_and_read_back(void *arg)
{
    static uint8_t out[FILE_BYTES], in[FILE_BYTES + MIB];
    enum { HEAD = 2 * BLOCK };
    const struct iovec parts[] = {{out, HEAD}, {out + HEAD, FILE_BYTES - HEAD}};

    for (size_t i = 0; i < sizeof out; i++)
        out[i] = (uint8_t)(i % 251);
    task_set_class(FLOW_BULK);
    assert_int_equal(file_writev(&world.file, parts, 2, 0), 0);
    assert_int_equal(file_read(&world.file, in, sizeof in, 0, arg), 0);
    assert_memory_equal(in, out, sizeof out);
}

static void pieces_move_the_same_bytes(void **state)
{
    static uint8_t content[FILE_BYTES];
    struct load small = {.flow.project = 1, .kind = IO_COMMIT, .bytes = BLOCK, .pause_ms = 1};
    size_t size = 0;

    (void)state;
    world.content = content;
    start_load(&small, 1);
    run_for(1);
    assert_int_equal(env_spawn(&world.env, "large", write_and_read_back, &size), 0);
    run_for(1);
    assert_int_equal(size, FILE_BYTES);
    assert_compare(world.pieces, >, 6);
    stop_loads();
}

/* --- The loop and budgets. --- */

static struct fair_credit budget;

WAITS static void use_budget(void *arg)
{
    struct load *load = arg;

    task_set_flow(load->flow);
    while (!task_cancelled() && fair_credit_take(&budget, MIB) == 0) {
        load->done += task_sleep(NS_PER_MS) == 0;
        fair_credit_give(&budget, MIB);
    }
}

static void projects_share_a_budget(void **state)
{
    struct load few = {.flow.project = 1}, many = {.flow.project = 2};

    (void)state;
    budget.available = MIB;
    for (int i = 0; i < 50; i++)
        assert_int_equal(env_spawn(&world.env, "user", use_budget, i < 2 ? &few : &many), 0);
    run_for(1);
    assert_in_range(few.done, 490, 510);
    stop_loads();
    assert_int_equal(budget.available, MIB);
}

WAITS static void compute(void *arg)
{
    struct load *load = arg;

    task_set_flow(load->flow);
    while (task_yield() == 0) {
        world.now += 100 * NS_PER_US;
        load->done++;
    }
}

WAITS static void note_bulk_steps(void *arg)
{
    struct load *bulk = arg;

    bulk->took[0] = bulk->done;
}

static void the_loop_turns_to_small_requests(void **state)
{
    struct load bulk = {.flow.flow_class = FLOW_BULK};

    (void)state;
    sched_set_slice(world.env.sched, 200 * NS_PER_US);
    for (int i = 0; i < 20; i++)
        assert_int_equal(env_spawn(&world.env, "bulk", compute, &bulk), 0);
    sched_run_some(world.env.sched, 128);
    assert_int_equal(bulk.done, 2);
    assert_int_equal(env_spawn(&world.env, "small", note_bulk_steps, &bulk), 0);
    sched_run_some(world.env.sched, 128);
    assert_int_equal(bulk.took[0], 2);
    sched_set_slice(world.env.sched, 0);
    stop_loads();
}

static void a_busy_loop_keeps_its_drive_busy(void **state)
{
    struct load small = {.flow.project = 1, .kind = IO_COMMIT, .bytes = BLOCK, .pause_ms = 20};
    struct load bulk = {.flow = {.project = 2, .flow_class = FLOW_BULK}, .kind = IO_WRITE, .bytes = MIB};
    struct load hashing = {.flow = bulk.flow};

    (void)state;
    start_load(&small, 1);
    run_for(1);
    start_load(&bulk, 16);
    measure(&small, &bulk);
    uint32_t on_an_idle_loop = bulk.done;
    bulk.done = 0;
    for (int i = 0; i < 20; i++)
        assert_int_equal(env_spawn(&world.env, "hashing", compute, &hashing), 0);
    for (int64_t end = world.now + 10 * NS_PER_S; world.now < end;)
        sched_run_some(world.env.sched, 1);
    assert_compare(bulk.done, >=, on_an_idle_loop * 80 / 100);
    stop_loads();
}

static void turns_are_short_among_projects(void **state)
{
    struct load a = {.flow.project = 1}, b = {.flow.project = 2};

    (void)state;
    sched_set_slice(world.env.sched, 200 * NS_PER_US);
    for (int i = 0; i < 20; i++)
        assert_int_equal(env_spawn(&world.env, "small", compute, i == 0 ? &a : &b), 0);
    for (int turn = 0; turn < 100; turn++)
        sched_run_some(world.env.sched, 128);
    assert_in_range(a.done, 95, 105);
    assert_in_range(b.done, 95, 105);
    sched_set_slice(world.env.sched, 0);
    stop_loads();
}

/* The first of several requests that wake a connection's writer must not have it write at once. */
WAITS static void authenticate_and_yield(void *arg)
{
    uint32_t *unread = arg;

    --*unread;
    task_set_flow((struct flow){.project = 1});
    assert_int_equal(task_yield(), 0);
    assert_int_equal(*unread, 0);
}

static void a_lone_project_keeps_its_batches(void **state)
{
    (void)state;
    sched_set_slice(world.env.sched, 200 * NS_PER_US);
    for (uint32_t requests = 1; requests <= 16; requests *= 16) {
        uint32_t unread = requests;

        for (uint32_t i = 0; i < requests; i++)
            assert_int_equal(env_spawn(&world.env, "request", authenticate_and_yield, &unread), 0);
        run_for(1);
        assert_int_equal(world.env.group.count, 0);
    }
}

#define ON(drive, test)                                                                                      \
    {                                                                                                        \
#test " on " #drive, test, set_up, tear_down, &(drive)                                               \
    }

int main(void)
{
    const struct CMUnitTest tests[] = {
        ON(hard_disk, commits_beside_uploads),      ON(nvme, commits_beside_uploads),
        ON(caching_ssd, commits_beside_uploads),    ON(network_drive, commits_beside_uploads),
        ON(hard_disk, shares_of_a_drive),           ON(caching_ssd, pieces_move_the_same_bytes),
        ON(nvme, projects_share_a_budget),          ON(nvme, turns_are_short_among_projects),
        ON(nvme, the_loop_turns_to_small_requests), ON(hard_disk, a_brief_client_is_soon_forgotten),
        ON(nvme, a_lone_project_keeps_its_batches), ON(caching_ssd, a_busy_loop_keeps_its_drive_busy),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
