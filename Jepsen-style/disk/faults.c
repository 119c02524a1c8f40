// Disk faults for one member, loaded with LD_PRELOAD. The harness compiles this file when a run needs it.
//
// It affects the regular files below $DISK_DATA, and talks to the harness through files in $DISK_CONTROL:
//
//   full, slow, hang, fail   while such a file exists, its fault is active; each affected call appends a byte to it
//   undo-INODE               what the writes since the file's last sync replaced, for the harness to restore
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { slow_microseconds = 150000, poll_microseconds = 10000, sector_bytes = 512, sectors_per_batch = 32 };

// Records have one size, so that the rest of a record that SIGKILL interrupted is easy to drop.
struct undo_record {
    int64_t offset;
    int64_t file_size;
    char bytes[sector_bytes];
};

static const char *data, *control;

__attribute__((constructor)) static void configure(void) {
    data = getenv("DISK_DATA");
    control = getenv("DISK_CONTROL");
}

static bool is_data(int file, struct stat *facts) {
    if (!data || !control || fstat(file, facts) != 0 || !S_ISREG(facts->st_mode)) return false;
    char link[32], path[PATH_MAX];
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    ssize_t length = readlink(link, path, sizeof path), prefix = (ssize_t)strlen(data);
    return length > prefix && memcmp(path, data, prefix) == 0 && path[prefix] == '/';
}

// Uses no descriptor, because the member may have run out of them.
static bool is_active(const char *fault, bool is_counted) {
    char path[PATH_MAX];
    struct stat facts;
    snprintf(path, sizeof path, "%s/%s", control, fault);
    return stat(path, &facts) == 0 && (!is_counted || truncate(path, facts.st_size + 1) == 0);
}

static void undo_path(const struct stat *facts, char path[PATH_MAX]) {
    snprintf(path, PATH_MAX, "%s/undo-%ju", control, (uintmax_t)facts->st_ino);
}

static void forget(const struct stat *facts) {
    char path[PATH_MAX];
    undo_path(facts, path);
    unlink(path);
}

// Saves the sectors that a write is about to replace. If that fails, the write survives a power cut, as it always may.
static void remember(int file, const struct stat *facts, off_t offset, size_t count) {
    char path[PATH_MAX];
    snprintf(path, sizeof path, "/proc/self/fd/%d", file);
    int source = open(path, O_RDONLY | O_CLOEXEC);
    if (source < 0) return;
    undo_path(facts, path);
    int undo = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    // A lock on the open file excludes the member's other threads.
    struct flock lock = {.l_type = F_WRLCK};
    if (undo >= 0 && fcntl(undo, F_OFD_SETLKW, &lock) == 0) {
        off_t position = lseek(undo, 0, SEEK_END), end = offset + (off_t)count;
        position -= position % (off_t)sizeof(struct undo_record);
        if (end > facts->st_size) end = facts->st_size;
        offset -= offset % sector_bytes;
        do {
            char old[sectors_per_batch][sector_bytes] = {0};
            struct undo_record records[sectors_per_batch];
            if (pread(source, old, sizeof old, offset) < 0) break;
            size_t used = 0;
            do {
                records[used] = (struct undo_record){.offset = offset, .file_size = facts->st_size};
                memcpy(records[used].bytes, old[used], sector_bytes);
                offset += sector_bytes;
            } while (++used < sectors_per_batch && offset < end);
            long size = (long)(used * sizeof records[0]);
            if (syscall(SYS_pwrite64, undo, records, size, position) != size) break;
            position += size;
        } while (offset < end);
    }
    if (undo >= 0) close(undo);
    close(source);
}

// Returns whether the disk has space for the file to reach `end`.
static bool may_reach(const struct stat *facts, off_t end) {
    // An empty file may have the inode of a deleted one.
    if (facts->st_size == 0) forget(facts);
    if (end <= facts->st_size || !is_active("full", true)) return true;
    errno = ENOSPC;
    return false;
}

// A negative offset stands for the descriptor's position.
static bool may_write(int file, off_t offset, size_t count) {
    struct stat facts;
    if (!is_data(file, &facts)) return true;
    if (offset < 0) offset = fcntl(file, F_GETFL) & O_APPEND ? facts.st_size : lseek(file, 0, SEEK_CUR);
    if (!may_reach(&facts, offset + (off_t)count)) return false;
    if (!(fcntl(file, F_GETFL) & O_DSYNC)) remember(file, &facts, offset, count);
    return true;
}

static int synchronize(long call, int file) {
    struct stat facts;
    if (!is_data(file, &facts)) return syscall(call, file);
    if (is_active("slow", true)) usleep(slow_microseconds);
    for (bool is_first = true; is_active("hang", is_first); is_first = false) usleep(poll_microseconds);
    if (is_active("fail", true)) {
        errno = EIO;
        return -1;
    }
    int result = syscall(call, file);
    if (result == 0) forget(&facts);
    return result;
}

ssize_t write(int file, const void *bytes, size_t count) {
    return may_write(file, -1, count) ? syscall(SYS_write, file, bytes, count) : -1;
}

ssize_t pwrite(int file, const void *bytes, size_t count, off_t offset) {
    return may_write(file, offset, count) ? syscall(SYS_pwrite64, file, bytes, count, offset) : -1;
}

int fallocate(int file, int mode, off_t offset, off_t count) {
    struct stat facts;
    if (is_data(file, &facts) && !may_reach(&facts, offset + count)) return -1;
    return syscall(SYS_fallocate, file, mode, offset, count);
}

// A truncation counts as durable at once, along with the writes before it.
int ftruncate(int file, off_t size) {
    struct stat facts;
    if (is_data(file, &facts)) forget(&facts);
    return syscall(SYS_ftruncate, file, size);
}

int fsync(int file) { return synchronize(SYS_fsync, file); }

int fdatasync(int file) { return synchronize(SYS_fdatasync, file); }

ssize_t pwrite64(int file, const void *bytes, size_t count, off64_t offset) { return pwrite(file, bytes, count, offset); }

int fallocate64(int file, int mode, off64_t offset, off64_t count) { return fallocate(file, mode, offset, count); }

int ftruncate64(int file, off64_t size) { return ftruncate(file, size); }
