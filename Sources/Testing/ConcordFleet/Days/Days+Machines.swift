import ConcordAgentCore
import ConcordGateway
import ConcordHTTP
import ConcordAPI
import ConcordModel
import ConcordReference
import ConcordScripted

// Five machines, of which one dies, or four are cut off or stopped. The client speaks for their agents.

extension Days {
    private static let machineTTL = 5 * minute

    func beginMachines(_ rule: TimedRule) throws {
        let victimsCount = rule == .deadMachine ? 1 : 4
        var leases = try (0..<5).map { try attach("m\($0)", serving: $0 < victimsCount ? "lost" : "kept") }
        var renewedAt = now
        var isOver = false
        func renew() throws {
            renewedAt = now
            try call(.post, "/v1/leases/keepalive", ["leases": leases])
            if !isOver { after(Self.machineTTL / 3, renew) }
        }
        try renew()
        after(below(span / 4)) { [self] in
            for position in 0..<victimsCount where rule == .stoppedMachines {
                try call(.delete, "/v1/machines/m\(position)?as=stopped&lease=\(leases[position])")
            }
            leases.removeFirst(victimsCount)
            watchSilence(rule, renewedAt: renewedAt) { [self] in
                isOver = true
                guard try instancesCount(of: "kept") == leases.count else {
                    throw Violation("a live machine is unlisted")
                }
            }
        }
    }

    private func attach(_ name: String, serving service: String) throws -> String {
        let target = "/v1/machines/\(name)?ttl_ms=\(Self.machineTTL)&address=10.1.0.1\(name.dropFirst())"
        let view = try MachineView(decoding: try cluster.ask(request(.put, target)).body)
        let header = MachineHeader(
            MachineClaim(name: Array(name.utf8), secret: view.secret, isFromFile: false), address: view.address)
        var registration = request(
            .put, "/v1/services/\(service)/\(name)", ["lease": "none", "address": view.address, "port": 80])
        registration.add("Concord-Machine", header.text)
        try call(registration)
        return HexadecimalText.text(view.lease?.rawValue ?? 0)
    }

    /// The lease ends, then the listing, and in a run of days the machine's record and its instances.
    private func watchSilence(_ rule: TimedRule, renewedAt: UInt64, then finish: @escaping () throws -> Void) {
        let ttl = Self.machineTTL
        let alive = Lifetime(rule, "the lease of m0", .leader(Self.life(ofTTL: ttl))) { [self] in
            try machine("m0")?["status"] == .string("alive")
        }
        watch(alive, from: renewedAt + ttl, to: now + Self.life(ofTTL: ttl))
        alive.then = { [self] in
            // A new leader listens for half a TTL, and then gives the agents another one to return.
            let isPanic = rule == .partitionedMachines
            let listed = Lifetime(rule, "the listing of m0", isPanic ? .clusterClock : .leader(2 * ttl)) { [self] in
                try instancesCount(of: "lost") > 0
            }
            let grace = isPanic ? Self.hour : 0
            let doubt = rule == .deadMachine ? 2 * ttl : 0
            watch(listed, from: renewedAt + ttl + grace, to: now + grace + doubt)
            guard span == Self.day else { return listed.then = finish }
            let known = Lifetime(rule, "the record of m0") { [self] in try machine("m0") != nil }
            let registered = Lifetime(rule, "the instance of m0") { [self] in
                try instancesCount(of: "lost", "?all") > 0
            }
            for lifetime in [known, registered] {
                watch(lifetime, from: renewedAt + ttl + 3 * Self.day, to: now + 3 * Self.day)
            }
            registered.then = finish
        }
    }

    private func machine(_ name: String) throws -> JSON? {
        try call(.get, "/v1/machines")?["machines"]?.elements.first { $0["name"] == .string(name) }
    }
}
