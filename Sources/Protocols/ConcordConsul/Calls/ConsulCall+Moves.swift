import ConcordAPI
import ConcordBytes
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordState

// While a move holds Consul's keys, agents are told where to take requests for them. See docs/internals/decisions/0081.

extension ConsulCall {
    /// Whether the copy of a move has sent the request.
    var isOfMove: Bool { moveRun != nil }

    func describePassage() {
        afterBarrier { [self] state throws(ConsulReply) in
            let reply = isOfMove ? ConsulReply(["HasLockDelays": .bool(state.hasLockDelays)] as GoJSON) : .ok
            respond(reply.naming(state.moves.ofConsul))
        }
    }

    /// Ends a call that this cluster must not serve now.
    func requireOwnKeys(in state: StateMachine) throws(ConsulReply) {
        guard state.hasHeldKeys, !isOfMove, let move = state.moves.ofConsul, move.holdsKeys else { return }
        // External services belong to the side that has the keys.
        let isOfCatalog = action == .registerInCatalog || action == .deregisterInCatalog
        guard action.concernsKeys || isOfCatalog && machine != nil else { return }
        guard machine != nil else {
            let rule: MoveRule = move.direction == .inward ? .arriving : .movedAway
            throw ConsulReply(500, "nothing happened: " + rule.text)
        }
        let reply = ConsulReply(json: action == .createSession ? sessionForConsul : [], status: Passage.status)
        throw reply.naming(move)
    }

    /// Consul would bind the session to the server that gets the request, and not to the caller's machine.
    private var sessionForConsul: [UInt8] {
        guard case .object(var members)? = try? GoJSON(parsing: request.body.isEmpty ? Array("{}".utf8) : request.body),
            let fields = try? Fields(.object(members)),
            ((try? fields.first("Node")) ?? Array(node.utf8)).folded == Array(node.utf8).folded
        else { return request.body }
        let own = GoJSON(BridgeNames.machineCheck)
        members.removeAll { $0.name.lowercased() == "node" || $0.value.isNull }
        // Consul fills a missing list with `serfHealth`, and empties both if one is empty.
        let lists = members.filter { ["checks", "nodechecks"].contains($0.name.lowercased()) }
        members.removeAll { member in lists.contains { $0.name == member.name } }
        let checks = lists.flatMap(\.value.elements).map { $0.string?.text == CatalogCheck.serfID ? own : $0 }
        members += ["Checks", "NodeChecks"].map { ($0, GoJSON.array(lists.isEmpty ? [own] : checks)) }
        return GoJSON.object(members + [("Node", GoJSON(node))]).encoded
    }
}

extension ConsulReply {
    fileprivate func naming(_ move: Move?) -> ConsulReply {
        adding("Concord-Move", Array(Passage(move).rawValue.utf8))
            .adding("Concord-Move-To", Array((move?.peers ?? []).joined(separator: ",").utf8))
    }
}

extension Route.Action {
    fileprivate var concernsKeys: Bool {
        switch self {
        case .readKeys, .putKey, .deleteKeys, .transact: true
        case .createSession, .renewSession, .destroySession, .readSession, .listSessions, .sessionsOfNode: true
        default: false
        }
    }
}
