/* proxy/backup/target/upload.c - see upload.h. */
#include "proxy/backup/target/upload.h"

#include <assert.h>
#include <stdio.h>

#include "base/text.h"
#include "proxy/aws/xml.h"

enum { ABORT_MS = 5000 };

/* The text of the next such element in '*xml', which moves past it. */
static bool next_element(struct slice *xml, struct slice open, struct slice *ret_text)
{
    const uint8_t *at = xml->size ? memmem(xml->data, xml->size, open.data, open.size) : NULL;

    if (at == NULL)
        return false;
    *xml = slice_from(*xml, (size_t)(at - xml->data) + open.size);
    *ret_text = slice_cut(xml, '<');
    return ret_text->size > 0;
}

/* Best effort: an upload that stays only wastes space. */
WAITS static void abort_upload(struct target_upload *u, struct slice id)
{
    struct http_query query = {SLICE("uploadId"), id};
    struct target_call call = {.method = "DELETE",
                               .key = u->name,
                               .query = &query,
                               .query_count = 1,
                               .attempts = 1,
                               .deadline = env_now(u->target->env) + ABORT_MS * NS_PER_MS};
    struct target_answer answer;

    (void)target_pool_call(u->target, &call, u->arena, &answer, &(struct error){0});
}

/* Uploads of this object by a process that died, or that lost its lock and must not finish. */
WAITS static void abort_earlier_uploads(struct target_upload *u)
{
    const Rs__Target *record = target_find(u->target->targets, u->target->name);
    char *key = record ? arena_printf(u->arena, "%s%.*s", record->prefix, SLICE_ARG(u->name)) : NULL;
    struct http_query query[] = {{SLICE("prefix"), slice_str(key)}, {SLICE("uploads"), SLICE("")}};
    struct target_call call = {.method = "GET", .query = query, .query_count = 2, .attempts = 1};
    struct target_answer answer;
    struct slice id;

    if (key == NULL || target_pool_call(u->target, &call, u->arena, &answer, &(struct error){0}))
        return;
    while (next_element(&answer.body, SLICE("<UploadId>"), &id))
        abort_upload(u, id);
}

WAITS static int begin_upload(struct target_upload *u, struct error *err)
{
    struct http_query query = {SLICE("uploads"), SLICE("")};
    struct target_call call = {.method = "POST", .key = u->name, .query = &query, .query_count = 1};
    struct target_answer answer;

    abort_earlier_uploads(u);
    int rc = target_pool_call(u->target, &call, u->arena, &answer, err);
    if (rc == 0 && !next_element(&answer.body, SLICE("<UploadId>"), &u->id))
        return error_set(err, -E_SYNTAX, "the target started a multipart upload without an ID");
    return rc;
}

/* A target that restarts may forget an upload. That is no missing object: the part is sent again. */
static int upload_result(struct target_upload *u, int rc)
{
    u->forgotten = rc == -ENOENT;
    return rc == -ENOENT ? -E_UNAVAILABLE : rc;
}

struct part {
    struct target_upload *upload;
    uint32_t index;
    struct slice bytes;
};

WAITS static int send_part(struct part *part, struct error *err)
{
    struct target_upload *u = part->upload;
    char number[sizeof "4294967295"];
    struct target_answer answer;

    assert(part->index < TARGET_PARTS_MAX);
    snprintf(number, sizeof number, "%u", part->index + 1);
    struct http_query query[] = {{SLICE("partNumber"), slice_str(number)}, {SLICE("uploadId"), u->id}};
    struct target_call call = {
        .method = "PUT", .key = u->name, .query = query, .query_count = 2, .body = part->bytes};
    int rc = target_pool_call(u->target, &call, u->arena, &answer, err);
    if (rc)
        return upload_result(u, rc);
    const char *etag = target_answer_header(&answer, "etag");
    if (etag[0] == '\0' || strpbrk(etag, "<>&"))
        return error_set(err, -E_SYNTAX, "the target took a part of an upload without a valid ETag");
    u->etag[part->index] = etag;
    return 0;
}

int target_upload_add(struct target_upload *u, struct slice bytes, struct error *err)
{
    int rc = u->id.size ? 0 : begin_upload(u, err);

    if (rc == 0)
        rc = send_part(&(struct part){.upload = u, .index = u->count, .bytes = bytes}, err);
    u->count += rc == 0;
    return rc;
}

int target_upload_put(struct target_upload *u, uint32_t index, struct slice bytes, struct error *err)
{
    assert(u->id.size && index < u->count);
    return send_part(&(struct part){.upload = u, .index = index, .bytes = bytes}, err);
}

WAITS static int send_and_free_part(void *arg, struct error *err)
{
    struct part *part = arg;
    struct target_upload *u = part->upload;
    int rc = part->index ? event_wait(&u->begun, TASK_FOREVER) : begin_upload(u, err);

    if (rc == 0) {
        event_set(&u->begun);
        rc = send_part(part, err);
    }
    target_pool_give_buffer(u->target, (uint8_t *)part->bytes.data);
    return rc;
}

int target_upload_start(struct target_upload *u, struct transfer *transfer, uint8_t *bytes, size_t size,
                        struct error *err)
{
    struct part *part = arena_new(u->arena, struct part);

    if (part == NULL) {
        target_pool_give_buffer(u->target, bytes);
        return error_set(err, -ENOMEM, "no memory");
    }
    *part = (struct part){.upload = u, .index = u->count++, .bytes = slice_of(bytes, size)};
    int rc = transfer_start(transfer, size, send_and_free_part, part, err);
    if (rc)
        target_pool_give_buffer(u->target, bytes);
    return rc;
}

int target_upload_complete(struct target_upload *u, struct error *err)
{
    struct text xml = {.limit = TARGET_PART_BYTES};
    struct http_query query = {SLICE("uploadId"), u->id};
    struct target_answer answer;

    text_lit(&xml, "<CompleteMultipartUpload xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">");
    for (uint32_t i = 0; i < u->count; i++) {
        assert(u->etag[i]);
        text_lit(&xml, "<Part><PartNumber>");
        text_number(&xml, i + 1);
        text_lit(&xml, "</PartNumber><ETag>");
        text_add(&xml, slice_str(u->etag[i]));
        text_lit(&xml, "</ETag></Part>");
    }
    text_lit(&xml, "</CompleteMultipartUpload>");
    struct target_call call = {
        .method = "POST", .key = u->name, .query = &query, .query_count = 1, .body = text_slice(&xml)};
    int rc = xml.failed ? -ENOMEM : target_pool_call(u->target, &call, u->arena, &answer, err);
    text_done(&xml);
    if (rc == 0)
        u->id = SLICE_NONE;
    return upload_result(u, rc);
}

int target_upload_finish(struct target_upload *u, struct slice bytes, struct error *err)
{
    struct target_call call = {.method = "PUT", .key = u->name, .body = bytes};
    struct target_answer answer;

    if (u->count == 0)
        return upload_result(u, target_pool_call(u->target, &call, u->arena, &answer, err));
    int rc = u->has_last ? 0 : target_upload_add(u, bytes, err);
    u->has_last = rc == 0;
    return rc ? rc : target_upload_complete(u, err);
}

void target_upload_end(struct target_upload *u)
{
    if (u->id.size)
        abort_upload(u, u->id);
}

WAITS static void abort_old_uploads(struct target_client *client, const char *folder, uint64_t before_us,
                                    struct arena *arena)
{
    struct slice root = arena_dup(arena, slice_str(target_client_record(client)->prefix));
    struct slice start = slice_str(arena_printf(arena, "%.*s%s", SLICE_ARG(root), folder));
    const struct http_query query[] = {{SLICE("prefix"), start}, {SLICE("uploads"), SLICE("")}};
    struct target_call call = {.method = "GET", .query = query, .query_count = 2, .attempts = 1};
    struct target_answer answer;
    struct xml_node *list;
    struct error ignored;

    if (start.size == 0 || target_call(client, &call, arena, &answer, &ignored) ||
        xml_parse(arena, answer.body, "ListMultipartUploadsResult", &list, NULL))
        return;
    for (const struct xml_node *upload = xml_child(list, "Upload"); upload; upload = xml_again(upload)) {
        const struct http_query id = {SLICE("uploadId"), xml_word(upload, "UploadId")};
        struct slice key = xml_word(upload, "Key");
        uint64_t began_us;

        if (id.value.size == 0 || !slice_starts(key, start) ||
            !time_parse(xml_word(upload, "Initiated"), &began_us) || began_us >= before_us)
            continue;
        call = (struct target_call){
            .method = "DELETE", .key = slice_from(key, root.size), .query = &id, .query_count = 1};
        if (target_call(client, &call, arena, &answer, &ignored))
            return;
    }
}

void target_abort_old_uploads(struct target_client *client, const char *folder, uint64_t before_us)
{
    struct arena arena;

    arena_init(&arena, XML_ARENA_BYTES);
    abort_old_uploads(client, folder, before_us, &arena);
    arena_done(&arena);
}
