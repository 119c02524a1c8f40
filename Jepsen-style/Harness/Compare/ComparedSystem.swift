import Foundation

/// Concord or etcd with its default settings. The harness reaches both only through etcd's API.
struct ComparedSystem: Target {
    enum Kind: String, CaseIterable {
        case concord, etcd
    }

    let kind: Kind
    let program: String
    /// The client of everything but the measured requests.
    let control = EtcdCaller()
    let storageExits: Set<Int32> = []

    var name: String { kind.rawValue }

    /// The flags with which a member takes a snapshot after a few writes.
    var eagerSnapshotFlags: [String] { kind == .concord ? ["--snapshot-after", "4KiB"] : ["--snapshot-count", "10"] }

    /// What a member logs when it has received a snapshot.
    var snapshotMessage: String { kind == .concord ? "snapshot_installed" : "applied snapshot" }

    func command(for member: MemberLaunch) -> [String] {
        guard kind == .etcd else {
            return ConcordTarget(program: program, snapshotAfter: nil, listeners: [.etcd]).command(for: member)
        }
        let settings = ProcessInfo.processInfo.environment.keys.filter { $0.hasPrefix("ETCD_") }
        let client = "http://127.0.0.1:\(member.address.clientPort)"
        let flags = [
            "--name", member.address.name, "--data-dir", member.data,
            "--listen-client-urls", client, "--advertise-client-urls", client,
            "--listen-peer-urls", "http://127.0.0.1:\(member.address.peerPort)",
            "--initial-advertise-peer-urls", "http://127.0.0.1:\(member.proxyPort)",
            "--initial-cluster", member.peers.replacingOccurrences(of: "=", with: "=http://"),
        ]
        return ["env"] + settings.flatMap { ["-u", $0] } + [program] + flags + member.arguments
    }

    func isReady(port: UInt16) -> Bool { probe(port: port, bytes: 1) }

    func isLeader(port: UInt16) -> Bool { control.status(at: port)?.isLeader == true }

    func probe(port: UInt16, bytes: Int) -> Bool {
        control.putInVain([UInt8](repeating: 120, count: bytes), at: [port], within: .seconds(2)).message != nil
    }
}
