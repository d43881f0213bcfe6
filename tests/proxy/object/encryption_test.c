/* tests/proxy/object/encryption_test.c - encrypted objects and uploads over real rows and blobs. */
#include "tests/lib/cases.h"
#include "tests/lib/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "proxy/object/seal.h"
#include "proxy/object/upload.h"
#include "tests/lib/object_cluster.h"
#include "tests/lib/tree.h"

enum { PART = 200 * 1024, LAST = 777 };

static const struct crypt_key mine = { { 1, 2, 3 } }, yours = { { 4, 5, 6 } };
static const struct put_encryption by_service = { .kind = ENCRYPTION_S3 };
static const struct put_encryption by_mine = { .kind = ENCRYPTION_CUSTOMER, .given_key = &mine };
static const struct put_encryption by_kms = { .kind = ENCRYPTION_KMS, .given_key = &mine, .bucket_key = true,
                                              .kms_blob = { (const uint8_t *)"blob", 4 },
                                              .kms_context = { (const uint8_t *)"context", 7 } };
static const struct put_encryption by_yours = { .kind = ENCRYPTION_CUSTOMER, .given_key = &yours };

/* --- Keys of the service. --- */

typedef void (*body_fn)(struct object_cluster *f);

static body_fn keyed_test;

/* Runs with master keys in a control store. */
static void with_keys(struct object_cluster *f)
{
    char               dir[] = "/tmp/encryption_test.XXXXXX";
    struct control    *control = NULL;
    struct crypt_keys *keys = NULL;

    assert_non_null(mkdtemp(dir));
    assert_int_equal(control_open_embedded(f->rows->env, dir, NULL, &control, NULL), 0);
    assert_int_equal(crypt_keys_open(f->rows->env, control, &keys, NULL), 0);
    f->service->options.keys = keys;
    keyed_test(f);
    f->service->options.keys = crypt_keys_close(keys);
    control_close(control);
    test_remove_tree(dir);
}

static void run_with_keys(void **test)
{
    keyed_test = (body_fn)*test;
    object_cluster_run(with_keys);
}
#define KEYS_CASE(name, test) ((struct CMUnitTest) { #name, run_with_keys, NULL, NULL, (void *)(test) })

/* --- Helpers. --- */

static void feed(struct object_put *put, uint64_t seed, uint64_t offset, uint64_t size)
{
    uint8_t bytes[5000];   /* No divisor of anything. */

    for (uint64_t at = 0; at < size; at += sizeof bytes) {
        size_t n = size - at < sizeof bytes ? (size_t)(size - at) : sizeof bytes;
        object_cluster_fill(seed, offset + at, bytes, n);
        assert_int_equal(object_put_bytes(put, slice_of(bytes, n), NULL), 0);
    }
    assert_int_equal(object_put_end(put, NULL), 0);
}

static void put_sealed(struct object_cluster *f, struct container *c, const char *name, uint64_t seed, uint64_t size,
                       uint64_t announced, const struct put_encryption *encryption)
{
    Rs__ObjectMeta     meta = RS__OBJECT_META__INIT;
    struct object_put *put = NULL;

    assert_int_equal(object_put_new(f->service, c, slice_str(name), announced, f->soon, &f->arena, &put, NULL), 0);
    assert_int_equal(object_put_encrypt(put, encryption, NULL), 0);
    feed(put, seed, 0, size);
    assert_int_equal(object_put_commit(put, c, &meta, 0, NULL, f->soon, NULL), 0);
    assert_int_equal(object_put_size(put), size);
    object_put_free(put);
}

static void read_it(struct object_cluster *f, struct container *c, const char *name, const struct crypt_key *key,
                    struct object *ret)
{
    assert_int_equal(object_read(f->service, c, slice_str(name), ROW_FULL, f->soon, &f->arena, ret, NULL), 0);
    ret->given_key = key;
}

static int open_code(struct object_cluster *f, const struct object *o)
{
    struct object_body body;
    int                rc = object_body_open(f->service, o, 0, o->size, f->soon, &body, NULL);

    object_body_close(&body);
    return rc;
}

/* --- Whole objects. --- */

static const uint64_t edges[] = {
    0, 1, 15, ROW_INLINE_MAX - CRYPT_TAG_BYTES, ROW_INLINE_MAX - CRYPT_TAG_BYTES + 1, ROW_INLINE_MAX, ROW_INLINE_MAX + 1,
    CRYPT_FRAME_BYTES - 1, CRYPT_FRAME_BYTES, CRYPT_FRAME_BYTES + 1, SEAL_FRAMES * CRYPT_FRAME_BYTES,
    REPLICA_CHUNK_BYTES - 1, REPLICA_CHUNK_BYTES, REPLICA_CHUNK_BYTES + 1, 2 * REPLICA_CHUNK_BYTES,
    3 * REPLICA_CHUNK_BYTES + 4711
};

static void edges_come_back(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "edges", VERSIONING_OFF);

    for (size_t i = 0; i < sizeof edges / sizeof *edges; i++)
        for (int announced = 0; announced < 2; announced++) {
            struct object o;
            uint64_t      size = edges[i];

            put_sealed(f, c, "o", i, size, announced ? size : UINT64_MAX, announced ? &by_service : &by_mine);
            read_it(f, c, "o", announced ? NULL : &mine, &o);
            assert_int_equal(o.size, size);
            assert_int_equal(object_size(&o), size);
            assert_int_equal(o.value->size, crypt_stored_size(size));
            assert_int_equal(o.value->n_extents > 0, crypt_stored_size(size) > ROW_INLINE_MAX);
            object_cluster_compare_range(f, &o, i, 0, size);
            if (size > 1)
                object_cluster_compare_range(f, &o, i, size - 1, 1);
            arena_reset(&f->arena);
        }
    container_unref(c);
}

static void ranges_open_frames(struct object_cluster *f)
{
    const uint64_t    size = 2 * REPLICA_CHUNK_BYTES + 100, frame = CRYPT_FRAME_BYTES;
    const uint64_t    cuts[] = { 0, 1, frame - 1, frame, frame + 1, 15 * frame, 15 * frame + 1, 16 * frame, 17 * frame - 3,
                                 size - 101, size - 100, size - 1, size };
    struct container *c = object_cluster_container(f, "ranges", VERSIONING_OFF);
    struct object     o;

    put_sealed(f, c, "o", 7, size, size, &by_service);
    read_it(f, c, "o", NULL, &o);
    for (size_t i = 0; i < sizeof cuts / sizeof *cuts; i++)
        for (size_t j = i; j < sizeof cuts / sizeof *cuts; j++)
            object_cluster_compare_range(f, &o, 7, cuts[i], cuts[j] - cuts[i]);
    container_unref(c);
}

struct pieces {
    struct slice rest;
    size_t       sizes[2], turn;
    uint8_t     *lent;   /* Each piece overwrites the one before. */
};

WAITS static int next_piece(void *ctx, struct slice *ret_bytes, struct error *err)
{
    struct pieces *p = ctx;
    size_t         size = p->sizes[p->turn++ % 2];

    (void)err;
    *ret_bytes = slice_of(p->lent, size < p->rest.size ? size : p->rest.size);
    memcpy(p->lent, p->rest.data, ret_bytes->size);
    p->rest = slice_from(p->rest, ret_bytes->size);
    return 0;
}

static void pieces_of_any_size(struct object_cluster *f)
{
    const size_t       size = 3 * REPLICA_CHUNK_BYTES + 100, stored = crypt_stored_size(size), sealed = CRYPT_SEALED_BYTES;
    const size_t       sizes[] = { 1000, sealed, 256 * 1024, 8 * sealed - 1, 8 * sealed, REPLICA_CHUNK_BYTES, stored };
    uint8_t           *bytes = malloc(stored), *lent = malloc(stored), *plain = malloc(size);
    struct container  *c = object_cluster_container(f, "pieces", VERSIONING_OFF);
    const size_t       count = sizeof sizes / sizeof *sizes;
    struct object_body body;
    struct object      o;
    struct slice       got;

    put_sealed(f, c, "o", 7, size, size, &by_service);
    read_it(f, c, "o", NULL, &o);
    object_cluster_fill(7, 0, plain, size);
    assert_int_equal(body_open_stored(f->service, o.value->extents, o.value->n_extents, 0, stored, f->soon, &body, NULL), 0);
    for (size_t at = 0; at < stored; at += got.size) {
        assert_int_equal(object_body_next(&body, &got, NULL), 0);
        memcpy(bytes + at, got.data, got.size);
    }
    object_body_close(&body);
    for (size_t i = 0; i < count * count; i++) {
        uint64_t       at = i * 4711, first, length;
        struct unseal *unseal;

        assert_int_equal(unseal_new(f->service, &o, NULL, at, size - at, &unseal, &first, &length, NULL), 0);
        struct pieces pieces = { slice_of(bytes + first, length), { sizes[i / count], sizes[i % count] }, 0, lent };
        for (; at < size; at += got.size) {
            assert_int_equal(unseal_next(unseal, next_piece, &pieces, &got, NULL), 0);
            assert_true(got.size > 0 && got.size <= size - at && memcmp(got.data, plain + at, got.size) == 0);
        }
        unseal_free(unseal);
    }
    free(bytes);
    free(lent);
    free(plain);
    container_unref(c);
}

static void customers(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "keys", VERSIONING_OFF);
    const uint64_t    sizes[] = { 100, 300 * 1024 };

    for (int i = 0; i < 2; i++) {
        struct object o;

        put_sealed(f, c, "o", 3, sizes[i], sizes[i], &by_mine);
        read_it(f, c, "o", NULL, &o);
        assert_int_equal(open_code(f, &o), -E_UNAUTHORIZED);
        o.given_key = &yours;
        assert_int_equal(open_code(f, &o), -E_UNAUTHORIZED);
        o.given_key = &mine;
        object_cluster_compare_range(f, &o, 3, 0, sizes[i]);
    }
    container_unref(c);
}

static void without_keys(struct object_cluster *f)
{
    struct container  *c = object_cluster_container(f, "none", VERSIONING_OFF);
    struct object_put *put = NULL;

    assert_int_equal(object_put_new(f->service, c, SLICE("o"), 10, f->soon, &f->arena, &put, NULL), 0);
    assert_int_equal(object_put_encrypt(put, &by_service, NULL), -ENOTSUP);
    assert_int_equal(object_put_encrypt(put, &(struct put_encryption) { .kind = ENCRYPTION_CUSTOMER }, NULL), -EINVAL);
    assert_int_equal(object_put_bytes(put, SLICE("late"), NULL), 0);
    assert_int_equal(object_put_encrypt(put, &by_mine, NULL), -EINVAL);
    object_put_free(put);
    container_unref(c);
}

/* What is stored is neither the plain bytes nor to be changed. */
static void tampering(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "tamper", VERSIONING_OFF);
    struct object     o;
    uint8_t           plain[1000];

    object_cluster_fill(5, 0, plain, sizeof plain);
    put_sealed(f, c, "o", 5, sizeof plain, sizeof plain, &by_service);
    read_it(f, c, "o", NULL, &o);
    assert_int_equal(o.value->data.len, sizeof plain + CRYPT_TAG_BYTES);
    for (size_t i = 0; i + 16 <= sizeof plain; i += 16)
        assert_memory_not_equal(o.value->data.data + i, plain + i, 16);
    for (size_t i = 0; i < o.value->data.len; i += 97) {
        struct object_body body;
        struct slice       bytes;

        o.value->data.data[i] ^= 0x40;
        assert_int_equal(object_body_open(f->service, &o, 0, o.size, f->soon, &body, NULL), 0);
        assert_int_equal(object_body_next(&body, &bytes, NULL), -E_CORRUPT);
        object_body_close(&body);
        o.value->data.data[i] ^= 0x40;
    }
    object_cluster_compare_range(f, &o, 5, 0, sizeof plain);

    /* Its key is bound to the name, its record to the size. */
    o.name = SLICE("p");
    assert_int_equal(open_code(f, &o), -E_CORRUPT);
    o.name = SLICE("o");
    o.size--;
    assert_int_equal(open_code(f, &o), -E_CORRUPT);
    o.size++;
    o.meta->encryption->frame = 4096;
    assert_int_equal(open_code(f, &o), -E_TOO_NEW);
    container_unref(c);
}

static void versions(struct object_cluster *f)
{
    struct container  *c = object_cluster_container(f, "versions", VERSIONING_ENABLED);
    struct object      o;
    struct version_ref old = { .given = true };

    put_sealed(f, c, "o", 1, 200000, 200000, &by_service);
    read_it(f, c, "o", NULL, &o);
    memcpy(old.id, o.meta->version.data, VERSION_BYTES);
    put_sealed(f, c, "o", 2, 50, 50, &by_mine);
    assert_int_equal(object_cluster_put(f, c, "o", 3, 70000, NULL, NULL), 0);
    /* A version's row has another name than the object's. */
    assert_int_equal(object_cluster_check(f, c, "o", &old, 1, 200000), 0);
    read_it(f, c, "o", NULL, &o);
    assert_null(o.meta->encryption);
    object_cluster_compare_range(f, &o, 3, 0, 70000);
    container_unref(c);
}

static void by_default(struct object_cluster *f)
{
    struct meta_change document = { SLICE("encryption"),
                                    SLICE("<X><Rule><SSEAlgorithm>AES256</SSEAlgorithm></Rule></X>") };
    struct config_changes changes = { .documents = &document, .document_count = 1 };
    struct container *c = object_cluster_container(f, "default", VERSIONING_OFF);
    struct object     o;

    assert_false(container_encryption(c).kind == ENCRYPTION_S3);
    assert_int_equal(container_update(f->service, c, &changes, f->soon, NULL), 0);
    container_unref(c);
    c = object_cluster_open(f, "default");
    assert_true(container_encryption(c).kind == ENCRYPTION_S3);
    assert_int_equal(object_cluster_put(f, c, "o", 3, 70000, NULL, NULL), 0);
    read_it(f, c, "o", NULL, &o);
    assert_int_equal(o.meta->encryption->kind, ENCRYPTION_S3);
    object_cluster_compare_range(f, &o, 3, 0, 70000);
    /* What the writer asks for goes first. */
    put_sealed(f, c, "o", 4, 10, 10, &by_mine);
    read_it(f, c, "o", &mine, &o);
    assert_int_equal(o.meta->encryption->kind, ENCRYPTION_CUSTOMER);
    object_cluster_compare_range(f, &o, 4, 0, 10);
    container_unref(c);
}

static void by_kms_default(struct object_cluster *f)
{
    struct meta_change document = { SLICE("encryption"), SLICE("<SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>k"
                                                               "</KMSMasterKeyID><BucketKeyEnabled>true</BucketKeyEnabled>") };
    struct config_changes     changes = { .documents = &document, .document_count = 1 };
    struct container         *c = object_cluster_container(f, "kms", VERSIONING_OFF);
    Rs__Upload                upload = RS__UPLOAD__INIT;
    Rs__ObjectMeta            meta = RS__OBJECT_META__INIT;
    struct default_encryption wants;
    struct object             o;
    uint8_t                   id[UPLOAD_ID_BYTES];

    assert_int_equal(container_update(f->service, c, &changes, f->soon, NULL), 0);
    container_unref(c);
    c = object_cluster_open(f, "kms");
    wants = container_encryption(c);
    assert_true(wants.kind == ENCRYPTION_KMS && wants.bucket_key && slice_equal(wants.key_id, SLICE("k")));
    /* This service cannot ask for a key by itself: without one nothing is stored. */
    assert_int_equal(object_cluster_put(f, c, "o", 3, 10, NULL, NULL), -E_FORBIDDEN);
    upload.meta = &meta;
    assert_int_equal(upload_create(f->service, c, SLICE("m"), &upload, f->soon, &f->arena, id, NULL), -E_FORBIDDEN);
    put_sealed(f, c, "o", 4, 70000, 70000, &by_kms);
    read_it(f, c, "o", &mine, &o);
    assert_true(slice_equal(slice_of(o.meta->encryption->kms_blob.data, o.meta->encryption->kms_blob.len), by_kms.kms_blob));
    assert_true(slice_equal(slice_of(o.meta->encryption->kms_context.data, o.meta->encryption->kms_context.len), by_kms.kms_context));
    assert_true(o.meta->encryption->bucket_key && o.meta->encryption->key_md5.len == 0);
    object_cluster_compare_range(f, &o, 4, 0, 70000);
    o.given_key = NULL;
    assert_int_equal(open_code(f, &o), -E_UNAUTHORIZED);
    o.given_key = &yours;
    assert_int_equal(open_code(f, &o), -E_CORRUPT);   /* The key came from its own record. */
    container_unref(c);
}

/* --- Uploads. --- */

static void begin(struct object_cluster *f, struct container *c, const struct put_encryption *encryption, uint8_t *id)
{
    Rs__ObjectMeta meta = RS__OBJECT_META__INIT;
    Rs__Upload     upload = RS__UPLOAD__INIT;

    upload.meta = &meta;
    f->service->options.part_size_min = 1000;
    if (encryption)
        assert_int_equal(upload_encryption(f->service, encryption, &f->arena, &meta.encryption, NULL), 0);
    assert_int_equal(upload_create(f->service, c, SLICE("m"), &upload, f->soon, &f->arena, id, NULL), 0);
}

static int send(struct object_cluster *f, struct container *c, const uint8_t *id, uint32_t number, uint64_t offset,
                uint64_t size, const struct put_encryption *encryption, struct complete_part *ret)
{
    Rs__Part           part = RS__PART__INIT;
    struct object_put *put = NULL;
    struct upload_row  row;
    int                rc;

    assert_int_equal(upload_read(f->service, c, SLICE("m"), id, f->soon, &f->arena, &row, NULL), 0);
    assert_int_equal(upload_put_new(f->service, c, &row, number, size, f->soon, &f->arena, &put, NULL), 0);
    rc = encryption ? object_put_encrypt(put, encryption, NULL) : 0;
    if (rc == 0) {
        feed(put, 9, offset, size);
        rc = upload_put_commit(put, c, &part, f->soon, NULL);
    }
    if (rc == 0) {
        assert_int_equal(part.size, size);
        ret->number = number;
        memcpy(ret->etag, object_put_md5(put), 16);
    }
    object_put_free(put);
    return rc;
}

/* Three parts and a last one, of which none ends with a frame. */
static void upload_reads(struct object_cluster *f, struct container *c, const struct put_encryption *encryption,
                         const struct put_encryption *part_encryption, const struct crypt_key *key)
{
    struct complete_part    parts[4] = { 0 };
    struct complete_request rq = { .parts = parts, .count = 4, .size = UINT64_MAX };
    const uint64_t          size = 3 * PART + LAST;
    const uint64_t          cuts[] = { 0, 1, CRYPT_FRAME_BYTES, PART - 1, PART, PART + 1, 2 * PART + 70000, 3 * PART,
                                       size - 1, size };
    Rs__ObjectMeta         *meta = NULL;
    Rs__PartTable          *table = NULL;
    struct object           o;
    uint32_t                wrong = 0;
    uint8_t                 id[UPLOAD_ID_BYTES];

    begin(f, c, encryption, id);
    for (uint32_t i = 0; i < 4; i++)
        assert_int_equal(send(f, c, id, i + 1, (uint64_t)i * PART, i < 3 ? PART : LAST, part_encryption, &parts[i]), 0);
    assert_int_equal(upload_complete(f->service, c, SLICE("m"), id, &rq, f->soon, &f->arena, &meta, &wrong, NULL), 0);
    assert_non_null(meta->encryption);
    read_it(f, c, "m", key, &o);
    assert_int_equal(o.size, size);
    assert_true(o.value->size > size);
    for (size_t i = 0; i < sizeof cuts / sizeof *cuts; i++)
        for (size_t j = i; j < sizeof cuts / sizeof *cuts; j++)
            object_cluster_compare_range(f, &o, 9, cuts[i], cuts[j] - cuts[i]);
    /* No two parts share a data key. */
    assert_int_equal(table_read(f->service, &o, f->soon, &f->arena, &table, NULL), 0);
    for (size_t i = 1; i < table->n_parts; i++)
        assert_memory_not_equal(table->parts[0]->encryption->wrapped_key.data,
                                table->parts[i]->encryption->wrapped_key.data, CRYPT_WRAPPED_BYTES);
    if (key) {
        o.given_key = &yours;
        assert_int_equal(open_code(f, &o), encryption == &by_kms ? -E_CORRUPT : -E_UNAUTHORIZED);
    }
    /* Moved to another policy, which needs no key, it opens with the same one. */
    struct object_move move = { .version = { .given = true, .null_version = true }, .modified_us = meta->modified_us,
                                .storage_class = SLICE("ec-4-2") };
    assert_int_equal(object_move(f->service, c, SLICE("m"), &move, f->soon, NULL), 0);
    read_it(f, c, "m", key, &o);
    assert_int_equal(table_read(f->service, &o, f->soon, &f->arena, &table, NULL), 0);
    assert_int_equal(table->parts[0]->extents[0]->policy, 1);
    object_cluster_compare_range(f, &o, 9, PART - 1, PART + 70000);
}

static void uploads(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "uploads", VERSIONING_OFF);

    upload_reads(f, c, &by_service, NULL, NULL);
    upload_reads(f, c, &by_mine, &by_mine, &mine);
    upload_reads(f, c, &by_kms, &by_kms, &mine);
    container_unref(c);
}

static void parts_differ(struct object_cluster *f)
{
    struct container    *c = object_cluster_container(f, "differ", VERSIONING_OFF);
    struct complete_part part;
    uint8_t              id[UPLOAD_ID_BYTES];

    begin(f, c, &by_mine, id);
    assert_int_equal(send(f, c, id, 1, 0, PART, &by_yours, &part), -EINVAL);
    assert_int_equal(send(f, c, id, 1, 0, PART, &by_service, &part), -EINVAL);
    assert_int_equal(send(f, c, id, 1, 0, PART, NULL, &part), -E_UNAUTHORIZED);
    assert_int_equal(send(f, c, id, 1, 0, PART, &by_mine, &part), 0);
    begin(f, c, NULL, id);
    assert_int_equal(send(f, c, id, 1, 0, PART, &by_mine, &part), -EINVAL);
    begin(f, c, &by_service, id);
    assert_int_equal(send(f, c, id, 1, 0, PART, &by_mine, &part), -EINVAL);
    container_unref(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        KEYS_CASE(encrypted__objects_of_every_size_come_back, edges_come_back),
        KEYS_CASE(encrypted__ranges_cross_frames, ranges_open_frames),
        KEYS_CASE(encrypted__frames_open_however_the_stored_bytes_are_cut, pieces_of_any_size),
        TEST_CASE("encrypted__another_customers_key_opens_nothing", .on_objects = customers),
        TEST_CASE("encrypted__without_keys_or_too_late_is_refused", .on_objects = without_keys),
        KEYS_CASE(encrypted__changed_bytes_are_never_shown, tampering),
        KEYS_CASE(encrypted__versions_open_from_their_own_rows, versions),
        KEYS_CASE(encrypted__a_containers_default_binds_every_put, by_default),
        KEYS_CASE(encrypted__a_default_of_kms_needs_a_key_from_outside, by_kms_default),
        KEYS_CASE(encrypted__parts_have_keys_of_their_own, uploads),
        KEYS_CASE(encrypted__a_part_must_fit_its_upload, parts_differ),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
