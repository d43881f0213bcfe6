/* Fixed bytes of the accept log mean to a drive what docs/formats/rows.md says. */
#include "base/hex.h"
#include "tests/lib/cases.h"
#include "tests/storage/gc/gc_fixture.h"

#define MS_2026 UINT64_C(1767225600000)

/* In the shard "shard-of-a-test!", LSN 1 accepted the row "row" under the ballot 2026-01-01, count 5, node 7. */
static const char key_hex[] = "6d73686172642d6f662d612d74657374210000000cdbb6d54000000000000000010000";
static const char value_hex[] = "050000a8da769b01070000000300726f773096c0dc1576b4f1";
/* A journal record that trims that slot up to LSN 1, and leaves a gap. */
static const char trim_hex[] = "0108000073686172642d6f662d612d7465737421000000000000000000000000"
                               "190040d5b6db0c00000041d5b6db0c000000010000000000000001";

static struct slice decode(struct arena *arena, const char *hex)
{
    size_t size = strlen(hex) / 2;
    uint8_t *bytes = arena_alloc(arena, size);

    assert_true(hex_decode(bytes, size, slice_str(hex)));
    return slice_of(bytes, size);
}

WAITS static void accept_log__has_an_accept_until_a_record_trims_it(struct row_cluster *c)
{
    struct device *device = c->device[0];
    struct row_op accept = {.kind = ROW_OP_ACCEPT,
                            .shard = c->shard.id,
                            .name = SLICE("row"),
                            .replicas = 3,
                            .ballot = {hlc_of_ms(MS_2026) + 5, 7},
                            .digest = row_digest_of(SLICE_NONE, SLICE_NONE)};
    struct accept_log_page page;
    struct arena arena;
    struct slice value;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(row_store_submit(device->rows, &accept), 0);
    assert_int_equal(kv_get(device->kv, decode(&arena, key_hex), &arena, &value), 0);
    assert_true(slice_equal(value, decode(&arena, value_hex)));
    assert_int_equal(accept_log_read(device->rows, c->shard.id, 0, ACCEPT_LOG_END, 1, &page), 0);
    assert_int_equal(page.count, 1);
    assert_false(page.lossy || page.gap);
    text_done(&page.entries);

    assert_int_equal(accept_log_replay_trim(device->rows, decode(&arena, trim_hex)), 0);
    assert_int_equal(kv_get(device->kv, decode(&arena, key_hex), &arena, &value), -ENOENT);
    assert_int_equal(kv_get(device->kv, SLICE("mshard-of-a-test!"), &arena, &value), 0);
    assert_true(slice_equal(value, SLICE("\1")));
    arena_done(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {ROW_CASE(accept_log__has_an_accept_until_a_record_trims_it, 3)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
