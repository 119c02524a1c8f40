internal import CConcordLinux

/// The path of a Unix domain socket.
package struct LocalSocketPath: Sendable {
    private let path: String
    private let directory: String
    private let name: String

    package init(_ path: String) {
        self.path = path
        let slash = path.utf8.lastIndex(of: UInt8(ascii: "/"))
        directory = slash.map { String(decoding: path.utf8[...$0], as: UTF8.self) } ?? "."
        name = slash.map { String(decoding: path.utf8[$0...].dropFirst(), as: UTF8.self) } ?? path
    }

    /// Creates a socket that only this user and root can connect to, replacing one that a crash left behind.
    package func listen() throws(SystemError) -> ListeningSocket {
        let parent = try Directory(directory)
        // Safe here and below: a string argument stays valid for the duration of the call.
        let result = unsafe concord_listen_local(parent.descriptor.number, name)
        _ = consume parent
        return ListeningSocket(Descriptor(owning: try checked(result, "listen on \(path)")))
    }

    package func connect() throws(SystemError) -> BlockingStream {
        let parent = try Directory(directory)
        let result = unsafe concord_connect_local(parent.descriptor.number, name)
        _ = consume parent
        return BlockingStream(StreamSocket(Descriptor(owning: try checked(result, "connect to \(path)"))))
    }

    /// Failure is harmless, because the next `listen` replaces the file.
    package func remove() {
        try? Directory(directory).remove(name)
    }
}

extension ListeningSocket {
    fileprivate init(_ descriptor: consuming Descriptor) {
        self.descriptor = descriptor
    }
}
