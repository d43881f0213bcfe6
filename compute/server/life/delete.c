/* compute/server/life/delete.c - a server goes: guest, ports, volumes, disks, then what it had of its host, with the record. */
#include "base/log.h"
#include "compute/server/life/lease.h"

static const struct placement_kinds kinds = { PROVIDER, CONSUMER };

WAITS static int bury(struct work *w, bool kept)
{
    struct mirror              *mirror = &w->nova->rest.mirror;
    const struct mirror_record *record = mirror_find(mirror, SERVER, w->key);
    const struct life_event     event = { .event = life_rule(w->s->job)->event, .started_us = w->started_us };
    int64_t                     now_us = env_wall(w->nova->options.env) / NS_PER_US;
    struct txn                  txn;

    if (record == NULL || SERVER_OF(record)->job != w->s->job)
        return 0;
    txn_begin(&txn, mirror, w->arena);
    if (w->agent)
        agent_fence(w->agent, &txn);
    life_event_add(&txn, w->s, w->s->request_id, &event, w->s->host, now_us);
    nova_migration_cut_short(&txn, w->s, strcmp(w->s->vm_state, "resized") == 0 ? "confirmed" : "cancelled", now_us);
    int rc = placement_give_back(&txn, kinds, w->s->id, now_us);
    if (rc == 0 && w->s->migration_id[0])
        rc = placement_give_back(&txn, kinds, w->s->migration_id, now_us);
    if (rc == 0 && !kept)
        rc = life_firmware_drop(&txn, w->s->id);
    if (rc == 0)
        rc = nova_bury(&txn, record, now_us);
    txn_replace(&txn, record, NULL);
    return rc ? rc : txn_commit(&txn);
}

/* The recycle bin needs the last firmware state. If that cannot be saved, the copy from a moment ago has to do. */
WAITS static int end_guest(struct work *w)
{
    return life_guest_leaves(w) == 0 ? 0 : life_guest_gone(w);
}

int life_drop_shelved_disk(struct work *w)
{
    return w->nova->options.bin && w->s->shelved_image[0] ? life_disk_drop(w, w->s->shelved_image) : 0;
}

/* Of a snapshot that the deletion has overtaken. A complete image stays. */
WAITS static void give_up_image(struct work *w)
{
    const struct cinder_images *images = glance_images(w->nova->options.glance);

    images->kill(images->ctx, w->s->job_image);
    w->s->job_image = "";
}

int life_delete(struct work *w)
{
    bool kept = false;
    int  rc = life_here(w) ? end_guest(w) : 0;

    if (rc == 0 && life_delegates(w))
        return life_delegate(w, STEP(DELETE), NULL, NULL, false);
    if (rc == 0 && w->s->job_image[0])
        give_up_image(w);
    if (rc == 0 && life_host_is_dead(w->nova, w->s->host))
        rc = life_disks_seize(w);
    if (rc == 0 && w->nova->options.bin)
        rc = w->nova->options.bin->keep_server(w, &kept);
    if (rc == 0)
        rc = life_nics_leave(w);
    if (rc == 0)
        rc = life_disks_leave(w);
    if (rc == 0)
        rc = life_drop_shelved_disk(w);
    if (rc == 0)
        rc = txn_retry(bury(w, kept));
    if (rc == 0)
        log_info("server.deleted", "server=%s", w->s->id);
    return rc;
}
