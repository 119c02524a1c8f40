import ConcordBytes
import ConcordClient
import Synchronization

/// Alternates between tasks and the world: tasks run until all of them wait, then time jumps to the next event.
///
/// The world wakes tasks only through `AsyncStream`s, so no application code runs under its lock.
final class Engine: Sendable {
    let world: Mutex<World>
    let executor: SeededExecutor

    init(seed: UInt64, membersCount: Int) {
        world = Mutex(World(seed: seed, membersCount: membersCount))
        executor = SeededExecutor(seed: ~seed)
    }

    var now: Duration { .microseconds(world.withLock { $0.timeline.now }) }

    /// Runs on the calling thread until `isDone` or for `duration` of virtual time.
    func run(for duration: Duration, until isDone: () -> Bool = { false }) {
        let end = world.withLock { world in
            let end = world.timeline.now + duration.virtualMicroseconds
            // This event stops the clock at the end, even if all others are later or there are none.
            world.timeline.schedule(on: world.hosts[0], at: end) {}
            return end
        }
        var busyJobs = 0
        while !isDone() {
            busyJobs = executor.runNext() ? busyJobs + 1 : 0
            guard busyJobs == 0 || busyJobs > TestKitLimits.busyJobsMax else { continue }
            let now = world.withLock { world in
                world.timeline.advance()
                return world.timeline.now
            }
            if now >= end { return }
        }
    }

    /// Waits until `duration` has passed and the host is not paused, or until the task is cancelled.
    func sleep(_ duration: Duration, on host: Int) async {
        guard !Task.isCancelled else { return }
        let (timer, continuation) = AsyncStream.makeStream(of: Never.self)
        world.withLock { world in
            // Every sleep takes some time, so that a loop of empty sleeps cannot stop the clock.
            let end = world.timeline.now + max(1, duration.virtualMicroseconds)
            world.timeline.schedule(on: world.hosts[host], at: end) { continuation.finish() }
        }
        for await _ in timer {}
    }

    func note(_ text: String, on host: Int) {
        world.withLock { $0.timeline.note($0.hosts[host], text) }
    }

    /// Creates a client that takes its time, random numbers and network from this engine.
    func client(on host: Int, options: ConcordClient.Options) throws(ConcordError) -> ConcordClient {
        let endpoints = world.withLock { world in
            world.clients[host] = World.Client()
            return world.endpoints.map(\.clientURL)
        }
        var environment = ClientEnvironment(
            now: { self.now }, sleep: { await self.sleep($0, on: host) },
            random: { self.world.withLock { $0.timeline.random.next() } },
            accepts: { _, port in self.world.withLock { !$0.closedPorts.contains(port) } })
        environment.usesThreads = false
        environment.wallMilliseconds = { self.world.withLock { $0.timeline.wallMilliseconds(on: $0.hosts[host]) } }
        return try ConcordClient(
            endpoints: endpoints, transport: VirtualTransport(engine: self, host: host), options: options,
            environment: environment)
    }
}
