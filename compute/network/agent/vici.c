/* See vici.h. A packet is a 32-bit length, a type, a name if the type has one, and a message. */
#include "compute/network/agent/vici.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

enum packet { REQUEST = 0, RESPONSE = 1, EVENT_REGISTER = 3, EVENT_CONFIRM = 5, EVENT = 7 };
enum element { SECTION_START = 1, SECTION_END, KEY_VALUE, LIST_START, LIST_ITEM, LIST_END };

/* --- Messages. --- */

static void put_byte(struct text *out, size_t value)
{
    uint8_t byte = (uint8_t)value;

    text_add(out, slice_of(&byte, 1));
}

static void put_named(struct text *out, int type, const char *name)
{
    out->failed |= strlen(name) > UINT8_MAX;
    put_byte(out, (size_t)type);
    put_byte(out, strlen(name));
    text_add(out, slice_str(name));
}

static void put_value(struct text *out, const json_t *value)
{
    size_t size = json_string_length(value);

    out->failed |= !json_is_string(value) || size > UINT16_MAX;
    put_byte(out, size >> 8);
    put_byte(out, size);
    if (size)
        text_add(out, slice_of(json_string_value(value), size));
}

void vici_encode(const json_t *message, struct text *out) // NOLINT(misc-no-recursion): we build the messages.
{
    const char *name;
    json_t *value;

    json_object_foreach((json_t *)message, name, value) {
        if (json_is_object(value)) {
            put_named(out, SECTION_START, name);
            vici_encode(value, out);
            put_byte(out, SECTION_END);
        } else if (json_is_array(value)) {
            put_named(out, LIST_START, name);
            for (size_t i = 0; i < json_array_size(value); i++) {
                put_byte(out, LIST_ITEM);
                put_value(out, json_array_get(value, i));
            }
            put_byte(out, LIST_END);
        } else {
            put_named(out, KEY_VALUE, name);
            put_value(out, value);
        }
    }
}

/* Takes bytes that follow their length, which is 'width' bytes wide. */
static bool take(struct slice *rest, size_t width, struct slice *ret)
{
    if (rest->size < width)
        return false;
    size_t size = width == 1 ? rest->data[0] : (size_t)rest->data[0] << 8 | rest->data[1];
    if (rest->size - width < size)
        return false;
    *ret = slice_of(rest->data + width, size);
    *rest = slice_from(*rest, width + size);
    return true;
}

static json_t *take_value(struct slice *rest)
{
    struct slice value;

    return take(rest, 2, &value) ? json_stringn_nocheck((const char *)value.data, value.size) : NULL;
}

static bool decode_element(struct slice *rest, json_t *open[VICI_DEPTH_MAX], int *depth)
{
    json_t *parent = open[*depth];
    uint8_t type = rest->data[0];
    char key[UINT8_MAX + 1];
    struct slice name;

    *rest = slice_from(*rest, 1);
    if (type == (json_is_array(parent) ? LIST_END : SECTION_END))
        return --*depth >= 0;
    if (json_is_array(parent))
        return type == LIST_ITEM && json_array_append_new(parent, take_value(rest)) == 0;
    if ((type != KEY_VALUE && type != SECTION_START && type != LIST_START) || !take(rest, 1, &name))
        return false;
    snprintf(key, sizeof key, "%.*s", SLICE_ARG(name));
    if (type == KEY_VALUE)
        return json_object_set_new_nocheck(parent, key, take_value(rest)) == 0;
    if (++*depth == VICI_DEPTH_MAX)
        return false;
    open[*depth] = type == LIST_START ? json_array() : json_object();
    return json_object_set_new_nocheck(parent, key, open[*depth]) == 0;
}

json_t *vici_decode(struct slice bytes)
{
    json_t *open[VICI_DEPTH_MAX] = {json_object()};
    bool good = open[0] != NULL;
    int depth = 0;

    while (good && bytes.size)
        good = decode_element(&bytes, open, &depth);
    if (good && depth == 0)
        return open[0];
    json_decref(open[0]);
    return NULL;
}

/* --- The socket. --- */

int vici_connect(const char *directory, int *ret_fd)
{
    const struct timeval wait = {.tv_sec = VICI_WAIT_S};
    struct sockaddr_un to = {.sun_family = AF_UNIX};
    int at = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);

    if (at < 0)
        return -errno;
    /* The directory's own path may be longer than a socket's can be. */
    snprintf(to.sun_path, sizeof to.sun_path, "/proc/self/fd/%d/" VICI_SOCKET, at);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool connected = fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof wait) == 0 &&
                     setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &wait, sizeof wait) == 0 &&
                     connect(fd, (struct sockaddr *)&to, sizeof to) == 0;
    int rc = connected ? 0 : -errno;
    close(at);
    if (connected)
        *ret_fd = fd;
    else if (fd >= 0)
        close(fd);
    return rc;
}

static int transfer(int fd, void *data, size_t size, bool sending)
{
    for (size_t done = 0; done < size;) {
        char *at = (char *)data + done;
        ssize_t n = sending ? send(fd, at, size - done, MSG_NOSIGNAL) : recv(fd, at, size - done, 0);
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            return n < 0 && errno == EAGAIN ? -ETIMEDOUT : -E_CLOSED;
        done += (size_t)n;
    }
    return 0;
}

static int send_packet(int fd, enum packet type, const char *name, const json_t *message)
{
    struct text packet = {.limit = VICI_PACKET_MAX};

    put_named(&packet, (int)type, name);
    vici_encode(message, &packet);
    uint32_t size = htonl((uint32_t)packet.size);
    int rc = packet.failed ? -E_LIMIT : transfer(fd, &size, sizeof size, true);
    if (rc == 0)
        rc = transfer(fd, packet.data, packet.size, true);
    if (packet.data)
        OPENSSL_cleanse(packet.data, packet.size); /* It may hold a key. */
    text_done(&packet);
    return rc;
}

/* Returns the packet's type, or an error. */
static int receive_packet(int fd, json_t **ret_message)
{
    uint32_t size;
    int rc = transfer(fd, &size, sizeof size, false);

    if (rc)
        return rc;
    size = ntohl(size);
    if (size == 0 || size > VICI_PACKET_MAX)
        return -EBADMSG;
    uint8_t *packet = calloc(1, size);
    if (!packet)
        return -ENOMEM;
    rc = transfer(fd, packet, size, false);
    if (rc == 0) {
        struct slice rest = slice_of(packet + 1, size - 1), name;
        *ret_message = packet[0] != EVENT || take(&rest, 1, &name) ? vici_decode(rest) : NULL;
        rc = *ret_message ? packet[0] : -EBADMSG;
    }
    free(packet);
    return rc;
}

/* Sends a packet and reads up to its answer. Events on the way go to 'events', if that is not NULL. */
static int exchange(int fd, enum packet type, const char *name, const json_t *request, json_t *events,
                    json_t **ret_reply)
{
    int rc = send_packet(fd, type, name, request);

    for (int count = 0; rc == 0 && count < VICI_EVENTS_MAX; count++) {
        json_t *message = NULL;
        int got = receive_packet(fd, &message);
        if (got == EVENT) {
            json_array_append_new(events, message);
            continue;
        }
        if (got == RESPONSE && ret_reply)
            *ret_reply = message;
        else
            json_decref(message);
        if (got < 0)
            return got;
        return got == (type == REQUEST ? RESPONSE : EVENT_CONFIRM) ? 0 : -EPROTO;
    }
    return rc ? rc : -E_LIMIT;
}

int vici_call(int fd, const char *command, json_t *request, json_t **ret_reply, struct error *err)
{
    json_t *reply = NULL;
    int rc = request ? exchange(fd, REQUEST, command, request, NULL, &reply) : -ENOMEM;

    json_decref(request);
    if (rc)
        return error_set(err, rc, "no answer to %s: %s", command, error_text(rc));
    const char *success = json_string_value(json_object_get(reply, "success"));
    const char *why = json_string_value(json_object_get(reply, "errmsg"));
    if (success && strcmp(success, "yes") != 0)
        rc = error_set(err, -EINVAL, "%s failed: %s", command, why ? why : "no reason given");
    if (rc == 0 && ret_reply)
        *ret_reply = reply;
    else
        json_decref(reply);
    return rc;
}

int vici_list(int fd, const char *command, const char *event, json_t **ret_events, struct error *err)
{
    json_t *events = json_array();
    int rc = events ? exchange(fd, EVENT_REGISTER, event, NULL, NULL, NULL) : -ENOMEM;

    if (rc == 0)
        rc = exchange(fd, REQUEST, command, NULL, events, NULL);
    if (rc) {
        json_decref(events);
        return error_set(err, rc, "no answer to %s: %s", command, error_text(rc));
    }
    *ret_events = events;
    return 0;
}
