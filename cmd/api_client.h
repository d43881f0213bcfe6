/* For commands that call an OpenStack API as the user of the OS_* variables. Everything blocks. */
#ifndef CMD_API_CLIENT_H
#define CMD_API_CLIENT_H

#include <jansson.h>
#include <stdint.h>

#include "base/error.h"

struct api_client;

/* Logs in, and finds the service of this type in the catalog. 'version' is its root, as "/v2.0". NULL: it failed. */
struct api_client *api_client_open(const char *type, const char *version, struct error *err);
struct api_client *api_client_free(struct api_client *client); /* Accepts NULL; returns NULL. */

/* Turns to another service of the catalog, with the same token. */
int api_client_select(struct api_client *client, const char *type, const char *version, struct error *err);
/* Drops the last segment of the service's root: that of Swift is the user's own account. */
void api_client_ascend(struct api_client *client);

/* A body of bytes, which may take any time. */
struct api_upload {
    size_t (*read)(void *ctx, char *out,
                   size_t size); /* Returns how many it gave; SIZE_MAX aborts the request. */
    void *ctx;
    int64_t size;            /* -1: not known. */
    const char *type_header; /* "Content-Type: ..." */
};

struct api_request {
    const char *method, *path;
    const char *id,
        *suffix; /* The path goes on with "/ID", escaped, and then the suffix. Both may be NULL. */
    const char *const *query; /* Names and values, ended by a NULL name. NULL values are left out. */
    const json_t *body;
    const struct api_upload *upload;
    const char *header; /* One more, as "Name: value"; may be NULL. */
};
/* The answer is the caller's. NULL: it failed. */
json_t *api_client_call(struct api_client *client, const struct api_request *call, struct error *err);
/* Writes the body to 'fd', however long that takes. A body that is cut off is a failure. */
int api_client_download(struct api_client *client, const struct api_request *call, int fd, struct error *err);

#endif
