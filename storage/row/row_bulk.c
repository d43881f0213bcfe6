/* The client's side of row_bulk.h. storage/node/bulk_service.c has the replica's. */
#include "storage/row/row_bulk.h"

#include <assert.h>

#include "base/counter.h"
#include "proto/bulk.pb-c.h"
#include "storage/device/mutant.h"
#include "storage/row/row_cut.h"
#include "storage/row/row_notice.h"
#include "storage/row/row_pieces.h"

COUNTER(row_probes, "Rows and prefixes that were read in bulk.");
COUNTER(row_probes_undecided, "Of these, the ones on which no quorum agreed.");
COUNTER(row_bulk_erased, "Rows deleted in bulk.");
COUNTER(row_bulk_written, "Rows written in bulk, each on the condition that it was unchanged.");

enum {
    WIDEN_MS = 200,    /* Then a probe asks the replicas outside its first quorum, ... */
    GIVE_UP_MS = 2000, /* ... and waits so long for them. */
    STRAGGLER_MS = 100 /* A step waits so long for the replicas that its quorum does not need. */
};

/* --- Where rows are. --- */

/* Not to be copied: the target points to the place. */
struct site {
    struct shard place;
    struct row_target target;
};

/* Is the name, or every name that begins with it, in one piece and within reach? */
static bool in_one_piece(const Rs__ShardPieces *map, struct slice name, bool prefix)
{
    if (pieces_closed(map, name))
        return false;
    if (!prefix)
        return true;
    if (pieces_moving(map) && slice_starts(pb_slice(map->moving_from), name))
        return false;
    return !slice_starts(pieces_end(map, pieces_find(map, name)), name);
}

/* By the map that the client has. If that is outdated the replicas refuse. */
WAITS static bool site_find(struct site *site, struct row_client *client, const struct shard *shard,
                            struct slice name, bool prefix)
{
    struct row_division *division = NULL;

    if (name.size == 0 || name.size > ROW_NAME_MAX || row_division_get(client, shard, &division))
        return false;
    if (!division) {
        site->place = *shard;
        if (row_target_init(&site->target, client, &site->place, SLICE_NONE, NULL))
            return false;
        site->target.placed = shard->piece;
        return true;
    }
    bool found = in_one_piece(division->map, name, prefix) &&
                 row_target_piece(&site->target, client, shard, division, pieces_find(division->map, name),
                                  &site->place, NULL) == 0;
    row_division_unref(division);
    return found;
}

Rs__RowPlace *row_place_of(struct rpc_message *message, const struct row_target *target)
{
    Rs__RowPlace *place = record_new(&message->arena, &rs__row_place__descriptor);

    if (!place)
        return NULL;
    place->shard = row_copy_bin(message, slice_of(target->shard->id, SHARD_ID_BYTES));
    place->replicas = target->replicas;
    place->epoch = target->epoch;
    place->config_time = target->shard->config.time;
    place->config_node = target->shard->config.node;
    place->placed = target->placed;
    return place->shard.data ? place : NULL;
}

static uint32_t all_of(const struct row_target *target)
{
    return target->members.old | target->members.new_;
}

static bool reachable(const struct row_target *target, uint8_t replica)
{
    const struct row_client *client = target->client;
    uint16_t device = target->device[replica];

    return device != RING_NONE && (!client->device_up || client->device_up(client->device_ctx, device));
}

static int64_t within(const struct row_client *client, int64_t ms, int64_t deadline)
{
    int64_t end = env_now(client->env) + ms * NS_PER_MS;

    return end < deadline ? end : deadline;
}

/* --- Probes. --- */

struct question {
    struct row_probe *probe;
    struct row_target *target; /* NULL: it can't be asked. */
    uint32_t asked, answered;  /* Bits. */
    bool tombstone;
    Rs__RowValue *value;                                /* Of a live row that is read. */
    const Rs__RowProbeAnswer *answer[ROW_REPLICAS_MAX]; /* Owned by the fan. */
};

/* What one device is asked. */
struct probe_call {
    struct probe_call *next;
    uint32_t tag, node;
    uint16_t device;
    bool sent;
    uint32_t count;
    struct question *question[ROW_BULK_MAX];
    uint8_t replica[ROW_BULK_MAX];
    uint8_t want[ROW_BULK_MAX];
};

struct probing {
    struct row_client *client;
    struct arena *arena;
    struct rpc_fan fan;
    struct question *questions;
    uint32_t count, undecided;
    bool unanimous; /* A quorum is not enough. */
    uint8_t want;   /* enum row_want; 0: no values. */
    struct arena *values;
    struct probe_call *calls;
};

static void enlist(struct probing *p, struct question *q, uint8_t replica, bool with_value)
{
    uint16_t device = q->target->device[replica];
    struct probe_call *call = p->calls;

    while (call && (call->sent || call->device != device))
        call = call->next;
    if (!call) {
        call = arena_new(p->arena, struct probe_call);
        if (!call)
            return;
        call->next = p->calls;
        call->tag = p->calls ? p->calls->tag + 1 : 0;
        call->device = device;
        call->node = q->target->node[replica];
        p->calls = call;
    }
    if (call->count == ROW_BULK_MAX)
        return;
    call->question[call->count] = q;
    call->want[call->count] = with_value ? p->want : 0;
    call->replica[call->count++] = replica;
    q->asked |= UINT32_C(1) << replica;
}

static bool fill_probes(struct rpc_message *message, const struct probe_call *call)
{
    Rs__RowProbeRequest *request = record_new(&message->arena, &rs__row_probe_request__descriptor);
    Rs__RowProbe **list = arena_array(&message->arena, Rs__RowProbe *, call->count);

    if (!request || !list)
        return false;
    for (uint32_t i = 0; i < call->count; i++) {
        const struct row_probe *probe = call->question[i]->probe;

        list[i] = record_new(&message->arena, &rs__row_probe__descriptor);
        if (!list[i])
            return false;
        list[i]->place = row_place_of(message, call->question[i]->target);
        list[i]->name = row_copy_bin(message, probe->name);
        list[i]->prefix = probe->prefix;
        list[i]->want = call->want[i];
        list[i]->blob = row_copy_bin(message, probe->blob);
        if (!list[i]->place || !list[i]->name.data || (probe->blob.size && !list[i]->blob.data))
            return false;
    }
    request->device = call->device;
    request->probes = list;
    request->n_probes = call->count;
    message->head = &request->base;
    return true;
}

/* Asks the best quorum of each undecided question, or all its replicas that were not asked yet. */
static void ask(struct probing *p, bool all)
{
    for (struct question *q = p->questions; q < p->questions + p->count; q++) {
        for (uint8_t i = 0; q->target && !q->probe->decided && i < q->target->members.count; i++) {
            uint8_t replica = q->target->order[i];

            if (!all && row_quorum(&q->target->members, q->asked))
                break;
            if (!(q->asked >> replica & 1) && reachable(q->target, replica))
                enlist(p, q, replica, all || q->asked == 0);
        }
    }
    for (struct probe_call *call = p->calls; call && !call->sent; call = call->next) {
        struct rpc_message *message = rpc_message_new();

        call->sent = true;
        if (message && fill_probes(message, call))
            rpc_fan_send(&p->fan, call->tag, call->node, METHOD_ROW_PROBE, 0, message);
        rpc_message_unref(message);
    }
}

static bool same_answer(const Rs__RowProbeAnswer *a, const Rs__RowProbeAnswer *b)
{
    return a->hash == b->hash && a->time == b->time && a->node == b->node && a->references == b->references;
}

/* NULL unless the bytes are what their digest says. */
static Rs__RowValue *unpack_value(const struct probing *p, const Rs__RowBytes *bytes)
{
    struct row_digest digest = row_digest_of(pb_slice(bytes->meta), pb_slice(bytes->data));

    if (digest.meta != bytes->digest_meta || (p->want == ROW_FULL && digest.data != bytes->digest_data))
        return NULL;
    Rs__RowValue *value = row_unpack(&rs__row_value__descriptor, pb_slice(bytes->meta), p->values);
    if (!value || p->want != ROW_FULL || bytes->data.len == 0)
        return value;
    value->data = pb_data(arena_dup(p->values, pb_slice(bytes->data)));
    return value->data.data ? value : NULL;
}

static bool take_value(const struct probing *p, struct question *q, uint32_t agreeing)
{
    for (; agreeing && !q->value; agreeing &= agreeing - 1) {
        const Rs__RowBytes *bytes = q->answer[__builtin_ctz(agreeing)]->value;

        q->value = bytes ? unpack_value(p, bytes) : NULL;
    }
    return q->value != NULL;
}

static void take_answer(struct probing *p, struct question *q, uint8_t replica,
                        const Rs__RowProbeAnswer *answer)
{
    uint32_t agreeing = 0;

    if (!answer->answered || q->probe->decided)
        return;
    q->answer[replica] = answer;
    q->answered |= UINT32_C(1) << replica;
    for (uint8_t i = 0; i < q->target->members.count; i++)
        if ((q->answered >> i & 1) && same_answer(q->answer[i], answer))
            agreeing |= UINT32_C(1) << i;
    if (p->unanimous ? agreeing != all_of(q->target) : !row_quorum(&q->target->members, agreeing))
        return;
    if (p->want && answer->time && !answer->tombstone && !take_value(p, q, agreeing))
        return;
    q->probe->decided = true;
    q->probe->references = answer->references;
    q->probe->ballot = (struct ballot){answer->time, answer->node};
    q->tombstone = answer->tombstone;
    p->undecided--;
}

WAITS static void take_answers(struct probing *p, int64_t until)
{
    const struct rpc_reply *reply;

    while (p->undecided && rpc_fan_next(&p->fan, until, &reply) == 0) {
        const Rs__RowProbeReply *body =
            reply->message ? (const Rs__RowProbeReply *)reply->message->head : NULL;
        struct probe_call *call = p->calls;

        while (call->tag != reply->tag)
            call = call->next;
        if (reply->code || !body || body->n_answers != call->count)
            continue;
        for (uint32_t i = 0; i < call->count; i++)
            take_answer(p, call->question[i], call->replica[i], body->answers[i]);
    }
}

WAITS static void run_probing(struct probing *p, int64_t deadline)
{
    for (uint32_t i = 0; i < p->count; i++)
        p->undecided += p->questions[i].target != NULL;
    rpc_fan_open(&p->fan, p->client->rpc, deadline);
    if (!p->unanimous) {
        ask(p, false);
        take_answers(p, within(p->client, WIDEN_MS, deadline));
    }
    if (p->undecided && !task_cancelled()) {
        ask(p, true);
        take_answers(p, within(p->client, GIVE_UP_MS, deadline));
    }
    rpc_fan_close(&p->fan);
    counter_add(row_probes, p->count);
    counter_add(row_probes_undecided, p->undecided);
}

WAITS void row_probe_many(struct row_client *client, struct row_probe *probes, uint32_t count,
                          int64_t deadline)
{
    struct arena arena;

    assert(count <= ROW_BULK_MAX);
    for (uint32_t i = 0; i < count; i++)
        probes[i].decided = false;
    if (count == 0)
        return;
    arena_init(&arena, RPC_MESSAGE_ARENA_MAX);
    struct site *sites = arena_array(&arena, struct site, count);
    struct probing p = {.client = client, .arena = &arena, .count = count};
    p.questions = arena_array(&arena, struct question, count);
    if (sites && p.questions) {
        for (uint32_t i = 0; i < count; i++) {
            p.questions[i].probe = &probes[i];
            if (site_find(&sites[i], client, &probes[i].shard, probes[i].name, probes[i].prefix))
                p.questions[i].target = &sites[i].target;
        }
        run_probing(&p, deadline);
    }
    arena_done(&arena);
}

/* One probe of each row that is still undecided. Returns how many it has decided. */
WAITS static uint32_t read_undecided(struct probing *p, const struct shard *shard, struct row_reading *rows,
                                     uint32_t count, int64_t deadline)
{
    struct site *sites = arena_array(p->arena, struct site, count);
    struct row_probe *probes = arena_array(p->arena, struct row_probe, count);
    struct row_reading **asked = arena_array(p->arena, struct row_reading *, count);

    p->questions = arena_array(p->arena, struct question, count);
    if (!sites || !probes || !asked || !p->questions)
        return 0;
    for (struct row_reading *row = rows; row < rows + count; row++) {
        uint32_t at = p->count;

        if (row->decided || !site_find(&sites[at], p->client, shard, row->name, false))
            continue;
        probes[at].name = row->name;
        p->questions[at] = (struct question){.probe = &probes[at], .target = &sites[at].target};
        asked[p->count++] = row;
    }
    if (p->count)
        run_probing(p, deadline);
    for (uint32_t i = 0; i < p->count; i++) {
        Rs__RowValue *value = p->questions[i].value;

        asked[i]->decided = probes[i].decided;
        asked[i]->state = (struct row_state){value != NULL, probes[i].ballot, value};
    }
    return p->count - p->undecided;
}

WAITS void row_read_many(struct row_client *client, const struct shard *shard, struct row_reading *rows,
                         uint32_t count, enum row_want want, int64_t deadline, struct arena *arena)
{
    assert(count <= ROW_BULK_MAX);
    for (uint32_t i = 0; i < count; i++)
        rows[i].decided = false;
    /* A reply has room for only some large values. Each further round decides at least one row. */
    for (bool again = count > 0; again && !task_cancelled();) {
        struct arena own;
        struct probing p = {.client = client, .arena = &own, .want = (uint8_t)want, .values = arena};

        arena_init(&own, RPC_MESSAGE_ARENA_MAX);
        again = read_undecided(&p, shard, rows, count, deadline) > 0 && p.undecided > 0;
        arena_done(&own);
    }
}

/* --- Steps. --- */

/* Some rows of one place. After each step only those remain that passed it. */
struct stepping {
    struct row_target *target;
    struct row_at *row[ROW_STEP_MAX];
    uint32_t count;
    struct ballot ballot; /* Proposed. */
    struct slice meta;    /* ERASE */
};

struct votes {
    uint32_t granted[ROW_STEP_MAX];       /* Bits. */
    struct ballot accepted[ROW_STEP_MAX]; /* The highest among those who promised. */
};

static Rs__RowBytes *pack_value(struct rpc_message *message, const struct row_at *row)
{
    Rs__RowBytes *bytes = record_new(&message->arena, &rs__row_bytes__descriptor);
    struct row_proposal packed;

    if (!bytes || row_proposal_pack(&packed, row->value, NULL))
        return NULL;
    bytes->meta = row_copy_bin(message, slice_of(packed.buf->data, packed.meta_size));
    bytes->data = row_copy_bin(message, slice_of(packed.buf->data + packed.meta_size, packed.data_size));
    bytes->digest_meta = packed.digest.meta;
    bytes->digest_data = packed.digest.data;
    bytes->flags = packed.flags;
    bytes->size = packed.size;
    bytes->expires_s = packed.expires_s;
    bytes->same_data = row->same_data;
    bool whole = bytes->meta.data && (bytes->data.data || packed.data_size == 0);
    row_proposal_done(&packed);
    return whole ? bytes : NULL;
}

static bool fill_step(struct rpc_message *message, const struct stepping *s, Rs__RowStepRequest__Step step,
                      uint16_t device)
{
    Rs__RowStepRequest *request = record_new(&message->arena, &rs__row_step_request__descriptor);
    Rs__RowAtBallot **list = arena_array(&message->arena, Rs__RowAtBallot *, s->count);

    if (!request || !list)
        return false;
    for (uint32_t i = 0; i < s->count; i++) {
        list[i] = record_new(&message->arena, &rs__row_at_ballot__descriptor);
        if (!list[i])
            return false;
        list[i]->name = row_copy_bin(message, s->row[i]->name);
        list[i]->time = s->row[i]->ballot.time;
        list[i]->node = s->row[i]->ballot.node;
        if (!list[i]->name.data)
            return false;
        if (step == RS__ROW_STEP_REQUEST__STEP__ACCEPT && !(list[i]->value = pack_value(message, s->row[i])))
            return false;
    }
    request->device = device;
    request->place = row_place_of(message, s->target);
    request->step = step;
    request->time = s->ballot.time;
    request->node = s->ballot.node;
    request->meta = row_copy_bin(message, s->meta);
    request->rows = list;
    request->n_rows = s->count;
    message->head = &request->base;
    return request->place && (request->meta.data || s->meta.size == 0);
}

static void count_votes(struct votes *votes, uint8_t replica, const Rs__RowStepReply *body)
{
    for (size_t i = 0; i < body->n_answers; i++) {
        const Rs__RowStepAnswer *answer = body->answers[i];

        if (!answer->granted)
            continue;
        votes->granted[i] |= UINT32_C(1) << replica;
        votes->accepted[i] =
            ballot_max(votes->accepted[i], (struct ballot){answer->accepted_time, answer->accepted_node});
    }
}

static bool needs_all(Rs__RowStepRequest__Step step)
{
    return step == RS__ROW_STEP_REQUEST__STEP__RAISE || step == RS__ROW_STEP_REQUEST__STEP__DROP;
}

WAITS static void collect_votes(const struct stepping *s, Rs__RowStepRequest__Step step, int64_t deadline,
                                struct votes *votes)
{
    const struct row_target *target = s->target;
    const struct rpc_reply *reply;
    struct rpc_fan fan;
    uint32_t answered = 0;
    int64_t patience = deadline;

    rpc_fan_open(&fan, target->client->rpc, deadline);
    for (uint8_t i = 0; i < target->members.count; i++) {
        struct rpc_message *message = reachable(target, i) ? rpc_message_new() : NULL;

        if (message && fill_step(message, s, step, target->device[i]))
            rpc_fan_send(&fan, i, target->node[i], METHOD_ROW_STEP, target->epoch, message);
        rpc_message_unref(message);
    }
    while (rpc_fan_next(&fan, patience, &reply) == 0) {
        const Rs__RowStepReply *body = reply->message ? (const Rs__RowStepReply *)reply->message->head : NULL;

        if (reply->code || !body || body->n_answers != s->count)
            continue;
        count_votes(votes, (uint8_t)reply->tag, body);
        answered |= UINT32_C(1) << reply->tag;
        if (!needs_all(step) && patience == deadline && row_quorum(&target->members, answered))
            patience = within(target->client, STRAGGLER_MS, deadline);
    }
    rpc_fan_close(&fan);
}

static bool passed(const struct stepping *s, Rs__RowStepRequest__Step step, const struct votes *votes,
                   uint32_t i)
{
    if (needs_all(step))
        return votes->granted[i] == all_of(s->target);
    if (!row_quorum(&s->target->members, votes->granted[i]))
        return false;
    /* The condition, on the highest accepted value of the quorum that promised. */
    return step != RS__ROW_STEP_REQUEST__STEP__PREPARE || mutant(MUTANT_EXPIRE_BLIND) ||
           ballot_compare(votes->accepted[i], s->row[i]->ballot) == 0;
}

WAITS static void run_step(struct stepping *s, Rs__RowStepRequest__Step step, int64_t deadline)
{
    struct votes votes = {0};
    uint32_t kept = 0;

    if (s->count == 0)
        return;
    collect_votes(s, step, deadline, &votes);
    for (uint32_t i = 0; i < s->count; i++)
        if (passed(s, step, &votes, i))
            s->row[kept++] = s->row[i];
    s->count = kept;
}

static void mark_done(const struct stepping *s)
{
    for (uint32_t i = 0; i < s->count; i++) {
        s->row[i]->done = true;
        s->row[i]->written = s->ballot;
    }
}

/* --- Conditional writes. --- */

/* Ballots need to differ only within a row, so one serves all. */
WAITS static void write_rows(struct stepping *s, Rs__RowStepRequest__Step step, int64_t deadline)
{
    struct ballot above = {0};
    uint32_t kept = 0;

    for (uint32_t i = 0; i < s->count; i++) {
        if (hlc_is_ahead(s->target->client->env, s->row[i]->ballot.time))
            continue; /* It would take the others into the future with it. */
        above = ballot_max(above, s->row[i]->ballot);
        s->row[kept++] = s->row[i];
    }
    s->count = kept;
    s->ballot = row_next_ballot(s->target->client, above);
    run_step(s, RS__ROW_STEP_REQUEST__STEP__PREPARE, deadline);
    for (uint32_t i = 0; i < s->count; i++)
        s->row[i]->sent = true;
    run_step(s, step, deadline);
    mark_done(s);
    if (step == RS__ROW_STEP_REQUEST__STEP__ERASE)
        counter_add(row_bulk_erased, s->count);
    else
        counter_add(row_bulk_written, s->count);
}

static bool same_site(const struct site *a, const struct site *b)
{
    return memcmp(a->place.id, b->place.id, SHARD_ID_BYTES) == 0 &&
           ballot_compare(a->place.config, b->place.config) == 0;
}

/* A row that a cut may have to keep is left to the caller. */
WAITS static bool site_find_writable(struct site *site, struct row_client *client, const struct shard *shard,
                                     struct slice name)
{
    return site_find(site, client, shard, name, false) && !(site->target.cut && row_cut_covers(name));
}

/* Counts the row's value into a message. False: the message has no room for it. */
static bool add_value(const struct stepping *s, const struct row_at *row, size_t *io_bytes)
{
    *io_bytes += s->meta.size ? 0 : rs__row_value__get_packed_size(row->value);
    return *io_bytes <= ROW_BULK_BYTES;
}

static void notice_chosen(const struct stepping *s, const struct row_at *row,
                          const struct row_proposal *tombstone)
{
    struct row_proposal own;

    if (tombstone) {
        row_notice_chosen(s->target, row->name, s->ballot, tombstone);
    } else if (row_proposal_pack(&own, row->value, NULL) == 0) {
        row_notice_chosen(s->target, row->name, s->ballot, &own);
        row_proposal_done(&own);
    }
}

/* In runs of neighbours that are in the same piece. 'tombstone' NULL: each row has its own value. */
WAITS static void write_runs(struct row_client *client, const struct shard *shard, struct row_at *rows,
                             uint32_t count, const struct row_proposal *tombstone, int64_t deadline)
{
    struct slice meta = tombstone ? slice_of(tombstone->buf->data, tombstone->meta_size) : SLICE_NONE;
    struct site site, other;

    for (uint32_t at = 0; at < count && !task_cancelled();) {
        struct stepping s = {.target = &site.target, .meta = meta};
        size_t bytes = 0;

        s.row[s.count++] = &rows[at++];
        if (!add_value(&s, s.row[0], &bytes) || !site_find_writable(&site, client, shard, s.row[0]->name))
            continue;
        while (at < count && s.count < ROW_STEP_MAX && add_value(&s, &rows[at], &bytes) &&
               site_find_writable(&other, client, shard, rows[at].name) && same_site(&site, &other))
            s.row[s.count++] = &rows[at++];
        write_rows(&s, tombstone ? RS__ROW_STEP_REQUEST__STEP__ERASE : RS__ROW_STEP_REQUEST__STEP__ACCEPT,
                   deadline);
        for (uint32_t i = 0; i < s.count; i++)
            notice_chosen(&s, s.row[i], tombstone);
    }
}

WAITS void row_swap_many(struct row_client *client, const struct shard *shard, struct row_at *rows,
                         uint32_t count, int64_t deadline)
{
    assert(count <= ROW_BULK_MAX);
    for (uint32_t i = 0; i < count; i++)
        rows[i].sent = rows[i].done = false;
    write_runs(client, shard, rows, count, NULL, deadline);
}

WAITS void row_erase_many(struct row_client *client, const struct shard *shard, struct row_at *rows,
                          uint32_t count, int64_t deadline)
{
    Rs__RowValue value = RS__ROW_VALUE__INIT;
    struct row_proposal tombstone;

    assert(count <= ROW_BULK_MAX);
    for (uint32_t i = 0; i < count; i++)
        rows[i].sent = rows[i].done = false;
    value.tombstone = true;
    if (row_proposal_pack(&tombstone, &value, NULL))
        return;
    write_runs(client, shard, rows, count, &tombstone, deadline);
    row_proposal_done(&tombstone);
}

/* --- Purges. --- */

/* Keeps the rows whose tombstone every replica holds. */
WAITS static void look(struct stepping *s, int64_t deadline)
{
    struct row_probe probes[ROW_STEP_MAX];
    struct arena arena;
    uint32_t kept = 0;

    arena_init(&arena, RPC_MESSAGE_ARENA_MAX);
    struct probing p = {.client = s->target->client, .arena = &arena, .count = s->count, .unanimous = true};
    p.questions = arena_array(&arena, struct question, s->count);
    if (p.questions) {
        for (uint32_t i = 0; i < s->count; i++) {
            probes[i] = (struct row_probe){.name = s->row[i]->name};
            p.questions[i] = (struct question){.probe = &probes[i], .target = s->target};
        }
        run_probing(&p, deadline);
        for (uint32_t i = 0; i < s->count; i++)
            if (probes[i].decided && p.questions[i].tombstone &&
                ballot_compare(probes[i].ballot, s->row[i]->ballot) == 0)
                s->row[kept++] = s->row[i];
    }
    s->count = kept;
    arena_done(&arena);
}

/* A floor at the highest tombstone is above the others, too. */
WAITS static bool raise_floor(const struct stepping *s, int64_t deadline)
{
    struct stepping highest = {.target = s->target, .row = {s->row[0]}, .count = 1};

    for (uint32_t i = 1; i < s->count; i++)
        if (ballot_compare(s->row[i]->ballot, highest.row[0]->ballot) > 0)
            highest.row[0] = s->row[i];
    run_step(&highest, RS__ROW_STEP_REQUEST__STEP__RAISE, deadline);
    return highest.count == 1;
}

WAITS void row_purge_many(struct row_client *client, const struct shard *place, struct row_at *rows,
                          uint32_t count, int64_t deadline)
{
    struct row_target target;

    assert(count <= ROW_BULK_MAX);
    for (uint32_t i = 0; i < count; i++)
        rows[i].done = false;
    if (row_target_init(&target, client, place, SLICE_NONE, NULL))
        return;
    target.placed = place->piece; /* The caller may not have heard yet that there are pieces. */
    for (uint32_t at = 0; at < count && !task_cancelled();) {
        struct stepping s = {.target = &target};

        while (at < count && s.count < ROW_STEP_MAX)
            s.row[s.count++] = &rows[at++];
        look(&s, deadline);
        if (s.count == 0 || !raise_floor(&s, deadline))
            continue;
        run_step(&s, RS__ROW_STEP_REQUEST__STEP__DROP, deadline);
        mark_done(&s);
    }
}
