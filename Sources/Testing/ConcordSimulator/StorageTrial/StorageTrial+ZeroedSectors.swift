import ConcordBytes
import ConcordStorage

// Zeroes sectors of durable writes. Once another write or a record of the log's end has followed a write, recovery must
// return it, record its loss, or refuse the directory.

extension StorageTrial {
    /// - Parameter mayFail: whether the process may die meanwhile.
    mutating func recordEnd(mayFail: Bool) {
        guard let end = data?.log.end, let id = data?.member.record.id else { return }
        if mayFail, random.chance(percent: 25) { armRandomFault(within: 3) }
        // A record of the same group must survive whatever happens now.
        if end.groupNumber != recordedEnd?.groupNumber { recordedEnd = nil }
        do throws(DiskError) {
            var file = try LogEndFile(disk, member: id)
            try file.record(end)
            file.close()
            disk.disarm()
            recordedEnd = end
        } catch {
            crashed(.disk(error), mayBeUnfinished: false, [])
        }
    }

    /// Zeroes one sector of a recent write, or all of its last group.
    mutating func zeroSectors() {
        guard pendingBase == nil, !hasSupersededDamage, let end = data?.log.end else { return restart() }
        let isRecorded = end.groupNumber == recordedEnd?.groupNumber
        let followed = isRecorded ? places[...] : places.dropLast()
        guard let place = followed.last(where: { _ in random.chance(percent: 70) }) else { return restart() }
        if random.chance(percent: 50) { disk.cutPower() } else { disk.kill() }
        let sector = (place.bytes.lowerBound + Int(random.below(UInt64(place.bytes.count)))) / 512 * 512
        let isWhole = place.file == end.file && place.bytes.contains(end.offset) && random.chance(percent: 30)
        disk.zeroSectors(isWhole ? end.offset..<end.offset + end.bytes : sector..<sector + 512, in: place.file)
        disk.restart()
        do throws(StorageError) {
            check(try openOnce(), mayBeUnfinished: false, mayLoseLog: true, [])
        } catch {
            return refused(error)
        }
        recordEnd(mayFail: false)
    }
}
