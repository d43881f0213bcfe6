/* platter BACKING CONTROL MOUNTPOINT: serves one file by FUSE as slowly as a hard disk would, and counts seeks.
 *
 * The disk does one request at a time. A request seeks unless it begins near the end of the one before. A flush costs
 * a seek, unless a write has sought since the last flush. CONTROL holds a struct control. */
#define FUSE_USE_VERSION 31
#include <errno.h>
#include <fcntl.h>
#include <fuse3/fuse.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

enum { MB_PER_S = 180, NEAR_BYTES = 256 * 1024, SLEEP_MIN_US = 1000, CREDIT_MAX_US = 16000 };

struct counts {
    int64_t requests, seeks, bytes;
};

static volatile struct control {
    int64_t seek_us; /* 0: no delays at all. */
    struct counts reads, writes;
} * control;
static int backing;
static bool flush_seeks, write_has_sought;
static int64_t head, owed_us; /* Negative after a sleep that was too long. */

static int64_t now_us(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

static void spend_time(bool seeks, int64_t bytes)
{
    if (control->seek_us == 0)
        return;
    owed_us += seeks * control->seek_us + bytes / MB_PER_S;
    if (owed_us < SLEEP_MIN_US)
        return;
    int64_t began = now_us();
    nanosleep(&(struct timespec){owed_us / 1000000, owed_us % 1000000 * 1000}, NULL);
    owed_us -= now_us() - began;
    if (owed_us < -CREDIT_MAX_US)
        owed_us = -CREDIT_MAX_US;
}

static bool move_head(volatile struct counts *counts, off_t offset, int64_t bytes)
{
    bool seeks = llabs(offset - head) > NEAR_BYTES;

    head = offset + bytes;
    counts->requests++;
    counts->seeks += seeks;
    counts->bytes += bytes;
    spend_time(seeks, bytes);
    return seeks;
}

static int result_of(ssize_t count)
{
    return count < 0 ? -errno : (int)count;
}

static int serve_getattr(const char *path, struct stat *ret_stat, struct fuse_file_info *file)
{
    (void)path, (void)file;
    return result_of(fstat(backing, ret_stat));
}

static int serve_open(const char *path, struct fuse_file_info *file)
{
    (void)path;
    file->direct_io = 1;
    return 0;
}

static int serve_read(const char *path, char *data, size_t size, off_t offset, struct fuse_file_info *file)
{
    (void)path, (void)file;
    move_head(&control->reads, offset, (int64_t)size);
    return result_of(pread(backing, data, size, offset));
}

static int serve_write(const char *path, const char *data, size_t size, off_t offset,
                       struct fuse_file_info *file)
{
    (void)path, (void)file;
    write_has_sought |= move_head(&control->writes, offset, (int64_t)size);
    flush_seeks = !write_has_sought;
    return result_of(pwrite(backing, data, size, offset));
}

static int serve_fsync(const char *path, int data_only, struct fuse_file_info *file)
{
    (void)path, (void)data_only, (void)file;
    control->writes.seeks += flush_seeks;
    spend_time(flush_seeks, 0);
    flush_seeks = write_has_sought = false;
    return 0;
}

int main(int argc, char **argv)
{
    static const struct fuse_operations operations = {.getattr = serve_getattr,
                                                      .open = serve_open,
                                                      .read = serve_read,
                                                      .write = serve_write,
                                                      .fsync = serve_fsync};

    if (argc != 4)
        return 2;
    char *words[] = {argv[0], "-f", "-s", argv[3]};
    backing = open(argv[1], O_RDWR);
    control = mmap(NULL, sizeof *control, PROT_READ | PROT_WRITE, MAP_SHARED, open(argv[2], O_RDWR), 0);
    prctl(PR_SET_IO_FLUSHER, 1, 0, 0, 0); /* Or reclaiming memory could wait for this process. */
    return backing < 0 || control == MAP_FAILED || fuse_main(4, words, &operations, NULL);
}
