/* storage/blob/blob_alive.c - which blobs still have a writer.
 *
 * A blob that no row names may belong to an upload that is still coming in. Only
 * the node that writes it knows. It answers with the lowest time of the first blobs
 * of its living writers (or its clock, when it has none): each blob it had made by
 * then with a lower time was either named or given up, since a writer lives until
 * its row is settled. Blobs of an earlier life of the node have no writer; another
 * 'life' in the answer tells that there was one. */
#include "storage/blob/blob_private.h"
#include "storage/device/device.h"

void blob_alive_enter(struct blob_client *client, struct blob_alive *alive, uint64_t policies)
{
    client = client->first;
    pthread_mutex_lock(&client->alive_lock);
    *alive = (struct blob_alive) { .next = client->alive, .first = UINT64_MAX, .policies = policies };
    if (alive->next)
        alive->next->prev = alive;
    client->alive = alive;
    pthread_mutex_unlock(&client->alive_lock);
}

/* Under the lock, or a floor that another loop tells in between would be above the new blob. */
void blob_alive_make_id(struct blob_client *client, struct blob_alive *alive, uint8_t id[BLOB_ID_BYTES])
{
    pthread_mutex_lock(&client->first->alive_lock);
    blob_make_id(client, id);
    if (blob_id_time(id) < alive->first)   /* Also a later one, if the clocks were set back. */
        alive->first = blob_id_time(id);
    pthread_mutex_unlock(&client->first->alive_lock);
}

void blob_alive_leave(struct blob_client *client, struct blob_alive *alive)
{
    client = client->first;
    pthread_mutex_lock(&client->alive_lock);
    *(alive->prev ? &alive->prev->next : &client->alive) = alive->next;
    if (alive->next)
        alive->next->prev = alive->prev;
    pthread_mutex_unlock(&client->alive_lock);
}

bool blob_policy_written(struct blob_client *client, uint16_t policy)
{
    uint64_t policies = 0;

    client = client->first;
    pthread_mutex_lock(&client->alive_lock);
    for (const struct blob_alive *a = client->alive; a; a = a->next)
        policies |= a->policies;
    pthread_mutex_unlock(&client->alive_lock);
    return policies >> policy & 1;
}

WAITS static int handle_floor(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                              struct error *err)
{
    struct blob_client *client = ((struct blob_client *)ctx)->first;
    Rs__BlobFloorReply *answer = arena_new(&reply->arena, Rs__BlobFloorReply);

    (void)request;
    if (!answer)
        return error_set(err, -ENOMEM, "no memory");
    rs__blob_floor_reply__init(answer);
    pthread_mutex_lock(&client->alive_lock);
    answer->life = client->life + client->hlc->era;   /* After a clock that went back, times say as little as after a start. */
    answer->before = hlc_next(client->hlc);   /* Every later blob has a greater time. */
    for (const struct blob_alive *a = client->alive; a; a = a->next)
        if (a->first < answer->before)
            answer->before = a->first;
    pthread_mutex_unlock(&client->alive_lock);
    reply->head = &answer->base;
    return 0;
}

void blob_floor_serve(struct blob_client *client, struct rpc *rpc)
{
    rpc_register(rpc, METHOD_BLOB_FLOOR, "blob-floor", NULL, &rs__blob_floor_reply__descriptor, handle_floor,
                 client);
}

WAITS int blob_floor(struct blob_client *client, uint32_t node, int64_t deadline, struct blob_floor *ret_floor,
                     struct error *err)
{
    struct rpc_message *message = rpc_message_new(), *reply = NULL;
    int                 rc = message ? rpc_call(client->rpc, node, METHOD_BLOB_FLOOR, 0, message, deadline, &reply, err)
                                     : error_set(err, -ENOMEM, "no memory");

    if (rc == 0 && (!reply || !reply->head))
        rc = error_set(err, -E_CORRUPT, "node %u answered without a floor of blobs", node);
    if (rc == 0) {
        const Rs__BlobFloorReply *answer = (const Rs__BlobFloorReply *)reply->head;

        *ret_floor = (struct blob_floor) { .life = answer->life, .before = answer->before };
    }
    rpc_message_unref(message);
    rpc_message_unref(reply);
    return rc;
}
