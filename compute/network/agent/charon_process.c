/* The process of a router's strongSwan: its settings, start and end, and its log. See charon.h. */
#include <arpa/inet.h>
#include <dirent.h>
#include <libmnl/libmnl.h>
#include <linux/capability.h>
#include <linux/xfrm.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/daemon.h"
#include "base/log.h"
#include "compute/network/agent/charon.h"
#include "compute/network/agent/vici.h"

#define HOME_PREFIX "vpn-"

enum { RESTART_S = 3, LOOK_MS = 10, LOG_BYTES_MAX = 1024 * 1024, LINE_BYTES = 1024, PROBE_BYTES = 2048 };

/* Also the daemon's only argument, by which it is found again. */
static void home_of(const char *directory, const char *router_id, char out[PATH_MAX])
{
    snprintf(out, PATH_MAX, "%s/" HOME_PREFIX "%s", directory, router_id);
}

/* Only adding an SA tells, and loads the module. This one matches no policy and expires in a second. */
static bool kernel_has_esp(void)
{
    uint64_t message[PROBE_BYTES / sizeof(uint64_t)];
    const struct xfrm_algo cipher = {.alg_name = "ecb(cipher_null)"};
    struct mnl_socket *socket = mnl_socket_open2(NETLINK_XFRM, SOCK_CLOEXEC);
    struct nlmsghdr *header = mnl_nlmsg_put_header(message);

    if (!socket)
        return false;
    header->nlmsg_type = XFRM_MSG_NEWSA;
    header->nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK;
    struct xfrm_usersa_info *sa = mnl_nlmsg_put_extra_header(header, sizeof *sa);
    sa->family = AF_INET;
    sa->mode = XFRM_MODE_TUNNEL;
    sa->id.proto = IPPROTO_ESP;
    sa->id.spi = htonl(UINT16_MAX);
    sa->id.daddr.a4 = sa->saddr.a4 = htonl(INADDR_LOOPBACK);
    sa->lft.hard_add_expires_seconds = 1;
    mnl_attr_put(header, XFRMA_ALG_CRYPT, sizeof cipher, &cipher);
    ssize_t size = mnl_socket_sendto(socket, header, header->nlmsg_len) > 0
                       ? mnl_socket_recvfrom(socket, message, sizeof message)
                       : -1;
    bool has = size > 0 && (mnl_cb_run(message, (size_t)size, 0, 0, NULL, NULL) >= 0 || errno == EEXIST);
    mnl_socket_close(socket);
    return has;
}

/* It retransmits for longer than any DPD timeout: that is enforced per tunnel, which IKEv2 in charon cannot do. */
static int write_settings(const char *home, bool kernel_esp)
{
    struct text text = {.limit = WANT_TEXT_MAX};

    want_text(
        &text,
        "charon-systemd {\n"
        "  load = openssl! nonce kdf %s kernel-netlink socket-default! vici!\n"
        "  retransmit_timeout = 1\n  retransmit_base = 1.4\n  retransmit_limit = 5\n  retransmit_tries = %d\n"
        "  install_virtual_ip = no\n"
        "  journal {\n    default = -1\n  }\n"
        "  filelog {\n    stderr {\n      default = 1\n      net = 0\n      ike_name = yes\n"
        "      flush_line = yes\n      time_format = %%F %%T\n    }\n  }\n"
        "  plugins {\n    vici {\n      socket = unix:///proc/self/cwd/" VICI_SOCKET "\n    }\n  }\n}\n",
        kernel_esp ? "" : "kernel-libipsec!", VPN_DPD_MAX_S / 4);
    int rc = text.failed ? -ENOMEM : daemon_write(home, "strongswan.conf", text_slice(&text));
    text_done(&text);
    return rc;
}

static int start(struct charon *charon, const char *home, bool outlive, int *ret_fd)
{
    const char *argv[] = {"/usr/bin/env", "-C", home, "STRONGSWAN_CONF=/proc/self/cwd/strongswan.conf",
                          VPN_PROGRAM,    home, NULL};
    const struct daemon daemon = {.argv = argv,
                                  .directory = home,
                                  .device = "/dev/net/tun",
                                  .outlive = outlive,
                                  .capabilities = 1 << CAP_NET_ADMIN | 1 << CAP_NET_BIND_SERVICE |
                                                  1 << CAP_NET_RAW | 1 << CAP_CHOWN | 1 << CAP_SETGID};
    struct charon_state *state = &charon->state;
    char complaint[DAEMON_LINE_MAX];
    bool kernel_esp = kernel_has_esp();
    int rc = write_settings(home, kernel_esp);

    state->log_read = 0;
    if (rc)
        return error_set(&state->failure, rc, "cannot write its settings: %s", error_text(rc));
    rc = daemon_start(&daemon, &state->pid, &state->failure);
    if (rc)
        return rc;
    for (int waited = 0; waited < DAEMON_READY_MS; waited += LOOK_MS) {
        poll(NULL, 0, LOOK_MS);
        if (vici_connect(home, ret_fd) == 0) {
            log_info("vpn.started", "router=%s esp=%s", charon->router_id,
                     kernel_esp ? "kernel" : "user-space");
            return 0;
        }
        daemon_runs(state->pid, home); /* Reaps it. Its arguments cannot be read while env becomes charon. */
        if (kill(state->pid, 0) != 0)
            break;
    }
    daemon_complaint(home, "fail", complaint);
    return error_set(&state->failure, -E_CLOSED, "it did not start: %s",
                     complaint[0] ? complaint : "no message");
}

/* The router's namespace may have been replaced beneath the daemon. */
static bool adopt(struct charon *charon, int fd)
{
    struct ucred peer;
    socklen_t size = sizeof peer;
    struct stat its, ours;
    char path[64];

    if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0)
        return false;
    charon->state.pid = peer.pid;
    snprintf(path, sizeof path, "/proc/%d/ns/net", (int)peer.pid);
    return stat(path, &its) != 0 || stat("/proc/thread-self/ns/net", &ours) != 0 || its.st_ino == ours.st_ino;
}

int charon_open(struct charon *charon, const char *directory, bool outlive, int64_t now, int *ret_fd)
{
    char home[PATH_MAX];

    home_of(directory, charon->router_id, home);
    if (vici_connect(home, ret_fd) == 0) {
        if (adopt(charon, *ret_fd))
            return 0;
        close(*ret_fd);
    }
    if (now < charon->state.next_start) {
        if (charon->state.failure.code == 0)
            error_set(&charon->state.failure, -E_CLOSED, "it ended soon after its start");
        return -EAGAIN;
    }
    charon->state.failure = (struct error){0};
    charon->state.next_start = now + RESTART_S * NS_PER_S;
    charon_kill(charon, directory);
    return start(charon, home, outlive, ret_fd);
}

void charon_kill(struct charon *charon, const char *directory)
{
    char home[PATH_MAX];

    home_of(directory, charon->router_id, home);
    daemon_runs(charon->state.pid, home); /* Reaps one that has ended. */
    daemon_kill_all(VPN_PROGRAM, home);
    charon->state.pid = 0;
}

void charon_sweep(const struct charon *wanted, const char *directory)
{
    DIR *homes = opendir(directory);
    char home[PATH_MAX];

    if (!homes)
        return;
    for (const struct dirent *entry; (entry = readdir(homes));) {
        if (!slice_starts(slice_str(entry->d_name), SLICE(HOME_PREFIX)))
            continue;
        const char *router_id = entry->d_name + strlen(HOME_PREFIX);
        const struct charon *charon = wanted;
        while (charon && strcmp(charon->router_id, router_id) != 0)
            charon = charon->next;
        if (charon)
            continue;
        home_of(directory, router_id, home);
        daemon_kill_all(VPN_PROGRAM, home);
        daemon_remove(home);
    }
    closedir(homes);
}

static void read_line(struct charon *charon, const char *line)
{
    static const struct {
        const char *notification, *reason;
    } signs[] = {
        {"N(AUTH_FAILED)", "Authentication failed: the pre-shared key or an ID differs from the peer's."},
        {"decryption failed?", "Authentication failed: the pre-shared key differs from the peer's."},
        {"N(NO_PROP)", "No proposal chosen: the IKE or IPsec policy differs from the peer's."},
        {"N(TS_UNACCEPT)", "Traffic selectors unacceptable: the endpoints differ from the peer's."},
        {"N(INVAL_ID)", "Invalid ID: the endpoints or an ID differ from the peer's."},
    };

    for (uint32_t i = 0; i < REST_COUNT(signs); i++)
        for (struct tunnel *t = charon->tunnels; t && strstr(line, signs[i].notification); t = t->next)
            if (t->config && strstr(line, t->name))
                t->state.why_down = signs[i].reason;
}

void charon_read_log(struct charon *charon, const char *directory)
{
    char home[PATH_MAX], path[PATH_MAX + sizeof "/log"], line[LINE_BYTES];

    home_of(directory, charon->router_id, home);
    snprintf(path, sizeof path, "%s/log", home);
    FILE *log = fopen(path, "re");
    if (!log)
        return;
    off_t from = charon->state.log_read;
    if (fseeko(log, from, SEEK_SET) == 0)
        while (ftello(log) < from + LOG_BYTES_MAX && fgets(line, sizeof line, log))
            read_line(charon, line);
    charon->state.log_read = ftello(log);
    (void)fclose(log);
    if (charon->state.log_read >= LOG_BYTES_MAX && truncate(path, 0) == 0)
        charon->state.log_read = 0;
}
