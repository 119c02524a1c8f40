import ConcordBytes
import ConcordModel
import ConcordScripted
import ConcordState

// Rules of locks, leases and topics that drawn commands seldom meet.
extension StateScenario {
    func checkLocks() throws {
        let (holder, first, second) = (try grant(), try grant(), try grant())
        for lease in [holder, first, second] { try must(acquire("/l", lease)) }
        let waits = [first, second].map { LockWait(lock: path("/l"), lease: $0, deadline: 1000) }
        try expect([999, 1000].map { state.overdueWaits(clock: $0, limit: 9) }, [[], waits], "the overdue waits")
        try checkReplay(of: acquire("/l", try grant(), wait: 0))

        for operation in [put("/n", 0, .lease(holder)), register(instance("s"), lease: holder)] { try must(operation) }
        let view = state.leaseView(holder, withOwned: true)
        let isComplete =
            view?.nodes == [path("/n")] && view?.locks == [path("/l")] && view?.instances == [instance("s")]
        try require(isComplete, "a lease is shown as \(view as Any)")
        for ttl in [9000, 2000] as [UInt64] {
            try must(.lease(.evict(holder, ttlMilliseconds: ttl)))
            try expect(state.leaseView(holder)?.ttlMilliseconds, min(ttl, 5000), "the TTL of an evicted lease")
        }
        try must(.pathGuard(.set(path("/n"), lock: path("/l"))))
        try expect(try refuses(deleteTree("/n"), .guarded).lock, path("/l"), "the lock of a guard")

        try beginJudging()
        try judge(Command(operation: .lease(.expire([holder, first, second]))))
        let loaded = try reloaded()
        try require(loaded.hasChanged(.lock(path("/l")), since: Revision(holder.rawValue)), "a release was forgotten")
    }

    func checkTopics() throws {
        let (topic, size) = (path("/q"), 2 + below(9))
        let longest = [Key.separator] + filler(255)
        for name in [[Key.separator], longest + [1]] { try refuses(.topic(.publish(Key(name), [])), .invalidRequest) }
        try must(.topic(.publish(Key(longest), [])))
        let retain = Operation.topic(.retain(topic, RetentionPolicy(bytes: UInt64(size))))
        try checkQuotas(retain)
        try must(retain)
        try refuses(.topic(.publish(topic, filler(size + 1))), .messageTooLarge, UInt64(size))
        for count in [size, 0, 0] { try must(.topic(.publish(topic, filler(count)))) }
        for (bytesMax, count) in [(size, 1), (size + 1, 3)] {
            let answer = state.answer(
                .topic(.messages(TopicRead(topic: topic, from: .oldest, limit: 9, bytesMax: bytesMax))))
            guard case .topic(.page(let page)) = answer else { throw Violation("\(answer)") }
            try expect(page.messages.count, count, "the messages in \(bytesMax) bytes")
        }
    }
}
