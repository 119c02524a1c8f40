import ConcordBytes
import ConcordRaft
import ConcordStorage

/// Stresses one member's storage harder than a cluster does, with multi-block entries, repeated truncation, snapshots,
/// a crash in about every third step, and targeted bit rot.
///
/// The trial tracks every write, so it knows which contents recovery may return.
package struct StorageTrial {
    /// Coverage counters.
    package struct Counts: Equatable, Sendable {
        package var snapshots = 0
        package var installed = 0
        package var pruned = 0
        package var segmentsReleased = 0
        package var logsReset = 0
        package var olderSnapshots = 0
        package var groupsPossiblyLost = 0
        package var damageCut = 0
        package var endsLost = 0

        package init() {}
    }

    package internal(set) var problems: [String] = []
    package private(set) var hash: UInt64 = 0
    package internal(set) var counts = Counts()

    /// Whether the end of the log is recorded, and the disk zeroes sectors instead of flipping bits.
    let zeroesSectors: Bool
    /// The last end whose record is known to be durable.
    var recordedEnd: LogEnd?
    var random: SeededRandom
    var disk: SimulatedDisk
    let segmentBytes: Int
    var data: DataDirectory<SimulatedDisk>?
    /// A segment preparation that the log has requested but that has not run yet.
    private var preparation: SegmentPreparation?
    private var sequence: UInt64 = 0
    var clock: UInt64 = 0
    /// The member's cluster: either the member alone, or with peers that can restore lost entries.
    private(set) var configuration: Configuration

    /// The expected durable contents.
    var content = ExpectedDirectory() {
        didSet { if content.log != oldValue.log { logs.append(content.log) } }
    }
    /// Every version of the log so far.
    var logs = [ExpectedLog()]
    /// The highest last entry recorded for any log loss so far.
    var claimed: LastEntry?
    /// The position of an installed snapshot whose base record has not been written to the log yet.
    var pendingBase: LogPosition?
    /// The index up to which the log may have been released.
    var releasedTo = LogIndex.zero
    /// For each write, the possible logs before each of its groups, oldest first. If the last group is corrupted,
    /// recovery returns one of the logs listed for the last write.
    var before: [[ExpectedLog]] = []
    /// The disk location of each write's groups, oldest first.
    var places: [Place] = []
    /// Whether a superseded group is currently corrupted. Only one is allowed: recovery cannot skip two adjacent ones.
    var hasSupersededDamage = false
    /// Whether a superseded group was ever corrupted. Entries needed only by an older snapshot may then be lost.
    var hadSupersededDamage = false

    struct Place {
        var file: String
        var bytes: Range<Int>
        var firstIndex: LogIndex
        var lastIndex: LogIndex
    }

    package init(seed: UInt64, zeroesSectors: Bool = false) {
        self.zeroesSectors = zeroesSectors
        random = SeededRandom(seed: seed ^ (zeroesSectors ? 0x5A45_524F_4544 : 0x5354_4F52_4147))
        disk = SimulatedDisk(seed: random.next())
        segmentBytes = [16 << 10, 32 << 10, 64 << 10][Int(random.below(3))]
        let members = (1...(random.chance(percent: 30) ? 1 : 3)).map { (number: Int) in
            Configuration.Member(id: MemberID(UInt128(number)), name: "m\(number)", peerAddress: "m\(number):1")
        }
        configuration = Configuration(members: members)
    }

    package mutating func run() {
        open(mayBeUnfinished: false)
        for _ in 0..<(50 + random.below(50)) where problems.isEmpty {
            if pendingBase != nil, random.chance(percent: 80) {
                write()
                continue
            }
            if zeroesSectors, random.chance(percent: 40) { recordEnd(mayFail: true) }
            switch random.below(30) {
            case ..<15: write()
            case ..<18: restart()
            case ..<21: zeroesSectors ? zeroSectors() : rot()
            case ..<24: makeSnapshot()
            case ..<26: installSnapshot()
            case ..<28: prune()
            default: release()
            }
        }
    }

    mutating func problem(_ what: String) {
        problems.append("storage trial: \(what)")
    }

    // MARK: Opening

    /// Opens the directory, injecting further crashes during recovery.
    /// - Parameter mayBeUnfinished: whether a group was being written.
    /// - Parameter stages: the states that the last step may have left, from no effect to full effect.
    mutating func open(mayBeUnfinished: Bool, stages: [ExpectedDirectory] = []) {
        // Recovery may write a base record, which a crash can tear like any other group.
        let mayBeReset = pendingBase != nil || stages.contains { $0.opened.log != $0.log }
        for attempt in 0..<5 {
            disk.restart()
            if attempt < 4, random.chance(percent: 20) { armRandomFault(within: 16) }
            do throws(StorageError) {
                let opened = try openOnce()
                disk.disarm()
                let mayBeUnfinished = mayBeUnfinished || mayBeReset && attempt > 0
                return check(opened, mayBeUnfinished: mayBeUnfinished, mayLoseLog: mayBeReset && attempt > 1, stages)
            } catch {
                disk.disarm()
                guard error.isDiskError, attempt < 4 else { return problem("the directory cannot be opened: \(error)") }
                if random.chance(percent: 50) { disk.cutPower() } else { disk.kill() }
            }
        }
    }

    mutating func openOnce() throws(StorageError) -> DataDirectory<SimulatedDisk> {
        let id = MemberID(UInt128(random.next()) << 64 | 1)
        var opened = try DataDirectory.open(disk, newMember: id, name: "alone", segmentBytes: segmentBytes)
        if opened.member.record.clusterID == nil {
            var record = opened.member.record
            var members = configuration.members
            members[0].id = record.id
            configuration = Configuration(members: members)
            (record.clusterID, record.initialConfiguration) = (StorageTrial.cluster, configuration)
            try opened.member.write(record)
        }
        return opened
    }

    static let cluster = ClusterID(5)
    static let seedsPerZeroingTrial: UInt64 = 4

    /// - Parameters:
    ///   - mayBeUnfinished: whether a group was being written.
    ///   - mayLoseLog: whether recovery may report possible log loss.
    mutating func check(
        _ opened: DataDirectory<SimulatedDisk>, mayBeUnfinished: Bool, mayLoseLog: Bool, _ stages: [ExpectedDirectory]
    ) {
        let notes = opened.recovered.notes
        for note in notes {
            switch note {
            case .unfinishedGroupCut where !mayBeUnfinished && !mayLoseLog: problem("no write in flight, but \(note)")
            case .corruptGroupTruncated where !mayLoseLog, .damageCut where !mayLoseLog,
                .recordedEndLost where !mayLoseLog:
                problem("no bit rot, but \(note)")
            default: break
            }
        }
        // A torn base record on top of an unfinished group also looks like bit rot. That case is too rare to
        // distinguish.
        if mayLoseLog { acceptLoss(opened) }
        hasSupersededDamage = notes.contains { if case .supersededDamage = $0 { true } else { false } }
        hadSupersededDamage = hadSupersededDamage || hasSupersededDamage
        let stages = (stages.isEmpty ? [content] : stages).map(\.opened)
        if let reached = stages.firstIndex(where: { $0.matches(opened, on: disk) }) {
            if stages[reached].log != content.log, reached > 0 {
                remember(stages[..<reached].map(\.log), before: stages[reached].log)
                // The locations of the new groups are unknown, and they may overlap the recorded ones.
                places = []
            }
            content = stages[reached]
        } else {
            let found = opened.recovered
            problem(
                "\(content.brief) came back as \(found.hardState), \(found.entries.count) entries "
                    + "after \(found.released.index.rawValue), snapshots "
                    + "\(opened.snapshots.kept.map(\.identity.index.rawValue)), of \(stages.map(\.brief))")
        }
        for case .logReset(let base) in notes {
            counts.logsReset += 1
            dropLog(upTo: base)
        }
        data = opened
        (preparation, pendingBase) = (nil, nil)
        let mixed = hash ^ content.log.lastIndex.rawValue ^ content.hardState.term.rawValue << 32
        hash = (mixed ^ UInt64(content.snapshots.count) << 48) &* 0x9E37_79B9_7F4A_7C15
    }

    /// Drops the expected entries up to `base` after a base record was written.
    private mutating func dropLog(upTo base: LogIndex) {
        places = []
        guard base > content.log.base.index, let position = content.log.position(at: base) else { return }
        let count = Int(base.rawValue - content.log.base.index.rawValue)
        content.log = ExpectedLog(base: position, entries: Array(content.log.entries.dropFirst(count)))
    }

    /// Kills the process or cuts the power while no write is in flight, then reopens the directory.
    mutating func restart() {
        if random.chance(percent: 50) { disk.cutPower() } else { disk.kill() }
        open(mayBeUnfinished: false)
    }

    // MARK: Writing

    private mutating func write() {
        if preparation == nil { preparation = data?.log.nextPreparation() }
        let writes = drawWrites()
        if random.chance(percent: 35) { armRandomFault(within: 6) }
        do throws(StorageError) {
            if random.chance(percent: 60) { try prepare() }
        } catch {
            return crashed(error, mayBeUnfinished: false, [])
        }
        let stages = content.stages(writing: writes)
        let old = segments
        do throws(StorageError) {
            var unwritten = try data?.log.write(writes) ?? nil
            while let rest = unwritten?.rest {
                if preparation == nil { preparation = data?.log.nextPreparation() }
                try prepare()
                unwritten = try data?.log.write([rest]) ?? nil
            }
        } catch {
            return crashed(error, mayBeUnfinished: true, stages)
        }
        disk.disarm()
        let (last, base) = (content.log, pendingBase)
        pendingBase = nil
        guard let end = stages.last else { return }
        content = end
        if base != nil { places = [] }
        guard end.log != last else { return }
        remember(stages.dropLast().map(\.log), before: end.log)
        let first = writes.compactMap { $0.entries.first?.index }.min() ?? end.log.lastIndex
        if base == nil { remember(since: old, from: first) }
    }

    private mutating func prepare() throws(StorageError) {
        guard let work = preparation else { return }
        try work.run(on: &disk)
        data?.log.prepared(work)
        preparation = nil
    }

    /// Records the intermediate logs that led to `log`, each one group apart.
    mutating func remember(_ earlier: [ExpectedLog], before log: ExpectedLog) {
        var distinct: [ExpectedLog] = []
        for state in earlier where state != distinct.last && state != log { distinct.append(state) }
        if !distinct.isEmpty { before.append(distinct) }
        logs += distinct
    }

    private var segments: [String: [UInt8]] {
        disk.durableSnapshot().filter { $0.key.hasPrefix("log-") && !$0.key.hasSuffix(".new") }
    }

    /// Locates the last write's groups by comparing the segments with `old`, and forgets the locations it overwrote.
    private mutating func remember(since old: [String: [UInt8]], from first: LogIndex) {
        var new: [Place] = []
        for (file, bytes) in segments.sorted(by: { $0.key < $1.key }) {
            let was = old[file] ?? []
            guard bytes != was else { continue }
            func isChanged(_ offset: Int) -> Bool {
                offset < was.count ? was[offset] != bytes[offset] : bytes[offset] != 0
            }
            guard let start = bytes.indices.first(where: isChanged), let end = bytes.indices.last(where: isChanged)
            else { continue }
            places.removeAll { $0.file == file && $0.bytes.upperBound > start }
            new.append(
                Place(file: file, bytes: start..<end + 1, firstIndex: first, lastIndex: content.log.lastIndex))
        }
        // Skip a write that spans segments, because it is unknown how its entries were split.
        if new.count == 1 { places += new }
    }

    /// Crashes the process after an injected disk error, then reopens the directory.
    mutating func crashed(_ error: StorageError, mayBeUnfinished: Bool, _ stages: [ExpectedDirectory]) {
        disk.disarm()
        guard error.isDiskError else { return problem("a write failed: \(error)") }
        if !disk.isOff { random.chance(percent: 50) ? disk.cutPower() : disk.kill() }
        open(mayBeUnfinished: mayBeUnfinished, stages: stages)
    }

    mutating func armRandomFault(within operations: UInt64) {
        let moments = SimulatedDisk.CrashPoint.allCases
        let fault: SimulatedDisk.Fault =
            switch random.below(8) {
            case 0: .kill
            case 1: .ioError
            case 2: .full
            default: .powerCut(moments[Int(random.below(UInt64(moments.count)))])
            }
        disk.arm(fault, at: disk.operations + 1 + Int(random.below(operations)))
    }

    /// Generates a batch of up to three writes that append or replace entries and change the term and vote. A pending
    /// snapshot's base record comes first.
    private mutating func drawWrites() -> [LogWrite] {
        var writes: [LogWrite] = []
        var (state, log) = (content.hardState, content.log)
        if let base = pendingBase {
            sequence += 1
            log = ExpectedLog(base: base)
            writes.append(
                LogWrite(sequence: WriteSequence(sequence), hardState: state, base: base, entries: []))
        }
        let committed = max(log.base.index, content.snapshots.first?.position.index ?? .zero)
        for _ in 0...random.below(3) {
            var isNewTerm = false
            if state.term == .zero || random.chance(percent: 40) {
                isNewTerm = true
                let vote = random.chance(percent: 60) ? MemberID(UInt128(1 + random.below(5))) : nil
                state = HardState(term: Term(state.term.rawValue + 1 + random.below(2)), votedFor: vote)
            }
            var added: [Entry] = []
            if random.chance(percent: 85) {
                // Only the leader of a new term may replace uncommitted entries.
                if isNewTerm, random.chance(percent: 60) {
                    let most = log.lastIndex.rawValue - committed.rawValue
                    log.entries.removeLast(Int(min(most, random.below(6))))
                }
                for _ in 0...random.below(4) {
                    let entry = drawEntry(at: log.lastIndex.next, term: state.term)
                    added.append(entry)
                    log.entries.append(entry)
                }
            }
            guard isNewTerm || !added.isEmpty else { continue }
            sequence += 1
            writes.append(
                LogWrite(sequence: WriteSequence(sequence), hardState: isNewTerm ? state : nil, entries: added))
        }
        return writes
    }

    private mutating func drawEntry(at index: LogIndex, term: Term) -> Entry {
        clock += random.below(20)
        let count = random.chance(percent: 30) ? 3000 + random.below(9000) : random.below(300)
        let seed = UInt8(truncatingIfNeeded: random.next())
        let payload = (0..<count).map { UInt8(truncatingIfNeeded: $0) &+ seed }
        return Entry(index: index, term: term, clock: clock, kind: .commands, payload: payload)
    }
}
