import Foundation

/// A stand-in for your HTTP server and client: it echoes one number per TCP connection on the loopback interface.
struct EchoServer {
    let port: Int
    private let listener: FileHandle

    init() throws {
        // Safe here and below: each pointer is to a local value that outlives the call, and is passed with its size.
        (listener, port) = try unsafe Self.open(port: 0) { unsafe bind($0, $1, $2) == 0 && listen($0, 16) == 0 }
    }

    /// Serves until the task is cancelled, and returns the requests.
    func run() async -> [Int] {
        await withTaskCancellationHandler {
            await Self.onThread {
                var served: [Int] = []
                while case let socket = accept(listener.fileDescriptor, nil, nil), socket >= 0 {
                    defer { close(socket) }
                    // The library's check that the port is open sends nothing.
                    guard let request = Self.receive(from: socket) else { continue }
                    served.append(request)
                    Self.write(request, to: socket)
                }
                return served
            }
        } onCancel: {
            shutdown(listener.fileDescriptor, Int32(SHUT_RDWR))
        }
    }

    static func call(port: Int, request: Int) async throws {
        let reply = await onThread { () -> Int? in
            guard let socket = try? unsafe open(port: port, { unsafe connect($0, $1, $2) == 0 }).socket else {
                return nil
            }
            defer { try? socket.close() }
            write(request, to: socket.fileDescriptor)
            return receive(from: socket.fileDescriptor)
        }
        guard reply == request else { throw POSIXError(.ECONNRESET) }
    }

    /// Keeps blocking calls off the threads that run tasks.
    private static func onThread<Result: Sendable>(_ work: @escaping @Sendable () -> Result) async -> Result {
        await withCheckedContinuation { continuation in
            Thread.detachNewThread { continuation.resume(returning: work()) }
        }
    }

    private static func write(_ number: Int, to socket: Int32) {
        unsafe send(socket, [number], MemoryLayout<Int>.size, Int32(MSG_NOSIGNAL))
    }

    private static func receive(from socket: Int32) -> Int? {
        var number = 0
        return unsafe recv(socket, &number, MemoryLayout<Int>.size, Int32(MSG_WAITALL)) == MemoryLayout<Int>.size
            ? number : nil
    }

    private static func open(
        port: Int, _ attach: (Int32, UnsafePointer<sockaddr>, socklen_t) -> Bool
    ) throws -> (socket: FileHandle, localPort: Int) {
        let handle = FileHandle(fileDescriptor: socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0), closeOnDealloc: true)
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_addr.s_addr = unsafe inet_addr("127.0.0.1")
        address.sin_port = UInt16(port).bigEndian
        var size = socklen_t(MemoryLayout<sockaddr_in>.size)
        let isOpen = unsafe withUnsafeMutablePointer(to: &address) {
            unsafe $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                unsafe attach(handle.fileDescriptor, $0, size) && getsockname(handle.fileDescriptor, $0, &size) == 0
            }
        }
        guard isOpen else { throw POSIXError(POSIXErrorCode(rawValue: errno) ?? .EIO) }
        return (handle, Int(UInt16(bigEndian: address.sin_port)))
    }
}
