import ConcordBytes

extension Configuration {
    /// Returns the highest value (a match index, round or time) that a quorum has reached.
    /// - Parameter value: returns a member's value, or `nil` if it is unknown.
    func quorumValue<Value: Comparable>(_ value: (MemberID) -> Value?) -> Value? {
        var best: Value?
        for member in seats {
            guard let candidate = value(member.id) else { continue }
            if let found = best, candidate <= found { continue }
            let isReached = hasQuorum { other in
                guard let reached = value(other) else { return false }
                return reached >= candidate
            }
            if isReached { best = candidate }
        }
        return best
    }

    /// Whether `id` alone is a quorum.
    func isQuorum(_ id: MemberID) -> Bool {
        hasQuorum { $0 == id }
    }

    /// The configuration encoded as the payload of a log entry.
    package var payload: [UInt8] {
        var writer = ByteWriter()
        encode(into: &writer)
        return writer.bytes
    }

    /// Decodes an entry's payload. Returns `nil` unless it is exactly one configuration.
    package init?(payload: [UInt8]) {
        var reader = ByteReader(payload)
        do throws(ByteError) {
            let configuration = try Configuration(decoding: &reader)
            try reader.finish()
            self = configuration
        } catch {
            return nil
        }
    }
}
