/* tests/proxy/kms/kms_test.c - keys in an embedded control store, with a clock that the test moves. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/env_kernel.h"
#include "proxy/kms/private.h"
#include "tests/lib/test.h"
#include "tests/lib/tree.h"

#define PROJECT "0123456789abcdef0123456789abcdef"

struct fixture {
    struct control    *control;
    struct crypt_keys *keys;
    struct kms        *kms;
    struct arena       arena;
    struct kms_caller  member, stranger;
};

/* The service's own env: the real one with its clocks moved on by 'later_s'. */
static struct env *real;
static int64_t     later_s;

static int64_t moved_wall(struct env *env) { (void)env; return env_wall(real) + later_s * NS_PER_S; }
static int64_t moved_now(struct env *env) { (void)env; return env_now(real) + later_s * NS_PER_S; }
static void    random_bytes(struct env *env, void *bytes, size_t size) { (void)env; env_random(real, bytes, size); }

static const struct env_ops ops = { .wall = moved_wall, .now = moved_now, .random = random_bytes };
static struct env           moved = { .ops = &ops };

static struct kms *another(struct fixture *f)
{
    struct kms *kms = kms_new(&(struct kms_options) { &moved, f->control, f->keys, "RegionOne" });

    assert_non_null(kms);
    return kms;
}

static struct identity_context *somebody(struct fixture *f, const char *project, const char *name)
{
    struct identity_context *who = arena_new(&f->arena, struct identity_context);

    snprintf(who->project_id, sizeof who->project_id, "%s", project);
    snprintf(who->user_id, sizeof who->user_id, "id-of-%s", name);
    snprintf(who->user_name, sizeof who->user_name, "%s", name);
    snprintf(who->roles[who->role_count++], sizeof who->roles[0], "member");
    return who;
}

static void run_task(struct env *env, void *arg)
{
    char           dir[] = "/tmp/kms_test.XXXXXX";
    struct fixture f = { .control = NULL };

    real = env;
    moved.sched = env->sched;
    later_s = 0;
    assert_non_null(mkdtemp(dir));
    assert_int_equal(control_open_embedded(env, dir, NULL, &f.control, NULL), 0);
    assert_int_equal(crypt_keys_open(env, f.control, &f.keys, NULL), 0);
    arena_init(&f.arena, 64 * 1024 * 1024);
    f.kms = another(&f);
    f.member.who = somebody(&f, PROJECT, "ann");
    f.stranger.who = somebody(&f, "other", "bob");
    struct policy_set *rules;
    assert_int_equal(policy_set_new(SLICE_NONE, NULL, &rules, &(struct error) { 0 }), 0);
    f.member.rules = f.stranger.rules = rules;
    ((void (*)(struct fixture *))arg)(&f);
    policy_set_free(rules);
    kms_free(f.kms);
    arena_done(&f.arena);
    crypt_keys_close(f.keys);
    control_close(f.control);
    test_remove_tree(dir);
}

static void run_in_loop(void **state)
{
    assert_int_equal(kernel_main(&(struct kernel_options) { .cpu_threads = 1, .io_threads = 1 }, run_task, *state), 0);
}

static struct kms_key make(struct fixture *f, const Rs__KmsKey *model, const char *alias)
{
    Rs__KmsKey     m = model ? *model : (Rs__KmsKey)RS__KMS_KEY__INIT;
    struct kms_key key;

    m.project = (char *)(uintptr_t)PROJECT;
    assert_int_equal(kms_key_create(f->kms, &m, slice_str(alias), &f->arena, &key, NULL), 0);
    return key;
}

static int find(struct fixture *f, struct kms *kms, struct slice name, struct kms_key *ret)
{
    return kms_find(kms, SLICE(PROJECT), name, false, &f->arena, ret, NULL);
}

static int store(struct fixture *f, const struct kms_key *key)
{
    struct kms_write w;

    kms_write_begin(&w, f->kms, &f->arena);
    kms_write_key(&w, key);
    return kms_write_commit(&w);
}

static int opens(struct fixture *f, struct kms *kms, struct slice blob, const char *text)
{
    struct kms_key key;
    struct slice   plain = SLICE_NONE;
    int            rc = kms_find_by_blob(kms, blob, &f->arena, &key, NULL);

    if (rc == 0)
        rc = kms_open(kms, &key, SLICE_NONE, blob, &f->arena, &plain, NULL);
    if (rc == 0)
        assert_true(slice_equal(plain, slice_str(text)));
    return rc;
}

static struct slice seal(struct fixture *f, const struct kms_key *key, const char *text)
{
    struct slice blob;

    assert_int_equal(kms_seal(f->kms, key, SLICE_NONE, slice_str(text), &f->arena, &blob, NULL), 0);
    return blob;
}

/* --- Time. --- */

static void a_key_is_deleted_when_its_time_has_come(struct fixture *f)
{
    struct kms_key key = make(f, NULL, "a"), unused = make(f, NULL, "b"), found;
    struct slice   blob = seal(f, &key, "x"), id = slice_str(key.record->id);
    Rs__KmsAlias  *alias;
    uint64_t       revision;

    for (int i = 0; i < 2; i++) {
        struct kms_key *k = i ? &unused : &key;
        k->record->state = RS__KMS_KEY__STATE__PENDING_DELETION;
        k->record->deletion_s = kms_now_s(f->kms) + 7 * KMS_DAY_S;
        assert_int_equal(store(f, k), 0);
    }
    later_s = 7 * KMS_DAY_S - 60;
    assert_int_equal(find(f, f->kms, id, &found), 0);
    assert_int_equal(kms_usable(&found, NULL), KMS_INVALID_STATE);
    assert_int_equal(kms_upkeep(f->kms, NULL), 0);
    assert_int_equal(find(f, f->kms, id, &found), 0);
    later_s = 7 * KMS_DAY_S + 60;
    assert_int_equal(find(f, f->kms, id, &found), KMS_NOT_FOUND);   /* Who wants it deletes it, */
    assert_int_equal(opens(f, f->kms, blob, "x"), KMS_NOT_FOUND);
    assert_int_equal(kms_alias_read(f->kms, SLICE(PROJECT), SLICE("a"), true, &f->arena, &alias, &revision), -ENOENT);
    assert_int_equal(kms_alias_read(f->kms, SLICE(PROJECT), SLICE("b"), true, &f->arena, &alias, &revision), 0);
    assert_int_equal(kms_upkeep(f->kms, NULL), 0);                  /* or the hourly round. */
    assert_int_equal(kms_alias_read(f->kms, SLICE(PROJECT), SLICE("b"), true, &f->arena, &alias, &revision), -ENOENT);
}

static void a_rotated_key_opens_what_it_sealed_before(struct fixture *f)
{
    Rs__KmsKey     model = RS__KMS_KEY__INIT;
    struct kms_key key, now;
    struct slice   first, second;

    model.rotation_days = 90;
    model.next_rotation_s = kms_now_s(f->kms) + 90 * KMS_DAY_S;
    key = make(f, &model, "");
    first = seal(f, &key, "first");
    later_s = 91 * KMS_DAY_S;
    assert_int_equal(find(f, f->kms, slice_str(key.record->id), &now), 0);
    assert_int_equal(now.record->n_materials, 2);
    assert_true(now.record->next_rotation_s >= kms_now_s(f->kms) + 90 * KMS_DAY_S - 60);
    second = seal(f, &now, "second");
    assert_int_equal(opens(f, f->kms, first, "first"), 0);
    assert_int_equal(opens(f, f->kms, second, "second"), 0);
    later_s = 182 * KMS_DAY_S;
    assert_int_equal(kms_upkeep(f->kms, NULL), 0);
    assert_int_equal(find(f, f->kms, slice_str(key.record->id), &now), 0);
    assert_int_equal(now.record->n_materials, 3);
    assert_int_equal(opens(f, f->kms, second, "second"), 0);
}

static void another_process_sees_a_change_after_the_cache_s_time(struct fixture *f)
{
    struct kms    *far = another(f);
    struct kms_key key = make(f, NULL, ""), seen;
    struct slice   id = slice_str(key.record->id);

    assert_int_equal(find(f, far, id, &seen), 0);
    key.record->state = RS__KMS_KEY__STATE__DISABLED;
    assert_int_equal(store(f, &key), 0);
    assert_int_equal(store(f, &key), -E_CONDITION);   /* It is not as it was read any more. */
    assert_int_equal(find(f, f->kms, id, &seen), 0);
    assert_int_equal(kms_usable(&seen, NULL), KMS_DISABLED);
    assert_int_equal(find(f, far, id, &seen), 0);
    assert_int_equal(kms_usable(&seen, NULL), 0);
    later_s = KMS_CACHE_MS / 1000 + 1;
    assert_int_equal(find(f, far, id, &seen), 0);
    assert_int_equal(kms_usable(&seen, NULL), KMS_DISABLED);
    kms_free(far);
}

/* --- Limits. --- */

static void a_project_has_so_many_keys(struct fixture *f)
{
    Rs__KmsAccount   account = RS__KMS_ACCOUNT__INIT;
    Rs__KmsKey       model = RS__KMS_KEY__INIT;
    struct kms_key   key;
    struct kms_write w;

    account.keys = KMS_KEYS_MAX - 1;
    kms_write_begin(&w, f->kms, &f->arena);
    kms_write_record(&w, SLICE("kms/" PROJECT "/account"), 0, &account.base);
    assert_int_equal(kms_write_commit(&w), 0);
    make(f, NULL, "");
    model.project = (char *)(uintptr_t)PROJECT;
    assert_int_equal(kms_key_create(f->kms, &model, SLICE_NONE, &f->arena, &key, NULL), KMS_LIMIT_EXCEEDED);
    model.project = (char *)(uintptr_t)"other";
    assert_int_equal(kms_key_create(f->kms, &model, SLICE_NONE, &f->arena, &key, NULL), 0);
}

static void a_key_of_every_limit_is_stored_and_deleted(struct fixture *f)
{
    struct kms_key key = make(f, NULL, ""), found;
    Rs__KmsGrant   grant = RS__KMS_GRANT__INIT, *grants[KMS_GRANTS_MAX];
    char          *names[KMS_ALIASES_MAX], context[KMS_CONTEXT_MAX];

    memset(context, 'c', sizeof context);
    grant.context = (ProtobufCBinaryData) { sizeof context, (uint8_t *)context };
    for (int i = 0; i < KMS_GRANTS_MAX; i++)
        grants[i] = &grant;
    for (int i = 0; i < KMS_ALIASES_MAX; i++)
        names[i] = arena_printf(&f->arena, "%0*d", KMS_ALIAS_NAME_MAX, i);
    for (int i = 1; i < KMS_MATERIALS_MAX; i++)
        assert_int_equal(kms_material_add(f->kms, key.record, i > 1, &f->arena), 0);
    key.record->grants = grants;
    key.record->n_grants = KMS_GRANTS_MAX / 2;   /* With the longest contexts all of them pass the store's limit. */
    key.record->aliases = names;
    key.record->n_aliases = KMS_ALIASES_MAX;
    key.record->state = RS__KMS_KEY__STATE__PENDING_DELETION;
    key.record->deletion_s = kms_now_s(f->kms) + 1000;
    assert_int_equal(store(f, &key), 0);
    assert_int_equal(find(f, f->kms, slice_str(key.record->id), &found), 0);
    assert_int_equal(found.record->n_materials, KMS_MATERIALS_MAX);
    later_s = 2000;
    assert_int_equal(find(f, f->kms, slice_str(key.record->id), &found), KMS_NOT_FOUND);
}

/* --- Services. --- */

static void the_project_s_key_for_s3_is_made_once_and_only_s3_s(struct fixture *f)
{
    struct kms_caller   s3 = f->member;
    struct kms_data_key one, two;
    struct crypt_key    again;
    struct kms_key      key;
    struct slice        context = SLICE("\1\0a\1\0b");

    s3.s3 = true;
    assert_int_equal(kms_data_key_new(f->kms, &s3, SLICE(PROJECT), SLICE_NONE, context, &f->arena, &one, NULL), 0);
    assert_int_equal(kms_data_key_new(f->kms, &s3, SLICE(PROJECT), SLICE("alias/aws/s3"), context, &f->arena, &two, NULL), 0);
    assert_true(slice_equal(kms_arn_of_blob(f->kms, one.blob, &f->arena), kms_arn_of_blob(f->kms, two.blob, &f->arena)));
    assert_memory_not_equal(one.key.bytes, two.key.bytes, CRYPT_KEY_BYTES);
    assert_int_equal(kms_data_key_open(f->kms, &s3, one.blob, context, &f->arena, &again, NULL), 0);
    assert_memory_equal(one.key.bytes, again.bytes, CRYPT_KEY_BYTES);
    assert_int_equal(kms_data_key_open(f->kms, &s3, one.blob, SLICE_NONE, &f->arena, &again, NULL), KMS_INVALID_CIPHERTEXT);
    assert_int_equal(kms_data_key_open(f->kms, &f->member, one.blob, context, &f->arena, &again, NULL), KMS_ACCESS_DENIED);
    assert_int_equal(kms_data_key_open(f->kms, &f->stranger, one.blob, context, &f->arena, &again, NULL), KMS_ACCESS_DENIED);
    s3.who = NULL;
    assert_int_equal(kms_data_key_open(f->kms, &s3, one.blob, context, &f->arena, &again, NULL), KMS_ACCESS_DENIED);
    assert_int_equal(find(f, f->kms, SLICE("alias/aws/s3"), &key), 0);
    assert_true(key.record->managed);
    assert_int_equal(kms_allowed(&f->member, &key, KMS_DO_DESCRIBE_KEY, SLICE_NONE, NULL), 0);
    assert_int_equal(kms_allowed(&f->member, &key, KMS_DO_MANAGE, SLICE_NONE, NULL), KMS_ACCESS_DENIED);
}

/* --- Who. --- */

static void principals(struct fixture *f)
{
    static const struct {
        const char *text;
        int         verdict;   /* -1: malformed; else whether it is bob, a member of "other". */
    } cases[] = {
        { "other", 1 }, { "id-of-bob", 1 }, { "bob", 0 }, { "arn:aws:iam::other:root", 1 }, { "arn:aws:iam::third:root", 0 },
        { "arn:aws:iam::other:user/bob", 1 }, { "arn:aws:iam::other:user/path/bob", 1 }, { "arn:aws:iam::other:user/id-of-bob", 1 },
        { "arn:aws:iam::other:user/ann", 0 }, { "arn:aws:iam::third:user/bob", 0 }, { "arn:aws:iam::other:role/member", 1 },
        { "arn:aws:iam::other:role/admin", 0 }, { "", -1 }, { "arn:aws:iam::other", -1 }, { "arn:aws:iam::other:", -1 },
        { "arn:aws:iam::other:user", -1 }, { "arn:aws:iam::other:user/", -1 }, { "arn:aws:iam::other:group/g", -1 },
        { "arn:aws:iam:::root", -1 }, { "arn:aws:iam::other:root/x", -1 }, { "arn:aws:s3:::b", -1 }, { "a:b", -1 }, { "a/b", -1 },
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct slice text = slice_str(cases[i].text);
        if (kms_principal_valid(text) != (cases[i].verdict >= 0) || kms_principal_is(text, f->stranger.who) != (cases[i].verdict > 0))
            fail_msg("%s", cases[i].text);
    }
}

/* --- Encryption contexts. --- */

static struct slice packed(struct fixture *f, uint32_t count, const char *const *texts)
{
    struct kms_pair pairs[8];
    struct slice    context;

    for (uint32_t i = 0; i < count; i++)
        pairs[i] = (struct kms_pair) { slice_str(texts[2 * i]), slice_str(texts[2 * i + 1]) };
    assert_int_equal(kms_context_pack(pairs, count, &f->arena, &context, NULL), 0);
    return context;
}

static void contexts(struct fixture *f)
{
    struct slice    abc = packed(f, 3, (const char *[]) { "c", "3", "a", "1", "b", "" });
    struct slice    ac = packed(f, 2, (const char *[]) { "a", "1", "c", "3" }), none = packed(f, 0, NULL);
    char            text[KMS_CONTEXT_MAX] = { 0 };
    struct kms_pair twice[2] = { { SLICE("a"), SLICE("1") }, { SLICE("a"), SLICE("2") } };
    struct kms_pair longest = { slice_of(text, KMS_CONTEXT_MAX - 5), SLICE("1") };
    struct slice    context;

    assert_true(slice_equal(abc, packed(f, 3, (const char *[]) { "b", "", "c", "3", "a", "1" })));
    assert_int_equal(none.size, 0);
    assert_true(kms_context_has(abc, ac) && kms_context_has(abc, none) && kms_context_has(abc, abc) && kms_context_has(none, none));
    assert_false(kms_context_has(ac, abc) || kms_context_has(none, ac));
    assert_false(kms_context_has(abc, packed(f, 1, (const char *[]) { "a", "2" })));
    assert_false(kms_context_has(abc, slice_of(ac.data, ac.size - 1)));   /* Damaged: nothing follows from it. */
    assert_int_equal(kms_context_pack(twice, 2, &f->arena, &context, NULL), KMS_VALIDATION);
    assert_int_equal(kms_context_pack(&longest, 1, &f->arena, &context, NULL), 0);
    longest.name.size++;
    assert_int_equal(kms_context_pack(&longest, 1, &f->arena, &context, NULL), KMS_VALIDATION);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_prestate(run_in_loop, (void *)(name))
    const struct CMUnitTest tests[] = {
        TEST(a_key_is_deleted_when_its_time_has_come),
        TEST(a_rotated_key_opens_what_it_sealed_before),
        TEST(another_process_sees_a_change_after_the_cache_s_time),
        TEST(a_project_has_so_many_keys),
        TEST(a_key_of_every_limit_is_stored_and_deleted),
        TEST(the_project_s_key_for_s3_is_made_once_and_only_s3_s),
        TEST(principals),
        TEST(contexts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
