/* admin/json_file.c - see json_file.h. */
#include "admin/json_file.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/ring_file.h"

struct transfer {
    char path[2 * ENV_PATH_MAX];
    json_t *loaded;
    char *text;
    int rc;
};

static void load(void *arg)
{
    struct transfer *file = arg;
    FILE *in = fopen(file->path, "re");

    if (!in) {
        file->rc = errno == ENOENT ? 0 : -errno;
        return;
    }
    file->loaded = json_loadf(in, 0, NULL);
    if (ferror(in) && !file->loaded)
        file->rc = -EIO;
    fclose(in);
}

int json_file_load(struct env *env, const char *directory, const char *name, json_t **ret_object)
{
    struct transfer file = {0};

    snprintf(file.path, sizeof file.path, "%s/%s", directory, name);
    int rc = env_work(env, WORK_IO, load, &file);
    if (rc || file.rc)
        return rc ? rc : file.rc;
    *ret_object = json_is_object(file.loaded) ? json_incref(file.loaded) : json_object();
    json_decref(file.loaded);
    return *ret_object ? 0 : -ENOMEM;
}

static void save(void *arg)
{
    struct transfer *file = arg;

    file->rc = ring_file_write_secret(file->path, slice_str(file->text), &(struct error){0});
}

int json_file_save(struct env *env, const char *directory, const char *name, const json_t *object)
{
    assert(json_is_object(object));
    struct transfer file = {.text = json_dumps(object, JSON_COMPACT)};

    snprintf(file.path, sizeof file.path, "%s/%s", directory, name);
    int rc = file.text ? env_work(env, WORK_IO, save, &file) : -ENOMEM;
    free(file.text);
    return rc ? rc : file.rc;
}
