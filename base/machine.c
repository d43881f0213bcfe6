/* base/machine.c - see machine.h. */
#include "base/machine.h"

#include <limits.h>
#include <sched.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { CPUS_MAX = 8192, LINE_BYTES = 2 * PATH_MAX };

/* Where the process is in one cgroup hierarchy. */
struct hierarchy {
    char directory[2 * PATH_MAX];
    size_t mount_length; /* Of the part of 'directory' that is the mount point. */
};

static uint64_t smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static FILE *open_in(const char *directory, const char *name)
{
    char path[3 * PATH_MAX];

    snprintf(path, sizeof path, "%s/%s", directory, name);
    return fopen(path, "re");
}

static bool list_has(const char *list, const char *word)
{
    size_t length = strlen(word);

    for (const char *at = list; at; at = strchr(at, ',')) {
        at += *at == ',';
        if (strncmp(at, word, length) == 0 && (at[length] == ',' || at[length] == '\0'))
            return true;
    }
    return false;
}

/* Lines are "ID:CONTROLLERS:PATH". The controller "" stands for cgroup v2. */
static bool find_group(const char *root, const char *controller, char ret_path[PATH_MAX])
{
    FILE *file = open_in(root, "proc/self/cgroup");
    char line[LINE_BYTES];
    bool found = false;

    if (!file)
        return false;
    while (!found && fgets(line, sizeof line, file)) {
        char *rest = line;

        strsep(&rest, ":");
        const char *controllers = strsep(&rest, ":");
        found = rest && list_has(controllers, controller);
        if (found)
            snprintf(ret_path, PATH_MAX, "%s", strsep(&rest, "\n"));
    }
    fclose(file);
    return found;
}

/* A container sees a mount whose top is its own group, while /proc may name the group by its full path. */
static const char *path_below(const char *group, const char *top)
{
    size_t length = strcmp(top, "/") == 0 ? 0 : strlen(top);

    if (strncmp(group, top, length) != 0 || (group[length] != '/' && group[length] != '\0'))
        return "";
    return strstr(group, "/..") ? "" : group + length;
}

static bool find_hierarchy(const char *root, const char *controller, struct hierarchy *ret)
{
    char group[PATH_MAX], line[LINE_BYTES];
    bool found = false;

    if (!find_group(root, controller, group))
        return false;
    FILE *file = open_in(root, "proc/self/mountinfo");
    if (!file)
        return false;
    while (!found && fgets(line, sizeof line, file)) {
        char top[1024], mount[1024], type[32], options[256];
        const char *tail = strstr(line, " - ");

        if (!tail || sscanf(line, "%*s %*s %*s %1023s %1023s", top, mount) != 2 ||
            sscanf(tail, " - %31s %*s %255s", type, options) != 2)
            continue;
        found = *controller ? strcmp(type, "cgroup") == 0 && list_has(options, controller)
                            : strcmp(type, "cgroup2") == 0;
        if (!found)
            continue;
        snprintf(ret->directory, sizeof ret->directory, "%s%s%s", root, mount, path_below(group, top));
        ret->mount_length = strlen(root) + strlen(mount);
    }
    fclose(file);
    return found;
}

static bool go_up(struct hierarchy *hierarchy)
{
    char *slash = strrchr(hierarchy->directory + hierarchy->mount_length, '/');

    if (slash)
        *slash = '\0';
    return slash != NULL;
}

/* The file's word with that index. UINT64_MAX unless it is a positive number: "max" and "-1" mean no limit. */
static uint64_t read_number(const struct hierarchy *hierarchy, const char *name, int index)
{
    FILE *file = open_in(hierarchy->directory, name);
    char word[2][32];

    if (!file)
        return UINT64_MAX;
    int words = fscanf(file, "%31s %31s", word[0], word[1]);
    fclose(file);
    if (words <= index || word[index][0] < '1' || word[index][0] > '9')
        return UINT64_MAX;
    return strtoull(word[index], NULL, 10);
}

static void limit_cores(struct cgroup_limits *limits, uint64_t quota, uint64_t period)
{
    if (quota != UINT64_MAX && period != UINT64_MAX)
        limits->cores = smaller(limits->cores, (quota - 1) / period + 1);
}

static void limit_memory(struct cgroup_limits *limits, uint64_t bytes)
{
    /* cgroup v1 spells "no limit" as INT64_MAX rounded down to a page. */
    if (bytes < INT64_MAX / 2)
        limits->memory_bytes = smaller(limits->memory_bytes, bytes);
}

struct cgroup_limits machine_cgroup_limits(const char *root)
{
    struct cgroup_limits limits = {UINT64_MAX, UINT64_MAX};
    struct hierarchy h;

    for (bool more = find_hierarchy(root, "", &h); more; more = go_up(&h)) {
        limit_cores(&limits, read_number(&h, "cpu.max", 0), read_number(&h, "cpu.max", 1));
        limit_memory(&limits, read_number(&h, "memory.max", 0));
        limit_memory(&limits, read_number(&h, "memory.high", 0));
    }
    for (bool more = find_hierarchy(root, "cpu", &h); more; more = go_up(&h))
        limit_cores(&limits, read_number(&h, "cpu.cfs_quota_us", 0), read_number(&h, "cpu.cfs_period_us", 0));
    for (bool more = find_hierarchy(root, "memory", &h); more; more = go_up(&h))
        limit_memory(&limits, read_number(&h, "memory.limit_in_bytes", 0));
    return limits;
}

uint32_t machine_cores(void)
{
    cpu_set_t set[CPUS_MAX / CPU_SETSIZE];
    long cores = sched_getaffinity(0, sizeof set, set) == 0 ? CPU_COUNT_S(sizeof set, set)
                                                            : sysconf(_SC_NPROCESSORS_ONLN);

    return cores < 1 ? 1 : (uint32_t)smaller((uint64_t)cores, machine_cgroup_limits("").cores);
}

uint64_t machine_physical_bytes(void)
{
    return (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
}

uint64_t machine_available_bytes(const char *root)
{
    static const char label[] = "MemAvailable:";
    FILE *file = open_in(root, "proc/meminfo");
    char line[LINE_BYTES];
    uint64_t kib = 0;

    if (!file)
        return 0;
    while (kib == 0 && fgets(line, sizeof line, file))
        if (strncmp(line, label, strlen(label)) == 0)
            kib = strtoull(line + strlen(label), NULL, 10);
    fclose(file);
    return kib * 1024;
}
