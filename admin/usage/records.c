/* admin/usage/records.c - see records.h. Also reads a month. */
#include "admin/usage/records.h"

#include <assert.h>
#include <stdio.h>

#include "admin/json_record.h"
#include "admin/usage/month.h"
#include "base/json.h"
#include "control/pages.h"

void amounts_add(json_t *sums, const json_t *amounts, double factor)
{
    const char *meter;
    json_t *amount;

    assert(factor > 0);
    json_object_foreach((json_t *)amounts, meter, amount)
        json_object_set_new(
            sums, meter,
            json_real(json_number_value(json_object_get(sums, meter)) + factor * json_number_value(amount)));
}

int usage_head_read(struct control *control, struct usage_head *ret)
{
    json_t *j;
    int rc = json_record_get(control, SLICE(USAGE_HEAD_KEY), &j, &ret->revision);

    ret->time = (struct ledger_time){.wall = json_number_of(j, "wall"),
                                     .meter = json_number_of(j, "meter"),
                                     .date = json_number_of(j, "date"),
                                     .day = json_number_of(j, "day"),
                                     .due = json_number_of(j, "due"),
                                     .guessed = json_number_of(j, "guessed"),
                                     .doubt = json_number_of(j, "doubt"),
                                     .skew = json_number_of(j, "skew"),
                                     .skewed = json_number_of(j, "skewed"),
                                     .follows = json_is_true(json_object_get(j, "follows"))};
    ret->writer = (uint32_t)json_number_of(j, "writer");
    json_decref(j);
    return rc == 0 && !ledger_time_is_sound(&ret->time) ? -ENOENT : rc;
}

json_t *usage_head_json(const struct ledger_time *t, uint32_t writer)
{
    return json_pack("{s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:b}", "writer", (json_int_t)writer,
                     "wall", (json_int_t)t->wall, "meter", (json_int_t)t->meter, "date", (json_int_t)t->date,
                     "day", (json_int_t)t->day, "due", (json_int_t)t->due, "guessed", (json_int_t)t->guessed,
                     "doubt", (json_int_t)t->doubt, "skew", (json_int_t)t->skew, "skewed",
                     (json_int_t)t->skewed, "follows", t->follows);
}

const char *usage_day_key(int64_t day, const char *project, char key[USAGE_KEY_MAX])
{
    char date[DATE_TEXT_MAX];

    snprintf(key, USAGE_KEY_MAX, USAGE_DAY_PREFIX "%s/%s", day_text(day, date), project);
    return key;
}

int usage_records_read(struct control *control, const char *prefix, const char *only, json_t *records)
{
    char from[USAGE_KEY_MAX], to[USAGE_KEY_MAX];
    size_t size = strlen(prefix);
    struct arena arena;
    int rc = 0;

    snprintf(from, sizeof from, "%s%s", prefix, only ? only : "");
    /* No ID has the byte 1, and '0' follows '/'. */
    snprintf(to, sizeof to, "%.*s%s", (int)(only ? strlen(from) : size - 1), from, only ? "\1" : "0");
    struct control_pages pages = {.control = control,
                                  .from = slice_str(from),
                                  .to = slice_str(to),
                                  .limit = USAGE_PAGE,
                                  .arena = &arena};
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    while (rc == 0 && control_next_page(&pages, &rc)) {
        for (const struct control_entry *e = pages.entries; rc == 0 && e < pages.entries + pages.count; e++) {
            json_t *record = json_loadb((const char *)e->value.data, e->value.size, 0, NULL);
            if (record &&
                json_object_setn_new(records, (const char *)e->key.data + size, e->key.size - size, record))
                rc = -ENOMEM;
        }
    }
    arena_done(&arena);
    return rc;
}

json_t *usage_record_named(json_t *record, const json_t *project)
{
    if (!record)
        record = json_pack("{s:{}}", "amounts");
    json_object_set(record, "name", json_object_get(project, "name"));
    json_object_set(record, "domain", json_object_get(project, "domain"));
    return record;
}

void usage_day_add_held(json_t *day, const json_t *held, int64_t meter)
{
    int64_t since = json_number_of(held, "since"), until = json_number_of(day, "until");
    int64_t span = meter - (since > until ? since : until);

    if (span <= 0)
        return;
    amounts_add(json_object_get(day, "amounts"), json_object_get(held, "amounts"),
                (double)span / LEDGER_HOUR_MS);
    json_object_set_new(day, "until", json_integer(meter));
}

/* --- Reading a month. --- */

static void add_unbooked(json_t *projects, json_t *all_held, int64_t meter)
{
    const char *id;
    json_t *held;

    json_object_foreach(all_held, id, held) {
        json_t *day = usage_record_named(json_incref(json_object_get(projects, id)), held);
        usage_day_add_held(day, held, meter);
        json_object_set_new(projects, id, day);
    }
}

WAITS static int read_extent(struct control *control, struct ledger_month *month)
{
    json_t *days, *day;
    size_t i;
    int rc = json_record_get(control, SLICE(USAGE_DAYS_KEY), &days, NULL);

    json_array_foreach(days, i, day) {
        int64_t number = json_integer_value(day);
        month->first_day = number < month->first_day ? number : month->first_day;
        month->last_day = number > month->last_day ? number : month->last_day;
    }
    json_decref(days);
    return rc;
}

/* The levels are read before the days. What the writer books meanwhile is then under a day's "until". */
int ledger_read(struct control *control, int32_t month, const char *project, struct ledger_month *ret)
{
    char key[USAGE_KEY_MAX], date[DATE_TEXT_MAX];
    struct usage_head head;
    int rc = usage_head_read(control, &head);

    if (rc)
        return rc;
    json_t *held = json_object();
    *ret = (struct ledger_month){json_object(), head.time.day, head.time.day, head.time.date};
    rc = read_extent(control, ret);
    if (rc == 0 && month_of_day(head.time.day) == month)
        rc = usage_records_read(control, USAGE_HELD_PREFIX, project, held);
    for (int64_t day = month_first_day(month); rc == 0 && month_of_day(day) == month; day++) {
        if (day < ret->first_day || day > ret->last_day)
            continue;
        json_t *projects = json_object();
        rc = usage_records_read(control, usage_day_key(day, "", key), project, projects);
        if (day == head.time.day)
            add_unbooked(projects, held, head.time.meter);
        if (json_object_set_new(ret->days, day_text(day, date), projects))
            rc = -ENOMEM;
    }
    json_decref(held);
    if (rc)
        json_decref(ret->days);
    return rc;
}
