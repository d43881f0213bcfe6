/* Versioning settings and restores. */
#include "proxy/swift/versions.h"

#include "proxy/swift/archive.h"
#include "proxy/swift/symlink.h"

int versions_bad_request(struct call *c, const char *why)
{
    c->why = why;
    return 400;
}

int versions_parse(struct call *c)
{
    struct slice text = SLICE_NONE;

    /* The last one counts, so that an empty one in front cannot turn it into a delete of the current version. */
    for (uint32_t i = 0; i < c->rq->query_count; i++)
        if (slice_equal(c->rq->query[i].name, SLICE("version-id")) && c->rq->query[i].value.size)
            text = c->rq->query[i].value;
    /* As in Swift, a temporary URL is for the current version: its signature does not cover the parameter. */
    if (!text.size || c->temp)
        return 0;
    if (!c->object.size || http_query(c->rq, "extract-archive").data)
        return versions_bad_request(c, "version-id applies to single objects only");
    if (slice_equal(c->rq->method, SLICE("POST")))
        return versions_bad_request(c, "POST to a specific version is not allowed");
    return version_parse(text, &c->version) ? versions_bad_request(c, "Invalid version parameter") : 0;
}

int versions_check(struct call *c, const struct container *container, const struct version_ref *version)
{
    if (version->given && !version->null_version && container->config->versioning == VERSIONING_OFF)
        return versions_bad_request(c, "version-aware operations require that the container is versioned");
    return 0;
}

struct slice version_shown(struct call *c, const struct container *container, const Rs__ObjectMeta *meta)
{
    char text[VERSION_TEXT_MAX + 1];

    if (container->config->versioning == VERSIONING_OFF && !c->version.given)
        return SLICE_NONE;
    return arena_dup(c->arena, version_text(meta, text));
}

void reply_version(struct call *c, const struct container *container, const Rs__ObjectMeta *meta)
{
    struct slice version = version_shown(c, container, meta);

    if (version.size)
        http_reply_header(c->rq, "X-Object-Version-Id", version);
}

int versions_changes(struct call *c, struct config_changes *changes)
{
    static const enum versioning enabled = VERSIONING_ENABLED, suspended = VERSIONING_SUSPENDED;
    struct slice wanted = http_header(c->rq, "X-Versions-Enabled");
    struct container *container = NULL;
    int rc = archive_changes(c, changes);

    if (rc || (!wanted.data && changes->document_count == 0))
        return rc;
    rc = container_open(c->os, c->account, c->container, true, call_deadline(c), &container, &c->err);
    if (rc && rc != -ENOENT)
        return rc;
    bool versioned = container && container->config->versioning != VERSIONING_OFF;
    bool archived = changes->document_count ? changes->documents[0].value.size > 0
                                            : container && archive_of(container).container.size;
    container_unref(container);
    if (archived && versioned)
        return versions_bad_request(
            c, "Cannot set X-Versions-Location or X-History-Location on a container with object versioning.");
    if (archived && header_true(wanted))
        return versions_bad_request(
            c, "Cannot enable object versioning on a container that is already using the legacy "
               "versioned writes feature.");
    if (header_true(wanted))
        changes->versioning = &enabled;
    else if (wanted.data && versioned)
        changes->versioning = &suspended;
    return 0;
}

void reply_versioning(struct call *c, const struct container *container)
{
    struct archive_setting archive = archive_of(container);
    uint32_t versioning = container->config->versioning;

    if (versioning != VERSIONING_OFF)
        http_reply_header(c->rq, "X-Versions-Enabled",
                          slice_str(versioning == VERSIONING_ENABLED ? "True" : "False"));
    if (archive.container.size)
        http_reply_header(c->rq, archive.history ? "X-History-Location" : "X-Versions-Location",
                          http_quote(c->arena, archive.container, ""));
}

int versions_restore_call(struct call *c)
{
    struct object_path path = {c->account, c->container, c->object};
    struct upload *upload = arena_new(c->arena, struct upload);

    if (!upload)
        return -ENOMEM;
    int rc = check_no_body(c, "PUT version-id requests require a zero byte body");
    if (rc)
        return rc;
    rc = upload_clone(upload, c, &path, &c->version, &path, false);
    if (rc == 0)
        upload_reply(upload);
    upload_close(upload);
    c->version_id = SLICE_NONE;
    if (rc == -ENOENT)
        c->why = "The specified version does not exist";
    return rc;
}
