/* See roll_command.h. */
#include "cmd/cluster/roll_command.h"

#include <limits.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/text.h"
#include "base/words.h"
#include "cmd/cluster/cluster_wait.h"

#define HOST_MARK "{host}"
#define NODE_MARK "{node}"
#define HOST_VARIABLE "RINGSTACK_HOST"
#define NODE_VARIABLE "RINGSTACK_NODE"

enum { POLL_MS = 100, SSH_LOST_CONNECTION = 255 };

bool roll_command_names_machine(char *const *words, int count)
{
    for (int i = 0; i < count; i++)
        if (strstr(words[i], HOST_MARK) || strstr(words[i], NODE_MARK) || strstr(words[i], HOST_VARIABLE) ||
            strstr(words[i], NODE_VARIABLE))
            return true;
    return false;
}

static char *replace(struct arena *arena, const char *word, const char *mark, const char *value)
{
    struct text text = {.limit = ARENA_LIMIT_DEFAULT};

    for (const char *at; (at = strstr(word, mark)); word = at + strlen(mark)) {
        text_add(&text, slice_of(word, (size_t)(at - word)));
        text_add(&text, slice_str(value));
    }
    text_add(&text, slice_of(word, strlen(word) + 1));
    char *replaced = text.failed ? NULL : arena_str(arena, text_slice(&text));
    text_done(&text);
    return replaced;
}

static bool is_program(const char *path)
{
    struct stat status;

    return stat(path, &status) == 0 && S_ISREG(status.st_mode) && access(path, X_OK) == 0;
}

static bool is_found(const char *program)
{
    const char *search = getenv("PATH");
    struct slice rest = slice_str(search ? search : "/bin:/usr/bin"), folder;
    char path[PATH_MAX];

    if (strchr(program, '/'))
        return is_program(program);
    while (slice_next_part(&rest, ':', &folder)) {
        snprintf(path, sizeof path, "%.*s%s%s", (int)folder.size, (const char *)folder.data,
                 folder.size ? "/" : "", program);
        if (is_program(path))
            return true;
    }
    return false;
}

int roll_command_prepare(struct roll_command *command, char *const *words, int count, struct arena *arena,
                         struct error *err)
{
    command->argv = arena_array(arena, char *, (size_t)count + 1);
    for (int i = 0; command->argv && i < count; i++) {
        if (!command->host[0] && (strstr(words[i], HOST_MARK) || strstr(words[i], HOST_VARIABLE)))
            return error_set(err, -EINVAL, "node %s has no address; use " NODE_MARK, command->node);
        const char *half = replace(arena, words[i], NODE_MARK, command->node);
        if (!half || !(command->argv[i] = replace(arena, half, HOST_MARK, command->host)))
            command->argv = NULL;
    }
    if (!command->argv || !command->argv[0])
        return error_set(err, -ENOMEM, "the command is too long");
    if (!is_found(command->argv[0]))
        return error_set(err, -ENOENT, "the program '%.100s' is not found, or is not executable",
                         command->argv[0]);
    return 0;
}

static int start(const struct roll_command *command, pid_t *ret_pid)
{
    posix_spawnattr_t attributes;
    sigset_t ignored; /* By this process, which a program would inherit. */

    if (setenv(HOST_VARIABLE, command->host, 1) != 0 || setenv(NODE_VARIABLE, command->node, 1) != 0)
        return -errno;
    sigemptyset(&ignored);
    sigaddset(&ignored, SIGPIPE);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigdefault(&attributes, &ignored);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGDEF);
    int rc = -posix_spawnp(ret_pid, command->argv[0], NULL, &attributes, command->argv, environ);
    posix_spawnattr_destroy(&attributes);
    return rc;
}

int roll_command_run(const struct roll_command *command, uint64_t timeout_s, struct error *err)
{
    int64_t deadline_ms = wait_deadline(timeout_s);
    pid_t pid = 0, ended;
    int status, rc = start(command, &pid);

    if (rc)
        return error_set(err, rc, "the command does not start: %s", error_text(rc));
    do
        wait_pause(POLL_MS);
    while ((ended = waitpid(pid, &status, WNOHANG)) == 0 && wait_goes_on(deadline_ms));
    if (ended != pid)
        return error_set(err, -ETIMEDOUT, "the command has not ended, and runs on as process %d", (int)pid);
    if (WIFSIGNALED(status))
        return error_set(err, WTERMSIG(status) == SIGTERM || WTERMSIG(status) == SIGHUP ? -E_CLOSED : -EIO,
                         "the command was ended by signal %d", WTERMSIG(status));
    if (WEXITSTATUS(status) == 0)
        return 0;
    return error_set(err, WEXITSTATUS(status) == SSH_LOST_CONNECTION ? -E_CLOSED : -EIO,
                     "the command exited with %d", WEXITSTATUS(status));
}
