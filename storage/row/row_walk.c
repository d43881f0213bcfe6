/* storage/row/row_walk.c - the rows of a shard, side by side as all its replicas have them. */
#include "storage/row/row_walk.h"

#include "base/counter.h"

COUNTER(row_walk_pages_equal, "Pages of rows that were compared by their digests alone.");

void row_walk_init(struct row_walk *walk, struct row_target *target)
{
    memset(walk, 0, sizeof *walk);
    walk->target = target;
}

static void ask(struct row_walk *w, uint8_t replica)
{
    struct row_target   *t = w->target;
    struct rpc_message  *message = rpc_message_new();
    Rs__RowRangeRequest *q = row_range_request(message, t, replica);

    if (q) {
        q->from = row_copy_bin(message, slice_of(w->from, w->from_size));
        q->limit = ROW_WALK_LIMIT;
        q->digest = w->digests;
        rpc_fan_send(&w->fan, replica, t->node[replica], METHOD_ROW_RANGE, t->epoch, message);
    }
    rpc_message_unref(message);
}

static void take(struct row_walk *w, const struct rpc_reply *reply)
{
    const Rs__RowRangeReply *r = reply->message ? (const Rs__RowRangeReply *)reply->message->head : NULL;
    struct slice             upto;

    if (reply->code || !r || reply->message->parts_count > 1)
        return;
    w->differ = w->differ || !r->digested || (w->got && (r->digest != w->digest || r->more != w->more));
    w->digest = r->digest;
    w->got |= UINT32_C(1) << reply->tag;
    w->bytes[reply->tag] = reply->message->parts_count ? buf_part_slice(&reply->message->parts[0]) : SLICE_NONE;
    upto = slice_of(r->upto.data, r->upto.len);
    if (r->more && upto.size <= ROW_NAME_MAX && (!w->more || slice_compare(upto, w->reach) < 0)) {
        w->reach = upto;
        w->more = true;
    }
}

WAITS int row_walk_page(struct row_walk *w, int64_t deadline)
{
    const struct rpc_reply *reply;
    int                     rc = 0;

    rpc_fan_open(&w->fan, w->target->client->rpc, deadline);
    w->got = w->members = 0;
    w->more = w->differ = false;
    w->reach = SLICE_NONE;
    memset(w->has, 0, sizeof w->has);
    memset(w->at, 0, sizeof w->at);
    for (uint8_t i = 0; i < w->target->members.count; i++)
        ask(w, i);
    while (rpc_fan_next(&w->fan, deadline, &reply) == 0) {
        int64_t soon = env_now(w->target->client->env) + ROW_WALK_PATIENCE_MS * NS_PER_MS;

        take(w, reply);
        rc = reply->code == -E_EPOCH ? -E_EPOCH : rc;
        if (w->enough.count && row_quorum(&w->enough, w->got) && soon < deadline)
            deadline = soon;
    }
    return rc;
}

WAITS int row_walk_differing_page(struct row_walk *w, int64_t deadline)
{
    int64_t began = env_now(w->target->client->env);

    w->digests = true;
    int rc = row_walk_page(w, deadline);
    w->digests = false;
    if (rc || !w->differ) {
        counter_add(row_walk_pages_equal, rc == 0 && __builtin_popcount(w->got) > 1);
        return rc;
    }
    rpc_fan_close(&w->fan);
    return row_walk_page(w, env_now(w->target->client->env) + deadline - began);   /* A silent replica may have used up the time. */
}

int row_walk_next(struct row_walk *w, uint32_t *ret_members, struct slice *ret_name)
{
    uint32_t members = 0;

    for (; w->members; w->members &= w->members - 1)
        w->has[__builtin_ctz(w->members)] = false;
    for (uint8_t i = 0; i < w->target->members.count; i++) {
        int order;

        if (!(w->got & (UINT32_C(1) << i)))
            continue;
        if (!w->has[i] && w->at[i] < w->bytes[i].size) {
            int rc = row_range_entry_decode(w->bytes[i], &w->at[i], &w->entry[i]);
            if (rc)
                return rc;
            w->has[i] = !w->more || slice_compare(w->entry[i].name, w->reach) <= 0;
        }
        if (!w->has[i])
            continue;
        order = members ? slice_compare(w->entry[i].name, *ret_name) : -1;
        if (order < 0) {
            *ret_name = w->entry[i].name;
            members = 0;
        }
        if (order <= 0)
            members |= UINT32_C(1) << i;
    }
    *ret_members = w->members = members;
    return 0;
}

bool row_walk_differs(const struct row_walk *w, uint64_t now_ms, uint64_t recent_ms, uint64_t purge_age_ms)
{
    const struct row_range_entry *best = &w->entry[__builtin_ctz(w->members)];
    struct env                   *env = w->target->client->env;
    bool                          alike = true;

    for (uint32_t left = w->members; left; left &= left - 1) {
        const struct row_range_entry *e = &w->entry[__builtin_ctz(left)];

        if (ballot_compare(e->ballot, best->ballot) != 0 || !row_digest_equal(e->digest, best->digest))
            alike = false;
        if (ballot_compare(e->ballot, best->ballot) > 0)
            best = e;
    }
    if (hlc_ms(best->ballot.time) + recent_ms > now_ms && !hlc_is_ahead(env, best->ballot.time))
        return false;
    if (!alike || w->members == w->got)
        return !alike;
    return !(best->flags & ROW_FLAG_TOMBSTONE) || hlc_ms(best->ballot.time) + purge_age_ms > now_ms;
}

bool row_walk_end(struct row_walk *w)
{
    if (w->more) {
        memcpy(w->from, w->reach.data, w->reach.size);
        w->from[w->reach.size] = 0;
        w->from_size = w->reach.size + 1;
    }
    rpc_fan_close(&w->fan);
    return w->more;
}
