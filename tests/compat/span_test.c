/* A span and the share row of its blob, as release 0.6 stores them. */
#include "base/record.h"
#include "storage/blob/blob_share.c" // NOLINT(bugprone-suspicious-include)
#include "tests/lib/test.h"

#define NAME                                                                                                 \
    "\0s" HASH "blob-of-a-sample"                                                                            \
    "shard-of-a-test!"                                                                                       \
    "\3"
#define HASH "\x2b\xfc\xd9\xe9\xd3\xf7\x91\xd1\xf4\x84\xf5\xd4\x13\xca\x4a\x84"
/* 300 bytes from byte 200 on, of a blob of 1,000 bytes that has copies on the drives 4, 5 and 6. */
#define SPAN                                                                                                 \
    "\x0a\x10token-of-a-span!"                                                                               \
    "\x10\xac\x02\x20\x01\x28\x02\x38\x80\x80\x40\x42\x03\x04\x05\x06"                                       \
    "\x5a\x33" NAME "\x68\xe8\x07\x70\xc8\x01"

static void span__names_its_blob_and_its_share_row(void **state)
{
    struct blob_share_owner owner = {.replicas = 0};
    struct arena arena;
    Rs__Extent blob = RS__EXTENT__INIT;

    (void)state;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const Rs__Extent *span = RECORD_UNPACK(&arena, rs__extent, SLICE(SPAN));
    assert_true(blob_is_span(span) && span->offset == 200 && span->size == 300);
    assert_int_equal(blob_of_span(span, &blob), 0);
    assert_true(slice_is(pb_slice(blob.blob), "blob-of-a-sample"));
    assert_true(blob.size == 1000 && blob.n_devices == 3 && !blob_is_span(&blob));
    assert_true(blob_share_parse(SLICE(NAME), &owner));
    assert_true(owner.name.size == 0 && owner.replicas == 3);
    assert_true(slice_equal(name_of(&owner, &blob, &arena), SLICE(NAME)));
    arena_done(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(span__names_its_blob_and_its_share_row)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
