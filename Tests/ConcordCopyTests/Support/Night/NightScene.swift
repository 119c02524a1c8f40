import ConcordCopy

enum MoveSide { case source, target }

/// What a program asks of a service. There is one lock, and a session is a lease in etcd.
enum ProgramRequest: Sendable {
    case put(String, String)
    case delete(String)
    case open(session: Int64, seconds: UInt64)
    case lock(session: Int64)
    case renew(session: Int64)
    case close(session: Int64)
}

enum ProgramAnswer {
    case done
    /// Nothing has happened. For a renewal, the session is gone.
    case refused
    case unknown
}

/// One kind of move, with the models of both sides.
protocol NightScene: ModelWorld {
    func server(on side: MoveSide) -> ModelServer
    /// Returns the programs' keys and values.
    func contents(of side: MoveSide) -> [String: String]
    /// Assembles a new run as the command does.
    func makeCopier() -> any CopyProcess
    /// Does what the command does before it starts a copier.
    /// - Returns: whether the source has had no late write, or `nil` unless the move has finished before.
    func examineFinishedMove() throws(CopyFailure) -> Bool?
    /// Serves a request at once, without an agent.
    func perform(_ request: ProgramRequest, on side: MoveSide) -> ProgramAnswer
    /// - Parameter side: the one that the program is configured for.
    func send(_ request: ProgramRequest, from program: Int, to side: MoveSide, then: @escaping (ProgramAnswer) -> Void)
    /// Tells that a program's machine no longer belongs to the source.
    func noteDeparture(of program: Int)
}

extension NightScene {
    func send(_ request: ProgramRequest, from program: Int, to side: MoveSide, then: @escaping (ProgramAnswer) -> Void)
    {
        then(perform(request, on: side))
    }

    func noteDeparture(of program: Int) {}
}
