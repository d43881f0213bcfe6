/* base/spawn.h - starts this very program again, even if an upgrade has replaced its file.
 *
 * The child has no environment variables. It has a session of its own, so Ctrl-C does not reach it.
 * Both calls block, so they belong on a worker. */
#ifndef BASE_SPAWN_H
#define BASE_SPAWN_H

#include <sys/types.h>

enum { SPAWN_NULL = -1 /* In place of a file: /dev/null. */ };

struct spawn {
    char *const *argv;
    /* The child has files[i] as its descriptor i, and no others. None may be below its i. */
    const int *files;
    int file_count;
};

int spawn_self(const struct spawn *spawn, pid_t *ret_pid);
/* For a child that forks and exits. -E_CLOSED: its exit status was not 0. */
int spawn_self_and_wait(const struct spawn *spawn);

#endif
