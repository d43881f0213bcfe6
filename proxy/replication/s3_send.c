/* One version as S3 requests; see look.h. */
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/hex.h"
#include "base/words.h"
#include "proxy/aws/auth.h"
#include "proxy/aws/xml.h"
#include "proxy/kms/objects.h"
#include "proxy/object/checksum.h"
#include "proxy/object/manifest.h"
#include "proxy/object/symlink.h"
#include "proxy/replication/look.h"
#include "storage/blob/blob_lifetime.h"

#define SINGLE_PUT_MAX (UINT64_C(5) << 30)
#define SSE "x-amz-server-side-encryption"

enum {
    PART_BYTES = 8 * 1024 * 1024, /* Of an object that has no parts of its own; it is in memory. */
    PART_BYTES_MAX = 64 * 1024 * 1024,
    TABLE_ARENA_BYTES = 32 * 1024 * 1024,
    DOCUMENT_BYTES = 64 * 1024,
    REMOTE_VERSION_MAX = 1024
};

/* A version on its way. */
struct sending {
    struct s3_copy *copy;
    struct look *look;
    const Rs__ObjectMeta *meta, *shown; /* The second is a symlink's target's. */
    struct manifest_access access;
    enum encryption_kind encryption; /* Of the replica. */
    struct manifest manifest;        /* What a Swift large object or symlink stands for. */
    uint64_t size;
    enum checksum_kind checksum;
    struct text parts; /* CompleteMultipartUpload */
    bool resuming;     /* The target has had every part so far. */
    bool opaque_etags; /* The ETags of its parts are no MD5s, as under a KMS key. */
};

struct look_request *s3_copy_request(struct s3_copy *copy, const char *method)
{
    struct look_request *request = look_request(copy->look, method, copy->rule->bucket, copy->look->name);

    look_header(request, "x-amz-expected-bucket-owner", slice_str(copy->rule->account));
    return request;
}

static void add_origin(struct look_request *request, const struct s3_copy *copy, uint64_t time_us)
{
    char text[VERSION_TEXT_MAX + 24];

    snprintf(text, sizeof text, "%s %llu", copy->id, (unsigned long long)time_us);
    look_header(request, REPLICA_HEADER, slice_str(text));
}

/* A Ringstack refuses the ID of a deleted version for as long as it remembers the deletion. */
static bool was_deleted_there(const struct look_request *request)
{
    return request && request->answer.status == 404 && strcmp(request->answer.code, "NoSuchVersion") == 0;
}

/* --- Reading here --- */

WAITS static int open_key(void *ctx, const struct container *container, struct object *object,
                          struct arena *arena)
{
    struct sending *s = ctx;
    const struct replicator_options *options = s->look->target->options;
    const Rs__Encryption *record = object->meta->encryption;

    if (!record || record->kind != ENCRYPTION_KMS)
        return 0;
    if (!s->copy->rule->kms_key[0])
        return look_refuse(s->look, -E_FORBIDDEN, "no rule selects objects that are encrypted with KMS keys");
    /* A member of the project has asked for this in the rule. */
    struct identity_context *member = arena_new(arena, struct identity_context);
    const char *project = replication_project(container->account, arena);
    if (!member || !project)
        return -ENOMEM;
    snprintf(member->project_id, sizeof member->project_id, "%s", project);
    snprintf(member->roles[member->role_count++], sizeof member->roles[0], "member");
    struct kms_caller caller = {.rules = identity_policy(options->identity), .who = member, .s3 = true};
    int rc = kms_object_key(options->kms, &caller, container, object->name, record, arena, &object->given_key,
                            &s->look->err);
    if (rc > 0)
        s->look->blame = BLAME_REFUSED;
    return rc > 0 ? -E_FORBIDDEN : rc;
}

/* Whoever stored a static manifest could read its segments. Nobody vouches for what other objects point to. */
WAITS static int open_segments(void *ctx, struct slice account, struct slice name, bool listing, bool fresh,
                               struct container **ret_container)
{
    struct sending *s = ctx;
    const struct container *own = s->look->container;
    bool related = name.data && slice_starts(name, own->name) &&
                   (name.size == own->name.size || slice_is(slice_from(name, own->name.size), "_segments"));

    (void)listing;
    if ((account.size && !slice_equal(account, own->account)) || (!related && !s->meta->manifest))
        return -E_FORBIDDEN;
    return container_open(s->look->objects, own->account, name, fresh, look_deadline(s->look), ret_container,
                          &s->look->err);
}

/* The replica has the bytes of all segments, so it gets the strongest encryption of any. */
static int raise_encryption(void *ctx, const struct container *container, struct slice name,
                            const Rs__ObjectMeta *meta)
{
    struct sending *s = ctx;
    uint32_t kind = meta->encryption ? meta->encryption->kind : meta->segments_encryption;

    (void)container, (void)name;
    if (kind > s->encryption)
        s->encryption = (enum encryption_kind)kind;
    return 0;
}

/* Segments that are missing or forbidden are the owner's to mend. */
static int blame_segments(struct sending *s, int rc)
{
    if (rc != -E_CONFLICT && rc != -E_FORBIDDEN && rc != -ENOENT && rc != -E_UNAUTHORIZED)
        return rc;
    return look_refuse(s->look, -E_SYNTAX, "what a Swift large object or symlink points to cannot be read");
}

WAITS static int open_content(struct sending *s)
{
    struct look *look = s->look;
    struct object *object = &s->copy->object;
    int64_t deadline = env_now(look->env) + BLOB_TRANSFER_MAX_S * NS_PER_S;
    bool link = symlink_of(s->meta).target.size > 0;
    struct slice where;

    if (s->meta->encryption && s->meta->encryption->kind == ENCRYPTION_CUSTOMER)
        return -ENOTSUP;
    s->encryption = s->meta->encryption ? (enum encryption_kind)s->meta->encryption->kind : ENCRYPTION_NONE;
    int rc = open_key(s, look->container, object, &look->arena);
    if (rc || (!link && manifest_kind(s->meta) == MANIFEST_NONE))
        return rc;
    s->access = (struct manifest_access){
        .open = open_segments, .may_read = raise_encryption, .open_key = open_key, .ctx = s};
    if (link)
        rc = manifest_open_link(look->objects, &s->access, object, true, deadline, &s->manifest, &look->err);
    else if (stored_name_decode(&look->arena, manifest_where(s->meta), &where) == 0)
        rc =
            manifest_open(look->objects, &s->access, object, where, true, deadline, &s->manifest, &look->err);
    else
        rc = -E_CONFLICT;
    if (rc) {
        s->manifest = (struct manifest){0};
        return blame_segments(s, rc);
    }
    s->size = s->manifest.size;
    s->checksum = CHECKSUM_NONE;
    if (link)
        s->shown = s->manifest.target.meta;
    return blame_segments(s, manifest_visit_segments(&s->manifest, &look->err));
}

WAITS static int read_content(struct sending *s, uint64_t offset, uint64_t size, uint8_t *buffer)
{
    struct look *look = s->look;

    if (s->manifest.kind != MANIFEST_NONE)
        return blame_segments(s, manifest_send(&s->manifest, offset, size, look_append, &buffer, &look->err));
    return object_send(look->objects, &s->copy->object, offset, size,
                       env_now(look->env) + BLOB_TRANSFER_MAX_S * NS_PER_S, look_append, &buffer, &look->err);
}

/* --- Headers --- */

static void add_tags(struct look_request *request, const Rs__ObjectMeta *meta, struct arena *arena)
{
    struct text text = {.limit = DOCUMENT_BYTES};

    for (size_t i = 0; i < meta->n_tags; i++) {
        struct slice name = http_quote(arena, pb_slice(meta->tags[i]->name), "");
        struct slice value = http_quote(arena, pb_slice(meta->tags[i]->value), "");
        text.failed = text.failed || !name.data || (meta->tags[i]->value.len && !value.data);
        text_add(&text, i ? SLICE("&") : SLICE(""));
        text_add(&text, name);
        text_lit(&text, "=");
        text_add(&text, value);
    }
    look_header(request, text.failed ? NULL : "x-amz-tagging", text_slice(&text));
    text_done(&text);
}

/* NULL: none is in force. A target refuses a date in the past. */
static const char *retention_of(const struct look *look, const Rs__ObjectMeta *meta, char ret_until[40])
{
    if (meta->lock_mode == LOCK_NONE || meta->retain_until_us <= event_now_us(look->target->options->queues))
        return NULL;
    s3_iso_time(meta->retain_until_us, ret_until);
    return meta->lock_mode == LOCK_COMPLIANCE ? "COMPLIANCE" : "GOVERNANCE";
}

static void describe(struct sending *s, struct look_request *request)
{
    static const char *const kept[] = {"content-encoding",
                                       "content-disposition",
                                       "content-language",
                                       "cache-control",
                                       "expires",
                                       "x-amz-website-redirect-location",
                                       NULL};
    const Rs__ObjectMeta *meta = s->meta;
    const Rs__ReplicationRule *rule = s->copy->rule;
    char until[40];

    add_origin(request, s->copy, meta->modified_us);
    look_header(request, "content-type", pb_slice(s->shown->content_type));
    look_items(request, "x-amz-meta-", s->shown->meta, s->shown->n_meta);
    for (size_t i = 0; i < s->shown->n_headers; i++)
        if (slice_is_one_of(pb_slice(s->shown->headers[i]->name), kept))
            look_items(request, "", &s->shown->headers[i], 1);
    add_tags(request, meta, &s->look->arena);
    look_header(request, "x-amz-storage-class", slice_str(rule->storage_class));
    const char *mode = retention_of(s->look, meta, until);
    if (mode) {
        look_header(request, "x-amz-object-lock-mode", slice_str(mode));
        look_header(request, "x-amz-object-lock-retain-until-date", slice_str(until));
    }
    if (meta->legal_hold)
        look_header(request, "x-amz-object-lock-legal-hold", SLICE("ON"));
    if (s->encryption == ENCRYPTION_NONE)
        return;
    bool kms = s->encryption == ENCRYPTION_KMS;
    look_header(request, SSE, kms ? SLICE("aws:kms") : SLICE("AES256"));
    if (kms)
        look_header(request, SSE "-aws-kms-key-id", slice_str(rule->kms_key));
}

static void add_checksums(struct sending *s, struct look_request *request, struct slice md5,
                          struct slice checksum)
{
    char text[CHECKSUM_TEXT_MAX];

    if (request->call.source && md5.size == 16)
        look_header(request, "content-md5", slice_of(text, base64_encode(text, md5.data, md5.size)));
    if (s->checksum == CHECKSUM_NONE || checksum.size == 0)
        return;
    char *name = text_lower(arena_printf(&s->look->arena, "x-amz-checksum-%s", checksum_name(s->checksum)));
    checksum_text(text, checksum, 0);
    look_header(request, name, slice_str(text));
}

/* CompleteMultipartUpload has the ETag in its body. */
static struct slice etag_given(struct look_request *request)
{
    struct xml_node *root;

    if (request->answer.body.size &&
        xml_parse(&request->look->arena, request->answer.body, NULL, &root, NULL) == 0)
        return xml_word(root, "ETag");
    return slice_str(target_answer_header(&request->answer, "etag"));
}

/* Sends the request that makes the version. */
WAITS static int commit(struct s3_copy *copy, struct look_request *request)
{
    int rc = look_send(request);

    if (was_deleted_there(request) && !meta_is_replica(copy->object.meta))
        return look_refuse(copy->look, -E_SYNTAX, "the version was lately deleted at the destination");
    if (was_deleted_there(request)) { /* Perhaps by its owner, in the cluster that it came from. */
        copy->remote = copy->id;
        return 0;
    }
    if (rc)
        return rc;
    const char *version = target_answer_header(&request->answer, "x-amz-version-id");
    if (strcmp(version, "null") == 0 || (!version[0] && !copy->object.meta->delete_marker))
        return s3_refuse_unversioned(copy);
    if (strlen(version) > REMOTE_VERSION_MAX)
        return -ENOTSUP;
    if (version[0])
        s3_note_versioned(copy);
    copy->remote = version[0] ? version : "null";
    copy->other_etag =
        !copy->object.meta->delete_marker && !look_is_etag_of(copy->object.meta, etag_given(request));
    return 0;
}

WAITS static int send_single(struct sending *s)
{
    struct look_request *request = s3_copy_request(s->copy, "PUT");
    bool own_bytes = s->manifest.kind == MANIFEST_NONE;
    uint8_t *buffer = own_bytes ? NULL : malloc(s->size + 1);
    int rc = -ENOMEM;

    if (request && own_bytes) {
        rc = look_body(request, &s->copy->object, 0, s->size);
        add_checksums(s, request, pb_slice(s->meta->etag), pb_slice(s->meta->checksum));
    } else if (request && buffer) {
        rc = read_content(s, 0, s->size, buffer);
        request->call.body = slice_of(buffer, s->size);
    }
    describe(s, request);
    if (rc == 0)
        rc = commit(s->copy, request);
    free(buffer);
    return rc;
}

/* --- Multipart uploads --- */

WAITS static int create_upload(struct sending *s)
{
    struct look_request *request = s3_copy_request(s->copy, "POST");
    struct xml_node *root;

    look_query(request, "uploads", SLICE(""));
    describe(s, request);
    if (s->checksum != CHECKSUM_NONE) {
        look_header(request, "x-amz-checksum-algorithm", slice_str(checksum_name(s->checksum)));
        look_header(request, "x-amz-checksum-type",
                    s->meta->checksum_composite ? SLICE("COMPOSITE") : SLICE("FULL_OBJECT"));
    }
    int rc = look_send(request);
    if (rc)
        return rc;
    if (xml_parse(&s->look->arena, request->answer.body, NULL, &root, NULL) ||
        !xml_word(root, "UploadId").size)
        return look_refuse(s->look, -E_CORRUPT, "the target's answer has no UploadId");
    s->copy->upload = arena_str(&s->look->arena, xml_word(root, "UploadId"));
    return s->copy->upload ? 0 : -ENOMEM;
}

/* ListParts for the first part from 'number' on. */
WAITS static int list_part(struct sending *s, uint32_t number, struct xml_node **ret_root)
{
    struct look_request *request = s3_copy_request(s->copy, "GET");
    char marker[16];

    snprintf(marker, sizeof marker, "%u", number - 1);
    look_query(request, "max-parts", SLICE("1"));
    look_query(request, "part-number-marker", slice_str(marker));
    look_query(request, "uploadId", slice_str(s->copy->upload));
    int rc = look_send(request);
    if (rc == 0 && xml_parse(&s->look->arena, request->answer.body, "ListPartsResult", ret_root, NULL))
        return look_refuse(s->look, -E_CORRUPT, "the target's answer is no list of parts");
    return rc;
}

static bool is_md5_of(struct slice etag, const Rs__PartEntry *part, struct slice bytes)
{
    uint8_t md5[EVP_MAX_MD_SIZE];
    char hex[2 * EVP_MAX_MD_SIZE + 1];
    unsigned size = 0;

    if (etag.size == 0)
        return false;
    if (!bytes.data)
        return part->etag.len == 16 &&
               memmem(etag.data, etag.size, hex, hex_encode(hex, part->etag.data, part->etag.len));
    return EVP_Digest(bytes.data, bytes.size, md5, &size, EVP_md5(), NULL) &&
           memmem(etag.data, etag.size, hex, hex_encode(hex, md5, size));
}

/* Ends 'resuming' unless the target has a part of that number and size. */
WAITS static int find_part(struct sending *s, const Rs__PartEntry *part, struct slice *ret_etag)
{
    struct xml_node *root = NULL;
    uint64_t number, size;
    int rc = list_part(s, part->number, &root);
    const struct xml_node *found = rc ? NULL : xml_child(root, "Part");

    *ret_etag = found ? xml_word(found, "ETag") : SLICE_NONE;
    s->resuming = ret_etag->size && slice_u64(xml_word(found, "PartNumber"), &number) &&
                  number == part->number && slice_u64(xml_word(found, "Size"), &size) && size == part->size;
    return rc;
}

WAITS static int upload_part(struct sending *s, const Rs__PartEntry *part, uint64_t offset,
                             struct slice bytes, struct slice *ret_etag)
{
    struct look_request *request = s3_copy_request(s->copy, "PUT");
    char number[16];

    if (!request)
        return -ENOMEM;
    snprintf(number, sizeof number, "%u", part->number);
    look_query(request, "partNumber", slice_str(number));
    look_query(request, "uploadId", slice_str(s->copy->upload));
    int rc = bytes.data ? 0 : look_body(request, &s->copy->object, offset, part->size);
    if (rc)
        return rc;
    if (bytes.data)
        request->call.body = bytes;
    request->call.attempts = TARGET_ATTEMPTS;
    add_checksums(s, request, pb_slice(part->etag), pb_slice(part->checksum));
    rc = look_send(request);
    if (rc == 0)
        *ret_etag = slice_str(target_answer_header(&request->answer, "etag"));
    return rc;
}

/* Where ETags tell nothing, the size has to do. A version's own bytes never change, but a manifest's segments may. */
WAITS static int replace_if_different(struct sending *s, const Rs__PartEntry *part, uint64_t offset,
                                      struct slice bytes, struct slice *io_etag)
{
    if (is_md5_of(*io_etag, part, bytes) || (s->opaque_etags && s->manifest.kind == MANIFEST_NONE))
        return 0;
    int rc = upload_part(s, part, offset, bytes, io_etag);
    s->opaque_etags = rc == 0 && !is_md5_of(*io_etag, part, bytes);
    return rc;
}

/* From the object if 'bytes' has none. */
WAITS static int send_part(struct sending *s, const Rs__PartEntry *part, uint64_t offset, struct slice bytes)
{
    struct look *look = s->look;
    struct arena of_version = look->arena;
    struct slice etag = SLICE_NONE;
    char text[CHECKSUM_TEXT_MAX], element[32];

    arena_init(&look->arena, ARENA_LIMIT_DEFAULT);
    int rc = s->resuming ? find_part(s, part, &etag) : 0;
    if (rc == 0 && s->resuming)
        rc = replace_if_different(s, part, offset, bytes, &etag);
    else if (rc == 0)
        rc = upload_part(s, part, offset, bytes, &etag);
    if (rc == 0) {
        xml_open(&s->parts, "Part");
        xml_leaf_number(&s->parts, "PartNumber", part->number);
        xml_leaf(&s->parts, "ETag", etag);
        if (s->checksum != CHECKSUM_NONE) {
            checksum_text(text, pb_slice(part->checksum), 0);
            snprintf(element, sizeof element, "Checksum%s", checksum_name(s->checksum));
            xml_leaf(&s->parts, element, slice_str(text));
        }
        xml_close(&s->parts, "Part");
    }
    arena_done(&look->arena);
    look->arena = of_version;
    return rc;
}

/* The same parts give the same ETag. */
WAITS static int send_own_parts(struct sending *s)
{
    struct look *look = s->look;
    Rs__PartTable *table = NULL;
    struct arena arena;
    uint64_t offset = 0;

    arena_init(&arena, TABLE_ARENA_BYTES);
    int rc = object_parts(look->objects, &s->copy->object, look_deadline(look), &arena, &table, &look->err);
    for (size_t i = 0; rc == 0 && i < table->n_parts; offset += table->parts[i++]->size)
        rc = send_part(s, table->parts[i], offset, SLICE_NONE);
    arena_done(&arena);
    return rc;
}

static uint64_t part_bytes(uint64_t size)
{
    uint64_t needed = size / PART_NUMBER_MAX + 1;

    return needed > PART_BYTES ? needed : PART_BYTES;
}

WAITS static int send_new_parts(struct sending *s)
{
    Rs__PartEntry part = RS__PART_ENTRY__INIT;
    uint64_t step = part_bytes(s->size);
    uint8_t *buffer = malloc(step);
    int rc = buffer ? 0 : -ENOMEM;

    for (uint64_t offset = 0; rc == 0 && offset < s->size; offset += step) {
        part.number++;
        part.size = s->size - offset < step ? s->size - offset : step;
        rc = read_content(s, offset, part.size, buffer);
        if (rc == 0)
            rc = send_part(s, &part, offset, slice_of(buffer, part.size));
    }
    free(buffer);
    return rc;
}

WAITS static int complete_upload(struct sending *s)
{
    struct look_request *request = s3_copy_request(s->copy, "POST");

    xml_close(&s->parts, "CompleteMultipartUpload");
    if (!request || s->parts.failed)
        return -ENOMEM;
    look_query(request, "uploadId", slice_str(s->copy->upload));
    request->call.body = text_slice(&s->parts);
    int rc = commit(s->copy, request);
    if (rc == 0 && request->answer.status == 200)
        s->copy->upload = NULL;
    return rc;
}

int s3_copy_abort(struct s3_copy *copy)
{
    struct look_request *request = s3_copy_request(copy, "DELETE");

    look_query(request, "uploadId", slice_str(copy->upload));
    int rc = look_send(request);
    int status = request ? request->answer.status : 0;
    if (rc && (status == 0 || status == 408 || status == 429 || (status >= 500 && status != 501)))
        return rc;
    /* It is gone, or never will be. That must not keep the version from being copied. */
    copy->upload = NULL;
    copy->look->blame = BLAME_HERE;
    return 0;
}

/* Keeps the reason of the failure before. */
WAITS static void abort_upload(struct sending *s)
{
    enum look_blame blame = s->look->blame;
    struct error why = s->look->err;

    (void)s3_copy_abort(s->copy);
    s->look->blame = blame;
    s->look->err = why;
}

/* An upload keeps the metadata, tags, lock, class and key of its beginning. 0: no memory. */
static uint64_t stamp_headers(struct sending *s)
{
    struct look_request *request = s3_copy_request(s->copy, "POST");
    uint64_t stamp = 0;

    describe(s, request);
    for (uint32_t i = 0; request && !request->failed && i < request->call.header_count; i++) {
        const struct target_header *header = &request->call.headers[i];

        stamp = XXH3_64bits_withSeed(header->name, strlen(header->name), stamp);
        stamp = XXH3_64bits_withSeed(header->value, strlen(header->value), stamp);
    }
    return stamp;
}

/* Goes on with the upload of an earlier attempt, or else aborts it. */
WAITS static int resume_upload(struct sending *s)
{
    struct xml_node *root = NULL;

    if (s->copy->upload_stamp == 0 || s->copy->upload_stamp != stamp_headers(s))
        return s3_copy_abort(s->copy);
    int rc = list_part(s, 1, &root);
    if (rc)
        return s->look->blame == BLAME_REFUSED ? s3_copy_abort(s->copy) : rc;
    if (!xml_child(root, "Part"))
        return s3_copy_abort(s->copy);
    if (!xml_word(root, "ChecksumAlgorithm").size)
        s->checksum = CHECKSUM_NONE;
    s->resuming = true;
    return 0;
}

WAITS static int send_multipart(struct sending *s, bool own_parts)
{
    if (!own_parts && part_bytes(s->size) > PART_BYTES_MAX)
        return -ENOTSUP;
    if (!own_parts)
        s->checksum = CHECKSUM_NONE;
    int rc = s->copy->upload ? resume_upload(s) : 0;
    if (rc)
        return rc;
    rc = s->resuming ? 0 : create_upload(s);
    if (rc == -E_SYNTAX && s->checksum != CHECKSUM_NONE) { /* Not every server knows every algorithm. */
        s->checksum = CHECKSUM_NONE;
        rc = create_upload(s);
    }
    if (rc)
        return rc;
    xml_begin(&s->parts, "CompleteMultipartUpload");
    s->copy->upload_stamp = stamp_headers(s);
    rc = s->resuming ? 0 : s->copy->store_upload(s->copy->ctx);
    bool noted = rc == 0;
    if (rc == 0)
        rc = own_parts ? send_own_parts(s) : send_new_parts(s);
    if (rc == 0)
        rc = complete_upload(s);
    bool interrupted = noted && rc && rc != -ENOTSUP && s->look->blame != BLAME_REFUSED;
    if (s->copy->upload && !interrupted)
        abort_upload(s);
    return rc;
}

WAITS static int send_content(struct sending *s)
{
    bool own_bytes = s->manifest.kind == MANIFEST_NONE, own_parts = own_bytes && s->meta->upload.len;

    if (s->size > LOOK_SMALL_BYTES && !s->look->may_stream)
        return -EFBIG;
    if (own_parts || s->size > (own_bytes ? SINGLE_PUT_MAX : PART_BYTES))
        return send_multipart(s, own_parts);
    int rc = s->copy->upload ? s3_copy_abort(s->copy) : 0;
    return rc ? rc : send_single(s);
}

int s3_copy_send(struct s3_copy *copy)
{
    const Rs__ObjectMeta *meta = copy->object.meta;
    struct sending s = {.copy = copy,
                        .look = copy->look,
                        .meta = meta,
                        .shown = meta,
                        .size = copy->object.size,
                        .checksum = meta->checksum.len ? meta->checksum_kind : CHECKSUM_NONE,
                        .parts.limit = XML_BYTES_MAX};

    /* A Ringstack refuses the write by itself. A deletion's answer does not show that it has destroyed a copy. */
    int rc = copy->look->target->keeps_ids ? 0 : s3_check_versioning(copy, meta->delete_marker);
    if (rc)
        return rc;
    if (meta->delete_marker) {
        struct look_request *request = s3_copy_request(copy, "DELETE");
        add_origin(request, copy, meta->modified_us);
        return commit(copy, request);
    }
    rc = open_content(&s);
    if (rc == 0)
        rc = send_content(&s);
    manifest_close(&s.manifest);
    text_done(&s.parts);
    return rc;
}

/* --- Edits --- */

static void write_edit(const struct s3_copy *copy, enum replica_part part, struct text *xml)
{
    const Rs__ObjectMeta *meta = copy->object.meta;
    char until[40];

    if (part == REPLICA_HOLD) {
        xml_begin(xml, "LegalHold");
        xml_leaf(xml, "Status", meta->legal_hold ? SLICE("ON") : SLICE("OFF"));
        xml_close(xml, "LegalHold");
    } else if (part == REPLICA_RETENTION) {
        const char *mode = retention_of(copy->look, meta, until);
        xml_begin(xml, "Retention");
        if (mode) {
            xml_leaf(xml, "Mode", slice_str(mode));
            xml_leaf(xml, "RetainUntilDate", slice_str(until));
        }
        xml_close(xml, "Retention");
    } else {
        xml_begin(xml, "Tagging");
        xml_open(xml, "TagSet");
        for (size_t i = 0; i < meta->n_tags; i++) {
            xml_open(xml, "Tag");
            xml_leaf(xml, "Key", pb_slice(meta->tags[i]->name));
            xml_leaf(xml, "Value", pb_slice(meta->tags[i]->value));
            xml_close(xml, "Tag");
        }
        text_lit(xml, "</TagSet></Tagging>");
    }
}

WAITS static int send_edit(struct s3_copy *copy, enum replica_part part, const char *subresource,
                           uint64_t time_us)
{
    struct look_request *request = s3_copy_request(copy, "PUT");
    struct text xml = {.limit = DOCUMENT_BYTES};

    if (!request)
        return -ENOMEM;
    write_edit(copy, part, &xml);
    look_query(request, subresource, SLICE(""));
    look_query(request, "versionId", slice_str(copy->remote));
    add_origin(request, copy, time_us);
    if (part == REPLICA_RETENTION) /* It was allowed here. */
        look_header(request, "x-amz-bypass-governance-retention", SLICE("true"));
    request->call.body = text_slice(&xml);
    int rc = xml.failed ? -ENOMEM : look_send(request);
    text_done(&xml);
    if (rc == -ENOENT && (was_deleted_there(request) || strcmp(request->answer.code, "NoSuchKey") == 0))
        return 0;
    return rc;
}

int s3_copy_edit(struct s3_copy *copy, uint32_t parts)
{
    static const Rs__ObjectReplication never = RS__OBJECT_REPLICATION__INIT;
    const Rs__ObjectMeta *meta = copy->object.meta;
    const Rs__ObjectReplication *times = meta->replication ? meta->replication : &never;
    int rc = 0;

    if (parts & REPLICA_TAGS)
        rc = send_edit(copy, REPLICA_TAGS, "tagging", times->tags_us);
    /* What was never edited came with the version, and the target's default retention stays. */
    if (rc == 0 && (parts & REPLICA_RETENTION) && times->retention_us)
        rc = send_edit(copy, REPLICA_RETENTION, "retention", times->retention_us);
    if (rc == 0 && (parts & REPLICA_HOLD) && times->hold_us)
        rc = send_edit(copy, REPLICA_HOLD, "legal-hold", times->hold_us);
    return rc;
}
