// glibc's <netinet/tcp.h> lacks the newer fields of tcp_info, and cannot be included beside the kernel's header.
#include "CConcordLinux.h"

#include <linux/sockios.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

uint32_t concord_round_trip_us(int descriptor) {
    struct tcp_info info = {0};
    socklen_t size = sizeof info;
    return getsockopt(descriptor, IPPROTO_TCP, TCP_INFO, &info, &size) < 0 ? 0 : info.tcpi_rtt;
}

struct concord_send_queue concord_read_send_queue(int descriptor) {
    struct tcp_info info = {0};
    socklen_t size = sizeof info;
    int bytes;
    if (ioctl(descriptor, SIOCOUTQ, &bytes) < 0 || bytes == 0
        || getsockopt(descriptor, IPPROTO_TCP, TCP_INFO, &info, &size) < 0 || info.tcpi_min_rtt == 0)
        return (struct concord_send_queue){0};
    return (struct concord_send_queue){(uint32_t)bytes, info.tcpi_notsent_bytes, info.tcpi_min_rtt};
}

struct concord_delivery concord_read_delivery(int descriptor) {
    struct tcp_info info = {0};
    socklen_t size = sizeof info;
    if (getsockopt(descriptor, IPPROTO_TCP, TCP_INFO, &info, &size) < 0) return (struct concord_delivery){0};
    return (struct concord_delivery){
        info.tcpi_bytes_acked, info.tcpi_data_segs_out, info.tcpi_total_retrans, info.tcpi_dsack_dups};
}
