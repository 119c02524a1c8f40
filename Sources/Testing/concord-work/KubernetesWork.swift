import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordState

/// What Kubernetes' API servers ask of etcd: each update replaces an object at a known revision, and three watches get
/// it with its previous value. The calls are written as ready frames, so that the client adds next to nothing.
struct KubernetesWork {
    private static let objectBytes = 2048
    private static let watchersCount = 3
    /// A revision has this many bytes in a request, whatever its size, so that it can be replaced.
    private static let revisionBytes = 5

    private let cluster: MemoryCluster
    private var writer: GRPCCaller
    private var watchers: [GRPCCaller] = []
    /// Each object's transaction, before and after its revision.
    private let updates: [(head: [UInt8], tail: [UInt8])]
    private var revisions: [UInt64]
    private var revision: UInt64

    init(_ cluster: MemoryCluster, objectsCount: Int) throws(WorkFailure) {
        self.cluster = cluster
        writer = GRPCCaller(cluster.connectStream(), method: "/etcdserverpb.KV/Txn")
        updates = (0..<objectsCount).map {
            KubernetesWork.update(of: "/registry/pods/namespace-\(100 + $0 % 200)/pod-\(1_000_000 + $0)")
        }
        revisions = updates.map { _ in 0 }
        revision = cluster.state.revision.rawValue
        _ = try update(count: objectsCount)
        let range = field(1, Array("/registry/pods/".utf8)) + field(2, Array("/registry/pods0".utf8))
        let creation = field(1, range + [6 << 3, 1])
        for _ in 0..<KubernetesWork.watchersCount {
            var watcher = GRPCCaller(cluster.connectStream(), method: "/etcdserverpb.Watch/Watch")
            watcher.call(count: creation.count, endsStream: false) { $0.writeRaw(creation) }
            try cluster.serve(stream: watcher.channel)
            watchers.append(watcher)
        }
    }

    mutating func update(count: Int) throws(WorkFailure) -> Int {
        let done = try cluster.repeatTurns(count) { [cluster] turn throws(WorkFailure) in
            for position in turn { send(position % updates.count) }
            try cluster.serve(stream: writer.channel)
        }
        guard cluster.state.revision.rawValue == revision else { throw WorkFailure("an update has failed") }
        guard watchers.allSatisfy({ $0.channel.sentBytes >= done * 2 * KubernetesWork.objectBytes }) else {
            throw WorkFailure("a watcher has missed updates")
        }
        return done
    }

    private mutating func send(_ object: Int) {
        let ((head, tail), known) = (updates[object], revisions[object])
        writer.call(count: head.count + KubernetesWork.revisionBytes + tail.count, endsStream: true) { message in
            message.writeRaw(head)
            for place in 0..<KubernetesWork.revisionBytes {
                let continues: UInt8 = place + 1 < KubernetesWork.revisionBytes ? 0x80 : 0
                message.write(UInt8(known >> (7 * place) & 0x7F) | continues)
            }
            message.writeRaw(tail)
        }
        revision += 1
        revisions[object] = revision
    }

    /// If the key's last change has this revision, put the object, and else get it.
    private static func update(of name: String) -> (head: [UInt8], tail: [UInt8]) {
        let key = Array(name.utf8)
        let comparison = field(1, [2 << 3, 2] + field(3, key) + [6 << 3] + [UInt8](repeating: 0, count: revisionBytes))
        let put = field(2, field(1, key) + field(2, [UInt8](repeating: 7, count: objectBytes)))
        return (comparison.dropLast(revisionBytes), field(2, put) + field(3, field(1, field(1, key))))
    }
}

/// A field of protobuf with up to 16,383 bytes.
private func field(_ number: UInt8, _ bytes: [UInt8]) -> [UInt8] {
    let length = bytes.count < 128 ? [bytes.count] : [bytes.count & 0x7F | 0x80, bytes.count >> 7]
    return [number << 3 | 2] + length.map { UInt8($0) } + bytes
}
