/* control/dump.h - the whole control store in a stream of bytes, and back (docs/formats/control-dump.md).
 *
 * A backup is taken while the store changes. First come all keys, page by page and each page of another revision; then all changes since the
 * first page, up to the revision of the last one. Replayed in this order they are the store at that revision, as a database is restored from
 * a fuzzy copy and its log. So nothing is held still, and nobody holds more than one piece in memory.
 *
 * Keys of leases (locks, sessions) are of a running cluster, and not restored. */
#ifndef CONTROL_DUMP_H
#define CONTROL_DUMP_H

#include "control/store.h"

enum {
    DUMP_VERSION = 1,
    DUMP_FRAME_BYTES = 24,                /* Before each piece. */
    DUMP_PIECE_MAX = 4 * 1024 * 1024,     /* Bytes of a piece. */
    DUMP_ARENA = 3 * DUMP_PIECE_MAX,    /* What an arena needs for one. */
    DUMP_REVISIONS_AHEAD = 1000000        /* A restored store goes on so far behind its backup: what others remember of the lost one is then not
                                             * taken for its own. */
};
enum dump_kind { DUMP_HEAD = 1, DUMP_KEYS = 2, DUMP_CHANGES = 3, DUMP_END = 4 };

/* --- Making one. --- */

/* How far it is; all zeros at the beginning. */
struct dump_place {
    struct slice from;         /* Keys from here on are still to be read; its owner is the arena of the call that set it. */
    bool         keys_read;
    uint64_t     after, until; /* Changes that are still to be read. */
    uint64_t     records;
};
/* The next piece after the head, and where it ends. *ret_kind is DUMP_END for the last one. -E_COMPACTED: so much was changed meanwhile that it
 * has to be begun anew; -ETIMEDOUT; and what the store says. */
WAITS int dump_next(struct control *control, struct dump_place *place, struct arena *arena, enum dump_kind *ret_kind,
                      struct slice *ret_piece);
/* The piece that comes first. data NULL: no memory. */
struct slice dump_head(struct arena *arena, uint64_t cluster, uint64_t time_us, const char *program);
/* What a file has before the piece of this number (0: the head). */
void dump_frame(enum dump_kind kind, uint32_t number, struct slice piece, uint8_t ret_frame[DUMP_FRAME_BYTES]);

/* A whole dump of just the keys that begin with one of 'prefixes' (ends with NULL), but not with 'without'; those of each prefix as of one moment. It is added
 * to 'text', which has a limit: -E_LIMIT. *ret_digest is the same as long as the keys are. */
struct text;
WAITS int dump_prefixes(struct control *control, const char *const *prefixes, const char *without, uint64_t cluster, const char *program,
                        struct text *text, uint64_t *ret_digest);

/* A whole dump of these entries, which replay in their order, with the head and the revision of 'about'. -E_LIMIT as above. */
struct dump_summary;
int dump_entries(const struct dump_summary *about, const struct control_entry *entries, uint32_t count, struct text *text);

/* --- Reading one. --- */

/* The next bytes of a backup: as many as are asked for, or fewer at its end. */
struct dump_source {
    int  (*read)(void *ctx, void *to, size_t size, size_t *ret_size);
    void  *ctx;
};
struct dump_summary {
    uint64_t cluster, time_us, revision, records, bytes;
    char     program[32];
};
/* Reads all of it and changes nothing. -E_CORRUPT: damaged, or not whole; -E_TOO_NEW. */
WAITS int dump_verify(const struct dump_source *source, struct dump_summary *ret_summary, struct error *err);
/* A source that consumes '*rest'. */
struct dump_source dump_source_of(struct slice *rest);
/* The same as dump_verify(), and tells of each record in order. Keys that are not restored come as deleted. */
WAITS int dump_each(const struct dump_source *source, int (*take)(void *ctx, const struct control_entry *entry, bool deleted), void *ctx,
                    struct dump_summary *ret_summary, struct error *err);
/* An embedded store below 'path', where there must be nothing yet: with all revisions as they were. A failure leaves a part of it: remove that. */
WAITS int dump_restore_embedded(struct env *env, const char *path, const struct kv_backend *backend, const struct dump_source *source,
                                  struct error *err);
/* Into an open store without any key (else -E_CONFLICT), by transactions: revisions are new. */
WAITS int dump_restore(struct control *control, const struct dump_source *source, struct error *err);

#endif
