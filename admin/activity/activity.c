/* admin/activity/activity.c - makes entries, and writes them in batches. See activity.h.
 *
 * No request waits for the log's disk: a full or slow data directory must not stop the services. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "admin/activity/private.h"
#include "admin/activity/settings.h"
#include "admin/alerts/project_alerts.h"
#include "base/attention.h"
#include "base/log.h"
#include "base/printable.h"
#include "base/version.h"

enum {
    FLUSH_MS = 1000,
    FLUSH_WAIT_MS = 5000, /* For a write that is under way. */
    WAITING_MAX = 8192,   /* Entries of each stream. The cluster's own have as much room again. */
    WAITING_BYTES_MAX = 16 * 1024 * 1024, /* Likewise. */
    FLUSH_WAITERS_MAX = 64,
    ATTEMPTS_IN_FULL = 16 /* Of one kind in ACTIVITY_REPEAT_S. Then each doubling gets an entry. */
};

json_t *activity_entry(struct activity *a, const char *kind, const char *action, const char *result)
{
    uint64_t us = (uint64_t)(env_wall(a->cloud->env) / NS_PER_US);
    uint32_t node = a->cloud->plan->node_id;
    char id[2 * ACTIVITY_ID_CHARS], iso[TIME_ISO_MAX];

    pthread_mutex_lock(&a->lock);
    uint32_t sequence = a->sequence++;
    pthread_mutex_unlock(&a->lock);
    snprintf(id, sizeof id, ACTIVITY_TIME_FORMAT "%05x%05x", us, node & 0xfffff, sequence & 0xfffff);
    time_iso(us, iso);
    json_t *entry = json_pack("{s:s, s:s+, s:I, s:s, s:s}", "id", id, "time", iso, "Z", "node",
                              (json_int_t)node, "kind", kind, "result", result);
    activity_set(entry, "action", slice_str(action));
    return entry;
}

void activity_set(json_t *entry, const char *member, struct slice text)
{
    char shown[ACTIVITY_TEXT_BYTES_MAX + 1];

    if (text.size)
        json_object_set_new(entry, member, json_string(printable_copy(shown, sizeof shown, text)));
}

static bool has(const json_t *entry, const char *member, const char *text)
{
    return strcmp(json_text_of(entry, member), text) == 0;
}

static bool is_request(const json_t *entry)
{
    return has(entry, "kind", "change") || has(entry, "kind", "login") || has(entry, "kind", "read");
}

static enum activity_stream stream_of(const json_t *entry)
{
    if (json_object_get(entry, "changes")) /* Whatever the answer was. */
        return ACTIVITY_CHANGES;
    if (has(entry, "kind", "login"))
        return has(entry, "result", "ok") ? ACTIVITY_LOGINS : ACTIVITY_ATTEMPTS;
    if (has(entry, "result", "refused"))
        return ACTIVITY_ATTEMPTS;
    /* Anybody can send a request without a login, so only its success in a project counts as a change. */
    bool anonymous = is_request(entry) && has(entry, "user_id", "") && has(entry, "user", "");
    if (anonymous && (has(entry, "project_id", "") || has(entry, "result", "failed")))
        return ACTIVITY_ATTEMPTS;
    return ACTIVITY_CHANGES;
}

/* Under the lock. */
static bool is_repeat(struct activity *a, json_t *entry, enum activity_stream stream, int64_t now)
{
    static const char *const members[] = {"action", "result", "user_id", "project_id", "address"};
    uint64_t key = 0;

    if (stream == ACTIVITY_CHANGES)
        return false;
    for (size_t i = 0; i < sizeof members / sizeof *members; i++) {
        const char *text = json_text_of(entry, members[i]);

        key = XXH3_64bits_withSeed(text, strlen(text), key);
    }
    uint64_t count = activity_count_repeat(&a->repeats, key, now);
    if (stream == ACTIVITY_LOGINS)
        return count > 1; /* Every run of a command-line client logs in anew. */
    if (count <= ATTEMPTS_IN_FULL)
        return false;
    if (count & (count - 1))
        return true;
    json_object_set_new(entry, "detail", json_sprintf("repeats=%" PRIu64, count));
    return false;
}

/* Under the lock. */
static void enqueue(struct activity *a, json_t *entry, enum activity_stream stream, size_t bytes)
{
    json_t *queue = json_array_get(a->waiting, stream);
    size_t rooms = is_request(entry) ? 1 : 2;

    if (json_array_size(queue) >= rooms * WAITING_MAX ||
        a->waiting_bytes[stream] >= rooms * WAITING_BYTES_MAX || json_array_append(queue, entry) != 0)
        a->lost++;
    else
        a->waiting_bytes[stream] += bytes;
}

void activity_add_for(struct activity *a, json_t *entry, struct slice payer)
{
    enum activity_stream stream = stream_of(entry);
    bool pays = payer.size && stream != ACTIVITY_ATTEMPTS;
    size_t bytes = json_dumpb(entry, NULL, 0, ACTIVITY_LINE_FLAGS);
    uint64_t share = XXH3_64bits_withSeed(payer.data, payer.size, stream);
    int64_t now = env_now(a->cloud->env);

    pthread_mutex_lock(&a->lock);
    if (!is_repeat(a, entry, stream, now))
        enqueue(a, entry,
                pays && !activity_take_share(&a->shares, share, bytes, now) ? ACTIVITY_EXCESS : stream,
                bytes);
    json_decref(entry); /* Before the writer can have it. */
    pthread_mutex_unlock(&a->lock);
}

void activity_add(struct activity *a, json_t *entry)
{
    activity_add_for(a, entry, json_slice(json_object_get(entry, "project_id")));
}

/* An empty list for each stream. NULL: no memory. */
static json_t *new_queues(void)
{
    json_t *queues = json_array();

    for (int i = 0; i < ACTIVITY_STREAMS; i++) {
        if (json_array_append_new(queues, json_array()) != 0) {
            json_decref(queues);
            return NULL;
        }
    }
    return queues;
}

static void count_lost(struct activity *a, uint64_t count)
{
    pthread_mutex_lock(&a->lock);
    a->lost += count;
    pthread_mutex_unlock(&a->lock);
}

/* --- Writing. --- */

/* The names are kept as they are now, since the user or the project may be deleted later. */
static void add_names(struct identity *identity, json_t *entry)
{
    const char *user = json_text_of(entry, "user_id"), *project_id = json_text_of(entry, "project_id");
    struct identity_project project;

    if (!json_object_get(entry, "user"))
        activity_set_user(identity, entry, user);
    if (identity && project_id[0] && !json_object_get(entry, "project") &&
        identity_project(identity, slice_str(project_id), &project) == 0)
        activity_set(entry, "project", slice_str(project.name));
    /* A refused request could name any project, and its sender would learn the name. */
    bool changed_quota = strstr(json_text_of(entry, "action"), "quota") &&
                         (has(entry, "result", "ok") || has(entry, "result", "accepted"));
    if (identity && changed_quota && !json_object_get(entry, "name") &&
        identity_project(identity, slice_str(json_text_of(entry, "subject")), &project) == 0)
        activity_set(entry, "name", slice_str(project.name));
}

struct batch {
    const char *directory;
    enum activity_stream stream;
    struct text lines;
    uint64_t count;
    int rc;
    bool diverted;
};

static void append(void *arg)
{
    struct batch *batch = arg;

    batch->rc = activity_append(batch->directory, batch->stream, text_slice(&batch->lines));
    batch->diverted = batch->rc == -E_LIMIT;
    if (batch->diverted)
        batch->rc = activity_append(batch->directory, ACTIVITY_EXCESS, text_slice(&batch->lines));
}

WAITS static void write_batch(struct activity *a, struct batch *batch)
{
    if (!batch->count)
        return;
    int rc = batch->lines.failed ? -ENOMEM : env_work(a->cloud->env, WORK_IO, append, batch);
    rc = rc ? rc : batch->rc;
    if (rc)
        count_lost(a, batch->count);
    if (rc && !a->failing)
        log_warn("activity.not_kept", "why=\"%s\"", error_text(rc));
    a->failing = rc != 0;
    attention_note_write("the activity log", batch->rc);
    if (batch->stream == ACTIVITY_CHANGES)
        activity_note_full(a, batch->diverted);
    text_done(&batch->lines);
    *batch = (struct batch){batch->directory, batch->stream, .lines = {.limit = ACTIVITY_BATCH_BYTES}};
}

WAITS static void write_entries(struct activity *a, const json_t *queues, enum activity_stream stream)
{
    const json_t *entries = json_array_get(queues, stream);
    struct batch batch = {a->directory, stream, .lines = {.limit = ACTIVITY_BATCH_BYTES}};

    for (size_t i = 0; i < json_array_size(entries); i++) {
        json_t *entry = json_array_get(entries, i);

        add_names(a->cloud->services->identity, entry);
        project_alerts_take_entry(a->cloud, entry);
        char *line = json_dumps(entry, ACTIVITY_LINE_FLAGS);
        if (!line) {
            count_lost(a, 1);
            continue;
        }
        text_add(&batch.lines, slice_str(line));
        text_lit(&batch.lines, "\n");
        free(line);
        batch.count++;
        if (batch.lines.size >= ACTIVITY_BATCH_BYTES / 2)
            write_batch(a, &batch);
    }
    write_batch(a, &batch);
}

/* Leaves 'next' in the place of the waiting entries. A gap in the log gets an entry of its own. */
WAITS static void write_waiting(struct activity *a, json_t *next)
{
    size_t count = 0;

    pthread_mutex_lock(&a->lock);
    json_t *queues = a->waiting;
    for (size_t i = 0; i < ACTIVITY_STREAMS; i++)
        count += json_array_size(json_array_get(queues, i));
    uint64_t lost = count ? a->lost : 0;
    a->waiting = next;
    memset(a->waiting_bytes, 0, sizeof a->waiting_bytes);
    a->lost -= lost;
    pthread_mutex_unlock(&a->lock);

    if (lost) {
        json_t *gap = activity_entry(a, "cluster", "activity.lost", "failed");

        json_object_set_new(gap, "detail", json_sprintf("entries=%" PRIu64, lost));
        json_array_append_new(json_array_get(queues, ACTIVITY_CHANGES), gap);
    }
    write_entries(a, queues, ACTIVITY_CHANGES);
    if (lost && a->failing)
        count_lost(a, lost - 1); /* The gap's own entry has been counted. */
    for (enum activity_stream stream = ACTIVITY_CHANGES + 1; stream < ACTIVITY_STREAMS; stream++)
        write_entries(a, queues, stream);
    json_decref(queues);
}

int activity_flush(struct activity *a)
{
    assert(cloud_on_control_loop(a->cloud));
    int rc = credit_take(&a->writing, 1, env_now(a->cloud->env) + FLUSH_WAIT_MS * NS_PER_MS);
    if (rc)
        return rc;
    /* Only this loop replaces the array. */
    json_t *next = a->waiting ? new_queues() : NULL;
    if (next)
        write_waiting(a, next);
    credit_give(&a->writing, 1);
    return 0;
}

WAITS static int flush_job(void *a)
{
    return activity_flush(a);
}

int activity_start(struct cloud *cloud)
{
    struct activity *a = cloud_alloc(cloud, sizeof *a);

    if (!a || !(a->waiting = new_queues()))
        return -ENOMEM;
    a->cloud = cloud;
    snprintf(a->directory, sizeof a->directory, "%s/activity", cloud->plan->data);
    pthread_mutex_init(&a->lock, NULL);
    credit_init(&a->writing, 1, FLUSH_WAITERS_MAX);
    cloud->services->activity = a;
    cloud->services->run_passed_on = activity_run_passed_on;

    json_t *started = activity_entry(a, "cluster", "cloud.starting", "ok");
    json_object_set_new(started, "detail",
                        json_sprintf("node=%u version=%s", cloud->plan->node_id, RINGSTACK_VERSION));
    activity_add(a, started);
    int rc = cloud_job(cloud, &a->writer, "activity.write", flush_job, a, FLUSH_MS, 0);
    if (rc == 0)
        rc = activity_events_start(a);
    if (rc == 0)
        rc = activity_expiry_start(a);
    if (rc == 0)
        rc = activity_send_start(a);
    return rc ? rc : activity_copy_start(a);
}

void activity_stop(struct cloud *cloud)
{
    struct activity *a = cloud->services->activity;

    if (!a)
        return;
    log_set_tap(NULL);
    for (size_t i = 0; i < ACTIVITY_RECEIVERS; i++)
        periodic_stop(&a->senders[i].job);
    periodic_stop(&a->writer);
    write_waiting(a, NULL);
    alert_watch_done(&a->health);
    told_done(&a->logged);
}
