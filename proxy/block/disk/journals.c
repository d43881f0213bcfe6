/* proxy/block/disk/journals.c - a disk's journals on LOG_COPIES devices (storage/disk_log/disk_log.h), as its writer uses them.
 *
 * A batch is durable when all of them have it. So one that refuses this writer's epoch is enough to stop him, and any one of them
 * that is left has everything that was acknowledged. When one is lost, all that was committed is packed into segments, the head
 * names other devices, and their logs begin anew: nothing has to be copied.
 *
 * They are spread over failure domains as the disk's rows are. Rather than keep them all on one host, a writer waits.
 * A cloud of two rooms has two in each room, and none on the witness. */
#include <assert.h>
#include <stdlib.h>

#include "base/counter.h"
#include "base/log.h"
#include "base/mutant.h"
#include "proxy/block/disk/private.h"
#include "ring/class.h"
#include "storage/blob/blob_promise.h"
#include "storage/device/mutant.h"

COUNTER(disk_journals_replaced, "Times that a virtual disk went on with journals on other devices.");

enum {
    APPEND_MS = 5000,                /* A device that is silent for so long is replaced. */
    AGAIN_MS = 20,
    NO_SPACE_MS = 250,               /* Between two tries while the drives are full. */
    LOOK_MS = 5000,                  /* Between two looks whether more journals, or better spread ones, can be had. */
    CANDIDATES_MAX = 2 * RING_SET_MAX
};

/* --- Calls. --- */

struct call {
    struct rpc_message *message;
    void               *head;        /* Of the type's size, in the message. */
    ProtobufCBinaryData id;
};

static int call_new(const struct disk_id *id, const ProtobufCMessageDescriptor *type, struct call *ret)
{
    ret->message = rpc_message_new();
    ret->head = ret->message ? arena_alloc(&ret->message->arena, type->sizeof_message) : NULL;
    ret->id = (ProtobufCBinaryData) { DISK_ID_BYTES, ret->head ? arena_alloc(&ret->message->arena, DISK_ID_BYTES) : NULL };
    if (!ret->id.data) {
        rpc_message_unref(ret->message);
        return -ENOMEM;
    }
    memcpy(ret->id.data, id->bytes, DISK_ID_BYTES);
    protobuf_c_message_init(type, ret->head);
    ret->message->head = ret->head;
    return 0;
}

/* As it is now: a disk may be open for longer than the ring lives by which it was found. Borrowed until the next wait. */
static const struct ring *ring_now(const struct disk_service *s, const struct shard *shard)
{
    const struct ring *now = s->o.index_ring(s->o.index_ring_ctx, s->replicas);

    return now ? now : shard->ring;
}

static uint32_t node_of(const struct disk_service *s, const struct shard *shard, uint16_t device)
{
    const struct ring_device *d = ring_device(ring_now(s, shard), device);

    if (!d)
        d = ring_device(shard->ring, device);
    return d ? d->node : 0;
}

/* As rpc_fan_next(), but it also times out once the devices in '*io_asked' are all out of service. Not before 'any_good':
 * a process that has just started knows no device to be in service. */
WAITS static int next_answer(struct disk *disk, struct rpc_fan *fan, const uint16_t *devices, uint32_t *io_asked, bool any_good,
                             const struct rpc_reply **ret_reply)
{
    for (;;) {
        int64_t look = env_now(disk->service->env) + BLOB_LATE_MS * NS_PER_MS;
        int     rc = rpc_fan_next(fan, look, ret_reply);
        bool    waits = !any_good;

        if (rc == 0)
            *io_asked &= ~(UINT32_C(1) << (*ret_reply)->tag);
        if (rc != -ETIMEDOUT || look >= fan->deadline)
            return rc;
        for (uint32_t i = 0; *io_asked >> i; i++)
            waits |= (*io_asked >> i & 1) && blob_keep_waiting(&disk->service->o.directory, devices[i]);
        if (!waits)
            return rc;
    }
}

/* Makes their logs know the epoch. Bits of those that do now. -E_FENCED. */
WAITS int journals_open(struct disk *disk, const uint16_t *devices, uint32_t count, struct disk_log_state *ret_states,
                        uint32_t *ret_good)
{
    const struct rpc_reply *reply;
    struct rpc_fan          fan;
    uint32_t                good = 0, asked = (UINT32_C(1) << count) - 1;
    int                     rc = 0, next;

    rpc_fan_open(&fan, disk->service->o.rpc, env_now(disk->service->env) + APPEND_MS * NS_PER_MS);
    for (uint32_t i = 0; i < count && rc == 0; i++) {
        Rs__DiskLogOpen *head;
        struct call      call;

        rc = call_new(&disk->id, &rs__disk_log_open__descriptor, &call);
        if (rc)
            break;
        head = call.head;
        head->device = devices[i];
        head->disk = call.id;
        head->epoch = disk->head.epoch;
        rpc_fan_send(&fan, i, node_of(disk->service, &disk->shard, devices[i]), METHOD_DISK_LOG_OPEN, 0, call.message);
        rpc_message_unref(call.message);
    }
    while (rc == 0 && (next = next_answer(disk, &fan, devices, &asked, good != 0, &reply)) != -ENOENT) {
        const Rs__DiskLogState *state = next == 0 && reply->message ? (const Rs__DiskLogState *)reply->message->head : NULL;

        if (next == -ETIMEDOUT)
            break;
        /* Gone: a later writer has even closed the disk. */
        rc = next ? next : reply->code == -E_FENCED || reply->code == -E_GONE ? -E_FENCED : 0;
        if (rc == 0 && reply->code == 0 && state) {
            ret_states[reply->tag] = (struct disk_log_state) { state->epoch, state->first, state->last };
            good |= UINT32_C(1) << reply->tag;
        }
    }
    rpc_fan_close(&fan);
    *ret_good = good;
    return rc;
}

/* Header, records and blocks of a batch, for all its messages. */
static int batch_parts(const struct batch *b, struct buf_part ret_parts[4], uint32_t *ret_count)
{
    struct batch_about about = { .place = place_make(b->draft->number, b->first), .blocks = b->blocks,
                                 .records = text_slice(&b->records) };
    struct buf        *head = buf_new(BATCH_HEADER_BYTES + about.records.size);
    uint32_t           count = 1;

    if (!head)
        return -ENOMEM;
    batch_header(head->data, &about);
    memcpy(head->data + BATCH_HEADER_BYTES, about.records.data, about.records.size);
    ret_parts[0] = (struct buf_part) { head, 0, (uint32_t)(BATCH_HEADER_BYTES + about.records.size) };
    for (uint32_t at = 0; at < b->blocks; at += ret_parts[count++].size / BLOCK_BYTES)
        ret_parts[count] = draft_part(b->draft, b->first + at, b->blocks - at);
    *ret_count = count;
    return 0;
}

static int append_send(struct disk *disk, struct rpc_fan *fan, uint32_t i, uint64_t seq, const struct buf_part *parts, uint32_t count)
{
    const struct journals *j = &disk->journals;
    Rs__DiskLogAppend     *head;
    struct call            call;
    int                    rc = call_new(&disk->id, &rs__disk_log_append__descriptor, &call);

    if (rc)
        return rc;
    head = call.head;
    head->device = j->device[i];
    head->disk = call.id;
    head->epoch = disk->head.epoch;
    head->previous = j->anew ? DISK_LOG_ANEW : seq - 1;
    head->last = seq;
    head->use_reserve = disk->space.journal_uses_reserve;
    head->trimmed = mutant(MUTANT_DISK_TRIM_EARLY) ? seq - 1 : disk->head.view.seq;
    for (uint32_t p = 0; p < count && rc == 0; p++)
        rc = rpc_message_add(call.message, parts[p].buf, parts[p].offset, parts[p].size);
    if (rc == 0)
        rpc_fan_send(fan, i, node_of(disk->service, &disk->shard, j->device[i]), METHOD_DISK_LOG_APPEND, 0, call.message);
    rpc_message_unref(call.message);
    return rc;
}

/* To all of them. '*ret_lost': bits of those that did not take it, and '*ret_why' what one of them said. */
WAITS static int append(struct disk *disk, const struct batch *b, uint64_t seq, uint32_t *ret_lost, int *ret_why)
{
    const struct rpc_reply *reply;
    struct buf_part         parts[4];
    struct rpc_fan          fan;
    uint32_t                count = 0, lost = (UINT32_C(1) << disk->journals.count) - 1, all = lost, asked = lost;
    bool                    full = false;
    int                     rc = batch_parts(b, parts, &count);

    assert(!disk->head.shown_seq);   /* A recovery would cut this batch off. */
    *ret_why = -ETIMEDOUT;
    rpc_fan_open(&fan, disk->service->o.rpc, env_now(disk->service->env) + APPEND_MS * NS_PER_MS);
    for (uint32_t i = 0; i < disk->journals.count && rc == 0; i++)
        rc = append_send(disk, &fan, i, seq, parts, count);
    while (rc == 0 && lost) {
        int next = next_answer(disk, &fan, disk->journals.device, &asked, lost != all, &reply);

        if (next == -ETIMEDOUT || next == -ENOENT)
            break;
        rc = next ? next : reply->code == -E_FENCED ? -E_FENCED : 0;
        full = full || (next == 0 && reply->code == -E_OVERLOAD);
        if (rc == 0 && reply->code == 0)
            lost &= ~(UINT32_C(1) << reply->tag);
        else if (rc == 0)
            *ret_why = reply->code;
    }
    rpc_fan_close(&fan);
    if (count)
        buf_unref(parts[0].buf);
    *ret_lost = lost;
    return rc ? rc : full ? -E_OVERLOAD : 0;
}

/* --- Choosing devices. --- */

/* Those that are out of service, or lately met without an answer. */
struct absent {
    const struct blob_directory *directory;
    const uint16_t              *not;
    uint32_t                     not_count;
};

static bool is_present(void *ctx, uint16_t id)
{
    const struct absent *a = ctx;

    for (uint32_t n = 0; n < a->not_count; n++)
        if (a->not[n] == id)
            return false;
    return a->directory->device_up(a->directory->ctx, id);
}

static bool has_no_room(const struct blob_directory *directory, uint16_t id)
{
    uint64_t room, total;

    return directory->device_room && directory->device_room(directory->ctx, id, &room, &total) && room == 0;
}

static uint32_t room_out(const struct disk *disk)
{
    const struct rooms *rooms = disk->service->o.directory.rooms;

    return rooms_exist(rooms) ? rooms_out(rooms, env_now(disk->service->env)) : 0;
}

static bool spans_rooms(const struct disk *disk)
{
    return rooms_exist(disk->service->o.directory.rooms) && !room_out(disk);
}

static uint32_t count_wanted(const struct disk *disk)
{
    return spans_rooms(disk) ? DISK_JOURNALS_MAX : LOG_COPIES;
}

/* Of the room that has fewer, unless that room is out. 0 in a cloud without two rooms. */
static uint32_t count_in_each_room(const struct disk *disk, const uint16_t *devices, uint32_t count)
{
    const struct rooms *rooms = disk->service->o.directory.rooms;
    uint32_t            in[ROOMS] = { 0 };

    for (uint32_t i = 0; rooms_exist(rooms) && i < count; i++) {
        const struct ring_device *drive = ring_device(ring_now(disk->service, &disk->shard), devices[i]);

        for (int room = 0; drive && room < ROOMS; room++)
            in[room] += drive->zone == rooms->zone[room];
    }
    for (int room = 0; rooms_exist(rooms) && room < ROOMS; room++)
        if (rooms->zone[room] == room_out(disk))
            return in[!room];
    return in[0] < in[1] ? in[0] : in[1];
}

/* The losses of hosts, zones and regions that the disk's rows survive, as far as LOG_COPIES journals can. */
static struct blob_promise promise_of(const struct disk *disk, struct absent *absent)
{
    struct ring_drives  drives = { .ctx = absent, .up = is_present, .zone_out = room_out(disk) };
    struct blob_promise promise = blob_promise_of(ring_now(disk->service, &disk->shard), shard_partition(&disk->shard),
                                                  ring_held_width(ring_now(disk->service, &disk->shard)) / 2, &drives);

    for (enum ring_domain kind = RING_REGION; kind < RING_DOMAINS; kind++)
        if (promise.domains[kind] >= LOG_COPIES)
            promise.domains[kind] = LOG_COPIES - 1;
    promise.domains[RING_DRIVE] = 0;   /* journals_min() is the rule for that. */
    return promise;
}

static bool are_spread(const struct ring *ring, const struct blob_promise *promise, const uint16_t *devices, uint32_t count)
{
    struct ring_layout layout = { .needed = 1 };

    for (uint32_t i = 0; i < count; i++)
        ring_layout_add(&layout, ring_device(ring, devices[i]), UINT32_C(1) << i);
    return blob_promise_kept(promise, &layout);
}

/* Lower is better: the journals that the device shares a domain with, those of the promised kinds weighing more. Among equals,
 * a drive with room comes first, and then one of the ring's class. */
static uint32_t crowding(const struct ring *ring, const struct blob_promise *promise, const struct ring_device *device,
                         bool full, const uint16_t *devices, uint32_t count)
{
    uint32_t shared = 0;

    for (uint32_t i = 0; i < count; i++) {
        if (devices[i] == device->id)
            return UINT32_MAX;
        for (enum ring_domain kind = RING_REGION; kind < RING_DRIVE; kind++)
            if (ring_same_domain(ring_device(ring, devices[i]), device, kind))
                shared += promise->domains[kind] ? RING_DOMAINS * LOG_COPIES : 1;
    }
    return 4 * shared + 2 * full + class_is_borrowed(device);
}

static uint32_t pick(const struct ring *ring, const struct blob_promise *promise, const struct blob_directory *directory,
                     const uint16_t *candidate, uint32_t candidates, uint32_t wanted, bool also_full, uint16_t ret_devices[DISK_JOURNALS_MAX])
{
    uint32_t count = 0;

    for (; count < wanted; count++) {
        uint32_t least = UINT32_MAX;

        for (uint32_t i = 0; i < candidates; i++) {
            bool     full = has_no_room(directory, candidate[i]);
            uint32_t crowded = crowding(ring, promise, ring_device(ring, candidate[i]), full, ret_devices, count);

            if (crowded < least && (also_full || !full)) {
                least = crowded;
                ret_devices[count] = candidate[i];
            }
        }
        if (least == UINT32_MAX)
            break;
    }
    return are_spread(ring, promise, ret_devices, count) ? count : 0;
}

static bool may_hold_journal(const struct disk *disk, const struct ring_device *drive)
{
    uint32_t out = room_out(disk);

    return drive->weight > 0 && !(out && drive->zone == out) && (!ring_is_witness(drive) || named_mutant("witness-journal"));
}

/* Of the devices that the ring has for the disk, and then the others, those in different domains: present, and with a share of the data.
 * 0 if they would not survive what is promised. */
uint32_t journals_choose(const struct disk *disk, const uint16_t *not, uint32_t not_count, uint16_t ret_devices[DISK_JOURNALS_MAX])
{
    const struct ring  *ring = ring_now(disk->service, &disk->shard);
    struct absent       absent = { &disk->service->o.directory, not, not_count };
    struct blob_promise promise = promise_of(disk, &absent);
    struct ring_handoff walk;
    struct ring_set     set;
    uint16_t            candidate[RING_SET_MAX + RING_HANDOFF_MAX];
    uint32_t            partition = shard_partition(&disk->shard), candidates = 0, wanted = count_wanted(disk);

    ring_lookup(ring, partition, &set);
    ring_handoff_init(&walk, ring, partition);
    for (uint32_t i = 0; i < 2u * set.count + RING_HANDOFF_MAX && candidates < RING_SET_MAX + RING_HANDOFF_MAX; i++) {
        uint16_t id = i < set.count ? set.device[i] : ring_handoff_next(&walk);

        if (i >= set.count + (uint32_t)RING_HANDOFF_MAX)   /* One that joins may be all that its host has. */
            id = set.joining[i - set.count - RING_HANDOFF_MAX];
        if (id != RING_NONE && is_present(&absent, id) && may_hold_journal(disk, ring_device(ring, id)))
            candidate[candidates++] = id;
    }
    /* A machine without room, such as one that returns with old garbage, must not stop the writes if the others will do. */
    if (pick(ring, &promise, absent.directory, candidate, candidates, wanted, false, ret_devices) == wanted)
        return wanted;
    return pick(ring, &promise, absent.directory, candidate, candidates, wanted, true, ret_devices);
}

/* A cloud of one drive promises no loss. The number of row replicas would not tell: it stays 1 as safer policies are added. */
uint32_t journals_min(const struct disk *disk)
{
    const struct ring *ring = ring_now(disk->service, &disk->shard);
    uint32_t           drives = 0;

    for (uint32_t id = 0; id < ring_device_end(ring) && drives < LOG_COPIES_MIN; id++)
        drives += ring_device(ring, (uint16_t)id) != NULL;
    return drives == 1 ? 1 : LOG_COPIES_MIN;
}

struct renewal {
    uint16_t device[DISK_JOURNALS_MAX];
    uint32_t count;
};

static int name_journals(void *ctx, bool exists, struct head *head, struct error *err)
{
    const struct renewal *r = ctx;

    (void)exists;
    (void)err;
    memcpy(head->journal, r->device, sizeof head->journal);
    head->journals = r->count;
    head->shown_seq = 0;
    return 0;
}

/* Everything committed is in segments, and the logs of these devices begin anew. */
WAITS static int renew(struct disk *disk, const struct renewal *r)
{
    int rc = disk_pack(disk, true);

    if (rc)
        return rc;
    rc = own_head_update(disk, name_journals, (void *)(uintptr_t)r, env_now(disk->service->env) + CALL_MS * NS_PER_MS, NULL);
    if (rc)
        return rc == -ENOSPC ? -E_UNAVAILABLE : rc;   /* An earlier try may have named them, so the old ones can't go on. */
    if (disk->journals.must_renew)   /* A scan can free more now. */
        disk->usage.releases = disk->head.releases - 1;
    disk->journals.must_renew = false;
    memcpy(disk->journals.device, r->device, sizeof r->device);
    disk->journals.count = r->count;
    disk->journals.anew = true;
    counter_inc(disk_journals_replaced);
    return 0;
}

/* 'lost': bits of the present devices that are not to be used any more. Until it worked, or the disk is not ours any more. */
WAITS int journals_renew(struct disk *disk, uint32_t lost, int why)
{
    struct disk_log_state states[DISK_JOURNALS_MAX];
    uint16_t              not[CANDIDATES_MAX];
    uint32_t              not_count = 0, good;
    char                  name[2 * DISK_ID_BYTES + 1];
    int                   rc = 0;

    for (uint32_t i = 0; i < disk->journals.count; i++)
        if (lost >> i & 1)
            not[not_count++] = disk->journals.device[i];
    if (disk->space.journal_refused_at && (disk->space.pack_refused || why == -ENOSPC))
        ;   /* It was said at the first try. */
    else if (not_count && why == 0)
        log_info("disk.journal_leaves", "disk=%s device=%u devices=%u", disk_name(&disk->id, name), not[0], not_count);
    else if (not_count)
        log_warn("disk.journal_lost", "disk=%s device=%u devices_lost=%u code=%s", disk_name(&disk->id, name), not[0], not_count,
                 error_name(why));
    while (!disk->failed) {
        struct renewal r = { 0 };

        r.count = journals_choose(disk, not, not_count, r.device);
        if (r.count >= journals_min(disk)) {
            rc = journals_open(disk, r.device, r.count, states, &good);
            if (rc == -E_FENCED || rc == -ECANCELED)
                return rc;
            if (rc == 0 && good == (UINT32_C(1) << r.count) - 1) {
                rc = renew(disk, &r);
                if (rc == 0 || rc == -E_FENCED || rc == -ECANCELED || rc == -ENOSPC)
                    return rc;
            }
            for (uint32_t i = 0; rc == 0 && i < r.count && not_count < CANDIDATES_MAX; i++)
                if (!(good >> i & 1))
                    not[not_count++] = r.device[i];
        } else {
            not_count = 0;   /* All there is: perhaps those that were lost are back. */
        }
        rc = task_sleep(AGAIN_MS * NS_PER_MS);
        if (rc)
            return rc;
    }
    return disk->failed;
}

/* Too few devices were in service for LOG_COPIES, and now there are more. */
static bool may_grow(struct disk *disk)
{
    uint16_t devices[DISK_JOURNALS_MAX];
    int64_t  now = env_now(disk->service->env);

    if (disk->journals.count >= count_wanted(disk) || now < disk->journals.look)
        return false;
    disk->journals.look = now + LOOK_MS * NS_PER_MS;
    return journals_choose(disk, NULL, 0, devices) > disk->journals.count;
}

static uint32_t count_borrowed(const struct disk *disk, const uint16_t *devices, uint32_t count)
{
    uint32_t borrowed = 0;

    for (uint32_t i = 0; i < count; i++)
        borrowed += class_is_borrowed(ring_device(ring_now(disk->service, &disk->shard), devices[i]));
    return borrowed;
}

/* More is promised than when they were chosen, or more can be on the ring's class: hosts have returned, or the ring has changed. */
static bool may_spread(struct disk *disk)
{
    struct journals *j = &disk->journals;
    struct absent    absent = { .directory = &disk->service->o.directory };
    uint16_t         devices[DISK_JOURNALS_MAX];
    int64_t          now = env_now(disk->service->env);

    if (now < j->spread_look)
        return false;
    j->spread_look = now + LOOK_MS * NS_PER_MS;
    uint32_t borrowed = count_borrowed(disk, j->device, j->count);
    if (borrowed && journals_choose(disk, NULL, 0, devices) == j->count && count_borrowed(disk, devices, j->count) < borrowed)
        return true;
    uint32_t each = count_in_each_room(disk, j->device, j->count);
    if (spans_rooms(disk) && each < DISK_JOURNALS_MAX / ROOMS && count_in_each_room(disk, devices, journals_choose(disk, NULL, 0, devices)) > each)
        return true;
    struct blob_promise promise = promise_of(disk, &absent);
    return !are_spread(ring_now(disk->service, &disk->shard), &promise, j->device, j->count) &&
           journals_choose(disk, NULL, 0, devices) >= journals_min(disk);
}

bool journals_lack_a_room(const struct disk *disk)
{
    struct absent absent = { .directory = &disk->service->o.directory };

    if (!rooms_exist(absent.directory->rooms) || count_in_each_room(disk, disk->journals.device, disk->journals.count) > 0)
        return false;
    return room_out(disk) || promise_of(disk, &absent).domains[RING_ZONE] > 0;
}

uint32_t journals_unwanted(const struct disk *disk)
{
    const struct ring *ring = ring_now(disk->service, &disk->shard);
    uint16_t           not[DISK_JOURNALS_MAX], devices[DISK_JOURNALS_MAX];
    uint32_t           count = 0, bits = 0;

    for (uint32_t i = 0; i < disk->journals.count; i++) {
        const struct ring_device *d = ring_device(ring, disk->journals.device[i]);
        if (d && d->weight > 0)
            continue;
        not[count++] = disk->journals.device[i];
        bits |= UINT32_C(1) << i;
    }
    return bits && journals_choose(disk, not, count, devices) >= disk->journals.count ? bits : 0;
}

enum { RESERVE_MOVES_MAX = 4 };   /* Of one batch, in search of drives whose reserve is not used up. */

/* After a try that failed by 'rc', or in which these journals were lost. 0: try again. */
WAITS static int make_way(struct disk *disk, int rc, uint32_t lost, int why, uint32_t *io_moves)
{
    if (rc == -E_OVERLOAD || rc == -ENOMEM) {   /* It wants what is packed already to be trimmed, or others to get on. */
        rc = disk_pack(disk, true);
        if (rc == 0)
            rc = task_sleep(AGAIN_MS * NS_PER_MS);
    } else {
        rc = journals_renew(disk, lost, why);
    }
    bool again = disk->space.journal_refused_at != 0;
    if (rc != -ENOSPC && (rc || why != -ENOSPC))
        return rc;
    if (rc == 0 && disk->space.journal_uses_reserve && ++*io_moves <= RESERVE_MOVES_MAX)
        return 0;   /* A discard has not tried the new journals yet. */
    commit_note_no_space(disk);
    return again ? task_sleep(NO_SPACE_MS * NS_PER_MS) : 0;
}

WAITS int journals_append(struct disk *disk, const struct batch *b, uint64_t seq)
{
    uint32_t unwanted = journals_unwanted(disk), moves = 0;

    if (!disk->space.pack_refused && (unwanted || journals_lack_a_room(disk) || may_grow(disk) || may_spread(disk))) {
        int rc = journals_renew(disk, unwanted, 0);

        if (rc && rc != -ENOSPC)
            return rc;
    }
    for (;;) {
        disk->space.journal_uses_reserve = space_journal_may_use_reserve(disk);
        if (disk->space.discards == 0)   /* A refused batch stays here, and the next discard gets its own moves. */
            moves = 0;
        uint32_t lost = disk->journals.lost;
        int      why = -E_UNAVAILABLE, rc = disk->journals.must_renew ? -EAGAIN : append(disk, b, seq, &lost, &why);

        if (rc == 0 && (lost == 0 || (mutant(MUTANT_DISK_ACK_EARLY) && (lost & (lost - 1)) == 0))) {
            disk->journals.anew = false;
            space_note_append(disk, b);
            return 0;
        }
        if (disk->failed)
            return disk->failed;
        if (rc == -E_FENCED || rc == -ECANCELED)
            return rc;
        rc = make_way(disk, rc, lost, why, &moves);
        if (rc)
            return rc;
    }
}

/* --- Reading back, when a disk is opened. --- */

/* The next 'size' bytes of a payload: where they are, or a copy when they lie in several parts. */
struct payload {
    const struct rpc_message *message;
    uint32_t                  part, at;
    struct buf               *copy;
};

static int payload_next(struct payload *p, uint32_t size, struct slice *ret)
{
    const struct buf_part *part = &p->message->parts[p->part];
    uint32_t               done = 0;

    p->copy = buf_unref(p->copy);
    while (p->part < p->message->parts_count && p->at == part->size) {
        part = &p->message->parts[++p->part];
        p->at = 0;
    }
    if (p->part < p->message->parts_count && part->size - p->at >= size) {
        *ret = slice_of(part->buf->data + part->offset + p->at, size);
        p->at += size;
        return 0;
    }
    p->copy = buf_new(size);
    if (!p->copy)
        return -ENOMEM;
    for (; done < size; p->part++, p->at = 0) {
        uint32_t n;

        if (p->part == p->message->parts_count)
            return -E_CORRUPT;
        part = &p->message->parts[p->part];
        n = part->size - p->at < size - done ? part->size - p->at : size - done;
        memcpy(p->copy->data + done, part->buf->data + part->offset + p->at, n);
        done += n;
        p->at += n;
        if (done == size)
            break;
    }
    *ret = slice_of(p->copy->data, size);
    return 0;
}

WAITS static int page_read(const struct rpc_message *message, uint64_t *io_after, uint64_t last, journal_visit visit, void *ctx)
{
    const Rs__DiskLogBatches *page = message ? (const Rs__DiskLogBatches *)message->head : NULL;
    struct payload            payload = { .message = message };
    int                       rc = 0;

    if (!page || page->n_last == 0 || page->n_last != page->n_bytes || page->previous != *io_after)
        return -E_CORRUPT;
    for (size_t i = 0; i < page->n_last && *io_after < last && rc == 0; i++) {
        struct slice bytes;

        rc = payload_next(&payload, page->bytes[i], &bytes);
        if (rc == 0 && page->last[i] != *io_after + 1)
            rc = -E_CORRUPT;
        if (rc == 0)
            rc = visit(ctx, page->last[i], bytes);
        if (rc == 0)
            *io_after = page->last[i];
    }
    buf_unref(payload.copy);
    return rc;
}

WAITS int journals_read(struct disk *disk, uint16_t device, uint64_t *io_after, uint64_t last, journal_visit visit, void *ctx,
                        struct error *err)
{
    int rc = 0;

    while (rc == 0 && *io_after < last) {
        struct rpc_message *reply = NULL;
        Rs__DiskLogRead    *head;
        struct call         call;

        rc = call_new(&disk->id, &rs__disk_log_read__descriptor, &call);
        if (rc)
            break;
        head = call.head;
        head->device = device;
        head->disk = call.id;
        head->epoch = disk->head.epoch;
        head->after = *io_after;
        rc = rpc_call(disk->service->o.rpc, node_of(disk->service, &disk->shard, device), METHOD_DISK_LOG_READ, 0, call.message,
                      env_now(disk->service->env) + CALL_MS * NS_PER_MS, &reply, err);
        rpc_message_unref(call.message);
        if (rc == 0) {
            rc = page_read(reply, io_after, last, visit, ctx);
            if (rc)
                error_set(err, rc, "the journal of the disk on device %u: %s", device, error_text(rc));
        }
        rpc_message_unref(reply);
    }
    return rc;
}

void journals_drop(struct disk_service *s, const struct disk_id *id, const struct shard *shard, uint64_t epoch,
                   const uint16_t *devices, uint32_t count)
{
    struct rpc_fan fan;

    rpc_fan_open(&fan, s->o.rpc, env_now(s->env) + APPEND_MS * NS_PER_MS);
    for (uint32_t i = 0; i < count; i++) {
        Rs__DiskLogDrop *head;
        struct call      call;

        if (call_new(id, &rs__disk_log_drop__descriptor, &call))
            break;
        head = call.head;
        head->device = devices[i];
        head->disk = call.id;
        head->epoch = epoch;
        rpc_fan_send(&fan, i, node_of(s, shard, devices[i]), METHOD_DISK_LOG_DROP, 0, call.message);
        rpc_message_unref(call.message);
    }
    rpc_fan_close(&fan);
}
