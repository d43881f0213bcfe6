/* admin/usage/report.h - a month of the ledger with its costs, as JSON and as CSV. No I/O. */
#ifndef ADMIN_USAGE_REPORT_H
#define ADMIN_USAGE_REPORT_H

#include "admin/usage/ledger.h"

/* The answer of docs/api/cluster.md. 'prices' is a list of prices.h. NULL: no memory. */
json_t *usage_report(int32_t month, const struct ledger_month *read, const json_t *prices);
/* A JSON string with a line for each project, day and meter of a report. NULL: it is too large. */
json_t *usage_report_csv(const json_t *report);

#endif
