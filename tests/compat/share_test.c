/* Fixed samples of a share's records (docs/formats/shares.md) keep their meaning. */
#include "compute/share/host/process.h"
#include "compute/share/private.h"
#include "proto/cinder.pb-c.h"
#include "tests/lib/test.h"

#define VOLUME_OF_2_GIB "\060\002\072\011available"
#define SETTINGS(length) "\302\014" length
#define SERVED "\100\001"
#define SERVED_SIZE(gib) "\130" gib

static void expect_status(struct slice bytes, const char *status)
{
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_string_equal(share_status(RECORD_UNPACK(&arena, rs__cinder_volume, bytes)), status);
    arena_done(&arena);
}

static void volume__gives_the_status_of_its_share(void **state)
{
    (void)state;
    expect_status(SLICE(VOLUME_OF_2_GIB SETTINGS("\002") "\070\001"), "creating");
    expect_status(SLICE(VOLUME_OF_2_GIB SETTINGS("\004") SERVED SERVED_SIZE("\002")), "available");
    expect_status(SLICE(VOLUME_OF_2_GIB SETTINGS("\004") SERVED SERVED_SIZE("\001")), "extending");
    expect_status(SLICE(VOLUME_OF_2_GIB SETTINGS("\010") SERVED "\122\002no" SERVED_SIZE("\002")), "error");
    expect_status(SLICE(VOLUME_OF_2_GIB SETTINGS("\010") SERVED "\122\002no" SERVED_SIZE("\001")),
                  "extending_error");
}

static void server__admits_the_narrowest_rule_first_and_no_other_text(void **state)
{
    struct slice bytes = SLICE("\032\004port"
                               "\072\014\022\01210.0.0.0/8"
                               "\072\014\022\01010.0.0.7\030\001"
                               "\072\005\022\003*;}");
    struct text config = {.limit = 1 << 16};
    struct arena arena;

    (void)state;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    ganesha_configure(RECORD_UNPACK(&arena, rs__share_server, bytes), &config);
    const char *text = arena_str(&arena, text_slice(&config));
    assert_non_null(strstr(text, "RecoveryRoot = \"/share/clients/port\""));
    assert_non_null(strstr(text, "Path = /share/files;"));
    assert_string_equal(strstr(text, "    CLIENT"),
                        "    CLIENT { Protocols = 4; Clients = 10.0.0.7/32; Access_Type = RO; }\n"
                        "    CLIENT { Protocols = 4; Clients = 10.0.0.0/8; Access_Type = RW; }\n}\n");
    text_done(&config);
    arena_done(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(volume__gives_the_status_of_its_share),
        cmocka_unit_test(server__admits_the_narrowest_rule_first_and_no_other_text),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
