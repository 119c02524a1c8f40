import ConcordHarness
import Testing

/// Tests the proxy with plain sockets in place of two members. Member 0 dials member 1.
@Suite struct LinkProxyTests {
    private final class Pair {
        let proxy: LinkProxy
        let listener: LoopbackSocket
        let dialer: LoopbackSocket
        let acceptor: LoopbackSocket

        init() throws {
            listener = try LoopbackSocket.listening()
            proxy = try LinkProxy(targets: [1, listener.port]) { _ in 0 }
            proxy.start()
            dialer = try LoopbackSocket.connecting(to: proxy.ports[1])
            #expect(dialer.wait(writing: true, until: .now + .seconds(5)))
            #expect(listener.wait(reading: true, until: .now + .seconds(5)))
            acceptor = try #require(listener.accepted())
        }

        deinit { proxy.stop() }

        /// Returns the text received, "closed" if the connection was closed, or `nil` on timeout.
        func text(at socket: LoopbackSocket, within milliseconds: Int = 5000) -> String? {
            guard socket.wait(reading: true, until: .now + .milliseconds(milliseconds)) else { return nil }
            switch socket.receive() {
            case .moved(let bytes): return String(decoding: bytes, as: UTF8.self)
            case .ended: return "closed"
            case .failed: return "closed"
            case .blocked: return nil
            }
        }

        /// Sends two messages in turn from member 1, after which the proxy has seen all earlier changes and data.
        func passesBackwards() -> Bool { ["1", "2"].allSatisfy { acceptor.sendAll($0) && text(at: dialer) == $0 } }

        /// Waits for the proxy's next loop iteration, which applies link changes.
        func settle() { RunSignal().wait(for: .milliseconds(60)) }
    }

    @Test func `bytes are forwarded in both directions`() throws {
        let pair = try Pair()
        #expect(pair.dialer.sendAll("there"))
        #expect(pair.text(at: pair.acceptor) == "there")
        #expect(pair.acceptor.sendAll("back"))
        #expect(pair.text(at: pair.dialer) == "back")
    }

    @Test func `a cut link holds back one direction until it is healed`() throws {
        let pair = try Pair()
        pair.proxy.set(.cut, from: 0, to: 1)
        pair.settle()
        #expect(pair.dialer.sendAll("there") && pair.acceptor.sendAll("back"))
        #expect(pair.text(at: pair.dialer) == "back")
        #expect(pair.text(at: pair.acceptor, within: 100) == nil)
        pair.proxy.heal(closingHeld: false)
        #expect(pair.text(at: pair.acceptor) == "there")
    }

    @Test func `healing a cut link can close its stalled connections`() throws {
        let pair = try Pair()
        pair.proxy.set(.cut, from: 1, to: 0)
        pair.settle()
        pair.proxy.heal(closingHeld: true)
        #expect(pair.text(at: pair.acceptor) == "closed" && pair.text(at: pair.dialer) == "closed")
    }

    @Test func `healing one fault leaves another on the same link in force`() throws {
        let pair = try Pair()
        let faults = [1, 2].map { _ in pair.proxy.inject(.cut, on: [.init(from: 0, to: 1)]) }
        pair.proxy.heal(faults[0])
        #expect(pair.passesBackwards())
        #expect(pair.dialer.sendAll("there") && pair.text(at: pair.acceptor, within: 100) == nil)
        #expect(pair.proxy.heal(faults[1]) == 1 && pair.text(at: pair.acceptor) == "there")
    }

    @Test(arguments: [
        LinkProxy.Link.delayed(.seconds(60)), .lossy(percent: 100), .slow(bytesPerSecond: 1), .narrow(bitsPerSecond: 8),
        .distant(.seconds(60)),
    ])
    func `a degraded link holds data back until it is healed`(link: LinkProxy.Link) throws {
        let pair = try Pair()
        let fault = pair.proxy.inject(link, on: [.init(from: 0, to: 1)])
        #expect(pair.passesBackwards() && pair.dialer.sendAll("a long message") && pair.passesBackwards())
        #expect(pair.text(at: pair.acceptor, within: 100) == nil)
        #expect(pair.proxy.heal(fault) == 1 && pair.text(at: pair.acceptor) == "a long message")
    }

    @Test func `a narrow link delivers a large message bit by bit, at its bandwidth`() throws {
        let pair = try Pair()
        _ = pair.proxy.inject(.narrow(bitsPerSecond: 800_000), on: [.init(from: 0, to: 1)])
        #expect(pair.passesBackwards())
        let start = ContinuousClock.now
        #expect(pair.dialer.sendAll(String(repeating: "x", count: 50_000)))
        var received = 0
        while received < 50_000 {
            received += try #require(pair.text(at: pair.acceptor)).count
            #expect(Double(received) <= (ContinuousClock.now - start) / .seconds(1) * 100_000)
        }
    }

    @Test func `a closed link drops existing and new connections`() throws {
        let pair = try Pair()
        pair.proxy.set(.closed, from: 0, to: 1)
        #expect(pair.text(at: pair.dialer) == "closed")
        let again = try LoopbackSocket.connecting(to: pair.proxy.ports[1])
        #expect(pair.text(at: again) == "closed")
    }
}
