import ConcordHarness
import Foundation
import Synchronization

/// Writes to a subtree from several threads. Writes are not retried, so an unanswered one has an unknown outcome.
final class TreeWriter: Sendable {
    private struct State {
        var acknowledged: [Int64: String] = [:]
        var refusals: [String] = []
    }

    private static let threadsCount = 8
    private static let nodesCount = 100

    private let path: String
    private let ports: [UInt16]
    private let state = Mutex(State())

    init(_ path: String, ports: [UInt16]) {
        self.path = path
        self.ports = ports
    }

    /// The values of acknowledged writes, by revision.
    var acknowledged: [Int64: String] { state.withLock { $0.acknowledged } }

    var acknowledgedCount: Int { state.withLock { $0.acknowledged.count } }

    var refusals: [String] { state.withLock { $0.refusals } }

    /// Writes at full speed until `count` writes are acknowledged, one is refused or `end` is set.
    func start(_ threads: RunThreads, until count: Int, or end: RunSignal) {
        for thread in 0..<Self.threadsCount {
            threads.start("writer") { [self] in
                let client = MemberClient(ports, first: thread)
                var number = 0
                while acknowledgedCount < count, refusals.isEmpty, !end.isSet {
                    number += 1
                    write("\(thread)-\(number)", to: number, client)
                }
            }
        }
    }

    private func write(_ value: String, to node: Int, _ client: MemberClient) {
        let effect = client.once(.put("\(path)/\(node % Self.nodesCount)", value))
        state.withLock { state in
            switch effect {
            case .done(let answer):
                guard let revision = answer.revision else { return state.refusals.append("an answer has no revision") }
                state.acknowledged[revision] = value
            case .refused(let code, _): state.refusals.append(code)
            case .none, .unknown: break
            }
        }
    }
}
