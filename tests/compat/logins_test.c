/* Fixed samples of the records in docs/formats/logins.md keep their meaning. */
#include "tests/lib/compare.h"
#include "tests/lib/test.h"

#include "identity/external.h"
#include "identity/maker.h"
#include "proto/cinder_use.pb-c.h"

static void directory__with_its_last_reading(void **state)
{
    static const uint8_t sample[] = "\x0a\x01i\x12\x01u\x1a\x01p\x22\x01n"
                                    "\x2a\x0b\x0d\x07\x00\x00\x00\x12\x01o\x1a\x01s"
                                    "\x32\x01r\x3a\x01v\x42\x01g\x4a\x01m"
                                    "\x50\x3c\x58\x9d\x02\x60\x05\x68\x06\x72\x01x";
    Rs__IdentityDirectory *d = rs__identity_directory__unpack(NULL, sizeof sample - 1, sample);

    (void)state;
    assert_compare(*d->id, ==, 'i');
    assert_compare(*d->url, ==, 'u');
    assert_compare(*d->ca, ==, 'p');
    assert_compare(*d->bind_dn, ==, 'n');
    assert_compare(*d->base_dn, ==, 'r');
    assert_compare(d->bind_password->key_id, ==, 7);
    assert_compare(*d->bind_password->nonce.data, ==, 'o');
    assert_compare(*d->bind_password->sealed.data, ==, 's');
    assert_compare(*d->error, ==, 'x');
    assert_compare(*d->user_filter, ==, 'v');
    assert_compare(*d->group_filter, ==, 'g');
    assert_compare(*d->name_attribute, ==, 'm');
    assert_compare(d->interval_s, ==, 60);
    assert_compare(d->grace_s, ==, 285);
    assert_compare(d->synced_us, ==, 5);
    assert_compare(d->next_us, ==, 6);
    rs__identity_directory__free_unpacked(d, NULL);
}

static void key__with_its_maker_and_bucket(void **state)
{
    static const uint8_t sample[] = "\xa2\x01\x05u/p/w\xaa\x01\x01n\xb0\x01\x01\xba\x01\x01k\xc2\x01\x01i";
    static const uint8_t sealed[] = "\xa2\x01\x01s";
    Rs__IdentityCredential *key = rs__identity_credential__unpack(NULL, sizeof sample - 1, sample);
    Rs__IamSession *session = rs__iam_session__unpack(NULL, sizeof sealed - 1, sealed);

    (void)state;
    assert_true(slice_is(maker_user(slice_str(key->maker)), "u"));
    assert_string_equal(key->maker_name, "n");
    assert_true(key->handed_over);
    assert_string_equal(key->bucket, "k");
    assert_true(slice_is(pb_slice(key->bucket_id), "i"));
    assert_string_equal(session->source_key, "s");
    rs__identity_credential__free_unpacked(key, NULL);
    rs__iam_session__free_unpacked(session, NULL);
}

static void transfer__with_its_maker(void **state)
{
    static const uint8_t sample[] = "\x62\x03u/p";
    Rs__CinderTransfer *transfer = rs__cinder_transfer__unpack(NULL, sizeof sample - 1, sample);

    (void)state;
    assert_true(slice_is(maker_user(slice_str(transfer->maker)), "u"));
    rs__cinder_transfer__free_unpacked(transfer, NULL);
}

static void provider__with_a_protocol_and_its_mapping(void **state)
{
    static const uint8_t sample[] = "\x0a\x01i\x12\x01o\x20\x01\x2a\x01r\x30\x3c\x3a\x06\x0a\x01p\x12\x01m"
                                    "\x42\x01s\x4a\x01t\x52\x01k\x5a\x03\x1a\x01z\x62\x01u\x6a\x01w\x72\x01h";
    static const uint8_t rules[] = "\x0a\x01m\x12\x02[]";
    Rs__IdentityProvider *p = rs__identity_provider__unpack(NULL, sizeof sample - 1, sample);
    Rs__IdentityMapping *m = rs__identity_mapping__unpack(NULL, sizeof rules - 1, rules);

    (void)state;
    assert_compare(*p->id, ==, 'i');
    assert_compare(*p->domain_id, ==, 'o');
    assert_true(p->enabled);
    assert_compare(*p->remote_ids[0], ==, 'r');
    assert_compare(p->authorization_ttl, ==, 60);
    assert_compare(*p->issuer, ==, 's');
    assert_compare(*p->ca, ==, 't');
    assert_compare(*p->client_id, ==, 'k');
    assert_compare(*p->client_secret->sealed.data, ==, 'z');
    assert_compare(*p->audiences[0], ==, 'u');
    assert_compare(*p->scope, ==, 'w');
    assert_compare(*p->authorization_endpoint, ==, 'h');
    assert_string_equal(federation_protocol(p, "p")->mapping_id, m->id);
    assert_string_equal(m->rules, "[]");
    rs__identity_provider__free_unpacked(p, NULL);
    rs__identity_mapping__free_unpacked(m, NULL);
}

static void shadows__of_a_user_a_group_and_a_membership(void **state)
{
    static const uint8_t sample[] = "\x6a\x01n\x70\x01\x7a\x01p\x80\x01\x09\x8a\x01\x01o\x92\x01\x03p/r";
    Rs__IdentityUser *user = rs__identity_user__unpack(NULL, sizeof sample - 1, sample);
    Rs__IdentityGroup *group = rs__identity_group__unpack(NULL, 2, (const uint8_t *)"\x30\x01");
    Rs__IdentityMember *member = rs__identity_member__unpack(NULL, 2, (const uint8_t *)"\x18\x01");

    (void)state;
    assert_compare(*user->directory_dn, ==, 'n');
    assert_true(user->directory_disabled);
    assert_compare(*user->provider_id, ==, 'p');
    assert_compare(user->valid_until_us, ==, 9);
    assert_compare(*user->protocol_id, ==, 'o');
    assert_string_equal(user->mapped_grants[0], "p/r");
    assert_true(external_user(user) && group->from_directory && member->external);
    rs__identity_user__free_unpacked(user, NULL);
    rs__identity_group__free_unpacked(group, NULL);
    rs__identity_member__free_unpacked(member, NULL);
}

static void role_session__with_its_origin(void **state)
{
    static const uint8_t sample[] = "\x0a\x01r\x7a\x01u\x82\x01\x01p";
    Rs__IamSession *session = rs__iam_session__unpack(NULL, sizeof sample - 1, sample);

    (void)state;
    assert_compare(*session->principal, ==, 'r');
    assert_compare(*session->origin_user, ==, 'u');
    assert_string_equal(session->origin_project, "p");
    rs__iam_session__free_unpacked(session, NULL);
}

static void session__with_claims_and_a_login(void **state)
{
    static const uint8_t sample[] = "\x8a\x01\x09\x0a\x01g\x12\x01x\x12\x01y\x8a\x01\x05\x0a\x01h\x18\x01"
                                    "\x90\x01\x01\x9a\x01\x01l";
    Rs__IamSession *session = rs__iam_session__unpack(NULL, sizeof sample - 1, sample);

    (void)state;
    assert_compare(session->n_claims, ==, 2);
    assert_compare(*session->claims[0]->name, ==, 'g');
    assert_true(!session->claims[0]->withheld);
    assert_string_equal(session->claims[0]->values[1], "y");
    assert_true(session->claims[1]->withheld);
    assert_true(session->claims_incomplete);
    assert_compare(*session->login, ==, 'l');
    rs__iam_session__free_unpacked(session, NULL);
}

static void logins__with_an_s3_project_and_held_members(void **state)
{
    Rs__IdentityDirectory *d =
        rs__identity_directory__unpack(NULL, 6, (const uint8_t *)"\x7a\x01p\x80\x01\x07");
    Rs__IdentityProvider *p = rs__identity_provider__unpack(NULL, 3, (const uint8_t *)"\x7a\x01q");
    Rs__IdentityGroup *group = rs__identity_group__unpack(NULL, 3, (const uint8_t *)"\x3a\x01n");

    (void)state;
    assert_compare(*d->s3_project, ==, 'p');
    assert_compare(d->members_held_until_us, ==, 7);
    assert_compare(*p->s3_project, ==, 'q');
    assert_compare(*group->directory_dn, ==, 'n');
    rs__identity_directory__free_unpacked(d, NULL);
    rs__identity_provider__free_unpacked(p, NULL);
    rs__identity_group__free_unpacked(group, NULL);
}

static void logins__with_seen_claims_and_a_hold_for_each_member(void **state)
{
    Rs__IdentityUser *user = rs__identity_user__unpack(NULL, 7, (const uint8_t *)"\x9a\x01\x01g\xa0\x01\x01");
    Rs__IdentityMember *member = rs__identity_member__unpack(NULL, 2, (const uint8_t *)"\x20\x07");
    Rs__IdentityDirectory *d = rs__identity_directory__unpack(NULL, 6, (const uint8_t *)"\x8a\x01\x03u/g");

    (void)state;
    assert_compare(user->n_seen_claims, ==, 1);
    assert_compare(*user->seen_claims[0], ==, 'g');
    assert_true(user->partial_login);
    assert_int_equal(member->held_until_us, 7);
    assert_string_equal(d->lapsed_members[0], "u/g");
    rs__identity_user__free_unpacked(user, NULL);
    rs__identity_member__free_unpacked(member, NULL);
    rs__identity_directory__free_unpacked(d, NULL);
}

static void membership__that_has_lapsed(void **state)
{
    Rs__IdentityMember *member =
        rs__identity_member__unpack(NULL, 7, (const uint8_t *)"\x0a\x01u\x18\x01\x20\x07");
    struct mirror_record *record = test_calloc(1, sizeof *record + sizeof "member/u/g");

    (void)state;
    record->message = &member->base;
    memcpy(record->key, "member/u/g", sizeof "member/u/g");
    assert_true(directory_member_lapsed(record));
    assert_string_equal(directory_member_group(record), "g");
    test_free(record);
    rs__identity_member__free_unpacked(member, NULL);
}

static void id__of_a_subject(void **state)
{
    char id[IDENTITY_ID_MAX];

    (void)state;
    external_id("corp domain https://login.example.org", SLICE("ann"), id);
    assert_string_equal(id, "4aaa01814296036cd649dcbc280abadc");
    assert_int_equal(TOKEN_BY_FEDERATION, 64);
}

static void passcodes__with_a_used_step_and_failures(void **state)
{
    static const uint8_t sample[] = "\x08\x07\x10\x05\x18\x09";
    Rs__IdentityPasscodes *codes = rs__identity_passcodes__unpack(NULL, sizeof sample - 1, sample);

    (void)state;
    assert_compare(codes->used_step, ==, 7);
    assert_compare(codes->failures, ==, 5);
    assert_compare(codes->failed_s, ==, 9);
    rs__identity_passcodes__free_unpacked(codes, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(directory__with_its_last_reading),
        cmocka_unit_test(key__with_its_maker_and_bucket),
        cmocka_unit_test(transfer__with_its_maker),
        cmocka_unit_test(provider__with_a_protocol_and_its_mapping),
        cmocka_unit_test(shadows__of_a_user_a_group_and_a_membership),
        cmocka_unit_test(role_session__with_its_origin),
        cmocka_unit_test(session__with_claims_and_a_login),
        cmocka_unit_test(logins__with_an_s3_project_and_held_members),
        cmocka_unit_test(logins__with_seen_claims_and_a_hold_for_each_member),
        cmocka_unit_test(membership__that_has_lapsed),
        cmocka_unit_test(id__of_a_subject),
        cmocka_unit_test(passcodes__with_a_used_step_and_failures),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
