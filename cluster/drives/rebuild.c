/* cluster/drives/rebuild.c - marks drives out when they stay down, and in when they return. */
#include "cluster/drives/rebuild.h"

#include <assert.h>
#include <stdlib.h>

#include "base/counter.h"
#include "base/log_event.h"
#include "base/mutant.h"
#include "cluster/drive_classes.h"
#include "cluster/drives/drives.h"
#include "cluster/members/cluster_members.h"
#include "cluster/drives/ring_direct.h"
#include "cluster/ring_report.h"
#include "cluster/rooms.h"
#include "control/steward.h"
#include "ring/outage.h"
#include "storage/device/mutant.h"

COUNTER(rebuild_marked_out, "Drives marked out of a ring because they stayed down.");
COUNTER(rebuild_marked_in, "Drives given their place in a ring again after they returned.");

enum {
    TICK_MS = 1000,
    REVIEW_MS = 30000, /* Between reviews while no drive changes state: space may have been freed. */
    RETURN_S = 60      /* In service for so long, or for the delay if that is shorter: it is back. */
};

enum drive_state { DRIVE_STEADY, DRIVE_RETURNING, DRIVE_DOWN, DRIVE_OVERDUE };

struct watcher {
    struct cloud *cloud;
    struct rebuild_settings settings;
    int64_t reviewed; /* 0: a review is due. */
    int64_t returned; /* When an overdue drive last came back; 0: none has. */
    struct {
        uint16_t id;
        bool up;
        int64_t since; /* 0: not seen yet. */
        enum drive_state state;
    } drive[CLOUD_DEVICES_MAX]; /* By place in the plan. */
};

/* --- Timing. --- */

static void time_drives(struct watcher *w)
{
    const struct cloud *cloud = w->cloud;

    for (uint32_t i = 0; i < cloud->plan->device_count; i++) {
        bool up = cloud->directory.device_up(cloud->directory.ctx, cloud->plan->devices[i].id);

        if (up && !w->drive[i].up && w->drive[i].state == DRIVE_OVERDUE)
            w->returned = env_now(cloud->env);
        if (w->drive[i].since == 0 || up != w->drive[i].up || w->drive[i].id != cloud->plan->devices[i].id)
            w->drive[i].since = env_now(cloud->env);
        w->drive[i].id = cloud->plan->devices[i].id;
        w->drive[i].up = up;
    }
}

bool rebuild_in_maintenance(const struct rebuild_settings *settings, uint32_t node)
{
    for (uint32_t i = 0; i < settings->maintenance_count && !mutant(MUTANT_REBUILD_IN_MAINTENANCE); i++)
        if (settings->maintenance[i] == 0 || settings->maintenance[i] == node)
            return true;
    return false;
}

static enum drive_state state_of(const struct watcher *w, uint32_t place, int64_t now)
{
    uint64_t seconds = (uint64_t)((now - w->drive[place].since) / NS_PER_S), after = w->settings.after_s;
    uint64_t settle_s = after && after < RETURN_S ? after : RETURN_S;

    if (w->drive[place].up)
        return seconds >= settle_s ? DRIVE_STEADY : DRIVE_RETURNING;
    /* After a wide outage the machines return one by one, and the first must not start the rebuild of the last. */
    if (w->returned && (uint64_t)((now - w->returned) / NS_PER_S) < settle_s)
        return DRIVE_DOWN;
    return after && (seconds >= after || mutant(MUTANT_REBUILD_EARLY)) ? DRIVE_OVERDUE : DRIVE_DOWN;
}

/* The drives of a room fall silent one by one, and the first alone would pass every limit of a rebuild. */
static bool is_excused(const struct watcher *w, const struct cloud_device *drive, int64_t now)
{
    uint32_t out = rooms_out(&w->cloud->rooms->known, now);

    return rebuild_in_maintenance(&w->settings, drive->node) ||
           (out && drive->zone == out && !named_mutant("room-rebuilt"));
}

static void update_states(struct watcher *w)
{
    int64_t now = env_now(w->cloud->env);

    for (uint32_t i = 0; i < w->cloud->plan->device_count && w->drive[i].since; i++) {
        if (!w->drive[i].up && is_excused(w, &w->cloud->plan->devices[i], now))
            w->drive[i].since = now; /* The delay starts when the maintenance or the room's outage ends. */
        enum drive_state state = state_of(w, i, now);
        if (state != w->drive[i].state)
            w->reviewed = 0;
        w->drive[i].state = state;
    }
}

static enum drive_state state_by_id(const struct watcher *w, uint16_t id)
{
    const struct cloud_device *device = cloud_find_device(w->cloud, id);

    if (!device)
        return DRIVE_DOWN;
    ptrdiff_t place = device - w->cloud->plan->devices;
    return w->drive[place].since && w->drive[place].id == id ? w->drive[place].state : DRIVE_DOWN;
}

/* --- Whether a ring allows it. --- */

/* One ring's marks, as they should be now. */
struct review {
    const struct named_ring *named;
    struct builder *builder;
    struct class_rule class_rule;
    const Rs__RingOutage *before;
    uint64_t revision;
    uint32_t out[CLOUD_DEVICES_MAX], kept; /* The marks that stay, then the drives that are overdue. */
    uint32_t overdue;
};

WAITS static int check_ring(const struct watcher *w, struct review *r, struct error *err)
{
    struct outage_drive *drives = cloud_survey_drives(w->cloud, &r->class_rule);
    struct outage outage = {r->named->ring, r->named->losses, (unsigned)w->settings.max_percent,
                            drives,         r->class_rule,    r->named->empty};

    if (!drives)
        return error_set(err, -ENOMEM, "no memory");
    if (mutant(MUTANT_REBUILD_WIDE))
        outage.max_percent = 100;
    for (uint32_t i = 0; i < r->kept + r->overdue; i++)
        drives[r->out[i]].out = true;
    steward_default_overload(r->builder);
    int rc = outage_check(&outage, r->builder, err);
    free(drives);
    return rc;
}

/* --- Marks. --- */

static bool is_listed(const uint32_t *ids, size_t count, uint32_t id)
{
    for (size_t i = 0; i < count; i++)
        if (ids[i] == id)
            return true;
    return false;
}

static void list_drives(const struct watcher *w, struct review *r)
{
    for (int fresh = 0; fresh < 2; fresh++) {
        for (uint32_t id = 0; id < builder_device_end(r->builder); id++) {
            const struct ring_device *device = builder_device(r->builder, (uint16_t)id);
            bool was_out = is_listed(r->before->out, r->before->n_out, id);

            if (!device || r->kept + r->overdue == CLOUD_DEVICES_MAX)
                continue;
            if (!fresh && was_out && state_by_id(w, device->id) != DRIVE_STEADY)
                r->out[r->kept++] = id;
            if (fresh && !was_out && device->weight > 0 && state_by_id(w, device->id) == DRIVE_OVERDUE)
                r->out[r->kept + r->overdue++] = id;
        }
    }
}

static void log_changes(const struct watcher *w, const struct review *r, const Rs__RingOutage *now)
{
    for (size_t i = r->kept; i < now->n_out; i++) {
        log_event_with(LOG_EVENT(LOG_WARN, "rebuild.marked_out", .kind = "ring", .id = r->named->name),
                       "device=%u", now->out[i]);
        counter_inc(rebuild_marked_out);
    }
    for (size_t i = 0; i < r->before->n_out; i++) {
        if (state_by_id(w, (uint16_t)r->before->out[i]) != DRIVE_STEADY)
            continue;
        log_event_with(LOG_EVENT(LOG_INFO, "rebuild.marked_in", .kind = "ring", .id = r->named->name),
                       "device=%u", r->before->out[i]);
        counter_inc(rebuild_marked_in);
    }
    if (now->n_held_back)
        log_event_with(LOG_EVENT(LOG_WARN, "rebuild.held_back", .kind = "ring", .id = r->named->name,
                                 .failed = true, .why = now->why),
                       "drives=%zu", now->n_held_back);
}

static bool same_ids(const uint32_t *a, size_t a_count, const uint32_t *b, size_t b_count)
{
    bool same = a_count == b_count;

    for (size_t i = 0; i < a_count && same; i++)
        same = is_listed(b, b_count, a[i]);
    return same;
}

static int no_edit(void *ctx, struct builder *builder, struct error *err)
{
    (void)ctx;
    (void)builder;
    (void)err;
    return 0;
}

WAITS static int mark(const struct watcher *w, struct review *r, struct error *err)
{
    Rs__RingOutage now = RS__RING_OUTAGE__INIT;
    struct error why = {0};
    int rc = r->overdue ? check_ring(w, r, &why) : 0;

    if (rc && rc != -E_CONFLICT)
        return error_set(err, rc, "%s", why.text);
    now.out = r->out;
    now.n_out = r->kept + (rc ? 0 : r->overdue);
    now.held_back = r->out + r->kept;
    now.n_held_back = rc ? r->overdue : 0;
    now.why = why.text;
    if (same_ids(now.out, now.n_out, r->before->out, r->before->n_out) && !strcmp(now.why, r->before->why) &&
        same_ids(now.held_back, now.n_held_back, r->before->held_back, r->before->n_held_back))
        return 0;

    /* A ring that was never changed has no builder yet, and the coordinator would leave it alone. */
    struct ring_direct store_builder = {.ring = r->named->name, .edit = no_edit};
    rc = now.n_out > r->kept ? ring_direct_apply(w->cloud, &store_builder, err) : 0;
    if (rc == 0)
        rc = ring_outage_put(w->cloud->control, r->named->name, &now, r->revision);
    if (rc == 0)
        log_changes(w, r, &now);
    return rc;
}

static int remove_drive(void *ctx, struct builder *builder, struct error *err)
{
    (void)err;
    builder_remove(builder, *(uint16_t *)ctx, NULL);
    return 0;
}

/* A drive that was rebuilt elsewhere and then removed from the cluster will not return. */
WAITS static int forget_removed(const struct watcher *w, const struct review *r, struct error *err)
{
    for (size_t i = 0; i < r->before->n_out; i++) {
        uint16_t id = (uint16_t)r->before->out[i];
        struct ring_direct change = {.ring = r->named->name, .edit = remove_drive, .ctx = &id};
        bool left = false;
        int rc = members_drive_left(w->cloud->control, id, &left, err);

        if (rc == 0 && left)
            rc = ring_direct_apply(w->cloud, &change, err);
        if (rc)
            return rc;
    }
    return 0;
}

static bool any_overdue(const struct watcher *w, const struct ring *ring)
{
    for (uint32_t i = 0; i < w->cloud->plan->device_count; i++)
        if (w->drive[i].state == DRIVE_OVERDUE && ring_device(ring, w->cloud->plan->devices[i].id))
            return true;
    return false;
}

WAITS static int review_ring(const struct watcher *w, struct review *r, struct arena *arena,
                             struct error *err)
{
    int rc = ring_outage_get(w->cloud->control, r->named->name, arena, &r->before, &r->revision);

    if (rc || (r->revision == 0 && !any_overdue(w, r->named->ring)))
        return rc;
    rc = forget_removed(w, r, err);
    if (rc == 0)
        rc = cloud_class_rule(w->cloud, r->named->name, arena, &r->class_rule, err);
    if (rc == 0)
        rc = ring_applied_builder(w->cloud, r->named->name, r->named->ring, &r->builder, err);
    if (rc)
        return rc;
    list_drives(w, r);
    return mark(w, r, err);
}

WAITS static void review_rings(struct watcher *w)
{
    struct named_ring named;

    w->reviewed = env_now(w->cloud->env);
    for (uint32_t i = 0; !w->cloud->rebalance->ends && cloud_ring_at(w->cloud, i, &named); i++) {
        struct review review = {.named = &named};
        struct error err = {0};
        struct arena arena;

        ring_ref(named.ring);
        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        int rc = review_ring(w, &review, &arena, &err);
        if (rc && rc != -ECANCELED)
            log_warn("rebuild.failed", "ring=%s why=\"%s\"", named.name,
                     err.text[0] ? err.text : error_text(rc));
        arena_done(&arena);
        builder_free(review.builder);
        ring_unref(named.ring);
    }
}

static bool all_steady(const struct watcher *w)
{
    for (uint32_t i = 0; i < w->cloud->plan->device_count; i++)
        if (!w->cloud->plan->devices[i].left && (!w->drive[i].up || w->drive[i].state != DRIVE_STEADY))
            return false;
    return true;
}

WAITS static int tick(void *watcher)
{
    struct watcher *w = watcher;
    struct cloud *cloud = w->cloud;
    uint64_t max_percent = w->settings.max_percent;

    assert(cloud_on_control_loop(cloud));
    time_drives(w);
    if (!steward_leads(cloud->rebalance->steward) || !cloud_heard_all(cloud)) {
        w->reviewed = 0;
        return 0;
    }
    if (w->reviewed && env_now(cloud->env) - w->reviewed > REVIEW_MS * NS_PER_MS)
        w->reviewed = 0;
    if ((w->reviewed && all_steady(w)) || rebuild_settings_read(cloud, &w->settings) != 0)
        return 0;
    time_drives(w); /* The store may have taken long to answer. */
    update_states(w);
    if (w->reviewed == 0 || max_percent != w->settings.max_percent)
        review_rings(w);
    return 0;
}

int rebuild_start(struct cloud *cloud)
{
    struct watcher *w = cloud_alloc(cloud, sizeof *w);

    if (!w)
        return -ENOMEM;
    w->cloud = cloud;
    return periodic_start(&cloud->rebalance->rebuild_job, cloud->env,
                          &(struct periodic_job){.name = "rings.rebuild",
                                                 .run = tick,
                                                 .ctx = w,
                                                 .interval_ms = TICK_MS,
                                                 .until = &cloud->rebalance->ends});
}
