import ConcordBytes
package import ConcordModel

// What the leader and a voter exchange to confirm a failed probe. See docs/formats.md for the byte layout.

/// A probe that a voter should repeat.
package struct ProbeRequest: Equatable, Sendable {
    /// The id of the leader's own probe in this round.
    package var round: ProbeID
    package var probe: Probe

    package init(round: ProbeID, probe: Probe) {
        self.round = round
        self.probe = probe
    }

    static func encode(_ requests: [ProbeRequest], into writer: inout ByteWriter) {
        writer.write(UInt32(requests.count))
        for request in requests {
            writer.write(request.round.rawValue)
            request.probe.encode(into: &writer)
        }
    }

    static func decodeList(_ reader: inout ByteReader) throws(ByteError) -> [ProbeRequest] {
        var requests: [ProbeRequest] = []
        for _ in 0..<(try reader.readCount(limit: ReplicaLimits.probesPerMessageMax, bytesEach: 9)) {
            requests.append(ProbeRequest(round: ProbeID(try reader.readUInt64()), probe: try Probe(decoding: &reader)))
        }
        return requests
    }
}

/// A voter's result for a `ProbeRequest`.
package struct ProbeReport: Equatable, Sendable {
    package var round: ProbeID
    package var result: ProbeResult

    package init(round: ProbeID, result: ProbeResult) {
        self.round = round
        self.result = result
    }

    static func encode(_ reports: [ProbeReport], into writer: inout ByteWriter) {
        writer.write(UInt32(reports.count))
        for report in reports {
            writer.write(report.round.rawValue)
            switch report.result {
            case .void: writer.write(UInt8(0))
            case .answered: writer.write(UInt8(1))
            case .unanswered: writer.write(UInt8(2))
            }
            guard let finding = Finding(report.result) else { continue }
            writer.write(finding.status.rawValue)
            writer.writeString(finding.reason)
        }
    }

    static func decodeList(_ reader: inout ByteReader) throws(ByteError) -> [ProbeReport] {
        var reports: [ProbeReport] = []
        for _ in 0..<(try reader.readCount(limit: ReplicaLimits.probesPerMessageMax, bytesEach: 9)) {
            var report = ProbeReport(round: ProbeID(try reader.readUInt64()), result: .void)
            let kind = try reader.readUInt8()
            if kind != 0 {
                guard kind <= 2, let status = CheckStatus(rawValue: try reader.readUInt8()) else { throw .invalid }
                let reason = try reader.readString(limit: HealthLimits.reasonBytesMax)
                report.result = kind == 1 ? .answered(status, reason: reason) : .unanswered(status, reason: reason)
            }
            reports.append(report)
        }
        return reports
    }
}
