/* The processes of one share:
 *
 *     supervisor (process.c)    has the NBD connection, and makes a block device of it (device.h)
 *       keeper (keeper.c)       in namespaces of its own (jail.c); formats, mounts, grows and freezes the file system
 *         Ganesha
 *
 * When one of them ends, or the connection does, all end, Ganesha first. So no client hears of an I/O error, and
 * the node starts the share again. The supervisor never touches the file system, so it cannot wait for itself.
 *
 * The node and these processes meet in the share's directory. They may be of different releases. */
#ifndef COMPUTE_SHARE_HOST_PROCESS_H
#define COMPUTE_SHARE_HOST_PROCESS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"
#include "base/text.h"

#define SHARE_LIFE_SOCKET                                                                                    \
    "life" /* The supervisor's. Nothing is sent: its connections end with the process. */
#define SHARE_CONTROL_SOCKET "control" /* The keeper's. It answers once Ganesha serves. */
#define SHARE_CONFIG_FILE "ganesha.conf"
#define SHARE_LOG_MARK "share: " /* Begins the line of the log that says why the processes have ended. */

/* The supervisor's descriptors. It starts with the disk's connection and the share's network namespace. */
enum { SHARE_FD_DISK, SHARE_FD_LIFE = 3, SHARE_FD_NETWORK, SHARE_FDS };

/* Requests on the control socket, one byte each. APPLY is followed by the size in GiB and the placement, in 4 and 8
 * bytes, big-endian. Each gets a struct share_answer. A freeze also ends with its connection. */
enum { SHARE_APPLY = 'a', SHARE_FREEZE = 'f', SHARE_THAW = 't' };
enum { SHARE_DONE = 'y', SHARE_RULES_ONLY = 'r' /* It could not grow. */, SHARE_FAILED = 'n' };
struct share_answer {
    char result;
    char why[255];
};

/* Paths in the jail, and the group whose processes may use the file system's reserve. */
#define JAIL_MOUNT "/share"
#define JAIL_EXPORT JAIL_MOUNT "/files"
#define JAIL_CLIENTS JAIL_MOUNT "/clients"
enum { SHARE_RESERVE_ID = 2147483646 };

struct share_run {
    const char *id;
    const char *incarnation; /* Differs in a copy of the disk, whose clients are others. */
    const char *device;
    uint64_t gib;
    uint64_t placement; /* As in the ShareServer. */
    bool blank;
};

/* Ends this process, with a line in the log. */
_Noreturn void share_fail(const char *format, ...) PRINTF_LIKE(1, 2);
/* The same with errno's text, unless 'result' is at least 0. Returns 'result'. */
int share_must(long result, const char *what);
int share_listen(const char *name); /* A unix socket in the current directory. */

/* ganesha_config.c. Pure. */
struct Rs__ShareServer;
void ganesha_configure(const struct Rs__ShareServer *server, struct text *out);

/* keeper.c */
_Noreturn void keeper_run(const struct share_run *run);

/* jail.c: leaves this process nothing of the host but its programs, and the share at JAIL_MOUNT. */
void jail_enter(const struct share_run *run);
int jail_remount(const char *option); /* Changes one option of the share's mount. As mount(2). */
_Noreturn void jail_exec_ganesha(int log);

#endif
