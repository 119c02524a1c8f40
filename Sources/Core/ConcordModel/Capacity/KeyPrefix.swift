/// A part of one protocol's keys, for which usage is shown and quotas are set.
package struct KeyPrefix: Hashable, Sendable {
    /// The bytes with which the stored keys begin. For a path they end in a slash, and its own node counts too.
    package let stored: [UInt8]

    private static let roots: [(scope: Right.Scope, stored: [UInt8])] = [
        (.kv, []), (.etcd, [Key.etcdMark]), (.consul, ConsulSpace.key.stored([])),
        (.services, ServiceInstanceKey.root.dropLast()),
    ]

    /// The whole key spaces.
    package static let spaces = roots.compactMap { KeyPrefix($0.scope, []) }

    /// Returns `nil` for a scope without keys, and for a relative path.
    package init?(_ scope: Right.Scope, _ name: [UInt8]) {
        guard let root = KeyPrefix.roots.first(where: { $0.scope == scope }) else { return nil }
        self.init(stored: root.stored + name + (scope.hasPaths && name.last != Key.separator ? [Key.separator] : []))
        guard self.scope == scope else { return nil }
    }

    package init?(stored: [UInt8]) {
        self.stored = stored
        guard let root, !root.scope.hasPaths || stored.last == Key.separator else { return nil }
    }

    /// Parses `/app/`, `etcd:/registry/`, `consul:app/` or `services:/web/`.
    package init?(text: [UInt8]) {
        guard text.first != Key.separator, let colon = text.firstIndex(of: UInt8(ascii: ":")) else {
            self.init(.kv, text)
            return
        }
        guard let scope = Right.Scope.allCases.first(where: { $0.name.utf8.elementsEqual(text[..<colon]) }) else {
            return nil
        }
        self.init(scope, Array(text[(colon + 1)...]))
    }

    private var root: (scope: Right.Scope, stored: [UInt8])? {
        KeyPrefix.roots.first { stored.starts(with: $0.stored + ($0.scope.hasPaths ? [Key.separator] : [])) }
    }

    package var scope: Right.Scope { root?.scope ?? .kv }

    /// The prefix as its protocol's clients see it.
    package var name: [UInt8] { Array(stored.dropFirst(root?.stored.count ?? 0)) }

    package var text: String { KeyPrefix.text(ofStored: stored) }

    /// Names a key or a prefix in the notation of `init(text:)`.
    package static func text(ofStored key: [UInt8]) -> String {
        guard let root = roots.dropFirst().first(where: { key.starts(with: $0.stored) }) else {
            return String(decoding: key, as: UTF8.self)
        }
        return "\(root.scope.name):" + String(decoding: key.dropFirst(root.stored.count), as: UTF8.self)
    }

    /// The right to read all of these keys.
    package var right: Right {
        if scope == .etcd { return Right(.read, etcd: EtcdRange(prefix: name)) }
        return Right(scope, .read, Key(scope.hasPaths ? name.dropLast() : name))
    }

    /// The node that a path's prefix names, unless that is the root.
    package var ownKey: [UInt8]? { stored.count > 1 && stored[0] == Key.separator ? stored.dropLast() : nil }
}
