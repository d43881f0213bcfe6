/* cmd/doctor/doctor.c - `ringstack doctor`: checks this machine and prints the fix for each finding. */
#include "cmd/doctor/doctor.h"

#include <assert.h>
#include <libgen.h>
#include <netdb.h>
#include <stdarg.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/statvfs.h>
#include <sys/timex.h>
#include <unistd.h>
#include <uv.h>

#include "admin/health/smartctl.h"
#include "base/cli.h"
#include "base/ports.h"
#include "cmd/client.h"
#include "cmd/commands.h"
#include "compute/server/architecture.h"
#include "compute/server/hypervisor/kvm.h"

enum {
    OPEN_FILES_MIN = 65536, /* One per client connection, data file and index file. */
    TASKS_MIN = 4096,       /* Worker threads, and about ten threads per guest. */
    MEMORY_MIB_MIN = 1900,  /* What the kernel leaves of 2 GiB. */
    DISK_GIB_MIN = 10,      /* Three replicas of a cloud image and of a small server's writes. */
};

static const char *const status_names[DOCTOR_STATUSES] = {"ok", "warning", "error"};

void doctor_report(struct doctor *doctor, enum doctor_status status, const char *fix, const char *format, ...)
{
    va_list args;

    assert((status == DOCTOR_OK) == (fix == NULL));
    va_start(args, format);
    json_t *message = json_vsprintf(format, args);
    va_end(args);
    if (!message)
        message = json_string("(the message names a path that is not UTF-8)");
    json_array_append_new(doctor->findings,
                          json_pack("{s:s, s:s, s:o, s:s?}", "check", doctor->check, "status",
                                    status_names[status], "message", message, "fix", fix));
    doctor->counts[status]++;
}

/* No package or kernel module would help, so the other checks for servers are left out. */
static void rule_out_compute(struct doctor *doctor)
{
    doctor->check = "cpu";
    if (doctor->compute)
        doctor_report(doctor, DOCTOR_ERROR, "run servers on an x86-64 machine", COMPUTE_UNSUPPORTED_WHY);
    else
        doctor_report(doctor, DOCTOR_OK, NULL,
                      "fit for control, storage and proxy; " COMPUTE_UNSUPPORTED_WHY);
    doctor->compute = false;
}

static void check_root(struct doctor *doctor)
{
    if (geteuid() != 0)
        doctor_report(doctor, DOCTOR_ERROR, "run ringstack with sudo, or pass --no-compute for storage only",
                      "not running as root, so servers and their networks cannot start");
}

static void check_kvm(struct doctor *doctor)
{
    struct error why = {0};
    int rc = kvm_probe(&why);

    if (rc == 0)
        return;
    const char *fix =
        "enable VT-x or AMD-V in the firmware; in a virtual machine, enable nested virtualization";
    doctor_report(doctor, DOCTOR_WARNING, rc == -EACCES ? "run ringstack with sudo" : fix,
                  "servers will be emulated, which is slow: %s", why.text);
}

static void check_packages(struct doctor *doctor)
{
    static const struct {
        const char *file, *package, *purpose;
        enum doctor_status status;
        bool compute;
    } needs[] = {
        {"/usr/bin/qemu-img", "qemu-utils", "images that are not raw", DOCTOR_WARNING, false},
        {"/etc/ssl/certs/ca-certificates.crt", "ca-certificates", "HTTPS imports", DOCTOR_WARNING, false},
        {"/usr/bin/etcd", "etcd-server", "a cluster's control nodes", DOCTOR_WARNING, false},
        {"/usr/bin/qemu-system-x86_64", "qemu-system-x86", "servers", DOCTOR_ERROR, true},
        {"/usr/sbin/libvirtd", "libvirt-daemon", "servers", DOCTOR_ERROR, true},
        {"/usr/lib/x86_64-linux-gnu/libvirt/connection-driver/libvirt_driver_qemu.so",
         "libvirt-daemon-driver-qemu", "servers", DOCTOR_ERROR, true},
        {"/usr/sbin/dnsmasq", "dnsmasq-base", "DHCP and DNS", DOCTOR_ERROR, true},
        {"/usr/sbin/haproxy", "haproxy", "load balancers", DOCTOR_WARNING, true},
        {"/usr/lib/x86_64-linux-gnu/ganesha/libfsalvfs.so", "nfs-ganesha-vfs", "shares", DOCTOR_WARNING,
         true},
        {"/usr/sbin/mke2fs", "e2fsprogs", "shares", DOCTOR_WARNING, true},
        {"/usr/share/OVMF/OVMF_CODE_4M.fd", "ovmf", "UEFI guests", DOCTOR_WARNING, true},
        {"/usr/bin/swtpm", "swtpm", "guests with a TPM", DOCTOR_WARNING, true},
        {"/usr/bin/swtpm_setup", "swtpm-tools", "guests with a TPM", DOCTOR_WARNING, true},
    };

    for (size_t i = 0; i < sizeof needs / sizeof needs[0]; i++) {
        char fix[ERROR_TEXT_MAX];

        if ((needs[i].compute && !doctor->compute) || access(needs[i].file, F_OK) == 0)
            continue;
        snprintf(fix, sizeof fix, "sudo apt-get install %s", needs[i].package);
        doctor_report(doctor, needs[i].status, fix, "%s is missing; %s need it", needs[i].file,
                      needs[i].purpose);
    }
}

static void check_smartctl(struct doctor *doctor)
{
    char path[PATH_MAX];

    if (!smartctl_find(path))
        doctor_report(doctor, DOCTOR_WARNING, "sudo apt-get install smartmontools",
                      "smartctl is missing, so health cannot warn of failing or worn disks");
    else if (geteuid() != 0)
        doctor_report(doctor, DOCTOR_WARNING, "run ringstack with sudo",
                      "smartctl needs root, so health cannot warn of failing or worn disks");
}

static int try_bind(const char *host, uint16_t port)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    const int on = 1;
    struct addrinfo *address;
    char service[sizeof "65535"];
    int rc = 0;

    snprintf(service, sizeof service, "%u", port);
    if (getaddrinfo(host, service, &hints, &address) != 0)
        return -EADDRNOTAVAIL;
    int fd = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
        bind(fd, address->ai_addr, address->ai_addrlen) != 0)
        rc = -errno;
    if (fd >= 0)
        close(fd);
    freeaddrinfo(address);
    return rc;
}

static int ask_node(const char *data)
{
    json_t *status = NULL;
    int rc = client_ask_local(data, "GET", "/cluster/status", NULL, &status, &(struct error){0});

    json_decref(status);
    return rc;
}

static void check_ports(struct doctor *doctor)
{
    int asked = ask_node(doctor->data);

    if (asked == 0) {
        doctor_report(doctor, DOCTOR_OK, NULL, "the node is running, and has its ports");
        return;
    }
    if (asked == -EACCES) {
        doctor_report(doctor, DOCTOR_WARNING, "run ringstack doctor with sudo",
                      "the ports are not checked, since this user cannot ask whether the node is running");
        return;
    }
    for (unsigned rank = 0; rank < RANKS; rank++) {
        char fix[ERROR_TEXT_MAX];
        uint16_t port = service_port_at(doctor->port_base, rank);
        int rc = try_bind(doctor->listen, port);

        if (rc == 0)
            continue;
        if (rc == -EADDRNOTAVAIL) {
            doctor_report(doctor, DOCTOR_ERROR, "give --listen an address that 'ip address' shows",
                          "%s is not an address of this machine", doctor->listen);
            return;
        }
        snprintf(fix, sizeof fix,
                 "unless 'ss -ltnp sport = :%u' shows this cloud, stop that program or choose a --port-base",
                 port);
        doctor_report(doctor, DOCTOR_ERROR, fix, "cannot listen on port %u (%s): %s", port,
                      service_ports[rank].title, strerror(-rc));
    }
}

static void check_clock(struct doctor *doctor)
{
    struct timex query = {0};
    int state = adjtimex(&query);

    if (state < 0 || state == TIME_ERROR)
        doctor_report(
            doctor, DOCTOR_WARNING, "sudo apt-get install chrony",
            "the clock is not synchronized; clusters, tokens and S3 signatures need the right time");
}

static void check_limits(struct doctor *doctor)
{
    struct rlimit limit;
    uint64_t memory = uv_get_total_memory(), cgroup_memory = uv_get_constrained_memory();

    /* The daemon raises its soft limit on open files by itself. */
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_max < OPEN_FILES_MIN)
        doctor_report(
            doctor, DOCTOR_WARNING, "raise nofile in /etc/security/limits.conf, or the unit's LimitNOFILE",
            "the hard limit on open files is %ju, below %d", (uintmax_t)limit.rlim_max, OPEN_FILES_MIN);
    if (getrlimit(RLIMIT_NPROC, &limit) == 0 && limit.rlim_cur < TASKS_MIN)
        doctor_report(doctor, DOCTOR_WARNING,
                      "raise nproc in /etc/security/limits.conf, or the unit's LimitNPROC",
                      "the limit on processes is %ju, below %d", (uintmax_t)limit.rlim_cur, TASKS_MIN);
    if (getrlimit(RLIMIT_FSIZE, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY)
        doctor_report(doctor, DOCTOR_WARNING, "ulimit -f unlimited", "files are limited to %ju bytes",
                      (uintmax_t)limit.rlim_cur);
    if (cgroup_memory != 0 && cgroup_memory < memory)
        memory = cgroup_memory;
    if (memory >> 20 < MEMORY_MIB_MIN)
        doctor_report(doctor, DOCTOR_WARNING, "give this machine or container at least 2 GiB",
                      "there are only %ju MiB of memory", (uintmax_t)(memory >> 20));
}

static void check_data(struct doctor *doctor)
{
    char copy[PATH_MAX];
    struct statvfs space;
    const char *path = doctor->data;

    /* A directory that does not exist yet will be created in its parent. */
    snprintf(copy, sizeof copy, "%s", path);
    if (access(path, F_OK) != 0 && errno == ENOENT)
        path = dirname(copy);
    if (access(path, W_OK | X_OK) != 0 || statvfs(path, &space) != 0) {
        doctor_report(doctor, DOCTOR_ERROR, "run as the directory's owner, or choose another one with --data",
                      "cannot write to %s: %s", path, strerror(errno));
        return;
    }
    uintmax_t free_gib = (uintmax_t)space.f_bavail * space.f_frsize >> 30;
    if (free_gib < DISK_GIB_MIN)
        doctor_report(doctor, DOCTOR_WARNING, "free some space, or choose another directory with --data",
                      "%s has %ju GiB free, below %d", path, free_gib, DISK_GIB_MIN);
}

static void run_checks(struct doctor *doctor)
{
    static const struct {
        const char *name, *passed;
        void (*run)(struct doctor *doctor);
        bool compute;
    } checks[] = {
        {"root", "running as root", check_root, true},
        {"kvm", "KVM runs guest kernels", check_kvm, true},
        {"packages", "all needed packages are installed", check_packages, false},
        {"smart", "smartctl is installed", check_smartctl, false},
        {"ports", "all service ports are free", check_ports, false},
        {"clock", "the clock is synchronized", check_clock, false},
        {"limits", "open files, processes and memory suffice", check_limits, false},
        {"data", "the data directory is writable and has space", check_data, false},
        {"firmware", "Secure Boot has Microsoft's certificates of 2011 and 2023", doctor_check_firmware,
         true},
        {"pci", "the IOMMU is on, and no PCI device is bound to vfio-pci", doctor_check_pci, true},
        {"modules", "the kernel modules for tenant networks work", doctor_check_kernel, true},
    };

    for (size_t i = 0; i < sizeof checks / sizeof checks[0]; i++) {
        size_t before = json_array_size(doctor->findings);

        if (checks[i].compute && !doctor->compute)
            continue;
        doctor->check = checks[i].name;
        checks[i].run(doctor);
        if (json_array_size(doctor->findings) == before)
            doctor_report(doctor, DOCTOR_OK, NULL, "%s", checks[i].passed);
    }
}

static const char *field(const json_t *finding, const char *name)
{
    return json_string_value(json_object_get(finding, name));
}

static void print_text(const struct doctor *doctor)
{
    for (size_t i = 0; i < json_array_size(doctor->findings); i++) {
        const json_t *finding = json_array_get(doctor->findings, i);

        printf("%-8s %-9s %s\n", field(finding, "status"), field(finding, "check"),
               field(finding, "message"));
        if (field(finding, "fix"))
            printf("%-18s fix: %s\n", "", field(finding, "fix"));
    }
    printf("errors: %u, warnings: %u\n", doctor->counts[DOCTOR_ERROR], doctor->counts[DOCTOR_WARNING]);
}

int cmd_doctor(int argc, char **argv)
{
    struct doctor doctor = {.data = "data", .listen = "127.0.0.1", .compute = COMPUTE_SUPPORTED};
    bool json = false;
    const struct cli_option options[] = {
        {"data", CLI_STRING, "DIR", "data directory to check (default: data, or " CLIENT_INSTALLED ")",
         &doctor.data, 0, 0},
        {"listen", CLI_STRING, "ADDR", "address whose ports to check (default: 127.0.0.1)", &doctor.listen, 0,
         0},
        {"port-base", CLI_U64, "N", "check ports N to N + 12 (default: the standard ports)",
         &doctor.port_base, 1, 65000},
        {"compute", CLI_BOOL, NULL, "check what servers need (default: yes on x86-64; --no-compute)",
         &doctor.compute, 0, 0},
        {"json", CLI_BOOL, NULL, "print JSON", &json, 0, 0},
        CLI_END,
    };
    const struct cli_command command = {
        .name = "ringstack doctor",
        .summary =
            "Check this machine and print the fix for each problem. Exits with 1 if there is an error.",
        .options = options,
    };
    int status = cli_parse(&command, argc, argv, NULL);

    if (status >= 0)
        return status;
    struct client local = {.data = doctor.data};
    client_pin_node(&local);
    doctor.data = local.data;
    doctor.findings = json_array();
    if (!COMPUTE_SUPPORTED)
        rule_out_compute(&doctor);
    run_checks(&doctor);
    if (json) {
        json_dumpf(doctor.findings, stdout, JSON_INDENT(2));
        putchar('\n');
    } else {
        print_text(&doctor);
    }
    json_decref(doctor.findings);
    return doctor.counts[DOCTOR_ERROR] > 0;
}
