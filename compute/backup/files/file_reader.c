/* Starts and confines the worker that reads a guest's file systems, and cleans up after it.
 *
 * Only the kernel of libguestfs's virtual machine parses the file systems. A guest that takes that kernel over, and QEMU too,
 * gets the worker's rights: a user that owns nothing, no network, and a directory of its own. The supervisor reads nothing
 * from the worker or the disks. */
#include "compute/backup/files/file_reader_process.h"

#include <fcntl.h>
#include <ftw.h>
#include <grp.h>
#include <linux/landlock.h>
#include <poll.h>
#include <seccomp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/child.h"
#include "base/text.h"
#include "compute/server/hypervisor/kvm.h"

/* Above the users of guests, and below 2^31. */
#define READER_USERS_FIRST 0x7ff80000u
#define READER_USERS 0x70000u
#define SCRATCH_FILE_MAX (UINT64_C(8) << 30) /* The machine's root disk is a sparse file of 4 GiB. */
#define ADDRESS_SPACE_MAX (UINT64_C(6) << 30)
#define MACHINE_MIB "512"

enum { NOBODY = 65534, LOOK_MS = 200, NICENESS = 5, OPEN_DIRECTORIES = 16, PROCESSES_MAX = 512 };

/* --- Messages. --- */

bool file_reader_reply(int error, const void *body, size_t size)
{
    const struct file_reply reply = {(uint32_t)error, (uint32_t)size};

    return stream_send(FILE_READER_CALLS_FD, &reply, sizeof reply) &&
           stream_send(FILE_READER_CALLS_FD, body, size);
}

bool file_reader_refuse(int error, const char *text)
{
    return file_reader_reply(error, text, strlen(text));
}

/* --- The worker's confinement. --- */

/* Each reader has its own user, so that none can reach the processes or sockets of another. */
static bool drop_root(const char *directory, bool kvm)
{
    uid_t user = READER_USERS_FIRST + (uid_t)getpid() % READER_USERS;
    const struct rlimit processes = {PROCESSES_MAX, PROCESSES_MAX};
    struct stat device = {0};

    if (!child_user_exists(user))
        user = NOBODY;
    bool needs_group = kvm && stat("/dev/kvm", &device) == 0 && device.st_gid != 0;
    return chown(directory, user, user) == 0 && setgroups(needs_group, &device.st_gid) == 0 &&
           setrlimit(RLIMIT_NPROC, &processes) == 0 && setresgid(user, user, user) == 0 &&
           setresuid(user, user, user) == 0;
}

static void allow_path(int ruleset, const char *path, uint64_t access)
{
    struct landlock_path_beneath_attr rule = {.allowed_access = access,
                                              .parent_fd = open(path, O_PATH | O_CLOEXEC)};

    if (rule.parent_fd < 0)
        return;
    syscall(SYS_landlock_add_rule, ruleset, LANDLOCK_RULE_PATH_BENEATH, &rule, 0);
    close(rule.parent_fd);
}

/* libguestfs builds its machine from the kernel and the packages of this one. Without Landlock in the kernel, the worker's user
 * keeps it from other files. */
static bool restrict_files(const char *directory)
{
    static const char *const readable[] = {"/usr", "/bin",  "/sbin", "/lib", "/lib64",
                                           "/etc", "/boot", "/proc", "/sys", "/var/lib/dpkg"};
    static const char *const devices[] = {"/dev/null", "/dev/zero", "/dev/urandom", "/dev/kvm"};
    const uint64_t refer = UINT64_C(1) << 13; /* Moves between directories, which version 1 always refuses. */
    long version = syscall(SYS_landlock_create_ruleset, NULL, 0, LANDLOCK_CREATE_RULESET_VERSION);
    const struct landlock_ruleset_attr all = {.handled_access_fs = (refer - 1) | (version >= 2 ? refer : 0)};

    if (version < 1)
        return true;
    int ruleset = (int)syscall(SYS_landlock_create_ruleset, &all, sizeof all.handled_access_fs, 0);
    if (ruleset < 0)
        return false;
    for (size_t i = 0; i < sizeof readable / sizeof readable[0]; i++)
        allow_path(ruleset, readable[i],
                   LANDLOCK_ACCESS_FS_READ_FILE | LANDLOCK_ACCESS_FS_READ_DIR | LANDLOCK_ACCESS_FS_EXECUTE);
    for (size_t i = 0; i < sizeof devices / sizeof devices[0]; i++)
        allow_path(ruleset, devices[i], LANDLOCK_ACCESS_FS_READ_FILE | LANDLOCK_ACCESS_FS_WRITE_FILE);
    allow_path(ruleset, directory, all.handled_access_fs);
    bool restricted = syscall(SYS_landlock_restrict_self, ruleset, 0) == 0;
    close(ruleset);
    return restricted;
}

/* No process can leave the worker's process group, which the supervisor kills. */
static bool restrict_calls(void)
{
    static const int denied[] = {SCMP_SYS(io_uring_setup),
                                 SCMP_SYS(ptrace),
                                 SCMP_SYS(process_vm_readv),
                                 SCMP_SYS(process_vm_writev),
                                 SCMP_SYS(bpf),
                                 SCMP_SYS(userfaultfd),
                                 SCMP_SYS(keyctl),
                                 SCMP_SYS(add_key),
                                 SCMP_SYS(mount),
                                 SCMP_SYS(unshare),
                                 SCMP_SYS(setns),
                                 SCMP_SYS(setsid),
                                 SCMP_SYS(setpgid)};
    scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ALLOW);
    bool ok = filter && seccomp_rule_add(filter, SCMP_ACT_ERRNO(EPERM), SCMP_SYS(socket), 1,
                                         SCMP_A0(SCMP_CMP_NE, AF_UNIX, 0)) == 0;

    for (size_t i = 0; ok && i < sizeof denied / sizeof denied[0]; i++)
        ok = seccomp_rule_add(filter, SCMP_ACT_ERRNO(EPERM), denied[i], 0) == 0;
    ok = ok && seccomp_load(filter) == 0;
    seccomp_release(filter);
    return ok;
}

static bool restrict_resources(void)
{
    const struct rlimit file = {SCRATCH_FILE_MAX, SCRATCH_FILE_MAX},
                        memory = {ADDRESS_SPACE_MAX, ADDRESS_SPACE_MAX}, core = {0, 0};

    (void)setpriority(PRIO_PROCESS, 0, NICENESS); /* It fails if the node's priority is lower already. */
    return setrlimit(RLIMIT_FSIZE, &file) == 0 && setrlimit(RLIMIT_AS, &memory) == 0 &&
           setrlimit(RLIMIT_CORE, &core) == 0;
}

/* Each reader builds its own machine: one in a shared cache could be changed by whoever broke out of it. */
static bool set_variables(const char *directory, bool kvm)
{
    static const char *const places[] = {"HOME", "TMPDIR", "XDG_RUNTIME_DIR", "LIBGUESTFS_TMPDIR",
                                         "LIBGUESTFS_CACHEDIR"};

    for (size_t i = 0; i < sizeof places / sizeof places[0]; i++)
        if (setenv(places[i], directory, 1) != 0)
            return false;
    return setenv("PATH", "/usr/sbin:/usr/bin:/sbin:/bin", 1) == 0 &&
           setenv("LIBGUESTFS_BACKEND", "direct", 1) == 0 &&
           setenv("LIBGUESTFS_MEMSIZE", MACHINE_MIB, 1) == 0 &&
           (kvm || setenv("LIBGUESTFS_BACKEND_SETTINGS", "force_tcg", 1) == 0);
}

static void run_worker(const char *directory, const uint64_t *sizes, uint32_t count)
{
    bool kvm = kvm_probe(&(struct error){0}) == 0;

    umask(022);           /* The machine's files get these modes. The directory is closed to others. */
    if (geteuid() != 0) { /* As the node's user, the reader could reach the operator's socket. */
        file_reader_refuse(ENOSYS, "single files can be read only on a proxy that runs as root");
        return;
    }
    if (setpgid(0, 0) == 0 && chdir(directory) == 0 && set_variables(directory, kvm) &&
        restrict_resources() && drop_root(directory, kvm) && prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
        restrict_files(directory) && restrict_calls())
        file_reader_serve(directory, sizes, count);
    else
        file_reader_refuse(EPERM, "the file reader could not confine itself");
}

/* --- The supervisor. --- */

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *place)
{
    (void)st, (void)type, (void)place;
    (void)remove(path);
    return 0;
}

/* Until the proxy closes its side, which it also does by dying, or the worker ends. */
static void await_end(pid_t worker)
{
    struct pollfd proxy = {.fd = FILE_READER_BLOCKS_FD, .events = POLLRDHUP};
    siginfo_t ended = {0};

    /* The worker stays a zombie, so that its number names no other process group. */
    while (poll(&proxy, 1, LOOK_MS) <= 0 &&
           waitid(P_PID, (id_t)worker, &ended, WEXITED | WNOHANG | WNOWAIT) == 0 && ended.si_pid == 0)
        ;
}

static int supervise(const uint64_t *sizes, uint32_t count)
{
    char directory[] = "/var/tmp/ringstack-files-XXXXXX";

    if (!file_reader_load())
        return !file_reader_refuse(
            ENOSYS, "libguestfs is not installed on the proxy; the operator installs the packages "
                    "libguestfs0 and libguestfs-xfs");
    if (mkdtemp(directory) == NULL)
        return !file_reader_refuse(EIO, "the file reader cannot make a directory in /var/tmp");
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    pid_t worker = fork();
    if (worker == 0) {
        run_worker(directory, sizes, count);
        _exit(0);
    }
    if (worker > 0) {
        await_end(worker);
        kill(worker, SIGKILL);
        kill(-worker, SIGKILL);
    }
    /* Nothing may be left that could swap a directory for a link while root deletes it. */
    while (wait(NULL) > 0 || errno == EINTR)
        ;
    return nftw(directory, remove_entry, OPEN_DIRECTORIES, FTW_DEPTH | FTW_PHYS | FTW_MOUNT) != 0;
}

int file_reader_main(int argc, char **argv)
{
    uint64_t sizes[FILE_DISKS_MAX];

    if (argc < 2 || argc > FILE_DISKS_MAX + 1)
        return 2;
    for (int i = 1; i < argc; i++)
        if (!slice_u64(slice_str(argv[i]), &sizes[i - 1]))
            return 2;
    if (fcntl(FILE_READER_CALLS_FD, F_SETFD, FD_CLOEXEC) != 0 ||
        fcntl(FILE_READER_BLOCKS_FD, F_SETFD, FD_CLOEXEC) != 0)
        return 2;
    pid_t pid = fork(); /* The proxy waits only for this process. */
    if (pid != 0)
        _exit(pid < 0);
    prctl(PR_SET_NAME, FILE_READER_COMMAND);
    _exit(supervise(sizes, (uint32_t)argc - 1));
}
