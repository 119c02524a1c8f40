import ConcordBytes

/// A file with two versions of its contents: the visible one (the page cache) and the durable one.
///
/// The two differ in the unsynced sectors. After a power cut, each of those sectors independently keeps its old
/// contents, holds one of the unsynced writes, or is torn.
final class SimulatedFile {
    static let sectorBytes = 512

    private(set) var visible: [UInt8] = []
    private(set) var durable: [UInt8] = []
    /// Sectors that were written but not synced.
    private var dirty: Set<Int> = []
    /// The earlier unsynced versions of each dirty sector.
    private var between: [Int: [[UInt8]]] = [:]
    /// Sectors whose write-back failed. They are visible and marked clean, but not durable.
    private var lost: Set<Int> = []

    func write(_ bytes: ArraySlice<UInt8>, at offset: Int) {
        guard !bytes.isEmpty else { return }
        let end = offset + bytes.count
        let firstTouched = min(offset, visible.count) / SimulatedFile.sectorBytes
        for sector in firstTouched...(end - 1) / SimulatedFile.sectorBytes {
            if dirty.contains(sector) { between[sector, default: []].append(content(of: sector, in: visible)) }
            dirty.insert(sector)
            lost.remove(sector)
        }
        if visible.count < end { visible.appendZeros(end - visible.count) }
        visible.replaceSubrange(offset..<end, with: bytes)
    }

    func synchronize() {
        durable.appendZeros(visible.count - durable.count)
        for sector in dirty { store(content(of: sector, in: visible), in: sector) }
        forgetDirty()
    }

    /// Syncs a random subset of the dirty sectors, extending the durable length only as far as they need.
    func synchronizePartly(using random: inout SeededRandom) {
        for sector in dirty.sorted() where random.chance(percent: 50) {
            let end = min(visible.count, (sector + 1) * SimulatedFile.sectorBytes)
            if durable.count < end { durable.appendZeros(end - durable.count) }
            store(content(of: sector, in: visible), in: sector)
            dirty.remove(sector)
            between[sector] = nil
        }
    }

    /// Models a failed fsync on Linux: the error is reported once, and the pages are then marked clean.
    func failSynchronization() {
        lost.formUnion(dirty)
        forgetDirty()
    }

    /// Reverts the lost sectors to their durable contents, as dropping the page cache would.
    func dropCache() {
        for sector in lost {
            let range = self.range(of: sector, in: visible)
            var old = content(of: sector, in: durable)
            old.appendZeros(range.count - old.count)
            visible.replaceSubrange(range, with: old)
        }
        lost = []
    }

    /// Simulates a power cut by choosing a random result for each unsynced sector and for the file length.
    func lose(using random: inout SeededRandom) -> SectorLosses {
        var losses = SectorLosses()
        let lossMode = random.below(4)
        let grown = visible.count - durable.count
        if grown > 0 {
            let kept =
                switch lossMode {
                case 0: 0
                case 1: grown
                default: random.chance(percent: 50) ? grown : Int(random.below(UInt64(grown) + 1))
                }
            durable.appendZeros(kept)
        }
        for sector in dirty.sorted() {
            let old = content(of: sector, in: durable)
            let versions = (between[sector] ?? []) + [content(of: sector, in: visible)]
            let version = versions[Int(random.below(UInt64(versions.count)))]
            switch lossMode {
            case 0: losses.lost += 1
            case 1: store(content(of: sector, in: visible), in: sector)
            default:
                switch random.below(5) {
                case 0, 1: losses.lost += 1
                case 2, 3:
                    // This sector persisted although an earlier one was lost.
                    if losses.lost > 0 { losses.reordered += 1 }
                    store(version, in: sector)
                default:
                    losses.torn += 1
                    store(SimulatedFile.torn(old, version, using: &random), in: sector)
                }
            }
        }
        forgetDirty()
        lost = []
        visible = durable
        return losses
    }

    /// Replaces both the visible and the durable contents.
    func replace(with bytes: [UInt8]) {
        visible = bytes
        durable = bytes
        forgetDirty()
        lost = []
    }

    /// Zeroes the sectors that begin in `bytes`, in both versions. Other unsynced writes stay unsynced.
    func zeroSectors(_ bytes: Range<Int>) {
        let size = SimulatedFile.sectorBytes
        let first = (bytes.lowerBound + size - 1) / size
        for sector in stride(from: first, to: (min(bytes.upperBound, visible.count) + size - 1) / size, by: 1) {
            let range = range(of: sector, in: visible)
            visible.replaceSubrange(range, with: [UInt8](repeating: 0, count: range.count))
            store([UInt8](repeating: 0, count: size), in: sector)
            between[sector] = nil
        }
    }

    private func forgetDirty() {
        dirty.removeAll(keepingCapacity: true)
        between.removeAll(keepingCapacity: true)
    }

    private func range(of sector: Int, in bytes: [UInt8]) -> Range<Int> {
        let start = min(bytes.count, sector * SimulatedFile.sectorBytes)
        return start..<min(bytes.count, start + SimulatedFile.sectorBytes)
    }

    private func content(of sector: Int, in bytes: [UInt8]) -> [UInt8] {
        [UInt8](bytes[range(of: sector, in: bytes)])
    }

    /// Persists the part of a sector that lies within the durable file length.
    private func store(_ content: [UInt8], in sector: Int) {
        let range = range(of: sector, in: durable)
        let kept = content.prefix(range.count)
        durable.replaceSubrange(range.lowerBound..<range.lowerBound + kept.count, with: kept)
    }

    private static func torn(_ old: [UInt8], _ new: [UInt8], using random: inout SeededRandom) -> [UInt8] {
        guard !new.isEmpty else { return old }
        let cut = Int(random.below(UInt64(new.count)))
        let padded = old + repeatElement(0, count: max(0, new.count - old.count))
        return random.chance(percent: 50)
            ? Array(new[..<cut]) + padded[cut...].prefix(new.count - cut)
            : Array(padded[..<cut]) + new[cut...]
    }
}

/// Counts of the unsynced sectors that power cuts lost, tore or reordered.
package struct SectorLosses: Equatable, Sendable {
    package var lost = 0
    package var torn = 0
    package var reordered = 0

    package init() {}

    package mutating func add(_ other: SectorLosses) {
        lost += other.lost
        torn += other.torn
        reordered += other.reordered
    }
}

extension [UInt8] {
    /// Avoids `repeatElement`, which is very slow in the debug builds that use the test kit.
    fileprivate mutating func appendZeros(_ count: Int) { self += [UInt8](repeating: 0, count: count) }
}
