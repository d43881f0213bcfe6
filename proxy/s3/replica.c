/* Requests that bring another cluster's versions and edits; see replication.h. */
#include "base/bytes.h"
#include "base/hex.h"
#include "proxy/s3/replication.h"

bool replica_header_parse(struct slice text, uint8_t ret_version[VERSION_BYTES], uint64_t *ret_us)
{
    return hex_decode_lower(ret_version, VERSION_BYTES, slice_cut(&text, ' ')) && slice_u64(text, ret_us);
}

int s3_replica_read(struct s3_call *c, const struct container *container, enum s3_action action,
                    Rs__ObjectReplication **ret_replica)
{
    struct s3_need need = {.action = action, .bucket = c->bucket, .key = c->key};
    struct slice text = s3_header(c, REPLICA_HEADER);
    uint64_t now_us = (uint64_t)(env_wall(c->rq->env) / NS_PER_US);
    uint64_t latest_us = now_us + REPLICA_AHEAD_MAX_S * UINT64_C(1000000), time_us;

    *ret_replica = NULL;
    if (!text.data)
        return 0;
    Rs__ObjectReplication *replica = record_new(c->arena, &rs__object_replication__descriptor);
    uint8_t *version = arena_alloc(c->arena, VERSION_BYTES);
    if (!replica || !version)
        return -ENOMEM;
    if (!c->who || !s3_may(c, container, &need, NULL))
        return s3_errorf(c, S3_ACCESS_DENIED, "Replication needs s3:%s.", s3_action_name(action));
    if (c->post || c->query_auth || s3_header(c, "x-amz-copy-source").data)
        return s3_bad_argument(c, REPLICA_HEADER, text,
                               "Forms, presigned URLs and copies cannot bring replicas.");
    if (!replica_header_parse(text, version, &time_us))
        return s3_bad_argument(c, REPLICA_HEADER, text, "It has a version ID and a time in microseconds.");
    if (time_us > latest_us || get_u64be(version) > latest_us)
        return s3_errorf(c, S3_INVALID_REQUEST,
                         "The replica is from the future: compare the clusters' clocks.");
    if (container->config->versioning != VERSIONING_ENABLED)
        return s3_errorf(c, S3_INVALID_REQUEST, "Destination bucket must have versioning enabled.");
    replica->origin_version = pb_data(slice_of(version, VERSION_BYTES));
    replica->origin_us = time_us;
    replica->arrived_us = now_us;
    *ret_replica = replica;
    return 0;
}

int s3_replica_edit(struct arena *arena, Rs__ObjectMeta *meta, enum replica_part part, uint64_t time_us)
{
    Rs__ObjectReplication *record = replication_record(meta, arena);

    if (!record)
        return -ENOMEM;
    uint64_t *last_us = &record->tags_us;
    if (part == REPLICA_RETENTION)
        last_us = &record->retention_us;
    else if (part == REPLICA_HOLD)
        last_us = &record->hold_us;
    if (time_us <= *last_us)
        return -EALREADY;
    *last_us = time_us;
    return 0;
}

void s3_reply_replication(struct s3_call *c, const Rs__ObjectMeta *meta)
{
    const char *status = replication_status(meta);

    if (status)
        http_reply_header(c->rq, "x-amz-replication-status", slice_str(status));
}
