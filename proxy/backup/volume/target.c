/* proxy/backup/volume/target.c - backups as objects in a target's bucket.
 *
 * An object that outgrows one buffer is sent as a multipart upload. Finished objects are never changed, so a bucket
 * with Object Lock takes them. */
#include <inttypes.h>
#include <stdio.h>

#include "base/mutant.h"
#include "base/text.h"
#include "proxy/backup/volume/private.h"
#include "proxy/backup/target/upload.h"

enum { PIECE_BYTES = TARGET_PART_BYTES, ANSWER_ARENA = 16 * 1024 * 1024 };
_Static_assert((int)PIECE_BYTES <= (int)TARGET_POOL_BUFFER_BYTES, "a piece fits a buffer");
_Static_assert((uint64_t)(TARGET_PARTS_MAX - 2) * PIECE_BYTES > BACKUP_PART, "a part fits, with its index");

/* --- Writing. --- */

struct upload {
    struct target_upload parts;
    struct transfer transfer;
    uint8_t *piece;
    size_t size;
    uint64_t total;
    bool flushed;
};

WAITS static int send_piece(struct upload *u, struct error *err)
{
    int rc = target_upload_start(&u->parts, &u->transfer, u->piece, u->size, err);

    u->piece = NULL;
    u->size = 0;
    return rc;
}

WAITS static int send_only_piece(void *arg, struct error *err)
{
    struct upload *u = arg;
    int rc = target_upload_finish(&u->parts, u->piece ? slice_of(u->piece, u->size) : SLICE(""), err);

    target_pool_give_buffer(u->parts.target, u->piece);
    u->piece = NULL;
    return rc;
}

static int prepare(const struct backups *b, const struct backup_place *place, struct error *err)
{
    (void)b, (void)place, (void)err;
    return 0; /* The operator makes the bucket. */
}

static int put_begin(const struct backups *b, const struct backup_place *place, struct slice name,
                     struct arena *arena, void **ret_put, struct error *err)
{
    struct upload *u = arena_new(arena, struct upload);

    (void)place;
    if (u == NULL || name.data == NULL)
        return error_set(err, -ENOMEM, "no memory to send a backup");
    *u = (struct upload){.parts = {.target = b->target, .name = name, .arena = arena}};
    transfer_init(&u->transfer, b->env, b->target);
    *ret_put = u;
    return 0;
}

WAITS static int put_bytes(void *put, struct slice bytes, struct error *err)
{
    struct upload *u = put;

    while (bytes.size) {
        int rc = u->size == PIECE_BYTES ? send_piece(u, err) : 0;
        if (rc)
            return rc;
        if (u->piece == NULL && (u->piece = target_pool_take_buffer(u->parts.target)) == NULL)
            return error_set(err, -ENOMEM, "no memory to send a backup");
        size_t size = bytes.size < PIECE_BYTES - u->size ? bytes.size : PIECE_BYTES - u->size;
        memcpy(u->piece + u->size, bytes.data, size);
        u->size += size;
        u->total += size;
        bytes = slice_from(bytes, size);
    }
    return 0;
}

WAITS static int put_flush(void *put, struct error *err)
{
    struct upload *u = put;

    u->flushed = true;
    if (u->parts.count)
        return send_piece(u, err);
    return transfer_start(&u->transfer, u->size, send_only_piece, u, err);
}

WAITS static int put_finish(const struct backups *b, const struct backup_place *place, void *put,
                            const char *type, struct error *err)
{
    struct upload *u = put;
    struct target_client *client = NULL;

    (void)place, (void)type;
    int rc = transfer_finish(&u->transfer, u->flushed ? 0 : put_flush(u, err), err);
    if (rc == 0 && u->parts.count)
        rc = target_upload_complete(&u->parts, err);
    if (rc == 0)
        rc = target_pool_take(b->target, &client, err);
    if (rc)
        return rc;
    if (!named_mutant("put-trusted"))
        rc = target_confirm(client, (const char *)u->parts.name.data, u->total, err);
    return target_pool_give(b->target, client, rc, err);
}

WAITS static void put_free(void *put)
{
    struct upload *u = put;

    if (u == NULL)
        return;
    transfer_finish(&u->transfer, -ECANCELED, NULL);
    target_upload_end(&u->parts);
    target_pool_give_buffer(u->parts.target, u->piece);
}

/* --- Reading. --- */

WAITS static int find(const struct backups *b, const struct backup_place *place, struct slice name,
                      struct arena *arena, struct stored *ret, struct error *err)
{
    struct target_client *client = NULL;
    struct target_answer answer;
    int rc = target_pool_take(b->target, &client, err);

    (void)place;
    if (rc)
        return rc;
    *ret = (struct stored){.name = name};
    rc = target_head(client, (const char *)name.data, arena, &answer, &ret->size, err);
    return target_pool_give(b->target, client, rc, err);
}

struct download {
    uint8_t *to;
    uint64_t size, received;
};

static int receive(void *ctx, uint64_t offset, struct slice bytes, struct error *err)
{
    struct download *d = ctx;

    if (offset + bytes.size > d->size)
        return error_set(err, -E_LIMIT, "the target answered with over %" PRIu64 " bytes", d->size);
    slice_put(d->to + offset, bytes);
    d->received = offset + bytes.size;
    return 0;
}

/* Unlike target_get_range(), it holds no copy of the bytes. */
WAITS static int read_range(const struct backups *b, const struct stored *object, uint64_t offset,
                            uint64_t size, uint8_t *to, struct error *err)
{
    char range[64];
    struct download download = {to, size, 0};
    const struct target_header header = {"Range", range};
    const struct target_call call = {.method = "GET",
                                     .key = object->name,
                                     .headers = &header,
                                     .header_count = 1,
                                     .sink = receive,
                                     .ctx = &download};
    struct target_answer answer = {0};
    struct arena arena;

    snprintf(range, sizeof range, "bytes=%" PRIu64 "-%" PRIu64, offset, offset + size - 1);
    arena_init(&arena, ANSWER_ARENA);
    int rc = target_pool_call(b->target, &call, &arena, &answer, err);
    arena_done(&arena);
    if (rc == 0 && answer.status != 206 && offset > 0)
        return error_set(err, -E_SYNTAX, "target '%s' ignores the Range header", b->target->name);
    if (answer.status == 416 || (rc == 0 && download.received != size))
        return error_set(err, -E_CORRUPT, "the object '%.*s' of the backup is cut off",
                         SLICE_ARG(object->name));
    return rc;
}

/* --- Listing and deleting. --- */

struct listing {
    struct slice start;
    object_visit visit;
    void *ctx;
};

WAITS static int list_one(void *ctx, const struct target_entry *entry, struct error *err)
{
    struct listing *l = ctx;
    struct slice name = slice_str(entry->key);
    uint64_t size = entry->archive_class ? OBJECT_MAY_BE_ARCHIVED : entry->size;

    return slice_starts(name, l->start) ? l->visit(l->ctx, name, size, err) : 0;
}

WAITS static int each(const struct backups *b, const struct backup_place *place, const char *start,
                      object_visit visit, void *ctx, struct error *err)
{
    struct listing l = {slice_str(start), visit, ctx};
    struct target_client *client = NULL;
    int rc = target_pool_take(b->target, &client, err);

    (void)place;
    return rc ? rc
              : target_pool_give(b->target, client, target_list(client, start, false, list_one, &l, err),
                                 err);
}

WAITS static int remove_object(const struct backups *b, const struct backup_place *place, struct slice name,
                               struct error *err)
{
    struct target_call call = {.method = "DELETE", .key = name};
    struct target_answer answer;
    struct arena arena;

    (void)place;
    if (name.size == 0)
        return -ENOMEM;
    arena_init(&arena, ANSWER_ARENA);
    int rc = target_pool_call(b->target, &call, &arena, &answer, err);
    arena_done(&arena);
    return rc == -ENOENT ? 0 : rc;
}

const struct backup_store backup_target_store = {
    .prepare = prepare,
    .put_begin = put_begin,
    .put_bytes = put_bytes,
    .put_flush = put_flush,
    .put_finish = put_finish,
    .put_free = put_free,
    .find = find,
    .read = read_range,
    .remove = remove_object,
    .each = each,
};
