/* Indexes and counters agree with a plain model after any sequence of changes, also when they have to scan. */
#include <stdio.h>

#include "base/rng.h"
#include "control/index.h"
#include "proto/network.pb-c.h"
#include "tests/lib/test.h"

enum { PORTS = 60, VALUES = 4, STEPS = 600 };

static const struct mirror_kind kinds[] = {{"port/", &rs__neutron_port__descriptor, "network_id", NULL}};
static char *values[VALUES] = {"", "a", "b", "c"};

struct model {
    struct mirror mirror;
    uint64_t revision;
    struct {
        bool exists;
        int64_t created;
        int network, group[2], address;
    } port[PORTS];
};

static void change(struct model *m, struct rng *rng)
{
    int n = (int)rng_below(rng, PORTS);
    Rs__NeutronPort port = RS__NEUTRON_PORT__INIT;
    Rs__NeutronFixedIp ip = RS__NEUTRON_FIXED_IP__INIT, *ips[] = {&ip};
    char key[32], *groups[2];
    uint8_t packed[256];

    m->port[n].exists = rng_chance(rng, 3, 4);
    port.created_at = m->port[n].created = (int64_t)rng_below(rng, 10);
    port.network_id = values[m->port[n].network = (int)rng_below(rng, VALUES)];
    ip.ip = values[m->port[n].address = (int)rng_below(rng, VALUES)];
    for (int i = 0; i < 2; i++)
        groups[i] = values[m->port[n].group[i] = (int)rng_below(rng, VALUES)];
    snprintf(key, sizeof key, "t/port/%02d", n);
    port.id = key + strlen("t/port/");
    port.security_groups = groups;
    port.n_security_groups = 2;
    port.fixed_ips = ips;
    port.n_fixed_ips = 1;
    struct control_entry entry = {.key = slice_str(key),
                                  .value = slice_of(packed, protobuf_c_message_pack(&port.base, packed)),
                                  .mod_revision = ++m->revision};
    assert_int_equal(mirror_apply(&m->mirror, &entry, !m->port[n].exists), 0);
}

static const char *const fields[] = {NULL, "network_id", "security_groups", "fixed_ips.ip"};

static bool matches(const struct model *m, int n, int field, int value)
{
    const bool by_field[] = {true, m->port[n].network == value,
                             m->port[n].group[0] == value || m->port[n].group[1] == value,
                             m->port[n].address == value};

    return m->port[n].exists && by_field[field];
}

static int64_t rank(const struct model *m, const struct index_query *query, int n)
{
    return (query->descending ? -1 : 1) *
           ((query->order == INDEX_BY_AGE ? m->port[n].created * PORTS : 0) + n);
}

static const struct mirror_record *record_of(const struct model *m, int n)
{
    char id[16];

    snprintf(id, sizeof id, "%02d", n);
    return mirror_get(&m->mirror, 0, id);
}

static void count_age(const ProtobufCMessage *record, struct mirror_adder *adder)
{
    const Rs__NeutronPort *port = (const Rs__NeutronPort *)record;

    mirror_add(adder, port->created_at - 4, "age %s", port->network_id); /* Sums may pass through zero. */
}

static void check(const struct model *m, struct rng *rng)
{
    static const struct mirror_counter ages = {0, count_age};
    int field = (int)rng_below(rng, 4), value = (int)rng_below(rng, VALUES),
        after = (int)rng_below(rng, PORTS);
    struct index_query query = {0, fields[field], values[value], (enum index_order)rng_below(rng, 2),
                                rng_chance(rng, 1, 2)};
    int next = -1, both = -1;
    uint32_t count = 0;
    int64_t sum = 0;

    for (int n = PORTS - 1; n >= 0; n--) {
        sum += matches(m, n, 1, value) ? m->port[n].created - 4 : 0;
        both = matches(m, n, 1, value) && matches(m, n, 3, 1) ? n : both;
        if (!matches(m, n, field, value))
            continue;
        count++;
        if ((!m->port[after].exists || rank(m, &query, n) > rank(m, &query, after)) &&
            (next < 0 || rank(m, &query, n) < rank(m, &query, next)))
            next = n;
    }
    assert_ptr_equal(index_next(&m->mirror, &query, record_of(m, after)), record_of(m, next));
    assert_int_equal(index_count(&m->mirror, &query), count);
    assert_int_equal(mirror_sum(&m->mirror, &ages, "age %s", values[value]), sum);
    assert_ptr_equal(mirror_by_both(&m->mirror, 0, fields[1], values[value], fields[3], values[1], NULL),
                     record_of(m, both));
}

static void run(uint64_t seed, bool exhausted)
{
    struct model m = {0};
    struct rng rng;
    char name[16];

    rng_init(&rng, seed, 0);
    assert_int_equal(mirror_init(&m.mirror, NULL, NULL, "t/", kinds, 1), 0);
    for (int i = 0; exhausted && i < INDEXES_MAX; i++) {
        snprintf(name, sizeof name, "absent%d", i);
        assert_int_equal(mirror_count_by(&m.mirror, 0, name, ""), 0);
    }
    for (int step = 0; step < STEPS; step++) {
        change(&m, &rng);
        for (int i = 0; i < 3 && (uint64_t)step >= 20 * seed; i++) /* Some indexes are built late. */
            check(&m, &rng);
    }
    mirror_done(&m.mirror);
}

static void index__follows_changes(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 10; seed++)
        run(seed, false);
}

static void index__scans_past_its_limit(void **state)
{
    (void)state;
    run(1, true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(index__follows_changes),
        cmocka_unit_test(index__scans_past_its_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
