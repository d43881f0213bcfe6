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
 * A split moves the end of a piece to a new one, and a merge moves a whole piece to its left neighbour:
 *
 *   SETTLED ---> COPYING <--- a client has waited too long --- CLOSED --- the last changes are copied ---> SETTLED
 *                   '------------ the copy has caught up ------->'
 *
 * Each step is a conditional write of the configuration. While the range is copied
 * (row_transfer.h) it is open on the source. While it is closed only the mover reads it.
 * Anybody may give a move up. Each replica forgets what another piece has when it learns of the end.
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
    ROW_PIECES_PATIENCE_MS = 1000,         /* ...until whoever waits opens it again. */
    ROW_PIECES_LEASE_MS = 60000,           /* A move is given up if the configuration was not written for so long. */
    ROW_PIECES_SUMMED = 16                 /* Pieces asked for their sums at a time. */
};

/* --- The map: pure. --- */

/* The piece that has the name. */
uint32_t pieces_find(const Rs__ShardPieces *map, struct slice name);
uint32_t pieces_index(const Rs__ShardPieces *map, const uint8_t *id);   /* n_pieces: none has that id. */
struct slice pieces_end(const Rs__ShardPieces *map, uint32_t piece);   /* Exclusive; size 0: no end. */
static inline bool pieces_moving(const Rs__ShardPieces *map) { return map->moving_target.len != 0; }
bool pieces_in_transit(const Rs__ShardPieces *map, struct slice name);
bool pieces_closed(const Rs__ShardPieces *map, struct slice name);
/* A name in transit is the source's. Nobody may propose to its copy, since a new ballot would keep later installs out. */
bool pieces_own(const Rs__ShardPieces *map, const uint8_t *id, struct slice name);
/* Of a map that came from outside: ascending, bounded, complete. */
bool pieces_valid(const Rs__ShardPieces *map);
struct pieces_move {
    const uint8_t *source, *target;
    struct slice   from, to;               /* 'to' is the end of the source. */
    bool           fresh;                  /* A split: nobody ever used the target's id. Else the target is the left neighbour. */
    bool           full;                   /* Of the source, from now on. */
    uint16_t       device;                 /* The mover's. */
    uint32_t       step;                   /* Rows that are copied at a time, at most ROW_COPIES_MAX. */
    const bool    *stop;                   /* Gives the move up; may be NULL. */
};
/* The map in which the range is being copied. 'now' NULL: all is in 'root'. Borrows its arguments; NULL: no memory, or too many pieces. */
Rs__ShardPieces *pieces_begin(const Rs__ShardPieces *now, const uint8_t *root, const struct pieces_move *move, struct arena *arena);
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

/* --- Moving. --- */

/* Copies a range, closes it, and opens it on the target. 'expect': the configuration by which it was chosen; -E_STALE: it is another one now, or is
 * being deleted, or something moves already. -EAGAIN: rows of an earlier move are not forgotten yet, or a replica of a merge's target is away.
 * -E_LIMIT: the map is full. After an error the rows may be in either place, as the map says. */
WAITS int row_pieces_move(struct row_client *client, const struct shard *root, struct ballot expect, const struct pieces_move *move,
                          int64_t deadline);
/* Opens the range that moves in this map on its source, unless that move has ended. The mover may close it again unless 'give_up'. */
WAITS int row_pieces_reopen(struct row_client *client, const struct ring *ring, const Rs__ShardPieces *map, bool give_up, int64_t deadline);

#endif
