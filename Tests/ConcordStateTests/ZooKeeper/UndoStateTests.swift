import ConcordModel
import ConcordState
import Testing

@Suite struct UndoStateTests {
    private static let (etcd, consul) = (Key(EtcdRange.stored([1, 0xFF])), Key(ConsulSpace.key.stored("a/b".utf8)))
    private var client = ZNodeClient()

    init() { client.send(.raiseFeatureLevel(UndoLimits.featureLevel)) }

    private func put(_ key: Key, acl: ACL? = nil, at revision: UInt64 = 0, next: UInt64 = 0) -> UndoStep {
        var contents = KeyContents(value: [7])
        contents.acl = acl
        contents.flags = key == Self.consul ? .max : 0
        return UndoStep(key, .put(contents), at: Revision(revision), nextSequence: next)
    }

    @discardableResult private mutating func undo(_ steps: UndoStep...) -> RefusalCode? {
        client.send(.undo(UndoOperation(steps))).code
    }

    private func listing(_ prefix: String, at revision: UInt64? = nil) throws -> UndoListing {
        var listing = UndoListing(try #require(KeyPrefix(text: Array(prefix.utf8))))
        listing.at = revision.map { Revision($0) }
        return listing
    }

    private func keys(_ listing: UndoListing) -> [KeyVersion]? {
        if case .undo(.keys(let page)) = client.machine.answer(.undo(.keys(listing))) { page.keys } else { nil }
    }

    @Test(arguments: [false, true])
    mutating func `a deleted node is listed under the ACL that it had last`(isMadeAnew: Bool) throws {
        client.identities = [.alice]
        client.run(.create("/a"))
        var listing = try listing("/a", at: client.revision)
        client.run(.setACL("/a", .aliceOnly))
        client.run(.delete("/a"))
        if isMadeAnew { client.run(.create("/a")) }
        #expect(keys(listing)?.map(\.isACLUnknown) == [true])
        listing.withACLs = true
        #expect(keys(listing)?.map(\.contents.acl) == [.aliceOnly])
    }

    @Test func `the operation needs its feature level`() {
        var old = ZNodeClient()
        #expect(old.send(.undo(UndoOperation([put(Key(text: "/a"))]))).code == .featureLevelTooLow)
    }

    @Test mutating func `keys of all protocols are written in one revision, which an image keeps`() throws {
        let before = client.revision
        #expect(undo(put(Key(text: "/q"), acl: .aliceOnly, next: 9), put(Self.etcd), put(Self.consul)) == nil)
        #expect(client.revision == before + 1 && client.readError("/q") == .noAuth)
        client.machine = try client.machine.reloaded()
        #expect(client.machine.stateHash == client.machine.recomputedHash())
        #expect(keys(try listing("etcd:"))?.first?.contents == put(Self.etcd).contents)
        #expect(keys(try listing("consul:a"))?.first?.contents == put(Self.consul).contents)
        #expect(keys(try listing("consul:", at: before)) == [])
        client.identities = [.alice]
        #expect(client.sequential("/q/") == "/q/0000000009")
    }

    @Test mutating func `a step that fails leaves the state as it was`() {
        client.run(.create("/a"), .create("/a/b"), .create("/e", isEphemeral: true))
        let (hash, last) = (client.machine.stateHash, client.revision)
        let hidden = Key(ConsulSpace.session.stored([1]))
        let cases: [(UndoStep, RefusalCode)] = [
            (put(Key(text: "/a")), .conflict), (put(Key(text: "/e"), at: last), .conflict),
            (put(Key(text: "/no/x")), .parentNotFound), (put(Key(text: "/e/x")), .parentIsEphemeral),
            (UndoStep(Key(text: "/a"), .delete, at: Revision(last - 2)), .notEmpty),
            (UndoStep(Key(text: "/no"), .advance, nextSequence: 1), .conflict), (put(Self.etcd), .invalidRequest),
            (put(.root), .invalidRequest), (put(hidden), .invalidRequest),
            (put(Key(text: "zookeeper-root")), .invalidRequest), (put(Self.consul, acl: .open), .invalidRequest),
        ]
        for (step, code) in cases {
            let refusal = undo(put(Self.etcd), step)
            #expect(refusal == code && client.machine.stateHash == hash, "\(step)")
        }
    }

    @Test mutating func `counters go on from the deletion, whatever the step says, and never fall`() throws {
        client.run(.create("/q"))
        let early = client.revision
        for _ in 0..<3 {
            let item = client.sequential("/q/")
            client.run(.delete(try #require(item)))
        }
        client.run(.delete("/q"))
        #expect(keys(try listing("/q", at: early))?.map(\.nextSequence) == [3])
        undo(put(Key(text: "/q"), next: 1), put(Key(text: "/q/0000000000")))
        #expect(client.sequential("/q/") == "/q/0000000003")
        undo(UndoStep(Key(text: "/q"), .advance, nextSequence: 2))
        #expect(client.sequential("/q/") == "/q/0000000004")
    }

    @Test mutating func `no amount of history since refuses a listing`() throws {
        client.run(.create("/a"), .create("/a.b"))
        for number in 0..<30 { client.run(.create("/a/\(number)", acl: number == 0 ? .aliceOnly : .open)) }
        var listing = try listing("/a", at: client.revision)
        for number in 0..<30 { client.run(.delete("/a/\(number)"), .create("/a/new\(number)")) }
        listing.limit = 7
        var found: [KeyVersion] = []
        var budget = StepBudget(steps: 0)
        while case .undo(.keys(let page)) = client.machine.answer(.undo(.keys(listing)), &budget), !page.keys.isEmpty {
            found += page.keys
            listing.after = page.keys.last?.key
        }
        #expect(found.map(\.key.text) == (["/a"] + (0..<30).map { "/a/\($0)" }).sorted())
        #expect(found.filter(\.isACLUnknown).map(\.key.text) == ["/a/0"] && found[1].contents.acl == nil)
    }

    @Test mutating func `etcd's alarm and import hold an undo back as they do any write`() {
        client.send(.etcd(.alarm(member: 1, isRaised: true)))
        #expect(undo(put(Self.etcd)) == .etcdRule)
        client.send(.etcd(.alarm(member: 1, isRaised: false)))
        var step = EtcdImport()
        step.begins = true
        client.send(.etcd(.importing(step)))
        #expect(undo(put(Self.etcd)) == .etcdRule)
        #expect(undo(put(Self.consul)) == nil)
    }
}
