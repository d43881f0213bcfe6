/* List, show, create, update and delete for resources that are one record each and differ only in their checks. */
#ifndef COMPUTE_NETWORK_CRUD_H
#define COMPUTE_NETWORK_CRUD_H

#include "compute/network/private.h"

/* Hooks may be NULL. Those that return int give 0, or what a handler returns on failure. */
struct crud {
    int kind;
    const char *path;       /* "fwaas/firewall_rules" */
    const char *collection; /* "firewall_rules" */
    const char *member;     /* "firewall_rule": in bodies, and the name of its quota. */
    const char *noun;       /* "Firewall rule" */
    const char *gate;       /* That every change passes. NULL: its project's. */
    const struct rest_field *fields;
    uint32_t count;
    void (*defaults)(void *record);
    /* Validates and completes what the body has filled in. `old` is NULL for a new record. */
    int (*check)(struct rest_call *call, void *record, const void *old);
    int (*remove)(struct rest_call *call, const void *record); /* Runs last, so it may commit. */
    void (*decorate)(struct rest_call *call, const void *record, json_t *object); /* Adds derived members. */
};

json_t *crud_show(struct rest_call *call, const struct crud *crud, const void *record);
int crud_list(struct rest_call *call, const struct crud *crud);
int crud_get(struct rest_call *call, const struct crud *crud);
int crud_create(struct rest_call *call, const struct crud *crud);
int crud_update(struct rest_call *call, const struct crud *crud);
int crud_delete(struct rest_call *call, const struct crud *crud);

/* The IDs of the records that refer to `id` by `field`, as far as the caller sees them. */
json_t *crud_referrers(struct rest_call *call, int kind, const char *field, const char *id);
void crud_unique(char **ids, size_t *count); /* Keeps the first of each. */
/* Reads a body's member that is a port or "FIRST:LAST" into its canonical text. False: it is neither. */
bool crud_read_ports(struct rest_call *call, const char *name, char **ports);

/* Defines NAME_list(), NAME_get() and so on for `struct crud NAME`. */
#define CRUD_HANDLER(name, verb)                                                                             \
    static int name##_##verb(struct rest_call *call)                                                         \
    {                                                                                                        \
        return crud_##verb(call, &(name));                                                                   \
    }
#define CRUD_HANDLERS(name)                                                                                  \
    CRUD_HANDLER(name, list)                                                                                 \
    CRUD_HANDLER(name, get) CRUD_HANDLER(name, create) CRUD_HANDLER(name, update) CRUD_HANDLER(name, delete)

/* Their routes. Bodies are described by NAME_create_body and NAME_update_body. */
// clang-format off
#define CRUD_ROUTES(name, path, member)                                                                      \
    {"get_" member, "GET", path, POLICY_READER, name##_list, .status = 200},                                 \
    {"create_" member, "POST", path, POLICY_MEMBER, name##_create, 201, member, &name##_create_body, 0, 0},  \
    {"get_" member, "GET", path "/{id}", POLICY_READER, name##_get, .status = 200},                          \
    {"update_" member, "PUT", path "/{id}", POLICY_MEMBER, name##_update, 200, member, &name##_update_body, 0, 0}, \
    {"delete_" member, "DELETE", path "/{id}", POLICY_MEMBER, name##_delete, .status = 204}

/* NAME_create_body from all fields, NAME_update_body from those after the first `fixed`. */
#define CRUD_BODIES(name, fixed, ...)                                                                        \
    static const struct rest_field name##_body_fields[] = {NEUTRON_NEW, __VA_ARGS__, NEUTRON_NAMED};         \
    static const struct rest_object name##_create_body = {REST_TABLE(name##_body_fields)};                   \
    static const struct rest_object name##_update_body = {                                                   \
        .fields = name##_body_fields + 2 + (fixed), .count = REST_COUNT(name##_body_fields) - 2 - (fixed)}

#define CRUD_FIELDS                                                                                          \
    {.name = "id", REST_TEXT, REST_FILTER | REST_SORT},                                                      \
    {.name = "tenant_id", REST_TEXT, REST_FILTER | REST_SORT, .at = "project_id"},                           \
    {.name = "project_id", REST_TEXT, REST_FILTER | REST_SORT},                                              \
    {.name = "name", REST_TEXT, REST_FILTER | REST_SORT},                                                    \
    {.name = "description", REST_TEXT, REST_FILTER},                                                         \
    {.name = "created_at", REST_TIME, 0},                                                                    \
    {.name = "updated_at", REST_TIME, 0},                                                                    \
    {.name = "revision_number", REST_NUMBER, REST_FILTER, .at = "revision"}
// clang-format on

/* Does a deletion have ?cascade=true? The caller then also needs the policy action of the step that this spares.
 * False also after a failure of the call. */
bool crud_cascades(struct rest_call *call, const char *spared_action);

#endif
