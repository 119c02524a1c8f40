import ConcordBytes
import ConcordConsul
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordState

// Drives Consul's clients. They send bytes to the production front ends, and reconnect whenever they like.

struct ConsulWorkload {
    var requests: ConsulRequests
    /// `nil` in a run without these clients.
    var settings: ConsulSettings?
    var clients: [ConsulClient] = []
    /// The calls that have ended, with or without an answer.
    var calls: [ConsulCall] = []
    /// The highest revision that any member is known to have applied.
    var revision: UInt64 = 0
    var hasShortHistory = false
}

struct ConsulCall {
    let request: ConsulRequest
    let invokedAt: UInt64
    /// The call must take effect at one of these revisions.
    var revisions: ClosedRange<UInt64>
    var returnedAt = UInt64.max
    /// 0 without a response.
    var status = 0
    var index: UInt64 = 0
    var body = ""

    /// The body, as the member `all` of a message.
    var document: WireMessage { WireMessage(json: Array(#"{"all":\#(body)}"#.utf8)) ?? WireMessage() }
}

final class ConsulClient {
    var requestsLeft = 60
    var link: (connection: WireConnection, member: SimulatedMember, process: UInt64)?
    var call: ConsulCall?
    /// The last index of each subject.
    var indexes: [ConsulRequest.Subject: UInt64] = [:]
    var wakeAt: UInt64 = 0
    var isDone = false
}

extension ClusterSimulation {
    /// At the end, the first client writes this key, for which all others wait longer than the run may last.
    private static let lastKey = "end"

    func startConsulClients() {
        var (random, settings) = (consul.requests.random, ConsulSettings())
        settings.sessionMillisecondsMin = 1000
        if random.chance(percent: 60) {
            settings.inlineBytes = random.draw(from: [0, 600, 5000])
            settings.scanStride = random.draw(from: [1, 2, 1000])
            etcd.hurryPercent = random.draw(from: [0, 30, 80])
        }
        if random.chance(percent: 30) { etcd.historyRevisions = random.draw(from: [0, 3, 20]) }
        consul.hasShortHistory = etcd.historyRevisions != nil
        consul.settings = settings
        consul.requests.random = random
        for number in 0...plan.workload.clients + 1 {
            consul.clients.append(ConsulClient())
            wakeConsulClient(number, at: SimulationPlan.tenantStartMicroseconds)
        }
    }

    private func wakeConsulClient(_ number: Int, at time: UInt64) {
        consul.clients[number].wakeAt = time
        events.schedule(.consulClient(number), at: time)
    }

    private func chance(_ percent: UInt64) -> Bool { consul.requests.random.chance(percent: percent) }

    private var appliedRevision: UInt64 {
        consul.revision = members.reduce(consul.revision) {
            max($0, $1.running?.withReplica { $0.state.revision.rawValue } ?? 0)
        }
        return consul.revision
    }

    func runConsulClient(_ number: Int) {
        let client = consul.clients[number]
        guard client.wakeAt == now else { return }
        guard !client.isDone else { return disconnect(client) }
        let beat = max(plan.faultyMicroseconds / 60, 10_000)
        wakeConsulClient(number, at: (now / beat + 1) * beat + consul.requests.random.below(2000))
        if let (connection, member, process) = client.link {
            let isLost = member.process != process || connection.channel.stage == .closed
            let isLate =
                client.call.map { now > $0.invokedAt + 1_500_000 && $0.invokedAt < mustServeSince ?? .max } ?? false
            let isUnhealed = healing?.quorum.contains(member.position) == false || healing != nil && !serves(member)
            if isLost || isLate || isUnhealed || healing == nil && chance(client.call == nil ? 10 : 3) {
                disconnect(client)
            }
        }
        if client.link == nil, let member = drawMember(&consul.requests.random), let port = member.ingress?.port {
            client.link = (WireConnection(port.connect(), speaksJSON: true), member, member.process)
        }
        guard let (connection, member, process) = client.link, client.call == nil, let request = drawRequest(of: number)
        else {
            return
        }
        let (method, target, body) = request.http
        traceEvent("Consul client \(number) asks \(member.name): \(method) \(target) \(body)")
        connection.send(method, target, body: body)
        client.call = ConsulCall(request: request, invokedAt: now, revisions: appliedRevision...UInt64.max)
        events.schedule(.etcd(.arrival(connection, member, process: process)), at: now + 100)
        if let revisions = etcd.historyRevisions, chance(10) { shortenHistory(to: revisions, at: member) }
    }

    private func drawRequest(of number: Int) -> ConsulRequest? {
        let client = consul.clients[number]
        if let mustServeSince {
            let last = ConsulRequest.Subject.key(ClusterSimulation.lastKey)
            guard number == 0 else {
                return .read(last, index: client.indexes[last] ?? 0, waitMilliseconds: 300_000, isStale: false)
            }
            let step = ConsulStep(.set, Array(ClusterSimulation.lastKey.utf8))
            return now > mustServeSince + 400_000 ? .steps([step], isTransaction: false) : nil
        }
        guard client.requestsLeft > 0 else { return nil }
        client.requestsLeft -= 1
        guard chance(number < 2 ? 25 : 65) else { return consul.requests.write() }
        let subject = consul.requests.subject()
        let index = chance(5) ? 1 << 40 : chance(60) ? client.indexes[subject] ?? 0 : 0
        return .read(
            subject, index: index, waitMilliseconds: consul.requests.random.draw(from: [30, 200, 900]),
            isStale: chance(15))
    }

    private func disconnect(_ client: ConsulClient) {
        if let call = client.call.take() { consul.calls.append(call) }
        guard let (connection, member, process) = client.link.take(), member.process == process else { return }
        connection.channel.hasInputEnded = true
        events.schedule(.etcd(.arrival(connection, member, process: process)), at: now + 100)
    }

    func readConsulOutput(of channel: Channel) {
        guard let number = consul.clients.firstIndex(where: { $0.link?.connection.channel === channel }) else {
            return channel.output.consume(channel.output.count)
        }
        let client = consul.clients[number]
        guard let response = client.link?.connection.readResponse() else { return }
        guard var call = client.call.take() else { return problem("Consul client \(number) gets a second response") }
        call.revisions = call.revisions.lowerBound...appliedRevision
        call.returnedAt = now
        call.status = response.status
        call.index =
            response.headers.first("x-consul-index").flatMap { UInt64(String(decoding: $0, as: UTF8.self)) } ?? 0
        call.body = String(decoding: response.body, as: UTF8.self)
        consul.calls.append(call)
        mixIntoEventHash(UInt64(call.status) &+ call.index << 10)
        traceEvent("Consul client \(number) gets \(call.status) at \(call.index): \(call.body)")
        if chance(50) { wakeConsulClient(number, at: now + 1 + consul.requests.random.below(300)) }
        learn(from: call, client)
    }

    private func learn(from call: ConsulCall, _ client: ConsulClient) {
        switch call.request {
        case .read(let subject, _, _, _) where call.index > 0:
            client.indexes[subject] = call.index
            for entry in call.document.messages(-1, "all") {
                consul.requests.indexes[entry.text("Key")] = UInt64(clamping: entry.number(-1, "ModifyIndex"))
            }
            client.isDone = subject == .key(ClusterSimulation.lastKey) && call.status == 200
        case .createSession where call.status == 200:
            consul.requests.sessions += call.document.messages(-1, "all").compactMap {
                ConsulSessionID(uuid: $0.text("ID"))
            }
        case .steps where call.body.contains("feature level") && mustServeSince != nil:
            // The level rises only once every member has been heard from.
            for client in consul.clients where healing?.quorum.count != members.count { client.isDone = true }
        case .steps(let steps, _): client.isDone = steps[0].name == ClusterSimulation.lastKey && call.status == 200
        default: break
        }
    }
}
