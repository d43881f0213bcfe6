/* The PCI devices of this host: offers, claims, and the reset before a guest starts. See ../pci.h.
 *
 * All claims are in the host's record, so two starts cannot take one device. The same transaction keeps the host's
 * inventories in Placement equal to that record. A guest that the records do not know, as after a restore of the control
 * store, keeps its device: the reset fails while a process has the device open. */
#include <assert.h>

#include "base/array.h"
#include "base/log.h"
#include "base/text.h"
#include "compute/placement/claim.h"
#include "compute/server/hosts_admin.h"
#include "compute/server/hypervisor/guest_pci.h"
#include "compute/server/hypervisor/vfio.h"
#include "compute/server/life/lease.h"
#include "compute/server/pci.h"

/* --- The records. --- */

struct change {
    struct nova *nova;
    struct arena *arena;
    struct error *err;
    Rs__NovaHost *host; /* Copies, as the last commit() left them. */
    Rs__PlacementProvider *provider;
};

static const Rs__NovaHost *own_host(const struct nova *nova)
{
    const struct mirror_record *record =
        nova->host.name ? mirror_get(&nova->rest.mirror, SERVER_HOST, nova->host.name) : NULL;

    return record ? SERVER_HOST_OF(record) : NULL;
}

static int not_registered(struct error *err)
{
    return error_set(err, -E_UNAVAILABLE,
                     "this compute host is not in service; 'ringstack doctor' checks the machine");
}

/* The index of the device that has this function; the number of devices if none has. */
static size_t find_device(const Rs__NovaHost *host, const char *address)
{
    size_t i = 0;

    while (i < host->n_pci_devices &&
           !texts_have(host->pci_devices[i]->functions, host->pci_devices[i]->n_functions, address))
        i++;
    return i;
}

static bool is_same_inventory(const Rs__PlacementInventory *a, const Rs__PlacementInventory *b)
{
    return a->total == b->total && a->reserved == b->reserved && a->min_unit == b->min_unit &&
           a->max_unit == b->max_unit && a->step_size == b->step_size &&
           a->allocation_ratio == b->allocation_ratio;
}

/* Broken devices are reserved. A class without devices has no inventory. */
static int count_class(struct change *c, char *resource_class)
{
    Rs__PlacementProvider *p = c->provider;
    Rs__PlacementInventory fresh = RS__PLACEMENT_INVENTORY__INIT;
    const Rs__PlacementInventory *old = placement_inventory(p, resource_class);
    size_t count = 0;

    for (size_t i = 0; i < c->host->n_pci_devices; i++) {
        const Rs__NovaPciDevice *d = c->host->pci_devices[i];

        if (strcmp(d->resource_class, resource_class) != 0)
            continue;
        fresh.total++;
        fresh.reserved += pci_is_broken(d);
    }
    fresh.resource_class = resource_class;
    fresh.max_unit = fresh.total;
    fresh.min_unit = fresh.step_size = 1;
    fresh.allocation_ratio = 1;
    if (old && is_same_inventory(old, &fresh))
        return 0;
    Rs__PlacementInventory **all = arena_array(c->arena, Rs__PlacementInventory *, p->n_inventories + 1);
    Rs__PlacementInventory *copy = record_copy(c->arena, &fresh.base);
    if (!all || !copy)
        return -ENOMEM;
    for (size_t i = 0; i < p->n_inventories; i++)
        if (p->inventories[i] != old)
            all[count++] = p->inventories[i];
    if (fresh.total)
        all[count++] = copy;
    p->inventories = all;
    p->n_inventories = count;
    p->generation++;
    p->updated_at = env_wall(c->nova->options.env) / NS_PER_US;
    return 0;
}

typedef int (*host_edit)(struct change *c, const void *arg);

static int draft(struct change *c, struct txn *txn, host_edit edit, const void *arg)
{
    c->host = own_host(c->nova) ? txn_edit(txn, SERVER_HOST, c->nova->host.name) : NULL;
    c->provider = c->host ? txn_edit(txn, PROVIDER, c->host->id) : NULL;
    if (!c->provider)
        return txn->rc ? txn->rc : not_registered(c->err);
    struct slice before = record_pack(c->arena, &c->host->base);
    int64_t generation = c->provider->generation;
    int rc = edit ? edit(c, arg) : 0;

    for (size_t i = 0; rc == 0 && i < c->host->n_pci_devices; i++)
        rc = count_class(c, c->host->pci_devices[i]->resource_class);
    if (rc)
        return rc;
    if (!before.data || !slice_equal(before, record_pack(c->arena, &c->host->base)))
        txn_set(txn, SERVER_HOST, c->host->name, &c->host->base);
    if (c->provider->generation != generation)
        txn_set(txn, PROVIDER, c->provider->id, &c->provider->base);
    return txn->rc;
}

WAITS static int try_commit(struct change *c, host_edit edit, const void *arg)
{
    struct txn txn;

    txn_begin(&txn, &c->nova->rest.mirror, c->arena);
    int rc = draft(c, &txn, edit, arg);
    return rc == 0 && txn.ops ? txn_commit(&txn) : rc;
}

/* Writes only what has changed. Without 'edit', it just corrects the inventories. */
WAITS static int commit(struct change *c, host_edit edit, const void *arg)
{
    return txn_retry(try_commit(c, edit, arg));
}

/* --- The hardware. --- */

struct probe {
    const char *address;
    const Rs__NovaPciDevice *offered; /* NULL: the device is new. */
    bool reset, unplugged;
    struct vfio_group group;
    struct error trouble;
};

/* A new card in the machine can shift addresses and groups. */
static bool is_as_offered(const struct vfio_group *group, const Rs__NovaPciDevice *d)
{
    if (group->count != d->n_functions || group->count != d->n_products)
        return false;
    for (uint32_t i = 0; i < group->count; i++)
        if (strcmp(group->function[i].address, d->functions[i]) != 0 ||
            strcmp(group->function[i].product, d->products[i]) != 0)
            return false;
    return true;
}

/* An offered device keeps its functions, even if more of its card has been bound to VFIO since. */
static int find_functions(struct probe *p)
{
    int rc = vfio_inspect(p->address, &p->group, &p->trouble);

    if (rc == 0 && !p->offered)
        return vfio_add_card(&p->group, p->address, &p->trouble);
    for (size_t i = 0; rc == 0 && i < p->offered->n_functions; i++)
        rc = vfio_add_group(&p->group, p->offered->functions[i], &p->trouble);
    return rc;
}

static void run_probe(void *arg)
{
    struct probe *p = arg;

    if (find_functions(p))
        return;
    if (p->offered && !is_as_offered(&p->group, p->offered))
        error_set(
            &p->trouble, -E_CONFLICT,
            "the IOMMU group of %s has other hardware than was offered; withdraw it, and offer it again",
            p->address);
    else if (p->unplugged)
        error_set(&p->trouble, -E_CONFLICT, PCI_UNPLUGGED);
    else if (p->reset)
        vfio_reset(&p->group, &p->trouble);
}

/* A probe that another one has overtaken is dropped. */
static int store_trouble(struct change *c, const void *arg)
{
    const struct probe *p = arg;
    size_t i = find_device(c->host, p->address);

    if (i == c->host->n_pci_devices || strcmp(c->host->pci_devices[i]->trouble, p->offered->trouble) != 0)
        return 0;
    c->host->pci_devices[i]->trouble = arena_str(c->arena, slice_str(p->trouble.text));
    return c->host->pci_devices[i]->trouble ? 0 : -ENOMEM;
}

/* Probes an offered device and records the result. -ENODEV: the device is in trouble. */
WAITS static int verify(struct change *c, const Rs__NovaPciDevice *d, bool reset, bool unplugged)
{
    struct probe p = {.address = d->address, .offered = d, .reset = reset, .unplugged = unplugged};
    int rc = env_work(c->nova->options.env, WORK_IO, run_probe, &p);

    if (rc == 0 && strcmp(p.trouble.text, d->trouble) != 0) {
        if (p.trouble.code)
            log_warn("host.pci_unusable", "address=%s why=\"%s\"", d->address, p.trouble.text);
        rc = commit(c, store_trouble, &p);
    }
    if (rc || !p.trouble.code)
        return rc;
    /* The server's owner reads this text. The cause is for operators. */
    return error_set(c->err, -ENODEV, "PCI device '%s' is unusable.", d->name);
}

/* Trouble may be a failed reset, so only a reset ends it. An owner that runs has had that reset at its start. */
WAITS static void check_device(struct change *c, const Rs__NovaHost *host, size_t index)
{
    const struct mirror *mirror = &c->nova->rest.mirror;
    const struct mirror_record *owner = mirror_get(mirror, SERVER, pci_owner(mirror, host, index));
    const Rs__NovaPciDevice *d = record_copy(c->arena, &host->pci_devices[index]->base);
    enum guest_state state = GUEST_OFF;
    bool boots = owner && life_job_boots(SERVER_OF(owner)), plugged = true;

    if (!d)
        return;
    if (d->trouble[0] && boots)
        return; /* The job resets the device, and must not find it open. */
    int rc = owner && !boots ? guest_get_state(c->nova->hypervisor, d->claim, &state, c->err) : 0;
    bool runs = rc == 0 && (state == GUEST_RUNNING || state == GUEST_PAUSED);
    if (runs)
        rc = guest_has_pci(c->nova->hypervisor, d->claim, d->functions, d->n_functions, &plugged, c->err);
    if (rc == 0 || !d->trouble[0])
        verify(c, d, d->trouble[0] && !runs, !plugged);
}

void life_pci_check(struct nova *nova)
{
    const Rs__NovaHost *host = own_host(nova);
    struct arena arena;
    struct change c = {.nova = nova, .arena = &arena, .err = &(struct error){0}};

    if (!host || !host->n_pci_devices)
        return;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    for (size_t i = 0; host && i < host->n_pci_devices && !task_cancelled(); i++) {
        check_device(&c, host, i);
        arena_reset(&arena);
        host = own_host(nova);
    }
    commit(&c, NULL, NULL); /* The next round repeats whatever has failed. */
    arena_done(&arena);
}

/* --- Claims. --- */

static int claim_class(struct change *c, char *server_id, const struct pci_wish *wish)
{
    uint32_t held = 0;

    for (size_t i = 0; i < c->host->n_pci_devices; i++) {
        const Rs__NovaPciDevice *d = c->host->pci_devices[i];

        held += strcmp(d->resource_class, wish->resource_class) == 0 && strcmp(d->claim, server_id) == 0;
    }
    for (size_t i = 0; i < c->host->n_pci_devices && held < wish->amount; i++) {
        Rs__NovaPciDevice *d = c->host->pci_devices[i];

        if (d->claim[0] || pci_is_broken(d) || strcmp(d->resource_class, wish->resource_class) != 0)
            continue;
        d->claim = server_id;
        held++;
    }
    if (held != wish->amount)
        return error_set(c->err, -ENODEV, "The server's host has no free PCI device '%.*s'.",
                         SLICE_ARG(wish->name));
    return 0;
}

static int claim(struct change *c, const void *arg)
{
    const struct work *w = arg;
    struct pci_request request;
    int rc = life_still(w) ? 0 : -E_STALE;

    for (size_t i = 0; i < c->host->n_pci_devices; i++)
        if (!pci_owner(&c->nova->rest.mirror, c->host, i)[0])
            c->host->pci_devices[i]->claim = "";
    pci_request_of(w->s->flavor, &request);
    for (uint32_t i = 0; rc == 0 && i < request.count; i++)
        rc = claim_class(c, w->s->id, &request.wish[i]);
    return rc;
}

/* A device without a claim may be promised to a server that has yet to start. */
static int claim_spares(struct change *c, const void *arg)
{
    const struct work *w = arg;

    for (size_t i = 0; i < c->host->n_pci_devices; i++) {
        Rs__NovaPciDevice *d = c->host->pci_devices[i];

        if (pci_is_broken(d) && strcmp(d->claim, w->s->id) == 0 &&
            pci_free_for(&c->nova->rest.mirror, c->host, c->provider, d->resource_class, w->s->id) >= 0)
            d->claim = "";
    }
    return claim(c, w);
}

int life_pci_attach(struct work *w, enum guest_state state, struct guest *guest)
{
    struct change c = {.nova = w->nova, .arena = w->arena, .err = w->err};

    if (!pci_is_wanted(w->s->flavor))
        return 0;
    assert(life_here(w));
    /* The QEMU of a guest that has panicked may still have the devices. */
    int rc = state == GUEST_CRASHED ? guest_stop(w->nova->hypervisor, w->s->id, 0, w->err) : 0;
    if (rc == 0)
        rc = commit(&c, claim, w);
    if (rc)
        return rc;
    const Rs__NovaHost *host = c.host;
    assert(host);
    for (size_t i = 0; rc == 0 && i < host->n_pci_devices; i++) {
        const Rs__NovaPciDevice *d = host->pci_devices[i];

        if (strcmp(d->claim, w->s->id) != 0)
            continue;
        rc = state == GUEST_RUNNING ? 0 : verify(&c, d, true, false);
        for (size_t k = 0; rc == 0 && k < d->n_functions; k++)
            rc = texts_add(w->arena, &guest->pci, &guest->pci_count, d->functions[k]);
    }
    if (rc == -ENODEV) {
        c.err = NULL;
        commit(&c, claim_spares, w); /* For the next attempt. Without a spare, the server keeps its device. */
    }
    return rc;
}

/* --- Offers. --- */

struct offer {
    char address[VFIO_WORD_MAX], resource_class[PCI_CLASS_BYTES];
    const char *name;
    struct probe probe;
};

/* -EALREADY: the host has this very offer. */
static int check_offer(struct change *c, const void *arg)
{
    const struct offer *o = arg;
    const struct vfio_group *group = &o->probe.group;

    for (uint32_t k = 0; k < group->count; k++) {
        size_t i = find_device(c->host, group->function[k].address);

        if (i == c->host->n_pci_devices)
            continue;
        const Rs__NovaPciDevice *d = c->host->pci_devices[i];
        if (strcmp(d->address, o->address) == 0 && strcmp(d->resource_class, o->resource_class) == 0 &&
            is_as_offered(group, d))
            return -EALREADY;
        return error_set(c->err, -E_CONFLICT,
                         "%s is offered as '%s' already, and belongs with this function; withdraw it first",
                         d->address, d->name);
    }
    if (c->host->n_pci_devices >= PCI_HOST_MAX)
        return error_set(c->err, -E_LIMIT, "a host offers up to %d PCI devices", PCI_HOST_MAX);
    return 0;
}

static int add_offer(struct change *c, const void *arg)
{
    const struct offer *o = arg;
    Rs__NovaPciDevice *d = record_new(c->arena, &rs__nova_pci_device__descriptor);
    int rc = d ? check_offer(c, o) : -ENOMEM;

    if (rc)
        return rc;
    d->name = (char *)o->name;
    d->resource_class = (char *)o->resource_class;
    d->address = (char *)o->address;
    for (uint32_t k = 0; k < o->probe.group.count; k++)
        if (texts_add(c->arena, &d->functions, &d->n_functions, o->probe.group.function[k].address) ||
            texts_add(c->arena, &d->products, &d->n_products, o->probe.group.function[k].product))
            return -ENOMEM;
    return ARRAY_APPEND(c->arena, c->host->pci_devices, c->host->n_pci_devices, d);
}

WAITS static int probe_offer(struct change *c, struct offer *o, bool reset, host_edit then)
{
    const Rs__NovaHost *host = own_host(c->nova);
    size_t index = host ? find_device(host, o->address) : 0;

    o->probe = (struct probe){.address = o->address, .reset = reset};
    if (host && index < host->n_pci_devices)
        o->probe.offered = record_copy(c->arena, &host->pci_devices[index]->base);
    int rc = env_work(c->nova->options.env, WORK_IO, run_probe, &o->probe);

    if (rc == 0 && o->probe.trouble.code)
        rc = error_set(c->err, -E_CONFLICT, "%s", o->probe.trouble.text);
    return rc ? rc : commit(c, then, o);
}

int nova_pci_offer(struct nova *nova, const char *name, const char *address, struct error *err)
{
    struct offer o = {.name = name};
    struct arena arena;
    struct change c = {.nova = nova, .arena = &arena, .err = err};

    if (!pci_class_of(slice_str(name), o.resource_class))
        return error_set(err, -E_SYNTAX, "a name has 1 to %d letters, digits, '-', '_' and '.'",
                         PCI_NAME_MAX);
    if (vfio_parse_address(address, o.address, err))
        return -E_SYNTAX;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = probe_offer(&c, &o, false, check_offer);
    if (rc == 0) /* No server has the device, so its reset can be tried. */
        rc = probe_offer(&c, &o, true, add_offer);
    arena_done(&arena);
    return rc == -EALREADY ? 0 : rc;
}

static int check_unused(struct change *c, const void *arg)
{
    const char *address = arg;
    size_t i = find_device(c->host, address);

    if (i == c->host->n_pci_devices)
        return error_set(c->err, -E_CONFLICT, "%s is not offered", address);
    const Rs__NovaPciDevice *d = c->host->pci_devices[i];
    const char *owner = pci_owner(&c->nova->rest.mirror, c->host, i);
    if (owner[0])
        return error_set(c->err, -E_CONFLICT, "server %s has %s; migrate, shelve or delete the server first",
                         owner, address);
    if (!pci_is_broken(d) && pci_free(c->provider, d->resource_class) < 1)
        return error_set(c->err, -E_CONFLICT,
                         "%s is kept for a server that has not started yet, that may revert a resize, or "
                         "whose own device is unusable",
                         address);
    return 0;
}

static int drop_offer(struct change *c, const void *arg)
{
    size_t i = find_device(c->host, arg);
    int rc = check_unused(c, arg);

    if (rc)
        return rc;
    const Rs__NovaPciDevice *d = c->host->pci_devices[i];
    for (c->host->n_pci_devices--; i < c->host->n_pci_devices; i++)
        c->host->pci_devices[i] = c->host->pci_devices[i + 1];
    return count_class(c, d->resource_class);
}

/* The host is the device's next owner, so it gets a reset too. */
WAITS static int withdraw(struct change *c, const char *address, struct error *ret_warning)
{
    int rc = commit(c, check_unused, address);

    if (rc)
        return rc;
    assert(c->host);
    struct probe p = {
        .address = address, .offered = c->host->pci_devices[find_device(c->host, address)], .reset = true};
    rc = env_work(c->nova->options.env, WORK_IO, run_probe, &p);
    if (rc)
        return rc;
    if (p.trouble.code == -EBUSY)
        return error_set(c->err, -E_CONFLICT, "%s; end that process first", p.trouble.text);
    *ret_warning = p.trouble;
    return commit(c, drop_offer, address);
}

int nova_pci_withdraw(struct nova *nova, const char *address, struct error *ret_warning, struct error *err)
{
    char whole[VFIO_WORD_MAX];
    struct arena arena;

    if (vfio_parse_address(address, whole, err))
        return -E_SYNTAX;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = withdraw(&(struct change){.nova = nova, .arena = &arena, .err = err}, whole, ret_warning);
    arena_done(&arena);
    return rc;
}

int nova_pci_offers(struct nova *nova, json_t **ret_answer, struct error *err)
{
    const Rs__NovaHost *host = own_host(nova);

    if (!host)
        return not_registered(err);
    *ret_answer = json_pack("{s:o}", "offers", pci_devices_json(&nova->rest.mirror, host));
    return *ret_answer ? 0 : -ENOMEM;
}
