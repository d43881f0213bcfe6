/* storage/row/row_pieces.c - shards whose rows are in several places: the map, and who has a name now. */
#include "storage/row/row_pieces.h"

#include <stdlib.h>
#include <xxhash.h>

#include "base/counter.h"
#include "storage/row/row_cut.h"

COUNTER(row_pieces_followed, "Times a client learned that a shard's rows are in other places than it had thought.");
COUNTER(row_pieces_waited, "Operations that waited since the rows of their range were just being moved.");

enum { CACHE_WAYS = 4, CACHE_SETS = ROW_PIECES_CACHED / CACHE_WAYS };

static bool is_id(const ProtobufCBinaryData *b, const uint8_t *id)
{
    return b->len == SHARD_ID_BYTES && memcmp(b->data, id, SHARD_ID_BYTES) == 0;
}

/* --- The map. --- */

uint32_t pieces_find(const Rs__ShardPieces *map, struct slice name)
{
    size_t low = 0, high = map->n_pieces;   /* The first piece begins with "". */

    while (high - low > 1) {
        size_t middle = (low + high) / 2;
        *(slice_compare(pb_slice(map->pieces[middle]->from), name) <= 0 ? &low : &high) = middle;
    }
    return (uint32_t)low;
}

struct slice pieces_end(const Rs__ShardPieces *map, uint32_t piece)
{
    return piece + 1 < map->n_pieces ? pb_slice(map->pieces[piece + 1]->from) : SLICE_NONE;
}

static bool within(struct slice name, struct slice from, struct slice to)
{
    return slice_compare(name, from) >= 0 && (to.size == 0 || slice_compare(name, to) < 0);
}

bool pieces_in_transit(const Rs__ShardPieces *map, struct slice name)
{
    return pieces_moving(map) && within(name, pb_slice(map->moving_from), pb_slice(map->moving_to));
}

bool pieces_closed(const Rs__ShardPieces *map, struct slice name)
{
    return !map->copying && pieces_in_transit(map, name);
}

bool pieces_own(const Rs__ShardPieces *map, const uint8_t *id, struct slice name)
{
    return is_id(&map->pieces[pieces_find(map, name)]->id, id);
}

bool pieces_valid(const Rs__ShardPieces *map)
{
    bool valid = map->root.len == SHARD_ID_BYTES && map->n_pieces >= 1 && map->n_pieces <= ROW_PIECES_MAX && map->pieces[0]->from.len == 0 &&
                 is_id(&map->pieces[0]->id, map->root.data);

    if (valid && pieces_moving(map))
        valid = map->moving_target.len == SHARD_ID_BYTES && map->moving_source.len == SHARD_ID_BYTES &&
                pieces_index(map, map->moving_source.data) < map->n_pieces && map->moving_from.len <= ROW_NAME_MAX && map->moving_to.len <= ROW_NAME_MAX;
    for (size_t i = 1; valid && i < map->n_pieces; i++)
        valid = map->pieces[i]->id.len == SHARD_ID_BYTES && map->pieces[i]->from.len <= ROW_NAME_MAX &&
                slice_compare(pb_slice(map->pieces[i - 1]->from), pb_slice(map->pieces[i]->from)) < 0;
    return valid;
}

Rs__ShardPieces *pieces_copy(const Rs__ShardPieces *now, const uint8_t *root, struct arena *arena)
{
    Rs__ShardPieces *map = arena_new(arena, Rs__ShardPieces);
    size_t           count = now ? now->n_pieces : 1;
    Rs__ShardPiece  *piece = arena_array(arena, Rs__ShardPiece, count + 1);

    if (!map || !piece)
        return NULL;
    rs__shard_pieces__init(map);
    if (now)
        *map = *now;
    map->root = now ? now->root : pb_data(slice_of(root, SHARD_ID_BYTES));
    map->n_pieces = count;
    map->pieces = arena_array(arena, Rs__ShardPiece *, count + 1);
    if (!map->pieces)
        return NULL;
    for (size_t i = 0; i <= count; i++) {
        rs__shard_piece__init(&piece[i]);
        if (now && i < count)
            piece[i] = *now->pieces[i];
        map->pieces[i] = &piece[i];
    }
    if (!now)
        piece[0].id = map->root;
    return map;
}

Rs__RowValue *pieces_config(const struct row_state *now, Rs__ShardPieces *map, struct arena *arena)
{
    Rs__RowValue *value = arena_new(arena, Rs__RowValue);

    if (!value)
        return NULL;
    if (map->since_time == 0) {
        map->since_time = now->ballot.time;
        map->since_node = now->ballot.node;
    }
    *value = *now->value;
    value->pieces = map;
    return value;
}

uint32_t pieces_index(const Rs__ShardPieces *map, const uint8_t *id)
{
    uint32_t i = 0;

    while (i < map->n_pieces && !is_id(&map->pieces[i]->id, id))
        i++;
    return i;
}

Rs__ShardPieces *pieces_begin(const Rs__ShardPieces *now, const uint8_t *root, const struct pieces_move *move, struct arena *arena)
{
    Rs__ShardPieces *map = pieces_copy(now, root, arena);
    uint32_t         source = map ? pieces_index(map, move->source) : 0, target;

    if (!map || source == map->n_pieces || pieces_moving(map))
        return NULL;
    map->moves++;
    map->copying = true;
    map->mover = move->device + 1u;
    map->pieces[source]->full = move->full;
    map->moving_from = pb_data(move->from);
    map->moving_to = pb_data(move->to);
    map->moving_source = pb_data(slice_of(move->source, SHARD_ID_BYTES));
    map->moving_target = pb_data(slice_of(move->target, SHARD_ID_BYTES));
    map->surplus = move->fresh ? map->moving_source : map->moving_target;
    target = pieces_index(map, move->target);
    if (target < source)
        return map;   /* Joining is what makes room. */
    return target < ROW_PIECES_MAX && rs__shard_pieces__get_packed_size(map) <= ROW_PIECES_BYTES_MAX ? map : NULL;
}

static Rs__ShardPieces *pieces_settle(const Rs__ShardPieces *now, struct arena *arena)
{
    Rs__ShardPieces *map = pieces_copy(now, NULL, arena);

    if (!map)
        return NULL;
    map->moving_from = map->moving_to = map->moving_source = map->moving_target = (ProtobufCBinaryData) { 0 };
    map->copying = false;
    map->mover = 0;
    return map;
}

Rs__ShardPieces *pieces_abandon(const Rs__ShardPieces *now, struct arena *arena)
{
    Rs__ShardPieces *map = pieces_settle(now, arena);

    if (map)
        map->pieces[pieces_index(map, now->moving_source.data)]->full = false;
    return map;
}

Rs__ShardPieces *pieces_open(const Rs__ShardPieces *now, struct arena *arena)
{
    Rs__ShardPieces *map = pieces_settle(now, arena);
    uint32_t         source;

    if (!map)
        return NULL;
    source = pieces_index(map, now->moving_source.data);
    if (pieces_index(map, now->moving_target.data) == map->n_pieces) {   /* A new one, which ends where the source did. */
        Rs__ShardPiece *fresh = map->pieces[map->n_pieces];

        memmove(&map->pieces[source + 2], &map->pieces[source + 1], (map->n_pieces - source - 1) * sizeof *map->pieces);
        map->pieces[source + 1] = fresh;
        map->n_pieces++;
        fresh->from = now->moving_from;
        fresh->id = now->moving_target;
    } else {
        memmove(&map->pieces[source], &map->pieces[source + 1], (map->n_pieces - source - 1) * sizeof *map->pieces);
        map->n_pieces--;
        map->surplus = (ProtobufCBinaryData) { 0 };
    }
    return map;
}

/* --- What the client knows. --- */

struct known {
    uint8_t              id[SHARD_ID_BYTES];   /* That was asked for: the root's, or a piece's. */
    struct row_division *division;
    int64_t              renewed_at;
    bool                 finishing;            /* Somebody here opens what is closed. */
};
struct row_pieces_cache {
    struct known known[CACHE_SETS][CACHE_WAYS];
    uint8_t      next;
};

void row_division_unref(struct row_division *d)
{
    if (d && --d->refs == 0) {
        rs__shard_pieces__free_unpacked(d->map, NULL);
        free(d);
    }
}

struct row_pieces_cache *row_pieces_cache_free(struct row_pieces_cache *cache)
{
    for (uint32_t i = 0; cache && i < CACHE_SETS * CACHE_WAYS; i++)
        row_division_unref(cache->known[i / CACHE_WAYS][i % CACHE_WAYS].division);
    free(cache);
    return NULL;
}

static struct known *known_set(const struct row_client *client, const uint8_t *id)
{
    return client->pieces->known[XXH3_64bits(id, SHARD_ID_BYTES) % CACHE_SETS];
}

/* Until the next wait. */
static struct known *find_known(const struct row_client *client, const uint8_t *id)
{
    struct known *set = client->pieces ? known_set(client, id) : NULL;

    for (uint32_t i = 0; set && i < CACHE_WAYS; i++)
        if (set[i].division && memcmp(set[i].id, id, SHARD_ID_BYTES) == 0)
            return &set[i];
    return NULL;
}

const Rs__ShardPieces *row_division_peek(const struct row_client *client, const struct shard *shard)
{
    const struct known *known = find_known(client, shard->id);

    return known ? known->division->map : NULL;
}

/* A set fills from its first way, and never empties. */
bool row_division_may_be_evicted(const struct row_client *client, const struct shard *shard)
{
    return client->pieces && !find_known(client, shard->id) && known_set(client, shard->id)[CACHE_WAYS - 1].division;
}

static struct row_division *division_new(struct ballot ballot, const Rs__ShardPieces *map)
{
    struct row_division *d = pieces_valid(map) ? calloc(1, sizeof *d) : NULL;
    size_t               size = rs__shard_pieces__get_packed_size(map);
    uint8_t             *packed = d ? malloc(size) : NULL;

    if (packed) {
        rs__shard_pieces__pack(map, packed);
        d->map = rs__shard_pieces__unpack(NULL, size, packed);
    }
    free(packed);
    if (!d || !d->map) {
        free(d);
        return NULL;
    }
    d->refs = 1;
    d->ballot = ballot;
    d->since = map->since_time ? (struct ballot) { map->since_time, map->since_node } : ballot;
    return d;
}

void row_division_learn(struct row_client *client, const struct shard *shard, const struct row_state *config)
{
    struct known        *known = find_known(client, shard->id), *set;
    struct row_division *d;

    if (!config->exists || !config->value || !config->value->pieces ||
        (known && ballot_compare(known->division->ballot, config->ballot) >= 0))
        return;
    if (!client->pieces)
        client->pieces = calloc(1, sizeof *client->pieces);
    d = client->pieces ? division_new(config->ballot, config->value->pieces) : NULL;
    if (!d)
        return;   /* Replicas refuse who does not know. */
    if (!known) {
        set = known_set(client, shard->id);
        for (uint32_t i = 0; i < CACHE_WAYS && !known; i++)
            if (!set[i].division)
                known = &set[i];
        if (!known)
            known = &set[client->pieces->next++ % CACHE_WAYS];
        known->finishing = false;
        memcpy(known->id, shard->id, SHARD_ID_BYTES);
    }
    row_division_unref(known->division);
    known->division = d;
    counter_inc(row_pieces_followed);
}

/* Reads the configuration that the shard goes by: that of its root. '*ret_ballot' is left alone when there is none. */
WAITS static int read_config(struct row_client *client, const struct shard *shard, int64_t deadline, struct ballot *ret_ballot)
{
    struct shard      root = *shard;
    struct row_target target;
    struct row_state  config;
    struct known     *known;
    struct arena      arena;
    int               rc = 0;

    root.config = (struct ballot) { 0 };
    root.piece = false;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    for (int step = 0; rc == 0 && step < 2; step++) {
        rc = row_target_init(&target, client, &root, SLICE_NONE, NULL);
        rc = rc ? rc : row_get(&target, ROW_META, deadline, &arena, &config, NULL, NULL);
        if (rc || !config.exists || !config.value->pieces || !pieces_valid(config.value->pieces) ||
            is_id(&config.value->pieces->root, root.id))
            break;
        memcpy(root.id, config.value->pieces->root.data, SHARD_ID_BYTES);   /* That was a piece's copy. */
    }
    if (rc == 0)
        row_division_learn(client, shard, &config);
    if (rc == 0 && config.exists)
        *ret_ballot = config.ballot;
    arena_done(&arena);
    known = find_known(client, shard->id);
    if (known)
        known->renewed_at = env_now(client->env);
    return rc ? rc : known ? 0 : -ENOENT;
}

WAITS static int renew(struct row_client *client, const struct shard *shard, int64_t deadline)
{
    struct ballot unused;

    return read_config(client, shard, deadline, &unused);
}

static bool within_ballots(struct ballot since, struct ballot ballot, struct ballot now)
{
    return ballot_compare(since, ballot) <= 0 && ballot_compare(ballot, now) <= 0;
}

/* Does the caller act under this configuration, but for the pieces? */
static bool fits(const struct row_division *d, struct ballot config)
{
    return ballot_is_zero(config) || within_ballots(d->since, config, d->ballot);
}

bool row_config_same(const struct row_state *now, struct ballot ballot)
{
    const Rs__ShardPieces *map = now->exists ? now->value->pieces : NULL;

    return ballot_compare(now->ballot, ballot) == 0 ||
           (map && map->since_time && within_ballots((struct ballot) { map->since_time, map->since_node }, ballot, now->ballot));
}

/* Its proposer may have died: under a higher ballot the change passes, or is overwritten. */
WAITS static void decide_config(struct row_client *client, const struct shard *shard, struct ballot above, int64_t deadline)
{
    const struct known *known = find_known(client, shard->id);
    struct shard        root = { .ring = shard->ring };
    struct row_target   target;
    struct row_state    before, after;
    struct arena        arena;

    memcpy(root.id, known ? known->division->map->root.data : shard->id, SHARD_ID_BYTES);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    if (row_target_init(&target, client, &root, SLICE_NONE, NULL) == 0) {
        target.lift = true;
        row_propose(&target, NULL, NULL, above, deadline, &arena, &before, &after, NULL);
    }
    arena_done(&arena);
}

WAITS bool row_division_again(struct row_client *client, const struct shard *shard, int rc, uint32_t *tries, int64_t deadline)
{
    if (rc != -E_STALE || shard->piece || ++*tries > ROW_PIECES_TRIES)
        return false;
    const struct known *known = find_known(client, shard->id);
    struct ballot       used = known ? known->division->ballot : shard->config, found = { 0 };

    rc = read_config(client, shard, deadline, &found);
    known = find_known(client, shard->id);
    if (known ? rc || !fits(known->division, shard->config) : ballot_is_zero(found))
        return false;
    if (!ballot_is_zero(used) && ballot_compare(found, used) != 0)
        return known != NULL;
    /* One replica has accepted a change that a majority does not have yet, so there is nothing to learn so far. */
    if (*tries == ROW_PIECES_TRIES - 1)
        decide_config(client, shard, found, deadline);
    return *tries == 1 || (env_now(client->env) < deadline && task_sleep(ROW_PIECES_POLL_MS * NS_PER_MS) == 0);
}

struct shard shard_piece(const struct ring *ring, const uint8_t *root, struct ballot config, const uint8_t *id)
{
    struct shard place = { .ring = ring, .config = config, .piece = true };

    memcpy(place.id, id, SHARD_ID_BYTES);
    memcpy(place.root, root, SHARD_ID_BYTES);
    return place;
}

int row_target_piece(struct row_target *target, struct row_client *client, const struct shard *shard, const struct row_division *d,
                     uint32_t piece, struct shard *place, struct error *err)
{
    *place = shard_piece(shard->ring, d->map->root.data, d->ballot, d->map->pieces[piece]->id.data);
    int rc = row_target_init(target, client, place, SLICE_NONE, err);
    target->moves = d->map->moves - pieces_moving(d->map);
    target->copying = d->map->copying;
    target->cut = row_cut_of(d->map);
    return rc;
}

/* Somebody moves the rows; who waits too long opens them where they are, lest the mover died. */
WAITS static int wait_open(struct row_client *client, const struct shard *shard, int64_t since, int64_t deadline)
{
    int64_t       now = env_now(client->env);
    struct known *known = find_known(client, shard->id);
    int           rc;

    if (now >= deadline)
        return -E_UNAVAILABLE;
    if (now >= since + ROW_PIECES_PATIENCE_MS * NS_PER_MS && !known->finishing) {
        struct row_division *d = known->division;

        known->finishing = true;
        d->refs++;
        rc = row_pieces_reopen(client, shard->ring, d->map, false, deadline);
        row_division_unref(d);
        known = find_known(client, shard->id);
        if (known)
            known->finishing = false;
        if (rc == -ECANCELED)
            return rc;
    }
    rc = task_sleep(ROW_PIECES_POLL_MS * NS_PER_MS);
    known = find_known(client, shard->id);
    if (rc == 0 && (!known || known->renewed_at + ROW_PIECES_POLL_MS * NS_PER_MS <= env_now(client->env)))
        rc = renew(client, shard, deadline);
    return rc == -ENOENT ? -E_STALE : rc;
}

WAITS int row_target_find(struct row_target *target, struct row_client *client, const struct shard *shard, struct slice name,
                          struct shard *place, int64_t deadline, struct error *err)
{
    const struct known *known;
    int64_t             since = 0;
    int                 rc;

    if (name.size == 0 || name.size > ROW_NAME_MAX || shard->piece)
        return row_target_init(target, client, shard, name, err);
    while ((known = find_known(client, shard->id))) {
        const struct row_division *d = known->division;

        if (!fits(d, shard->config)) {
            rc = ballot_compare(shard->config, d->ballot) > 0 ? renew(client, shard, deadline) : -E_STALE;
            known = find_known(client, shard->id);
            if (rc == 0 && known && !fits(known->division, shard->config))
                rc = -E_STALE;
            if (rc)
                return error_set(err, rc, "the shard's configuration changed");
            continue;
        }
        if (!pieces_closed(d->map, name)) {
            rc = row_target_piece(target, client, shard, d, pieces_find(d->map, name), place, err);
            target->name = name;
            target->asked = shard;
            target->place = place;
            return rc;
        }
        if (since == 0) {
            since = env_now(client->env);
            counter_inc(row_pieces_waited);
        }
        rc = wait_open(client, shard, since, deadline);
        if (rc)
            return error_set(err, rc, "the row is being moved");
    }
    rc = row_target_init(target, client, shard, name, err);
    target->placed = false;
    target->asked = shard;
    target->place = place;
    return rc;
}

WAITS int row_division_get(struct row_client *client, const struct shard *shard, struct row_division **ret_division)
{
    const struct known *known = shard->piece ? NULL : find_known(client, shard->id);
    int                 rc = 0;

    if (known && ballot_compare(shard->config, known->division->ballot) > 0) {
        rc = renew(client, shard, env_now(client->env) + NS_PER_S);
        known = find_known(client, shard->id);
    }
    *ret_division = NULL;
    if (rc == 0 && known && !fits(known->division, shard->config))
        rc = -E_STALE;
    if (rc || !known)
        return rc;
    known->division->refs++;
    *ret_division = known->division;
    return 0;
}

WAITS int row_division_read(struct row_client *client, const struct shard *shard, int64_t deadline, struct row_division **ret_division)
{
    int rc = renew(client, shard, deadline);

    rc = rc ? rc : row_division_get(client, shard, ret_division);
    return rc == 0 && !*ret_division ? -ENOENT : rc;
}

WAITS int row_division_announce(struct row_client *client, const struct shard *shard, int64_t deadline)
{
    struct shard       root = *shard;
    struct shard_stats unused;
    int                rc;

    root.config = (struct ballot) { 0 };
    rc = renew(client, &root, deadline);
    return rc ? rc : shard_stats(client, &root, deadline, &unused, NULL);   /* Who is behind is given it before he answers. */
}

WAITS bool row_target_refresh(struct row_target *target, int64_t deadline)
{
    const struct shard *shard = target->asked;
    const struct known *known;
    struct shard        place;
    struct row_target   now;
    uint8_t             id[SHARD_ID_BYTES];
    struct ballot       found = { 0 };

    if (!target->stale || !shard)
        return false;
    int rc = read_config(target->client, shard, deadline, &found);
    if (rc == -ENOENT && (ballot_is_zero(shard->config) || ballot_compare(found, shard->config) == 0)) {
        target->stale = false;   /* Only a minority has the change so far, which may be the shard's first map. */
        return task_sleep(ROW_PIECES_POLL_MS * NS_PER_MS) == 0;
    }
    if (rc)
        return false;
    known = find_known(target->client, shard->id);
    if (!known || !fits(known->division, shard->config))
        return false;
    memcpy(id, target->shard->id, SHARD_ID_BYTES);
    if (row_target_piece(&now, target->client, shard, known->division, pieces_find(known->division->map, target->name), &place, NULL))
        return false;
    target->met_move = pieces_closed(known->division->map, target->name) || memcmp(place.id, id, SHARD_ID_BYTES) != 0;
    if (target->met_move || now.epoch != target->epoch)
        return false;
    *target->place = place;
    target->shard = target->place;
    target->moves = now.moves;
    target->cut = now.cut;
    target->placed = true;
    target->stale = false;
    return true;
}
