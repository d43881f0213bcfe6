/* The kernel's NBD client, set up through generic netlink; see device.h. */
#include <fcntl.h>
#include <glob.h>
#include <libmnl/libmnl.h>
#include <linux/genetlink.h>
#include <linux/nbd-netlink.h>
#include <linux/nbd.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "compute/share/host/device.h"
#include "compute/share/host/process.h"

#define DEVICES "/sys/block/nbd"

/* The supervisor drops the device long before. Without this time, a request would fail at once. */
enum { DEAD_CONNECTION_S = 600, MESSAGE_BYTES = 4096 };

struct request {
    _Alignas(struct nlmsghdr) char buffer[MESSAGE_BYTES];
    struct nlmsghdr *head;
    uint16_t wanted; /* The attribute of the answer that becomes 'value'. */
    uint32_t value;
};

static void begin(struct request *r, uint16_t family, uint8_t command, uint16_t wanted)
{
    r->head = mnl_nlmsg_put_header(r->buffer);
    r->head->nlmsg_type = family;
    r->head->nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK;
    r->wanted = wanted;
    *(struct genlmsghdr *)mnl_nlmsg_put_extra_header(r->head, sizeof(struct genlmsghdr)) =
        (struct genlmsghdr){.cmd = command, .version = 1};
}

static int take_attribute(const struct nlattr *attribute, void *arg)
{
    struct request *r = arg;

    if (mnl_attr_get_type(attribute) == r->wanted)
        r->value = mnl_attr_get_payload_len(attribute) == sizeof(uint16_t) ? mnl_attr_get_u16(attribute)
                                                                           : mnl_attr_get_u32(attribute);
    return MNL_CB_OK;
}

static int take_answer(const struct nlmsghdr *answer, void *request)
{
    return mnl_attr_parse(answer, sizeof(struct genlmsghdr), take_attribute, request);
}

/* Below 0, with errno, if the kernel refuses. */
static int ask(struct request *r)
{
    struct mnl_socket *socket = mnl_socket_open2(NETLINK_GENERIC, SOCK_CLOEXEC);

    if (socket == NULL)
        return -1;
    int rc = mnl_socket_sendto(socket, r->head, r->head->nlmsg_len) < 0 ? MNL_CB_ERROR : MNL_CB_OK;
    while (rc == MNL_CB_OK) {
        ssize_t size = mnl_socket_recvfrom(socket, r->buffer, sizeof r->buffer);
        rc = size < 0 ? MNL_CB_ERROR : mnl_cb_run(r->buffer, (size_t)size, 0, 0, take_answer, r);
    }
    int why = errno;
    mnl_socket_close(socket);
    errno = why;
    return rc;
}

/* 0: the module is not loaded, or this is not the machine's first network namespace. */
static uint16_t find_family(void)
{
    struct request r;

    begin(&r, GENL_ID_CTRL, CTRL_CMD_GETFAMILY, CTRL_ATTR_FAMILY_ID);
    mnl_attr_put_strz(r.head, CTRL_ATTR_FAMILY_NAME, NBD_GENL_FAMILY_NAME);
    return ask(&r) < 0 ? 0 : (uint16_t)r.value;
}

/* The kernel of Debian 12 does not load it when asked for the family. */
static void load_module(void)
{
    char *const modprobe[] = {"/sbin/modprobe", "-q", "nbd", NULL}, *const no_variables[] = {NULL};
    pid_t pid;

    if (find_family() == 0 && posix_spawn(&pid, modprobe[0], NULL, NULL, modprobe, no_variables) == 0)
        waitpid(pid, NULL, 0);
}

bool kernel_device_open(const struct nbd_link *link, const char *id, char ret_path[DEVICE_PATH_MAX],
                        uint32_t *ret_index)
{
    struct request r;

    load_module();
    uint16_t family = find_family();
    if (family == 0)
        return false;
    begin(&r, family, NBD_CMD_CONNECT, NBD_ATTR_INDEX);
    mnl_attr_put_strz(r.head, NBD_ATTR_BACKEND_IDENTIFIER, id);
    mnl_attr_put_u64(r.head, NBD_ATTR_SIZE_BYTES, link->size);
    mnl_attr_put_u64(r.head, NBD_ATTR_BLOCK_SIZE_BYTES, DEVICE_BLOCK_BYTES);
    mnl_attr_put_u64(r.head, NBD_ATTR_DEAD_CONN_TIMEOUT, DEAD_CONNECTION_S);
    mnl_attr_put_u64(r.head, NBD_ATTR_TIMEOUT, 0);
    /* An answered write is durable, so the file system need not flush. */
    mnl_attr_put_u64(r.head, NBD_ATTR_SERVER_FLAGS, link->flags & ~(NBD_FLAG_SEND_FLUSH | NBD_FLAG_SEND_FUA));
    struct nlattr *sockets = mnl_attr_nest_start(r.head, NBD_ATTR_SOCKETS),
                  *item = mnl_attr_nest_start(r.head, NBD_SOCK_ITEM);
    mnl_attr_put_u32(r.head, NBD_SOCK_FD, (uint32_t)link->socket);
    mnl_attr_nest_end(r.head, item);
    mnl_attr_nest_end(r.head, sockets);
    share_must(ask(&r), "cannot connect an NBD device");
    *ret_index = r.value;
    snprintf(ret_path, DEVICE_PATH_MAX, "/dev/nbd%u", *ret_index);

    /* It stays open. Only then may its last close end it, since udev opens and closes every new device. */
    share_must(open(ret_path, O_RDONLY | O_CLOEXEC), "cannot open the NBD device");
    begin(&r, family, NBD_CMD_RECONFIGURE, NBD_ATTR_INDEX);
    mnl_attr_put_u32(r.head, NBD_ATTR_INDEX, *ret_index);
    mnl_attr_put_strz(r.head, NBD_ATTR_BACKEND_IDENTIFIER, id);
    mnl_attr_put_u64(r.head, NBD_ATTR_CLIENT_FLAGS, NBD_CFLAG_DISCONNECT_ON_CLOSE);
    share_must(ask(&r), "cannot configure the NBD device");
    return true;
}

void kernel_device_drop(uint32_t index)
{
    struct request r;

    begin(&r, find_family(), NBD_CMD_DISCONNECT, NBD_ATTR_INDEX);
    mnl_attr_put_u32(r.head, NBD_ATTR_INDEX, index);
    ask(&r);
}

static bool has_backend(const char *path, const char *id)
{
    char backend[64] = "";
    int file = open(path, O_RDONLY | O_CLOEXEC);

    if (file < 0)
        return false;
    bool is_same = read(file, backend, sizeof backend - 1) > 0 && strncmp(backend, id, strlen(id)) == 0;
    close(file);
    return is_same;
}

void kernel_device_drop_old(const char *id)
{
    glob_t found = {0};

    glob(DEVICES "*/backend", GLOB_NOSORT, NULL,
         &found); /* NOLINT(concurrency-mt-unsafe): there is one thread. */
    for (size_t i = 0; i < found.gl_pathc; i++)
        if (has_backend(found.gl_pathv[i], id))
            kernel_device_drop((uint32_t)strtoul(found.gl_pathv[i] + strlen(DEVICES), NULL, 10));
    globfree(&found);
}
