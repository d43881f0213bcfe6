/* base/env.c - what every env does before its own implementation: a dead env
 * does nothing more, and arguments are checked once, here. */
#include "base/env.h"

#include <string.h>

#include "base/env_kernel_private.h"
#include "base/schedule/io_queue.h"

/* The result of 'call', made in a slot of the drive's queue. */
#define QUEUED(queue, kind, call) QUEUED_BYTES(queue, kind, 0, call)
#define QUEUED_BYTES(queue, kind, bytes, call)                                                     \
    __extension__({                                                                                \
        struct io_ticket ticket_;                                                                  \
        int              rc_ = io_queue_enter(queue, kind, bytes, &ticket_);                       \
        if (rc_ == 0) {                                                                            \
            rc_ = (call);                                                                          \
            io_queue_leave(&ticket_);                                                              \
        }                                                                                          \
        rc_;                                                                                       \
    })

static int check_path(const char *path)
{
    size_t size = strnlen(path, ENV_PATH_MAX);

    if (size == 0)
        return -ENOENT;
    if (size >= ENV_PATH_MAX)
        return -ENAMETOOLONG;
    for (const char *p = path; *p;) {
        size_t part = strcspn(p, "/");
        if (part > ENV_NAME_MAX)
            return -ENAMETOOLONG;
        p += part + (p[part] == '/');
    }
    return 0;
}

static int check_iov(const struct iovec *iov, int count, uint64_t offset)
{
    uint64_t end = offset;

    if (count < 0 || count > ENV_IOV_MAX)
        return -EINVAL;
    for (int i = 0; i < count; i++)
        if (__builtin_add_overflow(end, iov[i].iov_len, &end))
            return -EINVAL;
    return end > INT64_MAX ? -EINVAL : 0;
}

int env_open(struct env *env, const char *path, int flags, struct file **ret_file)
{
    int rc = check_path(path);

    if (env->dead)
        return -ECANCELED;
    if (rc == 0 && (flags & FILE_READ_ONLY) && (flags & FILE_CREATE))
        rc = -EINVAL;
    if (rc)
        return rc;
    struct io_queue *queue = io_queue_ref(io_queue_find(env, path));
    rc = QUEUED(queue, IO_METADATA, env->ops->open(env, path, flags, ret_file));
    if (rc)
        io_queue_unref(queue);
    else
        (*ret_file)->queue = queue;
    return rc;
}

/* The 'size' bytes of 'iov' that follow the first 'skip'; returns their count of pieces. */
static int iov_range(const struct iovec *iov, int count, size_t skip, size_t size, struct iovec range[ENV_IOV_MAX])
{
    int n = 0;

    for (count = iov_after(iov, count, skip, range); n < count && size > 0; n++) {
        if (range[n].iov_len > size)
            range[n].iov_len = size;
        size -= range[n].iov_len;
    }
    return n;
}

/* A read or write in as many pieces as the drive's queue asks for, so that small requests can pass between them. */
WAITS static int move_in_pieces(struct file *file, enum io_kind kind, const struct iovec *iov, int count, uint64_t offset,
                                size_t *ret_size)
{
    size_t           size = iov_total(iov, count), done = 0, moved;
    struct io_piece  piece;
    struct iovec     range[ENV_IOV_MAX];
    struct io_ticket ticket;
    int              rc = io_queue_enter(file->queue, kind, size, &ticket);

    if (rc)
        return rc;
    do {
        piece = io_queue_next_piece(&ticket, size - done);
        moved = piece.bytes;
        int                 n = moved == size ? count : iov_range(iov, count, done, moved, range);
        const struct iovec *now = moved == size ? iov : range;

        if (file->env->dead)
            rc = -ECANCELED;
        else if (kind == IO_READ)
            rc = file->env->ops->read(file, now, n, offset + done, &moved);
        else if (piece.flush)
            rc = file->env->ops->write_sync(file, now, n, offset + done);
        else
            rc = file->env->ops->write(file, now, n, offset + done);
        done += moved;
    } while (rc == 0 && moved == piece.bytes && done < size);
    io_queue_leave(&ticket);
    if (ticket.boosted)
        (void)task_yield();   /* The caller's work on the data waits for the turn of its own class. */
    if (rc == 0 && ret_size)
        *ret_size = done;
    return rc;
}

int file_readv(struct file *file, const struct iovec *iov, int count, uint64_t offset, size_t *ret_size)
{
    int rc = check_iov(iov, count, offset);

    if (file->env->dead)
        return -ECANCELED;
    return rc ? rc : move_in_pieces(file, IO_READ, iov, count, offset, ret_size);
}

int file_read(struct file *file, void *data, size_t size, uint64_t offset, size_t *ret_size)
{
    struct iovec iov = { data, size };
    return file_readv(file, &iov, 1, offset, ret_size);
}

int file_writev(struct file *file, const struct iovec *iov, int count, uint64_t offset)
{
    int rc = check_iov(iov, count, offset);

    if (file->env->dead)
        return -ECANCELED;
    return rc ? rc : move_in_pieces(file, IO_WRITE, iov, count, offset, NULL);
}

int file_write(struct file *file, const void *data, size_t size, uint64_t offset)
{
    struct iovec iov = { (void *)(uintptr_t)data, size };
    return file_writev(file, &iov, 1, offset);
}

int file_write_sync(struct file *file, const struct iovec *iov, int count, uint64_t offset)
{
    int rc = check_iov(iov, count, offset);

    if (file->env->dead)
        return -ECANCELED;
    return rc ? rc : QUEUED_BYTES(file->queue, IO_COMMIT, iov_total(iov, count), file->env->ops->write_sync(file, iov, count, offset));
}

int file_sync(struct file *file)
{
    return file->env->dead ? -ECANCELED : QUEUED(file->queue, IO_COMMIT, file->env->ops->sync(file));
}

int file_allocate(struct file *file, uint64_t offset, uint64_t size, bool zero)
{
    if (file->env->dead)
        return -ECANCELED;
    if (size == 0 || offset > INT64_MAX || size > INT64_MAX - offset)
        return -EINVAL;
    return QUEUED(file->queue, IO_METADATA, file->env->ops->allocate(file, offset, size, zero));
}

int file_punch(struct file *file, uint64_t offset, uint64_t size)
{
    if (file->env->dead)
        return -ECANCELED;
    if (size == 0 || offset > INT64_MAX || size > INT64_MAX - offset)
        return -EINVAL;
    return QUEUED(file->queue, IO_METADATA, file->env->ops->punch(file, offset, size));
}

int file_truncate(struct file *file, uint64_t size)
{
    if (file->env->dead)
        return -ECANCELED;
    return size > INT64_MAX ? -EINVAL : QUEUED(file->queue, IO_METADATA, file->env->ops->truncate(file, size));
}

int file_size(struct file *file, uint64_t *ret_size)
{
    return file->env->dead ? -ECANCELED : QUEUED(file->queue, IO_METADATA, file->env->ops->size(file, ret_size));
}

/* Closing frees the caller's resource, so a dead env does it too. */
void file_close(struct file *file)
{
    if (!file)
        return;
    io_queue_unref(file->queue);
    file->env->ops->close(file);
}

int env_mkdir(struct env *env, const char *path)
{
    int rc = check_path(path);

    if (env->dead)
        return -ECANCELED;
    return rc ? rc : QUEUED(io_queue_find(env, path), IO_METADATA, env->ops->mkdir(env, path));
}

int env_rename(struct env *env, const char *from, const char *to)
{
    int rc = check_path(from);

    if (rc == 0)
        rc = check_path(to);
    if (env->dead)
        return -ECANCELED;
    return rc ? rc : QUEUED(io_queue_find(env, from), IO_METADATA, env->ops->rename(env, from, to));
}

int env_unlink(struct env *env, const char *path)
{
    int rc = check_path(path);

    if (env->dead)
        return -ECANCELED;
    return rc ? rc : QUEUED(io_queue_find(env, path), IO_METADATA, env->ops->unlink(env, path));
}

int env_list(struct env *env, const char *path, struct env_entry **ret_entries, uint32_t *ret_count)
{
    int rc = check_path(path);

    if (env->dead)
        return -ECANCELED;
    return rc ? rc : QUEUED(io_queue_find(env, path), IO_METADATA, env->ops->list(env, path, ret_entries, ret_count));
}

int env_sync_dir(struct env *env, const char *path)
{
    int rc = check_path(path);

    if (env->dead)
        return -ECANCELED;
    return rc ? rc : QUEUED(io_queue_find(env, path), IO_METADATA, env->ops->sync_dir(env, path));
}

int env_space(struct env *env, const char *path, uint64_t *ret_free, uint64_t *ret_total)
{
    int rc = check_path(path);

    if (env->dead)
        return -ECANCELED;
    return rc ? rc : QUEUED(io_queue_find(env, path), IO_METADATA, env->ops->space(env, path, ret_free, ret_total));
}

int env_spawn(struct env *env, const char *name, task_fn fn, void *arg)
{
    return env->dead ? -ECANCELED : task_spawn(env->sched, &env->group, name, fn, arg);
}

struct parallel {
    task_fn           fn;
    void             *arg;
    struct wait_group others;
};

WAITS static void parallel_task(void *arg)
{
    struct parallel *p = arg;

    p->fn(p->arg);
    wait_group_done(&p->others);
}

WAITS void env_parallel(struct env *env, const char *name, uint32_t width, task_fn fn, void *arg)
{
    struct parallel p = { .fn = fn, .arg = arg };

    for (uint32_t i = 1; i < width && env_spawn(env, name, parallel_task, &p) == 0; i++)
        wait_group_add(&p.others, 1);
    fn(arg);
    wait_group_wait_shielded(&p.others);
}
