import ConcordBytes
package import ConcordModel
import ConcordText

/// What an agent tells of itself.
package struct AgentCondition: Codable, Equatable, Sendable {
    package var build: String
    /// The URLs that it was given.
    package var members: [String]
    package var faults: [String]
    /// When its certificate, or the last of the authorities that it trusts, expires, since 1970.
    package var certificateExpiry: UInt64?

    private enum CodingKeys: String, CodingKey {
        case build, members, faults
        case certificateExpiry = "certificate_expiry_ms"
    }

    package init(build: String, members: [String], faults: [String]) {
        self.build = build
        self.members = members
        self.faults = faults
    }

    /// Returns `nil` if the machine's agent has told nothing.
    package init?(_ stored: StoredMachine) {
        guard !stored.condition.isEmpty, let read = JSONDocument.decodeReply(Self.self, from: stored.condition) else {
            return nil
        }
        self = read
    }

    // These two read a single member of `stored`. To decode the conditions of a whole fleet would take long.

    package static func hasFaults(_ stored: [UInt8]) -> Bool { rest(of: stored, after: #""faults":[""#) != nil }

    package static func certificateExpiry(in stored: [UInt8]) -> UInt64? {
        rest(of: stored, after: #""certificate_expiry_ms":"#).flatMap {
            DecimalDigits.number($0.prefix { $0.isASCIIDigit })
        }
    }

    /// The standard library's search is not specialized for bytes, and takes many times as long.
    private static func rest(of stored: [UInt8], after name: StaticString) -> ArraySlice<UInt8>? {
        stored.indices.first { stored[$0] == UInt8(ascii: "\"") && stored[$0...].starts(with: name) }
            .map { stored[($0 + name.utf8CodeUnitCount)...] }
    }

    /// As the state keeps it.
    package var stored: [UInt8] { JSONDocument.encode(self) }
}

/// An element of the body of `POST /v1/machines/{name}`.
package struct MachineReportDocument: Codable, Equatable, Sendable {
    /// What a body says. Its elements are all of one kind.
    package enum Content: Equatable, Sendable {
        /// Changes of status, and the instances that have been checked.
        case results([MachineReport], checked: [ServiceInstanceKey])
        case condition(AgentCondition)
        case unreached([MachineSilence])
    }

    private var service: String?
    private var id: String?
    private var check: String?
    private var status: String?
    private var reason: String?
    private var checked: Bool?
    private var agent: AgentCondition?
    private var unreached: String?
    private var since: UInt64?
    private var retracted: Bool?

    package static func body(of content: Content) -> [UInt8] {
        func entry(_ instance: ServiceInstanceKey) -> Self {
            Self(
                service: String(decoding: instance.service, as: UTF8.self),
                id: String(decoding: instance.id, as: UTF8.self))
        }
        switch content {
        case .results(let reports, let checked):
            var entries = (reports.map(\.instance) + checked).map(entry)
            for (position, entry) in reports.enumerated() {
                entries[position].check = entry.report.check
                entries[position].status = entry.report.status.name
                entries[position].reason = entry.report.reason
            }
            for position in reports.count..<entries.count { entries[position].checked = true }
            return JSONDocument.encode(entries)
        case .condition(let condition): return JSONDocument.encode([Self(agent: condition)])
        case .unreached(let silences):
            return JSONDocument.encode(
                silences.map {
                    Self(
                        unreached: String(decoding: $0.name, as: UTF8.self), since: $0.since,
                        retracted: $0.isReached ? true : nil)
                })
        }
    }

    package static func read(_ body: [UInt8]) throws(Problem) -> Content {
        guard (try? StrictJSON.check(body)) != nil, let entries = JSONDocument.decodeReply([Self].self, from: body),
            entries.count <= MachineLimits.reportsMax
        else {
            throw Problem(.invalidRequest, "the body must be an array of up to \(MachineLimits.reportsMax) reports")
        }
        if entries.first?.unreached != nil { return .unreached(try silences(in: entries)) }
        guard entries.count == 1, let condition = entries[0].agent else { return try results(in: entries) }
        guard condition.stored.count <= MachineLimits.conditionBytesMax else {
            throw Problem(.tooLarge, "agent has at most \(MachineLimits.conditionBytesMax) bytes as JSON")
        }
        return .condition(condition)
    }

    private static func silences(in entries: [Self]) throws(Problem) -> [MachineSilence] {
        try entries.map { entry throws(Problem) in
            guard let name = entry.unreached?.utf8, Machine.isName(name), let since = entry.since,
                entries.count <= MachineLimits.neighboursMax
            else {
                throw Problem(
                    .invalidRequest,
                    "a witness names up to \(MachineLimits.neighboursMax) machines, each with unreached and since")
            }
            var silence = MachineSilence(of: Array(name), since: since)
            silence.isReached = entry.retracted == true
            return silence
        }
    }

    private static func results(in entries: [Self]) throws(Problem) -> Content {
        var (reports, checked) = ([MachineReport](), [ServiceInstanceKey]())
        for entry in entries {
            let instance = ServiceInstanceKey(
                service: Array((entry.service ?? "").utf8), id: Array((entry.id ?? "").utf8))
            guard instance.isWellFormed, instance.key.count <= ModelLimits.keyBytesMax else {
                throw Problem(.invalidRequest, "a report must name a service and an instance")
            }
            if entry.checked == true {
                checked.append(instance)
                continue
            }
            guard let check = entry.check, CheckDefinition.isName(check),
                let status = CheckStatus(name: entry.status ?? "")
            else { throw Problem(.invalidRequest, "a report needs the name of a check and a status") }
            let report = CheckReport(check: check, status: status, reason: entry.reason ?? "")
            reports.append(MachineReport(instance, report))
        }
        return .results(reports, checked: checked)
    }
}
