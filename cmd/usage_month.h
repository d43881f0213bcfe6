/* cmd/usage_month.h - the commands about past usage and its prices. Both return the exit status. */
#ifndef CMD_USAGE_MONTH_H
#define CMD_USAGE_MONTH_H

#include "cmd/client.h"

int usage_show_month(struct client *c, const char *month, const char *project,
                     bool csv); /* 'project' may be NULL. */
int cmd_prices(int argc, char **argv);

#endif
