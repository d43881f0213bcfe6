/* tests/compute/network/agent/agent_test.c - the agent on a real kernel, with records and without an API: skipped without root. What guests
 * notice is tested by tests/api/network/network_agent_test.py. */
#include <fcntl.h>
#include <net/if.h>
#include <linux/if_packet.h>
#include <linux/if_tun.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/env_kernel.h"
#include "base/log.h"
#include "compute/network/agent/agent.h"
#include "compute/network/agent/claim_frame.h"
#include "compute/network/agent/gate.h"
#include "compute/network/agent/gateways.h"
#include "compute/network/agent/private.h"
#include "compute/network/agent/space.h"
#include "compute/network/claim_secret.h"
#include "tests/compute/network/agent/records.h"
#include "tests/lib/tree.h"

struct fixture {
    struct env           *env;
    char                  dir[64], net[96], space[32];
    const char           *tunnel_ip, *physical;
    struct control       *control;
    struct neutron       *neutron;
    struct mirror        *mirror;
    struct network_agent *agent;
    struct task_group     tasks;
};

static void follow(void *arg) { mirror_follow(arg); }

static void start_agent(struct fixture *f, bool keep)
{
    struct network_agent_options options = { .env = f->env, .neutron = f->neutron, .host = "one", .directory = f->net, .netns = f->space, .keep = keep,
                                             .tunnel_ip = f->tunnel_ip, .physical = f->physical };
    struct error                 err = { 0 };

    int rc = network_agent_start(&options, &f->agent, &err);
    if (rc)
        print_message("%s\n", err.text);
    assert_int_equal(rc, 0);
}

static struct network_tap tap_of(struct fixture *f, const char *port)
{
    struct network_tap tap = { 0 };
    struct error       err = { 0 };

    int rc = network_agent_tap(f->agent, port, env_now(f->env) + 20 * NS_PER_S, &tap, &err);
    if (rc)
        print_message("%s\n", err.text);
    assert_int_equal(rc, 0);
    return tap;
}

/* Output of a shell command in the namespace of taps; static. */
static const char *look(const struct fixture *f, const char *command)
{
    static char out[4096];
    char        line[512];

    snprintf(line, sizeof line, "ip netns exec %s sh -c '%s' 2>&1", f->space, command);
    FILE *p = popen(line, "r");
    assert_non_null(p);
    size_t size = fread(out, 1, sizeof out - 1, p);
    out[size] = '\0';
    pclose(p);
    return out;
}

static void count_space(void *ctx, const char *name)
{
    (void)name;
    ++*(int *)ctx;
}

static int spaces(const struct fixture *f)
{
    int count = 0;
    assert_int_equal(space_each(f->space, count_space, &count), 0);
    return count;
}

/* --- Tests. --- */

static void agent__nothing_is_made_before_a_port_needs_it(struct fixture *f)
{
    start_agent(f, false);
    put_network(f->mirror, ID(net_a), "vxlan", 100);
    put_subnet(f->mirror, ID(net_a), 4, "10.0.0.0/24", "10.0.0.1");
    put_port(f->mirror, &(struct port) { .id = ID(ad), .network = ID(net_a), .mac = "fa:16:3e:00:0a:0d", .ip = "10.0.0.2", .owner = "network:dhcp" });
    put_port(f->mirror, &(struct port) { .id = ID(a3), .network = ID(net_a), .mac = "fa:16:3e:00:0a:03", .ip = "10.0.0.13", .host = "two" });
    put_external(f->mirror);
    struct network_tap tap;
    struct error       err = { 0 };
    assert_int_equal(network_agent_tap(f->agent, ID(a3), env_now(f->env) + 300 * NS_PER_MS, &tap, &err), -ETIMEDOUT);
    assert_non_null(strstr(err.text, "not bound to this host"));
    assert_int_equal(spaces(f), 0);
    f->agent = network_agent_stop(f->agent);
}

static void agent__its_gate_outlives_it(struct fixture *f)
{
    int64_t      until = env_now(f->env) + 3600 * NS_PER_S;
    struct error err = { 0 };

    assert_int_equal(network_gate_deadline(f->env, f->space), TASK_FOREVER);
    start_agent(f, true);
    put_guests(f->mirror);
    tap_of(f, ID(a1));
    assert_int_equal(network_gate_deadline(f->env, f->space), TASK_FOREVER);
    assert_true(network_gate_is_open(f->agent));
    assert_int_equal(network_gate_set(f->agent, 0, &err), 0);
    assert_int_equal(network_gate_deadline(f->env, f->space), 0);
    assert_false(network_gate_is_open(f->agent));
    assert_int_equal(network_gate_catch_up(f->agent, env_now(f->env) + 60 * NS_PER_S, &err), 0);
    f->agent = network_agent_stop(f->agent);
    int rc;
    do   /* It refuses a deadline that a busy machine was late with. */
        rc = network_gate_move(f->env, f->space, until, &err);
    while (rc == -ETIMEDOUT);
    assert_int_equal(rc, 0);
    assert_int_equal(network_gate_deadline(f->env, f->space), until);
    start_agent(f, false);
    tap_of(f, ID(a1));
    assert_true(network_gate_is_open(f->agent));
    f->agent = network_agent_stop(f->agent);
}

static void agent__a_port_gets_its_tap_and_its_status(struct fixture *f)
{
    start_agent(f, false);
    put_guests(f->mirror);
    struct network_tap tap = tap_of(f, ID(a1));
    assert_string_equal(tap.name, "rst-a1a1a1a1-00");
    assert_string_equal(tap.mac, "fa:16:3e:00:0a:01");
    assert_int_equal(tap.mtu, 1450);
    assert_non_null(strstr(look(f, "ip -o link show rst-a1a1a1a1-00"), "master rsb-aaaaaaaa-00"));
    assert_non_null(strstr(look(f, "nft list chain bridge rs spoof"), "rst-a1a1a1a1-00"));
    for (int i = 0; i < 3000 && strcmp(PORT_OF(mirror_get(f->mirror, PORT, ID(a1)))->status, "ACTIVE") != 0; i++)
        task_sleep(20 * NS_PER_MS);
    assert_string_equal(PORT_OF(mirror_get(f->mirror, PORT, ID(a1)))->status, "ACTIVE");
    assert_string_equal(PORT_OF(mirror_get(f->mirror, PORT, ID(a3)))->status, "DOWN");   /* Another host's. */
    assert_non_null(mirror_get(f->mirror, NETWORK_HOST, "one"));

    record_drop(f->mirror, PORT, ID(a1));
    record_drop(f->mirror, PORT, ID(a2));
    tap_of(f, ID(b1));
    assert_non_null(strstr(look(f, "ip link show rst-a1a1a1a1-00"), "does not exist"));
    assert_non_null(strstr(look(f, "ip link show rsb-aaaaaaaa-00"), "does not exist"));
    assert_int_equal(spaces(f), 2);   /* Of taps, and of net-b's DHCP server. */
    f->agent = network_agent_stop(f->agent);
    assert_int_equal(spaces(f), 0);
}

static void agent__what_is_there_is_taken_over(struct fixture *f)
{
    static const char *const rules[] = { "egress", "ingress udp 53 0.0.0.0/0", NULL };
    /* Not by `ip link`, which opens every named namespace, and complains of one that another test is making. */
    static const char        inventory[] = "grep . /sys/class/net/*/ifindex /sys/class/net/*/iflink; pgrep -f dnsmas[q].*agent_test";
    char                     before[4096], sum[64];

    start_agent(f, true);
    put_guests(f->mirror);
    put_external(f->mirror);
    put_router(f->mirror, "one");
    tap_of(f, ID(a1));
    record_drop(f->mirror, PORT, ID(a2));
    put_group(f->mirror, ID(web), rules);
    tap_of(f, ID(a1));
    /* What came there by differences is the same as what is loaded whole after the next start. */
    snprintf(sum, sizeof sum, "%s", look(f, "nft list ruleset | tr -d \"\\t \" | sort | md5sum"));
    assert_non_null(strstr(look(f, "nft list ruleset"), "udp dport 53"));
    snprintf(before, sizeof before, "%s", look(f, inventory));
    assert_non_null(strstr(before, "rst-a1a1a1a1-00/ifindex:"));
    f->agent = network_agent_stop(f->agent);
    start_agent(f, false);
    tap_of(f, ID(a1));
    assert_string_equal(look(f, inventory), before);
    assert_string_equal(look(f, "nft list ruleset | tr -d \"\\t \" | sort | md5sum"), sum);
    f->agent = network_agent_stop(f->agent);
    assert_int_equal(spaces(f), 0);
}

static void agent__tunnels_and_interfaces_stay_where_they_lead(struct fixture *f)
{
    char command[128];

    f->tunnel_ip = "127.0.0.9";
    f->physical = "public=rstest0";
    assert_int_equal(system("ip link add rstest0 type veth peer name rstest1 && ip link set rstest0 up && ip link set rstest1 up"), 0);
    start_agent(f, false);
    put_guests(f->mirror);
    put_host(f->mirror, "two", "127.0.0.8");
    put_external(f->mirror);
    put_port(f->mirror, &(struct port) { .id = ID(er), .network = ID(ext), .mac = "fa:16:3e:00:0e:01", .ip = "172.24.4.77", .host = "one" });
    tap_of(f, ID(er));
    assert_non_null(strstr(look(f, "ip -d link show rsx-aaaaaaaa-00"), "vxlan id 100 local 127.0.0.9"));
    assert_non_null(strstr(look(f, "bridge fdb show dev rsx-aaaaaaaa-00"), "fa:16:3e:00:0a:03 dst 127.0.0.8"));
    assert_non_null(strstr(look(f, "bridge fdb show dev rsx-aaaaaaaa-00"), "00:00:00:00:00:00 dst 127.0.0.8"));
    assert_non_null(strstr(look(f, "ip -d link show rsm-eeeeeeee-00"), "macvlan mode passthru"));
    /* The kernel has a tunnel's socket where it was made. */
    snprintf(command, sizeof command, "ss -Hlun sport = :4789 | grep -q .");
    assert_int_equal(system(command), 0);
    f->agent = network_agent_stop(f->agent);
    assert_int_equal(system("ip link del rstest0"), 0);
}

static void agent__guests_do_not_wait_for_what_is_missing_outside(struct fixture *f)
{
    f->tunnel_ip = "127.0.0.9";
    f->physical = "public=rsnone0";
    start_agent(f, false);
    put_external(f->mirror);
    put_port(f->mirror, &(struct port) { .id = ID(er), .network = ID(ext), .mac = "fa:16:3e:00:0e:01", .ip = "172.24.4.77", .host = "one" });
    tap_of(f, ID(er));
    assert_non_null(strstr(look(f, "ip link show rsm-eeeeeeee-00"), "does not exist"));
    f->agent = network_agent_stop(f->agent);
}

static bool said_so;
static void listen_to_log(void *arg, enum log_level level, const char *line)
{
    (void)arg, (void)level;
    said_so |= strstr(line, "172.24.4.1/24 is in use on this machine by another interface") != NULL;
}

static void agent__a_subnet_of_the_machine_is_left_alone(struct fixture *f)
{
    assert_int_equal(system("ip link add rstest0 type veth peer name rstest1 && ip link set rstest0 up && ip addr add 172.24.4.9/24 dev rstest0"), 0);
    log_set_sink(listen_to_log, NULL);
    start_agent(f, false);
    put_guests(f->mirror);
    put_external(f->mirror);
    put_router(f->mirror, "one");
    tap_of(f, ID(a1));   /* Guests have nothing to do with it. */
    log_set_sink(NULL, NULL);
    assert_true(said_so);
    assert_int_equal(system("! ip -o addr | grep -q \"inet 172.24.4.1/\""), 0);
    f->agent = network_agent_stop(f->agent);
    assert_int_equal(system("ip link del rstest0"), 0);
}

static void agent__many_ports_are_one_round(struct fixture *f)
{
    char id[64], mac[18], ip[16];

    start_agent(f, false);
    put_guests(f->mirror);
    tap_of(f, ID(a1));
    int64_t begin = env_now(f->env);
    for (int i = 0; i < 20; i++) {
        snprintf(id, sizeof id, "%08x-0000-4000-8000-000000000000", 0xd0000000u + (unsigned)i);
        snprintf(mac, sizeof mac, "fa:16:3e:00:0c:%02x", i);
        snprintf(ip, sizeof ip, "10.0.0.%d", 100 + i);
        put_port(f->mirror, &(struct port) { .id = id, .network = ID(net_a), .mac = mac, .ip = ip, .host = "one", .group = ID(web) });
    }
    tap_of(f, id);
    print_message("20 ports: %lld ms\n", (long long)((env_now(f->env) - begin) / NS_PER_MS));
    assert_non_null(strstr(look(f, "ip -o link | grep -c rst-"), "23"));
    f->agent = network_agent_stop(f->agent);
}

/* --- Claims. The test is the other machine at the end of a veth. --- */

#define GATEWAY_LINK "rsr-e0e0e0e0-00"
#define OPEN_PORT "e1e1e1e1-0000-4000-8000-000000000001"
enum { LOOK_MS = 20, LOOKS_MAX = 3000 };
static const uint8_t gateway_mac[] = { 0xfa, 0x16, 0x3e, 0x00, 0x0e, 0x0f };

struct frame {
    uint8_t bytes[CLAIM_FRAME_BYTES];
};

static struct frame claim_of(const struct fixture *f, struct slice secret, uint64_t ahead)
{
    const struct mirror_record *router = mirror_get(f->mirror, ROUTER, ID(r));
    struct claim_key            key;
    struct frame                frame;

    assert_int_equal(claim_key_derive(secret, router->key, router->create_revision, &key), 0);
    assert_int_equal(claim_frame_write(gateway_mac, &key, router->mod_revision + ahead, frame.bytes), sizeof frame);
    return frame;
}

static int open_wire(const char *space, const char *link)
{
    int back;

    assert_int_equal(space_enter(space, &back), 0);
    const struct sockaddr_ll at = { .sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_ALL), .sll_ifindex = (int)if_nametoindex(link) };
    int                      fd = socket(AF_PACKET, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    assert_true(at.sll_ifindex && bind(fd, (const struct sockaddr *)&at, sizeof at) == 0);
    space_leave(back);
    return fd;
}

static int open_tap(struct fixture *f, const char *port)
{
    struct ifreq request = { .ifr_flags = IFF_TAP | IFF_NO_PI };
    int          back;

    memcpy(request.ifr_name, tap_of(f, port).name, IFNAMSIZ);
    assert_int_equal(space_enter(f->space, &back), 0);
    int fd = open("/dev/net/tun", O_RDWR | O_CLOEXEC);
    assert_int_equal(ioctl(fd, TUNSETIFF, &request), 0);
    space_leave(back);
    return fd;
}

/* Reads what has arrived, up to that frame. 'forbidden', if any, must not come before it, with or without a VLAN tag. */
static bool has_arrived(int wire, const struct frame *frame, const struct frame *forbidden)
{
    uint8_t got[2 * sizeof *frame];

    for (ssize_t size; (size = recv(wire, got, sizeof got, 0)) > 0;) {
        if (size == sizeof *frame && memcmp(got, frame, sizeof *frame) == 0)
            return true;
        assert_false(forbidden && memmem(got, (size_t)size, forbidden->bytes + ETH_HLEN, sizeof *frame - ETH_HLEN));
    }
    return false;
}

static void await_frame(int wire, const struct frame *frame)
{
    for (int i = 0; !has_arrived(wire, frame, NULL); i++)
        assert_true(i < LOOKS_MAX && task_sleep(LOOK_MS * NS_PER_MS) == 0);
}

static bool has_yielded(const struct fixture *f)
{
    const char *set = look(f, "nft list set bridge rs yielded");

    assert_non_null(strstr(set, "type mark"));
    return strstr(set, "elements") != NULL;
}

/* A claim that is obeyed does not reach the router. The first frames may come before the bridge forwards. */
static void assert_ignored(struct fixture *f, int wire, const struct frame *frame)
{
    int router = open_wire(f->space, GATEWAY_LINK);

    for (int i = 0; !has_arrived(router, frame, NULL); i++) {
        assert_int_equal(write(wire, frame, sizeof *frame), sizeof *frame);
        assert_true(i < LOOKS_MAX && task_sleep(LOOK_MS * NS_PER_MS) == 0 && !has_yielded(f));
    }
    close(router);
}

static void claim_until_yielded(struct fixture *f, int wire, uint64_t ahead)
{
    struct frame claim = claim_of(f, claim_secret(f->mirror), ahead);

    for (int i = 0; !has_yielded(f); i++) {
        assert_int_equal(write(wire, &claim, sizeof claim), sizeof claim);
        assert_true(i < LOOKS_MAX && task_sleep(LOOK_MS * NS_PER_MS) == 0);
    }
}

/* Returns the other end of the physical network. */
static int start_router(struct fixture *f)
{
    f->physical = "public=rstest0";
    assert_int_equal(system("ip link add rstest0 type veth peer name rstest1 && ip link set rstest0 up && ip link set rstest1 up"), 0);
    start_agent(f, false);
    put_guests(f->mirror);
    put_external(f->mirror);
    put_router(f->mirror, "one");
    tap_of(f, ID(a1));
    assert_null(strstr(look(f, "nft list chain bridge rs y-" GATEWAY_LINK), "0x8035"));
    assert_int_equal(claim_secret_make(f->mirror, NULL), 0);
    tap_of(f, ID(a1));
    assert_non_null(strstr(look(f, "nft list chain bridge rs y-" GATEWAY_LINK), "0x8035"));
    return open_wire("", "rstest1");
}

static void stop_router(struct fixture *f, int wire)
{
    close(wire);
    f->agent = network_agent_stop(f->agent);
    assert_int_equal(system("ip link del rstest0"), 0);
}

static void agent__obeys_only_a_new_claim_with_the_secret(struct fixture *f)
{
    int          wire = start_router(f);
    struct frame away = claim_of(f, claim_secret(f->mirror), 1);

    /* The router leaves and returns, and the agent claims it. */
    put_router(f->mirror, "two");
    put_router(f->mirror, "one");
    struct frame back = claim_of(f, claim_secret(f->mirror), 0);
    await_frame(wire, &back);
    tap_of(f, ID(a1));
    struct frame ignored[] = { away, back, away, back, claim_of(f, SLICE("a guess"), 1) };
    ignored[2].bytes[CLAIM_REVISION_AT] = ignored[3].bytes[CLAIM_REVISION_AT] = 1;
    for (size_t i = 0; i < sizeof ignored / sizeof ignored[0]; i++)
        assert_ignored(f, wire, &ignored[i]);

    static const uint64_t ahead[] = { 1, 1000, UINT64_C(1) << 39 };   /* However many moves this host has missed. */
    for (size_t k = 0; k < sizeof ahead / sizeof ahead[0]; k++) {
        claim_until_yielded(f, wire, ahead[k]);
        assert_string_equal(look(f, "nft flush set bridge rs yielded"), "");
        assert_ignored(f, wire, &back);
    }
    stop_router(f, wire);
}

static void agent__obeys_a_claim_behind_a_closed_gate(struct fixture *f)
{
    int wire = start_router(f);

    assert_int_equal(network_gate_set(f->agent, 0, &(struct error){ 0 }), 0);
    claim_until_yielded(f, wire, 1);
    stop_router(f, wire);
}

static void agent__drops_the_claims_of_guests(struct fixture *f)
{
    static const uint8_t vlan[] = { 0x81, 0x00, 0x00, 0x07 }, guest_mac[] = { 0xfa, 0x16, 0x3e, 0x00, 0x0e, 0x01 };
    int                  wire = start_router(f);
    struct frame         claim = claim_of(f, claim_secret(f->mirror), 1), announcement;
    uint8_t              tagged[sizeof claim + sizeof vlan];

    put_port(f->mirror, &(struct port) { .id = OPEN_PORT, .network = ID(ext), .mac = "fa:16:3e:00:0e:01", .ip = "172.24.4.77", .host = "one", .open = true });
    int tap = open_tap(f, OPEN_PORT);
    assert_int_equal(claim_frame_write(guest_mac, NULL, 0, announcement.bytes), ETH_ZLEN);
    memcpy(mempcpy(mempcpy(tagged, &claim, 2 * ETH_ALEN), vlan, sizeof vlan), claim.bytes + 2 * ETH_ALEN, sizeof claim - 2 * ETH_ALEN);
    /* The second announcement that arrives was sent after claims that found the bridge forwarding. */
    for (int i = 0, seen = 0; seen < 2; i++) {
        assert_int_equal(write(tap, &claim, sizeof claim), sizeof claim);
        assert_int_equal(write(tap, tagged, sizeof tagged), sizeof tagged);
        assert_int_equal(write(tap, &announcement, sizeof announcement), sizeof announcement);
        assert_true(i < LOOKS_MAX && task_sleep(LOOK_MS * NS_PER_MS) == 0);
        seen += has_arrived(wire, &announcement, &claim);
    }
    assert_false(has_yielded(f));
    close(tap);
    stop_router(f, wire);
}

/* --- Probes of gateways. --- */

static void count_unprobed(void *count, enum log_level level, const char *line)
{
    (void)level;
    *(_Atomic int *)count += strstr(line, "network.unprobed") != NULL;
}

static void put_routed_vlan(struct mirror *m, int vlan)
{
    Rs__NeutronNetwork network = RS__NEUTRON_NETWORK__INIT;
    Rs__NeutronRouter  router = RS__NEUTRON_ROUTER__INIT;
    char               id[64];

    snprintf(id, sizeof id, "d%07x-0000-4000-8000-000000000000", (unsigned)vlan);
    network.id = router.id = router.gateway_network_id = id;
    network.type = "vlan", network.physical_network = "public", network.segmentation_id = vlan;
    router.host = "two";
    record_put(m, NETWORK, id, &network.base);
    put_subnet(m, id, 4, "192.0.2.0/24", "192.0.2.1");
    record_put(m, ROUTER, id, &router.base);
}

static void agent__says_once_that_it_leaves_networks_unprobed(struct fixture *f)
{
    enum { TWO_LOOKS_S = 5 };
    static _Atomic int count;

    f->physical = "public=rsnone0";
    put_host(f->mirror, "one", "");
    put_host(f->mirror, "two", "");
    for (int vlan = 1; vlan <= GATEWAYS_MAX; vlan++)
        put_routed_vlan(f->mirror, vlan);
    log_set_sink(count_unprobed, &count);
    start_agent(f, false);
    for (int i = 0; !f->agent->gateways; i++)
        assert_true(i < LOOKS_MAX && task_sleep(LOOK_MS * NS_PER_MS) == 0);
    assert_int_equal(count, 0);
    put_routed_vlan(f->mirror, GATEWAYS_MAX + 1);
    for (int i = 0; count == 0; i++)
        assert_true(i < LOOKS_MAX && task_sleep(LOOK_MS * NS_PER_MS) == 0);
    put_routed_vlan(f->mirror, GATEWAYS_MAX + 2);
    task_sleep(TWO_LOOKS_S * NS_PER_S);
    f->agent = network_agent_stop(f->agent);
    log_set_sink(NULL, NULL);
    assert_int_equal(count, 1);
}

/* --- The cloud around it. --- */

struct run {
    void (*test)(struct fixture *f);
};

static void work(struct env *env, void *arg)
{
    struct fixture f = { .env = env };
    struct error   err = { 0 };

    snprintf(f.dir, sizeof f.dir, "/tmp/agent_test.XXXXXX");
    assert_non_null(mkdtemp(f.dir));
    snprintf(f.net, sizeof f.net, "%s/net", f.dir);
    snprintf(f.space, sizeof f.space, "rs-%08x", (unsigned)getpid());
    f.neutron = calloc(1, sizeof *f.neutron);
    assert_non_null(f.neutron);
    f.mirror = neutron_mirror(f.neutron);
    assert_int_equal(control_open_embedded(env, f.dir, NULL, &f.control, &err), 0);
    assert_int_equal(mirror_init(f.mirror, env, f.control, "neutron/", neutron_kinds, NEUTRON_KINDS), 0);
    assert_int_equal(mirror_load(f.mirror), 0);
    task_group_init(&f.tasks, env->sched);
    assert_int_equal(task_spawn(env->sched, &f.tasks, "follow", follow, f.mirror), 0);
    ((struct run *)arg)->test(&f);
    task_group_close(&f.tasks);
    mirror_done(f.mirror);
    control_close(f.control);
    free(f.neutron);
    test_remove_tree(f.dir);
}

static void run_in_loop(void **state)
{
    struct kernel_options options = { .cpu_threads = 1, .io_threads = 4, .node_id = 1 };

    if (geteuid() != 0 || access("/dev/net/tun", F_OK) != 0 || access("/usr/sbin/dnsmasq", X_OK) != 0)
        skip();
    assert_int_equal(kernel_main(&options, work, *state), 0);
}

#define TEST(name) { #name, run_in_loop, NULL, NULL, &(struct run) { name } }

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(agent__nothing_is_made_before_a_port_needs_it),
        TEST(agent__its_gate_outlives_it),
        TEST(agent__a_port_gets_its_tap_and_its_status),
        TEST(agent__what_is_there_is_taken_over),
        TEST(agent__tunnels_and_interfaces_stay_where_they_lead),
        TEST(agent__guests_do_not_wait_for_what_is_missing_outside),
        TEST(agent__a_subnet_of_the_machine_is_left_alone),
        TEST(agent__many_ports_are_one_round),
        TEST(agent__obeys_only_a_new_claim_with_the_secret),
        TEST(agent__obeys_a_claim_behind_a_closed_gate),
        TEST(agent__drops_the_claims_of_guests),
        TEST(agent__says_once_that_it_leaves_networks_unprobed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
