/* compute/image/bytes.c - see bytes.h.
 *
 * While a piece is being filled, the ones before it are on their way to the devices; each is hashed on a worker meanwhile. */
#include "compute/image/bytes.h"

#include <assert.h>
#include <openssl/evp.h>
#include <stdlib.h>

#include "base/counter.h"
#include "base/hex.h"
#include "base/progress.h"
#include "base/resume.h"
#include "proxy/block/disk/reclaim.h"

COUNTER(image_bytes_written, "Bytes of images that were uploaded, also those that are zero and take no room.");
COUNTER(image_bytes_read, "Bytes of images that were read.");

enum {
    PIECE_BUFS = SINK_PIECE_BYTES / BUF_SIZE_MAX,
    ZERO_BYTES = 64 * 1024,                      /* Zeros are looked for in units of so many. */
    SINK_CALL_MS = 60 * 1000,
    SOURCE_ARENA_BYTES = 1024 * 1024
};

struct piece {
    struct image_sink *sink;
    struct buf        *buf[PIECE_BUFS];
    uint64_t           offset;
    uint32_t           size;
};

struct image_sink {
    struct env          *env;
    struct disk_service *disks;
    struct disk_id       id;
    uint16_t             policy;
    struct disk         *disk;                   /* NULL: not made yet. */
    uint64_t             room;                   /* Its size. */
    uint64_t             announced, size;
    uint64_t             inherited;              /* The size of an earlier attempt's disk. */
    bool                 resumes, encrypts;
    bool                 skipped;                /* Some zeros were not hashed, so there are no sums. */
    struct piece        *piece;                  /* Being filled. */
    EVP_MD_CTX          *md5, *sha512;
    struct task_group    tasks;
    struct credit        writes;
    int                  rc;                     /* Of the first write that failed. */
    struct error         err;
};

static uint64_t whole(uint64_t size, uint64_t unit) { return (size + unit - 1) / unit * unit; }

static int64_t soon(const struct image_sink *s) { return env_now(s->env) + SINK_CALL_MS * NS_PER_MS; }

/* --- Writing a piece. --- */

static struct piece *piece_free(struct piece *p)
{
    for (int i = 0; p && i < PIECE_BUFS; i++)
        buf_unref(p->buf[i]);
    free(p);
    return NULL;
}

static bool is_zero(const struct piece *p, uint32_t at, uint32_t size)
{
    const uint8_t *data = p->buf[at / BUF_SIZE_MAX]->data + at % BUF_SIZE_MAX;
    return data[0] == 0 && memcmp(data, data + 1, size - 1) == 0;
}

/* How far it goes on with zeros, or without. */
static uint32_t run(const struct piece *p, uint32_t at, uint32_t size, bool zero)
{
    uint32_t from = at;

    while (at < size) {
        uint32_t n = size - at < ZERO_BYTES ? size - at : ZERO_BYTES;
        if (is_zero(p, at, n) != zero)
            break;
        at += n;
    }
    return at - from;
}

WAITS static int write_run(struct piece *p, uint32_t at, uint32_t size, struct error *err)
{
    struct buf_part parts[PIECE_BUFS];
    uint32_t        count = 0;
    uint64_t        offset = p->offset + at;

    while (size) {
        uint32_t from = at % BUF_SIZE_MAX, n = BUF_SIZE_MAX - from < size ? BUF_SIZE_MAX - from : size;
        parts[count++] = (struct buf_part) { p->buf[at / BUF_SIZE_MAX], from, n };
        at += n;
        size -= n;
    }
    return disk_write(p->sink->disk, offset, parts, count, err);
}

static bool piece_has(const struct piece *p, uint32_t at, struct slice bytes)
{
    while (bytes.size) {
        uint32_t from = at % BUF_SIZE_MAX, n = BUF_SIZE_MAX - from < bytes.size ? BUF_SIZE_MAX - from : (uint32_t)bytes.size;
        if (memcmp(p->buf[at / BUF_SIZE_MAX]->data + from, bytes.data, n) != 0)
            return false;
        at += n;
        bytes = slice_from(bytes, n);
    }
    return true;
}

WAITS static bool is_stored(const struct piece *p, uint32_t size)
{
    struct buf_part *parts;
    struct arena     arena;
    uint32_t         count;

    arena_init(&arena, SOURCE_ARENA_BYTES);
    bool read = disk_read(p->sink->disk, p->offset, size, &arena, &parts, &count, &(struct error) { 0 }) == 0, same = read;
    for (uint32_t i = 0, at = 0; read && i < count; at += parts[i++].size) {
        same = same && piece_has(p, at, buf_part_slice(&parts[i]));
        buf_unref(parts[i].buf);
    }
    arena_done(&arena);
    return same;
}

WAITS static void write_piece(void *arg)
{
    struct piece      *p = arg;
    struct image_sink *s = p->sink;
    struct error       err = { 0 };
    uint32_t           size = (uint32_t)whole(p->size, DISK_SECTOR);
    bool               inherited = p->offset < s->inherited, stored = inherited && is_stored(p, size);
    int                rc = inherited && !stored ? disk_zero(s->disk, p->offset, size, false, &err) : 0;

    for (uint32_t at = 0; !stored && at < size && rc == 0 && s->rc == 0;) {
        at += run(p, at, size, true);
        uint32_t n = run(p, at, size, false);
        if (n)
            rc = write_run(p, at, n, &err);
        at += n;
    }
    if (rc && s->rc == 0) {
        s->rc = rc;
        s->err = err;
    }
    if (s->resumes && s->rc == 0)
        progress_reach(p->offset + size);
    counter_add(image_bytes_written, stored ? 0 : p->size);
    piece_free(p);
    credit_give(&s->writes, 1);
}

/* --- Hashing it. --- */

struct hashing {
    EVP_MD_CTX  *md5, *sha512;
    struct slice part[PIECE_BUFS];
    bool         failed;
};

static void hash(void *arg)
{
    struct hashing *h = arg;

    for (int i = 0; i < PIECE_BUFS && h->part[i].size; i++)
        h->failed |= EVP_DigestUpdate(h->md5, h->part[i].data, h->part[i].size) != 1 ||
                     EVP_DigestUpdate(h->sha512, h->part[i].data, h->part[i].size) != 1;
}

static int hex_of(EVP_MD_CTX *ctx, char *out)
{
    uint8_t  digest[EVP_MAX_MD_SIZE];
    unsigned size = 0;

    if (EVP_DigestFinal_ex(ctx, digest, &size) != 1)
        return -ENOMEM;
    hex_encode(out, digest, size);
    return 0;
}

/* --- The sink. --- */

int image_sink_new(struct env *env, struct disk_service *disks, const struct disk_id *disk, uint16_t policy, uint64_t size,
                   struct image_sink **ret_sink)
{
    struct image_sink *s = calloc(1, sizeof *s);

    if (s == NULL)
        return -ENOMEM;
    *s = (struct image_sink) { .env = env, .disks = disks, .id = *disk, .policy = policy, .announced = size, .md5 = EVP_MD_CTX_new(),
                               .sha512 = EVP_MD_CTX_new() };
    task_group_init(&s->tasks, env->sched);
    credit_init(&s->writes, SINK_WRITES, 1);
    if (s->md5 && s->sha512 && EVP_DigestInit_ex(s->md5, EVP_md5(), NULL) == 1 && EVP_DigestInit_ex(s->sha512, EVP_sha512(), NULL) == 1) {
        *ret_sink = s;
        return 0;
    }
    EVP_MD_CTX_free(s->md5);
    EVP_MD_CTX_free(s->sha512);
    free(s);
    return -ENOMEM;
}

void image_sink_encrypt(struct image_sink *s)
{
    assert(s->size == 0);
    s->encrypts = true;
}

int image_sink_resume(struct image_sink *s, struct error *err)
{
    struct disk_info info;
    int              rc = disk_info(s->disks, &s->id, soon(s), &info, err);

    s->resumes = true;
    if (rc == -ENOENT || (rc == 0 && info.snapshots > 0))   /* A snapshot would not get what is written now. */
        return disk_discard(s->disks, &s->id, soon(s), err);
    if (rc == 0)
        rc = disk_open(s->disks, &s->id, NULL, 0, soon(s), &s->disk, err);
    if (rc == 0)
        s->room = s->inherited = disk_size(s->disk);
    return rc;
}

/* The disk is never longer than the image: volumes made from it must be at least as long. */
WAITS static int make_room(struct image_sink *s, uint64_t end, struct error *err)
{
    struct disk_shape shape = { .size = whole(s->announced > end ? s->announced : end, DISK_SECTOR), .policy = s->policy, .encrypt = s->encrypts };
    int               rc = 0;

    if (s->disk == NULL) {
        rc = disk_create(s->disks, &s->id, &shape, soon(s), err);
        if (rc == 0)
            rc = disk_open(s->disks, &s->id, NULL, 0, soon(s), &s->disk, err);
    } else if (end > s->room) {
        rc = disk_resize(s->disks, &s->id, shape.size, soon(s), err);
    } else {
        return 0;
    }
    if (rc == 0)
        s->room = shape.size;
    return rc;
}

WAITS static int submit(struct image_sink *s, struct error *err)
{
    struct piece  *p = s->piece;
    struct hashing h = { .md5 = s->md5, .sha512 = s->sha512 };
    struct buf    *lent[PIECE_BUFS] = { 0 };
    uint32_t       end = (uint32_t)whole(p->size, DISK_SECTOR);
    int            rc = make_room(s, p->offset + end, err);

    if (rc == 0 && end > p->size)   /* A buffer is whole sectors long. */
        memset(p->buf[p->size / BUF_SIZE_MAX]->data + p->size % BUF_SIZE_MAX, 0, end - p->size);
    if (rc == 0)
        rc = credit_take(&s->writes, 1, TASK_FOREVER);
    if (rc)
        return rc;
    for (uint32_t i = 0, left = p->size; left; i++) {   /* Whoever is through first, the other one has them still. */
        uint32_t n = left < BUF_SIZE_MAX ? left : BUF_SIZE_MAX;
        lent[i] = buf_ref(p->buf[i]);
        h.part[i] = slice_of(lent[i]->data, n);
        left -= n;
    }
    rc = task_spawn(s->env->sched, &s->tasks, "image-write", write_piece, p);
    if (rc == 0) {
        s->piece = NULL;
        rc = s->skipped ? 0 : env_work(s->env, WORK_CPU, hash, &h);
    } else {
        credit_give(&s->writes, 1);
    }
    for (int i = 0; i < PIECE_BUFS; i++)
        buf_unref(lent[i]);
    return rc ? rc : h.failed ? -ENOMEM : 0;
}

int image_sink_room(struct image_sink *s, uint8_t **ret_data, size_t *ret_capacity, struct error *err)
{
    int rc = s->rc;

    if (rc)
        return error_set(err, rc, "%s", s->err.text);
    if (s->piece && s->piece->size == SINK_PIECE_BYTES)
        rc = submit(s, err);
    if (rc)
        return rc;
    if (s->piece == NULL) {
        s->piece = calloc(1, sizeof *s->piece);
        if (s->piece == NULL)
            return -ENOMEM;
        *s->piece = (struct piece) { .sink = s, .offset = s->size };
    }
    struct buf **buf = &s->piece->buf[s->piece->size / BUF_SIZE_MAX];
    if (*buf == NULL)
        *buf = buf_new(BUF_SIZE_MAX);
    if (*buf == NULL)
        return -ENOMEM;
    *ret_data = (*buf)->data + s->piece->size % BUF_SIZE_MAX;
    *ret_capacity = BUF_SIZE_MAX - s->piece->size % BUF_SIZE_MAX;
    return 0;
}

void image_sink_filled(struct image_sink *s, size_t n)
{
    s->piece->size += (uint32_t)n;
    s->size += n;
    progress_add_bytes(n);
}

int image_sink_write(struct image_sink *s, struct slice bytes, struct error *err)
{
    while (bytes.size) {
        uint8_t *data;
        size_t   room;
        int      rc = image_sink_room(s, &data, &room, err);
        if (rc)
            return rc;
        room = room < bytes.size ? room : bytes.size;
        memcpy(data, bytes.data, room);
        image_sink_filled(s, room);
        bytes = slice_from(bytes, room);
    }
    return 0;
}

void image_sink_expect(struct image_sink *s, uint64_t size)
{
    assert(s->size == 0);
    s->announced = size;
}

int image_sink_skip(struct image_sink *s, uint64_t size, struct error *err)
{
    assert(!s->resumes);
    while (size) {
        uint8_t *data;
        size_t   room;
        int      rc = image_sink_room(s, &data, &room, err);
        if (rc)
            return rc;
        if (s->piece->size == 0 && size > SINK_PIECE_BYTES) {   /* The last piece is filled, as it may set the disk's end. */
            uint64_t jump = (size - 1) / SINK_PIECE_BYTES * SINK_PIECE_BYTES;
            s->piece->offset = s->size += jump;
            s->skipped = true;
            size -= jump;
        }
        room = room < size ? room : (size_t)size;
        memset(data, 0, room);
        image_sink_filled(s, room);
        size -= room;
    }
    return 0;
}

int image_sink_seek(struct image_sink *s, uint64_t offset, struct error *err)
{
    assert(!s->resumes && offset <= s->announced && offset % DISK_SECTOR == 0 && s->size % DISK_SECTOR == 0);
    if (offset == s->size)
        return 0;
    s->skipped = true;
    int rc = s->piece && s->piece->size ? submit(s, err) : 0;
    if (rc)
        return rc;
    s->piece = piece_free(s->piece);
    s->size = offset;
    return 0;
}

int image_sink_end(struct image_sink *s, struct image_sums *ret_sums, struct error *err)
{
    struct image_sums sums = { .size = s->size };
    int               rc = s->piece && s->piece->size ? submit(s, err) : 0;

    if (rc == 0)
        rc = make_room(s, DISK_SECTOR, err);   /* An image without bytes has a disk, too. */
    if (rc == 0)
        rc = task_group_wait(&s->tasks, TASK_FOREVER);
    if (rc == 0 && s->rc)
        rc = error_set(err, s->rc, "%s", s->err.text);
    if (rc == 0)
        rc = disk_snapshot(s->disks, &s->id, &s->id, 1, soon(s), err);
    if (rc == 0 && !s->skipped)
        rc = hex_of(s->md5, sums.checksum) ?: hex_of(s->sha512, sums.hash);
    if (rc == 0)
        *ret_sums = sums;
    return rc;
}

struct image_sink *image_sink_free(struct image_sink *s)
{
    if (s == NULL)
        return NULL;
    task_group_close(&s->tasks);
    piece_free(s->piece);
    if (s->disk)
        disk_close(s->disk);
    EVP_MD_CTX_free(s->md5);
    EVP_MD_CTX_free(s->sha512);
    free(s);
    return NULL;
}

/* --- Reading. --- */

enum { SOURCE_GATHER_BYTES_MIN = 32 * 1024 * 1024 };   /* A shorter range would wait for blocks that it never reads. */

int image_source_open(struct disk_service *disks, const struct disk_id *disk, uint64_t offset, uint64_t size, int64_t deadline,
                      struct image_source *ret, struct error *err)
{
    *ret = (struct image_source) { .at = offset, .end = offset + size, .read = offset / DISK_SECTOR * DISK_SECTOR };
    arena_init(&ret->arena, SOURCE_ARENA_BYTES);
    return disk_open(disks, disk, disk, DISK_READ_ONLY, deadline, &ret->disk, err);
}

static void drop_parts(struct image_source *s)
{
    for (uint32_t i = 0; i < s->count; i++)
        buf_unref(s->part[i].buf);
    s->count = s->next = 0;
    arena_reset(&s->arena);
}

int image_source_next(struct image_source *s, struct slice *ret, struct error *err)
{
    *ret = SLICE_NONE;
    while (s->at < s->end) {
        if (s->next == s->count) {
            uint64_t left = whole(s->end, DISK_SECTOR) - s->read;
            uint32_t size = left < SOURCE_READ_BYTES ? (uint32_t)left : SOURCE_READ_BYTES;
            drop_parts(s);
            if (left >= SOURCE_GATHER_BYTES_MIN)
                disk_gather(s->disk, NULL, s->read, &s->gather);
            int rc = disk_read(s->disk, s->read, size, &s->arena, &s->part, &s->count, err);
            if (rc) {
                s->count = 0;
                return rc;
            }
            s->read += size;
            progress_add_bytes(size);
            if (s->read < s->end)
                disk_prefetch(s->disk, s->read, left - size < SOURCE_READ_BYTES ? (uint32_t)(left - size) : SOURCE_READ_BYTES);
        }
        struct slice bytes = buf_part_slice(&s->part[s->next++]);
        size_t       skip = (size_t)(s->at % DISK_SECTOR);   /* Only at the beginning: the first sector's part before the range. */
        if (bytes.size <= skip)
            return error_set(err, -E_CORRUPT, "a disk gave less than a sector");
        bytes = slice_from(bytes, skip);
        if (bytes.size > s->end - s->at)
            bytes.size = (size_t)(s->end - s->at);
        s->at += bytes.size;
        counter_add(image_bytes_read, bytes.size);
        *ret = bytes;
        return 0;
    }
    return 0;
}

void image_source_close(struct image_source *s)
{
    drop_parts(s);
    disk_gather_end(s->disk, &s->gather);
    if (s->disk)
        s->disk = disk_close(s->disk);
    arena_done(&s->arena);
}

/* A sum that was begun waits for the end of an outage. Lost data gives the same error, but the disk's row can be read then. */
WAITS static int read_patiently(struct env *env, struct disk_service *disks, const struct disk_id *disk, struct image_source *source,
                                struct slice *ret, struct error *err)
{
    int64_t until = 0;

    for (uint32_t misses = 0;;) {
        struct disk_info info;
        int              rc = image_source_next(source, ret, err);

        if (source->at == 0 || !resume_await_retry(env, rc, RESUME_PATIENCE_S, &until))
            return rc;
        int row = disk_info(disks, disk, env_now(env) + SINK_CALL_MS * NS_PER_MS, &info, NULL);
        misses += row == 0;
        if (row == -ENOENT || misses == RESUME_MISSES_MAX)
            return rc;
    }
}

int image_sums_of(struct env *env, struct disk_service *disks, const struct disk_id *disk, uint64_t size, struct image_sums *ret,
                  struct error *err)
{
    struct image_source source = { 0 };
    struct image_sums   sums = { .size = size };
    struct hashing      h = { .md5 = EVP_MD_CTX_new(), .sha512 = EVP_MD_CTX_new() };
    struct slice        bytes = SLICE_NONE;
    int                 rc = h.md5 && h.sha512 && EVP_DigestInit_ex(h.md5, EVP_md5(), NULL) == 1 &&
                             EVP_DigestInit_ex(h.sha512, EVP_sha512(), NULL) == 1 ? 0 : -ENOMEM;

    if (rc == 0)
        rc = image_source_open(disks, disk, 0, size, env_now(env) + SINK_CALL_MS * NS_PER_MS, &source, err);
    do {
        if (rc == 0)
            rc = read_patiently(env, disks, disk, &source, &bytes, err);
        h.part[0] = bytes;
        if (rc == 0 && bytes.size)
            rc = env_work(env, WORK_CPU, hash, &h);
    } while (rc == 0 && bytes.size && !h.failed);
    if (rc == 0)
        rc = h.failed ? -ENOMEM : hex_of(h.md5, sums.checksum) ?: hex_of(h.sha512, sums.hash);
    image_source_close(&source);
    EVP_MD_CTX_free(h.md5);
    EVP_MD_CTX_free(h.sha512);
    if (rc == 0)
        *ret = sums;
    return rc;
}
