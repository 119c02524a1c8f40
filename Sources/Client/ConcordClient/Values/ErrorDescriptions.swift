public import Foundation

// Without these conformances, `localizedDescription` gives only a type's name and a number.

extension ConcordError: LocalizedError {
    /// The same text as `description`.
    public var errorDescription: String? { description }
}

extension CheckWarning: LocalizedError {
    /// The reason.
    public var errorDescription: String? { reason }
}

extension TransportFailure: LocalizedError {
    /// What happened to the request.
    public var errorDescription: String? {
        switch self {
        case .notSent(let reason): "the request was not sent: \(reason)"
        case .interrupted(let reason): "the request was interrupted: \(reason)"
        case .timedOut: "no reply arrived in time"
        case .cancelled: "the request was cancelled"
        case .closed: "the transport is closed"
        }
    }
}

extension ConcordError {
    /// A member advises in terms of HTTP parameters, which a caller of the library cannot send.
    private static let advice = [
        ("send ?parents", "pass createsParents: true"),
        ("send ?recursive", "pass recursive: true"),
        ("delete with ?recursive&batch", "delete the subtree in smaller parts"),
        (
            "send ?lease=ID to set its owner, or ?lease=none to make it permanent",
            "write it with ConcordLease.put, or delete it first"
        ),
        ("send ?lease=ID, or ?lease=none for a permanent one", "change it through its registration"),
    ]

    /// The detail, with the library's names in its advice.
    var detailForSwift: String {
        Self.advice.reduce(detail) { $0.replacingOccurrences(of: $1.0, with: $1.1) }
    }
}
