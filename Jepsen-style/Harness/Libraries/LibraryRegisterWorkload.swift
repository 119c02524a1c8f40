import ConcordChecker

/// Clients use keys through a library. Half of them treat the keys as registers. The others count their writes, which
/// the harness compares with the nodes' versions.
struct LibraryRegisterWorkload: Workload {
    static let root = "/jepsen/library"

    let parts: MixedWorkload
    /// It is `nil` if a history is only checked.
    private let site: LibrarySite?

    init(site: LibrarySite?) {
        self.site = site
        parts = MixedWorkload(parts: [
            ("register", ObjectWorkload(.register) { LibraryDriver(site, countsWrites: false) }),
            ("counter", ObjectWorkload(.counter, amountMax: 1) { LibraryDriver(site, countsWrites: true) }),
        ])
    }

    var problems: [String] { site?.isBroken == true ? site?.problems ?? [] : parts.problems }

    func prepare(_ client: WorkloadClient) throws {
        try client.makeDirectory(Self.root)
        try site?.requireWorkingProgram()
    }

    func actor(_ index: Int) -> any WorkloadActor { parts.actor(index) }

    func check(_ history: History, limits: CheckLimits) -> Verdict { parts.check(history, limits: limits) }
}

/// Passes one client's calls to a program, which it starts anew after a kill.
private final class LibraryDriver: Driver {
    private let site: LibrarySite?
    private let countsWrites: Bool
    private var program: LibraryProcess?

    init(_ site: LibrarySite?, countsWrites: Bool) {
        self.site = site
        self.countsWrites = countsWrites
    }

    func invoke(_ call: AbstractCall, _ client: WorkloadClient) -> WorkloadClient.Completion {
        let path = "\(LibraryRegisterWorkload.root)/\(call.key ?? "")"
        if countsWrites, call.function == "read" {
            return client.send("GET", "/v1/kv\(path)").reading(missing: .int(0)) { $0["version"] ?? .null }
        }
        if program?.isKilled.isSet != false { program = site?.start(["client"], in: client.index) }
        guard let site, let program else { return .fail("the program does not run") }
        let function = countsWrites ? "write" : call.function
        return site.deadlines.call(in: client.index, &client.random) { deadline in
            let request = HistoryValue.object([
                "f": .text(function), "key": .text(path), "value": call.argument, "deadline": deadline.map { .int($0) },
            ])
            return site.ask(request, of: program)
        }
    }
}
