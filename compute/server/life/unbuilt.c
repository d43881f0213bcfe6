/* Gives back the volumes of a server whose build has failed. Such a server can only be deleted.
 *
 * A volume that is given back must never be deleted with the server, whose deletion can come between any two steps.
 * So the volume loses delete_on_termination first, then its attachment, and then its place in the record. */
#include "compute/server/life/life.h"

bool life_is_unbuilt(const Rs__NovaServer *s)
{
    return s->launched_at == 0 && s->job == RS__NOVA_JOB__NOVA_NOTHING && strcmp(s->vm_state, "error") == 0;
}

static const Rs__NovaDisk *first_volume(const Rs__NovaServer *s)
{
    for (size_t i = 0; i < s->n_disks; i++)
        if (s->disks[i]->volume_id[0])
            return s->disks[i];
    return NULL;
}

bool life_unbuilt_has_volumes(const Rs__NovaServer *s)
{
    return life_is_unbuilt(s) && first_volume(s);
}

/* Also those that the build made: a build can fail after its guest has started and written to them. */
static int spare_volumes(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    int rc = -EALREADY;

    (void)w, (void)txn, (void)arg;
    for (size_t i = 0; i < s->n_disks; i++) {
        Rs__NovaDisk *d = s->disks[i];

        if (d->volume_id[0] && d->delete_on_termination) {
            d->delete_on_termination = false;
            rc = 0;
        }
    }
    return rc;
}

static int forget_volume(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *volume_id)
{
    size_t kept = 0;

    (void)w, (void)txn;
    for (size_t i = 0; i < s->n_disks; i++)
        if (strcmp(s->disks[i]->volume_id, volume_id) != 0)
            s->disks[kept++] = s->disks[i];
    s->n_disks = kept;
    return 0;
}

/* One step for each attempt: the agent comes back while the record has volumes. */
int life_unbuilt_release(struct work *w)
{
    const Rs__NovaDisk *d = first_volume(w->s);
    int rc = life_change(w, spare_volumes, NULL);

    assert(d);
    if (rc != -EALREADY)
        return rc == -E_STALE ? 0 : rc;
    rc = life_disk_leaves(w, d, true);
    if (rc == 0)
        rc = life_change(w, forget_volume, d->volume_id);
    return rc == -E_STALE ? 0 : rc;
}
