import ConcordAgentCore
import ConcordModel
import ConcordReference
import ConcordServiceFiles

/// A check as its author means it. The forms and the defaults are those of docs/reference/agent.md and services.md.
struct DrawnCheck: Equatable {
    enum Kind: CaseIterable { case tcp, http, grpc, command, ttl }

    /// Stands for a check that nobody runs.
    static let lost = DrawnCheck(target: 0, kind: .command, isConsul: true)
    /// Several services give a check this id.
    static let sharedID = "shared"

    /// The number of what it examines, such as a port. No two checks have the same.
    let target: Int
    let kind: Kind
    let isConsul: Bool
    var id: String?
    var fall: Int?
    var rise: Int?
    var timeout: Int?
    var interval = 1000
    var startsPassing = false
    /// Whether a probe uses TLS, and a command in Concord's form the shell.
    var isVariant = false
    var isOnOwnAddress = false
    var argument = ""

    var roundsToFall: Int { fall ?? (isConsul ? 1 : 3) }
    var roundsToRise: Int { rise ?? (isConsul ? 1 : 2) }
    var isRun: Bool { kind != .ttl && self != .lost }
    var canWarn: Bool { kind == .http || kind == .command && isConsul }

    private var usesShell: Bool { isVariant && !isConsul }
    private var words: [String] { usesShell ? ["/bin/sh", "-c", "\(target)"] : ["test", argument, "\(target)"] }

    func members(address: String) -> [String: JSON] {
        var members: [String: JSON] = [:]
        func set(_ native: String, _ consul: String? = nil, to value: (any JSONMember)?) {
            members[isConsul ? consul ?? native : native] = value?.json
        }
        let place = "\(isOnOwnAddress ? address : "127.0.0.1"):\(target)"
        set("name", "id", to: id)
        if startsPassing { set("status", to: "passing") }
        switch kind {
        case .ttl:
            if !isConsul { set("report", to: true) }
            set("ttl", to: "\(3600 + target)s")
            return members
        case .command:
            if usesShell { set("command", to: "\(target)") } else { set("command", "args", to: words) }
        case .tcp: set("tcp", to: place)
        case .grpc:
            set("grpc", to: "\(place)/orders")
            if isVariant { set("tls", "grpc_use_tls", to: true) }
        case .http:
            set("http", to: "\(isVariant ? "https" : "http")://\(place)/up?deep=1")
            set("headers", "header", to: JSON.object(["x-key": isConsul ? ["k"].json : "k".json]))
            if isVariant { set("method", to: "HEAD") }
        }
        if isVariant, kind == .http || kind == .grpc {
            set("tls_server_name", to: "inner.example")
            set("tls_verify", "tls_skip_verify", to: isConsul)
        }
        set("interval", to: "\(interval)ms")
        set("timeout", to: timeout.map { "\($0)ms" })
        set("fall", "failures_before_critical", to: fall)
        set("rise", "success_before_passing", to: rise)
        return members
    }

    func isDone(by work: AgentChecks.Work) -> Bool {
        switch work {
        case .command(let command):
            return kind == .command && command.arguments == words && command.warnsWithOne == isConsul
                && Int(command.timeoutMilliseconds) == timeout ?? (isConsul ? 30_000 : 2000)
        case .probe(let probe):
            let headers = [Probe.Header(name: "x-key", value: "k")]
            let kinds: [Kind: Probe.Kind] = [
                .tcp: .tcp, .grpc: .grpc(service: "orders"),
                .http: .http(method: isVariant ? "HEAD" : "GET", target: "/up?deep=1", headers: headers),
            ]
            let tls = isVariant && kind != .tcp ? Probe.TLS(serverName: "inner.example", verifies: false) : nil
            return probe.kind == kinds[kind] && probe.tls == tls && !probe.acceptsRefusal
                && Int(probe.timeoutMilliseconds) == timeout ?? (isConsul ? 10_000 : 2000)
        }
    }
}

/// A service of the machine `m1` as its author means it, in a file or in a program's registration.
struct DrawnService: Equatable {
    let name: String
    let isConsul: Bool
    var id: String?
    /// Each version of a service has a higher one.
    var port: Int
    var address: String?
    var note = ""
    var weight: Int?
    var checks: [DrawnCheck] = []
    /// A check that a program has registered by itself afterwards.
    var addedCheck: DrawnCheck?

    /// Its service and its id in Concord's API.
    var key: String { isConsul ? "\(name)/\(id ?? name)@m1" : "\(name)/\(id ?? "m1")" }
    var consulID: String { isConsul ? id ?? name : "\(name):\(id ?? "m1")" }
    /// What a check outside of it has as its `service_id`.
    var reference: String { isConsul ? id ?? name : name }

    /// What all APIs must show of it.
    func document(address own: String) -> JSON {
        ["address": address ?? own, "port": port, "tags": tags, "metadata": metadata, "weight": weight ?? 1]
    }

    private var tags: [String] { ["v\(port)", name] }
    private var metadata: JSON { ["note": note, "rack": "7"] }

    /// The members that a file and a request have in common.
    func members(address own: String) -> [String: JSON] {
        var members = ["port": port.json, "tags": tags.json]
        members["address"] = address?.json
        if !checks.isEmpty { members["checks"] = .array(checks.map { .object($0.members(address: own)) }) }
        members[isConsul ? "meta" : "metadata"] = metadata
        guard isConsul else {
            members["weight"] = weight?.json
            return members
        }
        members["name"] = name.json
        members["id"] = id?.json
        members["weights"] = weight.map { .object(["passing": $0.json]) }
        return members
    }
}
