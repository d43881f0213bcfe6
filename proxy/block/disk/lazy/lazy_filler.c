/* proxy/block/disk/lazy/lazy_filler.c - takes a source's blocks to the writer of a lazy disk; see lazy.h.
 *
 * Requests may be late or repeated, in any epoch. While no client has the disk open, the filler is its background
 * writer. All state belongs to the disk's loop. */
#include <assert.h>
#include <stdlib.h>

#include "proxy/block/disk/lazy/lazy_writer.h"

enum { REQUEST_MS = 60 * 1000, RETRY_MS = 100 };

struct disk_filler {
    struct disk_service *home;
    struct disk_id id;
    uint64_t token;
    bool encrypted;
    struct disk_key key;
    struct credit lock; /* For a change of the writer, which is ... */
    struct disk *own;   /* ... this, or else ... */
    uint32_t owner;     /* ... this process. */
    uint64_t found,
        failed; /* The numbers of the last search for the writer, and of the last one that is outdated. */
};

WAITS static int read_lazy_head(struct disk_filler *f, struct head *ret_head, struct error *err)
{
    struct shard shard;
    int rc = disk_shard(f->home, &f->id, &shard, err);

    if (rc)
        return rc;
    rc = disk_head_read(f->home, &shard, disk_call_deadline(f->home), ret_head, err);
    disk_shard_drop(&shard);
    if (rc == -ENOENT || (rc == 0 && (ret_head->dying || ret_head->lazy.end == 0)))
        return error_set(err, -E_GONE, "the disk is filled or deleted");
    return rc == -E_GONE ? -E_UNAVAILABLE : rc;
}

int disk_filler_open(struct disk_service *s, const struct disk_id *id, struct disk_filler **ret_filler,
                     struct disk_pending *ret_pending, struct error *err)
{
    struct disk_filler *f = calloc(1, sizeof *f);
    struct task_visit visit;
    struct head head = {0};

    if (!f)
        return error_set(err, -ENOMEM, "no memory to fill a disk");
    f->home = disk_service_for(s, id);
    f->id = *id;
    credit_init(&f->lock, 1, UINT32_MAX);
    task_visit(&visit, f->home->env);
    int rc = read_lazy_head(f, &head, err);
    task_visit_end(&visit);
    f->token = head.lazy.token;
    f->encrypted = head.key.size > 0;
    if (rc == 0 && f->encrypted)
        rc = disk_key_unwrap(s, slice_of(head.key.bytes, head.key.size), &f->key, err);
    *ret_pending = (struct disk_pending){head.lazy.source, head.lazy.first * BLOCK_BYTES,
                                         head.lazy.end * BLOCK_BYTES, disk_policy_current(s, head.policy)};
    head_done(&head);
    if (rc)
        disk_filler_close(f);
    else
        *ret_filler = f;
    return rc;
}

void disk_filler_close(struct disk_filler *filler)
{
    if (!filler)
        return;
    disk_close(filler->own);
    explicit_bzero(&filler->key, sizeof filler->key);
    free(filler);
}

/* --- Reaching the writer. --- */

WAITS static int find_writer(struct disk_filler *f, int64_t deadline, struct error *err)
{
    struct head head = {0};

    f->own = disk_close(f->own);
    int rc = read_lazy_head(f, &head, err);
    if (rc == 0 && head.lazy.token != f->token)
        rc = error_set(err, -EEXIST, "another disk has the ID now");
    f->owner = head.owner;
    if (rc == 0 && (head.owner == 0 || owner_has_let_go(f->home, &f->id, head.owner)))
        rc = disk_open_background(f->home, &f->id, head.epoch, deadline, &f->own, err);
    f->found += rc == 0;
    head_done(&head);
    return rc;
}

static bool is_answer(int rc)
{
    return rc == 0 || rc == -ENODATA || rc == -ENOSPC;
}

WAITS static int try_request(struct disk_filler *f, struct rpc_message *request, int64_t deadline,
                             struct error *err)
{
    int rc = credit_take(&f->lock, 1, deadline);

    if (rc)
        return rc;
    if (f->failed == f->found)
        rc = find_writer(f, deadline, err);
    credit_give(&f->lock, 1);
    if (rc)
        return rc;
    uint64_t found = f->found;
    struct disk *own = f->own;
    if (own) {
        own->handles++;
        rc = lazy_run(own, request, err);
        disk_close(own);
    } else {
        struct rpc_message *reply = NULL;

        rc = rpc_call(f->home->o.rpc, f->owner, METHOD_DISK_ASK, 0, request, deadline, &reply, err);
        if (rc == 0)
            rc = reply && reply->head ? ((const Rs__DiskTold *)reply->head)->error : -E_SYNTAX;
        rpc_message_unref(reply);
    }
    if (is_answer(rc))
        return rc;
    if (found > f->failed)
        f->failed = found;
    return error_set(err, -E_UNAVAILABLE, "the disk's writer takes no data: %s", error_text(rc));
}

static struct rpc_message *request_new(const struct disk_filler *f, Rs__DiskFill__Op op, uint64_t offset,
                                       struct buf_part data)
{
    struct body {
        Rs__DiskAsk ask;
        Rs__DiskFill fill;
        struct disk_id disk;
    };
    struct rpc_message *message = rpc_message_new();
    struct body *body = message ? arena_new(&message->arena, struct body) : NULL;

    if (!body || (data.buf && rpc_message_add(message, data.buf, data.offset, data.size)))
        return rpc_message_unref(message);
    *body = (struct body){RS__DISK_ASK__INIT, RS__DISK_FILL__INIT, f->id};
    body->ask.what = RS__DISK_ASK__WHAT__FILL;
    body->ask.disk = (ProtobufCBinaryData){DISK_ID_BYTES, body->disk.bytes};
    body->ask.fill = &body->fill;
    body->fill.op = op;
    body->fill.token = f->token;
    body->fill.first = offset / BLOCK_BYTES;
    body->fill.count = data.size / BLOCK_BYTES;
    message->head = &body->ask.base;
    return message;
}

/* 'data' without a buffer gives only the size. */
WAITS static int ask_writer(struct disk_filler *f, Rs__DiskFill__Op op, uint64_t offset, struct buf_part data,
                            struct error *err)
{
    struct task_visit visit;
    int rc;

    assert(offset % BLOCK_BYTES == 0 && data.size % BLOCK_BYTES == 0);
    task_visit(&visit, f->home->env);
    int64_t deadline = env_now(f->home->env) + REQUEST_MS * NS_PER_MS;
    bool ended;
    do {
        struct rpc_message *request = request_new(f, op, offset, data);

        rc = request ? try_request(f, request, deadline, err) : -ENOMEM;
        rpc_message_unref(request);
        ended = is_answer(rc) || rc == -E_GONE || rc == -EEXIST;
    } while (!ended && task_sleep(RETRY_MS * NS_PER_MS) == 0 && env_now(f->home->env) < deadline);
    task_visit_end(&visit);
    if (ended)
        return rc;
    return task_cancelled() ? -ECANCELED
                            : -E_UNAVAILABLE; /* No fault of the disk may pass for one of the source. */
}

/* --- Requests. --- */

struct stored_copy {
    const struct disk_filler *filler;
    uint64_t offset;
    struct buf_part from, to;
    int rc;
};

static void pad_and_encrypt(void *arg)
{
    struct stored_copy *c = arg;

    memcpy(c->to.buf->data, c->from.buf->data + c->from.offset, c->from.size);
    memset(c->to.buf->data + c->from.size, 0, c->to.size - c->from.size);
    if (c->filler->encrypted)
        c->rc = disk_encrypt(&c->filler->key, c->offset, c->to.buf->data, c->to.size);
}

WAITS static int write_piece(struct disk_filler *f, uint64_t offset, struct buf_part bytes, struct error *err)
{
    uint32_t size = (bytes.size + BLOCK_BYTES - 1) / BLOCK_BYTES * BLOCK_BYTES;
    struct task_visit visit;

    if (!f->encrypted && size == bytes.size)
        return ask_writer(f, RS__DISK_FILL__OP__WRITE, offset, bytes, err);
    struct stored_copy copy = {f, offset, bytes, {buf_new(size), 0, size}, 0};
    task_visit(&visit, f->home->env);
    int rc = copy.to.buf ? env_work(f->home->env, WORK_CPU, pad_and_encrypt, &copy) : -ENOMEM;
    if (rc == 0)
        rc = copy.rc ? copy.rc : ask_writer(f, RS__DISK_FILL__OP__WRITE, offset, copy.to, err);
    task_visit_end(&visit);
    buf_unref(copy.to.buf);
    return rc;
}

int disk_filler_write(struct disk_filler *filler, uint64_t offset, struct buf_part bytes, struct error *err)
{
    int rc = 0;

    for (uint32_t at = 0; rc == 0 && at < bytes.size; at += LAZY_WRITE_BYTES) {
        uint32_t size = bytes.size - at < LAZY_WRITE_BYTES ? bytes.size - at : LAZY_WRITE_BYTES;

        rc = write_piece(filler, offset + at, (struct buf_part){bytes.buf, bytes.offset + at, size}, err);
    }
    return rc;
}

int disk_filler_check(struct disk_filler *filler, uint64_t offset, uint32_t size, struct error *err)
{
    return ask_writer(filler, RS__DISK_FILL__OP__CHECK, offset, (struct buf_part){.size = size}, err);
}

int disk_filler_settle(struct disk_filler *filler, uint64_t offset, struct error *err)
{
    return ask_writer(filler, RS__DISK_FILL__OP__SETTLE, offset, (struct buf_part){0}, err);
}
