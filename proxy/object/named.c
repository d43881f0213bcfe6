/* proxy/object/named.c - which rows name a blob, or a group of parts: what garbage collection asks.
 *
 * What a name's rows share moves between them, and the new one always names it before the old one stops: the upload's
 * row, then the head, then a version's row; and a version that comes back to the head keeps its row. So looking in that
 * order misses nothing. The rows that a cut keeps come last, for the same reason. */
#include "base/bytes.h"
#include "proxy/object/upload.h"
#include "storage/device/mutant.h"
#include "storage/row/row_cut.h"

static bool value_names(const Rs__RowValue *value, struct slice blob, bool group)
{
    for (size_t i = 0; i < value->n_extents; i++)
        if (value->extents[i]->group == group && slice_equal(pb_slice(value->extents[i]->blob), blob))
            return true;
    return false;
}

WAITS static int row_names(struct row_client *rows, const struct shard *shard, struct slice name, struct slice blob,
                           bool group, int64_t deadline, bool *io_named)
{
    struct row_state row;
    struct arena     arena;
    int              rc;

    if (*io_named)
        return 0;
    arena_init(&arena, CONTAINER_ARENA_MAX);
    rc = row_read(rows, shard, name, ROW_META, deadline, &arena, &row, NULL);
    if (rc == 0)
        *io_named = row.exists && value_names(row.value, blob, group);
    arena_done(&arena);
    return rc;
}

WAITS static int versions_name(struct row_client *rows, const struct shard *shard, uint64_t cut, struct slice heirs,
                               struct slice blob, bool group, int64_t deadline, bool *io_named)
{
    struct row_range range = { .limit = UPLOAD_PAGE, .uncounted = true };
    struct row_page  page = { .more = true };
    struct row_name  prefix, begin;
    struct arena     arena;
    int              rc = 0;

    range.prefix = cut ? row_kept_name(prefix.bytes, cut, heirs) : heirs;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    while (rc == 0 && !*io_named && page.more) {
        arena_reset(&arena);
        rc = row_list(rows, shard, &range, deadline, &arena, &page, NULL);
        for (uint32_t i = 0; rc == 0 && i < page.count && !*io_named; i++)
            *io_named = value_names(page.entries[i].value, blob, group);
        if (rc || page.count == 0)
            break;
        memcpy(begin.bytes, page.entries[page.count - 1].name.data, page.entries[page.count - 1].name.size);
        range.after = slice_of(begin.bytes, page.entries[page.count - 1].name.size);
    }
    arena_done(&arena);
    return rc;
}

/* The prefix of the versions' rows that may name a blob of this row. A version with an ID has one row for life. One that
 * was written without versioning is keyed by its time, which can change, and the rest of its key is zero. */
static struct slice heirs_of(struct slice name, struct row_name *ret_prefix)
{
    struct slice object = name;
    uint8_t      key[VERSION_BYTES];

    if (name_parse(name, &object, key, NULL, NULL) == ROW_VERSION && get_u64be(key + 8) != 0)
        return name_version(ret_prefix, object, key);
    return name_versions(ret_prefix, object);
}

WAITS static int object_names(struct row_client *rows, const struct shard *shard, struct slice object, struct slice heirs,
                              struct slice blob, bool group, int64_t deadline, bool *io_named)
{
    struct row_name kept;
    int             rc = row_names(rows, shard, object, blob, group, deadline, io_named);

    if (rc == 0)
        rc = versions_name(rows, shard, 0, heirs, blob, group, deadline, io_named);
    uint64_t cut = 0;
    if (rc == 0 && !*io_named)
        rc = row_cut_find(rows, shard, deadline, &cut);   /* Those reads have brought it up to date. */
    if (rc || cut == 0 || !name_valid(object))
        return rc;
    rc = row_names(rows, shard, row_kept_name(kept.bytes, cut, object), blob, group, deadline, io_named);
    return rc ? rc : versions_name(rows, shard, cut, heirs, blob, group, deadline, io_named);
}

WAITS int group_named(struct row_client *rows, const struct shard *shard, struct slice object,
                      const uint8_t id[UPLOAD_ID_BYTES], int64_t deadline, bool *ret_named)
{
    struct row_name row;
    struct slice    blob = slice_of(id, UPLOAD_ID_BYTES);
    bool            named = false;
    int             rc = row_names(rows, shard, name_upload(&row, object, id), blob, true, deadline, &named);

    if (mutant(MUTANT_GROUP_EARLY) && rc == 0) {
        *ret_named = named;
        return 0;
    }
    if (rc == 0)
        rc = object_names(rows, shard, object, name_versions(&row, object), blob, true, deadline, &named);
    if (rc == 0)
        *ret_named = named;
    return rc;
}

WAITS int object_rows_name(struct row_client *rows, const struct shard *shard, struct slice name,
                           const Rs__Extent *extent, int64_t deadline, bool *ret_named)
{
    struct slice  object, blob = pb_slice(extent->blob);
    uint8_t       id[16];
    enum row_kind kind = name_parse(name, &object, id, NULL, NULL);
    bool          named = false;
    int           rc;

    if (extent->group) {
        if (blob.size == UPLOAD_ID_BYTES && kind != ROW_PART && kind != ROW_UNKNOWN)
            return group_named(rows, shard, object, blob.data, deadline, ret_named);
        *ret_named = true;   /* Nothing is deleted that can't be judged. */
        return 0;
    }
    if (kind == ROW_PART || kind == ROW_UPLOAD || kind == ROW_UNKNOWN) {
        rc = row_names(rows, shard, name, blob, false, deadline, &named);
    } else {
        struct row_name heirs;

        rc = object_names(rows, shard, object, heirs_of(name, &heirs), blob, false, deadline, &named);
    }
    if (rc == 0)
        *ret_named = named;
    return rc;
}

size_t object_row_heirs(struct slice name, uint8_t prefix[ROW_NAME_MAX])
{
    struct row_name row;
    struct slice    versions;

    if (!name_valid(object_row_owner(name)))
        return 0;   /* The configuration, an upload or a part: nothing moves on from there to rows with other names. */
    versions = heirs_of(name, &row);
    memcpy(prefix, versions.data, versions.size);
    return versions.size;
}

struct slice object_row_owner(struct slice name)
{
    struct slice object;
    uint8_t      id[16];

    return name_parse(name, &object, id, NULL, NULL) == ROW_VERSION ? object : name;
}
