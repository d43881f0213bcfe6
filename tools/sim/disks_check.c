/* tools/sim/disks_check.c - reading disks as a whole, and what is left when all are deleted. */
#include "tools/sim/disks.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/counter.h"
#include "tools/sim/disks_replace.h"
#include "tools/sim/disks_scan.h"
#include "tools/sim/disks_space.h"

COUNTER(sim_disk_stills, "Simulator: virtual disks and snapshots opened to read only, and compared whole.");

enum { FIRST_DISKS = 2 };

/* --- Reading only. --- */

WAITS int disks_look(struct run *run, struct life *life, uint32_t number, struct sim_still *s)
{
    struct disks    *w = disks_of(run);
    struct sim_disk *d = &w->disk[number];
    struct reading  *r = calloc(1, sizeof *r);
    struct opening  *o = d->open[life->node->id];
    struct error     err = { 0 };
    struct disk     *disk;
    int              rc;

    assert(r);
    d->jobs++;               /* It stays as it is. */
    if (s)
        s->users++;
    r->moment = (struct moment) { tick(w), MODEL_NEVER };
    r->still = s ? NULL : still_new(d->content, &r->moment);
    r->next = w->readings;
    w->readings = r;
    rc = disk_open(life->disks, &d->id, s ? &s->id : NULL, DISK_READ_ONLY, disks_deadline(life), &disk, &err);
    r->moment.to = tick(w);
    sim_note(&run->cluster.sim, "  node %u opens disk %u to read%s: %s %s (%u)", life->node->id, number, s ? " a snapshot" : "",
             error_name(rc), rc ? err.text : "", w->now);
    if (rc == -E_CORRUPT)
        sim_fail(&run->cluster.sim, "disk %u: %s", number, err.text);
    if (rc == 0) {
        o = d->open[life->node->id];
        o = o && o->disk == disk ? o : NULL;   /* This process has it open for writing: the same. */
        rc = disks_read_all(run, life, number, disk, s ? NULL : o, s ? s->still : r->still);
        disk_close(disk);
    }
    if (rc == 0)
        counter_inc(sim_disk_stills);
    d->jobs--;
    if (s)
        s->users--;
    return rc;
}

/* --- Phases. --- */

WAITS int disks_prepare(struct run *run, struct life *life)
{
    if (!run->workload) {
        run->workload = calloc(1, sizeof(struct disks));
        assert(run->workload);
        disks_begin(run);
        for (uint32_t i = 0; i < FIRST_DISKS; i++)
            job_create(run);
    }
    return jobs_finish(run, life);
}

WAITS int disks_verify(struct run *run, struct life *life, uint32_t number)
{
    struct disks    *w = disks_of(run);
    struct sim_disk *d = &w->disk[number];
    struct opening  *o;
    uint32_t         sector;

    disks_replace_awaited_drive(run, life);
    int rc = jobs_finish(run, life);
    if (rc || number >= w->disk_count || d->there != THERE)
        return rc;
    if (rng_chance(run_rng(run), 1, 4))
        disks_leave(run, true);
    rc = opening_get(run, life, number, &o);
    if (rc)
        return rc;
    rc = disks_read_all(run, life, number, o->disk, o, NULL);
    o->bad = o->bad || rc;
    if (rc == 0)
        disks_scan_compare(run, o->disk);
    opening_put(o);
    for (uint32_t i = 0; i < w->still_count && rc == 0; i++)
        if (w->still[i].disk == number && w->still[i].there == THERE) {
            rc = disks_look(run, life, number, &w->still[i]);
            if (rc == 0 && !still_possible(w->still[i].still, &sector))
                sim_fail(&run->cluster.sim, "a snapshot of disk %u shows what was never there together: sector %u of the model", number, sector);
        }
    return rc;
}

void disks_free(struct run *run)
{
    struct disks *w = run->workload;

    if (!w)
        return;
    while (w->openings) {
        struct opening *next = w->openings->next;

        free(w->openings);
        w->openings = next;
    }
    while (w->readings) {
        struct reading *next = w->readings->next;

        still_free(w->readings->still);
        free(w->readings);
        w->readings = next;
    }
    for (uint32_t i = 0; i < w->still_count; i++)
        still_free(w->still[i].still);
    for (uint32_t i = 0; i < w->moment_count; i++)
        free(w->moments[i]);
    for (uint32_t i = 0; i < w->content_count; i++)
        content_free(w->contents[i]);
    for (uint32_t i = 0; i < w->disk_count; i++)
        free(w->disk[i].attempts);
    free(w->contents);
    free(w);
}

/* --- What is left. --- */

struct left {
    struct run *run;
    uint32_t    node, blobs;
    uint8_t     last[BLOB_ID_BYTES];
};

static bool count_blob(void *arg, struct slice key, struct slice value)
{
    struct left *l = arg;

    (void)value;
    if (key.size < 1 + BLOB_ID_BYTES || memcmp(l->last, key.data + 1, BLOB_ID_BYTES) == 0)
        return true;
    memcpy(l->last, key.data + 1, BLOB_ID_BYTES);
    l->blobs++;
    return true;
}

WAITS static int rows_left(struct run *run, struct life *life)
{
    struct disks *w = disks_of(run);
    int           left = 0;

    for (uint32_t i = 0; i < w->disk_count && left >= 0; i++) {
        struct row_range range = { .limit = ROW_PAGE_MAX, .uncounted = true };
        struct shard     shard = { .ring = run->cluster.index5 };
        struct row_page  page;
        struct arena     arena;
        int              rc;

        memcpy(shard.id, w->disk[i].id.bytes, SHARD_ID_BYTES);
        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        rc = row_list(life->rows, &shard, &range, disks_deadline(life), &arena, &page, NULL);
        left = rc ? rc : left + (int)page.count;
        if (rc == 0 && page.count)
            sim_note(&run->cluster.sim, "  disk %u has %u rows, the first is of kind '%c'", i, page.count,
                     page.entries[0].name.size > 2 ? page.entries[0].name.data[2] : '?');
        arena_done(&arena);
    }
    return left;
}

WAITS int disks_excess(struct run *run, struct life *life)
{
    struct disks     *w = disks_of(run);
    struct space_user users[DISKS_MAX + STILLS_MAX];
    uint32_t          count = 0;

    disks_leave(run, true);
    for (uint32_t i = w->disk_count; i-- > 0;) {   /* Clones first: their parents may need less then. */
        (void)disks_space_maintain(run, life, &w->disk[i].id);
        users[count++] = (struct space_user) { .disk = w->disk[i].id, .deleted = w->disk[i].there != THERE };
    }
    for (const struct sim_still *s = w->still; s < w->still + w->still_count; s++)
        users[count++] = (struct space_user) { w->disk[s->disk].id, s->id, true, s->there != THERE };
    return disks_space_excess(run, life, users, count, 120);
}

/* What the cleaner left must still be right. */
WAITS static int bound_and_verify(struct run *run, struct life *life)
{
    int rc = disks_excess(run, life);

    for (uint32_t i = 0; i < DISKS_MAX && rc == 0; i++)
        rc = disks_verify(run, life, i);
    disks_of(run)->within_bound = rc == 0;
    return rc;
}

WAITS int disks_leftovers(struct run *run, struct life *life)
{
    struct disks *w = disks_of(run);
    struct left   l = { .run = run };
    int           rc = w->within_bound ? 0 : bound_and_verify(run, life);

    if (rc)
        return rc;
    disks_leave(run, true);
    for (uint32_t i = 0; i < w->disk_count; i++)
        if (w->disk[i].there == THERE)
            job_delete(w, i);
    rc = jobs_finish(run, life);
    if (rc == 0)
        rc = rows_left(run, life);
    for (uint32_t i = 1; i <= run->scenario->options.nodes && rc >= 0; i++) {
        const struct life *node = run->cluster.node[i].life;
        int                one = 0;

        memset(l.last, 0, sizeof l.last);
        if (node && node->up && node->device->state == DEVICE_IN_SERVICE)
            one = kv_scan(node->device->kv, SLICE("b"), SLICE("c"), false, count_blob, &l);
        rc = one < 0 ? one : rc;
    }
    return rc < 0 ? rc : rc + (int)l.blobs;
}
