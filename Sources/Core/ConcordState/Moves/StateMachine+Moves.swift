import ConcordBytes
import ConcordModel

// Keeps the keys of a move from every writer but its copy. As under a guard, leases still take their keys along.

extension StateMachine {
    package var moves: MoveTable { moveTable }

    mutating func perform(_ operation: MoveOperation, wallMilliseconds: UInt64) throws(RefusalError) {
        let old = moveTable.all.first { $0.id == operation.move.id }
        if let old, old.isImportOfEtcd, tree.etcd.isImporting, !operation.move.isImportOfEtcd {
            throw RefusalError(MoveRule.needsAbandon)
        }
        do { try moveTable.perform(operation, at: wallMilliseconds) } catch { throw RefusalError(error) }
        revision = max(revision, Revision(operation.leastRevision))
    }

    /// The last step of an import of all of etcd's keys also finishes its move.
    mutating func finishMoveOfEtcd(at position: UInt64) {
        moveTable.set(
            moveTable.all.map { move in
                guard move.isImportOfEtcd else { return move }
                var finished = move
                finished.stage = .finished
                finished.position = min(position, MoveLimits.positionMax)
                return finished
            })
    }

    /// Transactions, undos and ZooKeeper's writes are checked step by step.
    @inline(never) func checkMoves(_ command: Command) throws(RefusalError) {
        guard featureLevel >= MoveLimits.featureLevel else { return }
        // An import of all of etcd's keys has its own refusal, after which etcd's clients try again.
        if tree.etcd.isImporting, command.tokens.isEmpty, case .etcd(let operation) = command.operation {
            guard case .importing = operation else { return }
        }
        try checkMoves(command.tokens) { isTouched($0, by: command.operation) }
    }

    func checkMoves(_ tokens: [LockToken], touches: (Move) -> Bool) throws(RefusalError) {
        guard featureLevel >= MoveLimits.featureLevel else { return }
        do { try moveTable.check(tokens, touches: touches) } catch { throw RefusalError(error) }
    }

    private func isTouched(_ move: Move, by operation: Operation) -> Bool {
        switch operation {
        case .put(let put): move.contains(put.key)
        case .increment(let increment): move.contains(increment.key)
        case .delete(let delete):
            move.contains(delete.key) || delete.recursive && move.overlaps(delete.key.bytes + [Key.separator])
        case .createSequential(let create): move.contains(create.parent)
        case .zooKeeper(.importNodes(let nodes, _)): nodes.contains { move.contains($0.key) }
        case .etcd(.transaction(let transaction)): move.scope == .etcd && transaction.touches(move)
        case .etcd(.importing): move.scope == .etcd
        case .etcd(.grant): move.scope == .etcd && move.isWhole
        case .consul(.transaction), .consul(.createSession), .consul(.destroySession): move.scope == .consul
        default: false
        }
    }

    // MARK: Consul's machines

    /// Whether the catalogs are bridged, so that machines may arrive from Consul.
    var awaitsConsulMachines: Bool { moveTable.holding.contains { $0.scope == .consul && $0.direction == .inward } }

    /// Returns the reason for which Consul has this service of a machine in maintenance.
    func maintenanceInConsul(of serviceID: [UInt8], on node: [UInt8]) -> [UInt8]? {
        guard awaitsConsulMachines else { return nil }
        let mirror = ConsulPart.service(id: BridgeNames.mirrorPrefix.utf8 + serviceID)
        return [node, node + BridgeNames.nodeSuffix.utf8].lazy.compactMap { name in
            tree.services.instance(with: mirror, on: name).flatMap(instance(at:))?.value.health?.origin?.maintenance
        }.first
    }
}

extension Move {
    fileprivate var isImportOfEtcd: Bool {
        scope == .etcd && isWhole && direction == .inward && holdsKeys && stage != .ended
    }
}

extension EtcdTransaction {
    /// Both branches count, so that a program which only waits for a lock is told too.
    fileprivate func touches(_ move: Move) -> Bool {
        var isTouched = false
        forEachStep { step in
            switch step {
            case .put(let put): isTouched = isTouched || move.contains(Key(EtcdRange.stored(put.key)))
            case .delete(let range, _):
                let (lower, upper) = (Key(range.lower), Key(range.upper))
                isTouched =
                    isTouched || move.contains(lower)
                    || move.prefixes.contains { lower <= Key($0.stored) && Key($0.stored) < upper }
            case .read, .nested: break
            }
        }
        return isTouched
    }
}

extension RefusalError {
    fileprivate init(_ rule: MoveRule) { self.init(.moveRule, number: rule.rawValue) }
}
