/* admin/api/plain_http.h - the calls of `ringstack cluster plain-http`. */
#ifndef ADMIN_API_PLAIN_HTTP_H
#define ADMIN_API_PLAIN_HTTP_H

#include "cluster/cluster.h"

/* {"proxies": [{"node", "plain_http", "https", "clients"}], "silent_nodes"} */
WAITS int plain_http_show(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
/* {"allow"}. Answers as plain_http_show(), once the proxies that are up obey. */
WAITS int plain_http_change(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                            struct error *err);
/* This node's entry of "proxies"; empty if it is no proxy. */
int plain_http_show_own(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);

#endif
