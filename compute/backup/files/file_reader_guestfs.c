/* The file reader's calls of libguestfs. The library is optional, so it is loaded at run time; its ABI is stable.
 * Names are arguments of functions, and never part of a command. */
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/http/http.h"
#include "base/json.h"
#include "base/utf8.h"
#include "base/words.h"
#include "compute/backup/files/file_reader_process.h"
#include "proxy/rest/rest.h"

/* --- The library. --- */

enum { DRIVE_READONLY = 0, DRIVE_FORMAT = 1, DRIVE_PROTOCOL = 5, DRIVE_SERVER = 6, OPTIONS_END = -1 };

struct guest_stat { /* struct guestfs_statns */
    int64_t dev, ino, mode, nlink, uid, gid, rdev, size, blksize, blocks;
    int64_t atime_s, atime_ns, mtime_s, mtime_ns, ctime_s, ctime_ns, spare[6];
};
struct guest_stats {
    uint32_t count;
    struct guest_stat *stat;
};

static struct {
    void *(*create)(void);
    const char *(*last_error)(void *g);
    int (*last_errno)(void *g);
    int (*add_drive_opts)(void *g, const char *name, ...);
    int (*launch)(void *g);
    char **(*list_filesystems)(void *g);
    char *(*vfs_label)(void *g, const char *filesystem);
    int64_t (*blockdev_getsize64)(void *g, const char *device);
    int (*mount_ro)(void *g, const char *filesystem, const char *at);
    int (*umount_all)(void *g);
    char **(*ls)(void *g, const char *directory);
    struct guest_stat *(*statns)(void *g, const char *path);
    struct guest_stats *(*lstatnslist)(void *g, const char *directory, char *const *names);
    void (*free_statns)(struct guest_stat *stat);
    void (*free_statns_list)(struct guest_stats *stats);
    char *(*pread)(void *g, const char *path, int count, int64_t offset, size_t *ret_size);
} guestfs;

bool file_reader_load(void)
{
    void *library = dlopen("libguestfs.so.0", RTLD_NOW);

#define LOAD(name) (*(void **)&guestfs.name = dlsym(library, "guestfs_" #name))
    return library && LOAD(create) && LOAD(last_error) && LOAD(last_errno) && LOAD(add_drive_opts) &&
           LOAD(launch) && LOAD(list_filesystems) && LOAD(vfs_label) && LOAD(blockdev_getsize64) &&
           LOAD(mount_ro) && LOAD(umount_all) && LOAD(ls) && LOAD(statns) && LOAD(lstatnslist) &&
           LOAD(free_statns) && LOAD(free_statns_list) && LOAD(pread);
#undef LOAD
}

struct machine {
    void *g;
    char **filesystems; /* Names and types in turn, ended by NULL. */
    const char *mounted;
    /* The directory that was listed last, for its further pages. */
    char listed[FILE_PATH_MAX + 2];
    char **names;
    size_t name_count;
};

static bool refuse_as_library(const struct machine *m, int error)
{
    const char *text = guestfs.last_error(m->g);

    if (error == 0)
        error = guestfs.last_errno(m->g);
    return file_reader_refuse(error ? error : EIO, text ? text : "libguestfs failed");
}

/* Takes 'value'. */
static bool reply_json(json_t *value)
{
    char *text = value ? json_dumps(value, JSON_COMPACT) : NULL;
    bool sent = text ? file_reader_reply(0, text, strlen(text)) : file_reader_refuse(ENOMEM, "no memory");

    free(text);
    json_decref(value);
    return sent;
}

/* For people. JSON holds only UTF-8, so in a name of another encoding each byte outside ASCII becomes '?'. */
static json_t *shown_name(const char *name)
{
    json_t *shown = json_string(name);
    char ascii[FILE_NAME_MAX];

    if (shown)
        return shown;
    snprintf(ascii, sizeof ascii, "%s", name);
    utf8_repair(ascii);
    return json_string(ascii);
}

/* --- File systems. --- */

static bool holds_files(const char *type)
{
    return strcmp(type, "swap") != 0 && strcmp(type, "unknown") != 0;
}

static bool reply_filesystems(const struct machine *m)
{
    json_t *list = json_array();

    for (char **f = m->filesystems; f[0] && json_array_size(list) < FILE_SYSTEMS_MAX; f += 2) {
        if (!holds_files(f[1]))
            continue;
        char *label = guestfs.vfs_label(m->g, f[0]);
        int64_t size = guestfs.blockdev_getsize64(m->g, f[0]);
        json_array_append_new(list, json_pack("{s:o, s:o, s:o, s:o}", "name", shown_name(f[0]), "type",
                                              shown_name(f[1]), "label", shown_name(label ? label : ""),
                                              "size", size < 0 ? json_null() : json_integer(size)));
        free(label);
    }
    return reply_json(list);
}

static void forget_listing(struct machine *m)
{
    for (size_t i = 0; i < m->name_count; i++)
        free(m->names[i]);
    free(m->names);
    m->names = NULL;
    m->name_count = 0;
}

/* NULL: the point has none of that name. */
static const char *find_filesystem(const struct machine *m, const char *name)
{
    for (char **f = m->filesystems; f[0]; f += 2)
        if (strcmp(f[0], name) == 0 && holds_files(f[1]))
            return f[0];
    return NULL;
}

static bool mount_alone(struct machine *m, const char *filesystem)
{
    if (m->mounted == filesystem)
        return true;
    forget_listing(m);
    m->mounted = NULL;
    if (guestfs.umount_all(m->g) != 0 || guestfs.mount_ro(m->g, filesystem, "/") != 0)
        return false;
    m->mounted = filesystem;
    return true;
}

/* --- Directories and files. --- */

static bool read_names(struct machine *m, const char *path)
{
    if (m->names && strcmp(m->listed, path) == 0)
        return true;
    forget_listing(m);
    m->names = guestfs.ls(m->g, path);
    if (m->names == NULL)
        return false;
    while (m->names[m->name_count])
        m->name_count++;
    qsort(m->names, m->name_count, sizeof *m->names, texts_compare);
    snprintf(m->listed, sizeof m->listed, "%s", path);
    return true;
}

static const char *type_of(const struct guest_stat *st)
{
    if (S_ISREG(st->mode))
        return "file";
    if (S_ISDIR(st->mode))
        return "directory";
    return S_ISLNK(st->mode) ? "link" : "other";
}

static json_t *entry_json(const char *name, const struct guest_stat *st, struct arena *arena)
{
    const int64_t year_10000_s = 253402300800;
    struct slice quoted = http_quote(arena, slice_str(name), "");
    bool dated = st->mtime_s > 0 && st->mtime_s < year_10000_s;

    return json_pack("{s:o, s:s%, s:s, s:I, s:o}", "name", shown_name(name), "quoted_name", quoted.data,
                     quoted.size, "type", type_of(st), "size", (json_int_t)st->size, "modified_at",
                     rest_short_time(dated ? st->mtime_s * 1000000 : 0));
}

static bool reply_page(const struct machine *m, const char *path, size_t first, size_t count)
{
    char *names[FILE_PAGE_MAX + 1] = {0};
    struct arena arena;

    memcpy(names, m->names + first, count * sizeof *names);
    struct guest_stats *stats = guestfs.lstatnslist(m->g, path, names);
    if (stats == NULL)
        return refuse_as_library(m, 0);
    json_t *files = json_array();
    arena_init(&arena, FILE_REPLY_MAX);
    for (size_t i = 0; i < count && i < stats->count; i++)
        json_array_append_new(files, entry_json(names[i], &stats->stat[i], &arena));
    arena_done(&arena);
    guestfs.free_statns_list(stats);
    if (json_array_size(files) == count)
        return reply_json(json_pack("{s:o, s:b}", "files", files, "more", first + count < m->name_count));
    json_decref(files);
    return file_reader_refuse(EIO, "the directory could not be listed whole");
}

static bool reply_directory(struct machine *m, const struct file_request *request, const char *path)
{
    size_t first = 0, limit = request->limit < FILE_PAGE_MAX ? request->limit : FILE_PAGE_MAX;

    if (!read_names(m, path))
        return refuse_as_library(m, 0);
    if (m->name_count > FILE_DIRECTORY_MAX) {
        forget_listing(m);
        return file_reader_refuse(E2BIG,
                                  "the directory has more than a million entries; restore its disk instead");
    }
    while (first < m->name_count && strcmp(m->names[first], request->marker) <= 0)
        first++;
    return reply_page(m, path, first, m->name_count - first < limit ? m->name_count - first : limit);
}

static bool reply_piece(const struct machine *m, const char *path, uint64_t offset)
{
    size_t size = 0;
    char *bytes = guestfs.pread(m->g, path, FILE_PIECE_BYTES, (int64_t)offset, &size);

    if (bytes == NULL)
        return refuse_as_library(m, EIO);
    bool sent = file_reader_reply(0, bytes, size);
    free(bytes);
    return sent;
}

static bool answer_request(struct machine *m, const struct file_request *request)
{
    const char *filesystem = find_filesystem(m, request->filesystem);
    char path[FILE_PATH_MAX + 2];

    if (filesystem == NULL)
        return file_reader_refuse(ENODEV, "the recovery point has no such file system");
    if (!mount_alone(m, filesystem))
        return refuse_as_library(m, EIO);
    /* libguestfs takes some paths that begin with /dev/ for devices of its machine. */
    snprintf(path, sizeof path, "/.%s", request->path);
    if (request->operation == FILE_READ)
        return reply_piece(m, path, request->offset);

    struct guest_stat *found = guestfs.statns(m->g, path);
    if (found == NULL && guestfs.last_errno(m->g) == ENOENT)
        return file_reader_refuse(ENOENT, "there is no such file or directory");
    if (found == NULL)
        return refuse_as_library(m, 0);
    const struct guest_stat st = *found;
    guestfs.free_statns(found);
    if (request->operation == FILE_LIST)
        return S_ISDIR(st.mode) ? reply_directory(m, request, path)
                                : file_reader_refuse(ENOTDIR, "the path is not a directory");
    if (!S_ISREG(st.mode))
        return file_reader_refuse(EISDIR, "the path is not a regular file");
    return file_reader_reply(0, &st.size, sizeof st.size);
}

/* --- The machine. --- */

/* Read-only drives get an overlay in the worker's directory, where a file system can replay its journal. */
static bool add_disks(const struct machine *m, const char *directory, const uint64_t *sizes, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        char address[128];
        char *const servers[] = {address, NULL};

        snprintf(address, sizeof address, "unix:%s/disk-%u", directory, i);
        if (!file_reader_export(i, sizes[i], address + strlen("unix:")) ||
            guestfs.add_drive_opts(m->g, "", DRIVE_READONLY, 1, DRIVE_FORMAT, "raw", DRIVE_PROTOCOL, "nbd",
                                   DRIVE_SERVER, servers, OPTIONS_END) != 0)
            return false;
    }
    return true;
}

/* The supervisor ends the machine. */
void file_reader_serve(const char *directory, const uint64_t *sizes, uint32_t count)
{
    struct machine m = {.g = guestfs.create()};
    struct file_request request;

    if (m.g == NULL) {
        file_reader_refuse(ENOMEM, "libguestfs did not start");
        return;
    }
    if (!add_disks(&m, directory, sizes, count) || guestfs.launch(m.g) != 0) {
        file_reader_refuse(
            EIO, "libguestfs did not start; the operator runs libguestfs-test-tool on the proxy to see why");
        return;
    }
    m.filesystems = guestfs.list_filesystems(m.g);
    if (m.filesystems == NULL) {
        refuse_as_library(&m, EIO);
        return;
    }
    for (bool open = reply_filesystems(&m); open;)
        open = stream_receive(FILE_READER_CALLS_FD, &request, sizeof request) && answer_request(&m, &request);
}
