/* Events of bucket notifications; see event.h. */
#include "proxy/object/event.h"

#include <assert.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/bytes.h"
#include "base/counter.h"
#include "proxy/object/manifest.h"
#include "proxy/object/version.h"
#include "storage/row/row_settle.h"

COUNTER(s3_events_queued, "Bucket notification events that were stored for delivery.");
COUNTER(s3_events_refused, "Changes that were refused because a notification target's backlog was full.");
COUNTER(s3_events_dropped,
        "Events of reads that were dropped because their queue was half full or unavailable.");

enum {
    STEP_MS = 10000,     /* For the rows of one change's events. */
    LATE_WRITE_S = 60,   /* How long after its deadline a write may still land. */
    KEY_AGE_MAX_S = 10,  /* A slower change's event gets a new key, as deliverers have passed the old one. */
    VERSIONS_SOUGHT = 64 /* Newest versions of a name among which an unconfirmed one is looked for. */
};

const char *const event_type_names[EVENT_TYPES] = {
    [EVENT_PUT] = "ObjectCreated:Put",
    [EVENT_POST] = "ObjectCreated:Post",
    [EVENT_COPY] = "ObjectCreated:Copy",
    [EVENT_COMPLETE] = "ObjectCreated:CompleteMultipartUpload",
    [EVENT_DELETE] = "ObjectRemoved:Delete",
    [EVENT_MARKER] = "ObjectRemoved:DeleteMarkerCreated",
    [EVENT_EXPIRY_DELETE] = "LifecycleExpiration:Delete",
    [EVENT_EXPIRY_MARKER] = "LifecycleExpiration:DeleteMarkerCreated",
    [EVENT_TRANSITION] = "LifecycleTransition",
    [EVENT_TAGS_PUT] = "ObjectTagging:Put",
    [EVENT_TAGS_DELETE] = "ObjectTagging:Delete",
    [EVENT_ACL_PUT] = "ObjectAcl:Put",
    [EVENT_GET] = "ObjectAccessed:Get",
    [EVENT_HEAD] = "ObjectAccessed:Head",
};

static bool is_creation(enum event_type type)
{
    return type <= EVENT_COMPLETE;
}

static bool is_marker(enum event_type type)
{
    return type == EVENT_MARKER || type == EVENT_EXPIRY_MARKER;
}

static bool is_deletion(enum event_type type)
{
    return type == EVENT_DELETE || type == EVENT_EXPIRY_DELETE;
}

enum event_type event_deletion_type(const struct container *container, const struct object_deletion *deletion)
{
    bool marker = !deletion->version.given && container->config->versioning != VERSIONING_OFF;

    if (deletion->by_lifecycle)
        return marker ? EVENT_EXPIRY_MARKER : EVENT_EXPIRY_DELETE;
    return marker ? EVENT_MARKER : EVENT_DELETE;
}

/* --- Requests --- */

void event_origin_add(struct event_queues *queues, struct event_origin *origin)
{
    origin->next = queues->origins;
    origin->link = &queues->origins;
    if (origin->next)
        origin->next->link = &origin->next;
    queues->origins = origin;
}

void event_origin_remove(struct event_origin *origin)
{
    *origin->link = origin->next;
    if (origin->next)
        origin->next->link = origin->link;
}

static struct event_cause current_cause(const struct event_queues *queues)
{
    struct event_cause cause = {.created = EVENT_PUT, .principal = SLICE("s3.amazonaws.com")};
    const struct event_origin *origin = queues->origins;

    while (origin && strcmp(origin->request_id, task_trace()) != 0)
        origin = origin->next;
    if (origin)
        origin->describe(origin->ctx, &cause);
    return cause;
}

/* --- What an event says --- */

struct event_change {
    struct event_queues *queues;
    struct arena arena;
    struct event_cause cause;
    Rs__Event event;
    Rs__EventIntent intent;
    struct event_key key; /* The same in each queue. */
    bool versioned;
    uint64_t stored;                               /* Row size of the object that is edited. */
    const Rs__EventRule *rules[EVENT_TARGETS_MAX]; /* That want it; no two have the same target. */
    uint32_t rule_count, written;
};

static bool rule_wants(const Rs__EventRule *rule, enum event_type type, struct slice name)
{
    return (rule->types >> type & 1) && slice_starts(name, pb_slice(rule->prefix)) &&
           event_name_ends(name, pb_slice(rule->suffix));
}

static struct event_change *change_free(struct event_change *change)
{
    arena_done(&change->arena);
    free(change);
    return NULL;
}

static struct slice rules_document(const Rs__ContainerConfig *config)
{
    for (size_t i = 0; i < config->n_documents; i++)
        if (slice_equal(pb_slice(config->documents[i]->name), EVENT_RULES_DOCUMENT))
            return pb_slice(config->documents[i]->value);
    return SLICE_NONE;
}

/* NULL without an error: no rule wants it. Borrows 'config' and 'name'. */
static int change_new(struct event_queues *queues, const Rs__ContainerConfig *config, struct slice name,
                      enum event_type type, struct event_change **ret_change)
{
    struct slice document = queues ? rules_document(config) : SLICE_NONE;

    *ret_change = NULL;
    if (document.size == 0)
        return 0;
    struct event_change *change = malloc(sizeof *change);
    if (!change)
        return -ENOMEM;
    *change = (struct event_change){.queues = queues,
                                    .cause = current_cause(queues),
                                    .event = RS__EVENT__INIT,
                                    .intent = RS__EVENT_INTENT__INIT,
                                    .versioned = config->versioning != VERSIONING_OFF};
    arena_init(&change->arena, ARENA_LIMIT_DEFAULT);
    if (type == EVENT_PUT)
        type = change->cause.created;
    const Rs__EventRules *rules = record_unpack(&change->arena, &rs__event_rules__descriptor, document);
    for (size_t i = 0; rules && i < rules->n_rules && change->rule_count < EVENT_TARGETS_MAX; i++)
        if (rule_wants(rules->rules[i], type, name))
            change->rules[change->rule_count++] = rules->rules[i];
    if (change->rule_count == 0) {
        int rc = rules ? 0 : -ENOMEM;
        change_free(change);
        return rc;
    }
    Rs__Event *event = &change->event;
    event->type = type;
    event->time_us = event->sequencer = event_now_us(queues);
    event->account = config->account;
    event->bucket = config->name;
    event->key = pb_data(name);
    event->principal = pb_data(change->cause.principal);
    event->address = change->cause.address;
    event->request = (char *)task_trace();
    event->node = queues->node;
    event->process = queues->process;
    *ret_change = change;
    return 0;
}

static int describe_version(Rs__Event *event, const Rs__ObjectMeta *meta, uint64_t stored, bool versioned,
                            struct arena *arena)
{
    char *version = arena_alloc(arena, VERSION_TEXT_MAX + 1), hex[33];
    struct slice etag;

    if (!version)
        return -ENOMEM;
    if (versioned)
        event->version = pb_data(version_text(meta, version));
    if ((is_creation(event->type) || is_marker(event->type)) && meta->version.len == VERSION_BYTES)
        event->sequencer = get_u64be(meta->version.data); /* Grows with each version of a name. */
    else if (event->type == EVENT_COMPLETE)
        event->sequencer = meta->modified_us; /* The same when the request is repeated. */
    if (is_deletion(event->type) || meta->delete_marker)
        return 0;
    object_etag(meta, hex, &etag);
    event->etag =
        pb_data(slice_str(arena_printf(arena, "%.*s%s", SLICE_ARG(etag), meta->manifest ? "-N" : "")));
    event->size = manifest_size_shown(meta, stored);
    if (event->type == EVENT_TRANSITION)
        event->storage_class = meta->storage_class;
    return event->etag.data ? 0 : -ENOMEM;
}

/* Of what this kind of edit changes. */
static int edited_hash(enum event_type type, const Rs__ObjectMeta *meta, struct arena *arena,
                       uint64_t *ret_hash)
{
    Rs__ObjectMeta part = RS__OBJECT_META__INIT;

    part.modified_us = meta->modified_us;
    if (type == EVENT_TRANSITION) {
        part.storage_class = meta->storage_class;
    } else if (type == EVENT_ACL_PUT) {
        part.acl = meta->acl;
    } else {
        part.tags = meta->tags;
        part.n_tags = meta->n_tags;
    }
    struct slice packed = record_pack(arena, &part.base);
    if (!packed.data)
        return -ENOMEM;
    *ret_hash = XXH3_64bits(packed.data, packed.size);
    return 0;
}

/* --- Intents and events in the queues --- */

static int64_t step_deadline(const struct event_change *change)
{
    return env_now(change->queues->env) + STEP_MS * NS_PER_MS;
}

static struct event_key new_key(struct event_queues *queues)
{
    return event_key_at(event_now_us(queues), env_random64(queues->env));
}

WAITS static int put_for(struct event_change *change, const Rs__EventRule *rule, const struct event_key *key,
                         struct error *err)
{
    struct event_queues *queues = change->queues;

    change->event.rule = rule->id;
    change->event.minio = rule->minio;
    int rc = event_queue_put(queues, rule->target, key, &change->event, step_deadline(change), err);
    if (rc || change->event.intent)
        return rc;
    counter_inc(s3_events_queued);
    event_queue_tell(queues, rule->target, key, &change->event);
    return 0;
}

/* What stays is erased when it is abandoned. */
WAITS static void withdraw(struct event_change *change)
{
    for (uint32_t i = 0; i < change->written; i++)
        (void)event_queue_erase(change->queues, change->rules[i]->target, &change->key, NULL,
                                step_deadline(change));
}

WAITS static int announce(struct event_change *change, const uint8_t container[SHARD_ID_BYTES],
                          int64_t deadline, struct error *err)
{
    struct event_queues *queues = change->queues;
    int64_t left_ns = deadline - env_now(queues->env);
    int rc = 0;

    change->intent.abandon_us = event_now_us(queues) + (uint64_t)(left_ns > 0 ? left_ns / NS_PER_US : 0) +
                                LATE_WRITE_S * UINT64_C(1000000);
    change->intent.container = pb_data(slice_of(container, SHARD_ID_BYTES));
    change->event.intent = &change->intent;
    for (uint32_t i = 0; rc == 0 && i < change->rule_count; i++)
        rc = event_queue_admit(queues, change->rules[i]->target, 100, step_deadline(change), err);
    if (rc == -ENOBUFS)
        counter_inc(s3_events_refused);
    change->key = new_key(queues);
    while (rc == 0 && change->written < change->rule_count)
        rc = put_for(change, change->rules[change->written++], &change->key, err);
    if (rc) {
        withdraw(change);
        return rc == -E_UNSURE ? -E_UNAVAILABLE : rc; /* The object is certainly as it was. */
    }
    change->event.sequencer = event_now_us(queues);
    return 0;
}

WAITS static int confirm(struct event_change *change, struct error *err)
{
    uint64_t now_us = event_now_us(change->queues);
    bool slow = now_us > event_key_time(&change->key) + KEY_AGE_MAX_S * UINT64_C(1000000);
    struct event_key key = slow ? new_key(change->queues) : change->key;

    change->event.intent = NULL;
    change->event.time_us = now_us;
    for (uint32_t i = 0; i < change->rule_count; i++) {
        int rc = put_for(change, change->rules[i], &key, err);
        if (rc)
            return rc;
    }
    if (slow)
        withdraw(change);
    return 0;
}

/* A deletion or an edit is later recognised by how the object differs from this. */
WAITS static int note_before(struct event_change *change, struct object_service *service,
                             struct container *container, const struct version_ref *version, int64_t deadline,
                             struct error *err)
{
    struct object object = {0};
    char *text = arena_alloc(&change->arena, VERSION_TEXT_MAX + 1);
    int rc = object_read_version(service, container, pb_slice(change->event.key), version, ROW_META, deadline,
                                 &change->arena, &object, err);

    if (rc && rc != -ENOENT)
        return rc;
    if (!object.meta || (rc && !object.meta->delete_marker))
        return 0;
    if (!text)
        return -ENOMEM;
    if (change->versioned)
        change->intent.version = pb_data(version_text(object.meta, text));
    change->intent.modified_us = object.meta->modified_us;
    change->stored = object.value->size;
    return edited_hash(change->event.type, object.meta, &change->arena, &change->intent.before);
}

bool event_is_wanted(struct object_service *service, const struct container *container, struct slice name,
                     enum event_type type)
{
    struct event_change *change;

    if (change_new(service->options.events, container->config, name, type, &change))
        return true;
    if (!change)
        return false;
    change_free(change);
    return true;
}

int event_begin(struct object_service *service, struct container *container, struct slice name,
                const struct event_subject *subject, int64_t deadline, struct event_change **ret_change,
                struct error *err)
{
    struct event_change *change;
    int rc = change_new(service->options.events, container->config, name, subject->type, &change);

    *ret_change = NULL;
    if (rc || !change)
        return rc;
    change->intent.modified_us = subject->modified_us;
    if (subject->upload)
        change->intent.upload = pb_data(slice_of(subject->upload, UPLOAD_ID_BYTES));
    if (!is_creation(subject->type) && !is_marker(subject->type))
        rc = note_before(change, service, container, subject->version, deadline, err);
    if (rc == 0)
        rc = announce(change, container->shard.id, deadline, err);
    *ret_change = rc ? change_free(change) : change;
    return rc;
}

static bool certainly_failed(int result)
{
    return result == -E_STALE || result == -E_CORRUPT || result == -EDQUOT || error_http(result) < 500;
}

int event_end(struct event_change *change, int result, const Rs__ObjectMeta *meta, uint64_t stored,
              struct error *err)
{
    if (!change)
        return result;
    if (result) {
        if (certainly_failed(result))
            withdraw(change);
        change_free(change);
        return result;
    }
    int rc = 0;
    if (meta)
        rc = describe_version(&change->event, meta, is_creation(change->event.type) ? stored : change->stored,
                              change->versioned, &change->arena);
    if (rc == 0)
        rc = confirm(change, err);
    change_free(change);
    return rc ? error_set(err, -E_UNSURE, "the change was made, but its event is not stored yet") : 0;
}

void event_note_read(struct object_service *service, const struct container *container, struct slice name,
                     enum event_type type, const struct object *object)
{
    struct event_change *change;

    assert(type == EVENT_GET || type == EVENT_HEAD);
    if (change_new(service->options.events, container->config, name, type, &change) || !change)
        return;
    struct event_key key = new_key(change->queues);
    int rc = describe_version(&change->event, object->meta, object->value->size, change->versioned,
                              &change->arena);
    for (uint32_t i = 0; i < change->rule_count; i++)
        if (rc ||
            event_queue_admit(change->queues, change->rules[i]->target, 50, step_deadline(change), NULL) ||
            put_for(change, change->rules[i], &key, NULL))
            counter_inc(s3_events_dropped);
    change_free(change);
}

/* --- Expiry by X-Delete-At, which also runs on nodes without an object service --- */

WAITS static int read_record(struct event_queues *queues, const struct shard *shard, struct slice name,
                             const ProtobufCMessageDescriptor *type, int64_t deadline, struct arena *arena,
                             struct ballot *ret_ballot, void **ret_record)
{
    struct row_state row;
    int rc = row_read(queues->rows, shard, name, ROW_META, deadline, arena, &row, NULL);

    if (rc)
        return rc;
    *ret_ballot = row.ballot;
    *ret_record = row.exists ? record_unpack(arena, type, pb_slice(row.value->meta)) : NULL;
    return row.exists && !*ret_record ? -E_CORRUPT : 0;
}

/* Frees 'change'. object_expire() also succeeds when it had nothing to do, so the row has to tell. */
WAITS static int expire_announced(struct event_change *change, struct object_service *service,
                                  const struct shard *shard, struct slice name, struct ballot ballot,
                                  int64_t deadline)
{
    struct event_queues *queues = change->queues;
    struct ballot now;
    void *found = NULL;
    int rc = read_record(queues, shard, name, &rs__object_meta__descriptor, deadline, &change->arena, &now,
                         &found);

    if (rc || !found || ballot_compare(now, ballot) != 0) {
        change_free(change);
        return rc;
    }
    change->intent.modified_us = ((const Rs__ObjectMeta *)found)->modified_us;
    rc = announce(change, shard->id, deadline, NULL);
    if (rc) {
        change_free(change);
        return rc;
    }
    rc = object_expire(service, queues->rows, shard, name, ballot, deadline);
    if (rc == 0)
        rc = read_record(queues, shard, name, &rs__object_meta__descriptor, deadline, &change->arena, &now,
                         &found);
    const Rs__ObjectMeta *meta = found;
    if (rc == 0 && meta && !meta->delete_marker)
        rc = -E_CONDITION;
    rc = event_end(change, rc, meta, 0, NULL);
    return rc == -E_CONDITION ? 0 : rc;
}

bool event_deletes_plainly(const Rs__ContainerConfig *config)
{
    return config->versioning == VERSIONING_OFF && rules_document(config).size == 0;
}

bool event_expires_plainly(struct event_queues *queues, struct shard *io_shard, int64_t deadline)
{
    struct ballot ballot;
    struct arena arena;
    void *found = NULL;

    arena_init(&arena, CONTAINER_ARENA_MAX);
    int rc = read_record(queues, io_shard, SLICE_NONE, &rs__container_config__descriptor, deadline, &arena,
                         &ballot, &found);
    bool plain = rc == 0 && found && event_deletes_plainly(found);
    arena_done(&arena);
    if (plain)
        io_shard->config = ballot;
    return plain;
}

int event_expire(struct event_queues *queues, struct object_service *service, const struct shard *shard,
                 struct slice name, struct ballot ballot, int64_t deadline)
{
    struct event_change *change = NULL;
    struct ballot unused;
    struct arena arena;
    void *found = NULL;

    arena_init(&arena, CONTAINER_ARENA_MAX);
    int rc = read_record(queues, shard, SLICE_NONE, &rs__container_config__descriptor, deadline, &arena,
                         &unused, &found);
    const Rs__ContainerConfig *config = found;
    bool versioned = config && config->versioning != VERSIONING_OFF;
    if (rc == 0 && config && (service || !versioned))
        rc = change_new(queues, config, name, versioned ? EVENT_EXPIRY_MARKER : EVENT_EXPIRY_DELETE, &change);
    if (change)
        rc = expire_announced(change, service, shard, name, ballot, deadline);
    else if (rc == 0)
        rc = object_expire(service, queues->rows, shard, name, ballot, deadline);
    arena_done(&arena);
    return rc;
}

/* --- Intents whose writer did not come back --- */

static bool was_made_by(const Rs__ObjectMeta *meta, const Rs__Event *event)
{
    if (is_marker(event->type))
        return meta->delete_marker && meta->modified_us >= event->time_us;
    if (event->type == EVENT_COMPLETE)
        return slice_equal(meta_first_upload(meta), pb_slice(event->intent->upload));
    return !meta->delete_marker && meta->modified_us == event->intent->modified_us;
}

WAITS static int find_made(struct object_service *service, struct container *container, Rs__Event *event,
                           int64_t deadline, struct arena *arena)
{
    struct version_range range = {.prefix = pb_slice(event->key), .limit = VERSIONS_SOUGHT};
    struct version_page page;
    int rc = object_list_versions(service, container, &range, deadline, arena, &page, NULL);

    if (rc)
        return rc;
    for (uint32_t i = 0; i < page.count && slice_equal(page.items[i].name, range.prefix); i++)
        if (was_made_by(page.items[i].meta, event))
            return describe_version(event, page.items[i].meta, page.items[i].stored,
                                    container->config->versioning != VERSIONING_OFF, arena);
    return -ENOENT;
}

WAITS static int find_changed(struct object_service *service, struct container *container, Rs__Event *event,
                              int64_t deadline, struct arena *arena)
{
    const Rs__EventIntent *intent = event->intent;
    struct version_ref version;
    struct object object = {0};
    uint64_t hash;

    if (intent->modified_us == 0 || version_parse(pb_slice(intent->version), &version))
        return -ENOENT;
    int rc = object_read_version(service, container, pb_slice(event->key), &version, ROW_META, deadline,
                                 arena, &object, NULL);
    if (rc && rc != -ENOENT)
        return rc;
    if (is_deletion(event->type)) {
        event->version = intent->version;
        return object.meta ? -ENOENT : 0;
    }
    if (rc || object.meta->modified_us != intent->modified_us ||
        (event->type == EVENT_TAGS_DELETE && object.meta->n_tags))
        return -ENOENT;
    rc = edited_hash(event->type, object.meta, arena, &hash);
    if (rc)
        return rc;
    if (hash == intent->before)
        return -ENOENT;
    return describe_version(event, object.meta, object.value->size, intent->version.len > 0, arena);
}

WAITS static int find_change(struct object_service *service, struct container *container, Rs__Event *event,
                             int64_t deadline, struct arena *arena)
{
    if (is_creation(event->type) || is_marker(event->type))
        return find_made(service, container, event, deadline, arena);
    return find_changed(service, container, event, deadline, arena);
}

/* The row of an earlier version, if the intent names one that exists. */
WAITS static int settle_version(struct object_service *service, struct container *container,
                                const struct shard *shard, const Rs__Event *event, int64_t deadline,
                                struct arena *arena)
{
    struct object object = {0};
    struct version_ref version;
    struct row_name buffer;
    struct row_state row;
    struct slice name;

    if (version_parse(pb_slice(event->intent->version), &version) || !version.given)
        return 0;
    int rc = object_read(service, container, pb_slice(event->key), ROW_META, deadline, arena, &object, NULL);
    if (rc && rc != -ENOENT)
        return rc;
    if (!version_row(&(struct head){.meta = object.meta}, pb_slice(event->key), &version, &buffer, &name))
        return 0;
    rc = row_read(service->options.rows, shard, name, ROW_META, deadline, arena, &row, NULL);
    return rc || !row.exists ? rc : row_settle(service->options.rows, shard, name, deadline);
}

int event_settle(struct object_service *service, struct container *container, const Rs__Event *event,
                 int64_t deadline, struct arena *arena)
{
    struct held held;

    assert(event->intent);
    if (event->key.len == 0)
        return 0;
    int rc =
        held_container(service, container->shard.id, container->policy, container->shard.config, &held, NULL);
    if (rc)
        return rc;
    rc = row_settle(service->options.rows, &held.shard, pb_slice(event->key), deadline);
    if (rc == 0)
        rc = settle_version(service, container, &held.shard, event, deadline, arena);
    held_drop(&held);
    return rc;
}

WAITS static int find_for_good(struct object_service *service, struct container *container, Rs__Event *event,
                               bool abandoned, int64_t deadline, struct arena *arena)
{
    int rc = find_change(service, container, event, deadline, arena);

    if (rc != -ENOENT || !abandoned)
        return rc;
    rc = event_settle(service, container, event, deadline, arena);
    return rc ? rc : find_change(service, container, event, deadline, arena);
}

int event_resolve(struct object_service *service, Rs__Event *event, bool abandoned, int64_t deadline,
                  struct arena *arena)
{
    struct container *container;

    assert(event->intent);
    int rc = container_open(service, pb_slice(event->account), pb_slice(event->bucket), true, deadline,
                            &container, NULL);
    if (rc)
        return rc;
    if (!slice_equal(slice_of(container->shard.id, SHARD_ID_BYTES), pb_slice(event->intent->container)))
        rc = -ENOENT;
    else
        rc = find_for_good(service, container, event, abandoned, deadline, arena);
    container_unref(container);
    if (rc == 0)
        event->intent = NULL;
    return rc;
}
