/* tests/compute/network/nic_test.c - ports of servers: taken, moved and given up, each time as often as one likes. */
#include <stdio.h>
#include <string.h>

#include "compute/network/private.h"
#include "tests/lib/keystone.h"
#include "tests/lib/test.h"

struct bed {
    struct ks          *ks;
    struct neutron     *neutron;
    struct http_server *server;
    const char         *demo, *project, *network;
};

/* What a POST made: its id. */
static const char *make(struct bed *b, const char *path, const char *member, const char *body)
{
    struct ks_answer a = ks_as(b->ks, b->demo, "POST", path, body);

    if (a.status != 201)
        fail_msg("%s: %s", path, a.text);
    const char *id = arena_str(&b->ks->arena, slice_str(ks_text(a.json, arena_printf(&b->ks->arena, "%s.id", member))));
    json_decref(a.json);
    return id;
}

static void open_bed(struct bed *b, struct ks *ks, const char *cidr)
{
    struct http_server_options http = { .name = "network" };
    struct neutron_options     options = { .env = ks->env, .control = ks->control, .identity = ks->identity };
    struct error               err = { 0 };
    struct identity_context    who;

    *b = (struct bed) { .ks = ks, .demo = ks_token(ks, "demo", ks->demo_password, KS_PROJECT("demo")) };
    assert_int_equal(identity_check_token(ks->identity, slice_str(b->demo), &who), 0);
    b->project = arena_str(&ks->arena, slice_str(who.project_id));
    if (neutron_start(&options, &b->neutron, &err))
        fail_msg("%s", err.text);
    b->server = http_server_new(ks->env, &http, neutron_handle, b->neutron);
    assert_int_equal(http_server_listen(b->server, "127.0.0.1:0", &err), 0);
    snprintf(ks->address, sizeof ks->address, "127.0.0.1:%u", http_server_port(b->server));
    b->network = make(b, "/v2.0/networks", "network", "{\"network\":{\"name\":\"blue\"}}");
    make(b, "/v2.0/subnets", "subnet", arena_printf(&ks->arena, "{\"subnet\":{\"network_id\":\"%s\",\"ip_version\":4,\"cidr\":\"%s\",\"dns_nameservers\":[\"9.9.9.9\"]}}",
                                                    b->network, cidr));
}

static void close_bed(struct bed *b)
{
    http_server_stop(b->server, env_now(b->ks->env) + 5 * NS_PER_S);
    http_server_free(b->server);
    neutron_stop(b->neutron);
}

static uint32_t ports(struct bed *b)
{
    uint32_t count = 0;

    for (const struct mirror_record *r = NULL; (r = mirror_owned(neutron_mirror(b->neutron), PORT, b->network, r)) != NULL;)
        count++;
    return count;
}

#define SERVER "11111111-1111-4111-8111-111111111111"
#define OTHER "22222222-2222-4222-8222-222222222222"
#define NEW_PORT "33333333-3333-4333-8333-333333333333"

static void a_port_is_made_once(struct ks *ks)
{
    struct bed         b;
    struct error       err = { 0 };
    struct neutron_nic nic;

    open_bed(&b, ks, "10.0.0.0/24");
    struct neutron_nic_want want = { .port_id = NEW_PORT, .network_id = b.network, .fixed_ip = "10.0.0.207", .project = b.project, .server_id = SERVER,
                                     .dns_name = "web" };
    for (int i = 0; i < 2; i++)
        assert_int_equal(neutron_nic_take(b.neutron, NULL, &want, "one", &err), 0);
    assert_int_equal(ports(&b), 2);   /* And that of DHCP. */
    assert_int_equal(neutron_nic_get(b.neutron, NEW_PORT, &ks->arena, &nic), 0);
    assert_int_equal(nic.addresses, 1);
    assert_string_equal(nic.address[0].ip, "10.0.0.207");
    assert_string_equal(nic.address[0].gateway, "10.0.0.1");
    assert_string_equal(nic.address[0].dns[0], "9.9.9.9");
    assert_string_equal(nic.network, "blue");
    assert_string_equal(nic.groups[0], "default");
    assert_null(nic.groups[1]);
    assert_int_equal(nic.mtu, 1450);
    want.server_id = OTHER;
    assert_int_equal(neutron_nic_take(b.neutron, NULL, &want, "one", &err), -E_CONFLICT);
    assert_int_equal(neutron_nic_leave(b.neutron, NULL, NEW_PORT, OTHER, true, &err), 0);   /* Not his: it stays. */
    assert_int_equal(ports(&b), 2);
    for (int i = 0; i < 2; i++)
        assert_int_equal(neutron_nic_leave(b.neutron, NULL, NEW_PORT, SERVER, true, &err), 0);
    assert_int_equal(ports(&b), 1);
    assert_int_equal(neutron_nic_get(b.neutron, NEW_PORT, &ks->arena, &nic), -ENOENT);
    close_bed(&b);
}

static const Rs__NeutronPort *port_of(struct bed *b, const char *id) { return PORT_OF(mirror_get(neutron_mirror(b->neutron), PORT, id)); }

static void a_clients_port_moves_and_stays(struct ks *ks)
{
    struct bed   b;
    struct error err = { 0 };

    open_bed(&b, ks, "10.0.0.0/24");
    const char *id = make(&b, "/v2.0/ports", "port", arena_printf(&ks->arena, "{\"port\":{\"network_id\":\"%s\"}}", b.network));
    struct neutron_nic_want want = { .port_id = id, .project = b.project, .server_id = SERVER };
    assert_int_equal(neutron_nic_take(b.neutron, NULL, &want, "one", &err), 0);
    assert_string_equal(port_of(&b, id)->device_owner, "compute:nova");
    assert_int_equal(neutron_nic_bind(b.neutron, NULL, id, "two", true, &err), 0);
    assert_string_equal(port_of(&b, id)->host, "one");
    assert_string_equal(port_of(&b, id)->migrating_to, "two");
    assert_int_equal(neutron_nic_bind(b.neutron, NULL, id, "two", false, &err), 0);
    assert_string_equal(port_of(&b, id)->host, "two");
    assert_string_equal(port_of(&b, id)->migrating_to, "");
    assert_int_equal(neutron_nic_bind(b.neutron, NULL, id, "three", true, &err), 0);
    assert_int_equal(neutron_nic_bind(b.neutron, NULL, id, "", true, &err), 0);   /* It does not come after all. */
    assert_string_equal(port_of(&b, id)->migrating_to, "");
    /* The server arrives where it was announced, or is evacuated to another host meanwhile. */
    for (int evacuated = 0; evacuated < 2; evacuated++) {
        assert_int_equal(neutron_nic_take(b.neutron, NULL, &want, "two", &err), 0);
        assert_int_equal(neutron_nic_bind(b.neutron, NULL, id, "three", true, &err), 0);
        assert_int_equal(neutron_nic_take(b.neutron, NULL, &want, "two", &err), 0);
        assert_string_equal(port_of(&b, id)->migrating_to, "three");
        assert_int_equal(neutron_nic_take(b.neutron, NULL, &want, evacuated ? "one" : "three", &err), 0);
        assert_string_equal(port_of(&b, id)->migrating_to, "");
    }
    assert_int_equal(neutron_nic_leave(b.neutron, NULL, id, SERVER, false, &err), 0);
    assert_string_equal(port_of(&b, id)->device_id, "");
    assert_string_equal(port_of(&b, id)->host, "");
    close_bed(&b);
}

static void follow(void *mirror) { mirror_follow(mirror); }

/* A router's record stands in for the server's, since a guard reads only its host. */
static void place_server(struct ks *ks, const char *host)
{
    Rs__NeutronRouter server = RS__NEUTRON_ROUTER__INIT;

    server.host = (char *)(uintptr_t)host;
    assert_int_equal(control_put(ks->control, SLICE("servers/router/" SERVER), record_pack(&ks->arena, &server.base), NULL), 0);
}

enum change { TAKE, BIND, LEAVE, CHANGES };

/* The host "one" has last seen the server on itself. The server's record is rewritten with 'host' before that host goes on. */
static int change_after_freeze(struct bed *b, const struct neutron_nic_want *want, enum change change, const char *host)
{
    struct mirror                  servers;
    const struct neutron_nic_guard guard = { .mirror = &servers, .kind = ROUTER, .id = SERVER, .host = "one" };
    struct task_group              tasks;
    struct error                   err = { 0 };
    int                            rc;

    place_server(b->ks, "one");
    assert_int_equal(mirror_init(&servers, b->ks->env, b->ks->control, "servers/", neutron_kinds, NEUTRON_KINDS), 0);
    assert_int_equal(mirror_load(&servers), 0);
    place_server(b->ks, host);
    assert_int_equal(neutron_nic_take(b->neutron, NULL, want, "two", &err), 0);
    task_group_init(&tasks, b->ks->env->sched);
    assert_int_equal(task_spawn(b->ks->env->sched, &tasks, "follow", follow, &servers), 0);
    assert_string_equal(ROUTER_OF(mirror_get(&servers, ROUTER, SERVER))->host, "one");
    if (change == TAKE)
        rc = neutron_nic_take(b->neutron, &guard, want, "one", &err);
    else if (change == BIND)
        rc = neutron_nic_bind(b->neutron, &guard, NEW_PORT, "one", false, &err);
    else
        rc = neutron_nic_leave(b->neutron, &guard, NEW_PORT, SERVER, false, &err);
    task_group_close(&tasks);
    mirror_done(&servers);
    return rc;
}

static void a_former_host_changes_no_port(struct ks *ks)
{
    struct bed b;

    open_bed(&b, ks, "10.0.0.0/24");
    const struct neutron_nic_want want = { .port_id = NEW_PORT, .network_id = b.network, .project = b.project, .server_id = SERVER };
    for (enum change change = TAKE; change < CHANGES; change++) {
        assert_int_equal(change_after_freeze(&b, &want, change, "two"), -E_STALE);
        assert_string_equal(port_of(&b, NEW_PORT)->host, "two");
        assert_int_equal(change_after_freeze(&b, &want, change, "one"), 0);
        assert_string_equal(port_of(&b, NEW_PORT)->host, change == LEAVE ? "" : "one");
    }
    close_bed(&b);
}

static void no_room_is_told(struct ks *ks)
{
    struct bed   b;
    struct error err = { 0 };
    char         id[UUID_TEXT_MAX];

    open_bed(&b, ks, "10.0.0.0/29");   /* Five addresses; DHCP takes one. */
    struct neutron_nic_want want = { .port_id = id, .network_id = b.network, .project = b.project, .server_id = SERVER };
    for (int i = 0; i < 5; i++) {
        uuid_new(ks->env, id);
        assert_int_equal(neutron_nic_take(b.neutron, NULL, &want, "one", &err), i < 4 ? 0 : -E_LIMIT);
    }
    want.network_id = OTHER;
    assert_int_equal(neutron_nic_take(b.neutron, NULL, &want, "one", &err), -ENOENT);
    assert_int_equal(neutron_nic_bind(b.neutron, NULL, OTHER, "one", false, &err), -ENOENT);
    close_bed(&b);
}

/* Each round has a new network, because the DHCP port comes with the first guest and its address is random. */
static void take_named_addresses(struct ks *ks, const char *cidr, int servers, bool restores)
{
    struct bed   b;
    struct error err = { 0 };
    char         id[UUID_TEXT_MAX];

    open_bed(&b, ks, cidr);
    for (int round = 0; round < 30; round++) {
        const char *network = make(&b, "/v2.0/networks", "network", "{\"network\":{}}");
        make(&b, "/v2.0/subnets", "subnet", arena_printf(&ks->arena, "{\"subnet\":{\"network_id\":\"%s\",\"ip_version\":4,\"cidr\":\"%s\"}}", network, cidr));
        for (int i = 0; i < servers; i++) {
            struct neutron_nic_want want = { .port_id = id, .network_id = network, .fixed_ip = arena_printf(&ks->arena, "10.0.0.%d", 2 + i),
                                             .project = b.project, .server_id = SERVER, .restores = restores };
            uuid_new(ks->env, id);
            if (neutron_nic_take(b.neutron, NULL, &want, "one", &err))
                fail_msg("%s", err.text);
        }
        assert_non_null(mirror_by_both(neutron_mirror(b.neutron), PORT, "network_id", network, "device_owner", "network:dhcp", NULL));
    }
    close_bed(&b);
}

static void dhcp_leaves_the_first_server_its_address(struct ks *ks) { take_named_addresses(ks, "10.0.0.0/29", 1, false); }
static void dhcp_leaves_restored_servers_their_addresses(struct ks *ks) { take_named_addresses(ks, "10.0.0.0/29", 4, true); }

static const char *dhcp_address(struct bed *b)
{
    return PORT_OF(mirror_by_both(neutron_mirror(b->neutron), PORT, "network_id", b->network, "device_owner", "network:dhcp", NULL))->fixed_ips[0]->ip;
}

/* The recycle bin makes a server's ports before it takes them. */
static void dhcp_goes_below_a_restored_port_at_the_pools_end(struct ks *ks)
{
    struct bed b;

    open_bed(&b, ks, "10.0.0.0/24");
    const char *id = make(&b, "/v2.0/ports", "port",
                          arena_printf(&ks->arena, "{\"port\":{\"network_id\":\"%s\",\"fixed_ips\":[{\"ip_address\":\"10.0.0.254\"}]}}", b.network));
    struct neutron_nic_want want = { .port_id = id, .project = b.project, .server_id = SERVER, .restores = true };
    assert_int_equal(neutron_nic_take(b.neutron, NULL, &want, "one", &(struct error) { 0 }), 0);
    assert_string_equal(dhcp_address(&b), "10.0.0.253");
    close_bed(&b);
}

static void a_server_leaves_dhcp_the_last_address_of_a_subnet(struct ks *ks)
{
    struct bed b;

    open_bed(&b, ks, "10.0.0.0/30");
    make(&b, "/v2.0/subnets", "subnet", arena_printf(&ks->arena, "{\"subnet\":{\"network_id\":\"%s\",\"ip_version\":4,\"cidr\":\"10.1.0.0/24\"}}", b.network));
    struct neutron_nic_want want = { .port_id = NEW_PORT, .network_id = b.network, .project = b.project, .server_id = SERVER };
    assert_int_equal(neutron_nic_take(b.neutron, NULL, &want, "one", &(struct error) { 0 }), 0);
    assert_string_equal(dhcp_address(&b), "10.0.0.2");
    close_bed(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = { KS_TEST(a_port_is_made_once), KS_TEST(a_clients_port_moves_and_stays), KS_TEST(no_room_is_told),
                                        KS_TEST(a_former_host_changes_no_port), KS_TEST(dhcp_leaves_the_first_server_its_address),
                                        KS_TEST(dhcp_leaves_restored_servers_their_addresses), KS_TEST(dhcp_goes_below_a_restored_port_at_the_pools_end),
                                        KS_TEST(a_server_leaves_dhcp_the_last_address_of_a_subnet) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
