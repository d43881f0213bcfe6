/* What volumes need to know of servers. The server service is in a higher module, and gives these functions. */
#ifndef PROXY_BLOCK_API_SERVERS_H
#define PROXY_BLOCK_API_SERVERS_H

#include "proxy/block/api/cinder.h"

struct cinder_growth {
    int64_t known_gib; /* The least size that a running guest knows; the volume's own if all were told. */
    bool failed;       /* A host has given up telling its guest. */
};

/* None of these waits. */
struct cinder_servers {
    /* Adds each availability zone as a key of the object. */
    void (*add_zones)(void *ctx, json_t *zones);
    /* How far guests have followed the extension to 'gib' that this request asked for. */
    struct cinder_growth (*growth)(void *ctx, const char *volume_id, int64_t gib, const char *request_id);
    /* The server has accepted a detach, which has neither ended nor failed. */
    bool (*is_detaching)(void *ctx, const char *server_id, const char *attachment_id);
};

/* Both are borrowed until a call with NULL. */
void cinder_set_servers(struct cinder *cinder, const struct cinder_servers *servers, void *ctx);
/* A server that has the volume has changed. */
void cinder_review_volume(struct cinder *cinder, const char *volume_id);

#endif
