/* The way of a server into the bin: steps of its deletion, which run on a proxy and can be repeated. */
#include "compute/recycle/private.h"
#include "compute/network/saved/saved_port.h"
#include "compute/server/life/life.h"
#include "proxy/block/api/disk_copy.h"

enum { GIB_SHIFT = 30, ENTRY_BYTES_MAX = CONTROL_VALUE_MAX - 1024, PORTS_BYTES_MAX = CONTROL_VALUE_MAX / 2 };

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

/* -ENOENT: the disk does not exist, or is half a copy of its image. */
WAITS static int add_own_disk(struct work *w, Rs__BinEntry *entry, Rs__NovaDisk *d)
{
    Rs__BinDisk *disk = record_new(w->arena, &rs__bin_disk__descriptor);
    struct disk_info info;
    int rc = disk ? read_disk(w, d->disk_id, &info) : -ENOMEM;

    if (rc == 0 && info.key.size && d->state == RS__NOVA_PART_STATE__NOVA_WANTED)
        rc = disk_check_copied(w->nova->options.disks, d->disk_id, life_deadline(w), w->err);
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

/* -ENOENT: the port is gone, or is no longer the server's. */
static int add_port(struct neutron *neutron, struct arena *arena, Rs__BinEntry *entry, const char *port_id)
{
    Rs__BinPort *saved = record_new(arena, &rs__bin_port__descriptor);

    if (saved == NULL || (saved->description = record_new(arena, &rs__recovery_port__descriptor)) == NULL)
        return -ENOMEM;
    int rc = saved_port_fill(neutron, port_id, entry->id, arena, saved);
    if (rc == 0)
        rc = saved_port_describe(neutron, port_id, arena, saved->description);
    if (rc == 0)
        entry->ports[entry->n_ports++] = saved;
    return rc;
}

/* Ports with huge options must not keep the server from being deleted. The restore names those left out. */
static void trim_ports(Rs__BinEntry *entry, size_t bytes_max)
{
    while (entry->n_ports && protobuf_c_message_get_packed_size(&entry->base) > bytes_max)
        entry->n_ports--;
}

/* The server's ports as they are now, with their addresses, security groups and routers. 'earlier' is NULL, or the
 * entry of a deletion that was interrupted, which has the ports that are gone by now. */
static int add_networking(struct neutron *neutron, struct arena *arena, Rs__BinEntry *entry,
                          const Rs__NovaServer *s, const Rs__BinEntry *earlier)
{
    Rs__RecoveryPort **descriptions = arena_array(arena, Rs__RecoveryPort *, s->n_nics + 1);

    entry->ports = arena_array(arena, Rs__BinPort *, s->n_nics + 1);
    int rc = entry->ports && descriptions ? 0 : -ENOMEM;
    for (size_t i = 0; rc == 0 && i < s->n_nics; i++) {
        if (s->nics[i]->state == RS__NOVA_PART_STATE__NOVA_LEAVING)
            continue;
        rc = add_port(neutron, arena, entry, s->nics[i]->port_id);
        Rs__BinPort *saved = earlier ? bin_find_port(earlier, s->nics[i]->port_id) : NULL;
        if (rc == -ENOENT && saved) {
            entry->ports[entry->n_ports++] = saved;
            entry->networking = earlier->networking;
        }
        rc = rc == -ENOENT ? 0 : rc;
    }
    if (rc)
        return rc;
    trim_ports(entry, PORTS_BYTES_MAX);
    if (entry->networking)
        return 0;
    for (size_t i = 0; i < entry->n_ports; i++)
        descriptions[i] = entry->ports[i]->description;
    const struct saved_networking_want want = {s->project_id, descriptions, entry->n_ports, false,
                                               protobuf_c_message_get_packed_size(&entry->base) +
                                                   protobuf_c_message_get_packed_size(&s->base)};
    entry->networking = saved_networking_make(neutron, &want, arena);
    return entry->networking ? 0 : -ENOMEM;
}

static void init_entry(Rs__BinEntry *entry, const Rs__NovaServer *s)
{
    rs__bin_entry__init(entry);
    entry->id = s->id;
    entry->project_id = s->project_id;
    entry->name = s->name;
    entry->type = "server";
}

/* NULL deletes the entry. */
WAITS static int store_entry(struct work *w, Rs__BinEntry *entry)
{
    struct mirror *servers = &w->nova->rest.mirror;
    struct txn txn;

    if (!life_still(w))
        return -E_STALE;
    txn_begin(&txn, servers, w->arena);
    txn_require_same(&txn, mirror_get(servers, SERVER, w->s->id));
    txn.also = servers;
    txn.mirror = bin_mirror(w);
    if (entry)
        bin_put_entry(&txn, entry);
    else
        txn_set(&txn, BIN_ENTRY, w->s->id, NULL);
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

static bool is_stopping(const Rs__NovaServer *s)
{
    return s->job == RS__NOVA_JOB__NOVA_STOP || s->job == RS__NOVA_JOB__NOVA_PAUSE ||
           s->job == RS__NOVA_JOB__NOVA_SUSPEND || s->job == RS__NOVA_JOB__NOVA_SHELVE;
}

/* A deletion that was accepted while the bin was on is kept, whatever the setting is by the time of keep_server(). */
static int note_deletion(struct rest_call *call, const Rs__NovaServer *s)
{
    const struct nova_options *services = &nova_of(call)->options;
    struct mirror *mirror = &cinder_rest(services->cinder)->mirror;
    const struct mirror_record *earlier = mirror_get(mirror, BIN_ENTRY, s->id);
    Rs__BinEntry entry;

    if (s->job == RS__NOVA_JOB__NOVA_DELETE || s->launched_at == 0)
        return 0;
    if (earlier ? BIN_ENTRY_OF(earlier)->erasing : !bin_is_enabled(mirror))
        return 0;
    init_entry(&entry, s);
    entry.stopping = is_stopping(s);
    if (add_networking(services->neutron, call->arena, &entry, s, earlier ? BIN_ENTRY_OF(earlier) : NULL))
        return rest_no_memory(call);
    call->txn->mirror = call->txn->also = mirror;
    bin_put_entry(call->txn, &entry);
    call->txn->mirror = call->mirror;
    return 0;
}

/* The entry of the request or of an earlier attempt has the ports, which may be gone by now. NULL: no memory. */
static Rs__BinEntry *draft_entry(struct work *w, const struct mirror_record *earlier)
{
    Rs__BinEntry *entry =
        earlier ? record_copy(w->arena, earlier->message) : arena_new(w->arena, Rs__BinEntry);

    if (entry == NULL)
        return NULL;
    if (earlier == NULL) {
        init_entry(entry, w->s);
        if (add_networking(w->nova->options.neutron, w->arena, entry, w->s, NULL))
            return NULL;
    }
    entry->n_disks = 0;
    entry->size = 0;
    entry->server = record_copy(w->arena, &w->s->base);
    return entry->server ? entry : NULL;
}

WAITS static int keep_server(struct work *w, bool *ret_kept)
{
    bool enabled = false;

    if (w->s->launched_at == 0)
        return w->s->started_on[0] ? 0 : discard_new_volumes(w);
    const char *key = arena_printf(w->arena, "cinder/bin/%s", w->s->id);
    int rc = key ? bin_read_enabled(bin_mirror(w), &enabled) : -ENOMEM;
    if (rc || (rc = mirror_refresh(bin_mirror(w), slice_str(key))) != 0)
        return rc;
    const struct mirror_record *earlier = mirror_get(bin_mirror(w), BIN_ENTRY, w->s->id);
    if (earlier && BIN_ENTRY_OF(earlier)->erasing) /* A recovery of the cloud has left it. */
        return -EAGAIN;
    if (!enabled && !earlier)
        return 0;
    bool accepted = earlier != NULL, begun = earlier && BIN_ENTRY_OF(earlier)->server;
    Rs__BinEntry *entry = draft_entry(w, earlier);
    rc = entry ? add_disks(w, entry) : -ENOMEM;
    if (rc)
        return rc;
    if (!begun && !server_root(entry->server)) /* The root disk was lost before. */
        return accepted ? store_entry(w, NULL) : 0;
    trim_ports(entry, ENTRY_BYTES_MAX);
    rc = store_entry(w, entry);
    if (rc)
        return rc;
    if (!begun)
        log_info("bin.added", "server=%s project=%s", entry->id, entry->project_id);
    hide_kept_disks(w->s, entry);
    *ret_kept = true;
    return 0;
}

const struct life_bin recycle_bin_steps = {
    .note_deletion = note_deletion, .keep_server = keep_server, .keep_shelved_disk = keep_shelved_disk};
