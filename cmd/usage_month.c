/* cmd/usage_month.c - `ringstack usage --month` and `ringstack prices`. */
#include "cmd/usage_month.h"

#include <stdlib.h>
#include <string.h>

#include "cmd/text_table.h"

enum { HOURS_PER_MONTH = 730 };

/* --- A month. --- */

static const char *format_number(struct text_table *table, const char *meter, double number)
{
    if (strcmp(meter, "requests") == 0)
        return text_table_format(table, "%.0f", number);
    return number > 0 && number < 0.005 ? "<0.01" : text_table_format(table, "%.2f", number);
}

static void add_meter(struct text_table *table, const json_t *meter, const json_t *amount, bool priced,
                      const char *project)
{
    const json_t *price = json_object_get(meter, "price");
    const char *name = string_of(meter, "name"), *unit = string_of(meter, "unit");
    const char *shown = format_number(table, name, json_number_value(amount));
    double cost = json_number_value(price) * json_number_value(amount);

    if (priced)
        text_table_add(table, name, shown, unit, json_is_number(price) ? format_number(table, "", cost) : "-",
                       project);
    else
        text_table_add(table, name, shown, unit, project);
}

static void add_cost(struct text_table *table, const json_t *of, const char *project)
{
    const json_t *cost = json_object_get(of, "cost");

    if (json_is_number(cost))
        text_table_add(table, "all", "", "", format_number(table, "", json_number_value(cost)), project);
}

static void print_month(const json_t *answer)
{
    const json_t *meters = json_object_get(answer, "meters"), *projects = json_object_get(answer, "projects");
    const char *month = string_of(answer, "month"), *currency = string_of(answer, "currency");
    const char *since = string_of(answer, "since"), *until = string_of(answer, "until");
    bool priced = json_is_number(json_object_get(answer, "cost"));
    struct text_table table = {.right_aligned = priced ? 0xa : 0x2};
    const json_t *project, *meter;
    size_t p, m;

    printf("Usage in %s (UTC)", month);
    if (strncmp(since, month, strlen(month)) == 0)
        printf(", recorded since %s", since);
    if (strncmp(until, month, strlen(month)) <= 0)
        printf(", up to %s", until);
    printf("\n");
    if (priced)
        text_table_add(&table, "METER", "AMOUNT", "UNIT",
                       text_table_format(&table, "COST%s%s", currency[0] ? " " : "", currency),
                       "DOMAIN/PROJECT");
    else
        text_table_add(&table, "METER", "AMOUNT", "UNIT", "DOMAIN/PROJECT");
    json_array_foreach(projects, p, project) {
        const char *name =
            text_table_format(&table, "%s/%s%s", string_of(project, "domain"), string_of(project, "name"),
                              flag_of(project, "deleted") ? " (deleted)" : "");
        json_array_foreach(meters, m, meter) {
            const json_t *amount =
                json_object_get(json_object_get(project, "amounts"), string_of(meter, "name"));
            if (amount)
                add_meter(&table, meter, amount, priced, name);
        }
        add_cost(&table, project, name);
    }
    if (json_array_size(projects) > 1) {
        json_array_foreach(meters, m, meter)
            add_meter(&table, meter, json_object_get(meter, "amount"), priced, "total");
        add_cost(&table, answer, "total");
    }
    text_table_print(&table, stdout);
}

static void print_csv(const json_t *answer)
{
    fputs(string_of(answer, "csv"), stdout);
}

int usage_show_month(struct client *c, const char *month, const char *project, bool csv)
{
    json_t *request = json_pack("{s:s, s:s}", "month", month, "format", csv ? "csv" : "json");

    if (!request || (project && json_object_set_new(request, "project", json_string(project)))) {
        json_decref(request);
        return cli_usage(&c->command, "--month and --project must be UTF-8");
    }
    return client_run(c, "GET", "/usage/month", request, csv ? print_csv : print_month);
}

/* --- Prices. --- */

static void print_prices(const json_t *answer)
{
    json_t *prices = json_object_get(answer, "prices"), *unit, *price;
    const char *currency = string_of(answer, "currency"), *kind, *meter;
    struct text_table table = {0};

    printf("Prices in %s\n", string_of(answer, "month"));
    text_table_add(&table, "METER", "UNIT",
                   text_table_format(&table, "PRICE%s%s", currency[0] ? " " : "", currency));
    json_object_foreach(json_object_get(answer, "units"), kind, unit) {
        if (!json_object_get(prices, kind))
            text_table_add(&table, kind, json_string_value(unit), "-");
        json_object_foreach(prices, meter, price)
            if (strcspn(meter, ":") == strlen(kind) && strncmp(meter, kind, strlen(kind)) == 0)
                text_table_add(&table, meter, json_string_value(unit),
                               text_table_format(&table, "%.10g", json_number_value(price)));
    }
    text_table_print(&table, stdout);
}

/* "cpu=0.02", "volume=0.05/month", "requests=0.4/1000000" or "sent=none". NULL: it is none of these. */
static json_t *parse_price(const char *operand)
{
    const char *equals = strchr(operand, '=');
    char *end;

    if (!equals)
        return NULL;
    size_t size = (size_t)(equals - operand);
    if (strcmp(equals + 1, "none") == 0)
        return json_pack("{s:s%, s:n}", "meter", operand, size, "price");
    double price = strtod(equals + 1, &end), per = 1;
    bool by_hour = strncmp(operand, "requests=", size + 1) != 0 && strncmp(operand, "sent=", size + 1) != 0;
    if (end == equals + 1)
        return NULL;
    if (by_hour && strcmp(end, "/month") == 0)
        return json_pack("{s:s%, s:f}", "meter", operand, size, "price", price / HOURS_PER_MONTH);
    if (*end == '/') /* A whole number, because "/1.000" is a thousand to many. */
        per = (double)strtoll(end + 1, &end, 10);
    return *end || !(per > 0) ? NULL : json_pack("{s:s%, s:f}", "meter", operand, size, "price", price / per);
}

int cmd_prices(int argc, char **argv)
{
    const char *month = "this", *currency = NULL;
    const struct cli_option options[] = {
        {"month", CLI_STRING, "MONTH", "the month to show, or from which a change holds (default: this one)",
         &month, 0, 0},
        {"currency", CLI_STRING, "TEXT", "name the currency, such as EUR", &currency, 0, 0},
        CLI_END};
    struct client c = {.command = {.name = "ringstack prices",
                                   .summary =
                                       "Show or set the prices of usage, as in cpu=0.02, volume=0.05/month, "
                                       "requests=0.4/1000000 or sent=none. Run it on a proxy node.",
                                   .operands = "[METER=PRICE]...",
                                   .operands_max = CLI_LIST_MAX,
                                   .options = options},
                       .has_json = true};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    json_t *request = json_pack("{s:s}", "month", month);
    if (!request || (currency && json_object_set_new(request, "currency", json_string(currency)))) {
        json_decref(request);
        return cli_usage(&c.command, "--month and --currency must be UTF-8");
    }
    if (!c.operands && !currency)
        return client_run(&c, "GET", "/prices", request, print_prices);
    json_object_set_new(request, "prices", json_array());
    for (int i = 1; i <= c.operands; i++) {
        if (json_array_append_new(json_object_get(request, "prices"), parse_price(argv[i]))) {
            json_decref(request);
            return cli_usage(&c.command,
                             "'%s' is not METER=PRICE with a decimal point and no currency, as in cpu=0.02, "
                             "volume=0.05/month or requests=0.4/1000000",
                             argv[i]);
        }
    }
    return client_run(&c, "POST", "/prices", request, print_prices);
}
