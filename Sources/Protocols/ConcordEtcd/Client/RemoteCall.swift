internal import ConcordBytes
package import ConcordModel

/// A call that a copy makes as a client of etcd, or of a Concord cluster.
package enum RemoteCall: Equatable, Sendable {
    package struct Read: Equatable, Sendable {
        package var range: EtcdRange
        /// With 0, only the number of keys is returned.
        package var limit: Int
        /// 0 stands for the current one.
        package var revision: UInt64
        /// Whether to use Concord's own method, which also answers during an import.
        package var isOfImport: Bool

        package init(_ range: EtcdRange, limit: Int, revision: UInt64 = 0, isOfImport: Bool = false) {
            self.range = range
            self.limit = limit
            self.revision = revision
            self.isOfImport = isOfImport
        }
    }

    case read(Read)
    /// A transaction that runs only if the key `fence` was last modified at that revision, or is missing for 0.
    case write(puts: [EtcdKeyValue], deletes: [[UInt8]], fence: [UInt8], revision: UInt64)
    case importStep(EtcdImport)
    case grant(EtcdImport.Lease)
    case revoke(Int64)
    case renew([Int64])
    case describeLease(Int64, withKeys: Bool)
    case listLeases
    case authenticate(user: [UInt8], password: [UInt8])
    /// Lists the alarms, or raises one in the name of a member.
    case alarm(RemoteAlarm?)
    case access(RemoteAccess)
    /// Watches all keys, with their previous versions and in fragments.
    case watch(from: UInt64, asksForProgress: Bool)

    package var grpcPath: String { method.grpcPath }

    /// Whether the client must keep its side of the call open.
    package var isStream: Bool { method.hasRequestStream }

    var method: EtcdMethod {
        switch self {
        case .read(let read): read.isOfImport ? .importRange : .range
        case .write: .txn
        case .importStep: .importStep
        case .grant: .leaseGrant
        case .revoke: .leaseRevoke
        case .renew: .leaseKeepAlive
        case .describeLease: .leaseTimeToLive
        case .listLeases: .leaseLeases
        case .authenticate: .authenticate
        case .alarm: .alarm
        case .access(let access): access.method
        case .watch: .watch
        }
    }

    /// The request for the JSON gateway, unless the call is a stream.
    package var gatewayRequest: (target: String, body: [UInt8])? {
        guard !method.hasRequestStream else { return nil }
        var message = Response()
        message.add(encoded: messages[0])
        return ("/v3/" + method.route, GatewayJSON.document(message, of: method.request, isStream: false))
    }

    /// The protobuf of the call. Only a stream has more than one message.
    package var messages: [[UInt8]] {
        switch self {
        case .read(let read):
            return [
                ProtoWriter.message {
                    $0.add(1, read.range.key)
                    // etcd takes an end that is present and empty for no end at all.
                    if !read.range.isSingle { $0.add(2, read.range.end) }
                    $0.add(3, UInt64(read.limit))
                    $0.add(4, read.revision)
                    $0.add(9, read.limit == 0)
                }
            ]
        case .write(let puts, let deletes, let fence, let revision):
            return [RemoteCall.transaction(puts, deletes, fence: fence, revision: revision)]
        case .importStep(let step): return [RemoteCall.message(of: step)]
        case .grant(let lease): return [RemoteCall.message(of: lease)]
        case .revoke(let id): return [ProtoWriter.message { $0.add(1, signed: id) }]
        case .renew(let ids): return ids.map { id in ProtoWriter.message { $0.add(1, signed: id) } }
        case .describeLease(let id, let withKeys):
            return [
                ProtoWriter.message {
                    $0.add(1, signed: id)
                    $0.add(2, withKeys)
                }
            ]
        case .listLeases, .alarm(nil): return [[]]
        case .alarm(let alarm?):
            return [
                ProtoWriter.message {
                    $0.add(1, 1 as UInt64)
                    $0.add(2, alarm.member)
                    $0.add(3, alarm.kind)
                }
            ]
        case .access(let access): return [access.message]
        case .authenticate(let user, let password):
            return [
                ProtoWriter.message {
                    $0.add(1, user)
                    $0.add(2, password)
                }
            ]
        case .watch(let revision, let asksForProgress):
            let creation = ProtoWriter.message {
                $0.add(1, [0])
                $0.add(2, [0])
                $0.add(3, revision)
                $0.add(6, true)
                $0.add(8, true)
            }
            let progress = asksForProgress ? [ProtoWriter.message { $0.add(3, []) }] : []
            return [ProtoWriter.message { $0.add(1, creation) }] + progress
        }
    }

    private static func transaction(_ puts: [EtcdKeyValue], _ deletes: [[UInt8]], fence: [UInt8], revision: UInt64)
        -> [UInt8]
    {
        let byModRevision: UInt64 = 2
        let comparison = ProtoWriter.message {
            $0.add(2, byModRevision)
            $0.add(3, fence)
            $0.add(6, revision)
        }
        return ProtoWriter.message { transaction in
            transaction.add(1, comparison)
            for entry in puts {
                let put = ProtoWriter.message {
                    $0.add(1, entry.storage, in: entry.keyRange)
                    $0.add(2, entry.storage, in: entry.valueRange)
                    $0.add(3, signed: entry.lease)
                }
                transaction.add(2, ProtoWriter.message { $0.add(2, put) })
            }
            for key in deletes {
                let delete = ProtoWriter.message { $0.add(1, key) }
                transaction.add(2, ProtoWriter.message { $0.add(3, delete) })
            }
        }
    }

    private static func message(of step: EtcdImport) -> [UInt8] {
        ProtoWriter.message { request in
            request.add(1, step.begins)
            for lease in step.leases { request.add(2, message(of: lease)) }
            for entry in step.keys {
                let fields = ProtoWriter.message {
                    $0.add(1, entry.storage, in: entry.keyRange)
                    $0.add(2, entry.created)
                    $0.add(3, entry.modified)
                    $0.add(4, entry.version)
                    $0.add(5, entry.storage, in: entry.valueRange)
                    $0.add(6, signed: entry.lease)
                }
                request.add(3, fields)
            }
            for key in step.deletedKeys { request.add(4, key) }
            request.add(5, step.finalRevision)
        }
    }

    private static func message(of lease: EtcdImport.Lease) -> [UInt8] {
        ProtoWriter.message {
            $0.add(1, signed: lease.seconds)
            $0.add(2, signed: lease.id)
        }
    }
}

package struct RemoteAlarm: Equatable, Sendable {
    package static let noSpace: UInt64 = 1
    package static let corrupt: UInt64 = 2

    package let member: UInt64
    package let kind: UInt64

    package init(member: UInt64, kind: UInt64) {
        self.member = member
        self.kind = kind
    }
}

/// Builds a protobuf message. A number is left out when it is zero, and a content never.
struct ProtoWriter {
    private var bytes: [UInt8] = []

    static func message(_ fill: (inout ProtoWriter) -> Void) -> [UInt8] {
        var writer = ProtoWriter()
        fill(&writer)
        return writer.bytes
    }

    mutating func add(_ number: Int, _ value: UInt64) {
        bytes.append(atMost: protoFieldBytesMax) { $0.write(field: number, value) }
    }

    mutating func add(_ number: Int, signed value: Int64) { add(number, UInt64(bitPattern: value)) }
    mutating func add(_ number: Int, _ flag: Bool) { add(number, flag ? 1 as UInt64 : 0) }

    mutating func add(_ number: Int, _ content: [UInt8], in part: Range<Int>? = nil) {
        let range = part ?? 0..<content.count
        bytes.append(atMost: protoFieldBytesMax + range.count) {
            $0.write(field: number, length: range.count)
            if !range.isEmpty { $0.writeRaw(content, in: range) }
        }
    }
}
