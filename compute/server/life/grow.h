/* What the start of a guest needs of grow.c. */
#ifndef COMPUTE_SERVER_LIFE_GROW_H
#define COMPUTE_SERVER_LIFE_GROW_H

#include "compute/server/life/life.h"

/* Records in 's' the sizes that its last guest could not be told. A new guest reads them itself. */
void life_growth_at_boot(const struct work *w, Rs__NovaServer *s);

#endif
