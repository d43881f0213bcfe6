/* See stream.h. */
#include "base/stream.h"

#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

bool stream_send(int fd, const void *data, size_t size)
{
    for (size_t done = 0; done < size;) {
        ssize_t sent = TEMP_FAILURE_RETRY(send(fd, (const char *)data + done, size - done, MSG_NOSIGNAL));

        if (sent <= 0)
            return false;
        done += (size_t)sent;
    }
    return true;
}

bool stream_receive(int fd, void *data, size_t size)
{
    for (size_t done = 0; done < size;) {
        ssize_t got = TEMP_FAILURE_RETRY(read(fd, (char *)data + done, size - done));

        if (got <= 0)
            return false;
        done += (size_t)got;
    }
    return true;
}
