/* proxy/block/api/images.h - what the volume service asks of the image service, which is in a room above it.
 *
 * Volumes and images are disks, so that either is made from the other without copying. */
#ifndef PROXY_BLOCK_API_IMAGES_H
#define PROXY_BLOCK_API_IMAGES_H

#include "proxy/block/disk/disk.h"
#include "proxy/rest/rest.h"

#define IMAGE_KEY_PROPERTY "cinder_encryption_key_id"   /* Marks an image that was uploaded from an encrypted volume. */
#define IMAGE_SECRET_PROPERTY "os_glance_encrypted"     /* Marks one of any encrypted disk. No client can remove it. */

struct cinder_image {                    /* All in the call's arena. */
    const char       *id, *name, *status, *disk_format, *container_format, *checksum;
    int64_t           size, virtual_size, min_disk, min_ram;   /* Bytes; 0: not known. GiB; MiB. */
    struct rest_pairs properties;
};

struct cinder_upload {                   /* An image to be. */
    const char       *id, *project, *name, *container_format, *visibility;
    bool              guarded;
    bool              qcow2;             /* Otherwise raw. */
    const char       *policy;            /* Of the volume's disk. */
    int64_t           min_disk, min_ram; /* GiB, MiB. */
    struct rest_pairs properties;
};

struct cinder_images {
    void *ctx;
    /* By id or, if only one has it, by name; if the caller may see it. */
    bool (*find)(void *ctx, struct rest_call *call, const char *name, struct cinder_image *ret);
    /* The disk in an image, to be cloned from its snapshot of the same id; one of that policy, if there is one. Waits a little for one that is
     * still being made, then -EAGAIN. -ENOENT: the image is gone. -EINVAL: there is no disk in it. */
    WAITS int (*disk)(void *ctx, const char *id, const char *policy, struct disk_id *ret_disk, struct error *err);
    /* May the project have one more? For requests, before they begin what create() is a part of. */
    bool (*room)(void *ctx, const char *project);
    /* The image, as one that is being saved. 0 when it is there already. */
    WAITS int (*create)(void *ctx, const struct cinder_upload *upload);
    /* Its bytes are what the volume's disk has now. May be repeated; 0 also when the image was deleted meanwhile. */
    WAITS int (*fill)(void *ctx, const char *id, const struct disk_id *volume, int64_t deadline, struct error *err);
    /* They never will be. */
    WAITS void (*kill)(void *ctx, const char *id);
    /* Deleted as by its owner. 0 when it is gone. -E_LIMIT: it is protected. */
    WAITS int (*drop)(void *ctx, const char *id, struct error *err);
    /* Of the owner's images with these values ("instance_uuid", "backup_type") only the newest 'keep' stay. */
    WAITS int (*rotate)(void *ctx, const char *server_id, const char *backup_type, int64_t keep, struct error *err);
};

#endif
