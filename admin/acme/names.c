/* admin/acme/names.c - see names.h. */
#include "admin/acme/names.h"

#include <stdio.h>

#include "admin/acme/rules.h"
#include "base/http/url.h"
#include "base/json.h"
#include "base/words.h"

json_t *acme_names_of(const json_t *record)
{
    json_t *names = json_array();

    json_array_append(names, json_object_get(record, "name"));
    json_array_extend(names, json_object_get(record, "more_names"));
    return names;
}

/* A wildcard stands for exactly one label. */
static bool wildcard_covers(const json_t *names, const char *name)
{
    const char *parent = strchr(name, '.');
    char wildcard[ACME_NAME_MAX + 2];

    if (!parent || name[0] == '*')
        return false;
    snprintf(wildcard, sizeof wildcard, "*%s", parent);
    return json_has_text(names, wildcard);
}

json_t *acme_names_to_order(const json_t *settings)
{
    json_t *all = acme_names_of(settings), *needed = json_array();

    for (size_t i = 0; i < json_array_size(all); i++) {
        const char *name = json_string_value(json_array_get(all, i));

        if (name && !json_has_text(needed, name) && !wildcard_covers(all, name))
            json_array_append(needed, json_array_get(all, i));
    }
    json_decref(all);
    return needed;
}

static void add_if_uncovered(json_t *uncovered, const json_t *names, const char *prefix, struct slice host)
{
    char name[ACME_NAME_MAX + sizeof "*."];

    snprintf(name, sizeof name, "%s%.*s", prefix, SLICE_ARG(host));
    text_lower(name);
    if (acme_is_name(name) && !json_has_text(names, name) && !wildcard_covers(names, name) &&
        !json_has_text(uncovered, name))
        json_array_append_new(uncovered, json_string(name));
}

json_t *acme_names_uncovered(const struct cloud_plan *plan, const json_t *names)
{
    json_t *uncovered = json_array();

    for (unsigned rank = 0; rank < RANKS; rank++) {
        struct url_origin origin;

        if (url_read_origin(cloud_public_url(plan, rank), &origin) && strcmp(origin.scheme, "https") == 0)
            add_if_uncovered(uncovered, names, "", slice_str(origin.host));
    }
    for (uint32_t i = 0; i < plan->s3_host_count; i++) {
        add_if_uncovered(uncovered, names, "", slice_str(plan->s3_hosts[i]));
        add_if_uncovered(uncovered, names, "*.", slice_str(plan->s3_hosts[i]));
    }
    for (uint32_t i = 0; i < plan->website_host_count; i++)
        add_if_uncovered(uncovered, names, "", slice_str(plan->website_hosts[i]));
    for (uint32_t i = 0; i < plan->swift_domain_count; i++)
        add_if_uncovered(uncovered, names, "*.", slice_str(plan->swift_domains[i]));
    return uncovered;
}
