/* proxy/backup/target/reinstate.c - see versions.h: makes earlier versions of the backups the current ones again. */
#include <assert.h>
#include <stdlib.h>

#include "base/loops.h"
#include "base/task_each.h"
#include "proxy/aws/xml.h"
#include "proxy/backup/target/registry.h"

enum { COPIES_AT_ONCE = 16, BATCH_KEYS = 256 /* An interruption repeats at most so many copies. */ };

struct reinstating {
    struct targets *targets;
    const char *name;
    const struct target_reinstatement *how;
    struct target_client *clients[COPIES_AT_ONCE]; /* By worker. */
    struct target_history batch[BATCH_KEYS];
    uint32_t count, next;
    uint64_t copied_bytes;
    struct error failure; /* The first of a worker. */
};

/* Backups write a key again only to repair it. So of a key that is newer than the time, the first version counts. */
const struct target_version *target_version_to_reinstate(const struct target_history *history)
{
    const struct target_version *wanted = &history->then, *now = &history->now;

    if (!target_version_has_data(wanted) && target_version_has_data(now))
        wanted = &history->later;
    if (!target_version_has_data(wanted) || wanted->is_latest)
        return NULL;
    bool copied =
        target_version_has_data(now) && now->etag && now->etag == wanted->etag && now->size == wanted->size;
    return copied ? NULL : wanted;
}

WAITS static int copy_version(struct target_client *client, const char *key, const char *id,
                              struct arena *arena, struct error *err)
{
    const Rs__Target *target = target_client_record(client);
    struct slice path = http_quote(arena, slice_str(key), "/"),
                 version = http_quote(arena, slice_str(id), NULL);
    const char *source = arena_printf(arena, "/%s/%s%.*s?versionId=%.*s", target->bucket, target->prefix,
                                      SLICE_ARG(path), SLICE_ARG(version));
    const struct target_header header = {"x-amz-copy-source", source};
    const struct target_call call = {
        .method = "PUT", .key = slice_str(key), .headers = &header, .header_count = 1, .body = SLICE("")};
    struct target_answer answer;
    struct xml_node *root;

    if (!path.data || !version.data || !source)
        return error_set(err, -ENOMEM, "no memory");
    int rc = target_send(client, &call, arena, &answer, err);
    if (rc == 0 && xml_parse(arena, slice_trim(answer.body), "CopyObjectResult", &root, NULL) != 0)
        return error_set(err, -E_UNAVAILABLE, "target '%s' answered a copy without a result",
                         target_client_record(client)->name);
    return rc;
}

WAITS static int reinstate_key(struct reinstating *r, struct target_client *client,
                               const struct target_history *history, struct arena *arena, struct error *err)
{
    const struct target_version *version = target_version_to_reinstate(history);
    struct target_answer answer;

    assert(version);
    int rc = copy_version(client, history->key, version->id, arena, err);
    if (rc == 0)
        r->copied_bytes += version->size;
    if ((rc != -E_FORBIDDEN && rc != -E_SYNTAX && rc != -E_CONFLICT) || r->how->given_up == NULL)
        return rc;
    rc = r->how->given_up(r->how->ctx, err->text);
    /* A delete marker would replace a null version for good. */
    if (rc || history->now.is_marker || strcmp(history->now.id, "null") == 0)
        return rc;
    return target_send(client, &(struct target_call){.method = "DELETE", .key = slice_str(history->key)},
                       arena, &answer, err);
}

WAITS static void run_worker(void *arg, uint32_t worker)
{
    struct reinstating *r = arg;
    struct error err = {0};
    struct arena arena;
    int rc = 0;

    if (r->clients[worker] == NULL)
        rc = target_client_open(r->targets, targets_env(r->targets), r->name, &r->clients[worker], &err);
    arena_init(&arena, XML_ARENA_BYTES);
    for (; rc == 0 && r->failure.code == 0 && r->next < r->count; arena_reset(&arena))
        rc = reinstate_key(r, r->clients[worker], &r->batch[r->next++], &arena, &err);
    arena_done(&arena);
    if (rc && r->failure.code == 0)
        error_set(&r->failure, rc, "%s", err.text[0] ? err.text : error_text(rc));
}

WAITS static int copy_batch(struct reinstating *r, struct error *err)
{
    if (r->count == 0)
        return 0;
    r->next = 0;
    r->copied_bytes = 0;
    task_each(targets_env(r->targets)->sched, "target.reinstate", COPIES_AT_ONCE, COPIES_AT_ONCE, run_worker,
              r);
    if (task_cancelled())
        return -ECANCELED;
    if (r->failure.code)
        return error_set(err, r->failure.code, "%s", r->failure.text);
    const char *last = r->batch[r->count - 1].key;
    r->count = 0;
    return r->how->settled(r->how->ctx, last, r->copied_bytes);
}

WAITS static int add_to_batch(void *ctx, const struct target_history *history, struct error *err)
{
    struct reinstating *r = ctx;

    if (target_version_to_reinstate(history))
        r->batch[r->count++] = *history;
    return r->count == BATCH_KEYS ? copy_batch(r, err) : 0;
}

WAITS static int reinstate_folders(struct reinstating *r, struct target_client *client, struct error *err)
{
    int resumed = target_folder_of(slice_str(r->how->after)), rc = 0;
    uint64_t as_of_us = target_client_as_of(client);

    if (as_of_us == 0)
        return error_set(err, -E_CONFLICT, "target '%s' is not being read as of an earlier time", r->name);
    for (int i = resumed < 0 ? 0 : resumed; rc == 0 && target_backup_folders[i]; i++) {
        const struct target_history_walk walk = {
            target_backup_folders[i], i == resumed ? r->how->after : NULL, as_of_us, add_to_batch, r};

        rc = target_walk_histories(client, &walk, err);
        if (rc == 0)
            rc = copy_batch(r, err);
    }
    return rc;
}

int target_reinstate(struct targets *targets, const char *name, const struct target_reinstatement *how,
                     struct error *err)
{
    assert(task_loop() == 0);
    struct reinstating *r = calloc(1, sizeof *r);
    struct target_client *client = NULL;

    if (r == NULL)
        return error_set(err, -ENOMEM, "no memory");
    r->targets = targets;
    r->name = name;
    r->how = how;
    int rc = target_client_open(targets, targets_env(targets), name, &client, err);
    if (rc == 0)
        rc = reinstate_folders(r, client, err);
    for (int i = 0; i < COPIES_AT_ONCE; i++)
        target_client_free(r->clients[i]);
    target_client_free(client);
    free(r);
    return rc;
}
