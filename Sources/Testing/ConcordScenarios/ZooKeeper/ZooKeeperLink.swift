import ConcordBytes
import ConcordGateway
import ConcordScripted
import ConcordSimulator

/// A ZooKeeper client's connection, with all that is predicted for it.
final class ZooKeeperLink: ScenarioLink {
    /// In the order of the lists of `setWatches2`. A watch of `exists` is kept as one of `data`.
    enum Watch: CaseIterable {
        case data, exists, children, persistent, recursive
    }

    let channel: Channel
    let address: String
    var session = (id: 0, password: [UInt8](), timeout: 0)
    /// The token that the audit log must name.
    var tokenID = ""
    var watches: [String: Set<Watch>] = [:]
    /// The paths whose ACL keeps their changes from this client.
    var unreadable: Set<String> = []
    /// The xids of the latest request and of the latest predicted reply.
    var xids = (sent: 0, answered: 0)

    var unsent: ArraySlice<UInt8> = []
    /// The most that the client sends in one turn.
    var pieceBytes = Int.max
    var isDeaf = false
    var received: [UInt8] = []
    /// The most that the member has sent in one turn.
    var largestRead = 0

    var expected: [UInt8] = []
    var expectedLines: [String] = []
    var mustBeClosed = false

    init(_ channel: Channel, address: String) {
        self.channel = channel
        self.address = address
    }

    func transmit(to port: MemoryPort) -> Bool {
        guard !unsent.isEmpty, channel.wantsInput, channel.stage == .open else { return false }
        let count = min(pieceBytes, unsent.count)
        port.receive(Array(unsent.prefix(count)), on: channel)
        unsent = unsent.dropFirst(count)
        return true
    }

    func read() {
        guard !isDeaf else { return }
        largestRead = max(largestRead, channel.output.count)
        received += channel.output.take(channel.output.count)
    }
}
