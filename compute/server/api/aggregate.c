/* compute/server/api/aggregate.c - host aggregates. One with "availability_zone" in its metadata gives its hosts their zone; each is an aggregate of the
 * placement service, too. All of that changes in one transaction. */
#include "compute/server/host.h"

#include "base/text.h"

#define GATE "aggregates"   /* Whoever makes or names one passes it, so that names and numbers are unique. */
#define DELETED_GATE "deleted-aggregates"   /* Its revision is above the number of each that is gone. */
#define ZONE "availability_zone"

static const char *zone_of(const Rs__NovaAggregate *a)
{
    return rest_pair(a->metadata, a->n_metadata, ZONE);
}

/* --- As clients see them. --- */

static json_t *show(const struct rest_call *call, const Rs__NovaAggregate *a, bool whole)
{
    json_t *json = json_pack("{s:I, s:s, s:s?, s:o, s:o, s:b, s:n}", "id", (json_int_t)strtoll(a->id, NULL, 10), "name", a->name, ZONE, zone_of(a), "created_at",
                             rest_time(a->created_at), "updated_at", rest_time(a->updated_at), "deleted", 0, "deleted_at");
    json_t *hosts = whole ? json_array() : NULL;

    if (call->version >= 41)
        json_object_set_new(json, "uuid", json_string(a->uuid));
    for (size_t i = 0; whole && i < a->n_hosts; i++)
        json_array_append_new(hosts, json_string(a->hosts[i]));
    if (whole) {
        json_object_set_new(json, "hosts", hosts);
        json_object_set_new(json, "metadata", rest_pairs_json(a->metadata, a->n_metadata));
    }
    return json;
}

static int answer(struct rest_call *call, const Rs__NovaAggregate *a) { return rest_answer_one(call, "aggregate", show(call, a, true)); }

static int aggregate_list(struct rest_call *call)
{
    json_t *array = json_array();

    for (const struct mirror_record *r = call->mirror->first[AGGREGATE]; r; r = r->after)
        json_array_append_new(array, show(call, AGGREGATE_OF(r), true));
    return rest_answer_one(call, "aggregates", array);
}

static const struct mirror_record *named(struct rest_call *call)
{
    const char                 *id = call->param[0];
    const struct mirror_record *record;
    uint64_t                    n;

    if (!slice_u64(slice_str(id + (id[0] == '-')), &n)) {
        rest_fail(call, 400, "id must be an integer");
        return NULL;
    }
    record = mirror_get(call->mirror, AGGREGATE, id);
    if (record == NULL)
        rest_fail(call, 404, "Aggregate %.100s could not be found.", id);
    return record;
}

static int aggregate_show(struct rest_call *call)
{
    const struct mirror_record *record = named(call);
    return record ? answer(call, AGGREGATE_OF(record)) : call->status;
}

/* --- Zones. --- */

/* The zone that other aggregates than 'but' give the host; NULL: none. */
static const char *zone_by_others(const struct mirror *mirror, const char *host, const char *but)
{
    for (const struct mirror_record *r = mirror->first[AGGREGATE]; r; r = r->after)
        if (strcmp(AGGREGATE_OF(r)->id, but) != 0 && zone_of(AGGREGATE_OF(r)) && texts_have(AGGREGATE_OF(r)->hosts, AGGREGATE_OF(r)->n_hosts, host))
            return zone_of(AGGREGATE_OF(r));
    return NULL;
}

/* May the host get this zone (NULL: what the others say)? A server does not change its zone while it is somewhere. */
static int check_zone(struct rest_call *call, const Rs__NovaAggregate *a, const char *host, const char *zone, int status)
{
    const char *other = zone_by_others(call->mirror, host, a->id), *next = zone ? zone : other ? other : DEFAULT_ZONE;
    const struct mirror_record *record = mirror_get(call->mirror, SERVER_HOST, host);

    if (zone && other && strcmp(zone, other) != 0)
        return rest_fail(call, status, "Cannot update aggregate %s. Reason: One or more hosts already in availability zone(s) %s.", a->id, other);
    if (record && strcmp(SERVER_HOST_OF(record)->zone, next) != 0 && host_server(call->mirror, host, NULL))
        return rest_fail(call, status, "Cannot update aggregate %s. Reason: One or more hosts contain instances in this zone.", a->id);
    return 0;
}

static void set_zone(struct rest_call *call, const Rs__NovaAggregate *a, const char *host, const char *zone)
{
    const char   *other = zone_by_others(call->mirror, host, a->id);
    Rs__NovaHost *h = txn_edit(call->txn, SERVER_HOST, host);

    if (h == NULL)
        return;
    h->zone = (char *)(uintptr_t)(zone ? zone : other ? other : DEFAULT_ZONE);
    h->updated_at = rest_now_us(call);
    txn_set(call->txn, SERVER_HOST, host, &h->base);
}

/* --- Making and changing. --- */

static const struct rest_field create_fields[] = { { .name = "name", REST_TEXT, REST_REQUIRED, 1, 255 }, { .name = ZONE, REST_TEXT, REST_NULL, 1, 255 } };
static const struct rest_object create_body = { REST_TABLE(create_fields) };
static const struct rest_field update_fields[] = { { .name = "name", REST_TEXT, 0, 1, 255 }, { .name = ZONE, REST_TEXT, REST_NULL, 1, 255 } };
static const struct rest_object update_body = { REST_TABLE(update_fields) };

static int check_name(struct rest_call *call, const char *name, const char *but)
{
    for (const struct mirror_record *r = call->mirror->first[AGGREGATE]; r; r = r->after)
        if (strcmp(AGGREGATE_OF(r)->name, name) == 0 && strcmp(AGGREGATE_OF(r)->id, but) != 0)
            return rest_fail(call, 409, "Aggregate %s already exists.", name);
    if (strchr(rest_text(call, ZONE), ':'))
        return rest_fail(call, 400, "Invalid input for field/attribute " ZONE ". It has printable characters except :");
    return 0;
}

/* Metadata with 'more' (NULL takes away) on top. */
static int merge(struct rest_call *call, Rs__NovaAggregate *a, const json_t *more)
{
    struct rest_pairs pairs;

    if (rest_pairs_merge(call, (struct rest_pairs) { a->metadata, a->n_metadata }, more, &pairs))
        return call->status;
    a->metadata = pairs.pair;
    a->n_metadata = pairs.count;
    return 0;
}

static int aggregate_create(struct rest_call *call)
{
    Rs__NovaAggregate a = RS__NOVA_AGGREGATE__INIT;
    const char       *zone = rest_text(call, ZONE);
    uint64_t          number = 1, n;

    a.name = rest_text(call, "name");
    if (check_name(call, a.name, ""))
        return call->status;
    /* A deletion that is sent again must not meet a new aggregate. */
    const struct mirror_record *deleted = mirror_get(call->mirror, REST_GATE, DELETED_GATE);
    if (deleted)
        number = deleted->mod_revision;
    for (const struct mirror_record *r = call->mirror->first[AGGREGATE]; r; r = r->after)
        if (slice_u64(slice_str(AGGREGATE_OF(r)->id), &n) && n >= number)
            number = n + 1;
    a.id = rest_str(call, arena_printf(call->arena, "%llu", (unsigned long long)number));
    a.uuid = rest_new_id(call);
    a.created_at = rest_now_us(call);
    if (zone[0]) {
        json_t *more = json_pack("{s:s}", ZONE, zone);
        int     rc = merge(call, &a, more);
        json_decref(more);
        if (rc)
            return rc;
    }
    rest_gate(call, GATE);
    txn_set(call->txn, AGGREGATE, a.id, &a.base);
    return rest_answer_one(call, "aggregate", show(call, &a, false));
}

static Rs__NovaAggregate *change(struct rest_call *call, const struct mirror_record **ret_record)
{
    *ret_record = named(call);
    Rs__NovaAggregate *a = *ret_record ? rest_copy(call, *ret_record) : NULL;
    if (a)
        a->updated_at = rest_now_us(call);
    return a;
}

/* Metadata, and what follows from its zone for the hosts. */
static int put_metadata(struct rest_call *call, const struct mirror_record *record, Rs__NovaAggregate *a, const json_t *more)
{
    const json_t *wanted = json_object_get(more, ZONE);

    if (wanted && !json_is_null(wanted) && json_string_length(wanted) == 0)
        return rest_fail(call, 400, "Cannot update aggregate %s. Reason: Aggregate %s does not support empty named availability zone.", a->id, a->name);
    if (merge(call, a, more))
        return call->status;
    for (size_t i = 0; wanted && i < a->n_hosts; i++) {
        if (check_zone(call, a, a->hosts[i], zone_of(a), 400))
            return call->status;
        set_zone(call, a, a->hosts[i], zone_of(a));
    }
    txn_replace(call->txn, record, &a->base);
    return answer(call, a);
}

static int aggregate_update(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__NovaAggregate          *a = change(call, &record);
    const json_t               *zone = json_object_get(call->body, ZONE);

    if (a == NULL)
        return call->status;
    if (!rest_has(call, "name") && zone == NULL)
        return rest_fail(call, 400, "Invalid input for field/attribute aggregate. It has neither a name nor a zone.");
    if (rest_has(call, "name"))
        a->name = rest_text(call, "name");
    if (check_name(call, a->name, a->id))
        return call->status;
    rest_gate(call, GATE);
    json_t *more = json_object();
    if (zone)
        json_object_set(more, ZONE, (json_t *)(uintptr_t)zone);
    int rc = put_metadata(call, record, a, more);
    json_decref(more);
    return rc;
}

static const struct rest_field  metadata_fields[] = { { .name = "metadata", REST_PAIRS, REST_REQUIRED | REST_NULL } };
static const struct rest_object metadata_body = { REST_TABLE(metadata_fields) };

static int aggregate_metadata(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__NovaAggregate          *a = change(call, &record);

    return a ? put_metadata(call, record, a, json_object_get(call->body, "metadata")) : call->status;
}

static int aggregate_delete(struct rest_call *call)
{
    const struct mirror_record *record = named(call);

    if (record == NULL)
        return call->status;
    if (AGGREGATE_OF(record)->n_hosts)
        return rest_fail(call, 400, "Cannot remove host from aggregate %s. Reason: Host aggregate is not empty.", AGGREGATE_OF(record)->id);
    rest_pass(call, DELETED_GATE);
    txn_replace(call->txn, record, NULL);
    return 0;
}

/* --- Hosts. --- */

static const struct rest_field  host_fields[] = { { .name = "host", REST_TEXT, REST_REQUIRED, 1, 255 } };
static const struct rest_object host_body = { REST_TABLE(host_fields) };

/* The host's resource provider is in the aggregate, too. */
static int change_provider(struct rest_call *call, const Rs__NovaAggregate *a, const struct mirror_record *host, bool in)
{
    Rs__PlacementProvider *p = host ? txn_edit(call->txn, PROVIDER, SERVER_HOST_OF(host)->id) : NULL;

    if (p == NULL)
        return 0;
    texts_drop(p->aggregates, &p->n_aggregates, a->uuid);
    if (in && texts_add(call->arena, &p->aggregates, &p->n_aggregates, a->uuid))
        return -ENOMEM;
    p->generation++;
    txn_set(call->txn, PROVIDER, p->id, &p->base);
    return 0;
}

static int aggregate_add_host(struct rest_call *call)
{
    const char                 *host = rest_text(call, "host");
    const struct mirror_record *record, *known = strchr(host, '/') ? NULL : mirror_get(call->mirror, SERVER_HOST, host);
    Rs__NovaAggregate          *a = change(call, &record);

    if (a == NULL)
        return call->status;
    if (known == NULL)
        return rest_fail(call, 404, "Compute host %.255s could not be found.", host);
    if (texts_have(a->hosts, a->n_hosts, host))
        return rest_fail(call, 409, "Aggregate %s already has host %s.", a->id, host);
    if (zone_of(a) && check_zone(call, a, host, zone_of(a), 409))
        return call->status;
    if (texts_add(call->arena, &a->hosts, &a->n_hosts, host) || change_provider(call, a, known, true))
        return -ENOMEM;
    if (zone_of(a))
        set_zone(call, a, host, zone_of(a));
    txn_replace(call->txn, record, &a->base);
    return answer(call, a);
}

static int aggregate_remove_host(struct rest_call *call)
{
    const char                 *host = rest_text(call, "host");
    const struct mirror_record *record;
    Rs__NovaAggregate          *a = change(call, &record);

    if (a == NULL)
        return call->status;
    if (!texts_have(a->hosts, a->n_hosts, host))
        return rest_fail(call, 404, "Cannot remove host %.255s in aggregate %s", host, a->id);
    if (zone_of(a) && check_zone(call, a, host, NULL, 409))
        return call->status;
    texts_drop(a->hosts, &a->n_hosts, host);
    if (zone_of(a))
        set_zone(call, a, host, NULL);
    if (change_provider(call, a, mirror_get(call->mirror, SERVER_HOST, host), false))
        return -ENOMEM;
    txn_replace(call->txn, record, &a->base);
    return answer(call, a);
}

void aggregate_forget_host(struct rest_call *call, const char *host)
{
    for (const struct mirror_record *r = call->mirror->first[AGGREGATE]; r; r = r->after) {
        Rs__NovaAggregate *a = texts_have(AGGREGATE_OF(r)->hosts, AGGREGATE_OF(r)->n_hosts, host) ? rest_copy(call, r) : NULL;
        if (a) {
            texts_drop(a->hosts, &a->n_hosts, host);
            txn_replace(call->txn, r, &a->base);
        }
    }
}

/* Since 2.81: hosts may fetch images before they need them. Here they read them from the cluster, so they have them all. */
static int aggregate_images(struct rest_call *call)
{
    const json_t *images = json_object_get(call->root, "cache"), *image;
    json_t       *seen;
    size_t        i;

    if (named(call) == NULL)
        return call->status;
    if (!json_is_array(images) || json_array_size(images) == 0 || json_object_size(call->root) != 1)
        return rest_fail(call, 400, "Invalid input for field/attribute cache. It is not a list of images");
    seen = json_object();
    json_array_foreach (images, i, image) {
        const char *id = json_string_value(json_object_get(image, "id"));
        if (id == NULL || json_object_size(image) != 1 || !uuid_parse(slice_str(id), NULL))
            rest_fail(call, 400, "Invalid input for field/attribute id. It is not a 'uuid'");
        else if (json_object_get(seen, id))
            rest_fail(call, 400, "Duplicate images in request");
        else
            json_object_set_new(seen, id, json_true());
        if (call->status)
            break;
    }
    json_decref(seen);
    return call->status;
}
static const struct rest_object images_body = { .open = true };

#define NAME "os_compute_api:os-aggregates:"
static const struct rest_route routes[] = {
    { NAME "index", "GET", "/os-aggregates", POLICY_ADMIN, aggregate_list, .status = 200 },
    { NAME "create", "POST", "/os-aggregates", POLICY_ADMIN, aggregate_create, 200, "aggregate", &create_body, 0, 0 },
    { NAME "show", "GET", "/os-aggregates/{id}", POLICY_ADMIN, aggregate_show, .status = 200 },
    { NAME "update", "PUT", "/os-aggregates/{id}", POLICY_ADMIN, aggregate_update, 200, "aggregate", &update_body, 0, 0 },
    { NAME "delete", "DELETE", "/os-aggregates/{id}", POLICY_ADMIN, aggregate_delete, .status = 200 },
    { NAME "add_host", "POST", "/os-aggregates/{id}/action", POLICY_ADMIN, aggregate_add_host, 200, "add_host", &host_body, 0, 0 },
    { NAME "remove_host", "POST", "/os-aggregates/{id}/action", POLICY_ADMIN, aggregate_remove_host, 200, "remove_host", &host_body, 0, 0 },
    { "compute:aggregates:images", "POST", "/os-aggregates/{id}/images", POLICY_ADMIN, aggregate_images, 202, NULL, &images_body, 81, 0 },
    { NAME "set_metadata", "POST", "/os-aggregates/{id}/action", POLICY_ADMIN, aggregate_metadata, 200, "set_metadata", &metadata_body, 0, 0 },
};
const struct rest_routes nova_aggregate_routes = { routes, REST_COUNT(routes) };
