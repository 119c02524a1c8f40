import ConcordModel
import ConcordState
import Testing

@Suite struct TopicTests {
    @Test func `retention by count and by size evicts the oldest messages, and readers are told`() throws {
        var machine = StateMachine.withLeases
        machine.retain(RetentionPolicy(messages: 3, bytes: 10))
        machine.publish(to: "/t2")
        let kept = [1, 1, 1, 1, 8, 2, 11, 10].map { bytes in
            machine.publish(bytes).code == .messageTooLarge ? "refused" : machine.read(.oldest)
        }
        #expect(kept == ["1>2", "1,2>3", "1,2,3>4", "2,3,4>5", "3,4,5>6", "5,6>7", "refused", "7>8"])
        machine = try machine.checkedCopy()
        #expect((6...9).map { machine.read(.offset($0)) } == ["compacted 7", "7>8", ">8", "future 8"])
        machine.retain(RetentionPolicy(bytes: 9))
        #expect(machine.read(.oldest) == ">8" && machine.read(.oldest, of: "/t2") == "1>2")
    }

    @Test func `removing many messages at once spares the topics with neighbouring names`() throws {
        var machine = StateMachine.withLeases
        for _ in 0..<500 {
            for topic in ["/s", "/t", "/t/a"] { machine.publish(to: topic) }
        }
        machine.retain(RetentionPolicy(messages: 200))
        #expect(try machine.checkedCopy().views.map(\.messagesCount) == [500, 200, 500])
        #expect(machine.read(.offset(300)) == "compacted 301")
        _ = machine.perform(.topic(.delete(Key(text: "/t"))))
        #expect(try machine.checkedCopy().views.map(\.messagesCount) == [500, 500])
    }

    @Test func `messages expire on the cluster clock, never early and a bounded number at a time`() throws {
        var machine = StateMachine.withLeases
        for _ in 0...StateLimits.messagesPerExpiryMax { machine.publish() }
        machine.beginEntry(epoch: .zero, clock: 1)
        machine.publish()
        machine.retain(RetentionPolicy(ageMilliseconds: 2000))
        machine = try machine.checkedCopy()
        let states = [1999, 2000, 2000, 3000].map { (clock: UInt64) in
            machine.beginEntry(epoch: .zero, clock: clock)
            _ = machine.perform(.topic(.expire))
            return [machine.views[0].messagesCount, machine.nextMessageDeadline]
        }
        #expect(states == [[502, 2000], [2, 2000], [1, 3000], [0, nil]])
    }

    @Test func `a topic made again starts above its revision, and only those who waited for it read on`() throws {
        var machine = StateMachine.withLeases
        var seen = [machine.read(.next)]
        machine.publish()
        _ = machine.perform(.topic(.delete(Key(text: "/t"))))
        seen += [machine.read(.offset(2)), machine.read(.next)]
        machine.publish(to: "/other")
        machine = try machine.checkedCopy()
        machine.publish()
        seen += [machine.read(.offset(2)), machine.read(.offset(4)), machine.read(.oldest, of: "/other")]
        #expect(seen == [">1", "deleted 4", ">4", "compacted 5", "5>6", "1>2"])
    }

    @Test func `after a restore offsets go on above the revision, and the gap is reported`() throws {
        var machine = StateMachine.withLeases
        machine.publish()
        machine.resetForNewCluster(revision: Revision(1000), epoch: Epoch(9), members: [])
        machine.publish()
        machine.publish(to: "/new")
        machine = try machine.checkedCopy()
        let seen = [1, 2, 1000, 1001].map { machine.read(.offset($0)) } + [machine.read(.offset(1), of: "/new")]
        #expect(seen == ["1>2", "compacted 1001", "compacted 1001", "1001>1002", "compacted 1003"])
    }

    @Test func `a topic that is younger than the backup repeats no offset either`() throws {
        var machine = StateMachine.withLeases
        machine.resetForNewCluster(revision: Revision(1000), epoch: Epoch(9), members: [])
        machine = try machine.checkedCopy()
        machine.publish()
        #expect([machine.read(.offset(1)), machine.read(.oldest)] == ["compacted 1002", "1002>1003"])
    }

    @Test func `topics and tombstones are limited, and a forgotten name still reuses no offset`() {
        var machine = StateMachine.withLeases
        let keys = (0...StateLimits.topicsMax).map { Key(text: "/\($0)") }
        let codes = keys.map { machine.perform(.topic(.retain($0, RetentionPolicy()))).code }
        #expect(codes.firstIndex { $0 != nil } == keys.count - 1 && codes.last == .limitExceeded)
        for key in keys { _ = machine.perform(.topic(.delete(key))) }
        let first = machine.publish().result?.number
        _ = machine.perform(.topic(.delete(Key(text: "/t"))))
        let later = [machine.publish(), machine.publish(to: "/unused")]
        #expect(first == 1 && later.allSatisfy { $0.result?.number == Int64($0.revision.rawValue + 1) })
    }

    @Test func `by default a topic keeps 10,000 messages or 16 MiB`() {
        for (count, bytes) in [(10_000, 0), (16, 1 << 20)] {
            var machine = StateMachine.withLeases
            for _ in 0..<count { machine.publish(bytes) }
            let atEdge = machine.views
            machine.publish(1)
            #expect((atEdge + machine.views).map(\.firstOffset) == [1, 2], "\(count)")
        }
    }

    @Test(.optimized) func `beyond the size of all topics, the largest loses its oldest message`() {
        var machine = StateMachine.withLeases
        machine.retain(RetentionPolicy(bytes: ModelLimits.topicBytesMax))
        let value = [UInt8](repeating: 0, count: (1 << 20) - 2 - Int(StateLimits.messageBytes))
        for number in 0..<256 { _ = machine.perform(.topic(.publish(Key(text: number == 0 ? "/s" : "/t"), value))) }
        let atEdge = machine.views.map(\.messagesCount)
        machine.publish(0, to: "/s")
        #expect(atEdge == [1, 255] && machine.views.map(\.messagesCount) == [2, 254])
    }

    @Test func `a full state accepts only a message that replaces as much as it adds`() {
        var machine = StateMachine.withLeases
        machine.retain(RetentionPolicy(messages: 1))
        machine.publish(5)
        machine.set(.stateBytesMax, machine.stateBytes)
        machine.set(.valueBytesMax, 6)
        let codes = [
            machine.publish(7).code, machine.publish(6).code, machine.publish(to: "/u").code, machine.publish(5).code,
        ]
        #expect(codes == [.tooLarge, .noSpace, .noSpace, nil] && machine.views.map(\.nextOffset) == [3])
    }

    @Test func `an image with a missing record or a changed bit is refused`() {
        var machine = StateMachine.withLeases
        machine.retain(RetentionPolicy(ageMilliseconds: 5000))
        machine.publish()
        let records = machine.image(pieceBytes: 1)
        var images = [Array(records.dropLast()), Array(records.dropLast(2))]
        for index in 1..<records.count {
            for bit in 0..<8 * records[index].count {
                images.append(records)
                images[images.count - 1][index][bit / 8] ^= 1 << (bit % 8)
            }
        }
        #expect(records.count == 3 && images.allSatisfy { (try? StateMachine.read($0)) == nil })
    }
}

extension StateMachine {
    @discardableResult
    fileprivate mutating func publish(_ bytes: Int = 1, to topic: String = "/t") -> Outcome {
        perform(.topic(.publish(Key(text: topic), [UInt8](repeating: 7, count: bytes))))
    }

    fileprivate mutating func retain(_ policy: RetentionPolicy) {
        _ = perform(.topic(.retain(Key(text: "/t"), policy)))
    }

    fileprivate var views: [TopicView] {
        if case .topic(.topics(let views, _)) = answer(.topic(.list(.root, after: nil, limit: 9))) { views } else { [] }
    }

    /// Describes a page as its offsets, `>` and the next offset.
    fileprivate func read(_ from: TopicCursor, of topic: String = "/t") -> String {
        switch answer(.topic(.messages(TopicRead(topic: Key(text: topic), from: from, limit: 9)))) {
        case .topic(.page(let page)): page.messages.map { "\($0.offset)" }.joined(separator: ",") + ">\(page.next)"
        case .topic(.compacted(let first, let isDeleted)): "\(isDeleted ? "deleted" : "compacted") \(first)"
        case .topic(.futureOffset(let next)): "future \(next)"
        case let other: "\(other)"
        }
    }

    /// Reloads the state from its image, and checks its hash, its scrub and what is derived.
    fileprivate func checkedCopy() throws -> StateMachine {
        var scrub = StateScrub(self)
        let (copy, isSound) = (try reloaded(), scrub.advance(in: self, records: .max, bytes: .max))
        expectConsistent(self)
        #expect(isSound == true && copy.stateBytes == stateBytes && copy.views == views)
        return copy
    }
}
