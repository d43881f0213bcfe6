/* admin/alerts/outbox.c - see outbox.h. */
#include "admin/alerts/outbox.h"

#include <assert.h>

#include "base/json.h"

static const char *first_of(const json_t *recipients)
{
    assert(json_array_size(recipients) > 0);
    return json_string_value(json_array_get(recipients, 0));
}

static bool keep(struct outbox *outbox, const json_t *alert, json_t *recipients, int64_t now_s)
{
    if (json_array_size(outbox->letters) >= OUTBOX_MAX)
        return false;
    if (json_array_size(outbox->letters) == 0)
        outbox->retry_s = now_s + OUTBOX_RETRY_S;
    if (!outbox->letters)
        outbox->letters = json_array();
    json_t *letter = json_pack("{s:O, s:O, s:I}", "alert", alert, "mail", recipients, "until",
                               (json_int_t)now_s + OUTBOX_KEEP_S);
    return json_array_append_new(outbox->letters, letter) == 0;
}

int outbox_send(struct outbox *outbox, const struct alert_channel *channel, struct env *env,
                const json_t *settings, const json_t *alert, struct error *err)
{
    json_t *deferred = json_array();
    int rc = deferred ? channel->send(env, settings, alert, deferred, err) : -ENOMEM;

    if (json_array_size(deferred) && !keep(outbox, alert, deferred, env_now(env) / NS_PER_S)) {
        error_set(err, -E_UNAVAILABLE, "the mail server defers %s, and too much mail waits",
                  first_of(deferred));
        rc = ALERT_PARTLY_SENT;
    }
    json_decref(deferred);
    return rc;
}

/* Returns 0 while the letter is delivered or may still be. Its "mail" is who has yet to get it. */
WAITS static int retry(json_t *letter, const struct alert_channel *channel, struct env *env,
                       const json_t *settings, struct error *err)
{
    json_t *own = json_deep_copy(settings), *deferred = json_array();
    int rc = -ENOMEM;

    if (deferred && json_object_set(own, "mail", json_object_get(letter, "mail")) == 0)
        rc = channel->send(env, own, json_object_get(letter, "alert"), deferred, err);
    if (rc >= 0)
        json_object_set(letter, "mail", deferred);
    json_decref(deferred);
    json_decref(own);

    json_t *left = json_object_get(letter, "mail");
    if (json_array_size(left) && env_now(env) / NS_PER_S >= json_number_of(letter, "until")) {
        rc = error_set(err, -E_UNAVAILABLE, "the mail server has deferred %s for %d hours", first_of(left),
                       OUTBOX_KEEP_S / 3600);
        json_array_clear(left);
        return rc;
    }
    return rc == ALERT_PARTLY_SENT ? -E_UNAVAILABLE : 0;
}

bool outbox_due(const struct outbox *outbox, struct env *env)
{
    return json_array_size(outbox->letters) > 0 && env_now(env) / NS_PER_S >= outbox->retry_s;
}

int outbox_retry(struct outbox *outbox, const struct alert_channel *channel, struct env *env,
                 const json_t *settings, struct error *err)
{
    int rc = 0;

    if (!outbox_due(outbox, env))
        return 0;
    /* One attempt fails in a round at most, since each can last until its time-out. That letter goes to the end. */
    while (rc == 0 && json_array_size(outbox->letters)) {
        json_t *letter = json_incref(json_array_get(outbox->letters, 0));

        rc = retry(letter, channel, env, settings, err);
        json_array_remove(outbox->letters, 0);
        if (json_array_size(json_object_get(letter, "mail"))) {
            json_array_append_new(outbox->letters, letter);
            break;
        }
        json_decref(letter);
    }
    outbox->retry_s = env_now(env) / NS_PER_S + OUTBOX_RETRY_S;
    return rc;
}

void outbox_done(struct outbox *outbox)
{
    json_decref(outbox->letters);
    *outbox = (struct outbox){0};
}
