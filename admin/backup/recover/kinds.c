/* admin/backup/recover/kinds.c - see kinds.h. */
#include "admin/backup/recover/kinds.h"

#include <stdlib.h>

#include "control/mirror.h"
#include "proxy/backup/target/keep_until.h"

static const struct backup_kind *const kinds[] = {&backup_kind_bucket, &backup_kind_image,
                                                  &backup_kind_volume, &backup_kind_server,
                                                  &backup_kind_share,  &backup_kind_control_store};

const struct backup_kind *backup_kind_at(uint32_t index)
{
    return index < REST_COUNT(kinds) ? kinds[index] : NULL;
}

const struct backup_kind *backup_kind_named(const char *name)
{
    for (uint32_t i = 0; i < REST_COUNT(kinds); i++)
        if (strcmp(kinds[i]->name, name) == 0)
            return kinds[i];
    return NULL;
}

void backups_each(struct cloud *cloud, const char *project, backup_visit visit, void *ctx)
{
    for (uint32_t i = 0; i < REST_COUNT(kinds); i++)
        if (kinds[i]->of_projects)
            (void)kinds[i]->list(cloud, project, visit, ctx, NULL);
}

const struct mirror_record *backup_next_record(const struct mirror *mirror, int kind, const char *project,
                                               const struct mirror_record *after)
{
    if (project)
        return mirror_by(mirror, kind, "project_id", project, after);
    return after ? after->after : mirror->first[kind];
}

struct search {
    const char *id;
    struct backup_entry *found;
};

static void match_id(void *ctx, const struct backup_entry *entry)
{
    struct search *search = ctx;

    if (strcmp(entry->id, search->id) == 0)
        *search->found = *entry;
}

/* The kind that can have this ID. A record of that ID also tells the project, which spares a search of all. */
static const struct backup_kind *guess_kind(struct cloud *cloud, const char *id, const char **io_project)
{
    const struct mirror *volumes = &cinder_rest(cloud->services->cinder)->mirror;
    const struct mirror_record *point =
        mirror_get(&recovery_rest(cloud->services->recovery)->mirror, POINT, id);
    const struct mirror_record *disk = mirror_get(volumes, mirror_kind_of(volumes, "backup/"), id);
    struct sealed_dump dump;

    if (*io_project == NULL && sealed_dump_parse_name(id, &dump))
        return &backup_kind_control_store;
    if (point == NULL && disk == NULL)
        return &backup_kind_bucket;
    if (*io_project == NULL)
        *io_project = record_text((point ? point : disk)->message, "project_id");
    return point ? backup_kind_named(POINT_OF(point)->source_type) : &backup_kind_image;
}

int backup_find(struct cloud *cloud, const char *project, const char *id, struct backup_entry *ret)
{
    const struct backup_kind *kind = guess_kind(cloud, id, &project);
    struct search search = {id, ret};

    ret->kind = NULL;
    if (kind && kind->list(cloud, project, match_id, &search, &(struct error){0}) != 0)
        return -E_UNAVAILABLE;
    return ret->kind ? 0 : -ENOENT;
}

bool backup_holds_source(const struct backup_entry *entry, const char *source)
{
    if (strcmp(source, entry->source_id) == 0 || slice_equal(slice_str(source), entry->source_name))
        return true;
    if (entry->kind != &backup_kind_server)
        return false;
    const Rs__RecoveryPoint *point = entry->record;
    for (size_t i = 0; i < point->n_parts; i++) {
        const Rs__RecoveryPart *part = point->parts[i];

        if (!part->own && (strcmp(source, part->disk_id) == 0 || strcmp(source, part->name) == 0))
            return true;
    }
    return false;
}

/* --- A project at a time. --- */

struct choosing {
    int64_t as_of;
    json_t *places; /* In 'choices', by the source's ID. */
    struct backup_choice *choices;
    size_t count, room;
    bool moves, failed;
};

static struct backup_choice *choice_for(struct choosing *c, const struct backup_entry *entry)
{
    const json_t *place = json_object_get(c->places, entry->source_id);

    if (place)
        return &c->choices[json_integer_value(place)];
    if (c->count == c->room) {
        struct backup_choice *grown = reallocarray(c->choices, 2 * c->room + 1, sizeof *grown);

        if (grown == NULL)
            return NULL;
        c->choices = grown;
        c->room = 2 * c->room + 1;
    }
    if (json_object_set_new(c->places, entry->source_id, json_integer((json_int_t)c->count)) != 0)
        return NULL;
    c->choices[c->count] = (struct backup_choice){.entry = *entry, .outcome = CHOICE_TOO_NEW};
    return &c->choices[c->count++];
}

static void consider_backup(void *ctx, const struct backup_entry *entry)
{
    struct choosing *c = ctx;
    struct backup_choice *choice = choice_for(c, entry);

    c->failed |= choice == NULL;
    if (choice == NULL || (c->as_of && entry->taken_at > c->as_of))
        return;
    if (rest_is_word("creating deleting", slice_str(entry->status)) || (c->moves && entry->bound))
        return;
    if (!entry->restorable && entry->taken_at > choice->damaged_at)
        choice->damaged_at = entry->taken_at;
    if (choice->outcome == CHOICE_FOUND && (!entry->restorable || entry->taken_at < choice->entry.taken_at))
        return;
    choice->entry = *entry;
    choice->outcome = entry->restorable ? CHOICE_FOUND : CHOICE_DAMAGED;
}

/* A volume keeps its own points when it is attached, but only its server's are current from then on. */
static void drop_attached_volumes(struct choosing *c, const struct backup_entry *server)
{
    const Rs__RecoveryPoint *point = server->record;

    for (size_t i = 0; i < point->n_parts; i++) {
        const json_t *place = json_object_get(c->places, point->parts[i]->disk_id);
        struct backup_choice *volume = place ? &c->choices[json_integer_value(place)] : NULL;

        if (volume && volume->entry.kind == &backup_kind_volume &&
            (volume->outcome != CHOICE_FOUND || volume->entry.taken_at <= server->taken_at))
            volume->outcome = CHOICE_IN_SERVER;
    }
}

int backups_choose(struct cloud *cloud, const char *project, int64_t as_of, bool moves,
                   struct backup_choice **ret, size_t *ret_count)
{
    struct choosing c = {.as_of = as_of, .moves = moves, .places = json_object()};

    backups_each(cloud, project, consider_backup, &c);
    for (size_t i = 0; i < c.count; i++)
        if (c.choices[i].entry.gone_at && c.choices[i].entry.gone_at <= as_of)
            c.choices[i].outcome = CHOICE_DELETED;
    for (size_t i = 0; i < c.count; i++)
        if (c.choices[i].outcome == CHOICE_FOUND && c.choices[i].entry.kind == &backup_kind_server)
            drop_attached_volumes(&c, &c.choices[i].entry);
    json_decref(c.places);
    if (c.failed) {
        free(c.choices);
        return -ENOMEM;
    }
    *ret = c.choices;
    *ret_count = c.count;
    return 0;
}

/* --- Deleting. --- */

bool backup_refuse_deletion(struct cloud *cloud, const struct backup_entry *entry, struct error *why)
{
    char date[TIME_ISO_MAX];

    time_iso((uint64_t)entry->keep_until, date);
    if (!keep_until_has_passed(cloud->env, entry->keep_until))
        error_set(why, -EPERM, "The operator's protection keeps this backup until %.19sZ.", date);
    else if (point_is_being_restored(&recovery_rest(cloud->services->recovery)->mirror, entry->id))
        error_set(why, -EBUSY, "The backup is being restored.");
    else
        error_set(why, -EPERM, "Only the operator's retention deletes this backup.");
    return false;
}
