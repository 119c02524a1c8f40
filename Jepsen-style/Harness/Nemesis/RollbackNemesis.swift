import ConcordChecker
import Foundation

/// Puts an older copy of a follower's directory back, as a hypervisor's "revert" does, and sends the clients there.
/// The member must either go on correctly, or say what happened and exit. In the second case it is replaced.
struct RollbackNemesis: Nemesis {
    private static let name = "rollback"
    private static let event = "directory_rolled_back"
    private static let exitStatuses = Set<Int32>(1...127)
    /// How long the clients prefer the member, before and after the rollback.
    private static let aimSeconds = 1.5

    /// Whether the leader changes while the member is down. A new leader knows less of what the member had.
    let movesLeader: Bool

    func strike(_ context: FaultContext, _ random: inout RunRandom) throws -> InjectedFault? {
        let cluster = context.cluster
        let members = cluster.addresses.indices.shuffled(using: &random)
        try context.require("all members served") { members.allSatisfy(context.judge.isServing) }
        guard let leader = cluster.leader() else { return nil }
        let followers = members.filter { $0 != leader }
        let (target, name) = (followers[0], cluster.names([followers[0]]))
        let isGraceful = random.oneIn(2)
        func stop() {
            if isGraceful { _ = cluster.holdGracefully(target, for: Self.name) } else { cluster.hold([target]) }
        }
        let copy = cluster.disks[target].data + ".copy"
        defer { try? FileManager.default.removeItem(atPath: copy) }
        stop()
        try FileManager.default.copyItem(atPath: cluster.disks[target].data, toPath: copy)
        try cluster.release([target])
        try context.require("\(name) served after its directory was copied") { cluster.isServing(target) }
        aimClients(at: target, context)
        stop()
        try cluster.disks[target].wipe()
        try FileManager.default.moveItem(atPath: copy, toPath: cluster.disks[target].data)
        if movesLeader { try moveLeader(to: followers[1], context) }
        return InjectedFault(
            members: [target],
            description: "rolled back the directory of \(name)" + (movesLeader ? ", and moved the leader" : ""),
            duration: .seconds(1), conditions: FaultConditions(impaired: [target]), heal: { try heal(target, context) })
    }

    private func aimClients(at member: Int, _ context: FaultContext) {
        context.recorder.aimedMember = member
        Thread.sleep(forTimeInterval: Self.aimSeconds)
        context.recorder.aimedMember = nil
    }

    private func moveLeader(to member: Int, _ context: FaultContext) throws {
        let address = context.cluster.addresses[member]
        let request = HTTPClient.Request(
            "POST", "/v1/cluster/leader", headers: [("Content-Type", "application/json")],
            body: Array(HistoryValue.object(["to": .text(address.name)]).json.utf8))
        try context.require("\(address.name) became the leader") {
            _ = HTTPClient().send(request, to: address.clientPort, within: .seconds(2))
            return context.cluster.leader() == member
        }
    }

    private func heal(_ target: Int, _ context: FaultContext) throws -> String {
        let cluster = context.cluster
        let name = cluster.names([target])
        var logged = HostTools.size(of: cluster.logFile(target))
        cluster.allowExit(target, with: Self.exitStatuses, for: Self.name)
        defer { cluster.forbidExit(target, for: Self.name) }
        try cluster.release([target])
        aimClients(at: target, context)
        func hasExited() -> Bool { cluster.processID(target) == nil }
        func hasRefused() -> Bool {
            hasExited() && HostTools.text(of: cluster.logFile(target), from: logged).contains(Self.event)
        }
        let patience = FaultConditions().patience
        let isSettled = eventually(within: patience) { hasExited() || cluster.isServing(target) }
        if isSettled, !hasExited() {
            context.judge.note(.rollback)
            return "it went on"
        }
        var problem: String?
        if !isSettled {
            problem = "\(name) neither served nor exited within \(patience) after its directory was rolled back"
        } else if !hasRefused() {
            problem = "\(name) exited after its directory was rolled back, but did not log \(Self.event)"
        } else {
            logged = HostTools.size(of: cluster.logFile(target))
            cluster.hold([target])
            try cluster.release([target])
            if !eventually(within: patience, hasRefused) {
                problem = "\(name) refused its rolled-back directory at the first start, but not at the second"
            }
        }
        context.judge.note(.rollback, problem: problem)
        cluster.hold([target])
        try context.remove(target)
        try context.joinAgain(target)
        return problem == nil ? "it refused to run, and was replaced" : "it was replaced"
    }
}
