/* admin/projects/exposure.c - see exposure.h.
 *
 * A marker is "PART/POSITION". The position of the buckets is "ACCOUNT/BUCKET", and inside a bucket a cursor follows.
 * What cannot be read goes into "unread", and the report goes on. */
#include "admin/projects/exposure.h"

#include <stdio.h>

#include "admin/projects/bucket_pages.h"
#include "admin/proxy_call.h"
#include "admin/services.h"
#include "base/hex.h"
#include "base/text.h"
#include "base/timer_override.h"
#include "compute/network/trace/open_ports.h"
#include "identity/review.h"
#include "proto/cinder.pb-c.h"
#include "proto/image.pb-c.h"
#include "proto/server.pb-c.h"
#include "proxy/block/api/private.h"
#include "proxy/object/guard.h"
#include "proxy/s3/public.h"
#include "proxy/s3/website.h"
#include "proxy/swift/call.h"

enum {
    PAGE_S = 5,
    STEP_MS = 10000,
    PAGE_FINDINGS_MAX = 50000,
    OBJECTS_AT_ONCE = 1000,
    OBJECTS_PER_BUCKET = 1000000, /* Unless the request gives another limit. */
    ARENA_MAX = 64 * 1024 * 1024,
    UNUSED_DAYS = 90,
    UNUSED_DAYS_MAX = 3650,
    DAY_S = 86400
};

struct report {
    struct cloud *cloud;
    const char *part;
    struct arena arena, step; /* Of the page; of one record or bucket. */
    int64_t ends, since_s;
    uint64_t objects_max; /* Of one bucket. */
    json_t *findings, *unread;
    bool incomplete;      /* A finding or a failure could not be added. */
    const char *position; /* Where the part goes on; NULL: it is done. */
    struct error err;
};

static json_t *describe(const struct report *r, const char *kind, const char *project_id, const char *name)
{
    struct identity_project project = {.name = ""};

    if (project_id)
        (void)identity_project(r->cloud->services->identity, slice_str(project_id), &project);
    return json_pack("{s:s, s:s, s:s, s:s}", "kind", kind, "project_id", project_id ?: "", "project",
                     project.name, "name", name ?: "");
}

static void add_finding(void *report, const struct exposure *e)
{
    struct report *r = report;
    json_t *finding = describe(r, e->kind, e->project_id, e->name);
    char used[TIME_ISO_MAX];

    time_iso((uint64_t)e->used_s * 1000000, used);
    json_object_update_new(finding,
                           json_pack("{s:s, s:s, s:o}", "id", e->id ?: "", "detail", e->detail ?: "",
                                     "last_used_at", e->used_s ? json_sprintf("%.19sZ", used) : json_null()));
    if (json_array_size(r->findings) >= PAGE_FINDINGS_MAX || !json_object_get(finding, "id") ||
        json_array_append(r->findings, finding) != 0)
        r->incomplete = true;
    json_decref(finding);
}

static void add_unread(struct report *r, const char *project_id, const char *name, const char *why)
{
    json_t *entry = describe(r, r->part, project_id, name);

    r->incomplete |= json_object_set_new(entry, "error", json_string(why)) != 0;
    r->incomplete |= json_array_append_new(r->unread, entry) != 0;
}

/* Visits the records of a kind in the order of their IDs, from behind 'after'. 'visit' gets a copy. */
WAITS static int visit_records(struct report *r, struct mirror *mirror, const char *prefix, const char *after,
                               WAITS void (*visit)(struct report *r, const void *record))
{
    const struct index_query query = {.kind = mirror_kind_of(mirror, prefix)};

    for (;;) {
        const struct mirror_record *at = mirror_get(mirror, query.kind, after);

        do /* From the start, if that record is gone. */
            at = index_next(mirror, &query, at);
        while (at && strcmp(at->key + strlen(prefix), after) <= 0);
        if (!at)
            return 0;
        arena_reset(&r->step);
        const void *copy = record_copy(&r->step, at->message);
        if (!copy || !(after = arena_str(&r->arena, slice_str(at->key + strlen(prefix)))))
            return -ENOMEM;
        visit(r, copy);
        int rc = task_yield();
        if (rc || env_now(r->cloud->env) >= r->ends ||
            json_array_size(r->findings) >= PAGE_FINDINGS_MAX / 2) {
            r->position = after;
            return rc;
        }
    }
}

/* --- Users and keys. --- */

WAITS static int report_users(struct report *r, const char *after)
{
    (void)after;
    review_admins(r->cloud->services->identity, add_finding, r);
    int rc = review_uses(r->cloud->services->identity, r->since_s, add_finding, r);
    if (rc)
        add_unread(r, NULL, NULL, error_text(rc));
    return 0;
}

/* --- Ports. --- */

static const char *find_name(struct rest *service, const char *prefix, const char *id)
{
    const struct mirror *mirror = &service->mirror;
    const struct mirror_record *record = mirror_get(mirror, mirror_kind_of(mirror, prefix), id);

    return record ? record_text(record->message, "name") : NULL;
}

static void add_open_port(void *report, const Rs__NeutronPort *port, const char *address, const char *ranges)
{
    struct report *r = report;
    const struct services *s = r->cloud->services;
    const char *server = s->nova ? find_name(nova_rest(s->nova), "server/", port->device_id) : NULL;
    struct exposure e = {"open_port",
                         port->project_id,
                         server ? port->device_id : port->id,
                         server ?: port->name,
                         arena_printf(&r->step, "%s: %s", address, ranges),
                         0};

    if (port->balancer_id[0]) {
        e.kind = "open_balancer";
        e.id = port->balancer_id;
        e.name = find_name(neutron_rest(s->neutron), "lb/", e.id);
    }
    add_finding(r, &e);
}

WAITS static void visit_port(struct report *r, const void *record)
{
    const Rs__NeutronPort *port = record;
    int rc = open_ports_find(r->cloud->services->neutron, port, add_open_port, r);

    if (rc)
        add_unread(r, port->project_id, port->id,
                   rc == -E_LIMIT ? "its rules name too many different port numbers" : error_text(rc));
}

WAITS static int report_ports(struct report *r, const char *after)
{
    struct neutron *neutron = r->cloud->services->neutron;

    return neutron ? visit_records(r, neutron_mirror(neutron), "port/", after, visit_port) : 0;
}

/* --- Volumes, shares, servers and images. --- */

WAITS static void visit_volume(struct report *r, const void *record)
{
    const Rs__CinderVolume *v = record;

    if (!cinder_volume_encrypted(v))
        add_finding(r, &(struct exposure){v->share ? "plain_share" : "plain_volume", v->project_id, v->id,
                                          v->name, NULL, 0});
    for (size_t i = 0; v->share && i < v->share->n_rules; i++)
        if (open_to_world(v->share->rules[i]->access_to))
            add_finding(r, &(struct exposure){"open_share", v->project_id, v->id, v->name,
                                              v->share->rules[i]->access_to, 0});
}

WAITS static int report_volumes(struct report *r, const char *after)
{
    struct cinder *cinder = r->cloud->services->cinder;

    return cinder ? visit_records(r, &cinder_rest(cinder)->mirror, "volume/", after, visit_volume) : 0;
}

/* Only a disk knows whether it has a key. A shelved server's is in its image. */
WAITS static int has_plain_disk(struct report *r, const Rs__NovaServer *s, const Rs__NovaDisk *d,
                                bool *ret_plain)
{
    const struct services *services = r->cloud->services;
    struct disk_id id = disk_id_of(d->disk_id);
    struct disk_info info;
    int rc = disk_info(services->disks, &id, cloud_deadline(r->cloud, STEP_MS), &info, &r->err);

    if (rc == -ENOENT && d->boot_index == 0 && s->shelved_image[0]) {
        const struct cinder_images *images = glance_images(services->glance);

        rc = images->disk(images->ctx, s->shelved_image, "", &id, &r->err)
                 ?: disk_info(services->disks, &id, cloud_deadline(r->cloud, STEP_MS), &info, &r->err);
    }
    *ret_plain = rc == 0 && info.key.size == 0;
    return rc == -ENOENT ? 0 : rc;
}

WAITS static void visit_server(struct report *r, const void *record)
{
    const Rs__NovaServer *s = record;
    bool plain = false;
    int rc = 0;

    for (size_t i = 0; i < s->n_disks && rc == 0 && !plain; i++)
        if (!s->disks[i]->volume_id[0] && strcmp(s->disks[i]->kind, "iso") != 0)
            rc = has_plain_disk(r, s, s->disks[i], &plain);
    if (rc)
        add_unread(r, s->project_id, s->name, error_text(rc));
    if (plain)
        add_finding(r, &(struct exposure){"plain_server", s->project_id, s->id, s->name, NULL, 0});
    if (strcmp(s->vm_state, "suspended") == 0) /* libvirt cannot encrypt the file. */
        add_finding(r, &(struct exposure){"plain_memory", s->project_id, s->id, s->name, s->host, 0});
}

WAITS static int report_servers(struct report *r, const char *after)
{
    struct nova *nova = r->cloud->services->nova;

    return nova ? visit_records(r, &nova_rest(nova)->mirror, "server/", after, visit_server) : 0;
}

WAITS static void visit_image(struct report *r, const void *record)
{
    const Rs__GlanceImage *image = record;

    for (size_t i = 0; i <= image->n_copies; i++) {
        const Rs__GlanceCopy *copy = i < image->n_copies ? image->copies[i] : image->staged;
        struct disk_info info;

        if (!copy || !copy->disk[0])
            continue;
        struct disk_id id = disk_id_of(copy->disk);
        int rc = disk_info(r->cloud->services->disks, &id, cloud_deadline(r->cloud, STEP_MS), &info, &r->err);
        if (rc == -ENOENT || (rc == 0 && info.key.size))
            continue;
        if (rc)
            add_unread(r, image->owner, image->name, error_text(rc));
        else
            add_finding(r, &(struct exposure){"plain_image", image->owner, image->id, image->name, NULL, 0});
        return;
    }
}

WAITS static int report_images(struct report *r, const char *after)
{
    struct glance *glance = r->cloud->services->glance;

    return glance ? visit_records(r, &glance_rest(glance)->mirror, "image/", after, visit_image) : 0;
}

/* --- Buckets. --- */

static void add_of_bucket(struct report *r, struct exposure bucket, const char *kind, struct slice detail)
{
    bucket.kind = kind;
    bucket.detail = arena_str(&r->step, detail);
    add_finding(r, &bucket);
}

WAITS static int examine_settings(struct report *r, const struct container *c, struct exposure bucket)
{
    static const char *const names[] = {"",
                                        "policy",
                                        "ACL",
                                        "policy, ACL",
                                        "Swift ACL",
                                        "policy, Swift ACL",
                                        "ACL, Swift ACL",
                                        "policy, ACL, Swift ACL"};
    unsigned ways;
    int rc = bucket_public_ways(r->cloud->services->objects, c, cloud_deadline(r->cloud, STEP_MS), &r->step,
                                &ways, &r->err);

    if (rc)
        return rc;
    if (ways)
        add_of_bucket(r, bucket, "public_bucket", slice_str(names[ways]));
    if (container_document(c, S3_DOC_WEBSITE).size)
        add_of_bucket(r, bucket, "website", SLICE("S3"));
    else if (ways && (container_setting(c, "web-index", &r->step).size ||
                      container_setting(c, "web-listings", &r->step).size))
        add_of_bucket(r, bucket, "website", SLICE("Swift"));
    if (container_encryption(c).kind == ENCRYPTION_NONE)
        add_of_bucket(r, bucket, "plain_bucket", SLICE(""));
    return 0;
}

/* How far a bucket's objects and their older versions are examined. In a marker: "SEEN/FOUND/VERSION/NAME IN HEX". */
enum { FOUND_PUBLIC = 1, FOUND_PLAIN = 2 };
struct object_cursor {
    uint64_t seen, found;
    char version[VERSION_TEXT_MAX + 1];
    uint8_t name[OBJECT_NAME_MAX];
    size_t name_size;
};

static bool parse_cursor(struct slice text, struct object_cursor *ret)
{
    struct version_ref unused;

    if (!slice_u64(slice_cut(&text, '/'), &ret->seen) || !slice_u64(slice_cut(&text, '/'), &ret->found))
        return false;
    struct slice version = slice_cut(&text, '/');
    snprintf(ret->version, sizeof ret->version, "%.*s", SLICE_ARG(version));
    ret->name_size = text.size / 2;
    return version_parse(version, &unused) == 0 && ret->name_size <= sizeof ret->name &&
           hex_decode(ret->name, ret->name_size, text);
}

static int pause_in_bucket(struct report *r, const struct container *c, const struct object_cursor *at)
{
    char name[2 * OBJECT_NAME_MAX + 1];

    hex_encode(name, at->name, at->name_size);
    r->position =
        arena_printf(&r->arena, "%.*s/%.*s/%llu/%llu/%s/%s", SLICE_ARG(c->account), SLICE_ARG(c->name),
                     (unsigned long long)at->seen, (unsigned long long)at->found, at->version, name);
    return r->position ? 0 : -ENOMEM;
}

/* What more objects could add to the report. */
static uint64_t still_sought(const struct container *c, const struct object_cursor *at)
{
    uint64_t sought = guard_public_acls_count(c->config) ? FOUND_PUBLIC : 0;

    if (container_encryption(c).kind != ENCRYPTION_NONE)
        sought |= FOUND_PLAIN;
    return sought & ~at->found;
}

WAITS static int examine_listing(struct report *r, struct container *c, struct exposure bucket,
                                 struct object_cursor *at, struct arena *arena, bool *ret_more)
{
    uint64_t left = r->objects_max - at->seen;
    struct version_range range = {.after = slice_of(at->name, at->name_size),
                                  .after_version_given = at->version[0],
                                  .limit = left < OBJECTS_AT_ONCE ? (uint32_t)left : OBJECTS_AT_ONCE};
    struct version_page page;
    int rc = version_parse(slice_str(at->version), &range.after_version)
                 ?: object_list_versions(r->cloud->services->objects, c, &range,
                                         cloud_deadline(r->cloud, STEP_MS), arena, &page, &r->err);

    if (rc)
        return rc;
    for (uint32_t i = 0; i < page.count; i++) {
        const struct version_item *item = &page.items[i];
        uint64_t found = object_acl_is_public(c, item->meta) ? FOUND_PUBLIC : 0;

        if (!item->meta->encryption && object_size_of(item->meta, item->stored))
            found |= FOUND_PLAIN;
        found &= item->meta->delete_marker ? 0 : still_sought(c, at);
        at->found |= found;
        at->seen++;
        at->name_size = item->name.size;
        memcpy(at->name, item->name.data, item->name.size);
        version_text(item->meta, at->version);
        if (!found)
            continue;
        struct slice name =
            item->current
                ? item->name
                : slice_str(arena_printf(arena, "%.*s (version %s)", SLICE_ARG(item->name), at->version));
        if (found & FOUND_PUBLIC)
            add_of_bucket(r, bucket, "public_objects", name);
        if (found & FOUND_PLAIN)
            add_of_bucket(r, bucket, "plain_objects", name);
    }
    *ret_more = page.more;
    return 0;
}

WAITS static int examine_objects(struct report *r, struct container *c, struct exposure bucket,
                                 struct object_cursor *at)
{
    uint64_t seen_before = at->seen;
    struct arena arena;
    bool more = true;
    int rc = 0;

    arena_init(&arena, ARENA_MAX);
    while (rc == 0 && more && !r->position && still_sought(c, at)) {
        if (at->seen >= r->objects_max) {
            add_unread(
                r, bucket.project_id, bucket.name,
                arena_printf(&arena,
                             "only %llu of its objects were examined; see 'ringstack exposure --objects'",
                             (unsigned long long)at->seen));
            break;
        }
        if (at->seen > seen_before && env_now(r->cloud->env) >= r->ends)
            rc = pause_in_bucket(r, c, at);
        else
            rc = examine_listing(r, c, bucket, at, &arena, &more);
        arena_reset(&arena);
    }
    arena_done(&arena);
    return rc;
}

static const char *project_of(struct report *r, struct slice account)
{
    (void)slice_cut(&account, '_');
    return arena_str(&r->step, account);
}

WAITS static int examine_bucket(struct report *r, struct slice account, struct slice name,
                                struct object_cursor *at)
{
    struct container *c = NULL;

    arena_reset(&r->step);
    const struct exposure bucket = {.project_id = project_of(r, account), .name = arena_str(&r->step, name)};
    int rc = container_open(r->cloud->services->objects, account, name, true,
                            cloud_deadline(r->cloud, STEP_MS), &c, &r->err);
    if (rc == 0 && at->seen == 0)
        rc = examine_settings(r, c, bucket);
    if (rc == 0)
        rc = examine_objects(r, c, bucket, at);
    container_unref(c);
    if (rc && rc != -ENOENT)
        add_unread(r, bucket.project_id, bucket.name, error_text(rc));
    return task_cancelled() ? -ECANCELED : 0;
}

WAITS static int visit_bucket(void *report, struct slice account, struct slice name)
{
    return examine_bucket(report, account, name, &(struct object_cursor){0});
}

static void add_unlisted(void *report, struct slice account)
{
    add_unread(report, project_of(report, account), NULL, "the project's buckets cannot be listed");
}

WAITS static int report_buckets(struct report *r, const char *after)
{
    struct bucket_page page = {
        r->cloud, &r->arena,     .ends = r->ends, .bucket = visit_bucket, .unlisted = add_unlisted,
        .arg = r, .err = &r->err};
    struct slice cursor = slice_str(after), account = slice_cut(&cursor, '/'), name = slice_cut(&cursor, '/');
    struct object_cursor at = {0};

    if (cursor.size && !parse_cursor(cursor, &at))
        return -E_SYNTAX;
    int rc = cursor.size ? examine_bucket(r, account, name, &at) : 0;
    if (rc || r->position)
        return rc;
    /* A bucket pauses only when the page's time is over, so the walk ends with that bucket too. */
    rc = bucket_page_visit(&page, slice_of(after, strlen(after) - (cursor.size ? cursor.size + 1 : 0)));
    r->position = r->position ?: page.marker;
    return rc;
}

/* --- Pages. --- */

static const struct {
    const char *name;
    WAITS int (*run)(struct report *r, const char *after);
} parts[] = {{"users", report_users},
             {"ports", report_ports},
             {"volumes", report_volumes},
             {"servers", report_servers},
             {"images", report_images},
             {"buckets", report_buckets},
             {NULL, NULL}};

WAITS static int answer_page(struct report *r, size_t part, const char *after, json_t **ret_answer)
{
    r->part = parts[part].name;
    int rc = parts[part].run(r, after);

    if (rc)
        return rc;
    if (r->incomplete) {
        r->incomplete = false;
        add_unread(r, NULL, NULL, "some findings did not fit into the answer");
    }
    const char *next = r->position ? r->part : parts[part + 1].name;
    *ret_answer = r->incomplete
                      ? NULL
                      : json_pack("{s:O, s:O, s:o}", "findings", r->findings, "unread", r->unread, "marker",
                                  next ? json_sprintf("%s/%s", next, r->position ?: "") : json_null());
    return *ret_answer ? 0 : -ENOMEM;
}

int exposure_call(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    const char *marker = json_text_of(request, "marker"), *slash = strchr(marker, '/');
    struct slice days_text = json_slice(json_object_get(request, "unused_days"));
    struct slice objects_text = json_slice(json_object_get(request, "objects"));
    uint64_t days = UNUSED_DAYS, objects = OBJECTS_PER_BUCKET;
    size_t part = 0;

    if (days_text.data && (!slice_u64(days_text, &days) || days == 0 || days > UNUSED_DAYS_MAX))
        return error_set(err, -E_SYNTAX, "unused_days is a number from 1 to %d", UNUSED_DAYS_MAX);
    if (objects_text.data && (!slice_u64(objects_text, &objects) || objects == 0))
        return error_set(err, -E_SYNTAX, "objects is a number from 1 on");
    while (marker[0] && parts[part].name &&
           !(slash && slice_is(slice_of(marker, (size_t)(slash - marker)), parts[part].name)))
        part++;
    if (!parts[part].name)
        return error_set(err, -E_SYNTAX, "the marker is not that of a page of this report");
    int rc = proxy_call_begin(cloud, err);
    if (rc)
        return rc;
    struct report r = {cloud,
                       .ends =
                           cloud_deadline(cloud, timer_override_s("exposure-page", PAGE_S) * INT64_C(1000)),
                       .objects_max = objects,
                       .since_s = cloud_wall_s(cloud) - (int64_t)days * DAY_S,
                       .findings = json_array(),
                       .unread = json_array()};
    arena_init(&r.arena, ARENA_MAX);
    arena_init(&r.step, ARENA_MAX);
    rc = answer_page(&r, part, slash ? slash + 1 : "", ret_answer);
    json_decref(r.findings);
    json_decref(r.unread);
    arena_done(&r.arena);
    arena_done(&r.step);
    return rc ? error_set(err, rc, "the %s cannot be examined: %s", r.part, error_text(rc)) : 0;
}
