/* compute/image/view.c - the disk in an image, of which volumes are clones.
 *
 * Bytes that are the disk need nothing. Others (qcow2, ...) are unpacked once, right after the upload, into a disk of their own: qemu-img
 * does it, in a child that has nothing but a socket (base/child.h), through which it reads the one disk and writes the other. What it may
 * look at was looked at before (inspect.h), and it is told the format and that there is no backing file.
 *
 * A second agent computes the sums of images that were not uploaded but cloned from volumes. */
#include <stdio.h>
#include <stdlib.h>

#include "base/child.h"
#include "base/counter.h"
#include "base/schedule/flow_usage.h"
#include "base/log.h"
#include "base/progress.h"
#include "base/resume.h"
#include "base/text.h"
#include "base/timer_override.h"
#include "compute/image/import_tag.h"
#include "compute/image/private.h"
#include "compute/image/slices.h"
#include "compute/image/survey.h"
#include "proxy/block/disk/reclaim.h"
#include "proxy/block/nbd/nbd.h"

COUNTER(image_views, "Images that were unpacked for volumes.");

enum {
    VIEWS_AT_ONCE = 2,
    VIEW_IDLE_S = 2 * PROGRESS_STALLED_S,    /* Health names a silent qemu-img before it is ended. */
    LOOKS_PER_S = 5,
    VIEW_CPU_S_MAX = 3600,
    VIEW_TRIES_MAX = 5,
    CHECKS_AT_ONCE = 2,                      /* Each holds a worker. */
    CHECK_S_MAX = 30,
    EXPORT_MAX = 40
};
#define VIEW_MEMORY_MAX (UINT64_C(2) << 30)
#define QEMU_IMG "/usr/bin/qemu-img"

/* Two exports, of names that nobody can guess. */
struct conversion {
    struct conversion *next;
    char               from[EXPORT_MAX], to[EXPORT_MAX];
    struct disk_id     source, target;
    bool               writes;   /* There is a target. */
    struct flow        flow;     /* Of the task that waits for it. */
};

static bool is_plain(const Rs__GlanceImage *image)
{
    struct image_inside inside = { 0 };
    return strcmp(image->container_format, "ova") != 0 &&
           image_inspect(SLICE_NONE, 0, image->disk_format, &inside, NULL) == 0;   /* Only they need not be looked into. */
}

const char *glance_view(const Rs__GlanceImage *image, const char *store)
{
    if (image->n_copies == 0)
        return NULL;
    if (!is_plain(image))
        return image->viewed ? image->view->disk : NULL;
    for (size_t i = 0; i < image->n_copies; i++)
        if (strcmp(image->copies[i]->store, store) == 0)
            return image->copies[i]->disk;
    return image->copies[0]->disk;
}

bool glance_view_comes(const Rs__GlanceImage *image)
{
    return image->n_copies && !is_plain(image) && !image->viewed && !image->view_final;
}

/* --- The socket. --- */

WAITS static int find_export(void *ctx, struct slice name, struct nbd_export *ret, struct error *err)
{
    struct glance *g = ctx;

    for (struct conversion *c = g->conversions; c; c = c->next) {
        if (slice_equal(name, slice_str(c->from)))
            *ret = (struct nbd_export) { .disk = c->source, .snapshot = c->source, .at_snapshot = true, .read_only = true };
        else if (c->writes && slice_equal(name, slice_str(c->to)))
            *ret = (struct nbd_export) { .disk = c->target };
        else
            continue;
        task_set_flow(c->flow);
        return 0;
    }
    return error_set(err, -ENOENT, "there is no such disk");
}

static void begin(struct glance *g, struct conversion *c)
{
    snprintf(c->from, sizeof c->from, "from-%016llx%016llx", (unsigned long long)env_random64(g->options.env),
             (unsigned long long)env_random64(g->options.env));
    snprintf(c->to, sizeof c->to, "to-%016llx%016llx", (unsigned long long)env_random64(g->options.env),
             (unsigned long long)env_random64(g->options.env));
    c->flow = task_flow();
    c->next = g->conversions;
    g->conversions = c;
}

static void end(struct glance *g, struct conversion *c)
{
    struct conversion **at = &g->conversions;

    while (*at != c)
        at = &(*at)->next;
    *at = c->next;
}

/* --- qemu-img. --- */

/* How qemu-img is to open the disk: by this driver, in this range of the export, and nothing else. NULL: no memory. */
static const char *source_of(const struct conversion *c, const struct image_disk *disk, struct arena *arena)
{
    const char *driver = disk->inside.driver ? disk->inside.driver : "raw";
    uint64_t    length = (disk->length + DISK_SECTOR - 1) / DISK_SECTOR * DISK_SECTOR;
    bool        has_backing = strcmp(driver, "qcow2") == 0 || strcmp(driver, "vmdk") == 0;
    const char *options = has_backing ? "\"backing\":null," : "";

    if (strcmp(driver, "vpc") == 0)   /* By default QEMU goes by the geometry, which may leave out the end of the disk. */
        options = "\"force_size_calc\":\"current_size\",";
    return arena_printf(arena, "json:{\"driver\":\"%s\",%s\"file\":{\"driver\":\"raw\",\"offset\":%llu,\"size\":%llu,\"file\":{"
                               "\"driver\":\"nbd\",\"server\":{\"type\":\"unix\",\"path\":\"" CHILD_SOCKET "\"},\"export\":\"%s\"}}}",
                        driver, options, (unsigned long long)disk->offset, (unsigned long long)length, c->from);
}

struct watchdog {
    struct glance           *glance;
    const struct conversion *conversion;
    atomic_bool              stop;
};

static uint64_t idle_limit_s(void)
{
    return timer_override_s("unpack-idle", VIEW_IDLE_S);
}

/* Counts looks instead of time, so that a pause of this process is not held against the child. */
WAITS static void watch_requests(void *arg)
{
    struct watchdog         *dog = arg;
    const struct conversion *c = dog->conversion;
    struct glance           *g = dog->glance;
    uint64_t                 before = 0, idle = 0, idle_max = idle_limit_s() * LOOKS_PER_S;

    while (idle < idle_max && task_sleep(NS_PER_S / LOOKS_PER_S) == 0 && !atomic_load(&g->stopping)) {
        uint64_t count = nbd_count_requests(g->nbd, &c->source) + (c->writes ? nbd_count_requests(g->nbd, &c->target) : 0);

        progress_add_bytes(count > before ? count - before : 0);
        idle = count == before ? idle + 1 : 0;
        before = count;
    }
    atomic_store(&dog->stop, true);
}

WAITS static int run_qemu_img(struct glance *g, const struct conversion *c, const char *const *argv, int64_t deadline, struct child_end *ret_end,
                              struct error *err)
{
    struct env        *env = g->options.env;
    struct watchdog    dog = { .glance = g, .conversion = c };
    const struct child child = { .argv = argv, .socket = g->socket, .memory_max = VIEW_MEMORY_MAX, .cpu_s_max = VIEW_CPU_S_MAX, .stop = &dog.stop };
    struct task_group  group;
    uint64_t           interruptions = nbd_count_interruptions(g->nbd);

    task_group_init(&group, env->sched);
    int rc = task_spawn(env->sched, &group, "image.watchdog", watch_requests, &dog);
    if (rc == 0)
        rc = child_run(env, &child, deadline, ret_end, err);
    bool hung = rc == -ECANCELED && atomic_load(&dog.stop) && !atomic_load(&g->stopping);
    task_group_close(&group);
    if (rc == 0 && ret_end->status && nbd_count_interruptions(g->nbd) != interruptions)   /* That is no verdict on the image. */
        return error_set(err, -E_UNAVAILABLE, "the image's storage is unavailable");
    return hung ? error_set(err, -E_LIMIT, "qemu-img read and wrote nothing for %ju seconds", (uintmax_t)idle_limit_s()) : rc;
}

/* Its first line, without our own description of the source. */
static int unreadable(const struct child_end *ended, struct error *err)
{
    const char *why = ended->output, *source_end = strstr(why, "}}}'");

    if (source_end && source_end < strchrnul(why, '\n'))
        why = source_end + 4 + strspn(source_end + 4, ": ");
    return error_set(err, -EINVAL, "qemu-img cannot read it: %.*s", (int)strcspn(why, "\n"), why);
}

/* 'size' 0: up to the end. Accepts NULL. */
static const char *slice_source(const char *whole, uint64_t offset, uint64_t size, struct arena *arena)
{
    char limit[32] = "";

    if (whole == NULL || (offset == 0 && size == 0))
        return whole;
    if (size)
        snprintf(limit, sizeof limit, "\"size\":%ju,", (uintmax_t)size);
    return arena_printf(arena, "json:{\"driver\":\"raw\",\"offset\":%ju,%s\"file\":%s}", (uintmax_t)offset, limit, whole + strlen("json:"));
}

WAITS static int convert(struct glance *g, const struct conversion *c, const struct image_disk *disk, uint64_t offset, uint64_t size,
                         struct arena *arena, struct error *err)
{
    const char *from = slice_source(source_of(c, disk, arena), offset, size, arena);
    const char *to = arena_printf(arena, "driver=raw,offset=%ju,file.driver=nbd,file.server.type=unix,file.server.path=" CHILD_SOCKET
                                         ",file.export=%s", (uintmax_t)offset, c->to);
    const char *const argv[] = { QEMU_IMG, "convert", "-n", "--target-is-zero", "-W", "--target-image-opts", from, to, NULL };
    struct child_end *ended = arena_new(arena, struct child_end);
    int               rc = from && to && ended ? run_qemu_img(g, c, argv, TASK_FOREVER, ended, err) : -ENOMEM;

    if (rc == 0 && ended->status == 127)
        return error_set(err, -ENOTSUP, "qemu-img is not installed");
    return rc == 0 && ended->status ? unreadable(ended, err) : rc;
}

/* The conversion would read zeros past the end of a file that is cut off. '*ret_sound' is false only after a verdict, which 'err' gives. */
WAITS static int check(struct glance *g, const struct conversion *c, const struct image_disk *disk, int64_t deadline, struct arena *arena,
                       bool *ret_sound, struct error *err)
{
    enum { NOT_OPENED = 1, CORRUPT = 2 };   /* Leaked clusters and a format without a check have other statuses. */
    const char *const argv[] = { QEMU_IMG, "check", source_of(c, disk, arena), NULL };
    struct child_end *ended = arena_new(arena, struct child_end);
    int               rc = argv[2] && ended ? run_qemu_img(g, c, argv, deadline, ended, err) : -ENOMEM;

    *ret_sound = true;
    if (rc || (ended->status != NOT_OPENED && ended->status != CORRUPT))
        return rc;
    /* QEMU names clusters past the end before it compares the refcounts. */
    if (disk->dirty && ended->status == CORRUPT && !strstr(ended->output, "exceeding the end of the file"))
        return 0;
    *ret_sound = false;
    return unreadable(ended, err);
}

/* What cannot be checked now passes: the unpacking checks again. */
int glance_check_structure(struct glance *g, const struct disk_id *disk, const struct image_disk *located, struct error *err)
{
    struct conversion c = { .source = *disk };
    struct error      why = { 0 };
    struct arena      arena;
    bool              sound;

    if (g->nbd == NULL || credit_take(&g->checks, 1, env_now(g->options.env) + CHECK_S_MAX * NS_PER_S))
        return 0;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    begin(g, &c);
    int rc = check(g, &c, located, env_now(g->options.env) + CHECK_S_MAX * NS_PER_S, &arena, &sound, &why);
    end(g, &c);
    arena_done(&arena);
    credit_give(&g->checks, 1);
    return sound ? 0 : error_set(err, rc, "%s", why.text);
}

/* --- One image. --- */

struct view {
    struct glance  *glance;
    Rs__GlanceCopy *copy;
    struct error    err;
    int64_t         size;
    struct survey   survey;
};

static int plan(void *ctx, struct txn *txn, Rs__GlanceImage *image)
{
    struct view *v = ctx;

    (void)txn;
    if (image->view || image->n_copies == 0)
        return -EALREADY;
    image->view = v->copy;
    return 0;
}

static int finish(void *ctx, struct txn *txn, Rs__GlanceImage *image)
{
    struct view *v = ctx;

    if (image->view == NULL)
        return -EALREADY;
    if (v->err.code) {
        glance_trash(txn, v->glance->options.env, image->view, "");
        image->view = NULL;
        image->view_error = v->err.text[0] ? v->err.text : (char *)(uintptr_t)error_text(v->err.code);
        image->view_final = true;
        return 0;
    }
    image->view_error = "";
    image->viewed = true;
    image->virtual_size = v->size;
    return 0;
}

static int64_t call_deadline(const struct glance *g)
{
    return env_now(g->options.env) + GLANCE_CALL_MS * NS_PER_MS;
}

/* Keeps the finished slices of an earlier attempt. '*ret_from' is where they end.
 * The target is not emptied, because a proxy that has lost the lock may still grow it. All attempts write the same bytes. */
WAITS static int prepare_target(struct glance *g, const struct disk_id *target, const struct image_slices *slices, uint16_t policy,
                                bool encrypt, uint64_t *ret_from, struct error *err)
{
    struct disk_shape shape = { .size = image_slice_end(slices, 0), .policy = policy, .encrypt = encrypt };
    struct disk_info  info;
    int               rc = disk_create(g->options.disks, target, &shape, call_deadline(g), err);   /* Accepts one that has grown. */

    if (rc == -EEXIST)   /* An earlier release has left it half deleted, or in another shape. */
        rc = disk_discard(g->options.disks, target, call_deadline(g), err) ?:
             disk_create(g->options.disks, target, &shape, call_deadline(g), err);
    if (rc == 0)
        rc = disk_info(g->options.disks, target, call_deadline(g), &info, err);
    if (rc)
        return rc;
    *ret_from = image_slice_unfinished(slices, info.size);
    return disk_reclaim(g->options.disks, target, call_deadline(g), err);
}

WAITS static int grow_target(struct glance *g, const struct disk_id *target, uint64_t from, uint64_t to, struct error *err)
{
    struct disk_info info;
    int              rc = disk_info(g->options.disks, target, call_deadline(g), &info, err);

    if (rc == 0 && info.size != from)
        return error_set(err, -EBUSY, "another proxy unpacks the image");
    if (rc == 0)
        rc = disk_resize(g->options.disks, target, to, call_deadline(g), err);
    return rc == -EINVAL && to <= DISK_SIZE_MAX ? -EBUSY : rc;   /* Another proxy has grown it further. */
}

/* 'last': the slice ends with the disk. */
WAITS static int convert_slice(struct glance *g, const struct conversion *c, const struct image_disk *disk, const struct survey *survey,
                               uint64_t from, uint64_t to, bool last, struct error *err)
{
    int rc = 0;

    for (uint64_t end; rc == 0 && (end = survey_next(survey, &from, to)) > from; from = end) {
        struct arena arena;

        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        rc = convert(g, c, disk, from, last && end == to ? 0 : end - from, &arena, err);
        arena_done(&arena);
    }
    return rc;
}

WAITS static int convert_slices(struct glance *g, const struct conversion *c, const struct image_disk *disk, const struct survey *survey,
                                const struct image_slices *slices, uint64_t from, struct error *err)
{
    struct disk_info info;
    int              rc = disk_info(g->options.disks, &c->target, call_deadline(g), &info, err);

    if (rc)
        return rc;
    bool grows = from > 0 || info.size < slices->disk_bytes;
    for (;;) {
        uint64_t to = image_slice_end(slices, from);
        bool     last = to == slices->disk_bytes;

        rc = convert_slice(g, c, disk, survey, from, to, last, err);
        if (rc == 0 && !last && grows)
            rc = grow_target(g, &c->target, to, image_slice_end(slices, to), err);
        if (rc || last)
            return rc;
        progress_reach(to);
        from = to;
    }
}

WAITS static int unpack(struct view *v, const Rs__GlanceImage *image, struct arena *arena, struct error *err)
{
    struct glance_options *o = &v->glance->options;
    struct conversion      c = { .source = disk_id_of(image->copies[0]->disk), .target = disk_id_of(image->view->disk), .writes = true };
    uint64_t               from = 0;
    const struct policy   *policy = glance_store(v->glance, slice_str(image->view->store));
    struct image_disk      disk = { 0 };

    if (policy == NULL || v->glance->nbd == NULL)
        return error_set(err, -ENOTSUP, "other formats than raw cannot be read here");
    int rc = glance_locate(v->glance, &c.source, (uint64_t)image->size, image, &disk, err);
    if (rc == 0 && disk.inside.size == 0)
        rc = error_set(err, -EINVAL, "the image is empty");
    struct image_slices slices = { (uint64_t)image->size, (disk.inside.size + DISK_SECTOR - 1) / DISK_SECTOR * DISK_SECTOR };
    struct disk_info    source;
    if (rc == 0)
        rc = disk_info(o->disks, &c.source, call_deadline(v->glance), &source, err);
    if (rc == 0)
        rc = prepare_target(v->glance, &c.target, &slices, policy->index, source.key.size > 0, &from, err);
    if (rc)
        return rc;
    begin(v->glance, &c);
    bool sound;
    rc = from ? 0 : check(v->glance, &c, &disk, TASK_FOREVER, arena, &sound, err);
    if (rc == 0) {
        glance_survey(v->glance, &c.source, &disk, &v->survey);
        rc = convert_slices(v->glance, &c, &disk, &v->survey, &slices, from, err);
    }
    end(v->glance, &c);
    if (rc == 0)
        rc = disk_snapshot(o->disks, &c.target, &c.target, 1, env_now(o->env) + GLANCE_CALL_MS * NS_PER_MS, err);
    v->size = (int64_t)disk.inside.size;
    return rc;
}

static bool may_pass(int rc, uint32_t tries)
{
    return rc == -ECANCELED || rc == -EBUSY || resume_is_interruption(rc) || (tries < VIEW_TRIES_MAX && !glance_unusable(rc));
}

/* The record names the disk before there is one. */
WAITS static int make_view(void *ctx, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    struct glance              *g = ctx;
    const struct mirror_record *record = mirror_find(&g->rest.mirror, IMAGE, key);
    const Rs__GlanceImage      *image = record ? record_copy(arena, record->message) : NULL;
    struct view                *v = arena_new(arena, struct view);
    char                        id[UUID_TEXT_MAX];

    if (image == NULL || v == NULL)
        return record ? -ENOMEM : 0;
    if (!glance_view_comes(image))
        return 0;
    v->glance = g;
    if (image->view == NULL) {
        uuid_new(g->options.env, id);
        v->copy = glance_copy_new(arena, image->copies[0]->store, id);
        int rc = v->copy ? glance_change(g, image->id, plan, v, arena) : -ENOMEM;
        return rc == -EALREADY || rc == -ENOENT ? 0 : rc;
    }
    task_set_job(FLOW_JOB_IMPORT, FLOW_BULK);
    task_set_flow(flow_for_subject(g->options.env, task_flow(), slice_str(image->owner), FLOW_SUBJECT_IMAGE, slice_str(image->id)));
    progress_begin(g->options.env, "unpacking", "image %s", image->id);
    int rc = unpack(v, image, arena, err);
    if (rc && may_pass(rc, tries))
        return rc;
    if (rc) {
        v->err = *err;
        v->err.code = rc;
        log_info("image.no_disk", "image=%s format=%s error=%s why=\"%s\"", image->id, image->disk_format, error_name(rc), err->text);
    } else {
        counter_inc(image_views);
    }
    rc = glance_change(g, image->id, finish, v, arena);
    if (rc == -ENOENT)   /* The image was deleted meanwhile, and perhaps its disk before there was one. */
        rc = glance_trash_now(g, image->view, arena);
    return rc == -EALREADY ? 0 : rc;
}

static bool wants_view(void *ctx, const struct mirror_record *record)
{
    (void)ctx;
    return glance_view_comes(IMAGE_OF(record));
}

/* --- Sums. --- */

static int set_sums(void *ctx, struct txn *txn, Rs__GlanceImage *image)
{
    struct image_sums *sums = ctx;

    (void)txn;
    image->checksum = sums->checksum;
    image->hash = sums->hash;
    return 0;
}

static bool wants_sums(void *ctx, const struct mirror_record *record)
{
    (void)ctx;
    if (image_has_import_tag(IMAGE_OF(record)))   /* Hashing its holes would outlast such an image. */
        return false;
    return IMAGE_OF(record)->n_copies && IMAGE_OF(record)->checksum[0] == '\0';
}

WAITS static int make_sums(void *ctx, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    struct glance              *g = ctx;
    const struct mirror_record *record = mirror_find(&g->rest.mirror, IMAGE, key);
    const Rs__GlanceImage      *image = record ? record_copy(arena, record->message) : NULL;
    struct image_sums           sums;

    (void)tries;
    if (image == NULL)
        return record ? -ENOMEM : 0;
    progress_begin(g->options.env, "checksum", "image %s", image->id);
    if (!wants_sums(g, record))
        return 0;
    task_set_job(FLOW_JOB_IMPORT, FLOW_BULK);
    task_set_flow(flow_for_subject(g->options.env, task_flow(), slice_str(image->owner), FLOW_SUBJECT_IMAGE, slice_str(image->id)));
    struct disk_id disk = disk_id_of(image->copies[0]->disk);
    int            rc = image_sums_of(g->options.env, g->options.disks, &disk, (uint64_t)image->size, &sums, err);
    if (rc == 0)
        rc = glance_change(g, image->id, set_sums, &sums, arena);
    return rc == -ENOENT ? 0 : rc;
}

/* --- Beginning and end. --- */

WAITS int glance_views_start(struct glance *g, struct error *err)
{
    struct agent_options views = { .mirror = &g->rest.mirror, .name = "views", .kind = IMAGE, .alone = true, .at_once = VIEWS_AT_ONCE,
                                   .wants = wants_view, .make = make_view, .ctx = g };
    struct agent_options sums = views;
    struct nbd_options   nbd = { .env = g->options.env, .disks = g->options.disks, .unix_path = g->socket, .find = find_export, .ctx = g };
    int                  rc = g->socket[0] ? nbd_start(&nbd, &g->nbd, err) : 0;

    credit_init(&g->checks, CHECKS_AT_ONCE, GLANCE_UPLOADS_WAITING);
    sums.name = "sums";
    sums.at_once = 1;
    sums.wants = wants_sums;
    sums.make = make_sums;
    if (rc == 0)
        rc = agent_start(&views, &g->views) ?: agent_start(&sums, &g->sums);
    return rc ? error_set(err, rc, "images cannot be unpacked: %s", error_text(rc)) : 0;
}

void glance_views_stop(struct glance *g)
{
    atomic_store(&g->stopping, true);
    g->views = agent_stop(g->views);
    g->sums = agent_stop(g->sums);
    g->nbd = nbd_stop(g->nbd, env_now(g->options.env) + GLANCE_CALL_MS * NS_PER_MS);
}
