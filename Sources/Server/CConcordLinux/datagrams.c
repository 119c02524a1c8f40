#define _GNU_SOURCE
#include "CConcordLinux.h"

#include <errno.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

// The sender of a datagram, and the local address that it was sent to. A socket that is bound to all addresses must
// reply from that one, or the sender discards the reply.
struct return_path {
    struct sockaddr_in6 sender;
    socklen_t sender_length;
    size_t control_length;
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(struct in6_pktinfo))];
};
_Static_assert(sizeof(struct return_path) <= sizeof(concord_return_path), "the opaque type is too small");

int concord_bind_datagrams(const uint8_t *address, int length) {
    struct sockaddr_storage storage;
    memcpy(&storage, address, (size_t)length);
    int descriptor = socket(storage.ss_family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (descriptor < 0) return -errno;
    int one = 1;
    if (storage.ss_family == AF_INET6) {
        // "::" also takes IPv4. The return path then holds IPv4-mapped addresses.
        int is_only = !IN6_IS_ADDR_UNSPECIFIED(&((struct sockaddr_in6 *)&storage)->sin6_addr);
        setsockopt(descriptor, IPPROTO_IPV6, IPV6_V6ONLY, &is_only, sizeof is_only);
        setsockopt(descriptor, IPPROTO_IPV6, IPV6_RECVPKTINFO, &one, sizeof one);
    } else {
        setsockopt(descriptor, IPPROTO_IP, IP_PKTINFO, &one, sizeof one);
    }
    if (bind(descriptor, (struct sockaddr *)&storage, (socklen_t)length) == 0) return descriptor;
    int error = errno;
    close(descriptor);
    return -error;
}

int64_t concord_receive_datagram(int descriptor, void *bytes, size_t count, concord_return_path *opaque) {
    struct return_path path = {0};
    struct iovec data = {bytes, count};
    struct msghdr message = {
        .msg_name = &path.sender, .msg_namelen = sizeof path.sender, .msg_iov = &data, .msg_iovlen = 1,
        .msg_control = path.control, .msg_controllen = sizeof path.control};
    ssize_t received = recvmsg(descriptor, &message, 0);
    if (received < 0) return -errno;
    // The routing table chooses the reply's interface, which need not be the one that the query came in on.
    struct cmsghdr *header = CMSG_FIRSTHDR(&message);
    if (header && header->cmsg_level == IPPROTO_IP) ((struct in_pktinfo *)CMSG_DATA(header))->ipi_ifindex = 0;
    if (header && header->cmsg_level == IPPROTO_IPV6) ((struct in6_pktinfo *)CMSG_DATA(header))->ipi6_ifindex = 0;
    path.sender_length = message.msg_namelen;
    path.control_length = message.msg_controllen;
    memcpy(opaque, &path, sizeof path);
    return received;
}

int64_t concord_send_datagram(int descriptor, const void *bytes, size_t count, concord_return_path opaque) {
    struct return_path path;
    memcpy(&path, &opaque, sizeof path);
    struct iovec data = {(void *)bytes, count};
    struct msghdr message = {
        .msg_name = &path.sender, .msg_namelen = path.sender_length, .msg_iov = &data, .msg_iovlen = 1,
        .msg_control = path.control, .msg_controllen = path.control_length};
    ssize_t sent = sendmsg(descriptor, &message, 0);
    return sent < 0 ? -errno : sent;
}
