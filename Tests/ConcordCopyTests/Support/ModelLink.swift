import ConcordBytes
import ConcordCopy
import ConcordEtcd
import ConcordHTTP2
import ConcordModel

/// One run's connection to a model. The world moves on before each call, and decides what becomes of it.
final class ModelLink: RemoteEtcd {
    let name: String
    private let model: ModelEtcd
    private unowned let world: CopyWorld
    private var watchedTerm: UInt64 = 0
    /// The next revision of the watch, whether it has caught up once, and whether it owes a progress notification.
    private var watch: (next: UInt64, isSynced: Bool, owesProgress: Bool)?
    private var unread: [RemoteReply] = []

    init(to model: ModelEtcd, in world: CopyWorld) {
        name = model.isConcord ? "Concord" : "etcd"
        self.model = model
        self.world = world
    }

    func send(_ calls: [RemoteCall], showing run: UInt64) throws(CopyFailure) -> [ModelEtcd.Answer] {
        do { return try world.carry(calls, to: model) { [model] in model.answer($0, showing: run) } } catch {
            throw lost()
        }
    }

    func startWatch(_ call: RemoteCall) -> Bool {
        guard world.carriesStreams, case .watch(let revision, let asksForProgress) = call else { return false }
        watch = (revision, false, asksForProgress)
        watchedTerm = model.term
        unread = []
        // A progress notification of an old etcd overtakes the events.
        if asksForProgress, !model.isConcord { unread = [reply()] }
        return true
    }

    func nextWatchReply() throws(CopyFailure) -> RemoteReply? {
        world.moveOn()
        if world.strikes() || world.now < model.downUntil { throw lost() }
        guard let (next, isSynced, owesProgress) = watch, watchedTerm == model.term else { return nil }
        if !unread.isEmpty { return unread.removeFirst() }
        var reply = reply()
        guard isSynced || next >= model.compacted else {
            reply.watch = .compacted
            return reply
        }
        let last = min(model.revision, next + world.random.below(20))
        var events = Array(model.events.reversed().prefix { $0.current.modified >= next }.reversed())
        events.removeAll { $0.current.modified > last }
        // An old etcd has dropped the deletions at the revision of its compaction.
        if !isSynced, !model.isConcord { events.removeAll { $0.isDeletion && $0.current.modified == model.compacted } }
        watch = (last + 1, isSynced || last == model.revision && !model.isConcord, owesProgress)
        if events.isEmpty {
            if next <= model.revision { return try nextWatchReply() }
            guard owesProgress else { throw lost() }
            watch?.owesProgress = false
            reply.revision = last
            return reply
        }
        let cut = Int(world.random.below(UInt64(events.count)))
        reply.events = Array(events[cut...])
        guard cut > 0 else { return reply }
        unread = [reply]
        reply.events = Array(events[..<cut])
        reply.watch = .fragment
        return reply
    }

    private func reply() -> RemoteReply {
        var reply = RemoteReply()
        reply.revision = model.revision
        return reply
    }

    private func lost() -> CopyFailure {
        watch = nil
        return .unavailable("the connection is lost")
    }
}
