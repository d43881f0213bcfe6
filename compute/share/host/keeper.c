/* A share's keeper: has the file system, runs Ganesha on it, and does what the node asks; see process.h. */
#include <fcntl.h>
#include <ftw.h>
#include <linux/capability.h>
#include <linux/fs.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/sendfile.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/daemon.h"
#include "compute/share/host/device.h"
#include "compute/share/host/process.h"
#include "proxy/block/api/shares.h"

#define EXT4_IOC_RESIZE_FS _IOW('f', 16, uint64_t)
#define MKE2FS "/usr/sbin/mke2fs"
#define E2FSCK "/usr/sbin/e2fsck"
#define RESIZE2FS "/usr/sbin/resize2fs"
#define GANESHA_LOG "ganesha.log"
#define GANESHA_READY "NFS SERVER INITIALIZED"
#define GANESHA_RELOADED "Reread exports complete"
#define GANESHA_REFUSAL ":CONFIG :CRIT :" /* It would go on with its old rules. */
#define BLOCKS_PER_GIB ((UINT64_C(1) << 30) / DEVICE_BLOCK_BYTES)

enum {
    READ_AHEAD_SECTORS = (8 << 20) / 512,
    GANESHA_MS = 30 * 1000, /* To start, or to read its rules again. */
    REQUEST_MS = 1000,
    DAMAGE_LOOK_MS = 5000,   /* A look reads the kernel's copy of the superblock. */
    LOG_BYTES_MAX = 1 << 20, /* Clients can make Ganesha write without end. */
    LINE_MAX_BYTES = 1024,
    FTW_FILES = 16
};

static struct {
    int config_directory, mount, signals, output, log;
    pid_t ganesha;
    uint64_t gib;       /* That the file system is known to have. */
    uint64_t first_gib; /* That it was to have when this process began. */
    uint64_t placement;
    bool is_frozen;
    bool is_damaged; /* The file system had recorded errors when it was mounted. */
    char line[LINE_MAX_BYTES];
    size_t line_size, logged;
} keeper;

/* --- The file system. --- */

/* Only positive evidence counts: the share is new, and the place of the superblock has never been written. */
static bool may_format(const struct share_run *run, int device)
{
    static const uint8_t zeros[DEVICE_BLOCK_BYTES];
    uint8_t first[DEVICE_BLOCK_BYTES];

    return run->blank &&
           share_must(pread(device, first, sizeof first, 0), "cannot read its disk") == sizeof first &&
           memcmp(first, zeros, sizeof first) == 0;
}

/* This process is not in the host's /proc, so the tools of e2fsprogs find no table of mounts. */
static bool run_tool(const char *const *arguments)
{
    int status = 0;
    pid_t pid;

    errno = posix_spawn(&pid, arguments[0], NULL, NULL, (char *const *)arguments,
                        (char *const[]){"EXT2FS_NO_MTAB_OK=1", NULL});
    if (errno)
        share_must(-1, arguments[0]);
    return waitpid(pid, &status, 0) == pid && status == 0;
}

/* The reserve is 0.2% of the size. */
static void format(const struct share_run *run, const char *size)
{
    if (!run_tool((const char *const[]){
            MKE2FS, "-q", "-t", "ext4", "-T", "default", "-b", "4096", "-i", "8192", "-m", "0.2", "-O",
            "64bit,metadata_csum,extent,huge_file,large_dir,meta_bg,^resize_inode", "-E",
            "nodiscard,assume_storage_prezeroed=1", run->device, size, NULL}))
        share_fail("its disk could not be formatted");
}

struct superblock {
    uint64_t gib;
    bool is_ext4, has_errors;
};

/* It may be behind the journal. That costs at most one needless attempt to grow. */
static struct superblock read_superblock(int device)
{
    enum {
        START = 1024,
        BLOCKS_LOW = 0x4,
        MAGIC = 0x38,
        BLOCKS_HIGH = 0x150,
        ERROR_COUNT = 0x194,
        EXT4_MAGIC = 0xef53
    };
    uint8_t first[DEVICE_BLOCK_BYTES];
    const uint8_t *at = first + START;

    share_must(pread(device, first, sizeof first, 0), "cannot read its disk");
    return (struct superblock){
        .gib = ((uint64_t)get_u32le(at + BLOCKS_HIGH) << 32 | get_u32le(at + BLOCKS_LOW)) / BLOCKS_PER_GIB,
        .is_ext4 = get_u16le(at + MAGIC) == EXT4_MAGIC,
        .has_errors = get_u32le(at + ERROR_COUNT) != 0};
}

/* The kernel grows a mounted ext4 only for a process with this capability, which containers withhold. */
static bool can_grow_mounted(void)
{
    return prctl(PR_CAPBSET_READ, CAP_SYS_RESOURCE, 0, 0, 0) == 1;
}

/* Sizes are whole block groups, and meta_bg moves nothing. So a crash in the middle leaves the old file system. */
static void grow_unmounted(const struct share_run *run, int device, const char *size)
{
    struct superblock before = read_superblock(device);

    if (!before.is_ext4 || before.gib >= run->gib ||
        !run_tool((const char *const[]){E2FSCK, "-p", "-E", "journal_only", run->device, NULL}))
        return;
    struct superblock replayed = read_superblock(device);
    if (!replayed.has_errors && replayed.gib < run->gib)
        run_tool((const char *const[]){RESIZE2FS, "-f", run->device, size, NULL});
}

static int remove_entry(const char *path, const struct stat *status, int type, struct FTW *place)
{
    (void)status, (void)type, (void)place;
    return remove(path);
}

/* Ganesha notes its clients there, and lets only those reclaim locks. The clients of a copy's original would never come. */
static void prepare_clients(const struct share_run *run)
{
    char own[PATH_MAX];

    snprintf(own, sizeof own, JAIL_CLIENTS "/%s", run->incarnation);
    if (access(own, F_OK) == 0)
        return;
    nftw(JAIL_CLIENTS, remove_entry, FTW_FILES,
         FTW_DEPTH | FTW_PHYS | FTW_MOUNT); /* NOLINT(concurrency-mt-unsafe) */
    share_must(mkdir(JAIL_CLIENTS, 0700), "cannot make the directory of its clients");
    share_must(mkdir(own, 0700), "cannot make the directory of its clients");
}

/* Everybody may write to a new share's top directory, as in other clouds. */
static void prepare_export(const struct share_run *run)
{
    if (access(JAIL_EXPORT, F_OK) == 0)
        return;
    if (!run->blank)
        share_fail("its file system has lost the directory of its files");
    share_must(mkdir(JAIL_EXPORT, 0777) | chmod(JAIL_EXPORT, 0777) | syncfs(keeper.mount),
               "cannot make the directory of its files");
}

/* With noinit_itable, a growth would write zeros to 3% of the new space while clients wait. Returns an errno. */
static int resize(uint64_t blocks)
{
    if (jail_remount("init_itable") != 0)
        return errno;
    int why = ioctl(keeper.mount, EXT4_IOC_RESIZE_FS, &blocks) == 0 ? 0 : errno;
    jail_remount("noinit_itable");
    return why;
}

static bool grow(uint64_t gib, struct share_answer *answer)
{
    if (keeper.is_damaged) {
        snprintf(answer->why, sizeof answer->why, "its file system has recorded damage");
        return false;
    }
    int why = gib > keeper.gib ? resize(gib * BLOCKS_PER_GIB) : 0;

    if (why == 0) {
        keeper.gib = gib;
        return true;
    }
    snprintf(answer->why, sizeof answer->why, "its file system cannot grow: %s", error_text(why));
    return false;
}

/* A frozen file system would outlive this process, and so would the threads of Ganesha that wait for it, with its port. */
static void thaw(void)
{
    if (keeper.is_frozen)
        share_must(ioctl(keeper.mount, FITHAW, 0), "cannot thaw its file system");
    keeper.is_frozen = false;
}

/* --- Ganesha. --- */

static _Noreturn void stop(void)
{
    kill(keeper.ganesha,
         SIGKILL); /* An orderly end would only take longer: clients reclaim their state anyway. */
    thaw();
    waitpid(keeper.ganesha, NULL, 0);
    _exit(0);
}

static bool take_line(const char *awaited)
{
    keeper.line[keeper.line_size] = '\0';
    keeper.line_size = 0;
    if ((keeper.logged += strlen(keeper.line)) > LOG_BYTES_MAX && ftruncate(keeper.log, 0) == 0)
        keeper.logged = 0;
    dprintf(keeper.log, "%s\n", keeper.line);
    if (awaited && strstr(keeper.line, GANESHA_REFUSAL))
        share_fail("Ganesha refuses its configuration");
    return awaited && strstr(keeper.line, awaited);
}

/* Logs what Ganesha has written, and says whether that has the awaited words. Ends this process with Ganesha. */
static bool read_output(const char *awaited)
{
    char bytes[LINE_MAX_BYTES];
    ssize_t size = read(keeper.output, bytes, sizeof bytes);
    bool has_come = false;

    if (size == 0) {
        thaw();
        share_fail("Ganesha has ended");
    }
    for (ssize_t i = 0; i < size; i++) {
        if (bytes[i] != '\n')
            keeper.line[keeper.line_size++] = bytes[i];
        if (bytes[i] == '\n' || keeper.line_size == sizeof keeper.line - 1)
            has_come |= take_line(awaited);
    }
    return has_come;
}

enum keeper_event { EVENT_TIMEOUT, EVENT_READABLE, EVENT_WORDS, EVENT_STOP };

/* Waits for a descriptor, which may be -1, or for words of Ganesha, which may be NULL. */
static enum keeper_event await(int descriptor, const char *words, int wait_ms)
{
    enum { SIGNALS, OUTPUT, OTHER, WATCHED };
    struct pollfd watched[WATCHED] = {
        {keeper.signals, POLLIN, 0}, {keeper.output, POLLIN, 0}, {descriptor, POLLIN, 0}};

    for (int64_t end = daemon_now_ms() + wait_ms, left = wait_ms; left > 0; left = end - daemon_now_ms()) {
        if (poll(watched, WATCHED, (int)left) <= 0)
            continue;
        if (watched[SIGNALS].revents)
            return EVENT_STOP;
        if (watched[OUTPUT].revents && read_output(words))
            return EVENT_WORDS;
        if (watched[OTHER].revents)
            return EVENT_READABLE;
    }
    return EVENT_TIMEOUT;
}

/* A Ganesha that does not follow its rules must not serve. */
static void await_words(const char *words)
{
    enum keeper_event event = await(-1, words, GANESHA_MS);

    if (event == EVENT_STOP)
        stop();
    if (event != EVENT_WORDS)
        share_fail("Ganesha does not answer");
}

/* The jail has no way to the host's directory, so it gets a copy. Returns whether that differs from the last one. */
static bool copy_config(void)
{
    static struct stat last;
    struct stat status;
    int from = share_must(openat(keeper.config_directory, SHARE_CONFIG_FILE, O_RDONLY | O_CLOEXEC),
                          "no configuration");

    share_must(fstat(from, &status), "no configuration");
    bool is_new = status.st_ino != last.st_ino || status.st_mtim.tv_sec != last.st_mtim.tv_sec ||
                  status.st_mtim.tv_nsec != last.st_mtim.tv_nsec;
    last = status;
    unlink("/etc/" SHARE_CONFIG_FILE);
    int to = share_must(open("/etc/" SHARE_CONFIG_FILE, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600),
                        "cannot copy the configuration");
    if (sendfile(to, from, NULL, (size_t)status.st_size) != status.st_size)
        share_fail("cannot copy the configuration");
    close(from);
    close(to);
    return is_new;
}

static void start_ganesha(void)
{
    int output[2];

    copy_config();
    share_must(pipe2(output, O_CLOEXEC), "no pipe");
    keeper.ganesha = share_must(fork(), "no process");
    if (keeper.ganesha == 0)
        jail_exec_ganesha(output[1]);
    close(output[1]);
    keeper.output = output[0];
    await_words(GANESHA_READY);
}

/* --- The node's requests. --- */

static void reply(int node, struct share_answer *answer, char result)
{
    answer->result = result;
    link_write(node, answer, sizeof *answer, NULL, 0);
}

static void apply(int node)
{
    struct share_answer answer = {0};
    uint8_t request[sizeof(uint32_t) + sizeof(uint64_t)];

    if (!link_read(node, request, sizeof request))
        return;
    uint32_t gib = get_u32be(request);
    if (get_u64be(request + sizeof gib) != keeper.placement)
        share_fail("it has been on another host meanwhile");
    if (gib > keeper.gib && gib > keeper.first_gib && !can_grow_mounted())
        share_fail("it starts again to grow");
    if (copy_config()) {
        kill(keeper.ganesha, SIGHUP);
        await_words(GANESHA_RELOADED);
    }
    reply(node, &answer, grow(gib, &answer) ? SHARE_DONE : SHARE_RULES_ONLY);
}

static void freeze(int node)
{
    struct share_answer answer = {0};
    char request = 0;

    if (ioctl(keeper.mount, FIFREEZE, 0) != 0) {
        snprintf(answer.why, sizeof answer.why, "its file system cannot be frozen: %s", error_text(errno));
        reply(node, &answer, SHARE_FAILED);
        return;
    }
    keeper.is_frozen = true;
    reply(node, &answer, SHARE_DONE);
    enum keeper_event event = await(node, NULL, SHARE_FROZEN_S * 1000);
    if (event == EVENT_STOP)
        stop();
    bool is_asked = event == EVENT_READABLE && link_read(node, &request, 1);
    thaw();
    if (is_asked && request == SHARE_THAW)
        reply(node, &answer, SHARE_DONE);
}

static void serve_node(int listener)
{
    int node = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    char request = 0;

    if (node < 0)
        return;
    if (await(node, NULL, REQUEST_MS) == EVENT_READABLE)
        link_read(node, &request, 1);
    if (request == SHARE_APPLY)
        apply(node);
    else if (request == SHARE_FREEZE)
        freeze(node);
    close(node);
}

void keeper_run(const struct share_run *run)
{
    int device = share_must(open(run->device, O_RDONLY | O_CLOEXEC), "cannot open its device");
    int listener =
        share_listen(SHARE_CONTROL_SOCKET); /* The node's first request waits there until Ganesha serves. */
    char size[32];
    sigset_t signals;

    sigprocmask(SIG_BLOCK, NULL, &signals);
    keeper.signals = share_must(signalfd(-1, &signals, SFD_CLOEXEC), "cannot watch signals");
    keeper.config_directory = share_must(open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC), "no directory");
    keeper.log = share_must(open(GANESHA_LOG, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600), "no log");
    keeper.logged = (size_t)lseek(keeper.log, 0, SEEK_END);
    snprintf(size, sizeof size, "%lluG", (unsigned long long)run->gib);
    if (may_format(run, device))
        format(run, size);
    else if (!can_grow_mounted())
        grow_unmounted(run, device, size);
    ioctl(device, BLKRASET, (unsigned long)READ_AHEAD_SECTORS);
    jail_enter(run);
    keeper.gib = read_superblock(device).gib;
    keeper.is_damaged = read_superblock(device).has_errors;
    keeper.first_gib = run->gib;
    keeper.placement = run->placement;
    keeper.mount = share_must(open(JAIL_MOUNT, O_RDONLY | O_DIRECTORY | O_CLOEXEC), JAIL_MOUNT);
    prepare_export(run);
    prepare_clients(run);
    start_ganesha();
    for (enum keeper_event event; (event = await(listener, NULL, DAMAGE_LOOK_MS)) != EVENT_STOP;) {
        if (event == EVENT_READABLE)
            serve_node(listener);
        /* The file system has become read-only. The node learns that from the next keeper. */
        if (!keeper.is_damaged && read_superblock(device).has_errors)
            share_fail("its file system has found damage");
    }
    stop();
}
