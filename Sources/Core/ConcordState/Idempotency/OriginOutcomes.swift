import ConcordBytes

/// The outcomes of one boot of a member, by sequence number.
///
/// They nearly always arrive and leave in order. Blocks bound the cost of the exceptions, and of the first change
/// after the state was copied.
struct OriginOutcomes: Sendable {
    struct Stored: Sendable {
        let digest: UInt128
        let sequence: UInt64
        /// The cluster clock.
        var storedAt: UInt64
        let outcome: StoredOutcome
    }

    /// The outcomes whose sequences differ only in the lowest `blockBits`, in order.
    struct Block: Sendable {
        fileprivate var number: UInt64
        fileprivate(set) var outcomes: [Stored]
    }

    private static var blockBits: UInt64 { 8 }

    /// In order. A sole block may be empty, and then keeps its storage for the next outcome.
    private(set) var blocks: [Block] = []
    /// No higher sequence is stored.
    private(set) var highest: UInt64 = 0

    var count: Int { blocks.reduce(0) { $0 + $1.outcomes.count } }

    @inline(__always) subscript(sequence: UInt64) -> StoredOutcome? { sequence > highest ? nil : search(sequence) }

    private func search(_ sequence: UInt64) -> StoredOutcome? {
        let position = position(ofBlock: sequence >> OriginOutcomes.blockBits)
        return position < blocks.count ? blocks[position].outcomes.first { $0.sequence == sequence }?.outcome : nil
    }

    /// Returns the position of the first block whose number is at least the given one.
    private func position(ofBlock number: UInt64) -> Int {
        var (low, high) = (0, blocks.count)
        while low < high {
            let middle = (low + high) / 2
            if blocks[middle].number < number { low = middle + 1 } else { high = middle }
        }
        return low
    }

    /// Adds an outcome whose sequence is not stored yet.
    @inline(__always) mutating func insert(_ stored: Stored) {
        let last = blocks.count - 1
        if stored.sequence > highest, last >= 0, blocks[last].number == stored.sequence >> OriginOutcomes.blockBits {
            blocks[last].outcomes.append(stored)
        } else {
            insertElsewhere(stored)
        }
        highest = max(highest, stored.sequence)
    }

    private mutating func insertElsewhere(_ stored: Stored) {
        let number = stored.sequence >> OriginOutcomes.blockBits
        if blocks.count == 1, blocks[0].outcomes.isEmpty { blocks[0].number = number }
        let block = position(ofBlock: number)
        if block == blocks.count || blocks[block].number != number {
            blocks.insert(Block(number: number, outcomes: []), at: block)
        }
        let place = blocks[block].outcomes.lastIndex { $0.sequence < stored.sequence }.map { $0 + 1 } ?? 0
        blocks[block].outcomes.insert(stored, at: place)
    }

    /// Removes the outcomes up to and including a sequence.
    /// - Returns: their number, and the sum of their digests.
    mutating func remove(through sequence: UInt64) -> (count: UInt64, digest: UInt128) {
        var removed = (count: 0 as UInt64, digest: 0 as UInt128)
        var emptied = 0
        while emptied < blocks.count {
            var count = 0
            while count < blocks[emptied].outcomes.count, blocks[emptied].outcomes[count].sequence <= sequence {
                removed.digest &+= blocks[emptied].outcomes[count].digest
                count += 1
            }
            removed.count += UInt64(count)
            blocks[emptied].outcomes.discardFirst(count)
            guard blocks[emptied].outcomes.isEmpty, emptied < blocks.count - 1 else { break }
            emptied += 1
        }
        if emptied > 0 { blocks.removeFirst(emptied) }
        if sequence >= highest { highest = 0 }
        return removed
    }

    mutating func damageFirst() -> Bool {
        guard blocks.first?.outcomes.isEmpty == false else { return false }
        blocks[0].outcomes[0].storedAt ^= 1
        return true
    }
}
