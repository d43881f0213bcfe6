/* base/daemon.h - a program that somebody else wrote and that serves until it is stopped (dnsmasq), in a room as small as its work allows.
 *
 * It starts in the namespaces of the calling thread, reads programs, libraries and /etc, and writes below one directory alone. There is no
 * shell: arguments are a vector. For workers: the calls block. */
#ifndef BASE_DAEMON_H
#define BASE_DAEMON_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/error.h"
#include "base/slice.h"

struct daemon {
    const char *const *argv;           /* Ended by NULL; the first is the program's path. */
    const char *const *environment;    /* NAME=VALUE beside PATH and LC_ALL, ended by NULL; may be NULL. */
    const char        *directory;      /* What it may write; both outputs go to the file "log" there, which is begun anew: see daemon_keep_log(). */
    const char        *ready;          /* A file there that it makes when it serves (its pid-file); NULL: it serves at once. */
    const char        *device;         /* One that it may read and write besides; NULL: none. */
    uint64_t           capabilities;   /* Bits by number; what it may keep of root's powers. */
    uint32_t           timer_slack_us; /* The kernel may end its sleeps so much later, and then wakes it less often. 0: as this process. */
    bool               outlive;        /* Else it dies with this process. */
};
enum { DAEMON_READY_MS = 5000, DAEMON_STOP_MS = 2000, DAEMON_LINE_MAX = 200, DAEMON_VARIABLES_MAX = 64 };

/* Returns when it is ready. -E_CLOSED: it ended at once; 'err' has the last line that it wrote. -ETIMEDOUT: and it was killed. */
int  daemon_start(const struct daemon *daemon, pid_t *ret_pid, struct error *err);
void daemon_stop(pid_t pid);           /* SIGTERM, later SIGKILL; back when it is gone. */
/* Also for one that an earlier process started; then 'argument' must be among its arguments, so that no stranger with its number is meant. */
bool daemon_runs(pid_t pid, const char *argument);
int64_t  daemon_now_ms(void);   /* A monotonic clock, for time-outs on workers. */
/* The processes of a program that have this argument, whoever started them; at most 'max'. It reads all of /proc. */
uint32_t daemon_find(const char *program, const char *argument, pid_t *ret_pids, uint32_t max);
void     daemon_kill_all(const char *program, const char *argument);   /* Stops those. */
/* A count that grows while the process computes or pages, and so tells a slow process from a frozen one. 0: not known. */
uint64_t daemon_activity(pid_t pid);
struct daemon_silence {                /* Zeros after an answer. */
    uint32_t misses;                   /* Questions in a row that timed out. */
    uint32_t idle_misses;              /* The last of them, between which the process has done nothing. */
    uint64_t activity;
};
void     daemon_note_miss(struct daemon_silence *silence, uint64_t activity);   /* Does not block. */
/* Why a daemon of this directory failed: the first line of its log that has 'mark', else the last one. */
void     daemon_complaint(const char *directory, const char *mark, char out[DAEMON_LINE_MAX]);
/* Before a log is begun anew: appends its end to PATH.1, which becomes PATH.2 when it is full. So the first crash of many stays readable. */
enum { DAEMON_RUN_KEPT_BYTES = 256 * 1024, DAEMON_OLD_LOG_BYTES = 1024 * 1024 };
void     daemon_keep_log(const char *path);
/* Replaces a file in a daemon's directory in one step, for its owner alone; makes the directory if need be. */
int      daemon_write(const char *directory, const char *name, struct slice content);
/* Removes such a directory with its files. */
void     daemon_remove(const char *directory);

#endif
