/* cmd/cluster_backup.c - `ringstack cluster backup`: the control store in a file (control/dump.h).
 *
 * A live process gives the pieces, one by one, through the operator's socket; it keeps nothing between them. The command writes the file, as the
 * user who runs it. */
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/env_kernel.h"
#include "cmd/client.h"
#include "cmd/cluster_form.h"
#include "cmd/backup/recovery_key_file.h"
#include "cmd/backup/cluster_restore.h"
#include "cluster/cloud_private.h"
#include "cluster/ring_file.h"
#include "admin/handlers.h"
#include "control/dump.h"

enum { DUMP_TRIES = 3, MIB = 1024 * 1024 };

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

/* An automatic backup is verified by opening it. */
static int check_sealed(const char *path, const char *key_file, struct dump_summary *ret_summary, struct error *err)
{
    struct text         plain = { .limit = SIZE_MAX / 2 };
    struct recovery_key key;
    struct sealed_dump  about;
    uint8_t            *bytes = NULL;
    size_t              size = 0;
    int                 rc = ring_file_read(path, &bytes, &size, err);
    bool                sealed = rc == 0 && sealed_dump_describe(slice_of(bytes, size), &about);

    if (sealed && !key_file)
        rc = error_set(err, -E_FORBIDDEN, "the backup is encrypted; give --recovery-key (the key with the ID %s)", about.key_id);
    else if (sealed && (rc = recovery_file_read(key_file, &key, err)) == 0)
        rc = sealed_dump_open(&key, slice_of(bytes, size), &plain, err);
    recovery_key_wipe(&key);
    free(bytes);
    if (!sealed)
        return check_path(path, ret_summary, err);
    FILE *file = rc ? NULL : fmemopen(plain.data, plain.size, "r");
    if (file) {
        rc = check_file(file, ret_summary, err);
        fclose(file);
    } else if (rc == 0) {
        rc = error_set(err, -ENOMEM, "no memory");
    }
    text_done(&plain);
    return rc;
}

const char *backup_time_text(uint64_t time_us, char out[32])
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

/* A forgotten --verify must not cost the backup of a lost cluster, nor a slip of the hand the recovery key. */
static int check_replaceable(const char *path, uint64_t cluster, struct error *err)
{
    struct dump_summary old = { 0 };
    struct stat         about;

    if (stat(path, &about) != 0 || about.st_size == 0 || S_ISDIR(about.st_mode))
        return 0;
    if (check_path(path, &old, &(struct error) { 0 }) == 0 && old.cluster == cluster)
        return 0;
    return error_set(err, -EEXIST, "%.120s exists, and is no earlier 'cluster backup' of this cluster; choose another name, or give --force", path);
}

/* Written beside the name, read back, then renamed: what has the name is whole, and an older backup stays until then. */
static int make_file(const char *path, const char *data, bool force, struct dump_summary *summary, struct error *err)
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
    if (rc == 0 && !force)
        rc = check_replaceable(path, summary->cluster, err);
    if (rc == 0 && (rename(temporary, path) != 0 || sync_parent(path) != 0))
        rc = error_set(err, -errno, "cannot rename the backup to %s: %s", path, strerror(errno));
    if (rc)
        unlink(temporary);
    return rc;
}

void backup_print_summary(const char *word, const struct dump_summary *s)
{
    char time[32];

    printf("%s: cluster %016" PRIx64 ", %s, revision %" PRIu64 ", %" PRIu64 " records, %.1f MiB\n", word, s->cluster, backup_time_text(s->time_us, time), s->revision,
           s->records, (double)s->bytes / MIB);
}

/* The backup is good even if this fails. */
static void note_backup(struct client *c)
{
    int rc = client_call(c, "POST", "/cluster/backup-written", NULL, NULL);

    if (rc != 0)
        fprintf(stderr, "%s: warning: 'ringstack health' will not know of this backup: %s\n", c->command.name, c->err.text);
}

int cluster_run_backup(int argc, char **argv)
{
    bool                  verify = false, force = false;
    const char           *key_file = NULL;
    struct cli_option     options[] = {
        { "verify", CLI_BOOL, NULL, "verify the existing backup FILE instead of writing one", &verify, 0, 0 },
        { "recovery-key", CLI_STRING, "FILE", "a file with the recovery key, to verify an automatic backup", &key_file, 0, 0 },
        { "force", CLI_BOOL, NULL, "overwrite a FILE that is no earlier backup of this cluster", &force, 0, 0 },
        CLI_END
    };
    struct client         c = { .command = { "ringstack cluster backup",
                                      "Back up the control store: rings, users, keys, and volume, network and server records. The file contains secrets.",
                                      "FILE", 1, 1, options } };
    struct dump_summary   summary;

    int status = client_parse(&c, argc, argv);
    if (status >= 0)
        return status;
    if (force && verify)
        return cli_usage(&c.command, "--force does not go with --verify, which writes nothing");
    if (key_file && !verify)
        return cli_usage(&c.command, "--recovery-key goes with --verify; this backup is not encrypted");
    int rc = verify ? check_sealed(argv[1], key_file, &summary, &c.err) : make_file(argv[1], c.data, force, &summary, &c.err);
    if (rc)
        return client_failed(&c);
    backup_print_summary(verify ? "valid" : "written", &summary);
    if (!verify)
        note_backup(&c);
    return 0;
}
