/* compute/server/life/host.c - this host: what it has, that it is alive, and guests that change by themselves.
 *
 * A guest of which the hypervisor tells something is noted, and the agent looks at it when nothing else is being done to its server: one that
 * switched itself off, or crashed, makes the server "stopped" (crash.c goes on from there); one that is off after a start of this process is started
 * again, if its server is to run and it did not end by itself. */
#include <sys/param.h>

#include "base/attention.h"
#include "base/budget.h"
#include "base/budget_node.h"
#include "base/log.h"
#include "base/text.h"
#include "compute/network/agent/agent.h"
#include "compute/server/life/lease.h"
#include "compute/server/life/relocate.h"

enum { VCPUS_PER_CORE = 16, RESERVED_MEMORY_AUTO_MIB = 2048 };

struct life_note {
    struct life_note *next;
    bool              since_start;       /* This process has not seen it run. */
    uint32_t          failed_starts;     /* The agent's tries count the waits for storage too. */
    char              id[UUID_TEXT_MAX];
};

/* --- Notes. --- */

static struct life_note **note_at(const struct life *life, const char *id)
{
    struct life_note **at = (struct life_note **)(uintptr_t)&life->notes;

    while (*at && strcmp((*at)->id, id) != 0)
        at = &(*at)->next;
    return at;
}

static bool life_is_noted(const struct life *life, const char *server_id)
{
    return *note_at(life, server_id) != NULL;
}

/* Without memory, or past the limit, the next start of this process finds it. */
static void note(struct nova *nova, const char *id, bool since_start)
{
    struct life       *life = nova->life;
    struct life_note **at = note_at(life, id), *new = *at || life->note_count == LIFE_NOTES_MAX ? NULL : calloc(1, sizeof *new);
    char               key[MIRROR_KEY_MAX];

    if (new) {
        snprintf(new->id, sizeof new->id, "%s", id);
        new->since_start = since_start;
        *at = new;
        life->note_count++;
    } else if (*at) {   /* It may have been noted as off while its start was failing. */
        (*at)->since_start |= since_start;
    }
    if (life->work && mirror_key(key, "server/%s", id) == 0)
        agent_look_at(life->work, key);
}

void life_note(struct nova *nova, const char *server_id)
{
    if (nova->life->work)
        note(nova, server_id, false);
}

static bool take_note(struct life *life, const char *id)
{
    struct life_note **at = note_at(life, id), *gone = *at;
    bool               since_start = gone && gone->since_start;

    if (gone) {
        *at = gone->next;
        life->note_count--;
        free(gone);
    }
    return since_start;
}

static void on_guest(void *ctx, const char *id, enum guest_state state)
{
    struct nova                *nova = ctx;
    const struct mirror_record *record = mirror_get(&nova->rest.mirror, SERVER, id);

    if (record && state != GUEST_RUNNING)
        life_note(nova, id);
}

static void on_reconnect(void *ctx, const char *export_name)
{
    struct nova *nova = ctx;
    if (!nova->options.proxy_for) {
        cinder_reconnect(nova->options.cinder, export_name);
        return;
    }
    for (const struct mirror_record *r = nova->rest.mirror.first[SERVER]; r; r = r->after)
        for (size_t i = 0; i < SERVER_OF(r)->n_disks; i++)
            if (strcmp(SERVER_OF(r)->disks[i]->disk_id, export_name) == 0)
                nova->host.reconnect(nova->host.ctx, SERVER_OF(r)->id);
}

/* Whoever may bring a guest can tell libvirt anything, so only the source of a live migration to this host may. */
static bool admits(void *ctx, const struct conn *peer, const char *id, bool console)
{
    struct nova                *nova = ctx;
    const struct mirror_record *record = mirror_get(&nova->rest.mirror, SERVER, id);
    const Rs__NovaServer       *s = record ? SERVER_OF(record) : NULL;
    bool                        coming = !console && s && s->job == RS__NOVA_JOB__NOVA_MIGRATE_LIVE && strcmp(s->target_host, nova->host.name) == 0;

    return !nova->host.peer_is || nova->host.peer_is(nova->host.ctx, peer, coming ? s->host : NULL);
}

int nova_guest_of_process(struct nova *nova, pid_t pid, uid_t user, char ret_server[UUID_TEXT_MAX])
{
    return nova && nova->hypervisor ? guest_of_process(nova->hypervisor, pid, user, ret_server) : -ENOENT;
}

static uint32_t shutdown_ms(void *ctx, const char *id)
{
    struct nova                *nova = ctx;
    const struct mirror_record *record = mirror_get(&nova->rest.mirror, SERVER, id);

    return record && SERVER_OF(record)->job != RS__NOVA_JOB__NOVA_DELETE ? life_shutdown_ms(SERVER_OF(record)) : 0;
}

static void on_awaiting(void *ctx, const char *id, uint32_t seconds_left)
{
    struct nova                *nova = ctx;
    const struct mirror_record *record = mirror_get(&nova->rest.mirror, SERVER, id);
    char                        line[192];

    log_info("server.awaited", "server=%s seconds_left=%u", id, seconds_left);
    /* The host name, because a server's name may hold a terminal's control characters. */
    snprintf(line, sizeof line, "waiting up to %u s for server %.63s (%s) to shut down", seconds_left, record ? SERVER_OF(record)->hostname : "", id);
    if (nova->host.awaiting)
        nova->host.awaiting(nova->host.ctx, line);
}

/* --- What becomes of them. --- */

static int is_off(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    (void)w, (void)txn;
    s->vm_state = "stopped";
    s->power_state = *(const enum guest_state *)arg == GUEST_CRASHED ? GUEST_CRASHED : GUEST_OFF;
    s->wants_power = s->power_state == GUEST_CRASHED;
    return 0;
}

static bool has_news_of_boot(const Rs__NovaServer *s)
{
    return strcmp(s->vm_state, "paused") == 0 || (s->power_state == GUEST_CRASHED && strcmp(s->vm_state, "stopped") != 0);
}

/* What a paused guest had in memory is lost. */
static int has_booted(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    (void)w, (void)txn, (void)arg;
    if (!has_news_of_boot(s))
        return -E_STALE;
    if (strcmp(s->vm_state, "paused") == 0)
        s->vm_state = "active";
    s->power_state = GUEST_RUNNING;
    return 0;
}

static bool has_guest(const Rs__NovaServer *s)
{
    return rest_is_word("active rescued paused", slice_str(s->vm_state)) || (strcmp(s->vm_state, "resized") == 0 && s->wants_power);
}

/* The state stays, since this host goes on trying. Health reports the fault. */
static int does_not_start(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *why)
{
    (void)txn;
    s->fault = record_new(w->arena, &rs__nova_fault__descriptor);
    if (s->fault == NULL)
        return -ENOMEM;
    s->fault->code = 500;
    s->fault->message = (char *)(uintptr_t)why;
    s->fault->created_at = s->updated_at;
    s->power_state = GUEST_CRASHED;
    return 0;
}

/* A guest that is reported as crashed gets a job from a proxy, which other hosts may then try. */
WAITS static int start_again(struct work *w, uint32_t failed_starts)
{
    static const enum guest_state crashed = GUEST_CRASHED;

    log_info("server.starts_again", "server=%s", w->s->id);
    int rc = life_guest_on(w);
    if (rc == 0 && has_news_of_boot(w->s))
        rc = life_change(w, has_booted, NULL);
    if (rc == 0 || rc == -E_STALE)
        return 0;
    const char *why = arena_str(w->arena, slice_str(w->err->text[0] ? w->err->text : error_text(rc)));
    bool        lasts = rc != -ECANCELED && w->tries >= LIFE_TRIES_MAX;
    failed_starts++;
    if (!life_may_pass(rc) || (lasts && failed_starts >= LIFE_TRIES_MAX && life_may_start_elsewhere(w))) {
        rc = strcmp(w->s->vm_state, "resized") == 0 ? 0 : life_change(w, is_off, &crashed);
        if (rc == 0 || rc == -E_STALE)
            return 0;
    } else if (lasts && why && w->s->power_state != GUEST_CRASHED) {
        life_change(w, does_not_start, why);
    }
    note(w->nova, w->s->id, true);
    struct life_note *noted = *note_at(w->nova->life, w->s->id);
    if (noted)
        noted->failed_starts = failed_starts;
    return rc;
}

int life_look(struct work *w)
{
    enum guest_state state = GUEST_NONE;
    bool             runs = has_guest(w->s), paused = strcmp(w->s->vm_state, "paused") == 0;
    int              rc = 0;

    if (!life_is_noted(w->nova->life, w->s->id) || strcmp(w->s->host, w->nova->host.name) != 0)
        return 0;
    if (runs)
        rc = guest_get_state(w->nova->hypervisor, w->s->id, &state, w->err);
    if (rc)
        return rc;
    if (has_news_of_boot(w->s) && state == GUEST_RUNNING && (rc = life_change(w, has_booted, NULL)) == -E_STALE)
        rc = 0;
    if (runs && !paused && state == GUEST_PAUSED)   /* Nobody asked for that. */
        rc = guest_pause(w->nova->hypervisor, w->s->id, false, w->err);
    bool by_itself = false;
    if (rc == 0 && (state == GUEST_OFF || state == GUEST_CRASHED))
        rc = guest_ended_itself(w->nova->hypervisor, w->s->id, &by_itself, w->err);
    if (rc)
        return rc;
    if (state == GUEST_CRASHED && strcmp(w->s->vm_state, "resized") == 0 && restart_is_wanted(w->s))
        by_itself = false;   /* No proxy restarts a server in that state. */
    const struct life_note *noted = *note_at(w->nova->life, w->s->id);
    uint32_t                failed_starts = noted ? noted->failed_starts : 0;
    bool                    since_start = take_note(w->nova->life, w->s->id) && !by_itself;
    if (!runs || state == GUEST_RUNNING || state == GUEST_PAUSED)
        return 0;
    if (since_start && w->s->wants_power && w->nova->host.storage_ready && !w->nova->host.storage_ready(w->nova->host.ctx)) {
        note(w->nova, w->s->id, true);
        return error_set(w->err, -E_UNAVAILABLE, "too few drives are in service to start it again");
    }
    if (since_start && w->s->wants_power && host_is_fenced(&w->nova->rest.mirror, w->nova->host.name)) {
        note(w->nova, w->s->id, true);
        return 0;   /* The verdict came meanwhile, and the note holds it. */
    }
    if (since_start && w->s->wants_power)
        return start_again(w, failed_starts);
    if (strcmp(w->s->vm_state, "resized") == 0)   /* It keeps that state until the resize is confirmed or reverted. */
        return 0;
    log_info("server.stopped_itself", "server=%s state=%d", w->s->id, (int)state);
    rc = life_change(w, is_off, &state);
    if (rc == 0 && state == GUEST_CRASHED)   /* Its QEMU may still be there. After a failure, its next start or its deletion ends that. */
        guest_stop(w->nova->hypervisor, w->s->id, 0, w->err);
    return rc == -E_STALE ? 0 : rc;
}

static int is_outlived(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    (void)w, (void)txn, (void)arg;
    s->n_abandoned = 0;
    return 0;
}

static bool is_outdated(const struct nova *nova, const Rs__NovaServer *s)
{
    return s->n_abandoned && strcmp(s->host, nova->host.name) == 0;
}

/* If no job starts it again, life_look() does. */
WAITS static int end_guest(struct nova *nova, const char *id, struct error *err)
{
    enum guest_state state;
    int              rc = guest_get_state(nova->hypervisor, id, &state, err);

    if (rc || (state != GUEST_RUNNING && state != GUEST_PAUSED))
        return rc;
    take_note(nova->life, id);
    note(nova, id, true);
    return guest_stop(nova->hypervisor, id, 0, err);
}

/* The other jobs start the guest themselves, or want it off. */
static bool expects_guest(const Rs__NovaServer *s)
{
    static const Rs__NovaJob jobs[] = { RS__NOVA_JOB__NOVA_NOTHING, RS__NOVA_JOB__NOVA_PAUSE,    RS__NOVA_JOB__NOVA_UNPAUSE, RS__NOVA_JOB__NOVA_SUSPEND,
                                        RS__NOVA_JOB__NOVA_CRASH,   RS__NOVA_JOB__NOVA_SNAPSHOT, RS__NOVA_JOB__NOVA_CONFIRM, RS__NOVA_JOB__NOVA_MIGRATE_LIVE };

    for (size_t i = 0; i < REST_COUNT(jobs); i++)
        if (s->job == jobs[i])
            return life_guest_is_on(s);
    return false;
}

int life_end_outdated_guest(struct work *w)
{
    if (!is_outdated(w->nova, w->s))
        return 0;
    int rc = end_guest(w->nova, w->s->id, w->err);
    if (rc == 0)
        rc = life_change(w, is_outlived, NULL);
    if (rc || !expects_guest(w->s))
        return rc;
    rc = life_guest_on(w);
    return rc || w->s->power_state != GUEST_PAUSED ? rc : guest_pause(w->nova->hypervisor, w->s->id, true, w->err);
}

bool life_is_held(const struct nova *nova, const Rs__NovaServer *s)
{
    if (!host_is_fenced(&nova->rest.mirror, nova->host.name))
        return false;
    if (is_outdated(nova, s) && expects_guest(s))
        return true;
    if (life_wants(s, nova->host.name))
        return life_job_boots(s);
    const struct life_note *noted = *note_at(nova->life, s->id);
    return noted && noted->since_start && s->wants_power;
}

static bool wants(void *ctx, const struct mirror_record *record)
{
    struct nova          *nova = ctx;
    const Rs__NovaServer *s = SERVER_OF(record);

    if (life_is_held(nova, s))
        return false;
    if (life_growth_due(nova, s))
        return true;
    return life_wants(s, nova->host.name) || is_outdated(nova, s) || (nova->life->note_count && strcmp(s->host, nova->host.name) == 0 && life_is_noted(nova->life, s->id));
}

/* --- Guests that are here, and should not be; and those that should. --- */

/* Is it as its record says? Events of guests get lost when a daemon dies. */
WAITS static int compare(struct nova *nova, const char *id, struct error *err)
{
    const struct mirror_record *record = mirror_get(&nova->rest.mirror, SERVER, id);
    const Rs__NovaServer       *s = record ? SERVER_OF(record) : NULL;
    enum guest_state            state;

    if (s && (strcmp(s->host, nova->host.name) == 0 || strcmp(s->target_host, nova->host.name) == 0)) {
        bool settled = s->job == RS__NOVA_JOB__NOVA_NOTHING && rest_is_word("active paused", slice_str(s->vm_state));
        enum guest_state expected = strcmp(s->vm_state, "paused") == 0 ? GUEST_PAUSED : GUEST_RUNNING;   /* 's' lasts only until the next wait. */
        int  rc = settled ? guest_get_state(nova->hypervisor, id, &state, err) : 0;
        if (rc == 0 && settled && state != expected)
            note(nova, id, false);
        uint64_t stamp;
        if (rc == 0 && guest_firmware_stamp(nova->hypervisor, id, &stamp) == 0 && stamp)
            rc = life_firmware_watch(nova, id);
        return rc;
    }
    log_info("server.leftover", "server=%s", id);   /* Deleted or evacuated while this host was away. */
    return guest_forget(nova->hypervisor, id, err);
}

/* Its agent would end that of a server that is being deleted or has lost a port too, but perhaps after the gate has opened. */
WAITS static int drop_if_stale(struct nova *nova, const char *id, struct error *err)
{
    const struct mirror_record *record = mirror_get(&nova->rest.mirror, SERVER, id);
    const Rs__NovaServer       *s = record ? SERVER_OF(record) : NULL;

    if (s && s->job == RS__NOVA_JOB__NOVA_DELETE)
        return guest_forget(nova->hypervisor, id, err);
    return s && is_outdated(nova, s) ? end_guest(nova, id, err) : compare(nova, id, err);
}

typedef WAITS int (*guest_visit)(struct nova *nova, const char *id, struct error *err);

/* libvirtd starts only in the guests' namespace. After a reboot no port may have made that yet, or ever will. */
WAITS static int list_guests(struct nova *nova, struct arena *arena, const char ***ret_ids, uint32_t *ret_count, struct error *err)
{
    const char *path;
    int         rc = guest_list(nova->hypervisor, arena, ret_ids, ret_count, err);

    if (rc != -E_UNAVAILABLE)
        return rc;
    *err = (struct error) { 0 };
    rc = network_agent_namespace(nova->host.network, &path, err);
    return rc ? rc : guest_list(nova->hypervisor, arena, ret_ids, ret_count, err);
}

WAITS static int look_round(struct nova *nova, guest_visit visit, struct error *err)
{
    const char  **ids;
    uint32_t      count = 0;
    struct arena  arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = list_guests(nova, &arena, &ids, &count, err);
    for (uint32_t i = 0; i < count && rc == 0; i++)
        rc = visit(nova, ids[i], err);
    arena_done(&arena);
    return rc;
}

int life_drop_stale_guests(struct nova *nova, struct error *err)
{
    return look_round(nova, drop_if_stale, err);
}

static void note_all(struct nova *nova)
{
    MIRROR_EACH_BY(r, &nova->rest.mirror, SERVER, "host", nova->host.name)
        if (SERVER_OF(r)->wants_power)
            note(nova, SERVER_OF(r)->id, true);
}

/* --- What this host has. --- */

static Rs__PlacementInventory *inventory(struct arena *arena, const char *resource_class, int64_t total, double ratio)
{
    Rs__PlacementInventory *i = record_new(arena, &rs__placement_inventory__descriptor);

    if (i) {
        i->resource_class = (char *)(uintptr_t)resource_class;
        i->total = i->max_unit = total;
        i->min_unit = i->step_size = 1;
        i->allocation_ratio = ratio;
    }
    return i;
}

/* What an admin has set of a provider that is known stays, but for its size. */
static void refresh(Rs__PlacementProvider *provider, Rs__PlacementInventory *fresh)
{
    for (size_t i = 0; i < provider->n_inventories; i++)
        if (strcmp(provider->inventories[i]->resource_class, fresh->resource_class) == 0) {
            provider->inventories[i]->total = provider->inventories[i]->max_unit = fresh->total;
            return;
        }
    provider->inventories[provider->n_inventories++] = fresh;
}

/* The default yields to a reserve that an admin has set in Placement. */
static void reserve_memory(Rs__PlacementInventory *memory, Rs__NovaHost *host, int64_t setting)
{
    int64_t derived = (int64_t)(budget_host_reserve() >> 20);
    int64_t automatic = derived ? MIN(derived, host->memory_mb) : MIN(host->memory_mb / 4, RESERVED_MEMORY_AUTO_MIB);

    if (setting != NOVA_RESERVED_MEMORY_AUTO)
        memory->reserved = host->reserved_memory_mb = setting;
    else if (memory->reserved == host->reserved_memory_mb)
        memory->reserved = host->reserved_memory_mb = automatic;
    else if (memory->reserved >= (int64_t)(budget_bytes() >> 20))
        attention_clear(ATTENTION_RESERVE, "");
}

/* Other traits are the admin's. */
static int set_trait(Rs__PlacementProvider *p, char *trait, bool present, struct arena *arena)
{
    texts_drop(p->traits, &p->n_traits, trait);
    return present ? texts_add(arena, &p->traits, &p->n_traits, trait) : 0;
}

static int put_provider(const struct nova *nova, struct txn *txn, Rs__NovaHost *host, int64_t now_us)
{
    struct arena           *arena = txn->arena;
    Rs__PlacementProvider  *p = txn_edit(txn, PROVIDER, host->id);
    Rs__PlacementInventory *fresh[] = { inventory(arena, "VCPU", host->vcpus, VCPUS_PER_CORE), inventory(arena, "MEMORY_MB", host->memory_mb, 1),
                                        inventory(arena, "DISK_GB", host->disk_gb, 1) };

    if (p == NULL && (p = record_new(arena, &rs__placement_provider__descriptor)) != NULL) {
        p->id = p->root_id = host->id;
        p->created_at = now_us;
    }
    Rs__PlacementInventory **all = p ? arena_array(arena, Rs__PlacementInventory *, p->n_inventories + 3) : NULL;
    if (all == NULL || !fresh[0] || !fresh[1] || !fresh[2])
        return -ENOMEM;
    if (p->n_inventories)
        memcpy(all, p->inventories, p->n_inventories * sizeof *all);
    p->inventories = all;
    p->name = host->name;
    for (int i = 0; i < 3; i++)
        refresh(p, fresh[i]);
    for (size_t i = 0; i < p->n_inventories; i++)
        if (strcmp(p->inventories[i]->resource_class, "MEMORY_MB") == 0)
            reserve_memory(p->inventories[i], host, nova->host.reserved_memory_mib);
    const struct hypervisor_info *info = &nova->life->info;
    if (set_trait(p, TRAIT_TPM_1_2, info->tpm, arena) || set_trait(p, TRAIT_TPM_2_0, info->tpm, arena) || set_trait(p, TRAIT_UEFI, info->uefi, arena))
        return -ENOMEM;
    if (set_trait(p, TRAIT_SECURE_BOOT_2023, info->secure_boot_2023, arena) || set_trait(p, TRAIT_ADDRESS_EMULATED, true, arena) ||
        set_trait(p, TRAIT_ADDRESS_PASSTHROUGH, true, arena))
        return -ENOMEM;
    p->generation++;
    p->updated_at = now_us;
    txn_set(txn, PROVIDER, p->id, &p->base);
    return 0;
}

char *life_cpu_model(const struct nova *nova)
{
    if (nova->host.cpu_model && nova->host.cpu_model[0])
        return (char *)(uintptr_t)nova->host.cpu_model;
    return nova->life->info.kvm ? "host-model" : "";
}

/* Everything that this process knows of its host; what an admin has said of it stays. */
static int describe(struct nova *nova, Rs__NovaHost *host, int64_t now_us)
{
    struct hypervisor_info *info = &nova->life->info;
    const char             *uri = hypervisor_migrate_uri(nova->hypervisor);

    host->name = (char *)(uintptr_t)nova->host.name;
    host->address = (char *)(uintptr_t)(nova->host.migrate_ip ? nova->host.migrate_ip : "127.0.0.1");
    host->vcpus = info->vcpus;
    host->memory_mb = (int64_t)info->memory_mib;
    host->disk_gb = (int64_t)nova->host.disk_gb;
    host->hypervisor_type = info->type;
    host->hypervisor_version = info->version;
    host->cpu_info = info->cpu;
    host->virt_type = info->kvm ? "kvm" : "qemu";
    host->cpu_model = life_cpu_model(nova);
    host->migrate_uri = (char *)(uintptr_t)(uri ? uri : "");
    host->node = nova->options.env->node_id;
    host->started_at = host->leases_at = host->seen_at = now_us;
    host->booted_at = now_us - env_now(nova->options.env) / NS_PER_US;   /* The monotonic clock starts with the machine. */
    return 0;
}

static const struct mirror_record *find_host(const struct nova *nova)
{
    return mirror_get(&nova->rest.mirror, SERVER_HOST, nova->host.name);
}

WAITS static int try_sign(struct nova *nova, char *id, bool whole, struct arena *arena)
{
    int64_t    now_us = env_wall(nova->options.env) / NS_PER_US;
    struct txn txn;

    txn_begin(&txn, &nova->rest.mirror, arena);
    Rs__NovaHost *host = txn_edit(&txn, SERVER_HOST, nova->host.name);
    if (host == NULL && (host = record_new(arena, &rs__nova_host__descriptor)) != NULL) {
        host->id = id;
        host->zone = "nova";
        host->created_at = now_us;
        whole = true;
    }
    int rc = host ? 0 : -ENOMEM;
    if (rc == 0 && whole)
        rc = describe(nova, host, now_us);
    if (rc == 0 && whole)
        rc = put_provider(nova, &txn, host, now_us);
    if (rc)
        return rc;
    host->seen_at = now_us;
    host->trouble = (char *)(uintptr_t)hypervisor_trouble(nova->hypervisor);
    host->trouble_at = host->trouble[0] ? now_us : 0;
    if (nova->life->leaving && !host_is_leaving(host)) {
        host->leaves_at = host->started_at;
        host->leave_revision = nova->rest.mirror.revision;
    }
    txn_set(&txn, SERVER_HOST, nova->host.name, &host->base);
    return txn_commit(&txn);
}

/* 'whole': with all that it has; else only that it is alive. */
WAITS static int sign(struct nova *nova, bool whole)
{
    struct arena arena;
    char         id[UUID_TEXT_MAX];

    uuid_new(nova->options.env, id);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = txn_retry_in(&arena, try_sign(nova, id, whole, &arena));
    arena_done(&arena);
    return rc;
}

/* The control store may be away while the cluster starts. Signing twice does no harm. */
WAITS static int sign_first(struct nova *nova)
{
    for (;;) {
        int rc = sign(nova, true);

        if (rc != -E_UNAVAILABLE && rc != -E_UNSURE && rc != -E_OVERLOAD && rc != -ETIMEDOUT)
            return rc;
        log_info("cloud.waiting", "for=control code=%s", error_name(rc));
        if ((rc = task_sleep(NS_PER_S)) != 0)
            return rc;
    }
}

/* A host that cannot start gives no sign of life, so health learns the cause from this alone. */
WAITS static void report_failed_start(struct nova *nova)
{
    const struct mirror_record *record = find_host(nova);
    int64_t                     now_us = env_wall(nova->options.env) / NS_PER_US;
    struct arena                arena;
    struct txn                  txn;

    if (!record || !nova->hypervisor || !hypervisor_trouble(nova->hypervisor)[0])
        return;
    Rs__NovaHost host = *SERVER_HOST_OF(record);
    if (llabs(now_us - host.trouble_at) < SERVER_ALIVE_S * (NS_PER_S / NS_PER_US))
        return;
    host.trouble = (char *)(uintptr_t)hypervisor_trouble(nova->hypervisor);
    host.trouble_at = now_us;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    txn_begin(&txn, &nova->rest.mirror, &arena);
    txn_replace(&txn, record, &host.base);
    (void)txn_commit(&txn);   /* The next attempt to start reports again. */
    arena_done(&arena);
}

/* Of servers that went, or moved away. */
static void drop_notes(struct nova *nova)
{
    for (struct life_note *n = nova->life->notes, *next; n; n = next) {
        const struct mirror_record *record = mirror_get(&nova->rest.mirror, SERVER, n->id);
        next = n->next;
        if (record == NULL || strcmp(SERVER_OF(record)->host, nova->host.name) != 0)
            take_note(nova->life, n->id);
    }
}

static bool has_news(const struct nova *nova)
{
    const struct mirror_record *record = find_host(nova);
    const Rs__NovaHost         *host = record ? SERVER_HOST_OF(record) : NULL;

    return host && (strcmp(host->trouble, hypervisor_trouble(nova->hypervisor)) != 0 || (nova->life->leaving && !host_is_leaving(host)));
}

/* When the clocks jump, the last sign of life looks old, so the next is due at once. */
WAITS static int await_sign(struct nova *nova, int64_t due)
{
    struct env *env = nova->options.env;
    int64_t     began = env_now(env);
    int         rc = 0;

    /* The wait goes by the clock, so a heartbeat that fell due during a freeze is sent at once. */
    while (rc == 0 && env_now(env) < due) {
        rc = task_sleep(NS_PER_S);
        if (env_wall_stepped(env, began - NS_PER_S) || has_news(nova))
            break;
    }
    return rc;
}

/* A sign that has failed is repeated soon. Otherwise a host could count as down after it has returned from an outage. */
WAITS static void live(void *arg)
{
    enum { RETRY_S = 2 };
    struct nova *nova = arg;
    struct env  *env = nova->options.env;
    int64_t      due = env_now(env) + SERVER_ALIVE_S * NS_PER_S;

    while (await_sign(nova, due) == 0) {
        due = env_now(env) + SERVER_ALIVE_S * NS_PER_S;   /* The period begins before the commit, which may be slow. */
        if (sign(nova, find_host(nova) == NULL))          /* An admin may have deleted it. */
            due = env_now(env) + RETRY_S * NS_PER_S;
    }
}

/* Apart from the signs of life, which must go on while libvirt hangs. */
WAITS static void look_rounds(void *arg)
{
    struct nova *nova = arg;

    while (task_sleep(SERVER_ALIVE_S * NS_PER_S) == 0) {
        struct error err;
        drop_notes(nova);
        look_round(nova, compare, &err);
        life_pci_check(nova);
    }
}

/* --- Beginning and end. --- */

WAITS static int start_hypervisor(struct nova *nova, struct error *err)
{
    const struct nova_host_options *host = &nova->host;
    const struct hypervisor_options options = {
        .env = nova->options.env, .directory = host->directory, .netns = host->netns, .virt_type = host->virt_type, .nbd_socket = host->nbd_socket,
        .migrate_ip = host->migrate_ip, .migrate_port = host->migrate_port, .server_tls = host->server_tls, .client_tls = host->client_tls,
        .keep = host->keep, .changed = on_guest, .reconnect = on_reconnect, .admits = admits, .ctx = nova,
        .cpu_model = host->cpu_model, .shutdown_ms = shutdown_ms, .awaiting = on_awaiting, .force_stop = host->force_stop,
        .secure_boot_certificates = host->secure_boot_certificates,
    };
    int rc = hypervisor_start(&options, &nova->hypervisor, err);

    if (rc == 0)
        rc = hypervisor_info(nova->hypervisor, &nova->life->info);
    if (rc)
        return rc;
    if (host->reserved_memory_mib >= (int64_t)nova->life->info.memory_mib)
        return error_set(err, -EINVAL, "the reserved memory, %lld MiB, leaves nothing of this host's %llu MiB for servers",
                         (long long)host->reserved_memory_mib, (unsigned long long)nova->life->info.memory_mib);
    log_info("host.accelerator", "servers=\"%s\"", nova->life->info.accelerator);
    return 0;
}

const char *nova_host_accelerator(const struct nova *nova)
{
    return nova->hypervisor ? nova->life->info.accelerator : NULL;
}

uint32_t nova_host_servers(const struct nova *nova)
{
    uint32_t count = 0;

    for (const struct mirror_record *r = nova->rest.mirror.first[SERVER]; r && nova->host.name; r = r->after)
        count += strcmp(SERVER_OF(r)->host, nova->host.name) == 0 || strcmp(SERVER_OF(r)->target_host, nova->host.name) == 0;
    return count;
}

int nova_host_start(struct nova *nova, const struct nova_host_options *options, struct error *err)
{
    struct agent_options work = { .mirror = &nova->rest.mirror, .name = "servers", .kind = SERVER, .wants = wants, .make = life_work, .ctx = nova };

    nova->host = *options;
    if (nova->silent)   /* An earlier start failed. */
        nova_tell_start(nova);
    int rc = env_mkdir(nova->options.env, options->directory);
    if (rc == 0)
        rc = lease_start(nova, err);
    if (rc == 0)
        rc = start_hypervisor(nova, err);
    if (rc == 0) {
        note_all(nova);
        rc = look_round(nova, compare, err);
    }
    if (rc == 0)
        rc = sign_first(nova);
    if (rc == 0)
        rc = life_volumes_start(nova, err);
    if (rc == 0)
        rc = agent_start(&work, &nova->life->work);
    if (rc == 0)
        rc = task_spawn(nova->options.env->sched, &nova->life->tasks, "host", live, nova);
    if (rc == 0)
        rc = task_spawn(nova->options.env->sched, &nova->life->tasks, "host.look", look_rounds, nova);
    if (rc == 0)
        rc = task_spawn(nova->options.env->sched, &nova->life->tasks, "host.firmware", life_firmware_follow, nova);
    if (rc == 0) {
        lease_serve(nova);
        log_info("host.started", "host=%s vcpus=%u memory_mib=%llu", options->name, nova->life->info.vcpus, (unsigned long long)nova->life->info.memory_mib);
        return 0;
    }
    if (err->text[0] == '\0')
        error_set(err, rc, "%s", error_text(rc));
    report_failed_start(nova);
    nova_host_stop(nova);
    return rc;
}

void nova_host_stop(struct nova *nova)
{
    if (nova->life == NULL)
        return;
    while (nova->life->stopping.count)   /* A signal may come while the cluster shuts down. */
        wait_group_wait_shielded(&nova->life->stopping);
    wait_group_add(&nova->life->stopping, 1);
    nova->life->work = agent_stop(nova->life->work);
    task_group_close(&nova->life->tasks);
    task_group_init(&nova->life->tasks, nova->options.env->sched);
    life_volumes_stop(nova);
    while (nova->life->notes)
        take_note(nova->life, nova->life->notes->id);
    nova_tell_stop(nova);
    if (nova->hypervisor && !nova->host.keep)
        guests_shut_down(nova->hypervisor);
    lease_stop(nova);
    life_firmware_stop(nova);
    nova->hypervisor = hypervisor_stop(nova->hypervisor);
    nova->host = (struct nova_host_options) { 0 };
    wait_group_done(&nova->life->stopping);
}
