import Glibc

/// A non-blocking socket on this machine, closed on deinit.
///
/// This file contains all of the harness's calls that take pointers.
package final class LoopbackSocket: Sendable {
    package enum Transfer: Equatable, Sendable {
        case moved([UInt8])
        /// The call would block.
        case blocked
        /// The peer closed the connection.
        case ended
        case failed(String)
    }

    package let descriptor: Int32

    private init(owning descriptor: Int32) {
        self.descriptor = descriptor
        var on: Int32 = 1
        // Safe here and below: every pointer is to a variable or an array that outlives the call.
        _ = unsafe setsockopt(descriptor, Int32(IPPROTO_TCP), TCP_NODELAY, &on, socklen_t(MemoryLayout<Int32>.size))
    }

    deinit { _ = close(descriptor) }

    // MARK: Creating sockets

    /// Listens on `port`, or on any free port if it is 0.
    package static func listening(on port: UInt16 = 0) throws(SocketError) -> LoopbackSocket {
        let socket = try make()
        var on: Int32 = 1
        _ = unsafe setsockopt(socket.descriptor, SOL_SOCKET, SO_REUSEADDR, &on, socklen_t(MemoryLayout<Int32>.size))
        var address = loopback(port)
        let size = socklen_t(MemoryLayout<sockaddr_in>.size)
        let bound = unsafe withUnsafePointer(to: &address) { pointer in
            unsafe pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                unsafe bind(socket.descriptor, $0, size)
            }
        }
        guard bound == 0, listen(socket.descriptor, 64) == 0 else { throw SocketError("listen on port \(port)") }
        return socket
    }

    /// Starts to connect. Once the socket is writable, `connectionError` gives the result.
    package static func connecting(to port: UInt16, hasSmallBuffers: Bool = false) throws(SocketError) -> LoopbackSocket
    {
        let socket = try make()
        if hasSmallBuffers { socket.shrinkBuffers() }
        var address = loopback(port)
        let size = socklen_t(MemoryLayout<sockaddr_in>.size)
        let result = unsafe withUnsafePointer(to: &address) { pointer in
            unsafe pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                unsafe connect(socket.descriptor, $0, size)
            }
        }
        guard result == 0 || errno == EINPROGRESS else { throw SocketError("connect to port \(port)") }
        return socket
    }

    /// Connects to a Unix socket.
    static func connecting(toPath path: String) throws(SocketError) -> LoopbackSocket {
        let socket = try make(family: AF_UNIX)
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        guard path.utf8.count < MemoryLayout.size(ofValue: address.sun_path) else {
            throw SocketError("connect to \(path)", code: ENAMETOOLONG)
        }
        unsafe withUnsafeMutableBytes(of: &address.sun_path) { unsafe $0.copyBytes(from: path.utf8) }
        let size = socklen_t(MemoryLayout<sockaddr_un>.size)
        let result = unsafe withUnsafePointer(to: &address) { pointer in
            unsafe pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                unsafe connect(socket.descriptor, $0, size)
            }
        }
        guard result == 0 else { throw SocketError("connect to \(path)") }
        return socket
    }

    /// The reason why the connection attempt failed, or `nil` if it succeeded.
    package var connectionError: SocketError? {
        var code: Int32 = 0
        var size = socklen_t(MemoryLayout<Int32>.size)
        _ = unsafe getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &code, &size)
        return code == 0 ? nil : SocketError("connect", code: code)
    }

    /// Accepts the next pending connection, or returns `nil` if there is none.
    package func accepted() -> LoopbackSocket? {
        let number = accept(descriptor, nil, nil)
        guard number >= 0 else { return nil }
        _ = fcntl(number, F_SETFL, O_NONBLOCK)
        _ = fcntl(number, F_SETFD, FD_CLOEXEC)
        return LoopbackSocket(owning: number)
    }

    /// Opens a netlink socket on which the kernel describes other sockets; see sock_diag(7).
    static func diagnostics() -> LoopbackSocket? {
        let sockDiag: Int32 = 4
        let number = socket(
            AF_NETLINK, Int32(SOCK_DGRAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue), sockDiag)
        return number >= 0 ? LoopbackSocket(owning: number) : nil
    }

    /// Lets this process open as many sockets as its hard limit allows.
    static func raiseLimit() {
        var limit = rlimit()
        let resource = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
        guard unsafe getrlimit(resource, &limit) == 0 else { return }
        limit.rlim_cur = limit.rlim_max
        _ = unsafe setrlimit(resource, &limit)
    }

    private static func make(family: Int32 = AF_INET) throws(SocketError) -> LoopbackSocket {
        let kind = Int32(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue)
        let number = socket(family, kind, 0)
        guard number >= 0 else { throw SocketError("create a socket") }
        return LoopbackSocket(owning: number)
    }

    private static func loopback(_ port: UInt16) -> sockaddr_in {
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_port = port.bigEndian
        address.sin_addr.s_addr = UInt32(0x7F00_0001).bigEndian
        return address
    }

    // MARK: Ports

    package var port: UInt16 { unsafe port { unsafe getsockname(descriptor, $0, $1) } }

    /// The peer's port.
    package var remotePort: UInt16 { unsafe port { unsafe getpeername(descriptor, $0, $1) } }

    private func port(_ ask: (UnsafeMutablePointer<sockaddr>, UnsafeMutablePointer<socklen_t>) -> Int32) -> UInt16 {
        var address = sockaddr_in()
        var size = socklen_t(MemoryLayout<sockaddr_in>.size)
        let result = unsafe withUnsafeMutablePointer(to: &address) { pointer in
            unsafe pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { unsafe ask($0, &size) }
        }
        return result == 0 ? UInt16(bigEndian: address.sin_port) : 0
    }

    // MARK: Sending and receiving

    package func receive(_ countMax: Int = 1 << 16) -> Transfer {
        var count = 0
        let bytes = unsafe [UInt8](unsafeUninitializedCapacity: countMax) { buffer, filled in
            count = unsafe recv(descriptor, buffer.baseAddress, countMax, 0)
            filled = max(count, 0)
        }
        if count > 0 { return .moved(bytes) }
        if count == 0 { return .ended }
        return errno == EAGAIN || errno == EINTR ? .blocked : .failed(SocketError("receive").description)
    }

    /// - Returns: on success, `moved` with the bytes that remain to be sent.
    package func send(_ bytes: [UInt8]) -> Transfer {
        let flags = Int32(MSG_NOSIGNAL)
        let count = unsafe bytes.withUnsafeBytes { unsafe Glibc.send(descriptor, $0.baseAddress, $0.count, flags) }
        if count >= 0 { return .moved(Array(bytes.dropFirst(count))) }
        return errno == EAGAIN || errno == EINTR ? .blocked : .failed(SocketError("send").description)
    }

    /// Asks for Ethernet's segments and a small window, so that a slow reader holds the sender back as a slow network
    /// does. Loopback would buffer megabytes. It must precede the handshake, and a listener passes it on.
    func shrinkBuffers() {
        var segmentBytes = Int32(LinkProxy.segmentBytes)
        var bufferBytes: Int32 = 32 << 10
        let size = socklen_t(MemoryLayout<Int32>.size)
        _ = unsafe setsockopt(descriptor, Int32(IPPROTO_TCP), TCP_MAXSEG, &segmentBytes, size)
        _ = unsafe setsockopt(descriptor, SOL_SOCKET, SO_RCVBUF, &bufferBytes, size)
    }

    /// Makes closing the socket send a TCP reset.
    func resetOnClose() {
        var option = linger(l_onoff: 1, l_linger: 0)
        _ = unsafe setsockopt(descriptor, SOL_SOCKET, SO_LINGER, &option, socklen_t(MemoryLayout<linger>.size))
    }

    /// Shuts down the sending half of the connection.
    package func finishSending() { _ = shutdown(descriptor, Int32(SHUT_WR)) }
}

/// A failed socket system call.
package struct SocketError: Error, CustomStringConvertible {
    package let description: String

    init(_ operation: String, code: Int32 = errno) {
        description = "cannot \(operation): " + (unsafe strerror(code).map { unsafe String(cString: $0) } ?? "\(code)")
    }
}

/// A set of sockets to poll together.
package struct SocketPoll {
    private var entries: [pollfd] = []

    package init() {}

    /// - Returns: the index to pass to `isReady`.
    package mutating func add(_ socket: LoopbackSocket, reading: Bool = false, writing: Bool = false) -> Int {
        add(descriptor: socket.descriptor, reading: reading, writing: writing)
    }

    mutating func add(descriptor: Int32, reading: Bool = false, writing: Bool = false) -> Int {
        let events = (reading ? POLLIN : 0) | (writing ? POLLOUT : 0)
        entries.append(pollfd(fd: descriptor, events: Int16(events), revents: 0))
        return entries.count - 1
    }

    package mutating func wait(milliseconds: Int32) {
        _ = unsafe poll(&entries, nfds_t(entries.count), milliseconds)
    }

    package func isReady(_ index: Int) -> Bool { entries[index].revents != 0 }
}

extension LoopbackSocket {
    /// - Returns: whether the socket became ready.
    package func wait(reading: Bool = false, writing: Bool = false, until deadline: ContinuousClock.Instant) -> Bool {
        while true {
            let rest = (deadline - .now) / .milliseconds(1)
            guard rest > 0 else { return false }
            var poll = SocketPoll()
            let index = poll.add(self, reading: reading, writing: writing)
            poll.wait(milliseconds: Int32(min(rest.rounded(.up), 60_000)))
            if poll.isReady(index) { return true }
        }
    }
}
