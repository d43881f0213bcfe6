/* The way of a server into the bin: steps of its deletion, which run on a proxy and can be repeated. */
#include "compute/recycle/private.h"
#include "compute/network/saved_port.h"
#include "compute/server/life/life.h"

enum { GIB_SHIFT = 30, ENTRY_BYTES_MAX = CONTROL_VALUE_MAX - 1024 };

static struct mirror *bin_mirror(const struct work *w)
{
    return &cinder_rest(w->nova->options.cinder)->mirror;
}

WAITS static int read_disk(struct work *w, const char *disk_id, struct disk_info *ret_info)
{
    struct disk_id id = disk_id_of(disk_id);

    return disk_info(w->nova->options.disks, &id, life_deadline(w), ret_info, NULL);
}

/* --- Shelved servers. --- */

/* A cleanup tool may delete the shelved image before the server. A clone with the image's ID keeps the data, and
 * takes no space. */
WAITS static int clone_shelved_image(struct work *w)
{
    Rs__NovaDisk clone = RS__NOVA_DISK__INIT;
    struct disk_info info;
    int rc = read_disk(w, w->s->shelved_image, &info);

    if (rc != -ENOENT)
        return rc;
    clone.disk_id = clone.image_id = w->s->shelved_image;
    rc = life_disk_comes(w, &clone);
    return rc == -ENOENT || rc == -EINVAL ? 0 : rc; /* The image is gone, or has no data. */
}

WAITS static int keep_shelved_disk(struct work *w)
{
    return bin_is_enabled(bin_mirror(w)) ? clone_shelved_image(w) : 0;
}

/* --- The entry. --- */

/* -ENOENT: the disk does not exist. */
WAITS static int add_own_disk(struct work *w, Rs__BinEntry *entry, Rs__NovaDisk *d)
{
    Rs__BinDisk *disk = record_new(w->arena, &rs__bin_disk__descriptor);
    struct disk_info info;
    int rc = disk ? read_disk(w, d->disk_id, &info) : -ENOMEM;

    if (rc == -ENOENT && d->boot_index == 0 && w->s->shelved_image[0]) {
        d->disk_id = w->s->shelved_image;
        d->state = RS__NOVA_PART_STATE__NOVA_ATTACHED;
        rc = clone_shelved_image(w);
        if (rc == 0)
            rc = read_disk(w, d->disk_id, &info);
    }
    if (rc)
        return rc;
    d->state = RS__NOVA_PART_STATE__NOVA_ATTACHED;
    disk->id = d->disk_id;
    disk->policy = info.policy;
    entry->disks[entry->n_disks++] = disk;
    entry->size += (int64_t)((info.size - 1) >> GIB_SHIFT) + 1;
    return 0;
}

/* The saved server keeps its volumes, the own disks that exist, and those that were yet to be made. */
WAITS static int add_disks(struct work *w, Rs__BinEntry *entry)
{
    Rs__NovaServer *s = entry->server;
    size_t kept = 0;

    entry->disks = arena_array(w->arena, Rs__BinDisk *, s->n_disks + 1);
    if (entry->disks == NULL)
        return -ENOMEM;
    for (size_t i = 0; i < s->n_disks; i++) {
        Rs__NovaDisk *d = s->disks[i];

        if (d->state == RS__NOVA_PART_STATE__NOVA_LEAVING)
            continue;
        int rc = d->volume_id[0] ? 0 : add_own_disk(w, entry, d);
        if (rc && rc != -ENOENT)
            return rc;
        if (rc == 0 || d->state == RS__NOVA_PART_STATE__NOVA_WANTED)
            s->disks[kept++] = d;
    }
    s->n_disks = kept;
    return 0;
}

/* 'earlier' is the entry of an attempt that may have deleted the ports already, or NULL. */
static int add_port(struct work *w, Rs__BinEntry *entry, const Rs__NovaNic *nic, const Rs__BinEntry *earlier)
{
    struct neutron *neutron = w->nova->options.neutron;
    Rs__BinPort *saved = record_new(w->arena, &rs__bin_port__descriptor);

    if (saved == NULL || (saved->description = record_new(w->arena, &rs__recovery_port__descriptor)) == NULL)
        return -ENOMEM;
    int rc = saved_port_fill(neutron, nic->port_id, entry->id, w->arena, saved);
    if (rc == 0)
        rc = document_describe_port(neutron, w->arena, nic, saved->description);
    for (size_t i = 0; rc == -ENOENT && earlier && i < earlier->n_ports; i++) {
        saved = earlier->ports[i];
        if (text_is(saved->port->id, nic->port_id))
            rc = 0;
    }
    if (rc == 0)
        entry->ports[entry->n_ports++] = saved;
    return rc == -ENOENT ? 0 : rc;
}

WAITS static int store_entry(struct work *w, Rs__BinEntry *entry)
{
    struct mirror *servers = &w->nova->rest.mirror;
    const struct mirror_record *earlier = mirror_get(bin_mirror(w), BIN_ENTRY, entry->id);
    struct txn txn;

    if (!life_still(w))
        return -E_STALE;
    entry->ports = arena_array(w->arena, Rs__BinPort *, w->s->n_nics + 1);
    int rc = entry->ports ? 0 : -ENOMEM;
    for (size_t i = 0; rc == 0 && i < w->s->n_nics; i++)
        if (w->s->nics[i]->state != RS__NOVA_PART_STATE__NOVA_LEAVING)
            rc = add_port(w, entry, w->s->nics[i], earlier ? BIN_ENTRY_OF(earlier) : NULL);
    if (rc)
        return rc;
    /* Ports with huge options must not keep the server from being deleted. The restore names those left out. */
    while (entry->n_ports && protobuf_c_message_get_packed_size(&entry->base) > ENTRY_BYTES_MAX)
        entry->n_ports--;
    txn_begin(&txn, servers, w->arena);
    txn_require_same(&txn, mirror_get(servers, SERVER, entry->id));
    txn.also = servers;
    txn.mirror = bin_mirror(w);
    bin_put_entry(&txn, entry);
    return txn_commit(&txn);
}

static bool owns_disk(const Rs__BinEntry *entry, const char *disk_id)
{
    for (size_t i = 0; i < entry->n_disks; i++)
        if (text_is(entry->disks[i]->id, disk_id))
            return true;
    return false;
}

static void hide_kept_disks(Rs__NovaServer *s, const Rs__BinEntry *entry)
{
    size_t left = 0;

    for (size_t i = 0; i < s->n_disks; i++)
        if (!owns_disk(entry, s->disks[i]->disk_id))
            s->disks[left++] = s->disks[i];
    s->n_disks = left;
    if (owns_disk(entry, s->shelved_image))
        s->shelved_image = "";
}

/* --- The deletion. --- */

/* The volumes that a build made hold nothing of the user's until a guest starts. */
WAITS static int discard_new_volumes(struct work *w)
{
    struct cinder *cinder = w->nova->options.cinder;

    for (size_t i = 0; i < w->s->n_disks; i++) {
        const Rs__NovaDisk *d = w->s->disks[i];

        if (!d->volume_id[0] || !d->source[0] || !d->delete_on_termination)
            continue;
        int rc = cinder_detach(cinder, d->attachment_id, w->err);
        if (rc == 0)
            rc = cinder_volume_discard(cinder, d->volume_id, w->err);
        if (rc && life_may_pass(rc))
            return rc;
    }
    return 0;
}

WAITS static int keep_server(struct work *w, bool *ret_kept)
{
    Rs__BinEntry entry = RS__BIN_ENTRY__INIT;
    bool enabled = false;

    if (w->s->launched_at == 0)
        return w->s->started_on[0] ? 0 : discard_new_volumes(w);
    int rc = bin_read_enabled(bin_mirror(w), &enabled);
    const struct mirror_record *earlier = mirror_get(bin_mirror(w), BIN_ENTRY, w->s->id);
    if (earlier && BIN_ENTRY_OF(earlier)->erasing) /* A recovery of the cloud has left it. */
        return -EAGAIN;
    bool begun = earlier != NULL;
    if (rc || (!enabled && !begun))
        return rc;
    entry.id = w->s->id;
    entry.project_id = w->s->project_id;
    entry.name = w->s->name;
    entry.type = "server";
    entry.server = record_copy(w->arena, &w->s->base);
    rc = entry.server ? add_disks(w, &entry) : -ENOMEM;
    if (rc || (!begun && !server_root(entry.server))) /* The root disk was lost before. */
        return rc;
    rc = store_entry(w, &entry);
    if (rc)
        return rc;
    if (!begun)
        log_info("bin.added", "server=%s project=%s", entry.id, entry.project_id);
    hide_kept_disks(w->s, &entry);
    *ret_kept = true;
    return 0;
}

const struct life_bin recycle_bin_steps = {.keep_server = keep_server,
                                           .keep_shelved_disk = keep_shelved_disk};
