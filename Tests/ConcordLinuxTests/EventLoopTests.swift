import ConcordBytes
import ConcordLinux
import ConcordText
import Testing

@Suite struct EventLoopTests {
    @Test func `an idle loop waits until its deadline`() throws {
        let loop = try EventLoop()
        var ready: [ReadyDescriptor] = []
        let start = SystemClock.monotonicMilliseconds()
        try loop.wait(until: start + 20, into: &ready)
        #expect(ready.isEmpty)
        #expect(SystemClock.monotonicMilliseconds() >= start + 20)
    }

    @Test func `wait returns immediately if the deadline has passed`() throws {
        let loop = try EventLoop()
        var ready = [ReadyDescriptor(token: 9, isReadable: true, isWritable: false, isClosed: false)]
        try loop.wait(until: 0, into: &ready)
        #expect(ready.isEmpty)
    }

    @Test func `a wakeup from another thread is seen even if it precedes the wait`() throws {
        let loop = try EventLoop()
        let wakeup = loop.wakeup
        var ready: [ReadyDescriptor] = []
        let thread = try Thread.start(name: "waker") { wakeup.signal() }
        thread.join()
        try loop.wait(until: nil, into: &ready)
        #expect(ready.isEmpty)
        // The wakeup was consumed, so it does not interrupt the next wait.
        let start = SystemClock.monotonicMilliseconds()
        try loop.wait(until: start + 10, into: &ready)
        #expect(SystemClock.monotonicMilliseconds() >= start + 10)
    }

    @Test func `accept, read, write and close events carry the socket's token`() throws {
        let loop = try EventLoop()
        let loopback = try Loopback()
        try loop.watch(loopback.listener.descriptor.number, token: 1, interest: .readable)
        let client = try StreamSocket.connect(to: loopback.address)
        try loop.watch(client.number, token: 2, interest: .writable)
        var seen: Set<UInt64> = []
        var ready: [ReadyDescriptor] = []
        while seen.count < 2 {
            try loop.wait(until: soon(), into: &ready)
            try #require(!ready.isEmpty)
            for event in ready { seen.insert(event.token) }
        }
        #expect(client.connectionResult() == nil)
        guard let server = try loopback.listener.accept() else {
            Issue.record("the listener was ready and had no connection")
            return
        }
        let another = try loopback.listener.accept() == nil
        #expect(another, "one connection was accepted twice")

        try loop.change(client.number, token: 2, interest: .readable)
        try loop.watch(server.number, token: 3, interest: .readable)
        #expect(client.send(Array("hello".utf8), from: 0) == .moved(5))
        try loop.wait(until: soon(), into: &ready)
        #expect(ready == [ReadyDescriptor(token: 3, isReadable: true, isWritable: false, isClosed: false)])
        var queue = ByteQueue()
        let scratch = ScratchBuffer()
        #expect(server.receive(into: &queue, scratch: scratch) == .moved(5))
        #expect(queue.take(5) == Array("hello".utf8))
        #expect(server.receive(into: &queue, scratch: scratch) == .blocked)

        client.shutdownWrite()
        try loop.wait(until: soon(), into: &ready)
        #expect(ready.map(\.token) == [3] && ready.allSatisfy(\.isReadable))
        #expect(server.receive(into: &queue, scratch: scratch) == .ended)
        loop.unwatch(server.number)
        try loop.wait(until: 0, into: &ready)
        #expect(ready.isEmpty)
    }

    @Test func `registering a descriptor twice fails`() throws {
        let loop = try EventLoop()
        let wakeup = try Wakeup()
        try loop.watch(wakeup.number, token: 1, interest: .readable)
        #expect(throws: SystemError.self) {
            try loop.watch(wakeup.number, token: 2, interest: .readable)
        }
    }
}

@Suite struct MailboxTests {
    @Test func `a mailbox delivers every value and preserves each sender's order`() throws {
        let mailbox = Mailbox<(sender: Int, number: Int)>(waking: try Wakeup())
        let threads = try (0..<4).map { sender in
            try Thread.start(name: "sender") {
                for number in 0..<5_000 { mailbox.post((sender, number)) }
            }
        }
        var next = [0, 0, 0, 0]
        while next.reduce(0, +) < 20_000 {
            for (sender, number) in mailbox.waitAndTakeAll() {
                #expect(next[sender] == number)
                next[sender] = number + 1
            }
        }
        threads.forEach { $0.join() }
        #expect(mailbox.takeAll().isEmpty)
    }

    @Test func `batches arrive in order and an empty batch delivers nothing`() throws {
        let mailbox = Mailbox<Int>(waking: try Wakeup())
        mailbox.post([])
        #expect(mailbox.waitAndTakeAll(milliseconds: 1).isEmpty)
        mailbox.post([1, 2])
        mailbox.post([3])
        #expect(mailbox.waitAndTakeAll() == [1, 2, 3])
    }

    @Test func `waiting on an empty mailbox times out`() throws {
        let mailbox = Mailbox<Int>(waking: try Wakeup())
        let start = SystemClock.monotonicMilliseconds()
        #expect(mailbox.waitAndTakeAll(milliseconds: 15).isEmpty)
        #expect(SystemClock.monotonicMilliseconds() >= start + 15)
    }
}

/// A listener on a free loopback port.
struct Loopback: ~Copyable {
    let listener: ListeningSocket
    let target: HostAndPort
    let address: SocketAddress

    init() throws {
        let any = try #require(SocketAddress.literal(HostAndPort(host: "127.0.0.1", port: 0)))
        let listener = try ListeningSocket(any, name: "127.0.0.1:0")
        let target = HostAndPort(host: "127.0.0.1", port: try listener.localPort())
        self.address = try #require(SocketAddress.literal(target))
        self.target = target
        self.listener = listener
    }
}

/// A deadline that only a hung test would reach.
func soon() -> UInt64 { SystemClock.monotonicMilliseconds() + 10_000 }
