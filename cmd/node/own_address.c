/* cmd/node/own_address.c - see own_address.h. */
#include "cmd/node/own_address.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <unistd.h>

#include "cluster/member_text.h"

bool own_address_first(char ret[INET_ADDRSTRLEN])
{
    struct ifaddrs *all, *a;
    bool found = false;

    if (getifaddrs(&all) != 0)
        return false;
    for (a = all; a && !found; a = a->ifa_next)
        found = a->ifa_addr && a->ifa_addr->sa_family == AF_INET && (a->ifa_flags & IFF_UP) &&
                !(a->ifa_flags & IFF_LOOPBACK) &&
                inet_ntop(AF_INET, &((struct sockaddr_in *)a->ifa_addr)->sin_addr, ret, INET_ADDRSTRLEN);
    freeifaddrs(all);
    return found;
}

bool own_address_towards(const char *to, char ret[INET6_ADDRSTRLEN])
{
    char host[TOKEN_ADDRESS_MAX];
    struct addrinfo hints = {.ai_socktype = SOCK_DGRAM}, *found;
    struct sockaddr_storage own;
    socklen_t size = sizeof own;

    member_host(to, host);
    if (getaddrinfo(host, "1", &hints, &found) != 0)
        return false;
    int fd = socket(found->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool good =
        fd >= 0 && connect(fd, found->ai_addr, found->ai_addrlen) == 0 &&
        getsockname(fd, (struct sockaddr *)&own, &size) == 0 &&
        getnameinfo((struct sockaddr *)&own, size, ret, INET6_ADDRSTRLEN, NULL, 0, NI_NUMERICHOST) == 0;
    if (fd >= 0)
        close(fd);
    freeaddrinfo(found);
    return good;
}
