/* proxy/block/api/backup_access.c - from a backup's record to its objects: the store, the key, and who may use a
 * target. */
#include <assert.h>

#include "control/recovery_key.h"
#include "identity/aws_signature.h"
#include "proxy/block/api/backup_private.h"
#include "proxy/kms/wrap.h"
#include "proxy/backup/target/target.h"
#include "proxy/backup/target/pool.h"

/* --- Keys. --- */

static int no_key_service(struct error *err)
{
    return error_set(err, -E_UNAVAILABLE, "the key service has not started");
}

int backup_key_wrap(struct cinder *cinder, const uint8_t key[BACKUP_KEY_BYTES], struct arena *arena,
                    ProtobufCBinaryData *ret, struct error *err)
{
    struct slice blob;

    if (cinder->kms == NULL)
        return no_key_service(err);
    int rc = kms_wrap(cinder->kms, KMS_FOR_BACKUPS, slice_of(key, BACKUP_KEY_BYTES), arena, &blob, err);
    if (rc == 0)
        *ret = (ProtobufCBinaryData){blob.size, (uint8_t *)(uintptr_t)blob.data};
    return rc;
}

int backup_key_unwrap(struct cinder *cinder, struct slice wrapped, uint8_t ret_key[BACKUP_KEY_BYTES],
                      struct error *err)
{
    struct arena arena;
    struct slice key;

    if (cinder->kms == NULL)
        return no_key_service(err);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = kms_unwrap(cinder->kms, KMS_FOR_BACKUPS, wrapped, &arena, &key, err);
    if (rc == 0) {
        assert(key.size == BACKUP_KEY_BYTES); /* Authenticated, and only backup_key_wrap() wraps. */
        memcpy(ret_key, key.data, key.size);
        explicit_bzero((void *)(uintptr_t)key.data, key.size);
    }
    arena_done(&arena);
    return rc;
}

int backup_key_derive(const struct recovery_sealer *sealer, struct slice series,
                      uint8_t ret_key[BACKUP_KEY_BYTES])
{
    char text[sizeof "volume-backup series " + UUID_TEXT_MAX];

    if (series.size >= UUID_TEXT_MAX)
        return -E_CORRUPT;
    snprintf(text, sizeof text, "volume-backup series %.*s", SLICE_ARG(series));
    hmac_sha256(slice_of(sealer->auth_key, sizeof sealer->auth_key), slice_str(text), ret_key);
    return 0;
}

/* --- Stores. --- */

static struct backups tools_of(const struct cinder *cinder)
{
    return (struct backups){
        .env = cinder->options.env, .disks = cinder->options.disks, .objects = cinder->options.objects};
}

int backup_access_open(struct cinder *cinder, const Rs__CinderBackup *b, struct backup_access *ret,
                       struct error *err)
{
    *ret = (struct backup_access){
        .tools = tools_of(cinder),
        .place = {slice_str(b->account), slice_str(b->container), slice_str(b->prefix), NULL},
    };
    if (!b->sealed)
        return 0;
    ret->place.key = ret->key;
    if (b->series_key.len == 0)
        return error_set(err, -ENOENT, "the backup was never made");
    if (b->target[0]) {
        ret->tools.target = target_pool_new(cinder->targets, cinder->options.env, b->target);
        if (ret->tools.target == NULL)
            return error_set(err, -ENOMEM, "no memory to reach a target");
    }
    return backup_key_unwrap(cinder, slice_of(b->series_key.data, b->series_key.len), ret->key, err);
}

void backup_access_close(struct backup_access *access)
{
    access->tools.target = target_pool_free(access->tools.target);
    explicit_bzero(access->key, sizeof access->key);
}

/* --- Targets. --- */

int backup_check_target(struct cinder *cinder, const char *target, const char *project,
                        struct recovery_sealer *ret_sealer, struct error *err)
{
    struct recovery_sealer sealer;

    if (target_authorize(cinder->targets, target, project, err))
        return err->code = -EINVAL;
    if (target_find(cinder->targets, target)->bucket[0] == '\0')
        return error_set(err, -EINVAL, "the target '%s' has no bucket for backups", target);
    int rc = recovery_sealer_load(cinder->options.control, ret_sealer ? ret_sealer : &sealer);
    explicit_bzero(&sealer, sizeof sealer);
    if (rc == -ENOENT)
        return error_set(err, -EINVAL,
                         "the cluster has no recovery key; an operator makes one with "
                         "`ringstack cluster recovery-key create`");
    return rc ? error_set(err, rc, "the recovery key cannot be read: %s", error_text(rc)) : 0;
}

int backup_target_list(struct rest_call *call)
{
    const struct targets *targets = cinder_of(call)->targets;
    json_t *list = json_array();

    for (const Rs__Target *t = target_next(targets, NULL); t; t = target_next(targets, t->name)) {
        if (t->bucket[0] && target_serves(t, call->project) && strcmp(t->name, CINDER_ZONE) != 0)
            json_array_append_new(list, json_pack("{s:s}", "name", t->name));
    }
    return rest_answer_one(call, "backup_targets", list);
}

/* --- Staged documents. Each carries its own key, so writing one again is harmless. --- */

struct stage {
    struct backup_access access;
    struct arena arena;
};

static int stage_open(struct cinder *cinder, const char *project, const char *id, struct stage *ret)
{
    arena_init(&ret->arena, ARENA_LIMIT_DEFAULT);
    ret->access = (struct backup_access){
        .tools = tools_of(cinder),
        .place = {slice_str(arena_printf(&ret->arena, "AUTH_%s", project)), SLICE(BACKUP_CONTAINER),
                  slice_str(arena_printf(&ret->arena, BACKUP_STAGED "%s", id)), ret->access.key},
    };
    return ret->access.place.account.data && ret->access.place.prefix.data ? 0 : -ENOMEM;
}

static int stage_close(struct stage *s, int rc)
{
    backup_access_close(&s->access);
    arena_done(&s->arena);
    return rc;
}

WAITS static int put_in_container(struct cinder *cinder, const char *project, const char *id,
                                  struct slice document, struct error *err)
{
    ProtobufCBinaryData wrapped = {0};
    struct stage s;
    int rc = stage_open(cinder, project, id, &s);

    env_random(cinder->options.env, s.access.key, sizeof s.access.key);
    if (rc == 0)
        rc = backup_key_wrap(cinder, s.access.key, &s.arena, &wrapped, err);
    if (rc == 0)
        rc = backup_document_write(&s.access.tools, &s.access.place, slice_of(wrapped.data, wrapped.len),
                                   document, err);
    return stage_close(&s, rc);
}

WAITS static int get_from_container(struct cinder *cinder, const Rs__CinderBackup *b, struct arena *arena,
                                    struct slice *ret, struct error *err)
{
    struct slice wrapped = SLICE_NONE;
    struct stage s;
    int rc = stage_open(cinder, b->project_id, b->id, &s);

    if (rc == 0)
        rc = backup_wrapped_key(&s.access.tools, &s.access.place, true, &s.arena, &wrapped, err);
    if (rc == 0)
        rc = backup_key_unwrap(cinder, wrapped, s.access.key, err);
    if (rc == 0)
        rc = backup_document_read(&s.access.tools, &s.access.place, arena, ret, err);
    return stage_close(&s, rc);
}

WAITS static int drop_from_container(struct cinder *cinder, const char *project, const char *id,
                                     struct error *err)
{
    struct stage s;
    int rc = stage_open(cinder, project, id, &s);

    if (rc == 0)
        rc = backup_document_delete(&s.access.tools, &s.access.place, err);
    return stage_close(&s, rc);
}

/* Members can limit, lock or delete their container, so the document of a protected backup waits in the control store.
 * Up to release 0.5 the container got that document too, and 0.4 stored it only there. */
#define STAGED_KEY "cinder-document/"

struct staged_key {
    char text[sizeof STAGED_KEY + UUID_TEXT_MAX];
};

static struct slice name_staged(const char *id, struct staged_key *key)
{
    snprintf(key->text, sizeof key->text, STAGED_KEY "%.36s", id);
    return slice_str(key->text);
}

int backup_stage_put(struct cinder *cinder, const char *project, const char *id, bool protection,
                     struct slice document, struct error *err)
{
    struct staged_key key;

    if (!protection)
        return put_in_container(cinder, project, id, document, err);
    return control_put(cinder->options.control, name_staged(id, &key), document, NULL);
}

int backup_stage_get(struct cinder *cinder, const Rs__CinderBackup *b, struct arena *arena, struct slice *ret,
                     struct error *err)
{
    struct control_entry entry;
    struct staged_key key;
    int rc = b->protection ? control_get(cinder->options.control, name_staged(b->id, &key), arena, &entry)
                           : -ENOENT;

    if (rc == 0)
        *ret = entry.value;
    return rc == -ENOENT ? get_from_container(cinder, b, arena, ret, err) : rc;
}

int backup_stage_drop(struct cinder *cinder, const char *project, const char *id, bool protection,
                      struct error *err)
{
    struct staged_key key;

    if (!protection)
        return drop_from_container(cinder, project, id, err);
    drop_from_container(cinder, project, id, &(struct error){0});
    int rc = control_delete(cinder->options.control, name_staged(id, &key), NULL);
    return rc == -ENOENT ? 0 : rc;
}
