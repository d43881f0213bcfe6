/* A volume's status. While work holds the volume, the status names that work. Afterwards it follows from the
 * attachments, which may have changed meanwhile. docs/formats/volume-status.md has the stored fields. */
#include "base/text.h"
#include "base/timer_override.h"
#include "proxy/block/api/attachment.h"
#include "proxy/block/api/message.h"
#include "proxy/block/api/servers.h"

#define FAILED_RESTORE "error_restoring"

enum { EXTEND_WAIT_S = 600 }; /* For guests, whose servers may have a long job. */

/* The disk has grown, and guests may not know yet. An admin's reset of the status has no new size. */
static bool is_ahead_of_guests(const Rs__CinderVolume *v)
{
    return v->job == RS__CINDER_JOB__CINDER_NOTHING && v->new_size == v->size &&
           rest_is_word("extending error_extending", slice_str(v->status));
}

static bool awaits_guests(const Rs__CinderVolume *v)
{
    return is_ahead_of_guests(v) && strcmp(v->status, "extending") == 0;
}

bool cinder_status_is_busy(const Rs__CinderVolume *v)
{
    return v->job != RS__CINDER_JOB__CINDER_NOTHING || awaits_guests(v) ||
           rest_is_word("backing-up restoring-backup", slice_str(v->status));
}

bool cinder_status_doubts_data(const char *status)
{
    return rest_is_word("error " FAILED_RESTORE, slice_str(status));
}

/* A deletion may be refused, or undone from the recycle bin. A forced one leaves an overwrite half done. */
static char *doubt_before_deletion(const Rs__CinderVolume *v)
{
    if (cinder_status_doubts_data(v->status))
        return v->status;
    if (strcmp(v->status, "restoring-backup") == 0)
        return FAILED_RESTORE;
    if (v->job == RS__CINDER_JOB__CINDER_REIMAGE || v->job == RS__CINDER_JOB__CINDER_REVERT)
        return "error";
    return cinder_status_is_busy(v) || strcmp(v->status, "error_deleting") == 0 ? v->previous_status : "";
}

void cinder_status_begin(Rs__CinderVolume *v, char *work)
{
    if (strcmp(work, "deleting") == 0)
        v->previous_status = doubt_before_deletion(v);
    else
        v->previous_status = strcmp(v->status, FAILED_RESTORE) == 0 ? FAILED_RESTORE : "";
    v->status = work;
}

void cinder_status_set_use(Rs__CinderVolume *v, char *use)
{
    if (is_ahead_of_guests(v) && !awaits_guests(v)) {
        if (v->n_attachments) /* Their guests may still have the old size. */
            return;
        v->new_size = 0;
    }
    if (!cinder_status_is_busy(v) && !cinder_status_doubts_data(v->status))
        v->status = use;
}

void cinder_status_end(const struct mirror *mirror, Rs__CinderVolume *v)
{
    bool failed = cinder_status_doubts_data(v->previous_status);

    v->status = failed ? v->previous_status : attachment_volume_status(mirror, v, NULL);
    v->previous_status = "";
}

/* Only the server's record says that a detach is under way, so no crash or refusal can leave the status behind. */
const char *cinder_shown_status(const struct cinder *cinder, const Rs__CinderVolume *v)
{
    const Rs__CinderAttachment *a;

    if (cinder->servers == NULL || !rest_is_word("in-use attaching reserved", slice_str(v->status)))
        return v->status;
    for (size_t i = 0; (a = attachment_of(&cinder->rest.mirror, v, i)) != NULL; i++)
        if (a->held && cinder->servers->is_detaching(cinder->servers_ctx, a->instance_id, a->id))
            return "detaching";
    return v->status;
}

/* --- Extensions that wait for guests. --- */

static struct cinder_growth growth_of(const struct cinder *cinder, const Rs__CinderVolume *v)
{
    if (cinder->servers == NULL)
        return (struct cinder_growth){0};
    return cinder->servers->growth(cinder->servers_ctx, v->id, v->size, v->request_id);
}

/* Kubernetes' driver takes the new size alone as proof that an extension is done. */
int64_t cinder_shown_size(const struct cinder *cinder, const Rs__CinderVolume *v)
{
    int64_t known = is_ahead_of_guests(v) ? growth_of(cinder, v).known_gib : 0;

    return known ? known : v->size;
}

/* --- The agent for statuses that no job will end. --- */

/* A volume that release 0.4 or an earlier one stored may have an outdated or empty status. */
static bool is_stuck(const Rs__CinderVolume *v)
{
    return v->job == RS__CINDER_JOB__CINDER_NOTHING &&
           (v->status[0] == '\0' || (v->n_attachments == 0 && strcmp(v->status, "in-use") == 0));
}

static bool is_unsettled(void *ctx, const struct mirror_record *record)
{
    (void)ctx;
    return is_ahead_of_guests(VOLUME_OF(record)) || is_stuck(VOLUME_OF(record));
}

static bool is_overdue(struct rest_call *call, const Rs__CinderVolume *v)
{
    int64_t limit_s = timer_override_s("extend-wait", EXTEND_WAIT_S);

    return (rest_now_us(call) - v->updated_at) / (NS_PER_S / NS_PER_US) >= limit_s;
}

static int settle_volume(struct rest_call *call)
{
    const struct mirror_record *record = mirror_find(call->mirror, VOLUME, call->inside->arg);
    Rs__CinderVolume *v = record && is_unsettled(NULL, record) ? rest_copy(call, record) : NULL;

    if (v == NULL)
        return call->status;
    struct cinder_growth growth = {.known_gib = v->size};
    if (is_ahead_of_guests(v) && v->n_attachments)
        growth = growth_of(cinder_of(call), v);
    if (growth.known_gib >= v->size) {
        cinder_status_end(call->mirror, v);
        v->new_size = 0;
        return cinder_volume_put(call, record, v);
    }
    if (!awaits_guests(v) || (!growth.failed && !is_overdue(call, v)))
        return 0;
    v->status = "error_extending";
    cinder_message_add(call->txn, &(struct cinder_message){v->project_id, v->request_id, "VOLUME", v->id,
                                                           MESSAGE_EXTEND, DETAIL_EXTEND});
    return cinder_volume_put(call, record, v);
}

WAITS static int settle(void *ctx, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    struct cinder *cinder = ctx;

    (void)tries, (void)arena;
    return rest_inside(&cinder->rest, &(struct rest_inside){.arg = key}, settle_volume, err);
}

/* Every proxy runs it, so that a dead proxy's lock holds up no extension. */
int cinder_status_start(struct cinder *cinder)
{
    const struct agent_options options = {.mirror = &cinder->rest.mirror,
                                          .name = "volume-statuses",
                                          .kind = VOLUME,
                                          .wants = is_unsettled,
                                          .make = settle,
                                          .ctx = cinder};

    return agent_start(&options, &cinder->statuses);
}

void cinder_set_servers(struct cinder *cinder, const struct cinder_servers *servers, void *ctx)
{
    cinder->servers = servers;
    cinder->servers_ctx = ctx;
    agent_look(cinder->statuses);
}

void cinder_review_volume(struct cinder *cinder, const char *volume_id)
{
    const struct mirror_record *record = mirror_get(&cinder->rest.mirror, VOLUME, volume_id);

    if (record)
        agent_look_at(cinder->statuses, record->key);
}
