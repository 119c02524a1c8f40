package import ConcordChecker
import Foundation
import Synchronization

/// Writes the history as it happens. An invocation is written before its request is sent, and a completion after its
/// answer arrived, so the order of the lines never contradicts real time.
package final class HistoryRecorder: Sendable {
    package struct Counts: Equatable, Sendable {
        package var ok = 0
        package var failed = 0
        package var unknown = 0
        package var deliveries = 0
        /// The acknowledged changes, which are what a fault puts at stake.
        package var changes = 0
        /// The number of faults injected, by nemesis name.
        package var faults: [String: Int] = [:]
    }

    private struct State {
        var counts = Counts()
        var faults: [FaultRecord] = []
        var strikesBegun = 0
        var strikesEnded = 0
        var struckMember: Int?
        var aimedMember: Int?
        var text = ""
        /// Whether a write failed. A history truncated by a full disk must not pass as valid.
        var isBroken = false
    }

    private static let bufferBytes = 1 << 16
    private let file: FileHandle
    private let start = ContinuousClock.now
    private let state = Mutex(State())

    package init(path: String) throws {
        guard FileManager.default.createFile(atPath: path, contents: nil) else {
            throw RunError("cannot create \(path)")
        }
        file = try FileHandle(forWritingTo: URL(fileURLWithPath: path))
    }

    package var counts: Counts { state.withLock { $0.counts } }

    /// Nanoseconds since the start of the run, including time that the machine was suspended.
    var time: Int64 { Int64((ContinuousClock.now - start) / .nanoseconds(1)) }

    /// An event without a time gets the current one.
    package func record(_ event: HistoryEvent) { state.withLock { append(event, &$0) } }

    /// Records events with no other between them.
    func record(_ events: [HistoryEvent]) {
        state.withLock { state in for event in events { append(event, &state) } }
    }

    private func append(_ event: HistoryEvent, _ state: inout State) {
        var event = event
        event.time = event.time ?? time
        state.text += event.line
        switch event.kind {
        case .invoke: break
        case .ok where RecordedOperation.deliveryFunctions.contains(event.function): state.counts.deliveries += 1
        case .ok:
            state.counts.ok += 1
            if event.isChange { state.counts.changes += 1 }
        case .fail: state.counts.failed += 1
        case .info: state.counts.unknown += 1
        }
        if state.text.utf8.count >= Self.bufferBytes { flush(&state) }
    }

    /// Records a nemesis event, which checkers ignore.
    package func record(fault: String, _ details: HistoryValue, isCounted: Bool) {
        state.withLock { state in
            var event = HistoryEvent(.info, process: .text("nemesis"), fault, details)
            event.time = time
            state.text += event.line
            if isCounted { state.counts.faults[fault, default: 0] += 1 }
        }
    }

    func record(healed fault: FaultRecord) {
        record(fault: "\(fault.name)-healed", fault.effect.map(HistoryValue.text) ?? .null, isCounted: false)
        add(fault)
    }

    /// Adds a fault whose end is in the history already.
    func add(_ fault: FaultRecord) { state.withLock { $0.faults.append(fault) } }

    /// Records something that is over, as an operation that a checker can read.
    func note(_ function: String, _ argument: HistoryValue, key: String? = nil, from start: Int64, to end: Int64?) {
        let process = HistoryValue.text(function)
        let key = key.map { HistoryValue.text($0) }
        record([
            HistoryEvent(.invoke, process: process, function, argument, key: key, time: start),
            HistoryEvent(.ok, process: process, function, key: key, time: end ?? time),
        ])
    }

    /// Repeats the healed faults as operations, for checkers that ask whether a run has reached its case.
    func noteFaults() {
        for fault in faults { note("fault", .object(["name": .text(fault.name)]), from: fault.start, to: fault.end) }
    }

    /// Called before a nemesis strikes, and again after it has healed its fault.
    func noteStrike(hasEnded: Bool) {
        state.withLock { if hasEnded { $0.strikesEnded += 1 } else { $0.strikesBegun += 1 } }
    }

    /// Waits until a change is acknowledged, since a fault that has nothing to destroy would prove nothing.
    /// - Parameter isOver: whether the time for faults has passed. Slow clients get five more seconds then.
    func waitForStake(isOver: () -> Bool) throws {
        while counts.changes == 0, !isOver() { Thread.sleep(forTimeInterval: 0.05) }
        guard !eventually(within: .seconds(5), { counts.changes > 0 }) else { return }
        throw RunError("nothing was at stake, because no change had been acknowledged")
    }

    /// The first member that the latest fault has hit. It lags during the fault, and for a while afterwards.
    var struckMember: Int? {
        get { state.withLock { $0.struckMember } }
        set { state.withLock { $0.struckMember = newValue } }
    }

    /// The member to which a fault wants most requests sent, even if it has just failed to respond.
    var aimedMember: Int? {
        get { state.withLock { $0.aimedMember } }
        set { state.withLock { $0.aimedMember = newValue } }
    }

    /// Numbers the periods without a fault; `nil` during one.
    var calmPeriod: Int? { state.withLock { $0.strikesBegun == $0.strikesEnded ? $0.strikesEnded : nil } }

    var faults: [FaultRecord] { state.withLock { $0.faults.sorted { $0.start < $1.start } } }

    /// Flushes the buffer and returns whether the whole history was written.
    package func finish() -> Bool {
        state.withLock { state in
            flush(&state)
            return !state.isBroken
        }
    }

    private func flush(_ state: inout State) {
        do { try file.write(contentsOf: Data(state.text.utf8)) } catch { state.isBroken = true }
        state.text = ""
    }
}

extension HistoryEvent {
    private static let changingFunctions: Set = [
        "write", "add", "enqueue", "put", "create-sequential", "acquire", "fenced-write", "publish", "register",
        "session-create", "node-create", "token-change", "run-start",
    ]

    /// Whether this `ok` acknowledges something that the workload's checker would miss if it were lost.
    fileprivate var isChange: Bool {
        switch function {
        case "cas": value == .bool(true)
        case "txn": value.list?.contains { $0.list?.first == .text("append") } == true
        default: Self.changingFunctions.contains(function) && value["refused"] == nil
        }
    }

    /// The event as a JSON line in the format of docs/reference/histories.md.
    fileprivate var line: String {
        var text =
            "{\"type\":\"\(kind.rawValue)\",\"process\":\(process.json),\"f\":\(HistoryValue.text(function).json)"
        if let key { text += ",\"key\":\(key.json)" }
        text += ",\"value\":\(value.json)"
        if let time { text += ",\"time\":\(time)" }
        if let revision { text += ",\"revision\":\(revision)" }
        if let member { text += ",\"member\":\(HistoryValue.text(member).json)" }
        if let error { text += ",\"error\":\(error.json)" }
        return text + "}\n"
    }
}

/// The reason why a run could not start or finish.
package struct RunError: Error, CustomStringConvertible {
    package let description: String

    package init(_ description: String) { self.description = description }
}
