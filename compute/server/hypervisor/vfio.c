/* See vfio.h. */
#include "compute/server/hypervisor/vfio.h"

#include <assert.h>
#include <ctype.h>
#include <fcntl.h>
#include <glob.h>
#include <linux/vfio.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

enum { PATH_BYTES = 512, CLASS_PCI_BRIDGE = 0x0604, CLASS_DISPLAY = 0x03, FUNCTION_DIGIT_AT = 11 };

static const char *root(void)
{
    const char *path = getenv("RINGSTACK_PCI_ROOT");

    return path ? path : "";
}

static const char *path_of(const char *address, const char *name, char out[PATH_BYTES])
{
    snprintf(out, PATH_BYTES, "%.300s/sys/bus/pci/devices/%.32s/%.32s", root(), address, name);
    return out;
}

int vfio_parse_address(const char *text, char ret[VFIO_WORD_MAX], struct error *err)
{
    static const char form[] = "xxxx:xx:xx.x";

    snprintf(ret, VFIO_WORD_MAX, "%s%.20s", strlen(text) == strlen("xx:xx.x") ? "0000:" : "", text);
    for (size_t i = 0; i < sizeof form; i++) {
        if (form[i] == 'x' ? !isxdigit((unsigned char)ret[i]) : ret[i] != form[i])
            return error_set(err, -E_SYNTAX,
                             "give a PCI address such as 0000:01:00.0; see 'ringstack pci list'");
        ret[i] = (char)tolower((unsigned char)ret[i]);
    }
    return 0;
}

/* --- Reading. --- */

static bool read_text(const char *path, char ret[VFIO_WORD_MAX])
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0)
        return false;
    ssize_t size = read(fd, ret, VFIO_WORD_MAX - 1);
    close(fd);
    ret[size > 0 ? size : 0] = '\0';
    return size > 0;
}

static bool read_hex(const char *address, const char *name, uint32_t *ret)
{
    char path[PATH_BYTES], text[VFIO_WORD_MAX], *end;

    if (!read_text(path_of(address, name, path), text))
        return false;
    *ret = (uint32_t)strtoul(text, &end, 16);
    return end != text;
}

/* The last part of a link's target; "" without the link. */
static void read_link(const char *address, const char *name, char ret[VFIO_WORD_MAX])
{
    char path[PATH_BYTES], target[PATH_BYTES] = "";
    ssize_t size = readlink(path_of(address, name, path), target, sizeof target - 1);

    snprintf(ret, VFIO_WORD_MAX, "%.31s", size > 0 ? basename(target) : "");
}

static int read_function(const char *address, struct vfio_function *f, struct error *err)
{
    uint32_t vendor, device;

    *f = (struct vfio_function){0};
    if (!read_hex(address, "vendor", &vendor) || !read_hex(address, "device", &device) ||
        !read_hex(address, "class", &f->class_code))
        return error_set(err, -E_CONFLICT, "the host shows no PCI device %s", address);
    snprintf(f->address, sizeof f->address, "%.31s", address);
    snprintf(f->product, sizeof f->product, "%04x:%04x", vendor, device);
    read_link(address, "driver", f->driver);
    read_link(address, "iommu_group", f->group);
    return 0;
}

static bool is_bridge(const struct vfio_function *f)
{
    return f->class_code >> 8 == CLASS_PCI_BRIDGE;
}

static const char *kind_of(const struct vfio_function *f)
{
    static const char *const kinds[UINT8_MAX + 1] = {
        [0x01] = "storage", [0x02] = "network",    [0x03] = "display",    [0x04] = "multimedia",
        [0x06] = "bridge",  [0x0c] = "serial-bus", [0x12] = "accelerator"};
    const char *kind = kinds[(uint8_t)(f->class_code >> 16)];

    return kind ? kind : "other";
}

int vfio_list(json_t **ret_list, struct error *err)
{
    char path[PATH_BYTES];
    glob_t found = {0};
    json_t *list = json_array();

    snprintf(path, sizeof path, "%.300s/sys/bus/pci/devices/*", root());
    int rc = glob(path, 0, NULL, &found) == GLOB_NOSPACE || !list ? error_set(err, -ENOMEM, "no memory") : 0;
    for (size_t i = 0; rc == 0 && i < found.gl_pathc; i++) {
        struct vfio_function f;

        rc = read_function(basename(found.gl_pathv[i]), &f, err);
        json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:s, s:s}", "address", f.address, "product",
                                              f.product, "kind", kind_of(&f), "driver", f.driver,
                                              "iommu_group", f.group));
    }
    globfree(&found);
    if (rc)
        json_decref(list);
    else
        *ret_list = list;
    return rc;
}

static int add_member(struct vfio_group *group, const char *address, struct error *err)
{
    struct vfio_function f;
    int rc = read_function(address, &f, err);

    if (rc || is_bridge(&f))
        return rc;
    if (strcmp(f.driver, VFIO_DRIVER) != 0)
        return error_set(err, -E_CONFLICT,
                         "%s in IOMMU group %s is bound to %s; if the host can spare that device, run "
                         "'driverctl set-override %s " VFIO_DRIVER "'",
                         address, f.group, f.driver[0] ? f.driver : "no driver", address);
    if (group->count == VFIO_FUNCTIONS_MAX)
        return error_set(err, -E_CONFLICT, "IOMMU group %s has more than %d functions", f.group,
                         VFIO_FUNCTIONS_MAX);
    uint32_t at = group->count++;
    for (; at > 0 && strcmp(group->function[at - 1].address, address) > 0; at--)
        group->function[at] = group->function[at - 1];
    group->function[at] = f;
    return 0;
}

static bool has_function(const struct vfio_group *group, const char *address)
{
    for (uint32_t i = 0; i < group->count; i++)
        if (strcmp(group->function[i].address, address) == 0)
            return true;
    return false;
}

int vfio_add_group(struct vfio_group *group, const char *address, struct error *err)
{
    char path[PATH_BYTES];
    struct vfio_function f;
    glob_t found = {0};
    int rc = read_function(address, &f, err);

    if (rc || has_function(group, address))
        return rc;
    if (is_bridge(&f))
        return error_set(err, -E_CONFLICT, "%s is a bridge; offer a device behind it", address);
    if (!f.group[0])
        return error_set(err, -E_CONFLICT,
                         "no IOMMU covers %s; enable VT-d or AMD-Vi in the firmware, and on Intel boot with "
                         "intel_iommu=on",
                         address);
    if (glob(path_of(address, "iommu_group/devices/*", path), GLOB_ERR, NULL, &found) != 0)
        rc = error_set(err, -E_CONFLICT, "cannot list IOMMU group %s", f.group);
    for (size_t i = 0; rc == 0 && i < found.gl_pathc; i++)
        rc = add_member(group, basename(found.gl_pathv[i]), err);
    globfree(&found);
    return rc;
}

int vfio_inspect(const char *address, struct vfio_group *ret, struct error *err)
{
    ret->count = 0;
    return vfio_add_group(ret, address, err);
}

/* A function in the same slot. False for those of SR-IOV, which are devices of their own. */
static bool read_sibling(const char *address, int number, struct vfio_function *ret)
{
    char sibling[VFIO_WORD_MAX], parent[VFIO_WORD_MAX];

    snprintf(sibling, sizeof sibling, "%.*s%d", FUNCTION_DIGIT_AT, address, number);
    read_link(sibling, "physfn", parent);
    return !parent[0] && read_function(sibling, ret, NULL) == 0 && !is_bridge(ret);
}

/* The ports of a network card have resets of their own, and can go to different servers. */
static bool needs_its_card(const struct vfio_function *f)
{
    char path[PATH_BYTES], methods[VFIO_WORD_MAX];

    if (f->class_code >> 16 == CLASS_DISPLAY || access(path_of(f->address, "reset", path), F_OK) != 0)
        return true;
    return read_text(path_of(f->address, "reset_method", path), methods) && strcmp(methods, "bus\n") == 0;
}

int vfio_add_card(struct vfio_group *group, const char *address, struct error *err)
{
    struct vfio_group card = {0};
    struct vfio_function f;
    bool together = false;
    int rc = 0;

    for (int number = 0; number < VFIO_FUNCTIONS_MAX; number++) {
        if (!read_sibling(address, number, &f) || strcmp(f.driver, VFIO_DRIVER) != 0)
            continue;
        card.function[card.count++] = f;
        together |= needs_its_card(&f);
    }
    if (!together || !has_function(&card, address))
        return 0;
    for (uint32_t i = 0; rc == 0 && i < card.count; i++)
        rc = vfio_add_group(group, card.function[i].address, err);
    return rc;
}

uint32_t vfio_address_bits(void)
{
    enum { MGAW_SHIFT = 16, MGAW_MASK = 0x3f }; /* In VT-d's capability register. */
    char path[PATH_BYTES], text[VFIO_WORD_MAX];
    glob_t found = {0};
    uint32_t least = 0;

    snprintf(path, sizeof path, "%.300s/sys/class/iommu/*/intel-iommu/cap", root());
    glob(path, 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        if (!read_text(found.gl_pathv[i], text))
            continue;
        uint32_t bits = 1 + (strtoull(text, NULL, 16) >> MGAW_SHIFT & MGAW_MASK);
        if (least == 0 || bits < least)
            least = bits;
    }
    globfree(&found);
    return least;
}

/* --- Resetting. --- */

static int open_vfio(const char *name)
{
    char path[PATH_BYTES];

    snprintf(path, sizeof path, "%.300s/dev/vfio/%.32s", root(), name);
    return open(path, O_RDWR | O_CLOEXEC);
}

static bool reset_function(const char *address)
{
    char path[PATH_BYTES];
    int fd = open(path_of(address, "reset", path), O_WRONLY | O_CLOEXEC);

    if (fd < 0)
        return false;
    bool done = write(fd, "1", 1) == 1;
    close(fd);
    return done;
}

/* The kernel lets one process at a time open a group. */
struct open_groups {
    struct {
        uint32_t size, flags, count;
        int32_t fds[VFIO_FUNCTIONS_MAX];
    } request; /* A struct vfio_pci_hot_reset. */
    int fd_of_function[VFIO_FUNCTIONS_MAX];
};

static int open_group_of(struct open_groups *open, const struct vfio_group *group, uint32_t index,
                         struct error *err)
{
    const char *number = group->function[index].group;

    for (uint32_t i = 0; i < index; i++)
        if (strcmp(group->function[i].group, number) == 0) {
            open->fd_of_function[index] = open->fd_of_function[i];
            return 0;
        }
    int fd = open_vfio(number);
    if (fd < 0 && errno == EBUSY)
        return error_set(err, -EBUSY, "another process uses /dev/vfio/%s", number);
    if (fd < 0)
        return error_set(err, -E_CONFLICT, "cannot open /dev/vfio/%s: %s", number, strerror(errno));
    open->fd_of_function[index] = open->request.fds[open->request.count++] = fd;
    return 0;
}

/* Many graphics cards, and their audio functions, have no other reset. The kernel refuses this one if it would reach
 * a device outside the groups. Returns 0 or an errno. */
static int reset_bus(const struct open_groups *open, int group, const char *address)
{
    int container = open_vfio("vfio"), device = -1;
    uint32_t joined = 0;

    if (container < 0)
        return errno;
    while (joined < open->request.count &&
           ioctl(open->request.fds[joined], VFIO_GROUP_SET_CONTAINER, &container) == 0)
        joined++;
    if (joined == open->request.count && ioctl(container, VFIO_SET_IOMMU, VFIO_TYPE1v2_IOMMU) == 0)
        device = ioctl(group, VFIO_GROUP_GET_DEVICE_FD, address);
    int failure = device >= 0 && ioctl(device, VFIO_DEVICE_PCI_HOT_RESET, &open->request) == 0 ? 0 : errno;
    if (device >= 0)
        close(device);
    while (joined > 0)
        ioctl(open->request.fds[--joined], VFIO_GROUP_UNSET_CONTAINER);
    close(container);
    return failure;
}

static int explain_failed_reset(const char *address, int failure, struct error *err)
{
    struct vfio_function f;

    for (int number = 0; number < VFIO_FUNCTIONS_MAX; number++)
        if (read_sibling(address, number, &f) && strcmp(f.driver, VFIO_DRIVER) != 0)
            return error_set(err, -E_CONFLICT,
                             "%s cannot be reset without %s on the same card; if the host can spare that "
                             "function, run 'driverctl set-override %s " VFIO_DRIVER "'",
                             address, f.address, f.address);
    return error_set(err, -E_CONFLICT, "%s cannot be reset, neither alone nor with its bus: %s", address,
                     strerror(failure));
}

/* VFIO and QEMU reset a device too, but go on when that fails. */
int vfio_reset(const struct vfio_group *group, struct error *err)
{
    struct open_groups open = {.request.size = sizeof open.request};
    int rc = 0;

    assert(group->count <= VFIO_FUNCTIONS_MAX);
    for (uint32_t i = 0; rc == 0 && i < group->count; i++)
        rc = open_group_of(&open, group, i, err);
    for (uint32_t i = 0; rc == 0 && i < group->count; i++) {
        const char *address = group->function[i].address;
        int failure = reset_function(address) ? 0 : reset_bus(&open, open.fd_of_function[i], address);

        if (failure)
            rc = explain_failed_reset(address, failure, err);
    }
    for (uint32_t i = 0; i < open.request.count; i++)
        close(open.request.fds[i]);
    return rc;
}
