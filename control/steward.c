/* control/steward.c - changes rings step by step, until nothing is left to move. */
#include "control/steward.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "base/attention.h"
#include "base/counter.h"
#include "base/log_event.h"
#include "base/record.h"
#include "base/text.h"
#include "control/internal.h"
#include "control/large_value.h"
#include "control/lock.h"
#include "control/store.h"
#include "proto/control.pb-c.h"
#include "ring/builder.h"
#include "ring/class.h"

COUNTER(steward_joint, "Rings published in which devices join partitions.");
COUNTER(steward_settled, "Rings published in which they have taken over.");
COUNTER(steward_undone, "Rings published that take such a change back.");

#define LEADER "ring-steward/leader"
enum { KEY_MAX = STEWARD_NAME_MAX + 32, KEEP_MS = 4000, ARENA_BYTES = 32 * 1024 * 1024, SMALL_PART_POWER = 14 };

/* A ring with which nothing is to be done before it or its builder changes. */
struct idle {
    char     ring[STEWARD_NAME_MAX + 1];
    uint64_t ring_revision, builder_revision, outage_revision, class_digest;
};

/* A ring as it was last read: large ones are not fetched at every tick. */
struct known {
    char         name[STEWARD_NAME_MAX + 1];
    uint64_t     revision;
    struct ring *ring;
};

struct steward {
    struct steward_options o;
    struct control_lock    lock;           /* Of the leader's key. */
    uint64_t               step;           /* Of weights; 0: none. */
    struct idle            idle[STEWARD_RINGS_MAX];
    uint32_t               idles;
    struct known           known[STEWARD_RINGS_MAX];
    bool                   running, stopping, busy;
    struct task           *task, *closer;
};

/* --- Progress. --- */

static struct slice progress_key(char key[KEY_MAX], const char *ring, uint16_t device)
{
    return slice_of(key, (size_t)snprintf(key, KEY_MAX, "ring-progress/%.*s/%u", STEWARD_NAME_MAX, ring, device));
}

WAITS int ring_progress_put(struct control *control, const char *ring, uint16_t device, const struct ring_progress *progress)
{
    Rs__RingProgress message = RS__RING_PROGRESS__INIT;
    uint8_t          bytes[80];
    char             key[KEY_MAX];

    message.epoch = progress->epoch;
    message.done = progress->done;
    message.items_done = progress->items_done;
    message.items_left = progress->items_left;
    message.bytes_done = progress->bytes_done;
    message.ms = progress->ms;
    message.advanced_s = progress->advanced_s;
    if (rs__ring_progress__get_packed_size(&message) > sizeof bytes)
        return -E_LIMIT;
    return control_put(control, progress_key(key, ring, device), slice_of(bytes, rs__ring_progress__pack(&message, bytes)), NULL);
}

WAITS int ring_progress_get(struct control *control, const char *ring, uint16_t device, struct ring_progress *ret_progress)
{
    struct control_entry entry;
    Rs__RingProgress    *message;
    struct arena         arena;
    char                 key[KEY_MAX];
    int                  rc;

    arena_init(&arena, ARENA_BLOCK_BYTES);
    rc = control_get(control, progress_key(key, ring, device), &arena, &entry);
    if (rc == 0) {
        message = rs__ring_progress__unpack(NULL, entry.value.size, entry.value.data);
        rc = message ? 0 : -E_CORRUPT;
        if (message)
            *ret_progress = (struct ring_progress) { message->epoch, message->done, message->items_done, message->items_left,
                                                     message->bytes_done, message->ms, message->advanced_s };
        if (message)
            rs__ring_progress__free_unpacked(message, NULL);
    }
    arena_done(&arena);
    return rc;
}

/* --- Devices that are marked out. --- */

static struct slice outage_key(char key[KEY_MAX], const char *ring)
{
    return slice_of(key, (size_t)snprintf(key, KEY_MAX, "ring-out/%.*s", STEWARD_NAME_MAX, ring));
}

WAITS int ring_outage_get(struct control *control, const char *ring, struct arena *arena, const Rs__RingOutage **ret_outage, uint64_t *ret_revision)
{
    static const Rs__RingOutage none = RS__RING_OUTAGE__INIT;
    struct control_entry        entry;
    char                        key[KEY_MAX];
    int                         rc = control_get(control, outage_key(key, ring), arena, &entry);

    if (rc && rc != -ENOENT)
        return rc;
    *ret_outage = rc ? &none : record_unpack(arena, &rs__ring_outage__descriptor, entry.value);
    *ret_revision = rc ? 0 : entry.mod_revision;
    return *ret_outage ? 0 : -E_CORRUPT;
}

WAITS int ring_outage_put(struct control *control, const char *ring, const Rs__RingOutage *outage, uint64_t revision)
{
    char                   key[KEY_MAX];
    struct control_compare same = { .kind = CONTROL_IF_MOD_REVISION, .key = outage_key(key, ring), .revision = revision };
    struct control_op      op = { .kind = CONTROL_DELETE, .key = same.key };
    struct arena           arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    if (outage->n_out || outage->n_held_back)
        op = (struct control_op) { .kind = CONTROL_PUT, .key = same.key, .value = record_pack(&arena, &outage->base) };
    int rc = op.kind == CONTROL_PUT && !op.value.data ? -ENOMEM : control_txn(control, &same, 1, &op, 1, NULL, NULL);
    arena_done(&arena);
    return rc;
}

bool ring_outage_has(const Rs__RingOutage *outage, uint16_t device)
{
    for (size_t i = 0; i < outage->n_out; i++)
        if (outage->out[i] == device)
            return true;
    return false;
}

void ring_outage_vacate(const Rs__RingOutage *outage, struct builder *builder)
{
    for (size_t i = 0; i < outage->n_out; i++)
        builder_vacate(builder, (uint16_t)outage->out[i]);
}

/* --- One ring. --- */

void steward_default_overload(struct builder *builder)
{
    if (builder_options(builder)->overload == 0)
        builder_set_overload(builder, BUILDER_OVERLOAD_AUTO, NULL);
}

struct rebalancing {
    struct builder                 *builder;
    const struct builder_rebalance *how;
    struct builder_moves           *moves;
    struct error                   *err;
    int                             rc;
};

static void rebalance_now(void *arg)
{
    struct rebalancing *r = arg;
    r->rc = builder_rebalance(r->builder, r->how, r->moves, r->err);
}

WAITS int steward_rebalance(struct env *env, struct builder *builder, const struct builder_rebalance *how, struct builder_moves *ret_moves,
                            struct error *err)
{
    struct rebalancing r = { builder, how, ret_moves, err, 0 };

    if (builder_options(builder)->part_power <= SMALL_PART_POWER)
        return builder_rebalance(builder, how, ret_moves, err);
    int rc = env_work(env, WORK_IO, rebalance_now, &r);   /* Not WORK_CPU: checksums of requests would wait behind it. */
    return rc ? error_set(err, rc, "cannot rebalance: %s", error_text(rc)) : r.rc;
}

struct work {
    struct steward      *s;
    const char          *name;
    struct control_entry ring_entry, builder_entry;   /* builder_entry.mod_revision 0: there is none. */
    struct ring         *ring;
    struct builder      *builder;                     /* NULL then. */
    const Rs__RingOutage *outage;
    uint64_t             outage_revision;
    struct class_rule    class_rule;
    bool                 confined;                    /* By that rule. */
    double              *weight;                      /* By id of the builder's devices: what the rule leaves them. */
};

/* Replaces the ring, if all that was judged by is as it was and this process still leads. */
WAITS static int publish(struct work *w, const struct ring *next, struct error *err)
{
    struct control_compare compare[3] = {
        { .kind = CONTROL_IF_MOD_REVISION, .key = SLICE(LEADER), .revision = w->s->lock.fence },
        { .kind = CONTROL_IF_MOD_REVISION, .key = w->ring_entry.key, .revision = w->ring_entry.mod_revision },
        { .kind = CONTROL_IF_MOD_REVISION, .key = w->builder_entry.key, .revision = w->builder_entry.mod_revision },
    };
    struct control_op put[2] = { { .kind = CONTROL_PUT, .key = w->ring_entry.key }, { .kind = CONTROL_PUT, .key = w->builder_entry.key } };
    uint8_t          *data = NULL, *plan = NULL;
    size_t            size, plan_size = 0;
    int               rc = ring_encode(next, &data, &size, err);

    if (rc == 0 && w->builder)   /* It remembers when partitions moved. */
        rc = builder_encode(w->builder, &plan, &plan_size, err);
    if (rc == 0) {
        put[0].value = slice_of(data, size);
        put[1].value = slice_of(plan, plan_size);
        rc = large_value_txn(w->s->o.control, compare, w->builder ? 3 : 2, put, w->builder ? 2 : 1, true);
    }
    free(data);
    free(plan);
    if (rc == 0)
        log_event_with(LOG_EVENT(LOG_INFO, "steward.published", .kind = "ring", .id = w->name),
                       "epoch=%llu moving=%llu", (unsigned long long)ring_epoch(next), (unsigned long long)ring_moving(next));
    return rc;
}

enum { HOLDS = 1, JOINS = 2 };

static uint8_t *find_members(const struct ring *ring)
{
    uint8_t        *member = calloc(ring_device_end(ring) + 1u, 1);
    struct ring_set set;

    for (uint32_t p = 0; member && p < ring_partitions(ring); p++) {
        ring_lookup(ring, p, &set);
        for (uint8_t i = 0; i < set.count; i++) {
            member[set.device[i]] |= i < ring_set_held(&set) ? HOLDS : 0;
            if (set.joining[i] != RING_NONE)
                member[set.joining[i]] |= JOINS;
        }
    }
    return member;
}

/* Where all judge: those that are lost and not wanted any more have no voice. The others speak for what they held. */
static bool has_voice(const struct work *w, uint16_t id)
{
    const struct steward_options *o = &w->s->o;
    const struct ring_device     *wanted = w->builder ? builder_device(w->builder, id) : NULL;

    return !w->builder || (wanted && ((w->weight[id] > 0 && !ring_outage_has(w->outage, id)) || !o->device_up || o->device_up(o->ctx, id)));
}

/* The weight of the next round: a step nearer to what is wanted. What a lost device held can't wait. */
static double weight_next(const struct work *w, const struct ring_device *wanted)
{
    const struct ring_device *device = ring_device(w->ring, wanted->id);
    double                    now = device ? device->weight : 0, step = (double)w->s->step, goal = w->weight[wanted->id];

    if (step == 0 || fabs(goal - now) <= step || !has_voice(w, wanted->id))
        return goal;
    return goal > now ? now + step : now - step;
}

/* Are all devices back whose replicas this round rebuilds? They need only catch up, which is much less work. */
static bool is_needless(const struct work *w, const uint8_t *member)
{
    bool returned = false;

    for (uint32_t id = 0; w->builder && id < ring_device_end(w->ring); id++) {
        const struct ring_device *wanted = builder_device(w->builder, (uint16_t)id);

        if (!(member[id] & HOLDS) || ring_device(w->ring, (uint16_t)id)->weight > 0)
            continue;
        if (!wanted || w->weight[id] == 0 || ring_outage_has(w->outage, (uint16_t)id))
            return false;
        returned = true;
    }
    return returned;
}

/* Is every device that joins whole? '*ret_unwanted': one of them has no place in the builder any more. */
WAITS static int judge_joint(struct work *w, bool *ret_whole, bool *ret_unwanted)
{
    uint32_t end = ring_device_end(w->ring);
    uint8_t *member = find_members(w->ring);
    bool     all = w->s->o.all_judge && w->s->o.all_judge(w->s->o.ctx, w->name);
    int      rc = member ? 0 : -ENOMEM;

    *ret_whole = true;
    *ret_unwanted = member && is_needless(w, member);
    for (uint32_t id = 0; rc == 0 && id < end; id++) {
        struct ring_progress progress = { 0 };

        if (!(member[id] & JOINS) && !(all && member[id] && has_voice(w, (uint16_t)id)))
            continue;
        if (member[id] & JOINS && w->builder && (!has_voice(w, (uint16_t)id) || (w->weight[id] == 0 && w->s->step == 0)))
            *ret_unwanted = true;
        rc = ring_progress_get(w->s->o.control, w->name, (uint16_t)id, &progress);
        rc = rc == -ENOENT ? 0 : rc;
        *ret_whole = *ret_whole && progress.done && progress.epoch == ring_epoch(w->ring);
    }
    free(member);
    return rc;
}

WAITS static int end_joint(struct work *w, struct error *err)
{
    struct ring *next = NULL;
    bool         whole, unwanted;
    int          rc = judge_joint(w, &whole, &unwanted);

    w->s->busy = true;
    if (rc || (!whole && !unwanted))
        return rc;
    rc = whole ? ring_settle(w->ring, ring_epoch(w->ring) + 1, NULL, &next, err)
               : ring_undo(w->ring, ring_epoch(w->ring) + 1, &next, err);
    if (rc == 0)
        rc = publish(w, next, err);
    if (rc == 0 && whole)
        counter_inc(steward_settled);
    else if (rc == 0)
        counter_inc(steward_undone);
    ring_unref(next);
    return rc;
}

static bool devices_equal(const struct ring *a, const struct ring *b)
{
    for (uint32_t id = 0; id < ring_device_end(a) || id < ring_device_end(b); id++) {
        const struct ring_device *x = ring_device(a, (uint16_t)id), *y = ring_device(b, (uint16_t)id);
        if (!x != !y || (x && (x->weight != y->weight || x->node != y->node || x->zone != y->zone || x->region != y->region)))
            return false;
    }
    return true;
}

static struct idle *idle_of(struct steward *s, const char *name)
{
    uint32_t i = 0;

    while (i < s->idles && strcmp(s->idle[i].ring, name) != 0)
        i++;
    if (i == s->idles && s->idles < STEWARD_RINGS_MAX)
        snprintf(s->idle[s->idles++].ring, sizeof s->idle[i].ring, "%s", name);
    return &s->idle[i < STEWARD_RINGS_MAX ? i : 0];
}

/* The ring of the next round. The builder keeps the weights that are wanted in the end. */
WAITS static int plan_round(struct work *w, struct builder_moves *ret_moves, struct ring **ret_next, struct error *err)
{
    struct builder_rebalance how = { .now = (uint64_t)(env_wall(w->s->o.env) / NS_PER_S), .seed = ring_epoch(w->ring) };
    uint32_t                 end = builder_device_end(w->builder);
    double                  *wanted = calloc(end + 1u, sizeof *wanted), overload = builder_options(w->builder)->overload;
    int                      rc;

    if (!wanted)
        return -ENOMEM;
    for (uint16_t id = 0; id < end; id++)
        if (builder_device(w->builder, id)) {
            wanted[id] = builder_device(w->builder, id)->weight;
            builder_set_weight(w->builder, id, weight_next(w, builder_device(w->builder, id)), NULL);
        }
    if (w->confined)
        builder_set_overload(w->builder, BUILDER_OVERLOAD_AUTO, NULL);
    rc = builder_follow(w->builder, w->ring, err);
    ring_outage_vacate(w->outage, w->builder);
    rc = rc ? rc : steward_rebalance(w->s->o.env, w->builder, &how, ret_moves, err);
    rc = rc ? rc : ring_make(w->builder, ring_epoch(w->ring) + 1, w->ring, ret_next, err);
    for (uint16_t id = 0; id < end; id++)
        if (builder_device(w->builder, id))
            builder_set_weight(w->builder, id, wanted[id], NULL);
    builder_set_overload(w->builder, overload, NULL);
    free(wanted);
    return rc;
}

static uint64_t class_digest(const struct work *w)
{
    return w->class_rule.end ? XXH3_64bits(w->class_rule.match, w->class_rule.end) : 0;
}

static bool is_idle(const struct work *w)
{
    const struct idle *idle = idle_of(w->s, w->name);

    return idle->ring_revision == w->ring_entry.mod_revision && idle->builder_revision == w->builder_entry.mod_revision &&
           idle->outage_revision == w->outage_revision && idle->class_digest == class_digest(w);
}

/* What the builder wants more than the ring has: published, or remembered to be nothing. */
WAITS static int begin_joint(struct work *w, struct error *err)
{
    struct builder_moves moves = { 0 };
    struct idle         *idle = idle_of(w->s, w->name);
    struct ring         *next = NULL;
    bool                 nothing;
    int                  rc;

    if (!w->builder || is_idle(w))
        return 0;
    rc = plan_round(w, &moves, &next, err);
    nothing = rc == 0 && ring_moving(next) == 0 && ring_partitions(next) == ring_partitions(w->ring) && devices_equal(w->ring, next);
    /* Partitions that rest are looked at again; what can't be done waits until the operator wants something else. */
    if ((nothing && moves.resting == 0) || rc == -E_UNAVAILABLE || rc == -EINVAL) {
        *idle = (struct idle) { .ring_revision = w->ring_entry.mod_revision, .builder_revision = w->builder_entry.mod_revision,
                                .outage_revision = w->outage_revision, .class_digest = class_digest(w) };
        snprintf(idle->ring, sizeof idle->ring, "%s", w->name);
    }
    if (rc == 0 && !nothing) {
        w->s->busy = true;
        rc = publish(w, next, err);
        if (rc == 0)
            counter_inc(steward_joint);
    }
    ring_unref(next);
    return rc;
}

/* --- Drives that were carried to another machine. --- */

static bool was_carried(const struct work *w, const struct ring_device *device, struct ring_device *ret_now)
{
    if (!device || !w->s->o.carried)
        return false;
    *ret_now = *device;
    return w->s->o.carried(w->s->o.ctx, ret_now);
}

/* Each time, since an operator's draft may be from before. builder_follow() gives the device its partitions back. */
static int relocate_in_builder(struct work *w, struct error *err)
{
    struct ring_device now;
    char               name[RING_NAME_MAX + 1];
    int                rc = 0;

    for (uint16_t id = 0; rc == 0 && w->builder && id < builder_device_end(w->builder); id++)
        if (was_carried(w, builder_device(w->builder, id), &now)) {
            snprintf(name, sizeof name, "%s", now.name);
            now.name = name;
            rc = builder_remove(w->builder, id, err);
            rc = rc ? rc : builder_add(w->builder, &now, NULL, err);
        }
    return rc;
}

/* One of them; also while the ring moves, which may be waiting for it. -ENOENT: there is none. */
WAITS static int relocate(struct work *w, struct error *err)
{
    struct ring_device now;
    struct ring       *next = NULL;
    uint16_t           id = 0;
    int                rc;

    while (id < ring_device_end(w->ring) && !was_carried(w, ring_device(w->ring, id), &now))
        id++;
    if (id == ring_device_end(w->ring))
        return -ENOENT;
    w->s->busy = true;
    rc = w->builder ? 0 : builder_of_ring(w->ring, &w->builder, err);   /* Replicas that share a machine now are parted by the next round. */
    if (rc == 0)
        steward_default_overload(w->builder);
    rc = rc ? rc : ring_relocate(w->ring, ring_epoch(w->ring) + 1, &now, &next, err);
    rc = rc ? rc : publish(w, next, err);
    ring_unref(next);
    return rc;
}

/* --- Drive classes. --- */

/* On a copy of the devices: the builder is stored again, with the operator's weights. */
static int confine(struct work *w, struct error *err)
{
    struct builder  *copy = NULL;
    struct class_fit fit = { 0 };
    int              rc = builder_new(&(struct builder_options) { .replicas = ceil(builder_options(w->builder)->replicas) }, &copy, err);

    for (uint16_t id = 0; rc == 0 && id < builder_device_end(w->builder); id++)
        if (builder_device(w->builder, id) && !ring_outage_has(w->outage, id))
            rc = builder_add(copy, builder_device(w->builder, id), NULL, err);
    if (rc == 0)
        rc = class_confine(copy, &w->class_rule, &fit);
    for (uint16_t id = 0; rc == 0 && id < builder_device_end(copy); id++)
        if (builder_device(copy, id))
            w->weight[id] = builder_device(copy, id)->weight;
    w->confined = fit.confined || fit.witness;
    builder_free(copy);
    return rc;
}

/* A ring without a builder gets one when it is first confined, which keeps the weights that it had. */
static int weigh(struct work *w, struct error *err)
{
    bool first = !w->builder && w->class_rule.end;
    int  rc = first ? builder_of_ring(w->ring, &w->builder, err) : 0;

    if (rc || !w->builder)
        return rc;
    w->weight = calloc(builder_device_end(w->builder) + 1u, sizeof *w->weight);
    if (!w->weight)
        return -ENOMEM;
    for (uint16_t id = 0; id < builder_device_end(w->builder); id++)
        if (builder_device(w->builder, id))
            w->weight[id] = builder_device(w->builder, id)->weight;
    rc = confine(w, err);
    if (w->confined)
        steward_default_overload(w->builder);
    else if (first)
        w->builder = builder_free(w->builder);
    return rc;
}

/* --- All rings. --- */

WAITS static int advance(struct work *w, bool paused, struct error *err)
{
    int rc = relocate_in_builder(w, err);

    rc = rc ? rc : relocate(w, err);
    if (rc != -ENOENT)
        return rc;
    rc = weigh(w, err);
    if (rc)
        return rc;
    return ring_moving(w->ring) ? end_joint(w, err) : paused ? 0 : begin_joint(w, err);
}

WAITS static int read_ring(struct work *w, struct arena *arena, struct error *err)
{
    struct known *k = w->s->known;

    while (k < &w->s->known[STEWARD_RINGS_MAX - 1] && k->ring && strcmp(k->name, w->name) != 0)
        k++;
    if (k->ring && strcmp(k->name, w->name) == 0 && k->revision == w->ring_entry.mod_revision) {
        w->ring = ring_ref(k->ring);
        return 0;
    }
    int rc = large_value_resolve(w->s->o.control, arena, &w->ring_entry);
    if (rc == 0)
        rc = ring_parse(w->ring_entry.value, &w->ring, err);
    if (rc)
        return rc;
    ring_unref(k->ring);
    *k = (struct known) { .revision = w->ring_entry.mod_revision, .ring = ring_ref(w->ring) };
    snprintf(k->name, sizeof k->name, "%s", w->name);
    return 0;
}

/* Known without the builder's content. */
static bool has_nothing_to_do(const struct work *w)
{
    struct ring_device now;

    for (uint32_t id = 0; id < ring_device_end(w->ring); id++)
        if (was_carried(w, ring_device(w->ring, (uint16_t)id), &now))
            return false;
    return ring_moving(w->ring) == 0 && is_idle(w);
}

WAITS static int read_and_advance(struct work *w, bool paused, struct arena *arena, struct error *err)
{
    struct control *control = w->s->o.control;

    int rc = read_ring(w, arena, err);
    if (rc)
        return rc;
    rc = control_get(control, w->builder_entry.key, arena, &w->builder_entry);
    if (rc == 0 || rc == -ENOENT)
        rc = ring_outage_get(control, w->name, arena, &w->outage, &w->outage_revision);
    if (rc == 0 && w->s->o.class_rule)
        rc = w->s->o.class_rule(w->s->o.ctx, w->name, arena, &w->class_rule);
    if (rc || has_nothing_to_do(w))
        return rc;
    if (w->builder_entry.mod_revision) {
        rc = large_value_resolve(control, arena, &w->builder_entry);
        if (rc == 0)
            rc = builder_parse(w->builder_entry.value, &w->builder, err);
    }
    return rc ? rc : advance(w, paused, err);
}

WAITS static void tend(struct steward *s, const struct control_entry *entry, bool paused)
{
    struct work  w = { .s = s, .ring_entry = *entry };
    struct error err = { 0 };
    struct arena arena;
    char         name[STEWARD_NAME_MAX + 1], key[KEY_MAX];
    struct slice rest = slice_from(entry->key, strlen("ring/"));
    int          rc;

    if (rest.size > STEWARD_NAME_MAX)
        return;
    snprintf(name, sizeof name, "%.*s", SLICE_ARG(rest));
    w.name = name;
    if (s->o.moves && !s->o.moves(s->o.ctx, name))
        return;
    snprintf(key, sizeof key, "ring-builder/%s", name);
    w.builder_entry.key = slice_str(key);
    arena_init(&arena, ARENA_BYTES);
    rc = read_and_advance(&w, paused, &arena, &err);
    arena_done(&arena);
    attention_note(ATTENTION_REBALANCE, name, rc == -E_CONDITION ? 0 : rc, err.text[0] ? err.text : error_text(rc));
    if (rc && rc != -E_CONDITION && rc != -ECANCELED)
        log_warn("steward.stuck", "ring=%s code=%s why=\"%s\"", name, error_name(rc), err.text[0] ? err.text : error_text(rc));
    ring_unref(w.ring);
    builder_free(w.builder);
    free(w.weight);
}

/* A number that operators set; 0 when they have not. */
WAITS static int read_wish(struct steward *s, struct slice key, struct arena *arena, uint64_t *ret_number)
{
    struct control_entry entry;
    int                  rc = control_get(s->o.control, key, arena, &entry);

    if (rc || !slice_u64(entry.value, ret_number))
        *ret_number = 0;
    return rc == -ENOENT ? 0 : rc;
}

struct turn {
    struct steward *s;
    struct arena    arena;
    uint64_t        paused;
};

WAITS static int tend_all(void *arg)
{
    struct turn          *t = arg;
    struct steward       *s = t->s;
    struct control_entry *entries;
    uint64_t              revision;
    uint32_t              count;

    int rc = read_wish(s, SLICE(STEWARD_STEP), &t->arena, &s->step);
    rc = rc ? rc : control_prefix(s->o.control, SLICE("ring/"), &t->arena, &entries, &count, &revision);
    for (uint32_t i = 0; rc == 0 && i < count && !s->stopping; i++)
        tend(s, &entries[i], t->paused);
    return rc;
}

/* The first read asks the store itself, so no answer from memory is older than the turn. */
WAITS static void turn(struct steward *s)
{
    struct turn t = { .s = s };

    s->busy = false;
    arena_init(&t.arena, ARENA_BYTES);
    if (read_wish(s, SLICE(STEWARD_PAUSED), &t.arena, &t.paused) == 0)
        control_poll(s->o.control, tend_all, &t);
    arena_done(&t.arena);
}

/* --- Who does it. --- */

WAITS static int take_lock(void *arg)
{
    struct steward *s = arg;
    int             rc = control_lock_take(&s->lock, SLICE(LEADER));

    if (rc == 0)
        log_info("steward.leads", "node=%u", s->o.env->node_id);
    return rc;
}

/* A sign of life when it is time. A lock that was lost fails each change anyway. */
WAITS static void keep_lock(struct steward *s)
{
    if (!control_lock_keep(&s->lock, KEEP_MS))
        s->lock.fence = 0;
}

WAITS static void keeper_task(void *arg)
{
    while (task_sleep(KEEP_MS * NS_PER_MS) == 0)
        keep_lock(arg);
}

/* A turn with large rings may outlast the lease. */
WAITS static void turn_with_lock(struct steward *s)
{
    struct task_group keeper;

    task_group_init(&keeper, s->o.env->sched);
    if (task_spawn(s->o.env->sched, &keeper, "steward.keep", keeper_task, s) != 0)
        return;
    turn(s);
    task_group_close(&keeper);
}

WAITS static void steward_task(void *arg)
{
    struct steward *s = arg;
    int64_t         pause;

    s->task = task_self();
    do {
        if (s->lock.fence)
            keep_lock(s);
        if (s->lock.fence || control_poll(s->o.control, take_lock, s) == 0)
            turn_with_lock(s);
        pause = s->o.tick_ms ? s->o.tick_ms : s->lock.fence && s->busy ? STEWARD_TICK_MS : KEEP_MS;
    } while (!s->stopping && task_sleep(pause * NS_PER_MS) == 0);
    s->task = NULL;
    s->running = false;
    if (s->closer)
        task_unpark(s->closer);
}

bool steward_leads(const struct steward *steward)
{
    return steward->lock.fence != 0;
}

int steward_start(const struct steward_options *options, struct steward **ret_steward)
{
    struct steward *s = calloc(1, sizeof *s);
    int             rc;

    if (!s)
        return -ENOMEM;
    s->o = *options;
    s->lock = (struct control_lock) { .env = options->env, .control = options->control, .seconds = STEWARD_LEASE_S };
    s->running = true;
    rc = env_spawn(options->env, "steward", steward_task, s);
    if (rc) {
        free(s);
        return rc;
    }
    *ret_steward = s;
    return 0;
}

WAITS struct steward *steward_stop(struct steward *s)
{
    if (!s)
        return NULL;
    s->stopping = true;
    s->closer = task_self();
    if (s->task)
        task_cancel(s->task);
    while (s->running)
        task_park_shielded();
    control_lock_release(&s->lock, SLICE(LEADER));
    for (int i = 0; i < STEWARD_RINGS_MAX; i++)
        ring_unref(s->known[i].ring);
    free(s);
    return NULL;
}
