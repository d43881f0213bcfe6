/* Asks an S3 destination what it has; see look.h. */
#include <stdio.h>

#include "base/counter.h"
#include "base/mutant.h"
#include "base/words.h"
#include "proxy/aws/xml.h"
#include "proxy/object/checksum.h"
#include "proxy/object/manifest.h"
#include "proxy/replication/look.h"

COUNTER(replication_compared, "Versions whose copies were looked for at their destination.");
COUNTER(replication_compare_denied, "Comparisons of a version that its destination did not allow.");

#define PROBE_KEY ".ringstack-versioning-probe"

enum { VERSIONED_MS = 1000 };

static uint64_t destination_of(const struct s3_copy *copy)
{
    return replication_hash(copy->rule->target, copy->rule->bucket);
}

static void trust_versioning(const struct s3_copy *copy, int64_t until)
{
    uint64_t destination = destination_of(copy);

    copy->look->target->versioned[destination % VERSIONED_SLOTS].destination = destination;
    copy->look->target->versioned[destination % VERSIONED_SLOTS].until = until;
}

static bool was_versioned(const struct s3_copy *copy)
{
    const struct look_target *target = copy->look->target;
    uint64_t destination = destination_of(copy);

    return target->versioned[destination % VERSIONED_SLOTS].destination == destination &&
           env_now(copy->look->env) < target->versioned[destination % VERSIONED_SLOTS].until;
}

int s3_refuse_unversioned(struct s3_copy *copy)
{
    trust_versioning(copy, 0);
    return look_refuse(copy->look, -E_CONFLICT, "the destination bucket must have versioning enabled");
}

void s3_note_versioned(struct s3_copy *copy)
{
    trust_versioning(copy, env_now(copy->look->env) + VERSIONED_MS * NS_PER_MS);
}

/* Writes an empty object, whose version ID tells. It is under the rule's prefix, where the key may write. */
WAITS static int probe_versioning(struct s3_copy *copy)
{
    struct look *look = copy->look;
    const char *key = arena_printf(&look->arena, "%.*s" PROBE_KEY, SLICE_ARG(pb_slice(copy->rule->prefix)));
    struct look_request *put = s3_copy_request(copy, "PUT"), *removal = s3_copy_request(copy, "DELETE");

    if (!key || !put || !removal)
        return -ENOMEM;
    put->call.key = removal->call.key = slice_str(key);
    put->call.body = SLICE("");
    int rc = look_send(put);
    if (rc == -E_FORBIDDEN && put->answer.status)
        return look_refuse(look, rc,
                           "the target's key needs s3:GetBucketVersioning on the destination bucket");
    if (rc)
        return rc;
    const char *version = target_answer_header(&put->answer, "x-amz-version-id");
    look_query(removal, "versionId", slice_str(version[0] ? version : "null"));
    (void)look_send(removal); /* The key may lack that right too. */
    look->blame = BLAME_HERE;
    if (!version[0] || strcmp(version, "null") == 0)
        return s3_refuse_unversioned(copy);
    s3_note_versioned(copy);
    return 0;
}

/* For a key without s3:GetBucketVersioning. Without versioning, a write replaces only the name's null version. So a name that
 * has none can be written, and the version ID in that answer tells. */
WAITS static int check_by_answers(struct s3_copy *copy)
{
    struct look_request *request = s3_copy_request(copy, "HEAD");

    look_query(request, "versionId", SLICE("null"));
    int rc = look_send(request);
    if (!request || request->answer.status == 0 || (rc && copy->look->blame != BLAME_REFUSED))
        return rc;
    copy->look->blame = BLAME_HERE;
    if (request->answer.status == 404 || request->answer.status == 405) /* 405: a delete marker. */
        return 0;
    return probe_versioning(copy);
}

int s3_check_versioning(struct s3_copy *copy, bool fresh)
{
    struct look *look = copy->look;
    struct xml_node *root;

    if ((!fresh && was_versioned(copy)) || named_mutant("suspension-ignored"))
        return 0;
    struct look_request *request = s3_copy_request(copy, "GET");
    if (!request)
        return -ENOMEM;
    request->call.key = SLICE_NONE;
    look_query(request, "versioning", SLICE(""));
    int rc = look_send(request);
    if (rc == -E_FORBIDDEN && request->answer.status)
        return check_by_answers(copy);
    if (rc)
        return rc;
    if (xml_parse(&look->arena, request->answer.body, NULL, &root, NULL) != 0) {
        look->blame = BLAME_UNREACHABLE;
        return error_set(&look->err, -E_UNAVAILABLE, "the target does not say whether it keeps versions");
    }
    if (!slice_is(xml_word(root, "Status"), "Enabled"))
        return s3_refuse_unversioned(copy);
    s3_note_versioned(copy);
    return 0;
}

/* --- Comparing a copy --- */

/* An ETag follows from the content only if the server has made it as we do: an MD5, or that of as many parts. */
static bool has_other_etag(const struct s3_copy *copy, const struct target_answer *answer)
{
    const Rs__ObjectMeta *meta = copy->object.meta;
    const char *shown = target_answer_header(answer, "etag");
    const char *encryption = target_answer_header(answer, "x-amz-server-side-encryption");
    const size_t md5_digits = 32;
    struct slice own;
    char hex[33];

    if (copy->other_etag || strncmp(encryption, "aws:kms", strlen("aws:kms")) == 0 ||
        (encryption[0] && meta->upload.len) || (meta->encryption && meta->encryption->kind != ENCRYPTION_S3))
        return false;
    object_etag(meta, hex, &own);
    shown += shown[0] == '"';
    if (!own.data || own.size < md5_digits || strspn(shown, "0123456789abcdefABCDEF") != md5_digits)
        return false;
    struct slice parts = slice_of(shown + md5_digits, strcspn(shown + md5_digits, "\""));
    return slice_equal(parts, slice_from(own, md5_digits)) &&
           !look_is_etag_of(meta, slice_of(shown, md5_digits + parts.size));
}

/* A checksum of the parts' checksums is comparable only with its like. */
static bool has_other_checksum(const struct s3_copy *copy, const struct target_answer *answer)
{
    const Rs__ObjectMeta *meta = copy->object.meta;
    char name[64], own[CHECKSUM_TEXT_MAX];

    if (meta->checksum.len == 0)
        return false;
    snprintf(name, sizeof name, "x-amz-checksum-%s", checksum_name(meta->checksum_kind));
    text_lower(name);
    const char *shown = target_answer_header(answer, name);
    bool composite =
        strchr(shown, '-') || strcmp(target_answer_header(answer, "x-amz-checksum-type"), "COMPOSITE") == 0;
    checksum_text(own, pb_slice(meta->checksum), 0);
    return shown[0] && composite == (bool)meta->checksum_composite &&
           !slice_is(slice_of(shown, strcspn(shown, "-")), own);
}

/* A Swift large object or symlink was sent as what it stood for then, of which nothing is kept. */
static bool has_other_content(const struct s3_copy *copy, const struct target_answer *answer)
{
    const Rs__ObjectMeta *meta = copy->object.meta;
    uint64_t size;

    if (meta->delete_marker || manifest_kind(meta) != MANIFEST_NONE || symlink_of(meta).target.size)
        return false;
    if (slice_u64(slice_str(target_answer_header(answer, "content-length")), &size) &&
        size != copy->object.size)
        return true;
    return has_other_etag(copy, answer) || has_other_checksum(copy, answer);
}

/* NULL: no memory. */
static struct look_request *head_of_copy(struct s3_copy *copy, bool with_checksum)
{
    struct look_request *request = s3_copy_request(copy, "HEAD");

    look_query(request, "versionId", slice_str(copy->remote));
    if (with_checksum)
        look_header(request, "x-amz-checksum-mode", SLICE("ENABLED"));
    return request;
}

int s3_check_copy(struct s3_copy *copy, bool *ret_lost)
{
    /* The next write may have replaced a copy without an ID. MinIO needs no marker for a key that it lacks. */
    *ret_lost = strcmp(copy->remote, "null") == 0 && !copy->object.meta->delete_marker;
    if (strcmp(copy->remote, "null") == 0)
        return 0;
    bool with_checksum = copy->object.meta->checksum.len > 0;
    struct look_request *request = head_of_copy(copy, with_checksum);
    int rc = look_send(request);
    if (with_checksum && request &&
        request->answer.status == 403) { /* A checksum under SSE-KMS takes kms:Decrypt. */
        request = head_of_copy(copy, false);
        rc = look_send(request);
    }
    if (!request || request->answer.status == 0 || (rc && copy->look->blame != BLAME_REFUSED))
        return rc;

    int status = request->answer.status;
    bool marker =
        status == 405 || strcmp(target_answer_header(&request->answer, "x-amz-delete-marker"), "true") == 0;
    counter_inc(replication_compared);
    counter_add(replication_compare_denied, status == 403);
    if (status == 403)
        compare_note_denial(copy->look);
    copy->look->blame = BLAME_HERE;
    if (rc == 0)
        *ret_lost = has_other_content(copy, &request->answer);
    else if ((status == 404 || status == 400) && !marker) /* 400: the ID is another server's. */
        *ret_lost = true;
    /* The 404 of a HEAD may be that of a target that is up without its data. */
    rc = *ret_lost ? s3_check_versioning(copy, true) : 0;
    if (rc != -E_CONFLICT)
        return rc;
    copy->look->blame =
        BLAME_HERE; /* The bucket is there, so the copy is lost. Sending it will be refused. */
    return 0;
}

/* A replica's edits go to its original only by ReplicaModifications. What was brought back is a replica at both ends. */
static enum copy_presence identify_replica(const struct target_answer *answer)
{
    const char *status = target_answer_header(answer, "x-amz-replication-status");

    if (strcmp(status, "REPLICA") == 0)
        return COPY_PRESENT;
    return strcmp(status, "PENDING") == 0 || strcmp(status, "FAILED") == 0 ? COPY_UNKNOWN : COPY_ABSENT;
}

static enum copy_presence identify_migrated(const struct s3_copy *copy, const struct target_answer *answer)
{
    const char *shown = target_answer_header(answer, "etag");
    struct migrated_from origin;
    uint64_t size;

    shown += shown[0] == '"';
    if (!migrated_from_read(copy->object.meta, &origin) ||
        !slice_equal(origin.etag, slice_of(shown, strcspn(shown, "\""))))
        return COPY_ABSENT;
    if (slice_u64(slice_str(target_answer_header(answer, "content-length")), &size) &&
        size != copy->object.size)
        return COPY_ABSENT;
    return COPY_PRESENT;
}

int s3_check_presumed(struct s3_copy *copy, enum copy_presence *ret_presence)
{
    const Rs__ObjectMeta *meta = copy->object.meta;
    struct look_request *request = head_of_copy(copy, false);
    int rc = look_send(request);

    if (!request)
        return -ENOMEM;
    const struct target_answer *answer = &request->answer;
    if (rc == 0) {
        copy->other_etag = !look_is_etag_of(meta, slice_str(target_answer_header(answer, "etag")));
        *ret_presence = meta_is_replica(meta) ? identify_replica(answer) : identify_migrated(copy, answer);
        return 0;
    }
    if (answer->status < 400 || answer->status > 405 || copy->look->blame != BLAME_REFUSED)
        return rc;
    copy->look->blame = BLAME_HERE;
    *ret_presence = rc == -E_FORBIDDEN ? COPY_UNKNOWN : COPY_ABSENT;
    /* The 404 of a HEAD may be that of a target that is up without its data. */
    return answer->status == 404 ? s3_check_versioning(copy, true) : 0;
}
