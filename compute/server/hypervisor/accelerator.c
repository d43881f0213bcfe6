/* compute/server/hypervisor/accelerator.c - chooses between KVM and emulation, and checks the CPU model. */
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "compute/server/hypervisor/kvm.h"
#include "compute/server/hypervisor/private.h"

#define CPU_MAP "/usr/share/libvirt/cpu_map"

static int check_cpu_model(const char *model, struct error *err)
{
    char path[ENV_PATH_MAX];

    if (!model || !model[0] || strcmp(model, "host-model") == 0 || strcmp(model, "host-passthrough") == 0)
        return 0;
    snprintf(path, sizeof path, CPU_MAP "/x86_%s.xml", model);
    if (access(path, R_OK) == 0)
        return 0;
    return error_set(err, -EINVAL,
                     "unknown cpu-model '%.40s': use host-model, host-passthrough, or a model from " CPU_MAP
                     ", such as Nehalem",
                     model);
}

/* A libvirt daemon that was started for emulation cannot see /dev/kvm (daemon.c). It is replaced once it has
 * no guests: they reach their disks through its mount namespace. */
static int retire_emulating_daemon(struct hypervisor *h, struct error *err)
{
    char path[64];
    struct stat st;
    pid_t pid = daemon_pid(h->run);

    snprintf(path, sizeof path, "/proc/%d/root/dev/kvm", (int)pid);
    if (!pid || stat(path, &st) != 0 || S_ISCHR(st.st_mode))
        return 0;
    if (daemon_has_running(h))
        return error_set(err, -EBUSY,
                         "emulated servers are running; to use KVM, stop or migrate them and restart");
    libvirtd_stop(h);
    return 0;
}

int accelerator_choose(struct hypervisor *h, struct error *err)
{
    const char *wanted = h->options.virt_type ? h->options.virt_type : "auto";
    struct error why = {.text = "virt-type is qemu"};
    bool kvm = false;

    if (h->options.uri) {
        h->virt_type = wanted;
        return 0;
    }
    if (strcmp(wanted, "qemu") != 0)
        kvm = kvm_probe(&why) == 0;
    /* The operator may overrule the probe, and is told what it found. */
    bool overruled = !kvm && strcmp(wanted, "kvm") == 0;
    kvm = (kvm || overruled) && retire_emulating_daemon(h, &why) == 0;
    h->virt_type = kvm ? "kvm" : "qemu";
    if (!kvm)
        snprintf(h->accelerator, sizeof h->accelerator, "emulated, which is slow: %.200s", why.text);
    else if (overruled)
        snprintf(h->accelerator, sizeof h->accelerator, "KVM as virt-type demands, but %.200s", why.text);
    else
        snprintf(h->accelerator, sizeof h->accelerator, "KVM");
    return check_cpu_model(h->options.cpu_model, err);
}
