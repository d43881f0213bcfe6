/* A loop device over a FUSE file whose requests go to the NBD connection; see device.h.
 *
 * One thread sends requests and one passes replies on, so many are in flight. Nothing is repeated here, because the
 * relay does that. When the connection ends, requests stay unanswered. */
#include <fcntl.h>
#include <linux/falloc.h>
#include <linux/fuse.h>
#include <linux/loop.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include "base/bytes.h"
#include "compute/share/host/device.h"
#include "compute/share/host/process.h"
#include "proxy/block/nbd/nbd.h"
#include "proxy/block/nbd/wire.h"

#define FILE_NAME "disk"
enum {
    PAGES_MAX = 256,
    PAYLOAD_MAX = PAGES_MAX * 4096,
    HEADS_BYTES = 4096,
    ZERO_BYTES_MAX = 1 << 30,
    THREAD_STACK_BYTES = 256 * 1024,
    LOOP_TRIES_MAX = 1000,
    FOREVER_S = 1 << 30
};

/* A request at the NBD server. Its cookie is its place. */
struct flight {
    _Atomic uint64_t unique; /* FUSE's number for it; 0: the place is free. */
    uint32_t opcode, size;
    _Atomic uint32_t parts; /* NBD requests that are still unanswered. */
    int error;
};

static struct {
    int fuse;
    struct nbd_link link;
    struct flight flights[NBD_REQUESTS_MAX];
    sem_t room;
} bridge;

static void answer(uint64_t unique, int error, const void *data, size_t size)
{
    struct fuse_out_header head = {.len = (uint32_t)(sizeof head + size), .error = -error, .unique = unique};
    const struct iovec parts[] = {{&head, sizeof head}, {(void *)data, size}};

    if (writev(bridge.fuse, parts, 2) < 0 && errno != ENOENT &&
        errno != ENODEV) /* ENOENT: its caller was killed. */
        share_fail("cannot answer FUSE: %s", error_text(errno));
}

/* --- Requests. --- */

static struct flight *take_flight(const struct fuse_in_header *in, uint32_t size, uint32_t parts)
{
    struct flight *flight = bridge.flights;

    while (sem_wait(&bridge.room) != 0)
        continue;
    while (flight->unique)
        flight++;
    flight->opcode = in->opcode;
    flight->size = size;
    flight->parts = parts;
    flight->error = 0;
    flight->unique = in->unique;
    return flight;
}

static bool send_request(const struct flight *flight, uint16_t command, uint64_t offset, uint32_t size,
                         const void *payload)
{
    uint8_t head[NBD_REQUEST_BYTES];

    put_u32be(head, NBD_REQUEST_MAGIC);
    put_u16be(head + 4, 0);
    put_u16be(head + 6, command);
    put_u64be(head + 8, (uint64_t)(flight - bridge.flights));
    put_u64be(head + 16, offset);
    put_u32be(head + 24, size);
    return link_write(bridge.link.socket, head, sizeof head, payload, payload ? size : 0);
}

/* The loop device discards and zeroes by fallocate(). Both leave a hole, which reads as zeros. */
static bool send_zeroes(const struct fuse_in_header *in, const struct fuse_fallocate_in *range)
{
    const struct flight *flight =
        take_flight(in, 0, (uint32_t)((range->length + ZERO_BYTES_MAX - 1) / ZERO_BYTES_MAX));

    for (uint64_t offset = range->offset, end = offset + range->length; offset < end;
         offset += ZERO_BYTES_MAX)
        if (!send_request(flight, NBD_CMD_WRITE_ZEROES, offset,
                          (uint32_t)(end - offset < ZERO_BYTES_MAX ? end - offset : ZERO_BYTES_MAX), NULL))
            return false;
    return true;
}

static void answer_init(const struct fuse_in_header *in, const struct fuse_init_in *offer)
{
    const struct fuse_init_out terms = {
        .major = FUSE_KERNEL_VERSION,
        .minor = FUSE_KERNEL_MINOR_VERSION,
        .flags = offer->flags & (FUSE_ASYNC_READ | FUSE_BIG_WRITES | FUSE_ASYNC_DIO | FUSE_MAX_PAGES),
        .max_background = NBD_REQUESTS_MAX,
        .congestion_threshold = NBD_REQUESTS_MAX,
        .max_write = PAYLOAD_MAX,
        .max_pages = PAGES_MAX};

    answer(in->unique, 0, &terms, sizeof terms);
}

static void answer_attributes(const struct fuse_in_header *in)
{
    const struct fuse_attr_out out = {.attr_valid = FOREVER_S,
                                      .attr = {.ino = FUSE_ROOT_ID,
                                               .size = bridge.link.size,
                                               .mode = S_IFREG | 0600,
                                               .nlink = 1,
                                               .blksize = DEVICE_BLOCK_BYTES}};

    answer(in->unique, 0, &out, sizeof out);
}

/* False: the connection has ended. */
static bool handle(const struct fuse_in_header *in)
{
    const struct fuse_read_in *read = (const void *)(in + 1);
    const struct fuse_write_in *write = (const void *)(in + 1);

    switch (in->opcode) {
    case FUSE_READ:
        return send_request(take_flight(in, read->size, 1), NBD_CMD_READ, read->offset, read->size, NULL);
    case FUSE_WRITE:
        return send_request(take_flight(in, write->size, 1), NBD_CMD_WRITE, write->offset, write->size,
                            write + 1);
    case FUSE_FALLOCATE:
        return send_zeroes(in, (const void *)(in + 1));
    case FUSE_INIT:
        answer_init(in, (const void *)(in + 1));
        return true;
    case FUSE_GETATTR:
        answer_attributes(in);
        return true;
    case FUSE_OPEN:
        answer(in->unique, 0, &(struct fuse_open_out){0}, sizeof(struct fuse_open_out));
        return true;
    case FUSE_STATFS: /* The loop device discards in units of this size, or not at all. */
        answer(in->unique, 0, &(struct fuse_statfs_out){.st.bsize = DEVICE_BLOCK_BYTES},
               sizeof(struct fuse_statfs_out));
        return true;
    case FUSE_FORGET:
    case FUSE_BATCH_FORGET:
    case FUSE_INTERRUPT:
        return true;
    default: /* Also FUSE_FSYNC: an answered write is durable. */
        answer(in->unique, ENOSYS, NULL, 0);
        return true;
    }
}

static void *pass_requests(void *buffer)
{
    for (;;) {
        ssize_t size = read(bridge.fuse, buffer, PAYLOAD_MAX + HEADS_BYTES);

        if (size < 0 && (errno == EINTR || errno == ENOENT))
            continue;
        if (size < 0 || !handle(buffer))
            return NULL;
    }
}

/* --- Replies. --- */

static void finish(struct flight *flight, const void *data)
{
    if (flight->error || flight->opcode == FUSE_FALLOCATE)
        answer(flight->unique, flight->error, NULL, 0);
    else if (flight->opcode == FUSE_READ)
        answer(flight->unique, 0, data, flight->size);
    else
        answer(flight->unique, 0, &(struct fuse_write_out){.size = flight->size},
               sizeof(struct fuse_write_out));
    flight->unique = 0;
    sem_post(&bridge.room);
}

static void *pass_replies(void *buffer)
{
    uint8_t head[NBD_SIMPLE_REPLY_BYTES];

    while (link_read(bridge.link.socket, head, sizeof head)) {
        uint64_t cookie = get_u64be(head + 8);

        if (get_u32be(head) != NBD_SIMPLE_REPLY_MAGIC || cookie >= NBD_REQUESTS_MAX ||
            !bridge.flights[cookie].unique)
            break;
        struct flight *flight = &bridge.flights[cookie];
        if (get_u32be(head + 4))
            flight->error = EIO;
        else if (flight->opcode == FUSE_READ && !link_read(bridge.link.socket, buffer, flight->size))
            break;
        if (--flight->parts == 0)
            finish(flight, buffer);
    }
    shutdown(bridge.link.socket, SHUT_RDWR); /* The supervisor sees that. */
    return NULL;
}

static void start_thread(void *(*run)(void *buffer))
{
    void *buffer = malloc(PAYLOAD_MAX + HEADS_BYTES);
    pthread_attr_t attributes;
    pthread_t thread;

    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, THREAD_STACK_BYTES);
    pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
    if (buffer == NULL || pthread_create(&thread, &attributes, run, buffer) != 0)
        share_fail("cannot start a thread");
    pthread_attr_destroy(&attributes);
}

void fuse_device_serve(int fuse, const struct nbd_link *link)
{
    bridge.fuse = fuse;
    bridge.link = *link;
    sem_init(&bridge.room, 0, NBD_REQUESTS_MAX);
    start_thread(pass_requests);
    start_thread(pass_replies);
}

/* --- The loop device. --- */

void fuse_device_attach(int fuse, int mounted, char ret_path[DEVICE_PATH_MAX])
{
    char options[128];

    snprintf(options, sizeof options, "fd=%d,rootmode=%o,user_id=0,group_id=0,max_read=%d", fuse, S_IFREG,
             PAYLOAD_MAX);
    close(share_must(open(FILE_NAME, O_CREAT | O_WRONLY | O_CLOEXEC, 0600), "cannot make a mount point"));
    share_must(mount("ringstack", FILE_NAME, "fuse", MS_NOSUID | MS_NODEV, options), "cannot mount FUSE");
    close(fuse);
    share_must(write(mounted, "", 1), "cannot tell the supervisor");
    int file = share_must(open(FILE_NAME, O_RDWR | O_DIRECT | O_CLOEXEC), "cannot open the disk");
    int control = share_must(open("/dev/loop-control", O_RDWR | O_CLOEXEC), "cannot open /dev/loop-control");
    const struct loop_config config = {.fd = (uint32_t)file,
                                       .block_size = DEVICE_BLOCK_BYTES,
                                       .info.lo_flags = LO_FLAGS_AUTOCLEAR | LO_FLAGS_DIRECT_IO};

    for (int tries = 1;; tries++) { /* Another process may take the free device first. */
        snprintf(ret_path, DEVICE_PATH_MAX, "/dev/loop%d",
                 share_must(ioctl(control, LOOP_CTL_GET_FREE), "no loop device"));
        int loop = share_must(open(ret_path, O_RDWR | O_CLOEXEC), "cannot open a loop device");
        if (ioctl(loop, LOOP_CONFIGURE, &config) == 0)
            break; /* It stays open, since its last close ends it. */
        if (errno != EBUSY || tries == LOOP_TRIES_MAX)
            share_must(-1, "cannot set up a loop device");
        close(loop);
    }
    close(control);
    close(file);
}
