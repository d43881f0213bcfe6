/* See fake_servers.h. */
#include "tests/lib/fake_servers.h"

#include <stdlib.h>

#include "compute/server/life/relocate.h"
#include "tests/lib/test.h"

void turn_on(void *arg)
{
    struct request *r = arg;

    r->made = nova_set_auto_restart(nova(), true) == 0;
    r->done = true;
}

void assert_reported(const char *part)
{
    json_t *report = nova_hosts_report(nova());
    char *text = json_dumps(report, 0);

    if (!strstr(text, part))
        fail_msg("'%s' is not in %s", part, text);
    free(text);
    json_decref(report);
}

uint32_t node_of(const char *id)
{
    return (uint32_t)(server(id)->host[strlen("host")] - '0');
}

void add_server(const char *id, void (*edit)(Rs__NovaServer *s))
{
    request(create, (struct request){.id = id, .edit = edit});
    settle(id);
}

void on_host1(Rs__NovaServer *s)
{
    s->host_wanted = "host1";
}

void together(Rs__NovaServer *s)
{
    s->group_id = "affinity";
    on_host1(s);
}

void make_group(void *arg)
{
    Rs__NovaGroup group = RS__NOVA_GROUP__INIT;
    struct request *r = arg;
    struct arena arena;
    struct txn txn;

    group.id = group.policy = (char *)r->id;
    group.project_id = "project";
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    txn_begin(&txn, &nova()->rest.mirror, &arena);
    txn_set(&txn, SERVER_GROUP, group.id, &group.base);
    r->made = txn_commit(&txn) == 0;
    r->done = true;
    arena_done(&arena);
}

void toggle_disabled(Rs__NovaHost *host)
{
    host->disabled = !host->disabled;
}
