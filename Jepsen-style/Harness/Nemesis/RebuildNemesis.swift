import ConcordChecker
import Foundation
import Synchronization

/// Replaces the cluster by an empty one at the same addresses, while jobs work.
enum RebuildNemesis: String, Nemesis {
    /// Tokens begin again, so the operator switches the resources to the new cluster's ID.
    case rebuild
    /// `concordd restore` raises the revision, so the resources go on comparing tokens.
    case restore

    func strike(_ context: FaultContext, _ random: inout RunRandom) throws -> InjectedFault? {
        guard let site = context.jobs else { return nil }
        let cluster = context.cluster
        let members = Array(cluster.addresses.indices)
        let restored = self == .restore ? try restoredDirectory(context, site) : nil
        let old = try clusterID(context, site)
        let victims = Victims(among: [.patient], context, site, &random)
        let working = JobLock.all.flatMap(site.working)
        let leases = JobLock.all.filter(\.isLong).flatMap { context.grants(of: $0) ?? [] }.map(\.lease)
        // Every second time, other programs get to the new cluster first, and are given the old holders' lease IDs.
        let gates =
            self == .rebuild && site.rebuildsCount.add(1, ordering: .relaxed).oldValue % 2 == 0 ? site.proxies : []
        let start = context.recorder.time
        site.ledger.withLock { $0.isSwitching = true }
        for gate in gates { gate.cut() }
        cluster.hold(members)
        site.note("strike", ["name": .text(rawValue), "cluster": .text(old)], from: start)
        try replaceData(of: cluster, restored: restored)
        return InjectedFault(
            members: members,
            description: restored == nil ? "a new, empty cluster" : "a cluster with a raised revision",
            duration: .zero,
            heal: {
                try cluster.release(members)
                let new = try clusterID(context, site)
                site.ledger.withLock { $0.admit(new, continuesTokens: self == .restore) }
                if !gates.isEmpty {
                    grantLeases(upTo: leases.max() ?? "", in: cluster)
                    for gate in gates { gate.mend() }
                    site.note("outage", [:], from: start)
                }
                try context.require("all members of the new cluster served") { members.allSatisfy(cluster.isServing) }
                guard let stopped = victims.waitForEnd(of: working), new != old else { return nil }
                return "cluster \(old.prefix(8)) became \(new.prefix(8)) under \(working.count) jobs, \(stopped)"
            })
    }

    private func clusterID(_ context: FaultContext, _ site: JobSite) throws -> String {
        var id: String?
        try context.require("the cluster reported its ID") {
            id = site.clusterID
            return id != nil
        }
        return id ?? ""
    }

    private func replaceData(of cluster: LocalCluster, restored: String?) throws {
        let ports = cluster.addresses.map(\.clientPort)
        for member in ports.indices {
            try cluster.disks[member].wipe()
            cluster.configure(member) { $0.joinPorts = restored == nil ? [] : ports.filter { $0 != ports[member] } }
        }
        guard let restored else { return }
        try? FileManager.default.removeItem(atPath: cluster.disks[0].data)
        try FileManager.default.moveItem(atPath: restored, toPath: cluster.disks[0].data)
    }

    /// Starts one empty member, stops it, and restores its directory with a revision above every token in use.
    private func restoredDirectory(_ context: FaultContext, _ site: JobSite) throws -> String {
        let cluster = context.cluster
        let program = try RunCommand.server(context.options.program)
        let (empty, restored) = (cluster.disks[0].data + ".empty", cluster.disks[0].data + ".restored")
        // No member listens on its ZooKeeper port in this workload.
        let (port, peerPort) = (cluster.addresses[0].zooKeeperPort, cluster.addresses[1].zooKeeperPort)
        let member = try cluster.startClient(
            program,
            ["serve", "--data", empty, "--listen", "127.0.0.1:\(port)", "--peer-listen", "127.0.0.1:\(peerPort)"],
            log: try LocalCluster.appending(cluster.disks[0].data + ".empty.log"))
        defer { try? FileManager.default.removeItem(atPath: empty) }
        let isReady = eventually(within: FaultContext.recoveryTime) { cluster.target.probe(port: port, bytes: 1) }
        _ = kill(member.processIdentifier, isReady ? SIGTERM : SIGKILL)
        member.waitUntilExit()
        guard isReady else { throw RunError("the empty member to restore from did not start") }
        // The old cluster grants some more tokens before it is stopped.
        let raise = site.ledger.withLock { $0.highestToken } + 1_000_000
        try HostTools.run(
            program,
            [
                "restore", "--drill", "--from", empty, "--data", restored, "--name", cluster.addresses[0].name,
                "--raise",
                "\(raise)",
                "--advertise-peer", "127.0.0.1:\(cluster.proxy.ports[0])",
            ])
        return restored
    }

    /// Gives up after a second, so that the old holders' leases have not run out yet.
    private func grantLeases(upTo last: String, in cluster: LocalCluster) {
        let deadline = ContinuousClock.now + .seconds(1)
        let threads = RunThreads()
        for address in cluster.addresses + cluster.addresses {
            threads.start("leases") {
                let http = HTTPClient()
                let request = HTTPClient.Request("POST", "/v1/leases", body: Array(#"{"ttl":"10s"}"#.utf8))
                while ContinuousClock.now < deadline {
                    if case .done(let answer) = http.send(request, to: address.clientPort, within: deadline - .now)
                        .effect
                    {
                        if answer.document["lease"]?.text ?? last >= last { return }
                    } else {
                        Thread.sleep(forTimeInterval: 0.01)
                    }
                }
            }
        }
        threads.join()
    }
}
