import Foundation

/// Restarts the members one at a time with SIGTERM, which must cost no write its answer.
struct RestartNemesis: Nemesis {
    private static let name = "restart"
    /// A member that ignores SIGTERM is killed after ten seconds, and the others then need an election.
    private static let answerTime = Duration.seconds(20)

    func strike(_ context: FaultContext, _ random: inout RunRandom) -> InjectedFault? {
        let order = context.cluster.addresses.indices.shuffled(using: &random)
        let busy = order.filter { _ in random.oneIn(2) }
        return InjectedFault(
            members: order, description: "rolling restart", duration: .zero,
            heal: {
                let exits = try context.roll(order, for: Self.name) { stop($0, isBusy: busy.contains($0), context) }
                return evidence("graceful exits", exits)
            })
    }

    /// - Returns: whether the member exited by itself.
    private func stop(_ member: Int, isBusy: Bool, _ context: FaultContext) -> Bool {
        let cluster = context.cluster
        guard cluster.target is ConcordTarget, cluster.addresses.count >= 3, let period = context.judge.solitude else {
            return cluster.holdGracefully(member, for: Self.name, isBusy: isBusy)
        }
        let write = ConcordTarget.probe(bytes: 1, time: Self.answerTime)
        @Sendable func judge(_ reply: Reply, through asked: Int) {
            guard context.judge.solitude == period else { return }
            let problem = reply.failure.map {
                "the planned stop of \(cluster.names([member])) cost a write through \(cluster.names([asked])) "
                    + "its answer: \($0)"
            }
            context.judge.note(.plannedStop, problem: problem)
        }
        let stopped = RunSignal()
        let writers = RunThreads()
        for other in cluster.addresses.indices where other != member {
            writers.start("planned stop") {
                let http = HTTPClient()
                var reply: Reply
                repeat {
                    reply = http.send(write, to: cluster.addresses[other].clientPort, within: Self.answerTime)
                } while reply.failure == nil && !stopped.wait(for: .milliseconds(5))
                judge(reply, through: other)
            }
        }
        let port = cluster.addresses[member].clientPort
        let inFlight = try? EventStream.begin(write, port: port, until: .now + Self.answerTime)
        // The member has read the write once it has answered a request that was sent later.
        let isRead = ConcordTarget.get("/livez", port: port) != nil
        let wasGraceful = cluster.holdGracefully(member, for: Self.name, isBusy: isBusy)
        if let inFlight, isRead {
            judge(inFlight.reply(within: .seconds(1)) ?? .unanswered("no answer"), through: member)
        }
        stopped.set()
        writers.join()
        return wasGraceful
    }
}

extension Reply {
    /// Says why a write was not evaluated, or is `nil` if it was.
    fileprivate var failure: String? {
        switch effect {
        case .done, .refused: nil
        case .none(let reason), .unknown(let reason): reason
        }
    }
}
