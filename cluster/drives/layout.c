/* cluster/drives/layout.c - see layout.h: comparing and merging. */
#include "cluster/drives/layout.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/record.h"
#include "cluster/drive_classes.h"
#include "cluster/members/cluster_members.h"
#include "cluster/version.h"
#include "control/large_value.h"
#include "proto/cluster.pb-c.h"

#define RINGS "ring/"
#define NODES "cluster/node/"
#define DRIVES "cluster/device/"

enum { RING_EPOCH_AT = 40 /* docs/formats/ring.md */ };

/* --- How far a record has come: 0 if it is missing. --- */

static uint64_t ring_age(const struct keyset *set, const struct control_entry *ring, struct arena *arena)
{
    struct slice piece = large_value_first_key(arena, ring);
    const struct control_entry *first = piece.size ? keyset_find(set, piece) : ring;

    return first && first->value.size >= RING_EPOCH_AT + 8 ? get_u64le(first->value.data + RING_EPOCH_AT) : 0;
}

static uint64_t age_of(const struct keyset *set, struct slice key)
{
    const struct control_entry *entry = keyset_find(set, key);
    struct arena arena;
    uint64_t age = 0;

    if (!entry)
        return 0;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    if (slice_starts(key, SLICE(RINGS))) {
        age = ring_age(set, entry, &arena);
    } else if (slice_starts(key, SLICE(NODES))) {
        const Rs__ClusterNode *node = RECORD_UNPACK(&arena, rs__cluster_node, entry->value);
        age = node && node->left ? 2 : 1;
    } else if (slice_starts(key, SLICE(DRIVES))) {
        const Rs__ClusterDevice *drive = RECORD_UNPACK(&arena, rs__cluster_device, entry->value);
        age = drive && drive->left ? 2 : 1;
    } else if (slice_is(key, MEMBER_SETTINGS)) {
        const Rs__ClusterSettings *settings = RECORD_UNPACK(&arena, rs__cluster_settings, entry->value);
        age = settings ? strlen(settings->policies) : 0;
    } else if (slice_is(key, CLUSTER_VERSION_KEY) && !slice_u64(entry->value, &age)) {
        age = 0;
    }
    arena_done(&arena);
    return age;
}

bool layout_ahead(const struct keyset *base, const struct keyset *copy)
{
    KEYSET_EACH(e, copy, "")
        if (age_of(copy, e->key) > age_of(base, e->key))
            return true;
    return false;
}

/* --- Merging. --- */

/* The record "KIND/NAME" with its pieces. If the copy lacks it, so does the base afterwards. */
static void take_whole(struct keyset *base, const struct keyset *copy, const char *kind, struct slice name)
{
    char key[CONTROL_KEY_MAX], pieces[CONTROL_KEY_MAX + sizeof LARGE_VALUE_PIECES + 1];

    snprintf(key, sizeof key, "%s%.*s", kind, SLICE_ARG(name));
    snprintf(pieces, sizeof pieces, LARGE_VALUE_PIECES "%s/", key);
    keyset_delete(base, slice_str(key));
    keyset_delete_prefix(base, slice_str(pieces));
    const struct control_entry *entry = keyset_find(copy, slice_str(key));
    if (entry)
        keyset_put(base, entry);
    KEYSET_EACH(e, copy, pieces)
        keyset_put(base, e);
}

/* An older builder must not stay with a newer ring: the steward would move the data back. */
static void merge_ring(struct keyset *base, const struct keyset *copy, struct slice key, bool later)
{
    struct slice name = slice_from(key, strlen(RINGS));
    uint64_t ours = age_of(base, key), theirs = age_of(copy, key);
    char builder[CONTROL_KEY_MAX];

    snprintf(builder, sizeof builder, "ring-builder/%.*s", SLICE_ARG(name));
    if (theirs < ours || (theirs == ours && !(later && keyset_find(copy, slice_str(builder)))))
        return;
    take_whole(base, copy, RINGS, name);
    take_whole(base, copy, "ring-builder/", name);
    take_whole(base, copy, "ring-out/", name);
    take_whole(base, copy, "ring-draft/", name);
}

void layout_merge(struct keyset *base, const struct keyset *copy)
{
    static const char *const plain[] = {"cluster/", "device/", DRIVE_CLASSES_KEY};
    bool ahead = layout_ahead(base, copy), behind = layout_ahead(copy, base);
    bool later = ahead == behind ? copy->summary.time_us > base->summary.time_us : ahead;

    KEYSET_EACH(e, copy, RINGS)
        merge_ring(base, copy, e->key, later);
    for (size_t i = 0; i < sizeof plain / sizeof plain[0]; i++) {
        KEYSET_EACH(e, copy, plain[i]) {
            uint64_t ours = age_of(base, e->key), theirs = age_of(copy, e->key);

            if (theirs > ours || (theirs == ours && later))
                keyset_put(base, e);
        }
    }
    if (later)
        base->summary.time_us = copy->summary.time_us;
}

/* --- Where copies are. --- */

static void add_dev_drives(const struct keyset *set, json_t *paths)
{
    const struct control_entry *entry = keyset_find(set, SLICE("cluster/dev-plan"));
    json_t *plan = entry ? json_loadb((const char *)entry->value.data, entry->value.size, 0, NULL) : NULL;
    const json_t *drives = json_object_get(plan, "drives");

    for (size_t i = 0; i < json_array_size(drives); i++) {
        const char *path = json_string_value(json_object_get(json_array_get(drives, i), "path"));

        if (path)
            json_object_set_new_nocheck(paths, path, json_null());
    }
    json_decref(plan);
}

void layout_drives(const struct keyset *set, uint32_t node, json_t *paths)
{
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    KEYSET_EACH(e, set, DRIVES) {
        const Rs__ClusterDevice *drive = RECORD_UNPACK(&arena, rs__cluster_device, e->value);

        if (drive && !drive->left && drive->path[0] && (node == 0 || drive->node == node))
            json_object_set_new_nocheck(paths, drive->path, json_null());
        arena_reset(&arena);
    }
    arena_done(&arena);
    add_dev_drives(set, paths);
}

/* 'ring' empty: the whole copy. */
WAITS static int load_file(struct env *env, const char *directory, struct slice ring, struct keyset *ret,
                           struct error *err)
{
    char path[ENV_PATH_MAX];
    struct file *file = NULL;
    uint8_t *bytes = NULL;
    uint64_t size = 0;
    size_t got = 0;
    int rc = -ENAMETOOLONG;

    if ((size_t)snprintf(path, sizeof path, "%s/" CLUSTER_COPY_NAME "%s%.*s", directory, ring.size ? "." : "",
                         SLICE_ARG(ring)) < sizeof path)
        rc = env_open(env, path, FILE_READ_ONLY, &file);
    if (rc == 0)
        rc = file_size(file, &size);
    if (rc == 0 && (size > LAYOUT_BYTES_MAX || !(bytes = malloc(size + 1))))
        rc = -ENOMEM;
    if (rc == 0)
        rc = file_read(file, bytes, size, 0, &got);
    file_close(file);
    if (rc)
        error_set(err, rc, "%.150s: %s", path, error_text(rc));
    else
        rc = keyset_load(ret, slice_of(bytes, got), err);
    free(bytes);
    return rc;
}

static bool is_moving(const struct control_entry *entry)
{
    struct ring *ring = NULL;
    bool moving = ring_parse(entry->value, &ring, &(struct error){0}) == 0 && ring_moving(ring) > 0;

    ring_unref(ring);
    return moving;
}

/* What cloud_keep_ring() wrote. The copy stays as it is if that is missing or damaged. */
WAITS static void add_kept_ring(struct env *env, const char *directory, struct keyset *copy, struct slice key)
{
    struct keyset kept = {0};

    if (load_file(env, directory, slice_from(key, strlen(RINGS)), &kept, NULL) != 0)
        return;
    uint64_t ours = age_of(copy, key),
             theirs = kept.summary.cluster == copy->summary.cluster ? age_of(&kept, key) : 0;
    if (theirs == ours + 1 &&
        is_moving(keyset_find(copy, key))) /* The end of a move needs no other builder. */
        keyset_put(copy, keyset_find(&kept, key));
    else if (theirs > ours)
        merge_ring(copy, &kept, key, false);
    keyset_done(&kept);
}

int layout_load(struct env *env, const char *directory, struct keyset *ret, struct error *err)
{
    int rc = load_file(env, directory, SLICE(""), ret, err);

    for (uint32_t replicas = 1; rc == 0 && replicas <= RING_SET_MAX; replicas++) {
        char key[sizeof RINGS "index-4294967295"];

        snprintf(key, sizeof key, RINGS "index-%u", replicas);
        if (keyset_find(ret, slice_str(key)))
            add_kept_ring(env, directory, ret, slice_str(key));
    }
    return rc;
}
