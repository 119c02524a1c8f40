internal import ConcordAPI
internal import ConcordGateway
internal import ConcordModel
internal import ConcordState

/// The way by which calls arrive and their responses leave.
protocol EtcdConnection: AnyObject {
    var frontEnd: EtcdFrontEnd { get }
    var channel: Channel { get }
    var ledger: CallLedger { get }
    var isScheduled: Bool { get set }
    var responseBytesMax: Int { get }

    /// Starts the calls that have arrived, and writes what can be sent.
    func run(_ state: StateMachine)
    /// The call has new output, or has ended.
    func respond(to call: EtcdCall)
    /// The call may take further messages.
    func resume(_ call: EtcdCall)
    func didSend()
    /// Enforces the timeouts, within the front end's `sweepSteps`. Returns false if a later turn must go on.
    func sweep() -> Bool
    /// Ends the calls that could last, and the connection after the others. The next sweep ends those beyond `sweepSteps`.
    func stop()
    /// The channel is gone, or belongs to another front end.
    func close()
}

/// Reads the tokens of one connection. It remembers the last one, to avoid hashing it for every call.
struct CredentialReader {
    private var known: (text: [UInt8], principal: Principal)?

    /// - Parameter text: a token, bare as etcd's clients send it or after `Bearer`. Other schemes are meant for a proxy.
    mutating func principal(showing text: ArraySlice<UInt8>?, on channel: Channel, _ gateway: Gateway) -> Principal {
        if channel.origin.isAdmin { return .local }
        guard let text, !text.isEmpty else { return gateway.caller(channel.certificate, onPort: "etcd", asEtcd: true) }
        if let known, text.equalsInConstantTime(known.text) { return known.principal }
        var token = text
        if let space = text.firstIndex(of: 0x20) {
            guard text[..<space].map({ $0 | 0x20 }).elementsEqual("bearer".utf8) else {
                return principal(showing: nil, on: channel, gateway)
            }
            token = text[space...].drop { $0 == 0x20 }
        }
        let principal = TokenText.principal(of: token)
        if principal.kind == .token { known = (Array(text), principal) }
        return principal
    }
}
