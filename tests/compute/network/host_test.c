/* Which host carries a router, and which one does when its host is dead. */
#include "compute/network/claim_secret.h"
#include "compute/network/fence.h"
#include "compute/network/handover.h"
#include "compute/network/host.h"
#include "compute/network/way_out.h"
#include "proxy/object/crypt_keys.h"
#include "tests/compute/network/agent/records.h"
#include "tests/lib/keystone.h"

static struct neutron *start(struct ks *f)
{
    const struct neutron_options options = { .env = f->env, .control = f->control, .identity = f->identity };
    struct neutron              *neutron = NULL;
    struct error                 err = { 0 };

    assert_int_equal(neutron_start(&options, &neutron, &err), 0);
    return neutron;
}

/* 'seen_s': seconds since its last sign of life. */
static void put_host_as(struct neutron *n, const char *name, const char *zone, const char *physical, int seen_s, bool disabled)
{
    Rs__NeutronHost h = RS__NEUTRON_HOST__INIT;
    char           *networks[] = { (char *)(uintptr_t)physical };

    h.name = (char *)(uintptr_t)name, h.zone = (char *)(uintptr_t)zone, h.disabled = disabled;
    h.physical_networks = networks, h.n_physical_networks = 1;
    h.seen_at = env_wall(n->options.env) / NS_PER_US - seen_s * 1000000LL;
    record_put(&n->rest.mirror, NETWORK_HOST, name, &h.base);
}

static void put_router_as(struct neutron *n, const char *id, const char *host, bool parked)
{
    Rs__NeutronRouter r = RS__NEUTRON_ROUTER__INIT;

    r.id = (char *)(uintptr_t)id, r.host = (char *)(uintptr_t)host, r.parked = parked;
    record_put(&n->rest.mirror, ROUTER, id, &r.base);
}

static const char *host_of(struct neutron *n, const char *id) { return ROUTER_OF(mirror_get(&n->rest.mirror, ROUTER, id))->host; }

static bool comes_to(struct neutron *n, const char *id, const char *host)
{
    for (int i = 0; i < 250 && strcmp(host_of(n, id), host) != 0; i++)
        task_sleep(20 * NS_PER_MS);
    return strcmp(host_of(n, id), host) == 0;
}

static void router__goes_where_there_is_room_and_a_way(struct ks *f)
{
    struct neutron   *n = start(f);
    Rs__NeutronRouter r = RS__NEUTRON_ROUTER__INIT;
    char             *zones[] = { "east" };

    assert_string_equal(host_for_router(n, &r), "");
    put_host_as(n, "dead", "nova", "public", 100, false);
    put_host_as(n, "off", "nova", "public", 0, true);
    assert_string_equal(host_for_router(n, &r), "");
    put_host_as(n, "a", "nova", "public", 10, false);
    put_host_as(n, "b", "east", "storage", 10, false);
    put_router_as(n, "one", "a", false);
    assert_string_equal(host_for_router(n, &r), "b");
    put_network(&n->rest.mirror, ID(ext), "flat", 0);
    r.gateway_network_id = ID(ext);
    assert_string_equal(host_for_router(n, &r), "a");   /* Only it reaches "public". */
    r.gateway_network_id = "";
    put_router_as(n, "two", "b", false);
    put_router_as(n, "three", "b", false);
    assert_string_equal(host_for_router(n, &r), "a");
    r.availability_zone_hints = zones, r.n_availability_zone_hints = 1;
    assert_string_equal(host_for_router(n, &r), "b");
    neutron_stop(n);
}

static void router__gets_another_host_when_its_own_is_dead(struct ks *f)
{
    struct neutron *n = start(f);

    put_router_as(n, "r", "", false);
    put_router_as(n, "parked", "", true);
    put_host_as(n, "a", "nova", "public", 0, false);
    assert_true(comes_to(n, "r", "a"));
    put_host_as(n, "a", "nova", "public", 100, false);
    put_host_as(n, "b", "nova", "public", 0, false);
    task_sleep(100 * NS_PER_MS);
    assert_string_equal(host_of(n, "r"), "a");   /* The service has only just begun. */
    n->since -= 100 * NS_PER_S;
    put_host_as(n, "b", "nova", "public", 0, false);
    assert_true(comes_to(n, "r", "b"));
    assert_string_equal(host_of(n, "parked"), "");
    neutron_stop(n);
}

static void put_witness(struct neutron *n, const char *name, const char *unreachable, bool probes)
{
    Rs__NeutronHost h = RS__NEUTRON_HOST__INIT;

    h.name = (char *)(uintptr_t)name, h.probes = probes, h.seen_at = env_wall(n->options.env) / NS_PER_US;
    h.unreachable = (char **)(uintptr_t)&unreachable, h.n_unreachable = unreachable != NULL;
    record_put(&n->rest.mirror, NETWORK_HOST, name, &h.base);
}

static bool has_failed(struct neutron *n, const char *name, bool ha)
{
    return host_failed(n, NETWORK_HOST_OF(mirror_get(&n->rest.mirror, NETWORK_HOST, name)), ha);
}

static void host__fails_by_the_word_of_half(struct ks *f)
{
    struct neutron *n = start(f);

    put_witness(n, "a", NULL, true);
    put_witness(n, "b", "a", true);
    assert_true(has_failed(n, "a", true));
    assert_false(has_failed(n, "a", false));
    put_witness(n, "c", NULL, true);
    assert_false(has_failed(n, "a", true));
    put_witness(n, "c", "a", true);
    assert_true(has_failed(n, "a", true));
    put_witness(n, "a", NULL, false);   /* It does not probe, so it would not fence itself. */
    assert_false(has_failed(n, "a", true));
    neutron_stop(n);
}

static void host__is_not_dead_of_an_outage_of_the_store(struct ks *f)
{
    struct neutron *n = start(f);

    put_host_as(n, "a", "nova", "public", 100, false);
    n->since -= 200 * NS_PER_S;
    assert_true(has_failed(n, "a", false));
    n->heartbeat -= 100 * NS_PER_S;
    put_host_as(n, "b", "nova", "public", 0, false);
    assert_false(has_failed(n, "a", false));
    neutron_stop(n);
}

static enum host_lease_state lease_of_a(void *state, const char *host)
{
    return strcmp(host, "a") == 0 ? *(enum host_lease_state *)state : HOST_LEASE_RENEWED;
}

static void host__keeps_its_routers_while_its_gate_is_open(struct ks *f)
{
    struct neutron       *n = start(f);
    enum host_lease_state state = HOST_LEASE_LATE;

    put_host_as(n, "a", "nova", "public", 100, false);
    n->since -= 200 * NS_PER_S;
    neutron_watch_leases(n, lease_of_a, &state);
    assert_false(has_failed(n, "a", true));
    state = HOST_LEASE_NONE;
    assert_true(has_failed(n, "a", true));
    neutron_stop(n);
}

/* A heartbeat that is 'ago_ms' old. */
static void put_heartbeat(struct neutron *n, Rs__NeutronHost h, const char *name, int ago_ms)
{
    h.name = (char *)name, h.probes = true;
    h.seen_at = env_wall(n->options.env) / NS_PER_US - ago_ms * 1000LL;
    record_put(&n->rest.mirror, NETWORK_HOST, name, &h.base);
}

static void router__avoids_hosts_that_would_not_make_it(struct ks *f)
{
    struct neutron       *n = start(f);
    Rs__NeutronRouter     r = RS__NEUTRON_ROUTER__INIT;
    Rs__NeutronHost       running = RS__NEUTRON_HOST__INIT, stopped = RS__NEUTRON_HOST__INIT;
    enum host_lease_state state = HOST_LEASE_LATE;

    stopped.stopped = true;
    put_heartbeat(n, running, "a", 0);
    put_heartbeat(n, running, "b", 0);
    put_router_as(n, "one", "b", false);
    neutron_watch_leases(n, lease_of_a, &state);
    assert_string_equal(host_for_router(n, &r), "b");
    put_heartbeat(n, stopped, "b", 0);
    assert_string_equal(host_for_router(n, &r), "a");
    put_heartbeat(n, stopped, "a", 0);
    assert_string_equal(host_for_router(n, &r), "");
    neutron_stop(n);
}

static void router__starts_elsewhere_only_after_its_host_has_let_go(struct ks *f)
{
    struct neutron *n = start(f);
    Rs__NeutronHost sound = RS__NEUTRON_HOST__INIT, witness = sound, released = sound;
    char           *accused[] = { "a" };

    witness.unreachable = accused, witness.n_unreachable = 1;
    for (int by_silence = 0; by_silence < 2; by_silence++) {
        Rs__NeutronRouter r = RS__NEUTRON_ROUTER__INIT;
        r.id = "r", r.host = "a", r.ha = true;
        put_heartbeat(n, sound, "a", 5000);
        put_heartbeat(n, sound, "b", 4000);
        record_put(&n->rest.mirror, ROUTER, r.id, &r.base);
        put_heartbeat(n, witness, "b", 4000);
        assert_true(comes_to(n, "r", ""));
        task_sleep(100 * NS_PER_MS);
        assert_string_equal(host_of(n, "r"), "");
        released.released = handover_awaited(&n->rest.mirror, "a");
        assert_true(released.released > 0 && handover_awaited(&n->rest.mirror, "b") == 0);
        put_heartbeat(n, by_silence ? witness : released, by_silence ? "b" : "a", 0);
        assert_true(comes_to(n, "r", "b"));
    }
    neutron_stop(n);
}

static void router__is_not_created_on_a_host_that_stops_meanwhile(struct ks *f)
{
    struct neutron *n = start(f);
    Rs__NeutronHost running = RS__NEUTRON_HOST__INIT, stopped = running;
    struct arena    arena;

    stopped.stopped = true;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    put_heartbeat(n, running, "a", 0);
    for (int stops = 0; stops < 2; stops++) {
        Rs__NeutronRouter r = RS__NEUTRON_ROUTER__INIT;
        struct txn       *txn = arena_new(&arena, struct txn);
        txn_begin(txn, &n->rest.mirror, &arena);
        r.id = stops ? "late" : "early";
        r.host = arena_str(&arena, slice_str(handover_hold(txn, host_for_router(n, &r))));
        assert_string_equal(r.host, "a");
        txn_put(txn, &r.base, "router/%s", r.id);
        if (stops)
            put_heartbeat(n, stopped, "a", 0);
        assert_int_equal(txn_commit(txn), stops ? -E_CONDITION : 0);
    }
    arena_done(&arena);
    neutron_stop(n);
}

static void router__that_is_idle_finishes_its_move(struct ks *f)
{
    struct neutron   *n = start(f);
    Rs__NeutronClaim  claim = RS__NEUTRON_CLAIM__INIT;
    Rs__NeutronRouter r = RS__NEUTRON_ROUTER__INIT;
    Rs__NeutronHost   released = RS__NEUTRON_HOST__INIT;

    claim.owner = r.id = "starter", r.leaves = "a";
    record_put(&n->rest.mirror, CLAIM, "starter", &claim.base);
    record_put(&n->rest.mirror, ROUTER, r.id, &r.base);
    released.released = handover_awaited(&n->rest.mirror, "a");
    put_heartbeat(n, released, "a", 0);
    assert_true(comes_to(n, r.id, "a"));
    neutron_stop(n);
}

static void handover__waits_when_a_host_has_written_another_name(struct ks *f)
{
    struct neutron *n = start(f);
    char           *host = "", *leaves = "";
    struct arena    arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    struct txn *txn = arena_new(&arena, struct txn);
    txn_begin(txn, &n->rest.mirror, &arena);
    assert_int_equal(handover_step(n, txn, &(struct handover) { .host = &host, .leaves = &leaves }, "other"), -EAGAIN);
    assert_string_equal(host, "");
    arena_done(&arena);
    neutron_stop(n);
}

static void router__leaves_a_blocked_link_only_for_one_that_is_proven(struct ks *f)
{
    struct neutron          *n = start(f);
    Rs__NeutronHost          quiet = RS__NEUTRON_HOST__INIT;
    Rs__NeutronGatewayReport blocked = RS__NEUTRON_GATEWAY_REPORT__INIT, refuting = blocked, *reports[] = { &blocked, &refuting };
    Rs__NeutronRouter        r = RS__NEUTRON_ROUTER__INIT;
    char                    *physical[] = { "public" };
    uint64_t                 refuted = 6;

    quiet.physical_networks = physical, quiet.n_physical_networks = 1, quiet.released = UINT64_MAX;
    Rs__NeutronHost a = quiet, c = quiet;
    a.gateways = &reports[0], c.gateways = &reports[1], a.n_gateways = c.n_gateways = 1;
    blocked.network_id = refuting.network_id = r.gateway_network_id = ID(ext);
    blocked.silence = 7, blocked.blocked = true;
    refuting.refutes = &refuted, refuting.n_refutes = 1;
    r.id = "r", r.host = "a", r.ha = true;
    put_network(&n->rest.mirror, ID(ext), "flat", 0);
    put_heartbeat(n, a, "a", 0);
    put_heartbeat(n, quiet, "b", 0);
    put_heartbeat(n, c, "c", 0);
    record_put(&n->rest.mirror, ROUTER, r.id, &r.base);
    task_sleep(100 * NS_PER_MS);
    assert_string_equal(host_of(n, "r"), "a");   /* That was another silence. */
    refuted = blocked.silence;
    put_heartbeat(n, c, "c", 0);
    put_heartbeat(n, a, "a", 0);
    assert_true(comes_to(n, "r", "c"));
    neutron_stop(n);
}

static void way_out__of_a_guest_on_a_physical_network(struct ks *f)
{
    struct neutron *n = start(f);
    Rs__NeutronHost sound = RS__NEUTRON_HOST__INIT, unplugged = sound;
    char           *down[] = { "public" };
    struct way_out  ways[WAYS_OUT_MAX];

    unplugged.links_down = down, unplugged.n_links_down = 1;
    put_heartbeat(n, sound, "a", 0);
    put_heartbeat(n, unplugged, "b", 0);
    put_network(&n->rest.mirror, ID(ext), "flat", 0);
    assert_int_equal(neutron_ways_out(n, ID(ext), "a", ways), 1);
    assert_true(!ways[0].router && !ways[0].lost_link);
    assert_int_equal(neutron_ways_out(n, ID(ext), "b", ways), 1);
    assert_string_equal(ways[0].lost_link, "public");
    neutron_stop(n);
}

static void way_out__is_no_router_without_a_gateway(struct ks *f)
{
    struct neutron   *n = start(f);
    Rs__NeutronRouter inner = RS__NEUTRON_ROUTER__INIT;
    struct way_out    ways[WAYS_OUT_MAX];

    put_host_as(n, "a", "nova", "public", 0, false);
    put_network(&n->rest.mirror, ID(net_a), "vxlan", 100);
    put_external(&n->rest.mirror);
    put_router(&n->rest.mirror, "a");
    assert_int_equal(neutron_ways_out(n, ID(net_a), "a", ways), 1);
    inner.id = ID(r), inner.host = "a", inner.admin_state_up = true;
    record_put(&n->rest.mirror, ROUTER, inner.id, &inner.base);
    assert_int_equal(neutron_ways_out(n, ID(net_a), "a", ways), 0);
    neutron_stop(n);
}

static void the_first_proxy_makes_the_secret_of_claims(struct ks *f)
{
    struct neutron_options options = { .env = f->env, .control = f->control, .identity = f->identity };
    struct neutron        *first, *second;

    assert_int_equal(crypt_keys_open(f->env, f->control, &options.keys, NULL), 0);
    assert_int_equal(neutron_start(&options, &first, NULL), 0);
    struct slice secret = arena_dup(&f->arena, claim_secret(neutron_mirror(first)));
    assert_int_equal(secret.size, 64);
    assert_int_equal(neutron_start(&options, &second, NULL), 0);
    assert_true(slice_equal(claim_secret(neutron_mirror(second)), secret));
    neutron_stop(second);
    neutron_stop(first);
    crypt_keys_close(options.keys);
}

int main(void)
{
    const struct CMUnitTest tests[] = { KS_TEST(router__goes_where_there_is_room_and_a_way), KS_TEST(router__gets_another_host_when_its_own_is_dead),
                                        KS_TEST(host__fails_by_the_word_of_half), KS_TEST(host__is_not_dead_of_an_outage_of_the_store),
                                        KS_TEST(host__keeps_its_routers_while_its_gate_is_open), KS_TEST(router__avoids_hosts_that_would_not_make_it),
                                        KS_TEST(router__starts_elsewhere_only_after_its_host_has_let_go),
                                        KS_TEST(router__is_not_created_on_a_host_that_stops_meanwhile), KS_TEST(router__that_is_idle_finishes_its_move),
                                        KS_TEST(handover__waits_when_a_host_has_written_another_name), KS_TEST(way_out__of_a_guest_on_a_physical_network),
                                        KS_TEST(way_out__is_no_router_without_a_gateway), KS_TEST(the_first_proxy_makes_the_secret_of_claims),
                                        KS_TEST(router__leaves_a_blocked_link_only_for_one_that_is_proven) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
