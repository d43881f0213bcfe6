/* compute/server/guest_data/files.c - from a server's record to the files that its guest reads. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "compute/server/guest_data/guest_data.h"

enum { SEED_BYTES = 512 };

const char *const guest_versions[] = { "2012-08-10", "2013-04-04", "2013-10-17", "2015-10-15", "2016-06-30", "2016-10-06", "2017-02-22",
                                       "2018-08-27", "2020-10-14", "latest", NULL };
const char *const guest_ec2_versions[] = { "1.0", "2007-01-19", "2007-03-01", "2007-08-29", "2007-10-10", "2007-12-15", "2008-02-01",
                                           "2008-09-01", "2009-04-04", "latest", NULL };

/* --- A list of files. --- */

static void add(struct guest_files *files, const char *path, struct slice bytes)
{
    if (files->count == GUEST_FILES_MAX || path == NULL || bytes.data == NULL)
        files->failed = true;
    else
        files->file[files->count++] = (struct guest_file) { path, bytes };
}

static void add_text(struct guest_files *files, const char *path, const char *text)
{
    add(files, path, slice_str(text ? text : ""));
}

/* Takes the reference. */
static void add_json(struct guest_files *files, const char *path, json_t *json, struct arena *arena)
{
    char *text = json ? json_dumps(json, JSON_COMPACT) : NULL;

    add(files, path, text ? arena_dup(arena, slice_str(text)) : SLICE_NONE);
    free(text);
    json_decref(json);
}

const struct guest_file *guest_file_find(const struct guest_files *files, struct slice path)
{
    for (uint32_t i = 0; i < files->count; i++)
        if (slice_equal(path, slice_str(files->file[i].path)))
            return &files->file[i];
    return NULL;
}

struct slice guest_files_list(const struct guest_files *files, struct slice path, struct arena *arena)
{
    struct slice seen[GUEST_FILES_MAX];
    uint32_t     count = 0;
    char        *out = arena_str(arena, SLICE(""));

    for (uint32_t i = 0; i < files->count; i++) {
        struct slice name = slice_str(files->file[i].path);
        if (path.size && !(slice_starts(name, path) && name.size > path.size && name.data[path.size] == '/'))
            continue;
        name = slice_from(name, path.size ? path.size + 1 : 0);
        const uint8_t *end = memchr(name.data, '/', name.size);
        name = slice_of(name.data, end ? (size_t)(end + 1 - name.data) : name.size);
        uint32_t known = 0;
        while (known < count && !slice_equal(seen[known], name))
            known++;
        if (known < count)
            continue;
        seen[count++] = name;
        out = out ? arena_printf(arena, "%s%s%.*s", out, count > 1 ? "\n" : "", SLICE_ARG(name)) : NULL;
    }
    return count && out ? slice_str(out) : SLICE_NONE;
}

/* --- OpenStack's. --- */

static json_t *keys_json(const Rs__NovaServer *s)
{
    return json_pack("[{s:s,s:s,s:s}]", "name", s->key_name, "type", s->key_type[0] ? s->key_type : "ssh", "data", s->public_key);
}

static json_t *files_json(const Rs__NovaServer *s)
{
    json_t *list = json_array();

    for (size_t i = 0; i < s->n_files; i++) {
        char content[32];
        snprintf(content, sizeof content, "/content/%04zu", i);
        json_array_append_new(list, json_pack("{s:s,s:s}", "path", s->files[i]->path, "content_path", content));
    }
    return list;
}

/* What was given a tag, so that a guest finds it by that. */
static json_t *devices_json(struct nova *nova, const Rs__NovaServer *s, struct arena *arena)
{
    json_t *list = json_array();

    for (size_t i = 0; i < s->n_nics; i++) {
        struct neutron_nic nic;
        if (s->nics[i]->tag[0] && neutron_nic_get(nova->options.neutron, s->nics[i]->port_id, arena, &nic) == 0)
            json_array_append_new(list, json_pack("{s:s,s:s,s:s,s:[s]}", "type", "nic", "bus", "none", "mac", nic.mac, "tags", s->nics[i]->tag));
    }
    for (size_t i = 0; i < s->n_disks; i++) {
        const Rs__NovaDisk *disk = s->disks[i];
        if (disk->tag[0])
            json_array_append_new(list, json_pack("{s:s,s:s,s:s,s:s,s:[s]}", "type", "disk", "bus", "none", "serial", disk->disk_id, "path",
                                                  disk->device, "tags", disk->tag));
    }
    return list;
}

static json_t *meta_json(struct nova *nova, const Rs__NovaServer *s, struct arena *arena)
{
    uint8_t seed[SEED_BYTES];
    char    seed_text[SEED_BYTES / 3 * 4 + 8];

    env_random(nova->options.env, seed, sizeof seed);
    seed_text[base64_encode(seed_text, seed, sizeof seed)] = '\0';
    json_t *meta = json_pack("{s:s,s:s,s:s,s:i,s:s,s:s,s:s,s:o,s:o,s:[]}", "uuid", s->id, "name", s->name, "hostname", s->hostname,
                             "launch_index", (int)strtol(s->launch_index, NULL, 10), "availability_zone", s->zone[0] ? s->zone : "nova", "project_id", s->project_id,
                             "random_seed", seed_text, "meta", rest_pairs_json(s->metadata, s->n_metadata), "devices", devices_json(nova, s, arena),
                             "dedicated_cpus");
    if (meta && s->public_key[0]) {
        json_object_set_new(meta, "public_keys", json_pack("{s:s}", s->key_name, s->public_key));
        json_object_set_new(meta, "keys", keys_json(s));
    }
    if (meta && s->n_files)
        json_object_set_new(meta, "files", files_json(s));
    return meta;
}

static void add_openstack(struct guest_files *files, struct nova *nova, const Rs__NovaServer *s, struct slice user_data, struct arena *arena)
{
    add_json(files, "openstack/latest/meta_data.json", meta_json(nova, s, arena), arena);
    add_json(files, "openstack/latest/network_data.json", guest_network_json(nova, s, arena), arena);
    if (user_data.size)
        add(files, "openstack/latest/user_data", user_data);
    add_text(files, "openstack/latest/vendor_data.json", "{}");
    add_text(files, "openstack/latest/vendor_data2.json", "{}");
    for (size_t i = 0; i < s->n_files; i++)
        add(files, arena_printf(arena, "openstack/content/%04zu", i), slice_of(s->files[i]->content.data ? s->files[i]->content.data : (const uint8_t *)"",
                                                                               s->files[i]->content.len));
}

/* --- EC2's. --- */

struct ec2 {
    const char *id, *image, *ipv4, *public_ipv4, *groups;
};

static struct ec2 ec2_of(struct nova *nova, const Rs__NovaServer *s, struct arena *arena)
{
    struct ec2 ec2 = { arena_printf(arena, "i-%.8s", s->id), s->image_id[0] ? arena_printf(arena, "ami-%.8s", s->image_id) : "", "", "", "" };

    for (size_t i = 0; i < s->n_nics; i++) {
        struct neutron_nic nic;
        if (neutron_nic_get(nova->options.neutron, s->nics[i]->port_id, arena, &nic) != 0)
            continue;
        for (uint32_t k = 0; k < nic.addresses; k++)
            if (nic.address[k].version == 4) {
                ec2.ipv4 = ec2.ipv4[0] ? ec2.ipv4 : nic.address[k].ip;
                ec2.public_ipv4 = ec2.public_ipv4[0] || !nic.address[k].floating ? ec2.public_ipv4 : nic.address[k].floating;
            }
    }
    for (size_t i = 0; i < s->n_security_groups && ec2.groups; i++)
        ec2.groups = arena_printf(arena, "%s%s%s", ec2.groups, i ? "\n" : "", s->security_groups[i]);
    return ec2;
}

static void add_ec2(struct guest_files *files, struct nova *nova, const Rs__NovaServer *s, struct slice user_data, struct arena *arena)
{
    struct ec2 ec2 = ec2_of(nova, s, arena);
    const struct { const char *name, *text; } facts[] = {
        { "ami-id", ec2.image }, { "ami-launch-index", s->launch_index[0] ? s->launch_index : "0" }, { "ami-manifest-path", "" },
        { "block-device-mapping/ami", "vda" }, { "block-device-mapping/root", "/dev/vda" }, { "hostname", s->hostname }, { "instance-action", "none" },
        { "instance-id", ec2.id }, { "instance-type", s->flavor ? s->flavor->name : "" }, { "local-hostname", s->hostname }, { "local-ipv4", ec2.ipv4 },
        { "placement/availability-zone", s->zone[0] ? s->zone : "nova" }, { "public-hostname", s->hostname }, { "public-ipv4", ec2.public_ipv4 },
        { "reservation-id", s->reservation_id }, { "security-groups", ec2.groups },
    };

    for (size_t i = 0; i < sizeof facts / sizeof facts[0]; i++)
        add_text(files, arena_printf(arena, "latest/meta-data/%s", facts[i].name), facts[i].text);
    if (s->public_key[0])
        add_text(files, "latest/meta-data/public-keys/0/openssh-key", s->public_key);
    if (user_data.size)
        add(files, "latest/user-data", user_data);
}

/* The same facts as one document: how a config drive has them. */
static void add_ec2_drive(struct guest_files *files, struct nova *nova, const Rs__NovaServer *s, struct slice user_data, struct arena *arena)
{
    struct ec2 ec2 = ec2_of(nova, s, arena);
    json_t    *meta = json_pack("{s:s,s:i,s:{s:s,s:s},s:s,s:s,s:s,s:s,s:s,s:s,s:{s:s},s:s,s:s,s:s}", "ami-id", ec2.image, "ami-launch-index",
                                (int)strtol(s->launch_index, NULL, 10), "block-device-mapping", "ami", "vda", "root", "/dev/vda", "hostname", s->hostname, "instance-action",
                                "none", "instance-id", ec2.id, "instance-type", s->flavor ? s->flavor->name : "", "local-hostname", s->hostname, "local-ipv4",
                                ec2.ipv4, "placement", "availability-zone", s->zone[0] ? s->zone : "nova", "public-hostname", s->hostname, "public-ipv4",
                                ec2.public_ipv4, "reservation-id", s->reservation_id);

    if (meta && s->public_key[0])
        json_object_set_new(meta, "public-keys", json_pack("{s:{s:s,s:s}}", "0", "_name", s->key_name, "openssh-key", s->public_key));
    add_json(files, "ec2/latest/meta-data.json", meta, arena);
    if (user_data.size)
        add(files, "ec2/latest/user-data", user_data);
}

/* --- All of it. --- */

/* Some clients break the lines of their Base64. */
static struct slice without_blanks(const char *text, struct arena *arena)
{
    char  *out = arena_alloc(arena, strlen(text) + 1);
    size_t size = 0;

    for (const char *p = text; out && *p; p++)
        if (*p != '\n' && *p != '\r' && *p != ' ')
            out[size++] = *p;
    return slice_of(out, size);
}

struct guest_files *guest_files_of(struct nova *nova, const Rs__NovaServer *s, bool http, struct arena *arena)
{
    struct guest_files *files = arena_new(arena, struct guest_files);
    size_t              size = 0, capacity = strlen(s->user_data) / 4 * 3 + 4;
    uint8_t            *user_data = arena_alloc(arena, capacity);

    if (files == NULL || user_data == NULL)
        return NULL;
    if (base64_decode(user_data, capacity, without_blanks(s->user_data, arena), &size) != 0)
        size = 0;   /* It was checked when it came. */
    add_openstack(files, nova, s, slice_of(user_data, size), arena);
    (http ? add_ec2 : add_ec2_drive)(files, nova, s, slice_of(user_data, size), arena);
    return files->failed ? NULL : files;
}
