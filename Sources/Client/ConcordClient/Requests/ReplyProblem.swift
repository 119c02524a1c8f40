import ConcordAPI
import Foundation

/// A parsed error reply: either a member's problem document or a bare HTTP status from a proxy.
package struct ReplyProblem {
    package let error: ConcordError
    /// Whether the failure is transient, so the same request may succeed later.
    let mayBeRetried: Bool
    let retryAfter: Duration

    /// Whether the state machine rejected the write, in which case the result holds for every attempt. A full disk
    /// (507) does not qualify, because the leader may have rejected only this attempt.
    var isDecidedByState: Bool {
        let verdicts: [ConcordError.Code] = [
            .notFound, .parentNotFound, .notEmpty, .conflict, .revisionMismatch, .alreadyExists, .limitExceeded,
            .guarded, .staleToken,
        ]
        return verdicts.contains(error.code) || error.code.rawValue == "idempotency_conflict"
    }

    /// - Parameter isRead: whether the request changes nothing, so that its outcome is never in doubt.
    package init(_ reply: TransportReply, isRead: Bool) {
        let document = try? JSONDecoder().decode(Document.self, from: Data(reply.body))
        let code = document?.code ?? "http_\(reply.status)"
        // A status without an error code comes from a proxy, which may have forwarded the request.
        let isUnknown = document?.outcome == "unknown" || document?.code == nil && reply.status >= 500 && !isRead
        error = ConcordError(
            ConcordError.Code(rawValue: code), status: reply.status,
            detail: document?.detail ?? document?.title ?? ReplyProblem.detail(ofBare: reply.status),
            node: document?.node.map(ConcordNode.init), path: document?.path, offset: document?.offset,
            outcomeUnknown: isUnknown, position: reply.position)
        mayBeRetried = ReplyProblem.mayBeRetried(reply.status, document)
        retryAfter = .milliseconds(min(document?.retryAfterMilliseconds ?? 0, 60_000))
    }

    private static func detail(ofBare status: Int) -> String {
        let cause =
            switch status {
            case 301, 302, 307, 308: "the endpoint redirects; use the address to which it leads"
            case 404: "the endpoint is not Concord's; check its path prefix"
            case 413: "the request is larger than a proxy allows"
            case 502, 503: "a proxy reaches no member"
            case 504: "a proxy has stopped waiting for the member"
            default: "the reply is not from a member"
            }
        return "HTTP status \(status): \(cause)"
    }

    private struct Document: Decodable {
        var code: String?
        var title: String?
        var detail: String?
        var retryable: Bool?
        var retryAfterMilliseconds: UInt64?
        var outcome: String?
        var path: String?
        var offset: UInt64?
        var node: NodeDocument?

        private enum CodingKeys: String, CodingKey {
            case code, title, detail, retryable, outcome, path, offset, node
            case retryAfterMilliseconds = "retry_after_ms"
        }
    }

    /// A full disk needs an operator, so it is not retried within a call. Without a document, the status decides.
    private static func mayBeRetried(_ status: Int, _ document: Document?) -> Bool {
        switch status {
        case 408, 504: true
        case 429, 503: document?.retryable ?? true
        // A conflict is retryable only when the request needs a feature level that an upgrade has yet to enable.
        case 409: document?.retryable ?? false
        case 502: document == nil
        default: false
        }
    }
}

extension TransportReply {
    /// The revision and epoch from the reply's headers; zero if a header is missing.
    package var position: ConcordPosition {
        ConcordPosition(
            revision: header("Concord-Revision").flatMap(UInt64.init) ?? 0,
            epoch: header("Concord-Epoch").flatMap(UInt64.init) ?? 0)
    }

    var isForeignPage: Bool {
        header("Concord-Revision") == nil && header("Content-Type")?.lowercased().hasPrefix("text/") == true
    }

    /// Decodes the body as an API document.
    func decode<Document: Decodable>(_ type: Document.Type) throws(ConcordError) -> Document {
        do {
            return try JSONDecoder().decode(type, from: Data(body))
        } catch {
            throw ConcordError(
                .invalidReply, status: status, detail: "cannot decode the member's reply: \(error)",
                position: position)
        }
    }
}

extension ConcordNode {
    init(_ document: NodeDocument) {
        self.init(
            path: document.path, value: document.bytes.map { ConcordValue($0) }, kind: document.kind,
            revision: document.revision, createRevision: document.createRevision, version: document.version,
            childRevision: document.childRevision, childrenCount: document.childrenCount, lease: document.lease,
            ttl: document.ttlMilliseconds.map { .milliseconds($0) })
        isValueHidden = document.value == .hidden
    }
}
