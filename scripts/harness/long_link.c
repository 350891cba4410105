/* Returns each IPv4 packet of a TUN device after a delay, with its source and its destination swapped. That changes no checksum.
 *
 * Usage: long_link SECONDS, with the device as the standard input. Each packet begins with a virtio header. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/virtio_net.h>
#include <netinet/ip.h>
#include <stddef.h>
#include <string.h>
#include <unistd.h>

#include "timing.h"

enum { DEVICE = STDIN_FILENO, HEADER_BYTES = sizeof(struct virtio_net_hdr), ADDRESS_BYTES = 4 };

struct packet {
    struct packet *next;
    double due;
    ssize_t bytes;
    char data[HEADER_BYTES + IP_MAXPACKET];
};

/* The packets on the link in their order, and buffers to reuse. */
static struct packet *oldest, *newest, *unused;

static void swap_addresses(struct packet *packet)
{
    char *source = packet->data + HEADER_BYTES + offsetof(struct iphdr, saddr);
    char *destination = packet->data + HEADER_BYTES + offsetof(struct iphdr, daddr);
    char former_source[ADDRESS_BYTES];
    memcpy(former_source, source, ADDRESS_BYTES);
    memcpy(source, destination, ADDRESS_BYTES);
    memcpy(destination, former_source, ADDRESS_BYTES);
}

/* Returns whether the device had a packet. */
static bool receive(double delay)
{
    if (!unused)
        unused = calloc(1, sizeof *unused);
    require(unused, "calloc");
    struct packet *packet = unused;
    packet->bytes = read(DEVICE, packet->data, sizeof packet->data);
    if (packet->bytes < 0) {
        require(errno == EAGAIN, "read");
        return false;
    }
    unused = packet->next;
    packet->next = nullptr;
    packet->due = now() + delay;
    swap_addresses(packet);
    if (oldest)
        newest->next = packet;
    else
        oldest = packet;
    newest = packet;
    return true;
}

static void deliver_due_packets()
{
    while (oldest && oldest->due <= now()) {
        struct packet *packet = oldest;
        require(write(DEVICE, packet->data, packet->bytes) == packet->bytes, "write");
        oldest = packet->next;
        packet->next = unused;
        unused = packet;
    }
}

int main(int count, char **arguments)
{
    require(count == 2, "usage: long_link SECONDS");
    double delay = strtod(arguments[1], nullptr);
    require(fcntl(DEVICE, F_SETFL, O_NONBLOCK) == 0, "fcntl");
    wake_up_on_time();
    for (;;) {
        deliver_due_packets();
        if (!receive(delay))
            wait_for_input(DEVICE, oldest ? oldest->due : INFINITY);
    }
}
