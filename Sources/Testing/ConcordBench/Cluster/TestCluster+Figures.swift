import ConcordLinux
import ConcordLoad
import ConcordLoad

/// The memory of a cluster's largest member.
struct MemberMemory: Encodable {
    var residentBytes = 0
    /// The peak since the member was last started.
    var peakBytes = 0

    private enum CodingKeys: String, CodingKey {
        case residentBytes = "resident_bytes"
        case peakBytes = "peak_resident_bytes"
    }
}

extension TestCluster {
    func largestMemory() throws -> MemberMemory {
        MemberMemory(
            residentBytes: try bytes(ProcFS.residentBytes).max() ?? 0,
            peakBytes: try bytes(ProcFS.peakResidentBytes).max() ?? 0)
    }

    func totalResidentBytes() throws -> Int { try bytes(ProcFS.residentBytes).reduce(0, +) }

    /// Reads an integer from a member's metrics.
    /// - Parameter series: the metric's name, with its labels.
    func metric(_ series: String, of index: Int) throws -> Int {
        let page = try HTTPConnections(1, to: [members[index].endpoint]).ask([HTTPConnection.request("GET", "/metrics")]
        )
        let line = String(decoding: page[0], as: UTF8.self).split(separator: "\n").first { $0.hasPrefix("\(series) ") }
        guard let value = line.flatMap({ Int($0.dropFirst(series.count + 1)) }) else {
            throw BenchFailure(description: "\(members[index].name) does not report \(series)")
        }
        return value
    }

    private func bytes(_ read: (Int32) -> Int?) throws -> [Int] {
        try members.indices.map { index in
            guard let bytes = read(try process(index).identifier) else {
                throw BenchFailure(description: "\(members[index].name) has exited")
            }
            return bytes
        }
    }
}
