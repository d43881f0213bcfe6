/* cmd/restore.h - the options and the printing that `cluster restore` shares with other commands. */
#ifndef CMD_RESTORE_H
#define CMD_RESTORE_H

#include "admin/recover/restore.h"
#include "cmd/target.h"

struct restore_options {
    const char *key_file;
    struct target_options target;

    /* What restore_options_load() makes of those. */
    struct recovery_key key;
    struct target_settings settings;
    json_t *request;
    struct arena arena;
};

/* Reads the files that the options name, and lends the result to 'r'. Call restore_options_done() also after a failure. */
int restore_options_load(struct restore_options *options, struct restore *r);
void restore_options_done(struct restore_options *options);

/* cluster_backup.c */
void backup_print_summary(const char *word, const struct dump_summary *summary);
const char *backup_time_text(uint64_t time_us, char out[32]);
/* cluster_recovery.c. */
void backup_print_finding(const json_t *finding);

#endif
