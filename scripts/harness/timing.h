/* What the simulated volume and the simulated link share. Times are seconds of the monotonic clock. */
#include <math.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <time.h>

static inline void require(bool has_succeeded, const char *step)
{
    if (!has_succeeded) {
        perror(step);
        exit(1);
    }
}

static inline double now()
{
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

/* A real device does not wait for a core. Without the right to this priority, the simulation is only less exact. */
static inline void wake_up_on_time()
{
    prctl(PR_SET_TIMERSLACK, 1);
    sched_setscheduler(0, SCHED_FIFO, &(struct sched_param){.sched_priority = 1});
}

/* The deadline may be INFINITY. A negative descriptor has no input. */
static inline void wait_for_input(int descriptor, double deadline)
{
    struct pollfd input = {.fd = descriptor, .events = POLLIN};
    double seconds = deadline - now();
    if (isinf(seconds)) {
        ppoll(&input, 1, nullptr, nullptr);
    } else if (seconds > 0) {
        time_t whole_seconds = seconds;
        struct timespec timeout = {whole_seconds, (seconds - whole_seconds) * 1e9};
        ppoll(&input, 1, &timeout, nullptr);
    }
}
