/* Preloaded into a node: once the file $STEPPED_CLOCK holds a time in nanoseconds, the node's monotonic clock shows that time. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <poll.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { NANOS_PER_SECOND = 1000000000, SYSCALL_ARGUMENTS = 6, FUTEX_OPERATION = 1, FUTEX_DEADLINE = 3 };
/* A real shard reads the clock every few microseconds. A wait must be long enough for the benchmark to see the thread asleep. */
enum { NANOS_PER_READING = 1000, WAIT_NANOS_MIN = 5000000 };

static const volatile int64_t *stepped_nanos;
static int (*real_clock_gettime)(clockid_t, struct timespec *);
static int (*real_clock_nanosleep)(clockid_t, int, const struct timespec *, struct timespec *);
static int (*real_ppoll)(struct pollfd *, nfds_t, const struct timespec *, const sigset_t *);
static long (*real_syscall)(long, ...);

[[gnu::constructor]] static void map_clock()
{
    int file = open(getenv("STEPPED_CLOCK"), O_RDONLY);
    stepped_nanos = mmap(nullptr, sizeof *stepped_nanos, PROT_READ, MAP_SHARED, file, 0);
    if (stepped_nanos == MAP_FAILED)
        abort();
    close(file);
    real_clock_gettime = dlsym(RTLD_NEXT, "clock_gettime");
    real_clock_nanosleep = dlsym(RTLD_NEXT, "clock_nanosleep");
    real_ppoll = dlsym(RTLD_NEXT, "ppoll");
    real_syscall = dlsym(RTLD_NEXT, "syscall");
}

static int64_t to_nanos(const struct timespec *time)
{
    return time->tv_sec * NANOS_PER_SECOND + time->tv_nsec;
}

static struct timespec from_nanos(int64_t nanos)
{
    return (struct timespec){nanos / NANOS_PER_SECOND, nanos % NANOS_PER_SECOND};
}

/* Each reading adds a little time, so that time slices end, and so does a loop that waits for the clock to move. */
static int64_t read_stepped_clock()
{
    static _Atomic int64_t readings;
    return *stepped_nanos + ++readings * NANOS_PER_READING;
}

int clock_gettime(clockid_t clock, struct timespec *now)
{
    if (clock != CLOCK_MONOTONIC || *stepped_nanos == 0)
        return real_clock_gettime(clock, now);
    *now = from_nanos(read_stepped_clock());
    return 0;
}

/* A thread that sleeps between its periodic checks goes by the stepped clock too. */
int clock_nanosleep(clockid_t clock, int flags, const struct timespec *duration, struct timespec *remaining)
{
    int is_stepped = flags == 0 && *stepped_nanos != 0;
    int64_t end = *stepped_nanos + to_nanos(duration);
    int error;
    do
        error = real_clock_nanosleep(clock, flags, duration, is_stepped ? nullptr : remaining);
    while (is_stepped && *stepped_nanos < end);
    return error;
}

/* A shard whose next timer is nearly due would otherwise spin until the next step. */
int ppoll(struct pollfd *files, nfds_t count, const struct timespec *timeout, const sigset_t *signals)
{
    struct timespec least = from_nanos(WAIT_NANOS_MIN);
    int is_short = *stepped_nanos != 0 && timeout && to_nanos(timeout) < WAIT_NANOS_MIN;
    return real_ppoll(files, count, is_short ? &least : timeout, signals);
}

/* Rust gives a futex an absolute deadline. This converts it to the kernel's clock, by which it would already have passed. */
long syscall(long number, ...)
{
    long arguments[SYSCALL_ARGUMENTS];
    va_list list;
    va_start(list, number);
    for (int index = 0; index < SYSCALL_ARGUMENTS; index++)
        arguments[index] = va_arg(list, long);
    va_end(list);

    struct timespec now, deadline;
    int is_wait = number == SYS_futex && (int)arguments[FUTEX_OPERATION] == FUTEX_WAIT_BITSET_PRIVATE;
    if (is_wait && arguments[FUTEX_DEADLINE] && *stepped_nanos != 0) {
        int64_t remaining = to_nanos((const struct timespec *)arguments[FUTEX_DEADLINE]) - read_stepped_clock();
        real_clock_gettime(CLOCK_MONOTONIC, &now);
        deadline = from_nanos(to_nanos(&now) + remaining);
        arguments[FUTEX_DEADLINE] = (long)&deadline;
    }
    return real_syscall(number, arguments[0], arguments[1], arguments[2], arguments[3], arguments[4], arguments[5]);
}
