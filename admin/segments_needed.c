/* admin/segments_needed.c - see segments_needed.h. */
#include "admin/segments_needed.h"

#include "base/record.h"
#include "admin/services.h"
#include "proto/health.pb-c.h"

enum { PROXIES_ASKED = 3, BLOB_NEEDED_MS = 20000 };

WAITS static int handle(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                        struct error *err)
{
    struct cloud *cloud = ctx;
    const Rs__SegmentsNeeded *head = (const Rs__SegmentsNeeded *)request->message->head;

    if (!head || head->disk.len != DISK_ID_BYTES || head->blobs.len % BLOB_ID_BYTES ||
        head->blobs.len > (size_t)MEND_BATCH * BLOB_ID_BYTES)
        return error_set(err, -E_SYNTAX, "malformed question about segments");
    if (!cloud->services->disks || cloud->stopping)
        return error_set(err, -E_UNAVAILABLE, "this node serves no volumes now");
    struct disk_question question = {.blobs = head->blobs.data,
                                     .count = (uint32_t)(head->blobs.len / BLOB_ID_BYTES),
                                     .copies = head->copies,
                                     .fresh = head->fresh};
    Rs__SegmentsNeededReply *answer = record_new(&reply->arena, &rs__segments_needed_reply__descriptor);

    question.needed = arena_alloc(&reply->arena, question.count + 1);
    if (!answer || !question.needed)
        return -ENOMEM;
    memcpy(question.disk.bytes, head->disk.data, DISK_ID_BYTES);
    int rc = disk_needs(cloud->services->disks, &question, request->deadline);
    if (rc)
        return rc == -ECANCELED ? -E_UNAVAILABLE : rc;
    answer->needed = pb_data(slice_of(question.needed, question.count));
    answer->unreadable = question.unreadable;
    reply->head = &answer->base;
    return 0;
}

void segments_needed_init(struct cloud *cloud, struct rpc *rpc)
{
    rpc_register(rpc, METHOD_SEGMENTS_NEEDED, "segments-needed", &rs__segments_needed__descriptor,
                 &rs__segments_needed_reply__descriptor, handle, cloud);
}

struct proxies {
    uint32_t node[PROXIES_ASKED];
    uint32_t count;
};

/* This node first. */
WAITS static struct proxies find_proxies(struct cloud *cloud)
{
    const struct cloud_plan *plan = cloud->plan;
    struct proxies proxies = {.count = 0};
    struct task_visit visit;

    task_visit(&visit, cloud->env);
    if (cloud->services->disks)
        proxies.node[proxies.count++] = plan->node_id;
    for (uint32_t i = 0; i < plan->node_count && proxies.count < PROXIES_ASKED; i++) {
        const struct node_view *view = &cloud->detector->view[i];

        if (plan->nodes[i].id == plan->node_id || !view->up || !(view->roles & NODE_PROXY))
            continue;
        proxies.node[proxies.count++] = plan->nodes[i].id;
    }
    task_visit_end(&visit);
    return proxies;
}

WAITS static int ask(struct rpc *rpc, uint32_t node, struct disk_question *question, int64_t deadline)
{
    struct rpc_message *message = rpc_message_new(), *reply = NULL;
    Rs__SegmentsNeeded *head = message ? record_new(&message->arena, &rs__segments_needed__descriptor) : NULL;
    int rc = -ENOMEM;

    if (head) {
        head->disk = pb_data(arena_dup(&message->arena, slice_of(question->disk.bytes, DISK_ID_BYTES)));
        head->blobs = pb_data(
            arena_dup(&message->arena, slice_of(question->blobs, (size_t)question->count * BLOB_ID_BYTES)));
        head->copies = question->copies;
        head->fresh = question->fresh;
        message->head = &head->base;
    }
    if (head && head->disk.data && head->blobs.data)
        rc = rpc_call(rpc, node, METHOD_SEGMENTS_NEEDED, 1, message, deadline, &reply, NULL);
    const Rs__SegmentsNeededReply *answer = reply ? (const Rs__SegmentsNeededReply *)reply->head : NULL;
    if (rc == 0 && (!answer || answer->needed.len != question->count))
        rc = -EPROTO;
    if (rc == 0) {
        memcpy(question->needed, answer->needed.data, question->count);
        question->unreadable = answer->unreadable;
    }
    rpc_message_unref(message);
    rpc_message_unref(reply);
    return rc;
}

WAITS int segments_needed(struct cloud_loop *loop, struct disk_question *question, int64_t deadline)
{
    struct proxies proxies = find_proxies(loop->cloud);
    int rc = -E_UNAVAILABLE;

    for (uint32_t i = 0; i < proxies.count && rc && rc != -ECANCELED; i++)
        rc = ask(loop->rpc, proxies.node[i], question, deadline);
    return rc;
}

WAITS int blob_needed(void *ctx, const uint8_t blob[BLOB_ID_BYTES], const struct blob_owner *owner,
                      bool *ret_needed)
{
    struct cloud_loop *loop = ctx;
    uint8_t needed = 0;
    const uint8_t *segment = disk_forwarded_segment(owner->name);
    struct disk_question question = {
        .blobs = segment ? segment : blob, .copies = segment != NULL, .count = 1, .needed = &needed};

    /* Certain also while replicas of its row are away. */
    if (slice_starts(slice_of(owner->shard, SHARD_ID_BYTES), QUORUM_PROBE_SHARD)) {
        *ret_needed = false;
        return 0;
    }
    int rc = gc_blob_current(loop->gc, blob, owner, ret_needed);
    if (rc || !*ret_needed || (!segment && !disk_group_row(owner->name)))
        return rc;
    memcpy(question.disk.bytes, owner->shard, DISK_ID_BYTES);
    rc = segments_needed(loop, &question, env_now(loop->env) + BLOB_NEEDED_MS * NS_PER_MS);
    if (rc == 0)
        *ret_needed = needed || question.unreadable;
    return rc;
}
