package import ConcordClient
import Synchronization

/// The test kit's processes without its members, for a simulator that has its own. The caller supplies the time, in
/// microseconds, and carries the bytes.
package struct VirtualClients {
    /// What reaches a member. Each request has a connection of its own.
    package enum Arrival: Sendable {
        case request(connection: UInt64, member: Int, bytes: [UInt8])
        case close(connection: UInt64)
    }

    package let clock: VirtualClock
    package let processes: [VirtualProcess]
    private let engine: Engine
    private let operatorClient: ConcordClient

    /// - Parameters:
    ///   - options: those of each process.
    ///   - wallStart: the processes' wall clocks at the time 0, in milliseconds.
    package init(seed: UInt64, members: [String], options: [ConcordClient.Options], wallStart: Int64)
        throws(ConcordError)
    {
        let engine = Engine(seed: seed, membersCount: 0)
        let host = engine.world.withLock { world in
            world.timeline.wallStart = wallStart
            world.externalMembers = members.map { ExternalMember(world.addHost($0), world.timeline) }
            return world.addHost("operator").number
        }
        let client = try engine.client(on: host, options: ConcordClient.Options())
        self.engine = engine
        operatorClient = client
        clock = VirtualClock(engine: engine, testHost: host)
        processes = try options.indices.map { number throws(ConcordError) in
            try VirtualProcess(engine, name: "process \(number)", options: options[number], testClient: client)
        }
    }

    /// When `run` next has something to do.
    package var nextTime: UInt64? { engine.world.withLock { $0.timeline.nextTime } }

    /// Lets the processes run until `time`, and then calls `body`. Only `body` may respond or touch a process.
    package func run(until time: UInt64, _ body: () -> Void) -> [Arrival] {
        engine.world.withLock { $0.timeline.schedule(on: $0.hosts[0], at: time) {} }
        engine.executor.capturingJobs {
            settle(until: time)
            body()
            settle(until: time)
        }
        return engine.world.withLock { $0.externalMembers.flatMap { exchange(&$0.arrivals, with: []) } }
    }

    package func respond(_ bytes: [UInt8], on connection: UInt64) {
        engine.world.withLock { $0.exchanges[connection]?.respond(bytes) }
    }

    package func breakOff(_ connection: UInt64, _ failure: TransportFailure) {
        engine.world.withLock { $0.exchanges[connection]?.breakOff(failure) }
    }

    /// Kills the processes, and lets their tasks end.
    package func end() {
        engine.executor.capturingJobs {
            for process in processes { process.kill() }
            operatorClient.shutdown()
            settle(until: (engine.now + .seconds(60)).virtualMicroseconds)
        }
        engine.world.withLock { $0.timeline.discardEvents() }
    }

    private func settle(until time: UInt64) {
        while true {
            while engine.executor.runNext() {}
            guard let next = nextTime, next <= time else { return }
            engine.world.withLock { $0.timeline.advance() }
        }
    }
}

/// Collects what the clients send to a member of a simulator.
final class ExternalMember: ExchangeTarget {
    let host: Host
    let timeline: Timeline
    fileprivate var arrivals: [VirtualClients.Arrival] = []

    fileprivate init(_ host: Host, _ timeline: Timeline) {
        self.host = host
        self.timeline = timeline
    }

    func accept(_ exchange: Exchange, _ bytes: [UInt8]) {
        arrivals.append(.request(connection: exchange.number, member: host.number, bytes: bytes))
    }

    func abandon(_ exchange: Exchange) { arrivals.append(.close(connection: exchange.number)) }
}
