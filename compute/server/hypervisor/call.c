/* compute/server/hypervisor/call.c - calls of libvirt, as jobs of workers. */
#include <libvirt/virterror.h>

#include "compute/server/hypervisor/private.h"

struct job {
    struct hypervisor *h;
    const char        *id;
    int                flags;
    guest_fn           fn;
    void              *arg;
    struct error      *err;
    int                rc;
    int                opened;   /* The result of link_open(). */
};

/* libvirt leaves a guest paused, without a job, when whoever moved it went away before telling how that ended. */
bool guest_still_moves(struct virt_domain *domain)
{
    struct virt_reply job;

    return virt_call(domain->link, VIRT_JOB, (struct virt_args) { 0 }, &job) != 0 || job.value[0] != VIR_DOMAIN_JOB_NONE;
}

/* Whether the last call failed because libvirt no longer knows the guest, as when an arriving guest's QEMU has ended. */
static bool has_vanished(void)
{
    const char *message;

    return virt_last_error(&message) == VIR_ERR_NO_DOMAIN;
}

static enum guest_state state_after_error(struct virt_domain *domain)
{
    domain->state_unknown |= !has_vanished();
    return GUEST_NONE;
}

/* A guest that counts as off may be started, which drops its saved memory. An error must not lead there. */
static enum guest_state state_when_off(struct virt_domain *domain, int reason)
{
    int saved = virt_do(domain, VIRT_HAS_SAVED);

    if (saved < 0 && reason != VIR_DOMAIN_SHUTOFF_CRASHED)
        return state_after_error(domain);
    if (saved == 1)
        return GUEST_SAVED;
    return reason == VIR_DOMAIN_SHUTOFF_CRASHED || reason == VIR_DOMAIN_SHUTOFF_FAILED ? GUEST_CRASHED : GUEST_OFF;
}

enum guest_state guest_state_of(struct virt_domain *domain, int *ret_reason)
{
    struct virt_reply reply;

    if (ret_reason)
        *ret_reason = 0;
    if (!domain)
        return GUEST_NONE;
    if (virt_call(domain->link, VIRT_STATE, (struct virt_args) { 0 }, &reply) != 0)
        return state_after_error(domain);
    int state = (int)reply.value[0], reason = (int)reply.value[1];
    if (ret_reason && state != VIR_DOMAIN_RUNNING)   /* "Unpaused" has the number of the pause for an I/O error. */
        *ret_reason = reason;
    switch (state) {
    case VIR_DOMAIN_PAUSED:
        /* It waits for its disk, or arrives from another host; nobody paused it. */
        return reason == VIR_DOMAIN_PAUSED_IOERROR || (reason == VIR_DOMAIN_PAUSED_MIGRATION && guest_still_moves(domain)) ? GUEST_RUNNING : GUEST_PAUSED;
    case VIR_DOMAIN_SHUTOFF:
        return state_when_off(domain, reason);
    case VIR_DOMAIN_CRASHED:
        return GUEST_CRASHED;
    default:
        return GUEST_RUNNING;
    }
}

/* libvirt refuses calls while it cleans up after a QEMU. Callers would take a conflict as final, and -ENOENT for a guest that is gone. */
static int repeatable(int rc)
{
    return rc == -E_CONFLICT || rc == -ENOENT ? -EIO : rc;
}

static int require_known_state(const struct virt_domain *domain, struct error *err)
{
    return domain && domain->state_unknown ? error_set(err, -EIO, "libvirt does not tell the server's state") : 0;
}

int guest_read_state(struct virt_domain *domain, enum guest_state *ret, struct error *err)
{
    *ret = guest_state_of(domain, NULL);
    return require_known_state(domain, err);
}

int guest_destroy(struct virt_domain *domain, struct error *err)
{
    struct virt_reply reply;
    struct error      failure = { 0 };

    if (virt_do(domain, VIRT_DESTROY) == 0 || has_vanished())
        return 0;
    int rc = link_error(&failure, "cannot switch the server off");   /* The next call replaces libvirt's error. */
    if (virt_call(domain->link, VIRT_STATE, (struct virt_args) { 0 }, &reply) == 0 && reply.value[0] == VIR_DOMAIN_SHUTOFF)
        return 0;
    return error_set(err, repeatable(rc), "%s", failure.text);
}

int guest_undefine(const struct hypervisor *h, struct virt_domain *domain, struct error *err)
{
    const unsigned flags = VIR_DOMAIN_UNDEFINE_MANAGED_SAVE | VIR_DOMAIN_UNDEFINE_SNAPSHOTS_METADATA |
                           (h->options.uri ? 0 : VIR_DOMAIN_UNDEFINE_NVRAM);   /* libvirt's pretended guests have no firmware. */
    struct error   failure = { 0 };

    if (virt_with(domain, VIRT_UNDEFINE, NULL, flags) == 0 || has_vanished())
        return 0;
    int rc = link_error(&failure, "cannot undefine the server");
    return error_set(err, repeatable(rc), "%s", failure.text);
}

/* False: the daemon or the helper went away meanwhile, so that nothing is known of what was done and seen. */
static bool try(struct job *job)
{
    struct link        link;
    struct virt_domain found, *domain = NULL;

    job->rc = link_open(job->h, job->flags & CALL_START ? LINK_START : LINK_LOOK, &link, job->err);
    job->opened = job->rc;
    if (job->rc != 0 && (job->rc != -ENOENT || (job->flags & CALL_START)))
        return job->rc != -E_CLOSED;
    struct virt_link *c = link.connection;
    if (c && job->id) {
        found = (struct virt_domain) { .link = c, .id = job->id };
        domain = virt_with(&found, VIRT_LOOK_UP, job->id, 0) == 0 ? &found : NULL;
        job->rc = domain ? 0 : link_error(job->err, "cannot look for the server");
    }
    if (job->rc == 0 || job->rc == -ENOENT)
        job->rc = job->fn(job->h, c, domain, job->arg, job->err);
    if (require_known_state(domain, job->err) != 0)   /* The function took the guest for one that is off or gone. */
        job->rc = -EIO;
    return !c || link_release(job->h, link);
}

static void run(void *arg)
{
    struct job *job = arg;

    /* Calls may be repeated, and the second one starts the daemon again. */
    if (!try(job) && !try(job))
        job->rc = error_set(job->err, -E_UNAVAILABLE, "libvirt's daemon ends again and again");
}

int guest_call(struct hypervisor *h, const char *id, int flags, guest_fn fn, void *arg, struct error *err)
{
    struct job     job = { h, id, flags, fn, arg, err, 0, 0 };
    struct credit *room = flags & CALL_LONG ? &h->long_calls : &h->calls;

    if (hypervisor_stand_in)
        return error_set(err, -ENOSYS, "a simulated guest cannot do that");
    int rc = credit_take(room, 1, TASK_FOREVER);
    if (rc)
        return error_set(err, rc, "the hypervisor is busy: %s", error_text(rc));
    rc = env_work(h->options.env, WORK_IO, run, &job);
    credit_give(room, 1);
    if (rc)
        return error_set(err, rc, "the hypervisor is busy: %s", error_text(rc));
    if (job.opened != -ENOENT || (flags & CALL_START))   /* Otherwise it needed no daemon. */
        supervision_note_call(h, job.opened == 0);
    link_listen(h);
    return job.rc;
}
