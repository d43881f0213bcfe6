/* What `ringstack backup` and `ringstack schedule` share: calls of compute/backup's API, and their output. */
#ifndef CMD_BACKUP_CLIENT_H
#define CMD_BACKUP_CLIENT_H

#include "base/cli.h"
#include "cmd/api_client.h"

#define RECOVERY_LOGIN " Logs in with the OS_* variables."

enum { RECOVERY_COLUMNS_MAX = 14 };

struct recovery_kind {
    const char *path, *one, *many;             /* "/restores", "restore", "restores" */
    const char *columns[RECOVERY_COLUMNS_MAX]; /* Members for a list, ended by NULL. */
};
extern const struct recovery_kind recovery_points, recovery_schedules, recovery_restores;

struct recovery_command {
    struct cli_command command;
    struct api_client *api;
    struct error err;
    bool json, no_wait;
    int operands; /* Set by recovery_begin(). */
};
/* clang-format off */
#define RECOVERY_JSON(c) {"json", CLI_BOOL, NULL, "print JSON", &(c).json, 0, 0}
#define RECOVERY_DETACH(c) {"detach", CLI_BOOL, NULL, "return at once, without waiting for the end", &(c).no_wait, 0, 0}
/* clang-format on */

/* As cli_parse(), and logs in. Unless it returns an exit status, the caller ends by recovery_finish(). */
int recovery_begin(struct recovery_command *c, int argc, char **argv);
/* Prints and releases 'thing'. NULL, or one with the status "error", is a failure. Returns the exit status. */
int recovery_finish(struct recovery_command *c, json_t *thing);
/* The same for an array, as a table. */
int recovery_finish_list(struct recovery_command *c, const struct recovery_kind *kind, json_t *rows);

/* These return NULL after a failure. The first takes 'fields', and returns what the answer has of the kind. */
json_t *recovery_send(struct recovery_command *c, const struct recovery_kind *kind,
                      struct api_request request, json_t *fields);
/* Takes 'thing', and follows it while it has this status or flag, unless the user has asked not to wait. */
json_t *recovery_await(struct recovery_command *c, const struct recovery_kind *kind, json_t *thing,
                       const char *status);
/* Appends all pages to 'rows'. 'filters' is as the query of a request, or NULL. */
int recovery_fetch_all(struct api_client *api, const char *path, const char *many, const char *const *filters,
                       json_t *rows, struct error *err);
/* All pages of a list. A NULL 'value' leaves the filter out. */
json_t *recovery_fetch(struct recovery_command *c, const struct recovery_kind *kind, const char *filter,
                       const char *value);
/* From "OLD=NEW", or "NEW" for all that are not named. NULL: the list is empty. */
json_t *recovery_network_map(const struct cli_list *networks);

struct recovery_source {
    const char *server, *volume, *share, *target, *name;
    bool snapshot;
};
/* clang-format off */
#define RECOVERY_SOURCE(s)                                                                                    \
    {"server", CLI_STRING, "SERVER", "name or ID of the server to save", &(s).server, 0, 0},                  \
    {"volume", CLI_STRING, "VOLUME", "name or ID of the volume to save", &(s).volume, 0, 0},                  \
    {"share", CLI_STRING, "SHARE", "name or ID of the share to save", &(s).share, 0, 0},                      \
    {"snapshot", CLI_BOOL, NULL, "take snapshots in place of backups", &(s).snapshot, 0, 0},                  \
    {"target", CLI_STRING, "NAME", "back up to this target (default: in this cluster)", &(s).target, 0, 0},   \
    {"name", CLI_STRING, "NAME", "its name (default: that of what is saved)", &(s).name, 0, 0}
/* clang-format on */
json_t *recovery_source_fields(struct recovery_command *c, const struct recovery_source *source);

/* Whole subcommands. 'name' is "ringstack backup list". */
int recovery_list(const struct recovery_kind *kind, const char *name, const char *summary, int argc,
                  char **argv);
/* The same, with the query parameter 'flag' set to 1. */
int recovery_list_with(const struct recovery_kind *kind, const char *flag, const char *name,
                       const char *summary, int argc, char **argv);
int recovery_by_id(const struct recovery_kind *kind, const char *method, const char *name,
                   const char *summary, int argc, char **argv);
int recovery_list_files(int argc, char **argv);
int recovery_download_file(int argc, char **argv);

#endif
