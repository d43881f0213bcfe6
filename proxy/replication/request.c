/* The requests of a look; see look.h. */
#include "proxy/object/manifest.h"
#include "proxy/replication/look.h"
#include "storage/blob/blob_lifetime.h"

const char *replication_project(struct slice account, struct arena *arena)
{
    (void)slice_cut(&account, '_');
    return arena_str(arena, account);
}

void look_saw(struct look *look, const Rs__ObjectMeta *meta)
{
    for (struct look_cause *cause = look->causes; cause && meta->replication; cause = cause->next) {
        if (cause->event->sequencer != meta->replication->change)
            continue;
        cause->seen = true;
        cause->met = cause->event->sequencer != 0; /* A walk means every version. */
    }
}

bool look_is_etag_of(const Rs__ObjectMeta *meta, struct slice shown)
{
    struct slice etag;
    char hex[33];

    if (shown.size >= 2 && shown.data[0] == '"' && shown.data[shown.size - 1] == '"')
        shown = slice_of(shown.data + 1, shown.size - 2);
    object_etag(meta, hex, &etag);
    return shown.size > 0 && slice_equal_nocase(shown, etag);
}

int look_refuse(struct look *look, int code, const char *why)
{
    look->blame = BLAME_REFUSED;
    return error_set(&look->err, code, "%s", why);
}

int look_connect(struct look *look)
{
    struct targets *targets = look->target->options->targets;
    const char *project = replication_project(look->container->account, &look->arena);

    if (!project)
        return -ENOMEM;
    if (target_authorize(targets, look->target->name, project, NULL) != 0)
        return look_refuse(look, -E_FORBIDDEN, "the target does not exist, or the project may not use it");
    return *look->client
               ? 0
               : target_client_open(targets, look->env, look->target->name, look->client, &look->err);
}

struct look_request *look_request(struct look *look, const char *method, const char *bucket, struct slice key)
{
    struct look_request *request = arena_new(&look->arena, struct look_request);

    if (!request)
        return NULL;
    request->look = look;
    request->call = (struct target_call){.method = method,
                                         .bucket = bucket,
                                         .key = key,
                                         .query = request->query,
                                         .headers = request->headers,
                                         .ctx = request,
                                         .body_max = LOOK_SMALL_BYTES,
                                         .attempts = 1};
    return request;
}

void look_header(struct look_request *request, const char *name, struct slice value)
{
    if (!request || value.size == 0)
        return;
    const char *text = arena_str(&request->look->arena, value);
    if (!name || !text || request->call.header_count == LOOK_HEADERS_MAX)
        request->failed = -ENOMEM;
    else
        request->headers[request->call.header_count++] = (struct target_header){name, text};
}

void look_items(struct look_request *request, const char *prefix, Rs__MetaItem *const *items, size_t count)
{
    for (size_t i = 0; request && i < count; i++) {
        const char *name =
            arena_printf(&request->look->arena, "%s%.*s", prefix, SLICE_ARG(pb_slice(items[i]->name)));
        look_header(request, name, items[i]->value.len ? pb_slice(items[i]->value) : SLICE(" "));
    }
}

void look_query(struct look_request *request, const char *name, struct slice value)
{
    if (request)
        request->query[request->call.query_count++] = (struct http_query){slice_str(name), value};
}

WAITS static int next_bytes(void *ctx, uint64_t offset, struct slice *ret_bytes, struct error *err)
{
    struct look_request *request = ctx;
    struct look *look = request->look;
    int rc = 0;

    if (!request->open || offset != request->at) {
        object_body_close(&request->body);
        rc = object_body_open(look->objects, request->object, request->first + offset,
                              request->call.size - offset,
                              env_now(look->env) + BLOB_TRANSFER_MAX_S * NS_PER_S, &request->body, err);
        request->open = rc == 0;
    }
    if (rc == 0)
        rc = object_body_next(&request->body, ret_bytes, err);
    if (rc == 0)
        request->at = offset + ret_bytes->size;
    request->failed = rc;
    return rc;
}

int look_append(void *ctx, struct slice bytes)
{
    uint8_t **at = ctx;

    *at = slice_put(*at, bytes);
    return 0;
}

int look_body(struct look_request *request, const struct object *object, uint64_t offset, uint64_t size)
{
    if (!request)
        return -ENOMEM;
    struct look *look = request->look;
    if (size > LOOK_SMALL_BYTES) {
        request->object = object;
        request->first = offset;
        request->call.size = size;
        request->call.source = next_bytes;
        return look->may_stream ? 0 : -EFBIG;
    }
    uint8_t *at = arena_alloc(&look->arena, size + 1);
    if (!at)
        return -ENOMEM;
    request->call.body = slice_of(at, size);
    return object_send(look->objects, object, offset, size, look_deadline(look), look_append, &at,
                       &look->err);
}

int look_send(struct look_request *request)
{
    if (!request || request->failed)
        return -ENOMEM;
    struct look *look = request->look;
    look->blame = BLAME_HERE;
    if (env_now(look->env) > look->target->leased_until)
        return error_set(&look->err, -ETIMEDOUT, "the lease of the queue has run out");
    int rc = look_connect(look);
    if (rc)
        return rc;
    rc = target_call(*look->client, &request->call, &look->arena, &request->answer, &look->err);
    object_body_close(&request->body);
    look->target->answers += request->answer.status && rc != -E_UNAVAILABLE;
    if (rc && !request->failed && rc != -ECANCELED && rc != -ENOMEM)
        look->blame = rc == -E_UNAVAILABLE || rc == -ETIMEDOUT ? BLAME_UNREACHABLE : BLAME_REFUSED;
    return rc;
}
