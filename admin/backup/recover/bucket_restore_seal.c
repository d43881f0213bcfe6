/* admin/backup/recover/bucket_restore_seal.c - writes a saved version into a bucket under that bucket's default encryption.
 *
 * A backup holds bytes as they were stored, and the bucket may have become encrypted since. */
#include "admin/backup/recover/bucket_restore.h"
#include "proxy/kms/objects.h"
#include "proxy/object/seal.h"
#include "proxy/object/upload.h"

/* A part, or the whole of an object without parts. */
struct piece {
    struct seal *seal;
    uint64_t left;
};

struct sealing {
    struct stored_source plain;
    struct slice lent;
    struct piece *pieces;
    size_t count, at;
    uint8_t in[CRYPT_FRAME_BYTES], out[CRYPT_SEALED_BYTES];
};

WAITS static int seal_next_frame(void *ctx, struct slice *ret_bytes, struct error *err)
{
    struct sealing *s = ctx;

    while (s->at + 1 < s->count && s->pieces[s->at].left == 0)
        s->at++;
    struct piece *piece = &s->pieces[s->at];
    size_t size = piece->left < sizeof s->in ? (size_t)piece->left : sizeof s->in;
    assert(size > 0);
    for (size_t filled = 0; filled < size;) {
        int rc = s->lent.size ? 0 : s->plain.next(s->plain.ctx, &s->lent, err);

        if (rc)
            return rc;
        size_t n = s->lent.size < size - filled ? s->lent.size : size - filled;
        slice_put(s->in + filled, slice_of(s->lent.data, n));
        s->lent = slice_from(s->lent, n);
        filled += n;
    }
    piece->left -= size;
    *ret_bytes = slice_of(s->out, crypt_stored_size(size));
    return crypt_seal(&piece->seal->key, piece->seal->frame++, piece->left == 0, slice_of(s->in, size),
                      s->out);
}

/* Makes the keys, and describes the version as it will be stored. */
static int seal_version(struct object_service *objects, const struct container *to,
                        const struct put_encryption *how, struct stored_version *v, struct sealing *s,
                        struct arena *arena, struct error *err)
{
    struct put_encryption of_piece = *how;
    uint64_t plain_size = v->size;
    int rc = v->parts ? upload_encryption(objects, how, arena, &v->meta->encryption, err) : 0;

    if (v->parts)
        of_piece.kms_blob = of_piece.kms_context = SLICE_NONE;
    v->size = 0;
    for (size_t i = 0; rc == 0 && i < s->count; i++) {
        Rs__PartEntry *part = v->parts ? v->parts->parts[i] : NULL;
        struct piece *piece = &s->pieces[i];
        struct seal_context context;

        piece->left = part ? part->stored : plain_size;
        rc = seal_new(objects, &of_piece,
                      seal_context(&context, to->shard.id, part ? v->meta->first_upload.data : NULL,
                                   part ? part->number : 0, v->name),
                      arena, &piece->seal, err);
        if (rc)
            break;
        v->size += crypt_stored_size(piece->left);
        if (part) {
            part->stored = crypt_stored_size(piece->left);
            part->encryption = &piece->seal->record;
        } else {
            v->meta->encryption = &piece->seal->record;
            v->meta->plain_size = plain_size;
        }
    }
    return rc;
}

WAITS static int write_version(struct bucket_restore *br, struct container *to,
                               const struct bucket_version *version, struct stored_source source, bool places,
                               struct error *err)
{
    struct object_service *objects = br->cloud->services->objects;

    return places ? stored_version_place(objects, to, &version->stored, version->newest, source, err)
                  : stored_version_put(objects, to, &version->stored, (uint64_t)br->record->created_at,
                                       source, err);
}

/* 'rules' says which encryption the version needs. */
WAITS static int write_sealed(struct bucket_restore *br, struct container *to, const struct container *rules,
                              struct bucket_version *version, bool places, struct arena *arena,
                              struct error *err)
{
    struct object_service *objects = br->cloud->services->objects;
    struct put_encryption how = {.kind = container_encryption(rules).kind};
    struct stored_version *v = &version->stored;

    version->source.within_quota = true;
    if (v->meta->encryption || v->meta->delete_marker || how.kind == ENCRYPTION_NONE)
        return write_version(br, to, version, version->source, places, err);
    if (v->parts && v->meta->first_upload.len != UPLOAD_ID_BYTES)
        return error_set(err, -E_CORRUPT, "the record of a version is damaged");
    struct sealing *s = arena_new(arena, struct sealing);
    if (s == NULL)
        return -ENOMEM;
    s->plain = version->source;
    s->count = v->parts ? v->parts->n_parts : 1;
    if ((s->pieces = arena_array(arena, struct piece, s->count + 1)) == NULL)
        return -ENOMEM;
    int rc = how.kind == ENCRYPTION_KMS
                 ? kms_restored_object_new_key(br->cloud->services->kms, br->record->project_id, rules,
                                               v->name, arena, &how, err)
                 : 0;
    if (rc > 0)
        return error_set(err, -ENODATA, "the default KMS key of '%.*s' cannot be used", SLICE_ARG(to->name));
    if (rc == 0)
        rc = seal_version(objects, to, &how, v, s, arena, err);
    if (rc == 0)
        rc = write_version(br, to, version, (struct stored_source){seal_next_frame, s, true}, places, err);
    for (size_t i = 0; i < s->count; i++)
        seal_done(s->pieces[i].seal);
    if (how.given_key)
        crypt_wipe((struct crypt_key *)how.given_key);
    return rc;
}

int bucket_restore_put(struct bucket_restore *br, struct container *to, struct bucket_version *version,
                       struct arena *arena, struct error *err)
{
    struct container rules = *to;

    if (!container_document(to, SLICE("encryption")).size) /* A bucket's encryption covers its segments. */
        rules.config = br->container->config;
    return write_sealed(br, to, &rules, version, false, arena, err);
}

int bucket_restore_place(struct bucket_restore *br, struct bucket_version *version, struct arena *arena,
                         struct error *err)
{
    Rs__ContainerConfig no_default = RS__CONTAINER_CONFIG__INIT;
    struct container rules = *br->container;

    rules.config = &no_default;
    return write_sealed(br, br->container, &rules, version, true, arena, err);
}
