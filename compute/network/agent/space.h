/* compute/network/agent/space.h - network namespaces by name, kept as `ip netns` keeps them, so that it shows them.
 *
 * For workers. A thread that enters one must leave it before its job ends. */
#ifndef COMPUTE_NETWORK_AGENT_SPACE_H
#define COMPUTE_NETWORK_AGENT_SPACE_H

#include <stdbool.h>
#include <sys/types.h>

#define SPACE_DIRECTORY "/run/netns"

int  space_make(const char *name);              /* 0 also when it is there. */
int  space_name(const char *name, int fd);      /* Gives the name back to a namespace that lost it. */
int  space_drop(const char *name);              /* It ends when nobody is in it any more. */
bool space_exists(const char *name);
bool space_holds(const char *name, pid_t pid);  /* Is the process in it? */
int  space_open(const char *name, int *ret_fd); /* "": this process's own. */
/* Where the thread was is in *ret_back, for space_leave(). */
int  space_enter(const char *name, int *ret_back);
void space_leave(int back);
/* Calls each() for every namespace whose name begins so. */
int  space_each(const char *prefix, void (*each)(void *ctx, const char *name), void *ctx);
/* "net/ipv4/ip_forward": of the namespace where the thread is. */
int  space_set(const char *setting, const char *value);
bool space_is(const char *setting, const char *value);
/* Unlike the other modules that we need, the kernel does not load br_netfilter on demand. -ENOENT: it is still missing. */
int  space_load_bridge_filter(void);

/* A namespace with guests in it outlives its name, which is lost by `ip netns delete` or with the mount namespace of an earlier process.
 * space_remember() notes in 'directory' which one it is; space_recover() looks for a process in that one, and names it again. -ENOENT. */
int  space_remember(const char *name, const char *directory);
int  space_recover(const char *name, const char *directory);

#endif
