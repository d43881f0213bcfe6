/* tests/lib/fake_host.h - what servers are made of, as a ledger: hypervisors, ports and taps, volumes, images and disks that only remember.
 *
 * It stands behind hypervisor.h, agent.h (of networks), neutron.h, cinder.h, glance.h and disk.h for tests of compute/server/life. It outlives the
 * process that is tested: at any of its calls that may be killed, before or after the call did its work. */
#ifndef TESTS_LIB_FAKE_HOST_H
#define TESTS_LIB_FAKE_HOST_H

#include "compute/network/agent/gate.h"
#include "compute/server/hypervisor/hypervisor.h"
#include "compute/server/nova.h"

enum { FAKE_THINGS_MAX = 64, FAKE_PLUG_MS = 100 /* Until a guest has a new disk. */ };
enum fake_kind { FAKE_DISK, FAKE_VOLUME, FAKE_PORT, FAKE_GUEST, FAKE_DRIVE, FAKE_IMAGE, FAKE_KINDS };

struct fake_thing {                      /* A disk, a volume, a port, a guest, a config drive. */
    enum fake_kind   kind;
    char             id[64];
    char             of[64];             /* The server that has it; an image, of a disk. */
    char             host[32];
    char             status[16];         /* Of a volume. */
    char             attachment[64];
    char             export_name[GUEST_DISKS_MAX][64];   /* What a guest has. */
    uint32_t         exports, nics, boots;
    char             pci[128];           /* The addresses of a guest's PCI functions, each with a blank behind it. */
    enum guest_state state;
    bool             ended_itself;       /* For guest_ended_itself(). */
    uint64_t         size;
};

struct fake_cloud {
    struct fake_thing things[FAKE_THINGS_MAX];
    uint32_t          count;
    uint32_t          calls;             /* Each counts twice: before its work, and after it. */
    uint32_t          kill_at;           /* 0: never. */
    void            (*kill)(void *ctx);
    void             *ctx;
    int               fails;             /* The next call of 'fails_in' returns this once. */
    const char       *fails_in;
    const char       *hangs_in;          /* This call waits until the test clears the name. */
    const char       *broken;            /* No guest starts on this host; NULL. */
    uint32_t          start_s;           /* Each start of a guest takes so long. */
    int               hypervisor_failure;   /* Of every start. */
    gate_state_fn     gate_of;           /* What the network agents would ask. */
    bool              links_stay;        /* No host can remove those of ports that have left. */
    bool              deaf;              /* Guests hold on to their disks, and hear no ACPI. */
    bool              slow;              /* A guest that moves goes on until guest_hurry(). */
    enum { FAKE_MOVING = 1, FAKE_STAYS, FAKE_GOES } move;
};
extern struct fake_cloud fake;

struct fake_thing *fake_find(enum fake_kind kind, const char *id);   /* NULL. */
struct fake_thing *fake_add(enum fake_kind kind, const char *id);    /* Also when it is there. */
uint32_t           fake_count(enum fake_kind kind);
/* A guest does something by itself. */
void               fake_guest_becomes(const char *id, enum guest_state state);

#endif
