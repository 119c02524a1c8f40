import ConcordBytes
import ConcordGateway
import ConcordReference

/// A client that speaks one protocol, in bytes. It decides what to ask. The simulation decides when, at which member,
/// and how its connections behave.
protocol WireClient: AnyObject {
    /// Whether it wants a connection and a turn.
    var isReady: Bool { get }
    /// Whether it has got all that it wants of the healed cluster.
    var hasFinished: Bool { get }

    func connect(to member: SimulatedMember, _ ingress: MemberIngress, from address: String) -> (Conversation, Channel)
    /// Writes requests to the link's conversation.
    func act(on link: WireLink)
    /// Takes the output of the link's channel.
    /// - Returns: whether the client has stopped waiting.
    func read(on link: WireLink) -> Bool
    /// The chance that it leaves at this beat, or `nil` if it neither leaves nor stalls.
    func impatience(on link: WireLink) -> UInt64?
    /// When the request was sent whose answer it waits for, unless its protocol has no answer for a stop.
    func awaitedRequest(on link: WireLink) -> UInt64?
    /// The client will send nothing more on its link.
    func leave()
}

/// A client with its schedule and its connection.
final class WireSeat {
    let name: String
    let client: any WireClient
    var link: WireLink?
    var wakeAt: UInt64 = 0
    var hasLeft = false
    var isDone = false

    init(_ client: any WireClient, name: String) {
        self.client = client
        self.name = name
    }
}

/// A connection between a client and one process of a member.
final class WireLink {
    unowned let seat: WireSeat
    let conversation: Conversation
    let channel: Channel
    let member: SimulatedMember
    let process: UInt64
    var stalledUntil: UInt64 = 0
    /// Whether its socket takes only a part of the output while the faults last, and what it has last left behind.
    var isNarrow = false
    var withheldBytes = 0
    /// Whether the last part came from a front end of HTTP/1.1. etcd's takes its connections over from there.
    var speaksHTTP1 = false
    /// What the client awaited when the member began to stop.
    var owedRequest: UInt64?

    init(_ seat: WireSeat, _ conversation: Conversation, _ channel: Channel, to member: SimulatedMember) {
        self.seat = seat
        self.conversation = conversation
        self.channel = channel
        self.member = member
        process = member.process
    }

    func send(_ bytes: inout ByteQueue) { conversation.output += bytes.take(bytes.count) }
}
