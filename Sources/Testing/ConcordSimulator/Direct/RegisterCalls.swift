import ConcordChecker
import ConcordModel

/// The reads and writes of the registers, a few keys that only direct requests touch. `ConcordChecker` judges them, as a
/// second opinion beside the models.
struct RegisterCalls {
    /// A request. It is sent once, so without a response its outcome is unknown.
    struct Call {
        let key: Key
        /// The value to write, or `nil` for a read.
        let value: [UInt8]?
        let sentAt: UInt64
        fileprivate let position: Int
        fileprivate var answer: (node: Node?, revision: Revision, position: Int, time: UInt64)?
        fileprivate var hasFailed = false
    }

    private(set) var calls: [Call] = []
    private var eventsCount = 0

    /// - Returns: the call's number.
    mutating func begin(_ key: Key, value: [UInt8]?, at time: UInt64) -> Int {
        eventsCount += 1
        calls.append(Call(key: key, value: value, sentAt: time, position: eventsCount))
        return calls.count - 1
    }

    mutating func answer(_ call: Int, with node: Node?, _ revision: Revision, at time: UInt64) {
        eventsCount += 1
        calls[call].answer = (node, revision, eventsCount, time)
    }

    /// The call has had no effect, and never will.
    mutating func fail(_ call: Int) { calls[call].hasFailed = true }

    /// Returns the history and the log for the model `tree` of docs/reference/histories.md. That model explains every
    /// revision, so only those that wrote a register are counted.
    func recorded(with writes: [(revision: Revision, put: PutOperation)]) -> ([RecordedOperation], [CommittedOperation])
    {
        func number(_ revision: Revision) -> Int64 { Int64(writes.count { $0.revision <= revision }) }
        func result(_ node: Node?, isRead: Bool) -> HistoryValue {
            guard let node else { return Self.map(["refused": .text("not_found")]) }
            return Self.map([
                "value": isRead ? Self.text(node.value) : nil, "version": .int(Int64(node.version)),
                "created": .int(number(node.createRevision)), "modified": .int(number(node.modifyRevision)),
            ])
        }
        let history = calls.filter { !$0.hasFailed && ($0.answer != nil || $0.value != nil) }.map { call in
            let (answer, isRead) = (call.answer, call.value == nil)
            return RecordedOperation(
                process: .int(Int64(call.position)), function: isRead ? "get" : "put", key: .text(call.key.text),
                argument: isRead ? .null : Self.map(["value": Self.text(call.value)]),
                result: answer.map { result($0.node, isRead: isRead) } ?? .null,
                outcome: answer == nil ? .unknown : .ok,
                invoked: call.position, returned: answer?.position ?? .max, invokedTime: Int64(call.sentAt) * 1000,
                returnedTime: answer.map { Int64($0.time) * 1000 }, revision: answer.map { number($0.revision) })
        }
        let log = writes.map { revision, put in
            CommittedOperation(
                revision: number(revision), function: "put", key: .text(put.key.text),
                argument: Self.map(["value": Self.text(put.value)]))
        }
        return (history, log)
    }

    private static func text(_ value: [UInt8]?) -> HistoryValue {
        value.map { .text(String(decoding: $0, as: UTF8.self)) } ?? .null
    }

    private static func map(_ fields: [String: HistoryValue?]) -> HistoryValue {
        .map(Dictionary(uniqueKeysWithValues: fields.compactMap { name, value in value.map { (.text(name), $0) } }))
    }
}

extension Key {
    static func register(_ number: UInt64) -> Key { Key(text: "/\(number)") }

    var isRegister: Bool { bytes.count == 2 && (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(bytes[1]) }
}
