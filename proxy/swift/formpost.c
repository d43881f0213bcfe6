/* The signature covers "PATH\nREDIRECT\nMAX_FILE_SIZE\nMAX_FILE_COUNT\nEXPIRES". It is checked for every file,
 * because fields may be repeated between files. */
#include "proxy/swift/formpost.h"

#include <ctype.h>
#include <strings.h>

#include "proxy/aws/postform.h"
#include "proxy/swift/numbers.h"
#include "proxy/swift/put.h"
#include "proxy/swift/tempurl.h"

enum { FILE_ARENA_MAX = 16 * 1024 * 1024, REPLY_BYTES_MAX = 128 * 1024 };

struct form {
    struct call *c;
    struct s3_form reader;
    uint64_t files;
    int status;          /* Of the last file. */
    const char *message; /* Why it failed. */
};

bool formpost_asked(const struct http_request *rq)
{
    struct slice type = http_header(rq, "Content-Type"), form = SLICE("multipart/form-data");

    /* Without a body this is a POST that sets an object's content type. */
    return slice_equal(rq->method, SLICE("POST")) && http_body_left(rq) != 0 && type.size >= form.size &&
           strncasecmp((const char *)type.data, (const char *)form.data, form.size) == 0;
}

/* The last field of that name so far. */
static struct slice field(const struct form *form, const char *name)
{
    for (uint32_t i = form->reader.field_count; i-- > 0;) {
        const struct http_header *item = &form->reader.fields[i];
        if (item->name.size == strlen(name) &&
            strncasecmp((const char *)item->name.data, name, item->name.size) == 0)
            return item->value;
    }
    return SLICE_NONE;
}

static struct slice field_or_zero(const struct form *form, const char *name)
{
    struct slice value = field(form, name);

    return value.size ? value : SLICE("0");
}

static int refuse(struct form *form, int status, const char *why)
{
    form->c->why = arena_printf(&form->c->rq->arena, "FormPost: %s", why);
    return status;
}

static int reader_failed(struct form *form, int rc)
{
    if (rc < 0)
        return rc;
    if (rc == S3_ENTITY_TOO_LARGE)
        return refuse(form, 400, "max_file_size exceeded");
    return refuse(form, rc == S3_REQUEST_TIMEOUT ? 408 : 400, form->c->err.text);
}

/* Sets c->temp and the reader's size limit. */
WAITS static int authorise(struct form *form)
{
    struct call *c = form->c;
    struct slice size = field_or_zero(form, "max_file_size"), count = field_or_zero(form, "max_file_count");
    struct slice expires = field_or_zero(form, "expires"), redirect = field(form, "redirect");
    uint64_t expires_s;

    if (!slice_u64(size, &form->reader.size_max))
        return refuse(form, 400, "max_file_size not an integer");
    if (!slice_u64(expires, &expires_s))
        return refuse(form, 400, "expires not an integer");
    if (expires_s < (uint64_t)(env_wall(c->rq->env) / NS_PER_S))
        return refuse(form, 401, "Form Expired");
    if (!http_is_value(redirect))
        return refuse(form, 400, "redirect is not a URL");
    const char *text =
        arena_printf(c->arena, "%.*s\n%.*s\n%.*s\n%.*s\n%.*s", SLICE_ARG(c->rq->path), SLICE_ARG(redirect),
                     SLICE_ARG(size), SLICE_ARG(count), SLICE_ARG(expires));
    int rc = text ? tempurl_check_form(c, text, field(form, "signature")) : -ENOMEM;
    return rc == 401 ? refuse(form, 401, "Invalid Signature") : rc;
}

/* The upload sees the headers that the form may set, and of the request's own, which are not signed, only who sent it. */
WAITS static int upload_open(struct form *form, struct upload *upload, struct slice name)
{
    struct call *c = form->c;
    struct http_request *rq = c->rq;
    struct slice type = field(form, "content-type"), encoding = field(form, "content-encoding");
    struct http_header headers[] = {
        {SLICE("Content-Type"), type.data ? type : form->reader.file_type},
        {SLICE("Content-Encoding"), encoding.data ? encoding : form->reader.file_encoding},
        {SLICE("X-Delete-At"), slice_trim(field(form, "x_delete_at"))},
        {SLICE("X-Delete-After"), slice_trim(field(form, "x_delete_after"))},
    };
    struct http_header *sent = rq->headers;
    uint32_t sent_count = rq->header_count, count = sizeof headers / sizeof *headers;

    for (uint32_t i = 0; i < count; i++)
        if (!http_is_value(headers[i].value) || headers[i].value.size > HEADER_VALUE_MAX)
            return 400;
    if (!http_valid_utf8(name) || memchr(name.data, 0, name.size))
        return 412;
    struct http_header *seen = arena_array(c->arena, struct http_header, count + sent_count);
    if (!seen)
        return -ENOMEM;
    memcpy(seen, headers, sizeof headers);
    for (uint32_t i = 0; i < sent_count; i++)
        if (s3_form_keeps_header(sent[i].name))
            seen[count++] = sent[i];
    rq->headers = seen;
    rq->header_count = count;
    int rc = swift_upload_open(upload, c, c->account, c->container, name);
    rq->headers = sent;
    rq->header_count = sent_count;
    return rc;
}

/* A failure of the form itself is left in reader.rc. */
WAITS static int receive(struct form *form, struct upload *upload)
{
    struct error *err = &form->c->err;
    int rc = upload_begin(upload, UINT64_MAX);

    for (size_t size = 1; rc == 0 && size > 0;) {
        uint8_t *to;
        size_t room;
        rc = object_put_room(upload->put, &to, &room, err);
        if (rc == 0)
            rc = s3_form_read(&form->reader, to, room, &size, err);
        if (rc == 0 && size > 0)
            rc = object_put_filled(upload->put, size, err);
    }
    if (rc == 0)
        rc = object_put_end(upload->put, err);
    return rc == 0 ? upload_commit(upload) : rc;
}

/* Returns what is wrong with the form. The outcome of the upload goes to form->status. */
WAITS static int store_file(struct form *form)
{
    struct call *c = form->c;
    uint64_t files_max, seconds;

    if (!slice_u64(field_or_zero(form, "max_file_count"), &files_max))
        return refuse(form, 400, "max_file_count not an integer");
    if (++form->files > files_max) {
        form->status = 400;
        form->message = "max file count exceeded";
        return 0;
    }
    if (field(form, "x_delete_at").size && !swift_integer(field(form, "x_delete_at"), &seconds))
        return refuse(form, 400, "x_delete_at not an integer: Unix timestamp required.");
    if (field(form, "x_delete_after").size && !swift_integer(field(form, "x_delete_after"), &seconds))
        return refuse(form, 400, "x_delete_after not an integer: Number of seconds required.");
    int rc = authorise(form);
    if (rc)
        return rc;
    struct slice file = form->reader.file_name;
    uint8_t *name = arena_alloc(c->arena, c->object.size + file.size);
    struct upload *upload = arena_new(c->arena, struct upload);
    if (!name || !upload)
        return -ENOMEM;
    if (c->object.size)
        memcpy(name, c->object.data, c->object.size);
    memcpy(name + c->object.size, file.data, file.size);
    rc = upload_open(form, upload, slice_of(name, c->object.size + file.size));
    if (rc == 0) {
        rc = receive(form, upload);
        upload_close(upload);
    }
    if (form->reader.rc)
        return reader_failed(form, form->reader.rc);
    form->status = rc < 0 ? call_status_of(c, rc) : rc == 0 ? 201 : rc;
    form->message = c->why ? arena_str(&c->rq->arena, slice_str(c->why)) : NULL;
    c->why = NULL;
    return 0;
}

/* Each file has an arena of its own, so that a form may have any number. */
WAITS static int store_files(struct form *form)
{
    struct call *c = form->c;
    struct arena arena, *outer = c->arena;
    int rc;

    do {
        bool found = false;
        rc = s3_form_next_file(&form->reader, &found, &c->err);
        if (rc || !found)
            return rc ? reader_failed(form, rc) : 0;
        arena_init(&arena, FILE_ARENA_MAX);
        c->arena = &arena;
        rc = store_file(form);
        c->arena = outer;
        c->temp = NULL;
        arena_done(&arena);
    } while (rc == 0 && form->status == 201);
    return rc;
}

static void add_title_case(struct text *text, const char *words)
{
    for (const char *at = words; *at; at++) {
        char letter = at == words || at[-1] == ' ' ? (char)toupper((unsigned char)*at) : *at;
        text_add(text, slice_of(&letter, 1));
    }
}

WAITS static int form_reply(struct form *form, struct slice redirect)
{
    struct call *c = form->c;
    struct text body = {.limit = REPLY_BYTES_MAX};
    const char *type = "text/plain";

    if (redirect.size) {
        struct slice message = http_quote(c->arena, slice_str(form->message), "/");
        const char *location = arena_printf(c->arena, "%.*s%cstatus=%d&message=%.*s", SLICE_ARG(redirect),
                                            memchr(redirect.data, '?', redirect.size) ? '&' : '?',
                                            form->status, SLICE_ARG(message));
        if (!location)
            return -ENOMEM;
        http_reply_begin(c->rq, 303);
        http_reply_header(c->rq, "Location", slice_str(location));
        text_lit(&body, "<html><body><p><a href=\"");
        text_xml(&body, slice_str(location));
        text_lit(&body, "\">Click to continue...</a></p></body></html>");
        type = "text/html; charset=UTF-8";
    } else {
        http_reply_begin(c->rq, form->status);
        text_number(&body, (uint64_t)form->status);
        text_lit(&body, " ");
        text_add(&body, slice_str(status_title(form->status)));
        if (form->message) {
            text_lit(&body, "\r\nFormPost: ");
            add_title_case(&body, form->message);
        }
    }
    http_reply_body(c->rq, type, text_slice(&body));
    text_done(&body);
    return 0;
}

int formpost_call(struct call *c)
{
    struct form form = {.c = c};
    int rc = s3_form_open(&form.reader, c->rq, &c->err);

    if (rc)
        return reader_failed(&form, rc);
    if (!c->container.size)
        return refuse(&form, 401, "Invalid Signature");
    rc = store_files(&form);
    if (rc)
        return rc;
    if (form.files == 0) {
        form.status = 400;
        form.message = "no files to process";
    }
    /* An unsigned redirect would let anyone use this host to send browsers elsewhere. */
    struct slice redirect = field(&form, "redirect");
    if (redirect.size) {
        rc = authorise(&form);
        if (rc)
            return rc;
    }
    return form_reply(&form, redirect);
}
