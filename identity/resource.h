/* identity/resource.h - a REST resource as data: what it is made of and how it is named; listing, showing, creating,
 * changing and deleting it follow from that.
 *
 * A resource is a record of the model, or also an entry of a table of the
 * program, which clients do not change.
 * Types and places of fields come from the record's protobuf descriptor; the
 * table here says which of them a client sees, sets and filters by. What is
 * special about a resource is in its hooks. Who may do what is the policy's
 * (identity/policy.c), by the action of the route: "identity:create_project".
 *
 *     static const struct field fields[] = { { "name", FIELD_REQUIRED | FIELD_FILTER, IDENTITY_NAME_MAX }, ... };
 *     static const struct resource projects = { "project", "projects", MODEL_PROJECT, ... };
 *     RESOURCE_HANDLERS(project, projects)                 -- defines project_list() ... project_delete()
 *
 * and RESOURCE_ROUTES("projects", project) in the table of routes. All handlers
 * run on the scheduler's thread. */
#ifndef IDENTITY_RESOURCE_H
#define IDENTITY_RESOURCE_H

#include "identity/private.h"

enum field_flag {
    FIELD_REQUIRED = 1,    /* Given at creation; never null or empty. */
    FIELD_FIXED = 2,       /* Set at creation only. */
    FIELD_FILTER = 4,      /* ?field=value */
    FIELD_SPARSE = 8,      /* Left out of answers while it is empty; */
    FIELD_NULL = 16,       /* or null then. */
    FIELD_TRUE = 32        /* A boolean that is true unless it is given. */
};
struct field {
    const char *name;      /* In JSON and in the record, where it is a string or a bool. */
    unsigned    flags;
    uint32_t    max;       /* Bytes of a text. */
};

/* One of the options that Keystone defines: a boolean, or lists of names. */
struct option {
    const char *name;      /* NULL: the end. */
    bool        rules;
};

/* One creation or change on its way. */
struct resource;
struct change {
    const struct resource   *resource;
    struct identity         *identity;
    struct http_request     *rq;
    struct identity_context *who;
    const json_t            *body;
    ProtobufCMessage        *record;      /* As it will be; what it points to is in the request's arena. */
    const ProtobufCMessage  *old;         /* A copy of what was there; NULL at creation. */
    uint64_t                 revision;    /* Of 'old'. */
    char                    *id;          /* At creation: a new one, unless accept() sets another. */
};
#define RECORD(change, type) ((type *)(change)->record)
#define OLD(change, type) ((const type *)(change)->old)

struct resource {
    const char                       *member, *collection;   /* "project", "projects" */
    const char                       *path;                  /* In URLs, behind "/v3/"; NULL: the collection. */
    enum model_kind                   kind;
    const ProtobufCMessageDescriptor *type;
    const struct field               *fields;
    uint32_t                          field_count;
    bool                              named;                 /* 'name' is unique in 'domain_id', if it has one. */
    bool                              owner_creates;         /* The policy is asked when the body says whose it is. */

    /* What clients keep beside the fields goes into the record's "extra", if it has one: but not these; ended by NULL. */
    const char *const   *taken;
    const struct option *options;         /* For a record with "options". */

    /* All hooks may be NULL. Further members of the JSON. */
    void (*show)(struct identity *identity, const ProtobufCMessage *record, json_t *object);
    /* What only the answer to its creation has: secrets. */
    void (*created)(struct identity *identity, const ProtobufCMessage *record, json_t *object);
    /* Entries that are the program's own, as clients see them; their members are what a list is filtered by. New reference. */
    json_t *(*all)(struct identity *identity);
    /* Whether a list shows the record: filters that are no fields, and what is not everybody's to see. */
    bool (*listed)(struct identity *identity, const struct http_request *rq, const struct identity_context *who,
                   const ProtobufCMessage *record);
    /* The id of the user that the record (NULL: it does not exist) belongs to, for the policy; NULL: nobody's. */
    const char *(*owner)(struct identity *identity, const struct identity_context *who, const ProtobufCMessage *record);
    /* Checks a change and completes the record. False: answered. */
    WAITS bool (*accept)(struct change *change);
    /* Further conditions and rows of the transaction. */
    void (*write)(struct change *change, struct txn *w);
    /* -ENOENT; -E_FORBIDDEN, for the reason 'refusal'. NULL: remove_plain(). */
    WAITS int (*remove)(struct identity *identity, const char *id);
    const char *refusal;
};

WAITS void resource_list(const struct resource *r, struct identity *identity, struct http_request *rq);
WAITS void resource_get(const struct resource *r, struct identity *identity, struct http_request *rq,
                        const struct http_params *params);
WAITS void resource_create(const struct resource *r, struct identity *identity, struct http_request *rq);
/* {"projects": [...]}: all of them or none, up to RESOURCE_MANY_MAX. */
enum { RESOURCE_MANY_MAX = 1000, RESOURCE_MANY_BODY_MAX = 1024 * 1024, RESOURCE_MANY_ARENA_MAX = 32 * 1024 * 1024 };
WAITS void resource_create_many(const struct resource *r, struct identity *identity, struct http_request *rq);
/* One, when the body says of which resource it is. */
WAITS void resource_create_as(const struct resource *r, const struct resource *(*made)(const json_t *body),
                              struct identity *identity, struct http_request *rq);
WAITS void resource_update(const struct resource *r, struct identity *identity, struct http_request *rq,
                           const struct http_params *params);
WAITS void resource_delete(const struct resource *r, struct identity *identity, struct http_request *rq,
                           const struct http_params *params);
/* A record as clients see it. New reference. */
json_t *resource_json(const struct resource *r, struct identity *identity, const ProtobufCMessage *record);
/* For accept(): is there such a domain? False: answered. */
WAITS bool resource_domain_exists(struct change *change, const char *domain_id);
/* The program's own entry of this id. New reference; NULL: there is none. */
json_t *resource_own(const struct resource *r, struct identity *identity, const char *id);
WAITS void resource_missing(struct identity *identity, struct http_request *rq, const char *member, const char *id);

/* --- extra.c --- */
WAITS bool extra_read(struct change *change);     /* False: answered. */
WAITS bool options_read(struct change *change);
void       extra_show(const ProtobufCMessage *record, json_t *object);
json_t    *option_get(const ProtobufCMessage *record, const char *name);   /* New reference; NULL: not set. */
bool       option_is(const ProtobufCMessage *record, const char *name);    /* Set, and true. */
extern const struct option options_common[];      /* "immutable": nobody changes or deletes it before that is taken back. */

/* --- project_tree.c: tags of projects, and what is above and beneath them. --- */
bool       project_tags_match(const struct http_request *rq, const Rs__IdentityProject *project);   /* The filters. */
WAITS bool project_tags_read(struct change *change);     /* Of the body. False: answered. */
int        project_depth(struct identity *identity, const Rs__IdentityProject *project);   /* How many are above it. */
/* Whether it may become 'enabled', as what is above or beneath it is. */
bool       project_may_switch(struct identity *identity, const Rs__IdentityProject *project);
bool       project_has_children(struct identity *identity, const char *id);
bool       project_wants_tree(const struct http_request *rq);
WAITS void project_tree_get(struct identity *identity, struct http_request *rq, const struct http_params *params);

/* --- limit_api.c --- */
bool limit_is_of(const Rs__IdentityLimit *limit, const Rs__IdentityRegisteredLimit *registered);

/* --- catalog_api.c --- */
bool catalog_has_service(struct identity *identity, const char *id);
bool catalog_has_region(struct identity *identity, const char *id);
json_t *endpoint_json_of(struct identity *identity, const char *id);   /* Anybody's. New reference; NULL: none. */
json_t *endpoint_group_json(struct identity *identity, const Rs__IdentityEndpointGroup *group);
/* Whether an endpoint of a service, as clients see it, is in the group. */
bool endpoint_group_has(const Rs__IdentityEndpointGroup *group, const char *service_id, const json_t *endpoint);

#define RESOURCE_READERS(noun, resource)                                                           \
    HANDLER(noun##_list) { (void)params; resource_list(&(resource), ctx, rq); }                    \
    HANDLER(noun##_get) { resource_get(&(resource), ctx, rq, params); }
#define RESOURCE_HANDLERS(noun, resource)                                                          \
    RESOURCE_READERS(noun, resource)                                                               \
    HANDLER(noun##_create) { (void)params; resource_create(&(resource), ctx, rq); }                \
    HANDLER(noun##_update) { resource_update(&(resource), ctx, rq, params); }                      \
    HANDLER(noun##_delete) { resource_delete(&(resource), ctx, rq, params); }

/* 'path': where it is, when that is not its name in the plural. */
#define RESOURCE_READ_ROUTES_AT(path, nouns, noun)                                                 \
    { "GET", "/v3/" path, noun##_list, "identity:list_" nouns },                                   \
    { "GET", "/v3/" path "/{id}", noun##_get, "identity:get_" #noun }
#define RESOURCE_READ_ROUTES(nouns, noun) RESOURCE_READ_ROUTES_AT(nouns, nouns, noun)
#define RESOURCE_ROUTES_AT(path, nouns, noun)                                                      \
    RESOURCE_READ_ROUTES_AT(path, nouns, noun),                                                    \
    { "POST", "/v3/" path, noun##_create, "identity:create_" #noun },                              \
    { "PATCH", "/v3/" path "/{id}", noun##_update, "identity:update_" #noun },                     \
    { "DELETE", "/v3/" path "/{id}", noun##_delete, "identity:delete_" #noun }
#define RESOURCE_ROUTES(nouns, noun) RESOURCE_ROUTES_AT(nouns, nouns, noun)
/* Those that are made many at once. */
#define LIMIT_ROUTES(nouns, noun)                                                                  \
    RESOURCE_READ_ROUTES(nouns, noun),                                                             \
    { "POST", "/v3/" nouns, noun##_create, "identity:create_" nouns },                             \
    { "PATCH", "/v3/" nouns "/{id}", noun##_update, "identity:update_" #noun },                    \
    { "DELETE", "/v3/" nouns "/{id}", noun##_delete, "identity:delete_" #noun }

json_t *domain_name_json(struct identity *identity, const char *id);   /* {"id", "name"} */

#endif
