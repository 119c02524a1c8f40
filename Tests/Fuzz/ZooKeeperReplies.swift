import ConcordCopy
import ConcordModel
import ConcordZooKeeper

/// Answers each request with the next part of the input: a byte for the error, one for the length, and the body.
private final class ScriptedEnsemble: RemoteEnsemble {
    let name = "ZooKeeper"
    let loginAdvice = ""
    let connectionsCount = 1
    var rest: ArraySlice<UInt8> = []

    func exchange(_ requests: [EnsembleRequest]) -> [EnsembleReply] { requests.map { _ in next() } }
    func takeNotifications() -> [JuteReader] { [next().body] }

    private func next() -> EnsembleReply {
        let error = Int32(Int8(bitPattern: rest.popFirst() ?? 0))
        let count = Int(rest.popFirst() ?? 0)
        defer { rest = rest.dropFirst(count) }
        return EnsembleReply(zxid: Int64(error) << 56, error: error, body: JuteReader(Array(rest.prefix(count))))
    }
}

/// Fuzzes what a copy reads from ZooKeeper. The first byte chooses the call. A listing names only children.
func fuzz(_ input: [UInt8]) {
    let remote = ScriptedEnsemble()
    remote.rest = input.dropFirst()
    let tree = EnsembleTree(remote, top: Key(text: "/a"))
    switch (input.first ?? 0) % 4 {
    case 0:
        guard case .node(let node) = try? tree.read([NodeVisit(.root, listsChildren: true)]).first else { return }
        precondition(node.children?.allSatisfy { $0.parent == .root && $0.count > 1 } == true, "a child is none")
        precondition(node.contents.nextSequence <= ZNodeLimits.importedSequenceMax, "a counter is out of range")
    case 1:
        let keys = (try? tree.news().notices.map(\.key)) ?? []
        precondition(keys.allSatisfy { $0.isRoot || $0.isBelow(.root) }, "a notification is outside the copy")
    case 2: _ = try? tree.stamps(of: [.root])
    default:
        let target = EnsembleTarget(tree, origin: .root, needsRisingZxids: true, packetBytesMax: 1 << 20)
        try? target.delete([Key(text: "/b")])
        try? target.begin(at: 1, children: [])
    }
}
