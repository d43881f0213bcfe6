/* admin/health/health_addresses.c - names the ports that have an address which the cluster itself uses. */
#include <stdio.h>

#include "admin/health/health_judging.h"
#include "base/json.h"
#include "compute/network/router.h"

enum { WORDS_MAX = 2048, OPTIONS_MAX = 1536 /* For all addresses of a port. */ };

/* A port that asks for the subnet again gets another address. It keeps only those of its others that it names. */
static void write_address_options(const json_t *conflict, char out[OPTIONS_MAX])
{
    const json_t *others = json_object_get(conflict, "others");
    int size = snprintf(out, OPTIONS_MAX, "--fixed-ip subnet=%s", json_text_of(conflict, "subnet"));

    for (size_t i = 0; i < json_array_size(others) && size < OPTIONS_MAX; i++)
        size += snprintf(out + size, (size_t)(OPTIONS_MAX - size), " --fixed-ip ip-address=%s",
                         json_string_value(json_array_get(others, i)));
}

/* Returns what kind of thing has the address, and its ID. */
static const char *advise(const json_t *conflict, char command[WORDS_MAX], const char **ret_id)
{
    const char *owner = json_text_of(conflict, "owner");
    char addresses[OPTIONS_MAX];

    write_address_options(conflict, addresses);
    *ret_id = json_text_of(conflict, "device");
    if (strcmp(owner, ROUTER_FLOATING) == 0) {
        snprintf(command, WORDS_MAX, "floating ip delete %s", *ret_id);
        return "floating IP";
    }
    if (strcmp(owner, ROUTER_GATEWAY) == 0) {
        snprintf(command, WORDS_MAX, "router set --external-gateway %s %s%s %s",
                 json_text_of(conflict, "network"), addresses,
                 json_is_true(json_object_get(conflict, "no_snat")) ? " --disable-snat" : "", *ret_id);
        return "router";
    }
    if (strcmp(owner, ROUTER_INTERFACE) == 0) {
        snprintf(command, WORDS_MAX, "router remove port %s %s", *ret_id, json_text_of(conflict, "port"));
        return "router";
    }
    *ret_id = json_text_of(conflict, "balancer");
    if ((*ret_id)[0]) {
        snprintf(command, WORDS_MAX, "loadbalancer delete --cascade %s", *ret_id);
        return "load balancer";
    }
    *ret_id = json_text_of(conflict, "port");
    snprintf(command, WORDS_MAX, "port set --no-fixed-ip %s %s", addresses, *ret_id);
    return "port";
}

void health_check_addresses(const struct judging *j)
{
    const json_t *conflicts = j->facts->addresses;
    char command[WORDS_MAX], fix[2 * WORDS_MAX];

    for (size_t i = 0; i < json_array_size(conflicts); i++) {
        const json_t *conflict = json_array_get(conflicts, i);
        const char *address = json_text_of(conflict, "address"), *project = json_text_of(conflict, "project");
        const char *id, *kind = advise(conflict, command, &id);

        snprintf(fix, sizeof fix, "give the machine another address, or run 'openstack %s'", command);
        found(j, CHECK_ADDRESS_CONFLICT, HEALTH_ERROR, subject_named(KIND_ADDRESS, "%s", address), fix,
              "%s is %s, but %s %s%s%s has it too, and may get its traffic", address,
              json_text_of(conflict, "use"), kind, id, project[0] ? " of project " : "", project);
    }
}
