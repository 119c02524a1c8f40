package import ConcordBytes

/// An in-memory directory that loses, tears and reorders unsynced writes like the worst real disks, and fails on
/// demand. The same seed produces the same failures.
///
/// Data becomes durable in 512-byte sectors (see `SimulatedFile`). Directory changes become durable in order: a power
/// cut keeps a prefix of the changes since the last directory fsync.
package final class SimulatedDisk: Disk {
    /// A fault to inject into one disk operation.
    package enum Fault: Equatable, Sendable {
        /// The power is cut before the operation, during it, or after it completes but before it returns.
        case powerCut(CrashPoint)
        /// The operation fails part-way with EIO. Later operations succeed, and a later fsync does not report the
        /// error.
        case ioError
        /// The operation fails part-way because the disk is full.
        case full
        /// The process is killed during the operation. Written data stays visible, whether or not it is durable.
        case kill
    }

    package enum CrashPoint: CaseIterable, Sendable {
        case before
        case during
        case after
    }

    /// The limit on the total size of all files, or `nil` for no limit. Writes beyond it fail with `full`.
    package var capacityBytes: Int?
    /// The number of mutating operations started: writes, fsyncs, file creations, renames and removals.
    package private(set) var operations = 0
    /// A description of each operation, recorded only if `keepsHistory` is set.
    package private(set) var history: [String] = []
    package var keepsHistory = false
    /// Whether the power was cut or the process killed. Every operation fails until `restart`.
    package private(set) var isOff = false

    /// Counts of the errors caused by injected faults or by the capacity limit.
    package private(set) var injectedIOErrors = 0
    package private(set) var injectedFullErrors = 0
    /// The number of operations that failed because the disk was full.
    package var fullErrorsReturned: Int { injectedFullErrors }
    private var lastMadeError: DiskError?

    /// The unsynced sectors that power cuts have lost, torn or reordered.
    package private(set) var losses = SectorLosses()

    private var random: SeededRandom
    private var faults: [Int: Fault] = [:]
    private var visibleNames: [String: SimulatedFile] = [:]
    private var durableNames: [String: SimulatedFile] = [:]
    private var nameChanges: [NameChange] = []
    private var handles: [Int: (name: String, file: SimulatedFile)] = [:]
    private var lastHandle = 0

    private enum NameChange {
        case link(String, SimulatedFile)
        case rename(String, String)
        case remove(String)

        func apply(to names: inout [String: SimulatedFile]) {
            switch self {
            case .link(let name, let file): names[name] = file
            case .rename(let name, let newName): names[newName] = names.removeValue(forKey: name)
            case .remove(let name): names[name] = nil
            }
        }
    }

    package init(seed: UInt64, capacityBytes: Int? = nil) {
        random = SeededRandom(seed: seed)
        self.capacityBytes = capacityBytes
    }

    // MARK: Faults

    /// Injects `fault` into the operation with this number, as counted by `operations`.
    package func arm(_ fault: Fault, at number: Int) {
        faults[number] = fault
    }

    /// Cancels all faults that have not fired yet.
    package func disarm() {
        faults.removeAll()
    }

    /// Cuts the power. A random part of the unsynced data survives.
    package func cutPower() {
        isOff = true
        handles.removeAll()
        for change in nameChanges.prefix(Int(random.below(UInt64(nameChanges.count) + 1))) {
            change.apply(to: &durableNames)
        }
        nameChanges.removeAll()
        visibleNames = durableNames
        for (_, file) in visibleNames.sorted(by: { $0.key < $1.key }) { losses.add(file.lose(using: &random)) }
    }

    /// Kills the process that uses the disk. Its files are closed, and unsynced writes stay visible.
    package func kill() {
        isOff = true
        handles.removeAll()
    }

    /// Makes the disk usable again after a power cut or kill.
    package func restart() {
        isOff = false
        handles.removeAll()
    }

    // MARK: Direct access to files

    /// The names of all files, in no particular order.
    package var names: [String] { Array(visibleNames.keys) }

    /// The name under which each open handle was opened.
    package var openFiles: [String] { handles.values.map(\.name).sorted() }

    /// The open files that have been removed or replaced. On a real disk, they would still take up space.
    package var removedOpenFiles: [String] {
        handles.values.filter { handle in !visibleNames.values.contains { $0 === handle.file } }.map(\.name).sorted()
    }

    /// Returns the durable contents of every file whose name is durable.
    package func durableSnapshot() -> [String: [UInt8]] {
        durableNames.mapValues(\.durable)
    }

    /// Returns a file's visible contents, including unsynced writes.
    package func contents(of name: String) -> [UInt8]? {
        visibleNames[name]?.visible
    }

    /// Durably creates or replaces a file.
    package func replaceContents(of name: String, with bytes: [UInt8]) {
        let file = visibleNames[name] ?? SimulatedFile()
        file.replace(with: bytes)
        visibleNames[name] = file
        durableNames[name] = file
    }

    /// Durably removes a file.
    package func discard(_ name: String) {
        visibleNames[name] = nil
        durableNames[name] = nil
    }

    /// Flips one bit of a file to simulate bit rot.
    package func flipBit(_ bit: Int, ofByte offset: Int, in name: String) {
        guard var bytes = contents(of: name), bytes.indices.contains(offset) else { return }
        bytes[offset] ^= 1 << UInt8(bit % 8)
        replaceContents(of: name, with: bytes)
    }

    /// Zeroes the sectors of a file that begin in `bytes`, as a disk does that has lost them.
    package func zeroSectors(_ bytes: Range<Int>, in name: String) {
        visibleNames[name]?.zeroSectors(bytes)
    }

    /// Flips a random bit, preferring non-zero bytes. Every file is equally likely, whatever its size.
    /// - Returns: the location of the bit, or `nil` if all files are empty.
    package func rot(using random: inout SeededRandom) -> (file: String, offset: Int)? {
        let files = visibleNames.filter { !$0.value.visible.isEmpty }.sorted { $0.key < $1.key }
        guard !files.isEmpty else { return nil }
        let (name, file) = files[Int(random.below(UInt64(files.count)))]
        let written = file.visible.indices.filter { file.visible[$0] != 0 }
        let offset =
            written.isEmpty || random.chance(percent: 2)
            ? Int(random.below(UInt64(file.visible.count))) : written[Int(random.below(UInt64(written.count)))]
        flipBit(Int(random.below(8)), ofByte: offset, in: name)
        return (name, offset)
    }

    /// Flips a random bit in the last written block of the files whose names start with `prefix`.
    package func rotEnd(of prefix: String, using random: inout SeededRandom) -> (file: String, offset: Int)? {
        let files = visibleNames.filter { $0.key.hasPrefix(prefix) && $0.value.visible.contains { $0 != 0 } }
        guard let (name, file) = files.max(by: { $0.key < $1.key }),
            let last = file.visible.lastIndex(where: { $0 != 0 })
        else { return nil }
        let block = last / StorageLimits.blockBytes * StorageLimits.blockBytes
        let written = (block...last).filter { file.visible[$0] != 0 }
        let offset = written[Int(random.below(UInt64(written.count)))]
        flipBit(Int(random.below(8)), ofByte: offset, in: name)
        return (name, offset)
    }

    /// Removes all files, like `rm -r`.
    package func erase() {
        visibleNames.removeAll()
        durableNames.removeAll()
        nameChanges.removeAll()
        handles.removeAll()
    }

    /// Sets the capacity so that only `bytes` more bytes fit.
    package func fill(leaving bytes: Int) {
        capacityBytes = visibleNames.values.reduce(bytes) { $0 + $1.visible.count }
    }

    /// Returns a new disk with this disk's durable contents and no armed faults.
    package func copy(seed: UInt64) -> SimulatedDisk {
        let copy = SimulatedDisk(seed: seed, capacityBytes: capacityBytes)
        for (name, bytes) in durableSnapshot() { copy.replaceContents(of: name, with: bytes) }
        return copy
    }

    // MARK: Disk

    package func open(_ name: String, creating: Bool) throws(DiskError) -> DiskFile {
        try checkPower("open \(name)")
        if let file = visibleNames[name] {
            if !handles.values.contains(where: { $0.file === file }) { file.dropCache() }
            return handle(name, file)
        }
        guard creating else { throw DiskError(.notFound, operation: "open \(name)") }
        let file = SimulatedFile()
        let run = try begin("create \(name)")
        change(.link(name, file), in: run)
        try end(run)
        return handle(name, file)
    }

    package func close(_ file: DiskFile) {
        handles[file.number] = nil
    }

    package func size(of file: DiskFile) throws(DiskError) -> Int {
        try opened(file, "size").file.visible.count
    }

    package func read(_ file: DiskFile, at offset: Int, count: Int) throws(DiskError) -> [UInt8] {
        let visible = try opened(file, "read").file.visible
        guard offset >= 0, count > 0, offset < visible.count else { return [] }
        return Array(visible[offset..<min(visible.count, offset + count)])
    }

    package func write(_ bytes: [UInt8], to file: DiskFile, at offset: Int) throws(DiskError) {
        let (name, file) = try opened(file, "write")
        let run = try begin("write \(name)")
        let fitting = min(bytes.count, room(for: file, writingAt: offset))
        let written = run.isPartial ? Int(random.below(UInt64(fitting) + 1)) : fitting
        file.write(bytes[..<written], at: offset)
        try end(run)
        guard fitting == bytes.count else { throw make(.full, run) }
    }

    package func synchronize(_ file: DiskFile) throws(DiskError) {
        let (name, file) = try opened(file, "synchronize")
        let run = try begin("synchronize \(name)")
        if run.isPartial {
            file.synchronizePartly(using: &random)
            if run.failsAlone { file.failSynchronization() }
        } else {
            file.synchronize()
        }
        try end(run)
    }

    package func rename(_ name: String, to newName: String) throws(DiskError) {
        let run = try begin("rename \(name)")
        guard visibleNames[name] != nil else { throw DiskError(.notFound, operation: run.operation) }
        change(.rename(name, newName), in: run)
        try end(run)
    }

    package func remove(_ name: String) throws(DiskError) {
        let run = try begin("remove \(name)")
        guard visibleNames[name] != nil else { throw DiskError(.notFound, operation: run.operation) }
        change(.remove(name), in: run)
        try end(run)
    }

    package func list() throws(DiskError) -> [String] {
        try checkPower("list")
        return visibleNames.keys.sorted()
    }

    package func synchronizeDirectory() throws(DiskError) {
        let run = try begin("synchronize directory")
        let count = run.isPartial ? Int(random.below(UInt64(nameChanges.count) + 1)) : nameChanges.count
        for change in nameChanges.prefix(count) { change.apply(to: &durableNames) }
        nameChanges.removeFirst(count)
        try end(run)
    }

    // MARK: Running operations

    /// An operation in progress and the fault injected into it, if any.
    private struct Run {
        var operation: String
        var fault: Fault?

        /// Whether the operation returns an error while the process keeps running.
        var failsAlone: Bool {
            switch fault {
            case .ioError, .full: true
            case .powerCut, .kill, nil: false
            }
        }

        /// Whether only part of the operation takes effect.
        var isPartial: Bool {
            switch fault {
            case nil, .powerCut(.after): false
            case .powerCut, .ioError, .full, .kill: true
            }
        }
    }

    private func begin(_ operation: String) throws(DiskError) -> Run {
        try checkPower(operation)
        operations += 1
        if keepsHistory { history.append(operation) }
        let run = Run(operation: operation, fault: faults.removeValue(forKey: operations))
        if run.fault == .powerCut(.before) { try end(run) }
        return run
    }

    private func end(_ run: Run) throws(DiskError) {
        switch run.fault {
        case nil: return
        case .powerCut:
            cutPower()
            try checkPower(run.operation)
        case .kill:
            kill()
            try checkPower(run.operation)
        case .ioError: throw make(.failed(errno: SimulatedDisk.ioErrorNumber), run)
        case .full: throw make(.full, run)
        }
    }

    private func make(_ kind: DiskError.Kind, _ run: Run) -> DiskError {
        let error = DiskError(kind, operation: run.operation)
        lastMadeError = error
        if kind == .full { injectedFullErrors += 1 } else { injectedIOErrors += 1 }
        return error
    }

    /// Whether `error` is the last error that this disk injected. Each error can be claimed only once.
    package func claimInjectedError(_ error: DiskError) -> Bool {
        defer { lastMadeError = nil }
        return error == lastMadeError
    }

    /// Applies a directory change, unless the operation fails with an error.
    private func change(_ change: NameChange, in run: Run) {
        guard !run.failsAlone else { return }
        change.apply(to: &visibleNames)
        nameChanges.append(change)
    }

    private func checkPower(_ operation: String) throws(DiskError) {
        guard !isOff else {
            throw DiskError(.failed(errno: SimulatedDisk.ioErrorNumber), operation: "\(operation), switched off")
        }
    }

    private func opened(
        _ file: DiskFile, _ operation: String
    ) throws(DiskError) -> (name: String, file: SimulatedFile) {
        try checkPower(operation)
        guard let handle = handles[file.number] else {
            throw DiskError(.failed(errno: SimulatedDisk.badFileNumber), operation: "\(operation) of a closed file")
        }
        return handle
    }

    private func handle(_ name: String, _ file: SimulatedFile) -> DiskFile {
        lastHandle += 1
        handles[lastHandle] = (name, file)
        return DiskFile(number: lastHandle)
    }

    /// Returns how many bytes can be written at `offset` before the disk is full.
    private func room(for file: SimulatedFile, writingAt offset: Int) -> Int {
        guard let capacityBytes else { return Int.max }
        let used = visibleNames.values.reduce(0) { $0 + $1.visible.count }
        return max(0, file.visible.count - offset + max(0, capacityBytes - used))
    }

    /// The Linux values of `EIO` and `EBADF`.
    private static let ioErrorNumber: Int32 = 5
    private static let badFileNumber: Int32 = 9
}
