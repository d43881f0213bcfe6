/* compute/server/api/create.h - members of bodies that servers are made, changed and rebuilt by (create.c). Each function reads one from the call's body into
 * the server, and fails with Nova's status and words. */
#ifndef COMPUTE_SERVER_CREATE_H
#define COMPUTE_SERVER_CREATE_H

#include <arpa/inet.h>
#include <stdlib.h>

#include "compute/server/server.h"

enum { SERVER_PASSWORD_SIZE = 12 };

/* "adminPass", or a new one; its hash for crypt(3). Waits: what was borrowed before is gone. */
WAITS int server_password(struct rest_call *call, const char **ret_password, char **ret_hash);
int server_user_data(struct rest_call *call, Rs__NovaServer *s);
int server_files(struct rest_call *call, Rs__NovaServer *s);          /* "personality" */
int server_tag_check(struct rest_call *call, const char *tag);
int server_tags(struct rest_call *call, const json_t *tags, Rs__NovaServer *s);   /* All of them anew. */
/* 'old' and these on top. */
int server_metadata(struct rest_call *call, const json_t *metadata, struct rest_pairs old, Rs__NovaServer *s);
int server_key(struct rest_call *call, const char *name, Rs__NovaServer *s);      /* "": none. */
int server_access(struct rest_call *call, Rs__NovaServer *s);         /* "accessIPv4", "accessIPv6", "OS-DCF:diskConfig" */
int server_host_name_check(struct rest_call *call, const char *name);

WAITS int server_create(struct rest_call *call);
int       server_delete(struct rest_call *call, enum server_act act);   /* server_api.c */

#endif
