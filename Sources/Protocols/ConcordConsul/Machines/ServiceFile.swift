import ConcordAPI
import ConcordBytes
import ConcordGateway
package import ConcordModel
import ConcordState

/// One of an agent's service files, in Consul's form or in Concord's.
package struct ServiceFile: Equatable, Sendable {
    /// A check that the agent runs as a program.
    package struct Command: Hashable, Sendable {
        package var check: String
        package var arguments: [String]
        package var schedule: ProbeSchedule
        package var timeoutMilliseconds: UInt64
        /// Consul takes the exit code 1 for a warning.
        package var warnsWithOne: Bool
    }

    /// A service, as the request that registers it.
    package struct Service: Equatable, Sendable {
        package var line: Int
        package var key: ServiceInstanceKey
        /// A service with the same one would replace this. Consul's ids are unique across the services of a node.
        package var identity: [UInt8]
        /// The path on a member's client port, with its query.
        package var target: [UInt8]
        package var body: [UInt8]
        /// The token that the file gives for this service.
        package var token: String?
        package var commands: [Command]
    }

    package struct Failure: Error, Equatable, Sendable {
        package var line: Int
        package var reason: String

        package init(line: Int, reason: String) {
            self.line = line
            self.reason = reason
        }
    }

    /// It has room for a few services of the largest size.
    package static let bytesMax = 1 << 20

    package private(set) var services: [Service] = []

    package init(_ saved: [UInt8], machine: [UInt8], address: String) throws(Failure) {
        let header = MachineHeader(MachineClaim(name: machine, secret: 0, isFromFile: true), address: address)
        let outline = try FileOutline(saved)
        var unclaimed = outline.checks
        for (line, json) in outline.services {
            do throws(ConsulReply) {
                let isNative = json["service"].string != nil
                services.append(
                    try isNative ? Service(native: json, line, header) : Service(consul: json, line, &unclaimed, header)
                )
            } catch {
                let reason = error.response.body.text
                throw Failure(line: outline.line(ofMemberIn: reason, from: line) ?? line, reason: reason)
            }
        }
        guard let stray = unclaimed.first else { return }
        throw Failure(line: stray.line, reason: "a check needs the service_id of a service in the same file")
    }
}

/// The services and the separate checks of a file, with the lines in which they begin.
private struct FileOutline {
    typealias Part = (line: Int, json: GoJSON)

    var services: [Part] = []
    var checks: [Part] = []
    private let lines: [ArraySlice<UInt8>]

    init(_ saved: [UInt8]) throws(ServiceFile.Failure) {
        let bytes = saved.starts(with: [0xEF, 0xBB, 0xBF]) ? Array(saved.dropFirst(3)) : saved
        guard bytes.count <= ServiceFile.bytesMax else { throw .init(line: 1, reason: "the file is larger than 1 MiB") }
        guard !bytes.prefix(4).contains(0) else { throw .init(line: 1, reason: "the file is UTF-16; save it as UTF-8") }
        lines = bytes.split(separator: 0x0A, omittingEmptySubsequences: false)
        if let bad = lines.firstIndex(where: { !UTF8Text.isValid(Array($0)) }) {
            throw .init(line: bad + 1, reason: "the text is not valid UTF-8; save it as UTF-8")
        }
        guard bytes.contains(where: { $0 > 0x20 }), var cursor = try? JSONCursor(bytes) else { return }
        do throws(Problem) {
            try read(&cursor, lineStarts: lines.map(\.startIndex))
            guard cursor.peek() == nil else { throw Problem(.invalidRequest, "something follows the end of the JSON") }
        } catch {
            throw .init(line: lines.count { $0.startIndex <= cursor.position }, reason: error.detail)
        }
    }

    /// Finds the member whose name a complaint quotes first.
    func line(ofMemberIn reason: String, from first: Int) -> Int? {
        let pieces = reason.split(omittingEmptySubsequences: false) { $0 == "\"" || $0 == "'" }
        guard pieces.count > 2 else { return nil }
        return lines[(first - 1)...].firstIndex { $0.contains("\"\(pieces[1])\":".utf8) }.map { $0 + 1 }
    }

    private mutating func read(_ cursor: inout JSONCursor, lineStarts: [Int]) throws(Problem) {
        var line = 0
        func part(_ cursor: inout JSONCursor) throws(Problem) -> Part {
            _ = cursor.peek()
            while line < lineStarts.count, lineStarts[line] <= cursor.position { line += 1 }
            return (line, try GoJSON(&cursor, depthMax: ConsulCallLimits.jsonDepthMax))
        }
        func parts(_ cursor: inout JSONCursor) throws(Problem) -> [Part] {
            guard cursor.peek() == UInt8(ascii: "[") else { return [try part(&cursor)] }
            var found: [Part] = []
            try cursor.elements { cursor throws(Problem) in found.append(try part(&cursor)) }
            return found
        }
        var whole = cursor
        let isNative: Bool
        do { isNative = try GoJSON(&whole, depthMax: ConsulCallLimits.jsonDepthMax)["service"].string != nil } catch {
            cursor = whole
            throw error
        }
        if isNative || cursor.peek() == UInt8(ascii: "[") { return services = try parts(&cursor) }
        try cursor.members { name, cursor throws(Problem) in
            switch name.folded.text {
            case "service", "services": services += try parts(&cursor)
            case "check", "checks": checks += try parts(&cursor)
            default:
                throw Problem(.invalidRequest, "\(name.quoted) is no service or check; the agent's settings are flags")
            }
        }
    }
}

extension ServiceFile.Service {
    // Like Consul, a file takes no other members, although a request may have them. A typo would drop a check.
    private static let consulMembers = """
        ID Name Tags Address TaggedAddresses Meta Port Ports SocketPath Check Checks Token Weights EnableTagOverride \
        Kind Proxy Connect Namespace Partition Locality
        """
    private static let consulCheckMembers = """
        ID CheckID Name Notes ServiceID Token Status Args ScriptArgs Script HTTP Header Method Body DisableRedirects \
        OutputMaxSize TCP TCPUseTLS UDP Interval DockerContainerID Shell GRPC GRPCUseTLS TLSServerName TLSSkipVerify \
        AliasNode AliasService Timeout TTL H2PING H2PingUseTLS OSService SuccessBeforePassing FailuresBeforeWarning \
        FailuresBeforeCritical DeregisterCriticalServiceAfter Namespace Partition
        """

    /// Reads the body of `PUT /v1/agent/service/register`, and takes the file's separate checks of this service.
    fileprivate init(consul json: GoJSON, _ line: Int, _ unclaimed: inout [FileOutline.Part], _ header: MachineHeader)
        throws(ConsulReply)
    {
        let given = try Fields(json, named: "a service")
        var checks = try given.list("Checks")
        let id = try given.first("ID", "Name")
        func isOwn(_ part: FileOutline.Part) -> Bool { (try? Fields(part.json).first("ServiceID")) == id }
        for (_, check) in unclaimed.filter(isOwn) {
            let checkID = try Fields(check).first("ID", "Name") ?? []
            checks.append(check.adding(["CheckID": GoJSON(checkID)]))
        }
        unclaimed.removeAll(where: isOwn)
        let body = json.without("checks", "token").adding(["Checks": .array(checks)])
        try Fields.refuseMembers(of: json, beyond: Self.consulMembers)
        for check in checks + [given["Check"]] {
            try Fields.refuseMembers(of: check, beyond: Self.consulCheckMembers)
        }
        let reader = RegistrationReader(header)
        guard let key = try reader.agentService(Fields(body)).instance?.name else {
            throw ConsulReply(400, "no service")
        }
        var commands: [ServiceFile.Command] = []
        for check in try reader.checks(of: Fields(body)) {
            if let command = try check.command() { commands.append(command) }
        }
        self.init(
            line: line, key: key, identity: key.id,
            target: Array("\(MachineHeader.consulPrefix)/v1/agent/service/register?replace-existing-checks".utf8),
            body: body.encoded, token: try given.first("Token")?.text,
            commands: commands)
    }

    /// Reads the body of `PUT /v1/services/{name}/{instance}`, with `service`, `id` and `token` and without `lease`.
    fileprivate init(native json: GoJSON, _ line: Int, _ header: MachineHeader) throws(ConsulReply) {
        let given = try Fields(json)
        let key = ServiceInstanceKey(
            service: try given.bytes("service"), id: try given.first("id") ?? header.claim.name)
        guard key.isWellFormed else { throw ConsulReply(400, "service and id must be names without a slash") }
        var commands: [ServiceFile.Command] = []
        let checks = try given.list("checks").map { check throws(ConsulReply) -> GoJSON in
            guard !check["command"].isNull else { return check }
            commands.append(try ServiceFile.Command(native: check))
            return check.without("command", "interval", "timeout", "fall", "rise").adding(["report": .bool(true)])
        }
        let body = json.without("service", "id", "token", "checks", "address").adding([
            "lease": GoJSON(RegistrationRequest.noLease), "checks": .array(checks),
            "address": given.has("address") ? given["address"] : GoJSON(header.address),
        ]).encoded
        guard !given.has("lease") else {
            throw ConsulReply(400, "leave out lease: the service lives as long as its machine")
        }
        do throws(Problem) {
            let request = try JSONDocument.decodeRequest(RegistrationRequest.self, from: body)
            _ = try (request.checkDefinitions(), request.removeAfterMilliseconds())
        } catch {
            throw ConsulReply(400, error.detail)
        }
        self.init(
            line: line, key: key, identity: key.key.bytes, target: key.path, body: body,
            token: try given.first("token")?.text,
            commands: commands)
    }
}

extension ServiceFile.Command {
    /// A text is run by the shell. The schedule has the members, limits and defaults of a probed check.
    fileprivate init(native check: GoJSON) throws(ConsulReply) {
        let words: [String] =
            if let text = check["command"].string { ["/bin/sh", "-c", text.text] } else {
                try Fields(check).strings("command").map(\.text)
            }
        let asProbe = check.without("command").adding(["tcp": "localhost:1"]).encoded
        guard !words.isEmpty, check["tcp"].isNull,
            let request = JSONDocument.decodeReply(CheckRequest.self, from: asProbe)
        else {
            throw ConsulReply(400, "a check with a command has a name, and may have interval, timeout, fall and rise")
        }
        let result = Result { () throws(Problem) in try request.definition() }
        guard let (probe, schedule) = try result.mapError({ ConsulReply(400, $0.detail) }).get().probing else {
            throw ConsulReply(400, "a check has a command or takes reports, but not both")
        }
        self.init(
            check: request.name, arguments: words, schedule: schedule, timeoutMilliseconds: probe.timeoutMilliseconds,
            warnsWithOne: false)
    }
}

extension ServiceInstanceKey {
    /// The instance's path in Concord's own API.
    package var path: [UInt8] { "/v1/services/".utf8 + NodePath.percentEncode(service + [Key.separator] + id) }
}

extension GoJSON {
    /// - Parameter names: in lower case.
    fileprivate func without(_ names: String...) -> GoJSON {
        .object(members.filter { !names.contains($0.name.lowercased()) })
    }
}
