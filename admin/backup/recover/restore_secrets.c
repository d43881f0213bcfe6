/* admin/backup/recover/restore_secrets.c - see restore.h: master keys and replaced secrets do not go back with a restore.
 *
 * They come from a node's file (kept_secrets.h), and from the newest automatic backup on the drives. */
#include "admin/backup/recover/restore.h"

#include <stdio.h>
#include <stdlib.h>

#include "admin/backup/control/kept_secrets.h"
#include "admin/backup/control/reconcile.h"
#include "base/json.h"
#include "base/record.h"
#include "cluster/members/cluster_members.h"
#include "proto/kms.pb-c.h"

struct keeping {
    struct restore *r;
    bool unfinished;  /* The backup is from the middle of a replacement. */
    bool replaced;    /* The secrets of a later replacement were taken. */
    uint64_t time_us; /* Of the secrets that the records have. */
};

static bool is_unfinished(const struct keyset *records)
{
    const struct control_entry *entry = keyset_find(records, SLICE(REPLACEMENT_KEY));
    json_t *record = entry ? json_loadb((const char *)entry->value.data, entry->value.size, 0, NULL) : NULL;
    bool unfinished = entry && strcmp(json_text_of(record, "stage"), "done") != 0;

    json_decref(record);
    return unfinished;
}

static struct slice replaced_key_id(const struct keyset *set)
{
    const struct control_entry *entry = keyset_find(set, SLICE(REPLACED_MASTER_KEY));

    return entry ? entry->value : SLICE_NONE;
}

static bool has_master_key(const struct keyset *set, struct slice id)
{
    char key[CONTROL_KEY_MAX];

    snprintf(key, sizeof key, MASTER_KEYS "%.*s", SLICE_ARG(id));
    return keyset_find(set, slice_str(key)) != NULL;
}

static size_t count_materials(struct slice record)
{
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const Rs__KmsKey *key = RECORD_UNPACK(&arena, rs__kms_key, record);
    size_t count = key ? key->n_materials : 0;
    arena_done(&arena);
    return count;
}

/* 'is_ahead': the entry's source is from a later replacement than the records. */
static bool is_wanted(const struct keyset *records, const struct control_entry *entry, bool is_ahead)
{
    const struct control_entry *own = keyset_find(records, entry->key);

    /* A rotation appends a material, and keeps the earlier ones. */
    if (slice_starts(entry->key, SLICE(DISKS_KMS_KEYS)))
        return !own || count_materials(entry->value) > count_materials(own->value);
    if (slice_starts(entry->key, SLICE(DISKS_KMS)))
        return !own;
    return is_ahead || (!own && slice_starts(entry->key, SLICE(MASTER_KEYS)));
}

static void take_from(struct keeping *k, const struct keyset *source)
{
    struct keyset *records = &k->r->records;
    struct slice id = replaced_key_id(source);

    if (source->summary.cluster != k->r->restored.cluster)
        return;
    bool is_ahead = id.size && has_master_key(source, id) &&
                    (!has_master_key(records, id) || (k->unfinished && source->summary.time_us > k->time_us));
    for (const char *const *prefix = kept_secrets; *prefix; prefix++) {
        KEYSET_EACH(e, source, *prefix) {
            if (is_wanted(records, e, is_ahead))
                keyset_set(records, e->key, e->value);
        }
    }
    if (is_ahead)
        k->time_us = source->summary.time_us;
    k->replaced |= is_ahead;
}

WAITS static void take_from_files(struct keeping *k)
{
    json_t *places = k->r->places;

    for (void *at = json_object_iter(places); at; at = json_object_iter_next(places, at)) {
        struct keyset kept = {0};
        struct error why = {0};
        int rc = kept_secrets_load(json_object_iter_key(at), &kept, &why);

        if (rc == 0)
            take_from(k, &kept);
        else if (rc != -ENOENT)
            k->r->notify("%s/" KEPT_SECRETS_FILE ": skipped: %s", json_object_iter_key(at), why.text);
        keyset_done(&kept);
    }
}

/* The newest one that the given key opens, since the recovery key may have been replaced too. */
WAITS static void take_from_backup(struct keeping *k)
{
    const struct restore *r = k->r;
    struct restore drives = {.env = r->env,
                             .places = r->places,
                             .key = r->key,
                             .notify = r->notify,
                             .cluster = r->restored.cluster};
    struct sealed_dumps list = {0};
    int rc = -ENOENT;

    if (!r->key || (!r->backup && !r->target) || restore_list(&drives, &list) != 0)
        return;
    for (uint32_t i = 0; rc && i < list.count && strcmp(list.item[i].name, r->name) != 0; i++) {
        drives.backup = list.item[i].name;
        if (list.item[i].cluster == r->restored.cluster)
            rc = restore_read_backup(&drives);
    }
    if (rc == 0)
        take_from(k, &drives.records);
    keyset_done(&drives.records);
    free(list.item);
}

static void add_finding(struct restore *r, struct keyset *findings, const struct finding *finding)
{
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    struct control_entry entry = finding_entry(&arena, finding);
    r->records.failed |= entry.value.size == 0;
    keyset_put(findings, &entry);
    arena_done(&arena);
}

struct slice restore_replaced_key(const struct restore *r)
{
    return replaced_key_id(&r->records);
}

int restore_keep_secrets(struct restore *r, struct slice key_of_backup, struct keyset *findings)
{
    struct keeping k = {.r = r, .unfinished = is_unfinished(&r->records), .time_us = r->restored.time_us};
    struct slice latest = replaced_key_id(&r->records);

    take_from_files(&k);
    take_from_backup(&k);
    bool lost = latest.size && !slice_equal(latest, key_of_backup) && !has_master_key(&r->records, latest);
    if (lost && !r->lose_keys)
        return error_set(&r->err, -E_CONFLICT,
                         "the master key was replaced after this backup; give the newest --recovery-key, or "
                         "--drive with another control node's " KEPT_SECRETS_FILE
                         ". --lose-newer-keys gives up the data that was encrypted since");
    if (lost)
        add_finding(r, findings, &(struct finding){"master-key", (const char *)latest.data, "", "lost"});
    if (lost || k.replaced || k.unfinished) {
        keyset_delete_prefix(&r->records, SLICE(JOIN_TOKEN_PREFIX));
        add_finding(r, findings, &(struct finding){"cloud-secrets", "cluster", "", "reverted"});
    }
    return 0;
}
