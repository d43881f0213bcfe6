/* base/spawn.c - see spawn.h. */
#include "base/spawn.h"

#include <assert.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/error.h"

static int add_files(posix_spawn_file_actions_t *actions, const struct spawn *spawn)
{
    for (int i = 0; i < spawn->file_count; i++) {
        int file = spawn->files[i];

        assert(file == SPAWN_NULL || file >= i); /* The lower descriptors are replaced by now. */
        int rc = file == SPAWN_NULL ? posix_spawn_file_actions_addopen(actions, i, "/dev/null", O_RDWR, 0)
                                    : posix_spawn_file_actions_adddup2(actions, file, i);
        if (rc)
            return -rc;
    }
    return -posix_spawn_file_actions_addclosefrom_np(actions, spawn->file_count);
}

int spawn_self(const struct spawn *spawn, pid_t *ret_pid)
{
    char *const no_variables[] = {NULL};
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t none;

    sigemptyset(&none);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK);
    posix_spawn_file_actions_init(&actions);
    int rc = add_files(&actions, spawn);
    if (rc == 0)
        rc = -posix_spawn(ret_pid, "/proc/self/exe", &actions, &attributes, spawn->argv, no_variables);
    posix_spawn_file_actions_destroy(&actions);
    posix_spawnattr_destroy(&attributes);
    return rc;
}

int spawn_self_and_wait(const struct spawn *spawn)
{
    pid_t pid = 0;
    int status = 0, rc = spawn_self(spawn, &pid);

    if (rc)
        return rc;
    return TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) == pid && status == 0 ? 0 : -E_CLOSED;
}
