import ConcordLinux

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

    private func bytes(_ read: (Int32) -> Int?) throws -> [Int] {
        try members.indices.map { index in
            guard let bytes = read(try process(index).identifier) else {
                throw Failure(description: "\(members[index].name) has exited")
            }
            return bytes
        }
    }
}
