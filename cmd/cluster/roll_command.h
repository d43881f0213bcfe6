/* cmd/cluster/roll_command.h - the operator's command of `cluster roll`, for one machine. There is no shell. */
#ifndef CMD_CLUSTER_ROLL_COMMAND_H
#define CMD_CLUSTER_ROLL_COMMAND_H

#include "base/arena.h"

struct roll_command {
    char **argv;
    const char *host, *node;
};

/* Does any word have a placeholder, or the name of its variable? */
bool roll_command_names_machine(char *const *words, int count);
/* Sets 'argv' to the words with {host} and {node} replaced. -ENOENT: the program is not found. */
int roll_command_prepare(struct roll_command *command, char *const *words, int count, struct arena *arena,
                         struct error *err);
/* -E_CLOSED: it ended as a command does whose machine goes down. A command that outlasts the wait is left running,
 * because a kill could leave packages half installed. */
int roll_command_run(const struct roll_command *command, uint64_t timeout_s, struct error *err);

#endif
