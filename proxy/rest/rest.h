/* proxy/rest/rest.h - the one way to write a service of OpenStack's APIs. README.md shows how a resource is added.
 *
 * A service is tables: routes, what their bodies may hold, and what records look like from outside. The spine does what all have alike:
 * versions, tokens, roles, the project, bodies, lists, quotas, errors, request ids. What is left to write is a handler for each route:
 *
 *     static int volume_extend(struct rest_call *call)
 *     {
 *         const struct mirror_record *record = rest_find(call, VOLUME, call->param[0], "Volume");
 *         if (record == NULL)
 *             return call->status;
 *         ...judges; copies the record into call->arena and changes the copy...
 *         txn_replace(call->txn, record, &volume->base);
 *         return 0;
 *     }
 *
 * It reads the service's mirror (control/mirror.h), puts what it changes into call->txn and what it answers into call->answer, and
 * returns 0; or says what is wrong by rest_fail(). Then the transaction is committed; if something that the handler has seen was
 * changed meanwhile, the handler is run again, and judges anew. So a handler has no effects but these two.
 *
 * All on the scheduler's thread. */
#ifndef PROXY_REST_REST_H
#define PROXY_REST_REST_H

#include "base/json.h"
#include "base/uuid.h"
#include "control/txn.h"
#include "identity/policy.h"
#include "proto/rest.pb-c.h"
#include "base/http/http.h"

enum {
    REST_BODY_MAX = 114688,        /* Bytes, as Nova's and Cinder's. */
    REST_MESSAGE_MAX = 512,
    REST_PAGE_MAX = 1000,          /* Entries of a list; more come by its next link. */
    REST_TEXT_MAX = 255,           /* Characters, when a field says nothing else. */
    REST_PAIRS_MAX = 128,          /* Of one record. */
    REST_TEXTS_MAX = 128,          /* In one array, unless it is REST_LONG. */
    REST_TURNS = 64,               /* Gates share them by the hash of their name. */
    REST_TURN_MS = 60000,          /* To wait for one's turn. */
    REST_MANY_MAX = 1000,          /* Things that one request makes (rest_api.many). */
    REST_MANY_BODY_MAX = 1024 * 1024, REST_MANY_ARENA_MAX = 64 * 1024 * 1024,   /* Bytes of such a service's bodies, and of such a request. */
    REST_HEADERS_MAX = 8,          /* That a handler gives an answer. */
    REST_PATH_MAX = 1024
};

/* --- JSON objects as tables: bodies that come in, records that go out, filters and sort keys of lists. --- */
enum rest_kind {
    REST_TEXT,
    REST_UUID,
    REST_NUMBER,        /* An integer; in bodies also as text, as clients send it. */
    REST_BOOL,          /* In bodies also "true", "0", "yes", ... */
    REST_PAIRS,         /* An object of texts; in records: repeated RestPair. */
    REST_TIME,          /* In records: microseconds since 1970; 0 is null. Not in bodies. */
    REST_TEXTS,         /* An array of texts, each of 'min' to 'max' characters, at most REST_TEXTS_MAX; in records: repeated string. */
    REST_OBJECT,        /* Only in bodies; as 'object' says, or any. */
    REST_ANY            /* Likewise; the handler looks. */
};
enum rest_flag {
    REST_REQUIRED = 1,  /* In bodies. */
    REST_NULL = 2,      /* Bodies: null is allowed. Answers: null when it is empty, not "". */
    REST_FILTER = 4,    /* ?field=value, for everybody; */
    REST_FILTER_ADMIN = 8,   /* for admins. */
    REST_SORT = 16,
    REST_BRIEF = 32,    /* In lists without details, too. */
    REST_LONG = 4096,   /* REST_TEXTS: up to REST_MANY_MAX of them. */
    REST_HIDDEN = 64,   /* Not in answers: a filter or sort key only. */
    REST_ADMIN = 128,   /* Only admins see it; in bodies: only they may set it, others get 403. */
    REST_LOWER = 512    /* In bodies: a text is converted to lower case. */
};
struct rest_object;
struct rest_field {
    const char               *name;      /* In JSON. */
    enum rest_kind            kind;
    unsigned                  flags;
    int64_t                   min, max;  /* Characters of a text (0, 0: up to REST_TEXT_MAX); or of a number itself (0, 0: any). */
    const char               *words;     /* "rw ro": a text is one of these. NULL: any. */
    const struct rest_object *object;
    const char               *at;        /* Its name in the record; NULL: the same. */
    uint16_t                  since;     /* The microversion that brought it, */
    uint16_t                  until;     /* the last that has it in bodies (0: all), */
    uint16_t                  filtered;  /* and that which brought the filter, when it was another. */
};
struct rest_object {
    const struct rest_field *fields;
    uint32_t                 count;
    bool                     open;       /* Lets members through that the table does not have, */
    uint16_t                 closed;     /* until this microversion; 0: for ever. */
    bool                     pairs;      /* Instead of a table: any names, and texts as values. */
    bool                     numbers;    /* With 'pairs': numbers, too, which become texts. */
    bool                     null;       /* Null may stand for an empty object. */
    bool                     any;        /* Not even an object: the handler looks. */
    const char              *beside;     /* What may stand beside the object in the body, "one other"; NULL: nothing. */
};
#define REST_COUNT(table) (uint32_t)(sizeof(table) / sizeof(table)[0])
#define REST_TABLE(table) .fields = (table), .count = REST_COUNT(table)

/* --- Routes. --- */
struct rest_call;
struct rest_scan;
typedef WAITS int (*rest_handler)(struct rest_call *call);

struct rest_route {
    const char               *name;      /* "volume:extend": in the access log and metrics. */
    const char               *method, *path;   /* Behind the version and the project: "/volumes/{id}/action". */
    enum policy_rule          rule;
    rest_handler              handler;
    int                       status;    /* When it went well; 0: 200. */
    const char               *member;    /* The member of the body that 'body' describes. It picks the row where the path ends with
                                            "/action". NULL: 'body' is the body itself, or there is none. */
    const struct rest_object *body;      /* NULL: whatever it is; with neither 'member' nor 'body' it is not even read. */
    uint16_t                  since, until;   /* Microversions; until 0: the last one. */
};

/* Routes of another file than the service's own: those of one resource, beside their handlers. */
struct rest_routes {
    const struct rest_route *routes;
    uint32_t                 count;
};

/* --- A service. --- */
/* The original service's name for the action of routes, where that is not ours. */
struct rest_alias {
    const char *action;
    const char *path_end;                /* Only of routes whose path ends so; NULL: of all. */
    const char *name;
};
/* An action that a handler asks for. */
struct rest_privilege {
    const char      *name;
    enum policy_rule usual;
};
struct rest_quota {
    const char *name;                    /* "gigabytes" */
    int64_t     standard;                /* -1: none. */
};
/* The first kinds of each service's mirror are the spine's: begin the enum of yours with REST_KINDS, and its table with REST_OWN_KINDS. */
enum { REST_QUOTAS, REST_GATE, REST_KINDS };
#define REST_OWN_KINDS                                                                             \
    [REST_QUOTAS] = { "quota/", &rs__rest_quotas__descriptor, NULL, NULL },                        \
    [REST_GATE] = { "gate/", &rs__rest_gate__descriptor, NULL, NULL }

struct rest_api {
    const char               *name;      /* "cinder" */
    const char               *type;      /* "volume": in OpenStack-API-Version. NULL: it has no microversions. */
    const char               *other_types;   /* Words that clients put there instead; NULL: none. */
    const char               *records;   /* Prefix in the control store: "volume/" */
    const char               *path;      /* "/v3"; "": none. */
    const char               *root;      /* "/share": before every path, where it shares a port. NULL: nothing is. */
    const char               *quota_keys;   /* Before the keys of its quotas, where it borrows another's records. NULL: nothing is. */
    const char               *old_path;  /* "/v2": the same, always in the oldest microversion. NULL: none. */
    const char               *old_header;   /* Another one that names the microversion alone; NULL: none. */
    uint16_t                  major, newest;   /* 3, 70: microversions 3.0 to 3.70. */
    uint16_t                  oldest;    /* 1: they begin with 2.1. Who names none gets it. */
    bool                      project_in_path; /* May be there: "/v3/PROJECT/volumes". */
    bool                      many;            /* POST /things takes {"things": [...]} as well as {"thing": ...}: the handler is called for each. */
    bool                      large_bodies;    /* As large as those of 'many'. */
    bool                      picks;           /* ?fields=id&fields=name: an answer has only these members. */
    bool                      short_times;     /* "2026-01-31T12:00:00Z" */
    bool                      suffixes;        /* Paths may end with ".json". */
    uint16_t                  strict_filters;  /* Unknown filters are errors since then, and ignored before. */
    uint16_t                  counted_lists;   /* ?with_count=true since then, */
    uint16_t                  like_filters;    /* and ?name~=part. */
    bool                      strict;    /* Told apart are 405 (other methods of a path), 406 (Accept without JSON) and 415 (no type of the body). */
    bool                      nova_lists;      /* ?limit=0 is the most there is, an unknown ?marker is 400, and admins' filters are judged as others'. */
    bool                      field_rules;     /* Setting a field has a policy action of its own: "create_network:shared". */
    const char               *owner_field;     /* What its records call the project that they belong to; NULL: "project_id". */
    const struct rest_alias  *aliases;         /* Ended by a NULL name; NULL: there are none. */
    const struct rest_privilege *privileges;   /* Likewise. */
    const struct rest_route  *routes;
    uint32_t                  route_count;
    const struct rest_routes *const *more_routes;   /* Ended by NULL; NULL: there are none. */
    const struct mirror_kind *kinds;
    int                       kind_count;
    const struct rest_quota  *quotas;
    uint32_t                  quota_count;
    /* What a project uses of a quota, counted from the records; also of names that are not in 'quotas' ("gigabytes_TYPE"). */
    int64_t (*used)(struct rest_call *call, const char *project, const char *quota);
    /* Further quotas that exist now, for lists of them; calls add() for each. NULL: there are none. */
    void (*more_quotas)(struct rest_call *call, void (*add)(void *arg, const char *quota), void *arg);
    /* Answers "/" and 'path' itself: which versions there are (rest_version()). Needs no token. */
    WAITS int (*discover)(struct rest_call *call, bool top);
    /* Does the caller, who is no admin, see the record at all? Not given: if it is of the token's project, or nobody's. */
    bool (*sees)(const struct rest_call *call, const struct mirror_record *record);
    /* Is the record another API's? No client of this one finds or lists it then, not even an admin. Not given: none is. */
    bool (*hides)(const struct mirror_record *record);
    /* For rest_select(): offers a cover (scan.h) of what sees() allows. NULL: all records are looked at. */
    void (*scope)(struct rest_call *call, struct rest_scan *scan);
    /* The body of an error, by call->status and call->message, in the arena; NULL: no memory. Not given: as Nova and Cinder have it. */
    const char *(*fault)(struct rest_call *call, const char **ret_type);
};

struct rest {
    const struct rest_api *api;
    struct env            *env;
    struct identity       *identity;
    struct mirror          mirror;
    struct mirror         *borrowed;     /* By rest_borrow(); NULL: it has its own. */
    struct task_group      tasks;
    struct credit          turn[REST_TURNS];   /* Who passes a gate in this process does so one after another: rest_gate(). */
    struct {                             /* Of the gates that deleted resources leave (quota.c). */
        int64_t  marked_at;              /* 0: never. */
        uint64_t marked, old;            /* The mirror's revision then, and at the mark before; 'old' is 0 once no gate is left up to it. */
    }                      sweep;
    void                  *ctx;          /* The service's own. */
};
/* The i-th route of all tables; NULL behind the last one. */
const struct rest_route *rest_route_at(const struct rest_api *api, uint32_t i);
/* Reads the records and follows them. */
WAITS int  rest_start(struct rest *rest, const struct rest_api *api, struct env *env, struct control *control,
                      struct identity *identity, void *ctx, struct error *err);
/* A second API over the records and the context of a service that runs. It needs no stop. */
void       rest_borrow(struct rest *rest, const struct rest_api *api, struct rest *owner);
WAITS void rest_stop(struct rest *rest);             /* After its last request. Accepts one that did not start. */
bool       rest_claims(const struct rest_api *api, const struct http_request *rq);   /* Is the path below its 'root'? */
WAITS void rest_handle(void *rest, struct http_request *rq);   /* An http_handler. */

/* --- A call. --- */
struct rest_call {
    struct rest             *rest;
    void                    *ctx;        /* The service's own. */
    struct http_request     *rq;
    struct arena            *arena;      /* The request's. */
    struct mirror           *mirror;
    const struct rest_route *route;
    struct identity_context  who;
    bool                     admin;
    const char              *project;    /* Of the token; "" when it has none. */
    uint16_t                 version;    /* Microversion: 55 of 3.55. */
    const char              *param[HTTP_PARAMS_MAX];   /* Of the path, as texts. */
    json_t                  *root;       /* The whole body; NULL: none. */
    const json_t            *body;       /* What the route describes of it. */
    struct txn              *txn;
    json_t                  *answer;     /* By rest_answer(). */
    int                      code;       /* Status of an answer; the route's, unless the handler sets another. */
    const char              *etag;       /* Of the answer; NULL: none. */
    const char              *allow;      /* Of a 405: "GET, POST". */
    struct { const char *name, *value; } header[REST_HEADERS_MAX];   /* Further ones, by rest_header(). */
    uint32_t                 headers;
    struct credit           *turn;       /* Of the first gate that the handler passes; NULL: it passed none. */
    bool                     has_turn;   /* It, or whoever asks it from the same service (rest_ask()) and waits for it. */
    const json_t            *items;      /* Of a request that makes many; 'body' is one of them. NULL: it makes one. */
    uint32_t                 item;       /* Which one; else 0. */
    struct rest_unpacked    *unpacked;   /* For rest_pending(), by operation. */
    uint32_t                 unpacked_room;
    void                    *drafts;     /* The handler's own, from one item to the next; NULL at the first. */
    int                      status;     /* Of a failure, by rest_fail(); */
    char                     message[REST_MESSAGE_MAX];   /* so is this. */
    const struct rest_inside *inside;    /* Whoever asks is another service of this cloud; NULL: a client. */
    const char              *type;       /* What a failure is called, where errors have types: by rest_fail_as(). NULL: only the status. */
    const char              *noun;       /* What rest_find() did not find. */
    void                    *state;      /* The handler's, for what it is called back by (rest_list.listed). */
};

/* What services do for each other without a client, by the same handlers: a server gets a volume, a port, ... */
struct rest_inside {
    const char   *project, *user;        /* In whose name; roles are not asked for. */
    const char   *trace;                 /* Request id of whoever wanted it; NULL: none. */
    const char   *param;                 /* call->param[0]; NULL: "". */
    const json_t *body;                  /* As if it was checked. */
    const char   *id;                    /* What rest_new_id() gives, so that a second attempt makes no second thing; NULL: a new one. */
    const void   *arg;                   /* The handler's. */
};
/* Runs the handler until its transaction is committed; what it answers is dropped. 'err' gets its message, the code follows from its status:
 * -ENOENT (404), -EINVAL (400), -E_CONFLICT (409), -E_LIMIT (403, 413), or as the handler returned it. */
WAITS int rest_inside(struct rest *rest, const struct rest_inside *inside, rest_handler handler, struct error *err);

/* A request of the caller's, with his roles, at another service of this process: "GET", "/ports?device_id=ID". 0, and the answer is the caller's to
 * json_decref() (NULL: there is none; 'ret_answer' may be NULL); or the status with which his own call has failed, in the other's words. Borrows 'body'. */
WAITS int rest_ask(struct rest *rest, struct rest_call *caller, const char *method, const char *target, json_t *body, json_t **ret_answer);
/* The same with another Content-Type. */
WAITS int rest_ask_as(struct rest *rest, struct rest_call *caller, const char *method, const char *target, const char *type, json_t *body, json_t **ret_answer);

/* A handler that sends bytes answers by itself (http_reply_begin()) and returns 0; its transaction is committed before.
 *
 * Ends a handler with an error: returns 'status', which it returns, too. What helpers below could not do (for want of memory) is kept
 * here as well: a handler need not look, unless it got NULL. */
int  rest_fail(struct rest_call *call, int status, const char *format, ...) PRINTF_LIKE(3, 4);
/* The same with the failure's name ("NetworkInUse"), a constant. */
int  rest_fail_as(struct rest_call *call, int status, const char *type, const char *format, ...) PRINTF_LIKE(4, 5);
int  rest_no_memory(struct rest_call *call);   /* Fails with 503. */
/* May the caller do this as well? For what a request does beside its route's action; the operator may have a rule for it. */
bool rest_may(const struct rest_call *call, const char *action, enum policy_rule usual);
/* The same for what only admins may do unless the operator has a rule for it. List the action in the service's 'privileges'. */
bool rest_privileged(const struct rest_call *call, const char *action);
/* The body of the answer; takes the reference. Returns 0. A handler that gives none answers without a body. */
int  rest_answer(struct rest_call *call, json_t *answer);
/* {"name": value} */
int  rest_answer_one(struct rest_call *call, const char *name, json_t *value);
/* For rest_api.fault: the text of a value, in the arena; takes the reference. NULL: no memory. */
const char *rest_dump(struct rest_call *call, json_t *value);
/* One more header of the answer, when it goes well. Both texts must live as long as the call. */
void rest_header(struct rest_call *call, const char *name, const char *value);

/* The body's members, which were checked. Texts are in the arena; "" and the like when they are missing or null. */
char       *rest_text(struct rest_call *call, const char *name);       /* Without blanks around it; never NULL. */
int64_t     rest_number(struct rest_call *call, const char *name, int64_t otherwise);
bool        rest_bool(struct rest_call *call, const char *name, bool otherwise);
bool        rest_has(const struct rest_call *call, const char *name);  /* And is not null. */
/* Texts, numbers, booleans and arrays of texts go from the body into the record's fields ('at', or the same name), where it has any. */
void        rest_fill(struct rest_call *call, const struct rest_object *object, ProtobufCMessage *record);
bool        rest_is_word(const char *words, struct slice text);        /* Is it one of these, which blanks part? 'words' may be NULL. */
/* A boolean as clients write it: "True", "1", "off". False: it is none. */
bool        rest_bool_parse(struct slice text, bool *ret);

/* --- Records (record.c). --- */
static inline bool rest_hides(const struct rest_call *call, const struct mirror_record *record)
{
    return !call->inside && call->rest->api->hides && call->rest->api->hides(record);
}
/* Does the caller see it? Who does not is told that it is not there. */
bool rest_sees(const struct rest_call *call, const struct mirror_record *record);
/* The record of the caller's project; of any, for an admin, and of kinds that belong to nobody. NULL: call->status is 404. */
const struct mirror_record *rest_find(struct rest_call *call, int kind, const char *id, const char *noun);
/* A copy to change; NULL: call->status is set. */
void   *rest_copy(struct rest_call *call, const struct mirror_record *record);
/* Replaces the record by its changed copy, whose "updated_at" becomes now. Returns 0. */
int     rest_put(struct rest_call *call, const struct mirror_record *record, ProtobufCMessage *copy);
int64_t rest_now_us(const struct rest_call *call);
char   *rest_new_id(struct rest_call *call);   /* Never NULL. */
char   *rest_str(struct rest_call *call, const char *text);   /* A copy in the arena; never NULL. */
/* A record as clients see it, by the table. */
json_t *rest_show(const struct rest_call *call, const struct rest_field *fields, uint32_t count, const ProtobufCMessage *record,
                  bool brief);
json_t *rest_time(int64_t us);                 /* "2026-01-31T12:00:00.123456"; 0: null. */
json_t *rest_short_time(int64_t us);           /* "2026-01-31T12:00:00Z"; 0: null. */
/* The texts of a "repeated string" field; NULL and 0 when there is none of this name. */
char  **rest_texts(const ProtobufCMessage *record, const char *name, size_t *ret_count);
/* Records that this call's transaction puts, after the '*at'-th (0 first); NULL behind the last. For a request that makes many. */
const void *rest_pending(struct rest_call *call, int kind, uint32_t *at);
/* "http://host:8776" + path of the service + project as the client had it + '/' + what is formatted; in the arena. */
const char *rest_url(struct rest_call *call, const char *format, ...) PRINTF_LIKE(2, 3);
const char *rest_host_url(struct rest_call *call);   /* "http://host:8776" */

/* Pairs. Results are in the arena; a record's list is replaced, never changed. */
json_t     *rest_pairs_json(Rs__RestPair *const *pairs, size_t count);
const char *rest_pair(Rs__RestPair *const *pairs, size_t count, const char *name);   /* NULL: none of this name. */
struct rest_pairs {
    Rs__RestPair **pair;
    size_t         count;
};
/* 'old' with what 'object' says on top; NULL as a value takes a pair away. Fails with 400 past REST_PAIRS_MAX. */
int rest_pairs_merge(struct rest_call *call, struct rest_pairs old, const json_t *object, struct rest_pairs *ret);
int rest_pairs_drop(struct rest_call *call, struct rest_pairs old, const char *name, struct rest_pairs *ret);   /* ENOENT */

/* --- Lists (list.c): filters, sorting, pages, links, as Nova's and Cinder's. --- */
struct rest_list {
    int                      kind;
    int                      also;         /* Another kind with the same type of records; 0: none. */
    const char              *collection;   /* "volumes": the member of the answer, and "volumes_links". */
    const char              *path;         /* "volumes/detail" */
    const struct rest_field *fields;
    uint32_t                 field_count;
    /* Further conditions; 'record' is of the caller's project unless an admin asked for ?all_tenants. NULL: none. */
    bool (*listed)(struct rest_call *call, const ProtobufCMessage *record);
    json_t *(*show)(struct rest_call *call, const ProtobufCMessage *record);
    const char              *ignored;      /* Parameters that listed() looks at: "a b". NULL: none. */
    const char              *all;          /* The parameter by whose presence admins ask for all projects'; NULL: "all_tenants", which may say no. */
    const char              *order;        /* The sort key, upwards, when the client names none. NULL: the newest first. With it, rest_select() also
                                              takes Octavia's ?sort=key:desc,key. */
    /* For rest_select(): filters by REST_ANY fields. */
    bool (*fits)(struct rest_call *call, const ProtobufCMessage *record, const struct rest_field *field, struct slice value);
    /* Lists of what is no record of its own, but within others or derived from them; for rest_select(). Gives each message of 'type' that the
     * caller sees to take() until that fails, and returns call->status. NULL: the records of 'kind'. */
    int (*each)(struct rest_call *call, int (*take)(void *arg, const ProtobufCMessage *message), void *arg);
    const ProtobufCMessageDescriptor *type;
    void (*narrow)(struct rest_call *call, struct rest_scan *scan);   /* Offers covers (scan.h) for what listed() and fits() check. */
};
int rest_list(struct rest_call *call, const struct rest_list *list);
/* Where the next page is: this request's query, from 'last' on. For lists that are no rest_list(). */
const char *rest_next_page(struct rest_call *call, const char *path, const char *last);
/* Lists as Neutron and Octavia have them (select.c): every field with REST_FILTER is a filter, and several values of one are alternatives;
 * tags; ?sort_key and ?sort_dir, each several times; ?limit, ?marker and ?page_reverse, with links both ways. */
int rest_select(struct rest_call *call, const struct rest_list *list);
/* ?tags=a,b (all of them), ?tags-any, ?not-tags, ?not-tags-any: do these tags fit? Nova's and Neutron's. */
bool rest_tags_fit(const struct rest_call *call, char *const *tags, size_t count);
bool rest_filters_by(const struct rest_call *call, const struct rest_field *field);   /* Is it a filter, for this caller and version? */
/* "{'name': 'value'}", as clients write a filter by pairs. False: it is not that, or has more than 'max'. */
bool rest_dict_parse(struct arena *arena, struct slice text, struct http_query *ret, uint32_t max, uint32_t *ret_count);

/* --- Quotas (quota.c). --- */
struct rest_need {
    const char *quota;
    int64_t     more;
};
/* Takes them for the project in this call's transaction. NULL; or what passes its limit: then the call failed with 413, and the
 * handler may say it in other words. */
const struct rest_need *rest_claim(struct rest_call *call, const char *project, const struct rest_need *needs, uint32_t count);
/* Of changes that pass the gate of the same name at the same time one is judged again. rest_claim() passes the project's. In one process they
 * take turns, so that many of them cost each at most one more judgement. */
void    rest_gate(struct rest_call *call, const char *name);
/* Any number may pass a gate this way at the same time; but who passes by rest_gate() is judged again when anybody else did. So things that
 * are made in a place do not hinder one another, and the place is not taken away beneath them. */
void    rest_pass(struct rest_call *call, const char *name);
int64_t rest_limit(struct rest_call *call, const char *project, const char *quota);   /* -1: none. */
int64_t rest_used(struct rest_call *call, const char *project, const char *quota);
int64_t rest_usage(struct rest *rest, const char *project, const char *quota);   /* The same, outside of a request. */
/* Puts the limits that the body sets into the project's record; what it does not name stays. 400; 'check_usage': also below what is used. */
int     rest_quota_store(struct rest_call *call, const char *project, bool check_usage);
/* os-quota-sets and os-quota-class-sets, as Nova and Cinder have them. The first is an answer with all of a project's (NULL: the defaults). A
 * project may be "PROJECT/USER" everywhere here, where the service's used() knows it. */
int rest_quota_sheet(struct rest_call *call, const char *member, const char *project, const char *id, bool usage);
int rest_quota_get(struct rest_call *call);
int rest_quota_defaults(struct rest_call *call);
int rest_quota_put(struct rest_call *call);
int rest_quota_delete(struct rest_call *call);
int rest_quota_class_get(struct rest_call *call);
int rest_quota_class_put(struct rest_call *call);

/* --- Of services that are strict (strict.c): each 0, or it fails the call. --- */
int rest_strict_accept(struct rest_call *call);                                              /* 406 */
int rest_strict_type(struct rest_call *call, struct slice type, struct slice body);          /* 415 */
int rest_strict_methods(struct rest_call *call, const struct http_path *path);               /* 405 */

/* --- Versions (version.c). --- */
/* Reads OpenStack-API-Version; fails with 400 or 406. */
int     rest_version_read(struct rest_call *call);
/* {"id": "v3.0", "status": "CURRENT", "version": "3.70", "min_version": "3.0", ...} */
json_t *rest_version(struct rest_call *call, const char *updated);

/* --- Validation (check.c). --- */
/* Fails with 400 and the words of OpenStack's validators. 'name' is how 'value' is called there. */
int rest_check(struct rest_call *call, const struct rest_object *object, const json_t *value, const char *name);

#endif
