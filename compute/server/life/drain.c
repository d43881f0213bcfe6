/* Empties a host, one server at a time: running ones by live migration, stopped ones by cold migration. */
#include "compute/server/life/relocate.h"

#include "compute/server/pci.h"

#define JOB(name) RS__NOVA_JOB__NOVA_##name
#define REASON "drain"

enum { TRIES_MAX = 2 }; /* Migrations of one server in one drain. */

static void begin_drain(const struct mirror *mirror, Rs__NovaHost *host)
{
    if (!host_is_draining(mirror, host->name))
        host->drain_total = mirror_count_by(mirror, SERVER, "host", host->name);
    if (!host->disabled)
        host->disabled_reason = REASON;
    host->disabled = true;
    host->drain_revision = mirror->revision;
}

/* A host that was disabled for another reason stays so. */
static void end_drain(Rs__NovaHost *host)
{
    if (strcmp(host->disabled_reason, REASON) == 0) {
        host->disabled = false;
        host->disabled_reason = "";
    }
    host->drain_revision = 0;
}

WAITS static int try_set_drain(struct mirror *mirror, const char *name, bool on, struct arena *arena,
                               struct error *err)
{
    struct txn txn;

    txn_begin(&txn, mirror, arena);
    Rs__NovaHost *host = txn_edit(&txn, SERVER_HOST, name);
    if (!host)
        return error_set(err, -ENOENT, "there is no compute host '%.64s'", name);
    if (on)
        begin_drain(mirror, host);
    else
        end_drain(host);
    host->updated_at = env_wall(mirror->env) / NS_PER_US;
    txn_set(&txn, SERVER_HOST, name, &host->base);
    return txn_commit(&txn);
}

int nova_set_drain(struct nova *nova, const char *name, bool on, struct error *err)
{
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = txn_retry_in(&arena, try_set_drain(&nova->rest.mirror, name, on, &arena, err));
    arena_done(&arena);
    return rc;
}

static bool awaits_confirmation(const struct mirror *mirror, const Rs__NovaServer *s)
{
    char key[MIRROR_KEY_MAX];

    if (s->job != JOB(NOTHING) || strcmp(s->vm_state, "resized") != 0 ||
        mirror_key(key, "%s/%s", s->id, s->migration_id))
        return false;
    const struct mirror_record *migration = mirror_get(mirror, MIGRATION, key);
    return migration && !MIGRATION_OF(migration)->user_id[0];
}

uint32_t drain_left(const struct mirror *mirror, const char *host)
{
    uint32_t left = mirror_count_by(mirror, SERVER, "host", host);

    MIRROR_EACH_BY(r, mirror, SERVER, "target_host", host)
        left += strcmp(SERVER_OF(r)->host, host) != 0;
    MIRROR_EACH_BY(r, mirror, SERVER, "source_host", host) {
        const Rs__NovaServer *s = SERVER_OF(r);
        left += strcmp(s->host, host) != 0 && (s->job != JOB(NOTHING) || awaits_confirmation(mirror, s));
    }
    return left;
}

static enum server_act act_for(const Rs__NovaServer *s)
{
    return strcmp(s->vm_state, "stopped") == 0 ? ACT_MIGRATE : ACT_MIGRATE_LIVE;
}

static bool is_up(const struct mirror *mirror, const char *host)
{
    return schedule_alive(mirror, SERVER_HOST_OF(mirror_get(mirror, SERVER_HOST, host)),
                          env_wall(mirror->env) / NS_PER_US);
}

const char *drain_obstacle(struct nova *nova, const Rs__NovaServer *s, struct arena *arena)
{
    const struct mirror *mirror = &nova->rest.mirror;
    const Rs__NovaHost *host = SERVER_HOST_OF(mirror_get(mirror, SERVER_HOST, s->host));
    const struct mirror_record *r = NULL;
    char why[SERVER_WHY_MAX];
    uint64_t began = host_is_draining(mirror, s->host) ? host->drain_revision : host->leave_revision;
    uint32_t failures = 0;

    if (host_is_fenced(mirror, s->host))
        return restart_obstacle(nova, s, arena);
    if (!is_up(mirror, s->host))
        return "its host is down";
    if (s->job != JOB(NOTHING) || awaits_confirmation(mirror, s))
        return NULL;
    if (!server_lets(s, act_for(s), true, why))
        return "only active, paused and stopped servers can migrate";
    if (act_for(s) == ACT_MIGRATE_LIVE && pci_is_wanted(s->flavor))
        return "its PCI devices rule out a live migration; once you stop the server, the drain moves it to a "
               "host with free devices";
    while ((r = mirror_owned(mirror, MIGRATION, s->id, r)) != NULL) {
        /* A restore begins the revisions anew. */
        if (r->create_revision <= began && began <= mirror->revision)
            continue;
        if (strcmp(MIGRATION_OF(r)->status, "cancelled") == 0)
            return "its migration was aborted";
        failures += strcmp(MIGRATION_OF(r)->status, "error") == 0;
    }
    if (failures >= TRIES_MAX)
        return "its migration failed twice; see 'openstack server event list'";
    return relocate_obstacle(nova, s, server_rules[act_for(s)].job, arena);
}

/* Stopped servers sit a reboot out. */
static bool has_to_move(const struct mirror *mirror, const Rs__NovaServer *s)
{
    const struct mirror_record *host = mirror_get(mirror, SERVER_HOST, s->host);

    if (host_is_draining(mirror, s->host))
        return true;
    return host && host_is_leaving(SERVER_HOST_OF(host)) && act_for(s) == ACT_MIGRATE_LIVE;
}

static int migrate(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    const struct mirror_record *host = mirror_get(txn->mirror, SERVER_HOST, s->host);

    if (!has_to_move(txn->mirror, s) || s->job != JOB(NOTHING) || life_parts_due(s) ||
        awaits_confirmation(txn->mirror, s))
        return -EAGAIN;
    MIRROR_EACH_BY(r, txn->mirror, SERVER, "host", s->host)
        if (SERVER_OF(r)->job == JOB(MIGRATE_LIVE) || SERVER_OF(r)->job == JOB(RESIZE))
            return -EAGAIN;
    if (!is_up(txn->mirror, s->host) || drain_obstacle(w->nova, s, w->arena))
        return -EAGAIN;
    txn_replace(txn, host, host->message); /* Excludes other proxies, and the end of the drain. */
    bool cold = act_for(s) == ACT_MIGRATE;
    s->new_flavor = cold ? s->flavor : NULL;
    int rc = relocate_begin(w, txn, s, act_for(s), cold ? "migration" : "live-migration");
    return rc ? rc : life_place(w, txn, s, arg);
}

int drain_server(struct work *w)
{
    return life_change(w, migrate, NULL);
}

static int confirm(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    (void)arg;
    return awaits_confirmation(txn->mirror, s) ? relocate_begin(w, txn, s, ACT_CONFIRM, NULL) : -EAGAIN;
}

int drain_confirm(struct work *w)
{
    return life_change(w, confirm, NULL);
}
