/* cluster/members/cluster_etcd.c - see cluster_etcd.h.
 *
 * A joining member is a learner until it has all changes: one that never starts takes no majority away. */
#include "cluster/members/cluster_etcd.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#include "base/attention.h"
#include "base/daemon.h"
#include "base/log.h"
#include "base/record.h"
#include "cluster/members/certificates.h"
#include "cluster/members/gateway.h"
#include "cluster/cluster_ca.h"
#include "cluster/file_system.h"
#include "cluster/members/cluster_members.h"
#include "cluster/member_text.h"
#include "cluster/ring_file.h"
#include "cluster/members/access.h"
#include "cluster/members/etcd_leader.h"
#include "control/store.h"

#define PROGRAM "/usr/bin/etcd"
#define KEPT_NAME "etcd-members"
enum { LOOK_MS = 1000, ARGUMENTS_MAX = 40, ARGUMENT_MAX = 4096 };
enum { RESTARTING = -1, DROPPED = -2 };   /* In place of the member's pid. */
enum { TIMER_SLACK_US = 3000 };   /* Go's runtime naps for microseconds around each message, which is half of an idle member's wake-ups. */

void cluster_etcd_url(const char *address, unsigned ports, char ret[CONTROL_ETCD_URL_MAX])
{
    const char *colon = strrchr(address, ':');

    snprintf(ret, CONTROL_ETCD_URL_MAX, "https://%.*s:%lu", (int)(colon - address), address, strtoul(colon + 1, NULL, 10) + ports);
}

/* --- Certificates that etcd would accept, of nodes that left or have no control role. --- */

struct listing {
    const char  *data;
    uint32_t     count;
    struct error err;
    int          rc;
    char         serials[][TLS_SERIAL_MAX];
};

static void list_serial(struct listing *l, const char *serial)
{
    if (serial[0])
        snprintf(l->serials[l->count++], TLS_SERIAL_MAX, "%s", serial);
}

static void list_node(struct listing *l, const Rs__ClusterNode *record)
{
    if (!record || (!record->left && (!record->named || (record->roles & NODE_CONTROL))))
        return;
    list_serial(l, record->named ? record->first_serial : record->serial);
    for (size_t i = 0; i < record->n_etcd_serials; i++)
        list_serial(l, record->etcd_serials[i]);
}

/* etcd reads it at each handshake, and wants one. It looks at the numbers alone, so the node signs it itself. */
static int write_list(const char *data, char (*refused)[TLS_SERIAL_MAX], uint32_t count, struct error *err)
{
    char  path[ENV_PATH_MAX + 32], *key = NULL, *cert = NULL, *list = NULL;
    int   rc = certificates_read(data, "node-key.pem", &key, err);

    if (rc == 0)
        rc = certificates_read(data, "node.pem", &cert, err);
    if (rc == 0)
        rc = ca_list(key, cert, refused, count, &list, err);
    snprintf(path, sizeof path, "%s/etcd/refused.pem", data);
    if (rc == 0)
        rc = ring_file_write_secret(path, slice_str(list), err);
    free(list);
    free(cert);
    free(key);
    return rc;
}

static void list_job(void *arg)
{
    struct listing *l = arg;
    l->rc = write_list(l->data, l->serials, l->count, &l->err);
}

WAITS static void update_list(struct cloud *cloud)
{
    size_t room = 0;

    for (uint32_t id = 1; id <= cloud->members->last_node; id++)
        room += cloud->members->node[id] ? 1 + cloud->members->node[id]->n_etcd_serials : 0;
    struct listing *l = calloc(1, sizeof *l + room * sizeof *l->serials);
    for (uint32_t id = 1; l && id <= cloud->members->last_node; id++)
        if (id != cloud->plan->node_id)
            list_node(l, access_record(cloud, id));
    uint64_t digest = l ? XXH3_64bits(l->serials, l->count * sizeof *l->serials) : 0;
    if (l && !cloud->etcd->retired && digest != cloud->etcd->revoked_digest) {
        l->data = cloud->plan->data;
        if (env_work(cloud->env, WORK_IO, list_job, l) == 0 && l->rc == 0)
            cloud->etcd->revoked_digest = digest;
        else
            log_error("control.etcd", "why=\"%s\" means=\"it still believes who left\"", l->err.text);
        attention_note(ATTENTION_REVOKED_MEMBERS, "", digest == cloud->etcd->revoked_digest ? 0 : -EIO, l->err.text);
    }
    free(l);
}

/* --- The program. --- */

struct launch {
    const struct etcd_seat *seat;
    const char             *initial;
    bool                    fresh;
    struct error           *err;
    pid_t                   pid;
    int                     rc;
    char                    text[ARGUMENTS_MAX][ARGUMENT_MAX];
    const char             *argv[ARGUMENTS_MAX + 1];
    int                     count;
};

static void add(struct launch *l, const char *format, ...) PRINTF_LIKE(2, 3);
static void add(struct launch *l, const char *format, ...)
{
    va_list list;

    va_start(list, format);
    if (vsnprintf(l->text[l->count], ARGUMENT_MAX, format, list) >= ARGUMENT_MAX)
        l->rc = -ENAMETOOLONG;
    va_end(list);
    l->argv[l->count] = l->text[l->count];
    l->count++;
}

/* It reads nothing outside of its directory, so the certificates are copied there. It reads the CAs only when it starts, so only a
 * start copies those, and the copy shows what the running member trusts. */
static int copy_certificates(const char *node_data, bool starting, struct error *err)
{
    static const char *const names[] = { "ca.pem", "node.pem", "node-key.pem" };
    char                     path[ENV_PATH_MAX + 32];
    uint8_t                 *data;
    size_t                   size;
    int                      rc = 0;

    for (int i = starting ? 0 : 1; i < 3 && rc == 0; i++) {
        snprintf(path, sizeof path, "%s/tls/%s", node_data, names[i]);
        rc = ring_file_read(path, &data, &size, err);
        if (rc)
            break;
        snprintf(path, sizeof path, "%s/etcd/%s", node_data, names[i]);
        uint8_t *old = NULL;
        size_t   old_size = 0;
        /* A node must start with a full data directory too. */
        if (ring_file_read(path, &old, &old_size, &(struct error) { 0 }) != 0 || !slice_equal(slice_of(old, old_size), slice_of(data, size)))
            rc = ring_file_write_secret(path, slice_of(data, size), err);
        free(old);
        free(data);
    }
    return rc;
}

/* etcd reads its certificate at each handshake. */
int cluster_etcd_renew(struct cloud *cloud, struct error *err)
{
    return copy_certificates(cloud->plan->data, false, err);
}

/* Where to listen: etcd wants an address, not a name. */
static void add_listener(struct launch *l, const char *what, unsigned ports)
{
    char          host[TOKEN_ADDRESS_MAX], url[CONTROL_ETCD_URL_MAX];
    unsigned char bytes[16];

    member_host(l->seat->address, host);
    cluster_etcd_url(l->seat->address, ports, url);
    if (inet_pton(AF_INET, host, bytes) == 1 || inet_pton(AF_INET6, host, bytes) == 1)
        add(l, "--listen-%s-urls=%s", what, url);
    else
        add(l, "--listen-%s-urls=https://0.0.0.0%s", what, strrchr(url, ':'));
    add(l, ports == ETCD_PEER_PORT ? "--initial-advertise-peer-urls=%s" : "--advertise-client-urls=%s", url);
}

static void add_arguments(struct launch *l, const char *directory)
{
    add(l, PROGRAM);
    add(l, "--name=node%u", l->seat->node);
    add(l, "--data-dir=%s/data", directory);
    add_listener(l, "client", ETCD_CLIENT_PORT);
    add_listener(l, "peer", ETCD_PEER_PORT);
    if (l->initial) {
        add(l, "--initial-cluster=%s", l->initial);
        add(l, "--initial-cluster-state=%s", l->fresh ? "new" : "existing");
    }
    for (int peer = 0; peer < 2; peer++) {
        const char *whose = peer ? "peer-" : "";
        add(l, "--%sclient-cert-auth", whose);
        add(l, "--%strusted-ca-file=%s/ca.pem", whose, directory);
        add(l, "--%scert-file=%s/node.pem", whose, directory);
        add(l, "--%skey-file=%s/node-key.pem", whose, directory);
        add(l, "--%s-crl-file=%s/refused.pem", peer ? "peer" : "client", directory);
    }
    /* A machine with several addresses need not connect from its certificate's. The client port has no such check either. */
    add(l, "--experimental-peer-skip-client-san-verification");
    add(l, "--heartbeat-interval=250");   /* Timers are most of what an idle member costs. */
    add(l, "--backend-batch-interval=2s");   /* Each batch rewrites several pages. A change is durable in the log before that. */
    add(l, "--backend-batch-limit=1000");   /* Each read copies the open batch. */
    add(l, "--election-timeout=1500");   /* Its disk and processor are not its own. */
    add(l, "--pre-vote");   /* A member that comes back does not depose the leader. */
    add(l, "--auto-compaction-mode=revision");
    add(l, "--auto-compaction-retention=%d", CONTROL_HISTORY_MAX);
    add(l, "--max-txn-ops=1024");
    add(l, "--quota-backend-bytes=%llu", (unsigned long long)cluster_etcd_quota_bytes());
    add(l, "--logger=zap");
    add(l, "--log-level=error");
}

bool etcd_seat_possible(void) { return access(PROGRAM, X_OK) == 0; }

static void launch(void *arg)
{
    struct launch *l = arg;
    char           directory[ENV_PATH_MAX], list[ENV_PATH_MAX + 16];
    struct daemon  daemon = { .argv = l->argv, .directory = directory, .timer_slack_us = TIMER_SLACK_US };

    if (!etcd_seat_possible()) {
        l->rc = error_set(l->err, -ENOENT, PROGRAM " is missing: install the package etcd-server");
        return;
    }
    snprintf(directory, sizeof directory, "%.900s/etcd", l->seat->data);
    if (mkdir(directory, 0700) != 0 && errno != EEXIST) {
        l->rc = error_set(l->err, -errno, "cannot create %.150s: %s", directory, strerror(errno));
        return;
    }
    add_arguments(l, directory);
    if (l->rc == 0)
        l->rc = copy_certificates(l->seat->data, true, l->err);
    snprintf(list, sizeof list, "%s/refused.pem", directory);
    if (l->rc == 0 && access(list, F_OK) != 0)
        l->rc = write_list(l->seat->data, NULL, 0, l->err);
    if (l->rc == 0)
        l->rc = daemon_start(&daemon, &l->pid, l->err);
}

int etcd_seat_start(struct env *env, const struct etcd_seat *seat, const char *initial, bool fresh, pid_t *ret_pid, struct error *err)
{
    struct launch *l = calloc(1, sizeof *l);   /* Too large for a task's stack. */

    if (!l)
        return error_set(err, -ENOMEM, "no memory");
    *l = (struct launch) { .seat = seat, .initial = initial, .fresh = fresh, .err = err };
    int rc = env_work(env, WORK_IO, launch, l);
    if (rc == 0)
        rc = l->rc;
    if (rc == 0)
        *ret_pid = l->pid;
    free(l);
    return rc;
}

static void end(void *arg) { daemon_stop(*(pid_t *)arg); }

void etcd_seat_stop(struct env *env, pid_t pid)
{
    if (pid > 0)
        env_work(env, WORK_IO, end, &pid);
}

/* --- Whom to ask. --- */

int cluster_etcd_recall(struct cloud *cloud, struct error *err)
{
    char       *text = cloud->etcd->recalled;
    char        path[ENV_PATH_MAX + 32];
    uint8_t    *data;
    size_t      size;

    snprintf(path, sizeof path, "%s/" KEPT_NAME, cloud->plan->data);
    if (!cloud->plan->etcd_own || access(path, F_OK) != 0)
        return 0;
    int rc = ring_file_read(path, &data, &size, err);
    if (rc)
        return rc;
    if (size > 0 && size < ETCD_LIST_MAX) {
        snprintf(text, ETCD_LIST_MAX, "%.*s", (int)size, (const char *)data);
        text[strcspn(text, "\n")] = '\0';
        cloud->growing->etcd.members = text;
    }
    free(data);
    return 0;
}

void cluster_etcd_follow(struct cloud *cloud)
{
    char                    *text = cloud->etcd->members;
    const struct cloud_plan *plan = cloud->plan;
    char                     list[ETCD_LIST_MAX], url[CONTROL_ETCD_URL_MAX];
    size_t                   n = 0;
    struct error             err;

    if (plan->stored && cloud->tcp && !plan->etcd.members && !plan->control)   /* The node with the embedded store may move. */
        gateway_keep(cloud);
    if (!plan->etcd_own)
        return;
    if (plan->control)
        update_list(cloud);
    gateway_keep(cloud);
    for (uint32_t i = 0; i < plan->node_count; i++) {
        const Rs__ClusterNode *record = plan->nodes[i].record;
        if (!record || record->left || !(record->roles & NODE_CONTROL))
            continue;
        cluster_etcd_url(record->address, ETCD_CLIENT_PORT, url);
        if (cloud->etcd->store && !control_etcd_know(cloud->etcd->store, url))
            log_warn("control.etcd", "member=%s why=\"not an address, or too many members\"", url);
        if (cloud->etcd->store && plan->nodes[i].id == plan->node_id)
            control_etcd_prefer(cloud->etcd->store, url);
        n += n < sizeof list ? (size_t)snprintf(list + n, sizeof list - n, "%s%s", n ? " " : "", url) : 0;
    }
    if (n == 0 || n >= sizeof list || !strcmp(list, text))
        return;
    memcpy(text, list, n + 1);
    cloud->growing->etcd.members = text;   /* For who joins here. */
    if (cloud_write_file(cloud, KEPT_NAME, text, &err) != 0)
        log_warn("control.etcd", "why=\"%s\"", err.text);
}

/* --- This node's member. --- */

static struct etcd_seat seat_of(const struct cloud *cloud)
{
    return (struct etcd_seat) { .data = cloud->plan->data, .address = cloud_node_address(cloud->plan, cloud->plan->node_id), .node = cloud->plan->node_id };
}

/* By where the others reach it. False: there is none. */
WAITS static int find_member(struct cloud *cloud, const char *address, struct control_etcd_member *ret, uint32_t *ret_voters)
{
    struct control_etcd_member members[CONTROL_ETCD_MEMBERS_MAX];
    char                       peer[CONTROL_ETCD_URL_MAX];
    uint32_t                   count;
    int                        rc = control_etcd_members(cloud->control, members, &count);

    if (rc)
        return rc;
    rc = -ENOENT;
    *ret_voters = 0;
    cluster_etcd_url(address, ETCD_PEER_PORT, peer);
    for (uint32_t i = 0; i < count; i++) {
        *ret_voters += !members[i].learner;
        if (strcmp(members[i].peer, peer))
            continue;
        *ret = members[i];
        rc = 0;
    }
    return rc;
}

/* The member that this node had at its recorded address. After a restore, that address may be another node's by now. */
WAITS static int remove_former(struct cloud *cloud, const Rs__ClusterNode *record)
{
    struct control_etcd_member former;
    char                       name[CONTROL_ETCD_NAME_MAX];
    uint32_t                   voters;
    int                        rc = find_member(cloud, record->address, &former, &voters);

    snprintf(name, sizeof name, "node%u", record->id);
    if (rc == -ENOENT || (rc == 0 && former.name[0] && strcmp(former.name, name) != 0))
        return 0;
    return rc ? rc : control_etcd_remove(cloud->control, former.id);
}

/* Before a member is added for this node: does the control store say that it has the control role? */
WAITS static int clear_seat(struct cloud *cloud, const struct etcd_seat *seat, struct error *err)
{
    uint32_t             node = seat->node;
    struct control_entry entry;
    struct arena         arena;
    char                 key[MEMBER_KEY_MAX];

    snprintf(key, sizeof key, "cluster/node/%u", node);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int                    rc = control_get(cloud->control, slice_str(key), &arena, &entry);
    const Rs__ClusterNode *record = rc == 0 ? record_unpack(&arena, &rs__cluster_node__descriptor, entry.value) : NULL;
    bool                   good = record && !record->left && (record->roles & NODE_CONTROL);
    if (good && strcmp(record->address, seat->address) != 0)
        rc = remove_former(cloud, record);
    arena_done(&arena);
    if (rc && rc != -ENOENT)
        return error_set(err, rc, "control store: %s", error_text(rc));
    return good ? 0 : error_set(err, -E_FORBIDDEN, "node %u no longer has the control role in this cluster; join the machine again", node);
}

/* A member without files is one that never started; or they are lost, or the store was restored: then it begins anew, with another identity, since what
 * it once promised is forgotten. */
WAITS static int become_member(struct cloud *cloud, const struct etcd_seat *seat, struct error *err)
{
    struct control_etcd_member own;
    char                       peer[CONTROL_ETCD_URL_MAX];
    uint32_t                   voters;
    int                        rc;

    if (!certificates_fit_etcd(cloud))
        return error_set(err, -E_CONFLICT, "this node has a new address and no etcd data; run 'ringstack cluster set-node-address' with the old "
                                           "address and start it once, or join again with --replace %u", seat->node);
    cluster_etcd_url(seat->address, ETCD_PEER_PORT, peer);
    for (;;) {
        rc = find_member(cloud, seat->address, &own, &voters);
        if (rc == 0 && !own.name[0])
            return 0;
        if (rc == 0)
            rc = control_etcd_remove(cloud->control, own.id);
        else if (rc == -ENOENT && (rc = clear_seat(cloud, seat, err)) == 0)
            rc = control_etcd_add(cloud->control, peer);
        if (rc && rc != -E_UNAVAILABLE && rc != -E_CONFLICT)   /* The second: another learner comes first. */
            return rc == -E_FORBIDDEN ? rc : error_set(err, rc, "etcd: %s", error_text(rc));
        if (rc)
            log_info("cloud.waiting", "for=etcd members=\"%s\" code=%s", cloud->plan->etcd.members, error_name(rc));
    }
}

/* "NAME=URL,..." of all members, for one that starts for the first time; their names must be those that they have. */
WAITS static int initial_cluster(struct cloud *cloud, const struct etcd_seat *seat, char ret[ETCD_LIST_MAX], struct error *err)
{
    struct control_etcd_member members[CONTROL_ETCD_MEMBERS_MAX];
    char                       peer[CONTROL_ETCD_URL_MAX];
    uint32_t                   count;
    size_t                     n = 0;
    int                        rc = become_member(cloud, seat, err);

    if (rc)
        return rc;
    rc = control_etcd_members(cloud->control, members, &count);
    if (rc)
        return error_set(err, rc, "etcd: %s", error_text(rc));
    cluster_etcd_url(seat->address, ETCD_PEER_PORT, peer);
    for (uint32_t i = 0; i < count && n < ETCD_LIST_MAX; i++)
        n += (size_t)(strcmp(members[i].peer, peer) ? snprintf(ret + n, ETCD_LIST_MAX - n, "%s%s=%s", n ? "," : "", members[i].name, members[i].peer)
                                                    : snprintf(ret + n, ETCD_LIST_MAX - n, "%snode%u=%s", n ? "," : "", seat->node, peer));
    return n < ETCD_LIST_MAX ? 0 : error_set(err, -E_LIMIT, "etcd has too many members");
}

/* True: nothing is left to do. */
WAITS static bool promote(struct cloud *cloud)
{
    struct control_etcd_member own;
    uint32_t                   voters;
    struct etcd_seat           seat = seat_of(cloud);
    int                        rc = find_member(cloud, seat.address, &own, &voters);

    if (rc == 0 && own.learner && (rc = control_etcd_promote(cloud->control, own.id)) == 0)
        log_info("control.etcd", "node=%u why=\"has all changes, and a vote\"", seat.node);
    return rc == 0;
}

struct look {
    pid_t pid;
    char  name[32];
    bool  runs;
};
static void look(void *arg)
{
    struct look *l = arg;
    l->runs = daemon_runs(l->pid, l->name);
}

/* Until the records are read, the configuration counts. */
static bool has_seat(const struct cloud_plan *plan)
{
    for (uint32_t i = 0; i < plan->node_count; i++)
        if (plan->nodes[i].id == plan->node_id && plan->nodes[i].record)
            return !plan->nodes[i].record->left && (plan->nodes[i].record->roles & NODE_CONTROL);
    return true;
}

WAITS static int tend(void *arg)
{
    struct cloud    *cloud = arg;
    struct etcd_seat seat = seat_of(cloud);
    struct look      l = { .pid = cloud->etcd->pid };
    struct error     err = { 0 };

    if (!has_seat(cloud->plan) || cloud->etcd->retired)
        return PERIODIC_END;
    snprintf(l.name, sizeof l.name, "--name=node%u", seat.node);
    if (l.pid < 0 || env_work(cloud->env, WORK_IO, look, &l) != 0 || cloud->stopping || cloud->etcd->retired || l.pid != cloud->etcd->pid)
        return 0;
    if (!l.runs) {
        log_error("control.etcd_ended", "why=\"it is started again; its log is %s/etcd/log.1\"", seat.data);
        cloud->etcd->pid = 0;
        if (etcd_seat_start(cloud->env, &seat, NULL, false, &cloud->etcd->pid, &err) != 0)
            log_error("control.etcd_ended", "why=\"%s\"", err.text);
    }
    cloud->etcd->votes = cloud->etcd->votes || promote(cloud);
    etcd_leader_leave_witness(cloud);
    return 0;
}

WAITS static int start_member(struct cloud *cloud, struct error *err)
{
    struct etcd_seat seat = seat_of(cloud);
    char             path[ENV_PATH_MAX + 32], *initial = NULL;
    int              rc = 0;

    snprintf(path, sizeof path, "%s/etcd/data/member", seat.data);
    if (access(path, F_OK) != 0) {
        initial = malloc(ETCD_LIST_MAX);
        rc = initial ? initial_cluster(cloud, &seat, initial, err) : error_set(err, -ENOMEM, "no memory");
    }
    if (rc == 0)
        rc = etcd_seat_start(cloud->env, &seat, initial, false, &cloud->etcd->pid, err);
    free(initial);
    return rc;
}

int cluster_etcd_start(struct cloud *cloud, struct error *err)
{
    char url[CONTROL_ETCD_URL_MAX];

    if (!cloud->plan->etcd_own || !cloud->plan->control)
        return 0;
    int rc = start_member(cloud, err);
    cluster_etcd_url(seat_of(cloud).address, ETCD_CLIENT_PORT, url);
    (void)control_etcd_know(cloud->control, url);   /* At a new address no list has it, and it may be the only member. */
    if (rc == 0)
        rc = cluster_defragment_start(cloud);
    return rc ? rc : cloud_every(cloud, "etcd.tend", tend, LOOK_MS, 0);
}

int cluster_etcd_move(struct cloud *cloud, bool *io_moved, struct error *err)
{
    struct control_etcd_member members[CONTROL_ETCD_MEMBERS_MAX];
    struct etcd_seat           seat = seat_of(cloud);
    char                       url[CONTROL_ETCD_URL_MAX], name[CONTROL_ETCD_NAME_MAX];
    uint32_t                   count = 0;

    if (!cloud->plan->etcd_own || !cloud->plan->control)
        return 0;
    int rc = cloud->etcd->pid == DROPPED ? start_member(cloud, err) : 0;
    if (rc)
        return rc;
    snprintf(name, sizeof name, "node%u", seat.node);
    cluster_etcd_url(seat.address, ETCD_PEER_PORT, url);
    rc = control_etcd_members(cloud->control, members, &count);
    for (uint32_t i = 0; i < count && rc == 0; i++) {
        if (strcmp(members[i].name, name) != 0 || strcmp(members[i].peer, url) == 0)
            continue;
        *io_moved = true;
        rc = control_etcd_move(cloud->control, members[i].id, url);
    }
    if (rc)
        return error_set(err, rc, "etcd: %s", error_text(rc));
    cluster_etcd_url(seat.address, ETCD_CLIENT_PORT, url);
    rc = *io_moved ? control_etcd_space(cloud->control, url, &(struct control_etcd_space) { 0 }) : 0;
    return rc ? error_set(err, rc, "its etcd member does not answer; see %.100s/etcd/log", seat.data) : 0;
}

struct ending {
    pid_t pid;
    char  database[ENV_PATH_MAX + 32];
};

/* etcd hands over its leadership and closes its database. Then it waits a second for its peers' streams, which never end. */
static void end_promptly(void *arg)
{
    enum { CLOSED_LOOK_MS = 10 };
    const struct ending *e = arg;
    int64_t              until = daemon_now_ms() + DAEMON_STOP_MS;
    int                  fd = open(e->database, O_RDONLY | O_CLOEXEC);

    if (fd >= 0) {
        kill(e->pid, SIGTERM);
        while (flock(fd, LOCK_SH | LOCK_NB) != 0 && daemon_now_ms() < until)
            poll(NULL, 0, CLOSED_LOOK_MS);
        kill(e->pid, SIGKILL);
        close(fd);
    }
    daemon_stop(e->pid);
}

WAITS static int end_member(struct cloud *cloud, pid_t pid)
{
    struct ending e = { .pid = pid };

    snprintf(e.database, sizeof e.database, "%s/etcd/data/member/snap/db", cloud->plan->data);
    return pid > 0 ? env_work(cloud->env, WORK_IO, end_promptly, &e) : 0;
}

void cluster_etcd_stop(struct cloud *cloud)
{
    end_member(cloud, cloud->etcd->pid);
    cloud->etcd->pid = 0;
}

int cluster_etcd_restart(struct cloud *cloud, struct error *err)
{
    struct etcd_seat seat = seat_of(cloud);
    pid_t            pid = cloud->etcd->pid;

    if (pid <= 0)
        return error_set(err, -EAGAIN, "its etcd member does not run");
    cloud->etcd->pid = RESTARTING;
    int rc = end_member(cloud, pid);
    if (rc == 0)
        pid = 0;
    if (rc == 0 && !cloud->stopping && !cloud->etcd->retired)
        rc = etcd_seat_start(cloud->env, &seat, NULL, false, &pid, err);
    cloud->etcd->pid = pid;
    return rc;
}

/* etcd would list a learner as a voter once its address is updated, and never give it a vote. A learner has promised nothing, so it can
 * begin anew. Its files go first: a start without them removes the member too. */
int cluster_etcd_drop_learner(struct cloud *cloud, const char *former_address, struct error *err)
{
    struct control_etcd_member former;
    char                       name[CONTROL_ETCD_NAME_MAX], path[ENV_PATH_MAX + 32];
    uint32_t                   voters;

    if (!cloud->plan->etcd_own || !cloud->plan->control)
        return 0;
    snprintf(name, sizeof name, "node%u", cloud->plan->node_id);
    snprintf(path, sizeof path, "%s/etcd/data", cloud->plan->data);
    int rc = find_member(cloud, former_address, &former, &voters);
    if (rc == -ENOENT || (rc == 0 && (!former.learner || (former.name[0] && strcmp(former.name, name) != 0))))
        return 0;
    if (rc == 0) {
        pid_t pid = cloud->etcd->pid;

        cloud->etcd->pid = DROPPED;
        rc = end_member(cloud, pid);
    }
    if (rc == 0 && file_system_remove_tree(path) != 0 && errno != ENOENT)
        return error_set(err, -errno, "cannot remove %.150s: %s", path, error_text(errno));
    if (rc == 0)
        rc = control_etcd_remove(cloud->control, former.id);
    return rc ? error_set(err, rc, "etcd: %s", error_text(rc)) : 0;
}

/* --- Others. --- */

int cluster_etcd_add(struct cloud *cloud, const char *address, struct error *err)
{
    char peer[CONTROL_ETCD_URL_MAX];

    if (!cloud->plan->etcd_own || !cloud->plan->control)
        return error_set(err, -E_CONFLICT, "this cluster does not run its own etcd; that needs 'cluster init --etcd own'");
    cluster_etcd_url(address, ETCD_PEER_PORT, peer);
    int rc = control_etcd_add(cloud->control, peer);
    return rc ? error_set(err, -E_CONFLICT, "etcd cannot add a member now (%s); start the control node that joined last", error_text(rc)) : 0;
}

int cluster_etcd_remove(struct cloud *cloud, const char *address, struct error *err)
{
    struct control_etcd_member member;
    uint32_t                   voters;

    if (!cloud->plan->control)
        return error_set(err, -E_FORBIDDEN, "this node may not change the members of etcd");
    int rc = find_member(cloud, address, &member, &voters);

    if (rc == -ENOENT)
        return 0;
    if (rc == 0 && !member.learner && voters == 1)
        return error_set(err, -E_CONFLICT, "this is the only control node");
    if (rc == 0)
        rc = control_etcd_remove(cloud->control, member.id);
    return rc ? error_set(err, rc, "etcd cannot remove the member (%s); a majority of the other control nodes must be up", error_text(rc)) : 0;
}
