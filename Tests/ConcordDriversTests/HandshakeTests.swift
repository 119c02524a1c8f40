import ConcordModel
import ConcordBytes
import ConcordDrivers
import ConcordRaft
import ConcordReplica
import Testing

@Suite struct HandshakeTests {
    @Test func `each side learns the other's identity`() {
        var conversation = Conversation(dialer: peerIdentity("a", cluster: 9), acceptor: peerIdentity("b", cluster: 9))
        conversation.run()
        #expect(conversation.dialerResult == .established(peerIdentity("b", cluster: 9)))
        #expect(conversation.acceptorResult == .established(peerIdentity("a", cluster: 9)))
    }

    @Test func `a handshake succeeds when one side has no cluster yet`() {
        var conversation = Conversation(dialer: peerIdentity("a"), acceptor: peerIdentity("b", cluster: 9))
        conversation.run()
        #expect(conversation.dialerResult == .established(peerIdentity("b", cluster: 9)))
        #expect(conversation.acceptorResult == .established(peerIdentity("a")))
    }

    @Test func `a member without a secret connects only to another without one`() {
        var none = Conversation(dialerSecret: "", acceptorSecret: "")
        none.run()
        #expect(none.dialerResult == .established(peerIdentity("b")))
        var one = Conversation(dialerSecret: "", acceptorSecret: "secret")
        one.run()
        #expect(one.acceptorResult == .failed(.wrongSecret))
    }

    @Test func `both sides fail when the secrets differ`() {
        var conversation = Conversation(dialerSecret: "secret", acceptorSecret: "Secret")
        conversation.run()
        #expect(conversation.acceptorResult == .failed(.wrongSecret))
        #expect(conversation.dialerResult == .failed(.refused(.wrongSecret)))
    }

    @Test func `the dialer rejects an acceptor that does not know the secret`() {
        // The acceptor skips verification and sends an arbitrary tag.
        var conversation = Conversation()
        _ = conversation.acceptor.receive(&conversation.toAcceptor, output: &conversation.toDialer)
        #expect(conversation.dialer.receive(&conversation.toDialer, output: &conversation.toAcceptor) == .needMore)
        PeerFrame.append(.proof, to: &conversation.toDialer) { $0.writeRaw([UInt8](repeating: 7, count: 32)) }
        let result = conversation.dialer.receive(&conversation.toDialer, output: &conversation.toAcceptor)
        #expect(result == .failed(.wrongSecret))
    }

    @Test func `both sides detect a cluster mismatch after authenticating`() {
        var conversation = Conversation(dialer: peerIdentity("a", cluster: 8), acceptor: peerIdentity("b", cluster: 9))
        conversation.run()
        let (eight, nine) = (ClusterID(8), ClusterID(9))
        #expect(conversation.acceptorResult == .failed(.otherCluster(theirs: eight, own: nine)))
        #expect(conversation.dialerResult == .failed(.otherCluster(theirs: nine, own: eight)))
    }

    @Test func `a joining member accepts only the expected cluster`() {
        let (eight, nine) = (ClusterID(8), ClusterID(9))
        var wrong = Conversation(dialer: peerIdentity("a", cluster: 8), acceptor: peerIdentity("b"), acceptorExpects: 9)
        wrong.run()
        #expect(wrong.acceptorResult == .failed(.otherCluster(theirs: eight, own: nine)))
        #expect(wrong.dialerResult == .failed(.otherCluster(theirs: nine, own: eight)))
        var right = Conversation(dialer: peerIdentity("a", cluster: 9), acceptor: peerIdentity("b"), acceptorExpects: 9)
        right.run()
        #expect(right.acceptorResult == .established(peerIdentity("a", cluster: 9)))
        // The joining member must report no cluster id, or it would not be sent the configuration.
        #expect(right.dialerResult == .established(peerIdentity("b")))
        var dialling = Conversation(
            dialer: peerIdentity("a"), acceptor: peerIdentity("b", cluster: 8), dialerExpects: 9)
        dialling.run()
        #expect(dialling.dialerResult == .failed(.otherCluster(theirs: eight, own: nine)))
    }

    @Test func `a peer with this member's own id is rejected`() {
        var conversation = Conversation(
            dialer: peerIdentity("a"), acceptor: peerIdentity("b", id: peerIdentity("a").id.rawValue))
        conversation.run()
        #expect(conversation.acceptorResult == .failed(.ownID))
        #expect(conversation.dialerResult == .failed(.refused(.ownID)))
    }

    @Test func `a proof replayed from an earlier handshake is rejected`() {
        var recorded = Conversation()
        var bytes = ByteQueue()
        bytes.append(recorded.toAcceptor.take(recorded.toAcceptor.count))
        let hello = bytes
        recorded.toAcceptor = hello
        _ = recorded.acceptor.receive(&recorded.toAcceptor, output: &recorded.toDialer)
        _ = recorded.dialer.receive(&recorded.toDialer, output: &recorded.toAcceptor)
        let proof = recorded.toAcceptor

        var victim = Conversation(acceptorNonce: 3)
        victim.toAcceptor = hello
        #expect(victim.acceptor.receive(&victim.toAcceptor, output: &victim.toDialer) == .needMore)
        victim.toAcceptor = proof
        #expect(victim.acceptor.receive(&victim.toAcceptor, output: &victim.toDialer) == .failed(.wrongSecret))
    }

    @Test func `a reflected hello is rejected`() {
        var conversation = Conversation()
        var mirrored = conversation.toAcceptor
        var output = ByteQueue()
        // The hello carries the dialer's own id, so it is rejected before the role is checked.
        #expect(conversation.dialer.receive(&mirrored, output: &output) == .failed(.ownID))

        // Another dialer's hello must be rejected too, or it could elicit a proof for the wrong role.
        var other = ByteQueue()
        _ = Handshake(role: .dialer, identity: peerIdentity("c"), secret: [], nonce: peerNonce(5), output: &other)
        var fresh = Conversation()
        #expect(fresh.dialer.receive(&other, output: &output) == .failed(.malformed))
    }

    @Test func `changing any byte of the dialer's hello fails the handshake`() throws {
        let length = Conversation().toAcceptor.count
        for position in 4..<length - 4 {
            var conversation = Conversation()
            var payload = Array(conversation.toAcceptor.take(length)[5..<length - 4])
            guard position - 5 >= 0 && position - 5 < payload.count else { continue }
            payload[position - 5] ^= 1
            PeerFrame.append(.hello, to: &conversation.toAcceptor) { $0.writeRaw(payload) }
            conversation.run()
            if case .established = conversation.acceptorResult { Issue.record("byte \(position) is not covered") }
            if case .established = conversation.dialerResult { Issue.record("byte \(position) is not covered") }
        }
    }

    @Test func `the acceptor waits for more input wherever a hello is truncated`() {
        let complete = Conversation().toAcceptor
        for count in 0..<complete.count {
            var conversation = Conversation()
            var part = ByteQueue()
            part.append(Array(complete.storage[..<count]))
            #expect(conversation.acceptor.receive(&part, output: &conversation.toDialer) == .needMore)
            #expect(conversation.toDialer.isEmpty)
        }
    }

    @Test func `a handshake succeeds when bytes arrive one at a time`() {
        var conversation = Conversation()
        var fromDialer = ByteQueue()
        var fromAcceptor = ByteQueue()
        swap(&fromDialer, &conversation.toAcceptor)
        for _ in 0..<2000 {
            if !fromDialer.isEmpty {
                conversation.toAcceptor.append(fromDialer.take(1))
                if conversation.acceptorResult == .needMore {
                    conversation.acceptorResult = conversation.acceptor.receive(
                        &conversation.toAcceptor, output: &fromAcceptor)
                }
            }
            if !fromAcceptor.isEmpty {
                conversation.toDialer.append(fromAcceptor.take(1))
                if conversation.dialerResult == .needMore {
                    conversation.dialerResult = conversation.dialer.receive(
                        &conversation.toDialer, output: &fromDialer)
                }
            }
        }
        #expect(conversation.dialerResult == .established(peerIdentity("b")))
        #expect(conversation.acceptorResult == .established(peerIdentity("a")))
    }

    @Test func `bytes after the handshake stay in the input`() {
        var conversation = Conversation()
        _ = conversation.acceptor.receive(&conversation.toAcceptor, output: &conversation.toDialer)
        _ = conversation.dialer.receive(&conversation.toDialer, output: &conversation.toAcceptor)
        conversation.toAcceptor.append([1, 2, 3])
        let result = conversation.acceptor.receive(&conversation.toAcceptor, output: &conversation.toDialer)
        #expect(result == .established(peerIdentity("a")))
        #expect(conversation.toAcceptor.take(3) == [1, 2, 3])
    }

    @Test(arguments: 0..<200 as Range<UInt64>)
    func `random bytes never authenticate and never trap`(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        var conversation = Conversation()
        let garbage = (0..<random.below(300)).map { _ in UInt8(truncatingIfNeeded: random.next()) }
        var input = ByteQueue()
        if random.chance(percent: 50) {
            // Use a valid frame, so that the garbage gets past the checksum.
            PeerFrame.append(random.chance(percent: 50) ? .hello : .proof, to: &input) { $0.writeRaw(garbage) }
        } else {
            input.append(garbage)
        }
        let result = conversation.acceptor.receive(&input, output: &conversation.toDialer)
        if case .established = result { Issue.record("seed \(seed) was let in") }
    }

    @Test func `an HTTP request is rejected with advice to check the port`() {
        var conversation = Conversation()
        var input = ByteQueue()
        input.append(Array("GET /v1/status HTTP/1.1\r\nHost: localhost\r\n\r\n".utf8))
        #expect(conversation.acceptor.receive(&input, output: &conversation.toDialer) == .failed(.malformed))
        #expect(HandshakeFailure.malformed.advice.contains("peer port"))
    }

    @Test func `an unsupported version is reported whatever the rest of its hello contains`() {
        var conversation = Conversation()
        var input = ByteQueue()
        PeerFrame.append(.hello, to: &input) { writer in
            writer.writeRaw("CPHI")
            writer.write(UInt16(7))
            writer.write(UInt16(9))
            writer.writeRaw("something new")
        }
        let result = conversation.acceptor.receive(&input, output: &conversation.toDialer)
        #expect(result == .failed(.otherVersion(oldest: 7, newest: 9)))
        let answer = conversation.dialer.receive(&conversation.toDialer, output: &conversation.toAcceptor)
        #expect(answer == .failed(.refused(.otherVersion)))
    }

    @Test func `a peer that offers less than the floor is refused`() {
        var peer = peerIdentity("n")
        peer.featureLevel = ModelLimits.featureLevelFloor - 1
        var (conversation, input) = (Conversation(), ByteQueue())
        PeerFrame.append(.hello, to: &input) {
            $0.writeRaw(PeerHello(role: .dialer, nonce: peerNonce(4), identity: peer).encoded())
        }
        let result = conversation.acceptor.receive(&input, output: &conversation.toDialer)
        #expect(result == .failed(.levelTooLow(peer.featureLevel)))
        let answer = conversation.dialer.receive(&conversation.toDialer, output: &conversation.toAcceptor)
        #expect(answer == .failed(.refused(.otherVersion)))
    }

    @Test func `extra hello fields are accepted only from a newer compatible build`() throws {
        var bytes = PeerHello(role: .dialer, nonce: peerNonce(4), identity: peerIdentity("n")).encoded()
        bytes[6] = 2
        bytes.append(contentsOf: [1, 2, 3])
        #expect(try PeerHello(decoding: bytes).identity == peerIdentity("n"))
        bytes[6] = 1
        #expect(throws: PeerHello.Failure.malformed) { try PeerHello(decoding: bytes) }
    }

    @Test func `a hello has the byte layout described in docs/formats.md`() {
        var peer = peerIdentity("n", cluster: 0x0102, id: 0x0304)
        peer.boot = 5
        peer.featureLevel = 6
        let bytes = PeerHello(role: .acceptor, nonce: peerNonce(7), identity: peer).encoded()
        #expect(Array(bytes[0..<9]) == Array("CPHI".utf8) + [1, 0, 1, 0, 2])
        #expect(Array(bytes[9..<41]) == peerNonce(7))
        #expect(bytes[41] == 4 && bytes[42] == 3 && bytes[43..<57].allSatisfy { $0 == 0 })
        #expect(bytes[57] == 5 && bytes[58..<65].allSatisfy { $0 == 0 })
        #expect(bytes[65] == 2 && bytes[66] == 1 && bytes[67..<81].allSatisfy { $0 == 0 })
        #expect(Array(bytes[81..<88]) == [6, 0, 1, 0, 0, 0, UInt8(ascii: "n")])
        let texts = [peer.name, peer.peerAddress, peer.clientURL, peer.build]
        #expect(bytes.count == 83 + texts.reduce(0) { $0 + 4 + $1.utf8.count })
    }

    @Test func `an oversized handshake frame is rejected as soon as its length is known`() {
        var conversation = Conversation()
        var input = ByteQueue()
        input.append([0xFF, 0xFF, 0x00, 0x00])
        #expect(conversation.acceptor.receive(&input, output: &conversation.toDialer) == .failed(.malformed))
    }
}

@Suite struct PeerFrameTests {
    @Test func `a frame round-trips, even when it is empty or follows consumed bytes`() throws {
        var queue = ByteQueue()
        queue.append([9, 9, 9])
        PeerFrame.append(.message, to: &queue) { $0.writeRaw([1, 2, 3]) }
        PeerFrame.append(.refusal, to: &queue) { _ in }
        queue.consume(3)
        let first = try #require(try PeerFrame.first(in: queue, payloadBytesMax: 3))
        #expect(first.kind == .message)
        #expect(Array(queue.storage[first.payload]) == [1, 2, 3])
        queue.consume(first.byteCount)
        let second = try #require(try PeerFrame.first(in: queue, payloadBytesMax: 0))
        #expect(second.kind == .refusal && second.payload.isEmpty)
        queue.consume(second.byteCount)
        #expect(queue.isEmpty)
        #expect(try PeerFrame.first(in: queue, payloadBytesMax: 0) == nil)
    }

    @Test func `a frame with any single bit flipped is not accepted`() throws {
        var queue = ByteQueue()
        PeerFrame.append(.message, to: &queue) { $0.writeRaw([1, 2, 3]) }
        let bytes = queue.take(queue.count)
        for bit in 0..<bytes.count * 8 {
            var changed = bytes
            changed[bit / 8] ^= 1 << UInt8(bit % 8)
            var input = ByteQueue()
            input.append(changed)
            let frame = try? PeerFrame.first(in: input, payloadBytesMax: 1 << 20)
            #expect(frame == nil, "bit \(bit)")
        }
    }

    @Test func `a frame that is too long, too short or of an unknown kind is rejected`() {
        var queue = ByteQueue()
        PeerFrame.append(.message, to: &queue) { $0.writeRaw([1, 2, 3]) }
        #expect(throws: PeerFrame.Failure.tooLong) { try PeerFrame.first(in: queue, payloadBytesMax: 2) }
        var short = ByteQueue()
        short.append([4, 0, 0, 0, 1, 1, 1, 1])
        #expect(throws: PeerFrame.Failure.tooShort) { try PeerFrame.first(in: short, payloadBytesMax: 100) }
        var unknown = ByteQueue()
        unknown.append([5, 0, 0, 0, 99])
        var writer = ByteWriter()
        writer.write(CRC32C.checksum([99]))
        unknown.append(writer.bytes)
        #expect(throws: PeerFrame.Failure.unknownKind(99)) { try PeerFrame.first(in: unknown, payloadBytesMax: 100) }
    }
}
