/* compute/server/life/image.c - jobs that are about images: snapshots, another root disk, rescue, and servers on the shelf.
 *
 * Images and disks of servers are the same (proxy/block/disk/disk.h): none of this copies data. */
#include <stdio.h>

#include "base/array.h"
#include "base/log.h"
#include "compute/server/host_rights.h"
#include "compute/server/image_wait.h"
#include "compute/server/life/life.h"
#include "proxy/block/api/lazy_restore.h"

static const struct placement_kinds kinds = { PROVIDER, CONSUMER };

static const struct cinder_images *images_of(const struct work *w)
{
    return glance_images(w->nova->options.glance);
}

/* --- What the image and volume services do. --- */

WAITS static int create_shelved(struct work *w)
{
    const struct cinder_upload upload = {
        .id = w->s->shelved_image, .project = w->s->project_id, .name = arena_printf(w->arena, "%s-shelved", w->s->name), .container_format = "bare",
        .visibility = "private", .policy = life_policy(w->nova)->name,
    };

    return upload.name ? images_of(w)->create(images_of(w)->ctx, &upload) : -ENOMEM;
}

/* A volume that it boots from stays the same one. */
WAITS static int refill_volume(struct work *w, const Rs__NovaDisk *root)
{
    const struct cinder_volume_want want = { .id = root->volume_id, .project = w->s->project_id, .user = w->s->user_id, .trace = w->s->request_id,
                                             .image_id = w->s->job_image };

    return cinder_volume_refill(w->nova->options.cinder, &want, life_deadline(w), w->err);
}

/* -EAGAIN while the disk is being filled, unless the image was deleted. */
WAITS static int check_root_restored(struct work *w, const Rs__NovaDisk *root)
{
    struct disk_id unused;
    int            rc = cinder_lazy_check(w->nova->options.cinder, root->disk_id, w->err);

    return rc == -EAGAIN && images_of(w)->disk(images_of(w)->ctx, w->s->job_image, "", &unused, NULL) == -ENOENT ? 0 : rc;
}

/* Each belongs to one job: in others the record's images are not the server's to change. */
int life_image_step(struct work *w, Rs__NovaStep__What what)
{
    if (life_delegates(w))
        return life_delegate(w, what, NULL, NULL, false);

    const struct cinder_images *images = images_of(w);
    const Rs__NovaServer       *s = w->s;
    const Rs__NovaDisk         *root = server_root(s);
    bool                        snapshot = s->job == RS__NOVA_JOB__NOVA_SNAPSHOT, shelve = s->job == RS__NOVA_JOB__NOVA_SHELVE && s->shelved_image[0];

    if (what == STEP(IMAGE_FILL) && root && snapshot && s->step == IMAGE_AWAITS_ROOT)
        return check_root_restored(w, root);
    if (what == STEP(IMAGE_FILL) && root && (snapshot || shelve)) {
        struct disk_id disk = disk_id_of(root->disk_id);
        int            rc = images->fill(images->ctx, snapshot ? s->job_image : s->shelved_image, &disk, life_deadline(w), w->err);

        return rc == 0 && shelve && w->nova->options.bin ? w->nova->options.bin->keep_shelved_disk(w) : rc;
    }
    if (what == STEP(IMAGE_ROTATE) && snapshot)
        return images->rotate(images->ctx, s->id, s->backup_type, s->backups_kept, w->err);
    if (what == STEP(IMAGE_KILL) && snapshot) {
        images->kill(images->ctx, s->job_image);
        return 0;
    }
    if (what == STEP(IMAGE_SHELF) && shelve)
        return create_shelved(w);
    if (what == STEP(IMAGE_UNSHELF) && s->job == RS__NOVA_JOB__NOVA_UNSHELVE)
        return life_drop_shelved_disk(w) ?: images->drop(images->ctx, s->shelved_image, w->err);
    if (what == STEP(ROOT_REFILL) && root && s->job == RS__NOVA_JOB__NOVA_REBUILD)
        return refill_volume(w, root);
    return -E_STALE;
}

/* --- Snapshots. --- */

WAITS static int freeze(struct work *w, const void *on)
{
    return guest_freeze(w->nova->hypervisor, w->s->id, *(const bool *)on, &(struct error) { 0 });
}

/* File systems are still meanwhile, if the guest has an agent that can do it. */
WAITS static int fill(struct work *w)
{
    const Rs__NovaDisk *root = server_root(w->s);

    if (root == NULL)
        return error_set(w->err, -EINVAL, "The server has no disk that it boots from.");
    int rc = strcmp(w->s->vm_state, "active") == 0 ? life_await_guest(w, freeze, &(bool) { true }) : -ENOSYS;
    if (rc == -E_STALE || rc == -ECANCELED) {   /* The freeze may have succeeded all the same. */
        freeze(w, &(bool) { false });
        return rc;
    }
    bool           quiet = rc == 0;
    struct machine m;
    if (!quiet && w->s->job == RS__NOVA_JOB__NOVA_SNAPSHOT && strcmp(w->s->vm_state, "active") == 0 && machine_of(w->s, w->s->flavor, &m, NULL) == 0 && m.require_quiesce)
        return error_set(w->err, -EINVAL, "The image has os_require_quiesce, but the QEMU guest agent did not freeze the file systems.");
    rc = life_image_step(w, STEP(IMAGE_FILL));
    if (quiet)
        freeze(w, &(bool) { false });
    return rc;
}

static int end_wait(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    (void)w, (void)txn, (void)arg;
    s->step = 0;
    return 0;
}

int life_snapshot(struct work *w)
{
    if (w->s->step == IMAGE_AWAITS_ROOT)   /* Then the job begins anew, with all its attempts. */
        return life_image_step(w, STEP(IMAGE_FILL)) ?: life_change(w, end_wait, NULL) ?: -E_STALE;
    int rc = fill(w);

    return rc || w->s->backup_type[0] == '\0' ? rc : life_image_step(w, STEP(IMAGE_ROTATE));
}

int life_snapshot_failed(struct work *w, int rc)
{
    struct error why = *w->err;

    life_image_step(w, STEP(IMAGE_KILL));
    *w->err = why;
    return life_end(w, rc, NULL, NULL);
}

/* --- Another root disk. --- */

static char *new_id(struct work *w)
{
    char id[UUID_TEXT_MAX];

    host_new_id(w->nova->options.env, w->s->id, id);
    return arena_str(w->arena, slice_str(id));
}

/* The old one stays in the record until it is gone. */
static int change_root(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    Rs__NovaDisk  *root = server_root(s), *old = root ? record_copy(w->arena, &root->base) : NULL;

    (void)txn, (void)arg;
    if (old == NULL || (root->disk_id = new_id(w)) == NULL || ARRAY_APPEND(w->arena, s->disks, s->n_disks, old))
        return -ENOMEM;
    old->state = RS__NOVA_PART_STATE__NOVA_LEAVING;
    old->boot_index = -1;
    old->device = "";
    root->state = RS__NOVA_PART_STATE__NOVA_WANTED;
    root->image_id = server_iso(s) ? "" : s->job_image;
    root->size = root->size > s->flavor->disk ? root->size : s->flavor->disk;
    s->job_image = "";   /* That is done. */
    return 0;
}

static int without_old(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    size_t kept = 0;

    (void)w, (void)txn, (void)arg;
    for (size_t i = 0; i < s->n_disks; i++)
        if (s->disks[i]->volume_id[0] || s->disks[i]->state != RS__NOVA_PART_STATE__NOVA_LEAVING)
            s->disks[kept++] = s->disks[i];
    s->n_disks = kept;
    return 0;
}

int life_replace_root(struct work *w)
{
    const Rs__NovaDisk *root = server_root(w->s);
    int                 rc = 0;

    if (root && w->s->job_image[0])
        rc = root->volume_id[0] ? life_image_step(w, STEP(ROOT_REFILL)) : life_change(w, change_root, NULL);

    for (size_t i = 0; i < w->s->n_disks && rc == 0; i++)
        if (w->s->disks[i]->volume_id[0] == '\0' && w->s->disks[i]->state == RS__NOVA_PART_STATE__NOVA_LEAVING)
            rc = life_disk_drop(w, w->s->disks[i]->disk_id);
    return rc ? rc : life_change(w, without_old, NULL);
}

/* --- Rescue: another disk to boot from, with the server's own beside it. --- */

static int name_rescue_disk(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    (void)txn, (void)arg;
    s->rescue_disk = new_id(w);
    return s->rescue_disk ? 0 : -ENOMEM;
}

int life_rescue_disk(struct work *w)
{
    int rc = w->s->rescue_disk[0] ? 0 : life_change(w, name_rescue_disk, NULL);

    if (rc)
        return rc;
    if (life_delegates(w))
        return life_delegate(w, STEP(RESCUE_DISK), NULL, NULL, false);
    Rs__NovaDisk disk = RS__NOVA_DISK__INIT;
    disk.disk_id = w->s->rescue_disk;
    disk.kind = "root";
    disk.image_id = w->s->job_image[0] ? w->s->job_image : w->s->image_id;
    disk.size = w->s->rescue_image && w->s->rescue_image->iso ? 0 : w->s->flavor->disk;
    return life_disk_comes(w, &disk);
}

int life_drop_rescue_disk(struct work *w)
{
    return w->s->rescue_disk[0] ? life_disk_drop(w, w->s->rescue_disk) : 0;
}

/* --- The shelf: a server without a host, whose root disk is an image. --- */

static int name_shelved_image(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    (void)txn, (void)arg;
    s->shelved_image = new_id(w);
    return s->shelved_image ? 0 : -ENOMEM;
}

int life_shelve_image(struct work *w)
{
    const Rs__NovaDisk *root = server_root(w->s);
    int                 rc = 0;

    if (root == NULL || root->volume_id[0])
        return 0;   /* The volume is kept as it is. */
    if (w->s->shelved_image[0] == '\0')
        rc = life_change(w, name_shelved_image, NULL);
    if (rc == 0)
        rc = life_image_step(w, STEP(IMAGE_SHELF));
    return rc ? rc : fill(w);
}

/* Its own disks are wanted from now on; volumes stay taken, and so does a CD-ROM, whose image may be deleted. */
static int off_host(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    (void)arg;
    for (size_t i = 0; i < s->n_disks; i++) {
        Rs__NovaDisk *d = s->disks[i];
        if (d->volume_id[0] || d == server_iso(s))
            continue;
        d->state = RS__NOVA_PART_STATE__NOVA_WANTED;
        d->disk_id = new_id(w);   /* Of a disk that is gone nothing may come back. */
        if (d->disk_id == NULL)
            return -ENOMEM;
        if (d->boot_index == 0 && s->shelved_image[0])
            d->image_id = s->shelved_image;
        if (d->boot_index == 0 && s->flavor->disk > d->size)   /* A resize has grown it. */
            d->size = s->flavor->disk;
    }
    s->host = s->zone = "";
    return placement_give_back(txn, kinds, s->id, s->updated_at);
}

int life_offload(struct work *w)
{
    int rc = life_guest_leaves(w);

    for (size_t i = 0; i < w->s->n_nics && rc == 0; i++) {
        rc = life_nic_bind(w, w->s->nics[i], "", false);
        rc = rc == -ENOENT ? 0 : rc;
    }
    for (size_t i = 0; i < w->s->n_disks && rc == 0; i++)
        if (w->s->disks[i]->volume_id[0] == '\0' && w->s->disks[i] != server_iso(w->s))
            rc = life_disk_drop(w, w->s->disks[i]->disk_id);
    if (rc == 0)
        rc = life_end(w, 0, off_host, NULL);
    return rc ? rc : -E_STALE;   /* Its job is over. */
}

static int back_on_shelf(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    (void)w, (void)arg;
    for (size_t i = 0; i < s->n_disks; i++)
        if (s->disks[i]->volume_id[0])
            s->disks[i]->state = RS__NOVA_PART_STATE__NOVA_ATTACHED;   /* It was taken all the time. */
    s->host = s->zone = "";
    return placement_give_back(txn, kinds, s->id, s->updated_at);
}

int life_unshelve_failed(struct work *w, int rc)
{
    struct error why = *w->err;

    if (life_may_pass(rc) && life_has_choice(w))
        return life_give_up_host(w, rc);
    life_guest_gone(w);
    *w->err = why;
    return life_end(w, rc, back_on_shelf, NULL);
}

int life_drop_shelved_image(struct work *w)
{
    int rc = w->s->shelved_image[0] ? life_image_step(w, STEP(IMAGE_UNSHELF)) : 0;

    if (rc && !life_may_pass(rc)) {
        log_warn("server.image_stays", "server=%s image=%s why=\"%s\"", w->s->id, w->s->shelved_image, w->err->text);
        rc = 0;
    }
    return rc;
}
