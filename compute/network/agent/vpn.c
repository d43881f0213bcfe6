/* The task that turns site connections into tunnels, has them supervised and reports their state. See vpn.h. */
#include "compute/network/agent/vpn.h"

#include <inttypes.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/log.h"
#include "base/record.h"
#include "compute/network/agent/charon.h"
#include "compute/network/agent/private.h"
#include "compute/network/agent/vici.h"

enum { LOOK_MS = 500, PATIENCE_MIN_S = 2, ARENA_BYTES = 16 * 1024 * 1024 };

/* --- A connection in strongSwan's terms. --- */

static json_t *seconds(int64_t value)
{
    return json_sprintf("%" PRId64 "s", value);
}

static json_t *selectors(const struct prefix *prefixes, uint32_t count)
{
    json_t *list = json_array();
    char text[PREFIX_TEXT_MAX];

    for (uint32_t i = 0; i < count; i++)
        json_array_append_new(list, json_string(prefix_text(prefixes[i], text)));
    return list;
}

/* IKEv2 takes all endpoints in one CHILD_SA, IKEv1 one pair in each. */
static json_t *children_of(const struct tunnel *t, const Rs__VpnPolicy *ipsec, bool v1)
{
    uint32_t locals = v1 ? 1 : t->local.count, peers = v1 ? 1 : t->peer.count;
    char proposal[VPN_PROPOSAL_MAX], name[TUNNEL_NAME_MAX + 32];

    if (vpn_proposal(ipsec, proposal))
        return NULL;
    json_t *children = json_object();
    for (uint32_t l = 0; l < t->local.count; l += locals) {
        for (uint32_t p = 0; p < t->peer.count; p += peers) {
            snprintf(name, sizeof name, "%s-%u-%u", t->name, l, p);
            json_object_set_new(children, name,
                                json_pack("{s:o, s:o, s:[s], s:o, s:o}", "local_ts",
                                          selectors(&t->local.prefix[l], locals), "remote_ts",
                                          selectors(&t->peer.prefix[p], peers), "esp_proposals", proposal,
                                          "life_time", seconds(ipsec->lifetime_s), "rekey_time",
                                          seconds(ipsec->lifetime_s * 9 / 10)));
        }
    }
    return children;
}

/* NULL: something that it needs is missing. */
static json_t *config_of(const struct mirror *mirror, const Rs__VpnConnection *c, const struct tunnel *t)
{
    const struct mirror_record *ike_record = mirror_get(mirror, VPN_IKE_POLICY, c->ikepolicy_id);
    const struct mirror_record *ipsec = mirror_get(mirror, VPN_IPSEC_POLICY, c->ipsecpolicy_id);
    const char *address = vpn_external_address(mirror, c->router_id, strchr(c->peer_address, ':') ? 6 : 4);
    char proposal[VPN_PROPOSAL_MAX];

    if (!ike_record || !ipsec || !address || !t->local.count || !t->peer.count ||
        vpn_proposal(VPN_POLICY_OF(ike_record), proposal))
        return NULL;
    const Rs__VpnPolicy *ike = VPN_POLICY_OF(ike_record);
    bool v1 = strcmp(ike->ike_version, "v1") == 0, dpd = strcmp(c->dpd_action, "disabled") != 0;
    return json_pack("{s:s, s:[s], s:[s], s:[s], s:s, s:o, s:o, s:o, s:o, s:{s:s, s:s}, s:{s:s, s:s}, s:o}",
                     "version", v1 ? "1" : "2", "local_addrs", address, "remote_addrs", c->peer_address,
                     "proposals", proposal, "mobike", "no", "rekey_time", seconds(ike->lifetime_s * 9 / 10),
                     "over_time", seconds(ike->lifetime_s / 10), "dpd_delay",
                     seconds(dpd ? c->dpd_interval_s : 0), "dpd_timeout", seconds(c->dpd_timeout_s), "local",
                     "auth", "psk", "id", c->local_id[0] ? c->local_id : address, "remote", "auth", "psk",
                     "id", c->peer_id, "children", children_of(t, VPN_POLICY_OF(ipsec), v1));
}

/* Names show in logs, so the digest covers the sealed key and not the key itself. */
static bool name_tunnel(const struct mirror *mirror, const Rs__VpnConnection *c, struct tunnel *t)
{
    const struct mirror_record *sealed = mirror_get(mirror, SEALED, c->id);
    struct text text = {.limit = VICI_PACKET_MAX};
    json_t *unnamed = config_of(mirror, c, t);

    vici_encode(unnamed, &text);
    if (sealed)
        text_add(&text, pb_slice(MIRROR_MESSAGE(sealed, Rs__NeutronSealed)->master_box));
    bool named = unnamed && sealed && !text.failed;
    if (named)
        snprintf(t->name, sizeof t->name, "%s-%016" PRIx64, t->id,
                 (uint64_t)XXH3_64bits(text.data, text.size));
    json_decref(unnamed);
    text_done(&text);
    return named;
}

/* The peer alone owns the key: one that we owned too would be accepted from every peer of the router. */
static int open_key(struct network_agent *a, const Rs__VpnConnection *c, struct tunnel *t)
{
    struct arena arena;
    struct slice psk;

    arena_init(&arena, ARENA_BYTES);
    int rc = sealed_open(a->mirror, &a->key, c->id, &arena, &psk);
    if (rc == 0) {
        t->key = json_pack("{s:s, s:s, s:s%, s:[s]}", "id", t->name, "type", "IKE", "data", psk.data,
                           psk.size, "owners", c->peer_id);
        OPENSSL_cleanse((void *)psk.data, psk.size);
        rc = t->key ? 0 : -ENOMEM;
    }
    arena_done(&arena);
    return rc;
}

/* --- The plan. --- */

static struct charon *charon_of(struct charon *list, const char *router_id)
{
    while (list && strcmp(list->router_id, router_id) != 0)
        list = list->next;
    return list;
}

static void plan_tunnel(struct network_agent *a, const Rs__VpnConnection *c, const struct charon *before,
                        struct tunnel *t)
{
    const struct mirror_record *service = mirror_get(a->mirror, VPN_SERVICE, c->vpnservice_id);

    if (!c->admin_state_up || !service || !VPN_SERVICE_OF(service)->admin_state_up)
        return;
    vpn_local_side(a->mirror, c, &t->local);
    vpn_peer_side(a->mirror, c, &t->peer);
    if (!name_tunnel(a->mirror, c, t)) {
        snprintf(t->error, sizeof t->error,
                 "The router has no external address for the peer, or a part is missing.");
        return;
    }
    for (const struct tunnel *old = before ? before->tunnels : NULL; old; old = old->next) {
        if (strcmp(old->name, t->name) != 0)
            continue;
        t->state = old->state;
        t->state.was_up &= old->revision == t->revision; /* Any update reconnects one that DPD has cleared. */
        t->key = json_incref(old->key);
    }
    int rc = t->key ? 0 : open_key(a, c, t);
    if (rc == -EAGAIN)
        t->state.why_down = "The router's host waits for the pre-shared key.";
    else if (rc)
        snprintf(t->error, sizeof t->error, "The pre-shared key cannot be opened: %s.", error_text(rc));
    if (rc)
        return;
    int64_t patience_s = c->dpd_timeout_s - c->dpd_interval_s;
    t->patience = (patience_s > PATIENCE_MIN_S ? patience_s : PATIENCE_MIN_S) * NS_PER_S;
    t->initiates = strcmp(c->initiator, "bi-directional") == 0;
    t->reconnects = !rest_is_word("clear restart-by-peer", slice_str(c->dpd_action));
    t->config = config_of(a->mirror, c, t);
}

static void free_plan(struct charon *plan)
{
    while (plan) {
        struct charon *charon = plan;
        plan = charon->next;
        while (charon->tunnels) {
            struct tunnel *t = charon->tunnels;
            charon->tunnels = t->next;
            json_decref(t->config);
            json_decref(t->key);
            free(t);
        }
        free(charon);
    }
}

static bool add_tunnel(struct network_agent *a, const struct want_vpn *vpn, struct charon **plan)
{
    const struct mirror_record *record = mirror_get(a->mirror, VPN_CONNECTION, vpn->id);
    const struct charon *before = charon_of(a->charons, vpn->space->id);

    if (!record)
        return true;
    if (!*plan || strcmp((*plan)->router_id, vpn->space->id) != 0) {
        struct charon *charon = calloc(1, sizeof *charon);
        if (!charon)
            return false;
        charon->next = *plan;
        snprintf(charon->router_id, sizeof charon->router_id, "%s", vpn->space->id);
        memcpy(charon->space, vpn->space->name, sizeof charon->space);
        charon->ready = vpn->space->rc == 0;
        if (before)
            charon->state = before->state;
        *plan = charon;
    }
    struct tunnel *t = calloc(1, sizeof *t);
    if (!t)
        return false;
    t->next = (*plan)->tunnels;
    (*plan)->tunnels = t;
    memcpy(t->id, vpn->id, sizeof t->id);
    t->revision = vpn->revision;
    plan_tunnel(a, VPN_CONNECTION_OF(record), before, t);
    if (vpn->space->rc)
        snprintf(t->error, sizeof t->error, "The host cannot set up the router: %s.",
                 error_text(vpn->space->rc));
    return true;
}

static bool replan(struct network_agent *a)
{
    struct charon *plan = NULL;

    for (const struct want_vpn *vpn = a->want->vpns; vpn; vpn = vpn->next) {
        if (!add_tunnel(a, vpn, &plan)) {
            free_plan(plan);
            return false;
        }
    }
    free_plan(a->charons);
    a->charons = plan;
    return true;
}

/* --- The report. --- */

static void describe(const struct tunnel *t, Rs__VpnConnectionReport *report)
{
    report->id = (char *)t->id;
    report->revision = t->revision;
    report->status = "DOWN";
    if (t->error[0]) {
        report->status = "ERROR";
        report->reason = (char *)t->error;
    } else if (t->config && t->state.up) {
        report->status = "ACTIVE";
    } else if (t->state.why_down) {
        report->reason = (char *)t->state.why_down;
    } else if (t->initiates && (t->reconnects || !t->state.was_up)) {
        report->reason = "It is connecting.";
    } else {
        report->reason = "It waits for the peer to connect.";
    }
}

static bool fill_report(const struct charon *plan, struct arena *arena, Rs__VpnReport *report)
{
    size_t count = 0;

    for (const struct charon *charon = plan; charon; charon = charon->next)
        for (const struct tunnel *t = charon->tunnels; t; t = t->next)
            count++;
    report->connections = arena_array(arena, Rs__VpnConnectionReport *, count + 1);
    if (!report->connections)
        return false;
    for (const struct charon *charon = plan; charon; charon = charon->next) {
        for (const struct tunnel *t = charon->tunnels; t; t = t->next) {
            Rs__VpnConnectionReport *one = record_new(arena, &rs__vpn_connection_report__descriptor);
            if (!one)
                return false;
            describe(t, one);
            report->connections[report->n_connections++] = one;
        }
    }
    return true;
}

/* Reads the plan only before it waits. */
WAITS static int report_once(struct network_agent *a, struct arena *arena)
{
    const struct mirror_record *old = mirror_get(a->mirror, VPN_REPORT, a->options.host);
    Rs__VpnReport report = RS__VPN_REPORT__INIT;

    if (!a->charons && (!old || !VPN_REPORT_OF(old)->n_connections))
        return 0;
    struct txn *txn = arena_new(arena, struct txn);
    if (!txn || !fill_report(a->charons, arena, &report))
        return -ENOMEM;
    if (old && slice_equal(record_pack(arena, old->message), record_pack(arena, &report.base)))
        return 0;
    txn_begin(txn, a->mirror, arena);
    txn_set(txn, VPN_REPORT, a->options.host, &report.base);
    return txn_commit(txn);
}

/* A task of its own, so that tunnels are supervised while the control store is out. */
WAITS static void report_run(void *agent)
{
    struct network_agent *a = agent;
    struct arena arena;
    int last_rc = 0;

    while (event_wait(&a->tunnels_seen, TASK_FOREVER) == 0) {
        event_clear(&a->tunnels_seen);
        if (a->tunnels_busy)
            continue;
        arena_init(&arena, ARENA_BYTES);
        int rc = report_once(a, &arena);
        arena_done(&arena);
        if (rc && rc != last_rc && rc != -E_CONDITION && !task_cancelled())
            log_warn("vpn.report", "host=%s error=%s", a->options.host, error_name(rc));
        last_rc = rc;
    }
}

/* --- The task. --- */

struct job {
    struct charon *plan;
    const char *directory;
    bool sweep, outlive;
    int64_t now;
};

static void supervise(void *arg)
{
    const struct job *job = arg;

    for (struct charon *charon = job->plan; charon; charon = charon->next)
        if (charon->ready)
            charon_sync(charon, job->directory, job->outlive, job->now);
    if (job->sweep)
        charon_sweep(job->plan, job->directory);
}

void network_vpn_run(void *agent)
{
    struct network_agent *a = agent;
    bool swept = false;

    while (task_spawn(a->env->sched, &a->tasks, "network.vpn_report", report_run, a) != 0 &&
           !task_cancelled())
        task_sleep(LOOK_MS * NS_PER_MS);
    while (!task_cancelled()) {
        struct job job = {.directory = a->options.directory, .outlive = a->options.keep};
        if (event_wait(&a->round_ended, a->charons ? env_now(a->env) + LOOK_MS * NS_PER_MS : TASK_FOREVER) ==
            0) {
            event_clear(&a->round_ended);
            job.sweep = a->charons || !swept;
            if (!replan(a))
                continue;
        }
        job.plan = a->charons;
        job.now = env_now(a->env);
        a->tunnels_busy = true;
        if (job.plan || job.sweep)
            swept |= env_work(a->env, WORK_IO, supervise, &job) == 0 && job.sweep;
        a->tunnels_busy = false;
        event_set(&a->tunnels_seen);
        task_yield(); /* The report reads the plan before the next job takes it. */
    }
}

void network_vpn_end(struct network_agent *a)
{
    struct job job = {.directory = a->options.directory, .sweep = true};

    if (!a->options.keep)
        env_work(a->env, WORK_IO, supervise, &job);
    free_plan(a->charons);
    a->charons = NULL;
}
