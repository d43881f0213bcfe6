/* Starting the threads of event loops and workers. */
#ifndef BASE_THREAD_H
#define BASE_THREAD_H

#include <pthread.h>

/* Like pthread_create(), with a negative errno. The thread leaves signals to the control loop, except those of
 * its own faults. */
int thread_start(pthread_t *ret_thread, const pthread_attr_t *attr, void *(*fn)(void *), void *arg);

#endif
