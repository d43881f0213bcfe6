/* base/child.h - a program that somebody else wrote, run on bytes that nobody should trust, in as small a room as the kernel gives.
 *
 * Such a child has no network (unix sockets alone), reads programs and libraries and no other files, writes none, and dies with this
 * process. Where this is root, the child is a user that owns nothing. Its files and disks come through a socket (NBD). There is no shell: arguments are a vector. */
#ifndef BASE_CHILD_H
#define BASE_CHILD_H

#include <stdatomic.h>

#include "base/env.h"

enum { CHILD_OUTPUT_MAX = 4096 };

/* Just above the ids that systemd gives to containers. Guests have those that follow. */
#define CHILD_USER 0x70000000u
#define CHILD_SOCKET "/proc/self/fd/3"   /* Where the child finds its socket. */

struct child {
    const char *const  *argv;          /* Ended by NULL; the first is the program's path. */
    const char         *socket;        /* A unix socket that it may connect to, wherever that is; may be NULL. */
    uint64_t            memory_max;    /* Bytes of address space. */
    uint32_t            cpu_s_max;
    const atomic_bool  *stop;          /* Becomes true when the child is to be killed; may be NULL. */
};
struct child_end {
    int    status;                     /* 127: the program could not be started. */
    char   output[CHILD_OUTPUT_MAX];   /* What it wrote, to both outputs; the beginning, ended by NUL. */
};
/* Can processes of this machine have that user id? In a container there may be only 65,536. */
bool child_user_exists(uint32_t uid);

/* Until it ends. Takes one of the workers that may block as long. -ETIMEDOUT, -ECANCELED (by 'stop'): it was killed. -E_FORBIDDEN: it died by
 * a signal, which is how limits are enforced. */
WAITS int child_run(struct env *env, const struct child *child, int64_t deadline, struct child_end *ret_end, struct error *err);

#endif
