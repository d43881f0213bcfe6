/* Asks an S3 destination what it has; see look.h. */
#include "base/counter.h"
#include "proxy/aws/xml.h"
#include "proxy/object/manifest.h"
#include "proxy/replication/look.h"
#include "proxy/target/mutant.h"

COUNTER(replication_compared, "Versions whose copies were looked for at their destination.");
COUNTER(replication_compare_denied, "Comparisons of a version that its destination did not allow.");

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

int s3_check_versioning(struct s3_copy *copy, bool fresh)
{
    struct look *look = copy->look;
    struct xml_node *root;

    if ((!fresh && was_versioned(copy)) || target_mutant("suspension-ignored"))
        return 0;
    struct look_request *request = s3_copy_request(copy, "GET");
    if (!request)
        return -ENOMEM;
    request->call.key = SLICE_NONE;
    look_query(request, "versioning", SLICE(""));
    int rc = look_send(request);
    if (rc == -E_FORBIDDEN && request->answer.status) /* The answer to a write would tell too late. */
        return look_refuse(look, rc,
                           "the target's key needs s3:GetBucketVersioning on the destination bucket");
    if (rc)
        return rc;
    if (xml_parse(&look->arena, request->answer.body, NULL, &root, NULL) != 0) {
        look->blame = BLAME_UNREACHABLE;
        return error_set(&look->err, -E_UNAVAILABLE, "the target does not say whether it keeps versions");
    }
    if (!slice_is(xml_word(root, "Status"), "Enabled"))
        return s3_refuse_unversioned(copy);
    trust_versioning(copy, env_now(look->env) + VERSIONED_MS * NS_PER_MS);
    return 0;
}

/* The size of a Swift large object or symlink is that of what it stood for when it was sent. */
static bool has_other_size(const struct s3_copy *copy, const struct target_answer *answer)
{
    const Rs__ObjectMeta *meta = copy->object.meta;
    uint64_t size;

    return !meta->delete_marker && manifest_kind(meta) == MANIFEST_NONE &&
           symlink_of(meta).target.size == 0 &&
           slice_u64(slice_str(target_answer_header(answer, "content-length")), &size) &&
           size != copy->object.size;
}

int s3_check_copy(struct s3_copy *copy, bool *ret_lost)
{
    /* The next write may have replaced a copy without an ID. MinIO needs no marker for a key that it lacks. */
    *ret_lost = strcmp(copy->remote, "null") == 0 && !copy->object.meta->delete_marker;
    if (strcmp(copy->remote, "null") == 0)
        return 0;
    struct look_request *request = s3_copy_request(copy, "HEAD");
    look_query(request, "versionId", slice_str(copy->remote));
    int rc = look_send(request);
    if (!request || request->answer.status == 0 || (rc && copy->look->blame != BLAME_REFUSED))
        return rc;

    int status = request->answer.status;
    bool marker =
        status == 405 || strcmp(target_answer_header(&request->answer, "x-amz-delete-marker"), "true") == 0;
    counter_inc(replication_compared);
    counter_add(replication_compare_denied, status == 403);
    copy->look->blame = BLAME_HERE;
    if (rc == 0)
        *ret_lost = has_other_size(copy, &request->answer);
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
