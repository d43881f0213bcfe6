/* proxy/block/disk/manage.c - calls about a disk that only its writer can carry out: asked of the process that has it open, or, when
 * nobody has, done here after opening it. */
#include <stdlib.h>

#include "base/schedule/flow.h"
#include "base/log.h"
#include "proxy/block/disk/lazy/lazy_writer.h"
#include "proxy/block/disk/reclaim.h"
#include "proxy/block/disk/shared/shared.h"
#include "proxy/block/disk/shared/shared_io.h"
#include "storage/device/mutant.h"

enum { SNAPSHOT_TRIES = 3, RECLAIM_PROBE_MS = 10 * 1000, OPENING_LOOK_MS = 20, REACH_TRIES = 5 };

/* --- On this process. --- */

static struct disk *find_open(struct disk_service *s, const struct disk_id *id)
{
    for (struct disk *d = s->disks; d; d = d->next) {
        if (memcmp(d->id.bytes, id->bytes, DISK_ID_BYTES) != 0 || d->read_only || d->background || d->failed)
            continue;
        if (d->state == DISK_OPEN)
            return d;
        d->wanted = d->state == DISK_CLOSING;
    }
    return NULL;
}

static bool is_being_opened(struct disk_service *s, const struct disk_id *id)
{
    const struct disk *disk = disk_find_local(s, id, NULL);

    return disk && disk->state == DISK_OPENING;
}

static int grow(void *ctx, bool exists, struct head *head, struct error *err)
{
    uint64_t size = *(const uint64_t *)ctx;

    (void)exists;
    if (size < head->view.size)
        return error_set(err, -EINVAL, "a disk can't shrink");
    head->view.size = size;
    return 0;
}

WAITS static int resize(struct disk *disk, uint64_t size, int64_t deadline, struct error *err)
{
    uint64_t before = disk->head.view.size;
    int      rc = map_roots(&disk->map, size);

    if (rc)
        return error_set(err, rc, "no memory for a disk of that size");
    rc = own_head_update(disk, grow, &size, deadline, err);
    for (struct disk_watch *w = disk->watches; w && rc == 0 && size != before; w = w->next)
        w->changed(w->ctx, 0);
    return rc;
}

WAITS static int answer(struct disk *disk, struct ask *ask, int64_t deadline, struct error *err)
{
    switch (ask->what) {
    case RS__DISK_ASK__WHAT__NOTHING:
        return 0;
    case RS__DISK_ASK__WHAT__RESIZE:
        return resize(disk, ask->size, deadline, err);
    case RS__DISK_ASK__WHAT__HOLD:
        return disk->head.lazy.end ? lazy_refuse(err) : disk_hold(disk, &ask->hold);
    case RS__DISK_ASK__WHAT__RELEASE:
        return disk_release(disk, ask->hold);
    case RS__DISK_ASK__WHAT__SNAPSHOT:
        return disk_keep(disk, ask->hold, &ask->snapshot, ask->moment, deadline, err);
    case RS__DISK_ASK__WHAT__FLATTEN:
        return flatten(disk, deadline, err);
    case RS__DISK_ASK__WHAT__MIGRATE:
        return migrate_step(disk, ask, deadline, err);
    case RS__DISK_ASK__WHAT__QUIESCE:
        return disk_quiesce(disk, err);
    default:
        return error_set(err, -ENOSYS, "this version does not know that call");
    }
}

WAITS static int answer_if_open(struct disk_service *s, const struct disk_id *id, struct ask *ask, int64_t deadline, struct error *err)
{
    if (ask->what == RS__DISK_ASK__WHAT__PRESENT && disk_find_local(s, id, NULL))
        return 0;
    if (ask->what == RS__DISK_ASK__WHAT__PRESENT && (!s->first || s->first->has_successor))
        return error_set(err, -E_UNAVAILABLE, "the node's next process may have the disk open");
    struct disk *disk = find_open(s, id);
    if (!disk && ask->what == RS__DISK_ASK__WHAT__NOTHING && is_being_opened(s, id))
        return error_set(err, -EBUSY, "the disk is being opened");
    if (!disk)
        return error_set(err, -ENOENT, "the disk is not open here");
    disk->handles++;
    int rc = answer(disk, ask, deadline, err);
    disk_close(disk);
    return rc;
}

/* --- From another one. -ENOENT: it is not open here. --- */

WAITS static int handle_here(struct disk_service *s, const struct disk_id *id, const struct rpc_request *request,
                             struct rpc_message *reply, struct error *err)
{
    const Rs__DiskAsk   *q = (const Rs__DiskAsk *)request->message->head;
    Rs__DiskTold        *told = arena_new(&reply->arena, Rs__DiskTold);
    struct ask           ask = { .what = q->what, .size = q->size, .hold = q->hold, .moment = q->moment,
                                 .policy = (uint16_t)q->policy, .compress = q->compress, .leaf = q->leaf };
    int                  rc;

    if (!told)
        return -ENOMEM;
    if (q->snapshot.len)
        memcpy(ask.snapshot.bytes, q->snapshot.data, DISK_ID_BYTES);
    if (q->what == RS__DISK_ASK__WHAT__IO) {
        rs__disk_told__init(told);
        reply->head = &told->base;
        return shared_answer(s, id, request, reply, err);
    }
    if (q->what == RS__DISK_ASK__WHAT__FILL) {
        rs__disk_told__init(told);
        reply->head = &told->base;
        told->error = lazy_answer(s, id, request->message, err);
        return 0;
    }
    rc = answer_if_open(s, id, &ask, request->deadline, err);
    rs__disk_told__init(told);
    told->hold = ask.hold;
    told->leaf = ask.leaf;
    reply->head = &told->base;
    return rc;
}

/* 'ctx' is the service of the loop that took the call. It keeps all services alive meanwhile. */
WAITS static int handle(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    struct disk_service *s = ctx;
    const Rs__DiskAsk   *q = (const Rs__DiskAsk *)request->message->head;
    struct task_visit    visit;
    struct disk_id       id;

    if (q->disk.len != DISK_ID_BYTES || (q->snapshot.len && q->snapshot.len != DISK_ID_BYTES))
        return -E_SYNTAX;
    memcpy(id.bytes, q->disk.data, DISK_ID_BYTES);
    if (!s->first)
        return handle_here(s, &id, request, reply, err);
    struct disk_service *home = disk_service_for(s, &id);
    wait_group_add(&s->asked, 1);
    task_visit(&visit, home->env);
    int rc = handle_here(home, &id, request, reply, err);
    task_visit_end(&visit);
    wait_group_done(&s->asked);
    return rc;
}

static void serve(struct rpc *rpc, struct disk_service *s)
{
    rpc_register(rpc, METHOD_DISK_ASK, "disk-ask", &rs__disk_ask__descriptor, &rs__disk_told__descriptor, handle, s);
}

void manage_register(struct disk_service *s)
{
    serve(s->o.rpc, s);
    rpc_serve_own_calls(s->o.rpc, METHOD_DISK_ASK);
}

void disk_service_serve(struct disk_service *s, struct rpc *seat)
{
    s->seat = seat;
    serve(seat, s);
}

void disk_service_has_successor(struct disk_service *s, bool has)
{
    if (s)
        s->first->has_successor = has;
}

WAITS void manage_stop(struct disk_service *s)
{
    static struct disk_service nothing_open;   /* What late calls meet. */

    serve(s->o.rpc, &nothing_open);
    if (s->seat)
        serve(s->seat, &nothing_open);
    wait_group_wait_shielded(&s->asked);
}

WAITS static int ask_node(struct disk_service *s, uint32_t node, const struct disk_id *id, struct ask *ask, int64_t deadline,
                          struct error *err)
{
    struct rpc_message *message = rpc_message_new(), *reply = NULL;
    Rs__DiskAsk        *q = message ? arena_new(&message->arena, Rs__DiskAsk) : NULL;
    struct slice        disk = q ? arena_dup(&message->arena, slice_of(id->bytes, DISK_ID_BYTES)) : SLICE_NONE;
    struct slice        snapshot = q ? arena_dup(&message->arena, slice_of(ask->snapshot.bytes, DISK_ID_BYTES)) : SLICE_NONE;
    int                 rc = snapshot.data && disk.data ? 0 : error_set(err, -ENOMEM, "no memory");

    if (rc == 0) {
        rs__disk_ask__init(q);
        q->what = ask->what;
        q->disk = (ProtobufCBinaryData) { disk.size, (uint8_t *)(uintptr_t)disk.data };
        q->snapshot = (ProtobufCBinaryData) { snapshot.size, (uint8_t *)(uintptr_t)snapshot.data };
        q->size = ask->size;
        q->hold = ask->hold;
        q->moment = ask->moment;
        q->policy = ask->policy;
        q->compress = ask->compress;
        q->leaf = ask->leaf;
        message->head = &q->base;
        rc = rpc_call(s->o.rpc, node, METHOD_DISK_ASK, 0, message, deadline, &reply, err);
    }
    if (rc == 0 && reply && reply->head) {
        ask->hold = ((const Rs__DiskTold *)reply->head)->hold;
        ask->leaf = ((const Rs__DiskTold *)reply->head)->leaf;
    }
    rpc_message_unref(message);
    rpc_message_unref(reply);
    return rc;
}

/* --- Whoever it is. --- */

WAITS int disk_ask_owner(struct disk_service *s, const struct disk_id *id, uint32_t owner, Rs__DiskAsk__What what, struct error *err)
{
    struct disk_service *home = disk_service_for(s, id);
    struct ask           ask = { .what = what };
    struct task_visit    visit;

    if (owner != s->env->node_id)
        return ask_node(s, owner, id, &ask, disk_call_deadline(s), err);
    task_visit(&visit, home->env);
    int rc = answer_if_open(home, id, &ask, disk_call_deadline(home), err);
    task_visit_end(&visit);
    return rc;
}

/* A handle, or NULL. */
WAITS static struct disk *find_local(struct disk_service *s, const struct disk_id *id, int64_t deadline)
{
    struct disk_service *home = disk_service_for(s, id);
    struct task_visit    visit;

    task_visit(&visit, home->env);
    struct disk *disk = find_open(home, id);
    if (disk)
        disk->handles++;
    /* An idle user of a shared disk may hold a writer that was deposed long ago. */
    if (disk && disk->has_shares && shared_confirm(disk, deadline, NULL) == -E_FENCED)
        disk = disk_close(disk);
    task_visit_end(&visit);
    return disk;
}

/* A node that is still opening the disk must not pass for one that has lost it. -ENOENT: it does not have the disk. */
WAITS static int await_owner(struct disk_service *s, uint32_t owner, const struct disk_id *id, int64_t deadline, struct error *err)
{
    struct ask ask = { .what = RS__DISK_ASK__WHAT__NOTHING };
    int        rc;

    while ((rc = ask_node(s, owner, id, &ask, deadline, err)) == -EBUSY) {
        if (env_now(s->env) + OPENING_LOOK_MS * NS_PER_MS >= deadline)
            return error_set(err, -E_UNAVAILABLE, "node %u is still opening the disk", owner);
        rc = task_sleep(OPENING_LOOK_MS * NS_PER_MS);
        if (rc)
            return rc;
    }
    return rc;
}

WAITS int disk_find(struct disk_service *s, const struct disk_id *id, int64_t deadline, struct found *ret_found, struct error *err)
{
    struct head  head = { 0 };
    struct shard shard;
    int          rc;

    *ret_found = (struct found) { .disk = find_local(s, id, deadline) };
    if (ret_found->disk)
        return 0;
    rc = disk_shard(s, id, &shard, err);
    if (rc)
        return rc;
    rc = disk_head_read(s, &shard, deadline, &head, err);
    if (rc == 0 && (head.dying || head.forming))
        rc = error_set(err, -ENOENT, "there is no such disk");
    if (rc == 0 && head.owner && head.owner != s->env->node_id) {
        rc = await_owner(s, head.owner, id, deadline, err);
        if (rc == 0)
            ret_found->node = head.owner;
        else if (rc == -ENOENT || rc == -ENOSYS)
            rc = 0;   /* It was, and died; perhaps the node does not serve disks any more. */
    }
    ret_found->epoch = head.epoch;
    head_done(&head);
    disk_shard_drop(&shard);
    return rc;
}

WAITS int disk_reach(struct disk_service *s, const struct disk_id *id, int64_t deadline, struct found *ret_found, struct error *err)
{
    for (int i = 0; i < REACH_TRIES; i++) {
        int rc = disk_find(s, id, deadline, ret_found, err);

        if (rc || ret_found->disk || ret_found->node)
            return rc;
        rc = disk_open_unclaimed(s, id, ret_found->epoch, deadline, &ret_found->disk, err);
        if (rc != -EBUSY)
            return rc;
    }
    return error_set(err, -E_UNAVAILABLE, "other nodes keep opening the disk");
}

WAITS int found_ask(struct disk_service *s, const struct found *found, const struct disk_id *id, struct ask *ask, int64_t deadline,
                    struct error *err)
{
    struct task_visit visit;

    if (!found->disk) {
        int rc = ask_node(s, found->node, id, ask, deadline, err);

        /* Jobs give up on -ENOENT, which says that the disk is gone. A migration begins anew by itself. */
        if (rc == -ENOENT && ask->what != RS__DISK_ASK__WHAT__MIGRATE)
            return error_set(err, -E_UNAVAILABLE, "node %u has closed the disk meanwhile", found->node);
        return rc;
    }
    task_visit(&visit, found->disk->service->env);
    int rc = answer(found->disk, ask, deadline, err);
    task_visit_end(&visit);
    return rc;
}

WAITS void found_leave(struct found *found)
{
    found->disk = disk_close(found->disk);
}

/* --- The interface. --- */

WAITS int disk_resize(struct disk_service *s, const struct disk_id *id, uint64_t size, int64_t deadline, struct error *err)
{
    struct ask   ask = { .what = RS__DISK_ASK__WHAT__RESIZE, .size = size };
    struct found found;
    int          rc;

    if (size == 0 || size % DISK_SECTOR || size > DISK_SIZE_MAX)
        return error_set(err, -EINVAL, "a disk has a multiple of %d bytes, up to %llu", DISK_SECTOR, (unsigned long long)DISK_SIZE_MAX);
    rc = disk_reach(s, id, deadline, &found, err);
    if (rc)
        return rc;
    rc = found_ask(s, &found, id, &ask, deadline, err);
    found_leave(&found);
    return rc;
}

WAITS int disk_flatten(struct disk_service *s, const struct disk_id *id, int64_t deadline, struct error *err)
{
    struct ask   ask = { .what = RS__DISK_ASK__WHAT__FLATTEN };
    struct found found;
    int          rc = disk_reach(s, id, deadline, &found, err);

    if (rc)
        return rc;
    rc = found_ask(s, &found, id, &ask, deadline, err);
    found_leave(&found);
    return rc;
}

WAITS int disk_info(struct disk_service *s, const struct disk_id *id, int64_t deadline, struct disk_info *ret_info, struct error *err)
{
    struct head  head = { 0 };
    struct shard shard;
    int          rc = disk_shard(s, id, &shard, err);

    if (rc)
        return rc;
    rc = disk_head_read(s, &shard, deadline, &head, err);
    if (rc == 0 && (head.dying || head.forming))
        rc = error_set(err, -ENOENT, "there is no such disk");
    if (rc == 0)
        *ret_info = (struct disk_info) { .size = head.view.size, .stored_bytes = head.view.stored_blocks * BLOCK_BYTES,
                                         .epoch = head.epoch, .owner = head.owner, .snapshots = head.snapshot_count,
                                         .policy = disk_policy_current(s, head.policy), .cloned = head.cloned, .key = head.key };
    head_done(&head);
    disk_shard_drop(&shard);
    return rc;
}

WAITS int disk_reclaim(struct disk_service *s, const struct disk_id *id, int64_t deadline, struct error *err)
{
    struct ask       ask = { .what = RS__DISK_ASK__WHAT__NOTHING };
    struct disk_info before, now;
    struct disk     *disk = NULL;
    char             name[2 * DISK_ID_BYTES + 1];
    int              rc = disk_info(s, id, deadline, &before, err);

    if (rc || before.owner == 0 || before.owner == s->env->node_id)
        return rc;
    rc = ask_node(s, before.owner, id, &ask, env_now(s->env) + RECLAIM_PROBE_MS * NS_PER_MS, &(struct error) { 0 });
    if (rc != -E_UNAVAILABLE && rc != -ETIMEDOUT && rc != -E_CLOSED)
        return 0;
    rc = disk_info(s, id, deadline, &now, err);
    if (rc || now.epoch != before.epoch)   /* Somebody has opened it meanwhile. */
        return rc;
    log_warn("disk.reclaimed", "disk=%s from=%u", disk_name(id, name), before.owner);
    rc = disk_open(s, id, NULL, 0, deadline, &disk, err);
    disk_close(disk);
    return rc;
}

struct holding {
    const struct disk_id *ids;
    const struct found   *found;
    struct ask           *ask;
    uint32_t              count;
    int64_t               deadline;
    struct error         *err;
    int                   late;     /* Why a hold was not released in time. */
};

/* The first service also asks other processes. */
static bool is_for(const struct disk_service *s, const struct found *found)
{
    return s == (found->disk ? found->disk->service : s->first);
}

WAITS static int hold_here(struct disk_service *s, struct holding *h)
{
    int rc = 0;

    for (uint32_t i = 0; i < h->count && rc == 0; i++) {
        if (!is_for(s, &h->found[i]))
            continue;
        h->ask[i].what = RS__DISK_ASK__WHAT__HOLD;
        rc = found_ask(s, &h->found[i], &h->ids[i], &h->ask[i], h->deadline, h->err);
        if (rc == 0 && mutant(MUTANT_DISK_HOLD_LATE)) {
            h->ask[i].what = RS__DISK_ASK__WHAT__RELEASE;
            found_ask(s, &h->found[i], &h->ids[i], &h->ask[i], h->deadline, NULL);
            task_sleep(5 * NS_PER_MS);   /* As when the next disk is another node's. */
        }
    }
    return rc;
}

WAITS static int release_here(struct disk_service *s, struct holding *h)
{
    for (uint32_t i = 0; i < h->count; i++) {
        if (!is_for(s, &h->found[i]) || !h->ask[i].hold)
            continue;
        h->ask[i].what = RS__DISK_ASK__WHAT__RELEASE;
        int rc = found_ask(s, &h->found[i], &h->ids[i], &h->ask[i], h->deadline, NULL);
        h->late = h->late ? h->late : rc;
    }
    return 0;
}

/* One visit to each loop that has some of the disks. */
WAITS static int on_their_loops(struct disk_service *first, struct holding *h, int (*fn)(struct disk_service *s, struct holding *h))
{
    struct task_visit visit;
    int               rc = 0;

    for (uint32_t n = 0; n <= first->o.loop_count && rc == 0; n++) {
        struct disk_service *s = n < first->o.loop_count ? first->home[n] : first;
        uint32_t             i = 0;

        while (i < h->count && !is_for(s, &h->found[i]))
            i++;
        if (i == h->count)
            continue;
        task_visit(&visit, s->env);
        rc = fn(s, h);
        task_visit_end(&visit);
    }
    return rc;
}

/* Of all of them, at one moment. Writes wait meanwhile, so this stays off the control loop if it can. */
WAITS static int hold_all(struct disk_service *s, const struct disk_id *ids, const struct found *found, struct ask *ask, uint32_t count,
                          int64_t deadline, struct error *err)
{
    struct holding    holding = { ids, found, ask, count, deadline, err, 0 };
    struct flow       former = task_set_class(FLOW_INTERACTIVE);
    struct task_visit visit;

    task_visit(&visit, count && found[0].disk ? found[0].disk->service->env : s->env);
    int rc = on_their_loops(s->first, &holding, hold_here);
    on_their_loops(s->first, &holding, release_here);
    task_visit_end(&visit);
    task_set_flow(former);
    if (rc == 0 && holding.late)
        rc = error_set(err, holding.late == -ETIMEDOUT ? -E_OVERLOAD : holding.late, "the disks could not be held together for long enough");
    return rc;
}

WAITS static int snapshot_all(struct disk_service *s, const struct disk_id *ids, const struct disk_id *snapshots,
                              const struct found *found, struct ask *ask, uint32_t count, int64_t deadline, struct error *err)
{
    uint64_t moment = env_random64(s->env);
    int      rc = hold_all(s, ids, found, ask, count, deadline, err);
    struct flow former = task_flow();

    if (former.flow_class == FLOW_BACKGROUND)   /* A snapshot takes the checkpoint lock, which writers will need. */
        task_set_class(FLOW_BULK);
    for (uint32_t i = 0; i < count && rc == 0; i++) {
        ask[i].what = RS__DISK_ASK__WHAT__SNAPSHOT;
        ask[i].snapshot = snapshots[i];
        ask[i].moment = moment;
        rc = found_ask(s, &found[i], &ids[i], &ask[i], deadline, err);
    }
    task_set_flow(former);
    return rc;
}

/* How many of them there are already, and of one moment. */
WAITS static int count_made(struct disk_service *s, const struct disk_id *ids, const struct disk_id *snapshots, uint32_t count,
                            int64_t deadline, uint32_t *ret_made, bool *ret_together, struct error *err)
{
    uint64_t first = 0;
    int      rc = 0;

    *ret_made = 0;
    *ret_together = true;
    for (uint32_t i = 0; i < count && rc == 0; i++) {
        struct head  head = { 0 };
        struct view  view;
        struct shard shard;
        uint64_t     moment;

        rc = disk_shard(s, &ids[i], &shard, err);
        if (rc)
            break;
        rc = disk_head_read(s, &shard, deadline, &head, err);
        if (rc == 0 && head.lazy.end)
            rc = lazy_refuse(err);
        if (rc == 0 && snapshot_at(&head, &snapshots[i]) >= 0) {
            rc = snapshot_read(s, &shard, &snapshots[i], deadline, &view, &moment, err);
            first = *ret_made ? first : moment;
            *ret_together = *ret_together && rc == 0 && moment == first;
            ++*ret_made;
            if (rc == -ENOENT)
                rc = 0;
        }
        head_done(&head);
        disk_shard_drop(&shard);
    }
    return rc;
}

WAITS static int snapshot_try(struct disk_service *s, const struct disk_id *ids, const struct disk_id *snapshots, uint32_t count,
                              int64_t deadline, struct error *err)
{
    struct found *found = calloc(count, sizeof *found);
    struct ask   *ask = calloc(count, sizeof *ask);
    uint32_t      reached = 0;
    int           rc = found && ask ? 0 : error_set(err, -ENOMEM, "no memory");

    for (; reached < count && rc == 0; reached += rc == 0)
        rc = disk_reach(s, &ids[reached], deadline, &found[reached], err);
    if (rc == 0)
        rc = snapshot_all(s, ids, snapshots, found, ask, count, deadline, err);
    for (uint32_t i = 0; i < reached; i++)
        found_leave(&found[i]);
    free(found);
    free(ask);
    return rc;
}

WAITS int disk_snapshot(struct disk_service *s, const struct disk_id *ids, const struct disk_id *snapshots, uint32_t count,
                        int64_t deadline, struct error *err)
{
    uint32_t made;
    bool     together;
    int      rc = count_made(s, ids, snapshots, count, deadline, &made, &together, err);

    if (rc || (made == count && together))
        return rc;
    if (count == 1 && made == 0) {
        rc = snapshot_closed_disk(s, ids, snapshots, deadline, err);
        if (rc != -EBUSY && rc != -EEXIST)
            return rc;
        made = rc == -EEXIST;
        rc = 0;
    }
    /* A call that was cut short may have made some, or may yet: those are not of the moment of the others. */
    for (int i = 0;; i++) {
        for (uint32_t n = 0; n < count && rc == 0 && (made || i); n++)
            rc = disk_snapshot_delete(s, &ids[n], &snapshots[n], deadline, err);
        if (rc == 0)
            rc = snapshot_try(s, ids, snapshots, count, deadline, err);
        if (rc != -EEXIST || i + 1 == SNAPSHOT_TRIES)
            return rc;
        rc = 0;
    }
}
