package import ConcordAPI
internal import ConcordBytes
internal import ConcordHTTP
package import ConcordLinux
internal import ConcordModel
package import ConcordRaft
internal import ConcordReplica
package import ConcordText

/// Asks a running cluster to add this member, and retries until it succeeds. The requests block, so they run on their
/// own thread.
///
/// The first member to respond determines the cluster id, and no other cluster may then add this member. A member that
/// already belongs to a different cluster must halt.
///
/// An interrupted join is repeated at the next start. This is safe because the cluster never adds a current or pending
/// member id twice, and the request carries an `Idempotency-Key` derived from the id.
package final class JoinThread: Sendable {
    private enum Stop {
        case stop
    }

    package struct Request: Sendable {
        var targets: [HostAndPort]
        /// The contexts for the targets that speak TLS.
        var tls: [HostAndPort: TLSContextSource]
        var token: String?
        var addition: NewMemberDocument
        var place: JoinPlace
        /// The boot count, which makes idempotency keys unique across restarts.
        var boot: UInt64
        /// The cluster that this member already belongs to, if any.
        var ownCluster: ClusterID?
        /// The cluster given by `--cluster-id`, if any.
        var expectedCluster: ClusterID?

        package init(
            targets: [HostAndPort], tls: [HostAndPort: TLSContextSource], token: String?, addition: NewMemberDocument,
            place: JoinPlace, boot: UInt64, ownCluster: ClusterID?, expectedCluster: ClusterID?
        ) {
            self.targets = targets
            self.tls = tls
            self.token = token
            self.addition = addition
            self.place = place
            self.boot = boot
            self.ownCluster = ownCluster
            self.expectedCluster = expectedCluster
        }
    }

    package enum Event: Sendable {
        /// The id of the cluster to join is now known.
        case found(ClusterID)
        case rejected(Rejection)
        /// The thread has finished without a rejection.
        case ended
    }

    /// The reason the join has failed permanently.
    package enum Rejection: Equatable, Sendable {
        /// The cluster is at this feature level, which this build does not support.
        case buildTooOld(UInt16)
        /// This member was removed, or the change that would have added it was cancelled. Its id cannot be reused.
        case formerMember
        /// This member belongs to `own`, but `target` belongs to `theirs`.
        case otherCluster(target: HostAndPort, theirs: ClusterID, own: ClusterID)
        /// This member's peer address is on loopback, and the member at `other` is on another machine.
        case loopbackAddress(own: String, other: String)
    }

    private static let answerMilliseconds: UInt64 = 5_000
    private static let pauseMilliseconds: Int32 = 500

    private let stops: Mailbox<Stop>
    private let events: Mailbox<Event>

    /// - Parameter wakeup: signalled when an event is available.
    package init(_ request: Request, waking wakeup: Wakeup, log: Logger) throws(SystemError) {
        let stops = Mailbox<Stop>(waking: try Wakeup())
        let events = Mailbox<Event>(waking: wakeup)
        let pauseMilliseconds = JoinThread.pauseMilliseconds
        _ = try Thread.start(name: "join") {
            var joiner = Joiner(request, log: log)
            // If the member is already a voter, `stop` is called right after startup. The thread then only checks
            // whether `--join` points to a different cluster.
            var isStopped = request.ownCluster != nil && !stops.waitAndTakeAll(milliseconds: pauseMilliseconds).isEmpty
            while joiner.end == nil, !isStopped || !joiner.hasAskedEveryone {
                let found = joiner.cluster
                joiner.next(joins: !isStopped)
                if found == nil, let cluster = joiner.cluster { events.post(.found(cluster)) }
                if joiner.end == nil, !isStopped {
                    isStopped = !stops.waitAndTakeAll(milliseconds: pauseMilliseconds).isEmpty
                }
            }
            events.post(joiner.end.map { .rejected($0) } ?? .ended)
        }
        self.stops = stops
        self.events = events
    }

    package func takeEvents() -> [Event] { events.takeAll() }

    /// Stops sending join requests. Called once this member has joined.
    package func stop() {
        stops.post(.stop)
    }

    /// The state of the retry loop.
    private struct Joiner {
        private let request: Request
        private let log: Logger
        private var throttle = LogThrottle(intervalMilliseconds: 10_000)
        /// Counts the failures. It selects the target, and with each round the next address of the target's name.
        private var position = 0
        private let addresses = AddressBook()
        /// Incremented after each definitive response, because reusing the idempotency key would replay that response.
        private var attempt: UInt64 = 1
        private(set) var end: Rejection?
        /// The cluster that this member belongs to or is joining.
        private(set) var cluster: ClusterID?
        private var isClusterConfirmed = false
        /// The number of consecutive rejections that suggest the id belongs to a former member.
        private var refusals = 0

        init(_ request: Request, log: Logger) {
            self.request = request
            self.log = log
            cluster = request.ownCluster ?? request.expectedCluster
        }

        /// Whether a target has confirmed the cluster id, or all targets have been tried.
        var hasAskedEveryone: Bool {
            isClusterConfirmed || position >= request.targets.count * (request.targets.map(addresses.count).max() ?? 1)
        }

        /// - Parameter joins: if false, only checks the target's cluster id.
        mutating func next(joins: Bool) {
            let target = request.targets[position % request.targets.count]
            do throws(SystemError) {
                try checkCluster(of: target)
                guard end == nil, joins else { return }
                let cluster = try self.cluster(of: target)
                guard !isKnown(by: cluster) else { return explainWait(in: cluster, target) }
                if let level = cluster.featureLevel, level > ModelLimits.featureLevel {
                    end = .buildTooOld(level)
                } else if let other = memberOutOfReach(in: cluster) {
                    end = .loopbackAddress(own: request.addition.peer, other: other.peerAddress)
                } else if request.ownCluster == nil, let obstacle = request.place.obstacle(in: cluster) {
                    complain(target, obstacle.reason, advice: obstacle.advice)
                } else if request.ownCluster == nil, let namesake = namesake(in: cluster) {
                    complain(
                        target, "the name \(namesake.name) belongs to the member at \(namesake.peerAddress)",
                        advice:
                            "if this one replaces it, \(request.place.advice(toReplace: namesake)); "
                            + "otherwise start this one with another --name and an empty directory")
                } else {
                    try requestJoin(target, cluster)
                }
            } catch {
                if joins { complain(target, "\(error)") }
                position += 1
            }
        }

        /// Checks the target's cluster id with `/v1/status`, which works even without a leader.
        private mutating func checkCluster(of target: HostAndPort) throws(SystemError) {
            let response = try exchange("GET", "/v1/status", [], [], with: target)
            guard response.status == 200,
                let status = JSONDocument.decodeReply(StatusDocument.self, from: response.body)
            else { throw SystemError(operation: "ask \(target)", text: reason(response)) }
            guard let theirs = status.clusterID.flatMap({ ClusterID($0) }) else {
                throw SystemError(operation: "ask \(target)", text: "it belongs to no cluster yet")
            }
            let cluster = self.cluster ?? theirs
            self.cluster = cluster
            switch ClusterBinding(own: request.ownCluster, expected: cluster).joinStep(targetCluster: theirs) {
            case .proceed: isClusterConfirmed = true
            case .halt(let mismatch): end = .otherCluster(target: target, theirs: mismatch.theirs, own: mismatch.own)
            case .skipTarget:
                throw SystemError(
                    operation: "ask \(target)",
                    text: "it belongs to cluster \(theirs), and this member must join \(cluster)")
            }
        }

        private func cluster(of target: HostAndPort) throws(SystemError) -> ClusterDocument {
            let response = try exchange("GET", "/v1/cluster", [], [], with: target)
            guard response.status == 200,
                let cluster = JSONDocument.decodeReply(ClusterDocument.self, from: response.body)
            else { throw SystemError(operation: "ask \(target)", text: reason(response)) }
            return cluster
        }

        /// Returns whether this member is already in the cluster or in its pending membership change.
        private func isKnown(by cluster: ClusterDocument) -> Bool {
            let id = request.addition.id
            return cluster.members.contains { $0.id == id } || cluster.change?.add.contains { $0.id == id } == true
        }

        /// Returns a member on another machine if this one's peer address is on loopback. Adding this one would then
        /// block all other changes.
        private func memberOutOfReach(in cluster: ClusterDocument) -> ClusterDocument.Member? {
            guard HostAndPort(request.addition.peer).flatMap(SocketAddress.literal)?.isLoopback == true else {
                return nil
            }
            return cluster.members.first { member in
                guard let found = try? HostAndPort(member.peerAddress).map(SocketAddress.resolve) else { return false }
                return found.allSatisfy { !$0.isLoopback && (try? $0.isOfThisMachine()) == false }
            }
        }

        /// The cluster itself refuses a member at the same address.
        private func namesake(in cluster: ClusterDocument) -> ClusterDocument.Member? {
            cluster.members.first {
                $0.name == request.addition.name && $0.peerAddress != request.addition.peer
                    && $0.id != request.place.predecessor?.description
            }
        }

        /// Says why a member that the cluster is adding gets no further.
        private mutating func explainWait(in cluster: ClusterDocument, _ target: HostAndPort) {
            guard let own = cluster.members.first(where: { $0.id == request.addition.id }), own.role == "learner",
                own.silentMilliseconds ?? 0 >= ServerLimits.joinerUnheardMilliseconds
            else { return }
            let (blocks, undo) =
                own.observer == true ? ("", "remove \(own.id)") : ("this blocks other changes of members; ", "cancel")
            let moved = own.peerAddress == request.addition.peer ? "" : ", and it is now at \(request.addition.peer)"
            complain(
                target, "the leader does not reach this member at \(own.peerAddress)\(moved)",
                advice: "\(blocks)check the firewall and the cluster secret, or for "
                    + "another address run 'concord member \(undo)' and start this member with an empty directory")
        }

        /// Finds out why the cluster says that this member exists. Either another member has its address, or its id is
        /// that of a former member.
        /// - Returns: the member that has this member's address, if any.
        private mutating func examineConflict(at target: HostAndPort) throws(SystemError) -> ClusterDocument.Member? {
            let cluster = try self.cluster(of: target)
            let occupant = cluster.members.first { $0.peerAddress == request.addition.peer }
            let isFormer = !isKnown(by: cluster) && cluster.change == nil && occupant == nil
            refusals = isFormer ? refusals + 1 : 0
            // Require two rejections: the first may have been caused by an address that was freed just afterwards.
            if refusals == 2 { end = .formerMember }
            return isKnown(by: cluster) ? nil : occupant
        }

        private mutating func requestJoin(_ target: HostAndPort, _ cluster: ClusterDocument) throws(SystemError) {
            let body = JSONDocument.encode(request.place.request(adding: request.addition, to: cluster))
            let key = "join-\(request.addition.id)-\(request.boot)-\(attempt)"
            let headers = [("Content-Type", "application/json"), ("Idempotency-Key", key)]
            let response = try exchange("POST", "/v1/cluster/change", headers, body, with: target)
            if response.status < 500 { attempt += 1 }
            guard response.status == 200 else {
                let problem = JSONDocument.decodeReply(Problem.self, from: response.body)
                if problem?.detail != MemberChangeRequest.memberExistsDetail {
                    refusals = 0
                } else if let occupant = try examineConflict(at: target) {
                    return complain(
                        target, "the peer address \(occupant.peerAddress) belongs to member \(occupant.name)",
                        advice:
                            "if that member has lost its data, \(request.place.advice(toReplace: occupant)); "
                            + "otherwise give this one another peer address")
                }
                throw SystemError(operation: "join by \(target)", text: reason(response))
            }
            log.info("join_asked", [("member", .text("\(target)"))])
        }

        private func reason(_ response: HTTPResponse) -> String {
            let problem = JSONDocument.decodeReply(Problem.self, from: response.body)
            if problem?.code == .unauthenticated || problem?.code == .forbidden {
                return "status \(response.status): give --join-token-file a valid token with the right cluster:admin"
            }
            return "status \(response.status)" + (problem.map { ": \($0.detail)" } ?? "")
        }

        private mutating func complain(
            _ target: HostAndPort, _ reason: String,
            advice: String = "the join will be retried; GET /v1/cluster shows any pending membership change"
        ) {
            let now = SystemClock.monotonicMilliseconds()
            guard throttle.admit(reason, now: now) != nil else { return }
            log.warning(
                "join_waits", [("member", .text("\(target)")), ("reason", .text(reason)), ("advice", .text(advice))])
        }

        /// Sends one request on a new connection and returns the response.
        private func exchange(
            _ method: String, _ path: String, _ headers: [(String, String)], _ body: [UInt8],
            with target: HostAndPort
        ) throws(SystemError) -> HTTPResponse {
            let deadline = SystemClock.monotonicMilliseconds() + JoinThread.answerMilliseconds
            let stream = try BlockingStream.connect(
                to: target, at: addresses.resolve(target, first: position / request.targets.count),
                tls: request.tls[target]?.refreshed(), timeoutMilliseconds: JoinThread.answerMilliseconds)
            var head = "\(method) \(path) HTTP/1.1\r\nHost: \(target)\r\nConnection: close\r\n"
            if let token = request.token { head += "Authorization: Bearer \(token)\r\n" }
            for (name, value) in headers { head += "\(name): \(value)\r\n" }
            head += "Content-Length: \(body.count)\r\n\r\n"
            return try stream.response(to: [UInt8](head.utf8) + body, deadline: deadline)
        }
    }
}
