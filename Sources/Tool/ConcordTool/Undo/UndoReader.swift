import ConcordAPI
import ConcordClient
import ConcordModel
import Foundation

/// The keys of a prefix, at one revision.
struct KeySet: Sendable {
    enum Detail {
        case values, names
        /// Only the first key, which for a path is its own node if that exists.
        case first
    }

    var keys: [Key: KeyVersion] = [:]
    var revision: UInt64

    mutating func insert(_ version: KeyVersion) { keys[version.key] = version }
}

/// The caller's rights. Knowing them spares it requests that would be denied, and shows in the preview what it cannot do.
struct CallerRights: Sendable {
    /// `nil` for all.
    private var rights: [Right]?

    init(of client: ConcordClient) async throws(ConcordError) {
        let caller = try await client.accessRequest(IdentityDocument.self, "GET", "whoami")
        guard caller.enabled, caller.kind != "local" else { return }
        rights = caller.rights.compactMap { try? $0.right() }
    }

    func allow(_ right: Right) -> Bool { rights?.contains { $0.includes(right) } ?? true }

    /// Whoever manages tokens has the rights on etcd's and Consul's keys.
    func mayHaveRight(in scope: Right.Scope) -> Bool { rights?.contains { [scope, .auth].contains($0.scope) } ?? true }
}

/// Reads what `concord undo` compares.
struct UndoReader: Sendable {
    let client: ConcordClient
    let rights: CallerRights

    /// - Parameter moment: `nil` for the present, whose pages may be of several revisions.
    func keys(in prefix: KeyPrefix, at moment: UndoMoment? = nil, detail: KeySet.Detail = .values)
        async throws(ConcordError) -> KeySet
    {
        if case .revision(0) = moment { return KeySet(revision: 0) }
        var target = "/v1/undo?prefix=" + URLComponent.encoded(prefix.text)
        if detail != .names { target += detail == .first ? "&values&limit=1" : "&values" }
        if prefix.scope == .kv, rights.allow(Right(.kv, .admin, prefix.right.path)) { target += "&acls" }
        var query =
            switch moment {
            case .revision(let number): "&revision=\(number)"
            case .time(let time): "&time_ms=\(UInt64(max(0, (time.timeIntervalSince1970 * 1000).rounded())))"
            case nil: ""
            }
        var found: KeySet?
        while true {
            let page = try await get(UndoPageDocument.self, target + query)
            var keys = found.take() ?? KeySet(revision: page.revision)
            for document in page.keys {
                guard let version = document.version, prefix.contains(version.key) else {
                    throw ConcordError(.invalidReply, detail: "a member has listed a key that was not asked for")
                }
                keys.insert(version)
            }
            guard let next = page.next, detail != .first else { return keys }
            query = (moment == nil ? "" : "&revision=\(keys.revision)") + "&next=" + URLComponent.encoded(next)
            found = keys
        }
    }

    /// Gives the nodes of a backup the ACLs that they have got since, as far as the history still knows them. A node
    /// that was closed and then deleted would otherwise come back open.
    func giveLaterACLs(to backup: inout KeySet, in prefix: KeyPrefix, detail: KeySet.Detail) async throws(ConcordError)
    {
        for margin in ToolLimits.undoHistoryMargins {
            do throws(ConcordError) {
                let oldest = try await client.history(of: prefix.argument, limit: 1).oldestRevision
                let present = try await keys(in: prefix, detail: .first).revision
                // A backup of another cluster may be ahead of this one.
                let revision = min(max(oldest + margin, backup.revision > present ? 0 : backup.revision), present)
                let later = try await keys(
                    in: prefix, at: .revision(revision), detail: detail == .first ? .first : .names)
                for (key, version) in later.keys where version.isACLUnknown || version.contents.acl ?? .open != .open {
                    backup.keys[key]?.contents.acl = version.contents.acl
                    backup.keys[key]?.isACLUnknown = version.isACLUnknown
                }
                return
            } catch {
                if error.code == .notFound { return }
                guard error.code == .compacted, margin != ToolLimits.undoHistoryMargins.last else { throw error }
            }
        }
    }

    /// Adds the ancestors that have been deleted too, so that they come back with their ACLs. If the parent has been made
    /// anew, only its sequence counters come back.
    /// - Parameter earlier: reads the first key of a prefix in the past.
    func addAncestors(
        of prefix: KeyPrefix, present: inout KeySet, past: inout KeySet,
        earlier: (KeyPrefix) async throws(ConcordError) -> KeySet
    ) async throws(ConcordError) {
        guard var key = prefix.ownKey.map({ Key($0) }), let top = past.keys[key],
            present.keys[key]?.createRevision != top.createRevision
        else { return }
        while let parent = key.parent, !parent.isRoot, rights.allow(Right(.kv, .write, parent)),
            let own = KeyPrefix(.kv, parent.bytes), let then = try await earlier(own).keys[parent]
        {
            key = parent
            guard let now = try await keys(in: own, detail: .first).keys[key] else {
                past.insert(then)
                continue
            }
            var kept = now
            kept.createRevision = then.createRevision
            kept.nextSequence = then.nextSequence
            present.insert(now)
            past.insert(kept)
            return
        }
    }

    /// Returns what the quotas and the state have left, as far as the caller may know it.
    func room(in prefix: KeyPrefix) async throws(ConcordError) -> (rooms: [UndoRoom], stepsMax: Int) {
        do throws(ConcordError) {
            let room = try await get(UndoRoomDocument.self, "/v1/undo/room?prefix=" + URLComponent.encoded(prefix.text))
            return (room.rooms, max(1, Int(clamping: room.stepsMax)))
        } catch {
            guard [.forbidden, .unauthenticated].contains(error.code) else { throw error }
            return ([], ModelLimits.stepsPerCommandMax)
        }
    }

    private func get<Document: Decodable>(_ type: Document.Type, _ target: String) async throws(ConcordError)
        -> Document
    {
        try Tool.decode(type, await client.send(TransportRequest(method: "GET", target: target)))
    }
}

extension KeyPrefix {
    /// The prefix as `concord undo` takes it, which for a path is without the final slash.
    var argument: String { ownKey.map { Key($0).text } ?? text }
}

extension KeyContents {
    /// What ZooKeeper's metadata and the lifetime add to the size of a node that has them.
    var attributesBytes: Int {
        guard lifetime != nil || acl != nil else { return 0 }
        return ToolLimits.attributesBytes + (lifetime == nil ? 0 : 8) + (acl?.bytes.count ?? 0)
    }
}
