/* cmd/health.h - prints a health report; `cluster status` shows it too. */
#ifndef CMD_HEALTH_PRINT_H
#define CMD_HEALTH_PRINT_H

#include <jansson.h>

void health_print(const json_t *report);

#endif
