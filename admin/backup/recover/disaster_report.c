/* admin/backup/recover/disaster_report.c - what a recovery writes down about the things that came back, and those that did not. */
#include <stdio.h>

#include "admin/backup/recover/disaster_private.h"
#include "admin/json_record.h"

enum { REPORT_KEY_MAX = 160 };

static struct slice key_of(const struct returning *r, const char *prefix, char ret[REPORT_KEY_MAX])
{
    snprintf(ret, REPORT_KEY_MAX, "%s%s/%s", prefix, r->kind, r->id);
    return slice_str(ret);
}

const char *disaster_cause(struct returning *r, int rc)
{
    if (rc == -ENOSPC)
        return DISASTER_NO_SPACE;
    return r->err.text[0] ? r->err.text : error_text(rc);
}

int disaster_report(struct returning *r, const struct finding *finding, const char *why)
{
    struct arena arena; /* Its own, so that a step whose arena is full can still be given up. */

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    struct control_entry entry = finding_entry_why(&arena, finding, protection_text(&arena, slice_str(why)));
    int rc = entry.value.size ? control_put(r->cloud->control, entry.key, entry.value, NULL) : -ENOMEM;
    arena_done(&arena);
    return rc;
}

int disaster_report_age(struct returning *r, const char *project, const char *name, int64_t saved_at,
                        const char *newer_failure)
{
    struct protection *pr = r->cloud->services->protection;
    const Rs__ProtectionPlan *plan = protection_plan(pr, project);
    int64_t interval_us = plan ? plan->interval_s * PROTECTION_SECOND_US : 0;
    char time[TIME_ISO_MAX];

    if (strcmp(r->kind, "bucket") == 0) /* One without changes is looked at daily. */
        interval_us = PROTECTION_DAY_US;
    if (plan && !newer_failure && saved_at >= r->records_at - 2 * interval_us)
        return 0;
    time_iso((uint64_t)saved_at, time);
    const char *why = arena_printf(&r->arena, "its data is from %.19sZ; %s", time,
                                   newer_failure ? newer_failure : "there is no newer backup");
    return why ? disaster_report(r, &(struct finding){r->kind, r->id, name, "older"}, why) : -ENOMEM;
}

/* The record of an earlier loss stays, since it names the records that have the thing as it was. */
int disaster_report_lost(struct returning *r, const char *name, const char *why)
{
    Rs__LostResource lost = RS__LOST_RESOURCE__INIT;
    char key[REPORT_KEY_MAX];
    struct arena arena;

    lost.kind = (char *)r->kind;
    lost.id = (char *)r->id;
    lost.name = (char *)name;
    lost.backup = (char *)r->records_name;
    if (rest_is_word("volume share image", slice_str(r->kind)))
        lost.record = pb_data(r->saved);
    arena_init(&arena, PROTECTION_ARENA);
    const struct control_compare missing = {.kind = CONTROL_IF_MISSING, .key = key_of(r, DISASTER_LOST, key)};
    const struct control_op put = {
        .kind = CONTROL_PUT, .key = missing.key, .value = record_pack(&arena, &lost.base)};
    int rc = put.value.data ? control_txn(r->cloud->control, &missing, 1, &put, 1, NULL, NULL) : -ENOMEM;
    arena_done(&arena);
    if (rc && rc != -E_CONDITION)
        return rc;
    return disaster_report(r, &(struct finding){r->kind, r->id, name, NOT_RETURNED}, why);
}

int disaster_report_returned(struct returning *r, const char *name, int64_t saved_at)
{
    char returned[REPORT_KEY_MAX], lost[REPORT_KEY_MAX], finding[REPORT_KEY_MAX];
    const struct control_op earlier_loss[] = {
        {.kind = CONTROL_DELETE, .key = key_of(r, DISASTER_LOST, lost)},
        {.kind = CONTROL_DELETE, .key = key_of(r, RESTORE_FINDINGS NOT_RETURNED "/", finding)}};
    json_t *record = json_pack("{s:s, s:s, s:o?, s:I}", "kind", r->kind, "id", r->id, "name",
                               json_string(name), "time", (json_int_t)(saved_at / PROTECTION_SECOND_US));
    int rc = record ? json_record_put(r->cloud->control, key_of(r, RESTORE_RETURNED, returned), record, NULL)
                    : -ENOMEM;

    json_decref(record);
    return rc ? rc : control_txn(r->cloud->control, NULL, 0, earlier_loss, 2, NULL, NULL);
}
