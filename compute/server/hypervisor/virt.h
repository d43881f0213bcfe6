/* Calls of libvirt's client library, which runs in a helper process of this program. When the library crashes or
 * hangs, the node loses only its connections, as when libvirtd ends.
 *
 * Each connection is a socket to one thread of the helper. All functions block, and are for workers. */
#ifndef COMPUTE_SERVER_HYPERVISOR_VIRT_H
#define COMPUTE_SERVER_HYPERVISOR_VIRT_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/uuid.h"

enum {
    VIRT_PATIENCE_S = 600, /* A sound call may wait for a guest that waits for its disk. */
    VIRT_LONG_TIMES = 12,  /* A call that copies a guest's memory gets so many times as long. */
    VIRT_MISSES_MAX = 8,   /* Calls of virt_watch() that find one question unanswered. */
    VIRT_TEXT_MAX = 4 * 1024 * 1024,
    VIRT_VALUES = 4
};

/* The comments name the arguments, and after "->" what the reply has. */
enum virt_op {
    VIRT_OPEN,      /* text: a URI. */
    VIRT_LISTEN,    /* number: marks its news. */
    VIRT_VERSION,   /* -> value: QEMU's. */
    VIRT_LIST,      /* -> text: a line for each domain's UUID. */
    VIRT_SAVED_XML, /* text: a file of saved memory. -> text: its domain's XML. */
    VIRT_LOOK_UP,   /* text: a UUID. The calls below are about the domain that this or the next one found. */
    VIRT_DEFINE,    /* text: XML. */
    VIRT_STATE,     /* -> values: state, reason. */
    VIRT_JOB,       /* -> values: type; total, processed and remaining memory. */
    VIRT_XML,       /* -> text */
    VIRT_STATS,     /* -> text: lines of "FIELD=VALUE". */
    VIRT_VCPUS,
    VIRT_CREATE,
    VIRT_DESTROY,
    VIRT_SHUT_DOWN,
    VIRT_REBOOT,
    VIRT_SUSPEND,
    VIRT_RESUME,
    VIRT_SAVE,
    VIRT_HAS_SAVED,
    VIRT_DROP_SAVED,
    VIRT_UNDEFINE, /* number: flags. */
    VIRT_ATTACH,   /* text: XML. */
    VIRT_DETACH,   /* text: an alias. */
    VIRT_RESIZE,   /* text: a device; number: bytes. */
    VIRT_MONITOR,  /* text: a command of QEMU's human monitor. */
    VIRT_NMI,
    VIRT_AGENT_TIMEOUT, /* number: seconds. */
    VIRT_AGENT,         /* text: a command; number: seconds. -> text */
    VIRT_FREEZE,
    VIRT_THAW,
    VIRT_PASSWORD, /* text: a user; more: the password. */
    VIRT_MIGRATE,  /* text: the URI of the other libvirt; more: that for the memory; number: flags. */
    VIRT_ABORT,
    VIRT_DOWNTIME, /* number: milliseconds. */
};

struct virt_args {
    uint64_t number;
    const char *text, *more;
};

struct virt_reply {
    int64_t value[VIRT_VALUES];
    char *text; /* The caller frees it. NULL: the call has none, or has failed. */
};

enum virt_news_kind { NEWS_LIFE, NEWS_REBOOT, NEWS_DEVICE, NEWS_CLOSED, NEWS_NONE };
struct virt_news {
    enum virt_news_kind kind;
    uint64_t mark; /* Of the connection. */
    char id[UUID_TEXT_MAX];
};

/* The helper. It starts with the first connection, and again when it has ended. */
struct virt {
    pthread_mutex_t lock;
    pid_t pid; /* 0: none runs. */
    int control;
    int news[2]; /* This process reads the first. Both write the second. */
    uint32_t patience_s;
    _Atomic uint32_t advances; /* Counts the times that a migration was seen to make progress. */
    struct virt_link *probe;   /* Of virt_watch(): its open question, or NULL, */
    uint32_t misses;           /* and how often it has looked for the answer. */
};

struct virt_link {
    struct virt *virt;
    pid_t helper;
    int fd;     /* -1: the helper is lost. */
    bool alive; /* It has a connection, as of the last call. */
};

struct virt_domain {
    struct virt_link *link;
    const char *id;
    bool state_unknown; /* A query of the state has failed, although the guest may exist. */
};

int virt_init(struct virt *virt);
void virt_done(struct virt *virt); /* Also after virt_init() has failed. */

/* Without a connection yet. NULL, like the failure of a call, sets the last error. */
struct virt_link *virt_link_new(struct virt *virt);
struct virt_link *virt_connect(struct virt *virt, const char *uri);
void virt_close(struct virt_link *link); /* Accepts NULL. */
/* Returns what libvirt's function does: -1 for a failure. 'ret_reply' may be NULL. */
int virt_call(struct virt_link *link, enum virt_op op, struct virt_args args, struct virt_reply *ret_reply);
/* Of this thread's last call: a virErrorNumber, and its message. */
int virt_last_error(const char **ret_message);

static inline int virt_do(const struct virt_domain *domain, enum virt_op op)
{
    return virt_call(domain->link, op, (struct virt_args){0}, NULL);
}

static inline int virt_with(const struct virt_domain *domain, enum virt_op op, const char *text,
                            uint64_t number)
{
    return virt_call(domain->link, op, (struct virt_args){.text = text, .number = number}, NULL);
}

/* Waits a second at most. False: there is no news. */
bool virt_take_news(struct virt *virt, bool wait, struct virt_news *ret_news);
void virt_add_news(struct virt *virt, struct virt_news news); /* Does not block, so on any thread. */
bool virt_runs(struct virt *virt, pid_t helper);
/* Looks for the answer to its last question, and asks the next. Returns for how many calls the helper has been
 * silent; at VIRT_MISSES_MAX the helper is killed. Does not wait for the helper. One caller at a time. */
uint32_t virt_watch(struct virt *virt);

/* --- Between virt.c and virt_helper.c. --- */

enum { VIRT_CONTROL_FD = 0, VIRT_NEWS_FD = 3 };

/* Both ways, followed by its texts. Both ends are the same program. */
struct virt_frame {
    int64_t value[VIRT_VALUES]; /* A call's number is the first. */
    uint32_t size[2];           /* Of a failure's message, the second. */
    uint32_t op;
    int32_t result, error;
    uint32_t alive;
};

bool virt_frame_send(int fd, struct virt_frame frame, const char *text, const char *more);
/* The caller frees both texts, also after a failure. An empty text is "". */
bool virt_frame_receive(int fd, struct virt_frame *ret_frame, char *ret_texts[2]);

#endif
