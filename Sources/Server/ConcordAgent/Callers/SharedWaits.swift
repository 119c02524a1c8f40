internal import ConcordAgentCore
internal import ConcordBytes
internal import ConcordGateway
internal import ConcordHTTP
internal import ConcordText

/// Carries out the rounds of each `SharedWait`.
final class SharedWaits {
    /// Sends the callers' request with this time to wait.
    typealias Ask = (_ milliseconds: UInt64, _ isWanted: @escaping () -> Bool, _ finish: @escaping MemberAnswer.Finish)
        -> Void

    private struct Caller {
        let isWanted: () -> Bool
        let finish: MemberAnswer.Finish
    }

    private final class Group {
        let key: [UInt8]
        let ask: Ask
        var wait: SharedWait<Caller>
        var timer: AgentEvents.TimerID = 0

        init(_ key: [UInt8], milliseconds: UInt64, ask: @escaping Ask) {
            self.key = key
            self.ask = ask
            wait = SharedWait(milliseconds: milliseconds)
        }
    }

    private let events: AgentEvents
    /// Each has callers, and a request in progress.
    private var groups: [[UInt8]: Group] = [:]

    init(_ events: AgentEvents) { self.events = events }

    /// - Parameter key: is equal only for callers that may get each other's answers.
    func join(
        _ key: [UInt8], milliseconds: UInt64, while isWanted: @escaping () -> Bool,
        then finish: @escaping MemberAnswer.Finish, ask: @escaping Ask
    ) {
        let (caller, now) = (Caller(isWanted: isWanted, finish: finish), events.now)
        if let group = groups[key] { return group.wait.add(caller, now: now) }
        let group = Group(key, milliseconds: milliseconds, ask: ask)
        groups[key] = group
        group.wait.add(caller, now: now)
        group.timer = events.poll { [self] in
            let gone = group.wait.remove { !$0.isWanted() }
            if group.wait.isEmpty { end(group) }
            for caller in gone { caller.finish(.failure(.abandoned)) }
        }
        beginRound(of: group, now: now)
    }

    private func end(_ group: Group) {
        events.cancel(group.timer)
        if groups[group.key] === group { groups[group.key] = nil }
    }

    private func beginRound(of group: Group, now: UInt64) {
        guard let milliseconds = group.wait.beginRound(now: now) else { return end(group) }
        // Once the answer has begun, only those who take it keep it coming.
        var takers: [SharedWait<Caller>.Waiter]?
        let isWanted = { takers?.contains { $0.caller.isWanted() } ?? !group.wait.isEmpty }
        group.ask(milliseconds, isWanted) { [self] result in
            var chosen = group.wait.endRound(now: events.now)
            var others: [SharedWait<Caller>.Waiter] = []
            if case .success(.begun(let head, _)) = result, !head.isSmall, chosen.count > 1 {
                // The agent does not hold a large answer, and each caller reads at its own pace.
                others = Array(chosen.dropFirst())
                chosen = [chosen[0]]
            }
            takers = chosen
            beginRound(of: group, now: events.now)
            SharedWaits.give(result, to: chosen.map(\.caller))
            for (caller, deadline) in others {
                group.ask(max(deadline - min(deadline, events.now), 1), caller.isWanted, caller.finish)
            }
        }
    }

    private static func give(_ result: Result<MemberAnswer, LinkFailure>, to callers: [Caller]) {
        guard case .success(.begun(let head, let exchange)) = result, callers.count != 1 else {
            for caller in callers { caller.finish(result) }
            return
        }
        guard !callers.isEmpty else { return exchange.cancel() }
        exchange.readWhole(after: head) { give($0.map(MemberAnswer.whole), to: callers) }
    }
}

extension HTTPResponse {
    fileprivate var isSmall: Bool {
        let length = headers.first("content-length").flatMap(DecimalDigits.number)
        return status == 304 || length ?? .max <= AgentLimits.sharedBytesMax
    }
}
