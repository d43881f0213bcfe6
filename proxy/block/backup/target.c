/* proxy/block/backup/target.c - backups as objects in a target's bucket.
 *
 * An object that outgrows one buffer is sent as a multipart upload. Finished objects are never changed, so a bucket
 * with Object Lock takes them. */
#include <assert.h>
#include <stdlib.h>

#include "base/mutant.h"
#include "base/text.h"
#include "proxy/block/backup/private.h"
#include "proxy/target/client.h"

enum {
    PIECE_BYTES = 5 * 1024 * 1024, /* The least that S3 takes. */
    PIECES_MAX = 64,
    ANSWER_ARENA = 16 * 1024 * 1024,
    ABORT_MS = 5000
};
_Static_assert((uint64_t)(PIECES_MAX - 2) * PIECE_BYTES > BACKUP_PART, "a part fits, with its index");

/* --- Writing. --- */

struct upload {
    struct target_pool *target;
    struct slice name;
    struct arena *arena;
    uint8_t *piece;
    size_t size;
    uint64_t total;
    struct slice id; /* Of the multipart upload, while there is one. */
    const char *etag[PIECES_MAX];
    uint32_t pieces;
};

/* The text of the next such element in '*xml', which moves past it. */
static bool next_element(struct slice *xml, struct slice open, struct slice *ret_text)
{
    const uint8_t *at = xml->size ? memmem(xml->data, xml->size, open.data, open.size) : NULL;

    if (at == NULL)
        return false;
    *xml = slice_from(*xml, (size_t)(at - xml->data) + open.size);
    *ret_text = slice_cut(xml, '<');
    return ret_text->size > 0;
}

/* Best effort: an upload that stays only wastes space. */
WAITS static void abort_upload(struct upload *u, struct slice id)
{
    struct http_query query = {SLICE("uploadId"), id};
    struct target_call call = {.method = "DELETE",
                               .key = u->name,
                               .query = &query,
                               .query_count = 1,
                               .attempts = 1,
                               .deadline = env_now(u->target->env) + ABORT_MS * NS_PER_MS};
    struct target_answer answer;

    (void)target_pool_call(u->target, &call, u->arena, &answer, &(struct error){0});
}

/* Uploads of this object by a process that died, or that lost its lock and must not finish. */
WAITS static void abort_earlier_uploads(struct upload *u)
{
    const Rs__Target *record = target_find(u->target->targets, u->target->name);
    char *key = record ? arena_printf(u->arena, "%s%.*s", record->prefix, SLICE_ARG(u->name)) : NULL;
    struct http_query query[] = {{SLICE("prefix"), slice_str(key)}, {SLICE("uploads"), SLICE("")}};
    struct target_call call = {.method = "GET", .query = query, .query_count = 2, .attempts = 1};
    struct target_answer answer;
    struct slice id;

    if (key == NULL || target_pool_call(u->target, &call, u->arena, &answer, &(struct error){0}))
        return;
    while (next_element(&answer.body, SLICE("<UploadId>"), &id))
        abort_upload(u, id);
}

WAITS static int begin_upload(struct upload *u, struct error *err)
{
    struct http_query query = {SLICE("uploads"), SLICE("")};
    struct target_call call = {.method = "POST", .key = u->name, .query = &query, .query_count = 1};
    struct target_answer answer;

    abort_earlier_uploads(u);
    int rc = target_pool_call(u->target, &call, u->arena, &answer, err);
    if (rc == 0 && !next_element(&answer.body, SLICE("<UploadId>"), &u->id))
        return error_set(err, -E_SYNTAX, "the target started a multipart upload without an ID");
    return rc;
}

/* A target that restarts may forget an upload. That is no missing object: the part is sent again. */
static int upload_result(int rc)
{
    return rc == -ENOENT ? -E_UNAVAILABLE : rc;
}

WAITS static int send_piece(struct upload *u, struct error *err)
{
    char number[sizeof "4294967295"];
    int rc = u->id.size ? 0 : begin_upload(u, err);

    if (rc)
        return rc;
    assert(u->pieces < PIECES_MAX);
    snprintf(number, sizeof number, "%u", u->pieces + 1);
    struct http_query query[] = {{SLICE("partNumber"), slice_str(number)}, {SLICE("uploadId"), u->id}};
    struct target_call call = {.method = "PUT",
                               .key = u->name,
                               .query = query,
                               .query_count = 2,
                               .body = slice_of(u->piece, u->size)};
    struct target_answer answer;
    rc = target_pool_call(u->target, &call, u->arena, &answer, err);
    if (rc)
        return upload_result(rc);
    const char *etag = target_answer_header(&answer, "etag");
    if (etag[0] == '\0' || strpbrk(etag, "<>&"))
        return error_set(err, -E_SYNTAX, "the target took a part of an upload without a valid ETag");
    u->etag[u->pieces++] = etag;
    u->size = 0;
    return 0;
}

WAITS static int complete_upload(struct upload *u, struct error *err)
{
    struct text xml = {.limit = PIECE_BYTES};
    struct http_query query = {SLICE("uploadId"), u->id};
    struct target_answer answer;

    text_lit(&xml, "<CompleteMultipartUpload xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">");
    for (uint32_t i = 0; i < u->pieces; i++) {
        text_lit(&xml, "<Part><PartNumber>");
        text_number(&xml, i + 1);
        text_lit(&xml, "</PartNumber><ETag>");
        text_add(&xml, slice_str(u->etag[i]));
        text_lit(&xml, "</ETag></Part>");
    }
    text_lit(&xml, "</CompleteMultipartUpload>");
    struct target_call call = {
        .method = "POST", .key = u->name, .query = &query, .query_count = 1, .body = text_slice(&xml)};
    int rc = xml.failed ? -ENOMEM : target_pool_call(u->target, &call, u->arena, &answer, err);
    text_done(&xml);
    if (rc == 0)
        u->id = SLICE_NONE;
    return upload_result(rc);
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
    uint8_t *piece = u && name.data ? malloc(PIECE_BYTES) : NULL;

    (void)place;
    if (piece == NULL)
        return error_set(err, -ENOMEM, "no memory to send a backup");
    *u = (struct upload){.target = b->target, .name = name, .arena = arena, .piece = piece};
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
        size_t size = bytes.size < PIECE_BYTES - u->size ? bytes.size : PIECE_BYTES - u->size;
        memcpy(u->piece + u->size, bytes.data, size);
        u->size += size;
        u->total += size;
        bytes = slice_from(bytes, size);
    }
    return 0;
}

WAITS static int put_finish(const struct backups *b, const struct backup_place *place, void *put,
                            const char *type, struct error *err)
{
    struct upload *u = put;
    struct target_call call = {.method = "PUT", .key = u->name, .body = slice_of(u->piece, u->size)};
    struct target_client *client = NULL;
    struct target_answer answer;

    (void)place, (void)type;
    int rc = u->pieces ? send_piece(u, err)
                       : upload_result(target_pool_call(b->target, &call, u->arena, &answer, err));
    if (rc == 0 && u->pieces)
        rc = complete_upload(u, err);
    if (rc == 0)
        rc = target_pool_take(b->target, &client, err);
    if (rc)
        return rc;
    if (!named_mutant("put-trusted"))
        rc = target_confirm(client, (const char *)u->name.data, u->total, err);
    return target_pool_give(b->target, client, rc, err);
}

WAITS static void put_free(void *put)
{
    struct upload *u = put;

    if (u == NULL)
        return;
    if (u->id.size)
        abort_upload(u, u->id);
    free(u->piece);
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

WAITS static int read_range(const struct backups *b, const struct stored *object, uint64_t offset,
                            uint64_t size, uint8_t *to, struct error *err)
{
    struct target_client *client = NULL;
    struct slice body = SLICE_NONE;
    struct arena arena;
    int rc = target_pool_take(b->target, &client, err);

    if (rc)
        return rc;
    arena_init(&arena, ANSWER_ARENA + 2 * size);
    rc = target_get_range(client, (const char *)object->name.data, (int64_t)offset, size, &arena, &body, err);
    if (rc == 0 && body.size != size)
        rc =
            error_set(err, -E_CORRUPT, "the object '%.*s' of the backup is cut off", SLICE_ARG(object->name));
    if (rc == 0)
        slice_put(to, body);
    arena_done(&arena);
    return target_pool_give(b->target, client, rc, err);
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

    return slice_starts(name, l->start) ? l->visit(l->ctx, name, entry->size, err) : 0;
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
    .put_finish = put_finish,
    .put_free = put_free,
    .find = find,
    .read = read_range,
    .remove = remove_object,
    .each = each,
};
