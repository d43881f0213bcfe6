/* proxy/web/web.h - the dashboard's port: its pages, and a way to the services of this process.
 *
 * A page may only ask the server that it came from. So /api/NAME/REST is answered by the service NAME as if REST had been asked
 * at its own port: its handler runs in place, and bodies stream as they do there. POST /download/NAME/REST is a GET of REST whose
 * token comes in a form: so a browser writes what it gets into a file, whatever its size, and no token is ever in a URL.
 *
 * What tenants store is served from the same origin as the pages. It must not become a page that runs there: every answer
 * of a service is in a sandbox, and what a browser wants as a script, a style or a frame is refused. */
#ifndef PROXY_WEB_WEB_H
#define PROXY_WEB_WEB_H

#include "base/http/http.h"

enum { WEB_SERVICES_MAX = 16, WEB_FORM_MAX = 8 * 1024 };

/* The files that dashboard/build made; web_file_count is 0 when it could not. */
struct web_file {
    const char *path, *type, *etag;            /* "/assets/main-X7Q.js"; the ETag in its quotes. */
    const uint8_t *data, *data_end;
    const uint8_t *packed, *packed_end;        /* By gzip; both NULL when that saves nothing. */
    bool        forever;                       /* The name changes with the bytes. */
};

struct web_service {
    const char          *name;                 /* "image": beneath /api/. */
    struct http_server **server;               /* NULL in it: not here (now). */
    bool                 admin;                /* Only for those whom web.admin() lets in. */
};

struct web {
    const struct web_file *files;
    uint32_t               file_count;
    struct web_service     services[WEB_SERVICES_MAX];
    uint32_t               service_count;
    bool                 (*admin)(void *ctx, struct http_request *rq);
    void                  *ctx;
};

bool web_has_manual(const struct web *web);

/* Both are http_handlers; 'ctx' is a struct web. The second has only pages, for the port of consoles: first that of a server's screen. */
WAITS void web_handle(void *ctx, struct http_request *rq);
WAITS void web_handle_console(void *ctx, struct http_request *rq);

/* Is this one of the dashboard's files, also of another release, or a way to a service? */
bool web_has_path(const struct web *web, struct slice path);

/* Is 'word' in a header's list such as "br, gzip;q=0.5"? Where it is first decides; a weight of zero is a no. */
bool web_lists(struct slice header, struct slice word);

#endif
