/* proxy/object/stray.c - hidden rows that a writer has left which died between two steps (storage/gc/gc_stray.c asks):
 *
 *   an archived null version   another one has its place, but who wrote that did not get to erasing it
 *   a version's own row        copied from a head that was not replaced then: its bytes count twice
 *   an upload                  its object is there, but who completed it did not get to erasing it
 *   a part                     it came after its upload was over
 *
 * Each is judged by what names it as the rows are now, and changed on the condition that it is still the same: safe also
 * while others work on the name. */
#include "base/counter.h"
#include "proxy/object/upload.h"

COUNTER(stray_rows_erased, "Hidden rows erased that writers had left which died.");
COUNTER(stray_copies_mended, "Objects whose bytes had counted twice since a writer died, and do no longer.");

struct stray {
    struct row_client  *rows;
    const struct shard *shard;
    struct slice        name;       /* Of the row. */
    struct ballot       ballot;
    int64_t             deadline;
    struct arena        arena;
};

WAITS static int erase(struct stray *s)
{
    int rc = row_erase_if(s->rows, s->shard, s->name, s->ballot, s->deadline, NULL);

    if (rc == 0)
        counter_inc(stray_rows_erased);
    return rc == -E_CONDITION ? 0 : rc;
}

WAITS static int read_meta(struct stray *s, struct slice name, struct row_state *ret_row, Rs__ObjectMeta **ret_meta)
{
    int rc = row_read(s->rows, s->shard, name, ROW_FULL, s->deadline, &s->arena, ret_row, NULL);

    *ret_meta = NULL;
    if (rc || !ret_row->exists)
        return rc;
    *ret_meta = RECORD_UNPACK(&s->arena, rs__object_meta, pb_slice(ret_row->value->meta));
    return *ret_meta ? 0 : -E_CORRUPT;
}

/* The head's bytes count with the row that its version has beside it: from now on with that one alone. */
WAITS static int count_once(struct stray *s, struct slice object, const struct row_state *head, Rs__ObjectMeta *meta)
{
    Rs__RowValue value = *head->value;
    int          rc;

    meta->kept_size = value.size;
    value.size = 0;
    value.meta = pb_data(record_pack(&s->arena, &meta->base));
    if (!value.meta.data)
        return -ENOMEM;
    rc = row_swap_if(s->rows, s->shard, object, head->ballot, &value, s->deadline, NULL);
    if (rc == 0)
        counter_inc(stray_copies_mended);
    return rc == -E_CONDITION ? 0 : rc;
}

WAITS static int stray_version(struct stray *s, struct slice object, const uint8_t key[VERSION_BYTES])
{
    struct row_state row, head;
    Rs__ObjectMeta  *meta, *current;
    uint8_t          current_key[VERSION_BYTES];
    int              rc = read_meta(s, s->name, &row, &meta);

    if (rc == 0)
        rc = read_meta(s, object, &head, &current);
    if (rc || !meta || ballot_compare(row.ballot, s->ballot) != 0)
        return rc;
    if (current)
        meta_key(current, current_key);
    if (current && memcmp(current_key, key, VERSION_BYTES) == 0)
        return head.value->size ? count_once(s, object, &head, current) : 0;
    if (!meta->null_version || (current && slice_equal(pb_slice(current->null_key), slice_of(key, VERSION_BYTES))))
        return 0;
    return erase(s);
}

WAITS static int stray_upload(struct stray *s, struct slice object, const uint8_t id[UPLOAD_ID_BYTES])
{
    struct row_state head;
    Rs__ObjectMeta  *meta;
    int              rc = read_meta(s, object, &head, &meta);

    return rc || !meta || !slice_equal(meta_first_upload(meta), slice_of(id, UPLOAD_ID_BYTES)) ? rc : erase(s);
}

WAITS static int stray_part(struct stray *s, const uint8_t id[UPLOAD_ID_BYTES])
{
    struct row_state row;
    Rs__Part        *part;
    bool             named = true;
    int              rc = row_read(s->rows, s->shard, s->name, ROW_META, s->deadline, &s->arena, &row, NULL);

    if (rc || !row.exists)
        return rc;
    part = RECORD_UNPACK(&s->arena, rs__part, pb_slice(row.value->meta));
    if (!part || part->object.len == 0)   /* Of an early version: not known whose. */
        return part ? 0 : -E_CORRUPT;
    rc = group_named(s->rows, s->shard, pb_slice(part->object), id, s->deadline, &named);
    return rc || named ? rc : erase(s);
}

int object_stray(struct row_client *rows, const struct shard *shard, struct slice name, struct ballot ballot,
                 int64_t deadline)
{
    struct stray s = { rows, shard, name, ballot, deadline, { 0 } };
    struct slice object;
    uint8_t      id[16];
    int          rc = 0;

    arena_init(&s.arena, CONTAINER_ARENA_MAX);
    switch (name_parse(name, &object, id, NULL, NULL)) {
    case ROW_VERSION:
        rc = stray_version(&s, object, id);
        break;
    case ROW_UPLOAD:
        rc = stray_upload(&s, object, id);
        break;
    case ROW_PART:
        rc = stray_part(&s, id);
        break;
    case ROW_OBJECT: case ROW_UNKNOWN:
        break;
    }
    arena_done(&s.arena);
    return rc;
}
