/* Reads /etc/resolv.conf. */
#include "compute/network/agent/resolv_conf.h"

#include <stdio.h>
#include <string.h>

#include "base/ip.h"

enum { LINE_BYTES = 640 };

struct resolv_conf resolv_conf_read(void)
{
    static const struct resolv_conf libc_default = {.servers = {"127.0.0.1"}, .count = 1};
    struct resolv_conf conf = {0};
    char line[LINE_BYTES];
    FILE *file = fopen("/etc/resolv.conf", "re");

    if (!file)
        return libc_default;
    while (conf.count < RESOLV_SERVERS_MAX && fgets(line, sizeof line, file)) {
        char *server = conf.servers[conf.count];
        struct ip address;

        if (sscanf(line, "nameserver %63s", server) != 1)
            continue;
        snprintf(line, sizeof line, "%.*s", (int)strcspn(server, "%"), server);
        if (ip_parse(line, &address))
            conf.count++;
    }
    fclose(file);
    return conf.count ? conf : libc_default;
}
