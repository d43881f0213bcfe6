/* admin/proxy_call.h - the start of an admin call that works on a proxy's services. */
#ifndef ADMIN_PROXY_CALL_H
#define ADMIN_PROXY_CALL_H

#include "admin/call.h"

/* 0: this is a proxy that serves. */
int proxy_call_check(const struct cloud *cloud, struct error *err);
/* 0: this is a proxy that serves, and it has all that was committed before the call. */
WAITS int proxy_call_begin(struct cloud *cloud, struct error *err);
/* By ID, DOMAIN/NAME or name. '*ret_id' is borrowed until the next wait, and NULL if there is no such project. */
int proxy_call_project(struct cloud *cloud, const char *text, const char **ret_id, struct error *err);

#endif
