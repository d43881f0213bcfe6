/* admin/top/rows.c - see rows.h. */
#include "admin/top/rows.h"

#include "admin/disk_owners.h"
#include "admin/services.h"
#include "admin/top/top.h"
#include "base/json.h"
#include "control/mirror.h"

static json_t *describe_rate(uint64_t count)
{
    return json_real((double)count / FLOW_WINDOW_S);
}

static json_t *describe_rates(const struct flow_counts *counts)
{
    json_t *row = json_object();

    json_object_set_new(row, "reads_per_s", describe_rate(counts->operations[FLOW_DRIVE_READ]));
    json_object_set_new(row, "read_bytes_per_s", describe_rate(counts->bytes[FLOW_DRIVE_READ]));
    json_object_set_new(row, "writes_per_s", describe_rate(counts->operations[FLOW_DRIVE_WRITE]));
    json_object_set_new(row, "write_bytes_per_s", describe_rate(counts->bytes[FLOW_DRIVE_WRITE]));
    json_object_set_new(row, "link_bytes_per_s", describe_rate(counts->bytes[FLOW_LINK]));
    return row;
}

static json_t *describe_waits(const struct flow_waits *waits)
{
    uint64_t count = flow_waits_count(waits);

    if (count == 0)
        return json_null();
    return json_pack("{s:I, s:I}", "mean_us", (json_int_t)(waits->sum_ns / count / NS_PER_US), "p99_us",
                     (json_int_t)flow_waits_p99_us(waits));
}

static void set_text(json_t *row, const char *member, const char *text)
{
    json_object_set_new(row, member, json_text_or_null(text ? text : ""));
}

json_t *top_describe_classes(const struct flow_class_usage classes[FLOW_CLASSES])
{
    struct flow_counts total = {0};
    json_t *rows = json_array();

    for (enum flow_class c = 0; c < FLOW_CLASSES; c++) {
        json_t *row = describe_rates(&classes[c].counts);

        set_text(row, "name", flow_class_name(c));
        json_object_set_new(row, "drive_wait", describe_waits(&classes[c].waits[FLOW_AT_DRIVES]));
        json_object_set_new(row, "link_wait", describe_waits(&classes[c].waits[FLOW_AT_LINKS]));
        json_array_append_new(rows, row);
        flow_counts_add(&total, &classes[c].counts);
    }
    json_t *described = describe_rates(&total);
    json_object_set_new(described, "classes", rows);
    return described;
}

/* --- Names. Keys are hashes, so the records are hashed to find a key's record. --- */

struct naming {
    struct identity *identity;
    const struct top_users *users;
    json_t *rows; /* One for each user. */
};

static json_t *find_row(const struct naming *naming, uint64_t key)
{
    for (size_t i = 0; i < naming->users->count; i++)
        if (naming->users->at[i].key == key)
            return json_array_get(naming->rows, i);
    return NULL;
}

/* As commands take it: DOMAIN/NAME outside the default domain. */
static json_t *describe_project_name(struct identity *identity, const char *id)
{
    struct identity_project project;

    if (!id || identity_project(identity, slice_str(id), &project) != 0)
        return json_null();
    if (strcmp(project.domain_id, "default") == 0)
        return json_string(project.name);
    return json_sprintf("%s/%s", project.domain_name, project.name);
}

static void name_project(void *arg, const struct identity_project *project)
{
    const struct naming *naming = arg;
    json_t *row = find_row(naming, flow_project_key(slice_str(project->id)));

    if (!row)
        return;
    set_text(row, "id", project->id);
    json_object_set_new(row, "name", describe_project_name(naming->identity, project->id));
}

static void name_subject(const struct naming *naming, json_t *row, const char *project_id, const char *id,
                         const char *name)
{
    set_text(row, "id", id);
    set_text(row, "name", name);
    set_text(row, "project_id", project_id);
    json_object_set_new(row, "project", describe_project_name(naming->identity, project_id));
}

static void name_volume(void *arg, const struct disk_owner *owner)
{
    uint32_t project = flow_project_key(slice_str(owner->project_id));
    json_t *row = find_row(arg, flow_subject_key(project, FLOW_SUBJECT_VOLUME, slice_str(owner->disk_id)));

    if (!row)
        return;
    name_subject(arg, row, owner->project_id, owner->disk_id, owner->name);
    if (owner->server_id)
        set_text(row, "server_id", owner->server_id);
    if (owner->is_share)
        set_text(row, "share_id", owner->disk_id);
}

static const char *find_image_name(const struct cloud *cloud, const char *id)
{
    const struct mirror *mirror = &glance_rest(cloud->services->glance)->mirror;
    const struct mirror_record *record = id ? mirror_get(mirror, mirror_kind_of(mirror, "image/"), id) : NULL;

    return record ? record_text(record->message, "name") : NULL;
}

json_t *top_describe_list(const struct cloud *cloud, const struct top_sample *sample, enum top_list list)
{
    struct naming naming = {cloud->services->identity, &sample->lists[list], json_array()};
    char key[TOP_KEY_TEXT_MAX];

    for (size_t i = 0; i < naming.users->count; i++) {
        const struct top_user *user = &naming.users->at[i];
        const json_t *told = json_object_get(sample->names, top_key_text(user->key, key));
        const char *project_id = json_string_value(json_array_get(told, 0));
        const char *subject = json_string_value(json_array_get(told, 1));
        json_t *row = describe_rates(&user->counts);

        set_text(row, "name", list == TOP_JOBS ? flow_job_name((enum flow_job)user->key) : NULL);
        if (list == TOP_PROJECTS)
            set_text(row, "id", project_id);
        else if (list == TOP_VOLUMES)
            name_subject(&naming, row, project_id, subject, NULL);
        else if (list == TOP_BUCKETS)
            name_subject(&naming, row, project_id, NULL, subject);
        else if (list == TOP_IMAGES)
            name_subject(&naming, row, project_id, subject, find_image_name(cloud, subject));
        if (json_array_append_new(naming.rows, row) != 0) {
            json_decref(naming.rows);
            return NULL;
        }
    }
    if (list == TOP_PROJECTS && naming.users->count)
        identity_each_project(naming.identity, name_project, &naming);
    if (list == TOP_VOLUMES && naming.users->count)
        disk_owners_each(cloud, name_volume, &naming);
    return naming.rows;
}

static json_t *describe_move(const struct naming *naming, const json_t *move)
{
    struct slice prefix = SLICE("AUTH_"), account = json_slice(json_object_get(move, "account"));
    const char *project_id = slice_starts(account, prefix) ? (const char *)account.data + prefix.size : NULL;
    json_t *row = json_pack("{s:I, s:I, s:I}", "node", json_number_of(move, "node"), "rows_copied",
                            json_number_of(move, "rows_copied"), "rows_expected",
                            json_number_of(move, "rows_expected"));

    set_text(row, "action", json_text_of(move, "action"));
    set_text(row, "error", json_text_of(move, "error"));
    name_subject(naming, row, project_id, json_text_of(move, "subject"), json_text_of(move, "container"));
    return row;
}

json_t *top_describe_sharding(const struct cloud *cloud, const struct top_sample *sample)
{
    struct naming naming = {.identity = cloud->services->identity, .rows = json_array()};

    for (size_t i = 0; i < json_array_size(sample->sharding) && i < TOP_ROWS_MAX; i++) {
        if (json_array_append_new(naming.rows, describe_move(&naming, json_array_get(sample->sharding, i))) !=
            0) {
            json_decref(naming.rows);
            return NULL;
        }
    }
    return naming.rows;
}
