import ConcordBytes
import ConcordModel
import ConcordState
import Testing

/// A state machine together with one ZooKeeper session, which is opened at revision 1.
struct ZNodeClient {
    static let digest = [UInt8](repeating: 7, count: ZNodeLimits.passwordDigestBytes)

    var machine = StateMachine.withLeases
    var attachment = SessionAttachment(session: LeaseID(1), number: 1)
    var identities: [ACLIdentity] = []
    var principal = Principal.anonymous
    var wallMilliseconds: UInt64 = 1000

    init() { openSession() }

    var revision: UInt64 { machine.revision.rawValue }

    @discardableResult
    mutating func send(_ operation: Operation, origin: Origin? = nil) -> Outcome {
        machine.apply(
            Command(
                operation: operation, origin: origin, principal: principal.bytes, featureLevel: 3,
                wallMilliseconds: wallMilliseconds))
    }

    /// Opens another session, which the client uses from then on.
    @discardableResult
    mutating func openSession() -> Outcome {
        let outcome = send(.zooKeeper(.openSession(ttlMilliseconds: 10_000, passwordDigest: Self.digest)))
        attachment = SessionAttachment(session: LeaseID(outcome.revision.rawValue), number: 1)
        return outcome
    }

    mutating func resume(digest: [UInt8] = ZNodeClient.digest) -> Outcome {
        send(.zooKeeper(.resumeSession(attachment.session, passwordDigest: digest)))
    }

    @discardableResult
    mutating func write(_ requests: [[ZNodeStep]], origin: Origin? = nil) -> Outcome {
        let write = SessionWrite(attachment: attachment, identities: identities, requests: requests)
        return send(.zooKeeper(.write(write)), origin: origin)
    }

    @discardableResult
    mutating func multi(_ steps: ZNodeStep...) -> ZNodeResult? { write([steps]).znodeResults.first }

    /// Sends each step as a request of its own, and returns their errors.
    mutating func errors(_ steps: ZNodeStep...) -> [ZooKeeperError?] {
        write(steps.map { [$0] }).znodeResults.map(\.error)
    }

    /// Sends each step in a command of its own, and expects it to succeed.
    mutating func run(_ steps: ZNodeStep..., sourceLocation: SourceLocation = #_sourceLocation) {
        for step in steps {
            let errors = errors(step)
            #expect(errors == [nil], "\(step)", sourceLocation: sourceLocation)
        }
    }

    /// Creates a sequential node and returns its path.
    mutating func sequential(_ prefix: String) -> String? {
        multi(.create(prefix, isSequential: true))?.steps?.first?.key.text
    }

    @discardableResult
    mutating func importNodes(_ nodes: ImportedNode..., overwrites: Bool = false) -> Outcome {
        send(.zooKeeper(.importNodes(nodes, overwrites: overwrites)))
    }

    mutating func advance(to clock: UInt64) { machine.beginEntry(epoch: machine.epoch, clock: clock) }

    /// Advances the cluster clock, expires nodes, and returns the paths of those that were removed.
    mutating func expire(at clock: UInt64) -> [String] {
        let before = machine.revision
        advance(to: clock)
        send(.expireNodes)
        return machine.events(after: before, limit: 10_000).map(\.key.text)
    }

    subscript(path: String) -> ZNode? { machine.znode(Key(text: path)) }

    func children(_ path: String) -> [String] { machine.childNames(of: Key(text: path)) }

    /// Returns the error with which a read of the value fails.
    func readError(_ path: String) -> ZooKeeperError? {
        let caller = machine.caller(principal, identities, clock: machine.clock)
        do {
            _ = try machine.znode(Key(text: path), needing: .read, as: caller)
            return nil
        } catch {
            return error
        }
    }

    /// Returns the events after `revision`, each in the form `3 put /a client`.
    func events(after revision: UInt64) -> [String] {
        machine.events(after: Revision(revision), limit: 10_000).map {
            "\($0.revision.rawValue) \($0.kind) \($0.key.text) \($0.cause)"
        }
    }

    /// Returns the changes after `revision`, each in the form `3 created /a`.
    func changes(after revision: UInt64) -> [String]? {
        machine.znodeChanges(after: Revision(revision), limit: 10_000)?.map {
            "\($0.revision.rawValue) \($0.kind) \($0.key.text)"
        }
    }

    /// Checks the hash, a scrub and an image, and continues with the state that was loaded from the image.
    mutating func reload(sourceLocation: SourceLocation = #_sourceLocation) throws {
        machine = try machine.verifiedCopy(sourceLocation: sourceLocation)
    }
}

extension StateMachine {
    func childNames(of key: Key) -> [String] {
        var names: [String] = []
        forEachChildName(of: key) { names.append(String(decoding: $0.bytes, as: UTF8.self)) }
        return names.sorted()
    }

    /// Checks the hash and a scrub, and returns the state after a round trip through its image.
    func verifiedCopy(sourceLocation: SourceLocation = #_sourceLocation) throws -> StateMachine {
        var scrub = StateScrub(self)
        let isIntact = scrub.advance(in: self, records: .max, bytes: .max)
        try #require(isIntact == true && stateHash == recomputedHash(), sourceLocation: sourceLocation)
        let copy = try reloaded()
        try #require(copy.stateHash == stateHash && copy.recomputedHash() == stateHash, sourceLocation: sourceLocation)
        try #require(copy.nextNodeDeadline == nextNodeDeadline, sourceLocation: sourceLocation)
        return copy
    }

    /// Reads a node's history in pages with a limit of 1. It gives up after 1000 pages, in case they never end.
    func pagedHistory(of key: Key) -> [Event] {
        var (events, next) = ([Event](), Revision?.none)
        for _ in 0..<1000 {
            let query = HistoryQuery(key: key, at: next, limit: 1, bytesMax: 1 << 20)
            guard case .history(let page) = answer(.history(query)) else { break }
            events += page.events
            next = page.next
            if next == nil { break }
        }
        return events
    }
}
