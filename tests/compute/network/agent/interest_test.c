/* A change that starts no round changes nothing that the host should have. */
#include <xxhash.h>

#include "base/rng.h"
#include "compute/network/agent/interest.h"
#include "tests/compute/network/agent/records.h"

enum { STEPS = 3000 };

struct host {
    struct mirror mirror;
    struct mirror_listener listener;
    struct want *want;
    uint32_t concerned;
};

static struct want *derive(struct host *h)
{
    struct want_options options = {.mirror = &h->mirror,
                                   .host = "one",
                                   .netns = "rs-12345678",
                                   .tunnel_ip = "192.0.2.1",
                                   .directory = "/x"};
    struct want *want = want_new(&options);

    assert_non_null(want);
    return want;
}

static uint64_t digest(const struct want *want)
{
    uint64_t sum = 0;

    for (const struct want_space *s = want->spaces; s; s = s->next) {
        const struct text *texts[] = {&s->rules, &s->conf, &s->hosts, &s->options, &s->names};
        for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
            sum = XXH3_64bits_withSeed(texts[i]->data, texts[i]->size, sum + s->hash);
    }
    for (const struct want_port *p = want->ports; p; p = p->next)
        sum = XXH3_64bits_withSeed(p->id, strlen(p->id), sum + p->up + 2ULL * p->remote + 4ULL * p->coming);
    return sum;
}

static void changed(void *ctx, const char *key)
{
    struct host *h = ctx;
    struct want *now = derive(h);

    if (interest_concerns(&h->want->interest, &h->mirror, "one", key)) {
        h->concerned++;
        want_free(h->want);
        h->want = now;
        return;
    }
    if (digest(now) != digest(h->want))
        fail_msg("%s changes the host unnoticed", key);
    want_free(now);
}

static void open_host(struct host *h)
{
    *h = (struct host){.listener = {.changed = changed, .ctx = h}};
    assert_int_equal(mirror_init(&h->mirror, NULL, NULL, "neutron/", neutron_kinds, NEUTRON_KINDS), 0);
    h->want = derive(h);
    mirror_listen(&h->mirror, &h->listener);
    put_guests(&h->mirror);
    put_external(&h->mirror);
    put_host(&h->mirror, "two", "192.0.2.2");
    h->concerned = 0;
}

static void close_host(struct host *h)
{
    want_free(h->want);
    mirror_done(&h->mirror);
}

static void interest__ignores_heartbeats_and_foreign_networks(void **state)
{
    struct host h;

    (void)state;
    open_host(&h);
    put_host(&h.mirror, "two", "192.0.2.2");
    put_network(&h.mirror, ID(f), "vxlan", 200);
    put_subnet(&h.mirror, ID(f), 4, "10.9.0.0/24", "10.9.0.1");
    put_port(
        &h.mirror,
        &(struct port){
            .id = ID(er), .network = ID(f), .mac = "fa:16:3e:00:0f:01", .ip = "10.9.0.5", .host = "two"});
    assert_int_equal(h.concerned, 0);
    put_host(&h.mirror, "two", "192.0.2.3");
    assert_int_equal(h.concerned, 1);
    close_host(&h);
}

static void migrate_here(Rs__NeutronPort *port)
{
    port->migrating_to = "one";
}

#define PICK(rng, array) ((array)[rng_below(rng, sizeof(array) / sizeof((array)[0]))])

static void change(struct mirror *m, struct rng *rng)
{
    static const char *const hosts[] = {"one", "two", "two", "two", "three", ""};
    static const char *const networks[] = {ID(net_a), ID(net_b), ID(ext)};
    static const char *const ports[] = {ID(a1), ID(a2), ID(a3), ID(b1)};
    static const char *const ips[] = {"10.0.0.11", "10.0.0.12", "10.0.0.13"};
    static const char *const groups[] = {ID(web), ID(f), NULL};
    static const char *const rules[] = {"egress", "ingress tcp 80 " ID(web), "ingress tcp 81 " ID(f)};
    static const struct {
        enum neutron_kind kind;
        const char *id;
    } victims[] = {{PORT, ID(a1)},       {PORT, ID(a3)},       {PORT, ID(ar)},
                   {ROUTER, ID(r)},      {FLOATING_IP, ID(f)}, {SECURITY_GROUP, ID(web)},
                   {NETWORK, ID(net_b)}, {NETWORK_HOST, "two"}};
    size_t victim = rng_below(rng, sizeof victims / sizeof victims[0]);

    switch (rng_below(rng, 10)) {
    case 0:
        record_drop(m, victims[victim].kind, victims[victim].id);
        break;
    case 1:
        put_router(m, PICK(rng, hosts));
        break;
    case 2:
        put_floating(m, PICK(rng, ports), PICK(rng, ips));
        break;
    case 3:
        put_host(m, rng_chance(rng, 1, 2) ? "two" : "three", PICK(rng, ips));
        break;
    case 4:
        put_group(m, groups[rng_below(rng, 2)], (const char *const[]){PICK(rng, rules), NULL});
        break;
    case 5:
        put_network(m, networks[rng_below(rng, 2)], "vxlan", (int)rng_between(rng, 1, 3));
        break;
    case 6:
        put_subnet(m, networks[rng_below(rng, 2)], 4, "10.0.0.0/24", PICK(rng, ips));
        break;
    default:
        put_port(m, &(struct port){.id = PICK(rng, ports),
                                   .network = PICK(rng, networks),
                                   .mac = "fa:16:3e:00:0a:01",
                                   .ip = PICK(rng, ips),
                                   .host = PICK(rng, hosts),
                                   .group = PICK(rng, groups),
                                   .more = rng_chance(rng, 1, 10) ? migrate_here : NULL});
    }
}

static void interest__misses_no_change(void **state)
{
    struct host h;
    struct rng rng;

    (void)state;
    rng_init(&rng, 1, 0);
    open_host(&h);
    for (int step = 0; step < STEPS; step++)
        change(&h.mirror, &rng);
    assert_in_range(h.concerned, STEPS / 10, STEPS * 9 / 10); /* Both outcomes were tried often. */
    close_host(&h);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(interest__ignores_heartbeats_and_foreign_networks),
        cmocka_unit_test(interest__misses_no_change),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
