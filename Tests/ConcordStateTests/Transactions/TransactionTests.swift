import ConcordModel
import ConcordState
import Testing

@Suite struct TransactionTests {
    @Test func `every field is compared with every relation`() {
        var machine = StateMachine.withLeases
        let lease = machine.grant()
        machine.put("/d/n", parents: true)
        machine.acquire("/l", lease)
        machine.putOwned("/d/n", .lease(lease), "m")
        // Each row lists the relations that hold, with ! for "not equal".
        let rows: [(String, Transaction.Operand, String)] = [
            ("/d", .exists(true), "="), ("/x", .exists(true), "!<"), ("/d/n", .value([109]), "="),
            ("/d/n", .value([109, 0]), "!<"), ("/d/n", .value([]), "!>"), ("/d/n", .value(nil), "!"),
            ("/d", .value([]), "!"), ("/d", .value(nil), "="), ("/x", .value(nil), "="), ("/d/n", .version(2), "="),
            ("/x", .version(0), "="), ("/d/n", .revision(4), "="), ("/d/n", .createRevision(2), "="),
            ("/d", .createRevision(1), "!>"), ("/d/n", .lease(lease), "="), ("/d", .lease(nil), "="),
            ("/d", .childrenCount(1), "="), ("/l", .held(true), "="), ("/d", .held(false), "="), ("/l", .token(3), "="),
            ("/d", .token(3), "!<"),
        ]
        for (path, operand, expected) in rows {
            let held = zip(Transaction.Relation.allCases, "=!<>").filter { relation, _ in
                let comparisons: [Transaction.Comparison] = [
                    .init(.root, .equal, .exists(true)), .init(Key(text: path), relation, operand),
                ]
                return machine.perform(.transaction(Transaction(comparisons: comparisons))).result?.status
                    == .comparisonsHeld
            }
            #expect(String(held.map(\.1)) == expected && machine.revision == Revision(4), "\(path) \(operand)")
        }
    }

    @Test func `a refusal leaves no trace, and a commit only the final owners`() throws {
        var machine = StateMachine.withLeases
        let (old, new) = (machine.grant(), machine.grant())
        machine.putOwned("/e", .lease(old))
        func owned() -> [[String]?] { [old, new].map { machine.leaseView($0, withOwned: true)?.nodes.map(\.text) } }
        let steps: [Transaction.Step] = [
            .sequential("/q"), .delete("/e"), .put("/e", owner: .lease(new)), .put("/t", owner: .lease(old)),
            .delete("/t"),
        ]
        let (image, bytes) = (machine.image(pieceBytes: 1), machine.stateBytes)
        let refusal = machine.transact(steps + [.delete("/t")]).refusal
        #expect(refusal?.code == .notFound && refusal?.step == 5 && refusal?.key?.text == "/t")
        #expect(machine.image(pieceBytes: 1) == image && machine.stateBytes == bytes && owned() == [["/e"], []])
        machine.transact(steps)
        #expect(try owned() == [[], ["/e"]] && machine.reloaded().names("/", .subtree) == ["/e", "/q", "/q/1"])
    }

    @Test func `each write needs the tokens of its guards, from the step or the request`() {
        var machine = StateMachine.withLeases
        machine.put("/p/g", parents: true)
        let current = LockToken("/l", machine.acquire("/l", machine.grant()).revision)
        let stale = LockToken("/l", Revision(1))
        _ = machine.perform(.pathGuard(.set(Key(text: "/p/g"), lock: current.lock)))
        let rows: [([Transaction.Step], [LockToken], RefusalCode?)] = [
            ([.put("/p/g/a", tokens: [current]), .put("/p/g/b")], [], .guarded), ([.delete("/p")], [], .guarded),
            ([.sequential("/p/g")], [], .guarded), ([.put("/free", tokens: [stale])], [], .staleToken),
            ([], [stale], .staleToken), ([.put("/p/g", tokens: [current])], [], nil),
            ([.get(Key(text: "/p/g"))], [], nil), ([.delete("/p")], [current], nil),
        ]
        let codes = rows.map { machine.transact($0.0, tokens: $0.1).code }
        #expect(codes == rows.map(\.2))
    }

    @Test func `the steps share each limit, up to its edge and no further`() {
        var base = StateMachine.withLeases
        base.transact((0..<1000).map { .put("/d/\($0)") })
        base.put("/v", String(repeating: "x", count: (1 << 20) - 2))
        let token = LockToken("/l", base.acquire("/l", base.grant()).revision)
        let rows: [(edge: [Transaction.Step], more: Transaction.Step, SettingValue?, RefusalCode)] = [
            (Array(repeating: .list(.init(key: Key(text: "/d"))), count: 5), .get(.root), nil, .readsTooLarge),
            (Array(repeating: .get(Key(text: "/v")), count: 4), .get(Key(text: "/d")), nil, .readsTooLarge),
            (
                Array(repeating: .put("/a", tokens: Array(repeating: token, count: 50)), count: 400),
                .put("/a", tokens: [token]), nil, .tooMuchWork
            ),
            ([.put("/a/b"), .put("/c")], .put("/e"), SettingValue(.nodesChangedMax, 3), .limitExceeded),
            ([.put("/a"), .put("/b")], .put("/b", "1"), SettingValue(.stateBytesMax, base.stateBytes + 132), .noSpace),
        ]
        for (edge, more, setting, code) in rows {
            var machine = base
            if let setting { machine.set(setting.setting, setting.value) }
            let hash = machine.stateHash
            let (refusal, after) = (machine.transact(edge + [more]).refusal, machine.stateHash)
            let accepted = machine.transact(edge).code == nil
            #expect(
                refusal?.code == code && refusal?.step == UInt16(edge.count) && after == hash && accepted, "\(code)")
        }
    }
}
