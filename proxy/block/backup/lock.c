/* proxy/block/backup/lock.c - extends the Object Lock of the objects that a new backup needs.
 *
 * The bucket's default retention locks an object from the time it is written, but later backups need it for longer.
 * Extending all of them takes two requests each, so they get some slack, which spares the next backups that work. */
#include "proxy/block/backup/lock.h"

#include <stdlib.h>

#include "base/task_each.h"
#include "proxy/aws/auth.h"
#include "proxy/aws/xml.h"
#include "proxy/block/backup/private.h"
#include "proxy/target/client.h"
#include "proxy/target/mutant.h"

#define PROBE_KEY "lock-probe"

enum {
    LOCKS_AT_ONCE = 8,
    US_PER_SECOND = 1000000,
    SLACK_SHARE = 8,        /* Of the retention period. */
    PROBE_AGE_S = 6 * 3600, /* An older probe is written again. */
    NEXT_CALL_S = 24 * 3600
};

struct locking {
    const struct backups *b;
    struct backup_place place; /* Of the backup whose objects are being locked. */
    const uint8_t *needs;
    struct retention wanted;
    int rc;
    struct error err;
};

/* 'body' is empty for a GET. */
WAITS static int ask(const struct backups *b, struct slice name, struct slice body, struct arena *arena,
                     struct target_answer *ret, struct error *err)
{
    const struct http_query query = {SLICE("retention"), SLICE("")};
    const struct target_call call = {
        .method = body.size ? "PUT" : "GET", .key = name, .query = &query, .query_count = 1, .body = body};
    struct target_client *client = NULL;
    int rc = name.data ? backup_target_take(b->target, &client, err) : -ENOMEM;

    *ret = (struct target_answer){.code = ""};
    return rc ? rc : backup_target_give(b->target, client, target_call(client, &call, arena, ret, err), err);
}

WAITS static int read_retention(const struct backups *b, struct slice name, struct arena *arena,
                                struct retention *ret, struct error *err)
{
    struct target_answer answer;
    struct xml_node *root;
    int rc = ask(b, name, SLICE_NONE, arena, &answer, err);

    *ret = (struct retention){0};
    /* A bucket without Object Lock gives 400, and a server without it 501. The second code is Ceph's. */
    if (rc == -E_SYNTAX || strcmp(answer.code, "NoSuchObjectLockConfiguration") == 0 ||
        strcmp(answer.code, "ObjectLockConfigurationNotFoundError") == 0)
        return 0;
    if (rc)
        return rc;
    if (xml_parse(arena, answer.body, NULL, &root, NULL) != 0)
        return error_set(err, -E_SYNTAX, "the target does not give the retention of '%.*s'", SLICE_ARG(name));
    ret->compliance = slice_is(xml_word(root, "Mode"), "COMPLIANCE");
    (void)time_parse(xml_word(root, "RetainUntilDate"), &ret->until_us);
    return 0;
}

int backup_retention_extend(const struct backups *b, struct slice name, struct retention wanted,
                            struct arena *arena, struct error *err)
{
    uint64_t now_us = (uint64_t)(env_wall(b->env) / NS_PER_US);
    struct target_answer answer;
    struct retention has;
    char until[40];
    int rc = read_retention(b, name, arena, &has, err);

    if (rc || (has.until_us >= wanted.until_us && has.compliance >= wanted.compliance))
        return rc;
    bool compliance = wanted.compliance || (has.compliance && has.until_us > now_us);
    uint64_t until_us = has.until_us > wanted.until_us ? has.until_us : wanted.until_us;
    s3_iso_time((until_us + US_PER_SECOND - 1) / US_PER_SECOND * US_PER_SECOND, until);
    const char *xml =
        arena_printf(arena,
                     "<Retention xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><Mode>%s</Mode>"
                     "<RetainUntilDate>%s</RetainUntilDate></Retention>",
                     compliance ? "COMPLIANCE" : "GOVERNANCE", until);
    return xml ? ask(b, name, slice_str(xml), arena, &answer, err) : -ENOMEM;
}

/* A lock cannot be taken back, so a clock that is behind the target's must not lengthen it. */
uint64_t backup_retention_slack(const struct backups *b, struct retention needed)
{
    uint64_t now_us = (uint64_t)(env_wall(b->env) / NS_PER_US);

    if (now_us < needed.written_us)
        now_us = needed.written_us;
    return needed.until_us + (needed.until_us > now_us ? (needed.until_us - now_us) / SLACK_SHARE : 0);
}

WAITS static void lock_part(void *arg, uint32_t part)
{
    struct locking *l = arg;
    struct error err = {0};
    struct arena arena;

    if (l->rc || !needs_part(l->needs, part))
        return;
    arena_init(&arena, XML_ARENA_BYTES);
    int rc = backup_retention_extend(l->b, part_name(&l->place, part, &arena), l->wanted, &arena, &err);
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
        earlier.until_us = backup_retention_slack(b, own);
    for (uint32_t i = 0; rc == 0 && i < m.chain_count; i++) {
        if (i == m.self)
            rc = lock_link(b, place, &m, i, own, err);
        else if (m.chain[i].prefix.size && (!covered || slice_equal(m.chain[i].prefix, parent)))
            rc = lock_link(b, place, &m, i, earlier, err);
    }
    if (rc == 0 && m.has_document)
        rc = backup_retention_extend(b, data_name(place, "document", arena), own, arena, err);
    *io_until_us = rc ? 0 : earlier.until_us;
    return rc;
}

/* HEAD hides the lock from a key that may not read it, but only a bucket with versions can have one. */
WAITS static int look_for_lock(const struct backups *b, struct slice name, struct arena *arena,
                               bool *ret_versioned, bool *ret_locked, int64_t *ret_written_s,
                               struct error *err)
{
    struct target_client *client = NULL;
    struct target_answer answer;
    uint64_t size;
    int rc = name.data ? backup_target_take(b->target, &client, err) : -ENOMEM;

    if (rc)
        return rc;
    rc = target_head(client, (const char *)name.data, arena, &answer, &size, err);
    const char *version = target_answer_header(&answer, "x-amz-version-id");
    *ret_versioned = version[0] && strcmp(version, "null") != 0;
    *ret_locked = target_answer_header(&answer, "x-amz-object-lock-mode")[0] != '\0';
    if (!http_date_parse(slice_str(target_answer_header(&answer, "last-modified")), ret_written_s))
        *ret_written_s = 0;
    return backup_target_give(b->target, client, rc, err);
}

WAITS static int retention_of(const struct backups *b, struct slice name, struct arena *arena,
                              struct retention *ret, struct error *err)
{
    bool versioned = false, locked = false;
    int64_t written_s = 0;
    int rc = look_for_lock(b, name, arena, &versioned, &locked, &written_s, err);

    *ret = (struct retention){0};
    if (rc == 0 && (versioned || locked))
        rc = read_retention(b, name, arena, ret, err);
    if (rc == 0 && locked && ret->until_us == 0)
        rc = error_set(err, -E_SYNTAX, "the target locks objects, but does not answer GetObjectRetention");
    ret->written_us = written_s > 0 ? (uint64_t)written_s * US_PER_SECOND : 0;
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
    int rc = retention_of(b, name, &arena, &own, err);
    if (rc == 0 && own.until_us && !target_mutant("lock-ends"))
        rc = lock_chain(b, place, parent, own, io_until_us, &arena, err);
    else
        *io_until_us = 0;
    arena_done(&arena);
    return rc;
}

/* --- Backups that stay in use without being written again. --- */

/* A recent object shows the default retention, to a key that may not read the bucket's configuration. */
WAITS static int renew_probe(const struct backups *b, struct arena *arena, struct error *err)
{
    struct target_client *client = NULL;
    struct target_answer answer;
    int64_t written_s = 0;
    uint64_t size;
    int rc = backup_target_take(b->target, &client, err);

    if (rc)
        return rc;
    rc = target_head(client, PROBE_KEY, arena, &answer, &size, err);
    bool recent = rc == 0 &&
                  http_date_parse(slice_str(target_answer_header(&answer, "last-modified")), &written_s) &&
                  llabs(env_wall(b->env) / NS_PER_S - written_s) < PROBE_AGE_S;
    if (rc == -ENOENT || (rc == 0 && !recent))
        rc = target_put(client, PROBE_KEY, SLICE("\n"), err);
    return backup_target_give(b->target, client, rc, err);
}

int backup_retention_needed(const struct backups *b, struct retention *ret, struct error *err)
{
    struct arena arena;

    *ret = (struct retention){0};
    arena_init(&arena, XML_ARENA_BYTES);
    int rc = renew_probe(b, &arena, err);
    if (rc == 0)
        rc = retention_of(b, SLICE(PROBE_KEY), &arena, ret, err);
    if (rc == 0 && ret->until_us)
        ret->until_us += (uint64_t)(PROBE_AGE_S + NEXT_CALL_S) * US_PER_SECOND;
    arena_done(&arena);
    return rc == -ENOENT ? -E_UNAVAILABLE : rc;
}

int backup_lock_again(const struct backups *b, const struct backup_place *place, uint64_t *io_until_us,
                      struct error *err)
{
    struct retention wanted;
    uint64_t earlier_us = 0;
    struct arena arena;

    assert(b->target && place->key);
    int rc = backup_retention_needed(b, &wanted, err);
    if (rc || wanted.until_us <= *io_until_us)
        return rc;
    wanted.until_us = backup_retention_slack(b, wanted);
    arena_init(&arena, 4 * (size_t)BACKUP_MANIFEST_MAX);
    rc = lock_chain(b, place, SLICE_NONE, wanted, &earlier_us, &arena, err);
    if (rc == 0)
        rc = backup_retention_extend(b, manifest_name(place, &arena), wanted, &arena, err);
    if (rc == 0)
        *io_until_us = wanted.until_us;
    arena_done(&arena);
    return rc;
}
