/* proxy/s3/website_serve.c - the website endpoint: from a path to a page, a redirect or an error page.
 *
 * A visitor is always anonymous, and every page is read by GetObject, so access.c alone decides what is shown. */
#include "proxy/s3/website_serve.h"

#include <assert.h>

#include "base/http/admission.h"
#include "base/http/failure.h"
#include "base/http/forwarded.h"
#include "base/http/site.h"
#include "base/words.h"
#include "proxy/aws/subject.h"
#include "proxy/s3/website.h"

static const struct s3_operation page_operation = {.name = "GetWebsitePage",
                                                   .level = S3_OBJECT,
                                                   .method = "GET",
                                                   .action = S3_DO_GET_OBJECT,
                                                   .with_version = S3_DO_GET_OBJECT_VERSION};

/* --- Answers. --- */

static void add_item(struct text *t, const char *name, struct slice value)
{
    text_lit(t, "<li>");
    text_add(t, slice_str(name));
    text_lit(t, ": ");
    text_xml(t, value);
    text_lit(t, "</li>\n");
}

void s3_website_reply_error(struct s3_call *c, int code)
{
    struct text t = {.limit = S3_REPLY_MAX};
    int shown = s3_code_of(c, code), status = s3_code_status(shown);

    c->shown = shown;
    http_failure_cause(c->rq, code);
    s3_begin(c, status);
    http_reply_header(c->rq, "x-amz-error-code", slice_str(s3_code_name(shown)));
    if (status == 503)
        http_reply_header(c->rq, "Retry-After", SLICE("1"));
    if (status == 405)
        http_reply_header(c->rq, "Allow", SLICE("GET, HEAD, OPTIONS"));
    text_lit(&t, "<!DOCTYPE html>\n<html>\n<head><title>Error</title></head>\n<body>\n<h1>Error ");
    text_number(&t, (uint64_t)status);
    text_lit(&t, "</h1>\n<ul>\n");
    add_item(&t, "Code", slice_str(s3_code_name(shown)));
    add_item(&t, "Message", slice_str(s3_code_text(shown)));
    if (shown == S3_NO_SUCH_BUCKET || shown == S3_NO_SUCH_WEBSITE_CONFIGURATION)
        add_item(&t, "BucketName", c->bucket);
    if (shown == S3_NO_SUCH_KEY)
        add_item(&t, "Key", c->key);
    add_item(&t, "RequestId", slice_str(c->rq->trace));
    text_lit(&t, "</ul>\n</body>\n</html>\n");
    http_reply_body(c->rq, "text/html; charset=utf-8", t.failed ? SLICE_NONE : text_slice(&t));
    text_done(&t);
}

WAITS static int redirect(struct s3_call *c, int status, const char *location)
{
    if (!location)
        return -ENOMEM;
    s3_begin(c, status);
    http_reply_header(c->rq, "Location", slice_str(location));
    http_reply_empty(c->rq);
    return 0;
}

WAITS static int follow_rule(struct s3_call *c, const struct website_rule *rule, struct slice key)
{
    struct website_request request = {
        .secure = http_is_secure(c->rq), .host = c->rq->host, .key = key, .raw_query = c->rq->raw_query};
    int status = rule->redirect.status ? (int)rule->redirect.status : 301;

    return redirect(c, status, website_location(c->arena, rule, &request));
}

/* --- Pages. --- */

/* A read that fails leaves nothing in the call but its key. */
WAITS static int read_page(struct s3_call *c, const char *key, struct s3_page page)
{
    uint32_t headers = c->header_count;

    if (!key)
        return -ENOMEM;
    if (strlen(key) > S3_KEY_MAX)
        return s3_error(c, S3_KEY_TOO_LONG);
    c->key = slice_str(key);
    int rc = s3_get_page(c, &page);
    c->header_count = headers;
    return rc;
}

static int status_of(struct s3_call *c, int rc)
{
    return s3_code_status(s3_code_of(c, rc));
}

static bool is_folder(struct slice key)
{
    return key.size == 0 || key.data[key.size - 1] == '/';
}

static const char *page_key(struct s3_call *c, const struct website *website, struct slice key)
{
    return is_folder(key) ? site_index_key(c->arena, key, website->index_suffix) : arena_str(c->arena, key);
}

WAITS static int answer_failure(struct s3_call *c, const struct website *website, struct slice key,
                                int failure)
{
    int shown = s3_code_of(c, failure), status = s3_code_status(shown);
    struct error why = c->err;

    if (http_reply_begun(c->rq))
        return failure;
    if ((status == 403 || status == 404) && !is_folder(key)) {
        const char *index = site_index_key(c->arena, key, website->index_suffix);
        int rc = read_page(c, index, (struct s3_page){.use = S3_PAGE_PROBE});

        if (rc == 0)
            return redirect(c, 302, site_folder_location(c->arena, c->rq->raw_path));
        if (status_of(c, rc) >= 500)
            return rc;
    }
    const struct website_rule *rule = website_match(website, key, (uint32_t)status);
    if (rule)
        return follow_rule(c, rule, key);
    if (status == 412 || status == 416) /* The page is there, so the error document would mislead. */
        return failure;
    struct s3_page page = {.use = S3_PAGE_ERROR, .status = status};
    if (status < 500 && website->error_key.size &&
        read_page(c, arena_str(c->arena, website->error_key), page) == 0) {
        c->shown = shown;
        return 0;
    }
    c->err = why;
    return failure;
}

WAITS static int read_website(struct s3_call *c, bool fresh, struct slice *ret_document, struct website **ret)
{
    struct container *container;
    int rc = s3_bucket_find(c, c->bucket, fresh, &container);

    if (rc)
        return rc;
    struct slice document = container_document(container, S3_DOC_WEBSITE);
    *ret_document = arena_dup(c->arena, document);
    container_unref(container);
    if (document.size == 0) {
        subject_set_payer(c->rq, SLICE_NONE); /* Anybody can get this answer of a private bucket. */
        return s3_error(c, S3_NO_SUCH_WEBSITE_CONFIGURATION);
    }
    if (!ret_document->data)
        return -ENOMEM;
    if (website_parse(c->arena, *ret_document, ret, &c->err) != 0)
        return error_set(&c->err, -E_CORRUPT, "the stored website configuration cannot be read");
    return 0;
}

/* Reading the page proves that the cached configuration is current. No other answer would. */
WAITS static int serve_by_cache(struct s3_call *c, struct slice key)
{
    struct s3_page page = {.use = S3_PAGE};
    struct website *website = NULL;
    int rc = read_website(c, false, &page.website, &website);

    if (!website || rc)
        return rc;
    return website_match(website, key, 0) ? -E_CONDITION : read_page(c, page_key(c, website, key), page);
}

WAITS static int serve_afresh(struct s3_call *c, struct slice key)
{
    struct website *website = NULL;
    int rc = read_website(c, true, &(struct slice){0}, &website);

    if (!website || rc)
        return rc;
    const struct website_rule *rule = website_match(website, key, 0);
    if (rule)
        return follow_rule(c, rule, key);
    assert(!website->redirects_all);
    rc = read_page(c, page_key(c, website, key), (struct s3_page){.use = S3_PAGE});
    return rc ? answer_failure(c, website, key, rc) : 0;
}

WAITS static int serve_site(struct s3_call *c)
{
    struct slice key = c->key;
    int rc = serve_by_cache(c, key);

    if (rc && !http_reply_begun(c->rq) && !task_cancelled())
        rc = serve_afresh(c, key);
    c->key = key; /* For the error page and the access log. */
    return rc;
}

static int find_names(struct s3_call *c, struct slice bucket)
{
    struct slice path = c->rq->path;
    char *name = arena_str(c->arena, bucket);

    if (!name)
        return -ENOMEM;
    if (!s3_host_valid(bucket))
        return s3_error(c, S3_INVALID_BUCKET_NAME);
    text_lower(name);
    c->bucket = slice_str(name);
    if (path.size == 0 || path.data[0] != '/' || !http_valid_utf8(path) || memchr(path.data, 0, path.size) ||
        !site_path_is_escaped(c->rq->raw_path))
        return s3_error(c, S3_INVALID_URI);
    c->key = slice_from(path, 1);
    return c->key.size > S3_KEY_MAX ? s3_error(c, S3_KEY_TOO_LONG) : 0;
}

int s3_website_serve(struct s3_call *c, struct slice bucket)
{
    struct http_request *rq = c->rq;

    assert(!c->who);
    c->website = c->virtual_host = true;
    c->op = &page_operation;
    rq->action = page_operation.name;
    rq->query_count = 0; /* A page's query is for its scripts, and selects no version or subresource. */
    int rc = find_names(c, bucket);
    if (rc)
        return rc;
    if (slice_equal(rq->method, SLICE("OPTIONS")))
        return s3_preflight(c);
    if (!rq->head && !slice_equal(rq->method, SLICE("GET")))
        return s3_error(c, S3_METHOD_NOT_ALLOWED);
    rc = http_admit_stranger(rq, HTTP_ANONYMOUS, c->bucket);
    if (rc == 0 && s3_header(c, "Origin").data && s3_cors_headers(c) == -ENOMEM)
        return -ENOMEM; /* The read meets any other failure itself. */
    return rc ? rc : serve_site(c);
}

int s3_website_check_reachable(struct s3_call *c, const struct container *container)
{
    struct slice account;
    int rc = bucket_account(c->os, SLICE("default"), container->name, true, s3_deadline(c), c->arena,
                            &account, &c->err);

    if (rc == -ENOENT || (rc == 0 && !slice_equal(account, container->account)))
        return s3_errorf(
            c, S3_INVALID_REQUEST,
            "No host name reaches this bucket. A website needs a bucket that was created through "
            "S3, by a project of the Default domain.");
    return rc;
}
