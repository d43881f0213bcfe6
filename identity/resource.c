/* identity/resource.c - see resource.h. */
#include "identity/resource.h"

#include "base/text.h"
#include "base/typed.h"

#include <stdlib.h>

/* --- Fields of records. --- */

static void *place(const ProtobufCMessage *record, const char *name, bool *ret_bool)
{
    ProtobufCType type = PROTOBUF_C_TYPE_STRING;
    void         *at = record_field(record, name, &type);

    *ret_bool = type == PROTOBUF_C_TYPE_BOOL;
    return at;
}

static void set_text(ProtobufCMessage *record, const char *name, const char *text)
{
    bool         is_bool;
    const char **at = place(record, name, &is_bool);

    if (at && !is_bool)
        *at = text;
}

/* What the record's key begins with: "project/". */
static const char *prefix_of(const struct resource *r, struct identity *identity)
{
    return identity->model.kinds[r->kind].prefix;
}

static const struct mirror_record *find(const struct resource *r, struct identity *identity, const char *id)
{
    return mirror_get(&identity->model, r->kind, id);
}

/* --- Out. --- */

json_t *resource_json(const struct resource *r, struct identity *identity, const ProtobufCMessage *record)
{
    const char *id = record_text(record, "id");
    json_t     *object = json_pack("{s:s}", "id", id);

    for (uint32_t i = 0; i < r->field_count; i++) {
        const struct field *f = &r->fields[i];
        bool                is_bool = false;
        const void         *at = place(record, f->name, &is_bool);
        if (at && is_bool) {
            json_object_set_new(object, f->name, json_boolean(*(const protobuf_c_boolean *)at));
            continue;
        }
        const char *text = record_text(record, f->name);
        if (text[0] || !(f->flags & (FIELD_SPARSE | FIELD_NULL)))
            json_object_set_new(object, f->name, json_string(text));
        else if (f->flags & FIELD_NULL)
            json_object_set_new(object, f->name, json_null());
    }
    if (r->show)
        r->show(identity, record, object);
    extra_show(record, object);
    api_self(identity, object, r->path ? r->path : r->collection, id);
    return object;
}

void resource_missing(struct identity *identity, struct http_request *rq, const char *member, const char *id)
{
    reply_error(identity, rq, 404, "Could not find %s: %s.", member, id);
}

/* The domain to which lists and new records of a domain-scoped token are limited; NULL: they are not. */
static const char *limited_to(const struct resource *r, struct identity *identity, const struct identity_context *who)
{
    bool in_domains = r->kind == MODEL_USER || r->kind == MODEL_GROUP || r->kind == MODEL_PROJECT || r->kind == MODEL_DOMAIN;

    return in_domains && who->domain_id[0] && !api_is_admin(identity, who) ? who->domain_id : NULL;
}

static bool matches(const struct resource *r, struct identity *identity, const struct http_request *rq,
                    const struct identity_context *who, const ProtobufCMessage *record)
{
    const char *domain = limited_to(r, identity, who);

    if (domain && strcmp(domain, record_text(record, r->kind == MODEL_DOMAIN ? "id" : "domain_id")) != 0)
        return false;
    for (uint32_t i = 0; i < r->field_count; i++) {
        const struct field *f = &r->fields[i];
        bool                is_bool = false;
        if (!(f->flags & FIELD_FILTER))
            continue;
        const void *at = place(record, f->name, &is_bool);
        if (is_bool ? !api_matches_bool(rq, f->name, *(const protobuf_c_boolean *)at)
                    : !api_matches(rq, f->name, record_text(record, f->name)))
            return false;
    }
    return r->listed == NULL || r->listed(identity, rq, who, record);
}

/* A table of the program. */
static json_t *list_table(const struct resource *r, struct identity *identity, const struct http_request *rq)
{
    json_t *all = r->all(identity), *kept = json_array(), *object;
    size_t  i;

    json_array_foreach (all, i, object) {
        bool fits = true;
        for (uint32_t k = 0; k < r->field_count; k++) {
            const char *value = json_string_value(json_object_get(object, r->fields[k].name));
            fits &= !(r->fields[k].flags & FIELD_FILTER) || api_matches(rq, r->fields[k].name, value ? value : "");
        }
        if (fits)
            json_array_append(kept, object);
    }
    json_decref(all);
    return kept;
}

/* Only records of that name, if the client asks for one. */
static struct index_query query_of(const struct resource *r, struct http_request *rq)
{
    struct index_query query = { .kind = r->kind };
    struct slice       name = http_query(rq, "name");

    for (uint32_t i = 0; name.data && i < r->field_count; i++)
        if ((r->fields[i].flags & FIELD_FILTER) && strcmp(r->fields[i].name, "name") == 0 && (query.value = arena_str(&rq->arena, name)))
            query.field = "name";
    return query;
}

/* A page: what comes after 'marker' (an id) in the order of ids, at most 'limit'. */
static json_t *list_page(const struct resource *r, struct identity *identity, struct http_request *rq,
                         const struct identity_context *who, uint32_t limit, const char *marker)
{
    size_t                      prefix = strlen(prefix_of(r, identity));
    struct index_query          query = query_of(r, rq);
    const struct mirror_record *o = mirror_get(&identity->model, r->kind, marker);
    json_t                     *array = json_array();

    while (json_array_size(array) < limit && (o = index_next(&identity->model, &query, o)) != NULL)
        if (strcmp(o->key + prefix, marker) > 0 && matches(r, identity, rq, who, o->message))
            json_array_append_new(array, resource_json(r, identity, o->message));
    return array;
}

void resource_list(const struct resource *r, struct identity *identity, struct http_request *rq)
{
    struct identity_context who;
    struct slice            limit_text = http_query(rq, "limit"), marker = http_query(rq, "marker");
    uint32_t                limit = 0;
    json_t                 *array;

    if (!api_authenticated(identity, rq, &who) || !api_permitted(identity, rq, &who, NULL))
        return;
    if (!api_limit(limit_text, &limit) || marker.size >= IDENTITY_ID_MAX) {
        reply_error(identity, rq, 400, "Invalid 'limit' or 'marker': a limit is 0 to 4294967295.");
        return;
    }
    if (limit || marker.size) {
        char *after = arena_str(&rq->arena, marker);
        limit = limit && limit < LIST_MAX ? limit : LIST_MAX;
        array = list_page(r, identity, rq, &who, limit, after ? after : "");
    } else {
        struct index_query query = query_of(r, rq);
        array = r->all ? list_table(r, identity, rq) : json_array();
        for (const struct mirror_record *o = query.field ? index_next(&identity->model, &query, NULL) : identity->model.first[r->kind];
             o && !api_list_full(array); o = query.field ? index_next(&identity->model, &query, o) : o->after) {
            if (matches(r, identity, rq, &who, o->message))
                json_array_append_new(array, resource_json(r, identity, o->message));
        }
    }
    api_reply_list(identity, rq, r->collection, array, limit);
}

/* --- One. --- */

static const char *owner_of(const struct resource *r, struct identity *identity, const struct identity_context *who,
                            const ProtobufCMessage *record)
{
    return r->owner ? r->owner(identity, who, record) : NULL;
}

json_t *resource_own(const struct resource *r, struct identity *identity, const char *id)
{
    json_t *all = r->all ? r->all(identity) : NULL, *object, *found = NULL;
    size_t  i;

    json_array_foreach (all, i, object) {
        if (strcmp(json_string_value(json_object_get(object, "id")), id) == 0)
            found = json_incref(object);
    }
    json_decref(all);
    return found;
}

/* Whether it is the program's own, which nobody changes. True: answered. */
WAITS static bool refused_own(const struct resource *r, struct identity *identity, struct http_request *rq, const char *id)
{
    json_t *own = resource_own(r, identity, id);

    if (own == NULL)
        return false;
    json_decref(own);
    reply_error(identity, rq, 403, "The %s %s comes with the cloud, and cannot be changed.", r->member, id);
    return true;
}

void resource_get(const struct resource *r, struct identity *identity, struct http_request *rq,
                  const struct http_params *params)
{
    struct identity_context who;
    const char             *id = api_param(rq, params, 0);

    if (!api_authenticated(identity, rq, &who))
        return;
    json_t *own = resource_own(r, identity, id);
    if (own) {
        if (api_permitted(identity, rq, &who, NULL))
            api_reply_one(identity, rq, 200, r->member, json_incref(own));
        json_decref(own);
        return;
    }
    const struct mirror_record *object = find(r, identity, id);
    if (!api_permitted(identity, rq, &who, owner_of(r, identity, &who, object ? object->message : NULL)))
        return;
    if (object == NULL)
        resource_missing(identity, rq, r->member, id);
    else
        api_reply_one(identity, rq, 200, r->member, resource_json(r, identity, object->message));
}

/* --- In. --- */

static bool valid_text(const struct field *f, struct slice text)
{
    bool name = strcmp(f->name, "name") == 0;

    return text.size <= f->max && (!(f->flags & FIELD_REQUIRED) || text.size) && (!name || api_valid_name(text)) &&
           (text.size == 0 || memchr(text.data, '\0', text.size) == NULL);
}

/* As in Keystone. Nobody sees the blanks around a name, or types them at a login. */
static struct slice trim_name(struct arena *arena, struct slice name)
{
    char *copy = api_valid_name(slice_trim(name)) ? arena_str(arena, slice_trim(name)) : NULL;

    if (copy && typed_has_pasted_end(copy))
        typed_blanks(copy);
    return slice_trim(copy ? slice_str(copy) : name);
}

/* One member of the body into the record. False: it is not what the field may be. */
static bool read_field(struct change *c, const struct field *f)
{
    const json_t *member = json_object_get(c->body, f->name);
    bool          is_bool = false, bad = false;
    void         *at = place(c->record, f->name, &is_bool);

    if (member == NULL)
        return true;
    if (is_bool) {
        if (!json_is_boolean(member))
            return false;
        *(protobuf_c_boolean *)at = json_is_true(member);
        return true;
    }
    if (json_is_null(member) && c->old == NULL && !(f->flags & FIELD_REQUIRED))
        return true;
    struct slice text = json_text(c->body, f->name, &bad);
    if (strcmp(f->name, "name") == 0 && !(c->old && slice_equal(text, slice_str(record_text(c->old, f->name)))))
        text = trim_name(&c->rq->arena, text);
    if (bad || !valid_text(f, text))
        return false;
    if (c->old && (f->flags & FIELD_FIXED))
        return slice_equal(text, slice_str(record_text(c->old, f->name)));
    const char *copy = arena_str(&c->rq->arena, text.size ? text : SLICE(""));
    if (copy == NULL)
        return false;
    set_text(c->record, f->name, copy);
    return true;
}

/* What the client set, into the record. False: answered. */
WAITS static bool read_fields(struct change *c)
{
    const struct resource *r = c->resource;

    for (uint32_t i = 0; i < r->field_count; i++) {
        const struct field *f = &r->fields[i];
        bool                is_bool = false;
        if (c->old == NULL && (f->flags & FIELD_TRUE))
            *(protobuf_c_boolean *)place(c->record, f->name, &is_bool) = true;
        if (!read_field(c, f)) {
            if (f->max)
                reply_error(c->identity, c->rq, 400, "Invalid input for field '%s' of '%s': it is a text of %s%u bytes%s.",
                            f->name, r->member, f->flags & FIELD_REQUIRED ? "1 to " : "up to ", f->max,
                            c->old && (f->flags & FIELD_FIXED) ? ", and cannot be changed" : "");
            else
                reply_error(c->identity, c->rq, 400, "Invalid input for field '%s' of '%s': it is a boolean.", f->name,
                            r->member);
            return false;
        }
        if (c->old == NULL && (f->flags & FIELD_REQUIRED) && record_text(c->record, f->name)[0] == '\0') {
            reply_error(c->identity, c->rq, 400, "'%s' is a required property", f->name);
            return false;
        }
    }
    return true;
}

bool resource_domain_exists(struct change *c, const char *domain_id)
{
    if (model_domain(&c->identity->model, domain_id))
        return true;
    resource_missing(c->identity, c->rq, "domain", domain_id);
    return false;
}

static void write_name(struct change *c, struct txn *w)
{
    const char *kind = prefix_of(c->resource, c->identity);   /* With its '/'. */
    const char *name = record_text(c->record, "name"), *domain = record_text(c->record, "domain_id");
    const char *old = c->old ? record_text(c->old, "name") : NULL;

    if (old && strcmp(old, name) == 0)
        return;
    api_put_name(w, c->id, arena_printf(&c->rq->arena, "%.*s", (int)strlen(kind) - 1, kind), domain, name);
    if (old)
        txn_drop(w, CONTROL_DELETE, "name/%s%s/%s", kind, domain, old);
}

/* False: answered. */
WAITS static bool judge(struct change *c)
{
    const struct resource *r = c->resource;

    if (!read_fields(c) || !extra_read(c) || !options_read(c))
        return false;
    if (c->old && option_is(c->old, "immutable") && option_is(c->record, "immutable")) {
        reply_error(c->identity, c->rq, 403, "Cannot update %s %s: it is immutable.", r->member, c->id);
        return false;
    }
    const char *domain = limited_to(r, c->identity, c->who);
    if (c->old == NULL && domain && record_text(c->record, "domain_id")[0] == '\0')
        set_text(c->record, "domain_id", domain);
    /* Whose it will be is known only now. */
    if (c->old == NULL && !api_may_create(c->identity, c->rq, c->who, r->owner_creates ? owner_of(r, c->identity, c->who, c->record) : NULL, c->record))
        return false;
    return r->accept == NULL || r->accept(c);
}

static void write(struct change *c, struct txn *w)
{
    const struct resource *r = c->resource;
    const char            *prefix = prefix_of(r, c->identity);

    set_text(c->record, "id", c->id);
    txn_require(w, c->old ? CONTROL_IF_MOD_REVISION : CONTROL_IF_MISSING, c->revision, "%s%s", prefix, c->id);
    txn_put(w, c->record, "%s%s", prefix, c->id);
    if (r->named)
        write_name(c, w);
    if (r->write)
        r->write(c, w);
}

/* Checks the change, stores it, and answers. False: somebody else changed the record meanwhile, and nothing was answered. */
WAITS static bool finish(struct change *c)
{
    const struct resource *r = c->resource;

    if (!judge(c))
        return true;
    struct txn *w = arena_new(&c->rq->arena, struct txn);
    int         rc = -ENOMEM;
    if (w) {
        txn_begin(w, &c->identity->model, &c->rq->arena);
        write(c, w);
        rc = txn_commit(w);
    }
    const struct mirror_record *now = c->old ? find(r, c->identity, c->id) : NULL;
    if (rc == -E_CONDITION && c->old && (now == NULL || now->mod_revision != c->revision))
        return false;
    if (rc == -E_CONDITION && r->named)
        reply_error(c->identity, c->rq, 409, "Conflict occurred attempting to store %s - Duplicate entry found with "
                    "name %s, or it was changed meanwhile.", r->member, record_text(c->record, "name"));
    else if (rc)
        reply_code(c->identity, c->rq, rc, r->member);
    if (rc)
        return true;
    json_t *object = resource_json(r, c->identity, c->record);
    if (c->old == NULL && r->created)
        r->created(c->identity, c->record, object);
    api_reply_one(c->identity, c->rq, c->old ? 200 : 201, r->member, object);
    return true;
}

/* One of many, into the transaction. New reference; NULL: answered. */
WAITS static json_t *create_one(const struct change *like, const json_t *body, struct txn *w)
{
    const struct resource *r = like->resource;
    struct arena          *arena = &like->rq->arena;
    struct change          c = *like;

    c.body = body;
    c.id = arena_alloc(arena, IDENTITY_ID_MAX);
    c.record = arena_alloc(arena, r->type->sizeof_message);
    if (c.id == NULL || c.record == NULL) {
        reply_code(c.identity, c.rq, -ENOMEM, r->member);
        return NULL;
    }
    protobuf_c_message_init(r->type, c.record);
    identity_new_id(c.identity, c.id);
    if (!judge(&c))
        return NULL;
    if (txn_puts(w, "%s%s", prefix_of(r, c.identity), c.id)) {
        reply_code(c.identity, c.rq, -E_CONDITION, r->member);
        return NULL;
    }
    write(&c, w);
    return resource_json(r, c.identity, c.record);
}

void resource_create_many(const struct resource *r, struct identity *identity, struct http_request *rq)
{
    struct identity_context who;
    struct change           like = { .resource = r, .identity = identity, .rq = rq, .who = &who };
    json_t                 *root, *all = json_array(), *one;
    size_t                  i = 0;

    rq->arena.limit = RESOURCE_MANY_ARENA_MAX;
    if (!api_authenticated(identity, rq, &who) || !api_permitted(identity, rq, &who, NULL) ||
        api_body_up_to(identity, rq, NULL, RESOURCE_MANY_BODY_MAX, &root) == NULL) {
        json_decref(all);
        return;
    }
    const json_t *list = json_object_get(root, r->collection);
    size_t        count = json_array_size(list);
    struct txn   *w = arena_new(&rq->arena, struct txn);
    if (w)
        txn_begin(w, &identity->model, &rq->arena);
    if (count == 0 || count > RESOURCE_MANY_MAX) {
        reply_error(identity, rq, 400, "'%s' is a required property: a list of 1 to %d.", r->collection, RESOURCE_MANY_MAX);
    } else {
        while (w && i < count && (one = create_one(&like, json_array_get(list, i), w)) != NULL) {
            json_array_append_new(all, one);
            i++;
        }
        int rc = w == NULL ? -ENOMEM : i == count ? txn_commit(w) : 0;
        if (rc)
            reply_code(identity, rq, rc, r->member);
        else if (i == count)
            api_reply_one(identity, rq, 201, r->collection, json_incref(all));
    }
    json_decref(all);
    json_decref(root);
}

void resource_create(const struct resource *r, struct identity *identity, struct http_request *rq)
{
    resource_create_as(r, NULL, identity, rq);
}

void resource_create_as(const struct resource *r, const struct resource *(*made)(const json_t *body),
                        struct identity *identity, struct http_request *rq)
{
    struct identity_context who;
    char                    id[IDENTITY_ID_MAX];
    json_t                 *root;
    struct change           c = { r, identity, rq, &who, .id = id };

    if (!api_authenticated(identity, rq, &who) || (!r->owner_creates && !api_permitted(identity, rq, &who, NULL)))
        return;
    c.body = api_body(identity, rq, r->member, &root);
    if (c.body == NULL)
        return;
    if (made)
        c.resource = r = made(c.body);
    c.record = arena_alloc(&rq->arena, r->type->sizeof_message);
    if (c.record) {
        protobuf_c_message_init(r->type, c.record);
        identity_new_id(identity, id);
        finish(&c);
    } else {
        reply_code(identity, rq, -ENOMEM, r->member);
    }
    json_decref(root);
}

/* Applies the body to the record as it is now. False: see finish(). */
WAITS static bool update_once(struct change *c)
{
    const struct resource      *r = c->resource;
    const struct mirror_record *object = find(r, c->identity, c->id);

    if (object == NULL) {
        resource_missing(c->identity, c->rq, r->member, c->id);
        return true;
    }
    c->revision = object->mod_revision;
    c->record = record_copy(&c->rq->arena, object->message);
    c->old = record_copy(&c->rq->arena, object->message);
    if (c->record && c->old)
        return finish(c);
    reply_code(c->identity, c->rq, -ENOMEM, r->member);
    return true;
}

void resource_update(const struct resource *r, struct identity *identity, struct http_request *rq,
                     const struct http_params *params)
{
    struct identity_context who;
    char                    id[IDENTITY_ID_MAX];
    json_t                 *root;
    struct change           c = { r, identity, rq, &who, .id = id };

    text_copy(id, sizeof id, api_param(rq, params, 0));
    if (!api_authenticated(identity, rq, &who))
        return;
    const struct mirror_record *object = find(r, identity, id);
    if (!api_permitted(identity, rq, &who, owner_of(r, identity, &who, object ? object->message : NULL)))
        return;
    if (refused_own(r, identity, rq, id))
        return;
    c.body = api_body(identity, rq, r->member, &root);
    if (c.body == NULL)
        return;
    bool answered = false;
    for (int tries = 0; !answered && tries < TXN_TRIES_MAX; tries++)
        answered = update_once(&c);
    if (!answered)
        reply_code(identity, rq, -E_OVERLOAD, r->member);
    json_decref(root);
}

void resource_delete(const struct resource *r, struct identity *identity, struct http_request *rq,
                     const struct http_params *params)
{
    struct identity_context who;
    const char             *id = api_param(rq, params, 0);

    if (!api_authenticated(identity, rq, &who))
        return;
    const struct mirror_record *object = find(r, identity, id);
    if (!api_permitted(identity, rq, &who, owner_of(r, identity, &who, object ? object->message : NULL)))
        return;
    if (refused_own(r, identity, rq, id))
        return;
    if (object && option_is(object->message, "immutable")) {
        reply_error(identity, rq, 403, "Cannot delete %s %s: it is immutable.", r->member, id);
        return;
    }
    int rc = txn_retry(r->remove ? r->remove(identity, id) : remove_plain(identity, r->kind, id));
    if (rc == -ENOENT)
        resource_missing(identity, rq, r->member, id);
    else if (rc == -E_FORBIDDEN && r->refusal)
        reply_error(identity, rq, 403, "%s", r->refusal);
    else if (rc)
        reply_code(identity, rq, rc, r->member);
    else
        reply_none(rq);
}
