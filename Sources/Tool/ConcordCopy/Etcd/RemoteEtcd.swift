package import ConcordEtcd
package import ConcordHTTP2
package import ConcordModel

/// A cluster that speaks etcd's protocol. Calls go to one member until one of them fails as `unavailable`.
package protocol RemoteEtcd: AnyObject {
    /// Names the cluster in messages.
    var name: String { get }

    /// Makes the calls in any order, and returns a result for each. A status that is worth a retry is thrown.
    /// - Parameter run: that of the move whose writes these are, or 0.
    func send(_ calls: [RemoteCall], showing run: UInt64) throws(CopyFailure) -> [Result<RemoteReply, GRPCStatus>]
    /// Starts a watch in place of the last one.
    /// - Returns: false if the way to the cluster carries no streams.
    func startWatch(_ call: RemoteCall) throws(CopyFailure) -> Bool
    /// Waits for the next response of the watch, and returns `nil` if that has ended.
    func nextWatchReply() throws(CopyFailure) -> RemoteReply?
}

extension RemoteEtcd {
    package func send(_ calls: [RemoteCall]) throws(CopyFailure) -> [Result<RemoteReply, GRPCStatus>] {
        try send(calls, showing: 0)
    }

    func result(of call: RemoteCall) throws(CopyFailure) -> Result<RemoteReply, GRPCStatus> { try send([call])[0] }

    @discardableResult func reply(to call: RemoteCall) throws(CopyFailure) -> RemoteReply {
        try reply(in: result(of: call))
    }

    func reply(in result: Result<RemoteReply, GRPCStatus>) throws(CopyFailure) -> RemoteReply {
        try result.mapError(refusal).get()
    }

    package func refusal(_ status: GRPCStatus) -> CopyFailure {
        .refused("\(name) refuses the request: \(status.message)")
    }

    func refusal(_ status: GRPCStatus, advice: String) -> CopyFailure {
        refusal(GRPCStatus(status.code, "\(status.message); \(advice)"))
    }

    /// The refusal of a key that is too large even in a request of its own.
    func refusal(_ status: GRPCStatus, ofKey key: Key) -> CopyFailure {
        let limit = name == "Concord" ? "the setting etcd_request_bytes_max" : "its --max-request-bytes"
        return .refused("\(name) refuses the key \(key.quotedEtcdKey): \(status.message); raise \(limit)")
    }

    func leaseIDs() throws(CopyFailure) -> Set<Int64> { Set(try reply(to: .listLeases).leases.map(\.id)) }

    /// Revokes those of the leases that still exist.
    func revoke(_ ids: Set<Int64>) throws(CopyFailure) {
        for part in ids.sorted().parts(of: CopyLimits.leasesPerStepMax) {
            for case .failure(let status) in try send(part.map(RemoteCall.revoke)) where status.code != .notFound {
                throw refusal(status)
            }
        }
    }
}

extension EtcdKeyValue: CopiedEntry {
    package var name: Key { stored }
    package var size: Int { keyRange.count + valueRange.count }
}

extension Key {
    /// The key that etcd's clients know by this name.
    var etcdKey: [UInt8] { Array(storage[1..<count]) }

    /// The start of that key, for a message.
    package var quotedEtcdKey: String { "'" + String(decoding: etcdKey.prefix(200), as: UTF8.self) + "'" }
}

extension Array {
    func parts(of size: Int) -> [[Element]] {
        stride(from: 0, to: count, by: size).map { Array(self[$0..<Swift.min($0 + size, count)]) }
    }
}
