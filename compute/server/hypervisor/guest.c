/* compute/server/hypervisor/guest.c - the life of a guest: started, paused, saved, stopped, forgotten. */
#include "compute/server/hypervisor/private.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { BUTTON_MS = 10000, REBOOT_MS = 60000 };   /* A guest that is still starting does not hear its power button: press again. */
enum { MARK_PATH_MAX = HYPERVISOR_RUN_MAX + 64, SAVED_PATH_MAX = ENV_PATH_MAX + 64 };

#define SAVED_FILE "qemu/save/%s.save"   /* Below the daemon's /var/lib/libvirt. */

static int not_there(const char *id, struct error *err)
{
    return error_set(err, -ENOENT, "server %s is not on this host", id);
}

/* Runs 'fn' while events of the guest are left to the caller. */
WAITS static int change(struct hypervisor *h, const char *id, int flags, guest_fn fn, void *arg, struct error *err)
{
    struct guest_busy busy;

    guest_busy_begin(h, &busy, id);
    int rc = guest_call(h, id, flags, fn, arg, err);
    guest_busy_end(h, &busy);
    return rc;
}

/* --- On and off. --- */

static int drop_saved(struct virt_domain *domain, struct error *err)
{
    return virt_do(domain, VIRT_DROP_SAVED) == 0 ? 0 : link_error(err, "cannot drop the server's saved memory");
}

/* This file can outlive the domain's definition. libvirt then reports no saved memory, but reads the file at the next start. */
static const char *saved_file(const struct hypervisor *h, const char *id, char out[SAVED_PATH_MAX])
{
    snprintf(out, SAVED_PATH_MAX, "%s/lib/" SAVED_FILE, h->directory, id);
    return out;
}

/* A guest that is to boot must not get memory that is older than its disks. */
static int drop_saved_file(const struct hypervisor *h, const char *id, struct error *err)
{
    char path[SAVED_PATH_MAX];

    if (unlink(saved_file(h, id, path)) == 0 || errno == ENOENT)
        return 0;
    return error_set(err, -errno, "cannot drop the server's saved memory: %s", error_text(errno));
}

/* QEMU outlives a panic of which no libvirtd heard. */
static int end_panicked(struct virt_domain *domain, enum guest_state state, struct error *err)
{
    struct virt_reply reply;

    if (state != GUEST_CRASHED)
        return 0;
    if (virt_call(domain->link, VIRT_STATE, (struct virt_args) { 0 }, &reply) == 0 && (int)reply.value[0] != VIR_DOMAIN_CRASHED)
        return 0;
    return guest_destroy(domain, err);
}

/* This file exists from guest_halt() to the guest's next start. libvirt cannot tell who asked for a shutdown. */
static const char *halt_mark(const struct hypervisor *h, const char *id, char out[MARK_PATH_MAX])
{
    snprintf(out, MARK_PATH_MAX, "%s/%s.halted", h->run, id);
    return out;
}

static void drop_halt_mark(const struct hypervisor *h, const char *id)
{
    char path[MARK_PATH_MAX];

    if (h->run[0])
        unlink(halt_mark(h, id, path));
}

int guest_place_files(struct hypervisor *h, const struct guest *guest, struct error *err)
{
    char name[UUID_TEXT_MAX + 12];
    int  rc = guest_enrol(h, guest->id, err);

    for (uint32_t i = 0; rc == 0 && i < guest->disk_count && i < GUEST_DISKS_MAX; i++) {
        snprintf(name, sizeof name, "%s.%u", guest->id, i);
        if (!guest->disks[i].export_name)
            rc = daemon_lend_file(h, guest->disks[i].file, name, err);
    }
    return rc;
}

/* Whoever looks after guests that are stuck may have been faster. */
static int resume(struct virt_domain *domain, struct error *err)
{
    struct error why;
    int          rc = virt_do(domain, VIRT_RESUME) == 0 ? 0 : link_error(&why, "cannot let the server go on");

    if (rc == 0 || guest_state_of(domain, NULL) == GUEST_RUNNING)
        return 0;
    return error_set(err, rc, "%s", why.text);
}

/* The call that started the guest may have lost its connection, and libvirtd has gone on by itself. */
static int finish_start(struct hypervisor *h, struct virt_domain *domain, enum guest_state state, struct error *err)
{
    int rc = state == GUEST_PAUSED ? resume(domain, err) : 0;

    guests_seal(h);
    return rc;
}

static int start(struct hypervisor *h, struct virt_link *c, struct virt_domain *domain, void *arg, struct error *err)
{
    const struct guest *guest = arg;
    struct text         xml = { .limit = HYPERVISOR_XML_MAX };
    enum guest_state    state;
    int                 rc = guest_read_state(domain, &state, err);

    if (rc)
        return rc;
    if (state == GUEST_RUNNING || state == GUEST_PAUSED) {
        drop_halt_mark(h, guest->id);
        return finish_start(h, domain, state, err);
    }
    rc = state == GUEST_SAVED ? drop_saved(domain, err) : end_panicked(domain, state, err);
    if (rc == 0)
        rc = drop_saved_file(h, guest->id, err);
    if (rc == 0)
        rc = guest_place_files(h, guest, err);
    if (rc == 0)
        rc = guest_firmware_seed(h, guest, err);
    if (rc == 0)
        rc = guest_write(h, guest, &xml, err);
    if (rc == 0)
        rc = guest_write_end(&xml, err);
    if (rc == 0) {
        struct virt_domain made = { .link = c, .id = guest->id };
        bool               defined = virt_with(&made, VIRT_DEFINE, xml.data, 0) == 0;
        if (!defined || virt_do(&made, VIRT_CREATE) != 0) {
            rc = link_error(err, "the server does not start");
            if (defined && !domain)
                guest_undefine(h, &made, NULL);   /* An older one keeps what its firmware wrote. */
        } else {
            drop_halt_mark(h, guest->id);
        }
        guests_seal(h);
    }
    text_done(&xml);
    return rc;
}

int guest_start(struct hypervisor *h, const struct guest *guest, struct error *err)
{
    if (hypervisor_stand_in)
        return hypervisor_stand_in->start(h->options.env, guest, err);
    return change(h, guest->id, CALL_LONG | CALL_START, start, (void *)guest, err);
}

struct press {
    bool hard, keeps_saved;
};

static int press(struct hypervisor *h, struct virt_link *c, struct virt_domain *domain, void *arg, struct error *err)
{
    enum guest_state    state = guest_state_of(domain, NULL);
    const struct press *how = arg;

    (void)h, (void)c;
    if (state == GUEST_SAVED)
        return how->keeps_saved ? 0 : drop_saved(domain, err);
    if (state != GUEST_RUNNING && state != GUEST_PAUSED)
        return end_panicked(domain, state, err);
    if (how->hard || state == GUEST_PAUSED)
        return guest_destroy(domain, err);
    virt_do(domain, VIRT_SHUT_DOWN);   /* That it is off is what counts. */
    return -EAGAIN;
}

WAITS static int stop(struct hypervisor *h, const char *id, uint32_t grace_ms, bool keeps_saved, struct error *err)
{
    struct env       *env = h->options.env;
    struct guest_busy busy;
    int64_t           deadline = env_now(env) + grace_ms * NS_PER_MS, again = 0;
    enum guest_state  state = GUEST_RUNNING;
    int               rc = 0;

    if (hypervisor_stand_in)
        return hypervisor_stand_in->stop(env, id, false);
    guest_busy_begin(h, &busy, id);
    do {
        uint64_t seen = h->event_count;
        int64_t  now = env_now(env);
        bool     hard = now >= deadline || (h->options.force_stop && atomic_load(h->options.force_stop));
        if (hard || now >= again) {
            rc = guest_call(h, id, 0, press, &(struct press) { hard, keeps_saved }, err);
            again = now + BUTTON_MS * NS_PER_MS;
            if (rc != -EAGAIN)
                break;
        }
        rc = link_wait(h, seen, deadline < again ? deadline : again);
        if (rc == 0)
            rc = guest_get_state(h, id, &state, err);
        else if (rc == -ETIMEDOUT)
            rc = 0;
    } while (rc == 0 && (state == GUEST_RUNNING || state == GUEST_PAUSED));
    guest_busy_end(h, &busy);
    return rc;
}

int guest_stop(struct hypervisor *h, const char *id, uint32_t grace_ms, struct error *err)
{
    return stop(h, id, grace_ms, false, err);
}

static int mark_halt(struct hypervisor *h, struct virt_link *c, struct virt_domain *domain, void *arg, struct error *err)
{
    const char      *id = arg;
    enum guest_state state = guest_state_of(domain, NULL);
    char             path[MARK_PATH_MAX];

    (void)c, (void)err;
    /* Without the mark it is shut down all the same. A reboot of the machine makes libvirt forget the reason. */
    int fd = state == GUEST_RUNNING && h->run[0] ? open(halt_mark(h, id, path), O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600) : -1;
    if (fd >= 0)
        close(fd);
    return 0;
}

int guest_halt(struct hypervisor *h, const char *id, uint32_t grace_ms, struct error *err)
{
    int rc = hypervisor_stand_in ? 0 : guest_call(h, id, 0, mark_halt, (void *)id, err);

    /* After a failed query of the state, only the mark is missing. */
    return rc && rc != -EIO ? rc : stop(h, id, grace_ms, true, err);
}

static int reboot(struct hypervisor *h, struct virt_link *c, struct virt_domain *domain, void *arg, struct error *err)
{
    (void)h, (void)c;
    if (guest_state_of(domain, NULL) != GUEST_RUNNING)
        return error_set(err, domain ? -E_CONFLICT : -ENOENT, "server %s does not run", (const char *)arg);
    return virt_do(domain, VIRT_REBOOT) == 0 ? 0 : link_error(err, "cannot reboot the server");
}

int guest_reboot(struct hypervisor *h, const char *id, struct error *err)
{
    int64_t           deadline = env_now(h->options.env) + REBOOT_MS * NS_PER_MS;
    struct guest_busy busy;

    guest_busy_begin(h, &busy, id);
    int rc = guest_call(h, id, 0, reboot, (void *)id, err);
    while (rc == 0 && busy.reboots == 0)
        rc = link_wait(h, h->event_count, deadline);
    if (rc == 0)
        rc = guest_pause(h, id, false, err);   /* For libvirt it is paused between its end and its beginning; a daemon that dies then leaves it so. */
    guest_busy_end(h, &busy);
    return rc == -ETIMEDOUT ? error_set(err, rc, "the server does not listen to its power button") : rc;
}

/* --- Paused and saved. --- */

static int pause_or_not(struct hypervisor *h, struct virt_link *c, struct virt_domain *domain, void *arg, struct error *err)
{
    enum guest_state state = guest_state_of(domain, NULL), want = *(bool *)arg ? GUEST_PAUSED : GUEST_RUNNING;

    (void)c;
    guests_seal(h);   /* One that has arrived from another host is about to run. */
    if (state == want)
        return 0;
    if (state != GUEST_PAUSED && state != GUEST_RUNNING)
        return error_set(err, domain ? -E_CONFLICT : -ENOENT, "the server does not run");
    if (want == GUEST_RUNNING)
        return resume(domain, err);
    return virt_do(domain, VIRT_SUSPEND) == 0 ? 0 : link_error(err, "cannot pause the server");
}

int guest_pause(struct hypervisor *h, const char *id, bool pause, struct error *err)
{
    return change(h, id, 0, pause_or_not, &pause, err);
}

static int save(struct hypervisor *h, struct virt_link *c, struct virt_domain *domain, void *arg, struct error *err)
{
    enum guest_state state = guest_state_of(domain, NULL);

    (void)h, (void)c, (void)arg;
    if (state == GUEST_SAVED)
        return 0;
    if (state != GUEST_RUNNING && state != GUEST_PAUSED)
        return error_set(err, domain ? -E_CONFLICT : -ENOENT, "the server does not run, so it has no memory to be saved");
    return virt_do(domain, VIRT_SAVE) == 0 ? 0 : link_error(err, "cannot save the server's memory");
}

int guest_save(struct hypervisor *h, const char *id, struct error *err)
{
    return change(h, id, CALL_LONG, save, NULL, err);
}

/* -ENOENT only if the file is known to be missing. */
static int find_saved_file(const struct hypervisor *h, const char *id, struct error *err)
{
    char path[SAVED_PATH_MAX];

    if (access(saved_file(h, id, path), F_OK) == 0)
        return 0;
    if (errno == ENOENT)
        return error_set(err, -ENOENT, "there is no saved memory of the server on this host");
    return error_set(err, -errno, "cannot look for the server's saved memory: %s", error_text(errno));
}

/* The file has the definition that its memory fits. */
static int define_as_saved(struct virt_domain *domain, struct error *err)
{
    struct virt_reply reply = { 0 };
    char              path[SAVED_PATH_MAX];

    snprintf(path, sizeof path, "/var/lib/libvirt/" SAVED_FILE, domain->id);
    bool defined = virt_call(domain->link, VIRT_SAVED_XML, (struct virt_args) { .text = path }, &reply) == 0 &&
                   virt_with(domain, VIRT_DEFINE, reply.text, 0) == 0;
    int  rc = defined ? 0 : link_error(err, "cannot define the server from its saved memory");
    free(reply.text);
    return rc;
}

struct waking {
    const char *id;
    bool        memory_lost;
};

static int wake(struct hypervisor *h, struct virt_link *c, struct virt_domain *domain, void *arg, struct error *err)
{
    struct waking   *waking = arg;
    int              reason;
    enum guest_state state = guest_state_of(domain, &reason);

    if (domain && state == GUEST_NONE)
        return error_set(err, -E_UNAVAILABLE, "libvirt cannot tell whether the server has saved memory");
    if (state == GUEST_PAUSED && reason == VIR_DOMAIN_PAUSED_STARTING_UP)
        return error_set(err, -EAGAIN, "the server's memory is still being read");
    if (state == GUEST_RUNNING || state == GUEST_PAUSED)
        return finish_start(h, domain, state, err);
    int rc = state == GUEST_SAVED ? 0 : find_saved_file(h, waking->id, err);
    waking->memory_lost = rc == -ENOENT;
    if (rc)
        return rc;
    struct virt_domain saved = { .link = c, .id = waking->id };
    rc = guest_enrol(h, waking->id, err);
    if (rc == 0 && !domain)
        rc = define_as_saved(&saved, err);
    if (rc == 0 && virt_do(&saved, VIRT_CREATE) != 0)
        rc = link_error(err, "the server does not wake up");
    guests_seal(h);
    return rc;
}

int guest_wake(struct hypervisor *h, const char *id, struct error *err)
{
    struct waking waking = { .id = id };
    int           rc = change(h, id, CALL_LONG | CALL_START, wake, &waking, err);

    /* The caller takes -ENOENT for lost memory, and boots the guest. libvirt's other errors may have that code too. */
    return rc == -ENOENT && !waking.memory_lost ? -EIO : rc;
}

/* --- Gone. --- */

static int forget(struct hypervisor *h, struct virt_link *c, struct virt_domain *domain, void *arg, struct error *err)
{
    static const struct { bool run; const char *suffix; } files[] = { { true, "vnc" }, { true, "tty" }, { false, "log" } };
    const char      *id = arg;
    char             path[ENV_PATH_MAX + 64];
    enum guest_state state;
    int              rc = guest_read_state(domain, &state, err);

    (void)c;
    if (rc == 0)
        rc = state == GUEST_RUNNING || state == GUEST_PAUSED ? guest_destroy(domain, err) : end_panicked(domain, state, err);
    if (rc == 0 && domain)
        rc = guest_undefine(h, domain, err);
    if (rc == 0)
        rc = drop_saved_file(h, id, err);
    if (rc)
        return rc;
    drop_halt_mark(h, id);
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        snprintf(path, sizeof path, "%s%s/guests/%s.%s", files[i].run ? h->run : h->directory, files[i].run ? "" : "/log", id, files[i].suffix);
        unlink(path);
    }
    guest_firmware_remove(h, id);
    snprintf(path, sizeof path, "%s/%s.iso", h->directory, id);   /* Its config drive, also when its record is gone or elsewhere. */
    unlink(path);
    snprintf(path, sizeof path, "%s/log/qemu/%s.log", h->directory, id);
    unlink(path);
    for (uint32_t i = 0; i < GUEST_DISKS_MAX; i++) {
        snprintf(path, sizeof path, "%s/lib/drives/%s.%u", h->directory, id, i);
        unlink(path);
    }
    return 0;
}

int guest_forget(struct hypervisor *h, const char *id, struct error *err)
{
    if (hypervisor_stand_in)
        return hypervisor_stand_in->stop(h->options.env, id, true);
    return uuid_parse(slice_str(id), NULL) ? change(h, id, 0, forget, (void *)id, err) : not_there(id, err);
}

/* --- Looking. --- */

static int get_state(struct hypervisor *h, struct virt_link *c, struct virt_domain *domain, void *arg, struct error *err)
{
    (void)h, (void)c, (void)err;
    *(enum guest_state *)arg = guest_state_of(domain, NULL);
    return 0;
}

int guest_get_state(struct hypervisor *h, const char *id, enum guest_state *ret, struct error *err)
{
    if (hypervisor_stand_in)
        return hypervisor_stand_in->get_state(h->options.env, id, ret);
    return guest_call(h, id, 0, get_state, ret, err);
}

struct end {
    const char *id;
    bool        own;
};

static int find_end(struct hypervisor *h, struct virt_link *c, struct virt_domain *domain, void *arg, struct error *err)
{
    struct end      *end = arg;
    int              reason;
    enum guest_state state = guest_state_of(domain, &reason);
    char             path[MARK_PATH_MAX];

    (void)c, (void)err;
    end->own = state == GUEST_CRASHED ? reason != VIR_DOMAIN_SHUTOFF_FAILED : state == GUEST_OFF && reason == VIR_DOMAIN_SHUTOFF_SHUTDOWN;
    end->own = end->own && access(halt_mark(h, end->id, path), F_OK) != 0 && errno == ENOENT;
    return 0;
}

int guest_ended_itself(struct hypervisor *h, const char *id, bool *ret, struct error *err)
{
    struct end       end = { .id = id };
    enum guest_state state = GUEST_NONE;
    int              rc = hypervisor_stand_in ? guest_get_state(h, id, &state, err) : guest_call(h, id, 0, find_end, &end, err);

    *ret = end.own || state == GUEST_CRASHED;
    return rc;
}

struct list {
    struct arena *arena;
    const char ***ids;
    uint32_t     *count;
};

static int list(struct hypervisor *h, struct virt_link *c, struct virt_domain *domain, void *arg, struct error *err)
{
    struct list      *l = arg;
    struct virt_reply reply = { 0 };

    (void)h, (void)domain;
    int count = c ? virt_call(c, VIRT_LIST, (struct virt_args) { 0 }, &reply) : 0;
    if (count < 0)
        return link_error(err, "cannot list the servers of this host");
    const char **ids = arena_array(l->arena, const char *, (size_t)count + 1);
    int          rc = ids ? 0 : -ENOMEM;
    struct slice rest = slice_str(reply.text ? reply.text : "");
    for (int i = 0; i < count && rc == 0; i++)
        if ((ids[i] = arena_str(l->arena, slice_cut(&rest, '\n'))) == NULL)
            rc = -ENOMEM;
    free(reply.text);
    if (rc == 0) {
        *l->ids = ids;
        *l->count = (uint32_t)count;
    }
    return rc;
}

int guest_list(struct hypervisor *h, struct arena *arena, const char ***ret_ids, uint32_t *ret_count, struct error *err)
{
    struct list l = { arena, ret_ids, ret_count };

    if (hypervisor_stand_in)
        return hypervisor_stand_in->list(h->options.env, arena, ret_ids, ret_count);
    return guest_call(h, NULL, 0, list, &l, err);
}
