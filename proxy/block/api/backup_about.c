/* proxy/block/api/backup_about.c - the "volume" member of a manifest: the attributes that a restored volume gets
 * back, and what another cloud needs for the backup's record.
 *
 * Tenants can edit a manifest that is not sealed, so nothing here grants more than the API does. */
#include <stdlib.h>

#include "base/utf8.h"
#include "proxy/block/api/backup_private.h"

enum { PAIRS_BYTES_MAX = 192 * 1024 }; /* Of one restored list, so that the volume's record can be stored. */

#define UNNAMED_PREFIX "restore_backup_"

static json_t *record_json(struct cinder *cinder, const Rs__CinderBackup *b)
{
    struct identity_project project = {0};
    bool known = identity_project(cinder->options.identity, slice_str(b->project_id), &project) == 0;
    /* An import looks the name up in the default domain, where it may be another tenant's. */
    json_t *name = known && strcmp(project.domain_id, "default") != 0
                       ? json_sprintf("%s/%s", project.domain_name, project.name)
                       : json_string(known ? project.name : "");

    return json_pack("{s:s, s:s, s:s, s:o, s:s, s:s, s:s, s:I, s:b, s:o, s:s*}", "name", b->name,
                     "description", b->description, "project_id", b->project_id, "project_name", name,
                     "user_id", b->user_id, "group_id", b->group_id, "parent_id", b->parent_id, "size",
                     (json_int_t)b->size, "protection", b->protection, "metadata",
                     rest_pairs_json(b->metadata, b->n_metadata), "share_network",
                     b->of_share ? b->share_network : NULL);
}

struct slice backup_describe(struct cinder *cinder, const Rs__CinderBackup *b, const Rs__CinderVolume *v,
                             struct arena *arena)
{
    Rs__CinderVolume disk = RS__CINDER_VOLUME__INIT;

    if (v == NULL) {
        disk.id = b->volume_id;
        disk.bootable = b->n_image_metadata > 0;
        SET_PAIRS(&disk, image_metadata, PAIRS(b, image_metadata));
        v = &disk;
    }
    json_t *object = json_pack("{s:s, s:s, s:s, s:b, s:s, s:s, s:o, s:o}", "id", v->id, "name", v->name,
                               "description", v->description, "bootable", v->bootable, "readonly",
                               v->readonly, "volume_type", cinder_type_name(&cinder->rest.mirror, v->type_id),
                               "metadata", rest_pairs_json(v->metadata, v->n_metadata), "image_metadata",
                               rest_pairs_json(v->image_metadata, v->n_image_metadata));
    bool whole = object && (!b->sealed || json_object_set_new(object, "backup", record_json(cinder, b)) == 0);
    char *text = whole ? json_dumps(object, JSON_COMPACT) : NULL;
    struct slice copy = text ? arena_dup(arena, slice_str(text)) : SLICE_NONE;

    free(text);
    json_decref(object);
    return copy;
}

/* Adds the members of 'object' that '*pairs' does not have, up to 'count_max' in all. */
static int add_pairs(struct arena *arena, json_t *object, size_t count_max, struct rest_pairs *pairs)
{
    Rs__RestPair **all = arena_array(arena, Rs__RestPair *, pairs->count + json_object_size(object) + 1);
    size_t count = pairs->count, bytes = 0;

    if (all == NULL)
        return -ENOMEM;
    for (size_t i = 0; i < count; i++)
        all[i] = pairs->pair[i];
    for (void *at = json_object_iter(object); at && count < count_max;
         at = json_object_iter_next(object, at)) {
        const char *name = json_object_iter_key(at), *value = json_string_value(json_object_iter_value(at));

        if (value == NULL || rest_pair(pairs->pair, pairs->count, name))
            continue;
        bytes += strlen(name) + strlen(value);
        if (bytes > PAIRS_BYTES_MAX)
            break;
        Rs__RestPair *pair = all[count++] = arena_new(arena, Rs__RestPair);
        if (pair == NULL)
            return -ENOMEM;
        rs__rest_pair__init(pair);
        pair->name = arena_str(arena, slice_str(name));
        pair->value = arena_str(arena, slice_str(value));
        if (pair->name == NULL || pair->value == NULL)
            return -ENOMEM;
    }
    *pairs = (struct rest_pairs){all, count};
    return 0;
}

/* "" if it is missing or too long. NULL: no memory. */
static char *text_of(struct arena *arena, const json_t *object, const char *name)
{
    struct slice text = slice_str(json_string_value(json_object_get(object, name)));

    return arena_str(arena, utf8_count(text) <= REST_TEXT_MAX ? text : SLICE_NONE);
}

/* What a volume that is made for the restore has no reason to lack. */
static int take_names(struct arena *arena, const json_t *about, Rs__CinderVolume *v)
{
    char *name = text_of(arena, about, "name"), *description = text_of(arena, about, "description");
    char *readonly = text_of(arena, about, "readonly");

    if (name == NULL || description == NULL || readonly == NULL)
        return -ENOMEM;
    if (name[0] && slice_starts(slice_str(v->name), SLICE(UNNAMED_PREFIX)))
        v->name = name;
    if (description[0] && (v->description[0] == '\0' || strcmp(v->description, BACKUP_RESTORED_TEXT) == 0))
        v->description = description;
    if (rest_is_word("True False", slice_str(readonly)))
        v->readonly = readonly;
    return 0;
}

int backup_take_about(struct arena *arena, struct slice text, Rs__CinderVolume *v, bool new_volume)
{
    struct rest_pairs metadata = PAIRS(v, metadata), image = {0};
    json_t *about = NULL;

    if (json_parse(text, text.size, &about, NULL))
        return 0;
    int rc = add_pairs(arena, json_object_get(about, "metadata"), REST_PAIRS_MAX, &metadata);
    if (rc == 0)
        rc = add_pairs(arena, json_object_get(about, "image_metadata"), 2 * REST_PAIRS_MAX, &image);
    if (rc == 0 && new_volume)
        rc = take_names(arena, about, v);
    SET_PAIRS(v, metadata, metadata);
    if (image.count) /* They describe the contents, so they replace those of the old contents. */
        SET_PAIRS(v, image_metadata, image);
    v->bootable |= json_is_true(json_object_get(about, "bootable"));
    json_decref(about);
    return rc;
}

int backup_read_about(struct arena *arena, struct slice text, Rs__CinderBackup *b,
                      const char **ret_project_name, const char **ret_volume_name)
{
    static const char *const names[] = {"name",    "description", "project_id",
                                        "user_id", "group_id",    "parent_id"};
    struct rest_pairs metadata = {0};
    json_t *about = NULL;
    int rc = json_parse(text, text.size, &about, NULL);

    if (rc)
        return rc == -ENOMEM ? rc : -E_CORRUPT;
    const json_t *record = json_object_get(about, "backup");
    rc = add_pairs(arena, json_object_get(record, "metadata"), REST_PAIRS_MAX, &metadata);
    SET_PAIRS(b, metadata, metadata);
    for (size_t i = 0; i < REST_COUNT(names); i++) {
        char **field = record_field(&b->base, names[i], NULL);
        *field = text_of(arena, record, names[i]);
        rc = *field ? rc : -ENOMEM;
    }
    b->size = json_number_of(record, "size");
    b->protection = json_is_true(json_object_get(record, "protection"));
    b->of_share = json_is_string(json_object_get(record, "share_network"));
    b->share_network = text_of(arena, record, "share_network");
    b->volume_id = text_of(arena, about, "id");
    b->type_name = text_of(arena, about, "volume_type");
    *ret_project_name = text_of(arena, record, "project_name");
    *ret_volume_name = text_of(arena, about, "name");
    json_decref(about);
    if (rc || !b->share_network || !b->volume_id || !b->type_name || !*ret_project_name || !*ret_volume_name)
        return -ENOMEM;
    return b->size >= 1 && b->size <= CINDER_SIZE_MAX ? 0 : -E_CORRUPT;
}
