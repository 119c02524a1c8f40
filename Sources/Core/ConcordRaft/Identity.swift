/// An election term (Raft dissertation §3.3).
@usableFromInline package struct Term: Comparable, Hashable, Sendable {
    @usableFromInline package let rawValue: UInt64

    @inlinable package init(_ rawValue: UInt64) {
        self.rawValue = rawValue
    }

    /// The term before the first election.
    @inlinable package static var zero: Term { Term(0) }

    @inlinable package static func < (left: Term, right: Term) -> Bool { left.rawValue < right.rawValue }
    @inlinable package var next: Term { Term(rawValue + 1) }
}

/// The position of an entry in the log; the first entry has index 1.
@usableFromInline package struct LogIndex: Comparable, Hashable, Sendable {
    @usableFromInline package let rawValue: UInt64

    @inlinable package init(_ rawValue: UInt64) {
        self.rawValue = rawValue
    }

    /// The index before the first entry.
    @inlinable package static var zero: LogIndex { LogIndex(0) }

    @inlinable package static func < (left: LogIndex, right: LogIndex) -> Bool { left.rawValue < right.rawValue }
    @inlinable package var next: LogIndex { LogIndex(rawValue + 1) }
}

/// A member's id: 128 random bits. It is generated once, persisted before any peer sees it and never reused.
@usableFromInline package struct MemberID: Comparable, Hashable, Sendable, CustomStringConvertible {
    @usableFromInline package let rawValue: UInt128

    @inlinable package init(_ rawValue: UInt128) {
        self.rawValue = rawValue
    }

    @inlinable package static func < (left: MemberID, right: MemberID) -> Bool { left.rawValue < right.rawValue }

    /// The id as 32 hexadecimal digits.
    @usableFromInline package var description: String { hexadecimal(rawValue) }
}

/// A cluster's id: the hash of its initial configuration. Zero means that no cluster has formed yet.
package struct ClusterID: Hashable, Sendable, CustomStringConvertible {
    package let rawValue: UInt128

    package init(_ rawValue: UInt128) {
        self.rawValue = rawValue
    }

    /// Parses 32 hexadecimal digits. Returns `nil` for any other text and for the zero id.
    package init?(_ text: String) {
        guard text.utf8.count == 32, text.allSatisfy(\.isHexDigit), let value = UInt128(text, radix: 16), value != 0
        else { return nil }
        rawValue = value
    }

    /// The id as 32 hexadecimal digits.
    package var description: String { hexadecimal(rawValue) }
}

private func hexadecimal(_ value: UInt128) -> String {
    let digits = String(value, radix: 16)
    return String(repeating: "0", count: 32 - digits.count) + digits
}
