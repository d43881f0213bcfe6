/* proxy/web/web.c - see web.h. */
#include "proxy/web/web.h"

#include <string.h>
#include <strings.h>

/* Pages load their own files and speak with this port, nothing else; nobody may frame them. Pictures of consoles are data. */
#define PAGE_LINES                                                                                                            \
    "Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data: blob:; "          \
    "media-src blob:; "                                                                                                       \
    "font-src 'self'; connect-src 'self'; form-action 'self'; frame-src 'self'; frame-ancestors 'none'; base-uri 'none'\r\n"  \
    "X-Frame-Options: DENY\r\nX-Content-Type-Options: nosniff\r\nReferrer-Policy: no-referrer\r\n"                            \
    "Cross-Origin-Opener-Policy: same-origin\r\nCross-Origin-Resource-Policy: same-origin\r\n"
#define SERVICE_LINES                                                                                                         \
    "Content-Security-Policy: sandbox; default-src 'none'\r\nX-Content-Type-Options: nosniff\r\nReferrer-Policy: no-referrer\r\n" \
    "Cross-Origin-Resource-Policy: same-origin\r\n"

WAITS static void answer(struct http_request *rq, int status, const char *text)
{
    http_reply_begin(rq, status);
    if (status == 405)
        http_reply_header(rq, "Allow", SLICE("GET, HEAD"));
    http_reply_body(rq, "text/plain; charset=utf-8", slice_str(text));
}

/* --- Files. --- */

static const struct web_file *find_file(const struct web *web, struct slice path)
{
    if (slice_equal(path, SLICE("/")))
        path = SLICE("/index.html");
    if (slice_equal(path, SLICE("/manual/")))
        path = SLICE("/manual/index.html");
    for (uint32_t i = 0; i < web->file_count; i++)
        if (slice_equal(path, slice_str(web->files[i].path)))
            return &web->files[i];
    return NULL;
}

bool web_has_manual(const struct web *web)
{
    return find_file(web, SLICE("/manual/")) != NULL;
}

bool web_has_path(const struct web *web, struct slice path)
{
    static const char *const folders[] = { "/api/", "/download/", "/assets/", "/manual/" };

    for (size_t i = 0; i < sizeof folders / sizeof *folders; i++)
        if (slice_starts(path, slice_str(folders[i])))
            return true;
    return slice_equal(path, SLICE("/")) || find_file(web, path);
}

bool web_lists(struct slice header, struct slice word)
{
    while (header.size > 0) {
        struct slice item = slice_cut(&header, ',');

        while (item.size > 0 && item.data[0] == ' ')
            item = slice_from(item, 1);
        const uint8_t *end = memchr(item.data, ';', item.size);
        struct slice   name = slice_of(item.data, end ? (size_t)(end - item.data) : item.size);
        bool           refused = end && memmem(end, item.size - name.size, "q=0", 3) && !memmem(end, item.size - name.size, "q=0.", 4);
        while (name.size > 0 && name.data[name.size - 1] == ' ')
            name.size--;
        if (slice_equal(name, word))
            return !refused;
    }
    return false;
}

WAITS static void answer_file(const struct web *web, struct http_request *rq)
{
    const struct web_file *file = find_file(web, rq->path);

    rq->service = "dashboard";
    rq->reply_lines = PAGE_LINES;
    if (!slice_equal(rq->method, SLICE("GET")) && !rq->head) {
        answer(rq, 405, "only GET and HEAD\n");
        return;
    }
    if (web->file_count && slice_starts(rq->path, SLICE("/manual/")) && !web_has_manual(web)) {
        answer(rq, 404, "This program was built without the manual. Install MkDocs (tools/install-deps dashboard), run make, and start it again.\n");
        return;
    }
    if (!file) {
        answer(rq, 404, web->file_count ? "there is no such page\n"
                                        : "This program was built without the dashboard. Install npm (tools/install-deps dashboard), run make, and start it again.\n");
        return;
    }
    bool packed = file->packed && web_lists(http_header(rq, "Accept-Encoding"), SLICE("gzip"));
    bool same = web_lists(http_header(rq, "If-None-Match"), slice_str(file->etag));

    http_reply_begin(rq, same ? 304 : 200);
    http_reply_header(rq, "ETag", slice_str(file->etag));
    http_reply_header(rq, "Vary", SLICE("Accept-Encoding"));
    http_reply_header(rq, "Cache-Control", file->forever ? SLICE("public, max-age=31536000, immutable") : SLICE("no-cache"));
    if (same) {
        http_reply_empty(rq);
        return;
    }
    if (packed)
        http_reply_header(rq, "Content-Encoding", SLICE("gzip"));
    http_reply_body(rq, file->type, packed ? slice_of(file->packed, (size_t)(file->packed_end - file->packed))
                                           : slice_of(file->data, (size_t)(file->data_end - file->data)));
}

void web_handle_console(void *ctx, struct http_request *rq)
{
    if (slice_equal(rq->path, SLICE("/")))
        rq->path = SLICE("/vnc_auto.html");
    answer_file(ctx, rq);
}

/* --- Services. --- */

/* Takes "/api/NAME" off the request; "/api" is 'prefix'. The names have nothing to decode, so that all forms of the path lose the same. */
static const struct web_service *take_service(const struct web *web, struct http_request *rq, struct slice prefix)
{
    struct slice rest = slice_from(rq->raw_path, prefix.size);

    for (uint32_t i = 0; i < web->service_count; i++) {
        const struct web_service *service = &web->services[i];
        size_t                    size = strlen(service->name);
        if (!slice_starts(rest, slice_str(service->name)) || rest.size == size || rest.data[size] != '/')
            continue;
        rq->target = slice_from(rq->target, prefix.size + size);
        rq->raw_path = slice_from(rq->raw_path, prefix.size + size);
        rq->path = slice_from(rq->path, prefix.size + size);
        rq->mounted = true;
        return service;
    }
    return NULL;
}

/* Browsers say what they want an answer for. Scripts of ours ask for data; whatever else is wanted would be a tenant's bytes at work. */
static bool wants_data(const struct http_request *rq)
{
    struct slice use = http_header(rq, "Sec-Fetch-Dest");

    return !use.data || slice_equal(use, SLICE("empty")) || slice_equal(use, SLICE("websocket"));
}

WAITS static void serve(const struct web *web, const struct web_service *service, struct http_request *rq)
{
    if (service->admin && !web->admin(web->ctx, rq))
        answer(rq, 403, "only administrators may see this\n");
    else if (!*service->server)
        answer(rq, 503, "this service does not run here\n");
    else
        http_server_serve(*service->server, rq);
}

/* A form with the token becomes a GET that has it in its header. */
WAITS static void download(const struct web *web, struct http_request *rq)
{
    const struct web_service *service = take_service(web, rq, SLICE("/download/"));
    struct slice              body;
    struct http_query        *fields = NULL;
    uint32_t                  count = 0;

    rq->reply_lines = SERVICE_LINES "Content-Disposition: attachment\r\n";
    if (!service || !slice_equal(rq->method, SLICE("POST"))) {
        answer(rq, service ? 400 : 404, "a download is a POST to /download/SERVICE/PATH\n");
        return;
    }
    int rc = http_body_all(rq, WEB_FORM_MAX, &body);
    if (rc == 0)
        rc = http_form_parse(&rq->arena, body, 1, &fields, &count);
    if (rc || count != 1 || !slice_equal(fields[0].name, SLICE("token"))) {
        answer(rq, rc == -E_LIMIT ? 413 : 400, "the form has one field, 'token'\n");
        return;
    }
    for (uint32_t i = 0; i < rq->header_count; i++) {
        struct http_header *header = &rq->headers[i];
        if (header->name.size != 12 || strncasecmp((const char *)header->name.data, "Content-Type", 12) != 0)
            continue;
        *header = (struct http_header) { SLICE("X-Auth-Token"), fields[0].value };   /* The form's type is not needed any more. */
        rq->method = SLICE("GET");
        serve(web, service, rq);
        return;
    }
    answer(rq, 400, "the form has no type\n");
}

void web_handle(void *ctx, struct http_request *rq)
{
    const struct web *web = ctx;

    if (slice_starts(rq->raw_path, SLICE("/download/"))) {
        download(web, rq);
        return;
    }
    if (!slice_starts(rq->raw_path, SLICE("/api/"))) {
        answer_file(web, rq);
        return;
    }
    const struct web_service *service = take_service(web, rq, SLICE("/api/"));
    rq->reply_lines = SERVICE_LINES;
    if (!service)
        answer(rq, 404, "there is no such service\n");
    else if (!wants_data(rq))
        answer(rq, 403, "what services answer is no page, script or picture\n");
    else
        serve(web, service, rq);
}
