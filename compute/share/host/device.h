/* A block device for a share's NBD connection: the kernel's NBD client, or else a loop device over FUSE. */
#ifndef COMPUTE_SHARE_HOST_DEVICE_H
#define COMPUTE_SHARE_HOST_DEVICE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { DEVICE_PATH_MAX = 32, DEVICE_BLOCK_BYTES = 4096 };

struct nbd_link {
    int socket;
    uint64_t size;
    uint16_t flags;
};
/* These two block, and are false at the connection's end. */
bool link_read(int socket, void *data, size_t size);
bool link_write(int socket, const void *head, size_t head_size, const void *data, size_t size);

/* kernel_device.c. False: this kernel has no NBD client. Requests wait when the connection is lost, until the device
 * is dropped. The device also ends with this process and its last mount. */
bool kernel_device_open(const struct nbd_link *link, const char *id, char ret_path[DEVICE_PATH_MAX],
                        uint32_t *ret_index);
void kernel_device_drop(uint32_t index);
/* The device of a killed supervisor keeps its connection while the old mount writes back, under the next mount. */
void kernel_device_drop_old(const char *id);

/* fuse_device.c. The first is for the process that uses the device, in a mount namespace of its own. It writes a byte
 * to 'mounted' and closes 'fuse'. The second is for another process, and answers in threads once that byte has come. */
void fuse_device_attach(int fuse, int mounted, char ret_path[DEVICE_PATH_MAX]);
void fuse_device_serve(int fuse, const struct nbd_link *link);

#endif
