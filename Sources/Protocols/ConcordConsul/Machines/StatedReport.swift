import ConcordAPI
import ConcordBytes
package import ConcordModel

/// What a request to an agent reports about a check, in either API.
package struct StatedReport: Sendable {
    /// `nil` in Consul's API, where a check's id is unique on its node.
    package private(set) var instance: ServiceInstanceKey?
    package let check: String
    package let status: CheckStatus
    package let reason: String

    /// Returns `nil` for any other request, and for a report under a lease.
    package init?(path: ArraySlice<UInt8>, query: ArraySlice<UInt8>, body: [UInt8], isConsul: Bool) {
        guard isConsul else {
            guard path.starts(with: "/v1/services/"), query.isEmpty || query.equals("lease=none"),
                let names = try? NodePath(percentEncoded: path).bytes.split(separator: Key.separator), names.count == 6,
                names[4].equals("checks"),
                let request = try? JSONDocument.decodeRequest(ReportRequest.self, from: body),
                let status = CheckStatus(name: request.status)
            else { return nil }
            instance = ServiceInstanceKey(service: Array(names[2]), id: Array(names[3]))
            (check, self.status, reason) = (names[5].text, status, request.reason ?? "")
            return
        }
        let prefix = "/v1/agent/check/".utf8
        guard path.starts(with: prefix), let target = try? ConsulTarget(path: path, query: query),
            case let parts = target.path.dropFirst(prefix.count).split(separator: Key.separator, maxSplits: 1),
            parts.count == 2
        else { return nil }
        let fields = parts[0].equals("update") ? try? Fields(GoJSON(parsing: body)) : nil
        let verbs: [String: CheckStatus] = ["pass": .passing, "warn": .warning, "fail": .failing]
        guard let status = verbs[parts[0].text] ?? (try? fields?.bytes("Status")).flatMap(CheckStatus.init(consul:))
        else { return nil }
        let output = (try? fields?.bytes("Output")) ?? target["note"] ?? []
        check = CheckReader.name(of: Array(parts[1])).text
        (self.status, reason) = (status, HealthCheck.shortened(output.prefix(1024).text))
    }
}
