/* cmd/restore.h - what the files of `ringstack cluster restore` share. All of it runs in one task. */
#ifndef CMD_RESTORE_H
#define CMD_RESTORE_H

#include "cmd/target.h"
#include "control/keyset.h"
#include "control/sealed_dump.h"

struct restore {
    /* From the command line. */
    const char *data, *config_file, *key_file;
    const char *backup; /* A file, or the name of an automatic backup; NULL: the newest of those. */
    struct control_etcd etcd;
    struct target_options target;
    bool replace, list, import, reset_admin;
    bool recover, rehearsal; /* `cluster recover`: an import into a running cluster, whose data follows. */
    char **adopted;          /* `inspect --adopt`: these drives stand in for a backup. */
    int adopted_count;

    /* From the configuration. */
    enum { STORE_EMBEDDED, STORE_MANAGED, STORE_EXTERNAL } store;
    struct config *config; /* NULL: there is none for this data directory. */
    uint64_t cluster;      /* 0: not known. */

    struct env *env;
    json_t *places;               /* Keys: directories that may have a copy of the layout, and backups. */
    struct keyset records;        /* What the store is to hold. */
    struct dump_summary restored; /* Of the backup. */
    bool newer_damaged;           /* It stands in for a newer one. */
    char moved[ENV_PATH_MAX];     /* Where the store is that was there before; "": there was none. */
    struct error err;
    int rc;
};

/* restore_store.c: finds the data directory and the kind of store; refuses options that contradict the configuration. */
int restore_read_config(struct restore *r);
WAITS int restore_write_store(struct restore *r);

/* restore_source.c: fills 'places'; reads the backup into 'records'; or prints the backups. */
WAITS void restore_find_places(struct restore *r);
WAITS int restore_read_backup(struct restore *r);
WAITS int restore_list(struct restore *r);

/* restore_records.c: gives 'records' the newest layout and the findings that need no running cloud; prints those. */
WAITS int restore_prepare(struct restore *r);
void restore_print(const struct restore *r);

/* restore_wanted.c: the part of that which only a recovery has. */
int restore_want_data(struct restore *r);

/* cluster_backup.c */
void backup_print_summary(const char *word, const struct dump_summary *summary);
const char *backup_time_text(uint64_t time_us, char out[32]);
/* cluster_recovery.c. */
void backup_print_finding(const json_t *finding);

#endif
