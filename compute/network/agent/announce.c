/* See announce.h. A bond that changes its link announces only its own address. Switches would send the frames of
 * routers, load balancers and guests to the old link until those speak, so each gets a frame, as after a live migration. */
#include "compute/network/agent/announce.h"

#include <linux/if_packet.h>
#include <net/if.h>
#include <netinet/if_ether.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/log.h"
#include "compute/network/agent/claim_frame.h"
#include "compute/network/agent/gate.h"
#include "compute/network/agent/private.h"
#include "compute/network/agent/space.h"
#include "compute/network/agent/stand_in.h"

struct sender {
    char uplink[NETWORK_NIC_MAX];
    uint8_t frame[CLAIM_FRAME_BYTES];
    size_t size;
};

struct announce_job {
    const char *netns;
    struct sender *sender;
    uint32_t count, sent;
    int rc; /* Of the last failure. */
};

static int send_rarp(int fd, const struct sender *sender)
{
    const struct sockaddr_ll to = {.sll_family = AF_PACKET,
                                   .sll_protocol = htons(ETH_P_RARP),
                                   .sll_ifindex = (int)if_nametoindex(sender->uplink)};

    if (sendto(fd, sender->frame, sender->size, MSG_DONTWAIT, (const struct sockaddr *)&to, sizeof to) < 0)
        return -errno;
    return 0;
}

static void send_all(struct announce_job *job)
{
    int fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0);

    if (fd < 0) {
        job->rc = -errno;
        return;
    }
    for (uint32_t i = 0; i < job->count; i++) {
        int rc = send_rarp(fd, &job->sender[i]);

        if (rc)
            job->rc = rc;
        else
            job->sent++;
    }
    close(fd);
}

static void run_inside(void *arg)
{
    struct announce_job *job = arg;
    int back;

    job->rc = space_enter(job->netns ? job->netns : "", &back);
    if (job->rc)
        return;
    send_all(job);
    space_leave(back);
}

static bool is_announced(const struct want_port *port)
{
    return port->up && !port->shared && !port->coming && port->uplink && port->uplink->kind != WANT_VXLAN;
}

/* Of the ports whose revision is at least 'from'. False: no memory. */
static bool list_senders(struct announce_job *job, const struct want *want, uint64_t from)
{
    job->sender = calloc(want->port_count + 1, sizeof *job->sender);
    for (const struct want_port *port = want->ports; job->sender && port; port = port->next) {
        struct sender *sender = &job->sender[job->count];
        uint8_t mac[ETH_ALEN];

        if (port->revision < from || !is_announced(port) || !want_mac(port->tap.mac, mac))
            continue;
        int size = claim_frame_write(mac, port->claim_key, port->revision, sender->frame);
        if (size < 0) {
            free(job->sender);
            job->sender = NULL;
            break;
        }
        sender->size = (size_t)size;
        memcpy(sender->uplink, port->uplink->name, NETWORK_NIC_MAX);
        job->count++;
    }
    return job->sender != NULL;
}

bool network_announce_ports(void *agent)
{
    struct network_agent *a = agent;
    struct announce_job job = {.netns = a->options.netns};

    if (a->want && !a->want->port_count)
        return true;
    /* These frames do not pass the gate, and the ports of a fenced host may be elsewhere by now. */
    if (!network_gate_is_open(a) || a->fenced || !a->want || !list_senders(&job, a->want, 0))
        return false;
    if (job.count && env_work(a->env, WORK_IO, run_inside, &job) == 0 && job.rc)
        log_debug("network.announce", "ports=%u error=%s", job.count, error_name(job.rc));
    free(job.sender);
    return job.sent || !job.count;
}

void announce_claims(struct env *env, const char *netns, const struct want *want, uint64_t after)
{
    struct announce_job job = {.netns = netns};

    if (network_stand_in)
        network_stand_in->claim(env, want, after);
    else if (list_senders(&job, want, after + 1) && job.count)
        env_work(env, WORK_IO, run_inside, &job);
    free(job.sender);
}

void announce_claims_now(const char *netns, const struct want *want, uint64_t after)
{
    struct announce_job job = {.netns = netns};

    if (list_senders(&job, want, after + 1) && job.count)
        run_inside(&job);
    free(job.sender);
}
