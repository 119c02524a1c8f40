import ConcordAPI
import ConcordBytes
import ConcordEndpoints
import ConcordHTTP
import ConcordModel
import ConcordRaft
import ConcordReference
import ConcordReplica

/// Finds the calls that a command in the log may have come from.
///
/// The product's parser labels each call with the command that it would make of it. The model never sees a label, but
/// the request as it was written, so a parser that misreads requests is still found out.
struct CallLabels {
    private struct Process: Hashable {
        let member: UInt128
        let boot: UInt64
    }

    private struct Label {
        let call: APICall
        let operation: Operation
        let retry: IdempotencyToken
        let tokens: [LockToken]
        let principal: Principal
    }

    private let endpoints = Endpoints(settings: .simulated)
    private var labels: [Process: [Label]] = [:]

    mutating func add(_ call: APICall, sentTo status: StatusView) {
        // The member may learn its cluster only while the request is on its way.
        let request = call.request.without(header: "Concord-Cluster")
        var (parser, input, caller) = (HTTPRequestParser(), ByteQueue(), Caller(.local))
        input.append(request.bytes)
        caller.randomBytes = [UInt8](repeating: 0, count: TokenText.secretBytes)
        guard request.isValid, case .request(let parsed) = parser.parse(&input) else { return }
        // Likewise the feature level, which decides how much of an attachment is written.
        var status = status
        status.featureLevel = ModelLimits.featureLevel
        let decision = endpoints.decide(
            parsed, localMember: LocalMember(status: status, readiness: .ready), caller: caller)
        guard case .submit(.write(let operation, let retry, let tokens), _, _) = decision else { return }
        let shown = request.token.map { TokenText.principal(of: ArraySlice($0.utf8)) }
        let principal =
            request.isLocal
            ? .local : shown ?? request.certificate.map { Principal(certificate: Array($0.utf8)) } ?? .anonymous
        labels[Process(member: status.id.rawValue, boot: status.boot), default: []].append(
            Label(call: call, operation: operation, retry: retry, tokens: tokens, principal: principal))
    }

    func calls(for command: Command) -> [APICall] {
        guard let origin = command.origin else { return [] }
        return labels[Process(member: origin.member, boot: origin.boot), default: []].filter { label in
            guard label.retry == command.retry, label.tokens == command.tokens,
                label.principal.bytes == command.principal
            else { return false }
            if case .service(.machine(.attach(let logged, let former))) = command.operation {
                guard case .service(.machine(.attach(var asked, former))) = label.operation else { return false }
                asked.secret = logged.secret
                return asked == logged
            }
            // A member leaves the first lock out while it knows only of a lower feature level.
            if case .lease(.grant(let ttl, let process, .some)) = label.operation,
                command.operation == .lease(.grant(ttlMilliseconds: ttl, process: process))
            {
                return true
            }
            guard label.call.request.asksForSecret else {
                return label.operation.unstamped == command.operation.unstamped
            }
            return label.operation.issue?.rest == command.operation.issue?.rest
        }.map(\.call)
    }
}

extension Operation {
    /// The digest of the secret that this operation gives a token, and the operation without it.
    var issue: (digest: [UInt8], rest: AccessOperation)? {
        switch self {
        case .access(.initialize(let id, let digest, let start)): (digest, .initialize(id: id, digest: [], start))
        case .access(.createToken(let id, .digest(let digest), let settings)):
            (digest, .createToken(id: id, .digest([]), settings))
        case .access(.rotateToken(let id, let digest, let overlap)):
            (digest, .rotateToken(id: id, digest: [], overlapMilliseconds: overlap))
        default: nil
        }
    }
}
