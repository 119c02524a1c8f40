import ConcordModel
import ConcordState
import Testing

@Suite struct ServiceLimitTests {
    private func register(_ number: Int, _ lease: LeaseID, in machine: inout StateMachine) -> RefusalCode? {
        let instance = ServiceInstanceKey(service: Array("web".utf8), id: Array("\(number)".utf8))
        return machine.perform(.service(.register(instance, lease, document: []))).code
    }

    @Test(.optimized) func `registrations stop at a size that can still be listed`() {
        var machine = StateMachine.withLeases
        let leases = (0..<3).map { _ in machine.grant() }
        let limit = Int(StateLimits.instancesMax)
        for number in 0..<limit { _ = register(number, leases[number % 3], in: &machine) }
        #expect(register(limit, leases[0], in: &machine) == .limitExceeded)
        #expect(register(0, leases[0], in: &machine) == nil, "an instance can still be replaced")
        guard case .coordination(.registry(let instances)) = machine.answer(.coordination(.registry)) else {
            Issue.record("the registry was not listed")
            return
        }
        #expect(instances.count == limit)
    }

    @Test func `a DNS label finds its own name, or else the only other spelling of it`() {
        let others = ["abcd1", "abcD1", "abCd1", "abCD1", "aBcd1", "aBcD1", "aBCd1", "aBCD1"]
        let cases: [(names: [String], label: String, expected: String)] = [
            (["Api.V2", "api", "api-v22"], "api-v2", "Api.V2"), (["Web", "web"], "web", "web"),
            (["Web", "WEB"], "web", "web"), (["Webs"], "web", "web"),
            (others + ["ABCD"], "abcd", "ABCD"), (["A-B"], "a.b", "a.b"),
        ]
        for (names, label, expected) in cases {
            var machine = StateMachine.withLeases
            let lease = machine.grant()
            for name in names {
                let instance = ServiceInstanceKey(service: Array(name.utf8), id: [0x31])
                _ = machine.perform(.service(.register(instance, lease, document: [])))
            }
            #expect(machine.service(labelled: Array(label.utf8)) == Array(expected.utf8), "\(names)")
        }
    }

    @Test func `a registered instance does not make counting children more expensive`() {
        var machine = StateMachine.withLeases
        for number in 0..<100 { machine.put("/n\(number)", nil) }
        let count = ListQuery(key: .root, scope: .children, detail: .count, after: nil, nodesMax: 1, bytesMax: .max)
        var (before, after) = (StepBudget(), StepBudget())
        _ = machine.answer(.list(count), &before)
        #expect(register(0, machine.grant(), in: &machine) == nil)
        _ = machine.answer(.list(count), &after)
        #expect(after.turnStepsLeft == before.turnStepsLeft)
    }
}
