/* admin/backup/recover/restore_losses.c - see restore.h: what an earlier recovery did not bring back.
 *
 * That recovery deleted the records of those things, so the cloud's later backups would pass for complete. Each loss
 * begins as a finding of this recovery too, which deletes the finding if the thing returns. */
#include "admin/backup/recover/restore.h"

#include "base/json.h"
#include "base/record.h"
#include "admin/backup/recover/disaster.h"
#include "proto/cinder.pb-c.h"
#include "proto/cinder_backup.pb-c.h"
#include "proto/image.pb-c.h"
#include "proto/protection.pb-c.h"
#include "proto/recovery.pb-c.h"

#define LOST_EARLIER "an earlier recovery did not bring it back"

struct inheriting {
    struct keyset *records, *findings;
    struct keyset backed_up; /* Keys: the IDs of the things that have a backup at a target. */
    struct arena arena;
};

static void add_finding(struct inheriting *h, const struct finding *finding, const char *why)
{
    struct control_entry entry = finding_entry_why(&h->arena, finding, why);

    h->findings->failed |= entry.value.size == 0;
    keyset_set(h->findings, entry.key, entry.value);
}

/* A report that nobody has dismissed also has the losses without a backup, and those of release 0.4. */
static void inherit_report(struct inheriting *h, const char *prefix, const char *why)
{
    KEYSET_EACH(e, h->records, prefix) {
        json_t *old = json_loadb((const char *)e->value.data, e->value.size, 0, NULL);

        add_finding(h,
                    &(struct finding){json_text_of(old, "kind"), json_text_of(old, "id"),
                                      json_text_of(old, "name"), json_text_of(old, "outcome")},
                    why);
        json_decref(old);
        arena_reset(&h->arena);
    }
}

static void find_backed_up(struct inheriting *h)
{
    KEYSET_EACH(e, h->records, "cinder/backup/") {
        const Rs__CinderBackup *b = RECORD_UNPACK(&h->arena, rs__cinder_backup, e->value);

        if (b && b->target[0]) {
            bool of_image = slice_starts(slice_str(b->group_id), SLICE("image "));
            keyset_set(&h->backed_up, slice_str(of_image ? b->group_id + strlen("image ") : b->volume_id),
                       SLICE("1"));
        }
        arena_reset(&h->arena);
    }
    KEYSET_EACH(e, h->records, "recovery/point/") {
        const Rs__RecoveryPoint *point = RECORD_UNPACK(&h->arena, rs__recovery_point, e->value);

        if (point && point->target[0])
            keyset_set(&h->backed_up, slice_str(point->source_id), SLICE("1"));
        arena_reset(&h->arena);
    }
    KEYSET_EACH(e, h->records, "protect/bucket/") {
        const Rs__ProtectedBucket *b = RECORD_UNPACK(&h->arena, rs__protected_bucket, e->value);

        if (b && b->n_snapshots)
            keyset_set(&h->backed_up, slice_str(b->id), SLICE("1"));
        arena_reset(&h->arena);
    }
}

static bool has_record(struct inheriting *h, const char *prefix, const char *id)
{
    return keyset_find(h->records, slice_str(arena_printf(&h->arena, "%s%s", prefix, id))) != NULL;
}

static void add_record(struct inheriting *h, const char *prefix, const char *id, const char *project,
                       struct slice value)
{
    const char *key = arena_printf(&h->arena, "%s%s", prefix, id);

    if (key && value.size && has_record(h, "identity/project/", project) && !has_record(h, prefix, id))
        keyset_set(h->records, slice_str(key), value);
}

/* The volume's attachments, group and transfer went with its record. */
static void revive_volume(struct inheriting *h, const Rs__LostResource *lost)
{
    Rs__CinderVolume *v = RECORD_UNPACK(&h->arena, rs__cinder_volume, pb_slice(lost->record));

    if (v == NULL || !has_record(h, "cinder/type/", v->type_id))
        return;
    v->n_attachments = 0;
    v->group_id = "";
    v->status = "available";
    add_record(h, "cinder/volume/", lost->id, v->project_id, record_pack(&h->arena, &v->base));
}

static void revive_image(struct inheriting *h, const Rs__LostResource *lost)
{
    const Rs__GlanceImage *image = RECORD_UNPACK(&h->arena, rs__glance_image, pb_slice(lost->record));

    if (image)
        add_record(h, "glance/image/", lost->id, image->owner, pb_slice(lost->record));
}

static void inherit_loss(struct inheriting *h, const struct control_entry *entry)
{
    const Rs__LostResource *lost = RECORD_UNPACK(&h->arena, rs__lost_resource, entry->value);

    if (lost == NULL)
        return;
    if (keyset_find(&h->backed_up, slice_str(lost->id)) == NULL) {
        keyset_delete(h->records, entry->key);
        return;
    }
    add_finding(h, &(struct finding){lost->kind, lost->id, lost->name, NOT_RETURNED},
                arena_printf(&h->arena,
                             LOST_EARLIER "; restore it from its backups, or recover from the records %s",
                             lost->backup));
    if (strcmp(lost->kind, "volume") == 0 || strcmp(lost->kind, "share") == 0)
        revive_volume(h, lost);
    if (strcmp(lost->kind, "image") == 0)
        revive_image(h, lost);
}

void restore_inherit_losses(struct restore *r, struct keyset *findings)
{
    struct inheriting h = {.records = &r->records, .findings = findings};
    struct keyset losses = {0}; /* A copy, since changes move the entries that are being walked. */

    arena_init(&h.arena, DUMP_ARENA);
    inherit_report(&h, RESTORE_FINDINGS NOT_RETURNED "/", LOST_EARLIER);
    inherit_report(&h, RESTORE_FINDINGS "older/",
                   "an earlier recovery brought it back without its newest data");
    KEYSET_EACH(e, h.records, DISASTER_LOST)
        keyset_put(&losses, e);
    if (losses.count)
        find_backed_up(&h);
    KEYSET_EACH(e, &losses, "") {
        inherit_loss(&h, e);
        arena_reset(&h.arena);
    }
    r->records.failed |= losses.failed || h.backed_up.failed;
    keyset_done(&losses);
    keyset_done(&h.backed_up);
    arena_done(&h.arena);
}
