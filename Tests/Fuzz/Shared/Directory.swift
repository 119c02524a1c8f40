import ConcordBytes
import ConcordRaft
import ConcordStorage

/// The files of a data directory, and the mutations that a fuzz input applies to them.
struct Directory {
    static let block = StorageLimits.blockBytes
    static let segmentBytes = 2 * block
    static let member = MemberID(7)
    private static let wholeNames =
        ["member", "vote"] + (1...4).map { "log-000000000000000\($0)" } + ["member.new", "log-0000000000000005.new"]
    private static let releasedNames =
        ["member", "vote"] + (2...6).map { "log-000000000000000\($0)" }
        + ["snapshot-0000000000000006-0000000000000001", "snapshot-0000000000000014-0000000000000003"]

    let names: [String]
    /// The contents of each file in `names`, or `nil` if the file is missing.
    var files: [[UInt8]?]
    /// The number of mutations, and whether each stayed within one block of a file other than the member record.
    private(set) var changes = 0
    private(set) var isWithinOneBlock = true

    init(_ disk: SimulatedDisk, names: [String] = wholeNames) {
        self.names = names
        files = names.map { disk.contents(of: $0) }
    }

    /// The files, entries and hard state after a log group was written.
    struct Stage {
        var directory: Directory
        /// The position just before `entries`.
        var base = LogPosition.start
        /// All entries, including released ones.
        var entries: [Entry]
        var hardState: HardState

        /// Whether `found` is this stage's log. It may lack a released prefix, and a suffix whose loss was recorded.
        func contains(_ found: RecoveredLog) -> Bool {
            guard found.released.index >= base.index else { return false }
            let place = Int(found.released.index.rawValue - base.index.rawValue)
            guard place <= entries.count else { return false }
            let position = place == 0 ? base : Directory.position(of: entries[place - 1])
            let rest = entries[place...]
            return position == found.released
                && (found.hardState.possibleLogLoss == nil
                    ? rest.elementsEqual(found.entries) : rest.starts(with: found.entries))
        }

        /// Whether `found` is this stage's hard state, or the one that recovery derives from it after a log loss.
        func explains(_ found: HardState) -> Bool {
            guard let possibleLogLoss = found.possibleLogLoss else { return found == hardState }
            return found.term == hardState.term.next && possibleLogLoss.term == found.term && found.votedFor == nil
        }

        /// The index and term of the last entry.
        var last: LastEntry {
            let last = entries.last.map { Directory.position(of: $0) } ?? base
            return LastEntry(term: last.term, index: last.index)
        }
    }

    /// The stages of a log that gets entries 1 to 3, then 4 and 5, then a conflicting 4 from a later term, then a large
    /// 5.
    static let stages: [Stage] = {
        let disk = SimulatedDisk(seed: 1)
        guard var opened = try? openNew(disk) else { preconditionFailure("a new directory does not open") }
        let start = HardState(term: .zero, votedFor: nil)
        var stages = [Stage(directory: Directory(disk), entries: [], hardState: start)]
        let writes = [
            LogWrite(
                sequence: .zero, hardState: HardState(term: Term(1), votedFor: member), entries: entries(1...3, term: 1)
            ),
            LogWrite(sequence: .zero, hardState: nil, entries: entries(4...5, term: 1)),
            LogWrite(
                sequence: .zero, hardState: HardState(term: Term(2), votedFor: MemberID(9)),
                entries: entries(4...4, term: 2)),
            LogWrite(sequence: .zero, hardState: nil, entries: entries(5...5, term: 2, bytes: block)),
        ]
        for write in writes {
            let isWritten: Void? = try? { _ = try opened.log.write([write]) }()
            precondition(isWritten != nil, "a healthy disk refuses a write")
            guard let last = stages.last, let first = write.entries.first else { break }
            let kept = last.entries.prefix(Int(first.index.rawValue) - 1)
            stages.append(
                Stage(
                    directory: Directory(disk), entries: kept + write.entries,
                    hardState: write.hardState ?? last.hardState))
        }
        return stages
    }()

    /// The stages of a log with snapshots. It starts with entries 1 to 9, a snapshot at 6 and its first segment
    /// released. It then gets entries 10 to 12, an installed snapshot at index 20 of term 3, and entries 21 to 23.
    static let releasedStages: [Stage] = {
        let disk = SimulatedDisk(seed: 1)
        guard var opened = try? openNew(disk) else { preconditionFailure("a new directory does not open") }
        var stages: [Stage] = []
        var last = Stage(
            directory: Directory(disk, names: releasedNames), entries: [],
            hardState: HardState(term: .zero, votedFor: nil))
        func write(_ new: [Entry], _ term: UInt64, base: LogPosition? = nil) {
            let hardState = HardState(term: Term(term), votedFor: member)
            let write = LogWrite(sequence: .zero, hardState: hardState, base: base, entries: new)
            let isWritten: Void? = try? { _ = try opened.log.write([write]) }()
            precondition(isWritten != nil, "a healthy disk refuses a write")
            if let base { (last.base, last.entries) = (base, []) }
            last.entries += new
            last.hardState = hardState
        }
        func keep() {
            last.directory = Directory(disk, names: releasedNames)
            stages.append(last)
        }
        for first: UInt64 in [1, 4, 7] { write(entries(first...first + 2, term: 1), 1) }
        addSnapshot(position(of: entries(6...6, term: 1)[0]), on: disk)
        let isReleased: Void? = try? opened.log.release(upTo: LogIndex(6))
        precondition(isReleased != nil, "a healthy disk refuses a release")
        keep()
        write(entries(10...12, term: 1), 1)
        keep()
        let base = LogPosition(index: LogIndex(20), term: Term(3), clock: 20)
        addSnapshot(base, on: disk)
        write([], 3, base: base)
        keep()
        write(entries(21...23, term: 3), 3)
        keep()
        return stages
    }()

    private static func addSnapshot(_ position: LogPosition, on disk: SimulatedDisk) {
        let base = SnapshotMetadata(position: position, configuration: configuration)
        guard var writer = try? SnapshotWriter(SnapshotHeader(cluster: ClusterID(5), base: base), on: disk) else {
            preconditionFailure("a healthy disk refuses a snapshot")
        }
        for piece: [UInt8] in [[1, 2, 3], [UInt8](repeating: 7, count: 40)] {
            let isWritten: Void? = try? writer.append(piece)
            precondition(isWritten != nil, "a healthy disk refuses a piece")
        }
        let finished = try? writer.finish()
        precondition(finished != nil, "a healthy disk refuses the end of a snapshot")
    }

    static func position(of entry: Entry) -> LogPosition {
        LogPosition(index: entry.index, term: entry.term, clock: entry.clock)
    }

    private static func entries(_ indices: ClosedRange<UInt64>, term: UInt64, bytes: Int = 20) -> [Entry] {
        indices.map { index in
            Entry(
                index: LogIndex(index), term: Term(term), clock: index, kind: .commands,
                payload: [UInt8](repeating: UInt8(index), count: bytes))
        }
    }

    static func open(_ disk: SimulatedDisk) throws(StorageError) -> DataDirectory<SimulatedDisk> {
        try DataDirectory.open(disk, newMember: member, name: "a", segmentBytes: segmentBytes)
    }

    /// Creates the directory for a member of a three-member cluster, whose peers could restore lost entries.
    private static func openNew(_ disk: SimulatedDisk) throws(StorageError) -> DataDirectory<SimulatedDisk> {
        var opened = try open(disk)
        var record = opened.member.record
        (record.clusterID, record.initialConfiguration) = (ClusterID(5), configuration)
        try opened.member.write(record)
        return opened
    }

    private static let configuration = Configuration(
        members: [member, MemberID(8), MemberID(9)].map {
            Configuration.Member(id: $0, name: "m\($0.rawValue)", peerAddress: "m\($0.rawValue):1")
        })

    /// Whether any sector starts or ends with a zero byte where `other` has none. Recovery may treat such a sector as
    /// never written.
    func lacksSectors(of other: Directory) -> Bool {
        zip(files, other.files).contains { mine, theirs in
            guard let mine, let theirs else { return false }
            return zip(mine, theirs).enumerated().contains { offset, bytes in
                bytes.0 == 0 && bytes.1 != 0 && [0, 511].contains(offset % 512)
            }
        }
    }

    /// Whether the directory is refused because a counter is exhausted, which never happens to a real log.
    static func hasExhaustedCounter(_ disk: SimulatedDisk) -> Bool {
        do throws(StorageError) {
            _ = try open(disk)
            return false
        } catch {
            guard case .damaged(_, _, let what) = error else { return false }
            return what.hasSuffix(" has reached the maximum")
        }
    }

    func disk() -> SimulatedDisk {
        let disk = SimulatedDisk(seed: 1)
        for (name, bytes) in zip(names, files) {
            if let bytes { disk.replaceContents(of: name, with: bytes) }
        }
        return disk
    }

    /// Applies one mutation chosen by the input to a byte, a block or a whole file. Replacement files come from
    /// `stages`.
    mutating func change(_ parts: inout InputBytes, among stages: [Stage] = stages) {
        let number = parts.number(below: names.count)
        var bytes = files[number] ?? []
        let offset = bytes.isEmpty ? 0 : parts.number(below: bytes.count)
        let blockStart = offset / Directory.block * Directory.block
        let blockEnd = min(bytes.count, blockStart + Directory.block)
        let kind = parts.byte() % 9
        changes += 1
        isWithinOneBlock = isWithinOneBlock && kind < 4 && number > 0
        switch kind {
        case 0 where !bytes.isEmpty: bytes[offset] ^= parts.byte()
        case 1: Directory.put(parts.piece(), at: offset, in: &bytes, end: blockEnd)
        case 2: Directory.put([UInt8](repeating: 0, count: blockEnd - blockStart), at: blockStart, in: &bytes)
        case 3: Directory.put(Directory.littleEndian(parts.boundaryInteger()), at: offset, in: &bytes, end: blockEnd)
        case 4: bytes.removeLast(bytes.count - offset)
        case 5: bytes += [UInt8](repeating: 0, count: parts.number(below: 3) * Directory.block) + parts.piece()
        case 6:
            let from = files[parts.number(below: files.count)] ?? []
            let start = parts.number(below: from.count / Directory.block + 1) * Directory.block
            let copied = Array(from[start..<min(from.count, start + Directory.block)])
            Directory.put(copied, at: blockStart, in: &bytes)
        case 7:
            files[number] = nil
            return
        default:
            let stage = stages[parts.number(below: stages.count)]
            files[number] =
                stage.directory.files[parts.number(below: 2) == 0 ? number : parts.number(below: files.count)]
            return
        }
        files[number] = bytes
    }

    private static func put(_ new: [UInt8], at offset: Int, in bytes: inout [UInt8], end: Int = .max) {
        for (place, byte) in zip(offset..<min(bytes.count, end), new) { bytes[place] = byte }
    }

    static func littleEndian(_ number: UInt64) -> [UInt8] {
        (0..<8).map { UInt8(truncatingIfNeeded: number >> UInt64(8 * $0)) }
    }
}
