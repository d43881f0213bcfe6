/* compute/image/data_api.c - an image's bytes: PUT and GET /images/ID/file, PUT /images/ID/stage.
 *
 *     queued -- PUT file --> saving -- all is durable --> active
 *       ^  '--- PUT stage -> uploading (until an import)
 *       '---- it failed ----'
 *
 * The record names the disk before there is one, and the process that writes to it: so a crash leaves nothing behind (store.c). */
#include <assert.h>

#include "base/schedule/fair_share.h"
#include "base/schedule/flow_usage.h"
#include "base/log.h"
#include "compute/image/checksums.h"
#include "compute/image/decode.h"
#include "compute/image/import_tag.h"
#include "compute/image/private.h"
#include "identity/encryption.h"

struct upload {
    struct rest_call *call;
    struct glance    *glance;
    bool              stage, encoded;
    char             *id;                /* The image's. */
    Rs__GlanceCopy   *copy;
    uint16_t          policy;
    struct image_sums sums;
    struct image_disk inside;
    Rs__GlanceImage  *image;             /* As it was at the beginning. */
};

static_assert(DECODE_FILE_MAX == DISK_SIZE_MAX && (int)DECODE_PROPERTY_MAX == (int)GLANCE_VALUE_MAX, "an import knows the limits");

/* --- Beginning. --- */

/* The file of a machine's disk may be as large as a volume. */
static uint64_t size_max(const Rs__GlanceImage *image, bool encoded)
{
    return encoded && image_has_import_tag(image) ? DECODE_FILE_MAX : GLANCE_SIZE_MAX;
}

static int judge(struct rest_call *call, const Rs__GlanceImage *image, bool stage, bool encoded)
{
    if (strcmp(image->status, "queued") != 0)
        return rest_fail(call, 409, "Image status transition from %s to %s is not allowed", image->status, stage ? "uploading" : "saving");
    if (rest_pair(image->properties, image->n_properties, CHECKSUMS_PROPERTY))
        return rest_fail(call, 400, "Only web-download verifies '" CHECKSUMS_PROPERTY "'. Remove the property to upload data.");
    if (!stage && (image->disk_format[0] == '\0' || image->container_format[0] == '\0'))
        return rest_fail(call, 400, "Properties disk_format, container_format must be set prior to saving data.");
    /* The holes of any other image would be hashed, and hold up everybody's checksums. */
    if (slice_is(http_header(call->rq, "Content-Type"), DECODE_SPARSE_TYPE) && !image_has_import_tag(image))
        return rest_fail(call, 400, "Only the image of a machine import takes a sparse upload.");
    const char *decoding = rest_pair(image->properties, image->n_properties, DECODE_PROPERTY);
    if (encoded && decoding && slice_starts(slice_str(decoding), SLICE(DECODE_EXTENTS)) && !image_has_import_tag(image))
        return rest_fail(call, 400, "Only the image of a machine import takes a split disk.");
    if (http_body_left(call->rq) != UINT64_MAX && http_body_left(call->rq) > size_max(image, encoded))
        return rest_fail(call, 413, "The incoming image is too large: up to %llu bytes are taken.", (unsigned long long)size_max(image, encoded));
    return glance_claim(call, image->owner, GLANCE_UPLOADING, 1) ?: glance_claim(call, image->owner, stage ? GLANCE_STAGING : GLANCE_ROOM, 0);
}

/* Commits by itself: what follows must happen once. */
WAITS static int begin(struct upload *u)
{
    struct rest_call           *call = u->call;
    const struct mirror_record *record;
    Rs__GlanceImage            *image = glance_copy(call, call->param[0], &record);
    struct slice                wanted = http_header(call->rq, "X-Image-Meta-Store");
    const struct policy        *store = wanted.size ? glance_store_open(u->glance, wanted) : glance_store_default(u->glance);

    if (image == NULL || judge(call, image, u->stage, u->encoded))
        return call->status;
    if (store == NULL)
        return rest_fail(call, 400, "There is no store '%.*s'.", (int)(wanted.size < 100 ? wanted.size : 100), (const char *)wanted.data);
    u->id = image->id;
    u->policy = store->index;
    u->image = image;
    u->copy = glance_copy_new(call->arena, store->name, rest_new_id(call));
    if (u->copy == NULL)
        return -ENOMEM;
    image->status = u->stage ? "uploading" : "saving";
    image->incoming = u->copy;
    image->writer = u->glance->life;
    rest_put(call, record, &image->base);
    int rc = txn_commit(call->txn);
    txn_begin(call->txn, call->mirror, call->arena);
    return rc;
}

/* --- Ending. --- */

static bool is_mine(const struct upload *u, const Rs__GlanceImage *image)
{
    return image->incoming && strcmp(image->incoming->disk, u->copy->disk) == 0;
}

static int finish(void *ctx, struct txn *txn, Rs__GlanceImage *image)
{
    struct upload *u = ctx;

    if (!is_mine(u, image))   /* After an unknown outcome this was done already. */
        return (image->n_copies && strcmp(image->copies[0]->disk, u->copy->disk) == 0) ||
               (image->staged && strcmp(image->staged->disk, u->copy->disk) == 0) ? -EALREADY : -ENOENT;
    image->incoming = NULL;
    image->writer = "";
    image->size = (int64_t)u->sums.size;
    image->checksum = u->sums.checksum;
    image->hash = u->sums.hash;
    if (glance_note_disk(txn->arena, image, &u->inside))
        return -ENOMEM;
    if (u->stage) {
        image->staged = u->copy;
        return 0;
    }
    image->copies = arena_new(txn->arena, Rs__GlanceCopy *);
    if (image->copies == NULL)
        return -ENOMEM;
    image->copies[0] = u->copy;
    image->n_copies = 1;
    image->status = "active";
    return 0;
}

static int restore(void *ctx, struct txn *txn, Rs__GlanceImage *image)
{
    struct upload *u = ctx;

    if (!is_mine(u, image))
        return -ENOENT;
    glance_trash(txn, u->glance->options.env, u->copy, "");
    image->incoming = NULL;
    image->writer = "";
    image->status = "queued";
    return 0;
}

/* If the image was deleted meanwhile, nobody but us knows that nothing is written to the disk any more. */
WAITS static void give_up(struct upload *u)
{
    int rc = glance_change(u->glance, u->id, restore, u, u->call->arena);

    if (rc == -ENOENT)
        rc = glance_trash_now(u->glance, u->copy, u->call->arena);
    if (rc)
        log_warn("image.disk_left", "image=%s disk=%s error=%s", u->id, u->copy->disk, error_name(rc));
}

/* --- Slots. --- */

enum { SLOT_RATIO = 4 };   /* A project that is alone runs 32 uploads. */

struct upload_slot {
    struct upload_slot *next;
    uint32_t            project;
    bool                running;
};

static bool has_room(const struct glance *g, uint32_t project, bool running)
{
    uint32_t held = 0, used = 0;

    for (const struct upload_slot *slot = g->uploads; slot; slot = slot->next) {
        used += slot->running == running;
        held += slot->running == running && slot->project == project;
    }
    return fair_share_admits(held, used, running ? GLANCE_UPLOADS_MAX : GLANCE_UPLOADS_WAITING, SLOT_RATIO);
}

/* The slot is to be given back, also after a failure. */
WAITS static int take_slot(struct glance *g, struct upload_slot *slot)
{
    int64_t  deadline = env_now(g->options.env) + GLANCE_CALL_MS * NS_PER_MS;
    uint32_t project = task_flow().project;
    bool     may_wait = has_room(g, project, false);
    int      rc = 0;

    *slot = (struct upload_slot) { .next = g->uploads, .project = project };
    g->uploads = slot;
    while (rc == 0 && !has_room(g, project, true))
        rc = may_wait ? waitq_wait(&g->upload_ended, deadline) : -E_OVERLOAD;
    slot->running = rc == 0;
    return rc == -ETIMEDOUT ? -E_OVERLOAD : rc;
}

static void give_slot(struct glance *g, struct upload_slot *slot)
{
    struct upload_slot **at = &g->uploads;

    while (*at != slot)
        at = &(*at)->next;
    *at = slot->next;
    if (slot->running)
        waitq_wake_all(&g->upload_ended);
}

/* --- The bytes. --- */

WAITS static int receive(struct upload *u, struct image_sink *sink, struct error *err)
{
    uint8_t *data;
    size_t   capacity, size = 1;
    uint64_t sum = 0;
    int      rc = 0;

    while (rc == 0 && size) {
        rc = image_sink_room(sink, &data, &capacity, err);
        if (rc == 0)
            rc = http_body_read(u->call->rq, data, capacity, &size);
        if (rc)
            return rc;
        image_sink_filled(sink, size);
        sum += size;
        if (sum > GLANCE_SIZE_MAX)
            return rest_fail(u->call, 413, "The incoming image is too large: up to %llu bytes are taken.", (unsigned long long)GLANCE_SIZE_MAX);
    }
    return image_sink_end(sink, &u->sums, err);
}

static const char *decoding_of(const struct upload *u)
{
    return rest_pair(u->image->properties, u->image->n_properties, DECODE_PROPERTY);
}

WAITS static int receive_encoded(struct upload *u, struct image_sink *sink, struct error *err)
{
    int rc = image_decode(u->call->rq, decoding_of(u), size_max(u->image, true), sink, err);

    if (rc == -EILSEQ)
        return rest_fail(u->call, 415, "The image cannot be used: %s.", err->text);
    return rc ? rc : image_sink_end(sink, &u->sums, err);
}

WAITS static int store(struct upload *u, struct error *err)
{
    struct glance_options *o = &u->glance->options;
    struct disk_id         disk = disk_id_of(u->copy->disk);
    struct image_sink     *sink = NULL;
    uint64_t               left = http_body_left(u->call->rq);
    bool                   changes_size = u->encoded && !slice_starts(slice_str(decoding_of(u)), SLICE("identity"));
    struct upload_slot     slot;

    int rc = take_slot(u->glance, &slot);
    if (rc == 0)
        rc = image_sink_new(o->env, o->disks, &disk, u->policy, left == UINT64_MAX || changes_size ? 0 : left, &sink);
    if (rc == 0 && encryption_is_required(u->glance->rest.identity, u->image->owner))
        image_sink_encrypt(sink);
    if (rc == 0)
        rc = u->encoded ? receive_encoded(u, sink, err) : receive(u, sink, err);
    image_sink_free(sink);
    give_slot(u->glance, &slot);
    if (rc || (u->stage && (u->image->disk_format[0] == '\0' || u->image->container_format[0] == '\0')))
        return rc;   /* Without them it cannot be imported. */
    rc = glance_examine(u->glance, &disk, u->sums.size, u->image, &u->inside, err);
    return glance_unusable(rc) ? rest_fail(u->call, 415, "The image cannot be used: %s.", err->text) : rc;
}

static void charge_image(const struct rest_call *call, const Rs__GlanceImage *image)
{
    task_charge_subject(call->rest->env, slice_str(image->owner), FLOW_SUBJECT_IMAGE, slice_str(image->id));
}

WAITS static int upload(struct rest_call *call, bool stage, bool encoded)
{
    struct slice   type = http_header(call->rq, "Content-Type");
    struct upload *u = arena_new(call->arena, struct upload);
    struct error   err = { 0 };

    if (u == NULL)
        return -ENOMEM;
    *u = (struct upload) { .call = call, .glance = glance_of(call), .stage = stage, .encoded = encoded };
    if (!slice_starts(type, SLICE("application/octet-stream")) && !(encoded && slice_is(type, DECODE_SPARSE_TYPE)))
        return rest_fail(call, 415, "The type of image data is application/octet-stream.");
    int rc = begin(u);
    if (rc)
        return rc;
    charge_image(call, u->image);
    rc = store(u, &err);
    if (rc == 0)
        rc = glance_change(u->glance, u->id, finish, u, call->arena);
    if (rc == 0 || rc == -EALREADY)
        return 0;
    give_up(u);
    if (rc == -ENOENT)
        return rest_fail(call, 410, "Image %s could not be found after upload. The image may have been deleted during the upload.", u->id);
    if (rc < 0)
        log_warn("image.upload_failed", "image=%s error=%s why=\"%s\"", u->id, error_name(rc), err.text);
    return rc == -ENOSPC ? rest_fail(call, 413, "Image storage media is full.") : rc;
}

WAITS int glance_upload(struct rest_call *call) { return upload(call, false, false); }
WAITS int glance_upload_encoded(struct rest_call *call) { return upload(call, false, true); }
WAITS int glance_stage(struct rest_call *call) { return upload(call, true, false); }

/* --- Out. --- */

struct download {
    uint64_t          size;              /* Of the image. */
    char             *checksum;
    struct http_range range[HTTP_RANGES_MAX];
    uint32_t          ranges;
};

static void begin_reply(struct http_request *rq, const struct download *d)
{
    const struct http_range *r = &d->range[0];

    http_reply_begin(rq, d->ranges ? 206 : 200);
    http_reply_header(rq, "Content-Type", SLICE("application/octet-stream"));
    http_reply_header(rq, "Accept-Ranges", SLICE("bytes"));
    if (d->ranges)
        http_reply_headerf(rq, "Content-Range", "bytes %llu-%llu/%llu", (unsigned long long)r->first,
                           (unsigned long long)(r->first + r->size - 1), (unsigned long long)d->size);
    else
        http_reply_header(rq, "Content-MD5", slice_str(d->checksum));
}

WAITS static int send(struct rest_call *call, const struct disk_id *disk, const struct download *d)
{
    struct glance_options *o = &glance_of(call)->options;
    struct http_request   *rq = call->rq;
    uint64_t               first = d->ranges ? d->range[0].first : 0, size = d->ranges ? d->range[0].size : d->size;
    struct image_source    source = { 0 };
    struct slice           bytes = SLICE_NONE;
    struct error           err = { 0 };

    int rc = image_source_open(o->disks, disk, first, size, env_now(o->env) + GLANCE_CALL_MS * NS_PER_MS, &source, &err);
    if (rc == 0)
        rc = image_source_next(&source, &bytes, &err);   /* What cannot be read is still an error, not a short answer. */
    if (rc == 0) {
        begin_reply(rq, d);
        rc = http_reply_stream(rq, size);
        while (rc == 0 && bytes.size) {
            rc = http_reply_write(rq, bytes);
            if (rc == 0)
                rc = image_source_next(&source, &bytes, &err);
        }
        if (rc == 0)
            rc = http_reply_end(rq);
        if (rc)
            http_reply_abort(rq);
    }
    image_source_close(&source);
    if (rc && err.text[0])
        log_warn("image.unreadable", "image=%s error=%s why=\"%s\"", call->param[0], error_name(rc), err.text);
    return http_reply_begun(rq) ? 0 : rc;
}

WAITS int glance_download(struct rest_call *call)
{
    const struct mirror_record *record = glance_find(call, call->param[0]);
    struct slice                range = http_header(call->rq, "Range");
    struct download             d = { 0 };

    if (record == NULL)
        return call->status;
    const Rs__GlanceImage *image = IMAGE_OF(record);
    if (strcmp(image->status, "deactivated") == 0 && !call->admin)
        return rest_fail(call, 403, "The requested image has been deactivated. Image data download is forbidden.");
    if (image->n_copies == 0) {
        call->code = 204;
        return 0;
    }
    struct disk_id disk = disk_id_of(image->copies[0]->disk);
    charge_image(call, image);
    d.size = (uint64_t)image->size;
    d.checksum = rest_str(call, image->checksum);
    if (range.data && !call->rq->head && http_ranges(range, d.size, d.range, &d.ranges) == -ERANGE)
        return rest_fail(call, 416, "The requested range is not in the image, which has %llu bytes.", (unsigned long long)d.size);
    if (d.ranges > 1)
        return rest_fail(call, 400, "Only one range is given at a time.");
    if (call->rq->head) {
        begin_reply(call->rq, &d);
        http_reply_length_only(call->rq, d.size);
        return 0;
    }
    return send(call, &disk, &d);
}
