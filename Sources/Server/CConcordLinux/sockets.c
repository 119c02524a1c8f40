#define _GNU_SOURCE
#include "CConcordLinux.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static int answer(int result) { return result < 0 ? -errno : result; }

static int close_with(int descriptor, int error) {
    close(descriptor);
    return -error;
}

int concord_resolve(const char *host, uint16_t port, int numeric_only, uint8_t *addresses, int capacity) {
    struct addrinfo hints = {
        .ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM, .ai_flags = numeric_only ? AI_NUMERICHOST : 0};
    struct addrinfo *found = NULL;
    int error = getaddrinfo(host, NULL, &hints, &found);
    if (error) return -(10000 + (error < 0 ? -error : error));
    int count = 0;
    for (struct addrinfo *next = found; next && count < capacity; next = next->ai_next) {
        if (next->ai_family == AF_INET) {
            ((struct sockaddr_in *)(void *)next->ai_addr)->sin_port = htons(port);
        } else if (next->ai_family == AF_INET6) {
            ((struct sockaddr_in6 *)(void *)next->ai_addr)->sin6_port = htons(port);
        } else {
            continue;
        }
        memset(addresses + 128 * count, 0, 128);
        memcpy(addresses + 128 * count, next->ai_addr, next->ai_addrlen);
        count += 1;
    }
    freeaddrinfo(found);
    return count;
}

static int stream_socket(const uint8_t *address) {
    struct sockaddr header;
    memcpy(&header, address, sizeof header);
    int descriptor = socket(header.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, IPPROTO_TCP);
    if (descriptor < 0) return -errno;
    int one = 1;
    if (header.sa_family == AF_INET6) setsockopt(descriptor, IPPROTO_IPV6, IPV6_V6ONLY, &one, sizeof one);
    return descriptor;
}

static int set_no_delay(int descriptor) {
    int one = 1;
    return setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
}

int concord_listen(const uint8_t *address, int length, int backlog) {
    struct sockaddr_storage storage;
    int descriptor = stream_socket(address);
    if (descriptor < 0) return descriptor;
    memcpy(&storage, address, (size_t)length);
    // "::" also takes IPv4, whatever net.ipv6.bindv6only says.
    int zero = 0;
    if (storage.ss_family == AF_INET6 && IN6_IS_ADDR_UNSPECIFIED(&((struct sockaddr_in6 *)&storage)->sin6_addr))
        setsockopt(descriptor, IPPROTO_IPV6, IPV6_V6ONLY, &zero, sizeof zero);
    // Accepted sockets inherit this limit. Without it, the kernel queues megabytes for a client that never reads, and
    // producing them delays everyone else. Failure only loses that protection.
    int unsent_max = 64 << 10;
    (void)setsockopt(descriptor, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent_max, sizeof unsent_max);
    int one = 1;
    setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
    if (bind(descriptor, (struct sockaddr *)&storage, (socklen_t)length) < 0) return close_with(descriptor, errno);
    if (listen(descriptor, backlog) < 0) return close_with(descriptor, errno);
    return descriptor;
}

int concord_try_bind(const uint8_t *address, int length) {
    struct sockaddr_storage storage;
    int descriptor = stream_socket(address), one = 1;
    if (descriptor < 0) return descriptor;
    memcpy(&storage, address, (size_t)length);
    setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
    return close_with(descriptor, bind(descriptor, (struct sockaddr *)&storage, (socklen_t)length) < 0 ? errno : 0);
}

int concord_accept(int listener) {
    int descriptor;
    do descriptor = accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    while (descriptor < 0 && errno == EINTR);
    if (descriptor < 0) return -errno;
    set_no_delay(descriptor);
    return descriptor;
}

static int start_connecting(int descriptor, const uint8_t *address, int length) {
    struct sockaddr_storage storage;
    memcpy(&storage, address, (size_t)length);
    int result = answer(connect(descriptor, (struct sockaddr *)&storage, (socklen_t)length));
    return result == -EINPROGRESS || result == -EINTR ? 0 : result;
}

int concord_connect(const uint8_t *address, int length, int writes_once) {
    int descriptor = stream_socket(address);
    if (descriptor < 0) return descriptor;
    // On a socket that connects, this holds back the handshake's last acknowledgement. Unlike TCP_QUICKACK, it outlasts
    // a disconnect.
    int one = 1;
    if (writes_once) setsockopt(descriptor, IPPROTO_TCP, TCP_DEFER_ACCEPT, &one, sizeof one);
    else set_no_delay(descriptor);
    int result = start_connecting(descriptor, address, length);
    return result < 0 ? close_with(descriptor, -result) : descriptor;
}

int concord_disconnect(int descriptor) {
    struct sockaddr nowhere = {.sa_family = AF_UNSPEC};
    return answer(connect(descriptor, &nowhere, sizeof nowhere));
}

int concord_reconnect(int descriptor, const uint8_t *address, int length) {
    return start_connecting(descriptor, address, length);
}

int concord_connect_result(int descriptor) {
    int error = 0;
    socklen_t length = sizeof error;
    if (getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &error, &length) < 0) return -errno;
    return -error;
}

static int port_of(const struct sockaddr_storage *storage) {
    if (storage->ss_family == AF_INET) return ntohs(((const struct sockaddr_in *)storage)->sin_port);
    if (storage->ss_family == AF_INET6) return ntohs(((const struct sockaddr_in6 *)storage)->sin6_port);
    return -EAFNOSUPPORT;
}

int concord_local_port(int descriptor) {
    struct sockaddr_storage storage;
    socklen_t length = sizeof storage;
    if (getsockname(descriptor, (struct sockaddr *)&storage, &length) < 0) return -errno;
    return port_of(&storage);
}

int concord_remote_host(int descriptor, uint8_t *text, int capacity) {
    struct sockaddr_storage storage;
    socklen_t length = sizeof storage;
    if (getpeername(descriptor, (struct sockaddr *)&storage, &length) < 0) return -errno;
    if (storage.ss_family != AF_INET && storage.ss_family != AF_INET6) return -EAFNOSUPPORT;
    // An IPv4 client has the same address on every kind of listener.
    struct in6_addr *host = &((struct sockaddr_in6 *)&storage)->sin6_addr;
    int port = port_of(&storage);
    if (storage.ss_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(host))
        return inet_ntop(AF_INET, &host->s6_addr[12], (char *)text, (socklen_t)capacity) ? port : -errno;
    int error = getnameinfo((struct sockaddr *)&storage, length, (char *)text, (socklen_t)capacity, NULL, 0, NI_NUMERICHOST);
    return error ? -EINVAL : port;
}

int concord_tune_keepalive(int descriptor, int idle_seconds, int interval_seconds, int count, int user_timeout_ms) {
    int one = 1;
    unsigned int timeout = (unsigned int)user_timeout_ms;
    if (setsockopt(descriptor, SOL_SOCKET, SO_KEEPALIVE, &one, sizeof one) < 0
        || setsockopt(descriptor, IPPROTO_TCP, TCP_KEEPIDLE, &idle_seconds, sizeof idle_seconds) < 0
        || setsockopt(descriptor, IPPROTO_TCP, TCP_KEEPINTVL, &interval_seconds, sizeof interval_seconds) < 0
        || setsockopt(descriptor, IPPROTO_TCP, TCP_KEEPCNT, &count, sizeof count) < 0)
        return -errno;
    if (user_timeout_ms > 0
        && setsockopt(descriptor, IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout, sizeof timeout) < 0)
        return -errno;
    return 0;
}

int concord_limit_unsent(int descriptor, int bytes) {
    return answer(setsockopt(descriptor, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof bytes));
}

int64_t concord_send(int descriptor, const void *bytes, size_t count) {
    ssize_t sent;
    do sent = send(descriptor, bytes, count, MSG_NOSIGNAL);
    while (sent < 0 && errno == EINTR);
    return sent < 0 ? -errno : sent;
}

int64_t concord_receive(int descriptor, void *bytes, size_t count) {
    ssize_t received;
    do received = recv(descriptor, bytes, count, 0);
    while (received < 0 && errno == EINTR);
    return received < 0 ? -errno : received;
}

int concord_shutdown_write(int descriptor) { return answer(shutdown(descriptor, SHUT_WR)); }

int concord_reset_on_close(int descriptor, int is_on) {
    struct linger linger = {.l_onoff = is_on, .l_linger = 0};
    return answer(setsockopt(descriptor, SOL_SOCKET, SO_LINGER, &linger, sizeof linger));
}
