/* proxy/backup/volume/store.c - the objects of a backup, in whichever store: their names, and reading and writing
 * whole ones. */
#include <stdlib.h>

#include "base/text.h"
#include "proxy/backup/volume/private.h"

enum { OBJECT_ARENA = 32 * 1024 * 1024 };

/* --- Names. --- */

struct slice data_name(const struct backup_place *place, const char *last, struct arena *arena)
{
    return slice_str(
        arena_printf(arena, "%s%.*s/%s", place->key ? SEALED_DATA : "", SLICE_ARG(place->prefix), last));
}

struct slice part_name(const struct backup_place *place, uint32_t part, struct arena *arena)
{
    char last[sizeof "part-4294967295"];

    snprintf(last, sizeof last, "part-%06u", part);
    return data_name(place, last, arena);
}

struct slice manifest_name(const struct backup_place *place, struct arena *arena)
{
    if (place->key == NULL)
        return data_name(place, "manifest", arena);
    return slice_str(arena_printf(arena, SEALED_MANIFESTS "%.*s", SLICE_ARG(place->prefix)));
}

bool part_of_name(struct slice name, uint64_t *ret_part)
{
    const uint8_t *slash = name.size ? memrchr(name.data, '/', name.size) : NULL;
    struct slice last = slash ? slice_from(name, (size_t)(slash - name.data) + 1) : name;

    return slice_starts(last, SLICE("part-")) && slice_u64(slice_from(last, strlen("part-")), ret_part);
}

/* --- Sealing, on a worker. --- */

struct packing {
    struct gcm *gcm;
    uint8_t nonce[GCM_NONCE_BYTES];
    enum seal_kind kind;
    struct slice head, in;
    uint8_t *out;
    size_t size;
    int rc;
};

static void pack(void *arg)
{
    struct packing *p = arg;

    p->rc = seal_pack(p->gcm, p->nonce, p->kind, p->head, p->in, p->out, &p->size);
}

static void unpack(void *arg)
{
    struct packing *p = arg;

    p->rc = seal_unpack(p->gcm, p->kind, p->head, p->in, p->size, &p->out, &p->size);
}

WAITS static int run_packing(const struct backups *b, const struct backup_place *place, void (*work)(void *),
                             struct packing *p, struct error *err)
{
    p->gcm = seal_key(place->key, place->prefix);
    int rc = env_work(b->env, WORK_CPU, work, p);
    gcm_free(p->gcm);
    if (rc == 0)
        rc = p->rc;
    if (rc == -E_CORRUPT)
        return error_set(err, rc, "the backup is damaged: an object of %.*s fails authentication",
                         SLICE_ARG(place->prefix));
    return rc ? error_set(err, rc, "the backup's encryption: %s", error_text(rc)) : 0;
}

int place_pack(const struct backups *b, const struct backup_place *place, enum seal_kind kind,
               struct slice head, struct slice plain, struct arena *arena, struct slice *ret_sealed,
               struct error *err)
{
    struct packing p = {.kind = kind, .head = head, .in = plain};

    p.out = arena_alloc(arena, seal_pack_bound(plain.size));
    if (p.out == NULL)
        return error_set(err, -ENOMEM, "no memory to encrypt a backup");
    env_random(b->env, p.nonce, sizeof p.nonce);
    int rc = run_packing(b, place, pack, &p, err);
    if (rc == 0)
        *ret_sealed = slice_of(p.out, p.size);
    return rc;
}

int place_unpack(const struct backups *b, const struct backup_place *place, enum seal_kind kind,
                 struct slice head, struct slice sealed, size_t size_max, struct arena *arena,
                 struct slice *ret_plain, struct error *err)
{
    struct packing p = {.kind = kind, .head = head, .in = sealed, .size = size_max};
    int rc = run_packing(b, place, unpack, &p, err);

    if (rc == 0) {
        *ret_plain = arena_dup(arena, slice_of(p.out, p.size));
        if (ret_plain->size != p.size || (p.size && ret_plain->data == NULL))
            rc = error_set(err, -ENOMEM, "no memory to decrypt a backup");
    }
    free(p.out);
    return rc;
}

/* --- Objects. --- */

static int explain_missing(int rc, struct slice name, struct error *err)
{
    if (rc == -ENOENT)
        return error_set(err, rc, "the object '%.*s' of the backup is missing", SLICE_ARG(name));
    return rc;
}

int stored_find(const struct backups *b, const struct backup_place *place, struct slice name,
                struct arena *arena, struct stored *ret, struct error *err)
{
    return name.data ? explain_missing(store_of(b)->find(b, place, name, arena, ret, err), name, err)
                     : -ENOMEM;
}

int stored_read(const struct backups *b, const struct stored *object, uint64_t offset, uint64_t size,
                uint8_t *to, struct error *err)
{
    if (offset > object->size || size > object->size - offset)
        return error_set(err, -E_CORRUPT, "the object '%.*s' of the backup is cut off",
                         SLICE_ARG(object->name));
    return size ? explain_missing(store_of(b)->read(b, object, offset, size, to, err), object->name, err) : 0;
}

int stored_put(const struct backups *b, const struct backup_place *place, struct slice name,
               enum seal_kind kind, struct slice wrapped_key, struct slice bytes, struct error *err)
{
    const struct backup_store *store = store_of(b);
    uint8_t room[SEAL_HEAD_MAX];
    struct slice head = slice_of(room, seal_head_encode(wrapped_key, room));
    struct arena arena;
    void *put = NULL;

    arena_init(&arena, OBJECT_ARENA);
    int rc = place->key ? place_pack(b, place, kind, head, bytes, &arena, &bytes, err) : 0;
    if (rc == 0)
        rc = store->put_begin(b, place, name, &arena, &put, err);
    if (rc == 0 && place->key)
        rc = store->put_bytes(put, head, err);
    if (rc == 0)
        rc = store->put_bytes(put, bytes, err);
    if (rc == 0)
        rc = store->put_finish(b, place, put, place->key ? "application/octet-stream" : "application/json",
                               err);
    store->put_free(put);
    arena_done(&arena);
    return rc;
}

/* The first 'size' bytes, or all that it has. */
WAITS static int read_start(const struct backups *b, const struct stored *object, size_t size,
                            struct arena *arena, struct slice *ret, struct error *err)
{
    if (size > object->size)
        size = object->size;
    uint8_t *bytes = arena_alloc(arena, size + 1);
    if (bytes == NULL)
        return error_set(err, -ENOMEM, "no memory for an object of a backup");
    *ret = slice_of(bytes, size);
    return stored_read(b, object, 0, size, bytes, err);
}

int stored_fetch(const struct backups *b, const struct backup_place *place, struct slice name,
                 size_t size_max, struct arena *arena, struct slice *ret_object, struct error *err)
{
    struct stored object;
    int rc = stored_find(b, place, name, arena, &object, err);

    if (rc)
        return rc;
    if (object.size > (place->key ? SEAL_HEAD_MAX + seal_pack_bound(size_max) : size_max))
        return error_set(err, -E_CORRUPT, "the object '%.*s' of the backup is too long", SLICE_ARG(name));
    return read_start(b, &object, object.size, arena, ret_object, err);
}

int stored_unseal(const struct backups *b, const struct backup_place *place, enum seal_kind kind,
                  struct slice object, size_t size_max, struct arena *arena, struct slice *ret_bytes,
                  struct error *err)
{
    struct slice wrapped = SLICE_NONE;
    int rc = seal_head_decode(object, &wrapped, err);

    if (rc)
        return rc;
    struct slice head = slice_of(object.data, SEAL_HEAD_BYTES + wrapped.size);
    return place_unpack(b, place, kind, head, slice_from(object, head.size), size_max, arena, ret_bytes, err);
}

WAITS static int read_whole(const struct backups *b, const struct backup_place *place, struct slice name,
                            enum seal_kind kind, size_t size_max, struct arena *arena,
                            struct slice *ret_bytes, struct error *err)
{
    struct slice object = SLICE_NONE;
    struct arena own;

    if (place->key == NULL)
        return stored_fetch(b, place, name, size_max, arena, ret_bytes, err);
    arena_init(&own, OBJECT_ARENA);
    int rc = stored_fetch(b, place, name, size_max, &own, &object, err);
    if (rc == 0)
        rc = stored_unseal(b, place, kind, object, size_max, arena, ret_bytes, err);
    arena_done(&own);
    return rc;
}

int stored_get(const struct backups *b, const struct backup_place *place, struct slice name,
               enum seal_kind kind, size_t size_max, struct arena *arena, struct slice *ret_bytes,
               struct error *err)
{
    int64_t until = 0;
    int rc = read_whole(b, place, name, kind, size_max, arena, ret_bytes, err);

    while (rc == -E_CORRUPT && b->rereads && b->target && target_pool_await_reread(b->target, &until))
        rc = read_whole(b, place, name, kind, size_max, arena, ret_bytes, err);
    return until && task_cancelled() ? -ECANCELED : rc;
}

/* --- Keys and documents. --- */

int backup_wrapped_key(const struct backups *b, const struct backup_place *place, bool of_document,
                       struct arena *arena, struct slice *ret_wrapped, struct error *err)
{
    struct slice name = of_document ? data_name(place, "document", arena) : manifest_name(place, arena);
    struct slice start = SLICE_NONE;
    struct stored object;
    int rc = stored_find(b, place, name, arena, &object, err);

    if (rc == 0)
        rc = read_start(b, &object, SEAL_HEAD_MAX, arena, &start, err);
    return rc ? rc : seal_head_decode(start, ret_wrapped, err);
}

int backup_document_write(const struct backups *b, const struct backup_place *place, struct slice wrapped_key,
                          struct slice document, struct error *err)
{
    struct arena arena;

    if (document.size > BACKUP_DOCUMENT_MAX)
        return error_set(err, -E_LIMIT, "a backup's document has up to %d bytes", BACKUP_DOCUMENT_MAX);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = store_of(b)->prepare(b, place, err);
    if (rc == 0)
        rc = stored_put(b, place, data_name(place, "document", &arena), SEAL_DOCUMENT, wrapped_key, document,
                        err);
    arena_done(&arena);
    return rc;
}

int backup_document_read(const struct backups *b, const struct backup_place *place, struct arena *arena,
                         struct slice *ret_document, struct error *err)
{
    return stored_get(b, place, data_name(place, "document", arena), SEAL_DOCUMENT, BACKUP_DOCUMENT_MAX,
                      arena, ret_document, err);
}

int backup_document_delete(const struct backups *b, const struct backup_place *place, struct error *err)
{
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = store_of(b)->remove(b, place, data_name(place, "document", &arena), err);
    arena_done(&arena);
    return rc;
}

/* --- Listing. --- */

struct listing {
    backup_visit visit;
    void *ctx;
};

WAITS static int list_one(void *ctx, struct slice name, uint64_t size, struct error *err)
{
    struct listing *l = ctx;
    struct slice prefix = name_after(name, SEALED_MANIFESTS), id = prefix;
    struct slice series = slice_cut(&id, '/');

    (void)size;
    return uuid_parse(series, NULL) && uuid_parse(id, NULL) ? l->visit(l->ctx, prefix, err) : 0;
}

int backup_each(const struct backups *b, backup_visit visit, void *ctx, struct error *err)
{
    struct listing l = {visit, ctx};

    return backup_target_store.each(b, NULL, SEALED_MANIFESTS, list_one, &l, err);
}
