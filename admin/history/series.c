/* admin/history/series.c - see series.h. */
#include "admin/history/series.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/counter.h"
#include "cluster/cloud_private.h"
#include "storage/device/device.h"

enum { LINE_BYTES = 512, FIELDS_MAX = 16, SECTOR_BYTES = 512 };

_Static_assert((int)NODE_SERIES <= (int)NODE_WIDTH && (int)NODE_WIDTH <= (int)ARCHIVE_SERIES_MAX, "they fit");
_Static_assert((int)SERVER_SERIES <= (int)SERVER_WIDTH, "they fit");

const struct series node_series[NODE_SERIES] = {
    [SERIES_CPU_BUSY] = {"cpu_busy", RATE},
    [SERIES_CPU_CORES] = {"cpu_cores", LEVEL},
    [SERIES_LOAD] = {"load", LEVEL},
    [SERIES_MEMORY_USED] = {"memory_used", LEVEL},
    [SERIES_MEMORY_TOTAL] = {"memory_total", LEVEL},
    [SERIES_RECEIVED] = {"network_received", RATE},
    [SERIES_SENT] = {"network_sent", RATE},
    [SERIES_DISK_READ] = {"disk_read", RATE},
    [SERIES_DISK_WRITTEN] = {"disk_written", RATE},
    [SERIES_DISK_REQUESTS] = {"disk_requests", RATE},
    [SERIES_DISK_SECONDS] = {"disk_seconds", RATE},
    [SERIES_OBJECT_REQUESTS] = {"object_requests", RATE},
    [SERIES_OBJECT_SECONDS] = {"object_seconds", RATE},
    [SERIES_SERVER_ERRORS] = {"server_errors", RATE},
    [SERIES_VOLUME_REQUESTS] = {"volume_requests", RATE},
    [SERIES_VOLUME_SECONDS] = {"volume_seconds", RATE},
    [SERIES_REPAIR] = {"repair_written", RATE},
    [SERIES_SPACE_USED] = {"space_used", LEVEL},
    [SERIES_SPACE_TOTAL] = {"space_total", LEVEL},
    [SERIES_DRIVES_DOWN] = {"drives_down", LEVEL},
    [SERIES_ALL_SPACE_USED] = {"space_used", LEVEL},
    [SERIES_ALL_SPACE_TOTAL] = {"space_total", LEVEL},
    [SERIES_ALL_DRIVES_DOWN] = {"drives_down", LEVEL},
};

const struct series server_series[SERVER_SERIES] = {
    [SERIES_GUEST_CPU] = {"cpu", RATE},
    [SERIES_GUEST_MEMORY] = {"memory_used", LEVEL},
    [SERIES_GUEST_READ] = {"disk_read", RATE},
    [SERIES_GUEST_WRITTEN] = {"disk_written", RATE},
    [SERIES_GUEST_REQUESTS] = {"disk_requests", RATE},
    [SERIES_GUEST_RECEIVED] = {"network_received", RATE},
    [SERIES_GUEST_SENT] = {"network_sent", RATE},
};

void series_between(const struct series *series, uint32_t count, const double *before, const double *now,
                    double seconds, float values[ARCHIVE_SERIES_MAX])
{
    assert(seconds > 0 && count <= ARCHIVE_SERIES_MAX);
    memset(values, 0, ARCHIVE_SERIES_MAX * sizeof *values);
    for (uint32_t i = 0; i < count; i++) {
        if (series[i].kind == LEVEL)
            values[i] = (float)now[i];
        else if (now[i] > before[i])
            values[i] = (float)((now[i] - before[i]) / seconds);
    }
}

/* --- The machine. --- */

/* A line of /proc, cut at blanks and colons. */
struct fields {
    const char *root;
    const char *text[FIELDS_MAX]; /* "" behind the last. */
};

static double number(const struct fields *f, int i)
{
    return strtod(f->text[i], NULL);
}

static void each_line(const char *root, const char *name,
                      void (*take)(const struct fields *f, double *reading), double *reading)
{
    char path[ENV_PATH_MAX], line[LINE_BYTES];

    snprintf(path, sizeof path, "%s/proc/%s", root, name);
    FILE *file = fopen(path, "re");
    while (file && fgets(line, sizeof line, file)) {
        struct fields f = {.root = root};
        char *rest = NULL;

        for (int i = 0; i < FIELDS_MAX; i++) {
            const char *field = strtok_r(i ? NULL : line, " :\n", &rest);

            f.text[i] = field ? field : "";
        }
        take(&f, reading);
    }
    if (file)
        fclose(file);
}

/* Bridges, bonds, partitions and device-mapper targets would count the same bytes again. */
static bool is_hardware(const struct fields *f, const char *class, int name)
{
    char path[ENV_PATH_MAX];

    snprintf(path, sizeof path, "%s/sys/%s/%s/device", f->root, class, f->text[name]);
    return access(path, F_OK) == 0;
}

static void take_cpu(const struct fields *f, double *reading)
{
    /* User, nice, system, irq and softirq. The time of guests is part of the first two. */
    if (strcmp(f->text[0], "cpu") == 0)
        reading[SERIES_CPU_BUSY] =
            (number(f, 1) + number(f, 2) + number(f, 3) + number(f, 6) + number(f, 7)) /
            (double)sysconf(_SC_CLK_TCK);
    else if (strncmp(f->text[0], "cpu", 3) == 0)
        reading[SERIES_CPU_CORES]++;
}

static void take_load(const struct fields *f, double *reading)
{
    reading[SERIES_LOAD] = number(f, 0);
}

static void take_memory(const struct fields *f, double *reading)
{
    if (strcmp(f->text[0], "MemTotal") == 0)
        reading[SERIES_MEMORY_TOTAL] = number(f, 1) * 1024;
    if (strcmp(f->text[0], "MemAvailable") == 0)
        reading[SERIES_MEMORY_USED] = reading[SERIES_MEMORY_TOTAL] - number(f, 1) * 1024;
}

/* A container has no network card, and calls its link eth0. */
static void take_link(const struct fields *f, double *reading)
{
    if (strcmp(f->text[0], "eth0") != 0 && !is_hardware(f, "class/net", 0))
        return;
    reading[SERIES_RECEIVED] += number(f, 1);
    reading[SERIES_SENT] += number(f, 9);
}

static void take_disk(const struct fields *f, double *reading)
{
    if (number(f, 3) + number(f, 7) == 0 || !is_hardware(f, "block", 2))
        return;
    reading[SERIES_DISK_READ] += number(f, 5) * SECTOR_BYTES;
    reading[SERIES_DISK_WRITTEN] += number(f, 9) * SECTOR_BYTES;
    reading[SERIES_DISK_REQUESTS] += number(f, 3) + number(f, 7);
    reading[SERIES_DISK_SECONDS] += (number(f, 6) + number(f, 10)) / 1000;
}

void series_read_machine(const char *root, double reading[NODE_SERIES])
{
    each_line(root, "stat", take_cpu, reading);
    each_line(root, "loadavg", take_load, reading);
    each_line(root, "meminfo", take_memory, reading);
    each_line(root, "net/dev", take_link, reading);
    each_line(root, "diskstats", take_disk, reading);
}

/* --- The cloud. --- */

/* Both are 0 for a drive that has not told. */
static void space_of(const struct cloud *cloud, uint32_t place, uint64_t *ret_total, uint64_t *ret_free)
{
    struct storage_service *service = cloud->loop[0].service;
    const struct device *here =
        service ? storage_service_anywhere(service, cloud->plan->devices[place].id) : NULL;

    *ret_total = here ? here->total_bytes : cloud->detector->room[place].total_bytes;
    *ret_free = here ? here->free_bytes : cloud->detector->room[place].free_bytes;
}

/* Has an earlier drive with a known size the same file system? */
static bool shares_space(const struct cloud *cloud, uint32_t place)
{
    const struct cloud_device *devices = cloud->plan->devices;
    const struct drive_room *room = cloud->detector->room;

    for (uint32_t i = 0; i < place && room[place].file_system; i++) {
        uint64_t total = 0, available;

        if (room[i].file_system == room[place].file_system && devices[i].node == devices[place].node &&
            !devices[i].left)
            space_of(cloud, i, &total, &available);
        if (total)
            return true;
    }
    return false;
}

/* 'sums' has the space used, all space, and the drives that are down. */
static void add_drive(const struct cloud *cloud, uint32_t place, double *sums)
{
    uint16_t id = cloud->plan->devices[place].id;
    uint64_t total, available;

    space_of(cloud, place, &total, &available);
    if (total >= available && !shares_space(cloud, place)) {
        sums[0] += (double)(total - available);
        sums[1] += (double)total;
    }
    sums[2] += !cloud->directory.device_up(cloud->directory.ctx, id);
}

void series_read_cloud(const struct cloud *cloud, double reading[NODE_SERIES])
{
    struct histogram_totals objects = histogram_totals("http_request", "server=\"object\"");
    struct histogram_totals volumes = histogram_totals("nbd_request", "");

    assert(cloud_on_control_loop(cloud));
    reading[SERIES_OBJECT_REQUESTS] = (double)objects.count;
    reading[SERIES_OBJECT_SECONDS] = (double)objects.sum_us / 1e6;
    reading[SERIES_VOLUME_REQUESTS] = (double)volumes.count;
    reading[SERIES_VOLUME_SECONDS] = (double)volumes.sum_us / 1e6;
    reading[SERIES_SERVER_ERRORS] = (double)counter_value("http_answers_5xx");
    reading[SERIES_REPAIR] = (double)counter_value("mend_bytes");
    for (uint32_t i = 0; i < cloud->plan->device_count; i++) {
        if (cloud->plan->devices[i].left)
            continue;
        if (cloud->plan->devices[i].node == cloud->plan->node_id)
            add_drive(cloud, i, &reading[SERIES_SPACE_USED]);
        if (cloud->plan->proxy)
            add_drive(cloud, i, &reading[SERIES_ALL_SPACE_USED]);
    }
}
