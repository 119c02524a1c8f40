package import ConcordBytes
package import ConcordHTTP2
package import ConcordModel

/// The fields of any response that a copy reads. Those that the call does not have stay empty.
package struct RemoteReply: Equatable, Sendable {
    package var cluster: UInt64 = 0
    package var revision: UInt64 = 0
    package var term: UInt64 = 0
    package var entries: [EtcdKeyValue] = []
    package var hasMore = false
    package var count: UInt64 = 0
    /// Whether the comparisons held, or access control is on.
    package var succeeded = false
    /// Each has its granted TTL, which is 0 in a list, and for one that has ended.
    package var leases: [EtcdImport.Lease] = []
    /// What is left of a described lease, rounded down.
    package var secondsLeft: Int64 = 0
    package var leasedKeys: [[UInt8]] = []
    package var alarms: [RemoteAlarm] = []
    /// Users or roles.
    package var names: [[UInt8]] = []
    package var permissions: [RemotePermission] = []
    /// The token of a login, or why a watch was canceled.
    package var text = ""
    /// The previous versions have no values.
    package var events: [EtcdEvent] = []
    package var watch = WatchStage.running

    package enum WatchStage: Sendable {
        case running, created, canceled, compacted
        /// More events of the last revision may follow.
        case fragment
    }

    package init() {}

    /// Reads the response of the JSON gateway.
    package init(gatewayBody body: [UInt8], to call: RemoteCall) throws(GRPCStatus) {
        self.init()
        for message in try GatewayJSON.messages(of: call.method.response, in: body, isStream: false).get() {
            try add(SharedBytes(message), to: call)
        }
    }

    /// Reads one message of the response.
    package mutating func add(_ message: SharedBytes, to call: RemoteCall) throws(GRPCStatus) {
        var reader = ProtoReader(message.storage, in: message.range)
        let (method, wireTypes) = (call.method, call.method.response.wireTypes)
        var lease = EtcdImport.Lease(id: 0, seconds: 0)
        while let field = try reader.next(of: wireTypes) {
            let inner = reader.inner(field)
            switch (method, field.number) {
            case (_, 1):
                let header = try ProtoFields(inner, as: .header)
                cluster = UInt64(bitPattern: header.signed(1))
                revision = try header.counter(3)
                term = UInt64(bitPattern: header.signed(4))
            case (.range, 2), (.importRange, 2): entries.append(try EtcdKeyValue(inner, withValue: true))
            case (.range, 3), (.importRange, 3): hasMore = field.varint != 0
            case (.range, 4), (.importRange, 4): count = field.varint
            case (.leaseTimeToLive, 3): secondsLeft = Int64(bitPattern: field.varint)
            case (.alarm, 2):
                let fields = try ProtoFields(inner, as: .alarm)
                alarms.append(
                    RemoteAlarm(
                        member: UInt64(bitPattern: fields.signed(1)), kind: UInt64(bitPattern: fields.signed(2))))
            case (.userList, 2), (.roleList, 2), (.userGet, 2):
                names.append(Array(reader.bytes[field.content ?? 0..<0]))
            case (.roleGet, 2):
                let fields = try ProtoFields(inner, as: .permission)
                permissions.append(RemotePermission(kind: fields.signed(1), key: fields.bytes(2), end: fields.bytes(3)))
            case (.txn, 2), (.authStatus, 2): succeeded = field.varint != 0
            case (.leaseKeepAlive, 2), (.leaseTimeToLive, 2): lease.id = Int64(bitPattern: field.varint)
            case (.leaseKeepAlive, 3), (.leaseTimeToLive, 4):
                lease.seconds = min(max(0, Int64(bitPattern: field.varint)), EtcdLimits.leaseSeconds.upperBound)
            case (.leaseTimeToLive, 5): leasedKeys.append(Array(reader.bytes[field.content ?? 0..<0]))
            case (.leaseLeases, 2):
                leases.append(EtcdImport.Lease(id: try ProtoFields(inner, as: .leaseID).signed(1), seconds: 0))
            case (.authenticate, 2), (.watch, 6):
                text = String(decoding: reader.bytes[field.content ?? 0..<0], as: UTF8.self)
            case (.watch, 3) where field.varint != 0: watch = .created
            case (.watch, 4) where field.varint != 0: watch = .canceled
            case (.watch, 5) where field.varint != 0: watch = .compacted
            case (.watch, 7) where field.varint != 0: watch = .fragment
            case (.watch, 11): events.append(try EtcdEvent(inner))
            default: break
            }
        }
        if lease.id != 0 { leases.append(lease) }
    }
}

extension ProtoFields {
    /// A revision or a version, which leaves room for arithmetic.
    fileprivate func counter(_ number: Int) throws(GRPCStatus) -> UInt64 {
        guard let value = UInt64(exactly: signed(number)) else { throw .malformed }
        return value
    }
}

extension EtcdKeyValue {
    fileprivate init(_ reader: ProtoReader, withValue: Bool) throws(GRPCStatus) {
        let fields = try ProtoFields(reader, as: .keyValue)
        let (key, value) = (fields.shared(1), withValue ? fields.shared(5) : SharedBytes([]))
        guard !key.range.isEmpty else { throw .malformed }
        let keyEnd = 1 + key.range.count
        let storage = [UInt8](atMost: keyEnd + value.range.count) {
            $0.write(Key.etcdMark)
            $0.writeRaw(key.storage, in: key.range)
            if !value.range.isEmpty { $0.writeRaw(value.storage, in: value.range) }
        }
        self.init(
            storage: storage, keyEnd: keyEnd, value: keyEnd..<storage.count, created: try fields.counter(2),
            modified: try fields.counter(3), version: try fields.counter(4), lease: fields.signed(6))
    }
}

extension EtcdEvent {
    fileprivate init(_ reader: ProtoReader) throws(GRPCStatus) {
        let fields = try ProtoFields(reader, as: .event)
        self.init(
            try EtcdKeyValue(fields.reader(2), withValue: true),
            previous: fields.has(3) ? try EtcdKeyValue(fields.reader(3), withValue: false) : nil)
        guard isDeletion == fields.bool(1) else { throw .malformed }
    }
}
