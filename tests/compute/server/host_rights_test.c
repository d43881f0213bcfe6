/* Goal: a compute host that is no proxy can report on its servers, and cannot get at anything else through their records. */
#include "compute/server/host_rights.h"

#include "base/record.h"
#include "tests/lib/test.h"

#define FOREIGN "11111111-2222-4333-8444-555555555555"

static struct arena arena;
static Rs__NovaServer *before, *after;

static void begin(void)
{
    Rs__NovaServer server = RS__NOVA_SERVER__INIT;
    Rs__NovaDisk root = RS__NOVA_DISK__INIT, volume = RS__NOVA_DISK__INIT, *disks[] = {&root, &volume};
    Rs__NovaNic nic = RS__NOVA_NIC__INIT, *nics[] = {&nic};

    root.disk_id = "root";
    root.image_id = "image";
    volume.disk_id = volume.volume_id = "volume";
    nic.port_id = "port";
    server.id = "server";
    server.host = "one";
    server.job = RS__NOVA_JOB__NOVA_BUILD;
    server.disks = disks;
    server.n_disks = 2;
    server.nics = nics;
    server.n_nics = 1;
    arena_reset(&arena);
    before = record_copy(&arena, &server.base);
    after = record_copy(&arena, &server.base);
}

#define ALLOWED(change) (begin(), (change), host_may_change("one", before, after, &arena))

static void it_reports_and_ends_jobs(void **state)
{
    (void)state;
    assert_true(ALLOWED((after->vm_state = "active", after->job = RS__NOVA_JOB__NOVA_NOTHING)));
    assert_true(ALLOWED(after->disks[1]->state = RS__NOVA_PART_STATE__NOVA_ATTACHED));
    assert_true(ALLOWED((after->n_disks = 1, after->n_nics = 0)));
    assert_true(ALLOWED((before->target_host = after->host = "two", after->source_host = "one")));
}

static void it_takes_nothing_of_others(void **state)
{
    (void)state;
    assert_false(ALLOWED(before->host = after->host = "two"));
    assert_false(ALLOWED((before->host = "two", after->host = "one")));
    assert_false(ALLOWED(after->host = "two"));
    assert_false(ALLOWED(after->target_host = "two"));
    assert_false(ALLOWED(after->job = RS__NOVA_JOB__NOVA_DELETE));
    assert_false(ALLOWED(after->project_id = FOREIGN));
    assert_false(ALLOWED(after->disks[0]->disk_id = FOREIGN));
    assert_false(ALLOWED(after->disks[0]->image_id = FOREIGN));
    assert_false(ALLOWED(after->disks[1]->volume_id = FOREIGN));
    assert_false(ALLOWED(after->disks[1]->delete_on_termination = true));
    assert_false(ALLOWED(after->nics[0]->port_id = FOREIGN));
    assert_false(ALLOWED(after->rescue_disk = FOREIGN));
    assert_false(ALLOWED(after->shelved_image = FOREIGN));
    assert_false(ALLOWED(after->job_image = FOREIGN));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(it_reports_and_ends_jobs),
                                       cmocka_unit_test(it_takes_nothing_of_others)};

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_done(&arena);
    return failed;
}
