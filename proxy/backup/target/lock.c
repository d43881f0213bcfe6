/* proxy/backup/target/lock.c - see lock.h. */
#include "proxy/backup/target/lock.h"

#include <stdlib.h>

#include "proxy/aws/auth.h"
#include "proxy/aws/xml.h"

#define PROBE_KEY "lock-probe"

enum {
    US_PER_SECOND = 1000000,
    SLACK_SHARE = 8,        /* Of the retention period. */
    PROBE_AGE_S = 6 * 3600, /* An older probe is written again. */
    NEXT_CALL_S = 24 * 3600
};

/* 'body' is empty for a GET. */
WAITS static int ask(struct target_pool *pool, struct slice name, struct slice body, struct arena *arena,
                     struct target_answer *ret, struct error *err)
{
    const struct http_query query = {SLICE("retention"), SLICE("")};
    const struct target_call call = {
        .method = body.size ? "PUT" : "GET", .key = name, .query = &query, .query_count = 1, .body = body};

    *ret = (struct target_answer){.code = ""};
    return name.data ? target_pool_call(pool, &call, arena, ret, err) : -ENOMEM;
}

WAITS static int read_retention(struct target_pool *pool, struct slice name, struct arena *arena,
                                struct retention *ret, struct error *err)
{
    struct target_answer answer;
    struct xml_node *root;
    int rc = ask(pool, name, SLICE_NONE, arena, &answer, err);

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

int target_retention_extend(struct target_pool *pool, struct slice name, struct retention wanted,
                            struct arena *arena, struct error *err)
{
    uint64_t now_us = (uint64_t)(env_wall(pool->env) / NS_PER_US);
    struct target_answer answer;
    struct retention has;
    char until[40];
    int rc = read_retention(pool, name, arena, &has, err);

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
    return xml ? ask(pool, name, slice_str(xml), arena, &answer, err) : -ENOMEM;
}

/* A lock cannot be taken back, so a clock that is behind the target's must not lengthen it. */
uint64_t target_retention_slack(struct target_pool *pool, struct retention needed)
{
    uint64_t now_us = (uint64_t)(env_wall(pool->env) / NS_PER_US);

    if (now_us < needed.written_us)
        now_us = needed.written_us;
    return needed.until_us + (needed.until_us > now_us ? (needed.until_us - now_us) / SLACK_SHARE : 0);
}

/* HEAD hides the lock from a key that may not read it, but only a bucket with versions can have one. */
WAITS static int probe_lock(struct target_pool *pool, struct slice name, struct arena *arena,
                            bool *ret_versioned, bool *ret_locked, int64_t *ret_written_s, struct error *err)
{
    struct target_client *client = NULL;
    struct target_answer answer;
    uint64_t size;
    int rc = name.data ? target_pool_take(pool, &client, err) : -ENOMEM;

    if (rc)
        return rc;
    rc = target_head(client, (const char *)name.data, arena, &answer, &size, err);
    const char *version = target_answer_header(&answer, "x-amz-version-id");
    *ret_versioned = version[0] && strcmp(version, "null") != 0;
    *ret_locked = target_answer_header(&answer, "x-amz-object-lock-mode")[0] != '\0';
    if (!http_date_parse(slice_str(target_answer_header(&answer, "last-modified")), ret_written_s))
        *ret_written_s = 0;
    return target_pool_give(pool, client, rc, err);
}

int target_retention_read(struct target_pool *pool, struct slice name, struct arena *arena,
                          struct retention *ret, struct error *err)
{
    bool versioned = false, locked = false;
    int64_t written_s = 0;
    int rc = probe_lock(pool, name, arena, &versioned, &locked, &written_s, err);

    *ret = (struct retention){0};
    if (rc == 0 && (versioned || locked))
        rc = read_retention(pool, name, arena, ret, err);
    if (rc == 0 && locked && ret->until_us == 0)
        rc = error_set(err, -E_SYNTAX, "the target locks objects, but does not answer GetObjectRetention");
    ret->written_us = written_s > 0 ? (uint64_t)written_s * US_PER_SECOND : 0;
    return rc;
}

/* --- Backups that stay in use without being written again. --- */

/* A recent object shows the default retention, to a key that may not read the bucket's configuration. */
WAITS static int renew_probe(struct target_pool *pool, struct arena *arena, struct error *err)
{
    struct target_client *client = NULL;
    struct target_answer answer;
    int64_t written_s = 0;
    uint64_t size;
    int rc = target_pool_take(pool, &client, err);

    if (rc)
        return rc;
    rc = target_head(client, PROBE_KEY, arena, &answer, &size, err);
    bool recent = rc == 0 &&
                  http_date_parse(slice_str(target_answer_header(&answer, "last-modified")), &written_s) &&
                  llabs(env_wall(pool->env) / NS_PER_S - written_s) < PROBE_AGE_S;
    if (rc == -ENOENT || (rc == 0 && !recent))
        rc = target_put(client, PROBE_KEY, SLICE("\n"), err);
    return target_pool_give(pool, client, rc, err);
}

int target_retention_needed(struct target_pool *pool, struct retention *ret, struct error *err)
{
    struct arena arena;

    *ret = (struct retention){0};
    arena_init(&arena, XML_ARENA_BYTES);
    int rc = renew_probe(pool, &arena, err);
    if (rc == 0)
        rc = target_retention_read(pool, SLICE(PROBE_KEY), &arena, ret, err);
    if (rc == 0 && ret->until_us)
        ret->until_us += (uint64_t)(PROBE_AGE_S + NEXT_CALL_S) * US_PER_SECOND;
    arena_done(&arena);
    return rc == -ENOENT ? -E_UNAVAILABLE : rc;
}
