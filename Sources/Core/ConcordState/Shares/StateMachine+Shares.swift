import ConcordBytes
package import ConcordModel

// Charges each command to its sender. See docs/internals/decisions/0060.

/// What the checks of capacity know about the command that is being applied.
struct Sender: Sendable {
    var account = Account.common
    /// The size up to which the sender's share of the reserve lets the state grow; it may be 0 unless that is full.
    var stateBytesMax: UInt64 = 0
    var stateNodesMax: UInt64 = 0
    /// Is set while a write runs whose net effect is judged afterwards.
    var defersLimits = false
}

/// What Consul's lock delays count towards the state's limits. Derived, so neither hashed nor stored.
struct LockDelayTally: Sendable {
    private(set) var nodes = 0
    private(set) var bytes = 0

    mutating func count(_ body: Body, by step: Int) {
        guard ConsulSpace(of: body.bytes) == .delay else { return }
        nodes += step
        bytes += step * (body.bytes.count + Int(StateLimits.nodeBytes))
    }
}

typealias ReserveLevels = (bytes: PoolLevel, nodes: PoolLevel)

extension StateMachine {
    @inline(__always) var hasShares: Bool { featureLevel >= CapacityLimits.sharesFeatureLevel }

    func level(of pool: SharedPool) -> PoolLevel {
        func level(_ used: some BinaryInteger, of limit: some BinaryInteger) -> PoolLevel {
            PoolLevel(pool: pool, used: UInt64(used), limit: UInt64(limit))
        }
        return switch pool {
        case .clients, .idempotencyKeys, .idempotencyBytes: idempotency.level(of: pool, settings)
        case .leases: tree.leases.level
        case .etcdLeases: level(etcdLeasesCount, of: EtcdLimits.leasesMax)
        case .instances: level(tree.instancesCount, of: StateLimits.instancesMax)
        case .probedChecks: level(probedChecksCount, of: HealthLimits.probedChecksMax)
        case .ttlChecks: level(tree.services.ttlChecksCount, of: HealthLimits.ttlChecksMax)
        case .machines: level(machinesCount, of: MachineLimits.machinesMax)
        case .consulNodes: level(count(startingWith: ConsulSpace.node.stored([])), of: ConsulLimits.nodesMax)
        case .schedules: level(schedulesCount, of: ScheduleLimits.schedulesMax)
        case .guards: level(guards.records.count, of: StateLimits.guardsMax)
        case .topics: topics.level
        case .reserveBytes: reserveLevels.bytes
        case .reserveNodes: reserveLevels.nodes
        }
    }

    /// Refuses unless the sender may take `needed` more of a pool.
    func checkShare(of pool: SharedPool, adding needed: Int = 1, else refusal: RefusalError? = nil) throws(RefusalError)
    {
        if needed > 0 { try tree.charges.check(UInt64(needed), in: level(of: pool), sender, else: refusal) }
    }

    // MARK: Commands

    /// Runs `body` on the account of the command's caller, and names that caller if a pool refuses it.
    @inline(__always) mutating func charging(_ command: Command, _ body: (inout StateMachine) -> Execution) -> Execution
    {
        let caller = identify(
            writer: Principal(bytes: command.principal), clock: clock, asEtcd: command.operation.isEtcd)
        let token = caller?.tokenID ?? []
        let account = caller?.isAnonymous == false ? Account(token: token) : .common
        let before = reserveLevels
        sender.account = account
        if tree.nodes.count > settings[.stateNodesMax] || stateBytes > settings[.stateBytesMax] { allowReserve(before) }
        let execution = body(&self)
        sender = Sender()
        settleReserve(
            since: before, by: command.operation.isLeaderOnly || command.operation.isAdministration ? nil : account)
        guard case .outcome(var outcome) = execution, case .refused(var refusal) = outcome.verdict else {
            return execution
        }
        refusal.share?.token = token
        outcome.verdict = .refused(refusal)
        return .outcome(outcome)
    }

    /// The account for a command's retry record.
    @inline(__always) func retryAccount(for operation: Operation) -> Account {
        hasShares && operation.isAdministration ? sender.account.forAdministration : sender.account
    }

    /// What the sender holds of a pool that has refused it; `nil` if it has no token, or holds nothing.
    func senderShare(of pool: SharedPool) -> PoolShare? {
        guard sender.account != .common else { return nil }
        let held = holdings(of: pool).amount(of: sender.account, in: level(of: pool))
        return held > 0 ? PoolShare(pool, held: held) : nil
    }

    // MARK: The reserve

    /// ZooKeeper's sessions and Consul's lock delays come however full the state is, so they must not count against the
    /// others. No table bounds the delays, so only about as many are left out as a state full of locks can cause.
    @inline(__always) var reserveLevels: ReserveLevels {
        let (bytesMax, nodesMax) = (settings[.stateBytesMax], settings[.stateNodesMax])
        let delayBytes = min(UInt64(tree.lockDelays.bytes), bytesMax + bytesMax / 2)
        let delayNodes = min(UInt64(tree.lockDelays.nodes), nodesMax + nodesMax / 2)
        let bytes = stateBytes.reduced(by: bytesMax + delayBytes + tree.leases.sessionsCount * StateLimits.leaseBytes)
        let nodes = tree.nodes.count.reduced(by: nodesMax + delayNodes + 1)
        return (
            PoolLevel(pool: .reserveBytes, used: bytes, limit: Reserve.bytes(beyond: bytesMax)),
            PoolLevel(pool: .reserveNodes, used: nodes, limit: Reserve.nodes(beyond: nodesMax))
        )
    }

    @inline(never) private mutating func allowReserve(_ levels: ReserveLevels) {
        let holdings = tree.charges.holdings
        sender.stateBytesMax = stateBytes + holdings.allowance(of: sender.account, in: levels.bytes)
        sender.stateNodesMax = tree.nodes.count - 1 + holdings.allowance(of: sender.account, in: levels.nodes)
    }

    @inline(never) mutating func settleReserve(since before: ReserveLevels, by account: Account?) {
        let after = reserveLevels
        guard after.bytes.used != before.bytes.used || after.nodes.used != before.nodes.used else { return }
        tree.charges.settle(before.bytes, becoming: after.bytes.used, by: account)
        tree.charges.settle(before.nodes, becoming: after.nodes.used, by: account)
    }

    // MARK: Queries

    /// The token that holds most of a pool; `nil` if callers without a token hold more.
    package func heaviestUser(of pool: SharedPool) -> PoolShare? {
        guard isAccessEnabled, let top = holdings(of: pool).ranking(in: level(of: pool)).last, top.account != .common
        else { return nil }
        let token = access.tokenIDs.first { Account(token: $0).forAdministration == top.account.forAdministration }
        return PoolShare(pool, token: token ?? [], held: top.amount)
    }

    private func holdings(of pool: SharedPool) -> Holdings {
        pool.isOfRetries ? idempotency.holdings : tree.charges.holdings
    }
}

extension RefusalError {
    func naming(_ pool: SharedPool?) -> RefusalError {
        var named = self
        named.pool = pool
        return named
    }
}
