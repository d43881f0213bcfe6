/* cluster/members/cluster_carry.c - the embedded store of a cloud that becomes a cluster, into the etcd of that. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "base/version.h"
#include "cluster/members/cluster_seed.h"
#include "control/dump.h"

enum { CARRY_BYTES_MAX = 1 << 30, ID_BYTES = 32 };

static int add_piece(struct text *text, enum dump_kind kind, uint32_t number, struct slice piece)
{
    uint8_t frame[DUMP_FRAME_BYTES];

    dump_frame(kind, number, piece, frame);
    text_add(text, slice_of(frame, sizeof frame));
    text_add(text, piece);
    return text->failed ? -E_LIMIT : 0;
}

WAITS static int read_id(struct control *control, uint64_t *ret_cluster)
{
    struct control_entry entry;
    struct arena         arena;
    char                 text[ID_BYTES];

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = control_get(control, SLICE("cluster/id"), &arena, &entry);
    if (rc == 0)
        snprintf(text, sizeof text, "%.*s", SLICE_ARG(entry.value));
    arena_done(&arena);
    if (rc == 0)
        *ret_cluster = strtoull(text, NULL, 16);
    return rc ? rc : *ret_cluster ? 0 : -E_CORRUPT;
}

/* Two arenas in turn: where the next piece begins is in that of the one before. */
WAITS static int read_pieces(struct env *env, struct control *control, uint64_t cluster, struct text *text)
{
    struct arena      arena[2];
    struct dump_place place = { 0 };
    enum dump_kind    kind = DUMP_HEAD;
    int               rc = 0;

    arena_init(&arena[0], DUMP_ARENA);
    arena_init(&arena[1], DUMP_ARENA);
    for (uint32_t number = 0; rc == 0 && kind != DUMP_END; number++) {
        struct arena *own = &arena[number % 2];
        struct slice  piece;
        arena_reset(own);
        if (number == 0)
            piece = dump_head(own, cluster, (uint64_t)env_wall(env) / 1000, RINGSTACK_VERSION);
        else
            rc = dump_next(control, &place, own, &kind, &piece);
        if (rc == 0)
            rc = add_piece(text, number ? kind : DUMP_HEAD, number, piece);
    }
    arena_done(&arena[0]);
    arena_done(&arena[1]);
    return rc;
}

int cluster_carry_read(struct env *env, const char *path, struct text *ret_text, uint64_t *ret_cluster, struct error *err)
{
    struct control *control;
    int             rc = control_open_embedded(env, path, NULL, &control, err);

    if (rc)
        return rc;
    ret_text->limit = CARRY_BYTES_MAX;
    rc = read_id(control, ret_cluster);
    if (rc == 0)
        rc = read_pieces(env, control, *ret_cluster, ret_text);
    control_close(control);
    return rc ? error_set(err, rc, "%.150s: %s", path, error_text(rc)) : 0;
}

int cluster_carry_write(struct control *control, const struct text *text, struct error *err)
{
    struct slice       rest = text_slice(text);
    struct dump_source source = dump_source_of(&rest);

    return dump_restore(control, &source, err);
}
