/* storage/node/device_erase.c - see device_erase.h. */
#include "storage/node/device_erase.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    STEP_BYTES = 1024 * 1024,
    TREE_DEPTH_MAX = 8,
    PASSES_MAX = 8 /* Over a folder. A compaction of the index that was under way may still add files. */
};

/* The names of a drive's files, in which '#' stands for a number, and '%' for a hexadecimal one. */
static const struct folder {
    const char *name, *files;
} folders[] = {
    {"disks", "journal-# new-#"},
    {"journal", "journal-# new-#"},
    {"volumes", "#.vol"},
    {"index", "#.sst #.blob #.log #.parity #.dbtmp parity.new write-test CURRENT IDENTITY LOCK LOG LOG.old.# "
              "MANIFEST-# OPTIONS-# OPTIONS-#.dbtmp"},
    {"control-backups", "%-#T#Z-% %-#T#Z-%.part"},
    {".", "ballast control-copy control-copy.new device.id.new"},
};

static size_t match_symbol(char symbol, const char *name)
{
    if (symbol == '#')
        return strspn(name, "0123456789");
    if (symbol == '%')
        return strspn(name, "0123456789abcdef");
    return *name == symbol;
}

static bool fits(struct slice pattern, const char *name)
{
    for (size_t i = 0; i < pattern.size; i++) {
        size_t matched = match_symbol((char)pattern.data[i], name);

        if (matched == 0)
            return false;
        name += matched;
    }
    return *name == '\0';
}

static bool is_own(const struct folder *folder, const struct env_entry *entry)
{
    for (struct slice rest = slice_str(folder->files); rest.size && !entry->directory;)
        if (fits(slice_cut(&rest, ' '), entry->name))
            return true;
    return false;
}

static bool is_zero(const uint8_t *bytes, size_t size)
{
    return bytes[0] == 0 && memcmp(bytes, bytes + 1, size - 1) == 0;
}

/* Writes only over blocks that hold something, so that holes take no room on a full drive. */
WAITS static int zero_step(struct file *file, uint8_t *bytes, size_t size, uint64_t offset)
{
    for (size_t at = 0; at < size;) {
        size_t end = at;

        while (end < size && !is_zero(bytes + end, size - end < BUF_ALIGN ? size - end : BUF_ALIGN))
            end += size - end < BUF_ALIGN ? size - end : BUF_ALIGN;
        memset(bytes + at, 0, end - at);
        int rc = end > at ? file_write(file, bytes + at, end - at, offset + at) : 0;
        if (rc)
            return rc;
        at = end + BUF_ALIGN;
    }
    return 0;
}

/* Deleting alone would leave the bytes in the file system's free blocks. */
WAITS static int zero_file(struct file *file, uint64_t file_bytes)
{
    uint8_t *bytes = malloc(STEP_BYTES);
    int rc = bytes ? 0 : -ENOMEM;

    for (uint64_t offset = 0; rc == 0 && offset < file_bytes; offset += STEP_BYTES) {
        size_t size = 0;

        rc = task_cancelled() ? -ECANCELED : file_read(file, bytes, STEP_BYTES, offset, &size);
        if (rc == 0)
            rc = zero_step(file, bytes, size, offset);
    }
    free(bytes);
    if (rc == 0)
        rc = file_sync(file);
    return rc ? rc : file_truncate(file, 0); /* A retired drive has it open, which would keep its space. */
}

WAITS static int erase_file(struct env *env, const char *folder, const struct env_entry *entry,
                            struct error *err)
{
    char path[ENV_PATH_MAX + ENV_NAME_MAX + 2];
    struct file *file = NULL;
    uint64_t size = 0;

    snprintf(path, sizeof path, "%s/%s", folder, entry->name);
    int rc = env_open(env, path, 0, &file);
    if (rc == 0)
        rc = file_size(file, &size);
    if (rc == 0 &&
        size == entry->size) /* A symbolic link is listed with its own size, and its target must stay. */
        rc = zero_file(file, size);
    file_close(file);
    if (rc == 0 || rc == -ENOENT)
        rc = env_unlink(env, path);
    return rc && rc != -ENOENT ? error_set(err, rc, "%.150s: %s", path, error_text(rc)) : 0;
}

/* Returns how many files there were. */
WAITS static int erase_files(struct env *env, const char *path, const struct folder *folder,
                             struct error *err)
{
    struct env_entry *entries = NULL;
    uint32_t count = 0;
    int found = 0, rc = env_list(env, path, &entries, &count);

    if (rc)
        return rc == -ENOENT ? 0 : error_set(err, rc, "%.150s: %s", path, error_text(rc));
    for (uint32_t i = 0; i < count && rc == 0; i++) {
        if (!is_own(folder, &entries[i]))
            continue;
        rc = erase_file(env, path, &entries[i], err);
        found++;
    }
    free(entries);
    return rc ? rc : found;
}

WAITS static int erase_folder(struct env *env, const char *directory, const struct folder *folder,
                              struct error *err)
{
    bool top = strcmp(folder->name, ".") == 0;
    char path[ENV_PATH_MAX];
    int found = 1;

    if ((size_t)snprintf(path, sizeof path, "%s%s%s", directory, top ? "" : "/", top ? "" : folder->name) >=
        sizeof path)
        return error_set(err, -ENAMETOOLONG, "the drive's path is too long");
    for (int pass = 0; pass < PASSES_MAX && found > 0; pass++)
        found = erase_files(env, path, folder, err);
    if (found)
        return found < 0 ? found : error_set(err, -EAGAIN, "%.150s keeps getting new files", path);
    int rc = env_sync_dir(env, path);
    if (rc && rc != -ENOENT)
        return error_set(err, rc, "%.150s: %s", path, error_text(rc));
    if (!top)
        (void)env_unlink(env, path); /* It stays if it has other files, or is a mount point. */
    return 0;
}

/* 'name' NULL: all entries. */
WAITS static int erase_entries(struct env *env, const char *folder, const char *name, int depth,
                               struct error *err)
{
    struct env_entry *entries = NULL;
    char path[ENV_PATH_MAX];
    uint32_t count = 0;
    int rc = depth > TREE_DEPTH_MAX ? -E_LIMIT : env_list(env, folder, &entries, &count);

    if (rc)
        return rc == -ENOENT ? 0 : error_set(err, rc, "%.150s: %s", folder, error_text(rc));
    for (uint32_t i = 0; i < count && rc == 0; i++) {
        if (name && strcmp(entries[i].name, name) != 0)
            continue;
        if (!entries[i].directory)
            rc = erase_file(env, folder, &entries[i], err);
        else if ((size_t)snprintf(path, sizeof path, "%s/%s", folder, entries[i].name) >= sizeof path)
            rc = error_set(err, -ENAMETOOLONG, "a path in %.150s is too long", folder);
        else if ((rc = erase_entries(env, path, NULL, depth + 1, err)) == 0)
            (void)env_unlink(env, path); /* It stays if it is a mount point. */
    }
    free(entries);
    return rc;
}

int device_erase_tree(struct env *env, const char *folder, const char *name, struct error *err)
{
    return erase_entries(env, folder, name, 0, err);
}

void device_retire(struct device *device)
{
    if (device->state == DEVICE_FAILED)
        return;
    device->state = DEVICE_FAILED;
    snprintf(device->failure, sizeof device->failure, "it was removed");
    device_update_gauges(device);
    kv_stop(device->kv);
    (void)kv_flush(device->kv); /* Else the index would write its buffers when it closes. */
}

int device_erase(struct env *env, const char *directory, struct error *err)
{
    int rc = 0;

    for (size_t i = 0; i < sizeof folders / sizeof folders[0] && rc == 0; i++)
        rc = erase_folder(env, directory, &folders[i], err);
    return rc;
}

int device_erase_identity(struct env *env, const char *directory, struct error *err)
{
    char path[ENV_PATH_MAX + sizeof "/device.id"];

    snprintf(path, sizeof path, "%s/device.id", directory);
    int rc = env_unlink(env, path);
    if (rc == 0)
        rc = env_sync_dir(env, directory);
    return rc ? error_set(err, rc, "%.150s: %s", path, error_text(rc)) : 0;
}
