import ConcordAPI
package import ConcordHTTP
import ConcordModel

/// What the members' answers have told an agent of their cluster. It keeps the agent from going back to an old one.
package struct AnsweringCluster: Sendable {
    /// The id in the latest answer.
    private var latest: UInt128?
    /// The newest cluster that has answered and has taken over from another.
    private var successor: ClusterLineage?

    package init() {}

    package mutating func note(_ head: HTTPResponse) {
        guard let id = Self.id(in: head) else { return }
        successor = ClusterLineage(id).newestSuccessor(after: successor)
        if head.status < 500 { latest = id }
    }

    /// Returns the request with a header that makes the ancestors of the newest known successor refuse it.
    package func shunningAncestors(_ request: MemberRequest) -> MemberRequest {
        guard let successor else { return request }
        var request = request
        request.add("Concord-Successor", HexadecimalText.text(successor.id).utf8)
        return request
    }

    /// Judges an answer to `/readyz`. After a restore elsewhere, the home member may come back with the old cluster.
    package func isReady(by head: HTTPResponse) -> Bool {
        head.status == 200 && (latest == nil || Self.id(in: head).map { $0 == latest } != false)
    }

    private static func id(in head: HTTPResponse) -> UInt128? {
        head.headers.first("concord-cluster").flatMap(HexadecimalText.number128)
    }
}
