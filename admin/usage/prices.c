/* admin/usage/prices.c - see prices.h. */
#include "admin/usage/prices.h"

#include <stdio.h>

#include "admin/json_record.h"
#include "admin/proxy_call.h"
#include "admin/services.h"
#include "admin/usage/ledger_time.h"
#include "admin/usage/meters.h"
#include "admin/usage/month.h"
#include "base/json.h"
#include "base/printable.h"
#include "compute/server/pci.h"
#include "control/txn.h"
#include "proxy/backup/target/target.h"

#define PRICES_KEY "usage-prices"
#define PRICE_MAX 1e12

enum { MONTHS_AROUND = 15, PRICES_MAX = 100, CURRENCY_BYTES_MAX = 16 };

/* The key of the list that holds in this month; NULL: none does. */
static const char *find_list(const json_t *lists, int32_t month)
{
    char wanted[DATE_TEXT_MAX];
    const char *from, *best = NULL;
    json_t *list;

    month_text(month, wanted);
    json_object_foreach((json_t *)lists, from, list)
        if (strcmp(from, wanted) <= 0 && (!best || strcmp(from, best) > 0))
            best = from;
    return best;
}

static json_t *copy_list(const json_t *lists, int32_t month)
{
    const char *from = find_list(lists, month);

    return from ? json_deep_copy(json_object_get(lists, from))
                : json_pack("{s:s, s:{}}", "currency", "", "prices");
}

int prices_read(struct control *control, int32_t month, json_t **ret_list, struct error *err)
{
    json_t *lists;
    uint64_t revision;
    int rc = json_record_parse(control, SLICE(PRICES_KEY), CONTROL_VALUE_MAX, &lists, &revision, err);

    if (rc)
        return rc;
    *ret_list = copy_list(lists, month);
    json_decref(lists);
    return *ret_list ? 0 : -ENOMEM;
}

json_t *prices_find(const json_t *list, const char *meter)
{
    const json_t *prices = json_object_get(list, "prices");
    json_t *own = json_object_get(prices, meter);

    return own ? own : json_object_getn(prices, meter, strcspn(meter, ":"));
}

/* --- Calls. --- */

static int32_t current_month(const struct cloud *cloud)
{
    return month_of_day(env_wall(cloud->env) / NS_PER_MS / LEDGER_DAY_MS);
}

static int read_month(const struct cloud *cloud, const json_t *request, int32_t *ret_month, struct error *err)
{
    const char *text = json_object_get(request, "month") ? json_text_of(request, "month") : "this";

    return month_parse(text, current_month(cloud), ret_month, err);
}

int prices_call_show(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    char text[DATE_TEXT_MAX];
    int32_t month;
    int rc = proxy_call_check(cloud, err);

    if (rc || (rc = read_month(cloud, request, &month, err)) != 0 ||
        (rc = prices_read(cloud->control, month, ret_answer, err)) != 0)
        return rc;
    json_t *units = json_object();
    for (const struct meter_kind *kind = meter_kinds; kind->name; kind++)
        json_object_set_new(units, kind->name, json_string(kind->unit));
    json_object_set_new(*ret_answer, "month", json_string(month_text(month, text)));
    return json_object_set_new(*ret_answer, "units", units) ? -ENOMEM : 0;
}

/* Gives the meter as reports name it. A price that could never apply is refused. */
static int check_meter(const struct cloud *cloud, const char *typed, char meter[METER_MAX], struct error *err)
{
    const struct meter_kind *kind = meter_kind_of(typed);
    const char *colon = strchr(typed, ':'), *variant = colon ? colon + 1 : "";
    const struct policy *policy;
    char class[PCI_CLASS_BYTES];

    printable_copy(meter, METER_MAX, slice_str(typed));
    if (!kind)
        return error_set(err, -E_SYNTAX, "there is no meter '%s'; 'ringstack prices' lists the meters",
                         meter);
    if (!colon)
        return 0;
    switch (kind->variant) {
    case METER_BY_POLICY:
        policy = object_service_policy(cloud->services->objects, slice_str(variant));
        if (policy && strcmp(policy->name, variant) == 0)
            return 0;
        return error_set(err, -E_SYNTAX, "'%s' names no storage policy", meter);
    case METER_BY_TARGET:
        return target_find(cloud->services->targets, variant)
                   ? 0
                   : error_set(err, -E_SYNTAX, "'%s' names no target", meter);
    case METER_BY_DEVICE:
        if (!pci_class_of(slice_str(variant), class))
            return error_set(err, -E_SYNTAX, "'%s' has no valid name of a device", meter);
        meter_of_device(class, meter);
        return 0;
    default:
        return error_set(err, -E_SYNTAX, "'%s' has one price; write it without ':'", kind->name);
    }
}

static int change_price(const struct cloud *cloud, json_t *prices, const json_t *change, struct error *err)
{
    const char *typed = json_text_of(change, "meter");
    const json_t *price = json_object_get(change, "price");
    double value = json_number_value(price);
    char meter[METER_MAX];

    if (!typed[0] || json_object_size(change) != 2 || !(json_is_number(price) || json_is_null(price)))
        return error_set(err, -E_SYNTAX,
                         "each of 'prices' must have a 'meter', and a number or null as 'price'");
    /* The policy or target of a stored price may be gone. */
    if (json_is_null(price) && json_object_del(prices, typed) == 0)
        return 0;
    int rc = check_meter(cloud, typed, meter, err);
    if (rc)
        return rc;
    if (value < 0 || value > PRICE_MAX)
        return error_set(err, -E_SYNTAX, "the price of '%s' must be from 0 to %.0f", meter, PRICE_MAX);
    if (json_is_null(price))
        json_object_del(prices, meter);
    else if (json_object_set_new(prices, meter, json_real(value)))
        return -ENOMEM;
    return json_object_size(prices) > PRICES_MAX
               ? error_set(err, -E_SYNTAX, "a month has at most %d prices", PRICES_MAX)
               : 0;
}

static int change_list(const struct cloud *cloud, json_t *list, const json_t *request, struct error *err)
{
    json_t *currency = json_object_get(request, "currency"), *change;
    struct slice text = json_slice(currency);
    size_t i;
    int rc = 0;

    if (currency && (text.size > CURRENCY_BYTES_MAX || printable_prefix(text) != text.size))
        return error_set(err, -E_SYNTAX, "a currency has at most %d bytes of printable text, such as EUR",
                         CURRENCY_BYTES_MAX);
    if (currency && json_object_set(list, "currency", currency))
        return -ENOMEM;
    json_array_foreach(json_object_get(request, "prices"), i, change)
        if (rc == 0)
            rc = change_price(cloud, json_object_get(list, "prices"), change, err);
    return rc;
}

/* The lists before the one that holds in the oldest month with usage are of no use. */
static void drop_old_lists(json_t *lists, int32_t oldest_month)
{
    const char *needed = find_list(lists, oldest_month), *from;
    json_t *list;
    void *next;

    json_object_foreach_safe(lists, next, from, list)
        if (needed && strcmp(from, needed) < 0)
            json_object_del(lists, from);
}

WAITS static int try_set(struct cloud *cloud, const json_t *request, int32_t month, struct error *err)
{
    struct control_compare only_if = {.kind = CONTROL_IF_MOD_REVISION, .key = SLICE(PRICES_KEY)};
    char text[DATE_TEXT_MAX];
    json_t *lists;
    int rc =
        json_record_parse(cloud->control, only_if.key, CONTROL_VALUE_MAX, &lists, &only_if.revision, err);

    if (rc)
        return rc;
    json_t *list = copy_list(lists, month);
    rc = json_object_set_new(lists, month_text(month, text), list) ? -ENOMEM
                                                                   : change_list(cloud, list, request, err);
    drop_old_lists(lists,
                   month_of_day(env_wall_certain(cloud->env) / NS_PER_MS / LEDGER_DAY_MS) - MONTHS_AROUND);
    if (rc == 0)
        rc = json_record_put(cloud->control, only_if.key, lists, &only_if);
    json_decref(lists);
    return rc;
}

/* "feb" is the latest February. Whoever means the coming one would change the costs of eleven months. */
static int check_first_month(const char *text, int32_t month, int32_t current, struct error *err)
{
    char past[DATE_TEXT_MAX], coming[DATE_TEXT_MAX];
    int32_t year_later;

    if (abs(month - current) > MONTHS_AROUND)
        return error_set(err, -E_SYNTAX, "prices can be set at most %d months back or ahead", MONTHS_AROUND);
    if (month < current - 1 && month_parse(text, current + 12, &year_later, err) == 0 && year_later != month)
        return error_set(err, -E_SYNTAX, "the month needs a year; write %s or %s", month_text(month, past),
                         month_text(year_later, coming));
    return 0;
}

int prices_call_set(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    int32_t month;
    int rc = proxy_call_begin(cloud, err);

    if (rc || (rc = read_month(cloud, request, &month, err)) != 0)
        return rc;
    rc = check_first_month(json_text_of(request, "month"), month, current_month(cloud), err);
    if (rc == 0)
        rc = txn_retry(try_set(cloud, request, month, err));
    return rc ? rc : prices_call_show(cloud, request, ret_answer, err);
}
