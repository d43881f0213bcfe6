/* admin/policies/growth_buckets.c - the operator's side of proxy/object/migration.h, and its worker. */
#include "admin/policies/growth.h"

#include <stdlib.h>

#include "base/schedule/flow.h"
#include "base/log.h"
#include "base/record.h"
#include "admin/services.h"
#include "admin/proxy_call.h"
#include "cluster/drives/drive_parts.h"
#include "proxy/object/migration.h"
#include "storage/device/policy.h"
#include "storage/row/row_move.h"

/* Written before each migration. A cluster without it never looks for any. */
#define MIGRATIONS_KEY "bucket-migrations"

enum { CALL_MS = 20000, BUCKETS_A_CALL = 20, BUSY_S = 2, IDLE_S = 10 };

/* --- The worker. --- */

uint64_t growth_bytes_s(void *ctx)
{
    const struct cloud *cloud = ctx;

    if (cloud->rebalance->paused)
        return 0;
    return cloud->rebalance->limit ? cloud->rebalance->limit : ROW_MOVE_UNLIMITED;
}

struct bucket_migrations {
    struct migration_worker worker;
    struct periodic job;
};

WAITS static int migrate(void *worker)
{
    struct error err = {0};

    task_set_job(FLOW_JOB_POLICY_CHANGE, FLOW_BACKGROUND);
    int rc = migration_work(worker, &err);
    if (rc < 0 && rc != -ECANCELED)
        log_warn("migration.unlisted", "code=%s why=\"%s\"", error_name(rc), err.text);
    return rc == 1 ? 0 : IDLE_S * 1000;
}

static void start_worker(struct cloud *cloud, const struct control_entry *entry, bool deleted)
{
    struct bucket_migrations *m = cloud->services->bucket_migrations;

    (void)entry;
    if (deleted || cloud->stopping || periodic_running(&m->job))
        return;
    m->worker =
        (struct migration_worker){.objects = cloud->services->objects, .limit = growth_bytes_s, .ctx = cloud};
    (void)cloud_job(cloud, &m->job, "migrations", migrate, &m->worker, BUSY_S * 1000, RUN_UNTIL_STOP);
}

int growth_follow_migrations(struct cloud *cloud)
{
    cloud->services->bucket_migrations = cloud_alloc(cloud, sizeof(struct bucket_migrations));
    if (!cloud->services->bucket_migrations)
        return -ENOMEM;
    return cloud_follow((struct following){.cloud = cloud, .prefix = MIGRATIONS_KEY, .take = start_worker});
}

/* --- Calls. --- */

static struct slice text_of(const json_t *request, const char *member)
{
    return slice_str(json_string_value(json_object_get(request, member)));
}

static json_t *json_of(struct slice text)
{
    return json_stringn((const char *)text.data, text.size);
}

static void add_account(void *accounts, const struct identity_project *project)
{
    json_array_append_new(accounts, json_sprintf("AUTH_%s", project->id));
}

int growth_accounts(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    int rc = proxy_call_check(cloud, err);

    (void)request;
    if (rc)
        return rc;
    json_t *accounts = json_array();
    identity_each_project(cloud->services->identity, add_account, accounts);
    *ret_answer = json_pack("{s:o}", "accounts", accounts);
    return *ret_answer ? 0 : error_set(err, -ENOMEM, "no memory");
}

struct migrating {
    struct cloud *cloud;
    const struct policy *to, *from; /* 'from' NULL: any. */
    struct slice account;
    int64_t deadline;
    json_t *answer;
    int begun;
    struct error *passed_over; /* If set, a bucket that fails is noted here, and the others go on. */
};

int growth_check_metadata(struct cloud *cloud, const struct policy *rows, const struct policy *to,
                          struct error *err)
{
    unsigned has = ring_held_width(cloud_index_ring(cloud, policy_row_replicas(rows)));

    if (has >= policy_row_replicas(to))
        return 0;
    return error_set(err, -E_CONFLICT,
                     "a bucket's metadata has %u of the %u replicas that this policy needs; run 'ringstack "
                     "cluster raise-metadata %s', and wait for 'ringstack ring status'",
                     has, policy_row_replicas(to), to->name);
}

static int name_bucket(struct slice account, struct slice bucket, int code, const char *why,
                       struct error *err)
{
    json_t *name = json_of(bucket);
    char *quoted = json_dumps(name, JSON_ENCODE_ANY | JSON_ENSURE_ASCII); /* A tenant chose it. */

    error_set(err, code, "bucket %.70s of %.*s: %s", quoted ? quoted : "", SLICE_ARG(account), why);
    free(quoted);
    json_decref(name);
    return code;
}

WAITS static int wake_workers(struct cloud *cloud, struct error *err)
{
    int rc = control_put(cloud->control, SLICE(MIGRATIONS_KEY), SLICE("1"), NULL);

    return rc ? cloud_store_error(err, rc) : 0;
}

WAITS static int begin(struct migrating *m, struct container *bucket, struct error *err)
{
    if (!m->to)
        return name_bucket(bucket->account, bucket->name, -EBUSY, "it has this policy", err);
    int rc = growth_check_metadata(m->cloud, bucket->policy, m->to, err);
    if (rc == 0 && !m->begun)
        rc = wake_workers(m->cloud, err);
    if (rc == 0)
        rc = migration_begin(m->cloud->services->objects, bucket, m->to, err);
    m->begun += rc == 0;
    return rc;
}

WAITS static int migrate_bucket(struct migrating *m, struct slice name, struct error *err)
{
    struct container *bucket;
    int rc = container_open(m->cloud->services->objects, m->account, name, true, m->deadline, &bucket, err);

    if (rc == -ENOENT)
        return error_set(err, rc, "there is no such bucket; an account is AUTH_ and a project id");
    if (rc)
        return rc;
    if (!m->from || bucket->data_policy == m->from)
        rc = begin(m, bucket, err);
    container_unref(bucket);
    return rc;
}

WAITS static int migrate_page(struct migrating *m, struct slice after, struct error *err)
{
    struct row_range range = {.after = after, .limit = BUCKETS_A_CALL};
    struct container_item *items;
    struct arena arena;
    uint32_t count = 0;
    bool more = false;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = account_list(m->cloud->services->objects, m->account, &range, m->deadline, &arena, &items,
                          &count, &more, err);
    for (uint32_t i = 0; rc == 0 && i < count; i++) {
        rc = migrate_bucket(m, items[i].name, err);
        if (rc == -ENOENT) /* Deleted meanwhile. */
            rc = 0;
        if (rc && rc != -ECANCELED && m->passed_over) {
            name_bucket(m->account, items[i].name, rc, err->text, m->passed_over);
            m->deadline = env_now(m->cloud->env) + CALL_MS * NS_PER_MS;
            rc = proxy_call_check(m->cloud, err);
        }
    }
    if (rc == 0 && more && count && json_object_set_new(m->answer, "after", json_of(items[count - 1].name)))
        rc = error_set(err, -ENOMEM, "no memory");
    arena_done(&arena);
    return rc;
}

int growth_migrate(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct migrating m = {.cloud = cloud,
                          .account = text_of(request, "account"),
                          .deadline = env_now(cloud->env) + CALL_MS * NS_PER_MS};
    struct slice bucket = text_of(request, "bucket");
    int rc = proxy_call_check(cloud, err);

    if (rc)
        return rc;
    m.to = growth_policy(cloud, request, "policy", err);
    if (m.to && bucket.size == 0)
        m.from = growth_policy(cloud, request, "from", err);
    if (!m.to || (bucket.size == 0 && !m.from))
        return -ENOENT;
    if (policy_check_takes_data(m.to, err))
        return -EINVAL;
    m.answer = json_object();
    rc = bucket.size ? migrate_bucket(&m, bucket, err) : migrate_page(&m, text_of(request, "after"), err);
    json_object_set_new(m.answer, "buckets", json_integer(m.begun));
    if (rc == 0)
        *ret_answer = json_incref(m.answer);
    json_decref(m.answer);
    return rc;
}

WAITS static int migrate_account(struct migrating *m, struct error *err)
{
    json_t *last = NULL;
    int rc;

    do {
        m->answer = json_object();
        m->deadline = env_now(m->cloud->env) + CALL_MS * NS_PER_MS;
        rc = proxy_call_check(m->cloud, err);
        if (rc == 0)
            rc = migrate_page(m, text_of(last, "after"), err);
        json_decref(last);
        last = m->answer;
    } while (rc == 0 && text_of(last, "after").size);
    json_decref(last);
    return rc;
}

int growth_migrate_all(struct cloud *cloud, const struct policy *from, const struct policy *to,
                       struct error *err)
{
    struct error failure = {0};
    struct migrating m = {.cloud = cloud, .from = from, .to = to, .passed_over = to ? &failure : NULL};
    json_t *answer = NULL;
    int rc = growth_accounts(cloud, NULL, &answer, err);
    const json_t *accounts = json_object_get(answer, "accounts");

    for (size_t i = 0; rc == 0 && i < json_array_size(accounts); i++) {
        m.account = slice_str(json_string_value(json_array_get(accounts, i)));
        rc = migrate_account(&m, err);
        if (rc && rc != -ECANCELED && to) {
            error_set(&failure, rc, "account %.*s: %s", SLICE_ARG(m.account), err->text);
            rc = proxy_call_check(cloud, err);
        }
    }
    json_decref(answer);
    return rc == 0 && failure.code ? error_set(err, failure.code, "%s", failure.text) : rc;
}

/* A blob does not tell the index ring of its bucket. */
WAITS static const Rs__ContainerConfig *find_config(const struct migrating *m,
                                                    const uint8_t id[SHARD_ID_BYTES], struct arena *arena)
{
    for (uint32_t i = 0; i < m->cloud->rings->index_count && !m->cloud->stopping; i++) {
        if (!m->cloud->rings->index[i].ring)
            continue;
        struct ring *ring = ring_ref(m->cloud->rings->index[i].ring);
        struct shard shard = {.ring = ring};
        struct row_state row;

        memcpy(shard.id, id, SHARD_ID_BYTES);
        int rc = row_read(m->cloud->rows, &shard, SLICE_NONE, ROW_META, m->deadline, arena, &row, NULL);
        ring_unref(ring);
        if (rc == 0 && row.exists)
            return record_unpack(arena, &rs__container_config__descriptor, pb_slice(row.value->meta));
    }
    return NULL;
}

WAITS static int revisit(struct migrating *m, struct slice name, struct error *err)
{
    struct container *bucket;
    int rc = proxy_call_check(m->cloud, err);

    if (rc == 0)
        rc = container_open(m->cloud->services->objects, m->account, name, true, m->deadline, &bucket, err);
    if (rc)
        return rc == -ENOENT ? 0 : rc;
    m->to = policy_current(bucket->data_policy);
    if (m->to != bucket->data_policy)
        rc = begin(m, bucket, err);
    else if ((rc = wake_workers(m->cloud, err)) == 0)
        rc = migration_revisit(m->cloud->services->objects, bucket, err);
    container_unref(bucket);
    return rc;
}

int growth_bucket_in_way(struct cloud *cloud, const uint8_t id[SHARD_ID_BYTES], bool migrate,
                         struct error *err)
{
    struct migrating m = {.cloud = cloud, .deadline = env_now(cloud->env) + CALL_MS * NS_PER_MS};
    const char *has = "it has objects or uploads there, or had some a few minutes ago";
    struct error why = {0};
    struct arena arena;
    int rc;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const Rs__ContainerConfig *config = find_config(&m, id, &arena);
    if (config) {
        m.account = pb_slice(config->account);
        rc = migrate ? revisit(&m, pb_slice(config->name), &why) : 0;
        rc = name_bucket(m.account, pb_slice(config->name), rc ? rc : -EBUSY, rc ? why.text : has, err);
    } else {
        rc = error_set(err, -E_UNAVAILABLE, "a bucket whose record cannot be read: %s", has);
    }
    arena_done(&arena);
    return rc;
}

static json_t *migration_json(struct slice name, const Rs__ContainerMigration *state)
{
    return json_pack("{s:o, s:I, s:I, s:I, s:I, s:s}", "bucket", json_of(name), "checked",
                     (json_int_t)state->checked, "moved", (json_int_t)state->moved, "moved_bytes",
                     (json_int_t)state->moved_bytes, "open_uploads", (json_int_t)state->open_uploads, "error",
                     state->code ? error_text(state->code) : "");
}

int growth_migrations(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct migration_page page;
    struct arena arena;
    int rc = proxy_call_check(cloud, err);

    (void)request;
    if (rc)
        return rc;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    rc = migration_list(cloud->services->objects, SLICE_NONE, &arena, &page, err);
    if (rc == 0) {
        json_t *list = json_array();

        for (uint32_t i = 0; i < page.count; i++)
            json_array_append_new(list, migration_json(page.name[i], page.state[i]));
        *ret_answer =
            json_pack("{s:o, s:o, s:b, s:b}", "migrations", list, "removals", growth_removals(cloud), "more",
                      page.more, "paused", cloud->rebalance->paused);
    }
    if (page.count) /* A restored control store may lack the key. */
        start_worker(cloud, NULL, false);
    arena_done(&arena);
    return rc;
}
