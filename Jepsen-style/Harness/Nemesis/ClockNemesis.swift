import Foundation

/// Skews a member's clocks.
struct ClockNemesis: Nemesis {
    enum Change { case jump, rate }

    /// `nil` picks a change for each strike.
    let change: Change?
    /// The clock drift that leases tolerate; see docs/reference/specification.md.
    private static let rates = 0.99...1.01

    func strike(_ context: FaultContext, _ random: inout RunRandom) throws -> InjectedFault? {
        let cluster = context.cluster
        let target = cluster.targets(.one, &random)[0]
        // Changing the rate in a running process would make its monotonic clock jump.
        func restart(_ setting: MemberClock.Setting) throws {
            cluster.hold([target])
            try cluster.start(target, clock: setting)
            try cluster.release([target])
        }
        let description: String
        switch change ?? (random.oneIn(4) ? .rate : .jump) {
        case .rate:
            let rate = Double.random(in: Self.rates, using: &random)
            try restart(.all(rate: rate))
            description = String(format: "restarted an hour ahead, with all clocks at %.4f times their speed", rate)
        case .jump:
            // Between one second and about four years, in either direction.
            let offset = (1 << random.below(28)) * (random.oneIn(2) ? 1 : -1)
            let rate = random.oneIn(2) ? 1 : Double.random(in: 0.1...10, using: &random)
            if try !cluster.setWallClock(target, offsetSeconds: offset, rate: rate) {
                try restart(.wall(offsetSeconds: offset, rate: rate))
            }
            description = String(format: "wall clock moved by %+d s, at %.1f times its speed", offset, rate)
        }
        return InjectedFault(
            members: [target], description: "\(cluster.names([target])): \(description)",
            duration: random.duration(1.5...4), conditions: FaultConditions(),
            heal: {
                eventually(within: .seconds(3)) { cluster.isServing(target) }
                let effect = Self.effect(on: target, of: cluster)
                // Resetting the wall clock causes another jump.
                _ = try cluster.setWallClock(target, offsetSeconds: 0, rate: 1)
                return effect
            })
    }

    private static func effect(on member: Int, of cluster: LocalCluster) -> String? {
        guard cluster.target is ConcordTarget else {
            let maps = cluster.processID(member).map { HostTools.text(of: "/proc/\($0)/maps") }
            return maps?.contains("libfaketime") == true ? "libfaketime was loaded" : nil
        }
        let formatter = DateFormatter()
        formatter.locale = Locale(identifier: "en_US_POSIX")
        formatter.timeZone = .gmt
        formatter.dateFormat = "EEE, dd MMM yyyy HH:mm:ss 'GMT'"
        let header = ConcordTarget.get("/v1/status", port: cluster.addresses[member].clientPort)?.headers["date"]
        guard let skew = header.flatMap(formatter.date(from:))?.timeIntervalSinceNow, abs(skew) > 2.5 else {
            return nil
        }
        return "its Date header was off by \(Int(skew)) s"
    }
}
