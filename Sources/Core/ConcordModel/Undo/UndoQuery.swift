package enum UndoQuery: Equatable, Sendable {
    case keys(UndoListing)
    /// How much more may be written under a prefix.
    case room(KeyPrefix)
}

package enum UndoAnswer: Equatable, Sendable {
    case keys(UndoPage)
    /// The state's own limits come first. `changesMax` is the most steps that one operation may have.
    case room([UndoRoom], changesMax: UInt64)
}

/// Asks for the keys of a prefix with all that is needed to write them again.
package struct UndoListing: Equatable, Sendable {
    package var prefix: KeyPrefix
    /// `nil` for the latest.
    package var at: Revision?
    /// In place of `at`, a time in milliseconds since 1970.
    package var wallMilliseconds: UInt64?
    /// The last key of the previous page.
    package var after: Key?
    package var limit = UndoLimits.pageKeysMax
    package var withValues = true
    /// Whether to show the ACLs that are not open.
    package var withACLs = false

    package init(_ prefix: KeyPrefix) { self.prefix = prefix }
}

package struct UndoPage: Equatable, Sendable {
    package var revision: Revision
    package var featureLevel: UInt16
    package var keys: [KeyVersion] = []
    package var hasMore = false

    package init(revision: Revision, featureLevel: UInt16) {
        self.revision = revision
        self.featureLevel = featureLevel
    }
}

/// A key of any protocol, as of one revision.
package struct KeyVersion: Equatable, Sendable {
    /// The key as it is stored.
    package var key: Key
    package var contents: KeyContents
    package var createRevision: UInt64
    package var revision: UInt64
    /// What it counts towards quotas and the limit of the state.
    package var bytes: UInt64 = 0
    /// Whether a lease or a session owns it.
    package var isLeased = false
    /// Whether `contents` lacks an ACL that may not be open.
    package var isACLUnknown = false
    /// Whether `contents` lacks the value, because an ACL keeps it from the reader.
    package var isValueHidden = false
    /// No sequential child has had a higher number in any protocol: neither of this node, nor of a later one at its path
    /// that has been deleted too.
    package var nextSequence: UInt64 = 0
    /// The number of the last sequential child in Concord's own API, if the node still exists.
    package var sequence: UInt64 = 0

    package init(_ key: Key, _ contents: KeyContents, createRevision: UInt64, revision: UInt64) {
        self.key = key
        self.contents = contents
        self.createRevision = createRevision
        self.revision = revision
    }

    /// The size of the parts that may be large.
    package var sentBytes: Int { key.count + (contents.value?.count ?? 0) + (contents.acl?.bytes.count ?? 0) }
}

/// What a quota, or the state itself, has left. A figure is negative beyond its limit, and `nil` without one.
package struct UndoRoom: Equatable, Sendable {
    /// `nil` for the state.
    package var prefix: KeyPrefix?
    package var keys: Int64?
    package var bytes: Int64?

    package init(_ prefix: KeyPrefix?, keys: Int64?, bytes: Int64?) {
        self.prefix = prefix
        self.keys = keys
        self.bytes = bytes
    }

    package init(_ use: QuotaUse) {
        func left(_ used: UInt64, of limit: UInt64) -> Int64? {
            limit == 0 ? nil : Int64(clamping: limit) - Int64(clamping: used)
        }
        let quota = use.quota
        self.init(quota.prefix, keys: left(use.keys, of: quota.keysMax), bytes: left(use.bytes, of: quota.bytesMax))
    }
}

extension KeyPrefix {
    /// Whether a stored key is one of these.
    package func contains(_ key: Key) -> Bool { key.bytes.starts(with: stored) || key.bytes == ownKey }

    /// Returns the stored form of a key that is written as `/a`, `etcd:KEY` or `consul:KEY`.
    package static func key(named text: [UInt8]) -> Key? {
        guard text.first != Key.separator else { return Key(text) }
        guard let prefix = KeyPrefix(text: text), !prefix.scope.hasPaths, !prefix.name.isEmpty else { return nil }
        return Key(prefix.stored)
    }

    /// The inverse of `key(named:)`.
    package static func name(of key: Key) -> [UInt8] {
        guard Key.isFlat(key.bytes), let prefix = KeyPrefix(stored: key.bytes) else { return key.bytes }
        return Array("\(prefix.scope.name):".utf8) + prefix.name
    }
}
