/* Availability zones. Every host reaches every volume, so a volume's zone is only a label. Clients such as
 * Kubernetes match it with a server's, so the zones are those of the server service. */
#include "proxy/block/api/private.h"
#include "proxy/block/api/servers.h"

/* The names are the keys. */
static json_t *all_zones(const struct cinder *cinder)
{
    json_t *zones = json_pack("{s:n}", CINDER_ZONE);

    if (cinder->servers)
        cinder->servers->add_zones(cinder->servers_ctx, zones);
    return zones;
}

bool cinder_zone_exists(const struct cinder *cinder, const char *name)
{
    json_t *zones = all_zones(cinder);
    bool exists = json_object_get(zones, name) != NULL;

    json_decref(zones);
    return exists;
}

int cinder_zone_read(struct rest_call *call, const char *inherited, char **ret_zone)
{
    *ret_zone = rest_text(call, "availability_zone");
    if ((*ret_zone)[0] == '\0') {
        *ret_zone = rest_str(call, inherited[0] ? inherited : CINDER_ZONE);
        return 0;
    }
    if (call->inside || cinder_zone_exists(cinder_of(call), *ret_zone))
        return 0;
    if (cinder_of(call)->servers == NULL)
        return rest_fail(call, 503, "The availability zones are not known while this node starts or stops.");
    return rest_fail(call, 400, "Availability zone '%s' is invalid.", *ret_zone);
}

int cinder_zone_list(struct rest_call *call)
{
    json_t *zones = all_zones(cinder_of(call)), *list = json_array();

    for (void *at = json_object_iter(zones); at; at = json_object_iter_next(zones, at))
        json_array_append_new(list, json_pack("{s:s, s:{s:b}}", "zoneName", json_object_iter_key(at),
                                              "zoneState", "available", 1));
    json_decref(zones);
    return rest_answer_one(call, "availabilityZoneInfo", list);
}
