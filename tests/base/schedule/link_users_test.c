/* When a link counts as shared. */
#include "base/schedule/link_users.h"

#include "base/env.h"
#include "tests/lib/test.h"

static void users__one_flow_beside_the_control_plane_has_the_link_alone(void **state)
{
    struct link_users users = {0};
    struct flow upload = {.project = 1, .flow_class = FLOW_BULK};
    int64_t now = 100 * NS_PER_S;

    (void)state;
    link_users_note(&users, now, upload, 1 << 20);
    link_users_note(&users, now, (struct flow){.project = 1}, 300);
    link_users_note(&users, now, (struct flow){.flow_class = FLOW_BACKGROUND}, 20000);
    link_users_note_reply(&users, now);
    link_users_note(&users, now, FLOW_SYSTEM, 4096);
    assert_false(link_users_is_shared(&users, now));
    link_users_note(&users, now, (struct flow){.project = 1}, 4096);
    assert_true(link_users_is_shared(&users, now));
    now += LINK_SHARED_MS * NS_PER_MS;
    link_users_note(&users, now, (struct flow){.flow_class = FLOW_REBUILD}, 1 << 20);
    assert_false(link_users_is_shared(&users, now));
    link_users_note(&users, now, upload, 1 << 20);
    assert_true(link_users_is_shared(&users, now));
    now += LINK_SHARED_MS * NS_PER_MS;
    link_users_note_reply(&users, now);
    link_users_note_reply(&users, now + NS_PER_S);
    assert_true(link_users_is_shared(&users, now + NS_PER_S));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(users__one_flow_beside_the_control_plane_has_the_link_alone)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
