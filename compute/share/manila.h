/* The share service: OpenStack's Manila v2 API over the records of the volume service. README.md has the parts. */
#ifndef COMPUTE_SHARE_MANILA_H
#define COMPUTE_SHARE_MANILA_H

#include "compute/server/nova.h"

struct manila;
extern const struct rest_api manila_api;

/* Borrows the server service, and through it the volume and network services, until it is stopped. */
int manila_start(struct nova *nova, struct manila **ret_manila, struct error *err);
WAITS struct manila *manila_stop(
    struct manila *manila); /* After the last request. Accepts NULL; returns NULL. */
WAITS void manila_handle(struct manila *manila, struct http_request *rq);
struct rest *manila_rest(struct manila *manila);

/* Is the share on this node's host, by this placement, as the control store has it now? -EACCES: it is not. */
WAITS int manila_check_host(struct manila *manila, const char *id, uint32_t node, struct slice placement,
                            struct error *err);
/* The shares that should be served and are not: objects with "id", "name", "project", "host" and "why". */
json_t *manila_troubles(struct manila *manila);
/* The shares on a host, and why they stay there while it is drained; "" if they can leave. */
uint32_t manila_count_on(struct manila *manila, const char *host, const char **ret_obstacle);

#endif
