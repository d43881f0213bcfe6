/* admin/health/health.h - one verdict on the cluster, with each cause and the command that fixes it.
 *
 * What this process knows anyway (nodes, drives, rings) is judged at the moment of asking. What takes a call
 * to learn is gathered in the background, so a report never waits, whatever is down. */
#ifndef ADMIN_HEALTH_HEALTH_H
#define ADMIN_HEALTH_HEALTH_H

#include "admin/health/finding.h"

struct cloud;
struct text;

WAITS int health_start(struct cloud *cloud);
WAITS void health_stop(struct cloud *cloud); /* Before the control store closes. Accepts a missing start. */

/* The caller ends the report with health_report_done(). -ENOMEM: the report has only its levels. */
int health_report(struct cloud *cloud, struct health_report *ret_report);
json_t *health_describe(struct cloud *cloud); /* As health_report_encode(). */
json_t *health_space(struct cloud *cloud);    /* A fresh space_report(). */
void health_metrics(struct cloud *cloud, struct text *text);

/* Does the control store answer now? The verdict takes an outage over. As control_probe(), so a call that reports a status
 * begins with it, and leaves the store alone if it fails. */
WAITS int health_ask_control(struct cloud *cloud, uint64_t *ret_revision);

/* Admin calls: the report as it is; from fresh facts; and the note that a backup was written. */
int health_verdict(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
WAITS int health_call(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
WAITS int health_note_backup(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                             struct error *err);

#endif
