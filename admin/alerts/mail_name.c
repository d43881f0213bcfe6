/* admin/alerts/mail_name.c - see mail_name.h. */
#include "admin/alerts/mail_name.h"

#include <fnmatch.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define BLANKS " \t\r\n"

/* Takes a name that has a domain, and that a strict server accepts. */
static bool take_full_name(const char *name, char ret[MAIL_NAME_MAX])
{
    static const char *const unfit[] = {"*[!a-z0-9.-]*", "[.-]*", "*[.-].*", "*.-*", "*-", "localhost.*"};
    size_t size = strlen(name);

    for (size_t i = 0; i < sizeof unfit / sizeof *unfit; i++)
        if (fnmatch(unfit[i], name, FNM_CASEFOLD) == 0)
            return false;
    if (size && name[size - 1] == '.')
        size--;
    if (size >= MAIL_NAME_MAX || !memchr(name, '.', size) || strspn(name, "0123456789.") >= size)
        return false;
    snprintf(ret, MAIL_NAME_MAX, "%.*s", (int)size, name);
    return true;
}

/* A line of /etc/hosts may have HOST.DOMAIN anywhere, or another full name first and HOST as an alias. */
static bool take_from_line(char *line, const char *host, char ret[MAIL_NAME_MAX])
{
    size_t size = strlen(host);
    bool is_alias = false;
    char *rest = NULL;

    line[strcspn(line, "#")] = '\0';
    const char *first = strtok_r(line, BLANKS, &rest) ? strtok_r(NULL, BLANKS, &rest) : NULL;
    for (const char *name = first; name; name = strtok_r(NULL, BLANKS, &rest)) {
        if (strncasecmp(name, host, size) == 0 && name[size] == '.' && take_full_name(name, ret))
            return true;
        is_alias |= strcasecmp(name, host) == 0;
    }
    return is_alias && take_full_name(first, ret);
}

bool mail_name_of_machine(char ret[MAIL_NAME_MAX])
{
    char host[MAIL_NAME_MAX] = "", *line = NULL;
    size_t capacity = 0;
    bool found = false;

    if (gethostname(host, sizeof host - 1) != 0)
        return false;
    if (take_full_name(host, ret))
        return true;
    FILE *hosts = fopen("/etc/hosts", "re");
    if (!hosts)
        return false;
    while (!found && getline(&line, &capacity, hosts) > 0)
        found = take_from_line(line, host, ret);
    free(line);
    fclose(hosts);
    return found;
}

void mail_name_of_address(const struct sockaddr *server, socklen_t size, char ret[MAIL_NAME_MAX])
{
    struct sockaddr_storage own;
    socklen_t own_size = sizeof own;
    char text[NI_MAXHOST];
    int fd = socket(server->sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);

    if (fd < 0)
        return;
    if (connect(fd, server, size) == 0 && getsockname(fd, (struct sockaddr *)&own, &own_size) == 0 &&
        getnameinfo((struct sockaddr *)&own, own_size, text, sizeof text, NULL, 0, NI_NUMERICHOST) == 0)
        snprintf(ret, MAIL_NAME_MAX, "[%s%.*s]", server->sa_family == AF_INET6 ? "IPv6:" : "",
                 (int)strcspn(text, "%"), text);
    close(fd);
}
