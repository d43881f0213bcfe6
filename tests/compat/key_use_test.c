/* Fixed samples of docs/formats/key-use.md, and of the setting in encryption.md. */
#include "identity/key_use.h"

#include "base/json.h"
#include "identity/encryption.h"
#include "identity/review.h"
#include "tests/lib/keystone.h"
#include "tests/lib/test.h"

#define HASH_OF_ABC "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"

WAITS static void last_use__is_a_time_under_the_hash_of_the_key(struct ks *f)
{
    json_t *uses;

    assert_int_equal(control_put(f->control, SLICE("key-use/p1/u1/" HASH_OF_ABC), SLICE("1800000000"), NULL),
                     0);
    assert_int_equal(key_uses_read(f->identity, "p1", "u1", &uses), 0);
    assert_int_equal(key_use_of(uses, "abc"), 1800000000);
    json_decref(uses);
    assert_int_equal(key_uses_read(f->identity, "p1", "u", &uses), 0);
    assert_int_equal(key_use_of(uses, "abc"), 0);
    json_decref(uses);
}

WAITS static void last_use__of_a_user_or_application_is_under_its_id(struct ks *f)
{
    json_t *users = json_pack("[{s:s}]", "id", "u1");
    json_t *applications = json_pack("[{s:s, s:s}]", "id", "a1", "user_id", "u1");

    assert_int_equal(control_put(f->control, SLICE("key-use/user/u1"), SLICE("1800000000"), NULL), 0);
    assert_int_equal(control_put(f->control, SLICE("key-use/application/u1/a1"), SLICE("1800000001"), NULL),
                     0);
    assert_int_equal(key_uses_show(f->identity, "users", users), 0);
    assert_int_equal(key_uses_show(f->identity, "application_credentials", applications), 0);
    assert_string_equal(json_text_of(json_array_get(users, 0), "last_used_at"),
                        "2027-01-15T08:00:00.000000Z");
    assert_string_equal(json_text_of(json_array_get(applications, 0), "last_used_at"),
                        "2027-01-15T08:00:01.000000Z");
    json_decref(users);
    json_decref(applications);
}

static void keep_key_use(void *used_s, const struct exposure *found)
{
    if (strcmp(found->kind, "unused_key") == 0 && strcmp(found->id, "abc") == 0)
        *(int64_t *)used_s = found->used_s;
}

WAITS static void last_use__decides_whether_a_key_is_unused(struct ks *f)
{
    const char *user = ks_id(f, "users", "demo"), *project = ks_id(f, "projects", "demo");
    const char *key = arena_printf(&f->arena, "key-use/%s/%s/" HASH_OF_ABC, project, user);
    int64_t used_s = 0;

    assert_int_equal(identity_create_key(f->identity, user, project, SLICE("abc"), SLICE("secret")), 0);
    assert_int_equal(control_put(f->control, slice_str(key), SLICE("4000000000"), NULL), 0);
    assert_int_equal(review_uses(f->identity, 4000000000, keep_key_use, &used_s), 0);
    assert_int_equal(used_s, 0);
    assert_int_equal(review_uses(f->identity, 4000000001, keep_key_use, &used_s), 0);
    assert_int_equal(used_s, 4000000000);
}

WAITS static void encryption__is_a_record_under_the_id_of_the_project(struct ks *f)
{
    assert_int_equal(control_put(f->control, SLICE("identity/encrypt/p1"), SLICE("\x0a\x02p1"), NULL), 0);
    ks_close(f);
    ks_open(f);
    assert_true(encryption_covers_account(f->identity, SLICE("AUTH_p1")));
    assert_false(encryption_is_required(f->identity, "p2"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {KS_TEST(last_use__is_a_time_under_the_hash_of_the_key),
                                       KS_TEST(last_use__of_a_user_or_application_is_under_its_id),
                                       KS_TEST(last_use__decides_whether_a_key_is_unused),
                                       KS_TEST(encryption__is_a_record_under_the_id_of_the_project)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
