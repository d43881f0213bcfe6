/* proxy/block/nbd/export.c - from the names of exports to open disks. */
#include "base/bytes.h"
#include "base/log.h"
#include "proxy/block/nbd/nbd.h"
#include "proxy/block/disk/shared/shared.h"
#include "proxy/block/nbd/private.h"
#include "proxy/block/nbd/relay.h"

/* 'find' also gives this task the export's project and subject, which the connection's other tasks inherit. */
WAITS static int look_up(struct nbd_connection *c, struct nbd_export *ret, struct error *err)
{
    const struct nbd_options *options = &c->server->options;
    struct slice              name = slice_of(c->shake.name.bytes, c->shake.name.size);
    struct task_visit         visit;
    int                       rc;

    task_visit(&visit, c->server->env);
    if (c->server->stopping)
        rc = error_set(err, -ECANCELED, "the server is stopping");
    else if (options->find_for)
        rc = options->find_for(options->ctx, &c->client, name, ret, err);
    else
        rc = options->find(options->ctx, name, ret, err);
    if (rc == 0)
        rc = nbd_take_share(c, err);
    task_visit_end(&visit);
    return rc;
}

static struct disk_service *disks_here(const struct nbd_connection *c)
{
    return c->loop ? c->loop->service : c->server->options.disks;
}

WAITS static int admit(void *connection, struct error *err)
{
    struct nbd_export export = { 0 };
    int               rc = look_up(connection, &export, err);

    return rc == -EACCES || rc == -EBUSY || rc == -ENOENT || (rc == 0 && !export.multiattach) ? -E_FENCED : rc;
}

WAITS static int open_disk(struct nbd_connection *c, const struct nbd_export *export, int64_t deadline, struct disk **ret_disk,
                           struct error *err)
{
    struct disk_service *disks = disks_here(c);
    struct disk_user     user = { .read_only = export->read_only || export->at_snapshot, .admit = admit, .ctx = c };

    if (export->multiattach && !export->at_snapshot)
        return disk_open_shared(disks, &export->disk, &user, deadline, ret_disk, err);
    return disk_open(disks, &export->disk, export->at_snapshot ? &export->snapshot : NULL, user.read_only ? DISK_READ_ONLY : 0, deadline,
                     ret_disk, err);
}

/* Contexts may name snapshots that the disk has not. The client learns it now, not at its first question. */
WAITS static int check_contexts(struct nbd_connection *c, struct disk *disk, struct error *err)
{
    const struct nbd_terms *terms = &c->shake.terms;

    for (uint32_t i = 0; i < terms->context_count; i++) {
        struct disk_extent extent;
        uint32_t           count;
        if (!terms->contexts[i].dirty)
            continue;
        int rc = disk_extents(disk, &terms->contexts[i].since, 0, DISK_SECTOR, &extent, 1, &count, err);
        if (rc != 0)
            return rc == -ENOENT ? error_set(err, -EINVAL, "no snapshot for %s", terms->contexts[i].name) : rc;
    }
    return 0;
}

static bool is_guest(const struct nbd_connection *c)
{
    return c->client.way == NBD_BY_HOST || c->client.guest || (c->client.way == NBD_BY_SOCKET && !conn_is_own(c->conn));
}

/* Connections of one process share an epoch. So nothing else stops the guest that an evacuated server left on another host, or the
 * writes that are still on their way in a stream that this one replaces. */
static void evict_predecessors(const struct nbd_connection *c, const struct nbd_disk *shared, bool migrating)
{
    for (struct nbd_connection *other = LIST_FIRST(&c->loop->connections); other; other = LIST_NEXT(other, in_loop)) {
        bool replaced = other->client.node == c->client.node ? other->client.way == NBD_BY_HOST : !migrating;

        if (other->shared == shared && replaced && is_guest(other)) {
            other->gone = true;
            nbd_connection_end(other);
        }
    }
}

/* Among those who use the disk, once requests of connections that ended are through. A guest that had to wait for them gets -EAGAIN:
 * no successor could evict it meanwhile. */
WAITS static int join(struct nbd_connection *c, const struct nbd_export *export, int64_t deadline, struct error *err)
{
    struct nbd_disk *shared = nbd_disk_get(c->loop, &export->disk, &export->limits);
    int              rc = 0;

    if (!shared)
        return error_set(err, -ENOMEM, "no memory");
    bool exclusive = is_guest(c) && !export->multiattach;
    if (exclusive)
        evict_predecessors(c, shared, export->late);
    bool again = exclusive && shared->leaving > 0;
    while (rc == 0 && shared->leaving > 0)
        rc = waitq_wait(&shared->settled, deadline);
    if (rc == 0 && !again) {
        c->shared = shared;
        return 0;
    }
    nbd_disk_put(c->loop, shared);
    return rc ? error_set(err, rc, "requests of an earlier connection are still in progress") : -EAGAIN;
}

/* A guest's server may have been evacuated during any wait, so its right is checked after the last one. */
WAITS static int check_and_join(struct nbd_connection *c, const struct nbd_export *export, int64_t deadline, struct error *err)
{
    for (;;) {
        int rc = is_guest(c) && !export->multiattach ? look_up(c, &(struct nbd_export) { 0 }, err) : 0;

        if (rc)
            return rc;
        rc = join(c, export, deadline, err);   /* Each -EAGAIN follows a wait, which the deadline bounds. */
        if (rc != -EAGAIN)
            return rc;
    }
}

WAITS static int open_export(struct nbd_connection *c, const struct nbd_export *export, int64_t deadline,
                             struct nbd_found *ret_found, struct error *err)
{
    struct disk *disk;

    int rc = open_disk(c, export, deadline, &disk, err);
    if (rc != 0)
        return rc;
    ret_found->size = export->of_share ? DISK_SIZE_MAX : disk_size(disk);
    c->of_share = export->of_share;
    if (nbd_handshake_opens(&c->shake)) {
        rc = check_contexts(c, disk, err);
        if (rc == 0)
            rc = check_and_join(c, export, deadline, err);
        if (rc == 0) {
            c->disk = disk;
            return 0;
        }
    }
    disk_close(disk);
    return rc;
}

/* Only who wants to know of changes needs the disk itself now. */
static bool may_wait(const struct nbd_connection *c, const struct nbd_export *export)
{
    const struct nbd_terms *terms = &c->shake.terms;
    bool                    dirty = false;

    for (uint32_t i = 0; i < terms->context_count; i++)
        dirty |= terms->contexts[i].dirty;
    return export->late && !export->at_snapshot && !dirty;
}

int nbd_open_late(struct nbd_connection *c)
{
    int64_t      deadline = env_now(c->env) + c->server->options.transfer_ms * NS_PER_MS;
    struct error err = { 0 };
    /* The handshake may be long ago, and the server evacuated since, or while the disk is being opened. */
    int          rc = look_up(c, &(struct nbd_export) { 0 }, &err);

    if (rc == 0)
        rc = open_disk(c, &c->late, deadline, &c->disk, &err);
    if (rc == 0)
        rc = look_up(c, &(struct nbd_export) { 0 }, &err);
    if (rc != 0 && rc != -ECANCELED)
        log_warn("nbd.open_failed", "error=%s why=\"%s\"", error_name(rc), err.text);
    return rc;
}

int nbd_open_if_due(struct nbd_connection *c)
{
    struct nbd_export export = { 0 };
    struct error      err = { 0 };
    char              name[NBD_EXPORT_NAME_MAX + 1];

    if (look_up(c, &export, &err) != 0 || export.late)
        return 0;
    int rc = nbd_open_late(c);
    if (rc == 0)
        log_info("nbd.taken_over", "export=\"%s\"", nbd_logged_name(c, name));
    return rc;
}

/* A client that only looks does not take the disk from who has it. */
WAITS static int find_export(struct nbd_connection *c, int64_t deadline, struct nbd_found *ret_found, bool *ret_exclusive,
                             struct error *err)
{
    struct nbd_export export = { 0 };
    struct disk_info  info;

    int rc = look_up(c, &export, err);
    if (rc != 0)
        return rc;
    ret_found->read_only = export.read_only || export.at_snapshot;
    *ret_exclusive = !ret_found->read_only && !export.multiattach;
    bool opens = nbd_handshake_opens(&c->shake), late = opens && may_wait(c, &export);
    if (opens && nbd_connection_move(c, &export.disk) != 0)
        return error_set(err, -ENOMEM, "no memory");
    if ((opens && !late) || export.at_snapshot)
        return open_export(c, &export, deadline, ret_found, err);
    rc = disk_info(disks_here(c), &export.disk, deadline, &info, err);
    if (rc == 0) {
        ret_found->size = info.size;
        ret_found->has_snapshots = info.snapshots > 0;
        c->late = export;
    }
    return rc == 0 && late ? join(c, &export, deadline, err) : rc;
}

const char *nbd_logged_name(const struct nbd_connection *c, char out[NBD_EXPORT_NAME_MAX + 1])
{
    const struct nbd_name *name = &c->shake.name;
    const uint8_t         *mark = memchr(name->bytes, NBD_CREDENTIAL_MARK, name->size);

    return log_escape(out, NBD_EXPORT_NAME_MAX + 1, name->bytes, mark ? (size_t)(mark - name->bytes) : name->size);
}

WAITS static uint64_t own_epoch(struct nbd_connection *c, int64_t deadline)
{
    struct disk_info info;
    struct error     err;

    if (!c->disk || disk_info(disks_here(c), &c->shared->id, deadline, &info, &err) != 0)
        return NBD_EPOCH_UNKNOWN;
    return info.owner == c->env->node_id ? info.epoch : NBD_EPOCH_UNKNOWN;
}

enum nbd_step nbd_answer_export(struct nbd_connection *c, int64_t deadline, struct text *out)
{
    struct nbd_found found = { 0 };
    struct error     err = { 0 };
    bool             exclusive = false;
    int              rc = find_export(c, deadline, &found, &exclusive, &err);

    if (rc != 0) {
        char name[NBD_EXPORT_NAME_MAX + 1];
        nbd_note_failure(c->server, rc);
        nbd_connection_return(c);
        log_info("nbd.refused", "peer=%s export=\"%s\" rc=%s", c->client.peer,
                 nbd_logged_name(c, name), error_name(rc));
    }
    enum nbd_step step = nbd_handshake_found(&c->shake, rc, err.text[0] ? err.text : error_text(rc), &found, out);
    if (step == NBD_GO && c->client.relayed && !c->client.guest) {
        uint8_t epoch[sizeof(uint64_t)];

        put_u64be(epoch, exclusive ? own_epoch(c, deadline) : NBD_EPOCH_ANY);
        text_add(out, slice_of(epoch, sizeof epoch));
    }
    return step;
}

void nbd_answer_list(struct nbd_connection *c, struct text *out)
{
    const struct nbd_options *options = &c->server->options;
    struct arena              arena;
    struct slice             *names = NULL;
    uint32_t                  count = 0;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = options->list(options->ctx, &arena, &names, &count);
    nbd_handshake_listed(&c->shake, rc, names, count, out);
    arena_done(&arena);
}

void nbd_close_export(struct nbd_connection *c)
{
    if (c->disk)
        c->disk = disk_close(c->disk);
    c->shared = nbd_disk_put(c->loop, c->shared);
}
