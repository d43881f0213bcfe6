/* compute/server/life/follow.c - a live migration while it goes. How far it is, and what an admin wants of it (migration_api.c), is in its record. */
#include <stdio.h>

#include "base/log.h"
#include "compute/server/life/life.h"

enum { FOLLOW_MS = 500, FOLLOW_LOOKS = 4 /* It is asked how far it is every so many times. */ };
enum { MIGRATE_STALL_S = 1800 };

struct follower {
    struct work      *work;
    char              id[UUID_TEXT_MAX], key[2 * UUID_TEXT_MAX];   /* Of the server; of the migration. */
    struct event      over;
    struct wait_group end;
};

static const Rs__NovaMigration *migration(const struct nova *nova, const char *key)
{
    const struct mirror_record *record = mirror_get(&nova->rest.mirror, MIGRATION, key);
    return record ? MIGRATION_OF(record) : NULL;
}

bool life_is_unwanted(const struct work *w)
{
    char                     key[2 * UUID_TEXT_MAX];
    const Rs__NovaMigration *m;

    snprintf(key, sizeof key, "%s/%s", w->s->id, w->s->migration_id);
    m = migration(w->nova, key);
    return m && m->wish == RS__NOVA_WISH__NOVA_ABORT;
}

/* What fails is written the next time. */
WAITS static void tell(const struct follower *f, const struct guest_progress *p, struct arena *arena)
{
    struct nova *nova = f->work->nova;
    struct txn  *txn = arena_new(arena, struct txn);

    if (txn == NULL)
        return;
    txn_begin(txn, &nova->rest.mirror, arena);
    agent_fence(f->work->agent, txn);
    Rs__NovaMigration *m = txn_edit(txn, MIGRATION, f->key);
    if (m == NULL)
        return;
    m->memory_total = (int64_t)p->total;
    m->memory_done = (int64_t)p->done;
    m->memory_left = (int64_t)p->left;
    m->updated_at = env_wall(nova->options.env) / NS_PER_US;
    txn_set(txn, MIGRATION, f->key, &m->base);
    txn_commit(txn);
}

WAITS static void follow(void *arg)
{
    struct follower      *f = arg;
    struct nova          *nova = f->work->nova;
    Rs__NovaWish          heard = RS__NOVA_WISH__NOVA_GO_ON;
    struct guest_progress p;
    struct arena          arena;
    struct error          err;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    for (uint32_t i = 1; event_wait(&f->over, env_now(nova->options.env) + FOLLOW_MS * NS_PER_MS) != 0 && !task_cancelled(); i++) {
        const Rs__NovaMigration *m = migration(nova, f->key);
        Rs__NovaWish             wish = m ? m->wish : heard;
        const struct mirror_record *server = mirror_get(&nova->rest.mirror, SERVER, f->id);
        if (server && SERVER_OF(server)->job == RS__NOVA_JOB__NOVA_DELETE)   /* A busy guest may never finish moving. */
            wish = RS__NOVA_WISH__NOVA_ABORT;
        if (wish != heard && guest_hurry(nova->hypervisor, f->id, wish == RS__NOVA_WISH__NOVA_ABORT ? GUEST_STAY : GUEST_GO, &err) == 0) {
            log_info("server.migration", "server=%s wish=%s", f->id, wish == RS__NOVA_WISH__NOVA_ABORT ? "abort" : "force_complete");
            heard = wish;
        }
        if (i % FOLLOW_LOOKS == 0 && guest_get_progress(nova->hypervisor, f->id, &p, &err) == 0)
            tell(f, &p, &arena);
        arena_reset(&arena);
    }
    arena_done(&arena);
    wait_group_done(&f->end);
}

int life_send_guest(struct work *w, const char *uri)
{
    struct follower f = { .work = w };

    if (life_is_unwanted(w))
        return error_set(w->err, -EINVAL, "The migration was aborted.");
    snprintf(f.id, sizeof f.id, "%s", w->s->id);
    snprintf(f.key, sizeof f.key, "%s/%s", w->s->id, w->s->migration_id);
    int rc = task_spawn(task_sched(), NULL, "server.migration", follow, &f);
    if (rc)
        return error_set(w->err, rc, "no task for the migration: %s", error_text(rc));
    wait_group_add(&f.end, 1);
    rc = guest_migrate(w->nova->hypervisor, w->s->id, uri, MIGRATE_STALL_S * NS_PER_S, w->err);
    event_set(&f.over);
    wait_group_wait_shielded(&f.end);
    return rc;
}
