/* A fixed sample of a load balancer pool with TLS to its members means what proto/balancer.proto says. */
#include "tests/lib/compare.h"
#include "tests/lib/test.h"

#include "base/hex.h"
#include "compute/network/balancer/tree.h"

static const char POOL[] =
    "c00101ca01036b6579d201026361da010363726ce2010448494748ea0107544c5376312e33f201026832";

static void pool__with_tls(void **state)
{
    static const char *const sealed_order[] = {"key", "ca", "crl"};
    uint8_t bytes[sizeof POOL / 2];

    (void)state;
    assert_true(hex_decode(bytes, sizeof bytes, slice_str(POOL)));
    Rs__LbPool *pool = rs__lb_pool__unpack(NULL, sizeof bytes, bytes);
    assert_non_null(pool);
    assert_true(pool->tls_enabled);
    assert_true(lb_allows_tls(LB_TLS(pool), "TLSv1.3"));
    assert_compare(pool->n_alpn_protocols, ==, 1);
    assert_string_equal(pool->tls_ciphers, "HIGH");
    for (int i = 0; i < LB_SECRETS; i++)
        assert_string_equal(lb_pool_secret(pool, i), sealed_order[i]);
    rs__lb_pool__free_unpacked(pool, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(pool__with_tls)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
