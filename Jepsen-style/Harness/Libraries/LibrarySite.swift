import ConcordChecker
import Foundation
import Glibc
import Synchronization

/// One run of a library's program, with its standard input and output.
final class LibraryProcess: Sendable {
    let arguments: [String]
    let channel: LineChannel
    let process: MarkedProcess
    /// Set before the harness kills it.
    let isKilled = RunSignal()
    fileprivate let hasPrinted = RunSignal()

    fileprivate init(_ arguments: [String], _ channel: LineChannel, _ process: MarkedProcess) {
        self.arguments = arguments
        self.channel = channel
        self.process = process
    }

    /// - Returns: whether it was still running.
    @discardableResult
    func kill() -> Bool {
        isKilled.set()
        return process.signal(SIGKILL)
    }
}

/// The programs of a library in a run of keys, watches or services. Each sits in a numbered seat, which has a proxy of
/// its own and outlasts the program.
final class LibrarySite: Sendable {
    private struct Seat {
        let proxy: ClientProxy
        var program: LibraryProcess?
        /// The proxy's count when the program started; `nil` once the program has been told to end.
        var registrationsBefore: Int?
        /// How many faults turn the seat away.
        var refusalsCount = 0
        var strikesBegun = 0
        var strikesEnded = 0
    }

    private struct State {
        var seats: [Int: Seat] = [:]
        var startsCount = 0
        var isOver = false
        var failure: String?
        var problem: String?
    }

    static let probedKey = "/probe"
    /// A call has a deadline of 10 s, and faults may stop its program for a while.
    private static let answerTime = Duration.seconds(60)

    /// Set once an instance has lost its lease. It is `nil` if the workload has no leases.
    let lapse: RunSignal?
    /// It is `nil` if the programs have neither TLS nor tokens.
    let access: LibraryAccess?
    let deadlines = CallerDeadlines()
    /// No client has this seat, so a fault may use it.
    let spareSeat: Int
    private let command: [String]
    private let ports: [UInt16]
    private let seed: UInt64
    private let recorder: HistoryRecorder
    private let directory: String
    private let log: FileHandle
    private let state = Mutex(State())

    init(
        _ options: RunOptions, library: String, access: LibraryAccess?, cluster: LocalCluster,
        recorder: HistoryRecorder, directory: String
    )
        throws
    {
        // A program that exits must cause a write error instead of ending the harness.
        signal(SIGPIPE, SIG_IGN)
        lapse = options.workload == "library-service" ? RunSignal() : nil
        command = try LibraryCommand.make(library, in: directory)
        ports = cluster.addresses.map(\.clientPort)
        seed = options.seed
        spareSeat = 2 * options.clientsCount
        self.access = access
        self.recorder = recorder
        self.directory = directory
        log = try LocalCluster.appending("\(directory)/library.log")
    }

    /// The first way in which a program has let its user down, without breaking the protocol.
    var problems: [String] { state.withLock { $0.problem.map { [$0] } ?? [] } }

    /// Whether the run is decided already, so that nothing is worth waiting for.
    var isBroken: Bool { state.withLock { $0.failure != nil || $0.problem != nil } }

    /// Checks that the program works at all, so that a mistake in it is not taken for a violation.
    func requireWorkingProgram() throws {
        let read = HistoryValue.object(["f": .text("read"), "key": .text(Self.probedKey), "value": .null])
        let program = start(["client"], in: 0)
        let answer = program.map { ask(read, of: $0) }
        program?.kill()
        state.withLock { state in
            state.seats.removeValue(forKey: 0)?.proxy.stop()
            state.problem = nil
        }
        guard answer?.value == nil else { return }
        let reason = state.withLock { $0.failure.take() } ?? "the library's program could not read a key"
        throw RunError("\(reason); see \(directory)/library.log")
    }

    /// - Returns: `nil` if the run is over or broken, or if the seat is being refused.
    func start(_ arguments: [String], in seat: Int) -> LibraryProcess? {
        state.withLock { state in
            guard !state.isOver, state.failure == nil, state.problem == nil else { return nil }
            guard state.seats[seat]?.refusalsCount ?? 0 == 0 else { return nil }
            state.startsCount += 1
            var random = RunRandom(seed: seed, stream: UInt64(3000 + state.startsCount))
            do {
                let proxy = try state.seats[seat]?.proxy ?? ClientProxy(to: ports, random, tls: access?.tls)
                if state.seats[seat] == nil { state.seats[seat] = Seat(proxy: proxy) }
                let channel = LineChannel()
                let process = try MarkedProcess(
                    command + arguments, mark: "\(directory)/\(state.startsCount).library",
                    ports: proxy.ports.shuffled(using: &random), credentials: access?.environment(of: seat),
                    directory: directory, streams: .lines(channel),
                    log: log)
                state.seats[seat]?.program = LibraryProcess(arguments, channel, process)
                state.seats[seat]?.registrationsBefore = proxy.counts.registrations
                return state.seats[seat]?.program
            } catch {
                state.failure = "the library's program could not be started: \(error)"
                return nil
            }
        }
    }

    /// Reads a program's next line. Only the harness may end a program that is read this way.
    func receive(from program: LibraryProcess, within time: Duration) -> LineChannel.Reading {
        do {
            let reading = try program.channel.receive(within: time)
            if reading == .end, !program.isKilled.isSet { report("exited by itself", of: program) }
            if case .line = reading { program.hasPrinted.set() }
            return reading
        } catch {
            reject(Array("\(error)".utf8), of: program)
            return .end
        }
    }

    /// Sends a request to the command `client`, and waits for its answer.
    func ask(_ request: HistoryValue, of program: LibraryProcess) -> WorkloadClient.Completion {
        _ = program.channel.send(request.json)
        switch receive(from: program, within: Self.answerTime) {
        case .line(let line):
            if let completion = (try? HistoryValue(json: line)).flatMap(WorkloadClient.Completion.init(answer:)) {
                return completion
            }
            reject(line, of: program)
        case .silence: report("did not answer within \(Self.answerTime)", of: program)
        case .end: break
        }
        program.kill()
        return .info("the program has ended")
    }

    /// Closes the input of a seat's program, unless the seat is being refused.
    /// - Returns: whether it did.
    func endInput(in seat: Int) -> Bool {
        state.withLock { state in
            guard state.seats[seat]?.refusalsCount == 0 else { return false }
            state.seats[seat]?.registrationsBefore = nil
            state.seats[seat]?.program?.channel.closeInput()
            return true
        }
    }

    /// Makes the run inconclusive, because a line breaks the protocol.
    func reject(_ line: [UInt8], of program: LibraryProcess) {
        let text = String(decoding: line.prefix(200), as: UTF8.self)
        state.withLock { $0.failure = $0.failure ?? "the library's '\(program.arguments[0])' printed '\(text)'" }
    }

    private func report(_ deed: String, of program: LibraryProcess) {
        let problem = "the library's '\(program.arguments.shellLine)' \(deed); see \(directory)/library.log"
        state.withLock { if !$0.isOver { $0.problem = $0.problem ?? problem } }
    }

    /// Kills all programs and completes the history.
    /// - Returns: what makes the run inconclusive.
    @discardableResult
    func end() -> [String] {
        state.withLock { state in
            if !exchange(&state.isOver, with: true) {
                if !MarkedProcess.killAll(in: directory) { state.failure = "some programs could not be killed" }
                for seat in state.seats.values { seat.proxy.stop() }
                recorder.noteFaults()
                LibraryCommand.removeFiles(in: directory)
            }
            return state.failure.map { [$0] } ?? []
        }
    }

    // MARK: Faults

    var seats: [Int] { state.withLock { $0.seats.keys.sorted() } }

    func proxy(of seat: Int) -> ClientProxy? { state.withLock { $0.seats[seat]?.proxy } }

    func program(in seat: Int) -> LibraryProcess? { state.withLock { $0.seats[seat]?.program } }

    /// Called before a fault hits these seats, and again after it is healed.
    func noteStrike(on seats: [Int], hasEnded: Bool) {
        state.withLock { state in
            for seat in seats {
                if hasEnded { state.seats[seat]?.strikesEnded += 1 } else { state.seats[seat]?.strikesBegun += 1 }
            }
        }
    }

    func hasWorked(_ seat: Int) -> Bool { state.withLock { Self.hasWorked($0.seats[seat]) } }

    /// A program that registers prints nothing, so its proxy tells.
    private static func hasWorked(_ seat: Seat?) -> Bool {
        guard let seat, let program = seat.program, let before = seat.registrationsBefore, !program.isKilled.isSet
        else { return false }
        return program.hasPrinted.isSet || seat.proxy.counts.registrations > before
    }

    /// Begins a strike on those of the clients' seats whose program has worked. Until `endRefusal`, no program there
    /// starts or is told to end.
    /// - Returns: those seats.
    func beginRefusal(of wanted: [Int]) -> [Int] {
        let seats = state.withLock { state in
            let seats = wanted.filter { $0 != spareSeat && Self.hasWorked(state.seats[$0]) }
            for seat in seats { state.seats[seat]?.refusalsCount += 1 }
            return seats
        }
        noteStrike(on: seats, hasEnded: false)
        return seats
    }

    func endRefusal(of seats: [Int]) {
        state.withLock { state in for seat in seats { state.seats[seat]?.refusalsCount -= 1 } }
        noteStrike(on: seats, hasEnded: true)
    }

    /// Numbers the periods in which no fault hits a seat; `nil` during one.
    func calmPeriod(of seat: Int) -> Int? {
        state.withLock { $0.seats[seat].flatMap { $0.strikesBegun == $0.strikesEnded ? $0.strikesEnded : nil } }
    }
}
