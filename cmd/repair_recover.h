/* cmd/repair_recover.h - `ringstack repair lost` and `ringstack repair recover`. Both return an exit status. */
#ifndef CMD_REPAIR_RECOVER_H
#define CMD_REPAIR_RECOVER_H

#include <stdbool.h>

int repair_lost(const char *data, bool json);
int repair_recover(const char *data, bool json, bool yes);

#endif
