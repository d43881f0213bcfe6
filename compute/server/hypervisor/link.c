/* compute/server/hypervisor/link.c - the connection to libvirt, and what it tells by itself.
 *
 * Each call has a connection to itself, on a worker (virt.h). supervise.c deals with a daemon that hangs.
 *
 * One more connection gets the events. A lost one is made anew by the next call, or by us when events were heard from it: then everything
 * may have happened meanwhile, so all guests are looked at. A worker waits for events, in turns: each ends when there is news.
 *
 * What happened to a guest is judged by how it is when nobody is working on it, never by the event: events are late. */
#include "base/backoff.h"
#include "compute/server/hypervisor/private.h"

#include <libvirt/virterror.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"

enum { RESUME_FIRST_MS = 300, RESUME_LAST_MS = 5000, RECONNECT_MS = 1000, TRIM_S = 10 };
enum { RETRY_FIRST_MS = 300, RETRY_LAST_MS = 5000 };

int link_error(struct error *err, const char *what)
{
    static const struct { int theirs, ours; } codes[] = {
        { VIR_ERR_NO_DOMAIN, -ENOENT }, { VIR_ERR_OPERATION_INVALID, -E_CONFLICT }, { VIR_ERR_OPERATION_TIMEOUT, -ETIMEDOUT },
        { VIR_ERR_AGENT_UNRESPONSIVE, -ENOSYS }, { VIR_ERR_AGENT_UNSYNCED, -ENOSYS }, { VIR_ERR_ARGUMENT_UNSUPPORTED, -ENOSYS },
        { VIR_ERR_NO_SUPPORT, -ENOSYS }, { VIR_ERR_OPERATION_UNSUPPORTED, -ENOSYS }, { VIR_ERR_CONFIG_UNSUPPORTED, -ENOSYS },
        { VIR_ERR_NO_CONNECT, -E_UNAVAILABLE }, { VIR_ERR_RPC, -E_UNAVAILABLE }, { VIR_ERR_NO_MEMORY, -ENOMEM },
        { VIR_ERR_DEVICE_MISSING, -ENOENT }, { VIR_ERR_INVALID_ARG, -EINVAL }, { VIR_ERR_XML_ERROR, -EINVAL }, { VIR_ERR_XML_DETAIL, -EINVAL },
    };
    const char *message;
    int         last = virt_last_error(&message), code = -EIO;

    for (size_t i = 0; i < sizeof codes / sizeof codes[0]; i++)
        if (last == codes[i].theirs)
            code = codes[i].ours;
    return error_set(err, code, "%s: %.200s", what, message[0] ? message : "libvirt says no more");
}

/* --- Events, on a worker. --- */

struct news {
    struct hypervisor *h;
    struct virt_news   event[LINK_EVENTS_MAX];
    uint32_t           count;
    bool               lost;
};

static void listen_once(void *arg)
{
    struct news       *n = arg;
    struct hypervisor *h = n->h;

    n->count = 0;
    n->lost = false;
    while (n->count == 0 && !n->lost && !atomic_load(&h->ending)) {
        uint64_t generation = h->generation;
        bool     connected = atomic_load(&h->connected), closed = false;

        for (; n->count < LINK_EVENTS_MAX && virt_take_news(&h->virt, n->count == 0, &n->event[n->count]); n->count++)
            closed |= n->event[n->count].kind == NEWS_CLOSED && n->event[n->count].mark == h->generation;
        closed |= connected && !virt_runs(&h->virt, h->helper) && generation == h->generation;
        if (closed)
            atomic_store(&h->connected, false);
        n->lost = atomic_exchange(&h->news_lost, false) || closed;
    }
}

/* --- The connection, on workers. --- */

static void close_locked(struct hypervisor *h)
{
    while (h->idle_count)
        virt_close(h->idle[--h->idle_count]);
    virt_close(h->connection);
    h->connection = NULL;
    h->generation++;
}

static int open_locked(struct hypervisor *h, enum link_how how, struct error *err)
{
    if (h->connection && !(atomic_load(&h->connected) && virt_runs(&h->virt, h->helper))) {
        atomic_store(&h->connected, false);
        close_locked(h);
        atomic_store(&h->news_lost, true);   /* A call may have noticed before the listener. */
        virt_add_news(&h->virt, (struct virt_news) { .kind = NEWS_NONE });
    }
    if (h->connection && how == LINK_START && !h->options.uri && daemon_is_elsewhere(h)) {
        log_info("hypervisor.moved", "why=\"the network namespace was made anew\"");
        close_locked(h);
        libvirtd_stop(h);
    }
    if (h->connection)
        return 0;
    if (!h->options.uri) {
        if (how == LINK_LOOK && !daemon_has_guests(h))
            return -ENOENT;
        int rc = libvirtd_start(h, err);
        if (rc == -ENOENT)   /* Its namespace or a socket is missing. Callers take this code for "no such guest". */
            rc = -E_UNAVAILABLE;
        if (rc)
            return rc;
        scope_daemon(h);
    }
    struct virt_link *c = virt_connect(&h->virt, h->uri);
    if (!c)
        return link_error(err, "cannot reach libvirt");
    h->helper = c->helper;
    atomic_store(&h->connected, true);
    if (virt_call(c, VIRT_LISTEN, (struct virt_args) { .number = h->generation }, NULL) != 0) {
        int rc = link_error(err, "libvirt tells no events");
        virt_close(c);
        return rc;
    }
    h->connection = c;
    return 0;
}

int link_open(struct hypervisor *h, enum link_how how, struct link *ret, struct error *err)
{
    pthread_mutex_lock(&h->lock);
    int rc = open_locked(h, how, err);
    *ret = (struct link) { .generation = h->generation };
    if (rc == 0 && h->idle_count)
        ret->connection = h->idle[--h->idle_count];
    pthread_mutex_unlock(&h->lock);
    if (rc || ret->connection)
        return rc;
    ret->connection = virt_connect(&h->virt, h->uri);
    if (ret->connection)
        return 0;
    link_error(err, "cannot reach libvirt");
    link_release(h, *ret);
    return -E_CLOSED;
}

bool link_release(struct hypervisor *h, struct link link)
{
    bool alive = link.connection && link.connection->alive;

    pthread_mutex_lock(&h->lock);
    bool current = link.generation == h->generation, kept = current && alive && h->idle_count < LINK_IDLE_MAX;
    if (kept)
        h->idle[h->idle_count++] = link.connection;
    if (current && !alive)
        atomic_store(&h->connected, false);
    pthread_mutex_unlock(&h->lock);
    if (!kept)
        virt_close(link.connection);
    return alive;
}

void link_close(struct hypervisor *h)
{
    pthread_mutex_lock(&h->lock);
    close_locked(h);
    pthread_mutex_unlock(&h->lock);
}

/* --- Guests that something happened to. On the loop thread. --- */

void guest_busy_begin(struct hypervisor *h, struct guest_busy *busy, const char *id)
{
    *busy = (struct guest_busy) { .next = h->busy };
    snprintf(busy->id, sizeof busy->id, "%s", id);
    h->busy = busy;
}

void guest_busy_end(struct hypervisor *h, struct guest_busy *busy)
{
    struct guest_busy **at = &h->busy;

    while (*at != busy)
        at = &(*at)->next;
    *at = busy->next;
    h->event_count++;
    waitq_wake_all(&h->events);
}

static bool is_busy(const struct hypervisor *h, const char *id)
{
    for (const struct guest_busy *b = h->busy; b; b = b->next)
        if (strcmp(b->id, id) == 0)
            return true;
    return false;
}

int link_wait(struct hypervisor *h, uint64_t seen, int64_t deadline)
{
    int64_t now = env_now(h->options.env);

    if (h->event_count != seen)
        return 0;
    if (now >= deadline)
        return -ETIMEDOUT;
    int rc = waitq_wait(&h->events, deadline < now + NS_PER_S ? deadline : now + NS_PER_S);
    return rc == -ETIMEDOUT ? 0 : rc;
}

struct look {
    enum guest_state state;
    bool             stuck;            /* Its disk failed, and it was told to go on. */
    bool             left;             /* To another host. */
};

static int look(struct hypervisor *h, struct virt_link *c, struct virt_domain *domain, void *arg, struct error *err)
{
    struct look *l = arg;
    int          reason = 0;

    (void)c, (void)err;
    l->state = guest_state_of(domain, &reason);
    l->left = l->state == GUEST_OFF && reason == VIR_DOMAIN_SHUTOFF_MIGRATED;
    l->stuck = l->state == GUEST_RUNNING && reason == VIR_DOMAIN_PAUSED_IOERROR;
    if (l->stuck) {
        libvirtd_renew_disks(h);
        virt_do(domain, VIRT_RESUME);
    }
    if (l->state == GUEST_RUNNING || l->state == GUEST_PAUSED)   /* Every guest passes here: started, woken, arriving or adopted. */
        scope_guest(h, domain);
    return 0;
}

/* Pauses after a failed call, and says whether to repeat the call: libvirt does not repeat the event that led to it. */
WAITS static bool wait_to_retry(struct hypervisor *h, uint32_t *failures)
{
    if (h->listening && !atomic_load(&h->connected))
        return false;   /* The listener connects again, and looks at all guests. */
    if (++*failures > LINK_RETRIES_MAX)
        return false;
    return task_sleep(backoff_after(*failures - 1, RETRY_FIRST_MS, RETRY_LAST_MS) * NS_PER_MS) == 0;
}

/* QEMU connects to a disk's server anew in the background, and until then each attempt to go on ends at once. */
WAITS static void watch(void *arg)
{
    struct guest_watch *w = arg;
    struct hypervisor  *h = w->h;
    int64_t             pause_ms = RESUME_FIRST_MS;
    struct look         l = { 0 };

    do {
        uint64_t     seen = h->event_count;
        struct error err = { 0 };
        if (is_busy(h, w->id)) {
            w->again = true;
            if (link_wait(h, seen, TASK_FOREVER) != 0)
                break;
            continue;
        }
        w->again = false;
        int rc = guest_call(h, w->id, 0, look, &l, &err);
        if (rc != 0) {
            if (wait_to_retry(h, &w->failures))
                w->again = true;
            if (w->failures > LINK_RETRIES_MAX)
                log_warn("hypervisor.unknown", "server=%s why=\"%s\"", w->id, err.text);
            continue;
        }
        w->failures = 0;
        if (is_busy(h, w->id)) {
            w->again = true;
        } else if (l.stuck) {
            log_info("hypervisor.stuck", "server=%s pause_ms=%lld", w->id, (long long)pause_ms);
            if (task_sleep(pause_ms * NS_PER_MS) != 0)
                break;
            pause_ms = backoff_after(1, pause_ms, RESUME_LAST_MS);
            w->again = true;   /* Did it stay? */
        } else if ((l.state == GUEST_OFF || l.state == GUEST_CRASHED) && !l.left && h->options.changed) {
            h->options.changed(h->options.ctx, w->id, l.state);
        }
    } while (w->again && !task_cancelled());
    struct guest_watch **at = &h->watches;
    while (*at != w)
        at = &(*at)->next;
    *at = w->next;
    free(w);
}

static void watch_guest(struct hypervisor *h, const char *id)
{
    for (struct guest_watch *w = h->watches; w; w = w->next) {
        if (strcmp(w->id, id) == 0) {
            w->again = true;
            w->failures = 0;   /* Each event has its own retries. */
            return;
        }
    }
    struct guest_watch *w = calloc(1, sizeof *w);
    if (!w)
        return;
    w->h = h;
    snprintf(w->id, sizeof w->id, "%s", id);
    if (task_spawn(task_sched(), &h->tasks, "guest.watch", watch, w) != 0) {
        free(w);
        return;
    }
    w->next = h->watches;
    h->watches = w;
}

WAITS static int watch_all(struct hypervisor *h)
{
    struct arena arena;
    const char **ids;
    uint32_t     count;
    struct error err = { 0 };

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = guest_list(h, &arena, &ids, &count, &err);
    if (rc)
        log_warn("hypervisor.lost", "why=\"%s\"", err.text);
    for (uint32_t i = 0; rc == 0 && i < count; i++)
        watch_guest(h, ids[i]);
    arena_done(&arena);
    return rc;
}

/* --- Listening. --- */

WAITS static void listen_task(void *arg)
{
    struct hypervisor *h = arg;
    struct news       *n = calloc(1, sizeof *n);

    if (n)
        n->h = h;
    while (n && !task_cancelled() && !atomic_load(&h->ending)) {
        if (env_work(h->options.env, WORK_IO, listen_once, n) != 0)
            break;
        for (uint32_t i = 0; i < n->count; i++) {
            const struct virt_news *e = &n->event[i];
            for (struct guest_busy *b = h->busy; b; b = b->next)
                b->reboots += e->kind == NEWS_REBOOT && strcmp(b->id, e->id) == 0;
            if (e->kind == NEWS_LIFE)
                watch_guest(h, e->id);
        }
        h->event_count++;
        waitq_wake_all(&h->events);
        while (n->lost && !atomic_load(&h->ending)) {   /* With the daemon, which this starts again. */
            log_warn("hypervisor.closed", "uri=%s", h->uri);
            if (watch_all(h) != 0 && atomic_load(&h->connected))
                link_look_around(h);   /* Retries in this task would hold up the events. */
            n->lost = !atomic_load(&h->connected) && daemon_has_guests(h);
            if (n->lost && task_sleep(RECONNECT_MS * NS_PER_MS) != 0)
                break;
        }
    }
    free(n);
    h->listening = false;
}

static void trim_logs(void *arg)
{
    daemon_trim_logs(arg);
}

WAITS static void trim_task(void *arg)
{
    struct hypervisor *h = arg;

    while (task_sleep(TRIM_S * NS_PER_S) == 0 && h->listening && env_work(h->options.env, WORK_IO, trim_logs, h) == 0)
        ;
    h->trimming = false;
}

WAITS static void look_around(void *arg)
{
    struct hypervisor *h = arg;

    while (watch_all(h) != 0 && wait_to_retry(h, &h->list_failures))
        ;
    h->looking = false;
}

void link_look_around(struct hypervisor *h)
{
    h->list_failures = 0;
    if (h->looking)
        return;
    h->looking = task_spawn(task_sched(), &h->tasks, "hypervisor.look", look_around, h) == 0;
    if (!h->looking)
        log_warn("hypervisor.look", "why=\"no task\"");
}

void link_listen(struct hypervisor *h)
{
    if (!atomic_load(&h->connected) || atomic_load(&h->ending))
        return;
    if (!h->listening)
        h->listening = task_spawn(task_sched(), &h->tasks, "hypervisor.events", listen_task, h) == 0;
    if (!h->trimming && !h->options.uri)
        h->trimming = task_spawn(task_sched(), &h->tasks, "hypervisor.logs", trim_task, h) == 0;
}

WAITS void link_end(struct hypervisor *h)
{
    atomic_store(&h->ending, true);
    virt_add_news(&h->virt, (struct virt_news) { .kind = NEWS_NONE });
    task_group_close(&h->tasks);
}
