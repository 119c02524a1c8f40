internal import ConcordAPI
internal import ConcordConsul
internal import ConcordModel

/// What a caller has done to the machine's services through the agent.
package enum CallerChange: Sendable {
    case registered(RememberedRegistration)
    case removed(RememberedRemoval)
    case other
}

/// A registration that has succeeded, with its caller's token.
package struct RememberedRegistration: Equatable, Sendable {
    let subject: RegistrationSubject
    var request: MemberRequest
    /// Whether it is repeated with the token that anonymous callers have then.
    let isAnonymous: Bool
    /// Whether the cluster may have an earlier version of it.
    var isOutdated = false

    fileprivate var bytes: Int { request.target.count + request.headers.count + request.body.count }

    fileprivate func exists(in instances: [[UInt8]: [MachineView.Instance]]) -> Bool {
        instances[subject.id, default: []].contains { instance in
            subject.names(instance.key)
                && subject.check.map { name in instance.checks.contains { $0.definition.name == name } } ?? true
        }
    }
}

/// A removal that has succeeded, with its caller's token.
package struct RememberedRemoval: Sendable {
    let subject: RegistrationSubject
    let request: MemberRequest
    let isAnonymous: Bool
}

/// What the agent registers again when it returns, because the cluster may have removed it meanwhile. They are
/// in the order in which they were made.
struct RememberedRegistrations {
    private var all: [RememberedRegistration] = []

    mutating func add(_ new: RememberedRegistration) {
        if let known = all.firstIndex(where: { $0.subject == new.subject }) {
            all[known] = new
        } else if all.reduce(new.bytes, { $0 + $1.bytes }) <= AgentLimits.rememberedBytesMax {
            all.append(new)
        }
    }

    /// Those that are kept for the next start. Any other that is missing by then was removed on purpose.
    var lapsing: [RememberedRegistration] {
        let ids = Set(all.filter(\.subject.mayLapse).map(\.subject.id))
        return all.filter { ids.contains($0.subject.id) }.map {
            RememberedRegistration(subject: $0.subject, request: $0.request, isAnonymous: $0.isAnonymous)
        }
    }

    /// Gives an instance's registrations the secret with which its program reports now.
    /// - Returns: whether that is a new one.
    mutating func follow(_ token: String, of instance: ServiceInstanceKey) -> Bool {
        var isNew = false
        for position in all.indices where all[position].subject.names(instance) {
            guard let old = all[position].request.token, old != token, TokenText.haveSameID(old, token) else {
                continue
            }
            all[position].request.headers.replace(old.utf8, with: token.utf8)
            all[position].request.target.replace(old.utf8, with: token.utf8)
            isNew = true
        }
        return isNew
    }

    mutating func forget(_ subject: RegistrationSubject) { all.removeAll { $0.subject == subject } }

    mutating func remove(_ instance: RegistrationSubject) {
        all.removeAll { known in
            known.subject.id == instance.id
                && (instance.service == nil || known.subject.service ?? instance.service == instance.service)
        }
    }

    /// Follows the machine to its new address, as the cluster does with the instances that it has: wherever the address
    /// is a whole JSON string, or the host in a check's `HOST:PORT` or URL.
    mutating func move(from old: String, to new: String) {
        func host(_ address: String) -> String { address.utf8.contains(UInt8(ascii: ":")) ? "[\(address)]" : address }
        var changes = [("\"\(old)\"", "\"\(new)\""), ("\"\(host(old)):", "\"\(host(new)):")]
        // Some encoders escape a slash.
        for start in ["://", #":\/\/"#] {
            for end in [":", "/", "\\", "?", "\""] {
                changes.append((start + host(old) + end, start + host(new) + end))
            }
        }
        for position in all.indices {
            for (before, after) in changes { all[position].request.body.replace(before.utf8, with: after.utf8) }
        }
    }

    subscript(subject: RegistrationSubject) -> RememberedRegistration? { all.first { $0.subject == subject } }

    func registration(of key: ServiceInstanceKey) -> RememberedRegistration? { all.first { $0.subject.names(key) } }

    mutating func outdateAll() { for position in all.indices { all[position].isOutdated = true } }

    mutating func restored(_ subject: RegistrationSubject) {
        for position in all.indices where all[position].subject == subject { all[position].isOutdated = false }
    }

    func missing(from view: MachineView) -> [RegistrationSubject] {
        let instances = Dictionary(grouping: view.instances, by: \.key.id)
        return all.filter { $0.isOutdated || !$0.exists(in: instances) }.map(\.subject)
    }

    /// Forgets what has been removed while the machine was attached.
    mutating func keep(those view: MachineView) {
        let instances = Dictionary(grouping: view.instances, by: \.key.id)
        all.removeAll { !$0.exists(in: instances) }
    }
}
