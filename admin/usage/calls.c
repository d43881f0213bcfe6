/* admin/usage/calls.c - the admin calls for a month. See metering.h. */
#include "admin/proxy_call.h"
#include "admin/services.h"
#include "admin/usage/metering.h"
#include "admin/usage/month.h"
#include "admin/usage/prices.h"
#include "admin/usage/report.h"
#include "base/json.h"
#include "cluster/version.h"

/* Drops all other projects. A name is also looked up in the days, so it finds a deleted or renamed project. */
static int choose_projects(struct cloud *cloud, struct ledger_month *read, const char *wanted,
                           struct error *err)
{
    json_t *projects, *record;
    const char *date, *id;
    void *next;

    int rc = proxy_call_project(cloud, wanted, &id, err);
    if (rc && id) /* Several have the name. */
        return rc;
    json_t *ids = json_object();
    if (rc == 0)
        json_object_set_new(ids, id, json_true());
    json_object_foreach(read->days, date, projects) {
        json_object_foreach(projects, id, record) {
            json_t *qualified =
                json_sprintf("%s/%s", json_text_of(record, "domain"), json_text_of(record, "name"));
            if (strcmp(wanted, id) == 0 || strcmp(wanted, json_text_of(record, "name")) == 0 ||
                slice_is(json_slice(qualified), wanted))
                json_object_set_new(ids, id, json_true());
            json_decref(qualified);
        }
    }
    json_object_foreach(read->days, date, projects)
        json_object_foreach_safe(projects, next, id, record)
            if (!json_object_get(ids, id))
                json_object_del(projects, id);
    rc = json_object_size(ids) ? 0 : rc;
    json_decref(ids);
    return rc;
}

static int check_extent(int32_t month, int32_t current, const struct ledger_month *read, struct error *err)
{
    char name[DATE_TEXT_MAX], since[DATE_TEXT_MAX];

    month_text(month, name);
    if (month < month_of_day(read->first_day))
        return error_set(err, -E_SYNTAX, "there is no usage of %s; the records begin on %s", name,
                         day_text(read->first_day, since));
    if (month > current && month > month_of_day(read->last_day))
        return error_set(err, -E_SYNTAX, "%s has not begun; in UTC, it is now %s", name,
                         month_text(current, since));
    return 0;
}

WAITS static int make_answer(struct cloud *cloud, int32_t month, const struct ledger_month *read, bool csv,
                             json_t **ret_answer, struct error *err)
{
    struct identity_project found;
    json_t *prices, *project;
    size_t i;
    int rc = prices_read(cloud->control, month, &prices, err);

    if (rc)
        return rc;
    json_t *report = usage_report(month, read, prices);
    json_array_foreach(json_object_get(report, "projects"), i, project) {
        bool gone =
            identity_project(cloud->services->identity, slice_str(json_text_of(project, "id")), &found) != 0;
        json_object_set_new(project, "deleted", json_boolean(gone));
    }
    *ret_answer = csv ? json_pack("{s:O, s:o}", "month", json_object_get(report, "month"), "csv",
                                  usage_report_csv(report))
                      : json_incref(report);
    json_decref(report);
    json_decref(prices);
    return *ret_answer ? 0 : error_set(err, -E_LIMIT, "the report is too large; ask for one project");
}

/* 'own' is the only project that the caller may see, or NULL. */
WAITS static int report_month(struct cloud *cloud, const json_t *request, const char *own,
                              json_t **ret_answer, struct error *err)
{
    const char *text = json_object_get(request, "month") ? json_text_of(request, "month") : "this";
    const char *format = json_text_of(request, "format");
    int64_t now_ms = env_wall(cloud->env) / NS_PER_MS, today = now_ms / LEDGER_DAY_MS;
    int32_t month, current = month_of_day(today);
    struct ledger_month read;
    int rc = proxy_call_check(cloud, err);

    if (rc || (rc = month_parse(text, current, &month, err)) != 0)
        return rc;
    if (format[0] && strcmp(format, "csv") != 0 && strcmp(format, "json") != 0)
        return error_set(err, -E_SYNTAX, "'format' must be json or csv");
    rc = ledger_read(cloud->control, month, own, &read);
    if (rc == -ENOENT && !cluster_at_least(cloud, RELEASE_0_6))
        return error_set(err, -E_CONFLICT, "usage is recorded once all nodes are upgraded");
    if (rc == -ENOENT) /* The first step is still to come. */
        read = (struct ledger_month){json_object(), today, today, now_ms};
    else if (rc)
        return cloud_store_error(err, rc);
    rc = check_extent(month, current, &read, err);
    if (rc == 0 && !own && json_object_get(request, "project"))
        rc = choose_projects(cloud, &read, json_text_of(request, "project"), err);
    if (rc == 0)
        rc = make_answer(cloud, month, &read, strcmp(format, "csv") == 0, ret_answer, err);
    json_decref(read.days);
    return rc;
}

int metering_call_month(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    return report_month(cloud, request, NULL, ret_answer, err);
}

int metering_call_own_month(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                            struct error *err)
{
    return report_month(cloud, request, json_text_of(request, "project"), ret_answer, err);
}
