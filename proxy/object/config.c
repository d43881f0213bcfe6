/* proxy/object/config.c - a container's configuration row: what a change makes of it, and its moves between LIVE,
 * SEALED and DEAD (object.h). Documents are a dialect's and opaque here; versioning and object lock are understood,
 * since the object service enforces them:
 *
 *   versioning   OFF --> ENABLED <--> SUSPENDED; never OFF again
 *   lock         once on it stays on, and so does versioning */
#include "base/change.h"
#include "proxy/object/guard.h"
#include "proxy/object/replication.h"
#include "proxy/object/service.h"
#include "storage/row/row_bind.h"

static int documents_merge(Rs__ContainerConfig *config, const struct config_changes *changes, struct arena *arena,
                           struct error *err)
{
    size_t total = 0;
    int    rc;

    for (uint32_t i = 0; i < changes->document_count; i++)
        if (changes->documents[i].value.size > DOCUMENT_BYTES_MAX)
            return error_set(err, -E_LIMIT, "a document of a container has at most %d bytes", DOCUMENT_BYTES_MAX);
    rc = items_merge(config->documents, config->n_documents, changes->documents, changes->document_count, arena,
                     &config->documents, &config->n_documents, err);
    for (size_t i = 0; rc == 0 && i < config->n_documents; i++)
        total += config->documents[i]->name.len + config->documents[i]->value.len;
    if (rc == 0 && total > DOCUMENTS_BYTES_MAX)
        return error_set(err, -E_LIMIT, "all documents of a container have at most %d bytes", DOCUMENTS_BYTES_MAX);
    return rc;
}

static int protection_change(Rs__ContainerConfig *config, const struct config_changes *changes, bool creating,
                             struct error *err)
{
    enum versioning versioning = changes->versioning ? *changes->versioning : (enum versioning)config->versioning;

    if (versioning == VERSIONING_OFF && config->versioning != VERSIONING_OFF)
        return error_set(err, -EINVAL, "versioning can be suspended, but not undone");
    if (changes->lock && creating)
        versioning = VERSIONING_ENABLED;
    if ((changes->lock || config->lock) && versioning != VERSIONING_ENABLED)
        return error_set(err, -E_CONFLICT, "object lock needs versioning");
    config->versioning = versioning;
    if (changes->lock) {
        config->lock = true;
        config->lock_mode = changes->lock->mode;
        config->lock_days = changes->lock->days;
        config->lock_years = changes->lock->years;
    }
    return 0;
}

/* Replication follows versions, and container sync names. */
static int replication_fits(Rs__ContainerConfig *config, struct error *err)
{
    const struct container container = { .config = config };

    if (container_document(&container, REPLICATION_DOCUMENT).size && config->versioning != VERSIONING_ENABLED)
        return error_set(err, -E_CONFLICT, "a bucket with a replication configuration needs versioning");
    if (container_document(&container, SYNC_TO_DOCUMENT).size && config->versioning != VERSIONING_OFF)
        return error_set(err, -E_CONFLICT, "a container cannot have both X-Container-Sync-To and object versioning");
    return 0;
}

int config_apply(Rs__ContainerConfig *config, const struct config_changes *changes, bool creating,
                 struct arena *arena, struct error *err)
{
    int rc;

    if (!changes)
        return 0;
    if (changes->read_acl)
        config->read_acl = pb_data(*changes->read_acl);
    if (changes->write_acl)
        config->write_acl = pb_data(*changes->write_acl);
    if (changes->data_policy)
        config->data_policy = changes->data_policy->index + 1u;
    if (creating && changes->domain.size)
        config->domain = pb_data(changes->domain);
    rc = changes->read_acl ? guard_check_list(config, *changes->read_acl, err) : 0;
    if (rc == 0 && changes->write_acl)
        rc = guard_check_list(config, *changes->write_acl, err);
    if (rc == 0)
        rc = protection_change(config, changes, creating, err);
    if (rc == 0)
        rc = documents_merge(config, changes, arena, err);
    if (rc == 0)
        rc = replication_fits(config, err);
    if (rc == 0)
        rc = meta_merge(config->meta, config->n_meta, changes->meta, changes->meta_count, arena, &config->meta,
                        &config->n_meta, err);
    return rc;
}

int settings_differ(const struct row_state *now, const ProtobufCMessage *settings, struct arena *arena)
{
    struct slice packed = record_pack(arena, settings);

    return now->exists && packed.data && slice_equal(packed, pb_slice(now->value->meta)) ? -EALREADY : 0;
}

void settings_propose(struct slice kind, struct slice name, const struct row_state *now, const ProtobufCMessage *next,
                      struct arena *arena)
{
    if (!change_watcher())
        return;
    change_forget();   /* A decision can be made several times. */
    change_propose(&(struct record_change) {
        .kind = kind, .id = name, .after = next,
        .before = now->exists ? record_unpack(arena, next->descriptor, pb_slice(now->value->meta)) : NULL });
}

WAITS int settings_update(struct object_service *s, const struct shard *shard, row_decide decide, void *ctx,
                          int64_t deadline, struct arena *arena, struct error *err)
{
    struct row_state now;
    Rs__RowValue    *next;
    int              rc = row_read(s->options.rows, shard, SLICE_NONE, ROW_META, deadline, arena, &now, err);

    if (rc == 0)
        rc = decide(ctx, &now, arena, &next, err);
    if (rc == 0)
        rc = row_update(s->options.rows, shard, SLICE_NONE, decide, ctx, deadline, arena, NULL, NULL, err);
    change_settle(rc == -EALREADY ? 0 : rc);   /* After a proposal, that can be the work of an earlier attempt. */
    if (rc == -EALREADY && err)
        err->code = 0;
    return rc == -EALREADY ? 0 : rc;
}

static int config_change(Rs__ContainerConfig *config, const struct config_edit *edit, const struct row_state *now,
                         struct arena *arena, struct error *err)
{
    if (config->state != RS__CONTAINER_CONFIG__STATE__LIVE)
        return error_set(err, -E_CONFLICT, "the container is being deleted");
    int rc = config_apply(config, edit->changes, false, arena, err);
    if (rc == 0)
        rc = settings_differ(now, &config->base, arena);
    if (rc == 0 && !(edit->changes && edit->changes->data_policy))
        config->modified_us = edit->now_us;
    return rc;
}

static int config_move(Rs__ContainerConfig *config, const struct config_edit *edit, bool expected, struct error *err)
{
    bool sealed = config->state == RS__CONTAINER_CONFIG__STATE__SEALED;

    if (edit->kind == EDIT_SEAL) {
        /* A younger seal has a deleter at work; an older one's is taken over. */
        if (sealed && edit->now_us < config->state_us + CONTAINER_SEAL_TIMEOUT_MS * UINT64_C(1000))
            return error_set(err, -E_CONFLICT, "the container is being deleted");
        config->state = RS__CONTAINER_CONFIG__STATE__SEALED;
    } else if (!sealed || !expected) {
        return error_set(err, -E_CONFLICT, "the container's state changed");
    } else if (edit->kind == EDIT_UNSEAL) {
        config->state = RS__CONTAINER_CONFIG__STATE__LIVE;
    } else {
        /* What stays of a deleted container: its names are needed to finish the deletion. */
        config->state = RS__CONTAINER_CONFIG__STATE__DEAD;
        config->n_meta = config->n_documents = 0;
        config->read_acl = config->write_acl = pb_data(SLICE_NONE);
    }
    config->state_us = edit->now_us;
    return 0;
}

int config_value(const Rs__ContainerConfig *config, struct arena *arena, Rs__RowValue **ret_value,
                 struct error *err)
{
    struct slice  meta = record_pack(arena, &config->base);
    Rs__RowValue *value = arena_new(arena, Rs__RowValue);

    if (!meta.data || !value)
        return error_set(err, -ENOMEM, "the container's configuration is too large");
    rs__row_value__init(value);
    value->meta = pb_data(meta);
    value->size = config->state != RS__CONTAINER_CONFIG__STATE__LIVE;   /* Replicas refuse object writes. */
    *ret_value = value;
    return 0;
}

static int config_decide(void *ctx, const struct row_state *now, struct arena *arena, Rs__RowValue **ret_value,
                         struct error *err)
{
    const struct config_edit *edit = ctx;
    Rs__ContainerConfig      *config;
    int                       rc;

    if (!now->exists)
        return error_set(err, -ENOENT, "there is no such container");
    config = RECORD_UNPACK(arena, rs__container_config, pb_slice(now->value->meta));
    if (!config)
        return error_set(err, -E_CORRUPT, "the container's configuration can't be read");
    if (config->state == RS__CONTAINER_CONFIG__STATE__DEAD)
        return error_set(err, -ENOENT, "there is no such container");
    if (edit->kind == EDIT_CHANGE)
        rc = config_change(config, edit, now, arena, err);
    else
        rc = config_move(config, edit, row_config_same(now, edit->expect), err);
    if (rc == 0 && edit->kind == EDIT_CHANGE)
        settings_propose(SLICE("bucket"), pb_slice(config->name), now, &config->base, arena);
    return rc ? rc : config_value(config, arena, ret_value, err);
}

WAITS int config_update(struct object_service *s, const uint8_t *id, const struct policy *policy,
                        struct config_edit *edit, int64_t deadline, struct ballot *ret_ballot, struct error *err)
{
    struct arena arena;
    struct held  held;
    int          rc = held_container(s, id, policy, (struct ballot) { 0, 0 }, &held, err);

    if (rc)
        return rc;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    edit->now_us = service_now_us(s);
    if (edit->kind == EDIT_CHANGE) {
        rc = settings_update(s, &held.shard, config_decide, edit, deadline, &arena, err);
        /* Also if nothing was written: an earlier request may have made the change, and failed before it bound. */
        rc = rc ? rc : row_bind(s->options.rows, &held.shard, deadline, err);
    } else {
        rc = row_update(s->options.rows, &held.shard, SLICE_NONE, config_decide, edit, deadline, &arena, NULL, ret_ballot, err);
    }
    held_drop(&held);
    arena_done(&arena);
    return rc;
}

struct slice container_document(const struct container *container, struct slice name)
{
    const Rs__ContainerConfig *config = container->config;

    for (size_t i = 0; i < config->n_documents; i++)
        if (slice_equal(pb_slice(config->documents[i]->name), name))
            return pb_slice(config->documents[i]->value);
    return SLICE_NONE;
}

/* What stands between <name> and </name> in a document as we write it; data NULL: it is not there. */
static struct slice element(struct slice document, const char *open, const char *close)
{
    size_t         size = strlen(open);
    const uint8_t *at = memmem(document.data, document.size, open, size), *end;

    if (!at)
        return SLICE_NONE;
    document = slice_from(document, (size_t)(at - document.data) + size);
    end = memmem(document.data, document.size, close, strlen(close));
    return end ? slice_of(document.data, (size_t)(end - document.data)) : SLICE_NONE;
}

static bool must_encrypt(const struct container *container)
{
    const struct object_service_options *o = container->service ? &container->service->options : NULL;

    return o && o->must_encrypt && o->must_encrypt(o->must_encrypt_ctx, container->account);
}

struct default_encryption container_encryption(const struct container *container)
{
    struct slice              document = container_document(container, SLICE("encryption")), algorithm;
    struct default_encryption e = { .kind = must_encrypt(container) ? ENCRYPTION_S3 : ENCRYPTION_NONE };

    if (!document.size)
        return e;
    algorithm = element(document, "<SSEAlgorithm>", "</SSEAlgorithm>");
    if (slice_equal(algorithm, SLICE("AES256")))
        e.kind = ENCRYPTION_S3;
    if (slice_equal(algorithm, SLICE("aws:kms"))) {
        e.kind = ENCRYPTION_KMS;
        e.key_id = element(document, "<KMSMasterKeyID>", "</KMSMasterKeyID>");
        e.bucket_key = slice_equal(element(document, "<BucketKeyEnabled>", "</BucketKeyEnabled>"), SLICE("true"));
    }
    return e;
}
