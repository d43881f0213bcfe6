/* cmd/backup/cluster_restore.h - the options and the printing that `cluster restore` shares with other commands. */
#ifndef CMD_BACKUP_CLUSTER_RESTORE_H
#define CMD_BACKUP_CLUSTER_RESTORE_H

#include "admin/backup/recover/restore.h"
#include "cmd/backup/target.h"

struct restore_options {
    const char *key_file, *as_of;
    struct target_options target;

    /* What restore_options_load() makes of those. */
    struct recovery_key key;
    struct target_settings settings;
    json_t *request;
    struct arena arena;
};

/* clang-format off */
#define AS_OF_CLI_OPTION(o) {"as-of", CLI_STRING, "TIME", "read a target with versioning as it was at this time, such as 2026-01-31T12:00:00Z", &(o).as_of, 0, 0}
/* clang-format on */

/* Reads the files that the options name, and lends the result to 'r'. Call restore_options_done() also after a failure. */
int restore_options_load(struct restore_options *options, struct restore *r);
void restore_options_done(struct restore_options *options);

/* cluster_backup.c */
void backup_print_summary(const char *word, const struct dump_summary *summary);
const char *backup_time_text(uint64_t time_us, char out[32]);
/* cluster_recovery.c. */
void backup_print_finding(const json_t *finding);
void backup_print_returned(const json_t *report);

#endif
