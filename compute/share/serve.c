/* Keeps a share's two records in step. The volume says what is wanted, and the ShareServer tells a host.
 *
 * They are in different mirrors. So each step changes one of them, on the condition that the other is unchanged:
 *
 *     'served' is set -> port and ShareServer are made -> the host reports -> the volume shows the result
 *     a job needs the disk -> 'stopped' -> the placer takes the host away -> the disk is closed ->
 *         'served' is cleared -> the job runs
 *
 * Every proxy runs this agent, so that no share waits for a dead proxy's lock. */
#include "base/log_event.h"
#include "compute/network/ipam.h"
#include "compute/share/private.h"
#include "proto/cinder.pb-c.h"
#include "proxy/block/api/private.h"
#include "proxy/block/disk/reclaim.h"

enum { CLOSED_CHECK_S = 5 };

struct pair {
    struct manila *manila;
    struct arena *arena;
    const struct mirror_record *volume_record, *server_record; /* The second is NULL if there is none. */
    const Rs__CinderVolume *volume;
    const Rs__ShareServer *server;
    const Rs__ShareReport *report; /* NULL unless it is about the server's present generation. */
    const Rs__NeutronPort *port;
};

static struct mirror *volumes_of(const struct manila *manila)
{
    return manila->rest.borrowed;
}

static struct pair pair_of(struct manila *manila, const struct mirror_record *record, struct arena *arena)
{
    const struct mirror *networks = neutron_mirror(manila->neutron);
    struct pair p = {manila, arena, record, .volume = MIRROR_MESSAGE(record, Rs__CinderVolume)};

    p.server_record = mirror_get(networks, SHARE_SERVER, p.volume->id);
    if (p.server_record == NULL)
        return p;
    p.server = SERVER_RECORD_OF(p.server_record);
    p.report = share_report(networks, p.server);
    const struct mirror_record *port = mirror_get(networks, PORT, p.server->port_id);
    p.port = port ? PORT_OF(port) : NULL;
    return p;
}

static bool is_servable(const Rs__CinderVolume *v)
{
    return v->job != RS__CINDER_JOB__CINDER_DELETE && v->job != RS__CINDER_JOB__CINDER_REVERT &&
           rest_is_word("available extending error_extending backing-up", slice_str(v->status));
}

static bool is_same(struct arena *arena, const ProtobufCMessage *a, const ProtobufCMessage *b)
{
    return slice_equal(record_pack(arena, a), record_pack(arena, b));
}

/* --- The ShareServer, as the volume wants it. --- */

/* False: no memory. */
static bool draft_server(const struct pair *p, Rs__ShareServer *server)
{
    const Rs__ShareSettings *share = p->volume->share;
    Rs__ShareRule *rules = arena_array(p->arena, Rs__ShareRule, share->n_rules + 1);

    server->size = p->volume->size;
    server->blank = share->blank;
    server->stopped = !is_servable(p->volume);
    server->rules = arena_array(p->arena, Rs__ShareRule *, share->n_rules + 1);
    server->n_rules = 0;
    for (size_t i = 0; rules && server->rules && i < share->n_rules; i++) {
        if (share->rules[i]->state == RULE_STATE(DENYING))
            continue;
        rs__share_rule__init(&rules[i]);
        rules[i].id = share->rules[i]->id;
        rules[i].access_to = share->rules[i]->access_to;
        rules[i].read_only = share->rules[i]->read_only;
        server->rules[server->n_rules++] = &rules[i];
    }
    return rules && server->rules;
}

static bool is_server_outdated(const struct pair *p)
{
    Rs__ShareServer server = *p->server;

    return !draft_server(p, &server) || !is_same(p->arena, &server.base, &p->server->base);
}

static bool is_released(const struct pair *p)
{
    return p->server == NULL || (p->server->stopped && !p->server->host[0]);
}

static bool is_server_due(const struct pair *p)
{
    if (p->server == NULL)
        return p->volume->share->served && is_servable(p->volume);
    if (is_released(p) && p->volume->job == RS__CINDER_JOB__CINDER_DELETE)
        return true;
    return (p->volume->share->served || !is_servable(p->volume)) && is_server_outdated(p);
}

void share_server_drop(struct rest_call *call, const struct mirror_record *record)
{
    const struct mirror_record *port = mirror_get(call->mirror, PORT, SERVER_RECORD_OF(record)->port_id);

    if (port)
        port_drop(call, port);
    txn_set(call->txn, SHARE_REPORT, SERVER_RECORD_OF(record)->id, NULL);
    txn_replace(call->txn, record, NULL);
}

static int change_server(struct rest_call *call)
{
    struct manila *manila = (struct manila *)call->inside->arg;
    struct mirror *volumes = volumes_of(manila);
    const struct mirror_record *record =
        mirror_get(volumes, mirror_kind_of(volumes, "volume/"), call->param[0]);

    if (record == NULL)
        return 0;
    struct pair p = pair_of(manila, record, call->arena);
    if (!is_server_due(&p))
        return 0;
    share_require(call->txn, volumes, record->key, record);
    if (p.server && is_released(&p) && p.volume->job == RS__CINDER_JOB__CINDER_DELETE) {
        share_server_drop(call, p.server_record);
        return 0;
    }
    Rs__ShareServer server = RS__SHARE_SERVER__INIT;
    const Rs__NeutronPort *port = p.server ? NULL : share_port_make(call, p.volume);
    if (p.server) {
        server = *p.server;
    } else if (port) {
        server.id = p.volume->id;
        server.project_id = p.volume->project_id;
        server.port_id = port->id;
    } else {
        return call->status;
    }
    if (!draft_server(&p, &server))
        return rest_no_memory(call);
    server.generation++;
    txn_set(call->txn, SHARE_SERVER, server.id, &server.base);
    return 0;
}

/* --- The volume, as the host has it. --- */

/* Rules are in force once the host has applied them, or while no host serves: the next one begins with them. */
static void settle_rules(Rs__ShareSettings *share, bool is_serving)
{
    size_t kept = 0;

    for (size_t i = 0; i < share->n_rules; i++) {
        if (share->rules[i]->state == RULE_STATE(DENYING))
            continue;
        if (is_serving)
            share->rules[i]->state = RULE_STATE(ACTIVE);
        share->rules[kept++] = share->rules[i];
    }
    share->n_rules = kept;
}

static void take_report(const struct pair *p, Rs__ShareSettings *share)
{
    const Rs__ShareReport *report = p->report;

    if (!p->server->host[0]) {
        settle_rules(share, false);
        share->fault = p->server->unplaced;
        return;
    }
    if (report == NULL || p->server->leaving)
        return;
    share->fault = report->fault;
    if (report->has_rules || !report->serving)
        settle_rules(share, report->serving);
    if (!report->serving)
        return;
    share->blank = false;
    share->phase = "";
    if (!report->fault[0])
        share->served_size = p->server->size;
}

/* NULL: no memory. */
static Rs__CinderVolume *draft_volume(const struct pair *p)
{
    Rs__CinderVolume *volume = record_copy(p->arena, &p->volume->base);
    Rs__ShareSettings *share = volume ? volume->share : NULL;

    if (share == NULL)
        return NULL;
    if (p->port && p->port->n_fixed_ips) {
        share->network_id = p->port->network_id;
        share->address = p->port->fixed_ips[0]->ip;
        share->security_groups = p->port->security_groups;
        share->n_security_groups = p->port->n_security_groups;
    }
    if (!is_servable(volume)) {
        bool is_dropped = p->server == NULL || volume->job != RS__CINDER_JOB__CINDER_DELETE;
        if (is_released(p) && is_dropped) {
            share->served = false;
            settle_rules(share, false);
        }
    } else if (!share->served) {
        share->served = true;
        share->fault = "";
        share->phase = share->phase[0] ? share->phase : "creating";
    } else if (p->server && !is_server_outdated(p)) {
        take_report(p, share);
    }
    return volume;
}

static bool is_volume_due(const struct pair *p)
{
    const Rs__CinderVolume *volume = draft_volume(p);

    return volume == NULL || !is_same(p->arena, &volume->base, &p->volume->base);
}

static void log_change(const Rs__CinderVolume *was, const Rs__CinderVolume *is)
{
    if (is->share->fault[0] && !share_text_is(is->share->fault, was->share->fault))
        log_event(LOG_EVENT(LOG_WARN, "share.failed", .kind = "share", .id = is->id, .name = is->name,
                            .verb = "serve", .project = is->project_id, .failed = true,
                            .why = is->share->fault));
}

/* 'fault' is why no ShareServer can be made; NULL: nothing has failed. */
WAITS static int change_volume(const struct pair *p, const char *fault)
{
    const Rs__CinderVolume *was = record_copy(p->arena, &p->volume->base);
    Rs__CinderVolume *volume = draft_volume(p);
    char key[MIRROR_KEY_MAX];
    struct txn txn;

    if (was == NULL || volume == NULL ||
        (fault && !(volume->share->fault = arena_str(p->arena, slice_str(fault)))))
        return -ENOMEM;
    if (is_same(p->arena, &volume->base, &was->base))
        return 0;
    volume = record_copy(p->arena, &volume->base); /* It points into the other mirror. */
    if (volume == NULL || mirror_key(key, "share/%s", volume->id))
        return -ENOMEM;
    volume->updated_at = env_wall(p->manila->rest.env) / NS_PER_US;
    txn_begin(&txn, volumes_of(p->manila), p->arena);
    share_require(&txn, neutron_mirror(p->manila->neutron), key, p->server_record);
    txn_replace(&txn, p->volume_record, &volume->base);
    int rc = txn_commit(&txn);
    if (rc == 0)
        log_change(was, volume);
    return rc;
}

/* --- The agent. --- */

static bool wants(void *manila, const struct mirror_record *record)
{
    struct arena arena;

    if (MIRROR_MESSAGE(record, Rs__CinderVolume)->share == NULL)
        return false;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    struct pair p = pair_of(manila, record, &arena);
    bool is_due = is_volume_due(&p) || is_server_due(&p);
    arena_done(&arena);
    return is_due;
}

static bool ends_serving(const struct pair *p)
{
    const Rs__CinderVolume *next = draft_volume(p);

    return next && p->volume->share->served && !next->share->served;
}

/* A job that finds the disk open fails. A dead host does not end its connection, so every proxy ends its own.
 * False: the disk is still open. Other errors are left to the job. */
WAITS static bool close_disk(const struct manila *manila, const char *id)
{
    const struct disk_id disk = disk_id_of(id);
    int64_t deadline = env_now(manila->rest.env) + CLOSED_CHECK_S * NS_PER_S;

    cinder_reconnect(manila->cinder, id);
    return disk_check_closed(manila->cinder->options.disks, &disk, deadline, &(struct error){0}) != -EBUSY;
}

WAITS static int take_step(struct manila *manila, const char *key, struct arena *arena, struct error *err)
{
    struct mirror *volumes = volumes_of(manila);
    int kind = mirror_kind_of(volumes, "volume/");
    const struct mirror_record *record = mirror_find(volumes, kind, key);

    if (record == NULL || !wants(manila, record))
        return 0;
    struct pair p = pair_of(manila, record, arena);
    if (ends_serving(&p)) {
        uint64_t revision = record->mod_revision;

        if (!close_disk(manila, key + strlen("volume/")))
            return -EAGAIN;
        record = mirror_find(volumes, kind, key);
        if (record == NULL || record->mod_revision != revision)
            return record ? -E_CONDITION : 0;
        p = pair_of(manila, record, arena);
    }
    if (is_volume_due(&p)) /* First, so that a deleted share remembers its port. */
        return change_volume(&p, NULL);
    const char *project = arena_str(arena, slice_str(p.volume->project_id));
    const struct rest_inside inside = {.project = project, .param = key + strlen("volume/"), .arg = manila};
    int rc = rest_inside(neutron_rest(manila->neutron), &inside, change_server, err);
    if (rc != -EINVAL && rc != -ENOENT && rc != -E_CONFLICT && rc != -E_LIMIT)
        return rc;
    record = mirror_find(volumes, kind, key);
    if (record == NULL)
        return 0;
    p = pair_of(manila, record, arena);
    return change_volume(&p, err->text) ?: -EAGAIN;
}

WAITS static int make(void *manila, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    (void)tries;
    return txn_retry_in(arena, take_step(manila, key, arena, err));
}

void share_servers_look(struct manila *manila, const char *id)
{
    char key[MIRROR_KEY_MAX];

    if (id == NULL)
        agent_look(manila->servers);
    else if (mirror_key(key, "volume/%s", id) == 0)
        agent_look_at(manila->servers, key);
}

int share_servers_start(struct manila *manila)
{
    const struct agent_options options = {.mirror = volumes_of(manila),
                                          .name = "shares",
                                          .kind = mirror_kind_of(volumes_of(manila), "volume/"),
                                          .wants = wants,
                                          .make = make,
                                          .ctx = manila};

    return agent_start(&options, &manila->servers);
}

void share_require(struct txn *txn, struct mirror *other, const char *key, const struct mirror_record *record)
{
    struct mirror *own = txn->mirror;

    txn->mirror = txn->also = other; /* A condition's key gets the prefix of 'mirror'. */
    txn_require(txn, record ? CONTROL_IF_MOD_REVISION : CONTROL_IF_MISSING, record ? record->mod_revision : 0,
                "%s", key);
    txn->mirror = own;
}

const Rs__ShareReport *share_report(const struct mirror *networks, const Rs__ShareServer *server)
{
    const struct mirror_record *record = mirror_get(networks, SHARE_REPORT, server->id);
    const Rs__ShareReport *report = record ? MIRROR_MESSAGE(record, Rs__ShareReport) : NULL;

    return report && report->generation == server->generation ? report : NULL;
}
