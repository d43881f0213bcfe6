/* identity/directory_dial.c - a TCP connection to a directory's server, with one deadline for its name and all addresses. */
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "identity/directory_private.h"

enum { LOOKUPS_MAX = 64, STEP_MS = 100, LOOKUP_STEP_MS = 2 };

/* getaddrinfo() cannot be interrupted, so it has a thread that may outlive the caller. The last owner frees this. */
struct lookup {
    char *host, *port;
    struct addrinfo *addresses;
    atomic_bool done;
    atomic_int owners;
};

static atomic_int lookups;

static void release(struct lookup *lookup)
{
    if (--lookup->owners)
        return;
    if (lookup->addresses)
        freeaddrinfo(lookup->addresses);
    free(lookup->host);
    free(lookup->port);
    free(lookup);
    lookups--;
}

static void *resolve(void *arg)
{
    struct lookup *lookup = arg;
    struct addrinfo *found = NULL;

    if (getaddrinfo(lookup->host, lookup->port, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found) == 0)
        lookup->addresses = found;
    lookup->done = true;
    release(lookup);
    return NULL;
}

static struct lookup *start_lookup(const char *host, int port)
{
    struct lookup *lookup = lookups < LOOKUPS_MAX ? calloc(1, sizeof *lookup) : NULL;
    pthread_t thread;

    if (!lookup)
        return NULL;
    lookups++;
    lookup->owners = 2;
    lookup->host = strdup(host);
    if (asprintf(&lookup->port, "%d", port) < 0)
        lookup->port = NULL;
    if (lookup->host && lookup->port && pthread_create(&thread, NULL, resolve, lookup) == 0) {
        pthread_detach(thread);
        return lookup;
    }
    lookup->owners = 1;
    release(lookup);
    return NULL;
}

static bool has_time(const atomic_bool *stop, int64_t due_ms)
{
    return !*stop && link_now_ms() < due_ms;
}

static bool await_connection(int fd, const atomic_bool *stop, int64_t due_ms)
{
    struct pollfd wanted = {.fd = fd, .events = POLLOUT};
    socklen_t size = sizeof(int);
    int error = 0;

    while (has_time(stop, due_ms))
        if (poll(&wanted, 1, STEP_MS) > 0)
            return getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) == 0 && error == 0;
    return false;
}

static int connect_address(const struct addrinfo *address, const atomic_bool *stop, int64_t due_ms)
{
    int fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), on = 1;

    if (fd < 0)
        return -1;
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    if ((connect(fd, address->ai_addr, address->ai_addrlen) == 0 || errno == EINPROGRESS) &&
        await_connection(fd, stop, due_ms) && fcntl(fd, F_SETFL, 0) == 0)
        return fd;
    close(fd);
    return -1;
}

int link_dial(const char *host, int port, const atomic_bool *stop, int64_t due_ms)
{
    struct lookup *lookup = start_lookup(host, port);
    int fd = -1;

    if (!lookup)
        return -1;
    while (!lookup->done && has_time(stop, due_ms))
        poll(NULL, 0, LOOKUP_STEP_MS);
    /* An address that is silent leaves half of the time to those after it. */
    for (const struct addrinfo *at = lookup->done ? lookup->addresses : NULL;
         at && fd < 0 && has_time(stop, due_ms); at = at->ai_next)
        fd = connect_address(at, stop, at->ai_next ? (link_now_ms() + due_ms) / 2 : due_ms);
    release(lookup);
    return fd;
}
