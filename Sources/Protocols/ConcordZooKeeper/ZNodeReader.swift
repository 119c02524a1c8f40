import ConcordBytes
import ConcordModel
import ConcordState

/// Answers one read or `multiRead` from a state. It touches nothing else, so it can run on the worker thread.
struct ZNodeReader {
    let caller: ZNodeCaller
    /// The work done so far, in units of a plain read.
    private(set) var work = 0
    /// The reads that the caller was not allowed.
    private(set) var denials: [(code: OpCode, path: [UInt8])] = []

    /// What the member's memory allows a reply.
    var bytesMax = Int.max
    /// A list that may serve the read.
    private let known: ChildList?
    /// The last list that the read had to make.
    private(set) var madeList: ChildList?

    init(caller: ZNodeCaller, known: ChildList?) {
        self.caller = caller
        self.known = known
    }

    /// Returns whether answering could take longer than a turn.
    static func isLarge(_ request: Request, known: ChildList?, in state: StateMachine) -> Bool {
        func work(_ code: OpCode, _ path: [UInt8]) -> Int {
            let key = Key(znodePath: path)
            guard let node = state.znode(key) else { return 1 }
            if let known, known.isCurrent(for: key, node.stat), known.bytes.count <= ZooKeeperLimits.copiedListBytesMax
            {
                return 1
            }
            return 1 + (code.listsChildren ? Int(node.stat.childrenCount) / 2 : (node.value?.count ?? 0) / 1024)
        }
        switch request {
        case .read(.getAllChildrenNumber, _, _): return state.nodesCount > 100 * ZooKeeperLimits.workPerTurn
        case .read(let code, let path, _): return code.listsChildren && work(code, path) > ZooKeeperLimits.workPerTurn
        case .multiRead(let reads):
            return reads.count > ZooKeeperLimits.workPerTurn
                || reads.reduce(0) { $0 + work($1.code, $1.path) } > ZooKeeperLimits.workPerTurn
        default: return false
        }
    }

    /// Returns the node if the caller may read it in this way.
    static func node(_ key: Key, for code: OpCode, as caller: ZNodeCaller, in state: StateMachine)
        throws(ZooKeeperError) -> ZNode
    {
        // Without tokens, anybody can read a node's metadata over HTTP, so `exists` stays as open as in ZooKeeper 3.8.0.
        if code == .exists, !state.isAccessEnabled { return try state.znode(key, needing: [], as: caller) }
        return try state.znode(key, needing: code == .getACL ? [.read, .admin] : .read, as: caller)
    }

    /// Writes the body of the reply.
    mutating func answer(_ request: Request, from state: StateMachine, into writer: inout ByteWriter)
        throws(ZooKeeperError)
    {
        if case .refused(let error, _) = request { throw error }
        if case .read(.exists, let path, watches: false) = request, case let key = Key(znodePath: path),
            !state.allows(caller, .read, on: key), state.isOnPath(of: caller, key)
        {
            // Clients look for each ancestor of their path before they create it. They learn nothing else about it.
            guard state.znode(key) != nil else { throw .noNode }
            return writer.writeStat(ZNodeStat())
        }
        if case .read(let code, let path, _) = request { return try read(code, path, from: state, into: &writer) }
        guard case .multiRead(let reads) = request else { return }
        let limit = writer.count + min(ZooKeeperLimits.multiReadBytesMax, bytesMax)
        let workMax = reads.count + ZooKeeperLimits.multiReadWorkMax
        for (code, path) in reads {
            let start = writer.count
            work += 1
            do throws(ZooKeeperError) {
                guard start < limit, work < workMax else { throw .quotaExceeded }
                writer.writeMultiHeader(code)
                try read(code, path, from: state, into: &writer)
            } catch {
                writer.bytes.removeLast(writer.count - start)
                writer.writeMultiError(error)
            }
        }
        writer.writeMultiEnd()
    }

    private mutating func read(_ code: OpCode, _ path: [UInt8], from state: StateMachine, into writer: inout ByteWriter)
        throws(ZooKeeperError)
    {
        if code == .exists, path.contains(0) { throw .badArguments }
        let key = Key(znodePath: path)
        let node: ZNode
        do {
            node = try ZNodeReader.node(key, for: code, as: caller, in: state)
        } catch {
            if error == .noAuth { denials.append((code, path)) }
            throw error
        }
        switch code {
        case .getChildren, .getChildren2:
            let list = try childList(of: key, node.stat, in: state)
            writer.expect(list.bytes.count + ByteWriter.statBytes)
            writer.writeRaw(list.bytes)
        case .getData:
            writer.expect(4 + (node.value?.count ?? 0) + ByteWriter.statBytes)
            writer.writeBuffer(node.value)
        case .getACL: write(node.acl, masksDigests: !state.grants(node.acl, .admin, on: key, to: caller), into: &writer)
        case .getAllChildrenNumber:
            let count = state.descendantsCount(of: key)
            writer.writeInt(Int32(clamping: count))
            work += Int(count) / 1000
        default: break
        }
        if code != .getChildren, code != .getAllChildrenNumber { writer.writeStat(node.stat) }
    }

    private mutating func childList(of key: Key, _ stat: ZNodeStat, in state: StateMachine) throws(ZooKeeperError)
        -> ChildList
    {
        if let known, known.isCurrent(for: key, stat) { return known }
        work += Int(stat.childrenCount) / 8
        madeList = ChildList(of: key, stat, in: state, bytesMax: min(ZooKeeperLimits.listingBytesMax, bytesMax))
        guard let madeList else { throw .quotaExceeded }
        return madeList
    }

    private func write(_ acl: ACL, masksDigests: Bool, into writer: inout ByteWriter) {
        let entries = acl.entries
        writer.writeInt(Int32(entries.count))
        for entry in entries {
            let identity = entry.identity
            writer.writeInt(Int32(bitPattern: entry.permissions.rawValue))
            writer.writeBuffer(ArraySlice(identity.scheme.name.utf8))
            let isMasked = masksDigests && identity.scheme == .digest
            writer.writeBuffer(isMasked ? DigestCredentials(identity.id).user + ":x".utf8 : identity.id[...])
        }
    }
}

extension OpCode {
    var listsChildren: Bool { self == .getChildren || self == .getChildren2 }
}
