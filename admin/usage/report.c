/* admin/usage/report.c - see report.h. */
#include "admin/usage/report.h"

#include <assert.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "admin/usage/meters.h"
#include "admin/usage/month.h"
#include "admin/usage/prices.h"
#include "base/json.h"
#include "base/printable.h"
#include "base/text.h"

enum { CSV_BYTES_MAX = 48 * 1024 * 1024, CELL_BYTES_MAX = 1024 };

/* Null without a single price, so that nothing looks free. */
static json_t *cost_of(const json_t *amounts, const json_t *prices)
{
    const char *meter;
    json_t *amount;
    double cost = 0;

    json_object_foreach((json_t *)amounts, meter, amount)
        cost += json_number_value(amount) * json_number_value(prices_find(prices, meter));
    return json_object_size(json_object_get(prices, "prices")) ? json_real(cost) : json_null();
}

static bool add_day(json_t *by_id, const char *date, const char *id, const json_t *record,
                    const json_t *prices)
{
    json_t *project = json_object_get(by_id, id), *amounts = json_object_get(record, "amounts");

    if (json_object_size(amounts) == 0)
        return true;
    if (!project &&
        json_object_set_new(by_id, id, project = json_pack("{s:s, s:{}, s:[]}", "id", id, "amounts", "days")))
        return false;
    /* Days come in order, so a project has the last name of the month. */
    json_object_set(project, "name", json_object_get(record, "name"));
    json_object_set(project, "domain", json_object_get(record, "domain"));
    amounts_add(json_object_get(project, "amounts"), amounts, 1);
    return json_array_append_new(json_object_get(project, "days"),
                                 json_pack("{s:s, s:O, s:o}", "day", date, "amounts", amounts, "cost",
                                           cost_of(amounts, prices))) == 0;
}

static json_t *describe_meters(json_t *amounts, const json_t *prices)
{
    json_t *meters = json_array(), *amount;
    const char *meter;

    for (const struct meter_kind *kind = meter_kinds; kind->name; kind++)
        json_object_foreach(amounts, meter, amount)
            if (meter_kind_of(meter) == kind)
                json_array_append_new(meters,
                                      json_pack("{s:s, s:s, s:O, s:O?}", "name", meter, "unit", kind->unit,
                                                "amount", amount, "price", prices_find(prices, meter)));
    return meters;
}

static int compare_projects(const void *a, const void *b)
{
    const json_t *x = *(json_t *const *)a, *y = *(json_t *const *)b;
    int order = strcmp(json_text_of(x, "domain"), json_text_of(y, "domain"));

    order = order ? order : strcmp(json_text_of(x, "name"), json_text_of(y, "name"));
    return order ? order : strcmp(json_text_of(x, "id"), json_text_of(y, "id"));
}

/* Also gives each project its cost, and adds its amounts to 'total'. */
static json_t *list_projects(json_t *by_id, const json_t *prices, json_t *total)
{
    json_t **all = calloc(json_object_size(by_id) + 1, sizeof(json_t *)), *project;
    const char *id;
    size_t count = 0;

    if (!all)
        return NULL;
    json_object_foreach(by_id, id, project) {
        json_object_set_new(project, "cost", cost_of(json_object_get(project, "amounts"), prices));
        amounts_add(total, json_object_get(project, "amounts"), 1);
        all[count++] = project;
    }
    qsort(all, count, sizeof(json_t *), compare_projects);
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++)
        json_array_append(list, all[i]);
    free(all);
    return list;
}

json_t *usage_report(int32_t month, const struct ledger_month *read, const json_t *prices)
{
    char name[DATE_TEXT_MAX], since[DATE_TEXT_MAX], until[TIME_ISO_MAX];
    json_t *by_id = json_object(), *total = json_object(), *projects, *record;
    const char *date, *id, *previous = "";
    bool whole = total != NULL;

    json_object_foreach(read->days, date, projects) {
        assert(strcmp(previous, date) < 0);
        previous = date;
        json_object_foreach(projects, id, record)
            whole &= add_day(by_id, date, id, record, prices);
    }
    projects = whole ? list_projects(by_id, prices, total) : NULL;
    time_iso((uint64_t)read->until_ms * 1000, until);
    json_t *report =
        json_pack("{s:s, s:s, s:s#+, s:s, s:o, s:o, s:o}", "month", month_text(month, name), "since",
                  day_text(read->first_day, since), "until", until, (int)strcspn(until, "."), "Z", "currency",
                  json_text_of(prices, "currency"), "cost", cost_of(total, prices), "meters",
                  describe_meters(total, prices), "projects", projects);
    json_decref(by_id);
    json_decref(total);
    return report;
}

/* --- CSV. --- */

/* Even in quotes, a spreadsheet runs "=1+1", and makes a number of "007", a date of "mar-1" and a value of "true". */
static bool stays_text(const char *text)
{
    struct error err;
    int32_t month;
    char word[16];
    size_t letters = 0;

    if (!text[0] || (uint8_t)text[0] >= 0x80)
        return strncmp(text, "\xef\xbc", 2) != 0; /* The full-width signs and digits. */
    while (isalpha((uint8_t)text[letters]))
        letters++;
    snprintf(word, sizeof word, "%.*s", (int)letters, text);
    bool is_date = text[letters] && !text[letters + strspn(text + letters, " -/.,0123456789")] &&
                   month_parse(word, 12, &month, &err) == 0;
    return letters && !is_date && strcasecmp(text, "true") != 0 && strcasecmp(text, "false") != 0;
}

static void add_text_cell(struct text *csv, const char *users_text)
{
    char text[CELL_BYTES_MAX];

    printable_copy(text, sizeof text, slice_str(users_text));
    text_add(csv, stays_text(text) ? SLICE(",\"") : SLICE(",\"'"));
    for (const char *c = text; *c; c++) {
        text_add(csv, *c == '"' ? SLICE("\"\"") : slice_of(c, 1));
        /* Where the semicolon separates cells, a spreadsheet ignores these quotes. */
        if (*c == ';' && !stays_text(c + 1))
            text_lit(csv, "'");
    }
    text_lit(csv, "\"");
}

static void add_number_cell(struct text *csv, double number, bool known)
{
    char text[64];

    snprintf(text, sizeof text, ",%.12g", number);
    text_add(csv, known ? slice_str(text) : SLICE(","));
}

static void add_lines(struct text *csv, const json_t *report, const json_t *project, const json_t *day)
{
    json_t *meter;
    size_t i;

    json_array_foreach(json_object_get(report, "meters"), i, meter) {
        const json_t *amount = json_object_get(json_object_get(day, "amounts"), json_text_of(meter, "name"));
        const json_t *price = json_object_get(meter, "price");
        if (!amount)
            continue;
        text_add(csv, slice_str(json_text_of(day, "day")));
        text_lit(csv, ",");
        text_add(csv, slice_str(json_text_of(project, "id")));
        add_text_cell(csv, json_text_of(project, "domain"));
        add_text_cell(csv, json_text_of(project, "name"));
        add_text_cell(csv, json_text_of(meter, "name"));
        add_number_cell(csv, json_number_value(amount), true);
        add_text_cell(csv, json_text_of(meter, "unit"));
        add_number_cell(csv, json_number_value(price), json_is_number(price));
        add_number_cell(csv, json_number_value(price) * json_number_value(amount), json_is_number(price));
        add_text_cell(csv, json_text_of(report, "currency"));
        text_lit(csv, "\r\n");
    }
}

json_t *usage_report_csv(const json_t *report)
{
    struct text csv = {.limit = CSV_BYTES_MAX};
    json_t *project, *day;
    size_t p, d;

    text_lit(&csv, "day,project_id,domain,project,meter,amount,unit,price,cost,currency\r\n");
    json_array_foreach(json_object_get(report, "projects"), p, project)
        json_array_foreach(json_object_get(project, "days"), d, day)
            add_lines(&csv, report, project, day);
    json_t *string = csv.failed ? NULL : json_stringn(csv.data, csv.size);
    text_done(&csv);
    return string;
}
