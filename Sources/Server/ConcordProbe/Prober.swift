package import ConcordAPI
package import ConcordLinux
package import ConcordModel
package import ConcordText

/// Runs probes on a thread of its own, which ends when the prober is released. Each probe gets exactly one result.
package final class Prober: Sendable {
    package typealias Lookup = @Sendable (HostAndPort) throws(SystemError) -> [SocketAddress]

    private enum Order {
        case probes([(id: ProbeID, probe: Probe)])
        case members([HostAndPort])
        case stop
    }

    private let orders: Mailbox<Order>
    private let results: Mailbox<(id: ProbeID, result: ProbeResult)>

    /// - Parameter ownPorts: these are refused on every address of this machine.
    /// - Parameter wakeup: is signalled when there are results.
    /// - Parameter lookup: the system resolver by default. Tests substitute their own.
    package init(
        allowList: ProbeAllowList, ownPorts: [UInt16] = [], waking wakeup: Wakeup,
        lookup: @escaping Lookup = SocketAddress.resolve
    ) throws(SystemError) {
        let loop = try ProbeLoop(TargetFilter(allowList, ownPorts: ownPorts), lookup: lookup)
        orders = Mailbox(waking: loop.wakeup)
        results = Mailbox(waking: wakeup)
        try Thread.start(name: "prober") { [orders, results] in
            while true {
                for order in orders.takeAll() {
                    switch order {
                    case .probes(let probes): loop.add(probes)
                    case .members(let members): loop.setMembers(members)
                    case .stop: return
                    }
                }
                results.post(loop.turn())
            }
        }.detach()
    }

    deinit { orders.post(.stop) }

    package func submit(_ probes: [(id: ProbeID, probe: Probe)]) { orders.post(.probes(probes)) }

    /// Replaces the addresses of the cluster's members, which are never probed.
    package func setMembers(_ members: [HostAndPort]) { orders.post(.members(members)) }

    /// Removes and returns the results so far, without blocking.
    package func takeResults() -> [(id: ProbeID, result: ProbeResult)] { results.takeAll() }

    /// Runs one probe on the calling thread, and blocks for about its timeout at most.
    package static func run(_ probe: Probe, allowList: ProbeAllowList) -> ProbeResult {
        guard let loop = try? ProbeLoop(TargetFilter(allowList, ownPorts: []), lookup: SocketAddress.resolve) else {
            return .void
        }
        loop.add([(ProbeID(0), probe)])
        while true {
            if let finished = loop.turn().first { return finished.result }
        }
    }
}
