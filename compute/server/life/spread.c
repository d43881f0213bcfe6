/* Evens out the memory that the hosts give to servers, by one live migration at a time.
 *
 * A server moves only if its new host is then less full than its old one was, so the moves come to an end. */
#include <stdlib.h>

#include "compute/placement/claim.h"
#include "compute/server/life/relocate.h"

#define JOB(name) RS__NOVA_JOB__NOVA_##name

enum { FAILED_S = 3600 }; /* A server whose migration has failed is left alone for so long. */

/* The share of its memory that the host would give away with 'more' MiB. */
static double fill_of(const struct mirror *mirror, const Rs__NovaHost *host, int64_t more)
{
    const struct mirror_record *record = mirror_get(mirror, PROVIDER, host->id);
    const Rs__PlacementProvider *provider = record ? MIRROR_MESSAGE(record, Rs__PlacementProvider) : NULL;
    const Rs__PlacementInventory *memory = provider ? placement_inventory(provider, "MEMORY_MB") : NULL;

    if (!memory || placement_capacity(memory) <= 0)
        return 1;
    return (double)(placement_used(provider, "MEMORY_MB") + more) / (double)placement_capacity(memory);
}

static bool may_move(const struct mirror *mirror, const Rs__NovaServer *s, int64_t now_us)
{
    char why[SERVER_WHY_MAX];

    if (s->job != JOB(NOTHING) || s->host_wanted[0] || life_parts_due(s) ||
        !server_lets(s, ACT_MIGRATE_LIVE, false, why))
        return false;
    for (const struct mirror_record *r = NULL; (r = mirror_owned(mirror, MIGRATION, s->id, r));)
        if (rest_is_word("error cancelled", slice_str(MIGRATION_OF(r)->status)) &&
            llabs(now_us - MIGRATION_OF(r)->created_at) < FAILED_S * (NS_PER_S / NS_PER_US))
            return false;
    return true;
}

/* NULL: the server is best where it is. */
static const Rs__NovaHost *better_host(const struct nova *nova, const Rs__NovaServer *s, struct arena *arena)
{
    const struct mirror *mirror = &nova->rest.mirror;
    const struct mirror_record *record = mirror_get(mirror, SERVER_HOST, s->host);
    int64_t now_us = env_wall(mirror->env) / NS_PER_US;
    Rs__NovaServer moving = *s;
    const char *why;

    if (!record || !schedule_alive(mirror, SERVER_HOST_OF(record), now_us) || !may_move(mirror, s, now_us))
        return NULL;
    moving.job = JOB(MIGRATE_LIVE);
    moving.target_host = "";
    const Rs__NovaHost *to = schedule_choose(&(struct schedule){.mirror = mirror,
                                                                .server = &moving,
                                                                .flavor = s->flavor,
                                                                .now_us = now_us,
                                                                .arena = arena,
                                                                .nova = nova},
                                             &why);
    return to && fill_of(mirror, to, s->flavor->ram) < fill_of(mirror, SERVER_HOST_OF(record), 0) ? to : NULL;
}

static int begin(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    const Rs__NovaHost *to = better_host(w->nova, s, w->arena);
    int rc = to ? relocate_begin(w, txn, s, ACT_MIGRATE_LIVE, "live-migration") : -EAGAIN;

    if (rc)
        return rc;
    s->target_host = to->name;
    return life_place(w, txn, s, arg);
}

/* The largest server that can leave the fullest host. */
static const struct mirror_record *choose(const struct nova *nova, struct arena *arena)
{
    const struct mirror *mirror = &nova->rest.mirror;
    const struct mirror_record *best = NULL;
    double fullest = 0;

    MIRROR_EACH_BY(host, mirror, SERVER_HOST, NULL, NULL) {
        double fill = fill_of(mirror, SERVER_HOST_OF(host), 0);

        MIRROR_EACH_BY(r, mirror, SERVER, "host", SERVER_HOST_OF(host)->name) {
            if (best && (fill < fullest ||
                         (fill <= fullest && SERVER_OF(r)->flavor->ram <= SERVER_OF(best)->flavor->ram)))
                continue;
            if (better_host(nova, SERVER_OF(r), arena)) {
                best = r;
                fullest = fill;
            }
            arena_reset(arena);
        }
    }
    return best;
}

static json_t *move_json(const Rs__NovaServer *s)
{
    return json_pack("{s:s, s:s, s:s}", "server", s->id, "from", s->host, "to", s->target_host);
}

int nova_spread(struct nova *nova, json_t **ret_move, struct error *err)
{
    const struct mirror *mirror = &nova->rest.mirror;
    struct arena arena;
    struct work w;
    int rc = 0;

    *ret_move = NULL;
    MIRROR_EACH_BY(r, mirror, SERVER, NULL, NULL)
        if (SERVER_OF(r)->job == JOB(MIGRATE_LIVE))
            return -EAGAIN;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const struct mirror_record *record = choose(nova, &arena);
    if (record) {
        const char *key = arena_str(&arena, slice_str(record->key));

        rc = key && life_open(&w, nova, NULL, key, 1, &arena, err) ? life_change(&w, begin, NULL) : -ENOMEM;
        if (rc == 0 && (*ret_move = move_json(w.s)) == NULL)
            rc = -ENOMEM;
    }
    arena_done(&arena);
    return rc == -E_STALE ? -EAGAIN : rc;
}
