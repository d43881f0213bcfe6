/* A real guest: it boots from a disk over NBD, is seen, paused, saved, gets disks and loses them, and is switched off. One boot takes some ten
 * seconds of processor time, so one guest does it all. Needs root, QEMU, libvirt, and an image (GUEST=folder with guest.raw). */
#include <fcntl.h>
#include <ftw.h>
#include <glob.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/conn.h"
#include "base/env_kernel.h"
#include "base/uuid.h"
#include "compute/server/hypervisor/private.h"
#include "compute/server/hypervisor/virt_helper.h"
#include "tests/lib/test.h"

enum { SLOW_S = 240, DATA_BYTES = 16 << 20, GREW_BYTES = 24 << 20 };
static const char storage[] = "/usr/bin/qemu-storage-daemon";

struct fixture {
    struct env        *env;
    struct hypervisor *h;
    struct arena       arena;
    char               dir[32], image[256], socket[64], id[UUID_TEXT_MAX];
    struct conn       *serial;
    pid_t              nbd, network;
    uint32_t           changes;
    enum guest_state   changed;
};

static struct error err;
#define OK(call) do { err.text[0] = '\0'; int rc_ = (call); if (rc_) print_message("%s: %d %s\n", #call, rc_, err.text); assert_int_equal(rc_, 0); } while (0)

static void on_change(void *ctx, const char *id, enum guest_state state)
{
    struct fixture *f = ctx;

    assert_string_equal(id, f->id);
    f->changes++;
    f->changed = state;
}

/* Exports "root" and "data", as the cloud's NBD server would have them. */
static void start_nbd(struct fixture *f)
{
    char disk[2][128], export[2][128], server[160];

    for (int i = 0; i < 2; i++) {
        const char *name = i ? "data" : "root";
        snprintf(disk[i], sizeof disk[i], "driver=file,node-name=%s,filename=%s/%s", name, f->dir, name);
        snprintf(export[i], sizeof export[i], "type=nbd,id=%s,node-name=%s,name=%s,writable=on", name, name, name);
    }
    snprintf(server, sizeof server, "addr.type=unix,addr.path=%s,max-connections=0", f->socket);
    f->nbd = fork();
    assert_true(f->nbd >= 0);
    if (f->nbd == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        execl(storage, storage, "--blockdev", disk[0], "--blockdev", disk[1], "--nbd-server", server, "--export", export[0], "--export", export[1], (char *)NULL);
        _exit(127);
    }
    for (int i = 0; i < 500 && access(f->socket, F_OK) != 0; i++)
        task_sleep(20 * NS_PER_MS);
}

static void stop_nbd(struct fixture *f)
{
    kill(f->nbd, SIGKILL);
    waitpid(f->nbd, NULL, 0);
    unlink(f->socket);
}

static void copy(const char *from, const char *to)
{
    static char data[1 << 20];
    int         in = open(from, O_RDONLY), out = open(to, O_WRONLY | O_CREAT, 0600);
    ssize_t     size;

    while ((size = read(in, data, sizeof data)) > 0)
        assert_int_equal(write(out, data, (size_t)size), size);
    close(in);
    close(out);
}

static void make_tap(const char *name)
{
    struct ifreq ifr = { .ifr_flags = IFF_TAP | IFF_NO_PI | IFF_VNET_HDR };
    int          fd = open("/dev/net/tun", O_RDWR);

    snprintf(ifr.ifr_name, sizeof ifr.ifr_name, "%s", name);
    assert_int_equal(ioctl(fd, TUNSETIFF, &ifr), 0);
    assert_int_equal(ioctl(fd, TUNSETPERSIST, 1), 0);
    close(fd);
}

static bool console_says(struct fixture *f, const char *text, int seconds)
{
    for (int i = 0; i < seconds * 2; i++) {
        struct slice log;
        arena_reset(&f->arena);
        OK(guest_console(f->h, f->id, 0, &f->arena, &log, &err));
        if (log.size && memmem(log.data, log.size, text, strlen(text)))
            return true;
        task_sleep(500 * NS_PER_MS);
    }
    return false;
}

static void wait_console(struct fixture *f, const char *text, int seconds)
{
    if (!console_says(f, text, seconds))
        fail_msg("the console never says '%s'", text);
}

static void wait_state(struct fixture *f, enum guest_state want, int seconds)
{
    enum guest_state state = GUEST_NONE;

    for (int i = 0; i < seconds * 5 && state != want; i++) {
        OK(guest_get_state(f->h, f->id, &state, &err));
        if (state != want)
            task_sleep(200 * NS_PER_MS);
    }
    assert_int_equal(state, want);
}

static void check_screen(struct fixture *f)
{
    char         path[128], address[160], greeting[12];
    struct conn *conn;
    size_t       got = 0;

    OK(guest_vnc(f->h, f->id, path, sizeof path, &err));
    snprintf(address, sizeof address, "unix:%s", path);
    OK(conn_connect(f->env, address, env_now(f->env) + 5 * NS_PER_S, &conn, &err));
    OK(conn_read(conn, greeting, sizeof greeting, env_now(f->env) + 5 * NS_PER_S, &got));
    assert_int_equal(got, 12);
    assert_memory_equal(greeting, "RFB 003.", 8);
    conn_free(conn);
}

static void raise_loopback(void)
{
    struct ifreq ifr = { .ifr_name = "lo", .ifr_flags = IFF_UP };
    int          fd = socket(AF_INET, SOCK_DGRAM, 0);

    assert_int_equal(ioctl(fd, SIOCSIFFLAGS, &ifr), 0);
    close(fd);
}

/* Another host's network, with the guest's tap. */
static pid_t make_network(const char *tap, char path[64])
{
    int   fd[2];
    char  done;
    pid_t pid;

    assert_int_equal(pipe(fd), 0);
    if ((pid = fork()) == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (unshare(CLONE_NEWNET) == 0)
            make_tap(tap);
        if (write(fd[1], "x", 1) == 1)
            pause();
        _exit(0);
    }
    assert_int_equal(read(fd[0], &done, 1), 1);
    close(fd[0]);
    close(fd[1]);
    snprintf(path, 64, "/proc/%d/ns/net", (int)pid);
    return pid;
}

/* Somebody at the serial console. */
static void type(struct fixture *f, const char *text)
{
    const struct iovec iov = { (void *)(uintptr_t)text, strlen(text) };

    OK(conn_write(f->serial, &iov, 1, env_now(f->env) + 5 * NS_PER_S));
}

/* What is not read stops the guest's console after some 300 bytes. */
static void read_on(void *arg)
{
    char   text[256];
    size_t size = 1;

    while (conn_read(arg, text, sizeof text, TASK_FOREVER, &size) == 0 && size)
        ;
    conn_free(arg);
}

static void sit_down(struct fixture *f)
{
    char path[128], address[160];

    OK(guest_serial(f->h, f->id, path, sizeof path, &err));
    snprintf(address, sizeof address, "unix:%s", path);
    OK(conn_connect(f->env, address, env_now(f->env) + 5 * NS_PER_S, &f->serial, &err));
    OK(env_spawn(f->env, "reader", read_on, f->serial));
}

static void log_in(struct fixture *f)
{
    sit_down(f);
    for (int tries = 0; !console_says(f, "\n$ ", 1); tries++) {   /* What is typed too early is dropped. */
        assert_true(tries < 5);
        type(f, "\n");
        task_sleep(5 * NS_PER_S);
        type(f, "cirros\n");
        task_sleep(3 * NS_PER_S);
        type(f, "gocubsgo\n");
        console_says(f, "\n$ ", 40);
    }
    type(f, "echo it is $((40 + 2))\n");
    wait_console(f, "it is 42", SLOW_S);
}

static void check_disks(struct fixture *f)
{
    const struct guest_disk data = { .export_name = "data", .serial = "data-0001" };
    char                    device[16] = "", again[16] = "";

    OK(guest_attach_disk(f->h, f->id, &data, device, &err));
    assert_string_equal(device, "vdc");   /* After its own and the config drive. */
    OK(guest_attach_disk(f->h, f->id, &data, again, &err));
    assert_string_equal(again, device);
    type(f, "until [ -e /sys/block/vdc/size ]; do sleep 1; done; echo $(cat /sys/block/vdc/serial) size $(cat /sys/block/vdc/size)\n");
    wait_console(f, "data-0001 size 32768", SLOW_S);
    type(f, "echo caches: $(cat /sys/block/vd[ac]/queue/write_cache)\n");
    wait_console(f, "caches: write through write through", SLOW_S);

    /* It grows while its server is away; the guest notices only that. */
    char path[128];
    snprintf(path, sizeof path, "%s/data", f->dir);
    stop_nbd(f);
    assert_int_equal(truncate(path, GREW_BYTES), 0);
    start_nbd(f);
    OK(guest_refresh_disk(f->h, f->id, "data", GREW_BYTES, &err));
    type(f, "date >~/now; sync; echo now $(cat /sys/block/vdc/size)\n");   /* The root disk reconnects here, not in a later check. */
    wait_console(f, "now 49152", SLOW_S);

    OK(guest_detach_disk(f->h, f->id, "data", &err));
    OK(guest_detach_disk(f->h, f->id, "data", &err));
}

static void check_nics(struct fixture *f)
{
    const struct guest_nic nic = { .tap = "rstest1", .mac = "fa:16:3e:00:00:02", .mtu = 1450 };

    make_tap(nic.tap);
    OK(guest_attach_nic(f->h, f->id, &nic, &err));
    OK(guest_attach_nic(f->h, f->id, &nic, &err));
    type(f, "until [ -e /sys/class/net/eth1/mtu ]; do sleep 1; done; echo mtu $(cat /sys/class/net/eth1/mtu)\n");
    wait_console(f, "mtu 1450", SLOW_S);
    struct guest_stats stats;
    OK(guest_get_stats(f->h, f->id, &stats, &err));
    assert_int_equal(stats.nics, 2);
    assert_string_equal(stats.nic[1].mac, nic.mac);
    assert_int_equal(stats.disks, 2);
    assert_string_equal(stats.disk[0].device, "vda");
    assert_true(stats.disk[0].read_bytes > 1 << 20 && stats.cpu_ns > 1000000000 && stats.memory_kib == 160 * 1024);
    OK(guest_detach_nic(f->h, f->id, nic.mac, &err));
    OK(guest_detach_nic(f->h, f->id, nic.mac, &err));
}

static void check_inside(struct fixture *f)
{
    int rc = -ENOSYS;

    for (int i = 0; i < SLOW_S && rc == -ENOSYS; i++) {   /* The agent starts last. */
        rc = guest_freeze(f->h, f->id, true, &err);
        task_sleep(NS_PER_S);
    }
    assert_int_equal(rc, 0);
    OK(guest_freeze(f->h, f->id, true, &err));
    OK(guest_freeze(f->h, f->id, false, &err));
    /* This guest has no program 'passwd', and its agent is who says so. */
    assert_int_equal(guest_set_password(f->h, f->id, "cirros", "new 'one'", &err), -EIO);
    assert_non_null(strstr(err.text, "passwd"));
    OK(guest_nmi(f->h, f->id, &err));
}

/* What the kernel does to the daemon when useradd replaces these files on the host. */
static void drop_user_files(struct fixture *f)
{
    char path[64];
    int  status;

    snprintf(path, sizeof path, "/proc/%d/ns/mnt", (int)daemon_pid(f->h->run));
    pid_t pid = fork();
    if (pid == 0)
        _exit(setns(open(path, O_RDONLY), CLONE_NEWNS) || umount2("/etc/passwd", MNT_DETACH) || umount2("/etc/group", MNT_DETACH));
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(status, 0);
}

static void check_pause(struct fixture *f)
{
    for (int i = 0; i < 2; i++)
        OK(guest_pause(f->h, f->id, true, &err));
    wait_state(f, GUEST_PAUSED, 1);
    for (int i = 0; i < 2; i++)
        OK(guest_pause(f->h, f->id, false, &err));
    wait_state(f, GUEST_RUNNING, 60);
    conn_shutdown(f->serial);
    for (int i = 0; i < 2; i++)
        OK(guest_save(f->h, f->id, &err));
    wait_state(f, GUEST_SAVED, 1);
    drop_user_files(f);
    for (int i = 0; i < 2; i++)
        OK(guest_wake(f->h, f->id, &err));
    wait_state(f, GUEST_RUNNING, 60);
}

static int set_speed(struct hypervisor *h, struct virt_link *c, struct virt_domain *domain, void *mib_s, struct error *e)
{
    virConnectPtr own = virConnectOpen(h->uri);   /* The product has no use for this call. */
    virDomainPtr  same = virDomainLookupByUUIDString(own, domain->id);
    int           rc = virDomainMigrateSetMaxSpeed(same, *(const unsigned long *)mib_s, 0);

    (void)c, (void)e;
    virDomainFree(same);
    virConnectClose(own);
    return rc == 0 ? 0 : -EIO;
}

enum { PATIENCE_S = 10 };

static void watch(void *arg)
{
    struct fixture       *f = arg;
    struct guest_progress p = { 0 };
    struct error          e;

    for (int i = 0; i < 6000 && (guest_get_progress(f->h, f->id, &p, &e) != 0 || p.left == 0); i++)
        task_sleep(10 * NS_PER_MS);
    assert_true(p.total > 0 && p.left > 0);
    task_sleep((PATIENCE_S + 2) * NS_PER_S);
    OK(guest_get_progress(f->h, f->id, &p, &e));   /* It outlasts the time-out, because it makes progress. */
    OK(guest_hurry(f->h, f->id, GUEST_STAY, &e));
}

/* So slow that it would take minutes; but it is called back. */
static void check_stay(struct fixture *f, const char *uri)
{
    unsigned long     slow = 1, fast = 1024;
    struct task_group group = { 0 };
    struct error      e;

    OK(guest_call(f->h, f->id, 0, set_speed, &slow, &e));
    task_group_init(&group, f->env->sched);
    OK(task_spawn(f->env->sched, &group, "watch", watch, f));
    assert_int_not_equal(guest_migrate(f->h, f->id, uri, PATIENCE_S * NS_PER_S, &e), 0);
    task_group_wait(&group, TASK_FOREVER);
    wait_state(f, GUEST_RUNNING, 60);
    OK(guest_call(f->h, f->id, 0, set_speed, &fast, &e));
}

/* To another host, that is: another libvirt with another network. The guest is the other one's from then on. */
static void check_move(struct fixture *f, const struct hypervisor_options *here, const struct guest *guest)
{
    struct hypervisor_options there = *here;
    char                      netns[64], directory[80];
    struct hypervisor        *target;
    pid_t                     network = make_network(guest->nics[0].tap, netns);

    snprintf(directory, sizeof directory, "%s/there", f->dir);
    there.directory = directory;
    there.netns = netns;
    there.migrate_ip = "127.0.0.1";
    OK(hypervisor_start(&there, &target, &err));
    assert_null(hypervisor_migrate_uri(f->h));
    OK(guest_expect(target, guest, &err));
    check_stay(f, hypervisor_migrate_uri(target));
    int64_t began = env_now(f->env);
    OK(guest_migrate(f->h, f->id, hypervisor_migrate_uri(target), 300 * NS_PER_S, &err));
    print_message("moved in %lld ms\n", (long long)((env_now(f->env) - began) / NS_PER_MS));
    wait_state(f, GUEST_OFF, 1);
    OK(guest_migrate(f->h, f->id, hypervisor_migrate_uri(target), 300 * NS_PER_S, &err));   /* As after a lost reply. */
    OK(guest_forget(f->h, f->id, &err));
    f->h = hypervisor_stop(f->h);
    f->h = target;
    f->network = network;
    wait_state(f, GUEST_PAUSED, 60);
    OK(guest_pause(f->h, f->id, false, &err));
    wait_state(f, GUEST_RUNNING, 60);

    sit_down(f);
    type(f, "\ndd if=/dev/vda of=/dev/null bs=1M count=8; echo here $((50 + 1))\n");
    wait_console(f, "here 51", SLOW_S);
    conn_shutdown(f->serial);
}

static int look(struct hypervisor *h, struct virt_link *c, struct virt_domain *domain, void *arg, struct error *e)
{
    struct virt_reply state;

    (void)h, (void)e;
    *(bool *)arg = domain && virt_call(c, VIRT_STATE, (struct virt_args) { 0 }, &state) == 0 && state.value[0] == VIR_DOMAIN_RUNNING;
    return 0;
}

/* A write without a server pauses the guest, and succeeds later. */
static void check_disk_error(struct fixture *f)
{
    bool up = true;

    stop_nbd(f);
    type(f, "dd if=/dev/zero of=later bs=4k count=1 conv=fsync; echo written $?\n");
    for (int i = 0; i < SLOW_S * 10 && up; i++) {
        OK(guest_call(f->h, f->id, 0, look, &up, &err));
        task_sleep(100 * NS_PER_MS);
    }
    assert_false(up);
    start_nbd(f);
    wait_console(f, "written 0", SLOW_S);
}

/* libvirt lets a guest go on that has switched itself off to reboot. Without libvirt it would stay as it is. */
static void wait_reboot(struct fixture *f)
{
    bool up = false;

    for (int i = 0; i < 600 && !up; i++) {
        OK(guest_call(f->h, f->id, 0, look, &up, &err));
        task_sleep(100 * NS_PER_MS);
    }
    assert_true(up);
}

/* Kills what has its number in a file of the hypervisor in 'directory'. */
static void kill_by_file(const char *directory, const char *file)
{
    char   home[ENV_PATH_MAX] = "", path[128];
    int    pid = 0;
    glob_t homes;

    assert_int_equal(glob("/run/rs-*/home", 0, NULL, &homes), 0);
    for (size_t i = 0; i < homes.gl_pathc && pid == 0; i++) {
        ssize_t size = readlink(homes.gl_pathv[i], home, sizeof home - 1);
        if (size < 0 || strncmp(home, directory, strlen(directory)) != 0)
            continue;
        snprintf(path, sizeof path, "%.*s/%s", (int)strlen(homes.gl_pathv[i]) - 5, homes.gl_pathv[i], file);
        FILE *f = fopen(path, "r");
        assert_non_null(f);
        assert_int_equal(fscanf(f, "%d", &pid), 1);
        fclose(f);
    }
    globfree(&homes);
    assert_true(pid > 1);
    assert_int_equal(kill(pid, SIGKILL), 0);
}

static void check_deaths(struct fixture *f)
{
    char file[64];

    /* The daemon is started again, and has its guest. */
    kill_by_file(f->dir, "libvirtd.pid");
    wait_state(f, GUEST_RUNNING, 60);
    OK(guest_pause(f->h, f->id, true, &err));
    OK(guest_pause(f->h, f->id, false, &err));
    assert_int_equal(f->changes, 0);
    /* QEMU is not, but that is told. */
    snprintf(file, sizeof file, "qemu/%s.pid", f->id);
    kill_by_file(f->dir, file);
    for (int i = 0; i < 600 && f->changes == 0; i++)
        task_sleep(100 * NS_PER_MS);
    assert_true(f->changes > 0);
    assert_int_equal(f->changed, GUEST_CRASHED);
    wait_state(f, GUEST_CRASHED, 1);
}

static void life(struct env *env, void *arg)
{
    struct fixture          *f = arg;
    char                     directory[80], drive[80];
    const struct guest_disk  disks[] = { { .file = drive, .read_only = true }, { .export_name = "root", .serial = "root-0001", .boot = 1, .device = "vda" } };
    const struct guest_nic   nic = { .tap = "rstest0", .mac = "fa:16:3e:00:00:01", .mtu = 1450 };
    const struct guest       guest = { .id = f->id, .name = "a <name> & 'more'", .vcpus = 1, .memory_mib = 160, .disks = disks, .disk_count = 2, .nics = &nic, .nic_count = 1,
                                       .agent = true, .rng = true };
    enum guest_state         state;

    f->env = env;
    arena_init(&f->arena, 16 << 20);
    uuid_new(env, f->id);
    snprintf(directory, sizeof directory, "%s/hv", f->dir);
    snprintf(drive, sizeof drive, "%s/drive", f->dir);
    make_tap(nic.tap);
    start_nbd(f);
    const struct hypervisor_options options = { .env = env, .directory = directory, .virt_type = "qemu", .nbd_socket = f->socket, .changed = on_change, .ctx = f };
    OK(hypervisor_start(&options, &f->h, &err));

    OK(guest_get_state(f->h, f->id, &state, &err));
    assert_int_equal(state, GUEST_NONE);
    int64_t began = env_now(env);
    OK(guest_start(f->h, &guest, &err));
    print_message("started in %lld ms\n", (long long)((env_now(env) - began) / NS_PER_MS));
    OK(guest_start(f->h, &guest, &err));
    check_screen(f);
    wait_console(f, "login as 'cirros'", SLOW_S);
    print_message("prompt after %lld ms\n", (long long)((env_now(env) - began) / NS_PER_MS));
    log_in(f);
    check_disks(f);
    check_disk_error(f);
    check_nics(f);
    check_inside(f);
    check_pause(f);
    check_move(f, &options, &guest);
    OK(guest_reboot(f->h, f->id, &err));
    wait_reboot(f);
    check_deaths(f);
    OK(guest_start(f->h, &guest, &err));
    for (int i = 0; i < 2; i++)
        OK(guest_stop(f->h, f->id, 0, &err));
    wait_state(f, GUEST_OFF, 1);
    for (int i = 0; i < 2; i++)
        OK(guest_forget(f->h, f->id, &err));
    wait_state(f, GUEST_NONE, 1);
    f->h = hypervisor_stop(f->h);
    kill(f->network, SIGKILL);
    waitpid(f->network, NULL, 0);
    stop_nbd(f);
    arena_done(&f->arena);
}

static int remove_entry(const char *path, const struct stat *st, int type_, struct FTW *at)
{
    (void)st, (void)type_, (void)at;
    return remove(path);
}

static void guest__lives(void **state)
{
    struct fixture f = { 0 };
    const char    *folder = getenv("GUEST") ? getenv("GUEST") : "build/guest";

    (void)state;
    snprintf(f.image, sizeof f.image, "%s/guest.raw", folder);
    const char *missing = geteuid() != 0 ? "root" : access(f.image, R_OK) != 0 ? "an image of a guest (GUEST=folder with guest.raw)"
                        : access("/usr/sbin/libvirtd", X_OK) != 0 ? "libvirt-daemon" : access("/usr/bin/qemu-system-x86_64", X_OK) != 0 ? "qemu-system-x86"
                        : access(storage, X_OK) != 0 ? storage : NULL;
    if (missing) {
        print_message("needs %s\n", missing);
        skip();
    }
    snprintf(f.dir, sizeof f.dir, "/tmp/rs-guest-XXXXXX");
    assert_non_null(mkdtemp(f.dir));
    snprintf(f.socket, sizeof f.socket, "%s/nbd.sock", f.dir);
    char path[64];
    snprintf(path, sizeof path, "%s/root", f.dir);
    copy(f.image, path);
    for (int i = 0; i < 2; i++) {
        snprintf(path, sizeof path, "%s/%s", f.dir, i ? "drive" : "data");
        int fd = open(path, O_WRONLY | O_CREAT, 0600);
        assert_int_equal(ftruncate(fd, DATA_BYTES), 0);
        close(fd);
    }
    assert_int_equal(unshare(CLONE_NEWNET), 0);   /* For its taps. */
    raise_loopback();
    assert_int_equal(kernel_main(NULL, life, &f), 0);
    nftw(f.dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
}

/* The guest is only defined, as after a reboot of its host. */
static void look_without_daemon(struct env *env, void *arg)
{
    const char *dir = arg;
    char        missing[64], path[64];

    snprintf(missing, sizeof missing, "%s/missing", dir);
    for (int cause = 0; cause < 2; cause++) {
        const struct hypervisor_options options = { .env = env, .directory = dir, .virt_type = "qemu", .keep = true,
                                                    .netns = cause ? NULL : missing, .nbd_socket = cause ? missing : NULL };
        struct hypervisor *h;
        enum guest_state   state;
        char               id[UUID_TEXT_MAX];

        uuid_new(env, id);
        OK(hypervisor_start(&options, &h, &err));
        for (int deep = 0; deep < 2; deep++) {
            snprintf(path, sizeof path, deep ? "%s/etc/qemu" : "%s/etc", dir);
            assert_true(mkdir(path, 0700) == 0 || errno == EEXIST);
        }
        snprintf(path, sizeof path, "%s/etc/qemu/guest.xml", dir);
        assert_int_equal(close(creat(path, 0600)), 0);
        assert_int_equal(guest_get_state(h, id, &state, &err), -E_UNAVAILABLE);
        assert_int_equal(guest_forget(h, id, &err), -E_UNAVAILABLE);
        assert_string_equal(hypervisor_trouble(h), "libvirtd does not start");
        assert_int_equal(unlink(path), 0);
        hypervisor_stop(h);
    }
}

static void guest__is_not_gone_because_libvirtd_cannot_start(void **state)
{
    char dir[] = "/tmp/rs-guest-XXXXXX";

    (void)state;
    if (geteuid() != 0 || access("/usr/sbin/libvirtd", X_OK) != 0) {
        print_message("needs root and libvirt\n");
        skip();
    }
    assert_non_null(mkdtemp(dir));
    assert_int_equal(kernel_main(NULL, look_without_daemon, dir), 0);
    nftw(dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(guest__is_not_gone_because_libvirtd_cannot_start), cmocka_unit_test(guest__lives) };

    virt_helper_run(argc, argv);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
