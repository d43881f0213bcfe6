/* tests/compute/server/host_test.c - what admins see of hosts and change about them, over HTTP; the hosts themselves are records. */
#include <stdio.h>
#include <string.h>

#include "compute/server/private.h"
#include "tests/lib/keystone.h"
#include "tests/lib/test.h"

#define ONE "11111111-1111-4111-8111-111111111111"
#define TWO "22222222-2222-4222-8222-222222222222"

struct bed {
    struct ks          *ks;
    struct nova        *nova;
    struct http_server *server;
    const char         *admin, *demo;
    char                keystone[64];
};

static struct txn *begin(struct bed *b)
{
    struct txn *txn = arena_new(&b->ks->arena, struct txn);
    assert_non_null(txn);
    txn_begin(txn, &b->nova->rest.mirror, &b->ks->arena);
    return txn;
}

static void add_host(struct bed *b, const char *id, const char *name, bool alive)
{
    Rs__NovaHost          h = RS__NOVA_HOST__INIT;
    Rs__PlacementProvider p = RS__PLACEMENT_PROVIDER__INIT;
    struct txn           *txn = begin(b);
    int64_t               now_us = env_wall(b->ks->env) / NS_PER_US;

    h.id = p.id = (char *)(uintptr_t)id;
    h.name = p.name = (char *)(uintptr_t)name;
    h.zone = "nova";
    h.address = "10.0.0.1";
    h.vcpus = 4;
    h.memory_mb = 1000;
    h.disk_gb = 50;
    h.hypervisor_type = "QEMU";
    h.hypervisor_version = 7002022;
    h.cpu_info = "{\"arch\":\"x86_64\"}";
    h.seen_at = alive ? now_us : now_us - (int64_t)SERVER_DEAD_S * 1000000;
    h.booted_at = now_us - INT64_C(100000) * 1000000;
    txn_set(txn, SERVER_HOST, name, &h.base);
    txn_set(txn, PROVIDER, id, &p.base);
    assert_int_equal(txn_commit(txn), 0);
}

static void put_server(struct bed *b, const char *host)
{
    Rs__NovaServer s = RS__NOVA_SERVER__INIT;
    struct txn    *txn = begin(b);

    s.id = "33333333-3333-4333-8333-333333333333";
    s.name = "guest";
    s.host = (char *)(uintptr_t)host;
    s.power_state = 1;
    txn_set(txn, SERVER, s.id, host ? &s.base : NULL);
    assert_int_equal(txn_commit(txn), 0);
}

static void open_bed(struct bed *b, struct ks *ks)
{
    struct http_server_options http = { .name = "compute" };
    struct nova_options        options = { .env = ks->env, .control = ks->control, .identity = ks->identity };
    struct error               err = { 0 };

    b->ks = ks;
    b->admin = ks_token(ks, "admin", ks->admin_password, KS_PROJECT("admin"));
    b->demo = ks_token(ks, "demo", ks->demo_password, KS_PROJECT("demo"));
    if (nova_start(&options, &b->nova, &err))
        fail_msg("%s", err.text);
    b->server = http_server_new(ks->env, &http, nova_handle, b->nova);
    assert_int_equal(http_server_listen(b->server, "127.0.0.1:0", &err), 0);
    snprintf(ks->address, sizeof ks->address, "127.0.0.1:%u", http_server_port(b->server));   /* From here on ks_ask() asks it. */
    add_host(b, ONE, "one", true);
    add_host(b, TWO, "two", false);
}

static void close_bed(struct bed *b)
{
    http_server_stop(b->server, env_now(b->ks->env) + 5 * NS_PER_S);
    http_server_free(b->server);
    nova_stop(b->nova);
}

/* The answer as text, without what changes: in the test's arena. */
static const char *ask(struct bed *b, const char *version, const char *method, const char *path, const char *body, int status)
{
    struct ks_answer a = ks_ask(b->ks, method, path, arena_printf(&b->ks->arena, "X-Auth-Token: %s\r\nOpenStack-API-Version: compute %s\r\n", b->admin, version), body);

    if (a.status != status)
        fail_msg("%s %s %s: %d instead of %d: %s", method, path, body ? body : "", a.status, status, a.text);
    json_decref(a.json);
    return a.text ? a.text : "";
}

#define HAS(text, part) do { const char *t_ = (text); if (strstr(t_, part) == NULL) fail_msg("%s is not in %s", part, t_); } while (0)
#define LACKS(text, part) do { const char *t_ = (text); if (strstr(t_, part)) fail_msg("%s is in %s", part, t_); } while (0)

static void hypervisors__as_each_version_has_them(struct ks *ks)
{
    struct bed b;

    open_bed(&b, ks);
    put_server(&b, "one");
    const char *all = ask(&b, "2.53", "GET", "/v2.1/os-hypervisors/detail?with_servers=true", NULL, 200);
    HAS(all, "\"id\":\"" ONE "\"");
    HAS(all, "\"state\":\"down\"");
    HAS(all, "\"servers\":[{\"uuid\":\"33333333-3333-4333-8333-333333333333\",\"name\":\"guest\"}]");
    HAS(all, "\"cpu_info\":{\"arch\":\"x86_64\"}");
    HAS(all, "\"running_vms\":1");
    HAS(ask(&b, "2.1", "GET", "/v2.1/os-hypervisors/detail", NULL, 200), "\"cpu_info\":\"{\\\"arch\\\"");
    HAS(ask(&b, "2.1", "GET", "/v2.1/os-hypervisors/statistics", NULL, 200), "\"vcpus\":8");
    HAS(ask(&b, "2.1", "GET", "/v2.1/os-hypervisors/on/servers", NULL, 200), "\"guest\"");
    LACKS(ask(&b, "2.1", "GET", "/v2.1/os-hypervisors/tw/search", NULL, 200), "\"one\"");
    ask(&b, "2.1", "GET", "/v2.1/os-hypervisors/three/search", NULL, 404);
    ask(&b, "2.53", "GET", "/v2.1/os-hypervisors?hypervisor_hostname_pattern=three", NULL, 404);
    ask(&b, "2.53", "GET", "/v2.1/os-hypervisors?hypervisor_hostname_pattern=one&limit=1", NULL, 400);
    const char *page = ask(&b, "2.53", "GET", "/v2.1/os-hypervisors?limit=1", NULL, 200);
    HAS(page, "os-hypervisors?limit=1&marker=" ONE);
    LACKS(page, "\"two\"");
    HAS(ask(&b, "2.53", "GET", "/v2.1/os-hypervisors?limit=1&marker=" ONE, NULL, 200), "\"two\"");
    HAS(ask(&b, "2.53", "GET", "/v2.1/os-hypervisors/" ONE "/uptime", NULL, 200), "up 1 day,  3:46");
    ask(&b, "2.53", "GET", "/v2.1/os-hypervisors/" TWO "/uptime", NULL, 400);
    ask(&b, "2.53", "GET", "/v2.1/os-hypervisors/1", NULL, 400);
    ask(&b, "2.1", "GET", "/v2.1/os-hypervisors/999999", NULL, 404);
    assert_int_equal(ks_status(ks, b.demo, "GET", "/v2.1/os-hypervisors", NULL), 403);
    close_bed(&b);
}

static void services__are_switched_by_name_and_by_id(struct ks *ks)
{
    struct bed b;

    open_bed(&b, ks);
    const char *all = ask(&b, "2.1", "GET", "/v2.1/os-services", NULL, 200);
    HAS(all, "nova-scheduler");
    LACKS(all, "forced_down");
    LACKS(ask(&b, "2.11", "GET", "/v2.1/os-services?binary=nova-compute&host=two", NULL, 200), "\"one\"");
    HAS(ask(&b, "2.1", "PUT", "/v2.1/os-services/disable-log-reason", "{\"host\":\"one\",\"binary\":\"nova-compute\",\"disabled_reason\":\"dust\"}", 200), "dust");
    HAS(ask(&b, "2.53", "GET", "/v2.1/os-hypervisors/" ONE, NULL, 200), "\"disabled_reason\":\"dust\"");
    ask(&b, "2.1", "PUT", "/v2.1/os-services/disable-log-reason", "{\"host\":\"one\",\"binary\":\"nova-compute\"}", 400);
    ask(&b, "2.1", "PUT", "/v2.1/os-services/enable", "{\"host\":\"three\",\"binary\":\"nova-compute\"}", 404);
    ask(&b, "2.1", "PUT", "/v2.1/os-services/enable", "{\"host\":\"ringstack\",\"binary\":\"nova-scheduler\"}", 400);
    ask(&b, "2.10", "PUT", "/v2.1/os-services/force-down", "{\"host\":\"one\",\"binary\":\"nova-compute\"}", 404);
    HAS(ask(&b, "2.11", "PUT", "/v2.1/os-services/force-down", "{\"host\":\"one\",\"binary\":\"nova-compute\",\"forced_down\":true}", 200), "\"forced_down\":true");
    HAS(ask(&b, "2.53", "GET", "/v2.1/os-services?host=one", NULL, 200), "\"state\":\"down\"");
    const char *one = ask(&b, "2.53", "PUT", "/v2.1/os-services/" ONE, "{\"status\":\"enabled\",\"forced_down\":false}", 200);
    HAS(one, "\"state\":\"up\"");
    HAS(one, "\"disabled_reason\":null");
    ask(&b, "2.53", "PUT", "/v2.1/os-services/" ONE, "{}", 400);
    ask(&b, "2.53", "PUT", "/v2.1/os-services/" ONE, "{\"status\":\"enabled\",\"disabled_reason\":\"x\"}", 400);
    ask(&b, "2.53", "PUT", "/v2.1/os-services/44444444-4444-4444-8444-444444444444", "{\"status\":\"enabled\"}", 404);
    put_server(&b, "two");
    ask(&b, "2.53", "DELETE", "/v2.1/os-services/" TWO, NULL, 409);
    put_server(&b, NULL);
    ask(&b, "2.53", "DELETE", "/v2.1/os-services/" TWO, NULL, 204);
    assert_null(mirror_get(&b.nova->rest.mirror, PROVIDER, TWO));
    ask(&b, "2.53", "DELETE", "/v2.1/os-services/" TWO, NULL, 404);
    close_bed(&b);
}

static const char *zone_of(struct bed *b, const char *host)
{
    return SERVER_HOST_OF(mirror_get(&b->nova->rest.mirror, SERVER_HOST, host))->zone;
}

static void aggregates__are_numbered_from_the_stored_gate(struct ks *ks)
{
    json_t    *sample = json_load_file("tests/compat/deleted-aggregates.json", 0, NULL);
    struct bed b;
    uint64_t   revision;

    assert_non_null(sample);
    assert_int_equal(control_put(ks->control, slice_str(ks_text(sample, "key")), slice_str(ks_text(sample, "value")), &revision), 0);
    json_decref(sample);
    assert_true(revision > 1);
    open_bed(&b, ks);
    ask(&b, "2.1", "POST", "/v2.1/os-aggregates", "{\"aggregate\":{\"name\":\"new\"}}", 200);
    ask(&b, "2.1", "GET", arena_printf(&ks->arena, "/v2.1/os-aggregates/%llu", (unsigned long long)revision), NULL, 200);
    close_bed(&b);
}

static void aggregates__give_their_hosts_a_zone(struct ks *ks)
{
    struct bed b;

    open_bed(&b, ks);
    HAS(ask(&b, "2.1", "POST", "/v2.1/os-aggregates", "{\"aggregate\":{\"name\":\"ssd\",\"availability_zone\":\"east\"}}", 200), "\"availability_zone\":\"east\"");
    LACKS(ask(&b, "2.1", "POST", "/v2.1/os-aggregates", "{\"aggregate\":{\"name\":\"other\"}}", 200), "hosts");
    ask(&b, "2.1", "POST", "/v2.1/os-aggregates", "{\"aggregate\":{\"name\":\"ssd\"}}", 409);
    ask(&b, "2.1", "POST", "/v2.1/os-aggregates", "{\"aggregate\":{\"name\":\"x\",\"availability_zone\":\"a:b\"}}", 400);
    HAS(ask(&b, "2.41", "POST", "/v2.1/os-aggregates/1/action", "{\"add_host\":{\"host\":\"one\"}}", 200), "\"hosts\":[\"one\"]");
    assert_string_equal(zone_of(&b, "one"), "east");
    const struct mirror_record *p = mirror_get(&b.nova->rest.mirror, PROVIDER, ONE);
    assert_int_equal(MIRROR_MESSAGE(p, Rs__PlacementProvider)->n_aggregates, 1);
    ask(&b, "2.1", "POST", "/v2.1/os-aggregates/1/action", "{\"add_host\":{\"host\":\"one\"}}", 409);
    ask(&b, "2.80", "POST", "/v2.1/os-aggregates/1/images", "{\"cache\":[{\"id\":\"" ONE "\"}]}", 404);
    ask(&b, "2.81", "POST", "/v2.1/os-aggregates/1/images", "{\"cache\":[{\"id\":\"" ONE "\"}]}", 202);
    ask(&b, "2.81", "POST", "/v2.1/os-aggregates/1/images", "{\"cache\":[{\"id\":\"" ONE "\"},{\"id\":\"" ONE "\"}]}", 400);
    ask(&b, "2.81", "POST", "/v2.1/os-aggregates/1/images", "{\"cache\":[]}", 400);
    ask(&b, "2.81", "POST", "/v2.1/os-aggregates/9/images", "{\"cache\":[{\"id\":\"" ONE "\"}]}", 404);
    ask(&b, "2.1", "POST", "/v2.1/os-aggregates/1/action", "{\"add_host\":{\"host\":\"three\"}}", 404);
    ask(&b, "2.1", "POST", "/v2.1/os-aggregates/2/action", "{\"add_host\":{\"host\":\"one\"}}", 200);   /* Without a zone it may be in many. */
    ask(&b, "2.1", "POST", "/v2.1/os-aggregates/2/action", "{\"set_metadata\":{\"metadata\":{\"availability_zone\":\"west\"}}}", 400);
    HAS(ask(&b, "2.1", "GET", "/v2.1/os-availability-zone", NULL, 200), "{\"zoneName\":\"east\",\"zoneState\":{\"available\":true},\"hosts\":null}");
    HAS(ask(&b, "2.1", "GET", "/v2.1/os-availability-zone", NULL, 200), "{\"zoneName\":\"nova\",\"zoneState\":{\"available\":false},\"hosts\":null}");
    HAS(ask(&b, "2.1", "GET", "/v2.1/os-availability-zone/detail", NULL, 200), "\"hosts\":{\"one\":{\"nova-compute\":{\"available\":true");
    HAS(ask(&b, "2.1", "PUT", "/v2.1/os-aggregates/1", "{\"aggregate\":{\"name\":\"nvme\",\"availability_zone\":\"north\"}}", 200), "\"name\":\"nvme\"");
    assert_string_equal(zone_of(&b, "one"), "north");
    put_server(&b, "one");
    ask(&b, "2.1", "PUT", "/v2.1/os-aggregates/1", "{\"aggregate\":{\"availability_zone\":\"south\"}}", 400);
    ask(&b, "2.1", "POST", "/v2.1/os-aggregates/1/action", "{\"remove_host\":{\"host\":\"one\"}}", 409);
    put_server(&b, NULL);
    HAS(ask(&b, "2.1", "POST", "/v2.1/os-aggregates/1/action", "{\"set_metadata\":{\"metadata\":{\"fast\":\"yes\",\"availability_zone\":null}}}", 200),
        "\"metadata\":{\"fast\":\"yes\"}");
    assert_string_equal(zone_of(&b, "one"), "nova");
    ask(&b, "2.1", "DELETE", "/v2.1/os-aggregates/1", NULL, 400);
    ask(&b, "2.1", "POST", "/v2.1/os-aggregates/1/action", "{\"remove_host\":{\"host\":\"one\"}}", 200);
    ask(&b, "2.1", "POST", "/v2.1/os-aggregates/1/action", "{\"remove_host\":{\"host\":\"one\"}}", 404);
    ask(&b, "2.1", "DELETE", "/v2.1/os-aggregates/1", NULL, 200);
    ask(&b, "2.1", "GET", "/v2.1/os-aggregates/1", NULL, 404);
    ask(&b, "2.1", "GET", "/v2.1/os-aggregates/-1", NULL, 404);
    ask(&b, "2.1", "GET", "/v2.1/os-aggregates/x", NULL, 400);
    ask(&b, "2.1", "POST", "/v2.1/os-aggregates/2/action", "{\"remove_host\":{\"host\":\"one\"}}", 200);
    ask(&b, "2.1", "DELETE", "/v2.1/os-aggregates/2", NULL, 200);
    ask(&b, "2.1", "POST", "/v2.1/os-aggregates", "{\"aggregate\":{\"name\":\"new\"}}", 200);
    ask(&b, "2.1", "DELETE", "/v2.1/os-aggregates/1", NULL, 404);
    ask(&b, "2.1", "DELETE", "/v2.1/os-aggregates/2", NULL, 404);
    close_bed(&b);
}

static void shelved__servers_come_back_at_a_host(struct ks *ks)
{
    static const char  path[] = "/v2.1/servers/33333333-3333-4333-8333-333333333333/action";
    Rs__NovaFlavorCopy flavor = RS__NOVA_FLAVOR_COPY__INIT;
    struct bed         b;

    open_bed(&b, ks);
    put_server(&b, "one");
    ask(&b, "2.91", "POST", path, "{\"unshelve\":{\"host\":\"two\"}}", 409);   /* It is on no shelf. */
    Rs__NovaServer s = *SERVER_OF(b.nova->rest.mirror.first[SERVER]);
    struct txn    *txn = begin(&b);
    s.host = "";
    s.vm_state = "shelved_offloaded";
    s.zone_wanted = "east";
    s.launched_at = 1;
    s.flavor = &flavor;
    txn_set(txn, SERVER, s.id, &s.base);
    assert_int_equal(txn_commit(txn), 0);
    ask(&b, "2.91", "POST", path, "{\"unshelve\":{\"host\":\"three\"}}", 400);
    HAS(ask(&b, "2.91", "POST", path, "{\"unshelve\":{\"host\":\"two\"}}", 409), "is not in the availability zone");
    assert_int_equal(SERVER_OF(b.nova->rest.mirror.first[SERVER])->job, RS__NOVA_JOB__NOVA_NOTHING);
    ask(&b, "2.91", "POST", path, "{\"unshelve\":{\"host\":\"two\",\"availability_zone\":null}}", 202);
    assert_string_equal(SERVER_OF(b.nova->rest.mirror.first[SERVER])->zone_wanted, "");
    close_bed(&b);
}

static void hosts__of_old_clients(struct ks *ks)
{
    struct bed b;

    open_bed(&b, ks);
    HAS(ask(&b, "2.42", "GET", "/v2.1/os-hosts?zone=nova", NULL, 200), "{\"host_name\":\"one\",\"service\":\"compute\",\"zone\":\"nova\"}");
    HAS(ask(&b, "2.1", "GET", "/v2.1/os-hosts/one", NULL, 200), "\"project\":\"(total)\",\"cpu\":4,\"memory_mb\":1000,\"disk_gb\":50");
    HAS(ask(&b, "2.1", "PUT", "/v2.1/os-hosts/one", "{\"status\":\"disable\"}", 200), "{\"host\":\"one\",\"status\":\"disabled\"}");
    ask(&b, "2.1", "PUT", "/v2.1/os-hosts/one", "{\"maintenance_mode\":\"enable\"}", 501);
    ask(&b, "2.1", "GET", "/v2.1/os-hosts/one/reboot", NULL, 501);
    ask(&b, "2.1", "GET", "/v2.1/os-hosts/three/reboot", NULL, 404);
    ask(&b, "2.43", "GET", "/v2.1/os-hosts", NULL, 404);
    close_bed(&b);
}

/* Two servers of the admin's project: one for two hours until an hour ago, one since half an hour. */
static void usage__is_counted_from_records(struct ks *ks)
{
    const int64_t           hour = INT64_C(3600) * 1000000;
    struct identity_context who;
    struct bed              b;

    open_bed(&b, ks);
    assert_int_equal(identity_check_token(ks->identity, slice_str(b.admin), &who), 0);
    Rs__NovaFlavorCopy f = RS__NOVA_FLAVOR_COPY__INIT;
    Rs__NovaServer     s = RS__NOVA_SERVER__INIT;
    struct txn        *txn = begin(&b);
    int64_t            now_us = env_wall(ks->env) / NS_PER_US;
    f.name = "m1.small";
    f.vcpus = 2;
    f.ram = 100;
    f.disk = 10;
    s.flavor = &f;
    s.project_id = who.project_id;
    s.id = "33333333-3333-4333-8333-333333333333";
    s.launched_at = now_us - 3 * hour;
    s.deleted_at = now_us - hour;
    txn_set(txn, GONE, s.id, &s.base);
    s.id = "44444444-4444-4444-8444-444444444444";
    s.launched_at = now_us - hour / 2;
    s.deleted_at = 0;
    s.vm_state = "active";
    txn_set(txn, SERVER, s.id, &s.base);
    assert_int_equal(txn_commit(txn), 0);

    const char *path = arena_printf(&ks->arena, "/v2.1/os-simple-tenant-usage/%s?start=1970-01-02T00:00:00", who.project_id);
    const char *one = ask(&b, "2.1", "GET", path, NULL, 200);
    HAS(one, "\"hours\":2.0,");
    HAS(one, "\"state\":\"terminated\"");
    HAS(one, "\"total_vcpus_usage\":5.0");
    HAS(one, "\"total_memory_mb_usage\":250.0");
    LACKS(ask(&b, "2.1", "GET", "/v2.1/os-simple-tenant-usage?start=1970-01-02", NULL, 200), "server_usages");
    const char *page = ask(&b, "2.40", "GET", arena_printf(&ks->arena, "%s&limit=1", path), NULL, 200);
    HAS(page, "marker=33333333-3333-4333-8333-333333333333");
    LACKS(page, "\"active\"");
    ask(&b, "2.1", "GET", "/v2.1/os-simple-tenant-usage?start=2026-01-02&end=2026-01-01", NULL, 400);
    ask(&b, "2.1", "GET", "/v2.1/os-simple-tenant-usage?start=yesterday", NULL, 400);
    HAS(ask(&b, "2.1", "GET", "/v2.1/os-instance_usage_audit_log/2026-02-01%2010:00:00", NULL, 200), "\"period_beginning\":\"2026-01-31 00:00:00\"");
    ask(&b, "2.1", "GET", "/v2.1/os-instance_usage_audit_log/x", NULL, 400);
    close_bed(&b);
}

static void migrations__are_told_as_they_go(struct ks *ks)
{
    struct bed b;

    open_bed(&b, ks);
    put_server(&b, "one");
    struct txn     *txn = begin(&b);
    Rs__NovaServer *s = txn_edit(txn, SERVER, "33333333-3333-4333-8333-333333333333");
    s->target_host = "two";
    assert_int_equal(nova_migration_begin(txn, ks->env, s, "live-migration", "user", 1000), 0);
    nova_migration_note(txn, s, "running", 2000);
    txn_set(txn, SERVER, s->id, &s->base);
    assert_int_equal(txn_commit(txn), 0);

    const char *all = ask(&b, "2.59", "GET", "/v2.1/os-migrations?status=running", NULL, 200);
    HAS(all, "\"dest_compute\":\"two\"");
    HAS(all, arena_printf(&ks->arena, "\"uuid\":\"%s\"", s->migration_id));
    HAS(all, "\"rel\":\"self\"");
    HAS(ask(&b, "2.1", "GET", "/v2.1/os-migrations?host=three", NULL, 200), "{\"migrations\":[]}");
    HAS(ask(&b, "2.59", "GET", "/v2.1/os-migrations?limit=1", NULL, 200), "migrations_links");
    ask(&b, "2.59", "GET", "/v2.1/os-migrations?marker=x", NULL, 400);
    const char *path = arena_printf(&ks->arena, "/v2.1/servers/%s/migrations", s->id), *own = ask(&b, "2.23", "GET", path, NULL, 200);
    HAS(own, "\"memory_total_bytes\":0");
    const char *id = strstr(own, "\"id\":") + 5;
    ask(&b, "2.23", "GET", arena_printf(&ks->arena, "%s/%.*s", path, (int)strcspn(id, ","), id), NULL, 200);

    const char *one = arena_printf(&ks->arena, "%s/%.*s", path, (int)strcspn(id, ","), id), *action = arena_printf(&ks->arena, "%s/action", one);
    ask(&b, "2.21", "POST", action, "{\"force_complete\":null}", 404);
    ask(&b, "2.22", "POST", action, "{\"force_complete\":null}", 202);
    ask(&b, "2.23", "DELETE", one, NULL, 404);
    ask(&b, "2.24", "DELETE", one, NULL, 202);
    txn = begin(&b);
    nova_migration_note(txn, s, "preparing", 2500);
    assert_int_equal(txn_commit(txn), 0);
    ask(&b, "2.64", "DELETE", one, NULL, 400);
    ask(&b, "2.65", "DELETE", one, NULL, 202);   /* Before it runs. */
    ask(&b, "2.65", "POST", action, "{\"force_complete\":null}", 400);

    txn = begin(&b);
    nova_migration_note(txn, s, "completed", 3000);
    assert_int_equal(txn_commit(txn), 0);
    HAS(ask(&b, "2.23", "GET", path, NULL, 200), "{\"migrations\":[]}");
    ask(&b, "2.23", "GET", arena_printf(&ks->arena, "%s/%.*s", path, (int)strcspn(id, ","), id), NULL, 404);
    close_bed(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        KS_TEST(hypervisors__as_each_version_has_them), KS_TEST(services__are_switched_by_name_and_by_id), KS_TEST(aggregates__are_numbered_from_the_stored_gate),
        KS_TEST(aggregates__give_their_hosts_a_zone),
        KS_TEST(hosts__of_old_clients), KS_TEST(shelved__servers_come_back_at_a_host), KS_TEST(usage__is_counted_from_records), KS_TEST(migrations__are_told_as_they_go),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
