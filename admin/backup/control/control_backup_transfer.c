/* admin/backup/control/control_backup_transfer.c - see control_backup_transfer.h. */
#include "admin/backup/control/control_backup_transfer.h"

#include <assert.h>

#include "admin/services.h"
#include "base/resume.h"
#include "control/sealed_dump.h"
#include "proxy/backup/target/upload.h"

enum { TARGET_TURN_S = 600 /* The other targets wait so long for one that was interrupted. */ };

_Static_assert((uint64_t)TARGET_PARTS_MAX *TARGET_PART_BYTES >= SEALED_DUMP_BYTES_MAX, "a backup fits");

struct sending {
    struct cloud *cloud;
    const char *key;
    struct target_upload upload;
    struct part *parts;
    uint32_t count;
};

struct part {
    struct sending *sending;
    uint32_t index;
    struct slice bytes;
};

/* Targets get their backups in turn. */
WAITS static bool await_target(const struct sending *s, int rc, int64_t *io_until)
{
    struct targets *targets = s->cloud->services->targets;
    uint32_t count = 0;

    if (s->cloud->stopping || s->count == 1)
        return false;
    for (const Rs__Target *t = target_next(targets, NULL); t; t = target_next(targets, t->name))
        count += t->bucket[0] != '\0';
    return resume_await_retry(s->cloud->env, rc, count > 1 ? TARGET_TURN_S : RESUME_PATIENCE_S, io_until);
}

/* Runs a step for each part in [from, to). */
WAITS static int run_steps(struct sending *s, uint32_t from, uint32_t to, transfer_step *step,
                           struct error *err)
{
    struct transfer transfer;
    int rc = 0;

    assert(to <= s->count);
    transfer_init(&transfer, s->cloud->env, s->upload.target);
    for (uint32_t i = from; rc == 0 && i < to; i++)
        rc = transfer_start(&transfer, s->parts[i].bytes.size, step, &s->parts[i], err);
    return transfer_finish(&transfer, rc, err);
}

/* It goes alone and is not repeated, so that a target that is away holds up no other. */
WAITS static int send_first(void *arg, struct error *err)
{
    const struct part *part = arg;
    struct target_upload *upload = &part->sending->upload;

    return part->sending->count == 1 ? target_upload_finish(upload, part->bytes, err)
                                     : target_upload_add(upload, part->bytes, err);
}

WAITS static int send_later(void *arg, struct error *err)
{
    const struct part *part = arg;
    struct sending *s = part->sending;
    int64_t until = 0;
    int rc;

    do
        rc = target_upload_put(&s->upload, part->index, part->bytes, err);
    while (!s->upload.forgotten && await_target(s, rc, &until));
    return rc;
}

WAITS static int send_parts(struct sending *s, struct error *err)
{
    int64_t until = 0;
    int rc = run_steps(s, 0, 1, send_first, err);

    if (rc || s->count == 1)
        return rc;
    s->upload.count = s->count;
    rc = run_steps(s, 1, s->count, send_later, err);
    if (rc)
        return rc;
    do
        rc = target_upload_complete(&s->upload, err);
    while (!s->upload.forgotten && await_target(s, rc, &until));
    return s->upload.forgotten ? 0 : rc; /* Perhaps only an answer was lost. The backup is read back. */
}

WAITS static int confirm_size(struct sending *s, uint64_t size, struct error *err)
{
    struct target_client *client = NULL;
    int rc = target_pool_take(s->upload.target, &client, err);

    return rc ? rc
              : target_pool_give(s->upload.target, client, target_confirm(client, s->key, size, err), err);
}

/* The cluster cannot decrypt a backup later, so the only check of its bytes is against those that were sent. */
WAITS static int read_back(void *arg, struct error *err)
{
    const struct part *part = arg;
    struct sending *s = part->sending;
    struct target_client *client = NULL;
    struct slice got = SLICE_NONE;
    struct arena arena;
    int64_t until = 0;
    int rc = target_pool_take(s->upload.target, &client, err);

    if (rc)
        return rc;
    arena_init(&arena, 4 * (size_t)TARGET_PART_BYTES);
    do {
        arena_reset(&arena);
        rc = target_get_range(client, s->key, (int64_t)part->index * TARGET_PART_BYTES, part->bytes.size,
                              &arena, &got, err);
    } while (await_target(s, rc, &until));
    if (rc == 0 && !slice_equal(got, part->bytes))
        rc = error_set(err, -E_CORRUPT, "the target returns other bytes than it was sent for %s", s->key);
    arena_done(&arena);
    return target_pool_give(s->upload.target, client, rc, err);
}

int control_backup_transfer(struct cloud *cloud, const char *target, const char *key, struct slice file,
                            struct error *err)
{
    struct arena arena;
    struct sending s = {.cloud = cloud,
                        .key = key,
                        .upload = {.target = target_pool_new(cloud->services->targets, cloud->env, target),
                                   .name = slice_str(key),
                                   .arena = &arena},
                        .count = (uint32_t)((file.size + TARGET_PART_BYTES - 1) / TARGET_PART_BYTES)};

    assert(s.count > 0);
    arena_init(&arena, 4 * (size_t)TARGET_BODY_DEFAULT);
    s.parts = arena_array(&arena, struct part, s.count);
    for (uint32_t i = 0; s.parts && i < s.count; i++) {
        struct slice rest = slice_from(file, (size_t)i * TARGET_PART_BYTES);

        s.parts[i] = (struct part){
            &s, i, slice_of(rest.data, rest.size < TARGET_PART_BYTES ? rest.size : TARGET_PART_BYTES)};
    }
    int rc = s.upload.target && s.parts ? send_parts(&s, err) : error_set(err, -ENOMEM, "no memory");
    target_upload_end(&s.upload);
    if (rc == 0)
        rc = confirm_size(&s, file.size, err);
    if (rc == 0)
        rc = run_steps(&s, 0, s.count, read_back, err);
    target_pool_free(s.upload.target);
    arena_done(&arena);
    return rc;
}
