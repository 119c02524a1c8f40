#define _GNU_SOURCE
#include "CConcordLinux.h"

#include <errno.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

// A socket address holds only 107 bytes, so the directory is named by its descriptor.
static int local_socket(int directory, const char *name, struct sockaddr_un *address) {
    *address = (struct sockaddr_un){.sun_family = AF_UNIX};
    int length = snprintf(address->sun_path, sizeof address->sun_path, "/proc/self/fd/%d/%s", directory, name);
    if (length < 0 || (size_t)length >= sizeof address->sun_path) return -ENAMETOOLONG;
    int descriptor = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    return descriptor < 0 ? -errno : descriptor;
}

static int close_failed(int descriptor) {
    int error = errno;
    close(descriptor);
    return -error;
}

int concord_connect_local(int directory, const char *name) {
    struct sockaddr_un address;
    int descriptor = local_socket(directory, name, &address);
    if (descriptor < 0) return descriptor;
    return connect(descriptor, (struct sockaddr *)&address, sizeof address) < 0 ? close_failed(descriptor) : descriptor;
}

int concord_listen_local(int directory, const char *name) {
    struct sockaddr_un address;
    int descriptor = local_socket(directory, name, &address);
    if (descriptor < 0) return descriptor;
    // Replace only a socket that nobody listens on. Anything else makes bind fail.
    struct stat status;
    if (lstat(address.sun_path, &status) == 0 && S_ISSOCK(status.st_mode)) {
        int probe = concord_connect_local(directory, name);
        if (probe >= 0) close(probe);
        if (probe == -ECONNREFUSED) unlink(address.sun_path);
    }
    // Nobody can connect before listen, so the mode is in force for every connection.
    if (bind(descriptor, (struct sockaddr *)&address, sizeof address) < 0 || chmod(address.sun_path, 0600) < 0
        || listen(descriptor, 64) < 0)
        return close_failed(descriptor);
    return descriptor;
}
