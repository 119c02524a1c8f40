import ConcordAPI
import ConcordBytes
import ConcordConsul
import ConcordGateway
import ConcordModel
import ConcordScripted
import ConcordSimulator
import ConcordState

// The limits on sizes, counts and memory, each from both sides.

extension ConsulScenario {
    func meetLimit() throws {
        caller = .admin
        // The others need a service without a check, or a session without a TTL.
        guard !settings.probeAllowList.isEmpty else { return try chance(50) ? meetFilterLimit() : meetKeyLimit() }
        switch random.below(20) {
        case ..<6: try meetServiceLimit()
        case ..<9: try meetSessionLimit()
        case ..<11: try meetFilterLimit()
        case ..<13: try meetKeyLimit()
        case ..<14: try meetResponseMemory()
        default: try meetQuota()
        }
    }

    /// Sends a request that exceeds a limit by one, and then one that meets it.
    @discardableResult private func probe(_ status: Int, _ phrase: String, _ request: (_ excess: Int) -> Request) throws
        -> Link
    {
        try call(request(1), status, phrase)
        return try call(request(0))
    }

    private func edgeService(_ fields: String) -> Request {
        Request("PUT agent/service/register", body: #"{"ID":"edge","Name":"edge",\#(fields)}"#)
    }

    private func meetServiceLimit() throws {
        func list(_ count: Int, _ element: (Int) -> String) -> String {
            (0..<count).map(element).joined(separator: ",")
        }
        func nested(_ count: Int, _ open: String, _ close: String) -> String {
            #""Locality":"# + String(repeating: open, count: count) + "1" + String(repeating: close, count: count)
        }
        let limits: [(phrase: String, fields: (Int) -> String)] = [
            ("Meta", { #""Meta":{\#(list(64 + $0) { "\"k\($0)\":null" })}"# }),
            ("Meta", { #""Meta":{"\#(self.letters(128 + $0))":""}"# }),
            ("Meta", { #""Meta":{"k":"\#(self.letters(512 + $0))"}"# }),
            ("decode failed", { #""Port":\#(65_535 + $0)"# }),
            ("bytes at most", { #""Name":"\#(self.letters(255 + $0))""# }),
            ("8 checks", { #""Checks":[\#(list(8 + $0) { _ in #"{"TTL":"1h"}"# })]"# }),
            ("control characters", { #""Check":{"TTL":"1h","CheckID":"\#(self.letters(1024 + $0))"}"# }),
            ("8760h at most", { #""Check":{"TTL":"8760h\#($0)ms"}"# }),
            ("nested", { nested(14 + $0, "[", "]") }), ("nested", { nested(14 + $0, #"{"a":"#, "}") }),
            ("Interval 1h", { #""Check":{"TCP":"h:1","Interval":"1h\#($0)ms"}"# }),
            ("results 16", { #""Check":{"TCP":"h:1","Interval":"1h","SuccessBeforePassing":\#(16 + $0)}"# }),
        ]
        try aside("catalog edge") {
            for _ in 0..<2 {
                let (phrase, fields) = random.draw(from: limits)
                try probe(400, phrase) { edgeService(fields($0)) }
                if phrase == "8 checks" { try call(edgeService(#""Check":{"TTL":"1h"}"#), 400, phrase) }
                try call(Request("PUT agent/service/deregister/edge"))
            }
            // The last of two checks with one id counts, and a service is removed after a minute at the earliest.
            let check = #"{"CheckID":"twice","TTL":"1h","DeregisterCriticalServiceAfter":"1s"}"#
            try call(edgeService(#""Checks":[{"CheckID":"twice","TTL":"2h"},\#(check)]"#))
            let stored = Check(id: "twice", title: "", source: .reported(ttlMilliseconds: 3_600_000))
            try checkDefinitions(
                of: Service(node: node, id: "edge", name: "edge", checks: [stored], removeAfter: 60_000))
            if chance(15) { try probe(413, "too large") { edgeService(#""Tags":["\#(letters(65_000 + 537 * $0))"]"#) } }
            try call(Request("PUT agent/service/deregister/edge"))
        }
    }

    private func meetSessionLimit() throws {
        func create(_ fields: String) -> Request { Request("PUT session/create", body: "{\(fields)}") }
        let shown: Document = [
            "Name": "", "Node": node, "LockDelay": 15_000_000_000, "Behavior": "release", "TTL": "",
            "NodeChecks": ["serfHealth"], "ServiceChecks": Document.null,
        ]
        try aside("session edge") {
            let link: Link
            switch random.below(5) {
            case 0, 1:
                link = try probe(500, "between") { create(#""TTL":"\#(Int(settings.sessionMillisecondsMin) - $0)ms""#) }
            case 2: link = try probe(500, "between") { create(#""TTL":"24h\#($0)ms""#) }
            case 3: link = try call(Request("PUT session/create"))
            default:
                link = try probe(413, "too large") {
                    create(#""Name":"\#(letters(65_536 - shown.consulJSON.count + $0))""#)
                }
            }
            try destroy(createdOn: link)
        }
    }

    private func destroy(createdOn link: Link) throws {
        try call(Request("PUT session/destroy/", String(link.body.dropFirst(7).prefix(36))))
    }

    private func meetFilterLimit() throws {
        let (open, close) = pick(("not+", ""), ("(", ")"))
        try probe(500, "nested too deeply") { excess in
            let text =
                String(repeating: open, count: 31 + excess) + "Node==x" + String(repeating: close, count: 31 + excess)
            return Request("GET catalog/nodes?filter=" + text)
        }
        // A body of more than 32 KiB is parsed on the worker.
        for excess in 0...1 {
            let body = "{}" + String(repeating: " ", count: (32 << 10) - 2 + excess)
            try countingJobs(excess) {
                let link = try send(Request("PUT agent/check/register", body: body), settles: false)
                _ = link.transmit(to: cluster.port)
                try require(excess == 0 || gateway.nextDeadline == 0, "the member sleeps on a job that could start")
                try wake()
                try expect(Answer(400, phrase: "Missing"), on: link)
            }
        }
    }

    private func meetKeyLimit() throws {
        func steps(_ count: Int, key: String) -> Request {
            let step = #"{"KV":{"Verb":"set","Key":"\#(key)"}}"#
            return Request("PUT txn", body: "[" + Array(repeating: step, count: count).joined(separator: ",") + "]")
        }
        try aside("key z") {
            switch random.below(3) {
            case 0: try probe(413, "too many operations") { steps(128 + $0, key: "z") }
            case 1:
                try probe(413, "too large") { steps(1, key: "z" + letters((16 << 10) - 1 + $0)) }
                try checkImage()
            default:
                try probe(413, "too large") { Request("PUT kv/z", body: letters((512 << 10) + $0)) }
                try call(Request("GET kv/z?raw")) { _ in
                    Answer(200, letters(512 << 10), type: Answer.text).at(model.index)
                }
                var (request, answer) = (Request("PUT kv/z"), Answer(413, phrase: "too large"))
                request.headers = ["Content-Length: 9000000"]
                answer.closes = true
                try call(request) { _ in answer }
            }
            try call(Request("DELETE kv/z?recurse"))
        }
    }

    /// A write is measured and undone, so that the quota can be too low for it by one, and then just enough.
    private func meetQuota() throws {
        let (machine, service) = (#""Node":"edge","Address":"h""#, #""Service":{"Service":"edge"}"#)
        let removal = Request("PUT catalog/deregister", body: "{\(machine)}")
        let two = #"[{"KV":{"Verb":"set","Key":"z1"}},{"KV":{"Verb":"set","Key":"z2","Value":"dg=="}}]"#
        let cases: [(subject: String, setUp: Request?, write: Request, undo: Request?)] = [
            ("key z", nil, Request("PUT txn", body: two), Request("DELETE kv/z?recurse")),
            ("key z", Request("PUT kv/z", body: "a"), Request("PUT kv/z", body: "abc"), Request("DELETE kv/z")),
            ("session edge", nil, Request("PUT session/create"), nil),
            ("node edge", nil, Request("PUT catalog/register", body: "{\(machine)}"), removal),
            ("node edge", nil, Request("PUT catalog/register", body: "{\(machine),\(service)}"), removal),
            ("catalog edge", nil, edgeService(#""Port":0"#), Request("PUT agent/service/deregister/edge")),
            ("catalog edge", nil, Request("PUT agent/maintenance?enable=1"), Request("PUT agent/maintenance?enable=0")),
        ]
        let (subject, setUp, write, undo) = random.draw(from: cases)
        let (setting, measure): (Setting, KeyPath<StateMachine, UInt64>) =
            setUp == nil && chance(40) ? (.stateNodesMax, \.nodesCount) : (.stateBytesMax, \.stateBytes)
        address = "10.1.0.200"
        try aside(subject) {
            var size: UInt64?
            for _ in 0..<2 {
                if let setUp { try call(setUp) }
                if let size {
                    if size > 1 {
                        try set(setting, size - 1)
                        try call(write, 500, setting.name)
                    }
                    try set(setting, size)
                }
                let link = try call(write)
                size = cluster.state[keyPath: measure]
                if let undo { try call(undo) } else { try destroy(createdOn: link) }
            }
            try set(setting, setting.defaultValue)
        }
    }

    /// While a client leaves the memory for responses full, only small reads are served. After a second it is dropped.
    private func meetResponseMemory() throws {
        try change("a", bytes: 4096)
        try change("b", bytes: 4097)
        try dropWaiters()
        let (deaf, large) = (try send(query(ofKey: "b").request, settles: false), query(ofKey: "b", isRaw: true))
        deaf.isDeaf = true
        try cluster.settle()
        count(200, for: deaf.request, isTimed: true)
        gateway.limits.responseBytesMax = 5000
        try countingRefusal("response_bytes") { try call(large.request) { _ in .overloaded } }
        try read(query(ofKey: "a", isRaw: true))
        // A client that stays below the limit is dropped once it would keep another out.
        if chance(50) { gateway.limits.responseBytesMax = 8000 }
        try advance(by: 1050)
        clock.stride = 0
        let first = try send(large.request, settles: false)
        try read(large)
        try expect(answer(large, for: caller), on: first)
        clock.stride = nil
        for key in ["a", "b"] { try change(key) }
        try require(deaf.channel.stage == .closed, "a client that does not read keeps its connection")
        try disconnect(deaf)
        gateway.limits = OverloadLimits()
    }

    // MARK: Large counts

    func meetLargeLimit() throws {
        try dropWaiters()
        switch random.below(12) {
        case 0, 1: if !isHurried { try fillBlockedQueries() }
        case 2, 3: if !isHurried, settings.inlineBytes < 1000 { try fillJobs() }
        case 4: try fillSession()
        case 5: try fillNodes()
        case 6: try fillChecks()
        default: break
        }
    }

    /// Sends a request on connections that nobody reads, and closes them afterwards.
    private func crowd(_ count: Int, _ request: Request, _ body: () throws -> Void) throws {
        var request = request
        request.query.append("token=" + (Caller.admin.token ?? ""))
        let bytes = request.bytes
        let channels = (0..<count).map { _ in cluster.port.connect(from: Channel.Origin(address: address)) }
        for channel in channels { cluster.port.receive(bytes, on: channel) }
        try wake()
        try body()
        try require(channels.allSatisfy(\.output.isEmpty), "one of \(count) requests is answered early")
        for channel in channels { gateway.close(channel) }
        try wake()
    }

    private func fillBlockedQueries() throws {
        let request = Request("GET kv/y?index=\(model.index)")
        try crowd(8000, request) { try countingRefusal("waits") { try expect(.overloaded, on: try send(request)) } }
    }

    /// One job runs, and 1,000 wait.
    private func fillJobs() throws {
        try change("b", bytes: 900)
        let request = Request("PUT txn", body: #"[{"KV":{"Verb":"get","Key":"b"}}]"#)
        cluster.holdsJobs = true
        try crowd(1, request) {
            try crowd(1000, request) {
                for refused in [request, Request("PUT txn", body: letters(40_000))] {
                    try call(refused) { _ in .overloaded }
                }
            }
        }
        cluster.holdsJobs = false
        try cluster.settle()
    }

    /// Applies an operation to a copy of the state, where thousands of them are cheap.
    private func apply(_ operation: ConsulOperation, to state: inout StateMachine, isRefused: Bool = false) throws {
        let command = Command(operation: .consul(operation), principal: Principal.local.bytes, featureLevel: 4)
        let verdict = state.apply(command).verdict
        let wasRefused = if case .refused = verdict { true } else { false }
        try require(wasRefused == isRefused, "near a limit, an operation ends with \(verdict)")
    }

    /// A session owns 10,000 nodes, of which one is its own, and a transaction lists 200,000 keys beyond the state's.
    private func fillSession() throws {
        var state = cluster.state
        let session = ConsulSession(
            secret: 1, leaseMilliseconds: 9000, lockDelayMilliseconds: 0, deletesKeys: false, document: [])
        try apply(.createSession(session), to: &state)
        let id = ConsulSessionID(lease: LeaseID(state.revision.rawValue), secret: 1)
        func lock(_ numbers: Range<Int>) -> ConsulOperation {
            .transaction(
                numbers.map { ConsulStep(.lock, Array("z\($0)".utf8), flags: state.revision.rawValue, session: id) })
        }
        for start in stride(from: 0, to: 9999, by: 101) { try apply(lock(start..<start + 101), to: &state) }
        try apply(lock(9999..<10_000), to: &state, isRefused: true)
        try apply(lock(0..<2), to: &state)
        for count in [21, 22] {
            let result = StepBudget.without {
                try state.answer(Array(repeating: ConsulStep(.getTree, [0x7A]), count: count), &$0)
            }
            let isTooLarge = result == .tooLarge
            try require(isTooLarge == (count == 22), "\(count) lists of 9,999 keys meet the limit wrongly")
        }
    }

    private func fillNodes() throws {
        var state = cluster.state
        let room = 20_000 - model.catalog.nodes.count
        for number in 0...room {
            try apply(
                .maintain(node: Array("n\(number)".utf8), serviceID: nil, reason: []), to: &state,
                isRefused: number == room)
        }
        var registration = ConsulRegistration(node: Array("n0".utf8))
        registration.nodeDocument = Array("{}".utf8)
        try apply(.register(registration), to: &state)
    }

    /// The cluster probes 10,000 checks. Beyond that, a service is registered without its fallback.
    private func fillChecks() throws {
        var state = cluster.state
        let probe = Probe(kind: .tcp, host: "h", port: 1, timeoutMilliseconds: 1000)
        let checks = (0..<8).map { CheckDefinition(name: "c\($0)", source: .probed(probe, ProbeSchedule())) }
        func registration(checksCount: Int) -> ConsulOperation {
            let name = Array("n\(state.revision.rawValue)".utf8)
            var registration = ConsulRegistration(node: name)
            registration.serviceID = name
            registration.instance = .init(ServiceInstanceKey(service: name, id: name), document: Array("{}".utf8))
            registration.checks = Array(checks.prefix(checksCount))
            registration.fallback = checks[0]
            return .register(registration)
        }
        for count in stride(from: state.probedChecksCount, to: 10_000, by: 8) {
            try apply(registration(checksCount: 10_000 - count), to: &state)
        }
        try apply(registration(checksCount: 1), to: &state, isRefused: true)
        try apply(registration(checksCount: 0), to: &state)
        try require(state.probedChecksCount == 10_000, "\(state.probedChecksCount) checks are probed")
    }
}
