/* The public address never has two holders, whatever is lost, late or restarted. */
#include "base/rng.h"
#include "admin/public_link.h"
#include "cluster/public_vote.h"
#include "tests/lib/compare.h"
#include "tests/lib/test.h"

enum { NODES = 3, MESSAGES = 64, STEPS = 300000, KERNEL_LATE_MS = 1000 };

struct message {
    enum { NONE, CLAIM, GRANT, RESIGN } kind;
    uint32_t candidate, voter;
    int64_t stamp;
};

struct world {
    struct rng rng;
    int64_t now;
    struct public_vote vote[NODES];
    int64_t asked[NODES], has_until[NODES];
    uint32_t votes[NODES], wins;
    struct message wire[MESSAGES]; /* One that is overwritten is lost. */
};

static void broadcast(struct world *w, int kind, uint32_t node)
{
    w->votes[node] = 0;
    for (uint32_t voter = 0; voter < NODES; voter++)
        w->wire[rng_below(&w->rng, MESSAGES)] = (struct message){kind, node, voter, w->asked[node]};
}

static void deliver(struct world *w, struct message *m)
{
    uint32_t node = m->candidate, seconds = public_vote_lifetime_s(m->stamp, w->now);

    if (m->kind == CLAIM) {
        m->kind = public_vote_grant(&w->vote[m->voter], node + 1, m->stamp, false, w->now) ? GRANT : NONE;
        return;
    }
    if (m->kind == RESIGN)
        public_vote_release(&w->vote[m->voter], node + 1, m->stamp);
    if (m->kind == GRANT && m->stamp == w->asked[node] && ++w->votes[node] == NODES / 2 + 1 && seconds) {
        w->has_until[node] = w->now + seconds * NS_PER_S + KERNEL_LATE_MS * NS_PER_MS;
        w->wins++;
    }
    m->kind = NONE;
}

static void lease__has_one_holder(void **state)
{
    struct world w = {.now = 1, .vote = {{.opened = 1}, {.opened = 1}, {.opened = 1}}};

    (void)state;
    rng_init(&w.rng, 1, 0);
    for (int step = 0; step < STEPS; step++) {
        uint32_t node = (uint32_t)rng_below(&w.rng, NODES), holders = 0;
        uint64_t dice = rng_below(&w.rng, 1000);

        w.now += 5 * NS_PER_MS;
        if (dice < 1) {
            w.vote[node] = (struct public_vote){.opened = w.now};
        } else if (dice < 12) {
            w.asked[node] = w.now;
            broadcast(&w, CLAIM, node);
        } else if (dice < 18) {
            broadcast(&w, RESIGN, node);
            w.has_until[node] = w.asked[node] = 0;
        }
        deliver(&w, &w.wire[rng_below(&w.rng, MESSAGES)]);
        for (uint32_t i = 0; i < NODES; i++)
            holders += w.has_until[i] > w.now;
        assert_in_range(holders, 0, 1);
    }
    assert_compare(w.wins, >, 100);
}

static void address__is_unicast_and_no_floating_ip(void **state)
{
    static const char *const bad[] = {"",          "cloud.example", "2001:db8::1", "192.0.2.10/24", "0.0.0.0",
                                      "127.0.0.2", "224.0.0.1",     "192.0.2.1",   "192.0.2.100"};
    Rs__ClusterSettings settings = RS__CLUSTER_SETTINGS__INIT;
    struct error err;

    (void)state;
    settings.external_cidr = "192.0.2.0/24";
    assert_int_equal(public_link_check("192.0.2.10", &settings, &err), -E_CONFLICT);
    settings.external_range = "192.0.2.100-192.0.2.200";
    assert_int_equal(public_link_check("192.0.2.10", &settings, &err), 0);
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
        assert_int_not_equal(public_link_check(bad[i], &settings, &err), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(lease__has_one_holder),
                                       cmocka_unit_test(address__is_unicast_and_no_floating_ip)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
