/* proxy/backup/volume/chain_lock.c - extends the Object Lock of the objects that a new backup needs.
 *
 * The bucket's default retention locks an object from the time it is written, but later backups need it for longer.
 * Extending all of them takes two requests each, so they get some slack, which spares the next backups that work. */
#include "base/mutant.h"
#include "base/task_each.h"
#include "proxy/aws/xml.h"
#include "proxy/backup/volume/private.h"
#include "proxy/backup/target/lock.h"

enum { LOCKS_AT_ONCE = 8 };

struct locking {
    const struct backups *b;
    struct backup_place place; /* Of the backup whose objects are being locked. */
    const uint8_t *needs;
    struct retention wanted;
    int rc;
    struct error err;
};

WAITS static void lock_part(void *arg, uint32_t part)
{
    struct locking *l = arg;
    struct error err = {0};
    struct arena arena;

    if (l->rc || !needs_part(l->needs, part))
        return;
    arena_init(&arena, XML_ARENA_BYTES);
    int rc =
        target_retention_extend(l->b->target, part_name(&l->place, part, &arena), l->wanted, &arena, &err);
    arena_done(&arena);
    if (rc && rc != -ENOENT && l->rc == 0) { /* A bit of 'needs' stands for several parts. */
        l->rc = rc;
        l->err = err;
    }
}

WAITS static int lock_link(const struct backups *b, const struct backup_place *place,
                           const struct manifest *m, uint32_t link, struct retention wanted,
                           struct error *err)
{
    struct locking l = {b, link_place(place, &m->chain[link]), m->chain[link].needs, wanted, 0, {0}};

    task_each(b->env->sched, "backup.lock", m->part_count, LOCKS_AT_ONCE, lock_part, &l);
    if (task_cancelled())
        return -ECANCELED;
    return l.rc ? error_set(err, l.rc, "%s", l.err.text) : 0;
}

WAITS static int lock_chain(const struct backups *b, const struct backup_place *place, struct slice parent,
                            struct retention own, uint64_t *io_until_us, struct arena *arena,
                            struct error *err)
{
    bool covered = *io_until_us >= own.until_us;
    struct retention earlier = {.until_us = *io_until_us, .compliance = own.compliance};
    struct manifest m;
    int rc = manifest_read(b, place, arena, &m, err);

    if (!covered)
        earlier.until_us = target_retention_slack(b->target, own);
    for (uint32_t i = 0; rc == 0 && i < m.chain_count; i++) {
        if (i == m.self)
            rc = lock_link(b, place, &m, i, own, err);
        else if (m.chain[i].prefix.size && (!covered || slice_equal(m.chain[i].prefix, parent)))
            rc = lock_link(b, place, &m, i, earlier, err);
    }
    if (rc == 0 && m.has_document)
        rc = target_retention_extend(b->target, data_name(place, "document", arena), own, arena, err);
    *io_until_us = rc ? 0 : earlier.until_us;
    return rc;
}

int backup_lock(const struct backups *b, const struct backup_place *place, struct slice parent,
                uint64_t *io_until_us, struct error *err)
{
    struct retention own = {0};
    struct arena arena;

    assert(b->target && place->key);
    arena_init(&arena, 4 * (size_t)BACKUP_MANIFEST_MAX);
    struct slice name = manifest_name(place, &arena);
    int rc = target_retention_read(b->target, name, &arena, &own, err);
    if (rc == 0 && own.until_us && !named_mutant("lock-ends"))
        rc = lock_chain(b, place, parent, own, io_until_us, &arena, err);
    else
        *io_until_us = 0;
    arena_done(&arena);
    return rc;
}

int backup_lock_again(const struct backups *b, const struct backup_place *place, uint64_t *io_until_us,
                      struct error *err)
{
    struct retention wanted;
    uint64_t earlier_us = 0;
    struct arena arena;

    assert(b->target && place->key);
    int rc = target_retention_needed(b->target, &wanted, err);
    if (rc || wanted.until_us <= *io_until_us)
        return rc;
    wanted.until_us = target_retention_slack(b->target, wanted);
    arena_init(&arena, 4 * (size_t)BACKUP_MANIFEST_MAX);
    rc = lock_chain(b, place, SLICE_NONE, wanted, &earlier_us, &arena, err);
    if (rc == 0)
        rc = target_retention_extend(b->target, manifest_name(place, &arena), wanted, &arena, err);
    if (rc == 0)
        *io_until_us = wanted.until_us;
    arena_done(&arena);
    return rc;
}
