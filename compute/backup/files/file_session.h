/* Sessions of file readers. A session has one point's disks open, and serves them to a reader process. The first request
 * for a point starts it. It is only a cache of this proxy: no record names it, and it ends when it is idle. */
#ifndef COMPUTE_BACKUP_FILES_FILE_SESSION_H
#define COMPUTE_BACKUP_FILES_FILE_SESSION_H

#include "compute/backup/files/file_reader.h"
#include "compute/backup/private.h"

enum {
    FILE_SESSIONS_MAX = 4, /* Of a proxy. Each runs a virtual machine. */
    FILE_PROJECT_SESSIONS_MAX = 2,
    FILE_REQUESTS_MAX = 32, /* That use one session at a time. */
    FILE_START_S = 600,     /* Without KVM, on a busy machine. */
    FILE_CALL_S = 300,
    FILE_IDLE_S = 300,
    FILE_SESSION_S = 12 * 3600
};

struct file_session;

/* Gives the point's session, perhaps a new one, until file_session_leave(). -E_OVERLOAD: one of the limits above. */
int file_session_enter(struct recovery *recovery, const Rs__RecoveryPoint *point,
                       struct file_session **ret_session, struct error *err);
void file_session_leave(struct file_session *session);
/* '*ret_filesystems' is borrowed until file_session_leave(). -EAGAIN: it is still starting at the deadline.
 * -ENOSYS: libguestfs is not installed. -E_UNAVAILABLE: the session has failed. */
WAITS int file_session_await(struct file_session *session, int64_t deadline, const json_t **ret_filesystems,
                             struct error *err);
/* After file_session_await(). The reply is in the arena. -E_UNAVAILABLE: the session has failed. -ENOENT: no such file or
 * file system. -EINVAL: a file of the wrong type. -E_LIMIT. -E_CORRUPT: the guest's file system cannot be read. */
WAITS int file_session_call(struct file_session *session, const struct file_request *request,
                            struct arena *arena, struct slice *ret_reply, struct error *err);

#endif
