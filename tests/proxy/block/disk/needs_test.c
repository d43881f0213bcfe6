/* What repair and health learn about a virtual disk whose segments are lost. */
#include "proxy/block/disk/needs.h"

#include "tests/lib/cases.h"
#include "tests/lib/disk_model.h"

WAITS static int delete_segment(void *ctx, const struct group_about *group, const struct blob_ref *segment)
{
    struct disk_cluster *f = ctx;
    Rs__Extent extent;

    (void)group;
    blob_ref_extent(segment, &extent);
    return blob_delete(f->service->o.blobs, &extent, f->soon, NULL);
}

static void needs__a_lost_disk_is_told_without_waiting_for_its_bytes(struct disk_cluster *f)
{
    struct model m;

    model_start(&m, f, 4 * MIB, 0);
    model_write(&m, 0, MIB / 2);
    assert_int_equal(disk_snapshot(f->service, &m.id, &(struct disk_id){{101}}, 1, f->soon, NULL), 0);
    struct disk_question question = {.disk = m.id, .fresh = true};
    model_end(&m);
    assert_int_equal(needs_each(f->service, &question.disk, delete_segment, f), 0);
    disk_cluster_kill(f); /* Empties the caches. */

    int64_t began = env_now(f->service->env);
    assert_int_equal(disk_needs(f->service, &question, TASK_FOREVER), 0);
    assert_true(question.unreadable);
    assert_in_range((env_now(f->service->env) - began) / NS_PER_MS, 0, READ_MS / 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DISK_CASE(needs__a_lost_disk_is_told_without_waiting_for_its_bytes),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
