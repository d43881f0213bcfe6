/* compute/server/host_rights.c - see host_rights.h. What may change is copied into the old record, which then has to
 * equal the new one: a field that is not named here is not a host's to write. */
#include "compute/server/host_rights.h"

#include <openssl/sha.h>
#include <stdio.h>

#include "base/record.h"

enum { RANDOM_BYTES = UUID_BYTES / 2 };

bool host_has_server(const char *host, const Rs__NovaServer *server)
{
    return host[0] && (strcmp(server->host, host) == 0 || strcmp(server->target_host, host) == 0);
}

/* --- Ids. --- */

static void finish_id(const char *server_id, uint8_t bytes[UUID_BYTES], char ret[UUID_TEXT_MAX])
{
    uint8_t input[RANDOM_BYTES + UUID_TEXT_MAX] = {0}, hash[SHA256_DIGEST_LENGTH];

    bytes[6] = (bytes[6] & 0x0f) | 0x40;
    memcpy(input, bytes, RANDOM_BYTES);
    snprintf((char *)input + RANDOM_BYTES, UUID_TEXT_MAX, "%s", server_id);
    SHA256(input, sizeof input, hash);
    memcpy(bytes + RANDOM_BYTES, hash, UUID_BYTES - RANDOM_BYTES);
    bytes[8] = (bytes[8] & 0x3f) | 0x80;
    uuid_text(bytes, ret);
}

void host_new_id(struct env *env, const char *server_id, char ret[UUID_TEXT_MAX])
{
    uint8_t bytes[UUID_BYTES];

    env_random(env, bytes, RANDOM_BYTES);
    finish_id(server_id, bytes, ret);
}

static bool is_new_id(const char *server_id, const char *id)
{
    uint8_t bytes[UUID_BYTES];
    char wanted[UUID_TEXT_MAX];

    if (!uuid_parse(slice_str(id), bytes))
        return false;
    finish_id(server_id, bytes, wanted);
    return strcmp(id, wanted) == 0;
}

/* --- Records. --- */

static bool same(const void *a, const void *b, struct arena *arena)
{
    if (!a || !b)
        return a == b;
    struct slice first = record_pack(arena, a), second = record_pack(arena, b);
    return first.data && second.data && slice_equal(first, second);
}

/* Or empty. */
static bool is_either(const char *text, const char *one, const char *other)
{
    return !text[0] || strcmp(text, one) == 0 || strcmp(text, other) == 0;
}

static bool disk_follows(const Rs__NovaServer *before, const Rs__NovaDisk *from, const Rs__NovaDisk *to,
                         struct arena *arena)
{
    Rs__NovaDisk d = *from;

    d.state = to->state;
    d.device = to->device;
    if (!to->source[0]) { /* Otherwise it says how large a volume is made. */
        d.source = to->source;
        d.size = to->size;
    }
    if (!from->volume_id[0]) {
        d.boot_index = to->boot_index;
        if (is_new_id(before->id, to->disk_id))
            d.disk_id = to->disk_id;
        if (is_either(to->image_id, before->job_image, before->shelved_image))
            d.image_id = to->image_id;
    }
    return same(&d, to, arena);
}

static bool disks_follow(const Rs__NovaServer *before, const Rs__NovaServer *after, struct arena *arena)
{
    for (size_t i = 0; i < after->n_disks; i++) {
        size_t k = 0;

        while (k < before->n_disks && !disk_follows(before, before->disks[k], after->disks[i], arena))
            k++;
        if (k == before->n_disks)
            return false;
    }
    return after->n_disks <= before->n_disks + (before->job == RS__NOVA_JOB__NOVA_REBUILD &&
                                                before->job_image[0] && !after->job_image[0]);
}

static bool nics_follow(const Rs__NovaServer *before, const Rs__NovaServer *after, struct arena *arena)
{
    for (size_t i = 0; i < after->n_nics; i++) {
        bool found = false;

        for (size_t k = 0; k < before->n_nics && !found; k++) {
            Rs__NovaNic n = *before->nics[k];

            n.state = after->nics[i]->state;
            found = same(&n, after->nics[i], arena);
        }
        if (!found)
            return false;
    }
    return after->n_nics <= before->n_nics;
}

static bool flavor_follows(const Rs__NovaServer *before, const Rs__NovaFlavorCopy *flavor,
                           struct arena *arena)
{
    return !flavor || same(flavor, before->flavor, arena) || same(flavor, before->new_flavor, arena) ||
           same(flavor, before->old_flavor, arena);
}

static void take_reports(Rs__NovaServer *s, const Rs__NovaServer *after)
{
    s->vm_state = after->vm_state;
    s->task_state = after->task_state;
    s->power_state = after->power_state;
    s->wants_power = after->wants_power;
    s->hard = after->hard;
    s->step = after->step;
    s->zone = after->zone;
    s->fault = after->fault;
    s->updated_at = after->updated_at;
    s->launched_at = after->launched_at;
    s->password = after->password;
    s->started_on = after->started_on;
    s->virt_type = after->virt_type;
    s->cpu_model = after->cpu_model;
    s->config_drive_device = after->config_drive_device;
    s->tried_hosts = after->tried_hosts;
    s->n_tried_hosts = after->n_tried_hosts;
}

static void take_progress(Rs__NovaServer *s, const Rs__NovaServer *before, const Rs__NovaServer *after)
{
    if (after->job == RS__NOVA_JOB__NOVA_NOTHING)
        s->job = after->job;
    if (is_either(after->host, before->target_host,
                  before->job == RS__NOVA_JOB__NOVA_REVERT ? before->source_host : ""))
        s->host = after->host;
    if (is_either(after->source_host, before->host, ""))
        s->source_host = after->source_host;
    if (!after->n_abandoned)
        s->n_abandoned = 0;
    if (!after->target_host[0])
        s->target_host = after->target_host;
    if (!after->job_image[0])
        s->job_image = after->job_image;
    if (!after->migration_id[0])
        s->migration_id = after->migration_id;
    if (!after->rescue_image)
        s->rescue_image = NULL;
    if (!after->rescue_disk[0] || is_new_id(before->id, after->rescue_disk))
        s->rescue_disk = after->rescue_disk;
    if (!after->shelved_image[0] || is_new_id(before->id, after->shelved_image))
        s->shelved_image = after->shelved_image;
}

bool host_may_change(const char *host, const Rs__NovaServer *before, const Rs__NovaServer *after,
                     struct arena *arena)
{
    Rs__NovaServer s = *before;

    if (!host_has_server(host, before) || !disks_follow(before, after, arena) ||
        !nics_follow(before, after, arena))
        return false;
    if (!flavor_follows(before, after->flavor, arena) || !flavor_follows(before, after->old_flavor, arena) ||
        !flavor_follows(before, after->new_flavor, arena) || (before->flavor && !after->flavor))
        return false;
    s.disks = after->disks;
    s.n_disks = after->n_disks;
    s.nics = after->nics;
    s.n_nics = after->n_nics;
    s.flavor = after->flavor;
    s.old_flavor = after->old_flavor;
    s.new_flavor = after->new_flavor;
    take_reports(&s, after);
    take_progress(&s, before, after);
    return same(&s, after, arena);
}
