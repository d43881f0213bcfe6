/* compute/server/hypervisor/firmware.c - reads and restores the files in which QEMU keeps a guest's UEFI
 * variables and swtpm its TPM. Guests' processes own those directories, so no link in them is followed. */
#include <assert.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>
#include <xxhash.h>
#include <zstd.h>

#include "base/log.h"
#include "compute/server/hypervisor/boot_entries.h"
#include "compute/server/hypervisor/private.h"
#include "compute/server/hypervisor/secure_boot.h"

enum { FILE_BYTES_MAX = 1024 * 1024, READ_TRIES_MAX = 20, PATH_BYTES = ENV_PATH_MAX + 128 };

/* Below the daemon's /var/lib/libvirt; the guest's id stands between the two. The order is stored. */
static const struct {
    const char *directory, *suffix;
} files[GUEST_FIRMWARE_FILES] = {
    {"qemu/nvram", ".fd"},
    {"qemu/nvram", ".secure.fd"},
    {"swtpm", "/tpm1.2/tpm-00.permall"},
    {"swtpm", "/tpm2/tpm2-00.permall"},
};

struct job {
    const struct hypervisor *h;
    const char *id;
    int (*each)(struct job *job, char *path, struct slice *packed);
    struct guest_firmware state;
    struct arena *arena;
    uint8_t *buffer; /* Twice FILE_BYTES_MAX. */
    uint64_t stamp;
    bool replace;
    int rc;
};

static void path_of(const struct hypervisor *h, const char *id, int file, char path[PATH_BYTES])
{
    snprintf(path, PATH_BYTES, "%s/lib/%s/%s%s", h->directory, files[file].directory, id, files[file].suffix);
}

static int open_without_links(const char *path, int flags)
{
    struct open_how how = {.flags = (uint64_t)(flags | O_CLOEXEC | O_NONBLOCK),
                           .resolve = RESOLVE_NO_SYMLINKS};

    return (int)syscall(SYS_openat2, AT_FDCWD, path, &how, sizeof how);
}

static void for_each_file(void *arg)
{
    struct job *job = arg;
    char path[PATH_BYTES];

    for (int i = 0; i < GUEST_FIRMWARE_FILES && job->rc == 0; i++) {
        path_of(job->h, job->id, i, path);
        job->rc = job->each(job, path, &job->state.file[i]);
    }
}

WAITS static int run_with_buffer(struct job *job, const char *verb, struct error *err)
{
    job->buffer = malloc((size_t)2 * FILE_BYTES_MAX);
    int rc = job->buffer ? env_work(job->h->options.env, WORK_IO, for_each_file, job) : -ENOMEM;
    free(job->buffer);
    if (rc == 0)
        rc = job->rc;
    return rc ? error_set(err, rc, "cannot %s UEFI variables or TPM state: %s", verb, error_text(rc)) : 0;
}

static int stamp_file(struct job *job, char *path, struct slice *packed)
{
    struct stat st;

    (void)packed;
    if (lstat(path, &st) == 0)
        job->stamp = XXH64(&st.st_mtim, sizeof st.st_mtim, job->stamp + st.st_ino);
    return 0;
}

int guest_firmware_stamp(struct hypervisor *h, const char *id, uint64_t *ret)
{
    struct job job = {.h = h, .id = id, .each = stamp_file};
    int rc = hypervisor_stand_in ? 0 : env_work(h->options.env, WORK_IO, for_each_file, &job);

    *ret = job.stamp;
    return rc;
}

/* The guest may be writing. Two equal reads are a state that a power cut could have left, too. The sync keeps
 * the file from ever being older than its copy. */
static ssize_t read_stable(int fd, uint8_t *first, uint8_t *second)
{
    for (int i = 0; i < READ_TRIES_MAX; i++) {
        ssize_t size = pread(fd, first, FILE_BYTES_MAX, 0);
        if (size < 0)
            return -errno;
        if (size == FILE_BYTES_MAX)
            return -E_LIMIT;
        if (pread(fd, second, FILE_BYTES_MAX, 0) == size && memcmp(first, second, (size_t)size) == 0)
            return fsync(fd) == 0 ? size : -errno;
    }
    return -EBUSY;
}

static int read_file(struct job *job, char *path, struct slice *packed)
{
    uint8_t *scratch = job->buffer + FILE_BYTES_MAX;
    int fd = open_without_links(path, O_RDONLY);

    if (fd < 0)
        return errno == ENOENT ? 0 : -errno;
    ssize_t size = read_stable(fd, job->buffer, scratch);
    close(fd);
    if (size <= 0)
        return (int)size;
    ZSTD_CCtx *zstd = ZSTD_createCCtx();
    if (zstd == NULL)
        return -ENOMEM;
    ZSTD_CCtx_setParameter(zstd, ZSTD_c_checksumFlag, 1);
    size_t packed_size = ZSTD_compress2(zstd, scratch, FILE_BYTES_MAX, job->buffer, (size_t)size);
    ZSTD_freeCCtx(zstd);
    if (ZSTD_isError(packed_size))
        return -E_LIMIT;
    *packed = arena_dup(job->arena, slice_of(scratch, packed_size));
    return packed->data ? 0 : -ENOMEM;
}

int guest_firmware_read(struct hypervisor *h, const char *id, struct arena *arena, struct guest_firmware *ret,
                        struct error *err)
{
    struct job job = {.h = h, .id = id, .each = read_file, .arena = arena};
    int rc = run_with_buffer(&job, "read", err);

    *ret = job.state;
    return rc;
}

static int replace_file(int directory, const char *name, struct slice bytes, uid_t owner)
{
    char draft[NAME_MAX];

    snprintf(draft, sizeof draft, "%.200s.restored", name);
    unlinkat(directory, draft, 0);
    int fd = openat(directory, draft, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return -errno;
    errno = ENOSPC; /* A short write sets none. */
    bool done = write(fd, bytes.data, bytes.size) == (ssize_t)bytes.size && fchown(fd, owner, owner) == 0 &&
                fsync(fd) == 0 && renameat(directory, draft, directory, name) == 0 && fsync(directory) == 0;
    int rc = done ? 0 : -errno;
    close(fd);
    return rc;
}

static int install_file(char *path, struct slice bytes)
{
    struct stat st;
    char *name = strrchr(path, '/');
    *name++ = '\0';
    int rc = lstat(path, &st) == 0 ? 0 : daemon_make_directories(path, 0700);
    if (rc)
        return rc;
    int directory = open_without_links(path, O_RDONLY | O_DIRECTORY);
    if (directory < 0)
        return -errno;
    rc = fchown(directory, GUEST_USER, GUEST_USER) == 0 ? replace_file(directory, name, bytes, GUEST_USER)
                                                        : -errno;
    close(directory);
    return rc;
}

static int write_file(struct job *job, char *path, struct slice *packed)
{
    struct stat st;

    if (packed->size == 0 || (!job->replace && lstat(path, &st) == 0 && st.st_size > 0))
        return 0;
    size_t size = ZSTD_decompress(job->buffer, FILE_BYTES_MAX, packed->data, packed->size);
    if (ZSTD_isError(size))
        return -E_CORRUPT;
    return install_file(path, slice_of(job->buffer, size));
}

static int save_host_template(const struct hypervisor *h, const struct uefi_template *template,
                              struct error *err)
{
    int directory = open(h->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int rc = directory < 0 ? -errno : 0;

    if (rc == 0) {
        rc = replace_file(directory, SECURE_BOOT_HOST_TEMPLATE, slice_of(template->bytes, template->size),
                          geteuid());
        close(directory);
    }
    return rc ? error_set(err, rc, "cannot write " SECURE_BOOT_HOST_TEMPLATE ": %s", error_text(rc)) : 0;
}

int guest_firmware_prepare(struct hypervisor *h, struct error *err)
{
    const char *folder = h->options.secure_boot_certificates;
    struct uefi_template *template;
    struct error why;

    if (uefi_template_load(SECURE_BOOT_OVMF_TEMPLATE, &template, &why))
        return folder ? error_set(err, -EINVAL, "secure-boot-certificates needs ovmf: %s", why.text) : 0;
    int rc = secure_boot_enrol(&template->store, folder, err);
    if (rc) {
        free(template);
        return rc;
    }
    h->secure_template = template;
    /* Only `doctor` reads the file, so a full disk must not keep the host from starting. */
    if (save_host_template(h, template, &why))
        log_warn("hypervisor.template_unsaved", "why=\"%s\"", why.text);
    return 0;
}

static int copy_template(const struct hypervisor *h, bool secure_boot, struct uefi_template **ret,
                         struct error *err)
{
    if (!secure_boot || !h->secure_template)
        return uefi_template_load(secure_boot ? SECURE_BOOT_OVMF_TEMPLATE : GUEST_OVMF "VARS_4M.fd", ret,
                                  err);
    struct uefi_template *copy = malloc(sizeof *copy);
    if (!copy)
        return -ENOMEM;
    copy->size = h->secure_template->size;
    memcpy(copy->bytes, h->secure_template->bytes, copy->size);
    bool valid = uefi_store_open(&copy->store, copy->bytes, copy->size);
    assert(valid);
    *ret = copy;
    return 0;
}

/* Variables that exist stay as they are: another certificate would make BitLocker ask for its recovery key. */
int guest_firmware_seed(const struct hypervisor *h, const struct guest *guest, struct error *err)
{
    struct uefi_template *template;
    char path[PATH_BYTES];
    struct stat st;

    if (!text_is(guest->firmware, "uefi") || !(guest->boot_entries || guest->secure_boot))
        return 0;
    path_of(h, guest->id, guest->secure_boot ? 1 : 0, path);
    if (lstat(path, &st) == 0 || errno != ENOENT)
        return 0;
    int rc = copy_template(h, guest->secure_boot, &template, err);
    if (rc)
        return rc;
    if (guest->boot_entries && !boot_entries_add(&template->store))
        rc = -E_LIMIT;
    else
        rc = install_file(path, slice_of(template->bytes, template->size));
    free(template);
    return rc ? error_set(err, rc, "cannot create the UEFI variables: %s", error_text(rc)) : 0;
}

int guest_firmware_write(struct hypervisor *h, const char *id, const struct guest_firmware *state,
                         bool replace, struct error *err)
{
    struct job job = {.h = h, .id = id, .each = write_file, .state = *state, .replace = replace};

    return run_with_buffer(&job, "restore", err);
}

void guest_firmware_remove(const struct hypervisor *h, const char *id)
{
    char path[PATH_BYTES];

    for (int i = 0; i < GUEST_FIRMWARE_FILES; i++) {
        path_of(h, id, i, path);
        unlink(path);
    }
    snprintf(path, sizeof path, "%s/lib/swtpm/%s", h->directory, id);
    daemon_clean(path);
    snprintf(path, sizeof path, "%s/log/swtpm/libvirt/qemu/%s-swtpm.log", h->directory, id);
    unlink(path);
}
