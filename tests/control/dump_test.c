/* tests/control/dump_test.c - a backup made while the store changes is the store at one moment; a damaged one is refused. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/env_kernel.h"
#include "base/log.h"
#include "control/dump.h"
#include "tests/lib/etcd.h"
#include "tests/lib/test.h"
#include "tests/lib/tree.h"

enum { PAIRS = 1500, FILL_PAIRS = 60, VALUE_BYTES = 600 };   /* 1.8 MB: several pages. */

struct memory_file {
    uint8_t *bytes;
    size_t   size, at;
};

struct fixture {
    struct env      *env;
    char             dir[64], path[96];
    struct control  *control;
    struct test_etcd etcd;
    struct arena     arena;
    struct memory_file      file;
    bool             stop;
    uint32_t         changes;
    struct wait_group writers;
};

/* --- The store under test. --- */

static struct control *open_at(struct fixture *f, const char *name)
{
    struct control *control;
    struct error    err = { 0 };

    snprintf(f->path, sizeof f->path, "%s/%s", f->dir, name);
    if (control_open_embedded(f->env, f->path, NULL, &control, &err) != 0)
        fail_msg("open: %s", err.text);
    return control;
}

static struct control *open_etcd(struct fixture *f, const char *root)
{
    struct control_etcd options = { .root = root, .members = f->etcd.urls };
    struct control     *control;
    struct error        err = { 0 };

    if (control_open_etcd(f->env, &options, &control, &err) != 0)
        fail_msg("open: %s", err.text);
    return control;
}

struct run {
    void (*fn)(struct fixture *f);
    bool etcd;
};

static void run_task(struct env *env, void *arg)
{
    struct run    *run = arg;
    struct fixture f = { .env = env };

    snprintf(f.dir, sizeof f.dir, "/tmp/dump_test.XXXXXX");
    assert_non_null(mkdtemp(f.dir));
    arena_init(&f.arena, 256 * 1024 * 1024);
    if (run->etcd) {
        f.etcd.members = 1;
        snprintf(f.etcd.dir, sizeof f.etcd.dir, "%s", f.dir);
        test_etcd_start_all(&f.etcd);
    }
    f.control = run->etcd ? open_etcd(&f, "/first/") : open_at(&f, "first");
    run->fn(&f);
    control_close(f.control);
    test_etcd_kill_all(&f.etcd);
    free(f.file.bytes);
    arena_done(&f.arena);
    test_remove_tree(f.dir);
}

static void run_in_loop(void **state)
{
    struct kernel_options options = { .cpu_threads = 1, .io_threads = 2, .node_id = 1 };

    if (((struct run *)*state)->etcd && test_etcd_missing())
        skip();   /* Package etcd-server. */
    assert_int_equal(kernel_main(&options, run_task, *state), 0);
}

/* --- A file in memory. --- */

static void add(struct memory_file *file, enum dump_kind kind, uint32_t number, struct slice piece)
{
    uint8_t frame[DUMP_FRAME_BYTES];

    dump_frame(kind, number, piece, frame);
    file->bytes = realloc(file->bytes, file->size + sizeof frame + piece.size);
    assert_non_null(file->bytes);
    memcpy(file->bytes + file->size, frame, sizeof frame);
    memcpy(file->bytes + file->size + sizeof frame, piece.data, piece.size);
    file->size += sizeof frame + piece.size;
}

static int read_file(void *ctx, void *to, size_t size, size_t *ret_size)
{
    struct memory_file *file = ctx;
    size_t       n = file->size - file->at < size ? file->size - file->at : size;

    if (n)
        memcpy(to, file->bytes + file->at, n);
    file->at += n;
    *ret_size = n;
    return 0;
}

static struct dump_source source_of(struct memory_file *file)
{
    file->at = 0;
    return (struct dump_source) { read_file, file };
}

static void make_backup(struct fixture *f, uint32_t pieces[DUMP_END + 1])
{
    struct dump_place place = { 0 };
    enum dump_kind    kind = DUMP_HEAD;

    f->file.size = 0;
    add(&f->file, DUMP_HEAD, 0, dump_head(&f->arena, 7, 1000, "test"));
    for (uint32_t number = 1; kind != DUMP_END; number++) {
        struct slice piece;
        assert_int_equal(dump_next(f->control, &place, &f->arena, &kind, &piece), 0);
        add(&f->file, kind, number, piece);
        pieces[kind]++;
    }
}

/* --- Pairs of keys that are equal at each revision, and change all the time. --- */

static const char *pair_key(struct fixture *f, char which, uint32_t i) { return arena_printf(&f->arena, "%c/%05u", which, i); }

/* Both become 'value', or go. */
static void set_pair(struct fixture *f, uint32_t i, const char *value)
{
    struct control_op op[2];

    for (int k = 0; k < 2; k++)
        op[k] = (struct control_op) { .kind = value ? CONTROL_PUT : CONTROL_DELETE, .key = slice_str(pair_key(f, "az"[k], i)),
                                      .value = value ? slice_str(value) : SLICE_NONE };
    assert_int_equal(control_txn(f->control, NULL, 0, op, 2, NULL, NULL), 0);
}

static const char *filled(struct fixture *f, uint32_t n) { return arena_printf(&f->arena, "%0*u", VALUE_BYTES, n); }

static void change_pairs(void *arg)
{
    struct fixture *f = arg;

    for (uint32_t n = 1; !f->stop; n++) {
        uint32_t i = (n * 7919) % PAIRS;
        set_pair(f, i, n % 5 == 0 ? NULL : filled(f, n));
        f->changes++;
    }
    wait_group_done(&f->writers);
}

static struct control_entry *all_of(struct fixture *f, struct control *control, const char *prefix, uint32_t *ret_count)
{
    struct control_entry *entries;
    uint64_t              revision;

    assert_int_equal(control_prefix(control, slice_str(prefix), &f->arena, &entries, ret_count, &revision), 0);
    return entries;
}

static void expect_pairs(struct fixture *f, struct control *control)
{
    uint32_t              first, second;
    struct control_entry *a = all_of(f, control, "a/", &first), *z = all_of(f, control, "z/", &second);

    assert_int_equal(first, second);
    assert_true(first > PAIRS / 2);
    for (uint32_t i = 0; i < first; i++) {
        assert_true(slice_equal(slice_from(a[i].key, 1), slice_from(z[i].key, 1)));
        assert_true(slice_equal(a[i].value, z[i].value));
    }
}

static void fill(struct fixture *f)
{
    uint64_t          lease;
    struct control_op op = { .kind = CONTROL_PUT, .key = SLICE("lock"), .value = SLICE("mine") };

    for (uint32_t i = 0; i < PAIRS; i += FILL_PAIRS) {
        struct control_op ops[2 * FILL_PAIRS];
        for (uint32_t k = 0; k < 2 * FILL_PAIRS; k++)
            ops[k] = (struct control_op) { .kind = CONTROL_PUT, .key = slice_str(pair_key(f, "az"[k % 2], i + k / 2)), .value = slice_str(filled(f, 0)) };
        assert_int_equal(control_txn(f->control, NULL, 0, ops, 2 * FILL_PAIRS, NULL, NULL), 0);
    }
    assert_int_equal(control_lease_grant(f->control, 600, &lease), 0);
    op.lease = lease;
    assert_int_equal(control_txn(f->control, NULL, 0, &op, 1, NULL, NULL), 0);
}

static void backup__under_changes_is_one_moment(struct fixture *f)
{
    uint32_t            pieces[DUMP_END + 1] = { 0 };
    struct control_entry lock;
    struct error        err = { 0 };

    fill(f);
    wait_group_add(&f->writers, 1);
    assert_int_equal(env_spawn(f->env, "writer", change_pairs, f), 0);
    make_backup(f, pieces);
    f->stop = true;
    assert_int_equal(wait_group_wait(&f->writers, TASK_FOREVER), 0);
    assert_true(pieces[DUMP_KEYS] >= 2 && pieces[DUMP_CHANGES] >= 1 && f->changes > 0);   /* Else nothing was tried. */

    struct dump_source source = source_of(&f->file);
    struct control      *restored;
    if (f->etcd.members) {
        restored = open_etcd(f, "/second/");
        if (dump_restore(restored, &source, &err) != 0)
            fail_msg("restore: %s", err.text);
        source = source_of(&f->file);
        assert_int_equal(dump_restore(restored, &source, &err), -E_CONFLICT);   /* Not empty any more. */
    } else {
        snprintf(f->path, sizeof f->path, "%s/second", f->dir);
        if (dump_restore_embedded(f->env, f->path, NULL, &source, &err) != 0)
            fail_msg("restore: %s", err.text);
        restored = open_at(f, "second");
    }
    expect_pairs(f, restored);
    assert_int_equal(control_get(restored, SLICE("lock"), &f->arena, &lock), -ENOENT);
    control_close(restored);
}

static void restore__keeps_revisions_and_goes_on(struct fixture *f)
{
    uint32_t              pieces[DUMP_END + 1] = { 0 }, before, after;
    struct error          err = { 0 };
    struct control_watch *watch;
    struct control_change change;
    uint64_t              revision, next;

    fill(f);
    make_backup(f, pieces);
    struct dump_source source = source_of(&f->file);
    snprintf(f->path, sizeof f->path, "%s/second", f->dir);
    assert_int_equal(dump_restore_embedded(f->env, f->path, NULL, &source, &err), 0);
    struct control_entry *was = all_of(f, f->control, "a/", &before);
    assert_int_equal(control_put(f->control, SLICE("later"), SLICE("lost"), &revision), 0);

    struct control       *restored = open_at(f, "second");
    struct control_entry *is = all_of(f, restored, "a/", &after);
    assert_int_equal(before, after);
    for (uint32_t i = 0; i < before; i++)
        assert_true(slice_equal(was[i].value, is[i].value) && was[i].create_revision == is[i].create_revision &&
                    was[i].mod_revision == is[i].mod_revision && was[i].version == is[i].version);
    /* Who followed the lost store is told to read everything anew; and the restored one works on, also after a restart. */
    assert_int_equal(control_watch(restored, SLICE("a/"), revision, &watch), 0);
    assert_int_equal(control_watch_next(watch, env_now(f->env) + NS_PER_S, &change), -E_COMPACTED);
    control_watch_free(watch);
    assert_int_equal(control_put(restored, SLICE("a/new"), SLICE("1"), &next), 0);
    assert_true(next > revision);
    control_close(restored);
    restored = open_at(f, "second");
    all_of(f, restored, "a/", &after);
    assert_int_equal(after, before + 1);
    control_close(restored);
}

static void verify__refuses_what_is_damaged(struct fixture *f)
{
    uint32_t              pieces[DUMP_END + 1] = { 0 };
    struct dump_summary summary;
    struct dump_source  source;

    for (uint32_t i = 0; i < 20; i++)
        set_pair(f, i, "value");
    make_backup(f, pieces);
    source = source_of(&f->file);
    assert_int_equal(dump_verify(&source, &summary, NULL), 0);
    assert_int_equal(summary.cluster, 7);
    assert_int_equal(summary.bytes, f->file.size);
    assert_int_equal(summary.records, 41);   /* And the mark. */

    struct memory_file whole = f->file;
    for (size_t i = 0; i < whole.size; i++) {   /* Each byte, changed; and the file cut off there. */
        whole.bytes[i] ^= 0x21;
        source = source_of(&f->file);
        int rc = dump_verify(&source, &summary, NULL);
        assert_true(rc == -E_CORRUPT || rc == -E_TOO_NEW);
        whole.bytes[i] ^= 0x21;
        f->file.size = i;
        source = source_of(&f->file);
        assert_int_equal(dump_verify(&source, &summary, NULL), -E_CORRUPT);
        f->file.size = whole.size;
    }
    f->file.bytes = realloc(f->file.bytes, whole.size + 1);
    f->file.bytes[f->file.size++] = 0;
    source = source_of(&f->file);
    assert_int_equal(dump_verify(&source, &summary, NULL), -E_CORRUPT);
}

#define ON(test, etcd) { #test, run_in_loop, NULL, NULL, &(struct run) { test, etcd } }

int main(void)
{
    const struct CMUnitTest tests[] = {
        ON(backup__under_changes_is_one_moment, false),
        { "backup__under_changes_is_one_moment (etcd)", run_in_loop, NULL, NULL, &(struct run) { backup__under_changes_is_one_moment, true } },
        ON(restore__keeps_revisions_and_goes_on, false),
        ON(verify__refuses_what_is_damaged, false),
    };
    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
