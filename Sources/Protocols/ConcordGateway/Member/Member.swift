import ConcordBytes
package import ConcordRaft
package import ConcordReplica

/// What a member needs from whatever runs it: the server's event loop, the simulator, the test kit or a test.
package protocol MemberOwner: AnyObject {
    /// The front ends' requests are about to reach the replica.
    func intercept(_ requests: inout [ReplicaRequest])
    /// Starts the disk work, the jobs and the probes, sends the messages, and notes the rest. The replies that are left
    /// in `effects` go to the front ends afterwards, so that the peers answer meanwhile.
    func perform(_ effects: inout ReplicaEffects)
    /// `Gateway.member` is current, and no client has heard of this turn yet.
    func observeStatus()
    /// Sends what the clients' connections will take.
    func flushPorts()
}

extension MemberOwner {
    package func intercept(_ requests: inout [ReplicaRequest]) {}
    package func observeStatus() {}
    package func flushPorts() {}
}

/// A replica and its gateway. This is the only place that knows the order of a turn.
///
///     member.beginTurn(now: now, wallMilliseconds: wall)
///     // Pass completions and messages to `step` and `receive`, and the clients' bytes to their front ends.
///     member.endTurn(owner)
///     // Take `gateway.jobs` and `gateway.notices`, and come back by `nextDeadline`.
package final class Member {
    /// How much of its input the owner has passed on in a turn.
    package struct Intake {
        /// Whether every event of the last poll has been handled. No lease expires before that.
        package var isPollCompleted = true
        /// Whether no further event is known to wait either.
        package var isDrained = true
        /// Whether a channel has input left over.
        package var hasRunnable = false
        /// The time after the last read, if the owner's time can pass within a turn.
        package var endedAt: UInt64 = 0

        package init() {}
    }

    /// Reading this from another module copies the replica and retains all its tables. `withReplica` does not.
    package var replica: Replica
    package let gateway: Gateway
    package private(set) var shutdown = GracefulShutdown()
    package private(set) var isInTurn = false
    /// Empty between turns. It is kept for its storage.
    private var effects = ReplicaEffects()
    private var replicaDeadline: UInt64 = 0
    private var isWatched = false

    /// - Parameter requiresTokens: whether the member serves nobody until the cluster has its first token.
    package init(_ replica: Replica, environment: Gateway.Environment, requiresTokens: Bool = false, now: UInt64) {
        self.replica = replica
        let view = MemberView(status: replica.status, requiresTokens: requiresTokens)
        gateway = Gateway(member: view, environment: environment, now: now)
        gateway.currentReplica = { [unowned self] in self.replica }
    }

    @inline(never) package func withReplica<Result>(_ body: (inout Replica) -> Result) -> Result { body(&replica) }

    /// When the member needs a turn even without input.
    package var nextDeadline: UInt64 { min(replicaDeadline, gateway.nextDeadline, shutdown.nextDeadline) }

    // MARK: A turn

    /// Tells the time, which then stands still until the turn's input has ended.
    /// - Parameter gatewayNow: another time for the front ends, to test their timers apart from the replica's.
    package func beginTurn(now: UInt64, wallMilliseconds: UInt64, gatewayNow: UInt64? = nil) {
        precondition(!isInTurn, "a turn began before the last one ended")
        isInTurn = true
        if gateway.isWatching != isWatched {
            isWatched.toggle()
            replica.trackChanges(isWatched)
        }
        replica.step(.tick(now: now, wallMilliseconds: wallMilliseconds))
        gateway.beginTurn(now: gatewayNow ?? now, wallMilliseconds: gatewayNow ?? wallMilliseconds)
    }

    package func step(_ input: ReplicaInput) {
        precondition(isInTurn, "an input came between two turns")
        replica.step(input)
    }

    /// The same as `step(.peerMessage(from: sender, message))`, without wrapping the message.
    package func receive(_ message: PeerMessage, from sender: MemberID) {
        precondition(isInTurn, "a message came between two turns")
        replica.receive(message, from: sender)
    }

    /// Admits the requests that there is room for, lets the replica work, and has the owner carry out the effects.
    package func endTurn(_ owner: any MemberOwner, after intake: Intake = Intake()) {
        precondition(isInTurn, "a turn ended that had not begun")
        if intake.endedAt > gateway.now { replica.step(.inputEnded(now: intake.endedAt)) }
        gateway.serveQueue(isInputDrained: intake.isDrained, hasRunnable: intake.hasRunnable)
        gateway.feed(&replica) { owner.intercept(&$0) }
        if shutdown.isOverdue(now: gateway.now) { giveUpRequests() }
        if intake.isPollCompleted { replica.step(.pollCompleted) }
        replica.takeEffects(replacing: &effects)
        replicaDeadline = effects.nextDeadline
        isInTurn = false
        carryOut(&effects, by: owner)
        gateway.advance(&replica)
        owner.flushPorts()
        if shutdown.isUnderWay { continueShutdown(owner) }
    }

    private func carryOut(_ effects: inout ReplicaEffects, by owner: any MemberOwner) {
        owner.perform(&effects)
        gateway.observe(&replica, effects.changes)
        owner.observeStatus()
        effects.replies.drain { reply in
            gateway.deliver(reply)
            if gateway.isOutOfMemory { owner.flushPorts() }
        }
        // A job may hold a copy of the state.
        effects.removeAll()
    }

    // MARK: Shutdown

    /// Begins a graceful shutdown within a turn. The owner accepts no more connections, and exits once `shutdown` has
    /// ended.
    package func beginShutdown() {
        let leads = replica.isLeader && replica.votersCount > 1
        shutdown.begin(now: gateway.now, leads: leads)
        gateway.stop(.draining)
        step(.endWaits)
        if leads { step(.leaveOffice) }
    }

    /// An error tells a client whether its request may have taken effect. A closed connection does not.
    private func giveUpRequests() {
        gateway.giveUp()
        replica.step(.endRequests)
    }

    private func continueShutdown(_ owner: any MemberOwner) {
        let status = gateway.member.status
        let hasOtherLeader = status.raftStatus.leader ?? status.id != status.id
        guard shutdown.advance(now: gateway.now, hasLeader: hasOtherLeader, isBusy: gateway.isBusy).contains(.closeIdle)
        else { return }
        gateway.stop(.closing)
        owner.flushPorts()
    }
}
