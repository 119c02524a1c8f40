import ConcordLinux
import Testing

/// A local cluster, of three members by default, whose members can be killed and restarted individually.
final class ServerCluster {
    struct MemberSlot {
        let name: String
        let clientPort: UInt16
        let peerPort: UInt16
    }

    let scratch: ScratchDirectory
    let slots: [MemberSlot]
    private(set) var processes: [ServerProcess?]
    /// Extra flags for every member. Changes apply at a member's next start.
    var flags: [String]

    init(_ count: Int = 3, adding flags: [String] = []) throws {
        self.flags = flags
        scratch = try ScratchDirectory()
        let ports = try freePorts(2 * count)
        slots = (0..<count).map { index in
            MemberSlot(
                name: String(UnicodeScalar(UInt8(ascii: "a") + UInt8(index))), clientPort: ports[2 * index],
                peerPort: ports[2 * index + 1])
        }
        processes = Array(repeating: nil, count: count)
        for index in 0..<count { try start(index) }
    }

    func dataPath(_ index: Int) -> String { "\(scratch.path)/\(slots[index].name)" }

    func arguments(_ index: Int) -> [String] {
        let list = slots.map { "\($0.name)=127.0.0.1:\($0.peerPort)" }.joined(separator: ",")
        return [
            "serve", "--name", slots[index].name, "--data", dataPath(index), "--listen",
            "127.0.0.1:\(slots[index].clientPort)", "--peer-listen", "127.0.0.1:\(slots[index].peerPort)", "--cluster",
            list,
        ]
    }

    func start(_ index: Int, adding more: [String] = [], standardError: Int32? = nil) throws {
        processes[index] = try ServerProcess(
            arguments(index) + flags + more, in: scratch, name: "\(slots[index].name)", standardError: standardError)
    }

    func kill(_ index: Int) {
        processes[index]?.process.killAndWait()
        processes[index] = nil
    }

    func client(_ index: Int) throws -> RawClient { try RawClient(port: slots[index].clientPort) }

    func status(_ index: Int) throws -> String { try client(index).request("GET", "/v1/status").body }

    func waitUntilReady(_ indices: [Int]? = nil) throws {
        for index in indices ?? Array(slots.indices) {
            try eventually("member \(slots[index].name) becomes ready") {
                try client(index).request("GET", "/readyz").status == 200
            }
        }
    }

    /// Waits for a leader and returns its index.
    func leader() throws -> Int {
        var leader = -1
        try eventually("a leader is elected") {
            for index in slots.indices where processes[index] != nil {
                if try status(index).contains("\"role\":\"leader\"") {
                    leader = index
                    return true
                }
            }
            return false
        }
        return leader
    }
}
