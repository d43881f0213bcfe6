/* radio A B MBIT MEAN_US: joins the tun devices A and B as a wireless link does, and loses nothing.
 * Each side waits a random time for the air, MEAN_US on average, and then sends up to TURN_US of what it has. */
#include <fcntl.h>
#include <linux/if_tun.h>
#include <math.h>
#include <net/if.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

enum { SLOTS = 1024, FRAME_BYTES = 1600, TURN_US = 4000, LEAST_WAIT_US = 200, IDLE_US = 100000 };

static struct side {
    int fd;
    unsigned first, last, batch;
    double due_us; /* 0: the side has nothing to send. */
    ssize_t sizes[SLOTS];
    char frames[SLOTS][FRAME_BYTES];
} sides[2];

static double now_us(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec * 1e6 + (double)now.tv_nsec / 1e3;
}

static void take_frames(struct side *side)
{
    while (side->last - side->first < SLOTS) {
        ssize_t size = read(side->fd, side->frames[side->last % SLOTS], FRAME_BYTES);

        if (size <= 0)
            return;
        side->sizes[side->last++ % SLOTS] = size;
    }
}

static void begin_turn(struct side *side, double mbit)
{
    double us = 0;

    while (side->first + side->batch != side->last && us < TURN_US)
        us += (double)side->sizes[(side->first + side->batch++) % SLOTS] * 8 / mbit;
    side->due_us += us;
}

static void finish_turn(struct side *side, int to)
{
    for (; side->batch > 0; side->batch--, side->first++)
        if (write(to, side->frames[side->first % SLOTS], (size_t)side->sizes[side->first % SLOTS]) < 0)
            continue; /* The other device is not up yet. */
    side->due_us = 0;
}

static void serve_side(struct side *side, int to, double mbit, double mean_us)
{
    take_frames(side);
    if (side->due_us > 0 && now_us() >= side->due_us && side->batch == 0)
        begin_turn(side, mbit);
    if (side->batch > 0 && now_us() >= side->due_us)
        finish_turn(side, to);
    if (side->due_us == 0 && side->first != side->last)
        side->due_us = now_us() + LEAST_WAIT_US - mean_us * log(1 - drand48());
}

int main(int argc, char **argv)
{
    if (argc != 5)
        return 2;
    for (int i = 0; i < 2; i++) {
        struct ifreq request = {.ifr_flags = IFF_TUN | IFF_NO_PI};

        snprintf(request.ifr_name, IFNAMSIZ, "%s", argv[1 + i]);
        sides[i].fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
        if (ioctl(sides[i].fd, TUNSETIFF, &request) != 0) {
            perror("radio: tun");
            return 1;
        }
    }
    for (double mbit = strtod(argv[3], NULL), mean_us = strtod(argv[4], NULL);;) {
        struct pollfd fds[2];
        double wait_us = IDLE_US;

        for (int i = 0; i < 2; i++) {
            serve_side(&sides[i], sides[!i].fd, mbit, mean_us);
            if (sides[i].due_us > 0)
                wait_us = fmin(wait_us, fmax(0, sides[i].due_us - now_us()));
            fds[i] = (struct pollfd){.fd = sides[i].fd, .events = sides[i].due_us > 0 ? 0 : POLLIN};
        }
        ppoll(fds, 2, &(struct timespec){.tv_nsec = (long)(wait_us * 1000)}, NULL);
    }
}
