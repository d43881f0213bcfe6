/* compute/server/life/scheduler.c - gives servers their hosts, one after the other, and deletes those that have none, or a dead one.
 *
 * The host and what it gives are in one transaction, so nothing is promised twice, whatever else takes of the host meanwhile. */
#include "compute/server/life/relocate.h"

#include "base/log.h"
#include "base/text.h"
#include "compute/placement/claim.h"
#include "compute/server/pci.h"

static const struct placement_kinds kinds = { PROVIDER, CONSUMER };

/* --- Hosts. --- */

/* Its host could not start the guest, and has removed it. */
static bool has_given_up(const Rs__NovaServer *s)
{
    return texts_have(s->tried_hosts, s->n_tried_hosts, s->host);
}

/* The old guest is off the network first. Rewriting the lease orders this against the host's return, and against other evacuations from it. */
static int require_fence(struct work *w, struct txn *txn, const Rs__NovaServer *s)
{
    const struct mirror_record *host = mirror_get(txn->mirror, SERVER_HOST, s->host), *lease = host_lease(txn->mirror, s->host);

    if (host == NULL || lease == NULL || LEASE_OF(lease)->n_witnesses == 0)
        return 0;   /* The admin answers for it. */
    if (has_given_up(s))
        return 0;
    if (!LEASE_OF(lease)->fenced)
        return SERVER_HOST_OF(host)->forced_down ? -EAGAIN : error_set(w->err, -E_CONFLICT, "The server's host is in use again.");
    txn_replace(txn, lease, lease->message);
    return 0;
}

enum { NEEDS_MAX = SCHEDULE_NEEDS_MAX + PCI_SERVER_MAX };

/* Those of PCI devices come last, in the order of the request. */
static uint32_t all_needs(const Rs__NovaServer *s, const Rs__NovaFlavorCopy *flavor, const struct pci_request *pci, struct placement_need out[NEEDS_MAX])
{
    uint32_t count = schedule_needs(s, flavor, out);

    for (uint32_t i = 0; i < pci->count; i++)
        out[count++] = (struct placement_need) { pci->wish[i].resource_class, pci->wish[i].amount };
    return count;
}

static int64_t taken_by(const Rs__PlacementConsumer *consumer, const char *provider, const char *resource_class)
{
    for (size_t i = 0; consumer && i < consumer->n_taken; i++)
        if (strcmp(consumer->taken[i]->provider_id, provider) == 0 && strcmp(consumer->taken[i]->resource_class, resource_class) == 0)
            return consumer->taken[i]->amount;
    return 0;
}

/* A migration keeps only the PCI devices that are left, and that the server does not keep on that host itself. So a server can leave a
 * broken device, and a resize on one host takes no second device. */
int life_allocate(struct txn *txn, const Rs__NovaHost *host, const Rs__NovaServer *s, const Rs__NovaFlavorCopy *flavor, bool to_migration)
{
    const char           *consumer = to_migration ? s->migration_id : s->id;
    struct placement_need needs[NEEDS_MAX];
    struct pci_request    pci;

    pci_request_of(flavor, &pci);
    uint32_t count = all_needs(s, flavor, &pci, needs), others = count - pci.count;
    int      rc = placement_take(txn, kinds, host->id, consumer, s->project_id, s->user_id, needs, others, s->updated_at);
    if (rc || pci.count == 0)
        return rc;
    const Rs__PlacementProvider *provider = txn_edit(txn, PROVIDER, host->id);
    if (provider == NULL)
        return txn->rc ? txn->rc : -ENOENT;
    for (uint32_t i = others; i < count; i++) {
        int64_t left = pci_free_for(txn->mirror, host, provider, needs[i].resource_class, s->id);
        if (to_migration)
            needs[i].amount -= taken_by(txn_edit(txn, CONSUMER, s->id), host->id, needs[i].resource_class);
        if (left >= needs[i].amount)
            continue;
        if (!to_migration)
            return -ENOSPC;
        needs[i].amount = left;
    }
    return placement_occupy(txn, kinds, host->id, consumer, s->project_id, s->user_id, needs, count, s->updated_at);
}

int life_drop_move(struct txn *txn, Rs__NovaServer *s, int64_t now_us)
{
    const struct mirror_record *host = mirror_get(txn->mirror, SERVER_HOST, s->host);
    struct placement_need       needs[NEEDS_MAX];
    struct pci_request          pci;

    if (s->migration_id[0] == '\0')
        return 0;
    nova_migration_cut_short(txn, s, "error", now_us);
    s->source_host = "";
    s->old_flavor = s->new_flavor = NULL;
    int rc = placement_give_back(txn, kinds, s->migration_id, now_us);
    if (rc || host == NULL || mirror_get(txn->mirror, PROVIDER, SERVER_HOST_OF(host)->id) == NULL)
        return rc;
    pci_request_of(s->flavor, &pci);
    uint32_t count = all_needs(s, s->flavor, &pci, needs);
    return placement_occupy(txn, kinds, SERVER_HOST_OF(host)->id, s->id, s->project_id, s->user_id, needs, count, now_us);
}

int life_place(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    const Rs__NovaFlavorCopy *flavor = s->job == RS__NOVA_JOB__NOVA_RESIZE && s->new_flavor ? s->new_flavor : s->flavor;
    struct schedule           schedule = { .mirror = txn->mirror, .server = s, .flavor = flavor, .now_us = s->updated_at,
                                           .random = env_random64(w->nova->options.env), .arena = w->arena, .nova = w->nova };
    const char               *why = "";
    const Rs__NovaHost       *host = schedule_choose(&schedule, &why);
    bool                      moves = s->host[0] != '\0';
    int                       rc = s->job == RS__NOVA_JOB__NOVA_EVACUATE ? require_fence(w, txn, s) : 0;

    (void)arg;
    if (rc)
        return rc;
    if (host == NULL)
        return error_set(w->err, -ENOSPC, "No valid host was found. There are not enough hosts available: %s.", why);
    const struct mirror_record *from = moves ? mirror_get(txn->mirror, SERVER_HOST, s->host) : NULL;
    if (moves)
        rc = placement_give_back(txn, kinds, s->id, s->updated_at);
    if (rc == 0)
        rc = life_allocate(txn, host, s, flavor, false);
    if (rc == 0 && from && s->job != RS__NOVA_JOB__NOVA_EVACUATE && !life_is_start(s))   /* Until the move is confirmed it has both. */
        rc = life_allocate(txn, SERVER_HOST_OF(from), s, s->flavor, true);
    if (rc)
        return rc == -ENOSPC ? error_set(w->err, rc, "No valid host was found. There are not enough hosts available.") : rc;
    if (s->job == RS__NOVA_JOB__NOVA_EVACUATE) {   /* Whoever has its disks is shut out when they are opened there. */
        s->source_host = has_given_up(s) ? s->source_host : s->host;
        s->host = s->target_host = host->name;
        s->zone = host->zone;
        s->step = 2;
        life_uproot(s);
        nova_migration_note(txn, s, "pre-migrating", s->updated_at);
        s->target_host = "";   /* It was for the migration's record. */
    } else if (life_is_start(s)) {
        s->host = host->name;
        s->zone = host->zone;
        s->step = 0;
        life_uproot(s);
    } else if (moves) {
        s->target_host = host->name;
        s->step = 1;
        nova_migration_note(txn, s, s->job == RS__NOVA_JOB__NOVA_MIGRATE_LIVE ? "preparing" : "pre-migrating", s->updated_at);
    } else {
        s->host = host->name;
        s->zone = host->zone;
        s->task_state = "spawning";
        life_uproot(s);
    }
    return 0;
}

static int no_move(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    (void)w, (void)arg;
    return life_drop_move(txn, s, s->updated_at);
}

static int hand_back(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    (void)w, (void)txn, (void)arg;
    s->step = 2;
    return 0;
}

WAITS static int schedule(void *ctx, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    struct nova *nova = ctx;
    struct work  w;

    if (!life_open(&w, nova, nova->life->scheduler, key, tries, arena, err) || !life_needs_host(w.s))
        return 0;
    int rc = life_change(&w, life_place, NULL);
    if (rc == -ENOSPC && w.s->job == RS__NOVA_JOB__NOVA_EVACUATE && has_given_up(w.s))   /* The room is gone, so its host goes on trying. */
        rc = life_change(&w, hand_back, NULL);
    if (rc == -E_STALE)
        return 0;
    if (rc && life_may_pass(rc))
        return rc;
    if (rc)
        return life_end(&w, rc, no_move, NULL);
    log_info("server.placed", "server=%s host=%s", w.s->id, w.s->step == 1 ? w.s->target_host : w.s->host);
    return 0;
}

static bool needs_host(void *ctx, const struct mirror_record *record)
{
    (void)ctx;
    return life_needs_host(SERVER_OF(record));
}

/* --- Servers without a live host have nobody else: deleted, or with a volume or port that leaves them. Nor have those that crashed or were not built. --- */

static bool is_mine(const struct nova *nova, const Rs__NovaServer *s)
{
    if (crash_is_reported(s) || life_unbuilt_has_volumes(s))
        return true;
    if (s->host[0])
        return (s->job == RS__NOVA_JOB__NOVA_DELETE || life_parts_leaving(s)) && life_host_is_dead(nova, s->host);
    return s->job == RS__NOVA_JOB__NOVA_DELETE || (s->job == RS__NOVA_JOB__NOVA_NOTHING && life_parts_due(s));
}

WAITS static int clean(void *ctx, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    struct nova *nova = ctx;
    struct work  w;

    if (!life_open(&w, nova, nova->life->strays, key, tries, arena, err) || !is_mine(nova, w.s))
        return 0;
    if (crash_is_reported(w.s))
        return crash_restart(&w);
    if (life_unbuilt_has_volumes(w.s))
        return life_unbuilt_release(&w);
    if (w.s->job == RS__NOVA_JOB__NOVA_DELETE)
        return life_delete(&w);
    return w.s->host[0] ? life_parts_abandon(&w) : life_parts(&w);
}

static bool is_stray(void *ctx, const struct mirror_record *record)
{
    return is_mine(ctx, SERVER_OF(record));
}

/* Whichever proxy a surviving guest uses, and also if others share the volume. Those connect again, and it is refused. */
static void cut_abandoned(void *ctx, const char *key)
{
    struct nova                *nova = ctx;
    const struct mirror_record *record = key ? mirror_find(&nova->rest.mirror, SERVER, key) : NULL;

    for (size_t i = 0; record && i < SERVER_OF(record)->n_abandoned; i++)
        cinder_reconnect(nova->options.cinder, SERVER_OF(record)->abandoned[i]);
}

/* --- Beginning and end. --- */

int life_start(struct nova *nova, struct error *err)
{
    struct agent_options scheduler = { .mirror = &nova->rest.mirror, .name = "scheduler", .kind = SERVER, .alone = true, .at_once = 1,
                                       .wants = needs_host, .make = schedule, .ctx = nova };
    struct agent_options strays = scheduler;

    nova->life = calloc(1, sizeof *nova->life);
    if (nova->life == NULL)
        return error_set(err, -ENOMEM, "no memory");
    task_group_init(&nova->life->tasks, nova->options.env->sched);
    nova->life->started_at = env_now(nova->options.env);
    task_group_init(&nova->life->watchers, nova->options.env->sched);
    int rc = task_spawn(nova->options.env->sched, &nova->life->watchers, "servers.retry", retry_down_servers, nova);
    if (rc || nova->options.proxy_for)
        return rc ? rc : liveness_start(nova);
    nova->life->abandoned = (struct mirror_listener) { .changed = cut_abandoned, .ctx = nova };
    mirror_listen(&nova->rest.mirror, &nova->life->abandoned);
    strays.name = "strays";
    strays.at_once = 0;
    strays.wants = is_stray;
    strays.make = clean;
    rc = agent_start(&scheduler, &nova->life->scheduler);
    if (rc == 0)
        rc = agent_start(&strays, &nova->life->strays);
    if (rc == 0)
        rc = life_retry_start(nova);
    if (rc == 0)
        rc = liveness_start(nova);
    if (rc == 0)
        rc = task_spawn(nova->options.env->sched, &nova->life->watchers, "relocate", relocate_run, nova);
    return rc ? error_set(err, rc, "the scheduler cannot start: %s", error_text(rc)) : 0;
}

void life_stop(struct nova *nova)
{
    if (nova->life == NULL)
        return;
    nova_host_stop(nova);
    liveness_stop(nova);
    if (nova->life->abandoned.ctx)
        mirror_unlisten(&nova->rest.mirror, &nova->life->abandoned);
    nova->life->scheduler = agent_stop(nova->life->scheduler);
    nova->life->strays = agent_stop(nova->life->strays);
    nova->life->refused = agent_stop(nova->life->refused);
    task_group_close(&nova->life->tasks);
    free(nova->life);
    nova->life = NULL;
}
