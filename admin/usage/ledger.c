/* admin/usage/ledger.c - writes the ledger. See ledger.h. */
#include "admin/usage/ledger.h"

#include <stdio.h>
#include <stdlib.h>

#include "admin/json_record.h"
#include "admin/usage/records.h"
#include "base/json.h"
#include "control/txn.h"

enum { TAKE_OVER_STEPS = 2 }; /* Another proxy becomes the writer once the head is older. */

/* Every write of the writer has this condition, so there is one writer without a lock. */
static struct control_compare still_writer(const struct ledger *l)
{
    return (struct control_compare){
        .kind = CONTROL_IF_MOD_REVISION, .key = SLICE(USAGE_HEAD_KEY), .revision = l->revision};
}

/* Of what this process has measured or counted. Nothing is ever taken off a sum, so no sum is negative either. */
static bool has_sound_amounts(const json_t *project)
{
    const char *meter;
    json_t *amount;

    json_object_foreach(json_object_get(project, "amounts"), meter, amount)
        if (!json_is_number(amount) || json_number_value(amount) < 0)
            return false;
    return true;
}

/* --- Levels. --- */

/* Books a project's old levels up to the meter, and stores the new ones. Either may be NULL. */
WAITS static int try_settle(struct ledger *l, const char *id, const json_t *old, const json_t *new)
{
    char day_key[USAGE_KEY_MAX], held_key[USAGE_KEY_MAX];
    struct control_compare only_if[] = {
        {.kind = CONTROL_IF_MOD_REVISION, .key = slice_str(usage_day_key(l->time.day, id, day_key))},
        still_writer(l)};
    uint32_t failed = 0;
    json_t *day;

    assert((old || new) && l->writer == l->env->node_id);
    int rc = json_record_get(l->control, only_if[0].key, &day, &only_if[0].revision);
    if (rc)
        return rc;
    day = usage_record_named(day, new ? new : old);
    usage_day_add_held(day, old, old ? l->time.meter : 0);
    snprintf(held_key, sizeof held_key, USAGE_HELD_PREFIX "%s", id);
    char *day_text = json_dumps(day, JSON_COMPACT),
         *held_text = new ? json_dumps(new, JSON_COMPACT) : strdup("");
    rc = -ENOMEM;
    if (day_text && held_text) {
        const struct control_op ops[] = {
            {.kind = CONTROL_PUT, .key = only_if[0].key, .value = slice_str(day_text)},
            {.kind = new ? CONTROL_PUT : CONTROL_DELETE,
             .key = slice_str(held_key),
             .value = slice_str(held_text)}};
        rc = control_txn(l->control, only_if, 2, ops, 2, NULL, &failed);
    }
    free(day_text);
    free(held_text);
    json_decref(day);
    return rc == -E_CONDITION && failed == 1 ? -E_CONFLICT : rc;
}

WAITS static int settle(struct ledger *l, const char *id, json_t *new)
{
    if (new &&json_object_set_new(new, "since", json_integer(l->time.meter)))
        return -ENOMEM;
    return txn_retry(try_settle(l, id, json_object_get(l->held, id), new));
}

static bool is_unchanged(const json_t *old, const json_t *new)
{
    static const char *const members[] = {"name", "domain", "amounts"};

    for (size_t i = 0; i < sizeof members / sizeof *members; i++)
        if (!json_equal(json_object_get(old, members[i]), json_object_get(new, members[i])))
            return false;
    return true;
}

WAITS static int book_changes(struct ledger *l)
{
    json_t *now = l->measure(l->ctx, l->held), *project;
    const char *id;
    void *next;
    int rc = now ? 0 : -ENOMEM;

    json_object_foreach_safe(now, next, id, project) {
        const json_t *old = json_object_get(l->held, id);
        assert(has_sound_amounts(project));
        if (json_object_size(json_object_get(project, "amounts")) == 0)
            json_object_del(now, id);
        else if (is_unchanged(old, project))
            json_object_set(project, "since", json_object_get(old, "since"));
        else if (rc == 0)
            rc = settle(l, id, project);
    }
    json_object_foreach(l->held, id, project)
        if (rc == 0 && !json_object_get(now, id))
            rc = settle(l, id, NULL);
    json_decref(l->held);
    l->held = now;
    return rc;
}

/* --- Days. --- */

WAITS static int erase_day(struct ledger *l, int64_t day)
{
    char key[USAGE_KEY_MAX];
    json_t *projects = json_object(), *project;
    const char *id;
    int rc = usage_records_read(l->control, usage_day_key(day, "", key), NULL, projects);

    json_object_foreach(projects, id, project)
        if (rc == 0)
            rc = control_delete(l->control, slice_str(usage_day_key(day, id, key)), NULL);
    json_decref(projects);
    return rc;
}

/* A day goes when enough others have been opened after it, and never by its date, so a wrong clock erases nothing. */
WAITS static int open_day(struct ledger *l)
{
    const struct control_compare only_if = still_writer(l);
    json_t *days, *day;
    size_t i;
    int rc = json_record_get(l->control, SLICE(USAGE_DAYS_KEY), &days, NULL);

    if (rc)
        return rc;
    days = days ? days : json_array();
    json_array_foreach(days, i, day)
        if (json_integer_value(day) == l->time.day)
            json_array_remove(days, i);
    if (json_array_append_new(days, json_integer(l->time.day)))
        rc = -ENOMEM;
    while (rc == 0 && json_array_size(days) > LEDGER_DAYS_KEPT) {
        assert(json_integer_value(json_array_get(days, 0)) != l->time.day);
        rc = erase_day(l, json_integer_value(json_array_get(days, 0)));
        json_array_remove(days, 0);
    }
    if (rc == 0)
        rc = json_record_put(l->control, SLICE(USAGE_DAYS_KEY), days, &only_if);
    json_decref(days);
    return rc;
}

WAITS static int close_day(struct ledger *l)
{
    const char *id;
    json_t *project;

    json_object_foreach(l->held, id, project) {
        if (json_number_of(project, "since") == l->time.meter)
            continue;
        json_t *same = json_copy(project);
        int rc = same ? settle(l, id, same) : -ENOMEM;
        json_object_update(project, same);
        json_decref(same);
        if (rc)
            return rc;
    }
    return 0;
}

/* --- The head. --- */

WAITS static int write_head(struct ledger *l, int64_t now)
{
    const struct control_compare only_if = still_writer(l);
    json_t *head = usage_head_json(&l->time, l->env->node_id);
    char *text = json_dumps(head, JSON_COMPACT);
    uint64_t revision;
    int rc = -ENOMEM;

    assert(ledger_time_is_sound(&l->time) && now >= l->written_before);
    if (text)
        rc = control_txn(
            l->control, &only_if, 1,
            &(struct control_op){.kind = CONTROL_PUT, .key = only_if.key, .value = slice_str(text)}, 1,
            &revision, NULL);
    free(text);
    json_decref(head);
    if (rc == 0) {
        l->revision = revision;
        l->writer = l->env->node_id;
        l->written_after = l->written_before = now;
    }
    return rc;
}

/* Reads the head, and narrows down by the monotonic clock when it was written. */
WAITS static int look(struct ledger *l)
{
    int64_t began = env_now(l->env);
    struct usage_head head;
    int rc = usage_head_read(l->control, &head);

    if (rc && rc != -ENOENT)
        return rc;
    if (rc || head.revision != l->revision) {
        l->written_after = l->looked_at;
        l->written_before = env_now(l->env);
        json_decref(l->held);
        l->held = NULL;
    }
    l->looked_at = began;
    l->revision = head.revision;
    l->writer = rc ? l->env->node_id : head.writer;
    l->time = rc ? ledger_time_begin(env_wall(l->env) / NS_PER_MS) : head.time;
    return rc ? open_day(l) : 0;
}

/* The head is written before anything is booked up to its meter, and a day is whole before the head leaves it. */
WAITS static int write_step(struct ledger *l)
{
    int rc = 0;

    if (!l->held) {
        l->held = json_object();
        rc = l->held ? usage_records_read(l->control, USAGE_HELD_PREFIX, NULL, l->held) : -ENOMEM;
    }
    int64_t now = env_now(l->env);
    ledger_time_pass(&l->time, env_wall(l->env) / NS_PER_MS, (now - l->written_before) / NS_PER_MS,
                     l->written_after ? (now - l->written_after) / NS_PER_MS : LEDGER_UNKNOWN_MS);
    while (rc == 0) {
        bool day_is_over = ledger_time_advance(&l->time);
        rc = write_head(l, now);
        if (rc || !day_is_over)
            break;
        rc = close_day(l);
        if (rc)
            break;
        ledger_time_next_day(&l->time);
        rc = open_day(l);
    }
    return rc ? rc : book_changes(l);
}

/* --- Counts. --- */

void ledger_count(struct ledger *l, const json_t *projects)
{
    const char *id;
    json_t *project;

    if (!l->counts)
        l->counts = json_object();
    json_object_foreach((json_t *)projects, id, project) {
        assert(has_sound_amounts(project));
        json_t *sums = usage_record_named(json_incref(json_object_get(l->counts, id)), project);
        amounts_add(json_object_get(sums, "amounts"), json_object_get(project, "amounts"), 1);
        json_object_set_new(l->counts, id, sums);
    }
}

WAITS static int try_book_counts(struct ledger *l, const char *id, const json_t *counts)
{
    char key[USAGE_KEY_MAX], mark[32];
    struct control_compare only_if = {.kind = CONTROL_IF_MOD_REVISION,
                                      .key = slice_str(usage_day_key(l->batch_day, id, key))};
    json_t *day;
    int rc = json_record_get(l->control, only_if.key, &day, &only_if.revision);

    snprintf(mark, sizeof mark, "batch-%u", l->env->node_id);
    if (rc == 0 && json_number_of(day, mark) != l->batch_id) {
        day = day ? day : usage_record_named(NULL, counts);
        amounts_add(json_object_get(day, "amounts"), json_object_get(counts, "amounts"), 1);
        rc = json_object_set_new(day, mark, json_integer(l->batch_id))
                 ? -ENOMEM
                 : json_record_put(l->control, only_if.key, day, &only_if);
    }
    json_decref(day);
    return rc;
}

WAITS static int book_batch(struct ledger *l)
{
    const char *id;
    json_t *counts;
    void *next;

    json_object_foreach_safe(l->batch, next, id, counts) {
        int rc = txn_retry(try_book_counts(l, id, counts));
        if (rc)
            return rc;
        json_object_del(l->batch, id);
    }
    return 0;
}

/* A batch keeps its ID and day until all of it is known to be booked. */
WAITS static int flush_into(struct ledger *l, int64_t day)
{
    int rc = book_batch(l);
    uint32_t random;

    if (rc || json_object_size(l->counts) == 0)
        return rc;
    assert(json_object_size(l->batch) == 0);
    json_decref(l->batch);
    l->batch = l->counts;
    l->counts = NULL;
    env_random(l->env, &random, sizeof random);
    l->batch_id = (int64_t)random + 1;
    l->batch_day = day;
    return book_batch(l);
}

int ledger_flush(struct ledger *l)
{
    int rc = l->revision ? 0 : look(l);

    return rc ? rc : flush_into(l, l->time.day);
}

int ledger_step(struct ledger *l)
{
    int64_t day_before = l->time.day;
    int rc = look(l);

    if (rc)
        return rc;
    if (l->writer == l->env->node_id ||
        env_now(l->env) - l->written_before > TAKE_OVER_STEPS * l->step_ms * NS_PER_MS)
        rc = write_step(l);
    if (rc) {
        json_decref(l->held); /* The store may have more or less. */
        l->held = NULL;
        return rc;
    }
    if (day_before && day_before != l->time.day)
        return flush_into(l, day_before);
    return ++l->steps % LEDGER_FLUSH_STEPS == 0 ? flush_into(l, l->time.day) : 0;
}

void ledger_done(struct ledger *l)
{
    json_decref(l->held);
    json_decref(l->counts);
    json_decref(l->batch);
    l->held = l->counts = l->batch = NULL;
}
