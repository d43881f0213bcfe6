/* tools/sim/disks.c - openings of virtual disks, and what clients read and write through them.
 *
 * Each disk has a home, the node whose clients work with it, several requests at a time. It moves: sometimes the old one closes the disk
 * before, sometimes it is dead, and sometimes it knows nothing of it and goes on. */
#include "tools/sim/disks.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/counter.h"
#include "proxy/block/disk/private.h"
#include "tools/sim/disks_scan.h"
#include "tools/sim/disks_space.h"
#include "tools/sim/meter.h"

COUNTER(sim_disk_takeovers, "Simulator: virtual disks opened while another process may have had them.");
COUNTER(sim_disk_fenced, "Simulator: requests to virtual disks refused because the disk was opened elsewhere.");
COUNTER(sim_disk_stale, "Simulator: reads by a process that may not have the disk any more.");

enum { BURST_MAX = 8, CHAIN_WRITES = 24, SPAN_SECTORS = 24, IDLE_MS = 20, SECTOR_WORDS = DISK_SECTOR / 8 };

int64_t disks_deadline(struct life *life)
{
    return env_now(&life->env.env) + MANAGE_MS * NS_PER_MS;
}

struct disk_id disks_id(struct disks *w)
{
    struct disk_id id = { { 0 } };

    put_u64be(id.bytes, ++w->ids * UINT64_C(0x9E3779B97F4A7C15));   /* All over the ring. */
    put_u32be(id.bytes + 12, w->ids);
    return id;
}

struct content *disks_content(struct disks *w, struct still *base)
{
    w->contents = realloc(w->contents, (w->content_count + 1) * sizeof(struct content *));
    assert(w->contents);
    return w->contents[w->content_count++] = content_new(w->sectors, base);
}

/* --- What is modelled of a disk's range. --- */

void disks_begin(struct run *run)
{
    struct disks *w = disks_of(run);
    /* Borders of leaves and of inner nodes of the map, and an end that is no whole block. */
    static const struct region large[] = { { 0, 160 }, { 8192 - 80, 160 }, { 8388608 - 80, 160 }, { 8388608 + 3 * 8192 - 40, 160 } };

    if (rng_chance(run_rng(run), 1, 2)) {
        w->regions = 4;
        memcpy(w->region, large, sizeof large);
    } else {
        w->regions = 1;
        w->region[0] = (struct region) { 0, (uint32_t)rng_between(run_rng(run), 16, 640) };
    }
    for (uint32_t i = 0; i < w->regions; i++)
        w->sectors += w->region[i].count;
    w->size = (w->region[w->regions - 1].first + w->region[w->regions - 1].count / 2) * DISK_SECTOR;
}

/* Those of the disk's sectors [first, end) that are modelled, as numbers of the model. */
static uint32_t modelled(const struct disks *w, uint64_t first, uint64_t end, uint32_t *ret_count)
{
    uint32_t at = 0, from = 0, to = 0;

    for (uint32_t i = 0; i < w->regions; i++) {
        const struct region *r = &w->region[i];

        from += first <= r->first ? 0 : first - r->first < r->count ? (uint32_t)(first - r->first) : r->count;
        to += end <= r->first ? 0 : end - r->first < r->count ? (uint32_t)(end - r->first) : r->count;
        at += r->count;
    }
    assert(to <= at && from <= to);
    *ret_count = to - from;
    return from;
}

/* --- Bytes of a sector follow from its place and the write. --- */

static void fill(uint8_t *to, uint64_t sector, uint32_t value)
{
    uint64_t word = sector << 32 | value;

    for (int i = 0; i < SECTOR_WORDS && value; i++) {
        put_u64le(to + 8 * i, word);
        word = (word ^ word >> 31) * UINT64_C(0x9E3779B97F4A7C15) + (uint64_t)i;
    }
    if (value == 0)
        memset(to, 0, DISK_SECTOR);
}

static uint32_t value_of(const uint8_t *from, uint64_t sector, bool *ret_good)
{
    uint32_t value = get_u32le(from);
    uint8_t  expected[DISK_SECTOR];

    fill(expected, sector, value);
    *ret_good = memcmp(expected, from, DISK_SECTOR) == 0;
    return value;
}

/* --- Openings. --- */

/* The latest time that a read through 'o' shows at least, when it begins at 'now': whoever took the disk over may not have told. */
static uint32_t seen_since(const struct sim_disk *d, const struct opening *o, uint32_t now)
{
    uint32_t valid = o->valid, from = now;

    for (uint32_t i = 0; i < d->attempt_count; i++) {
        const struct attempt *a = &d->attempts[i];
        uint32_t              at = a->begin > valid ? a->begin : valid;

        if (a->opening != o && a->end > valid && at < from)
            from = at;
    }
    return from;
}

static struct opening *opening_new(struct run *run, struct life *life, uint32_t number, struct disk *disk, uint32_t begin)
{
    struct disks    *w = disks_of(run);
    struct sim_disk *d = &w->disk[number];
    struct opening  *o = calloc(1, sizeof *o);

    assert(o);
    *o = (struct opening) { .next = w->openings, .writer = { MODEL_NEVER }, .content = d->content, .disk = disk, .epoch = disk->head.epoch,
                            .node = life->node->id, .life = life->number, .number = number, .begin = begin, .end = tick(w), .valid = begin, .users = 1 };
    w->openings = o;
    /* An open that meets the last close keeps the writer, whose refused changes may still take effect. */
    for (struct opening *old = o->next; old; old = old->next)
        if (old->number == number && old->end < begin && old->epoch != o->epoch)
            content_fence(old->content, &old->writer, o->end);
    return o;
}

static struct opening *opening_of(struct life *life, const struct sim_disk *d)
{
    struct opening *o = d->open[life->node->id];

    return o && o->life == life->number && o->disk ? o : NULL;
}

WAITS void opening_put(struct opening *o)
{
    struct disk *disk = o->disk;

    if (--o->users > 0)
        return;
    o->disk = NULL;
    disk_close(disk);
}

WAITS void opening_leave(struct life *life, struct sim_disk *d)
{
    struct opening *o = opening_of(life, d);

    d->open[life->node->id] = NULL;
    if (o)
        opening_put(o);
}

static uint32_t attempt_begin(struct disks *w, struct sim_disk *d)
{
    d->attempts = realloc(d->attempts, (d->attempt_count + 1) * sizeof *d->attempts);
    assert(d->attempts);
    d->attempts[d->attempt_count] = (struct attempt) { .begin = tick(w), .end = MODEL_NEVER };
    return d->attempt_count++;
}

WAITS static int opening_open(struct run *run, struct life *life, uint32_t number, struct opening **ret_opening)
{
    struct disks    *w = disks_of(run);
    struct sim_disk *d = &w->disk[number];
    uint32_t         attempt = attempt_begin(w, d);
    struct opening  *o, *old;
    struct disk     *disk;
    struct error     err = { 0 };
    bool             same;
    int              rc;

    d->opens++;
    rc = disk_open(life->disks, &d->id, NULL, 0, disks_deadline(life), &disk, &err);
    d->opens--;
    w->refusal = rc ? err : (struct error) { 0 };
    sim_note(&run->cluster.sim, "  node %u opens disk %u: %s %s (%u)", life->node->id, number, error_name(rc), rc ? err.text : "", w->now);
    if (rc)
        return rc;
    old = opening_of(life, d);
    o = w->openings;
    while (o && (o->disk != disk || o->node != life->node->id || o->life != life->number))
        o = o->next;
    same = o;                            /* Another client was quicker, or is about to close it. */
    if (!same)
        o = opening_new(run, life, number, disk, d->attempts[attempt].begin);
    else if (o->valid < d->attempts[attempt].begin)
        o->valid = d->attempts[attempt].begin;   /* The engine looked. */
    o->users += (uint32_t)same + (o != old);
    o->bad = false;
    d->open[life->node->id] = o;
    d->attempts[attempt].opening = o;
    d->attempts[attempt].end = tick(w);
    *ret_opening = o;
    if (same)
        disk_close(disk);
    if (old && old != o)
        opening_put(old);
    return 0;
}

WAITS int opening_get(struct run *run, struct life *life, uint32_t number, struct opening **ret_opening)
{
    struct opening *o = opening_of(life, &disks_of(run)->disk[number]);

    if (!o || o->bad)
        return opening_open(run, life, number, ret_opening);
    o->users++;
    *ret_opening = o;
    return 0;
}

/* --- Requests. --- */

struct request {
    struct run        *run;
    struct opening    *opening;
    struct wait_group *burst;
    uint64_t           first;            /* Sectors. */
    uint32_t           count;
};

/* What a sector must not show ends the run. */
static void show(struct run *run, struct content *content, struct still *still, uint64_t sector, uint32_t value, uint32_t from)
{
    struct disks *w = disks_of(run);
    uint32_t      count, at = modelled(w, sector, sector + 1, &count);
    char          writes[400];

    if (!count || (still ? still_read(still, at, value) : content_read(content, at, value, from, w->now)))
        return;
    content_tell(still ? still_content(still) : content, at, writes, sizeof writes);
    sim_fail(&run->cluster.sim, "sector %llu shows %u%s, read from %u to %u: %s", (unsigned long long)sector, value,
             still ? ", as it never was" : "", from, w->now, writes);
}

/* Reads and compares. */
WAITS static int read_sectors(struct run *run, struct disk *disk, struct content *content, struct still *still, uint64_t first,
                              uint32_t count, uint32_t from, struct error *err)
{
    struct arena     arena;
    struct buf_part *parts;
    uint8_t          bytes[DISK_SECTOR];
    uint32_t         n, have = 0, at = 0;
    int              rc;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    rc = disk_read(disk, first * DISK_SECTOR, count * DISK_SECTOR, &arena, &parts, &n, err);
    if (rc == 0)
        tick(disks_of(run));
    for (uint32_t i = 0; i < n && rc == 0; i++) {
        for (uint32_t done = 0; done < parts[i].size;) {
            uint32_t take = DISK_SECTOR - have < parts[i].size - done ? DISK_SECTOR - have : parts[i].size - done;
            bool     good = true;

            memcpy(bytes + have, parts[i].buf->data + parts[i].offset + done, take);
            done += take;
            have = (have + take) % DISK_SECTOR;
            if (have)
                continue;
            uint32_t value = value_of(bytes, first + at, &good);
            if (!good)
                sim_fail(&run->cluster.sim, "sector %llu has bytes that nobody wrote there: value %u of sector %u",
                         (unsigned long long)(first + at), value, get_u32le(bytes + 4));
            else
                show(run, content, still, first + at, value, from);
            at++;
        }
        buf_unref(parts[i].buf);
    }
    if (rc == 0 && at != count)
        sim_fail(&run->cluster.sim, "a read of %u sectors brought %u", count, at);
    arena_done(&arena);
    return rc;
}

static void request_ends(struct request *q, const char *what, uint32_t value, int rc, const struct error *err)
{
    struct opening *o = q->opening;

    sim_note(&q->run->cluster.sim, "  disk %u node %u: %s %llu+%u value %u: %s %s (%u)", o->number, o->node, what, (unsigned long long)q->first,
             q->count, value, error_name(rc), rc ? err->text : "", disks_of(q->run)->now);
    if (rc == -E_CORRUPT)
        sim_fail(&q->run->cluster.sim, "disk %u: %s", o->number, err->text);
    if (rc == -E_FENCED)
        counter_inc(sim_disk_fenced);
    o->bad = o->bad || (rc && rc != -EINVAL);
    q->run->ok += rc == 0;
    q->run->unknown += rc != 0;
}

WAITS static void do_read(struct request *q)
{
    struct disks   *w = disks_of(q->run);
    struct opening *o = q->opening;
    uint32_t        now = tick(w), from = seen_since(&w->disk[o->number], o, now);
    struct error    err = { 0 };
    int             rc = read_sectors(q->run, o->disk, o->content, NULL, q->first, q->count, from, &err);

    if (from < now)
        counter_inc(sim_disk_stale);
    request_ends(q, "read", 0, rc, &err);
}

/* In parts of any size. */
static uint32_t make_parts(struct run *run, const struct request *q, uint32_t value, struct buf_part parts[8])
{
    uint32_t size = q->count * DISK_SECTOR, count = 0;
    uint8_t *bytes = malloc(size);

    assert(bytes);
    for (uint32_t i = 0; i < q->count; i++)
        fill(bytes + i * DISK_SECTOR, q->first + i, value);
    for (uint32_t at = 0; at < size; count++) {
        uint32_t n = count == 7 || rng_chance(run_rng(run), 1, 2) ? size - at : (uint32_t)rng_between(run_rng(run), 1, size - at);

        parts[count] = (struct buf_part) { buf_new(n + 16), count % 16, n };
        memcpy(parts[count].buf->data + count % 16, bytes + at, n);
        at += n;
    }
    free(bytes);
    return count;
}

WAITS static void do_write(struct request *q, bool zeros)
{
    struct disks   *w = disks_of(q->run);
    struct opening *o = q->opening;
    uint32_t        value = zeros ? 0 : ++w->values, count, at = modelled(w, q->first, q->first + q->count, &count), parts_count = 0;
    struct buf_part parts[8];
    struct error    err = { 0 };
    uint32_t        begin = tick(w), write = content_write(o->content, &o->writer, at, count, value, begin);
    int             rc;

    if (zeros) {
        meter_count_guest_discard(q->first * DISK_SECTOR, (uint64_t)q->count * DISK_SECTOR);
        rc = disk_zero(o->disk, q->first * DISK_SECTOR, (uint64_t)q->count * DISK_SECTOR, rng_chance(run_rng(q->run), 1, 2), &err);
    } else {
        parts_count = make_parts(q->run, q, value, parts);
        meter_count_guest_write(q->first * DISK_SECTOR, (uint64_t)q->count * DISK_SECTOR);
        rc = disk_write(o->disk, q->first * DISK_SECTOR, parts, parts_count, &err);
    }
    for (uint32_t i = 0; i < parts_count; i++)
        buf_unref(parts[i].buf);
    if (rc == 0 && !content_written(o->content, write, tick(w)))
        sim_fail(&q->run->cluster.sim, "disk %u: a write of value %u was acknowledged after the disk had been opened elsewhere", o->number, value);
    if (rc == 0 && o->valid < begin)
        o->valid = begin;
    request_ends(q, zeros ? "zero" : "write", value, rc, &err);
}

/* What is said to be zeros must be. */
WAITS static void do_extents(struct request *q)
{
    struct disks      *w = disks_of(q->run);
    struct opening    *o = q->opening;
    struct disk_extent extents[8];
    struct error       err = { 0 };
    uint64_t           at = q->first * DISK_SECTOR;
    uint32_t           from = seen_since(&w->disk[o->number], o, tick(w)), count = 0;
    int                rc = disk_extents(o->disk, NULL, at, q->count * DISK_SECTOR, extents, 8, &count, &err);

    tick(w);
    for (uint32_t i = 0; i < count && rc == 0; at += extents[i++].size)
        for (uint64_t s = at / DISK_SECTOR; s < (at + extents[i].size) / DISK_SECTOR && (extents[i].flags & DISK_ZERO); s++)
            show(q->run, o->content, NULL, s, 0, from);
    request_ends(q, "extents", 0, rc, &err);
}

WAITS static void request_task(void *arg)
{
    struct request q = *(struct request *)arg;

    free(arg);
    switch (rng_below(run_rng(q.run), 12)) {
    case 0: case 1: case 2: case 3:
        do_read(&q);
        break;
    case 4:
        do_extents(&q);
        break;
    case 5:
        do_write(&q, true);
        break;
    default:
        do_write(&q, false);
    }
    opening_put(q.opening);
    wait_group_done(q.burst);
}

/* Somewhere near 'near', in one region: a block, odd sectors, or much. */
static void choose_range(struct run *run, const struct region *r, uint32_t near, struct request *q)
{
    uint32_t at = near + (uint32_t)rng_below(run_rng(run), SPAN_SECTORS), count;

    switch (rng_below(run_rng(run), 6)) {
    case 0: case 1: case 2:
        at = (uint32_t)((r->first + at) / 8 * 8 - r->first / 8 * 8);
        count = 8;
        break;
    case 3:
        count = 1 + (uint32_t)rng_below(run_rng(run), r->count);
        break;
    default:
        count = 1 + (uint32_t)rng_below(run_rng(run), SPAN_SECTORS);
    }
    at = at < r->count ? at : r->count - 1;
    q->first = r->first + at;
    q->count = count < r->count - at ? count : r->count - at;
}

/* Several requests at once, that meet each other. */
WAITS static void burst(struct run *run, struct life *life, struct opening *o)
{
    struct disks     *w = disks_of(run);
    uint64_t          sectors = w->disk[o->number].size_min / DISK_SECTOR;
    struct region     r;
    struct wait_group wg = { 0 };
    uint32_t          count = 1 + (uint32_t)rng_below(run_rng(run), BURST_MAX), near;

    do
        r = w->region[rng_below(run_rng(run), w->regions)];
    while (r.first >= sectors);
    r.count = sectors - r.first < r.count ? (uint32_t)(sectors - r.first) : r.count;
    near = (uint32_t)rng_below(run_rng(run), r.count);
    for (uint32_t i = 0; i < count; i++) {
        struct request *q = malloc(sizeof *q);

        assert(q);
        *q = (struct request) { .run = run, .opening = o, .burst = &wg };
        choose_range(run, &r, near, q);
        if (env_spawn(&life->env.env, "request", request_task, q)) {
            free(q);
            break;
        }
        o->users++;
        wait_group_add(&wg, 1);
    }
    wait_group_wait_shielded(&wg);
}

/* --- Steps. --- */

/* A disk that this node works with; or one that it takes over. */
static int choose_disk(struct run *run, struct life *life)
{
    struct disks *w = disks_of(run);
    uint32_t      from = (uint32_t)rng_below(run_rng(run), w->disk_count), node = life->node->id;

    for (uint32_t i = 0; i < w->disk_count; i++) {
        uint32_t               n = (from + i) % w->disk_count;
        const struct sim_disk *d = &w->disk[n];

        if (d->there == THERE && !d->alone && (d->home == node || (opening_of((struct life *)life, d) && rng_chance(run_rng(run), 1, 3))))
            return (int)n;
    }
    for (uint32_t i = 0; i < w->disk_count; i++) {
        uint32_t         n = (from + i) % w->disk_count;
        struct sim_disk *d = &w->disk[n];

        if (d->there == THERE && !d->alone && rng_chance(run_rng(run), 1, run->cluster.node[d->home].life ? run->scenario->step == disks_handover_step ? 8 : 60 : 3)) {
            counter_inc(sim_disk_takeovers);
            sim_note(&run->cluster.sim, "  disk %u moves from node %u to node %u", n, d->home, node);
            d->home = node;
            return (int)n;
        }
    }
    return -1;
}

WAITS void disks_step(struct run *run, struct life *life, uint32_t client)
{
    struct disks   *w = disks_of(run);
    struct opening *o;
    int             n;

    (void)client;
    for (uint32_t i = 0; i < w->disk_count; i++)
        if (opening_of(life, &w->disk[i]) && (w->disk[i].alone || rng_chance(run_rng(run), 1, w->disk[i].home == life->node->id ? 100 : 10)))
            opening_leave(life, &w->disk[i]);
    if (rng_chance(run_rng(run), 1, 12)) {
        jobs_step(run, life);
        return;
    }
    if (rng_chance(run_rng(run), 1, 40))
        (void)disks_space_maintain(run, life, &w->disk[rng_below(run_rng(run), w->disk_count)].id);
    n = choose_disk(run, life);
    if (n < 0) {
        run->steps_left++;               /* Nothing to do here: no step. */
        task_sleep(IDLE_MS * NS_PER_MS);
        return;
    }
    if (opening_get(run, life, (uint32_t)n, &o))
        return;
    burst(run, life, o);
    if (rng_chance(run_rng(run), 1, 20))
        disks_scan_compare(run, o->disk);
    opening_put(o);
}

WAITS void disks_handover_step(struct run *run, struct life *life, uint32_t client)
{
    disks_step(run, life, client);
}

WAITS int disks_read_all(struct run *run, struct life *life, uint32_t number, struct disk *open, struct opening *o, struct still *still)
{
    struct disks *w = disks_of(run);
    struct error  err = { 0 };
    uint64_t      sectors = disk_size(open) / DISK_SECTOR;
    int           rc = 0;

    (void)life;
    for (uint32_t i = 0; i < w->regions && rc == 0; i++) {
        const struct region *r = &w->region[i];
        uint32_t             now = tick(w), from = o ? seen_since(&w->disk[number], o, now) : now;

        if (r->first < sectors)
            rc = read_sectors(run, open, o ? o->content : NULL, still, r->first, sectors - r->first < r->count ? (uint32_t)(sectors - r->first) : r->count,
                              from, &err);
    }
    if (rc)
        sim_note(&run->cluster.sim, "  disk %u can't be read: %s: %s", number, error_name(rc), err.text);
    if (rc == -E_CORRUPT)
        sim_fail(&run->cluster.sim, "disk %u: %s", number, err.text);
    return rc;
}

/* Snapshots of several disks at one moment: who writes to one disk after another finds out when they were not. */
WAITS void disks_together_step(struct run *run, struct life *life, uint32_t client)
{
    struct disks *w = disks_of(run);

    if (client > 1) {                    /* One node has all disks, or they would only change hands. */
        run->steps_left++;
        task_sleep(IDLE_MS * NS_PER_MS);
        return;
    }
    if (client == 0) {
        jobs_snapshot(run, life);
        return;
    }
    for (uint32_t i = 0; i < CHAIN_WRITES && !task_cancelled(); i++) {
        uint32_t        n = i % (w->disk_count < 3 ? w->disk_count : 3);
        struct opening *o;

        if (w->disk[n].there != THERE || opening_get(run, life, n, &o))
            return;
        struct request q = { .run = run, .opening = o, .first = w->region[0].first + rng_below(run_rng(run), 4), .count = 1 };
        do_write(&q, false);
        opening_put(o);
    }
}
