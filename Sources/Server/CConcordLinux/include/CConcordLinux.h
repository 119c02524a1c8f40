#pragma once

// Wrappers for system calls that Glibc hides or makes awkward to call from Swift. Unless noted otherwise, each returns
// a non-negative result or -errno, and is not interrupted by signals.

#include <stddef.h>
#include <stdint.h>
#include <sys/epoll.h>

#include "concord_tls.h"

// Event loop.
int concord_epoll_create(void);
int concord_epoll_add(int epoll, int descriptor, uint32_t events, uint64_t token);
int concord_epoll_modify(int epoll, int descriptor, uint32_t events, uint64_t token);
int concord_epoll_remove(int epoll, int descriptor);
// Returns 0 events if a signal interrupts the wait.
int concord_epoll_wait(int epoll, struct epoll_event *events, int capacity, int timeout_ms);
uint32_t concord_epoll_readable(void);
uint32_t concord_epoll_writable(void);
uint32_t concord_epoll_closed(void);
uint32_t concord_epoll_edge_triggered(void);
uint32_t concord_epoll_peer_closed(void);

int concord_eventfd_create(void);
int concord_eventfd_signal(int descriptor);
int concord_eventfd_clear(int descriptor);

// Returns 1 if ready and 0 on timeout. A negative timeout waits indefinitely.
int concord_poll_readable(int descriptor, int timeout_ms);
int concord_poll_writable(int descriptor, int timeout_ms);

// Sockets. Addresses are the bytes of a `sockaddr`.
// Writes up to `capacity` addresses of 128 bytes each. Returns their count, or -(10000 + |EAI code|).
int concord_resolve(const char *host, uint16_t port, int numeric_only, uint8_t *addresses, int capacity);
int concord_listen(const uint8_t *address, int length, int backlog);
// Binds a TCP socket as a listener would, and closes it.
int concord_try_bind(const uint8_t *address, int length);
int concord_listen_local(int directory, const char *name);
int concord_connect_local(int directory, const char *name);
int concord_accept(int listener);
// Starts to connect. `writes_once` delays the handshake's last packet instead of disabling Nagle's algorithm.
int concord_connect(const uint8_t *address, int length, int writes_once);
// Resets the connection and keeps the socket, which `concord_reconnect` can then connect with the same options.
int concord_disconnect(int descriptor);
int concord_reconnect(int descriptor, const uint8_t *address, int length);
// Returns 0 if a pending connect has succeeded.
int concord_connect_result(int descriptor);
int concord_local_port(int descriptor);
// Returns the port.
int concord_remote_host(int descriptor, uint8_t *text, int capacity);
typedef struct {
    uint64_t opaque[12];
} concord_return_path;
int concord_bind_datagrams(const uint8_t *address, int length);
int64_t concord_receive_datagram(int descriptor, void *bytes, size_t count, concord_return_path *path);
int64_t concord_send_datagram(int descriptor, const void *bytes, size_t count, concord_return_path path);
int concord_tune_keepalive(int descriptor, int idle_seconds, int interval_seconds, int count, int user_timeout_ms);
struct concord_send_queue {
    uint32_t unacknowledged_bytes, unsent_bytes, least_round_trip_us;
};
struct concord_send_queue concord_read_send_queue(int descriptor);
uint32_t concord_round_trip_us(int descriptor);
struct concord_delivery {
    uint64_t acknowledged_bytes;
    uint32_t sent_packets, resent_packets, duplicate_packets;
};
struct concord_delivery concord_read_delivery(int descriptor);
int concord_limit_unsent(int descriptor, int bytes);
int64_t concord_send(int descriptor, const void *bytes, size_t count);
int64_t concord_receive(int descriptor, void *bytes, size_t count);
int concord_shutdown_write(int descriptor);
int concord_reset_on_close(int descriptor, int is_on);

// Files.
int concord_close(int descriptor);
int concord_open_directory(const char *path);
int concord_open_at(int directory, const char *name, int creating);
int concord_open_reading_at(int directory, const char *name);
// Returns 1 if the path leads to a regular file, and 0 for any other kind.
int concord_is_regular(const char *path);
int concord_open_reading(const char *path);
int concord_open_appending(const char *path);
int64_t concord_size(int descriptor);
// Returns 1 if the descriptor refers to this inode on this device, and 0 otherwise.
int concord_is_inode(int descriptor, uint64_t device, uint64_t inode);
int64_t concord_pread(int descriptor, void *bytes, size_t count, int64_t offset);
// Writes everything or fails.
int concord_pwrite_all(int descriptor, const void *bytes, size_t count, int64_t offset);
// Whether the file is on ext4 or XFS, with pages of 4 KiB. Elsewhere, O_DIRECT has other guarantees or none.
int concord_suits_direct_writes(int descriptor);
// Like `concord_pwrite_all`, but past the page cache if the range is whole pages and the file allows it.
int concord_pwrite_direct(int descriptor, const void *bytes, size_t count, int64_t offset);
int concord_pwrite_zeros(int descriptor, size_t count, int64_t offset);
int concord_write_all(int descriptor, const void *bytes, size_t count);
int64_t concord_read(int descriptor, void *bytes, size_t count);
int concord_fdatasync(int descriptor);
int concord_fsync(int descriptor);
void concord_drop_pages(int descriptor, int64_t count);
int concord_fallocate(int descriptor, int64_t offset, int64_t count);
int concord_truncate(int descriptor, int64_t size);
int concord_rename_at(int directory, const char *name, const char *new_name);
int concord_exchange_at(int directory, const char *name, const char *other);
// Whether permissions keep this process from reading or writing `path`.
int concord_is_denied(const char *path);
int concord_unlink_at(int directory, const char *name);
int concord_make_directory(const char *path);
int concord_lock(int descriptor);
// Returns 0 if files in this directory are overwritten in place, 1 for btrfs with copy-on-write, and 2 for ZFS.
int concord_copying_file_system(int directory);
// The bytes that an ordinary user can still write to the directory's file system.
int64_t concord_free_bytes(int directory);
int64_t concord_free_inodes(int directory);
int concord_check_writable(const char *path);
int64_t concord_allocated_bytes(int directory, const char *name);
int64_t concord_written_milliseconds(int directory, const char *name);
// Disables btrfs copy-on-write for files created in the directory from now on.
int concord_disable_copy_on_write(int directory);
// Issues FS_IOC_SHUTDOWN without flushing the journal, to simulate a power failure in tests.
int concord_shut_down_file_system(const char *path);
// Lists a directory as consecutive null-terminated names and returns their total size. Free them with `concord_free`.
int64_t concord_list(int directory, char **names);
void concord_free(void *memory);
int concord_pipe(int *reader, int *writer);

// Time, randomness, limits.
uint64_t concord_monotonic_ns(void);
uint64_t concord_boottime_ns(void);
uint64_t concord_wall_ns(void);
uint64_t concord_process_cpu_ns(void);
uint64_t concord_thread_cpu_ns(void);
int concord_random(void *bytes, size_t count);
// Raises the soft limit on open files to the hard limit, and returns the result.
int64_t concord_raise_descriptor_limit(void);
int64_t concord_resident_bytes(void);

// Threads.
int concord_thread_start(void *(*entry)(void *), void *context, const char *name, uint64_t *thread);
int concord_thread_join(uint64_t thread);
int concord_thread_detach(uint64_t thread);
void concord_lower_thread_priority(void);
void concord_yield(void);
void concord_release_free_memory(void);
void concord_collect_freed_memory(void);

// Signals and processes.
void concord_ignore_sigpipe(void);
void concord_ignore_sigxfsz(void);
void concord_withhold_low_ports(void);
int concord_signalfd(const int *signals, int count);
// Returns the next pending signal, or 0 if there is none.
int concord_signal_read(int descriptor);
// Starts a child with default signal dispositions and the given standard descriptors (-1 selects /dev/null). If
// `ends_with_thread` is set, the child is killed when the calling thread exits. If `shares_terminal` is set, it stays
// in this process group.
int concord_spawn(
    const char *path, char *const *arguments, char *const *environment, int standard_input, int standard_output,
    int standard_error, int ends_with_thread, int shares_terminal, int *process);
int concord_pidfd(int process);
int concord_kill(int process, int signal);
// Returns 0 if the child is still running. Otherwise returns 1 and sets `code` to the exit status (if `exited`) or to
// the terminating signal.
int concord_reap(int process, int blocking, int *exited, int *code);
void concord_exit_now(int code);
// Installs handlers that print the faulting thread's crash message to standard error and re-raise the signal. Call this
// only once.
void concord_install_crash_handler(void);
// Sets the calling thread's crash message, truncated to 255 bytes.
void concord_set_crash_message(const char *message);
// Returns the commit that was stamped into this program, or an empty string.
const char *concord_commit(void);

// Message authentication.
int concord_hmac_sha256(const uint8_t *key, size_t key_count, const uint8_t *bytes, size_t count, uint8_t *result);
// SHA-256 of a stream. The result has 32 bytes.
struct evp_md_ctx_st *concord_sha256_new(void);
int concord_sha256_update(struct evp_md_ctx_st *context, const void *bytes, size_t count);
int concord_sha256_finish(struct evp_md_ctx_st *context, uint8_t *result);
void concord_sha256_free(struct evp_md_ctx_st *context);
// Compares in constant time, and returns 0 if the buffers are equal.
int concord_compare(const uint8_t *left, const uint8_t *right, size_t count);
