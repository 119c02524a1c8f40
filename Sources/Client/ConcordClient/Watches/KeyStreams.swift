import ConcordAPI
import Synchronization

/// Tells the followers of single keys when to read again, so that a hundred of them need one connection.
///
/// Nothing is retried here. When a stream fails, its followers read on their own, and come back once that works. So a
/// key that is refused holds up no other.
final class KeyStreams: Sendable {
    /// The state of a key, as far as it shows a change.
    struct Sighting: Equatable, Sendable {
        /// The revision of the node; `nil` if it does not exist.
        let revision: UInt64?
        let cluster: String?
    }

    private let executor: RequestExecutor
    private let streams = Mutex<[SharedKeyStream]>([])
    /// `count` includes the reads that wait.
    private let reads = Mutex((count: 0, waiting: [OneShot]()))

    init(_ executor: RequestExecutor) { self.executor = executor }

    /// Yields the key's present state, and the latest one after each change. It ends when the connection does.
    func sightings(of path: String) -> AsyncStream<Sighting> {
        let (sightings, follower) = AsyncStream.makeStream(of: Sighting.self, bufferingPolicy: .bufferingNewest(1))
        streams.withLock { streams in
            streams.removeAll(where: \.isOver)
            guard !streams.contains(where: { $0.add(path, follower) }) else { return }
            let stream = SharedKeyStream(executor)
            _ = stream.add(path, follower)
            streams.append(stream)
            // The task is detached so that it does not inherit the first follower's lease scope.
            Task.detached { await stream.run() }
        }
        return sightings
    }

    /// Waits until few other followers read, since each read at once leaves a connection in the pool. The wait is
    /// limited, so that an outage fails all first reads together. `endRead` must follow.
    func beginRead() async {
        let turn = OneShot()
        let mustWait = reads.withLock { reads in
            reads.count += 1
            guard reads.count > ClientLimits.followerReadsMax else { return false }
            reads.waiting.append(turn)
            return true
        }
        guard mustWait else { return }
        let environment = executor.environment
        try? await environment.run(until: environment.now() + ClientLimits.followerReadWaitMax) { await turn.wait() }
        reads.withLock { $0.waiting.removeAll { $0 === turn } }
    }

    func endRead() {
        let next = reads.withLock { reads -> OneShot? in
            reads.count -= 1
            let hasRoom = reads.count - reads.waiting.count < ClientLimits.followerReadsMax
            return hasRoom && !reads.waiting.isEmpty ? reads.waiting.removeFirst() : nil
        }
        next?.fire()
    }
}

/// One `POST /v1/watch`. No watch can be added to an open stream, so it is opened anew for further keys.
private final class SharedKeyStream: Sendable {
    typealias Follower = AsyncStream<KeyStreams.Sighting>.Continuation

    private struct Key {
        let id: Int
        let path: String
        let follower: Follower
    }

    private struct State {
        var keys: [Key] = []
        var lastID = 0
        var pathBytes = 0
        /// Fires when a key has been added, or the last one removed.
        var change = OneShot()
        var isOver = false
    }

    private let executor: RequestExecutor
    private let state = Mutex(State())

    init(_ executor: RequestExecutor) { self.executor = executor }

    var isOver: Bool { state.withLock { $0.isOver } }

    /// - Returns: false if there is no room. The first key always has room.
    func add(_ path: String, _ follower: Follower) -> Bool {
        let added = state.withLock { state -> (id: Int, change: OneShot)? in
            let fits = state.pathBytes + path.utf8.count <= ClientLimits.sharedPathBytesMax || state.keys.isEmpty
            guard fits, !state.isOver, state.keys.count < ClientLimits.sharedWatchesMax else { return nil }
            state.lastID += 1
            state.pathBytes += path.utf8.count
            state.keys.append(Key(id: state.lastID, path: path, follower: follower))
            return (state.lastID, state.change)
        }
        guard let added else { return false }
        follower.onTermination = { [self] _ in remove(added.id) }
        added.change.fire()
        return true
    }

    private func remove(_ id: Int) {
        let change = state.withLock { state -> OneShot? in
            let key = state.keys.firstIndex { $0.id == id }.map { state.keys.remove(at: $0) }
            state.pathBytes -= key?.path.utf8.count ?? 0
            return state.keys.isEmpty ? state.change : nil
        }
        change?.fire()
    }

    /// Returns when no key is left.
    func run() async {
        var reader: Task<Void, Never>?
        while true {
            await executor.environment.sleep(ClientLimits.sharedWatchGathering)
            reader?.cancel()
            await reader?.value
            let change = OneShot()
            let keys = state.withLock { state in
                state.change = change
                state.isOver = state.keys.isEmpty
                return state.keys
            }
            guard !keys.isEmpty else { return }
            let served = OneShot()
            reader = Task {
                await read(keys, served: served)
                if !Task.isCancelled { for key in keys { key.follower.finish() } }
                served.fire()
            }
            // Keys that keep coming must not replace each stream before it has served the earlier ones.
            await served.wait()
            await change.wait()
        }
    }

    /// Returns when the stream fails or the task is cancelled.
    /// - Parameter served: fires once every key has had its first sighting.
    private func read(_ keys: [Key], served: OneShot) async {
        let watches = keys.indices.map { index in
            var watch = WatchListRequest.Watch(id: "\(index)", path: keys[index].path)
            watch.initial = true
            watch.values = false
            watch.progressMilliseconds = UInt64(ClientLimits.viewPulseMilliseconds)
            return watch
        }
        let request = TransportRequest.json(
            "POST", "/v1/watch", JSONDocument.encode(WatchListRequest(watches: watches)))
        let member = executor.ring.first
        let stream = LineStream(executor, request, to: executor.ring[member], patience: ClientLimits.viewSilence)
        var revisions = [UInt64?](repeating: nil, count: keys.count)
        var syncedCount = 0
        lines: while !Task.isCancelled, case .line(let line) = await stream.next() {
            guard let document = JSONDocument.decodeReply(WatchDocument.self, from: line) else { break }
            let index = document.id.flatMap { Int($0) }.flatMap { keys.indices.contains($0) ? $0 : nil }
            switch (document.message, index) {
            case (.noLeader, _), (.end, _): break lines
            case (.initial(let node), let index?): revisions[index] = node.revision
            case (.synced, let index?):
                keys[index].follower.yield(.init(revision: revisions[index], cluster: stream.cluster))
                syncedCount += 1
                if syncedCount == keys.count { served.fire() }
            case (.events(let events), let index?):
                let revision = events.events.last?.type == "delete" ? nil : events.revision
                keys[index].follower.yield(.init(revision: revision, cluster: stream.cluster))
            default: executor.events.served(by: executor.ring[member])
            }
        }
        if !Task.isCancelled { _ = executor.ring.next(after: member) }
    }
}

/// One follower's use of the shared streams.
struct FollowedKey<Element>: Sendable {
    enum News {
        /// The key differs from what the follower has.
        case change
        /// The stream has worked, and is lost.
        case interruption
        /// The follower must wait by a long poll.
        case noStream
    }

    let streams: KeyStreams
    private let path: String
    private let revision: @Sendable (Element) -> UInt64?
    private var sightings: AsyncStream<KeyStreams.Sighting>?
    private var hasSighting = false
    private var pollsUntil = Duration.zero

    /// - Parameter revision: returns that of the node in an element; `nil` if there is none.
    init(_ path: String, _ streams: KeyStreams, revision: @escaping @Sendable (Element) -> UInt64?) {
        self.streams = streams
        self.path = path
        self.revision = revision
    }

    /// Waits until the key may differ from `element`, which `cluster` has sent.
    mutating func news(since element: Element, of cluster: String?, _ environment: ClientEnvironment) async -> News {
        guard environment.now() >= pollsUntil else { return .noStream }
        let sightings = sightings ?? streams.sightings(of: path)
        self.sightings = sightings
        for await sighting in sightings {
            hasSighting = true
            if sighting != KeyStreams.Sighting(revision: revision(element), cluster: cluster) { return .change }
        }
        self.sightings = nil
        if exchange(&hasSighting, with: false) { return .interruption }
        // A proxy may hold streams back, or refuse them.
        pollsUntil = environment.now() + ClientLimits.sharedWatchRest
        return .noStream
    }
}
