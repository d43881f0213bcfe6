/* See file_session.h. Each session has a task, which starts the reader, serves its blocks, and frees the session. */
#include "compute/backup/files/file_session.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/conn_pass.h"
#include "base/loops.h"
#include "base/spawn.h"
#include "compute/backup/files/point_disk.h"

enum {
    LOOK_MS = 200,
    SPARE_IDLE_S = 30, /* Then another project may take the session's place. */
    FAILURE_KEPT_S = 5 /* So that a client that polls sees the failure, and starts no reader at each try. */
};

struct file_session {
    struct file_session *next;
    struct recovery *recovery;
    struct arena arena;
    const Rs__RecoveryPoint *point;
    struct point_disk disks[FILE_DISKS_MAX];
    struct conn *calls, *blocks;
    uint8_t *piece;
    json_t *filesystems;  /* NULL: it is starting, or failed to. */
    struct event settled; /* It has started or ended. */
    struct credit turn;   /* Of 'calls'. */
    uint32_t users;
    int64_t began_at, used_at;
    int ended; /* 0, or what requests fail with. */
    struct error why;
};
_Static_assert((int)FILE_DISKS_MAX >= (int)SERVER_DISKS_MAX, "a session has room for every disk of a point");

static int64_t session_now(const struct file_session *s)
{
    return env_now(s->recovery->rest.env);
}

/* The first reason stays. */
static void end_session(struct file_session *s, int rc, const char *why)
{
    if (s->ended)
        return;
    s->ended = error_set(&s->why, rc, "%s", why);
    if (s->calls)
        conn_shutdown(s->calls);
    event_set(&s->settled);
}

/* --- Messages. --- */

WAITS static int receive_all(struct conn *conn, void *data, size_t size, int64_t deadline)
{
    for (size_t done = 0, got = 0; done < size; done += got) {
        int rc = conn_read(conn, (uint8_t *)data + done, size - done, deadline, &got);
        if (rc || got == 0)
            return rc ? rc : -E_CLOSED;
    }
    return 0;
}

/* The reader's text may quote a guest's file names. */
static int reader_error(uint32_t error, struct slice text, struct error *err)
{
    int rc = -E_CORRUPT;

    if (error == ENOENT || error == ENODEV)
        rc = -ENOENT;
    else if (error == ENOTDIR || error == EISDIR || error == EINVAL || error == ELOOP ||
             error == ENAMETOOLONG)
        rc = -EINVAL;
    else if (error == E2BIG)
        rc = -E_LIMIT;
    error_set(err, rc, "%.*s", (int)text.size, (const char *)text.data);
    for (char *c = err->text; *c; c++)
        if (*c < ' ' || *c > '~')
            *c = '?';
    return rc;
}

WAITS static int receive_reply(struct file_session *s, int64_t deadline, struct arena *arena,
                               uint32_t *ret_error, struct slice *ret_body)
{
    struct file_reply reply = {0};
    int rc = receive_all(s->calls, &reply, sizeof reply, deadline);

    if (rc)
        return rc;
    if (reply.size > FILE_REPLY_MAX)
        return -E_LIMIT;
    uint8_t *body = arena_alloc(arena, reply.size + 1);
    if (body == NULL)
        return -ENOMEM;
    *ret_error = reply.error;
    *ret_body = slice_of(body, reply.size);
    return receive_all(s->calls, body, reply.size, deadline);
}

/* --- The reader's process. --- */

struct launch {
    char sizes[FILE_DISKS_MAX][24];
    char *argv[FILE_DISKS_MAX + 3];
    int calls, blocks, rc;
};

/* On a worker. The process that is waited for only forks, and the reader ends when its sockets close. */
static void launch_reader(void *arg)
{
    struct launch *l = arg;
    const int files[] = {SPAWN_NULL, SPAWN_NULL,
                         SPAWN_NULL, [FILE_READER_CALLS_FD] = l->calls, [FILE_READER_BLOCKS_FD] = l->blocks};

    l->rc = spawn_self_and_wait(&(struct spawn){l->argv, files, sizeof files / sizeof *files});
}

/* '*ret_far' blocks, and is the caller's to close if it is not negative. */
static int open_channel(struct env *env, struct conn **ret_conn, int *ret_far)
{
    int ends[2];

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return -errno;
    *ret_far = ends[1];
    fcntl(ends[0], F_SETFL, O_NONBLOCK);
    return conn_adopt(env, ends[0], ret_conn);
}

WAITS static int start_reader(struct file_session *s, struct error *err)
{
    struct env *env = s->recovery->rest.env;
    struct launch l = {.argv = {"ringstack", FILE_READER_COMMAND}, .calls = -1, .blocks = -1};
    int rc = 0;

    for (size_t i = 0; i < s->point->n_parts; i++) {
        rc = point_disk_open(s->recovery, s->point->parts[i], &s->disks[i], err);
        if (rc)
            return rc;
        snprintf(l.sizes[i], sizeof l.sizes[i], "%llu", (unsigned long long)s->disks[i].size);
        l.argv[i + 2] = l.sizes[i];
    }
    s->piece = malloc(FILE_PIECE_BYTES);
    rc = s->piece ? open_channel(env, &s->calls, &l.calls) : -ENOMEM;
    if (rc == 0)
        rc = open_channel(env, &s->blocks, &l.blocks);
    if (rc == 0)
        rc = env_work(env, WORK_IO, launch_reader, &l);
    if (l.calls >= 0)
        close(l.calls);
    if (l.blocks >= 0)
        close(l.blocks);
    rc = rc ? rc : l.rc;
    return rc ? error_set(err, rc, "the file reader did not start: %s", error_text(rc)) : 0;
}

/* --- The session's task. --- */

WAITS static void take_filesystems(struct file_session *s)
{
    struct error err = {0};
    struct slice body = SLICE_NONE;
    uint32_t error = 0;

    if (receive_reply(s, session_now(s) + FILE_CALL_S * NS_PER_S, &s->arena, &error, &body)) {
        end_session(s, -E_UNAVAILABLE, "the file reader ended while it started");
    } else if (error) {
        reader_error(error, body, &err);
        end_session(s, error == ENOSYS ? -ENOSYS : -E_UNAVAILABLE, err.text);
    } else {
        s->filesystems = json_loadb((const char *)body.data, body.size, 0, NULL);
        if (!json_is_array(s->filesystems))
            end_session(s, -E_UNAVAILABLE, "the file reader sent no list of file systems");
    }
    event_set(&s->settled);
}

static bool is_valid_range(const struct file_session *s, const struct block_request *r)
{
    return r->disk < s->point->n_parts && r->size > 0 && r->size <= FILE_PIECE_BYTES &&
           (r->offset | r->size) % DISK_SECTOR == 0 && r->offset <= s->disks[r->disk].size &&
           r->size <= s->disks[r->disk].size - r->offset;
}

/* A disk that fails ends the session, so that nobody takes a file system with holes for the saved one. */
WAITS static void serve_block(struct file_session *s)
{
    int64_t deadline = session_now(s) + FILE_CALL_S * NS_PER_S;
    struct block_request r = {0};
    struct error err = {0};

    if (receive_all(s->blocks, &r, sizeof r, deadline) || !is_valid_range(s, &r)) {
        if (s->filesystems == NULL)
            take_filesystems(s); /* A reader that cannot start says why. */
        end_session(s, -E_UNAVAILABLE, "the file reader ended");
        return;
    }
    int rc = point_disk_read(&s->disks[r.disk], r.offset, r.size, s->piece, &err);
    if (rc) {
        end_session(s, -E_UNAVAILABLE, err.text[0] ? err.text : error_text(rc));
        return;
    }
    struct file_reply reply = {.size = r.size};
    const struct iovec parts[] = {{&reply, sizeof reply}, {s->piece, r.size}};
    if (conn_write(s->blocks, parts, 2, session_now(s) + FILE_CALL_S * NS_PER_S))
        end_session(s, -E_UNAVAILABLE, "the file reader ended");
}

static void check_limits(struct file_session *s)
{
    const struct mirror_record *record = mirror_get(&s->recovery->rest.mirror, POINT, s->point->id);
    int64_t age_s = (session_now(s) - s->began_at) / NS_PER_S;

    if (record == NULL || !text_is(POINT_OF(record)->status, "available"))
        end_session(s, -E_UNAVAILABLE, "the recovery point was deleted");
    else if (s->filesystems == NULL && age_s >= FILE_START_S)
        end_session(s, -E_UNAVAILABLE, "the file reader took too long to start");
    else if (age_s >= FILE_SESSION_S && s->users == 0)
        end_session(s, -E_CLOSED, "the session has reached its time limit");
    else if (task_cancelled() || (s->users == 0 && session_now(s) - s->used_at >= FILE_IDLE_S * NS_PER_S))
        end_session(s, -E_CLOSED, "the session was idle");
}

WAITS static void free_session(struct file_session *s)
{
    struct file_session **at = &s->recovery->file_sessions;

    s->blocks = conn_free(s->blocks);
    for (size_t i = 0; i < s->point->n_parts; i++)
        point_disk_close(&s->disks[i]);
    if (s->ended != -E_CLOSED) {
        log_warn("recovery_point.files_failed", "point=%s why=\"%s\"", s->point->id, s->why.text);
        task_sleep(FAILURE_KEPT_S * NS_PER_S);
    }
    while (*at != s)
        at = &(*at)->next;
    *at = s->next;
    while (s->users > 0 && task_sleep(LOOK_MS * NS_PER_MS) == 0)
        ;
    assert(s->users == 0); /* The service stops after its last request. */
    conn_free(s->calls);
    json_decref(s->filesystems);
    free(s->piece);
    arena_done(&s->arena);
    free(s);
}

WAITS static void run_session(void *arg)
{
    struct file_session *s = arg;
    struct error err = {0};
    int rc = start_reader(s, &err);

    if (rc)
        end_session(s, -E_UNAVAILABLE, err.text[0] ? err.text : error_text(rc));
    while (!s->ended) {
        if (conn_wait_readable(s->blocks, session_now(s) + LOOK_MS * NS_PER_MS) != -ETIMEDOUT &&
            !task_cancelled())
            serve_block(s);
        else if (s->filesystems == NULL && conn_wait_readable(s->calls, session_now(s)) == 0)
            take_filesystems(s);
        check_limits(s);
    }
    free_session(s);
}

/* --- Requests. --- */

/* Ends an idle session if the new one would pass a limit. 'project' NULL: the limit of the proxy. */
static bool make_room_among(struct recovery *recovery, const char *project, uint32_t limit, int64_t idle_s)
{
    struct file_session *oldest = NULL;
    uint32_t count = 0;

    for (struct file_session *s = recovery->file_sessions; s; s = s->next) {
        if (s->ended || (project && !text_is(s->point->project_id, project)))
            continue;
        count++;
        bool idle = s->users == 0 && s->filesystems && session_now(s) - s->used_at >= idle_s * NS_PER_S;
        bool expired = session_now(s) - s->began_at >= FILE_SESSION_S * NS_PER_S;
        if ((idle || expired) && (oldest == NULL || s->used_at < oldest->used_at))
            oldest = s;
    }
    if (count >= limit && oldest)
        end_session(oldest, -E_CLOSED, "the session made room for another");
    return count < limit || oldest;
}

static int new_session(struct recovery *recovery, const Rs__RecoveryPoint *point,
                       struct file_session **ret_session, struct error *err)
{
    if (point->n_parts > FILE_DISKS_MAX)
        return error_set(err, -E_LIMIT, "the recovery point has more than %d disks", FILE_DISKS_MAX);
    if (!make_room_among(recovery, point->project_id, FILE_PROJECT_SESSIONS_MAX, 0))
        return error_set(err, -E_OVERLOAD,
                         "a project reads at most %d recovery points at a time; try again later",
                         FILE_PROJECT_SESSIONS_MAX);
    if (!make_room_among(recovery, NULL, FILE_SESSIONS_MAX, SPARE_IDLE_S))
        return error_set(err, -E_OVERLOAD,
                         "a proxy reads at most %d recovery points at a time; try again later",
                         FILE_SESSIONS_MAX);
    struct file_session *s = calloc(1, sizeof *s);
    if (s == NULL)
        return -ENOMEM;
    s->recovery = recovery;
    s->began_at = session_now(s);
    credit_init(&s->turn, 1, FILE_REQUESTS_MAX);
    arena_init(&s->arena, ARENA_LIMIT_DEFAULT);
    s->point = record_copy(&s->arena, &point->base);
    int rc = s->point
                 ? task_spawn(recovery->rest.env->sched, &recovery->tasks, "recovery.files", run_session, s)
                 : -ENOMEM;
    if (rc) {
        arena_done(&s->arena);
        free(s);
        return rc;
    }
    s->next = recovery->file_sessions;
    recovery->file_sessions = *ret_session = s;
    return 0;
}

int file_session_enter(struct recovery *recovery, const Rs__RecoveryPoint *point,
                       struct file_session **ret_session, struct error *err)
{
    struct file_session *s = recovery->file_sessions;

    assert(task_loop() == 0);
    while (s && (s->ended == -E_CLOSED || !text_is(s->point->id, point->id)))
        s = s->next;
    int rc = s ? 0 : new_session(recovery, point, &s, err);
    if (rc)
        return rc;
    assert(s);
    if (s->users >= FILE_REQUESTS_MAX)
        return error_set(err, -E_OVERLOAD, "at most %d requests read a recovery point at a time",
                         FILE_REQUESTS_MAX);
    s->users++;
    *ret_session = s;
    return 0;
}

void file_session_leave(struct file_session *session)
{
    assert(session->users > 0);
    session->users--;
    session->used_at = session_now(session);
}

static int session_failure(const struct file_session *s, struct error *err)
{
    return error_set(err, s->ended == -ENOSYS ? -ENOSYS : -E_UNAVAILABLE, "%s", s->why.text);
}

int file_session_await(struct file_session *session, int64_t deadline, const json_t **ret_filesystems,
                       struct error *err)
{
    if (event_wait(&session->settled, deadline))
        return error_set(err, -EAGAIN, "the file reader is starting");
    *ret_filesystems = session->filesystems;
    return session->ended ? session_failure(session, err) : 0;
}

int file_session_call(struct file_session *session, const struct file_request *request, struct arena *arena,
                      struct slice *ret_reply, struct error *err)
{
    const struct iovec part = {(void *)request, sizeof *request};
    uint32_t error = 0;
    int rc = credit_take(&session->turn, 1, session_now(session) + FILE_CALL_S * NS_PER_S);

    assert(session->settled.set);
    if (rc)
        return error_set(err, -E_UNAVAILABLE, "the file reader is busy");
    int64_t deadline = session_now(session) + FILE_CALL_S * NS_PER_S;
    rc = session->ended ? session->ended : conn_write(session->calls, &part, 1, deadline);
    if (rc == 0)
        rc = receive_reply(session, deadline, arena, &error, ret_reply);
    /* The rest of a reply would be taken for the next one. */
    if (rc)
        end_session(session, -E_UNAVAILABLE,
                    rc == -ETIMEDOUT ? "the file reader took too long" : "the file reader ended");
    credit_give(&session->turn, 1);
    if (session->ended)
        return session_failure(session, err);
    return error ? reader_error(error, *ret_reply, err) : 0;
}
