import ConcordBytes
import ConcordModel
package import ConcordRaft

/// What a member knows of its machine and of itself, and tells the others. See docs/formats.md for the byte layout.
package struct Vitals: Equatable, Sendable {
    package struct Flags: OptionSet, Sendable {
        package let rawValue: UInt64

        package init(rawValue: UInt64) { self.rawValue = rawValue }

        /// `memoryBytes` is a limit of this member, and not just the machine's memory.
        package static let hasMemoryLimit = Flags(rawValue: 1)
        /// Other machines can reach a port for clients.
        package static let isExposed = Flags(rawValue: 2)
        package static let acceptsPlaintext = Flags(rawValue: 4)
        package static let isDiskFull = Flags(rawValue: 8)
        package static let isDiverged = Flags(rawValue: 16)
    }

    package var flags: Flags = []
    package var memoryBytes: UInt64 = 0
    package var residentBytes: UInt64 = 0
    package var diskFreeBytes = CapacityLimits.bytesMax
    /// The size of the data directory.
    package var diskUsedBytes: UInt64 = 0
    /// The least growth of the log between two snapshots.
    package var logBytes: UInt64 = 0
    /// A moving average of the time to write and sync a batch of the log.
    package var syncMicroseconds: UInt64 = 0
    /// When the first of its certificates expires, in seconds since 1970; 0 if it has none.
    package var certificateExpiry: UInt64 = 0
    package var appliedIndex = LogIndex.zero

    package init() {}

    // MARK: Room

    /// The bytes of state and history that fit into the memory. Without a limit, the state's share is all of it.
    package var memoryRoom: UInt64 {
        if flags.contains(.hasMemoryLimit) { return Vitals.room(inMemory: memoryBytes) }
        return memoryBytes == 0 ? CapacityLimits.bytesMax : min(memoryBytes / 5 * 8, CapacityLimits.bytesMax)
    }

    /// A machine that is really nearly full counts as a limit.
    package var presentRoom: UInt64 { isNearlyFull ? Vitals.room(inMemory: memoryBytes) : memoryRoom }

    package var isNearlyFull: Bool { memoryBytes > 0 && residentBytes > Vitals.highWater(ofMemory: memoryBytes) }

    /// The resident memory from which a member is short of it.
    package static func highWater(ofMemory bytes: UInt64) -> UInt64 { bytes / 100 * 85 }

    /// What each queue of writes may take. The least holds the largest command twice.
    var waitingBytesMax: Int {
        let share = max(Int(memoryBytes / 16), 2 * ModelLimits.commandBytesMax)
        return memoryBytes == 0 ? ReplicaLimits.waitingBytesMax : min(share, ReplicaLimits.waitingBytesMax)
    }

    /// The data beyond which an observer stops. The logged room may exceed the voters' by an eighth, and their reserve for
    /// locks comes on top, so the margin lets an observer of their size follow them.
    package var observerRoom: UInt64 { max(memoryRoom, CapacityLimits.roomBytesMin) / 4 * 5 }

    /// A quarter of the memory is for requests and responses, and 32 MiB for the program and the log. The rest holds the
    /// room two and a half times: a snapshot or a backup pins old versions, and a received state is built beside the old.
    package static func room(inMemory bytes: UInt64) -> UInt64 { (max(bytes / 4 * 3, 32 << 20) - 32 << 20) / 5 * 2 }

    /// The inverse of `room(inMemory:)`.
    package static func memory(forRoom bytes: UInt64) -> UInt64 { (bytes / 2 * 5 + 32 << 20) / 3 * 4 }

    /// The disk holds three snapshots, three stretches of log between them, and three segments of slack. A stretch is
    /// as long as a snapshot, but at least `logBytes`.
    package var diskRoom: UInt64 {
        let usable = max(diskFreeBytes + diskUsedBytes, 48 << 20) - 48 << 20
        return min(usable / 6, usable / 3 - min(usable / 3, logBytes))
    }

    // MARK: Encoding

    func encode(into writer: inout ByteWriter) {
        let numbers = [
            flags.rawValue, memoryBytes, residentBytes, diskFreeBytes, diskUsedBytes, logBytes, syncMicroseconds,
            certificateExpiry, appliedIndex.rawValue,
        ]
        for number in numbers { writer.write(number) }
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        func size() throws(ByteError) -> UInt64 {
            let number = try reader.readUInt64()
            guard number <= CapacityLimits.bytesMax else { throw .tooLong }
            return number
        }
        flags = Flags(rawValue: try size())
        memoryBytes = try size()
        residentBytes = try size()
        diskFreeBytes = try size()
        diskUsedBytes = try size()
        logBytes = try size()
        syncMicroseconds = try size()
        certificateExpiry = try size()
        appliedIndex = LogIndex(try reader.readUInt64())
    }
}

/// The latest vitals of each member, this one included.
struct VitalsBoard: Sendable {
    struct Report: Sendable {
        var vitals: Vitals
        var heardAt: UInt64
        /// Since when it has applied nothing, although another member had applied more.
        var stuckSince: UInt64?
    }

    private var reports: [MemberID: Report] = [:]
    private var ownProgress = (earlier: LogIndex.zero, last: LogIndex.zero)

    /// Returns what this member had applied two measurements ago. Another's report is up to one measurement old.
    mutating func noteOwnProgress(_ index: LogIndex) -> LogIndex {
        defer { ownProgress = (ownProgress.last, index) }
        return ownProgress.earlier
    }

    subscript(member: MemberID) -> Report? { reports[member] }

    func current(of member: MemberID, now: UInt64) -> Vitals? {
        reports[member].flatMap { now < $0.heardAt + ReplicaLimits.vitalsValidMilliseconds ? $0.vitals : nil }
    }

    mutating func record(_ vitals: Vitals, of member: MemberID, now: UInt64) {
        let isStuck =
            current(of: member, now: now)?.appliedIndex == vitals.appliedIndex
            && reports.values.contains { $0.vitals.appliedIndex > vitals.appliedIndex }
        reports[member] = Report(
            vitals: vitals, heardAt: now, stuckSince: isStuck ? reports[member]?.stuckSince ?? now : nil)
    }

    mutating func keep(where isMember: (MemberID) -> Bool) { reports = reports.filter { isMember($0.key) } }
}
