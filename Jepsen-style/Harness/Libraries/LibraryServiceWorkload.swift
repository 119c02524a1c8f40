import ConcordChecker

/// Each client has a service of its own, with one program that registers an instance and one that follows the list.
struct LibraryServiceWorkload: Workload {
    /// It is `nil` if a history is only checked.
    let site: LibrarySite?

    var problems: [String] { site?.problems ?? [] }

    func prepare(_ client: WorkloadClient) throws { try site?.requireWorkingProgram() }

    func actor(_ index: Int) -> any WorkloadActor {
        guard let site else { preconditionFailure("a history that is only checked has no clients") }
        return ServiceOwner(site, index: index)
    }

    func check(_ history: History, limits: CheckLimits) -> Verdict { RegistrationChecker.check(history.operations) }
}

/// Changes its service only while the follower has the true list, so that no later change covers up one that it missed.
private final class ServiceOwner: WorkloadActor {
    private struct Instance {
        let id: String
        let program: LibraryProcess
        var wasListed = false
        var isDraining = false
    }

    private static let ttlMilliseconds: Int64 = 3000
    private static let drainMilliseconds: Int64 = 2000
    /// The checker judges a drain that begins after this time without a disturbance.
    private static let steadyTime = ttlMilliseconds * 1_000_000 + RegistrationChecker.recovery
    /// A longer gap between two lookups shows that the machine has stalled, which may cost any program its lease.
    private static let gapMax: Int64 = 1_000_000_000
    private static let settlingTime = Duration.seconds(30)

    private let site: LibrarySite
    private let service: String
    private let seats: (registrar: Int, follower: Int)
    /// Stands for the instance's server, since a library may wait for its port.
    private let server = try? LoopbackSocket.listening()
    private var instance: Instance?
    private var follower: LibraryProcess?
    private var shown: Set<String>?
    /// The result of this step's lookup.
    private var truth: Set<String>?
    /// A permanent instance that the harness has added.
    private var marker: String?
    private var namesCount = 0
    private var calm: (label: String?, since: Int64, last: Int64) = (nil, 0, 0)

    init(_ site: LibrarySite, index: Int) {
        self.site = site
        service = "library-\(index)"
        seats = (2 * index, 2 * index + 1)
    }

    private var isSettled: Bool {
        guard let truth, let instance else { return false }
        return shown == truth && truth.contains(instance.id) && !instance.isDraining
    }

    /// The checker has then had a second in which the instance must stay listed.
    private var isSteady: Bool { calm.last - calm.since >= Self.steadyTime + 1_000_000_000 }

    func step(_ client: WorkloadClient) {
        observe(client)
        // The first service keeps its instance, so that every long fault finds one.
        if isSettled, client.index > 0, client.random.oneIn(isSteady ? 10 : 150) {
            drain(client)
        } else if truth != nil, shown == truth, instance?.wasListed == true, client.random.oneIn(2) {
            toggleMarker(client)
        }
    }

    /// Waits for the truth, and again after one more drain.
    func finish(_ client: WorkloadClient) {
        guard settle(client) else { return }
        observe(client, within: Self.settlingTime / 2) { isSettled && isSteady }
        guard isSettled else { return }
        drain(client)
        settle(client)
    }

    @discardableResult
    private func settle(_ client: WorkloadClient) -> Bool {
        observe(client, within: Self.settlingTime) { isSettled }
        if truth != nil, !site.isBroken { note("settle", client) }
        return isSettled
    }

    private func observe(_ client: WorkloadClient, within time: Duration, until isDone: () -> Bool) {
        let deadline = ContinuousClock.now + time
        repeat { observe(client) } while !isDone() && .now < deadline && !site.isBroken
    }

    private func observe(_ client: WorkloadClient) {
        client.wait(.milliseconds(100))
        while server?.accepted() != nil {}
        if instance == nil { startInstance(client) }
        readRegistrar(client)
        lookUp(client)
        readFollower(client)
    }

    // MARK: The programs

    private func startInstance(_ client: WorkloadClient) {
        let id = newName("instance")
        let numbers = [Int64(server?.port ?? 0), Self.ttlMilliseconds, Self.drainMilliseconds].map { "\($0)" }
        guard let program = site.start(["register", service, id] + numbers, in: seats.registrar) else { return }
        instance = Instance(id: id, program: program)
        note(
            "instance-start", client,
            ["id": .text(id), "ttl_ms": .int(Self.ttlMilliseconds), "drain_ms": .int(Self.drainMilliseconds)])
    }

    private func drain(_ client: WorkloadClient) {
        guard site.endInput(in: seats.registrar) else { return }
        note("instance-drain", client)
        instance?.isDraining = true
    }

    private func readRegistrar(_ client: WorkloadClient) {
        guard let instance else { return }
        switch site.receive(from: instance.program, within: .zero) {
        case .silence: return
        case .line(Array("stopped".utf8)) where instance.isDraining: note("instance-stop", client)
        case .line(let line): site.reject(line, of: instance.program)
        case .end: note("instance-kill", client)
        }
        self.instance = nil
    }

    private func readFollower(_ client: WorkloadClient) {
        if follower == nil {
            note("follow", client)
            follower = site.start(["follow", service], in: seats.follower)
            shown = nil
        }
        while let program = follower {
            switch site.receive(from: program, within: .zero) {
            case .silence: return
            case .end: follower = nil
            case .line(let line):
                guard let ids = (try? HistoryValue(json: line))?.list else { return site.reject(line, of: program) }
                shown = Set(ids.compactMap(\.text))
                client.deliver("event", .object(["ids": .list(ids)]), key: service)
            }
        }
    }

    // MARK: The harness's own requests

    private func lookUp(_ client: WorkloadClient) {
        let completion = client.perform("lookup", key: service, isPaced: false) {
            let sent = client.recorder.time
            let effect = client.send("GET", "/v1/services/\(service)")
            let periods = [seats.registrar, seats.follower].compactMap(site.calmPeriod)
            let label = periods.count == 2 ? client.calm(effect).map { "\($0.json)/\(periods)" } : nil
            if label == nil || label != calm.label || client.recorder.time - calm.last > Self.gapMax {
                calm.since = sent
            }
            calm = (label, calm.since, sent)
            return effect.reading(missing: .object(["ids": .list([]), "calm_ms": .int(0)])) { document in
                let ids = (document["instances"]?.list ?? []).compactMap { $0["id"] }
                return .object(["ids": .list(ids), "calm_ms": .int((sent - calm.since) / 1_000_000)])
            }
        }
        truth = completion.value?["ids"]?.list.map { Set($0.compactMap(\.text)) }
        guard let truth, let known = instance, !known.isDraining else { return }
        if truth.contains(known.id) { instance?.wasListed = true } else if known.wasListed { site.lapse?.set() }
    }

    private func toggleMarker(_ client: WorkloadClient) {
        let id = marker ?? newName("marker")
        let target = "/v1/services/\(service)/\(id)"
        let body = HistoryValue.object(["lease": .text("none"), "address": .text("127.0.0.1"), "port": .int(1)])
        client.perform(marker == nil ? "register" : "deregister", key: service, .object(["id": .text(id)])) {
            marker == nil
                ? client.sendIdempotent("PUT", target, json: body).completion()
                : client.sendIdempotent("DELETE", target + "?lease=none").completion()
        }
        marker = marker == nil ? id : nil
    }

    private func newName(_ kind: String) -> String {
        namesCount += 1
        return "\(kind)-\(namesCount)"
    }

    private func note(
        _ function: String, _ client: WorkloadClient, _ fields: KeyValuePairs<String, HistoryValue?> = [:]
    ) {
        client.perform(function, key: service, .object(fields), isPaced: false) { .ok() }
    }
}
