/* A volume in memory whose writes have a latency, a bandwidth and a limit of operations. It has no volatile cache, and reads are not
 * delayed. It is served by FUSE as the file MOUNT_POINT/volume, for a loop device, and exits when that file is no longer in use.
 *
 * Usage: slow_volume MOUNT_POINT BYTES, with a `struct control` as the standard input. It prints a line when it is mounted. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include "sparse_bytes.h"
#include "timing.h"

enum { TRANSFER_BYTES_MAX = 1 << 20, PENDING_MAX = 4096, VOLUME_NODE = 2, CACHE_SECONDS = 86400 };
/* As on Amazon's EBS, a larger write counts as several operations. */
enum { OPERATION_BYTES = 256 << 10 };
/* A volume that has been idle may exceed its limits by the work of this time. */
static const double BURST_SECONDS = 0.005;

/* Shared with `_Control` in slow_volume.py, which sets the limits and reads the counters. */
struct control {
    double latency_seconds, bytes_per_second, operations_per_second, delayed_share, delay_seconds_max;
    uint64_t written_operations, written_bytes;
};

struct pending_write {
    double due;
    uint64_t request;
    uint32_t bytes;
};

static volatile struct control *control;
static int fuse;
static struct page **pages;
static uint64_t volume_bytes;
static struct pending_write pending[PENDING_MAX];
static size_t pending_count;
/* When each limit has paid for all writes so far. */
static double bandwidth_free_at, operations_free_at;

static void reply(uint64_t request, int error, void *body, size_t bytes)
{
    struct fuse_out_header header = {.len = sizeof header + bytes, .error = -error, .unique = request};
    struct iovec parts[] = {{&header, sizeof header}, {body, bytes}};
    require(writev(fuse, parts, 2) >= 0 || errno == ENOENT, "reply");
}

static double later(double one, double other)
{
    return one > other ? one : other;
}

/* Charges a write to the limits and the counters, and returns when it is complete. */
static double schedule_write(uint32_t bytes)
{
    double arrival = now();
    uint32_t operations = (bytes + OPERATION_BYTES - 1) / OPERATION_BYTES;
    control->written_operations += operations;
    control->written_bytes += bytes;
    bandwidth_free_at = later(bandwidth_free_at, arrival - BURST_SECONDS) + bytes / control->bytes_per_second;
    operations_free_at = later(operations_free_at, arrival - BURST_SECONDS) + operations / control->operations_per_second;
    double admitted = later(arrival, later(bandwidth_free_at, operations_free_at));
    double delay = drand48() < control->delayed_share ? drand48() * control->delay_seconds_max : 0;
    return admitted + control->latency_seconds + delay;
}

static void begin_write(uint64_t request, const struct fuse_write_in *range)
{
    require(pending_count < PENDING_MAX && range->offset + range->size <= volume_bytes, "write");
    pending[pending_count++] = (struct pending_write){schedule_write(range->size), request, range->size};
    write_sparse(pages, range->offset, (const char *)(range + 1), range->size);
}

/* Returns when the next write is due. */
static double complete_due_writes()
{
    double time = now();
    double next_due = INFINITY;
    size_t remaining = 0;
    for (size_t index = 0; index < pending_count; index++) {
        struct pending_write write = pending[index];
        if (write.due <= time) {
            struct fuse_write_out out = {.size = write.bytes};
            reply(write.request, 0, &out, sizeof out);
        } else {
            pending[remaining++] = write;
            next_due = write.due < next_due ? write.due : next_due;
        }
    }
    pending_count = remaining;
    return next_due;
}

static struct fuse_attr attributes(uint64_t node)
{
    uint32_t mode = node == FUSE_ROOT_ID ? S_IFDIR | 0700 : S_IFREG | 0600;
    return (struct fuse_attr){.ino = node, .size = volume_bytes, .nlink = 1, .blksize = PAGE_BYTES, .mode = mode};
}

static void serve(const struct fuse_in_header *header)
{
    uint64_t request = header->unique;
    const void *body = header + 1;
    switch (header->opcode) {
    case FUSE_INIT: {
        struct fuse_init_out out = {
            .major = 7,
            .minor = 31,
            .flags = FUSE_ASYNC_DIO | FUSE_BIG_WRITES | FUSE_MAX_PAGES,
            .max_background = PENDING_MAX,
            .congestion_threshold = PENDING_MAX,
            .max_write = TRANSFER_BYTES_MAX,
            .max_pages = TRANSFER_BYTES_MAX / PAGE_BYTES,
        };
        reply(request, 0, &out, sizeof out);
        break;
    }
    case FUSE_LOOKUP: {
        struct fuse_entry_out out = {
            .nodeid = VOLUME_NODE, .entry_valid = CACHE_SECONDS, .attr_valid = CACHE_SECONDS, .attr = attributes(VOLUME_NODE)};
        reply(request, 0, &out, sizeof out);
        break;
    }
    case FUSE_GETATTR:
    case FUSE_SETATTR: {
        struct fuse_attr_out out = {.attr_valid = CACHE_SECONDS, .attr = attributes(header->nodeid)};
        reply(request, 0, &out, sizeof out);
        break;
    }
    case FUSE_OPEN: {
        struct fuse_open_out out = {.open_flags = FOPEN_DIRECT_IO};
        reply(request, 0, &out, sizeof out);
        break;
    }
    case FUSE_READ: {
        const struct fuse_read_in *range = body;
        static char data[TRANSFER_BYTES_MAX];
        uint32_t bytes = range->offset + range->size <= volume_bytes ? range->size : 0;
        read_sparse(pages, range->offset, data, bytes);
        reply(request, 0, data, bytes);
        break;
    }
    case FUSE_WRITE:
        begin_write(request, body);
        break;
    case FUSE_FORGET:
    case FUSE_BATCH_FORGET:
    case FUSE_INTERRUPT:
        break;
    case FUSE_RELEASE:
    case FUSE_DESTROY:
        reply(request, 0, nullptr, 0);
        break;
    default:
        reply(request, ENOSYS, nullptr, 0);
    }
}

static void mount_fuse(const char *mount_point)
{
    fuse = open("/dev/fuse", O_RDWR | O_NONBLOCK);
    require(fuse >= 0, "/dev/fuse");
    char options[80];
    snprintf(options, sizeof options, "fd=%d,rootmode=40000,user_id=0,group_id=0", fuse);
    require(mount("slow-volume", mount_point, "fuse", 0, options) == 0, "mount");
}

/* The last process of a mount namespace unmounts its file systems as it exits. This one would then wait for itself, for ever. */
static void leave_all_mounts()
{
    require(unshare(CLONE_NEWNS) == 0, "unshare");
    require(mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == 0, "making the mounts private");
    require(umount2("/", MNT_DETACH) == 0, "detaching the mounts");
}

int main(int count, char **arguments)
{
    require(count == 3, "usage: slow_volume MOUNT_POINT BYTES");
    volume_bytes = strtoull(arguments[2], nullptr, 10);
    control = mmap(nullptr, sizeof *control, PROT_READ | PROT_WRITE, MAP_SHARED, STDIN_FILENO, 0);
    pages = calloc(volume_bytes / PAGE_BYTES + 1, sizeof *pages);
    require(control != MAP_FAILED && pages, "mapping memory");
    srand48(getpid());
    wake_up_on_time();
    mount_fuse(arguments[1]);
    leave_all_mounts();
    puts("mounted");
    fflush(stdout);

    static _Alignas(struct fuse_in_header) char request[TRANSFER_BYTES_MAX + PAGE_BYTES];
    for (;;) {
        double next_due = complete_due_writes();
        if (read(fuse, request, sizeof request) >= 0) {
            serve((const void *)request);
        } else if (errno == ENODEV) {
            return 0;
        } else {
            require(errno == EAGAIN || errno == ENOENT, "read");
            wait_for_input(fuse, next_due);
        }
    }
}
