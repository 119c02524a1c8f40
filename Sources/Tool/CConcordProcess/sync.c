#define _GNU_SOURCE
#include "CConcordProcess.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

int concord_sync_file_system(const char *directory) {
    int descriptor = open(directory, O_RDONLY | O_CLOEXEC);
    if (descriptor < 0) return errno;
    int error = syncfs(descriptor) == 0 ? 0 : errno;
    close(descriptor);
    return error;
}
