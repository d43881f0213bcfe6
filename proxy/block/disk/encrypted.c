/* proxy/block/disk/encrypted.c - the keys of encrypted disks, and their reads and writes.
 *
 * Data is encrypted as it enters disk_write() and decrypted as it leaves disk_read(). Journals, segments,
 * caches and checksums hold ciphertext only, so snapshots, cleaning and migration need no key. */
#include <assert.h>

#include "proxy/block/disk/private.h"
#include "proxy/kms/wrap.h"

enum { INLINE_BYTES_MAX = 32 * 1024 }; /* Less work than a hand-over to a worker. */

static int no_key_service(struct error *err)
{
    return error_set(err, -E_FORBIDDEN, "the disk is encrypted, and only a proxy has the keys");
}

int disk_key_create(struct disk_service *s, struct disk_wrapped_key *ret_key, struct error *err)
{
    struct disk_key key;
    struct slice blob;
    struct arena arena;
    struct task_visit visit;

    if (!s->o.kms)
        return no_key_service(err);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    env_random(s->env, key.bytes, sizeof key.bytes);
    task_visit(&visit, s->first->env);
    int rc = kms_wrap(s->o.kms, KMS_FOR_VOLUMES, slice_of(key.bytes, sizeof key.bytes), &arena, &blob, err);
    task_visit_end(&visit);
    explicit_bzero(&key, sizeof key);
    if (rc == 0) {
        assert(blob.size <= sizeof ret_key->bytes);
        ret_key->size = (uint32_t)blob.size;
        memcpy(ret_key->bytes, blob.data, blob.size);
    }
    arena_done(&arena);
    return rc;
}

int disk_key_unwrap(struct disk_service *s, struct slice wrapped, struct disk_key *ret_key, struct error *err)
{
    struct slice key;
    struct arena arena;
    struct task_visit visit;

    if (!s->o.kms)
        return no_key_service(err);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    task_visit(&visit, s->first->env);
    int rc = kms_unwrap(s->o.kms, KMS_FOR_VOLUMES, wrapped, &arena, &key, err);
    task_visit_end(&visit);
    if (rc == 0) {
        assert(key.size == sizeof ret_key->bytes); /* Authenticated, and only disk_key_create() wraps. */
        memcpy(ret_key->bytes, key.data, key.size);
        explicit_bzero((void *)(uintptr_t)key.data, key.size);
    }
    arena_done(&arena);
    return rc;
}

bool disk_encrypted(const struct disk *disk)
{
    return disk->encrypted;
}

/* The key is fetched on first use, so that opening a disk to manage it needs none. */
WAITS static int unlock(struct disk *disk, struct error *err)
{
    if (disk->unlocked)
        return 0;

    struct disk_wrapped_key wrapped = disk->head.key; /* The head may be replaced during the wait. */
    struct disk_key key;
    int rc = disk_key_unwrap(disk->service, slice_of(wrapped.bytes, wrapped.size), &key, err);
    if (rc == 0 && !disk->unlocked) { /* Otherwise a worker may be reading disk->key. */
        disk->key = key;
        disk->unlocked = true;
    }
    explicit_bzero(&key, sizeof key);
    return rc;
}

struct job {
    const struct disk_key *key;
    bool encrypt;
    uint64_t offset;
    struct cursor from;
    struct ciphered *to;
    int rc;
};

static void run(void *arg)
{
    struct job *job = arg;
    uint64_t offset = job->offset;

    for (uint32_t i = 0; i < job->to->count && job->rc == 0; i++) {
        const struct buf_part *part = &job->to->parts[i];

        cursor_take(&job->from, part->buf->data, part->size);
        job->rc = (job->encrypt ? disk_encrypt : disk_decrypt)(job->key, offset, part->buf->data, part->size);
        offset += part->size;
    }
}

void ciphered_done(struct ciphered *data)
{
    while (data->count > 0)
        buf_unref(data->parts[--data->count].buf);
}

int disk_cipher(struct disk *disk, bool encrypt, uint64_t offset, const struct buf_part *parts, uint32_t size,
                struct ciphered *ret_data, struct error *err)
{
    struct job job = {&disk->key, encrypt, offset, {.part = parts}, ret_data, 0};
    int rc = unlock(disk, err);

    assert(disk_encrypted(disk) && size <= DISK_REQUEST_MAX);
    ret_data->count = 0;
    if (rc)
        return rc;
    for (uint32_t at = 0; at < size && job.rc == 0; at += BUF_SIZE_MAX) {
        uint32_t bytes = size - at < BUF_SIZE_MAX ? size - at : BUF_SIZE_MAX;
        struct buf *buf = buf_new(bytes);

        ret_data->parts[ret_data->count++] = (struct buf_part){buf, 0, bytes};
        job.rc = buf ? 0 : -ENOMEM;
    }
    if (size <= INLINE_BYTES_MAX || env_work(disk->service->env, WORK_CPU, run, &job))
        run(&job);
    if (job.rc == 0)
        return 0;
    ciphered_done(ret_data);
    return error_set(err, job.rc, "no memory for the cipher of a disk");
}

WAITS static int read_here(struct disk *disk, uint64_t offset, uint32_t size, struct arena *arena,
                           struct buf_part **ret_parts, uint32_t *ret_count, struct error *err)
{
    struct buf_part *stored;
    uint32_t count;

    if (!disk_encrypted(disk))
        return disk_read_stored(disk, offset, size, arena, ret_parts, ret_count, err);

    struct ciphered *plain = arena_new(arena, struct ciphered);
    if (!plain)
        return error_set(err, -ENOMEM, "no memory for a read");
    int rc = disk_read_stored(disk, offset, size, arena, &stored, &count, err);
    if (rc)
        return rc;
    rc = disk_cipher(disk, false, offset, stored, size, plain, err);
    for (uint32_t i = 0; i < count; i++)
        buf_unref(stored[i].buf);
    if (rc)
        return rc;
    *ret_parts = plain->parts;
    *ret_count = plain->count;
    return 0;
}

int disk_read(struct disk *disk, uint64_t offset, uint32_t size, struct arena *arena,
              struct buf_part **ret_parts, uint32_t *ret_count, struct error *err)
{
    struct task_visit visit;

    task_visit(&visit, disk->service->env);
    int rc = read_here(disk, offset, size, arena, ret_parts, ret_count, err);
    task_visit_end(&visit);
    return rc;
}
