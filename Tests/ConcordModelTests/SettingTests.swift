import ConcordModel
import Testing

@Suite struct SettingTests {
    /// The on-disk numbers and the API names must never change.
    @Test func `every setting keeps its number and name`() {
        let known: [(Setting, UInt16, String, UInt64)] = [
            (.valueBytesMax, 1, "value_bytes_max", 1_048_576),
            (.keyBytesMax, 2, "path_bytes_max", 4096),
            (.keyLevelsMax, 3, "path_levels_max", 64),
            (.nodesChangedMax, 4, "nodes_changed_max", 10_000),
            (.stateBytesMax, 5, "state_bytes_max", 4_294_967_296),
            (.stateNodesMax, 6, "state_nodes_max", 10_000_000),
            (.historyBytesMax, 7, "history_bytes_max", 268_435_456),
            (.historyRevisionsMax, 8, "history_revisions_max", 10_000_000),
            (.clientsMax, 9, "clients_max", 100_000),
            (.idempotencyKeysMax, 10, "idempotency_keys_max", 1_000_000),
            (.idempotencyBytesMax, 11, "idempotency_bytes_max", 536_870_912),
            (.idempotencyKeptMilliseconds, 12, "idempotency_kept_ms", 600_000),
            (.clientKeptMilliseconds, 13, "client_kept_ms", 600_000),
            (.clientOpenMax, 14, "client_open_max", 1024),
            (.leaseTTLMillisecondsMin, 15, "lease_ttl_min_ms", 1000),
            (.servicePanicPercent, 16, "service_panic_percent", 1),
            (.etcdRequestBytesMax, 17, "etcd_request_bytes_max", 3 << 19), (.etcdStepsMax, 18, "etcd_txn_ops_max", 128),
        ]
        #expect(known.count == Setting.allCases.count)
        for (setting, number, name, defaultValue) in known {
            #expect(setting.rawValue == number)
            #expect(setting.name == name)
            #expect(setting.defaultValue == defaultValue)
            #expect(setting.range.contains(defaultValue), "\(name)")
        }
    }

    /// JSON numbers stay exact below 2⁵³.
    @Test func `every setting fits into the formats that carry it`() {
        for setting in Setting.allCases {
            #expect(setting.range.upperBound < 1 << 53, "\(setting.name)")
        }
        #expect(Setting.valueBytesMax.range.upperBound == UInt64(ModelLimits.valueBytesMax))
        #expect(Setting.keyBytesMax.range.upperBound == UInt64(ModelLimits.keyBytesMax))
        #expect(Setting.allCases.count <= ModelLimits.settingsPerCommandMax)
    }

    @Test func `refusals keep their numbers`() {
        #expect(RefusalCode.allCases.map(\.rawValue) == [UInt8](1...47))
        #expect(RefusalCode.notFound.rawValue == 1)
        #expect(RefusalCode.otherTerm.rawValue == 15)
        #expect(NodeKind.allCases.map(\.rawValue) == [1, 2, 3, 4])
        #expect(NodeKind.allCases.map(\.name) == ["persistent", "ephemeral", "container", "ttl"])
    }

    /// Safe retries rely on outcomes being retained for at least ten minutes.
    @Test func `retention of outcomes cannot be shortened`() {
        for setting in [Setting.idempotencyKeptMilliseconds, .clientKeptMilliseconds] {
            #expect(setting.apiRange.lowerBound == 600_000)
            #expect(setting.range.contains(setting.apiRange.upperBound))
        }
        #expect(Setting.valueBytesMax.apiRange == Setting.valueBytesMax.range)
    }
}
