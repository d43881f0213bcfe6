/* admin/backup/recover/disaster_catalog.c - finds the backups of a bucket that are newer than the records.
 *
 * A bucket's backup starts no backup of the control store, so the records may be a day behind. The target's catalog
 * has the newer snapshots. One that needs later records, such as a new KMS key, is left out. */
#include "admin/backup/recover/disaster_private.h"
#include "proxy/backup/bucket/catalog.h"

struct catching_up {
    struct returning *r;
    const Rs__ProtectedBucket *copy;
    bool found;
    int *failure;
};

static bool edit_series(struct protection *pr, void *record, const void *arg, struct arena *arena)
{
    const struct catching_up *c = arg;
    Rs__ProtectedBucket *b = record;

    (void)pr;
    if (b->id[0])
        *c->failure = protection_take_newer(b, c->copy, c->r->records_revision, arena);
    return b->id[0];
}

/* The wanted record goes last, so a repeated step finds both alike. */
WAITS static int take_copy(void *ctx, const Rs__ProtectedBucket *copy)
{
    struct catching_up *c = ctx;
    struct returning *r = c->r;
    Rs__ProtectedBucket *wanted = NULL;
    struct stored_record stored;

    c->copy = copy;
    c->found = true;
    int rc = protection_edit(r->cloud->services->protection, PROTECTED_BUCKET, r->id, edit_series, c);
    if (rc == 0)
        rc = *c->failure;
    if (rc == 0)
        rc = disaster_read(r, DISASTER_WANTED "bucket/", r->id, &rs__protected_bucket__descriptor, &wanted,
                           &stored);
    if (rc || wanted == NULL)
        return rc;
    rc = protection_take_newer(wanted, copy, r->records_revision, &r->arena);
    return rc ? rc : disaster_write(r, &stored, &wanted->base);
}

int disaster_catalog(struct returning *r)
{
    const Rs__ProtectedBucket *b = RECORD_UNPACK(&r->arena, rs__protected_bucket, r->saved);
    struct catching_up c = {.r = r, .failure = &(int){0}};

    if (b == NULL)
        return -ENOMEM;
    const struct bucket_catalog catalog = {r->cloud->control, r->cloud->services->targets, b->target, NULL};
    int rc = bucket_catalog_get(&catalog, r->id, take_copy, &c, &r->err);
    if (rc && !disaster_is_final(r, rc))
        return rc;
    /* The records of release 0.5 followed every snapshot. */
    if ((rc == 0 && c.found) || b->n_snapshots == 0 || b->snapshots[0]->records_revision == 0)
        return 0;
    return disaster_report(
        r, &(struct finding){"bucket-catalog", r->id, disaster_bucket_name(r, b), "older"},
        "the list of its backups could not be read, so it may lack the changes of up to a day");
}
