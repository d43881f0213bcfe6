/* Gives back the volumes of a server whose build has failed. Such a server can only be deleted.
 *
 * A volume that is to be deleted with the server stays in the server's record, without an attachment. */
#include "compute/server/life/life.h"

bool life_is_unbuilt(const Rs__NovaServer *s)
{
    return s->launched_at == 0 && s->job == RS__NOVA_JOB__NOVA_NOTHING && strcmp(s->vm_state, "error") == 0;
}

bool life_unbuilt_has_volumes(const Rs__NovaServer *s)
{
    for (size_t i = 0; life_is_unbuilt(s) && i < s->n_disks; i++) {
        const Rs__NovaDisk *d = s->disks[i];

        if (d->volume_id[0] && (d->attachment_id[0] || !d->delete_on_termination))
            return true;
    }
    return false;
}

static int forget_volumes(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    size_t kept = 0;

    (void)w, (void)txn, (void)arg;
    for (size_t i = 0; i < s->n_disks; i++) {
        Rs__NovaDisk *d = s->disks[i];

        d->attachment_id = "";
        if (!d->volume_id[0] || d->delete_on_termination)
            s->disks[kept++] = d;
    }
    s->n_disks = kept;
    return 0;
}

int life_unbuilt_release(struct work *w)
{
    int rc = 0;

    for (size_t i = 0; i < w->s->n_disks && rc == 0; i++)
        if (w->s->disks[i]->volume_id[0])
            rc = life_disk_leaves(w, w->s->disks[i], false);
    if (rc == 0)
        rc = life_change(w, forget_volumes, NULL);
    return rc == -E_STALE ? 0 : rc;
}
