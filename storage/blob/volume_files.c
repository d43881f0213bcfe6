/* storage/blob/volume_files.c - see storage/blob/volume_files.h. */
#include "storage/blob/volume_files.h"

#include <assert.h>
#include <string.h>

#include "base/counter.h"

COUNTER(volume_opens, "Data files opened again, or for the first time after a start.");

enum { BYTES_PER_OPEN_FILE = 2 * 1024 * 1024 };

/* Only tests have files of less than 1 GiB, and they should reach the limit too. */
void volume_files_init(struct volume_files *files, const uint8_t device[16], uint64_t volume_bytes)
{
    uint64_t count = volume_bytes / BYTES_PER_OPEN_FILE;

    if (count < VOLUME_FILES_OPEN_MIN)
        count = VOLUME_FILES_OPEN_MIN;
    if (count > VOLUME_FILES_OPEN_MAX)
        count = VOLUME_FILES_OPEN_MAX;
    *files = (struct volume_files){.device = device, .open_max = (uint32_t)count};
}

/* --- The list of open files. --- */

static void append(struct volume_files *files, struct volume *v)
{
    assert(v->file);
    v->older = files->last;
    v->newer = NULL;
    *(files->last ? &files->last->newer : &files->first) = v;
    files->last = v;
    files->open_count++;
}

static void take_out(struct volume_files *files, struct volume *v)
{
    assert(v->file && files->open_count > 0);
    *(v->older ? &v->older->newer : &files->first) = v->newer;
    *(v->newer ? &v->newer->older : &files->last) = v->older;
    files->open_count--;
}

/* Leaves room for one more. */
static void close_idle(struct volume_files *files)
{
    struct volume *next;

    for (struct volume *v = files->first; v && files->open_count >= files->open_max; v = next) {
        next = v->newer;
        if (v->refs > 1 || v->header.number == files->newest)
            continue;
        assert(!v->syncing && !v->commit_first);
        take_out(files, v);
        file_close(v->file);
        v->file = NULL;
    }
}

void volume_files_add(struct volume_files *files, struct volume *v)
{
    assert(!v->files);
    if (v->file) {
        close_idle(files);
        append(files, v);
    }
    v->files = files;
    if (v->header.number > files->newest)
        files->newest = v->header.number;
}

void volume_files_remove(struct volume *v)
{
    if (v->file)
        take_out(v->files, v);
    v->files = NULL;
}

/* --- Opening. --- */

WAITS static int read_header(const struct volume *v, struct file *file, struct volume_header *ret_header)
{
    struct buf *block = buf_new(VOLUME_ALIGN);
    size_t got = 0;
    int rc = block ? file_read(file, block->data, VOLUME_ALIGN, 0, &got) : -ENOMEM;

    if (rc == 0)
        rc = volume_header_decode(slice_of(block->data, got), ret_header);
    buf_unref(block);
    if (rc)
        return rc;
    if (ret_header->number != v->header.number)
        return -E_CORRUPT;
    if (v->files && memcmp(ret_header->device, v->files->device, sizeof ret_header->device) != 0)
        return -E_CONFLICT;
    return 0;
}

WAITS static int open_file(struct volume *v, struct file **ret_file)
{
    struct volume_header header;
    int rc = env_open(v->env, v->path, FILE_DIRECT | FILE_HOLES, ret_file);

    if (rc == -EMFILE || rc == -ENFILE)
        return -E_OVERLOAD;
    if (rc == -ENOENT && v->files) /* To a reader that would mean a deleted chunk. */
        return -EIO;
    if (rc || v->header.bytes)
        return rc;
    rc = read_header(v, *ret_file, &header);
    if (rc == 0)
        v->header = header;
    return rc;
}

WAITS int volume_load(struct volume *v)
{
    struct file *file = NULL;

    if (v->file && v->files) {
        take_out(v->files, v);
        append(v->files, v);
    }
    if (v->file)
        return 0;
    int rc = open_file(v, &file);
    if (rc || v->file) { /* Another task may have opened it meanwhile, and then unlinked it. */
        file_close(file);
        return v->file ? 0 : rc;
    }
    counter_inc(volume_opens);
    v->file = file;
    if (v->files) {
        close_idle(v->files);
        append(v->files, v);
    }
    return 0;
}

WAITS int volume_identify(struct volume *v)
{
    struct file *file = NULL;
    int rc = open_file(v, &file);

    file_close(file);
    return v->file ? 0 : rc; /* Another task may have opened it meanwhile, and then unlinked it. */
}

WAITS int volume_check_header(struct volume *v)
{
    struct volume_header header;
    int rc = volume_load(v);

    if (rc == 0)
        rc = read_header(v, v->file, &header);
    return rc == 0 && header.seed != v->header.seed ? -E_CORRUPT : rc;
}
