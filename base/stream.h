/* Whole messages on a blocking stream socket, for workers and helper processes. */
#ifndef BASE_STREAM_H
#define BASE_STREAM_H

#include <stdbool.h>
#include <stddef.h>

/* False: the other side has ended, or the socket's time-out has passed. */
bool stream_send(int fd, const void *data, size_t size);
bool stream_receive(int fd, void *data, size_t size);

#endif
