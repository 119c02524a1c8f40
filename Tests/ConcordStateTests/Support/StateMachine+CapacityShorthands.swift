import ConcordModel
import ConcordState
import Testing

/// Shorthands for quotas, usage, and the keys of etcd and Consul.
extension StateMachine {
    static var withQuotas: StateMachine {
        var machine = StateMachine()
        _ = machine.apply(Command(operation: .raiseFeatureLevel(CapacityLimits.featureLevel)))
        return machine
    }

    @discardableResult
    mutating func limit(_ prefix: String, bytes: UInt64 = 0, keys: UInt64 = 0, written: UInt64 = 0) throws -> Outcome {
        let quota = Quota(try KeyPrefix(prefix), bytesMax: bytes, keysMax: keys, writtenBytesPerMinuteMax: written)
        return perform(.capacity(.setQuota(quota)))
    }

    /// Writes a key that is named like a prefix, in its own protocol.
    @discardableResult mutating func write(_ name: String, bytes: Int = 0) -> Outcome {
        beginEntry(epoch: epoch, clock: clock)
        let (key, value) = (Array(name.drop { $0 != ":" }.dropFirst().utf8), [UInt8](repeating: 0x78, count: bytes))
        if name.hasPrefix("etcd:") {
            return perform(.etcd(.transaction(EtcdTransaction(then: [.put(EtcdPut(key, value))]))))
        }
        if name.hasPrefix("consul:") { return perform(.consul(.transaction([ConsulStep(.set, key, value: value)]))) }
        return put(name, String(decoding: value, as: UTF8.self), parents: true)
    }

    @discardableResult mutating func erase(_ name: String) -> Outcome {
        let key = Array(name.drop { $0 != ":" }.dropFirst().utf8)
        if name.hasPrefix("etcd:") {
            return perform(
                .etcd(.transaction(EtcdTransaction(then: [.delete(EtcdRange(prefix: key), returnsPrevious: false)]))))
        }
        if name.hasPrefix("consul:") { return perform(.consul(.transaction([ConsulStep(.deleteTree, key)]))) }
        return delete(name, recursive: true)
    }

    func usage(_ prefix: String?, limit: Int = 100) throws -> (total: Usage, rows: [UsageRow]) {
        let result = answer(.capacity(.usage(try prefix.map { try KeyPrefix($0) }, limit: limit)))
        return try #require(result.usage)
    }
}

extension QueryResult {
    fileprivate var usage: (total: Usage, rows: [UsageRow])? {
        if case .capacity(.usage(let total, let rows)) = self { (total, rows) } else { nil }
    }
}

extension KeyPrefix {
    init(_ text: String) throws {
        let parsed = KeyPrefix(text: Array(text.utf8))
        self = try #require(parsed)
    }
}
