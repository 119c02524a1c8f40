package import ConcordChecker

/// An HTTP response from a member.
package struct Answer: Equatable, Sendable {
    package var status: Int
    /// Keyed by lower-case header name.
    package var headers: [String: String]
    package var body: [UInt8]

    package init(status: Int, headers: [String: String], body: [UInt8]) {
        self.status = status
        self.headers = headers
        self.body = body
    }

    package var isSuccess: Bool { (200..<300).contains(status) }

    /// The revision of the state that produced the response.
    package var revision: Int64? { headers["concord-revision"].flatMap { Int64($0) } }

    /// The body parsed as JSON, or null if it is not valid JSON.
    package var document: HistoryValue {
        do throws(HistoryError) { return try HistoryValue(json: body) } catch { return .null }
    }
}

/// The transport-level outcome of a request.
package enum Reply: Equatable, Sendable {
    case answered(Answer)
    /// The request was never sent, so it has no effect.
    case unsent(String)
    /// The request was at least partly sent but got no complete response. It may have taken effect, or may do so later.
    case unanswered(String)
}

/// A reply classified by whether the operation took effect.
package enum Effect: Equatable, Sendable {
    case done(Answer)
    /// The current state did not allow the operation. `code` is the API error code.
    case refused(code: String, Answer)
    /// The operation had no effect and never will.
    case none(String)
    case unknown(String)
}

extension Reply {
    /// The statuses of refusals that depend on the current state.
    private static let refusalStatuses: Set<Int> = [403, 404, 409, 410, 412]

    package var effect: Effect {
        switch self {
        case .unsent(let reason): return .none(reason)
        case .unanswered(let reason): return .unknown(reason)
        case .answered(let answer):
            if answer.isSuccess { return .done(answer) }
            let problem = answer.document
            guard let code = problem["code"]?.text else { return .unknown("status \(answer.status) without a code") }
            if problem["outcome"] == .text("unknown") || answer.status == 504 || answer.status == 500 {
                return .unknown(code)
            }
            // The member is temporarily unable to serve this, as during an upgrade, which says nothing about the state.
            if problem["retryable"] == .bool(true) { return .none(code) }
            return Reply.refusalStatuses.contains(answer.status) ? .refused(code: code, answer) : .none(code)
        }
    }
}
