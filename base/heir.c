/* base/heir.c - see heir.h. The text has a line for each socket: its descriptor and its address. */
#include "base/heir.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/conn_private.h"

enum { FIRST_FD = 100 /* Away from what a program expects at low numbers. */, LINE_BYTES = sizeof((struct listener *)0)->address + 16 };

static struct listener *listeners;   /* All of the process. */
static struct {
    int  fd;
    char address[sizeof((struct listener *)0)->address];
} inherited[HEIR_MAX];
static uint32_t inherited_count;
static int      kept[HEIR_MAX];
static uint32_t kept_count;

void heir_add(struct listener *listener)
{
    listener->next = listeners;
    if (listeners)
        listeners->previous = listener;
    listeners = listener;
}

void heir_remove(struct listener *listener)
{
    *(listener->previous ? &listener->previous->next : &listeners) = listener->next;
    if (listener->next)
        listener->next->previous = listener->previous;
}

static bool keep_socket(char *text, int socket, const char *address)
{
    int fd = socket >= 0 && address[0] && kept_count < HEIR_MAX ? fcntl(socket, F_DUPFD, FIRST_FD) : -1;

    if (fd < 0)
        return false;
    kept[kept_count++] = fd;
    snprintf(text + strlen(text), LINE_BYTES, "%d %s\n", fd, address);
    return true;
}

char *heir_keep(void)
{
    char *text = calloc(HEIR_MAX, LINE_BYTES);

    for (uint32_t i = 0; text && i < inherited_count; i++)   /* Of a start that has failed. */
        keep_socket(text, inherited[i].fd, inherited[i].address);
    for (struct listener *l = listeners; text && l; l = l->next)
        l->kept |= keep_socket(text, l->pfd.fd, l->address);
    return text;
}

void heir_drop(void)
{
    while (kept_count > 0)
        close(kept[--kept_count]);
}

static bool is_listening(int fd)
{
    int       yes = 0;
    socklen_t size = sizeof yes;

    return getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &yes, &size) == 0 && yes;
}

void heir_init(void)
{
    const char *line = getenv(HEIR_VARIABLE);

    while (line && *line && inherited_count < HEIR_MAX) {
        char        *end;
        long         fd = strtol(line, &end, 10);
        const char  *next = strchr(line, '\n');
        size_t       size = next && end < next ? (size_t)(next - end - 1) : 0;

        if (*end == ' ' && size > 0 && size < sizeof inherited->address && fd >= 0 && fd <= INT32_MAX && is_listening((int)fd)) {
            fcntl((int)fd, F_SETFD, FD_CLOEXEC);
            inherited[inherited_count].fd = (int)fd;
            memcpy(inherited[inherited_count].address, end + 1, size);
            inherited[inherited_count++].address[size] = '\0';
        }
        line = next ? next + 1 : NULL;
    }
    unsetenv(HEIR_VARIABLE);
}

int heir_take(const char *address, struct sockaddr_storage *ret_bound)
{
    for (uint32_t i = 0; i < inherited_count; i++) {
        socklen_t size = sizeof *ret_bound;
        int       fd = inherited[i].fd;

        if (fd < 0 || strcmp(inherited[i].address, address) != 0 || getsockname(fd, (struct sockaddr *)ret_bound, &size) != 0)
            continue;
        inherited[i].fd = -1;
        return fd;
    }
    return -1;
}

bool heir_release(const char *address)
{
    const char *port = strrchr(address, ':');
    bool        released = false;

    for (uint32_t i = 0; port && i < inherited_count; i++) {
        const char *held = strrchr(inherited[i].address, ':');

        if (inherited[i].fd < 0 || !held || strcmp(held, port) != 0)
            continue;
        close(inherited[i].fd);
        inherited[i].fd = -1;
        released = true;
    }
    return released;
}

void heir_settle(void)
{
    for (uint32_t i = 0; i < inherited_count; i++)
        if (inherited[i].fd >= 0)
            close(inherited[i].fd);
    inherited_count = 0;
}
