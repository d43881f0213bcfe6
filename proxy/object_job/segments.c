/* proxy/object_job/segments.c - which objects are segments of Swift's large objects.
 *
 * A segment does not know its manifests, so all buckets of the project are listed. Segments are kept as hashes: a
 * collision can only make an unused object stay. */
#include <stdlib.h>
#include <xxhash.h>

#include "proxy/object/manifest.h"
#include "proxy/object_job/private.h"

enum { USES_FIRST = 1024, USES_MAX = 4 * 1024 * 1024, SEED_OF_OBJECT = 0, SEED_OF_PREFIX = 1 };
enum { NUMBER_DIGITS_MIN = 6 };

struct segment_use {
    uint64_t hash;
    const char *user;
};

bool bucket_holds_segments(struct slice name)
{
    const struct slice end = SLICE("segments");

    return name.size >= end.size && memcmp(name.data + name.size - end.size, end.data, end.size) == 0;
}

/* Clients number the segments of a file from zero or one, in a fixed width: "NAME/00000001". */
bool looks_like_segment(struct slice bucket, struct slice name)
{
    size_t at = name.size;

    while (at > 0 && name.data[at - 1] >= '0' && name.data[at - 1] <= '9')
        at--;
    return bucket_holds_segments(bucket) || (name.size - at >= NUMBER_DIGITS_MIN && at > 0 &&
                                             name.data[at - 1] == '/' && name.data[at] == '0');
}

/* --- One manifest. --- */

int segments_read(struct job_step *step, struct container *bucket, const struct version_item *item,
                  bool only_as_listed, Rs__SegmentList **ret_list)
{
    struct s3_call *c = &step->call;
    struct version_ref version;
    char text[VERSION_TEXT_MAX + 1];
    struct object object;
    int rc = version_parse(version_text(item->meta, text), &version);

    if (rc == 0)
        rc = object_read_version(c->os, bucket, item->name, &version, ROW_FULL, s3_deadline(c), c->arena,
                                 &object, &c->err);
    if (rc == 0 &&
        (!object.meta->manifest || (only_as_listed && object.meta->modified_us != item->meta->modified_us)))
        rc = -ENOENT; /* It was replaced since the listing. */
    if (rc == 0)
        rc = s3_encryption_open(c, bucket, &object, c->arena);
    return rc ? rc : manifest_segments(c->os, &object, s3_body_deadline(c), c->arena, ret_list, &c->err);
}

int segments_place(struct job_step *step, const Rs__ObjectMeta *meta, struct slice *ret_bucket,
                   struct slice *ret_name)
{
    struct symlink link = symlink_of(meta);
    struct slice place = link.target.size ? link.target : manifest_where(meta);

    *ret_bucket = *ret_name = SLICE_NONE;
    if (place.size == 0)
        return 0;
    int rc = stored_name_decode(step->call.arena, place, ret_name);
    if (rc == 0)
        *ret_bucket = slice_cut(ret_name, '/');
    return rc;
}

/* --- The set. --- */

static uint64_t hash_segment(struct slice bucket, struct slice name, uint64_t seed)
{
    return XXH3_64bits_withSeed(name.data, name.size, XXH3_64bits_withSeed(bucket.data, bucket.size, seed));
}

static int add_use(struct segment_uses *uses, uint64_t hash, const char *user)
{
    if (uses->count == USES_MAX || user == NULL) {
        uses->in_doubt = true;
        return 0;
    }
    if (uses->count == uses->capacity) {
        size_t capacity = uses->capacity ? 2 * uses->capacity : USES_FIRST;
        struct segment_use *items = reallocarray(uses->items, capacity, sizeof *items);

        if (items == NULL)
            return -ENOMEM;
        uses->items = items;
        uses->capacity = capacity;
    }
    uses->items[uses->count++] = (struct segment_use){hash, user};
    return 0;
}

WAITS static int add_manifest(struct job_step *step, struct container *bucket,
                              const struct version_item *item)
{
    struct segment_uses *uses = &step->run->uses;
    const struct s3_need listing = {.action = S3_DO_LIST_BUCKET, .bucket = bucket->name};
    struct slice shown = s3_may(&step->call, bucket, &listing, NULL) ? item->name : SLICE("...");
    const char *user = arena_printf(&uses->names, "%.*s/%.*s", SLICE_ARG(bucket->name), SLICE_ARG(shown));
    Rs__SegmentList *list = NULL;

    if (manifest_kind(item->meta) == MANIFEST_DYNAMIC) {
        struct slice holder, prefix;
        int rc = segments_place(step, item->meta, &holder, &prefix);

        uses->has_prefixes = true;
        return rc ? rc : add_use(uses, hash_segment(holder, prefix, SEED_OF_PREFIX), user);
    }
    int rc = segments_read(step, bucket, item, false, &list);
    if (rc > 0 || rc == -E_CORRUPT || rc == -E_UNAUTHORIZED) {
        uses->in_doubt = true;
        return 0;
    }
    for (size_t i = 0; rc == 0 && i < list->n_segments; i++) {
        const Rs__Segment *segment = list->segments[i];

        rc = add_use(uses,
                     hash_segment(pb_slice(segment->container), pb_slice(segment->object), SEED_OF_OBJECT),
                     user);
    }
    return rc == -ENOENT ? 0 : rc;
}

WAITS static int add_page(struct job_run *run, struct container *bucket, const struct version_page *page)
{
    bool deletes_here = !job_renames(run->job) && slice_equal(bucket->name, run->bucket->name);

    for (uint32_t i = 0; i < page->count; i++) {
        const struct version_item *item = &page->items[i];
        struct job_step step;

        if (manifest_kind(item->meta) == MANIFEST_NONE)
            continue;
        if (deletes_here && job_covers(run->job, item) && job_destroys(run, item))
            continue;
        job_step_begin(&step, run);
        int rc = job_step_end(&step, add_manifest(&step, bucket, item));
        if (rc)
            return rc;
    }
    return 0;
}

WAITS static int add_bucket(struct job_step *step, struct slice name)
{
    struct s3_call *c = &step->call;
    struct container *bucket = NULL;
    int rc = container_open(c->os, step->run->bucket->account, name, true, s3_deadline(c), &bucket, &c->err);

    if (rc)
        return rc == -ENOENT ? 0 : rc;
    rc = job_walk(step->run, bucket, SLICE_NONE, false, add_page);
    container_unref(bucket);
    return rc;
}

WAITS static int add_account(struct job_step *step)
{
    struct s3_call *c = &step->call;
    struct row_range range = {.limit = JOB_PAGE};
    uint8_t last[CONTAINER_NAME_MAX];
    int rc = 0;

    for (bool more = true; more && rc == 0; arena_reset(c->arena)) {
        struct container_item *items = NULL;
        uint32_t count = 0;

        rc = account_list(c->os, step->run->bucket->account, &range, s3_deadline(c), c->arena, &items, &count,
                          &more, &c->err);
        for (uint32_t i = 0; rc == 0 && i < count; i++) {
            assert(items[i].name.size <= sizeof last);
            range.after = slice_of(memcpy(last, items[i].name.data, items[i].name.size), items[i].name.size);
            rc = add_bucket(step, items[i].name);
        }
        more = more && count > 0;
    }
    return rc;
}

static int compare_uses(const void *a, const void *b)
{
    uint64_t x = ((const struct segment_use *)a)->hash, y = ((const struct segment_use *)b)->hash;

    return (x > y) - (x < y);
}

int segment_uses_find(struct job_run *run)
{
    struct segment_uses *uses = &run->uses;
    struct job_step step;

    if (uses->known)
        return 0;
    uses->known = true;
    arena_init(&uses->names, JOB_ARENA_MAX);
    job_step_begin(&step, run);
    int rc = job_step_end(&step, add_account(&step));
    if (rc)
        segment_uses_done(uses);
    else if (uses->count)
        qsort(uses->items, uses->count, sizeof *uses->items, compare_uses);
    return rc;
}

static const char *find_user(const struct segment_uses *uses, uint64_t hash)
{
    const struct segment_use key = {.hash = hash};
    const struct segment_use *use =
        uses->count ? bsearch(&key, uses->items, uses->count, sizeof key, compare_uses) : NULL;

    return use ? use->user : NULL;
}

const char *segment_user(const struct segment_uses *uses, struct slice bucket, struct slice name)
{
    const char *user = find_user(uses, hash_segment(bucket, name, SEED_OF_OBJECT));

    for (size_t size = 0; user == NULL && uses->has_prefixes && size <= name.size; size++)
        user = find_user(uses, hash_segment(bucket, slice_of(name.data, size), SEED_OF_PREFIX));
    return user;
}

void segment_uses_done(struct segment_uses *uses)
{
    if (uses->known)
        arena_done(&uses->names);
    free(uses->items);
    *uses = (struct segment_uses){0};
}

int segment_check_unused(struct job_step *step, const struct version_item *item)
{
    const struct job_run *run = step->run;
    const char *user = segment_user(&run->uses, run->bucket->name, item->name);

    if (!item->current || item->meta->delete_marker)
        return 0;
    if (user)
        return job_refuse(step,
                          "The large file \"%s\" has its data here, in \"%.*s\". Delete that file first.",
                          user, SLICE_ARG(item->name));
    if (run->uses.in_doubt && bucket_holds_segments(run->bucket->name))
        return job_refuse(step,
                          "Not all large files of this project can be read. One may have its data here.");
    return 0;
}
