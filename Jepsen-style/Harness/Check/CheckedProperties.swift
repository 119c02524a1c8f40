import ConcordChecker

/// What a verdict vouches for. docs/histories.md has the exact rules.
enum CheckedProperties {
    static func of(_ model: Model) -> String {
        switch model {
        case .register: "reads and writes are linearizable"
        case .casRegister: "reads, writes and compare-and-set are linearizable"
        case .keyValue: "the operations on each key are linearizable"
        case .tree: "the operations on the tree are linearizable"
        case .set: "the final read has every acknowledged element, and none that was never added"
        case .setFull: "once an element is known to be present, every later read has it"
        case .counter: "every read lies between the acknowledged and the attempted additions"
        case .queue: "the queue is linearizable and first in, first out"
        case .mutex: "the lock has one holder at a time"
        case .lock: "the lock has one holder at a time, and its fencing tokens rise"
        case .listAppend: "transactions are strictly serializable"
        }
    }

    static func of(workload: String) -> String {
        switch workload {
        case "register": of(.casRegister)
        case "tree": of(.tree)
        case "append": of(.listAppend)
        case "counter": of(.counter)
        case "set": of(.setFull)
        case "queue": of(.queue)
        case "lock": "a lock has one holder at a time, its tokens rise, and writes with a stale token are refused"
        case "lease": "no lease ends early, and each one ends"
        case "watch": "watchers get every change once and in order"
        case "topic": "subscribers get every message once and in order"
        case "service": "listings agree with the registrations and the health of the instances"
        case "zookeeper": "a session's requests keep their order, and its ephemeral nodes end with it"
        case "jobs": "no more jobs work at once than their lock, election or semaphore allows"
        case "reads": "reads are linearizable in every protocol, and local reads are true to their revision"
        case "poll": "a long poll misses no change, and returns neither early nor late"
        case "rights": "each request and stream is judged by the rights that its token has at that point"
        case "lifetime": "no container, TTL node or ephemeral node goes early, and each one goes"
        case "zookeeper-watch": "a watch fires for exactly its changes, before any reply shows them"
        default: Workloads.mixed.map { "\($0): \(of(workload: $0))" }.joined(separator: "; ")
        }
    }
}
