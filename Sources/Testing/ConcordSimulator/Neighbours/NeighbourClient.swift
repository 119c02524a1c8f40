import ConcordBytes
import ConcordFrontEnds
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReference
import ConcordScripted

/// A request in one of the four protocols.
enum NeighbourRequest {
    case http([UInt8], isConsul: Bool = false)
    case etcd(String, WireMessage)
    case zooKeeper(type: Int, [UInt8])

    /// - Parameter line: the method and the target.
    init(_ line: String, value: [UInt8] = [], header: String? = nil, isConsul: Bool = false) {
        let fields = ["Host: 10.0.0.2", "Content-Length: \(value.count)", header].compactMap(\.self)
        let head = "\(line) HTTP/1.1\r\n" + fields.joined(separator: "\r\n") + "\r\n\r\n"
        self = .http(Array(head.utf8) + value, isConsul: isConsul)
    }

    init(_ line: String, _ document: JSON, header: String? = nil, isConsul: Bool = false) {
        self.init(line, value: Array(document.description.utf8), header: header, isConsul: isConsul)
    }
}

/// One connection of a token, which its certificate names. It carries one request at a time.
final class NeighbourClient {
    struct Answer {
        /// `nil` after a success.
        var failure: String?
        var body: [UInt8] = []
        var message: WireMessage?

        var document: JSON? { JSON(parsing: body[...]) }
    }

    let member: SimulatedMember
    /// Sees the bytes that arrive.
    var tap: (([UInt8]) -> Void)?
    /// Whether the client leaves its answers unread.
    var isDeaf = false
    private unowned let neighbourhood: Neighbourhood
    /// `nil` on the admin socket.
    private let token: String?
    private var connection: WireConnection?
    private var pending: (request: NeighbourRequest, finish: (Answer) -> Void)?
    private var requestsCount = 0
    private var message: WireMessage?
    private var wasConsul = false
    private var hasSession = false

    init(_ token: String?, at member: SimulatedMember, in neighbourhood: Neighbourhood) {
        self.token = token
        self.member = member
        self.neighbourhood = neighbourhood
    }

    /// - Parameter patience: the microseconds after which the client gives up, and closes its connection.
    func ask(_ request: NeighbourRequest, patience: UInt64, then finish: @escaping (Answer) -> Void) {
        neighbourhood.simulation.openTurn(of: member)
        let isConsul = if case .http(_, true) = request { true } else { false }
        if exchange(&wasConsul, with: isConsul) != isConsul || connection?.channel.stage != .open {
            connect(for: request)
        }
        requestsCount += 1
        pending = (request, finish)
        switch request {
        case .http(let bytes, _): connection?.inFlight.append(bytes)
        case .etcd(let method, let message): _ = connection?.call(("etcdserverpb." + method, ""), [message])
        case .zooKeeper(let type, let body):
            connection?.inFlight.append(
                JuteCoding.buffer(JuteCoding.int(type == 11 ? -2 : 1) + JuteCoding.int(type) + body))
        }
        transmit()
        neighbourhood.after(patience) { [self, number = requestsCount] in
            guard number == requestsCount, pending != nil else { return }
            answer(Answer(failure: "no answer within \(patience / 1000) ms"))
            close()
        }
    }

    func close() {
        pending = nil
        guard let channel = connection.take()?.channel else { return }
        neighbourhood.clients[ObjectIdentifier(channel)] = nil
        neighbourhood.simulation.openTurn(of: member)
        if channel.stage != .closed { member.ingress?.port.gateway.close(channel) }
    }

    private func connect(for request: NeighbourRequest) {
        close()
        guard let ingress = member.ingress else { return }
        var frontEnd: any FrontEnd = ingress.frontEnds.http
        var (greeting, isGRPC) = ([UInt8](), false)
        switch request {
        case .http(_, let isConsul): if isConsul { frontEnd = ingress.frontEnds.consul }
        case .etcd: isGRPC = true
        case .zooKeeper:
            frontEnd = ingress.frontEnds.zooKeeper
            let zeros = [UInt8](repeating: 0, count: 16)
            let head = zeros.prefix(12) + JuteCoding.int(neighbourhood.sessionSeconds * 1000) + zeros.prefix(8)
            greeting = JuteCoding.buffer(Array(head) + JuteCoding.buffer(zeros))
        }
        // All share one address, as behind a proxy.
        let channel = ingress.port.connect(
            to: frontEnd, from: Channel.Origin(address: "10.2.0.1", isAdmin: token == nil))
        if let token { channel.certificate = Principal(certificate: Array(token.utf8)) }
        connection = WireConnection(channel, speaksJSON: !isGRPC)
        connection?.inFlight.append(greeting)
        hasSession = false
        neighbourhood.clients[ObjectIdentifier(channel)] = self
    }

    private func transmit() {
        guard let connection, !connection.inFlight.isEmpty, connection.channel.stage == .open else { return }
        guard connection.channel.wantsInput else { return neighbourhood.after(10_000, transmit) }
        neighbourhood.simulation.openTurn(of: member)
        member.ingress?.port.receive(connection.inFlight.take(connection.inFlight.count), on: connection.channel)
        member.ingress?.port.gateway.markDirty(connection.channel)
    }

    /// Takes the output of the channel.
    func read() {
        guard let connection, case let channel = connection.channel, !channel.output.isEmpty, !isDeaf else { return }
        channel.lastSent = member.turnMilliseconds
        tap?(Array(channel.output.storage[channel.output.head...]))
        switch pending?.request {
        case nil: break
        case .http:
            guard let response = connection.readResponse() else { break }
            let text = "\(response.status) " + String(decoding: response.body.prefix(400), as: UTF8.self)
            answer(Answer(failure: response.status < 300 ? nil : text, body: response.body))
        case .etcd:
            for (_, event) in connection.read() {
                if case .message(let received) = event { message = received }
                guard case .end(let code, let text) = event else { continue }
                answer(Answer(failure: code == 0 ? nil : "\(code) \(text)", message: message.take()))
            }
            neighbourhood.after(100, transmit)
        case .zooKeeper:
            while !channel.output.isEmpty {
                let packet = channel.output.take(JuteCoding.number(channel.output.take(4)[...]))
                // The first packet has the session, and the number -1 marks a notification.
                guard exchange(&hasSession, with: true), JuteCoding.number(packet[..<4]) != -1 else { continue }
                let error = JuteCoding.number(packet[12..<16])
                answer(Answer(failure: error == 0 ? nil : "error \(error)", body: Array(packet[16...])))
            }
        }
    }

    /// Whether the member has closed the connection.
    var isCutOff: Bool { connection.map { $0.channel.stage != .open } ?? false }

    private func answer(_ answer: Answer) {
        guard let finish = pending.take()?.finish else { return }
        neighbourhood.answersCount += 1
        neighbourhood.after(100) { finish(answer) }
    }
}
