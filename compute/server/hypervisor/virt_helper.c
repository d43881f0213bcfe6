/* The only file that calls libvirt's library. See virt.h.
 *
 * Each connection has a thread to itself, and none to the own daemon has a keep-alive: libvirt 9 uses a stale stack
 * frame when a thread that waits for a reply is woken by another thread or by a timer. */
#include "compute/server/hypervisor/virt_helper.h"

#include <assert.h>
#include <libvirt/libvirt-qemu.h>
#include <libvirt/libvirt.h>
#include <libvirt/virterror.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "compute/server/hypervisor/virt.h"

enum { KEEPALIVE_S = 5, KEEPALIVE_COUNT = 6, SUBSCRIPTIONS = 4 };

struct session {
    int fd;
    virConnectPtr connection;
    virDomainPtr domain;
    int subscription[SUBSCRIPTIONS];
    uint32_t subscriptions;
    bool told_of_close;
};

struct call {
    uint64_t number;
    const char *text, *more;
    struct virt_frame reply;
    char *reply_text, *message;
};

/* Any further call of the library would clear it. */
static void keep_error(struct call *call)
{
    virErrorPtr last = virGetLastError();

    if (!last || call->message)
        return;
    call->reply.error = last->code;
    call->message = strdup(last->message ? last->message : "");
}

/* --- Events, in the library's event loop. The mark is passed in place of a pointer, so it cannot dangle. --- */

static void tell(enum virt_news_kind kind, virDomainPtr domain, void *mark)
{
    struct virt_news news = {.kind = kind, .mark = (uintptr_t)mark};

    if (!domain || virDomainGetUUIDString(domain, news.id) == 0)
        send(VIRT_NEWS_FD, &news, sizeof news, MSG_NOSIGNAL);
}

static int on_life(virConnectPtr c, virDomainPtr domain, int event, int detail, void *mark)
{
    (void)c, (void)event, (void)detail;
    tell(NEWS_LIFE, domain, mark);
    return 0;
}

static void on_reboot(virConnectPtr c, virDomainPtr domain, void *mark)
{
    (void)c;
    tell(NEWS_REBOOT, domain, mark);
}

static void on_device(virConnectPtr c, virDomainPtr domain, const char *alias, void *mark)
{
    (void)c, (void)alias;
    tell(NEWS_DEVICE, domain, mark);
}

static void on_close(virConnectPtr c, int reason, void *mark)
{
    (void)c, (void)reason;
    tell(NEWS_CLOSED, NULL, mark);
}

static int subscribe(struct session *s, uint64_t number)
{
    static const struct {
        int id;
        void (*fn)(void);
    } events[SUBSCRIPTIONS] = {
        {VIR_DOMAIN_EVENT_ID_LIFECYCLE, (void (*)(void))on_life},
        {VIR_DOMAIN_EVENT_ID_REBOOT, (void (*)(void))on_reboot},
        {VIR_DOMAIN_EVENT_ID_DEVICE_REMOVED, (void (*)(void))on_device},
        {VIR_DOMAIN_EVENT_ID_DEVICE_REMOVAL_FAILED, (void (*)(void))on_device},
    };
    void *mark;

    static_assert(sizeof mark == sizeof number, "a mark travels as a pointer");
    memcpy(&mark, &number, sizeof mark);
    for (; s->subscriptions < SUBSCRIPTIONS; s->subscriptions++) {
        int id = virConnectDomainEventRegisterAny(
            s->connection, NULL, events[s->subscriptions].id,
            (virConnectDomainEventGenericCallback)events[s->subscriptions].fn, mark, NULL);
        if (id < 0)
            return -1;
        s->subscription[s->subscriptions] = id;
    }
    s->told_of_close = virConnectRegisterCloseCallback(s->connection, on_close, mark, NULL) == 0;
    return s->told_of_close ? 0 : -1;
}

static void *run_events(void *unused)
{
    (void)unused;
    while (virEventRunDefaultImpl() >= 0)
        ;
    _exit(1);
}

/* --- Calls that are more than one of the library's. --- */

static int list(const struct session *s, struct call *call)
{
    virDomainPtr *domains = NULL;
    int count = virConnectListAllDomains(s->connection, &domains, 0);

    if (count < 0)
        return -1;
    call->reply_text = calloc((size_t)count + 1, UUID_TEXT_MAX);
    int rc = call->reply_text ? 0 : -1;
    for (size_t i = 0; i < (size_t)count; i++) {
        if (rc == 0 && (rc = virDomainGetUUIDString(domains[i], call->reply_text + i * UUID_TEXT_MAX)) == 0)
            call->reply_text[(i + 1) * UUID_TEXT_MAX - 1] = '\n';
        virDomainFree(domains[i]);
    }
    free(domains);
    return rc == 0 ? count : -1;
}

static int choose(struct session *s, struct call *call, virDomainPtr domain)
{
    if (!domain) {
        keep_error(call);
        return -1;
    }
    if (s->domain)
        virDomainFree(s->domain);
    s->domain = domain;
    return 0;
}

static int get_stats(virDomainPtr domain, struct call *call)
{
    const unsigned what = VIR_DOMAIN_STATS_CPU_TOTAL | VIR_DOMAIN_STATS_BALLOON | VIR_DOMAIN_STATS_INTERFACE |
                          VIR_DOMAIN_STATS_BLOCK;
    virDomainStatsRecordPtr *records = NULL;
    size_t size;

    if (virDomainListGetStats((virDomainPtr[]){domain, NULL}, what, &records,
                              VIR_CONNECT_GET_ALL_DOMAINS_STATS_NOWAIT) < 0)
        return -1;
    FILE *out = open_memstream(&call->reply_text, &size);
    for (int i = 0; out && records && records[0] && i < records[0]->nparams; i++) {
        const virTypedParameter *p = &records[0]->params[i];

        if (p->type == VIR_TYPED_PARAM_ULLONG)
            fprintf(out, "%s=%llu\n", p->field, p->value.ul);
        else if (p->type == VIR_TYPED_PARAM_STRING)
            fprintf(out, "%s=%s\n", p->field, p->value.s);
    }
    virDomainStatsRecordListFree(records);
    return out && fclose(out) == 0 ? 0 : -1;
}

static int get_state(virDomainPtr domain, struct call *call)
{
    int state = 0, reason = 0, rc = virDomainGetState(domain, &state, &reason, 0);

    call->reply.value[0] = state;
    call->reply.value[1] = reason;
    return rc;
}

static int get_job(virDomainPtr domain, struct call *call)
{
    virDomainJobInfo job = {0};
    int rc = virDomainGetJobInfo(domain, &job);

    call->reply.value[0] = job.type;
    call->reply.value[1] = (int64_t)job.memTotal;
    call->reply.value[2] = (int64_t)job.memProcessed;
    call->reply.value[3] = (int64_t)job.memRemaining;
    return rc;
}

static int get_version(const struct session *s, struct call *call)
{
    unsigned long version = 0;
    int rc = virConnectGetVersion(s->connection, &version);

    call->reply.value[0] = (int64_t)version;
    return rc;
}

static int migrate(virDomainPtr domain, struct call *call)
{
    virConnectPtr there = virConnectOpen(call->text);
    virTypedParameterPtr params = NULL;
    virDomainPtr arrived = NULL;
    int count = 0, max = 0;

    if (!there)
        return -1;
    /* Nothing else would notice a target that has lost power. */
    virConnectSetKeepAlive(there, KEEPALIVE_S, KEEPALIVE_COUNT);
    if (virTypedParamsAddString(&params, &count, &max, VIR_MIGRATE_PARAM_URI, call->more) == 0)
        arrived = virDomainMigrate3(domain, there, params, (unsigned)count, (unsigned)call->number);
    if (arrived)
        virDomainFree(arrived);
    else
        keep_error(call);
    virTypedParamsFree(params, count);
    virConnectClose(there);
    return arrived ? 0 : -1;
}

static int give_text(struct call *call, char *text)
{
    call->reply_text = text;
    return text ? 0 : -1;
}

/* --- All calls. --- */

static int call_domain(virDomainPtr d, enum virt_op op, struct call *call)
{
    switch (op) {
    case VIRT_STATE:
        return get_state(d, call);
    case VIRT_JOB:
        return get_job(d, call);
    case VIRT_XML:
        return give_text(call, virDomainGetXMLDesc(d, 0));
    case VIRT_STATS:
        return get_stats(d, call);
    case VIRT_VCPUS:
        return virDomainGetVcpusFlags(d, VIR_DOMAIN_AFFECT_LIVE);
    case VIRT_CREATE:
        return virDomainCreate(d);
    case VIRT_DESTROY:
        return virDomainDestroy(d);
    case VIRT_SHUT_DOWN:
        return virDomainShutdownFlags(d, VIR_DOMAIN_SHUTDOWN_ACPI_POWER_BTN);
    case VIRT_REBOOT:
        return virDomainReboot(d, VIR_DOMAIN_REBOOT_ACPI_POWER_BTN);
    case VIRT_SUSPEND:
        return virDomainSuspend(d);
    case VIRT_RESUME:
        return virDomainResume(d);
    case VIRT_SAVE:
        return virDomainManagedSave(d, VIR_DOMAIN_SAVE_RUNNING);
    case VIRT_HAS_SAVED:
        return virDomainHasManagedSaveImage(d, 0);
    case VIRT_DROP_SAVED:
        return virDomainManagedSaveRemove(d, 0);
    case VIRT_UNDEFINE:
        return virDomainUndefineFlags(d, (unsigned)call->number);
    case VIRT_ATTACH:
        return virDomainAttachDeviceFlags(d, call->text, VIR_DOMAIN_AFFECT_LIVE);
    case VIRT_DETACH:
        return virDomainDetachDeviceAlias(d, call->text, VIR_DOMAIN_AFFECT_LIVE);
    case VIRT_RESIZE:
        return virDomainBlockResize(d, call->text, call->number, VIR_DOMAIN_BLOCK_RESIZE_BYTES);
    case VIRT_MONITOR:
        return virDomainQemuMonitorCommand(d, call->text, &call->reply_text,
                                           VIR_DOMAIN_QEMU_MONITOR_COMMAND_HMP);
    case VIRT_NMI:
        return virDomainInjectNMI(d, 0);
    case VIRT_AGENT_TIMEOUT:
        return virDomainAgentSetResponseTimeout(d, (int)call->number, 0);
    case VIRT_AGENT:
        return give_text(call, virDomainQemuAgentCommand(d, call->text, (int)call->number, 0));
    case VIRT_FREEZE:
        return virDomainFSFreeze(d, NULL, 0, 0);
    case VIRT_THAW:
        return virDomainFSThaw(d, NULL, 0, 0);
    case VIRT_PASSWORD:
        return virDomainSetUserPassword(d, call->text, call->more, 0);
    case VIRT_MIGRATE:
        return migrate(d, call);
    case VIRT_ABORT:
        return virDomainAbortJob(d);
    case VIRT_DOWNTIME:
        return virDomainMigrateSetMaxDowntime(d, call->number, 0);
    default:
        return -1;
    }
}

/* The library refuses a connection or a domain that is NULL. */
static int carry_out(struct session *s, enum virt_op op, struct call *call)
{
    switch (op) {
    case VIRT_OPEN:
        if (!s->connection)
            s->connection = virConnectOpen(call->text);
        return s->connection ? 0 : -1;
    case VIRT_LISTEN:
        return subscribe(s, call->number);
    case VIRT_VERSION:
        return get_version(s, call);
    case VIRT_LIST:
        return list(s, call);
    case VIRT_SAVED_XML:
        return give_text(
            call, virDomainSaveImageGetXMLDesc(s->connection, call->text, VIR_DOMAIN_SAVE_IMAGE_XML_SECURE));
    case VIRT_LOOK_UP:
        return choose(s, call, virDomainLookupByUUIDString(s->connection, call->text));
    case VIRT_DEFINE:
        return choose(s, call, virDomainDefineXML(s->connection, call->text));
    default:
        return call_domain(s->domain, op, call);
    }
}

static bool answer_one(struct session *s)
{
    struct virt_frame frame;
    char *texts[2];
    bool good = virt_frame_receive(s->fd, &frame, texts);

    if (good) {
        struct call call = {.number = (uint64_t)frame.value[0], .text = texts[0], .more = texts[1]};

        assert(call.text && call.more);
        call.reply.result = carry_out(s, frame.op, &call);
        assert(s->connection || !(s->domain || s->subscriptions || s->told_of_close));
        if (call.reply.result < 0)
            keep_error(&call);
        call.reply.alive = s->connection && virConnectIsAlive(s->connection) == 1;
        good = virt_frame_send(s->fd, call.reply, call.reply_text, call.message);
        free(call.reply_text);
        free(call.message);
    }
    free(texts[0]);
    free(texts[1]);
    return good;
}

static void *serve(void *arg)
{
    struct session *s = arg;

    while (answer_one(s))
        ;
    assert(s->subscriptions <= SUBSCRIPTIONS && (!s->told_of_close || s->subscriptions == SUBSCRIPTIONS));
    close(s->fd);
    if (s->told_of_close)
        virConnectUnregisterCloseCallback(s->connection, on_close);
    while (s->subscriptions) /* Each would keep the connection open. */
        virConnectDomainEventDeregisterAny(s->connection, s->subscription[--s->subscriptions]);
    if (s->domain)
        virDomainFree(s->domain);
    if (s->connection)
        virConnectClose(s->connection);
    free(s);
    return NULL;
}

/* --- The process. --- */

static void ignore_error(void *arg, virErrorPtr error)
{
    (void)arg, (void)error; /* Each call tells its own. */
}

/* -1: the node has ended. */
static int next_socket(void)
{
    union {
        struct cmsghdr header;
        char bytes[CMSG_SPACE(sizeof(int))];
    } rights;
    char byte;
    struct msghdr message = {.msg_iov = &(struct iovec){&byte, 1},
                             .msg_iovlen = 1,
                             .msg_control = &rights,
                             .msg_controllen = sizeof rights};
    int fd = -1;

    if (recvmsg(VIRT_CONTROL_FD, &message, MSG_CMSG_CLOEXEC) == 1 &&
        message.msg_controllen >= CMSG_LEN(sizeof fd))
        memcpy(&fd, rights.bytes + CMSG_LEN(0), sizeof fd);
    return fd;
}

static void start_thread(void *(*fn)(void *arg), void *arg)
{
    pthread_t thread;

    if (pthread_create(&thread, NULL, fn, arg) != 0)
        _exit(1);
    pthread_detach(thread);
}

void virt_helper_run(int argc, char **argv)
{
    if (argc != 2 || strcmp(argv[1], VIRT_HELPER_COMMAND) != 0)
        return;
    prctl(PR_SET_NAME, VIRT_HELPER_COMMAND);
    signal(SIGPIPE, SIG_IGN);
    signal(SIGTERM, SIG_IGN); /* A node that stops still has guests to migrate or shut down. */
    virSetErrorFunc(NULL, ignore_error);
    if (virEventRegisterDefaultImpl() != 0)
        _exit(1);
    start_thread(run_events, NULL);
    for (int fd; (fd = next_socket()) >= 0;) {
        struct session *s = calloc(1, sizeof *s);

        if (!s)
            _exit(1);
        s->fd = fd;
        start_thread(serve, s);
    }
    _exit(0);
}
