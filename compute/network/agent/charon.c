/* Brings the tunnels of a router's strongSwan in line with what is wanted, and reads their state. See charon.h. */
#include "compute/network/agent/charon.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/log.h"
#include "compute/network/agent/netlink.h"
#include "compute/network/agent/space.h"
#include "compute/network/agent/vici.h"

enum { RETRY_S = 5, CONNECT_S = 20 };

#define NO_ANSWER "The peer does not answer."

struct session {
    struct charon *charon;
    int fd;
    int64_t now;
    json_t *sas; /* Each is {NAME: IKE_SA}. */
    int rc;      /* Not 0: the daemon no longer answers. */
};

/* False: it failed. A refusal becomes the tunnel's error, if one is given. */
static bool command(struct session *s, struct tunnel *tunnel, const char *name, json_t *request,
                    json_t **ret_reply)
{
    struct error err = {0};

    if (s->rc) {
        json_decref(request);
        return false;
    }
    int rc = vici_call(s->fd, name, request, ret_reply, &err);
    if (rc == -EINVAL && tunnel)
        snprintf(tunnel->error, sizeof tunnel->error, "strongSwan refuses it: %.200s", err.text);
    if (rc && rc != -EINVAL) {
        s->rc = rc;
        s->charon->state.failure = err;
    }
    return rc == 0;
}

/* The names of a tunnel's CHILD_SAs begin with its own. */
static struct tunnel *tunnel_named(const struct session *s, const char *name)
{
    struct tunnel *t = s->charon->tunnels;

    while (t && !(t->config && slice_starts(slice_str(name), slice_str(t->name))))
        t = t->next;
    return t;
}

/* --- Configuration. --- */

static void unload_others(struct session *s, const json_t *names, const char *unload, const char *key)
{
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        if (name && !tunnel_named(s, name))
            command(s, NULL, unload, json_pack("{s:s}", key, name), NULL);
    }
}

/* Such a flow began before the connection existed, and would stay translated as long as it sends. */
static bool is_translated(void *tunnel, const struct netlink_flow *flow)
{
    const struct tunnel *t = tunnel;

    return !ip_equal(flow->from, flow->reply_to) && vpn_side_has(&t->local, flow->from) &&
           vpn_side_has(&t->peer, flow->to);
}

static void load(struct session *s)
{
    json_t *conns = NULL, *keys = NULL;

    command(s, NULL, "get-conns", json_object(), &conns);
    command(s, NULL, "get-shared", json_object(), &keys);
    unload_others(s, json_object_get(conns, "conns"), "unload-conn", "name");
    unload_others(s, json_object_get(keys, "keys"), "unload-shared", "id");
    for (struct tunnel *t = s->charon->tunnels; t; t = t->next) {
        if (!t->config)
            continue;
        t->error[0] = '\0';
        if (!json_has_text(json_object_get(keys, "keys"), t->name) &&
            !command(s, t, "load-shared", json_incref(t->key), NULL))
            continue;
        if (json_has_text(json_object_get(conns, "conns"), t->name))
            continue;
        netlink_flows_end(is_translated, t, NULL);
        if (command(s, t, "load-conn", json_pack("{s:O}", t->name, t->config), NULL))
            t->state = (struct tunnel_state){0};
    }
    json_decref(conns);
    json_decref(keys);
}

/* --- Security associations. --- */

static json_t *sa_at(const struct session *s, size_t i, const char **ret_name)
{
    void *first = json_object_iter(json_array_get(s->sas, i));

    *ret_name = first ? json_object_iter_key(first) : "";
    return json_object_iter_value(first);
}

/* Without waiting for the peer. The SA is emptied, so that nothing later counts on it. */
static void terminate(struct session *s, const char *kind, json_t *sa)
{
    command(s, NULL, "terminate",
            json_pack("{s:s, s:s, s:s}", kind, json_text_of(sa, "uniqueid"), "force", "yes", "timeout", "-1"),
            NULL);
    json_object_clear(sa);
}

static void terminate_others(struct session *s)
{
    for (size_t i = 0; i < json_array_size(s->sas); i++) {
        const char *name, *key;
        json_t *sa = sa_at(s, i, &name), *child;
        bool answering =
            strcmp(json_text_of(sa, "state"), "CONNECTING") == 0 && !json_object_get(sa, "initiator");
        if (!tunnel_named(s, name) && !answering)
            terminate(s, "ike-id", sa);
        /* Tunnels to one peer may share an IKE_SA. */
        json_object_foreach(json_object_get(sa, "child-sas"), key, child)
            if (!tunnel_named(s, json_text_of(child, "name")) &&
                strcmp(json_text_of(child, "state"), "INSTALLED") == 0)
                terminate(s, "child-id", child);
    }
}

/* Ends the tunnel's IKE_SA if its peer has left a request unanswered for too long. True: one is still open. */
static bool awaits_peer(struct session *s, struct tunnel *t)
{
    for (size_t i = 0; i < json_array_size(s->sas); i++) {
        const char *name;
        json_t *sa = sa_at(s, i, &name);
        if (strcmp(name, t->name) != 0 || !json_array_size(json_object_get(sa, "tasks-active")))
            continue;
        uint64_t id = strtoull(json_text_of(sa, "uniqueid"), NULL, 10);
        if (!t->state.waiting_since || t->state.waiting_sa != id) {
            t->state.waiting_since = s->now;
            t->state.waiting_sa = id;
        }
        bool connecting = strcmp(json_text_of(sa, "state"), "CONNECTING") == 0;
        int64_t waited = s->now - t->state.waiting_since;
        if (connecting && waited > RETRY_S * NS_PER_S && !t->state.why_down)
            t->state.why_down = NO_ANSWER;
        if (waited < (connecting ? CONNECT_S * NS_PER_S : t->patience))
            return true;
        terminate(s, "ike-id", sa);
        t->state.why_down = NO_ANSWER;
    }
    t->state.waiting_since = 0;
    return false;
}

static bool is_installed(const struct session *s, const char *child_name)
{
    for (size_t i = 0; i < json_array_size(s->sas); i++) {
        const char *name, *key;
        json_t *child;
        json_object_foreach(json_object_get(sa_at(s, i, &name), "child-sas"), key, child)
            if (strcmp(json_text_of(child, "name"), child_name) == 0 &&
                rest_is_word("INSTALLED REKEYING REKEYED UPDATING", slice_str(json_text_of(child, "state"))))
                return true;
    }
    return false;
}

static void tend(struct session *s, struct tunnel *t)
{
    struct tunnel_state *state = &t->state;
    bool busy = awaits_peer(s, t);
    bool initiates = t->initiates && !busy && s->now >= state->next_try && (t->reconnects || !state->was_up);
    const char *name;
    json_t *child;

    state->up = true;
    json_object_foreach(json_object_get(t->config, "children"), name, child) {
        if (is_installed(s, name))
            continue;
        state->up = false;
        if (!initiates)
            continue;
        command(s, NULL, "initiate",
                json_pack("{s:s, s:s, s:s}", "ike", t->name, "child", name, "timeout", "-1"), NULL);
        state->next_try = s->now + RETRY_S * NS_PER_S;
    }
    if (!state->up)
        return;
    state->was_up = true;
    state->why_down = NULL;
}

static int converse(struct charon *charon, const char *directory, bool outlive, int64_t now)
{
    struct session s = {.charon = charon, .now = now};
    int rc = charon_open(charon, directory, outlive, now, &s.fd);

    if (rc)
        return rc;
    charon_read_log(charon, directory);
    load(&s);
    if (s.rc == 0)
        s.rc = vici_list(s.fd, "list-sas", "list-sa", &s.sas, &charon->state.failure);
    terminate_others(&s);
    for (struct tunnel *t = charon->tunnels; t; t = t->next)
        if (t->config && !t->error[0])
            tend(&s, t);
    json_decref(s.sas);
    close(s.fd);
    if (s.rc)
        charon_kill(charon, directory);
    return s.rc;
}

void charon_sync(struct charon *charon, const char *directory, bool outlive, int64_t now)
{
    struct error *failure = &charon->state.failure;
    bool failed_before = failure->code != 0;
    int back, rc = space_enter(charon->space, &back);

    if (rc == 0) {
        rc = converse(charon, directory, outlive, now);
        space_leave(back);
    } else {
        error_set(failure, rc, "the router's namespace is missing");
    }
    if (rc == 0) {
        *failure = (struct error){0};
        return;
    }
    if (!failed_before)
        log_warn("vpn.failed", "router=%s why=\"%s\"", charon->router_id, failure->text);
    for (struct tunnel *t = charon->tunnels; t; t = t->next)
        if (t->config)
            snprintf(t->error, sizeof t->error, "strongSwan failed: %.200s", failure->text);
}
