import ConcordBytes
import ConcordRaft
import ConcordStorage

// Injects bit rot. Recovery must refuse the directory, recover all of it, recover an earlier log and record the
// possible loss, or fall back to the previous snapshot.

extension StorageTrial {
    /// Flips a bit in one or both vote slots, in a log group, in the newest snapshot, or anywhere.
    mutating func rot() {
        guard pendingBase == nil else { return restart() }
        disk.kill()
        let slots = [0, StorageTrial.slotBytes]
        var (mustBeRefused, mustBeOpened) = (false, false)
        var snapshot: ExpectedSnapshot?
        switch random.below(13) {
        case 0:
            for slot in slots { rotVote(at: slot) }
            mustBeRefused = true
        case 1, 2:
            rotVote(at: slots[Int(random.below(2))])
            mustBeOpened = true
        case 3, 4, 5, 6:
            guard !hasSupersededDamage, let place = supersededPlace else { return open(mayBeUnfinished: false) }
            disk.flipBit(
                Int(random.below(8)), ofByte: place.bytes.lowerBound + Int(random.below(UInt64(place.bytes.count))),
                in: place.file)
            return open(mayBeUnfinished: false)
        case 7, 8:
            guard let newest = content.snapshots.first else { return open(mayBeUnfinished: false) }
            disk.flipBit(
                Int(random.below(8)), ofByte: Int(random.below(UInt64(newest.bytes.count))), in: newest.file)
            snapshot = newest
        case 9:
            guard let place = places.dropLast().last(where: { _ in random.chance(percent: 30) }) else {
                return open(mayBeUnfinished: false)
            }
            let byte = place.bytes.lowerBound + Int(random.below(UInt64(place.bytes.count)))
            disk.flipBit(Int(random.below(8)), ofByte: byte, in: place.file)
        case 10:
            guard disk.rotEnd(of: "log-", using: &random) != nil else { return open(mayBeUnfinished: false) }
        default:
            guard let place = disk.rot(using: &random) else { return open(mayBeUnfinished: false) }
            snapshot = content.snapshots.first { $0.file == place.file }
        }
        disk.restart()
        if let snapshot { return openWithout(snapshot) }
        do throws(StorageError) {
            let opened = try openOnce()
            if mustBeRefused { return problem("a directory without a valid vote slot was opened") }
            check(opened, mayBeUnfinished: false, mayLoseLog: true, [])
        } catch {
            if mustBeOpened { return problem("opening failed with one corrupted vote slot: \(error)") }
            refused(error)
        }
    }

    /// Checks recovery after bit rot in needed log data: the log must end before the damage, and the member must record
    /// where it ended previously.
    mutating func acceptLoss(_ opened: DataDirectory<SimulatedDisk>) {
        let (whole, found) = (content, opened.recovered)
        var isCut = false
        for note in found.notes {
            switch note {
            case .corruptGroupTruncated:
                isCut = true
                counts.groupsPossiblyLost += 1
            case .recordedEndLost:
                isCut = true
                counts.endsLost += 1
            case .damageCut(_, _, _, let index):
                isCut = true
                counts.damageCut += 1
                if configuration.members.count == 1 { problem("the only member truncated its damaged log") }
                rememberDamage(from: index)
            default: break
            }
        }
        guard isCut else { return }
        if let possibleLogLoss = found.hardState.possibleLogLoss, possibleLogLoss.term == whole.hardState.term.next {
            content.hardState = found.hardState
            checkClaim(possibleLogLoss, of: whole)
        }
        if !content.matches(opened, on: disk) { goBack(to: opened) }
        // After two interacting corruptions the recovered log is unpredictable, but it must have existed at some point.
        if hadSupersededDamage, !content.matches(opened, on: disk), content.hardState.possibleLogLoss != nil,
            logs.contains(where: { $0.begins(with: found.entries, behind: found.released) })
        {
            content.log = ExpectedLog(base: found.released, entries: found.entries)
        }
        let isLess = content.opened.log != whole.opened.log
        if isLess, content.hardState == whole.hardState { problem("the loss of \(whole.brief) was not recorded") }
        if isLess, configuration.members.count == 1 { problem("the only member lost \(whole.brief)") }
    }

    private mutating func rememberDamage(from index: LogIndex) {
        let kept = max(0, Int(index.rawValue) - Int(content.log.base.index.rawValue) - 1)
        content.log.entries.removeLast(max(0, content.log.entries.count - kept))
        (before, places) = ([], [])
    }

    /// Checks the recorded end of the lost log. It must also cover any earlier loss that is still unresolved.
    private mutating func checkClaim(_ possibleLogLoss: PossibleLogLoss, of whole: ExpectedDirectory) {
        guard let claim = possibleLogLoss.claim else { return }
        let last = whole.log.position(at: whole.log.lastIndex) ?? .start
        var truth = LastEntry(term: last.term, index: last.index)
        if let earlier = whole.hardState.possibleLogLoss?.claim { truth = max(truth, earlier) }
        // The claim may repeat that of an earlier loss. After damage to superseded groups, it may also cover dropped
        // entries.
        let most = hadSupersededDamage ? nil : max(truth, claimed ?? truth)
        claimed = max(claim, claimed ?? claim)
        if claim < truth || claim.term > whole.hardState.term || most.map({ claim > $0 }) == true {
            problem("it lost \(whole.brief), and claims \(claim)")
        }
    }

    mutating func refused(_ error: StorageError) {
        if error.isDiskError { return problem("a disk error occurred that was not injected: \(error)") }
        startOver()
    }

    /// Opens the directory after bit rot in `snapshot`. If that was the newest, recovery must use the previous one,
    /// provided that the log reaches back to it.
    private mutating func openWithout(_ snapshot: ExpectedSnapshot) {
        let isNewest = snapshot == content.snapshots.first
        var next = content
        next.snapshots.removeAll { $0 == snapshot }
        let position = next.snapshots.first?.position ?? .start
        let isReached = releasedTo <= position.index && content.log.position(at: position.index) == position
        do throws(StorageError) {
            let opened = try openOnce()
            guard content.log.base.index <= position.index || !isNewest else {
                return problem("a log was opened that follows a snapshot which cannot be read")
            }
            if isNewest { counts.olderSnapshots += 1 }
            content = next
            // The log entries that the snapshot covered may have been damaged in the meantime.
            check(opened, mayBeUnfinished: false, mayLoseLog: hadSupersededDamage, [])
            // Remove the corrupted file, as an operator would.
            disk.discard(snapshot.file)
        } catch {
            if isReached && !hadSupersededDamage || !isNewest {
                return problem("opening failed although the corrupted snapshot is not needed: \(error)")
            }
            refused(error)
        }
    }

    /// The location of a write that recovery no longer needs: either one later write replaced all its entries, or the
    /// newest snapshot covers them and the log continues after the snapshot.
    private var supersededPlace: Place? {
        let snapshot = content.snapshots.first?.position.index ?? .zero
        return places.indices.dropLast().last { position in
            places[(position + 1)...].contains { later in
                later.firstIndex <= places[position].firstIndex
                    || places[position].lastIndex <= snapshot && later.firstIndex <= snapshot.next
            }
        }.map { places[$0] }
    }

    /// Drops the last group from the expected log, if `found` matches the state before that group.
    private mutating func goBack(to found: DataDirectory<SimulatedDisk>) {
        guard let logs = before.popLast() else { return }
        var earlier = content
        let reached = logs.lastIndex { log in
            earlier = content
            earlier.log = log
            earlier = earlier.opened
            return earlier.matches(found, on: disk)
        }
        guard let reached else { return }
        content = earlier
        places = []
        remember(Array(logs[..<reached]), before: logs[reached])
    }

    private mutating func rotVote(at slot: Int) {
        disk.flipBit(Int(random.below(8)), ofByte: slot + Int(random.below(60)), in: "vote")
    }

    private static let slotBytes = 4096

    /// Starts over as a new member with an empty disk.
    private mutating func startOver() {
        disk = SimulatedDisk(seed: random.next())
        (content, before, releasedTo) = (ExpectedDirectory(), [], .zero)
        (places, hasSupersededDamage, hadSupersededDamage) = ([], false, false)
        (logs, claimed) = ([ExpectedLog()], nil)
        recordedEnd = nil
        open(mayBeUnfinished: false)
    }
}
