internal import ConcordAPI
internal import ConcordLinux
internal import ConcordModel
internal import ConcordProbe
internal import ConcordText

/// The event loop's side of the prober. The thread starts with the first probe, so a member without checks has none.
final class MemberProbes {
    private let allowList: ProbeAllowList
    private let ownPorts: [UInt16]
    private let wakeup: Wakeup
    private var prober: Prober?
    /// The members that the prober has been told about.
    private var members: [ClusterMember] = []
    /// The probes for which no thread could be started.
    private var unstarted: [ProbeID] = []

    init(_ allowList: ProbeAllowList, ownPorts: [UInt16], waking wakeup: Wakeup) {
        self.allowList = allowList
        self.ownPorts = ownPorts
        self.wakeup = wakeup
    }

    /// With an empty allow-list, no probe opens a socket.
    var canProbe: Bool { !allowList.isEmpty }
    var descriptorsMax: Int { canProbe ? ProbeLimits.descriptorsMax : 0 }

    func submit(_ probes: [(id: ProbeID, probe: Probe)], members current: [ClusterMember]) {
        if prober == nil { prober = try? Prober(allowList: allowList, ownPorts: ownPorts, waking: wakeup) }
        guard let prober else {
            unstarted += probes.map(\.id)
            return wakeup.signal()
        }
        if current != members {
            members = current
            let addresses = current.flatMap { member in
                let client = member.info?.clientURL.split(separator: "/").last.map(String.init)
                return [member.peerAddress, member.info?.peerAddress, client].compactMap {
                    $0.flatMap { HostAndPort($0) }
                }
            }
            prober.setMembers(Array(Set(addresses)))
        }
        prober.submit(probes)
    }

    func takeResults() -> [(id: ProbeID, result: ProbeResult)] {
        guard !unstarted.isEmpty else { return prober?.takeResults() ?? [] }
        defer { unstarted = [] }
        return unstarted.map { ($0, .void) } + (prober?.takeResults() ?? [])
    }
}
