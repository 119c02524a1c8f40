import ConcordModel
import ConcordState
import Testing

@Suite struct SessionTests {
    enum Ending: CaseIterable {
        case close, revoke, expire

        func operation(_ attachment: SessionAttachment) -> Operation {
            switch self {
            case .close: .zooKeeper(.closeSession(attachment))
            case .revoke: .lease(.revoke(attachment.session))
            case .expire: .lease(.expire([attachment.session]))
            }
        }
    }

    private var client = ZNodeClient()

    @Test func `sessions, imports and lifetimes are refused below feature level 3`() {
        var machine = StateMachine()
        _ = machine.perform(.raiseFeatureLevel(2))
        let (hash, attachment) = (machine.stateHash, client.attachment)
        let operations: [Operation] = [
            .zooKeeper(.openSession(ttlMilliseconds: 10_000, passwordDigest: ZNodeClient.digest)),
            .zooKeeper(.resumeSession(attachment.session, passwordDigest: ZNodeClient.digest)),
            .zooKeeper(.closeSession(attachment)),
            .zooKeeper(.write(SessionWrite(attachment: attachment, identities: [], requests: [[.create("/a")]]))),
            .zooKeeper(.importNodes([ImportedNode("/a")], overwrites: false)), .expireNodes,
            .put(PutOperation(key: Key(text: "/a"), value: [], owner: .lifetime(.ttl(1)))),
            .createSequential(
                CreateSequentialOperation(parent: .root, prefix: [], value: [], owner: .lifetime(.container()))),
        ]
        let codes = operations.map { machine.perform($0).code }
        #expect(codes.allSatisfy { $0 == .featureLevelTooLow } && machine.stateHash == hash)
    }

    @Test mutating func `a session is a lease whose id is the revision that opened it`() {
        client.machine.put("/a")
        let outcome = client.openSession()
        #expect(outcome.result?.status == .leaseGranted && outcome.revision == Revision(3))
        #expect(client.machine.refusal(of: SessionAttachment(session: LeaseID(3), number: 1)) == nil)
        #expect(client.machine.sessionTimeout(of: LeaseID(3), passwordDigest: ZNodeClient.digest) == 10_000)
        #expect(client.machine.putOwned("/b", .lease(LeaseID(3))).code == nil)
    }

    @Test mutating func `each resumption gives the next attachment number and no revision`() throws {
        for number: Int64 in 2...4 {
            let (hash, outcome) = (client.machine.stateHash, client.resume())
            #expect(outcome.result?.status == .sessionResumed && outcome.result?.number == number)
            #expect(client.revision == 1 && client.machine.stateHash != hash)
            try client.reload()
        }
    }

    @Test mutating func `a wrong digest neither resumes nor disturbs a session`() {
        let (hash, wrong) = (client.machine.stateHash, ZNodeClient.digest.dropLast() + [8] as [UInt8])
        #expect(client.resume(digest: wrong).code == .leaseExpired)
        #expect(client.machine.sessionTimeout(of: LeaseID(1), passwordDigest: wrong) == nil)
        #expect(client.machine.stateHash == hash && client.machine.refusal(of: client.attachment) == nil)
    }

    @Test mutating func `an ordinary lease is not a session`() {
        let lease = client.machine.grant()
        let hash = client.machine.stateHash
        for number: UInt64 in [0, 1] {
            client.attachment = SessionAttachment(session: lease, number: number)
            let zeros = [UInt8](repeating: 0, count: ZNodeLimits.passwordDigestBytes)
            #expect([client.resume().code, client.resume(digest: zeros).code] == [.leaseExpired, .leaseExpired])
            #expect(client.write([[.create("/a")]]).code != nil)
            #expect(client.send(.zooKeeper(.closeSession(client.attachment))).code != nil)
        }
        #expect(client.machine.stateHash == hash)
    }

    @Test mutating func `a session from a backup cannot be resumed in the new cluster`() throws {
        client.run(.create("/e", isEphemeral: true))
        client.machine.resetForNewCluster(revision: Revision(1000), epoch: Epoch(9), members: [])
        #expect(client.resume().code == .leaseExpired)
        try client.reload()
        #expect(client.resume().code == .leaseExpired)
        client.send(.lease(.expire([LeaseID(1)])))
        #expect(client["/e"] == nil)
    }

    @Test mutating func `an older attachment can neither write nor close`() throws {
        client.run(.create("/e", isEphemeral: true))
        _ = client.resume()
        try client.reload()
        let hash = client.machine.stateHash
        #expect(client.write([[.create("/a")]]).code == .sessionMoved)
        #expect(client.send(.zooKeeper(.closeSession(client.attachment))).code == .sessionMoved)
        #expect(client.machine.stateHash == hash && client.machine.refusal(of: client.attachment) == .sessionMoved)
        client.attachment.number = 2
        client.run(.create("/a"), .check("/e"))
    }

    @Test(arguments: Ending.allCases)
    mutating func `the end of a session removes its ephemeral nodes in one revision`(ending: Ending) throws {
        client.run(.create("/other", isEphemeral: true))
        client.openSession()
        client.run(.create("/p"), .create("/p/a", isEphemeral: true), .create("/b", isEphemeral: true))
        client.run(.set("/b", "x"), .setACL("/p/a", .aliceOnly))
        try client.reload()
        #expect(client.machine.ephemeralNodes(of: client.attachment.session).map(\.text).sorted() == ["/b", "/p/a"])
        #expect(client.send(ending.operation(client.attachment)).revision == Revision(9))
        #expect(client.changes(after: 8)?.sorted() == ["9 deleted /b", "9 deleted /p/a"])
        #expect(client.machine.names("/", .subtree) == ["/other", "/p"] && client.revision == 9)
        #expect([client.resume().code, client.write([[.create("/a")]]).code] == [.leaseExpired, .leaseExpired])
        #expect(client.machine.refusal(of: client.attachment) == .sessionExpired)
        try client.reload()
    }

    @Test mutating func `a resent write or resumption is not applied twice`() throws {
        let origins = [1, 2].map { Origin(member: 1, boot: 1, sequence: $0, done: 0) }
        let requests: [[ZNodeStep]] = [[.create("/n", isSequential: true)], [.create("/a")], [.set("/a")]]
        let resume = Operation.zooKeeper(.resumeSession(LeaseID(1), passwordDigest: ZNodeClient.digest))
        let first = client.write(requests, origin: origins[0])
        client.send(resume, origin: origins[1])
        try client.reload()
        let hash = client.machine.stateHash
        let (again, resumed) = (client.write(requests, origin: origins[0]), client.send(resume, origin: origins[1]))
        #expect(again.replayed && again.code == nil && again.revision == first.revision)
        #expect(resumed.replayed && resumed.result?.number == 2)
        #expect(client.machine.stateHash == hash)
    }
}
