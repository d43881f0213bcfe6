/* cmd/node/cloud_addresses.c - see cloud_addresses.h. */
#include "cmd/node/cloud_addresses.h"

#include <netdb.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/heir.h"
#include "base/log.h"
#include "cluster/cloud_private.h"
#include "cluster/member_text.h"

#define RENUMBERED_HINT " hint=\"if the machine has a new one, run: ringstack cluster set-node-address\""
enum { LOOK_MS = 200, SAY_MS = 5000, ERROR_MS = 60000 /* By then it may be mistyped. */ };

/* Anything else that is wrong with it is for its listener to report. */
static bool is_unassigned(const char *host)
{
    struct addrinfo hints = {.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_STREAM}, *found;

    if (getaddrinfo(host, NULL, &hints, &found) != 0)
        return false;
    int fd = socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool unassigned = fd >= 0 && bind(fd, found->ai_addr, found->ai_addrlen) != 0 && errno == EADDRNOTAVAIL;
    if (fd >= 0)
        close(fd);
    freeaddrinfo(found);
    return unassigned;
}

static void await_host(const char *key, const char *host)
{
    for (int64_t ms = 0; host && is_unassigned(host); ms += LOOK_MS) {
        if (ms % SAY_MS == 0)
            log_write(ms < ERROR_MS ? LOG_INFO : LOG_ERROR, "cloud.waiting",
                      "for=address key=%s address=%s why=\"no interface has it\"%s", key, host,
                      strcmp(key, "address") == 0 ? RENUMBERED_HINT : "");
        poll(NULL, 0, LOOK_MS);
    }
}

static void await_host_of(const char *key, const char *host_and_port)
{
    char host[TOKEN_ADDRESS_MAX];

    if (!host_and_port)
        return;
    member_host(host_and_port, host);
    await_host(key, host);
}

void cloud_await_addresses(const struct cloud_plan *plan)
{
    if (getenv(HEIR_VARIABLE)) /* A reload: the sockets are open, and clients wait in them. */
        return;
    if (plan->stored || plan->node_count > 1)
        await_host_of("address", cloud_node_address(plan, plan->node_id));
    await_host("listen", plan->listen);
    if (plan->control)
        await_host_of("join-listen", plan->join_listen);
    if (plan->proxy)
        await_host("nbd-listen", plan->nbd_listen);
    if (plan->compute)
        await_host("tunnel-address", plan->tunnel_ip);
}
