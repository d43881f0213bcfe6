/* tests/lib/fake_lease.c - takes the place of credential_lease_take(), by the linker's --wrap. */
#include <stdbool.h>

struct cloud;

bool always_leased(struct cloud *cloud) __asm__("__wrap_credential_lease_take");

bool always_leased(struct cloud *cloud)
{
    (void)cloud;
    return true;
}
