/* A call that needs a disk's writer deposes no client that is opening the disk. */
#include "tests/lib/cases.h"

#include "tests/lib/disk_cluster.h"

static const struct disk_id id = {{1}};
static const struct disk_shape shape = {.size = 1 << 20};

static int name_other_node(void *node, bool exists, struct head *head, struct error *err)
{
    (void)exists;
    (void)err;
    head->owner = *(const uint32_t *)node;
    head->epoch++;
    return 0;
}

static void reach__yields_to_a_node_that_came_after_the_search(struct disk_cluster *f)
{
    uint32_t other = f->rows->env->node_id + 1;
    struct disk_info info;
    struct found found;
    struct shard shard;
    struct disk *disk;

    assert_int_equal(disk_create(f->service, &id, &shape, f->soon, NULL), 0);
    assert_int_equal(disk_find(f->service, &id, f->soon, &found, NULL), 0);
    assert_int_equal(disk_shard(f->service, &id, &shard, NULL), 0);
    assert_int_equal(disk_head_change(f->service, &shard, name_other_node, &other, f->soon, NULL, NULL), 0);
    disk_shard_drop(&shard);

    assert_int_equal(disk_open_unclaimed(f->service, &id, found.epoch, f->soon, &disk, NULL), -EBUSY);
    assert_int_equal(disk_info(f->service, &id, f->soon, &info, NULL), 0);
    assert_int_equal(info.owner, other);

    /* In its own epoch, the other node has said that it lost the disk. */
    assert_int_equal(disk_open_unclaimed(f->service, &id, info.epoch, f->soon, &disk, NULL), 0);
    disk_close(disk);
}

static int ask(struct disk_cluster *f)
{
    return disk_ask_owner(f->service, &id, f->rows->env->node_id, RS__DISK_ASK__WHAT__NOTHING, NULL);
}

static void reach__an_opening_node_does_not_deny_the_disk(struct disk_cluster *f)
{
    struct disk *disk;

    assert_int_equal(disk_create(f->service, &id, &shape, f->soon, NULL), 0);
    assert_int_equal(ask(f), -ENOENT);
    assert_int_equal(disk_open(f->service, &id, NULL, 0, f->soon, &disk, NULL), 0);
    disk->state = DISK_OPENING;
    assert_int_equal(ask(f), -EBUSY);
    disk->state = DISK_OPEN;
    assert_int_equal(ask(f), 0);
    disk_close(disk);
}

static void reach__a_writer_that_has_closed_is_no_missing_disk(struct disk_cluster *f)
{
    struct found found = {.node = f->rows->env->node_id};
    struct ask hold = {.what = RS__DISK_ASK__WHAT__HOLD};

    assert_int_equal(disk_create(f->service, &id, &shape, f->soon, NULL), 0);
    assert_int_equal(found_ask(f->service, &found, &id, &hold, f->soon, NULL), -E_UNAVAILABLE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DISK_CASE(reach__a_writer_that_has_closed_is_no_missing_disk),
        DISK_CASE(reach__yields_to_a_node_that_came_after_the_search),
        DISK_CASE(reach__an_opening_node_does_not_deny_the_disk),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
