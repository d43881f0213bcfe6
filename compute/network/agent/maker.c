/* compute/network/agent/maker.c - see maker.h.
 *
 * It makes and removes the namespaces and their servers; reconcile.c sets up what is inside one. */
#include "compute/network/agent/maker.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/daemon.h"
#include "base/log.h"
#include "compute/network/agent/announce.h"
#include "compute/network/agent/balancer.h"
#include "compute/network/agent/dns_relay.h"
#include "compute/network/agent/nat.h"
#include "compute/network/agent/netlink.h"
#include "compute/network/agent/reconcile.h"
#include "compute/network/agent/router_flows.h"
#include "compute/network/agent/server.h"
#include "compute/network/agent/space.h"
#include "compute/network/agent/tunnels.h"

enum { METADATA_PORT = 80 };
#define DIRECTORY_NOTE "ringstack:"    /* At "lo" of the main namespace in `dev`. */

/* --- One namespace. --- */

static int listen_for_metadata(struct made *made)
{
    struct sockaddr_in to = { .sin_family = AF_INET, .sin_port = htons(METADATA_PORT) };
    int                one = 1, fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    if (fd < 0)
        return -errno;
    inet_pton(AF_INET, WANT_METADATA, &to.sin_addr);
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
    if (bind(fd, (struct sockaddr *)&to, sizeof to) != 0 || listen(fd, SOMAXCONN) != 0) {
        int rc = -errno;
        close(fd);
        return rc;
    }
    made->metadata = fd;
    return 0;
}

static bool wants_nat(const struct want_space *space) { return space->type == WANT_MACHINE && space->rules.size; }

/* The bridges' frames pass the filters of IP only when this is on. */
static int join_filters(const struct made *made, struct error *err)
{
    space_load_bridge_filter();
    int rc = reconcile_sysctl(made, "net/bridge/bridge-nf-call-iptables");
    if (rc == 0)
        rc = reconcile_sysctl(made, "net/bridge/bridge-nf-call-ip6tables");
    return rc ? error_set(err, rc, "security groups need the kernel's br_netfilter (modprobe br_netfilter): %s", error_text(rc)) : 0;
}

/* May the links, addresses, routes or FDB differ from what is wanted? The main namespace has ends in others, whose changes it is not told of. */
static bool needs_drawing(struct made *made)
{
    return monitor_take(made->monitor, MONITOR_LINKS) || !made->drawn || !made->auditing || (made->type == WANT_MAIN && made->monitor);
}

static int settle_inside(struct maker *maker, struct made *made, struct want_space *space, struct error *err)
{
    bool repaired = false;
    int  rc = 0;

    if (made->monitor == NULL && space->links && (made->monitor = monitor_open(space->type == WANT_MAIN)) == NULL)
        return error_set(err, -errno, "cannot watch the namespace: %s", error_text(errno));
    if (wants_nat(space) && (rc = nat_prepare(maker->netns, space, err)) != 0)
        return rc;
    bool news = made->rules != reconcile_rules_hash(space);
    made->auditing = made->links == space->hash;
    if (space->metered || made->meter_count)
        meter_read(made);              /* Before rules are loaded anew. */
    if (space->type == WANT_MAIN)
        made->ruleset.uncounted = &maker->gate_commits;
    if ((monitor_take(made->monitor, MONITOR_RULES) || !made->drawn || !made->auditing) &&
        (rc = ruleset_verify(&made->ruleset, made->name, &repaired, err)) != 0)
        return rc;
    made->flows_due |= space->type == WANT_ROUTER && (news || repaired);
    if (space->type == WANT_MAIN && space->links && (rc = join_filters(made, err)) != 0)
        return rc;
    if ((needs_drawing(made) || news) && (rc = reconcile_space(maker, made, space, err)) != 0)
        return rc;
    made->links = space->hash;
    made->drawn = !made->partial;
    if (made->flows_due)
        made->flows_due = netlink_flows_end(router_flow_is_stale, space, NULL) < 0;
    if ((space->type == WANT_ROUTER || space->type == WANT_DHCP) && made->metadata < 0 && made->listener == NULL)
        rc = listen_for_metadata(made);
    if (rc == 0)
        rc = server_sync(maker, made, space, err);
    monitor_server(made->monitor, made->server);
    return rc == 0 && wants_nat(space) ? nat_enable(maker->netns, space, err) : rc;
}

struct made *made_free(struct made *made)
{
    if (made->metadata >= 0)
        close(made->metadata);
    text_done(&made->ruleset.loaded);
    dns_relay_close(made->relay);
    monitor_close(made->monitor);
    free(made->meters);
    free(made);
    return NULL;
}

static struct made *made_of(struct maker *maker, const struct want_space *space)
{
    struct made **at = &maker->made;

    while (*at && !((*at)->type == space->type && strcmp((*at)->name, space->name) == 0))
        at = &(*at)->next;
    if (*at == NULL && (*at = calloc(1, sizeof **at))) {
        (*at)->type = space->type;
        (*at)->metadata = -1;
        (*at)->rules = MADE_UNKNOWN;
        (*at)->limited = true;         /* By an earlier process. */
        snprintf((*at)->name, sizeof (*at)->name, "%s", space->name);
        snprintf((*at)->id, sizeof (*at)->id, "%s", space->id);
    }
    return *at;
}

static int sync_space(struct maker *maker, struct want_space *space, struct error *err)
{
    struct made *made = made_of(maker, space);
    int          back, rc = made ? space_enter(space->name, &back) : -ENOMEM;

    if (rc == 0) {
        rc = settle_inside(maker, made, space, err);
        space_leave(back);
        /* A link was removed during the round. The next one restores it, but follows a failure and so is no audit. */
        if (rc == -ENODEV && made->auditing)
            monitor_repaired(made->name, "links");
    }
    if (made && !ip_equal(made->relay_address, space->relay)) {
        made->relay = dns_relay_close(made->relay);
        made->relay_address = space->relay;
    }
    if (rc == 0 && space->relay.version && !made->relay && (rc = dns_relay_open(space->name, space->relay, &made->relay)) != 0)
        error_set(err, rc, "cannot relay DNS queries: %s", error_text(rc));
    if (made)
        made->wanted = true;
    if (rc && made)
        made->links = 0;
    return rc;
}

/* --- The table that guards the tunnels, in the machine's namespace. --- */

static int guard_tunnels(struct maker *maker, struct slice rules, struct error *err)
{
    bool repaired;
    int  back, rc = space_enter("", &back);

    if (rc)
        return rc;
    if (maker->tunnels_monitor == NULL && (maker->tunnels_monitor = monitor_open_rules()) == NULL)
        rc = -errno;
    monitor_take(maker->tunnels_monitor, MONITOR_RULES);
    if (rc == 0)
        rc = ruleset_verify(&maker->tunnels, "", &repaired, err);
    if (rc == 0 && !slice_equal(text_slice(&maker->tunnels.loaded), rules))
        rc = ruleset_load(&maker->tunnels, "", rules, err);
    space_leave(back);
    return rc;
}

static void forget_tunnels(struct maker *maker)
{
    text_done(&maker->tunnels.loaded);
    maker->tunnels = (struct ruleset) { 0 };
    maker->tunnels_monitor = monitor_close(maker->tunnels_monitor);
}

/* Once no tunnel is left. An earlier process that made the main namespace may have made the table too. */
static void unguard_tunnels(struct maker *maker)
{
    char         command[2 * WANT_NAME_MAX + sizeof TUNNEL_TABLE_RESET];
    struct error err = { 0 };
    int          back;

    if (!maker->netns || !(maker->tunnels_monitor || (!maker->begun && space_exists(maker->netns))) || space_enter("", &back) != 0)
        return;
    snprintf(command, sizeof command, TUNNEL_TABLE_RESET, maker->netns, maker->netns);
    if (ruleset_run(slice_str(command), &err) == 0)
        forget_tunnels(maker);
    space_leave(back);
}

/* --- Clouds that died, and whose directory is gone: nobody will take over what they left. --- */

static bool is_orphan(const char *name)
{
    struct netlink     *netlink = NULL;
    struct netlink_link lo;
    int                 back;

    if (space_enter(name, &back) != 0)
        return false;
    bool orphan = netlink_open(&netlink) == 0 && netlink_link_get(netlink, "lo", &lo) == 0 &&
                  strncmp(lo.note, DIRECTORY_NOTE, strlen(DIRECTORY_NOTE)) == 0 && access(lo.note + strlen(DIRECTORY_NOTE), F_OK) != 0 && errno == ENOENT;
    netlink_close(netlink);
    space_leave(back);
    return orphan;
}

static void drop_one(void *ctx, const char *name)
{
    (void)ctx;
    daemon_kill_all(HAPROXY_PROGRAM, name);   /* It has given up root, and so did not die with its cloud. */
    space_drop(name);
}

static void look_for_orphan(void *ctx, const char *name)
{
    char prefix[WANT_NAME_MAX];

    (void)ctx;
    if (strspn(name + 3, "0123456789abcdef") != strlen(name + 3) || !is_orphan(name))
        return;                        /* "rs-1f2e3d4c" alone; the others go with it. */
    log_info("network.orphan", "space=%s why=\"its cloud died, and its directory is gone\"", name);
    snprintf(prefix, sizeof prefix, "%s", name);
    nat_undo(prefix);
    space_each(prefix, drop_one, NULL);
}

static int begin_main(const struct maker *maker)
{
    struct netlink     *netlink = NULL;
    struct netlink_link lo;
    char                note[NETLINK_NOTE_MAX];
    bool                fresh = !space_exists(maker->netns);
    int                 back, rc = space_make(maker->netns);

    if (rc == 0 && (fresh || !maker->begun))
        space_remember(maker->netns, maker->directory);
    if (rc || !fresh || maker->keep)
        return rc;
    space_each("rs-", look_for_orphan, NULL);
    if ((rc = space_enter(maker->netns, &back)) != 0)
        return rc;
    if ((size_t)snprintf(note, sizeof note, DIRECTORY_NOTE "%s", maker->directory) < sizeof note && netlink_open(&netlink) == 0 &&
        netlink_link_get(netlink, "lo", &lo) == 0)
        netlink_link_note(netlink, lo.index, note);
    netlink_close(netlink);
    space_leave(back);
    return 0;
}

/* --- All of them. --- */

struct leftovers {
    struct maker      *maker;
    const struct want *want;           /* NULL: nothing is wanted. */
};

static void drop_leftover(void *ctx, const char *name)
{
    const struct leftovers *l = ctx;

    for (const struct want_space *s = l->want ? l->want->spaces : NULL; s; s = s->next)
        if (strcmp(s->name, name) == 0)
            return;
    server_forget(l->maker, name);
    space_drop(name);
}

static void drop_spaces(struct maker *maker, const struct want *want)
{
    static const char *const words[] = { "dhcp", "router", "lb", "share" };
    struct leftovers         l = { maker, want };
    char                     prefix[WANT_NAME_MAX];

    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        snprintf(prefix, sizeof prefix, "%s-%s-", maker->netns ? maker->netns : "rs", words[i]);
        space_each(prefix, drop_leftover, &l);
    }
}

/* A namespace that lost its name gets it back, with all that lives in it. */
static int ensure_space(struct maker *maker, const struct want_space *space)
{
    struct made *made = made_of(maker, space);
    struct stat  held, named;
    char         path[WANT_NAME_MAX + sizeof SPACE_DIRECTORY];

    if (made == NULL)
        return -ENOMEM;
    snprintf(path, sizeof path, SPACE_DIRECTORY "/%s", space->name);
    int fd = monitor_namespace(made->monitor);
    if (fd >= 0 && fstat(fd, &held) == 0 && (stat(path, &named) != 0 || named.st_dev != held.st_dev || named.st_ino != held.st_ino)) {
        int rc = space_name(space->name, fd);
        if (rc == 0)
            monitor_repaired(space->name, "namespace");
        return rc;
    }
    if (space->type == WANT_MAIN)
        return begin_main(maker);
    made->rewire |= !space_exists(space->name);
    return space_make(space->name);
}

static void end_nat(struct maker *maker)
{
    if (maker->netns)
        nat_undo(maker->netns);
}

void maker_run(void *arg)
{
    struct maker_job *job = arg;
    struct maker     *maker = job->maker;
    bool              nat = false;

    for (struct made *m = maker->made; m; m = m->next)
        m->wanted = false;
    for (struct want_space *s = job->want->spaces; s; s = s->next)
        if (s->type != WANT_MACHINE && s->name[0] && (s->links || maker->main || s->type != WANT_MAIN))
            s->rc = ensure_space(maker, s);
    maker->main_made = maker->main && job->want->spaces->rc == 0;
    for (struct want_space *s = job->want->spaces; s; s = s->next) {
        struct error err = { 0 };
        nat |= wants_nat(s);
        if (s->rc == 0 && s->type == WANT_MAIN && s->links == NULL && s->name[0] && !space_exists(s->name))
            continue;                  /* Nothing is wanted, and nothing was made. */
        if (s->rc == 0 && s->type == WANT_MAIN && job->want->tunnel_rules.size)   /* No tunnel is made without its guard. */
            s->rc = guard_tunnels(maker, text_slice(&job->want->tunnel_rules), &err);
        if (s->rc == 0)
            s->rc = sync_space(maker, s, &err);
        if (s->type == WANT_MAIN)
            announce_claims_now(maker->netns, job->want, job->claimed);
        if (s->rc && job->rc == 0) {
            job->rc = s->rc;
            error_set(&job->err, s->rc, "%s%s%s", s->name, s->name[0] ? ": " : "", err.text[0] ? err.text : error_text(s->rc));
        }
    }
    drop_spaces(maker, job->want);
    if (job->want->tunnel_rules.size == 0 && job->want->spaces->rc == 0)
        unguard_tunnels(maker);
    if (!nat)
        end_nat(maker);
    maker->begun = true;
}

/* Everything that has our names in the main namespace. */
static void drop_main(struct maker *maker)
{
    struct want_space nothing = { .type = WANT_MAIN };
    struct made       made = { .rules = MADE_UNKNOWN };
    struct error      err;
    int               back;

    if ((maker->netns && !space_exists(maker->netns)) || space_enter(maker->netns ? maker->netns : "", &back) != 0)
        return;
    int rc = reconcile_space(maker, &made, &nothing, &err);
    text_done(&made.ruleset.loaded);
    space_leave(back);
    if (rc == 0 && maker->netns)
        rc = space_drop(maker->netns);
    if (rc)
        log_warn("network.left", "why=\"not everything could be taken down\" error=%s", error_name(rc));
}

void maker_end(void *arg)
{
    struct maker_job *job = arg;
    struct maker     *maker = job->maker;

    if (!maker->keep) {
        end_nat(maker);
        drop_spaces(maker, NULL);
        drop_main(maker);
        unguard_tunnels(maker);
    }
    forget_tunnels(maker);
    while (maker->made) {
        struct made *made = maker->made;
        maker->made = made->next;
        made_free(made);
    }
}
