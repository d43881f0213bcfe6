/* compute/server/life/move.c - servers that go from one host to another. Their disks are everywhere, so only guest, ports and taps move.
 *
 *     resize, cold migration      live migration                       evacuation
 *     0 scheduler: where to       0 scheduler: where to                0 scheduler: it is there now
 *     1 source: off, handed over  1 target: ports are announced        2 target: on
 *     2 target: on; "resized"     2 source: the guest goes
 *                                 3 target: it goes on; ports are its own
 *
 * 'step' in the record says how far it is. 'host' is whose turn it is, but for step 1 of a live migration. The source's resources are kept in
 * the name of the migration until it is over.
 *
 * A guest runs only where 'host' says. What a live migration that was cut short leaves on the target is paused, and is thrown away. */
#include "base/log.h"
#include "base/text.h"
#include "compute/server/host.h"
#include "compute/server/life/life.h"

static const struct placement_kinds kinds = { PROVIDER, CONSUMER };

/* --- Cold. --- */

static void settle_at(struct work *w, Rs__NovaServer *s, char *host)
{
    const Rs__NovaHost *h = host_find(&w->nova->rest.mirror, host);

    s->host = host;
    s->zone = h ? h->zone : s->zone;
    s->step = 2;
    life_uproot(s);
}

static int hand_over(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    (void)arg;
    s->source_host = s->host;
    s->old_flavor = s->flavor;
    s->flavor = s->new_flavor ? s->new_flavor : s->flavor;
    settle_at(w, s, s->target_host);
    nova_migration_note(txn, s, "migrating", s->updated_at);
    return 0;
}

/* A larger flavor has a larger disk. */
int life_grow_root(struct work *w)
{
    const Rs__NovaDisk *root = server_root(w->s);
    int64_t             deadline = env_now(w->nova->options.env) + LIFE_STEP_MS * NS_PER_MS;

    if (root == NULL || root->volume_id[0] || w->s->flavor->disk <= root->size)
        return 0;
    if (life_delegates(w))
        return life_delegate(w, STEP(ROOT_GROWS), NULL, NULL, false);
    struct disk_id id = disk_id_of(root->disk_id);
    return disk_resize(w->nova->options.disks, &id, (uint64_t)w->s->flavor->disk << 30, deadline, w->err);
}

int life_resize(struct work *w)
{
    int rc;

    if (w->s->step != 1)
        return life_grow_root(w);
    rc = life_guest_off(w);
    if (rc == 0)
        rc = life_guest_leaves(w);
    if (rc == 0)
        rc = life_change(w, hand_over, NULL);
    return rc ? rc : -E_STALE;   /* The target's turn, which may be this host's. */
}

static int confirmed(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    (void)w, (void)arg;
    nova_migration_note(txn, s, "confirmed", s->updated_at);
    return s->migration_id[0] ? placement_give_back(txn, kinds, s->migration_id, s->updated_at) : 0;
}

int life_confirm(struct work *w)
{
    int rc = life_end(w, 0, confirmed, NULL);
    return rc ? rc : -E_STALE;
}

/* The server has its old host's resources again instead of the new one's. */
static int take_back(struct work *w, struct txn *txn, const Rs__NovaServer *s, const char *host, const Rs__NovaFlavorCopy *flavor)
{
    const Rs__NovaHost   *h = host_find(&w->nova->rest.mirror, host);
    int                   rc = s->migration_id[0] ? placement_give_back(txn, kinds, s->migration_id, s->updated_at) : 0;

    if (rc || h == NULL)
        return rc ? rc : error_set(w->err, -ENOENT, "The host %s is gone.", host);
    return life_allocate(txn, h, s, flavor, false);
}

static int hand_back(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    int rc = take_back(w, txn, s, s->source_host, s->old_flavor);

    (void)arg;
    if (rc)
        return rc;
    s->flavor = s->old_flavor;
    settle_at(w, s, s->source_host);
    nova_migration_note(txn, s, "reverted", s->updated_at);
    return 0;
}

int life_revert(struct work *w)
{
    int rc;

    if (w->s->step == 2)
        return 0;
    if (w->s->old_flavor == NULL || w->s->source_host[0] == '\0')
        return error_set(w->err, -EINVAL, "There is no resize to revert.");
    rc = life_guest_leaves(w);
    if (rc == 0)
        rc = life_change(w, hand_back, NULL);
    return rc ? rc : -E_STALE;
}

/* --- Live. --- */

WAITS static int bind_all(struct work *w, const char *host, bool coming)
{
    int rc = 0;

    for (size_t i = 0; i < w->s->n_nics && rc == 0; i++)
        rc = life_nic_bind(w, w->s->nics[i], host, coming);
    return rc;
}

static int next_step(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    (void)w, (void)arg;
    s->step++;
    nova_migration_note(txn, s, "running", s->updated_at);
    return 0;
}

/* Taps are there before the guest is. */
WAITS static int receive(struct work *w)
{
    struct guest guest;
    int          rc = life_is_unwanted(w) ? error_set(w->err, -EINVAL, "The migration was aborted.") : bind_all(w, w->nova->host.name, true);

    if (rc == 0)
        rc = life_guest_gone(w);   /* Of an earlier migration. */
    if (rc == 0)
        rc = life_guest_of(w, &guest);
    if (rc == 0)
        rc = life_firmware_restore(w, &guest);   /* QEMU brings the current state along, into these files. */
    if (rc == 0)
        rc = guest_expect(w->nova->hypervisor, &guest, w->err);
    return rc ? rc : life_change(w, next_step, NULL);
}

static int gone_over(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    (void)arg;
    s->source_host = s->host;
    settle_at(w, s, s->target_host);
    s->step = 3;
    return s->migration_id[0] ? placement_give_back(txn, kinds, s->migration_id, s->updated_at) : 0;
}

static int stayed(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    (void)arg;
    nova_migration_note(txn, s, life_is_unwanted(w) ? "cancelled" : "error", s->updated_at);
    return take_back(w, txn, s, s->host, s->flavor);
}

int life_migrate_failed(struct work *w, int rc)
{
    struct error why = *w->err;

    bind_all(w, w->s->host, false);
    life_note(w->nova, w->s->id);   /* It may stand still for a switch that never came. */
    *w->err = why;
    return life_end(w, rc, stayed, NULL);
}

/* Where an earlier process left off, the target's copy is good only if the guest is known to have ended by that migration. After a power loss it
 * is not known: the guest may have run on here and written to its disks, and the copy's memory would corrupt them. */
WAITS static int transfer(struct work *w, enum guest_state state, bool left)
{
    const Rs__NovaHost *target = host_find(&w->nova->rest.mirror, w->s->target_host);
    const char         *uri = target && target->migrate_uri[0] ? arena_str(w->arena, slice_str(target->migrate_uri)) : NULL;

    if (left)
        return 0;
    if (state != GUEST_RUNNING && state != GUEST_PAUSED)
        return error_set(w->err, -EIO, "The server stopped during its migration.");
    if (uri == NULL)
        return error_set(w->err, -ENOSYS, "The host %s takes no guests that run.", w->s->target_host);
    return life_send_guest(w, uri);
}

/* A job that fails makes the target discard its copy, which may be the only one. So passing trouble is waited out. */
static int in_doubt(int rc)
{
    return rc && rc != -ECANCELED && rc != -E_STALE && life_may_pass(rc) ? -EAGAIN : rc;
}

WAITS static int send(struct work *w)
{
    enum guest_state state;
    bool             left = false;

    int rc = guest_get_state(w->nova->hypervisor, w->s->id, &state, w->err);
    if (rc == 0)
        rc = guest_has_left(w->nova->hypervisor, w->s->id, &left, w->err);
    if (rc)
        return in_doubt(rc);
    rc = transfer(w, state, left);
    if (rc == -ECANCELED)   /* The next process looks where it is. */
        return rc;
    if (rc && guest_has_left(w->nova->hypervisor, w->s->id, &left, &(struct error) { 0 }) != 0)
        return -EAGAIN;
    if (rc && !left) {
        rc = life_migrate_failed(w, rc);   /* Not again and again: whoever wants it can ask again. */
        return rc ? rc : -E_STALE;
    }
    rc = life_guest_gone(w);
    return in_doubt(rc ? rc : life_change(w, gone_over, NULL));
}

/* Before anything else, since it stands still. One that its owner has paused runs for a moment, too: only that makes QEMU 7.2 take its disks
 * over, and without them it aborts in the next migration. */
WAITS static int arrive(struct work *w)
{
    enum guest_state state;
    int              rc = guest_get_state(w->nova->hypervisor, w->s->id, &state, w->err);

    if (rc || (state != GUEST_PAUSED && state != GUEST_RUNNING))
        return rc;
    rc = guest_pause(w->nova->hypervisor, w->s->id, false, w->err);
    if (rc == 0 && strcmp(w->s->vm_state, "paused") == 0)
        rc = guest_pause(w->nova->hypervisor, w->s->id, true, w->err);
    return rc ? rc : life_firmware_claim(w);
}

int life_migrate(struct work *w)
{
    int rc;

    if (w->s->step == 3)
        return arrive(w);
    rc = w->s->step == 1 ? receive(w) : send(w);
    return rc ? rc : -E_STALE;
}

/* --- When a host cannot build or start it. --- */

static int elsewhere(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    (void)arg;
    if (texts_add(w->arena, &s->tried_hosts, &s->n_tried_hosts, s->host))
        return -ENOMEM;
    if (s->job == RS__NOVA_JOB__NOVA_EVACUATE) {
        s->step = 0;
        return 0;
    }
    if (life_is_start(s)) {
        s->step = 1;
        return 0;
    }
    s->host = s->zone = "";
    s->task_state = "scheduling";
    return txn ? placement_give_back(txn, kinds, s->id, s->updated_at) : 0;
}

bool life_has_choice(struct work *w)
{
    Rs__NovaServer *s = record_copy(w->arena, &w->s->base);
    const char     *why;

    if (s == NULL || s->n_tried_hosts + 1 >= LIFE_HOSTS_MAX || elsewhere(w, NULL, s, NULL))
        return false;
    const struct schedule schedule = { .mirror = &w->nova->rest.mirror, .server = s, .flavor = s->flavor, .arena = w->arena,
                                       .now_us = env_wall(w->nova->options.env) / NS_PER_US };
    return schedule_choose(&schedule, &why) != NULL;
}

int life_give_up_host(struct work *w, int rc)
{
    log_warn("server.elsewhere", "server=%s host=%s error=%s why=\"%s\"", w->s->id, w->s->host, error_name(rc), w->err->text);
    rc = life_is_start(w->s) ? life_guest_leaves(w) : life_guest_gone(w);   /* It has run here, and may have firmware state. */
    if (rc == 0)
        rc = life_change(w, elsewhere, NULL);
    return rc == -E_STALE ? 0 : rc;
}

int life_build_failed(struct work *w, int rc)
{
    struct error why = *w->err;

    if (life_may_pass(rc) && life_has_choice(w))
        return life_give_up_host(w, rc);
    /* A step after the start may have failed. The end of the job gives the volumes back, so no guest may be left to write to them. */
    int ended = life_guest_gone(w);
    if (ended && strcmp(w->s->started_on, w->s->host) == 0)
        return ended;
    *w->err = why;
    return life_end(w, rc, NULL, NULL);
}

/* An operator who evacuates may have named the host. */
bool life_may_restart_elsewhere(struct work *w)
{
    const struct mirror_record *r = NULL;

    if (w->s->job != RS__NOVA_JOB__NOVA_EVACUATE || !life_still(w))
        return false;
    while ((r = mirror_owned(&w->nova->rest.mirror, MIGRATION, w->s->id, r)) != NULL)
        if (strcmp(MIGRATION_OF(r)->id, w->s->migration_id) == 0)
            return !MIGRATION_OF(r)->user_id[0] && life_has_choice(w);
    return false;
}
