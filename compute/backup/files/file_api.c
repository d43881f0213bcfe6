/* The files in a recovery point: its file systems, their directories, and downloads. */
#include "base/text.h"
#include "compute/backup/files/file_session.h"

#define DOWNLOAD_MAX (UINT64_C(1) << 40) /* Bytes. A sparse file can claim any size. */

enum {
    FIRST_WAIT_MS = 2000, /* Then a client is told that the reader is starting. */
    REPLY_ARENA_BYTES = 2 * FILE_REPLY_MAX
};

static int fail_files(struct rest_call *call, int rc, struct error *err)
{
    static const struct {
        int rc, status;
    } statuses[] = {{-EINVAL, 400},  {-ENOENT, 404},     {-E_CORRUPT, 409},
                    {-E_LIMIT, 413}, {-E_OVERLOAD, 429}, {-ENOSYS, 501}};
    int status = 503;

    for (uint32_t i = 0; i < REST_COUNT(statuses); i++)
        if (statuses[i].rc == rc)
            status = statuses[i].status;
    return rest_fail(call, status, "The files cannot be read: %s.",
                     err->text[0] ? err->text : error_text(rc));
}

/* NULL: the call has failed. */
static const Rs__RecoveryPoint *find_readable(struct rest_call *call)
{
    const struct mirror_record *record = point_find_available(call, call->param[0], "read");

    return record ? POINT_OF(record) : NULL;
}

WAITS static int list_filesystems(struct rest_call *call)
{
    const Rs__RecoveryPoint *point = find_readable(call);
    const json_t *filesystems = NULL;
    struct file_session *session;
    struct error err = {0};

    if (point == NULL)
        return call->status;
    int rc = file_session_enter(recovery_of(call), point, &session, &err);
    if (rc)
        return fail_files(call, rc, &err);
    rc =
        file_session_await(session, env_now(call->rest->env) + FIRST_WAIT_MS * NS_PER_MS, &filesystems, &err);
    json_t *shown = rc ? json_array() : json_deep_copy(filesystems);
    file_session_leave(session);
    if (rc && rc != -EAGAIN) {
        json_decref(shown);
        return fail_files(call, rc, &err);
    }
    return rest_answer(call,
                       json_pack("{s:s, s:o}", "status", rc ? "starting" : "ready", "filesystems", shown));
}

/* --- Requests about a path. --- */

/* A file's name is any bytes but NUL, in no particular encoding. */
static int take_parameter(struct rest_call *call, const char *name, char *to, size_t room)
{
    struct slice value = http_query(call->rq, name);

    if (value.size >= room || (value.size && memchr(value.data, '\0', value.size)))
        return rest_fail(call, 400, "The parameter '%s' has at most %zu bytes, and no NUL.", name, room - 1);
    if (value.size)
        memcpy(to, value.data, value.size);
    return 0;
}

static int read_request(struct rest_call *call, struct file_request *request)
{
    struct slice limit = http_query(call->rq, "limit");
    uint64_t count = FILE_PAGE_MAX;

    if (take_parameter(call, "filesystem", request->filesystem, sizeof request->filesystem) ||
        take_parameter(call, "path", request->path, sizeof request->path) ||
        take_parameter(call, "marker", request->marker, sizeof request->marker))
        return call->status;
    if (request->filesystem[0] == '\0' || request->path[0] != '/')
        return rest_fail(call, 400, "The request needs a 'filesystem', and a 'path' that begins with '/'.");
    if (limit.data && (!slice_u64(limit, &count) || count == 0))
        return rest_fail(call, 400, "The parameter 'limit' is a positive number.");
    request->limit = count < FILE_PAGE_MAX ? (uint32_t)count : FILE_PAGE_MAX;
    return 0;
}

typedef WAITS int (*path_work)(struct rest_call *call, struct file_session *session,
                               struct file_request *request, struct arena *arena, struct error *err);

WAITS static int serve_path(struct rest_call *call, path_work work)
{
    struct file_request *request = arena_new(call->arena, struct file_request);
    const Rs__RecoveryPoint *point = find_readable(call);
    const json_t *filesystems;
    struct file_session *session;
    struct error err = {0};
    struct arena arena;

    if (point == NULL)
        return call->status;
    if (request == NULL)
        return rest_no_memory(call);
    *request = (struct file_request){0};
    if (read_request(call, request))
        return call->status;
    int rc = file_session_enter(recovery_of(call), point, &session, &err);
    if (rc)
        return fail_files(call, rc, &err);
    arena_init(&arena, REPLY_ARENA_BYTES);
    rc = file_session_await(session, env_now(call->rest->env) + FILE_START_S * NS_PER_S, &filesystems, &err);
    if (rc == 0)
        rc = work(call, session, request, &arena, &err);
    arena_done(&arena);
    file_session_leave(session);
    return rc ? fail_files(call, rc, &err) : 0;
}

WAITS static int answer_directory(struct rest_call *call, struct file_session *session,
                                  struct file_request *request, struct arena *arena, struct error *err)
{
    struct slice reply;

    request->operation = FILE_LIST;
    int rc = file_session_call(session, request, arena, &reply, err);
    if (rc)
        return rc;
    json_t *page = json_loadb((const char *)reply.data, reply.size, 0, NULL);
    if (json_is_array(json_object_get(page, "files")))
        return rest_answer(call, page);
    json_decref(page);
    return error_set(err, -E_UNAVAILABLE, "the file reader sent no listing");
}

WAITS static int begin_download(struct http_request *rq, const char *path, uint64_t size)
{
    struct slice name = http_quote(&rq->arena, slice_str(strrchr(path, '/') + 1), "");

    if (name.data == NULL)
        return -ENOMEM;
    http_reply_begin(rq, 200);
    http_reply_header(rq, "Content-Type", SLICE("application/octet-stream"));
    http_reply_header(rq, "X-Content-Type-Options", SLICE("nosniff"));
    http_reply_headerf(rq, "Content-Disposition", "attachment; filename*=UTF-8''%.*s", (int)name.size,
                       name.data);
    return http_reply_stream(rq, size);
}

/* The reader is asked piece by piece, so a slow client holds up no other. */
WAITS static int answer_file(struct rest_call *call, struct file_session *session,
                             struct file_request *request, struct arena *arena, struct error *err)
{
    struct slice reply;
    uint64_t size;

    request->operation = FILE_SIZE;
    int rc = file_session_call(session, request, arena, &reply, err);
    if (rc)
        return rc;
    if (reply.size != sizeof size)
        return error_set(err, -E_UNAVAILABLE, "the file reader sent no size");
    memcpy(&size, reply.data, sizeof size);
    if (size > DOWNLOAD_MAX)
        return error_set(err, -E_LIMIT, "the file is larger than 1 TiB; restore its disk instead");
    request->operation = FILE_READ;
    do {
        arena_reset(arena);
        rc = file_session_call(session, request, arena, &reply, err);
        if (rc == 0 && (reply.size > size - request->offset || (reply.size == 0 && size > 0)))
            rc = error_set(err, -E_CORRUPT, "the file has another length than its file system says");
        if (rc == 0 && request->offset == 0)
            rc = begin_download(call->rq, request->path, size);
        if (rc == 0)
            rc = http_reply_write(call->rq, reply);
        request->offset += rc ? 0 : reply.size;
    } while (rc == 0 && request->offset < size);
    if (!http_reply_begun(call->rq))
        return rc;
    if (rc)
        http_reply_abort(call->rq);
    else
        http_reply_end(call->rq);
    return 0;
}

WAITS static int list_files(struct rest_call *call)
{
    return serve_path(call, answer_directory);
}

WAITS static int download_file(struct rest_call *call)
{
    return serve_path(call, answer_file);
}

/* Readers see records but no data, so these take a member, as a restore does. */
static const struct rest_route routes[] = {
    {"recovery_point:get_files", "GET", "/recovery-points/{id}/filesystems", POLICY_MEMBER, list_filesystems,
     .status = 200},
    {"recovery_point:get_files", "GET", "/recovery-points/{id}/files", POLICY_MEMBER, list_files,
     .status = 200},
    {"recovery_point:download_file", "GET", "/recovery-points/{id}/download/{name}", POLICY_MEMBER,
     download_file, .status = 200},
};
const struct rest_routes recovery_file_routes = {routes, REST_COUNT(routes)};
