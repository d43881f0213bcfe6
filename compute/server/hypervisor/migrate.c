/* compute/server/hypervisor/migrate.c - guests that go to another host while they run. */
#include "compute/server/hypervisor/relay.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/progress.h"
#include "compute/server/hypervisor/migrate_progress.h"

enum { DOWNTIME_MAX_MS = 2000 * 1000 };   /* QEMU's. */
enum { SETTLE_S = 60, SETTLE_LOOK_MS = 200 };
enum { LOOKS_PER_PATIENCE = 10 };

struct move {
    struct relay_way  way;
    int64_t           patience;
    bool              timed_out;
    struct event      done;
    struct wait_group watcher;
    bool              begun, succeeded;   /* The one call of libvirt. */
};

/* Before version 9, QEMU's emulator overlooks some writes to memory that it has already sent, and the guest arrives corrupt. */
static bool can_run_while_copied(struct virt_link *c, struct virt_domain *domain)
{
    enum { QEMU_9 = 9 * 1000 * 1000 };
    struct virt_reply reply;

    if (virt_call(c, VIRT_VERSION, (struct virt_args) { 0 }, &reply) == 0 && reply.value[0] >= QEMU_9)
        return true;
    virt_call(domain->link, VIRT_XML, (struct virt_args) { 0 }, &reply);
    bool kvm = reply.text && strstr(reply.text, "<domain type='kvm'") == reply.text;
    free(reply.text);
    return kvm;
}

static int move(struct hypervisor *h, struct virt_link *c, struct virt_domain *domain, void *arg, struct error *err)
{
    unsigned           flags = VIR_MIGRATE_PAUSED | VIR_MIGRATE_PERSIST_DEST | VIR_MIGRATE_ABORT_ON_ERROR;
    struct move       *m = arg;
    char               peer[sizeof "qemu:///system?socket=" + HYPERVISOR_RUN_MAX + 64], uri[128];
    int                reason;
    enum guest_state   state = guest_state_of(domain, &reason);

    if (state == GUEST_OFF && (reason == VIR_DOMAIN_SHUTOFF_MIGRATED || m->succeeded))
        return 0;
    if (m->begun)   /* A repeated call begins no second migration: its watcher may have given up. */
        return error_set(err, -E_UNAVAILABLE, "the connection to libvirt ended during the migration");
    if (state != GUEST_RUNNING && state != GUEST_PAUSED)
        return error_set(err, domain ? -E_CONFLICT : -ENOENT, "the server does not run");
    if (can_run_while_copied(c, domain))
        flags |= VIR_MIGRATE_LIVE | VIR_MIGRATE_AUTO_CONVERGE;
    snprintf(peer, sizeof peer, "qemu:///system?socket=%s/guests/%s.peer", h->run, m->way.id);
    snprintf(uri, sizeof uri, "unix://" GUEST_RUN "%s.move", m->way.id);
    m->begun = true;
    m->succeeded = virt_call(c, VIRT_MIGRATE, (struct virt_args) { .text = peer, .more = uri, .number = flags }, NULL) == 0;
    return m->succeeded ? 0 : link_error(err, "the server stays");
}

static int abort_move(struct hypervisor *h, struct virt_link *c, struct virt_domain *domain, void *arg, struct error *err)
{
    (void)h, (void)c, (void)arg, (void)err;
    if (domain)
        virt_do(domain, VIRT_ABORT);   /* It may have ended just now. */
    return 0;
}

/* Ends it when it makes no progress, and when the caller is cancelled: the job itself cannot be. */
WAITS static void watch_move(void *arg)
{
    struct move          *m = arg;
    struct guest_progress seen = { 0 }, now;
    int                   rc = -ETIMEDOUT;

    progress_begin(m->way.h->options.env, "live migration", "server %s", m->way.id);
    for (int idle = 0; rc == -ETIMEDOUT && idle < LOOKS_PER_PATIENCE;) {
        rc = event_wait(&m->done, env_now(m->way.h->options.env) + m->patience / LOOKS_PER_PATIENCE);
        idle++;
        if (rc == -ETIMEDOUT && guest_get_progress(m->way.h, m->way.id, &now, NULL) == 0 && migration_has_advanced(&seen, &now)) {
            seen = now;
            idle = 0;
            m->way.h->virt.advances++;
            progress_finish_step();
        }
    }
    progress_end(0, NULL, 0);
    m->timed_out = rc == -ETIMEDOUT;
    if (rc)
        guest_call(m->way.h, m->way.id, 0, abort_move, NULL, NULL);
    wait_group_done(&m->watcher);
}

static int is_moving(struct hypervisor *h, struct virt_link *c, struct virt_domain *domain, void *arg, struct error *err)
{
    enum guest_state state = guest_state_of(domain, NULL);

    (void)h, (void)c, (void)err;
    *(bool *)arg = (state == GUEST_RUNNING || state == GUEST_PAUSED) && guest_still_moves(domain);
    return 0;
}

/* libvirtd finishes the last step of a client that has died, and that step may be the one that ends the guest here. */
WAITS static void await_outcome(struct hypervisor *h, const char *id)
{
    int64_t until = env_now(h->options.env) + SETTLE_S * NS_PER_S;
    bool    moving = false;

    while (guest_call(h, id, 0, is_moving, &moving, NULL) == 0 && moving && env_now(h->options.env) < until)
        if (task_sleep(SETTLE_LOOK_MS * NS_PER_MS) != 0)
            return;
}

int guest_migrate(struct hypervisor *h, const char *id, const char *target_uri, int64_t patience, struct error *err)
{
    struct move       m = { .patience = patience };
    struct guest_busy busy;

    guest_busy_begin(h, &busy, id);
    int rc = relay_open(h, id, target_uri, &m.way, err);
    if (rc == 0)
        rc = task_spawn(task_sched(), NULL, "guest.deadline", watch_move, &m);
    if (rc == 0) {
        wait_group_add(&m.watcher, 1);
        rc = guest_call(h, id, CALL_LONG, move, &m, err);
        event_set(&m.done);
        wait_group_wait_shielded(&m.watcher);
    }
    relay_close(&m.way);
    if (rc && m.begun)
        await_outcome(h, id);
    guest_busy_end(h, &busy);
    return rc && m.timed_out ? -ETIMEDOUT : rc;
}

static int has_left(struct hypervisor *h, struct virt_link *c, struct virt_domain *domain, void *arg, struct error *err)
{
    int              reason = 0;
    enum guest_state state = guest_state_of(domain, &reason);

    (void)h, (void)c, (void)err;
    *(bool *)arg = state == GUEST_NONE || (state == GUEST_OFF && reason == VIR_DOMAIN_SHUTOFF_MIGRATED);
    return 0;
}

int guest_has_left(struct hypervisor *h, const char *id, bool *ret, struct error *err)
{
    return guest_call(h, id, 0, has_left, ret, err);
}

/* --- While it goes. --- */

static int look(struct hypervisor *h, struct virt_link *c, struct virt_domain *domain, void *arg, struct error *err)
{
    struct guest_progress *p = arg;
    struct virt_reply      job;

    (void)h, (void)c;
    if (!domain || virt_call(domain->link, VIRT_JOB, (struct virt_args) { 0 }, &job) != 0 ||
        (job.value[0] != VIR_DOMAIN_JOB_UNBOUNDED && job.value[0] != VIR_DOMAIN_JOB_BOUNDED))
        return error_set(err, -ENOENT, "the server does not move");
    *p = (struct guest_progress) { (uint64_t)job.value[1], (uint64_t)job.value[2], (uint64_t)job.value[3] };
    return 0;
}

int guest_get_progress(struct hypervisor *h, const char *id, struct guest_progress *ret, struct error *err)
{
    struct guest_progress p = { 0 };
    int                   rc = guest_call(h, id, 0, look, &p, err);

    if (rc == 0)
        *ret = p;
    return rc;
}

static int stay(struct hypervisor *h, struct virt_link *c, struct virt_domain *domain, void *arg, struct error *err)
{
    (void)h, (void)c, (void)arg;
    if (!domain)
        return error_set(err, -ENOENT, "the server does not move");
    return virt_do(domain, VIRT_ABORT) == 0 ? 0 : link_error(err, "the migration does not end");
}

/* It stops as soon as the rest would take no longer than that. */
static int go(struct hypervisor *h, struct virt_link *c, struct virt_domain *domain, void *arg, struct error *err)
{
    (void)h, (void)c, (void)arg;
    if (!domain)
        return error_set(err, -ENOENT, "the server does not move");
    return virt_with(domain, VIRT_DOWNTIME, NULL, DOWNTIME_MAX_MS) == 0 ? 0 : link_error(err, "the server does not stop for its migration");
}

int guest_hurry(struct hypervisor *h, const char *id, enum guest_haste haste, struct error *err)
{
    return guest_call(h, id, 0, haste == GUEST_STAY ? stay : go, NULL, err);
}

/* A file is named by its place among the disks when the guest started, and disks may have come or gone since. */
static int link_all_places(const struct hypervisor *h, const char *id, uint32_t place, struct error *err)
{
    char from[ENV_PATH_MAX + 64], to[ENV_PATH_MAX + 64];

    snprintf(from, sizeof from, "%s/lib/drives/%s.%u", h->directory, id, place);
    for (uint32_t i = 0; i < GUEST_DISKS_MAX; i++) {
        snprintf(to, sizeof to, "%s/lib/drives/%s.%u", h->directory, id, i);
        if (link(from, to) != 0 && errno != EEXIST)
            return error_set(err, -errno, "cannot make %.200s: %s", to, strerror(errno));
    }
    return 0;
}

/* What a guest finds here besides its taps. */
static int expect(struct hypervisor *h, struct virt_link *c, struct virt_domain *domain, void *arg, struct error *err)
{
    const struct guest *guest = arg;
    int                 rc = guest_place_files(h, guest, err);

    (void)c, (void)domain;
    for (uint32_t i = 0; rc == 0 && i < guest->disk_count; i++)
        if (!guest->disks[i].export_name)
            rc = link_all_places(h, guest->id, i, err);
    return rc;
}

int guest_expect(struct hypervisor *h, const struct guest *guest, struct error *err)
{
    return guest_call(h, guest->id, CALL_START, expect, (void *)guest, err);
}

const char *hypervisor_migrate_uri(const struct hypervisor *h)
{
    return h->relay ? h->migrate_uri : NULL;
}
