/* The point's disks for QEMU: the least of NBD that it takes to read them. The blocks come from the proxy. */
#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/bytes.h"
#include "compute/backup/files/file_reader_process.h"
#include "proxy/block/nbd/wire.h"

enum { SECTOR = 512, OPTION_MAX = 4096 };

struct exported_disk {
    uint32_t disk;
    uint64_t size;
    int listener;
    uint8_t piece[FILE_PIECE_BYTES];
};

/* Reads whole sectors into e->piece. The proxy answers with the bytes, or ends the session. */
static bool fetch_piece(struct exported_disk *e, uint64_t offset, uint32_t size)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    const struct block_request request = {e->disk, size, offset};
    struct file_reply reply;

    pthread_mutex_lock(&lock);
    bool ok = stream_send(FILE_READER_BLOCKS_FD, &request, sizeof request) &&
              stream_receive(FILE_READER_BLOCKS_FD, &reply, sizeof reply) && reply.size == size &&
              stream_receive(FILE_READER_BLOCKS_FD, e->piece, size);
    pthread_mutex_unlock(&lock);
    return ok;
}

/* A client whose newer options are refused falls back to NBD_OPT_EXPORT_NAME. */
static bool shake_hands(struct exported_disk *e, int fd)
{
    uint8_t out[NBD_OLD_ZEROES_BYTES + 10] = {0}, head[NBD_OPTION_HEAD_BYTES];

    put_u64be(out, NBD_MAGIC);
    put_u64be(out + 8, NBD_OPTION_MAGIC);
    put_u16be(out + 16, NBD_FIXED_NEWSTYLE);
    if (!stream_send(fd, out, NBD_GREETING_BYTES) || !stream_receive(fd, head, NBD_CLIENT_FLAGS_BYTES))
        return false;
    for (;;) {
        if (!stream_receive(fd, head, sizeof head) || get_u64be(head) != NBD_OPTION_MAGIC ||
            get_u32be(head + 12) > OPTION_MAX || !stream_receive(fd, e->piece, get_u32be(head + 12)))
            return false;
        memset(out, 0, sizeof out);
        if (get_u32be(head + 8) == NBD_OPT_EXPORT_NAME)
            break;
        put_u64be(out, NBD_OPTION_REPLY_MAGIC);
        put_u32be(out + 8, get_u32be(head + 8));
        put_u32be(out + 12, NBD_REP_ERR_UNSUP);
        if (!stream_send(fd, out, NBD_OPTION_REPLY_BYTES))
            return false;
    }
    put_u64be(out, e->size);
    put_u16be(out + 8, NBD_HAS_FLAGS | NBD_READ_ONLY);
    return stream_send(fd, out, sizeof out);
}

static bool send_range(struct exported_disk *e, int fd, uint64_t offset, uint64_t end)
{
    while (offset < end) {
        uint64_t first = offset / SECTOR * SECTOR, last = (end + SECTOR - 1) / SECTOR * SECTOR;
        uint32_t size = last - first < FILE_PIECE_BYTES ? (uint32_t)(last - first) : FILE_PIECE_BYTES;
        uint64_t next = first + size < end ? first + size : end;

        if (!fetch_piece(e, first, size) || !stream_send(fd, e->piece + (offset - first), next - offset))
            return false;
        offset = next;
    }
    return true;
}

/* Anything but a read within the disk ends the connection. */
static bool answer_command(struct exported_disk *e, int fd)
{
    uint8_t request[NBD_REQUEST_BYTES], reply[NBD_SIMPLE_REPLY_BYTES] = {0};

    if (!stream_receive(fd, request, sizeof request) || get_u32be(request) != NBD_REQUEST_MAGIC ||
        get_u16be(request + 6) != NBD_CMD_READ)
        return false;
    uint64_t offset = get_u64be(request + 16), size = get_u32be(request + 24);
    if (offset > e->size || size > e->size - offset)
        return false;
    put_u32be(reply, NBD_SIMPLE_REPLY_MAGIC);
    memcpy(reply + 8, request + 8, sizeof(uint64_t));
    return stream_send(fd, reply, sizeof reply) && send_range(e, fd, offset, offset + size);
}

/* qemu-img connects first, and then QEMU. The thread ends with the process. */
static void *serve_clients(void *arg)
{
    struct exported_disk *e = arg;

    for (int fd; (fd = (int)TEMP_FAILURE_RETRY(accept4(e->listener, NULL, NULL, SOCK_CLOEXEC))) >= 0;
         close(fd))
        for (bool open = shake_hands(e, fd); open;)
            open = answer_command(e, fd);
    return NULL;
}

bool file_reader_export(uint32_t disk, uint64_t size, const char *path)
{
    struct exported_disk *e = malloc(sizeof *e);
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    pthread_t thread;

    if (e == NULL)
        return false;
    e->disk = disk;
    e->size = size;
    e->listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    snprintf(address.sun_path, sizeof address.sun_path, "%s", path);
    if (e->listener >= 0 && bind(e->listener, (struct sockaddr *)&address, sizeof address) == 0 &&
        listen(e->listener, 1) == 0 && pthread_create(&thread, NULL, serve_clients, e) == 0)
        return true;
    free(e);
    return false;
}
