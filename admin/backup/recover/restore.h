/* admin/backup/recover/restore.h - makes the records of a new control store from a backup, for `cluster restore`,
 * `cluster recover` and `inspect --adopt`. All of it runs in one task of the command, and needs no running cloud. */
#ifndef ADMIN_BACKUP_RECOVER_RESTORE_H
#define ADMIN_BACKUP_RECOVER_RESTORE_H

#include <jansson.h>

#include "control/keyset.h"
#include "control/sealed_dump.h"
#include "proxy/backup/target/target.h"

enum { RESTORE_TIME_MAX = sizeof "2026-01-31T12:00:00Z" };

struct restore {
    /* From the command. */
    const char *data, *config_file;
    const char *backup; /* A file, or the name of an automatic backup; NULL: the newest of those. */
    const struct recovery_key *key;       /* NULL: none was given. */
    const struct target_settings *target; /* NULL: the backups are on this machine's drives. */
    struct control_etcd etcd;
    bool replace, list, import, reset_admin, lose_keys;
    bool recover, rehearsal; /* `cluster recover`: an import into a running cluster, whose data follows. */
    char **adopted;          /* `inspect --adopt`: these drives stand in for a backup. */
    int adopted_count;
    /* Both show the operator one line. */
    void (*notify)(const char *format, ...) PRINTF_LIKE(1, 2);
    void (*notify_copy)(const char *drive, const struct dump_summary *summary);

    /* From the configuration. */
    enum { STORE_EMBEDDED, STORE_MANAGED, STORE_EXTERNAL } store;
    struct config *config; /* NULL: there is none for this data directory. */
    uint64_t cluster;      /* 0: not known. */

    struct env *env;
    json_t *places;                  /* Keys: directories that may have a copy of the layout, and backups. */
    struct keyset records;           /* What the store is to hold. */
    struct dump_summary restored;    /* Of the backup. */
    char name[SEALED_DUMP_NAME_MAX]; /* Of that backup, if it is an automatic one. */
    char target_name[TARGET_NAME_MAX + 1]; /* In a recovery: what the records call 'target'. */
    bool newer_damaged;                    /* It stands in for a newer one. */
    char moved[ENV_PATH_MAX];              /* Where the store is that was there before; "": there was none. */
    struct error err;
    int rc;
};

/* restore_store.c: finds the data directory and the kind of store; refuses options that contradict the configuration.
 * 'installed' is the data directory of the package's node. */
int restore_read_config(struct restore *r, const char *installed);
WAITS int restore_write_store(struct restore *r);

/* restore_source.c: fills 'places'; reads the backup into 'records'; or lists at least one backup. */
WAITS void restore_find_places(struct restore *r);
WAITS int restore_read_backup(struct restore *r);
WAITS int restore_list(struct restore *r, struct sealed_dumps *ret_list);
const char *restore_time_text(uint64_t time_us, char ret[RESTORE_TIME_MAX]);

/* restore_records.c: gives 'records' the newest layout and the findings that need no running cloud. */
WAITS int restore_prepare(struct restore *r);

/* restore_secrets.c: the part of that which keeps newer master keys and replaced secrets. The first is called on the
 * backup's own records. The second gets its result, after the records have the newest layout. */
struct slice restore_replaced_key(const struct restore *r);
WAITS int restore_keep_secrets(struct restore *r, struct slice key_of_backup, struct keyset *findings);

/* restore_wanted.c: the part of restore_prepare() which only a recovery has. */
int restore_want_data(struct restore *r);

/* restore_losses.c: before that, takes up what an earlier recovery of these records did not bring back. Its findings go to
 * 'findings'. Volumes and images that still have a backup get their records again. */
void restore_inherit_losses(struct restore *r, struct keyset *findings);

/* restore_needs.c: after restore_prepare(), how much data the recovery will write. Only reads at the target. */
struct restore_needs {
    json_t
        *bytes; /* By the name of the storage policy, or "" for the default one. Before copies and parity. */
    bool most_hidden; /* The bucket has versions, and most of the newest backups are missing or damaged. */
};
WAITS int restore_measure_needs(struct restore *r, struct restore_needs *ret);

#endif
