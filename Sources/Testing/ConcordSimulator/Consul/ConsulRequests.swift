import ConcordAPI
package import ConcordBytes
package import ConcordModel

enum ConsulRequest {
    enum Subject: Hashable {
        case key(String)
        case prefix(String)
        /// Its passing instances.
        case service(String)
    }

    case read(Subject, index: UInt64, waitMilliseconds: UInt64, isStale: Bool)
    /// A single write is sent to `/v1/kv` unless `isTransaction` is set.
    case steps([ConsulStep], isTransaction: Bool)
    case createSession(ttlSeconds: UInt64, deletesKeys: Bool, delayMilliseconds: UInt64)
    case renew(ConsulSessionID)
    case destroy(ConsulSessionID)
    case register(id: String, name: String, port: Int64)
    case report(id: String, isPassing: Bool)
    case maintain(id: String, isOn: Bool)
    case deregister(id: String)

    var http: (method: String, target: String, body: String) {
        switch self {
        case .read(let subject, let index, let wait, let isStale):
            let path =
                switch subject {
                case .key(let key): "kv/\(key)?"
                case .prefix(let prefix): "kv/\(prefix)?recurse&"
                case .service(let name): "health/service/\(name)?passing&"
                }
            return ("GET", "/v1/\(path)index=\(index)&wait=\(wait)ms" + (isStale ? "&stale" : ""), "")
        case .steps(let steps, true): return ("PUT", "/v1/txn", "[" + steps.map(\.json).joined(separator: ",") + "]")
        case .steps(let steps, false):
            let (step, session) = (steps[0], steps[0].session?.uuid ?? "")
            let options: [ConsulStep.Verb: String] = [
                .cas: "cas=\(step.index)", .deleteCAS: "cas=\(step.index)", .lock: "acquire=" + session,
                .unlock: "release=" + session, .deleteTree: "recurse",
            ]
            let method = [.delete, .deleteCAS, .deleteTree].contains(step.verb) ? "DELETE" : "PUT"
            return (method, "/v1/kv/\(step.name)?flags=\(step.flags)&\(options[step.verb] ?? "")", step.text)
        case .createSession(let ttl, let deletes, let delay):
            let body =
                #"{"ttl":"\#(ttl).0s","Behavior":"\#(deletes ? "delete" : "release")","LockDelay":"\#(delay)ms"}"#
            return ("PUT", "/v1/session/create", body)
        case .renew(let id): return ("PUT", "/v1/session/renew/" + id.uuid, "")
        case .destroy(let id): return ("PUT", "/v1/session/destroy/" + id.uuid, "")
        case .register(let id, let name, let port):
            return (
                "PUT", "/v1/agent/service/register",
                #"{"ID":"\#(id)","Name":"\#(name)","Port":\#(port),"Check":{"TTL":"1h"}}"#
            )
        case .report(let id, let isPassing):
            return ("PUT", "/v1/agent/check/\(isPassing ? "pass" : "fail")/service:\(id)", "")
        case .maintain(let id, let isOn): return ("PUT", "/v1/agent/service/maintenance/\(id)?enable=\(isOn)", "")
        case .deregister(let id): return ("PUT", "/v1/agent/service/deregister/" + id, "")
        }
    }
}

extension ConsulStep {
    fileprivate var json: String {
        let encoded = String(decoding: Base64.encode(value), as: UTF8.self)
        return #"{"KV":{"Verb":"\#(verb.name)","Key":"\#(name)","Value":"\#(encoded)","Flags":\#(flags),"#
            + #""Index":\#(index),"Session":"\#(session?.uuid ?? "")"}}"#
    }
}

/// Draws the requests of Consul's clients. They share a few keys, sessions and services, so that they meet.
package struct ConsulRequests {
    package var random: SeededRandom
    /// The sessions that clients have been given, and the last `ModifyIndex` that they saw of each key.
    package var sessions: [ConsulSessionID] = []
    package var indexes: [String: UInt64] = [:]
    var registeredNames = ["web", "Web", "db"]
    private var serial: Int64 = 0

    private static let keys = ["a", "a/", "a/b", "ab", "lock"]

    package init(seed: UInt64) { random = SeededRandom(seed: seed ^ 0x434F_4E53) }

    package mutating func session() -> ConsulSessionID {
        var id = random.draw(
            from: sessions.isEmpty ? [ConsulSessionID(lease: LeaseID(1 << 20), secret: 1)] : sessions.suffix(3))
        if random.chance(percent: 5) { id.secret ^= 1 }
        return id
    }

    package mutating func steps() -> [ConsulStep] { (0...random.below(4)).map { _ in step(ConsulStep.Verb.allCases) } }

    private mutating func step(_ verbs: [ConsulStep.Verb]) -> ConsulStep {
        let (verb, key) = (random.draw(from: verbs), random.draw(from: ConsulRequests.keys))
        var step = ConsulStep(verb, Array(key.utf8))
        if [.set, .cas, .lock, .unlock].contains(verb) {
            // Some writes repeat an earlier one.
            if random.chance(percent: 60) { serial += 1 }
            step.value = Array("v\(serial)".utf8)
            step.flags = random.chance(percent: 20) ? 7 : 0
        }
        if [.cas, .deleteCAS, .checkIndex].contains(verb), random.chance(percent: 80) {
            step.index = indexes[key] ?? 0
        }
        if [.lock, .unlock, .checkSession].contains(verb) { step.session = session() }
        return step
    }

    mutating func subject() -> ConsulRequest.Subject {
        switch random.below(10) {
        case ..<4: .key(random.draw(from: ConsulRequests.keys))
        case ..<7: .prefix(random.draw(from: ["", "a", "a/"]))
        default: .service(random.draw(from: ["web", "WEB", "db"]))
        }
    }

    mutating func write() -> ConsulRequest {
        let id = random.draw(from: ["s", "s/1"])
        serial += 1
        return switch random.below(100) {
        case ..<35:
            .steps(
                [step([.set, .set, .cas, .lock, .lock, .lock, .unlock, .delete, .deleteCAS, .deleteTree])],
                isTransaction: false)
        case ..<55: .steps(steps(), isTransaction: true)
        case ..<63:
            .createSession(
                ttlSeconds: random.draw(from: [0, 1, 1]), deletesKeys: random.chance(percent: 40),
                delayMilliseconds: random.draw(from: [0, 50, 700]))
        case ..<68: .renew(session())
        case ..<72: .destroy(session())
        case ..<82: .register(id: id, name: random.draw(from: registeredNames), port: serial)
        case ..<93: .report(id: id, isPassing: random.chance(percent: 75))
        case ..<97: .maintain(id: id, isOn: random.chance(percent: 40))
        default: .deregister(id: id)
        }
    }
}
