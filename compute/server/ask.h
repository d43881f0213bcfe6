/* compute/server/ask.h - what old clients ask of Nova that is another service's matter: asked there, with their roles (old_*.c). */
#ifndef COMPUTE_SERVER_ASK_H
#define COMPUTE_SERVER_ASK_H

#include "compute/server/server.h"

/* The member of the other's answer, the caller's to json_decref(). NULL: the call has failed. */
WAITS json_t *ask(struct rest_call *call, struct rest *rest, const char *method, const char *path, json_t *body, const char *member);
#define ask_neutron(call, method, path, body, member) ask(call, neutron_rest(nova_of(call)->options.neutron), method, path, body, member)

#endif
