/* admin/backup/control/recent_changes.c - see recent_changes.h. */
#include "admin/backup/control/recent_changes.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/base64.h"
#include "base/record.h"
#include "proto/identity.pb-c.h"

#define NAME "control-changes"
#define OLDER ".1"

enum {
    FILE_BYTES_MAX = 4 * 1024 * 1024, /* Then it becomes the older of two. */
    VALUE_BYTES_MAX = 64 * 1024,
    PATH_BYTES = ENV_PATH_MAX + sizeof NAME + sizeof OLDER
};

const struct recent_kind recent_kinds[] = {
    {"identity/user/", "user", true},
    {"identity/credential/", "credential", true},
    {"identity/application_credential/", "application-credential", true},
    {"identity/grant/", "role-assignment", true},
    {"identity/member/", "group-membership", true},
    {"identity/iam/", "iam-entity", true},
    {"identity/project/", "project", true},
    {"kms/", "kms-key", true},
    {"barbican/secret/", "secret", true},
    {"cinder/volume/", "volume", false},
    {"cinder/snapshot/", "snapshot", false},
    {"glance/image/", "image", false},
    {0},
};

static const char *path_of(char path[PATH_BYTES], const char *data, const char *suffix)
{
    snprintf(path, PATH_BYTES, "%.*s/" NAME "%s", ENV_PATH_MAX - 1, data, suffix);
    return path;
}

WAITS static void append(struct env *env, const char *data, struct slice line)
{
    char path[PATH_BYTES], older[PATH_BYTES];
    struct file *file;
    uint64_t size = 0;

    if (env_open(env, path_of(path, data, ""), FILE_CREATE, &file) != 0)
        return;
    if (file_size(file, &size) == 0)
        file_write(file, line.data, line.size, size);
    file_close(file);
    if (size + line.size >= FILE_BYTES_MAX)
        env_rename(env, path, path_of(older, data, OLDER));
}

static const char *encoded(struct arena *arena, struct slice bytes)
{
    char *text = arena_alloc(arena, BASE64_SIZE(bytes.size));

    if (text && bytes.size)
        base64_encode(text, bytes.data, bytes.size);
    return text;
}

/* The fields that end a key, without its secret. Empty: it has none of them. */
static struct slice pack_key_limits(struct arena *arena, struct slice value)
{
    const Rs__IdentityCredential *key = RECORD_UNPACK(arena, rs__identity_credential, value);
    Rs__IdentityCredential limits = RS__IDENTITY_CREDENTIAL__INIT;

    if (!key)
        return SLICE_NONE;
    limits.inactive = key->inactive;
    limits.bucket = key->bucket;
    limits.bucket_id = key->bucket_id;
    return record_pack(arena, &limits.base);
}

static struct slice noted_value(struct arena *arena, const struct recent_kind *kind,
                                const struct control_entry *entry)
{
    if (!kind->secret)
        return entry->value.size <= VALUE_BYTES_MAX ? entry->value : SLICE_NONE;
    if (strcmp(kind->word, "credential") == 0 && entry->value.size)
        return pack_key_limits(arena, entry->value);
    if (strcmp(kind->word, "user") != 0 || entry->value.size == 0)
        return SLICE_NONE;
    const Rs__IdentityUser *user = RECORD_UNPACK(arena, rs__identity_user, entry->value);
    return user && !user->enabled ? SLICE(RECENT_DISABLED) : SLICE_NONE;
}

/* A line begins with its newline and ends with a dot, so one that was cut short harms no other and is recognised. */
void recent_changes_append(struct cloud *cloud, const struct control_change *change)
{
    const struct recent_kind *kind = recent_kinds;
    struct arena arena;

    while (kind->prefix && !slice_starts(change->entry.key, slice_str(kind->prefix)))
        kind++;
    if (!kind->prefix || change->entry.lease)
        return;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const char *key = encoded(&arena, change->entry.key);
    const char *value = encoded(&arena, noted_value(&arena, kind, &change->entry));
    const char *line = NULL;
    if (key && value)
        line = arena_printf(&arena, "\n%" PRIu64 " %" PRId64 " %" PRIu64 " %s %s %s .", cloud->cluster_id,
                            (int64_t)(env_wall(cloud->env) / NS_PER_US), change->revision,
                            change->deleted ? "delete" : "put", key, value);
    if (line)
        append(cloud->env, cloud->plan->data, slice_str(line));
    arena_done(&arena);
}

/* In place. */
static bool decode(struct slice text, struct slice *ret)
{
    uint8_t *bytes = malloc(text.size + 1);
    size_t size = 0;
    bool good = bytes && base64_decode(bytes, text.size, text, &size) == 0;

    if (good && size)
        memcpy((void *)(uintptr_t)text.data, bytes, size);
    *ret = slice_of(text.data, size);
    free(bytes);
    return good;
}

static void take_line(struct slice line, uint64_t cluster, uint64_t after_us, struct keyset *set)
{
    struct control_entry entry = {0};
    uint64_t of, time_us;

    if (!slice_u64(slice_cut(&line, ' '), &of) || !slice_u64(slice_cut(&line, ' '), &time_us) ||
        of != cluster || time_us <= after_us || !slice_u64(slice_cut(&line, ' '), &entry.mod_revision))
        return;
    entry.version = slice_is(slice_cut(&line, ' '), "put");
    struct slice key = slice_cut(&line, ' '), value = slice_cut(&line, ' ');
    if (slice_is(line, ".") && decode(key, &entry.key) && decode(value, &entry.value))
        keyset_put(set, &entry);
}

void recent_changes_load(struct env *env, const char *data, uint64_t cluster, uint64_t after_us,
                         struct keyset *set)
{
    static const char *const suffixes[] = {OLDER, ""};
    uint8_t *bytes = malloc(2 * (size_t)FILE_BYTES_MAX);

    for (size_t i = 0; bytes && i < sizeof suffixes / sizeof suffixes[0]; i++) {
        char path[PATH_BYTES];
        struct file *file;
        size_t size = 0;

        if (env_open(env, path_of(path, data, suffixes[i]), FILE_READ_ONLY, &file) != 0)
            continue;
        int rc = file_read(file, bytes, 2 * (size_t)FILE_BYTES_MAX, 0, &size);
        file_close(file);
        for (struct slice rest = slice_of(bytes, rc ? 0 : size); rest.size;)
            take_line(slice_cut(&rest, '\n'), cluster, after_us, set);
    }
    free(bytes);
}
