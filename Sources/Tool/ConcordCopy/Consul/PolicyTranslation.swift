internal import ConcordAPI
internal import ConcordModel
package import ConcordServiceFiles

/// The rights in Concord that allow no more than some rules of Consul's ACLs do.
///
/// Consul takes the longest rule that matches, and Concord's rights only add up. So a rule with an exception below it is
/// lowered to that exception: `app/` write with `app/keys/` read becomes `app/` read.
package struct PolicyTranslation {
    private enum Level: Int, Comparable {
        case deny, read, write

        static func < (left: Level, right: Level) -> Bool { left.rawValue < right.rawValue }
    }

    private struct Selector: Hashable {
        let name: [UInt8]
        let isPrefix: Bool

        static let all = Selector(name: [], isPrefix: true)

        func covers(_ other: Selector) -> Bool { isPrefix ? other.name.starts(with: name) : self == other }
    }

    /// In the notation of the command line.
    package private(set) var rights: [String] = []
    /// The rules that Concord has only in part, or not at all.
    package private(set) var losses: [String] = []
    private var tables: [String: [Selector: Level]] = [:]

    /// - Parameter allowsByDefault: Consul's `default_policy`.
    /// - Parameter needsListPolicy: whether a rule that only reads keys forbids listing them.
    /// - Parameter services: the names of those that exist.
    /// - Parameter mayShow: whether a service may be shown to those who write it but may not read nodes.
    package init(
        _ rules: [ConsulRule], allowsByDefault: Bool, needsListPolicy: Bool, services: [String],
        mayShow: (String) -> Bool
    ) {
        for rule in rules {
            let level: Level = rule.policy == "write" ? .write : ["read", "list"].contains(rule.policy) ? .read : .deny
            let selector = Selector(name: rule.name, isPrefix: rule.isPrefix)
            // Among rules for the same name, a denial wins, and otherwise the higher level.
            let old = tables[rule.resource]?[selector]
            tables[rule.resource, default: [:]][selector] =
                old == .deny || level == .deny ? .deny : max(old ?? level, level)
            if level > .deny, ["query", "event", "operator", "keyring", "acl"].contains(rule.resource) {
                losses.append("\(rule.resource): Concord has no such part")
            }
        }
        for resource in ["key", "service", "node", "session"] where tables[resource]?[.all] == nil {
            tables[resource, default: [:]][.all] = allowsByDefault ? .write : .deny
        }
        let listing = Set(rules.filter { $0.resource == "key" && $0.policy == "list" }.map(\.name))
        translateKeys { !needsListPolicy || listing.contains($0) }
        translateServices(existing: services, mayShow: mayShow)
        let sessions = least("session", below: .all)
        if sessions > .deny { rights.append("leases:\(sessions)") }
        lose("session", above: { _ in sessions }, "a right on sessions covers all nodes")
        losses = Set(losses).sorted()
    }

    private mutating func translateKeys(mayList: ([UInt8]) -> Bool) {
        var granted: [Selector: Level] = [:]
        for (selector, stated) in sorted("key")
        where selector.isPrefix && selector.name.count <= AccessLimits.prefixBytesMax {
            let level = stated == .read && !mayList(selector.name) ? .deny : least("key", below: selector)
            guard level > granted.filter({ $0.key.covers(selector) }).values.max() ?? .deny else { continue }
            granted[selector] = level
            rights.append("consul:\(level):" + String(decoding: selector.name, as: UTF8.self))
        }
        lose(
            "key", above: { selector in granted.filter { $0.key.covers(selector) }.values.max() ?? .deny },
            "a right covers a whole prefix, without exceptions")
    }

    /// Concord shows a service with its nodes, and the right on all services covers the nodes too.
    private mutating func translateServices(existing: [String], mayShow: (String) -> Bool) {
        let nodes = least("node", below: .all)
        let whole = min(least("service", below: .all), nodes)
        if whole > .deny { rights.append("services:\(whole):/") }
        let named = sorted("service").filter { !$0.key.isPrefix }.map(\.key.name) + existing.map { Array($0.utf8) }
        var granted: [Selector: Level] = [:]
        for name in Set(named).sorted(by: { $0.lexicographicallyPrecedes($1) }) {
            let (selector, text) = (Selector(name: name, isPrefix: false), String(decoding: name, as: UTF8.self))
            let rules = sorted("service").filter { $0.key.covers(selector) }
            let level = rules.last?.value ?? .deny
            guard level > whole, level == .write || nodes > .deny, !text.hasPrefix("@"), !text.contains("/"),
                (try? NodePath("/" + text)) != nil, !name.isEmpty
            else { continue }
            granted[selector] = level
            guard nodes > .deny || mayShow(text) else {
                losses.append(
                    "service \"\(text)\" write: it would also let the token look the service up, which --allow-lookups accepts"
                )
                continue
            }
            rights.append("services:\(level):/\(text)/")
        }
        // Without a right on any node, Consul shows no instance either.
        let seesNodes = sorted("node").contains { $0.value > .deny }
        lose(
            "service", above: { max(whole, granted[$0] ?? .deny, seesNodes ? .deny : .read) },
            "a right covers one service, or all of them and all nodes; only those that exist now are covered")
    }

    /// The shortest first, and a prefix before the name that equals it.
    private func sorted(_ resource: String) -> [(key: Selector, value: Level)] {
        (tables[resource] ?? [:]).sorted {
            $0.key.name == $1.key.name ? $0.key.isPrefix : $0.key.name.lexicographicallyPrecedes($1.key.name)
        }
    }

    private func least(_ resource: String, below selector: Selector) -> Level {
        (tables[resource] ?? [:]).filter { selector.covers($0.key) }.values.min() ?? .deny
    }

    private mutating func lose(_ resource: String, above granted: (Selector) -> Level, _ reason: String) {
        for (selector, level) in sorted(resource) where level > granted(selector) {
            let name = String(decoding: selector.name, as: UTF8.self)
            losses.append("\(resource)\(selector.isPrefix ? "_prefix" : "") \"\(name)\" \(level): \(reason)")
        }
    }
}
