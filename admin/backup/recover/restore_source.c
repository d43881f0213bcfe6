/* admin/backup/recover/restore_source.c - see restore.h: finds a backup in a file, on this machine's drives or at a target. */
#include "admin/backup/recover/restore.h"

#include <glob.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/config.h"
#include "base/json.h"
#include "admin/backup/control/control_backups.h"
#include "cluster/drives/layout.h"
#include "cluster/ring_file.h"
#include "proxy/backup/target/versions.h"

enum { CLOCKS_APART_S = 300 };

/* NOLINTBEGIN(bugprone-macro-parentheses): 'at' is declared. */
#define EACH_PLACE(at, r)                                                                                    \
    for (void *at = json_object_iter((r)->places); at; at = json_object_iter_next((r)->places, at))
/* NOLINTEND(bugprone-macro-parentheses) */

const char *restore_time_text(uint64_t time_us, char ret[RESTORE_TIME_MAX])
{
    char precise[TIME_ISO_MAX];

    time_iso(time_us, precise);
    snprintf(ret, RESTORE_TIME_MAX, "%.19sZ", precise);
    return ret;
}

/* --- This machine's drives. --- */

static void add_place(struct restore *r, const char *path)
{
    json_object_set_new_nocheck(r->places, path, json_null());
}

void restore_find_places(struct restore *r)
{
    char pattern[ENV_PATH_MAX + 16];
    glob_t found = {0};

    for (int i = 0; i < r->adopted_count; i++)
        add_place(r, r->adopted[i]);
    for (uint32_t i = 0; r->config && i < config_section_count(r->config); i++) {
        struct config_section *section = config_section_at(r->config, i);
        const char *path = NULL;

        if (strcmp(config_section_kind(section), "device") == 0 &&
            !config_path(section, "path", NULL, &path, NULL) && path)
            add_place(r, path);
    }
    snprintf(pattern, sizeof pattern, "%.*s/drive[0-9]*", ENV_PATH_MAX - 1, r->data);
    if (glob(pattern, 0, NULL, &found) == 0)
        for (size_t i = 0; i < found.gl_pathc; i++)
            add_place(r, found.gl_pathv[i]);
    globfree(&found);
    add_place(r, r->data);
    json_t *named = json_object();
    EACH_PLACE(at, r) {
        struct keyset copy = {0};

        if (layout_load(r->env, json_object_iter_key(at), &copy, NULL) == 0)
            layout_drives(&copy, 0, named);
        keyset_done(&copy);
    }
    json_object_update_missing(r->places, named);
    json_decref(named);
}

/* --- Opening. --- */

struct source {
    struct restore *r;
    struct target_client *client; /* NULL: the drives. */
    struct sealed_dumps list;
};

/* 'name' NULL: any. A target must not pass an older backup off under a newer name. */
WAITS static int open_backup(struct source *s, struct slice file, const char *name)
{
    struct text plain = {.limit = SIZE_MAX / 2};
    struct restore *r = s->r;
    struct sealed_dump about;
    bool sealed = sealed_dump_describe(file, &about);

    if (name && (!sealed || strcmp(name, about.name) != 0))
        return error_set(&r->err, -E_CORRUPT, "it is damaged, or is not the backup that its name says");
    if (!sealed)
        return keyset_load(&r->records, file, &r->err);
    if (!r->key)
        return error_set(&r->err, -E_FORBIDDEN,
                         "the backup is encrypted; give --recovery-key (the key with the ID %s)",
                         about.key_id);
    int rc = sealed_dump_open(r->key, file, &plain, &r->err);
    if (rc == 0)
        rc = keyset_load(&r->records, text_slice(&plain), &r->err);
    text_done(&plain);
    return rc;
}

WAITS static int open_file(struct source *s, const char *path, const char *name)
{
    uint8_t *bytes;
    size_t size;
    int rc = ring_file_read(path, &bytes, &size, &s->r->err);

    if (rc)
        return rc;
    rc = open_backup(s, slice_of(bytes, size), name);
    free(bytes);
    return rc;
}

/* -E_CORRUPT: no copy of it is intact. */
WAITS static int open_on_drives(struct source *s, const char *name)
{
    char path[ENV_PATH_MAX + sizeof SEALED_DUMP_DIRECTORY + SEALED_DUMP_NAME_MAX];

    EACH_PLACE(at, s->r) {
        if (snprintf(path, sizeof path, "%s/" SEALED_DUMP_DIRECTORY "/%s", json_object_iter_key(at), name) >=
                (int)sizeof path ||
            access(path, F_OK) != 0)
            continue;
        int rc = open_file(s, path, name);
        if (rc == 0 || rc == -E_TOO_NEW || rc == -ENOMEM)
            return rc;
        s->r->notify("%s: skipped: %s", path, s->r->err.text);
    }
    return -E_CORRUPT;
}

WAITS static int open_at_target(struct source *s, const char *name)
{
    char key[sizeof SEALED_DUMP_PREFIX + SEALED_DUMP_NAME_MAX];
    struct arena arena;
    struct slice file;

    snprintf(key, sizeof key, SEALED_DUMP_PREFIX "%s", name);
    arena_init(&arena, SIZE_MAX);
    int rc = target_get(s->client, key, SEALED_DUMP_BYTES_MAX, &arena, &file, &s->r->err);
    if (rc == 0 && (rc = open_backup(s, file, name)) == -E_CORRUPT)
        s->r->notify("%s: skipped: %s", name, s->r->err.text);
    arena_done(&arena);
    return rc;
}

/* --- Choosing. --- */

WAITS static int check_as_of(struct source *s)
{
    struct restore *r = s->r;
    char now[RESTORE_TIME_MAX];
    uint64_t now_us = (uint64_t)(env_wall(r->env) / NS_PER_US);
    bool versioned = false;

    if (r->target->as_of_us > now_us)
        return error_set(&r->err, -E_CONFLICT, "--as-of is in the future; this machine's clock says %s",
                         restore_time_text(now_us, now));
    int rc = target_has_versions(s->client, &versioned, &r->err);
    if (rc || versioned)
        return rc;
    return error_set(&r->err, -E_CONFLICT,
                     "--as-of needs a bucket with versioning or Object Lock, and '%s' keeps no versions",
                     r->target->record.bucket);
}

/* Of the backups that were deleted or overwritten, the one that was stored last. */
struct last_hidden {
    uint64_t stored_us, changed_us;
    const char *opened; /* The name of a backup that is intact; "": none. */
    uint64_t opened_us; /* When that one was stored. */
};

static int track_hidden_dump(void *ctx, const struct target_history *history, struct error *err)
{
    const char *name = history->key + strlen(SEALED_DUMP_PREFIX);
    struct last_hidden *last = ctx;
    struct sealed_dump named;

    (void)err;
    if (strcmp(name, last->opened) == 0) {
        last->opened_us = history->later.modified_us;
        return 0;
    }
    bool hidden = history->now.is_marker || target_version_to_reinstate(history);
    if (hidden && history->later.modified_us > last->stored_us && sealed_dump_parse_name(name, &named)) {
        last->stored_us = history->later.modified_us;
        last->changed_us = history->now.modified_us;
    }
    return 0;
}

/* Retention never deletes the newest backup. False: none that is newer than 'opened' was deleted or overwritten. */
WAITS static bool suggest_as_of(const struct source *s, const char *opened, struct error *ret_advice)
{
    struct last_hidden last = {.opened = opened};
    const struct target_history_walk walk = {
        .prefix = SEALED_DUMP_PREFIX, .visit = track_hidden_dump, .ctx = &last};
    char stored[TIME_ISO_MAX], changed[RESTORE_TIME_MAX];

    if (!s->client || s->r->target->as_of_us ||
        target_walk_histories(s->client, &walk, &(struct error){0}) != 0 || last.stored_us <= last.opened_us)
        return false;
    time_iso(last.stored_us, stored);
    error_set(ret_advice, -ENOENT,
              "the newest backup of the records was deleted or overwritten at %s, but the bucket has earlier "
              "versions; read them with --as-of %sZ",
              restore_time_text(last.changed_us, changed), stored);
    return true;
}

WAITS static int list_backups(struct source *s)
{
    struct restore *r = s->r;

    if (r->target) {
        int rc = target_client_of(r->env, r->target, &s->client, &r->err);
        if (rc == 0 && r->target->as_of_us)
            rc = check_as_of(s);
        return rc ? rc : control_backups_of(s->client, &s->list, &r->err);
    }
    EACH_PLACE(at, r) {
        int rc = control_backups_in(r->env, json_object_iter_key(at), &s->list);

        if (rc)
            r->notify("%s: skipped: %s", json_object_iter_key(at), error_text(rc));
    }
    return 0;
}

static bool is_wanted(const struct restore *r, const struct sealed_dump *d)
{
    if (r->backup)
        return strcmp(d->name, r->backup) == 0;
    return r->import ? d->cluster != r->cluster : d->cluster == r->cluster || !r->cluster;
}

/* Several clusters may share a bucket; the key tells which is meant. */
static uint64_t wanted_cluster(const struct source *s, const char *key_id)
{
    uint64_t newest = 0;

    for (uint32_t i = 0; i < s->list.count; i++) {
        const struct sealed_dump *d = &s->list.item[i];

        if (!is_wanted(s->r, d))
            continue;
        if (strcmp(d->key_id, key_id) == 0)
            return d->cluster;
        newest = newest ? newest : d->cluster;
    }
    return newest;
}

WAITS static int none_found(const struct source *s, bool damaged)
{
    struct restore *r = s->r;
    const char *where = s->client ? "the target has" : "this machine's drives have";

    if (suggest_as_of(s, "", &r->err))
        return r->err.code;
    if (s->client && r->target->as_of_us && !r->backup)
        return error_set(
            &r->err, -ENOENT,
            "the target has no intact backup as of that time; check --as-of, --bucket and --prefix");
    if (damaged)
        return error_set(&r->err, -E_CORRUPT, "%s no intact backup", where);
    if (r->backup)
        return error_set(&r->err, -ENOENT, "%s no backup %.60s; see --list", where, r->backup);
    if (s->list.count && !r->import)
        return error_set(&r->err, -ENOENT,
                         "%s only backups of other clusters; --import restores one into this cluster", where);
    return error_set(&r->err, -ENOENT, "%s no backups%s; %s", where, r->import ? " of another cluster" : "",
                     s->client ? "check --bucket and --prefix"
                               : "name the drives with --drive, or a target with --endpoint");
}

/* A proxy whose clock was ahead leaves backups that sort before newer ones. */
static bool is_from_the_future(const struct restore *r, const struct sealed_dump *d)
{
    return (int64_t)(d->time_us / 1000000) > env_wall(r->env) / NS_PER_S + CLOCKS_APART_S;
}

/* An older backup stands in for a damaged one, but not for one that needs another key. */
WAITS static int open_newest(struct source *s)
{
    char key_id[RECOVERY_ID_MAX];
    bool damaged = false;

    recovery_sealer_id(&s->r->key->sealer, key_id);
    uint64_t cluster = wanted_cluster(s, key_id);
    for (uint32_t i = 0; i < s->list.count; i++) {
        const struct sealed_dump *d = &s->list.item[i];

        if (d->cluster != cluster || !is_wanted(s->r, d))
            continue;
        if (!s->r->backup && is_from_the_future(s->r, d))
            return error_set(&s->r->err, -E_CONFLICT,
                             "the backup %s is dated in the future and may not be the newest; set this "
                             "machine's clock, or name a backup (see --list)",
                             d->name);
        if (strcmp(d->key_id, key_id) != 0)
            return error_set(
                &s->r->err, -E_FORBIDDEN,
                "the backup %s needs the recovery key with the ID %s; this one has %s (see --list)", d->name,
                d->key_id, key_id);
        int rc = s->client ? open_at_target(s, d->name) : open_on_drives(s, d->name);
        s->r->newer_damaged = damaged;
        memcpy(s->r->name, d->name, sizeof s->r->name);
        if (rc != -E_CORRUPT)
            return rc;
        damaged = true;
    }
    return none_found(s, damaged);
}

static void source_done(struct source *s)
{
    target_client_free(s->client);
    free(s->list.item);
}

int restore_read_backup(struct restore *r)
{
    struct source s = {.r = r};
    struct sealed_dump named;
    bool is_file = r->backup && !r->target &&
                   (access(r->backup, F_OK) == 0 || !sealed_dump_parse_name(r->backup, &named));
    int rc;

    if (is_file)
        rc = open_file(&s, r->backup, NULL);
    else if (!r->key)
        rc = error_set(&r->err, -E_FORBIDDEN, "automatic backups are encrypted; give --recovery-key");
    else if ((rc = list_backups(&s)) == 0)
        rc = open_newest(&s);
    struct error advice;
    if (rc == 0 && !r->backup &&
        suggest_as_of(&s, r->name, &advice)) /* An older backup would pass for the newest. */
        rc = error_set(&r->err, -E_CONFLICT, "%.200s or name an older backup", advice.text);
    source_done(&s);
    return rc;
}

int restore_list(struct restore *r, struct sealed_dumps *ret_list)
{
    struct source s = {.r = r};
    int rc = list_backups(&s);

    if (rc == 0 && s.list.count == 0)
        rc = none_found(&s, false);
    if (rc == 0) {
        *ret_list = s.list;
        s.list.item = NULL;
    }
    source_done(&s);
    return rc;
}
