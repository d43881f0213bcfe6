/* cluster/drive_classes.c - see drive_classes.h. */
#include "cluster/drive_classes.h"

#include <assert.h>
#include <string.h>

#include "base/record.h"
#include "cluster/cloud_private.h"
#include "control/pages.h"

#define OBJECT_RING "object-"

enum { FOLLOW_MS = 2000 };

int drive_class_check(const char *name, struct error *err)
{
    size_t size = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-");

    if (name[size] || size >= DRIVE_CLASS_BYTES || name[0] < 'a' || strcmp(name, DRIVE_CLASS_ANY) == 0)
        return error_set(
            err, -E_SYNTAX,
            "a drive class is a name such as ssd or hdd: up to %d lower-case letters, digits and "
            "'-', starting with a letter, and not '" DRIVE_CLASS_ANY "'",
            DRIVE_CLASS_BYTES - 1);
    return 0;
}

/* --- The record. --- */

/* Keeps the record from growing with every drive that the cluster ever had. */
static void drop_departed(struct drive_classes *classes)
{
    Rs__RingClasses *record = &classes->record;
    size_t kept = 0;

    for (size_t i = 0; i < record->n_drives; i++) {
        uint16_t id = (uint16_t)record->drives[i]->device;

        if (!cloud_drive_gone(classes->cloud, id) || cloud_find_device(classes->cloud, id))
            record->drives[kept++] = record->drives[i];
    }
    record->n_drives = kept;
}

int drive_classes_read(const struct cloud *cloud, struct arena *arena, struct drive_classes *ret,
                       struct error *err)
{
    struct control_entry entry;
    int rc = control_get(cloud->control, SLICE(DRIVE_CLASSES_KEY), arena, &entry);

    *ret = (struct drive_classes){.cloud = cloud, .arena = arena, .record = RS__RING_CLASSES__INIT};
    if (rc)
        return rc == -ENOENT ? 0 : cloud_store_error(err, rc);
    const Rs__RingClasses *record = record_unpack(arena, &rs__ring_classes__descriptor, entry.value);
    if (!record)
        return error_set(err, -E_CORRUPT, "the record of drive classes can't be read");
    ret->record = *record;
    ret->revision = entry.mod_revision;
    drop_departed(ret);
    return 0;
}

int drive_classes_write(const struct drive_classes *classes, struct error *err)
{
    struct control_compare same = {
        .kind = CONTROL_IF_MOD_REVISION, .key = SLICE(DRIVE_CLASSES_KEY), .revision = classes->revision};
    struct control_op put = {
        .kind = CONTROL_PUT, .key = same.key, .value = record_pack(classes->arena, &classes->record.base)};
    int rc = put.value.data ? control_txn(classes->cloud->control, &same, 1, &put, 1, NULL, NULL) : -ENOMEM;

    return rc ? cloud_store_error(err, rc) : 0;
}

WAITS static int bind_if_new(const struct cloud *cloud, struct arena *arena, struct error *err)
{
    struct drive_classes classes;
    bool has_rings;
    int rc = control_peek(cloud->control, SLICE("ring/"), SLICE("ring0"), &has_rings, NULL);

    if (rc || has_rings)
        return rc ? cloud_store_error(err, rc) : 0;
    rc = drive_classes_read(cloud, arena, &classes, err);
    if (rc || classes.record.n_bindings)
        return rc;
    rc = drive_classes_bind(&classes, CLASS_OF_METADATA, "ssd");
    if (rc == 0)
        rc = drive_classes_write(&classes, err);
    return rc == -E_CONDITION ? 0 : rc; /* Another control node was first. */
}

int drive_classes_init(const struct cloud *cloud, struct error *err)
{
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = bind_if_new(cloud, &arena, err);
    arena_done(&arena);
    return rc;
}

/* --- Drives. --- */

static Rs__DriveClass *find_drive(const struct drive_classes *classes, uint16_t id)
{
    for (size_t i = 0; i < classes->record.n_drives; i++)
        if (classes->record.drives[i]->device == id)
            return classes->record.drives[i];
    return NULL;
}

const char *drive_class_given(const struct drive_classes *classes, const struct cloud_device *drive)
{
    const Rs__DriveClass *entry = find_drive(classes, drive->id);

    if (entry && !entry->detected)
        return entry->name;
    return drive->drive_class ? drive->drive_class : "";
}

static const char *detected_class(const struct cloud *cloud, const struct cloud_device *drive)
{
    ptrdiff_t place = drive - cloud->plan->devices;

    assert(place >= 0 && place < CLOUD_DEVICES_MAX);
    return cloud->detector->room[place].detected_class;
}

const char *drive_class_of(const struct drive_classes *classes, const struct cloud_device *drive)
{
    const char *given = drive_class_given(classes, drive);

    if (*given)
        return given;
    const Rs__DriveClass *entry = find_drive(classes, drive->id);
    return entry ? entry->name : detected_class(classes->cloud, drive);
}

bool drive_is_hard_disk(const struct drive_classes *classes, const struct cloud_device *drive)
{
    const char *name = drive_class_of(classes, drive);

    if (strcmp(name, "hdd") == 0)
        return true;
    return strcmp(name, "ssd") != 0 && strcmp(detected_class(classes->cloud, drive), "hdd") == 0;
}

static void take_record(struct cloud *cloud, const struct control_entry *entry, bool deleted)
{
    if (!slice_equal(entry->key, SLICE(DRIVE_CLASSES_KEY)))
        return;
    rs__ring_classes__free_unpacked(cloud->classes->record, NULL);
    cloud->classes->record =
        deleted ? NULL : rs__ring_classes__unpack(NULL, entry->value.size, entry->value.data);
}

/* It polls, because a class also comes from the plan or from a node's status. */
static int follow_hard_disks(void *arg)
{
    struct cloud *cloud = arg;
    struct drive_classes classes = {.cloud = cloud};

    if (cloud->classes->record)
        classes.record = *cloud->classes->record;
    for (uint32_t i = 0; i < cloud->plan->device_count; i++) {
        const struct cloud_device *drive = &cloud->plan->devices[i];

        cloud->classes->hard_disk[drive->id] = drive_is_hard_disk(&classes, drive);
    }
    return 0;
}

int cloud_follow_hard_disks(struct cloud *cloud)
{
    int rc =
        cloud_follow((struct following){.cloud = cloud, .prefix = DRIVE_CLASSES_KEY, .take = take_record});
    return rc ? rc : cloud_every(cloud, "classes.follow", follow_hard_disks, FOLLOW_MS, RUN_AT_ONCE);
}

/* A copy of an array of pointers, with room for more. */
static void *grown(struct arena *arena, const void *array, size_t count, size_t more)
{
    void *copy = arena_array(arena, void *, count + more);

    if (copy && count)
        memcpy(copy, array, count * sizeof(void *));
    return copy;
}

static int reserve_drives(struct drive_classes *classes, size_t more)
{
    Rs__DriveClass **drives = grown(classes->arena, classes->record.drives, classes->record.n_drives, more);

    if (!drives)
        return -ENOMEM;
    classes->record.drives = drives;
    return 0;
}

static int append_drive(struct drive_classes *classes, uint16_t id, const char *name, bool detected)
{
    Rs__DriveClass *entry = arena_new(classes->arena, Rs__DriveClass);

    if (!entry)
        return -ENOMEM;
    rs__drive_class__init(entry);
    entry->device = id;
    entry->name = (char *)name;
    entry->detected = detected;
    classes->record.drives[classes->record.n_drives++] = entry;
    return 0;
}

int drive_classes_set(struct drive_classes *classes, uint16_t drive, const char *name)
{
    Rs__DriveClass *entry = find_drive(classes, drive);

    if (!entry)
        return reserve_drives(classes, 1) ? -ENOMEM : append_drive(classes, drive, name, false);
    entry->name = (char *)name;
    entry->detected = false;
    return 0;
}

WAITS static int record_detected(struct drive_classes *classes)
{
    const struct cloud_plan *plan = classes->cloud->plan;
    size_t before = classes->record.n_drives;
    int rc = reserve_drives(classes, plan->device_count);

    for (uint32_t i = 0; rc == 0 && i < plan->device_count; i++) {
        const struct cloud_device *drive = &plan->devices[i];
        const char *name = classes->cloud->detector->room[i].detected_class;

        if (*name && !drive->left && !find_drive(classes, drive->id) && !*drive_class_given(classes, drive))
            rc = append_drive(classes, drive->id, name, true);
    }
    return rc || classes->record.n_drives == before ? rc : drive_classes_write(classes, NULL);
}

/* --- Rings. --- */

static Rs__ClassBinding *find_binding(const struct drive_classes *classes, const char *subject)
{
    for (size_t i = 0; i < classes->record.n_bindings; i++)
        if (strcmp(classes->record.bindings[i]->subject, subject) == 0)
            return classes->record.bindings[i];
    return NULL;
}

static bool is_index(const char *ring)
{
    return !slice_starts(slice_str(ring), SLICE(OBJECT_RING));
}

const char *drive_class_of_policy(const struct drive_classes *classes, const char *policy)
{
    const Rs__ClassBinding *binding = find_binding(classes, policy);

    return binding ? binding->name : "";
}

const char *drive_class_of_ring(const struct drive_classes *classes, const char *ring)
{
    const Rs__ClassBinding *binding =
        find_binding(classes, is_index(ring) ? CLASS_OF_METADATA : ring + strlen(OBJECT_RING));

    /* A policy for maps follows the metadata, unless the operator has bound it. */
    if (!binding && strstr(ring, MAP_POLICY_SUFFIX))
        binding = find_binding(classes, CLASS_OF_METADATA);
    return binding ? binding->name : "";
}

int drive_classes_bind(struct drive_classes *classes, const char *subject, const char *name)
{
    Rs__RingClasses *record = &classes->record;
    Rs__ClassBinding *binding = find_binding(classes, subject);

    if (!binding) {
        Rs__ClassBinding **bindings = grown(classes->arena, record->bindings, record->n_bindings, 1);

        binding = arena_new(classes->arena, Rs__ClassBinding);
        if (!bindings || !binding)
            return -ENOMEM;
        rs__class_binding__init(binding);
        binding->subject = (char *)subject;
        bindings[record->n_bindings++] = binding;
        record->bindings = bindings;
    }
    binding->name = (char *)name;
    return 0;
}

static enum class_match match_of(const struct drive_classes *classes, uint32_t place, const char *name)
{
    const char *own = drive_class_of(classes, &classes->cloud->plan->devices[place]);

    if (!*own || !*name)
        return CLASS_UNKNOWN;
    return strcmp(own, name) == 0 ? CLASS_SAME : CLASS_OTHER;
}

static bool divides_drives(const struct drive_classes *classes, const char *name)
{
    bool seen[CLASS_OTHER + 1] = {0};

    for (uint32_t i = 0; i < classes->cloud->plan->device_count; i++)
        seen[match_of(classes, i, name)] = true;
    return seen[CLASS_SAME] && seen[CLASS_OTHER];
}

bool drive_classes_matter(const struct drive_classes *classes)
{
    for (size_t i = 0; i < classes->record.n_bindings; i++)
        if (divides_drives(classes, classes->record.bindings[i]->name))
            return true;
    return false;
}

int cloud_classes_matter(const struct cloud *cloud, bool *ret, struct error *err)
{
    struct drive_classes classes;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = drive_classes_read(cloud, &arena, &classes, err);
    *ret = drive_classes_matter(&classes);
    arena_done(&arena);
    return rc;
}

int drive_classes_rule(const struct drive_classes *classes, const char *ring, struct class_rule *ret)
{
    const struct cloud_plan *plan = classes->cloud->plan;
    const char *name = drive_class_of_ring(classes, ring);
    struct named_ring named;
    uint32_t end = 0;
    bool loaded = false;

    *ret = (struct class_rule){.index = is_index(ring)};
    for (uint32_t i = 0; !loaded && cloud_ring_at(classes->cloud, i, &named); i++)
        loaded = strcmp(named.name, ring) == 0;
    /* A policy whose class has no drive left keeps its rule, so that health tells of it. */
    if (!loaded || !*name || (ret->index && !divides_drives(classes, name)))
        return 0;
    for (uint32_t i = 0; i < plan->device_count; i++)
        if (plan->devices[i].id >= end)
            end = plan->devices[i].id + 1u;
    uint8_t *match = arena_alloc(classes->arena, end + 1u);
    if (!match)
        return -ENOMEM;
    memset(match, CLASS_UNKNOWN, end);
    for (uint32_t i = 0; i < plan->device_count; i++)
        match[plan->devices[i].id] = (uint8_t)match_of(classes, i, name);
    *ret = (struct class_rule){match, end, named.losses, is_index(ring)};
    return 0;
}

int cloud_class_rule(const struct cloud *cloud, const char *ring, struct arena *arena, struct class_rule *ret,
                     struct error *err)
{
    struct drive_classes classes;
    int rc = drive_classes_read(cloud, arena, &classes, err);

    return rc ? rc : drive_classes_rule(&classes, ring, ret);
}

int cloud_class_rule_recorded(void *cloud, const char *ring, struct arena *arena, struct class_rule *ret)
{
    struct drive_classes classes;
    int rc = drive_classes_read(cloud, arena, &classes, NULL);

    if (rc == 0 && drive_classes_matter(&classes))
        rc = record_detected(&classes);
    return rc ? rc : drive_classes_rule(&classes, ring, ret);
}
