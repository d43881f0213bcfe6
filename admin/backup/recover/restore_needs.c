/* admin/backup/recover/restore_needs.c - see restore.h: how much data a recovery will write, by storage policy.
 *
 * A disk whose backup cannot be read now, or is at another target, counts with its full size. */
#include "admin/backup/recover/restore.h"

#include "base/json.h"
#include "base/record.h"
#include "base/task_each.h"
#include "admin/backup/recover/disaster.h"
#include "proto/cinder.pb-c.h"
#include "proto/cinder_backup.pb-c.h"
#include "proto/image.pb-c.h"
#include "proto/server.pb-c.h"
#include "proxy/backup/volume/backup.h"
#include "proxy/backup/bucket/bucket_backup.h"
#include "proxy/backup/target/pool.h"
#include "proxy/backup/target/versions.h"

#define GIB (INT64_C(1) << 30)

enum {
    READS_AT_ONCE = 8,
    READ_ARENA = 256 * 1024 * 1024,
    VERSION_ROW_BYTES = 256 /* What a version of an object takes besides its data. */
};

struct measuring {
    struct restore *r;
    struct targets *targets;
    struct backups tools;
    json_t *bytes;
    json_t *
        disks; /* By disk ID, or "image ID": {"prefix", "time"} of its newest backup, and "recorded_bytes". */
    json_t *recorded;          /* Keys: the prefixes of the backups that the records have. */
    json_t *buckets;           /* By container: {"id", "time"} of its newest series. */
    uint32_t read, unreadable; /* Backups that were measured, and those that are missing or damaged. */
    uint32_t unmeasured;       /* Disks that count with their full size. */
    const struct control_entry *wanted; /* The first of the kind that is being measured. */
    const struct measured_kind *kind;
    bool failed; /* Memory ran out. */
};

static void set_member(struct measuring *m, json_t *object, const char *key, json_t *value)
{
    m->failed |= json_object_set_new_nocheck(object, key, value) != 0;
}

static void add_bytes(struct measuring *m, const char *policy, uint64_t bytes)
{
    set_member(m, m->bytes, policy, json_integer(json_number_of(m->bytes, policy) + (json_int_t)bytes));
}

static void count_result(struct measuring *m, int rc)
{
    m->read++;
    m->unreadable += rc == -ENOENT || rc == -E_CORRUPT;
}

/* --- The newest backups. --- */

/* 'prefix' is "" if the backup is at another target. */
static void count_backup(struct measuring *m, const char *disk_id, const char *group, const char *prefix,
                         int64_t time_us, int64_t stored_bytes)
{
    const char *source = slice_starts(slice_str(group), SLICE("image ")) ? group : disk_id;

    if (json_object_get(m->disks, source) == NULL)
        set_member(m, m->disks, source, json_object());
    json_t *disk = json_object_get(m->disks, source);
    if (stored_bytes > json_number_of(disk, "recorded_bytes"))
        set_member(m, disk, "recorded_bytes", json_integer(stored_bytes));
    if (time_us < json_number_of(disk, "time"))
        return;
    set_member(m, disk, "time", json_integer(time_us));
    set_member(m, disk, "prefix", json_string(prefix));
}

static const char *bucket_key(struct arena *arena, const Rs__ProtectedBucket *b)
{
    return arena_printf(arena, "%s/%d/%.*s", b->project_id, b->service, SLICE_ARG(pb_slice(b->name)));
}

static void count_recorded(struct measuring *m)
{
    struct arena arena;

    arena_init(&arena, DUMP_ARENA);
    KEYSET_EACH(e, &m->r->records, "cinder/backup/") {
        const Rs__CinderBackup *b = RECORD_UNPACK(&arena, rs__cinder_backup, e->value);

        if (b && b->target[0] && strcmp(b->status, "deleting") != 0 &&
            (b->stored_bytes || strcmp(b->status, "available") == 0)) {
            set_member(m, m->recorded, b->prefix, json_null());
            count_backup(m, b->volume_id, b->group_id,
                         strcmp(b->target, m->r->target_name) == 0 ? b->prefix : "", b->data_timestamp,
                         b->stored_bytes);
        }
        arena_reset(&arena);
    }
    KEYSET_EACH(e, &m->r->records, DISASTER_WANTED "bucket/") {
        const Rs__ProtectedBucket *b = RECORD_UNPACK(&arena, rs__protected_bucket, e->value);
        const char *key = b && b->n_snapshots ? bucket_key(&arena, b) : NULL;

        if (key && b->current_at >= json_number_of(json_object_get(m->buckets, key), "time"))
            set_member(m, m->buckets, key,
                       json_pack("{s:s, s:I}", "id", b->id, "time", (json_int_t)b->current_at));
        arena_reset(&arena);
    }
    arena_done(&arena);
}

WAITS static int open_series_key(struct measuring *m, struct slice prefix, struct arena *arena,
                                 uint8_t ret_key[BACKUP_KEY_BYTES], struct error *err)
{
    const struct backup_place place = {.prefix = prefix, .key = ret_key};
    struct slice wrapped;
    int rc = backup_wrapped_key(&m->tools, &place, false, arena, &wrapped, err);

    if (rc)
        return rc;
    if (wrapped.size != BACKUP_KEY_BYTES + RECOVERY_SEAL_BYTES)
        return -E_CORRUPT;
    return recovery_open(m->r->key, BACKUP_KEY_CONTEXT, wrapped, ret_key, err);
}

/* The recovery also uses backups that are newer than the records. */
WAITS static int count_listed(void *ctx, struct slice prefix, struct error *err)
{
    struct measuring *m = ctx;
    uint8_t key[BACKUP_KEY_BYTES] = {0};
    const struct backup_place place = {.prefix = prefix, .key = key};
    struct backup_info info;
    struct arena arena;
    json_t *about = NULL;

    arena_init(&arena, READ_ARENA);
    const char *name = arena_str(&arena, prefix);
    if (name && !json_object_get(m->recorded, name) && open_series_key(m, prefix, &arena, key, err) == 0 &&
        backup_look(&m->tools, &place, &arena, &info, err) == 0 &&
        json_parse(info.about, info.about.size, &about, NULL) == 0)
        count_backup(m, json_text_of(about, "id"), json_text_of(json_object_get(about, "backup"), "group_id"),
                     name, (int64_t)info.time_us, (int64_t)info.stored_bytes);
    json_decref(about);
    explicit_bzero(key, sizeof key);
    arena_done(&arena);
    return 0;
}

/* --- Each kind. --- */

WAITS static uint64_t measure_disk(struct measuring *m, const char *source, int64_t full_bytes,
                                   bool compressed, struct arena *arena)
{
    const json_t *disk = json_object_get(m->disks, source);
    uint8_t key[BACKUP_KEY_BYTES] = {0};
    const struct backup_place place = {.prefix = slice_str(json_text_of(disk, "prefix")), .key = key};
    uint64_t plain_bytes = (uint64_t)json_number_of(disk, "recorded_bytes"), packed_bytes = plain_bytes;
    struct error why = {0};

    if (disk == NULL)
        return 0;
    int rc = place.prefix.size ? open_series_key(m, place.prefix, arena, key, &why) : -ENODEV;
    if (rc == 0)
        rc = backup_measure(&m->tools, &place, &plain_bytes, &packed_bytes, &why);
    explicit_bzero(key, sizeof key);
    if (rc && rc != -ENOENT && rc != -E_CORRUPT) {
        m->unmeasured++;
        return (uint64_t)full_bytes;
    }
    count_result(m, rc);
    return compressed ? packed_bytes : plain_bytes;
}

WAITS static void measure_volume(struct measuring *m, const void *record, struct arena *arena)
{
    const Rs__CinderVolume *v = record;
    const char *encrypted = strchr(v->policy, ':');

    add_bytes(m, encrypted ? encrypted + 1 : v->policy,
              measure_disk(m, v->id, v->size * GIB, v->compress && !encrypted, arena));
}

WAITS static void measure_server(struct measuring *m, const void *record, struct arena *arena)
{
    const Rs__NovaServer *s = record;

    for (size_t i = 0; i < s->n_disks; i++)
        if (s->disks[i]->volume_id[0] == '\0' && (s->host[0] || !s->shelved_image[0]))
            add_bytes(m, "", measure_disk(m, s->disks[i]->disk_id, s->disks[i]->size * GIB, false, arena));
}

WAITS static void measure_image(struct measuring *m, const void *record, struct arena *arena)
{
    const Rs__GlanceImage *image = record;
    uint64_t bytes = measure_disk(m, arena_printf(arena, "image %s", image->id), image->size, false, arena);

    for (size_t i = 0; i < image->n_copies; i++)
        add_bytes(m, image->copies[i]->store, bytes);
}

WAITS static void measure_bucket(struct measuring *m, const void *record, struct arena *arena)
{
    const Rs__ProtectedBucket *b = record;
    const struct bucket_series series = {.targets = m->targets, .record = b};
    const char *policy = "";

    if (!b->n_snapshots ||
        strcmp(b->id, json_text_of(json_object_get(m->buckets, bucket_key(arena, b)), "id")) != 0)
        return;
    if (b->snapshots[0]->versions && strcmp(b->target, m->r->target_name) == 0)
        count_result(m, bucket_backup_policy(&series, b->snapshots[0], arena, &policy, &(struct error){0}));
    add_bytes(m, policy, b->snapshots[0]->bytes + b->snapshots[0]->versions * VERSION_ROW_BYTES);
}

/* --- All of them. --- */

static const struct measured_kind {
    const char *prefix;
    const ProtobufCMessageDescriptor *type;
    WAITS void (*measure_record)(struct measuring *m, const void *record, struct arena *arena);
} kinds[] = {{DISASTER_WANTED "volume/", &rs__cinder_volume__descriptor, measure_volume},
             {DISASTER_WANTED "server/", &rs__nova_server__descriptor, measure_server},
             {DISASTER_WANTED "image/", &rs__glance_image__descriptor, measure_image},
             {DISASTER_WANTED "bucket/", &rs__protected_bucket__descriptor, measure_bucket}};

WAITS static void measure_wanted(void *arg, uint32_t at)
{
    struct measuring *m = arg;
    struct arena arena;

    arena_init(&arena, READ_ARENA);
    const void *record = record_unpack(&arena, m->kind->type, m->wanted[at].value);
    if (record)
        m->kind->measure_record(m, record, &arena);
    m->failed |= record == NULL;
    arena_done(&arena);
}

WAITS static int measure_all(struct measuring *m)
{
    count_recorded(m);
    int rc = backup_each(&m->tools, count_listed, m, &m->r->err);

    for (size_t i = 0; rc == 0 && i < sizeof kinds / sizeof kinds[0]; i++) {
        uint32_t count = 0;

        KEYSET_EACH(e, &m->r->records, kinds[i].prefix)
            count++;
        m->kind = &kinds[i];
        m->wanted = keyset_next(&m->r->records, kinds[i].prefix, NULL);
        task_each(m->r->env->sched, "restore.needs", count, READS_AT_ONCE, measure_wanted, m);
    }
    return rc == 0 && m->failed ? error_set(&m->r->err, -ENOMEM, "no memory") : rc;
}

WAITS static bool has_versions(struct restore *r)
{
    struct target_client *client = NULL;
    struct error why = {0};
    bool versioned = false;

    if (target_client_of(r->env, r->target, &client, &why) == 0)
        (void)target_has_versions(client, &versioned, &why);
    target_client_free(client);
    return versioned;
}

int restore_measure_needs(struct restore *r, struct restore_needs *ret)
{
    struct measuring m = {.r = r,
                          .targets = targets_of(r->env, r->target),
                          .tools.env = r->env,
                          .bytes = json_object(),
                          .disks = json_object(),
                          .recorded = json_object(),
                          .buckets = json_object()};

    m.tools.target = m.targets ? target_pool_new(m.targets, r->env, r->target_name) : NULL;
    int rc = m.tools.target && m.bytes ? measure_all(&m) : error_set(&r->err, -ENOMEM, "no memory");
    bool hidden = rc == 0 && m.unreadable && has_versions(r);
    if (rc == 0)
        *ret = (struct restore_needs){json_incref(m.bytes), hidden && 2 * m.unreadable > m.read};
    if (m.unmeasured)
        r->notify("warning: %u disks count with their full size, since their backups are at another target "
                  "or cannot be read now",
                  m.unmeasured);
    if (hidden && !ret->most_hidden)
        r->notify("warning: %u of %u newest backups are missing or damaged; if they were deleted or "
                  "overwritten, --as-of can read their earlier versions",
                  m.unreadable, m.read);
    target_pool_free(m.tools.target);
    targets_free(m.targets);
    json_decref(m.bytes);
    json_decref(m.disks);
    json_decref(m.recorded);
    json_decref(m.buckets);
    return rc;
}
