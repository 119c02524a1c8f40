internal import ConcordGateway
internal import ConcordState

/// The way by which calls arrive and their responses leave.
protocol EtcdConnection: AnyObject {
    var frontEnd: EtcdFrontEnd { get }
    var channel: Channel { get }
    var ledger: CallLedger { get }
    var isScheduled: Bool { get set }
    var responseBytesMax: Int { get }
    /// The most memory that a response takes on its way out.
    func peakBytes(of response: Response) -> Int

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
