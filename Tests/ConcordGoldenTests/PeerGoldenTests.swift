import ConcordBytes
import ConcordDrivers
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordServer
import ConcordStorage
import Testing

/// Golden tests for the peer protocol: handshake, frames and messages.
@Suite struct PeerGoldenTests {
    static let probeWithBody = Probe(
        kind: .http(method: "POST", target: "/", headers: [], body: "x"), host: "h", port: 80, timeoutMilliseconds: 258)

    private static func message(_ body: Message.Body) -> Message {
        Message(from: MemberID(1), to: MemberID(2), term: Term(9), body: body)
    }

    private static let consensus: [(name: String, value: Message)] = [
        ("pre-vote request", message(.preVoteRequest(.init(lastIndex: LogIndex(7), lastTerm: Term(3))))),
        ("pre-vote response", message(.preVoteResponse(.init(requestedTerm: Term(9), granted: true)))),
        (
            "vote request by transfer",
            message(.voteRequest(.init(lastIndex: LogIndex(7), lastTerm: Term(3), isByTransfer: true)))
        ),
        ("vote response", message(.voteResponse(.init(requestedTerm: Term(9), granted: false)))),
        (
            "append",
            message(
                .append(
                    .init(
                        previousIndex: LogIndex(6), previousTerm: Term(3), commit: LogIndex(5), round: 11,
                        clusterClock: 250,
                        entries: [
                            Entry(index: LogIndex(7), term: Term(9), clock: 240, kind: .noop, payload: []),
                            Entry(index: LogIndex(8), term: Term(9), clock: 250, kind: .commands, payload: [1, 2]),
                        ])))
        ),
        ("append matched", message(.appendResponse(.init(result: .matched(LogIndex(8)), round: 11)))),
        (
            "append in conflict",
            message(
                .appendResponse(
                    .init(
                        result: .conflict(previousIndex: LogIndex(6), hintIndex: LogIndex(4), hintTerm: Term(2)),
                        round: 11)))
        ),
        ("heartbeat", message(.heartbeat(.init(round: 12, clusterClock: 300)))),
        ("heartbeat response", message(.heartbeatResponse(.init(round: 12)))),
        ("barrier request", message(.barrierRequest(.init(id: 0x1_0000_0001)))),
        ("barrier response", message(.barrierResponse(.init(id: 0x1_0000_0001, index: LogIndex(8))))),
        ("barrier response without an index", message(.barrierResponse(.init(id: 5, index: nil)))),
        ("leader resigned", message(.leaderResigned)), ("newer term", message(.newerTerm)),
        ("stand now", message(.timeoutNow(.init(lastIndex: LogIndex(8))))),
        ("question of a member in doubt", message(.lastEntryRequest)),
        (
            "answer to it",
            message(
                .lastEntryResponse(
                    .init(last: .init(term: Term(3), index: LogIndex(7)), hasPossibleLogLoss: true, configuration: 77)))
        ),
    ]

    @Test func `consensus messages match their golden bytes`() throws {
        let golden = try GoldenFile("consensus")
        try golden.verify(
            PeerGoldenTests.consensus, write: { message in encoded { message.encode(into: &$0) } },
            read: { bytes in try decoded(bytes) { reader throws(ByteError) in try Message(decoding: &reader) } })
        let known = knownKinds { kind throws(ByteError) in
            _ = try decoded([1, kind]) { reader throws(ByteError) in try Message(decoding: &reader) }
        }
        #expect(Set(golden.examples.map { $0.bytes[1] }) == known, "a message has no golden bytes")
    }

    private static let snapshot = SnapshotIdentity(index: LogIndex(90), term: Term(4), bytes: 5000, checksum: 17)

    private static let messages: [(name: String, value: PeerMessage)] = [
        ("consensus", .raft(message(.newerTerm))),
        (
            "forward",
            .forward(
                EncodedCommand(
                    Command(
                        operation: .put(PutOperation(key: Key(text: "/a"), value: [1, 2, 3])),
                        origin: Origin(member: 7, boot: 2, sequence: 9, done: 8), retry: .key([65]))))
        ),
        ("forward refused", .forwardRefused(boot: 3, sequence: 12, overloaded: true)),
        ("announce", .announce(ClusterID(99))),
        (
            "formed",
            .formed(
                ClusterID(98),
                Configuration(members: [.init(id: MemberID(3), name: "c", peerAddress: "127.0.0.1:7401")]))
        ),
        ("positions request", .positionsRequest(id: 4)),
        (
            "positions response",
            .positionsResponse(
                id: 4, [MemberPosition(id: MemberID(3), matchIndex: LogIndex(17), lag: 2, silentMilliseconds: 30)])
        ),
        ("part of a snapshot", .snapshotChunk(.init(identity: snapshot, offset: 4990, bytes: [1, 2, 3]))),
        ("how much of a snapshot", .snapshotStatus(.init(identity: snapshot, received: 5000))),
        ("wish for a leader", .transferRequest(id: 5, target: "b")),
        ("wish for any other leader", .transferRequest(id: 5, target: nil)),
        ("transfer under way", .transferResponse(id: 5, .underWay(MemberID(3)))),
        ("the wished one leads", .transferResponse(id: 5, .leads(Term(9)))),
        ("transfer refused", .transferResponse(id: 5, .refused(.abandoned))),
        ("removed", .removed(LogIndex(41))), ("question whether removed", .membershipRequest),
        ("full disk", .diskSpace(isFull: true)),
        ("forward refused for want of room", .forwardRefusedForSpace(boot: 4, sequence: 77)),
        (
            "state report",
            .stateReport(
                StateReport(points: [
                    IndexedStateHash(index: LogIndex(8), hash: 0x0102),
                    IndexedStateHash(index: LogIndex(13), hash: 1 << 120),
                ]))
        ),
        ("report of a distrusted state", .stateReport(StateReport(points: [], isStateDiverged: true))),
        ("wish for a snapshot", .snapshotRequest(from: LogIndex(77))),
        (
            "keep-alive with a caller",
            .keepAliveRequest(id: 6, KeepAlive(leases: [LeaseID(1)], renews: true).sent(by: .local))
        ),
        (
            "refusal of a keep-alive",
            .keepAliveResponse(
                id: 6,
                [
                    LeaseRenewal(lease: LeaseID(1), status: .unauthenticated),
                    LeaseRenewal(lease: LeaseID(2), status: .forbidden(.admin)),
                ], Revision(3), Epoch(2))
        ),
        ("keep-alive", .keepAliveRequest(id: 6, KeepAlive(leases: [LeaseID(1), LeaseID(258)], renews: true))),
        (
            "answer to a keep-alive",
            .keepAliveResponse(
                id: 6,
                [
                    LeaseRenewal(
                        lease: LeaseID(1), status: .renewed(ttlMilliseconds: 10_000, changeRevision: Revision(9)),
                        remainingMilliseconds: 7000),
                    LeaseRenewal(lease: LeaseID(258), status: .expired),
                    LeaseRenewal(lease: LeaseID(999), status: .notFound),
                ], Revision(300), Epoch(2))
        ),
        (
            "a member that was met",
            .memberMet(
                MemberInfoOperation(
                    member: 3,
                    info: MemberInfo(
                        boot: 5, peerAddress: "h:1", clientURL: "http://h:2", featureLevel: 3, build: "1")))
        ),
        (
            "probes to repeat",
            .probeRequests([
                ProbeRequest(
                    round: ProbeID(7), probe: Probe(kind: .tcp, host: "h", port: 80, timeoutMilliseconds: 2000))
            ])
        ),
        ("a probe with a body to repeat", .probeRequests([ProbeRequest(round: ProbeID(7), probe: probeWithBody)])),
        (
            "results of probes",
            .probeReports([
                ProbeReport(round: ProbeID(7), result: .void),
                ProbeReport(round: ProbeID(8), result: .answered(.warning, reason: "429")),
                ProbeReport(round: ProbeID(9), result: .unanswered(.unreachable, reason: "")),
            ])
        ),
        (
            "recollection",
            .recollection(
                Recollection(
                    sender: Run(boot: 1, number: 2), receiver: Run(boot: 3, number: 4),
                    promise: DiskPromise(term: Term(5), matchIndex: LogIndex(7), committedIndex: LogIndex(6))))
        ),
        ("vitals", .vitals(CapacityGoldenTests.vitals)),
        ("health", .health(report)),
        (
            "candidacy",
            .candidacy(
                Candidacy(
                    isAble: true, isStopping: false, reachedCount: 2, quorumMilliseconds: 3, starvedMilliseconds: 4),
                sentAt: 5)
        ),
        ("candidacy echo", .candidacyEcho(sentAt: 5)),
    ]

    private static var report: HealthReport {
        var report = HealthReport(
            wallMilliseconds: 1, checkedMilliseconds: 2,
            faults: [MemberFault("i", .error, subject: "s", "t", advice: "a")])
        report.silences = [.init(of: MemberID(3), milliseconds: 4)]
        report.lostLeaders = [.init(term: Term(5), ageMilliseconds: 6)]
        return report
    }

    @Test func `peer messages match their golden bytes`() throws {
        let golden = try GoldenFile("peer-messages")
        try golden.verify(
            PeerGoldenTests.messages, write: { message in encoded { message.encode(into: &$0) } },
            read: { bytes in try decoded(bytes) { reader throws(ByteError) in try PeerMessage(decoding: &reader) } })
        let known = knownKinds { tag throws(ByteError) in
            _ = try decoded([tag]) { reader throws(ByteError) in try PeerMessage(decoding: &reader) }
        }
        #expect(Set(golden.examples.map { $0.bytes[0] }) == known, "a tag has no golden bytes")
    }

    // MARK: Handshake

    private static func identity(_ number: UInt8) -> PeerIdentity {
        PeerIdentity(
            id: MemberID(UInt128(number)), name: "m\(number)", boot: 3, peerAddress: "127.0.0.1:7401",
            clientURL: "http://127.0.0.1:7400", featureLevel: 2, build: "0.1.0",
            clusterID: number == 1 ? ClusterID(0xCD) : nil)
    }

    private static func side(_ role: PeerHello.Role, output: inout ByteQueue) -> Handshake {
        let number: UInt8 = role == .dialer ? 1 : 2
        return Handshake(
            role: role, identity: identity(number), secret: [UInt8]("a secret of sixteen".utf8),
            nonce: [UInt8](repeating: number, count: PeerHello.nonceBytes), levelFloor: 2, output: &output)
    }

    /// Covers a complete handshake: both hellos, then both proofs over the transcript.
    @Test func `handshake frames match their golden bytes`() throws {
        let golden = try GoldenFile("handshake").examples
        var (fromDialer, fromAcceptor) = (ByteQueue(), ByteQueue())
        var dialer = PeerGoldenTests.side(.dialer, output: &fromDialer)
        var acceptor = PeerGoldenTests.side(.acceptor, output: &fromAcceptor)
        var frames: [(String, [UInt8])] = []
        var results: [Handshake.Progress] = []
        func take(_ queue: inout ByteQueue, _ name: String) -> ByteQueue {
            let bytes = queue.take(queue.count)
            frames.append((name, Array(bytes)))
            var input = ByteQueue()
            input.append(Array(bytes))
            return input
        }
        for name in ["hello", "proof"] {
            var input = take(&fromDialer, "\(name) of the dialer")
            results.append(acceptor.receive(&input, output: &fromAcceptor))
            input = take(&fromAcceptor, "\(name) of the acceptor")
            results.append(dialer.receive(&input, output: &fromDialer))
        }
        #expect(
            results[2...] == [.established(PeerGoldenTests.identity(1)), .established(PeerGoldenTests.identity(2))])
        for refusal in [HandshakeRefusal.malformed, .otherVersion, .ownID, .wrongSecret] {
            var queue = ByteQueue()
            PeerFrame.append(.refusal, to: &queue) { $0.write(refusal.rawValue) }
            frames.append(("refusal: \(refusal)", Array(queue.take(queue.count))))
        }
        var queue = ByteQueue()
        PeerFrame.append(.message, to: &queue) { PeerMessage.membershipRequest.encode(into: &$0) }
        frames.append(("frame of a message", Array(queue.take(queue.count))))
        var outbox = PeerOutbox()
        outbox.append(.removed(LogIndex(7)))
        while case .piece(let piece) = outbox.next(turnBytes: 5) {
            PeerFrame.append(.piece, to: &queue) { piece.encode(into: &$0) }
        }
        frames.append(("frames of a message in two pieces", Array(queue.take(queue.count))))
        #expect(golden.map(\.name) == frames.map(\.0))
        for (name, bytes) in frames {
            #expect(hexadecimal(bytes) == golden.first { $0.name == name }.map { hexadecimal($0.bytes) }, "\(name)")
        }
        let hello = try PeerHello(decoding: Array(golden[0].bytes[5...].dropLast(4)))
        #expect(hello.identity == PeerGoldenTests.identity(1) && hello.role == .dialer)
    }
}

extension KeepAlive {
    fileprivate func sent(by principal: Principal) -> KeepAlive {
        var keepAlive = self
        keepAlive.principal = principal
        return keepAlive
    }
}
