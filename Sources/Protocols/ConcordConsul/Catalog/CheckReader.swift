import ConcordAPI
import ConcordBytes
import ConcordModel
import ConcordText

/// A check in a registration.
struct CheckReader {
    /// What counts of the `Definition` of a check in the catalog, which Consul itself only shows. The reader says what the members may probe.
    enum DefinitionUse {
        case none
        /// The members take the place of `consul-esm`, where they may.
        case probe(RegistrationReader)
        /// For a move, a TTL counts too, and a probe that is not allowed is refused.
        case whole(RegistrationReader)
    }

    private let fields: Fields
    private let id: [UInt8]
    private let title: [UInt8]

    init(_ fields: Fields, id: [UInt8], title: [UInt8]) throws(ConsulReply) {
        self.fields = fields
        self.id = try id.asName("a check's ID")
        self.title = title
    }

    /// Returns the name of the native check that has this id, which is the id itself if that is a valid name.
    static func name(of id: [UInt8]) -> [UInt8] {
        guard !CheckDefinition.isName(id.text) else { return id }
        let readable = id.prefix(40).map { CheckDefinition.isName([$0].text) ? $0 : UInt8(ascii: "_") }
        return readable + "-".utf8 + HexadecimalText.text(UInt64(truncatingIfNeeded: SipHash128.hash(id))).utf8
    }

    /// The check of a service that has none. It fails only while the machine does not answer at all.
    static func fallback(for serviceID: [UInt8], host: String, port: UInt16) -> CheckDefinition {
        var probe = Probe(
            kind: .tcp, host: host, port: port, timeoutMilliseconds: HealthLimits.defaultTimeoutMilliseconds)
        probe.acceptsRefusal = true
        let id = Array("service:".utf8) + serviceID + ":reachable".utf8
        var check = CheckDefinition(
            name: name(of: id).text, source: .probed(probe, ProbeSchedule()), initialStatus: .passing)
        check.label = (["ID": GoJSON(id), "Name": "Machine is reachable", "Type": "tcp"] as GoJSON).encoded
        return check
    }

    /// Adds a check of the catalog, which keeps the status that its registration states.
    func addStatedCheck(to registration: inout ConsulRegistration, _ use: DefinitionUse) throws(ConsulReply) {
        let shown: GoJSON = ["Type": GoJSON(try fields.bytes("Type")), "Output": GoJSON(try fields.bytes("Output"))]
        var (source, definition) = (
            CheckDefinition.Source.reported(ttlMilliseconds: nil), try Fields(.null, named: "Definition")
        )
        switch use {
        case .none: break
        case .probe(let reader): source = (try? definedSource(reader)) ?? source
        case .whole(let reader):
            definition = try Fields(fields["Definition"], named: "Definition")
            let ttl = try definition.milliseconds("TTL")
            source = try definedSource(reader) ?? .reported(ttlMilliseconds: ttl > 0 ? ttl : nil)
        }
        try add(source, showing: shown, to: &registration)
        try CheckReader.addRemoval(of: definition, to: &registration)
    }

    private func definedSource(_ reader: RegistrationReader) throws(ConsulReply) -> CheckDefinition.Source? {
        let defined = try CheckReader(Fields(fields["Definition"], named: "Definition"), id: id, title: title)
        guard var probe = try defined.probe(reader) else { return nil }
        probe.acceptsRefusal = try defined.fields.flag("AcceptsRefusal")
        return .probed(probe, try defined.fields.milliseconds("Interval") > 0 ? defined.schedule() : ProbeSchedule())
    }

    func addAgentCheck(to registration: inout ConsulRegistration, _ reader: RegistrationReader) throws(ConsulReply) {
        if let kind = ["UDP", "H2PING", "OSService"].first(where: fields.isSet) {
            throw .unsupported("\(kind) checks")
        }
        try refuseLeftOutOptions()
        try fields.refuseMembers(beyond: .check)
        let (ttl, interval) = (try fields.milliseconds("TTL"), try fields.milliseconds("Interval"))
        let source: CheckDefinition.Source
        if let filedKind {
            guard reader.machine?.isFromFile == true else {
                throw .unsupported("\(filedKind) checks, except in the service files of an agent")
            }
            _ = try script(on: reader.node)
            source = .reported(ttlMilliseconds: nil)
        } else if let probe = try probe(reader) {
            guard interval > 0, ttl == 0 else {
                throw ConsulReply(400, "Invalid check: HTTP, TCP and gRPC checks need an Interval above 0, and no TTL")
            }
            source = reader.machine == nil ? .probed(probe, try schedule()) : .local(probe, try schedule())
        } else {
            guard ttl > 0 else { throw ConsulReply(400, "Invalid check: TTL must be > 0 for TTL checks") }
            source = .reported(ttlMilliseconds: max(ttl, HealthLimits.ttlMilliseconds.lowerBound))
        }
        let check = CheckDefinition(name: "", source: source)
        let type = check.probe?.kindName ?? filedKind?.lowercased() ?? "ttl"
        try add(source, showing: ["Type": GoJSON(type)], to: &registration)
        try CheckReader.addRemoval(of: fields, to: &registration)
    }

    private static func addRemoval(of fields: Fields, to registration: inout ConsulRegistration) throws(ConsulReply) {
        let removal = try fields.milliseconds("DeregisterCriticalServiceAfter")
        guard removal > 0 else { return }
        // Consul's minimum is a minute.
        let bounded = min(max(removal, 60_000), HealthLimits.removeAfterMilliseconds.upperBound)
        registration.removeAfterMilliseconds = min(registration.removeAfterMilliseconds ?? .max, bounded)
    }

    /// The kind of a check that an agent runs only if its own files have it.
    private var filedKind: String? {
        if fields.isSet("DockerContainerID") { return "Docker" }
        if ["Args", "ScriptArgs", "Script"].contains(where: fields.isSet) { return "script" }
        return fields.isSet("AliasNode") || fields.isSet("AliasService") ? "alias" : nil
    }

    /// Ignoring one of these would change the check's result.
    private func refuseLeftOutOptions() throws(ConsulReply) {
        try fields.refuseOtherScopes()
        if fields.isSet("TCP"), fields.isSet("TCPUseTLS") { throw .unsupported("TCPUseTLS; use an HTTP or gRPC check") }
        if fields.isSet("HTTP"), fields.isSet("DisableRedirects") { throw .unsupported("DisableRedirects") }
    }

    private func schedule() throws(ConsulReply) -> ProbeSchedule {
        let fall: Int = max(try fields.number("FailuresBeforeCritical"), 1)
        let warn: Int = try fields.number("FailuresBeforeWarning")
        return ProbeSchedule(
            intervalMilliseconds: max(
                try fields.milliseconds("Interval"), HealthLimits.intervalMilliseconds.lowerBound),
            fall: fall, rise: max(try fields.number("SuccessBeforePassing"), 1),
            warn: (1..<fall).contains(warn) ? warn : nil)
    }

    /// Returns `nil` for a check that may also come from a request.
    func script(on node: String) throws(ConsulReply) -> AgentService.Script? {
        guard let filedKind else { return nil }
        guard filedKind != "alias" else { return try alias(on: Array(node.utf8)) }
        guard !fields.isSet("Script") else { throw ConsulReply(400, "Invalid check: give the script's words as Args") }
        let words = try (fields.strings("Args") + fields.strings("ScriptArgs")).map(\.text)
        guard !words.isEmpty else { throw ConsulReply(400, "Invalid check: a Docker check needs Args") }
        let container = try fields.first("DockerContainerID").map { ["/bin/sh", "-c", Self.dockerScript, $0.text] }
        guard try fields.milliseconds("Interval") > 0 else {
            throw ConsulReply(400, "Invalid check: a script needs an Interval")
        }
        let timeout = try fields.milliseconds("Timeout")
        return AgentService.Script(
            check: CheckReader.name(of: id).text, arguments: (container ?? []) + words, schedule: try schedule(),
            timeoutMilliseconds: timeout == 0 ? 30_000 : timeout)
    }

    /// `docker exec` also exits with 1 if it cannot run the command, which must not pass for the command's warning.
    private static let dockerScript = """
        docker exec -- "$0" "$@"; code=$?; [ $code = 1 ] || exit $code
        [ "$(docker container inspect -f '{{.State.Status}}' -- "$0")" = running ] && exit 1; exit 2
        """

    private func alias(on node: [UInt8]) throws(ConsulReply) -> AgentService.Script {
        guard !["HTTP", "TCP", "GRPC", "TTL"].contains(where: fields.isSet) else {
            throw ConsulReply(400, "Invalid check: an alias check has no target and no TTL")
        }
        let alias = CheckAlias(
            node: try fields.first("AliasNode")?.asName("AliasNode") ?? node,
            serviceID: try fields.bytes("AliasService"), ownNode: node)
        return AgentService.Script(
            check: CheckReader.name(of: id).text, arguments: [],
            schedule: ProbeSchedule(intervalMilliseconds: ConsulCallLimits.aliasMilliseconds, fall: 1, rise: 1),
            timeoutMilliseconds: 0, alias: alias)
    }

    private func add(_ source: CheckDefinition.Source, showing shown: GoJSON, to registration: inout ConsulRegistration)
        throws(ConsulReply)
    {
        guard let status = try fields.first("Status").map(CheckStatus.init(consul:)) ?? .failing else {
            throw ConsulReply(400, "Status for checks must be 'passing', 'warning' or 'critical'")
        }
        var check = CheckDefinition(name: CheckReader.name(of: id).text, source: source, initialStatus: status)
        let label: GoJSON = ["ID": GoJSON(id), "Name": GoJSON(title), "Notes": GoJSON(try fields.bytes("Notes"))]
        check.label = try label.adding(shown).stored(as: "the check", bytesMax: ConsulLimits.documentBytesMax / 4)
        guard check.isWellFormed else {
            throw ConsulReply(
                400,
                "Invalid check: a TTL may be 8760h at most, an Interval 1h, a count of results 16, and a check with a "
                    + "Body \(HealthLimits.extendedCheckBytesMax >> 10) KiB")
        }
        registration.checks.removeAll { $0.name == check.name }
        registration.checks.append(check)
        guard registration.checks.count <= HealthLimits.checksPerInstanceMax else { throw .tooManyChecks }
    }

    // MARK: Probes

    private func probe(_ reader: RegistrationReader) throws(ConsulReply) -> Probe? {
        guard var probe = try givenProbe() else { return nil }
        // The caller means its own machine, which is loopback only to an agent.
        let isUnspecified = AddressLiteral.addressBytes(probe.host)?.allSatisfy { $0 == 0 } == true
        let isLoopback =
            probe.host.lowercased() == "localhost"
            || ProbeAllowList.isLoopback(probe.host) && !ProbeAllowList.isLoopback(reader.node)
        if isUnspecified || isLoopback && reader.machine == nil {
            if probe.tls?.serverName == nil { probe.tls?.serverName = probe.host }
            probe.keepHostHeader()
            probe.host = reader.machine == nil ? reader.node : "localhost"
        }
        guard let cause = reader.refusal(ofHost: probe.host, port: probe.port) else { return probe }
        let target = AuthorityText.text(address: probe.host, port: probe.port)
        throw ConsulReply(400, "Invalid check: \(id.quoted) may not probe \(target): \(cause)")
    }

    private func givenProbe() throws(ConsulReply) -> Probe? {
        let targets = try ["HTTP", "TCP", "GRPC"].map(fields.bytes).map(CheckReader.normalized)
        guard let kind = targets.firstIndex(where: { !$0.isEmpty }) else { return nil }
        let (method, body) = (try fields.first("Method")?.text ?? "GET", try fields.bytes("Body").text)
        let (asked, limits) = (try fields.milliseconds("Timeout"), HealthLimits.timeoutMilliseconds)
        let timeout = min(max(asked == 0 ? 10_000 : asked, limits.lowerBound), limits.upperBound)
        let serverName = try fields.first("TLSServerName")?.text
        let tls = Probe.TLS(serverName: serverName, verifies: !(try fields.flag("TLSSkipVerify")))
        let usesTLS = try fields.flag("GRPCUseTLS")
        var headers: [String: String] = [:]
        for (name, values) in try fields.map("Header") {
            headers[name] = try Fields(["Header": values]).strings("Header").map(\.text).joined(separator: ", ")
        }
        let url = kind == 0 ? try CheckReader.movingUser(from: targets[0], to: &headers) : ""
        do {
            return switch kind {
            case 0:
                try Probe(
                    http: url, method: method, headers: headers, body: body, tls: tls, timeoutMilliseconds: timeout)
            case 1: try Probe(tcp: targets[1], timeoutMilliseconds: timeout)
            default: try Probe(grpc: targets[2], tls: usesTLS ? tls : nil, timeoutMilliseconds: timeout)
            }
        } catch {
            throw ConsulReply(400, "Invalid check: \(error.detail)")
        }
    }

    /// Returns the URL without `user:password@`, which becomes a header and is therefore never shown. As in Go, a given
    /// `Authorization` wins.
    private static func movingUser(from url: String, to headers: inout [String: String]) throws(ConsulReply) -> String {
        let bytes = Array(url.utf8)
        let scheme = bytes.prefix { $0 != UInt8(ascii: "/") }
        guard bytes[scheme.endIndex...].starts(with: "//".utf8) else { return url }
        let authority = bytes[(scheme.endIndex + 2)...].prefix { !"/?#".utf8.contains($0) }
        guard let sign = authority.lastIndex(of: UInt8(ascii: "@")) else { return url }
        let given = Array(authority[..<sign])
        guard let user = URLComponent.decode(given.escaping("+")[...]) else {
            throw ConsulReply(400, "Invalid check: the user or password in HTTP has a bad percent-encoding")
        }
        if !headers.keys.contains(where: { $0.lowercased() == "authorization" }) {
            let colon = UInt8(ascii: ":")
            headers["Authorization"] = "Basic " + Base64.encode(given.contains(colon) ? user : user + [colon]).text
        }
        return Array(bytes[..<authority.startIndex] + bytes[(sign + 1)...]).text
    }

    /// Go also takes an IPv4 address in brackets, as Fabio sends it, and a port without a host.
    private static func normalized(_ target: [UInt8]) -> String {
        if target.first == UInt8(ascii: ":") { return "localhost" + target.text }
        guard let open = target.firstIndex(of: UInt8(ascii: "[")),
            let close = target[open...].firstIndex(of: UInt8(ascii: "]")),
            open == 0 || target[..<open].suffix(3).equals("://"), !target[open..<close].contains(UInt8(ascii: ":"))
        else { return target.text }
        return (target[..<open] + target[open + 1..<close] + target[(close + 1)...]).text
    }
}

extension Probe {
    /// Lets an HTTP probe go on naming its host, whatever address it is sent to.
    fileprivate mutating func keepHostHeader() {
        guard case .http(let method, let target, let headers, let body) = kind, headers.count < HealthLimits.headersMax,
            !headers.contains(where: { $0.name.lowercased() == "host" })
        else { return }
        let authority = AuthorityText.text(address: host, port: port)
        let value = port == (tls == nil ? 80 : 443) ? String(authority.dropLast(":\(port)".count)) : authority
        kind = .http(
            method: method, target: target, headers: headers + [Header(name: "Host", value: value)], body: body)
    }
}

extension CheckStatus {
    init?(consul name: [UInt8]) {
        guard let status = [CheckStatus.passing, .warning, .failing].first(where: { $0.consulName == name.text }) else {
            return nil
        }
        self = status
    }

    var consulName: String { isGood ? name : "critical" }
}
