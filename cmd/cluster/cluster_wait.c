/* See cluster_wait.h. */
#include "cmd/cluster/cluster_wait.h"

#include <signal.h>
#include <time.h>

#include "base/daemon.h"

static volatile sig_atomic_t caught;

static void on_signal(int number)
{
    caught = number;
}

void wait_catch_signals(void)
{
    static const int numbers[] = {SIGINT, SIGTERM, SIGHUP};
    struct sigaction action = {.sa_handler = on_signal, .sa_flags = (int)(SA_RESTART | SA_RESETHAND)};

    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
        if (signal(numbers[i], SIG_IGN) != SIG_IGN) /* As under nohup. */
            sigaction(numbers[i], &action, NULL);
}

int wait_signal(void)
{
    return caught;
}

int64_t wait_deadline(uint64_t seconds)
{
    return daemon_now_ms() + (int64_t)seconds * 1000;
}

bool wait_goes_on(int64_t deadline_ms)
{
    return !caught && daemon_now_ms() < deadline_ms;
}

void wait_pause(int64_t ms)
{
    nanosleep(&(struct timespec){.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000}, NULL);
}
