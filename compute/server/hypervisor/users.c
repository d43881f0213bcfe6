/* compute/server/hypervisor/users.c - each guest's QEMU runs as a user of its own, so that one that breaks out cannot
 * touch the processes, files and sockets of the others.
 *
 * The user id follows from the server's id, because it travels with the guest in a live migration. Guests that an older
 * release started share GUEST_USER until their next start. */
#include <dirent.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#include "base/child.h"
#include "compute/server/hypervisor/private.h"

#define USERS_FIRST (CHILD_USER + 1)
#define USERS 0x0ff00000u /* They end below 2^31, which some programs take for negative. */

enum { PATH_BYTES = ENV_PATH_MAX + 64, LINE_BYTES = 128 };

uid_t guest_user(const char *id)
{
    return USERS_FIRST + (uid_t)(XXH3_64bits(id, strlen(id)) % USERS);
}

bool guest_users_possible(const struct hypervisor *h)
{
    const char *user;
    gid_t group;

    daemon_guests_user(h, &group, &user);
    return !h->options.uri && strcmp(user, "root") != 0 && child_user_exists(USERS_FIRST) &&
           child_user_exists(USERS_FIRST + USERS - 1);
}

/* The id in the next name "ID.SUFFIX" of a directory, which may be NULL. */
static bool next_guest(DIR *directory, const char *suffix, char id[UUID_TEXT_MAX])
{
    for (const struct dirent *e; directory && (e = readdir(directory)) != NULL;) {
        snprintf(id, UUID_TEXT_MAX, "%.36s", e->d_name);
        if (strlen(id) == UUID_TEXT_MAX - 1 && strcmp(e->d_name + UUID_TEXT_MAX - 1, suffix) == 0 &&
            uuid_parse(slice_str(id), NULL))
            return true;
    }
    return false;
}

/* --- Processes. libvirt writes their ids where only root can. --- */

static pid_t process_of(const char *run, const char *id)
{
    char path[PATH_BYTES], text[16] = "";

    snprintf(path, sizeof path, "%s/qemu/%s.pid", run, id);
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0)
        return 0;
    ssize_t size = read(fd, text, sizeof text - 1);
    close(fd);
    return size > 0 ? (pid_t)strtol(text, NULL, 10) : 0;
}

pid_t guest_process(const struct hypervisor *h, const char *id)
{
    return process_of(h->run, id);
}

static bool runs_as_guest(pid_t pid, const char *id, uid_t *ret_user)
{
    char path[32];
    struct stat st;

    snprintf(path, sizeof path, "/proc/%d", (int)pid);
    if (pid <= 0 || stat(path, &st) != 0 || (st.st_uid != GUEST_USER && st.st_uid != guest_user(id)))
        return false;
    *ret_user = st.st_uid;
    return true;
}

uid_t guest_running_user(const struct hypervisor *h, const char *id)
{
    uid_t user = GUEST_USER;

    runs_as_guest(process_of(h->run, id), id, &user);
    return user;
}

struct search {
    char run[HYPERVISOR_RUN_MAX];
    pid_t pid; /* 0: any. */
    uid_t user;
    char id[UUID_TEXT_MAX];
    bool found;
};

static void search(void *arg)
{
    struct search *s = arg;
    char path[PATH_BYTES];

    snprintf(path, sizeof path, "%s/qemu", s->run);
    DIR *directory = opendir(path);
    while (!s->found && next_guest(directory, ".pid", s->id)) {
        if (s->pid && s->user != GUEST_USER && s->user != guest_user(s->id))
            continue;
        pid_t pid = process_of(s->run, s->id);
        s->found = s->pid ? pid == s->pid : runs_as_guest(pid, s->id, &s->user);
        s->pid = s->found ? pid : s->pid;
    }
    if (directory)
        closedir(directory);
}

pid_t guest_any_process(const struct hypervisor *h)
{
    struct search s = {0};

    memcpy(s.run, h->run, sizeof s.run);
    search(&s);
    return s.pid;
}

int guest_of_process(struct hypervisor *h, pid_t pid, uid_t user, char ret_id[UUID_TEXT_MAX])
{
    struct search s = {.pid = pid, .user = user};

    memcpy(s.run, h->run, sizeof s.run); /* The hypervisor may end meanwhile. */
    int rc = pid > 0 ? env_work(h->options.env, WORK_IO, search, &s) : -ENOENT;
    if (rc || !s.found)
        return rc ? rc : -ENOENT;
    memcpy(ret_id, s.id, sizeof s.id);
    return 0;
}

/* --- Before a start. --- */

static bool user_is_taken(const struct hypervisor *h, const char *id)
{
    char path[PATH_BYTES], other[UUID_TEXT_MAX];
    bool taken = false;

    snprintf(path, sizeof path, "%s/etc/qemu", h->directory);
    DIR *directory = opendir(path);
    while (!taken && next_guest(directory, ".xml", other))
        taken = strcmp(other, id) != 0 && guest_user(other) == guest_user(id);
    if (directory)
        closedir(directory);
    return taken;
}

/* The daemon has these files mounted, and others read them meanwhile: lines are only appended. */
static int add_line(const struct hypervisor *h, const char *name, const char *line, struct error *err)
{
    char path[PATH_BYTES], there[LINE_BYTES];
    bool found = false;

    snprintf(path, sizeof path, "%s/%s", h->directory, name);
    FILE *file = fopen(path, "a+e");
    while (file && !found && fgets(there, sizeof there, file))
        found = strcmp(there, line) == 0;
    bool good = file && (found || fputs(line, file) >= 0);
    if ((file && fclose(file) != 0) || !good)
        return error_set(err, -errno, "cannot write %.200s: %s", path, strerror(errno));
    return 0;
}

int guest_enrol(const struct hypervisor *h, const char *id, struct error *err)
{
    char line[LINE_BYTES], path[PATH_BYTES];
    uid_t user = guest_user(id);
    const char *shared;
    gid_t group;

    snprintf(path, sizeof path, "%s/guests/%s.vnc", h->run, id);
    unlink(path); /* It is root's once it is sealed. */
    if (!h->own_users)
        return 0;
    if (user_is_taken(h, id))
        return error_set(err, -EADDRINUSE, "another guest on this host has the user id %u", user);
    snprintf(line, sizeof line, "guest-%u:x:%u:%u::/:/bin/false\n", user, user, user);
    int rc = libvirtd_renew_files(h, err);
    if (rc == 0)
        rc = add_line(h, "passwd", line, err);
    if (rc)
        return rc;
    daemon_guests_user(h, &group, &shared); /* For the socket of disks, KVM and swtpm. */
    snprintf(line, sizeof line, "guests-%u:x:%u:guest-%u\n", user, group, user);
    return add_line(h, "group", line, err);
}

/* --- After it. --- */

/* The directory is sticky, so what belongs to root there cannot be replaced by a link. */
static void seal_socket(const char *path)
{
    struct stat st;

    if (lchown(path, 0, 0) != 0 || lstat(path, &st) != 0)
        return;
    if (S_ISSOCK(st.st_mode))
        chmod(path, 0600);
    else
        unlink(path);
}

static void seal_directory(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

    if (fd < 0)
        return;
    fchmod(fd, 0700);
    close(fd);
}

static void for_each(const char *base, const char *pattern, void (*seal)(const char *path))
{
    char path[PATH_BYTES];
    glob_t found;

    snprintf(path, sizeof path, "%s/%s", base, pattern);
    if (glob(path, GLOB_NOSORT, NULL, &found) != 0)
        return;
    for (size_t i = 0; i < found.gl_pathc; i++)
        seal(found.gl_pathv[i]);
    globfree(&found);
}

void guests_seal(const struct hypervisor *h)
{
    for_each(h->run, "guests/*.vnc", seal_socket);
    for_each(h->run, "guests/*.tty", seal_socket);
    for_each(h->run, "home/lib/qemu/domain-*", seal_directory);
    for_each(h->run, "home/lib/qemu/channel/target/domain-*", seal_directory);
}
