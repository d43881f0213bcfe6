/* tests/bench/disk_log_bench.c - what an append of a virtual disk costs. Not a test: prints numbers.
 *
 * Each disk appends one batch after the other to one device or to three at once, by calls to the own node, as a client does.
 *
 *   disk_log_bench [DIRECTORY [SECONDS [BYTES]]] */
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/counter.h"
#include "base/env_kernel.h"
#include "proto/storage.pb-c.h"
#include "storage/disk_log/disk_log.h"
#include "tests/bench/cpu_time.h"

enum { DEVICES = 3, TIMES_MAX = 1 << 20 };

struct bench {
    const char             *dir;
    double                  seconds;
    uint32_t                bytes, devices, disks;
    struct env             *env;
    struct rpc             *rpc;
    struct hlc              hlc;
    struct device          *device[DEVICES];
    struct storage_service *service;
    struct buf             *buf;
    int64_t                 end_at;
    struct wait_group       group;
    uint32_t                done;
    uint32_t                us[TIMES_MAX];
};

static void must(int rc, const char *what)
{
    if (rc) {
        fprintf(stderr, "%s: %s\n", what, error_text(rc));
        exit(1);
    }
}

/* To all devices of the phase at once. */
static void send_all(struct bench *b, uint16_t method, ProtobufCMessage *(*head)(void *arg, uint32_t device, struct arena *arena),
                     void *arg, bool payload)
{
    const struct rpc_reply *reply;
    struct rpc_fan          fan;

    rpc_fan_open(&fan, b->rpc, env_now(b->env) + 30 * NS_PER_S);
    for (uint32_t i = 0; i < b->devices; i++) {
        struct rpc_message *m = rpc_message_new();

        m->head = head(arg, i, &m->arena);
        if (payload)
            must(rpc_message_add(m, b->buf, 0, b->bytes), "message");
        rpc_fan_send(&fan, i, rpc_node(b->rpc), method, 0, m);
        rpc_message_unref(m);
    }
    while (rpc_fan_next(&fan, TASK_FOREVER, &reply) == 0)
        must(reply->code, reply->text);
    rpc_fan_close(&fan);
}

struct disk_step {
    uint8_t  disk[DISK_ID_BYTES];
    uint64_t sequence;
};

static ProtobufCMessage *open_head(void *arg, uint32_t device, struct arena *arena)
{
    Rs__DiskLogOpen  *q = arena_new(arena, Rs__DiskLogOpen);
    struct disk_step *s = arg;

    rs__disk_log_open__init(q);
    q->device = device;
    q->disk = (ProtobufCBinaryData) { DISK_ID_BYTES, s->disk };
    q->epoch = 1;
    return &q->base;
}

static ProtobufCMessage *append_head(void *arg, uint32_t device, struct arena *arena)
{
    Rs__DiskLogAppend *q = arena_new(arena, Rs__DiskLogAppend);
    struct disk_step  *s = arg;

    rs__disk_log_append__init(q);
    q->device = device;
    q->disk = (ProtobufCBinaryData) { DISK_ID_BYTES, s->disk };
    q->epoch = 1;
    q->previous = s->sequence;
    q->last = s->sequence + 1;
    q->trimmed = s->sequence > 1000 ? s->sequence - 1000 : 0;
    return &q->base;
}

static ProtobufCMessage *drop_head(void *arg, uint32_t device, struct arena *arena)
{
    Rs__DiskLogDrop  *q = arena_new(arena, Rs__DiskLogDrop);
    struct disk_step *s = arg;

    rs__disk_log_drop__init(q);
    q->device = device;
    q->disk = (ProtobufCBinaryData) { DISK_ID_BYTES, s->disk };
    q->epoch = 1;
    return &q->base;
}

static void writer(void *arg)
{
    struct bench    *b = arg;
    struct disk_step s = { .sequence = 0 };

    env_random(b->env, s.disk, sizeof s.disk);
    send_all(b, METHOD_DISK_LOG_OPEN, open_head, &s, false);
    while (env_now(b->env) < b->end_at) {
        int64_t from = env_now(b->env);

        send_all(b, METHOD_DISK_LOG_APPEND, append_head, &s, true);
        s.sequence++;
        if (b->done < TIMES_MAX)
            b->us[b->done++] = (uint32_t)((env_now(b->env) - from) / NS_PER_US);
    }
    send_all(b, METHOD_DISK_LOG_DROP, drop_head, &s, false);
    wait_group_done(&b->group);
}

static int by_value(const void *a, const void *b)
{
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;

    return (x > y) - (x < y);
}

/* On a busy machine the first is what the log takes, the others tell of the wait for a core. */
static const char *quantiles(struct bench *b, char text[128])
{
    qsort(b->us, b->done, sizeof b->us[0], by_value);
    snprintf(text, 128, "%u 10 %%, %u median, %u 90 %%, %u 99 %%", b->us[b->done / 10], b->us[b->done / 2],
             b->us[b->done * 9ul / 10], b->us[b->done * 99ul / 100]);
    return text;
}

/* What the device itself takes for the same sectors, for comparison. */
static void raw(struct bench *b)
{
    size_t       bytes = (b->bytes + 112 + BUF_ALIGN - 1) / BUF_ALIGN * BUF_ALIGN;
    struct buf  *buf = buf_new(bytes);
    struct iovec iov = { buf->data, bytes };
    int64_t      end_at = env_now(b->env) + (int64_t)(b->seconds * 1e9);
    struct file *file;
    char         path[256], text[128];

    snprintf(path, sizeof path, "%s/raw", b->dir);
    must(env_open(b->env, path, FILE_CREATE | FILE_DIRECT, &file), path);
    must(file_allocate(file, 0, 64 << 20, true), path);
    must(file_sync(file), path);
    b->done = 0;
    for (uint64_t at = 0; env_now(b->env) < end_at && b->done < TIMES_MAX; at = (at + bytes) % (32 << 20)) {
        int64_t from = env_now(b->env);

        must(file_write_sync(file, &iov, 1, at), path);
        b->us[b->done++] = (uint32_t)((env_now(b->env) - from) / NS_PER_US);
    }
    printf("the device itself, %zu bytes: latency us: %s\n", bytes, quantiles(b, text));
    file_close(file);
    buf_unref(buf);
}

static void phase(struct bench *b, uint32_t devices, uint32_t disks)
{
    double  cpu = cpu_s(), seconds;
    int64_t from = env_now(b->env), syncs = counter_value("journal_appends");
    char    text[128];

    b->devices = devices;
    b->disks = disks;
    b->done = 0;
    b->end_at = from + (int64_t)(b->seconds * 1e9);
    wait_group_add(&b->group, disks);
    for (uint32_t i = 0; i < disks; i++)
        must(env_spawn(b->env, "bench", writer, b), "spawn");
    wait_group_wait(&b->group, TASK_FOREVER);
    seconds = (double)(env_now(b->env) - from) / 1e9;
    cpu = cpu_s() - cpu;
    syncs = counter_value("journal_appends") - syncs;
    printf("%u device%s %2u disk%s: %7.0f batches/s, %5.1f us CPU each, %4.1f a sync; latency us: %s\n",
           devices, devices > 1 ? "s," : ", ", disks, disks > 1 ? "s" : " ", b->done / seconds, cpu * 1e6 / b->done,
           (double)b->done * devices / (double)syncs, quantiles(b, text));
}

static void run(struct env *env, void *arg)
{
    struct bench *b = arg;
    struct error  err = { 0 };
    int64_t       from;

    b->env = env;
    hlc_init(&b->hlc, env);
    b->rpc = rpc_new(env, 1);
    must(storage_service_new(b->rpc, &b->hlc, &b->service), "service");
    from = env_now(env);
    for (uint16_t i = 0; i < DEVICES; i++) {
        char                  path[256];
        struct device_options o = { .id = i, .path = path, .cluster_id = 1 };

        snprintf(path, sizeof path, "%s/d%u", b->dir, i);
        must(device_open(env, &b->hlc, &o, &b->device[i], &err), err.text);
        must(storage_service_add(b->service, b->device[i]), "service");
    }
    printf("%d devices opened in %.0f ms\n", DEVICES, (double)(env_now(env) - from) / 1e6);
    b->buf = buf_new(b->bytes);
    memset(b->buf->data, 7, b->bytes);
    for (int i = 0; i < 2; i++) {   /* The first time makes the journals. */
        raw(b);
        phase(b, 1, 1);
        phase(b, 3, 1);
        phase(b, 1, 16);
        phase(b, 3, 16);
    }
    buf_unref(b->buf);
    for (uint16_t i = 0; i < DEVICES; i++)
        device_close(b->device[i]);
    storage_service_free(b->service);
    rpc_free(b->rpc);
}

int main(int argc, char **argv)
{
    static struct bench   b;
    struct kernel_options o = { .node_id = 1 };

    b.dir = argc > 1 ? argv[1] : "disk_log_bench.tmp";
    b.seconds = argc > 2 ? atof(argv[2]) : 1;
    b.bytes = argc > 3 ? (uint32_t)atoi(argv[3]) : 4096;
    mkdir(b.dir, 0755);
    return kernel_main(&o, run, &b) != 0;
}
