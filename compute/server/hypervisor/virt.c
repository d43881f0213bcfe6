/* The node's end of the calls of libvirt. See virt.h. */
#include "compute/server/hypervisor/virt.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <libvirt/virterror.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/log.h"
#include "base/spawn.h"
#include "base/stream.h"
#include "compute/server/hypervisor/virt_helper.h"

enum { SECOND_MS = 1000, MESSAGE_MAX = 256, STALL_S = 30 /* Within one frame. */ };

static _Thread_local struct {
    int code;
    char message[MESSAGE_MAX];
} last_error;

static int fail(int code, const char *message)
{
    last_error.code = code;
    snprintf(last_error.message, sizeof last_error.message, "%s", message);
    return -1;
}

int virt_last_error(const char **ret_message)
{
    *ret_message = last_error.message;
    return last_error.code;
}

/* --- Frames. --- */

bool virt_frame_send(int fd, struct virt_frame frame, const char *text, const char *more)
{
    frame.size[0] = text ? (uint32_t)strlen(text) : 0;
    frame.size[1] = more ? (uint32_t)strlen(more) : 0;
    return stream_send(fd, &frame, sizeof frame) && stream_send(fd, text, frame.size[0]) &&
           stream_send(fd, more, frame.size[1]);
}

bool virt_frame_receive(int fd, struct virt_frame *ret_frame, char *ret_texts[2])
{
    ret_texts[0] = ret_texts[1] = NULL;
    if (!stream_receive(fd, ret_frame, sizeof *ret_frame))
        return false;
    for (int i = 0; i < 2; i++) {
        size_t size = ret_frame->size[i];

        ret_texts[i] = size <= VIRT_TEXT_MAX ? calloc(1, size + 1) : NULL;
        if (!ret_texts[i] || !stream_receive(fd, ret_texts[i], size))
            return false;
    }
    return true;
}

/* --- The helper. Its lock is held. --- */

static void end_helper(struct virt *virt)
{
    if (!virt->pid)
        return;
    assert(virt->pid > 0); /* Else the signal would go to a group. */
    kill(virt->pid, SIGKILL);
    TEMP_FAILURE_RETRY(waitpid(virt->pid, NULL, 0));
    close(virt->control);
    virt->pid = 0;
}

static bool helper_runs(struct virt *virt)
{
    int status = 0;

    if (virt->pid && waitpid(virt->pid, &status, WNOHANG) != 0) {
        log_warn("hypervisor.client_ended", "signal=%d", WIFSIGNALED(status) ? WTERMSIG(status) : 0);
        close(virt->control);
        virt->pid = 0;
    }
    return virt->pid != 0;
}

static int spawn_helper(int control, int news, pid_t *ret_pid)
{
    char *const argv[] = {"ringstack", VIRT_HELPER_COMMAND, NULL};
    const int files[] = {[VIRT_CONTROL_FD] = control,
                         [STDOUT_FILENO] = SPAWN_NULL,
                         [STDERR_FILENO] = STDERR_FILENO,
                         [VIRT_NEWS_FD] = news};

    return spawn_self(&(struct spawn){argv, files, sizeof files / sizeof *files}, ret_pid);
}

static bool start_helper(struct virt *virt)
{
    pid_t pid = 0;
    int ends[2];

    assert(!virt->pid);
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0)
        return false;
    bool spawned = spawn_helper(ends[1], virt->news[1], &pid) == 0;
    close(ends[1]);
    if (!spawned) {
        close(ends[0]);
        return false;
    }
    virt->pid = pid;
    virt->control = ends[0];
    return true;
}

static bool hand_over(const struct virt *virt, int fd)
{
    union {
        struct cmsghdr header;
        char bytes[CMSG_SPACE(sizeof(int))];
    } rights = {.bytes = {0}};
    struct iovec byte = {"", 1};
    const struct msghdr message = {
        .msg_iov = &byte, .msg_iovlen = 1, .msg_control = &rights, .msg_controllen = sizeof rights};

    assert(virt->pid > 0 && fd >= 0);
    rights.header.cmsg_len = CMSG_LEN(sizeof fd);
    rights.header.cmsg_level = SOL_SOCKET;
    rights.header.cmsg_type = SCM_RIGHTS;
    memcpy(rights.bytes + CMSG_LEN(0), &fd, sizeof fd);
    return sendmsg(virt->control, &message, MSG_NOSIGNAL | MSG_DONTWAIT) == 1;
}

/* --- Beginning and end. --- */

int virt_init(struct virt *virt)
{
    *virt = (struct virt){.news = {-1, -1}, .patience_s = VIRT_PATIENCE_S};
    pthread_mutex_init(&virt->lock, NULL);
    return socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, virt->news) == 0 ? 0 : -errno;
}

void virt_done(struct virt *virt)
{
    end_helper(virt);
    virt_close(virt->probe);
    for (int i = 0; i < 2; i++)
        if (virt->news[i] >= 0)
            close(virt->news[i]);
    pthread_mutex_destroy(&virt->lock);
}

bool virt_runs(struct virt *virt, pid_t helper)
{
    pthread_mutex_lock(&virt->lock);
    bool runs = helper_runs(virt) && virt->pid == helper;
    pthread_mutex_unlock(&virt->lock);
    return runs;
}

/* --- Connections. --- */

struct virt_link *virt_link_new(struct virt *virt)
{
    const struct timeval stall = {.tv_sec = STALL_S};
    struct virt_link *link = malloc(sizeof *link);
    int ends[2];

    if (!link || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) {
        free(link);
        fail(VIR_ERR_NO_MEMORY, "there is no memory or no socket");
        return NULL;
    }
    setsockopt(ends[0], SOL_SOCKET, SO_SNDTIMEO, &stall, sizeof stall);
    setsockopt(ends[0], SOL_SOCKET, SO_RCVTIMEO, &stall, sizeof stall);
    pthread_mutex_lock(&virt->lock);
    bool taken = helper_runs(virt) && hand_over(virt, ends[1]);
    if (!taken) { /* It may be about to end. */
        end_helper(virt);
        taken = start_helper(virt) && hand_over(virt, ends[1]);
    }
    *link = (struct virt_link){.virt = virt, .helper = virt->pid, .fd = ends[0]};
    pthread_mutex_unlock(&virt->lock);
    close(ends[1]);
    if (taken)
        return link;
    virt_close(link);
    fail(VIR_ERR_NO_CONNECT, "the process of libvirt's client does not start");
    return NULL;
}

struct virt_link *virt_connect(struct virt *virt, const char *uri)
{
    struct virt_link *link = virt_link_new(virt);

    if (link && virt_call(link, VIRT_OPEN, (struct virt_args){.text = uri}, NULL) != 0) {
        virt_close(link);
        return NULL;
    }
    return link;
}

void virt_close(struct virt_link *link)
{
    if (link && link->fd >= 0)
        close(link->fd);
    free(link);
}

/* Saving and restoring a guest tell no progress. They get the time that all of the host's memory needs at 10 MB/s. */
static uint32_t size_factor(enum virt_op op)
{
    const uint64_t bytes_per_time_out = UINT64_C(64) << 30;

    if (op != VIRT_SAVE && op != VIRT_CREATE)
        return 1;
    return 1 + (uint32_t)((uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE) /
                          bytes_per_time_out);
}

/* The time is counted in polls, so that a stall of this whole machine accuses nobody. */
static bool await_reply(const struct virt_link *link, enum virt_op op)
{
    bool copies = op == VIRT_CREATE || op == VIRT_SAVE || op == VIRT_MIGRATE;
    uint32_t seconds = link->virt->patience_s * (copies ? VIRT_LONG_TIMES : 1) * size_factor(op);
    struct pollfd reply = {.fd = link->fd, .events = POLLIN};
    uint32_t advances = link->virt->advances;

    for (uint32_t waited = 0; waited < seconds; waited++) {
        if (TEMP_FAILURE_RETRY(poll(&reply, 1, SECOND_MS)) > 0)
            return true;
        if (op == VIRT_MIGRATE && advances != link->virt->advances) {
            advances = link->virt->advances;
            waited = 0;
        }
    }
    log_warn("hypervisor.client_hangs", "pid=%d silent_s=%u", (int)link->helper, seconds);
    return false;
}

/* Whatever went wrong, the helper's state is in doubt. The next connection starts another. */
static int lose(struct virt_link *link)
{
    struct virt *virt = link->virt;

    pthread_mutex_lock(&virt->lock);
    if (virt->pid == link->helper && helper_runs(virt))
        end_helper(virt);
    pthread_mutex_unlock(&virt->lock);
    if (link->fd >= 0)
        close(link->fd);
    link->fd = -1;
    link->alive = false;
    return fail(VIR_ERR_RPC, "the process of libvirt's client has ended");
}

int virt_call(struct virt_link *link, enum virt_op op, struct virt_args args, struct virt_reply *ret_reply)
{
    assert(link->fd >= 0 || !link->alive);
    struct virt_frame frame = {.op = op, .value = {(int64_t)args.number}};
    char *texts[2] = {NULL, NULL};
    bool answered = link->fd >= 0 && virt_frame_send(link->fd, frame, args.text, args.more) &&
                    await_reply(link, op) && virt_frame_receive(link->fd, &frame, texts);

    if (ret_reply)
        *ret_reply = (struct virt_reply){0};
    if (answered) {
        link->alive = frame.alive;
        fail(frame.error, texts[1]);
    }
    if (answered && ret_reply && frame.result >= 0) {
        memcpy(ret_reply->value, frame.value, sizeof frame.value);
        ret_reply->text = texts[0][0] ? texts[0] : NULL;
        texts[0] = ret_reply->text ? NULL : texts[0];
    }
    free(texts[0]);
    free(texts[1]);
    return answered ? frame.result : lose(link);
}

/* The question needs no connection, so a libvirtd that hangs does not accuse the helper. */
uint32_t virt_watch(struct virt *virt)
{
    assert(virt->misses < VIRT_MISSES_MAX && (virt->probe || virt->misses == 0));
    if (virt->probe && poll(&(struct pollfd){.fd = virt->probe->fd, .events = POLLIN}, 1, 0) == 0) {
        if (++virt->misses < VIRT_MISSES_MAX)
            return virt->misses;
        log_warn("hypervisor.client_hangs", "pid=%d misses=%u", (int)virt->probe->helper, virt->misses);
        lose(virt->probe);
    }
    virt_close(virt->probe);
    virt->misses = 0;
    pthread_mutex_lock(&virt->lock);
    bool runs = helper_runs(virt);
    pthread_mutex_unlock(&virt->lock);
    virt->probe = runs ? virt_link_new(virt) : NULL;
    if (virt->probe &&
        !virt_frame_send(virt->probe->fd, (struct virt_frame){.op = VIRT_VERSION}, NULL, NULL)) {
        virt_close(virt->probe);
        virt->probe = NULL;
    }
    return 0;
}

/* --- News. --- */

bool virt_take_news(struct virt *virt, bool wait, struct virt_news *ret_news)
{
    if (wait)
        poll(&(struct pollfd){.fd = virt->news[0], .events = POLLIN}, 1, SECOND_MS);
    return recv(virt->news[0], ret_news, sizeof *ret_news, MSG_DONTWAIT) == (ssize_t)sizeof *ret_news;
}

void virt_add_news(struct virt *virt, struct virt_news news)
{
    send(virt->news[1], &news, sizeof news, MSG_DONTWAIT | MSG_NOSIGNAL);
}
