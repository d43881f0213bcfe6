/* control/etcd_home.h - for a node that has a member of etcd on its own machine. */
#ifndef CONTROL_ETCD_HOME_H
#define CONTROL_ETCD_HOME_H

#include "control/store.h"

/* Calls and watches go to the member at 'url' whenever it answers well. A URL that is not asked is ignored. */
void control_etcd_prefer(struct control *control, const char *url);
/* When the member at 'url' last answered a call that any member could serve, by env_now(). 0: never. */
int64_t control_etcd_heard(struct control *control, const char *url);

#endif
