import ConcordBytes
import ConcordLinux
import ConcordText
import Glibc
import Testing

@Suite struct AddressTests {
    @Test func `loopback and wildcard addresses are recognized`() throws {
        func address(_ text: String) throws -> SocketAddress {
            let target = try #require(HostAndPort(text))
            return try #require(SocketAddress.literal(target))
        }
        #expect(try address("127.0.0.1:1").isLoopback)
        #expect(try address("127.9.9.9:1").isLoopback)
        #expect(try address("localhost:1").isLoopback)
        #expect(try address("[::1]:1").isLoopback)
        #expect(try !address("10.0.0.1:1").isLoopback)
        #expect(try !address("[::2]:1").isLoopback)
        #expect(try !address("0.0.0.0:1").isLoopback)
        #expect(try address("0.0.0.0:1").isWildcard)
        #expect(try address("[::]:1").isWildcard)
        #expect(try !address("127.0.0.1:1").isWildcard)
    }

    @Test func `a host name is not an address literal`() {
        #expect(SocketAddress.literal(HostAndPort(host: "no-such-host", port: 1)) == nil)
    }

    @Test func `network errors of a pending connection are not failures of the listener`() {
        for code in [ECONNABORTED, ENETDOWN, EHOSTUNREACH] { #expect(ListeningSocket.isConnectionFailure(code)) }
        for code in [EMFILE, ENOMEM, EBADF] { #expect(!ListeningSocket.isConnectionFailure(code)) }
    }
}

@Suite struct SocketTests {
    @Test func `connecting to a closed port reports connection refused`() throws {
        let target: HostAndPort
        do {
            let loopback = try Loopback()
            target = loopback.target
        }
        #expect {
            _ = try BlockingStream.connect(to: target, timeoutMilliseconds: 5_000)
        } throws: { error in
            (error as? SystemError)?.isConnectionRefused == true
        }
    }

    @Test func `a pending connection is reset when its listener closes`() throws {
        let connection: StreamSocket
        do {
            let loopback = try Loopback()
            connection = try StreamSocket.connect(to: loopback.address)
            _ = try loopback.listener.descriptor.waitReadable(milliseconds: 10_000)
        }
        _ = try connection.descriptor.waitWritable(milliseconds: 10_000)
        #expect(connection.connectionResult()?.isConnectionReset == true)
    }

    @Test func `a second listener on the same port fails with the address in the message`() throws {
        let loopback = try Loopback()
        #expect {
            _ = try ListeningSocket(loopback.address, name: "\(loopback.target)")
        } throws: { error in
            guard let error = error as? SystemError else { return false }
            return error.isAddressInUse && error.description.contains("\(loopback.target)")
        }
    }

    @Test func `a megabyte goes through a blocking stream in both directions`() throws {
        let loopback = try Loopback()
        let sent = (0..<1 << 20).map { UInt8(truncatingIfNeeded: $0 &* 31 >> 3) }
        let target = loopback.target
        let client = try Thread.start(name: "client") {
            do {
                let stream = try BlockingStream.connect(to: target, timeoutMilliseconds: 10_000)
                try stream.sendAll(sent, deadline: soon())
                stream.socket.shutdownWrite()
                var echoed = ByteQueue()
                let scratch = ScratchBuffer()
                while try stream.receive(into: &echoed, scratch: scratch, deadline: soon()) {}
                #expect(echoed.take(echoed.count) == sent)
            } catch {
                Issue.record(error)
            }
        }
        _ = try loopback.listener.descriptor.waitReadable(milliseconds: 10_000)
        guard let accepted = try loopback.listener.accept() else {
            Issue.record("nobody connected")
            return
        }
        let server = BlockingStream(accepted)
        var received = ByteQueue()
        let scratch = ScratchBuffer(count: 1000)
        while try server.receive(into: &received, scratch: scratch, deadline: soon()) {}
        #expect(received.count == sent.count)
        try server.sendAll(&received, deadline: soon())
        server.socket.shutdownWrite()
        client.join()
    }

    @Test func `a blocking stream times out at its deadline`() throws {
        let loopback = try Loopback()
        let stream = try BlockingStream.connect(to: loopback.target, timeoutMilliseconds: 5_000)
        var queue = ByteQueue()
        let scratch = ScratchBuffer()
        #expect {
            _ = try stream.receive(
                into: &queue, scratch: scratch, deadline: SystemClock.monotonicMilliseconds() + 10)
        } throws: { error in
            (error as? SystemError)?.isTimeout == true
        }
    }

    @Test func `sending on a reset connection throws instead of raising SIGPIPE`() throws {
        let loopback = try Loopback()
        let stream = try BlockingStream.connect(to: loopback.target, timeoutMilliseconds: 5_000)
        _ = try loopback.listener.descriptor.waitReadable(milliseconds: 10_000)
        do {
            _ = try loopback.listener.accept()
        }
        #expect(throws: SystemError.self) {
            for _ in 0..<1_000 { try stream.sendAll([UInt8](repeating: 1, count: 1000), deadline: soon()) }
        }
    }
}
