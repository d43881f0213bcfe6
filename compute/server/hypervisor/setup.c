/* compute/server/hypervisor/setup.c - what the daemon and its guests find on this host: directories, configuration, disks.
 *
 * QEMU runs as a user of its own (users.c), or as libvirt-qemu: who breaks out of a guest is nobody on this machine. So what QEMU opens by itself, unlike what the daemon
 * opens for it (taps, logs), has to belong to that user, at a place that it can reach. */
#include "compute/server/hypervisor/private.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

const struct daemon_place daemon_places[DAEMON_PLACES] = {
    { "etc", "/etc/libvirt" }, { "lib", "/var/lib/libvirt" }, { "log", "/var/log/libvirt" }, { "cache", "/var/cache/libvirt" }, { NULL, "/run/libvirt" },
    { "passwd", "/etc/passwd" }, { "group", "/etc/group" }, { "hosts", "/etc/hosts" },
    { "log/swtpm", "/var/log/swtpm" }, { "swtpm-ca", "/var/lib/swtpm-localca" },
};

/* New ones above get 0755. The process's umask hides everything from others, and QEMU is another. */
int daemon_make_directories(char *path, mode_t mode)
{
    for (char *at = path + 1;; at++) {
        char c = *at;
        if (c != '/' && c != '\0')
            continue;
        *at = '\0';
        int rc = mkdir(path, 0700);
        if (rc == 0 || (c == '\0' && errno == EEXIST))
            rc = chmod(path, c ? 0755 : mode);
        *at = c;
        if (rc != 0 && errno != EEXIST)
            return -errno;
        if (c == '\0')
            return 0;
    }
}

static int directory(struct error *err, mode_t mode, const char *base, const char *name)
{
    char path[ENV_PATH_MAX];

    if ((size_t)snprintf(path, sizeof path, "%s%s%s", base, *name ? "/" : "", name) >= sizeof path)
        return error_set(err, -ENAMETOOLONG, "the name of %.100s is too long", base);
    int rc = daemon_make_directories(path, mode);
    return rc ? error_set(err, rc, "cannot make %.200s: %s", path, strerror(-rc)) : 0;
}

static int put_file(const struct hypervisor *h, const char *name, const char *text, struct error *err)
{
    char path[ENV_PATH_MAX + 32];

    snprintf(path, sizeof path, "%s/%s", h->directory, name);
    FILE *file = fopen(path, "we");
    bool  good = file && fputs(text, file) >= 0;
    if ((file && fclose(file) != 0) || !good)
        return error_set(err, -errno, "cannot write %.200s: %s", path, strerror(errno));
    return 0;
}

static int put_link(const struct hypervisor *h, const char *name, const char *to, struct error *err)
{
    char path[HYPERVISOR_RUN_MAX + 16];

    snprintf(path, sizeof path, "%s/%s", h->run, name);
    unlink(path);
    return symlink(to, path) == 0 ? 0 : error_set(err, -errno, "cannot make %s: %s", path, strerror(errno));
}

static int give_to_guests(const char *path, struct error *err)
{
    return chown(path, GUEST_USER, GUEST_USER) == 0 ? 0 : error_set(err, -errno, "cannot give %.200s to QEMU: %s", path, strerror(errno));
}

/* realpath() needs a buffer of PATH_MAX. False, and errno. */
static bool resolve(const char *path, char ret[ENV_PATH_MAX])
{
    char whole[PATH_MAX];

    if (!realpath(path, whole))
        return false;
    errno = ENAMETOOLONG;
    return snprintf(ret, ENV_PATH_MAX, "%s", whole) < ENV_PATH_MAX;
}

/* --- Once a process. --- */

static int identify(struct hypervisor *h, struct error *err)
{
    char path[ENV_PATH_MAX + 32], text[UUID_TEXT_MAX] = "";

    snprintf(path, sizeof path, "%s/host_uuid", h->directory);
    FILE *file = fopen(path, "re");
    if (file) {
        if (!fgets(text, sizeof text, file))
            text[0] = '\0';
        fclose(file);
    }
    if (!uuid_parse(slice_str(text), NULL))
        return put_file(h, "host_uuid", h->uuid, err);   /* The new one, which it has from hypervisor_start(). */
    memcpy(h->uuid, text, sizeof text);
    return 0;
}

int daemon_prepare(struct hypervisor *h, struct error *err)
{
    int rc = directory(err, 0700, h->options.directory, "");

    if (rc)
        return rc;
    if (!resolve(h->options.directory, h->directory))
        return error_set(err, -errno, "%.200s: %s", h->options.directory, strerror(errno));
    rc = identify(h, err);
    snprintf(h->run, sizeof h->run, "/run/rs-%.8s", h->uuid);
    snprintf(h->uri, sizeof h->uri, "qemu:///system?socket=%s/libvirt-sock", h->run);
    return rc;
}

/* --- Disks. --- */

int daemon_open_disks(const struct hypervisor *h, struct error *err)
{
    gid_t       group;
    const char *user;

    daemon_guests_user(h, &group, &user);
    if (chown(h->nbd, 0, group) != 0 || chmod(h->nbd, 0660) != 0)
        return error_set(err, -errno, "cannot open %.200s to QEMU: %s", h->nbd, strerror(errno));
    return 0;
}

int daemon_lend_disks(struct hypervisor *h, struct error *err)
{
    if (!h->options.nbd_socket)
        return 0;
    if (!resolve(h->options.nbd_socket, h->nbd))
        return error_set(err, -errno, "the server of disks is not at %.200s: %s", h->options.nbd_socket, strerror(errno));
    return daemon_open_disks(h, err);
}

/* Of a disk that is a file: a copy, so that it can be where QEMU reaches it. */
int daemon_lend_file(const struct hypervisor *h, const char *file, const char *name, struct error *err)
{
    char    path[ENV_PATH_MAX + 80];
    int     in = open(file, O_RDONLY | O_CLOEXEC), out = -1;
    ssize_t size = -1;

    snprintf(path, sizeof path, "%s/lib/drives/%s", h->directory, name);
    unlink(path);   /* A guest that runs keeps the old one. */
    if (in >= 0)
        out = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0400);
    while (out >= 0 && (size = copy_file_range(in, NULL, out, NULL, 1 << 30, 0)) > 0)
        ;
    int rc = size == 0 ? 0 : error_set(err, -errno, "cannot copy %.200s: %s", file, strerror(errno));
    if (in >= 0)
        close(in);
    if (out >= 0 && close(out) != 0 && rc == 0)
        rc = error_set(err, -errno, "cannot write %.200s: %s", path, strerror(errno));
    return rc ? rc : give_to_guests(path, err);
}

/* --- At each start of the daemon, since options may have changed. --- */

/* The group that may use KVM is libvirt-qemu's, then. Where there is none, only root may. */
void daemon_guests_user(const struct hypervisor *h, gid_t *ret_group, const char **ret_user)
{
    struct stat st;

    *ret_group = GUEST_USER;
    *ret_user = "libvirt-qemu";
    if (strcmp(h->virt_type, "kvm") == 0 && stat("/dev/kvm", &st) == 0 && (st.st_mode & 0006) != 0006) {
        *ret_group = st.st_gid;
        if ((st.st_mode & 0060) != 0060 || st.st_gid == 0)
            *ret_user = "root";
    }
}

#define OWNERSHIP "dynamic_ownership = 1\n"   /* libvirt gives a guest's files to its user. */

bool daemon_is_outdated(const struct hypervisor *h)
{
    char path[ENV_PATH_MAX + 32], line[128];
    bool current = false;

    snprintf(path, sizeof path, "%s/etc/qemu.conf", h->directory);
    FILE *file = fopen(path, "re");
    while (file && !current && fgets(line, sizeof line, file))
        current = strcmp(line, OWNERSHIP) == 0;
    if (file)
        fclose(file);
    return !current && daemon_pid(h->run);
}

static int write_configuration(const struct hypervisor *h, struct error *err)
{
    char        text[ENV_PATH_MAX + 32];
    gid_t       group;
    const char *user;

    daemon_guests_user(h, &group, &user);
    snprintf(text, sizeof text,
             "unix_sock_group = \"root\"\nunix_sock_rw_perms = \"0700\"\nunix_sock_ro_perms = \"0700\"\nauth_unix_ro = \"none\"\nauth_unix_rw = \"none\"\nhost_uuid = \"%s\"\n"
             "log_filters = \"3:remote 4:event 3:util 3:rpc\"\nlog_outputs = \"3:file:/var/log/libvirt/libvirtd.log\"\n", h->uuid);
    int rc = put_file(h, "etc/libvirtd.conf", text, err);
    snprintf(text, sizeof text,
             "user = \"%s\"\ngroup = \"%s\"\n" OWNERSHIP "remember_owner = 0\nsecurity_driver = \"none\"\n"
             "security_default_confined = 0\nnamespaces = []\ncgroup_controllers = []\nstdio_handler = \"file\"\n"
             "swtpm_user = \"%s\"\nswtpm_group = \"%s\"\n", user, user, user, user);
    if (rc == 0)
        rc = put_file(h, "etc/qemu.conf", text, err);
    snprintf(text, sizeof text, "root:x:0:0::/:/bin/false\nlibvirt-qemu:x:%d:%u::/:/bin/false\n", GUEST_USER, group);
    if (rc == 0)
        rc = put_file(h, "passwd", text, err);
    snprintf(text, sizeof text, "root:x:0:\nlibvirt-qemu:x:%u:\n", group);
    if (rc == 0)
        rc = put_file(h, "group", text, err);
    snprintf(text, sizeof text, "127.0.0.1 localhost rs-%.8s\n", h->uuid);   /* Else it waits for a name server. */
    if (rc == 0)
        rc = put_file(h, "hosts", text, err);
    snprintf(text, sizeof text, "%s/no_kvm", h->directory);
    if (rc == 0)
        rc = put_file(h, "no_kvm", "", err);
    return rc ? rc : chmod(text, 0) == 0 ? 0 : error_set(err, -errno, "%s: %s", text, strerror(errno));
}

int daemon_configure(const struct hypervisor *h, struct error *err)
{
    static const char *const inner[] = { "etc/qemu/networks", "etc/storage", "etc/nwfilter", "etc/secrets", "lib", "lib/qemu/nvram", "lib/drives", "log/qemu",
                                         "log/guests", "cache", "log/swtpm/libvirt/qemu", "swtpm-ca" };
    char                     place[ENV_PATH_MAX + 16];
    int                      rc = directory(err, 01733, h->run, "guests");

    for (size_t i = 0; rc == 0 && i < sizeof inner / sizeof inner[0]; i++)
        rc = directory(err, 0755, h->directory, inner[i]);
    for (size_t i = 0; rc == 0 && i < DAEMON_PLACES; i++) {   /* Something to mount on; empty, and left there. */
        snprintf(place, sizeof place, "%s", daemon_places[i].theirs);
        if (access(place, F_OK) != 0)
            rc = directory(err, 0755, place, "");
    }
    snprintf(place, sizeof place, "%s/swtpm-ca", h->directory);
    if (rc == 0)
        rc = give_to_guests(place, err);
    snprintf(place, sizeof place, "%s/guests", h->run);
    if (rc == 0 && chown(place, 0, 0) != 0)
        rc = error_set(err, -errno, "%s: %s", place, strerror(errno));
    if (rc == 0)
        rc = write_configuration(h, err);
    if (rc == 0)
        rc = put_link(h, "home", h->directory, err);
    if (rc == 0)
        guests_seal(h);
    snprintf(place, sizeof place, "%s/nbd", h->run);   /* To mount on, too. */
    int fd = rc == 0 ? open(place, O_RDONLY | O_CREAT | O_CLOEXEC, 0600) : -1;
    if (fd >= 0)
        close(fd);
    return rc;
}
