import ConcordBytes
import ConcordModel
import ConcordState
import ConcordGateway
import ConcordZooKeeper

/// Fuzzes the bytes of a new connection to the ZooKeeper port. Only a connect request may change the state, and a
/// stranger's connection must stop reading before it holds much memory.
func fuzz(_ input: [UInt8]) {
    var fixture = ZooKeeperFixture()
    let (connection, revision) = (fixture.connect(1), fixture.state.revision)
    for piece in pieces(of: input) where connection.output.isEmpty { fixture.receive(piece, on: connection) }
    let isText = input.count >= 4 && input.prefix(4).allSatisfy { (0x61...0x7A).contains($0) }
    guard !isText else {
        return precondition(connection.stage == .closing && fixture.state.revision == revision, "a word stays open")
    }
    let packets = ZooKeeperFixture.takePackets(of: connection)
    var reader = JuteReader(input)
    let request = (try? reader.readBytes()) ?? []
    let asksForSession = request.count >= 28 && request[16..<24].allSatisfy { $0 == 0 }
    precondition(fixture.state.revision == revision || asksForSession, "the state changed without a session")
    precondition(packets.first.map { $0.count == 36 || $0.count == 37 } ?? true, "the first reply is not a session")
    precondition(!packets.isEmpty || connection.input.count <= 1028, "a stranger holds too much memory")
}
