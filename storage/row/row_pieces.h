/* storage/row/row_pieces.h - shards whose rows are in several places.
 *
 * A shard begins on the replicas of its id. When it has grown, or is busy, its
 * names are cut into ranges, its pieces: each is a shard of its own to the
 * replicas, with an id that places it on the ring; the first one is the shard
 * itself, its root. Which pieces there are is in the root's configuration row
 * (Rs__ShardPieces), and every request names the ballot of the configuration by
 * which it was sent. So whoever looks for a name in the wrong place is refused,
 * as after any other change of the configuration. Hidden rows are names like any other.
 *
 * Rows move from one piece to its neighbour a range at a time:
 *
 *   SETTLED --- a range is closed ---> MOVING --- all its rows are copied ---> SETTLED
 *
 * Both steps are conditional writes of the configuration. In between nobody
 * reads or writes the range but who copies it; there may be several who do, and
 * any client that waits too long for a range finishes the move itself. What the
 * old place still holds is forgotten by each replica when it learns of the end.
 *
 * The copies of the configuration in the other pieces only ever take what the
 * root has: nobody proposes to them. A change of anything but the pieces is
 * acknowledged when all have it. docs/decisions/0011-shards-in-pieces.md has the reasons. */
#ifndef STORAGE_ROW_PIECES_H
#define STORAGE_ROW_PIECES_H

#include "base/record.h"
#include "storage/row/row_client_private.h"

enum {
    ROW_PIECES_MAX = 256,                  /* Of one shard. */
    ROW_PIECES_BYTES_MAX = 16 * 1024,      /* Packed: they share the configuration row with ACLs and policies. */
    ROW_PIECES_CACHED = 4096,              /* Shards whose pieces a client remembers; others cost a read each time. */
    ROW_PIECES_TRIES = 64,                 /* Changes of the pieces that one operation follows. */
    ROW_PIECES_POLL_MS = 5,                /* Of a range that is closed... */
    ROW_PIECES_PATIENCE_MS = 400,          /* ...until whoever waits finishes the move. */
    ROW_PIECES_SUMMED = 16,                /* Pieces asked for their sums at a time. */
    ROW_PIECES_COPIERS = 16                /* Rows copied at a time. */
};

/* --- The map: pure. --- */

/* The piece that has the name. */
uint32_t pieces_find(const Rs__ShardPieces *map, struct slice name);
uint32_t pieces_index(const Rs__ShardPieces *map, const uint8_t *id);   /* n_pieces: none has that id. */
struct slice pieces_end(const Rs__ShardPieces *map, uint32_t piece);   /* Exclusive; size 0: no end. */
static inline bool pieces_moving(const Rs__ShardPieces *map) { return map->moving_target.len != 0; }
static inline bool pieces_same_move(const Rs__ShardPieces *a, const Rs__ShardPieces *b)
{
    return pieces_moving(a) && pieces_moving(b) && a->moves == b->moves;
}
bool pieces_closed(const Rs__ShardPieces *map, struct slice name);
/* May the piece of that id hold the name: is it its own, or on its way from or to it? */
bool pieces_own(const Rs__ShardPieces *map, const uint8_t *id, struct slice name);
/* Of a map that came from outside: ascending, bounded, complete. */
bool pieces_valid(const Rs__ShardPieces *map);
/* The map with [from, to) closed, on its way from 'source' to 'target': a neighbour, or a new piece to the right of the source, which
 * the range then ends. 'now' NULL: all is in 'root'. Borrows its arguments; NULL: no memory, or too many pieces. */
struct pieces_move {
    const uint8_t *source, *target;
    struct slice   from, to;
    uint64_t       keep;                   /* Of the source, from now on. */
    bool           fresh;                  /* Nobody ever used the target's id. */
};
Rs__ShardPieces *pieces_close(const Rs__ShardPieces *now, const uint8_t *root, const struct pieces_move *move, struct arena *arena);
/* The map after the move, and with the range open where it was. NULL: no memory. */
Rs__ShardPieces *pieces_open(const Rs__ShardPieces *now, struct arena *arena);
Rs__ShardPieces *pieces_abandon(const Rs__ShardPieces *now, struct arena *arena);
/* The same map, with room for one more piece. What the pieces point to is borrowed. */
Rs__ShardPieces *pieces_copy(const Rs__ShardPieces *now, const uint8_t *root, struct arena *arena);
/* The configuration with another map, which makes no caller stale. NULL: no memory. */
Rs__RowValue *pieces_config(const struct row_state *now, Rs__ShardPieces *map, struct arena *arena);

/* --- The client. --- */

struct row_pieces_cache;
struct row_pieces_cache *row_pieces_cache_free(struct row_pieces_cache *cache);   /* Accepts NULL. */

/* What a client knows of a shard: counted references. */
struct row_division {
    uint32_t         refs;
    struct ballot    since, ballot;        /* Configurations from 'since' to 'ballot' differ only in their pieces. */
    Rs__ShardPieces *map;
};
void row_division_unref(struct row_division *division);

/* Just the replicas of piece 'id', under that configuration of its root. */
struct shard shard_piece(const struct ring *ring, const uint8_t *root, struct ballot config, const uint8_t *id);

/* May the client have had a map of the shard, and have dropped it to make room? */
bool row_division_may_be_evicted(const struct row_client *client, const struct shard *shard);
/* The map that the client has, until the next wait; or NULL. */
const Rs__ShardPieces *row_division_peek(const struct row_client *client, const struct shard *shard);
/* Takes note of a configuration row that was read or written. */
void row_division_learn(struct row_client *client, const struct shard *shard, const struct row_state *config);

/* As row_target_init(), for whoever has the name now. 'place' is filled when that is a piece, and has to live as long as the target. Waits
 * while the range is closed. -E_STALE: the configuration changed; see row_division_again(). */
WAITS int row_target_find(struct row_target *target, struct row_client *client, const struct shard *shard, struct slice name,
                          struct shard *place, int64_t deadline, struct error *err);
/* All pieces, for listings and sums: NULL in '*ret_division' when there is only one; else a reference. */
WAITS int row_division_get(struct row_client *client, const struct shard *shard, struct row_division **ret_division);
/* The same, after a look at the configuration; -ENOENT: it is whole. Also by the id of a piece. */
WAITS int row_division_read(struct row_client *client, const struct shard *shard, int64_t deadline, struct row_division **ret_division);
/* Gives the root's configuration to a majority of each piece: from then on nobody is served anywhere by an older one. */
WAITS int row_division_announce(struct row_client *client, const struct shard *shard, int64_t deadline);
/* One of the pieces. */
int row_target_piece(struct row_target *target, struct row_client *client, const struct shard *shard, const struct row_division *division,
                     uint32_t piece, struct shard *place, struct error *err);
/* After an operation that ended with 'rc': did only the pieces change, so that the same may be tried again? */
WAITS bool row_division_again(struct row_client *client, const struct shard *shard, int rc, uint32_t *tries, int64_t deadline);
/* After some replicas refused a ballot for a newer configuration and others may have accepted it: is the name still where the target says?
 * Then the same ballot may be sent again. */
WAITS bool row_target_refresh(struct row_target *target, int64_t deadline);

/* --- Moving. Done by clients, too. --- */

/* Closes a range, moves its rows, opens it. 'expect': the configuration by which it was chosen; -E_STALE: it is another one now, or is being
 * deleted, or something moves already. -EAGAIN: a replica of the target is away, or still has rows from an earlier time. -E_UNAVAILABLE: the rows
 * stay where they were. */
WAITS int row_pieces_move(struct row_client *client, const struct shard *root, struct ballot expect, const struct pieces_move *move,
                          int64_t deadline);
/* Finishes what moves in a shard, if anything does. Copying gets half of the time: when the target is silent, the rest is for opening
 * the range where it was, and for what the caller wanted of it. */
WAITS int row_pieces_finish(struct row_client *client, const struct shard *root, int64_t deadline);

#endif
