/* compute/server/life/record.c - a server's record during an attempt: read, changed as it is at that moment, and ended. */
#include "base/array.h"
#include "base/log_event.h"
#include "compute/server/life/life.h"

static const struct mirror_record *find(const struct work *w)
{
    return mirror_find(&w->nova->rest.mirror, SERVER, w->key);
}

bool life_open(struct work *w, struct nova *nova, struct agent *agent, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    *w = (struct work) { .nova = nova, .agent = agent, .key = key, .arena = arena, .err = err, .tries = tries,
                         .started_us = env_wall(nova->options.env) / NS_PER_US };
    const struct mirror_record *record = find(w);
    w->s = record ? record_copy(arena, record->message) : NULL;
    if (w->s)
        task_set_trace(w->s->request_id);
    return w->s != NULL;
}

bool life_still(const struct work *w)
{
    const struct mirror_record *record = find(w);
    return record && SERVER_OF(record)->job == w->s->job && strcmp(SERVER_OF(record)->host, w->s->host) == 0;
}

bool life_here(const struct work *w)
{
    return w->nova->host.name && strcmp(w->s->host, w->nova->host.name) == 0;
}

WAITS static int try_change(struct work *w, life_edit edit, const void *arg)
{
    const struct mirror_record *record = find(w);
    struct txn                  txn;

    if (record == NULL || !life_still(w))
        return -E_STALE;
    Rs__NovaServer *s = record_copy(w->arena, record->message);
    if (s == NULL)
        return -ENOMEM;
    txn_begin(&txn, &w->nova->rest.mirror, w->arena);
    if (w->agent)
        agent_fence(w->agent, &txn);
    s->updated_at = env_wall(w->nova->options.env) / NS_PER_US;
    int rc = edit(w, &txn, s, arg);
    if (rc)
        return rc;
    txn_replace(&txn, record, &s->base);
    rc = txn_commit(&txn);
    if (rc == 0)
        w->s = s;
    return rc;
}

int life_change(struct work *w, life_edit edit, const void *arg)
{
    return txn_retry(try_change(w, edit, arg));
}

/* --- Actions. --- */

/* The key of the last action of this name that nobody has ended. */
static const char *unfinished(const struct txn *txn, const Rs__NovaServer *s, const char *action)
{
    const struct mirror_record *r = NULL, *found = NULL;

    while ((r = mirror_owned(txn->mirror, ACTION, s->id, r)) != NULL)
        if (ACTION_OF(r)->n_events == 0 && strcmp(ACTION_OF(r)->action, action) == 0 &&
            (found == NULL || ACTION_OF(r)->started_at > ACTION_OF(found)->started_at))
            found = r;
    return found ? ACTION_OF(found)->request_id : "";
}

void life_event_add(struct txn *txn, const Rs__NovaServer *s, const char *request, const struct life_event *event, const char *host, int64_t now_us)
{
    const char     *id = event->action ? unfinished(txn, s, event->action) : request;
    const char     *key = arena_printf(txn->arena, "%s/%s", s->id, id);
    Rs__NovaAction *action = id[0] && key ? txn_edit(txn, ACTION, key) : NULL;
    Rs__NovaEvent  *added = action ? record_new(txn->arena, &rs__nova_event__descriptor) : NULL;

    if (added == NULL || ARRAY_APPEND(txn->arena, action->events, action->n_events, added))
        return;   /* What was asked without an action has none to tell of. */
    added->event = (char *)(uintptr_t)event->event;
    added->started_at = event->started_us;
    added->finished_at = now_us;
    added->result = event->rc ? "Error" : "Success";
    added->host = (char *)(uintptr_t)host;
    added->details = (char *)(uintptr_t)(event->rc ? event->why : "");
    action->message = event->rc ? "Error" : action->message;
    action->updated_at = now_us;
    txn_set(txn, ACTION, key, &action->base);
}

/* --- The end of a job. --- */

struct end {
    int         rc;
    life_edit   also;
    const void *arg;
};

static int end(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    const struct end       *e = arg;
    const char             *why = w->err->text[0] ? w->err->text : error_text(e->rc);
    const struct life_event event = { .event = life_rule(s->job)->event, .rc = e->rc, .why = why, .started_us = w->started_us };
    Rs__NovaFault          *fault = e->rc ? record_new(w->arena, &rs__nova_fault__descriptor) : NULL;

    if (e->rc && fault == NULL)
        return -ENOMEM;
    life_event_add(txn, s, s->request_id, &event, s->host, s->updated_at);
    int rc = e->also ? e->also(w, txn, s, e->arg) : 0;
    life_settle(s, e->rc, why, fault, s->updated_at);
    return rc;
}

int life_end(struct work *w, int rc, life_edit also, const void *arg)
{
    const struct end e = { .rc = rc, .also = also, .arg = arg };
    const char      *event = life_rule(w->s->job)->event;

    if (rc)
        log_event_with(LOG_EVENT(LOG_WARN, "server.failed", .kind = "server", .id = w->s->id, .name = w->s->name, .verb = event,
                                 .project = w->s->project_id, .failed = true, .why = w->err->text),
                       "event=%s error=%s", event, error_name(rc));
    rc = life_change(w, end, &e);
    if (rc == 0 && e.rc == 0 && event)
        log_event_with(LOG_EVENT(LOG_INFO, "server.done", .kind = "server", .id = w->s->id, .name = w->s->name, .verb = event, .project = w->s->project_id),
                       "event=%s", event);
    return rc == -E_STALE ? 0 : rc;
}
