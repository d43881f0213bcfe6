/* compute/image/import.c - the agent of imports: it brings an image's bytes into one store after the other.
 *
 * The record says what is left to do, so that a process may die anywhere. The first store gets them from where they are: staged, at a URL, in
 * another image; the others from the first, and what comes out must have the same sums. */
#include <openssl/evp.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/schedule/flow_usage.h"
#include "base/log.h"
#include "base/progress.h"
#include "base/text.h"
#include "compute/image/checksums.h"
#include "compute/image/import.h"
#include "base/http/fetch.h"
#include "identity/encryption.h"

enum { IMPORTS_AT_ONCE = 4, IMPORT_TRIES_MAX = 4, IMPORT_REDIRECTS_MAX = 10 };
#define REGION "RegionOne"

struct step {
    struct glance         *glance;
    const Rs__GlanceImage *image, *source;   /* As they were when it began; of glance-download. */
    Rs__GlanceCopy        *copy;             /* To be. */
    struct image_sink     *sink;
    struct image_sums      sums;
    struct image_disk      inside;
    uint8_t               *list;             /* Of published checksums. */
    size_t                 list_size;
    EVP_MD_CTX            *digest;           /* Of a download that is compared with one of them. */
    struct slice           piece;
    bool                   adopted;          /* It is the staged one. */
    int                    rc;
    struct error           err;
};

/* --- What a step changes. --- */

static int plan(void *ctx, struct txn *txn, Rs__GlanceImage *image)
{
    struct step *s = ctx;

    if (image->import == NULL || image->import->over)
        return -EALREADY;
    if (image->incoming)   /* Of an attempt that a crash has cut off. */
        glance_trash(txn, s->glance->options.env, image->incoming, "");
    image->incoming = s->copy;
    return 0;
}

static int add_copy(struct arena *arena, Rs__GlanceImage *image, Rs__GlanceCopy *copy)
{
    return ARRAY_APPEND(arena, image->copies, image->n_copies, copy);
}

/* Nothing of it counts: what came so far goes, unless it was staged, to be imported again. */
static void undo(struct step *s, struct txn *txn, Rs__GlanceImage *image)
{
    if (strcmp(image->import->method, "copy-image") == 0)
        return;
    for (size_t i = 0; i < image->n_copies; i++)
        glance_trash(txn, s->glance->options.env, image->copies[i], "");
    image->n_copies = 0;
    image->size = image->staged ? image->size : 0;
    image->virtual_size = 0;
    image->status = image->staged ? "uploading" : "queued";
}

/* The way a property of another image is taken along. */
static bool travels(const char *name)
{
    static const char *const kinds[] = { "hw_", "trait:", "os_distro", "os_secure_boot", "os_type", IMAGE_SECRET_PROPERTY };

    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++)
        if (strncmp(name, kinds[i], strlen(kinds[i])) == 0)
            return true;
    return false;
}

static int take_properties(struct arena *arena, Rs__GlanceImage *image, const Rs__GlanceImage *from)
{
    Rs__RestPair **all = arena_array(arena, Rs__RestPair *, image->n_properties + from->n_properties);
    size_t         count = 0;

    if (all == NULL && image->n_properties + from->n_properties)
        return -ENOMEM;
    for (size_t i = 0; i < image->n_properties; i++)
        if (!travels(image->properties[i]->name) || !rest_pair(from->properties, from->n_properties, image->properties[i]->name))
            all[count++] = image->properties[i];
    for (size_t i = 0; i < from->n_properties && count < REST_PAIRS_MAX; i++)
        if (travels(from->properties[i]->name))
            all[count++] = from->properties[i];
    image->properties = all;
    image->n_properties = count;
    image->disk_format = from->disk_format;
    image->container_format = from->container_format;
    return 0;
}

/* One store has it, or never will. */
static int done(void *ctx, struct txn *txn, Rs__GlanceImage *image)
{
    struct step      *s = ctx;
    struct env       *env = s->glance->options.env;
    Rs__GlanceImport *import = image->import;

    if (import == NULL || import->over || import->n_left == 0 || strcmp(import->left[0], s->copy->store) != 0)
        return -EALREADY;
    char *store = import->left[0];
    import->left++;
    import->n_left--;
    image->incoming = NULL;
    if (s->rc == 0) {
        if (image->n_copies == 0 && !s->adopted && !image->staged) {
            image->size = (int64_t)s->sums.size;
            image->checksum = s->sums.checksum;
            image->hash = s->sums.hash;
        }
        if (add_copy(txn->arena, image, s->copy) || (s->source && take_properties(txn->arena, image, s->source)) ||
            (image->n_copies == 1 && glance_note_disk(txn->arena, image, &s->inside)))
            return -ENOMEM;
        image->staged = s->adopted ? NULL : image->staged;
    } else {
        if (texts_add(txn->arena, &import->failed, &import->n_failed, store))
            return -ENOMEM;
        if (!s->adopted)
            glance_trash(txn, env, s->copy, "");
    }
    bool fails = s->rc && (!import->lenient || (import->n_left == 0 && image->n_copies == 0));
    if (!fails && import->n_left)
        return 0;
    import->n_left = 0;
    import->over = true;
    if (fails) {
        undo(s, txn, image);
    } else {
        image->status = strcmp(image->status, "importing") == 0 ? "active" : image->status;
        glance_trash(txn, env, image->staged, "");
        image->staged = NULL;
    }
    import_task_end(txn, env, import->task, fails ? s->err.text[0] ? s->err.text : error_text(s->rc) : NULL);
    return 0;
}

/* --- Bytes. --- */

static bool image_exists(void *ctx)
{
    const struct step *s = ctx;

    return mirror_get(&s->glance->rest.mirror, IMAGE, s->image->id) != NULL;
}

WAITS static int take(void *ctx, struct slice bytes, struct error *err)
{
    struct step *s = ctx;

    if (!image_exists(s))
        return error_set(err, -ENOENT, "the image was deleted");
    s->sums.size += bytes.size;
    if (s->sums.size > GLANCE_SIZE_MAX)
        return error_set(err, -E_LIMIT, "an image has up to %llu bytes", (unsigned long long)GLANCE_SIZE_MAX);
    return image_sink_write(s->sink, bytes, err);
}

/* Is it one of the words? Names of hosts have no case. */
/* Only the Internet, by its usual ports, and what the operator named. */
static bool allowed(void *ctx, const char *origin, const char *address, bool global)
{
    const struct glance_options *o = &((struct step *)ctx)->glance->options;
    const char                  *port = strrchr(address, ':');

    return http_fetch_listed(o->sources, origin) || (global && (strcmp(port, ":80") == 0 || strcmp(port, ":443") == 0));
}

WAITS static int download(struct step *s, const char *url, int (*taker)(void *, struct slice, struct error *))
{
    struct env       *env = s->glance->options.env;
    struct http_fetch fetch = { .allowed = allowed, .take = taker, .wanted = image_exists, .ctx = s, .redirects_max = IMPORT_REDIRECTS_MAX,
                                .deadline = TASK_FOREVER };

    return http_fetch(env, url, &fetch, &s->err);
}

static int take_list(void *ctx, struct slice bytes, struct error *err)
{
    struct step *s = ctx;

    if (bytes.size > CHECKSUMS_BYTES_MAX - s->list_size)
        return error_set(err, -E_LIMIT, "it is longer than %d bytes", CHECKSUMS_BYTES_MAX);
    memcpy(s->list + s->list_size, bytes.data, bytes.size);
    s->list_size += bytes.size;
    return 0;
}

static void digest_piece(void *ctx)
{
    struct step *s = ctx;

    EVP_DigestUpdate(s->digest, s->piece.data, s->piece.size);
}

WAITS static int take_and_digest(void *ctx, struct slice bytes, struct error *err)
{
    struct step *s = ctx;

    s->piece = bytes;
    int rc = env_work(s->glance->options.env, WORK_CPU, digest_piece, s);
    return rc ? rc : take(s, bytes, err);
}

WAITS static int download_checked(struct step *s, const char *list_url)
{
    uint8_t published[CHECKSUM_SHA512], found[EVP_MAX_MD_SIZE];

    s->list = malloc(CHECKSUMS_BYTES_MAX);
    int    rc = s->list ? download(s, list_url, take_list) : -ENOMEM;
    size_t size = rc ? 0 : checksums_find(slice_of(s->list, s->list_size), s->image->import->uri, published);
    free(s->list);
    if (rc) {
        struct error why = s->err;
        return error_set(&s->err, rc, "the list of checksums: %s", why.text[0] ? why.text : error_text(rc));
    }
    if (size == 0)
        return error_set(&s->err, -EINVAL, "the list of checksums has no SHA-256 or SHA-512 of this file");
    s->digest = EVP_MD_CTX_new();
    rc = s->digest && EVP_DigestInit_ex(s->digest, size == CHECKSUM_SHA256 ? EVP_sha256() : EVP_sha512(), NULL) ? 0 : -ENOMEM;
    if (rc == 0)
        rc = download(s, s->image->import->uri, take_and_digest);
    if (rc == 0 && (!EVP_DigestFinal_ex(s->digest, found, NULL) || memcmp(found, published, size) != 0))
        rc = error_set(&s->err, -E_CORRUPT, "the download does not match its published checksum");
    EVP_MD_CTX_free(s->digest);
    return rc;
}

WAITS static int copy_from(struct step *s, const Rs__GlanceImage *image, const Rs__GlanceCopy *copy)
{
    struct glance_options *o = &s->glance->options;
    struct disk_id         disk = disk_id_of(copy->disk);
    struct image_source    source = { 0 };
    struct slice           bytes;
    struct disk_info       info;
    int64_t                deadline = env_now(o->env) + GLANCE_CALL_MS * NS_PER_MS;
    int rc = disk_info(o->disks, &disk, deadline, &info, &s->err) ?: image_source_open(o->disks, &disk, 0, (uint64_t)image->size, deadline, &source, &s->err);

    if (rc == 0 && info.key.size)
        image_sink_encrypt(s->sink);
    do {
        if (rc == 0)
            rc = image_source_next(&source, &bytes, &s->err);
        if (rc == 0)
            rc = take(s, bytes, &s->err);
    } while (rc == 0 && bytes.size);
    image_source_close(&source);
    return rc;
}

/* There is one region, this one; and whoever asked must see the image. */
static const Rs__GlanceImage *find_source(struct step *s, struct arena *arena)
{
    const Rs__GlanceImport     *import = s->image->import;
    const struct mirror_record *record = mirror_get(&s->glance->rest.mirror, IMAGE, import->source);
    struct rest_call            who = { .admin = import->admin, .project = import->project };

    if (strcmp(import->region, REGION) != 0 || (import->interface[0] && strstr("public internal admin", import->interface) == NULL))
        error_set(&s->err, -ENOENT, "there is no image service in region %.64s", import->region);
    else if (record == NULL || !glance_sees(&who, IMAGE_OF(record)) || strcmp(IMAGE_OF(record)->status, "active") != 0)
        error_set(&s->err, -ENOENT, "there is no active image %s there", import->source);
    else
        return record_copy(arena, record->message);
    return NULL;
}

WAITS static int fill(struct step *s, struct arena *arena)
{
    const Rs__GlanceImage *image = s->image;
    const char            *list_url = rest_pair(image->properties, image->n_properties, CHECKSUMS_PROPERTY);

    if (image->n_copies)
        return copy_from(s, image, image->copies[0]);
    if (image->staged)
        return copy_from(s, image, image->staged);
    if (strcmp(image->import->method, "web-download") == 0)
        return list_url ? download_checked(s, list_url) : download(s, image->import->uri, take);
    s->source = find_source(s, arena);
    return s->source ? copy_from(s, s->source, s->source->copies[0]) : -ENOENT;
}

WAITS static int store(struct step *s, struct arena *arena)
{
    struct glance_options *o = &s->glance->options;
    const struct policy   *policy = glance_store(s->glance, slice_str(s->copy->store));
    struct disk_id         disk = disk_id_of(s->copy->disk);
    bool                   known = s->image->n_copies || s->image->staged;

    if (policy == NULL)
        return error_set(&s->err, -EINVAL, "there is no store '%s'", s->copy->store);
    int rc = image_sink_new(o->env, o->disks, &disk, policy->index, known ? (uint64_t)s->image->size : 0, &s->sink);
    if (rc == 0 && encryption_is_required(s->glance->rest.identity, s->image->owner))
        image_sink_encrypt(s->sink);
    if (rc == 0)
        rc = fill(s, arena);
    if (rc == 0)
        rc = image_sink_end(s->sink, &s->sums, &s->err);
    s->sink = image_sink_free(s->sink);
    if (rc == 0 && known && s->image->hash[0] && strcmp(s->sums.hash, s->image->hash) != 0)
        rc = error_set(&s->err, -E_CORRUPT, "the copy is not what the image was");
    if (rc == 0 && s->image->n_copies == 0)
        rc = glance_examine(s->glance, &disk, s->sums.size, s->source ? s->source : s->image, &s->inside, &s->err);
    return rc;
}

/* --- The agent. --- */

static bool may_pass(int rc, uint32_t tries)
{
    return rc == -ECANCELED || (tries < IMPORT_TRIES_MAX && (rc == -ENOMEM || rc == -E_OVERLOAD || rc == -E_UNSURE || rc == -E_FENCED));
}

WAITS static int make_import(void *ctx, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    struct glance              *g = ctx;
    const struct mirror_record *record = mirror_find(&g->rest.mirror, IMAGE, key);
    struct step                *s = arena_new(arena, struct step);
    char                        id[UUID_TEXT_MAX];

    if (record == NULL || s == NULL)
        return record ? -ENOMEM : 0;
    *s = (struct step) { .glance = g, .image = record_copy(arena, record->message) };
    if (s->image == NULL)
        return -ENOMEM;
    const Rs__GlanceImport *import = s->image->import;
    if (import == NULL || import->over || import->n_left == 0)
        return 0;
    task_set_job(FLOW_JOB_IMPORT, FLOW_BULK);
    task_set_flow(flow_for_subject(g->options.env, task_flow(), slice_str(s->image->owner), FLOW_SUBJECT_IMAGE, slice_str(s->image->id)));
    progress_begin(g->options.env, "import", "image %s", s->image->id);
    const Rs__GlanceCopy *staged = s->image->staged;
    s->adopted = staged && s->image->n_copies == 0 && strcmp(staged->store, import->left[0]) == 0;
    uuid_new(g->options.env, id);
    s->copy = glance_copy_new(arena, import->left[0], s->adopted ? staged->disk : id);
    if (s->copy == NULL)
        return -ENOMEM;
    if (s->adopted) {
        struct disk_id disk = disk_id_of(staged->disk);
        s->rc = glance_examine(g, &disk, (uint64_t)s->image->size, s->image, &s->inside, &s->err);
    } else {
        int rc = glance_change(g, s->image->id, plan, s, arena);
        if (rc)
            return rc == -EALREADY || rc == -ENOENT ? 0 : rc;
        s->rc = store(s, arena);
    }
    if (s->rc && may_pass(s->rc, tries)) {
        *err = s->err;
        return s->rc;
    }
    if (s->rc)
        log_info("image.import_failed", "image=%s store=%s error=%s why=\"%s\"", s->image->id, s->copy->store, error_name(s->rc), s->err.text);
    int rc = glance_change(g, s->image->id, done, s, arena);
    if (rc == -ENOENT && !s->adopted)   /* The image was deleted meanwhile, perhaps before there was a disk. */
        rc = glance_trash_now(g, s->copy, arena);
    return rc == -EALREADY || rc == -ENOENT ? 0 : rc;
}

static bool wants(void *ctx, const struct mirror_record *record)
{
    const Rs__GlanceImport *import = IMAGE_OF(record)->import;

    (void)ctx;
    return import && !import->over;
}

int glance_imports_start(struct glance *g, struct error *err)
{
    struct agent_options options = { .mirror = &g->rest.mirror, .name = "imports", .kind = IMAGE, .alone = true, .at_once = IMPORTS_AT_ONCE,
                                     .wants = wants, .make = make_import, .ctx = g };
    int rc = agent_start(&options, &g->imports);

    return rc ? error_set(err, rc, "the agent of imports cannot start: %s", error_text(rc)) : 0;
}

void glance_imports_stop(struct glance *g)
{
    g->imports = agent_stop(g->imports);
}
