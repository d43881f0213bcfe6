/* Fixed samples of docs/formats/admin-reset.md. */
#include "identity/admin_reset.h"

#include "tests/lib/keystone.h"
#include "tests/lib/test.h"

#define PASSWORD "102a63627fbd05da5d040e4a9d64757f"

WAITS static void store(struct ks *f, const char *key, const char *value)
{
    assert_int_equal(control_put(f->control, slice_str(key), slice_str(value), NULL), 0);
    assert_int_equal(mirror_refresh(&f->identity->model, slice_str(key)), 0);
}

WAITS static void reset_mark__gives_the_password_only_while_that_is_in_force(struct ks *f)
{
    struct admin_secrets secrets;

    store(f, "identity/credential_keys", "\x0a\x22\x12\x20kkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkk");
    store(f, "identity/name/admin//reset", "\x0a\x02r1");
    assert_int_equal(admin_read_secrets(f->identity, &secrets), 0);
    assert_string_equal(secrets.password, "");
    assert_int_equal(identity_set_password(f->identity, ks_id(f, "users", "admin"), SLICE(PASSWORD)), 0);
    assert_int_equal(admin_read_secrets(f->identity, &secrets), 0);
    assert_string_equal(secrets.password, PASSWORD);
    assert_string_equal(secrets.access_key, "");
}

WAITS static void user_mark__finds_the_user_under_any_name(struct ks *f)
{
    json_t *report = NULL;

    store(f, "identity/user/u1", "\x0a\x02u1\x12\x01x");
    store(f, "identity/name/admin//user", "\x0a\x02u1");
    assert_int_equal(admin_remember(f->identity), 0);
    assert_int_equal(admin_reset(f->identity, (struct admin_reset_options){0}, &report, NULL), 0);
    assert_string_equal(identity_user_id(f->identity, "admin"), "u1");
    assert_string_equal(ks_text(report, "remaining.0.kind"), "admin_user");
    json_decref(report);
}

int main(void)
{
    const struct CMUnitTest tests[] = {KS_TEST(reset_mark__gives_the_password_only_while_that_is_in_force),
                                       KS_TEST(user_mark__finds_the_user_under_any_name)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
