/* tests/bench/slow_bench.c - what one slow device does to reads. Not a test: prints numbers.
 *
 *   [DELAY_MS=50] slow_bench [CONCURRENCY [OPERATIONS]]
 *
 * Six devices in one process; a GET is a read of a row of 4 KiB, or of a row and then its blob of 64 KiB in three copies. Then device 0
 * answers everything DELAY_MS later (50): its RPC handlers are wrapped here. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/counter.h"
#include "base/rpc_private.h"
#include "proto/blob.pb-c.h"
#include "proto/row.pb-c.h"
#include "storage/blob/blob.h"
#include "tests/lib/row_cluster.h"

enum { ROWS = 2000, BLOBS = 500, BLOB_BYTES = 65536 };

struct bench {
    struct row_cluster *c;
    struct blob_client *blobs;
    struct policy       policy;
    struct arena        arena;
    Rs__Extent        **extents[BLOBS];
    uint32_t            concurrency, operations, next, done, failed;
    bool                blob;
    int64_t            *took;
};

/* --- The slow device. --- */

static struct rpc_method real[RPC_METHOD_MAX];
static int64_t           delay_ns;

static uint32_t device_of(const struct rpc_request *q)
{
    const ProtobufCMessage         *head = q->message->head;
    const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field_by_name(head->descriptor, "device");

    return field ? *(const uint32_t *)(const void *)((const char *)head + field->offset) : 1;
}

static int slowly(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    struct rpc_method *m = ctx;

    if (delay_ns && device_of(request) == 0)
        task_sleep(delay_ns);
    return m->handler(m->ctx, request, reply, err);
}

static void wrap(struct rpc *rpc, uint16_t method)
{
    real[method] = rpc->methods[method];
    rpc->methods[method].handler = slowly;
    rpc->methods[method].ctx = &real[method];
}

/* --- The load. --- */

static const struct policy *get_policy(void *ctx, uint16_t index) { (void)index; return &((struct bench *)ctx)->policy; }
static const struct ring *get_ring(void *ctx, uint16_t index) { (void)index; return ((struct bench *)ctx)->c->ring; }
static bool is_up(void *ctx, uint16_t device) { (void)ctx; (void)device; return true; }

static struct shard shard_of(const struct bench *b, uint32_t i)
{
    struct shard shard = b->c->shard;

    shard.id[0] = (uint8_t)(i % 16);   /* Spread over the devices. */
    return shard;
}

static void put(struct bench *b, uint32_t i)
{
    struct shard        shard = shard_of(b, i);
    Rs__RowValue        v = RS__ROW_VALUE__INIT;
    static uint8_t      data[4096];
    char                name[32];
    struct blob_writer *writer;
    size_t              count;

    snprintf(name, sizeof name, "object-%08u", i);
    v.data = (ProtobufCBinaryData) { .len = sizeof data, .data = data };
    v.size = sizeof data;
    b->failed += row_write(b->c->client, &shard, slice_str(name), &v, row_cluster_soon(b->c), NULL, NULL, NULL) != 0;
    if (i >= BLOBS)
        return;
    struct buf *buf = buf_new(BLOB_BYTES);
    memset(buf->data, (int)i, BLOB_BYTES);
    if (blob_writer_new(b->blobs, &b->policy, &shard, slice_str(name), row_cluster_soon(b->c), &writer, NULL) ||
        blob_write(writer, buf, 0, BLOB_BYTES, NULL) || blob_writer_finish(writer, &b->arena, &b->extents[i], &count, NULL))
        abort();
    blob_writer_free(writer);
    buf_unref(buf);
}

static void get(struct bench *b, uint32_t i, struct arena *arena)
{
    struct shard        shard = shard_of(b, i);
    struct row_state    state;
    struct blob_reader *reader;
    struct buf_part     part;
    char                name[32];

    snprintf(name, sizeof name, "object-%08u", i);
    b->failed += row_read(b->c->client, &shard, slice_str(name), ROW_FULL, row_cluster_soon(b->c), arena, &state, NULL) != 0;
    if (!b->blob)
        return;
    if (blob_reader_new(b->blobs, b->extents[i], 1, 0, BLOB_BYTES, row_cluster_soon(b->c), &reader, NULL))
        abort();
    while (blob_read(reader, &part, NULL) == 0 && part.size > 0)
        buf_unref(part.buf);
    blob_reader_free(reader);
}

static void worker(void *arg)
{
    struct bench *b = arg;
    struct arena  arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    while (b->next < b->operations) {
        uint32_t i = b->next++;
        int64_t  began = env_now(b->c->env);

        get(b, i * 2654435761u % (b->blob ? BLOBS : ROWS), &arena);
        b->took[i] = env_now(b->c->env) - began;
        arena_reset(&arena);
    }
    arena_done(&arena);
    b->done++;
}

static int order(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

    return (x > y) - (x < y);
}

static void phase(struct bench *b, const char *what, bool blob)
{
    int64_t began = env_now(b->c->env), hedged = counter_value("row_read_hedged") + counter_value("blob_reads_hedged");

    b->next = b->done = b->failed = 0;
    b->blob = blob;
    for (uint32_t i = 0; i < b->concurrency; i++)
        if (env_spawn(b->c->env, "bench", worker, b))
            abort();
    while (b->done < b->concurrency)
        task_sleep(NS_PER_MS);
    double s = (double)(env_now(b->c->env) - began) / 1e9;
    qsort(b->took, b->operations, sizeof *b->took, order);
    printf("%-24s %8.0f/s  p50 %7.3f  p99 %7.3f  p99.9 %7.3f ms  hedged %5.2f %%  failed %u\n", what, b->operations / s,
           (double)b->took[b->operations / 2] / 1e6, (double)b->took[b->operations / 100 * 99] / 1e6,
           (double)b->took[b->operations / 1000 * 999] / 1e6,
           100.0 * (double)(counter_value("row_read_hedged") + counter_value("blob_reads_hedged") - hedged) / b->operations, b->failed);
}

static void run(struct row_cluster *c, void *arg)
{
    struct bench         *b = arg;
    struct blob_directory directory = { .ctx = b, .policy = get_policy, .ring = get_ring, .device_up = is_up };

    b->c = c;
    arena_init(&b->arena, 64 << 20);
    if (policy_parse("replicated-3", 0, &b->policy, NULL))
        abort();
    b->blobs = blob_client_new(c->rpc, &c->hlc, &directory);
    wrap(c->rpc, METHOD_ROW_READ);
    wrap(c->rpc, METHOD_BLOB_READ);
    for (uint32_t i = 0; i < ROWS; i++)
        put(b, i);
    phase(b, "row, all quick", false);
    phase(b, "row and blob, all quick", true);
    delay_ns = (int64_t)strtol(getenv("DELAY_MS") ? getenv("DELAY_MS") : "50", NULL, 10) * NS_PER_MS;
    phase(b, "row, one slow", false);
    phase(b, "row and blob, one slow", true);
    delay_ns = 0;
    blob_client_free(b->blobs);
    arena_done(&b->arena);
}

int main(int argc, char **argv)
{
    static struct bench b;

    b.concurrency = argc > 1 ? (uint32_t)strtoul(argv[1], NULL, 10) : 16;
    b.operations = argc > 2 ? (uint32_t)strtoul(argv[2], NULL, 10) : 20000;
    b.took = calloc(b.operations, sizeof *b.took);
    row_cluster_journal_bytes = 16 << 20;
    row_cluster_run(6, 3, run, &b);
    free(b.took);
    return 0;
}
