/* proxy/block/api/backup_presence.c - checks every week that the targets have all objects of the volume backups.
 *
 * A series is listed once for all its backups. Distances in time are absolute, so that a clock that was set back holds
 * nothing up. */
#include <assert.h>
#include <stdlib.h>

#include "base/counter.h"
#include "base/schedule/flow.h"
#include "base/log.h"
#include "base/loops.h"
#include "proxy/block/api/backup_private.h"
#include "proxy/backup/volume/presence.h"
#include "proxy/backup/target/state.h"
#include "proxy/backup/target/usage.h"
#include "proxy/backup/target/verification.h"

COUNTER(backup_presence_checks,
        "Volume backups whose objects were all found at their target, with the right sizes.");

enum { TICK_MS = 1000, CONFIRM_MS = 1000, ROUND_MINUTES = 60, RECORD_ARENA = 32 * 1024 * 1024 };

static int64_t backup_present_at(const Rs__CinderBackup *b)
{
    return b->present_at ? b->present_at : b->created_at;
}

static bool is_due(const struct cinder *cinder, const Rs__CinderBackup *b, int64_t days)
{
    return b->sealed && backup_is_whole(b) && target_find(cinder->targets, b->target) &&
           !target_state(cinder->targets, b->target)->failure[0] &&
           llabs(backup_now_us(cinder) - backup_present_at(b)) >= days * BACKUP_DAY_US;
}

/* The IDs of the backups to check, by target and series. Those that are soon due share their series' listing. */
static json_t *find_due(const struct cinder *cinder)
{
    json_t *due = json_object();

    for (int adds = 0; adds < 2; adds++)
        for (const struct mirror_record *r = cinder->rest.mirror.first[BACKUP]; r; r = r->after) {
            const Rs__CinderBackup *b = BACKUP_OF(r);
            char key[TARGET_NAME_MAX + 1 + UUID_TEXT_MAX];

            if (!is_due(cinder, b, adds ? VERIFY_PRESENCE_DAYS / 2 : VERIFY_PRESENCE_DAYS))
                continue;
            snprintf(key, sizeof key, "%s/%.*s", b->target, SLICE_ARG(backup_series(b)));
            if (adds)
                json_array_append_new(json_object_get(due, key), json_string(b->id));
            else
                json_object_set_new(due, key, json_array());
        }
    return due;
}

static int write_present(struct rest_call *call)
{
    const struct mirror_record *record = mirror_get(call->mirror, BACKUP, call->param[0]);
    Rs__CinderBackup *b = record ? rest_copy(call, record) : NULL;

    if (b == NULL)
        return call->status;
    b->present_at = rest_now_us(call);
    b->presence_digest = *(const uint64_t *)call->inside->arg;
    return rest_put(call, record, &b->base);
}

/* Takes the listing unless '*io_listed'. */
WAITS static int check_backup(struct cinder *cinder, const Rs__CinderBackup *b,
                              struct series_listing *listing, bool *io_listed, struct error *err)
{
    struct backup_access access;
    uint64_t digest = b->presence_digest;
    uint32_t part = 0;
    int rc = backup_access_open(cinder, b, &access, err);

    if (rc == 0 && !*io_listed)
        rc = series_listing_take(&access.tools, &access.place, listing, err);
    *io_listed |= rc == 0;
    int found = rc ? 0 : backup_check_presence(&access.tools, &access.place, listing, &digest, &part, err);
    /* A wrong mark would stay until the budget allows a full read. */
    if (backup_shows_damage(found) && (found = task_sleep(CONFIRM_MS * NS_PER_MS)) == 0)
        found = backup_check_presence(&access.tools, &access.place, listing, &digest, &part, err);
    backup_access_close(&access);
    if (backup_shows_damage(found))
        return backup_mark_damaged(cinder, b, part, err->text);
    if (rc || found)
        return rc ? rc : found;
    counter_inc(backup_presence_checks);
    return rest_inside(&cinder->rest, &(struct rest_inside){.param = b->id, .arg = &digest}, write_present,
                       err);
}

static bool may_go_on(const struct cinder *cinder)
{
    return agent_works(cinder->sealed_backups) && !task_cancelled();
}

WAITS static void check_series(struct cinder *cinder, const json_t *ids)
{
    struct series_listing listing = {0};
    bool listed = false;
    struct arena arena;

    arena_init(&arena, RECORD_ARENA);
    for (size_t i = 0; i < json_array_size(ids) && may_go_on(cinder); i++, arena_reset(&arena)) {
        const struct mirror_record *record =
            mirror_get(&cinder->rest.mirror, BACKUP, json_string_value(json_array_get(ids, i)));
        const Rs__CinderBackup *b = record ? record_copy(&arena, record->message) : NULL;
        struct error err = {0};
        int rc = b && is_due(cinder, b, 0) ? check_backup(cinder, b, &listing, &listed, &err) : 0;

        if (rc && rc != -ECANCELED)
            log_warn("backup.not_verified", "backup=%s error=%s why=\"%s\"", b->id, error_name(rc), err.text);
        if (rc && !listed)
            break;
    }
    arena_done(&arena);
    series_listing_done(&listing);
}

/* A failure leaves the former figure, and the next round tries again. */
WAITS static void measure_targets(struct cinder *cinder)
{
    char name[TARGET_NAME_MAX + 1] = "";

    for (const Rs__Target *target; may_go_on(cinder) && (target = target_next(cinder->targets, name));) {
        snprintf(name, sizeof name, "%s", target->name);
        if (target->bucket[0])
            (void)target_measure_stored(cinder->targets, name, &(struct error){0});
    }
}

void backup_presence_run(void *arg)
{
    struct cinder *cinder = arg;
    int64_t round_at = 0;

    assert(task_loop() == 0);
    task_set_job(FLOW_JOB_VERIFICATION, FLOW_BACKGROUND);
    while (task_sleep(TICK_MS * NS_PER_MS) == 0) {
        if (!may_go_on(cinder) || llabs(backup_now_us(cinder) - round_at) < ROUND_MINUTES * VERIFY_MINUTE_US)
            continue;
        round_at = backup_now_us(cinder);
        measure_targets(cinder);
        json_t *due = find_due(cinder);
        for (void *at = json_object_iter(due); at; at = json_object_iter_next(due, at))
            check_series(cinder, json_object_iter_value(at));
        json_decref(due);
    }
}
