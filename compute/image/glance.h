/* compute/image/glance.h - the image service: OpenStack's image API (Glance v2) over virtual disks.
 *
 * An image's bytes are a disk of their own that is written once, and then only read through a snapshot: so a volume from a raw image is
 * a clone, whatever its size. README.md says what belongs where. */
#ifndef COMPUTE_IMAGE_GLANCE_H
#define COMPUTE_IMAGE_GLANCE_H

#include "identity/identity.h"
#include "proxy/block/api/images.h"

struct glance;
struct glance_options {
    struct env          *env;
    struct control      *control;
    struct identity     *identity;
    struct disk_service *disks;
    const struct policy *policies;         /* Stores, by their names; borrowed. */
    uint32_t             policy_count;
    const char          *socket;           /* Path of a unix socket for qemu-img, which reads other formats; NULL: none. Copied. */
    const char          *sources;          /* "HOST:PORT ..." that web-download may ask besides the Internet; NULL: none. Borrowed. */
};
WAITS int  glance_start(const struct glance_options *options, struct glance **ret_glance, struct error *err);
/* After the last request. Accepts NULL; returns NULL. */
WAITS struct glance *glance_stop(struct glance *glance);
void glance_set_policy_count(struct glance *glance, uint32_t count);   /* Policies were appended. */
/* For the volume service, until glance_stop(). */
const struct cinder_images *glance_images(struct glance *glance);
/* For who passes a client's request on to it: rest_ask(). */
struct rest *glance_rest(struct glance *glance);
void glance_usage(const struct glance *glance, const char *project, int64_t *ret_images, int64_t *ret_mib);
WAITS void glance_handle(void *glance, struct http_request *rq);   /* An http_handler. */

/* Its tables, for who lists what services do. */
extern const struct rest_api glance_api;

#endif
