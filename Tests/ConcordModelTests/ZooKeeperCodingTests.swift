import ConcordBytes
import ConcordModel
import Testing

@Suite struct ZooKeeperCodingTests {
    typealias Wrong = MalformedCommandTests.Wrong

    private static let attachment = "0100000000000000 0100000000000000"
    /// The start of a session's write with one request of one step.
    private static let step = "34 0000 \(attachment) 00000000 01000000 01000000"
    /// The start of an import of the root, up to its times and versions.
    private static let imported = "35 0000 00 01000000 00000000 00 00000000 00" + String(repeating: "00", count: 24)

    /// Each is a kind and a body, without the length between them.
    static let operations: [Wrong] = [
        Wrong(name: "expiry, flag 1", bytes: "30 0100", error: .invalid),
        Wrong(name: "expiry with a body", bytes: "30 0000 00", error: .invalid),
        Wrong(name: "close, flag 1", bytes: "33 0100 \(attachment)", error: .invalid),
        Wrong(name: "a short digest", bytes: "31 0000 0100000000000000 \(attachment)", error: .truncated),
        Wrong(name: "33 identities", bytes: "34 0000 \(attachment) 21000000", error: .tooLong),
        Wrong(name: "scheme 6", bytes: "34 0000 \(attachment) 01000000 06 00000000 00000000", error: .invalid),
        Wrong(name: "an id of 4097 bytes", bytes: "34 0000 \(attachment) 01000000 02 01100000", error: .tooLong),
        Wrong(name: "1001 requests", bytes: "34 0000 \(attachment) 00000000 e9030000", error: .tooLong),
        Wrong(name: "65537 steps", bytes: "34 0000 \(attachment) 00000000 01000000 01000100", error: .tooLong),
        Wrong(name: "step 0", bytes: "\(step) 00 00000000", error: .invalid),
        Wrong(name: "step 8", bytes: "\(step) 08 00000000", error: .invalid),
        Wrong(name: "error 0", bytes: "\(step) 06 00000000", error: .invalid),
        Wrong(name: "a value marked 2", bytes: "\(step) 03 00000000 00000000 02", error: .invalid),
        Wrong(name: "too long a value", bytes: "\(step) 03 00000000 00000000 01 01004000", error: .tooLong),
        Wrong(name: "an ACL of 4097 bytes", bytes: "\(step) 04 00000000 00000000 01100000", error: .tooLong),
        Wrong(name: "half an ACL entry", bytes: "\(step) 04 00000000 00000000 02000000 1f00", error: .truncated),
        Wrong(name: "1001 nodes", bytes: "35 0000 00 e9030000", error: .tooLong),
        Wrong(name: "overwrites 2", bytes: "35 0000 02 00000000", error: .invalid),
        Wrong(name: "a sequence number of 33 bits", bytes: "\(imported) 0000000001000000", error: .invalid),
        Wrong(name: "put, two owners", bytes: "01 3000 00000000 02 0100000000000000", error: .invalid),
        Wrong(name: "put, lifetime 0", bytes: "01 2000 00000000 00", error: .invalid),
        Wrong(name: "put, lifetime 3", bytes: "01 2000 00000000 03 0100000000000000", error: .invalid),
        Wrong(name: "put, a TTL of 0", bytes: "01 2000 00000000 02 0000000000000000", error: .invalid),
        Wrong(name: "put, a TTL of 41 bits", bytes: "01 2000 00000000 02 0000000000010000", error: .invalid),
        Wrong(name: "sequential, two owners", bytes: "02 0c00 00000000 00000000 0a 00", error: .invalid),
    ]

    @Test(arguments: operations)
    func `malformed operations are refused`(wrong: Wrong) {
        #expect(throws: wrong.error) { try decode(wrong.bytes) }
    }

    @Test(arguments: 1...200 as ClosedRange<UInt64>)
    func `operations round-trip, and steps fit their size bound`(seed: UInt64) throws {
        var samples = SampleCommands(seed: seed)
        let (operation, step) = (Operation.zooKeeper(samples.zooKeeperOperation()), samples.znodeStep())
        #expect(try decodedOperation(encoded(operation)) == operation && operation.featureLevel == 3)
        #expect(encoded(write([[step]])).count - encoded(write([[]])).count <= step.bytesCount)
    }

    @Test func `the most steps are read, and one more in another request is refused`() throws {
        let most = write([Array(repeating: .fail(.noNode), count: ZNodeLimits.stepsPerMultiMax), []])
        #expect(try decodedOperation(encoded(most)) == most)
        let body = hexadecimal(Array(encoded(most).dropFirst(5).dropLast(4)))
        #expect(throws: ByteError.tooLong) { try decode("34 \(body) 01000000 07 00000000") }
    }

    @Test func `the smallest imported node with the largest sequence number is read`() throws {
        var node = ImportedNode(key: .root, value: nil)
        node.nextSequence = ZNodeLimits.importedSequenceMax
        #expect(try decode("\(Self.imported) ffffffff00000000") == .zooKeeper(.importNodes([node], overwrites: false)))
    }

    @Test func `lifetimes within their range round-trip in every kind of write`() throws {
        let longest: UInt64 = (1 << 40) - 1
        #expect(
            NodeLifetime(.ttl, milliseconds: 0) == nil && NodeLifetime(.container, milliseconds: longest + 1) == nil)
        for (kind, time) in [(NodeLifetime.Kind.container, 0), (.container, longest), (.ttl, 1), (.ttl, longest)] {
            let owner = NodeOwner.lifetime(try #require(NodeLifetime(kind, milliseconds: time)))
            let writes: [Operation] = [
                .put(PutOperation(key: Key(text: "/a"), value: nil, owner: owner)),
                .createSequential(CreateSequentialOperation(parent: .root, prefix: [], value: nil, owner: owner)),
            ]
            for operation in writes + [.transaction(Transaction(success: writes.map { .write($0) }))] {
                #expect(try decodedOperation(encoded(operation)) == operation && operation.featureLevel == 3)
            }
        }
    }

    private func write(_ requests: [[ZNodeStep]]) -> Operation {
        let attachment = SessionAttachment(session: LeaseID(1), number: 1)
        return .zooKeeper(.write(SessionWrite(attachment: attachment, identities: [], requests: requests)))
    }

    private func decode(_ kindAndBody: String) throws(ByteError) -> Operation {
        var (writer, bytes) = (ByteWriter(), hexadecimal(kindAndBody))
        writer.write(bytes.removeFirst())
        writer.writeBytes(bytes)
        return try decodedOperation(writer.bytes)
    }

    @Test func `a multi of more than 1,000 steps needs feature level 4`() {
        let levels = [1000, 1001].map { count in
            let steps = [ZNodeStep](repeating: .check(.root, version: -1), count: count)
            let attachment = SessionAttachment(session: LeaseID(1), number: 1)
            let write = SessionWrite(attachment: attachment, identities: [], requests: [steps])
            return Operation.zooKeeper(.write(write)).featureLevel
        }
        #expect(levels == [3, 4])
    }
}
