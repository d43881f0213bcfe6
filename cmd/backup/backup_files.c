/* `ringstack backup files` and `download`: single files of a recovery point. */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/http/http.h"
#include "base/json.h"
#include "cmd/backup/client.h"

enum { POLL_MS = 500 };

static const struct recovery_kind filesystem_rows = {.columns = {"name", "type", "size", "label"}};
static const struct recovery_kind file_rows = {.columns = {"type", "size", "modified_at", "name"}};

/* clang-format off */
#define FILESYSTEM_OPTION(name) {"filesystem", CLI_STRING, "NAME", "such as /dev/sda1 (default: the only one)", &(name), 0, 0}
/* clang-format on */

/* Waits for the point's file reader. NULL: it failed. */
static json_t *fetch_filesystems(struct recovery_command *c, const char *point)
{
    const struct api_request request = {"GET", recovery_points.path, point, .suffix = "/filesystems"};

    for (bool told = false;; told = true) {
        json_t *answer = api_client_call(c->api, &request, &c->err);
        json_t *list = json_incref(json_object_get(answer, "filesystems"));
        bool starting = strcmp(json_text_of(answer, "status"), "starting") == 0;

        json_decref(answer);
        if (!starting)
            return list;
        json_decref(list);
        if (!told && isatty(STDERR_FILENO))
            fputs("Opening the recovery point...\n", stderr);
        nanosleep(&(struct timespec){.tv_nsec = POLL_MS * 1000000L}, NULL);
    }
}

/* Borrowed from either argument. NULL: the user has to choose. */
static const char *choose_filesystem(struct recovery_command *c, const json_t *filesystems,
                                     const char *wanted)
{
    if (filesystems == NULL || wanted)
        return filesystems ? wanted : NULL;
    if (json_array_size(filesystems) == 1)
        return json_text_of(json_array_get(filesystems, 0), "name");
    error_set(&c->err, -EINVAL,
              "the recovery point has %zu file systems; list them with 'ringstack backup files ID', and give "
              "--filesystem",
              json_array_size(filesystems));
    return NULL;
}

/* All pages. NULL: it failed. */
static json_t *fetch_directory(struct recovery_command *c, const char *point, const char *filesystem,
                               const char *path)
{
    json_t *files = json_array();
    const char *marker = NULL;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    for (bool more = true; more;) {
        const char *const query[] = {"filesystem", filesystem, "path", path, "marker", marker, NULL};
        json_t *page = api_client_call(
            c->api, &(struct api_request){"GET", recovery_points.path, point, "/files", .query = query},
            &c->err);
        struct slice name = SLICE_NONE;

        if (page == NULL) {
            json_decref(files);
            files = NULL;
            break;
        }
        json_array_extend(files, json_object_get(page, "files"));
        more = json_is_true(json_object_get(page, "more"));
        json_decref(page);
        arena_reset(&arena);
        const json_t *last = json_array_get(files, json_array_size(files) - 1);
        http_unquote(&arena, slice_str(json_text_of(last, "quoted_name")), false, &name);
        marker = arena_str(&arena, name);
    }
    arena_done(&arena);
    return files;
}

int recovery_list_files(int argc, char **argv)
{
    struct recovery_command c = {0};
    const char *wanted = NULL;
    const struct cli_option options[] = {FILESYSTEM_OPTION(wanted), RECOVERY_JSON(c), CLI_END};

    c.command = (struct cli_command){
        "ringstack backup files",
        "List the file systems in a recovery point, or a directory in one of them." RECOVERY_LOGIN,
        "ID [PATH]",
        1,
        2,
        options};
    int status = recovery_begin(&c, argc, argv);
    if (status >= 0)
        return status;
    json_t *filesystems = fetch_filesystems(&c, argv[1]);
    if (c.operands == 1 && wanted == NULL)
        return recovery_finish_list(&c, &filesystem_rows, filesystems);
    const char *filesystem = choose_filesystem(&c, filesystems, wanted);
    json_t *files =
        filesystem ? fetch_directory(&c, argv[1], filesystem, c.operands == 2 ? argv[2] : "/") : NULL;
    json_decref(filesystems);
    return recovery_finish_list(&c, &file_rows, files);
}

/* No file is overwritten, and none is left that is not whole. */
static int save_download(struct recovery_command *c, const struct api_request *request, const char *output)
{
    if (strcmp(output, "-") == 0)
        return api_client_download(c->api, request, STDOUT_FILENO, &c->err);
    int fd = open(output, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return error_set(&c->err, -errno, "cannot create %s: %s", output, strerror(errno));
    int rc = api_client_download(c->api, request, fd, &c->err);
    if (close(fd) != 0 && rc == 0)
        rc = error_set(&c->err, -errno, "cannot write %s: %s", output, strerror(errno));
    if (rc)
        unlink(output);
    return rc;
}

int recovery_download_file(int argc, char **argv)
{
    struct recovery_command c = {0};
    const char *wanted = NULL, *output = NULL;
    const struct cli_option options[] = {
        FILESYSTEM_OPTION(wanted),
        {"output", CLI_STRING, "FILE",
         "a new file, or - for standard output (default: the file's name, here)", &output, 0, 0},
        CLI_END};

    c.command = (struct cli_command){"ringstack backup download",
                                     "Download one file from a recovery point." RECOVERY_LOGIN,
                                     "ID PATH",
                                     2,
                                     2,
                                     options};
    int status = recovery_begin(&c, argc, argv);
    if (status >= 0)
        return status;
    const char *slash = strrchr(argv[2], '/'), *name = slash ? slash + 1 : argv[2];
    json_t *filesystems = fetch_filesystems(&c, argv[1]);
    const char *filesystem = choose_filesystem(&c, filesystems, wanted);
    const char *const query[] = {"filesystem", filesystem, "path", argv[2], NULL};
    const struct api_request request = {"GET", recovery_points.path, argv[1], "/download/file",
                                        .query = query};
    int rc = filesystem ? save_download(&c, &request, output ? output : name) : -EINVAL;
    json_decref(filesystems);
    return recovery_finish(&c, rc ? NULL : json_null());
}
