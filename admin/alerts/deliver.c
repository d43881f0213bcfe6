/* admin/alerts/deliver.c - see deliver.h. */
#include "admin/alerts/deliver.h"

#include <stdlib.h>

#include "admin/alerts/webhook.h"

/* A webhook that answers after its time gets the alert again. Projects share their tasks, and so wait less. */
enum { WEBHOOK_S = 120, PROJECT_WEBHOOK_S = 30 };
/* For a whole mail: a server may take five minutes to greet and ten to confirm, but must not trickle without end. */
enum { MAIL_S = 20 * 60 };

/* For mail, as mail_send(). 'deferred' may be NULL for a webhook. */
WAITS static int alert_send(struct env *env, const struct destination *destination, const struct alert *alert,
                            struct recipients *deferred, struct error *err)
{
    int64_t wait_s = alert->project ? PROJECT_WEBHOOK_S : WEBHOOK_S;

    if (destination->mail.count)
        return mail_send(env, destination, alert, env_now(env) + MAIL_S * NS_PER_S, deferred, err);
    return webhook_send(env, destination, alert, env_now(env) + wait_s * NS_PER_S, err);
}

int alert_send_test(struct env *env, const struct destination *destination, const struct alert *alert,
                    int64_t deadline, struct error *err)
{
    if (destination->heartbeat)
        return webhook_fetch_heartbeat(env, destination, err);
    if (!destination->mail.count)
        return webhook_send(env, destination, alert, deadline, err);
    struct recipients deferred = {0};
    int rc = mail_send(env, destination, alert, deadline, &deferred, err);

    if (rc || !deferred.count)
        return rc;
    error_set(err, -E_UNAVAILABLE, "the mail server defers %s; try again later", deferred.address[0]);
    return ALERT_PARTLY_SENT;
}

/* --- The outbox. --- */

struct letter {
    struct letter *next;
    struct alert *alert;
    int64_t until_s;
    char address[];
};

/* The letters for 'address' that are before 'end'. */
static uint32_t count_letters(const struct outbox *outbox, const char *address, const struct letter *end)
{
    uint32_t count = 0;

    for (const struct letter *letter = outbox->letters; letter != end; letter = letter->next)
        count += strcmp(letter->address, address) == 0;
    return count;
}

static bool keep_letter(struct outbox *outbox, const char *address, struct alert *alert, int64_t now_s)
{
    size_t bytes = strlen(address) + 1;
    struct letter **end = &outbox->letters;
    struct letter *letter =
        count_letters(outbox, address, NULL) < OUTBOX_LETTERS_MAX ? malloc(sizeof *letter + bytes) : NULL;

    if (!letter)
        return false;
    *letter = (struct letter){.alert = alert, .until_s = now_s + OUTBOX_KEEP_S};
    memcpy(letter->address, address, bytes);
    alert->references++;
    while (*end)
        end = &(*end)->next;
    *end = letter;
    return true;
}

static void drop_letter(struct letter **link)
{
    struct letter *letter = *link;

    *link = letter->next;
    alert_unref(letter->alert);
    free(letter);
}

void outbox_clear(struct outbox *outbox)
{
    while (outbox->letters)
        drop_letter(&outbox->letters);
}

int outbox_send(struct outbox *outbox, struct env *env, const struct destination *destination,
                struct alert *alert, struct error *err)
{
    struct destination direct = *destination;
    struct recipients later = {0};

    if (!destination->mail.count)
        return alert_send(env, destination, alert, NULL, err);
    direct.mail.count = 0;
    for (uint32_t i = 0; i < destination->mail.count; i++) {
        const char *address = destination->mail.address[i];
        struct recipients *list = count_letters(outbox, address, NULL) ? &later : &direct.mail;

        list->address[list->count++] = address;
    }
    int rc = direct.mail.count ? alert_send(env, &direct, alert, &later, err) : 0;
    for (uint32_t i = 0; rc >= 0 && i < later.count; i++) {
        if (keep_letter(outbox, later.address[i], alert, env_now(env) / NS_PER_S))
            continue;
        error_set(err, -E_UNAVAILABLE, "the mail server defers %s, and too much mail waits",
                  later.address[i]);
        rc = ALERT_PARTLY_SENT;
    }
    return rc;
}

/* Drops the address's letters from '*link' on. */
static void drop_address(struct letter **link)
{
    for (struct letter **later = &(*link)->next; *later;) {
        if (strcmp((*later)->address, (*link)->address) == 0)
            drop_letter(later);
        else
            later = &(*later)->next;
    }
    drop_letter(link);
}

enum outcome { SENT, DEFERRED, SERVER_FAILED, GIVEN_UP };

WAITS static enum outcome retry_letter(const struct letter *letter, struct env *env,
                                       const struct destination *destination, struct error *err)
{
    struct destination single = *destination;
    struct recipients deferred = {0};
    struct error why = {0};

    single.mail = (struct recipients){{letter->address}, 1};
    int rc = alert_send(env, &single, letter->alert, &deferred, &why);
    if (rc == 0)
        return SENT;
    if (rc != -E_FORBIDDEN && env_now(env) / NS_PER_S < letter->until_s)
        return deferred.count ? DEFERRED : SERVER_FAILED;
    error_set(err, rc, "deferred mail for %s is given up: %s", letter->address, why.text);
    return GIVEN_UP;
}

/* An address gets its letters in order. A failure of the server ends the round, since each attempt can last until its time-out. */
int outbox_retry(struct outbox *outbox, struct env *env, const struct destination *destination,
                 struct error *err)
{
    enum outcome outcome = SENT;
    int rc = 0;

    for (struct letter **link = &outbox->letters; *link && outcome != SERVER_FAILED;) {
        struct letter *letter = *link;

        if (!texts_have((char *const *)destination->mail.address, destination->mail.count, letter->address)) {
            drop_letter(link);
            continue;
        }
        outcome = count_letters(outbox, letter->address, letter)
                      ? DEFERRED
                      : retry_letter(letter, env, destination, err);
        if (outcome == SENT) {
            drop_letter(link);
        } else if (outcome == GIVEN_UP) {
            drop_address(link);
            rc = -E_UNAVAILABLE;
        } else {
            link = &letter->next;
        }
    }
    return rc;
}
