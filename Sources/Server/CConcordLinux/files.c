#define _GNU_SOURCE
#include "CConcordLinux.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <string.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

static int answer(int result) { return result < 0 ? -errno : result; }

int concord_close(int descriptor) { return answer(close(descriptor)); }

int concord_open_directory(const char *path) {
    return answer(open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
}

int concord_open_at(int directory, const char *name, int creating) {
    int descriptor;
    do descriptor = openat(directory, name, O_RDWR | O_CLOEXEC | O_NOFOLLOW | (creating ? O_CREAT : 0), 0600);
    while (descriptor < 0 && errno == EINTR);
    return answer(descriptor);
}

int concord_open_reading_at(int directory, const char *name) {
    int descriptor;
    do descriptor = openat(directory, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    while (descriptor < 0 && errno == EINTR);
    return answer(descriptor);
}

int concord_is_regular(const char *path) {
    struct stat status;
    return stat(path, &status) == 0 ? S_ISREG(status.st_mode) : -errno;
}

int concord_open_reading(const char *path) {
    int descriptor;
    do descriptor = open(path, O_RDONLY | O_CLOEXEC);
    while (descriptor < 0 && errno == EINTR);
    return answer(descriptor);
}

int concord_open_appending(const char *path) {
    int descriptor;
    do descriptor = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    while (descriptor < 0 && errno == EINTR);
    return answer(descriptor);
}

int64_t concord_size(int descriptor) {
    struct stat status;
    return fstat(descriptor, &status) < 0 ? -errno : (int64_t)status.st_size;
}

int concord_is_inode(int descriptor, uint64_t device, uint64_t inode) {
    struct stat status;
    return fstat(descriptor, &status) == 0 && status.st_dev == device && status.st_ino == inode;
}

int64_t concord_pread(int descriptor, void *bytes, size_t count, int64_t offset) {
    size_t done = 0;
    while (done < count) {
        ssize_t got = pread(descriptor, (uint8_t *)bytes + done, count - done, offset + (int64_t)done);
        if (got == 0) break;
        if (got < 0) {
            if (errno == EINTR) continue;
            return -errno;
        }
        done += (size_t)got;
    }
    return (int64_t)done;
}

int concord_pwrite_all(int descriptor, const void *bytes, size_t count, int64_t offset) {
    size_t done = 0;
    while (done < count) {
        ssize_t put = pwrite(descriptor, (const uint8_t *)bytes + done, count - done, offset + (int64_t)done);
        if (put < 0) {
            if (errno == EINTR) continue;
            return -errno;
        }
        if (put == 0) return -EIO;
        done += (size_t)put;
    }
    return 0;
}

enum { PAGE_BYTES = 4096, DIRECT_BYTES_MAX = 1 << 20 };

int concord_suits_direct_writes(int descriptor) {
    struct statfs status;
    return sysconf(_SC_PAGESIZE) == PAGE_BYTES && fstatfs(descriptor, &status) == 0 && status.f_bsize <= PAGE_BYTES
        && (status.f_type == EXT4_SUPER_MAGIC || status.f_type == XFS_SUPER_MAGIC);
}

// O_DIRECT needs aligned memory.
static int pwrite_aligned(int descriptor, const uint8_t *bytes, size_t count, int64_t offset) {
    if ((uintptr_t)bytes % PAGE_BYTES == 0) return concord_pwrite_all(descriptor, bytes, count, offset);
    size_t capacity = count < DIRECT_BYTES_MAX ? count : DIRECT_BYTES_MAX;
    void *aligned = aligned_alloc(PAGE_BYTES, capacity);
    int result = aligned ? 0 : -ENOMEM;
    for (size_t done = 0; result == 0 && done < count; done += capacity) {
        size_t part = count - done < capacity ? count - done : capacity;
        memcpy(aligned, bytes + done, part);
        result = concord_pwrite_all(descriptor, aligned, part, offset + (int64_t)done);
    }
    free(aligned);
    return result;
}

int concord_pwrite_direct(int descriptor, const void *bytes, size_t count, int64_t offset) {
    int flags = count > 0 && count % PAGE_BYTES == 0 && offset % PAGE_BYTES == 0 ? fcntl(descriptor, F_GETFL) : -1;
    if (flags >= 0 && fcntl(descriptor, F_SETFL, flags | O_DIRECT) == 0) {
        int result = pwrite_aligned(descriptor, bytes, count, offset);
        if (fcntl(descriptor, F_SETFL, flags) < 0) return -errno;
        // EINVAL refuses the alignment. An error of the device is never retried.
        if (result != -EINVAL) return result;
    }
    return concord_pwrite_all(descriptor, bytes, count, offset);
}

int concord_pwrite_zeros(int descriptor, size_t count, int64_t offset) {
    // Nothing writes to these pages, so they take no memory.
    static _Alignas(PAGE_BYTES) uint8_t zeros[DIRECT_BYTES_MAX];
    int result = 0;
    for (size_t done = 0; result == 0 && done < count; done += sizeof zeros) {
        size_t part = count - done < sizeof zeros ? count - done : sizeof zeros;
        result = concord_pwrite_direct(descriptor, zeros, part, offset + (int64_t)done);
    }
    return result;
}

int concord_write_all(int descriptor, const void *bytes, size_t count) {
    size_t done = 0;
    while (done < count) {
        ssize_t put = write(descriptor, (const uint8_t *)bytes + done, count - done);
        if (put < 0) {
            if (errno == EINTR) continue;
            return -errno;
        }
        done += (size_t)put;
    }
    return 0;
}

int64_t concord_read(int descriptor, void *bytes, size_t count) {
    ssize_t got;
    do got = read(descriptor, bytes, count);
    while (got < 0 && errno == EINTR);
    return got < 0 ? -errno : got;
}

// A failed or interrupted sync is never retried, because it is unknown which data reached the disk.
int concord_fdatasync(int descriptor) { return answer(fdatasync(descriptor)); }
int concord_fsync(int descriptor) { return answer(fsync(descriptor)); }

// This is only a hint: the kernel may keep the pages without reporting an error.
void concord_drop_pages(int descriptor, int64_t count) { (void)posix_fadvise(descriptor, 0, count, POSIX_FADV_DONTNEED); }

int concord_fallocate(int descriptor, int64_t offset, int64_t count) {
    int result;
    do result = fallocate(descriptor, 0, offset, count);
    while (result < 0 && errno == EINTR);
    return answer(result);
}

int concord_truncate(int descriptor, int64_t size) { return answer(ftruncate(descriptor, size)); }

int concord_rename_at(int directory, const char *name, const char *new_name) {
    return answer(renameat(directory, name, directory, new_name));
}

int concord_exchange_at(int directory, const char *name, const char *other) {
    if (renameat2(directory, name, directory, other, RENAME_EXCHANGE) == 0) return 0;
    return errno == EINVAL || errno == ENOSYS ? concord_rename_at(directory, name, other) : -errno;
}

int concord_is_denied(const char *path) {
    return faccessat(AT_FDCWD, path, R_OK | W_OK, AT_EACCESS) < 0 && errno == EACCES;
}

int concord_unlink_at(int directory, const char *name) { return answer(unlinkat(directory, name, 0)); }
int concord_make_directory(const char *path) { return answer(mkdir(path, 0700)); }
int concord_lock(int descriptor) { return answer(flock(descriptor, LOCK_EX | LOCK_NB)); }

int64_t concord_list(int directory, char **names) {
    int copy = openat(directory, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (copy < 0) return -errno;
    DIR *stream = fdopendir(copy);
    if (!stream) {
        int error = errno;
        close(copy);
        return -error;
    }
    char *text = NULL;
    size_t count = 0, capacity = 0;
    int error = 0;
    for (;;) {
        errno = 0;
        struct dirent *entry = readdir(stream);
        if (!entry) {
            error = errno;
            break;
        }
        if (!strcmp(entry->d_name, ".") || !strcmp(entry->d_name, "..")) continue;
        size_t length = strlen(entry->d_name) + 1;
        if (count + length > capacity) {
            capacity = (count + length) * 2;
            char *grown = realloc(text, capacity);
            if (!grown) {
                error = ENOMEM;
                break;
            }
            text = grown;
        }
        memcpy(text + count, entry->d_name, length);
        count += length;
    }
    closedir(stream);
    if (error) {
        free(text);
        return -error;
    }
    *names = text;
    return (int64_t)count;
}

void concord_free(void *memory) { free(memory); }

int concord_pipe(int *reader, int *writer) {
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) < 0) return -errno;
    *reader = ends[0];
    *writer = ends[1];
    return 0;
}

int concord_shut_down_file_system(const char *path) {
    // _IOR('X', 125, __u32) and XFS_FSOP_GOING_FLAGS_NOLOGFLUSH, which ext4, xfs and f2fs understand.
    uint32_t flags = 2;
    int descriptor = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (descriptor < 0) return -errno;
    int result = ioctl(descriptor, 0x8004587D, &flags) < 0 ? -errno : 0;
    close(descriptor);
    return result;
}

int64_t concord_free_bytes(int directory) {
    struct statfs status;
    if (fstatfs(directory, &status) < 0) return -errno;
    // Some file systems have no size at all.
    if (status.f_blocks == 0) return INT64_MAX;
    uint64_t unit = (uint64_t)(status.f_frsize ? status.f_frsize : status.f_bsize), bytes;
    return __builtin_mul_overflow(unit, status.f_bavail, &bytes) || bytes > INT64_MAX ? INT64_MAX : (int64_t)bytes;
}

int64_t concord_free_inodes(int directory) {
    struct statfs status;
    if (fstatfs(directory, &status) < 0) return -errno;
    // btrfs, for one, has no fixed number.
    return status.f_files == 0 || status.f_ffree > INT64_MAX ? INT64_MAX : (int64_t)status.f_ffree;
}

int concord_check_writable(const char *path) { return answer(faccessat(AT_FDCWD, path, W_OK, AT_EACCESS)); }

int64_t concord_allocated_bytes(int directory, const char *name) {
    struct stat status;
    return fstatat(directory, name, &status, AT_SYMLINK_NOFOLLOW) < 0 ? -errno : (int64_t)status.st_blocks * 512;
}

int64_t concord_written_milliseconds(int directory, const char *name) {
    struct stat status;
    if (fstatat(directory, name, &status, AT_SYMLINK_NOFOLLOW) < 0) return -errno;
    return (int64_t)status.st_mtim.tv_sec * 1000 + status.st_mtim.tv_nsec / 1000000;
}

int concord_copying_file_system(int directory) {
    struct statfs status;
    if (fstatfs(directory, &status) < 0) return -errno;
    // The magic numbers of ZFS (absent from the kernel headers) and btrfs, in that order.
    if ((uint32_t)status.f_type == 0x2FC12FC1) return 2;
    if ((uint32_t)status.f_type != 0x9123683E) return 0;
    int flags = 0;
    if (ioctl(directory, FS_IOC_GETFLAGS, &flags) < 0) return -errno;
    return flags & FS_NOCOW_FL ? 0 : 1;
}

int concord_disable_copy_on_write(int directory) {
    int flags = 0;
    if (ioctl(directory, FS_IOC_GETFLAGS, &flags) < 0) return -errno;
    flags |= FS_NOCOW_FL;
    return answer(ioctl(directory, FS_IOC_SETFLAGS, &flags));
}
