import ConcordAPI
import ConcordBytes
import ConcordLinux
import ConcordModel
import ConcordProbe
import ConcordText

/// A listener on loopback that the test's own thread serves, and a prober that may reach only loopback.
struct MockTarget: ~Copyable {
    let listener: ListeningSocket
    let port: UInt16
    let prober: Prober
    private let wakeup: Wakeup

    /// The prober resolves `both.test` to both loopback addresses, hangs on `slow*`, takes 600 ms over `late*`, and
    /// knows no other name.
    init(allowing allowed: String = "127.0.0.1,::1", isOwnPort: Bool = false) throws {
        let listener = try ListeningSocket(SocketAddress(ipBytes: [127, 0, 0, 1], port: 0), name: "a target")
        let port = try listener.localPort()
        let wakeup = try Wakeup()
        let never = try Wakeup()
        let prober = try Prober(
            allowList: ProbeAllowList(parsing: allowed), ownPorts: isOwnPort ? [port] : [], waking: wakeup
        ) { target in
            if target.host.hasPrefix("slow") { _ = never.wait(milliseconds: 5000) }
            if target.host.hasPrefix("late") { _ = never.wait(milliseconds: 600) }
            let hosts = target.host == "both.test" ? ["::1", "127.0.0.1"] : []
            return hosts.compactMap { SocketAddress.literal(HostAndPort(host: $0, port: 0)) }
        }
        self.listener = listener
        self.port = port
        self.wakeup = wakeup
        self.prober = prober
    }

    func probe(
        _ kind: Probe.Kind = .tcp, host: String = "127.0.0.1", tls: Probe.TLS? = nil, timeout: UInt64 = 10_000
    ) -> Probe {
        Probe(kind: kind, host: host, port: port, tls: tls, timeoutMilliseconds: timeout)
    }

    func submit(_ probes: [Probe]) { prober.submit(probes.enumerated().map { (ProbeID(UInt64($0)), $1) }) }

    /// Waits for this many results, and returns them in the order of their probes.
    func results(_ count: Int = 1) -> [ProbeResult] {
        var found = prober.takeResults()
        while found.count < count, wakeup.wait(milliseconds: 20_000) { found += prober.takeResults() }
        return found.sorted { $0.id.rawValue < $1.id.rawValue }.map(\.result)
    }

    /// Like the leader, repeats a probe that a busy machine has voided.
    func result(of probe: Probe) -> ProbeResult? {
        for _ in 0..<20 {
            submit([probe])
            if let result = results().first, result != .void { return result }
        }
        return .void
    }

    func accept(tls: TLSContext? = nil) throws -> BlockingStream {
        _ = try listener.descriptor.waitReadable(milliseconds: 10_000)
        guard var socket = try listener.accept() else { throw SystemError.timeout("accept") }
        socket.tls = tls.map { TLSSession(accepting: $0, allowsPlaintext: false) }
        return BlockingStream(socket)
    }
}

extension BlockingStream {
    /// Returns the next bytes, or an empty text at the end of the stream.
    func readText() throws -> String {
        var input = ByteQueue()
        _ = try receive(into: &input, scratch: ScratchBuffer(), deadline: SystemClock.monotonicMilliseconds() + 10_000)
        return String(decoding: input.storage, as: UTF8.self)
    }

    func write(_ text: String) throws {
        try sendAll(Array(text.utf8), deadline: SystemClock.monotonicMilliseconds() + 10_000)
    }
}
