import ConcordAPI
import ConcordBytes
import ConcordConsul
import ConcordEndpoints
import ConcordFrontEnds
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReference
import ConcordReplica
import ConcordScripted
import ConcordState

struct ConsulWorkload {
    var requests: ConsulRequests
    /// `nil` in a run without these clients.
    var settings: ConsulSettings?
    /// The calls that have ended, with or without an answer.
    var calls: [ConsulExchange] = []
    /// The highest revision that any member is known to have applied.
    var revision: UInt64 = 0
    var hasShortHistory = false
    /// Set if the healed cluster cannot reach the feature level that the clients need.
    var isHopeless = false
}

struct ConsulExchange {
    let request: ConsulRequest
    let invokedAt: UInt64
    /// The call must take effect at one of these revisions.
    var revisions: ClosedRange<UInt64>
    var returnedAt = UInt64.max
    /// 0 without a response.
    var status = 0
    var index: UInt64 = 0
    var body = ""
    /// Whether the member may have been stopping.
    var isHindered = false

    /// The body, as the member `all` of a message.
    var document: WireMessage { WireMessage(json: Array(#"{"all":\#(body)}"#.utf8)) ?? WireMessage() }
}

extension ClusterSimulation {
    func startConsulClients() {
        var settings = ConsulSettings()
        settings.sessionMillisecondsMin = 1000
        // Without an allow-list, every session would need a TTL.
        settings.probeAllowList = EndpointSettings.simulated.probeAllowList
        if chance(60) {
            settings.inlineBytes = wire.random.draw(from: [0, 600, 5000])
            settings.scanStride = wire.random.draw(from: [1, 2, 1000])
        }
        consul.hasShortHistory = wire.historyRevisions != nil || api != nil
        consul.settings = settings
        // With tokens, two spellings are two services.
        if api != nil { consul.requests.registeredNames = ["Web", "db"] }
        for number in 0...plan.clients + 1 { start(ConsulClient(self, number: number)) }
    }

    fileprivate var appliedRevision: UInt64 {
        consul.revision = members.reduce(consul.revision) {
            max($0, $1.running?.withReplica { $0.state.revision.rawValue } ?? 0)
        }
        return consul.revision
    }
}

/// A program that uses Consul's API, one request at a time.
final class ConsulClient: WireClient {
    /// At the end, the first client writes this key, for which all others wait longer than the run may last.
    private static let lastKey = "end"

    private unowned let simulation: ClusterSimulation
    private let number: Int
    private var requestsLeft = 60
    private var connection: WireConnection?
    private var call: ConsulExchange?
    /// The last index of each subject.
    private var indexes: [ConsulRequest.Subject: UInt64] = [:]
    private var isDone = false

    init(_ simulation: ClusterSimulation, number: Int) {
        self.simulation = simulation
        self.number = number
    }

    var isReady: Bool { simulation.guestHeaders != nil }
    var hasFinished: Bool { isDone || simulation.consul.isHopeless || !isReady && simulation.isFinaleOver }

    func connect(to member: SimulatedMember, _ ingress: MemberIngress, from address: String) -> (Conversation, Channel)
    {
        // The address names the node of the services, which the clients share.
        let channel = ingress.port.connect(to: ingress.frontEnds.consul, from: Channel.Origin(address: "10.2.0.1"))
        connection = WireConnection(channel, speaksJSON: true)
        connection?.headers = simulation.guestHeaders ?? []
        return (Conversation(), channel)
    }

    func impatience(on link: WireLink) -> UInt64? {
        if let call, simulation.now > call.invokedAt + 1_500_000, call.invokedAt < simulation.mustServeSince ?? .max {
            return 100
        }
        return simulation.healing != nil ? nil : call == nil ? 10 : 3
    }

    func awaitedRequest(on link: WireLink) -> UInt64? { call?.invokedAt }

    func leave() {
        if let call = call.take() { simulation.consul.calls.append(call) }
        connection = nil
    }

    func act(on link: WireLink) {
        guard let connection, call == nil, let request = drawRequest() else { return }
        let (method, target, body) = request.http
        link.conversation.trace?("asks \(method) \(target) \(body)")
        connection.send(method, target, body: body)
        link.send(&connection.inFlight)
        call = ConsulExchange(
            request: request, invokedAt: simulation.now, revisions: simulation.appliedRevision...UInt64.max)
    }

    private func drawRequest() -> ConsulRequest? {
        if let mustServeSince = simulation.mustServeSince {
            let last = ConsulRequest.Subject.key(Self.lastKey)
            guard number == 0 else {
                return .read(last, index: indexes[last] ?? 0, waitMilliseconds: 300_000, isStale: false)
            }
            let step = ConsulStep(.set, Array(Self.lastKey.utf8))
            return simulation.now > mustServeSince + 400_000 ? .steps([step], isTransaction: false) : nil
        }
        guard requestsLeft > 0 else { return nil }
        requestsLeft -= 1
        if simulation.wire.narrow != nil, simulation.chance(4) {
            return .steps(Array(repeating: ConsulStep(.getTree, Array("a".utf8)), count: 60), isTransaction: true)
        }
        guard simulation.chance(number < 2 ? 25 : 65) else { return simulation.consul.requests.write() }
        let subject = simulation.consul.requests.subject()
        let index = simulation.chance(5) ? 1 << 40 : simulation.chance(60) ? indexes[subject] ?? 0 : 0
        return .read(
            subject, index: index, waitMilliseconds: simulation.consul.requests.random.draw(from: [30, 200, 900]),
            isStale: simulation.chance(15))
    }

    func read(on link: WireLink) -> Bool {
        guard connection?.channel === link.channel, let response = connection?.readResponse() else { return false }
        guard var call = call.take() else {
            simulation.problem("\(link.seat.name) gets a second response")
            return false
        }
        call.revisions = call.revisions.lowerBound...simulation.appliedRevision
        call.returnedAt = simulation.now
        call.status = response.status
        call.index =
            response.headers.first("x-consul-index").flatMap { UInt64(String(decoding: $0, as: UTF8.self)) } ?? 0
        call.body = String(decoding: response.body, as: UTF8.self)
        call.isHindered = link.conversation.isHindered
        simulation.consul.calls.append(call)
        link.conversation.trace?("gets \(call.status) at \(call.index): \(call.body)")
        learn(from: call)
        return true
    }

    private func learn(from call: ConsulExchange) {
        switch call.request {
        case .read(let subject, _, _, _) where call.index > 0:
            indexes[subject] = call.index
            for entry in call.document.messages(-1, "all") {
                simulation.consul.requests.indexes[entry.text("Key")] = UInt64(
                    clamping: entry.number(-1, "ModifyIndex"))
            }
            isDone = subject == .key(Self.lastKey) && call.status == 200
        case .createSession where call.status == 200:
            simulation.consul.requests.sessions += call.document.messages(-1, "all").compactMap {
                ConsulSessionID(uuid: $0.text("ID"))
            }
        case .steps where call.body.contains("feature level") && simulation.mustServeSince != nil:
            // The level rises only once every member has been heard from.
            simulation.consul.isHopeless = simulation.healing?.quorum.count != simulation.members.count
        case .steps(let steps, _): isDone = steps[0].name == Self.lastKey && call.status == 200
        default: break
        }
    }
}
