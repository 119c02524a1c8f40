import ConcordModel
import ConcordState
import Testing

@Suite struct NodeLifetimeTests {
    /// The ways in which `/c/x` can go.
    private static let removals: [Operation] = [
        .delete(DeleteOperation(key: Key(text: "/c/x"))),
        .delete(DeleteOperation(key: Key(text: "/c/x"), recursive: true)),
        .transaction(Transaction(success: [.delete("/c/x")])), .lease(.revoke(LeaseID(1))),
        .lease(.expire([LeaseID(1)])), .zooKeeper(.closeSession(ZNodeClient().attachment)),
        .zooKeeper(
            .write(SessionWrite(attachment: ZNodeClient().attachment, identities: [], requests: [[.delete("/c/x")]]))),
    ]

    private var client = ZNodeClient()

    @Test mutating func `every kind of creation can give a lifetime, but not to the parents it creates`() {
        client.machine.putOwned("/p/a", .lifetime(.ttl(10)), parents: true)
        let create = CreateSequentialOperation(
            parent: Key(text: "/p"), prefix: [0x73], value: [], width: 1, owner: .lifetime(.container(20)))
        client.send(.createSequential(create))
        client.machine.transact([.put("/q/b", owner: .lifetime(.ttl(30)))])
        client.run(.create("/r", lifetime: .container(40)), .create("/s", isEphemeral: true, lifetime: .ttl(1)))
        let nodes = client.machine.page("/", .subtree)?.nodes ?? []
        #expect(nodes.map(\.kind) == [.persistent, .ttl, .container, .persistent, .ttl, .container, .ephemeral])
        #expect(nodes.map(\.ttlMilliseconds) == [0, 10, 20, 0, 30, 40, 0] && client.machine.nextNodeDeadline == 10)
        #expect(client["/p/a"]?.stat.lease == nil && client["/r"]?.stat.lease == nil)
    }

    @Test(arguments: [false, true])
    mutating func `a write keeps the lifetime unless it names another owner`(inTransaction: Bool) throws {
        let owners: [(NodeOwner, NodeKind, UInt64?)] = [
            (.lifetime(.ttl(10)), .ttl, 10), (.unspecified, .ttl, 10), (.permanent, .persistent, nil),
            (.lifetime(.ttl(20)), .ttl, 20), (.lease(LeaseID(1)), .ephemeral, nil), (.lifetime(.ttl(30)), .ttl, 30),
            (.lifetime(.container(5)), .container, nil), (.unspecified, .container, nil),
        ]
        for (owner, kind, deadline) in owners {
            let step = Transaction.Step.put("/a", owner: owner)
            _ = inTransaction ? client.machine.transact([step]) : client.machine.putOwned("/a", owner)
            #expect(client.machine.node("/a")?.kind == kind && client.machine.nextNodeDeadline == deadline, "\(owner)")
            try client.reload()
        }
        client.send(.lease(.revoke(LeaseID(1))))
        #expect(client["/a"] != nil)
    }

    @Test mutating func `a TTL node goes when it has been unwritten for its time on the cluster clock`() throws {
        client.advance(to: 100)
        client.run(.create("/t", lifetime: .ttl(50)))
        try client.reload()
        #expect(client.expire(at: 149) == [] && client.revision == 2 && client.machine.nextNodeDeadline == 150)
        client.advance(to: 150)
        client.run(.check("/t"))
        let outcome = client.send(.expireNodes)
        #expect(outcome.result?.status == .nodesExpired && outcome.result?.number == 1)
        #expect(client.events(after: 2) == ["3 delete /t ttl"] && client.machine.nextNodeDeadline == nil)
    }

    @Test mutating func `every write of the value restarts a TTL, and nothing else does`() {
        client.run(.create("/t", "1", lifetime: .ttl(50)))
        let actions: [(inout ZNodeClient) -> Void] = [
            { $0.run(.set("/t", "1")) }, { $0.machine.put("/t", "1") }, { $0.machine.increment("/t") },
            { $0.machine.transact([.put("/t")]) }, { $0.run(.check("/t")) }, { $0.run(.setACL("/t", .open)) },
            { $0.machine.put("/t", condition: .absent) },
        ]
        let deadlines = zip(UInt64(1)..., actions).map { clock, action in
            client.advance(to: clock)
            action(&client)
            return client.machine.nextNodeDeadline
        }
        #expect(deadlines == [51, 52, 53, 54, 54, 54, 54])
    }

    @Test(arguments: [NodeLifetime.ttl(50), .container(50)], removals)
    mutating func `the time starts when the last child goes`(lifetime: NodeLifetime, removal: Operation) throws {
        client.run(.create("/c", lifetime: lifetime), .create("/c/x", isEphemeral: true), .create("/c/y"))
        client.run(.delete("/c/y"))
        #expect(client.machine.nextNodeDeadline == nil && client.expire(at: 1000) == [])
        client.send(removal)
        try client.reload()
        #expect(client.machine.nextNodeDeadline == 1050 && client.expire(at: 1049) == [])
        #expect(client.expire(at: 1050) == ["/c"] && client.events(after: 6) == ["7 delete /c \(lifetime.kind)"])
    }

    @Test mutating func `a container that never had a child stays`() {
        client.run(.create("/a", lifetime: .container()), .create("/b", lifetime: .container(5)), .set("/a"))
        client.multi(.create("/a/x"), .delete("/a/x"), .fail(.badArguments))
        #expect(client.machine.nextNodeDeadline == nil && client.expire(at: 1 << 50) == [])
        #expect(client.machine.names("/") == ["/a", "/b"])
    }

    @Test mutating func `a write does not delay an emptied container, but a new child saves it`() {
        client.run(.create("/c", lifetime: .container(50)), .create("/c/x"), .delete("/c/x"))
        client.advance(to: 40)
        client.run(.set("/c"))
        client.machine.put("/c")
        #expect(client.machine.nextNodeDeadline == 50)
        client.advance(to: 60)
        client.run(.create("/c/y"))
        #expect(client.machine.nextNodeDeadline == nil && client.expire(at: 1000) == [])
    }

    @Test(arguments: removals)
    mutating func `a container without a time goes in the revision after its last child`(removal: Operation) throws {
        client.run(.create("/c", lifetime: .container()), .create("/c/x", isEphemeral: true))
        client.advance(to: 1000)
        var follower = client.machine
        _ = follower.applyUnanswered(Command(operation: removal, featureLevel: 3, wallMilliseconds: 1000))
        #expect(client.send(removal).revision == Revision(4))
        #expect(client.events(after: 4) == ["5 delete /c container"] && client.machine.nextNodeDeadline == nil)
        #expect(follower.stateHash == client.machine.stateHash)
        try client.reload()
    }

    @Test mutating func `the removal of containers cascades up to the first that has a time`() {
        client.run(.create("/a", lifetime: .container(9)), .create("/a/b", lifetime: .container()))
        client.run(.create("/a/b/c", lifetime: .container()), .create("/a/b/c/x"), .delete("/a/b/c/x"))
        #expect(client.events(after: 6) == ["7 delete /a/b/c container", "7 delete /a/b container"])
        #expect(client.machine.nextNodeDeadline == 9)
    }

    @Test mutating func `an expiry takes the containers that it empties along`() {
        client.run(.create("/a", lifetime: .container(9)), .create("/a/b", lifetime: .container()))
        client.run(.create("/a/b/t", lifetime: .ttl(5)))
        #expect(client.expire(at: 100) == ["/a/b/t", "/a/b"] && client.machine.nextNodeDeadline == 109)
        #expect(client.events(after: 4) == ["5 delete /a/b/t ttl", "5 delete /a/b container"])
    }

    @Test mutating func `a container survives a command that replaces its last child`() {
        client.run(.create("/c", lifetime: .container()), .create("/c/x"))
        client.multi(.delete("/c/x"), .create("/c/y"))
        client.machine.transact([.delete("/c/y"), .put("/c/z")])
        #expect(client.machine.node("/c")?.kind == .container && client.children("/c") == ["z"])
    }

    @Test mutating func `a deleted node's deadline does not pass to its successor`() {
        client.run(.create("/p"), .create("/p/c", lifetime: .container()), .create("/p/c/t", lifetime: .ttl(5)))
        client.machine.delete("/p", recursive: true)
        client.machine.put("/p/c/t", parents: true)
        #expect(client.machine.nextNodeDeadline == nil && client.expire(at: 100) == [])
    }

    @Test mutating func `one command removes at most 500 nodes, earliest first`() {
        client.write((0...500).map { [.create("/t\($0)", lifetime: .ttl(1000 - $0))] })
        #expect(client.expire(at: 2000).count == 500 && client.machine.nextNodeDeadline == 1000)
        #expect(client.expire(at: 2000) == ["/t0"])
    }

    @Test mutating func `containers beyond the limit of one command remain due`() throws {
        client.write((0...500).map { [.create("/c\($0)", lifetime: .container())] })
        client.write((0...500).map { [.create("/c\($0)/x", isEphemeral: true)] })
        client.send(.zooKeeper(.closeSession(client.attachment)))
        try client.reload()
        #expect(client.machine.nodesCount == 1 && client.machine.nextNodeDeadline != nil)
        #expect(client.expire(at: 0).count == 1)
    }

    @Test(arguments: [0, 1])
    mutating func `an expiry removes at most 500 nodes even if containers cascade`(others: Int) {
        client.write((0..<others).map { [.create("/t\($0)", lifetime: .ttl(1))] })
        client.write((0..<400).map { [.create("/c\($0)", lifetime: .container())] })
        client.write((0..<400).map { [.create("/c\($0)/t", lifetime: .ttl(5))] })
        #expect(client.expire(at: 5).count == 500)
    }

    @Test mutating func `deadlines survive a restore into a new cluster`() throws {
        client.advance(to: 100)
        client.run(.create("/t", lifetime: .ttl(50)))
        client.machine.resetForNewCluster(revision: Revision(1000), epoch: Epoch(9), members: [])
        try client.reload()
        #expect(client.expire(at: 149) == [] && client.expire(at: 150) == ["/t"])
    }
}
