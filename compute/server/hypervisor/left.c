/* compute/server/hypervisor/left.c - what daemons and guests leave in files: who is there, logs, and what nobody will come back for. */
#include "compute/server/hypervisor/private.h"

#include <dirent.h>
#include <fcntl.h>
#include <ftw.h>
#include <glob.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log.h"

static bool has_xml(const char *base, const char *name)
{
    char path[ENV_PATH_MAX + 32];
    bool found = false;

    snprintf(path, sizeof path, "%s/%s", base, name);
    DIR *dir = opendir(path);
    if (!dir)
        return errno != ENOENT;   /* What cannot be read may hold guests. */
    for (struct dirent *e; !found && (e = readdir(dir)) != NULL;)
        found = strlen(e->d_name) > 4 && strcmp(e->d_name + strlen(e->d_name) - 4, ".xml") == 0;
    closedir(dir);
    return found;
}

bool daemon_has_guests(const struct hypervisor *h)
{
    return has_xml(h->directory, "etc/qemu") || daemon_has_running(h);
}

bool daemon_has_running(const struct hypervisor *h)
{
    return has_xml(h->run, "qemu");
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *at)
{
    (void)st, (void)type, (void)at;
    remove(path);
    return 0;
}

void daemon_clean(const char *run)
{
    nftw(run, remove_entry, 8, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
}

/* --- What others left. --- */

/* QEMU's number is in a file; that it is still QEMU's, the kernel says. */
static void end_guest(const char *pid_file)
{
    char  path[64], name[32] = "";
    int   pid = 0;
    FILE *file = fopen(pid_file, "re");

    if (file && fscanf(file, "%d", &pid) != 1)
        pid = 0;
    if (file)
        fclose(file);
    snprintf(path, sizeof path, "/proc/%d/comm", pid);
    file = pid > 0 ? fopen(path, "re") : NULL;
    if (file && fgets(name, sizeof name, file) && strncmp(name, "qemu-system", 11) == 0)
        daemon_end(pid);
    if (file)
        fclose(file);
}

static void sweep_one(const char *run)
{
    char   pattern[HYPERVISOR_RUN_MAX + 16];
    glob_t guests;

    log_info("hypervisor.orphan", "run=%s", run);
    daemon_end(daemon_pid(run));
    snprintf(pattern, sizeof pattern, "%s/qemu/*.pid", run);
    if (glob(pattern, 0, NULL, &guests) == 0) {
        for (size_t i = 0; i < guests.gl_pathc; i++)
            end_guest(guests.gl_pathv[i]);
        globfree(&guests);
    }
    daemon_clean(run);
}

void daemon_sweep(void)
{
    glob_t homes;
    char   run[HYPERVISOR_RUN_MAX];

    if (glob("/run/rs-*/home", 0, NULL, &homes) != 0)
        return;
    for (size_t i = 0; i < homes.gl_pathc; i++) {
        size_t size = strlen(homes.gl_pathv[i]) - strlen("/home");
        if (access(homes.gl_pathv[i], F_OK) == 0 || size >= sizeof run)
            continue;   /* The link leads somewhere. */
        memcpy(run, homes.gl_pathv[i], size);
        run[size] = '\0';
        sweep_one(run);
    }
    globfree(&homes);
}

/* --- Logs. --- */

/* Those who write append, and keep the file open: so what is old becomes a hole at its beginning. */
static int trim(const char *path, const struct stat *st, int type, struct FTW *at)
{
    (void)at;
    if (type != FTW_F || (uint64_t)st->st_blocks * 512 <= 2 * (uint64_t)GUEST_CONSOLE_MAX)
        return 0;
    int fd = open(path, O_WRONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd >= 0) {
        if (fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, (st->st_size - GUEST_CONSOLE_MAX) & ~4095L) != 0)
            log_warn("hypervisor.log", "file=%s error=%s", path, strerror(errno));
        close(fd);
    }
    return 0;
}

void daemon_trim_logs(const struct hypervisor *h)
{
    char path[ENV_PATH_MAX + 32];

    snprintf(path, sizeof path, "%s/log", h->directory);
    nftw(path, trim, 8, FTW_PHYS);
}
