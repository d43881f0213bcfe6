/* compute/server/hypervisor/hypervisor.c - the hypervisor of this host: its beginning and end, and what it is made of. */
#include "compute/server/hypervisor/hypervisor.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#include "base/child.h"
#include "base/log.h"
#include "compute/server/hypervisor/cpu_info.h"
#include "compute/server/hypervisor/relay.h"
#include "compute/server/hypervisor/secure_boot.h"

enum { VERSION_MS = 20000 };

const struct hypervisor_stand_in *hypervisor_stand_in;

/* --- What there is. --- */

/* "QEMU emulator version 7.2.22 (Debian ...)" is 7002022, as Nova says it. */
WAITS static int ask_version(struct env *env, uint32_t *ret, struct error *err)
{
    static const char *const argv[] = { "/usr/bin/qemu-system-x86_64", "--version", NULL };
    const struct child       child = { .argv = argv, .memory_max = (uint64_t)4 << 30, .cpu_s_max = 10 };
    struct child_end         end;
    unsigned                 major, minor, micro;

    int rc = child_run(env, &child, env_now(env) + VERSION_MS * NS_PER_MS, &end, err);
    if (rc)
        return rc;
    const char *number = strstr(end.output, "version ");
    if (end.status != 0 || !number || sscanf(number, "version %u.%u.%u", &major, &minor, &micro) != 3)
        return error_set(err, -ENOENT, "qemu-system-x86_64 does not say its version: %.100s", end.output);
    *ret = major * 1000000 + minor * 1000 + micro;
    return 0;
}

static int describe_machine(const struct hypervisor *h, struct hypervisor_info *ret)
{
    struct sysinfo system;
    struct text    t = { .limit = sizeof ret->cpu - 1 };

    if (sysinfo(&system) != 0)
        return -errno;
    *ret = (struct hypervisor_info) { .vcpus = (uint32_t)sysconf(_SC_NPROCESSORS_ONLN), .type = "QEMU", .version = h->version };
    ret->memory_mib = (uint64_t)system.totalram * system.mem_unit >> 20;
    ret->uefi = h->uefi;
    ret->secure_boot_2023 = h->secure_template && !secure_boot_find_missing(&h->secure_template->store);
    ret->tpm = h->tpm;
    ret->kvm = strcmp(h->virt_type, "kvm") == 0;
    snprintf(ret->accelerator, sizeof ret->accelerator, "%s", h->accelerator);
    cpu_info_write(&t, ret->vcpus, h->address_width.cpu);
    if (t.failed)
        memcpy(ret->cpu, "{}", 3);
    else
        memcpy(ret->cpu, t.data, t.size);   /* A NUL is there already. */
    text_done(&t);
    return 0;
}

int hypervisor_info(struct hypervisor *h, struct hypervisor_info *ret)
{
    if (!hypervisor_stand_in)
        return describe_machine(h, ret);
    *ret = (struct hypervisor_info) { .vcpus = hypervisor_stand_in->vcpus, .memory_mib = hypervisor_stand_in->memory_mib, .type = "QEMU", .cpu = "{}" };
    return 0;
}

/* --- Beginning. --- */

static char *keep_text(const char *text, bool *failed)
{
    char *copy = text ? strdup(text) : NULL;

    *failed |= text && !copy;
    return copy;
}

static struct hypervisor *hypervisor_free(struct hypervisor *h)
{
    virt_done(&h->virt);
    pthread_mutex_destroy(&h->lock);
    free((char *)h->options.directory);
    free((char *)h->options.netns);
    free((char *)h->options.virt_type);
    free((char *)h->options.cpu_model);
    free((char *)h->options.nbd_socket);
    free((char *)h->options.migrate_ip);
    free((char *)h->options.uri);
    free(h->secure_template);
    free(h);
    return NULL;
}

static int check_host(const struct hypervisor_options *o, struct error *err)
{
    static const struct { const char *path, *package; } programs[] = {
        { "/usr/sbin/libvirtd", "libvirt-daemon" }, { "/usr/bin/qemu-system-x86_64", "qemu-system-x86" },
        { "/usr/lib/x86_64-linux-gnu/libvirt/connection-driver/libvirt_driver_qemu.so", "libvirt-daemon-driver-qemu" },
    };

    if (o->uri || hypervisor_stand_in)
        return 0;
    if (geteuid() != 0)
        return error_set(err, -E_FORBIDDEN, "servers need root: mounts, namespaces and network interfaces are made for them");
    for (size_t i = 0; i < sizeof programs / sizeof programs[0]; i++)
        if (access(programs[i].path, R_OK) != 0)
            return error_set(err, -ENOENT, "servers need %s: install the package %s", programs[i].path, programs[i].package);
    return 0;
}

struct prepare {
    struct hypervisor *h;
    struct error      *err;
    int                rc;
    bool               running;
};

static void prepare(void *arg)
{
    struct prepare *p = arg;

    p->rc = daemon_prepare(p->h, p->err);
    if (p->rc == 0)
        p->rc = accelerator_choose(p->h, p->err);
    if (p->rc == 0)
        p->rc = guest_firmware_prepare(p->h, p->err);
    p->h->address_width = address_width_of_host();
    p->running = p->rc == 0 && daemon_has_running(p->h);
    p->h->uefi = access(GUEST_OVMF "CODE_4M.fd", R_OK) == 0;
    p->h->tpm = access("/usr/bin/swtpm", X_OK) == 0 && access("/usr/bin/swtpm_setup", X_OK) == 0;
    p->h->own_users = p->rc == 0 && guest_users_possible(p->h);
    if (p->rc == 0 && !p->h->own_users && !p->h->options.uri)
        log_warn("hypervisor.shared_user", "why=\"only root may use /dev/kvm, or this container has too few user ids\"");
    if (p->rc == 0 && daemon_is_outdated(p->h))
        libvirtd_stop(p->h);   /* Its guests run on, and the next daemon finds them. */
}

int hypervisor_start(const struct hypervisor_options *o, struct hypervisor **ret, struct error *err)
{
    bool failed = false;
    int  rc = check_host(o, err);

    if (rc)
        return rc;
    struct hypervisor *h = calloc(1, sizeof *h);
    if (!h)
        return -ENOMEM;
    h->options = *o;
    h->options.directory = keep_text(o->directory, &failed);
    h->options.netns = keep_text(o->netns, &failed);
    h->options.virt_type = keep_text(o->virt_type, &failed);
    h->options.cpu_model = keep_text(o->cpu_model, &failed);
    h->options.nbd_socket = keep_text(o->nbd_socket, &failed);
    h->options.migrate_ip = keep_text(o->migrate_ip, &failed);
    h->options.uri = keep_text(o->uri, &failed);
    failed |= virt_init(&h->virt) != 0;
    pthread_mutex_init(&h->lock, NULL);
    credit_init(&h->calls, HYPERVISOR_CALLS, HYPERVISOR_WAITING_MAX);
    credit_init(&h->long_calls, HYPERVISOR_LONG_CALLS, HYPERVISOR_WAITING_MAX);
    task_group_init(&h->tasks, o->env->sched);
    uuid_new(o->env, h->uuid);
    if (hypervisor_stand_in) {
        hypervisor_stand_in->watch(o->env, &h->options);
        *ret = h;
        return 0;
    }
    struct prepare p = { .h = h, .err = err };
    rc = failed ? -ENOMEM : accelerator_await(h);
    if (rc == 0)
        rc = env_work(o->env, WORK_IO, prepare, &p);
    if (rc == 0)
        rc = p.rc;
    if (rc == 0 && o->uri)
        snprintf(h->uri, sizeof h->uri, "%s", o->uri);
    if (rc == 0 && !o->uri)
        rc = ask_version(o->env, &h->version, err);
    if (rc == 0 && !o->uri)
        rc = supervision_start(h);
    if (rc == 0 && o->migrate_ip && !o->uri)
        rc = relay_start(h, err);
    if (rc) {
        h->options.keep = true;   /* Nothing was begun that needs an end. */
        hypervisor_stop(h);
        return rc;
    }
    if (p.running)
        link_look_around(h);   /* Guests are left from before. */
    *ret = h;
    return 0;
}

/* --- End. --- */

static void disconnect(void *arg)
{
    struct hypervisor *h = arg;

    link_close(h);
    if (!h->options.keep && !h->options.uri) {
        libvirtd_stop(h);
        daemon_clean(h->run);
    }
}

struct hypervisor *hypervisor_stop(struct hypervisor *h)
{
    if (!h)
        return NULL;
    if (!h->options.keep)
        guests_shut_down(h);
    if (hypervisor_stand_in) {
        hypervisor_stand_in->watch(h->options.env, NULL);
        return hypervisor_free(h);
    }
    link_end(h);
    h->relay = listener_free(h->relay);
    if (env_work(h->options.env, WORK_IO, disconnect, h) != 0)
        disconnect(h);
    periodic_stop(&h->supervision.job);   /* Last, since all of the above may wait for the daemon. */
    return hypervisor_free(h);
}
