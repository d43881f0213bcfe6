/* See cloud_roll.h. */
#include "cmd/node/cloud_roll.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include "admin/services.h"
#include "base/periodic.h"
#include "cluster/drives/rebuild.h"
#include "cluster/member_text.h"
#include "compute/server/hosts_admin.h"

enum { RETRY_MS = 1000, NOTE_MAX = 24 + HOST_WORD_MAX /* "TURN HOST" */ };

static struct periodic job;

static const char *note_path(const char *data, char out[PATH_MAX])
{
    snprintf(out, PATH_MAX, "%s/roll-note", data);
    return out;
}

int roll_note_write(const char *data, uint64_t turn, const char *host, struct error *err)
{
    char path[PATH_MAX];
    int note = open(note_path(data, path), O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0644);

    if (note >= 0 && flock(note, LOCK_EX) == 0 &&
        dprintf(note, "%llu %s", (unsigned long long)turn, host ? host : "") >= 0 && fsync(note) == 0)
        return note;
    int rc = -errno;
    if (note >= 0)
        close(note);
    return error_set(err, rc, "%.150s: %s", path, error_text(rc));
}

void roll_note_remove(const char *data)
{
    char path[PATH_MAX];

    unlink(note_path(data, path));
}

/* -EWOULDBLOCK: the roll lives, and only the node has restarted. */
static int read_note(const char *data, char ret_text[NOTE_MAX + 1])
{
    char path[PATH_MAX];
    int note = open(note_path(data, path), O_RDONLY | O_CLOEXEC);

    if (note < 0)
        return -errno;
    ssize_t size = flock(note, LOCK_SH | LOCK_NB) == 0 ? read(note, ret_text, NOTE_MAX) : -1;
    int rc = size < 0 ? -errno : 0;
    close(note);
    ret_text[size < 0 ? 0 : size] = '\0';
    return rc;
}

WAITS static int end_turn(struct cloud *cloud, const char *note)
{
    char *host;
    uint64_t turn = strtoull(note, &host, 10);
    struct rebuild_settings settings = {.roll = 0};
    int rc = rebuild_settings_read(cloud, &settings);

    if (rc || !settings.roll || settings.roll_turn != turn) /* The operator has ended that turn. */
        return rc;
    host += *host == ' ';
    if (host[0] && cloud->services->nova)
        rc = nova_set_drain(cloud->services->nova, host, false, NULL);
    return rc && rc != -ENOENT ? rc : rebuild_end_roll(cloud, cloud->plan->node_id);
}

WAITS static int follow_note(void *ctx)
{
    struct cloud *cloud = ctx;
    char note[NOTE_MAX + 1] = "";
    int rc = read_note(cloud->plan->data, note);

    if (rc)
        return rc == -EWOULDBLOCK ? 0 : PERIODIC_END;
    rc = end_turn(cloud, note);
    if (rc)
        return rc;
    roll_note_remove(cloud->plan->data);
    return PERIODIC_END;
}

void cloud_roll_start(struct cloud *cloud)
{
    struct periodic_job ending = {
        .name = "roll", .run = follow_note, .ctx = cloud, .interval_ms = RETRY_MS, .at_once = true};

    if (cloud->plan->data)
        periodic_start(&job, cloud->env, &ending);
}

void cloud_roll_stop(void)
{
    periodic_stop(&job);
}
