internal import ConcordBytes
internal import ConcordGateway
internal import ConcordHTTP
internal import ConcordModel
internal import ConcordReplica
internal import ConcordState

/// One of the pages with which etcd tells its version and its health.
struct EtcdProbe {
    private(set) var status = 200
    private(set) var text = ""
    private(set) var isJSON = true

    /// Concord answers `/livez` and `/readyz` itself, unless they have one of etcd's parameters or name a check.
    static func claims(_ request: HTTPRequest) -> Bool {
        let path = request.path
        if path.equals("/livez") || path.equals("/readyz") {
            return !request.values(of: "verbose").isEmpty || !request.values(of: "exclude").isEmpty
        }
        return path.equals("/version") || path.equals("/health") || path.starts(with: "/livez/")
            || path.starts(with: "/readyz/")
    }

    init(_ request: HTTPRequest, _ member: MemberView, _ state: StateMachine, _ settings: EtcdSettings) {
        if request.path.equals("/version") {
            let cluster = settings.version.split(separator: ".").prefix(2).joined(separator: ".")
            text = #"{"etcdserver":"\#(settings.version)","etcdcluster":"\#(cluster).0"}"#
        } else if request.path.equals("/health") {
            reportHealth(request, member, state)
        } else {
            runChecks(request, member)
        }
    }

    private mutating func reportHealth(_ request: HTTPRequest, _ member: MemberView, _ state: StateMachine) {
        var reason = member.isReady ? "RANGE ERROR:etcdserver: request timed out" : "RAFT NO LEADER"
        if member.isHealthy || request.values(of: "serializable").contains("true") { reason = "" }
        if !member.alarms(in: state).isEmpty, !request.values(of: "exclude").contains("NOSPACE") {
            reason = "ALARM NOSPACE"
        }
        if state.isImportingEtcd || state.moves.all.contains(where: { $0.holdsKeys && $0.scope == .etcd && $0.isWhole })
        {
            reason =
                state.isImportingEtcd
                ? "MOVE: 'concord import-etcd' has not finished" : "MOVE: the keys have moved to etcd"
        }
        status = reason.isEmpty ? 200 : 503
        text = #"{"health":"\#(reason.isEmpty)","reason":"\#(reason)"}"#
    }

    private mutating func runChecks(_ request: HTTPRequest, _ member: MemberView) {
        isJSON = false
        let all: [(name: String, failure: String?)] = [
            ("data_corruption", member.isDiverged ? member.unreadyReason : nil), ("serializable_read", nil),
            ("linearizable_read", member.unreadyReason),
        ]
        let page = request.path.starts(with: "/livez") ? "/livez" : "/readyz"
        let path = String(decoding: request.path, as: UTF8.self)
        let checks = (page == "/livez" ? [all[1]] : all).filter { path == page || path == "\(page)/\($0.name)" }
        guard !checks.isEmpty else {
            status = 404
            text = "404 page not found\n"
            return
        }
        let excluded = request.values(of: "exclude")
        let chosen = checks.filter { !excluded.contains($0.name) }
        let lines = chosen.map { name, failure in failure.map { "[-]\(name) failed: \($0)\n" } ?? "[+]\(name) ok\n" }
        status = chosen.allSatisfy { $0.failure == nil } ? 200 : 503
        if status != 200 || !request.values(of: "verbose").isEmpty { text = lines.joined() }
        if status == 200 { text += "ok\n" }
    }
}

extension HTTPRequest {
    /// Returns the values of a parameter, without decoding them.
    fileprivate func values(of name: StaticString) -> [String] {
        query.split(separator: UInt8(ascii: "&")).compactMap { pair in
            let key = pair.prefix { $0 != UInt8(ascii: "=") }
            return key.equals(name) ? String(decoding: pair.dropFirst(key.count + 1), as: UTF8.self) : nil
        }
    }
}
