import ConcordBytes
import ConcordRaft

/// What a voter tells the others of how well it could lead. See docs/formats.md for the byte layout.
package struct Candidacy: Equatable, Sendable {

    /// It is false while the member starts or stops, reaches no quorum, or has trouble with its disk or its state.
    package var isAble: Bool
    package var isStopping: Bool
    /// How many other voters answer it.
    package var reachedCount: UInt8
    /// The round trip in which a quorum answers it, which each write would take.
    package var quorumMilliseconds: UInt32
    /// See `Raft.starvedMilliseconds`.
    package var starvedMilliseconds: UInt32

    package init(
        isAble: Bool, isStopping: Bool, reachedCount: UInt8, quorumMilliseconds: UInt32, starvedMilliseconds: UInt32
    ) {
        self.isAble = isAble
        self.isStopping = isStopping
        self.reachedCount = reachedCount
        self.quorumMilliseconds = quorumMilliseconds
        self.starvedMilliseconds = starvedMilliseconds
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(isAble)
        writer.write(isStopping)
        writer.write(reachedCount)
        writer.write(quorumMilliseconds)
        writer.write(starvedMilliseconds)
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(
            isAble: try reader.readBool(), isStopping: try reader.readBool(), reachedCount: try reader.readUInt8(),
            quorumMilliseconds: try reader.readUInt32(), starvedMilliseconds: try reader.readUInt32())
    }
}

/// The latest candidacy of each other voter, and the round trips to it.
struct CandidateBoard: Sendable {
    struct Entry: Sendable {
        var candidacy: Candidacy
        var heardAt: UInt64
        /// Since when it has been fit to lead, and has said so without a gap.
        var fitSince: UInt64?
    }

    private var entries: [MemberID: Entry] = [:]
    private var echoes: [MemberID: [(at: UInt64, milliseconds: UInt64)]] = [:]

    subscript(member: MemberID) -> Entry? { entries[member] }

    func fitSince(_ member: MemberID, now: UInt64) -> UInt64? {
        entries[member].flatMap { now < $0.heardAt + ReplicaLimits.candidacyGapMilliseconds ? $0.fitSince : nil }
    }

    /// The shortest of the latest round trips, since the others have also waited in a queue; `nil` if it does not answer.
    func roundTrip(to member: MemberID, now: UInt64) -> UInt64? {
        guard let last = echoes[member]?.last, now < last.at + ReplicaLimits.echoValidMilliseconds else { return nil }
        return echoes[member]?.map(\.milliseconds).min()
    }

    mutating func record(_ candidacy: Candidacy, of member: MemberID, isFit: Bool, now: UInt64) {
        entries[member] = Entry(
            candidacy: candidacy, heardAt: now, fitSince: isFit ? fitSince(member, now: now) ?? now : nil)
    }

    mutating func recordEcho(of sentAt: UInt64, from member: MemberID, now: UInt64) {
        // The echo of an earlier run has another clock's time.
        guard sentAt <= now, now - sentAt < ReplicaLimits.echoValidMilliseconds else { return }
        echoes[member] = echoes[member, default: []].suffix(ReplicaLimits.echoesMax - 1) + [(now, now - sentAt)]
    }

    mutating func keep(where isMember: (MemberID) -> Bool) {
        entries = entries.filter { isMember($0.key) }
        echoes = echoes.filter { isMember($0.key) }
    }
}
