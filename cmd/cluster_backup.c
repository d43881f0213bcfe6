/* cmd/cluster_backup.c - `ringstack cluster backup` and `restore`: the control store in a file, and back (control/dump.h).
 *
 * A live process gives the pieces, one by one, through the operator's socket; it keeps nothing between them. The command writes the file, as the
 * user who runs it. Restoring is for a cloud that is stopped. */
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/env_kernel.h"
#include "base/log.h"
#include "cmd/client.h"
#include "cmd/cluster_form.h"
#include "cluster/cloud_private.h"
#include "cluster/members/cluster_revive.h"
#include "cluster/admin/handlers.h"
#include "control/dump.h"

enum { DUMP_TRIES = 3, MIB = 1024 * 1024 };

/* --- Making one. --- */

static int write_piece(FILE *file, const json_t *answer, uint32_t number)
{
    struct arena arena;
    struct slice piece;
    uint8_t      frame[DUMP_FRAME_BYTES];

    arena_init(&arena, 2 * DUMP_ARENA);
    int rc = cluster_backup_bytes(&arena, json_object_get(answer, "piece"), &piece);
    if (rc == 0) {
        dump_frame((enum dump_kind)cluster_backup_number(answer, "kind"), number, piece, frame);
        if (fwrite(frame, 1, sizeof frame, file) < sizeof frame || fwrite(piece.data, 1, piece.size, file) < piece.size)
            rc = -errno;
    }
    arena_done(&arena);
    return rc;
}

static int write_pieces(FILE *file, const char *data, struct error *err)
{
    json_t *request = NULL, *answer;
    int     rc = 0;

    for (uint32_t number = 0; rc == 0; number++) {
        rc = client_ask_local(data, "POST", "/cluster/backup", request, &answer, err);
        json_decref(request);
        request = NULL;
        if (rc)
            break;
        if ((rc = write_piece(file, answer, number)) != 0)
            error_set(err, rc, "cannot write the file: %s", error_text(rc));
        request = answer;
        if (cluster_backup_number(answer, "kind") == DUMP_END)
            break;
        json_object_del(request, "piece");
    }
    json_decref(request);
    return rc;
}

static int read_stdio(void *ctx, void *to, size_t size, size_t *ret_size)
{
    *ret_size = fread(to, 1, size, ctx);
    return ferror((FILE *)ctx) ? -EIO : 0;
}

struct checking {
    struct dump_source  source;
    struct dump_summary summary;
    struct error        err;
    int                 rc;
};

WAITS static void check(struct env *env, void *arg)
{
    struct checking *c = arg;

    (void)env;
    c->rc = dump_verify(&c->source, &c->summary, &c->err);
}

/* Reads a file whole and says what is in it. */
static int check_file(FILE *file, struct dump_summary *ret_summary, struct error *err)
{
    struct kernel_options options = { .cpu_threads = 1, .io_threads = 1, .no_uring = true };
    struct checking       c = { .source = { read_stdio, file } };

    rewind(file);
    int rc = kernel_main(&options, check, &c);
    if (rc == 0)
        rc = c.rc;
    if (rc)
        return error_set(err, rc, "%s", c.err.text[0] ? c.err.text : error_text(rc));
    *ret_summary = c.summary;
    return 0;
}

static int check_path(const char *path, struct dump_summary *ret_summary, struct error *err)
{
    FILE *file = fopen(path, "re");
    int   rc = file ? check_file(file, ret_summary, err) : error_set(err, -errno, "%.150s: %s", path, strerror(errno));

    if (file)
        fclose(file);
    return rc;
}

static const char *when(uint64_t time_us, char out[32])
{
    time_t    s = (time_t)(time_us / 1000000);
    struct tm tm;

    strftime(out, 32, "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&s, &tm));
    return out;
}

/* Its name is durable, too. */
static int sync_parent(const char *path)
{
    char  parent[ENV_PATH_MAX];
    char *slash;

    snprintf(parent, sizeof parent, "%s", path);
    slash = strrchr(parent, '/');
    if (slash)
        slash[slash == parent] = '\0';
    int fd = open(slash ? parent : ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int rc = fd < 0 || fsync(fd) != 0 ? -errno : 0;
    if (fd >= 0)
        close(fd);
    return rc;
}

/* Written beside the name, read back, then renamed: what has the name is whole, and an older backup stays until then. */
static int make_file(const char *path, const char *data, struct dump_summary *summary, struct error *err)
{
    char temporary[ENV_PATH_MAX];
    int  rc = -E_COMPACTED;

    if (snprintf(temporary, sizeof temporary, "%s.part", path) >= (int)sizeof temporary)
        return error_set(err, -ENAMETOOLONG, "%s: the name is too long", path);
    unlink(temporary);   /* Of one that was interrupted. */
    int   fd = open(temporary, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    FILE *file = fd < 0 ? NULL : fdopen(fd, "w+");
    if (!file)
        return error_set(err, -errno, "cannot create %s: %s", temporary, strerror(errno));
    for (int i = 0; rc == -E_COMPACTED && i < DUMP_TRIES; i++) {   /* So much was changed meanwhile that it has to begin anew. */
        rewind(file);
        rc = ftruncate(fd, 0) ? -errno : write_pieces(file, data, err);
    }
    if (rc == 0 && (fflush(file) != 0 || fsync(fd) != 0))
        rc = error_set(err, -errno, "cannot write %s: %s", temporary, strerror(errno));
    if (rc == 0)
        rc = check_file(file, summary, err);
    fclose(file);
    if (rc == 0 && (rename(temporary, path) != 0 || sync_parent(path) != 0))
        rc = error_set(err, -errno, "cannot rename the backup to %s: %s", path, strerror(errno));
    if (rc)
        unlink(temporary);
    return rc;
}

static void print_summary(const char *word, const struct dump_summary *s)
{
    char time[32];

    printf("%s: cluster %016" PRIx64 ", %s, revision %" PRIu64 ", %" PRIu64 " records, %.1f MiB\n", word, s->cluster, when(s->time_us, time), s->revision,
           s->records, (double)s->bytes / MIB);
}

/* The backup is good even if this fails. A node of an older release does not know the call. */
static void note_backup(struct client *c)
{
    int rc = client_call(c, "POST", "/cluster/backup-written", NULL, NULL);

    if (rc != 0 && rc != -ENOSYS)
        fprintf(stderr, "%s: warning: 'ringstack health' will not know of this backup: %s\n", c->command.name, c->err.text);
}

int cluster_run_backup(int argc, char **argv)
{
    bool                  verify = false;
    struct cli_option     options[] = {
        { "verify", CLI_BOOL, NULL, "verify the existing backup FILE instead of writing one", &verify, 0, 0 },
        CLI_END
    };
    struct client         c = { .command = { "ringstack cluster backup",
                                      "Back up the control store: rings, users, keys, and volume, network and server records. The file contains secrets.",
                                      "FILE", 1, 1, options } };
    struct dump_summary   summary;

    int status = client_parse(&c, argc, argv);
    if (status >= 0)
        return status;
    int rc = verify ? check_path(argv[1], &summary, &c.err) : make_file(argv[1], c.data, &summary, &c.err);
    if (rc)
        return client_failed(&c);
    print_summary(verify ? "valid" : "written", &summary);
    if (!verify)
        note_backup(&c);
    return 0;
}

/* --- Restoring. --- */

struct restore {
    const char            *data, *config;
    struct control_etcd    etcd;      /* members NULL: the embedded store of 'data'. */
    bool                   replace;
    FILE                  *file;
    char                   moved[ENV_PATH_MAX];   /* Where the store is that was there before; "": there was none. */
    struct dump_summary    summary;
    struct error           err;
    int                    rc;
};

WAITS static int restore_etcd(struct env *env, struct restore *r)
{
    struct dump_source source = { read_stdio, r->file };
    struct control    *control;
    int                rc = control_open_etcd(env, &r->etcd, &control, &r->err);

    if (rc)
        return rc;
    rc = dump_restore(control, &source, &r->err);
    control_close(control);
    return rc;
}

/* The store that is there keeps its files, under another name. */
WAITS static int move_away(struct env *env, struct restore *r, const char *path)
{
    char time[32];

    when((uint64_t)env_wall(env) / 1000, time);
    if (snprintf(r->moved, sizeof r->moved, "%s.replaced-%s", path, time) >= (int)sizeof r->moved)
        return error_set(&r->err, -ENAMETOOLONG, "%s: the name is too long", path);
    int rc = env_rename(env, path, r->moved);
    return rc ? error_set(&r->err, rc, "cannot rename %s: %s", path, error_text(rc)) : 0;
}

/* Made beside its place, which it gets when it is whole. */
WAITS static int restore_embedded(struct env *env, struct restore *r)
{
    struct dump_source source = { read_stdio, r->file };
    char               path[ENV_PATH_MAX], temporary[ENV_PATH_MAX];
    struct stat        st;

    if (snprintf(path, sizeof path, "%s/control", r->data) >= (int)sizeof path || snprintf(temporary, sizeof temporary, "%s.restored", path) >= (int)sizeof temporary)
        return error_set(&r->err, -ENAMETOOLONG, "%s: the name is too long", r->data);
    bool there = lstat(path, &st) == 0;
    if (there && !r->replace)
        return error_set(&r->err, -E_CONFLICT, "%s already exists; --replace moves it aside", path);
    if (lstat(temporary, &st) == 0)
        return error_set(&r->err, -E_CONFLICT, "%s is left over from an interrupted restore; remove it first", temporary);
    int rc = env_mkdir(env, r->data);
    if (rc)
        return error_set(&r->err, rc, "cannot create %s: %s", r->data, error_text(rc));
    rc = dump_restore_embedded(env, temporary, NULL, &source, &r->err);
    if (rc == 0 && there)
        rc = move_away(env, r, path);
    if (rc)
        return rc;
    rc = env_rename(env, temporary, path);
    if (rc == 0)
        rc = env_sync_dir(env, r->data);
    return rc ? error_set(&r->err, rc, "cannot rename the backup to %s: %s", path, error_text(rc)) : 0;
}

/* The node's own member of etcd: the old one keeps its files, too. */
WAITS static int restore_own(struct env *env, struct restore *r)
{
    struct dump_source source = { read_stdio, r->file };
    char               path[ENV_PATH_MAX];

    snprintf(path, sizeof path, "%.1000s/etcd", r->data);
    bool there = cluster_revives(r->data);
    if (there && !r->replace)
        return error_set(&r->err, -E_CONFLICT, "%s already exists; --replace moves it aside", path);
    int rc = there ? move_away(env, r, path) : 0;
    return rc ? rc : cluster_revive(env, r->config, r->data, &source, &r->err);
}

WAITS static void restore(struct env *env, void *arg)
{
    struct restore *r = arg;

    if (r->etcd.members) {
        r->rc = restore_etcd(env, r);
        return;
    }
    r->rc = cluster_revive_check(r->config, r->data, &r->err);
    if (r->rc == 0)
        r->rc = restore_own(env, r);
    else if (r->rc != -E_CONFLICT && !cluster_revives(r->data))
        r->rc = restore_embedded(env, r);
}

static int run(struct restore *r, const char *path)
{
    struct kernel_options options = { .cpu_threads = 1, .io_threads = 2, .no_uring = true };
    json_t               *answer = NULL;
    struct error          err = { 0 };

    r->file = fopen(path, "re");
    if (!r->file)
        return error_set(&r->err, -errno, "%s: %s", path, strerror(errno));
    int rc = check_file(r->file, &r->summary, &r->err);
    if (rc == 0 && !r->etcd.members && client_ask_local(r->data, "GET", "/cluster/status", NULL, &answer, &err) != -E_UNAVAILABLE)
        rc = error_set(&r->err, -E_CONFLICT, "a node is running on %s; stop the whole cluster first", r->data);
    json_decref(answer);
    rewind(r->file);
    if (rc == 0 && (rc = kernel_main(&options, restore, r)) != 0)
        error_set(&r->err, rc, "%s", error_text(rc));
    fclose(r->file);
    return rc ? rc : r->rc;
}

/* Of the copies that drives keep (cloud_copy.c), the newest that is whole. By time: revisions begin anew with each restore. */
static int newest_copy(char **drives, int count, char ret_path[ENV_PATH_MAX], struct error *err)
{
    struct dump_summary best = { 0 }, one = { 0 };
    char                path[ENV_PATH_MAX];

    for (int i = 0; i < count; i++) {
        snprintf(path, sizeof path, "%s/" CLUSTER_COPY_NAME, drives[i]);
        if (check_path(path, &one, err) != 0) {
            printf("%s: skipped: %s\n", drives[i], err->text);
            continue;
        }
        print_summary(drives[i], &one);
        if (best.records && best.cluster != one.cluster)
            return error_set(err, -E_CONFLICT, "the drives belong to more than one cluster");
        if (!best.records || one.time_us > best.time_us) {
            best = one;
            memcpy(ret_path, path, sizeof path);
        }
    }
    return best.records ? 0 : error_set(err, -ENOENT, "none of the drives has an intact " CLUSTER_COPY_NAME);
}

/* Operands are a file, or drives. */
static int restore_command(int argc, char **argv, struct cli_command command, bool drives)
{
    bool               installed = access("data", F_OK) != 0 && access(CLIENT_INSTALLED, F_OK) == 0;
    struct restore     r = { .data = installed ? CLIENT_INSTALLED : "data", .config = "/etc/ringstack/node.conf", .etcd.root = "/ringstack/" };
    struct cli_option  options[] = {
        { "data", CLI_STRING, "DIR", "data directory of the node with the control role (default: data, or " CLIENT_INSTALLED ")", &r.data, 0, 0 },
        { "replace", CLI_BOOL, NULL, "move an existing control store aside", &r.replace, 0, 0 },
        { "config", CLI_STRING, "FILE", "node configuration, if the cluster runs its own etcd (default: /etc/ringstack/node.conf)", &r.config, 0, 0 },
        { "etcd", CLI_STRING, "URLS", "restore into this external etcd instead of --data", &r.etcd.members, 0, 0 },
        { "etcd-root", CLI_STRING, "PREFIX", "key prefix in etcd (default: /ringstack/)", &r.etcd.root, 0, 0 },
        { "etcd-ca", CLI_STRING, "FILE", "CA certificate for etcd (PEM)", &r.etcd.ca_file, 0, 0 },
        { "etcd-cert", CLI_STRING, "FILE", "client certificate for etcd (PEM)", &r.etcd.cert_file, 0, 0 },
        { "etcd-key", CLI_STRING, "FILE", "private key for --etcd-cert (PEM)", &r.etcd.key_file, 0, 0 },
        CLI_END
    };
    char               copy[ENV_PATH_MAX];
    int                count;

    command.options = options;
    int status = cli_parse(&command, argc, argv, &count);
    if (status >= 0)
        return status;
    log_set_level(LOG_ERROR);
    bool failed = (drives && newest_copy(argv + 1, count, copy, &r.err) != 0) || run(&r, drives ? copy : argv[1]) != 0;
    if (!failed)
        print_summary("restored", &r.summary);
    if (r.moved[0] && access(r.moved, F_OK) == 0)
        printf("the control store that was there before: %s\n", r.moved);
    return failed ? cli_failed(&command, &r.err) : 0;
}

int cluster_run_restore(int argc, char **argv)
{
    struct cli_command command = { "ringstack cluster restore", "Restore the control store of a stopped cluster from a backup.",
                                   "FILE", 1, 1, NULL };

    return restore_command(argc, argv, command, false);
}

int cluster_run_adopt(int argc, char **argv)
{
    struct cli_command command = { "ringstack inspect --adopt", "Rebuild the control store of a stopped cluster from its drives. Recovers rings and nodes, but not users or keys.",
                                   "DRIVE...", 1, PRESENT_DRIVES_MAX, NULL };

    return restore_command(argc, argv, command, true);
}
