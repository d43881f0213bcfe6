/* compute/server/api/create.c - POST /servers: everything a new server may be asked for, judged before it is answered. */
#include "compute/server/api/create.h"

#include <crypt.h>
#include <stdio.h>

#include "base/base64.h"
#include "base/text.h"
#include "proxy/block/api/bin.h"

#define CANNOT(call) rest_no_memory(call)

/* --- The administrator's password: the guest gets its hash. --- */

struct hashing {
    const char       *password;
    char              salt[24];
    struct crypt_data data;
    const char       *hash;
};

static void hash_now(void *arg)
{
    struct hashing *h = arg;
    h->hash = crypt_r(h->password, h->salt, &h->data);
}

static void random_letters(struct rest_call *call, char *out, size_t count)
{
    static const char letters[] = "23456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz";
    uint8_t           bytes[64];

    env_random(call->rest->env, bytes, count);
    for (size_t i = 0; i < count; i++)
        out[i] = letters[bytes[i] % (sizeof letters - 1)];   /* A little uneven: 12 of them have over 69 bits. */
    out[count] = '\0';
}

int server_password(struct rest_call *call, const char **ret_password, char **ret_hash)
{
    const char     *given = json_string_value(json_object_get(call->body, "adminPass"));
    struct hashing *h = arena_new(call->arena, struct hashing);
    char            made[SERVER_PASSWORD_SIZE + 1];

    if (h == NULL)
        return CANNOT(call);
    random_letters(call, made, SERVER_PASSWORD_SIZE);
    *ret_password = h->password = rest_str(call, given ? given : made);
    memcpy(h->salt, "$6$", 3);
    random_letters(call, h->salt + 3, 16);
    int rc = env_work(call->rest->env, WORK_CPU, hash_now, h);
    if (rc)
        return rc;
    if (h->hash == NULL || h->hash[0] == '*')
        return rest_fail(call, 400, "Invalid input for field/attribute adminPass. It cannot be a password.");
    *ret_hash = rest_str(call, h->hash);
    return 0;
}

/* --- Members that are checked by hand. --- */

/* Without blanks and line ends, which some clients put between; NULL: it is no base 64. */
static char *tidy_base64(struct rest_call *call, const char *text, struct slice *ret_bytes)
{
    size_t   size = 0, n = strlen(text);
    char    *out = arena_alloc(call->arena, n + 1);
    uint8_t *bytes = arena_alloc(call->arena, n + 1);

    for (; out && *text; text++)
        if (strchr(" \t\r\n", *text) == NULL)
            out[size++] = *text;
    if (out == NULL || bytes == NULL || base64_decode(bytes, n + 1, slice_of(out, size), &n))
        return NULL;
    *ret_bytes = slice_of(bytes, n);
    return out;
}

int server_user_data(struct rest_call *call, Rs__NovaServer *s)
{
    const char  *text = json_string_value(json_object_get(call->body, "user_data"));
    struct slice bytes;

    if (!json_object_get(call->body, "user_data"))
        return 0;
    s->user_data = text ? tidy_base64(call, text, &bytes) : "";
    return s->user_data ? 0 : rest_fail(call, 400, "User data needs to be valid base 64.");
}

static const struct rest_field  file_fields[] = { { .name = "path", REST_TEXT, REST_REQUIRED }, { .name = "contents", REST_TEXT, REST_REQUIRED, 0, REST_BODY_MAX } };
static const struct rest_object file_body = { REST_TABLE(file_fields) };

int server_files(struct rest_call *call, Rs__NovaServer *s)
{
    const json_t *files = json_object_get(call->body, "personality"), *entry;
    int64_t       most = rest_limit(call, call->project, "injected_files"), bytes = rest_limit(call, call->project, "injected_file_content_bytes"),
                  path = rest_limit(call, call->project, "injected_file_path_bytes");
    size_t        i;

    if (files == NULL)
        return 0;
    if (!json_is_array(files))
        return rest_fail(call, 400, "Invalid input for field/attribute personality. It is not of type 'array'");
    most = most < 0 || most > SERVER_FILES_MAX ? SERVER_FILES_MAX : most;
    if (json_array_size(files) > (size_t)most)
        return rest_fail(call, 403, "Personality file limit exceeded");
    s->files = arena_array(call->arena, Rs__NovaFile *, json_array_size(files) + 1);
    s->n_files = 0;
    json_array_foreach (files, i, entry) {
        Rs__NovaFile *file = record_new(call->arena, &rs__nova_file__descriptor);
        struct slice  content;
        if (s->files == NULL || file == NULL)
            return CANNOT(call);
        if (rest_check(call, &file_body, entry, "personality"))
            return call->status;
        if (tidy_base64(call, json_string_value(json_object_get(entry, "contents")), &content) == NULL)
            return rest_fail(call, 400, "Invalid input for field/attribute contents. It is not a 'base64'");
        file->path = rest_str(call, json_string_value(json_object_get(entry, "path")));
        if (bytes >= 0 && content.size > (size_t)bytes)
            return rest_fail(call, 403, "Personality file content exceeds maximum %lld", (long long)bytes);
        if (path >= 0 && strlen(file->path) > (size_t)path)
            return rest_fail(call, 403, "Personality file path exceeds maximum %lld", (long long)path);
        file->content = (ProtobufCBinaryData) { .data = (uint8_t *)(uintptr_t)content.data, .len = content.size };
        s->files[s->n_files++] = file;
    }
    s->config_drive |= s->n_files > 0;   /* Guests install such files only from there. */
    return 0;
}

int server_tag_check(struct rest_call *call, const char *tag)
{
    size_t size = tag ? strlen(tag) : 0;

    if (size == 0 || size > SERVER_TAG_MAX || strpbrk(tag, ",/"))
        return rest_fail(call, 400, "Tag '%.100s' is invalid. It must be a non empty string without characters '/' and ',', of up to %d characters.",
                         tag ? tag : "", SERVER_TAG_MAX);
    return 0;
}

int server_tags(struct rest_call *call, const json_t *tags, Rs__NovaServer *s)
{
    s->n_tags = 0;
    if (tags == NULL)
        return 0;
    if (!json_is_array(tags) || json_array_size(tags) > SERVER_TAGS_MAX)
        return rest_fail(call, 400, "The number of tags exceeded the per-server limit %d", SERVER_TAGS_MAX);
    s->tags = arena_array(call->arena, char *, json_array_size(tags) + 1);
    if (s->tags == NULL)
        return CANNOT(call);
    for (size_t i = 0; i < json_array_size(tags); i++) {
        const char *tag = json_string_value(json_array_get(tags, i));
        if (server_tag_check(call, tag))
            return call->status;
        if (!texts_have(s->tags, s->n_tags, tag))
            s->tags[s->n_tags++] = rest_str(call, tag);
    }
    return 0;
}

int server_metadata(struct rest_call *call, const json_t *metadata, struct rest_pairs old, Rs__NovaServer *s)
{
    int64_t           most = rest_limit(call, call->project, "metadata_items");
    struct rest_pairs pairs;
    const char       *name;
    json_t           *value;

    json_object_foreach ((json_t *)(uintptr_t)metadata, name, value)
        for (const char *p = name; *p; p++)
            if (!((*p >= 'a' && *p <= 'z') || (*p >= 'A' && *p <= 'Z') || (*p >= '0' && *p <= '9') || strchr("-_:. ", *p)))
                return rest_fail(call, 400, "Invalid input for field/attribute metadata. Additional properties are not allowed ('%.100s' was unexpected)", name);
    bool fits = most < 0 || json_object_size(metadata) <= (size_t)most;
    if (fits && rest_pairs_merge(call, old, metadata, &pairs))
        return call->status;
    if (!fits || (most >= 0 && pairs.count > (size_t)most))
        return rest_fail(call, 403, "Maximum number of metadata items exceeds %lld", (long long)most);
    s->metadata = pairs.pair;
    s->n_metadata = pairs.count;
    return 0;
}

int server_key(struct rest_call *call, const char *name, Rs__NovaServer *s)
{
    const char                 *id = rest_str(call, arena_printf(call->arena, "%s/%s", call->who.user_id, name));
    const struct mirror_record *record = name[0] ? mirror_get(call->mirror, KEYPAIR, id) : NULL;

    if (name[0] && record == NULL)
        return rest_fail(call, 400, "Invalid key_name provided.");
    s->key_name = rest_str(call, name);
    s->key_type = rest_str(call, record ? KEYPAIR_OF(record)->type : "");
    s->public_key = rest_str(call, record ? KEYPAIR_OF(record)->public_key : "");
    return 0;
}

int server_access(struct rest_call *call, Rs__NovaServer *s)
{
    const char *disk = rest_text(call, "OS-DCF:diskConfig");

    for (int k = 0; k < 2; k++) {
        const char *name = k ? "accessIPv6" : "accessIPv4";
        char       *text = rest_text(call, name);
        uint8_t     address[16];
        char        shown[INET6_ADDRSTRLEN];
        if (!json_object_get(call->body, name))
            continue;
        if (text[0] && inet_pton(k ? AF_INET6 : AF_INET, text, address) != 1)
            return rest_fail(call, 400, "Invalid input for field/attribute %s. Value: %.50s. It is not a '%s'", name, text, k ? "ipv6" : "ipv4");
        if (text[0] && inet_ntop(k ? AF_INET6 : AF_INET, address, shown, sizeof shown))   /* Each has one way to be written. */
            text = rest_str(call, shown);
        *(k ? &s->access_ip_v6 : &s->access_ip_v4) = text;
    }
    if (disk[0])
        s->manual_disk = strcmp(disk, "MANUAL") == 0;
    return 0;
}

/* Since 2.94 with its domain, too. */
int server_host_name_check(struct rest_call *call, const char *name)
{
    const size_t size = strlen(name), most = call->version >= 94 ? 255 : 63;
    bool         good = size >= 2 && size <= most;

    for (const char *label = name; good && label; label = strchr(label, '.') ? strchr(label, '.') + 1 : NULL) {
        size_t n = strspn(label, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-");
        good = n > 0 && n <= 63 && label[0] != '-' && label[n - 1] != '-' && (label[n] == '\0' || (label[n] == '.' && call->version >= 94));
    }
    return good ? 0 : rest_fail(call, 400, "Invalid input for field/attribute hostname. Value: %.100s. It is not a host name of 2 to %u characters.", name, (unsigned)most);
}

/* --- Where it goes. --- */

static const char *known_host(struct rest_call *call, const char *name)
{
    if (mirror_get(call->mirror, SERVER_HOST, name))
        return name;
    rest_fail(call, 400, "Compute host %.255s could not be found.", name);
    return NULL;
}

/* "zone", and for admins "zone:host" and "zone::node". */
static int read_place(struct rest_call *call, Rs__NovaServer *s)
{
    char       *zone = rest_text(call, "availability_zone"), *colon = strchr(zone, ':');
    const char *host = rest_text(call, "host"), *node = rest_text(call, "hypervisor_hostname");

    if (colon) {
        char *last = strrchr(colon, ':');
        if (!rest_privileged(call, "os_compute_api:servers:create:forced_host"))
            return rest_fail(call, 403, "Policy doesn't allow os_compute_api:servers:create:forced_host to be performed.");
        if (host[0] || node[0])
            return rest_fail(call, 400, "One mechanism with host and/or hypervisor_hostname and another mechanism with zone:host:node are mutually exclusive.");
        *colon = '\0';
        if (last != colon)
            *last = '\0';
        host = colon + 1 < last || last == colon ? colon + 1 : last + 1;
    } else if ((host[0] || node[0]) && !rest_privileged(call, "compute:servers:create:requested_destination")) {
        return rest_fail(call, 403, "Policy doesn't allow compute:servers:create:requested_destination to be performed.");
    }
    if (node[0] && host[0] && strcmp(node, host) != 0)
        return rest_fail(call, 400, "Compute host %.255s could not be found.", node);
    host = host[0] ? host : node;
    if (host[0] && known_host(call, host) == NULL)
        return call->status;
    s->zone_wanted = zone;
    s->host_wanted = rest_str(call, host);
    return 0;
}

/* "os:scheduler_hints" stands beside the server. The scheduler reads them; a group is looked up here. */
static int read_hints(struct rest_call *call, Rs__NovaServer *s, int64_t count)
{
    const json_t               *hints = json_object_get(call->root, "os:scheduler_hints"), *group;
    const struct mirror_record *record;
    int64_t                     members = 0, most = rest_limit(call, call->project, "server_group_members");

    hints = hints ? hints : json_object_get(call->root, "OS-SCH-HNT:scheduler_hints");
    if (hints == NULL)
        return 0;
    if (!json_is_object(hints))
        return rest_fail(call, 400, "Invalid input for field/attribute os:scheduler_hints. It is not of type 'object'");
    char *text = json_dumps(hints, JSON_COMPACT);
    s->hints = text ? rest_str(call, text) : "";
    free(text);
    group = json_object_get(hints, "group");
    if (group == NULL)
        return 0;
    const char *id = json_string_value(group) ? json_string_value(group) : "";
    record = uuid_parse(slice_str(id), NULL) ? mirror_get(call->mirror, SERVER_GROUP, id) : NULL;
    if (record == NULL || (strcmp(SERVER_GROUP_OF(record)->project_id, call->project) != 0 && !call->admin))
        return rest_fail(call, 400, "Instance group %.100s could not be found.", id);
    members += mirror_count_by(call->mirror, SERVER, "group_id", id);
    if (most >= 0 && members + count > most)
        return rest_fail(call, 403, "Quota exceeded, too many servers in group");
    s->group_id = rest_str(call, id);
    return 0;
}

/* --- How many. --- */

/* As many as the quotas let be, from min_count to max_count. */
static int count_them(struct rest_call *call, const Rs__NovaServer *s, int64_t *ret)
{
    const Rs__NovaFlavorCopy *f = s->flavor;
    int64_t least = rest_number(call, "min_count", 1), most = rest_number(call, "max_count", least);
    const struct { const char *quota; int64_t each; } needs[] = { { "instances", 1 }, { "cores", f->vcpus }, { "ram", f->ram }, { "disk", server_disk(s, f) } };

    if (least > most)
        return rest_fail(call, 400, "min_count must be <= max_count");
    if (least > SERVERS_AT_ONCE)
        return rest_fail(call, 400, "One request makes up to %d servers.", SERVERS_AT_ONCE);
    *ret = most < SERVERS_AT_ONCE ? most : SERVERS_AT_ONCE;
    for (int i = 0; i < 4; i++) {
        int64_t free = server_free(call, call->project, needs[i].quota);
        if (needs[i].each > 0 && free / needs[i].each < *ret)
            *ret = free / needs[i].each;
    }
    *ret = *ret < least ? least : *ret;   /* Then server_claim() says what there is too little of. */
    if (bin_check_limits(&cinder_rest(nova_of(call)->options.cinder)->mirror, call, call->project))
        return call->status;
    return server_claim(call, call->project, *ret, *ret * f->vcpus, *ret * f->ram, *ret * server_disk(s, f));
}

static int check_many(struct rest_call *call, int64_t count)
{
    const json_t *lists[] = { json_object_get(call->body, "networks"), json_object_get(call->body, "block_device_mapping_v2"),
                              json_object_get(call->body, "block_device_mapping") };

    if (count < 2)
        return 0;
    if (rest_has(call, "hostname"))
        return rest_fail(call, 400, "Unable to allocate a single hostname to multiple instances");
    for (int k = 0; k < 3; k++)
        for (size_t i = 0; i < json_array_size(lists[k]); i++) {
            const json_t *e = json_array_get(lists[k], i), *type = json_object_get(e, "source_type");
            if (k == 0 && json_is_string(json_object_get(e, "port")))
                return rest_fail(call, 400, "Failed to launch instances: Unable to launch multiple instances with a single configured port ID. Please launch "
                                 "your instance one by one with different ports.");
            if (k == 0 && json_is_string(json_object_get(e, "fixed_ip")))
                return rest_fail(call, 400, "Failed to launch instances: Invalid fixed_ip with more than one instance.");
            if (k > 0 && (json_is_string(json_object_get(e, "volume_id")) || (json_string_value(type) && strcmp(json_string_value(type), "volume") == 0)))
                return rest_fail(call, 400, "Cannot attach one or more volumes to multiple instances");
        }
    return 0;
}

/* --- Making them. --- */

/* What all servers of the request have alike. */
static int read_common(struct rest_call *call, Rs__NovaServer *s)
{
    s->project_id = rest_str(call, call->project);
    s->user_id = rest_str(call, call->who.user_id);
    s->name = rest_text(call, "name");
    s->description = call->version >= 19 ? rest_text(call, "description") : s->name;
    s->config_drive = rest_bool(call, "config_drive", false);
    s->manual_disk = true;
    s->vm_state = "building";
    s->task_state = "scheduling";
    s->job = RS__NOVA_JOB__NOVA_BUILD;
    s->wants_power = true;
    s->request_id = call->rq->trace;
    s->created_at = s->updated_at = rest_now_us(call);
    if (rest_has(call, "trusted_image_certificates"))
        return rest_fail(call, 400, "Image signature certificate validation failed: this cloud does not verify signatures of images.");
    if (rest_has(call, "hostname") && server_host_name_check(call, rest_text(call, "hostname")))
        return call->status;
    return server_key(call, rest_text(call, "key_name"), s) || server_access(call, s) || read_place(call, s) || server_user_data(call, s) ||
           server_files(call, s) || server_metadata(call, json_object_get(call->body, "metadata"), (struct rest_pairs) { 0 }, s) ||
           server_tags(call, json_object_get(call->body, "tags"), s) || server_groups(call, s) ? call->status : 0;
}

static int make_one(struct rest_call *call, const Rs__NovaServer *common, const struct cinder_image *image, int64_t index, int64_t count, Rs__NovaServer *s)
{
    const char *hostname = rest_text(call, "hostname");

    *s = *common;
    s->id = rest_new_id(call);
    s->launch_index = rest_str(call, arena_printf(call->arena, "%lld", (long long)index));
    if (count > 1)
        s->name = rest_str(call, arena_printf(call->arena, "%s-%lld", common->name, (long long)index + 1));
    s->hostname = hostname[0] ? rest_str(call, hostname) : server_host_name(call, s->name, s->id);
    if (server_disks(call, s, image) || server_nics(call, s))
        return call->status;
    txn_require(call->txn, CONTROL_IF_MISSING, 0, "server/%s", s->id);
    txn_put(call->txn, &s->base, "server/%s", s->id);
    server_action(call, s, "create", false);
    return 0;
}

static int answer(struct rest_call *call, const Rs__NovaServer *s, const char *password)
{
    const json_t *groups = json_object_get(call->body, "security_groups");

    if (rest_bool(call, "return_reservation_id", false))
        return rest_answer_one(call, "reservation_id", json_string(s->reservation_id));
    rest_header(call, "Location", rest_url(call, "servers/%s", s->id));
    return rest_answer_one(call, "server", json_pack("{s:s, s:o, s:s, s:o, s:s}", "id", s->id, "links", nova_links_json(call, "servers", s->id),
                                                     "OS-DCF:diskConfig", s->manual_disk ? "MANUAL" : "AUTO", "security_groups",
                                                     groups ? json_deep_copy(groups) : json_pack("[{s:s}]", "name", "default"), "adminPass", password));
}

int server_create(struct rest_call *call)
{
    Rs__NovaServer      common = RS__NOVA_SERVER__INIT, first = RS__NOVA_SERVER__INIT;
    struct cinder_image image;
    const char         *password, *id = rest_text(call, "imageRef");
    char                reservation[9];
    int64_t             count = 0;

    if (server_password(call, &password, &common.admin_pass_hash))   /* It waits: everything that is looked at comes after it. */
        return call->status ? call->status : -E_OVERLOAD;
    if (server_auto_network(call))
        return call->status;
    random_letters(call, reservation, 8);
    common.reservation_id = rest_str(call, arena_printf(call->arena, "r-%s", reservation));
    common.flavor = server_flavor(call, json_object_get(call->body, "flavorRef"));
    if (common.flavor == NULL || read_common(call, &common))
        return call->status;
    if (id[0] && server_image(call, id, &image))
        return call->status;
    if (!id[0] && json_array_size(json_object_get(call->body, "block_device_mapping_v2")) == 0 && json_array_size(json_object_get(call->body, "block_device_mapping")) == 0)
        return rest_fail(call, 400, "Missing imageRef attribute");
    common.image_id = rest_str(call, id);
    if (count_them(call, &common, &count) || check_many(call, count) || read_hints(call, &common, count))
        return call->status;
    if (count > 1 && call->arena->limit < REST_MANY_ARENA_MAX)
        call->arena->limit = REST_MANY_ARENA_MAX;
    for (int64_t i = 0; i < count; i++) {
        Rs__NovaServer server;
        if (make_one(call, &common, id[0] ? &image : NULL, i, count, &server))
            return call->status;
        if (i == 0)
            first = server;
    }
    int rc = server_reserve_volumes(call, &first, 0);   /* Several servers have none in common: check_many(). */
    return rc ? rc : answer(call, &first, password);
}
